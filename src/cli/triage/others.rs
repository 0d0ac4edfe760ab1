//! `unstuck triage WHAT --others`: lists other orders affected by the same cause, and the amount at
//! risk.

use serde_json::json;

use super::args::TriageArgs;
use super::gather::Gathered;
use crate::cli::out::{CommandResult, ExitCode, Failure, Out};
use crate::cli::stamp;
use payments::money::Totals;
use payments::time::Instant;
use triage::others::{MOST_OTHERS, Other};
use triage::verdict::{Cause, Verdict};

/// Returns the record's id, or the provider id of a charge that is not in our database.
fn name(other: &Other) -> String {
    let theirs = || {
        other
            .provider_ref
            .as_ref()
            .map_or_else(|| "-".to_owned(), ToString::to_string)
    };
    other.id.as_ref().map_or_else(theirs, ToString::to_string)
}

/// All orders affected by one cause since a given time.
struct Found {
    cause: Cause,
    since: Instant,
    others: Vec<Other>,
    now: Instant,
}

pub(super) fn no_cause(verdict: Verdict) -> Failure {
    Failure::finding(format!(
        "The verdict is {}, so there is no cause by which to search for other affected \
         orders.",
        verdict.as_str()
    ))
}

pub(super) fn database_time(gathered: &Gathered) -> Result<Instant, Failure> {
    let now = gathered.case.now;
    now.ok_or_else(|| Failure::no_answer("the database did not report its current time."))
}

/// Finds the affected orders, or returns why that is not possible.
async fn find(args: &TriageArgs, gathered: &Gathered) -> Result<Found, Failure> {
    let is = &gathered.triage;
    let cause = is.cause.ok_or_else(|| no_cause(is.verdict))?;
    if cause == Cause::Unknown {
        return Err(Failure::no_answer(
            "other double charges cannot be searched for, because the cause of this double \
             charge is not known. --refunds FILE lists the charges to refund for this order \
             alone.",
        ));
    }
    let now = database_time(gathered)?;
    let since = args.since.from(now);
    let others = gathered
        .store
        .others(cause, since)
        .await
        .map_err(Failure::no_answer)?;
    Ok(Found {
        cause,
        since,
        others,
        now,
    })
}

/// Lists the affected orders, with the total per currency.
pub(super) async fn list(
    args: &TriageArgs,
    gathered: &Gathered,
    out: &mut Out<'_>,
) -> CommandResult {
    let Found {
        cause,
        since,
        others,
        now,
    } = find(args, gathered).await?;
    let at_risk: Totals = others
        .iter()
        .filter_map(|other| other.at_risk.clone())
        .collect();
    let cut = others.len() >= MOST_OTHERS;
    if args.form.json {
        out.json(
            &json!({"cause": cause, "since": since, "as_of": now, "cut": cut, "at_risk": at_risk, "others": others}),
        );
        return Ok(ExitCode::Ok);
    }
    let (more, least) = if cut {
        (" or more", "at least ")
    } else {
        ("", "")
    };
    let (count, day) = (others.len(), since.format("%Y-%m-%d %H:%MZ"));
    out.line(&format!(
        "{count}{more} with the same cause since {day}: {}.",
        cause.as_str()
    ));
    if !at_risk.is_empty() {
        out.line(&format!("At risk: {least}{at_risk}"));
    }
    for other in &others {
        let order = other.order.as_ref().map_or("-", |order| order.as_str());
        let money = other
            .at_risk
            .as_ref()
            .map_or_else(|| "-".to_owned(), ToString::to_string);
        out.line(&format!(
            "  {}  {}  order {order}  {money}  {}",
            stamp(other.at),
            name(other),
            other.what
        ));
    }
    Ok(ExitCode::Ok)
}
