//! `[schemas.NAME]`: which tables and columns of a team's own database are payments, keys and outbox.

use std::collections::BTreeMap;
use std::path::Path;

use provider::declared::Section;
use store::mapping::{Kind, Mapping, Placed, Relation, SAME_ROW, Source, Table};
use toml::de::DeValue;

/// Reads every schema.
pub fn read(file: &Path, section: Section<'_>) -> Vec<Mapping> {
    let named = section.named_sections().into_iter();
    named
        .map(|(name, section)| one(file, name.into_inner(), section))
        .collect()
}

fn one(file: &Path, name: String, mut section: Section<'_>) -> Mapping {
    let not_confirmed = section
        .texts("not_confirmed")
        .map(toml::Spanned::into_inner)
        .unwrap_or_default();
    section.require("tables");
    let mut tables = BTreeMap::new();
    for (name, section) in section
        .section("tables")
        .map(Section::named_sections)
        .unwrap_or_default()
    {
        match name.get_ref().parse::<Relation>().ok() {
            Some(relation) => drop(tables.insert(relation, table(relation, section))),
            None => section.wrong(
                &name.span(),
                format!("known tables are {}", Relation::words().join(", ")),
            ),
        }
    }
    section.close();
    let file = file
        .file_name()
        .map_or_else(String::new, |name| name.to_string_lossy().into_owned());
    Mapping {
        name,
        file,
        tables,
        not_confirmed,
    }
}

fn table(relation: Relation, mut section: Section<'_>) -> Table {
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
        if let Some(source) = section.typed(role, FORMS, source) {
            let place = source.span();
            if let Err(why) = fits(role, *kind, source.get_ref()) {
                section.wrong(&place, why);
            }
            let line = section.line_of(&place);
            roles.insert(
                (*role).to_owned(),
                Placed {
                    source: source.into_inner(),
                    line,
                },
            );
        }
    }
    section.close();
    Table { from, roles, line }
}

/// How a role may be written.
const FORMS: &str =
    "a column, a list, { value = \"the same for every row\" } or { where = \"a condition\" }";

fn source(value: &DeValue<'_>) -> Option<Source> {
    if let Some(text) = value.as_str() {
        return Some(Source::One(text.to_owned()));
    }
    if let Some(list) = value.as_array() {
        let texts = list
            .iter()
            .map(|item| item.get_ref().as_str().map(str::to_owned));
        return texts.collect::<Option<Vec<_>>>().map(Source::Many);
    }
    let mut entries = value.as_table()?.iter();
    let (Some((key, value)), None) = (entries.next(), entries.next()) else {
        return None;
    };
    let text = value.get_ref().as_str()?.to_owned();
    match key.get_ref().as_ref() {
        "value" => Some(Source::Value(text)),
        "where" => Some(Source::Where(text)),
        _ => None,
    }
}

fn fits(role: &str, kind: Kind, source: &Source) -> Result<(), String> {
    match (kind, source) {
        (Kind::Setting(words), Source::One(word)) if words.contains(&word.as_str()) => Ok(()),
        (Kind::Setting(words), _) => Err(format!("`{role}` must be one of {}", words.join(", "))),
        (Kind::State, Source::Value(_)) => Err(format!(
            "`{role}` must be a list of words, or {{ where = \"a condition\" }}"
        )),
        (
            Kind::Id | Kind::Text | Kind::Amount | Kind::Number | Kind::Time | Kind::Zone,
            Source::Many(_),
        ) => Err(format!("`{role}` must be one column")),
        (Kind::State, _) | (Kind::Id | Kind::Text | Kind::Scope, Source::Value(_)) => Ok(()),
        (_, Source::Where(_) | Source::Value(_)) => {
            Err(format!("`{role}` must be a name in quotes"))
        }
        _ => Ok(()),
    }
}
