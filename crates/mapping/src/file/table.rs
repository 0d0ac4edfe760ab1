//! Reads `[schemas.NAME.tables.RELATION]`.

use std::collections::BTreeMap;

use declared::Section;
use toml::de::DeValue;

use crate::finish::{Piece, pieces};
use crate::link::{INDIRECT, expression_role};
use crate::relation::POINTS;
use crate::{Kind, Mapping, Placed, Relation, SAME_ROW, Source, Table};

/// How a role may be written.
const FORMS: &str = "a column, a list, { value = \"the same for every row\" }, { sql = \"an expression\" } or { where = \"a condition\" }";

const LINK_FORMS: &str = "{ scope = \"column\", key = \"column\" }, or one of { id = … }, { payment_id = … } and { \
 provider_ref = … }. Each pairs a field of the idempotency record with the payment's column \
 that holds the same value, or with { sql = \"an expression\" }";

const POINTS_FORM: &str =
    "{ not_sent = [\"word\"], maybe_sent = [\"word\"], charged = [\"word\"] }";

/// What a provider key template may name.
const TEMPLATE_PARTS: &[&str] = &["scope", "key", "payment", "order"];

pub(super) fn read(relation: Relation, mut section: Section<'_>) -> Table {
    let line = section.line_of(&section.place());
    let from = section
        .required("from")
        .map(toml::Spanned::into_inner)
        .unwrap_or_default();
    let mut roles = BTreeMap::new();
    for (role, kind, required) in relation.roles() {
        // The payment row says when it was made.
        if *required && from != SAME_ROW {
            section.require(role);
        }
        let source = if *kind == Kind::Link {
            section.typed(role, LINK_FORMS, link).map(|link| {
                let place = link.span();
                let (source, expressions) = link.into_inner();
                let line = section.line_of(&place);
                for (part, source) in expressions {
                    roles.insert(expression_role(&part), Placed { source, line });
                }
                toml::Spanned::new(place, source)
            })
        } else if *kind == Kind::Points {
            section.typed(role, POINTS_FORM, parts)
        } else {
            section.typed(role, FORMS, source)
        };
        let Some(source) = source else { continue };
        let place = source.span();
        if let Err(why) = fits(role, *kind, source.get_ref()) {
            section.wrong(&place, why);
        }
        let line = section.line_of(&place);
        let source = match source.into_inner() {
            // A list of one column is that column, so that its index can be used.
            Source::Many(mut columns) if *kind == Kind::Scope && columns.len() == 1 => {
                Source::One(columns.remove(0))
            }
            other @ (Source::One(_)
            | Source::Many(_)
            | Source::Value(_)
            | Source::Where(_)
            | Source::Sql(_)
            | Source::Template(_)
            | Source::Parts(_)) => other,
        };
        roles.insert((*role).to_owned(), Placed { source, line });
    }
    section.close();
    Table { from, roles, line }
}

fn texts(value: &DeValue<'_>) -> Option<Vec<String>> {
    value
        .as_array()?
        .iter()
        .map(|item| item.get_ref().as_str().map(str::to_owned))
        .collect()
}

fn source(value: &DeValue<'_>) -> Option<Source> {
    if let Some(text) = value.as_str() {
        return Some(Source::One(text.to_owned()));
    }
    if value.is_array() {
        return texts(value).map(Source::Many);
    }
    let mut entries = value.as_table()?.iter();
    let (Some((key, value)), None) = (entries.next(), entries.next()) else {
        return None;
    };
    let text = value.get_ref().as_str()?.to_owned();
    match key.get_ref().as_ref() {
        "value" => Some(Source::Value(text)),
        "where" => Some(Source::Where(text)),
        "sql" => Some(Source::Sql(text)),
        "template" => Some(Source::Template(text)),
        _ => None,
    }
}

/// Reads a link, and apart from it the expressions of its parts. Such a part has no columns.
fn link(value: &DeValue<'_>) -> Option<(Source, Vec<(String, Source)>)> {
    let mut parts = BTreeMap::new();
    let mut expressions = Vec::new();
    for (name, written) in value.as_table()? {
        let name = name.get_ref().to_string();
        let source = source(written.get_ref())?;
        parts.insert(name.clone(), source.words().to_vec());
        if matches!(source, Source::Sql(_)) {
            expressions.push((name, source));
        } else if source.words().is_empty() {
            return None;
        }
    }
    Some((Source::Parts(parts), expressions))
}

fn parts(value: &DeValue<'_>) -> Option<Source> {
    let parts = value.as_table()?.iter().map(|(name, words)| {
        let words = words.get_ref();
        let words = words
            .as_str()
            .map(|word| vec![word.to_owned()])
            .or_else(|| texts(words))?;
        Some((name.get_ref().to_string(), words))
    });
    parts.collect::<Option<_>>().map(Source::Parts)
}

