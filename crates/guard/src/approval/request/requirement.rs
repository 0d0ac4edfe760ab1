//! Decides whether a change needs an approver. The first rule that applies gives the reason that is shown.

use serde::{Deserialize, Serialize};

use crate::action::{ApprovalRule, GuardedChange};
use crate::record_history::RecordWithHistory;
use payments::balance::ChargeOwner;
use payments::environment::{Environment, EnvironmentKind};
use payments::evidence::{Evidence, LookUpCalibrationResult};
use payments::ids::PaymentId;
use payments::money::Money;
use payments::policy::Policy;
use payments::record::OrderStatusCategory;
use payments::terms::SecondDelivery;

/// Whether a change needs approval.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "need", content = "why")]
pub enum ApprovalRequirement {
    /// No approval is needed.
    No,
    /// Approval is needed, for the reason in this sentence.
    Yes(String),
}

/// Decides whether `change` needs approval for this payment in this environment.
pub fn approval_needed(
    change: &GuardedChange,
    record: &RecordWithHistory,
    environment: &Environment,
    policy: &Policy,
) -> ApprovalRequirement {
    let always =
        |why: &str| ApprovalRequirement::Yes(format!("{why}, so it always needs approval."));
    let calibration = record
        .newest_provider_look_up()
        .and_then(Evidence::provider_calibration_result);
    let rests_on_absence = matches!(
        change,
        GuardedChange::LetRetry { .. } | GuardedChange::NotCharged { .. }
    );
    match change.approval_rule() {
        ApprovalRule::Never => ApprovalRequirement::No,
        ApprovalRule::Always(why)
            if rests_on_absence && calibration == Some(LookUpCalibrationResult::NoPaidRows) =>
        {
            ApprovalRequirement::Yes(format!(
                "{why}, so it always needs approval. There is no paid payment with which to \
                 test the provider's API key, so the approver also has to confirm the \
                 account and the links."
            ))
        }
        ApprovalRule::ByRisk | ApprovalRule::Always(_)
            if let Some(later) = repeating_payment(change, record) =>
        {
            ApprovalRequirement::Yes(format!(
                "The same customer began payment {later} of the same amount soon afterwards, and may have \
                 bought the same thing again. The approver has to check that both orders are wanted."
            ))
        }
        ApprovalRule::ByRisk if record.is_acknowledged() => {
            always("The purchase was acknowledged and may have been settled by hand")
        }
        ApprovalRule::ByRisk if let Some(why) = doubt_about_application_step(change, record) => {
            ApprovalRequirement::Yes(why)
        }
        ApprovalRule::ByRisk if may_serve_again(change, record) => {
            always("The order no longer waits and may have been served by hand")
        }
        ApprovalRule::ByRisk if uses_charge_matched_by_order(change, record) => {
            always("This uses a charge that names the order but not this payment")
        }
        ApprovalRule::ByRisk if uses_possibly_refunded_charge(change, record) => {
            always("The provider cannot show whether this charge was refunded")
        }
        ApprovalRule::Always(why) if uses_possibly_refunded_charge(change, record) => {
            ApprovalRequirement::Yes(format!(
                "{why}, so it always needs approval. The provider cannot show whether this \
                 charge was refunded, so the approver also has to check that."
            ))
        }
        ApprovalRule::Always(why) => always(why),
        ApprovalRule::ByRisk if record.evidence.iter().any(|one| one.disputed.is_some()) => {
            always("This payment has a disputed lookup")
        }
        ApprovalRule::ByRisk
            if record
                .newest_provider_look_up()
                .is_some_and(Evidence::is_from_settlement_or_webhooks) =>
        {
            always("The provider was not asked and this relies on its reports or events")
        }
        ApprovalRule::ByRisk if environment.kind != EnvironmentKind::Production => {
            ApprovalRequirement::No
        }
        ApprovalRule::ByRisk => {
            let Some(money) = &record.detail.record.money else {
                return ApprovalRequirement::Yes(format!(
                    "The environment {environment} is production, and the amount \
                     is not known."
                ));
            };
            match policy.approval_limits.limit_for_currency(&money.currency) {
                Some(limit) if money.minor < limit.minor => {
                    approval_need_by_amount_limit(money, record, environment)
                }
                Some(limit) => ApprovalRequirement::Yes(format!(
                    "The environment {environment} is production, and {money} is \
                     {limit} or more."
                )),
                None => ApprovalRequirement::Yes(format!(
                    "The environment {environment} is production, where every {} amount needs it.",
                    money.currency
                )),
            }
        }
    }
}

