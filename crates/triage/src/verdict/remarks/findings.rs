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

/// Returns the payment row of a charge, if that row says paid although the charge has taken no money.
pub(crate) fn paid_row_without_capture<'a>(
    evidence: &EvidenceByPurchase<'_>,
    charge: &LinkedCharge<'a>,
) -> Option<&'a Payment> {
    let (row, seen) = (charge.payment?, &charge.seen);
    if row.status != Some(PaymentStatus::Succeeded) {
        return None;
    }
    // A settled payment was paid without a charge, as by a bank transfer.
    if seen.status().has_ever_moved_money() || seen.status() == ChargeStatusClass::Settled {
        return None;
    }
    // Only a calibrated lookup after the row's last change outweighs the row. Otherwise either may be right.
    if evidence.case.calibration.is_none() || seen.source != ChargeStateSource::Provider {
        return None;
    }
    let times = seen.asked_at.zip(row.changed_at().or(row.created_at()));
    times
        .is_none_or(|(asked, changed)| asked >= changed)
        .then_some(row)
}

pub(crate) fn remarks(ticket: Ticket<'_, '_>) -> Vec<Remark> {
    let (evidence, balance) = (ticket.evidence, ticket.balance);
    let mut all = Vec::new();
    for discrepancy in &balance.discrepancies {
        all.extend(explain(ticket, discrepancy));
    }
    for end in &balance.open_ends {
        all.extend(explain_open_end(ticket, *end));
    }
    for (charge, entry) in ticket.purchase.entries() {
        if let Some(row) = paid_row_without_capture(evidence, charge) {
            all.push(paid_without_capture(&charge.seen.charge, row));
        } else if evidence.case.calibration.is_some() && charge.seen.awaits_customer() {
            let decides = ticket.verdict == DoubleChargeVerdict::InDoubt;
            let place = if decides { Place::Lead } else { Place::Detail };
            all.push(Remark::at(place, describe_payable(&charge.seen.charge)));
        }
        if entry.role == Role::Verification {
            let text = format!(
                "Charge {} is so small that it was most likely a card verification. It is not a \
                 double charge, but it was not refunded.",
                charge.seen.name
            );
            all.push(Remark::detail(text).needs(NextStep::Escalate).unsure());
        }
        all.extend(charge_details(&charge.seen.charge));
    }
    all
}

fn explain(ticket: Ticket<'_, '_>, discrepancy: &Discrepancy) -> Option<Remark> {
    let said = Remark::lead(sentence(&discrepancy.detail));
    let charge = charge_of(ticket, discrepancy);
    let has_no_money = ticket.balance.charged == Charged::Never;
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
        FindingKind::Refunded => refund_not_shown(ticket, charge?).needs(NextStep::Escalate),
        FindingKind::RefundedStillOpen if has_no_money => {
            refund_not_shown(ticket, charge?).needs(ticket.person_unless_resumable())
        }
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
        | FindingKind::SeveralCharges
        | FindingKind::Undecided => return None,
    })
}

fn charge_of<'t, 'a>(ticket: Ticket<'t, 'a>, found: &Discrepancy) -> Option<&'t LinkedCharge<'a>> {
    ticket.purchase.charges.get(found.entry?)
}

fn refund_not_shown(ticket: Ticket<'_, '_>, charge: &LinkedCharge<'_>) -> Remark {
    let name = &charge.seen.name;
    let text = format!("Charge {name} was refunded, but our database does not show that.");
    let remark = Remark::lead(text).unsure();
    remark.only_about(unbooked_refund(ticket))
}

/// Returns the loose end of a purchase whose rows differ from the provider only by refunds of whole charges.
pub(crate) fn unbooked_refund(ticket: Ticket<'_, '_>) -> Option<LooseEnd> {
    let all = &ticket.balance.discrepancies;
    for found in all {
        let is_refund =
            [FindingKind::Refunded, FindingKind::RefundedStillOpen].contains(&found.kind);
        let seen = &charge_of(ticket, found)?.seen;
        // A reversal without a refunded amount may be a released hold or a bounced debit.
        let is_whole = seen.charge.is_fully_refunded()
            && seen.charge.money.refunded.is_some_and(|minor| minor > 0)
            && seen.charge.money.captured != Some(0);
        if !is_refund || !is_whole || seen.source != ChargeStateSource::Provider {
            return None;
        }
    }
    (!all.is_empty()).then_some(LooseEnd::UnbookedRefund)
}

fn explain_open_end(ticket: Ticket<'_, '_>, end: OpenEnd) -> Option<Remark> {
    if let OpenEnd::BookedRefund(due) = end {
        let text = format!(
            "Our database shows a refund that the provider does not have yet. Check again at {}.",
            format_time_of_day(due)
        );
        return Some(Remark::lead(text).needs(NextStep::Wait).unsure());
    }
    let is_open_row = matches!(end, OpenEnd::Attempt(_) | OpenEnd::Unclosed(_));
    if !is_open_row || ticket.found != DoubleChargeVerdict::NotCharged {
        return None;
    }
    let remark = Remark::silent().needs(ticket.person_unless_resumable());
    // An attempt with an unknown outcome may still turn into a charge, so it is more than a loose end.
    if matches!(end, OpenEnd::Attempt(_)) {
        return Some(remark.unsure());
    }
    Some(remark.unsure().only_about(unbooked_refund(ticket)))
}

fn paid_without_capture(charge: &ObservedCharge, row: &Payment) -> Remark {
    let name = &charge.provider_ref;
    let mut need = NextStep::Escalate;
    let finding = if charge.status() == ChargeStatusClass::Authorised {
        format!("{name} is only an authorisation hold. Nothing was captured")
    } else if charge.is_declined() {
        let reason = charge.details.declined_because.as_ref();
        let reason = reason.map(|why| format!(" ({why})")).unwrap_or_default();
        format!(
            "no money was received: {name} failed, bounced or expired{reason}. The order is not paid"
        )
    } else if charge.is_unpaid() {
        format!("the customer never completed {name}. No money was received")
    } else {
        need = NextStep::Wait;
        format!("the provider is still processing {name}, and it can still fail")
    };
    let payment = row.id_for_display();
    let text = format!("Our database says that payment {payment} is paid, but {finding}.");
    Remark::lead(text).needs(need)
}

fn describe_payable(charge: &ObservedCharge) -> String {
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
    if charge.status() == ChargeStatusClass::Authorised
        && let Some(expiry) = details.hold_expires_at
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
    for refund in &details.refunds {
        all.push(Remark::detail(describe_refund(charge, refund)));
    }
    let refunds = details.refunds.iter();
    let (failed, made): (Vec<&Refund>, Vec<&Refund>) =
        refunds.partition(|refund| refund.state == RefundState::Failed);
    // The customer is still owed a refund that failed and was not made again.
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
