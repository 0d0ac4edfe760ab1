//! Decides the next step for one operation, from its rows and the provider's lookups.
//!
//! A [`Case`] holds all the inputs. `table.rs` is the recovery table of docs/about/how-it-decides.md, and the place
//! to begin reading. The other files hold the conditions that it names, each with the words of its result.

mod absent;
mod amountless;
mod charge_match;
mod client_retry;
mod correcting;
mod declined;
mod done;
mod facts;
mod found;
mod not_found;
mod other_attempts;
mod overdue;
mod own_purchase;
mod paid;
mod paid_order;
mod resending;
mod row;
mod served;
mod stated;
mod table;

use serde::{Deserialize, Serialize};

use crate::application::FinishViaAppInstruction;
use crate::environment::Environment;
use crate::evidence::reported::{ReportedChargeChange, apply_webhook_and_settlement_changes};
use crate::evidence::{Evidence, ObservedCharge};
use crate::ids::{EvidenceId, Holder};
use crate::policy::{Policy, ProviderGuarantees};
use crate::record::RecordDetail;
use crate::refusal::StepRefusal;
use crate::resume::{Correction, NamedStep};
use crate::time::Instant;
use facts::{Facts, Proof};

pub use client_retry::ClientRetry;
pub use not_found::{NoChargeVerdict, evaluate_no_charge_proof};
pub use other_attempts::is_dead_beside_paid_order;
pub use overdue::explain_unprovable_charge_absence;
pub use row::TableRow;

const MANUAL_RECONCILIATION_ADVICE: &str =
    "Escalate the record: someone has to compare our database with the provider's data.";
const ESCALATION_ADVICE: &str = "Escalate the record and describe what you found.";

/// Everything that a decision depends on. What is not known never leads to a change.
#[derive(Debug, Clone, Copy)]
pub struct Case<'a> {
    /// The record, with the team's mapping and the rows that were read.
    pub detail: &'a RecordDetail,
    /// The lookups of this operation, in any order.
    pub lookups: &'a [Evidence],
    /// The refunds and disputes that events and settlement reports show.
    pub reported: &'a [ReportedChargeChange],
    /// The step that the operator has asked for by name.
    pub requested: Option<NamedStep>,
    /// Who would act. Only a lease of somebody else stands in the way.
    pub caller: &'a Holder,
    pub policy: &'a Policy,
    pub guarantees: ProviderGuarantees,
    /// The time by the database's clock.
    pub now: Instant,
}

impl Case<'_> {
    pub fn decide(self) -> Decision {
        let lookups = self.lookups_with_stated_charge();
        let lookups = apply_webhook_and_settlement_changes(&lookups, self.reported);
        table::decide(&Facts::new(self, &lookups, Proof::Required))
    }

    /// Also refuses a charge whose mode the database would reject in this environment. Tickets and plans both decide
    /// here, so that a ticket advises no resume that a plan would refuse.
    pub fn decide_in(self, environment: &Environment) -> Decision {
        let decision = self.decide();
        let Some(charge) = decision.step.charge() else {
            return decision;
        };
        match charge_match::wrong_mode_for(environment, &self.detail.mapping, charge) {
            Some(refusal) => decision.row.refuse(refusal),
            None => decision,
        }
    }

    /// Returns the decision that follows if a second lookup confirms an empty one, so that nobody waits for a proof
    /// that leads nowhere. No change can rest on this, because a plan needs [`Self::proof_of_no_charge`].
    pub fn decide_once_proven(self) -> Decision {
        let lookups = self.lookups_with_stated_charge();
        table::decide(&Facts::new(self, &lookups, Proof::Assumed))
    }

    /// Whether the provider shows no money of this payment or its order, and a statement could end it now.
    pub fn allows_statement(self) -> bool {
        table::allows_statement(&Facts::new(self, self.lookups, Proof::Required))
    }

    /// Returns `None` while nothing is proven, or if the lookups of the proof are not stored.
    pub fn proof_of_no_charge(self) -> Option<NoChargeProof> {
        let facts = Facts::new(self, self.lookups, Proof::Required);
        match facts.no_charge_since(facts.last_possible_attempt()?) {
            NoChargeVerdict::Proven { first, latest } => Some(NoChargeProof {
                first: first.id?,
                latest: latest.id?,
            }),
            NoChargeVerdict::NotYet { .. } => None,
        }
    }
}

