//! The dialog for one plan that covers many payments: making and running it, or approving it.
//!
//! The engine does the work in batches. This dialog shows the totals, takes the confirmation and
//! collects the results.

use std::collections::BTreeMap;

use super::form::{FieldName, TICKET_FIELD};
use super::steps::{DialogPhase, DialogWizardState, StopRequest, refusal_needing_new_plan};
use crate::effect::{BulkPaymentTask, Effect};
use crate::keys::keymap::{AppCommand, Command, PlanDialogCommand, RowCommand, SupportCaseCommand};
use crate::msg::BulkTaskResponse;
use crate::out::{DialogToOpen, RecordSelectionChange, UiRequests};
use crate::world::ConsoleData;
use guard::action::RequestedAction;
use guard::approval::ApprovalRequest;
use guard::plan::{ConfirmationPhrase, OperatorInput, StepRefusal};
use guard::saved_plan::{
    ApprovalReview, ApprovalReviewDecision, ApprovalVerdict, BulkTaskProgress, PlanId,
    PlanStepReport, PlanStepStatus, SavedPlan,
};
use payments::ids::RecordId;
use payments::time::{Instant, Now, Seconds};

mod awaiting;
mod view;

use awaiting::{ApprovalTracker, ApprovalWaitAction};

#[derive(Debug)]
pub struct BulkPlanDialog {
    job: BulkDialogPurpose,
    /// The confirmation phrase, if there is anything to confirm.
    phrase: Option<ConfirmationPhrase>,
    progress: BulkTaskProgress,
    results: Vec<PlanStepReport>,
    /// The reason why the bulk run ended before every payment had a result.
    failure: Option<String>,
    /// The progress of the plan's approval. It is present once the operator has confirmed the plan.
    awaiting: Option<ApprovalTracker>,
}

#[derive(Debug)]
enum BulkDialogPurpose {
    Finish {
        ids: Vec<RecordId>,
        plan: Option<Box<SavedPlan>>,
        /// A sentence for each payment that could not be read or looked up.
        gaps: Vec<String>,
    },
    Decide {
        id: PlanId,
        review: Option<ApprovalReview>,
        verdict: ApprovalVerdict,
    },
}

impl BulkPlanDialog {
    pub fn for_new_plan(ids: Vec<RecordId>) -> Self {
        let all = ids.len();
        Self::new(
            BulkDialogPurpose::Finish {
                ids,
                plan: None,
                gaps: Vec::new(),
            },
            all,
        )
    }

    pub fn for_approval_review(id: PlanId) -> Self {
        Self::new(
            BulkDialogPurpose::Decide {
                id,
                review: None,
                verdict: ApprovalVerdict::Approve,
            },
            0,
        )
    }

    fn new(job: BulkDialogPurpose, all: usize) -> Self {
        Self {
            job,
            phrase: None,
            progress: BulkTaskProgress::with_total(all),
            results: Vec::new(),
            failure: None,
            awaiting: None,
        }
    }

    pub(super) fn is_approval_review(&self) -> bool {
        matches!(self.job, BulkDialogPurpose::Decide { .. })
    }

    pub(super) fn confirmation_phrase(&self) -> Option<&ConfirmationPhrase> {
        self.phrase.as_ref()
    }

    pub(super) fn is_expired(&self, now: Now) -> bool {
        self.plan().is_some_and(|plan| plan.is_expired(now))
    }

    fn plan(&self) -> Option<&SavedPlan> {
        match &self.job {
            BulkDialogPurpose::Finish { plan, .. } => plan.as_deref(),
            BulkDialogPurpose::Decide { .. } => None,
        }
    }

    pub(super) fn needs_approval(&self) -> bool {
        self.plan()
            .is_some_and(|plan| plan.summary().needing_approval > 0)
    }

    /// Whether the bulk run that is under way only stores approval requests.
    pub(super) fn is_only_requesting_approval(&self) -> bool {
        let all_need_it = |plan: &SavedPlan| plan.summary().needing_approval == plan.steps().len();
        let is_first_run = self
            .awaiting
            .as_ref()
            .is_some_and(|one| !one.has_started_running_plan());
        is_first_run && self.plan().is_some_and(all_need_it)
    }

    /// Whether the last run of this operator's bulk plan has left approval requests waiting for an approver.
    fn awaits_approval(&self) -> bool {
        !self.is_approval_review()
            && self
                .results
                .iter()
                .any(|report| report.result.status == PlanStepStatus::AwaitingApproval)
    }

