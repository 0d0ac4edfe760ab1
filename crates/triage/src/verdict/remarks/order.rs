//! Says what became of an order that is not paid although its payment has succeeded.

use super::remark::Remark;
use crate::case::{OrderStateAfterSuccessfulPayment, Payment};
use crate::verdict::conclude::Ticket;
use crate::verdict::{Confidence, DoubleChargeVerdict};
use payments::balance::{OpenEnd, Role};
use payments::evidence::ChargeStatusClass;
use payments::finding::FindingKind;
use payments::next_step::NextStep;
use payments::time::format_time_of_day;

pub(crate) fn remarks(ticket: Ticket<'_, '_>) -> Vec<Remark> {
    let Ticket {
        purchase, balance, ..
    } = ticket;
    let rows = purchase.payments.iter();
    let worst = rows
        .filter_map(|row| Some((row.order_state?, *row)))
        .min_by_key(|(state, row)| (*state, row.changed_at(), row.id_for_display()));
    let paying = || {
        let charges = balance.with_role(Role::Pays).map(|one| &one.charge);
        charges.filter(|charge| charge.status() == ChargeStatusClass::Succeeded)
    };
    let Some((state, row)) = worst.filter(|_| paying().next().is_some()) else {
        return Vec::new();
    };
    let finding = describe_order_state(state, row);
    if let Some(OpenEnd::OrderUpdate(end)) =
        (balance.open_ends.iter()).find(|end| matches!(end, OpenEnd::OrderUpdate(_)))
    {
        let end = format_time_of_day(*end);
        let text =
            format!("{finding} Your application may still be updating it. Check again at {end}.");
        return vec![
            Remark::lead(text)
                .needs(NextStep::Wait)
                .at_most(Confidence::Medium),
        ];
    }
    // A lookup comes first, because it may show that the charge was refunded.
    let need = ticket.person_unless_resumable().filter(|_| {
        balance.basis.is_some()
            && ticket
                .steps()
                .all(|step| step.next != Some(NextStep::LookUp))
    });
    match state {
        _ if balance.has(FindingKind::NoOrder) => {
            let advice = (ticket.found == DoubleChargeVerdict::PaidNotRecorded && need.is_some())
                .then(|| {
                    "Complete the order in your application, or refund the charge.".to_owned()
                });
            let steps = ticket
                .steps()
                .filter(|step| !step.next.is_some_and(NextStep::is_resume));
            let own = steps
                .filter_map(|step| step.instruction.clone())
                .filter(|_| advice.is_some());
            let more: Vec<Remark> = advice
                .clone()
                .into_iter()
                .chain(own)
                .map(Remark::lead)
                .collect();
            [vec![Remark::lead(finding).needs(need)], more].concat()
        }
        OrderStateAfterSuccessfulPayment::UnknownStatus
        | OrderStateAfterSuccessfulPayment::Undecided
        | OrderStateAfterSuccessfulPayment::Refunded
            if paying().all(|charge| charge.refunded_minor() == 0) =>
        {
            vec![Remark::lead(finding).needs(need)]
        }
        // The refund of a part explains the order's status.
        OrderStateAfterSuccessfulPayment::UnknownStatus
        | OrderStateAfterSuccessfulPayment::Undecided
        | OrderStateAfterSuccessfulPayment::Refunded => Vec::new(),
        OrderStateAfterSuccessfulPayment::Missing
        | OrderStateAfterSuccessfulPayment::Cancelled
        | OrderStateAfterSuccessfulPayment::Unpaid
        | OrderStateAfterSuccessfulPayment::PartlyPaid
        | OrderStateAfterSuccessfulPayment::LaterStatus => vec![Remark::detail(finding)],
    }
}

fn describe_order_state(state: OrderStateAfterSuccessfulPayment, row: &Payment) -> String {
    let status = row.order_status.as_ref();
    let shown = status.map(|status| format!(" (status {status})"));
    let shown = shown.unwrap_or_default();
    let rest = match state {
        OrderStateAfterSuccessfulPayment::Missing => "but its order does not exist".to_owned(),
        OrderStateAfterSuccessfulPayment::Cancelled => format!("but its order is cancelled{shown}"),
        OrderStateAfterSuccessfulPayment::Unpaid => format!("but its order is not paid{shown}"),
        OrderStateAfterSuccessfulPayment::UnknownStatus => format!(
            "but it is not known whether its order is paid{shown}. If that status means paid, \
             add it to `paid` in the mapping's orders"
        ),
        OrderStateAfterSuccessfulPayment::Undecided => {
            format!("but no paid order was found for it{shown}. Check what the customer received")
        }
        OrderStateAfterSuccessfulPayment::Refunded => format!(
            "and our database shows a refund or a return for its order{shown}, but the charge \
             is not known to be refunded in full"
        ),
        OrderStateAfterSuccessfulPayment::PartlyPaid => {
            format!("and its order is not paid in full{shown}")
        }
        OrderStateAfterSuccessfulPayment::LaterStatus => format!(
            "and its order is at a stage that follows payment{shown}. Add that status to `paid` \
             in the mapping's orders"
        ),
    };
    format!("Payment {} has succeeded, {rest}.", row.id_for_display())
}
