//! The recovery table, in the order of docs/about/how-it-decides.md. The first rule that matches wins.
//!
//! A row's name and number stand for a group of related cases, so a row may occur in several rules.

use super::done::DoneRecord;
use super::facts::{Facts, failed_calibration, unreachable_provider};
use super::found::Found;
use super::own_purchase::OwnPurchase;
use super::paid_order::SecondPayment;
use super::stated::{self, Stated};
use super::{Decision, RecoveryStep, TableRow as Row, declined};
use crate::evidence::{Evidence, ObservedCharge};
use crate::record::RecordStatus;
use crate::resume::Correction;

/// Finds the row of a case, and then applies the limits that hold for every row. A limit never grants a step.
pub(super) fn decide(facts: &Facts<'_>) -> Decision {
    let done = DoneRecord::new(facts);
    let mut decision = first_matching_row(facts, done.as_ref());
    if facts.stated.is_none() {
        decision = facts.end_overdue_wait(decision);
    }
    if let Some(done) = &done {
        decision = done.allow_only_correction(decision);
    }
    let row = decision.row;

    if let Some(refusal) = facts
        .stated
        .and_then(|stated| stated.other_end(&decision.step))
    {
        return row.refuse(refusal);
    }
    if let Some(refusal) = facts.change_without_row(&decision.step) {
        return row.refuse(refusal);
    }
    // The provider's evidence may allow a step that would still not serve the customer.
    if let Some(refusal) = facts.conflict_with_rows(&decision.step) {
        return row.refuse(refusal);
    }
    // The shop may have acted on the state that a correction changes, so the team has to turn corrections on.
    if let Some(refused) = facts.unavailable_correction(&decision) {
        return refused;
    }
    // A handler trusts its event, and may do its work twice.
    if let Some(step) = facts.obstacle_to_resend(&decision.step) {
        return row.take(step);
    }
    // A worker that outlives its lease would overwrite the result.
    if decision.step.ends_payment()
        && let Some(wait) = facts.late_worker_before(&decision.step)
    {
        return Row::Leased.wait(wait);
    }
    decision
}

fn first_matching_row(facts: &Facts<'_>, done: Option<&DoneRecord<'_>>) -> Decision {
    // ---- Decided from our rows and earlier lookups ----

    // Whoever holds the lease may be calling the provider at this moment.
    if let Some(refusal) = facts.lease_of_another() {
        return Row::Leased.refuse(refusal);
    }
    // Such a status may mean "done" as well as "in progress".
    if let Some(refusal) = facts.unrecognised_status() {
        return Row::Leased.refuse(refusal);
    }
    // A person's word adds to what our rows and the provider show, and never overrules them.
    if let Some(stated) = facts.stated {
        if let Some(wait) = stated.unchecked() {
            return Row::ProviderUnreachable.wait(wait);
        }
        if let Some(refusal) = stated.objection() {
            return Row::OtherCharge.refuse(refusal);
        }
        if let Some(refusal) = facts.unfit_stated_charge(stated) {
            return Row::ChargeDiffers.refuse(refusal);
        }
    }
    facts.limit_to_status(row_by_evidence(facts, done))
}

