//! Gives the columns of the payments their roles.

use super::catalogue::{Column, ColumnTypeKind, Table};
use super::evidence::Certainty::{self, Sure, Unsure};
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

/// The number of orders with several payments from which this is no longer considered a coincidence.
const MIN_MULTI_PAYMENT_ORDERS: i64 = 3;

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
    let (table, certainty) = match chosen {
        Some(chosen) => (tables.iter().find(|table| table.written == chosen)?, Sure),
        None => payment_table::choose_payments_table(tables)?,
    };
    Some(map_payments_table(table, certainty))
}

pub(super) fn guess_payment_columns(table: &Table, certainty: Certainty) -> ProposedTableMapping {
    let mut relation = ProposedTableMapping::new(table, certainty);
    // The key is the client's: no other role may take it.
    if let Some(key) = table
        .columns
        .iter()
        .find(|column| mentions_idempotency(column))
    {
        relation.set("key", ColumnRoleSource::One(key.name.clone()), certainty);
    }
    relation.guess_unmapped_fields(table, &[&roles::ID_COLUMN_RULES]);
    if let Some(code) =
        identity::find_order_code_column(table).filter(|_| identity::is_order_table(table))
    {
        relation.set("order_id", ColumnRoleSource::One(code.name.clone()), Sure);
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
    if let Some(source) = provider_ids::combine_provider_id_locations(table, &by_value) {
        relation.set("provider_ref", source, Sure);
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
    prefer_provider_named_column(&mut relation, table);
    // A service may give its own rows ids that look like the provider's, so these count only if nothing else does.
    let has_sure_id = relation
        .get("provider_ref")
        .is_some_and(|entry| entry.certainty == Sure);
    if let Some(source) =
        provider_ids::combine_provider_id_locations(table, &own_ids).filter(|_| !has_sure_id)
    {
        relation.set("provider_ref", source, Unsure);
    }
    relation.remove("key");
    relation
}

/// Prefers a column such as `provider_reference` for `provider_ref`. Next to it, a plain `reference` or `external_id`
/// is the id that we send.
fn prefer_provider_named_column(payments: &mut ProposedTableMapping, table: &Table) {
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
    let is_ruled_out = |column: &&Column| {
        let name = name_meanings(&column.name);
        payments.field_mapped_to_column(&column.name).is_some()
            || !name.contains(&Some(S::Provider))
            || !matches!(name.last(), Some(Some(S::Reference | S::Id)))
    };
    let ruled_out = table.columns.iter().filter(is_ruled_out);
    let taken: Vec<&str> = ruled_out.map(|column| column.name.as_str()).collect();
    if let Some((column, certainty)) =
        best_scoring_column(&roles::PROVIDER_REF_COLUMN_RULES, table, &taken)
    {
        payments.set(
            "provider_ref",
            ColumnRoleSource::One(column.name.clone()),
            certainty,
        );
    }
}

/// Maps the id that the application shows and sends as the payment's id, in place of its row number.
pub(super) fn map_public_id(payments: &mut ProposedTableMapping, table: &Table) {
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
    payments.set("id", ColumnRoleSource::One(id.name.clone()), Sure);
    payments.guess_unmapped_fields(table, &[&roles::PROVIDER_REF_COLUMN_RULES]);
}

/// Corrects the guess for `order_id`. An attempt's order is its payment intent, unless it names the order itself, and a
/// row that is an order belongs to no other order.
fn correct_order_id_guess(payments: &mut ProposedTableMapping, table: &Table) {
    let names_order = payments
        .column("order_id")
        .is_some_and(|name| name_meanings(name).contains(&Some(S::Order)));
    if names_order {
        return;
    }
    if identity::is_order_table(table) {
        if identity::find_order_code_column(table).is_none() {
            payments.remove("order_id");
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
        payments.set("order_id", ColumnRoleSource::One(intent.name.clone()), Sure);
        payments.guess_unmapped_fields(table, &[&roles::PROVIDER_REF_COLUMN_RULES]);
    }
}

fn map_payments_table(table: &Table, certainty: Certainty) -> ProposedTableMapping {
    let mut relation = guess_payment_columns(table, certainty);
    relation.guess_provider_key_column(table);
    correct_order_id_guess(&mut relation, table);
    if let Some((source, certainty)) =
        field::fallback_creation_time(table).filter(|_| relation.get("created_at").is_none())
    {
        relation.set("created_at", source, certainty);
    }
    let column = |name: Option<&str>| table.column(name?);
    if let Some(amount) = column(relation.column("amount")) {
        set_amount_unit(&mut relation, amount);
    }
    match column(relation.column("status")) {
        Some(status) => map_payment_statuses(&mut relation, status),
        None => map_states_as_conditions(&mut relation, table),
    }
    if !table.ids.is_empty() {
        keep_authorisations_open(&mut relation);
    }
    relation
}

/// Orders that were paid twice may be renewals or the very incident that the console is for, and rows cannot tell which.
/// So the proposal keeps the double-payment rule on and leaves the choice to a person.
pub(super) fn propose_double_payment_setting(
    payments: &mut ProposedTableMapping,
    orders: PaidOrderCounts,
) {
    // A guessed column that most payments share is a product or an account, and would make them all double payments.
    let is_guess = payments
        .get("order_id")
        .is_some_and(|entry| entry.certainty == Unsure);
    if is_guess
        && orders.several >= MIN_MULTI_PAYMENT_ORDERS
        && orders.several.saturating_mul(2) > orders.paid
    {
        payments.remove("order_id");
    } else if orders.several > 0 {
        payments.set(
            "order_paid",
            ColumnRoleSource::One("once".to_owned()),
            Unsure,
        );
    }
}

pub(super) fn set_amount_unit(payments: &mut ProposedTableMapping, amount: &Column) {
    let (unit, certainty) = guess_amount_unit(amount);
    payments.set(
        "amount_unit",
        ColumnRoleSource::One(unit.to_owned()),
        certainty,
    );
}

/// Guesses whether an amount column is in minor or major units. An integer column is certainly in minor units if its
/// name or comment says so.
fn guess_amount_unit(amount: &Column) -> (&'static str, Certainty) {
    let says_minor = name_meanings(&amount.name).contains(&Some(S::Minor))
        || amount
            .comment
            .as_deref()
            .is_some_and(|comment| name_meanings(comment).contains(&Some(S::Minor)));
    match (amount.kind(), says_minor) {
        (ColumnTypeKind::Whole, certain) => ("minor", if certain { Sure } else { Unsure }),
        (_, false) => ("major", Sure),
        (_, true) => ("minor", Unsure),
    }
}

/// Maps the values of the status column to payment states.
fn map_payment_statuses(relation: &mut ProposedTableMapping, status: &Column) {
    let words = StatusValues::from_column(status);
    relation.unnamed = words.unmapped_values();
    for (state, name) in MAPPED_STATE_NAMES {
        let mine = words.values_in_states(&[*state]);
        if !mine.is_empty() {
            relation.set(name, ColumnRoleSource::Many(mine), words.certainty);
        }
    }
}

/// Maps authorisation statuses as open, because at Stripe an authorisation still has to be captured, even if no row has
/// a later status yet.
fn keep_authorisations_open(relation: &mut ProposedTableMapping) {
    let (held, paid): (Vec<String>, Vec<String>) = relation
        .mapped_values("succeeded")
        .iter()
        .cloned()
        .partition(|word| {
            is_authorisation_hold_status(word) && word.to_lowercase().contains("auth")
        });
    if !held.is_empty() {
        relation.set_status_values(
            "open",
            [relation.mapped_values("open"), &held].concat(),
            Unsure,
        );
        relation.set_status_values("succeeded", paid, Unsure);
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
            relation.set(name, ColumnRoleSource::Where(is_set), Unsure);
            open.push(is_not_set);
        }
    }
    if relation.get("succeeded").is_some() {
        relation.set("open", ColumnRoleSource::Where(open.join(" AND ")), Unsure);
    } else {
        // A row is written when the money has moved, or the state is elsewhere.
        relation.set(
            "succeeded",
            ColumnRoleSource::Where("true".to_owned()),
            Unsure,
        );
    }
}

/// Returns the SQL conditions that a timestamp or flag column is set, and that it is not.
fn set_and_unset_conditions(column: &Column) -> Option<(String, String)> {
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
