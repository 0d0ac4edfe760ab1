//! What has to happen next for each verdict, and the steps that the recovery table has chosen.

use super::remark::Remark;
use super::{contradictions, declined, findings, note};
use crate::case::RecommendedRecoveryStep;
use crate::verdict::conclude::Ticket;
use crate::verdict::forming::charge_state::ChargeStateSource;
use crate::verdict::forming::doubts;
use crate::verdict::forming::doubts::MAX_FRESH_LOOKUP_AGE;
use crate::verdict::{Confidence, DoubleChargeCause, DoubleChargeVerdict};
use payments::balance::{Charged, OpenEnd, RefundObstacle, Role, UnpaidAttemptState};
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
    let own = match ticket.found {
        DoubleChargeVerdict::ChargedTwice => double_charge(ticket, cause),
        DoubleChargeVerdict::LatentDouble => vec![latent_double(ticket)],
        DoubleChargeVerdict::InDoubt => {
            vec![in_doubt(ticket).only_about(declined::loose_end(ticket))]
        }
        DoubleChargeVerdict::PaidNotRecorded => not_recorded(ticket),
        DoubleChargeVerdict::ChargedOnce
        | DoubleChargeVerdict::TwoOrders
        | DoubleChargeVerdict::NotKnown => how_often(ticket),
        DoubleChargeVerdict::NotCharged => Vec::new(),
    };
    // The recovery table knows better than the rows whether to look up, wait or resume.
    let has_step = ticket.steps().any(|step| step.next.is_some());
    let unless_decided = |remark: Remark| {
        let need = (remark.need)
            .filter(|need| !has_step || matches!(need, NextStep::Refund | NextStep::Escalate));
        remark.needs(need)
    };
    let steps = ticket
        .steps()
        .filter_map(|step| recovery_step(ticket, step));
    (own.into_iter().map(unless_decided))
        .chain(steps)
        .chain([by_sources(ticket)])
        .chain(acknowledgement(ticket))
        .collect()
}

fn acknowledgement(ticket: Ticket<'_, '_>) -> Option<Remark> {
    if !ticket.balance.is_acknowledged || ticket.balance.discrepancies.is_empty() {
        return None;
    }
    let text = "Somebody has acknowledged this purchase. Read the reason in the audit log before you act on it.";
    Some(Remark::lead(text).needs(NextStep::Escalate))
}

impl<'t> Ticket<'t, '_> {
    /// Returns the recovery steps. In a paid purchase, an abandoned attempt only has to be cancelled, which is reported
    /// separately and does not delay the answer.
    pub(crate) fn steps(self) -> impl Iterator<Item = &'t RecommendedRecoveryStep> {
        let is_paid = self.purchase.unrefunded_charges().next().is_some();
        (self.purchase.recovery_steps(self.evidence.case))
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
        (self.purchase.unrefunded_charges())
            .any(|one| one.seen.source != ChargeStateSource::Provider)
    }
}

/// Limits the confidence unless both our database and the provider were read.
fn by_sources(ticket: Ticket<'_, '_>) -> Remark {
    let case = ticket.evidence.case;
    let is_complete =
        case.charges.is_some() && case.payments.is_some() && !ticket.has_unconfirmed_charge();
    Remark::silent().at_most(if is_complete {
        Confidence::High
    } else {
        Confidence::Medium
    })
}

