//! Reads `[schemas.NAME]` of a configuration, and finds the mistakes that need no database.

mod application;
mod finish;
mod table;

use std::collections::BTreeMap;

use declared::Section;

use super::{Mapping, Planning, Relation};

pub use application::LONGEST_TIMEOUT;

/// Reads every schema. `file` is the name that messages give the configuration.
pub fn read(file: &str, section: Section<'_>) -> Vec<Mapping> {
    let named = section.named_sections().into_iter();
    named
        .map(|(name, section)| one(file, name.into_inner(), section))
        .collect()
}

fn one(file: &str, name: String, mut section: Section<'_>) -> Mapping {
    let not_confirmed = section
        .texts("not_confirmed")
        .map(toml::Spanned::into_inner)
        .unwrap_or_default();
    let ignored_tables = section
        .texts("ignored_tables")
        .map(toml::Spanned::into_inner)
        .unwrap_or_default();
    let plans = section.parsed("plans", |word| match word {
        "kept" => Ok(Planning::Kept),
        "as_needed" => Ok(Planning::AsNeeded),
        _ => Err("must be \"as_needed\" or \"kept\"".to_owned()),
    });
    section.require("tables");
    let mut tables = BTreeMap::new();
    for (name, section) in section
        .section("tables")
        .map(Section::named_sections)
        .unwrap_or_default()
    {
        match name.get_ref().parse::<Relation>().ok() {
            Some(relation) => drop(tables.insert(relation, table::read(relation, section))),
            None => section.wrong(
                &name.span(),
                format!("unknown table. Use one of {}", Relation::words().join(", ")),
            ),
        }
    }
    let plans = plans.map(toml::Spanned::into_inner).unwrap_or_default();
    let mut mapping = Mapping {
        name,
        file: file.to_owned(),
        tables,
        finish: None,
        plans,
        not_confirmed,
        ignored_tables,
    };
    for (line, what) in table::mistakes(&mapping) {
        section.wrong_on_line(line, what);
    }
    mapping.finish = section
        .section("finish")
        .map(|finish| finish::read(&mapping, finish));
    section.close();
    mapping
}
