//! The record page: one record's history, its evidence and its next step.
//!
//! ```text
//!  !! UNKNOWN   We asked acme-psp to charge EUR 128.40. The outcome is unknown.
//!    NEXT  look up at the provider first (press l).
//!    ●━━━━━━━━◉╌╌╌╌╌╌╌╌○╌╌╌╌○     order ord_88213   payment pay_88213
//!  WHAT HAPPENED   seconds since 13:41:15Z
//!    0.0  ├── POST /payments ───▶│
//! ```

use ratatui::layout::Rect;

use crate::decision;
use crate::keys::keymap::RowCommand;
use crate::list::position_after_motion;
use crate::out::{NavigationRequest, UiRequests};
use crate::retry_text;
use crate::ui::widgets::panel::{draw_scrolled_lines, max_scroll_offset};
use crate::ui::widgets::rows::data_unavailable_line;
use crate::ui::{Canvas, Line, StyleRole};
use crate::world::ConsoleData;
use guard::approval::ResumeRequestState;
use payments::ids::RecordId;
use payments::text::safe_truncated_text;
use payments::time::Now;
use triage::verdict::SupportCaseVerdict;

mod facts;
mod sequence;
mod story;
mod summary;

pub use summary::{
    describe_record_state, next_recovery_step_lines, provider_key_time_left_text,
    record_preview_lines, record_severity_marker,
};

/// The view of the record's history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum HistoryView {
    /// The record's history is drawn as a sequence diagram, if there is room for one.
    #[default]
    Drawing,
    Table,
    /// The record's raw data, as it was read.
    Raw,
}

/// The state of the record page: its scroll position and the selected view of the history.
#[derive(Debug, Clone, Default)]
pub struct RecordScreenState {
    pub from: usize,
    pub shown: HistoryView,
}

/// The data for a record's page, including the support verdict if it is known.
#[derive(Debug, Clone, Copy)]
pub struct RecordPageData<'a> {
    pub world: &'a ConsoleData,
    pub id: &'a RecordId,
    pub answer: Option<&'a SupportCaseVerdict>,
    pub now: Now,
}

impl RecordScreenState {
    pub fn on_command(
        &mut self,
        page: RecordPageData<'_>,
        command: RowCommand,
    ) -> Option<UiRequests> {
        let (width, height) = page.world.size;
        match command {
            RowCommand::Move(motion) => {
                let last =
                    max_scroll_offset(&self.lines(page, usize::from(width)), page.world.size);
                self.from = position_after_motion(
                    self.from,
                    motion,
                    usize::from(height.saturating_sub(6)),
                    last,
                );
            }
            RowCommand::Next => return Some(NavigationRequest::Neighbour(1).into()),
            RowCommand::Previous => return Some(NavigationRequest::Neighbour(-1).into()),
            RowCommand::Raw => {
                let draws =
                    sequence::sequence_diagram_lines(page.world, page.id, usize::from(width))
                        .is_some();
                self.shown = match self.shown {
                    HistoryView::Drawing if draws => HistoryView::Table,
                    HistoryView::Drawing | HistoryView::Table => HistoryView::Raw,
                    HistoryView::Raw => HistoryView::Drawing,
                };
                self.from = 0;
            }
            _ => return None,
        }
        Some(UiRequests::default())
    }

    pub fn draw(&self, page: RecordPageData<'_>, canvas: &mut Canvas<'_>, area: Rect) {
        draw_scrolled_lines(
            canvas,
            area,
            &self.lines(page, usize::from(area.width)),
            self.from,
        );
    }

    /// Returns all lines of the record page, top to bottom.
    fn lines(&self, page: RecordPageData<'_>, width: usize) -> Vec<Line> {
        let RecordPageData {
            world,
            id,
            answer,
            now,
        } = page;
        let mut lines = record_header_lines(world, id, now);
        if world.newest_known_record(id).is_none() {
            return lines;
        }
        lines.push(Line::empty());
        if self.shown == HistoryView::Raw {
            lines.push(Line::new(
                StyleRole::Heading,
                " RAW  as stored, with unsafe characters escaped",
            ));
            lines.extend(facts::raw_json_lines(world, id));
            return lines;
        }
        lines.extend(facts::progress_and_id_lines(world, id, answer, width, now));
        lines.extend(retry_text::retry_verification_lines(
            world,
            id,
            width.min(100),
            now,
        ));
        lines.push(Line::empty());
        let drawing = sequence::sequence_diagram_lines(world, id, width)
            .filter(|_| self.shown == HistoryView::Drawing);
        lines.extend(drawing.unwrap_or_else(|| story::timeline_lines(world, id)));
        lines.push(Line::empty());
        lines.extend(story::provider_lookup_lines(world, id, now));
        lines.push(Line::empty());
        lines.push(Line::new(StyleRole::Heading, " FACTS"));
        lines.extend(facts::record_field_lines(world, id, now));
        lines
    }
}

/// Returns the text that `y` copies: the record's id and the team's links for it.
pub fn record_clipboard_text(world: &ConsoleData, id: &RecordId) -> String {
    facts::configured_links_for_record(world, id).fold(
        safe_truncated_text(&id.to_string()).into_owned(),
        |text, (name, link)| format!("{text}\n{name} {link}"),
    )
}

fn record_header_lines(world: &ConsoleData, id: &RecordId, now: Now) -> Vec<Line> {
    let Some(record) = world.newest_known_record(id) else {
        let mut lines = vec![data_unavailable_line(
            &format!("record {id}"),
            world.record_read_error(id).unwrap_or("loading"),
        )];
        if world.record_read_error(id).is_some() {
            lines.push(Line::plain(
                "   Press v to see what else is known: requests, payments and provider data.",
            ));
        }
        return lines;
    };
    let mut lines = summary::record_heading_lines(world, record, now);
    lines.extend(retry_text::retry_state_lines(world, id, now));
    lines.extend(next_recovery_step_lines(world, id, now));
    let is_left_to_service = decision::newest_resume_decision(world, id).is_some_and(|decision| {
        decision.waits_for_service() || decision.state == ResumeRequestState::Expired
    });
    if is_left_to_service {
        lines.extend(decision::enable_direct_writes_hint_line(world, id));
    }
    lines
}
