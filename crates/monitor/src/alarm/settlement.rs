//! The open mismatches of the settlement reports that were loaded.

use super::{Alarm, Level};
use crate::snapshot::Snapshot;
use payments::settlement::{Break, BreakKind};

const KEY: &str = "settlement";

/// A charge that no payment records is critical. The other kinds can be a matter of timing or fees.
pub(super) fn alarm(snapshot: &Snapshot) -> Option<Alarm> {
    let open = &snapshot.reconciliation.value()?.breaks;
    let since = open
        .iter()
        .map(|one| one.at.unwrap_or(one.first_seen))
        .min()?;
    let is_unrecorded = |one: &Break| matches!(one.kind, BreakKind::Orphan | BreakKind::Duplicate);
    let level = if open.iter().any(is_unrecorded) {
        Level::Critical
    } else {
        Level::Caution
    };
    let what = match open.len() {
        1 => "1 settlement mismatch is open".to_owned(),
        several => format!("{several} settlement mismatches are open"),
    };
    let next = "6 lists them. Correct the payment, or acknowledge the mismatch with :acknowledge.";
    let money = |one: &Break| one.theirs.clone().or_else(|| one.ours.clone());
    Some(Alarm {
        money: open.iter().filter_map(money).collect(),
        since: Some(since),
        ..Alarm::new(KEY, level, what, next)
    })
}

impl Alarm {
    /// Whether it is about the mismatches of settlement reports.
    pub fn is_settlement(&self) -> bool {
        self.key == KEY
    }
}
