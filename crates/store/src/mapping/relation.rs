//! A mapped table as one entry of a WITH list, with the names that the questions use.
//!
//! States are conditions over the table's own columns, so that its partial indexes match. Ids and times keep their own
//! type: a cast would turn an index off. PostgreSQL inlines the entry.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use super::{Kind, Mapping, Relation, Source, Table};

/// The types of a table's columns, as the server names them.
pub(super) type Types = BTreeMap<String, String>;

/// A mapped relation and what the server says of its columns.
#[derive(Debug, Clone)]
pub(crate) struct Bound<'m> {
    pub(super) relation: Relation,
    pub(super) table: &'m Table,
    /// The payment row's own idempotency key.
    key: Option<&'m Source>,
    types: Types,
}

/// States in which the provider's answer is not stored.
pub(super) const UNFINISHED: &[&str] = &["created", "open", "unknown"];

/// The states of a payment and the console's words for them. The first that holds counts.
const STATES: &[(&str, &str)] = &[
    ("unknown", "unknown"),
    ("open", "pending"),
    ("created", "created"),
    ("refunded", "refunded"),
    ("failed", "failed"),
    ("succeeded", "succeeded"),
];

pub(super) fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

fn literal(text: &str) -> String {
    let doubled = text.replace('\'', "''");
    // A backslash means the same whatever the server's settings are only in this notation.
    if text.contains('\\') {
        format!("E'{}'", doubled.replace('\\', "\\\\"))
    } else {
        format!("'{doubled}'")
    }
}

/// What stands after FROM.
pub(super) fn source(table: &Table) -> String {
    let from = table.from.trim();
    if table.is_select() {
        format!("({from}) AS t")
    } else {
        format!("{from} AS t")
    }
}

impl<'m> Bound<'m> {
    pub(super) fn new(
        mapping: &'m Mapping,
        relation: Relation,
        table: &'m Table,
        types: Types,
    ) -> Self {
        let on_payment = relation == Relation::Payments && mapping.key_is_on_payment();
        let keys = mapping
            .tables
            .get(&Relation::IdempotencyKeys)
            .filter(|_| on_payment);
        Self {
            relation,
            table,
            key: keys.and_then(|keys| keys.source("key")),
            types,
        }
    }

    /// A relation that nobody mapped: it has every column and no row, so that a question needs no case for it.
    pub(super) fn empty(relation: Relation) -> Self {
        static NO_ROWS: LazyLock<Table> = LazyLock::new(|| Table {
            from: "SELECT 1 WHERE false".to_owned(),
            ..Table::default()
        });
        Self {
            relation,
            table: &NO_ROWS,
            key: None,
            types: Types::new(),
        }
    }

    /// The table with the names that the questions use.
    pub(super) fn select(&self) -> String {
        let mut columns: Vec<String> = Vec::new();
        for (role, kind, _) in self.relation.roles() {
            columns.extend(self.columns(role, *kind));
        }
        if self.relation == Relation::Payments {
            columns.push(format!("({}) AS is_unfinished", self.one_of(UNFINISHED)));
            columns.push(format!(
                "{} AS idempotency_key, {} AS is_major",
                self.id(self.key),
                self.is_major()
            ));
            // No record is known for a payment: it stands for itself.
            columns.push(format!(
                "'payment'::text AS scope, {} AS key",
                self.id(self.table.source("id"))
            ));
            let whens = STATES
                .iter()
                .map(|(role, word)| format!("WHEN {} THEN '{word}'", self.state(role)));
            let whens = whens.collect::<Vec<_>>().join(" ");
            columns.push(format!(
                "CASE {whens} ELSE coalesce({}, 'NULL') END AS status",
                text(self.table.source("status"))
            ));
            columns.push(format!("CASE {whens} END IS NULL AS is_unnamed"));
        }
        // Without a time of the last change, windows read what was created in them.
        let changed = self
            .table
            .source("updated_at")
            .or_else(|| self.table.source("created_at"));
        let (raw, utc) = self.time(changed);
        let (_, made) = self.time(self.table.source("created_at"));
        columns.push(format!(
            "{raw} AS changed_at_raw, coalesce({utc}, {made}) AS changed_at"
        ));
        columns.push("t::text AS row_text".to_owned());
        format!("SELECT {} FROM {}", columns.join(", "), source(self.table))
    }

    /// Several states as one list of words where that is possible: the form an index is most likely made with.
    pub(super) fn one_of(&self, states: &[&str]) -> String {
        let is_word = |state: &&str| {
            !matches!(
                self.table.source(state),
                Some(Source::Value(_) | Source::Where(_))
            )
        };
        if states.iter().all(is_word) {
            return self.has_word_of(states);
        }
        states
            .iter()
            .map(|state| self.state(state))
            .collect::<Vec<_>>()
            .join(" OR ")
    }

    /// The condition of a state. A state that nothing stands for is never true.
    fn state(&self, role: &str) -> String {
        match self.table.source(role) {
            Some(Source::Where(condition)) => condition.clone(),
            Some(Source::One(_) | Source::Many(_) | Source::Value(_)) | None => {
                self.has_word_of(&[role])
            }
        }
    }

    /// Whether the status column has a word of these states.
    fn has_word_of(&self, states: &[&str]) -> String {
        let words = states
            .iter()
            .filter_map(|state| self.table.source(state))
            .flat_map(Source::words);
        let words: Vec<String> = words.map(|word| literal(word)).collect();
        match self.table.source("status") {
            Some(Source::One(status)) if !words.is_empty() => {
                format!("{} IN ({})", quoted(status), words.join(", "))
            }
            _ => "false".to_owned(),
        }
    }

