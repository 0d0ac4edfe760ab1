//! `unstuck install`: prints the script for schema `unstuck`, or applies it as the owner of the
//! database.
//!
//! It never applies it with the console's connection or role, because that role must not be able to install
//! anything.

use secrecy::SecretString;

use super::args::{Common, InstallArgs};
use super::out::{CommandResult, ExitCode, Failure, Out};
use super::rehearse::last_result::LastResult;
use config::ConfigInputs;
use config::settings::Overrides;
use config::settings::Settings;
use mapping::built_in;
use monitor::store_error::StoreError;
use payments::environment::{Environment, EnvironmentKind};
use pgconnect::{Address, AddressError, Variable};
use store::install::{self, Script};
use store::options::StoreOptions;

/// The variable that holds the database address with the owner's credentials.
pub const INSTALL_URL: &str = "UNSTUCK_INSTALL_DATABASE_URL";

/// The reason why nothing was installed.
#[derive(Debug, thiserror::Error)]
pub enum InstallError {
    /// The environment has no usable name.
    #[error(
        "--environment NAME is missing or invalid. Use only lower-case letters, digits and \
         dashes, because operators type the name to confirm actions."
    )]
    NoName,
    /// The text is the flags to add.
    #[error(
        "No installation of this environment was found, so the command has to name it. Check that \
         {INSTALL_URL} is the owner's address of the right database, and run unstuck install --apply {0}"
    )]
    NoKind(String),
    #[error(
        "The environment variable {INSTALL_URL} is not set. Set it to an address that \
         connects as the database's owner. The console's role cannot install the schema, and \
         must not be able to."
    )]
    NoAddress,
    #[error("{INSTALL_URL}: {0}")]
    BadAddress(#[from] AddressError),
    /// The installation failed and changed nothing.
    #[error("{INSTALL_URL}: nothing was changed: {0}")]
    NotInstalled(#[from] StoreError),
    #[error("The script could not be generated: {0}")]
    NoScript(StoreError),
}

pub async fn run(
    args: &InstallArgs,
    common: &Common,
    variable: Variable<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    let settings = settings(common, variable)?;
    let done = if args.apply {
        apply(args, common, settings.as_ref(), variable, out).await
    } else {
        print(args, common, settings.as_ref(), variable, out).await
    };
    done.map_err(|error| {
        let away = matches!(
            error,
            InstallError::NotInstalled(
                StoreError::Unreachable { .. } | StoreError::TimedOut { .. }
            ) | InstallError::NoKind(_)
                | InstallError::NoScript(
                    StoreError::Unreachable { .. } | StoreError::TimedOut { .. }
                )
        );
        if away {
            Failure::not_known(error.to_string())
        } else {
            Failure::finding(error.to_string())
        }
    })?;
    if let Some(last) = settings.and_then(|settings| LastResult::of(&settings, variable)) {
        // The output of --print is a script.
        if args.apply {
            out.line(&last.line());
        } else {
            out.error(&last.line());
        }
    }
    Ok(ExitCode::Ok)
}

/// Returns the settings if the configuration has a mapping. `None` means the reference tables.
fn settings(common: &Common, variable: Variable<'_>) -> Result<Option<Settings>, Failure> {
    let config = config::load(common.config.as_deref(), &ConfigInputs::usual(variable))?;
    if config.schemas.is_empty() {
        return Ok(None);
    }
    // A configuration without environments applies to whichever one is being installed.
    let named = common
        .environment
        .clone()
        .filter(|_| !config.environments.is_empty());
    Ok(Some(Settings::resolve(
        &Overrides {
            environment: named,
            ..common.overrides()
        },
        config,
        variable,
    )?))
}

/// Returns the connection options of the owner, who inspects the tables and installs the schema.
fn owner(variable: Variable<'_>) -> Result<StoreOptions, InstallError> {
    let address = variable(INSTALL_URL)
        .filter(|url| !url.trim().is_empty())
        .map(SecretString::from)
        .ok_or(InstallError::NoAddress)?;
    Ok(StoreOptions::at(Address::read(Some(&address), variable)?))
}

/// Returns the script for the database's tables, and the ending of its roles' names. Any login that
/// can read the tables will do for that. The script for the built-in mapping needs no database.
async fn script_to_print(
    settings: Option<&Settings>,
    variable: Variable<'_>,
) -> Result<(Script, String), InstallError> {
    let mapping = settings.and_then(|settings| settings.mapping.as_ref());
    let own = settings.and_then(|settings| settings.database.clone().ok());
    let options = match (mapping, owner(variable), own) {
        (None, Err(InstallError::NoAddress), _) => {
            return Ok((install::script_of(&built_in::schema()), String::new()));
        }
        (_, Err(InstallError::NoAddress), Some(own)) => StoreOptions::at(own),
        (_, owner, _) => owner?,
    };
    let script = install::script(mapping, &options).await;
    let suffix = install::roles(&options).await;
    script
        .and_then(|script| Ok((script, suffix?)))
        .map_err(InstallError::NoScript)
}

fn warn(script: &Script, out: &mut Out<'_>) {
    for warning in script.warnings() {
        out.error(&format!("Warning: {warning}"));
    }
}

async fn print(
    args: &InstallArgs,
    common: &Common,
    settings: Option<&Settings>,
    variable: Variable<'_>,
    out: &mut Out<'_>,
) -> Result<(), InstallError> {
    let (script, suffix) = script_to_print(settings, variable).await?;
    warn(&script, out);
    out.block(script.with_roles(&suffix).text());
    if let (Some(name), Some(kind)) = (&common.environment, args.kind) {
        let name = named(Some(name))?;
        let word = EnvironmentKind::from(kind).as_str();
        out.line("");
        out.line(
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

/// Installs the schema and stores the environment's name, in one transaction.
async fn apply(
    args: &InstallArgs,
    common: &Common,
    settings: Option<&Settings>,
    variable: Variable<'_>,
    out: &mut Out<'_>,
) -> Result<(), InstallError> {
    let environment = environment(args, common, settings, variable).await?;
    let Environment { name, kind } = &environment;
    let mapping = settings.and_then(|settings| settings.mapping.as_ref());
    let options = owner(variable)?;
    let script = install::script(mapping, &options).await?;
    let suffix = install::roles(&options).await?;
    install::apply(&options, &script.with_roles(&suffix), &environment).await?;
    warn(&script, out);
    out.line(&format!(
        "Done. Schema unstuck is installed, and this database is {name} ({}).",
        kind.band()
    ));
    if !suffix.is_empty() {
        out.line(&format!(
            "Another database on this server already has unstuck roles, so the role names for \
         this one end in {suffix}."
        ));
    }
    if install::keeps_old_approval_limit(&options).await {
        out.line(
            "Approvals still last two minutes in this database. For half an hour, run: \
             SELECT unstuck.set_limit('act_window_s', 1800)",
        );
    }
    out.line(&format!(
        "Next: GRANT unstuck_operator{suffix} TO the console's database user, then run \
         unstuck doctor."
    ));
    Ok(())
}

/// Returns the environment of the flags. Without `--kind` it is the one that the database already
/// has, and never the configuration's, which would relabel a database that was reached by mistake.
async fn environment(
    args: &InstallArgs,
    common: &Common,
    settings: Option<&Settings>,
    variable: Variable<'_>,
) -> Result<Environment, InstallError> {
    if let Some(kind) = args.kind {
        return Ok(Environment {
            name: named(common.environment.as_ref())?.to_owned(),
            kind: kind.into(),
        });
    }
    let configured = settings.and_then(|settings| settings.environment.as_ref());
    let expected = common.environment.as_ref();
    let expected = expected.or(configured.map(|own| &own.name));
    let stored = match owner(variable) {
        Ok(options) => install::stored_environment(&options).await,
        Err(InstallError::NoAddress) => None,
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
fn named(name: Option<&String>) -> Result<&str, InstallError> {
    name.map(String::as_str)
        .filter(|name| config::is_environment_name(name))
        .ok_or(InstallError::NoName)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::args::KindArg;
    use payments::text::safe_text;

    fn args(apply: bool) -> InstallArgs {
        InstallArgs {
            print: !apply,
            apply,
            kind: Some(KindArg::Staging),
            profile: None,
        }
    }

    fn common(name: Option<&str>) -> Common {
        Common {
            environment: name.map(str::to_owned),
            ..Common::default()
        }
    }

    #[tokio::test]
    async fn the_script_is_printed_as_it_is() {
        let script = install::script_of(&built_in::schema());
        let script = script.text();
        assert!(
            script.lines().all(|line| safe_text(line) == line),
            "nothing in it is rewritten on output"
        );
        let (mut plain, mut errors) = (Vec::new(), Vec::new());
        let mut out = Out::new(&mut plain, &mut errors);
        print(
            &args(false),
            &common(Some("eu-1")),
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
            assert!(matches!(
                apply(&args(true), &common(odd), None, &console, &mut out).await,
                Err(InstallError::NoName)
            ));
        }
        let none = apply(&args(true), &common(Some("eu-1")), None, &console, &mut out).await;
        assert!(matches!(none, Err(InstallError::NoAddress)));
        let odd = |_: &str| Some("mysql://me:hunter2@x".to_owned());
        let error = apply(&args(true), &common(Some("eu-1")), None, &odd, &mut out)
            .await
            .unwrap_err();
        assert!(
            matches!(error, InstallError::BadAddress(_))
                && !format!("{error} {error:?}").contains("hunter2")
        );
    }
}
