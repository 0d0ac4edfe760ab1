//! `unstuck triage WHAT --refunds FILE`: writes the charges to refund, for all orders affected by
//! the same cause.

use std::path::Path;

use super::gather::TriagedSupportCase;
use super::others;
use super::write_new_file;
use crate::cli::args::TriageArgs;
use crate::cli::out::{CommandResult, ExitCode, Failure, Out};
use crate::shell::refund_sheet;
use engine::refunds::{self, AffectedCustomerSearchResult};
use triage::refunds::RefundExclusionReason;
use triage::verdict::DoubleChargeVerdict;

/// The most orders that are listed among those that need no action.
const MAX_LISTED_ORDERS_NEEDING_NO_ACTION: usize = 10;

/// Refuses a file name that cannot be used. Asking the provider can take minutes, so this comes first.
pub(super) fn check_output_file_name(file: &Path) -> Result<(), Failure> {
    let folder = file
        .parent()
        .filter(|folder| !folder.as_os_str().is_empty());
    if file.exists() || folder.is_some_and(|folder| !folder.is_dir()) {
        let why = format!(
            "{} was not written. Choose a new file name in a folder that exists.",
            file.display()
        );
        return Err(Failure::with_not_known_exit_code(why));
    }
    Ok(())
}

pub(super) async fn write_refunds_file(
    args: &TriageArgs,
    file: &Path,
    gathered: &TriagedSupportCase,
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
    let found = refunds::find_due_refunds(store, providers, context, others, id)
        .await
        .map_err(Failure::for_undetermined_result)?;
    write_new_file(
        file,
        &refund_sheet::build_refund_export_table(&found).masked_csv(),
    )?;
    out.print_line(&refund_sheet::refund_summary_sentence(&found, &covered));
    let covers = match (cause, &covered) {
        (Some(cause), AffectedCustomerSearchResult::Searched(_)) => {
            format!(
                "{}, since {}",
                cause.as_str(),
                since.format("%Y-%m-%d %H:%MZ")
            )
        }
        (None, _) | (_, AffectedCustomerSearchResult::NotSearched(_)) => {
            "only the order that you searched for".to_owned()
        }
    };
    out.print_line(&format!("{} covers: {covers}.", file.display()));
    for (why, words, most) in [
        (
            RefundExclusionReason::NotTwice,
            "charged once or already refunded",
            MAX_LISTED_ORDERS_NEEDING_NO_ACTION,
        ),
        (
            RefundExclusionReason::InDoubt,
            "in doubt (check each with unstuck triage ORDER --lookup)",
            usize::MAX,
        ),
    ] {
        let left = found.excluded_orders(why);
        if !left.is_empty() {
            let dots = if left.len() > most { ", …" } else { "" };
            out.print_line(&format!(
                "Left out because {words}: {} ({}{dots})",
                left.len(),
                left.get(..most).unwrap_or(left).join(", ")
            ));
        }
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
