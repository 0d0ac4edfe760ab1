//! `unstuck triage WHAT --refunds FILE`: writes the charges to refund, for all orders affected by
//! the same cause and for the double charges among the findings.

use std::path::Path;

use super::gather::TriagedSupportCase;
use super::{others, write_new_file};
use crate::cli::args::TriageArgs;
use crate::cli::out::{CommandResult, ExitCode, Failure, Out};
use crate::shell::{document, refund_sheet};
use console::WriteMode;
use engine::support::refunds;
use engine::support::refunds::AffectedCustomerSearchResult;
use payments::cause::DoubleChargeCause;
use payments::ids::RecordId;
use payments::time::Instant;
use triage::refunds::RefundExclusionReason;
use triage::verdict::DoubleChargeVerdict;

/// Awaiting `finding_records` runs live reconciliation, and gives the records of the double charges that it finds.
pub(super) async fn write_refunds_file(
    args: &TriageArgs,
    file: &Path,
    gathered: &TriagedSupportCase,
    finding_records: impl Future<Output = Result<Vec<RecordId>, Failure>>,
    acting: WriteMode,
    out: &mut Out<'_>,
) -> CommandResult {
    let verdict = gathered.triage.verdict;
    let cause = gathered.triage.cause;
    let needs_no_refund = matches!(
        verdict,
        DoubleChargeVerdict::ChargedOnce
            | DoubleChargeVerdict::NotCharged
            | DoubleChargeVerdict::TwoOrders
    );
    if cause.is_none() && needs_no_refund {
        return Err(others::no_cause_to_search_by_error(verdict));
    }
    let since = args
        .since
        .resolve_start_time(others::database_time_of_support_case(gathered)?);
    let search = AffectedCustomerSearchResult::search(&gathered.store, cause, since)
        .await
        .map_err(Failure::for_undetermined_result)?;
    let affected = search.affected_customers();
    if affected.len() > 1 {
        out.print_error(&format!(
            "Asking the provider about {} purchases …",
            affected.len()
        ));
    }
    let TriagedSupportCase {
        store,
        providers,
        context,
        id,
        ..
    } = gathered;
    let mut asked = finding_records.await?;
    let includes_findings = asked.iter().any(|other| other != id);
    asked.push(id.clone());
    let found = refunds::find_due_refunds(store, providers, context, affected, &asked)
        .await
        .map_err(Failure::for_undetermined_result)?;
    write_new_file(
        file,
        &refund_sheet::build_refund_export_table(&found).masked_csv(),
    )?;
    out.print_line(&refund_sheet::refund_summary_sentence(&found, &search));
    let mut charges = ::document::Document::default();
    charges.details(|page| {
        ::document::refunds::add_charges(page, &found, |_| "".into(), ToString::to_string);
    });
    out.print(&charges);
    if acting == WriteMode::On
        && let Err(why) = document::log(store, &context.operator, &document::of_sheet(&found)).await
    {
        out.print_error(&why);
    }
    let coverage = describe_coverage(cause, &search, since, includes_findings);
    out.print_line(&format!("{} covers: {coverage}.", file.display()));
    for line in ::document::refunds::left_out(&found) {
        out.print_line(&line);
    }
    Ok(
        if matches!(search, AffectedCustomerSearchResult::NotSearched(_)) {
            ExitCode::NotKnown
        } else if found
            .excluded_orders(RefundExclusionReason::InDoubt)
            .is_empty()
        {
            ExitCode::Ok
        } else {
            ExitCode::Finding
        },
    )
}

fn describe_coverage(
    cause: Option<DoubleChargeCause>,
    search: &AffectedCustomerSearchResult,
    since: Instant,
    includes_findings: bool,
) -> String {
    let orders = match (cause, search) {
        (Some(cause), AffectedCustomerSearchResult::Searched(_)) => {
            let since = since.format("%Y-%m-%d %H:%MZ");
            format!("{}, since {since}", cause.as_str())
        }
        (None, _) | (_, AffectedCustomerSearchResult::NotSearched(_)) => {
            let only = if includes_findings { "" } else { "only " };
            format!("{only}the order that you searched for")
        }
    };
    if includes_findings {
        format!("{orders}, and the double charges in unstuck findings")
    } else {
        orders
    }
}
