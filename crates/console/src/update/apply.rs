//! Applies the requests of screens and dialogs: navigation with its history, and opening dialogs.

use super::look_up;
use crate::dialog::Dialog;
use crate::dialog::group::Group;
use crate::dialog::menu::Menu;
use crate::dialog::no_delete::Card;
use crate::dialog::one::One;
use crate::dialog::plan::{PlanDialog, Subject};
use crate::dialog::reader::Reader;
use crate::dialog::steps::Steps;
use crate::drill::Drill;
use crate::effect::{Effect, GroupTask, Run, TicketWish};
use crate::keys::field::Field;
use crate::list::Reading;
use crate::model::{LineInput, Model, Typing};
use crate::out::{Go, Open, Out};
use crate::place::{Focus, Place, ScreenId};
use crate::screen::{overview, records};
use crate::world::World;
use crate::world::team::Seat;
use guard::action::Request;
use guard::saved_plan::PlanId;
use payments::ids::RecordId;
use payments::time::Now;

/// Places kept in history.
const HISTORY: usize = 50;
/// The maximum number of characters in the find box, which is enough for a customer's message.
const LONGEST_SEARCH_TEXT: usize = 1_000;
const NO_DELETE: &str =
    "Deleting is not possible here. Nothing was sent. Press Del again to see why.";

impl Model {
    pub fn apply(&mut self, out: Out, now: Now) -> Vec<Effect> {
        let Out {
            mut effects,
            go,
            open,
            say,
            mark,
        } = out;
        let marked = mark.and_then(|change| records::change(&mut self.world, change, now));
        // A notice belongs to the page on which it was given.
        let earlier = self.notice.take().filter(|_| go.is_none());
        self.notice = say.or(marked).or(earlier);
        for more in [
            go.map(|go| self.go(go, now)),
            open.map(|open| self.open(open, now)),
        ]
        .into_iter()
        .flatten()
        {
            effects.extend(self.apply(more, now));
        }
        effects
    }

    /// Does something with the plan dialog, if it is open.
    pub(super) fn in_plan<T: Default>(
        &mut self,
        with: impl FnOnce(&mut PlanDialog, &World) -> T,
    ) -> T {
        if let Some(Dialog::Plan(plan)) = &mut self.dialog {
            with(plan, &self.world)
        } else {
            T::default()
        }
    }

    pub(super) fn read(&mut self, page: Reader) -> Out {
        self.dialog = Some(Dialog::Reader(page));
        Out::none()
    }

    /// Reads the case of the open record.
    pub(super) fn read_case(&self) -> Option<Effect> {
        self.place
            .record()
            .map(|id| Effect::Ticket(TicketWish::Case(id.clone())))
    }

    pub(super) fn focus(&mut self, id: ScreenId, focus: Focus) {
        if let Some(screen) = self.screens.get_mut(id) {
            screen.focus(&self.world, focus);
        }
    }

