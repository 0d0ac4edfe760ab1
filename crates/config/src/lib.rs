//! Reads `unstuck.toml` and reports all its mistakes at once.
//!
//! The file holds no secrets. It names the environment variables that hold them.

mod account;
mod aliases;
mod environments;
mod policy;
mod providers;
mod responses;
mod rules;
mod secrets;
pub mod settings;
mod source;
mod team;

use std::path::{Path, PathBuf};

use console::data::team::TeamSettings;
use console::ui::theme::Theme;
use declared::{KeyAlias, TomlFileError, TomlReader, TomlSection};
use mapping::Mapping;
use mapping::own_rules::RuleSettings;
use monitor::alarm::AlarmThresholds;
use monitor::snapshot::Signal;
use payments::environment::{Environment, LiveOrTestMode};
use payments::policy::Policy;
use payments::time::Seconds;
use pgconnect::SecretCommand;
use provider::Adapter;

use engine::watch::responses::ResponseCountsConfig;

pub use environments::is_valid_environment_name as is_environment_name;
pub use source::{
    ConfigSearchLocations, MAX_FILE_BYTES, find_config_file, load_config, read_file_with_limits,
};

/// The parsed configuration.
#[derive(Debug, Clone, Default)]
pub struct Config {
    /// The file that was read. With `None` there is no file, and every setting has its default.
    pub file: Option<PathBuf>,
    /// The environment that is used without `--environment`.
    pub default_environment: Option<String>,
    /// The environments, by name.
    pub environments: Vec<EnvironmentConfig>,
    pub policy: Policy,
    /// The team's custom rules, and the rules that are switched off.
    pub rules: RuleSettings,
    /// The alarm threshold of each monitored signal, such as the number of stuck payments.
    pub normals: AlarmThresholds,
    /// The table mappings that describe the team's own database schemas.
    pub schemas: Vec<Mapping>,
    /// The providers, under the names the payment service uses.
    pub providers: Vec<Adapter>,
    /// The time between two polls of the database.
    pub poll: Option<Seconds>,
    pub theme: Option<String>,
    /// The name and text of each file in the folder `themes` beside the configuration.
    pub themes: Vec<(String, String)>,
    pub team: TeamSettings,
    /// The command that prints recent deploys and other changes.
    pub changes: Option<String>,
    /// The source of the counts of HTTP 409 and 422 responses, unless an environment has its own.
    pub responses: Option<ResponseCountsConfig>,
}

/// The configured settings of one environment, such as production or staging.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EnvironmentConfig {
    /// The environment's name and kind.
    pub environment: Environment,
    /// The variable that holds the database address. The default is `UNSTUCK_DATABASE_URL`.
    pub database_url_variable: Option<String>,
    /// A command that prints the database password. It runs before every connection.
    pub password_command: Option<SecretCommand>,
    /// The name of the environment's table mapping. If it is not set, the only mapping is used, or else the demo's
    /// tables.
    pub schema: Option<String>,
    /// The connection pooling mode, for a pooler that is not detected automatically.
    pub pooling: Pooling,
    /// The mode, live or test, that charges must have in this environment. The default is the policy's mode.
    pub mode: Option<LiveOrTestMode>,
    /// The names of the payment providers that this environment uses. The default is all configured providers.
    pub providers: Option<Vec<String>>,
    /// The environment's own source of HTTP response counts, which replaces the top-level `[responses]` as a whole.
    pub responses: Option<ResponseCountsConfig>,
}

/// The connection pooling between the console and the server.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Pooling {
    /// No connection pooler is used, or the pooler is detected automatically.
    #[default]
    Session,
    /// A pooler that hands out a connection per transaction.
    Transaction,
}

/// A configuration error and the file that contains it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConfigMistakeInFile {
    pub file: PathBuf,
    pub mistake: TomlFileError,
}

