//! How a payment is linked to its idempotency record, and the conditions that find the rows of one operation.

use super::relation::{MappedRelation, cte_name};
use super::schema::{PAYMENT_IDEMPOTENCY_KEY_ROLE, column_or_expression_sql};
use super::sql::cast_id_for_comparison;
use super::{ColumnRoleSource, Relation, Schema};

/// The column roles of an idempotency record, other than its key, through which a payment row may refer to that record.
pub(super) const NON_KEY_RECORD_LINK_FIELDS: &[&str] =
    &["id", "payment_id", "provider_ref", "order_id"];

/// The idempotency scope that is used for a payment without an idempotency record. The payment's id serves as its key.
const KEYLESS_PAYMENT_SCOPE_SQL: &str = "'payment'::text";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum PaymentToRecordLink {
    None,
    /// The payment row stores the idempotency key, and also the scope if idempotency records have one.
    Key {
        scope: Option<ColumnRoleSource>,
        key: ColumnRoleSource,
    },
    /// A payment is linked to its idempotency record by a shared value: a column or expression of the payment equals a
    /// mapped column of the record.
    Shared {
        role: &'static str,
        value: ColumnRoleSource,
    },
}

/// Returns the role name `record.PART` for an SQL expression that links a payment to its idempotency record. Storing
/// the expression as a column role means that it is validated like any other.
pub(super) fn column_role_for_record_link_sql(part: &str) -> String {
    format!("record.{part}")
}

impl Schema {
    pub(super) fn payment_to_record_link(&self) -> PaymentToRecordLink {
        let payments = self.mapped_relation(Relation::Payments);
        let Some(ColumnRoleSource::Parts(parts)) = payments.column_role_source("record") else {
            return PaymentToRecordLink::None;
        };
        let part = |role: &str| match parts.get(role)?.as_slice() {
            [] => payments
                .column_role_source(&column_role_for_record_link_sql(role))
                .cloned(),
            [only] => Some(ColumnRoleSource::One(only.clone())),
            several => Some(ColumnRoleSource::Many(several.to_vec())),
        };
        if let Some(key) = part("key") {
            let scope = part("scope");
            return PaymentToRecordLink::Key { scope, key };
        }
        let shared = NON_KEY_RECORD_LINK_FIELDS.iter().find_map(|role| {
            Some(PaymentToRecordLink::Shared {
                role,
                value: part(role)?,
            })
        });
        shared.unwrap_or(PaymentToRecordLink::None)
    }

    /// Returns true if the rows of a mapped table can be joined to idempotency records by their scope and key.
    pub(super) fn can_join_to_idempotency_record(&self, relation: Relation) -> bool {
        let (Some(table), Some(keys)) =
            (self.table(relation), self.table(Relation::IdempotencyKeys))
        else {
            return false;
        };
        table.has_column_role("key")
            && (table.has_column_role("scope") || !keys.has_column_role("scope"))
    }

    /// Returns the SQL condition that the row `alias` of a mapped table belongs to the idempotency record with this
    /// scope and key.
    pub(super) fn belongs_to_record_sql(
        &self,
        relation: Relation,
        alias: &str,
        scope: &str,
        key: &str,
    ) -> String {
        let bound = self.mapped_relation(relation);
        if relation != Relation::Payments {
            if !self.can_join_to_idempotency_record(relation) {
                return "false".to_owned();
            }
            let same_key = format!(
                "{alias}.key_raw = {}",
                bound.cast_to_mapped_column_type(key, "key")
            );
            let is_scoped = self
                .table(Relation::IdempotencyKeys)
                .is_some_and(|keys| keys.has_column_role("scope"));
            return if is_scoped || relation == Relation::IdempotencyKeys {
                format!(
                    "({alias}.scope_raw = {} AND {same_key})",
                    bound.cast_to_mapped_column_type(scope, "scope")
                )
            } else {
                same_key
            };
        }
        match self.payment_to_record_link() {
            PaymentToRecordLink::None => "false".to_owned(),
            PaymentToRecordLink::Key {
                scope: own_scope,
                key: own_key,
            } => {
                let scope = cast_id_for_comparison(
                    own_scope
                        .as_ref()
                        .map_or("", |source| bound.column_source_type(source)),
                    scope,
                );
                let key = cast_id_for_comparison(bound.column_source_type(&own_key), key);
                format!("({alias}.scope_raw = {scope} AND {alias}.idempotency_key_raw = {key})")
            }
            PaymentToRecordLink::Shared { role, value: own } => {
                let record =
                    self.belongs_to_record_sql(Relation::IdempotencyKeys, "linked", scope, key);
                let value = format!(
                    "(SELECT linked.{role} FROM {} linked WHERE {record} LIMIT 1)",
                    cte_name(Relation::IdempotencyKeys)
                );
                format!(
                    "{alias}.link_raw = {}",
                    cast_id_for_comparison(bound.column_source_type(&own), &value)
                )
            }
        }
    }

    /// Returns the SQL condition that the payment row `alias` belongs to the payment operation with this scope and key,
    /// whether or not that operation has an idempotency record.
    pub(super) fn payment_has_scope_and_key_sql(
        &self,
        alias: &str,
        scope: &str,
        key: &str,
    ) -> String {
        let linked = self.belongs_to_record_sql(Relation::Payments, alias, scope, key);
        let is_named = self.keyless_payment_sql(alias, key);
        let alone = format!(
            "({scope}::text = {KEYLESS_PAYMENT_SCOPE_SQL} AND {is_named} AND NOT {alias}.has_record)"
        );
        if self.has_payments_with_and_without_record() {
            return format!("({linked} OR {alone})");
        }
        match self.payment_to_record_link() {
            PaymentToRecordLink::None => alone,
            PaymentToRecordLink::Key { .. } | PaymentToRecordLink::Shared { .. } => linked,
        }
    }

