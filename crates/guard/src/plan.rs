//! The guard for every change. A [`Plan`] says what will happen, and [`Plan::arm`] checks it again
//! on freshly read facts.
//!
//! That is the only way to get an [`Armed`], which the store takes by value. An unguarded change is
//! therefore a type error, and a plan can be used only once.

use sha2::{Digest, Sha256};

use super::action::{Change, ConfirmLevel, Request};
use super::approval::request::{ApprovalRequest, ApprovalState, Need, StoredPlan};
use super::record_facts::RecordFacts;
use payments::evidence::Evidence;
use payments::ids::{Attempt, PlanHash, RecordId};
use payments::policy::{Context, Policy};
use payments::record::Record;
use payments::text::hex;
use payments::time::Instant;

mod arm;
mod binding;
mod command;
mod draw;
pub mod expect;
mod finishing;
mod last_look;
mod pending_command;
mod phrase;

pub(super) use binding::{binding_parts, check_binding};
pub use command::Command;
pub(super) use draw::{change_for, describe_limits, order_part};
pub use draw::{draw, step_for, step_of};
pub use expect::{Expect, Wording};
pub(super) use finishing::{finished, finished_uncharged, written_order};
pub use payments::recovery::Refused;
pub(super) use pending_command::{COMMAND_PART, command_part};
pub use pending_command::{PendingCommand, promised_command};
pub use phrase::Phrase;

/// The refusal of a plan whose time has run out.
pub const EXPIRED: &str = "The plan has expired.";

/// A plan for one change of one record at one version. Not `Clone`: it is used up by arming it.
#[derive(Debug)]
pub struct Plan {
    request: Request,
    change: Change,
    record: Record,
    attempt: Option<Attempt>,
    promises: Vec<super::plan_line::PlanLine>,
    wording: Wording,
    hash: PlanHash,
    hashed: Vec<String>,
    /// The hash of the installed functions that the plan was made for.
    mapping: Option<String>,
    rests_on: Option<Box<Evidence>>,
    need: Need,
    made_at: Instant,
    expires_at: Instant,
    phrase: Phrase,
}

/// The operator's input to a plan.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OperatorInput {
    pub reason: String,
    pub ticket: String,
    pub phrase: String,
    /// The person to escalate to. If it is empty, anyone can claim the record.
    pub owner: String,
    /// The incident that justifies continuing without approval (break-glass, `adopt` only). Empty
    /// otherwise.
    pub incident: String,
}

/// A change that passed every check. Only [`Plan::arm`] makes one; acting uses it up.
#[derive(Debug)]
pub struct Armed {
    order: Command,
    change: Change,
    /// The look-up that the plan was based on.
    rests_on: Option<Box<Evidence>>,
}

impl Armed {
    /// Returns the arguments of the database function.
    pub fn order(&self) -> &Command {
        &self.order
    }

    pub fn change(&self) -> &Change {
        &self.change
    }

    pub fn id(&self) -> RecordId {
        self.order.id()
    }
}

impl Plan {
    pub fn request(&self) -> Request {
        self.request
    }

    pub fn change(&self) -> &Change {
        &self.change
    }

    /// The record as the plan saw it.
    pub fn record(&self) -> &Record {
        &self.record
    }

    /// Returns the plan's effects, in order.
    pub fn promises(&self) -> &[super::plan_line::PlanLine] {
        &self.promises
    }

    /// Returns the plan's assumptions and guarantees.
    pub fn wording(&self) -> &Wording {
        &self.wording
    }

    /// Returns the hash of everything that the plan depends on.
    pub fn hash(&self) -> &PlanHash {
        &self.hash
    }

    /// Returns the hash of the installed functions that the plan was made for.
    pub fn mapping(&self) -> Option<&str> {
        self.mapping.as_deref()
    }

    /// Returns whether approval is needed, and why.
    pub fn need(&self) -> &Need {
        &self.need
    }

    /// Returns this operator's approval request for this plan: an approved one, or else the newest
    /// that is waiting.
    pub fn approval<'f>(
        &self,
        facts: &'f RecordFacts,
        context: &Context,
    ) -> Option<&'f ApprovalRequest> {
        let mine = |request: &&ApprovalRequest| {
            request.plan_hash == self.hash
                && request.operator == context.operator
                && request.session_user == context.role
        };
        let of = |state: ApprovalState| {
            facts
                .approvals
                .iter()
                .filter(mine)
                .find(|request| request.state == state)
        };
        of(ApprovalState::Approved).or_else(|| of(ApprovalState::Waiting))
    }

    /// Returns the complete plan, as it is stored for the approver.
    pub fn stored(&self) -> StoredPlan {
        let (expect, failure_reason) = self.expected();
        StoredPlan {
            hash: self.hash.clone(),
            hashed: self.hashed.clone(),
            action: self.change.as_str().to_owned(),
            change: self.change.clone(),
            record: self.record.clone(),
            promises: self.promises.clone(),
            wording: self.wording.clone(),
            expect,
            failure_reason,
            need: self.need.clone(),
            made_at: self.made_at,
            mapping: self.mapping.clone(),
            group: None,
        }
    }

    /// Returns the time at which the plan expires.
    pub fn expires_at(&self) -> Instant {
        self.expires_at
    }

    pub fn phrase(&self) -> &Phrase {
        &self.phrase
    }

    /// Whether the reason (and ticket) would be accepted.
    pub fn accepts_reason(&self, input: &OperatorInput, policy: &Policy) -> Result<(), Refused> {
        let letters = letters(&input.reason);
        if self.change.ladder() == ConfirmLevel::PlanLine {
            return Ok(());
        }
        if letters < policy.reason_min {
            return Err(Refused::new(
                format!(
                    "The reason has {letters} letters, and at least {} are needed.",
                    policy.reason_min
                ),
                "Describe what you observed, not the action.",
            ));
        }
        if self.change.ladder() == ConfirmLevel::Phrase
            && !policy.ticket_pattern.accepts(input.ticket.trim())
        {
            return Err(Refused::new(
                "The ticket is not a valid incident or ticket id.",
                "Enter an id such as INC-2291.",
            ));
        }
        Ok(())
    }
}

/// SHA-256 over the parts, each with its length, so that no two lists of parts look the same.
pub fn hash_of(parts: &[&str]) -> PlanHash {
    let mut digest = Sha256::new();
    for part in parts {
        digest.update(part.len().to_string());
        digest.update(":");
        digest.update(part);
    }
    PlanHash::new(hex(&digest.finalize()))
}

/// Counts the letters and digits of a reason, as `reason_min` does.
pub fn letters(reason: &str) -> usize {
    reason
        .chars()
        .filter(|letter| letter.is_alphanumeric())
        .count()
}
