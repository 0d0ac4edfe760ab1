//! Tab 7, Ticket: a search box for whatever the customer provided, and the matching records.

use std::collections::{BTreeMap, BTreeSet};

use monitor::store_error::StoreError;
use ratatui::layout::Rect;

use crate::data::ConsoleData;
use crate::effect::{Effect, SearchSequenceNumber, SupportScreenRequest};
use crate::keys::keymap::RowCommand;
use crate::list::{Cursor, KeepRowsInPlace, ListState};
use crate::navigation::{ConsolePage, ScreenId};
use crate::requests::{DialogToOpen, UiRequests};
use crate::tab::{Screen, ScreenInfo};
use crate::ui::widgets::panel::Panel;
use crate::ui::widgets::rows::{self, data_unavailable_line, draw_screen_summary};
use crate::ui::widgets::table::Column;
use crate::ui::{Canvas, Line, StyleRole};
use payments::ids::RecordId;
use payments::text::wide::wrap_to_width;
use payments::time::Instant;
use payments::time::Now;
use triage::candidates::{MAX_SEARCH_CANDIDATES, PaymentSearchMatch};
use triage::search_term::{SearchTermQueue, unused_terms_message};

/// The maximum number of rows of typed text that the search box shows, counted from the end.
const MAX_SEARCH_BOX_ROWS: usize = 4;

const TICKET_SCREEN_INFO: ScreenInfo = ScreenInfo {
    id: ScreenId::SUPPORT_TICKET,
    title: "Ticket",
    word: "ticket",
    says: "Ticket: whether a customer was charged twice, and what to reply",
    queries: &["get_find", "get_find_paid", "get_names", "get_case"],
};

/// The state of the payment search on the Ticket tab.
#[derive(Debug, Clone, Default)]
enum SearchProgress {
    #[default]
    Nothing,
    /// The search is still running for further terms. This holds the matches that were found so far.
    Asked(Vec<PaymentSearchMatch>),
    Found(Vec<PaymentSearchMatch>),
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
    list: ListState<RecordId>,
    /// The idempotency records that earlier searches matched only weakly, each with the reason. They are kept because
    /// the operator can navigate back to the pages of those records.
    earlier_weak: BTreeMap<RecordId, &'static str>,
}

/// The details of the ticket search that found the open record, such as the search text and any doubt about the match.
#[derive(Debug, Clone, Default)]
pub struct SearchMatchDetails {
    pub text: Option<String>,
    /// The reason why the search match is uncertain, so that the record may be another customer's.
    pub weakness: Option<&'static str>,
    /// A sentence about the search terms that were not used.
    pub unused: Option<String>,
}

impl TicketScreenState {
    /// Describes how a search found a record. The description is empty if no search found the record.
    pub fn search_match_details(&self, id: &RecordId) -> SearchMatchDetails {
        let own = self.search_results().iter().filter(|one| one.id == *id);
        // The strongest of its matches counts.
        match own.map(|one| one.weak_match_reason(&self.asked)).min() {
            Some(weakness) => SearchMatchDetails {
                text: Some(self.asked.clone()),
                weakness,
                unused: unused_terms_message(self.terms.unused_terms()),
            },
            None => SearchMatchDetails {
                weakness: self.earlier_weak.get(id).copied(),
                ..SearchMatchDetails::default()
            },
        }
    }

    fn search_results(&self) -> &[PaymentSearchMatch] {
        if let SearchProgress::Found(found) = &self.finding {
            found
        } else {
            &[]
        }
    }

    pub(crate) fn start_search(&mut self, text: &str, at: Instant) -> UiRequests {
        let (search_number, terms) = (
            SearchSequenceNumber(self.search_number.0.saturating_add(1)),
            SearchTermQueue::from_text(text, at),
        );
        let mut earlier_weak = std::mem::take(&mut self.earlier_weak);
        for one in self.search_results() {
            match self.search_match_details(&one.id).weakness {
                Some(weakness) => earlier_weak.insert(one.id.clone(), weakness),
                None => earlier_weak.remove(&one.id),
            };
        }
        *self = Self {
            earlier_weak,
            asked: text.to_owned(),
            search_number,
            terms,
            ..Self::default()
        };
        self.continue_search(Vec::new())
    }

