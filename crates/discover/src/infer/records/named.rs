//! Finds the table of idempotency keys by its names. It may be the payments table itself.

use crate::infer::basis::Basis::{self, Guess, Proven};
use crate::infer::names::lexicon::WordMeaning as S;
use crate::infer::names::roles;
use crate::infer::names::scoring::{
    ColumnProperty, ColumnScoringRules, ScoreThresholds, best_scoring_column, column_properties,
    highest_scoring_guess,
};
use crate::infer::names::{name_meanings, score_name_by_word_meanings};
use crate::infer::payments::Payments;
use crate::infer::proposal::ProposedTableMapping;
use crate::infer::records::values::ResponseColumns;
use crate::infer::states::{MappedPaymentState, StatusValues};
use crate::sample::catalogue::{CatalogueColumn, Table};
use mapping::ColumnRoleSource;

/// The scores of the words in a table's name or comment.
const TABLE_NAME_SCORES: &[(S, i32)] = &[
    (S::Idempotency, 10),
    (S::Request, 2),
    (S::Inbox, 7),
    (S::Key, 1),
    (S::Processed, 2),
    (S::Outbox, -14),
    (S::Webhook, -6),
    (S::ApiKey, -12),
];

/// The columns that an idempotency table usually has next to its key, with their scores.
const IDEMPOTENCY_COLUMN_SCORES: &[(&ColumnScoringRules, i32)] = &[
    (&roles::FINGERPRINT_COLUMN_RULES, 2),
    (&roles::RESPONSE_CODE_COLUMN_RULES, 2),
    (&roles::RESPONSE_BODY_COLUMN_RULES, 1),
    (&roles::IDEMPOTENCY_STATUS_COLUMN_RULES, 1),
];

const TABLE_SCORE_THRESHOLDS: ScoreThresholds = ScoreThresholds {
    sure: 9,
    lead: 2,
    ask: Some(8),
};

pub(super) fn find_idempotency_records<'t>(
    tables: impl Iterator<Item = &'t Table>,
    payments: Option<&Payments>,
) -> Option<ProposedTableMapping> {
    let weighed = tables.filter_map(|table| Some((score_idempotency_table(table)?, table)));
    let Some((best, basis)) = highest_scoring_guess(weighed, TABLE_SCORE_THRESHOLDS) else {
        return use_unique_order_id_as_key(&payments?.table, &payments?.mapping);
    };
    Some(match payments {
        Some(Payments { table, mapping, .. }) if table.written == best.written => {
            map_idempotency_keys_in_payments_table(table, mapping, basis)
        }
        Some(_) | None => map_separate_idempotency_table(best, basis),
    })
}

/// Uses the order id as the idempotency key where there is no key and an order can have only one payment.
fn use_unique_order_id_as_key(
    table: &Table,
    payments: &ProposedTableMapping,
) -> Option<ProposedTableMapping> {
    let order = payments.column("order_id")?;
    // A partial index, such as one over the open payments, allows several payments for an order.
    let mut unique = table
        .indexes
        .iter()
        .filter(|index| index.unique && !index.primary && index.only.is_none());
    unique
        .any(|index| index.columns.len() == 1 && index.has_column(order))
        .then(|| {
            let mut relation = ProposedTableMapping::new(table, Guess);
            relation.set_field_mapping("key", ColumnRoleSource::One(order.to_owned()), Guess);
            copy_status_and_time_mappings(&mut relation, table, payments);
            relation
        })
}

/// Scores a table as the table of idempotency keys. Returns `None` if it has no key.
fn score_idempotency_table(table: &Table) -> Option<i32> {
    let (key, _) = best_scoring_column(&roles::IDEMPOTENCY_KEY_COLUMN_RULES, table, &[])?;
    let of = |text: &str| score_name_by_word_meanings(TABLE_NAME_SCORES, &name_meanings(text));
    let name = match (of(&table.name), table.comment.as_deref()) {
        (name @ 0.., Some(comment)) => name.max(of(comment)),
        (name, _) => name,
    };
    let unique = is_in_unique_index(table, key);
    let requests = name_meanings(&key.name).contains(&Some(S::RequestId));
    let key = match (mentions_idempotency(key), unique) {
        (true, true) => 9,
        (true, false) => 8,
        (false, true) if requests => 8,
        (false, true) => 1,
        (false, false) => 0,
    };
    let beside: i32 = IDEMPOTENCY_COLUMN_SCORES
        .iter()
        .filter(|(role, _)| {
            best_scoring_column(role, table, &[]).is_some_and(|(_, basis)| basis != Guess)
        })
        .map(|(_, weight)| *weight)
        .sum();
    Some(name.saturating_add(key).saturating_add(beside))
}

