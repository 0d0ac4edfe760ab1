//! The dialog that every change goes through, for one record or several.
//!
//! It decides when a key may confirm a step and when a plan has expired. The `guard` crate decides
//! which changes are allowed.

mod frame;
mod pages;

use super::batches::Batches;
use super::form::FieldName;
use super::resume::{LeftToService, ResumeDialog};
use super::review::ReviewDialog;
use super::simple_action::SingleRecordDialog;
use super::steps::{
    DialogPhase, DialogWizardState, FinishedAction, StopRequest, refusal_needing_new_plan,
};
use crate::data::ConsoleData;
use crate::effect::{BulkPaymentTask, DialogRunNumber, Effect};
use crate::list::position_after_motion;
use crate::msg::{PlanDialogResponse, RecordReadResult};
use crate::notice::NoticeTopic;
use crate::requests::{DialogToOpen, UiRequests};
use crate::ui::Line;
use controls::keymap::{
    AppCommand, Command, KeyBindingScope, PlanDialogCommand, RowCommand, SupportCaseCommand,
};
use guard::log::Outcome;
use guard::plan::{ConfirmationPhrase, Plan, StepRefusal};
use guard::record_history::RecordWithHistory;
use payments::ids::RecordId;
use payments::time::Now;

#[derive(Debug)]
pub struct PlanDialog {
    pub steps: DialogWizardState,
    pub subject: PlanSubject,
}

#[derive(Debug)]
pub enum PlanSubject {
    Resume(Box<ResumeDialog>),
    Review(Box<ReviewDialog>),
    /// An action that moves no money.
    One(Box<SingleRecordDialog>),
}

impl PlanDialog {
    /// Opens the first page, and requests what it shows.
    pub fn start(&mut self, data: &ConsoleData) -> UiRequests {
        match &mut self.subject {
            PlanSubject::Resume(resume) => resume.draw_plan(&mut self.steps, data),
            PlanSubject::Review(review) => review.read(&self.steps),
            PlanSubject::One(one) => one.start(&mut self.steps),
        }
    }

    pub(crate) fn key_binding_scope(&self) -> KeyBindingScope {
        match (&self.steps.phase, &self.subject) {
            (DialogPhase::Plan, PlanSubject::Review(_)) => KeyBindingScope::Asked,
            (DialogPhase::Plan, _) => KeyBindingScope::Plan,
            (DialogPhase::Reason, PlanSubject::Review(_)) => KeyBindingScope::Answer,
            (DialogPhase::Reason, _) => KeyBindingScope::Reason,
            (DialogPhase::Phrase, _) => KeyBindingScope::Phrase,
            (DialogPhase::Acting, _) if self.steps.wish == StopRequest::Leave => {
                KeyBindingScope::Leaving
            }
            (DialogPhase::Acting, PlanSubject::Resume(_) | PlanSubject::Review(_)) => {
                KeyBindingScope::Batches
            }
            (DialogPhase::Awaiting, _) => KeyBindingScope::Awaiting,
            (DialogPhase::Approved, _) => KeyBindingScope::Approved,
            (DialogPhase::Preparing | DialogPhase::Checking | DialogPhase::Acting, _) => {
                KeyBindingScope::Waiting
            }
            (DialogPhase::Result | DialogPhase::Refused(_), PlanSubject::One(_)) => {
                KeyBindingScope::Result
            }
            (DialogPhase::Result | DialogPhase::Refused(_), _) => KeyBindingScope::PlanResult,
        }
    }

    fn single_record_dialog(&self) -> Option<&SingleRecordDialog> {
        match &self.subject {
            PlanSubject::One(one) => Some(one),
            _ => None,
        }
    }

    pub(crate) fn resume_dialog(&self) -> Option<&ResumeDialog> {
        match &self.subject {
            PlanSubject::Resume(resume) => Some(resume),
            _ => None,
        }
    }

