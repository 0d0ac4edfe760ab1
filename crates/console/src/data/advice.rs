//! Chooses the next step of one payment. Lists, previews, menus and the page of a purchase only word it.

use super::ConsoleData;
use guard::advice::DecisionRequest;
use guard::record_history::RecordWithHistory;
use guard::standing::Standing;
use payments::ids::RecordId;
use payments::next_step::{Advice, NextStep, Reason};
use payments::record::Record;
use payments::recovery::{Decision, RecoveryStep};
use payments::time::{Instant, Now};

impl ConsoleData {
    /// Returns `None` until the payment has been read in full.
    pub fn advice(&self, id: &RecordId, now: Now) -> Option<Advice> {
        let history = self.records.get(id)?;
        let known = self
            .newest_known_record(id)
            .and_then(|record| self.standing(record));
        if let Some(why) = known
            .as_ref()
            .and_then(|known| self.unsettled_repeat(known))
        {
            return Some(Advice {
                step: NextStep::Escalate,
                reason: Reason::RepeatedPurchase(why.to_owned()),
            });
        }
        let request = self
            .retry_requests
            .newest_for_record(id)
            .map(|seen| &seen.request);
        let own = history.advice(
            self.decide(history, now),
            request,
            self.time_for(history, now),
        );
        // A plan makes its own lookup, so the step that the background has found holds without a stored one.
        if let (Reason::Table(RecoveryStep::LookUpFirst { why }), Some(known)) =
            (&own.reason, known)
        {
            return Some(Advice {
                step: known.next,
                reason: Reason::EarlierLookup(why.clone()),
            });
        }
        Some(own)
    }

    /// Returns the step of a payment in a list. Most of those have not been read in full.
    pub(crate) fn listed_step(&self, record: &Record, now: Now) -> NextStep {
        if let Some((desk, findings)) = self.desk().zip(self.findings_of_unlisted(&record.id)) {
            let (_, step) = desk.work_on_findings(findings);
            return step;
        }
        if let Some(advice) = self.advice(&record.id, now) {
            return advice.step;
        }
        match self.standing(record) {
            Some(known) if self.unsettled_repeat(&known).is_some() => NextStep::Escalate,
            Some(known) => known.next,
            None if record.lease.is_live(self.database_time_for_ages(now)) => NextStep::Wait,
            None => NextStep::LookUp,
        }
    }

    /// Returns what the recovery table says about a payment that has been read in full, and so what a resume would do.
    pub fn next_recovery_step(&self, id: &RecordId, now: Now) -> Option<RecoveryStep> {
        Some(self.decide(self.records.get(id)?, now).step)
    }

    /// Says that the customer may have bought the same again, unless somebody is dealing with the payment.
    fn unsettled_repeat<'k>(&self, known: &'k Standing) -> Option<&'k str> {
        let (desk, id) = (self.desk()?, &known.id);
        if desk.is_escalated(id) || desk.awaits_approver(id) || desk.is_left_to_service(id) {
            return None;
        }
        known.repeat.as_deref()
    }

    fn decide(&self, history: &RecordWithHistory, now: Now) -> Decision {
        history.decide(&DecisionRequest::new(
            &self.setup.context,
            self.time_for(history, now),
        ))
    }

    fn time_for(&self, history: &RecordWithHistory, now: Now) -> Instant {
        self.database_time_for_ages(now).max(history.at)
    }
}
