//! Gives the columns of the payments their roles.

use super::catalogue::{Column, Kind, Table};
use super::evidence::Certainty::{self, Sure, Unsure};
use super::evidence::choose;
use super::lexicon::Sense as S;
use super::names::{senses, words};
use super::proposal::Relation;
use super::provider_ids::{self, IdPlace};
use super::records::says_idempotency;
use super::roles;
use super::sample::Orders;
use super::states::{MappedState, StatusValues, is_hold, marked};
use super::{field, identity, payment_table};
use mapping::Source;

/// From so many orders with several payments on, they are no accident.
const SHARED_ORDERS: i64 = 3;

/// The words of a mapping for the states, in the order they are written.
pub const STATES: &[(MappedState, &str)] = &[
    (MappedState::Created, "created"),
    (MappedState::Open, "open"),
    (MappedState::Unknown, "unknown"),
    (MappedState::Succeeded, "succeeded"),
    (MappedState::Refunded, "refunded"),
    (MappedState::Failed, "failed"),
];

pub fn find(tables: &[Table], chosen: Option<&str>) -> Option<Relation> {
    let (table, certainty) = match chosen {
        Some(chosen) => (tables.iter().find(|table| table.written == chosen)?, Sure),
        None => payment_table::choose(tables)?,
    };
    Some(relation(table, certainty))
}

