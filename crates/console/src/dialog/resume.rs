//! The dialog for a resume, of one payment or many: from drawing its plan, through its approval, to its result.
//!
//! The engine does the work. This dialog shows the plan, takes the confirmation and collects the results.

use std::collections::{BTreeMap, BTreeSet};

use super::batches::Batches;
use super::form::{FieldName, REASON_FIELD, TICKET_FIELD};
use super::review::decided_request;
use super::steps::{DialogPhase, DialogWizardState, StopRequest, refusal_needing_new_plan};
use crate::data::ApproverConsoleAvailability;
use crate::data::ConsoleData;
use crate::data::proof::ProofCountdown;
use crate::effect::{BulkPaymentTask, Effect, ProofAttempt, ReviewSubject, Simulation};
use crate::msg::BulkTaskResponse;
use crate::navigation::{ConsolePage, ScreenId};
use crate::notice::NoticeTopic;
use crate::requests::{DialogToOpen, RecordSelectionChange, UiRequests};
use controls::keymap::{AppCommand, Command, PlanDialogCommand, RowCommand};
use guard::action::RequestedAction;
use guard::approval::{ApprovalRequest, ApprovalState};
use guard::plan::{ConfirmationPhrase, PLAN_EXPIRED_MESSAGE, StepRefusal, plan_requested_action};
use guard::plan_line::PlanLine;
use guard::saved_plan::{DraftPlan, PlanStepReport, PlanStepStatus, SavedPlanStep};
use payments::evidence::Statement;
use payments::ids::{RecordId, ResumeId};
use payments::time::Now;

mod awaiting;
mod awaiting_page;
mod running;

use awaiting::ApprovalTracker;

/// How often an expired plan is drawn again without a key press. A console that nobody watches must not go on asking
/// the provider.
const MAX_UNATTENDED_REDRAWS: u8 = 5;

/// The payments that the operator wants to resume.
#[derive(Debug, Clone)]
pub enum Selection {
    /// A payment that she has named. Only this allows break-glass.
    One(RecordId),
    /// The payments that she has marked, or that a list shows.
    Many(Vec<RecordId>),
    /// The payments of `unstuck resume --all`.
    All,
    /// All records without a charge that allow the step which she has chosen.
    Uncharged(ProofAttempt),
    /// The payments about which she has made a statement.
    Stated(BTreeMap<RecordId, Statement>),
}

/// What confirming the plan does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Intent {
    /// Runs the steps that may run, and requests approval for any others.
    Run,
    /// Only requests approval.
    Ask,
    /// Sends nothing, because every step is already waiting for approval.
    Follow,
    /// Runs the step although its request is still waiting.
    BreakGlass,
    /// Withdraws the requests.
    Withdraw,
}

/// A retry request or decision that a resume has left to the service.
#[derive(Debug, Clone, Copy)]
pub struct LeftToService<'a> {
    pub id: &'a RecordId,
    /// The newest request that the record had before.
    pub after: Option<ResumeId>,
}

#[derive(Debug)]
pub struct ResumeDialog {
    pub(super) selection: Selection,
    pub(super) draft: Option<Box<DraftPlan>>,
    pub(super) intent: Intent,
    /// The confirmation phrase, if there is anything to confirm.
    pub(super) phrase: Option<ConfirmationPhrase>,
    pub(super) batches: Batches,
    /// The progress of the plan's approval. It is present once the operator has confirmed the plan.
    awaiting: Option<ApprovalTracker>,
    /// The reason why the plan on screen replaces an earlier one.
    pub(super) redrawn: Option<&'static str>,
    unattended_redraws: u8,
}

impl ResumeDialog {
    pub fn new(selection: Selection) -> Self {
        Self {
            selection,
            draft: None,
            intent: Intent::Run,
            phrase: None,
            batches: Batches::default(),
            awaiting: None,
            redrawn: None,
            unattended_redraws: 0,
        }
    }

    /// Forgets the plan and has a new one drawn. The form keeps its reason and ticket.
    pub(super) fn draw_plan(
        &mut self,
        steps: &mut DialogWizardState,
        data: &ConsoleData,
    ) -> UiRequests {
        let (task, count) = match (&self.selection, data.snapshot()) {
            (Selection::One(id), _) => (BulkPaymentTask::PlanOne(id.clone()), 1),
            (Selection::Many(ids), _) => (BulkPaymentTask::Plan(ids.clone()), ids.len()),
            (Selection::All, Some(snapshot)) => {
                (BulkPaymentTask::PlanAll(Box::new(snapshot.clone())), 0)
            }
            (Selection::All, None) => {
                steps.show_refusal(refusal_needing_new_plan("There is no data yet."));
                return UiRequests::none();
            }
            (Selection::Uncharged(attempt), _) => (BulkPaymentTask::PlanUncharged(*attempt), 0),
            (Selection::Stated(statements), _) => (
                BulkPaymentTask::PlanStated(statements.clone()),
                statements.len(),
            ),
        };
        *self = Self {
            unattended_redraws: self.unattended_redraws,
            ..Self::new(self.selection.clone())
        };
        self.batches.progress.all = count;
        steps.go_to_phase(DialogPhase::Preparing);
        Effect::Group(steps.run, task).into()
    }