    /// Updates the visible screen from the latest poll. Other screens are updated when they are
    /// opened.
    pub(super) fn sync(&mut self, reading: Reading) -> Option<&'static str> {
        let screen = self.screens.get_mut(self.place.screen())?;
        screen.sync(&self.world, reading);
        let is_gone = screen.cursor()?.take_gone()
            && self.place.record().is_none()
            && self.target().is_some();
        is_gone.then_some("The selected row is no longer listed. The cursor moved to the next row.")
    }

    fn go(&mut self, go: Go, now: Now) -> Out {
        match go {
            Go::To(place) if place == self.place || self.screens.get(place.screen()).is_none() => {
                Out::none()
            }
            Go::To(place)
                if self.world.setup.team.seat == Seat::Support && !place.takes_search_text() =>
            {
                Out::none()
            }
            Go::To(place) => {
                self.past.back.push(self.place.clone());
                self.past
                    .back
                    .drain(..self.past.back.len().saturating_sub(HISTORY));
                self.past.forward.clear();
                self.arrive(place)
            }
            Go::Into(screen, focus) => {
                let out = self.go(Go::To(Place::Screen(screen)), now);
                self.focus(screen, focus);
                out
            }
            Go::Neighbour(step) => {
                let from = self.place.screen();
                let order = self
                    .screens
                    .list(from)
                    .map_or(&[][..], |list| list.list.order());
                let here = order.iter().position(|id| Some(id) == self.place.record());
                let Some(next) = here
                    .and_then(|here| order.get(here.checked_add_signed(step)?))
                    .cloned()
                else {
                    return Out::info("There are no more records in this list.", now);
                };
                self.focus(from, Focus::Record(next.clone()));
                self.arrive(Place::Record(next, from))
            }
        }
    }

    /// Shows a place, and leaves the history as it is.
    pub(super) fn arrive(&mut self, place: Place) -> Out {
        // A list keeps its order when the operator returns from one of its records. Other screens
        // are sorted.
        let returns = self.place.record().is_some() && self.place.screen() == place.screen();
        (
            self.place,
            self.dialog,
            self.world.trouble,
            self.screens.record.from,
        ) = (place, None, None, 0);
        let Some(id) = self.place.record().cloned() else {
            self.sync(if returns { Reading::Yes } else { Reading::No });
            return Out::none();
        };
        let search = self
            .screens
            .find_box()
            .filter(|_| self.place.screen() == ScreenId::TICKET)
            .map(|find| find.search_for(&id));
        self.screens.answer.open(&id, search.unwrap_or_default());
        let out = Out::none().and(self.read_case());
        let out = out.and([Effect::Open(id.clone())]);
        if matches!(self.place, Place::Ticket(..)) {
            self.drill.iter_mut().for_each(Drill::note_verdict);
            return out.and(self.screens.answer.ask_provider(&self.world, id));
        }
        out
    }

    fn open(&mut self, open: Open, now: Now) -> Out {
        match open {
            Open::Before(id)
                if let Some((id, number)) = self.reading.take_if(|(read, _)| *read == id) =>
            {
                return Open::Approval(id, number).into();
            }
            Open::Nothing | Open::Before(_) => (self.dialog, self.reading) = (None, None),
            Open::Menu(id) => {
                self.dialog = Some(Dialog::Menu(Menu {
                    id: Some(id.clone()),
                    at: 0,
                }));
                // The menu's reasons need the full, current record.
                return Effect::Open(id).into();
            }
            Open::Plan(Request::LookUp, id) => {
                // The support verdict depends on every record of the order.
                let is_open = self.place.record() == Some(&id) && self.reading.is_none();
                let of_order = self.screens.answer.several(&self.world).filter(|_| is_open);
                return Open::LookUp(of_order.unwrap_or_else(|| vec![id])).into();
            }
            Open::Plan(request, ..) if let Some(why) = self.world.why_no_plan(request, now) => {
                return Out::caution(why, now);
            }
            Open::Plan(request, id) => {
                return self.start_plan(
                    request,
                    Subject::One(Box::new(One::new(id.clone(), None))),
                    |run| Effect::Prepare(run, id),
                );
            }
            Open::LookUp(ids) => return self.look_up(ids, now),
            Open::Report => return overview::report(&self.world, now).closing(),
            Open::Group(ids) => return self.plan_group(ids, now),
            Open::GroupApproval(plan) => return self.review_group(plan),
            Open::Approval(_, number) if let Some(plan) = self.world.group_of(number) => {
                return self.review_group(plan);
            }
            Open::Approval(id, number) => {
                self.reading = Some((id.clone(), number));
                let subject = Subject::One(Box::new(One::new(id.clone(), Some(number))));
                return self.start_plan(Request::Resume, subject, |run| Effect::Prepare(run, id));
            }
            // Show the whole card the first time, and later one line. A press while that line is
            // shown opens the card.
            Open::NoDelete
                if self.delete_presses > 0
                    && self
                        .notice
                        .take_if(|shown| shown.text == NO_DELETE)
                        .is_none() =>
            {
                self.delete_presses = self.delete_presses.saturating_add(1);
                return Out::info(NO_DELETE, now);
            }
            Open::NoDelete => self.show_no_delete(),
            Open::FindBox => {
                self.open_find_box();
                return Out::to(Place::Screen(ScreenId::TICKET));
            }
        }
        Out::none()
    }

    /// Starts a look-up. An approval request stays on screen, and any other dialog closes.
    fn look_up(&mut self, ids: Vec<RecordId>, now: Now) -> Out {
        let back = match ids.first() {
            _ if self.plan().is_some() => None,
            Some(id) => Some(Open::Before(id.clone())),
            None => Some(Open::Nothing),
        };
        Out {
            open: back,
            ..look_up::start(self, ids, now)
        }
    }

    fn plan_group(&mut self, ids: Vec<RecordId>, now: Now) -> Out {
        if let Some(why) = self.world.why_no_plan(Request::Resume, now) {
            return Out::caution(why, now);
        }
        if ids.is_empty() {
            return Out::info("There are no payments to resume here.", now).closing();
        }
        let subject = Subject::Group(Box::new(Group::planning(ids.clone())));
        self.start_plan(Request::Resume, subject, |run| {
            Effect::Group(run, GroupTask::Plan(ids))
        })
    }

    fn review_group(&mut self, plan: PlanId) -> Out {
        let subject = Subject::Group(Box::new(Group::reviewing(plan.clone())));
        self.start_plan(Request::Resume, subject, |run| {
            Effect::Group(run, GroupTask::Review(plan))
        })
    }

    /// Opens the plan dialog and starts its first read. It changes no payment.
    fn start_plan(
        &mut self,
        request: Request,
        subject: Subject,
        first: impl FnOnce(Run) -> Effect,
    ) -> Out {
        let steps = self.new_steps(request);
        self.dialog = Some(Dialog::Plan(Box::new(PlanDialog { steps, subject })));
        first(self.last_run).into()
    }

    fn new_steps(&mut self, request: Request) -> Steps {
        // Remove the "Nothing was sent" notice, which would be misleading below the next plan.
        self.notice
            .take_if(|shown| shown.text.starts_with("Cancelled"));
        Steps::new(self.last_run.advance(), request, &self.last_ticket)
    }

    pub(super) fn show_no_delete(&mut self) {
        self.delete_presses = self.delete_presses.saturating_add(1);
        let on = if let Some(Dialog::Menu(menu)) = &self.dialog {
            menu.id.clone()
        } else {
            self.target()
        };
        self.dialog = Some(Dialog::NoDelete(Card { on, from: 0 }));
    }

    /// Sets the input line and passes its text to the screen that uses it.
    pub(super) fn set_line(&mut self, line: Option<LineInput>) {
        if let Some(LineInput {
            typing: Typing::Filter(_),
            field,
        }) = &line
        {
            self.focus(self.place.screen(), Focus::Filter(field.text().to_owned()));
        }
        if let Some(find) = self.screens.find_box() {
            find.typed = line
                .as_ref()
                .filter(|line| matches!(line.typing, Typing::Find))
                .map(|line| line.field.shown());
        }
        self.line = line;
    }

    pub(crate) fn open_find_box(&mut self) {
        self.set_line(Some(LineInput {
            typing: Typing::Find,
            field: Field::new(LONGEST_SEARCH_TEXT),
        }));
    }
}
