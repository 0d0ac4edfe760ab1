//! Ranks the tables by how much their names and those of their columns suggest payments.

use crate::infer::basis::Basis::{self, Guess, Proven};
use crate::infer::names::lexicon::WordMeaning as S;
use crate::infer::names::scoring::{ScoreThresholds, highest_scoring_guess};
use crate::infer::names::{
    meanings_of_first_comment_words, name_meanings, score_name_by_word_meanings,
    split_name_into_words,
};
use crate::infer::payments::named_columns::guess_payment_columns;
use crate::sample::catalogue::Table;

/// The score that each word in a table's name adds to the likelihood that the table holds the payments.
const TABLE_NAME_SCORES: &[(S, i32)] = &[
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

/// The score that a candidate payments table gets for each typical column that it has, such as an amount or a status.
const PAYMENT_COLUMN_SCORES: &[(&str, i32)] = &[
    ("amount", 4),
    ("status", 3),
    ("currency", 2),
    ("provider_ref", 3),
    ("provider", 1),
    ("created_at", 1),
    ("order_id", 1),
];

const TABLE_SCORE_THRESHOLDS: ScoreThresholds = ScoreThresholds {
    sure: 9,
    lead: 3,
    ask: Some(7),
};

/// The score that a table gets if its rows hold provider ids.
const PROVIDER_IDS_SCORE: i32 = 6;

/// The minimum score that a candidate for the payments table needs for its rows to be sampled.
pub(crate) const MIN_CANDIDATE_SCORE: i32 = 3;

pub(crate) fn choose_payments_table(tables: &[Table]) -> Option<(&Table, Basis)> {
    let (best, basis) = highest_scoring_guess(
        tables
            .iter()
            .map(|table| (score_payments_table(table), table)),
        TABLE_SCORE_THRESHOLDS,
    )?;
    let attempts = tables
        .iter()
        .filter(|table| holds_payment_attempts(table, best))
        .map(|table| (score_payments_table(table), table));
    let any_weight = ScoreThresholds {
        sure: 0,
        lead: TABLE_SCORE_THRESHOLDS.lead,
        ask: Some(0),
    };
    Some(match highest_scoring_guess(attempts, any_weight) {
        Some((attempts, Proven)) if is_payment_intent_table(best) => (attempts, Proven),
        Some((attempts, _)) => (attempts, Guess),
        None => (best, basis),
    })
}

/// Returns the names of the tables that most likely hold the payments. Whatever its name, a table with an amount and a
/// column for the provider's id is among them.
pub(crate) fn likely_payment_table_names(tables: &[Table], most: usize) -> Vec<String> {
    let mut weighed: Vec<(i32, &Table)> = tables
        .iter()
        .map(|table| (score_payments_table(table), table))
        .filter(|(weight, table)| {
            *weight >= MIN_CANDIDATE_SCORE || has_amount_and_provider_id(table)
        })
        .collect();
    weighed.sort_by_key(|(weight, _)| std::cmp::Reverse(*weight));
    let best = weighed.into_iter().take(most);
    best.map(|(_, table)| table.written.clone()).collect()
}

fn has_amount_and_provider_id(table: &Table) -> bool {
    let columns = guess_payment_columns(table, Proven);
    ["amount", "provider_ref"]
        .iter()
        .all(|role| columns.field_mapping_for_role(role).is_some())
}

fn is_payment_intent_table(table: &Table) -> bool {
    split_name_into_words(&table.name)
        .iter()
        .any(|word| word.starts_with("intent"))
}

/// Whether each row of `table` is one try to pay a row of `parent`. Such rows are the payments, because each can move money.
fn holds_payment_attempts(table: &Table, parent: &Table) -> bool {
    let name = name_meanings(&table.name);
    let has = |any: &[S]| name.iter().flatten().any(|sense| any.contains(sense));
    let refers_to_parent = table.refers_to(parent);
    let is_named = if has(&[S::Attempt]) {
        refers_to_parent || has(&[S::Payment])
    } else {
        is_payment_intent_table(parent) && refers_to_parent && has(&[S::Payment, S::Movement])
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
    let own = guess_payment_columns(table, Proven);
    let has_role = |role| own.field_mapping_for_role(role).is_some();
    let parent_has_id = guess_payment_columns(parent, Proven)
        .field_mapping_for_role("provider_ref")
        .is_some();
    // A table that has the provider's id itself only logs its calls in the other one.
    let is_charged = if is_payment_intent_table(parent) {
        has_role("provider_ref") && (has_role("amount") || refers_to_parent && !parent_has_id)
            || has_role("amount") && !parent_has_id
    } else {
        has_role("provider_ref") && has_role("amount") && !parent_has_id
    };
    is_charged && has_role("status") && has_role("created_at")
}

/// Scores a table as the payments table, by its name or the start of its comment, and by its columns.
pub(crate) fn score_payments_table(table: &Table) -> i32 {
    let name = score_name_by_word_meanings(TABLE_NAME_SCORES, &name_meanings(&table.name));
    let comment = table.comment.as_deref().map_or(0, |comment| {
        score_name_by_word_meanings(TABLE_NAME_SCORES, &meanings_of_first_comment_words(comment))
    });
    let found = guess_payment_columns(table, Proven);
    let columns: i32 = PAYMENT_COLUMN_SCORES
        .iter()
        .filter(|(name, _)| found.field_mapping_for_role(name).is_some())
        .map(|(_, weight)| *weight)
        .sum();
    // A status alone can be anything's.
    let nothing_to_pay = if found.field_mapping_for_role("amount").is_none() {
        -1
    } else {
        0
    };
    name.saturating_add(if name == 0 { comment } else { 0 })
        .saturating_add(columns)
        .saturating_add(nothing_to_pay)
        .saturating_add(if table.stripe_ids.is_empty() {
            0
        } else {
            PROVIDER_IDS_SCORE
        })
}
