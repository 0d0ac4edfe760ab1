//! Tab 1, Overview: the four signals, the checklist of the incident with its next step, and the traffic.

use payments::next_step::NextStep;
use ratatui::layout::Rect;

use crate::data::ConsoleData;
use crate::data::incident::OverviewPaymentGroup;
use crate::effect::{ProofAttempt, RefundScope};
use crate::list::Cursor;
use crate::list::{KeepRowsInPlace, ListState, position_after_motion};
use crate::navigation::ScreenId;
use crate::navigation::{ConsolePage, ScreenFocusTarget};
use crate::requests::{DialogToOpen, NavigationRequest, UiRequests};
use crate::tab::{Screen, ScreenInfo};
use controls::keymap::RowCommand;
use monitor::incident::{Incident, LineKey};

use crate::ui::{Canvas, Line};
use headline::Headline;
use payments::ids::{ApprovalId, RecordId};
use payments::time::Now;

mod activity;
mod headline;
mod listing;
mod lost;
pub mod next_step;
mod sources;
mod summary;
mod tiles;
mod view;

const OVERVIEW_TAB_INFO: ScreenInfo = ScreenInfo {
    id: ScreenId::OVERVIEW,
    title: "Overview",
    word: "overview",
    says: "Overview: the four signals, what is left to do, and why",
    queries: &[
        "get_pulse",
        "get_rates",
        "get_traffic",
        "get_latest_payments",
        "get_recent_outcomes",
        "get_row_locks",
        "get_providers",
        "get_recoverer",
        "get_changes",
        "get_approvals",
    ],
};

/// What Enter opens from a row of the Overview.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OverviewLinkTarget {
    Line(LineKey),
    Payments(OverviewPaymentGroup),
    Payment(RecordId),
    Approval(RecordId, ApprovalId),
    /// The rows that violate a rule.
    Rule(String),
    Screen(ScreenId),
}

/// A line of the Overview, and what Enter opens from it.
#[derive(Debug, Clone, Default)]
struct OverviewRow {
    line: Line,
    item: Option<OverviewLinkTarget>,
}

#[derive(Debug, Clone, Default)]
pub struct OverviewScreenState {
    pub list: ListState<OverviewLinkTarget>,
    /// The Overview item that the console suggests, which is that of the next action or else the worst one. The cursor
    /// stays on it until the operator moves the cursor.
    suggested: Option<OverviewLinkTarget>,
    focus: Focus,
}

/// The panel that has the cursor.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
enum Focus {
    #[default]
    Checklist,
    /// The cursor is on this payment, or on the first one if that is not listed.
    Payments(Option<RecordId>),
}

/// The payments of one line of the checklist.
struct SelectedPayments {
    title: String,
    ids: Vec<RecordId>,
}

impl OverviewScreenState {
    /// Returns the payments of the selected line, if it is one of an incident and has any.
    fn selected_payments(&self, data: &ConsoleData, list: &Incident) -> Option<SelectedPayments> {
        let (key, line) = match self.list.cursor()? {
            OverviewLinkTarget::Line(key) => list.lines.get_key_value(key)?,
            OverviewLinkTarget::Payment(id) => {
                list.lines.iter().find(|(_, line)| line.ids.contains(id))?
            }
            OverviewLinkTarget::Payments(group @ OverviewPaymentGroup::Cause(_)) => {
                let records = data.records_in_overview_group(group).into_iter();
                let ids: Vec<RecordId> = records.map(|record| record.id.clone()).collect();
                let title = "With this cause".to_owned();
                return (!ids.is_empty()).then_some(SelectedPayments { title, ids });
            }
            _ => return None,
        };
        let (first, rest) = key.subject.label().split_at_checked(1)?;
        (!line.ids.is_empty()).then(|| SelectedPayments {
            title: first.to_uppercase() + rest,
            ids: line.ids.clone(),
        })
    }

