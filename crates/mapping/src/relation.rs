//! A mapped table as one entry of a WITH list, with the column names that the queries use. PostgreSQL inlines the entry.
//!
//! A state is a condition over the table's own columns, so that its partial indexes match. An id or a time has a twin
//! `…_raw` in the column's own type, because a cast would turn an index off. An amount is always in minor units.

use std::sync::LazyLock;

use super::finish::{Piece, STEP_COLUMNS, Step, pieces};
use super::link::Link;
use super::schema::{OWN_KEY, column_sql, source_sql};
use super::sql::{self, literal, quoted};
use super::{Kind, Relation, Schema, Source, Table, UNFINISHED, WriteSupport};

/// The states of a payment and the console's words for them. The first that holds counts.
const STATES: &[(&str, &str)] = &[
    ("unknown", "unknown"),
    ("open", "pending"),
    ("created", "created"),
    ("refunded", "refunded"),
    ("failed", "failed"),
    ("succeeded", "succeeded"),
];

/// The recovery points of a mapping and the console's words for them.
pub(super) const POINTS: &[(&str, &str)] = &[
    ("not_sent", "created"),
    ("maybe_sent", "provider_called"),
    ("charged", "charged"),
];

/// How long a lock counts as live for actions where the mapping has `locked_at` and no `lease`.
pub const ASSUMED_LEASE_SECONDS: u64 = 900;

const NO_TIME: &str = "NULL::timestamptz";

/// The name of a relation's WITH entry. No table has such a name: the entry would hide it from a mapping's own SQL.
pub(super) fn entry_name(relation: Relation) -> String {
    format!("unstuck_{}", relation.as_str())
}

/// One relation of a schema.
#[derive(Debug, Clone, Copy)]
pub(super) struct Bound<'s> {
    pub schema: &'s Schema,
    pub relation: Relation,
    pub table: &'s Table,
}

impl Schema {
    /// A relation that nobody mapped has every column and no row, so that a query needs no case for it.
    pub(super) fn bound(&self, relation: Relation) -> Bound<'_> {
        static NO_ROWS: LazyLock<Table> = LazyLock::new(|| Table {
            from: "SELECT 1 WHERE false".to_owned(),
            ..Table::default()
        });
        Bound {
            schema: self,
            relation,
            table: self.table(relation).unwrap_or(&NO_ROWS),
        }
    }
}

