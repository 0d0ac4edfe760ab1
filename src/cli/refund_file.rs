//! What `findings --refunds` and `triage --refunds` have in common.

use std::path::Path;

use super::out::Failure;
use triage::refunds::{RefundExclusionReason, RefundSheet};

/// The most orders that are listed among those that need no action.
const MAX_LISTED_ORDERS_NEEDING_NO_ACTION: usize = 10;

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
        return Err(Failure::with_not_known_exit_code(why));
    }
    Ok(())
}

/// Names the orders that are on no line of the sheet, by their reason.
pub(super) fn left_out_lines(found: &RefundSheet) -> Vec<String> {
    let mut lines = Vec::new();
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
            lines.push(format!(
                "Left out because {words}: {} ({}{dots})",
                left.len(),
                left.get(..most).unwrap_or(left).join(", ")
            ));
        }
    }
    lines
}
