//! The line of a plan about its order, and its verification.

use super::PlanEffectVerification;
use payments::ids::OrderId;
use payments::record::{OrderRowState, ResumeEffectOnOrder};

pub(super) fn describe_order_effect(effect: &ResumeEffectOnOrder, order: &OrderId) -> String {
    match effect {
        ResumeEffectOnOrder::MarkedPaid { .. } => format!("order {order} becomes paid"),
        ResumeEffectOnOrder::KeepsStatus { .. } => {
            format!("order {order} keeps its status, and gets the other values of [finish.adopt]")
        }
        ResumeEffectOnOrder::EndsPaid => {
            format!("order {order} is not written, and has to be paid afterwards")
        }
        ResumeEffectOnOrder::MarkedFailed { .. } => {
            format!("order {order} gets the values of [finish.fail]")
        }
        ResumeEffectOnOrder::LeftAlone => {
            format!("order {order} is left alone: it has moved on, or has another payment")
        }
    }
}

pub(super) fn verify_order_effect(
    effect: &ResumeEffectOnOrder,
    id: &OrderId,
    after: Option<&OrderRowState>,
) -> PlanEffectVerification {
    let Some(order) = after else {
        return PlanEffectVerification::NotKnown(format!("order {id} could not be read"));
    };
    let found = format!("order {id} is {}", order.status_label());
    let must_be_paid = order.must_be_paid
        && !matches!(
            effect,
            ResumeEffectOnOrder::MarkedFailed { .. } | ResumeEffectOnOrder::LeftAlone
        );
    if must_be_paid && !order.standing.is_paid() {
        PlanEffectVerification::No(found)
    } else if effect.order_version_to_write().is_some()
        && effect.order_version_to_write() == order.version.as_ref()
    {
        PlanEffectVerification::No(format!("order {id} was not written"))
    } else {
        PlanEffectVerification::Yes(found)
    }
}