    fn redraw(
        &mut self,
        why: Option<&'static str>,
        steps: &mut DialogWizardState,
        data: &ConsoleData,
        now: Now,
    ) -> UiRequests {
        if let Some(blocked) = data.action_planning_blocked_reason(RequestedAction::Resume, now) {
            let why = why.map_or_else(|| blocked.clone(), |why| format!("{why} {blocked}"));
            return UiRequests::show_caution_notice(why, now);
        }
        let out = self.draw_plan(steps, data);
        self.redrawn = why;
        out
    }

    /// Replaces a plan that can no longer be confirmed as it is shown. If that is not possible now, the plan is refused.
    fn replace_outdated(
        &mut self,
        why: &'static str,
        steps: &mut DialogWizardState,
        data: &ConsoleData,
        now: Now,
    ) -> UiRequests {
        steps.show_refusal(refusal_needing_new_plan(why));
        if self.unattended_redraws >= MAX_UNATTENDED_REDRAWS {
            return UiRequests::none();
        }
        self.unattended_redraws += 1;
        self.redraw(Some(why), steps, data, now)
    }

    /// Returns the payment that the operator has named.
    pub(super) fn named(&self) -> Option<&RecordId> {
        match &self.selection {
            Selection::One(id) => Some(id),
            Selection::Many(_)
            | Selection::All
            | Selection::Uncharged(_)
            | Selection::Stated(_) => None,
        }
    }

    pub(crate) fn is_stated(&self) -> bool {
        matches!(self.selection, Selection::Stated(_))
    }

    fn only_step(&self) -> Option<&SavedPlanStep> {
        self.draft.as_ref()?.plan.only_step()
    }

    /// Returns the plan's request that is waiting for an approver.
    fn waiting_request(&self) -> Option<&ApprovalRequest> {
        match &self.awaiting {
            Some(awaiting) => awaiting
                .approval_requests()
                .find(|one| one.state == ApprovalState::Waiting),
            None => self
                .draft
                .as_ref()?
                .standing
                .request_in(ApprovalState::Waiting),
        }
    }

    /// Returns the requests that this dialog follows, given one of them.
    fn subject_of(&self, request: &ApprovalRequest) -> ReviewSubject {
        match self.only_step() {
            Some(_) => ReviewSubject::Request(request.id.clone(), request.number),
            None => ReviewSubject::of(request),
        }
    }

    /// Whether confirming the plan, or the run that is under way, can change a payment.
    pub(super) fn may_write(&self) -> bool {
        self.phrase.is_some() && matches!(self.intent, Intent::Run | Intent::BreakGlass)
    }

