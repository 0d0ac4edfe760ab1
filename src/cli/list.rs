//! `unstuck list stuck|unknown`: the console's two lists in full, for scripts. Only `list stuck` in a terminal asks
//! the provider.

mod page;

use clap::{Args, ValueEnum};
use serde_json::{Value, json};

use super::out::{CommandResult, ExitCode, Failure, Out};
use crate::cli::{connect, findings};
use config::settings::Settings;
use engine::service_store::ServiceStore;
use guard::approval::{ResumeRequestState, WAITING_FOR_SERVICE};
use guard::record_history::RecordWithHistory;
use monitor::backlog::{MAX_BACKLOG_ROWS, UnresolvedPaymentBacklog, UnresolvedRecordList};
use monitor::incident::Incident;
use payments::answer::DatabaseQueryOutcome;
use payments::ids::OrderId;
use payments::next_step::NextStep;
use payments::record::Record;
use pgconnect::EnvVarReader;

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

struct ListedRecord<'a> {
    record: &'a Record,
    order_code: Option<OrderId>,
    next: NextStep,
    /// The state of a decision that the service has yet to carry out, which is shown in place of the next step.
    open_decision: Option<&'static str>,
}

impl ListedRecord<'_> {
    fn next_name(&self) -> &'static str {
        self.open_decision.unwrap_or(self.next.list_name())
    }
}

/// Prints the stuck records or the payments with unknown outcome. It exits with 3 if the list may be incomplete.
pub async fn run(
    args: &ListArgs,
    settings: &Settings,
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    let (store, snapshot) =
        if args.which == BacklogListKind::Stuck && out.is_terminal() && !args.json {
            out.show_activity("Comparing the provider's charges with your payments");
            let (store, snapshot) = Box::pin(findings::compare(settings, variable)).await?;
            (store, Some(snapshot))
        } else {
            (connect::build_store_for_reader(settings)?.into(), None)
        };
    let backlog = store
        .read_backlog()
        .await
        .map_err(Failure::for_undetermined_result)?;
    let has_records = !matches!(backlog.stuck, DatabaseQueryOutcome::Off { .. });
    let answer = match args.which {
        // Without idempotency records, the Stuck tab has the open payments that are late and may have taken money.
        BacklogListKind::Stuck if snapshot.is_some() && !has_records => &backlog.unknown,
        BacklogListKind::Stuck => &backlog.stuck,
        BacklogListKind::Unknown => &backlog.unknown,
    };
    let list = match answer {
        DatabaseQueryOutcome::Known { value, .. } => value,
        DatabaseQueryOutcome::Off { why }
            if args.which == BacklogListKind::Stuck && backlog.unknown.value().is_some() =>
        {
            let why = why.trim_end_matches('.');
            return Err(Failure::for_undetermined_result(format!(
                "{why}. For the payments that the console counts as stuck, run unstuck list unknown"
            )));
        }
        DatabaseQueryOutcome::NotKnown { why } | DatabaseQueryOutcome::Off { why } => {
            return Err(Failure::for_undetermined_result(why));
        }
    };
    let rows = read_rows(&store, settings, &backlog, list).await?;
    if args.json {
        let rows: Vec<Value> = rows.iter().map(listed_record_json).collect();
        out.print_json(&json!({ "as_of": backlog.at, "rows": rows }));
    } else if let Some(snapshot) = &snapshot {
        let incident = Incident::unasked(snapshot, &list.records);
        out.print(&page::stuck_tab(
            &rows,
            &incident.entries,
            has_records,
            backlog.at,
        ));
    } else {
        out.print_lines(&page::unasked(args.which, &rows, backlog.at).to_plain_text());
    }
    fail_if_truncated(list)?;
    store
        .ensure_all_rows_visible()
        .await
        .map_err(Failure::for_undetermined_result)?;
    Ok(ExitCode::Ok)
}

async fn read_rows<'l>(
    store: &ServiceStore,
    settings: &Settings,
    backlog: &UnresolvedPaymentBacklog,
    list: &'l UnresolvedRecordList,
) -> Result<Vec<ListedRecord<'l>>, Failure> {
    let context = settings.safety_check_context();
    let records: Vec<&Record> = list.records.iter().collect();
    let mut rows = Vec::new();
    for (record, names) in list
        .records
        .iter()
        .zip(store.customer_details_of_records(&records).await?)
    {
        // A record is read in full only if somebody has worked on it.
        let history = if backlog.recently_logged.contains(&record.id) {
            store.load_record_with_history(&record.id).await?
        } else {
            None
        };
        let next = match &history {
            Some(history) => history.next_step(&context, history.at),
            None if record.lease.is_live(backlog.at) => NextStep::Wait,
            None => NextStep::LookUp,
        };
        rows.push(ListedRecord {
            record,
            order_code: names.order_code,
            next,
            open_decision: history.and_then(|history| open_decision(&history, next)),
        });
    }
    Ok(rows)
}

/// Fails if the list of stuck or unknown payments was cut off at the row limit.
fn fail_if_truncated(list: &UnresolvedRecordList) -> Result<(), Failure> {
    if list.is_cut_off {
        let why =
            format!("only the oldest {MAX_BACKLOG_ROWS} rows were read, and there may be more");
        return Err(Failure::for_undetermined_result(why));
    }
    Ok(())
}

fn open_decision(record: &RecordWithHistory, next: NextStep) -> Option<&'static str> {
    let request = record.open_resume_request()?;
    if request.is_contradicted_by(next) {
        return None;
    }
    if request.waits_for_service() {
        return Some(WAITING_FOR_SERVICE);
    }
    match request.state {
        ResumeRequestState::Waiting => Some("released"),
        ResumeRequestState::Unanswered => Some("UNCLAIMED"),
        ResumeRequestState::Taken => Some("claimed"),
        ResumeRequestState::Finished
        | ResumeRequestState::Refused
        | ResumeRequestState::Withdrawn
        | ResumeRequestState::Expired => None,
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
        "next": row.next_name(),
        "amount_minor": money.map(|money| money.minor),
        "currency": money.map(|money| money.currency.code()),
        "created_at": record.created_at,
        "service_error": error_text(record),
    })
}

fn error_text(record: &Record) -> Option<&str> {
    Some(record.service_error.as_ref()?.text_for_operator())
}
