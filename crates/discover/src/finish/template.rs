//! Turns the values that finished rows have in one column into one value with placeholders.
//!
//! A value becomes a placeholder when it equals the same fact, such as the charge's id, in every example. It is copied
//! only when all examples agree on it and it consists of ordinary payment terms. Anything else may be a customer's data
//! and becomes [`FILL_IN`].

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use super::{Operation, Outcome};
use crate::Discovery;
use crate::catalogue::{Column, Kind};
use crate::lexicon::Sense as S;
use crate::names::{senses, words};
use crate::row;
use crate::states::marked;

/// Stands for a value that a person has to supply. It is not a placeholder, so a configuration that has it is refused.
pub const FILL_IN: &str = "{FILL_IN}";

/// Words of fixed messages and paths that the lexicon of names does not have.
const COMMON_WORDS: &str =
    "a an the your was is has been not be could successfully funds thank you please again none v";

/// The deepest JSON document that is turned into a template.
const DEEPEST: usize = 8;

/// The value of one column or field in one example.
pub(super) struct Sample<'a> {
    pub(super) operation: &'a Operation,
    pub(super) value: Value,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Owner {
    Record,
    Payment,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Conversion {
    None,
    /// The column has whole units, and the value is in minor units.
    Minor,
    Lowercase,
}

/// Something that a placeholder stands for, and the column that has it in an example.
struct Fact {
    placeholder: String,
    owner: Owner,
    column: String,
    conversion: Conversion,
    /// What the name of a field with this value usually means.
    senses: &'static [S],
}

/// Placeholder, where its value is, and the meanings of names that suggest it. The first that fits is used.
const FACTS: &[(&str, Owner, &str, &[S])] = &[
    ("{ref}", Owner::Payment, "provider_ref", CHARGE),
    ("{ref}", Owner::Record, "provider_ref", CHARGE),
    (
        "{order}",
        Owner::Payment,
        "order_id",
        &[S::Order, S::Basket],
    ),
    ("{order}", Owner::Record, "order_id", &[S::Order, S::Basket]),
    ("{payment}", Owner::Payment, "id", PAYMENT),
    ("{payment}", Owner::Record, "payment_id", PAYMENT),
    ("{amount}", Owner::Payment, "amount", AMOUNT),
    ("{currency}", Owner::Payment, "currency", &[S::Currency]),
    ("{key}", Owner::Record, "key", &[S::Key, S::Idempotency]),
    ("{scope}", Owner::Record, "scope", &[S::Tenant]),
];

const CHARGE: &[S] = &[S::Reference, S::Provider, S::ProviderId, S::ProviderRef];
const PAYMENT: &[S] = &[S::Payment, S::Movement];
const AMOUNT: &[S] = &[S::Amount, S::Total, S::Minor];

/// Roles whose columns change when an operation is finished, so their old values are of no use.
const CHANGING: &[&str] = &[
    "status",
    "recovery_point",
    "response_code",
    "response_body",
    "provider_ref",
    "updated_at",
];

pub(super) struct Templater<'a> {
    pub(super) outcome: Outcome,
    found: &'a Discovery,
    facts: Vec<Fact>,
}

impl<'a> Templater<'a> {
    pub(super) fn new(found: &'a Discovery, outcome: Outcome) -> Self {
        let mut facts = named_facts(found);
        facts.extend(other_columns(found));
        Self {
            outcome,
            found,
            facts,
        }
    }

    pub(super) fn has_payments(&self) -> bool {
        self.found.proposal.payments.is_some()
    }

