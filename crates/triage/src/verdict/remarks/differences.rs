//! Tells where the rows, the order and the charges differ, in the words of the balance.

use super::labels::describe_state;
use super::remark::{Place, Remark, sentence};
use crate::case::OrderStateAfterSuccessfulPayment as OrderState;
use crate::verdict::conclude::Ticket;
use crate::verdict::forming::{CaseCharge, ChargeSource, doubts};
use crate::verdict::{Confidence, DoubleChargeVerdict, LooseEnd};
use payments::balance::{Charged, Discrepancy, OpenEnd, Role};
use payments::evidence::{ChargeStatusClass, RefundState};
use payments::finding::FindingKind;
use payments::next_step::NextStep;
use payments::record::PaymentRowState;
use payments::time::{Seconds, format_time_of_day, gap};

/// Two equal refunds this close together may be one request that was sent twice.
const DUPLICATE_REFUND_WINDOW: Seconds = Seconds(600);

pub(crate) fn remarks(ticket: Ticket<'_, '_>) -> Vec<Remark> {
    let (discrepancies, ends) = (
        ticket.balance.discrepancies.iter(),
        ticket.balance.open_ends.iter(),
    );
    let mut all = order_remarks(ticket);
    all.extend(discrepancies.filter_map(|found| discrepancy(ticket, found)));
    all.extend(ends.filter_map(|end| open_end(ticket, *end)));
    for (charge, entry) in ticket.purchase.entries() {
        all.extend(without_money(ticket, charge));
        all.extend(odd_refunds(charge));
        if entry.role == Role::Verification {
            let text = format!(
                "Charge {} is so small that it was most likely a card verification. It is not a \
                 double charge, but it was not refunded.",
                charge.id()
            );
            all.push(Remark::detail(text).needs(NextStep::Escalate).unsure());
        }
    }
    all
}

fn discrepancy(ticket: Ticket<'_, '_>, found: &Discrepancy) -> Option<Remark> {
    use FindingKind as Kind;
    let said = Remark::lead(sentence(&found.detail)).needs(NextStep::Escalate);
    let charge = found
        .entry
        .and_then(|index| ticket.purchase.charges.get(index));
    let has_no_money = ticket.balance.charged == Charged::Never;
    let is_once = ticket.found == DoubleChargeVerdict::ChargedOnce;
    Some(match found.kind {
        Kind::OtherAmount if is_once && charge.and_then(amount_mismatch).is_some() => {
            said.at_most(Confidence::Low)
        }
        Kind::OtherAmount | Kind::NotRefunded | Kind::OtherCharge => said,
        Kind::HoldLapsed => Remark {
            text: format!(
                "The hold for {} has lapsed or was released, but the order is placed and nothing pays \
                 for it. Someone has to collect the money or cancel the order.",
                ticket.purchase.name
            ),
            ..said
        },
        Kind::NotCharged | Kind::UnknownId if charge.is_none() => said,
        Kind::Refunded => said.unsure().only_about(unbooked_refund(ticket)),
        Kind::RefundedStillOpen if has_no_money => {
            let remark = said.needs(ticket.person_unless_resumable());
            remark.unsure().only_about(unbooked_refund(ticket))
        }
        Kind::HoldLeftBehind => {
            let text = format!("{} Capture or release it in your application.", said.text);
            Remark::detail(text).needs(has_no_money.then_some(NextStep::Escalate))
        }
        // The verdict, or another remark, says these.
        Kind::NotRecorded
        | Kind::Disputed
        | Kind::ChargedBack
        | Kind::ChargedTwice
        | Kind::NotCharged
        | Kind::UnknownId
        | Kind::HoldExpiring
        | Kind::NoOrder
        | Kind::RefundedStillOpen
        | Kind::SeveralCharges
        | Kind::Undecided => return None,
    })
}

