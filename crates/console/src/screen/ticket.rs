//! Tab 7, Ticket: a search box for whatever the customer provided, and the matching records.

use monitor::store_error::StoreError;
use ratatui::layout::Rect;

use crate::effect::{Effect, SearchNumber, TicketWish};
use crate::keys::keymap::RowCommand;
use crate::list::{Cursor, ListState, Reading};
use crate::out::{Open, Out};
use crate::place::{Place, ScreenId};
use crate::tab::{Name, Screen};
use crate::ui::widgets::panel::wrapped;
use crate::ui::widgets::rows::{self, not_known, sentence};
use crate::ui::widgets::table::Column;
use crate::ui::{Canvas, Line, Role, Span};
use crate::world::World;
use payments::ids::RecordId;
use payments::text::wide::wrap;
use payments::time::Instant;
use payments::time::Now;
use triage::candidates::{Candidate, MOST_CANDIDATES, Matched};
use triage::search_term::SearchTerms;

/// The number of rows of typed text that are shown, counted from the end.
const TYPED_ROWS: usize = 4;

const NAME: Name = Name {
    id: ScreenId::TICKET,
    titles: ["Ticket", "Ticket"],
    word: "ticket",
    says: "Ticket: whether a customer was charged twice, and what to reply",
    queries: &["get_find", "get_find_paid", "get_case"],
};

/// The progress of the search.
#[derive(Debug, Clone, Default)]
enum Finding {
    #[default]
    Nothing,
    /// The results so far, while more terms are being searched for.
    Asked(Vec<Candidate>),
    Found(Vec<Candidate>),
    Failed(String),
}

#[derive(Debug, Clone, Default)]
pub struct TicketScreenState {
    /// The text of the box with its cursor, while somebody types.
    pub typed: Option<String>,
    /// The search text, as it was typed.
    pub asked: String,
    search_number: SearchNumber,
    finding: Finding,
    /// The words of the search text that have not been tried yet. Any of them may be an id.
    terms: SearchTerms,
    list: ListState<RecordId>,
}

impl TicketScreenState {
    pub fn ask(&mut self, text: &str, at: Instant) -> Out {
        let (search_number, terms) = (
            SearchNumber(self.search_number.0.saturating_add(1)),
            SearchTerms::from_text(text, at),
        );
        *self = Self {
            asked: text.to_owned(),
            search_number,
            terms,
            ..Self::default()
        };
        self.look_on(Vec::new())
    }

    pub fn on_found(
        &mut self,
        search_number: SearchNumber,
        found: Result<Vec<Candidate>, StoreError>,
    ) -> Out {
        match (&self.finding, found) {
            _ if search_number != self.search_number => {}
            (Finding::Asked(before), Ok(found)) => {
                let all = [before.clone(), self.terms.check(found)].concat();
                return self.look_on(all);
            }
            (Finding::Asked(before), Err(StoreError::TimedOut { .. }))
                if self.terms.skip_after_timeout() =>
            {
                return self.look_on(before.clone());
            }
            (_, Err(why)) => self.finding = Finding::Failed(why.to_string()),
            (_, Ok(_)) => {}
        }
        Out::none()
    }

    /// Looks for the next term, or shows what was found.
    fn look_on(&mut self, found: Vec<Candidate>) -> Out {
        if let Some(term) = self.terms.next(found.len()) {
            self.finding = Finding::Asked(found);
            return Effect::Ticket(TicketWish::Find(self.search_number, term)).into();
        }
        if let Some(gap) = self.terms.gap().filter(|_| found.is_empty()) {
            self.finding = Finding::Failed(gap);
            return Out::none();
        }
        let mut seen = std::collections::BTreeSet::new();
        self.list.sync(
            found
                .iter()
                .map(|one| &one.id)
                .filter(|id| seen.insert(*id))
                .cloned()
                .collect(),
            Reading::No,
        );
        let out =
            direct(&found).map_or_else(Out::none, |id| Out::to(Place::Ticket(id.clone(), NAME.id)));
        self.finding = Finding::Found(found);
        out
    }
}

/// Returns the record to open directly, if all results belong to one order of one scope.
pub fn direct(candidates: &[Candidate]) -> Option<&RecordId> {
    let first = candidates
        .first()
        .filter(|one| one.matched == Matched::Id && candidates.len() < MOST_CANDIDATES)?;
    let same = |one: &Candidate| {
        one.id == first.id
            || (one.id.scope == first.id.scope && one.order.is_some() && one.order == first.order)
    };
    candidates.iter().all(same).then_some(&first.id)
}

const COLUMNS: &[Column] = &[
    Column::text("MATCHED", 14, 0).up_to(30),
    Column::ids("SCOPE", 8, 0).up_to(18),
    Column::ids("ORDER", 10, 0).up_to(24),
    Column::numbers("AMOUNT", 12, 0).up_to(18),
    Column::text("WHEN (UTC)", 17, 1),
    Column::ids("KEY", 10, 3).up_to(24),
    Column::ids("PAYMENT", 8, 4).up_to(20),
];

impl Screen for TicketScreenState {
    fn name(&self) -> Name {
        NAME
    }

    fn cursor(&mut self) -> Option<&mut dyn Cursor> {
        Some(&mut self.list)
    }

    fn target(&self, _: &World) -> Option<RecordId> {
        self.list.cursor().cloned()
    }

    fn on_command(&mut self, world: &World, command: RowCommand, _: Now) -> Option<Out> {
        let opened = self.target(world).map_or_else(
            || Open::FindBox.into(),
            |id| Out::to(Place::Ticket(id, NAME.id)),
        );
        (command == RowCommand::Enter).then_some(opened)
    }

