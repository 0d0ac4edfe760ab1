//! A query is written once, and filled in for the tables of each database. `queries/README.md` explains the placeholders.

use std::collections::BTreeMap;

use strum::VariantArray as _;

use super::finish::{self, DirectWriteAction, LateWorkerBehaviour};
use crate::link::PaymentToRecordLink;
use crate::profile::SchemaInstallLevel;
use crate::relation::cte_name;
use crate::schema::PAYMENT_IDEMPOTENCY_KEY_ROLE;
use crate::sql::CITEXT;
use crate::statement::{Checked, KeyedEntry};
use crate::working_set::Subset;
use crate::{
    ColumnRoleSource, Relation, RelationMapping, Schema, UNFINISHED_PAYMENT_STATES, library,
};
use payments::terms::{PaymentsAllowedPerOrder, SendFence};

/// Renders the SQL templates below `queries/` for one database's mapped tables.
#[derive(Debug)]
pub(crate) struct QueryTemplates<'s> {
    schema: &'s Schema,
    installed: SchemaInstallLevel,
    columns: BTreeMap<Relation, Vec<(String, String)>>,
}

/// The entries for a statement's relations, and those of them that can read by key.
struct WithList {
    entries: Vec<String>,
    keyed: Vec<KeyedEntry>,
}

impl<'s> QueryTemplates<'s> {
    pub(crate) fn new(schema: &'s Schema, installed: SchemaInstallLevel) -> Self {
        let columns = Relation::VARIANTS
            .iter()
            .map(|relation| (*relation, schema.mapped_relation(*relation).columns()));
        Self {
            schema,
            installed,
            columns: columns.collect(),
        }
    }

    /// Renders a built-in query file as an SQL statement for this database's tables. The error says what the table
    /// mapping lacks for that query.
    pub(crate) fn render_file(&self, file: &str) -> Result<Checked, String> {
        let text =
            library::sql_file_with_includes(file).ok_or_else(|| format!("{file} is missing"))?;
        if let Some(roles) = sqltext::header(&text, "-- roles: ") {
            roles
                .split(", ")
                .try_for_each(|role| self.check_template_condition(role))?;
        }
        let reads = sqltext::header(&text, "-- reads: ");
        let mut kept = sqltext::apply_conditional_blocks(&text, &|condition| match condition {
            "single" => reads == Some("single"),
            "holders" => reads != Some("no holders"),
            _ => self.check_template_condition(condition).is_ok(),
        });
        kept =
            sqltext::replace_undefined_cte_names(&kept, &|name| name.parse::<Relation>().is_ok());
        for relation in Relation::VARIANTS {
            sqltext::rename_relation(&mut kept, relation.as_str(), &cte_name(*relation));
        }
        // A function's query is about its `unstuck.target`, and any other about the operation of `own_rows.sql`.
        let own_tenant =
            sqltext::header(&text, "-- tenant: ").unwrap_or(self.schema.own_tenant_sql());
        kept = kept.replace(" in own tenant}", &format!(" in {own_tenant}}}"));
        if !kept.contains("own_tenant AS") {
            kept = kept.replace(" in own shard}", " in any shard}");
        }
        let mut places = kept.split('{');
        let mut own = places.next().unwrap_or_default().to_owned();
        let mut subsets = Vec::new();
        for after in places {
            let known = after.split_once('}').and_then(|(place, rest)| {
                let sql = self
                    .expand_subset(place, &mut subsets)
                    .or_else(|| self.expand_placeholder(place))?;
                Some(sql + rest)
            });
            own.push_str(&known.unwrap_or_else(|| format!("{{{after}")));
        }
        let WithList { entries, keyed } = self.relation_ctes(&own, &subsets);
        let (relations, query) = open_with_list(&entries, own.trim_end());
        let sql = format!("{relations}{query}");
        // The parameters are counted in the template, because a placeholder may leave one out.
        let checked = Checked::from_generated_sql(file, sql, &(kept + &own));
        Ok(checked.with_relations(relations.len(), keyed))
    }

