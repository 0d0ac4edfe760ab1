//! Finds the table of idempotency keys, which may be the payments table itself.

use super::catalogue::{Column, Table};
use super::evidence::Certainty::{self, Sure, Unsure};
use super::evidence::{Bar, Fact, Role, choose, facts, heaviest};
use super::lexicon::Sense as S;
use super::names::{senses, weigh};
use super::proposal::Relation;
use super::recovery;
use super::roles;
use super::states::{MappedState, StatusValues};
use mapping::Source;

/// What the words of a table's name or comment weigh.
const NAMES: &[(S, i32)] = &[
    (S::Idempotency, 10),
    (S::Request, 2),
    (S::Inbox, 7),
    (S::Key, 1),
    (S::Processed, 2),
    (S::Outbox, -14),
    (S::Webhook, -6),
    (S::ApiKey, -12),
];

/// What is kept beside a key when requests are remembered.
const BESIDE: &[(&Role, i32)] = &[
    (&roles::FINGERPRINT, 2),
    (&roles::RESPONSE_CODE, 2),
    (&roles::RESPONSE_BODY, 1),
    (&roles::RECORD_STATUS, 1),
];

const BAR: Bar = Bar {
    sure: 9,
    lead: 2,
    ask: Some(8),
};

pub fn find(tables: &[Table], payments: Option<&Relation>) -> Option<Relation> {
    let weighed = tables
        .iter()
        .filter_map(|table| Some((weigh_table(table)?, table)));
    let Some((best, certainty)) = heaviest(weighed, BAR) else {
        return one_payment_an_order(tables, payments?);
    };
    match payments.filter(|payments| payments.from == best.written) {
        Some(payments) => Some(on_payments(best, payments, certainty)),
        None => Some(apart(best, certainty)),
    }
}

/// Without any key, an order that can have one payment only is the key.
fn one_payment_an_order(tables: &[Table], payments: &Relation) -> Option<Relation> {
    let table = tables.iter().find(|table| table.written == payments.from)?;
    let order = payments.column("order_id")?;
    facts(table, table.column(order)?)
        .contains(&Fact::Unique)
        .then(|| {
            let mut relation = Relation::new(table, Unsure);
            relation.set("key", Source::One(order.to_owned()), Unsure);
            put_payments(&mut relation, table, payments);
            relation
        })
}

/// Scores a table as the table of idempotency keys. Returns `None` if it has no key.
fn weigh_table(table: &Table) -> Option<i32> {
    let (key, _) = choose(&roles::KEY, table, &[])?;
    let of = |text: &str| weigh(NAMES, &senses(text));
    let name = match (of(&table.name), table.comment.as_deref()) {
        (name @ 0.., Some(comment)) => name.max(of(comment)),
        (name, _) => name,
    };
    let unique = is_unique(table, key);
    let requests = senses(&key.name).contains(&Some(S::RequestId));
    let key = match (says_idempotency(key), unique) {
        (true, true) => 9,
        (true, false) => 8,
        (false, true) if requests => 8,
        (false, true) => 1,
        (false, false) => 0,
    };
    let beside: i32 = BESIDE
        .iter()
        .filter(|(role, _)| {
            choose(role, table, &[]).is_some_and(|(_, certainty)| certainty == Sure)
        })
        .map(|(_, weight)| *weight)
        .sum();
    Some(name.saturating_add(key).saturating_add(beside))
}

pub fn says_idempotency(column: &Column) -> bool {
    let says = |text: &str| senses(text).contains(&Some(S::Idempotency));
    says(&column.name) || column.comment.as_deref().is_some_and(says)
}

fn is_unique(table: &Table, column: &Column) -> bool {
    let unique = [Fact::Primary, Fact::InPrimary, Fact::Unique, Fact::InUnique];
    facts(table, column)
        .iter()
        .any(|fact| unique.contains(fact))
}

/// The payment row carries the key: its states and times are the payment's.
fn on_payments(table: &Table, payments: &Relation, certainty: Certainty) -> Relation {
    let mut relation = Relation::new(table, certainty);
    relation.fill(table, &[&roles::KEY]);
    put_scope(&mut relation, table);
    put_payments(&mut relation, table, payments);
    relation
}