    /// Returns how many of the plan's payments have each result status so far.
    pub fn counts_by_status(&self) -> BTreeMap<PlanStepStatus, usize> {
        let mut counts = BTreeMap::new();
        for report in &self.results {
            *counts.entry(report.result.status).or_default() += 1;
        }
        counts
    }

    /// Returns a sentence that says how many of the plan's payments have each result status.
    pub fn result_summary_text(&self) -> String {
        let counts = self.counts_by_status().into_iter();
        let mut parts: Vec<String> = counts
            .map(|(status, count)| format!("{count} {}", status.label()))
            .collect();
        match self.progress.all.saturating_sub(self.results.len()) {
            0 => {}
            rest => parts.push(format!("{rest} without a result")),
        }
        format!("{}.", parts.join(", "))
    }

    /// Handles the keys that are specific to a plan for many payments. Returns `None` for other keys.
    pub(super) fn on_command(
        &mut self,
        steps: &mut DialogWizardState,
        world: &ConsoleData,
        command: Command,
        now: Now,
    ) -> Option<UiRequests> {
        let stop = Effect::Group(steps.run, BulkPaymentTask::Stop);
        Some(match (command, &steps.phase) {
            (Command::Row(RowCommand::Back), DialogPhase::Preparing) => {
                UiRequests::info_notice("Cancelled. No payment was changed.", now)
                    .with_close_dialog_request()
                    .with_effects([stop])
            }
            (Command::Row(RowCommand::Back), DialogPhase::Acting)
                if steps.wish == StopRequest::GoOn =>
            {
                steps.wish = StopRequest::Stop;
                stop.into()
            }
            (Command::Row(RowCommand::Back), _) if steps.has_ended() => {
                UiRequests::from(Effect::PollNow).with_close_dialog_request()
            }
            (Command::Row(RowCommand::Back), DialogPhase::Awaiting) => {
                self.withdraw_pending_approvals(steps, world, now)
            }
            (Command::App(AppCommand::Quit), DialogPhase::Awaiting) => UiRequests::info_notice(
                "The request stays open. Once it is approved, press F on tab 1 to run the plan.",
                now,
            )
            .with_close_dialog_request(),
            (Command::App(AppCommand::Copy), DialogPhase::Awaiting) => {
                Effect::Copy(self.message_for_approver(world)?).into()
            }
            (Command::Ticket(SupportCaseCommand::Export), _) => DialogToOpen::Report.into(),
            (Command::Guard(PlanDialogCommand::Again), _) => match &self.job {
                BulkDialogPurpose::Finish { ids, .. } => {
                    let finished = world.correction_candidates();
                    let open = ids.iter().filter(|id| {
                        world.latest_poll.find_listed_record(id).is_some() || finished.contains(id)
                    });
                    DialogToOpen::Group(open.cloned().collect()).into()
                }
                BulkDialogPurpose::Decide { id, .. } => {
                    DialogToOpen::GroupApproval(id.clone()).into()
                }
            },
            (Command::Guard(PlanDialogCommand::Approve), DialogPhase::Plan) => {
                self.begin_approval_decision(ApprovalVerdict::Approve, steps, world, now)
            }
            (Command::Guard(PlanDialogCommand::Refuse), DialogPhase::Plan) => {
                self.begin_approval_decision(ApprovalVerdict::Refuse, steps, world, now)
            }
            (Command::Guard(PlanDialogCommand::PreviousField), DialogPhase::Phrase)
                if self.is_approval_review() =>
            {
                steps.go_to_phase(DialogPhase::Plan);
                UiRequests::none()
            }
            (Command::Guard(PlanDialogCommand::TakeBack), DialogPhase::Plan)
                if self.is_approval_review() =>
            {
                self.begin_approval_decision(ApprovalVerdict::Withdraw, steps, world, now)
            }
            (Command::Guard(PlanDialogCommand::TakeBack | PlanDialogCommand::BreakGlass), _) => {
                UiRequests::info_notice(
                    "That key applies to a single payment. Close this plan, open the payment and press a.",
                    now,
                )
            }
            _ => return None,
        })
    }

