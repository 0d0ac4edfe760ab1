//! Record filters: `word`, `field:value`, `amount>100`, `age<=1h` and `@name`. `!` negates a term.

use std::cmp::Ordering;

use crate::data::ConsoleData;
use crate::sheet::cell_text_or_empty;
use payments::money::Money;
use payments::record::Record;
use payments::time::age;

type TextFieldGetter = fn(&Record) -> String;

const TEXT_FILTER_FIELDS: [(&str, TextFieldGetter); 8] = [
    ("scope:", |record| record.id.scope.to_string()),
    ("key:", |record| record.id.key.to_string()),
    ("order:", |record| cell_text_or_empty(record.order.as_ref())),
    ("payment:", |record| {
        cell_text_or_empty(record.payment.as_ref())
    }),
    ("provider:", |record| {
        cell_text_or_empty(record.provider.as_ref())
    }),
    ("at:", |record| {
        cell_text_or_empty(record.recovery_point.as_ref())
    }),
    ("status:", |record| {
        cell_text_or_empty(record.payment_status.as_ref())
    }),
    ("amount:", |record| {
        cell_text_or_empty(
            record
                .money
                .as_ref()
                .map(|money| format!("{money} {}", money.format_amount())),
        )
    }),
];

/// Compares a numeric field of a record with a filter's limit. It returns `None` when either is not known.
type NumericFieldComparator = fn(&ConsoleData, &Record, &str) -> Option<Ordering>;

const NUMERIC_FILTER_FIELDS: [(&str, NumericFieldComparator); 3] = [
    ("amount", |_, record, limit| {
        let money = record.money.as_ref()?;
        Some(
            money
                .minor
                .cmp(&Money::parse_major_units(limit, money.currency.code())?.minor),
        )
    }),
    ("age", |data, record, limit| {
        Some(
            age(record.created_at, data.snapshot()?.db_now)
                .0
                .cmp(&humantime::parse_duration(limit).ok()?.as_secs()),
        )
    }),
    ("try", |_, record, limit| {
        Some(record.attempt?.0.cmp(&limit.parse().ok()?))
    }),
];

type ComparisonOperator = fn(Ordering) -> bool;

const COMPARISON_OPERATORS: [(&str, ComparisonOperator); 5] = [
    (">=", Ordering::is_ge),
    ("<=", Ordering::is_le),
    (">", Ordering::is_gt),
    ("<", Ordering::is_lt),
    ("=", Ordering::is_eq),
];

/// Whether a record matches every term of the filter. A comparison with an unknown value never hides a record.
pub fn record_matches_filter(data: &ConsoleData, record: &Record, filter: &str) -> bool {
    all_filter_terms_match(filter, |term| {
        match term
            .strip_prefix('@')
            .and_then(|name| data.setup.team.filters.get(name))
        {
            Some(named) => Some(all_filter_terms_match(named, |term| {
                record_matches_filter_term(data, record, term)
            })),
            None => record_matches_filter_term(data, record, term),
        }
    })
}

fn all_filter_terms_match(filter: &str, fits: impl Fn(&str) -> Option<bool>) -> bool {
    let stays = |term: &str| {
        term.strip_prefix('!')
            .map_or_else(|| fits(term), |term| Some(!fits(term)?))
    };
    filter
        .split_whitespace()
        .filter(|term| *term != "!")
        .all(|term| stays(term).unwrap_or(true))
}

fn record_matches_filter_term(data: &ConsoleData, record: &Record, term: &str) -> Option<bool> {
    let term = term.to_lowercase();
    if let Some((compare, (holds, limit))) = find_by_prefix(&NUMERIC_FILTER_FIELDS, &term)
        .and_then(|(of, rest)| Some((of, find_by_prefix(&COMPARISON_OPERATORS, rest)?)))
    {
        return compare(data, record, limit).map(holds);
    }
    let has = |text: TextFieldGetter, value: &str| text(record).to_lowercase().contains(value);
    Some(find_by_prefix(&TEXT_FILTER_FIELDS, &term).map_or_else(
        || {
            TEXT_FILTER_FIELDS.iter().any(|(_, text)| has(*text, &term))
                || order_or_customer_contains(data, record, &term)
        },
        |(text, value)| {
            has(text, value)
                || (term.starts_with("order:") && order_or_customer_contains(data, record, value))
        },
    ))
}

/// Whether the order's number or the customer contains this lower-case text.
fn order_or_customer_contains(data: &ConsoleData, record: &Record, text: &str) -> bool {
    let customer = data.customer_label_of_record(record).map(str::to_owned);
    let mut names = data
        .order_number_of_record(record)
        .into_iter()
        .chain(customer);
    names.any(|name| name.to_lowercase().contains(text))
}

/// Returns the first term of the filter that has an invalid limit or an unknown filter name.
pub fn first_invalid_filter_term<'f>(data: &ConsoleData, filter: &'f str) -> Option<&'f str> {
    filter.split_whitespace().find(|term| {
        let term = term.trim_start_matches('!');
        let lower = term.to_lowercase();
        let limit =
            |name| Some(find_by_prefix(&COMPARISON_OPERATORS, lower.strip_prefix(name)?)?.1);
        term.strip_prefix('@')
            .is_some_and(|name| !data.setup.team.filters.contains_key(name))
            || limit("amount").is_some_and(|limit| Money::parse_major_units(limit, "KWD").is_none())
            || limit("age").is_some_and(|limit| humantime::parse_duration(limit).is_err())
            || limit("try").is_some_and(|limit| limit.parse::<u16>().is_err())
    })
}

/// Finds the entry of `table` whose name is a prefix of `text`, and returns the entry's value with the rest of the
/// text.
fn find_by_prefix<'t, T: Copy>(table: &[(&str, T)], text: &'t str) -> Option<(T, &'t str)> {
    table
        .iter()
        .find_map(|(name, row)| Some((*row, text.strip_prefix(name)?)))
}

/// Whether the last term of a record filter is only the beginning of a field name or a saved filter's name. Such a term
/// reveals nothing about a customer.
pub(crate) fn filter_ends_in_keyword_prefix(data: &ConsoleData, filter: &str) -> bool {
    let term = filter.rsplit([' ', '!', '@']).next().unwrap_or_default();
    let names = TEXT_FILTER_FIELDS
        .map(|(name, _)| name)
        .into_iter()
        .chain(NUMERIC_FILTER_FIELDS.map(|(name, _)| name));
    names
        .chain(data.setup.team.filters.keys().map(String::as_str))
        .any(|name| name.starts_with(term))
}
