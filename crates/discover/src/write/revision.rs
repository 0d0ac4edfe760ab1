//! Merges the proposed tables into those of the file. It keeps answers and removals, and revises guesses.

use std::collections::BTreeSet;

use toml_edit::{Array, Item, Table, TableLike, value};

use super::offered::{Offered, bare_text};
use super::{
    FIELDS_INFERRED_FROM_PROVIDER, FIELDS_NEEDED_FOR_RESUME, ProposedConfigSections,
    append_comments, charge_links_fit_existing_mapping, get_or_create_section, is_same_table,
    table_mapping_to_toml, table_mappings_to_write,
};
use crate::write::commented;
use crate::{Basis, ProposedTableMapping};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    /// The file has no mapping yet.
    New,
    /// The file notes what `init` has offered, so anything else is news.
    Noted,
    /// A person or an earlier release wrote the mapping, so anything that it lacks may be left out on purpose.
    Foreign,
}

pub(super) struct Revision<'a> {
    addition: &'a ProposedConfigSections<'a>,
    pub origin: Origin,
    pub offered: Offered,
    not_confirmed: Vec<String>,
    /// The guesses that nobody has touched.
    guesses: BTreeSet<String>,
    /// A changed mapping has to be installed again, so one that writes gets nothing that nobody asked for.
    takes_news: bool,
    pub has_same_tables: bool,
    pub suggestions: String,
}

impl<'a> Revision<'a> {
    pub fn apply(
        schema: &mut Table,
        mut offered: Offered,
        addition: &'a ProposedConfigSections<'a>,
    ) -> Result<Self, String> {
        let listed: Vec<String> = match schema.get("not_confirmed") {
            Some(list) => list
                .as_array()
                .ok_or("not_confirmed must be a list")?
                .iter()
                .filter_map(|role| role.as_str().map(str::to_owned))
                .collect(),
            None => Vec::new(),
        };
        let tables = get_or_create_section(schema, "tables")?;
        let origin = if !tables.contains_key("payments") && !tables.contains_key("idempotency_keys")
        {
            offered = Offered::default();
            Origin::New
        } else if offered.is_empty() {
            Origin::Foreign
        } else {
            Origin::Noted
        };
        let untouched = listed.iter().filter(|role| {
            schema
                .get("tables")
                .is_some_and(|tables| offered.is_untouched_guess(role, tables))
        });
        let mut revision = Self {
            addition,
            origin,
            guesses: untouched.cloned().collect(),
            offered,
            not_confirmed: listed.clone(),
            takes_news: origin == Origin::New
                || (origin == Origin::Noted && !schema.contains_key("finish")),
            has_same_tables: true,
            suggestions: String::new(),
        };
        revision.merge_tables(get_or_create_section(schema, "tables")?);
        revision.note_result(schema, &listed);
        Ok(revision)
    }

    fn merge_tables(&mut self, tables: &mut Table) {
        self.withdraw_guesses(tables);
        let proposal = self.addition.mapping;
        for (name, relation) in table_mappings_to_write(proposal) {
            let proposed = table_mapping_to_toml(name, relation, proposal);
            let links_fit = charge_links_fit_existing_mapping(tables, proposal);
            let Some(existing) = tables.get_mut(name) else {
                if self.may_add_table(tables, name, relation) {
                    tables.insert(
                        name,
                        Item::Table(self.new_section(name, relation, proposed)),
                    );
                }
                continue;
            };
            if !is_same_table(existing, &proposed) {
                self.has_same_tables &= ["orders", "refunds"].contains(&name);
            } else if let Some(section) = existing.as_table_like_mut() {
                let addable = if links_fit {
                    FIELDS_INFERRED_FROM_PROVIDER
                } else {
                    &[]
                };
                self.revise_section(section, name, relation, &proposed, addable);
            }
        }
    }

    /// Removes the guesses that are no longer proposed. Without the provider this run may just know less.
    fn withdraw_guesses(&mut self, tables: &mut Table) {
        let ProposedConfigSections {
            mapping, declined, ..
        } = *self.addition;
        for guess in self.guesses.clone() {
            let (name, role) = guess.split_once('.').unwrap_or_default();
            let relation = table_mappings_to_write(mapping)
                .find(|(known, _)| *known == name)
                .map(|(_, relation)| relation);
            let is_answered = declined.contains(&guess)
                || (role == "from"
                    && relation.is_some_and(|relation| relation.basis == Basis::Answered));
            let Some(section) = tables.get_mut(name) else {
                continue;
            };
            if !self.addition.is_checked_with_provider && !is_answered {
                continue;
            }
            let proposed = relation
                .map(|relation| table_mapping_to_toml(name, relation, mapping))
                .unwrap_or_default();
            let is_same = is_same_table(section, &proposed);
            if role == "from" && !is_same {
                tables.remove(name);
                let start = format!("{name}.");
                for role in self
                    .offered
                    .roles()
                    .filter(|role| role.starts_with(&start))
                    .cloned()
                    .collect::<Vec<_>>()
                {
                    self.forget(&role);
                }
            } else if is_same
                && !proposed.contains_key(role)
                && let Some(section) = section.as_table_like_mut()
            {
                section.remove(role);
                self.forget(&guess);
            }
        }
    }

