//! Runs one search on several databases concurrently.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;

use crate::cli::out::{ExitCode, Out};
use config::settings::Settings;
use engine::clock;

/// Returns the timeout for slow databases once another one has a result: twice what that took, and
/// at least 2 s, counted from the start.
pub fn patience(took: Duration) -> Duration {
    took.saturating_mul(2).max(Duration::from_secs(2))
}

/// Until there is a result, the databases that are still being searched are reported after this
/// long.
const MEANWHILE: Duration = Duration::from_secs(1);

/// The result from one database.
pub enum Found<T> {
    Here(T),
    Nothing,
    NotKnown(String),
}

/// The result from the only database that found something.
pub struct Place<'s, T> {
    pub found: T,
    pub settings: &'s Settings,
    /// The best possible exit code. It is "not known" while another database may have more.
    pub at_best: ExitCode,
    /// A message for each database that did not respond.
    pub unreachable: Vec<String>,
}

/// Searches all databases. Results are never merged, because the same id in another database
/// belongs to another customer.
pub async fn find<'s, T>(
    all: &'s [Settings],
    out: &mut Out<'_>,
    ask: impl AsyncFn(&Settings) -> Found<T>,
) -> Found<Place<'s, T>> {
    let (mut places, mut unreachable) = (Vec::new(), Vec::new());
    for (settings, answer) in all.iter().zip(answers(all, out, ask).await) {
        match answer {
            Found::Here(found) => places.push((settings, found)),
            Found::NotKnown(why) if all.len() == 1 => unreachable.push(why),
            Found::NotKnown(why) => unreachable.push(format!("{}: {why}", settings.name())),
            Found::Nothing => {}
        }
    }
    let names = places
        .iter()
        .map(|(settings, _)| settings.name())
        .collect::<Vec<_>>()
        .join(", ");
    match (places.pop(), places.is_empty()) {
        (None, _) if unreachable.is_empty() => Found::Nothing,
        (None, _) => Found::NotKnown(unreachable.join("\n")),
        (Some(_), false) => Found::NotKnown(format!(
            "There are matches in several databases ({names}), which may belong to different \
             customers. Choose one with -e NAME."
        )),
        (Some((settings, found)), true) => {
            if all.len() > 1 {
                out.error(&format!("Found in {names}."));
            }
            for why in &mut unreachable {
                why.insert_str(0, "NOT KNOWN whether there are more matches in ");
                out.error(why);
            }
            let at_best = if unreachable.is_empty() {
                ExitCode::Ok
            } else {
                ExitCode::NotKnown
            };
            Found::Here(Place {
                found,
                settings,
                at_best,
                unreachable,
            })
        }
    }
}

/// Returns each database's result. Once one has a match, slow ones are waited for only briefly.
async fn answers<T>(
    all: &[Settings],
    out: &mut Out<'_>,
    ask: impl AsyncFn(&Settings) -> Found<T>,
) -> Vec<Found<T>> {
    let mut asked: FuturesUnordered<_> = all
        .iter()
        .map(async |one| (one.name(), ask(one).await))
        .collect();
    let (mut answers, waited, mut message) = (BTreeMap::new(), clock::stopwatch(), 0);
    while !asked.is_empty()
        && !answers
            .values()
            .any(|found| matches!(found, Found::Here(_)))
    {
        if let Some(next) = clock::within(MEANWHILE, asked.next()).await {
            answers.extend(next);
        } else if std::mem::replace(&mut message, answers.len()) < answers.len() {
            let waiting = all
                .iter()
                .map(Settings::name)
                .filter(|name| !answers.contains_key(name));
            out.error(&format!(
                "Not found so far. Still searching {}.",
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
            "this database was slower than the others and timed out. Search it separately \
             with -e NAME"
                .into(),
        )
    };
    all.iter()
        .map(|one| answers.remove(one.name()).unwrap_or_else(slow))
        .collect()
}