    /// Expands `{payments: open}` to the name of an entry. A subset that no index finds gets one of its own.
    fn expand_subset(&self, place: &str, keyed: &mut Vec<Subset>) -> Option<String> {
        let subset = Subset::parse(place)?;
        if !self.schema.reads_by_key(subset.relation, subset.search()) {
            return Some(cte_name(subset.relation));
        }
        if !keyed.contains(&subset) {
            keyed.push(subset);
        }
        let position = keyed.iter().position(|known| *known == subset)?;
        Some(format!("{}_{position}", cte_name(subset.relation)))
    }

    /// Checks whether a query template's condition, such as `payments.order_id`, `outbox` or `not installed`, holds for
    /// this database. The error says what has to be mapped.
    pub(crate) fn check_template_condition(&self, wanted: &str) -> Result<(), String> {
        if let Some((one, other)) = wanted.split_once(" or ") {
            return self
                .check_template_condition(one)
                .or_else(|why| self.check_template_condition(other).or(Err(why)));
        }
        if let Some(unwanted) = wanted.strip_prefix("not ") {
            return self
                .check_template_condition(unwanted)
                .map_or(Ok(()), |()| {
                    Err(format!("it does not apply to tables with {unwanted}"))
                });
        }
        if wanted == "installed" {
            return self.installed.require_readable();
        }
        self.schema.require_mapped(wanted)
    }

    /// Returns the common table expressions for the relations that a query refers to. Each selects only the columns
    /// that the query mentions.
    fn relation_ctes(&self, query: &str, subsets: &[Subset]) -> WithList {
        let mut mentioned = sqltext::Words::default();
        mentioned.add(query);
        let mut entries = Vec::new();
        let mut keyed = Vec::new();
        // A relation may refer to those before it.
        for (relation, columns) in self.columns.iter().rev() {
            let name = cte_name(*relation);
            let stamped = format!("{name}_stamped");
            let is_read = mentioned.contains(name.as_str());
            let is_read_stamped = mentioned.contains(stamped.as_str());
            let has_subset = subsets.iter().any(|subset| subset.relation == *relation);
            if !is_read && !is_read_stamped && !has_subset {
                continue;
            }
            let used: Vec<&(String, String)> = columns
                .iter()
                .filter(|(column, _)| mentioned.contains(column.as_str()))
                .collect();
            let bound = self.schema.mapped_relation(*relation);
            let from = bound.filtered_from_clause_sql();
            let list = select_list(&used, None);
            for (position, subset) in subsets.iter().enumerate() {
                if subset.relation == *relation {
                    let entry = KeyedEntry {
                        subset: *subset,
                        head: format!("{name}_{position} AS NOT MATERIALIZED ("),
                        whole_table: format!("SELECT {list} {from}"),
                        lookup: bound.lookup_sql(&list),
                    };
                    entries.push(format!("{}{})", entry.head, entry.whole_table));
                    keyed.push(entry);
                }
            }
            if is_read {
                entries.push(format!("{name} AS NOT MATERIALIZED (SELECT {list} {from})"));
            }
            if is_read_stamped {
                let list = select_list(&used, bound.xmin_version_sql());
                entries.push(format!(
                    "{stamped} AS NOT MATERIALIZED (SELECT {list} {from})"
                ));
            }
            for (_, sql) in used {
                if sql.contains(" linked ") {
                    mentioned.add(sql);
                }
            }
        }
        entries.reverse();
        WithList { entries, keyed }
    }

    /// Returns the SQL that replaces a placeholder, or `None` if the braces belong to the SQL itself.
    fn expand_placeholder(&self, place: &str) -> Option<String> {
        if place == "live in staging" {
            return Some(
                (!self
                    .schema
                    .charge_modes_allowed_in_staging()
                    .allows_only_test_charges())
                .to_string(),
            );
        }
        if place == "worker life" {
            return Some(self.schema.max_worker_seconds_past_lease().to_string());
        }
        if let Some(rest) = place.strip_prefix("total of ") {
            let (alias, currency) = rest.split_once(" in ")?;
            return Some(
                self.schema
                    .mapped_relation(Relation::Orders)
                    .total_sql(alias, currency),
            );
        }
        if let Some(rest) = place.strip_prefix("refund of ") {
            let (stored, currency) = rest.split_once(" in ")?;
            return Some(
                self.schema
                    .mapped_relation(Relation::Refunds)
                    .minor_units_sql(stored, currency),
            );
        }
        if let Some(condition) = place.strip_prefix("has ") {
            return Some(self.check_template_condition(condition).is_ok().to_string());
        }
        if let Some((one, other)) = place.split_once(" may be ") {
            // As a CASE, the planner expects half of the rows to pass. It would expect almost none to pass a comparison.
            return Some(format!(
                "CASE WHEN lower({one}) <> lower({other}) THEN false ELSE true END"
            ));
        }
        self.expand_tenant_placeholder(place)
            .or_else(|| self.expand_belongs_to_placeholder(place))
            .or_else(|| self.expand_cast_placeholder(place))
    }

