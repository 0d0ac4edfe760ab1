//! Tab 7, Ticket: a search box for whatever the customer provided, and the matching records.

use std::collections::{BTreeMap, BTreeSet};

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
use crate::ui::{Canvas, Line, Role};
use crate::world::World;
use payments::ids::RecordId;
use payments::text::wide::wrap;
use payments::time::Instant;
use payments::time::Now;
use triage::candidates::{Candidate, MOST_CANDIDATES};
use triage::search_term::{SearchTerms, unused_sentence};

/// The number of rows of typed text that are shown, counted from the end.
const TYPED_ROWS: usize = 4;

const NAME: Name = Name {
    id: ScreenId::TICKET,
    titles: ["Ticket", "Ticket"],
    word: "ticket",
    says: "Ticket: whether a customer was charged twice, and what to reply",
    queries: &["get_find", "get_find_paid", "get_names", "get_case"],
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
    /// The weak matches of earlier searches, whose pages the history of screens can show again.
    earlier_weak: BTreeMap<RecordId, &'static str>,
}

/// How a search led to the record that is open.
#[derive(Debug, Clone, Default)]
pub struct Search {
    pub text: Option<String>,
    /// The reason why the record may be another customer's.
    pub weakness: Option<&'static str>,
    /// A sentence about the terms that were not used.
    pub unused: Option<String>,
}

impl TicketScreenState {
    /// Describes how a search found a record. It is empty if none did.
    pub fn search_for(&self, id: &RecordId) -> Search {
        let own = self.found().iter().filter(|one| one.id == *id);
        // The strongest of its matches counts.
        match own.map(|one| one.weakness(&self.asked)).min() {
            Some(weakness) => Search {
                text: Some(self.asked.clone()),
                weakness,
                unused: unused_sentence(self.terms.unused()),
            },
            None => Search {
                weakness: self.earlier_weak.get(id).copied(),
                ..Search::default()
            },
        }
    }

    fn found(&self) -> &[Candidate] {
        if let Finding::Found(found) = &self.finding {
            found
        } else {
            &[]
        }
    }

    pub fn ask(&mut self, text: &str, at: Instant) -> Out {
        let (search_number, terms) = (
            SearchNumber(self.search_number.0.saturating_add(1)),
            SearchTerms::from_text(text, at),
        );
        let mut earlier_weak = std::mem::take(&mut self.earlier_weak);
        for one in self.found() {
            match self.search_for(&one.id).weakness {
                Some(weakness) => earlier_weak.insert(one.id.clone(), weakness),
                None => earlier_weak.remove(&one.id),
            };
        }
        *self = Self {
            earlier_weak,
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
        let mut seen = BTreeSet::new();
        self.list.sync(
            found
                .iter()
                .map(|one| &one.id)
                .filter(|id| seen.insert(*id))
                .cloned()
                .collect(),
            Reading::No,
        );
        let out = direct(&found, &self.asked)
            .map_or_else(Out::none, |id| Out::to(Place::Ticket(id.clone(), NAME.id)));
        self.finding = Finding::Found(found);
        out
    }
}

/// Returns the record to open directly, if the match is not weak and all results belong to one
/// order of one scope.
pub fn direct<'a>(candidates: &'a [Candidate], asked: &str) -> Option<&'a RecordId> {
    let first = candidates
        .first()
        .filter(|one| one.weakness(asked).is_none() && candidates.len() < MOST_CANDIDATES)?;
    let same = |one: &Candidate| {
        one.id == first.id
            || (one.id.scope == first.id.scope && one.order.is_some() && one.order == first.order)
    };
    candidates.iter().all(same).then_some(&first.id)
}

/// Returns the text of a cell. A column is left out if no candidate has one.
type Cell = fn(&Candidate) -> Option<String>;

const COLUMNS: [(Column, Cell); 8] = [
    (Column::ids("ORDER", 8, 0).up_to(24), |one| {
        one.order_number().map(ToString::to_string)
    }),
    (Column::text("CUSTOMER", 14, 1).up_to(32), |one| {
        one.names.customer().map(str::to_owned)
    }),
    (Column::numbers("AMOUNT", 12, 0).up_to(18), |one| {
        let money = one.money.as_ref().map(ToString::to_string);
        money.or_else(|| Some("NOT KNOWN".to_owned()))
    }),
    (Column::text("WHEN (UTC)", 17, 0), |one| {
        Some(one.at?.format("%Y-%m-%d %H:%MZ").to_string())
    }),
    (Column::text("MATCHED", 14, 2).up_to(30), |one| {
        Some(one.why.clone())
    }),
    (Column::ids("SCOPE", 8, 0).up_to(18), |one| {
        one.has_record().then(|| one.id.scope.to_string())
    }),
    (Column::ids("KEY", 10, 3).up_to(24), |one| {
        one.has_record().then(|| one.id.key.to_string())
    }),
    (Column::ids("PAYMENT", 8, 4).up_to(20), |one| {
        let payment = one.payment.as_ref().map(ToString::to_string);
        payment.filter(|_| one.names.order_code.is_none())
    }),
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
            Line::plain(" Type or paste an order number, an e-mail address, or the whole message."),
        ];
        // The results need the room.
        if !self.found().is_empty() {
            lines.clear();
        }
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
                let matches = if many == 1 {
                    "payment matches"
                } else {
                    "payments match"
                };
                lines.push(
                    Line::plain(format!(
                        " {many} {matches}. Select the customer's, then press "
                    ))
                    .and(Role::Key, "Enter")
                    .then("."),
                );
                let weaknesses: BTreeSet<&str> = found
                    .iter()
                    .filter_map(|one| one.weakness(&self.asked))
                    .collect();
                lines.extend(weaknesses.into_iter().map(weak_match));
                lines.extend(
                    unused_sentence(self.terms.unused())
                        .map(|sentence| Line::new(Role::Caution, format!(" ! {sentence}"))),
                );
                lines.extend(scopes_line(found));
            }
        }
        let found = self.found();
        if found.is_empty() {
            canvas.lines(area, &wrapped(&lines, usize::from(area.width), canvas));
            return;
        }
        let rest = sentence(canvas, area, &lines);
        let (columns, texts): (Vec<Column>, Vec<Cell>) = COLUMNS
            .into_iter()
            .filter(|(_, text)| found.iter().any(|one| text(one).is_some()))
            .unzip();
        let cells = |id: &RecordId| {
            let candidate = found.iter().find(|candidate| candidate.id == *id)?;
            let cells = texts.iter().map(|text| rows::or(text(candidate), "-"));
            Some(
                [rows::span(Role::Normal, "")]
                    .into_iter()
                    .chain(cells)
                    .collect(),
            )
        };
        let list = (self.list.order(), self.list.position());
        rows::draw(canvas, rest, &columns, list, cells);
    }
}

/// The warning that a weak match has in the list and on its answer.
pub(super) fn weak_match(weakness: &str) -> Line {
    Line::new(Role::Caution, format!(" ! {weakness}: ")).then("this may be another customer.")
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
