//! The action menu for one record or for the marked records.
//!
//! Unavailable actions stay visible, with the reason. A key opens a plan and never runs an action
//! directly.

use ratatui::layout::Rect;

use crate::decision;
use crate::keys::keymap::{AppCommand, Command, RowCommand, Scope, label};
use crate::list::moved;
use crate::out::{MarkChange, Open, Out};
use crate::screen::record::next_lines;
use crate::texts::NOTHING_SENT;
use crate::ui::widgets::panel::dialog;
use crate::ui::widgets::table::mark;
use crate::ui::{Canvas, Line, Role};
use crate::world::World;
use crate::world::marks::{Mark, MarkState};
use guard::action::{Request, resume_title};
use guard::approval::Need;
use guard::plan::draw;
use payments::ids::RecordId;
use payments::terms::HoldKind;
use payments::time::Now;

#[derive(Debug, Clone)]
pub struct Menu {
    /// The record, or `None` for the marked records.
    pub id: Option<RecordId>,
    /// The entry under the cursor.
    pub at: usize,
}

impl Menu {
    fn requests(&self, world: &World) -> Vec<Request> {
        let was_retry_requested = |id| {
            world
                .records
                .get(id)
                .is_some_and(|facts| !facts.resumes.is_empty())
        };
        let is_listed = |request: &Request| match &self.id {
            Some(id) => *request != Request::Withdraw || was_retry_requested(id),
            None => matches!(request, Request::LookUp | Request::Resume),
        };
        Request::ALL.iter().copied().filter(is_listed).collect()
    }

    pub fn on_command(&mut self, world: &World, command: Command) -> Out {
        let requests = self.requests(world);
        match (command, self.id.clone()) {
            (Command::Row(RowCommand::Move(motion)), _) => {
                self.at = moved(self.at, motion, 5, requests.len().saturating_sub(1));
                Out::none()
            }
            (Command::Row(RowCommand::Enter), _) if let Some(request) = requests.get(self.at) => {
                self.on_command(world, Command::Ask(*request))
            }
            (Command::Ask(request), Some(id)) => Open::Plan(request, id).into(),
            (Command::Ask(Request::LookUp), None) => Open::LookUp(world.marks.ids()).into(),
            (Command::Ask(Request::Resume), None) => Open::Group(world.marks.ids()).into(),
            (Command::Row(RowCommand::Unmark), _) => Out {
                mark: Some(MarkChange::Clear),
                ..Out::none()
            }
            .closing(),
            (Command::Row(RowCommand::Back), id) => id.map_or(Open::Nothing, Open::Before).into(),
            (Command::App(AppCommand::NoDelete), _) => Open::NoDelete.into(),
            _ => Out::none(),
        }
    }

    pub fn view(&self, world: &World, canvas: &mut Canvas<'_>, area: Rect, now: Now) {
        let (whose, mut lines) = if let Some(id) = &self.id {
            let head = Line::new(Role::Dim, "   RECORD  ").then(id.to_string());
            (
                world.name_of(id),
                [vec![head], next_lines(world, id, now)].concat(),
            )
        } else {
            let head =
                Line::new(Role::Dim, "   MARKED  ").and(Role::Heading, world.marks.summary());
            let changed = world.marks.changes(&world.latest_poll).into_iter();
            let changed = changed.map(|message| {
                Line::new(
                    Role::Caution,
                    format!(" ! {message}. A plan reads every record again."),
                )
            });
            (
                format!("the {} MARKED", world.marks.len()),
                std::iter::once(head).chain(changed).collect(),
            )
        };
        lines.push(Line::empty());
        lines.extend(self.entries(world, now));
        lines.push(Line::empty());
        let never = Line::new(
            Role::Dim,
            " -  Deleting, editing an amount, setting a state by hand: ",
        );
        lines.push(never.and(Role::Heading, "not possible."));
        let del = label(Scope::Menu, Command::App(AppCommand::NoDelete));
        lines.push(
            Line::plain("    Press ")
                .and(Role::Key, del)
                .then(" to see why, and what to do instead."),
        );
        lines.extend([
            Line::empty(),
            Line::new(Role::Dim, format!("{NOTHING_SENT}. Esc closes this menu.")),
        ]);
        if self.id.is_none() {
            lines.push(Line::plain(
                "For other actions, close this menu, open one record and press a. Marked:",
            ));
            lines.extend(world.marks.iter().map(|one| marked(world, one)));
        }
        let title = format!(
            "Actions for {whose} ({})",
            world.setup.context.environment.badge()
        );
        dialog(
            canvas,
            area,
            &Line::new(Role::Heading, title),
            Role::Dialog,
            &lines,
            self.at * 2,
        );
    }