/// A recovery step, and the row of the recovery table that chose it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decision {
    pub row: TableRow,
    pub step: RecoveryStep,
    /// The correction that the step would be if corrections were turned on. The step is then a refusal.
    pub withheld: Option<Correction>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecoveryStep {
    Refuse(StepRefusal),
    /// No action is needed, because our database stores the payment's outcome and the provider does not contradict it.
    NothingToDo,
    /// The payment must be looked up at the provider before a recovery step can be chosen.
    LookUpFirst {
        why: String,
    },
    /// Nothing can be concluded yet. The payment has to be looked up again later.
    Wait {
        why: String,
        /// The earliest time at which another lookup is useful.
        look_again: Instant,
    },
    /// Mark the payment as paid with this existing charge. No new charge is made.
    Adopt {
        charge: ObservedCharge,
    },
    /// Mark the payment as failed, because the provider declined it.
    FinishAsFailed {
        charge: ObservedCharge,
        reason: String,
    },
    /// The payment is marked as failed and keeps its provider id, because its charge was refunded and another payment
    /// paid the order.
    FinishAsReversed {
        charge: ObservedCharge,
    },
    /// Let the service retry with the same idempotency key, because there is no charge and the provider still remembers
    /// that key.
    #[serde(rename = "HandBack")]
    LetRetry,
    /// Mark the payment as not charged and keep the proof: there is no charge, and the provider key
    /// has expired, the record was never sent, or another payment has paid its order.
    FinishAsNotCharged,
    /// Correct the payment or its order with this charge. No new charge is made.
    Correct {
        correction: Correction,
        charge: ObservedCharge,
    },
}

/// The ids of two stored provider lookups that together prove that a payment has no charge.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoChargeProof {
    pub first: EvidenceId,
    pub latest: EvidenceId,
}

impl RecoveryStep {
    /// Whether the step records a charge as the payment of its order.
    pub fn marks_paid(&self) -> bool {
        matches!(self, Self::Adopt { .. })
            || matches!(self, Self::Correct { correction, .. } if correction.marks_paid())
    }

    /// Whether the step gives the payment a final state.
    pub fn ends_payment(&self) -> bool {
        self.charge().is_some() || *self == Self::FinishAsNotCharged
    }

    /// Returns the charge with which the step ends the payment.
    pub fn charge(&self) -> Option<&ObservedCharge> {
        match self {
            Self::Adopt { charge }
            | Self::FinishAsFailed { charge, .. }
            | Self::FinishAsReversed { charge }
            | Self::Correct { charge, .. } => Some(charge),
            Self::Refuse(_)
            | Self::NothingToDo
            | Self::LookUpFirst { .. }
            | Self::Wait { .. }
            | Self::LetRetry
            | Self::FinishAsNotCharged => None,
        }
    }

    /// Returns what the team's application has to do for this step, if anything.
    pub fn instruction(
        &self,
        detail: &RecordDetail,
        requested: Option<NamedStep>,
    ) -> Option<FinishViaAppInstruction> {
        if self.marks_paid() {
            return FinishViaAppInstruction::for_recording_charge(
                detail,
                self.charge()?,
                requested,
            );
        }
        if self.ends_payment() {
            return FinishViaAppInstruction::for_failing_payment(detail);
        }
        None
    }
}

/// Why nothing can be concluded yet, and the earliest time at which another lookup is useful.
struct Wait {
    why: String,
    look_again: Instant,
}

impl From<Wait> for RecoveryStep {
    fn from(Wait { why, look_again }: Wait) -> Self {
        Self::Wait { why, look_again }
    }
}

impl TableRow {
    fn take(self, step: RecoveryStep) -> Decision {
        Decision {
            row: self,
            step,
            withheld: None,
        }
    }

    fn refuse(self, refusal: StepRefusal) -> Decision {
        self.take(RecoveryStep::Refuse(refusal))
    }

    fn wait(self, wait: Wait) -> Decision {
        self.take(wait.into())
    }
}

fn escalate(why: impl Into<String>) -> StepRefusal {
    StepRefusal::new(why, ESCALATION_ADVICE)
}

fn compare_by_hand(why: impl Into<String>) -> StepRefusal {
    StepRefusal::new(why, MANUAL_RECONCILIATION_ADVICE)
}
