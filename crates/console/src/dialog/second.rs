//! The approval state of the plan dialog, for the requester and for the approver.
//!
//! All checks are in `guard::approval`. They run when the request is shown, and again on reread
//! facts before anything is sent.

use guard::approval::{self, ApprovalAction, ApprovalProgress, ApprovalRequest, ApprovalState};
use guard::plan::{ConfirmationPhrase, OperatorInput, StepRefusal};
use guard::plan_line::PlanLine;
use guard::record_facts::RecordWithHistory;
use payments::ids::ApprovalId;
use payments::policy::OperatorContext;
use payments::time::{Instant, format_time_of_day};

/// What the operator wants to do with the plan in the dialog, such as run it, request approval or approve it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PlanDialogOperatorChoice {
    /// Run the plan.
    Act,
    /// Request approval for the plan.
    Ask,
    /// The operator wants to run the plan without the required approval, as an emergency measure during an incident.
    BreakGlass,
    /// The operator wants to approve a plan that someone else made.
    Approve,
    Refuse,
    /// Withdraw one's own approval request.
    TakeBack,
}

/// The approval state that the dialog shows.
#[derive(Debug)]
pub enum DialogApprovalState {
    /// The dialog shows no approval state, because the action needs no approval or the payment record has not been read
    /// yet.
    Nobody,
    /// The dialog shows how far the approval of the operator's own plan has progressed.
    Own(ApprovalProgress),
    /// The operator's newest approval request for the record, which is shown when no plan could be built.
    Last(Box<ApprovalRequest>),
    /// The dialog shows an approval request for review.
    Reading(Box<ApprovalReview>),
}

/// An approval request, and the decisions that this operator can make about it.
#[derive(Debug)]
pub struct ApprovalReview {
    pub request: ApprovalRequest,
    /// The confirmation phrase that approves the request, or the reason why it cannot be approved.
    pub yes: Result<ConfirmationPhrase, StepRefusal>,
    /// The reason why this operator cannot refuse the approval request.
    pub no: Option<StepRefusal>,
    /// The reason why this operator cannot withdraw the approval request.
    pub back: Option<StepRefusal>,
    /// A description of this operator's own provider look-up of the payment.
    pub looked_up: String,
}

impl DialogApprovalState {
    /// Returns what Enter does, which is to run the plan or to request approval, or `None` while the plan waits for
    /// approval.
    pub fn intent_of_enter_key(&self) -> Option<PlanDialogOperatorChoice> {
        match self {
            Self::Own(ApprovalProgress::ToAsk { .. }) => Some(PlanDialogOperatorChoice::Ask),
            Self::Own(ApprovalProgress::NotNeeded | ApprovalProgress::Approved(_))
            | Self::Nobody => Some(PlanDialogOperatorChoice::Act),
            Self::Own(ApprovalProgress::Waits(_)) | Self::Last(_) | Self::Reading(_) => None,
        }
    }

    /// Returns a message if the approval request has expired at the database time `at`.
    pub fn expiry_message(&self, at: Instant) -> Option<String> {
        let ApprovalRequest {
            number,
            state,
            expires_at,
            act_until,
            ..
        } = self.approval_request()?;
        match (state, *expires_at, *act_until) {
            (ApprovalState::Waiting, end, _) if at > end => Some(format!(
                "{number} expired at {} without a decision.",
                format_time_of_day(end)
            )),
            (ApprovalState::Approved, _, Some(end)) if at > end => Some(format!(
                "The approval of {number} expired at {}.",
                format_time_of_day(end)
            )),
            _ => None,
        }
    }

    /// Returns the confirmation phrase that an approver types to approve the request.
    pub fn approval_phrase(&self) -> Option<&ConfirmationPhrase> {
        match self {
            Self::Reading(answering) => answering.yes.as_ref().ok(),
            Self::Nobody | Self::Own(_) | Self::Last(_) => None,
        }
    }

