//! Approval requests and retry requests, as they are stored.

use serde::{Deserialize, Serialize};

use super::super::action::{ApprovalRule, Change};
use super::super::plan_line::PlanLine;
use crate::plan::expect::{ExpectedPaymentValues, PlanAssumptions};
use crate::record_facts::RecordWithHistory;
use payments::calibration::Calibration;
use payments::environment::{Environment, EnvironmentKind};
use payments::evidence::{ChargeOwner, Evidence};
use payments::ids::{
    ApprovalId, Attempt, EvidenceId, Operator, OrderId, PlanHash, ProviderRef, RecordId, ResumeId,
    Version,
};
use payments::money::Money;
use payments::policy::Policy;
use payments::record::Record;
use payments::time::Instant;

/// Whether a change needs approval.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "need", content = "why")]
pub enum ApprovalNeed {
    /// No approval is needed.
    No,
    /// Approval is needed, for the reason in this sentence.
    Yes(String),
}

/// Decides whether `change` needs approval for this payment in this environment.
pub fn approval_needed(
    change: &Change,
    facts: &RecordWithHistory,
    environment: &Environment,
    policy: &Policy,
) -> ApprovalNeed {
    let always = |why: &str| ApprovalNeed::Yes(format!("{why}, so it always needs approval."));
    let calibration = facts
        .newest_provider_look_up()
        .and_then(Evidence::calibration);
    let rests_on_absence = matches!(change, Change::LetRetry { .. } | Change::NotCharged { .. });
    match change.approval_rule() {
        ApprovalRule::Never => ApprovalNeed::No,
        ApprovalRule::Always(why)
            if rests_on_absence && calibration == Some(Calibration::NoPaidRows) =>
        {
            ApprovalNeed::Yes(format!(
                "{why}, so it always needs approval. There is no paid payment with which to \
                 test the provider's API key, so the approver also has to confirm the \
                 account and the links."
            ))
        }
        ApprovalRule::ByRisk if uses_charge_matched_by_order(change, facts) => {
            always("This uses a charge that names the order but not this payment")
        }
        ApprovalRule::ByRisk if uses_possibly_refunded_charge(change, facts) => {
            always("The provider cannot show whether this charge was refunded")
        }
        ApprovalRule::Always(why) => always(why),
        ApprovalRule::ByRisk if facts.evidence.iter().any(|one| one.disputed.is_some()) => {
            always("This payment has a disputed look-up")
        }
        ApprovalRule::ByRisk
            if facts
                .newest_provider_look_up()
                .is_some_and(Evidence::is_from_settlement_or_webhooks) =>
        {
            always("The provider was not asked and this relies on its reports or events")
        }
        ApprovalRule::ByRisk if environment.kind != EnvironmentKind::Production => ApprovalNeed::No,
        ApprovalRule::ByRisk => {
            let Some(money) = &facts.detail.record.money else {
                return ApprovalNeed::Yes(format!(
                    "The environment {environment} is production, and the amount \
                     is not known."
                ));
            };
            match policy.approval_limits.get(&money.currency) {
                Some(limit) if money.minor < limit.minor => {
                    approval_need_by_amount_limit(money, facts, environment)
                }
                Some(limit) => ApprovalNeed::Yes(format!(
                    "The environment {environment} is production, and {money} is \
                     {limit} or more."
                )),
                None => ApprovalNeed::Yes(format!(
                    "The environment {environment} is production, where every {} amount needs it.",
                    money.currency
                )),
            }
        }
    }
}

/// Decides whether the amount needs approval under the limit that the database enforces, which may be stricter than the
/// configuration's.
fn approval_need_by_amount_limit(
    money: &Money,
    facts: &RecordWithHistory,
    environment: &Environment,
) -> ApprovalNeed {
    let production = format!("The environment {environment} is production");
    match facts
        .detail
        .terms
        .rows
        .approval_limit
        .map(|limit| limit.minor)
    {
        Some(None) => ApprovalNeed::Yes(format!(
            "{production}, and its database requires approval for every {} amount.",
            money.currency
        )),
        Some(Some(minor)) if money.minor >= minor => {
            let limit = Money {
                minor,
                currency: money.currency.clone(),
            };
            ApprovalNeed::Yes(format!(
                "{production}, and its database requires approval from {limit}."
            ))
        }
        Some(Some(_)) | None => ApprovalNeed::No,
    }
}

