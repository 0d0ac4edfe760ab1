//! Tab 7, Ticket: a search box for whatever the customer provided, and the matching records.

use std::collections::{BTreeMap, BTreeSet};

use monitor::store_error::StoreError;
use ratatui::layout::Rect;

use crate::data::ConsoleData;
use crate::effect::{Effect, SearchSequenceNumber, SupportScreenRequest};
use crate::list::{Cursor, KeepRowsInPlace, ListState};
use crate::navigation::{ConsolePage, ScreenId};
use crate::requests::{DialogToOpen, UiRequests};
use crate::tab::{Screen, ScreenInfo};
use crate::ui::widgets::panel::Panel;
use crate::ui::widgets::rows::{self, data_unavailable_line, draw_screen_summary};
use crate::ui::widgets::table::Column;
use crate::ui::{Canvas, Line, StyleRole};
use controls::keymap::RowCommand;
use payments::ids::RecordId;
use payments::time::Instant;
use payments::time::Now;
use safetext::wide::wrap_to_width;
use triage::candidates::{MAX_SEARCH_CANDIDATES, MatchDoubt};
use triage::matched_order::MatchedOrder;
use triage::search_result::{SearchRemark, SearchResult};
use triage::search_term::{SearchTermQueue, unused_terms_message};

/// The maximum number of rows of typed text that the search box shows, counted from the end.
const MAX_SEARCH_BOX_ROWS: usize = 4;

const TICKET_SCREEN_INFO: ScreenInfo = ScreenInfo {
    id: ScreenId::SUPPORT_TICKET,
    title: "Ticket",
    word: "ticket",
    says: "Ticket: whether a customer was charged twice, and what to reply",
    queries: &[
        "get_find",
        "get_find_paid",
        "get_find_order",
        "get_names",
        "get_case",
    ],
};

/// The state of the payment search on the Ticket tab.
#[derive(Debug, Clone, Default)]
enum SearchProgress {
    #[default]
    Nothing,
    /// The search is still running for further terms. This holds the matches that were found so far.
    Asked(SearchResult),
    Found(SearchResult),
    Failed(String),
}

#[derive(Debug, Clone, Default)]
pub struct TicketScreenState {
    /// The text of the search box with its cursor, while somebody types.
    pub typed: Option<String>,
    /// The search text, as it was typed.
    pub asked: String,
    search_number: SearchSequenceNumber,
    finding: SearchProgress,
    /// The words of the search text that have not been tried yet. Any of them may be an id.
    terms: SearchTermQueue,
    /// The orders that the finished search has found, the best first.
    orders: Vec<MatchedOrder>,
    list: ListState<RecordId>,
    /// The idempotency records that earlier searches matched only weakly, each with the reason. They are kept because
    /// the operator can navigate back to the pages of those records.
    earlier_weak: BTreeMap<RecordId, MatchDoubt>,
}

/// Whether the open purchase is the one that the customer asks about.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Identity {
    #[default]
    Certain,
    InDoubt(MatchDoubt),
    /// The match was inexact, and the user has confirmed it.
    Confirmed,
}

/// The details of the ticket search that found the open record, such as the search text and any doubt about the match.
#[derive(Debug, Clone, Default)]
pub struct SearchMatchDetails {
    pub text: Option<String>,
    pub identity: Identity,
    /// Sentences about the terms that were not used, and about what else the customer may mean.
    pub warnings: Vec<String>,
}

impl TicketScreenState {
    /// Describes how a search found a record. The description is empty if no search found the record.
    pub fn search_match_details(&self, id: &RecordId) -> SearchMatchDetails {
        let identity =
            |doubt: Option<MatchDoubt>| doubt.map_or(Identity::Certain, Identity::InDoubt);
        let Some(order) = self.order(id) else {
            return SearchMatchDetails {
                identity: identity(self.earlier_weak.get(id).copied()),
                ..SearchMatchDetails::default()
            };
        };
        let mut remarks = self.remarks();
        remarks.retain(SearchRemark::is_about_customer);
        let mut warnings = self.warnings(&remarks);
        if order.best.has_other_address_than(&self.asked) {
            warnings.push(
                "The provider has this address for the payment. The order has another one."
                    .to_owned(),
            );
        }
        SearchMatchDetails {
            text: Some(self.asked.clone()),
            identity: identity(order.doubt),
            warnings,
        }
    }

