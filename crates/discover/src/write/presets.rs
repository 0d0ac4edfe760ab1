//! A preset as its data file describes it.
//!
//! The file has a head with `name`, `version`, `links` and the `[columns]` that the application is recognised by. The rest, from the
//! first `[mapping.` on, is copied into the configuration with its comments. In its SQL, `'@provider'` stands for the provider's name.

use std::collections::{BTreeMap, BTreeSet};

use payments::links::ChargeFieldLinks;

const PRESET_FILES: &[&str] = &[
    include_str!("presets/pretix.toml"),
    include_str!("presets/vendure.toml"),
    include_str!("presets/saleor.toml"),
    include_str!("presets/medusa.toml"),
    include_str!("presets/solidus.toml"),
    include_str!("presets/killbill.toml"),
    include_str!("presets/hyperswitch.toml"),
];

const MAPPING_HEADING: &str = "\n[mapping.";
const PROVIDER_PLACEHOLDER: &str = "'@provider'";

/// Column names by the name of their table.
pub type ColumnNamesByTable = BTreeMap<String, BTreeSet<String>>;

#[derive(Debug, Clone, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Preset {
    pub name: String,
    /// The version of the application that the preset was made from.
    pub version: String,
    pub links: ChargeFieldLinks,
    columns: ColumnNamesByTable,
    #[serde(skip)]
    mapping: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PresetMatch {
    Exact,
    /// The database probably belongs to another version of the preset's application. The value lists the expected
    /// columns that it lacks.
    Close(Vec<String>),
    None,
}

/// Returns every preset, which is the ready-made table mapping of a known application. A test checks that each preset
/// file can be parsed.
pub fn all_presets() -> Vec<Preset> {
    PRESET_FILES
        .iter()
        .filter_map(|text| parse_preset(text).ok())
        .collect()
}

fn parse_preset(text: &str) -> Result<Preset, toml::de::Error> {
    let (head, mapping) = text.split_at(text.find(MAPPING_HEADING).unwrap_or(text.len()));
    Ok(Preset {
        mapping: mapping.to_owned(),
        ..toml::from_str(head)?
    })
}

impl Preset {
    pub fn table_names(&self) -> impl Iterator<Item = &str> {
        self.columns.keys().map(String::as_str)
    }

    /// Compares a database's tables with those that this preset expects. The match is close if the database has at
    /// least four fifths of the preset's columns; with fewer, they may be a shop's own tables that happen to be named
    /// `order` and `payment`.
    pub fn match_database(&self, database: &ColumnNamesByTable) -> PresetMatch {
        let mut missing = Vec::new();
        let mut needed = 0_usize;
        for (table, columns) in &self.columns {
            needed += columns.len();
            let lacks =
                |column: &&String| !database.get(table).is_some_and(|has| has.contains(*column));
            missing.extend(
                columns
                    .iter()
                    .filter(lacks)
                    .map(|column| format!("{table}.{column}")),
            );
        }
        if missing.is_empty() {
            PresetMatch::Exact
        } else if missing.len() * 5 <= needed {
            PresetMatch::Close(missing)
        } else {
            PresetMatch::None
        }
    }

    /// Returns the NAME in this preset's `[schemas.NAME]` heading.
    pub fn schema_name(&self) -> String {
        self.name.to_lowercase().replace(' ', "")
    }

    /// Returns the preset's `[schemas.NAME]` sections as TOML, with `provider` filled in as the name of the provider's
    /// rows.
    pub fn schema_sections_toml(&self, provider: &str) -> String {
        let heading = format!("\n[schemas.{}.", self.schema_name());
        let literal = format!("'{}'", provider.replace('\'', "''"));
        let mapping = self.mapping.replace(MAPPING_HEADING, &heading);
        format!(
            "## From the preset for {}, made from version {}. You can edit it.{}",
            self.name,
            self.version,
            mapping.replace(PROVIDER_PLACEHOLDER, &literal)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_preset_parses_and_has_links_and_a_finish_section() {
        for text in PRESET_FILES {
            let preset = parse_preset(text).unwrap();
            assert!(!preset.links.is_empty(), "{}", preset.name);
            let sections = preset.schema_sections_toml("eu");
            assert!(sections.contains(".finish]"), "{sections}");
            assert!(sections.contains("'eu'"), "{sections}");
        }
    }

    #[test]
    fn no_preset_matches_the_tables_of_another_preset() {
        for one in all_presets() {
            for other in all_presets().iter().filter(|other| other.name != one.name) {
                assert_eq!(one.match_database(&other.columns), PresetMatch::None);
            }
        }
    }
}
