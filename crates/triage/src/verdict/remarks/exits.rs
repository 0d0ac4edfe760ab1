//! Says what has to happen next, first by the verdict and then by the steps that the recovery table has chosen.

use super::remark::Remark;
use super::{contradictions, declined, findings, note};
use crate::case::RecommendedRecoveryStep;
use crate::verdict::conclude::Ticket;
use crate::verdict::forming::by_purchase::LinkedCharge;
use crate::verdict::forming::charge_state::ChargeStateSource;
use crate::verdict::forming::doubts::{self, MAX_FRESH_LOOKUP_AGE};
use crate::verdict::{Confidence, DoubleChargeCause, DoubleChargeVerdict};
use payments::balance::{Charged, Entry, OpenEnd, RefundObstacle, UnpaidAttemptState};
use payments::evidence::ChargeStatusClass;
use payments::next_step::NextStep;
use payments::record::PaymentRowState;
use payments::resume::ResumeKind;
use payments::time::{age, format_time_of_day};

/// Whether an open end of a purchase without money is settled by waiting.
pub(crate) fn ends_with_time(end: &OpenEnd) -> bool {
    match end {
        OpenEnd::Processing(_)
        | OpenEnd::Hold(_)
        | OpenEnd::PlacedHold(_)
        | OpenEnd::Checkout(_)
        | OpenEnd::AbandonedCheckout(_)
        | OpenEnd::Worker(_) => true,
        OpenEnd::Refund(_)
        | OpenEnd::BookedRefund(_)
        | OpenEnd::OrderUpdate(_)
        | OpenEnd::Attempt(_)
        | OpenEnd::Unclosed(_) => false,
    }
}

pub(crate) fn remarks(ticket: Ticket<'_, '_>, cause: Option<DoubleChargeCause>) -> Vec<Remark> {
    let mut remarks = match ticket.found {
        DoubleChargeVerdict::ChargedTwice => double_charge(ticket, cause),
        DoubleChargeVerdict::LatentDouble => vec![latent_double(ticket)],
        DoubleChargeVerdict::InDoubt => {
            vec![in_doubt(ticket).only_about(declined::loose_end(ticket))]
        }
        DoubleChargeVerdict::PaidNotRecorded => not_recorded(ticket),
        DoubleChargeVerdict::ChargedOnce
        | DoubleChargeVerdict::TwoOrders
        | DoubleChargeVerdict::NotKnown => Vec::from_iter(how_often(ticket)),
        DoubleChargeVerdict::NotCharged => Vec::new(),
    };
    // The recovery table knows better than the rows whether to look up, wait or resume.
    if ticket.steps().any(|step| step.next.is_some()) {
        for remark in &mut remarks {
            if !matches!(remark.need, Some(NextStep::Refund | NextStep::Escalate)) {
                remark.need = None;
            }
        }
    }
    remarks.extend(
        ticket
            .steps()
            .filter_map(|step| recovery_step(ticket, step)),
    );
    // High confidence says that our database and the provider agree on every charge, so both have to be read.
    let case = ticket.evidence.case;
    if case.charges.is_none() || case.payments.is_none() || ticket.has_unconfirmed_charge() {
        remarks.push(Remark::silent().unsure());
    }
    // An acknowledged purchase may have been settled in another way.
    if ticket.balance.is_acknowledged && !ticket.balance.discrepancies.is_empty() {
        let text = "Somebody has acknowledged this purchase. Read the reason in the audit log before you act on it.";
        remarks.push(Remark::lead(text).needs(NextStep::Escalate));
    }
    remarks
}

impl<'t> Ticket<'t, '_> {
    /// Returns the recovery steps. In a paid purchase, an abandoned attempt only has to be cancelled, which is reported
    /// separately and does not delay the answer.
    pub(crate) fn steps(self) -> impl Iterator<Item = &'t RecommendedRecoveryStep> {
        let is_paid = self.purchase.has_money();
        self.purchase
            .recovery_steps(self.evidence.case)
            .filter(move |step| !self.is_about_refunded_charge_alone(step))
            .filter(move |step| !(is_paid && step.attempt == Some(UnpaidAttemptState::Payable)))
    }

    fn is_about_refunded_charge_alone(self, step: &RecommendedRecoveryStep) -> bool {
        self.balance.is_refunded_charge_alone()
            && step.record_id().is_some_and(|id| id.as_charge().is_some())
    }

    /// Asks for a person, unless the recovery table has a step that ends the matter.
    pub(crate) fn person_unless_resumable(self) -> Option<NextStep> {
        let can_resume = self
            .steps()
            .any(|step| step.next.is_some_and(NextStep::is_resume) || step.being_finished);
        (!can_resume).then_some(NextStep::Escalate)
    }

    fn has_unconfirmed_charge(self) -> bool {
        let mut charges = self.purchase.unrefunded_charges();
        charges.any(|charge| charge.seen.source != ChargeStateSource::Provider)
    }
}