/// The states and times of the payment are those of its record.
fn put_payments(relation: &mut Relation, table: &Table, payments: &Relation) {
    for name in ["status", "created_at", "updated_at"] {
        let entry = payments.entries.iter().find(|entry| entry.role == name);
        relation.entries.extend(entry.cloned());
    }
    if let Some(status) = payments
        .column("status")
        .and_then(|status| table.column(status))
    {
        put_words(relation, status, Ends::All);
    }
}

fn apart(table: &Table, certainty: Certainty) -> Relation {
    let mut relation = Relation::new(table, certainty);
    relation.fill(table, &[&roles::KEY]);
    put_scope(&mut relation, table);
    relation.fill(
        table,
        &[
            &roles::RECORD_STATUS,
            &roles::FINGERPRINT,
            &roles::RESPONSE_CODE,
            &roles::RESPONSE_BODY,
            &roles::CREATED,
            &roles::UPDATED,
            &roles::LEASE_UNTIL,
            &roles::LOCKED_AT,
            &roles::EXPIRY,
            &roles::RECOVERY_POINT,
            &roles::ORDER_OF_RECORD,
            &roles::PAYMENT,
        ],
    );
    relation.put_provider_key(table);
    relation.fill(table, &[&roles::PROVIDER_REF_OF_RECORD]);
    recovery::put_points(&mut relation, table);
    // Without a lease a counter counts something else.
    if relation
        .get("lease_until")
        .or(relation.get("locked_at"))
        .is_some()
    {
        relation.fill(table, &[&roles::ATTEMPT, &roles::LEASE_HOLDER]);
    }
    let column = |name: Option<&str>| table.column(name?);
    // A table that only remembers requests may keep a failed one to try it again.
    let remembers = senses(&table.name).contains(&Some(S::Idempotency))
        || relation.column("fingerprint").is_some();
    if let Some(status) = column(relation.column("status")) {
        put_words(
            &mut relation,
            status,
            if remembers {
                Ends::Succeeded
            } else {
                Ends::All
            },
        );
    } else if let Some(answer) = column(
        relation
            .column("response_code")
            .or(relation.column("response_body")),
    ) && !answer.required
    {
        // Some services write the row and its answer at once; then nothing is ever in progress.
        relation.set(
            "in_progress",
            Source::Where([&answer.written, " IS NULL"].concat()),
            Unsure,
        );
        relation.set(
            "done",
            Source::Where([&answer.written, " IS NOT NULL"].concat()),
            Sure,
        );
    }
    relation
}

/// The other columns that are unique together with the key.
fn put_scope(relation: &mut Relation, table: &Table) {
    let Some(key) = relation.column("key").map(str::to_owned) else {
        return;
    };
    let unique = table
        .indexes
        .iter()
        .filter(|index| index.unique && index.has(&key));
    let Some(narrowest) = unique.min_by_key(|index| index.columns.len()) else {
        return relation.fill(table, &[&roles::SCOPE]);
    };
    let scope: Vec<String> = narrowest
        .columns
        .iter()
        .flatten()
        .filter(|name| **name != key)
        .cloned()
        .collect();
    if !scope.is_empty() {
        relation.set("scope", Source::Many(scope), Sure);
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Ends {
    All,
    Succeeded,
}

fn put_words(relation: &mut Relation, status: &Column, ends: Ends) {
    let words = StatusValues::from_column(status);
    let final_ones = match ends {
        Ends::All => &[
            MappedState::Succeeded,
            MappedState::Refunded,
            MappedState::Failed,
        ][..],
        Ends::Succeeded => &[MappedState::Succeeded],
    };
    relation.unnamed = words.unnamed();
    let failed = if ends == Ends::All {
        Vec::new()
    } else {
        words.in_states(&[MappedState::Refunded, MappedState::Failed])
    };
    let in_progress = words.in_states(&[
        MappedState::Created,
        MappedState::Open,
        MappedState::Unknown,
    ]);
    for (name, mine) in [
        ("in_progress", in_progress),
        ("done", words.in_states(final_ones)),
        ("failed", failed),
    ] {
        if !mine.is_empty() {
            relation.set(name, Source::Many(mine), words.certainty);
        }
    }
}
