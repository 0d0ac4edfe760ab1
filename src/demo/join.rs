//! `unstuck demo --join DIR`: the approver's console for a running demo, with its own database user
//! and operator name.

use std::io::IsTerminal as _;
use std::path::Path;

use super::Seat;
use crate::cli::args::Common;
use crate::cli::console::{can_record, recording_file};
use crate::cli::out::{CommandResult, ExitCode, Failure};
use config::settings;
use console::world::SecondOperator;
use demo::world::JoinInfo;
use payments::ids::Operator;
use pgconnect::{Address, Variable};
use store::options::StoreOptions;

/// The approver's default name.
const SECOND: &str = "second";

/// Joins the demo in that directory. Reads no configuration, and no database address except the
/// demo's own.
pub async fn run(directory: &Path, common: &Common, variable: Variable<'_>) -> CommandResult {
    let nobody = |why: String| Failure::finding(format!("Cannot join the demo: {why}."));
    let info = JoinInfo::find(directory).map_err(|why| nobody(why.to_string()))?;
    let look = settings::look(&common.overrides(), None, variable)?;
    let record = common.record.as_deref();
    can_record(record)?;
    let operator = second(&info.first, variable);
    let greeting =
        format!("You are {operator}, the approver. The demo ends when its first console quits.");
    let seat = Seat {
        operator,
        look,
        poll: common.poll,
        practice: super::practice(None),
    };
    let store = StoreOptions::at(Address::read(Some(&info.database), &|_| None)?);
    let console = seat.console(store, info.provider, info.keys, SecondOperator::Here)?;
    // Connect before taking over the terminal, so that a demo that has ended gives a plain error.
    let connected = console.observer.store().connect().await;
    connected.map_err(|why| {
        nobody(format!(
            "the demo in {} does not respond ({why})",
            directory.display()
        ))
    })?;
    if !std::io::stdout().is_terminal() {
        return Err(Failure::not_known(
            "The approver's console needs a terminal.",
        ));
    }
    let recording = recording_file(record)?;
    let opened = Box::pin(crate::shell::open::open(
        vec![console],
        Some(greeting),
        recording,
    ))
    .await;
    opened.map_err(|error| Failure::not_known(format!("The terminal cannot be used: {error}")))?;
    Ok(ExitCode::Ok)
}

/// Returns a name that differs from the first operator's, because nobody may approve their own
/// plan.
fn second(first: &str, variable: Variable<'_>) -> Operator {
    let same = |name: &String| name.trim().eq_ignore_ascii_case(first.trim());
    let asked = variable(settings::OPERATOR).map(|name| name.trim().to_owned());
    let name = asked
        .filter(|name| !name.is_empty() && !same(name))
        .unwrap_or_else(|| SECOND.to_owned());
    Operator::new(if same(&name) {
        format!("{SECOND}-person")
    } else {
        name
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_second_person_is_never_the_first() {
        let of = |first: &str, asked: Option<&str>| {
            second(first, &|name| {
                (name == settings::OPERATOR)
                    .then(|| asked.map(str::to_owned))
                    .flatten()
            })
            .to_string()
        };
        assert_eq!(of("dana", Some("lee")), "lee");
        assert_eq!(of("dana", Some(" DANA ")), SECOND);
        assert_eq!(of("dana", Some(" ")), SECOND);
        assert_eq!(of("dana", None), SECOND);
        assert_eq!(of("Second", None), "second-person");
    }
}
