//! The dialog that every change goes through, for one record or several.
//!
//! It decides when a key may confirm a step and when a plan has expired. The `guard` crate decides
//! which changes are allowed.

use ratatui::layout::Rect;

use super::form::FieldName;
use super::group::BulkPlanDialog;
use super::one::SingleRecordDialog;
use super::steps::{
    DialogPhase, DialogWizardState, FinishedAction, StopRequest, refusal_needing_new_plan,
};
use crate::effect::{DialogRunNumber, Effect};
use crate::keys::keymap::{AppCommand, Command, KeyBindingScope, PlanDialogCommand, RowCommand};
use crate::list::position_after_motion;
use crate::msg::{PlanDialogResponse, RecordReadResult};
use crate::out::UiRequests;
use crate::ui::layout::split_top;
use crate::ui::widgets::panel::draw_dialog_box;
use crate::ui::{Canvas, Line, StyleRole};
use crate::world::ConsoleData;
use guard::log::Outcome;
use guard::plan::{ConfirmationPhrase, Plan, StepRefusal};
use guard::record_facts::RecordWithHistory;
use payments::ids::RecordId;
use payments::time::Now;

/// The maximum width of a page, in columns.
const MAX_PAGE_WIDTH: u16 = 100;

#[derive(Debug)]
pub struct PlanDialog {
    pub steps: DialogWizardState,
    pub subject: SingleOrBulkDialog,
}

#[derive(Debug)]
pub enum SingleOrBulkDialog {
    One(Box<SingleRecordDialog>),
    Group(Box<BulkPlanDialog>),
}

impl PlanDialog {
    pub fn key_binding_scope(&self) -> KeyBindingScope {
        match (&self.steps.phase, &self.subject) {
            (DialogPhase::Plan, SingleOrBulkDialog::One(one)) if one.answers.is_some() => {
                KeyBindingScope::Asked
            }
            (DialogPhase::Plan, SingleOrBulkDialog::Group(group)) if group.is_approval_review() => {
                KeyBindingScope::PlanAsked
            }
            (DialogPhase::Plan, _) => KeyBindingScope::Plan,
            (DialogPhase::Send, _) => KeyBindingScope::Send,
            (DialogPhase::Reason, _)
                if self.steps.focused_field_name() == Some(FieldName::Remark) =>
            {
                KeyBindingScope::Answer
            }
            (DialogPhase::Reason, _) => KeyBindingScope::Reason,
            (DialogPhase::Phrase, _) => KeyBindingScope::Phrase,
            (DialogPhase::Acting, _) if self.steps.wish == StopRequest::Leave => {
                KeyBindingScope::Leaving
            }
            (DialogPhase::Acting, SingleOrBulkDialog::Group(_)) => KeyBindingScope::Batches,
            (DialogPhase::Awaiting, _) => KeyBindingScope::Awaiting,
            (DialogPhase::Preparing | DialogPhase::Checking | DialogPhase::Acting, _) => {
                KeyBindingScope::Waiting
            }
            (DialogPhase::Result | DialogPhase::Refused(_), SingleOrBulkDialog::Group(_)) => {
                KeyBindingScope::PlanResult
            }
            (DialogPhase::Result | DialogPhase::Refused(_), SingleOrBulkDialog::One(_)) => {
                KeyBindingScope::Result
            }
        }
    }

    pub fn single_record_dialog(&self) -> Option<&SingleRecordDialog> {
        if let SingleOrBulkDialog::One(one) = &self.subject {
            Some(one)
        } else {
            None
        }
    }

    pub fn bulk_plan_dialog(&self) -> Option<&BulkPlanDialog> {
        if let SingleOrBulkDialog::Group(group) = &self.subject {
            Some(group)
        } else {
            None
        }
    }

    /// Returns the dialog's run number while the batches of a bulk action are being sent.
    pub fn active_bulk_run_number(&self) -> Option<DialogRunNumber> {
        self.bulk_plan_dialog()
            .filter(|_| self.steps.phase == DialogPhase::Acting)
            .map(|_| self.steps.run)
    }

