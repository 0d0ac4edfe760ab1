//! Applies the requests of screens and dialogs: navigation with its history, and opening dialogs.

use super::lookup;
use crate::data::ConsoleData;
use crate::dialog::Dialog;
use crate::dialog::form::FieldName;
use crate::dialog::menu::ActionMenu;
use crate::dialog::no_delete::DeleteRefusalDialog;
use crate::dialog::plan::{PlanDialog, PlanSubject};
use crate::dialog::reader::ReadOnlyPage;
use crate::dialog::refunds::RefundDialog;
use crate::dialog::report::ReportDialog;
use crate::dialog::resume::{ResumeDialog, Selection};
use crate::dialog::review::ReviewDialog;
use crate::dialog::simple_action::SingleRecordDialog;
use crate::dialog::statement::StatementDialog;
use crate::dialog::steps::DialogWizardState;
use crate::effect::{Effect, ProofAttempt, ReviewSubject, SupportScreenRequest};
use crate::keys::field::TextInputField;
use crate::list::KeepRowsInPlace;
use crate::model::{LineInput, LineInputPurpose, Model};
use crate::navigation::{ConsolePage, ScreenFocusTarget, ScreenId};
use crate::notice::NoticeTopic;
use crate::requests::{DialogToOpen, NavigationRequest, UiRequests};
use crate::screen::records;
use controls::team::ConsoleUserRole;
use guard::action::RequestedAction;
use payments::ids::RecordId;
use payments::time::Now;

/// The maximum number of screens and records that the navigation history keeps.
const MAX_HISTORY_LENGTH: usize = 50;
/// The maximum number of characters in the search box, which is enough for a customer's message.
const MAX_SEARCH_TEXT_CHARS: usize = 1_000;
const DELETE_REFUSED_NOTICE: &str =
    "Deleting is not possible here. Nothing was sent. Press Del again to see why.";

impl Model {
    pub fn apply_ui_requests(&mut self, out: UiRequests, now: Now) -> Vec<Effect> {
        let UiRequests {
            mut effects,
            go,
            open,
            say,
            mark,
        } = out;
        if let Some(Dialog::Statement(table)) = &self.dialog {
            self.last_statements = table.typed();
        }
        let marked =
            mark.and_then(|change| records::mark_or_unmark_records(&mut self.data, change, now));
        // A notice belongs to the page on which it was given.
        let earlier = self.notice.take().filter(|_| go.is_none());
        self.notice = say.or(marked).or(earlier);
        for more in [
            go.map(|go| self.navigate(go, now)),
            open.map(|open| self.open_requested_dialog(open, now)),
        ]
        .into_iter()
        .flatten()
        {
            effects.extend(self.apply_ui_requests(more, now));
        }
        effects
    }

    /// Runs a closure on the plan dialog and returns its result. If that dialog is not open, it returns `T::default()`.
    pub(super) fn update_plan_dialog<T: Default>(
        &mut self,
        with: impl FnOnce(&mut PlanDialog, &ConsoleData) -> T,
    ) -> T {
        if let Some(Dialog::Plan(plan)) = &mut self.dialog {
            with(plan, &self.data)
        } else {
            T::default()
        }
    }

    pub(super) fn open_text_dialog(&mut self, page: ReadOnlyPage) -> UiRequests {
        self.dialog = Some(Dialog::Reader(page));
        UiRequests::none()
    }

    /// Returns the effect that loads the customer support case of the open payment record.
    pub(super) fn load_support_case_effect(&self) -> Option<Effect> {
        self.place
            .id_of_open_record()
            .map(|id| Effect::Ticket(SupportScreenRequest::Case(id.clone())))
    }

    pub(super) fn set_screen_focus(&mut self, id: ScreenId, focus: ScreenFocusTarget) {
        if let Some(screen) = self.screens.get_mut(id) {
            screen.focus(&self.data, focus);
        }
    }

