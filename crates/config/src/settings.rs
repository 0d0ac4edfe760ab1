//! The settings that a command runs with. The command line overrides the configuration, which
//! overrides the defaults.
//!
//! The database address is a secret and is only read from environment variables. `demo` does not
//! use these settings and never reads an address.

use std::path::PathBuf;

use secrecy::SecretString;

use crate::{Config, EnvironmentConfig, Pooling, account};
use controls::appearance::{Appearance, Mouse};
use controls::team::TeamSettings;
use controls::team::WriteMode;
use controls::theme::Theme;
use controls::theme::{DEFAULT_THEME, ThemeError, ThemeOrigin};
use mapping::own_rules::RuleSettings;
use mapping::{Mapping, built_in};
use monitor::alarm::AlarmThresholds;
use payments::environment::{Environment, EnvironmentKind};
use payments::ids::{Operator, ProviderName};
use payments::policy::{OperatorContext, Policy};
use payments::time::Seconds;
use pgconnect::{ConnectionStringError, EnvVarReader, PgConnectionSettings};
use provider::Adapter;
use responses::source::ResponseCountsConfig;
use safetext::glyphs::Charset;

/// The default variable for the database address.
pub const DATABASE_URL_VARIABLE: &str = "UNSTUCK_DATABASE_URL";

/// The variable that overrides the operating system's user name as the operator's name.
pub const OPERATOR_VARIABLE: &str = "UNSTUCK_OPERATOR";

/// The default poll interval.
pub const DEFAULT_POLL_INTERVAL: Seconds = Seconds(2);

/// The command-line options that take precedence over the configuration.
#[derive(Debug, Clone, Default)]
pub struct CommandLineOverrides {
    /// The name of one environment, a list such as `eu,us`, or `all`.
    pub environment: Option<String>,
    pub act: bool,
    pub ascii: bool,
    pub no_mouse: bool,
    pub theme: Option<String>,
    /// The number of seconds between two polls of the database.
    pub poll: Option<u64>,
}

/// The resolved settings for one environment.
#[derive(Debug, Clone)]
pub struct Settings {
    /// The path of the configuration file, for messages.
    pub file: Option<PathBuf>,
    /// The selected environment, or `None` if the configuration names none.
    pub environment: Option<Environment>,
    /// The name of the variable that holds the database address.
    pub database_variable: String,
    /// The database address, or why there is none.
    pub database: Result<PgConnectionSettings, SettingsError>,
    pub password_command: Option<pgconnect::SecretCommand>,
    /// The table mapping for the team's own database schema, if the configuration has one.
    pub mapping: Option<Mapping>,
    /// The team's custom rules, and the rules that are switched off.
    pub rules: RuleSettings,
    /// The kind of connection pooling in front of the server.
    pub pooling: Pooling,
    /// The team's limits and thresholds, with this environment's charge mode (live or test).
    pub policy: Policy,
    pub normals: AlarmThresholds,
    /// The providers that this environment uses.
    pub providers: Vec<Adapter>,
    /// The time between two polls of the database.
    pub poll: Seconds,
    /// Whether the operator may plan changes to payments.
    pub acting: WriteMode,
    pub look: Appearance,
    /// The name of the person who runs the command.
    pub operator: Operator,
    pub team: TeamSettings,
    /// The command that prints recent changes, such as deployments.
    pub changes: Option<String>,
    /// The access log or Prometheus query that supplies the counts of HTTP 409 and 422 responses.
    pub responses: Option<ResponseCountsConfig>,
    /// All configured environments that have the same kind as this one, such as production. The list includes this
    /// environment.
    siblings: Vec<EnvironmentConfig>,
}

