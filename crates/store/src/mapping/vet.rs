//! A mapping's own texts before they become part of a question: each passes the gate, and no function in them may change
//! anything.

use super::{Mapping, SAME_ROW, Source};
use crate::gate::{self, Call, Form, Place};
use crate::reading::{Given, Reading};
use guard::store_error::StoreError;

/// The first of the functions `$2`, in the schemas `$1` or on the search path, that the server calls volatile.
const VOLATILE: &str = "SELECT c.nth - 1 AS nth \
    FROM unnest($1::text[], $2::text[]) WITH ORDINALITY AS c (schema, name, nth) \
    WHERE EXISTS (SELECT 1 FROM pg_catalog.pg_proc f JOIN pg_catalog.pg_namespace n ON n.oid = f.pronamespace \
        WHERE f.proname = c.name AND f.provolatile = 'v' \
        AND CASE WHEN c.schema = '' THEN pg_catalog.pg_function_is_visible(f.oid) ELSE n.nspname = c.schema END) \
    ORDER BY c.nth LIMIT 1";

/// The mapping with its texts as they may be sent.
///
/// # Errors
/// One is refused: with the line of the configuration, the place in the text, and what to write instead.
pub(super) async fn vetted(
    mapping: &Mapping,
    reading: &mut Reading,
) -> Result<Mapping, StoreError> {
    let mut vetted = mapping.clone();
    let mut calls: Vec<(Call, String)> = Vec::new();
    for (relation, table) in &mut vetted.tables {
        let form = if table.is_select() {
            Form::Select
        } else {
            Form::Table
        };
        let from = (table.from != SAME_ROW).then_some((form, "from", table.line, &mut table.from));
        let conditions =
            table
                .roles
                .iter_mut()
                .filter_map(|(role, placed)| match &mut placed.source {
                    Source::Where(condition) => {
                        Some((Form::Condition, role.as_str(), placed.line, condition))
                    }
                    Source::One(_) | Source::Many(_) | Source::Value(_) => None,
                });
        for (form, role, line, text) in from.into_iter().chain(conditions) {
            let section = format!("[schemas.{}.tables.{}]", mapping.name, relation.word());
            let place = format!("{}:{line}: {role} in {section}", mapping.file);
            let passed = gate::read(form, text)
                .map_err(|refused| wrong(&place, refused.at, &refused.why))?;
            *text = passed.text;
            calls.extend(passed.calls.into_iter().map(|call| (call, place.clone())));
        }
    }
    no_volatile(&calls, reading).await?;
    Ok(vetted)
}

async fn no_volatile(calls: &[(Call, String)], reading: &mut Reading) -> Result<(), StoreError> {
    if calls.is_empty() {
        return Ok(());
    }
    let schemas = Given::Texts(
        calls
            .iter()
            .map(|(call, _)| call.schema.clone().unwrap_or_default())
            .collect(),
    );
    let names = Given::Texts(calls.iter().map(|(call, _)| call.name.clone()).collect());
    let nth: Option<usize> = reading.own(VOLATILE, &[schemas, names]).await?.pop();
    let Some((call, place)) = nth.and_then(|nth| calls.get(nth)) else {
        return Ok(());
    };
    let why = format!(
        "{} may change something: PostgreSQL calls it volatile. Write one that is not, such as now()",
        call.name
    );
    Err(wrong(place, call.at, &why))
}

fn wrong(place: &str, at: Place, why: &str) -> StoreError {
    StoreError::CannotAnswer {
        why: format!(
            "{place}, line {}, column {} of it: {why}",
            at.line, at.column
        ),
    }
}