    /// Whether an operation's payments are searched for in two ways, of which the scope may rule one out.
    pub fn has_payments_with_and_without_record(&self) -> bool {
        match self.payment_to_record_link() {
            PaymentToRecordLink::None => false,
            PaymentToRecordLink::Key { .. } => !self.is_record_link_not_null(),
            PaymentToRecordLink::Shared { .. } => true,
        }
    }

    /// Returns true if the columns that link a payment to its idempotency record are NOT NULL.
    pub(super) fn is_record_link_not_null(&self) -> bool {
        let PaymentToRecordLink::Key { scope, key } = self.payment_to_record_link() else {
            return false;
        };
        scope.iter().chain([&key]).all(|source| {
            let is_set = |column: &String| self.is_never_null(Relation::Payments, column);
            !source.column_names_or_status_values().is_empty()
                && source.column_names_or_status_values().iter().all(is_set)
        })
    }
}

impl MappedRelation<'_> {
    /// Returns the columns of a payment that identify its payment operation, such as the idempotency scope and key.
    pub(super) fn idempotency_link_columns(&self) -> Vec<(&'static str, String)> {
        let id = self.id_text_sql(self.column_role_source("id"));
        let no_record = "false".to_owned();
        match self.schema.payment_to_record_link() {
            PaymentToRecordLink::None => vec![
                ("scope", KEYLESS_PAYMENT_SCOPE_SQL.to_owned()),
                ("key", id),
                ("has_record", no_record.clone()),
                ("needs_record", no_record),
                (
                    "idempotency_key",
                    self.optional_id_text_sql(
                        self.column_role_source(PAYMENT_IDEMPOTENCY_KEY_ROLE),
                    ),
                ),
                (
                    "idempotency_key_raw",
                    self.comparable_id_sql(self.column_role_source(PAYMENT_IDEMPOTENCY_KEY_ROLE)),
                ),
            ],
            PaymentToRecordLink::Key { scope, key } => {
                let scope_text = self.scope_text_sql(scope.as_ref());
                let key_text = self.id_text_sql(Some(&key));
                let (has_record, shown_scope, shown_key) = if self.schema.is_record_link_not_null()
                {
                    ("true".to_owned(), scope_text, key_text.clone())
                } else {
                    let has_record =
                        format!("(({key_text} <> '' AND {scope_text} IS NOT NULL) IS TRUE)");
                    let scope = format!(
                        "CASE WHEN {has_record} THEN {scope_text} ELSE {KEYLESS_PAYMENT_SCOPE_SQL} END"
                    );
                    let key = format!("CASE WHEN {has_record} THEN {key_text} ELSE {id} END");
                    (has_record, scope, key)
                };
                let needs_record = match self.schema.mapping.record_retention() {
                    Some(kept) => {
                        let (_, created_at) =
                            self.raw_and_timestamptz_sql(self.column_role_source("created_at"));
                        format!(
                            "({has_record} AND {created_at} > now() - interval '{} seconds')",
                            kept.0
                        )
                    }
                    None => has_record.clone(),
                };
                vec![
                    ("scope", shown_scope),
                    ("key", shown_key),
                    ("has_record", has_record),
                    ("needs_record", needs_record),
                    ("scope_raw", self.comparable_scope_sql(scope.as_ref())),
                    ("idempotency_key", key_text),
                    ("idempotency_key_raw", self.comparable_id_sql(Some(&key))),
                ]
            }
            PaymentToRecordLink::Shared { role, value: own } => {
                let keys = self.schema.mapped_relation(Relation::IdempotencyKeys);
                let value = keys.cast_to_mapped_column_type(
                    &column_or_expression_sql(&own).unwrap_or_default(),
                    role,
                );
                // The order is one that no index has, so that the record is always found through the link.
                let linked = |name: &str, value: &str| {
                    format!(
                        "(SELECT linked.{name} FROM {} linked WHERE linked.{role}_raw = {value} \
                         ORDER BY linked.scope || linked.key LIMIT 1)",
                        cte_name(Relation::IdempotencyKeys)
                    )
                };
                // The record's columns must not hide the payment's, which an expression may name without a table.
                let of_record = |name: &str| {
                    if matches!(own, ColumnRoleSource::Sql(_)) {
                        format!(
                            "(SELECT {} FROM (SELECT {value} AS value) own)",
                            linked(name, "own.value")
                        )
                    } else {
                        linked(name, &value)
                    }
                };
                vec![
                    (
                        "scope",
                        format!(
                            "coalesce({}, {KEYLESS_PAYMENT_SCOPE_SQL})",
                            of_record("scope")
                        ),
                    ),
                    ("key", format!("coalesce({}, {id})", of_record("key"))),
                    ("has_record", format!("({} IS NOT NULL)", of_record("key"))),
                    ("needs_record", no_record),
                    ("link_raw", self.comparable_id_sql(Some(&own))),
                    ("idempotency_key", of_record("key")),
                    ("idempotency_key_raw", "NULL::text".to_owned()),
                ]
            }
        }
    }
}
