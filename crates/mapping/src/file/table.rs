//! Reads `[schemas.NAME.tables.RELATION]`.

use std::collections::BTreeMap;

use declared::TomlSection;
use toml::de::DeValue;

use crate::finish::{TemplatePiece, split_template};
use crate::link::{NON_KEY_RECORD_LINK_FIELDS, column_role_for_record_link_sql};
use crate::relation::RECOVERY_POINT_NAMES;
use crate::{
    ColumnRoleKind, ColumnRoleSource, ColumnSourceWithConfigLine, KEYS_IN_PAYMENTS_TABLE_MARKER,
    Mapping, Relation, RelationMapping,
};

/// The help text that lists the ways in which a role may be written in the configuration.
const COLUMN_ROLE_SYNTAX_HELP: &str = "a column, a list, { value = \"the same for every row\" }, { sql = \"an expression\" } or { where = \"a condition\" }";

const RECORD_LINK_SYNTAX_HELP: &str = "{ scope = \"column\", key = \"column\" }, or one of { id = … }, { payment_id = … } and { \
 provider_ref = … }. Each pairs a field of the idempotency record with the payment's column \
 that holds the same value, or with { sql = \"an expression\" }";

const RECOVERY_POINTS_SYNTAX_HELP: &str =
    "{ not_sent = [\"word\"], maybe_sent = [\"word\"], charged = [\"word\"] }";

/// The placeholders that a provider key template may use.
const KEY_TEMPLATE_PLACEHOLDERS: &[&str] = &["scope", "key", "payment", "order"];

pub(super) fn parse_table_mapping(
    relation: Relation,
    mut section: TomlSection<'_>,
) -> RelationMapping {
    let line = section.line_number(&section.source_span());
    let from = section
        .read_required_string("from")
        .map(toml::Spanned::into_inner)
        .unwrap_or_default();
    let mut roles = BTreeMap::new();
    for (role, kind, required) in relation.column_roles() {
        // The payment row says when it was made.
        if *required && from != KEYS_IN_PAYMENTS_TABLE_MARKER {
            section.require_key(role);
        }
        let source = if *kind == ColumnRoleKind::Link {
            section
                .read_typed_value(role, RECORD_LINK_SYNTAX_HELP, parse_record_link)
                .map(|link| {
                    let place = link.span();
                    let (source, expressions) = link.into_inner();
                    let line = section.line_number(&place);
                    for (part, source) in expressions {
                        roles.insert(
                            column_role_for_record_link_sql(&part),
                            ColumnSourceWithConfigLine { source, line },
                        );
                    }
                    toml::Spanned::new(place, source)
                })
        } else if *kind == ColumnRoleKind::Points {
            section.read_typed_value(
                role,
                RECOVERY_POINTS_SYNTAX_HELP,
                parse_table_of_string_lists,
            )
        } else {
            section.read_typed_value(role, COLUMN_ROLE_SYNTAX_HELP, parse_column_role_source)
        };
        let Some(source) = source else { continue };
        let place = source.span();
        if let Err(why) = validate_column_role_source(role, *kind, source.get_ref()) {
            section.report_error(&place, why);
        }
        let line = section.line_number(&place);
        let source = match source.into_inner() {
            // A list of one column is that column, so that its index can be used.
            ColumnRoleSource::Many(mut columns)
                if *kind == ColumnRoleKind::Scope && columns.len() == 1 =>
            {
                ColumnRoleSource::One(columns.remove(0))
            }
            other @ (ColumnRoleSource::One(_)
            | ColumnRoleSource::Many(_)
            | ColumnRoleSource::Value(_)
            | ColumnRoleSource::Where(_)
            | ColumnRoleSource::Sql(_)
            | ColumnRoleSource::Template(_)
            | ColumnRoleSource::Parts(_)) => other,
        };
        roles.insert(
            (*role).to_owned(),
            ColumnSourceWithConfigLine { source, line },
        );
    }
    section.report_unknown_keys();
    RelationMapping { from, roles, line }
}

fn parse_string_array(value: &DeValue<'_>) -> Option<Vec<String>> {
    value
        .as_array()?
        .iter()
        .map(|item| item.get_ref().as_str().map(str::to_owned))
        .collect()
}