    fn order(&self, id: &RecordId) -> Option<&MatchedOrder> {
        self.orders.iter().find(|order| order.best.id == *id)
    }

    fn remarks(&self) -> Vec<SearchRemark> {
        if let SearchProgress::Found(result) = &self.finding {
            result.remarks()
        } else {
            Vec::new()
        }
    }

    fn warnings(&self, remarks: &[SearchRemark]) -> Vec<String> {
        let remarks = remarks.iter().map(ToString::to_string);
        let mut unused = self.terms.unused_terms().to_vec();
        // The digits of the order's own number would read like a sign that this is the wrong order.
        if let [only] = self.orders.as_slice()
            && let Some(number) = only.best.order_number()
        {
            unused.retain(|term| {
                let prefix = number.as_str().strip_suffix(term.trim_start_matches('#'));
                prefix.is_none_or(|prefix| prefix.ends_with(|c: char| c.is_ascii_digit()))
            });
        }
        remarks.chain(unused_terms_message(&unused)).collect()
    }

    pub(crate) fn start_search(&mut self, text: &str, at: Instant) -> UiRequests {
        let mut earlier_weak = std::mem::take(&mut self.earlier_weak);
        for order in &self.orders {
            match order.doubt {
                Some(doubt) => earlier_weak.insert(order.best.id.clone(), doubt),
                None => earlier_weak.remove(&order.best.id),
            };
        }
        *self = Self {
            earlier_weak,
            asked: text.to_owned(),
            search_number: SearchSequenceNumber(self.search_number.0.saturating_add(1)),
            terms: SearchTermQueue::from_text(text, at),
            ..Self::default()
        };
        self.continue_search(SearchResult::default())
    }

    pub(crate) fn on_search_result(
        &mut self,
        search_number: SearchSequenceNumber,
        found: Result<SearchResult, StoreError>,
    ) -> UiRequests {
        let SearchProgress::Asked(before) = &self.finding else {
            return UiRequests::none();
        };
        if search_number != self.search_number {
            return UiRequests::none();
        }
        let mut all = before.clone();
        match found {
            Ok(mut found) => {
                found.matches = self.terms.filter_and_flag_uncertain_matches(found.matches);
                all.add(found);
            }
            Err(StoreError::TimedOut { .. }) if self.terms.skip_after_timeout() => {}
            Err(why) => {
                self.finding = SearchProgress::Failed(why.to_string());
                return UiRequests::none();
            }
        }
        self.continue_search(all)
    }

    /// Searches for the next search term, or shows the results if the search is over.
    fn continue_search(&mut self, found: SearchResult) -> UiRequests {
        if let Some(term) = self.terms.next(found.matches.len()) {
            self.finding = SearchProgress::Asked(found);
            return Effect::Ticket(SupportScreenRequest::Find(self.search_number, term)).into();
        }
        if found.matches.is_empty()
            && let Some(gap) = self.terms.incomplete_search_warning()
        {
            self.finding = SearchProgress::Failed(gap);
            return UiRequests::none();
        }
        self.orders = MatchedOrder::group(&found.matches, &self.asked);
        self.finding = SearchProgress::Found(found);
        let ids = self.orders.iter().map(|order| order.best.id.clone());
        self.list.sync_rows(ids.collect(), KeepRowsInPlace::No);
        MatchedOrder::only_exact(&self.orders).map_or_else(UiRequests::none, |only| {
            UiRequests::navigate_to(ConsolePage::Purchase(
                only.best.id.clone(),
                TICKET_SCREEN_INFO.id,
            ))
        })
    }

    /// Says what is missing when no payment matches, and what to do about it.
    fn no_match_lines(&self, data: &ConsoleData) -> Vec<Line> {
        let remarks = self.remarks();
        let next = if remarks.iter().any(SearchRemark::is_about_customer) {
            "ask the customer for the date and amount on their statement, and pass those and the \
             warning above on to payments on-call."
        } else if self.asked.contains('@') {
            "ask the customer for the order number, the address with which they ordered, or the \
             date and amount on their statement."
        } else {
            "search for the sender's e-mail address, or ask for the order number. An amount \
             without a date is searched for in the last week only."
        };
        let mut lines = vec![
            Line::empty(),
            data_unavailable_line("which payment this is", "no payment matches."),
        ];
        lines.extend(remarks.iter().map(warning_line));
        let warnings = data
            .snapshot()
            .into_iter()
            .flat_map(|snapshot| &snapshot.warnings);
        lines.extend(
            warnings.map(|warning| Line::new(StyleRole::Unknown, format!(" ? {}", warning.what))),
        );
        lines.extend([
            Line::plain("   The customer may still have been charged, so do not promise anything."),
            Line::empty(),
            Line::new(StyleRole::Heading, "   Next  ").append_plain(next),
        ]);
        lines
    }

