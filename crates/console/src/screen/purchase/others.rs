//! The "who else" list: other cases with the same cause within a time window, and the money at
//! risk.

use std::collections::{HashMap, HashSet};

use ratatui::layout::Rect;

use crate::data::ConsoleData;
use crate::effect::{Effect, SupportScreenRequest};
use crate::list::{KeepRowsInPlace, ListState};
use crate::sheet::{ExportSheet, amount_and_currency_cells, cell_text_or_empty};
use crate::ui::widgets::panel::Panel;
use crate::ui::widgets::rows::{data_unavailable_line, draw_screen_summary};
use crate::ui::{Canvas, Line, StyleRole, draw_purchases};
use controls::team::ConsoleUserRole;
use document::{Document, Text, others};
use monitor::store_error::StoreError;
use payments::cause::DoubleChargeCause;
use payments::ids::{OrderId, ProviderRef, RecordId};
use payments::time::{Instant, Seconds, format_timestamp};
use safetext::mask::SensitiveDataMasker;
use triage::others::AffectedPurchase;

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

    fn summary(&self) -> Text {
        others::summary(
            self.loaded_cases(),
            &format!("in the last {}", self.windows[0].1),
        )
    }

    pub fn clipboard_text(&self) -> String {
        let mut page =
            Document::new(Text::from(format!("{}: ", self.cause.description())) + self.summary());
        page.add_purchases(others::table(self.loaded_cases()));
        let mut masks = SensitiveDataMasker::default();
        let text = page.to_plain_text();
        let lines: Vec<_> = text
            .lines()
            .map(|line| masks.mask_personal_data_in_id(line))
            .collect();
        lines.join("\n")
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

    pub fn draw_case_list(&self, data: &ConsoleData, canvas: &mut Canvas<'_>, area: Rect) {
        let mut lines = vec![
            Line::new(StyleRole::Heading, " WHO ELSE?  ")
                .append_plain(format!("{}.", self.cause.description())),
        ];
        match &self.found {
            None => lines.push(Line::new(StyleRole::Info, " i searching…")),
            Some(Err(why)) => lines.push(data_unavailable_line("who else is affected", why)),
            Some(Ok(_)) => lines.push(Line::plain(" ").append_line(self.summary().into())),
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
        let by_id: HashMap<_, _> = self
            .loaded_cases()
            .iter()
            .map(|other| (similar_case_id(other), other))
            .collect();
        let listed = self
            .list
            .row_order()
            .iter()
            .filter_map(|id| by_id.get(id).copied());
        draw_purchases(
            canvas,
            rest,
            &others::table(listed),
            self.list.cursor_index(),
        );
    }
}
