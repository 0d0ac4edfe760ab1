//! The "who else" list: other cases with the same cause within a time window, and the money at
//! risk.

use std::collections::HashSet;

use ratatui::layout::Rect;

use crate::effect::{Effect, TicketWish};
use crate::list::{ListState, Reading};
use crate::out::Out;
use crate::sheet::{Sheet, cell, money_cells};
use crate::ui::widgets::rows::{self, not_known, sentence};
use crate::ui::widgets::table::Column;
use crate::ui::{Canvas, Line, Role, Span};
use crate::world::World;
use crate::world::team::Seat;
use monitor::store_error::StoreError;
use payments::ids::{OrderId, ProviderRef, RecordId};
use payments::mask::Masks;
use payments::money::Totals;
use payments::text::safe_value;
use payments::time::stamp;
use payments::time::{Instant, Now, Seconds};
use triage::case::is_keyless;
use triage::others::{MOST_OTHERS, Other};
use triage::verdict::Cause;

/// The time windows that the list alternates between.
const WINDOWS: [(Seconds, &str); 2] = [
    (Seconds(86_400), "24 hours"),
    (Seconds(7 * 86_400), "7 days"),
];

/// The list of other cases and its loading state.
#[derive(Debug, Clone)]
pub struct Others {
    cause: Cause,
    /// The window that is shown, then the other one.
    windows: [(Seconds, &'static str); 2],
    since: Instant,
    found: Option<Result<Vec<Other>, String>>,
    /// Their records and the cursor.
    pub list: ListState<Id>,
}

/// The identity of a row.
pub type Id = (Option<RecordId>, Option<OrderId>, Option<ProviderRef>);

fn id_of(other: &Other) -> Id {
    (
        other.id.clone(),
        other.order.clone(),
        other.provider_ref.clone(),
    )
}

impl Others {
    /// Creates the list for a cause, with the time window that follows the one in `before`.
    pub fn after(before: Option<&Self>, cause: Cause, at: Instant) -> Self {
        let windows = before.map_or(WINDOWS, |before| [before.windows[1], before.windows[0]]);
        Self {
            cause,
            windows,
            since: windows[0].0.before(at),
            found: None,
            list: ListState::default(),
        }
    }

    pub fn query(&self) -> Effect {
        Effect::Ticket(TicketWish::Others(self.cause, self.since))
    }

    /// Requests the refund sheet for these cases and for the record `asked`.
    pub fn refunds(&self, asked: &RecordId, now: Now) -> Out {
        let message = format!(
            "Looking up every case of the last {}. Keep the console open until a notice \
             shows where the list of refunds was saved.",
            self.windows[0].1
        );
        Out::info(message, now).and([Effect::Ticket(TicketWish::Refunds(
            self.cause,
            self.since,
            asked.clone(),
        ))])
    }

    /// Stores the result if it belongs to the latest request.
    pub fn take(&mut self, cause: Cause, since: Instant, found: Result<Vec<Other>, StoreError>) {
        if (cause, since) != (self.cause, self.since) {
            return;
        }
        if let Ok(found) = &found {
            let mut seen = HashSet::new();
            let ids = found
                .iter()
                .map(id_of)
                .filter(|id| seen.insert(id.clone()))
                .collect();
            self.list.sync(ids, Reading::No);
        }
        self.found = Some(found.map_err(|why| why.to_string()));
    }

    fn known(&self) -> &[Other] {
        match &self.found {
            Some(Ok(found)) => found,
            Some(Err(_)) | None => &[],
        }
    }

    fn at_risk(&self) -> Totals {
        self.known()
            .iter()
            .filter_map(|other| other.at_risk.clone())
            .collect()
    }

    /// The list as text.
    pub fn text(&self) -> String {
        let head = format!(
            "{}: {} in the last {}. At risk: {}",
            self.cause.sentence(),
            self.many(),
            self.windows[0].1,
            self.risk()
        );
        let mut masks = Masks::default();
        let rows = self.known().iter().map(|other| {
            let order = other.order.as_ref().map_or("-", |order| order.as_str());
            let money = other
                .at_risk
                .as_ref()
                .map_or_else(|| "not known".to_owned(), ToString::to_string);
            let row = format!(
                "{} {} {order} {money} {}",
                stamp(other.at),
                name(other),
                other.what
            );
            safe_value(&masks.hide_in_id(&row)).into_owned()
        });
        std::iter::once(head)
            .chain(rows)
            .collect::<Vec<_>>()
            .join("\n")
    }

    pub fn sheet(&self) -> Sheet {
        let row = |other: Other| {
            let (scope, key) = other.id.map(|id| (id.scope, id.key)).unzip();
            let ids = [
                cell(scope),
                cell(key),
                cell(other.order),
                cell(other.provider_ref),
                stamp(other.at),
            ];
            ids.into_iter()
                .chain(money_cells(other.at_risk))
                .chain([other.what])
                .collect()
        };
        Sheet::new(
            "others",
            "scope,key,order,provider_ref,at,amount,currency,what",
            self.known().iter().cloned().map(row),
        )
    }

    /// Formats the number of listed cases.
    fn many(&self) -> String {
        match self.known().len() {
            MOST_OTHERS.. => format!("{MOST_OTHERS} or more"),
            fewer => fewer.to_string(),
        }
    }

    fn risk(&self) -> String {
        let sum = self.at_risk();
        let unpriced = self
            .known()
            .iter()
            .filter(|other| other.at_risk.is_none())
            .count();
        let least = if self.known().len() >= MOST_OTHERS {
            "at least "
        } else {
            ""
        };
        let sum = if sum.is_empty() {
            "no known amount".to_owned()
        } else {
            format!("{least}{sum}")
        };
        if unpriced == 0 {
            sum
        } else {
            format!("{sum}, and {unpriced} whose amount is NOT KNOWN")
        }
    }

    pub fn view(&self, world: &World, canvas: &mut Canvas<'_>, area: Rect) {
        let mut lines = vec![
            Line::new(Role::Heading, " WHO ELSE?  ").then(format!("{}.", self.cause.sentence())),
        ];
        match &self.found {
            None => lines.push(Line::new(Role::Info, " i searching…")),
            Some(Err(why)) => lines.push(not_known("who else is affected", why)),
            Some(Ok(_)) => lines.push(
                Line::plain(format!(
                    " {} in the last {}. At risk: ",
                    self.many(),
                    self.windows[0].1
                ))
                .and(Role::Heading, self.risk())
                .then("."),
            ),
        }
        let mut keys = vec![("w", self.windows[1].1), ("Enter", "open"), ("Esc", "back")];
        if world.setup.team.seat == Seat::OnCall {
            keys.extend([("e", "export"), ("E", "refund sheet")]);
        }
        lines.push(
            keys.into_iter()
                .fold(Line::plain(" "), |line, (key, does)| {
                    line.and(Role::Key, key).then(format!(" {does}   "))
                }),
        );
        let rest = sentence(canvas, area, &lines);
        if self.known().is_empty() {
            return;
        }
        let is_shown =
            |(_, cell): &(Column, Cell)| self.known().iter().any(|one| cell(one).is_some());
        let (columns, cells): (Vec<Column>, Vec<Cell>) =
            COLUMNS.into_iter().filter(is_shown).unzip();
        let row = |id: &Id| {
            let other = self.known().iter().find(|other| id_of(other) == *id)?;
            let dash = || rows::span(Role::Normal, "-");
            let cells = cells.iter().map(|cell| cell(other).unwrap_or_else(dash));
            Some(
                [rows::span(Role::Normal, "")]
                    .into_iter()
                    .chain(cells)
                    .collect(),
            )
        };
        let list = (self.list.order(), self.list.position());
        rows::draw(canvas, rest, &columns, list, row);
    }
}

/// Returns one cell of a row. A column is left out if no row has a cell in it.
type Cell = fn(&Other) -> Option<Span>;

const COLUMNS: [(Column, Cell); 6] = [
    (Column::text("WHEN (UTC)", 20, 1), |other| {
        Some(rows::span(Role::Normal, stamp(other.at)))
    }),
    (Column::ids("SCOPE", 8, 0).up_to(16), |other| {
        let id = other.id.as_ref().filter(|_| !is_named_by_order(other))?;
        Some(rows::span(Role::Normal, id.scope.as_str()))
    }),
    (Column::ids("ORDER", 10, 0).up_to(24), |other| {
        let order = other.order_code.as_ref().or(other.order.as_ref());
        Some(rows::or(order, "-"))
    }),
    (Column::numbers("AT RISK", 12, 0).up_to(16), |other| {
        Some(match &other.at_risk {
            Some(money) => rows::span(Role::Normal, money.to_string()),
            None => rows::span(Role::Unknown, "NOT KNOWN"),
        })
    }),
    (Column::ids("KEY", 10, 3).up_to(24), |other| {
        (!is_named_by_order(other)).then(|| rows::span(Role::Normal, key(other)))
    }),
    (Column::text("EVIDENCE", 16, 2).up_to(60), |other| {
        Some(rows::span(Role::Normal, other.what.clone()))
    }),
];

/// Whether its order has a number, and its key is only a row id.
fn is_named_by_order(other: &Other) -> bool {
    other.order_code.is_some() && other.id.as_ref().is_some_and(is_keyless)
}

/// Returns the key, or the provider id if our database has no key.
fn key(other: &Other) -> String {
    let theirs = || {
        other
            .provider_ref
            .as_ref()
            .map_or_else(|| "-".to_owned(), ToString::to_string)
    };
    other
        .id
        .as_ref()
        .map_or_else(theirs, |id| id.key.to_string())
}

fn name(other: &Other) -> String {
    other
        .id
        .as_ref()
        .map_or_else(|| key(other), ToString::to_string)
}
