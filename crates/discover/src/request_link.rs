//! Links a record to its payment through the order that the stored request names.
//!
//! Some libraries keep the request and the response, and the service stores no key on its payment. The
//! response cannot serve as the link, because a stuck record has none.

use std::collections::BTreeMap;

use serde_json::Value;

use super::catalogue::{Column, Kind, literal};
use super::evidence::Certainty::{Sure, Unsure};
use super::lexicon::Sense as S;
use super::link::Side;
use super::names::senses;
use super::row::{self, Row};
use mapping::Source;

/// Finds the one payment of the request's order that was created together with the record. Where two
/// fit, as after a double click, the record has no payment.
const PAYMENT_OF_REQUEST: &str = "(SELECT (array_agg(p.{id}))[1] \
    FROM (SELECT substring({request} from {pattern}) AS order_id, {received} AS received) AS request \
    JOIN {payments} AS p ON p.{order} = request.order_id \
    AND p.{created} BETWEEN request.received - interval '1 second' AND request.received + interval '1 minute' \
    HAVING count(*) = 1)";

/// The characters of an order's id besides letters and digits.
const ID_PUNCTUATION: &str = "_.:/-";

/// A field of the stored requests whose name suggests an order.
pub(super) struct OrderField<'a> {
    column: &'a Column,
    name: String,
    /// The field's value in each finished record that has it.
    values: Vec<(String, &'a Row)>,
}

impl OrderField<'_> {
    pub(super) fn orders(&self) -> Vec<String> {
        self.values.iter().map(|(order, _)| order.clone()).collect()
    }
}

/// Returns the field that names an order in the most finished records.
pub(super) fn find_order_field<'a>(
    records: &Side<'a>,
    finished: &'a [Row],
) -> Option<OrderField<'a>> {
    let mut fields = Vec::new();
    for column in &records.table.columns {
        let is_response = records.relation.column("response_body") == Some(&column.name);
        if is_response || !matches!(column.kind(), Kind::Text | Kind::Json) {
            continue;
        }
        let mut by_name: BTreeMap<String, Vec<(String, &Row)>> = BTreeMap::new();
        for record in finished {
            let request = record.get(&column.name).and_then(embedded_document);
            for (name, value) in request.into_iter().flatten() {
                if let Some(order) = row::text(&value).filter(|text| names_order(&name, text)) {
                    by_name.entry(name).or_default().push((order, record));
                }
            }
        }
        fields.extend(by_name.into_iter().map(|(name, values)| OrderField {
            column,
            name,
            values,
        }));
    }
    fields.into_iter().max_by_key(|field| field.values.len())
}

fn names_order(field: &str, value: &str) -> bool {
    let is_id_character = |c: char| c.is_ascii_alphanumeric() || ID_PUNCTUATION.contains(c);
    row::is_field_name(field)
        && senses(field).contains(&Some(S::Order))
        && value.chars().all(is_id_character)
}

/// Returns the JSON object of a column, also where a text wraps it, as Python's `b'{…}'` does.
fn embedded_document(value: &Value) -> Option<Row> {
    let Some(text) = value.as_str() else {
        return value.as_object().cloned();
    };
    serde_json::from_str(text.get(text.find('{')?..=text.rfind('}')?)?).ok()
}

/// Sets the link if nine in ten requests name the order of a payment. It is certain if those records
/// also hold that payment's provider id.
pub(super) fn link_through_order(
    records: &mut Side<'_>,
    payments: &mut Side<'_>,
    field: &OrderField<'_>,
    payment_rows: &[Row],
) -> Option<()> {
    let column = |role| payments.table.column(payments.relation.column(role)?);
    let (id, order, created) = (column("id")?, column("order_id")?, column("created_at")?);
    let received = records
        .table
        .column(records.relation.column("created_at")?)
        .filter(|received| received.kind() == created.kind())
        .filter(|received| matches!(received.kind(), Kind::Instant | Kind::LocalTime))?;
    let (mut matched, mut confirmed) = (0_usize, 0_usize);
    for (value, record) in &field.values {
        let of_order: Vec<&Row> = payment_rows
            .iter()
            .filter(|payment| row::column_text(payment, &order.name).as_ref() == Some(value))
            .collect();
        let stored = Value::Object((*record).clone()).to_string();
        let mut charges = of_order
            .iter()
            .filter_map(|payment| row::column_text(payment, &column("provider_ref")?.name));
        matched += usize::from(!of_order.is_empty());
        confirmed += usize::from(charges.any(|id| !id.is_empty() && stored.contains(&id)));
    }
    if matched == 0 || matched * 10 < field.values.len() * 9 {
        return None;
    }
    let certainty = if confirmed * 2 > matched {
        Sure
    } else {
        Unsure
    };
    let pattern = format!("\"{}\": *\"?([[:alnum:]{ID_PUNCTUATION}]+)", field.name);
    let sql = super::sample::fill(
        PAYMENT_OF_REQUEST,
        &[
            ("id", &id.written),
            ("request", &field.column.text_sql()),
            ("pattern", &literal(&pattern)),
            ("received", &received.written),
            ("payments", &payments.table.written),
            ("order", &order.text_sql()),
            ("created", &created.written),
        ],
    );
    let link = Source::Parts([("payment_id".to_owned(), vec![id.name.clone()])].into());
    records
        .relation
        .set("payment_id", Source::Sql(sql), certainty);
    payments.relation.set("record", link, certainty);
    Some(())
}
