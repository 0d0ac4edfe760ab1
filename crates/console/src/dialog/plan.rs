//! The dialog that every change goes through, for one record or several.
//!
//! It decides when a key may confirm a step and when a plan has expired. The `guard` crate decides
//! which changes are allowed.

use ratatui::layout::Rect;

use super::form::FieldName;
use super::group::Group;
use super::one::One;
use super::steps::{Finished, Phase, Steps, Wish, plan_again};
use crate::effect::{Effect, Run};
use crate::keys::keymap::{AppCommand, Command, GuardCommand, RowCommand, Scope};
use crate::list::moved;
use crate::msg::{GuardMsg, Read};
use crate::out::Out;
use crate::ui::layout::top;
use crate::ui::widgets::panel::dialog;
use crate::ui::{Canvas, Line, Role};
use crate::world::World;
use guard::log::Outcome;
use guard::plan::{Phrase, Plan, Refused};
use guard::record_facts::RecordFacts;
use payments::ids::RecordId;
use payments::time::Now;

/// The maximum width of a page, in columns.
const WIDTH: u16 = 100;

#[derive(Debug)]
pub struct PlanDialog {
    pub steps: Steps,
    pub subject: Subject,
}

#[derive(Debug)]
pub enum Subject {
    One(Box<One>),
    Group(Box<Group>),
}

impl PlanDialog {
    pub fn scope(&self) -> Scope {
        match (&self.steps.phase, &self.subject) {
            (Phase::Plan, Subject::One(one)) if one.answers.is_some() => Scope::Asked,
            (Phase::Plan, Subject::Group(group)) if group.is_review() => Scope::PlanAsked,
            (Phase::Plan, _) => Scope::Plan,
            (Phase::Send, _) => Scope::Send,
            (Phase::Reason, _) if self.steps.focus() == Some(FieldName::Remark) => Scope::Answer,
            (Phase::Reason, _) => Scope::Reason,
            (Phase::Phrase, _) => Scope::Phrase,
            (Phase::Acting, _) if self.steps.wish == Wish::Leave => Scope::Leaving,
            (Phase::Acting, Subject::Group(_)) => Scope::Batches,
            (Phase::Awaiting, _) => Scope::Awaiting,
            (Phase::Preparing | Phase::Checking | Phase::Acting, _) => Scope::Waiting,
            (Phase::Result | Phase::Refused(_), Subject::Group(_)) => Scope::PlanResult,
            (Phase::Result | Phase::Refused(_), Subject::One(_)) => Scope::Result,
        }
    }

    pub fn one(&self) -> Option<&One> {
        if let Subject::One(one) = &self.subject {
            Some(one)
        } else {
            None
        }
    }

    pub fn group(&self) -> Option<&Group> {
        if let Subject::Group(group) = &self.subject {
            Some(group)
        } else {
            None
        }
    }

    /// Returns the run of a group whose batches are being sent.
    pub fn running_group(&self) -> Option<Run> {
        self.group()
            .filter(|_| self.steps.phase == Phase::Acting)
            .map(|_| self.steps.run)
    }

    /// Returns the plan for one record, until it is confirmed.
    pub fn open_plan(&self) -> Option<&Plan> {
        self.one()?.plan.as_ref().filter(|_| self.steps.is_open())
    }

    /// Returns the confirmation phrase.
    pub fn phrase(&self) -> Option<&Phrase> {
        match &self.subject {
            Subject::One(one) => one.phrase(),
            Subject::Group(group) => group.phrase(),
        }
    }

    /// Returns the record whose action was sent and has no response yet.
    pub fn sent(&self) -> Option<&RecordId> {
        match &self.subject {
            _ if self.steps.phase != Phase::Acting => None,
            Subject::One(one) => Some(&one.id),
            Subject::Group(_) => None,
        }
    }

    /// Whether a change is being planned or made right now.
    pub fn writes(&self) -> bool {
        let is_planned = !self.steps.is_over()
            && !matches!(self.steps.phase, Phase::Preparing | Phase::Awaiting);
        let changes = match &self.subject {
            Subject::One(one) => one.writes(&self.steps),
            Subject::Group(group) => group.phrase().is_some(),
        };
        is_planned && changes
    }

    /// Returns the effect that reads the approval request on screen again, after a look-up for it.
    pub fn reread_request(&self) -> Option<Effect> {
        let one = self.one().filter(|one| one.answers.is_some())?;
        (self.steps.phase == Phase::Plan).then(|| Effect::Prepare(self.steps.run, one.id.clone()))
    }

    /// Returns the result for one record, if its outcome is unknown.
    fn unknown(&mut self) -> Option<&mut Finished> {
        let last = match &mut self.subject {
            Subject::One(one) => one.finished.as_mut(),
            Subject::Group(_) => None,
        };
        last.filter(|finished| matches!(finished.outcome, Outcome::Unknown { .. }))
    }

