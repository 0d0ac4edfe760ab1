//! The provider's state for each open payment.

use serde::{Deserialize, Serialize};

use guard::payment_state::PaymentState;
use guard::record_history::RecordWithHistory;
use payments::ids::{RecordId, Version};
use payments::money::{Money, Totals};
use payments::next_step::NextStep;
use payments::policy::OperatorContext;
use payments::record::Record;
use payments::resume::UnchargedStep;
use payments::time::Instant;

/// A summary of the provider lookup of one payment. It applies to the version of the record that was looked up.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PaymentLookupSummary {
    pub id: RecordId,
    pub version: Version,
    pub at: Instant,
    pub state: PaymentState,
    pub next: NextStep,
    /// The step by which a group can end this record, if it has no charge. Its plan makes the lookups of the proof.
    pub in_group: Option<UnchargedStep>,
    /// Why no group retries this record, if its customer may have bought the same again.
    pub repeat: Option<String>,
    /// What the extra charge holds, if the purchase was charged twice. It may differ from the payment's amount.
    pub too_much: Option<Money>,
}

impl PaymentLookupSummary {
    /// Summarises a payment from its newest provider lookup. Returns `None` if it has not been looked up.
    ///
    /// The step is that of the time when the payment was read, because a plan repeats an old lookup by itself. Only a
    /// lease that has expired between then and `now` changes it.
    pub fn from_newest_lookup(
        history: &RecordWithHistory,
        context: &OperatorContext,
        now: Instant,
    ) -> Option<Self> {
        let record = &history.detail.record;
        let expired_at = record.lease.until.filter(|until| *until <= now);
        let at = expired_at.map_or(history.at, |until| until.max(history.at));
        let balance = history.balance()?;
        let (mut state, mut next) = (
            PaymentState::from_balance(&balance),
            history.next_step(context, at),
        );
        let in_group = if state.is_charged() {
            None
        } else {
            history.step_in_group(context, at)
        };
        if let Some(step) = in_group {
            (state, next) = (PaymentState::NoCharge, NextStep::Resume(step.kind()));
        } else if history.is_left_to_statement(next, context, at) {
            next = NextStep::State;
        }
        Some(Self {
            id: record.id.clone(),
            version: record.version.clone(),
            at: history.newest_provider_look_up()?.started_at,
            state,
            too_much: balance.too_much(),
            next,
            in_group,
            repeat: in_group
                .is_none()
                .then(|| history.explain_other_purchase(context, at))
                .flatten(),
        })
    }

    /// Whether this result stays in place of a later lookup that the provider did not answer.
    pub fn outlasts(&self, failed: &Self) -> bool {
        self.version == failed.version
            && self.state != PaymentState::NotKnown
            && failed.state == PaymentState::NotKnown
    }
}

/// The results of looking up the open payments at their providers in the background.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackgroundProviderLookups {
    /// The summary of the provider lookup of each open payment, sorted by id.
    results: Vec<PaymentLookupSummary>,
    /// The time of the oldest result that was kept because the provider has not answered since.
    pub kept_since: Option<Instant>,
}

impl BackgroundProviderLookups {
    pub fn new(mut results: Vec<PaymentLookupSummary>) -> Self {
        results.sort_by(|one, other| one.id.cmp(&other.id));
        Self {
            results,
            kept_since: None,
        }
    }

    /// Returns the result of the background provider lookup for a record, unless the record has changed since.
    pub fn result_for_record(&self, record: &Record) -> Option<&PaymentLookupSummary> {
        self.newest_result(&record.id)
            .filter(|found| found.version == record.version)
    }

    /// Returns the newest result for a payment, whatever its version was.
    pub fn newest_result(&self, id: &RecordId) -> Option<&PaymentLookupSummary> {
        let position = self.results.binary_search_by(|one| one.id.cmp(id));
        self.results.get(position.ok()?)
    }
}

/// A number of payments and their total amount.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PaymentTally {
    pub count: usize,
    pub money: Totals,
}

impl PaymentTally {
    pub fn add(&mut self, record: &Record) {
        self.count += 1;
        self.money.add_if_known(record.money.as_ref());
    }
}

#[cfg(test)]
mod tests {
    use guard::samples::sample_record_with_look_ups;
    use payments::evidence::ChargeStatusClass;
    use payments::resume::ResumeKind;
    use payments::samples::{
        charge_of_sample_payment, sample_lookup_with_charges, sample_operator_context,
        stuck_record_detail,
    };
    use payments::time::Seconds;

    use super::*;

    #[test]
    fn a_charged_payment_waits_for_its_lease_and_can_then_be_resumed() {
        let charge = charge_of_sample_payment("ch_1", ChargeStatusClass::Succeeded);
        let look_up = sample_lookup_with_charges(1, vec![charge]);
        let mut record = sample_record_with_look_ups(stuck_record_detail(), vec![look_up]);
        record.detail.record.lease.until = Some(Seconds(5).after(record.at));
        let step_after = |seconds| {
            let now = Seconds(seconds).after(record.at);
            PaymentLookupSummary::from_newest_lookup(&record, &sample_operator_context(), now)
                .map(|summary| summary.next)
        };

        assert_eq!(step_after(4), Some(NextStep::Wait));
        assert_eq!(step_after(5), Some(NextStep::Resume(ResumeKind::Adopt)));
        assert_eq!(step_after(3_600), Some(NextStep::Resume(ResumeKind::Adopt)));
    }
}
