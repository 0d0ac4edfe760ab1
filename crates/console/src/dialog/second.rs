//! The second person in the flow: a plan of one's own that needs one, and somebody's request that is read and answered.
//!
//! Owns where the person is heading and what is known of the request. Every check is the domain's
//! (`guard::approval`), made when the request is shown and again, on facts re-read, before anything is sent.

use guard::approval::{self, ApprovalAction, ApprovalProgress, ApprovalRequest, ApprovalState};
use guard::plan::{Phrase, Refused, Words};
use guard::plan_line::PlanLine;
use guard::record_facts::RecordFacts;
use payments::ids::ApprovalId;
use payments::policy::Context;
use payments::time::{Instant, clock};

/// Where the person is heading.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PlanGoal {
    /// To carry the plan out.
    Act,
    /// To ask a second person for it.
    Ask,
    /// To carry it out without the answer, for an incident.
    BreakGlass,
    /// To say yes to somebody's plan.
    Approve,
    Refuse,
    /// To take one's own question back.
    TakeBack,
}

/// What is known of the second person.
#[derive(Debug)]
pub enum Second {
    /// Nothing: none is needed, or the record was not read yet.
    Nobody,
    /// Where a plan of one's own stands.
    Own(ApprovalProgress),
    /// One's newest request for the record, beside a plan that could not be drawn up.
    Last(Box<ApprovalRequest>),
    /// A request that is read.
    Reading(Box<Answering>),
}

/// A request that is read, and which answers this person could give.
#[derive(Debug)]
pub struct Answering {
    pub request: ApprovalRequest,
    /// What has to be typed for a yes, or why there is none.
    pub yes: Result<Phrase, Refused>,
    /// Why there is no no.
    pub no: Option<Refused>,
    /// Why the request cannot be withdrawn.
    pub back: Option<Refused>,
    /// What this person's own look-up says, in words.
    pub looked_up: String,
}

impl Second {
    /// Where Enter leads from a plan of one's own; `None`: the plan waits.
    pub fn way_on(&self) -> Option<PlanGoal> {
        match self {
            Self::Own(ApprovalProgress::ToAsk { .. }) => Some(PlanGoal::Ask),
            Self::Own(ApprovalProgress::NotNeeded | ApprovalProgress::Approved(_))
            | Self::Nobody => Some(PlanGoal::Act),
            Self::Own(ApprovalProgress::Waits(_)) | Self::Last(_) | Self::Reading(_) => None,
        }
    }

    /// Why the request is over at this time of the database; `None` while it is not.
    pub fn over(&self, at: Instant) -> Option<String> {
        let ApprovalRequest {
            number,
            state,
            expires_at,
            act_until,
            ..
        } = self.request()?;
        match (state, *expires_at, *act_until) {
            (ApprovalState::Waiting, end, _) if at > end => {
                Some(format!("{number}: nobody answered until {}.", clock(end)))
            }
            (ApprovalState::Approved, _, Some(end)) if at > end => {
                Some(format!("{number} was good until {}.", clock(end)))
            }
            _ => None,
        }
    }

    /// What has to be typed to approve.
    pub fn phrase(&self) -> Option<&Phrase> {
        match self {
            Self::Reading(answering) => answering.yes.as_ref().ok(),
            Self::Nobody | Self::Own(_) | Self::Last(_) => None,
        }
    }

    /// The request it is about, if there is one.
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

/// The request among the facts, and what may be answered.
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
                format!("{number} is not on the list any more."),
                "The log has it (8). Ask for a new request.",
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
                own.outcome.word()
            )
        }
        Some(theirs) => format!(
            "you have not looked up yet: a l. The newest look-up is {}'s, at {}: {}",
            theirs.operator,
            clock(theirs.started_at),
            theirs.outcome.word()
        ),
        None => "you have not looked up yet: a l".to_owned(),
    }
}

/// The answer of this person, checked on facts re-read just now; and what it promises.
pub(super) fn answer(
    way: PlanGoal,
    number: ApprovalId,
    facts: &RecordFacts,
    words: &Words,
    context: &Context,
) -> Result<(ApprovalAction, Vec<PlanLine>), Refused> {
    let Answering { request, .. } = reading(number, facts, context)?;
    let as_it_is = PlanLine::Untouched {
        version: facts.detail.record.version.clone(),
    };
    let (consent, state) = match way {
        PlanGoal::Approve => (
            approval::approve(&request, facts, words, context)?,
            ApprovalState::Approved,
        ),
        PlanGoal::Refuse => (
            approval::refuse(&request, &words.reason, context, facts.at)?,
            ApprovalState::Refused,
        ),
        PlanGoal::TakeBack => (
            approval::withdraw(&request, &words.reason, context)?,
            ApprovalState::Withdrawn,
        ),
        PlanGoal::Act | PlanGoal::Ask | PlanGoal::BreakGlass => {
            return Err(Refused::new(
                "This is no answer to a request.",
                "Nothing was sent. Read it again (n).",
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