pub fn mentions_idempotency(column: &CatalogueColumn) -> bool {
    let says = |text: &str| name_meanings(text).contains(&Some(S::Idempotency));
    says(&column.name) || column.comment.as_deref().is_some_and(says)
}

fn is_in_unique_index(table: &Table, column: &CatalogueColumn) -> bool {
    let unique = [
        ColumnProperty::Primary,
        ColumnProperty::InPrimary,
        ColumnProperty::Unique,
        ColumnProperty::InUnique,
    ];
    column_properties(table, column)
        .iter()
        .any(|fact| unique.contains(fact))
}

/// Proposes the table mapping of the idempotency records for a service that stores the idempotency key in the payment
/// row. Each record takes its state and timestamps from that payment.
fn map_idempotency_keys_in_payments_table(
    table: &Table,
    payments: &ProposedTableMapping,
    basis: Basis,
) -> ProposedTableMapping {
    let mut relation = ProposedTableMapping::new(table, basis);
    relation.guess_unmapped_fields(table, &[&roles::IDEMPOTENCY_KEY_COLUMN_RULES]);
    map_idempotency_key_scope(&mut relation, table);
    copy_status_and_time_mappings(&mut relation, table, payments);
    relation
}

/// Copies the payment's states and times to the mapping of its idempotency record.
fn copy_status_and_time_mappings(
    relation: &mut ProposedTableMapping,
    table: &Table,
    payments: &ProposedTableMapping,
) {
    for name in ["status", "created_at", "updated_at"] {
        let entry = payments.entries.iter().find(|entry| entry.role == name);
        relation.entries.extend(entry.cloned());
    }
    if let Some(status) = payments
        .column("status")
        .and_then(|status| table.column(status))
    {
        map_idempotency_statuses(relation, status, PaymentStatesCountedAsDone::All);
    }
}

fn map_separate_idempotency_table(table: &Table, basis: Basis) -> ProposedTableMapping {
    let mut relation = ProposedTableMapping::new(table, basis);
    relation.guess_unmapped_fields(table, &[&roles::IDEMPOTENCY_KEY_COLUMN_RULES]);
    map_record_columns(relation, table)
}

/// Whether nothing in a table's name says that it holds something else, such as webhooks.
pub(crate) fn may_hold_records(table: &Table) -> bool {
    score_name_by_word_meanings(TABLE_NAME_SCORES, &name_meanings(&table.name)) >= 0
}

/// Maps a table whose rows have shown its key and its response.
pub(crate) fn map_stored_responses(
    table: &Table,
    columns: &ResponseColumns<'_>,
) -> ProposedTableMapping {
    let mut relation = ProposedTableMapping::new(table, Proven);
    for (role, column) in [
        ("key", columns.key),
        ("response_code", columns.code),
        ("response_body", columns.body),
    ] {
        relation.set_field_mapping(role, ColumnRoleSource::One(column.name.clone()), Proven);
    }
    map_record_columns(relation, table)
}