    /// Returns the plan for one record, until it is confirmed.
    pub fn unconfirmed_plan(&self) -> Option<&Plan> {
        self.single_record_dialog()?
            .plan
            .as_ref()
            .filter(|_| self.steps.is_awaiting_confirmation())
    }

    /// Returns the confirmation phrase.
    pub fn confirmation_phrase(&self) -> Option<&ConfirmationPhrase> {
        match &self.subject {
            SingleOrBulkDialog::One(one) => one.confirmation_phrase(),
            SingleOrBulkDialog::Group(group) => group.confirmation_phrase(),
        }
    }

    /// Returns the record whose action was sent and has no response yet.
    pub fn record_awaiting_action_result(&self) -> Option<&RecordId> {
        match &self.subject {
            _ if self.steps.phase != DialogPhase::Acting => None,
            SingleOrBulkDialog::One(one) => Some(&one.id),
            SingleOrBulkDialog::Group(_) => None,
        }
    }

    /// Whether a change is being planned or made right now.
    pub fn is_change_in_progress(&self) -> bool {
        let is_planned = !self.steps.has_ended()
            && !matches!(
                self.steps.phase,
                DialogPhase::Preparing | DialogPhase::Awaiting
            );
        let changes = match &self.subject {
            SingleOrBulkDialog::One(one) => one.can_change_payment(&self.steps),
            SingleOrBulkDialog::Group(group) => group.confirmation_phrase().is_some(),
        };
        is_planned && changes
    }

    /// Returns the effect that rereads the approval request on screen, after a provider look-up for its record.
    pub fn reread_approval_request(&self) -> Option<Effect> {
        let one = self
            .single_record_dialog()
            .filter(|one| one.answers.is_some())?;
        (self.steps.phase == DialogPhase::Plan)
            .then(|| Effect::Prepare(self.steps.run, one.id.clone()))
    }

    /// Returns the result of the action on a single record, if its outcome is unknown.
    fn result_with_unknown_outcome(&mut self) -> Option<&mut FinishedAction> {
        let last = match &mut self.subject {
            SingleOrBulkDialog::One(one) => one.finished.as_mut(),
            SingleOrBulkDialog::Group(_) => None,
        };
        last.filter(|finished| matches!(finished.outcome, Outcome::Unknown { .. }))
    }

