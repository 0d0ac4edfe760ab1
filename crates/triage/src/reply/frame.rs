//! The sentences around a reply's account of the charges: whether the order is paid, and what the customer can do.
//!
//! An order without a charge is called not paid only if its own status agrees, because it may have been paid by a
//! transfer or a voucher. A reply does not invite a new payment for an order that is cancelled.

use std::collections::BTreeSet;

use serde::Deserialize;

use super::language::CustomerReplyKind;
use crate::case::SupportCase;
use crate::verdict::{OrderBalance, OrderVerdict, SupportCaseVerdict};
use payments::ids::OrderId;
use payments::money::Totals;
use payments::next_step::NextStep;
use payments::record::OrderStatusCategory;

/// A longer id, such as a UUID, is none that a customer knows.
const MAX_ORDER_ID_CHARS: usize = 24;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize, strum::Display)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub(super) enum Opening {
    Paid,
    SeveralPaid,
    NotPaid,
    NotPaidSoFar,
    Refunded,
    /// It claims nothing.
    Thanks,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize, strum::Display)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub(super) enum Closing {
    NothingToDo,
    MayPayAgain,
    MayComplete,
    WaitForCancel,
    WillWrite,
    PassedOn,
    WriteAgain,
}

pub(super) struct Frame {
    pub opening: Opening,
    pub closing: Option<Closing>,
    pub order: Option<String>,
}

/// What an order's own row says about paying it, the weightiest last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Standing {
    Payable,
    Closed,
    /// It may have been paid outside the provider, as by a bank transfer or a voucher.
    MayBePaid,
}

impl Standing {
    fn of(orders: &[&OrderVerdict]) -> Self {
        let standings = orders.iter().filter_map(|order| order.balance.standing);
        let weightiest = standings.map(Self::from).max();
        weightiest.unwrap_or(Self::Payable)
    }
}

impl From<OrderStatusCategory> for Standing {
    fn from(status: OrderStatusCategory) -> Self {
        use OrderStatusCategory as Status;
        match status {
            Status::Unpaid | Status::Missing => Self::Payable,
            Status::Cancelled | Status::Expired => Self::Closed,
            Status::Paid | Status::Later | Status::Advanced | Status::Unclear => Self::MayBePaid,
        }
    }
}

impl Frame {
    pub fn new(kind: CustomerReplyKind, triage: &SupportCaseVerdict) -> Self {
        let orders: Vec<&OrderVerdict> = triage.meant_orders().collect();
        let standing = Standing::of(&orders);
        let opening = choose_opening(kind, &orders, standing);
        let can_name = orders.len() == 1 || opening == Opening::SeveralPaid;
        let numbers: Option<Vec<&str>> = if can_name {
            orders.iter().map(|order| known_number(order)).collect()
        } else {
            None
        };
        Self {
            opening,
            closing: choose_closing(kind, opening, triage.next, standing),
            order: numbers.map(|all| all.join(", ")),
        }
    }
}

fn choose_opening(
    kind: CustomerReplyKind,
    orders: &[&OrderVerdict],
    standing: Standing,
) -> Opening {
    use CustomerReplyKind as Kind;
    match kind {
        Kind::Checking | Kind::Refunding | Kind::OnlyHeld | Kind::NoneFound => Opening::Thanks,
        Kind::Nothing
        | Kind::AllDeclined
        | Kind::DeclinedSoFar
        | Kind::NotCompleted
        | Kind::NotFinal
            if standing == Standing::MayBePaid =>
        {
            Opening::Thanks
        }
        Kind::Nothing | Kind::AllDeclined => Opening::NotPaid,
        Kind::DeclinedSoFar | Kind::NotCompleted | Kind::NotFinal => Opening::NotPaidSoFar,
        Kind::AllBack | Kind::FoundRefunded => Opening::Refunded,
        Kind::Once
        | Kind::InParts
        | Kind::Hold
        | Kind::Declined
        | Kind::Refunded
        | Kind::PartBack
        | Kind::ShownTwice
        | Kind::Twice
        | Kind::TwiceRefunded
        | Kind::TwoOrders
        | Kind::SeveralFound
        | Kind::RepeatedOrder
        | Kind::PaidNotShown
        | Kind::Found => match orders {
            _ if !orders.iter().all(|order| is_paid_in_full(order)) => Opening::Thanks,
            [] => Opening::Thanks,
            [_] => Opening::Paid,
            [_, _, ..] => Opening::SeveralPaid,
        },
    }
}

