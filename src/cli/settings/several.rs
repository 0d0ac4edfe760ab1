//! One question to several databases, side by side.

use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;

use super::Settings;
use crate::cli::out::{ExitCode, Out};
use crate::shell::clock;
use payments::time::{Seconds, age};

/// Once a database has the answer, the others get as long again as it took, and at least this.
const GRACE: Seconds = Seconds(2);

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
    for (settings, answer) in all.iter().zip(answers(all, ask).await) {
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

/// What each says. Where one has the answer, no slow one holds it back.
async fn answers<T>(all: &[Settings], ask: impl AsyncFn(&Settings) -> Found<T>) -> Vec<Found<T>> {
    let slow = || Found::NotKnown("it is slower than the others, and was not waited for. Ask it alone: -e NAME".into());
    let (mut answers, began): (Vec<_>, _) = (all.iter().map(|_| slow()).collect(), clock::now().0);
    let mut asked: FuturesUnordered<_> =
        all.iter().zip(&mut answers).map(async |(one, answer)| (ask(one).await, answer)).collect();
    while let Some((found, answer)) = asked.next().await {
        *answer = found;
        if matches!(answer, Found::Here(_)) {
            break;
        }
    }
    let rest = asked.for_each(async |(found, answer)| *answer = found);
    clock::within(Duration::from_secs(age(began, clock::now().0).max(GRACE).0), rest).await;
    answers
}
