//! Says how far the evidence supports a verdict, and what would settle each doubt.

use std::collections::BTreeSet;

use super::remark::{Place, Remark};
use crate::verdict::conclude::Ticket;
use crate::verdict::forming::doubts;
use crate::verdict::{Confidence, DoubleChargeVerdict};
use payments::balance::{Basis, Doubt, DoubtKind};
use payments::evidence::{LookUpCalibrationResult, OrderChargeSearchCoverage};
use payments::ids::RecordId;
use payments::next_step::NextStep;
use payments::time::{format_time_of_day, format_timestamp};

pub(crate) fn remarks(ticket: Ticket<'_, '_>) -> Vec<Remark> {
    let doubts = ticket
        .balance
        .doubts
        .iter()
        .map(|doubt| explain(ticket, doubt));
    doubts
        .chain(unasked_keys(ticket))
        .chain(absence_without_proof(ticket))
        .chain(unanswered_look_ups(ticket))
        .chain(limits_of_basis(ticket))
        .chain(uncertain_charges(ticket))
        .collect()
}

fn explain(ticket: Ticket<'_, '_>, doubt: &Doubt) -> Remark {
    let decides = ticket.verdict == DoubleChargeVerdict::NotKnown;
    let remark = Remark::at(
        if decides { Place::Lead } else { Place::Detail },
        &doubt.why,
    );
    match doubt.kind {
        DoubtKind::Foreign | DoubtKind::Contradiction => Remark::lead(&doubt.why)
            .needs(NextStep::Escalate)
            .at_most(Confidence::Low),
        // Two charges that were found are a double charge, whatever else there may be.
        DoubtKind::Blind if ticket.verdict == DoubleChargeVerdict::ChargedTwice => remark,
        DoubtKind::Blind => remark
            .needs(decides.then_some(NextStep::Escalate))
            .at_most(Confidence::Medium),
        DoubtKind::Unsearched => {
            let need = (decides && !doubt.why.is_empty()).then_some(NextStep::LookUp);
            remark.needs(need).at_most(Confidence::Medium)
        }
        DoubtKind::UnsafeToRefund => remark,
    }
}

fn unasked_keys(ticket: Ticket<'_, '_>) -> Option<Remark> {
    let unasked = || doubts::unasked_keys(ticket.evidence, ticket.purchase);
    let can_resume = |id: &RecordId| {
        let mut steps = ticket.evidence.case.steps.iter();
        steps.any(|step| step.belongs_to_record(id) && step.next.is_some_and(NextStep::is_resume))
    };
    let is_needed = match ticket.found {
        DoubleChargeVerdict::ChargedOnce | DoubleChargeVerdict::TwoOrders => true,
        DoubleChargeVerdict::NotCharged => {
            doubts::step_without_proof(ticket.evidence.case, ticket.purchase).is_none()
        }
        // A list may lag for hours. The recovery table does not wait for it, so neither does the answer.
        DoubleChargeVerdict::PaidNotRecorded => !unasked().all(can_resume),
        DoubleChargeVerdict::ChargedTwice
        | DoubleChargeVerdict::InDoubt
        | DoubleChargeVerdict::LatentDouble
        | DoubleChargeVerdict::NotKnown => false,
    };
    (is_needed && unasked().next().is_some()).then(|| Remark::silent().needs(NextStep::LookUp))
}

fn absence_without_proof(ticket: Ticket<'_, '_>) -> Option<Remark> {
    let case = ticket.evidence.case;
    let step = doubts::step_without_proof(case, ticket.purchase)
        .filter(|_| ticket.found == DoubleChargeVerdict::NotCharged)?;
    let waits = step
        .look_again
        .zip(case.now)
        .is_some_and(|(again, now)| again > now);
    let until = step
        .look_again
        .map(|again| format!(" before {}", format_time_of_day(again)));
    let text = format!(
        "The provider found no charge, but that is not proof{}, because one may still appear.",
        until.unwrap_or_default()
    );
    Some(Remark::detail(text).needs(if waits {
        NextStep::Wait
    } else {
        NextStep::LookUp
    }))
}

