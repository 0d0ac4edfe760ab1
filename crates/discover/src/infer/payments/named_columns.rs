//! Gives the columns of the payments the roles that their names, types and constraints suggest.

use crate::infer::basis::Basis::{self, Guess, Proven};
use crate::infer::field;
use crate::infer::names::identity;
use crate::infer::names::lexicon::WordMeaning as S;
use crate::infer::names::roles;
use crate::infer::names::scoring::best_scoring_column;
use crate::infer::names::{name_meanings, split_name_into_words};
use crate::infer::proposal::ProposedTableMapping;
use crate::infer::records::named::mentions_idempotency;
use crate::infer::states::{
    MappedPaymentState, StatusValues, is_authorisation_hold_status, state_implied_by_name,
};
use crate::sample::catalogue::{CatalogueColumn, ColumnTypeKind, Table};
use mapping::ColumnRoleSource;

/// The name of each payment state in the table mapping, in the order in which the states are written.
pub const MAPPED_STATE_NAMES: &[(MappedPaymentState, &str)] = &[
    (MappedPaymentState::Created, "created"),
    (MappedPaymentState::Open, "open"),
    (MappedPaymentState::Unknown, "unknown"),
    (MappedPaymentState::Succeeded, "succeeded"),
    (MappedPaymentState::Refunded, "refunded"),
    (MappedPaymentState::Failed, "failed"),
];

pub(crate) fn guess_payment_columns(table: &Table, basis: Basis) -> ProposedTableMapping {
    let mut relation = ProposedTableMapping::new(table, basis);
    // The key is the client's: no other role may take it.
    if let Some(key) = table
        .columns
        .iter()
        .find(|column| mentions_idempotency(column))
    {
        relation.set_field_mapping("key", ColumnRoleSource::One(key.name.clone()), basis);
    }
    relation.guess_unmapped_fields(table, &[&roles::ID_COLUMN_RULES]);
    if let Some(code) =
        identity::find_order_code_column(table).filter(|_| identity::is_order_table(table))
    {
        relation.set_field_mapping("order_id", ColumnRoleSource::One(code.name.clone()), Proven);
    }
    // A service may give its own rows ids that look like Stripe's, so these count only if nothing else does.
    let is_own_id = |name: &str| {
        table
            .column(name)
            .is_some_and(|column| holds_own_ids(table, column))
    };
    let stripe_ids = table.stripe_ids.first().map(|ids| ids.name.clone());
    let has_others = table.stripe_ids.iter().any(|ids| !is_own_id(&ids.name));
    if has_others && let Some(column) = stripe_ids.clone() {
        relation.set_field_mapping("provider_ref", ColumnRoleSource::One(column), Proven);
    }
    relation.guess_unmapped_fields(
        table,
        &[
            &roles::AMOUNT_COLUMN_RULES,
            &roles::CURRENCY_COLUMN_RULES,
            &roles::STATUS_COLUMN_RULES,
            &roles::CREATED_AT_COLUMN_RULES,
            &roles::UPDATED_AT_COLUMN_RULES,
            &roles::PROVIDER_REF_COLUMN_RULES,
            &roles::PROVIDER_COLUMN_RULES,
            &roles::ORDER_ID_COLUMN_RULES,
            &roles::CUSTOMER_ID_COLUMN_RULES,
        ],
    );
    prefer_explicit_provider_ref_column(&mut relation, table);
    if relation.is_unsettled("provider_ref")
        && let Some(column) = stripe_ids
    {
        relation.set_field_mapping("provider_ref", ColumnRoleSource::One(column), Guess);
    }
    relation.remove_field_mapping("key");
    relation
}

fn holds_own_ids(table: &Table, column: &CatalogueColumn) -> bool {
    table.holds_provider_ids(column)
        && column.required
        && identity::is_named_as_row_id(table, column)
}