    /// Says how many orders match, and why they may be somebody else's.
    fn match_lines(&self, result: &SearchResult) -> Vec<Line> {
        let at_least = if result.matches.len() >= MAX_SEARCH_CANDIDATES {
            "At least "
        } else {
            ""
        };
        let count = match self.orders.len() {
            1 => format!(" {at_least}1 order matches. To see it, press "),
            many => format!(" {at_least}{many} orders match. Select the customer's, then press "),
        };
        let mut lines = vec![
            Line::plain(count)
                .append_styled(StyleRole::Key, "Enter")
                .append_plain("."),
        ];
        let doubts: BTreeSet<MatchDoubt> =
            self.orders.iter().filter_map(|order| order.doubt).collect();
        lines.extend(doubts.iter().map(warning_line));
        lines.extend(self.warnings(&result.remarks()).iter().map(warning_line));
        lines.extend(several_scopes_warning(&self.orders));
        lines
    }

    fn draw_matches(&self, canvas: &mut Canvas<'_>, area: Rect) {
        let area = Panel::new("Matches").draw_for_rows(canvas, area);
        let (columns, texts): (Vec<Column>, Vec<CellText>) = MATCH_COLUMNS
            .into_iter()
            .filter(|(_, text)| self.orders.iter().any(|order| text(order).is_some()))
            .unzip();
        let cells = |id: &RecordId| {
            let order = self.order(id)?;
            let sign = if order.doubt.is_some() { "?" } else { "" };
            let cells = texts
                .iter()
                .map(|text| rows::span_or_placeholder(text(order), "-"));
            Some(
                [rows::styled_span(StyleRole::Unknown, sign)]
                    .into_iter()
                    .chain(cells)
                    .collect(),
            )
        };
        let list = (self.list.row_order(), self.list.cursor_index());
        rows::draw_list_rows(canvas, area, &columns, list, cells);
    }
}

/// Returns the text of an order's cell. A column is left out if no order has a value for it.
type CellText = fn(&MatchedOrder) -> Option<String>;

const MATCH_COLUMNS: [(Column, CellText); 7] = [
    (Column::for_ids("ORDER", 7, 0).with_max_width(24), |order| {
        let number = order.best.order_number().map(ToString::to_string);
        number.or_else(|| Some(order.best.id.key.to_string()))
    }),
    (
        Column::for_text("CUSTOMER", 12, 1).with_max_width(32),
        |order| order.best.names.customer_email_or_id().map(str::to_owned),
    ),
    (
        Column::for_numbers("AMOUNT", 10, 0).with_max_width(18),
        |order| {
            let money = order.best.money.as_ref().map(ToString::to_string);
            money.or_else(|| Some("NOT KNOWN".to_owned()))
        },
    ),
    (Column::for_text("WHEN (UTC)", 16, 0), |order| {
        Some(order.best.at?.format("%Y-%m-%d %H:%M").to_string())
    }),
    (
        Column::for_text("STATUS", 7, 0).with_max_width(24),
        MatchedOrder::status,
    ),
    (
        Column::for_text("FOUND BY", 14, 2).with_max_width(30),
        |order| Some(order.best.field.to_string()),
    ),
    (Column::for_ids("SCOPE", 7, 0).with_max_width(18), |order| {
        let has_scope = order.best.has_idempotency_record() && !order.best.is_charge_without_row();
        has_scope.then(|| order.best.id.scope.to_string())
    }),
];

impl Screen for TicketScreenState {
    fn name(&self) -> ScreenInfo {
        TICKET_SCREEN_INFO
    }

    fn cursor(&mut self) -> Option<&mut dyn Cursor> {
        Some(&mut self.list)
    }