    fn entries(&self, world: &World, now: Now) -> Vec<Line> {
        let (mut lines, mut off, mut off_because, mut message) =
            (Vec::new(), Vec::new(), None, None);
        for (place, request) in self.requests(world).into_iter().enumerate() {
            let key = label(Scope::Menu, Command::Ask(request));
            let title = match &self.id {
                Some(id) => decision::title(world, id, request),
                None if request == Request::LookUp => "Look up every marked record",
                None => "Resume marked records",
            };
            let line = mark(place == self.at)
                .and(Role::Key, format!("{key}  "))
                .and(Role::Heading, title);
            match (
                world.why_no_plan(request, now),
                self.says(world, request, now),
            ) {
                // The reason applies to all actions, so it is shown once, below the list.
                (Some(why), _) => {
                    off.push(key);
                    off_because = Some(why);
                    lines.push(line.and(Role::Caution, "  off"));
                }
                (None, Ok(does)) => lines.push(line.then(format!("  {does}"))),
                (None, Err(why)) => {
                    let because = if message.as_ref() == Some(&why) {
                        "same as above."
                    } else {
                        &why
                    };
                    lines.push(line.and(Role::Caution, "  not possible now"));
                    lines.push(Line::new(Role::Dim, format!("      because: {because}")));
                    message = Some(why);
                }
            }
        }
        lines.extend(off_because.map(|why| {
            Line::new(
                Role::Caution,
                format!(" ! Turned off ({}): ", off.join(", ")),
            )
            .then(why)
        }));
        lines
    }

    /// Describes what a request would do, or why the guard would refuse it.
    fn says(&self, world: &World, request: Request, now: Now) -> Result<String, String> {
        let hold_of = |id: &RecordId| Some(world.records.get(id)?.detail.terms.hold);
        let does = match (request, &self.id) {
            (Request::LookUp, None) => "no charge, no change of state.",
            (_, None) => "one plan marks them as paid or failed. No new charge.",
            (Request::Resume, Some(id)) if let Some(step) = world.step(id, now) => {
                resume_title(&step)
            }
            (Request::Hold, Some(id)) if hold_of(id) != Some(HoldKind::Lease) => {
                match hold_of(id) {
                    Some(_) => "advisory: blocks other operators, but not your workers.",
                    None => "blocks other operators for a while.",
                }
            }
            (Request::Release, Some(id)) if hold_of(id) != Some(HoldKind::Lease) => {
                "lets other operators act again."
            }
            (Request::Withdraw, Some(id)) if decision::newest(world, id).is_some() => {
                "your service can no longer carry it out."
            }
            (_, Some(_)) => request.does(),
        };
        let facts = self.id.as_ref().and_then(|id| world.records.get(id));
        match facts.map(|facts| draw(request, facts, &world.setup.context, now)) {
            Some(Err(refused)) => Err(refused.to_string()),
            Some(Ok(plan)) if *plan.need() != Need::No => Ok(format!("{does}; needs approval")),
            Some(Ok(_)) | None => Ok(does.to_owned()),
        }
    }
}

fn marked(world: &World, mark: &Mark) -> Line {
    let money = mark
        .money
        .as_ref()
        .map_or_else(|| "amount NOT KNOWN".to_owned(), ToString::to_string);
    let line =
        Line::plain(format!("   {}", mark.target.id)).and(Role::Heading, format!("  {money}"));
    match mark.standing(&world.latest_poll) {
        MarkState::Same => line,
        MarkState::Changed => line.and(Role::Caution, "  changed since marked"),
        MarkState::Gone => line.and(Role::Caution, "  no longer listed"),
        MarkState::NotKnown => line.and(Role::Unknown, "  NOT KNOWN"),
    }
}
