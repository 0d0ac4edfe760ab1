//! Turns the values that finished rows have in one column into one value with placeholders.
//!
//! A value becomes a placeholder when it equals the same fact, such as the charge's id, in every example. It is copied
//! only when all examples agree on it and it consists of payment terms or protocol text. Anything else may be a customer's data
//! and becomes [`FILL_IN`].

use std::collections::{BTreeMap, BTreeSet};

use rehearsal::changes::{Change, Changes};
use rehearsal::history::Part;
use rehearsal::value::{Encoding, StoredTime, decode, decoded, is_uuid, time_tolerance};
use serde_json::{Map, Value};

use super::{Operation, Outcome, sql};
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
    Charge,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Conversion {
    None,
    /// The column has whole units, and the value is in minor units.
    Minor,
    Lowercase,
    Uppercase,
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
    pub(super) changes: &'a Changes,
    found: &'a Discovery,
    facts: Vec<Fact>,
}

impl<'a> Templater<'a> {
    pub(super) fn new(found: &'a Discovery, outcome: Outcome, changes: &'a Changes) -> Self {
        let mut facts = named_facts(found);
        facts.extend(charge_facts());
        facts.extend(other_columns(found, changes));
        Self {
            outcome,
            changes,
            found,
            facts,
        }
    }

    pub(super) fn has_payments(&self) -> bool {
        self.found.proposal.payments.is_some()
    }