    /// Expands `{refunds r in TENANT}`, and `{payments p ordered in TENANT}` for rows that are found by their order.
    fn expand_tenant_placeholder(&self, place: &str) -> Option<String> {
        let (relation, rest) = place.split_once(' ')?;
        let relation: Relation = relation.parse().ok()?;
        let (alias, rest) = rest.split_once(' ')?;
        let tenant = match rest.strip_prefix("ordered in ") {
            Some(_) if self.schema.tenant_column(Relation::Orders).is_none() => {
                return Some("true".to_owned());
            }
            Some(tenant) => tenant,
            None => rest.strip_prefix("in ")?,
        };
        let condition = match tenant {
            "own shard" => self.schema.in_own_shard_sql(relation, alias),
            "any shard" => None,
            _ => self.schema.in_tenant_sql(relation, alias, tenant),
        };
        Some(condition.unwrap_or_else(|| "true".to_owned()))
    }

    /// Expands the placeholders `{payments p of SCOPE, KEY}` and `{payments p is SCOPE, KEY}` to the condition that a
    /// row belongs to that record or operation.
    fn expand_belongs_to_placeholder(&self, place: &str) -> Option<String> {
        let mut words = place.splitn(4, ' ');
        let relation: Relation = words.next()?.parse().ok()?;
        let alias = words.next()?;
        let verb = words.next()?;
        let (scope, key) = words.next()?.split_once(", ")?;
        match verb {
            "of" => Some(
                self.schema
                    .belongs_to_record_sql(relation, alias, scope, key),
            ),
            "is" => Some(self.schema.payment_has_scope_and_key_sql(alias, scope, key)),
            _ => None,
        }
    }

    /// Expands the placeholders that convert a value to a column's type: `{VALUE as payments.id}`,
    /// `{> TIME as payments.changed_at}`, `{SECONDS seconds before payments.created_at}` and `{$1 touched payments.changed_at}`.
    fn expand_cast_placeholder(&self, place: &str) -> Option<String> {
        let (how, role) = place.rsplit_once(' ')?;
        let (relation, role) = role.split_once('.')?;
        let bound = self.schema.mapped_relation(relation.parse().ok()?);
        if let Some(value) = how.strip_suffix(" as") {
            if let Some(time) = value.strip_prefix("> ") {
                return Some(bound.later_than_sql(time, role));
            }
            return Some(bound.cast_to_mapped_column_type(value, role));
        }
        if let Some(seconds) = how.strip_suffix(" seconds before") {
            return Some(bound.cast_to_mapped_column_type(
                &format!("(now() - interval '1 second' * {seconds}::bigint)"),
                role,
            ));
        }
        (how == "$1 touched").then(|| bound.changed_in_window_condition())
    }
}

