//! A preset as its data file describes it.
//!
//! The file has a head with `name`, `version`, `links` and the `[columns]` that the application is recognised by. The rest, from the
//! first `[mapping.` on, is copied into the configuration with its comments. In its SQL, `'@provider'` stands for the provider's name.

use std::collections::{BTreeMap, BTreeSet};

use declared::{Mistake, Reading, Section};
use payments::links::{LinkColumn, Links};

const FILES: &[&str] = &[
    include_str!("presets/pretix.toml"),
    include_str!("presets/vendure.toml"),
    include_str!("presets/saleor.toml"),
    include_str!("presets/medusa.toml"),
    include_str!("presets/solidus.toml"),
    include_str!("presets/killbill.toml"),
    include_str!("presets/hyperswitch.toml"),
];

const MAPPING_HEADING: &str = "\n[mapping.";
const PROVIDER: &str = "'@provider'";

/// Column names by the name of their table.
pub type Columns = BTreeMap<String, BTreeSet<String>>;

#[derive(Debug, Clone)]
pub struct Preset {
    pub name: String,
    /// The version of the application that the preset was made from.
    pub version: String,
    pub links: Links,
    columns: Columns,
    mapping: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Resemblance {
    Exact,
    /// The database is probably this application in another version. It lacks these columns.
    Close(Vec<String>),
    None,
}

/// Every preset. A test checks that each file can be read.
pub fn all() -> Vec<Preset> {
    FILES.iter().filter_map(|text| read(text).ok()).collect()
}

fn read(text: &'static str) -> Result<Preset, Vec<Mistake>> {
    let start = text.find(MAPPING_HEADING).unwrap_or(text.len());
    let (head, mapping) = text.split_at(start);
    let reading = Reading::new(head);
    let mut top = reading.top();
    let mut required = |key| {
        let value = top.required(key);
        value.map(toml::Spanned::into_inner).unwrap_or_default()
    };
    let preset = Preset {
        name: required("name"),
        version: required("version"),
        links: top.section("links").map(links).unwrap_or_default(),
        columns: top.section("columns").map(columns).unwrap_or_default(),
        mapping,
    };
    top.close();
    let mistakes = reading.mistakes();
    mistakes.is_empty().then_some(preset).ok_or(mistakes)
}

fn links(mut section: Section<'_>) -> Links {
    let mut links = Links::default();
    for (name, field) in section.rest("a text", |value| value.as_str().map(str::to_owned)) {
        match name.get_ref().parse::<LinkColumn>() {
            Ok(column) => links.set(column, field),
            Err(_) => section.wrong(&name.span(), "there is no such link"),
        }
    }
    links
}

fn columns(mut section: Section<'_>) -> Columns {
    let tables = section.rest("a list of columns", |value| {
        let names = value.as_array()?.iter();
        names
            .map(|name| name.get_ref().as_str().map(str::to_owned))
            .collect::<Option<BTreeSet<String>>>()
    });
    let tables = tables.into_iter();
    tables
        .map(|(table, columns)| (table.into_inner(), columns))
        .collect()
}

impl Preset {
    pub fn tables(&self) -> impl Iterator<Item = &str> {
        self.columns.keys().map(String::as_str)
    }

    /// A database is close if it has at least four fifths of the columns. Fewer can be a shop's own `order` and `payment`.
    pub fn resemblance(&self, database: &Columns) -> Resemblance {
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
            Resemblance::Exact
        } else if missing.len() * 5 <= needed {
            Resemblance::Close(missing)
        } else {
            Resemblance::None
        }
    }

    /// The start of the comment by which a later run of `init` knows that the mapping came from this preset.
    pub fn marker(&self) -> String {
        format!("## From the preset for {}", self.name)
    }

    /// The NAME of its `[schemas.NAME]`.
    pub fn schema_name(&self) -> String {
        self.name.to_lowercase().replace(' ', "")
    }

    /// The sections of `[schemas.NAME]`, with the provider's rows under the name `provider`.
    pub fn sections(&self, provider: &str) -> String {
        let heading = format!("\n[schemas.{}.", self.schema_name());
        let literal = format!("'{}'", provider.replace('\'', "''"));
        let mapping = self.mapping.replace(MAPPING_HEADING, &heading);
        format!(
            "{}, made from version {}. You can edit it.{}",
            self.marker(),
            self.version,
            mapping.replace(PROVIDER, &literal)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_preset_can_be_read_and_has_links_and_a_step() {
        for text in FILES {
            let preset = read(text).unwrap();
            assert!(!preset.links.is_empty(), "{}", preset.name);
            let sections = preset.sections("eu");
            assert!(sections.contains(".finish]"), "{sections}");
            assert!(sections.contains("'eu'"), "{sections}");
        }
    }

    #[test]
    fn no_preset_resembles_another() {
        for one in all() {
            for other in all().iter().filter(|other| other.name != one.name) {
                assert_eq!(one.resemblance(&other.columns), Resemblance::None);
            }
        }
    }
}
