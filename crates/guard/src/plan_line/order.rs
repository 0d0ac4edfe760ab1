//! The line of a plan about its order, and its verification.

use super::ReadBack;
use payments::ids::OrderId;
use payments::terms::{OrderEffect, OrderFacts};

pub(super) fn text(effect: &OrderEffect, order: &OrderId) -> String {
    match effect {
        OrderEffect::MarkedPaid { .. } => format!("order {order} becomes paid"),
        OrderEffect::KeepsStatus { .. } => {
            format!("order {order} keeps its status, and gets the other values of [finish.adopt]")
        }
        OrderEffect::EndsPaid => {
            format!("order {order} is not written, and has to be paid afterwards")
        }
        OrderEffect::MarkedFailed { .. } => {
            format!("order {order} gets the values of [finish.fail]")
        }
        OrderEffect::LeftAlone => {
            format!("order {order} is left alone: it has moved on, or has another payment")
        }
    }
}

pub(super) fn read_back(
    effect: &OrderEffect,
    id: &OrderId,
    after: Option<&OrderFacts>,
) -> ReadBack {
    let Some(order) = after else {
        return ReadBack::NotKnown(format!("order {id} could not be read"));
    };
    let found = format!("order {id} is {}", order.label());
    let must_be_paid = order.must_be_paid
        && !matches!(
            effect,
            OrderEffect::MarkedFailed { .. } | OrderEffect::LeftAlone
        );
    if must_be_paid && !order.standing.is_paid() {
        ReadBack::No(found)
    } else if effect.version().is_some() && effect.version() == order.version.as_ref() {
        ReadBack::No(format!("order {id} was not written"))
    } else {
        ReadBack::Yes(found)
    }
}
