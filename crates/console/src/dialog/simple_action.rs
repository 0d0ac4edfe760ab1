//! The form for the actions that move no money: hold, release, note, withdraw and escalate.

use super::form::{FieldName, LabelledField, REASON_FIELD, TICKET_FIELD};
use super::steps::{
    DialogPhase, DialogWizardState, FinishedAction, StopRequest, refusal_needing_new_plan,
};
use crate::data::ConsoleData;
use crate::effect::Effect;
use crate::msg::OperatorActionResult;
use crate::requests::{DialogToOpen, RecordSelectionChange, UiRequests};
use controls::keymap::{AppCommand, Command, PlanDialogCommand, RowCommand};
use guard::action::RequestedAction;
use guard::log::Outcome;
use guard::plan::{Plan, StepRefusal, plan_requested_action};
use guard::plan_line::{PlanEffectVerification, PlanLine};
use guard::record_history::RecordWithHistory;
use payments::ids::RecordId;
use payments::policy::OperatorContext;
use payments::time::Now;

type RecordReadOrRefusal = Result<Box<RecordWithHistory>, StepRefusal>;

#[derive(Debug)]
pub struct SingleRecordDialog {
    pub id: RecordId,
    /// The marked records that are escalated after this one, with the same owner and note.
    rest: Vec<RecordId>,
    /// The number of records that the action is for.
    pub(super) count: usize,
    /// The number of records that are escalated.
    pub(super) done: usize,
    /// The plan. It is kept until the final check turns it into an action.
    pub(super) plan: Option<Plan>,
    /// The planned changes, kept for the result page.
    promises: Vec<PlanLine>,
    pub(super) finished: Option<FinishedAction>,
}

impl SingleRecordDialog {
    pub fn new(id: RecordId, rest: Vec<RecordId>) -> Self {
        Self {
            id,
            count: 1 + rest.len(),
            rest,
            done: 0,
            plan: None,
            promises: Vec::new(),
            finished: None,
        }
    }

    /// Opens the first page. An escalation is only its form, and is planned when its record is read for the final check.
    pub(super) fn start(&self, steps: &mut DialogWizardState) -> UiRequests {
        if steps.request == RequestedAction::Escalate {
            steps.show_reason_form(fields(steps.request));
            return UiRequests::none();
        }
        Effect::Prepare(steps.run, self.id.clone()).into()
    }

    /// Handles the keys that are specific to these actions. Returns `None` for other keys.
    pub(super) fn on_command(
        &self,
        steps: &mut DialogWizardState,
        command: Command,
        now: Now,
    ) -> Option<UiRequests> {
        let id = self.id.clone();
        let escalates = steps.request == RequestedAction::Escalate;
        Some(match command {
            Command::Row(RowCommand::Back) if steps.has_ended() => {
                UiRequests::from(Effect::Open(id)).with_close_dialog_request()
            }
            Command::Row(RowCommand::Back)
                if self.done > 0 && steps.phase == DialogPhase::Checking =>
            {
                let notice = format!("Stopped. {} of {} were escalated.", self.done, self.count);
                UiRequests::info_notice(notice, now).with_close_dialog_request()
            }
            Command::Guard(PlanDialogCommand::Again) if escalates => {
                DialogToOpen::Escalate([vec![id], self.rest.clone()].concat()).into()
            }
            Command::Guard(PlanDialogCommand::Again) => {
                DialogToOpen::Plan(steps.request, id).into()
            }
            Command::Guard(PlanDialogCommand::PreviousField) if escalates => {
                steps.form.focus_previous_field();
                UiRequests::none()
            }
            Command::App(AppCommand::Actions) => DialogToOpen::Menu(id).into(),
            _ => return None,
        })
    }

    /// Advances to the next page after the operator has completed the current one.
    pub(super) fn next(
        &self,
        steps: &mut DialogWizardState,
        data: &ConsoleData,
        now: Now,
    ) -> UiRequests {
        let context = &data.setup.context;
        if steps.phase == DialogPhase::Reason {
            let input = steps.form.operator_input();
            let verdict = match &self.plan {
                Some(plan) => plan.check_reason_and_ticket(&input, &context.policy),
                None => input.check_reason(&context.policy),
            };
            if !steps.form.apply_validation_result(verdict, context) {
                return UiRequests::none();
            }
        }
        match steps.phase {
            DialogPhase::Plan => steps.show_reason_form(fields(steps.request)),
            DialogPhase::Reason if needs_phrase(steps.request) => {
                steps.go_to_phase(DialogPhase::Phrase);
            }
            _ if steps.on_screen.is_visible_long_enough(now) => {
                return match data.action_blocked_reason(steps.request, now) {
                    Some(why) => UiRequests::show_caution_notice(why, now),
                    None => self.reread(steps).into(),
                };
            }
            _ => {}
        }
        UiRequests::none()
    }