impl Schema {
    /// Checks that the table mapping has the named table, column role or property, such as `payments.unfinished`. The
    /// error says what to add to the mapping.
    pub(super) fn require_mapped(&self, wanted: &str) -> Result<(), String> {
        match wanted {
            "payments.once"
                if self.mapping.payments_per_order() == PaymentsAllowedPerOrder::Several =>
            {
                return Err(
                    "the mapping allows an order to be paid several times (order_paid = \
                     \"several\")"
                        .to_owned(),
                );
            }
            "payments.once" => return Ok(()),
            "payments.changes_by_day"
                if self.mapped_relation(Relation::Payments).changes_by_day() =>
            {
                return Ok(());
            }
            "payments.changes_by_day" => {
                return Err("a payment's change has a time of day".to_owned());
            }
            "payments.corrected" if self.may_correct() && self.can_check_corrections() => {
                return Ok(());
            }
            "payments.corrected" => return Err("corrections are off".to_owned()),
            "payments.rowless" if self.mapping.records_rowless_charges() => return Ok(()),
            "payments.rowless" => {
                return Err("[finish] cannot record a charge without a row".to_owned());
            }
            "payments.tied" if self.ties_records_by_charge() => return Ok(()),
            "payments.tied" => {
                return Err(
                    "a record's payment is linked to it, or is not written with it".to_owned(),
                );
            }
            "payments.resent" if self.mapping.resend_endpoint().is_some() => return Ok(()),
            "payments.resent" => return Err("[finish] has no `resend`".to_owned()),
            "retried" if self.mapping.uncharged_terms().retry_command.is_some() => return Ok(()),
            "retried" => return Err("[finish] has no `retry_command`".to_owned()),
            "fenced" if self.mapping.uncharged_terms().send == SendFence::Declared => return Ok(()),
            "fenced" => return Err("[finish] has no `fenced_send`".to_owned()),
            "scanned" if self.has_unindexed_search() => return Ok(()),
            "scanned" => return Err("the tables have their indexes".to_owned()),
            "distributed" if self.is_citus_coordinator() => return Ok(()),
            "distributed" => return Err("this server is not Citus".to_owned()),
            "payments.last" if self.writes_payment_row_last() => return Ok(()),
            "payments.last" => {
                return Err(
                    "your service writes the payment row before it calls the provider".to_owned(),
                );
            }
            _ => {}
        }
        let (name, role) = wanted.split_once('.').unwrap_or((wanted, ""));
        let relation: Relation = name
            .parse()
            .map_err(|_| format!("there is no relation {name}"))?;
        let section = self.mapping.config_section_name(relation);
        let has_own_key = self
            .table(Relation::Payments)
            .is_some_and(|payments| payments.has_column_role(PAYMENT_IDEMPOTENCY_KEY_ROLE));
        let Some(table) = self.table(relation) else {
            // Without records, it is the payments' own state that shows what is stuck.
            if wanted == "idempotency_keys.unfinished" && self.table(Relation::Payments).is_some() {
                self.require_mapped("payments.unfinished")?;
            }
            if relation == Relation::IdempotencyKeys && has_own_key {
                return Err(
                    "no table of idempotency records is mapped, so a stuck payment is listed \
                     under Unknown instead"
                        .to_owned(),
                );
            }
            return Err(format!(
                "no table of {} is mapped. Add {section}",
                name.replace('_', " ")
            ));
        };
        let (is_mapped, to_add) = match (relation, role) {
            (_, "") => return Ok(()),
            (Relation::IdempotencyKeys, "unfinished") => (
                table.has_column_role("in_progress") || table.has_column_role("done"),
                "in_progress".to_owned(),
            ),
            (_, "unfinished") => (
                table.has_unfinished_state_mapping(),
                UNFINISHED_PAYMENT_STATES.join(", "),
            ),
            (_, "tenant") => (
                self.tenant_column(relation).is_some(),
                "a tenant in the primary key".to_owned(),
            ),
            _ if let Some(Ok(search)) = role.strip_prefix("scanned_for_").map(str::parse) => (
                self.reads_by_key(relation, search),
                "a table without this index".to_owned(),
            ),
            (_, "leased") => (table.has_lease(), "lease_until".to_owned()),
            (Relation::Orders, "written") => (
                self.updates_relation(relation)
                    || self.mapping.command(DirectWriteAction::Fail).is_some(),
                "[finish]".to_owned(),
            ),
            (_, "finished_here") => (
                DirectWriteAction::OUTCOMES
                    .iter()
                    .any(|step| self.writes_step(*step))
                    || self.mapping.command(DirectWriteAction::Fail).is_some(),
                "[finish]".to_owned(),
            ),
            (Relation::Orders, "served") => (
                table.has_column_role("paid")
                    && self.require_mapped("payments.once").is_ok()
                    && self
                        .require_mapped("payments.order_id")
                        .or_else(|_| self.require_mapped("idempotency_keys.order_id"))
                        .is_ok(),
                "paid".to_owned(),
            ),
            (Relation::Orders, "paid_by_status") => (
                !matches!(
                    table.column_role_source("paid"),
                    Some(ColumnRoleSource::Where(_))
                ),
                "paid".to_owned(),
            ),
            (_, "caseless_order") => (
                table.column_role_source("order_id").is_some_and(|id| {
                    self.mapped_relation(relation).column_source_type(id) == CITEXT
                }),
                "order_id".to_owned(),
            ),
            (Relation::Payments, "record_key") => (
                matches!(
                    self.payment_to_record_link(),
                    PaymentToRecordLink::Key { .. }
                ),
                "record = { key = … }".to_owned(),
            ),
            (Relation::Payments, "record_late") => (
                matches!(
                    self.payment_to_record_link(),
                    PaymentToRecordLink::Shared {
                        role: "payment_id" | "provider_ref",
                        ..
                    }
                ),
                "record = { payment_id = … }".to_owned(),
            ),
            (Relation::Payments, "own_provider") => (
                matches!(
                    table.column_role_source("provider"),
                    Some(ColumnRoleSource::One(_) | ColumnRoleSource::Sql(_))
                ),
                "provider".to_owned(),
            ),
            (Relation::Payments, "keyed") => (
                table.has_column_role("order_id")
                    && (table.has_column_role("record") || has_own_key),
                "order_id and record".to_owned(),
            ),
            (Relation::Payments, "currency") => (
                table.has_column_role(role) || self.require_mapped("orders.currency").is_ok(),
                role.to_owned(),
            ),
            (Relation::Payments, _) => (table.has_column_role(role), role.to_owned()),
            (_, "record") => (
                self.can_join_to_idempotency_record(relation),
                "scope and key".to_owned(),
            ),
            _ => (table.has_column_role(role), role.to_owned()),
        };
        if is_mapped {
            Ok(())
        } else {
            Err(format!("nothing is mapped for {to_add} in {section}"))
        }
    }

