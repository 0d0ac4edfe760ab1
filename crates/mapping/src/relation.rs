//! A mapped table as one entry of a WITH list, with the column names that the queries use. PostgreSQL inlines the entry.
//!
//! A state is a condition over the table's own columns, so that its partial indexes match. An id or a time has a twin
//! `…_raw` in the column's own type, because a cast would turn an index off. An amount is always in minor units.

use payments::ids::NO_ORDER_PLACEHOLDERS;
use std::sync::LazyLock;

use super::finish::{
    APP_INSTRUCTION_COLUMNS_ROLE, DirectWriteAction, TemplatePiece, split_template,
};
use super::link::PaymentToRecordLink;
use super::schema::{PAYMENT_IDEMPOTENCY_KEY_ROLE, column_or_expression_sql, column_sql};
use super::sql::{self, quote_identifier, quote_literal};
use super::{
    ColumnRoleKind, ColumnRoleSource, Relation, RelationMapping, Schema, UNFINISHED_PAYMENT_STATES,
};

/// The payment states of a mapping, each with the console's name for it. The first state that matches applies.
const PAYMENT_STATE_NAMES: &[(&str, &str)] = &[
    ("unknown", "unknown"),
    ("open", "pending"),
    ("created", "created"),
    ("refunded", "refunded"),
    ("failed", "failed"),
    ("succeeded", "succeeded"),
];

/// The recovery points of a table mapping, each with the console's name for it.
pub(super) const RECOVERY_POINT_NAMES: &[(&str, &str)] = &[
    ("not_sent", "created"),
    ("maybe_sent", "provider_called"),
    ("charged", "charged"),
];

/// How many seconds a lock counts as active for operators' actions, if the table mapping has `locked_at` and no
/// `lease`.
pub const ASSUMED_LEASE_SECONDS: u64 = 900;

/// The usual statuses of a refund that has not been made and will not be.
const FAILED_REFUND_WORDS: &[&str] = &[
    "failed",
    "failure",
    "error",
    "canceled",
    "cancelled",
    "rejected",
    "declined",
    "denied",
    "void",
    "voided",
    "expired",
    "draft",
];

const NULL_TIMESTAMP_SQL: &str = "NULL::timestamptz";

/// Returns the name of a relation's common table expression (CTE). No table has such a name, because the CTE would hide
/// that table from the mapping's own SQL.
pub(super) fn cte_name(relation: Relation) -> String {
    format!("unstuck_{}", relation.as_str())
}

/// One relation together with its schema and its mapped table. It generates the SQL of the relation's columns.
#[derive(Debug, Clone, Copy)]
pub(super) struct MappedRelation<'s> {
    pub schema: &'s Schema,
    pub relation: Relation,
    pub table: &'s RelationMapping,
}

impl Schema {
    /// Returns a logical table, such as payments or orders, together with its table mapping. An unmapped one is treated
    /// as a table with every column and no rows, so that queries need no special case for it.
    pub(super) fn mapped_relation(&self, relation: Relation) -> MappedRelation<'_> {
        static EMPTY_TABLE: LazyLock<RelationMapping> = LazyLock::new(|| RelationMapping {
            from: "SELECT 1 WHERE false".to_owned(),
            ..RelationMapping::default()
        });
        MappedRelation {
            schema: self,
            relation,
            table: self.table(relation).unwrap_or(&EMPTY_TABLE),
        }
    }
}

