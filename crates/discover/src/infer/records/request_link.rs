//! Links a record to its payment through the order that the stored request names.
//!
//! Some libraries keep the request and the response, and the service stores no key on its payment. The
//! response cannot serve as the link, because a stuck record has none.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::infer::basis::Basis::{Guess, Proven};
use crate::infer::names::lexicon::WordMeaning as S;
use crate::infer::names::name_meanings;
use crate::infer::records::link::LinkedTableMapping;
use crate::sample::catalogue::{CatalogueColumn, ColumnTypeKind, quote_sql_literal};
use crate::sample::row::{self, Row};
use mapping::ColumnRoleSource;

/// The characters of an order's id besides letters and digits.
const ORDER_ID_PUNCTUATION: &str = "_.:/-";

/// A field of the stored requests whose name suggests an order.
pub(crate) struct RequestOrderIdField<'a> {
    column: &'a CatalogueColumn,
    name: String,
    /// The field's value in each completed idempotency record that has it.
    values: Vec<(String, &'a Row)>,
}

impl RequestOrderIdField<'_> {
    pub(crate) fn order_ids(&self) -> BTreeSet<String> {
        self.values.iter().map(|(order, _)| order.clone()).collect()
    }
}

/// Returns the stored request's field that holds an order id in the largest number of completed idempotency records.
pub(crate) fn find_order_id_field_in_stored_requests<'a>(
    records: &LinkedTableMapping<'a>,
    finished: &'a [Row],
) -> Option<RequestOrderIdField<'a>> {
    let mut fields = Vec::new();
    for column in &records.table.columns {
        let is_response = records.relation.column("response_body") == Some(&column.name);
        if is_response || !matches!(column.kind(), ColumnTypeKind::Text | ColumnTypeKind::Json) {
            continue;
        }
        let mut by_name: BTreeMap<String, Vec<(String, &Row)>> = BTreeMap::new();
        for record in finished {
            let request = record.get(&column.name).and_then(extract_json_object);
            for (name, value) in request.into_iter().flatten() {
                if let Some(order) =
                    row::scalar_text(&value).filter(|text| is_order_id_field(&name, text))
                {
                    by_name.entry(name).or_default().push((order, record));
                }
            }
        }
        fields.extend(
            by_name
                .into_iter()
                .map(|(name, values)| RequestOrderIdField {
                    column,
                    name,
                    values,
                }),
        );
    }
    fields.into_iter().max_by_key(|field| field.values.len())
}

fn is_order_id_field(field: &str, value: &str) -> bool {
    let is_id_character = |c: char| c.is_ascii_alphanumeric() || ORDER_ID_PUNCTUATION.contains(c);
    row::is_field_name(field)
        && name_meanings(field).contains(&Some(S::Order))
        && value.chars().all(is_id_character)
}

/// Returns the JSON object in a column value, even if the object is embedded in other text, as in Python's `b'{…}'`.
fn extract_json_object(value: &Value) -> Option<Row> {
    let Some(text) = value.as_str() else {
        return value.as_object().cloned();
    };
    serde_json::from_str(text.get(text.find('{')?..=text.rfind('}')?)?).ok()
}

/// Links idempotency records to payments by order id, if at least nine in ten of the records' stored requests name the
/// order of a payment. The link is certain if those records also hold that payment's provider id.
pub(crate) fn link_payments_by_order_id(
    records: &mut LinkedTableMapping<'_>,
    payments: &mut LinkedTableMapping<'_>,
    field: &RequestOrderIdField<'_>,
    payment_rows: &[Row],
) -> Option<()> {
    let column = |role| payments.table.column(payments.relation.column(role)?);
    let (id, order, created) = (column("id")?, column("order_id")?, column("created_at")?);
    let received = records
        .table
        .column(records.relation.column("created_at")?)
        .filter(|received| received.is_time() && received.kind() == created.kind())?;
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
    let basis = if confirmed * 2 > matched {
        Proven
    } else {
        Guess
    };
    let pattern = format!(
        "\"{}\": *\"?([[:alnum:]{ORDER_ID_PUNCTUATION}]+)",
        field.name
    );
    // The payment has the request's order and was created at about the same time. If two fit, as after a double click,
    // none is found.
    let sql = format!(
        "(SELECT (array_agg(p.{id}))[1] \
         FROM (SELECT substring({request} from {pattern}) AS order_id, {received} AS received) AS request \
         JOIN {payments} AS p ON p.{order} = request.order_id \
         AND p.{created} BETWEEN request.received - interval '1 second' AND request.received + interval '1 minute' \
         HAVING count(*) = 1)",
        id = id.written,
        request = field.column.text_sql(),
        pattern = quote_sql_literal(&pattern),
        received = received.written,
        payments = payments.table.written,
        order = order.text_sql(),
        created = created.written,
    );
    let link = ColumnRoleSource::Parts([("payment_id".to_owned(), vec![id.name.clone()])].into());
    records
        .relation
        .set_field_mapping("payment_id", ColumnRoleSource::Sql(sql), basis);
    payments.relation.set_field_mapping("record", link, basis);
    Some(())
}
