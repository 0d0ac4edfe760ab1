//! The conditions for a payment about which a person has made a statement, and the refusals that ask for one.
//!
//! The [pool](crate::pool) has compared the statement with the charges that no row records. What is left is the payment's
//! own rows and its own lookups. A stated charge then goes on through every other rule of the table.

use std::borrow::Cow;

use super::facts::{Facts, PROVIDER_RETRY_DELAY, failed_calibration};
use super::not_found::is_strongly_consistent_not_found;
use super::{Case, RecoveryStep, Wait, escalate};
use crate::balance::ChargeOwner;
use crate::evidence::{
    AbsenceCertainty, ChargeStatusClass, CheckedStatement, Evidence, LookUpCalibrationResult,
    LookupOutcome, ObservedCharge, OrderChargeSearchCoverage,
};
use crate::payment::PaymentStatus;
use crate::record::{Record, RecordStatus, RecoveryPoint};
use crate::refusal::StepRefusal;
use crate::time::{self, Instant};

const CHECK_STATEMENT_ADVICE: &str =
    "Check the payment at the provider again, and correct the statement or escalate the record.";

/// The statement that the newest lookup carries.
#[derive(Clone, Copy)]
pub(super) struct Stated<'a> {
    checked: &'a CheckedStatement,
    /// That lookup without the stated charge, so that it has only what the provider says by itself.
    own_answer: &'a Evidence,
}

impl<'a> Stated<'a> {
    /// A statement counts as long as its lookup does, and no longer once the rows agree with it.
    pub fn of(case: Case<'a>) -> Option<Self> {
        let own_answer = Evidence::newest(case.lookups)?;
        let checked = own_answer.statement()?;
        let is_outdated =
            time::age(own_answer.started_at, case.now) > case.policy.evidence_freshness;
        if is_outdated || is_recorded(checked, &case.detail.record) {
            return None;
        }
        Some(Self {
            checked,
            own_answer,
        })
    }

    pub fn denies_charge(self) -> bool {
        self.checked.statement.denies_charge()
    }

    pub fn unchecked(self) -> Option<Wait> {
        let why = self.checked.failure.as_ref()?;
        Some(Wait {
            why: format!("The statement could not be checked ({why})."),
            look_again: PROVIDER_RETRY_DELAY.after(self.own_answer.started_at),
        })
    }

    pub fn objection(self) -> Option<StepRefusal> {
        let objection = self.checked.objection.as_ref()?;
        Some(StepRefusal::new("The statement cannot be used.", objection))
    }

    /// Refuses every end but "paid" for a stated charge, which is all that the approver is asked to believe.
    pub fn other_end(self, step: &RecoveryStep) -> Option<StepRefusal> {
        let id = self.checked.statement.charge()?;
        (step.ends_payment() && !step.marks_paid()).then(|| {
            escalate(format!(
                "{id} does not hold this payment's money, so the payment is not marked as paid."
            ))
        })
    }
}

fn is_recorded(checked: &CheckedStatement, record: &Record) -> bool {
    if record.status != RecordStatus::Done {
        return false;
    }
    let has_failed = record.payment_status == Some(PaymentStatus::Failed);
    match (checked.statement.charge(), &record.provider_ref) {
        (None, _) => record.payment_status != Some(PaymentStatus::Succeeded),
        (Some(_), None) => !has_failed,
        (Some(id), Some(stored)) => {
            let mut charge = checked.charge.iter();
            !has_failed && (id == stored || charge.any(|charge| charge.is_known_by_id(stored)))
        }
    }
}

impl<'a> Case<'a> {
    pub(super) fn lookups_with_stated_charge(self) -> Cow<'a, [Evidence]> {
        let Some(stated) = Stated::of(self) else {
            return Cow::Borrowed(self.lookups);
        };
        let mut lookups = self.lookups.to_vec();
        for (original, copy) in self.lookups.iter().zip(&mut lookups) {
            if std::ptr::eq(original, stated.own_answer) {
                copy.tie_stated_charge();
            }
        }
        Cow::Owned(lookups)
    }
}