    pub(super) fn column(&self, column: &Column, samples: &[Sample<'_>]) -> Value {
        let is_expiry = senses(&column.name).contains(&Some(S::Until));
        let path = [column.name.as_str()];
        match column.kind() {
            Kind::Instant | Kind::LocalTime if !is_expiry => {
                time(samples).unwrap_or("{now}".into())
            }
            Kind::Instant | Kind::LocalTime => time(samples).unwrap_or(FILL_IN.into()),
            Kind::Text
            | Kind::Bytes
            | Kind::Enum
            | Kind::Whole
            | Kind::Decimal
            | Kind::Uuid
            | Kind::Date
            | Kind::Bool
            | Kind::Json
            | Kind::Other => match (self.value(&path, samples), encoding(samples)) {
                // `[finish]` converts a document for a text or bytea column by itself.
                (_, Some(Encoding::Json | Encoding::Bytes)) if column.kind() != Kind::Json => {
                    self.value(&path, &inner(samples, decoded))
                }
                (unknown, _) if unknown == FILL_IN => {
                    self.same_name_on_record(column, samples).unwrap_or(unknown)
                }
                (value, _) => value,
            },
        }
    }

    /// The keys of a document that the service changes, with their values.
    pub(super) fn changed_keys(
        &self,
        path: &[&str],
        keys: &BTreeMap<String, Change>,
        samples: &[Sample<'_>],
    ) -> Value {
        if !keys.keys().all(|key| row::is_field_name(key)) {
            return FILL_IN.into();
        }
        let field = |(key, change): (&String, &Change)| {
            let samples = inner(samples, |value| {
                decoded(value).get(key).cloned().unwrap_or_default()
            });
            let path = [path, &[key.as_str()]].concat();
            let value = match change {
                Change::Keys(keys) if encoding(&samples).is_none() => {
                    self.changed_keys(&path, keys, &samples)
                }
                Change::Keys(_)
                | Change::Set { .. }
                | Change::Moved { .. }
                | Change::Kept
                | Change::Unclear => self.value(&path, &samples),
            };
            (key.clone(), value)
        };
        Value::Object(keys.iter().map(field).collect())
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
        if let Some(items) = first.value.as_array().filter(|_| path.len() <= DEEPEST) {
            return self.list(path, items.len(), samples);
        }
        if let Some(encoding) = encoding(samples) {
            return sql::encoded(encoding, &self.value(path, &inner(samples, decoded)));
        }
        if samples.iter().all(|sample| sample.value.is_null()) {
            return "{null}".into();
        }
        self.placeholder(path, samples)
            .or_else(|| self.reason(path, samples))
            .or_else(|| time(samples))
            .or_else(|| self.constant(path, samples))
            .or_else(|| self.with_ids(path, samples))
            .or_else(|| new_uuid(path, samples))
            .unwrap_or(FILL_IN.into())
    }

    /// A list that is equally long in every example.
    fn list(&self, path: &[&str], length: usize, samples: &[Sample<'_>]) -> Value {
        let has_length =
            |sample: &Sample<'_>| sample.value.as_array().map(Vec::len) == Some(length);
        if !samples.iter().all(has_length) {
            return FILL_IN.into();
        }
        let item = |nth| {
            self.value(
                path,
                &inner(samples, |list| list.get(nth).cloned().unwrap_or_default()),
            )
        };
        Value::Array((0..length).map(item).collect())
    }

    fn object(&self, path: &[&str], fields: &Map<String, Value>, samples: &[Sample<'_>]) -> Value {
        if path.len() > DEEPEST || !fields.keys().all(|key| row::is_field_name(key)) {
            return FILL_IN.into();
        }
        let field = |key: &String| {
            let inner = inner(samples, |value| value.get(key).cloned().unwrap_or_default());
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
        let is_providers = |sample: &Sample<'_>| {
            let reason = sample
                .operation
                .charge
                .as_ref()
                .and_then(|charge| charge.get("reason"));
            reason.map_or(is_named_so && is_code(sample), |reason| {
                *reason == sample.value && !has(S::Status)
            })
        };
        (self.outcome == Outcome::Failed && samples.iter().all(is_providers))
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
            Value::String(text) => {
                is_fixed_wording(text)
                    || is_protocol_text(path, text)
                    || (samples.len() >= 3 && is_identifier(text))
            }
            Value::Number(number) => {
                let names_status = path.last().is_some_and(|name| {
                    senses(name)
                        .iter()
                        .flatten()
                        .any(|sense| [S::Status, S::Code, S::ResponseCode].contains(sense))
                });
                let is_status_code = names_status && number.as_u64().is_some_and(|code| code < 600);
                first.value == 0 || is_status_code || Some(&first.value) == response_code
            }
            Value::Null | Value::Array(_) | Value::Object(_) => false,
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
            Owner::Charge => operation.charge.as_ref(),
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
            (Conversion::Uppercase, ..) => own
                .as_str()
                .is_some_and(|own| sample.value == own.to_uppercase()),
            // 12.50 and 12.5 are the same amount.
            (Conversion::None, Some(own), Some(other)) => own.total_cmp(&other).is_eq(),
            (Conversion::None, ..) => {
                *own == sample.value
                    || is_copied_time(own, sample)
                    || row::text(own).is_some_and(|own| Some(own) == row::text(&sample.value))
            }
        }
    }

    fn is_suggested_by(&self, name: &str) -> bool {
        let mut meanings = senses(name).into_iter().flatten();
        words(name) == words(&self.column) || meanings.any(|sense| self.senses.contains(&sense))
    }
}

/// Whether a sample repeats a time in another notation, such as with `Z` or in milliseconds.
fn is_copied_time(original: &Value, sample: &Sample<'_>) -> bool {
    let read = |value| StoredTime::read(value, sample.operation.finished_at?.0);
    let times = read(&sample.value).zip(read(original));
    times.is_some_and(|(copy, original)| copy.is_copy_of(original))
}

/// The values of each sample one level further in.
fn inner<'a>(samples: &[Sample<'a>], part: impl Fn(&Value) -> Value) -> Vec<Sample<'a>> {
    let of_sample = |sample: &Sample<'a>| Sample {
        operation: sample.operation,
        value: part(&sample.value),
    };
    samples.iter().map(of_sample).collect()
}