fn unanswered_look_ups(ticket: Ticket<'_, '_>) -> Vec<Remark> {
    let steps = ticket.purchase.recovery_steps(ticket.evidence.case);
    let silent =
        steps.filter(|step| step.why.is_none() && ticket.verdict == DoubleChargeVerdict::NotKnown);
    let remark = |why: &String| {
        Remark::detail(format!(
            "The provider did not respond: {}. Run `unstuck doctor` to check its API key and address.",
            why.trim_end_matches('.')
        ))
        .needs(NextStep::LookUp)
    };
    silent
        .filter_map(|step| step.unanswered.as_ref())
        .map(remark)
        .collect()
}

fn limits_of_basis(ticket: Ticket<'_, '_>) -> Vec<Remark> {
    let case = ticket.evidence.case;
    let is_all_clear = matches!(
        ticket.verdict,
        DoubleChargeVerdict::ChargedOnce
            | DoubleChargeVerdict::NotCharged
            | DoubleChargeVerdict::TwoOrders
    );
    let untested = (case.calibration == Some(LookUpCalibrationResult::NoPaidRows)).then_some(
        "There is no paid payment with which to test the provider's API key and account, so an \
         empty response is weaker evidence.",
    );
    let is_limited = ticket.balance.basis == Some(Basis::KnownAttempts)
        && (is_all_clear || ticket.verdict == DoubleChargeVerdict::PaidNotRecorded);
    let limited = is_limited.then_some(
        "The provider can neither list its charges nor search them by order. This answer covers \
         only the attempts that our database knows.",
    );
    let covered_until =
        doubts::order_searches(case, ticket.purchase).filter_map(|search| match search {
            OrderChargeSearchCoverage::Complete(proof) => proof.covered_until_if_provider_lags(),
            OrderChargeSearchCoverage::KnownAttempts
            | OrderChargeSearchCoverage::Incomplete { .. } => None,
        });
    let lagging = covered_until.min().filter(|_| is_all_clear && !is_limited).map(|since| {
        Remark::detail(format!(
            "The provider shows new charges late, so an attempt after {} that our database does \
             not know would not be seen yet.",
            format_timestamp(since)
        ))
    });
    let unlinked = (is_all_clear && ticket.purchase.is_orderless()).then_some(
        "No order is linked to this payment, so another payment for the same purchase would not be \
         seen. Map `order_id` on the payments.",
    );
    let foreign = ticket.balance.is_unknown_to_database.then_some("Our database has no row and no order for this charge, so it may belong to another application.");
    let weak = untested
        .into_iter()
        .chain(limited)
        .chain(unlinked)
        .chain(foreign);
    (weak.map(|text| Remark::detail(text).at_most(Confidence::Medium)))
        .chain(lagging)
        .collect()
}

fn uncertain_charges(ticket: Ticket<'_, '_>) -> Vec<Remark> {
    let Ticket {
        evidence, purchase, ..
    } = ticket;
    let warnings: BTreeSet<&str> = purchase
        .charges
        .iter()
        .filter_map(|one| one.seen.warning)
        .collect();
    let warnings = (warnings.into_iter())
        .map(|warning| Remark::detail(format!("The verdict is not certain, because {warning}.")));
    let has_money = purchase.unrefunded_charges().next().is_some();
    let loose = evidence
        .loose_events
        .first()
        .filter(|_| has_money)
        .map(|event| {
            Remark::detail(format!(
                "The provider reported {}, but it is not known for which charge. Check with the \
             provider first.",
                event.kind.as_deref().unwrap_or("an event")
            ))
            .needs(NextStep::Escalate)
        });
    let stale = doubts::stale_look_up(evidence.case, purchase).map(|at| {
        let at = format_time_of_day(at);
        Remark::detail(format!(
            "The last lookup was at {at}. Look the payment up again to be sure."
        ))
        .needs(NextStep::LookUp)
    });
    let all = loose.into_iter().chain(warnings).chain(stale);
    all.map(|remark| remark.at_most(Confidence::Medium))
        .collect()
}
