//! The Markdown export for an incident report: one line per action, in UTC.
//!
//! An intent is printed together with its outcome, and intents without one come last. Text from a
//! person or a provider is escaped, so it cannot end its cell or become a link or an image.

use std::collections::BTreeMap;

use super::export::{ExportFilters, ExportFooter};
use super::{DatabaseAuditLog, format_timestamp};
use crate::cli::out::Out;
use guard::chain::{AuditChainRow, HashChainVerification};
use payments::ids::LogId;
use payments::time::{self, Instant};
use safetext::markdown::escape_markdown;

/// Writes an audit log export as a Markdown table.
pub(super) struct MarkdownAuditWriter {
    open: BTreeMap<LogId, AuditChainRow>,
}

impl MarkdownAuditWriter {
    /// Prints the title and the table's header.
    pub(super) fn begin_export(
        log: &DatabaseAuditLog,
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
        out.print_line(&format!("# Audit log of {}", escape_markdown(name)));
        out.print_line("");
        out.print_line(&format!(
            "- Source: {}",
            escape_markdown(&log.describe_location())
        ));
        out.print_line(&format!("- Filters: {}", escape_markdown(&shows)));
        out.print_line(&format!(
            "- Read at: {} (database time), with unstuck {}",
            format_timestamp(at),
            env!("CARGO_PKG_VERSION")
        ));
        out.print_line("");
        out.print_line("| UTC | operator | action | record | result | reason | ticket | log |");
        out.print_line("|---|---|---|---|---|---|---|---|");
        Self {
            open: BTreeMap::new(),
        }
    }

    /// Passes one audit log row to the Markdown table, and returns how many log rows were printed as a result.
    pub(super) fn write_row(
        &mut self,
        row: &AuditChainRow,
        wanted: &ExportFilters<'_>,
        out: &mut Out<'_>,
    ) -> u64 {
        if row.is_intent() {
            self.open.insert(row.id, row.clone());
            return 0;
        }
        let intent = row.intent.and_then(|intent| self.open.remove(&intent));
        if !wanted.matches_row(row)
            && !intent
                .as_ref()
                .is_some_and(|intent| wanted.matches_row(intent))
        {
            return 0;
        }
        print_table_row(row, intent.as_ref(), &format_action_result_cell(row), out);
        if intent.is_some() { 2 } else { 1 }
    }

    /// Prints the actions that were logged as started and have no outcome, and the result of the hash chain check.
    pub(super) fn write_footer(
        self,
        end: &ExportFooter<'_>,
        wanted: &ExportFilters<'_>,
        out: &mut Out<'_>,
    ) {
        let mut printed = end.printed;
        for intent in self
            .open
            .values()
            .filter(|intent| wanted.matches_row(intent))
        {
            let age = intent
                .at
                .zip(end.at)
                .map(|(then, now)| time::format_duration(time::age(then, now)));
            let age = age.map_or_else(String::new, |age| format!(" (for {age})"));
            print_table_row(
                intent,
                None,
                &format!("**UNKNOWN**{age}: run unstuck audit read-back"),
                out,
            );
            printed = printed.saturating_add(1);
        }
        out.print_line("");
        match end.walked {
            Err(why) => out.print_line(&format!("- **Not complete**: {}", escape_markdown(why))),
            Ok(walked) => {
                out.print_line(&format!("- Rows: {printed} of {} in the log", walked.rows));
                out.print_line(&hash_chain_status_line(walked));
                out.print_line(&format!(
                    "- Latest hash: `{}`",
                    escape_markdown(&walked.head)
                ));
            }
        }
    }
}

fn hash_chain_status_line(walked: &HashChainVerification) -> String {
    match (&walked.broken, walked.last) {
        (Some(broken), _) => {
            format!(
                "- Hash chain: **BROKEN at {}**: {}",
                escape_markdown(&broken.id.to_string()),
                escape_markdown(&broken.to_string())
            )
        }
        (None, Some(last)) => format!(
            "- Hash chain: intact, {} to {}",
            escape_markdown("au_1"),
            escape_markdown(&last.to_string())
        ),
        (None, None) => "- Hash chain: the log is empty".to_owned(),
    }
}

/// Prints one audit log entry as a row of the exported Markdown table.
fn print_table_row(
    row: &AuditChainRow,
    intent: Option<&AuditChainRow>,
    result: &str,
    out: &mut Out<'_>,
) {
    let asked = intent.unwrap_or(row);
    let when = row
        .at
        .map_or_else(|| "not known".to_owned(), format_timestamp);
    let record = asked.target_record_id().map_or_else(
        || "–".to_owned(),
        |target| escape_markdown(&target.to_string()),
    );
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
        describe_operator(row, intent),
        escape_markdown(&what),
        record,
        result.to_owned(),
        escaped_text_or_dash(asked.reason.as_deref()),
        escaped_text_or_dash(asked.ticket.as_deref()),
        escape_markdown(&log),
    ];
    out.print_line(&format!("| {} |", cells.join(" | ")));
}

/// Names the operator and database user of an audit log row, and also who started the action if somebody else closed
/// it.
fn describe_operator(row: &AuditChainRow, intent: Option<&AuditChainRow>) -> String {
    let person = |row: &AuditChainRow| {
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
    escape_markdown(&format!("{named}{whose}"))
}

fn format_action_result_cell(row: &AuditChainRow) -> String {
    let word = row
        .result
        .as_deref()
        .map_or_else(|| "not known".to_owned(), escape_markdown);
    match row.detail.as_deref().filter(|detail| !detail.is_empty()) {
        Some(detail) => format!("{word}: {}", escape_markdown(detail)),
        None => word,
    }
}

fn escaped_text_or_dash(text: Option<&str>) -> String {
    text.filter(|text| !text.is_empty())
        .map_or_else(|| "–".to_owned(), escape_markdown)
}