    fn view(&self, world: &World, canvas: &mut Canvas<'_>, area: Rect, _: Now) {
        let mut lines = vec![
            Line::new(
                Role::Heading,
                " Was this customer charged twice, and what should I reply?",
            ),
            Line::plain(
                " Type or paste an order, payment, key, provider id, customer, an amount with \
                 its date, or the whole message.",
            ),
        ];
        lines.extend(box_lines(self, area.width, canvas));
        match &self.finding {
            Finding::Nothing => {}
            Finding::Asked(_) => lines.push(Line::new(Role::Info, " i searching…")),
            Finding::Failed(why) => lines.push(not_known("which payment this is", why)),
            Finding::Found(found) if found.is_empty() => {
                lines.push(not_known(
                    "which payment this is",
                    "nothing matches. Ask the customer for the order number or the text on the \
                 bank statement. An amount without a date is searched for in the last week \
                 only.",
                ));
                lines.push(Line::plain(
                    "   The customer may still have been charged, so do not promise anything.",
                ));
                let warnings = world
                    .snapshot()
                    .into_iter()
                    .flat_map(|snapshot| &snapshot.warnings);
                lines.extend(
                    warnings
                        .map(|warning| Line::new(Role::Unknown, format!(" ? {}", warning.what))),
                );
            }
            Finding::Found(found) => {
                let many = self.list.order().len();
                lines.push(
                    Line::plain(format!(
                        " {many} {}. Select the one with the customer's order and amount, \
                         then press ",
                        if many == 1 {
                            "record matches"
                        } else {
                            "records match"
                        }
                    ))
                    .and(Role::Key, "Enter")
                    .then("."),
                );
                if found.iter().any(|one| one.matched == Matched::Word) {
                    lines.push(
                        Line::new(
                            Role::Caution,
                            " ! A word of the message matches, but may mean something else: ",
                        )
                        .then("this may be somebody else's payment."),
                    );
                }
                if found.iter().any(|one| one.matched == Matched::Amount) {
                    lines.push(
                        Line::new(Role::Caution, " ! Matched by amount and date only: ").then(
                            "this may be anyone's payment. Before you reply, ask for the order \
                         number or the text on the bank statement.",
                        ),
                    );
                }
                if found.iter().any(|one| one.matched == Matched::Hint) {
                    lines.push(Line::new(
                        Role::Caution,
                        " ! Matched by e-mail or card digits only. Ask for the order number.",
                    ));
                }
                lines.extend(scopes_line(found));
            }
        }
        let found = if let Finding::Found(found) = &self.finding {
            found.as_slice()
        } else {
            &[]
        };
        if found.is_empty() {
            canvas.lines(area, &wrapped(&lines, usize::from(area.width), canvas));
            return;
        }
        let rest = sentence(canvas, area, &lines);
        let cells = |id: &RecordId| {
            found
                .iter()
                .find(|candidate| candidate.id == *id)
                .map(cells)
        };
        let list = (self.list.order(), self.list.position());
        rows::draw(canvas, rest, COLUMNS, list, cells);
    }
}

/// Warns if the results span several scopes, because two clients may use the same order id.
fn scopes_line(found: &[Candidate]) -> Option<Line> {
    let mut scopes: Vec<&str> = found
        .iter()
        .map(|candidate| candidate.id.scope.as_str())
        .collect();
    scopes.sort_unstable();
    scopes.dedup();
    (scopes.len() > 1).then(|| {
        Line::new(
            Role::Caution,
            format!(" ! The results are from {} scopes: ", scopes.len()),
        )
        .then("the same order or key in another scope belongs to another client and customer.")
    })
}

fn box_lines(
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
        let mut shown = wrap(
            shown,
            usize::from(width.saturating_sub(12)).max(10),
            canvas.charset(),
        );
        if shown.len() > 2 {
            shown.truncate(2);
            shown.push(canvas.look().glyphs.cut.to_owned());
        }
        return labelled(shown, Role::Dim);
    };
    let mut rows = wrap(
        typed,
        usize::from(width.saturating_sub(12)).max(10),
        canvas.charset(),
    );
    let hidden = rows.len().saturating_sub(TYPED_ROWS);
    let mut lines = labelled(rows.split_off(hidden), Role::Field);
    lines.push(
        Line::plain("       ")
            .and(Role::Key, "Enter")
            .then(" searches    ")
            .and(Role::Key, "Esc")
            .then(" leaves the box"),
    );
    lines
}

fn labelled(rows: Vec<String>, role: Role) -> Vec<Line> {
    let label = |nth: usize| if nth == 0 { " FIND  " } else { "       " };
    rows.into_iter()
        .enumerate()
        .map(|(nth, row)| Line::new(Role::Heading, label(nth)).and(role, row))
        .collect()
}

fn cells(candidate: &Candidate) -> Vec<Span> {
    let or_dash = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
    vec![
        rows::span(Role::Normal, ""),
        rows::span(Role::Normal, candidate.why.clone()),
        rows::span(Role::Normal, candidate.id.scope.to_string()),
        rows::span(
            Role::Normal,
            or_dash(candidate.order.as_ref().map(ToString::to_string)),
        ),
        match &candidate.money {
            Some(money) => rows::span(Role::Normal, money.to_string()),
            None => rows::span(Role::Unknown, "NOT KNOWN"),
        },
        rows::span(
            Role::Normal,
            or_dash(
                candidate
                    .at
                    .map(|at| at.format("%Y-%m-%d %H:%MZ").to_string()),
            ),
        ),
        rows::span(Role::Normal, candidate.id.key.to_string()),
        rows::span(
            Role::Normal,
            or_dash(candidate.payment.as_ref().map(ToString::to_string)),
        ),
    ]
}
