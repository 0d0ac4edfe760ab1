//! `unstuck triage WHAT --refunds FILE`: writes the charges to refund, for all orders affected by
//! the same cause and for the double charges among the findings.

use std::path::Path;

use super::gather::TriagedSupportCase;
use super::{others, write_new_file};
use crate::cli::args::TriageArgs;
use crate::cli::out::{CommandResult, ExitCode, Failure, Out};
use crate::cli::refund_file;
use crate::shell::{document, refund_sheet};
use console::WriteMode;
use engine::support::refunds;
use engine::support::refunds::AffectedCustomerSearchResult;
use payments::ids::RecordId;
use triage::refunds::RefundExclusionReason;
use triage::verdict::DoubleChargeVerdict;

pub(super) async fn write_refunds_file(
    args: &TriageArgs,
    file: &Path,
    gathered: &TriagedSupportCase,
    known: impl Future<Output = Result<Vec<RecordId>, Failure>>,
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
    let covered = AffectedCustomerSearchResult::search(&gathered.store, cause, since)
        .await
        .map_err(Failure::for_undetermined_result)?;
    let others = covered.affected_customers();
    if others.len() > 1 {
        out.print_error(&format!(
            "Asking the provider about {} purchases …",
            others.len()
        ));
    }
    let TriagedSupportCase {
        store,
        providers,
        context,
        id,
        ..
    } = gathered;
    let mut asked = known.await?;
    let covers_findings = asked.iter().any(|other| other != id);
    asked.push(id.clone());
    let found = refunds::find_due_refunds(store, providers, context, others, &asked)
        .await
        .map_err(Failure::for_undetermined_result)?;
    write_new_file(
        file,
        &refund_sheet::build_refund_export_table(&found).masked_csv(),
    )?;
    out.print_line(&refund_sheet::refund_summary_sentence(&found, &covered));
    if acting == WriteMode::On
        && let Err(why) = document::log(store, &context.operator, &document::of_sheet(&found)).await
    {
        out.print_error(&why);
    }
    let covers = match (cause, &covered) {
        (Some(cause), AffectedCustomerSearchResult::Searched(_)) => {
            format!(
                "{}, since {}",
                cause.as_str(),
                since.format("%Y-%m-%d %H:%MZ")
            )
        }
        (None, _) | (_, AffectedCustomerSearchResult::NotSearched(_)) => {
            let only = if covers_findings { "" } else { "only " };
            format!("{only}the order that you searched for")
        }
    };
    let more = if covers_findings {
        ", and the double charges in unstuck findings"
    } else {
        ""
    };
    out.print_line(&format!("{} covers: {covers}{more}.", file.display()));
    for line in refund_file::left_out_lines(&found) {
        out.print_line(&line);
    }
    Ok(
        if matches!(covered, AffectedCustomerSearchResult::NotSearched(_)) {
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