    fn begin_approval_decision(
        &mut self,
        chosen: ApprovalVerdict,
        steps: &mut DialogWizardState,
        world: &ConsoleData,
        now: Now,
    ) -> UiRequests {
        let BulkDialogPurpose::Decide {
            review: Some(review),
            verdict,
            ..
        } = &mut self.job
        else {
            return UiRequests::none();
        };
        let Some(first) = review.waiting_requests().next() else {
            return UiRequests::info_notice(
                "No request of this plan is waiting for approval.",
                now,
            );
        };
        if expects_more_approval_requests(review, world.database_time_for_ages(now)) {
            return UiRequests::info_notice(
                "Its author is still sending this plan. Wait a moment.",
                now,
            );
        }
        let context = &world.setup.context;
        let own = match chosen {
            ApprovalVerdict::Approve | ApprovalVerdict::Refuse => {
                ApprovalReviewDecision::check_not_own_request(first, context)
                    .err()
                    .map(|refused| refused.to_string())
            }
            ApprovalVerdict::Withdraw => (!first.is_from_current_operator(context))
                .then(|| format!("Only {} can withdraw this request.", first.operator)),
        };
        if let Some(why) = world
            .action_blocked_reason(RequestedAction::Resume, now)
            .or(own)
        {
            return UiRequests::show_caution_notice(why, now);
        }
        *verdict = chosen;
        match chosen {
            ApprovalVerdict::Approve => {
                // Text that was typed for a refusal must not be logged with the approval.
                steps.form.show_fields(&[]);
                steps.go_to_phase(DialogPhase::Phrase);
            }
            ApprovalVerdict::Refuse => {
                steps.show_reason_form(&[(FieldName::Remark, "Why do you refuse? (optional)")]);
            }
            ApprovalVerdict::Withdraw => {
                steps
                    .show_reason_form(&[(FieldName::Remark, "Why do you withdraw it? (optional)")]);
            }
        }
        UiRequests::none()
    }

    /// Advances to the next dialog page after the operator has completed the current one.
    pub(super) fn next(
        &mut self,
        steps: &mut DialogWizardState,
        world: &ConsoleData,
        now: Now,
    ) -> UiRequests {
        let context = &world.setup.context;
        match (&steps.phase, &self.job) {
            _ if self.phrase.is_none() => return DialogToOpen::Nothing.into(),
            (DialogPhase::Plan, BulkDialogPurpose::Finish { .. }) => steps.show_reason_form(&[
                (
                    FieldName::Reason,
                    "Reason for all payments (what you saw, not what you do):",
                ),
                TICKET_FIELD,
            ]),
            (DialogPhase::Reason, BulkDialogPurpose::Finish { .. }) => {
                let verdict = SavedPlan::check_reason_and_ticket(
                    &steps.form.operator_input(),
                    &context.policy,
                );
                if steps.form.apply_validation_result(verdict, context) {
                    steps.go_to_phase(DialogPhase::Phrase);
                }
            }
            (DialogPhase::Reason | DialogPhase::Phrase, _)
                if steps.on_screen.is_visible_long_enough(now) =>
            {
                match self.confirm_plan_or_approval(steps, world, now) {
                    Ok(task) => return self.start_bulk_task(steps, task),
                    Err(refused) => steps.show_refusal(refused),
                }
            }
            _ => {}
        }
        UiRequests::none()
    }

    fn start_bulk_task(
        &mut self,
        steps: &mut DialogWizardState,
        task: BulkPaymentTask,
    ) -> UiRequests {
        self.progress = BulkTaskProgress::with_total(match &task {
            BulkPaymentTask::Decide(ruling) => ruling.requests().len(),
            _ => self.plan().map_or(0, |plan| plan.steps().len()),
        });
        self.results.clear();
        self.failure = None;
        steps.wish = StopRequest::GoOn;
        steps.go_to_phase(DialogPhase::Acting);
        Effect::Group(steps.run, task).into()
    }

    fn confirm_plan_or_approval(
        &mut self,
        steps: &DialogWizardState,
        world: &ConsoleData,
        now: Now,
    ) -> Result<BulkPaymentTask, StepRefusal> {
        if let Some(why) = world.action_blocked_reason(RequestedAction::Resume, now) {
            return Err(StepRefusal::new(why, "Nothing was sent."));
        }
        let (words, context) = (steps.form.operator_input(), &world.setup.context);
        match &self.job {
            BulkDialogPurpose::Finish {
                plan: Some(plan), ..
            } => {
                let confirmed =
                    SavedPlan::clone(plan).confirm_by_phrase(words.clone(), context, now)?;
                self.awaiting = Some(ApprovalTracker::new(confirmed.id().clone(), words));
                Ok(BulkPaymentTask::Apply(Box::new(confirmed)))
            }
            BulkDialogPurpose::Decide {
                review: Some(review),
                verdict,
                ..
            } => {
                let ruling = review
                    .clone()
                    .approve_refuse_or_withdraw(*verdict, &words, context)?;
                Ok(BulkPaymentTask::Decide(Box::new(ruling)))
            }
            _ => Err(refusal_needing_new_plan("There is no plan.")),
        }
    }