/// The configuration could not be loaded. Every message says what to do.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// A file that was named explicitly does not exist.
    #[error(
        "{0}: there is no such file. Check the path, or create the file (unstuck.example.toml \
     shows every section)"
    )]
    Missing(PathBuf),
    /// The file exists and cannot be read.
    #[error("{file}: cannot be read ({why})", file = .0.display(), why = .1)]
    Unreadable(PathBuf, String),
    #[error("{0}: line {1} is not UTF-8 text. Save the file as UTF-8")]
    NotText(PathBuf, usize),
    /// The file exceeds the size limit for a configuration.
    #[error(
        "{0}: the file is larger than 256 KiB, the limit for a configuration. Check that it is \
     the right file"
    )]
    TooLarge(PathBuf),
    /// The file has invalid entries.
    #[error("{}", format_config_mistakes(.0))]
    Wrong(Vec<ConfigMistakeInFile>),
}

fn format_config_mistakes(mistakes: &[ConfigMistakeInFile]) -> String {
    let lines: Vec<String> = mistakes
        .iter()
        .map(|located| {
            let TomlFileError { line, what } = &located.mistake;
            format!("{}:{line}: {what}", located.file.display())
        })
        .collect();
    let count = match mistakes.len() {
        1 => "1 mistake".to_owned(),
        n => format!("{n} mistakes"),
    };
    format!(
        "{}\n{count} in the configuration; nothing was started.",
        lines.join("\n")
    )
}

/// Parses a configuration. `read_file` reads the adapter and rule files that it names.
pub fn parse_config(
    file: &Path,
    text: &str,
    read_file: &dyn Fn(&Path) -> Result<String, ConfigError>,
) -> Result<Config, ConfigError> {
    let reading = TomlReader::new(text);
    let mut others = Vec::new();
    let mut config = read_top_level_keys(
        file,
        reading.root_table(),
        read_sibling_toml_files(file, "themes")?,
        read_file,
        &mut others,
    );
    for (code, text) in read_sibling_toml_files(file, "replies")? {
        let unreadable =
            |why| ConfigError::Unreadable(file.with_file_name(format!("replies/{code}.toml")), why);
        config
            .team
            .languages
            .add(&code, &text)
            .map_err(unreadable)?;
    }
    secrets::report_secrets_in_text(text, &reading);
    let mut mistakes: Vec<ConfigMistakeInFile> = reading
        .into_errors()
        .into_iter()
        .map(|mistake| ConfigMistakeInFile {
            file: file.to_owned(),
            mistake,
        })
        .collect();
    mistakes.extend(others);
    if mistakes.is_empty() {
        Ok(config)
    } else {
        Err(ConfigError::Wrong(mistakes))
    }
}

/// Returns the name, without its extension, and the text of each TOML file in a folder beside the
/// configuration.
fn read_sibling_toml_files(
    file: &Path,
    folder: &str,
) -> Result<Vec<(String, String)>, ConfigError> {
    let found = std::fs::read_dir(file.with_file_name(folder))
        .into_iter()
        .flatten()
        .flatten();
    let named = found.filter_map(|one| {
        Some((
            one.file_name().to_str()?.strip_suffix(".toml")?.to_owned(),
            one.path(),
        ))
    });
    let named: std::collections::BTreeMap<String, PathBuf> =
        named.filter(|(name, _)| !name.starts_with('.')).collect();
    named
        .into_iter()
        .map(|(name, path)| Ok((name, source::read_file_with_limits(&path)?)))
        .collect()
}

