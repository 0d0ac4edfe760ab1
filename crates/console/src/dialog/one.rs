//! The plan dialog for one record. It shows the operator's own plan or an approval request.

use super::form::{FieldName, LabelledField, REASON_FIELD, TICKET_FIELD};
use super::second::{self, DialogApprovalState, PlanDialogIntent};
use super::steps::{DialogPhase, DialogWizardState, FinishedAction, refusal_needing_new_plan};
use crate::effect::Effect;
use crate::keys::keymap::{AppCommand, Command, PlanDialogCommand, RowCommand};
use crate::msg::ActionResult;
use crate::out::{DialogToOpen, UiRequests};
use crate::world::ConsoleData;
use guard::action::{ConfirmationLevel, Request};
use guard::approval::{ApprovalProgress, ApprovalState, newest_own_approval_request};
use guard::log::Outcome;
use guard::plan::{ConfirmationPhrase, Plan, StepRefusal, make_plan};
use guard::plan_line::{EffectCheckResult, PlanLine};
use guard::record_facts::RecordWithHistory;
use payments::ids::{ApprovalId, RecordId, ResumeId};
use payments::policy::Context;
use payments::time::{Now, Seconds, age};

mod approval_view;
mod result;
mod view;

/// The interval at which an approval request on screen is reread.
const APPROVAL_REREAD_INTERVAL: Seconds = Seconds(5);

type RecordReadOrRefusal = Result<Box<RecordWithHistory>, StepRefusal>;

/// Identifies a retry request that was just made: it is the record's newest request with an id greater than `after`.
#[derive(Debug, Clone, Copy)]
pub struct SubmittedRetryRequest {
    pub after: Option<ResumeId>,
}

#[derive(Debug)]
pub struct SingleRecordDialog {
    pub id: RecordId,
    /// The approval request that is shown, or `None` for the operator's own plan.
    pub(super) answers: Option<ApprovalId>,
    way: PlanDialogIntent,
    pub(super) second: DialogApprovalState,
    /// The plan. It is kept until the final check turns it into an action.
    pub(super) plan: Option<Plan>,
    /// The planned changes, kept for the result page.
    promises: Vec<PlanLine>,
    pub(super) finished: Option<FinishedAction>,
}

impl SingleRecordDialog {
    pub fn new(id: RecordId, answers: Option<ApprovalId>) -> Self {
        Self {
            id,
            answers,
            way: PlanDialogIntent::Act,
            second: DialogApprovalState::Nobody,
            plan: None,
            promises: vec![],
            finished: None,
        }
    }

    /// Returns the retry request or resume decision that was left to the payment service, if the plan included one and
    /// `outcome` is a success.
    pub fn submitted_retry_request(&self, outcome: &Outcome) -> Option<SubmittedRetryRequest> {
        self.promises
            .iter()
            .find_map(|promise| match (promise, outcome) {
                (
                    PlanLine::RetryRequested { newest } | PlanLine::Decided { newest, .. },
                    Outcome::Done { .. },
                ) => Some(SubmittedRetryRequest { after: *newest }),
                _ => None,
            })
    }

    /// Returns the record whose retry request the result page tracks.
    pub fn record_with_tracked_retry(&self) -> Option<&RecordId> {
        self.submitted_retry_request(&self.finished.as_ref()?.outcome)
            .map(|_| &self.id)
    }

    pub(super) fn confirmation_phrase(&self) -> Option<&ConfirmationPhrase> {
        self.plan
            .as_ref()
            .map(Plan::confirmation_phrase)
            .or_else(|| self.second.approval_phrase())
    }

    /// Whether this dialog can change a payment. Requesting, giving or awaiting approval cannot.
    pub(super) fn can_change_payment(&self, steps: &DialogWizardState) -> bool {
        let waits = steps.phase == DialogPhase::Plan
            && self.second.intent_of_enter_key() != Some(PlanDialogIntent::Act);
        matches!(
            self.way,
            PlanDialogIntent::Act | PlanDialogIntent::BreakGlass
        ) && !waits
    }

    fn required_confirmation_level(&self) -> ConfirmationLevel {
        self.plan
            .as_ref()
            .map_or(ConfirmationLevel::Phrase, |plan| {
                plan.change().required_confirmation()
            })
    }

