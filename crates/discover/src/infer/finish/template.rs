//! Turns the values that finished rows have in one column into one value with placeholders.
//!
//! A value becomes a placeholder when it equals the same fact, such as the charge's id, in every example. It is copied
//! only when all examples agree on it and it consists of payment terms or protocol text. Anything else may be a customer's data
//! and becomes [`UNLEARNED`].

use std::collections::{BTreeMap, BTreeSet};
use vocabulary::{Topic, conventional_state, mentions, split_name_into_words};

use rehearsal::changes::{
    ColumnChangeOnCompletion, InferredColumnChanges, is_version_counter_name,
};
use rehearsal::history::PaymentOperationRowKind::{self, Order, Payment, Record};
use rehearsal::history::RehearsedRecoveryStep;
use rehearsal::value::{
    DocumentEncoding, StoredTime, decode_if_json_document, decode_json_document, is_derived_header,
    is_uuid, timestamp_tolerance_seconds,
};
use serde_json::value::Index;
use serde_json::{Map, Value};

use super::{Example, UNLEARNED, decline, sql};
use crate::DiscoveredDatabase;
use crate::sample::catalogue::{CatalogueColumn, ColumnTypeKind};
use crate::sample::row;

/// The words of a service's fixed messages and URL paths, beside its statuses and the terms of payments.
const COMMON_MESSAGE_WORDS: &str = "a an the your was is has been not be could successfully funds thank you please again none v \
    api ok accepted approved insufficient invalid of to for by in on and or result data object";

/// The deepest JSON document that is turned into a template.
const MAX_JSON_DEPTH: usize = 8;

/// The value of one column or JSON field in one completed payment that serves as an example.
pub(super) struct ExampleValue<'a> {
    pub(super) example: &'a Example<'a>,
    pub(super) value: Value,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum PlaceholderOrigin {
    Row(PaymentOperationRowKind),
    Charge,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum PlaceholderConversion {
    None,
    /// The column that supplies the value holds major currency units, and the value is converted to minor units for the
    /// placeholder.
    Minor,
    Lowercase,
    Uppercase,
}

/// A template placeholder, together with the column from which its value is read in the rows of a sampled payment.
struct PlaceholderSource {
    placeholder: String,
    owner: PlaceholderOrigin,
    column: String,
    conversion: PlaceholderConversion,
}

/// The placeholders that a role of the mapping supplies, each with that role and its row. The first that fits is used.
const ROLE_PLACEHOLDERS: &[(&str, PaymentOperationRowKind, &str)] = &[
    ("{ref}", Payment, "provider_ref"),
    ("{ref}", Record, "provider_ref"),
    ("{order}", Payment, "order_id"),
    ("{order}", Record, "order_id"),
    ("{payment}", Payment, "id"),
    ("{payment}", Record, "payment_id"),
    ("{amount}", Payment, "amount"),
    ("{currency}", Payment, "currency"),
    ("{key}", Record, "key"),
    ("{scope}", Record, "scope"),
];

/// The placeholders that the provider's charge supplies, for a service whose rows lack those values.
const CHARGE_PLACEHOLDERS: &str =
    "ref found_ref charge_id card_brand card_last4 amount_minor currency currency_lower order";

/// Returns what the name of a column or JSON key with this placeholder's value is usually about.
fn typical_topics(placeholder: &str) -> &'static [Topic] {
    match placeholder {
        "{ref}" | "{found_ref}" | "{charge_id}" => &[Topic::Provider],
        "{order}" => &[Topic::Order],
        "{payment}" => &[Topic::Payment],
        "{amount}" | "{amount_minor}" => &[Topic::Amount],
        "{currency}" | "{currency_lower}" => &[Topic::Currency],
        "{card_brand}" | "{card_last4}" => &[Topic::Card],
        "{key}" => &[Topic::Key],
        "{scope}" => &[Topic::Owner],
        _ => &[],
    }
}

