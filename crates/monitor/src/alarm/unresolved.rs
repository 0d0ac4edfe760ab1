//! Combines stuck payments and payments with an unknown outcome into one alarm, which counts each
//! purchase once.

use super::{Alarm, Consequence, Level, ShownCount, incomplete};
use crate::cause::ONE_DAY;
use crate::snapshot::{Signal, Snapshot};
use payments::money::{ExactOrCappedCount, MoneyAtRisk};
use payments::time::{Instant, Seconds};

/// The time window that is searched for 409 responses. Spike detection uses the same window.
const CONFLICT_SEARCH_WINDOW: Seconds = Seconds(300);

/// The text that ends the summary of the alarm for unresolved payments if no idempotency record is stuck.
const UNKNOWN_OUTCOME_SUFFIX: &str = "with unknown outcome";

/// Merges the alarms about stuck payments and about unknown outcomes into one. Returns `None` if
/// neither was raised.
pub(super) fn unresolved_payments_alarm(
    snapshot: &Snapshot,
    alarms: &[Alarm],
    at_risk: &MoneyAtRisk,
) -> Option<Alarm> {
    let of = |signal| alarms.iter().find(|alarm| alarm.signal == Some(signal));
    let (stuck, unknown) = (of(Signal::Stuck), of(Signal::Unknown));
    let first = stuck.or(unknown)?;
    let (stuck_count, unknown_count) = (
        shown_count(snapshot, Signal::Stuck),
        shown_count(snapshot, Signal::Unknown),
    );
    let (stuck_rows, unknown_rows) = (stuck_count.lower_bound(), unknown_count.lower_bound());
    let payments = at_risk.count.map(ExactOrCappedCount::lower_bound);
    let state = match (stuck_rows, unknown_rows) {
        (_, 0) => "stuck",
        // Without idempotency records, the Stuck tile counts the late payments.
        (0, _) if snapshot.signals_off.contains_key(&Signal::Stuck) => "stuck",
        (0, _) => UNKNOWN_OUTCOME_SUFFIX,
        _ if payments.is_some_and(|all| (unknown_rows..=stuck_rows).contains(&all)) => "stuck",
        _ => "stuck or with unknown outcome",
    };
    let most = stuck_rows.max(unknown_rows);
    let n = match (at_risk.purchases, at_risk.count) {
        (Some(purchases @ 1..), _) => ShownCount::Counted(ExactOrCappedCount::Exactly(purchases)),
        _ if unknown_rows == 0 => stuck_count,
        _ if stuck_rows == 0 => unknown_count,
        (_, Some(all)) if all.lower_bound() >= most => ShownCount::Counted(all),
        _ => ShownCount::AtLeast(most),
    };
    let noun = if at_risk.purchases.is_some() && at_risk.purchases < payments {
        "purchase"
    } else if snapshot.signals_off.contains_key(&Signal::Unknown) {
        "request"
    } else {
        "payment"
    };
    let s = n.plural_ending();
    let refused = snapshot.rates.value().is_some_and(|rates| {
        rates
            .sum_within_window(CONFLICT_SEARCH_WINDOW, snapshot.db_now)
            .conflict
            > 0
    });
    let retries = if refused && stuck.is_some() {
        " Retries get 409."
    } else {
        ""
    };
    let oldest = [stuck, unknown]
        .into_iter()
        .flatten()
        .filter_map(|alarm| alarm.since)
        .min();
    let (day, today) = (
        ONE_DAY.before(snapshot.db_now),
        estimate_incident_start(snapshot),
    );
    let older = if today.is_some() && oldest.is_some_and(|at| at <= day) {
        " Some are older than a day."
    } else {
        ""
    };
    let consequence = if first.level == Level::Critical {
        Some(Consequence::MayBeCharged {
            more: format!("{retries}{older}"),
        })
    } else {
        first.consequence.clone()
    };
    Some(Alarm {
        consequence,
        money: at_risk.money.clone(),
        since: today.or(oldest),
        signal: first.signal,
        ..Alarm::new(
            &first.key,
            first.level,
            format!("{n} {noun}{s} {state}"),
            first.next.clone(),
        )
    })
}

/// Estimates when the incident began, as the creation time of the oldest unresolved record of the
/// last 24 hours. Older records are ignored.
fn estimate_incident_start(snapshot: &Snapshot) -> Option<Instant> {
    let day = ONE_DAY.before(snapshot.db_now);
    snapshot
        .listed_records()
        .map(|record| record.created_at)
        .filter(|at| *at > day)
        .min()
}

/// Returns the count of a signal, or the number of its listed rows if the count has failed.
fn shown_count(snapshot: &Snapshot, signal: Signal) -> ShownCount {
    if let Some(counted) = snapshot.signal_count(signal) {
        return ShownCount::Counted(counted.count);
    }
    let listed = incomplete::fallback_count_from_payment_list(snapshot, signal);
    ShownCount::AtLeast(listed.map_or(0, |counted| counted.count.lower_bound()))
}
