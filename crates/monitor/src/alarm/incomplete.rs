//! Alarms for failed queries and for data that is old or incomplete.
//!
//! NOT KNOWN ranks above a caution, but it hides nothing that is known. A list that shows stuck
//! records raises an alarm even if counting them failed.

use super::{Alarm, Consequence, Level};
use crate::snapshot::{Signal, SignalCount, Snapshot};
use payments::money::{ExactOrCappedCount, MoneyAtRisk};
use payments::payment::PaymentStatus;
use payments::record::Record;

/// Returns one alarm for each warning about incomplete data, and a single alarm for all failed
/// queries, because queries often fail together.
pub(super) fn incomplete_data_alarms(snapshot: &Snapshot) -> Vec<Alarm> {
    let mut alarms: Vec<Alarm> = snapshot
        .warnings
        .iter()
        .map(|warning| {
            Alarm::new(
                "data_in_doubt",
                Level::NotKnown,
                warning.what.clone(),
                &warning.next,
            )
        })
        .collect();
    for warning in &snapshot.storage.unreadable {
        alarms.push(Alarm {
            // The status line of `check` has no other place for the next step.
            consequence: Some(Consequence::Other(format!(
                "A problem may be hidden. {}",
                warning.next
            ))),
            ..Alarm::new(
                "items_unreadable",
                Level::NotKnown,
                warning.what.clone(),
                &warning.next,
            )
        });
    }
    let open = snapshot.set_aside.as_ref();
    if let Some(count) = open
        .map(|open| open.not_compared)
        .filter(|count| *count > 0)
    {
        let are = if count == 1 {
            "payment is"
        } else {
            "payments are"
        };
        let what = format!("{count} open {are} older than the charges that were compared");
        let next = "The next run continues. If this stays, look them up with: unstuck resume --all";
        alarms.push(Alarm {
            count,
            ..Alarm::new("not_compared", Level::NotKnown, what, next)
        });
    }
    if let Some(count) = open
        .map(|open| open.unusually_unproven)
        .filter(|count| *count > 0)
    {
        let what = format!(
            "The provider finds no charge for {count} open payments, which is far more than usual and proves nothing"
        );
        let next = "Look for the newest in the provider's portal. They are listed by: unstuck list unknown";
        alarms.push(Alarm {
            count,
            ..Alarm::new("unproven", Level::NotKnown, what, next)
        });
    }
    let unanswered = snapshot.failed_queries();
    if let Some((what, why)) = unanswered.first() {
        let more = match unanswered.len().saturating_sub(1) {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        let what = format!("{what}{more} NOT KNOWN: {}.", why.trim_end_matches('.'));
        alarms.push(Alarm::new(
            "not_answered",
            Level::NotKnown,
            what,
            "Run: unstuck doctor",
        ));
    }
    alarms
}

/// Counts the listed stuck or unknown payments, as a fallback when the count query has failed.
/// Returns `None` if the list is empty.
pub(super) fn fallback_count_from_payment_list(
    snapshot: &Snapshot,
    signal: Signal,
) -> Option<SignalCount> {
    let found: Vec<&Record> = match signal {
        Signal::Stuck => snapshot.stuck.value()?.iter().collect(),
        Signal::Unknown => {
            let unknown = |record: &&Record| record.payment_status == Some(PaymentStatus::Unknown);
            snapshot.unknown.value()?.iter().filter(unknown).collect()
        }
        Signal::Pending | Signal::Outbox | Signal::Webhooks | Signal::Escalated | Signal::Xmin => {
            return None;
        }
    };
    Some(SignalCount {
        signal,
        count: ExactOrCappedCount::Exactly(u64::try_from(found.len()).unwrap_or(u64::MAX)),
        money: found.iter().map(|record| record.money.as_ref()).collect(),
        oldest: Some(found.iter().map(|record| record.created_at).min()?),
    })
}

/// Returns the total amount of all payments that are stuck or have an unknown outcome. A payment is
/// often both, so if the database gave no total, the larger of the two sums is used as a lower
/// bound.
pub(super) fn money_at_risk(snapshot: &Snapshot) -> MoneyAtRisk {
    if let Some(at_risk) = &snapshot.at_risk {
        return at_risk.clone();
    }
    let money = |signal: Signal| {
        let counted = snapshot
            .signal_count(signal)
            .cloned()
            .or_else(|| fallback_count_from_payment_list(snapshot, signal));
        counted.map_or_default(|count| count.money)
    };
    MoneyAtRisk {
        money: money(Signal::Stuck).max_per_currency(&money(Signal::Unknown)),
        ..MoneyAtRisk::default()
    }
}