    pub fn on_command(&mut self, world: &ConsoleData, command: Command, now: Now) -> UiRequests {
        let own = match &mut self.subject {
            SingleOrBulkDialog::One(one) => one.on_command(&mut self.steps, world, command, now),
            SingleOrBulkDialog::Group(group) => {
                group.on_command(&mut self.steps, world, command, now)
            }
        };
        if let Some(out) = own {
            return out;
        }
        let steps = &mut self.steps;
        match (command, &steps.phase) {
            (Command::Row(RowCommand::Enter), _) => return self.on_enter_key(world, now),
            (Command::Row(RowCommand::Back), DialogPhase::Acting) => {
                steps.wish = if steps.wish == StopRequest::Leave {
                    StopRequest::Stop
                } else {
                    StopRequest::Leave
                };
            }
            (Command::Row(RowCommand::Back), _) => {
                return UiRequests::info_notice("Cancelled. Nothing was sent.", now)
                    .with_close_dialog_request();
            }
            (Command::Row(RowCommand::Move(motion)), _) => {
                // In a narrow window a line may take two rows.
                let last = self
                    .current_page_lines(world, MAX_PAGE_WIDTH.into(), now)
                    .len()
                    * 2;
                self.steps.from = position_after_motion(self.steps.from, motion, 10, last);
            }
            (Command::App(AppCommand::Copy), _) => {
                return Effect::Copy(Line::join_as_plain_text(&self.current_page_lines(
                    world,
                    MAX_PAGE_WIDTH.into(),
                    now,
                )))
                .into();
            }
            (Command::Guard(PlanDialogCommand::NextField), _) => steps.form.focus_next_field(),
            (
                Command::Guard(PlanDialogCommand::PreviousField),
                DialogPhase::Phrase | DialogPhase::Send,
            ) => {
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
    fn on_enter_key(&mut self, world: &ConsoleData, now: Now) -> UiRequests {
        self.refuse_if_expired(world, now);
        let is_seen = self.steps.on_screen.is_visible_long_enough(now);
        let is_typed = self.confirmation_phrase().is_some_and(|phrase| {
            phrase.matches_input(self.steps.form.field_text(FieldName::Phrase))
        });
        let goes_on = match self.steps.phase {
            DialogPhase::Plan | DialogPhase::Send => is_seen,
            // If the reason is the last step, `One::next` checks that it was shown.
            DialogPhase::Reason => true,
            DialogPhase::Phrase => is_seen && is_typed,
            _ => false,
        };
        match &mut self.subject {
            _ if !goes_on => UiRequests::none(),
            SingleOrBulkDialog::One(one) => one.next(&mut self.steps, world, now),
            SingleOrBulkDialog::Group(group) => group.next(&mut self.steps, world, now),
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
    pub fn on_response(
        &mut self,
        world: &ConsoleData,
        msg: PlanDialogResponse,
        now: Now,
    ) -> UiRequests {
        let steps = &mut self.steps;
        let off = world
            .action_blocked_reason(steps.request, now)
            .map(|why| StepRefusal::new(why, "Nothing was sent."));
        let checked = |read| off.map_or_else(|| reread_record_or_refusal(read), Err);
        match (msg, &steps.phase, &mut self.subject) {
            // The plan page may be refreshed, but a later step never returns to it.
            (
                PlanDialogResponse::Prepared(read),
                DialogPhase::Preparing | DialogPhase::Plan,
                SingleOrBulkDialog::One(one),
            ) => one.on_record_read(steps, world, reread_record_or_refusal(read), now),
            (
                PlanDialogResponse::Checked(read),
                DialogPhase::Checking,
                SingleOrBulkDialog::One(one),
            ) => one.on_final_record_reread(steps, world, checked(read), now),
            (
                PlanDialogResponse::Acted(acted),
                DialogPhase::Acting,
                SingleOrBulkDialog::One(one),
            ) => one.on_action_result(steps, *acted),
            (PlanDialogResponse::Group(msg), _, SingleOrBulkDialog::Group(group)) => {
                group.on_response(steps, world, msg, now)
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

    /// Refuses a plan or approval request as soon as it expires on screen, without waiting for Enter.
    pub fn refuse_if_expired(&mut self, world: &ConsoleData, now: Now) {
        // The database's clock keeps running while the snapshot is stale.
        let over = self.single_record_dialog().and_then(|one| {
            one.second
                .expiry_message(world.latest_poll.estimated_database_time(now))
        });
        let is_group_expired = self.steps.is_awaiting_confirmation()
            && self
                .bulk_plan_dialog()
                .is_some_and(|group| group.is_expired(now));
        if is_group_expired
            || self
                .unconfirmed_plan()
                .is_some_and(|plan| now.0 > plan.expires_at())
        {
            self.steps
                .show_refusal(refusal_needing_new_plan(guard::plan::PLAN_EXPIRED_MESSAGE));
        } else if let Some(why) = over.filter(|_| self.steps.is_awaiting_confirmation()) {
            self.steps.show_refusal(StepRefusal::new(
                why,
                "Nothing was sent. Press n to reload the request.",
            ));
        }
    }

    /// Updates the dialog after a database poll. An unconfirmed plan is refused if its idempotency record has changed
    /// since the plan was made.
    pub fn on_poll(&mut self, world: &ConsoleData, now: Now) -> UiRequests {
        let changed = self
            .unconfirmed_plan()
            .map(Plan::record)
            .and_then(|planned| {
                let seen = world
                    .latest_poll
                    .find_listed_record(&planned.id)
                    .filter(|seen| seen.version != planned.version)?;
                Some(format!(
                    "The record changed while the plan was open (version {} -> {}).",
                    planned.version.short_version_hash(),
                    seen.version.short_version_hash()
                ))
            });
        match (changed, &mut self.subject) {
            (Some(why), _) => {
                self.steps.show_refusal(refusal_needing_new_plan(&why));
                UiRequests::show_caution_notice(format!("{why} The plan is refused."), now)
            }
            (None, SingleOrBulkDialog::One(one)) => one.on_poll(&mut self.steps, world, now),
            (None, SingleOrBulkDialog::Group(group)) => group.on_poll(&mut self.steps, world, now),
        }
    }

    /// Returns the lines of the dialog's current page. This is also the text that is copied.
    fn current_page_lines(&self, world: &ConsoleData, width: usize, now: Now) -> Vec<Line> {
        let mut lines = Vec::new();
        if let DialogPhase::Refused(StepRefusal { why, way_out }) = &self.steps.phase {
            let sent = if way_out.contains("Nothing was sent") {
                ""
            } else {
                "Nothing was sent. "
            };
            lines.extend([
                Line::new(StyleRole::Caution, " ! REFUSED. ").append_plain(why),
                Line::empty(),
            ]);
            lines.push(Line::plain(format!("   {way_out}")));
            lines.push(Line::new(
                StyleRole::Dim,
                format!("   {sent}Press n for a new plan, or Esc to close."),
            ));
        }
        lines.extend(match &self.subject {
            SingleOrBulkDialog::One(one) => one.current_page_lines(&self.steps, world, width, now),
            SingleOrBulkDialog::Group(group) => group.page(&self.steps, world, now),
        });
        lines
    }

    pub fn draw(&self, world: &ConsoleData, canvas: &mut Canvas<'_>, area: Rect, now: Now) {
        let (title, frame, names) = match &self.subject {
            SingleOrBulkDialog::One(one) => one.title_and_step_names(world, self.steps.request),
            SingleOrBulkDialog::Group(group) => group.outline(),
        };
        let loud = if frame == StyleRole::Dialog {
            StyleRole::Heading
        } else {
            frame
        };
        let title = Line::new(
            loud,
            format!(
                "{title} on {}",
                world.setup.context.environment.banner_text()
            ),
        );
        let (head, rest) = split_top(area, 1);
        canvas.draw_line(head, &self.step_indicator_line(names));
        let width = usize::from(rest.width.min(MAX_PAGE_WIDTH).saturating_sub(4));
        let mut lines = self.current_page_lines(world, width, now);
        if let Some(one) = self
            .single_record_dialog()
            .filter(|_| title.width(canvas.charset()) > width.saturating_sub(4))
        {
            // The frame truncates the title, but the record's id must be readable in full.
            lines.insert(
                0,
                Line::new(StyleRole::Heading, "RECORD ").append_plain(one.id.to_string()),
            );
        }
        draw_dialog_box(canvas, rest, &title, frame, &lines, self.steps.from);
    }

    fn step_indicator_line(&self, names: &[&str]) -> Line {
        let here = match self.steps.phase {
            DialogPhase::Preparing | DialogPhase::Plan => 1,
            DialogPhase::Reason => 2,
            DialogPhase::Acting
                if self
                    .bulk_plan_dialog()
                    .is_some_and(BulkPlanDialog::is_only_requesting_approval) =>
            {
                4
            }
            DialogPhase::Phrase
                if self
                    .bulk_plan_dialog()
                    .is_some_and(BulkPlanDialog::needs_approval) =>
            {
                3
            }
            DialogPhase::Send | DialogPhase::Phrase | DialogPhase::Awaiting => {
                names.len().saturating_sub(1)
            }
            _ => names.len(),
        };
        names
            .iter()
            .zip(1..)
            .fold(Line::plain(" "), |line, (name, nth)| {
                let (role, open, close) = if nth == here {
                    (StyleRole::Selected, "[", "]")
                } else {
                    (StyleRole::Dim, "", "")
                };
                line.append_styled(role, format!("{open}{nth} {name}{close}"))
                    .append_plain("  ")
            })
    }
}

/// Returns the reread record, or the reason why the plan cannot continue.
fn reread_record_or_refusal(read: RecordReadResult) -> Result<Box<RecordWithHistory>, StepRefusal> {
    let gone = "Nothing was sent. Escalate this: someone removed the record, so a retry may charge \
     again.";
    read.map_err(|error| {
        refusal_needing_new_plan(format!("The record could not be read: {error}."))
    })?
    .ok_or_else(|| StepRefusal::new("The record no longer exists.", gone))
}