/// An error that arises when the command line, the configuration file and the environment variables are combined into
/// settings.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SettingsError {
    /// The environment is not configured.
    #[error(
        "There is no environment {asked} in the configuration. Configured environments: {known}."
    )]
    NoSuchEnvironment { asked: String, known: String },
    /// Several environments are configured and none was chosen.
    #[error(
        "The configuration has several environments: {known}. Choose one with --environment \
         NAME, or use -e all."
    )]
    WhichEnvironment { known: String },
    #[error(transparent)]
    Theme(#[from] ThemeError),
    #[error(
        "Environments {0} and {1} both use the address in {2}, so one database would be \
         counted twice. Give each its own `database_url_env`."
    )]
    SameDatabase(String, String, String),
    #[error(
        "no database address: the environment variable {0} is not set. Set it to the address \
         of the payment service's database, such as postgres://unstuck_console@host/payments \
         or any connection string that psql accepts. To try unstuck without a database, run \
         unstuck demo."
    )]
    NoDatabase(String),
    #[error("the database address in {0} cannot be used: {1}")]
    BadAddress(String, ConnectionStringError),
}

impl Settings {
    /// The environment's name.
    pub fn environment_name(&self) -> &str {
        self.environment
            .as_ref()
            .map_or("unnamed", |place| &place.name)
    }

    /// Returns the names of the environments whose databases may hold this provider's charges.
    pub fn environments_sharing_provider(&self, provider: &ProviderName) -> Vec<String> {
        let uses = |place: &&EnvironmentConfig| {
            place
                .providers
                .iter()
                .all(|listed| listed.iter().any(|name| name == provider.as_str()))
        };
        let names: Vec<String> = self
            .siblings
            .iter()
            .filter(uses)
            .map(|place| place.environment.name.clone())
            .collect();
        if names.is_empty() {
            vec![self.environment_name().to_owned()]
        } else {
            names
        }
    }

    /// Returns the settings of each environment that `-e` names: one, `eu,us`, or `all`.
    pub fn resolve_selected_environments(
        overrides: &CommandLineOverrides,
        config: &Config,
        variable: EnvVarReader<'_>,
    ) -> Result<Vec<Self>, SettingsError> {
        let known: Vec<&str> = config
            .environments
            .iter()
            .map(|known| known.environment.name.as_str())
            .collect();
        let names = match overrides.environment.as_deref() {
            None => return Ok(vec![Self::resolve(overrides, config.clone(), variable)?]),
            Some("all") if !known.is_empty() && !known.contains(&"all") => known,
            Some(listed) => listed.split(',').map(str::trim).collect(),
        };
        let mut all: Vec<Self> = Vec::new();
        for name in names {
            let one = Self::resolve(
                &CommandLineOverrides {
                    environment: Some(name.to_owned()),
                    ..overrides.clone()
                },
                config.clone(),
                variable,
            )?;
            let address = |settings: &Self| {
                variable(&settings.database_variable).ok_or(settings.database_variable.clone())
            };
            match all
                .iter()
                .find(|other| address(other) == address(&one))
                .map(Self::environment_name)
            {
                Some(other) if other == name => {}
                Some(other) => {
                    return Err(SettingsError::SameDatabase(
                        other.into(),
                        name.into(),
                        one.database_variable,
                    ));
                }
                None => all.push(one),
            }
        }
        Ok(all)
    }

    /// Returns the operator, environment and policy that the guard checks actions against. An unnamed environment is
    /// treated as production.
    pub fn safety_check_context(&self) -> OperatorContext {
        let is_alone = self
            .providers
            .iter()
            .all(|adapter| self.environments_sharing_provider(&adapter.name).len() == 1);
        let unnamed = || Environment {
            name: self.environment_name().to_owned(),
            kind: EnvironmentKind::Production,
        };
        OperatorContext {
            environment: self.environment.clone().unwrap_or_else(unnamed),
            operator: self.operator.clone(),
            role: String::new(),
            policy: Policy {
                unique_orders: self.policy.unique_orders.or(Some(is_alone)),
                ..self.policy.clone()
            },
            terms: self
                .providers
                .iter()
                .map(|adapter| (adapter.name.clone(), adapter.terms))
                .collect(),
        }
    }

