//! The conditions for a payment about which a person has made a statement, and the refusals that ask for one.
//!
//! Only the tie between a charge and its payment, or the absence of a charge, is taken on trust. A stated charge goes on
//! through every other rule of the table.

use std::borrow::Cow;

use super::facts::{Facts, PROVIDER_RETRY_DELAY};
use super::not_found::is_strongly_consistent_not_found;
use super::{Case, Decision, RecoveryStep, TableRow, Wait, escalate};
use crate::balance::ChargeOwner;
use crate::evidence::{ChargeStatusClass, CheckedStatement, Evidence, ObservedCharge, Statement};
use crate::payment::PaymentStatus;
use crate::record::{Record, RecordStatus};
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
        self.checked.statement == Statement::NoCharge
    }

    pub fn unchecked(self) -> Option<Wait> {
        let why = self.checked.failure.as_ref()?;
        Some(Wait {
            why: format!("The statement could not be checked ({why})."),
            look_again: PROVIDER_RETRY_DELAY.after(self.own_answer.started_at),
        })
    }

    pub fn objection(self) -> Option<StepRefusal> {
        self.checked.objection.as_ref().map(wrong_statement)
    }
}

fn is_recorded(checked: &CheckedStatement, record: &Record) -> bool {
    if record.status != RecordStatus::Done {
        return false;
    }
    let has_failed = record.payment_status == Some(PaymentStatus::Failed);
    match (&checked.statement, &record.provider_ref) {
        (Statement::NoCharge, _) => record.payment_status != Some(PaymentStatus::Succeeded),
        (Statement::Charge(_), None) => !has_failed,
        (Statement::Charge(id), Some(stored)) => {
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
    /// Refuses a statement that our rows contradict.
    pub(super) fn rows_against(&self, stated: Stated<'_>) -> Option<StepRefusal> {
        let record = &self.detail.record;
        let is_paid = record.payment_status == Some(PaymentStatus::Succeeded);
        // A decline took no money, so it agrees with "none".
        let agreeing = if stated.denies_charge() && self.has_only_declines(stated.own_answer) {
            stated.own_answer.charges()
        } else {
            stated.checked.charge.as_slice()
        };
        match &record.provider_ref {
            Some(stored) if !agreeing.iter().any(|charge| charge.is_known_by_id(stored)) => {
                Some(wrong_statement(format!(
                    "Our database stores charge {stored} for this payment."
                )))
            }
            Some(_) | None if is_paid && stated.denies_charge() => {
                Some(wrong_statement("Our database has this payment as paid."))
            }
            Some(_) | None => None,
        }
    }

    /// Whether the provider shows charges, and each is this payment's own and was declined for good.
    pub(super) fn has_only_declines(&self, lookup: &Evidence) -> bool {
        let is_own_decline = |charge: &ObservedCharge| {
            charge.class == ChargeStatusClass::Failed
                && charge.determine_charge_owner(self.detail) == ChargeOwner::ThisPayment
        };
        !lookup.charges().is_empty() && lookup.charges().iter().all(is_own_decline)
    }

    /// Refuses a stated charge that the provider's own answer contradicts, or that cannot have been made for this payment.
    pub(super) fn unfit_stated_charge(&self, stated: Stated<'_>) -> Option<StepRefusal> {
        let id = stated.checked.statement.charge()?;
        let provider = &stated.own_answer.provider;
        let Some(charge) = &stated.checked.charge else {
            return Some(wrong_statement(format!("{provider} has no charge {id}.")));
        };
        if is_strongly_consistent_not_found(stated.own_answer) {
            return Some(wrong_statement(format!(
                "{provider} was searched completely, and has no charge for this payment."
            )));
        }
        if let Some(own) = self.other_charge_of_payment(stated, charge) {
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
        if charge.details.lacks_amount {
            return Some(escalate(format!(
                "{provider} does not show the amount of {id}, so nothing but the statement would tie it to this payment."
            )));
        }
        self.made_at_another_time(charge)
    }

    fn other_charge_of_payment<'s>(
        &self,
        stated: Stated<'s>,
        charge: &ObservedCharge,
    ) -> Option<&'s ObservedCharge> {
        stated.own_answer.charges().iter().find(|shown| {
            shown.class != ChargeStatusClass::Failed
                && !shown.is_same_charge_as(charge)
                && shown.determine_charge_owner(self.detail) == ChargeOwner::ThisPayment
        })
    }

    fn made_at_another_time(&self, charge: &ObservedCharge) -> Option<StepRefusal> {
        let name = &charge.provider_ref;
        let Some(made_at) = charge.created_at.or(charge.details.paid_at) else {
            // A charge that names this payment was made for no older one.
            if charge.reference.is_some() && charge.reference == self.detail.record.payment {
                return None;
            }
            return Some(StepRefusal::new(
                format!("It is NOT KNOWN when {name} was made, so it may be an older purchase's."),
                "Map `created` or `reference` under [fields] in the provider's adapter, or escalate the record.",
            ));
        };
        let period = self.detail.charge_period(self.policy, &self.guarantees);
        if period.includes(made_at) {
            return None;
        }
        Some(wrong_statement(format!(
            "{name} was made at {}, but this payment can only have been charged between {} and {}.",
            self.format_time(made_at),
            self.format_time(period.from),
            self.format_time(period.to)
        )))
    }

    /// Lets a stated charge do nothing but mark the payment as paid. Above all, no refund is advised on a person's word.
    pub(super) fn limit_to_statement(&self, decision: Decision) -> Decision {
        let Some(id) = self
            .stated
            .and_then(|stated| stated.checked.statement.charge())
        else {
            return decision;
        };
        let is_about_money = matches!(
            decision.row,
            TableRow::DoneButNotClear
                | TableRow::OrderPaidByAnother
                | TableRow::ChargeDiffers
                | TableRow::OtherCharge
        );
        match &decision.step {
            RecoveryStep::Refuse(refusal) if is_about_money => {
                decision.row.refuse(wrong_statement(&refusal.why))
            }
            RecoveryStep::Refuse(_)
            | RecoveryStep::Wait { .. }
            | RecoveryStep::LookUpFirst { .. } => decision,
            step if step.marks_paid() => decision,
            RecoveryStep::NothingToDo
            | RecoveryStep::Adopt { .. }
            | RecoveryStep::FinishAsFailed { .. }
            | RecoveryStep::FinishAsReversed { .. }
            | RecoveryStep::LetRetry
            | RecoveryStep::FinishAsNotCharged
            | RecoveryStep::Correct { .. } => TableRow::ChargeDiffers.refuse(escalate(format!(
                "{id} does not hold this payment's money, so the payment is not marked as paid."
            ))),
        }
    }

    /// Refuses a stated "none" for a payment that will end without it.
    pub(super) fn provable_absence(&self, lookup: &Evidence) -> Option<StepRefusal> {
        let is_provable = is_strongly_consistent_not_found(lookup)
            && self.last_possible_attempt().is_some()
            && self.key_forgotten_at().is_some();
        is_provable.then(|| {
            StepRefusal::new(
                format!(
                    "{} can prove that there is no charge, so no statement is needed.",
                    lookup.provider
                ),
                "End the payment with unstuck resume --all --step not_charged --act.",
            )
        })
    }

    /// Like [`Self::last_possible_attempt`], but also without a provider key. That key makes a late call harmless to a
    /// retry, and no statement leads to one.
    pub(super) fn last_attempt_before_statement(&self) -> Option<Instant> {
        if let Some(last) = self.last_possible_attempt() {
            return Some(last);
        }
        let sent_by = self
            .policy
            .last_send_after?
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
        if self.detail.record.provider_ref.is_some() {
            return StepRefusal::new(
                why,
                "Check the payment in the provider's dashboard, and escalate the record.",
            );
        }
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

/// Refuses a stated "none" beside a charge that is, or may be, the payment's.
pub(super) fn charge_against_none(lookup: &Evidence) -> Option<StepRefusal> {
    let charge = lookup.charges().first()?;
    Some(wrong_statement(format!(
        "{} shows {} ({}, {}), which may be this payment's.",
        lookup.provider,
        charge.provider_ref,
        charge.class,
        charge.money()
    )))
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