/// Whether both the provider and our rows have the whole price. One charge may be only a deposit.
fn is_paid_in_full(order: &OrderVerdict) -> bool {
    let OrderBalance {
        due,
        booked,
        standing,
        ..
    } = &order.balance;
    let covers = |sums: &Totals| {
        due.iter().all(|price| {
            sums.iter()
                .any(|sum| sum.currency == price.currency && sum.minor >= price.minor)
        })
    };
    let is_waiting = standing.is_some_and(|own| {
        own != OrderStatusCategory::Missing && Standing::from(own) != Standing::MayBePaid
    });
    due.iter().any(|price| price.minor > 0) && covers(&order.taken) && covers(booked) && !is_waiting
}

/// A closing promises an answer only where support's own next step is to get one from on-call.
fn choose_closing(
    kind: CustomerReplyKind,
    opening: Opening,
    next: NextStep,
    standing: Standing,
) -> Option<Closing> {
    use CustomerReplyKind as Kind;
    let is_left_checkout = kind == Kind::NotCompleted && standing == Standing::Payable;
    match next {
        NextStep::Escalate if is_left_checkout => return Some(Closing::WaitForCancel),
        NextStep::Wait if is_left_checkout => return Some(Closing::MayComplete),
        NextStep::Refund | NextStep::State | NextStep::Escalate => return Some(Closing::WillWrite),
        NextStep::Resume(_) | NextStep::Correct(_) => return Some(Closing::PassedOn),
        _ if kind == Kind::Checking => return Some(Closing::WriteAgain),
        NextStep::LookUp | NextStep::Wait => return None,
        NextStep::Nothing => {}
    }
    let asks_for_answer = matches!(kind, Kind::Found | Kind::TwoOrders | Kind::RepeatedOrder);
    match opening {
        Opening::NotPaid if standing == Standing::Payable => Some(Closing::MayPayAgain),
        Opening::Paid if !asks_for_answer => Some(Closing::NothingToDo),
        Opening::Paid
        | Opening::NotPaid
        | Opening::SeveralPaid
        | Opening::NotPaidSoFar
        | Opening::Refunded
        | Opening::Thanks => None,
    }
}

/// Lists the orders of the verdict and the customer's other paid ones of that amount, if the customer knows all their numbers.
pub(super) fn numbers_of_repeated_orders(
    case: &SupportCase,
    triage: &SupportCaseVerdict,
) -> Option<String> {
    let paid = case
        .nearby
        .iter()
        .filter(|nearby| !nearby.charges.is_empty());
    let others = paid.map(|nearby| {
        number_to_quote(
            nearby.payment.order_code.as_ref(),
            nearby.payment.order.as_ref(),
        )
    });
    let own = triage.meant_orders().map(known_number);
    let numbers: BTreeSet<&str> = own.chain(others).collect::<Option<_>>()?;
    (numbers.len() > 1).then(|| Vec::from_iter(numbers).join(", "))
}

fn known_number(order: &OrderVerdict) -> Option<&str> {
    number_to_quote(order.order_code.as_ref(), order.order.as_ref())
}

fn number_to_quote<'o>(code: Option<&'o OrderId>, id: Option<&'o OrderId>) -> Option<&'o str> {
    if let Some(code) = code {
        return Some(code.as_str());
    }
    let id = id?.as_str();
    let is_plain = id
        .chars()
        .all(|c| c.is_alphanumeric() || "-_#/".contains(c));
    (is_plain && id.len() <= MAX_ORDER_ID_CHARS).then_some(id)
}
