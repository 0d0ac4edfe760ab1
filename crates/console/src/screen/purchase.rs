//! The page of a purchase, which every screen opens for a payment. It asks the provider when it opens.

use ratatui::layout::Rect;

use super::ticket::{Identity, SearchMatchDetails};
use crate::data::{ConsoleData, WriteMode};
use crate::effect::{Effect, RefundScope, SupportScreenRequest};
use crate::list::{Cursor as _, position_after_motion};
use crate::navigation::{ConsolePage, ScreenId};
use crate::requests::{DialogToOpen, NavigationRequest, UiRequests};
use crate::ui::layout::inset_horizontally;
use crate::ui::widgets::panel::{Panel, draw_scrolled_lines, max_scroll_offset};
use crate::ui::{Canvas, Line};
use controls::keymap::{AppCommand, Command, RowCommand, SupportCaseCommand};
use controls::team::ConsoleUserRole;
use monitor::store_error::StoreError;
use payments::cause::DoubleChargeCause;
use payments::ids::RecordId;
use payments::time::{Instant, Now};
use triage::candidates::PaymentSearchMatch;
use triage::case::SupportCase;
use triage::inquiry::TicketProviderLookups;
use triage::others::AffectedPurchase;
use triage::reply;
use triage::verdict::SupportCaseVerdict;

mod content;
mod files;
mod judge;
mod others;

use content::Content;
use judge::SupportCaseWithVerdict;
use others::SimilarCaseList;

/// The maximum number of records in a support case that are read in full and looked up together.
const MAX_RECORDS_PER_SUPPORT_CASE: usize = 25;

#[derive(Debug, Default)]
enum SupportLookUpState {
    #[default]
    NotStarted,
    Running,
    Done(TicketProviderLookups),
    Failed(String),
}

