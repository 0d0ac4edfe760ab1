//! `unstuck audit export`: streams the audit log for a report or an archive.
//!
//! The whole log is read, so that the hash chain can be checked. The filters only decide what is
//! printed.

use serde_json::{Value, json};

use super::args::{AuditExportFormat, ExportArgs};
use super::markdown::MarkdownAuditWriter;
use super::{DatabaseAuditLog, PagingControl, format_timestamp};
use crate::cli::out::{CommandResult, ExitCode, Failure, Out, StdoutState};
use guard::chain::{AuditChainRow, HashChainVerification, HashChainVerifier};
use guard::server::DatabaseServerInfo;
use payments::time::Instant;

/// The footer of an export, which shows a reader that the file is complete.
pub(super) struct ExportFooter<'e> {
    /// The number of rows that were printed.
    pub(super) printed: u64,
    /// The database's time when the last page of the audit log was read.
    pub(super) at: Option<Instant>,
    /// The result of the hash chain check, or why the audit log could not be read to its end.
    pub(super) walked: Result<&'e HashChainVerification, &'e str>,
}

/// Reads the audit log, prints the rows that match the filters, and ends with the result of the hash chain check.
pub(super) async fn run(
    args: &ExportArgs,
    log: &DatabaseAuditLog,
    out: &mut Out<'_>,
) -> CommandResult {
    let mut walk = HashChainVerifier::new(None);
    let mut paper = None;
    let (mut printed, mut read_at) = (0_u64, None);
    let walking = log.for_each_page(|page| {
        let (paper, wanted) = paper.get_or_insert_with(|| {
            let wanted = ExportFilters::from_args(args, page.at);
            (
                AuditExportWriter::begin_export(args, log, &wanted, page.at, out),
                wanted,
            )
        });
        read_at = Some(page.at);
        for row in &page.rows {
            walk.verify_next_row(row);
            printed = printed.saturating_add(paper.write_row(row, wanted, out));
            if out.stdout_state() != StdoutState::Listens {
                return PagingControl::Home;
            }
        }
        PagingControl::On
    });
    let result = walking.await.map_err(|error| error.to_string());
    // Nothing has been printed yet, so only the error is reported.
    let Some((paper, wanted)) = paper else {
        return result
            .map(|()| ExitCode::NotKnown)
            .map_err(Failure::for_undetermined_result);
    };
    if out.stdout_state() != StdoutState::Listens {
        return Ok(ExitCode::Ok);
    }
    let walked = log.finish_hash_chain_check(walk);
    let end = ExportFooter {
        printed,
        at: read_at,
        walked: result.as_ref().map(|()| &walked).map_err(String::as_str),
    };
    paper.write_footer(&end, &wanted, out);
    result.map_err(Failure::for_undetermined_result)?;
    match &walked.broken {
        None => Ok(ExitCode::Ok),
        Some(broken) => Err(Failure::problem_or_refusal(format!(
            "BROKEN at {}: {broken}. For details, run unstuck audit verify.",
            broken.id
        ))),
    }
}

/// The filters that select which audit log rows are exported.
pub(super) struct ExportFilters<'a> {
    args: &'a ExportArgs,
    pub(super) since: Option<Instant>,
}

impl<'a> ExportFilters<'a> {
    fn from_args(args: &'a ExportArgs, now: Instant) -> Self {
        Self {
            args,
            since: args.since.map(|since| since.resolve_start_time(now)),
        }
    }

    /// Whether a row matches the filters. A row with an unreadable time always passes the time
    /// filter.
    pub(super) fn matches_row(&self, row: &AuditChainRow) -> bool {
        let same =
            |asked: &Option<String>, found: &Option<String>| asked.is_none() || asked == found;
        let late = self.since.zip(row.at).is_none_or(|(since, at)| at >= since);
        late && same(&self.args.ticket, &row.ticket)
            && same(&self.args.scope, &row.scope)
            && same(&self.args.key, &row.key)
    }

