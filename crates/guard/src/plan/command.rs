//! The arguments that a plan or an approval step passes to the database.

use serde::Serialize;

use super::expect::ExpectedPaymentValues;
use super::{OperatorInput, Plan, expected_order_version, planned_external_command};
use crate::action::{ChargeOrNoChargeProof, GuardedChange};
use crate::approval::StoredPlan;
use payments::application::ResumeCommand;
use payments::ids::{
    ApprovalId, Attempt, EvidenceId, Key, Operator, PlanHash, RecordId, ResumeId, Scope, Version,
};
use payments::policy::OperatorContext;

/// The arguments for one of the installed database functions that carry out guarded actions. The function checks all of
/// them again under a lock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct GuardedCallArguments {
    /// The name of the action. It is the name of the planned change, or one of `ask`, `approve`, `refuse`, `withdraw`,
    /// `dispute` and `acknowledge`.
    pub action: &'static str,
    pub environment: String,
    pub operator: Operator,
    pub scope: Scope,
    pub key: Key,
    /// The version of the payment record on which the plan was based.
    pub version: Version,
    /// The idempotency record's attempt number when the plan was made, which serves as the fencing token.
    pub attempt: Option<Attempt>,
    pub plan_hash: PlanHash,
    pub reason: String,
    pub ticket: String,
    /// The id of the stored provider lookup that justifies the change, or of the lookup that the operator disputes.
    pub evidence_id: Option<EvidenceId>,
    /// The maximum age, in seconds, of the provider lookup that `evidence_id` refers to.
    pub max_evidence_age_s: u64,
    /// The values that the payment and the charge must have.
    pub expect: ExpectedPaymentValues,
    /// The provider's reason, for a failed payment.
    pub failure_reason: Option<String>,
    pub approval: Option<ApprovalId>,
    /// The incident that justifies continuing without approval.
    pub incident: Option<String>,
    /// The id of the earlier of the two provider lookups that together prove that no charge exists.
    pub proof_id: Option<EvidenceId>,
    /// The time for which the provider remembers the key, in seconds.
    pub key_retention_s: Option<u64>,
    /// The safety margin before an idempotency key expires, in seconds. The key is no longer used within this margin.
    pub key_margin_s: Option<u64>,
    /// The longest time, in seconds, that a new charge may take to appear in the provider's lookups.
    pub settle_s: Option<u64>,
    pub hold_seconds: Option<u64>,
    pub owner: Option<String>,
    /// The name of the action that is to be approved, if this command requests approval.
    pub for_action: Option<&'static str>,
    /// The complete plan for which approval is requested.
    pub plan: Option<Box<StoredPlan>>,
    /// The id of the approval request that is being approved, refused or withdrawn.
    pub request: Option<ApprovalId>,
    /// The retry request or decision that is withdrawn.
    pub resume: Option<ResumeId>,
    /// A description of the finding that is being acknowledged.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    /// The approver's decision on an approval request, which is `approved` or `refused`.
    pub verdict: Option<&'static str>,
    /// The team's external command, which is run after the resume decision has been stored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub command: Option<ResumeCommand>,
    /// The hash of the installed functions that the plan was made for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mapping: Option<String>,
}

impl GuardedCallArguments {
    /// Creates the arguments of a guarded database call from the operator, the action, the record and the reason. The
    /// arguments that depend on a plan are left empty.
    pub(crate) fn new(
        action: &'static str,
        id: &RecordId,
        reason: &str,
        context: &OperatorContext,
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
        context: &OperatorContext,
    ) -> GuardedCallArguments {
        let (expect, failure_reason) = self.expected_payment_values();
        let mut arguments = GuardedCallArguments {
            version: self.record.version.clone(),
            attempt: self.attempt,
            plan_hash: self.hash.clone(),
            ticket: input.ticket.trim().to_owned(),
            expect,
            failure_reason,
            command: planned_external_command(&self.promises).cloned(),
            mapping: self.mapping.clone(),
            owner: Some(input.owner.trim().to_owned()).filter(|owner| !owner.is_empty()),
            ..GuardedCallArguments::new(
                self.change.as_str(),
                &self.record.id,
                &input.reason,
                context,
            )
        };
        match self
            .change
            .affected_payment_and_evidence()
            .map(|claim| claim.basis)
        {
            Some(ChargeOrNoChargeProof::Charge(evidence, _)) => {
                arguments.evidence_id = Some(evidence);
            }
            Some(ChargeOrNoChargeProof::NoCharge(proof, terms)) => {
                arguments.evidence_id = Some(proof.latest);
                arguments.proof_id = Some(proof.first);
                arguments.key_retention_s = Some(terms.retention.0);
                arguments.key_margin_s = Some(terms.margin.0);
                arguments.settle_s = Some(terms.settle.0);
            }
            None => {}
        }
        if let GuardedChange::Hold { length } = self.change {
            arguments.hold_seconds = Some(length.0);
            let guarantees = context.provider_guarantees_for_record(&self.record);
            arguments.key_retention_s = guarantees.key_retention.map(|kept| kept.0);
            arguments.key_margin_s = Some(context.policy.key_margin_at(&guarantees).0);
        }
        arguments
    }

    /// Returns the values that the payment and the charge must have, and the failure reason to
    /// store.
    pub(super) fn expected_payment_values(&self) -> (ExpectedPaymentValues, Option<String>) {
        let Some(claim) = self.change.affected_payment_and_evidence() else {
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
            correction: self.change.correction(),
            statement: self.change.statement().cloned(),
            provider_ref: self.change.charge_id().cloned(),
            amount: money.map(|money| money.minor),
            currency: money.map(|money| money.currency.code().to_owned()),
        };
        (
            expect,
            if let GuardedChange::Fail { reason, .. } = &self.change {
                Some(reason.clone())
            } else {
                None
            },
        )
    }
}