pub(super) fn columns(table: &Table, certainty: Certainty) -> Relation {
    let mut relation = Relation::new(table, certainty);
    // The key is the client's: no other role may take it.
    if let Some(key) = table.columns.iter().find(|column| says_idempotency(column)) {
        relation.set("key", Source::One(key.name.clone()), certainty);
    }
    relation.fill(table, &[&roles::ID]);
    if let Some(code) = identity::order_code(table).filter(|_| identity::is_order_table(table)) {
        relation.set("order_id", Source::One(code.name.clone()), Sure);
    }
    let is_own_id = |place: &&IdPlace| {
        let column = table.column(&place.column).filter(|_| place.is_column());
        column.is_some_and(|column| column.required && identity::is_own_id(table, column))
    };
    let (own_ids, other_ids): (Vec<&IdPlace>, Vec<&IdPlace>) =
        table.ids.iter().partition(is_own_id);
    // A copy of Stripe's own table has the intent as its key, and the charge's id beside it.
    let by_value = if other_ids.is_empty() {
        Vec::new()
    } else {
        table.ids.iter().collect()
    };
    if let Some(source) = provider_ids::source(table, &by_value) {
        relation.set("provider_ref", source, Sure);
    }
    relation.fill(
        table,
        &[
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
    prefer_the_providers_column(&mut relation, table);
    // A service may give its own rows ids that look like the provider's, so these count only if nothing else does.
    let has_sure_id = relation
        .get("provider_ref")
        .is_some_and(|entry| entry.certainty == Sure);
    if let Some(source) = provider_ids::source(table, &own_ids).filter(|_| !has_sure_id) {
        relation.set("provider_ref", source, Unsure);
    }
    relation.remove("key");
    relation
}

/// Beside `provider_reference`, a plain `reference` or `external_id` is the one that we send.
fn prefer_the_providers_column(payments: &mut Relation, table: &Table) {
    let Some(plain) = payments.column("provider_ref").map(str::to_owned) else {
        return;
    };
    let is_plain = |sense: &Option<S>| matches!(sense, Some(S::Reference | S::External | S::Id));
    let has_ids = table.column(&plain).is_some_and(|one| table.holds_ids(one));
    if has_ids || !senses(&plain).iter().all(is_plain) {
        return;
    }
    let is_ruled_out = |column: &&Column| {
        let name = senses(&column.name);
        payments.role_of(&column.name).is_some()
            || !name.contains(&Some(S::Provider))
            || !matches!(name.last(), Some(Some(S::Reference | S::Id)))
    };
    let ruled_out = table.columns.iter().filter(is_ruled_out);
    let taken: Vec<&str> = ruled_out.map(|column| column.name.as_str()).collect();
    if let Some((column, certainty)) = choose(&roles::PROVIDER_REF, table, &taken) {
        payments.set("provider_ref", Source::One(column.name.clone()), certainty);
    }
}

/// Replaces a row number by the id that the application shows and sends.
pub(super) fn put_public_id(payments: &mut Relation, table: &Table) {
    let Some(id) = identity::public_id(table).filter(|id| !table.holds_ids(id)) else {
        return;
    };
    // `transaction_id` may just as well be the provider's, and then it stays so.
    let is_ambiguous = id.kind() == Kind::Text
        && !senses(&table.name).contains(&Some(S::Attempt))
        && senses(&id.name).contains(&Some(S::Movement));
    if is_ambiguous && payments.column("provider_ref") == Some(&id.name) {
        return;
    }
    payments.remove_column(&id.name);
    payments.set("id", Source::One(id.name.clone()), Sure);
    payments.fill(table, &[&roles::PROVIDER_REF]);
}

/// An attempt's order is its intent, unless it names the order itself. An order has no other order.
fn correct_order(payments: &mut Relation, table: &Table) {
    let names_order = payments
        .column("order_id")
        .is_some_and(|name| senses(name).contains(&Some(S::Order)));
    if names_order {
        return;
    }
    if identity::is_order_table(table) {
        if identity::order_code(table).is_none() {
            payments.remove("order_id");
        }
        return;
    }
    let is_attempt = senses(&table.name).contains(&Some(S::Attempt));
    let intent = table.columns.iter().find(|column| {
        let says_intent = words(&column.name).iter().any(|word| word == "intent");
        let name = senses(&column.name);
        let is_parent_id = name
            .iter()
            .all(|sense| matches!(sense, Some(S::Payment | S::Id)))
            && name.len() > 1;
        is_parent_id
            && (is_attempt && (column.required || table.is_link(column))
                || says_intent && table.is_link(column))
            && !table.holds_ids(column)
            && payments.column("id") != Some(&column.name)
    });
    if let Some(intent) = intent {
        payments.remove_column(&intent.name);
        payments.set("order_id", Source::One(intent.name.clone()), Sure);
        payments.fill(table, &[&roles::PROVIDER_REF]);
    }
}

fn relation(table: &Table, certainty: Certainty) -> Relation {
    let mut relation = columns(table, certainty);
    relation.put_provider_key(table);
    correct_order(&mut relation, table);
    if let Some((source, certainty)) =
        field::any_time(table).filter(|_| relation.get("created_at").is_none())
    {
        relation.set("created_at", source, certainty);
    }
    let column = |name: Option<&str>| table.column(name?);
    if let Some(amount) = column(relation.column("amount")) {
        put_unit(&mut relation, amount);
    }
    match column(relation.column("status")) {
        Some(status) => put_words(&mut relation, status),
        None => put_conditions(&mut relation, table),
    }
    if !table.ids.is_empty() {
        keep_authorisations_open(&mut relation);
    }
    relation
}

/// Orders that were paid twice may be renewals or the very incident that the console is for, and rows cannot tell which.
/// So the proposal keeps the double-payment rule on and leaves the choice to a person.
pub(super) fn put_order_paid(payments: &mut Relation, orders: Orders) {
    // A guessed column that most payments share is a product or an account, and would make them all double payments.
    let is_guess = payments
        .get("order_id")
        .is_some_and(|entry| entry.certainty == Unsure);
    if is_guess && orders.several >= SHARED_ORDERS && orders.several.saturating_mul(2) > orders.paid
    {
        payments.remove("order_id");
    } else if orders.several > 0 {
        payments.set("order_paid", Source::One("once".to_owned()), Unsure);
    }
}

pub(super) fn put_unit(payments: &mut Relation, amount: &Column) {
    let (unit, certainty) = unit(amount);
    payments.set("amount_unit", Source::One(unit.to_owned()), certainty);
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

/// The states by the words of the status column.
fn put_words(relation: &mut Relation, status: &Column) {
    let words = StatusValues::from_column(status);
    relation.unnamed = words.unnamed();
    for (state, name) in STATES {
        let mine = words.in_states(&[*state]);
        if !mine.is_empty() {
            relation.set(name, Source::Many(mine), words.certainty);
        }
    }
}

/// At Stripe an authorisation still has to be captured, even if no row has a later status yet.
fn keep_authorisations_open(relation: &mut Relation) {
    let (held, paid): (Vec<String>, Vec<String>) = relation
        .words("succeeded")
        .iter()
        .cloned()
        .partition(|word| is_hold(word) && word.to_lowercase().contains("auth"));
    if !held.is_empty() {
        relation.set_words("open", [relation.words("open"), &held].concat(), Unsure);
        relation.set_words("succeeded", paid, Unsure);
    }
}

/// Without a status column the states are times that are set, such as `captured_at`, or flags such as `success`.
fn put_conditions(relation: &mut Relation, table: &Table) {
    let ends = [
        MappedState::Succeeded,
        MappedState::Refunded,
        MappedState::Failed,
    ];
    let mut open = Vec::new();
    for (state, name) in STATES.iter().filter(|(state, _)| ends.contains(state)) {
        let mut marks = table
            .columns
            .iter()
            .filter(|column| marked(&column.name) == Some(*state));
        if let Some((is_set, is_not_set)) = marks.find_map(mark_conditions) {
            relation.set(name, Source::Where(is_set), Unsure);
            open.push(is_not_set);
        }
    }
    if relation.get("succeeded").is_some() {
        relation.set("open", Source::Where(open.join(" AND ")), Unsure);
    } else {
        // A row is written when the money has moved, or the state is elsewhere.
        relation.set("succeeded", Source::Where("true".to_owned()), Unsure);
    }
}

/// The conditions that a time or a flag is set, and that it is not.
fn mark_conditions(column: &Column) -> Option<(String, String)> {
    let name = &column.written;
    let is_time = matches!(column.kind(), Kind::Instant | Kind::LocalTime) && !column.required;
    // `expires_at` and `refundable` say what may happen, and not what has.
    let is_prospect = words(&column.name).iter().any(|word| {
        word.ends_with("able")
            || [
                "expires",
                "expiry",
                "expiration",
                "capture",
                "auto",
                "allow",
                "can",
            ]
            .contains(&word.as_str())
    });
    if is_prospect {
        None
    } else if column.kind() == Kind::Bool {
        Some((name.clone(), format!("{name} IS NOT TRUE")))
    } else {
        is_time.then(|| (format!("{name} IS NOT NULL"), format!("{name} IS NULL")))
    }
}