/// The encoding in which every sample holds a document.
fn encoding(samples: &[Sample<'_>]) -> Option<Encoding> {
    let mut all = samples.iter().map(|sample| Some(decode(&sample.value)?.0));
    let first = all.next()??;
    all.all(|other| other == Some(first)).then_some(first)
}

/// The facts of the provider's charge, for a service whose rows lack them.
fn charge_facts() -> impl Iterator<Item = Fact> {
    let names: [(&str, &[S]); 5] = [
        ("ref", CHARGE),
        ("amount_minor", AMOUNT),
        ("currency", &[S::Currency]),
        ("currency_lower", &[S::Currency]),
        ("order", &[S::Order, S::Basket]),
    ];
    names.into_iter().map(|(name, senses)| Fact {
        placeholder: format!("{{{name}}}"),
        owner: Owner::Charge,
        column: name.to_owned(),
        conversion: Conversion::None,
        senses,
    })
}

fn named_facts(found: &Discovery) -> Vec<Fact> {
    let mut facts = Vec::new();
    for (placeholder, owner, role, senses) in FACTS {
        let roles = match owner {
            Owner::Record => found.proposal.records.as_ref(),
            Owner::Payment | Owner::Charge => found.proposal.payments.as_ref(),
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
        if *role == "currency" {
            // A resume writes `{currency}` in capitals, however the column has it.
            facts.push(fact(placeholder, Conversion::Uppercase));
            facts.push(fact("{currency_lower}", Conversion::Lowercase));
        } else {
            facts.push(fact(placeholder, Conversion::None));
        }
        if *role == "amount" && roles.column("amount_unit") == Some("major") {
            facts.push(fact("{amount_minor}", Conversion::Minor));
        }
    }
    facts
}

/// `{record.COLUMN}` and `{payment.COLUMN}` for the columns that an unfinished operation already has.
fn other_columns(found: &Discovery, changes: &Changes) -> Vec<Fact> {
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
        let part = if owner == Owner::Record {
            Part::Record
        } else {
            Part::Payment
        };
        let is_known_early = |column: &&Column| {
            let role = roles.role_of(&column.name);
            *changes.of(part, &column.name) == Change::Kept
                && role.is_none_or(|role| !CHANGING.contains(&role))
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

/// A time that lies equally long after the finish in most examples.
fn time(samples: &[Sample<'_>]) -> Option<Value> {
    let read = |sample: &Sample<'_>| {
        let (finished_at, utc_offset) = sample.operation.finished_at?;
        let time = StoredTime::read(&sample.value, finished_at)?;
        Some((
            (time.instant(utc_offset) - finished_at).num_seconds(),
            time.form,
        ))
    };
    let mut offsets: Vec<_> = samples.iter().map(read).collect::<Option<_>>()?;
    offsets.sort_by_key(|(offset, _)| *offset);
    let (middle, form) = *offsets.get(offsets.len() / 2)?;
    let near = offsets
        .iter()
        .filter(|(offset, _)| (offset - middle).abs() <= time_tolerance(middle));
    (near.count() * 10 >= offsets.len() * 9).then(|| sql::time(form, middle))
}

/// The id of an event or a request differs in every example, and is no fact of the payment.
fn new_uuid(path: &[&str], samples: &[Sample<'_>]) -> Option<Value> {
    let name = senses(path.last()?);
    let is_own_id = name
        .iter()
        .flatten()
        .any(|sense| [S::Event, S::RequestId].contains(sense));
    (is_own_id && samples.iter().all(|sample| is_uuid(&sample.value))).then(|| "{uuid}".into())
}

/// Whether a text is a media type, or the name or value of a header that is no credential.
fn is_protocol_text(path: &[&str], text: &str) -> bool {
    let names: Vec<String> = path.iter().flat_map(|name| words(name)).collect();
    let has = |any: &[&str]| names.iter().any(|name| any.contains(&name.as_str()));
    let is_media_type = text.starts_with("application/") || text.starts_with("text/");
    let is_header =
        has(&["header", "headers"]) && !has(&["cookie", "authorization", "token", "key", "secret"]);
    (is_media_type || is_header)
        && text.len() <= 120
        && text
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || " -/;=,.+*".contains(c))
}

/// Whether a text is one word from source code, such as `payment_intent` or `CAPTURED`.
fn is_identifier(text: &str) -> bool {
    let is_all = |test: fn(&char) -> bool| text.chars().all(|c| c == '_' || test(&c));
    text.len() <= 40 && (is_all(char::is_ascii_lowercase) || is_all(char::is_ascii_uppercase))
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