    /// Returns the position of the cursor among these payments, if their panel has it.
    fn cursor_among<'i>(&self, ids: impl IntoIterator<Item = &'i RecordId>) -> Option<usize> {
        let Focus::Payments(cursor) = &self.focus else {
            return None;
        };
        let position = ids.into_iter().position(|id| Some(id) == cursor.as_ref());
        Some(position.unwrap_or(0))
    }

    /// Handles the keys that lead into the panel of payments, and those that work there.
    fn on_panel_command(&mut self, data: &ConsoleData, command: RowCommand) -> Option<UiRequests> {
        if self.focus == Focus::Checklist {
            let has_nothing_to_select = self.list.row_order().is_empty();
            let enters = command == RowCommand::OtherPanel
                || (has_nothing_to_select && matches!(command, RowCommand::Move(_)));
            return enters.then(|| {
                self.focus = Focus::Payments(None);
                UiRequests::none()
            });
        }
        let ids = if let Some(selected) = self.selected_payments(data, &data.checklist()) {
            selected.ids
        } else {
            let latest = data.traffic.latest().unwrap_or_default();
            latest.iter().map(|payment| payment.id.clone()).collect()
        };
        let here = self.cursor_among(&ids)?;
        match command {
            RowCommand::OtherPanel | RowCommand::Back => self.focus = Focus::Checklist,
            RowCommand::Move(motion) => {
                let last = ids.len().saturating_sub(1);
                let to = position_after_motion(here, motion, data.rows_per_page(), last);
                self.focus = Focus::Payments(ids.get(to).cloned());
            }
            RowCommand::Enter => {
                return Some(ids.get(here).map_or_else(UiRequests::none, |id| {
                    UiRequests::navigate_to(ConsolePage::Purchase(id.clone(), ScreenId::OVERVIEW))
                }));
            }
            _ => return None,
        }
        Some(UiRequests::none())
    }
}

impl Screen for OverviewScreenState {
    fn name(&self) -> ScreenInfo {
        OVERVIEW_TAB_INFO
    }

    fn cursor(&mut self) -> Option<&mut dyn Cursor> {
        Some(&mut self.list)
    }

    fn select_row(&mut self, index: usize) {
        self.focus = Focus::Checklist;
        self.list.go_to(index);
    }

    fn sync(&mut self, data: &ConsoleData, _: KeepRowsInPlace) {
        // A cursor that was never moved follows the next step, or else stays on the worst item.
        let was_moved = self.list.cursor() != self.suggested.as_ref();
        let list = data.checklist();
        let items = summary::overview_link_targets(data, &list);
        let next = next_step::suggest_next_action(data, &list).and_then(|step| step.item);
        self.suggested = next.or_else(|| items.first().cloned());
        let is_kept = was_moved && self.list.cursor().is_some_and(|one| items.contains(one));
        self.list.sync_rows(items, KeepRowsInPlace::No);
        if let Some(item) = self.suggested.as_ref().filter(|_| !is_kept) {
            self.list.select(item);
        }
    }

    fn focus(&mut self, data: &ConsoleData, _: ScreenFocusTarget) {
        *self = Self::default();
        self.sync(data, KeepRowsInPlace::No);
    }

