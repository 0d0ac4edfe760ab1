//! Reads `[schemas.NAME.tables.RELATION]`.

use std::collections::BTreeMap;

use serde::Deserialize;
use tomlfile::Place;

use crate::finish::{TemplatePiece, split_template};
use crate::link::{NON_KEY_RECORD_LINK_FIELDS, column_role_for_record_link_sql};
use crate::relation::RECOVERY_POINT_NAMES;
use crate::{
    ColumnRoleKind, ColumnRoleSource, ColumnSourceWithConfigLine, KEYS_IN_PAYMENTS_TABLE_MARKER,
    Mapping, Relation, RelationMapping,
};

const RECORD_LINK_SYNTAX_HELP: &str = "{ scope = \"column\", key = \"column\" }, or one of { id = … }, { payment_id = … }, { order_id = … } and { \
 provider_ref = … }. Each pairs a field of the idempotency record with the payment's column \
 that holds the same value, or with { sql = \"an expression\" }";

const RECOVERY_POINTS_SYNTAX_HELP: &str =
    "{ not_sent = [\"word\"], maybe_sent = [\"word\"], charged = [\"word\"] }";

/// The placeholders that a provider key template may use.
const KEY_TEMPLATE_PLACEHOLDERS: &[&str] = &["scope", "key", "payment", "order"];

#[derive(Deserialize)]
#[serde(
    untagged,
    expecting = "must be a column, a list, { value = \"the same for every row\" }, { sql = \"an expression\" } or { where = \"a condition\" }"
)]
pub(super) enum WrittenRole {
    Source(ColumnRoleSource),
    Parts(BTreeMap<String, ColumnRoleSource>),
}

pub(super) fn relation_mapping(
    relation: Relation,
    mut written: BTreeMap<String, WrittenRole>,
    at: &Place<'_>,
) -> RelationMapping {
    let mut table = RelationMapping {
        line: at.line(),
        ..RelationMapping::default()
    };
    match written.remove("from") {
        Some(WrittenRole::Source(ColumnRoleSource::One(from))) => table.from = from,
        Some(_) => at.key("from").report("must be a string in quotes"),
        None => at.report_missing("from"),
    }
    let mut valid = vec!["from"];
    for &(role, kind, is_required, _) in relation.column_roles() {
        valid.push(role);
        let Some(value) = written.remove(role) else {
            // The payment row says when it was made.
            if is_required && table.from != KEYS_IN_PAYMENTS_TABLE_MARKER {
                at.report_missing(role);
            }
            continue;
        };
        let at = at.key(role);
        let placed = |source| ColumnSourceWithConfigLine {
            source,
            line: at.line(),
        };
        let source = match value {
            // A list of one column is that column, so that its index can be used.
            WrittenRole::Source(ColumnRoleSource::Many(mut columns))
                if kind == ColumnRoleKind::Scope && columns.len() == 1 =>
            {
                ColumnRoleSource::One(columns.remove(0))
            }
            WrittenRole::Source(source) => source,
            WrittenRole::Parts(parts) => {
                let mut names = BTreeMap::new();
                for (part, source) in parts {
                    let listed = source.column_names_or_status_values().to_vec();
                    match (kind, source) {
                        // An expression becomes a role of its own, and has no columns in the link.
                        (ColumnRoleKind::Link, source @ ColumnRoleSource::Sql(_)) => {
                            table
                                .roles
                                .insert(column_role_for_record_link_sql(&part), placed(source));
                        }
                        (ColumnRoleKind::Points, ColumnRoleSource::Many(_)) => {}
                        _ if listed.is_empty() => at
                            .key(&part)
                            .report("must be a name in quotes, or a list of them"),
                        _ => {}
                    }
                    names.insert(part, listed);
                }
                ColumnRoleSource::Parts(names)
            }
        };
        at.check(validate_column_role_source(role, kind, &source));
        table.roles.insert(role.to_owned(), placed(source));
    }
    for key in written.keys() {
        at.report_unknown(key, &valid);
    }
    table
}

