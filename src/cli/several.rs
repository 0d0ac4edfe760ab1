//! Runs one search on several databases concurrently.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;

use crate::cli::out::{ExitCode, Out};
use config::settings::Settings;
use engine::clock;

/// Returns the timeout for the remaining databases once the first one has returned a result after `took`. The timeout
/// is twice that time but at least 2 seconds, counted from the start of the search.
pub(crate) fn slow_database_timeout(took: Duration) -> Duration {
    took.saturating_mul(2).max(Duration::from_secs(2))
}

/// The delay after which the user is told which databases are still being searched, as long as no match has been found.
const SEARCH_PROGRESS_DELAY: Duration = Duration::from_secs(1);

/// The result of searching one database, which is a match, no match, or the reason why the result is not known.
pub enum DatabaseSearchResult<T> {
    Here(T),
    Nothing,
    NotKnown(String),
}

/// The result from the only database that found something.
pub struct MatchInOneDatabase<'s, T> {
    pub found: T,
    pub settings: &'s Settings,
    /// The best exit code that the command may return. It is "not known" if another database may hold further matches.
    pub at_best: ExitCode,
    /// A message for each database that did not respond.
    pub unreachable: Vec<String>,
}

/// Searches all databases. Results are never merged, because the same id in another database
/// belongs to another customer.
pub(crate) async fn search_all_databases<'s, T>(
    all: &'s [Settings],
    out: &mut Out<'_>,
    ask: impl AsyncFn(&Settings) -> DatabaseSearchResult<T>,
) -> DatabaseSearchResult<MatchInOneDatabase<'s, T>> {
    let (mut places, mut unreachable) = (Vec::new(), Vec::new());
    for (settings, answer) in all.iter().zip(collect_search_results(all, out, ask).await) {
        match answer {
            DatabaseSearchResult::Here(found) => places.push((settings, found)),
            DatabaseSearchResult::NotKnown(why) if all.len() == 1 => unreachable.push(why),
            DatabaseSearchResult::NotKnown(why) => {
                unreachable.push(format!("{}: {why}", settings.environment_name()));
            }
            DatabaseSearchResult::Nothing => {}
        }
    }
    let names = places
        .iter()
        .map(|(settings, _)| settings.environment_name())
        .collect::<Vec<_>>()
        .join(", ");
    match (places.pop(), places.is_empty()) {
        (None, _) if unreachable.is_empty() => DatabaseSearchResult::Nothing,
        (None, _) => DatabaseSearchResult::NotKnown(unreachable.join("\n")),
        (Some(_), false) => DatabaseSearchResult::NotKnown(format!(
            "There are matches in several databases ({names}), which may belong to different \
             customers. Choose one with -e NAME."
        )),
        (Some((settings, found)), true) => {
            if all.len() > 1 {
                out.print_error(&format!("Found in {names}."));
            }
            for why in &mut unreachable {
                why.insert_str(0, "NOT KNOWN whether there are more matches in ");
                out.print_error(why);
            }
            let at_best = if unreachable.is_empty() {
                ExitCode::Ok
            } else {
                ExitCode::NotKnown
            };
            DatabaseSearchResult::Here(MatchInOneDatabase {
                found,
                settings,
                at_best,
                unreachable,
            })
        }
    }
}

/// Searches all databases concurrently and returns the result of each. Once one database has a match, the slower ones
/// are waited for only briefly.
async fn collect_search_results<T>(
    all: &[Settings],
    out: &mut Out<'_>,
    ask: impl AsyncFn(&Settings) -> DatabaseSearchResult<T>,
) -> Vec<DatabaseSearchResult<T>> {
    let mut asked: FuturesUnordered<_> = all
        .iter()
        .map(async |one| (one.environment_name(), ask(one).await))
        .collect();
    let (mut answers, waited, mut message) = (BTreeMap::new(), clock::stopwatch(), 0);
    while !asked.is_empty()
        && !answers
            .values()
            .any(|found| matches!(found, DatabaseSearchResult::Here(_)))
    {
        if let Some(next) = clock::with_timeout(SEARCH_PROGRESS_DELAY, asked.next()).await {
            answers.extend(next);
        } else if std::mem::replace(&mut message, answers.len()) < answers.len() {
            let waiting = all
                .iter()
                .map(Settings::environment_name)
                .filter(|name| !answers.contains_key(name));
            out.print_error(&format!(
                "Not found so far. Still searching {}.",
                waiting.collect::<Vec<_>>().join(", ")
            ));
        }
    }
    let rest = asked.for_each(|next| {
        answers.extend([next]);
        std::future::ready(())
    });
    clock::with_timeout(
        slow_database_timeout(waited()).saturating_sub(waited()),
        rest,
    )
    .await;
    let slow = || {
        DatabaseSearchResult::NotKnown(
            "this database was slower than the others and timed out. Search it separately \
             with -e NAME"
                .into(),
        )
    };
    all.iter()
        .map(|one| answers.remove(one.environment_name()).unwrap_or_else(slow))
        .collect()
}
