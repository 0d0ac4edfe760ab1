//! The Markdown export for an incident report: one line per action, in UTC.
//!
//! An intent is printed together with its outcome, and intents without one come last. Text from a
//! person or a provider is escaped, so it cannot end its cell or become a link or an image.

use std::collections::BTreeMap;

use super::export::{End, ExportFilters};
use super::{Log, stamp};
use crate::cli::out::Out;
use guard::chain::{ChainRow, Walked};
use payments::ids::LogId;
use payments::text::markdown::plain;
use payments::time::{self, Instant};

/// A Markdown export in progress.
pub(super) struct Sheet {
    open: BTreeMap<LogId, ChainRow>,
}

impl Sheet {
    /// Prints the title and the table's header.
    pub(super) fn begin(
        log: &Log,
        wanted: &ExportFilters<'_>,
        at: Instant,
        out: &mut Out<'_>,
    ) -> Self {
        let name = log
            .facts
            .environment
            .as_ref()
            .map_or("an unnamed environment", |place| &place.name);
        let filters = wanted.descriptions();
        let shows = if filters.is_empty() {
            "none".to_owned()
        } else {
            filters.join(", ")
        };
        out.line(&format!("# Audit log of {}", plain(name)));
        out.line("");
        out.line(&format!("- Source: {}", plain(&log.place())));
        out.line(&format!("- Filters: {}", plain(&shows)));
        out.line(&format!(
            "- Read at: {} (database time), with unstuck {}",
            stamp(at),
            env!("CARGO_PKG_VERSION")
        ));
        out.line("");
        out.line("| UTC | operator | action | record | result | reason | ticket | log |");
        out.line("|---|---|---|---|---|---|---|---|");
        Self {
            open: BTreeMap::new(),
        }
    }

    /// Handles one row, and returns how many log rows were printed.
    pub(super) fn row(
        &mut self,
        row: &ChainRow,
        wanted: &ExportFilters<'_>,
        out: &mut Out<'_>,
    ) -> u64 {
        if row.is_intent() {
            self.open.insert(row.id, row.clone());
            return 0;
        }
        let intent = row.intent.and_then(|intent| self.open.remove(&intent));
        if !wanted.has(row) && !intent.as_ref().is_some_and(|intent| wanted.has(intent)) {
            return 0;
        }
        line(row, intent.as_ref(), &result(row), out);
        if intent.is_some() { 2 } else { 1 }
    }

    /// Prints the intents without an outcome, and the result of the hash chain check.
    pub(super) fn end(self, end: &End<'_>, wanted: &ExportFilters<'_>, out: &mut Out<'_>) {
        let mut printed = end.printed;
        for intent in self.open.values().filter(|intent| wanted.has(intent)) {
            let age = intent
                .at
                .zip(end.at)
                .map(|(then, now)| time::format_duration(time::age(then, now)));
            let age = age.map_or_else(String::new, |age| format!(" (for {age})"));
            line(
                intent,
                None,
                &format!("**UNKNOWN**{age}: run unstuck audit read-back"),
                out,
            );
            printed = printed.saturating_add(1);
        }
        out.line("");
        match end.walked {
            Err(why) => out.line(&format!("- **Not complete**: {}", plain(why))),
            Ok(walked) => {
                out.line(&format!("- Rows: {printed} of {} in the log", walked.rows));
                out.line(&chain(walked));
                out.line(&format!("- Latest hash: `{}`", plain(&walked.head)));
            }
        }
    }
}

fn chain(walked: &Walked) -> String {
    match (&walked.broken, walked.last) {
        (Some(broken), _) => {
            format!(
                "- Hash chain: **BROKEN at {}**: {}",
                plain(&broken.id.to_string()),
                plain(&broken.to_string())
            )
        }
        (None, Some(last)) => format!(
            "- Hash chain: intact, {} to {}",
            plain("au_1"),
            plain(&last.to_string())
        ),
        (None, None) => "- Hash chain: the log is empty".to_owned(),
    }
}

/// Prints one line of the table.
fn line(row: &ChainRow, intent: Option<&ChainRow>, result: &str, out: &mut Out<'_>) {
    let asked = intent.unwrap_or(row);
    let when = row.at.map_or_else(|| "not known".to_owned(), stamp);
    let record = asked
        .target()
        .map_or_else(|| "–".to_owned(), |target| plain(&target.to_string()));
    let what = asked
        .action
        .as_deref()
        .unwrap_or("not known")
        .replace('_', " ");
    let log = match intent {
        Some(intent) => format!("{}, {}", intent.id, row.id),
        None => row.id.to_string(),
    };
    let cells = [
        when,
        who(row, intent),
        plain(&what),
        record,
        result.to_owned(),
        maybe(asked.reason.as_deref()),
        maybe(asked.ticket.as_deref()),
        plain(&log),
    ];
    out.line(&format!("| {} |", cells.join(" | ")));
}

/// Names the operator and database user, and also the intent's author if somebody else closed it.
fn who(row: &ChainRow, intent: Option<&ChainRow>) -> String {
    let person = |row: &ChainRow| {
        row.operator
            .clone()
            .unwrap_or_else(|| "not known".to_owned())
    };
    let login = row.session_user.as_deref().unwrap_or("not known");
    let whose = match intent {
        Some(intent) if intent.operator != row.operator => {
            format!(", on behalf of {}", person(intent))
        }
        Some(_) | None => String::new(),
    };
    let person = person(row);
    // An unverified operator name already includes the database user.
    let named = if person.ends_with(&format!("(says {login})")) {
        person
    } else {
        format!("{person} (database user {login})")
    };
    plain(&format!("{named}{whose}"))
}

fn result(row: &ChainRow) -> String {
    let word = row
        .result
        .as_deref()
        .map_or_else(|| "not known".to_owned(), plain);
    match row.detail.as_deref().filter(|detail| !detail.is_empty()) {
        Some(detail) => format!("{word}: {}", plain(detail)),
        None => word,
    }
}

fn maybe(text: Option<&str>) -> String {
    text.filter(|text| !text.is_empty())
        .map_or_else(|| "–".to_owned(), plain)
}