fn read_top_level_keys(
    file: &Path,
    mut top: TomlSection<'_>,
    themes: Vec<(String, String)>,
    read_file: &dyn Fn(&Path) -> Result<String, ConfigError>,
    others: &mut Vec<ConfigMistakeInFile>,
) -> Config {
    let default = top.read_string("environment");
    let theme = top.parse_string("theme", |name| {
        Theme::load_with_custom_files(name, &themes)
            .map(|_| name.to_owned())
            .map_err(|why| why.to_string())
    });
    let team = team::read_team_customisations(&mut top);
    let changes = top.read_subtable("changes").and_then(|mut section| {
        let command = section.read_required_string("command");
        section.report_unknown_keys();
        command.map(toml::Spanned::into_inner)
    });
    let responses = responses::read_responses_config(file, &mut top);
    let poll = top.parse_string("poll", |text| {
        let length = declared::parse_duration(text)?;
        if (1..=3_600).contains(&length.0) {
            Ok(length)
        } else {
            Err(
                "must be between \"1s\" and \"1h\". Polling more often would put too much \
                 load on the database"
                    .to_owned(),
            )
        }
    });
    let policy = top
        .read_subtable("policy")
        .map_or_else(Policy::default, policy::read_policy);
    let normals = top
        .read_subtable("normal")
        .map_or_else(AlarmThresholds::new, read_alarm_thresholds);
    let providers = top
        .read_subtable("providers")
        .map_or_else(Vec::new, |section| {
            providers::read_providers(file, section, read_file, others)
        });
    let rules = top
        .read_subtable("rules")
        .map(|section| rules::read_rule_settings(file, section, read_file, others))
        .unwrap_or_default();
    let known: Vec<&str> = providers.iter().map(|known| known.name.as_str()).collect();
    let file_name = file.file_name().unwrap_or_default().to_string_lossy();
    let schemas = top
        .read_subtable("schemas")
        .map_or_else(Vec::new, |section| {
            mapping::file::parse_mappings(&file_name, section)
        });
    let described: Vec<&str> = schemas.iter().map(|schema| schema.name.as_str()).collect();
    let environments = top
        .read_subtable("environments")
        .map_or_else(Vec::new, |section| {
            environments::read_environments(file, section, &known, &described)
        });
    if let Some(name) = &default
        && !environments
            .iter()
            .any(|known| known.environment.name == *name.get_ref())
    {
        top.report_error(
            &name.span(),
            "`environment` must be the name of one of the [environments.NAME] sections",
        );
    }
    top.report_unknown_keys();
    Config {
        file: Some(file.to_owned()),
        default_environment: default.map(toml::Spanned::into_inner),
        environments,
        policy,
        rules,
        normals,
        schemas,
        providers: providers
            .into_iter()
            .filter_map(|known| known.adapter)
            .collect(),
        poll: poll.map(toml::Spanned::into_inner),
        theme: theme.map(toml::Spanned::into_inner),
        themes,
        team,
        changes,
        responses,
    }
}

/// Reads `[normal]`, which has an alarm threshold for each monitored signal, such as the number of stuck payments.
fn read_alarm_thresholds(mut section: TomlSection<'_>) -> AlarmThresholds {
    const ALARM_THRESHOLD_KEY_ALIASES: [KeyAlias; 2] = [
        aliases::ESCALATED_KEY_ALIAS,
        aliases::RESPONSE_RATE_KEY_ALIAS,
    ];
    let mut normals = AlarmThresholds::new();
    let mut words = Signal::ALL.map(Signal::as_str).to_vec();
    words.retain(|word| *word != Signal::Xmin.as_str());
    section.reject_key(
        "xmin",
        "`xmin` never raises an alarm. Remove it from [normal]",
    );
    words.extend(["409", "422", "5xx", "503", "answers"]);
    for alias in ALARM_THRESHOLD_KEY_ALIASES {
        section.resolve_key_alias(alias);
        words.push(alias.alias);
    }
    for (key, number) in section.read_remaining_numbers() {
        if words.contains(&key.get_ref().as_str()) {
            let signal = aliases::original_key_name(key.get_ref(), &ALARM_THRESHOLD_KEY_ALIASES);
            normals.insert(signal.to_owned(), number);
        } else {
            let what = format!(
                "`{}` in [normal] is not a signal. Use one of: {}",
                key.get_ref(),
                words.join(", ")
            );
            section.report_error(&key.span(), what);
        }
    }
    normals
}

#[cfg(test)]
mod tests;