    /// Sets the operator's goal, such as approving or refusing, and goes to the first step of that goal.
    fn start_form_for_goal(&mut self, steps: &mut DialogWizardState, way: PlanDialogIntent) {
        const INCIDENT_FIELD: LabelledField = (
            FieldName::Incident,
            "Incident that cannot wait for approval:",
        );
        self.way = way;
        steps.show_reason_form(
            match (way, steps.request, self.required_confirmation_level()) {
                (PlanDialogIntent::Approve, ..) => &[],
                (PlanDialogIntent::BreakGlass, ..) => &[INCIDENT_FIELD, REASON_FIELD, TICKET_FIELD],
                (PlanDialogIntent::Refuse, ..) => &[(
                    FieldName::Remark,
                    "Reason for refusing (optional; the requester sees it):",
                )],
                (PlanDialogIntent::TakeBack, ..) => {
                    &[(FieldName::Remark, "Reason for withdrawing (optional):")]
                }
                (_, Request::Escalate, _) => &[
                    (
                        FieldName::Owner,
                        "Escalate to (leave empty to let anyone claim it):",
                    ),
                    REASON_FIELD,
                ],
                (_, Request::Note, _) => &[(FieldName::Reason, "Note (what you saw):")],
                (.., ConfirmationLevel::Phrase) => &[REASON_FIELD, TICKET_FIELD],
                (.., ConfirmationLevel::Reason | ConfirmationLevel::PlanLine) => &[REASON_FIELD],
            },
        );
        if way == PlanDialogIntent::Approve {
            steps.go_to_phase(DialogPhase::Phrase);
        }
    }

    /// Handles the keys that are specific to one record. Returns `None` for other keys.
    pub(super) fn on_command(
        &mut self,
        steps: &mut DialogWizardState,
        world: &ConsoleData,
        command: Command,
        now: Now,
    ) -> Option<UiRequests> {
        let id = self.id.clone();
        Some(match (command, self.answers) {
            (Command::Row(RowCommand::Back), Some(_)) if steps.phase == DialogPhase::Plan => {
                DialogToOpen::Nothing.into()
            }
            (Command::Row(RowCommand::Back), Some(_)) if steps.has_ended() => {
                UiRequests::from(Effect::Open(id)).with_dialog_closed()
            }
            (Command::Row(RowCommand::Back), None) if steps.has_ended() => {
                UiRequests::from(DialogToOpen::Before(id.clone())).with_effects([Effect::Open(id)])
            }
            (Command::Guard(PlanDialogCommand::Again), Some(number)) => {
                DialogToOpen::Approval(id, number).into()
            }
            (Command::Guard(PlanDialogCommand::Again), None) => {
                DialogToOpen::Plan(steps.request, id).into()
            }
            (Command::Guard(PlanDialogCommand::PreviousField), _)
                if self.way == PlanDialogIntent::Approve =>
            {
                steps.go_to_phase(DialogPhase::Plan);
                UiRequests::none()
            }
            (Command::Row(RowCommand::LookUp), Some(_)) => DialogToOpen::LookUp(vec![id]).into(),
            (Command::App(AppCommand::Actions), _) => DialogToOpen::Menu(id).into(),
            (Command::Guard(turn), _)
                if steps.phase == DialogPhase::Plan
                    && steps.on_screen.is_visible_long_enough(now) =>
            {
                self.on_approval_choice_key(steps, world, turn, now)
            }
            _ => return None,
        })
    }

