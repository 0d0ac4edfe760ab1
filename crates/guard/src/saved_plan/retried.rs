//! The result of `[finish] retry_command`. Its exit status proves nothing, so the rows and a further lookup decide.

use super::{PlanStepResult, PlanStepStatus, VerifiedPlanStepOutcome};
use crate::plan_line::{PlanEffectVerification, PlanLine};
use crate::record_history::RecordWithHistory;
use payments::application::RecordedPaidState;
use payments::balance::{Balance, ChargeOwner};
use payments::evidence::{Evidence, LookupOutcome, ObservedCharge};
use payments::finding::FindingKind;
use payments::record::{Record, RecordDetail, RecordStatus};
use payments::terms::OrderPaymentModel;
use payments::time::format_time_dated_unless_today;

/// What a retry has shown about the command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RetryEffect {
    /// The provider shows an attempt, whatever its state, so the command works.
    Seen,
    /// The service went on with a key that it had sent before, and got no charge. The provider may have replayed the
    /// error that it stored for the key, so this says nothing about the other records.
    Inconclusive,
    Missing,
}

const REPLAY_EXPLANATION: &str = "Your service did go on with the key. A provider that has stored an error for a key, such as a 500, \
    replays it until it forgets the key.";

impl VerifiedPlanStepOutcome {
    pub(super) fn of_retried_rows(command: &PlanLine, after: &RecordWithHistory) -> Self {
        let paid = RecordedPaidState::from_record_detail(&after.detail);
        if after.detail.record.status == RecordStatus::Done {
            return match paid {
                RecordedPaidState::PaymentAndOrder | RecordedPaidState::PaymentAlone => {
                    Self::Done("your service has finished the payment as paid".to_owned())
                }
                RecordedPaidState::PaymentNotPaid => {
                    Self::Done("your service has finished the payment as failed".to_owned())
                }
                RecordedPaidState::OrderNotPaid => {
                    Self::WaitingForService(paid.describe().to_owned())
                }
            };
        }
        let next = match after.open_resume_request() {
            Some(request) => format!(
                "Your service has until {} to finish it.",
                format_time_dated_unless_today(request.not_after, after.at)
            ),
            None => "A further retry needs a new proof and a new plan.".to_owned(),
        };
        match command.verify_effect(after) {
            PlanEffectVerification::Yes(end) => {
                Self::WaitingForService(format!("The record is still open, although {end}. {next}"))
            }
            PlanEffectVerification::No(end) => {
                Self::CommandFailed(format!("The record is still open, and {end}. {next}"))
            }
            PlanEffectVerification::NotKnown(why) => Self::NotKnown(why),
        }
    }
}

impl PlanStepResult {
    /// Corrects what the rows say about a retry by a lookup that was made after its command.
    pub fn count_charges(&mut self, after: &RecordWithHistory, lookup: &Evidence) -> RetryEffect {
        let detail = &after.detail;
        let balance = Balance::of_operation(detail, lookup, after.at);
        let (unpaid, taken): (Vec<_>, Vec<_>) = lookup
            .charges()
            .iter()
            .filter(|charge| may_be_of_retry(charge, detail))
            .partition(|charge| charge.is_unpaid());
        let is_done = self.status == PlanStepStatus::Done;
        let is_paid = RecordedPaidState::from_record_detail(detail).is_recorded_as_paid();
        let is_declined = unpaid.iter().any(|charge| charge.is_declined());
        let (status, found) = match (taken.as_slice(), &lookup.outcome) {
            _ if taken.len() > 1 || balance.has(FindingKind::ChargedTwice) => (
                PlanStepStatus::Contradicted,
                "The order now has TWO CHARGES. Check that retry_command sends the same provider key, and run unstuck triage.".to_owned(),
            ),
            (_, LookupOutcome::Unreachable { why, .. } | LookupOutcome::Found { unanswered: Some(why), .. }) => {
                (PlanStepStatus::NotKnown, format!("Its charges could not be counted: {why}."))
            }
            ([charge, ..], _) if is_done && !is_paid => (PlanStepStatus::Contradicted, format!("But {} is {}.", charge.provider_ref, charge.class)),
            ([charge, ..], _) => (self.status, format!("It has one charge, {} ({}, {}).", charge.provider_ref, charge.class, charge.money())),
            ([], _) if is_paid => (PlanStepStatus::NotKnown, "But the provider shows no charge for it.".to_owned()),
            ([], _) if is_declined => (self.status, "The provider declined it.".to_owned()),
            ([], _) => (self.status, "The provider shows no charge so far.".to_owned()),
        };
        *self = Self::new(status, format!("{} {found}", self.detail));
        if taken.is_empty() && unpaid.is_empty() {
            return RetryEffect::Missing;
        }
        // A command may well fail because a debit is not final yet.
        if self.status == PlanStepStatus::CommandFailed {
            self.status = PlanStepStatus::StillOpen;
        }
        RetryEffect::Seen
    }

    /// Judges a lookup that was made after `fail_command`. Returns `None` if it shows no money that `before` did not know of.
    pub fn against_failure(before: &RecordWithHistory, lookup: &Evidence) -> Option<Self> {
        let known = before.evidence.iter().flat_map(Evidence::charges);
        let known: Vec<_> = known.filter(|charge| !charge.is_unpaid()).collect();
        let is_new = |charge: &&ObservedCharge| {
            charge.holds_money()
                && charge.determine_charge_owner(&before.detail) == ChargeOwner::ThisPayment
                && !known
                    .iter()
                    .any(|old| old.is_known_by_id(&charge.provider_ref))
        };
        if let Some(charge) = lookup.charges().iter().find(is_new) {
            return Some(Self::new(
                PlanStepStatus::Contradicted,
                format!(
                    "Your command has failed the payment, but {} is {} now. Run unstuck triage.",
                    charge.provider_ref, charge.class
                ),
            ));
        }
        let why = lookup.failure().filter(|_| !lookup.had_nothing_to_ask())?;
        Some(Self::unchecked_failure(&why))
    }

    pub fn unchecked_failure(why: &str) -> Self {
        Self::new(
            PlanStepStatus::NotKnown,
            format!(
                "Your command has failed the payment, and the provider could not be asked again: {}.",
                why.trim_end_matches('.')
            ),
        )
    }

    /// Judges a retry of which the provider shows nothing, by what it did to the rows.
    pub fn explain_missing_charge(
        &mut self,
        before: &Record,
        after: &RecordWithHistory,
    ) -> RetryEffect {
        let record = &after.detail.record;
        let is_open = matches!(
            self.status,
            PlanStepStatus::WaitingForService | PlanStepStatus::CommandFailed
        );
        if !is_open || before.seems_unsent() || record.version == before.version {
            return RetryEffect::Missing;
        }
        if self.status == PlanStepStatus::CommandFailed || !record.lease.is_live(after.at) {
            self.status = PlanStepStatus::StillOpen;
        }
        self.detail = format!("{} {REPLAY_EXPLANATION}", self.detail);
        RetryEffect::Inconclusive
    }
}

/// An order that is paid once held no money before its retry, so any that it holds now counts.
fn may_be_of_retry(charge: &ObservedCharge, detail: &RecordDetail) -> bool {
    match charge.determine_charge_owner(detail) {
        ChargeOwner::ThisPayment => true,
        ChargeOwner::ThisOrder => {
            detail.mapping.orders == OrderPaymentModel::PaidOnce && charge.holds_money()
        }
        ChargeOwner::Another { .. } | ChargeOwner::Contested { .. } | ChargeOwner::Unnamed => false,
    }
}