    /// Rereads the record. This is the last step before the action is sent to the database.
    fn reread(&self, steps: &mut DialogWizardState) -> Effect {
        steps.go_to_phase(DialogPhase::Checking);
        Effect::Check(steps.run, self.id.clone())
    }

    pub(super) fn on_record_read(
        &mut self,
        steps: &mut DialogWizardState,
        data: &ConsoleData,
        record: RecordReadOrRefusal,
        now: Now,
    ) -> UiRequests {
        match record.and_then(|record| {
            plan_requested_action(steps.request, &record, &data.setup.context, now)
        }) {
            Ok(plan) => {
                self.plan = Some(plan);
                steps.go_to_phase(DialogPhase::Plan);
            }
            Err(refused) => steps.show_refusal(refused),
        }
        UiRequests::none()
    }

    pub(super) fn on_final_record_reread(
        &mut self,
        steps: &mut DialogWizardState,
        data: &ConsoleData,
        record: RecordReadOrRefusal,
        now: Now,
    ) -> UiRequests {
        let armed = record.and_then(|record| {
            self.run_final_safety_check(steps, &record, &data.setup.context, now)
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
        record: &RecordWithHistory,
        context: &OperatorContext,
        now: Now,
    ) -> Result<Effect, StepRefusal> {
        let plan = match self.plan.take() {
            Some(plan) => plan,
            None if steps.request == RequestedAction::Escalate => {
                plan_requested_action(steps.request, record, context, now)?
            }
            None => return Err(refusal_needing_new_plan("There is no plan.")),
        };
        self.promises = plan.planned_effects().to_vec();
        let input = &steps.form.operator_input();
        Ok(if steps.request == RequestedAction::Withdraw {
            Effect::ApprovalAction(
                steps.run,
                Box::new(plan.into_retry_withdrawal(record, input, context, now)?),
            )
        } else {
            Effect::Act(
                steps.run,
                Box::new(plan.authorise(record, input, context, now)?),
            )
        })
    }

    /// Shows the result, or goes on to the next marked record if this one was verified.
    pub(super) fn on_action_result(
        &mut self,
        steps: &mut DialogWizardState,
        acted: OperatorActionResult,
    ) -> UiRequests {
        let verify = |promise: &PlanLine| match &acted.after {
            Ok(Some(after)) => promise.verify_effect(after),
            Ok(None) => PlanEffectVerification::NotKnown("the record was not found".to_owned()),
            Err(error) => PlanEffectVerification::NotKnown(format!("not read: {error}")),
        };
        let read_back: Vec<_> = self
            .promises
            .iter()
            .map(|promise| (promise.description(), verify(promise)))
            .collect();
        let is_done = matches!(acted.outcome, Outcome::Done { .. })
            && !read_back
                .iter()
                .any(|(_, seen)| matches!(seen, PlanEffectVerification::No(_)));
        let escalated = is_done && steps.request == RequestedAction::Escalate;
        self.done += usize::from(escalated);
        let mark = escalated.then(|| RecordSelectionChange::Remove(vec![self.id.clone()]));
        let out = if escalated && !self.rest.is_empty() && steps.wish == StopRequest::GoOn {
            self.id = self.rest.remove(0);
            self.reread(steps).into()
        } else {
            steps.go_to_phase(DialogPhase::Result);
            let finished = self.finished.insert(FinishedAction {
                outcome: acted.outcome,
                read_back,
                log: None,
            });
            UiRequests::from(Effect::PollNow)
                .with_effects(finished.audit_log_read_effect(steps.run))
        };
        UiRequests { mark, ..out }
    }
}

pub(super) fn needs_phrase(request: RequestedAction) -> bool {
    matches!(request, RequestedAction::Hold | RequestedAction::Release)
}

fn fields(request: RequestedAction) -> &'static [LabelledField] {
    match request {
        RequestedAction::Escalate => &[
            (
                FieldName::Owner,
                "Escalate to (leave empty to let anyone claim it):",
            ),
            REASON_FIELD,
        ],
        RequestedAction::Note => &[(FieldName::Reason, "Note (what you saw):")],
        _ if needs_phrase(request) => &[REASON_FIELD, TICKET_FIELD],
        _ => &[REASON_FIELD],
    }
}
