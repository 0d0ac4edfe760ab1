//! Approval requests and retry requests, as they are stored.

use payments::resume::ResumeKind;
use serde::{Deserialize, Serialize};

use crate::action::{ApprovalRule, GuardedChange};
use crate::plan::expect::{ExpectedPaymentValues, PlanAssumptions};
use crate::plan_line::PlanLine;
use crate::record_history::RecordWithHistory;
use payments::balance::ChargeOwner;
use payments::environment::{Environment, EnvironmentKind};
use payments::evidence::{Evidence, LookUpCalibrationResult};
use payments::ids::{
    ApprovalId, Attempt, EvidenceId, Operator, OrderId, PaymentId, PlanHash, ProviderRef, RecordId,
    ResumeId, Version,
};
use payments::money::Money;
use payments::policy::Policy;
use payments::record::{OrderStatusCategory, Record};
use payments::terms::SecondDelivery;
use payments::time::Instant;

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

/// The complete plan, as it is stored for the approver.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredPlan {
    pub hash: PlanHash,
    /// The strings from which the plan's hash was computed, in order. The database recomputes the hash from them.
    pub hashed: Vec<String>,
    pub action: String,
    pub change: GuardedChange,
    /// The idempotency record as it was shown to the operator who requested approval.
    pub record: Record,
    pub promises: Vec<PlanLine>,
    /// The plan's assumptions and guarantees.
    pub wording: PlanAssumptions,
    /// The values that the payment and its charge must still have when the change is made.
    pub expect: ExpectedPaymentValues,
    /// The failure reason that is stored with the payment if the plan marks it as failed.
    pub failure_reason: Option<String>,
    /// The reason why approval is needed.
    pub need: ApprovalRequirement,
    /// The time at which the plan was made, by the requester's clock.
    pub made_at: Instant,
    /// The hash of the installed functions that the plan was made for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mapping: Option<String>,
    /// The totals and exceptions of the whole bulk plan, if this approval request is for one of several steps. They are
    /// not covered by any hash, so the approver has only the requester's word for them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<crate::saved_plan::PlanSummary>,
}

/// The state of an approval request.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    Hash,
    Serialize,
    Deserialize,
    strum::EnumString,
    strum::IntoStaticStr,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum ApprovalState {
    Waiting,
    /// The request was approved. Its plan may be carried out until the request's `act_until` deadline.
    Approved,
    Refused,
    /// The operator who requested the approval withdrew the request.
    Withdrawn,
    /// No approver responded in time.
    Expired,
    /// The request was approved, but the change was not made before the approval expired.
    Lapsed,
    /// The request was approved, and its plan has been carried out.
    Used,
}

impl ApprovalState {
    /// Returns the name of this approval state in the `get_approvals` query and on screen.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// An approval request, with the approver's response if there is one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApprovalRequest {
    pub number: ApprovalId,
    pub at: Instant,
    pub action: String,
    pub id: RecordId,
    pub order: Option<OrderId>,
    pub money: Option<Money>,
    pub operator: Operator,
    pub session_user: String,
    pub reason: String,
    pub ticket: Option<String>,
    /// The hash of the plan to approve.
    pub plan_hash: PlanHash,
    /// The version of the idempotency record for which the plan was made.
    pub version: Version,
    pub attempt: Option<Attempt>,
    /// The id of the provider lookup that was made by the operator who requested approval.
    pub evidence: EvidenceId,
    /// The deadline for the approver's response.
    pub expires_at: Instant,
    pub state: ApprovalState,
    pub decided_by: Option<Operator>,
    pub decided_session: Option<String>,
    pub decided_at: Option<Instant>,
    pub decided_reason: Option<String>,
    /// The deadline for carrying out the approved plan.
    pub act_until: Option<Instant>,
    /// The time from which the requester may act without approval (break-glass). This applies only to marking a payment
    /// as paid (`adopt`).
    pub break_glass_from: Option<Instant>,
    /// The complete plan. If it cannot be read, it is absent and cannot be approved.
    pub plan: Option<StoredPlan>,
}

/// The state of a stored resume request, which is either a request to retry a payment or a decision on its outcome.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    Hash,
    Serialize,
    Deserialize,
    strum::EnumString,
    strum::IntoStaticStr,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum ResumeRequestState {
    /// No recovery worker of the service has claimed the resume request yet.
    Waiting,
    /// No recovery worker of the payment service claimed the request within a minute.
    Unanswered,
    /// A recovery worker of the payment service has claimed the retry request or resume decision.
    Taken,
    Finished,
    Refused,
    /// An operator withdrew the request before a recovery worker claimed it.
    Withdrawn,
    /// The request's deadline passed before a result was reported.
    Expired,
}

impl ResumeRequestState {
    /// Returns the name that this state has in the query `get_requests`.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Whether a resume request in this state is still open, so that it can still affect the payment.
    pub fn is_open(self) -> bool {
        matches!(self, Self::Waiting | Self::Unanswered | Self::Taken)
    }

    /// Whether the request's result was reported. An expired request has none yet, because a recoverer that claimed it
    /// in time may still report one.
    pub fn has_reported_result(self) -> bool {
        matches!(self, Self::Finished | Self::Refused | Self::Withdrawn)
    }

    /// Whether a recoverer can still claim the request, and an operator can still withdraw it.
    pub fn is_unclaimed(self) -> bool {
        matches!(self, Self::Waiting | Self::Unanswered)
    }
}

/// An operator's resume decision that the payment service is to carry out, together with its current state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResumeRequest {
    pub number: ResumeId,
    #[serde(default)]
    pub action: ResumeKind,
    /// The provider id of the charge that the service is asked to record for the payment.
    #[serde(default)]
    pub provider_ref: Option<ProviderRef>,
    pub at: Instant,
    pub id: RecordId,
    pub order: Option<OrderId>,
    pub money: Option<Money>,
    pub attempt: Attempt,
    pub version: Version,
    pub plan_hash: PlanHash,
    pub approval: Option<ApprovalId>,
    pub operator: Operator,
    pub reason: String,
    pub ticket: Option<String>,
    /// The deadline by which the payment service's recovery worker must claim this request.
    pub not_after: Instant,
    pub state: ResumeRequestState,
    pub state_at: Instant,
    /// The name of the service's worker that claimed or finished this request.
    pub worker: Option<String>,
    pub detail: Option<String>,
}