    /// Combines the command line with the configuration. `variable` reads environment variables.
    pub fn resolve(
        overrides: &CommandLineOverrides,
        config: Config,
        variable: EnvVarReader<'_>,
    ) -> Result<Self, SettingsError> {
        let place = select_environment(overrides, &config)?.cloned();
        let look = resolve_theme_and_charset(overrides, Some(&config), variable)?;
        let mut siblings = config.environments;
        siblings.retain(|other| {
            place
                .as_ref()
                .is_some_and(|place| place.environment.kind == other.environment.kind)
        });
        let (database_variable, database) = resolve_database_address(place.as_ref(), variable);
        let password_command = place
            .as_ref()
            .and_then(|place| place.password_command.clone());
        let mut policy = config.policy;
        let mut providers = config.providers;
        if let Some(place) = &place {
            policy.mode = place.mode.or(policy.mode);
            if let Some(listed) = &place.providers {
                providers
                    .retain(|provider| listed.iter().any(|name| name == provider.name.as_str()));
            }
        }
        let mut mapping = select_table_mapping(place.as_ref(), config.schemas);
        if let (Some(mapping), [only]) = (&mut mapping, providers.as_slice()) {
            mapping.set_default_provider(only.name.as_str());
        }
        if mapping
            .as_ref()
            .and_then(Mapping::resend_endpoint)
            .is_some()
            && policy.compare_back == Policy::default().compare_back
        {
            policy.compare_back = payments::application::RESEND_COMPARES_BACK;
        }
        let kept_for = mapping.as_ref().and_then(Mapping::record_retention);
        policy.rules.retention_s = policy.rules.retention_s.or(kept_for.map(|kept| kept.0));
        Ok(Self {
            file: config.file,
            mapping,
            rules: config.rules,
            database_variable,
            password_command,
            database,
            pooling: place.as_ref().map_or_default(|place| place.pooling),
            responses: place
                .as_ref()
                .and_then(|place| place.responses.clone())
                .or(config.responses),
            environment: place.map(|place| place.environment),
            policy,
            normals: config.normals,
            providers,
            poll: overrides
                .poll
                .map(Seconds)
                .or(config.poll)
                .unwrap_or(DEFAULT_POLL_INTERVAL),
            acting: if overrides.act {
                WriteMode::On
            } else {
                WriteMode::Off
            },
            look,
            operator: resolve_operator_name(variable),
            team: config.team,
            changes: config.changes,
            siblings,
        })
    }
}

/// Returns the name of the environment variable with the database address, and the parsed address. The PG… variables
/// work as they do for `psql`, but never replace a variable that the configuration names, because they may lead to
/// another database.
fn resolve_database_address(
    place: Option<&EnvironmentConfig>,
    variable: EnvVarReader<'_>,
) -> (String, Result<PgConnectionSettings, SettingsError>) {
    let named = place.and_then(|place| place.database_url_variable.clone());
    let stand_in = if named.is_none() {
        PgConnectionSettings::find_pg_location_env_var(variable)
    } else {
        None
    };
    let name = named.unwrap_or_else(|| DATABASE_URL_VARIABLE.to_owned());
    let text = variable(&name)
        .filter(|url| !url.trim().is_empty())
        .map(SecretString::from);
    let name = match (&text, stand_in) {
        (Some(_), _) => name,
        (None, Some(stand_in)) => stand_in.to_owned(),
        (None, None) => return (name.clone(), Err(SettingsError::NoDatabase(name))),
    };
    let address = PgConnectionSettings::parse_with_environment(text.as_ref(), variable)
        .map_err(|why| SettingsError::BadAddress(name.clone(), why));
    let command = place.and_then(|place| place.password_command.clone());
    let address = address.map(|address| match command {
        Some(command) => address.with_password_command(command),
        None => address,
    });
    (name, address)
}

