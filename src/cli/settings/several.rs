//! One question to several databases, side by side.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;

use super::Settings;
use crate::cli::out::{ExitCode, Out};
use crate::shell::clock;

/// The time of a slow database when another has the answer, from the start: twice what that took, and 2 s at least.
pub fn patience(took: Duration) -> Duration {
    took.saturating_mul(2).max(Duration::from_secs(2))
}

/// While nobody has the answer, a person hears after so long who is still asked.
const MEANWHILE: Duration = Duration::from_secs(1);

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
    for (settings, answer) in all.iter().zip(answers(all, out, ask).await) {
        match answer {
            Found::Here(found) => places.push((settings, found)),
            Found::NotKnown(why) if all.len() == 1 => silent.push(why),
            Found::NotKnown(why) => silent.push(format!("{}: {why}", settings.name())),
            Found::Nothing => {}
        }
    }
    let names = places
        .iter()
        .map(|(settings, _)| settings.name())
        .collect::<Vec<_>>()
        .join(", ");
    match (places.pop(), places.is_empty()) {
        (None, _) if silent.is_empty() => Found::Nothing,
        (None, _) => Found::NotKnown(silent.join("\n")),
        (Some(_), false) => Found::NotKnown(format!(
            "each of {names} has it, perhaps for another customer. Name one: -e NAME"
        )),
        (Some((settings, found)), true) => {
            if all.len() > 1 {
                out.error(&format!("Found in {names}."));
            }
            for why in &mut silent {
                why.insert_str(0, "NOT KNOWN whether there is more in ");
                out.error(why);
            }
            let at_best = if silent.is_empty() {
                ExitCode::Ok
            } else {
                ExitCode::NotKnown
            };
            Found::Here(Place {
                found,
                settings,
                at_best,
                silent,
            })
        }
    }
}

/// What each says. Where one has the answer, no slow one holds it back.
async fn answers<T>(
    all: &[Settings],
    out: &mut Out<'_>,
    ask: impl AsyncFn(&Settings) -> Found<T>,
) -> Vec<Found<T>> {
    let mut asked: FuturesUnordered<_> = all
        .iter()
        .map(async |one| (one.name(), ask(one).await))
        .collect();
    let (mut answers, waited, mut told) = (BTreeMap::new(), clock::stopwatch(), 0);
    while !asked.is_empty()
        && !answers
            .values()
            .any(|found| matches!(found, Found::Here(_)))
    {
        if let Some(next) = clock::within(MEANWHILE, asked.next()).await {
            answers.extend(next);
        } else if std::mem::replace(&mut told, answers.len()) < answers.len() {
            let waiting = all
                .iter()
                .map(Settings::name)
                .filter(|name| !answers.contains_key(name));
            out.error(&format!(
                "Not found so far. Still asking {}.",
                waiting.collect::<Vec<_>>().join(", ")
            ));
        }
    }
    let rest = asked.for_each(|next| {
        answers.extend([next]);
        std::future::ready(())
    });
    clock::within(patience(waited()).saturating_sub(waited()), rest).await;
    let slow = || {
        Found::NotKnown(
            "it is slower than the others, and was not waited for. Ask it alone: -e NAME".into(),
        )
    };
    all.iter()
        .map(|one| answers.remove(one.name()).unwrap_or_else(slow))
        .collect()
}
