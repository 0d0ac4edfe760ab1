//! The plan dialog for one record. It shows the operator's own plan or an approval request.

use super::form::{FieldName, LabelledField, REASON_FIELD, TICKET_FIELD};
use super::second::{self, DialogApprovalState, PlanDialogOperatorChoice};
use super::steps::{DialogPhase, DialogWizardState, FinishedAction, refusal_needing_new_plan};
use crate::effect::Effect;
use crate::keys::keymap::{AppCommand, Command, PlanDialogCommand, RowCommand};
use crate::msg::OperatorActionResult;
use crate::out::{DialogToOpen, UiRequests};
use crate::world::ConsoleData;
use guard::action::{ConfirmationLevel, RequestedAction};
use guard::approval::{ApprovalProgress, ApprovalState, newest_own_approval_request};
use guard::log::Outcome;
use guard::plan::{ConfirmationPhrase, Plan, StepRefusal, plan_requested_action};
use guard::plan_line::{PlanEffectVerification, PlanLine};
use guard::record_facts::RecordWithHistory;
use payments::ids::{ApprovalId, RecordId, ResumeId};
use payments::policy::OperatorContext;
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
    /// The id of the approval request that the dialog shows, or `None` if it shows the operator's own plan.
    pub(super) answers: Option<ApprovalId>,
    way: PlanDialogOperatorChoice,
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
            way: PlanDialogOperatorChoice::Act,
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
    pub fn record_id_of_submitted_retry(&self) -> Option<&RecordId> {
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
            && self.second.intent_of_enter_key() != Some(PlanDialogOperatorChoice::Act);
        matches!(
            self.way,
            PlanDialogOperatorChoice::Act | PlanDialogOperatorChoice::BreakGlass
        ) && !waits
    }

    fn required_confirmation_level(&self) -> ConfirmationLevel {
        self.plan
            .as_ref()
            .map_or(ConfirmationLevel::Phrase, |plan| {
                plan.planned_change().required_confirmation_level()
            })
    }

    /// Sets what the operator wants to do with the plan, such as approve or refuse it, and opens the first dialog page
    /// for that choice.
    fn show_reason_form_for_intent(
        &mut self,
        steps: &mut DialogWizardState,
        way: PlanDialogOperatorChoice,
    ) {
        const INCIDENT_FIELD: LabelledField = (
            FieldName::Incident,
            "Incident that cannot wait for approval:",
        );
        self.way = way;
        steps.show_reason_form(
            match (way, steps.request, self.required_confirmation_level()) {
                (PlanDialogOperatorChoice::Approve, ..) => &[],
                (PlanDialogOperatorChoice::BreakGlass, ..) => {
                    &[INCIDENT_FIELD, REASON_FIELD, TICKET_FIELD]
                }
                (PlanDialogOperatorChoice::Refuse, ..) => &[(
                    FieldName::Remark,
                    "Reason for refusing (optional; the requester sees it):",
                )],
                (PlanDialogOperatorChoice::TakeBack, ..) => {
                    &[(FieldName::Remark, "Reason for withdrawing (optional):")]
                }
                (_, RequestedAction::Escalate, _) => &[
                    (
                        FieldName::Owner,
                        "Escalate to (leave empty to let anyone claim it):",
                    ),
                    REASON_FIELD,
                ],
                (_, RequestedAction::Note, _) => &[(FieldName::Reason, "Note (what you saw):")],
                (.., ConfirmationLevel::Phrase) => &[REASON_FIELD, TICKET_FIELD],
                (.., ConfirmationLevel::Reason | ConfirmationLevel::PlanLine) => &[REASON_FIELD],
            },
        );
        if way == PlanDialogOperatorChoice::Approve {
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
                UiRequests::from(Effect::Open(id)).with_close_dialog_request()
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
                if self.way == PlanDialogOperatorChoice::Approve =>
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

    /// Handles a key with which the operator chooses what to do about an approval request, such as withdraw it or act
    /// without approval. The key only opens a dialog page, and sends nothing.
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
                .map(|()| PlanDialogOperatorChoice::BreakGlass),
            (DialogApprovalState::Reading(can), PlanDialogCommand::Approve, _) => {
                can.yes.clone().map(|_| PlanDialogOperatorChoice::Approve)
            }
            (DialogApprovalState::Reading(can), PlanDialogCommand::Refuse, _) => can
                .no
                .clone()
                .map_or(Ok(PlanDialogOperatorChoice::Refuse), Err),
            (DialogApprovalState::Reading(can), PlanDialogCommand::TakeBack, _) => can
                .back
                .clone()
                .map_or(Ok(PlanDialogOperatorChoice::TakeBack), Err),
            _ => Err(StepRefusal::new(
                "This plan has no pending approval request.",
                "Press Enter for the next step.",
            )),
        };
        match (
            to,
            world.action_blocked_reason(RequestedAction::Resume, now),
        ) {
            (Err(refused), _) => return UiRequests::show_caution_notice(refused.to_string(), now),
            (Ok(_), Some(why)) => return UiRequests::show_caution_notice(why, now),
            (Ok(way), None) => self.show_reason_form_for_intent(steps, way),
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
                    Some(way) => self.show_reason_form_for_intent(steps, way),
                    None => {
                        return UiRequests::info_notice(
                            "This plan is waiting for approval (see tab 8). Nothing was sent.",
                            now,
                        )
                        .with_close_dialog_request();
                    }
                }
            }
            (DialogPhase::Reason, PlanDialogOperatorChoice::Ask, _) => {
                steps.go_to_phase(DialogPhase::Send);
            }
            (
                DialogPhase::Reason,
                PlanDialogOperatorChoice::Act | PlanDialogOperatorChoice::BreakGlass,
                ConfirmationLevel::Phrase,
            ) => {
                steps.go_to_phase(DialogPhase::Phrase);
            }
            _ if steps.on_screen.is_visible_long_enough(now) => {
                return self.start_final_record_reread(steps, world, now);
            }
            _ => {}
        }
        UiRequests::none()
    }

    fn validate_form_input(
        &self,
        steps: &DialogWizardState,
        OperatorContext { policy, .. }: &OperatorContext,
    ) -> Result<(), StepRefusal> {
        let input = steps.form.operator_input();
        if self.way == PlanDialogOperatorChoice::BreakGlass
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

    /// Rereads the idempotency record. This is the last step before the planned action is sent to the database.
    fn start_final_record_reread(
        &self,
        steps: &mut DialogWizardState,
        world: &ConsoleData,
        now: Now,
    ) -> UiRequests {
        if let Some(why) = world.action_blocked_reason(steps.request, now) {
            return UiRequests::show_caution_notice(why, now);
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
        if let Some(last) = newest_own_approval_request(facts, context)
            .filter(|_| steps.request == RequestedAction::Resume)
        {
            self.second = DialogApprovalState::Last(Box::new(last.clone()));
        }
        let plan = plan_requested_action(steps.request, facts, context, now)?;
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

    pub(super) fn on_final_record_reread(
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
        context: &OperatorContext,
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
            (None, Some(plan)) if self.way == PlanDialogOperatorChoice::Ask => {
                self.promises = plan.effects_of_requesting_approval(facts);
                plan.request_approval(facts, input, context, now)?
            }
            (None, Some(plan)) if steps.request == RequestedAction::Withdraw => {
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
        acted: OperatorActionResult,
    ) -> UiRequests {
        let describe = |promise: &PlanLine| match &acted.after {
            Ok(Some(after)) => promise.verify_effect(after),
            Ok(None) | Err(_) => PlanEffectVerification::NotKnown("not verified".to_owned()),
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
                UiRequests::show_caution_notice(why, now)
            }
            _ => UiRequests::none(),
        }
    }
}