    fn target(&self, _: &ConsoleData) -> Option<RecordId> {
        self.list.cursor().cloned()
    }

    fn on_command(
        &mut self,
        data: &ConsoleData,
        command: RowCommand,
        _: Now,
    ) -> Option<UiRequests> {
        let opened = self.target(data).map_or_else(
            || DialogToOpen::FindBox.into(),
            |id| UiRequests::navigate_to(ConsolePage::Purchase(id, TICKET_SCREEN_INFO.id)),
        );
        (command == RowCommand::Enter).then_some(opened)
    }

    fn view(&self, data: &ConsoleData, canvas: &mut Canvas<'_>, area: Rect, _: Now) {
        let mut lines = vec![
            Line::new(
                StyleRole::Heading,
                " Was this customer charged twice, and what should I reply?",
            ),
            Line::plain(
                " Type or paste an order number, an address, or the message and its sender.",
            ),
        ];
        // The results need the room.
        if !self.orders.is_empty() {
            lines.clear();
        }
        lines.extend(search_box_lines(self, area.width.saturating_sub(4), canvas));
        match &self.finding {
            SearchProgress::Nothing => {}
            SearchProgress::Asked(_) => lines.push(Line::new(StyleRole::Info, " i searching…")),
            SearchProgress::Failed(why) => {
                lines.push(data_unavailable_line("which payment this is", why));
            }
            SearchProgress::Found(_) if self.orders.is_empty() => {
                lines.extend(self.no_match_lines(data));
            }
            SearchProgress::Found(result) => {
                lines.extend(self.match_lines(result));
                let rest = draw_screen_summary(canvas, area, &Panel::new("Search"), &lines);
                return self.draw_matches(canvas, rest);
            }
        }
        Panel::new("Search").draw_text(canvas, area, &lines);
    }
}

/// Builds the line of a warning about a search, for the list of matches and for the page of one.
fn warning_line(warning: impl std::fmt::Display) -> Line {
    Line::new(StyleRole::Caution, format!(" ! {warning}"))
}

/// Warns if the search results span several scopes (tenants), because two clients may use the same order id.
fn several_scopes_warning(orders: &[MatchedOrder]) -> Option<Line> {
    let with_record = (orders.iter().map(|order| &order.best))
        .filter(|found| found.has_idempotency_record() && !found.is_charge_without_row());
    let scopes: BTreeSet<&str> = with_record.map(|found| found.id.scope.as_str()).collect();
    (scopes.len() > 1).then(|| {
        warning_line(format!("The results are from {} scopes: ", scopes.len())).append_plain(
            "the same order or key in another scope belongs to another client and customer.",
        )
    })
}

fn search_box_lines(
    TicketScreenState { typed, asked, .. }: &TicketScreenState,
    width: u16,
    canvas: &Canvas<'_>,
) -> Vec<Line> {
    let Some(typed) = typed else {
        let shown = if asked.is_empty() {
            "(nothing yet)"
        } else {
            asked.as_str()
        };
        let mut shown = wrap_to_width(
            shown,
            usize::from(width.saturating_sub(12)).max(10),
            canvas.charset(),
        );
        if shown.len() > 2 {
            shown.truncate(2);
            shown.push(canvas.appearance().glyphs.cut.to_owned());
        }
        return search_box_lines_with_label(shown, StyleRole::Dim);
    };
    let mut rows = wrap_to_width(
        typed,
        usize::from(width.saturating_sub(12)).max(10),
        canvas.charset(),
    );
    let hidden = rows.len().saturating_sub(MAX_SEARCH_BOX_ROWS);
    let mut lines = search_box_lines_with_label(rows.split_off(hidden), StyleRole::Field);
    lines.push(
        Line::plain("       ")
            .append_styled(StyleRole::Key, "Enter")
            .append_plain(" searches    ")
            .append_styled(StyleRole::Key, "Esc")
            .append_plain(" leaves the box"),
    );
    lines
}

fn search_box_lines_with_label(rows: Vec<String>, role: StyleRole) -> Vec<Line> {
    let label = |nth: usize| if nth == 0 { " FIND  " } else { "       " };
    rows.into_iter()
        .enumerate()
        .map(|(nth, row)| Line::new(StyleRole::Heading, label(nth)).append_styled(role, row))
        .collect()
}
