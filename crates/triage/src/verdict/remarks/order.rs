//! Says where an order disagrees with its money: it is not paid although its payment has succeeded, or the reverse.

use super::remark::Remark;
use crate::case::{OrderStateAfterSuccessfulPayment as OrderState, Payment};
use crate::verdict::DoubleChargeVerdict;
use crate::verdict::conclude::Ticket;
use payments::balance::{OpenEnd, Role, Row};
use payments::evidence::ChargeStatusClass;
use payments::finding::FindingKind;
use payments::next_step::NextStep;
use payments::record::{OrderStatusCategory as Standing, PaymentRowState};
use payments::time::format_time_of_day;

/// Objects to "not charged" where our database counts the purchase as paid or shipped, and the provider does not
/// explain that. It does if it shows a refund, a settlement without a charge, or the failure of a paid row's charge.
pub(crate) fn paid_in_another_way(ticket: Ticket<'_, '_>) -> Option<Remark> {
    let (balance, rows) = (ticket.balance, &ticket.balance.rows);
    let is_free = |row: &Row| row.money.as_ref().is_some_and(|money| money.minor == 0);
    let is_explained = balance.counted().any(|entry| {
        let status = entry.charge.status();
        status.has_ever_moved_money()
            || status == ChargeStatusClass::Settled
            || entry.booked_by.is_some()
    });
    if is_explained || rows.iter().all(is_free) {
        return None;
    }
    let may_be_served = matches!(
        ticket.purchase.order_standing(ticket.evidence.case),
        Some(Standing::Paid | Standing::Later | Standing::Advanced | Standing::Unclear)
    );
    if !may_be_served && rows.iter().all(|row| row.state != PaymentRowState::Paid) {
        return None;
    }
    let text = "The provider has no charge, but our database shows the purchase as paid or on its way. Check \
                whether it was paid in another way, such as in cash or by a transfer.";
    Some(Remark::lead(text).needs(NextStep::Escalate).unsure())
}

pub(crate) fn remarks(ticket: Ticket<'_, '_>) -> Vec<Remark> {
    let balance = ticket.balance;
    let rows = ticket.purchase.payments.iter();
    let worst = rows
        .filter_map(|row| Some((row.order_state?, *row)))
        .min_by_key(|(state, row)| (*state, row.changed_at(), row.id_for_display()));
    let Some((state, row)) = worst else {
        return Vec::new();
    };
    // An order need not be paid unless a charge holds money for it.
    let mut paying: Vec<_> = balance
        .with_role(Role::Pays)
        .map(|entry| &entry.charge)
        .collect();
    paying.retain(|charge| charge.status() == ChargeStatusClass::Succeeded);
    if paying.is_empty() {
        return Vec::new();
    }
    let finding = describe(state, row);
    for end in &balance.open_ends {
        if let OpenEnd::OrderUpdate(until) = end {
            let at = format_time_of_day(*until);
            let text = format!(
                "{finding} Your application may still be updating it. Check again at {at}."
            );
            return vec![Remark::lead(text).needs(NextStep::Wait).unsure()];
        }
    }
    if balance.has(FindingKind::NoOrder) {
        return unserved_customer(ticket, finding);
    }
    match state {
        OrderState::UnknownStatus | OrderState::Undecided | OrderState::Refunded => {
            // The refund of a part explains the order's status.
            if paying.iter().any(|charge| charge.refunded_minor() != 0) {
                return Vec::new();
            }
            vec![Remark::lead(finding).needs(need(ticket))]
        }
        OrderState::Missing
        | OrderState::Cancelled
        | OrderState::Unpaid
        | OrderState::PartlyPaid
        | OrderState::LaterStatus => vec![Remark::detail(finding)],
    }
}

fn need(ticket: Ticket<'_, '_>) -> Option<NextStep> {
    // A lookup comes first, because it may show that the charge was refunded.
    let mut steps = ticket.steps();
    if ticket.balance.basis.is_none() || steps.any(|step| step.next == Some(NextStep::LookUp)) {
        return None;
    }
    ticket.person_unless_resumable()
}

fn unserved_customer(ticket: Ticket<'_, '_>, finding: String) -> Vec<Remark> {
    let need = need(ticket);
    let mut all = vec![Remark::lead(finding).needs(need)];
    if need.is_none() || ticket.found != DoubleChargeVerdict::PaidNotRecorded {
        return all;
    }
    let advice = "Complete the order in your application, or refund the charge.";
    all.push(Remark::lead(advice));
    for step in ticket.steps() {
        if !step.next.is_some_and(NextStep::is_resume) {
            all.extend(step.instruction.clone().map(Remark::lead));
        }
    }
    all
}

fn describe(state: OrderState, row: &Payment) -> String {
    let status = row.order_status.as_ref();
    let shown = status.map(|status| format!(" (status {status})"));
    let shown = shown.unwrap_or_default();
    let rest = match state {
        OrderState::Missing => "but its order does not exist".to_owned(),
        OrderState::Cancelled => format!("but its order is cancelled{shown}"),
        OrderState::Unpaid => format!("but its order is not paid{shown}"),
        OrderState::UnknownStatus => format!(
            "but it is not known whether its order is paid{shown}. If that status means paid, \
             add it to `paid` in the mapping's orders"
        ),
        OrderState::Undecided => {
            format!("but no paid order was found for it{shown}. Check what the customer received")
        }
        OrderState::Refunded => format!(
            "and our database shows a refund or a return for its order{shown}, but the charge \
             is not known to be refunded in full"
        ),
        OrderState::PartlyPaid => {
            format!("and its order is not paid in full{shown}")
        }
        OrderState::LaterStatus => format!(
            "and its order is at a stage that follows payment{shown}. Add that status to `paid` \
             in the mapping's orders"
        ),
    };
    format!("Payment {} has succeeded, {rest}.", row.id_for_display())
}