    pub(crate) fn on_search_result(
        &mut self,
        search_number: SearchSequenceNumber,
        found: Result<Vec<PaymentSearchMatch>, StoreError>,
    ) -> UiRequests {
        match (&self.finding, found) {
            _ if search_number != self.search_number => {}
            (SearchProgress::Asked(before), Ok(found)) => {
                let all = [
                    before.clone(),
                    self.terms.filter_and_flag_uncertain_matches(found),
                ]
                .concat();
                return self.continue_search(all);
            }
            (SearchProgress::Asked(before), Err(StoreError::TimedOut { .. }))
                if self.terms.skip_after_timeout() =>
            {
                return self.continue_search(before.clone());
            }
            (_, Err(why)) => self.finding = SearchProgress::Failed(why.to_string()),
            (_, Ok(_)) => {}
        }
        UiRequests::none()
    }

    /// Searches for the next search term, or shows the results if the search is over.
    fn continue_search(&mut self, found: Vec<PaymentSearchMatch>) -> UiRequests {
        if let Some(term) = self.terms.next(found.len()) {
            self.finding = SearchProgress::Asked(found);
            return Effect::Ticket(SupportScreenRequest::Find(self.search_number, term)).into();
        }
        if let Some(gap) = self
            .terms
            .incomplete_search_warning()
            .filter(|_| found.is_empty())
        {
            self.finding = SearchProgress::Failed(gap);
            return UiRequests::none();
        }
        let mut seen = BTreeSet::new();
        self.list.sync_rows(
            found
                .iter()
                .map(|one| &one.id)
                .filter(|id| seen.insert(*id))
                .cloned()
                .collect(),
            KeepRowsInPlace::No,
        );
        let out = record_to_open_directly(&found, &self.asked)
            .map_or_else(UiRequests::none, |id| {
                UiRequests::navigate_to(ConsolePage::Purchase(id.clone(), TICKET_SCREEN_INFO.id))
            });
        self.finding = SearchProgress::Found(found);
        out
    }
}

/// Returns the search result to open directly, if the match is not weak and all results belong to one order of one
/// scope.
pub(crate) fn record_to_open_directly<'a>(
    candidates: &'a [PaymentSearchMatch],
    asked: &str,
) -> Option<&'a RecordId> {
    let first = candidates.first().filter(|one| {
        one.weak_match_reason(asked).is_none() && candidates.len() < MAX_SEARCH_CANDIDATES
    })?;
    let same = |one: &PaymentSearchMatch| {
        one.id == first.id
            || (one.id.scope == first.id.scope && one.order.is_some() && one.order == first.order)
    };
    candidates.iter().all(same).then_some(&first.id)
}

/// A function that returns the text of a search result's cell. A column is left out if no result has a value for it.
type SearchResultCellFormatter = fn(&PaymentSearchMatch) -> Option<String>;

