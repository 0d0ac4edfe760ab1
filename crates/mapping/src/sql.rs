//! Small pieces of SQL text: quoting, and converting a value to a column's type.

use std::sync::LazyLock;

use payments::money::Currency;

pub(super) fn quote_identifier(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

pub(super) fn quote_literal(text: &str) -> String {
    let doubled = text.replace('\'', "''");
    // A backslash means the same whatever the server's settings are only in this notation.
    if text.contains('\\') {
        format!("E'{}'", doubled.replace('\\', "\\\\"))
    } else {
        format!("'{doubled}'")
    }
}

/// Whether ids of this SQL type are compared without a cast. Ids of other types, such as an enum, are cast to text.
pub(super) fn is_comparable_id_type(type_name: &str) -> bool {
    is_text(type_name) || is_integer(type_name) || ["uuid", "numeric"].contains(&type_name)
}

pub(super) fn is_text(type_name: &str) -> bool {
    ["text", "varchar", "bpchar", "char"].contains(&type_name)
}

pub(super) fn is_integer(type_name: &str) -> bool {
    ["int2", "int4", "int8"].contains(&type_name)
}

/// The name of PostgreSQL's case-insensitive text type. Its operators are not on the installed functions' search path,
/// so such ids are compared in lower case.
pub(super) const CITEXT: &str = "citext";

/// The families of types between which a value needs a conversion.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SqlTypeFamily {
    Text,
    Integer,
    /// The numeric SQL types whose values may have a fractional part.
    Number,
    Time,
    Boolean,
    Json,
    Bytes,
    Other,
}

impl SqlTypeFamily {
    pub(super) fn from_type_name(type_name: &str) -> Self {
        match type_name {
            text if is_text(text) || text == CITEXT => Self::Text,
            integer if is_integer(integer) => Self::Integer,
            "numeric" | "float4" | "float8" => Self::Number,
            "timestamptz" | "timestamp" | "date" => Self::Time,
            "bool" => Self::Boolean,
            "json" | "jsonb" => Self::Json,
            "bytea" => Self::Bytes,
            _ => Self::Other,
        }
    }
}

/// Returns SQL that converts the id `value` so that it can be compared with a column of type `type_name`.
pub(super) fn cast_id_for_comparison(type_name: &str, value: &str) -> String {
    if type_name == CITEXT {
        format!("lower({value}::text)")
    } else {
        cast_id_to_type(type_name, value)
    }
}

/// Returns SQL that casts an id to a column's type, so that the column's index is used. A text that does not fit the
/// type becomes NULL.
pub(super) fn cast_id_to_type(type_name: &str, value: &str) -> String {
    let when = |fits: &str, cast: &str| {
        let case = format!("CASE WHEN {value}::text ~ '{fits}' THEN {value}::text::{cast} END");
        // The planner cannot know a subquery's value, so a scan would match the pattern again for every row.
        if value.starts_with("(SELECT ") {
            return format!("(SELECT {case})");
        }
        case
    };
    match type_name {
        "uuid" => when(
            "^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$",
            "uuid",
        ),
        "int2" | "int4" | "int8" => when("^-?[0-9]{1,18}$", "bigint"),
        "numeric" => when("^-?[0-9]{1,38}$", "numeric"),
        "bpchar" | "char" => format!("{value}::text::bpchar"),
        _ => format!("{value}::text"),
    }
}

/// Returns SQL that converts the timestamp expression `value` to a column's type. `zone` is the time zone as an SQL
/// literal.
pub(super) fn cast_time_to_type(type_name: &str, zone: &str, value: &str) -> String {
    match type_name {
        "timestamp" => format!("({value}::timestamptz AT TIME ZONE {zone})"),
        "date" => format!("({value}::timestamptz AT TIME ZONE {zone})::date"),
        _ => format!("{value}::timestamptz"),
    }
}

/// Returns SQL for the number of minor units in one whole unit of `currency`. It is NULL for a code that ISO 4217 does
/// not list.
pub(super) fn minor_units_per_major_sql(currency: &str) -> String {
    static CURRENCIES_BY_EXPONENT: LazyLock<Vec<(u32, String)>> = LazyLock::new(|| {
        let with = |exponent: u32| {
            let currencies = Currency::all_iso_currencies()
                .filter(|currency| currency.exponent() == Some(exponent));
            currencies
                .map(|currency| currency.code().to_owned())
                .collect::<Vec<_>>()
                .join(",")
        };
        [2, 0, 3, 4]
            .into_iter()
            .map(|exponent| (exponent, with(exponent)))
            .collect()
    });
    let cases = CURRENCIES_BY_EXPONENT.iter().map(|(exponent, codes)| {
        let units = 10_u64.pow(*exponent);
        format!("WHEN upper({currency}) = ANY ('{{{codes}}}') THEN {units}")
    });
    format!("CASE {} END", cases.collect::<Vec<_>>().join(" "))
}

/// Returns SQL that converts a numeric value to `bigint`. The result is NULL if the value has a fraction or is too
/// large, because the amount is then not known.
pub(super) fn exact_bigint_sql(value: &str) -> String {
    format!(
        "(SELECT n.value::bigint FROM (SELECT {value} AS value) n WHERE n.value = round(n.value) AND abs(n.value) < 9e18)"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_currency_has_the_minor_units_of_iso_4217() {
        let cases = minor_units_per_major_sql("c");
        for (code, units) in [
            ("JPY", 1),
            ("EUR", 100),
            ("IDR", 100),
            ("KWD", 1_000),
            ("CLF", 10_000),
            ("UYW", 10_000),
        ] {
            let case = cases
                .split("WHEN ")
                .find(|case| case.contains(code))
                .unwrap();
            assert!(case.contains(&format!("THEN {units} ")), "{code}: {case}");
        }
    }
}
