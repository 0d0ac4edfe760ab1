//! `unstuck install`: prints the script for schema `unstuck`, or applies it as the owner of the
//! database.
//!
//! It never applies it with the console's connection or role, because that role must not be able to install
//! anything.

use std::sync::Arc;

use secrecy::SecretString;

use super::args::{CommonArgs, InstallArgs};
use super::connect;
use super::out::{CommandResult, ExitCode, Failure, Out};
use super::rehearse::last_result::LastRehearsalResult;
use config::ConfigSearchLocations;
use config::settings::{CommandLineOverrides, Settings};
use engine::service_store::ServiceStore;
use mapping::built_in;
use monitor::readiness::Readiness;
use monitor::readiness::comparison::Occasion;
use monitor::store_error::StoreError;
use payments::environment::{Environment, EnvironmentKind};
use payments::money::Money;
use payments::time::format_duration;
use pgconnect::{ConnectionStringError, EnvVarReader, PgConnectionSettings};
use store::options::{StoreClientKind, StoreOptions};
use store::schema::install;
use store::schema::install::SchemaInstallScript;

/// The environment variable that holds the database address with the owner's credentials.
pub const INSTALL_URL_VARIABLE: &str = "UNSTUCK_INSTALL_DATABASE_URL";

/// A clause about the role that runs a team's SQL.
pub(super) const RIGHTS_OF_SQL: &str =
    "a role that may SELECT, INSERT and UPDATE in your service's schemas, and may delete nothing";

/// What PostgreSQL says to a user who does not own the tables.
const LACKING_PRIVILEGE_MESSAGES: [&str; 2] = ["permission denied", "must be owner"];

