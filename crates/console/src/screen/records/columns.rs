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
use guard::action::{next_step_label, step_label};
use guard::payment_state::PaymentState;
use payments::ids::RecordId;
use payments::record::Record;
use payments::time::stamp;
use payments::time::{Now, age, format_duration, since};

/// A function that returns a column's cell for a record.
pub type Cell = fn(&World, &Record, Now) -> Span;

/// Returns the columns that this mapping can fill.
pub fn for_list(world: &World, ids: &[RecordId]) -> (Vec<Column>, Vec<Cell>) {
    let records = || ids.iter().filter_map(|id| world.record(id));
    let is_decided = ids.iter().any(|id| decision::waiting(world, id).is_some());
    // A narrow window drops the recovery point before it drops the news that a payment is decided.
    let next = if is_decided {
        Column::text("NEXT", 24, 2)
    } else {
        Column::text("NEXT", 15, 3).up_to(21)
    };
    let state: (Column, Cell) = (Column::text("STATE", 24, 4), |world, r, _| {
        or(world.state_of(r).map(PaymentState::label), "not asked yet")
    });
    let state = records()
        .any(|one| world.state_of(one).is_some())
        .then_some(state);
    let customer: (Column, Cell) = (Column::text("CUSTOMER", 16, 6).up_to(32), |world, r, _| {
        or(world.customer_of(r), "-")
    });
    let customer = records()
        .any(|one| world.customer_of(one).is_some())
        .then_some(customer);
    let when = match world.zone {
        TimeFormat::Ages => "AGE",
        TimeFormat::Utc => "SINCE",
    };
    let age_and_amount: [(Column, Cell); 2] = [
        (Column::text(when, 6, 1).up_to(17), age_of),
        (Column::numbers("AMOUNT", 12, 1).up_to(14), |_, r, _| {
            or(r.money.as_ref(), "?")
        }),
    ];
    let order: Cell = |world, r, _| or(world.order_number_of(r), "-");
    let next: (Column, Cell) = (next, |world, r, now| {
        let Span { role, text } = next_of(world, r, now);
        let can_be_paid = matches!(
            world.state_of(r),
            Some(PaymentState::Declined | PaymentState::Abandoned)
        );
        let text = match text.as_str() {
            "escalate" if world.is_escalated(&r.id) => "escalated",
            // The recovery table refuses an attempt that the customer can still complete.
            "escalate" if can_be_paid => "still payable",
            step => step_label(step),
        };
        let text = text.to_owned();
        Span { role, text }
    });
    let mut columns: Vec<(Column, Cell)> = Vec::new();
    if world.has_records() {
        columns.extend(record_ids());
        columns.extend(age_and_amount);
        columns.extend(state);
        columns.push(next);
        columns.extend(record_details());
        columns.push((Column::ids("ORDER", 10, 8).up_to(14), order));
    } else {
        columns.push(if records().any(|one| one.order.is_some()) {
            (Column::ids("ORDER", 8, 0).up_to(24), order)
        } else {
            (Column::ids("PAYMENT", 8, 0).up_to(24), |_, r, _| {
                plain(&r.id.key)
            })
        });
        columns.extend(customer);
        columns.extend(age_and_amount);
        columns.extend(state);
        columns.push(next);
    }
    if world.setup.context.terms.len() != 1 {
        columns.push((Column::text("PROVIDER", 9, 7).up_to(12), |_, r, _| {
            or(r.provider.as_ref(), "?")
        }));
    }
    if records().any(|one| one.owner.is_some()) {
        columns.push((Column::text("OWNER", 8, 9).up_to(12), |_, r, _| {
            or(r.owner.as_ref(), "-")
        }));
    }
    columns.into_iter().unzip()
}

fn record_ids() -> [(Column, Cell); 2] {
    [
        (Column::ids("SCOPE", 8, 1).up_to(16), |_, r, _| {
            plain(&r.id.scope)
        }),
        (Column::ids("KEY", 12, 0).up_to(24), |_, r, _| {
            plain(&r.id.key)
        }),
    ]
}

fn record_details() -> [(Column, Cell); 3] {
    [
        (Column::text("STUCK AT", 15, 5), |_, r, _| {
            or(r.recovery_point.as_ref(), "?")
        }),
        (Column::numbers("TRY", 3, 6), |_, r, _| {
            or(r.attempt.map(|attempt| attempt.0), "?")
        }),
        (Column::text("KEY LEFT", 8, 7), |world, r, now| {
            plain(&key_left(world, r, now))
        }),
    ]
}

fn age_of(world: &World, record: &Record, now: Now) -> Span {
    let now = world.db_now(now);
    match world.zone {
        TimeFormat::Ages => plain(&format_duration(age(record.created_at, now))),
        TimeFormat::Utc => plain(&since(record.created_at, now)),
    }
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
