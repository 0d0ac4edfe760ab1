//! The columns of the record lists, each with its width and its cell function.

use super::marking;
use crate::decision;
use crate::place::TimeFormat;
use crate::retry_text;
use crate::screen::record::{key_left, sign_of};
use crate::sheet::{Sheet, cell, money_cells};
use crate::ui::widgets::rows::or;
use crate::ui::widgets::table::Column;
use crate::ui::{Role, Span};
use crate::world::World;
use guard::action::next_step_label;
use monitor::snapshot::Signal;
use payments::ids::RecordId;
use payments::record::Record;
use payments::time::stamp;
use payments::time::{Now, age, format_duration, since};

/// A function that returns a column's cell for a record.
pub type Cell = fn(&World, &Record, Now) -> Span;

/// Returns the columns. A retry request widens the NEXT column at the cost of the recovery point.
pub fn for_list(world: &World, ids: &[RecordId], now: Now) -> (Vec<Column>, Vec<Cell>) {
    let retry_text = ids
        .iter()
        .any(|id| retry_text::next_step_label(world, id, now).is_some());
    let is_decided = ids.iter().any(|id| decision::waiting(world, id).is_some());
    let (at, next) = match (is_decided, retry_text) {
        (true, _) => (13, 24),
        (false, true) => (13, 15),
        (false, false) => (15, 9),
    };
    // A narrow window drops the recovery point before it drops the news that a payment is decided.
    let (at_rank, next_rank) = if is_decided { (3, 2) } else { (2, 3) };
    let when = if world.zone == TimeFormat::Ages {
        "AGE"
    } else {
        "SINCE"
    };
    let table: [(Column, Cell); 11] = [
        (Column::ids("SCOPE", 8, 1).up_to(16), |_, r, _| {
            plain(&r.id.scope)
        }),
        (Column::ids("KEY", 12, 0).up_to(24), |_, r, _| {
            plain(&r.id.key)
        }),
        (
            Column::text(when, 6, 1).up_to(17),
            |world, r, now| match world.zone {
                TimeFormat::Ages => plain(&format_duration(age(r.created_at, world.db_now(now)))),
                TimeFormat::Utc => plain(&since(r.created_at, world.db_now(now))),
            },
        ),
        (
            Column::text("STUCK AT", at, at_rank).up_to(15),
            |_, r, _| or(r.recovery_point.as_ref(), "?"),
        ),
        (Column::numbers("AMOUNT", 12, 1).up_to(14), |_, r, _| {
            or(r.money.as_ref(), "?")
        }),
        (Column::text("PROVIDER", 9, 6).up_to(12), |_, r, _| {
            or(r.provider.as_ref(), "?")
        }),
        (Column::numbers("TRY", 3, 5), |_, r, _| {
            or(r.attempt.map(|attempt| attempt.0), "?")
        }),
        (Column::text("KEY LEFT", 8, 7), |world, r, now| {
            plain(&key_left(world, r, now))
        }),
        (Column::text("NEXT", next, next_rank), next_of),
        (Column::ids("ORDER", 10, 8).up_to(14), |_, r, _| {
            or(r.order.as_ref(), "-")
        }),
        (Column::text("OWNER", 8, 9).up_to(12), |_, r, _| {
            or(r.owner.as_ref(), "-")
        }),
    ];
    // Where no records are mapped, a payment has neither a recovery point nor attempts.
    let alone = world
        .snapshot()
        .is_some_and(|snapshot| snapshot.signals_off.contains_key(&Signal::Stuck));
    table
        .into_iter()
        .filter(|(column, _)| !alone || !["STUCK AT", "TRY"].contains(&column.title))
        .unzip()
}

/// The sign and the cells of a record.
pub fn row(world: &World, id: &RecordId, cells: &[Cell], now: Now) -> Vec<Span> {
    let mark = marking::sign(world, id);
    let Some(record) = world.latest_poll.record(id) else {
        return vec![
            Span {
                role: Role::Unknown,
                text: format!(" ?{mark}"),
            },
            plain(&id.scope),
            plain(&id.key),
        ];
    };
    let (sign, role) = sign_of(world, record);
    let sign = Span {
        role,
        text: format!("{sign}{mark}"),
    };
    std::iter::once(sign)
        .chain(cells.iter().map(|cell| cell(world, record, now)))
        .collect()
}

fn plain(text: &impl ToString) -> Span {
    Span {
        role: Role::Normal,
        text: text.to_string(),
    }
}

/// Exports the records with all their ids, regardless of the window's width.
pub fn sheet(name: &'static str, world: &World, ids: &[RecordId], now: Now) -> Sheet {
    let row = |record: &Record| {
        let (one, next) = (record.clone(), next_of(world, record, now).text);
        let mut cells = vec![
            one.id.scope.to_string(),
            one.id.key.to_string(),
            cell(one.order),
            cell(one.payment),
        ];
        cells.extend(money_cells(one.money));
        cells.extend([
            cell(one.provider),
            cell(one.provider_ref),
            cell(one.payment_status),
            stamp(one.created_at),
            next,
        ]);
        cells
    };
    let heads = "scope,key,order,payment,amount,currency,provider,provider_ref,status,since,next";
    Sheet::new(
        name,
        heads,
        ids.iter().filter_map(|id| world.record(id)).map(row),
    )
}

fn next_of(world: &World, record: &Record, now: Now) -> Span {
    if let Some(retry_text) = retry_text::next_step_label(world, &record.id, now) {
        return retry_text;
    }
    let has_look_up = world
        .records
        .get(&record.id)
        .is_some_and(|facts| !facts.evidence.is_empty());
    if !has_look_up && let Some(surveyed) = world.surveyed(record) {
        return plain(&surveyed.next);
    }
    match world.step(&record.id, now) {
        Some(step) => plain(&next_step_label(&step)),
        None if record.lease.is_live(world.db_now(now)) => plain(&"wait"),
        None => plain(&"lookup"),
    }
}