fn double_charge(ticket: Ticket<'_, '_>, cause: Option<DoubleChargeCause>) -> Vec<Remark> {
    let is_stale = doubts::stale_look_up(ticket.evidence.case, ticket.purchase).is_some();
    let refund = match ticket.balance.refund_obstacle {
        // The provider has to confirm the charges before anything is refunded.
        Some(_) if ticket.has_unconfirmed_charge() || is_stale => {
            Remark::silent().needs(NextStep::LookUp)
        }
        None => Remark::silent(),
        Some(RefundObstacle::NotRead) => Remark::silent().needs(NextStep::Refund),
        Some(RefundObstacle::RefundPending | RefundObstacle::Dispute | RefundObstacle::Doubt) => {
            Remark::silent().needs(NextStep::Escalate)
        }
        Some(
            obstacle @ (RefundObstacle::Payout
            | RefundObstacle::RefundBooked
            | RefundObstacle::Acknowledged
            | RefundObstacle::ChoicesDiffer
            | RefundObstacle::ChoiceNotShared
            | RefundObstacle::Currencies
            | RefundObstacle::OtherAmount),
        ) => {
            let why = obstacle.description();
            Remark::lead(format!(
                "A person has to decide what to refund, because {why}."
            ))
            .needs(NextStep::Escalate)
        }
    };
    let likely = (ticket.balance.charged == Charged::ProbablyTwice).then(|| {
        Remark::detail(
            "Equal amounts on one order do not prove a double charge. Check the order's total.",
        )
    });
    // Charges that a calibrated lookup tied to the order by id are a double charge, whatever caused it.
    let is_unexplained =
        cause == Some(DoubleChargeCause::Unknown) && ticket.evidence.case.calibration.is_none();
    let weak = likely
        .into_iter()
        .chain(is_unexplained.then(Remark::silent));
    (weak.map(|remark| remark.at_most(Confidence::Medium)))
        .chain([refund])
        .collect()
}

fn latent_double(ticket: Ticket<'_, '_>) -> Remark {
    let mut ends = ticket.balance.open_ends.iter();
    let is_pending = ends.any(|end| matches!(end, OpenEnd::Processing(_) | OpenEnd::Checkout(_)));
    let need = if is_pending {
        NextStep::Wait
    } else {
        NextStep::LookUp
    };
    Remark::silent().needs(need).at_most(Confidence::Medium)
}

fn in_doubt(ticket: Ticket<'_, '_>) -> Remark {
    let balance = ticket.balance;
    let waits = || balance.open_ends.iter().filter(|end| ends_with_time(end));
    if waits().any(|end| !matches!(end, OpenEnd::Worker(_))) {
        return Remark::silent().needs(NextStep::Wait);
    }
    let statuses = || balance.counted().map(|one| one.charge.status());
    let need = if waits().next().is_some() {
        NextStep::Wait
    } else if statuses().next().is_some() && statuses().all(|one| one == ChargeStatusClass::Failed)
    {
        // Every charge was declined, and only our database is out of date.
        NextStep::Resume(ResumeKind::Fail)
    } else {
        NextStep::LookUp
    };
    Remark::silent().needs(need).at_most(Confidence::Medium)
}

fn not_recorded(ticket: Ticket<'_, '_>) -> Vec<Remark> {
    let Ticket {
        evidence,
        purchase,
        balance,
        ..
    } = ticket;
    let mut charges = purchase.charges.iter().zip(&balance.entries);
    let Some((charge, entry)) =
        charges.find(|(_, one)| one.role == Role::Pays && one.booked_by.is_none())
    else {
        return how_often(ticket);
    };
    let row = entry.row.and_then(|index| balance.rows.get(index));
    let is_open =
        charge.payment.is_some() && row.is_some_and(|row| row.state == PaymentRowState::Unfinished);
    let exit = match contradictions::describe_amount_mismatch(charge) {
        Some(what) => Remark::lead(what)
            .needs(NextStep::Escalate)
            .at_most(Confidence::Medium),
        None if ticket.has_unconfirmed_charge() && evidence.case.charges.is_some() => {
            Remark::silent().needs(NextStep::LookUp)
        }
        None if is_open => Remark::silent().needs(NextStep::Resume(ResumeKind::Adopt)),
        None => Remark::silent().needs(ticket.person_unless_resumable()),
    };
    // Where an order is paid several times, a charge that was not recorded may be a retry of another.
    let may_be_repeated = matches!(balance.charged, Charged::Separately(_));
    let timed_out = note::has_timed_out_attempt(evidence, purchase);
    let weak = (timed_out || may_be_repeated).then(|| Remark::silent().at_most(Confidence::Medium));
    let mut ends = balance.open_ends.iter();
    let open = ends
        .any(|end| matches!(end, OpenEnd::Checkout(_)))
        .then(|| {
            Remark::lead(
                "Another checkout of this purchase is still open, so the customer can pay again.",
            )
            .at_most(Confidence::Medium)
        });
    [exit].into_iter().chain(weak).chain(open).collect()
}