    /// Withdraws the plan's approval requests that are still waiting for an approver.
    fn withdraw_pending_approvals(
        &mut self,
        steps: &mut DialogWizardState,
        world: &ConsoleData,
        now: Now,
    ) -> UiRequests {
        let Some(review) = self.awaiting.as_ref().and_then(|one| one.review.clone()) else {
            return UiRequests::info_notice(
                "The requests are still being read. Press Esc again.",
                now,
            );
        };
        let no_reason = OperatorInput::default();
        match review.approve_refuse_or_withdraw(
            ApprovalVerdict::Withdraw,
            &no_reason,
            &world.setup.context,
        ) {
            Ok(ruling) => {
                self.awaiting = None;
                self.start_bulk_task(steps, BulkPaymentTask::Decide(Box::new(ruling)))
            }
            Err(refused) => UiRequests::show_caution_notice(refused.to_string(), now),
        }
    }

    /// Handles a database poll: follows the approval of a confirmed plan, and starts running the plan once it is
    /// approved.
    pub(super) fn on_poll(
        &mut self,
        steps: &mut DialogWizardState,
        world: &ConsoleData,
        now: Now,
    ) -> UiRequests {
        if let (DialogPhase::Plan, BulkDialogPurpose::Decide { id, review, .. }) =
            (&steps.phase, &self.job)
            && review.as_ref().is_some_and(|one| {
                expects_more_approval_requests(one, world.database_time_for_ages(now))
            })
        {
            return Effect::Group(steps.run, BulkPaymentTask::Review(id.clone())).into();
        }
        let (
            DialogPhase::Awaiting,
            Some(awaiting),
            BulkDialogPurpose::Finish {
                plan: Some(plan), ..
            },
        ) = (&steps.phase, &mut self.awaiting, &self.job)
        else {
            return UiRequests::none();
        };
        match awaiting.next_action(world.latest_poll.estimated_database_time(now)) {
            ApprovalWaitAction::Run
                if world
                    .action_blocked_reason(RequestedAction::Resume, now)
                    .is_none() =>
            {
                let (plan, input) = (SavedPlan::clone(plan), awaiting.input.clone());
                awaiting.mark_approvals_as_started();
                match plan.confirm_by_phrase(input, &world.setup.context, now) {
                    Ok(confirmed) => {
                        return self
                            .start_bulk_task(steps, BulkPaymentTask::Apply(Box::new(confirmed)));
                    }
                    Err(refused) => steps.show_refusal(refused),
                }
            }
            ApprovalWaitAction::End(why) => {
                steps.show_refusal(StepRefusal::new(why, "Talk to the approver."));
            }
            ApprovalWaitAction::Run | ApprovalWaitAction::Wait => {
                return self.reread_approval_requests(steps, world);
            }
        }
        UiRequests::none()
    }

    /// Rereads the approval requests if the audit log has grown, because each decision is logged.
    fn reread_approval_requests(
        &mut self,
        steps: &DialogWizardState,
        world: &ConsoleData,
    ) -> UiRequests {
        let (Some(awaiting), Some(snapshot)) = (&mut self.awaiting, world.snapshot()) else {
            return UiRequests::none();
        };
        let newest = snapshot.log.value().and_then(|log| log.first());
        let newest = newest.map(|entry| entry.id);
        // An earlier plan for the same payments may have made the requests.
        let is_awaited = |request: &&ApprovalRequest| {
            let mut results = self.results.iter();
            results.any(|report| report.result.request == Some(request.number))
        };
        let mut listed = snapshot.approvals.value().into_iter().flatten();
        if let Some(id) = listed
            .find(is_awaited)
            .and_then(|one| PlanId::parse_from_reason(&one.reason))
        {
            awaiting.id = id;
        }
        if std::mem::replace(&mut awaiting.read_at, newest) == newest && awaiting.review.is_some() {
            return UiRequests::none();
        }
        Effect::Group(steps.run, BulkPaymentTask::Review(awaiting.id.clone())).into()
    }

