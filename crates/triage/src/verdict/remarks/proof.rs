//! Says how far the evidence supports a verdict, and what would settle each doubt.

use std::collections::BTreeSet;

use super::remark::{Place, Remark};
use crate::verdict::conclude::Ticket;
use crate::verdict::forming::doubts;
use crate::verdict::{Confidence, DoubleChargeVerdict};
use payments::balance::{Basis, Doubt, DoubtKind};
use payments::evidence::{LookUpCalibrationResult, OrderChargeSearchCoverage};
use payments::next_step::NextStep;
use payments::time::{format_time_of_day, format_timestamp};
use payments::undecided::UnmappedRows;

pub(crate) fn remarks(ticket: Ticket<'_, '_>) -> Vec<Remark> {
    let doubts = ticket.balance.doubts.iter();
    let mut all: Vec<Remark> = doubts.map(|doubt| explain(ticket, doubt)).collect();
    if needs_unasked_keys(ticket) {
        all.push(Remark::silent().needs(NextStep::LookUp));
    }
    all.extend(absence_without_proof(ticket));
    all.extend(unanswered_lookups(ticket));
    all.extend(limits_of_basis(ticket));
    all.extend(limit_of_export(ticket));
    all.extend(uncertain_charges(ticket));
    all.extend(unmapped_rows(ticket));
    all
}

/// The verdict on the charges holds, but a person has to look at what the mapping cannot read.
fn unmapped_rows(ticket: Ticket<'_, '_>) -> impl Iterator<Item = Remark> {
    let unmapped = ticket.evidence.case.decisions.unmapped.iter();
    unmapped.filter_map(move |rows| {
        let mut charges = ticket.balance.counted().map(|entry| &entry.charge);
        let question = match rows {
            UnmappedRows::Orders if ticket.verdict == DoubleChargeVerdict::ChargedOnce => {
                "the order was served"
            }
            UnmappedRows::Refunds
                if charges.any(|charge| charge.refunded_or_refunding_minor() > 0) =>
            {
                "the refund is in our books"
            }
            UnmappedRows::Orders | UnmappedRows::Refunds => return None,
        };
        let text = format!(
            "The table that may show whether {question} is undecided. Check that in your application, and map or \
             decline the table with unstuck init."
        );
        Some(Remark::lead(text).needs(NextStep::Escalate).unsure())
    })
}

fn explain(ticket: Ticket<'_, '_>, doubt: &Doubt) -> Remark {
    let decides = ticket.verdict == DoubleChargeVerdict::NotKnown;
    let place = if decides { Place::Lead } else { Place::Detail };
    let remark = Remark::at(place, &doubt.why);
    match doubt.kind {
        DoubtKind::WrongRows | DoubtKind::Contradiction => Remark::lead(&doubt.why)
            .needs(NextStep::Escalate)
            .at_most(Confidence::Low),
        // Two charges that were found are a double charge, whatever else there may be.
        DoubtKind::Blind if ticket.verdict == DoubleChargeVerdict::ChargedTwice => remark,
        DoubtKind::Blind => remark.needs(decides.then_some(NextStep::Escalate)).unsure(),
        DoubtKind::Unsearched => {
            let need = (decides && !doubt.why.is_empty()).then_some(NextStep::LookUp);
            remark.needs(need).unsure()
        }
        DoubtKind::UnsafeToRefund => remark,
    }
}

/// Whether the answer has to wait for a lookup of keys that the provider was not asked about.
fn needs_unasked_keys(ticket: Ticket<'_, '_>) -> bool {
    let case = ticket.evidence.case;
    let mut unasked = ticket.purchase.unasked_keys(case).into_iter();
    match ticket.found {
        // Any of those keys may have made a further charge.
        DoubleChargeVerdict::ChargedOnce | DoubleChargeVerdict::TwoOrders => {
            unasked.next().is_some()
        }
        // If a step lacks proof, `absence_without_proof` says whether to wait or to look up.
        DoubleChargeVerdict::NotCharged => {
            doubts::step_without_proof(case, ticket.purchase).is_none() && unasked.next().is_some()
        }
        // A list may lag for hours. The recovery table does not wait for it, so neither does the answer.
        DoubleChargeVerdict::PaidNotRecorded => !unasked.all(|id| {
            let mut steps = case.steps.iter().filter(|step| step.belongs_to_record(id));
            steps.any(|step| step.next.is_some_and(NextStep::is_resume))
        }),
        DoubleChargeVerdict::ChargedTwice
        | DoubleChargeVerdict::InDoubt
        | DoubleChargeVerdict::LatentDouble
        | DoubleChargeVerdict::NotKnown => false,
    }
}