    /// Whether `[finish.adopt]` writes a record and a payment that may have no link until they are finished.
    fn ties_records_by_charge(&self) -> bool {
        let step = DirectWriteAction::Adopt;
        self.table(Relation::IdempotencyKeys).is_some()
            && !self.writes_payment_row_last()
            && !self.is_citus_coordinator()
            && !self.mapping.is_idempotency_key_on_payment_row()
            && !matches!(
                self.payment_to_record_link(),
                PaymentToRecordLink::Key { .. }
            )
            && self.mapping.command(step).is_none()
            && (self.own_sql(step).is_some()
                || self
                    .update_statement(step, Relation::IdempotencyKeys)
                    .is_some())
    }

    /// Returns true if an idempotency record without a payment row is normal, because the service writes that row at
    /// the end of the operation or keeps none.
    pub(super) fn writes_payment_row_last(&self) -> bool {
        !self
            .table(Relation::Payments)
            .is_some_and(RelationMapping::has_unfinished_state_mapping)
            || finish::declares_payment_insert(&self.mapping)
    }

    pub(super) fn charge_modes_allowed_in_staging(
        &self,
    ) -> payments::terms::NonProductionChargeModes {
        let finish = self.mapping.finish.as_ref();
        finish.map_or_default(|finish| finish.staging_charges)
    }

    /// Returns for how many seconds after its lease has ended a service worker may still write without noticing that
    /// the payment was resumed.
    pub(super) fn max_worker_seconds_past_lease(&self) -> u64 {
        match self
            .mapping
            .finish
            .as_ref()
            .map(|finish| finish.late_worker)
        {
            Some(LateWorkerBehaviour::LivesFor(life)) => life.0,
            Some(LateWorkerBehaviour::Guarded) | None => 0,
        }
    }
}

/// Returns the list of a SELECT. `version` takes the place of the usual `row_version`.
fn select_list(columns: &[&(String, String)], version: Option<&str>) -> String {
    let list: Vec<String> = columns
        .iter()
        .map(|(column, sql)| match version {
            Some(version) if column == "row_version" => format!("{version} AS {column}"),
            Some(_) | None => format!("{sql} AS {column}"),
        })
        .collect();
    list.join(", ")
}

/// Returns the start of a WITH list with these entries, and the part of `sql` that has to follow it.
fn open_with_list<'s>(entries: &[String], sql: &'s str) -> (String, &'s str) {
    match (entries.join(",\n"), sql.strip_prefix("WITH")) {
        (none, _) if none.is_empty() => (none, sql),
        (entries, Some(rest)) => (format!("WITH {entries},\n"), rest.trim_start()),
        (entries, None) => (format!("WITH {entries}\n"), sql),
    }
}

#[cfg(test)]
mod tests;
