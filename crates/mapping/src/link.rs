//! How a payment is linked to its idempotency record, and the conditions that find the rows of one operation.

use super::relation::{Bound, entry_name};
use super::schema::{OWN_KEY, column_sql};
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
        key: String,
    },
    /// A column of the payment holds the same value as a role of the record.
    Shared {
        role: &'static str,
        column: String,
    },
}

impl Schema {
    pub(super) fn link(&self) -> Link {
        let Some(Source::Parts(parts)) = self
            .table(Relation::Payments)
            .and_then(|table| table.source("record"))
        else {
            return Link::None;
        };
        let column = |role: &str| parts.get(role).and_then(|columns| columns.first()).cloned();
        if let Some(key) = column("key") {
            let scope = parts.get("scope").map(|columns| match columns.as_slice() {
                [only] => Source::One(only.clone()),
                several => Source::Many(several.to_vec()),
            });
            return Link::Key { scope, key };
        }
        let shared = INDIRECT.iter().find_map(|role| {
            Some(Link::Shared {
                role,
                column: column(role)?,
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
                let key = id_as(bound.type_of(&Source::One(own_key)), key);
                format!("({alias}.scope_raw = {scope} AND {alias}.idempotency_key_raw = {key})")
            }
            Link::Shared { role, column } => {
                let record =
                    self.belongs_to_record(Relation::IdempotencyKeys, "linked", scope, key);
                let value = format!(
                    "(SELECT linked.{role} FROM {} linked WHERE {record} LIMIT 1)",
                    entry_name(Relation::IdempotencyKeys)
                );
                format!(
                    "{alias}.link_raw = {}",
                    id_as(bound.type_of(&Source::One(column)), &value)
                )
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
        let scope = scope.as_ref().map_or(&[][..], Source::words);
        scope
            .iter()
            .chain([&key])
            .all(|column| self.is_never_null(Relation::Payments, column))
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
                let key = Source::One(key);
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
            Link::Shared { role, column } => {
                let value = self
                    .schema
                    .bound(Relation::IdempotencyKeys)
                    .parameter(&column_sql(&column), role);
                let records = format!(
                    "FROM {} linked WHERE linked.{role}_raw = {value}",
                    entry_name(Relation::IdempotencyKeys)
                );
                // The order is one that no index has, so that the record is always found through the link.
                let of_record = |name: &str| {
                    format!(
                        "(SELECT linked.{name} {records} ORDER BY linked.scope || linked.key LIMIT 1)"
                    )
                };
                vec![
                    (
                        "scope",
                        format!("coalesce({}, {ALONE})", of_record("scope")),
                    ),
                    ("key", format!("coalesce({}, {id})", of_record("key"))),
                    ("has_record", format!("({} IS NOT NULL)", of_record("key"))),
                    ("needs_record", no_record),
                    ("link_raw", self.id_raw(Some(&Source::One(column)))),
                    ("idempotency_key", of_record("key")),
                    ("idempotency_key_raw", "NULL::text".to_owned()),
                ]
            }
        }
    }
}
