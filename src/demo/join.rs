//! `unstuck demo --join DIR`: the approver's console for a running demo, with its own database user
//! and operator name.

use std::io::IsTerminal as _;
use std::path::Path;

use super::DemoConsoleSettings;
use crate::cli::args::CommonArgs;
use crate::cli::console::{check_recording_possible, create_recording_file};
use crate::cli::out::{CommandResult, ExitCode, Failure};
use config::settings;
use console::data::ApproverConsoleAvailability;
use demo::world::ApproverConnectionDetails;
use payments::ids::Operator;
use pgconnect::{EnvVarReader, PgConnectionSettings};
use store::options::StoreOptions;

/// The approver's default name.
const DEFAULT_APPROVER_NAME: &str = "second";

/// Joins the demo in that directory. Reads no configuration, and no database address except the
/// demo's own.
pub async fn run(
    directory: &Path,
    common: &CommonArgs,
    variable: EnvVarReader<'_>,
) -> CommandResult {
    let nobody = |why: String| Failure::problem_or_refusal(format!("Cannot join the demo: {why}."));
    let info = ApproverConnectionDetails::read_from_directory(directory)
        .map_err(|why| nobody(why.to_string()))?;
    let look = settings::resolve_theme_and_charset(&common.config_overrides(), None, variable)?;
    let record = common.record.as_deref();
    check_recording_possible(record)?;
    let operator = choose_approver_name(&info.first, variable);
    let greeting =
        format!("You are {operator}, the approver. The demo ends when its first console quits.");
    let seat = DemoConsoleSettings {
        operator,
        look,
        poll: common.poll,
        practice: super::build_drill_catalogue(None),
    };
    let store = StoreOptions::from_address(PgConnectionSettings::parse_with_environment(
        Some(&info.database),
        &|_| None,
    )?);
    let console = seat.build_console(
        store,
        info.provider,
        info.keys,
        ApproverConsoleAvailability::Here,
    )?;
    // Connect before taking over the terminal, so that a demo that has ended gives a plain error.
    let connected = console.observer.store().connect().await;
    connected.map_err(|why| {
        nobody(format!(
            "the demo in {} does not respond ({why})",
            directory.display()
        ))
    })?;
    if !std::io::stdout().is_terminal() {
        return Err(Failure::with_not_known_exit_code(
            "The approver's console needs a terminal.",
        ));
    }
    let recording = create_recording_file(record)?;
    let opened = Box::pin(crate::shell::open::run_consoles(
        vec![console],
        Some(greeting),
        None,
        recording,
    ))
    .await;
    opened.map_err(|error| {
        Failure::with_not_known_exit_code(format!("The terminal cannot be used: {error}"))
    })?;
    Ok(ExitCode::Ok)
}

/// Returns the operator name for the demo's approver. It differs from `first`, the name of the first console's
/// operator, because nobody may approve their own plan.
fn choose_approver_name(first: &str, variable: EnvVarReader<'_>) -> Operator {
    let same = |name: &String| name.trim().eq_ignore_ascii_case(first.trim());
    let asked = variable(settings::OPERATOR_VARIABLE).map(|name| name.trim().to_owned());
    let name = asked
        .filter(|name| !name.is_empty() && !same(name))
        .unwrap_or_else(|| DEFAULT_APPROVER_NAME.to_owned());
    Operator::new(if same(&name) {
        format!("{DEFAULT_APPROVER_NAME}-person")
    } else {
        name
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn approver_name_differs_from_first_operator_name() {
        let of = |first: &str, asked: Option<&str>| {
            choose_approver_name(first, &|name| {
                (name == settings::OPERATOR_VARIABLE)
                    .then(|| asked.map(str::to_owned))
                    .flatten()
            })
            .to_string()
        };
        assert_eq!(of("dana", Some("lee")), "lee");
        assert_eq!(of("dana", Some(" DANA ")), DEFAULT_APPROVER_NAME);
        assert_eq!(of("dana", Some(" ")), DEFAULT_APPROVER_NAME);
        assert_eq!(of("dana", None), DEFAULT_APPROVER_NAME);
        assert_eq!(of("Second", None), "second-person");
    }
}
