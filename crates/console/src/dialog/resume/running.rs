//! Starts a confirmed resume: at once, or when its approval has arrived.

use super::awaiting::{ApprovalTracker, ApprovalWaitAction};
use super::{Intent, ResumeDialog};
use crate::data::ConsoleData;
use crate::dialog::steps::{DialogPhase, DialogWizardState, refusal_needing_new_plan};
use crate::effect::{BulkPaymentTask, Effect, ReviewSubject};
use crate::requests::UiRequests;
use guard::action::RequestedAction;
use guard::plan::{OperatorInput, StepRefusal};
use guard::saved_plan::{ApprovalVerdict, ConfirmedPlan};
use payments::time::{Now, Seconds, age};

/// More requests than this are not read again at every poll, but only once their approver has paused.
const MAX_REQUESTS_FOLLOWED: usize = 500;

const PAUSE_OF_APPROVER: Seconds = Seconds(3);

impl ResumeDialog {
    /// Whether the plan may start by itself when it is approved. A step that rests on finding no charge may not.
    pub(super) fn starts_by_itself(&self) -> bool {
        let mut steps = self.draft.iter().flat_map(|draft| draft.plan.steps());
        steps.all(|step| step.step.records_a_charge())
    }

    fn confirmed(
        &self,
        input: OperatorInput,
        data: &ConsoleData,
        now: Now,
    ) -> Result<ConfirmedPlan, StepRefusal> {
        if let Some(why) = data.action_blocked_reason(RequestedAction::Resume, now) {
            return Err(StepRefusal::unsent(why, ""));
        }
        let draft = self
            .draft
            .as_ref()
            .ok_or_else(|| refusal_needing_new_plan("There is no plan."))?;
        draft
            .plan
            .clone()
            .confirm_by_phrase(input, &data.setup.context, now)
    }

    fn apply(&mut self, plan: ConfirmedPlan, steps: &mut DialogWizardState) -> UiRequests {
        let count = plan.steps().len();
        self.batches
            .start(steps, BulkPaymentTask::Apply(Box::new(plan)), count)
    }

    /// Takes the phrase, and runs the plan or begins to wait for its approval.
    pub(super) fn confirm(
        &mut self,
        steps: &mut DialogWizardState,
        data: &ConsoleData,
        now: Now,
    ) -> UiRequests {
        let input = steps.form.operator_input();
        let plan = match self.confirmed(input.clone(), data, now) {
            Ok(plan) => plan,
            Err(refused) => {
                steps.show_refusal(refused);
                return UiRequests::none();
            }
        };
        let waiting = self.waiting_request().map(|one| self.subject_of(one));
        let subject = waiting.unwrap_or_else(|| ReviewSubject::Plan(plan.id().clone()));
        self.awaiting = Some(ApprovalTracker::new(subject, input));
        if self.intent == Intent::Follow {
            steps.go_to_phase(DialogPhase::Awaiting);
            return self.reread_requests(steps, data);
        }
        self.apply(plan, steps)
    }

    /// Runs the plan with the confirmation that was given before its approval.
    pub(super) fn run_approved(
        &mut self,
        steps: &mut DialogWizardState,
        data: &ConsoleData,
        now: Now,
    ) -> UiRequests {
        let Some(awaiting) = &mut self.awaiting else {
            return UiRequests::none();
        };
        awaiting.mark_approvals_as_started();
        let input = awaiting.input.clone();
        self.intent = Intent::Run;
        match self.confirmed(input, data, now) {
            Ok(plan) => self.apply(plan, steps),
            Err(refused) => {
                steps.show_refusal(refused);
                UiRequests::none()
            }
        }
    }

    pub(super) fn follow_approval(
        &mut self,
        steps: &mut DialogWizardState,
        data: &ConsoleData,
        now: Now,
    ) -> UiRequests {
        let Some(awaiting) = &self.awaiting else {
            return UiRequests::none();
        };
        let is_blocked = data
            .action_blocked_reason(RequestedAction::Resume, now)
            .is_some();
        match awaiting.next_action(data.latest_poll.estimated_database_time(now)) {
            ApprovalWaitAction::Run if !self.starts_by_itself() => {
                self.intent = Intent::Run;
                steps.go_to_phase(DialogPhase::Approved);
            }
            ApprovalWaitAction::Run if !is_blocked => return self.run_approved(steps, data, now),
            ApprovalWaitAction::End(why) => {
                steps.show_refusal(StepRefusal::new(why, "Talk to the approver."));
            }
            ApprovalWaitAction::Run | ApprovalWaitAction::Wait => {
                return self.reread_requests(steps, data);
            }
        }
        UiRequests::none()
    }

    /// Rereads the approval requests if the poll shows that one may have been decided.
    pub(super) fn reread_requests(
        &mut self,
        steps: &DialogWizardState,
        data: &ConsoleData,
    ) -> UiRequests {
        let Some(snapshot) = data.snapshot() else {
            return UiRequests::none();
        };
        let listed = snapshot.approvals.value().into_iter().flatten();
        // An earlier plan for the same payments may have made the requests.
        let subject = if let Some(report) = self.batches.only_result() {
            report
                .result
                .request
                .map(|number| ReviewSubject::Request(report.id.clone(), number))
        } else {
            let results = &self.batches.results;
            let mut listed = listed.clone();
            listed
                .find(|one| {
                    results
                        .iter()
                        .any(|report| report.result.request == Some(one.number))
                })
                .map(ReviewSubject::of)
        };
        let Some(awaiting) = &mut self.awaiting else {
            return UiRequests::none();
        };
        if let Some(subject) = subject {
            awaiting.subject = subject;
        }
        let newest = snapshot.log.value().and_then(|log| log.first());
        let is_being_approved = newest.is_some_and(|entry| {
            matches!(entry.action.as_str(), "approve" | "lookup")
                && age(entry.at, snapshot.db_now) < PAUSE_OF_APPROVER
        });
        if is_being_approved && awaiting.approval_requests().count() > MAX_REQUESTS_FOLLOWED {
            return UiRequests::none();
        }
        let seen = (
            newest.map(|entry| entry.id),
            listed.filter_map(|one| one.decided_at).max(),
        );
        if awaiting.read_at.replace(seen) == Some(seen) && awaiting.review.is_some() {
            return UiRequests::none();
        }
        Effect::Group(steps.run, BulkPaymentTask::Review(awaiting.subject.clone())).into()
    }

    /// Withdraws the plan's requests that are still waiting for an approver.
    pub(super) fn withdraw(
        &mut self,
        steps: &mut DialogWizardState,
        data: &ConsoleData,
        now: Now,
    ) -> UiRequests {
        let Some(review) = self.awaiting.as_ref().and_then(|one| one.review.clone()) else {
            return UiRequests::info_notice(
                "The requests are still being read. Press Esc again.",
                now,
            );
        };
        match review.approve_refuse_or_withdraw(
            ApprovalVerdict::Withdraw,
            &OperatorInput::default(),
            &data.setup.context,
        ) {
            Ok(ruling) => {
                (self.awaiting, self.intent) = (None, Intent::Withdraw);
                let count = ruling.requests().len();
                self.batches
                    .start(steps, BulkPaymentTask::Decide(Box::new(ruling)), count)
            }
            Err(refused) => UiRequests::show_caution_notice(refused.to_string(), now),
        }
    }
}