impl Facts<'_> {
    fn is_own(&self, charge: &ObservedCharge) -> bool {
        matches!(
            charge.determine_charge_owner(self.detail),
            ChargeOwner::ThisPayment | ChargeOwner::Contested { .. }
        )
    }

    /// Refuses a stated charge that our row or the provider's own answer contradicts.
    pub(super) fn unfit_stated_charge(&self, stated: Stated<'_>) -> Option<StepRefusal> {
        let id = stated.checked.statement.charge()?;
        let provider = &stated.own_answer.provider;
        let Some(charge) = &stated.checked.charge else {
            return Some(wrong_statement(format!("{provider} has no charge {id}.")));
        };
        if let Some(stored) = &self.detail.record.provider_ref
            && !charge.is_known_by_id(stored)
        {
            return Some(wrong_statement(format!(
                "Our database stores charge {stored} for this payment."
            )));
        }
        if is_strongly_consistent_not_found(stated.own_answer) {
            return Some(wrong_statement(format!(
                "{provider} was searched completely, and has no charge for this payment."
            )));
        }
        let is_other = |shown: &&ObservedCharge| {
            shown.class != ChargeStatusClass::Failed
                && !shown.is_same_charge_as(charge)
                && self.is_own(shown)
        };
        if let Some(own) = stated.own_answer.charges().iter().find(is_other) {
            let name = &own.provider_ref;
            return Some(wrong_statement(format!(
                "{provider} shows {name} as this payment's charge, and not {id}."
            )));
        }
        if let (Some(ours), Some(theirs)) = (&self.detail.provider_key, &charge.provider_key)
            && ours != theirs
            && !theirs.as_str().is_empty()
        {
            return Some(wrong_statement(format!(
                "{id} was made with the key {theirs}, and this payment sends {ours}."
            )));
        }
        if charge.class == ChargeStatusClass::Failed {
            return Some(StepRefusal::new(
                format!(
                    "{id} was declined, which does not show that the payment has no other charge."
                ),
                "If the provider confirms that it took no money for this payment, state none.",
            ));
        }
        charge.details.lacks_amount.then(|| {
            escalate(format!(
                "{provider} does not show the amount of {id}, so nothing but the statement would tie it to this payment."
            ))
        })
    }

    /// Refuses a `none` for a payment that has a charge with money, or whose rows say so.
    pub(super) fn own_money(&self) -> Option<StepRefusal> {
        let record = &self.detail.record;
        if record.payment_status == Some(PaymentStatus::Succeeded) {
            return Some(wrong_statement("Our database has this payment as paid."));
        }
        if record.recovery_point == Some(RecoveryPoint::Charged) {
            return Some(wrong_statement(
                "The record says that the payment was charged.",
            ));
        }
        let mut lookups = self.lookups.iter();
        if let Some(objection) = lookups.find_map(Evidence::describe_operator_objection) {
            return Some(escalate(objection));
        }
        // Only the newest reading of a charge counts, because a pending one may have failed since.
        let mut ended: Vec<&ObservedCharge> = Vec::new();
        for sighting in self.sightings() {
            let charge = sighting.charge;
            if charge.is_unpaid() {
                ended.push(charge);
            } else if self.is_own(charge) && !ended.iter().any(|one| one.is_same_charge_as(charge))
            {
                return Some(StepRefusal::new(
                    format!(
                        "The statement cannot be used. The lookup at {} found {} ({}, {}) for this payment.",
                        self.format_time(sighting.lookup.started_at),
                        charge.provider_ref,
                        charge.class,
                        charge.money()
                    ),
                    "Plan the payment again without a statement.",
                ));
            }
        }
        None
    }

    /// Refuses a `none` while the provider could show more than this lookup has read.
    pub(super) fn unread_charges(&self, lookup: &Evidence) -> Option<StepRefusal> {
        let refuse = |why: &str| {
            Some(StepRefusal::new(
                format!(
                    "{} may have a charge that was not read: {}.",
                    lookup.provider,
                    why.trim_end_matches('.')
                ),
                "State it again once a lookup is complete.",
            ))
        };
        let coverage = lookup.order_charge_search_coverage();
        if let Some(OrderChargeSearchCoverage::Incomplete { why }) = coverage {
            return refuse(why);
        }
        if lookup.had_nothing_to_ask() {
            return None;
        }
        // With the right key or account, the provider might show the charge.
        if let Some(refusal) = failed_calibration(lookup, "The provider shows no charge") {
            return Some(refusal);
        }
        if let Some(why) = lookup.failure() {
            return refuse(&why);
        }
        let has_stored_id = self.detail.record.provider_ref.is_some();
        if has_stored_id
            && lookup.charges().is_empty()
            && lookup.provider_calibration_result() == Some(LookUpCalibrationResult::NoPaidRows)
        {
            return refuse(LookUpCalibrationResult::NoPaidRows.describe());
        }
        let is_all_there_is = has_stored_id
            || lookup.why_never_complete().is_some()
            || self.guarantees.escalate_after.is_some()
            || matches!(coverage, Some(OrderChargeSearchCoverage::Complete(_)));
        match &lookup.outcome {
            LookupOutcome::NotFound {
                absence: AbsenceCertainty::MayHaveMissed,
                why,
            } if !is_all_there_is => refuse(why),
            LookupOutcome::NotFound { .. }
            | LookupOutcome::Found { .. }
            | LookupOutcome::Unreachable { .. } => None,
        }
    }

    /// Returns a decline to fail the payment with, if the provider shows nothing but the payment's own final declines.
    pub(super) fn only_decline<'l>(&self, lookup: &'l Evidence) -> Option<&'l ObservedCharge> {
        let is_own_decline = |charge: &ObservedCharge| {
            charge.class == ChargeStatusClass::Failed
                && charge.determine_charge_owner(self.detail) == ChargeOwner::ThisPayment
        };
        let charges = lookup.charges();
        if !charges.iter().all(is_own_decline) {
            return None;
        }
        match &self.detail.record.provider_ref {
            Some(stored) => charges.iter().find(|charge| charge.is_known_by_id(stored)),
            None => charges.first(),
        }
    }

    /// Like [`Self::last_possible_attempt`], but also without a provider key. That key makes a late call harmless to a
    /// retry, and no statement leads to one.
    pub(super) fn last_attempt_before_statement(&self) -> Option<Instant> {
        if let Some(last) = self.last_possible_attempt() {
            return Some(last);
        }
        let sent_by = self
            .detail
            .last_send_after(self.policy)?
            .after(self.detail.record.created_at);
        Some(sent_by.max(self.detail.last_attempt_at.unwrap_or(sent_by)))
    }

    pub(super) fn too_early_for_statement(
        &self,
        lookup: &Evidence,
        last_attempt: Instant,
    ) -> Option<Wait> {
        let visible_at = self.visible_at(last_attempt);
        if lookup.started_at > visible_at {
            return None;
        }
        Some(Wait {
            why: format!(
                "A charge may still appear until {}. Have the provider confirm after that time that there is none.",
                self.format_time(visible_at)
            ),
            look_again: visible_at,
        })
    }

    /// Refuses because only a person can find the answer, and names everything that her statement will need.
    pub(super) fn ask_for_statement(&self, why: impl Into<String>) -> StepRefusal {
        let mut way_out = "Find the payment in the provider's portal, and state its charge, or that there is none, \
            with unstuck resume --stated FILE."
            .to_owned();
        if self.last_attempt_before_statement().is_none() {
            way_out.push_str(" Stating none also needs last_send_after in [policy].");
        }
        StepRefusal::new(why, way_out).asking_for_statement()
    }

    pub(super) fn nothing_to_ask(&self, lookup: &Evidence) -> Option<StepRefusal> {
        if !lookup.had_nothing_to_ask() {
            return None;
        }
        Some(self.ask_for_statement(format!(
            "{} cannot be asked by any id that our rows have, so the outcome is NOT KNOWN, and waiting will not change that.",
            lookup.provider
        )))
    }
}

pub(super) fn last_attempt_not_known() -> StepRefusal {
    StepRefusal::new(
        "Our database does not show how late this payment may still be sent, so a charge could follow the statement.",
        "Set last_send_after in [policy], and run unstuck install --apply. Then restart open consoles, and state it again.",
    )
}

fn wrong_statement(why: impl std::fmt::Display) -> StepRefusal {
    StepRefusal::new(
        format!("The statement cannot be used. {why}"),
        CHECK_STATEMENT_ADVICE,
    )
}
