//! The provider's state for each open payment, and the breakdown of an incident by that state.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use guard::action::next_step_label;
use guard::plan::step_of;
use guard::record_facts::RecordFacts;
use payments::evidence::{Absence, ChargeOwner, Class, LookupOutcome, Observed};
use payments::ids::{RecordId, Version};
use payments::money::Totals;
use payments::payment::PaymentStatus;
use payments::policy::Context;
use payments::record::Record;
use payments::recovery::{Step, is_fully_refunded};
use payments::terms::Orders;
use payments::time::Instant;

/// The state of an open payment's money at the provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Standing {
    /// The provider has the money, and our database shows the order as paid by another charge.
    ChargedAgain,
    /// The provider has the money, and our database does not show it.
    Charged,
    /// The charge was refunded in full.
    Refunded,
    Declined,
    /// The customer began to pay and has not finished.
    Abandoned,
    /// A look-up that cannot miss a charge has found none.
    NoCharge,
    /// The provider did not answer, the charge is not final, or it may not be this payment's.
    NotKnown,
}

impl Standing {
    pub fn label(self) -> &'static str {
        match self {
            Self::Charged => "charged but not recorded",
            Self::ChargedAgain => "charged on a paid order",
            Self::Refunded => "charged, then refunded",
            Self::Declined => "declined",
            Self::Abandoned => "abandoned",
            Self::NoCharge => "no charge found",
            Self::NotKnown => "not known",
        }
    }

    /// Classifies a payment by its newest look-up. Returns `None` if it has none.
    pub fn of(facts: &RecordFacts) -> Option<Self> {
        let evidence = facts.newest_evidence()?;
        let is_complete = match &evidence.outcome {
            _ if evidence.disputed.is_some() => return Some(Self::NotKnown),
            LookupOutcome::NotFound {
                absence: Absence::Consistent,
                ..
            } => return Some(Self::NoCharge),
            LookupOutcome::NotFound { .. } | LookupOutcome::Unreachable { .. } => {
                return Some(Self::NotKnown);
            }
            LookupOutcome::Found { unanswered, .. } => unanswered.is_none(),
        };
        let detail = &facts.detail;
        let is_own = |charge: &Observed| {
            let owner = charge.owner(detail);
            owner == ChargeOwner::ThisPayment
                || (owner == ChargeOwner::ThisOrder && charge.names_only_the_order(detail))
        };
        let charges = evidence.deciding_charges();
        let has_own = |class| {
            charges
                .iter()
                .any(|charge| charge.class == class && is_own(charge))
        };
        let is_unpaid = |charge: &&Observed| matches!(charge.class, Class::Failed | Class::Open);
        let own = || charges.iter().filter(|charge| is_own(charge));
        let is_paid_otherwise = detail.terms.orders != Orders::PaidSeveralTimes
            && detail.siblings.iter().any(|other| {
                other.status == PaymentStatus::Succeeded && other.provider_ref.is_some()
            });
        let is_refunded =
            own().all(|charge| charge.class == Class::Failed || is_fully_refunded(charge));
        Some(if has_own(Class::Succeeded) && is_paid_otherwise {
            Self::ChargedAgain
        } else if has_own(Class::Succeeded) {
            Self::Charged
        } else if is_complete && has_own(Class::Reversed) && is_refunded {
            Self::Refunded
        } else if !is_complete || !charges.iter().all(is_unpaid) {
            Self::NotKnown
        } else if has_own(Class::Open) {
            Self::Abandoned
        } else if has_own(Class::Failed) {
            Self::Declined
        } else {
            Self::NotKnown
        })
    }
}

/// The result of looking up one version of a payment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Surveyed {
    pub id: RecordId,
    pub version: Version,
    pub at: Instant,
    pub standing: Standing,
    /// The short name of its next step.
    pub next: String,
    /// Whether a plan for many payments can finish it.
    pub is_finishable: bool,
}

impl Surveyed {
    /// Describes a record by its newest look-up. Returns `None` if it has none.
    pub fn of(facts: &RecordFacts, context: &Context) -> Option<Self> {
        let step = step_of(facts, context).step;
        let record = &facts.detail.record;
        let is_final = matches!(
            step,
            Step::Adopt { .. } | Step::FinishAsFailed { .. } | Step::FinishAsReversed { .. }
        );
        Some(Self {
            id: record.id.clone(),
            version: record.version.clone(),
            at: facts.newest_evidence()?.started_at,
            standing: Standing::of(facts)?,
            next: next_step_label(&step).to_owned(),
            is_finishable: is_final && facts.requested_retry().is_none(),
        })
    }
}

/// The background look-ups of the open payments.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Survey {
    /// The results, sorted by id.
    results: Vec<Surveyed>,
}

impl Survey {
    pub fn new(mut results: Vec<Surveyed>) -> Self {
        results.sort_by(|one, other| one.id.cmp(&other.id));
        Self { results }
    }

    /// Returns the result for a record, unless the record has changed since.
    pub fn of(&self, record: &Record) -> Option<&Surveyed> {
        let position = self.results.binary_search_by(|one| one.id.cmp(&record.id));
        let found = self.results.get(position.ok()?)?;
        (found.version == record.version).then_some(found)
    }
}

/// A number of payments and their total amount.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Share {
    pub count: usize,
    pub money: Totals,
}

impl Share {
    pub fn add(&mut self, record: &Record) {
        self.count += 1;
        if let Some(money) = &record.money {
            self.money.add(money);
        }
    }
}

/// The open payments, grouped by their state at the provider.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Split {
    pub shares: BTreeMap<Standing, Share>,
    /// The number of payments that have not been looked up yet.
    pub unasked: usize,
    /// The number of payments that one plan can finish.
    pub finishable: usize,
}

impl Split {
    pub fn add(&mut self, record: &Record, result: Option<&Surveyed>) {
        match result {
            Some(result) => {
                self.shares.entry(result.standing).or_default().add(record);
                self.finishable += usize::from(result.is_finishable);
            }
            None => self.unasked += 1,
        }
    }
}

#[cfg(test)]
mod tests {
    use guard::samples::record_facts;
    use payments::samples::{found, hit, paid, stuck};

    use super::*;

    fn standing(charge: Observed, paid_by: Option<&str>) -> Standing {
        let mut detail = stuck();
        detail
            .siblings
            .extend(paid_by.map(|id| paid("pay_other", id)));
        Standing::of(&record_facts(detail, vec![found(5, vec![charge])])).unwrap()
    }

    #[test]
    fn a_charge_on_an_order_that_another_charge_paid_is_counted_apart() {
        let charge = || hit("ch_1", Class::Succeeded);
        assert_eq!(standing(charge(), None), Standing::Charged);
        assert_eq!(standing(charge(), Some("ch_1")), Standing::NotKnown);
        assert_eq!(standing(charge(), Some("ch_2")), Standing::ChargedAgain);
    }

    #[test]
    fn only_a_full_refund_counts_as_refunded() {
        let mut charge = hit("ch_1", Class::Reversed);
        charge.money.captured = Some(charge.money.amount);
        charge.money.refunded = Some(charge.money.amount);
        assert_eq!(standing(charge.clone(), None), Standing::Refunded);
        charge.money.refunded = Some(1);
        assert_eq!(standing(charge.clone(), None), Standing::NotKnown);
        charge.money.refunded = None;
        charge
            .details
            .caveats
            .push("The amount is not shown.".to_owned());
        assert_eq!(standing(charge, None), Standing::NotKnown);
    }
}