fn row_by_evidence(facts: &Facts<'_>, done: Option<&DoneRecord<'_>>) -> Decision {
    // Only a correction changes a finished record. It needs all that marking an open payment as paid needs, so it goes
    // on through the rules below.
    if let Some(done) = done
        && !done.may_be_corrected()
    {
        if let Some(refusal) = done.discrepancy() {
            return Row::DoneButNotClear.refuse(refusal);
        }
        if let Some(step) = done.contested_or_refunding_charge() {
            return Row::DoneButNotClear.take(step);
        }
        if let Some(refusal) = done.unknown_payment() {
            return Row::DoneButNotClear.refuse(refusal);
        }
        if let Some(refusal) = done.open_payment() {
            return Row::DoneButNotClear.refuse(refusal);
        }
        if let Some(refusal) = done.paid_without_charge() {
            return Row::DoneButNotClear.refuse(refusal);
        }
        return Row::Done.take(RecoveryStep::NothingToDo);
    }
    // A charge may have been made or refunded since an old lookup.
    let lookup = match facts.usable_lookup() {
        Ok(lookup) => lookup,
        Err(why) => return Row::NoFreshLookup.take(RecoveryStep::LookUpFirst { why }),
    };
    // No response is not the same as no charge.
    if let Some(wait) = unreachable_provider(lookup) {
        return Row::ProviderUnreachable.wait(wait);
    }
    if facts.stated.is_some_and(Stated::denies_charge) {
        return stated_without_charge(facts, lookup);
    }
    // No later lookup will have more to ask.
    if let Some(refusal) = facts.nothing_to_ask(lookup) {
        return Row::AbsenceUnproven.refuse(refusal);
    }

    // ---- The provider has charges ----

    let purchase = OwnPurchase::new(facts.detail, lookup, facts.now);
    let found = Found::new(facts, lookup, &purchase);

    // Another payment has paid the order, so this one can end only when its money is back with the customer.
    if let Some(second) = found.second_payment() {
        return match second {
            SecondPayment::Kept(refusal) => Row::OrderPaidByAnother.refuse(refusal),
            SecondPayment::Refunding(wait) => Row::OrderPaidByAnother.wait(wait),
            SecondPayment::Refunded(charge) => {
                incomplete_lookup(&found, charge).unwrap_or_else(|| {
                    let charge = charge.clone();
                    Row::OrderPaidByAnother.take(RecoveryStep::FinishAsReversed { charge })
                })
            }
        };
    }
    // A charge that may be somebody else's, or is in the wrong mode, says nothing about this payment.
    if let Some(refusal) = found.foreign_charge() {
        return Row::ChargeDiffers.refuse(refusal);
    }
    // Marking the payment as paid would hide that the customer is owed a refund.
    if let Some(refusal) = found.double_charge() {
        return Row::OtherCharge.refuse(refusal);
    }
    // The customer has all the money back, so the payment ends as reversed.
    if let Some(refunded) = found.refunded_open_payment() {
        // A pending refund can still fail.
        if let Some(wait) = found.pending_refund(refunded) {
            return Row::ChargeDiffers.wait(wait);
        }
        if let Some(refusal) = facts.other_currency(refunded) {
            return Row::ChargeDiffers.refuse(refusal);
        }
        if let Some(stopped) = incomplete_lookup(&found, refunded) {
            return stopped;
        }
        if let Some(refusal) = facts.unlinked_payment_row(refunded) {
            return Row::PaidWithDoubt.refuse(refusal);
        }
        return correct(
            Row::ChargeDiffers,
            &found,
            Correction::RefundedRow,
            refunded,
        );
    }
    // Marking the payment as failed would end the alarm, and leave the order placed without its money.
    if let Some(refusal) = found.lapsed_hold() {
        return Row::ChargeDiffers.refuse(refusal);
    }

    let mut charges = found.counted();
    // Only a charge that holds exactly the payment's money can pay it.
    if let Some(refusal) = charges.own().find_map(|own| facts.money_mismatch(own)) {
        return Row::ChargeDiffers.refuse(refusal);
    }
    // A second refund would pay the customer twice.
    if let Some(wait) = found.refund_in_progress(&charges) {
        return Row::ChargeDiffers.wait(wait);
    }
    // Many shops send only the order's id. Such a charge is this payment's if no other payment can claim it.
    if found.may_stand_in(&charges) {
        if let Some(refusal) = charges
            .of_order()
            .find_map(|charge| facts.unfit_stand_in(charge))
        {
            return Row::ChargeDiffers.refuse(refusal);
        }
        charges.take_those_of_order();
    }
    // The order has a further charge that is not known to be over.
    if let Some(refusal) = found.rival_charge(&charges) {
        return Row::OtherCharge.refuse(refusal);
    }

    if let Some(paid) = charges.paid() {
        // The other attempt may still become a second charge.
        if let Some(unfinished) = charges.unfinished() {
            return Row::PaidWithDoubt.wait(found.wait_beside(paid, unfinished.charge));
        }
        if let Some(stopped) = incomplete_lookup(&found, paid) {
            return stopped;
        }
        // The order may have been changed since the charge, or the money paid back by hand.
        if let Some(refusal) = found.money_not_due(paid) {
            return Row::ChargeDiffers.refuse(refusal);
        }
        // One charge must not pay two payments.
        if let Some(refusal) = facts.stored_by_sibling(paid) {
            return Row::ChargeDiffers.refuse(refusal);
        }
        // The resume would not know which rows to write.
        if let Some(refusal) = facts.rows_missing_to_pay(paid) {
            return Row::PaidWithDoubt.refuse(refusal);
        }
        if let Some(correction) = found.correction_to_mark_paid() {
            return correct(Row::Paid, &found, correction, paid);
        }
        let charge = paid.clone();
        return Row::Paid.take(RecoveryStep::Adopt { charge });
    }

    if let Some(unfinished) = charges.unfinished() {
        // The provider keeps a checkout open indefinitely, so waiting would never end it.
        if charges.hold().is_none()
            && let Some(refusal) = found.abandoned_checkout(unfinished)
        {
            return Row::NeedsAction.refuse(refusal);
        }
        return Row::NotFinal.wait(found.wait_until_final(unfinished.charge));
    }
    if let Some(hold) = charges.hold() {
        // Once the hold has expired, the money cannot be captured.
        if let Some(refusal) = found.expiring_hold(hold) {
            return Row::NeedsAction.refuse(refusal);
        }
        return Row::NotFinal.wait(found.wait_for_capture(hold));
    }

    // Every charge of this payment that is left was declined.
    if let Some(declined) = charges.own().next() {
        if let Some(stopped) = incomplete_lookup(&found, declined) {
            return stopped;
        }
        // A later attempt may have succeeded. Only a lookup that would have shown it lets the payment fail.
        let Some(visible_at) = found.last_attempt_visible_at() else {
            return Row::Declined.refuse(declined::last_attempt_not_known(declined));
        };
        if lookup.started_at <= visible_at {
            return Row::Declined.wait(found.wait_for_later_attempt(declined, visible_at));
        }
        if let Some(refusal) = found.uncalibrated_decline(declined) {
            return Row::Declined.refuse(refusal);
        }
        // Where no lookup will ever rule out another charge, only a person can.
        if let Some(refusal) = found.will_always_miss_another(declined) {
            return Row::Declined.refuse(refusal);
        }
        if let Some(wait) = found.may_have_missed_another(declined) {
            return Row::Declined.wait(wait);
        }
        return fail_as_declined(facts, declined);
    }
    // A lookup that found charges is no proof that this payment has none.
    if let Some(refusal) = found.only_charges_of_others() {
        return Row::OtherCharge.refuse(refusal);
    }

    // ---- The provider has no charge ----

    // Our rows or an earlier lookup contradict the provider, and either may be right.
    if let Some(refusal) = facts.sign_of_a_charge(lookup) {
        return Row::KnownChargeMissing.refuse(refusal);
    }
    // A wrong key or account gives an empty response too.
    if let Some(refusal) = failed_calibration(lookup, "The provider shows no charge") {
        return Row::AbsenceUnproven.refuse(refusal);
    }
    // A request that is still on its way would make a charge after the lookup.
    let Some(last_attempt) = facts.last_possible_attempt() else {
        return Row::KeyRemembered.refuse(facts.last_attempt_not_known(lookup));
    };
    if let Some(wait) = facts.missing_proof(lookup, last_attempt) {
        return Row::AbsenceUnproven.wait(wait);
    }
    // Nothing was sent, or the order needs no money, so there is no need to wait until the key is forgotten.
    if facts.may_end_early() {
        return Row::NotCharged.take(RecoveryStep::FinishAsNotCharged);
    }
    // Both of the remaining steps depend on how long the provider remembers the key.
    let Some(forgotten_at) = facts.key_forgotten_at() else {
        return Row::NoKeyGuarantee.refuse(facts.retention_not_known());
    };
    // While the provider remembers the key, it turns a retry into the first request, and so charges at most once.
    let Some(obstacle) = facts.obstacle_to_retry(forgotten_at) else {
        if let Some(refusal) = facts.unfit_retry_command() {
            return Row::KeyRemembered.refuse(refusal);
        }
        // The service retries with the amount that it stored, even if the order has been changed since.
        if let Some(refusal) = purchase.outdated_amount() {
            return Row::KeyRemembered.refuse(refusal);
        }
        return Row::KeyRemembered.take(RecoveryStep::LetRetry);
    };
    // Until the key is forgotten, a late request with it may still become a charge.
    if let Some(wait) = facts.wait_until_key_is_forgotten(forgotten_at, &obstacle) {
        return Row::NotCharged.wait(wait);
    }
    Row::NotCharged.take(RecoveryStep::FinishAsNotCharged)
}

