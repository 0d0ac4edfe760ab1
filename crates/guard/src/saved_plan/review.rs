//! The requests for approval of one plan, which an approver decides together.

use serde::{Deserialize, Serialize};

use super::summary::{Subtotal, Summary, distinct_reasons, total};
use crate::approval::{self, ApprovalAction, ApprovalRequest, ApprovalState};
use crate::plan::{OperatorInput, Phrase, Refused};
use crate::record_facts::RecordFacts;
use payments::policy::Context;

/// Requests that all come from one database user, oldest first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Review {
    pub requests: Vec<ApprovalRequest>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    Approve,
    Refuse,
    /// The requester takes the requests back.
    Withdraw,
}

/// An approver's decision on the requests that were shown. Only [`Review::decide`] makes one.
#[derive(Debug)]
pub struct Ruling {
    review: Review,
    verdict: Verdict,
    reason: String,
}

impl Review {
    /// Fails unless all requests come from one database user, because anybody could quote a plan's
    /// id in a reason.
    pub fn new(requests: Vec<ApprovalRequest>) -> Result<Self, Refused> {
        if let Some(first) = requests.first()
            && let Some(other) = requests
                .iter()
                .find(|one| one.session_user != first.session_user)
        {
            return Err(Refused::new(
                format!(
                    "{} and {} name the same plan, but come from different database users.",
                    first.number, other.number
                ),
                "Approve each request by its own id, with unstuck resume --approve ID.",
            ));
        }
        Ok(Self { requests })
    }

    pub fn waiting(&self) -> impl Iterator<Item = &ApprovalRequest> {
        self.requests
            .iter()
            .filter(|request| request.state == ApprovalState::Waiting)
    }

    /// Returns the totals of the waiting requests, from the amounts that the database stored with them.
    pub fn subtotals(&self) -> Vec<Subtotal> {
        let mut subtotals = Vec::new();
        for request in self.waiting() {
            Subtotal::add(
                &mut subtotals,
                (&request.action, None),
                request.money.as_ref(),
            );
        }
        subtotals
    }

    /// Returns the totals and exceptions that the requester saw.
    pub fn stated(&self) -> Option<&Summary> {
        self.requests.first()?.plan.as_ref()?.group.as_ref()
    }

    /// Returns the number of the plan's requests that its author has not stored, if there are any.
    pub fn missing(&self) -> Option<usize> {
        let missing = self
            .stated()?
            .needing_approval
            .checked_sub(self.requests.len());
        missing.filter(|count| *count > 0)
    }

    /// Returns the reasons why the waiting requests need approval.
    pub fn reasons_for_approval(&self) -> Vec<String> {
        let plans = self.waiting().filter_map(|request| request.plan.as_ref());
        distinct_reasons(plans.map(|plan| &plan.need))
    }

    /// Returns the first command that a waiting request would run.
    pub fn command(&self) -> Option<String> {
        let mut plans = self.waiting().filter_map(|request| request.plan.as_ref());
        plans
            .find_map(|plan| crate::plan::promised_command(&plan.promises))
            .map(ToString::to_string)
    }

    pub fn phrase(&self, context: &Context) -> Phrase {
        let (count, money) = total(&self.subtotals());
        Phrase::of_bulk_approval(&context.environment, count, &money)
    }

    /// Decides all waiting requests. Approving needs the phrase.
    pub fn decide(
        self,
        verdict: Verdict,
        input: &OperatorInput,
        context: &Context,
    ) -> Result<Ruling, Refused> {
        if verdict == Verdict::Approve && !self.phrase(context).is(&input.phrase) {
            return Err(Refused::new(
                "The confirmation phrase does not match.",
                "Nothing was sent. Type the phrase exactly as shown.",
            ));
        }
        Ok(Ruling {
            review: self,
            verdict,
            reason: input.reason.clone(),
        })
    }
}

impl Ruling {
    pub fn requests(&self) -> &[ApprovalRequest] {
        &self.review.requests
    }

    pub fn verdict(&self) -> Verdict {
        self.verdict
    }

    /// Fails if the approver made the request. This is checked before the provider is asked.
    pub fn precheck(request: &ApprovalRequest, context: &Context) -> Result<(), Refused> {
        if request.operator == context.operator || request.session_user == context.role {
            let way_out = "Ask an approver, who must connect as a different database user.";
            return Err(Refused::new("You cannot approve your own plan.", way_out));
        }
        Ok(())
    }

    /// Makes the checks of this verdict that need no look-up.
    pub fn may_decide(&self, request: &ApprovalRequest, context: &Context) -> Result<(), Refused> {
        match self.verdict {
            Verdict::Approve | Verdict::Refuse => Self::precheck(request, context),
            Verdict::Withdraw => Ok(()),
        }
    }

    /// Returns the decision on one request. For an approval, `facts` must hold the approver's own look-up.
    pub fn action(
        &self,
        request: &ApprovalRequest,
        facts: &RecordFacts,
        context: &Context,
    ) -> Result<ApprovalAction, Refused> {
        match self.verdict {
            Verdict::Refuse => return approval::refuse(request, &self.reason, context, facts.at),
            Verdict::Withdraw => return approval::withdraw(request, &self.reason, context),
            Verdict::Approve => {}
        }
        // The confirmation of all requests takes the place of this request's phrase.
        let phrase = approval::approvable(request, facts, context)?;
        let input = OperatorInput {
            reason: self.reason.clone(),
            phrase: phrase.shown().to_owned(),
            ..OperatorInput::default()
        };
        approval::approve(request, facts, &input, context)
    }
}