fn map_record_columns(mut relation: ProposedTableMapping, table: &Table) -> ProposedTableMapping {
    map_idempotency_key_scope(&mut relation, table);
    relation.guess_unmapped_fields(
        table,
        &[
            &roles::IDEMPOTENCY_STATUS_COLUMN_RULES,
            &roles::FINGERPRINT_COLUMN_RULES,
            &roles::RESPONSE_CODE_COLUMN_RULES,
            &roles::RESPONSE_BODY_COLUMN_RULES,
            &roles::CREATED_AT_COLUMN_RULES,
            &roles::UPDATED_AT_COLUMN_RULES,
            &roles::LEASE_UNTIL_COLUMN_RULES,
            &roles::LOCKED_AT_COLUMN_RULES,
            &roles::EXPIRES_AT_COLUMN_RULES,
            &roles::RECOVERY_POINT_COLUMN_RULES,
            &roles::IDEMPOTENCY_ORDER_COLUMN_RULES,
            &roles::PAYMENT_ID_COLUMN_RULES,
        ],
    );
    relation.guess_provider_key_column(table);
    relation.guess_unmapped_fields(table, &[&roles::IDEMPOTENCY_CHARGE_ID_RULES]);
    // Without a lease a counter counts something else.
    if relation
        .field_mapping_for_role("lease_until")
        .or(relation.field_mapping_for_role("locked_at"))
        .is_some()
    {
        relation.guess_unmapped_fields(
            table,
            &[
                &roles::ATTEMPT_COUNT_COLUMN_RULES,
                &roles::LEASE_HOLDER_COLUMN_RULES,
            ],
        );
    }
    relation
}

pub(crate) fn map_record_states(relation: &mut ProposedTableMapping, table: &Table) {
    let column = |name: Option<&str>| table.column(name?);
    // A table that only remembers requests may keep a failed one to try it again.
    let remembers = name_meanings(&table.name).contains(&Some(S::Idempotency))
        || relation.column("fingerprint").is_some();
    if let Some(status) = column(relation.column("status")) {
        map_idempotency_statuses(
            relation,
            status,
            if remembers {
                PaymentStatesCountedAsDone::Succeeded
            } else {
                PaymentStatesCountedAsDone::All
            },
        );
    } else if let Some(answer) = column(
        relation
            .column("response_code")
            .or(relation.column("response_body")),
    ) && !answer.required
    {
        // Some services write the row and its answer at once; then nothing is ever in progress.
        relation.set_field_mapping(
            "in_progress",
            ColumnRoleSource::Where([&answer.written, " IS NULL"].concat()),
            Guess,
        );
        relation.set_field_mapping(
            "done",
            ColumnRoleSource::Where([&answer.written, " IS NOT NULL"].concat()),
            Proven,
        );
    }
}

/// Maps the columns that are unique together with the idempotency key as that key's scope.
fn map_idempotency_key_scope(relation: &mut ProposedTableMapping, table: &Table) {
    let Some(key) = relation.column("key").map(str::to_owned) else {
        return;
    };
    let unique = table
        .indexes
        .iter()
        .filter(|index| index.unique && index.has_column(&key));
    let Some(narrowest) = unique.min_by_key(|index| index.columns.len()) else {
        return relation.guess_unmapped_fields(table, &[&roles::KEY_SCOPE_COLUMN_RULES]);
    };
    let scope: Vec<String> = narrowest
        .columns
        .iter()
        .flatten()
        .filter(|name| **name != key)
        .cloned()
        .collect();
    if !scope.is_empty() {
        relation.set_field_mapping("scope", ColumnRoleSource::Many(scope), Proven);
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum PaymentStatesCountedAsDone {
    All,
    Succeeded,
}

fn map_idempotency_statuses(
    relation: &mut ProposedTableMapping,
    status: &CatalogueColumn,
    ends: PaymentStatesCountedAsDone,
) {
    let words = StatusValues::from_column(status);
    let final_ones = match ends {
        PaymentStatesCountedAsDone::All => &[
            MappedPaymentState::Succeeded,
            MappedPaymentState::Refunded,
            MappedPaymentState::Failed,
        ][..],
        PaymentStatesCountedAsDone::Succeeded => &[MappedPaymentState::Succeeded],
    };
    relation.unnamed = words.unmapped_values();
    let failed = if ends == PaymentStatesCountedAsDone::All {
        Vec::new()
    } else {
        words.values_mapped_to_states(&[MappedPaymentState::Refunded, MappedPaymentState::Failed])
    };
    let in_progress = words.values_mapped_to_states(&[
        MappedPaymentState::Created,
        MappedPaymentState::Open,
        MappedPaymentState::Unknown,
    ]);
    for (name, mine) in [
        ("in_progress", in_progress),
        ("done", words.values_mapped_to_states(final_ones)),
        ("failed", failed),
    ] {
        if !mine.is_empty() {
            relation.set_field_mapping(name, ColumnRoleSource::Many(mine), words.basis);
        }
    }
}
