//! Chooses the table that holds the payments.

use super::catalogue::Table;
use super::evidence::Certainty::{self, Sure, Unsure};
use super::evidence::{Bar, heaviest};
use super::lexicon::Sense as S;
use super::names::{comment_senses, senses, weigh, words};
use super::payments;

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

/// What it weighs that a table's rows hold provider ids.
const HAS_IDS: i32 = 6;

/// From this weight on, a table's rows are worth a look.
const LIKELY: i32 = 3;

pub(super) fn choose(tables: &[Table]) -> Option<(&Table, Certainty)> {
    let (best, certainty) = heaviest(tables.iter().map(|table| (weigh_table(table), table)), BAR)?;
    let attempts = tables
        .iter()
        .filter(|table| has_attempts_of(table, best))
        .map(|table| (weigh_table(table), table));
    let any_weight = Bar {
        sure: 0,
        lead: BAR.lead,
        ask: Some(0),
    };
    Some(match heaviest(attempts, any_weight) {
        Some((attempts, Sure)) if is_intent(best) => (attempts, Sure),
        Some((attempts, _)) => (attempts, Unsure),
        None => (best, certainty),
    })
}

/// The names of the most likely tables.
pub(super) fn likely(tables: &[Table], most: usize) -> Vec<String> {
    let mut weighed: Vec<(i32, &Table)> = tables
        .iter()
        .map(|table| (weigh_table(table), table))
        .filter(|(weight, _)| *weight >= LIKELY)
        .collect();
    weighed.sort_by_key(|(weight, _)| std::cmp::Reverse(*weight));
    let best = weighed.into_iter().take(most);
    best.map(|(_, table)| table.written.clone()).collect()
}

fn is_intent(table: &Table) -> bool {
    words(&table.name)
        .iter()
        .any(|word| word.starts_with("intent"))
}

/// Whether each row of `table` is one try to pay a row of `parent`. Such rows are the payments, because each can move money.
fn has_attempts_of(table: &Table, parent: &Table) -> bool {
    let name = senses(&table.name);
    let has = |any: &[S]| name.iter().flatten().any(|sense| any.contains(sense));
    let refers_to_parent = table
        .links
        .iter()
        .any(|link| link.written == parent.written);
    let is_named = if has(&[S::Attempt]) {
        refers_to_parent || has(&[S::Payment])
    } else {
        is_intent(parent) && refers_to_parent && has(&[S::Payment, S::Movement])
    };
    let is_other_kind = has(&[
        S::Refund,
        S::Log,
        S::Event,
        S::Webhook,
        S::Outbox,
        S::Item,
        S::Account,
    ]);
    if table.written == parent.written || !is_named || is_other_kind {
        return false;
    }
    let own = payments::columns(table, Sure);
    let has_role = |role| own.get(role).is_some();
    let parent_has_id = payments::columns(parent, Sure)
        .get("provider_ref")
        .is_some();
    // A table that has the provider's id itself only logs its calls in the other one.
    let is_charged = if is_intent(parent) {
        has_role("provider_ref") && (has_role("amount") || refers_to_parent && !parent_has_id)
            || has_role("amount") && !parent_has_id
    } else {
        has_role("provider_ref") && has_role("amount") && !parent_has_id
    };
    is_charged && has_role("status") && has_role("created_at")
}

/// Scores a table by its name or the start of its comment, and by its columns.
fn weigh_table(table: &Table) -> i32 {
    let name = weigh(NAMES, &senses(&table.name));
    let comment = table
        .comment
        .as_deref()
        .map_or(0, |comment| weigh(NAMES, &comment_senses(comment)));
    let found = payments::columns(table, Sure);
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
        .saturating_add(if table.ids.is_empty() { 0 } else { HAS_IDS })
}