    pub fn on_command(&mut self, world: &World, command: Command, now: Now) -> Out {
        let own = match &mut self.subject {
            Subject::One(one) => one.on_command(&mut self.steps, world, command, now),
            Subject::Group(group) => group.on_command(&mut self.steps, world, command, now),
        };
        if let Some(out) = own {
            return out;
        }
        let steps = &mut self.steps;
        match (command, &steps.phase) {
            (Command::Row(RowCommand::Enter), _) => return self.enter(world, now),
            (Command::Row(RowCommand::Back), Phase::Acting) => {
                steps.wish = if steps.wish == Wish::Leave {
                    Wish::Stop
                } else {
                    Wish::Leave
                };
            }
            (Command::Row(RowCommand::Back), _) => {
                return Out::info("Cancelled. Nothing was sent.", now).closing();
            }
            (Command::Row(RowCommand::Move(motion)), _) => {
                // In a narrow window a line may take two rows.
                let last = self.page(world, WIDTH.into(), now).len() * 2;
                self.steps.from = moved(self.steps.from, motion, 10, last);
            }
            (Command::App(AppCommand::Copy), _) => {
                return Effect::Copy(Line::text(&self.page(world, WIDTH.into(), now))).into();
            }
            (Command::Guard(GuardCommand::NextField), _) => steps.form.next_field(),
            (Command::Guard(GuardCommand::PreviousField), Phase::Phrase | Phase::Send) => {
                steps.go(Phase::Reason);
            }
            (Command::Guard(GuardCommand::PreviousField), Phase::Reason) => {
                steps
                    .form
                    .previous_field()
                    .unwrap_or_else(|| steps.go(Phase::Plan));
            }
            (Command::Guard(GuardCommand::ReadBack), Phase::Result) => return self.read_back(now),
            (Command::Guard(GuardCommand::LeaveAnyway), _) => return Effect::Quit.into(),
            _ => {}
        }
        Out::none()
    }

    /// Handles Enter. It never confirms a step that was not shown yet, or a phrase that does not
    /// match.
    fn enter(&mut self, world: &World, now: Now) -> Out {
        self.expire(world, now);
        let is_seen = self.steps.on_screen.can_be_answered(now);
        let is_typed = self
            .phrase()
            .is_some_and(|phrase| phrase.is(self.steps.form.text(FieldName::Phrase)));
        let goes_on = match self.steps.phase {
            Phase::Plan | Phase::Send => is_seen,
            // If the reason is the last step, `One::next` checks that it was shown.
            Phase::Reason => true,
            Phase::Phrase => is_seen && is_typed,
            _ => false,
        };
        match &mut self.subject {
            _ if !goes_on => Out::none(),
            Subject::One(one) => one.next(&mut self.steps, world, now),
            Subject::Group(group) => group.next(&mut self.steps, world, now),
        }
    }

    fn read_back(&mut self, now: Now) -> Out {
        let run = self.steps.run;
        match self.unknown().map(|finished| finished.ask_log(run)) {
            Some(Some(effect)) => effect.into(),
            Some(None) => Out::info(
                "The audit log does not show the start of this action, so there is nothing \
                 to check. See tab 8.",
                now,
            ),
            None => Out::info(
                "The outcome is already known and is shown on this page.",
                now,
            ),
        }
    }

    /// Handles a response for this run. A response that does not belong to the current step is
    /// ignored.
    pub fn on_answer(&mut self, world: &World, msg: GuardMsg, now: Now) -> Out {
        let steps = &mut self.steps;
        let off = world
            .why_not(steps.request, now)
            .map(|why| Refused::new(why, "Nothing was sent."));
        let checked = |read| off.map_or_else(|| facts(read), Err);
        match (msg, &steps.phase, &mut self.subject) {
            // The plan page may be refreshed, but a later step never returns to it.
            (GuardMsg::Prepared(read), Phase::Preparing | Phase::Plan, Subject::One(one)) => {
                one.prepared(steps, world, facts(read), now)
            }
            (GuardMsg::Checked(read), Phase::Checking, Subject::One(one)) => {
                one.checked(steps, world, checked(read), now)
            }
            (GuardMsg::Acted(acted), Phase::Acting, Subject::One(one)) => one.acted(steps, *acted),
            (GuardMsg::Group(msg), _, Subject::Group(group)) => {
                group.on_answer(steps, world, msg, now)
            }
            (GuardMsg::ReadBack(read), ..) => {
                if let Some(finished) = self.unknown() {
                    finished.log = Some(match read {
                        Ok(Some(entry)) => Ok(*entry),
                        Ok(None) => {
                            Err("The audit log has no outcome for this action yet.".to_owned())
                        }
                        Err(error) => Err(format!("The audit log could not be read: {error}.")),
                    });
                }
                Out::none()
            }
            _ => Out::none(),
        }
    }