    /// Updates the visible screen from the latest poll. Other screens are updated when they are
    /// opened.
    pub(super) fn refresh_visible_screen(
        &mut self,
        reading: KeepRowsInPlace,
    ) -> Option<&'static str> {
        let screen = self.screens.get_mut(self.place.underlying_screen_id())?;
        screen.sync(&self.data, reading);
        let is_gone = screen.cursor()?.take_gone()
            && self.place.id_of_open_record().is_none()
            && self.selected_record_id().is_some();
        is_gone.then_some("The selected row is no longer listed. The cursor moved to the next row.")
    }

    fn navigate(&mut self, go: NavigationRequest, now: Now) -> UiRequests {
        match go {
            NavigationRequest::To(place)
                if place == self.place
                    || self.screens.get(place.underlying_screen_id()).is_none() =>
            {
                UiRequests::none()
            }
            NavigationRequest::To(place)
                if self.data.setup.team.seat == ConsoleUserRole::Support
                    && matches!(place, ConsolePage::Screen(id) if id != ScreenId::SUPPORT_TICKET) =>
            {
                UiRequests::none()
            }
            NavigationRequest::To(place) => {
                self.past.back.push(self.place.clone());
                self.past
                    .back
                    .drain(..self.past.back.len().saturating_sub(MAX_HISTORY_LENGTH));
                self.past.forward.clear();
                self.show_screen_or_record(place)
            }
            NavigationRequest::Into(screen, focus) => {
                let out = self.navigate(NavigationRequest::To(ConsolePage::Screen(screen)), now);
                self.set_screen_focus(screen, focus);
                out
            }
            NavigationRequest::Neighbour(step) => {
                let from = self.place.underlying_screen_id();
                let order = self
                    .screens
                    .record_list(from)
                    .map_or(&[][..], |list| list.list.row_order());
                let here = order
                    .iter()
                    .position(|id| Some(id) == self.place.id_of_open_record());
                let Some(next) = here
                    .and_then(|here| order.get(here.checked_add_signed(step)?))
                    .cloned()
                else {
                    return UiRequests::info_notice("There are no more records in this list.", now);
                };
                self.set_screen_focus(from, ScreenFocusTarget::Record(next.clone()));
                self.show_screen_or_record(ConsolePage::Purchase(next, from))
            }
        }
    }

    /// Shows a screen or record without changing the navigation history.
    pub(super) fn show_screen_or_record(&mut self, place: ConsolePage) -> UiRequests {
        // A list keeps its order when the operator returns from one of its records. Other screens
        // are sorted.
        let returns = self.place.id_of_open_record().is_some()
            && self.place.underlying_screen_id() == place.underlying_screen_id();
        (self.place, self.dialog, self.data.trouble) = (place, None, None);
        let Some(id) = self.place.id_of_open_record().cloned() else {
            self.refresh_visible_screen(if returns {
                KeepRowsInPlace::Yes
            } else {
                KeepRowsInPlace::No
            });
            return UiRequests::none();
        };
        let search = self
            .screens
            .ticket_screen_mut()
            .filter(|_| self.place.underlying_screen_id() == ScreenId::SUPPORT_TICKET)
            .map(|find| find.search_match_details(&id));
        self.screens
            .purchase
            .reset_for_record(&id, search.unwrap_or_default());
        let out = UiRequests::none().with_effects(self.load_support_case_effect());
        let out = out.with_effects([Effect::Open(id.clone())]);
        out.with_effects(self.screens.purchase.start_provider_lookup(&self.data, id))
    }

    fn open_requested_dialog(&mut self, open: DialogToOpen, now: Now) -> UiRequests {
        match open {
            DialogToOpen::Nothing => self.dialog = None,
            DialogToOpen::Menu(id) => {
                self.dialog = Some(Dialog::Menu(ActionMenu {
                    id: Some(id.clone()),
                    at: 0,
                }));
                // The menu's reasons need the full, current record.
                return Effect::Open(id).into();
            }
            DialogToOpen::Plan(RequestedAction::LookUp, id) => {
                // The support verdict depends on every record of the order.
                let is_open = self.place.id_of_open_record() == Some(&id);
                let of_order = self
                    .screens
                    .purchase
                    .record_ids_if_case_has_several(&self.data)
                    .filter(|_| is_open);
                return DialogToOpen::LookUp(of_order.unwrap_or_else(|| vec![id])).into();
            }
            DialogToOpen::Plan(request, ..)
                if let Some(why) = self.data.action_planning_blocked_reason(request, now) =>
            {
                return UiRequests::show_caution_notice(why, now);
            }
            DialogToOpen::Plan(RequestedAction::Resume, id) => {
                return self.open_resume(Selection::One(id), now);
            }
            DialogToOpen::Plan(RequestedAction::Escalate, id) => {
                return DialogToOpen::Escalate(vec![id]).into();
            }
            DialogToOpen::Plan(request, id) => {
                let one = SingleRecordDialog::new(id, Vec::new());
                return self.open_plan_dialog(request, PlanSubject::One(Box::new(one)));
            }
            DialogToOpen::Escalate(_)
                if let Some(why) = self
                    .data
                    .action_planning_blocked_reason(RequestedAction::Escalate, now) =>
            {
                return UiRequests::show_caution_notice(why, now);
            }
            DialogToOpen::Escalate(ids) => {
                if let Some((first, rest)) = ids.split_first() {
                    let one = SingleRecordDialog::new(first.clone(), rest.to_vec());
                    return self.open_plan_dialog(
                        RequestedAction::Escalate,
                        PlanSubject::One(Box::new(one)),
                    );
                }
            }
            DialogToOpen::LookUp(ids) => return self.start_provider_look_up(ids, now),
            DialogToOpen::Refunds(scope) => {
                let (dialog, read) = RefundDialog::open(scope, self.place.underlying_screen_id());
                self.dialog = Some(Dialog::Refunds(Box::new(dialog)));
                return read.into();
            }
            DialogToOpen::Report => {
                let Some(snapshot) = self.data.snapshot() else {
                    return UiRequests::info_notice("There is no data to report on yet.", now);
                };
                let (dialog, gather) = ReportDialog::open(&self.data, snapshot);
                self.dialog = Some(Dialog::Report(dialog));
                return gather.into();
            }
            DialogToOpen::Uncharged(_) if let Some(countdown) = self.data.proof => {
                return UiRequests::info_notice(countdown.sentence(now), now);
            }
            DialogToOpen::Uncharged(attempt) => {
                return self.open_resume(Selection::Uncharged(attempt), now);
            }
            DialogToOpen::Countdown(countdown) => {
                (self.dialog, self.data.proof) = (None, Some(countdown));
                self.refresh_visible_screen(KeepRowsInPlace::Yes);
            }
            DialogToOpen::Statement(ids) => {
                let (run, earlier) = (self.last_run.increment(), self.last_statements.clone());
                let (dialog, read) = StatementDialog::open(run, ids, earlier);
                self.dialog = Some(Dialog::Statement(Box::new(dialog)));
                return read.into();
            }
            DialogToOpen::Stated(statements) => {
                return self.open_resume(Selection::Stated(statements), now);
            }
            DialogToOpen::All => return self.open_resume(Selection::All, now),
            DialogToOpen::Group(ids) => return self.open_resume(Selection::Many(ids), now),
            DialogToOpen::Review(subject) => {
                let review = PlanSubject::Review(Box::new(ReviewDialog::new(subject)));
                return self.open_plan_dialog(RequestedAction::Resume, review);
            }
            DialogToOpen::Approval(id, number) => {
                let plan = self.data.bulk_plan_id_of_approval(number);
                let subject = plan.map_or(ReviewSubject::Request(id, number), ReviewSubject::Plan);
                return DialogToOpen::Review(subject).into();
            }
            // Show the whole card the first time, and later one line. A press while that line is
            // shown opens the card.
            DialogToOpen::NoDelete
                if self.delete_presses > 0
                    && self
                        .notice
                        .take_if(|shown| shown.is_about(NoticeTopic::DeleteRefused))
                        .is_none() =>
            {
                self.delete_presses = self.delete_presses.saturating_add(1);
                return UiRequests::info_notice(DELETE_REFUSED_NOTICE, now)
                    .with_notice_topic(NoticeTopic::DeleteRefused);
            }
            DialogToOpen::NoDelete => self.show_delete_refused_dialog(),
            DialogToOpen::FindBox => {
                self.open_search_box();
                return UiRequests::navigate_to(ConsolePage::Screen(ScreenId::SUPPORT_TICKET));
            }
        }
        UiRequests::none()
    }

    /// Starts a provider lookup. An approval request stays on screen, and any other dialog closes.
    fn start_provider_look_up(&mut self, ids: Vec<RecordId>, now: Now) -> UiRequests {
        UiRequests {
            open: self
                .plan_dialog_if_open()
                .is_none()
                .then_some(DialogToOpen::Nothing),
            ..lookup::queue_provider_look_up(self, ids, now)
        }
    }

    /// Ends a countdown that is over, as soon as its plan would interrupt nothing that the operator reads or types.
    pub(super) fn take_due_proof(&mut self, now: Now) -> Option<ProofAttempt> {
        let blocked = self
            .data
            .action_planning_blocked_reason(RequestedAction::Resume, now);
        if !self.has_no_dialog_or_prompt() || blocked.is_some() {
            return None;
        }
        let countdown = self
            .data
            .proof
            .take_if(|countdown| countdown.is_over(now))?;
        Some(countdown.next)
    }

    fn open_resume(&mut self, selection: Selection, now: Now) -> UiRequests {
        if let Some(why) = self
            .data
            .action_planning_blocked_reason(RequestedAction::Resume, now)
        {
            return UiRequests::show_caution_notice(why, now);
        }
        if matches!(&selection, Selection::Many(ids) if ids.is_empty()) {
            return UiRequests::info_notice("There are no payments to resume here.", now)
                .with_close_dialog_request();
        }
        let resume = PlanSubject::Resume(Box::new(ResumeDialog::new(selection)));
        self.open_plan_dialog(RequestedAction::Resume, resume)
    }

    /// Opens the dialog that shows an action's plan, and starts loading its data. This changes no payment.
    fn open_plan_dialog(&mut self, request: RequestedAction, subject: PlanSubject) -> UiRequests {
        // Remove the "Nothing was sent" notice, which would be misleading below the next plan.
        self.notice
            .take_if(|shown| shown.is_about(NoticeTopic::Cancelled));
        let mut steps = DialogWizardState::new(self.last_run.increment(), request);
        steps.form.suggest(FieldName::Ticket, &self.last_ticket);
        // The reason for a statement says where it comes from, which the last plan's reason does not.
        if matches!(&subject, PlanSubject::Resume(dialog) if !dialog.is_stated()) {
            steps.form.suggest(FieldName::Reason, &self.last_reason);
        }
        let mut dialog = PlanDialog { steps, subject };
        let out = dialog.start(&self.data);
        self.dialog = Some(Dialog::Plan(Box::new(dialog)));
        out
    }

    pub(super) fn show_delete_refused_dialog(&mut self) {
        self.delete_presses = self.delete_presses.saturating_add(1);
        let on = if let Some(Dialog::Menu(menu)) = &self.dialog {
            menu.id.clone()
        } else {
            self.selected_record_id()
        };
        self.dialog = Some(Dialog::NoDelete(DeleteRefusalDialog { on, from: 0 }));
    }

    /// Sets the input line and passes its text to the screen that uses it.
    pub(super) fn set_input_line(&mut self, line: Option<LineInput>) {
        if let Some(LineInput {
            typing: LineInputPurpose::Filter(_),
            field,
        }) = &line
        {
            self.set_screen_focus(
                self.place.underlying_screen_id(),
                ScreenFocusTarget::Filter(field.text().to_owned()),
            );
        }
        if let Some(find) = self.screens.ticket_screen_mut() {
            find.typed = line
                .as_ref()
                .filter(|line| matches!(line.typing, LineInputPurpose::Find))
                .map(|line| line.field.text_with_cursor());
        }
        self.line = line;
    }

    pub(crate) fn open_search_box(&mut self) {
        self.set_input_line(Some(LineInput {
            typing: LineInputPurpose::Find,
            field: TextInputField::new(MAX_SEARCH_TEXT_CHARS),
        }));
    }
}
