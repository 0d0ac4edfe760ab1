//! The arguments that a plan or an approval step passes to the database.

use serde::Serialize;

use super::expect::ExpectedPaymentValues;
use super::{OperatorInput, Plan, expected_order_version, planned_external_command};
use crate::action::{Change, ChargeOrNoChargeProof};
use crate::approval::StoredPlan;
use payments::application::CommandLine;
use payments::ids::{
    ApprovalId, Attempt, EvidenceId, Key, Operator, PlanHash, RecordId, ResumeId, Scope, Version,
};
use payments::policy::Context;

/// The arguments of a guarded database function, which checks all of them again under a lock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Command {
    /// The word of a change; or `ask`, `approve`, `refuse`, `withdraw`, `dispute` or `acknowledge`.
    pub action: &'static str,
    pub environment: String,
    pub operator: Operator,
    pub scope: Scope,
    pub key: Key,
    /// The version the plan was made for.
    pub version: Version,
    /// The fencing token the plan saw.
    pub attempt: Option<Attempt>,
    pub plan_hash: PlanHash,
    pub reason: String,
    pub ticket: String,
    /// The look-up that the change relies on, or the one that is disputed.
    pub evidence_id: Option<EvidenceId>,
    /// The maximum age of that look-up, in seconds.
    pub max_evidence_age_s: u64,
    /// The values that the payment and the charge must have.
    pub expect: ExpectedPaymentValues,
    /// The provider's reason, for a failed payment.
    pub failure_reason: Option<String>,
    pub approval: Option<ApprovalId>,
    /// The incident that justifies continuing without approval.
    pub incident: Option<String>,
    /// The earlier of the two look-ups that prove that there is no charge.
    pub proof_id: Option<EvidenceId>,
    /// The time for which the provider remembers the key, in seconds.
    pub key_retention_s: Option<u64>,
    /// The time before the key's expiry in which it is no longer used, in seconds.
    pub key_margin_s: Option<u64>,
    /// The longest time that a charge may take to appear, in seconds.
    pub settle_s: Option<u64>,
    pub hold_seconds: Option<u64>,
    pub owner: Option<String>,
    /// The action for which approval is requested.
    pub for_action: Option<&'static str>,
    /// The complete plan for which approval is requested.
    pub plan: Option<Box<StoredPlan>>,
    /// The request for approval that is answered or withdrawn.
    pub request: Option<ApprovalId>,
    /// The retry request or decision that is withdrawn.
    pub resume: Option<ResumeId>,
    /// The finding that is acknowledged, in words.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    /// `approved` or `refused`.
    pub verdict: Option<&'static str>,
    /// The team's command that follows the decision.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub command: Option<CommandLine>,
    /// The hash of the installed functions that the plan was made for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mapping: Option<String>,
}

impl Command {
    /// Creates a command with only the operator, the action, the record and the reason.
    pub(crate) fn new(
        action: &'static str,
        id: &RecordId,
        reason: &str,
        context: &Context,
    ) -> Self {
        Self {
            action,
            environment: context.environment.name.clone(),
            operator: context.operator.clone(),
            scope: id.scope.clone(),
            key: id.key.clone(),
            version: Version::new(""),
            attempt: None,
            plan_hash: PlanHash::new(""),
            reason: reason.trim().to_owned(),
            ticket: String::new(),
            evidence_id: None,
            max_evidence_age_s: context.policy.evidence_freshness.0,
            expect: ExpectedPaymentValues::default(),
            failure_reason: None,
            approval: None,
            incident: None,
            proof_id: None,
            key_retention_s: None,
            key_margin_s: None,
            settle_s: None,
            hold_seconds: None,
            owner: None,
            for_action: None,
            plan: None,
            request: None,
            resume: None,
            note: None,
            verdict: None,
            command: None,
            mapping: None,
        }
    }

    pub fn record_id(&self) -> RecordId {
        RecordId {
            scope: self.scope.clone(),
            key: self.key.clone(),
        }
    }
}

impl Plan {
    pub(super) fn build_database_command(
        &self,
        input: &OperatorInput,
        context: &Context,
    ) -> Command {
        let (expect, failure_reason) = self.expected_payment_values();
        let mut order = Command {
            version: self.record.version.clone(),
            attempt: self.attempt,
            plan_hash: self.hash.clone(),
            ticket: input.ticket.trim().to_owned(),
            expect,
            failure_reason,
            command: planned_external_command(&self.promises).cloned(),
            mapping: self.mapping.clone(),
            owner: Some(input.owner.trim().to_owned()).filter(|owner| !owner.is_empty()),
            ..Command::new(
                self.change.as_str(),
                &self.record.id,
                &input.reason,
                context,
            )
        };
        match self.change.payment_with_evidence().map(|claim| claim.basis) {
            Some(ChargeOrNoChargeProof::Charge(evidence, _)) => order.evidence_id = Some(evidence),
            Some(ChargeOrNoChargeProof::NoCharge(proof, terms)) => {
                order.evidence_id = Some(proof.latest);
                order.proof_id = Some(proof.first);
                order.key_retention_s = Some(terms.retention.0);
                order.key_margin_s = Some(terms.margin.0);
                order.settle_s = Some(terms.settle.0);
            }
            None => {}
        }
        if let Change::Hold { length } = self.change {
            order.hold_seconds = Some(length.0);
            order.key_retention_s = context
                .provider_guarantees_for_record(&self.record)
                .key_retention
                .map(|kept| kept.0);
            order.key_margin_s = Some(context.policy.key_margin.0);
        }
        order
    }

    /// Returns the values that the payment and the charge must have, and the failure reason to
    /// store.
    pub(super) fn expected_payment_values(&self) -> (ExpectedPaymentValues, Option<String>) {
        let Some(claim) = self.change.payment_with_evidence() else {
            return (ExpectedPaymentValues::default(), None);
        };
        let money = claim.money.or(self.record.money.as_ref());
        let expect = ExpectedPaymentValues {
            payment_id: claim.payment.cloned(),
            order_id: self
                .record
                .order
                .clone()
                .filter(|_| claim.payment.is_none()),
            order_version: expected_order_version(&self.promises).cloned(),
            provider_ref: self.change.charge_id().cloned(),
            amount: money.map(|money| money.minor),
            currency: money.map(|money| money.currency.code().to_owned()),
        };
        (
            expect,
            if let Change::Fail { reason, .. } = &self.change {
                Some(reason.clone())
            } else {
                None
            },
        )
    }
}
