//! What can be asked through a mapping: its tables are looked at once, and every question is written for them.

use super::relation::{Bound, Types, quoted, source};
use super::template::{Relations, Tables};
use super::vet::vetted;
use super::{Kind, Mapping, Relation, SAME_ROW, Source, Table};
use crate::calls;
use crate::profile::{Installed, Profile, Proof};
use crate::reading::{Given, Reading};
use crate::statement::Checked;
use guard::snapshot::Signal;
use guard::store_error::StoreError;

/// Which roles a signal counts.
const SIGNALS: &[(Signal, &str)] = &[
    (Signal::Stuck, "idempotency_keys.in_progress"),
    (Signal::Unknown, "payments.unfinished"),
    (Signal::Outbox, "outbox"),
    (Signal::Webhooks, "webhook_events"),
];

/// The columns of a table, for the sentence about one that is not there.
const COLUMNS: &str = "SELECT a.attname::text AS name FROM pg_catalog.pg_attribute a \
    WHERE a.attrelid = pg_catalog.to_regclass($1) AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum";

/// Reads the mapped tables' columns and writes every question for them.
///
/// # Errors
/// A table or column that is not there, with the line of the configuration that names it.
pub(crate) async fn read(
    mapping: &Mapping,
    installed: Installed,
    reading: &mut Reading,
) -> Result<Profile, StoreError> {
    let vetted = vetted(mapping, reading).await?;
    let relations = relations(&vetted, reading).await?;
    Ok(write(&vetted, &relations, installed))
}

/// The mapped tables with the types of their columns.
pub(super) async fn relations<'m>(
    mapping: &'m Mapping,
    reading: &mut Reading,
) -> Result<Relations<'m>, StoreError> {
    let mut relations = Relations::new();
    for (relation, table) in mapping
        .tables
        .iter()
        .filter(|(_, table)| table.from != SAME_ROW)
    {
        let types = types(mapping, *relation, table, reading).await?;
        relations.insert(*relation, Bound::new(mapping, *relation, table, types));
    }
    Ok(relations)
}

/// Writes questions and rules; one that cannot be asked here has a sentence that says why.
fn write(mapping: &Mapping, relations: &Relations<'_>, installed: Installed) -> Profile {
    let mapped = Tables::Mapped(mapping, relations);
    let mut profile = Profile::new(mapped, installed);
    profile.signals_off.extend(
        SIGNALS
            .iter()
            .filter_map(|(signal, role)| Some((*signal, mapped.has(role).err()?))),
    );
    profile.signals_off.insert(
        Signal::Pending,
        "open payments are counted under Unknown".to_owned(),
    );
    for file in &mut profile.rules {
        file.proof = mapping
            .tables
            .get(&Relation::Payments)
            .and_then(|table| proof(&file.rule.id, table));
    }
    let tables = mapping
        .tables
        .values()
        .filter(|table| table.from != SAME_ROW && !table.is_select());
    profile.tables = tables.map(|table| table.from.clone()).collect();
    Profile {
        name: mapping.name.clone(),
        order_paid: mapping.order_paid(),
        calls_off: Some(calls::MAPPED),
        ..profile
    }
}

/// The unique index that would prove a rule, in the table's own names.
fn proof(rule: &str, table: &Table) -> Option<Proof> {
    let words = |role| table.source(role).map_or(&[][..], Source::words);
    let (columns, only) = match (rule, words("status"), words("succeeded")) {
        ("I1", [status], [paid]) => (words("order_id"), format!("{status} = '{paid}'")),
        ("I1", _, _) => (words("order_id"), String::new()),
        ("I4", _, _) => (
            words("provider_ref"),
            format!("{} IS NOT NULL", words("provider_ref").first()?),
        ),
        _ => return None,
    };
    (!table.is_select()).then(|| Proof {
        table: table.from.clone(),
        columns: columns.to_vec(),
        only,
    })
}