    fn on_command(
        &mut self,
        data: &ConsoleData,
        command: RowCommand,
        now: Now,
    ) -> Option<UiRequests> {
        if let Some(requests) = self.on_panel_command(data, command) {
            return Some(requests);
        }
        Some(match (command, self.list.cursor().cloned()) {
            (RowCommand::Enter, Some(OverviewLinkTarget::Line(key))) => open_line(data, key, now),
            (RowCommand::Enter, Some(OverviewLinkTarget::Payments(selection))) => {
                list_payments(data, selection)
            }
            (RowCommand::Enter, Some(OverviewLinkTarget::Payment(id))) => {
                UiRequests::navigate_to(ConsolePage::Purchase(id, ScreenId::OVERVIEW))
            }
            (RowCommand::Enter, Some(OverviewLinkTarget::Approval(id, number))) => {
                DialogToOpen::Approval(id, number).into()
            }
            (RowCommand::Enter, Some(OverviewLinkTarget::Rule(id))) => {
                NavigationRequest::Into(ScreenId::RULES, ScreenFocusTarget::Rule(id)).into()
            }
            (RowCommand::Enter, Some(OverviewLinkTarget::Screen(id))) => {
                NavigationRequest::Into(id, ScreenFocusTarget::Whole).into()
            }
            (RowCommand::Enter, None) => UiRequests::info_notice(
                "There is nothing to open here. Press Tab for the latest payments.",
                now,
            ),
            (RowCommand::LookUpAll, _) => {
                match data.snapshot().map(|_| data.unresolved_records())? {
                    waiting if waiting.is_empty() => {
                        UiRequests::info_notice("No payment needs a lookup.", now)
                    }
                    waiting => {
                        DialogToOpen::LookUp(data.ids_by_least_recent_look_up(waiting.into_iter()))
                            .into()
                    }
                }
            }
            (RowCommand::FinishAll, _) => DialogToOpen::All.into(),
            _ => return None,
        })
    }

    fn view(&self, data: &ConsoleData, canvas: &mut Canvas<'_>, area: Rect, now: Now) {
        view::Dashboard::new(self, data, now).draw(canvas, area);
    }
}

/// Opens the purchases of a line of the checklist: their plan or refund list, the page of the only one, or the tab that lists them.
fn open_line(data: &ConsoleData, key: LineKey, now: Now) -> UiRequests {
    let all = data.checklist().lines.remove(&key).unwrap_or_default();
    match all.ids.as_slice() {
        _ if key.step == NextStep::Refund => DialogToOpen::Refunds(RefundScope {
            ids: all.ids,
            cause: None,
        })
        .into(),
        // One table has them all, because a charge may belong to any of them.
        [_, ..] if key.step == NextStep::State => {
            let list = data.checklist();
            let lines = list.with_step(|step| step == NextStep::State);
            DialogToOpen::Statement(lines.flat_map(|(_, line)| line.ids.clone()).collect()).into()
        }
        _ if let Some(step) = key.step.uncharged() => {
            DialogToOpen::Uncharged(ProofAttempt::first(step)).into()
        }
        [only] => UiRequests::navigate_to(ConsolePage::Purchase(only.clone(), ScreenId::OVERVIEW)),
        [] => UiRequests::info_notice(
            "These are listed when the others are done. unstuck list prints them all.",
            now,
        ),
        _ => list_payments(data, OverviewPaymentGroup::Line(key)),
    }
}

/// Opens the tab, Stuck or Unknown, that lists these payments.
fn list_payments(data: &ConsoleData, selection: OverviewPaymentGroup) -> UiRequests {
    let selected = data.records_in_overview_group(&selection);
    let stuck = data.snapshot().and_then(|snapshot| snapshot.stuck.value());
    let is_stuck = stuck.is_some_and(|stuck| stuck.iter().any(|record| selected.contains(&record)));
    let screen = if is_stuck || !data.has_idempotency_table() {
        ScreenId::STUCK_PAYMENTS
    } else {
        ScreenId::UNKNOWN_OUTCOME
    };
    NavigationRequest::Into(screen, ScreenFocusTarget::Payments(selection)).into()
}

/// Returns the Overview's summary as text, for copying.
pub(crate) fn summary_clipboard_text(data: &ConsoleData, now: Now) -> String {
    let list = data.checklist();
    let headline = Headline::new(data, &list, now);
    let rows = summary::rows(data, &list, &headline, usize::MAX, now).into_iter();
    let words: Vec<String> = std::iter::once(headline.one_line())
        .chain(rows.map(|row| row.line))
        .map(|line| line.plain_text().trim().to_owned())
        .filter(|row| !row.is_empty())
        .collect();
    words.join("\n")
}
