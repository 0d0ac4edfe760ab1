//! How a payment is linked to its idempotency record, and the conditions that find the rows of one operation.

use super::relation::{Bound, entry_name};
use super::schema::{OWN_KEY, source_sql};
use super::sql::id_as;
use super::{Relation, Schema, Source};

/// The roles of a record that a payment may name instead of its key.
pub(super) const INDIRECT: &[&str] = &["id", "payment_id", "provider_ref"];

/// The scope under which a payment without a record is known. Its key is its id.
const ALONE: &str = "'payment'::text";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Link {
    None,
    /// The payment row carries the key, and the scope where records have one.
    Key {
        scope: Option<Source>,
        key: Source,
    },
    /// A column or expression of the payment holds the same value as a role of the record.
    Shared {
        role: &'static str,
        value: Source,
    },
}

/// The role under which the payments keep an expression of their link, so that it is checked like any other.
pub(super) fn expression_role(part: &str) -> String {
    format!("record.{part}")
}

impl Schema {
    pub(super) fn link(&self) -> Link {
        let payments = self.bound(Relation::Payments);
        let Some(Source::Parts(parts)) = payments.source("record") else {
            return Link::None;
        };
        let part = |role: &str| match parts.get(role)?.as_slice() {
            [] => payments.source(&expression_role(role)).cloned(),
            [only] => Some(Source::One(only.clone())),
            several => Some(Source::Many(several.to_vec())),
        };
        if let Some(key) = part("key") {
            let scope = part("scope");
            return Link::Key { scope, key };
        }
        let shared = INDIRECT.iter().find_map(|role| {
            Some(Link::Shared {
                role,
                value: part(role)?,
            })
        });
        shared.unwrap_or(Link::None)
    }

    /// Whether the rows of a relation with a scope and a key can be matched with records.
    pub(super) fn names_record(&self, relation: Relation) -> bool {
        let (Some(table), Some(keys)) =
            (self.table(relation), self.table(Relation::IdempotencyKeys))
        else {
            return false;
        };
        table.has("key") && (table.has("scope") || !keys.has("scope"))
    }

    /// The condition that the row `alias` of a relation belongs to the record with this scope and key.
    pub(super) fn belongs_to_record(
        &self,
        relation: Relation,
        alias: &str,
        scope: &str,
        key: &str,
    ) -> String {
        let bound = self.bound(relation);
        if relation != Relation::Payments {
            if !self.names_record(relation) {
                return "false".to_owned();
            }
            let same_key = format!("{alias}.key_raw = {}", bound.parameter(key, "key"));
            let is_scoped = self
                .table(Relation::IdempotencyKeys)
                .is_some_and(|keys| keys.has("scope"));
            return if is_scoped || relation == Relation::IdempotencyKeys {
                format!(
                    "({alias}.scope_raw = {} AND {same_key})",
                    bound.parameter(scope, "scope")
                )
            } else {
                same_key
            };
        }
        match self.link() {
            Link::None => "false".to_owned(),
            Link::Key {
                scope: own_scope,
                key: own_key,
            } => {
                let scope = id_as(
                    own_scope
                        .as_ref()
                        .map_or("", |source| bound.type_of(source)),
                    scope,
                );
                let key = id_as(bound.type_of(&own_key), key);
                format!("({alias}.scope_raw = {scope} AND {alias}.idempotency_key_raw = {key})")
            }
            Link::Shared { role, value: own } => {
                let record =
                    self.belongs_to_record(Relation::IdempotencyKeys, "linked", scope, key);
                let value = format!(
                    "(SELECT linked.{role} FROM {} linked WHERE {record} LIMIT 1)",
                    entry_name(Relation::IdempotencyKeys)
                );
                format!("{alias}.link_raw = {}", id_as(bound.type_of(&own), &value))
            }
        }
    }