pub(crate) fn amount_mismatch(charge: &CaseCharge<'_>) -> Option<String> {
    let (row, charge) = (charge.payment?, &charge.observed);
    let (ours, kept) = (charge.due_for_price(row.money()?), charge.kept()?);
    let is_covered = charge.requested()? == ours && kept.minor <= ours.minor;
    let captured = charge.captured()?;
    (!is_covered && captured != ours && kept != ours).then(|| {
        format!("The amounts differ: our database says {ours}, and the provider says {captured}.")
    })
}

/// Returns the loose end of a purchase whose rows differ from the provider only by refunds of whole charges.
pub(crate) fn unbooked_refund(ticket: Ticket<'_, '_>) -> Option<LooseEnd> {
    let all = &ticket.balance.discrepancies;
    for found in all {
        let is_refund = matches!(
            found.kind,
            FindingKind::Refunded | FindingKind::RefundedStillOpen
        );
        let charge = ticket.purchase.charges.get(found.entry?)?;
        // A reversal without a refunded amount may be a released hold or a bounced debit.
        let money = &charge.observed.money;
        let is_whole = charge.observed.is_fully_refunded()
            && money.refunded > Some(0)
            && money.captured != Some(0);
        if !is_refund || !is_whole || charge.source != ChargeSource::Provider {
            return None;
        }
    }
    (!all.is_empty()).then_some(LooseEnd::UnbookedRefund)
}

fn open_end(ticket: Ticket<'_, '_>, end: OpenEnd) -> Option<Remark> {
    let wait = |what: &str, until| {
        let text = format!("{what} Check again at {}.", format_time_of_day(until));
        Some(Remark::lead(text).needs(NextStep::Wait).unsure())
    };
    match (end, ticket.found) {
        (OpenEnd::BookedRefund(until), _) => wait(
            "Our database shows a refund that the provider does not have yet.",
            until,
        ),
        (OpenEnd::OrderUpdate(until), _) => {
            wait("Your application may still be updating the order.", until)
        }
        (OpenEnd::Checkout(_), DoubleChargeVerdict::PaidNotRecorded) => {
            let text =
                "Another checkout of this purchase is still open, so the customer can pay again.";
            Some(Remark::lead(text).unsure())
        }
        // An attempt with an unknown outcome may still turn into a charge, so it is more than a loose end.
        (OpenEnd::Attempt(_), DoubleChargeVerdict::NotCharged) => Some(
            Remark::silent()
                .needs(ticket.person_unless_resumable())
                .unsure(),
        ),
        (OpenEnd::Unclosed(_), DoubleChargeVerdict::NotCharged) => {
            let remark = Remark::silent().needs(ticket.person_unless_resumable());
            Some(remark.unsure().only_about(unbooked_refund(ticket)))
        }
        _ => None,
    }
}

/// Tells of a charge that has taken no money, if its row says paid or the customer can still pay it.
fn without_money(ticket: Ticket<'_, '_>, charge: &CaseCharge<'_>) -> Option<Remark> {
    let (case, id, observed) = (ticket.evidence.case, charge.id(), &charge.observed);
    let reason = observed.details.declined_because.as_ref();
    let reason = reason.map_or_default(|why| format!(" ({why})"));
    if let Some(row) = charge.payment
        && row.stored.state == PaymentRowState::Paid
        && doubts::took_no_money(charge)
        && doubts::outweighs_row(case, charge, row)
    {
        let paid = format!(
            "Our database says that payment {} is paid",
            row.id_for_display()
        );
        if observed.may_still_take_money() && charge.status() != ChargeStatusClass::Authorised {
            let text = format!(
                "{paid}, but the provider is still processing {id}, and it can still fail."
            );
            return Some(Remark::lead(text).needs(NextStep::Wait));
        }
        let state = describe_state(observed);
        let text = format!("{paid}, but no money was received from {id}, which {state}{reason}.");
        return Some(Remark::lead(text).needs(NextStep::Escalate));
    }
    if case.calibration.is_none() || charge.status() != ChargeStatusClass::Open {
        return None;
    }
    let state = if reason.is_empty() {
        "has not been paid so far"
    } else {
        "was declined"
    };
    let text = format!(
        "{id} {state}{reason}, and can still be paid. Cancel it at the provider before the customer starts a new payment."
    );
    let decides = ticket.verdict == DoubleChargeVerdict::InDoubt;
    Some(Remark::at(
        if decides { Place::Lead } else { Place::Detail },
        text,
    ))
}

