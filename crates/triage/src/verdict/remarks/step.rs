//! Says what has to happen next. The recovery table has chosen each payment's step, and the balance names a refund.
//! Only a case without such steps, as a bundle may be, takes one from its verdict.

use super::remark::{Remark, sentence};
use super::{declined, differences, note};
use crate::case::RecommendedRecoveryStep;
use crate::verdict::conclude::Ticket;
use crate::verdict::forming::doubts::{self, MAX_FRESH_LOOKUP_AGE};
use crate::verdict::{Confidence, DoubleChargeVerdict};
use payments::balance::{Charged, OpenEnd, RefundObstacle, UnpaidAttemptState};
use payments::evidence::ChargeStatusClass;
use payments::next_step::NextStep;
use payments::record::PaymentRowState;
use payments::resume::ResumeKind;
use payments::time::{age, format_time_of_day};

pub(crate) fn remarks(ticket: Ticket<'_, '_>) -> Vec<Remark> {
    let (case, balance) = (ticket.evidence.case, ticket.balance);
    let mut all = Vec::from_iter(how_often(ticket));
    all.extend(
        balance
            .refund_obstacle
            .map(|obstacle| obstructed_refund(ticket, obstacle)),
    );
    all.push(step_of_verdict(ticket));
    // The recovery table knows better than the rows whether to look up, wait or resume.
    if ticket.steps().any(|step| step.next.is_some()) {
        for remark in &mut all {
            remark
                .need
                .take_if(|need| !matches!(need, NextStep::Refund | NextStep::Escalate));
        }
    }
    all.extend(
        ticket
            .steps()
            .filter_map(|step| step_of_table(ticket, step)),
    );
    // High confidence says that our database and the provider agree on every charge, so both have to be read.
    let is_provider_read = case.charges.is_some() || ticket.purchase.has_exported_charge();
    if !is_provider_read || case.payments.is_none() || ticket.purchase.has_unconfirmed_charge() {
        all.push(Remark::silent().unsure());
    }
    if balance.is_acknowledged && !balance.discrepancies.is_empty() {
        let text = "Somebody has acknowledged this purchase. Read the reason in the audit log before you act on it.";
        all.push(Remark::lead(text).needs(NextStep::Escalate));
    }
    all
}

impl<'t> Ticket<'t, '_> {
    /// Returns the recovery steps. An abandoned attempt of a paid purchase does not delay the answer.
    pub(crate) fn steps(self) -> impl Iterator<Item = &'t RecommendedRecoveryStep> {
        let (is_paid, is_over) = (
            self.purchase.has_money(),
            self.balance.is_refunded_charge_alone(),
        );
        let steps = self.purchase.recovery_steps(self.evidence.case);
        steps.filter(move |step| {
            let is_charge = step.record_id().is_some_and(|id| id.as_charge().is_some());
            let is_payable = step.attempt == Some(UnpaidAttemptState::Payable);
            !((is_over && is_charge) || (is_paid && is_payable))
        })
    }

    /// Asks for a person, unless the recovery table has a step that ends the matter.
    pub(crate) fn person_unless_resumable(self) -> Option<NextStep> {
        let mut steps = self.steps();
        let can_resume =
            steps.any(|step| step.next.is_some_and(NextStep::is_resume) || step.being_finished);
        (!can_resume).then_some(NextStep::Escalate)
    }
}

fn step_of_table(ticket: Ticket<'_, '_>, step: &RecommendedRecoveryStep) -> Option<Remark> {
    let mut need = step.next.filter(|next| *next != NextStep::Nothing)?;
    // Only the balance names a refund, whatever a bundle says.
    if matches!(need, NextStep::Refund | NextStep::State) {
        need = NextStep::Escalate;
    }
    let text = step.why.clone().unwrap_or_default();
    if step.being_finished {
        let text = format!("{text} An operator has already begun to finish this payment.");
        return Some(Remark::lead(text.trim_start()).needs(need));
    }
    let mut remark = Remark::lead(text).needs(need);
    if need == NextStep::LookUp {
        return Some(remark.unsure());
    }
    // Any other wait or refusal after a decline is about an attempt that may not be visible yet.
    if need.is_resume() || step.attempt.is_some() {
        remark.loose_end = declined::loose_end(ticket);
    }
    if need != NextStep::Wait {
        remark.loose_end = differences::unbooked_refund(ticket).or(remark.loose_end);
        return Some(remark);
    }
    let again = step
        .look_again
        .filter(|again| ticket.evidence.case.now.is_some_and(|now| *again > now));
    if let Some(at) = again.map(format_time_of_day)
        && step.why.as_ref().is_some_and(|why| !why.contains(&at))
    {
        remark.text = format!("{} Check again at {at}.", remark.text);
    }
    Some(remark.unsure())
}

