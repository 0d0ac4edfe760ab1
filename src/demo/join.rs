//! `unstuck demo --join DIR`: the second seat at a running demo. Another login, another name, the same world.

use std::io::IsTerminal as _;
use std::path::Path;

use super::Seat;
use crate::cli::args::Common;
use crate::cli::console::{can_record, film_file};
use crate::cli::out::{CommandResult, ExitCode, Failure};
use crate::cli::settings;
use console::world::SecondOperator;
use demo::world::JoinInfo;
use payments::ids::Operator;
use store::address::{Address, Variable};
use store::options::StoreOptions;

/// Who sits there when nobody says otherwise.
const SECOND: &str = "second";

/// Sits down at the demo of that directory. Reads no configuration and no address of a database but the demo's own.
pub async fn run(directory: &Path, common: &Common, variable: Variable<'_>) -> CommandResult {
    let nobody = |why: String| Failure::finding(format!("Nobody can sit down: {why}."));
    let info = JoinInfo::find(directory).map_err(|why| nobody(why.to_string()))?;
    let look = settings::look(common, None, variable)?;
    let record = common.record.as_deref();
    can_record(record)?;
    let operator = second(&info.first, variable);
    let greeting =
        format!("You are {operator}, the second person. The demo ends with its first console.");
    let seat = Seat {
        operator,
        look,
        poll: common.poll,
        practice: super::practice(None),
    };
    let store = StoreOptions::at(Address::read(Some(&info.database), &|_| None)?);
    let console = seat.console(store, info.provider, info.keys, SecondOperator::Here)?;
    // Asked before the screen is taken: a demo that is gone is a sentence, not a banner.
    let connected = console.store.connect().await;
    connected.map_err(|why| {
        nobody(format!(
            "the demo in {} does not answer ({why})",
            directory.display()
        ))
    })?;
    if !std::io::stdout().is_terminal() {
        return Err(Failure::not_known(
            "The second seat is a console: it needs a terminal.",
        ));
    }
    let film = film_file(record)?;
    let opened = Box::pin(crate::shell::open::open(
        vec![console],
        Some(greeting),
        film,
    ))
    .await;
    opened.map_err(|error| Failure::not_known(format!("the terminal cannot be used: {error}")))?;
    Ok(ExitCode::Ok)
}

/// Nobody decides about their own plan: the second person has another name than the first, whatever the account's is.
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
