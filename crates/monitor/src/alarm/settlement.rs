//! The alarm for unresolved differences (breaks) between the loaded settlement reports and the
//! database.

use super::{Alarm, Consequence, Level};
use crate::snapshot::Snapshot;
use payments::money::Totals;
use reconcile::settlement::{BreakKind, SettlementBreak};

const SETTLEMENT_ALARM_KEY: &str = "settlement";

/// Returns the alarm for open settlement breaks, if there are any. It is critical if a charge has
/// no payment row, and otherwise a caution, because timing or fees can explain other breaks.
pub(super) fn open_breaks_alarm(snapshot: &Snapshot) -> Option<Alarm> {
    let all = snapshot.reconciliation.value()?;
    let open = &all.breaks;
    let since = open
        .iter()
        .map(|one| one.at.unwrap_or(one.first_seen))
        .min()?;
    let is_unrecorded =
        |one: &SettlementBreak| matches!(one.kind, BreakKind::Orphan | BreakKind::Duplicate);
    let level = if open.iter().any(is_unrecorded) {
        Level::Critical
    } else {
        Level::Caution
    };
    let what = match open.len() {
        1 => "1 settlement break is open".to_owned(),
        _ => format!("{} settlement breaks are open", all.break_count_label()),
    };
    let denied: Vec<String> = (open.iter())
        .filter(|one| one.kind == BreakKind::Orphan)
        .filter_map(|one| Some(format!("payment {}", one.payment.as_ref()?)))
        .collect();
    let what = match denied.as_slice() {
        [] => what,
        all => format!(
            "{what}, and a stated none may be wrong for {}",
            all.join(", ")
        ),
    };
    let next = "See tab 6. Correct the payment, or acknowledge the break with :acknowledge.";
    let money = |one: &SettlementBreak| one.theirs.clone().or_else(|| one.ours.clone());
    let money: Totals = open.iter().filter_map(money).collect();
    let consequence = (all.is_truncated && !money.is_empty())
        .then(|| Consequence::Money(format!("At least {money} is affected.")));
    Some(Alarm {
        consequence,
        count: u64::try_from(open.len()).unwrap_or(u64::MAX),
        money,
        since: Some(since),
        ..Alarm::new(SETTLEMENT_ALARM_KEY, level, what, next)
    })
}

impl Alarm {
    /// Returns true if this alarm is about differences between the settlement reports and the
    /// database.
    pub fn is_about_settlement_breaks(&self) -> bool {
        self.key == SETTLEMENT_ALARM_KEY
    }
}
