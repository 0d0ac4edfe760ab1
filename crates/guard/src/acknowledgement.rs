//! Acknowledges a finding. The finding no longer raises an alarm, and the audit log records who
//! decided that and why. No payment changes.

use super::plan::{
    GuardedCallArguments, OperatorInput, StepRefusal, count_alphanumerics, hash_plan_parts,
};
use super::server::DatabaseServerInfo;
use payments::ids::RecordId;
use payments::live::{FindingAcknowledgementKey, MoneyRule, ReconciliationFinding};
use payments::money::Money;
use payments::policy::OperatorContext;
use payments::rule::{LOOK_ALIKE_RULE_ID, RuleViolation};
use payments::settlement::SettlementBreak;

/// The scope under which the audit log stores acknowledgements of reconciliation findings. Each is stored under the key
/// of its finding.
const ACKNOWLEDGEMENT_SCOPE: &str = "finding";

/// The maximum length of a reconciliation finding's description in the audit log.
const MAX_DESCRIPTION_LENGTH: usize = 1_000;

/// A mismatch that an operator can acknowledge. It was found by live reconciliation or in a settlement report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FindingToAcknowledge {
    pub key: FindingAcknowledgementKey,
    pub description: String,
}

impl From<&ReconciliationFinding> for FindingToAcknowledge {
    fn from(finding: &ReconciliationFinding) -> Self {
        let money = finding.money.as_ref();
        let money = money.map(|money| format!(" ({money})")).unwrap_or_default();
        Self {
            key: finding.acknowledgement_key(),
            description: format!(
                "{} {}{money}: {}",
                finding.provider, finding.charge, finding.detail
            ),
        }
    }
}

impl FindingToAcknowledge {
    /// Returns a violation of a rule whose query leaves out the payments with such a key. Those of other rules cannot be
    /// acknowledged.
    pub fn for_violation(rule: &str, violation: &RuleViolation) -> Option<Self> {
        let payment = violation.payment.as_ref()?;
        let kind = match rule {
            LOOK_ALIKE_RULE_ID => "look_alike",
            _ => MoneyRule::with_id(rule).map(|_| rule)?,
        };
        Some(Self {
            key: FindingAcknowledgementKey::new(format!("{kind}:{payment}")),
            description: format!("payment {payment}: {}", violation.detail),
        })
    }
}

impl From<&SettlementBreak> for FindingToAcknowledge {
    fn from(mismatch: &SettlementBreak) -> Self {
        let side = |money: Option<&Money>| money.map_or("nothing".to_owned(), ToString::to_string);
        let key = FindingAcknowledgementKey::for_settlement_break(mismatch);
        let charge = mismatch.provider_ref.as_ref();
        Self {
            description: format!(
                "{key} ({}{}): the report of {} has {}, and our database has {}",
                mismatch.kind.as_str(),
                charge.map(|id| format!(", {id}")).unwrap_or_default(),
                mismatch.provider,
                side(mismatch.theirs.as_ref()),
                side(mismatch.ours.as_ref()),
            ),
            key,
        }
    }
}

/// An operator's acknowledgement of a reconciliation finding that has passed its checks. Only [`acknowledge_finding`] creates
/// one, and the store consumes it.
#[derive(Debug)]
pub struct Acknowledgement {
    order: GuardedCallArguments,
}

impl Acknowledgement {
    pub fn database_command(&self) -> &GuardedCallArguments {
        &self.order
    }
}

/// Checks the environment, the reason and the ticket for acknowledging a reconciliation finding. The database checks
/// the user's role, the environment and the logged intent again.
pub fn acknowledge_finding(
    subject: &FindingToAcknowledge,
    input: &OperatorInput,
    server: &DatabaseServerInfo,
    context: &OperatorContext,
) -> Result<Acknowledgement, StepRefusal> {
    if let Some(why) = &server.read_only {
        let way_out = "An acknowledgement has to be written to the audit log.";
        return Err(StepRefusal::new(why.clone(), way_out));
    }
    let named = server.environment.as_ref().map(|place| &place.name);
    if named != Some(&context.environment.name) {
        return Err(StepRefusal::new(
            format!(
                "This database does not belong to the environment {}.",
                context.environment
            ),
            "Nothing was sent. Check the environment and the database address.",
        ));
    }
    let policy = &context.policy;
    let given = count_alphanumerics(&input.reason);
    if given < policy.reason_min.max(1) {
        return Err(StepRefusal::new(
            format!(
                "The reason has {given} letters, and at least {} are needed.",
                policy.reason_min.max(1)
            ),
            "Explain why this needs no further action.",
        ));
    }
    if !policy.ticket_pattern.accepts(input.ticket.trim()) {
        return Err(StepRefusal::new(
            "The ticket is not a valid incident or ticket id.",
            "Enter an id such as INC-2291.",
        ));
    }
    let id = RecordId::new(ACKNOWLEDGEMENT_SCOPE, subject.key.as_str());
    let note = subject.description.chars().take(MAX_DESCRIPTION_LENGTH);
    let order = GuardedCallArguments {
        plan_hash: hash_plan_parts(&["acknowledge", subject.key.as_str()]),
        ticket: input.ticket.trim().to_owned(),
        note: Some(note.collect()),
        ..GuardedCallArguments::new("acknowledge", &id, &input.reason, context)
    };
    Ok(Acknowledgement { order })
}
