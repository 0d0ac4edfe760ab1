//! Questions over mapped relations: SQL with a few places that depend on the mapping.
//!
//! `{$1 as payments.order_id}` is a parameter in the column's own type, `{$1 seconds before payments.created_at}` a time
//! in it, `{$1 touched payments.changed_at}` whether a row was made or changed after then and up to `$2`, and
//! `{payment_columns}` the text of that file. Lines between `-- if ROLE` and `-- end` are left out where the
//! role is not mapped. `-- roles:` names those without which there is no answer.

use std::collections::BTreeMap;

use super::super::library;
use super::relation::{Bound, UNFINISHED};
use super::{Mapping, Relation};
use crate::statement::{Checked, parts};
use triage::case::OrderPaid;

pub(super) type Relations<'m> = BTreeMap<Relation, Bound<'m>>;

/// Returns the statement for these relations, or which role of which table is missing.
pub(super) fn fill(file: &str, text: &str, mapping: &Mapping, relations: &Relations<'_>) -> Result<Checked, String> {
    for roles in text.lines().filter_map(|line| line.strip_prefix("-- roles: ")) {
        all_mapped(roles, mapping, relations)?;
    }
    let kept = parts(&with_pieces(text)?, |roles| all_mapped(roles, mapping, relations).is_ok());
    if kept.trim().is_empty() {
        return Err("no table with a status is mapped".to_owned());
    }
    let mut filled = String::with_capacity(kept.len());
    let mut rest = kept.as_str();
    while let Some((before, after)) = rest.split_once('{') {
        let (place, after) = after.split_once('}').ok_or("a place in a question is not closed")?;
        filled.push_str(before);
        filled.push_str(&expression(place, relations).ok_or_else(|| format!("{{{place}}} is not understood"))?);
        rest = after;
    }
    filled.push_str(rest);
    let entries: Vec<String> =
        relations.values().filter(|bound| speaks_of(&filled, bound.relation.word())).map(Bound::entry).collect();
    let entries = entries.join(",\n");
    let whole = match filled.trim_start().strip_prefix("WITH ") {
        _ if entries.is_empty() => filled.clone(),
        Some(own) => format!("WITH {entries},\n{own}"),
        None => format!("WITH {entries}\n{filled}"),
    };
    Ok(Checked::written(file, whole, &filled))
}

/// A sentence when one of these roles, such as `payments.order_id`, has no column.
pub(super) fn all_mapped(roles: &str, mapping: &Mapping, relations: &Relations<'_>) -> Result<(), String> {
    roles.split(", ").try_for_each(|role| mapped(role.trim(), mapping, relations))
}

fn mapped(wanted: &str, mapping: &Mapping, relations: &Relations<'_>) -> Result<(), String> {
    let (relation, role) = wanted.split_once('.').unwrap_or((wanted, ""));
    let Some(known) = relations.keys().find(|known| known.word() == relation) else {
        return Err(match relation {
            "idempotency_keys" if mapping.key_is_on_payment() => {
                "the payment carries its own idempotency key".to_owned()
            }
            other => format!("no table of {} is mapped", other.replace('_', " ")),
        });
    };
    let Some(table) = mapping.tables.get(known) else { return Ok(()) };
    if role == "once" {
        let several = mapping.order_paid() == OrderPaid::Several;
        return if several { Err("an order may be paid several times here".to_owned()) } else { Ok(()) };
    }
    let any_of = if role == "unfinished" { UNFINISHED } else { &[role] };
    if role.is_empty() || any_of.iter().any(|role| table.source(role).is_some()) {
        return Ok(());
    }
    let role = any_of.join(", ");
    Err(format!("{} has nothing mapped for {role} in [schemas.{}.tables.{relation}]", table.from, mapping.name))
}

/// Puts in the files that a question names, such as `{payment_columns}`.
fn with_pieces(text: &str) -> Result<String, String> {
    let mut whole = text.to_owned();
    for piece in ["payment_columns", "key_columns"] {
        let place = format!("{{{piece}}}");
        if whole.contains(&place) {
            let columns = library::mapped(piece).ok_or_else(|| format!("{piece}.sql is missing"))?;
            whole = whole.replace(&place, columns.trim_end());
        }
    }
    Ok(whole)
}

fn expression(place: &str, relations: &Relations<'_>) -> Option<String> {
    let (number, rest) = place.split_once(' ')?;
    let (how, role) = rest.rsplit_once(' ')?;
    let (relation, role) = role.split_once('.')?;
    let bound = relations.values().find(|bound| bound.relation.word() == relation)?;
    match how {
        "as" => Some(bound.parameter(number, role)),
        "touched" => Some(bound.touched()),
        "seconds before" => Some(bound.seconds_before_now(number, role)),
        _ => None,
    }
}

/// Whether a relation is named as a table: after FROM or JOIN.
fn speaks_of(text: &str, relation: &str) -> bool {
    ["FROM ", "JOIN "].iter().any(|word| {
        text.split(word).skip(1).any(|after| {
            after
                .strip_prefix(relation)
                .is_some_and(|after| !after.starts_with(|c: char| c.is_alphanumeric() || c == '_'))
        })
    })
}