/// The column roles whose values change when a payment is completed. Their old values are of no use as placeholders in
/// a proposed `[finish]` value.
const FIELDS_CHANGED_ON_COMPLETION: &[&str] = &[
    "status",
    "recovery_point",
    "response_code",
    "response_body",
    "provider_ref",
    "updated_at",
];

pub(super) struct ColumnValueTemplateBuilder<'a> {
    pub(super) step: RehearsedRecoveryStep,
    pub(super) changes: &'a InferredColumnChanges,
    pub(super) found: &'a DiscoveredDatabase,
    facts: Vec<PlaceholderSource>,
}

impl<'a> ColumnValueTemplateBuilder<'a> {
    pub(super) fn new(
        found: &'a DiscoveredDatabase,
        step: RehearsedRecoveryStep,
        changes: &'a InferredColumnChanges,
    ) -> Self {
        let mut facts = mapped_field_placeholders(found);
        for name in CHARGE_PLACEHOLDERS.split(' ') {
            let owner = PlaceholderOrigin::Charge;
            facts.push(PlaceholderSource::new(&format!("{{{name}}}"), owner, name));
        }
        facts.extend(column_placeholders(found, changes));
        Self {
            step,
            changes,
            found,
            facts,
        }
    }

    pub(super) fn template_for_column(
        &self,
        column: &CatalogueColumn,
        samples: &[ExampleValue<'_>],
    ) -> Value {
        if column.is_time() && !samples.is_empty() && samples.iter().all(|one| one.value.is_null())
        {
            return "{null}".into();
        }
        if matches!(
            column.kind(),
            ColumnTypeKind::Instant | ColumnTypeKind::LocalTime
        ) {
            let is_expiry = mentions(&column.name, &[Topic::Expiry]);
            let fallback = if is_expiry { UNLEARNED } else { "{now}" };
            return template_for_time_offset(samples).unwrap_or(fallback.into());
        }
        let path = [column.name.as_str()];
        // A column with fixed values would refuse the word that `{reason}` has for a payment that nobody declined.
        if (column.labels.is_some() || !column.checks.is_empty())
            && let Some(words) = self.words_of_decline(&path, samples)
            && is_word_from_code(words)
        {
            if column.required {
                return UNLEARNED.into();
            }
            return decline::only_for_declines(words, "NULL");
        }
        // `[finish]` converts a document for a text or bytea column by itself.
        if let Some(DocumentEncoding::Json | DocumentEncoding::Bytes) =
            common_json_encoding(samples)
            && column.kind() != ColumnTypeKind::Json
        {
            let documents = decoded(samples);
            return self.template_for_value(&path, &documents);
        }
        self.template_for_value(&path, samples)
    }

    /// Returns a template for the JSON keys that the service changes when it completes a payment.
    pub(super) fn template_for_changed_json_keys(
        &self,
        path: &[&str],
        keys: &BTreeMap<String, ColumnChangeOnCompletion>,
        samples: &[ExampleValue<'_>],
    ) -> Value {
        if !keys.keys().all(|key| row::is_field_name(key)) {
            return UNLEARNED.into();
        }
        let field = |(key, change): (&String, &ColumnChangeOnCompletion)| {
            let samples = members(&decoded(samples), key);
            let path = [path, &[key.as_str()]].concat();
            let value = if let ColumnChangeOnCompletion::Keys(keys) = change
                && common_json_encoding(&samples).is_none()
            {
                self.template_for_changed_json_keys(&path, keys, &samples)
            } else {
                self.template_for_value(&path, &samples)
            };
            (key.clone(), value)
        };
        Value::Object(keys.iter().map(field).collect())
    }

    /// Infers a template with placeholders from the values that the sampled payments have in one column or JSON field.
    /// `path` is the column's name followed by the JSON keys that lead to the field.
    fn template_for_value(&self, path: &[&str], samples: &[ExampleValue<'_>]) -> Value {
        let Some(first) = samples.first() else {
            return UNLEARNED.into();
        };
        if let Some(fields) = first.value.as_object() {
            return self.template_for_object(path, fields, samples);
        }
        if let Some(items) = first
            .value
            .as_array()
            .filter(|_| path.len() <= MAX_JSON_DEPTH)
        {
            return self.template_for_array(path, items.len(), samples);
        }
        if let Some(encoding) = common_json_encoding(samples) {
            return sql::sql_value_for_encoded_json(
                encoding,
                &self.template_for_value(path, &decoded(samples)),
            );
        }
        if samples.iter().all(|sample| sample.value.is_null()) {
            return "{null}".into();
        }
        self.placeholder_matching_all_samples(path, samples)
            .or_else(|| self.decline_reason_placeholder(path, samples))
            .or_else(|| template_for_time_offset(samples))
            .or_else(|| self.shared_value_if_safe_to_copy(path, samples))
            .or_else(|| self.template_around_id(path, samples))
            .or_else(|| new_uuid_placeholder(path, samples))
            .unwrap_or(UNLEARNED.into())
    }

    /// Returns the template for a JSON array, which must have the same length in every example.
    fn template_for_array(
        &self,
        path: &[&str],
        length: usize,
        samples: &[ExampleValue<'_>],
    ) -> Value {
        let has_length =
            |sample: &ExampleValue<'_>| sample.value.as_array().map(Vec::len) == Some(length);
        if !samples.iter().all(has_length) {
            return UNLEARNED.into();
        }
        let item = |nth| self.template_for_value(path, &members(samples, nth));
        Value::Array((0..length).map(item).collect())
    }

    fn template_for_object(
        &self,
        path: &[&str],
        fields: &Map<String, Value>,
        samples: &[ExampleValue<'_>],
    ) -> Value {
        if path.len() > MAX_JSON_DEPTH || !fields.keys().all(|key| row::is_field_name(key)) {
            return UNLEARNED.into();
        }
        let field = |key: &String| {
            let inner = members(samples, key);
            let path = [path, &[key.as_str()]].concat();
            (key.clone(), self.template_for_value(&path, &inner))
        };
        let kept = fields.keys().filter(|key| !is_derived_header(key));
        Value::Object(kept.map(field).collect())
    }

    /// Returns the placeholder whose value equals the sampled value in every example.
    fn placeholder_matching_all_samples(
        &self,
        path: &[&str],
        samples: &[ExampleValue<'_>],
    ) -> Option<Value> {
        let name = path.last()?;
        // Inside a document a placeholder keeps its column's type, so it needs a cast to stand for "12" where the column has 12.
        let has_type = |fact: &PlaceholderSource, sample: &ExampleValue<'_>| {
            path.len() == 1
                || fact.value_in(sample).map(Value::is_string) == Some(sample.value.is_string())
        };
        let mut equal: Vec<(&PlaceholderSource, bool)> = self
            .facts
            .iter()
            .filter(|fact| samples.iter().all(|sample| fact.matches_sample(sample)))
            .map(|fact| (fact, samples.iter().all(|sample| has_type(fact, sample))))
            .filter(|(_, has_type)| {
                *has_type || samples.iter().all(|sample| sample.value.is_string())
            })
            .collect();
        equal.sort_by_key(|(_, has_type)| !has_type);
        let by_name = equal.iter().find(|(fact, _)| fact.matches_field_name(name));
        let by_value = equal.first().filter(|_| has_distinctive_values(samples));
        let (fact, has_type) = by_name.or(by_value)?;
        // The charge's copy of the order's id is always a text, while the placeholder has the column's type.
        let is_cast = !has_type
            || (path.len() > 1
                && fact.owner == PlaceholderOrigin::Charge
                && fact.column == "order"
                && self.has_numeric_order_ids());
        Some(if is_cast {
            sql::sql_expression_value(&format!("{}::text", fact.placeholder))
        } else {
            fact.placeholder.as_str().into()
        })
    }

    fn has_numeric_order_ids(&self) -> bool {
        let order = self.found.related.order.as_ref();
        order.is_some_and(|order| order.key.kind() == ColumnTypeKind::Whole)
    }

    /// Returns the placeholder `{reason}` if the sampled values are decline codes. Such a code differs from one failure
    /// to the next, even if all examples happen to have the same one.
    fn decline_reason_placeholder(
        &self,
        path: &[&str],
        samples: &[ExampleValue<'_>],
    ) -> Option<Value> {
        let name = path.last()?;
        let has = |topic| mentions(name, &[topic]);
        let is_named_so = has(Topic::Reason) && !has(Topic::Type) || has(Topic::Code);
        let is_code = |sample: &ExampleValue<'_>| {
            let text = sample.value.as_str();
            text.is_some_and(|text| !text.contains(' '))
        };
        let is_providers = |sample: &ExampleValue<'_>| {
            let reason = sample.example.charge.get("reason");
            reason.map_or(is_named_so && is_code(sample), |reason| {
                *reason == sample.value && !has(Topic::Status)
            })
        };
        (self.step == RehearsedRecoveryStep::Fail && samples.iter().all(is_providers))
            .then(|| "{reason}".into())
    }

    fn shared_value_if_safe_to_copy(
        &self,
        path: &[&str],
        samples: &[ExampleValue<'_>],
    ) -> Option<Value> {
        let first = samples.first()?;
        if is_personal_data_path(path) || samples.iter().any(|sample| sample.value != first.value) {
            return None;
        }
        let response_code = self
            .found
            .separate_idempotency_table()
            .and_then(|(_, roles)| roles.column("response_code"))
            .and_then(|column| first.example.row(Record)?.get(column));
        let may_be_copied = match &first.value {
            Value::Bool(_) => true,
            Value::String(text) => {
                is_boilerplate_text(text)
                    || is_media_type_or_safe_header(path, text)
                    || (samples.len() >= 3 && is_word_from_code(text))
            }
            Value::Number(number) => {
                let names_status = path
                    .last()
                    .is_some_and(|name| mentions(name, &[Topic::Status, Topic::Code]));
                let is_status_code = names_status && number.as_u64().is_some_and(|code| code < 600);
                let is_version = samples.len() >= 3
                    && path
                        .last()
                        .is_some_and(|name| is_version_counter_name(name));
                first.value == 0
                    || is_status_code
                    || is_version
                    || Some(&first.value) == response_code
            }
            Value::Null | Value::Array(_) | Value::Object(_) => false,
        };
        may_be_copied.then(|| match self.words_of_decline(path, samples) {
            Some(words) => decline::only_for_declines(words, "{reason}"),
            None => first.value.clone(),
        })
    }

    /// Returns the text that all examples of `fail` have here, if it is true only of a decline.
    fn words_of_decline<'s>(
        &self,
        path: &[&str],
        samples: &'s [ExampleValue<'_>],
    ) -> Option<&'s str> {
        let text = samples.first()?.value.as_str()?;
        let is_shared = samples.iter().all(|sample| sample.value == text);
        (self.step == RehearsedRecoveryStep::Fail
            && is_shared
            && !is_media_type_or_safe_header(path, text)
            && decline::explains_failure(path, text))
        .then_some(text)
    }

    /// Returns the template for a fixed text around an id, such as `/payments/{payment}` or `order:{order}`.
    fn template_around_id(&self, path: &[&str], samples: &[ExampleValue<'_>]) -> Option<Value> {
        let ids = ["{ref}", "{found_ref}", "{payment}", "{order}", "{key}"];
        let mut facts = self.facts.iter().filter(|fact| {
            ids.contains(&fact.placeholder.as_str())
                || (samples.len() >= 3 && typical_topics(&fact.placeholder).is_empty())
        });
        facts.find_map(|fact| {
            let around = |sample: &ExampleValue<'_>| {
                let id = row::scalar_text(fact.value_in(sample)?)?;
                let (before, after) = sample.value.as_str()?.rsplit_once(&id)?;
                let is_apart = !before.ends_with(char::is_alphanumeric)
                    && !after.starts_with(char::is_alphanumeric);
                is_apart.then(|| (before.to_owned(), after.to_owned()))
            };
            let (before, after) = around(samples.first()?)?;
            let fixed = format!("{before}{after}").replace("/v1/", "/");
            let is_wording = (is_boilerplate_text(&fixed.replace(':', "/"))
                && !is_personal_data_path(path))
                || (samples.len() >= 2
                    && has_distinct_values(samples)
                    && is_word_from_code(fixed.trim_matches(|c: char| !c.is_alphanumeric())));
            let is_fixed = samples
                .iter()
                .all(|sample| around(sample).is_some_and(|own| own.0 == before && own.1 == after));
            (is_wording && is_fixed && !fixed.is_empty())
                .then(|| [before.as_str(), &fact.placeholder, &after].concat().into())
        })
    }
}

fn has_distinct_values(samples: &[ExampleValue<'_>]) -> bool {
    let mut pairs = samples.iter().zip(samples.iter().skip(1));
    pairs.any(|(sample, next)| sample.value != next.value)
}

impl PlaceholderSource {
    fn new(placeholder: &str, owner: PlaceholderOrigin, column: &str) -> Self {
        Self {
            placeholder: placeholder.to_owned(),
            owner,
            column: column.to_owned(),
            conversion: PlaceholderConversion::None,
        }
    }

    fn value_in<'o>(&self, sample: &ExampleValue<'o>) -> Option<&'o Value> {
        match self.owner {
            PlaceholderOrigin::Row(kind) => sample.example.row(kind)?.get(&self.column),
            PlaceholderOrigin::Charge => sample.example.charge.get(&self.column),
        }
    }

    fn matches_sample(&self, sample: &ExampleValue<'_>) -> bool {
        let Some(own) = self.value_in(sample) else {
            return false;
        };
        match (self.conversion, own.as_f64(), sample.value.as_f64()) {
            (PlaceholderConversion::Minor, Some(whole), Some(minor)) => [100.0, 1000.0]
                .iter()
                .any(|factor| (whole * factor - minor).abs() < 0.001),
            (PlaceholderConversion::Minor, ..) => false,
            (PlaceholderConversion::Lowercase, ..) => own
                .as_str()
                .is_some_and(|own| sample.value == own.to_lowercase()),
            (PlaceholderConversion::Uppercase, ..) => own
                .as_str()
                .is_some_and(|own| sample.value == own.to_uppercase()),
            // 12.50 and 12.5 are the same amount.
            (PlaceholderConversion::None, Some(own), Some(other)) => own.total_cmp(&other).is_eq(),
            (PlaceholderConversion::None, ..) => {
                *own == sample.value
                    || is_same_time_in_other_format(own, sample)
                    || row::scalar_text(own)
                        .is_some_and(|own| Some(own) == row::scalar_text(&sample.value))
            }
        }
    }

    fn matches_field_name(&self, name: &str) -> bool {
        // A sample may well have one card only, and its brand must not become a constant.
        (self.owner == PlaceholderOrigin::Charge && self.column.starts_with("card_"))
            || split_name_into_words(name) == split_name_into_words(&self.column)
            || mentions(name, typical_topics(&self.placeholder))
    }
}

/// Whether the sampled value is the same time as `original` in another notation, such as with `Z` or in milliseconds.
fn is_same_time_in_other_format(original: &Value, sample: &ExampleValue<'_>) -> bool {
    let read = |value| StoredTime::parse_from_json_value(value, sample.example.finished_at);
    let times = read(&sample.value).zip(read(original));
    times.is_some_and(|(copy, original)| copy.is_copy_of(original))
}

/// Returns the example values with `part` applied to each, for example to extract one JSON field.
fn extract_part_of_each_sample<'a>(
    samples: &[ExampleValue<'a>],
    part: impl Fn(&Value) -> Value,
) -> Vec<ExampleValue<'a>> {
    let of_sample = |sample: &ExampleValue<'a>| ExampleValue {
        example: sample.example,
        value: part(&sample.value),
    };
    samples.iter().map(of_sample).collect()
}

