//! Record filters: `word`, `field:value`, `amount>100`, `age<=1h` and `@name`. `!` negates a term.

use std::cmp::Ordering;

use crate::sheet::cell;
use crate::world::World;
use payments::money::Money;
use payments::record::Record;
use payments::time::age;

type Text = fn(&Record) -> String;

const FIELDS: [(&str, Text); 8] = [
    ("scope:", |record| record.id.scope.to_string()),
    ("key:", |record| record.id.key.to_string()),
    ("order:", |record| cell(record.order.as_ref())),
    ("payment:", |record| cell(record.payment.as_ref())),
    ("provider:", |record| cell(record.provider.as_ref())),
    ("at:", |record| cell(record.recovery_point.as_ref())),
    ("status:", |record| cell(record.payment_status.as_ref())),
    ("amount:", |record| {
        cell(
            record
                .money
                .as_ref()
                .map(|money| format!("{money} {}", money.amount())),
        )
    }),
];

/// Compares a value of a record with a limit; `None` when either is not known.
type Number = fn(&World, &Record, &str) -> Option<Ordering>;

const NUMBERS: [(&str, Number); 3] = [
    ("amount", |_, record, limit| {
        let money = record.money.as_ref()?;
        Some(
            money
                .minor
                .cmp(&Money::parse_major_units(limit, money.currency.code())?.minor),
        )
    }),
    ("age", |world, record, limit| {
        Some(
            age(record.created_at, world.snapshot()?.db_now)
                .0
                .cmp(&humantime::parse_duration(limit).ok()?.as_secs()),
        )
    }),
    ("try", |_, record, limit| {
        Some(record.attempt?.0.cmp(&limit.parse().ok()?))
    }),
];

type Sign = fn(Ordering) -> bool;

const SIGNS: [(&str, Sign); 5] = [
    (">=", Ordering::is_ge),
    ("<=", Ordering::is_le),
    (">", Ordering::is_gt),
    ("<", Ordering::is_lt),
    ("=", Ordering::is_eq),
];

/// Whether a record matches every term. A comparison with an unknown value never hides a record.
pub fn matches(world: &World, record: &Record, filter: &str) -> bool {
    all(filter, |term| {
        match term
            .strip_prefix('@')
            .and_then(|name| world.setup.team.filters.get(name))
        {
            Some(named) => Some(all(named, |term| fits(world, record, term))),
            None => fits(world, record, term),
        }
    })
}

fn all(filter: &str, fits: impl Fn(&str) -> Option<bool>) -> bool {
    let stays = |term: &str| {
        term.strip_prefix('!')
            .map_or_else(|| fits(term), |term| Some(!fits(term)?))
    };
    filter
        .split_whitespace()
        .filter(|term| *term != "!")
        .all(|term| stays(term).unwrap_or(true))
}

fn fits(world: &World, record: &Record, term: &str) -> Option<bool> {
    let term = term.to_lowercase();
    if let Some((compare, (holds, limit))) =
        begins(&NUMBERS, &term).and_then(|(of, rest)| Some((of, begins(&SIGNS, rest)?)))
    {
        return compare(world, record, limit).map(holds);
    }
    let has = |text: Text, value: &str| text(record).to_lowercase().contains(value);
    Some(begins(&FIELDS, &term).map_or_else(
        || FIELDS.iter().any(|(_, text)| has(*text, &term)) || is_named(world, record, &term),
        |(text, value)| {
            has(text, value) || (term.starts_with("order:") && is_named(world, record, value))
        },
    ))
}

/// Whether the order's number or the customer contains this lower-case text.
fn is_named(world: &World, record: &Record, text: &str) -> bool {
    let customer = world.customer_of(record).map(str::to_owned);
    let mut names = world.order_number_of(record).into_iter().chain(customer);
    names.any(|name| name.to_lowercase().contains(text))
}

/// Returns the first term with an invalid limit or an unknown filter name.
pub fn not_understood<'f>(world: &World, filter: &'f str) -> Option<&'f str> {
    filter.split_whitespace().find(|term| {
        let term = term.trim_start_matches('!');
        let lower = term.to_lowercase();
        let limit = |name| Some(begins(&SIGNS, lower.strip_prefix(name)?)?.1);
        term.strip_prefix('@')
            .is_some_and(|name| !world.setup.team.filters.contains_key(name))
            || limit("amount").is_some_and(|limit| Money::parse_major_units(limit, "KWD").is_none())
            || limit("age").is_some_and(|limit| humantime::parse_duration(limit).is_err())
            || limit("try").is_some_and(|limit| limit.parse::<u16>().is_err())
    })
}

/// Finds the table row whose name is a prefix of `text`, and returns it with the rest of the text.
fn begins<'t, T: Copy>(table: &[(&str, T)], text: &'t str) -> Option<(T, &'t str)> {
    table
        .iter()
        .find_map(|(name, row)| Some((*row, text.strip_prefix(name)?)))
}

/// Whether the last term is a prefix of a field or filter name, and so reveals nothing about a
/// customer.
pub fn is_syntax(world: &World, filter: &str) -> bool {
    let term = filter.rsplit([' ', '!', '@']).next().unwrap_or_default();
    let names = FIELDS
        .map(|(name, _)| name)
        .into_iter()
        .chain(NUMBERS.map(|(name, _)| name));
    names
        .chain(world.setup.team.filters.keys().map(String::as_str))
        .any(|name| name.starts_with(term))
}