/// Returns the requested environment, else the default one, else the only one.
fn select_environment<'c>(
    overrides: &CommandLineOverrides,
    config: &'c Config,
) -> Result<Option<&'c EnvironmentConfig>, SettingsError> {
    let known = || {
        let names: Vec<&str> = config
            .environments
            .iter()
            .map(|known| known.environment.name.as_str())
            .collect();
        if names.is_empty() {
            "none".to_owned()
        } else {
            names.join(", ")
        }
    };
    let asked = overrides
        .environment
        .as_ref()
        .or(config.default_environment.as_ref());
    match (asked, config.environments.as_slice()) {
        (Some(asked), all) => all
            .iter()
            .find(|known| known.environment.name == *asked)
            .map(Some)
            .ok_or_else(|| SettingsError::NoSuchEnvironment {
                asked: asked.clone(),
                known: known(),
            }),
        (None, []) => Ok(None),
        (None, [only]) => Ok(Some(only)),
        (None, [..]) => Err(SettingsError::WhichEnvironment { known: known() }),
    }
}

/// Returns the table mapping that the environment names, or else the only one that is configured.
fn select_table_mapping(
    place: Option<&EnvironmentConfig>,
    mut schemas: Vec<Mapping>,
) -> Option<Mapping> {
    match place.and_then(|place| place.schema.as_ref()) {
        Some(name) => {
            let own = schemas.into_iter().find(|schema| schema.name == *name);
            own.or_else(|| {
                (name == built_in::IDEMPOTENCY_ONLY_MAPPING_NAME)
                    .then(|| built_in::idempotency_only_mapping().clone())
            })
        }
        None if schemas.len() > 1 => None,
        None => schemas.pop(),
    }
}

/// Returns the theme and character set. `NO_COLOR` and a locale without UTF-8 are respected unless
/// a flag overrides them.
pub fn resolve_theme_and_charset(
    overrides: &CommandLineOverrides,
    config: Option<&Config>,
    variable: EnvVarReader<'_>,
) -> Result<Appearance, SettingsError> {
    let no_color = variable("NO_COLOR").is_some_and(|value| !value.is_empty());
    let configured = if no_color {
        Some("mono")
    } else {
        config.and_then(|config| config.theme.as_deref())
    };
    let chosen = overrides.theme.as_deref().or(configured);
    let own_themes: &[_] = config.map_or(&[], |config| &config.themes);
    let theme = Theme::load_with_custom_files(chosen.unwrap_or(DEFAULT_THEME), own_themes)?;
    let charset = if overrides.ascii || !locale_is_utf8(variable) {
        Charset::Ascii
    } else {
        Charset::Unicode
    };
    let mut look = Appearance::new(theme, charset);
    if chosen.is_none() && own_themes.iter().all(|(name, _)| name != DEFAULT_THEME) {
        look.theme_origin = ThemeOrigin::Default;
    }
    if overrides.no_mouse {
        look.mouse = Mouse::Terminal;
    }
    Ok(look)
}

/// Whether the locale is UTF-8. If no locale is set, UTF-8 is assumed.
fn locale_is_utf8(variable: EnvVarReader<'_>) -> bool {
    ["LC_ALL", "LC_CTYPE", "LANG"]
        .into_iter()
        .filter_map(variable)
        .find(|value| !value.is_empty())
        .is_none_or(|locale| {
            let locale = locale.to_ascii_lowercase();
            locale.contains("utf-8") || locale.contains("utf8")
        })
}

/// Returns the operator's display name. The audit log relies on the database's `session_user`
/// instead.
pub fn resolve_operator_name(variable: EnvVarReader<'_>) -> Operator {
    let name = [OPERATOR_VARIABLE, "USER", "LOGNAME"]
        .into_iter()
        .filter_map(variable)
        .find(|name| !name.trim().is_empty());
    // A service manager or a bare container sets none of them.
    let name = name.or_else(account::current_os_user_name);
    Operator::new(name.map_or_else(|| "unnamed".to_owned(), |name| name.trim().to_owned()))
}

#[cfg(test)]
mod tests;
