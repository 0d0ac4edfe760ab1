//! Reads `[schemas.NAME]` of a configuration, and finds the mistakes that need no database.

mod application;
mod finish;
mod table;

use std::collections::BTreeMap;

use declared::TomlSection;
use payments::undecided::UndecidedPart;
use strum::VariantNames as _;

use super::{Mapping, PlanCacheMode, Relation};

pub use application::MAX_COMMAND_TIMEOUT;

/// Parses the table mapping of every `[schemas.NAME]` section. `file` is the configuration's name in error messages.
pub fn parse_mappings(file: &str, section: TomlSection<'_>) -> Vec<Mapping> {
    let named = section.into_named_subtables().into_iter();
    named
        .map(|(name, section)| parse_mapping(file, name.into_inner(), section))
        .collect()
}

fn parse_mapping(file: &str, name: String, mut section: TomlSection<'_>) -> Mapping {
    let not_confirmed = section
        .read_string_list("not_confirmed")
        .map(toml::Spanned::into_inner)
        .unwrap_or_default();
    let undecided = section.parse_string_list("undecided", |name| {
        let parts = UndecidedPart::VARIANTS.join(", ");
        name.parse::<UndecidedPart>()
            .map_err(|_| format!("must list some of {parts}"))
    });
    let ignored_tables = section
        .read_string_list("ignored_tables")
        .map(toml::Spanned::into_inner)
        .unwrap_or_default();
    let accepted_differences = section.parse_string_list("accepted_differences", |name| {
        let parts = name.rsplit_once('.');
        match parts.filter(|(table, column)| !table.is_empty() && !["", "*"].contains(column)) {
            Some(_) => Ok(name.to_owned()),
            None => Err(
                "must list columns as TABLE.COLUMN. A whole table belongs in `ignored_tables`"
                    .to_owned(),
            ),
        }
    });
    let plans = section.parse_string("plans", |word| match word {
        "kept" => Ok(PlanCacheMode::Kept),
        "as_needed" => Ok(PlanCacheMode::AsNeeded),
        _ => Err("must be \"as_needed\" or \"kept\"".to_owned()),
    });
    section.require_key("tables");
    let mut tables = BTreeMap::new();
    for (name, section) in section
        .read_subtable("tables")
        .map(TomlSection::into_named_subtables)
        .unwrap_or_default()
    {
        match name.get_ref().parse::<Relation>().ok() {
            Some(relation) => {
                drop(tables.insert(relation, table::parse_table_mapping(relation, section)));
            }
            None => section.report_error(
                &name.span(),
                format!(
                    "unknown table. Use one of {}",
                    Relation::all_names().join(", ")
                ),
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
        undecided: undecided.into_iter().collect(),
        ignored_tables,
        accepted_differences,
    };
    for (line, what) in table::find_missing_column_role_errors(&mapping) {
        section.report_error_on_line(line, what);
    }
    mapping.finish = section
        .read_subtable("finish")
        .map(|finish| finish::parse_finish_config_section(&mapping, finish));
    let first_line = mapping.tables.values().map(|table| table.line).min();
    if let (Some(_), Some(part), Some(line)) =
        (&mapping.finish, mapping.undecided.first(), first_line)
    {
        let what = format!(
            "no payment can be finished while {part} is undecided. Correct that line if it is wrong, and take it out of `undecided`"
        );
        section.report_error_on_line(line, what);
    }
    section.report_unknown_keys();
    mapping
}