impl<'s> Bound<'s> {
    pub(super) fn source(&self, role: &str) -> Option<&'s Source> {
        self.table.source(role)
    }

    pub(super) fn type_of(&self, source: &Source) -> &'s str {
        let own = self.schema.type_of(self.relation, source);
        // Two spellings of an order's id are one order if its own table says so.
        let orders = self.schema.table(Relation::Orders);
        let order_id = orders.and_then(|orders| orders.source("id"));
        let ignores_case = sql::is_text(own)
            && self.source("order_id") == Some(source)
            && order_id.is_some_and(|id| self.schema.type_of(Relation::Orders, id) == sql::CITEXT);
        if ignores_case { sql::CITEXT } else { own }
    }

    /// What follows the select list.
    pub(super) fn rows(&self) -> String {
        match self.source("only") {
            Some(Source::Where(condition)) => format!(
                "FROM {} WHERE ({condition})",
                self.schema.named_t(self.table)
            ),
            _ => format!("FROM {}", self.schema.named_t(self.table)),
        }
    }

    /// Every column that a query may use: its name and its SQL.
    pub(super) fn columns(&self) -> Vec<(String, String)> {
        let mut columns = Vec::new();
        for (role, kind, required) in self.relation.roles() {
            self.add_role(role, *kind, *required, &mut columns);
        }
        for (name, sql) in self.derived() {
            columns.retain(|(other, _)| other != name);
            columns.push((name.to_owned(), sql));
        }
        columns
    }

    fn add_role(
        &self,
        role: &str,
        kind: Kind,
        required: bool,
        columns: &mut Vec<(String, String)>,
    ) {
        let source = self.source(role);
        let (value, raw) = match kind {
            Kind::Id if required => (self.id_text(source), Some(self.id_raw(source))),
            Kind::Id => (self.optional_id_text(source), Some(self.id_raw(source))),
            Kind::Scope if source.is_none() && self.relation == Relation::ApiRequests => {
                (text(None), Some(text(None)))
            }
            Kind::Scope => (self.scope_text(source), Some(self.scope_raw(source))),
            Kind::Serial => (
                source
                    .and_then(source_sql)
                    .unwrap_or_else(|| "NULL::bigint".to_owned()),
                None,
            ),
            Kind::Text => (text(source), None),
            Kind::ProviderKey => (self.provider_key(source), None),
            Kind::Amount => (self.amount(), Some(self.amount_raw())),
            Kind::Number => (self.number(source), None),
            Kind::Time => {
                let (raw, instant) = self.time(source);
                (instant, Some(raw))
            }
            Kind::State => {
                return columns.push((format!("is_{role}"), format!("({})", self.state(role))));
            }
            Kind::Setting(_)
            | Kind::Zone
            | Kind::Words
            | Kind::Duration
            | Kind::Filter
            | Kind::Link
            | Kind::Points => return,
        };
        columns.push((role.to_owned(), value));
        columns.extend(raw.map(|raw| (format!("{role}_raw"), raw)));
    }

    /// The columns that follow from several roles. One with the name of a role replaces it.
    fn derived(&self) -> Vec<(&'static str, String)> {
        let mut columns = Vec::new();
        match self.relation {
            Relation::Payments => {
                columns.extend(self.link_columns());
                columns.extend(self.payment_columns());
                columns.extend(self.operation_columns());
            }
            Relation::IdempotencyKeys => {
                columns.extend(self.record_columns());
                columns.extend(self.operation_columns());
            }
            Relation::Transitions => columns.extend(self.transition_columns()),
            Relation::Outbox => {
                columns.push(("place", self.place(self.time(self.source("created_at")).0)));
            }
            Relation::SettlementLines => {
                columns.push(("place", self.place(self.id_text(self.source("id")))));
            }
            Relation::ProviderCalls if !self.table.has("charge") => {
                columns.push(("is_charge", "true".to_owned()));
            }
            Relation::Orders => columns.extend(self.order_columns()),
            Relation::Attempts
            | Relation::Refunds
            | Relation::ApiRequests
            | Relation::ProviderCalls
            | Relation::WebhookEvents
            | Relation::SagaSteps
            | Relation::ServiceEvents => {}
        }
        columns
    }

    fn payment_columns(&self) -> Vec<(&'static str, String)> {
        let word = text(self.source("status"));
        let cases = STATES
            .iter()
            .map(|(role, word)| format!("WHEN {} THEN '{word}'", self.state(role)));
        let cases = cases.collect::<Vec<_>>().join(" ");
        let by_urgency = ["unknown", "open", "created", "succeeded"].iter().zip(0..);
        let urgency =
            by_urgency.map(|(role, rank)| format!("WHEN {} THEN {rank}", self.state(role)));
        vec![
            ("is_unfinished", format!("({})", self.one_of(UNFINISHED))),
            ("is_major", self.is_major().to_string()),
            (
                "status",
                format!("CASE {cases} ELSE coalesce({word}, 'NULL') END"),
            ),
            ("status_word", word),
            (STEP_COLUMNS, text(self.source(STEP_COLUMNS))),
            ("is_unnamed", format!("CASE {cases} END IS NULL")),
            (
                "urgency",
                format!("CASE {} ELSE 4 END", urgency.collect::<Vec<_>>().join(" ")),
            ),
            ("currency", self.currency()),
        ]
    }

    /// What the guard knows about an order. `[finish]` supplies the status and its paid value where the mapping lacks them.
    fn order_columns(&self) -> Vec<(&'static str, String)> {
        let status = text(self.schema.order_status().as_ref());
        let is_served = match self.schema.order_status_after(Step::Adopt) {
            Some(paid) if !self.table.has("paid") => format!("{status} = {}", literal(&paid)),
            Some(_) | None => self.state("paid"),
        };
        vec![
            ("guarded_status", status),
            ("is_served", format!("({is_served})")),
            ("row_version", self.row_version().to_owned()),
        ]
    }

    /// Equal values do not show that nobody wrote the row: a lock can be taken and freed again.
    fn row_version(&self) -> &'static str {
        if self.has_xmin() && self.schema.writes == WriteSupport::OneServer {
            "(ROW(t.*)::text || '@' || t.xmin::text)"
        } else {
            "ROW(t.*)::text"
        }
    }

    fn record_columns(&self) -> Vec<(&'static str, String)> {
        let in_progress = self.state("in_progress");
        let not_done = format!("({}) IS NOT TRUE", self.state("done"));
        let is_open = if self.table.has("unknown") {
            format!(
                "(({in_progress}) OR (({}) AND {not_done}))",
                self.state("unknown")
            )
        } else {
            format!("({in_progress})")
        };
        let may_be_open = if self.table.has("in_progress") {
            is_open.clone()
        } else {
            not_done
        };
        let body = self.source("response_body");
        let lacks_body = match body.and_then(|body| Some((source_sql(body)?, self.type_of(body)))) {
            Some((body, "jsonb")) => format!("({body} IS NULL OR {body} = 'null'::jsonb)"),
            Some((body, _)) => format!("({body} IS NULL)"),
            None => "false".to_owned(),
        };
        let (_, created_at) = self.time(self.source("created_at"));
        let idle_since = format!("coalesce({}, {created_at})", self.lease_end(0));
        vec![
            ("is_open", is_open),
            ("may_be_open", may_be_open),
            ("lacks_body", lacks_body),
            ("idle_since", idle_since),
            ("recovery_point", self.recovery_point()),
        ]
    }

    /// What records and payments both have: a lease, a time of the last change and a version.
    fn operation_columns(&self) -> Vec<(&'static str, String)> {
        let (_, created_at) = self.time(self.source("created_at"));
        let (changed_raw, changed_at) = self.time(self.changed());
        // A lease that is NULL is free. It was freed by the row's last change at the latest.
        let lease_until = if self.table.has_lease() {
            format!(
                "coalesce({}, {})",
                self.lease_end(ASSUMED_LEASE_SECONDS),
                self.time(self.source("updated_at")).1
            )
        } else {
            NO_TIME.to_owned()
        };
        // Once a record is finished, a column that is also its expiry no longer holds a lease.
        let lease_until = match self.source("expires_at") {
            Some(expiry) if self.source("lease_until") == Some(expiry) => format!(
                "CASE WHEN ({}) IS NOT TRUE THEN {lease_until} END",
                self.one_of(&["done", "failed"])
            ),
            Some(_) | None => lease_until,
        };
        vec![
            ("lease_until", lease_until),
            ("changed_at_raw", changed_raw),
            (
                "changed_at",
                format!("coalesce({changed_at}, {created_at})"),
            ),
            ("row_text", "ROW(t.*)::text".to_owned()),
            ("row_version", self.row_version().to_owned()),
        ]
    }

    fn has_xmin(&self) -> bool {
        self.schema
            .found(self.relation)
            .is_some_and(|table| table.is_table && !table.is_remote && !table.is_replicated)
    }

    /// The row version on Citus, which `near_rows.sql` reads through an entry of its own: Citus fails on a system column wherever it
    /// finds that no shard can match. The row's text is left out, because a worker would write it in its own time zone.
    pub(super) fn stamp(&self) -> Option<&'static str> {
        self.has_xmin().then_some("('@' || t.xmin::text)")
    }

    /// The states of a transition in the console's words. They are written in the words of the payment's status.
    fn transition_columns(&self) -> Vec<(&'static str, String)> {
        let payments = self.schema.bound(Relation::Payments);
        let translated = |role: &str| {
            let word = text(self.source(role));
            let cases = STATES.iter().flat_map(|(state, ours)| {
                let theirs = payments.source(state).map_or(&[][..], Source::words);
                theirs
                    .iter()
                    .map(move |theirs| format!(" WHEN {} THEN '{ours}'", literal(theirs)))
            });
            let cases: String = cases.collect();
            if cases.is_empty() {
                word
            } else {
                format!("CASE {word}{cases} ELSE {word} END")
            }
        };
        let from = translated("from_status");
        let to = translated("to_status");
        let is_renaming = format!(
            "(({from} = {to} AND {} <> {}) IS TRUE)",
            text(self.source("from_status")),
            text(self.source("to_status"))
        );
        vec![
            ("from_status", from),
            ("to_status", to),
            ("is_renaming", is_renaming),
            ("place", self.place(self.time(self.source("at")).0)),
        ]
    }

    /// What puts rows into the order in which they were written: a numbered id, else `otherwise`.
    fn place(&self, otherwise: String) -> String {
        let id = self
            .source("id")
            .filter(|id| sql::is_integer(self.type_of(id)));
        id.and_then(source_sql).unwrap_or(otherwise)
    }

    /// Without a time of the last change, windows read what was created in them.
    fn changed(&self) -> Option<&'s Source> {
        self.source("updated_at")
            .or_else(|| self.source("created_at"))
    }

    /// The end of the lease, NULL while it is free. `assumed` stands for a `lease` that the mapping does not give.
    fn lease_end(&self, assumed: u64) -> String {
        if self.table.has("lease_until") || !self.table.has("locked_at") {
            return self.time(self.source("lease_until")).1;
        }
        let seconds = self
            .table
            .duration("lease")
            .map_or(assumed, |lease| lease.0);
        format!(
            "({} + interval '{seconds} seconds')",
            self.time(self.source("locked_at")).1
        )
    }

    fn recovery_point(&self) -> String {
        let word = text(self.source("recovery_point"));
        let Some(Source::Parts(points)) = self.source("points") else {
            return word;
        };
        let cases = POINTS.iter().flat_map(|(point, ours)| {
            let theirs = points.get(*point).into_iter().flatten();
            theirs.map(move |theirs| format!(" WHEN {} THEN '{ours}'", literal(theirs)))
        });
        let cases: String = cases.collect();
        if cases.is_empty() {
            word
        } else {
            format!("CASE {word}{cases} ELSE {word} END")
        }
    }

    /// A template is NULL when one of its parts is.
    fn provider_key(&self, source: Option<&Source>) -> String {
        let Some(Source::Template(template)) = source else {
            return text(source);
        };
        let is_payment = self.relation == Relation::Payments;
        let link = if is_payment {
            self.link_columns()
        } else {
            Vec::new()
        };
        let linked = |name: &str| {
            link.iter()
                .find(|(known, _)| *known == name)
                .map(|(_, sql)| sql.clone())
                .unwrap_or_default()
        };
        let part = |piece: Piece<String>| match piece {
            Piece::Literal(text) => literal(&text),
            Piece::Placeholder(name) => match name.as_str() {
                "scope" if is_payment => linked("scope"),
                "scope" => self.scope_text(self.source("scope")),
                "key" if is_payment => linked(OWN_KEY),
                "key" => self.id_text(self.source("key")),
                "payment" if is_payment => self.id_text(self.source("id")),
                "payment" => self.optional_id_text(self.source("payment_id")),
                _ => self.optional_id_text(self.source("order_id")),
            },
        };
        let parts: Vec<String> = pieces(template)
            .unwrap_or_default()
            .into_iter()
            .map(part)
            .collect();
        format!("(''::text || {})", parts.join(" || "))
    }

    /// Several states as one list of words where that is possible: the form an index is most likely made with.
    pub(super) fn one_of(&self, states: &[&str]) -> String {
        let is_word = |state: &&str| !matches!(self.source(state), Some(Source::Where(_)));
        if states.iter().all(is_word) {
            return self.has_word_of(states);
        }
        states
            .iter()
            .map(|state| format!("({})", self.state(state)))
            .collect::<Vec<_>>()
            .join(" OR ")
    }

    /// The condition of a state. A state that nothing stands for is never true.
    fn state(&self, role: &str) -> String {
        match self.source(role) {
            Some(Source::Where(condition)) => condition.clone(),
            _ => self.has_word_of(&[role]),
        }
    }

    /// Whether the status has a word of these states.
    fn has_word_of(&self, states: &[&str]) -> String {
        let words = states
            .iter()
            .filter_map(|state| self.source(state))
            .flat_map(Source::words);
        let words: Vec<String> = words.map(|word| literal(word)).collect();
        match self.source("status") {
            Some(status)
                if self.schema.is_for_functions
                    && self.type_of(status) == sql::CITEXT
                    && !words.is_empty() =>
            {
                let words: Vec<String> =
                    words.iter().map(|word| format!("lower({word})")).collect();
                format!("{} IN ({})", self.id_raw(Some(status)), words.join(", "))
            }
            Some(Source::One(status)) if !words.is_empty() => {
                format!("{} IN ({})", quoted(status), words.join(", "))
            }
            Some(Source::Sql(status)) if !words.is_empty() => {
                format!("({status}) IN ({})", words.join(", "))
            }
            _ => "false".to_owned(),
        }
    }

    /// An id in the form in which it is compared.
    pub(super) fn id_raw(&self, source: Option<&Source>) -> String {
        if source.is_some_and(|source| self.type_of(source) == sql::CITEXT) {
            format!("lower({})", self.id_text(source))
        } else {
            self.id_value(source)
        }
    }

    /// An id in its own type where that can be compared, else as text.
    pub(super) fn id_value(&self, source: Option<&Source>) -> String {
        let own = source.filter(|source| sql::has_own_type(self.type_of(source)));
        own.and_then(source_sql)
            .unwrap_or_else(|| self.id_text(source))
    }

    #[expect(
        clippy::unused_self,
        reason = "it is called beside the other forms of an id"
    )]
    pub(super) fn id_text(&self, source: Option<&Source>) -> String {
        source
            .and_then(source_sql)
            .map_or_else(|| text(source), |sql| format!("{sql}::text"))
    }

    /// An id that a row may lack. Some frameworks store an empty text for that.
    pub(super) fn optional_id_text(&self, source: Option<&Source>) -> String {
        if source.is_none() {
            text(None)
        } else {
            format!("nullif({}, '')", self.id_text(source))
        }
    }

    /// Several columns make one scope. Records without a scope all have the scope `key`.
    pub(super) fn scope_text(&self, source: Option<&Source>) -> String {
        match source {
            Some(Source::Many(columns)) if !columns.is_empty() => {
                let columns: Vec<String> = columns
                    .iter()
                    .map(|column| format!("{}::text", column_sql(column)))
                    .collect();
                format!("concat_ws('/', {})", columns.join(", "))
            }
            Some(Source::Many(_)) | None => "'key'::text".to_owned(),
            one => self.id_text(one),
        }
    }

    pub(super) fn scope_raw(&self, source: Option<&Source>) -> String {
        if source.and_then(source_sql).is_some() {
            self.id_raw(source)
        } else {
            self.scope_text(source)
        }
    }

    fn number(&self, source: Option<&Source>) -> String {
        match source.and_then(|source| Some((source_sql(source)?, self.type_of(source)))) {
            Some((sql, type_name)) if sql::is_integer(type_name) => sql,
            Some((sql, _)) => sql::id_as("int8", &sql),
            None => "NULL::bigint".to_owned(),
        }
    }

    /// A payment without a currency of its own has that of its order.
    fn currency(&self) -> String {
        let orders = self.schema.bound(Relation::Orders);
        if self.relation != Relation::Payments
            || self.table.has("currency")
            || !orders.table.has("currency")
        {
            return text(self.source("currency"));
        }
        let order = orders.parameter(&self.id_raw(self.source("order_id")), "id");
        // The order's columns must not hide the payment's, which an expression may name without a table.
        format!(
            "(SELECT (SELECT linked.currency FROM {} linked WHERE linked.id_raw = own.order_id LIMIT 1) FROM (SELECT {order} AS order_id) own)",
            entry_name(Relation::Orders)
        )
    }

    fn amount_raw(&self) -> String {
        let amount = self.source("amount").and_then(source_sql);
        amount.map_or_else(
            || "NULL::numeric".to_owned(),
            |amount| format!("{amount}::numeric"),
        )
    }

    /// The amount in minor units.
    fn amount(&self) -> String {
        let Some((source, amount)) = self
            .source("amount")
            .and_then(|source| Some((source, source_sql(source)?)))
        else {
            return "NULL::bigint".to_owned();
        };
        if self.is_major() {
            sql::whole_number(&format!(
                "{amount}::numeric * {}",
                sql::minor_units(&self.currency())
            ))
        } else if sql::is_integer(self.type_of(source)) {
            format!("{amount}::bigint")
        } else {
            sql::whole_number(&format!("{amount}::numeric"))
        }
    }

    /// Whether the table keeps amounts in whole units.
    pub(super) fn is_major(&self) -> bool {
        let Some(amount) = self.source("amount") else {
            return false;
        };
        match self.table.column("amount_unit") {
            Some(unit) => unit == "major",
            None => !sql::is_integer(self.type_of(amount)),
        }
    }

    /// The zone of timestamps without one, as a literal.
    pub(super) fn zone(&self) -> String {
        literal(self.table.column("time_zone").unwrap_or("UTC"))
    }

    /// A time in the column's own type, and as an instant.
    pub(super) fn time(&self, source: Option<&Source>) -> (String, String) {
        let Some((source, raw)) = source.and_then(|source| Some((source, source_sql(source)?)))
        else {
            return (NO_TIME.to_owned(), NO_TIME.to_owned());
        };
        let instant = match self.type_of(source) {
            "timestamp" => format!("({raw} AT TIME ZONE {})", self.zone()),
            "date" => format!("({raw}::timestamp AT TIME ZONE {})", self.zone()),
            _ => raw.clone(),
        };
        (raw, instant)
    }

    /// A value in the type of a role's `…_raw` column. An id that does not fit the type finds nothing.
    pub(super) fn parameter(&self, value: &str, role: &str) -> String {
        let linked_key;
        let source = match (role, self.schema.link()) {
            ("changed_at", _) => self.changed(),
            (OWN_KEY, Link::Key { key, .. }) => {
                linked_key = key;
                Some(&linked_key)
            }
            _ => self.source(role),
        };
        let type_name = source.map_or("", |source| self.type_of(source));
        if role == "at" || role.ends_with("_at") {
            sql::time_as(type_name, &self.zone(), value)
        } else {
            sql::id_as(type_name, value)
        }
    }

    /// Whether the payment `p` was created or changed after `$1` and up to `$2`. Each column is compared alone, so that
    /// its index is used.
    pub(super) fn touched(&self) -> String {
        let within = |role: &str| {
            let since = self.parameter("$1", role);
            let until = self.parameter("$2", role);
            format!("p.{role}_raw > {since} AND p.{role}_raw <= {until}")
        };
        let is_always_set = |column| self.schema.is_never_null(self.relation, column);
        if !self.table.has("updated_at")
            || self.table.column("updated_at").is_some_and(is_always_set)
        {
            format!("({})", within("changed_at"))
        } else {
            format!("({} OR {})", within("created_at"), within("changed_at"))
        }
    }
}

fn text(source: Option<&Source>) -> String {
    match source {
        Some(Source::One(column)) => format!("{}::text", column_sql(column)),
        Some(Source::Sql(sql)) => format!("nullif(({sql})::text, '')"),
        Some(Source::Value(value)) => format!("{}::text", literal(value)),
        Some(Source::Where(_) | Source::Many(_) | Source::Template(_) | Source::Parts(_))
        | None => "NULL::text".to_owned(),
    }
}
