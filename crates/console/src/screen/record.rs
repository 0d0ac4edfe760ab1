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
use crate::list::moved;
use crate::out::{Go, Out};
use crate::retry_text;
use crate::ui::widgets::panel::{last_row, scrolled};
use crate::ui::widgets::rows::not_known;
use crate::ui::{Canvas, Line, Role};
use crate::world::World;
use guard::approval::ResumeState;
use payments::ids::RecordId;
use payments::text::safe_value;
use payments::time::Now;
use triage::verdict::Triage;

mod facts;
mod sequence;
mod story;
mod summary;

pub use summary::{key_left, next_lines, preview_lines, sentence_of, sign_of};

/// The view of the record's history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Shown {
    /// A sequence diagram, if there is room for one.
    #[default]
    Drawing,
    Table,
    /// Everything as it was read.
    Raw,
}

/// The scroll position and the selected view.
#[derive(Debug, Clone, Default)]
pub struct RecordScreenState {
    pub from: usize,
    pub shown: Shown,
}

/// The data for a record's page, including the support verdict if it is known.
#[derive(Debug, Clone, Copy)]
pub struct Page<'a> {
    pub world: &'a World,
    pub id: &'a RecordId,
    pub answer: Option<&'a Triage>,
    pub now: Now,
}

impl RecordScreenState {
    pub fn on_command(&mut self, page: Page<'_>, command: RowCommand) -> Option<Out> {
        let (width, height) = page.world.size;
        match command {
            RowCommand::Move(motion) => {
                let last = last_row(&self.lines(page, usize::from(width)), page.world.size);
                self.from = moved(
                    self.from,
                    motion,
                    usize::from(height.saturating_sub(6)),
                    last,
                );
            }
            RowCommand::Next => return Some(Go::Neighbour(1).into()),
            RowCommand::Previous => return Some(Go::Neighbour(-1).into()),
            RowCommand::Raw => {
                let draws = sequence::lines(page.world, page.id, usize::from(width)).is_some();
                self.shown = match self.shown {
                    Shown::Drawing if draws => Shown::Table,
                    Shown::Drawing | Shown::Table => Shown::Raw,
                    Shown::Raw => Shown::Drawing,
                };
                self.from = 0;
            }
            _ => return None,
        }
        Some(Out::default())
    }

    pub fn view(&self, page: Page<'_>, canvas: &mut Canvas<'_>, area: Rect) {
        scrolled(
            canvas,
            area,
            &self.lines(page, usize::from(area.width)),
            self.from,
        );
    }

    /// Everything about a record, top to bottom.
    fn lines(&self, page: Page<'_>, width: usize) -> Vec<Line> {
        let Page {
            world,
            id,
            answer,
            now,
        } = page;
        let mut lines = head_lines(world, id, now);
        if world.record(id).is_none() {
            return lines;
        }
        lines.push(Line::empty());
        if self.shown == Shown::Raw {
            lines.push(Line::new(
                Role::Heading,
                " RAW  as stored, with unsafe characters escaped",
            ));
            lines.extend(facts::raw_lines(world, id));
            return lines;
        }
        lines.extend(facts::short_lines(world, id, answer, width, now));
        lines.extend(retry_text::came_of_lines(world, id, width.min(100), now));
        lines.push(Line::empty());
        let drawing = sequence::lines(world, id, width).filter(|_| self.shown == Shown::Drawing);
        lines.extend(drawing.unwrap_or_else(|| story::timeline_lines(world, id)));
        lines.push(Line::empty());
        lines.extend(story::provider_lines(world, id, now));
        lines.push(Line::empty());
        lines.push(Line::new(Role::Heading, " FACTS"));
        lines.extend(facts::fact_lines(world, id, now));
        lines
    }
}

/// Returns the text that `y` copies: the record's id and the team's links for it.
pub fn copied(world: &World, id: &RecordId) -> String {
    facts::links(world, id).fold(
        safe_value(&id.to_string()).into_owned(),
        |text, (name, link)| format!("{text}\n{name} {link}"),
    )
}

fn head_lines(world: &World, id: &RecordId, now: Now) -> Vec<Line> {
    let Some(record) = world.record(id) else {
        let mut lines = vec![not_known(
            &format!("record {id}"),
            world.trouble_of(id).unwrap_or("loading"),
        )];
        if world.trouble_of(id).is_some() {
            lines.push(Line::plain(
                "   Press v to see what else is known: requests, payments and provider data.",
            ));
        }
        return lines;
    };
    let mut lines = summary::head(world, record, now);
    lines.extend(retry_text::state_lines(world, id, now));
    lines.extend(next_lines(world, id, now));
    let is_left_to_service = decision::newest(world, id).is_some_and(|decision| {
        decision.waits_for_service() || decision.state == ResumeState::Expired
    });
    if is_left_to_service {
        lines.extend(decision::advice_line(world, id));
    }
    lines
}
