//! Which table holds the payments, and which of its columns say what.

use super::catalogue::{Column, Kind, Table};
use super::evidence::Certainty::{self, Sure, Unsure};
use super::evidence::{Bar, heaviest};
use super::lexicon::Sense as S;
use super::names::{comment_senses, senses, weigh};
use super::proposal::Relation;
use super::records::says_idempotency;
use super::roles;
use super::sample::Orders;
use super::states::{State, Words, marked};
use crate::mapping::Source;

/// What the words of a table's name weigh.
const NAMES: &[(S, i32)] = &[
    (S::Payment, 6),
    (S::Movement, 4),
    (S::ApiKey, -12),
    (S::Subscription, -2),
    (S::Refund, -9),
    (S::Log, -12),
    (S::Event, -9),
    (S::Webhook, -12),
    (S::Outbox, -12),
    (S::Inbox, -12),
    (S::Attempt, -5),
    (S::Item, -6),
    (S::Method, -9),
    (S::Plan, -9),
    (S::Fee, -6),
    (S::Account, -5),
    (S::Customer, -3),
    (S::Card, -5),
    (S::Idempotency, -12),
    (S::Type, -6),
    (S::Request, -2),
    (S::Balance, -6),
];

/// What its columns weigh when they are found.
const COLUMNS: &[(&str, i32)] = &[
    ("amount", 4),
    ("status", 3),
    ("currency", 2),
    ("provider_ref", 3),
    ("provider", 1),
    ("created_at", 1),
    ("order_id", 1),
];

const BAR: Bar = Bar {
    sure: 9,
    lead: 3,
    ask: Some(7),
};

/// The words of a mapping for the states, in the order they are written.
pub const STATES: &[(State, &str)] = &[
    (State::Created, "created"),
    (State::Open, "open"),
    (State::Unknown, "unknown"),
    (State::Succeeded, "succeeded"),
    (State::Refunded, "refunded"),
    (State::Failed, "failed"),
];

pub fn find(tables: &[Table], chosen: Option<&str>) -> Option<Relation> {
    if let Some(chosen) = chosen {
        return tables
            .iter()
            .find(|table| table.written == chosen)
            .map(|table| relation(table, Sure));
    }
    let (best, certainty) = heaviest(tables.iter().map(|table| (weigh_table(table), table)), BAR)?;
    Some(relation(best, certainty))
}

/// What speaks for a table: its name, or what its comment begins with, and the columns it has.
fn weigh_table(table: &Table) -> i32 {
    let name = weigh(NAMES, &senses(&table.name));
    let comment = table
        .comment
        .as_deref()
        .map_or(0, |comment| weigh(NAMES, &comment_senses(comment)));
    let found = columns(table, Sure);
    let columns: i32 = COLUMNS
        .iter()
        .filter(|(name, _)| found.get(name).is_some())
        .map(|(_, weight)| *weight)
        .sum();
    // A status alone can be anything's.
    let nothing_to_pay = if found.get("amount").is_none() { -1 } else { 0 };
    name.saturating_add(if name == 0 { comment } else { 0 })
        .saturating_add(columns)
        .saturating_add(nothing_to_pay)
}

fn columns(table: &Table, certainty: Certainty) -> Relation {
    let mut relation = Relation::new(table, certainty);
    // The key is the client's: no other role may take it.
    if let Some(key) = table.columns.iter().find(|column| says_idempotency(column)) {
        relation.set("key", Source::One(key.name.clone()), certainty);
    }
    relation.fill(
        table,
        &[
            &roles::ID,
            &roles::AMOUNT,
            &roles::CURRENCY,
            &roles::STATUS,
            &roles::CREATED,
            &roles::UPDATED,
            &roles::PROVIDER_REF,
            &roles::PROVIDER,
            &roles::ORDER,
            &roles::CUSTOMER,
        ],
    );
    relation.entries.retain(|entry| entry.role != "key");
    relation
}

fn relation(table: &Table, certainty: Certainty) -> Relation {
    let mut relation = columns(table, certainty);
    relation.put_provider_key(table);
    let column = |name: Option<&str>| table.column(name?);
    if let Some(amount) = column(relation.column("amount")) {
        let (unit, certainty) = unit(amount);
        relation.set("amount_unit", Source::One(unit.to_owned()), certainty);
    }
    if let Some(zone) = column(relation.column("created_at")).and_then(zone) {
        relation.set("time_zone", Source::One(zone), Unsure);
    }
    match column(relation.column("status")) {
        Some(status) => put_words(&mut relation, status),
        None => put_conditions(&mut relation, table),
    }
    relation
}

/// Orders that were paid twice may be renewals or the very incident that the console is for, and rows cannot tell which.
/// So the proposal keeps the double-payment rule on and leaves the choice to a person.
pub(super) fn put_order_paid(payments: &mut Relation, orders: Orders) {
    if orders.several > 0 {
        payments.set("order_paid", Source::One("once".to_owned()), Unsure);
    }
}

/// What the amount counts. A whole number is minor units where its name or comment says so.
fn unit(amount: &Column) -> (&'static str, Certainty) {
    let says_minor = senses(&amount.name).contains(&Some(S::Minor))
        || amount
            .comment
            .as_deref()
            .is_some_and(|comment| senses(comment).contains(&Some(S::Minor)));
    match (amount.kind(), says_minor) {
        (Kind::Whole, certain) => ("minor", if certain { Sure } else { Unsure }),
        (_, false) => ("major", Sure),
        (_, true) => ("minor", Unsure),
    }
}

/// The zone of times without one, when the newest row would else be from the future: that many whole hours east.
fn zone(created: &Column) -> Option<String> {
    let hours = created.minutes_ahead.saturating_add(59) / 60;
    // POSIX counts westwards.
    (created.minutes_ahead > 10).then(|| format!("Etc/GMT-{hours}"))
}

/// The states by the words of the status column.
fn put_words(relation: &mut Relation, status: &Column) {
    let words = Words::from_column(status);
    relation.unnamed = words.unnamed();
    for (state, name) in STATES {
        let mine = words.in_states(&[*state]);
        if !mine.is_empty() {
            relation.set(name, Source::Many(mine), words.certainty);
        }
    }
}

/// Without a status column the states are times that are set: `captured_at`, `canceled_at`.
fn put_conditions(relation: &mut Relation, table: &Table) {
    let time = |column: &&Column| {
        matches!(column.kind(), Kind::Instant | Kind::LocalTime) && !column.required
    };
    let ends = [State::Succeeded, State::Refunded, State::Failed];
    let mut open = Vec::new();
    for (state, name) in STATES.iter().filter(|(state, _)| ends.contains(state)) {
        if let Some(column) = table
            .columns
            .iter()
            .filter(time)
            .find(|column| marked(&column.name) == Some(*state))
        {
            relation.set(
                name,
                Source::Where([&column.written, " IS NOT NULL"].concat()),
                Unsure,
            );
            open.push([&column.written, " IS NULL"].concat());
        }
    }
    if open.is_empty() {
        // A row is written when the money has moved, or the state is elsewhere.
        relation.set("succeeded", Source::Where("true".to_owned()), Unsure);
    } else {
        relation.set("open", Source::Where(open.join(" AND ")), Unsure);
    }
}