/// Maps `provider_ref` to a column that names the provider, such as `provider_reference`, in place of a plain
/// `reference` or `external_id`. If a table has both, the plain column holds the id that we send to the provider.
fn prefer_explicit_provider_ref_column(payments: &mut ProposedTableMapping, table: &Table) {
    let Some(plain) = payments.column("provider_ref").map(str::to_owned) else {
        return;
    };
    let is_plain = |sense: &Option<S>| matches!(sense, Some(S::Reference | S::External | S::Id));
    let has_ids = table
        .column(&plain)
        .is_some_and(|one| table.holds_provider_ids(one));
    if has_ids || !name_meanings(&plain).iter().all(is_plain) {
        return;
    }
    let is_ruled_out = |column: &&CatalogueColumn| {
        let name = name_meanings(&column.name);
        payments.field_mapped_to_column(&column.name).is_some()
            || !name.contains(&Some(S::Provider))
            || !matches!(name.last(), Some(Some(S::Reference | S::Id)))
    };
    let ruled_out = table.columns.iter().filter(is_ruled_out);
    let taken: Vec<&str> = ruled_out.map(|column| column.name.as_str()).collect();
    if let Some((column, basis)) =
        best_scoring_column(&roles::PROVIDER_REF_COLUMN_RULES, table, &taken)
    {
        payments.set_field_mapping(
            "provider_ref",
            ColumnRoleSource::One(column.name.clone()),
            basis,
        );
    }
}

/// Maps the payment id to the column with the public id that the application shows and sends, instead of to the row
/// number.
pub(crate) fn map_public_payment_id(payments: &mut ProposedTableMapping, table: &Table) {
    let Some(id) =
        identity::find_public_id_column(table).filter(|id| !table.holds_provider_ids(id))
    else {
        return;
    };
    // `transaction_id` may just as well be the provider's, and then it stays so.
    let is_ambiguous = id.kind() == ColumnTypeKind::Text
        && !name_meanings(&table.name).contains(&Some(S::Attempt))
        && name_meanings(&id.name).contains(&Some(S::Movement));
    if is_ambiguous && payments.column("provider_ref") == Some(&id.name) {
        return;
    }
    payments.unmap_column(&id.name);
    payments.set_field_mapping("id", ColumnRoleSource::One(id.name.clone()), Proven);
    payments.guess_unmapped_fields(table, &[&roles::PROVIDER_REF_COLUMN_RULES]);
}

/// Corrects the guess of which column is a payment's `order_id`. For a table of payment attempts, the payment intent
/// serves as the order unless a column names the order itself, and a row that is itself an order belongs to no other
/// order.
fn correct_order_id_guess(payments: &mut ProposedTableMapping, table: &Table) {
    let names_order = payments
        .column("order_id")
        .is_some_and(|name| name_meanings(name).contains(&Some(S::Order)));
    if names_order {
        return;
    }
    if identity::is_order_table(table) {
        if identity::find_order_code_column(table).is_none() {
            payments.remove_field_mapping("order_id");
        }
        return;
    }
    let is_attempt = name_meanings(&table.name).contains(&Some(S::Attempt));
    let intent = table.columns.iter().find(|column| {
        let says_intent = split_name_into_words(&column.name)
            .iter()
            .any(|word| word == "intent");
        let name = name_meanings(&column.name);
        let is_parent_id = name
            .iter()
            .all(|sense| matches!(sense, Some(S::Payment | S::Id)))
            && name.len() > 1;
        is_parent_id
            && (is_attempt && (column.required || table.is_foreign_key_column(column))
                || says_intent && table.is_foreign_key_column(column))
            && !table.holds_provider_ids(column)
            && payments.column("id") != Some(&column.name)
    });
    if let Some(intent) = intent {
        payments.unmap_column(&intent.name);
        payments.set_field_mapping(
            "order_id",
            ColumnRoleSource::One(intent.name.clone()),
            Proven,
        );
        payments.guess_unmapped_fields(table, &[&roles::PROVIDER_REF_COLUMN_RULES]);
    }
}

pub(crate) fn map_payments_table(table: &Table, basis: Basis) -> ProposedTableMapping {
    let mut relation = guess_payment_columns(table, basis);
    relation.guess_provider_key_column(table);
    correct_order_id_guess(&mut relation, table);
    if let Some((source, basis)) = field::fallback_creation_time(table)
        .filter(|_| relation.field_mapping_for_role("created_at").is_none())
    {
        relation.set_field_mapping("created_at", source, basis);
    }
    if let Some(amount) = relation
        .column("amount")
        .and_then(|name| table.column(name))
    {
        set_amount_unit(&mut relation, amount);
    }
    map_payment_states(&mut relation, table);
    relation
}

/// Maps the states from the mapped status column, or from flags and times if there is none. Earlier states are replaced.
pub(crate) fn map_payment_states(relation: &mut ProposedTableMapping, table: &Table) {
    let status = relation
        .column("status")
        .and_then(|name| table.column(name));
    if let Some(status) = status {
        map_statuses(relation, status, table);
        return;
    }
    remove_states(relation);
    map_states_as_conditions(relation, table);
}

