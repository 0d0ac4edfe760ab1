//! Where the second person stands with a plan of one's own, and what can be said about a request.

use super::super::action::Change;
use super::super::approval::request::{ApprovalRequest, ApprovalState, Need};
use super::super::plan_line::PlanLine;
use super::super::record_facts::RecordFacts;
use crate::plan::{Plan, Refused};
use payments::policy::Context;
use payments::time::{Instant, clock};

/// Where the second person stands with a plan.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ApprovalProgress {
    /// One person is enough.
    NotNeeded,
    /// No request exists for this plan, or the request ended without a yes.
    ToAsk {
        /// Why a second person is needed.
        why: String,
        /// The newest request of this person for the record, for this plan or another, that came to nothing.
        last: Option<Box<ApprovalRequest>>,
    },
    /// This very plan waits.
    Waits(Box<ApprovalRequest>),
    /// This very plan is approved, and may be acted on until `act_until`.
    Approved(Box<ApprovalRequest>),
}

impl Plan {
    /// Where the second person stands with this plan, by facts re-read just now.
    pub fn standing(&self, facts: &RecordFacts, context: &Context) -> ApprovalProgress {
        let Need::Yes(why) = self.need() else {
            return ApprovalProgress::NotNeeded;
        };
        let counts = self.approval(facts, context).cloned().map(Box::new);
        match counts {
            Some(request) if request.state == ApprovalState::Approved => {
                ApprovalProgress::Approved(request)
            }
            Some(request) => ApprovalProgress::Waits(request),
            None => ApprovalProgress::ToAsk {
                why: why.clone(),
                last: newest_of(facts, context).cloned().map(Box::new),
            },
        }
    }
}

impl Plan {
    /// What asking for this plan promises, by facts re-read just now.
    pub fn questions(&self, facts: &RecordFacts) -> Vec<PlanLine> {
        let newest = facts.approvals.iter().map(|request| request.number).max();
        vec![
            PlanLine::Asked {
                plan: self.hash().clone(),
                newest,
            },
            PlanLine::Untouched {
                version: self.record().version.clone(),
            },
        ]
    }

    /// Whether this plan, that waits, may be carried out without an answer at this moment of the database's clock.
    pub fn may_break_glass(&self, waits: &ApprovalRequest, at: Instant) -> Result<(), Refused> {
        let Change::Adopt { .. } = self.change() else {
            return Err(Refused::new(
                "Nobody goes on alone here: only a charge that was already made may be adopted without an answer.",
                "Wait for the answer, or escalate the record (a h).",
            ));
        };
        match waits.break_glass_from {
            Some(from) if at >= from => Ok(()),
            Some(from) => Err(Refused::new(
                format!("{} may still be answered in time.", waits.number),
                format!(
                    "From {} on you may go on alone, with an incident id.",
                    clock(from)
                ),
            )),
            None => Err(Refused::new(
                "This request can only be answered.",
                "Wait for the answer, or escalate the record (a h).",
            )),
        }
    }
}

/// The newest request this person made for a record, whatever became of it.
pub fn newest_of<'f>(facts: &'f RecordFacts, context: &Context) -> Option<&'f ApprovalRequest> {
    facts
        .approvals
        .iter()
        .filter(|request| request.is_of(context))
        .max_by_key(|request| request.number)
}

impl ApprovalRequest {
    /// Whether this person asked it, at a console with this login.
    pub fn is_of(&self, context: &Context) -> bool {
        self.operator == context.operator && self.session_user == context.role
    }

    /// What became of it, in words: who, when, until when, and in which words it was refused.
    pub fn outcome_text(&self) -> String {
        let who = self
            .decided_by
            .as_ref()
            .map_or_else(|| "nobody".to_owned(), ToString::to_string);
        let at = self
            .decided_at
            .map_or_else(|| "an unknown time".to_owned(), clock);
        let until = |end: Option<Instant>| end.map_or_else(|| "an unknown time".to_owned(), clock);
        let words = self
            .decided_reason
            .as_ref()
            .map_or_else(String::new, |reason| format!(": {reason}"));
        match self.state {
            ApprovalState::Waiting => format!(
                "waits since {}, until {}",
                clock(self.at),
                clock(self.expires_at)
            ),
            ApprovalState::Approved => {
                format!(
                    "approved by {who} at {at}, act until {}{words}",
                    until(self.act_until)
                )
            }
            ApprovalState::Refused => format!("refused by {who} at {at}{words}"),
            ApprovalState::Withdrawn => format!("taken back by {who} at {at}{words}"),
            ApprovalState::Expired => format!("nobody answered until {}", clock(self.expires_at)),
            ApprovalState::Lapsed => {
                format!(
                    "approved by {who} at {at}, but not acted on until {}",
                    until(self.act_until)
                )
            }
            ApprovalState::Used if self.decided_by.is_some() => {
                format!("approved by {who} at {at}, and carried out")
            }
            ApprovalState::Used => "carried out without waiting (break-glass)".to_owned(),
        }
    }

    /// What whoever asked does next.
    pub fn next_step_text(&self) -> &'static str {
        match self.state {
            ApprovalState::Waiting => "Go on with other work; a notice says when it is answered.",
            ApprovalState::Approved => {
                "Look up again (a l), then resume (a r): the same answer is the same plan."
            }
            ApprovalState::Refused => "Ask who refused it, or escalate the record (a h).",
            ApprovalState::Withdrawn | ApprovalState::Expired | ApprovalState::Lapsed => {
                "Ask again (a r)."
            }
            ApprovalState::Used => "There is nothing more to do with it.",
        }
    }
}
