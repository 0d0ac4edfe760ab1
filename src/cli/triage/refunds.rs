//! `unstuck triage WHAT --refunds FILE`: writes the charges to refund, for all orders affected by
//! the same cause.

use std::path::Path;

use super::gather::Gathered;
use super::others;
use super::write_new;
use crate::cli::args::TriageArgs;
use crate::cli::out::{CommandResult, ExitCode, Failure, Out};
use crate::shell::refund_sheet;
use engine::refunds::{self, OtherCustomers};
use triage::refunds::LeftOut;
use triage::verdict::Verdict;

/// The most orders that are listed among those that need no action.
const NAMED: usize = 10;

/// Refuses a file name that cannot be used. Asking the provider can take minutes, so this comes first.
pub(super) fn check_name(file: &Path) -> Result<(), Failure> {
    let folder = file
        .parent()
        .filter(|folder| !folder.as_os_str().is_empty());
    if file.exists() || folder.is_some_and(|folder| !folder.is_dir()) {
        let why = format!(
            "{} was not written. Choose a new file name in a folder that exists.",
            file.display()
        );
        return Err(Failure::not_known(why));
    }
    Ok(())
}

pub(super) async fn write(
    args: &TriageArgs,
    file: &Path,
    gathered: &Gathered,
    out: &mut Out<'_>,
) -> CommandResult {
    let verdict = gathered.triage.verdict;
    let cause = gathered.triage.cause;
    let needs_no_refund = matches!(
        verdict,
        Verdict::ChargedOnce | Verdict::NotCharged | Verdict::TwoOrders
    );
    if cause.is_none() && needs_no_refund {
        return Err(others::no_cause(verdict));
    }
    let since = args.since.from(others::database_time(gathered)?);
    let covered = OtherCustomers::search(&gathered.store, cause, since)
        .await
        .map_err(Failure::no_answer)?;
    let others = covered.others();
    if others.len() > 1 {
        out.error(&format!(
            "Asking the provider about {} purchases …",
            others.len()
        ));
    }
    let Gathered {
        store,
        providers,
        context,
        id,
        ..
    } = gathered;
    let found = refunds::find(store, providers, context, others, id)
        .await
        .map_err(Failure::no_answer)?;
    write_new(file, &refund_sheet::sheet(&found).csv())?;
    out.line(&refund_sheet::sentence(&found, &covered));
    let covers = match (cause, &covered) {
        (Some(cause), OtherCustomers::Searched(_)) => {
            format!(
                "{}, since {}",
                cause.as_str(),
                since.format("%Y-%m-%d %H:%MZ")
            )
        }
        (None, _) | (_, OtherCustomers::NotSearched(_)) => {
            "only the order that you searched for".to_owned()
        }
    };
    out.line(&format!("{} covers: {covers}.", file.display()));
    for (why, words, most) in [
        (LeftOut::NotTwice, "charged once or already refunded", NAMED),
        (
            LeftOut::InDoubt,
            "in doubt (check each with unstuck triage ORDER --lookup)",
            usize::MAX,
        ),
    ] {
        let left = found.left_out(why);
        if !left.is_empty() {
            let dots = if left.len() > most { ", …" } else { "" };
            out.line(&format!(
                "Left out because {words}: {} ({}{dots})",
                left.len(),
                left.get(..most).unwrap_or(left).join(", ")
            ));
        }
    }
    Ok(if matches!(covered, OtherCustomers::NotSearched(_)) {
        ExitCode::NotKnown
    } else if found.left_out(LeftOut::InDoubt).is_empty() {
        ExitCode::Ok
    } else {
        ExitCode::Finding
    })
}
