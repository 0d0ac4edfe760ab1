//! `unstuck triage WHAT --others`: lists other orders affected by the same cause, and the amount at
//! risk.

use serde_json::json;

use super::args::TriageArgs;
use super::gather::TriagedSupportCase;
use crate::cli::format_timestamp;
use crate::cli::out::{CommandResult, ExitCode, Failure, Out};
use payments::cause::DoubleChargeCause;
use payments::money::Totals;
use payments::time::Instant;
use triage::others::{AffectedPurchase, MAX_AFFECTED_PURCHASES};
use triage::verdict::DoubleChargeVerdict;

/// Returns the record's id, or the provider id of a charge that is not in our database.
fn record_or_charge_id(other: &AffectedPurchase) -> String {
    let theirs = || {
        other
            .provider_ref
            .as_ref()
            .map_or_else(|| "-".to_owned(), ToString::to_string)
    };
    other.id.as_ref().map_or_else(theirs, ToString::to_string)
}

/// All orders affected by one cause since a given time.
struct AffectedOrders {
    cause: DoubleChargeCause,
    since: Instant,
    others: Vec<AffectedPurchase>,
    now: Instant,
}

pub(super) fn no_cause_to_search_by_error(verdict: DoubleChargeVerdict) -> Failure {
    Failure::problem_or_refusal(format!(
        "The verdict is {}, so there is no cause by which to search for other affected \
         orders.",
        verdict.as_str()
    ))
}

pub(super) fn database_time_of_support_case(
    gathered: &TriagedSupportCase,
) -> Result<Instant, Failure> {
    let now = gathered.case.now;
    now.ok_or_else(|| {
        Failure::for_undetermined_result("the database did not report its current time.")
    })
}

/// Finds the other orders that are affected by the same cause as this verdict, or returns why that is not possible.
async fn find_other_orders_with_same_cause(
    args: &TriageArgs,
    gathered: &TriagedSupportCase,
) -> Result<AffectedOrders, Failure> {
    let is = &gathered.triage;
    let cause = is
        .cause
        .ok_or_else(|| no_cause_to_search_by_error(is.verdict))?;
    if cause == DoubleChargeCause::Unknown {
        return Err(Failure::for_undetermined_result(
            "other double charges cannot be searched for, because the cause of this double \
             charge is not known. --refunds FILE lists the charges to refund for this order \
             alone.",
        ));
    }
    let now = database_time_of_support_case(gathered)?;
    let since = args.since.resolve_start_time(now);
    let others = gathered
        .store
        .find_orders_with_same_cause(cause, since)
        .await
        .map_err(Failure::for_undetermined_result)?;
    Ok(AffectedOrders {
        cause,
        since,
        others,
        now,
    })
}

/// Lists the affected orders, with the total per currency.
pub(super) async fn list_affected_orders(
    args: &TriageArgs,
    gathered: &TriagedSupportCase,
    out: &mut Out<'_>,
) -> CommandResult {
    let AffectedOrders {
        cause,
        since,
        others,
        now,
    } = find_other_orders_with_same_cause(args, gathered).await?;
    let at_risk: Totals = others
        .iter()
        .filter_map(|other| other.at_risk.clone())
        .collect();
    let cut = others.len() >= MAX_AFFECTED_PURCHASES;
    if args.form.json {
        out.print_json(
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
    out.print_line(&format!(
        "{count}{more} with the same cause since {day}: {}.",
        cause.as_str()
    ));
    if !at_risk.is_empty() {
        out.print_line(&format!("At risk: {least}{at_risk}"));
    }
    for other in &others {
        let order = other.order.as_ref().map_or("-", |order| order.as_str());
        let money = other
            .at_risk
            .as_ref()
            .map_or_else(|| "-".to_owned(), ToString::to_string);
        out.print_line(&format!(
            "  {}  {}  order {order}  {money}  {}",
            format_timestamp(other.at),
            record_or_charge_id(other),
            other.what
        ));
    }
    Ok(ExitCode::Ok)
}