fn validate_column_role_source(
    role: &str,
    kind: ColumnRoleKind,
    source: &ColumnRoleSource,
) -> Result<(), String> {
    match (kind, source) {
        (ColumnRoleKind::Setting(words), ColumnRoleSource::One(word))
            if words.contains(&word.as_str()) =>
        {
            Ok(())
        }
        (ColumnRoleKind::Setting(words), _) => Err(format!("must be one of {}", words.join(", "))),
        (ColumnRoleKind::Duration, ColumnRoleSource::One(text)) => {
            crate::parse_duration_setting(role, text).map(drop)
        }
        (ColumnRoleKind::Duration, _) => Err("must be a duration such as \"60s\"".to_owned()),
        (ColumnRoleKind::Link, ColumnRoleSource::Parts(parts)) => {
            let names: Vec<&str> = parts.keys().map(String::as_str).collect();
            let is_known = matches!(names.as_slice(), ["key"] | ["key", "scope"])
                || matches!(names.as_slice(), [only] if NON_KEY_RECORD_LINK_FIELDS.contains(only));
            let is_sized = parts
                .iter()
                .all(|(name, columns)| columns.len() <= 1 || name == "scope");
            if is_known && is_sized {
                Ok(())
            } else {
                Err(format!("must be {RECORD_LINK_SYNTAX_HELP}"))
            }
        }
        (ColumnRoleKind::Link, _) => Err(format!("must be {RECORD_LINK_SYNTAX_HELP}")),
        (ColumnRoleKind::Points, ColumnRoleSource::Parts(parts))
            if parts
                .keys()
                .all(|name| RECOVERY_POINT_NAMES.iter().any(|(point, _)| point == name)) =>
        {
            Ok(())
        }
        (ColumnRoleKind::Points, _) => Err(format!("must be {RECOVERY_POINTS_SYNTAX_HELP}")),
        (ColumnRoleKind::ProviderKey, ColumnRoleSource::Template(template)) => {
            check_provider_key_template(template)
        }
        (ColumnRoleKind::State | ColumnRoleKind::Filter, ColumnRoleSource::Where(_))
        | (
            ColumnRoleKind::State | ColumnRoleKind::Words | ColumnRoleKind::Scope,
            ColumnRoleSource::One(_) | ColumnRoleSource::Many(_),
        )
        | (
            ColumnRoleKind::Id
            | ColumnRoleKind::Text
            | ColumnRoleKind::ProviderKey
            | ColumnRoleKind::Scope,
            ColumnRoleSource::Value(_),
        ) => Ok(()),
        (ColumnRoleKind::Filter, _) => Err("must be { where = \"a condition\" }".to_owned()),
        (ColumnRoleKind::State, _) => {
            Err("must be a list of status values, or { where = \"a condition\" }".to_owned())
        }
        (_, ColumnRoleSource::Many(_)) => Err("must be one column".to_owned()),
        (ColumnRoleKind::Zone | ColumnRoleKind::Words, ColumnRoleSource::Sql(_))
        | (
            _,
            ColumnRoleSource::Where(_)
            | ColumnRoleSource::Value(_)
            | ColumnRoleSource::Template(_)
            | ColumnRoleSource::Parts(_),
        ) => Err("must be a name in quotes".to_owned()),
        (_, ColumnRoleSource::One(_) | ColumnRoleSource::Sql(_)) => Ok(()),
    }
}

fn check_provider_key_template(template: &str) -> Result<(), String> {
    let names = template_placeholder_names(template)?;
    if let Some(unknown) = names
        .iter()
        .find(|name| !KEY_TEMPLATE_PLACEHOLDERS.contains(&name.as_str()))
    {
        return Err(format!(
            "unknown placeholder {{{unknown}}}. Use one of {}, or {{ sql = \"…\" }} for \
             anything else",
            KEY_TEMPLATE_PLACEHOLDERS.join(", ")
        ));
    }
    if names.iter().all(|name| name == "scope") {
        return Err(
            "this template gives every payment the same key. Include {key}, {payment} or {order} \
         in it"
                .to_owned(),
        );
    }
    Ok(())
}