fn fits(role: &str, kind: Kind, source: &Source) -> Result<(), String> {
    match (kind, source) {
        (Kind::Setting(words), Source::One(word)) if words.contains(&word.as_str()) => Ok(()),
        (Kind::Setting(words), _) => Err(format!("`{role}` must be one of {}", words.join(", "))),
        (Kind::Duration, Source::One(text)) => crate::parse_duration_of(role, text)
            .map(drop)
            .map_err(|why| format!("`{role}` {why}")),
        (Kind::Duration, _) => Err(format!("`{role}` must be a duration such as \"60s\"")),
        (Kind::Link, Source::Parts(parts)) => {
            let names: Vec<&str> = parts.keys().map(String::as_str).collect();
            let is_known = matches!(names.as_slice(), ["key"] | ["key", "scope"])
                || matches!(names.as_slice(), [only] if INDIRECT.contains(only));
            let is_sized = parts
                .iter()
                .all(|(name, columns)| columns.len() <= 1 || name == "scope");
            if is_known && is_sized {
                Ok(())
            } else {
                Err(format!("`{role}` must be {LINK_FORMS}"))
            }
        }
        (Kind::Points, Source::Parts(parts))
            if parts
                .keys()
                .all(|name| POINTS.iter().any(|(point, _)| point == name)) =>
        {
            Ok(())
        }
        (Kind::Points, _) => Err(format!("`{role}` must be {POINTS_FORM}")),
        (Kind::ProviderKey, Source::Template(template)) => {
            template_fits(template).map_err(|why| format!("`{role}`: {why}"))
        }
        (Kind::State | Kind::Filter, Source::Where(_))
        | (Kind::State | Kind::Words | Kind::Scope, Source::One(_) | Source::Many(_))
        | (Kind::Id | Kind::Text | Kind::ProviderKey | Kind::Scope, Source::Value(_)) => Ok(()),
        (Kind::Filter, _) => Err(format!("`{role}` must be {{ where = \"a condition\" }}")),
        (Kind::State, _) => Err(format!(
            "`{role}` must be a list of status values, or {{ where = \"a condition\" }}"
        )),
        (_, Source::Many(_)) => Err(format!("`{role}` must be one column")),
        (Kind::Zone | Kind::Words, Source::Sql(_))
        | (_, Source::Where(_) | Source::Value(_) | Source::Template(_) | Source::Parts(_)) => {
            Err(format!("`{role}` must be a name in quotes"))
        }
        (_, Source::One(_) | Source::Sql(_)) => Ok(()),
    }
}

fn template_fits(template: &str) -> Result<(), String> {
    let names = template_names(template)?;
    if let Some(unknown) = names
        .iter()
        .find(|name| !TEMPLATE_PARTS.contains(&name.as_str()))
    {
        return Err(format!(
            "unknown placeholder {{{unknown}}}. Use one of {}, or {{ sql = \"…\" }} for \
             anything else",
            TEMPLATE_PARTS.join(", ")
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

fn template_names(template: &str) -> Result<Vec<String>, String> {
    let names = pieces(template)?
        .into_iter()
        .filter_map(|piece| match piece {
            Piece::Placeholder(name) => Some(name),
            Piece::Literal(_) => None,
        });
    Ok(names.collect())
}

/// Roles that need another role, which is missing: the line of each, and what to add.
pub(super) fn mistakes(mapping: &Mapping) -> Vec<(usize, String)> {
    let mut found = Vec::new();
    for (relation, table) in &mapping.tables {
        for (role, needed) in [("lease", "locked_at"), ("points", "recovery_point")] {
            if let Some(placed) = table.roles.get(role).filter(|_| !table.has(needed)) {
                found.push((
                    placed.line,
                    format!(
                        "`{role}` needs `{needed}` in {}",
                        mapping.section(*relation)
                    ),
                ));
            }
        }
        found.extend(template_mistake(mapping, *relation, table));
    }
    found.extend(link_mistake(mapping));
    found
}

fn link_mistake(mapping: &Mapping) -> Option<(usize, String)> {
    let placed = mapping
        .tables
        .get(&Relation::Payments)?
        .roles
        .get("record")?;
    let Source::Parts(parts) = &placed.source else {
        return None;
    };
    let section = mapping.section(Relation::IdempotencyKeys);
    let what = match mapping
        .tables
        .get(&Relation::IdempotencyKeys)
        .filter(|keys| keys.from != SAME_ROW)
    {
        None => format!(
            "`record` links a payment to a table of idempotency records, but no such table \
             is mapped. Add {section}, or remove `record`"
        ),
        Some(keys)
            if keys.has("scope") && parts.contains_key("key") && !parts.contains_key("scope") =>
        {
            "these records have a scope, and a key is unique only within its scope. Write \
             record = { scope = \"column\", key = \"column\" }"
                .to_owned()
        }
        Some(keys) => format!(
            "`record` names `{}`, which {section} does not map",
            parts.keys().find(|role| !keys.has(role))?
        ),
    };
    Some((placed.line, what))
}

/// A template whose placeholder has no column would give no key at all.
fn template_mistake(
    mapping: &Mapping,
    relation: Relation,
    table: &Table,
) -> Option<(usize, String)> {
    let placed = table.roles.get("provider_key")?;
    let Source::Template(template) = &placed.source else {
        return None;
    };
    let has = |relation: Relation, role: &str| {
        mapping
            .tables
            .get(&relation)
            .is_some_and(|table| table.has(role))
    };
    let is_joined = has(Relation::Payments, "record") || mapping.key_is_on_payment();
    let of_record = |role| {
        (is_joined || relation == Relation::IdempotencyKeys) && has(Relation::IdempotencyKeys, role)
    };
    let of_payment =
        |role| (is_joined || relation == Relation::Payments) && has(Relation::Payments, role);
    let is_known = |name: &&String| match name.as_str() {
        "scope" => of_record("scope") && !mapping.key_is_on_payment(),
        "key" => of_record("key"),
        "payment" => of_payment("id") || of_record("payment_id"),
        "order" => of_payment("order_id") || of_record("order_id"),
        _ => true,
    };
    let names = template_names(template).ok()?;
    let unknown = names.iter().find(|name| !is_known(name))?;
    Some((
        placed.line,
        format!(
            "`provider_key`: nothing is mapped for {{{unknown}}}. Map it, link payments with `record`, or use {{ sql = \"…\" }}"
        ),
    ))
}