    /// Refuses a plan or request as soon as it expires on screen, without waiting for Enter.
    pub fn expire(&mut self, world: &World, now: Now) {
        // The database's clock keeps running while the snapshot is stale.
        let over = self
            .one()
            .and_then(|one| one.second.over(world.latest_poll.db_now(now)));
        let is_group_expired =
            self.steps.is_open() && self.group().is_some_and(|group| group.is_expired(now));
        if is_group_expired
            || self
                .open_plan()
                .is_some_and(|plan| now.0 > plan.expires_at())
        {
            self.steps.refuse(plan_again(guard::plan::EXPIRED));
        } else if let Some(why) = over.filter(|_| self.steps.is_open()) {
            self.steps.refuse(Refused::new(
                why,
                "Nothing was sent. Press n to reload the request.",
            ));
        }
    }

    /// Handles a poll. A plan is refused if its record has a new version.
    pub fn on_poll(&mut self, world: &World, now: Now) -> Out {
        let changed = self.open_plan().map(Plan::record).and_then(|planned| {
            let seen = world
                .latest_poll
                .record(&planned.id)
                .filter(|seen| seen.version != planned.version)?;
            Some(format!(
                "The record changed while the plan was open (version {} -> {}).",
                planned.version.short(),
                seen.version.short()
            ))
        });
        match (changed, &mut self.subject) {
            (Some(why), _) => {
                self.steps.refuse(plan_again(&why));
                Out::caution(format!("{why} The plan is refused."), now)
            }
            (None, Subject::One(one)) => one.on_poll(&mut self.steps, world, now),
            (None, Subject::Group(group)) => group.on_poll(&mut self.steps, world, now),
        }
    }

    /// Returns the page of the current step. This is also the text that is copied.
    fn page(&self, world: &World, width: usize, now: Now) -> Vec<Line> {
        let mut lines = Vec::new();
        if let Phase::Refused(Refused { why, way_out }) = &self.steps.phase {
            let sent = if way_out.contains("Nothing was sent") {
                ""
            } else {
                "Nothing was sent. "
            };
            lines.extend([
                Line::new(Role::Caution, " ! REFUSED. ").then(why),
                Line::empty(),
            ]);
            lines.push(Line::plain(format!("   {way_out}")));
            lines.push(Line::new(
                Role::Dim,
                format!("   {sent}Press n for a new plan, or Esc to close."),
            ));
        }
        lines.extend(match &self.subject {
            Subject::One(one) => one.page(&self.steps, world, width, now),
            Subject::Group(group) => group.page(&self.steps, world, now),
        });
        lines
    }

    pub fn view(&self, world: &World, canvas: &mut Canvas<'_>, area: Rect, now: Now) {
        let (title, frame, names) = match &self.subject {
            Subject::One(one) => one.outline(world, self.steps.request),
            Subject::Group(group) => group.outline(),
        };
        let loud = if frame == Role::Dialog {
            Role::Heading
        } else {
            frame
        };
        let title = Line::new(
            loud,
            format!("{title} on {}", world.setup.context.environment.badge()),
        );
        let (head, rest) = top(area, 1);
        canvas.line(head, &self.step_names(names));
        let width = usize::from(rest.width.min(WIDTH).saturating_sub(4));
        let mut lines = self.page(world, width, now);
        if let Some(one) = self
            .one()
            .filter(|_| title.width(canvas.charset()) > width.saturating_sub(4))
        {
            // The frame truncates the title, but the record's id must be readable in full.
            lines.insert(
                0,
                Line::new(Role::Heading, "RECORD ").then(one.id.to_string()),
            );
        }
        dialog(canvas, rest, &title, frame, &lines, self.steps.from);
    }

    fn step_names(&self, names: &[&str]) -> Line {
        let here = match self.steps.phase {
            Phase::Preparing | Phase::Plan => 1,
            Phase::Reason => 2,
            Phase::Acting if self.group().is_some_and(Group::is_requesting) => 4,
            Phase::Phrase if self.group().is_some_and(Group::needs_approval) => 3,
            Phase::Send | Phase::Phrase | Phase::Awaiting => names.len().saturating_sub(1),
            _ => names.len(),
        };
        names
            .iter()
            .zip(1..)
            .fold(Line::plain(" "), |line, (name, nth)| {
                let (role, open, close) = if nth == here {
                    (Role::Selected, "[", "]")
                } else {
                    (Role::Dim, "", "")
                };
                line.and(role, format!("{open}{nth} {name}{close}"))
                    .then("  ")
            })
    }
}

/// Returns the reread record, or the reason why the plan cannot continue.
fn facts(read: Read) -> Result<Box<RecordFacts>, Refused> {
    let gone = "Nothing was sent. Escalate this: someone removed the record, so a retry may charge \
     again.";
    read.map_err(|error| plan_again(format!("The record could not be read: {error}.")))?
        .ok_or_else(|| Refused::new("The record no longer exists.", gone))
}