/// Decides about a `none`, which is refused only where money may be, or a worker may still act. It is never retried.
fn stated_without_charge(facts: &Facts<'_>, lookup: &Evidence) -> Decision {
    if let Some(refusal) = facts.own_money() {
        return Row::KnownChargeMissing.refuse(refusal);
    }
    if let Some(refusal) = facts.unread_charges(lookup) {
        return Row::AbsenceUnproven.refuse(refusal);
    }
    // The provider cannot speak for a request that is still on its way.
    let Some(last_attempt) = facts.last_attempt_before_statement() else {
        return Row::AbsenceUnproven.refuse(stated::last_attempt_not_known());
    };
    if let Some(wait) = facts.too_early_for_statement(lookup, last_attempt) {
        return Row::AbsenceUnproven.wait(wait);
    }
    match facts.only_decline(lookup) {
        Some(declined) => fail_as_declined(facts, declined),
        None => Row::NotCharged.take(RecoveryStep::FinishAsNotCharged),
    }
}

pub(super) fn allows_statement(facts: &Facts<'_>) -> bool {
    let Ok(lookup) = facts.usable_lookup() else {
        return false;
    };
    let is_nobodys =
        |charge: &ObservedCharge| charge.is_unpaid() || charge.is_matched_only_by_amount_and_time();
    facts.detail.record.status == RecordStatus::Processing
        && facts.lease_of_another().is_none()
        && facts.late_worker().is_none()
        && lookup.charges().iter().all(is_nobodys)
        && stated_without_charge(facts, lookup).step.ends_payment()
}