    /// Returns the progress and the results of a resume or a review.
    pub fn batches(&self) -> Option<&Batches> {
        match &self.subject {
            PlanSubject::Resume(resume) => Some(&resume.batches),
            PlanSubject::Review(review) => Some(&review.batches),
            PlanSubject::One(_) => None,
        }
    }

    /// Returns the retry request or decision that the result page follows.
    pub fn left_to_service(&self) -> Option<LeftToService<'_>> {
        self.resume_dialog()?.left_to_service()
    }

    /// Returns the dialog's run number while the batches of a resume or a review are being sent.
    pub(crate) fn active_bulk_run_number(&self) -> Option<DialogRunNumber> {
        self.batches()
            .filter(|_| self.steps.phase == DialogPhase::Acting)
            .map(|_| self.steps.run)
    }

    /// Returns the plan of an action that moves no money, until it is confirmed.
    pub fn unconfirmed_plan(&self) -> Option<&Plan> {
        self.single_record_dialog()?
            .plan
            .as_ref()
            .filter(|_| self.steps.is_awaiting_confirmation())
    }

    /// Returns the confirmation phrase.
    pub fn confirmation_phrase(&self) -> Option<&ConfirmationPhrase> {
        match &self.subject {
            PlanSubject::Resume(resume) => resume.phrase.as_ref(),
            PlanSubject::Review(review) => review.phrase.as_ref(),
            PlanSubject::One(one) => one.plan.as_ref().map(Plan::confirmation_phrase),
        }
    }

    /// Returns the record whose action was sent and has no response yet.
    pub(crate) fn record_awaiting_action_result(&self) -> Option<&RecordId> {
        let one = self.single_record_dialog()?;
        (self.steps.phase == DialogPhase::Acting).then_some(&one.id)
    }

    /// Whether a change of a record is being planned or made right now. Requesting or giving approval is none.
    pub(crate) fn is_change_in_progress(&self) -> bool {
        let is_planned = !self.steps.has_ended()
            && !matches!(
                self.steps.phase,
                DialogPhase::Preparing | DialogPhase::Awaiting
            );
        is_planned
            && match &self.subject {
                PlanSubject::Resume(resume) => resume.may_write(),
                PlanSubject::Review(_) => false,
                PlanSubject::One(_) => true,
            }
    }

    /// Returns the result of the action on a single record, if its outcome is unknown.
    fn result_with_unknown_outcome(&mut self) -> Option<&mut FinishedAction> {
        let PlanSubject::One(one) = &mut self.subject else {
            return None;
        };
        let last = one.finished.as_mut();
        last.filter(|finished| matches!(finished.outcome, Outcome::Unknown { .. }))
    }

    pub(crate) fn on_command(
        &mut self,
        data: &ConsoleData,
        command: Command,
        now: Now,
    ) -> UiRequests {
        let own = match &mut self.subject {
            PlanSubject::Resume(resume) => resume.on_command(&mut self.steps, data, command, now),
            PlanSubject::Review(review) => review.on_command(&mut self.steps, data, command, now),
            PlanSubject::One(one) => one.on_command(&mut self.steps, command, now),
        };
        if let Some(out) = own {
            return out;
        }
        let runs_batches = self.active_bulk_run_number().is_some();
        let steps = &mut self.steps;
        match (command, &steps.phase) {
            (Command::Row(RowCommand::Enter), _) => return self.on_enter_key(data, now),
            (Command::Row(RowCommand::Back), _)
                if runs_batches && steps.wish == StopRequest::GoOn =>
            {
                steps.wish = StopRequest::Stop;
                return Effect::Group(steps.run, BulkPaymentTask::Stop).into();
            }
            (Command::Row(RowCommand::Back), _) if steps.has_ended() => {
                return UiRequests::from(Effect::PollNow).with_close_dialog_request();
            }
            (Command::Ticket(SupportCaseCommand::Export), _) => return DialogToOpen::Report.into(),
            (Command::Row(RowCommand::Back), DialogPhase::Acting) => {
                steps.wish = if steps.wish == StopRequest::Leave {
                    StopRequest::Stop
                } else {
                    StopRequest::Leave
                };
            }
            (Command::Row(RowCommand::Back), _) => {
                return UiRequests::info_notice("Cancelled. Nothing was sent.", now)
                    .with_notice_topic(NoticeTopic::Cancelled)
                    .with_close_dialog_request();
            }
            (Command::Row(RowCommand::Move(motion)), _) => {
                // In a narrow window a line may take two rows.
                let last = self.current_page_lines(data, now).len() * 2;
                self.steps.from = position_after_motion(self.steps.from, motion, 10, last);
            }
            (Command::App(AppCommand::Copy), _) => {
                return Effect::Copy(Line::join_as_plain_text(
                    &self.current_page_lines(data, now),
                ))
                .into();
            }
            (Command::Guard(PlanDialogCommand::NextField), _) => steps.form.focus_next_field(),
            (Command::Guard(PlanDialogCommand::PreviousField), DialogPhase::Phrase) => {
                steps.go_to_phase(DialogPhase::Reason);
            }
            (Command::Guard(PlanDialogCommand::PreviousField), DialogPhase::Reason) => {
                steps
                    .form
                    .focus_previous_field()
                    .unwrap_or_else(|| steps.go_to_phase(DialogPhase::Plan));
            }
            (Command::Guard(PlanDialogCommand::ReadBack), DialogPhase::Result) => {
                return self.check_outcome_in_audit_log(now);
            }
            (Command::Guard(PlanDialogCommand::LeaveAnyway), _) => return Effect::Quit.into(),
            _ => {}
        }
        UiRequests::none()
    }

    /// Handles Enter. It never confirms a dialog page that was not shown yet, or a confirmation phrase that does not
    /// match.
    fn on_enter_key(&mut self, data: &ConsoleData, now: Now) -> UiRequests {
        let before = self.steps.phase.clone();
        let expired = self.on_time_passed(data, now);
        if self.steps.phase != before {
            return expired;
        }
        let is_seen = self.steps.on_screen.is_visible_long_enough(now);
        let is_typed = self.confirmation_phrase().is_some_and(|phrase| {
            phrase.matches_input(self.steps.form.field_text(FieldName::Phrase))
        });
        let goes_on = match self.steps.phase {
            DialogPhase::Plan | DialogPhase::Approved => is_seen,
            // If the reason is the last step, the subject's `next` checks that it was shown.
            DialogPhase::Reason => true,
            DialogPhase::Phrase => is_seen && is_typed,
            _ => false,
        };
        match &mut self.subject {
            _ if !goes_on => UiRequests::none(),
            PlanSubject::Resume(resume) => resume.next(&mut self.steps, data, now),
            PlanSubject::Review(review) => review.next(&mut self.steps, data, now),
            PlanSubject::One(one) => one.next(&mut self.steps, data, now),
        }
    }

    fn check_outcome_in_audit_log(&mut self, now: Now) -> UiRequests {
        let run = self.steps.run;
        match self
            .result_with_unknown_outcome()
            .map(|finished| finished.audit_log_read_effect(run))
        {
            Some(Some(effect)) => effect.into(),
            Some(None) => UiRequests::info_notice(
                "The audit log does not show the start of this action, so there is nothing \
                 to check. See tab 8.",
                now,
            ),
            None => UiRequests::info_notice(
                "The outcome is already known and is shown on this page.",
                now,
            ),
        }
    }

    /// Handles a response for this dialog's run. A response that does not belong to the dialog's current phase is
    /// ignored.
    pub(crate) fn on_response(
        &mut self,
        data: &ConsoleData,
        msg: PlanDialogResponse,
        now: Now,
    ) -> UiRequests {
        let steps = &mut self.steps;
        let off = data
            .action_blocked_reason(steps.request, now)
            .map(|why| StepRefusal::unsent(why, ""));
        let checked = |read| off.map_or_else(|| reread_record_or_refusal(read), Err);
        match (msg, &steps.phase, &mut self.subject) {
            (PlanDialogResponse::Prepared(read), DialogPhase::Preparing, PlanSubject::One(one)) => {
                one.on_record_read(steps, data, reread_record_or_refusal(read), now)
            }
            (PlanDialogResponse::Checked(read), DialogPhase::Checking, PlanSubject::One(one)) => {
                one.on_final_record_reread(steps, data, checked(read), now)
            }
            (PlanDialogResponse::Acted(acted), DialogPhase::Acting, PlanSubject::One(one)) => {
                one.on_action_result(steps, *acted)
            }
            (PlanDialogResponse::Group(msg), _, PlanSubject::Resume(resume)) => {
                resume.on_response(steps, data, msg, now)
            }
            (PlanDialogResponse::Group(msg), _, PlanSubject::Review(review)) => {
                review.on_response(steps, data, msg)
            }
            (PlanDialogResponse::ReadBack(read), ..) => {
                if let Some(finished) = self.result_with_unknown_outcome() {
                    finished.log = Some(match read {
                        Ok(Some(entry)) => Ok(*entry),
                        Ok(None) => {
                            Err("The audit log has no outcome for this action yet.".to_owned())
                        }
                        Err(error) => Err(format!("The audit log could not be read: {error}.")),
                    });
                }
                UiRequests::none()
            }
            _ => UiRequests::none(),
        }
    }

    /// Ends a plan or approval request as soon as it expires on screen, without waiting for Enter.
    pub(crate) fn on_time_passed(&mut self, data: &ConsoleData, now: Now) -> UiRequests {
        let is_expired = self
            .unconfirmed_plan()
            .is_some_and(|plan| now.0 > plan.expires_at());
        match &mut self.subject {
            PlanSubject::Resume(resume) => {
                return resume.on_time_passed(&mut self.steps, data, now);
            }
            PlanSubject::Review(review) => review.refuse_if_expired(&mut self.steps, data, now),
            PlanSubject::One(_) if is_expired => {
                self.steps
                    .show_refusal(refusal_needing_new_plan(guard::plan::PLAN_EXPIRED_MESSAGE));
            }
            PlanSubject::One(_) => {}
        }
        UiRequests::none()
    }

    /// Updates the dialog after a database poll. An unconfirmed plan for one record is refused if that record has
    /// changed since the plan was made.
    pub(crate) fn on_poll(&mut self, data: &ConsoleData, now: Now) -> UiRequests {
        let planned = match self.resume_dialog() {
            Some(resume) => resume
                .unconfirmed_step(&self.steps)
                .map(|step| (&step.id, &step.version)),
            None => self
                .unconfirmed_plan()
                .map(|plan| (&plan.record().id, &plan.record().version)),
        };
        let changed = planned.and_then(|(id, version)| {
            let seen = data
                .latest_poll
                .find_listed_record(id)
                .filter(|seen| seen.version != *version)?;
            Some(format!(
                "The record changed while the plan was open (version {} -> {}).",
                version.short_version_hash(),
                seen.version.short_version_hash()
            ))
        });
        match (changed, &mut self.subject) {
            (Some(why), _) => {
                self.steps.show_refusal(refusal_needing_new_plan(&why));
                UiRequests::show_caution_notice(format!("{why} The plan is refused."), now)
            }
            (None, PlanSubject::Resume(resume)) => resume.on_poll(&mut self.steps, data, now),
            (None, PlanSubject::Review(review)) => review.on_poll(&mut self.steps, data, now),
            (None, PlanSubject::One(_)) => UiRequests::none(),
        }
    }
}

/// Returns the reread record, or the reason why the plan cannot continue.
fn reread_record_or_refusal(read: RecordReadResult) -> Result<Box<RecordWithHistory>, StepRefusal> {
    let gone = "If it had one, somebody has removed it and a retry may charge again, so tell the \
                service's owners. A violation without a record can be acknowledged with a ticket.";
    read.map_err(|error| {
        refusal_needing_new_plan(format!("The record could not be read: {error}."))
    })?
    .ok_or_else(|| StepRefusal::unsent("This key has no record.", gone))
}