/// Decides whether an amount needs approval under the approval limit that the database enforces. That limit may be
/// stricter than the one in the configuration file.
fn approval_need_by_amount_limit(
    money: &Money,
    record: &RecordWithHistory,
    environment: &Environment,
) -> ApprovalRequirement {
    let production = format!("The environment {environment} is production");
    match record.detail.rows.approval_limit.map(|limit| limit.minor) {
        Some(None) => ApprovalRequirement::Yes(format!(
            "{production}, and its database requires approval for every {} amount.",
            money.currency
        )),
        Some(Some(minor)) if money.minor >= minor => {
            let limit = Money {
                minor,
                currency: money.currency.clone(),
            };
            ApprovalRequirement::Yes(format!(
                "{production}, and its database requires approval from {limit}."
            ))
        }
        Some(Some(_)) | None => ApprovalRequirement::No,
    }
}

/// Returns why a second person has to agree before the application is asked to record a charge.
fn doubt_about_application_step(
    change: &GuardedChange,
    record: &RecordWithHistory,
) -> Option<String> {
    let terms = &record.detail.mapping;
    if terms.application.is_none() || !matches!(change, GuardedChange::Adopt { .. }) {
        return None;
    }
    if let Some(decision) = record
        .detail
        .rows
        .sent_by_decision
        .or(record.detail.rows.fruitless_decision)
    {
        return Some(format!(
            "Decision {decision} has ended, and the payment is still not recorded. An application that cannot complete an order \
             may refund it, so the approver has to check why the step had no effect."
        ));
    }
    let mut doubts = Vec::new();
    if record.detail.rows.is_rowless_charge {
        doubts.push("No row stores this charge, so the approver has to check that it is this application's.");
    }
    if record.detail.resends_to().is_some()
        && terms.second_delivery() == SecondDelivery::MayRepeatWork
    {
        doubts.push("The handler is not declared idempotent, so the approver has to check that no earlier delivery did part of its work.");
    }
    let is_expired = record
        .detail
        .rows
        .order
        .as_ref()
        .is_some_and(|order| order.standing == OrderStatusCategory::Expired);
    if is_expired && record.detail.resends_to().is_some() {
        doubts.push("The order has expired and the handler may revive it, so the approver has to check that it can still be served.");
    }
    (!doubts.is_empty()).then(|| doubts.join(" "))
}

/// A worker that dies between two writes leaves a paid order too, so row writes need an approver only for a later status.
fn may_serve_again(change: &GuardedChange, record: &RecordWithHistory) -> bool {
    matches!(change, GuardedChange::Adopt { .. })
        && record.order_served_without_event().is_some_and(|order| {
            order.standing != OrderStatusCategory::Paid || record.detail.resends_to().is_some()
        })
}

fn repeating_payment<'r>(
    change: &GuardedChange,
    record: &'r RecordWithHistory,
) -> Option<&'r PaymentId> {
    if !matches!(change, GuardedChange::Adopt { .. }) {
        return None;
    }
    record.repeated_by()
}

fn uses_charge_matched_by_order(change: &GuardedChange, record: &RecordWithHistory) -> bool {
    let GuardedChange::Adopt { provider_ref, .. } = change else {
        return false;
    };
    let mut charges = record
        .newest_provider_look_up()
        .into_iter()
        .flat_map(Evidence::charges);
    charges.any(|hit| {
        hit.is_known_by_id(provider_ref)
            && hit.determine_charge_owner(&record.detail) == ChargeOwner::ThisOrder
    })
}

fn uses_possibly_refunded_charge(change: &GuardedChange, record: &RecordWithHistory) -> bool {
    let GuardedChange::Adopt { provider_ref, .. } = change else {
        return false;
    };
    let mut charges = record
        .newest_provider_look_up()
        .into_iter()
        .flat_map(Evidence::charges);
    charges.any(|hit| hit.is_known_by_id(provider_ref) && !hit.details.refund_visibility.is_shown())
}