    fn columns(&self, role: &str, kind: Kind) -> Vec<String> {
        let source = self.table.source(role);
        match kind {
            Kind::Id => vec![format!("{} AS {role}", self.id(source))],
            Kind::Text if (self.relation, role) == (Relation::Payments, "status") => {
                vec![format!("{} AS status_word", text(source))]
            }
            Kind::Text => vec![format!("{} AS {role}", text(source))],
            Kind::Scope => vec![format!("{} AS {role}", scope(source))],
            Kind::Amount => vec![format!("{} AS {role}", self.amount(source))],
            Kind::Number => vec![format!("{} AS {role}", self.number(source))],
            Kind::Time => {
                let (raw, utc) = self.time(source);
                vec![format!("{raw} AS {role}_raw"), format!("{utc} AS {role}")]
            }
            Kind::State => vec![format!("({}) AS is_{role}", self.state(role))],
            Kind::Setting(_) | Kind::Zone | Kind::Words => Vec::new(),
        }
    }

    fn kind_of(&self, column: &str) -> &str {
        self.types.get(column).map_or("", String::as_str)
    }

    fn id(&self, source: Option<&Source>) -> String {
        match source {
            Some(Source::One(column)) if has_own_type(self.kind_of(column)) => {
                format!("t.{}", quoted(column))
            }
            other => text(other),
        }
    }

    fn number(&self, source: Option<&Source>) -> String {
        match source {
            Some(Source::One(column)) if self.kind_of(column).starts_with("int") => {
                format!("t.{}::bigint", quoted(column))
            }
            _ => "NULL::bigint".to_owned(),
        }
    }

    /// Whole units are `numeric` and minor units `bigint`: the type tells the reader.
    fn amount(&self, source: Option<&Source>) -> String {
        let Some(Source::One(column)) = source else {
            return "NULL::bigint".to_owned();
        };
        let column = format!("t.{}", quoted(column));
        if self.is_major() {
            format!("{column}::numeric")
        } else {
            // Part of a minor unit is no amount we know.
            format!(
                "CASE WHEN {column}::numeric = round({column}::numeric) THEN {column}::bigint END"
            )
        }
    }

    /// Whether amounts are whole units.
    pub(super) fn is_major(&self) -> bool {
        let Some(Source::One(column)) = self.table.source("amount") else {
            return false;
        };
        match self.table.source("amount_unit") {
            Some(Source::One(unit)) => unit == "major",
            _ => !self.kind_of(column).starts_with("int"),
        }
    }

    fn zone(&self) -> String {
        match self.table.source("time_zone") {
            Some(Source::One(zone)) => literal(zone),
            _ => literal("UTC"),
        }
    }

    /// The column as it is, and as an instant.
    fn time(&self, source: Option<&Source>) -> (String, String) {
        let Some(Source::One(column)) = source else {
            return (
                "NULL::timestamptz".to_owned(),
                "NULL::timestamptz".to_owned(),
            );
        };
        let raw = format!("t.{}", quoted(column));
        let utc = match self.kind_of(column) {
            "timestamp" => format!("{raw} AT TIME ZONE {}", self.zone()),
            "date" => format!("{raw}::timestamp AT TIME ZONE {}", self.zone()),
            _ => raw.clone(),
        };
        (raw, utc)
    }

    /// A parameter as a role's own type. A text that does not fit the type finds nothing.
    pub(super) fn parameter(&self, number: &str, role: &str) -> String {
        let source = match role {
            "idempotency_key" => self.key,
            "key" if self.relation == Relation::Payments => self.table.source("id"),
            "changed_at" => self
                .table
                .source("updated_at")
                .or_else(|| self.table.source("created_at")),
            role => self.table.source(role),
        };
        let Some(Source::One(column)) = source else {
            return format!(
                "{number}::{}",
                if role.ends_with("at") {
                    "timestamptz"
                } else {
                    "text"
                }
            );
        };
        let when = |fits: &str, kind: &str| {
            format!("CASE WHEN {number}::text ~ '{fits}' THEN {number}::text::{kind} END")
        };
        match self.kind_of(column) {
            "uuid" => when(
                "^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$",
                "uuid",
            ),
            "int2" | "int4" | "int8" => when("^-?[0-9]{1,18}$", "bigint"),
            "numeric" => when("^-?[0-9]{1,38}$", "numeric"),
            "timestamptz" => format!("{number}::timestamptz"),
            "timestamp" => format!("({number}::timestamptz AT TIME ZONE {})", self.zone()),
            "date" => format!("({number}::timestamptz AT TIME ZONE {})::date", self.zone()),
            _ => format!("{number}::text"),
        }
    }
}

/// Whether ids of this type are compared as they are. Others, such as an enum, become text.
fn has_own_type(kind: &str) -> bool {
    [
        "text", "varchar", "bpchar", "char", "uuid", "int2", "int4", "int8", "numeric",
    ]
    .contains(&kind)
}

fn text(source: Option<&Source>) -> String {
    match source {
        Some(Source::One(column)) => format!("t.{}::text", quoted(column)),
        Some(Source::Value(value)) => format!("{}::text", literal(value)),
        Some(Source::Where(_) | Source::Many(_)) | None => "NULL::text".to_owned(),
    }
}

/// Several columns make one scope.
fn scope(source: Option<&Source>) -> String {
    match source {
        Some(Source::Many(columns)) if !columns.is_empty() => {
            let columns: Vec<String> = columns
                .iter()
                .map(|column| format!("t.{}::text", quoted(column)))
                .collect();
            format!("concat_ws('/', {})", columns.join(", "))
        }
        Some(Source::Many(_)) | None => "'key'::text".to_owned(),
        one => text(one),
    }
}