fn absence_without_proof(ticket: Ticket<'_, '_>) -> Option<Remark> {
    if ticket.found != DoubleChargeVerdict::NotCharged {
        return None;
    }
    let case = ticket.evidence.case;
    let again = doubts::step_without_proof(case, ticket.purchase)?.look_again;
    let until = again.map(|again| format!(" before {}", format_time_of_day(again)));
    let remark = Remark::detail(format!(
        "The provider found no charge, but that is not proof{}, because one may still appear.",
        until.unwrap_or_default()
    ));
    // A lookup before that time would prove no more than the last one.
    if again.zip(case.now).is_some_and(|(again, now)| again > now) {
        return Some(remark.needs(NextStep::Wait));
    }
    Some(remark.needs(NextStep::LookUp))
}

fn unanswered_lookups(ticket: Ticket<'_, '_>) -> Vec<Remark> {
    let mut all = Vec::new();
    if ticket.verdict != DoubleChargeVerdict::NotKnown {
        return all;
    }
    for step in ticket.purchase.recovery_steps(ticket.evidence.case) {
        if let (None, Some(why)) = (&step.why, &step.unanswered) {
            let text = format!(
                "The provider did not respond: {}. Run `unstuck doctor` to check its API key and address.",
                why.trim_end_matches('.')
            );
            all.push(Remark::detail(text).needs(NextStep::LookUp));
        }
    }
    all
}

fn limits_of_basis(ticket: Ticket<'_, '_>) -> Vec<Remark> {
    let case = ticket.evidence.case;
    let is_all_clear = matches!(
        ticket.verdict,
        DoubleChargeVerdict::ChargedOnce
            | DoubleChargeVerdict::NotCharged
            | DoubleChargeVerdict::TwoOrders
    );
    let is_limited = ticket.balance.basis == Some(Basis::KnownAttempts);
    let mut all = Vec::new();
    if case.calibration == Some(LookUpCalibrationResult::NoPaidRows) {
        let text = "There is no paid payment with which to test the provider's API key and account, so an \
                    empty response is weaker evidence.";
        all.push(Remark::detail(text).unsure());
    }
    if is_limited && (is_all_clear || ticket.verdict == DoubleChargeVerdict::PaidNotRecorded) {
        let text = "The provider can neither list its charges nor search them by order. This answer covers \
                    only the attempts that our database knows.";
        all.push(Remark::detail(text).unsure());
    }
    if is_all_clear && ticket.purchase.is_orderless() {
        let text = "No order is linked to this payment, so another payment for the same purchase would not be \
                    seen. Map `order_id` on the payments.";
        all.push(Remark::detail(text).unsure());
    }
    if ticket.balance.is_unknown_to_database {
        let text = "Our database has no row and no order for this charge, so it may belong to another application.";
        all.push(Remark::detail(text).unsure());
    }
    let covered_until =
        doubts::order_searches(case, ticket.purchase).filter_map(|search| match search {
            OrderChargeSearchCoverage::Complete(proof) => {
                Some((proof.holds_until()?, proof.is_behind()))
            }
            OrderChargeSearchCoverage::KnownAttempts
            | OrderChargeSearchCoverage::Incomplete { .. } => None,
        });
    if is_all_clear
        && !is_limited
        && let Some((since, is_behind)) = covered_until.min()
    {
        let remark = Remark::detail(format!(
            "The provider shows new charges late, so an attempt after {} that our database does \
             not know would not be seen yet.",
            format_timestamp(since)
        ));
        all.push(if is_behind { remark.unsure() } else { remark });
    }
    all
}

/// An export proves the charges that it has, and says nothing about the time since.
fn limit_of_export(ticket: Ticket<'_, '_>) -> Option<Remark> {
    if !ticket.purchase.has_exported_charge() {
        return None;
    }
    if ticket.verdict == DoubleChargeVerdict::ChargedTwice {
        let text = "A report does not show later refunds. Check both charges at the provider before you refund one.";
        return Some(Remark::lead(text));
    }
    let text = "The provider cannot be asked, and its report does not rule out a further charge or a later refund.";
    Some(Remark::detail(text).unsure())
}

fn uncertain_charges(ticket: Ticket<'_, '_>) -> Vec<Remark> {
    let (evidence, purchase) = (ticket.evidence, ticket.purchase);
    let mut all = Vec::new();
    // The refund or dispute may be about the money that this purchase seems to hold.
    if purchase.has_money()
        && let Some(event) = evidence.loose_events.first()
    {
        let text = format!(
            "The provider reported {}, but it is not known for which charge. Check with the \
             provider first.",
            event.kind.as_deref().unwrap_or("an event")
        );
        all.push(Remark::detail(text).needs(NextStep::Escalate).unsure());
    }
    let charges = purchase.charges.iter();
    let warnings: BTreeSet<&str> = charges.filter_map(|charge| charge.warning).collect();
    for warning in warnings {
        let text = format!("The verdict is not certain, because {warning}.");
        all.push(Remark::detail(text).unsure());
    }
    if let Some(at) = doubts::stale_lookup(evidence.case, purchase) {
        let at = format_time_of_day(at);
        let text = format!("The last lookup was at {at}. Look the payment up again to be sure.");
        all.push(Remark::detail(text).needs(NextStep::LookUp).unsure());
    }
    all
}
