//! `unstuck list stuck|unknown`: the console's two lists in full, for scripts. It asks no provider.

use std::sync::Arc;

use clap::{Args, ValueEnum};
use serde_json::{Value, json};

use super::out::{CommandResult, ExitCode, Failure, Out};
use super::resume::{ADOPT, ADOPT_EXPLAINED};
use crate::cli::connect;
use config::settings::Settings;
use engine::observer::{Depth, Observer};
use guard::action::next_step_label;
use guard::approval::{ResumeState, WAITING_FOR_SERVICE};
use guard::plan::step_of;
use guard::record_facts::RecordFacts;
use monitor::backlog::{Backlog, List, MOST_ROWS};
use monitor::store_error::StoreError;
use payments::answer::Answer;
use payments::ids::OrderId;
use payments::policy::Context;
use payments::record::Record;
use payments::text::page::Page;
use payments::time::{self, Instant};
use store::postgres::PgStore;
use triage::case::is_keyless;

#[derive(Debug, Clone, PartialEq, Eq, Args)]
pub struct ListArgs {
    pub which: Which,
    /// Print one JSON object; a value that is not known is null
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Which {
    /// Idempotency records that are still in progress long after their lease expired
    Stuck,
    /// Payments whose outcome is unknown and that no worker is handling
    Unknown,
}

impl Which {
    fn title(self) -> &'static str {
        match self {
            Self::Stuck => "Stuck records",
            Self::Unknown => "Payments with unknown outcome",
        }
    }
}

struct Row<'a> {
    record: &'a Record,
    order_code: Option<OrderId>,
    next: &'static str,
}

/// Prints the list. It exits 3 if the list may be incomplete.
pub async fn run(args: &ListArgs, settings: &Settings, out: &mut Out<'_>) -> CommandResult {
    let store = Arc::new(connect::patient_store(settings)?);
    let observer = Observer::without_sources(Arc::clone(&store));
    let snapshot = observer.observe(Depth::AllRows).await;
    let backlog = Backlog::of(
        &snapshot.map_err(Failure::no_answer)?,
        settings.policy.stuck_after,
    );
    let answer = match args.which {
        Which::Stuck => &backlog.stuck,
        Which::Unknown => &backlog.unknown,
    };
    let list = match answer {
        Answer::Known { value, .. } => value,
        Answer::NotKnown { why } | Answer::Off { why } => return Err(Failure::no_answer(why)),
    };
    let context = settings.context();
    let records: Vec<&Record> = list.records.iter().collect();
    let mut rows = Vec::new();
    for (record, names) in list.records.iter().zip(store.names_of(&records).await?) {
        rows.push(Row {
            record,
            order_code: names.order_code,
            next: next(record, &backlog, &store, &context).await?,
        });
    }
    if args.json {
        let rows: Vec<Value> = rows.iter().map(as_json).collect();
        out.json(&json!({ "as_of": backlog.at, "rows": rows }));
    } else {
        out.block(&page(args.which, &rows, backlog.at).plain());
        if rows.iter().any(|row| row.next == ADOPT) {
            out.line("");
            out.line(ADOPT_EXPLAINED);
        }
    }
    check_complete(list)?;
    store.sees_all_rows().await.map_err(Failure::no_answer)?;
    Ok(ExitCode::Ok)
}

/// Fails if the list was cut off.
pub(super) fn check_complete(list: &List) -> Result<(), Failure> {
    if list.is_cut_off {
        let why = format!("only the oldest {MOST_ROWS} rows were read, and there may be more");
        return Err(Failure::no_answer(why));
    }
    Ok(())
}

/// Returns the text of the console's NEXT column. A record is read in full only if somebody has
/// worked on it.
async fn next(
    record: &Record,
    backlog: &Backlog,
    store: &PgStore,
    context: &Context,
) -> Result<&'static str, StoreError> {
    if backlog.recently_logged.contains(&record.id)
        && let Some(facts) = store.record_facts(&record.id).await?
    {
        return Ok(next_from_facts(&facts, context));
    }
    if record.lease.is_live(backlog.at) {
        Ok("wait")
    } else {
        Ok("lookup")
    }
}

fn next_from_facts(facts: &RecordFacts, context: &Context) -> &'static str {
    if facts.waiting_decision().is_some() {
        return WAITING_FOR_SERVICE;
    }
    match facts.requested_retry().map(|request| request.state) {
        Some(ResumeState::Waiting) => "released",
        Some(ResumeState::Unanswered) => "UNCLAIMED",
        Some(ResumeState::Taken) => "claimed",
        Some(_) | None => next_step_label(&step_of(facts, context).step),
    }
}

fn as_json(row: &Row<'_>) -> Value {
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

fn page(which: Which, rows: &[Row<'_>], at: Instant) -> Page {
    const HEADS: [&str; 7] = ["SCOPE", "KEY", "AGE", "AMOUNT", "PAYMENT", "ORDER", "NEXT"];
    let title = format!("{} at {}: {}", which.title(), time::clock(at), rows.len());
    let mut page = Page::new(title);
    if rows.is_empty() {
        return page;
    }
    let mut table = vec![HEADS.map(str::to_owned).to_vec()];
    table.extend(rows.iter().map(|row| {
        let record = row.record;
        vec![
            record.id.scope.to_string(),
            record.id.key.to_string(),
            time::format_duration(time::age(record.created_at, at)),
            or_dash(record.money.as_ref()),
            or_dash(record.payment.as_ref()),
            or_dash(row.order_code.as_ref().or(record.order.as_ref())),
            row.next.to_owned(),
        ]
    }));
    // Without idempotency records, scope and key only repeat the payment's id.
    let first = if rows.iter().all(|row| is_keyless(&row.record.id)) {
        2
    } else {
        0
    };
    for row in &mut table {
        row.drain(..first);
    }
    page.table(HEADS.get(first..).unwrap_or_default(), table);
    page
}

fn or_dash(value: Option<&impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), ToString::to_string)
}
