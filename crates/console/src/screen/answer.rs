//! The answer page of a support case: whether the customer was charged twice, the confidence, and
//! the reply.

use ratatui::layout::Rect;

use super::ticket::Search;
use crate::effect::{Effect, TicketWish};
use crate::keys::keymap::{AppCommand, Command, RowCommand, TicketCommand};
use crate::list::{Cursor as _, moved};
use crate::out::Out;
use crate::place::{Place, ScreenId};
use crate::ui::widgets::panel::{last_row, scrolled};
use crate::ui::widgets::rows::not_known;
use crate::ui::{Canvas, Line};
use crate::world::team::Seat;
use crate::world::{Acting, World};
use monitor::store_error::StoreError;
use payments::ids::RecordId;
use payments::time::{Instant, Now};
use triage::candidates::Candidate;
use triage::case::Case;
use triage::inquiry::CaseLookUp;
use triage::others::Other;
use triage::reply;
use triage::verdict::{Cause, Triage};

mod charges;
mod customer;
mod files;
mod judge;
mod labels;
mod others;
mod view;

use judge::Answered;
use others::Others;

/// The maximum number of a case's records that are read in full and looked up together.
const MOST_RECORDS: usize = 25;

#[derive(Debug, Default)]
enum LookUp {
    #[default]
    NotStarted,
    Running,
    Done(CaseLookUp),
    Failed(String),
}

impl LookUp {
    fn result(&self) -> Option<&CaseLookUp> {
        match self {
            Self::Done(result) => Some(result),
            Self::NotStarted | Self::Running | Self::Failed(_) => None,
        }
    }
}

#[derive(Debug, Default)]
pub struct AnswerScreenState {
    /// How a search found the record, if one did.
    search: Search,
    /// The look-up that was started when the ticket opened.
    look_up: LookUp,
    /// The payments of the same customer, once they were read.
    customer: Option<Result<Vec<Candidate>, String>>,
    /// The case of the record that is open.
    answered: Option<Box<Answered>>,
    /// The error from the last attempt to read the case.
    trouble: Option<String>,
    /// The index of the reply's language among the team's languages.
    language: usize,
    /// The first row that is shown.
    pub from: usize,
    /// Other cases with the same cause, while their list is shown.
    others: Option<Others>,
}

impl AnswerScreenState {
    /// Resets the page for a record that was opened.
    pub fn open(&mut self, id: &RecordId, search: Search) {
        let answered = self.answered.take().filter(|answered| answered.id == *id);
        *self = Self {
            search,
            answered,
            language: self.language,
            ..Self::default()
        };
    }

    /// Starts the look-up of a ticket that was opened, and the search for its customer's payments.
    pub fn ask_provider(&mut self, world: &World, id: RecordId) -> [Effect; 2] {
        self.look_up = LookUp::Running;
        self.judge_again(world);
        [TicketWish::LookUp(id.clone()), TicketWish::Customer(id)].map(Effect::Ticket)
    }

    pub fn on_look_up(&mut self, world: &World, result: Result<CaseLookUp, StoreError>) {
        self.look_up = result.map_or_else(|why| LookUp::Failed(why.to_string()), LookUp::Done);
        self.judge_again(world);
    }

    pub fn on_customer(&mut self, payments: Result<Vec<Candidate>, StoreError>) {
        self.customer = Some(payments.map_err(|why| why.to_string()));
    }

