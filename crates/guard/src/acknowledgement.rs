//! Acknowledges a finding. The finding no longer raises an alarm, and the audit log records who
//! decided that and why. No payment changes.

use crate::action::LoggedAction;
use crate::log::LogEntry;
use crate::plan::{
    GuardedCallArguments, OperatorInput, StepRefusal, count_alphanumerics, hash_plan_parts,
};
use crate::server::DatabaseServerInfo;
use payments::finding::{FindingAcknowledgementKey, MoneyRule};
use payments::ids::{Key, OrderId, PaymentId, RecordId, Scope};
use payments::money::Money;
use payments::policy::OperatorContext;
use reconcile::ReconciliationFinding;
use reconcile::rule::{LOOK_ALIKE_RULE_ID, RuleViolation};
use reconcile::settlement::SettlementBreak;

/// The scope under which the audit log stores acknowledgements of reconciliation findings. Each is stored under the key
/// of its finding.
const ACKNOWLEDGEMENT_SCOPE: &str = "finding";

/// The maximum length of a reconciliation finding's description in the audit log.
const MAX_DESCRIPTION_LENGTH: usize = 1_000;

/// A mismatch that an operator can acknowledge. It was found by live reconciliation, by a rule or in a settlement report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FindingToAcknowledge {
    pub key: FindingAcknowledgementKey,
    pub description: String,
}

impl From<&ReconciliationFinding> for FindingToAcknowledge {
    fn from(finding: &ReconciliationFinding) -> Self {
        let money = finding.money.as_ref();
        let money = money.map_or_default(|money| format!(" ({money})"));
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
    /// Returns `None` for a violation that names no row, because its acknowledgement would cover the whole rule.
    pub fn for_violation(rule: &str, violation: &RuleViolation) -> Option<Self> {
        let name = violation_name(violation)?;
        let key = if rule == LOOK_ALIKE_RULE_ID {
            format!("look_alike:{}", violation.payment.as_ref()?)
        } else if is_acknowledged_in_query(rule) {
            format!("{rule}:{}", violation.payment.as_ref()?)
        } else {
            format!("{rule}:{}", violation_hash(violation))
        };
        let noun = if violation.payment.is_some() {
            "payment"
        } else {
            "row"
        };
        Some(Self {
            key: FindingAcknowledgementKey::new(key),
            description: format!("{noun} {name}: {} (rule {rule})", violation.detail),
        })
    }
}

/// Whether a rule's own query leaves out the payments that were acknowledged.
pub fn is_acknowledged_in_query(rule: &str) -> bool {
    rule == LOOK_ALIKE_RULE_ID || MoneyRule::with_id(rule).is_some()
}

/// Returns the id by which a person names a violation.
pub fn violation_name(violation: &RuleViolation) -> Option<&str> {
    violation_ids(violation).into_iter().flatten().next()
}

fn violation_ids(violation: &RuleViolation) -> [Option<&str>; 4] {
    [
        violation.payment.as_ref().map(PaymentId::as_str),
        violation.reference.as_deref(),
        violation.key.as_ref().map(Key::as_str),
        violation.order.as_ref().map(OrderId::as_str),
    ]
}

/// Identifies a violation by its ids and its amount. Its detail is left out, because that may hold an age.
fn violation_hash(violation: &RuleViolation) -> String {
    let minor = violation
        .money
        .as_ref()
        .map_or(0, |money| money.minor)
        .to_string();
    let mut parts = violation_ids(violation)
        .map(Option::unwrap_or_default)
        .to_vec();
    parts.extend([violation.scope.as_ref().map_or("", Scope::as_str), &minor]);
    hash_plan_parts(&parts).to_string()
}

/// Returns what an entry of the audit log has acknowledged.
pub fn acknowledged_by(entry: &LogEntry) -> Option<FindingAcknowledgementKey> {
    let target = entry.target.as_ref()?;
    let is_done = LoggedAction::parse(&entry.action) == LoggedAction::Acknowledge
        && entry.entry == "outcome"
        && entry.result.as_deref() == Some("done");
    is_done.then(|| FindingAcknowledgementKey::new(target.key.as_str()))
}

impl From<&SettlementBreak> for FindingToAcknowledge {
    fn from(mismatch: &SettlementBreak) -> Self {
        let side = |money: Option<&Money>| money.map_or("nothing".to_owned(), ToString::to_string);
        let key = mismatch.acknowledgement_key();
        let charge = mismatch.provider_ref.as_ref();
        Self {
            description: format!(
                "{key} ({}{}): the report of {} has {}, and our database has {}",
                mismatch.kind.as_str(),
                charge.map_or_default(|id| format!(", {id}")),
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
        return Err(StepRefusal::unsent(
            format!(
                "This database does not belong to the environment {}.",
                context.environment
            ),
            "Check the environment and the database address.",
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