/// Maps the values of a status to payment states, in place of earlier states.
pub(crate) fn map_statuses(
    relation: &mut ProposedTableMapping,
    status: &CatalogueColumn,
    table: &Table,
) {
    remove_states(relation);
    let words = StatusValues::from_column(status);
    relation.unnamed = words.unmapped_values();
    for (state, name) in MAPPED_STATE_NAMES {
        relation.set_status_values(name, words.values_mapped_to_states(&[*state]), words.basis);
    }
    if !table.stripe_ids.is_empty() {
        keep_authorisations_open(relation, status);
    }
}

pub(crate) fn remove_states(relation: &mut ProposedTableMapping) {
    for (_, state) in MAPPED_STATE_NAMES {
        relation.remove_field_mapping(state);
    }
    relation.unnamed.clear();
}

pub(crate) fn set_amount_unit(payments: &mut ProposedTableMapping, amount: &CatalogueColumn) {
    let (unit, basis) = guess_amount_unit(amount);
    payments.set_field_mapping("amount_unit", ColumnRoleSource::One(unit.to_owned()), basis);
}

/// Guesses whether an amount column is in minor or major units. An integer column is certainly in minor units if its
/// name or comment says so.
fn guess_amount_unit(amount: &CatalogueColumn) -> (&'static str, Basis) {
    let says_minor = name_meanings(&amount.name).contains(&Some(S::Minor))
        || amount
            .comment
            .as_deref()
            .is_some_and(|comment| name_meanings(comment).contains(&Some(S::Minor)));
    match (amount.kind(), says_minor) {
        (ColumnTypeKind::Whole, certain) => ("minor", if certain { Proven } else { Guess }),
        (_, false) => ("major", Proven),
        (_, true) => ("minor", Guess),
    }
}

/// Maps authorisation statuses as open, because at Stripe an authorisation still has to be captured, even if no row has
/// a later status yet. A status that the charges have shown to be paid stays so.
fn keep_authorisations_open(relation: &mut ProposedTableMapping, status: &CatalogueColumn) {
    let (held, paid): (Vec<String>, Vec<String>) = relation
        .mapped_values("succeeded")
        .iter()
        .cloned()
        .partition(|word| {
            is_authorisation_hold_status(word)
                && word.to_lowercase().contains("auth")
                && status.proven.iter().all(|(proven, _)| proven != word)
        });
    if !held.is_empty() {
        relation.set_status_values(
            "open",
            [relation.mapped_values("open"), &held].concat(),
            Guess,
        );
        relation.set_status_values("succeeded", paid, Guess);
    }
}

/// Maps the payment states of a table without a status column, from timestamps such as `captured_at` or flags such as
/// `success`.
fn map_states_as_conditions(relation: &mut ProposedTableMapping, table: &Table) {
    let ends = [
        MappedPaymentState::Succeeded,
        MappedPaymentState::Refunded,
        MappedPaymentState::Failed,
    ];
    let mut open = Vec::new();
    for (state, name) in MAPPED_STATE_NAMES
        .iter()
        .filter(|(state, _)| ends.contains(state))
    {
        let mut marks = table
            .columns
            .iter()
            .filter(|column| state_implied_by_name(&column.name) == Some(*state));
        if let Some((is_set, is_not_set)) = marks.find_map(set_and_unset_conditions) {
            relation.set_field_mapping(name, ColumnRoleSource::Where(is_set), Guess);
            open.push(is_not_set);
        }
    }
    if relation.field_mapping_for_role("succeeded").is_some() {
        relation.set_field_mapping("open", ColumnRoleSource::Where(open.join(" AND ")), Guess);
    }
}

/// Returns the SQL conditions that a timestamp or flag column is set, and that it is not.
fn set_and_unset_conditions(column: &CatalogueColumn) -> Option<(String, String)> {
    let name = &column.written;
    let is_time = column.is_time() && !column.required;
    // `expires_at` and `refundable` say what may happen, and not what has.
    let is_prospect = split_name_into_words(&column.name).iter().any(|word| {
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
    } else if column.kind() == ColumnTypeKind::Bool {
        Some((name.clone(), format!("{name} IS NOT TRUE")))
    } else {
        is_time.then(|| (format!("{name} IS NOT NULL"), format!("{name} IS NULL")))
    }
}
