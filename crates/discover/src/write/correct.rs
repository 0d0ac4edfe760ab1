//! Makes a person's corrections in the text of a configuration. Merging a proposal never changes such lines.

use std::collections::BTreeSet;

use mapping::ColumnRoleSource;
use payments::undecided::UndecidedPart;
use toml_edit::{Array, Item, TableLike, value};

use super::sections::replace_value;
use super::{field_mapping_to_toml, schema_section};
use crate::{Change, Correction, STATUS_LISTS};

/// Returns the text with the correction, or unchanged if it lacks the table's section.
pub fn correct(text: &str, schema: &str, correction: &Correction) -> Result<String, String> {
    let mut document = super::parse(text)?;
    let all = document.get_mut("schemas");
    let Some(described) = all.and_then(|all| all.get_mut(schema)?.as_table_like_mut()) else {
        return Ok(text.to_owned());
    };
    let (table, name) = (correction.relation.as_str(), correction.name());
    let is_concerned = |role: &str| {
        role == name || (correction.role == "from" && role.split('.').next() == Some(table))
    };
    remove_from_list(described, "not_confirmed", is_concerned);
    if let Some(tables) = described
        .get_mut("tables")
        .and_then(Item::as_table_like_mut)
    {
        change_table(tables, correction);
    }

    Ok(document.to_string())
}

fn change_table(tables: &mut dyn TableLike, correction: &Correction) {
    let (table, role) = (correction.relation.as_str(), correction.role);
    if role == "from" {
        tables.remove(table);
        return;
    }
    let Some(section) = tables.get_mut(table).and_then(Item::as_table_like_mut) else {
        return;
    };
    let Change::Set(source) = &correction.change else {
        section.remove(role);
        return;
    };
    if let ColumnRoleSource::Many(statuses) = source {
        for list in STATUS_LISTS.into_iter().filter(|list| *list != role) {
            remove_from_list(section, list, |word| statuses.iter().any(|own| own == word));
        }
    }
    let new = Item::Value(field_mapping_to_toml(role, source));
    match section.get_mut(role) {
        Some(existing) if existing.is_value() => replace_value(existing, &new),
        Some(_) | None => drop(section.insert(role, new)),
    }
}

/// Removes the words that match, and the key if none is left. A single word counts as a list.
fn remove_from_list(section: &mut dyn TableLike, key: &str, matches: impl Fn(&str) -> bool) {
    let Some(item) = section.get_mut(key) else {
        return;
    };
    let is_empty = match item.as_array_mut() {
        Some(list) if list.iter().filter_map(|word| word.as_str()).any(&matches) => {
            list.retain(|word| !word.as_str().is_some_and(&matches));
            list.fmt();
            list.is_empty()
        }
        Some(_) => false,
        None => item.as_str().is_some_and(&matches),
    };
    if is_empty {
        section.remove(key);
    }
}

/// Sets the mapping's list `undecided`, or removes it if it is empty.
pub fn set_undecided(
    text: &str,
    schema: &str,
    parts: &BTreeSet<UndecidedPart>,
) -> Result<String, String> {
    let mut document = super::parse(text)?;
    let described = schema_section(&mut document, schema)?;
    if parts.is_empty() {
        described.remove("undecided");
    } else {
        let names = parts.iter().map(ToString::to_string);
        described.insert("undecided", value(names.collect::<Array>()));
    }
    Ok(document.to_string())
}
