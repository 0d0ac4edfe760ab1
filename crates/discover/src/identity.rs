//! Recognises the columns that name a row for people and for other systems: public ids and order codes.

use super::catalogue::{Column, Kind, Table};
use super::evidence::{Fact, facts};
use super::lexicon::Sense as S;
use super::names::{senses, words};

const PUBLIC_WORDS: &[&str] = &["id", "uuid", "uid", "guid", "ulid", "public"];

/// What may be left of a code's name without the table's own words, the most likely first.
const CODE_NAMES: &[&str] = &[
    "number",
    "code",
    "no",
    "nr",
    "num",
    "nummer",
    "numero",
    "codigo",
    "reference",
    "ref",
    "referenz",
    "referencia",
    "reference number",
    "reference code",
    "confirmation number",
    "confirmation code",
    "display id",
    "increment id",
    "short id",
    "friendly id",
    "public id",
    "merchant reference",
];

/// Whether the table's rows are orders, as in `orders` or `ticket_orders`, but not in `order_payments`.
pub(super) fn is_order_table(table: &Table) -> bool {
    let name = senses(&table.name);
    name.last() == Some(&Some(S::Order)) && !name.contains(&Some(S::Payment))
}

/// Whether a word is another one or its plural.
pub(super) fn is_same_word(singular: &str, word: &str) -> bool {
    word.strip_prefix(singular)
        .is_some_and(|ending| ["", "s", "es"].contains(&ending))
}

/// Whether the name says that the column identifies the table's own rows: `uuid`, `public_id`, `attempt_id` of `attempts`.
pub(super) fn is_own_id(table: &Table, column: &Column) -> bool {
    let table_words = words(&table.name);
    let is_in_table = |word: &String| table_words.iter().any(|own| is_same_word(word, own));
    let (public, others): (Vec<String>, Vec<String>) = words(&column.name)
        .into_iter()
        .partition(|word| PUBLIC_WORDS.contains(&word.as_str()));
    let names_table = match (others.last(), table_words.last()) {
        (Some(word), Some(own)) => is_same_word(word, own) && others.iter().all(is_in_table),
        _ => true,
    };
    !public.is_empty() && names_table && !table.is_link(column)
}

/// The id that the application uses, where the primary key is only a row number.
pub(super) fn public_id(table: &Table) -> Option<&Column> {
    if table.primary_column()?.kind() != Kind::Whole {
        return None;
    }
    table.columns.iter().find(|column| {
        let facts = facts(table, column);
        let is_unique = facts.contains(&Fact::Unique)
            || facts.contains(&Fact::InUnique)
            || column.kind() == Kind::Uuid;
        matches!(column.kind(), Kind::Text | Kind::Uuid)
            && (column.required || column.default.is_some())
            && is_unique
            && is_own_id(table, column)
    })
}

/// The column of an order with the code that customers quote.
pub(super) fn order_code(table: &Table) -> Option<&Column> {
    let table_words = words(&table.name);
    let names_order = |word: &String| {
        senses(word) == [Some(S::Order)] || table_words.iter().any(|own| is_same_word(word, own))
    };
    let rank = |column: &Column| {
        let (own, rest): (Vec<String>, Vec<String>) =
            words(&column.name).into_iter().partition(names_order);
        let rest = rest.join(" ");
        let is_order_id = rest == "id" && own.iter().any(|word| senses(word) == [Some(S::Order)]);
        let position = CODE_NAMES.iter().position(|name| *name == rest);
        let position = position.or(is_order_id.then_some(CODE_NAMES.len()))?;
        Some((is_order_id, own.is_empty(), position))
    };
    table
        .columns
        .iter()
        .filter(|column| matches!(column.kind(), Kind::Text | Kind::Whole))
        .filter(|column| table.primary_column() != Some(column))
        .filter(|column| !table.is_link(column) && !table.holds_ids(column))
        .filter_map(|column| Some((rank(column)?, column)))
        .min_by_key(|(rank, _)| *rank)
        .map(|(_, column)| column)
}

/// Whether a column could be a token that names one row. A customer's id or name can also differ in every sampled row.
pub(super) fn may_be_token(table: &Table, column: &Column) -> bool {
    let name = senses(&column.name);
    let has = |any: &[S]| name.iter().flatten().any(|sense| any.contains(sense));
    let is_unique = facts(table, column).contains(&Fact::Unique);
    let names_an_id = has(&[
        S::Id,
        S::Key,
        S::Reference,
        S::Code,
        S::Hash,
        S::Idempotency,
        S::RequestId,
    ]);
    let names_something_else = has(&[
        S::Customer,
        S::Account,
        S::Tenant,
        S::Name,
        S::Plan,
        S::Subscription,
        S::Card,
        S::Method,
    ]);
    matches!(column.kind(), Kind::Text | Kind::Uuid | Kind::Whole)
        && (names_an_id || is_unique || column.kind() == Kind::Uuid)
        && !names_something_else
        && !table.is_link(column)
        && !table.holds_ids(column)
}