/// Asks the server for the types of the columns that a mapping names. An error names the first that it does not take.
async fn types(
    mapping: &Mapping,
    relation: Relation,
    table: &Table,
    reading: &mut Reading,
) -> Result<Types, StoreError> {
    let mut named = columns(relation, table);
    if relation == Relation::Payments && mapping.key_is_on_payment() {
        let keys = mapping.tables.get(&Relation::IdempotencyKeys);
        named.extend(
            keys.into_iter()
                .flat_map(|keys| columns(Relation::IdempotencyKeys, keys)),
        );
    }
    // A SELECT that is only prepared.
    let probe = |line: usize, expressions: &str| {
        Checked::written(
            &format!("{}:{line}", mapping.file),
            format!("SELECT {expressions} FROM {}", source(table)),
            "",
        )
    };
    let all: Vec<&str> = named
        .iter()
        .map(|(_, _, expression)| expression.as_str())
        .collect();
    let wrong = |line: usize, what: String| StoreError::CannotAnswer {
        why: format!(
            "{}:{line}: {what}. Put it right, or run: unstuck init",
            mapping.file
        ),
    };
    let why = match reading.describe(&probe(table.line, &all.join(", "))).await {
        Ok(types) if let Some((line, what)) = wrong_type(relation, table, &types) => {
            return Err(wrong(line, what));
        }
        Err(why @ StoreError::Database { .. }) => why,
        described => return described,
    };
    let from = &table.from;
    if reading.describe(&probe(table.line, "true")).await.is_err() {
        return Err(wrong(
            table.line,
            format!("there is no table {from}, or this login may not see it"),
        ));
    }
    for (line, role, expression) in &named {
        if let Err(refused) = reading.describe(&probe(*line, expression)).await {
            let known: Vec<String> = reading
                .own(COLUMNS, &[Given::Text(from.clone())])
                .await
                .unwrap_or_default();
            let has = if known.is_empty() {
                refused.to_string()
            } else {
                format!("it has {}", known.join(", "))
            };
            let what = format!(
                "{} in [schemas.{}.tables.{}]",
                role,
                mapping.name,
                relation.word()
            );
            return Err(wrong(
                *line,
                format!("{what} does not fit {from}: {expression}; {has}"),
            ));
        }
    }
    Err(why)
}

/// The first column whose type its role cannot use: its line, and what to write.
fn wrong_type(relation: Relation, table: &Table, types: &Types) -> Option<(usize, String)> {
    relation.roles().iter().find_map(|(role, kind, _)| {
        let (needed, fitting, conversion): (_, &[&str], _) = match (relation, kind) {
            (_, Kind::Time) => (
                "a time",
                &["timestamptz", "timestamp", "date"],
                "to_timestamp(…)",
            ),
            (Relation::ApiRequests, Kind::Id) => (
                "a number",
                &["int2", "int4", "int8", "numeric"],
                "…::bigint",
            ),
            _ => return None,
        };
        let placed = table.roles.get(*role)?;
        let column = placed.source.words().first()?;
        let found = types
            .get(column)
            .filter(|found| !fitting.contains(&found.as_str()))?;
        let what = format!(
            "{role} needs {needed}, and {column} of {} is {found}",
            table.from
        );
        Some((
            placed.line,
            format!("{what}. Name another column, or a view that has {conversion}"),
        ))
    })
}

/// Every expression over the table's columns that a mapping has: its line, its role, and the SQL.
fn columns(relation: Relation, table: &Table) -> Vec<(usize, String, String)> {
    let mut all = Vec::new();
    for (role, kind, _) in relation.roles() {
        let Some(placed) = table.roles.get(*role) else {
            continue;
        };
        let of_column = |name: &String| {
            (
                placed.line,
                (*role).to_owned(),
                format!("t.{}", quoted(name)),
            )
        };
        match (&placed.source, kind) {
            (Source::Where(condition), _) => {
                all.push((
                    placed.line,
                    (*role).to_owned(),
                    format!("({condition}) IS TRUE AS {}", quoted(role)),
                ));
            }
            (_, Kind::State | Kind::Words | Kind::Setting(_) | Kind::Zone)
            | (Source::Value(_), _) => {}
            (Source::One(column), _) => all.push(of_column(column)),
            (Source::Many(columns), _) => all.extend(columns.iter().map(of_column)),
        }
    }
    all
}
