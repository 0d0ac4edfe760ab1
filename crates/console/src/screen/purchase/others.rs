//! The "who else" list: other cases with the same cause within a time window, and the money at
//! risk.

use std::collections::HashSet;

use ratatui::layout::Rect;

use crate::data::ConsoleData;
use crate::data::team::ConsoleUserRole;
use crate::effect::{Effect, SupportScreenRequest};
use crate::list::{KeepRowsInPlace, ListState};
use crate::sheet::{ExportSheet, amount_and_currency_cells, cell_text_or_empty};
use crate::ui::widgets::panel::Panel;
use crate::ui::widgets::rows::{self, data_unavailable_line, draw_screen_summary};
use crate::ui::widgets::table::Column;
use crate::ui::{Canvas, Line, Span, StyleRole};
use monitor::store_error::StoreError;
use payments::cause::DoubleChargeCause;
use payments::ids::{OrderId, ProviderRef, RecordId};
use payments::money::Totals;
use payments::time::{Instant, Seconds, format_timestamp};
use safetext::mask::SensitiveDataMasker;
use safetext::safe_truncated_text;
use triage::others::{AffectedPurchase, MAX_AFFECTED_PURCHASES};

/// The time windows that the list of similar support cases alternates between.
const SIMILAR_CASE_TIME_WINDOWS: [(Seconds, &str); 2] = [
    (Seconds(86_400), "24 hours"),
    (Seconds(7 * 86_400), "7 days"),
];