    /// Returns the approval request, if there is one.
    pub fn approval_request(&self) -> Option<&ApprovalRequest> {
        match self {
            Self::Own(ApprovalProgress::Waits(request) | ApprovalProgress::Approved(request))
            | Self::Last(request) => Some(request),
            Self::Reading(answering) => Some(&answering.request),
            Self::Nobody
            | Self::Own(ApprovalProgress::NotNeeded | ApprovalProgress::ToAsk { .. }) => None,
        }
    }
}

/// Finds the approval request among those read with the record, and works out whether this operator can approve, refuse
/// or withdraw it.
pub(super) fn build_approval_review(
    number: ApprovalId,
    facts: &RecordWithHistory,
    context: &OperatorContext,
) -> Result<ApprovalReview, StepRefusal> {
    let request = facts
        .approvals
        .iter()
        .find(|request| request.number == number)
        .cloned()
        .ok_or_else(|| {
            StepRefusal::new(
                format!("Request {number} is no longer listed."),
                "See the audit log (tab 8), and ask the requester to request approval again.",
            )
        })?;
    Ok(ApprovalReview {
        yes: approval::approval_phrase(&request, facts, context),
        no: approval::refuse_approval_request(&request, "", context, facts.at).err(),
        back: approval::withdraw_approval_request(&request, "", context).err(),
        looked_up: describe_newest_lookup(facts, context),
        request,
    })
}

fn describe_newest_lookup(facts: &RecordWithHistory, context: &OperatorContext) -> String {
    match facts
        .evidence
        .iter()
        .max_by_key(|evidence| (evidence.started_at, evidence.id))
    {
        Some(own) if own.operator == context.operator => {
            let stored = if own.id.is_some() { "" } else { ", not stored" };
            format!(
                "your look-up at {}: {}{stored}",
                format_time_of_day(own.started_at),
                own.outcome.as_str()
            )
        }
        Some(theirs) => format!(
            "none yet (press l). The newest look-up is by {}, at {}: {}",
            theirs.operator,
            format_time_of_day(theirs.started_at),
            theirs.outcome.as_str()
        ),
        None => "none yet (press l)".to_owned(),
    }
}

/// Checks an approval, refusal or withdrawal against the freshly reread record. Returns the action and its planned
/// changes.
pub(super) fn check_approval_decision(
    way: PlanDialogOperatorChoice,
    number: ApprovalId,
    facts: &RecordWithHistory,
    input: &OperatorInput,
    context: &OperatorContext,
) -> Result<(ApprovalAction, Vec<PlanLine>), StepRefusal> {
    let ApprovalReview { request, .. } = build_approval_review(number, facts, context)?;
    let as_it_is = PlanLine::Untouched {
        version: facts.detail.record.version.clone(),
    };
    let (consent, state) = match way {
        PlanDialogOperatorChoice::Approve => (
            approval::approve_request(&request, facts, input, context)?,
            ApprovalState::Approved,
        ),
        PlanDialogOperatorChoice::Refuse => (
            approval::refuse_approval_request(&request, &input.reason, context, facts.at)?,
            ApprovalState::Refused,
        ),
        PlanDialogOperatorChoice::TakeBack => (
            approval::withdraw_approval_request(&request, &input.reason, context)?,
            ApprovalState::Withdrawn,
        ),
        PlanDialogOperatorChoice::Act
        | PlanDialogOperatorChoice::Ask
        | PlanDialogOperatorChoice::BreakGlass => {
            return Err(StepRefusal::new(
                "This action does not apply to an approval request.",
                "Nothing was sent. Press n to reload the request.",
            ));
        }
    };
    let mut promises = vec![PlanLine::Answered {
        request: number,
        state,
    }];
    if way == PlanDialogOperatorChoice::Approve {
        promises.push(PlanLine::MayAct {
            request: number,
            asker: request.operator.clone(),
        });
    }
    promises.push(as_it_is);
    Ok((consent, promises))
}