fn fail_as_declined(facts: &Facts<'_>, declined: &ObservedCharge) -> Decision {
    if let Some(refusal) = facts.rows_missing_to_fail(declined) {
        return Row::PaidWithDoubt.refuse(refusal);
    }
    let (charge, reason) = (declined.clone(), declined.raw.clone());
    Row::Declined.take(RecoveryStep::FinishAsFailed { charge, reason })
}

/// Stops a payment from ending with `charge` if the lookup may not show all of its charges.
fn incomplete_lookup(found: &Found<'_>, charge: &ObservedCharge) -> Option<Decision> {
    if let Some(wait) = found.unanswered_request(charge) {
        return Some(Row::ProviderUnreachable.wait(wait));
    }
    if let Some(refusal) = found.vanished_charge(charge) {
        return Some(Row::OtherCharge.refuse(refusal));
    }
    if let Some(refusal) = found.stored_charge_not_shown(charge) {
        return Some(Row::KnownChargeMissing.refuse(refusal));
    }
    None
}

/// Takes a correction, unless something shows that the old state is meant.
fn correct(
    row: Row,
    found: &Found<'_>,
    correction: Correction,
    charge: &ObservedCharge,
) -> Decision {
    if let Some(refusal) = found.obstacle_to_correction(correction, charge) {
        return row.refuse(refusal);
    }
    let charge = charge.clone();
    row.take(RecoveryStep::Correct { correction, charge })
}
