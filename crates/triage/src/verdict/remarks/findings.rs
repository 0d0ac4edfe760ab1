//! States plainly where a payment row differs from what the provider says, and what else became of a charge.

use super::contradictions;
use super::remark::{Place, Remark, sentence};
use crate::case::Payment;
use crate::verdict::cause::format_optional_time;
use crate::verdict::conclude::Ticket;
use crate::verdict::forming::by_purchase::{EvidenceByPurchase, LinkedCharge};
use crate::verdict::forming::charge_state::ChargeStateSource;
use crate::verdict::{Confidence, DoubleChargeVerdict, LooseEnd};
use payments::balance::{Charged, Discrepancy, OpenEnd, Role};
use payments::evidence::{ChargeStatusClass, DisputeState, ObservedCharge, Refund, RefundState};
use payments::finding::FindingKind;
use payments::money::Money;
use payments::next_step::NextStep;
use payments::payment::PaymentStatus;
use payments::time::{Seconds, age, format_time_of_day, format_timestamp};

/// Two equal refunds this close together may be one request that was sent twice.
const DUPLICATE_REFUND_WINDOW: Seconds = Seconds(600);

/// Whether a provider lookup that passed calibration saw the charge after the payment row last changed. The provider's
/// state then takes precedence, and a row that differs is reported as a mismatch instead of as contradictory evidence.
fn is_provider_state_newer_than_row(
    case_facts: &EvidenceByPurchase<'_>,
    charge: &LinkedCharge<'_>,
    row: &Payment,
) -> bool {
    let changed_at = row.changed_at().or(row.created_at());
    case_facts.case.calibration.is_some()
        && charge.seen.source == ChargeStateSource::Provider
        && (charge.seen.asked_at.zip(changed_at)).is_none_or(|(asked, changed)| asked >= changed)
}

/// The payment row of a charge, if that row says paid although the charge has taken no money.
pub(crate) fn paid_row_without_capture<'a>(
    case_facts: &EvidenceByPurchase<'_>,
    charge: &LinkedCharge<'a>,
) -> Option<&'a Payment> {
    charge.payment.filter(|row| {
        row.status == Some(PaymentStatus::Succeeded)
            && !charge.seen.status().has_ever_moved_money()
            && charge.seen.status() != ChargeStatusClass::Settled
            && is_provider_state_newer_than_row(case_facts, charge, row)
    })
}

pub(crate) fn remarks(ticket: Ticket<'_, '_>) -> Vec<Remark> {
    let Ticket {
        evidence,
        purchase,
        balance,
        ..
    } = ticket;
    let discrepancies = balance.discrepancies.iter();
    let mut all: Vec<Remark> = discrepancies
        .filter_map(|one| explain(ticket, one))
        .collect();
    all.extend(
        balance
            .open_ends
            .iter()
            .filter_map(|end| explain_open_end(ticket, *end)),
    );
    for (charge, entry) in purchase.charges.iter().zip(&balance.entries) {
        if let Some(row) = paid_row_without_capture(evidence, charge) {
            all.push(paid_without_capture(&charge.seen.charge, row));
        } else if evidence.case.calibration.is_some() && charge.seen.awaits_customer() {
            let decides = ticket.verdict == DoubleChargeVerdict::InDoubt;
            let place = if decides { Place::Lead } else { Place::Detail };
            all.push(Remark::at(
                place,
                describe_charge_still_open_for_payment(&charge.seen.charge),
            ));
        }
        if entry.role == Role::Verification {
            let text = format!(
                "Charge {} is so small that it was most likely a card verification. It is not a \
                 double charge, but it was not refunded.",
                charge.seen.name
            );
            all.push(
                Remark::detail(text)
                    .needs(NextStep::Escalate)
                    .at_most(Confidence::Medium),
            );
        }
        all.extend(charge_details(&charge.seen.charge));
    }
    all
}

