//! One question to several databases, side by side.

use futures_util::future::join_all;

use super::Settings;
use crate::cli::out::{ExitCode, Out};

/// What one database says.
pub enum Found<T> {
    Here(T),
    Nothing,
    NotKnown(String),
}

/// What the one database says that has something.
pub struct Place<'s, T> {
    pub found: T,
    pub settings: &'s Settings,
    /// The exit code of a good answer: it is not known while another database may have more.
    pub at_best: ExitCode,
    /// A sentence for each database that did not answer.
    pub silent: Vec<String>,
}

/// Asks all, and never mixes two: the same id in another database is another customer's.
pub async fn find<'s, T>(
    all: &'s [Settings],
    out: &mut Out<'_>,
    ask: impl AsyncFn(&Settings) -> Found<T>,
) -> Found<Place<'s, T>> {
    let (mut places, mut silent) = (Vec::new(), Vec::new());
    for (settings, answer) in all.iter().zip(join_all(all.iter().map(|settings| ask(settings))).await) {
        match answer {
            Found::Here(found) => places.push((settings, found)),
            Found::NotKnown(why) if all.len() == 1 => silent.push(why),
            Found::NotKnown(why) => silent.push(format!("{}: {why}", settings.name())),
            Found::Nothing => {}
        }
    }
    let names = places.iter().map(|(settings, _)| settings.name()).collect::<Vec<_>>().join(", ");
    match (places.pop(), places.is_empty()) {
        (None, _) if silent.is_empty() => Found::Nothing,
        (None, _) => Found::NotKnown(silent.join("\n")),
        (Some(_), false) => {
            Found::NotKnown(format!("each of {names} has it, perhaps for another customer. Name one: -e NAME"))
        }
        (Some((settings, found)), true) => {
            if all.len() > 1 {
                out.error(&format!("Found in {names}."));
            }
            for why in &mut silent {
                why.insert_str(0, "NOT KNOWN whether there is more in ");
                out.error(why);
            }
            let at_best = if silent.is_empty() { ExitCode::Ok } else { ExitCode::NotKnown };
            Found::Here(Place { found, settings, at_best, silent })
        }
    }
}