    /// Handles a response from the engine. A response that does not belong to the dialog's current phase is ignored.
    pub(super) fn on_response(
        &mut self,
        steps: &mut DialogWizardState,
        world: &ConsoleData,
        msg: BulkTaskResponse,
        now: Now,
    ) -> UiRequests {
        let context = &world.setup.context;
        match (msg, &steps.phase, &mut self.job) {
            (BulkTaskResponse::Batch(progress, _), DialogPhase::Preparing, _) => {
                self.progress = progress;
            }
            (
                BulkTaskResponse::Planned(made, missing),
                DialogPhase::Preparing,
                BulkDialogPurpose::Finish { plan, gaps, .. },
            ) => {
                self.phrase = (!made.steps().is_empty()).then(|| made.confirmation_phrase(context));
                (*plan, *gaps) = (Some(made), missing);
                steps.go_to_phase(DialogPhase::Plan);
            }
            (
                BulkTaskResponse::Requests(read),
                DialogPhase::Preparing | DialogPhase::Plan,
                BulkDialogPurpose::Decide { review, .. },
            ) => {
                self.phrase = read
                    .waiting_requests()
                    .next()
                    .map(|_| read.confirmation_phrase(context));
                *review = Some(read);
                steps.go_to_phase(DialogPhase::Plan);
            }
            (BulkTaskResponse::Failed(why), DialogPhase::Preparing, _) => {
                steps.show_refusal(refusal_needing_new_plan(why));
            }
            (BulkTaskResponse::Batch(progress, results), DialogPhase::Acting, _) => {
                self.progress = progress;
                let mark = Some(RecordSelectionChange::Remove(resumed_record_ids(&results)));
                self.results.extend(results);
                return UiRequests {
                    mark,
                    ..Effect::PollNow.into()
                };
            }
            (BulkTaskResponse::Failed(why), DialogPhase::Acting, _) => {
                self.failure = Some(why);
                steps.go_to_phase(DialogPhase::Result);
            }
            (BulkTaskResponse::Sent(count), DialogPhase::Acting, _) => {
                self.progress.done = self.results.len() + count;
            }
            (BulkTaskResponse::Ended, DialogPhase::Acting, _) => {
                return self.show_result_or_await_approval(steps, world);
            }
            (BulkTaskResponse::Requests(read), DialogPhase::Awaiting, _) => {
                if let Some(awaiting) = &mut self.awaiting {
                    awaiting.review = Some(read);
                }
                return self.on_poll(steps, world, now);
            }
            (BulkTaskResponse::Failed(why), DialogPhase::Awaiting, _) => {
                if let Some(awaiting) = &mut self.awaiting {
                    awaiting.read_at = None;
                }
                return UiRequests::show_caution_notice(why, now);
            }
            _ => {}
        }
        UiRequests::none()
    }

    /// Ends a bulk run and shows the result, unless the run has left approval requests waiting and nothing went wrong.
    fn show_result_or_await_approval(
        &mut self,
        steps: &mut DialogWizardState,
        world: &ConsoleData,
    ) -> UiRequests {
        let counts = self.counts_by_status();
        let has_stopped = steps.wish != StopRequest::GoOn
            || counts.keys().any(|status| {
                status.stops_plan_execution() || *status == PlanStepStatus::NotAttempted
            });
        if self.awaiting.is_none() || !self.awaits_approval() || has_stopped {
            steps.go_to_phase(DialogPhase::Result);
            return UiRequests::none();
        }
        steps.go_to_phase(DialogPhase::Awaiting);
        self.reread_approval_requests(steps, world)
    }
}

/// Whether more approval requests of a bulk plan are about to arrive.
fn expects_more_approval_requests(review: &ApprovalReview, now: Instant) -> bool {
    const MAX_BATCH_DURATION: Seconds = Seconds(30);
    let newest = review.requests.iter().map(|one| one.at).max();
    review.unsent_approval_request_count().is_some()
        && newest.is_some_and(|at| MAX_BATCH_DURATION.after(at) > now)
}

/// Returns the ids of the payments whose recovery step was carried out.
fn resumed_record_ids(results: &[PlanStepReport]) -> Vec<RecordId> {
    results
        .iter()
        .filter(|report| {
            matches!(
                report.result.status,
                PlanStepStatus::Done | PlanStepStatus::WaitingForService
            )
        })
        .map(|report| report.id.clone())
        .collect()
}