fn explain(ticket: Ticket<'_, '_>, discrepancy: &Discrepancy) -> Option<Remark> {
    let said = Remark::lead(sentence(&discrepancy.detail));
    let charge = discrepancy
        .entry
        .and_then(|index| ticket.purchase.charges.get(index));
    let has_no_money = ticket.balance.charged == Charged::Never;
    let not_shown = || {
        let text = format!(
            "Charge {} was refunded, but our database does not show that.",
            charge?.seen.name
        );
        Some(Remark::lead(text).at_most(Confidence::Medium))
    };
    Some(match discrepancy.kind {
        FindingKind::OtherAmount => match charge.and_then(contradictions::describe_amount_mismatch)
        {
            Some(what) if ticket.found == DoubleChargeVerdict::ChargedOnce => Remark::lead(what)
                .needs(NextStep::Escalate)
                .at_most(Confidence::Low),
            Some(_) | None => said.needs(NextStep::Escalate),
        },
        FindingKind::NotCharged | FindingKind::UnknownId if charge.is_none() => {
            said.needs(NextStep::Escalate)
        }
        FindingKind::NotRefunded | FindingKind::OtherCharge => said.needs(NextStep::Escalate),
        FindingKind::Refunded => not_shown()?
            .needs(NextStep::Escalate)
            .only_about(unbooked_refund(ticket)),
        FindingKind::RefundedStillOpen if has_no_money => not_shown()?
            .needs(ticket.person_unless_resumable())
            .only_about(unbooked_refund(ticket)),
        FindingKind::HoldLapsed => Remark::lead(format!(
            "The hold for {} has lapsed or was released, but the order is placed and nothing pays \
             for it. Someone has to collect the money or cancel the order.",
            ticket.purchase.name
        ))
        .needs(NextStep::Escalate),
        FindingKind::HoldLeftBehind => {
            let text = format!("{} Capture or release it in your application.", said.text);
            Remark::detail(text).needs(has_no_money.then_some(NextStep::Escalate))
        }
        // The verdict, or another remark, says these.
        FindingKind::NotRecorded
        | FindingKind::Disputed
        | FindingKind::ChargedBack
        | FindingKind::ChargedTwice
        | FindingKind::NotCharged
        | FindingKind::UnknownId
        | FindingKind::HoldExpiring
        | FindingKind::NoOrder
        | FindingKind::RefundedStillOpen
        | FindingKind::SeveralCharges => return None,
    })
}

/// Returns the loose end of a purchase whose rows differ from the provider only by refunds of whole charges.
pub(crate) fn unbooked_refund(ticket: Ticket<'_, '_>) -> Option<LooseEnd> {
    let is_whole_refund = |one: &Discrepancy| {
        let charge = one
            .entry
            .and_then(|index| ticket.purchase.charges.get(index));
        matches!(
            one.kind,
            FindingKind::Refunded | FindingKind::RefundedStillOpen
        ) && charge.is_some_and(|LinkedCharge { seen, .. }| {
            // A reversal without a refunded amount may be a released hold or a bounced debit.
            seen.source == ChargeStateSource::Provider
                && seen.charge.is_fully_refunded()
                && seen.charge.money.refunded.is_some_and(|minor| minor > 0)
                && seen.charge.money.captured != Some(0)
        })
    };
    let all = &ticket.balance.discrepancies;
    (!all.is_empty() && all.iter().all(is_whole_refund)).then_some(LooseEnd::UnbookedRefund)
}

fn explain_open_end(ticket: Ticket<'_, '_>, end: OpenEnd) -> Option<Remark> {
    match end {
        OpenEnd::BookedRefund(due) => {
            let text = format!(
                "Our database shows a refund that the provider does not have yet. Check again at {}.",
                format_time_of_day(due)
            );
            Some(
                Remark::lead(text)
                    .needs(NextStep::Wait)
                    .at_most(Confidence::Medium),
            )
        }
        OpenEnd::Attempt(_) | OpenEnd::Unclosed(_)
            if ticket.found == DoubleChargeVerdict::NotCharged =>
        {
            // An attempt with an unknown outcome may still turn into a charge.
            let has_ended = matches!(end, OpenEnd::Unclosed(_));
            Some(
                Remark::silent()
                    .needs(ticket.person_unless_resumable())
                    .at_most(Confidence::Medium)
                    .only_about(unbooked_refund(ticket).filter(|_| has_ended)),
            )
        }
        OpenEnd::Refund(_)
        | OpenEnd::Processing(_)
        | OpenEnd::Hold(_)
        | OpenEnd::PlacedHold(_)
        | OpenEnd::Checkout(_)
        | OpenEnd::AbandonedCheckout(_)
        | OpenEnd::OrderUpdate(_)
        | OpenEnd::Worker(_)
        | OpenEnd::Attempt(_)
        | OpenEnd::Unclosed(_) => None,
    }
}

