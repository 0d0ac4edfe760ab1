//! Writes the proposed tables. A file that has a mapping gets only a person's answers and what follows from them.

use std::collections::BTreeMap;

use toml_edit::{Array, InlineTable, Item, Table, TableLike, value};

use super::{
    ProposedConfigSections, append_comments, commented, get_or_create_section, is_same_table,
    table_mapping_to_toml, table_mappings_to_write,
};
use crate::ask::file::SHOWN_BY_CHARGES;
use crate::{Basis, OpenTable, ProposedTableMapping};

pub(super) struct Sections<'a> {
    addition: &'a ProposedConfigSections<'a>,
    /// Whether the file had no mapping.
    pub is_new: bool,
    /// Whether the proposal describes the payments and the records of the file.
    has_same_tables: bool,
    /// Whether the file may get what the charges show about its rows.
    pub takes_links: bool,
    not_confirmed: Vec<String>,
}

impl<'a> Sections<'a> {
    pub fn write(
        schema: &mut Table,
        addition: &'a ProposedConfigSections<'a>,
    ) -> Result<Self, String> {
        let not_confirmed = words(schema.get("not_confirmed"));
        // A changed mapping has to be installed again, so one that writes gets nothing that nobody asked for.
        let takes_links = !schema.contains_key("finish");
        let tables = get_or_create_section(schema, "tables")?;
        let is_new = !tables.contains_key("payments") && !tables.contains_key("idempotency_keys");

        let mut sections = Self {
            addition,
            is_new,
            has_same_tables: true,
            takes_links,
            not_confirmed,
        };
        sections.remove_declined(tables);
        for (name, relation) in table_mappings_to_write(addition.mapping) {
            let proposed = table_mapping_to_toml(name, relation, addition.mapping);
            let Some(existing) = tables.get_mut(name) else {
                if is_new || (sections.has_same_tables && sections.is_reopened(name, "from")) {
                    tables.insert(
                        name,
                        Item::Table(sections.new_section(name, relation, proposed)),
                    );
                }
                continue;
            };
            if !is_same_table(existing, &proposed) {
                sections.has_same_tables &= !["payments", "idempotency_keys"].contains(&name);
            } else if let Some(section) = existing.as_table_like_mut() {
                sections.add_answers(section, name, relation, &proposed);
            }
        }
        set_list(schema, "not_confirmed", &sections.not_confirmed);
        set_open_tables(schema, &addition.mapping.open_tables);
        sections.takes_links &= sections.has_same_tables;
        Ok(sections)
    }

    fn is_reopened(&self, name: &str, role: &str) -> bool {
        self.addition
            .mapping
            .reopened
            .contains(&format!("{name}.{role}"))
    }

    fn remove_declined(&mut self, tables: &mut Table) {
        for declined in self.addition.declined {
            let (name, role) = declined.split_once('.').unwrap_or_default();
            if role == "from" {
                tables.remove(name);
                self.not_confirmed
                    .retain(|listed| listed.split('.').next() != Some(name));
            } else if let Some(section) = tables.get_mut(name).and_then(Item::as_table_like_mut) {
                section.remove(role);
                self.not_confirmed.retain(|listed| listed != declined);
            }
        }
    }

    fn new_section(
        &mut self,
        name: &str,
        relation: &ProposedTableMapping,
        mut section: Table,
    ) -> Table {
        let proposal = self.addition.mapping;
        section.retain(|role, _| !self.addition.declined.contains(&format!("{name}.{role}")));
        for (role, _) in &section {
            self.note(format!("{name}.{role}"), basis_of(relation, role));
        }
        let mut comments = commented::commented_provider_key_lines(name, proposal);
        if !(name == "idempotency_keys" && proposal.is_idempotency_key_on_payment_row()) {
            comments.insert_str(0, &commented::missing_role_lines(name, relation));
        }
        append_comments(&mut section, &comments);
        section
    }

    fn add_answers(
        &mut self,
        section: &mut dyn TableLike,
        name: &str,
        relation: &ProposedTableMapping,
        proposed: &Table,
    ) {
        for (role, item) in proposed {
            let (full_name, basis) = (format!("{name}.{role}"), basis_of(relation, role));
            let Some(existing) = section.get_mut(role) else {
                let is_shown =
                    self.takes_links && basis == Basis::Proven && SHOWN_BY_CHARGES.contains(&role);
                if basis == Basis::Answered || is_shown || self.is_reopened(name, role) {
                    section.insert(role, item.clone());
                    self.note(full_name, basis);
                }
                continue;
            };
            let (old, new) = (words(Some(existing)), words(Some(item)));
            let has_more_words = !old.is_empty()
                && new.len() > old.len()
                && old.iter().all(|word| new.contains(word));
            if basis == Basis::Answered
                && (has_more_words || self.not_confirmed.contains(&full_name))
            {
                replace_value(existing, item);
            }
            if basis != Basis::Guess {
                self.note(full_name, basis);
            }
        }
    }

    fn note(&mut self, role: String, basis: Basis) {
        self.not_confirmed.retain(|listed| *listed != role);
        if basis == Basis::Guess {
            self.not_confirmed.push(role);
        }
    }
}

fn basis_of(relation: &ProposedTableMapping, role: &str) -> Basis {
    relation.basis_of(role).unwrap_or(relation.basis)
}

fn words(item: Option<&Item>) -> Vec<String> {
    let list = item.and_then(Item::as_array).into_iter().flatten();
    list.filter_map(|word| word.as_str().map(str::to_owned))
        .collect()
}

/// Leaves the text of a list alone while it has these words.
fn set_list(schema: &mut Table, key: &str, list: &[String]) {
    if words(schema.get(key)) == list {
        return;
    }
    if list.is_empty() {
        schema.remove(key);
    } else {
        schema.insert(key, value(list.iter().collect::<Array>()));
    }
}

fn set_open_tables(schema: &mut Table, open: &[OpenTable]) {
    let mut by_relation: BTreeMap<&str, Array> = BTreeMap::new();
    for table in open {
        let names = by_relation.entry(table.relation.as_str()).or_default();
        names.push(&table.name);
    }
    if by_relation.is_empty() {
        schema.remove("undecided_tables");
    } else {
        schema.insert(
            "undecided_tables",
            value(InlineTable::from_iter(by_relation)),
        );
    }
}

/// Keeps the comments around the value.
pub(super) fn replace_value(existing: &mut Item, proposed: &Item) {
    if let Some((old, new)) = existing.as_value_mut().zip(proposed.as_value()) {
        let comments = old.decor().clone();
        old.clone_from(new);
        *old.decor_mut() = comments;
    }
}
