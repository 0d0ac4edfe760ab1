//! Acknowledges a finding. The finding no longer raises an alarm, and the audit log records who
//! decided that and why. No payment changes.

use super::plan::{Command, OperatorInput, Refused, hash_of, letters};
use super::server::ServerFacts;
use payments::ids::RecordId;
use payments::live::{Finding, FindingKey};
use payments::money::Money;
use payments::policy::Context;
use payments::settlement::Break;

/// The scope under which the log keeps acknowledgements. Their key is the finding's.
const SCOPE: &str = "finding";

/// The longest description that goes into the log.
const LONGEST_DESCRIPTION: usize = 1_000;

/// A finding of live reconciliation, or a mismatch of a settlement report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subject {
    pub key: FindingKey,
    pub description: String,
}

impl From<&Finding> for Subject {
    fn from(finding: &Finding) -> Self {
        let money = finding.money.as_ref();
        let money = money.map(|money| format!(" ({money})")).unwrap_or_default();
        Self {
            key: finding.key(),
            description: format!(
                "{} {}{money}: {}",
                finding.provider, finding.charge, finding.detail
            ),
        }
    }
}

impl From<&Break> for Subject {
    fn from(mismatch: &Break) -> Self {
        let side = |money: Option<&Money>| money.map_or("nothing".to_owned(), ToString::to_string);
        let key = FindingKey::of_mismatch(mismatch);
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

/// An acknowledgement that passed its checks. Only [`acknowledge`] makes one, and the store uses it up.
#[derive(Debug)]
pub struct Acknowledgement {
    order: Command,
}

impl Acknowledgement {
    pub fn order(&self) -> &Command {
        &self.order
    }
}

/// Checks the environment, the reason and the ticket. The database checks the user's role, the
/// environment and the intent again.
pub fn acknowledge(
    subject: &Subject,
    input: &OperatorInput,
    facts: &ServerFacts,
    context: &Context,
) -> Result<Acknowledgement, Refused> {
    if let Some(why) = &facts.read_only {
        let way_out = "An acknowledgement has to be written to the audit log.";
        return Err(Refused::new(why.clone(), way_out));
    }
    let named = facts.environment.as_ref().map(|place| &place.name);
    if named != Some(&context.environment.name) {
        return Err(Refused::new(
            format!(
                "This database does not belong to the environment {}.",
                context.environment
            ),
            "Nothing was sent. Check the environment and the database address.",
        ));
    }
    let policy = &context.policy;
    let given = letters(&input.reason);
    if given < policy.reason_min.max(1) {
        return Err(Refused::new(
            format!(
                "The reason has {given} letters, and at least {} are needed.",
                policy.reason_min.max(1)
            ),
            "Explain why this needs no further action.",
        ));
    }
    if !policy.ticket_pattern.accepts(input.ticket.trim()) {
        return Err(Refused::new(
            "The ticket is not a valid incident or ticket id.",
            "Enter an id such as INC-2291.",
        ));
    }
    let id = RecordId::new(SCOPE, subject.key.as_str());
    let note = subject.description.chars().take(LONGEST_DESCRIPTION);
    let order = Command {
        plan_hash: hash_of(&["acknowledge", subject.key.as_str()]),
        ticket: input.ticket.trim().to_owned(),
        note: Some(note.collect()),
        ..Command::new("acknowledge", &id, &input.reason, context)
    };
    Ok(Acknowledgement { order })
}
