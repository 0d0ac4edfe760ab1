//! Gives the columns of the payments their roles.

use super::basis::Basis::{self, Guess, Proven};
use super::catalogue::{CatalogueColumn, ColumnTypeKind, Table};
use super::evidence::best_scoring_column;
use super::lexicon::WordMeaning as S;
use super::names::{name_meanings, split_name_into_words};
use super::proposal::ProposedTableMapping;
use super::provider_ids::{self, ProviderIdLocation};
use super::records::mentions_idempotency;
use super::roles;
use super::sample::PaidOrderCounts;
use super::states::{
    MappedPaymentState, StatusValues, is_authorisation_hold_status, state_implied_by_name,
};
use super::{field, identity, payment_table};
use mapping::ColumnRoleSource;

/// The minimum number of orders with several payments at which a guessed order id column is suspected to be something
/// else, such as a product or an account.
const MIN_ORDERS_WITH_SEVERAL_PAYMENTS: i64 = 3;

/// The name of each payment state in the table mapping, in the order in which the states are written.
pub const MAPPED_STATE_NAMES: &[(MappedPaymentState, &str)] = &[
    (MappedPaymentState::Created, "created"),
    (MappedPaymentState::Open, "open"),
    (MappedPaymentState::Unknown, "unknown"),
    (MappedPaymentState::Succeeded, "succeeded"),
    (MappedPaymentState::Refunded, "refunded"),
    (MappedPaymentState::Failed, "failed"),
];

pub fn find_and_map_payments_table(
    tables: &[Table],
    chosen: Option<&str>,
) -> Option<ProposedTableMapping> {
    let (table, basis) = match chosen {
        Some(chosen) => (tables.iter().find(|table| table.written == chosen)?, Proven),
        None => payment_table::choose_payments_table(tables)?,
    };
    Some(map_payments_table(table, basis))
}

pub(super) fn guess_payment_columns(table: &Table, basis: Basis) -> ProposedTableMapping {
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
    let is_own_id = |place: &&ProviderIdLocation| {
        let column = table
            .column(&place.column)
            .filter(|_| place.is_whole_column());
        column.is_some_and(|column| column.required && identity::is_named_as_row_id(table, column))
    };
    let (own_ids, other_ids): (Vec<&ProviderIdLocation>, Vec<&ProviderIdLocation>) =
        table.ids.iter().partition(is_own_id);
    // A copy of Stripe's own table has the intent as its key, and the charge's id beside it.
    let by_value = if other_ids.is_empty() {
        Vec::new()
    } else {
        table.ids.iter().collect()
    };
    if let Some(source) = provider_ids::provider_id_mapping_with_fallbacks(table, &by_value) {
        relation.set_field_mapping("provider_ref", source, Proven);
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
    // A service may give its own rows ids that look like the provider's, so these count only if nothing else does.
    let has_sure_id = relation
        .field_mapping_for_role("provider_ref")
        .is_some_and(|entry| entry.basis != Guess);
    if let Some(source) =
        provider_ids::provider_id_mapping_with_fallbacks(table, &own_ids).filter(|_| !has_sure_id)
    {
        relation.set_field_mapping("provider_ref", source, Guess);
    }
    relation.remove_field_mapping("key");
    relation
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
pub(super) fn map_public_payment_id(payments: &mut ProposedTableMapping, table: &Table) {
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

fn map_payments_table(table: &Table, basis: Basis) -> ProposedTableMapping {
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
pub(super) fn map_payment_states(relation: &mut ProposedTableMapping, table: &Table) {
    for (_, state) in MAPPED_STATE_NAMES {
        relation.remove_field_mapping(state);
    }
    relation.unnamed.clear();
    let Some(status) = relation
        .column("status")
        .and_then(|name| table.column(name))
    else {
        return map_states_as_conditions(relation, table);
    };
    map_payment_statuses(relation, status);
    if !table.ids.is_empty() {
        keep_authorisations_open(relation, status);
    }
}

/// Proposes the rule that an order is paid only once, marked as unsure for a person to decide, if some orders were paid
/// several times. The rows cannot show whether those are renewals or the very double charges that the console is for.
pub(super) fn propose_one_payment_per_order_rule(
    payments: &mut ProposedTableMapping,
    orders: PaidOrderCounts,
) {
    // A guessed column that most payments share is a product or an account, and would make them all double payments.
    let is_guess = payments
        .field_mapping_for_role("order_id")
        .is_some_and(|entry| entry.basis == Guess);
    if is_guess
        && orders.several >= MIN_ORDERS_WITH_SEVERAL_PAYMENTS
        && orders.several.saturating_mul(2) > orders.paid
    {
        payments.remove_field_mapping("order_id");
    } else if orders.several > 0 && payments.is_unsettled("order_paid") {
        payments.set_field_mapping(
            "order_paid",
            ColumnRoleSource::One("once".to_owned()),
            Guess,
        );
    }
}

pub(super) fn set_amount_unit(payments: &mut ProposedTableMapping, amount: &CatalogueColumn) {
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

/// Maps the values of the status column to payment states.
fn map_payment_statuses(relation: &mut ProposedTableMapping, status: &CatalogueColumn) {
    let words = StatusValues::from_column(status);
    relation.unnamed = words.unmapped_values();
    for (state, name) in MAPPED_STATE_NAMES {
        let mine = words.values_mapped_to_states(&[*state]);
        if !mine.is_empty() {
            relation.set_field_mapping(name, ColumnRoleSource::Many(mine), words.basis);
        }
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
    let is_time = matches!(
        column.kind(),
        ColumnTypeKind::Instant | ColumnTypeKind::LocalTime
    ) && !column.required;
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