fn template_placeholder_names(template: &str) -> Result<Vec<String>, String> {
    let names = split_template(template)?
        .into_iter()
        .filter_map(|piece| match piece {
            TemplatePiece::Placeholder(name) => Some(name),
            TemplatePiece::Literal(_) => None,
        });
    Ok(names.collect())
}

/// Finds the column roles in a table mapping that depend on a role which is not mapped. Returns the configuration line
/// of each, and what to add.
pub(super) fn find_missing_column_role_errors(mapping: &Mapping) -> Vec<(usize, String)> {
    let mut found = Vec::new();
    for (relation, table) in &mapping.tables {
        for (role, needed) in [("lease", "locked_at"), ("points", "recovery_point")] {
            if let Some(placed) = table
                .roles
                .get(role)
                .filter(|_| !table.has_column_role(needed))
            {
                found.push((
                    placed.line,
                    format!(
                        "`{role}` needs `{needed}` in {}",
                        mapping.config_section_name(*relation)
                    ),
                ));
            }
        }
        found.extend(find_key_template_error(mapping, *relation, table));
    }
    found.extend(find_record_link_error(mapping));
    found
}

fn find_record_link_error(mapping: &Mapping) -> Option<(usize, String)> {
    let placed = mapping
        .tables
        .get(&Relation::Payments)?
        .roles
        .get("record")?;
    let ColumnRoleSource::Parts(parts) = &placed.source else {
        return None;
    };
    let section = mapping.config_section_name(Relation::IdempotencyKeys);
    let what = match mapping
        .tables
        .get(&Relation::IdempotencyKeys)
        .filter(|keys| keys.from != KEYS_IN_PAYMENTS_TABLE_MARKER)
    {
        None => format!(
            "`record` links a payment to a table of idempotency records, but no such table \
             is mapped. Add {section}, or remove `record`"
        ),
        Some(keys)
            if keys.has_column_role("scope")
                && parts.contains_key("key")
                && !parts.contains_key("scope") =>
        {
            "these records have a scope, and a key is unique only within its scope. Write \
             record = { scope = \"column\", key = \"column\" }"
                .to_owned()
        }
        Some(keys) => format!(
            "`record` names `{}`, which {section} does not map",
            parts.keys().find(|role| !keys.has_column_role(role))?
        ),
    };
    Some((placed.line, what))
}

/// Finds a placeholder of the provider key template that has no column. Such a template would give no key at all.
fn find_key_template_error(
    mapping: &Mapping,
    relation: Relation,
    table: &RelationMapping,
) -> Option<(usize, String)> {
    let placed = table.roles.get("provider_key")?;
    let ColumnRoleSource::Template(template) = &placed.source else {
        return None;
    };
    let has = |relation: Relation, role: &str| {
        mapping
            .tables
            .get(&relation)
            .is_some_and(|table| table.has_column_role(role))
    };
    let is_joined =
        has(Relation::Payments, "record") || mapping.is_idempotency_key_on_payment_row();
    let of_record = |role| {
        (is_joined || relation == Relation::IdempotencyKeys) && has(Relation::IdempotencyKeys, role)
    };
    let of_payment =
        |role| (is_joined || relation == Relation::Payments) && has(Relation::Payments, role);
    let is_known = |name: &&String| match name.as_str() {
        "scope" => of_record("scope") && !mapping.is_idempotency_key_on_payment_row(),
        "key" => of_record("key"),
        "payment" => of_payment("id") || of_record("payment_id"),
        "order" => of_payment("order_id") || of_record("order_id"),
        _ => true,
    };
    let names = template_placeholder_names(template).ok()?;
    let unknown = names.iter().find(|name| !is_known(name))?;
    Some((
        placed.line,
        format!(
            "`provider_key`: nothing is mapped for {{{unknown}}}. Map it, link payments with `record`, or use {{ sql = \"…\" }}"
        ),
    ))
}