/// The reason why nothing was installed.
#[derive(Debug, thiserror::Error)]
pub enum InstallError {
    /// The environment's name is missing or invalid.
    #[error(
        "--environment NAME is missing or invalid. Use only lower-case letters, digits and \
         dashes, because operators type the name to confirm actions."
    )]
    NoName,
    /// No existing installation was found, so the environment has to be named on the command line. The value holds the
    /// flags to add.
    #[error(
        "No installation of this environment was found, so the command has to name it. Check that \
         {INSTALL_URL_VARIABLE} is the owner's address of the right database, and run unstuck install --apply {0}"
    )]
    NoKind(String),
    #[error(
        "The environment variable {INSTALL_URL_VARIABLE} is not set, so the database was not asked what is installed. \
         Set it to an address that connects as the database's owner, and run this command again."
    )]
    EnvironmentNotRead,
    #[error(
        "The environment variable {INSTALL_URL_VARIABLE} is not set. Set it to an address that \
         connects as the database's owner. The console's role cannot install the schema, and \
         must not be able to."
    )]
    NoAddress,
    #[error("{INSTALL_URL_VARIABLE}: {0}")]
    BadAddress(#[from] ConnectionStringError),
    /// The installation failed and changed nothing.
    #[error("{INSTALL_URL_VARIABLE}: nothing was changed: {0}")]
    NotInstalled(#[from] StoreError),
    #[error("The script could not be generated: {0}")]
    NoScript(StoreError),
}

impl InstallError {
    pub(super) fn into_failure(self) -> Failure {
        let away = matches!(
            self,
            Self::NotInstalled(StoreError::Unreachable { .. } | StoreError::TimedOut { .. })
                | Self::NoKind(_)
                | Self::EnvironmentNotRead
                | Self::NoScript(StoreError::Unreachable { .. } | StoreError::TimedOut { .. })
        );
        if away {
            Failure::with_not_known_exit_code(self.to_string())
        } else if LACKING_PRIVILEGE_MESSAGES
            .iter()
            .any(|words| self.to_string().contains(words))
        {
            Failure::problem_or_refusal(format!(
                "{}. The installing user needs CREATEROLE, and the privileges of whoever owns your tables. If that is another role, run: \
                 GRANT THAT_ROLE TO THE_INSTALLING_USER",
                self.to_string().trim_end_matches('.')
            ))
        } else {
            Failure::problem_or_refusal(self.to_string())
        }
    }
}

/// What an installation also gives out, in its own transaction.
#[derive(Default)]
pub(super) struct Grants {
    pub operator: Option<String>,
    pub approver: Option<String>,
    pub approval_limit: Option<Money>,
}

pub async fn run(
    args: &InstallArgs,
    common: &CommonArgs,
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    let settings = load_settings_if_tables_mapped(common, variable)?;
    let done = if args.apply {
        apply_install_script(args, common, settings.as_ref(), variable, out).await
    } else {
        print_install_script(args, common, settings.as_ref(), variable, out)
            .await
            .map(|()| Readiness::default())
    };
    let readiness = done.map_err(InstallError::into_failure)?;
    if let Some(last) =
        settings.and_then(|settings| LastRehearsalResult::load_for_settings(&settings, variable))
    {
        // The output of --print is a script.
        if args.apply {
            out.print_line(&last.in_view_of(&readiness).summary_line());
        } else {
            out.print_error(&last.summary_line());
        }
    }
    Ok(ExitCode::Ok)
}

/// Returns the settings if the configuration has a table mapping. `None` means that the built-in reference tables are
/// used.
fn load_settings_if_tables_mapped(
    common: &CommonArgs,
    variable: EnvVarReader<'_>,
) -> Result<Option<Settings>, Failure> {
    let config = config::load_config(
        common.config.as_deref(),
        &ConfigSearchLocations::with_default_folders(variable),
    )?;
    if config.schemas.is_empty() {
        return Ok(None);
    }
    // A configuration without environments applies to whichever one is being installed.
    let named = common
        .environment
        .clone()
        .filter(|_| !config.environments.is_empty());
    Ok(Some(Settings::resolve(
        &CommandLineOverrides {
            environment: named,
            ..common.config_overrides()
        },
        config,
        variable,
    )?))
}

/// Returns the connection options of the owner, who inspects the tables and installs the schema. The environment's
/// `password_command` may be meant for the console's user, so it is used only if the owner cannot connect without it.
pub(super) async fn owner_connection_options(
    settings: Option<&Settings>,
    variable: EnvVarReader<'_>,
) -> Result<StoreOptions, InstallError> {
    let address = variable(INSTALL_URL_VARIABLE)
        .filter(|url| !url.trim().is_empty())
        .map(SecretString::from)
        .ok_or(InstallError::NoAddress)?;
    let address = PgConnectionSettings::parse_with_environment(Some(&address), variable)?;
    let mut options = StoreOptions::from_address(address.clone());
    if let Some(command) = settings.and_then(|settings| settings.password_command.clone())
        && install::read_database_role_name_suffix(&options)
            .await
            .is_err()
    {
        options = StoreOptions::from_address(address.with_password_command(command));
    }
    if let Some(settings) = settings {
        options.pooling = connect::pooling_mode(settings);
    }
    Ok(options)
}

/// Returns the installation script for the database's tables, and the suffix of its role names. Any login that can read
/// the tables is enough for that. The script for the built-in mapping needs no database.
async fn install_script_to_print(
    settings: Option<&Settings>,
    variable: EnvVarReader<'_>,
) -> Result<(SchemaInstallScript, String), InstallError> {
    let mapping = settings.and_then(|settings| settings.mapping.as_ref());
    let own = settings.and_then(|settings| settings.database.clone().ok());
    let options = match (
        mapping,
        owner_connection_options(settings, variable).await,
        own,
    ) {
        (None, Err(InstallError::NoAddress), _) => {
            return Ok((
                install::install_script_for_schema(&built_in::reference_schema()),
                String::new(),
            ));
        }
        (_, Err(InstallError::NoAddress), Some(own)) => StoreOptions::from_address(own),
        (_, owner, _) => owner?,
    };
    let script = generate_script(settings, &options).await;
    let suffix = install::read_database_role_name_suffix(&options).await;
    script
        .and_then(|script| Ok((script, suffix?)))
        .map_err(InstallError::NoScript)
}

async fn generate_script(
    settings: Option<&Settings>,
    options: &StoreOptions,
) -> Result<SchemaInstallScript, StoreError> {
    let mapping = settings.and_then(|settings| settings.mapping.as_ref());
    let mut script = install::generate_install_script(mapping, options).await?;
    if let Some(period) = settings.and_then(|settings| settings.policy.last_send_after) {
        script.store_last_send_after(period);
    }
    Ok(script)
}

fn print_script_warnings(script: &SchemaInstallScript, out: &mut Out<'_>) {
    for warning in script.warnings() {
        out.print_error(&format!("Warning: {warning}"));
    }
}

async fn print_install_script(
    args: &InstallArgs,
    common: &CommonArgs,
    settings: Option<&Settings>,
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> Result<(), InstallError> {
    let (script, suffix) = install_script_to_print(settings, variable).await?;
    print_script_warnings(&script, out);
    out.print_lines(script.with_role_suffix(&suffix).text());
    if let (Some(name), Some(kind)) = (&common.environment, args.kind) {
        let name = validate_environment_name(Some(name))?;
        let word = EnvironmentKind::from(kind).as_str();
        out.print_line("");
        out.print_line(
            &[
                "SELECT unstuck.set_environment('",
                name,
                "', '",
                word,
                "');",
            ]
            .concat(),
        );
    }
    Ok(())
}

/// Installs the schema and stores the environment's name, in one transaction. Returns whether a resume would work.
async fn apply_install_script(
    args: &InstallArgs,
    common: &CommonArgs,
    settings: Option<&Settings>,
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> Result<Readiness, InstallError> {
    let environment = environment_to_install(args, common, settings, variable).await?;
    let options = owner_connection_options(settings, variable).await?;
    let target = Installation {
        environment: &environment,
        owner: &options,
        accept: &args.accept,
        grants: &Grants::default(),
    };
    let readiness = Box::pin(apply(target, settings, variable, out)).await?;
    let suffix = install::read_database_role_name_suffix(&options).await?;
    out.print_line(&format!(
        "Next: GRANT unstuck_operator{suffix} TO the console's database user, and GRANT unstuck_approver{suffix} TO \
         a second person's. Then run unstuck doctor."
    ));
    Ok(readiness)
}

pub(super) struct Installation<'i> {
    pub environment: &'i Environment,
    pub owner: &'i StoreOptions,
    /// The privileges that an operator may have in production.
    pub accept: &'i [String],
    pub grants: &'i Grants,
}

pub(super) async fn apply(
    installation: Installation<'_>,
    settings: Option<&Settings>,
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> Result<Readiness, InstallError> {
    let Installation {
        environment,
        owner: options,
        accept,
        grants,
    } = installation;
    let Environment { name, kind } = environment;
    let suffix = install::read_database_role_name_suffix(options).await?;
    let script = generate_script(settings, options).await?;
    let mut script = script.with_role_suffix(&suffix);
    for (role, user) in [
        ("operator", &grants.operator),
        ("approver", &grants.approver),
    ] {
        if let Some(user) = user {
            script.grant(&format!("unstuck_{role}{suffix}"), user);
        }
    }
    if let Some(limit) = &grants.approval_limit {
        script.store_approval_limit(limit);
    }
    install::execute_install_script_accepting(options, &script, environment, accept).await?;
    print_script_warnings(&script, out);
    let readiness = match settings {
        Some(settings) => check_readiness(settings, options.clone(), variable).await,
        None => Readiness::default(),
    };
    for warning in readiness.warnings() {
        out.print_error(&format!("Warning: {warning}"));
    }
    out.print_line(&format!(
        "Done. Schema unstuck is installed, and this database is {name} ({}).",
        kind.banner_label()
    ));
    if let Some([schemas, path, functions]) = install::places_of_own_sql(options).await {
        out.print_line(&format!(
            "Your SQL runs as unstuck_sql{suffix}, {RIGHTS_OF_SQL}. Those schemas are {schemas}, and its search path is {path}."
        ));
        if !functions.is_empty() {
            out.print_line(&format!("It may also call these functions, which run with their owner's rights: {functions}."));
        }
    }
    if !suffix.is_empty() {
        out.print_line(&format!(
            "Another database on this server already has unstuck roles, so the role names for \
         this one end in {suffix}."
        ));
    }
    if let Some(configured) = settings.and_then(|settings| settings.policy.last_send_after)
        && let Some(stored) = install::stored_last_send_after(options).await
        && stored > configured
    {
        out.print_line(&format!(
            "This database keeps its own last_send_after of {}, which is longer than yours. To shorten it, run: \
             SELECT unstuck.set_limit('last_send_after_s', {})",
            format_duration(stored),
            configured.0.max(1)
        ));
    }
    Ok(readiness)
}

/// Checks the new installation as its owner, which also stores the baseline for `check`.
async fn check_readiness(
    settings: &Settings,
    mut options: StoreOptions,
    variable: EnvVarReader<'_>,
) -> Readiness {
    options.mapping = settings.mapping.clone().map(Arc::new);
    options.policy = settings.policy.clone();
    options.lifetime = StoreClientKind::Installer;
    let store = Arc::new(ServiceStore::new(options));
    connect::readiness_check(settings, &store, variable)
        .advise(Occasion::Install)
        .await
}

/// Returns the environment to record in the database, as the command-line flags name it. Without `--kind`, it is the
/// environment that the database already has, and never the configuration's, which would relabel a database that was
/// reached by mistake.
async fn environment_to_install(
    args: &InstallArgs,
    common: &CommonArgs,
    settings: Option<&Settings>,
    variable: EnvVarReader<'_>,
) -> Result<Environment, InstallError> {
    if let Some(kind) = args.kind {
        return Ok(Environment {
            name: validate_environment_name(common.environment.as_ref())?.to_owned(),
            kind: kind.into(),
        });
    }
    let configured = settings.and_then(|settings| settings.environment.as_ref());
    let expected = common.environment.as_ref();
    let expected = expected.or(configured.map(|own| &own.name));
    let stored = match owner_connection_options(settings, variable).await {
        Ok(options) => install::stored_environment(&options).await?,
        Err(InstallError::NoAddress) => return Err(InstallError::EnvironmentNotRead),
        Err(error) => return Err(error),
    };
    let stored = stored.filter(|stored| expected.is_none_or(|name| *name == stored.name));
    stored.ok_or_else(|| {
        InstallError::NoKind(configured.map_or_else(
            || "--environment NAME --kind KIND".to_owned(),
            |own| format!("--environment {} --kind {}", own.name, own.kind.as_str()),
        ))
    })
}

/// Validates the environment's name, which operators type in confirmation phrases.
fn validate_environment_name(name: Option<&String>) -> Result<&str, InstallError> {
    name.map(String::as_str)
        .filter(|name| config::is_environment_name(name))
        .ok_or(InstallError::NoName)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::args::EnvironmentKindArg;
    use safetext::safe_text;

    fn args(apply: bool) -> InstallArgs {
        InstallArgs {
            print: !apply,
            apply,
            kind: Some(EnvironmentKindArg::Staging),
            accept: Vec::new(),
        }
    }

    fn args_with_environment(name: Option<&str>) -> CommonArgs {
        CommonArgs {
            environment: name.map(str::to_owned),
            ..CommonArgs::default()
        }
    }

    #[tokio::test]
    async fn install_script_is_printed_unchanged() {
        let script = install::install_script_for_schema(&built_in::reference_schema());
        let script = script.text();
        assert!(
            script.lines().all(|line| safe_text(line) == line),
            "nothing in it is rewritten on output"
        );
        let (mut plain, mut errors) = (Vec::new(), Vec::new());
        let mut out = Out::new(&mut plain, &mut errors);
        print_install_script(
            &args(false),
            &args_with_environment(Some("eu-1")),
            None,
            &|_| None,
            &mut out,
        )
        .await
        .unwrap();
        let message = String::from_utf8(plain).unwrap();
        assert!(message.starts_with(script));
        assert!(message.ends_with("SELECT unstuck.set_environment('eu-1', 'staging');\n"));
    }

    #[tokio::test]
    async fn nothing_is_applied_without_name_and_address() {
        let (mut plain, mut errors) = (Vec::new(), Vec::new());
        let mut out = Out::new(&mut plain, &mut errors);
        // The console's own address must not be used for installing.
        let console =
            |name: &str| (name == "UNSTUCK_DATABASE_URL").then(|| "postgres://x".to_owned());
        for odd in [None, Some("x'; SELECT 1"), Some("PROD")] {
            std::assert_matches!(
                apply_install_script(
                    &args(true),
                    &args_with_environment(odd),
                    None,
                    &console,
                    &mut out
                )
                .await,
                Err(InstallError::NoName)
            );
        }
        let none = apply_install_script(
            &args(true),
            &args_with_environment(Some("eu-1")),
            None,
            &console,
            &mut out,
        )
        .await;
        std::assert_matches!(none, Err(InstallError::NoAddress));
        let odd = |_: &str| Some("mysql://me:hunter2@x".to_owned());
        let error = apply_install_script(
            &args(true),
            &args_with_environment(Some("eu-1")),
            None,
            &odd,
            &mut out,
        )
        .await
        .unwrap_err();
        assert!(
            matches!(error, InstallError::BadAddress(_))
                && !format!("{error} {error:?}").contains("hunter2")
        );
    }
}