fn decoded<'a>(samples: &[ExampleValue<'a>]) -> Vec<ExampleValue<'a>> {
    extract_part_of_each_sample(samples, decode_if_json_document)
}

/// Returns what each example's document has at a key or position.
fn members<'a>(samples: &[ExampleValue<'a>], index: impl Index + Copy) -> Vec<ExampleValue<'a>> {
    extract_part_of_each_sample(samples, |value| {
        value.get(index).cloned().unwrap_or_default()
    })
}

/// Returns the encoding in which every sample holds a JSON document, if all use the same one.
fn common_json_encoding(samples: &[ExampleValue<'_>]) -> Option<DocumentEncoding> {
    let mut all = samples
        .iter()
        .map(|sample| Some(decode_json_document(&sample.value)?.0));
    let first = all.next()??;
    all.all(|other| other == Some(first)).then_some(first)
}

fn mapped_field_placeholders(found: &DiscoveredDatabase) -> Vec<PlaceholderSource> {
    let proposal = &found.proposal;
    let order = found.related.order.as_ref();
    let has_derived_order_ids = order.is_some_and(|order| order.derived_ids().is_some());
    let mut facts = Vec::new();
    for (placeholder, row, role) in ROLE_PLACEHOLDERS {
        let (roles, row) = match row {
            Record if proposal.is_idempotency_key_on_payment_row() => (&proposal.records, Payment),
            Record => (&proposal.records, Record),
            Payment | Order => (&proposal.payments, Payment),
        };
        let Some((roles, [column])) = roles
            .as_ref()
            .map(|roles| (roles, roles.mapped_values(role)))
        else {
            continue;
        };
        let fact = |placeholder: &str, conversion| PlaceholderSource {
            conversion,
            ..PlaceholderSource::new(placeholder, PlaceholderOrigin::Row(row), column)
        };
        match *role {
            "order_id" if has_derived_order_ids => {}
            // A resume writes `{currency}` in capitals, however the column has it.
            "currency" => facts.extend([
                fact(placeholder, PlaceholderConversion::Uppercase),
                fact("{currency_lower}", PlaceholderConversion::Lowercase),
            ]),
            _ => facts.push(fact(placeholder, PlaceholderConversion::None)),
        }
        if *role == "amount" && roles.column("amount_unit") == Some("major") {
            facts.push(fact("{amount_minor}", PlaceholderConversion::Minor));
        }
    }
    facts
}

/// Returns `{record.COLUMN}` and `{payment.COLUMN}` placeholders for the columns that an unfinished payment and its
/// idempotency record already have.
fn column_placeholders(
    found: &DiscoveredDatabase,
    changes: &InferredColumnChanges,
) -> Vec<PlaceholderSource> {
    let mut owners = vec![(Record, "record", found.separate_idempotency_table())];
    if !found.proposal.inserts_payment_on_completion() {
        owners.push((Payment, "payment", found.mapped_payments_table()));
    }
    let mut facts = Vec::new();
    for (part, prefix, mapped) in owners {
        let Some((table, roles)) = mapped else {
            continue;
        };
        for CatalogueColumn { name, .. } in &table.columns {
            let role = roles.field_mapped_to_column(name);
            if *changes.for_column(part, name) == ColumnChangeOnCompletion::Kept
                && role.is_none_or(|role| !FIELDS_CHANGED_ON_COMPLETION.contains(&role))
            {
                let (placeholder, owner) =
                    (format!("{{{prefix}.{name}}}"), PlaceholderOrigin::Row(part));
                facts.push(PlaceholderSource::new(&placeholder, owner, name));
            }
        }
    }
    facts
}

/// Whether these values are unlikely to equal a placeholder's value by chance.
fn has_distinctive_values(samples: &[ExampleValue<'_>]) -> bool {
    let values: BTreeSet<String> = samples
        .iter()
        .filter_map(|sample| row::scalar_text(&sample.value))
        .collect();
    let looks_like_id = |value: &String| {
        value.parse::<f64>().is_err() && value.contains(|c: char| c.is_ascii_digit())
    };
    values.len() >= 3 || !values.is_empty() && values.iter().all(looks_like_id)
}

/// Returns a template of the form "now plus an offset" if, in most sampled payments, the timestamp has the same offset
/// from the time at which the payment completed.
pub(super) fn template_for_time_offset(samples: &[ExampleValue<'_>]) -> Option<Value> {
    let read = |sample: &ExampleValue<'_>| {
        let (finished_at, utc_offset) = (
            sample.example.finished_at,
            sample.example.operation.utc_offset,
        );
        let time = StoredTime::parse_from_json_value(&sample.value, finished_at)?;
        Some((
            (time.utc_instant(utc_offset) - finished_at).num_seconds(),
            time.form,
        ))
    };
    let mut offsets: Vec<_> = samples.iter().map(read).collect::<Option<_>>()?;
    offsets.sort_by_key(|(offset, _)| *offset);
    let (middle, form) = *offsets.get(offsets.len() / 2)?;
    let near = offsets
        .iter()
        .filter(|(offset, _)| (offset - middle).abs() <= timestamp_tolerance_seconds(middle));
    (near.count() * 10 >= offsets.len() * 9).then(|| sql::now_plus_offset_value(form, middle))
}

/// Returns the placeholder `{uuid}` if the field holds the UUID of an event or a request. Such an id differs in every
/// example and does not come from the payment.
fn new_uuid_placeholder(path: &[&str], samples: &[ExampleValue<'_>]) -> Option<Value> {
    let is_own_id = mentions(path.last()?, &[Topic::Event]);
    (is_own_id && samples.iter().all(|sample| is_uuid(&sample.value))).then(|| "{uuid}".into())
}

/// Whether a text is a media type, or the name or value of a header that is no credential.
fn is_media_type_or_safe_header(path: &[&str], text: &str) -> bool {
    let names: Vec<String> = path
        .iter()
        .flat_map(|name| split_name_into_words(name))
        .collect();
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

/// Whether a text is a name from source code, such as `payment_intent`, `OrderPaid` or `shop.order.paid.v1`.
pub(super) fn is_word_from_code(text: &str) -> bool {
    text.len() <= 80
        && text.starts_with(|c: char| c.is_ascii_alphabetic())
        && text
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "_.:-/\\".contains(c))
        && text.chars().filter(char::is_ascii_digit).count() <= 2
}

/// Whether the column name, or any JSON key in the path to a value, suggests personal data.
fn is_personal_data_path(path: &[&str]) -> bool {
    let is_link = |name: &str| ["url", "location", "href"].contains(&name);
    path.iter()
        .filter(|name| !is_link(name) && split_name_into_words(name) != ["event", "name"])
        .any(|name| mentions(name, &[Topic::Owner, Topic::Personal, Topic::Card]))
}

/// Whether a text has only payment terms and common words, as `payment.succeeded` or "Your card was declined." do.
fn is_boilerplate_text(text: &str) -> bool {
    let is_known = |word: &String| {
        COMMON_MESSAGE_WORDS.split(' ').any(|common| common == word)
            || conventional_state(word).is_some()
            || mentions(
                word,
                &[
                    Topic::Payment,
                    Topic::Order,
                    Topic::Card,
                    Topic::Reason,
                    Topic::Event,
                    Topic::Provider,
                    Topic::Finished,
                ],
            )
    };
    text.len() <= 80
        && text
            .chars()
            .all(|c| c.is_ascii_alphabetic() || " _-./,!".contains(c))
        && split_name_into_words(text).iter().all(is_known)
}