fn double_charge(ticket: Ticket<'_, '_>, cause: Option<DoubleChargeCause>) -> Vec<Remark> {
    let mut remarks = Vec::new();
    if ticket.balance.charged == Charged::ProbablyTwice {
        let text =
            "Equal amounts on one order do not prove a double charge. Check the order's total.";
        remarks.push(Remark::detail(text).unsure());
    }
    // Charges that a calibrated lookup tied to the order by id are a double charge, whatever caused it.
    if cause == Some(DoubleChargeCause::Unknown) && ticket.evidence.case.calibration.is_none() {
        remarks.push(Remark::silent().unsure());
    }
    if let Some(obstacle) = ticket.balance.refund_obstacle {
        remarks.push(obstructed_refund(ticket, obstacle));
    }
    remarks
}

fn obstructed_refund(ticket: Ticket<'_, '_>, obstacle: RefundObstacle) -> Remark {
    // The provider has to confirm the charges before anything is refunded.
    let is_stale = doubts::stale_lookup(ticket.evidence.case, ticket.purchase).is_some();
    if is_stale || ticket.has_unconfirmed_charge() {
        return Remark::silent().needs(NextStep::LookUp);
    }
    let why = obstacle.description();
    let decide = Remark::lead(format!(
        "A person has to decide what to refund, because {why}."
    ));
    match obstacle {
        RefundObstacle::NotRead => Remark::silent().needs(NextStep::Refund),
        RefundObstacle::RefundPending | RefundObstacle::Dispute | RefundObstacle::Doubt => {
            Remark::silent().needs(NextStep::Escalate)
        }
        // It is not even certain that the charges are for one purchase.
        RefundObstacle::Invoices
        | RefundObstacle::DaysApart
        | RefundObstacle::Guessed
        | RefundObstacle::Stated => decide.needs(NextStep::Escalate).unsure(),
        RefundObstacle::Payout
        | RefundObstacle::RefundBooked
        | RefundObstacle::Acknowledged
        | RefundObstacle::ChoicesDiffer
        | RefundObstacle::ChoiceNotShared
        | RefundObstacle::Currencies
        | RefundObstacle::OtherAmount => decide.needs(NextStep::Escalate),
    }
}

fn latent_double(ticket: Ticket<'_, '_>) -> Remark {
    let mut ends = ticket.balance.open_ends.iter();
    // The provider already shows the other attempt, so its outcome will follow.
    if ends.any(|end| matches!(end, OpenEnd::Processing(_) | OpenEnd::Checkout(_))) {
        return Remark::silent().needs(NextStep::Wait).unsure();
    }
    Remark::silent().needs(NextStep::LookUp).unsure()
}

fn in_doubt(ticket: Ticket<'_, '_>) -> Remark {
    let balance = ticket.balance;
    let mut waits = balance.open_ends.iter().filter(|end| ends_with_time(end));
    // The provider itself shows that the charge is not final.
    if waits.clone().any(|end| !matches!(end, OpenEnd::Worker(_))) {
        return Remark::silent().needs(NextStep::Wait);
    }
    let unsure = Remark::silent().unsure();
    // Only workers are left, and they may be calling the provider at this moment.
    if waits.next().is_some() {
        return unsure.needs(NextStep::Wait);
    }
    // Every charge was declined, and only our database is out of date.
    let mut statuses = balance
        .counted()
        .map(|entry| entry.charge.status())
        .peekable();
    if statuses.peek().is_some() && statuses.all(|status| status == ChargeStatusClass::Failed) {
        return unsure.needs(NextStep::Resume(ResumeKind::Fail));
    }
    unsure.needs(NextStep::LookUp)
}

fn not_recorded(ticket: Ticket<'_, '_>) -> Vec<Remark> {
    let Some((charge, entry)) = ticket.purchase.unrecorded_charge() else {
        return Vec::from_iter(how_often(ticket));
    };
    let mut remarks = vec![record_charge(ticket, charge, entry)];
    // Where an order is paid several times, a charge that was not recorded may be a retry of another.
    let may_be_repeated = matches!(ticket.balance.charged, Charged::Separately(_));
    if may_be_repeated || note::has_timed_out_attempt(ticket.evidence, ticket.purchase) {
        remarks.push(Remark::silent().unsure());
    }
    let mut ends = ticket.balance.open_ends.iter();
    if ends.any(|end| matches!(end, OpenEnd::Checkout(_))) {
        let text =
            "Another checkout of this purchase is still open, so the customer can pay again.";
        remarks.push(Remark::lead(text).unsure());
    }
    remarks
}