fn parse_column_role_source(value: &DeValue<'_>) -> Option<ColumnRoleSource> {
    if let Some(text) = value.as_str() {
        return Some(ColumnRoleSource::One(text.to_owned()));
    }
    if value.is_array() {
        return parse_string_array(value).map(ColumnRoleSource::Many);
    }
    let mut entries = value.as_table()?.iter();
    let (Some((key, value)), None) = (entries.next(), entries.next()) else {
        return None;
    };
    let text = value.get_ref().as_str()?.to_owned();
    match key.get_ref().as_ref() {
        "value" => Some(ColumnRoleSource::Value(text)),
        "where" => Some(ColumnRoleSource::Where(text)),
        "sql" => Some(ColumnRoleSource::Sql(text)),
        "template" => Some(ColumnRoleSource::Template(text)),
        _ => None,
    }
}

/// Parses the link from a payment to its idempotency record. The parts that are SQL expressions are returned
/// separately, and have no columns in the link.
fn parse_record_link(
    value: &DeValue<'_>,
) -> Option<(ColumnRoleSource, Vec<(String, ColumnRoleSource)>)> {
    let mut parts = BTreeMap::new();
    let mut expressions = Vec::new();
    for (name, written) in value.as_table()? {
        let name = name.get_ref().to_string();
        let source = parse_column_role_source(written.get_ref())?;
        parts.insert(
            name.clone(),
            source.column_names_or_status_values().to_vec(),
        );
        if matches!(source, ColumnRoleSource::Sql(_)) {
            expressions.push((name, source));
        } else if source.column_names_or_status_values().is_empty() {
            return None;
        }
    }
    Some((ColumnRoleSource::Parts(parts), expressions))
}

fn parse_table_of_string_lists(value: &DeValue<'_>) -> Option<ColumnRoleSource> {
    let parts = value.as_table()?.iter().map(|(name, words)| {
        let words = words.get_ref();
        let words = words
            .as_str()
            .map(|word| vec![word.to_owned()])
            .or_else(|| parse_string_array(words))?;
        Some((name.get_ref().to_string(), words))
    });
    parts.collect::<Option<_>>().map(ColumnRoleSource::Parts)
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
        (ColumnRoleKind::Setting(words), _) => {
            Err(format!("`{role}` must be one of {}", words.join(", ")))
        }
        (ColumnRoleKind::Duration, ColumnRoleSource::One(text)) => {
            crate::parse_duration_setting(role, text)
                .map(drop)
                .map_err(|why| format!("`{role}` {why}"))
        }
        (ColumnRoleKind::Duration, _) => {
            Err(format!("`{role}` must be a duration such as \"60s\""))
        }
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
                Err(format!("`{role}` must be {RECORD_LINK_SYNTAX_HELP}"))
            }
        }
        (ColumnRoleKind::Points, ColumnRoleSource::Parts(parts))
            if parts
                .keys()
                .all(|name| RECOVERY_POINT_NAMES.iter().any(|(point, _)| point == name)) =>
        {
            Ok(())
        }
        (ColumnRoleKind::Points, _) => {
            Err(format!("`{role}` must be {RECOVERY_POINTS_SYNTAX_HELP}"))
        }
        (ColumnRoleKind::ProviderKey, ColumnRoleSource::Template(template)) => {
            check_provider_key_template(template).map_err(|why| format!("`{role}`: {why}"))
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
        (ColumnRoleKind::Filter, _) => {
            Err(format!("`{role}` must be {{ where = \"a condition\" }}"))
        }
        (ColumnRoleKind::State, _) => Err(format!(
            "`{role}` must be a list of status values, or {{ where = \"a condition\" }}"
        )),
        (_, ColumnRoleSource::Many(_)) => Err(format!("`{role}` must be one column")),
        (ColumnRoleKind::Zone | ColumnRoleKind::Words, ColumnRoleSource::Sql(_))
        | (
            _,
            ColumnRoleSource::Where(_)
            | ColumnRoleSource::Value(_)
            | ColumnRoleSource::Template(_)
            | ColumnRoleSource::Parts(_),
        ) => Err(format!("`{role}` must be a name in quotes")),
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