    fn may_add_table(&self, tables: &Table, name: &str, relation: &ProposedTableMapping) -> bool {
        if self.was_removed(&format!("{name}.from")) || !self.has_same_tables {
            return false;
        }
        // The other tables name the payments by the ids that the proposal has for them.
        let proposal = self.addition.mapping;
        let has_other_ids = tables
            .get("payments")
            .zip(proposal.payments.as_ref())
            .is_some_and(|(existing, payments)| {
                let proposed = table_mapping_to_toml("payments", payments, proposal);
                ["id", "order_id"].iter().any(|role| {
                    existing.get(role).map(bare_text) != proposed.get(role).map(bare_text)
                })
            });
        !has_other_ids
            && (self.takes_news || name == "payments" || relation.basis == Basis::Answered)
    }

    fn new_section(
        &mut self,
        name: &str,
        relation: &ProposedTableMapping,
        mut section: Table,
    ) -> Table {
        let proposal = self.addition.mapping;
        // The link names roles of the other table, which a person may have mapped differently.
        if self.origin == Origin::Foreign {
            section.remove("record");
        }
        section.retain(|role, _| !self.addition.declined.contains(&format!("{name}.{role}")));
        for (role, _) in &section {
            self.record(format!("{name}.{role}"), basis_of(relation, role));
        }
        let mut comments = commented::commented_provider_key_lines(name, proposal);
        if !(name == "idempotency_keys" && proposal.is_idempotency_key_on_payment_row()) {
            comments.insert_str(0, &commented::missing_role_lines(name, relation));
        }
        append_comments(&mut section, &comments);
        section
    }

    fn revise_section(
        &mut self,
        section: &mut dyn TableLike,
        name: &str,
        relation: &ProposedTableMapping,
        proposed: &Table,
        addable: &[&str],
    ) {
        let mut suggested = Vec::new();
        for (role, item) in proposed {
            let (full_name, basis) = (format!("{name}.{role}"), basis_of(relation, role));
            let Some(existing) = section.get_mut(role) else {
                if self.was_removed(&full_name) {
                    continue;
                }
                let is_news = self.takes_news && !FIELDS_INFERRED_FROM_PROVIDER.contains(&role);
                if is_news || basis == Basis::Answered || addable.contains(&role) {
                    section.insert(role, item.clone());
                    self.record(full_name, basis);
                } else if FIELDS_NEEDED_FOR_RESUME.contains(&role) {
                    suggested.push(format!("{role} = {item}\n"));
                }
                continue;
            };
            let is_listed = self.not_confirmed.contains(&full_name);
            let is_revised = if self.guesses.contains(&full_name) {
                basis != Basis::Guess || self.addition.is_checked_with_provider
            } else {
                basis == Basis::Answered && (is_listed || has_more_words(item, existing))
            };
            if is_revised {
                replace_value(existing, item);
                self.record(full_name, basis);
            } else if is_listed && basis == Basis::Proven && bare_text(existing) != bare_text(item)
            {
                suggested.push(format!("{role} = {item}\n"));
            }
        }
        remove_named_statuses(section);
        if !suggested.is_empty() {
            let heading = format!("\n[schemas.{}.tables.{name}]\n", self.addition.schema);
            self.suggestions.extend([heading, suggested.concat()]);
        }
    }

    fn was_removed(&self, role: &str) -> bool {
        self.offered.contains(role) || self.addition.declined.contains(role)
    }

    fn record(&mut self, role: String, basis: Basis) {
        if basis == Basis::Guess {
            if !self.not_confirmed.contains(&role) {
                self.not_confirmed.push(role.clone());
            }
            self.guesses.insert(role);
        } else {
            self.forget(&role);
            self.offered.note(role);
        }
    }

    fn forget(&mut self, role: &str) {
        self.not_confirmed.retain(|listed| listed != role);
        self.guesses.remove(role);
        self.offered.forget(role);
    }

    fn note_result(&mut self, schema: &mut Table, listed_before: &[String]) {
        for role in self.addition.declined {
            if !self.offered.contains(role) {
                self.offered.note(role.clone());
            }
        }
        if let Some(tables) = schema.get("tables") {
            for role in &self.guesses {
                self.offered.note_guess(role.clone(), tables);
            }
        }
        if self.not_confirmed == listed_before {
            return;
        }
        if self.not_confirmed.is_empty() {
            schema.remove("not_confirmed");
        } else {
            schema.insert(
                "not_confirmed",
                value(self.not_confirmed.iter().collect::<Array>()),
            );
        }
    }
}

fn basis_of(relation: &ProposedTableMapping, role: &str) -> Basis {
    relation
        .field_mapping_for_role(role)
        .map_or(relation.basis, |entry| entry.basis)
}

fn words(item: &Item) -> BTreeSet<String> {
    item.as_array()
        .into_iter()
        .flatten()
        .filter_map(|word| word.as_str().map(str::to_owned))
        .collect()
}

fn has_more_words(proposed: &Item, existing: &Item) -> bool {
    let (more, fewer) = (words(proposed), words(existing));
    existing.is_array() && more != fewer && more.is_superset(&fewer)
}

/// Keeps the comments around the value.
pub(super) fn replace_value(existing: &mut Item, proposed: &Item) {
    if let Some((old, new)) = existing.as_value_mut().zip(proposed.as_value()) {
        let comments = old.decor().clone();
        old.clone_from(new);
        *old.decor_mut() = comments;
    }
}

/// Takes the statuses that have been given a state out of `not_named`.
fn remove_named_statuses(section: &mut dyn TableLike) {
    let named: BTreeSet<String> = section
        .iter()
        .filter(|(role, _)| *role != "not_named")
        .flat_map(|(_, item)| words(item))
        .collect();
    let Some(list) = section.get_mut("not_named").and_then(Item::as_array_mut) else {
        return;
    };
    list.retain(|word| word.as_str().is_none_or(|word| !named.contains(word)));
    if list.is_empty() {
        section.remove("not_named");
    }
}