/// The list of other support cases with the same cause, and its loading state.
#[derive(Debug, Clone)]
pub struct SimilarCaseList {
    cause: DoubleChargeCause,
    /// The two time windows in which similar cases can be listed, each with its label. The window that is currently
    /// shown comes first.
    windows: [(Seconds, &'static str); 2],
    since: Instant,
    found: Option<Result<Vec<AffectedPurchase>, String>>,
    /// The rows of the listed cases, and the cursor.
    pub list: ListState<SimilarCaseId>,
}

/// Identifies a row in the list of similar support cases by its record, order and provider id.
pub type SimilarCaseId = (Option<RecordId>, Option<OrderId>, Option<ProviderRef>);

fn similar_case_id(other: &AffectedPurchase) -> SimilarCaseId {
    (
        other.id.clone(),
        other.order.clone(),
        other.provider_ref.clone(),
    )
}

impl SimilarCaseList {
    /// Creates the list of support cases that have this cause. If `before` holds the previous list, the new list
    /// switches to the other of the two time windows.
    pub fn with_next_time_window(
        before: Option<&Self>,
        cause: DoubleChargeCause,
        at: Instant,
    ) -> Self {
        let windows = before.map_or(SIMILAR_CASE_TIME_WINDOWS, |before| {
            [before.windows[1], before.windows[0]]
        });
        Self {
            cause,
            windows,
            since: windows[0].0.before(at),
            found: None,
            list: ListState::default(),
        }
    }

    pub fn search_similar_cases_effect(&self) -> Effect {
        Effect::Ticket(SupportScreenRequest::Others(self.cause, self.since))
    }

    pub fn cause_and_start(&self) -> (DoubleChargeCause, Instant) {
        (self.cause, self.since)
    }

    /// Stores the affected purchases that a search found, unless the list has since switched to another cause or start
    /// time.
    pub fn store_search_result(
        &mut self,
        cause: DoubleChargeCause,
        since: Instant,
        found: Result<Vec<AffectedPurchase>, StoreError>,
    ) {
        if (cause, since) != (self.cause, self.since) {
            return;
        }
        if let Ok(found) = &found {
            let mut seen = HashSet::new();
            let ids = found
                .iter()
                .map(similar_case_id)
                .filter(|id| seen.insert(id.clone()))
                .collect();
            self.list.sync_rows(ids, KeepRowsInPlace::No);
        }
        self.found = Some(found.map_err(|why| why.to_string()));
    }

    fn loaded_cases(&self) -> &[AffectedPurchase] {
        match &self.found {
            Some(Ok(found)) => found,
            Some(Err(_)) | None => &[],
        }
    }

    fn total_at_risk(&self) -> Totals {
        self.loaded_cases()
            .iter()
            .filter_map(|other| other.at_risk.clone())
            .collect()
    }

    /// Returns the list of similar support cases as text, for copying.
    pub fn clipboard_text(&self) -> String {
        let head = format!(
            "{}: {} in the last {}. At risk: {}",
            self.cause.description(),
            self.case_count_text(),
            self.windows[0].1,
            self.amount_at_risk_text()
        );
        let mut masks = SensitiveDataMasker::default();
        let rows = self.loaded_cases().iter().map(|other| {
            let order = other.order.as_ref().map_or("-", |order| order.as_str());
            let money = other
                .at_risk
                .as_ref()
                .map_or_else(|| "not known".to_owned(), ToString::to_string);
            let row = format!(
                "{} {} {order} {money} {}",
                format_timestamp(other.at),
                case_display_name(other),
                other.what
            );
            safe_truncated_text(&masks.mask_personal_data_in_id(&row)).into_owned()
        });
        std::iter::once(head)
            .chain(rows)
            .collect::<Vec<_>>()
            .join("\n")
    }

    pub fn to_export_sheet(&self) -> ExportSheet {
        let row = |other: AffectedPurchase| {
            let (scope, key) = other.id.map(|id| (id.scope, id.key)).unzip();
            let ids = [
                cell_text_or_empty(scope),
                cell_text_or_empty(key),
                cell_text_or_empty(other.order),
                cell_text_or_empty(other.provider_ref),
                format_timestamp(other.at),
            ];
            ids.into_iter()
                .chain(amount_and_currency_cells(other.at_risk))
                .chain([other.what])
                .collect()
        };
        ExportSheet::new(
            "others",
            "scope,key,order,provider_ref,at,amount,currency,what",
            self.loaded_cases().iter().cloned().map(row),
        )
    }

    /// Formats the number of listed cases.
    fn case_count_text(&self) -> String {
        match self.loaded_cases().len() {
            MAX_AFFECTED_PURCHASES.. => format!("{MAX_AFFECTED_PURCHASES} or more"),
            fewer => fewer.to_string(),
        }
    }

    fn amount_at_risk_text(&self) -> String {
        let sum = self.total_at_risk();
        let unpriced = self
            .loaded_cases()
            .iter()
            .filter(|other| other.at_risk.is_none())
            .count();
        let least = if self.loaded_cases().len() >= MAX_AFFECTED_PURCHASES {
            "at least "
        } else {
            ""
        };
        let sum = if sum.is_empty() {
            "no known amount".to_owned()
        } else {
            format!("{least}{sum}")
        };
        if unpriced == 0 {
            sum
        } else {
            format!("{sum}, and {unpriced} whose amount is NOT KNOWN")
        }
    }

    pub fn draw_case_list(&self, data: &ConsoleData, canvas: &mut Canvas<'_>, area: Rect) {
        let mut lines = vec![
            Line::new(StyleRole::Heading, " WHO ELSE?  ")
                .append_plain(format!("{}.", self.cause.description())),
        ];
        match &self.found {
            None => lines.push(Line::new(StyleRole::Info, " i searching…")),
            Some(Err(why)) => lines.push(data_unavailable_line("who else is affected", why)),
            Some(Ok(_)) => lines.push(
                Line::plain(format!(
                    " {} in the last {}. At risk: ",
                    self.case_count_text(),
                    self.windows[0].1
                ))
                .append_styled(
                    StyleRole::Heading,
                    format!("{}.", self.amount_at_risk_text()),
                ),
            ),
        }
        let mut keys = vec![("w", self.windows[1].1), ("Enter", "open"), ("Esc", "back")];
        if data.setup.team.seat == ConsoleUserRole::OnCall {
            keys.extend([("e", "export"), ("E", "refund list")]);
        }
        lines.push(
            keys.into_iter()
                .fold(Line::plain(" "), |line, (key, does)| {
                    line.append_styled(StyleRole::Key, key)
                        .append_plain(format!(" {does}   "))
                }),
        );
        let rest = draw_screen_summary(canvas, area, &Panel::new("Who else"), &lines);
        let rest = Panel::new("Purchases").draw_for_rows(canvas, rest);
        if self.loaded_cases().is_empty() {
            return;
        }
        let is_shown = |(_, cell): &(Column, CellBuilder)| {
            self.loaded_cases().iter().any(|one| cell(one).is_some())
        };
        let (columns, cells): (Vec<Column>, Vec<CellBuilder>) =
            SIMILAR_CASE_COLUMNS.into_iter().filter(is_shown).unzip();
        let row = |id: &SimilarCaseId| {
            let other = self
                .loaded_cases()
                .iter()
                .find(|other| similar_case_id(other) == *id)?;
            let dash = || rows::styled_span(StyleRole::Normal, "-");
            let cells = cells.iter().map(|cell| cell(other).unwrap_or_else(dash));
            Some(
                [rows::styled_span(StyleRole::Normal, "")]
                    .into_iter()
                    .chain(cells)
                    .collect(),
            )
        };
        let list = (self.list.row_order(), self.list.cursor_index());
        rows::draw_list_rows(canvas, rest, &columns, list, row);
    }
}

/// A function that builds one cell of a row in the list of similar cases. A column is left out if no row has a cell in
/// it.
type CellBuilder = fn(&AffectedPurchase) -> Option<Span>;

const SIMILAR_CASE_COLUMNS: [(Column, CellBuilder); 6] = [
    (Column::for_text("WHEN (UTC)", 20, 1), |other| {
        Some(rows::styled_span(
            StyleRole::Normal,
            format_timestamp(other.at),
        ))
    }),
    (Column::for_ids("SCOPE", 8, 0).with_max_width(16), |other| {
        let id = other
            .id
            .as_ref()
            .filter(|_| !is_identified_by_order_number(other))?;
        Some(rows::styled_span(StyleRole::Normal, id.scope.as_str()))
    }),
    (
        Column::for_ids("ORDER", 10, 0).with_max_width(24),
        |other| {
            let order = other.order_code.as_ref().or(other.order.as_ref());
            Some(rows::span_or_placeholder(order, "-"))
        },
    ),
    (
        Column::for_numbers("AT RISK", 12, 0).with_max_width(16),
        |other| {
            Some(match &other.at_risk {
                Some(money) => rows::styled_span(StyleRole::Normal, money.to_string()),
                None => rows::styled_span(StyleRole::Unknown, "NOT KNOWN"),
            })
        },
    ),
    (Column::for_ids("KEY", 10, 3).with_max_width(24), |other| {
        (!is_identified_by_order_number(other))
            .then(|| rows::styled_span(StyleRole::Normal, key_or_provider_id(other)))
    }),
    (
        Column::for_text("EVIDENCE", 16, 2).with_max_width(60),
        |other| Some(rows::styled_span(StyleRole::Normal, other.what.clone())),
    ),
];

/// Whether a purchase is shown by its order number. That is so if it has an order number, and its payment's row id
/// stands in for a missing idempotency key.
fn is_identified_by_order_number(other: &AffectedPurchase) -> bool {
    other.order_code.is_some() && other.id.as_ref().is_some_and(RecordId::is_keyless_payment)
}

/// Returns the purchase's idempotency key, or its provider id if our database has no key.
fn key_or_provider_id(other: &AffectedPurchase) -> String {
    let theirs = || {
        other
            .provider_ref
            .as_ref()
            .map_or_else(|| "-".to_owned(), ToString::to_string)
    };
    other
        .id
        .as_ref()
        .map_or_else(theirs, |id| id.key.to_string())
}

fn case_display_name(other: &AffectedPurchase) -> String {
    other
        .id
        .as_ref()
        .map_or_else(|| key_or_provider_id(other), ToString::to_string)
}