    pub(super) fn left_to_service(&self) -> Option<LeftToService<'_>> {
        let step = self.only_step()?;
        let is_stored = matches!(
            self.batches.only_result()?.result.status,
            PlanStepStatus::Done
                | PlanStepStatus::WaitingForService
                | PlanStepStatus::StillOpen
                | PlanStepStatus::CommandFailed
        );
        step.promises.iter().find_map(|promise| match promise {
            PlanLine::RetryRequested { newest } | PlanLine::Decided { newest, .. } if is_stored => {
                Some(LeftToService {
                    id: &step.id,
                    after: *newest,
                })
            }
            _ => None,
        })
    }

    /// Handles the keys that are specific to a resume. Returns `None` for other keys.
    pub(super) fn on_command(
        &mut self,
        steps: &mut DialogWizardState,
        data: &ConsoleData,
        command: Command,
        now: Now,
    ) -> Option<UiRequests> {
        self.unattended_redraws = 0;
        Some(match (command, &steps.phase) {
            (Command::Row(RowCommand::Back), DialogPhase::Preparing) => {
                UiRequests::info_notice("Cancelled. No payment was changed.", now)
                    .with_notice_topic(NoticeTopic::Cancelled)
                    .with_close_dialog_request()
                    .with_effects([Effect::Group(steps.run, BulkPaymentTask::Stop)])
            }
            (Command::Row(RowCommand::Back), _) if steps.has_ended() => self.close(steps),
            (Command::Row(RowCommand::Back), DialogPhase::Awaiting) => {
                self.withdraw(steps, data, now)
            }
            (Command::App(AppCommand::Quit), DialogPhase::Awaiting) => {
                let again = match self.selection {
                    Selection::One(_) => "resume the payment again",
                    Selection::Many(_) | Selection::All | Selection::Stated(_) => {
                        "press F on tab 1"
                    }
                    Selection::Uncharged(..) => "open its line on tab 1",
                };
                let notice = format!(
                    "The request stays open. Once it is approved, {again} to run the plan."
                );
                UiRequests::info_notice(notice, now).with_close_dialog_request()
            }
            (Command::Guard(PlanDialogCommand::Approve), DialogPhase::Awaiting)
                if matches!(data.setup.second, ApproverConsoleAvailability::Free(_)) =>
            {
                let approval = Simulation::Approval(self.awaiting.as_ref()?.subject.clone());
                UiRequests::info_notice("The simulated approver is checking the plan.", now)
                    .with_effects([Effect::Simulate(approval)])
            }
            (Command::App(AppCommand::Copy), DialogPhase::Awaiting) => {
                Effect::Copy(self.message_for_approver(data)?).into()
            }
            (Command::App(AppCommand::Actions), _) => {
                DialogToOpen::Menu(self.named()?.clone()).into()
            }
            (Command::Guard(PlanDialogCommand::OtherStep), DialogPhase::Plan) => {
                let Selection::Uncharged(attempt) = &mut self.selection else {
                    return None;
                };
                if let Some(why) = data.action_planning_blocked_reason(RequestedAction::Resume, now)
                {
                    return Some(UiRequests::show_caution_notice(why, now));
                }
                *attempt = ProofAttempt::first(attempt.step.other());
                self.draw_plan(steps, data)
            }
            (Command::Guard(PlanDialogCommand::Again), _) => self.plan_the_rest(steps, data, now),
            (Command::Guard(PlanDialogCommand::TakeBack), _) => match self.waiting_request() {
                Some(request) => DialogToOpen::Review(self.subject_of(request)).into(),
                None => UiRequests::show_caution_notice(NO_REQUEST_NOTICE, now),
            },
            (Command::Guard(PlanDialogCommand::BreakGlass), _)
                if steps.on_screen.is_visible_long_enough(now) =>
            {
                self.break_glass(steps, data, now)
            }
            _ => return None,
        })
    }

    fn close(&self, steps: &DialogWizardState) -> UiRequests {
        let out = match self.named() {
            Some(id) => Effect::Open(id.clone()).into(),
            None if steps.phase == DialogPhase::Result => {
                UiRequests::navigate_to(ConsolePage::Screen(ScreenId::OVERVIEW))
            }
            None => UiRequests::none(),
        };
        out.with_effects([Effect::PollNow])
            .with_close_dialog_request()
    }

    fn plan_the_rest(
        &mut self,
        steps: &mut DialogWizardState,
        data: &ConsoleData,
        now: Now,
    ) -> UiRequests {
        if let Selection::Many(ids) = &mut self.selection {
            ids.retain(|id| data.row_of(id).is_some());
            if ids.is_empty() {
                return UiRequests::info_notice("None of these payments is left.", now)
                    .with_close_dialog_request();
            }
        }
        self.redraw(None, steps, data, now)
    }

    /// Opens the form for going on without approval. This sends nothing.
    fn break_glass(
        &mut self,
        steps: &mut DialogWizardState,
        data: &ConsoleData,
        now: Now,
    ) -> UiRequests {
        let at = data.latest_poll.estimated_database_time(now);
        let refusal = match (self.named().and(self.only_step()), self.waiting_request()) {
            (None, _) => Some(
                "Break-glass is for one payment. Close this plan, open the payment and press a."
                    .to_owned(),
            ),
            (_, None) => Some(NO_REQUEST_NOTICE.to_owned()),
            (Some(step), Some(request)) => step
                .check_break_glass(request, at)
                .err()
                .map(|why| why.to_string()),
        };
        if let Some(why) =
            refusal.or_else(|| data.action_blocked_reason(RequestedAction::Resume, now))
        {
            return UiRequests::show_caution_notice(why, now);
        }
        if steps.phase == DialogPhase::Awaiting {
            return self.redraw(Some("Break-glass needs a new lookup."), steps, data, now);
        }
        self.intent = Intent::BreakGlass;
        steps.show_reason_form(&[
            (
                FieldName::Incident,
                "Incident that cannot wait for approval:",
            ),
            REASON_FIELD,
            TICKET_FIELD,
        ]);
        UiRequests::none()
    }

    /// Advances to the next page after the operator has completed the current one.
    pub(super) fn next(
        &mut self,
        steps: &mut DialogWizardState,
        data: &ConsoleData,
        now: Now,
    ) -> UiRequests {
        let context = &data.setup.context;
        match (&steps.phase, &self.draft) {
            _ if self.phrase.is_none() => return DialogToOpen::Nothing.into(),
            (DialogPhase::Plan, Some(draft)) => {
                self.intent = ordinary_intent(draft);
                steps.show_reason_form(&[REASON_FIELD, TICKET_FIELD]);
            }
            (DialogPhase::Reason, _) => {
                let input = steps.form.operator_input();
                let incident = match self.intent {
                    Intent::BreakGlass => input.check_incident(&context.policy),
                    _ => Ok(()),
                };
                let verdict =
                    incident.and_then(|()| input.check_reason_and_ticket(&context.policy));
                if steps.form.apply_validation_result(verdict, context) {
                    steps.go_to_phase(DialogPhase::Phrase);
                }
            }
            (DialogPhase::Phrase, _) => return self.confirm(steps, data, now),
            (DialogPhase::Approved, _) => return self.run_approved(steps, data, now),
            _ => {}
        }
        UiRequests::none()
    }

    /// Returns the time until which the plan can be confirmed, if there is one to confirm.
    pub(super) fn expires_at(&self) -> Option<payments::time::Instant> {
        self.phrase.as_ref()?;
        Some(self.draft.as_ref()?.plan.expires_at())
    }

    /// Draws the plan again as soon as it or its approval expires on screen.
    pub(super) fn on_time_passed(
        &mut self,
        steps: &mut DialogWizardState,
        data: &ConsoleData,
        now: Now,
    ) -> UiRequests {
        // The database's clock keeps running while the snapshot is stale.
        let at = data.latest_poll.estimated_database_time(now);
        let has_lapsed = |request: &ApprovalRequest| request.act_until.is_some_and(|end| at > end);
        match (&self.draft, &self.awaiting) {
            (_, Some(awaiting)) if steps.phase == DialogPhase::Approved => {
                if awaiting.unused_granted_approvals().any(has_lapsed) {
                    steps.show_refusal(refusal_needing_new_plan(APPROVAL_EXPIRED_MESSAGE));
                }
                UiRequests::none()
            }
            _ if !steps.is_awaiting_confirmation() || self.phrase.is_none() => UiRequests::none(),
            (Some(draft), _) if draft.plan.is_expired(now) => {
                self.replace_outdated(PLAN_EXPIRED_MESSAGE, steps, data, now)
            }
            (Some(draft), _)
                if draft
                    .standing
                    .request_in(ApprovalState::Approved)
                    .is_some_and(has_lapsed) =>
            {
                self.replace_outdated(APPROVAL_EXPIRED_MESSAGE, steps, data, now)
            }
            _ => UiRequests::none(),
        }
    }

    pub(super) fn on_poll(
        &mut self,
        steps: &mut DialogWizardState,
        data: &ConsoleData,
        now: Now,
    ) -> UiRequests {
        if steps.phase == DialogPhase::Awaiting {
            return self.follow_approval(steps, data, now);
        }
        let subject = self.waiting_request().map(|one| self.subject_of(one));
        if steps.is_awaiting_confirmation()
            && subject.is_some_and(|one| decided_request(&one, data).is_some())
        {
            return self.replace_outdated("The request is no longer waiting.", steps, data, now);
        }
        UiRequests::none()
    }

    /// Returns the step of a plan for one payment, until it is confirmed.
    pub(super) fn unconfirmed_step(&self, steps: &DialogWizardState) -> Option<&SavedPlanStep> {
        let is_open = steps.is_awaiting_confirmation() || steps.phase == DialogPhase::Approved;
        self.only_step().filter(|_| is_open)
    }

    /// Handles a response from the engine. A response that does not belong to the current phase is ignored.
    pub(super) fn on_response(
        &mut self,
        steps: &mut DialogWizardState,
        data: &ConsoleData,
        msg: BulkTaskResponse,
        now: Now,
    ) -> UiRequests {
        match (msg, &steps.phase, &mut self.awaiting) {
            (BulkTaskResponse::Batch(progress, _), DialogPhase::Preparing, _) => {
                self.batches.progress = progress;
            }
            (BulkTaskResponse::Pausing { records, until }, DialogPhase::Preparing, _) => {
                if let Selection::Uncharged(mut next) = self.selection {
                    next.pauses_made += 1;
                    let countdown = ProofCountdown {
                        next,
                        records,
                        until,
                    };
                    return DialogToOpen::Countdown(countdown).into();
                }
            }
            (BulkTaskResponse::Planned(draft), DialogPhase::Preparing, _) => {
                self.show_plan(draft, steps, data, now);
            }
            (BulkTaskResponse::Failed(why), DialogPhase::Preparing, _) => {
                steps.show_refusal(refusal_needing_new_plan(why));
            }
            (BulkTaskResponse::Ended, DialogPhase::Acting, Some(_))
                if steps.wish == StopRequest::GoOn
                    && self.batches.has(PlanStepStatus::AwaitingApproval)
                    && !self.batches.has_stopped() =>
            {
                steps.go_to_phase(DialogPhase::Awaiting);
                return self.reread_requests(steps, data);
            }
            (msg, DialogPhase::Acting, _) => {
                let mark = match &msg {
                    BulkTaskResponse::Batch(_, results) => {
                        Some(RecordSelectionChange::Remove(resumed_ids(results)))
                    }
                    _ => None,
                };
                return UiRequests {
                    mark,
                    ..self.batches.on_response(steps, msg)
                };
            }
            (BulkTaskResponse::Requests(mut read), DialogPhase::Awaiting, Some(awaiting)) => {
                // An earlier plan may have had more payments. Their requests are not this plan's to follow or withdraw.
                let own: BTreeSet<_> = self
                    .draft
                    .iter()
                    .flat_map(|draft| draft.plan.steps())
                    .map(|step| &step.hash)
                    .collect();
                read.requests.retain(|one| own.contains(&one.plan_hash));
                awaiting.review = Some(read);
                return self.follow_approval(steps, data, now);
            }
            (BulkTaskResponse::Failed(why), DialogPhase::Awaiting, Some(awaiting)) => {
                awaiting.read_at = None;
                return UiRequests::show_caution_notice(why, now);
            }
            _ => {}
        }
        UiRequests::none()
    }

    fn show_plan(
        &mut self,
        draft: Box<DraftPlan>,
        steps: &mut DialogWizardState,
        data: &ConsoleData,
        now: Now,
    ) {
        let has_steps = !draft.plan.steps().is_empty();
        if let Some(id) = self.named().filter(|_| !has_steps) {
            return steps.show_refusal(why_no_step(id, &draft, data, now));
        }
        let standing = &draft.standing;
        if let Some(request) = standing
            .request
            .as_ref()
            .filter(|_| standing.approved + standing.waiting > 0)
        {
            let reason = request.own_words();
            steps.form.suggest(FieldName::Reason, reason);
            steps.form.suggest(
                FieldName::Ticket,
                request.ticket.as_deref().unwrap_or_default(),
            );
        }
        // A later plan in this dialog may need a proof of its own.
        if let Selection::Uncharged(attempt) = &mut self.selection {
            attempt.pauses_made = 0;
        }
        self.phrase = has_steps.then(|| draft.plan.confirmation_phrase(&data.setup.context));
        self.intent = ordinary_intent(&draft);
        self.draft = Some(draft);
        steps.go_to_phase(DialogPhase::Plan);
    }
}