const SEARCH_RESULT_COLUMNS: [(Column, SearchResultCellFormatter); 8] = [
    (Column::for_ids("ORDER", 8, 0).with_max_width(24), |one| {
        one.order_number().map(ToString::to_string)
    }),
    (
        Column::for_text("CUSTOMER", 14, 1).with_max_width(32),
        |one| one.names.customer_email_or_id().map(str::to_owned),
    ),
    (
        Column::for_numbers("AMOUNT", 12, 0).with_max_width(18),
        |one| {
            let money = one.money.as_ref().map(ToString::to_string);
            money.or_else(|| Some("NOT KNOWN".to_owned()))
        },
    ),
    (Column::for_text("WHEN (UTC)", 17, 0), |one| {
        Some(one.at?.format("%Y-%m-%d %H:%MZ").to_string())
    }),
    (
        Column::for_text("MATCHED", 14, 2).with_max_width(30),
        |one| Some(one.field.to_string()),
    ),
    (Column::for_ids("SCOPE", 8, 0).with_max_width(18), |one| {
        one.has_idempotency_record()
            .then(|| one.id.scope.to_string())
    }),
    (Column::for_ids("KEY", 10, 3).with_max_width(24), |one| {
        one.has_idempotency_record().then(|| one.id.key.to_string())
    }),
    (Column::for_ids("PAYMENT", 8, 4).with_max_width(20), |one| {
        let payment = one.payment.as_ref().map(ToString::to_string);
        payment.filter(|_| one.names.order_code.is_none())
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
            Line::plain(" Type or paste an order number, an e-mail address, or the whole message."),
        ];
        // The results need the room.
        if !self.search_results().is_empty() {
            lines.clear();
        }
        lines.extend(search_box_lines(self, area.width.saturating_sub(4), canvas));
        match &self.finding {
            SearchProgress::Nothing => {}
            SearchProgress::Asked(_) => lines.push(Line::new(StyleRole::Info, " i searching…")),
            SearchProgress::Failed(why) => {
                lines.push(data_unavailable_line("which payment this is", why));
            }
            SearchProgress::Found(found) if found.is_empty() => {
                lines.push(data_unavailable_line(
                    "which payment this is",
                    "nothing matches. Ask the customer for the order number or the text on the \
                 bank statement. An amount without a date is searched for in the last week \
                 only.",
                ));
                lines.push(Line::plain(
                    "   The customer may still have been charged, so do not promise anything.",
                ));
                let warnings = data
                    .snapshot()
                    .into_iter()
                    .flat_map(|snapshot| &snapshot.warnings);
                lines.extend(
                    warnings.map(|warning| {
                        Line::new(StyleRole::Unknown, format!(" ? {}", warning.what))
                    }),
                );
            }
            SearchProgress::Found(found) => {
                let many = self.list.row_order().len();
                let matches = if many == 1 {
                    "payment matches"
                } else {
                    "payments match"
                };
                let at_least = if found.len() >= MAX_SEARCH_CANDIDATES {
                    "At least "
                } else {
                    ""
                };
                lines.push(
                    Line::plain(format!(
                        " {at_least}{many} {matches}. Select the customer's, then press "
                    ))
                    .append_styled(StyleRole::Key, "Enter")
                    .append_plain("."),
                );
                let weaknesses: BTreeSet<&str> = found
                    .iter()
                    .filter_map(|one| one.weak_match_reason(&self.asked))
                    .collect();
                lines.extend(weaknesses.into_iter().map(weak_match_warning));
                lines.extend(
                    unused_terms_message(self.terms.unused_terms())
                        .map(|sentence| Line::new(StyleRole::Caution, format!(" ! {sentence}"))),
                );
                lines.extend(several_scopes_warning(found));
            }
        }
        let found = self.search_results();
        if found.is_empty() {
            return Panel::new("Search").draw_text(canvas, area, &lines);
        }
        let rest = draw_screen_summary(canvas, area, &Panel::new("Search"), &lines);
        let rest = Panel::new("Matches").draw_for_rows(canvas, rest);
        let (columns, texts): (Vec<Column>, Vec<SearchResultCellFormatter>) = SEARCH_RESULT_COLUMNS
            .into_iter()
            .filter(|(_, text)| found.iter().any(|one| text(one).is_some()))
            .unzip();
        let cells = |id: &RecordId| {
            let candidate = found.iter().find(|candidate| candidate.id == *id)?;
            let cells = texts
                .iter()
                .map(|text| rows::span_or_placeholder(text(candidate), "-"));
            Some(
                [rows::styled_span(StyleRole::Normal, "")]
                    .into_iter()
                    .chain(cells)
                    .collect(),
            )
        };
        let list = (self.list.row_order(), self.list.cursor_index());
        rows::draw_list_rows(canvas, rest, &columns, list, cells);
    }
}

/// Builds the warning that is shown for a weak match, both in the result list and on the match's answer page.
pub(super) fn weak_match_warning(weakness: &str) -> Line {
    Line::new(StyleRole::Caution, format!(" ! {weakness}: "))
        .append_plain("this may be another customer.")
}

/// Warns if the search results span several scopes (tenants), because two clients may use the same order id.
fn several_scopes_warning(found: &[PaymentSearchMatch]) -> Option<Line> {
    let mut scopes: Vec<&str> = found
        .iter()
        .map(|candidate| candidate.id.scope.as_str())
        .collect();
    scopes.sort_unstable();
    scopes.dedup();
    (scopes.len() > 1).then(|| {
        Line::new(
            StyleRole::Caution,
            format!(" ! The results are from {} scopes: ", scopes.len()),
        )
        .append_plain(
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

#[cfg(test)]
mod tests {
    use payments::names::PaymentDisplayInfo;
    use triage::candidates::SearchMatchKind;

    use super::*;

    #[test]
    fn an_email_address_with_one_match_opens_its_answer() {
        let found = |key: &str, why: &str| PaymentSearchMatch {
            id: RecordId::new("payment", key),
            order: None,
            payment: None,
            field: why.parse().unwrap(),
            money: None,
            at: None,
            matched: SearchMatchKind::Hint,
            names: PaymentDisplayInfo::default(),
        };
        let opens =
            |all: &[PaymentSearchMatch]| record_to_open_directly(all, "ida@example.org").is_some();
        assert!(opens(&[found("1", "e-mail")]));
        assert!(!opens(&[found("1", "e-mail"), found("2", "e-mail")]));
        assert!(!opens(&[found("1", "last four digits")]));
    }
}