    /// The condition that the payment `alias` belongs to the operation with this scope and key, with or without a record.
    pub(super) fn belongs_to_operation(&self, alias: &str, scope: &str, key: &str) -> String {
        let linked = self.belongs_to_record(Relation::Payments, alias, scope, key);
        let id = self.bound(Relation::Payments).parameter(key, "id");
        let alone = format!(
            "({scope}::text = {ALONE} AND {alias}.id_raw = {id} AND NOT {alias}.has_record)"
        );
        match self.link() {
            Link::None => alone,
            Link::Key { .. } if self.is_always_linked() => linked,
            Link::Key { .. } | Link::Shared { .. } => format!("({linked} OR {alone})"),
        }
    }

    /// Whether the columns of the link are NOT NULL.
    fn is_always_linked(&self) -> bool {
        let Link::Key { scope, key } = self.link() else {
            return false;
        };
        scope.iter().chain([&key]).all(|source| {
            let is_set = |column: &String| self.is_never_null(Relation::Payments, column);
            !source.words().is_empty() && source.words().iter().all(is_set)
        })
    }
}

impl Bound<'_> {
    /// The columns of a payment that say which operation it belongs to.
    pub(super) fn link_columns(&self) -> Vec<(&'static str, String)> {
        let id = self.id_text(self.source("id"));
        let no_record = "false".to_owned();
        match self.schema.link() {
            Link::None => vec![
                ("scope", ALONE.to_owned()),
                ("key", id),
                ("has_record", no_record.clone()),
                ("needs_record", no_record),
                (
                    "idempotency_key",
                    self.optional_id_text(self.source(OWN_KEY)),
                ),
                ("idempotency_key_raw", self.id_raw(self.source(OWN_KEY))),
            ],
            Link::Key { scope, key } => {
                let scope_text = self.scope_text(scope.as_ref());
                let key_text = self.id_text(Some(&key));
                let (has_record, shown_scope, shown_key) = if self.schema.is_always_linked() {
                    ("true".to_owned(), scope_text, key_text.clone())
                } else {
                    let has_record =
                        format!("(({key_text} <> '' AND {scope_text} IS NOT NULL) IS TRUE)");
                    let scope =
                        format!("CASE WHEN {has_record} THEN {scope_text} ELSE {ALONE} END");
                    let key = format!("CASE WHEN {has_record} THEN {key_text} ELSE {id} END");
                    (has_record, scope, key)
                };
                let needs_record = match self.schema.mapping.records_kept_for() {
                    Some(kept) => {
                        let (_, created_at) = self.time(self.source("created_at"));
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
                    ("scope_raw", self.scope_raw(scope.as_ref())),
                    ("idempotency_key", key_text),
                    ("idempotency_key_raw", self.id_raw(Some(&key))),
                ]
            }
            Link::Shared { role, value: own } => {
                let keys = self.schema.bound(Relation::IdempotencyKeys);
                let value = keys.parameter(&source_sql(&own).unwrap_or_default(), role);
                // The order is one that no index has, so that the record is always found through the link.
                let linked = |name: &str, value: &str| {
                    format!(
                        "(SELECT linked.{name} FROM {} linked WHERE linked.{role}_raw = {value} \
                         ORDER BY linked.scope || linked.key LIMIT 1)",
                        entry_name(Relation::IdempotencyKeys)
                    )
                };
                // The record's columns must not hide the payment's, which an expression may name without a table.
                let of_record = |name: &str| {
                    if matches!(own, Source::Sql(_)) {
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
                        format!("coalesce({}, {ALONE})", of_record("scope")),
                    ),
                    ("key", format!("coalesce({}, {id})", of_record("key"))),
                    ("has_record", format!("({} IS NOT NULL)", of_record("key"))),
                    ("needs_record", no_record),
                    ("link_raw", self.id_raw(Some(&own))),
                    ("idempotency_key", of_record("key")),
                    ("idempotency_key_raw", "NULL::text".to_owned()),
                ]
            }
        }
    }
}