fn step_of_verdict(ticket: Ticket<'_, '_>) -> Remark {
    let (balance, silent) = (ticket.balance, Remark::silent());
    let mut ends = balance.open_ends.iter();
    let mut statuses = balance
        .counted()
        .map(|entry| entry.charge.status())
        .peekable();
    match ticket.found {
        DoubleChargeVerdict::PaidNotRecorded => record_charge(ticket),
        DoubleChargeVerdict::LatentDouble
            if ends.any(|end| matches!(end, OpenEnd::Processing(_) | OpenEnd::Checkout(_))) =>
        {
            silent.needs(NextStep::Wait).unsure()
        }
        DoubleChargeVerdict::InDoubt => {
            let remark = if ends.clone().any(|end| is_charge_open(*end)) {
                silent.needs(NextStep::Wait)
            } else if ends.any(|end| matches!(end, OpenEnd::Worker(_))) {
                silent.needs(NextStep::Wait).unsure()
            } else if statuses.peek().is_some()
                && statuses.all(|status| status == ChargeStatusClass::Failed)
            {
                silent.needs(NextStep::Resume(ResumeKind::Fail)).unsure()
            } else {
                silent.needs(NextStep::LookUp).unsure()
            };
            remark.only_about(declined::loose_end(ticket))
        }
        DoubleChargeVerdict::NotKnown if matches!(balance.charged, Charged::Unclear(_)) => silent,
        DoubleChargeVerdict::LatentDouble | DoubleChargeVerdict::NotKnown => {
            silent.needs(NextStep::LookUp).unsure()
        }
        DoubleChargeVerdict::ChargedOnce
        | DoubleChargeVerdict::ChargedTwice
        | DoubleChargeVerdict::NotCharged
        | DoubleChargeVerdict::TwoOrders => silent,
    }
}

/// Whether the provider itself shows that a charge is not final.
pub(crate) fn is_charge_open(end: OpenEnd) -> bool {
    use OpenEnd::{AbandonedCheckout, Checkout, Hold, PlacedHold, Processing};
    matches!(
        end,
        Processing(_) | Hold(_) | PlacedHold(_) | Checkout(_) | AbandonedCheckout(_)
    )
}

fn record_charge(ticket: Ticket<'_, '_>) -> Remark {
    let Some((charge, _)) = ticket.purchase.unrecorded_charge() else {
        return Remark::silent();
    };
    // Only a charge that holds exactly the payment's money can pay it.
    if let Some(mismatch) = differences::amount_mismatch(charge) {
        return Remark::lead(mismatch).needs(NextStep::Escalate).unsure();
    }
    if ticket.purchase.has_unconfirmed_charge() && ticket.evidence.case.charges.is_some() {
        return Remark::silent().needs(NextStep::LookUp);
    }
    let shown = charge
        .payment
        .filter(|row| ticket.purchase.payments.contains(row));
    if shown.is_some_and(|row| row.stored.state == PaymentRowState::Unfinished) {
        return Remark::silent().needs(NextStep::Resume(ResumeKind::Adopt));
    }
    Remark::silent().needs(ticket.person_unless_resumable())
}

fn obstructed_refund(ticket: Ticket<'_, '_>, obstacle: RefundObstacle) -> Remark {
    use RefundObstacle::{
        DaysApart, Dispute, Doubt, Guessed, Invoices, NotRead, RefundPending, Stated,
    };
    // The provider has to confirm the charges before anything is refunded.
    let is_stale = doubts::stale_lookup(ticket.evidence.case, ticket.purchase).is_some();
    if is_stale || ticket.purchase.has_unconfirmed_charge() {
        return Remark::silent().needs(NextStep::LookUp);
    }
    if obstacle == NotRead {
        return Remark::silent().needs(NextStep::Refund);
    }
    if matches!(obstacle, RefundPending | Dispute | Doubt) {
        return Remark::silent().needs(NextStep::Escalate);
    }
    let why = obstacle.description();
    let remark = Remark::lead(format!(
        "A person has to decide what to refund, because {why}."
    ));
    // It is not even certain that the charges are for one purchase.
    if matches!(obstacle, Invoices | DaysApart | Guessed | Stated) {
        return remark.needs(NextStep::Escalate).unsure();
    }
    remark.needs(NextStep::Escalate)
}

/// Explains the balance's count, unless it is plain.
fn how_often(ticket: Ticket<'_, '_>) -> Option<Remark> {
    let (evidence, purchase) = (ticket.evidence, ticket.purchase);
    Some(match &ticket.balance.charged {
        Charged::Unclear(what) => {
            let text = format!(
                "This may be one purchase charged twice, or several purchases. To decide, check {what}."
            );
            Remark::lead(text)
                .needs(NextStep::Escalate)
                .at_most(Confidence::Low)
        }
        Charged::ProbablyTwice => {
            let text =
                "Equal amounts on one order do not prove a double charge. Check the order's total.";
            Remark::detail(text).unsure()
        }
        Charged::InParts(price) if ticket.balance.total.is_some() => Remark::detail(format!(
            "The charges are parts of the order's total of {price}."
        )),
        Charged::InParts(price) => {
            let text = format!(
                "Together the charges do not exceed the price of {price}, so it was paid in parts."
            );
            Remark::detail(text).unsure()
        }
        Charged::Separately(why) => {
            Remark::lead(format!("{why}, so each charge is a separate purchase.")).unsure()
        }
        Charged::Once if note::has_timed_out_attempt(evidence, purchase) => {
            let text = "Another attempt was marked failed after a timeout. The provider lists no charge for it.";
            // The charge of a recent attempt may still appear.
            let changes = purchase.payments.iter().filter_map(|row| row.changed_at());
            let times = changes.max().zip(evidence.case.now);
            let is_recent = times.is_some_and(|(at, now)| age(at, now) <= MAX_FRESH_LOOKUP_AGE);
            Remark::detail(text)
                .needs(is_recent.then_some(NextStep::LookUp))
                .unsure()
        }
        Charged::Never | Charged::Once | Charged::Twice => {
            let shared = sentence(purchase.shared_charge.as_ref()?);
            Remark::lead(shared).needs(NextStep::Escalate).unsure()
        }
    })
}
