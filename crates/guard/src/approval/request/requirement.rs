//! Decides whether a change needs an approver. The first rule that applies gives the reason that is shown.

use serde::{Deserialize, Serialize};

use crate::action::{ApprovalRule, GuardedChange};
use crate::record_history::RecordWithHistory;
use payments::balance::ChargeOwner;
use payments::environment::{Environment, EnvironmentKind};
use payments::evidence::{
    ChargeEvents, Evidence, LookUpCalibrationResult, ObservedCharge, RepeatedPurchase,
};
use payments::money::Money;
use payments::policy::Policy;
use payments::record::OrderStatusCategory;
use payments::terms::{ResumeExecutor, SecondDelivery};

/// Whether a change needs approval.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "need", content = "why")]
pub enum ApprovalRequirement {
    No,
    /// Approval is needed, for the reason in this sentence.
    Yes(String),
}

pub fn approval_needed(
    change: &GuardedChange,
    record: &RecordWithHistory,
    environment: &Environment,
    policy: &Policy,
) -> ApprovalRequirement {
    let why = match change.approval_rule() {
        ApprovalRule::Never => None,
        ApprovalRule::Always(why) => Some(reason_of_rule(why, change, record)),
        ApprovalRule::ByRisk => {
            risk_of_case(change, record).or_else(|| risk_of_amount(record, environment, policy))
        }
    };
    why.map_or(ApprovalRequirement::No, ApprovalRequirement::Yes)
}

fn always(why: &str) -> String {
    format!("{why}, so it always needs approval.")
}

/// The change needs an approver in any case, so this only finds what else the approver has to check.
fn reason_of_rule(why: &str, change: &GuardedChange, record: &RecordWithHistory) -> String {
    let rule = always(why);
    let lookup = record.newest_provider_look_up();
    let calibration = lookup.and_then(Evidence::provider_calibration_result);
    let rests_on_absence = matches!(
        change,
        GuardedChange::LetRetry { .. } | GuardedChange::NotCharged { .. }
    );
    // The key of another account would show no charge either.
    if rests_on_absence && calibration == Some(LookUpCalibrationResult::NoPaidRows) {
        return format!(
            "{rule} There is no paid payment with which to test the provider's API key, so the \
             approver also has to confirm the account and the links."
        );
    }
    if let Some(why) = repeated_order(change, record) {
        return why;
    }
    if adopted_charges(change, record).any(hides_refunds) {
        return format!(
            "{rule} The provider cannot show whether this charge was refunded, so the approver \
             also has to check that."
        );
    }
    rule
}

/// Finds a risk that needs an approver in every environment, and for every amount.
fn risk_of_case(change: &GuardedChange, record: &RecordWithHistory) -> Option<String> {
    if adopted_charges(change, record).any(|charge| charge.details.lacks_amount) {
        let rule = always("The provider shows only a status and the amount is not confirmed");
        return Some(match repeated_order(change, record) {
            Some(repeated) => format!("{rule} {repeated}"),
            None => rule,
        });
    }
    if let Some(why) = repeated_order(change, record) {
        return Some(why);
    }
    if record.is_acknowledged() {
        return Some(always(
            "The purchase was acknowledged and may have been settled by hand",
        ));
    }
    if let Some(why) = doubt_about_application_step(change, record) {
        return Some(why);
    }
    if adopted_charges(change, record).any(|charge| awaits_first_delivery(charge, record)) {
        return Some(
            "A success event of this charge has not reached your handler yet, so the approver has to confirm that the handler \
             ignores a payment which is already paid. Skipping known event ids is not enough."
                .to_owned(),
        );
    }
    if may_serve_again(change, record) {
        return Some(always(
            "The order no longer waits and may have been served by hand",
        ));
    }
    if adopted_charges(change, record)
        .any(|charge| charge.determine_charge_owner(&record.detail) == ChargeOwner::ThisOrder)
    {
        return Some(always(
            "This uses a charge that names the order but not this payment",
        ));
    }
    if adopted_charges(change, record).any(hides_refunds) {
        return Some(always(
            "The provider cannot show whether this charge was refunded",
        ));
    }
    let mut lookups = record.evidence.iter();
    if lookups.any(|lookup| lookup.disputed.is_some()) {
        return Some(always("This payment has a disputed lookup"));
    }
    let newest = record.newest_provider_look_up();
    if newest.is_some_and(Evidence::is_from_settlement_or_webhooks) {
        return Some(always("This relies on the provider's reports or events"));
    }
    None
}