    /// Handles a key that changes the operator's goal, such as withdrawing a request or acting without approval. It
    /// opens a page and sends nothing.
    fn on_approval_choice_key(
        &mut self,
        steps: &mut DialogWizardState,
        world: &ConsoleData,
        command: PlanDialogCommand,
        now: Now,
    ) -> UiRequests {
        let to = match (&self.second, command, &self.plan) {
            (
                DialogApprovalState::Own(ApprovalProgress::Waits(request)),
                PlanDialogCommand::TakeBack,
                _,
            ) => {
                return DialogToOpen::Approval(self.id.clone(), request.number).into();
            }
            (
                DialogApprovalState::Own(ApprovalProgress::Waits(request)),
                PlanDialogCommand::BreakGlass,
                Some(plan),
            ) => plan
                .check_break_glass_allowed(request, world.latest_poll.estimated_database_time(now))
                .map(|()| PlanDialogIntent::BreakGlass),
            (DialogApprovalState::Reading(can), PlanDialogCommand::Approve, _) => {
                can.yes.clone().map(|_| PlanDialogIntent::Approve)
            }
            (DialogApprovalState::Reading(can), PlanDialogCommand::Refuse, _) => {
                can.no.clone().map_or(Ok(PlanDialogIntent::Refuse), Err)
            }
            (DialogApprovalState::Reading(can), PlanDialogCommand::TakeBack, _) => {
                can.back.clone().map_or(Ok(PlanDialogIntent::TakeBack), Err)
            }
            _ => Err(StepRefusal::new(
                "This plan has no pending approval request.",
                "Press Enter for the next step.",
            )),
        };
        match (to, world.action_blocked_reason(Request::Resume, now)) {
            (Err(refused), _) => return UiRequests::caution_notice(refused.to_string(), now),
            (Ok(_), Some(why)) => return UiRequests::caution_notice(why, now),
            (Ok(way), None) => self.start_form_for_goal(steps, way),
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
        if steps.phase == DialogPhase::Reason
            && !steps
                .form
                .apply_validation_result(self.validate_form_input(steps, context), context)
        {
            return UiRequests::none();
        }
        match (&steps.phase, self.way, self.required_confirmation_level()) {
            (DialogPhase::Plan, _, ConfirmationLevel::Reason | ConfirmationLevel::Phrase) => {
                match self.second.intent_of_enter_key() {
                    Some(way) => self.start_form_for_goal(steps, way),
                    None => {
                        return UiRequests::info_notice(
                            "This plan is waiting for approval (see tab 8). Nothing was sent.",
                            now,
                        )
                        .with_dialog_closed();
                    }
                }
            }
            (DialogPhase::Reason, PlanDialogIntent::Ask, _) => steps.go_to_phase(DialogPhase::Send),
            (
                DialogPhase::Reason,
                PlanDialogIntent::Act | PlanDialogIntent::BreakGlass,
                ConfirmationLevel::Phrase,
            ) => {
                steps.go_to_phase(DialogPhase::Phrase);
            }
            _ if steps.on_screen.is_visible_long_enough(now) => {
                return self.reread_record_before_sending(steps, world, now);
            }
            _ => {}
        }
        UiRequests::none()
    }

    fn validate_form_input(
        &self,
        steps: &DialogWizardState,
        Context { policy, .. }: &Context,
    ) -> Result<(), StepRefusal> {
        let input = steps.form.operator_input();
        if self.way == PlanDialogIntent::BreakGlass
            && !policy.ticket_pattern.accepts(input.incident.trim())
        {
            return Err(StepRefusal::new(
                "That is not a valid incident or ticket id.",
                "Type an id such as INC-2291.",
            ));
        }
        // Refusing or withdrawing a request has no plan, and so needs no reason.
        self.plan
            .iter()
            .try_for_each(|plan| plan.check_reason_and_ticket(&input, policy))
    }

    /// Rereads the record. This is the last step before anything is sent.
    fn reread_record_before_sending(
        &self,
        steps: &mut DialogWizardState,
        world: &ConsoleData,
        now: Now,
    ) -> UiRequests {
        if let Some(why) = world.action_blocked_reason(steps.request, now) {
            return UiRequests::caution_notice(why, now);
        }
        steps.go_to_phase(DialogPhase::Checking);
        Effect::Check(steps.run, self.id.clone()).into()
    }

    pub(super) fn on_record_read(
        &mut self,
        steps: &mut DialogWizardState,
        world: &ConsoleData,
        facts: RecordReadOrRefusal,
        now: Now,
    ) -> UiRequests {
        match facts.and_then(|facts| self.build_plan_or_approval_review(steps, &facts, world, now))
        {
            Err(refused) => steps.show_refusal(refused),
            // A request that is reread keeps its scroll position.
            Ok(()) if self.answers.is_some() && steps.phase == DialogPhase::Plan => {}
            Ok(()) => steps.go_to_phase(DialogPhase::Plan),
        }
        UiRequests::none()
    }

    fn build_plan_or_approval_review(
        &mut self,
        steps: &mut DialogWizardState,
        facts: &RecordWithHistory,
        world: &ConsoleData,
        now: Now,
    ) -> Result<(), StepRefusal> {
        let context = &world.setup.context;
        if let Some(number) = self.answers {
            self.second = DialogApprovalState::Reading(Box::new(second::build_approval_review(
                number, facts, context,
            )?));
            return Ok(());
        }
        if let Some(last) =
            newest_own_approval_request(facts, context).filter(|_| steps.request == Request::Resume)
        {
            self.second = DialogApprovalState::Last(Box::new(last.clone()));
        }
        let plan = make_plan(steps.request, facts, context, now)?;
        let progress = plan.approval_status(facts, context);
        if let ApprovalProgress::Approved(request) = &progress {
            // Prefill the approved reason and ticket. They can still be edited.
            steps
                .form
                .set_field_text(FieldName::Reason, &request.reason);
            steps.form.set_field_text(
                FieldName::Ticket,
                request.ticket.as_deref().unwrap_or_default(),
            );
        }
        (self.promises, self.second, self.plan) = (
            plan.planned_effects().to_vec(),
            DialogApprovalState::Own(progress),
            Some(plan),
        );
        Ok(())
    }

    pub(super) fn on_reread_before_sending(
        &mut self,
        steps: &mut DialogWizardState,
        world: &ConsoleData,
        facts: RecordReadOrRefusal,
        now: Now,
    ) -> UiRequests {
        let armed = facts.and_then(|facts| {
            self.run_final_safety_check(steps, &facts, &world.setup.context, now)
        });
        steps.go_to_phase(armed.as_ref().map_or_else(
            |refused| DialogPhase::Refused(refused.clone()),
            |_| DialogPhase::Acting,
        ));
        UiRequests::none().with_effects(armed)
    }

    /// Runs the guard's final check on the freshly reread record. The plan is consumed whether or not it passes.
    fn run_final_safety_check(
        &mut self,
        steps: &DialogWizardState,
        facts: &RecordWithHistory,
        context: &Context,
        now: Now,
    ) -> Result<Effect, StepRefusal> {
        let input = &steps.form.operator_input();
        let action = match (self.answers, self.plan.take()) {
            (Some(number), _) => {
                let (action, promises) =
                    second::check_approval_decision(self.way, number, facts, input, context)?;
                self.promises = promises;
                action
            }
            (None, None) => return Err(refusal_needing_new_plan("There is no plan.")),
            (None, Some(plan)) if self.way == PlanDialogIntent::Ask => {
                self.promises = plan.approval_request_effects(facts);
                plan.request_approval(facts, input, context, now)?
            }
            (None, Some(plan)) if steps.request == Request::Withdraw => {
                plan.into_retry_withdrawal(facts, input, context, now)?
            }
            (None, Some(plan)) => {
                return Ok(Effect::Act(
                    steps.run,
                    Box::new(plan.authorise(facts, input, context, now)?),
                ));
            }
        };
        Ok(Effect::ApprovalAction(steps.run, Box::new(action)))
    }

    pub(super) fn on_action_result(
        &mut self,
        steps: &mut DialogWizardState,
        acted: ActionResult,
    ) -> UiRequests {
        let describe = |promise: &PlanLine| match &acted.after {
            Ok(Some(after)) => promise.verify_effect(after),
            Ok(None) | Err(_) => EffectCheckResult::NotKnown("not verified".to_owned()),
        };
        let read_back = self
            .promises
            .iter()
            .map(|promise| (promise.description(), describe(promise)))
            .collect();
        steps.go_to_phase(DialogPhase::Result);
        UiRequests::from(Effect::PollNow).with_effects(
            self.finished
                .insert(FinishedAction::new(acted, read_back))
                .audit_log_read_effect(steps.run),
        )
    }

    /// Stops the dialog if its approval request was decided in the meantime, and refreshes an approval request that is
    /// on screen.
    pub(super) fn on_poll(
        &self,
        steps: &mut DialogWizardState,
        world: &ConsoleData,
        now: Now,
    ) -> UiRequests {
        let waited = self
            .second
            .approval_request()
            .filter(|request| request.state == ApprovalState::Waiting);
        let Some(number) = waited.map(|request| request.number) else {
            return UiRequests::none();
        };
        let mut listed = world
            .snapshot()
            .and_then(|snapshot| snapshot.approvals.value())
            .into_iter()
            .flatten();
        let answered =
            listed.find(|one| one.number == number && one.state != ApprovalState::Waiting);
        let is_old = world.records.get(&self.id).is_none_or(|read| {
            age(read.at, world.database_time_for_ages(now)) > APPROVAL_REREAD_INTERVAL
        });
        match (&steps.phase, answered) {
            (DialogPhase::Plan, _) if answered.is_some() || (is_old && self.answers.is_some()) => {
                Effect::Prepare(steps.run, self.id.clone()).into()
            }
            (DialogPhase::Reason | DialogPhase::Phrase, Some(answered)) => {
                let why = format!("{number}: {}.", answered.outcome_text());
                steps.show_refusal(StepRefusal::new(
                    why.clone(),
                    "Nothing was sent. Press n to reload the request.",
                ));
                UiRequests::caution_notice(why, now)
            }
            _ => UiRequests::none(),
        }
    }
}
