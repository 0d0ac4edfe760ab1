//! The approval state of the plan dialog, for the requester and for the approver.
//!
//! All checks are in `guard::approval`. They run when the request is shown, and again on reread
//! facts before anything is sent.

use guard::approval::{self, ApprovalAction, ApprovalProgress, ApprovalRequest, ApprovalState};
use guard::plan::{OperatorInput, Phrase, Refused};
use guard::plan_line::PlanLine;
use guard::record_facts::RecordFacts;
use payments::ids::ApprovalId;
use payments::policy::Context;
use payments::time::{Instant, clock};

/// The goal of the operator in the plan dialog.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PlanGoal {
    /// Run the plan.
    Act,
    /// Request approval for the plan.
    Ask,
    /// Run the plan without approval, during an incident.
    BreakGlass,
    /// Approve someone else's plan.
    Approve,
    Refuse,
    /// Withdraw one's own request.
    TakeBack,
}

/// The approval state that the dialog shows.
#[derive(Debug)]
pub enum Second {
    /// No approval is needed, or the record has not been read yet.
    Nobody,
    /// The approval progress of the operator's own plan.
    Own(ApprovalProgress),
    /// The operator's newest request for the record, when no plan could be built.
    Last(Box<ApprovalRequest>),
    /// An approval request that is on screen.
    Reading(Box<Answering>),
}

/// An approval request, and the decisions that this operator can make about it.
#[derive(Debug)]
pub struct Answering {
    pub request: ApprovalRequest,
    /// The phrase that approves the request, or the reason why it cannot be approved.
    pub yes: Result<Phrase, Refused>,
    /// The reason why the request cannot be refused.
    pub no: Option<Refused>,
    /// The reason why the request cannot be withdrawn.
    pub back: Option<Refused>,
    /// A description of this operator's own look-up.
    pub looked_up: String,
}

impl Second {
    /// Returns the goal that Enter leads to, or `None` while the plan waits for approval.
    pub fn way_on(&self) -> Option<PlanGoal> {
        match self {
            Self::Own(ApprovalProgress::ToAsk { .. }) => Some(PlanGoal::Ask),
            Self::Own(ApprovalProgress::NotNeeded | ApprovalProgress::Approved(_))
            | Self::Nobody => Some(PlanGoal::Act),
            Self::Own(ApprovalProgress::Waits(_)) | Self::Last(_) | Self::Reading(_) => None,
        }
    }

    /// Returns a message if the request has expired at the database time `at`.
    pub fn over(&self, at: Instant) -> Option<String> {
        let ApprovalRequest {
            number,
            state,
            expires_at,
            act_until,
            ..
        } = self.request()?;
        match (state, *expires_at, *act_until) {
            (ApprovalState::Waiting, end, _) if at > end => Some(format!(
                "{number} expired at {} without a decision.",
                clock(end)
            )),
            (ApprovalState::Approved, _, Some(end)) if at > end => Some(format!(
                "The approval of {number} expired at {}.",
                clock(end)
            )),
            _ => None,
        }
    }

    /// Returns the phrase that approves the request.
    pub fn phrase(&self) -> Option<&Phrase> {
        match self {
            Self::Reading(answering) => answering.yes.as_ref().ok(),
            Self::Nobody | Self::Own(_) | Self::Last(_) => None,
        }
    }

    /// Returns the approval request, if there is one.
    pub fn request(&self) -> Option<&ApprovalRequest> {
        match self {
            Self::Own(ApprovalProgress::Waits(request) | ApprovalProgress::Approved(request))
            | Self::Last(request) => Some(request),
            Self::Reading(answering) => Some(&answering.request),
            Self::Nobody
            | Self::Own(ApprovalProgress::NotNeeded | ApprovalProgress::ToAsk { .. }) => None,
        }
    }
}

/// Finds the request in the facts and works out which decisions are possible.
pub(super) fn reading(
    number: ApprovalId,
    facts: &RecordFacts,
    context: &Context,
) -> Result<Answering, Refused> {
    let request = facts
        .approvals
        .iter()
        .find(|request| request.number == number)
        .cloned()
        .ok_or_else(|| {
            Refused::new(
                format!("Request {number} is no longer listed."),
                "See the audit log (tab 8), and ask the requester to request approval again.",
            )
        })?;
    Ok(Answering {
        yes: approval::approvable(&request, facts, context),
        no: approval::refuse(&request, "", context, facts.at).err(),
        back: approval::withdraw(&request, "", context).err(),
        looked_up: looked_up(facts, context),
        request,
    })
}

fn looked_up(facts: &RecordFacts, context: &Context) -> String {
    match facts
        .evidence
        .iter()
        .max_by_key(|evidence| (evidence.started_at, evidence.id))
    {
        Some(own) if own.operator == context.operator => {
            let stored = if own.id.is_some() { "" } else { ", not stored" };
            format!(
                "your look-up at {}: {}{stored}",
                clock(own.started_at),
                own.outcome.as_str()
            )
        }
        Some(theirs) => format!(
            "none yet (press l). The newest look-up is by {}, at {}: {}",
            theirs.operator,
            clock(theirs.started_at),
            theirs.outcome.as_str()
        ),
        None => "none yet (press l)".to_owned(),
    }
}

/// Checks the operator's decision against freshly read facts. Returns the action and its planned
/// changes.
pub(super) fn answer(
    way: PlanGoal,
    number: ApprovalId,
    facts: &RecordFacts,
    input: &OperatorInput,
    context: &Context,
) -> Result<(ApprovalAction, Vec<PlanLine>), Refused> {
    let Answering { request, .. } = reading(number, facts, context)?;
    let as_it_is = PlanLine::Untouched {
        version: facts.detail.record.version.clone(),
    };
    let (consent, state) = match way {
        PlanGoal::Approve => (
            approval::approve(&request, facts, input, context)?,
            ApprovalState::Approved,
        ),
        PlanGoal::Refuse => (
            approval::refuse(&request, &input.reason, context, facts.at)?,
            ApprovalState::Refused,
        ),
        PlanGoal::TakeBack => (
            approval::withdraw(&request, &input.reason, context)?,
            ApprovalState::Withdrawn,
        ),
        PlanGoal::Act | PlanGoal::Ask | PlanGoal::BreakGlass => {
            return Err(Refused::new(
                "This action does not apply to an approval request.",
                "Nothing was sent. Press n to reload the request.",
            ));
        }
    };
    let mut promises = vec![PlanLine::Answered {
        request: number,
        state,
    }];
    if way == PlanGoal::Approve {
        promises.push(PlanLine::MayAct {
            request: number,
            asker: request.operator.clone(),
        });
    }
    promises.push(as_it_is);
    Ok((consent, promises))
}
