//! The requests for approval of one plan, which an approver decides together.

use serde::{Deserialize, Serialize};

use super::summary::{
    PlanEffects, PlanSummary, Subtotal, describe_corrections, distinct_approval_reasons,
    sum_subtotals,
};
use crate::approval::request::StoredPlan;
use crate::approval::{self, ApprovalAction, ApprovalRequest, ApprovalState};
use crate::plan::{ConfirmationPhrase, OperatorInput, StepRefusal};
use crate::record_history::RecordWithHistory;
use payments::policy::OperatorContext;

/// The approval requests of one plan that an approver reviews together, oldest first. All of them come from the same
/// database user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApprovalReview {
    pub requests: Vec<ApprovalRequest>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ApprovalVerdict {
    Approve,
    Refuse,
    /// The requester withdraws the approval requests.
    Withdraw,
}

/// An approver's decision on the approval requests that were shown for review. Only [`ApprovalReview::approve_refuse_or_withdraw`] creates
/// one.
#[derive(Debug)]
pub struct ApprovalReviewDecision {
    review: ApprovalReview,
    verdict: ApprovalVerdict,
    reason: String,
}

impl ApprovalReview {
    /// Groups requests for review. Fails unless all of them come from one database user, because anybody could quote a
    /// plan's id in a reason.
    pub fn new(requests: Vec<ApprovalRequest>) -> Result<Self, StepRefusal> {
        if let Some(first) = requests.first()
            && let Some(other) = requests
                .iter()
                .find(|next| next.session_user != first.session_user)
        {
            return Err(StepRefusal::new(
                format!(
                    "{} and {} name the same plan, but come from different database users.",
                    first.number, other.number
                ),
                "Approve each request by its own id, with unstuck resume --approve ID.",
            ));
        }
        Ok(Self { requests })
    }

    pub fn waiting_requests(&self) -> impl Iterator<Item = &ApprovalRequest> {
        self.requests
            .iter()
            .filter(|request| request.state == ApprovalState::Waiting)
    }

    pub fn waiting_plans(&self) -> impl Iterator<Item = &StoredPlan> {
        self.waiting_requests()
            .filter_map(|request| request.plan.as_ref())
    }

    /// Returns the totals of the waiting approval requests, from the amounts that the database stored with them.
    pub fn subtotals(&self) -> Vec<Subtotal> {
        let mut subtotals = Vec::new();
        for request in self.waiting_requests() {
            Subtotal::add_payment(
                &mut subtotals,
                (request.action.clone().into(), None),
                request.money.as_ref(),
            );
        }
        subtotals
    }

    /// Returns the plan's totals and excluded payments as the requester saw them.
    pub fn requester_summary(&self) -> Option<&PlanSummary> {
        self.requests.first()?.plan.as_ref()?.group.as_ref()
    }

    /// Returns the number of approval requests that the plan needs and its author has not stored, if there are any.
    pub fn unsent_approval_request_count(&self) -> Option<usize> {
        let missing = self
            .requester_summary()?
            .needing_approval
            .checked_sub(self.requests.len());
        missing.filter(|count| *count > 0)
    }

    /// Sums up the waiting requests. Approving a request verifies its writes and its correction.
    pub fn summary(&self) -> PlanSummary {
        let promises = || self.waiting_plans().map(|plan| plan.promises.as_slice());
        let needs = self.waiting_plans().map(|plan| &plan.need);
        let command = promises().find_map(crate::plan::planned_external_command);
        PlanSummary {
            planned: self.subtotals(),
            needing_approval: self.waiting_requests().count(),
            reasons_for_approval: distinct_approval_reasons(needs),
            corrections: describe_corrections(promises()),
            command: command.map(ToString::to_string),
            effects: PlanEffects::of(self.waiting_plans().map(|plan| &plan.wording)),
            ..PlanSummary::default()
        }
    }

    pub fn only_request(&self) -> Option<&ApprovalRequest> {
        match self.requests.as_slice() {
            [request] => Some(request),
            _ => None,
        }
    }

    /// Returns the phrase that approves the waiting requests. That of a single request names its payment.
    pub fn confirmation_phrase(&self, context: &OperatorContext) -> ConfirmationPhrase {
        let environment = &context.environment;
        let phrase = if let Some(only) = self.only_request() {
            ConfirmationPhrase::new(environment, &only.id, only.money.as_ref(), &only.plan_hash)
        } else {
            let (count, money) = sum_subtotals(&self.subtotals());
            ConfirmationPhrase::for_batch(environment, count, &money)
        };
        if self.charges_customers() {
            return phrase.for_charging().for_approver();
        }
        phrase.for_approver()
    }

    /// Whether a waiting request runs `[finish] retry_command`.
    pub fn charges_customers(&self) -> bool {
        self.waiting_plans()
            .any(|plan| crate::plan_line::retries_by_command(&plan.promises))
    }

    /// Approves, refuses or withdraws all waiting approval requests. Approving needs the confirmation phrase.
    pub fn approve_refuse_or_withdraw(
        self,
        verdict: ApprovalVerdict,
        input: &OperatorInput,
        context: &OperatorContext,
    ) -> Result<ApprovalReviewDecision, StepRefusal> {
        if verdict == ApprovalVerdict::Approve {
            self.confirmation_phrase(context).check_typed(input)?;
        }
        Ok(ApprovalReviewDecision {
            review: self,
            verdict,
            reason: input.reason.clone(),
        })
    }
}

impl ApprovalReviewDecision {
    pub fn requests(&self) -> &[ApprovalRequest] {
        &self.review.requests
    }

    pub fn verdict(&self) -> ApprovalVerdict {
        self.verdict
    }

    /// Fails if the approver made the request. This is checked before the provider is asked.
    pub(crate) fn check_not_own_request(
        request: &ApprovalRequest,
        context: &OperatorContext,
    ) -> Result<(), StepRefusal> {
        if request.operator == context.operator || request.session_user == context.role {
            let way_out = "Ask an approver, who must connect as a different database user.";
            return Err(StepRefusal::new(
                "You cannot approve your own plan.",
                way_out,
            ));
        }
        Ok(())
    }

    /// Runs those checks for approving, refusing or withdrawing an approval request that can be made without a provider
    /// lookup.
    pub fn precheck_approval_request(
        &self,
        request: &ApprovalRequest,
        context: &OperatorContext,
    ) -> Result<(), StepRefusal> {
        match self.verdict {
            ApprovalVerdict::Approve | ApprovalVerdict::Refuse => {
                Self::check_not_own_request(request, context)
            }
            ApprovalVerdict::Withdraw => Ok(()),
        }
    }

    /// Returns the action that approves, refuses or withdraws one request. For an approval, `record` must hold the
    /// approver's own provider lookup.
    pub fn action_for_request(
        &self,
        request: &ApprovalRequest,
        record: &RecordWithHistory,
        context: &OperatorContext,
    ) -> Result<ApprovalAction, StepRefusal> {
        match self.verdict {
            ApprovalVerdict::Refuse => {
                return approval::refuse_approval_request(
                    request,
                    &self.reason,
                    context,
                    record.at,
                );
            }
            ApprovalVerdict::Withdraw => {
                return approval::withdraw_approval_request(request, &self.reason, context);
            }
            ApprovalVerdict::Approve => {}
        }
        // The confirmation of all requests takes the place of this request's phrase.
        let phrase = approval::approval_phrase(request, record, context)?;
        let input = OperatorInput {
            reason: self.reason.clone(),
            phrase: phrase.display_text().to_owned(),
            ..OperatorInput::default()
        };
        approval::approve_request(request, record, &input, context)
    }
}