    /// Describes each filter that is set.
    pub(super) fn descriptions(&self) -> Vec<String> {
        let named = |name: &str, value: &Option<String>| {
            value.as_ref().map(|value| format!("{name} {value}"))
        };
        [
            self.since
                .map(|since| format!("since {}", format_timestamp(since))),
            named("ticket", &self.args.ticket),
            named("scope", &self.args.scope),
            named("key", &self.args.key),
        ]
        .into_iter()
        .flatten()
        .collect()
    }
}

/// The writer for each output format.
enum AuditExportWriter {
    Ndjson,
    Markdown(MarkdownAuditWriter),
}

impl AuditExportWriter {
    fn begin_export(
        args: &ExportArgs,
        log: &DatabaseAuditLog,
        wanted: &ExportFilters<'_>,
        at: Instant,
        out: &mut Out<'_>,
    ) -> Self {
        match args.format {
            AuditExportFormat::Ndjson => {
                out.print_json(&header_json(args, &log.facts, wanted, at));
                Self::Ndjson
            }
            AuditExportFormat::Markdown => {
                Self::Markdown(MarkdownAuditWriter::begin_export(log, wanted, at, out))
            }
        }
    }

    /// Passes one audit log row to the export, and returns how many log rows were printed as a result.
    fn write_row(
        &mut self,
        row: &AuditChainRow,
        wanted: &ExportFilters<'_>,
        out: &mut Out<'_>,
    ) -> u64 {
        match self {
            Self::Ndjson if wanted.matches_row(row) => {
                out.print_json(&audit_log_row_json(row));
                1
            }
            Self::Ndjson => 0,
            Self::Markdown(sheet) => sheet.write_row(row, wanted, out),
        }
    }

    fn write_footer(self, end: &ExportFooter<'_>, wanted: &ExportFilters<'_>, out: &mut Out<'_>) {
        match self {
            Self::Ndjson => out.print_json(&footer_json(end)),
            Self::Markdown(sheet) => sheet.write_footer(end, wanted, out),
        }
    }
}

fn header_json(
    args: &ExportArgs,
    facts: &DatabaseServerInfo,
    wanted: &ExportFilters<'_>,
    at: Instant,
) -> Value {
    json!({
        "line": "export",
        "tool": concat!("unstuck ", env!("CARGO_PKG_VERSION")),
        "environment": facts.environment.as_ref().map(|place| &place.name),
        "kind": facts.environment.as_ref().map(|place| place.kind),
        "database": facts.database,
        "server": facts.server,
        "as_of": at,
        "since": wanted.since,
        "ticket": args.ticket,
        "scope": args.scope,
        "key": args.key,
    })
}

/// Returns every field of an audit log row as JSON. Absent fields are null.
fn audit_log_row_json(row: &AuditChainRow) -> Value {
    // Valid JSON is embedded as JSON, and anything else as a string.
    let data = row
        .data
        .as_ref()
        .map(|data| serde_json::from_str(data).unwrap_or_else(|_| Value::from(data.as_str())));
    json!({
        "line": "row",
        "id": row.id,
        "at": row.hashed_timestamp(),
        "entry": row.entry,
        "action": row.action,
        "scope": row.scope,
        "key": row.key,
        "operator": row.operator,
        "session_user": row.session_user,
        "application": row.application,
        "environment": row.environment,
        "plan_hash": row.plan_hash,
        "reason": row.reason,
        "ticket": row.ticket,
        "result": row.result,
        "detail": row.detail,
        "intent_id": row.intent,
        "evidence_id": row.evidence,
        "data": data,
        "prev_hash": row.prev_hash,
        "hash": row.hash,
    })
}

fn footer_json(end: &ExportFooter<'_>) -> Value {
    let walked = end.walked.ok();
    let broken = walked.and_then(|walked| walked.broken.as_ref());
    json!({
        "line": "end",
        "complete": walked.is_some(),
        "why_not": end.walked.err(),
        "as_of": end.at,
        "rows": end.printed,
        "rows_in_log": walked.map(|walked| walked.rows),
        "head": walked.map(|walked| &walked.head),
        "intact": walked.map(HashChainVerification::is_intact),
        "broken_at": broken.map(|broken| broken.id),
        "broken": broken.map(ToString::to_string),
        "open": walked.map(|walked| walked.open.iter().map(|open| open.id).collect::<Vec<_>>()),
    })
}
