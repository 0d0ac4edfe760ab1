//! Handles payments whose outcome an operator has decided, but which the payment service has not
//! yet updated.
//!
//! Their rows still look stuck, but their outcome is known. While this is true of every stuck or
//! unknown payment, a warning replaces the critical alarm. That alarm returns when a decision
//! expires or another payment gets stuck.

use std::collections::HashSet;

use super::{Alarm, AlarmAssessment, Consequence, Level};
use crate::approvals::pending_resume_decisions;
use crate::snapshot::{Signal, Snapshot};
use guard::approval::{MAX_DECISIONS_PER_POLL, ResumeRequest, WAITING_FOR_SERVICE};
use payments::ids::RecordId;
use payments::money::ExactOrCappedCount;
use payments::payment::PaymentStatus;
use payments::record::Record;
use payments::time;

const WAITING_FOR_SERVICE_ALARM_KEY: &str = "waiting_for_service";

/// Returns the ids of the records for which the payment service has yet to carry out an operator's
/// decision.
pub(crate) fn record_ids_awaiting_service(snapshot: &Snapshot) -> HashSet<&RecordId> {
    let waiting = pending_resume_decisions(snapshot).unwrap_or_default();
    waiting.into_iter().map(|decision| &decision.id).collect()
}

/// Replaces the alarms about stuck and unknown payments with one warning, if an operator has
/// already decided the outcome of all those payments.
pub(super) fn downgrade_alarms_awaiting_service(snapshot: &Snapshot, alarms: &mut Vec<Alarm>) {
    let decided = record_ids_awaiting_service(snapshot);
    let is_covered = |signal| has_decision_for_every_payment(snapshot, signal, &decided);
    let critical: Vec<Signal> = alarms
        .iter()
        .filter_map(|alarm| alarm.signal)
        .filter(|signal| matches!(signal, Signal::Stuck | Signal::Unknown))
        .collect();
    if critical.is_empty() || !critical.into_iter().all(is_covered) {
        return;
    }
    alarms.retain(|alarm| !alarm.signal.is_some_and(is_covered));
    alarms.extend(waiting_for_service_alarm(snapshot));
}

/// Returns true if an operator has decided the outcome of every payment that the health signal `signal` counts. Returns
/// false if the count or the list of payments is not available.
fn has_decision_for_every_payment(
    snapshot: &Snapshot,
    signal: Signal,
    decided: &HashSet<&RecordId>,
) -> bool {
    let list = match signal {
        Signal::Stuck => &snapshot.stuck,
        Signal::Unknown | Signal::Pending => &snapshot.unknown,
        Signal::Outbox | Signal::Webhooks | Signal::Escalated | Signal::Xmin => return false,
    };
    let count = snapshot.signal_count(signal).map(|counted| counted.count);
    let (Some(ExactOrCappedCount::Exactly(count)), Some(list)) = (count, list.value()) else {
        return false;
    };
    let is_decided = |record: &&Record| decided.contains(&record.id);
    let says_unknown = |record: &&Record| record.payment_status == Some(PaymentStatus::Unknown);
    // The list of unfinished payments also has young ones, which no signal counts. It is ordered oldest first.
    let late = list
        .iter()
        .filter(|record| !says_unknown(record))
        .take_while(is_decided)
        .count();
    let unknown = list.iter().filter(says_unknown).filter(is_decided).count();
    let covered = if signal == Signal::Stuck {
        if !list.iter().all(|record| is_decided(&record)) {
            return false;
        }
        list.len()
    } else if signal == Signal::Pending {
        late
    } else if unknown < list.iter().filter(says_unknown).count() {
        return false;
    } else if snapshot.signals_off.contains_key(&Signal::Pending) {
        // Payments have no state for an unknown outcome here, so every late one counts.
        unknown.saturating_add(late)
    } else {
        unknown
    };
    u64::try_from(covered).is_ok_and(|covered| covered >= count)
}

fn waiting_for_service_alarm(snapshot: &Snapshot) -> Option<Alarm> {
    let waiting = pending_resume_decisions(snapshot)?;
    let first_expiry = waiting.iter().map(|decision| decision.not_after).min()?;
    let next = format!(
        "Have your service carry out the decisions in tab 8. The first expires at {}.",
        time::format_time_of_day(first_expiry)
    );
    Some(Alarm {
        consequence: Some(Consequence::Other(
            "The outcome is known, but your tables do not show it yet.".to_owned(),
        )),
        count: u64::try_from(waiting.len()).unwrap_or(u64::MAX),
        money: waiting
            .iter()
            .map(|request| request.money.as_ref())
            .collect(),
        since: waiting.iter().map(|decision| decision.at).min(),
        ..Alarm::new(
            WAITING_FOR_SERVICE_ALARM_KEY,
            Level::Caution,
            payments_awaiting_service_text(&waiting),
            next,
        )
    })
}

fn payments_awaiting_service_text(waiting: &[&ResumeRequest]) -> String {
    match waiting.len() {
        1 => format!("1 payment {WAITING_FOR_SERVICE}"),
        MAX_DECISIONS_PER_POLL.. => {
            format!("{MAX_DECISIONS_PER_POLL}+ payments {WAITING_FOR_SERVICE}")
        }
        several => format!("{several} payments {WAITING_FOR_SERVICE}"),
    }
}

/// Returns a remark, without a full stop, on how many decided payments are waiting for the payment
/// service. Returns `None` if the first alarm already says so.
pub fn waiting_for_service_remark(
    snapshot: &Snapshot,
    assessment: &AlarmAssessment,
) -> Option<String> {
    if assessment
        .alarms_to_show()
        .first()
        .is_some_and(|first| first.is_waiting_for_service())
    {
        return None;
    }
    let waiting = pending_resume_decisions(snapshot)?;
    let oldest = waiting.iter().map(|decision| decision.at).min()?;
    let age = time::format_duration(time::age(oldest, snapshot.db_now));
    Some(format!(
        "{} (oldest decision {age})",
        payments_awaiting_service_text(&waiting)
    ))
}

impl Alarm {
    /// Returns true if this alarm is about operators' decisions that the payment service has yet to
    /// carry out.
    pub fn is_waiting_for_service(&self) -> bool {
        self.key == WAITING_FOR_SERVICE_ALARM_KEY
    }
}