fn paid_without_capture(charge: &ObservedCharge, row: &Payment) -> Remark {
    let name = &charge.provider_ref;
    let reason = charge
        .details
        .declined_because
        .as_ref()
        .map(|why| format!(" ({why})"));
    let reason = reason.unwrap_or_default();
    let (finding, need) = if charge.status() == ChargeStatusClass::Authorised {
        (
            format!("{name} is only an authorisation hold. Nothing was captured"),
            NextStep::Escalate,
        )
    } else if charge.is_declined() {
        let finding = format!(
            "no money was received: {name} failed, bounced or expired{reason}. The order is \
             not paid"
        );
        (finding, NextStep::Escalate)
    } else if charge.is_unpaid() {
        (
            format!("the customer never completed {name}. No money was received"),
            NextStep::Escalate,
        )
    } else {
        (
            format!("the provider is still processing {name}, and it can still fail"),
            NextStep::Wait,
        )
    };
    let payment = row.id_for_display();
    Remark::lead(format!(
        "Our database says that payment {payment} is paid, but {finding}."
    ))
    .needs(need)
}

fn describe_charge_still_open_for_payment(charge: &ObservedCharge) -> String {
    let state = charge.details.declined_because.as_ref().map_or_else(
        || "has not been paid so far".to_owned(),
        |why| format!("was declined ({why})"),
    );
    format!(
        "{} {state}, and can still be paid. Cancel it at the provider before the customer starts a new payment.",
        charge.provider_ref
    )
}

fn charge_details(charge: &ObservedCharge) -> Vec<Remark> {
    let (name, details) = (&charge.provider_ref, &charge.details);
    let mut all = Vec::new();
    if let (ChargeStatusClass::Authorised, Some(expiry)) =
        (charge.status(), details.hold_expires_at)
    {
        all.push(Remark::detail(format!(
            "The authorisation hold {name} expires at {}. After that it cannot be captured.",
            format_timestamp(expiry)
        )));
    }
    if details.dispute == Some(DisputeState::Won) {
        all.push(Remark::detail(format!(
            "The customer disputed {name}, and the dispute was won, so we keep the money."
        )));
    }
    all.extend(
        details
            .refunds
            .iter()
            .map(|refund| Remark::detail(describe_refund(charge, refund))),
    );
    let (failed, made): (Vec<&Refund>, Vec<&Refund>) = details
        .refunds
        .iter()
        .partition(|refund| refund.state == RefundState::Failed);
    let was_made_again = |failed: &&Refund| made.iter().any(|other| other.amount == failed.amount);
    if charge.holds_money() && !failed.iter().all(was_made_again) {
        all.push(Remark::silent().needs(NextStep::Escalate));
    }
    if has_repeated_refund(&made) {
        let text = format!(
            "{name} has two refunds of the same amount within minutes. One refund may have been sent twice."
        );
        all.push(Remark::detail(text).needs(NextStep::Escalate));
    }
    all
}

fn describe_refund(charge: &ObservedCharge, refund: &Refund) -> String {
    let id = refund.provider_ref.as_ref().map(|id| format!(" {id}"));
    let amount = refund.amount.zip(charge.requested());
    let amount = amount.map(|(minor, whole)| format!(" of {}", Money { minor, ..whole }));
    let charge = &charge.provider_ref;
    let state = match refund.state {
        RefundState::Succeeded => "succeeded",
        RefundState::Pending => "is not final yet",
        RefundState::Failed => "failed, so the customer did not get this money",
    };
    format!(
        "Refund{}{} for {charge}, created at {}, {state}.",
        id.unwrap_or_default(),
        amount.unwrap_or_default(),
        format_optional_time(refund.created_at)
    )
}

fn has_repeated_refund(refunds: &[&Refund]) -> bool {
    let mut known: Vec<_> = refunds
        .iter()
        .filter_map(|refund| refund.amount.zip(refund.created_at))
        .collect();
    known.sort_unstable();
    known.windows(2).any(|pair| {
        matches!(pair, [(amount, first), (same, second)]
            if amount == same && age(*first, *second) <= DUPLICATE_REFUND_WINDOW)
    })
}