    /// Returns the reason why there is no reply to copy.
    pub fn why_no_reply(&self) -> Option<&'static str> {
        if self.others.is_some() {
            None
        } else if self.search.weakness.is_some() {
            Some(
                "There is no reply, because this may be another customer. Ask for the order number.",
            )
        } else {
            matches!(self.look_up, LookUp::Running)
                .then_some("There is no reply until the provider has responded.")
        }
    }

    /// Whether the footer offers a key on this page.
    pub fn offers(&self, world: &World, command: Command) -> bool {
        if command == Command::App(AppCommand::Actions) {
            return world.setup.team.seat == Seat::OnCall || world.setup.acting == Acting::On;
        }
        let is_about_reply = command == Command::App(AppCommand::Copy)
            || command == Command::Ticket(TicketCommand::Language);
        !is_about_reply || self.why_no_reply().is_none()
    }

    /// The name of the page: the order's number where there is one.
    pub fn title(&self, id: &RecordId) -> String {
        let mut orders = self.triage().into_iter().flat_map(|triage| &triage.orders);
        let code = orders.find_map(|order| order.order_code.as_ref());
        code.map_or_else(|| id.to_string(), |code| format!("order {code}"))
    }

    /// Returns the open record, or the one under the cursor in the list of other cases.
    pub fn target<'a>(&'a self, open: &'a RecordId) -> Option<&'a RecordId> {
        self.others
            .as_ref()
            .map_or(Some(open), |others| others.list.cursor()?.0.as_ref())
    }

    pub fn triage(&self) -> Option<&Triage> {
        Some(&self.answered.as_ref()?.triage)
    }

    pub fn read_at(&self) -> Option<Instant> {
        Some(self.answered.as_ref()?.read_at)
    }

    /// Recomputes the verdict with the newest reads and look-ups.
    pub fn judge_again(&mut self, world: &World) {
        let look_up = self.look_up.result();
        self.answered = self
            .answered
            .take()
            .map(|old| Box::new(Answered::new(world, old.id, old.read, old.read_at, look_up)));
    }

    pub fn on_case(
        &mut self,
        world: &World,
        id: RecordId,
        read: Result<Option<Box<Case>>, StoreError>,
        now: Now,
    ) -> Out {
        let Ok(Some(read)) = read else {
            self.trouble = Some(read.err().map_or_else(
                || "the database no longer has any data about this record".into(),
                |why| why.to_string(),
            ));
            return Out::none();
        };
        // Read every record of the case in full, so that they can be looked up together.
        let unread = read
            .keys_to_ask()
            .into_iter()
            .filter(|other| *other != id && !world.records.contains_key(other));
        let out = Out::none().and(unread.take(MOST_RECORDS).map(Effect::Open));
        let read_at = read.now.unwrap_or_else(|| world.db_now(now));
        let read = Case {
            found: vec![id.clone()],
            asked: self.search.text.clone().or(read.asked),
            ..*read
        };
        (self.answered, self.trouble) = (
            Some(Box::new(Answered::new(
                world,
                id,
                read,
                read_at,
                self.look_up.result(),
            ))),
            None,
        );
        out
    }

    pub fn on_others(
        &mut self,
        cause: Cause,
        since: Instant,
        found: Result<Vec<Other>, StoreError>,
    ) {
        if let Some(others) = &mut self.others {
            others.take(cause, since, found);
        }
    }

    /// Returns the records of the case that were read, if there are several.
    pub fn several(&self, world: &World) -> Option<Vec<RecordId>> {
        let case = &self
            .answered
            .as_ref()
            .filter(|_| self.others.is_none())?
            .case;
        let keys = case.keys_to_ask();
        let keys = keys.iter().filter(|id| !case.is_other_method(id));
        let read = keys
            .filter_map(|id| world.records.get(id))
            .take(MOST_RECORDS);
        Some(
            read.map(|facts| facts.detail.record.id.clone())
                .collect::<Vec<_>>(),
        )
        .filter(|all| all.len() > 1)
    }

    /// Returns the text that `y` copies: the reply for the customer, or the list of other cases.
    pub fn copied(&self, world: &World) -> Option<String> {
        let (answered, language) = (
            self.answered.as_ref()?,
            world.setup.team.languages.nth(self.language),
        );
        Some(self.others.as_ref().map_or_else(
            || reply::customer(&answered.case, &answered.triage, language),
            Others::text,
        ))
    }

    pub fn dashboard_links(&self) -> Vec<&str> {
        let answered = self.answered.as_ref().filter(|_| self.others.is_none());
        answered
            .map(|one| one.case.dashboard_links())
            .unwrap_or_default()
    }

    pub fn on_command(
        &mut self,
        world: &World,
        (id, from): (&RecordId, ScreenId),
        command: RowCommand,
        now: Now,
    ) -> Option<Out> {
        match (command, self.target(id).cloned(), &mut self.others) {
            (RowCommand::Move(motion), _, Some(others)) => {
                others.list.go(motion, world.page_rows());
            }
            (RowCommand::Move(motion), _, None) => {
                let last = last_row(&self.lines(world, world.size.0), world.size);
                self.from = moved(self.from, motion, world.page_rows(), last);
            }
            (RowCommand::Enter, None, _) => {
                return Some(Out::info(
                    "This row has only a provider id, so there is no record to open.",
                    now,
                ));
            }
            (RowCommand::Enter, Some(id), None) => return Some(Out::to(Place::Record(id, from))),
            (RowCommand::Enter, Some(other), _) if other != *id => {
                return Some(Out::to(Place::Ticket(other, from)));
            }
            (RowCommand::Enter | RowCommand::Back, _, Some(_)) => self.others = None,
            _ => return None,
        }
        Some(Out::none())
    }

    pub fn on_ticket_command(&mut self, world: &World, command: TicketCommand, now: Now) -> Out {
        let Some(answered) = &self.answered else {
            return Out::caution("There is no verdict yet.", now);
        };
        let language = world.setup.team.languages.nth(self.language);
        match (command, &self.others, answered.triage.cause) {
            (TicketCommand::Facts, Some(others), _) => Effect::Copy(others.text()).into(),
            (TicketCommand::Facts, None, _) => {
                Effect::Copy(files::facts(answered, self.search.weakness, now)).into()
            }
            (TicketCommand::Export, None, _) if let Some(why) = self.why_no_reply() => {
                Out::caution(why, now)
            }
            (TicketCommand::Export, Some(others), _) => {
                Effect::Export(others.sheet().files(now)).into()
            }
            (TicketCommand::Export, None, _) => {
                Effect::Export(files::export(answered, language, now)).into()
            }
            (TicketCommand::Refunds, Some(others), _) => others.refunds(&answered.id, now),
            (TicketCommand::Others | TicketCommand::Refunds, before, Some(cause)) => {
                let others = Others::after(before.as_ref(), cause, world.db_now(now));
                self.others.insert(others).query().into()
            }
            (TicketCommand::Others | TicketCommand::Refunds, _, None) => Out::info(
                "No cause was identified, so similar cases cannot be searched for.",
                now,
            ),
            (TicketCommand::Language, ..) => {
                self.language += 1;
                Out::none()
            }
            (TicketCommand::Verdict, ..) => Out::none(),
        }
    }

    fn lines(&self, world: &World, width: u16) -> Vec<Line> {
        match &self.answered {
            Some(answered) => view::lines(world, self, answered, width.into()),
            None => vec![not_known(
                "the answer",
                self.trouble.as_deref().unwrap_or("loading"),
            )],
        }
    }

    pub fn view(&self, world: &World, canvas: &mut Canvas<'_>, area: Rect) {
        match &self.others {
            Some(others) => others.view(world, canvas, area),
            None => scrolled(canvas, area, &self.lines(world, area.width), self.from),
        }
    }
}