/// In production, an amount goes without an approver only if it is known to be below the limit of its currency.
fn risk_of_amount(
    record: &RecordWithHistory,
    environment: &Environment,
    policy: &Policy,
) -> Option<String> {
    if environment.kind != EnvironmentKind::Production {
        return None;
    }
    let production = format!("The environment {environment} is production");
    let Some(money) = &record.detail.record.money else {
        return Some(format!("{production}, and the amount is not known."));
    };
    let currency = &money.currency;
    let Some(limit) = policy.approval_limits.limit_for_currency(currency) else {
        return Some(format!(
            "{production}, where every {currency} amount needs it."
        ));
    };
    if money.minor >= limit.minor {
        return Some(format!("{production}, and {money} is {limit} or more."));
    }
    // The database enforces a limit of its own, which may be stricter than that of the configuration.
    let Some(minor) = record.detail.rows.approval_limit?.minor else {
        return Some(format!(
            "{production}, and its database requires approval for every {currency} amount."
        ));
    };
    if money.minor >= minor {
        let currency = currency.clone();
        let limit = Money { minor, currency };
        return Some(format!(
            "{production}, and its database requires approval from {limit}."
        ));
    }
    None
}

/// Returns why a second person has to agree before the application is asked to record a charge.
fn doubt_about_application_step(
    change: &GuardedChange,
    record: &RecordWithHistory,
) -> Option<String> {
    let (terms, rows) = (&record.detail.mapping, &record.detail.rows);
    if !matches!(change, GuardedChange::Adopt { .. })
        || (terms.application.is_none() && !rows.is_rowless_charge)
    {
        return None;
    }
    if let Some(decision) = rows.sent_by_decision.or(rows.fruitless_decision) {
        let number = decision.0;
        return Some(format!(
            "Decision {number} has ended, and the payment is still not recorded. An application that cannot complete an order \
             may refund it, so the approver has to check why the step had no effect."
        ));
    }
    let mut doubts = Vec::new();
    let resends = record.detail.resends_to().is_some();
    if rows.is_rowless_charge {
        doubts.push("No row stores this charge, so the approver has to check that it is this application's.");
    }
    if resends && terms.second_delivery() == SecondDelivery::MayRepeatWork {
        doubts.push("The handler is not declared idempotent, so the approver has to check that no earlier delivery did part of its work.");
    }
    if resends
        && let Some(order) = &rows.order
        && order.standing == OrderStatusCategory::Expired
    {
        doubts.push("The order has expired and the handler may revive it, so the approver has to check that it can still be served.");
    }
    (!doubts.is_empty()).then(|| doubts.join(" "))
}

/// Whether the handler may still get this charge's event after a row write or a command, and nobody has declared that harmless.
fn awaits_first_delivery(charge: &ObservedCharge, record: &RecordWithHistory) -> bool {
    let terms = &record.detail.mapping;
    if terms.adopt == ResumeExecutor::Service
        || terms.second_delivery() == SecondDelivery::ChangesNothing
    {
        return false;
    }
    let events = charge.details.event.as_ref();
    let facts = record.detail.rows.plan_facts.as_ref();
    events.is_some_and(ChargeEvents::may_still_be_delivered)
        || facts.is_some_and(|facts| facts.webhook_warning(charge).is_some())
}

/// A worker that dies between two writes leaves a paid order too, so row writes need an approver only for a later status.
fn may_serve_again(change: &GuardedChange, record: &RecordWithHistory) -> bool {
    matches!(change, GuardedChange::Adopt { .. })
        && record.order_served_without_event().is_some_and(|order| {
            order.standing != OrderStatusCategory::Paid || record.detail.resends_to().is_some()
        })
}

/// A customer who got no confirmation may have ordered again.
fn repeated_order(change: &GuardedChange, record: &RecordWithHistory) -> Option<String> {
    if !matches!(change, GuardedChange::Adopt { .. }) {
        return None;
    }
    let Some(later) = record.repeated_by() else {
        return adopted_charges(change, record).find_map(repeat_at_provider);
    };
    Some(format!(
        "The same customer began payment {later} of the same amount soon afterwards, and may have \
         bought the same thing again. The approver has to check that both orders are wanted."
    ))
}

fn repeat_at_provider(charge: &ObservedCharge) -> Option<String> {
    let id = &charge.provider_ref;
    Some(match charge.details.repeated.as_ref()? {
        RepeatedPurchase::With(again) => format!(
            "The customer of {id} has paid the same amount again with {again}. The approver has to check that both \
             purchases are wanted."
        ),
        RepeatedPurchase::NotKnown => {
            "The customer's other charges could not be read, so the approver has to check \
             that the same was not bought again."
                .to_owned()
        }
    })
}

/// Returns the charges of the newest lookup with which the change marks the payment as paid.
fn adopted_charges<'r>(
    change: &GuardedChange,
    record: &'r RecordWithHistory,
) -> impl Iterator<Item = &'r ObservedCharge> {
    let lookup = record.newest_provider_look_up();
    let charges = lookup.into_iter().flat_map(Evidence::charges);
    charges.filter(move |charge| {
        matches!(change, GuardedChange::Adopt { provider_ref, .. } if charge.is_known_by_id(provider_ref))
    })
}

fn hides_refunds(charge: &ObservedCharge) -> bool {
    !charge.details.refund_visibility.is_shown()
}