fn record_charge(ticket: Ticket<'_, '_>, charge: &LinkedCharge<'_>, entry: &Entry) -> Remark {
    // Only a charge that holds exactly the payment's money can pay it.
    if let Some(mismatch) = contradictions::describe_amount_mismatch(charge) {
        return Remark::lead(mismatch).needs(NextStep::Escalate).unsure();
    }
    // The provider has to confirm the charge before it is recorded.
    if ticket.has_unconfirmed_charge() && ticket.evidence.case.charges.is_some() {
        return Remark::silent().needs(NextStep::LookUp);
    }
    let row = entry.row.and_then(|index| ticket.balance.rows.get(index));
    if charge.payment.is_some() && row.is_some_and(|row| row.state == PaymentRowState::Unfinished) {
        return Remark::silent().needs(NextStep::Resume(ResumeKind::Adopt));
    }
    Remark::silent().needs(ticket.person_unless_resumable())
}

/// Explains a purchase that has no double charge, or of which that is not known.
fn how_often(ticket: Ticket<'_, '_>) -> Option<Remark> {
    let (evidence, purchase, charged) = (ticket.evidence, ticket.purchase, &ticket.balance.charged);
    if let Charged::Unclear(what) = charged {
        let remark = Remark::lead(format!(
            "This may be one purchase charged twice, or several purchases. To decide, check {what}."
        ));
        return Some(remark.needs(NextStep::Escalate).at_most(Confidence::Low));
    }
    // The only other reason for this verdict is that the provider was not asked.
    if ticket.found == DoubleChargeVerdict::NotKnown {
        return Some(Remark::silent().needs(NextStep::LookUp).unsure());
    }
    if let Charged::InParts(price) = charged {
        if ticket.balance.total.is_some() {
            let text = format!("The charges are parts of the order's total of {price}.");
            return Some(Remark::detail(text));
        }
        let text = format!(
            "Together the charges do not exceed the price of {price}, so it was paid in parts."
        );
        return Some(Remark::detail(text).unsure());
    }
    if let Charged::Separately(why) = charged {
        let text = format!("{why}, so each charge is a separate purchase.");
        return Some(Remark::lead(text).unsure());
    }
    if *charged == Charged::Once && note::has_timed_out_attempt(evidence, purchase) {
        let text = "Another attempt was marked failed after a timeout. The provider lists no charge for it.";
        let remark = Remark::detail(text).unsure();
        // The charge of a recent attempt may still appear.
        let changes = purchase.payments.iter().filter_map(|row| row.changed_at());
        let times = changes.max().zip(evidence.case.now);
        let is_recent = times.is_some_and(|(at, now)| age(at, now) <= MAX_FRESH_LOOKUP_AGE);
        return Some(remark.needs(is_recent.then_some(NextStep::LookUp)));
    }
    let shared = doubts::shared_charge(evidence, purchase)?;
    let remark = Remark::lead(shared.sentence);
    Some(remark.needs(NextStep::Escalate).unsure())
}

fn recovery_step(ticket: Ticket<'_, '_>, step: &RecommendedRecoveryStep) -> Option<Remark> {
    let need = match step.next? {
        NextStep::Nothing => return None,
        // Only the balance names a refund, whatever a bundle says.
        NextStep::Refund | NextStep::State => NextStep::Escalate,
        step @ (NextStep::Resume(_)
        | NextStep::Correct(_)
        | NextStep::Escalate
        | NextStep::LookUp
        | NextStep::Wait) => step,
    };
    if step.being_finished {
        let begun = "An operator has already begun to finish this payment.";
        let sentences: Vec<&str> = step.why.as_deref().into_iter().chain([begun]).collect();
        return Some(Remark::lead(sentences.join(" ")).needs(need));
    }
    let mut text = step.why.clone().unwrap_or_default();
    if need == NextStep::Wait
        && step.why.is_some()
        && let Some(again) = step.look_again
        && ticket.evidence.case.now.is_some_and(|now| again > now)
    {
        let at = format_time_of_day(again);
        if !text.contains(&at) {
            text = format!("{text} Check again at {at}.");
        }
    }
    let remark = Remark::lead(text).needs(need);
    // Any other wait or refusal after a decline is about an attempt that may not be visible yet.
    let after_decline = if need.resume_kind().is_some() || step.attempt.is_some() {
        declined::loose_end(ticket)
    } else {
        None
    };
    // While a worker is running or a lookup is needed, the state may change at any moment.
    if need == NextStep::LookUp {
        return Some(remark.unsure());
    }
    if need == NextStep::Wait {
        return Some(remark.unsure().only_about(after_decline));
    }
    Some(remark.only_about(findings::unbooked_refund(ticket).or(after_decline)))
}