impl SupportLookUpState {
    fn result(&self) -> Option<&TicketProviderLookups> {
        match self {
            Self::Done(result) => Some(result),
            Self::NotStarted | Self::Running | Self::Failed(_) => None,
        }
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum View {
    #[default]
    Summary,
    /// The payment's stored values and lookups, and the evidence for the answer.
    Details,
    Raw,
}

#[derive(Debug, Default)]
pub struct PurchasePage {
    view: View,
    /// The details of the search match, if the idempotency record was found by a search.
    search: SearchMatchDetails,
    /// The state of the provider lookup that was started when the page opened.
    look_up: SupportLookUpState,
    /// The payments of the same customer, once they were read.
    customer: Option<Result<Vec<PaymentSearchMatch>, String>>,
    /// The support case of the open record, with its verdict.
    answered: Option<Box<SupportCaseWithVerdict>>,
    /// The error from the last attempt to read the support case.
    trouble: Option<String>,
    /// The index of the customer reply's language among the team's languages.
    language: usize,
    /// The scroll position of the page, as the index of its first visible row.
    pub from: usize,
    /// Other support cases with the same cause, while their list is shown.
    others: Option<SimilarCaseList>,
}

impl PurchasePage {
    /// Resets the page for a record that was opened.
    pub(crate) fn reset_for_record(&mut self, id: &RecordId, search: SearchMatchDetails) {
        let answered = self.answered.take().filter(|answered| answered.id == *id);
        *self = Self {
            search,
            answered,
            language: self.language,
            ..Self::default()
        };
    }

    /// Starts the provider lookup for a newly opened page, and also the search for that customer's payments.
    pub(crate) fn start_provider_lookup(
        &mut self,
        data: &ConsoleData,
        id: RecordId,
    ) -> [Effect; 2] {
        self.look_up = SupportLookUpState::Running;
        self.recompute_verdict(data);
        [
            SupportScreenRequest::LookUp(id.clone()),
            SupportScreenRequest::Customer(id),
        ]
        .map(Effect::Ticket)
    }

    pub(crate) fn on_look_up_result(
        &mut self,
        data: &ConsoleData,
        result: Result<TicketProviderLookups, StoreError>,
    ) {
        self.look_up = result.map_or_else(
            |why| SupportLookUpState::Failed(why.to_string()),
            SupportLookUpState::Done,
        );
        self.recompute_verdict(data);
    }

    pub(crate) fn on_customer_payments(
        &mut self,
        payments: Result<Vec<PaymentSearchMatch>, StoreError>,
    ) {
        self.customer = Some(payments.map_err(|why| why.to_string()));
    }

    pub(crate) fn is_asking(&self) -> bool {
        matches!(self.look_up, SupportLookUpState::Running)
    }

    fn is_customer_in_doubt(&self) -> bool {
        matches!(self.search.identity, Identity::InDoubt(_))
    }

    /// Returns the reason why there is no customer reply to copy.
    pub fn why_no_customer_reply(&self) -> Option<&'static str> {
        if self.others.is_some() {
            None
        } else if self.is_customer_in_doubt() {
            Some("There is no reply until you confirm that this is the customer's order (press C).")
        } else {
            self.is_asking()
                .then_some("There is no reply until the provider has responded.")
        }
    }

    /// Whether the footer of the page shows the key for `command`.
    pub(crate) fn shows_command_in_footer(&self, data: &ConsoleData, command: Command) -> bool {
        if command == Command::App(AppCommand::Actions) {
            return data.setup.team.seat == ConsoleUserRole::OnCall
                || data.setup.acting == WriteMode::On;
        }
        if command == Command::Ticket(SupportCaseCommand::Confirm) {
            return self.is_customer_in_doubt() && self.others.is_none();
        }
        if command == Command::Ticket(SupportCaseCommand::Facts) {
            return data.setup.team.seat == ConsoleUserRole::Support;
        }
        if command == Command::Ticket(SupportCaseCommand::Others) {
            return self.case_verdict().is_some_and(|one| one.cause.is_some());
        }
        let is_about_reply = command == Command::App(AppCommand::Copy)
            || command == Command::Ticket(SupportCaseCommand::Language);
        !is_about_reply || self.why_no_customer_reply().is_none()
    }

    /// Returns the page's title, which is the order number if there is one, and otherwise the idempotency record's id.
    pub fn title(&self, data: &ConsoleData, id: &RecordId) -> String {
        let mut orders = self
            .case_verdict()
            .into_iter()
            .flat_map(|triage| &triage.orders);
        let code = orders.find_map(|order| order.order_code.as_ref());
        code.map_or_else(
            || data.payment_display_label(id),
            |code| format!("order {code}"),
        )
    }

    /// Returns the id of the record under the cursor while the list of support cases with the same cause is shown, and
    /// otherwise the id of the open record.
    pub fn selected_record_id<'a>(&'a self, open: &'a RecordId) -> Option<&'a RecordId> {
        self.others
            .as_ref()
            .map_or(Some(open), |others| others.list.cursor()?.0.as_ref())
    }

    pub fn case_verdict(&self) -> Option<&SupportCaseVerdict> {
        Some(&self.answered.as_ref()?.triage)
    }

    pub(crate) fn case_read_time(&self) -> Option<Instant> {
        Some(self.answered.as_ref()?.read_at)
    }

    /// Recomputes the support case's verdict from the newest database reads and provider lookups.
    pub(crate) fn recompute_verdict(&mut self, data: &ConsoleData) {
        let look_up = self.look_up.result();
        self.answered = self.answered.take().map(|old| {
            Box::new(SupportCaseWithVerdict::new(
                data,
                old.id,
                old.read,
                old.read_at,
                look_up,
            ))
        });
    }

    pub(crate) fn on_support_case_loaded(
        &mut self,
        data: &ConsoleData,
        id: RecordId,
        read: Result<Option<Box<SupportCase>>, StoreError>,
        now: Now,
    ) -> UiRequests {
        let Ok(Some(read)) = read else {
            self.trouble = Some(read.err().map_or_else(
                || "the database no longer has any data about this record".into(),
                |why| why.to_string(),
            ));
            return UiRequests::none();
        };
        // Read every record of the case in full, so that they can be looked up together.
        let unread = read
            .keys_to_look_up()
            .into_iter()
            .filter(|other| *other != id && !data.records.contains_key(other));
        let out = UiRequests::none()
            .with_effects(unread.take(MAX_RECORDS_PER_SUPPORT_CASE).map(Effect::Open));
        let read_at = read.now.unwrap_or_else(|| data.database_time_for_ages(now));
        let mut read = SupportCase {
            found: vec![id.clone()],
            ..*read
        };
        if let Some(text) = &self.search.text {
            read.set_asked(text);
        }
        (self.answered, self.trouble) = (
            Some(Box::new(SupportCaseWithVerdict::new(
                data,
                id,
                read,
                read_at,
                self.look_up.result(),
            ))),
            None,
        );
        out
    }

    pub(crate) fn on_similar_cases(
        &mut self,
        cause: DoubleChargeCause,
        since: Instant,
        found: Result<Vec<AffectedPurchase>, StoreError>,
    ) {
        if let Some(others) = &mut self.others {
            others.store_search_result(cause, since, found);
        }
    }

    /// Returns the ids of the support case's records that have been read, if there are several.
    pub(crate) fn record_ids_if_case_has_several(
        &self,
        data: &ConsoleData,
    ) -> Option<Vec<RecordId>> {
        let case = &self
            .answered
            .as_ref()
            .filter(|_| self.others.is_none())?
            .case;
        let keys = case.keys_to_look_up();
        let keys = keys
            .iter()
            .filter(|id| !case.are_all_payments_of_key_offline(id));
        let read = keys
            .filter_map(|id| data.records.get(id))
            .take(MAX_RECORDS_PER_SUPPORT_CASE);
        Some(
            read.map(|record| record.detail.record.id.clone())
                .collect::<Vec<_>>(),
        )
        .filter(|all| all.len() > 1)
    }

    /// Returns the text that `y` copies: the reply for the customer, or the list of other cases.
    pub(crate) fn clipboard_text(&self, data: &ConsoleData) -> Option<String> {
        let (answered, language) = (
            self.answered.as_ref()?,
            data.setup
                .team
                .languages
                .language_at_wrapped_index(self.language),
        );
        Some(self.others.as_ref().map_or_else(
            || reply::customer_reply_text(&answered.case, &answered.triage, language),
            SimilarCaseList::clipboard_text,
        ))
    }

    pub fn dashboard_links(&self) -> Vec<&str> {
        let answered = self.answered.as_ref().filter(|_| self.others.is_none());
        answered.map_or_default(|answer| answer.case.dashboard_links())
    }

    pub(crate) fn on_command(
        &mut self,
        data: &ConsoleData,
        (id, from): (&RecordId, ScreenId),
        command: RowCommand,
        now: Now,
    ) -> Option<UiRequests> {
        match (
            command,
            self.selected_record_id(id).cloned(),
            &mut self.others,
        ) {
            (RowCommand::Move(motion), _, Some(others)) => {
                others.list.go(motion, data.rows_per_page());
            }
            (RowCommand::Move(motion), _, None) => {
                let lines = self.lines(data, id, data.size.0.saturating_sub(2), now);
                let last = max_scroll_offset(&lines, data.size);
                self.from = position_after_motion(self.from, motion, data.rows_per_page(), last);
            }
            (RowCommand::Enter, None, _) => {
                return Some(UiRequests::info_notice(
                    "This row has only a provider id, so there is no record to open.",
                    now,
                ));
            }
            (RowCommand::Enter | RowCommand::Raw, _, None) => {
                let is_on_call = data.setup.team.seat == ConsoleUserRole::OnCall;
                self.from = 0;
                self.view = match self.view {
                    View::Summary => View::Details,
                    View::Details if is_on_call => View::Raw,
                    View::Details | View::Raw => View::Summary,
                };
            }
            (RowCommand::Back, _, None) if self.view != View::Summary => {
                (self.view, self.from) = (View::Summary, 0);
            }
            (RowCommand::Next, _, None) => return Some(NavigationRequest::Neighbour(1).into()),
            (RowCommand::Previous, _, None) => {
                return Some(NavigationRequest::Neighbour(-1).into());
            }
            (RowCommand::FinishAll, _, None) => {
                let ids = self.record_ids_if_case_has_several(data);
                return Some(DialogToOpen::Group(ids.unwrap_or_else(|| vec![id.clone()])).into());
            }
            (RowCommand::Enter, Some(other), _) if other != *id => {
                return Some(UiRequests::navigate_to(ConsolePage::Purchase(other, from)));
            }
            (RowCommand::Enter | RowCommand::Back, _, Some(_)) => self.others = None,
            _ => return None,
        }
        Some(UiRequests::none())
    }

    pub(crate) fn on_ticket_command(
        &mut self,
        data: &ConsoleData,
        command: SupportCaseCommand,
        now: Now,
    ) -> UiRequests {
        let Some(answered) = &self.answered else {
            return UiRequests::show_caution_notice("There is no verdict yet.", now);
        };
        let language = data
            .setup
            .team
            .languages
            .language_at_wrapped_index(self.language);
        match (command, &self.others, answered.triage.cause) {
            (SupportCaseCommand::Facts, Some(others), _) => {
                Effect::Copy(others.clipboard_text()).into()
            }
            (SupportCaseCommand::Facts, None, _) => {
                Effect::Copy(files::on_call_message(answered, self.search.identity)).into()
            }
            (SupportCaseCommand::Export, None, _)
                if let Some(why) = self.why_no_customer_reply() =>
            {
                UiRequests::show_caution_notice(why, now)
            }
            (SupportCaseCommand::Export, Some(others), _) => {
                Effect::Export(others.to_export_sheet().export_files(now)).into()
            }
            (SupportCaseCommand::Export, None, _) => {
                Effect::Export(files::support_case_export_files(answered, language, now)).into()
            }
            (SupportCaseCommand::Refunds, others, _) => DialogToOpen::Refunds(RefundScope {
                ids: vec![answered.id.clone()],
                cause: others.as_ref().map(SimilarCaseList::cause_and_start),
            })
            .into(),
            (SupportCaseCommand::Others, before, Some(cause)) => {
                let others = SimilarCaseList::with_next_time_window(
                    before.as_ref(),
                    cause,
                    data.database_time_for_ages(now),
                );
                self.others
                    .insert(others)
                    .search_similar_cases_effect()
                    .into()
            }
            (SupportCaseCommand::Others, _, None) => UiRequests::info_notice(
                "No cause was identified, so similar cases cannot be searched for.",
                now,
            ),
            (SupportCaseCommand::Language, ..) => {
                self.language += 1;
                UiRequests::none()
            }
            (SupportCaseCommand::Confirm, None, _) if self.is_customer_in_doubt() => {
                self.search.identity = Identity::Confirmed;
                UiRequests::none()
            }
            (
                SupportCaseCommand::Confirm
                | SupportCaseCommand::Verdict
                | SupportCaseCommand::SimulateRefunds,
                ..,
            ) => UiRequests::none(),
        }
    }

    fn lines(&self, data: &ConsoleData, id: &RecordId, width: u16, now: Now) -> Vec<Line> {
        let content = Content {
            data,
            page: self,
            id,
            width: width.into(),
            now,
        };
        content.lines()
    }

    pub fn draw(
        &self,
        data: &ConsoleData,
        id: &RecordId,
        canvas: &mut Canvas<'_>,
        area: Rect,
        now: Now,
    ) {
        if let Some(others) = &self.others {
            return others.draw_case_list(data, canvas, area);
        }
        let area = match data.setup.team.seat {
            ConsoleUserRole::OnCall => Panel::new("Purchase").draw_for_rows(canvas, area),
            // Support may select the reply with the mouse, which would copy a frame too.
            ConsoleUserRole::Support => inset_horizontally(area),
        };
        let lines = self.lines(data, id, area.width, now);
        draw_scrolled_lines(canvas, area, &lines, self.from);
    }
}