fn odd_refunds(charge: &CaseCharge<'_>) -> Option<Remark> {
    let refunds = charge.observed.details.refunds.iter();
    let (failed, mut made): (Vec<_>, Vec<_>) =
        refunds.partition(|refund| refund.state == RefundState::Failed);
    made.sort_by_key(|refund| (refund.amount, refund.created_at));
    for (first, second) in made.iter().zip(made.iter().skip(1)) {
        let times = first.created_at.zip(second.created_at);
        let is_soon = times.is_some_and(|(at, then)| gap(at, then) <= DUPLICATE_REFUND_WINDOW);
        if is_soon && first.amount.is_some() && first.amount == second.amount {
            let id = charge.id();
            let text = format!(
                "{id} has two refunds of the same amount within minutes. One refund may have been sent twice."
            );
            return Some(Remark::detail(text).needs(NextStep::Escalate));
        }
    }
    // The customer is still owed a refund that failed and was not made again.
    let is_owed = failed
        .iter()
        .any(|failed| made.iter().all(|other| other.amount != failed.amount));
    (is_owed && charge.observed.holds_money()).then(|| Remark::silent().needs(NextStep::Escalate))
}

/// Tells of an order that is not paid, although a charge holds its payment's money.
fn order_remarks(ticket: Ticket<'_, '_>) -> Vec<Remark> {
    let (balance, rows) = (ticket.balance, ticket.purchase.payments.iter());
    let states =
        rows.filter_map(|row| Some((row.order_state?, row.id_for_display(), &row.order_status)));
    let mut paying: Vec<_> = balance
        .with_role(Role::Pays)
        .map(|entry| &entry.charge)
        .collect();
    paying.retain(|charge| charge.status() == ChargeStatusClass::Succeeded);
    let (Some((state, payment, status)), false) = (states.min(), paying.is_empty()) else {
        return Vec::new();
    };
    let shown = status.as_ref().map(|status| format!(" (status {status})"));
    let (what, advice) = state.description();
    let text = format!(
        "Payment {payment} has succeeded, {what}{}.{advice}",
        shown.unwrap_or_default()
    );
    // A lookup comes first, because it may show that the charge was refunded.
    let needs_lookup = balance.basis.is_none()
        || ticket
            .steps()
            .any(|step| step.next == Some(NextStep::LookUp));
    let need = if needs_lookup {
        None
    } else {
        ticket.person_unless_resumable()
    };
    let is_unclear = matches!(
        state,
        OrderState::UnknownStatus | OrderState::Undecided | OrderState::Refunded
    );
    // The refund of a part explains an order's status.
    let is_explained = paying.iter().any(|charge| charge.refunded_minor() != 0);
    if !balance.has(FindingKind::NoOrder) && (!is_unclear || is_explained) {
        return vec![Remark::detail(text)];
    }
    let mut all = vec![Remark::lead(text).needs(need)];
    if need.is_some() && !is_unclear && ticket.found == DoubleChargeVerdict::PaidNotRecorded {
        all.push(Remark::lead(
            "Complete the order in your application, or refund the charge.",
        ));
        let steps = ticket
            .steps()
            .filter(|step| !step.next.is_some_and(NextStep::is_resume));
        all.extend(steps.filter_map(|step| step.instruction.clone().map(Remark::lead)));
    }
    all
}