fn uses_charge_matched_by_order(change: &Change, facts: &RecordWithHistory) -> bool {
    let Change::Adopt { provider_ref, .. } = change else {
        return false;
    };
    let mut charges = facts
        .newest_provider_look_up()
        .into_iter()
        .flat_map(Evidence::charges);
    charges.any(|hit| {
        hit.is_known_by_id(provider_ref)
            && hit.owning_payment_or_order(&facts.detail) == ChargeOwner::ThisOrder
    })
}

fn uses_possibly_refunded_charge(change: &Change, facts: &RecordWithHistory) -> bool {
    let Change::Adopt { provider_ref, .. } = change else {
        return false;
    };
    let mut charges = facts
        .newest_provider_look_up()
        .into_iter()
        .flat_map(Evidence::charges);
    charges.any(|hit| hit.is_known_by_id(provider_ref) && !hit.details.refund_visibility.is_shown())
}

/// The complete plan, as it is stored for the approver.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredPlan {
    pub hash: PlanHash,
    /// The hashed parts, in order. The database computes the hash again.
    pub hashed: Vec<String>,
    pub action: String,
    pub change: Change,
    /// The record as the requester saw it.
    pub record: Record,
    pub promises: Vec<PlanLine>,
    /// The plan's assumptions and guarantees.
    pub wording: PlanAssumptions,
    /// The values that the payment and the charge must have.
    pub expect: ExpectedPaymentValues,
    /// The reason a failed payment is given.
    pub failure_reason: Option<String>,
    /// The reason why approval is needed.
    pub need: ApprovalNeed,
    /// The time of the plan, by the requester's clock.
    pub made_at: Instant,
    /// The hash of the installed functions that the plan was made for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mapping: Option<String>,
    /// The totals and exceptions of the whole plan, if this is one step of several. No hash covers
    /// them, so they are only the requester's statement.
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
    /// Approved. The plan may be carried out until `act_until`.
    Approved,
    Refused,
    /// The requester withdrew it.
    Withdrawn,
    /// No approver responded in time.
    Expired,
    /// Approved, and not carried out in time.
    Lapsed,
    /// Approved and carried out.
    Used,
}

impl ApprovalState {
    /// Returns the name that `get_approvals` and the screens use.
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
    /// The version of the record that the plan is for.
    pub version: Version,
    pub attempt: Option<Attempt>,
    /// The requester's look-up.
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
    /// The time from which the requester may continue without approval (`adopt` only).
    pub break_glass_from: Option<Instant>,
    /// The complete plan. If it cannot be read, it is absent and cannot be approved.
    pub plan: Option<StoredPlan>,
}

/// The state of a retry request or decision.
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
pub enum ResumeState {
    /// No recoverer has claimed it yet.
    Waiting,
    /// No recoverer claimed the request within a minute.
    Unanswered,
    /// A recoverer has claimed it.
    Taken,
    Finished,
    Refused,
    /// Withdrawn in time.
    Withdrawn,
    /// Its deadline passed without a reported result.
    Expired,
}

impl ResumeState {
    /// Returns the name that this state has in the query `get_requests`.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// Whether a request in this state can still have an effect.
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

/// The kind of decision about an operation.
#[derive(
    Debug,
    Clone,
    Copy,
    Default,
    PartialEq,
    Eq,
    Serialize,
    Deserialize,
    strum::EnumString,
    strum::IntoStaticStr,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum ResumeDecisionKind {
    Adopt,
    Fail,
    Reverse,
    NotCharged,
    /// The service may retry, which is the only kind that can charge.
    #[default]
    #[serde(rename = "hand_back")]
    #[strum(serialize = "hand_back")]
    LetRetry,
}

/// A decision that was left to the service, and what became of it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResumeRequest {
    pub number: ResumeId,
    #[serde(default)]
    pub action: ResumeDecisionKind,
    /// The charge that the operation is to end with.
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
    /// The deadline for claiming it.
    pub not_after: Instant,
    pub state: ResumeState,
    pub state_at: Instant,
    /// The worker that claimed or finished it.
    pub worker: Option<String>,
    pub detail: Option<String>,
}
