//! Schema `unstuck` for a mapped schema: the parts that name no table of a service, and functions made from the mapping.
//!
//! What reads the service's tables is one checked SELECT each. Nothing here can write them.

use std::fmt::Write as _;

use super::profile::relations;
use super::relation::quoted;
use super::template::Tables;
use super::vet::vetted;
use super::{Mapping, SAME_ROW};
use crate::install::Script;
use crate::library;
use crate::options::StoreOptions;
use crate::profile::Installed;
use crate::reading::{Given, Plans, Reading};
use guard::store_error::StoreError;

/// The files of `queries/install/mapped`, with what their functions take and give.
const FUNCTIONS: &[(&str, &str, &str)] = &[
    ("service_version", "text, text", "text"),
    ("service_target", "text, text, text", "unstuck.target"),
    ("service_read_back", "text, text, text", "jsonb"),
    ("service_ref_owner", "text, text", "text"),
    ("service_order_paid_by", "text, text", "text"),
    ("service_once", "text", "text"),
    ("service_other_owner", "text, text, text, text", "text"),
];

/// As the console reads: a version is a hash over the row as text.
const AS_READ: &str = "SET search_path = pg_catalog, pg_temp SET timezone = 'UTC' SET datestyle = 'ISO, MDY' \
    SET intervalstyle = 'postgres' SET extra_float_digits = 1 SET bytea_output = 'hex'";

/// How many minor units a whole one has: currencies with none, and with three decimals. All others have two.
const MINOR_UNITS: &str = "CASE WHEN upper(p.currency) IN ('BIF', 'CLP', 'DJF', 'GNF', 'ISK', 'JPY', 'KMF', 'KRW', 'PYG', 'RWF', 'UGX', 'UYI', 'VND', \
    'VUV', 'XAF', 'XOF', 'XPF') THEN 1 WHEN upper(p.currency) IN ('BHD', 'IQD', 'JOD', 'KWD', 'LYD', 'OMR', 'TND') THEN 1000 ELSE 100 END";

const WHOLE: &str = "SELECT n.nspname::text AS schema, c.relname::text AS name FROM pg_catalog.pg_class c \
    JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = pg_catalog.to_regclass($1)";

/// The install script of a mapping. Its tables are looked at, nothing is changed.
///
/// # Errors
/// No connection, a table or column that is not there, or a mapped SELECT, on which no right can be given.
pub async fn script(mapping: &Mapping, options: &StoreOptions) -> Result<Script, StoreError> {
    let work = async |reading: &mut Reading| {
        let (grants, bodies) = bodies(mapping, reading).await?;
        let mut functions = format!(
            "\n-- Made from {} [schemas.{}].\n\n",
            mapping.file, mapping.name
        );
        for ((name, takes, gives), (_, body)) in FUNCTIONS.iter().zip(bodies) {
            let head =
                format!("CREATE OR REPLACE FUNCTION unstuck.{name}({takes}) RETURNS {gives}");
            writeln!(
                functions,
                "{head}\nLANGUAGE sql STABLE SECURITY DEFINER {AS_READ}\nAS $body${body}$body$;\n"
            )
            .ok();
        }
        let before = library::install(&["roles", "log", "evidence", "actions"]);
        Ok(Script {
            text: [
                before,
                grants,
                functions,
                library::install(&["decisions", "rights"]),
            ]
            .join("\n"),
        })
    };
    look(options, work).await
}

/// The rights of a script whose functions read none of the mapped tables.
pub(crate) async fn grants_to_readers(
    mapping: &Mapping,
    options: &StoreOptions,
) -> Result<String, StoreError> {
    look(options, async |reading| {
        Ok(named_whole(mapping, "unstuck_reader", reading).await?.1)
    })
    .await
}

async fn look<T>(
    options: &StoreOptions,
    work: impl AsyncFnOnce(&mut Reading) -> Result<T, StoreError>,
) -> Result<T, StoreError> {
    let mut line = Reading::open(options, Plans::AsNeeded).await?;
    let seen = line
        .read(options, options.read_within, "install", work)
        .await;
    line.close().await;
    seen
}

/// The mapping with its tables' whole names: the functions have a search path of their own. With the grants for `readers`.
async fn named_whole(
    mapping: &Mapping,
    readers: &str,
    reading: &mut Reading,
) -> Result<(Mapping, String), StoreError> {
    let mut whole = mapping.clone();
    let mut grants = "-- The service's tables: read, and nothing else.\n\n".to_owned();
    for (relation, table) in &mut whole.tables {
        if table.from == SAME_ROW || (relation.is_only_watched() && table.is_select()) {
            continue;
        }
        let wrong = |why: &str| StoreError::CannotAnswer {
            why: format!("{}:{}: {} {why}", mapping.file, table.line, table.from),
        };
        if table.is_select() {
            return Err(wrong(
                "is a SELECT, on which no right can be given. Make a view of it and name the view",
            ));
        }
        let found: Option<(String, String)> = reading
            .own(WHOLE, &[Given::Text(table.from.clone())])
            .await?
            .pop();
        let (schema, name) =
            found.ok_or_else(|| wrong("is not there, or this login may not see it"))?;
        let (schema, name) = (
            quoted(&schema),
            format!("{}.{}", quoted(&schema), quoted(&name)),
        );
        let roles = if relation.is_only_watched() {
            "unstuck_reader"
        } else {
            readers
        };
        writeln!(
            grants,
            "GRANT USAGE ON SCHEMA {schema} TO {roles};\nGRANT SELECT ON {name} TO {roles};"
        )
        .ok();
        table.from = name;
    }
    Ok((whole, grants))
}

/// The text of every function that reads the service's tables, by its name.
type Bodies = Vec<(&'static str, String)>;

/// The grants and the functions. What the mapping has no column for gives NULL.
pub(crate) async fn bodies(
    mapping: &Mapping,
    reading: &mut Reading,
) -> Result<(String, Bodies), StoreError> {
    let (whole, grants) = named_whole(
        &vetted(mapping, reading).await?,
        "unstuck_books, unstuck_reader",
        reading,
    )
    .await?;
    let relations = relations(&whole, reading).await?;
    let mut all = Vec::new();
    for (name, _, gives) in FUNCTIONS {
        let select = Tables::Mapped(&whole, &relations)
            .fill(&format!("install/mapped/{name}.sql"), Installed::Yes);
        let body = select.map_or_else(
            |_| format!("SELECT NULL::{gives}"),
            |select| select.sql().replace("{minor units}", MINOR_UNITS),
        );
        if body.contains("$body$") {
            return Err(StoreError::CannotAnswer {
                why: format!("{}: $body$ may not stand in it", mapping.file),
            });
        }
        all.push((*name, format!("\n{}\n{}\n", mapping.mark(), body.trim())));
    }
    Ok((grants, all))
}

#[cfg(test)]
mod tests {
    use payments::money::Currency;

    #[test]
    fn the_currencies_with_other_decimals_are_all_named() {
        let named = |code: &str| {
            super::MINOR_UNITS
                .split_once("1000")
                .is_some_and(|(few, _)| few.contains(code))
        };
        for (code, exponent) in [
            ("JPY", 0),
            ("KRW", 0),
            ("EUR", 2),
            ("USD", 2),
            ("IDR", 2),
            ("KWD", 3),
            ("TND", 3),
        ] {
            assert_eq!(Currency::new(code).exponent(), Some(exponent), "{code}");
            assert_eq!(named(code), exponent != 2, "{code}");
        }
    }
}