const NO_REQUEST_NOTICE: &str = "This plan has no pending approval request.";
const APPROVAL_EXPIRED_MESSAGE: &str = "The approval has expired.";

fn ordinary_intent(draft: &DraftPlan) -> Intent {
    match draft.plan.steps().len() {
        all if draft.standing.waiting == all => Intent::Follow,
        all if draft.standing.to_ask == all => Intent::Ask,
        _ => Intent::Run,
    }
}

/// Returns why a named payment cannot be resumed, in the guard's words if its lookup succeeded.
fn why_no_step(id: &RecordId, draft: &DraftPlan, data: &ConsoleData, now: Now) -> StepRefusal {
    let record = data.records.get(id).filter(|_| draft.gaps.is_empty());
    let refusal = record.and_then(|record| {
        plan_requested_action(RequestedAction::Resume, record, &data.setup.context, now).err()
    });
    refusal.unwrap_or_else(|| {
        let reasons = draft
            .plan
            .summary()
            .exceptions
            .iter()
            .flat_map(|one| &one.examples);
        let sentences: Vec<&str> = draft
            .gaps
            .iter()
            .chain(reasons)
            .map(String::as_str)
            .collect();
        StepRefusal::unsent(sentences.join(" "), "")
    })
}

/// Returns the ids of the payments whose step was carried out.
fn resumed_ids(results: &[PlanStepReport]) -> Vec<RecordId> {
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
