//! `unstuck triage WHAT --others`: lists other orders affected by the same cause, and the amount at
//! risk.

use serde_json::json;

use super::args::TriageArgs;
use super::gather::TriagedSupportCase;
use crate::cli::format_timestamp;
use crate::cli::out::{CommandResult, ExitCode, Failure, Out};
use document::Document;
use payments::cause::DoubleChargeCause;
use payments::money::Totals;
use payments::time::Instant;
use triage::others::MAX_AFFECTED_PURCHASES;
use triage::verdict::DoubleChargeVerdict;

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

/// Lists the other orders with the cause of this verdict.
pub(super) async fn list_affected_orders(
    args: &TriageArgs,
    gathered: &TriagedSupportCase,
    out: &mut Out<'_>,
) -> CommandResult {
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
    if args.form.json {
        let at_risk: Totals = others
            .iter()
            .filter_map(|other| other.at_risk.clone())
            .collect();
        let cut = others.len() >= MAX_AFFECTED_PURCHASES;
        out.print_json(
            &json!({"cause": cause, "since": since, "as_of": now, "cut": cut, "at_risk": at_risk, "others": others}),
        );
        return Ok(ExitCode::Ok);
    }
    let period = format!(
        "with the cause {} since {}",
        cause.as_str(),
        format_timestamp(since)
    );
    let mut page = Document::new(document::others::summary(&others, &period));
    page.add_purchases(document::others::table(&others));
    out.print(&page);
    Ok(ExitCode::Ok)
}