    pub(super) fn column(&self, column: &Column, samples: &[Sample<'_>]) -> Value {
        let is_expiry = senses(&column.name).contains(&Some(S::Until));
        match column.kind() {
            Kind::Instant | Kind::LocalTime if !is_expiry => "{now}".into(),
            Kind::Instant | Kind::LocalTime | Kind::Bytes => FILL_IN.into(),
            Kind::Text
            | Kind::Enum
            | Kind::Whole
            | Kind::Decimal
            | Kind::Uuid
            | Kind::Date
            | Kind::Bool
            | Kind::Json
            | Kind::Other => match self.value(&[&column.name], samples) {
                unknown if unknown == FILL_IN => {
                    self.same_name_on_record(column, samples).unwrap_or(unknown)
                }
                value => value,
            },
        }
    }

    /// For a payment that could not be paired with its record, a column of the same name there is the best guess.
    fn same_name_on_record(&self, column: &Column, samples: &[Sample<'_>]) -> Option<Value> {
        let is_unpaired = samples
            .iter()
            .all(|sample| sample.operation.record.is_none());
        self.facts
            .iter()
            .find(|fact| is_unpaired && fact.owner == Owner::Record && fact.column == column.name)
            .map(|fact| fact.placeholder.as_str().into())
    }

    /// `path` is the column's name followed by the JSON keys that lead to the value.
    fn value(&self, path: &[&str], samples: &[Sample<'_>]) -> Value {
        let Some(first) = samples.first() else {
            return FILL_IN.into();
        };
        if let Some(fields) = first.value.as_object() {
            return self.object(path, fields, samples);
        }
        if samples.iter().all(|sample| sample.value.is_null()) {
            return "{null}".into();
        }
        let name = path.last().copied().unwrap_or_default();
        self.placeholder(path, samples)
            .or_else(|| self.reason(path, samples))
            .or_else(|| current_time(name, samples))
            .or_else(|| self.constant(path, samples))
            .or_else(|| self.with_ids(path, samples))
            .unwrap_or(FILL_IN.into())
    }

    fn object(&self, path: &[&str], fields: &Map<String, Value>, samples: &[Sample<'_>]) -> Value {
        if path.len() > DEEPEST || !fields.keys().all(|key| row::is_field_name(key)) {
            return FILL_IN.into();
        }
        let field = |key: &String| {
            let inner: Vec<Sample<'_>> = samples
                .iter()
                .map(|sample| Sample {
                    operation: sample.operation,
                    value: sample.value.get(key).cloned().unwrap_or_default(),
                })
                .collect();
            let path = [path, &[key.as_str()]].concat();
            (key.clone(), self.value(&path, &inner))
        };
        Value::Object(fields.keys().map(field).collect())
    }

    /// The placeholder of a fact that has this value in every example.
    fn placeholder(&self, path: &[&str], samples: &[Sample<'_>]) -> Option<Value> {
        let name = path.last()?;
        // Inside a document a placeholder keeps its column's type, so it cannot stand for "12" where the column has 12.
        let has_type = |fact: &Fact, sample: &Sample<'_>| {
            path.len() == 1
                || fact.value(sample.operation).map(Value::is_string)
                    == Some(sample.value.is_string())
        };
        let equal: Vec<&Fact> = self
            .facts
            .iter()
            .filter(|fact| {
                samples
                    .iter()
                    .all(|sample| fact.equals(sample) && has_type(fact, sample))
            })
            .collect();
        let by_name = equal.iter().find(|fact| fact.is_suggested_by(name));
        let by_value = equal.first().filter(|_| is_distinctive(samples));
        by_name
            .or(by_value)
            .map(|fact| fact.placeholder.as_str().into())
    }

    /// A decline code differs from one failure to the next, even if all examples have the same one.
    fn reason(&self, path: &[&str], samples: &[Sample<'_>]) -> Option<Value> {
        let name = senses(path.last()?);
        let has = |sense| name.contains(&Some(sense));
        let is_named_so = has(S::Reason) && !has(S::Type) || has(S::Code);
        let is_code = |sample: &Sample<'_>| {
            let text = sample.value.as_str();
            text.is_some_and(|text| !text.contains(' '))
        };
        (self.outcome == Outcome::Failed && is_named_so && samples.iter().all(is_code))
            .then(|| "{reason}".into())
    }

    fn constant(&self, path: &[&str], samples: &[Sample<'_>]) -> Option<Value> {
        let first = samples.first()?;
        if is_personal(path) || samples.iter().any(|sample| sample.value != first.value) {
            return None;
        }
        let response_code = self
            .found
            .separate_records()
            .and_then(|(_, roles)| roles.column("response_code"))
            .and_then(|column| first.operation.record.as_ref()?.get(column));
        let may_be_copied = match &first.value {
            Value::Bool(_) => true,
            Value::String(text) => is_fixed_wording(text),
            Value::Number(_) => first.value == 0 || Some(&first.value) == response_code,
            Value::Array(items) => items.is_empty(),
            Value::Null | Value::Object(_) => false,
        };
        may_be_copied.then(|| first.value.clone())
    }

    /// A path that ends with an id, such as `/payments/{payment}`.
    fn with_ids(&self, path: &[&str], samples: &[Sample<'_>]) -> Option<Value> {
        let ids = ["{ref}", "{payment}", "{order}"];
        let mut facts = self
            .facts
            .iter()
            .filter(|fact| ids.contains(&fact.placeholder.as_str()));
        facts.find_map(|fact| {
            let prefix = |sample: &Sample<'_>| {
                let id = row::text(fact.value(sample.operation)?)?;
                let prefix = sample.value.as_str()?.strip_suffix(&id)?;
                Some(prefix.to_owned())
            };
            let first = prefix(samples.first()?)?;
            let is_fixed = first.ends_with('/')
                && !is_personal(path)
                && is_fixed_wording(&first.replace("/v1/", "/"))
                && samples
                    .iter()
                    .all(|sample| prefix(sample).as_ref() == Some(&first));
            is_fixed.then(|| [first.as_str(), &fact.placeholder].concat().into())
        })
    }
}

impl Fact {
    fn value<'o>(&self, operation: &'o Operation) -> Option<&'o Value> {
        let row = match self.owner {
            Owner::Record => operation.record.as_ref(),
            Owner::Payment => operation.payment.as_ref(),
        };
        row?.get(&self.column)
    }

    fn equals(&self, sample: &Sample<'_>) -> bool {
        let Some(own) = self.value(sample.operation) else {
            return false;
        };
        match (self.conversion, own.as_f64(), sample.value.as_f64()) {
            (Conversion::Minor, Some(whole), Some(minor)) => [100.0, 1000.0]
                .iter()
                .any(|factor| (whole * factor - minor).abs() < 0.001),
            (Conversion::Minor, ..) => false,
            (Conversion::Lowercase, ..) => own
                .as_str()
                .is_some_and(|own| sample.value == own.to_lowercase()),
            // 12.50 and 12.5 are the same amount.
            (Conversion::None, Some(own), Some(other)) => own.total_cmp(&other).is_eq(),
            (Conversion::None, ..) => {
                *own == sample.value
                    || row::text(own).is_some_and(|own| Some(own) == row::text(&sample.value))
            }
        }
    }

    fn is_suggested_by(&self, name: &str) -> bool {
        let mut meanings = senses(name).into_iter().flatten();
        words(name) == words(&self.column) || meanings.any(|sense| self.senses.contains(&sense))
    }
}

fn named_facts(found: &Discovery) -> Vec<Fact> {
    let mut facts = Vec::new();
    for (placeholder, owner, role, senses) in FACTS {
        let roles = match owner {
            Owner::Record => found.proposal.records.as_ref(),
            Owner::Payment => found.proposal.payments.as_ref(),
        };
        let Some((roles, [column])) = roles.map(|roles| (roles, roles.words(role))) else {
            continue;
        };
        let owner = if found.proposal.key_is_on_payment() {
            Owner::Payment
        } else {
            *owner
        };
        let fact = |placeholder: &str, conversion| Fact {
            placeholder: placeholder.to_owned(),
            owner,
            column: column.clone(),
            conversion,
            senses,
        };
        facts.push(fact(placeholder, Conversion::None));
        if *role == "amount" && roles.column("amount_unit") == Some("major") {
            facts.push(fact("{amount_minor}", Conversion::Minor));
        }
        if *role == "currency" {
            facts.push(fact("{currency_lower}", Conversion::Lowercase));
        }
    }
    facts
}

/// `{record.COLUMN}` and `{payment.COLUMN}` for the columns that an unfinished operation already has.
fn other_columns(found: &Discovery) -> Vec<Fact> {
    let existing_payments = found
        .payments()
        .filter(|_| !found.proposal.inserts_payment());
    let owners = [
        (Owner::Record, "record", found.separate_records()),
        (Owner::Payment, "payment", existing_payments),
    ];
    let mut facts = Vec::new();
    for (owner, prefix, mapped) in owners {
        let Some((table, roles)) = mapped else {
            continue;
        };
        // A nullable column may be one that the service fills in only when it finishes.
        let is_known_early = |column: &&Column| match roles.role_of(&column.name) {
            Some(role) => !CHANGING.contains(&role),
            None => column.required,
        };
        facts.extend(
            table
                .columns
                .iter()
                .filter(is_known_early)
                .map(|column| Fact {
                    placeholder: format!("{{{prefix}.{}}}", column.name),
                    owner,
                    column: column.name.clone(),
                    conversion: Conversion::None,
                    senses: &[],
                }),
        );
    }
    facts
}

/// Whether these values are unlikely to equal a fact by chance.
fn is_distinctive(samples: &[Sample<'_>]) -> bool {
    let values: BTreeSet<String> = samples
        .iter()
        .filter_map(|sample| row::text(&sample.value))
        .collect();
    let looks_like_id = |value: &String| {
        value.parse::<f64>().is_err() && value.contains(|c: char| c.is_ascii_digit())
    };
    values.len() >= 3 || !values.is_empty() && values.iter().all(looks_like_id)
}

fn current_time(name: &str, samples: &[Sample<'_>]) -> Option<Value> {
    let is_time = |sample: &Sample<'_>| {
        let text = sample.value.as_str();
        text.is_some_and(|text| chrono::DateTime::parse_from_rfc3339(text).is_ok())
    };
    let name_senses = senses(name);
    let is_about_now = marked(name).is_some()
        || name_senses == [Some(S::At)]
        || name_senses.contains(&Some(S::Updated));
    (is_about_now && samples.iter().all(is_time)).then(|| "{now}".into())
}

/// Whether a column or any key on the way to a value is about a person.
fn is_personal(path: &[&str]) -> bool {
    let personal = [S::Customer, S::Name, S::Card, S::Account, S::Tenant];
    let is_link = |name: &str| ["url", "location", "href"].contains(&name);
    path.iter()
        .filter(|name| !is_link(name) && words(name) != ["event", "name"])
        .flat_map(|name| senses(name))
        .flatten()
        .any(|sense| personal.contains(&sense))
}

/// Whether a text has only payment terms and common words, as `payment.succeeded` or "Your card was declined." do.
fn is_fixed_wording(text: &str) -> bool {
    let is_known = |word: &String| {
        COMMON_WORDS.split(' ').any(|common| common == word)
            || marked(word).is_some()
            || senses(word).iter().all(Option::is_some)
    };
    text.len() <= 80
        && text
            .chars()
            .all(|c| c.is_ascii_alphabetic() || " _-./,!".contains(c))
        && words(text).iter().all(is_known)
}
