//! `unstuck list stuck|unknown`: the console's two lists in full, for scripts. It asks no provider.

use std::sync::Arc;

use clap::{Args, ValueEnum};
use serde_json::{Value, json};

use super::out::{CommandResult, ExitCode, Failure, Out};
use super::resume::{MARK_AS_PAID_EXPLANATION, MARK_AS_PAID_STEP_NAME};
use crate::cli::connect;
use config::settings::Settings;
use engine::observer::{Observer, SnapshotDetailLevel};
use guard::action::recovery_step_short_name;
use guard::approval::{ResumeRequestState, WAITING_FOR_SERVICE};
use guard::plan::current_recovery_decision;
use guard::record_history::RecordWithHistory;
use monitor::backlog::{MAX_BACKLOG_ROWS, UnresolvedPaymentBacklog, UnresolvedRecordList};
use monitor::store_error::StoreError;
use payments::answer::DatabaseQueryOutcome;
use payments::ids::OrderId;
use payments::policy::OperatorContext;
use payments::record::Record;
use payments::text::page::ExportDocument;
use payments::time::{self, Instant};
use store::postgres::PgStore;
use triage::case::is_keyless_payment_id;

#[derive(Debug, Clone, PartialEq, Eq, Args)]
pub struct ListArgs {
    pub which: BacklogListKind,
    /// Print one JSON object; a value that is not known is null
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum BacklogListKind {
    /// Idempotency records that are still in progress long after their lease expired
    Stuck,
    /// Payments whose outcome is unknown and that no worker is handling
    Unknown,
}

impl BacklogListKind {
    fn title(self) -> &'static str {
        match self {
            Self::Stuck => "Stuck records",
            Self::Unknown => "Payments with unknown outcome",
        }
    }
}

struct ListedRecord<'a> {
    record: &'a Record,
    order_code: Option<OrderId>,
    next: &'static str,
}

/// Prints the stuck records or the payments with unknown outcome. It exits with 3 if the list may be incomplete.
pub async fn run(args: &ListArgs, settings: &Settings, out: &mut Out<'_>) -> CommandResult {
    let store = Arc::new(connect::build_store_for_command(settings)?);
    let observer = Observer::for_database_only(Arc::clone(&store));
    let snapshot = observer.take_snapshot(SnapshotDetailLevel::AllRows).await;
    let backlog = UnresolvedPaymentBacklog::from_snapshot(
        &snapshot.map_err(Failure::for_undetermined_result)?,
        settings.policy.stuck_after,
    );
    let answer = match args.which {
        BacklogListKind::Stuck => &backlog.stuck,
        BacklogListKind::Unknown => &backlog.unknown,
    };
    let list = match answer {
        DatabaseQueryOutcome::Known { value, .. } => value,
        DatabaseQueryOutcome::NotKnown { why } | DatabaseQueryOutcome::Off { why } => {
            return Err(Failure::for_undetermined_result(why));
        }
    };
    let context = settings.safety_check_context();
    let records: Vec<&Record> = list.records.iter().collect();
    let mut rows = Vec::new();
    for (record, names) in list
        .records
        .iter()
        .zip(store.customer_details_of_records(&records).await?)
    {
        rows.push(ListedRecord {
            record,
            order_code: names.order_code,
            next: next(record, &backlog, &store, &context).await?,
        });
    }
    if args.json {
        let rows: Vec<Value> = rows.iter().map(listed_record_json).collect();
        out.print_json(&json!({ "as_of": backlog.at, "rows": rows }));
    } else {
        out.print_lines(&build_backlog_table_page(args.which, &rows, backlog.at).to_plain_text());
        if rows.iter().any(|row| row.next == MARK_AS_PAID_STEP_NAME) {
            out.print_line("");
            out.print_line(MARK_AS_PAID_EXPLANATION);
        }
    }
    fail_if_truncated(list)?;
    store
        .ensure_all_rows_visible()
        .await
        .map_err(Failure::for_undetermined_result)?;
    Ok(ExitCode::Ok)
}

/// Fails if the list of stuck or unknown payments was cut off at the row limit.
pub(super) fn fail_if_truncated(list: &UnresolvedRecordList) -> Result<(), Failure> {
    if list.is_cut_off {
        let why =
            format!("only the oldest {MAX_BACKLOG_ROWS} rows were read, and there may be more");
        return Err(Failure::for_undetermined_result(why));
    }
    Ok(())
}

/// Returns the record's next recovery step as the console's NEXT column shows it. An idempotency record is read in full
/// only if somebody has worked on it.
async fn next(
    record: &Record,
    backlog: &UnresolvedPaymentBacklog,
    store: &PgStore,
    context: &OperatorContext,
) -> Result<&'static str, StoreError> {
    if backlog.recently_logged.contains(&record.id)
        && let Some(history) = store.load_record_with_history(&record.id).await?
    {
        return Ok(next_recovery_step_text(&history, context));
    }
    if record.lease.is_live(backlog.at) {
        Ok("wait")
    } else {
        Ok("lookup")
    }
}

fn next_recovery_step_text(record: &RecordWithHistory, context: &OperatorContext) -> &'static str {
    if record.resume_request_awaiting_service().is_some() {
        return WAITING_FOR_SERVICE;
    }
    match record.open_resume_request().map(|request| request.state) {
        Some(ResumeRequestState::Waiting) => "released",
        Some(ResumeRequestState::Unanswered) => "UNCLAIMED",
        Some(ResumeRequestState::Taken) => "claimed",
        Some(_) | None => {
            recovery_step_short_name(&current_recovery_decision(record, context).step)
        }
    }
}

fn listed_record_json(row: &ListedRecord<'_>) -> Value {
    let record = row.record;
    let money = record.money.as_ref();
    json!({
        "scope": record.id.scope,
        "key": record.id.key,
        "payment": record.payment,
        "order": record.order,
        "order_code": row.order_code,
        "next": row.next,
        "amount_minor": money.map(|money| money.minor),
        "currency": money.map(|money| money.currency.code()),
        "created_at": record.created_at,
    })
}

fn build_backlog_table_page(
    which: BacklogListKind,
    rows: &[ListedRecord<'_>],
    at: Instant,
) -> ExportDocument {
    const COLUMN_HEADERS: [&str; 7] = ["SCOPE", "KEY", "AGE", "AMOUNT", "PAYMENT", "ORDER", "NEXT"];
    let title = format!(
        "{} at {}: {}",
        which.title(),
        time::format_time_of_day(at),
        rows.len()
    );
    let mut page = ExportDocument::new(title);
    if rows.is_empty() {
        return page;
    }
    let mut table = vec![COLUMN_HEADERS.map(str::to_owned).to_vec()];
    table.extend(rows.iter().map(|row| {
        let record = row.record;
        vec![
            record.id.scope.to_string(),
            record.id.key.to_string(),
            time::format_duration(time::age(record.created_at, at)),
            text_or_dash(record.money.as_ref()),
            text_or_dash(record.payment.as_ref()),
            text_or_dash(row.order_code.as_ref().or(record.order.as_ref())),
            row.next.to_owned(),
        ]
    }));
    // Without idempotency records, scope and key only repeat the payment's id.
    let first = if rows.iter().all(|row| is_keyless_payment_id(&row.record.id)) {
        2
    } else {
        0
    };
    for row in &mut table {
        row.drain(..first);
    }
    page.add_table(COLUMN_HEADERS.get(first..).unwrap_or_default(), table);
    page
}

fn text_or_dash(value: Option<&impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), ToString::to_string)
}
