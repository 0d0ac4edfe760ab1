//! The comment in which `init` notes the roles that it has offered, so that a later run can tell what a person has
//! removed or changed.
//!
//! It is a comment because nothing else reads it, and earlier releases refuse a key that they do not know.

use std::collections::BTreeMap;

use toml_edit::{Item, Key};

const EXPLANATION: &str = "## What init has offered. It puts back nothing that you remove, and revises a guess (?) only until you change it.\n";

/// Each role, such as `payments.currency`, with the checksum of its value if that is a guess.
#[derive(Debug, Clone, Default)]
pub(crate) struct Offered(BTreeMap<String, Option<String>>);

impl Offered {
    /// Returns the notes about a schema, and the text without them.
    pub fn split_off(text: &str, schema: &str) -> (Self, String) {
        let start = line_start(schema);
        let (mut offered, mut rest) = (Self::default(), String::new());
        for line in text.split_inclusive('\n') {
            let Some((table, roles)) = line
                .strip_prefix(&start)
                .and_then(|note| note.split_once(':'))
            else {
                rest.push_str(line);
                continue;
            };
            rest.truncate(rest.trim_end_matches(EXPLANATION).len());
            for word in roles.split_whitespace() {
                let (role, checksum) = word
                    .split_once('?')
                    .map_or((word, None), |(role, sum)| (role, Some(sum.to_owned())));
                offered.0.insert(format!("{table}.{role}"), checksum);
            }
        }
        (offered, rest)
    }

    /// Puts the notes above the schema's first section.
    pub fn insert_into(&self, text: &mut String, schema: &str) {
        if self.is_empty() {
            return;
        }
        let mut tables: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for (name, checksum) in &self.0 {
            let (table, role) = name.split_once('.').unwrap_or_default();
            tables.entry(table).or_default().push(
                checksum
                    .as_ref()
                    .map_or(role.to_owned(), |sum| format!("{role}?{sum}")),
            );
        }
        let mut notes = EXPLANATION.to_owned();
        for (table, roles) in tables {
            notes.extend([&line_start(schema), table, ": ", &roles.join(" "), "\n"]);
        }
        let heading = format!("\n[schemas.{}", Key::new(schema).display_repr());
        text.insert_str(
            text.find(&heading).map_or(0, |position| position + 1),
            &notes,
        );
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn roles(&self) -> impl Iterator<Item = &String> {
        self.0.keys()
    }

    pub fn contains(&self, role: &str) -> bool {
        self.0.contains_key(role)
    }

    pub fn note(&mut self, role: String) {
        self.0.insert(role, None);
    }

    pub fn note_guess(&mut self, role: String, tables: &Item) {
        let checksum = checksum(&role, tables);
        self.0.insert(role, checksum);
    }

    pub fn forget(&mut self, role: &str) {
        self.0.remove(role);
    }

    pub fn forget_all(&mut self, is_concerned: impl Fn(&str) -> bool) {
        self.0.retain(|role, _| !is_concerned(role));
    }

    /// Whether a role still has the value that was guessed for it.
    pub fn is_untouched_guess(&self, role: &str, tables: &Item) -> bool {
        self.0
            .get(role)
            .is_some_and(|noted| noted.is_some() && *noted == checksum(role, tables))
    }
}

fn line_start(schema: &str) -> String {
    format!("## offered {}.", schema.escape_default())
}

/// A setting's value without its comments.
pub(super) fn bare_text(item: &Item) -> String {
    item.as_value()
        .map(|value| value.clone().decorated("", "").to_string())
        .unwrap_or_default()
}

/// FNV-1a of a value. Another table replaces the whole section, so the checksum of `from` covers all of it.
fn checksum(role: &str, tables: &Item) -> Option<String> {
    let (table, role) = role.split_once('.')?;
    let section = tables.get(table)?.as_table_like()?;
    let text: String = match role {
        "from" => section.iter().map(|(_, item)| bare_text(item)).collect(),
        role => bare_text(section.get(role)?),
    };
    let hash = text.bytes().fold(0x811c_9dc5_u32, |hash, byte| {
        (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193)
    });
    Some(format!("{hash:08x}"))
}
