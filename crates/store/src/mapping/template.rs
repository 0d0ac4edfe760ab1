//! A question is written once, and filled in for the tables of each database. `queries/README.md` explains the places.

use std::collections::BTreeMap;

use strum::VariantArray as _;

use super::relation::{Bound, UNFINISHED};
use super::{Mapping, Relation};
use crate::library;
use crate::profile::Installed;
use crate::statement::Checked;
use triage::case::OrderPaid;

pub(super) type Relations<'m> = BTreeMap<Relation, Bound<'m>>;

/// The tables that a question is filled in for.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Tables<'m> {
    Reference,
    Mapped(&'m Mapping, &'m Relations<'m>),
}

impl Tables<'_> {
    /// Returns the statement of a file below `queries/`, or what these tables lack for it.
    pub(crate) fn fill(self, file: &str, installed: Installed) -> Result<Checked, String> {
        let text = library::with_parts(file).ok_or_else(|| format!("{file} is missing"))?;
        let roles = text
            .lines()
            .find_map(|line| line.strip_prefix("-- roles: "));
        roles
            .iter()
            .flat_map(|roles| roles.split(", "))
            .try_for_each(|role| self.has(role))?;
        let holds = |role: &str| match role {
            "installed" => installed != Installed::No,
            "reports" => installed == Installed::Yes,
            _ => self.has(role).is_ok(),
        };
        let kept = kept_lines(&text, holds);
        let mut places = kept.split('{');
        let mut own = places.next().unwrap_or_default().to_owned();
        for after in places {
            let known = after
                .split_once('}')
                .and_then(|(place, rest)| Some(self.expression(place)? + rest));
            own.push_str(&known.unwrap_or_else(|| format!("{{{after}")));
        }
        let entries = if roles == Some("reference") {
            Vec::new()
        } else {
            self.entries(&mut own)
        };
        Ok(Checked::written(
            file,
            with_entries(&entries, own.trim_end()),
            &own,
        ))
    }

    /// A sentence when a relation, or a role such as `payments.order_id`, has no column.
    pub(super) fn has(self, wanted: &str) -> Result<(), String> {
        if let Some((one, other)) = wanted.split_once(" or ") {
            return self.has(one).or_else(|_| self.has(other));
        }
        let (mapping, relations) = match (self, wanted) {
            (Self::Reference, "mapped") => return Err("these are the reference tables".to_owned()),
            (Self::Reference, _) | (_, "mapped") => return Ok(()),
            (_, "reference") => {
                return Err("it needs what only the reference tables have".to_owned());
            }
            (Self::Mapped(mapping, relations), _) => (mapping, relations),
        };
        let (relation, role) = wanted.split_once('.').unwrap_or((wanted, ""));
        let Some(Bound { table, .. }) = relation
            .parse()
            .ok()
            .and_then(|known| relations.get(&known))
        else {
            return Err(match relation {
                "idempotency_keys" if mapping.key_is_on_payment() => {
                    "the payment carries its own idempotency key".to_owned()
                }
                other => format!("no table of {} is mapped", other.replace('_', " ")),
            });
        };
        if role == "once" {
            let several = mapping.order_paid() == OrderPaid::Several;
            return if several {
                Err("an order may be paid several times here".to_owned())
            } else {
                Ok(())
            };
        }
        let any_of = if role == "unfinished" {
            UNFINISHED
        } else {
            &[role]
        };
        if role.is_empty() || any_of.iter().any(|role| table.source(role).is_some()) {
            return Ok(());
        }
        let role = any_of.join(", ");
        Err(format!(
            "{} has nothing mapped for {role} in [schemas.{}.tables.{relation}]",
            table.from, mapping.name
        ))
    }

    /// The entries of the WITH list for the relations that a question names. Each gets a name that no table has: it would
    /// hide that table from a mapping's own SQL.
    fn entries(self, question: &mut String) -> Vec<String> {
        let mut entries = Vec::new();
        for (prefix, relation) in Relation::VARIANTS
            .iter()
            .flat_map(|one| [("", one), ("linked_", one)])
        {
            let (name, length) = (format!("{prefix}{}", relation.word()), question.len());
            for word in ["FROM", "JOIN"] {
                *question = question.replace(
                    &format!("{word} {name} "),
                    &format!("{word} unstuck_{name} "),
                );
            }
            let select = match self {
                _ if question.len() == length => continue,
                Self::Reference => {
                    library::text(&format!("reference/relations/{}.sql", relation.word()))
                        .map(|text| kept_lines(text, |_| true))
                }
                Self::Mapped(_, relations) => relations
                    .get(relation)
                    .filter(|_| prefix.is_empty())
                    .map(Bound::select),
            };
            let select = select.unwrap_or_else(|| Bound::empty(*relation).select());
            entries.push(format!("unstuck_{name} AS NOT MATERIALIZED ({select})"));
        }
        entries
    }

    /// What stands for a place; `None` for braces that belong to the SQL.
    fn expression(self, place: &str) -> Option<String> {
        let (value, rest) = place.split_once(' ')?;
        let (how, role) = rest.rsplit_once(' ')?;
        let (relation, role) = role.split_once('.')?;
        let plain = Bound::empty(relation.parse().ok()?);
        let bound = if let Self::Mapped(_, relations) = self {
            relations.get(&plain.relation)
        } else {
            None
        };
        let typed = |value: &str, role: &str| bound.unwrap_or(&plain).parameter(value, role);
        // Each column is compared alone, so that its index is used.
        let within = |role| {
            format!(
                "p.{role}_raw > {} AND p.{role}_raw <= {}",
                typed("$1", role),
                typed("$2", role)
            )
        };
        match (how, self) {
            ("as", _) => Some(typed(value, role)),
            ("seconds before", _) => Some(typed(
                &format!("(now() - interval '1 second' * {value}::bigint)"),
                role,
            )),
            ("touched", Self::Reference) => Some(within(role)),
            ("touched", Self::Mapped(..)) => {
                Some(format!("({} OR {})", within("created_at"), within(role)))
            }
            _ => None,
        }
    }
}

/// The statement with more entries at the head of its WITH list.
pub(crate) fn with_entries(entries: &[String], sql: &str) -> String {
    match (entries.join(",\n"), sql.strip_prefix("WITH")) {
        (none, _) if none.is_empty() => sql.to_owned(),
        (entries, Some(rest)) => format!("WITH {entries},\n{}", rest.trim_start()),
        (entries, None) => format!("WITH {entries}\n{sql}"),
    }
}

/// The text without comments, and with those sides of `-- if`, `-- else` and `-- end` that hold.
fn kept_lines(text: &str, holds: impl Fn(&str) -> bool) -> String {
    let (mut open, mut kept) = (Vec::<bool>::new(), String::with_capacity(text.len()));
    for line in text.lines() {
        match (
            line.trim().strip_prefix("--").map(str::trim),
            open.as_mut_slice(),
        ) {
            (Some("end"), _) => drop(open.pop()),
            (Some("else"), [.., last]) => *last = !*last,
            (Some(comment), _) => open.extend(
                comment
                    .strip_prefix("if ")
                    .map(|all| all.split(", ").all(&holds)),
            ),
            (None, open) if open.contains(&false) => {}
            (None, _) => kept.extend([line, "\n"]),
        }
    }
    kept
}