/// Explains a purchase that has no double charge, or of which that is not known.
fn how_often(ticket: Ticket<'_, '_>) -> Vec<Remark> {
    let Ticket {
        evidence, purchase, ..
    } = ticket;
    let remark = match &ticket.balance.charged {
        Charged::Unclear(what) => {
            let text = format!(
                "This may be one purchase charged twice, or several purchases. To decide, check {what}."
            );
            return vec![
                Remark::lead(text)
                    .needs(NextStep::Escalate)
                    .at_most(Confidence::Low),
            ];
        }
        _ if ticket.found == DoubleChargeVerdict::NotKnown => {
            Remark::silent().needs(NextStep::LookUp)
        }
        Charged::InParts(total) if ticket.balance.total.is_some() => {
            return vec![Remark::detail(format!(
                "The charges are parts of the order's total of {total}."
            ))];
        }
        Charged::InParts(price) => Remark::detail(format!(
            "Together the charges do not exceed the price of {price}, so it was paid in parts."
        )),
        Charged::Separately(why) => {
            Remark::lead(format!("{why}, so each charge is a separate purchase."))
        }
        Charged::Once if note::has_timed_out_attempt(evidence, purchase) => {
            // A late charge would still appear.
            let changed = purchase
                .payments
                .iter()
                .filter_map(|row| row.changed_at())
                .max();
            let is_recent = (changed.zip(evidence.case.now))
                .is_some_and(|(at, now)| age(at, now) <= MAX_FRESH_LOOKUP_AGE);
            Remark::detail("Another attempt was marked failed after a timeout. The provider lists no charge for it.")
                .needs(is_recent.then_some(NextStep::LookUp))
        }
        Charged::Never | Charged::Once | Charged::ProbablyTwice | Charged::Twice => {
            match doubts::shared_charge(evidence, purchase) {
                Some(shared) => Remark::lead(shared.sentence).needs(NextStep::Escalate),
                None => return Vec::new(),
            }
        }
    };
    vec![remark.at_most(Confidence::Medium)]
}

fn recovery_step(ticket: Ticket<'_, '_>, step: &RecommendedRecoveryStep) -> Option<Remark> {
    let need = match step.next? {
        NextStep::Nothing => return None,
        // Only the balance names a refund, whatever a bundle says.
        NextStep::Refund => NextStep::Escalate,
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
    let is_ahead =
        |at: &_| need == NextStep::Wait && ticket.evidence.case.now.is_some_and(|now| *at > now);
    let text = match (
        &step.why,
        step.look_again.filter(is_ahead).map(format_time_of_day),
    ) {
        (Some(why), Some(at)) if !why.contains(&at) => format!("{why} Check again at {at}."),
        (why, _) => why.clone().unwrap_or_default(),
    };
    let remark = Remark::lead(text).needs(need);
    // Any other wait or refusal after a decline is about an attempt that may not be visible yet.
    let after_decline = if need.resume_kind().is_some() || step.attempt.is_some() {
        declined::loose_end(ticket)
    } else {
        None
    };
    // While a worker is running or a lookup is needed, the state may change at any moment.
    Some(if need == NextStep::LookUp {
        remark.at_most(Confidence::Medium)
    } else if need == NextStep::Wait {
        remark.at_most(Confidence::Medium).only_about(after_decline)
    } else {
        remark.only_about(findings::unbooked_refund(ticket).or(after_decline))
    })
}