impl<'s> MappedRelation<'s> {
    pub(super) fn column_role_source(&self, role: &str) -> Option<&'s ColumnRoleSource> {
        self.table.column_role_source(role)
    }

    pub(super) fn column_source_type(&self, source: &ColumnRoleSource) -> &'s str {
        let own = self.schema.column_source_type(self.relation, source);
        // Two spellings of an order's id are one order if its own table says so.
        let orders = self.schema.table(Relation::Orders);
        let order_id = orders.and_then(|orders| orders.column_role_source("id"));
        let ignores_case = sql::is_text(own)
            && self.column_role_source("order_id") == Some(source)
            && order_id.is_some_and(|id| {
                self.schema.column_source_type(Relation::Orders, id) == sql::CITEXT
            });
        if ignores_case { sql::CITEXT } else { own }
    }

    /// Returns the FROM clause of the relation, with the WHERE clause of its `only` filter if it has one.
    pub(super) fn filtered_from_clause_sql(&self) -> String {
        match self.column_role_source("only") {
            Some(ColumnRoleSource::Where(condition)) => format!(
                "FROM {} WHERE ({condition})",
                self.schema.aliased_table_sql(self.table)
            ),
            _ => format!("FROM {}", self.schema.aliased_table_sql(self.table)),
        }
    }

    /// Returns the name and the SQL of every column that a query may use from this mapped table.
    pub(super) fn columns(&self) -> Vec<(String, String)> {
        let mut columns = Vec::new();
        for (role, kind, required, _) in self.relation.column_roles() {
            self.add_columns_for_role(role, *kind, *required, &mut columns);
        }
        for (name, sql) in self.computed_columns_sql() {
            columns.retain(|(other, _)| other != name);
            columns.push((name.to_owned(), sql));
        }
        columns
    }

    fn add_columns_for_role(
        &self,
        role: &str,
        kind: ColumnRoleKind,
        required: bool,
        columns: &mut Vec<(String, String)>,
    ) {
        let source = self.column_role_source(role);
        let (value, raw) = match kind {
            ColumnRoleKind::Id if required => (
                self.id_text_sql(source),
                Some(self.comparable_id_sql(source)),
            ),
            ColumnRoleKind::Id if role == "order_id" => (
                self.order_id_text_sql(),
                Some(self.comparable_id_sql(source)),
            ),
            ColumnRoleKind::Id => (
                self.optional_id_text_sql(source),
                Some(self.comparable_id_sql(source)),
            ),
            ColumnRoleKind::Scope if source.is_none() && self.relation == Relation::ApiRequests => {
                (
                    column_source_as_text_sql(None),
                    Some(column_source_as_text_sql(None)),
                )
            }
            ColumnRoleKind::Scope => (
                self.scope_text_sql(source),
                Some(self.comparable_scope_sql(source)),
            ),
            ColumnRoleKind::Serial => (
                source
                    .and_then(column_or_expression_sql)
                    .unwrap_or_else(|| "NULL::bigint".to_owned()),
                None,
            ),
            ColumnRoleKind::Text => (column_source_as_text_sql(source), None),
            ColumnRoleKind::ProviderKey => (self.provider_key_sql(source), None),
            ColumnRoleKind::Amount => (
                self.amount_in_minor_units_sql(),
                Some(self.stored_amount_sql()),
            ),
            ColumnRoleKind::Number => (self.integer_sql(source), None),
            ColumnRoleKind::Time => {
                let (raw, instant) = self.raw_and_timestamptz_sql(source);
                (instant, Some(raw))
            }
            ColumnRoleKind::State => {
                return columns.push((
                    format!("is_{role}"),
                    format!("({})", self.row_in_state_condition_sql(role)),
                ));
            }
            ColumnRoleKind::Setting(_)
            | ColumnRoleKind::Zone
            | ColumnRoleKind::Words
            | ColumnRoleKind::Duration
            | ColumnRoleKind::Filter
            | ColumnRoleKind::Link
            | ColumnRoleKind::Points => return,
        };
        columns.push((role.to_owned(), value));
        columns.extend(raw.map(|raw| (format!("{role}_raw"), raw)));
    }

    /// Returns the columns that are computed from several column roles. A computed column replaces the role of the same
    /// name.
    fn computed_columns_sql(&self) -> Vec<(&'static str, String)> {
        let mut columns = self.schema.tenant_columns_sql(self.relation);
        match self.relation {
            Relation::Payments => {
                columns.extend(self.idempotency_link_columns());
                columns.extend(self.payment_columns_sql());
                columns.extend(self.lease_and_version_columns());
            }
            Relation::IdempotencyKeys => {
                columns.extend(self.idempotency_record_columns());
                columns.extend(self.lease_and_version_columns());
            }
            Relation::Transitions => columns.extend(self.status_transition_columns()),
            Relation::Outbox => {
                columns.push((
                    "place",
                    self.insertion_order_sql(
                        self.raw_and_timestamptz_sql(self.column_role_source("created_at"))
                            .0,
                    ),
                ));
            }
            Relation::SettlementLines => {
                columns.push((
                    "place",
                    self.insertion_order_sql(self.id_text_sql(self.column_role_source("id"))),
                ));
            }
            Relation::ProviderCalls if !self.table.has_column_role("charge") => {
                columns.push(("is_charge", "true".to_owned()));
            }
            Relation::Orders => columns.extend(self.order_columns_for_safety_checks()),
            Relation::Refunds => columns.push(("is_booked", self.refund_is_booked_sql())),
            Relation::Attempts
            | Relation::ApiRequests
            | Relation::ProviderCalls
            | Relation::WebhookEvents
            | Relation::SagaSteps
            | Relation::ServiceEvents => {}
        }
        columns
    }

    /// Returns the condition that a refund has succeeded or is pending. Without lists of states, every refund counts
    /// whose status is not a usual word for a failure.
    fn refund_is_booked_sql(&self) -> String {
        if self.table.has_column_role("succeeded") {
            return format!(
                "({}) IS TRUE",
                self.any_state_condition(&["succeeded", "pending"])
            );
        }
        if self.table.has_column_role("failed") {
            return format!(
                "({}) IS NOT TRUE",
                self.row_in_state_condition_sql("failed")
            );
        }
        let words: Vec<String> = FAILED_REFUND_WORDS
            .iter()
            .copied()
            .map(quote_literal)
            .collect();
        let status = column_source_as_text_sql(self.column_role_source("status"));
        format!(
            "(lower(coalesce({status}, '')) NOT IN ({}))",
            words.join(", ")
        )
    }

    fn payment_columns_sql(&self) -> Vec<(&'static str, String)> {
        let word = column_source_as_text_sql(self.column_role_source("status"));
        let cases = PAYMENT_STATE_NAMES.iter().map(|(role, word)| {
            format!(
                "WHEN {} THEN '{word}'",
                self.row_in_state_condition_sql(role)
            )
        });
        let cases = cases.collect::<Vec<_>>().join(" ");
        let by_urgency = ["unknown", "open", "created", "succeeded"].iter().zip(0..);
        let urgency = by_urgency.map(|(role, rank)| {
            format!("WHEN {} THEN {rank}", self.row_in_state_condition_sql(role))
        });
        vec![
            (
                "is_unfinished",
                format!("({})", self.any_state_condition(UNFINISHED_PAYMENT_STATES)),
            ),
            ("is_major", self.uses_major_units().to_string()),
            (
                "status",
                format!("CASE {cases} ELSE coalesce({word}, 'NULL') END"),
            ),
            ("status_word", word),
            (
                APP_INSTRUCTION_COLUMNS_ROLE,
                column_source_as_text_sql(self.column_role_source(APP_INSTRUCTION_COLUMNS_ROLE)),
            ),
            ("is_unnamed", format!("CASE {cases} END IS NULL")),
            (
                "urgency",
                format!("CASE {} ELSE 4 END", urgency.collect::<Vec<_>>().join(" ")),
            ),
            ("currency", self.currency_sql()),
        ]
    }

    /// Returns the names and SQL expressions of the order columns that the safety checks read. If the table mapping
    /// lacks the order's status column or its paid value, they are taken from the `[finish]` configuration.
    fn order_columns_for_safety_checks(&self) -> Vec<(&'static str, String)> {
        let status = column_source_as_text_sql(self.schema.order_status_column_source().as_ref());
        let is_served = match self
            .schema
            .order_status_set_by_action(DirectWriteAction::Adopt)
        {
            Some(paid) if !self.table.has_column_role("paid") => {
                format!("{status} = {}", quote_literal(&paid))
            }
            Some(_) | None => self.row_in_state_condition_sql("paid"),
        };
        vec![
            ("guarded_status", status),
            ("is_served", format!("({is_served})")),
            ("row_version", self.row_version_sql().to_owned()),
            ("row_locker", self.row_locker_sql().to_owned()),
        ]
    }

    /// Returns an SQL expression that identifies the version of a row, and includes `xmin` where possible. Unchanged
    /// column values do not prove that nobody wrote the row, because a lock can be taken and released again.
    fn row_version_sql(&self) -> &'static str {
        if self.has_xmin() && !self.schema.is_citus_coordinator() {
            "(ROW(t.*)::text || '@' || t.xmin::text)"
        } else {
            "ROW(t.*)::text"
        }
    }

    /// Returns an SQL expression for the id of the last transaction that locked a row.
    fn row_locker_sql(&self) -> &'static str {
        if self.has_xmin() {
            "t.xmax::text"
        } else {
            "NULL::text"
        }
    }

    fn idempotency_record_columns(&self) -> Vec<(&'static str, String)> {
        let in_progress = self.row_in_state_condition_sql("in_progress");
        let not_done = format!("({}) IS NOT TRUE", self.row_in_state_condition_sql("done"));
        let is_open = if self.table.has_column_role("unknown") {
            format!(
                "(({in_progress}) OR (({}) AND {not_done}))",
                self.row_in_state_condition_sql("unknown")
            )
        } else {
            format!("({in_progress})")
        };
        let may_be_open = if self.table.has_column_role("in_progress") {
            is_open.clone()
        } else {
            not_done
        };
        let body = self.column_role_source("response_body");
        let lacks_body = match body.and_then(|body| {
            Some((
                column_or_expression_sql(body)?,
                self.column_source_type(body),
            ))
        }) {
            Some((body, "jsonb")) => format!("({body} IS NULL OR {body} = 'null'::jsonb)"),
            Some((body, _)) => format!("({body} IS NULL)"),
            None => "false".to_owned(),
        };
        let (_, created_at) = self.raw_and_timestamptz_sql(self.column_role_source("created_at"));
        let idle_since = format!("coalesce({}, {created_at})", self.lease_end_sql(0));
        vec![
            ("is_open", is_open),
            ("may_be_open", may_be_open),
            ("lacks_body", lacks_body),
            ("idle_since", idle_since),
            ("recovery_point", self.recovery_point_sql()),
        ]
    }

    /// Returns the name and SQL of the columns that both idempotency records and payments have: the lease, the time of
    /// the last change and the row version.
    fn lease_and_version_columns(&self) -> Vec<(&'static str, String)> {
        let (_, created_at) = self.raw_and_timestamptz_sql(self.column_role_source("created_at"));
        let (changed_raw, changed_at) =
            self.raw_and_timestamptz_sql(self.last_change_time_source());
        // A lease that is NULL is free. It was freed by the row's last change at the latest.
        let lease_until = if self.table.has_lease() {
            format!(
                "coalesce({}, {})",
                self.lease_end_sql(ASSUMED_LEASE_SECONDS),
                self.raw_and_timestamptz_sql(self.column_role_source("updated_at"))
                    .1
            )
        } else {
            NULL_TIMESTAMP_SQL.to_owned()
        };
        // Once a record is finished, a column that is also its expiry no longer holds a lease.
        let lease_until = match self.column_role_source("expires_at") {
            Some(expiry) if self.column_role_source("lease_until") == Some(expiry) => format!(
                "CASE WHEN ({}) IS NOT TRUE THEN {lease_until} END",
                self.any_state_condition(&["done", "failed"])
            ),
            Some(_) | None => lease_until,
        };
        // A date does not say when in its day the row changed, so the day's end counts.
        let rest_of_day = if self.changes_by_day() {
            " + interval '1 day'"
        } else {
            ""
        };
        vec![
            ("lease_until", lease_until),
            ("changed_at_raw", changed_raw),
            (
                "changed_at",
                format!("coalesce({changed_at}, {created_at}){rest_of_day}"),
            ),
            ("row_key", self.row_key_sql()),
            ("row_text", "ROW(t.*)::text".to_owned()),
            ("row_version", self.row_version_sql().to_owned()),
            ("row_locker", self.row_locker_sql().to_owned()),
            ("row_writer", self.row_writer_sql().to_owned()),
        ]
    }

    fn row_writer_sql(&self) -> &'static str {
        if self.has_xmin() && !self.schema.is_citus_coordinator() {
            // The counter of transactions wraps around, so `xmin` is measured back from its present value.
            "(txid_snapshot_xmax(txid_current_snapshot()) \
             - ((txid_snapshot_xmax(txid_current_snapshot()) - t.xmin::text::bigint) & 4294967295))"
        } else {
            "NULL::bigint"
        }
    }

    pub(super) fn has_xmin(&self) -> bool {
        let cluster = self.schema.cluster.as_ref();
        if cluster.is_some_and(|cluster| cluster.is_replicated(&self.table.from)) {
            return false;
        }
        self.schema
            .catalog_entry_for_relation(self.relation)
            .is_some_and(|table| table.is_table && !table.is_remote)
    }

    /// Returns the SQL for a row's version on Citus, which is its `xmin`. `near_rows.sql` reads the version through a
    /// separate CTE, because Citus fails on a system column wherever it finds that no shard can match. The row's text
    /// is not part of the version, because a worker node would format it in its own time zone.
    pub(super) fn xmin_version_sql(&self) -> Option<&'static str> {
        self.has_xmin().then_some("('@' || t.xmin::text)")
    }

    /// Returns the SQL columns of the table of status changes. The old and new status, which the table stores as the
    /// service's own status values, are translated to the console's state names.
    fn status_transition_columns(&self) -> Vec<(&'static str, String)> {
        let payments = self.schema.mapped_relation(Relation::Payments);
        let translated = |role: &str| {
            let word = column_source_as_text_sql(self.column_role_source(role));
            let cases = PAYMENT_STATE_NAMES.iter().flat_map(|(state, ours)| {
                let theirs = payments
                    .column_role_source(state)
                    .map_or(&[][..], ColumnRoleSource::column_names_or_status_values);
                theirs
                    .iter()
                    .map(move |theirs| format!(" WHEN {} THEN '{ours}'", quote_literal(theirs)))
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
            column_source_as_text_sql(self.column_role_source("from_status")),
            column_source_as_text_sql(self.column_role_source("to_status"))
        );
        vec![
            ("from_status", from),
            ("to_status", to),
            ("is_renaming", is_renaming),
            (
                "place",
                self.insertion_order_sql(
                    self.raw_and_timestamptz_sql(self.column_role_source("at"))
                        .0,
                ),
            ),
        ]
    }

    /// Returns the SQL expression that sorts rows in insertion order. That is the table's id if it is an integer, and
    /// the fallback `otherwise` if not.
    fn insertion_order_sql(&self, otherwise: String) -> String {
        let id = self
            .column_role_source("id")
            .filter(|id| sql::is_integer(self.column_source_type(id)));
        id.and_then(column_or_expression_sql).unwrap_or(otherwise)
    }

    pub(crate) fn is_date(&self, source: Option<&ColumnRoleSource>) -> bool {
        source.is_some_and(|source| self.column_source_type(source) == "date")
    }

    /// Whether a row's last change is known only by its date.
    pub(crate) fn changes_by_day(&self) -> bool {
        self.is_date(self.last_change_time_source())
    }

    /// Returns the source of a row's last change time. Without `updated_at` it is `created_at`, so a time window reads
    /// the rows that were created in it.
    fn last_change_time_source(&self) -> Option<&'s ColumnRoleSource> {
        self.column_role_source("updated_at")
            .or_else(|| self.column_role_source("created_at"))
    }

    /// Returns the SQL for the end of the lease, which is NULL while the lease is free. `assumed` is the lease's length
    /// in seconds if the table mapping sets no `lease`.
    fn lease_end_sql(&self, assumed: u64) -> String {
        if self.table.has_column_role("lease_until") || !self.table.has_column_role("locked_at") {
            return self
                .raw_and_timestamptz_sql(self.column_role_source("lease_until"))
                .1;
        }
        let seconds = self
            .table
            .duration_setting("lease")
            .map_or(assumed, |lease| lease.0);
        format!(
            "({} + interval '{seconds} seconds')",
            self.raw_and_timestamptz_sql(self.column_role_source("locked_at"))
                .1
        )
    }

    fn recovery_point_sql(&self) -> String {
        let word = column_source_as_text_sql(self.column_role_source("recovery_point"));
        let Some(ColumnRoleSource::Parts(points)) = self.column_role_source("points") else {
            return word;
        };
        let cases = RECOVERY_POINT_NAMES.iter().flat_map(|(point, ours)| {
            let theirs = points.get(*point).into_iter().flatten();
            theirs.map(move |theirs| format!(" WHEN {} THEN '{ours}'", quote_literal(theirs)))
        });
        let cases: String = cases.collect();
        if cases.is_empty() {
            word
        } else {
            format!("CASE {word}{cases} ELSE {word} END")
        }
    }

    /// Returns the SQL of the provider key. A key from a template is NULL when one of its parts is NULL.
    fn provider_key_sql(&self, source: Option<&ColumnRoleSource>) -> String {
        let Some(ColumnRoleSource::Template(template)) = source else {
            return column_source_as_text_sql(source);
        };
        let is_payment = self.relation == Relation::Payments;
        let link = if is_payment {
            self.idempotency_link_columns()
        } else {
            Vec::new()
        };
        let linked = |name: &str| {
            link.iter()
                .find(|(known, _)| *known == name)
                .map_or_default(|(_, sql)| sql.clone())
        };
        let part = |piece: TemplatePiece<String>| match piece {
            TemplatePiece::Literal(text) => quote_literal(&text),
            TemplatePiece::Placeholder(name) => match name.as_str() {
                "scope" if is_payment => linked("scope"),
                "scope" => self.scope_text_sql(self.column_role_source("scope")),
                "key" if is_payment => linked(PAYMENT_IDEMPOTENCY_KEY_ROLE),
                "key" => self.id_text_sql(self.column_role_source("key")),
                "payment" if is_payment => self.id_text_sql(self.column_role_source("id")),
                "payment" => self.optional_id_text_sql(self.column_role_source("payment_id")),
                _ => self.order_id_text_sql(),
            },
        };
        let parts: Vec<String> = split_template(template)
            .unwrap_or_default()
            .into_iter()
            .map(part)
            .collect();
        format!("(''::text || {})", parts.join(" || "))
    }

    /// Returns the condition that a row is in one of these states. Where possible it is one list of status values,
    /// because an index is most likely defined that way.
    pub(super) fn any_state_condition(&self, states: &[&str]) -> String {
        let is_word = |state: &&str| {
            let source = self.column_role_source(state);
            !matches!(source, Some(ColumnRoleSource::Where(_))) && !self.implies_state(state)
        };
        if states.iter().all(is_word) {
            return self.status_in_list_condition(states);
        }
        states
            .iter()
            .map(|state| format!("({})", self.row_in_state_condition_sql(state)))
            .collect::<Vec<_>>()
            .join(" OR ")
    }

    /// Whether a state that is not mapped follows from the others. A record that is neither done nor failed is in
    /// progress. Where `in_progress` is mapped, it stays as it is so that its index is used, and rule I16 reports the rest.
    pub(super) fn implies_state(&self, role: &str) -> bool {
        role == "in_progress"
            && self.table.has_column_role("done")
            && !self.table.has_column_role(role)
    }

    /// Returns the SQL condition that a row is in a state. The condition of an unmapped state is never true, unless the
    /// state is implied.
    fn row_in_state_condition_sql(&self, role: &str) -> String {
        if self.implies_state(role) {
            let named = self.any_state_condition(&["done", "failed", "unknown", "not_named"]);
            return format!("({named}) IS NOT TRUE");
        }
        match self.column_role_source(role) {
            Some(ColumnRoleSource::Where(condition)) => condition.clone(),
            _ => self.status_in_list_condition(&[role]),
        }
    }

    /// Returns the SQL condition that the status column has one of the values that are mapped to these states.
    fn status_in_list_condition(&self, states: &[&str]) -> String {
        let words = states
            .iter()
            .filter_map(|state| self.column_role_source(state))
            .flat_map(ColumnRoleSource::column_names_or_status_values);
        let words: Vec<String> = words.map(|word| quote_literal(word)).collect();
        match self.column_role_source("status") {
            Some(status)
                if self.schema.is_for_functions
                    && self.column_source_type(status) == sql::CITEXT
                    && !words.is_empty() =>
            {
                let words: Vec<String> =
                    words.iter().map(|word| format!("lower({word})")).collect();
                format!(
                    "{} IN ({})",
                    self.comparable_id_sql(Some(status)),
                    words.join(", ")
                )
            }
            Some(ColumnRoleSource::One(status)) if !words.is_empty() => {
                format!("{} IN ({})", quote_identifier(status), words.join(", "))
            }
            Some(ColumnRoleSource::Sql(status)) if !words.is_empty() => {
                format!("({status}) IN ({})", words.join(", "))
            }
            _ => "false".to_owned(),
        }
    }

    /// Returns the SQL of an id in the form that is used in comparisons, which is lower case for `citext`.
    pub(super) fn comparable_id_sql(&self, source: Option<&ColumnRoleSource>) -> String {
        if source.is_some_and(|source| self.column_source_type(source) == sql::CITEXT) {
            format!("lower({})", self.id_text_sql(source))
        } else {
            self.typed_id_sql(source)
        }
    }

    /// Returns the SQL of an id in its column's own type if that type can be compared, and otherwise as text.
    pub(super) fn typed_id_sql(&self, source: Option<&ColumnRoleSource>) -> String {
        let own =
            source.filter(|source| sql::is_comparable_id_type(self.column_source_type(source)));
        own.and_then(column_or_expression_sql)
            .unwrap_or_else(|| self.id_text_sql(source))
    }

    #[expect(
        clippy::unused_self,
        reason = "it is called beside the other forms of an id"
    )]
    pub(super) fn id_text_sql(&self, source: Option<&ColumnRoleSource>) -> String {
        source.and_then(column_or_expression_sql).map_or_else(
            || column_source_as_text_sql(source),
            |sql| format!("{sql}::text"),
        )
    }

    /// Returns the SQL of an optional id as text. An empty text becomes NULL, because some frameworks store that for a
    /// missing id.
    pub(super) fn optional_id_text_sql(&self, source: Option<&ColumnRoleSource>) -> String {
        if source.is_none() {
            column_source_as_text_sql(None)
        } else {
            format!("nullif({}, '')", self.id_text_sql(source))
        }
    }

    /// Returns the SQL of the order's id as text. A placeholder for "no order" becomes NULL, because unrelated payments
    /// share it.
    pub(super) fn order_id_text_sql(&self) -> String {
        let source = self.column_role_source("order_id");
        let placeholders = NO_ORDER_PLACEHOLDERS.iter().filter(|_| source.is_some());
        placeholders.fold(self.optional_id_text_sql(source), |id, none| {
            format!("nullif({id}, {})", quote_literal(none))
        })
    }

    /// Returns the SQL of the scope as text. Several columns are joined into one scope, and records without a scope all
    /// have the scope `key`.
    pub(super) fn scope_text_sql(&self, source: Option<&ColumnRoleSource>) -> String {
        match source {
            Some(ColumnRoleSource::Many(columns)) if !columns.is_empty() => {
                let columns: Vec<String> = columns
                    .iter()
                    .map(|column| format!("{}::text", column_sql(column)))
                    .collect();
                format!("concat_ws('/', {})", columns.join(", "))
            }
            Some(ColumnRoleSource::Many(_)) | None => "'key'::text".to_owned(),
            one => self.id_text_sql(one),
        }
    }

    pub(super) fn comparable_scope_sql(&self, source: Option<&ColumnRoleSource>) -> String {
        if source.and_then(column_or_expression_sql).is_some() {
            self.comparable_id_sql(source)
        } else {
            self.scope_text_sql(source)
        }
    }

    fn integer_sql(&self, source: Option<&ColumnRoleSource>) -> String {
        match source.and_then(|source| {
            Some((
                column_or_expression_sql(source)?,
                self.column_source_type(source),
            ))
        }) {
            Some((sql, type_name)) if sql::is_integer(type_name) => sql,
            Some((sql, _)) => sql::cast_id_for_comparison("int8", &sql),
            None => "NULL::bigint".to_owned(),
        }
    }

    /// Returns the SQL of the currency. A payment without a currency of its own has that of its order.
    fn currency_sql(&self) -> String {
        let orders = self.schema.mapped_relation(Relation::Orders);
        if self.relation != Relation::Payments
            || self.table.has_column_role("currency")
            || !orders.table.has_column_role("currency")
        {
            return column_source_as_text_sql(self.column_role_source("currency"));
        }
        let order = orders.cast_to_mapped_column_type(
            &self.comparable_id_sql(self.column_role_source("order_id")),
            "id",
        );
        // The order's columns must not hide the payment's, which an expression may name without a table.
        format!(
            "(SELECT (SELECT linked.currency FROM {} linked WHERE linked.id_raw = own.order_id LIMIT 1) FROM (SELECT {order} AS order_id) own)",
            cte_name(Relation::Orders)
        )
    }

    fn amount_source(&self) -> Option<&'s ColumnRoleSource> {
        self.column_role_source("amount")
            .or_else(|| self.column_role_source("total"))
    }

    /// Returns the SQL of an order's total in minor units of a payment's currency, because many orders store none. It is
    /// NULL if the order names another currency, or if the total is not positive.
    pub(super) fn total_sql(&self, alias: &str, currency: &str) -> String {
        let mut minor = format!("{alias}.total_raw");
        if self.uses_major_units() {
            minor = format!("{minor} * {}", sql::minor_units_per_major_sql(currency));
        }
        format!(
            "CASE WHEN (upper({alias}.currency) = upper({currency})) IS NOT FALSE AND {alias}.total_raw > 0 \
             AND {alias}.total_raw < 1e14 THEN round({minor})::bigint END"
        )
    }

    /// Returns the SQL of a stored amount in minor units of a currency that its own table does not have.
    pub(super) fn minor_units_sql(&self, stored: &str, currency: &str) -> String {
        if !self.uses_major_units() {
            return sql::exact_bigint_sql(stored);
        }
        sql::exact_bigint_sql(&format!(
            "{stored} * {}",
            sql::minor_units_per_major_sql(currency)
        ))
    }

    fn stored_amount_sql(&self) -> String {
        let amount = self.amount_source().and_then(column_or_expression_sql);
        amount.map_or_else(
            || "NULL::numeric".to_owned(),
            |amount| format!("{amount}::numeric"),
        )
    }

    /// Returns the SQL of the amount in minor units.
    pub(super) fn amount_in_minor_units_sql(&self) -> String {
        let Some((source, amount)) = self
            .amount_source()
            .and_then(|source| Some((source, column_or_expression_sql(source)?)))
        else {
            return "NULL::bigint".to_owned();
        };
        if self.uses_major_units() {
            sql::exact_bigint_sql(&format!(
                "{amount}::numeric * {}",
                sql::minor_units_per_major_sql(&self.currency_sql())
            ))
        } else if sql::is_integer(self.column_source_type(source)) {
            format!("{amount}::bigint")
        } else {
            sql::exact_bigint_sql(&format!("{amount}::numeric"))
        }
    }

    /// Whether the table stores amounts in major units, such as euros instead of cents.
    pub(super) fn uses_major_units(&self) -> bool {
        let Some(amount) = self.amount_source() else {
            return false;
        };
        match self.table.column_name_for_role("amount_unit") {
            Some(unit) => unit == "major",
            None => !sql::is_integer(self.column_source_type(amount)),
        }
    }

    /// Returns, as an SQL literal, the time zone of the timestamps that are stored without a zone.
    pub(super) fn time_zone_literal(&self) -> String {
        quote_literal(
            self.table
                .column_name_for_role("time_zone")
                .unwrap_or("UTC"),
        )
    }

    /// Returns two SQL expressions for a time: one in the column's own type, and one as an instant.
    pub(super) fn raw_and_timestamptz_sql(
        &self,
        source: Option<&ColumnRoleSource>,
    ) -> (String, String) {
        let Some((source, raw)) =
            source.and_then(|source| Some((source, column_or_expression_sql(source)?)))
        else {
            return (NULL_TIMESTAMP_SQL.to_owned(), NULL_TIMESTAMP_SQL.to_owned());
        };
        let instant = match self.column_source_type(source) {
            "timestamp" => format!("({raw} AT TIME ZONE {})", self.time_zone_literal()),
            "date" => format!(
                "({raw}::timestamp AT TIME ZONE {})",
                self.time_zone_literal()
            ),
            _ => raw.clone(),
        };
        (raw, instant)
    }

    /// Returns SQL that casts a value to the type of the table column behind a column role, which queries see as
    /// `…_raw`. An id that does not fit that type matches no row.
    pub(super) fn cast_to_mapped_column_type(&self, value: &str, role: &str) -> String {
        let linked_key;
        let source = match (role, self.schema.payment_to_record_link()) {
            ("changed_at", _) => self.last_change_time_source(),
            (PAYMENT_IDEMPOTENCY_KEY_ROLE, PaymentToRecordLink::Key { key, .. }) => {
                linked_key = key;
                Some(&linked_key)
            }
            _ => self.column_role_source(role),
        };
        let type_name = source.map_or("", |source| self.column_source_type(source));
        if role == "at" || role.ends_with("_at") {
            sql::cast_time_to_type(type_name, &self.time_zone_literal(), value)
        } else {
            sql::cast_id_for_comparison(type_name, value)
        }
    }

    /// Returns the operator and the value which say that a time column may lie after `time`. A date does so on that day too.
    pub(super) fn later_than_sql(&self, time: &str, role: &str) -> String {
        let source = match role {
            "changed_at" => self.last_change_time_source(),
            _ => self.column_role_source(role),
        };
        let operator = if self.is_date(source) { ">=" } else { ">" };
        format!("{operator} {}", self.cast_to_mapped_column_type(time, role))
    }

    /// Returns the SQL condition that the payment row with the alias `p` was created or changed after `$1` and no later
    /// than `$2`. Each timestamp column is compared separately, so that its index is used.
    pub(super) fn changed_in_window_condition(&self) -> String {
        let within = |role: &str| {
            let later = self.later_than_sql("$1", role);
            let until = self.cast_to_mapped_column_type("$2", role);
            format!("p.{role}_raw {later} AND p.{role}_raw <= {until}")
        };
        let is_always_set = |column| self.schema.is_never_null(self.relation, column);
        if !self.table.has_column_role("updated_at")
            || self
                .table
                .column_name_for_role("updated_at")
                .is_some_and(is_always_set)
        {
            format!("({})", within("changed_at"))
        } else {
            format!("({} OR {})", within("created_at"), within("changed_at"))
        }
    }
}

fn column_source_as_text_sql(source: Option<&ColumnRoleSource>) -> String {
    match source {
        Some(ColumnRoleSource::One(column)) => format!("{}::text", column_sql(column)),
        Some(ColumnRoleSource::Sql(sql)) => format!("nullif(({sql})::text, '')"),
        Some(ColumnRoleSource::Value(value)) => format!("{}::text", quote_literal(value)),
        Some(
            ColumnRoleSource::Where(_)
            | ColumnRoleSource::Many(_)
            | ColumnRoleSource::Template(_)
            | ColumnRoleSource::Parts(_),
        )
        | None => "NULL::text".to_owned(),
    }
}
