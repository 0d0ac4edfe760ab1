//! A query is written once, and filled in for the tables of each database. `queries/README.md` explains the placeholders.

use std::collections::{BTreeMap, BTreeSet};

use strum::VariantArray as _;

use super::finish::{self, LateWorker, Step};
use super::link::Link;
use super::relation::entry_name;
use super::schema::OWN_KEY;
use super::sql::CITEXT;
use super::{Relation, Schema, Source, Table, UNFINISHED};
use crate::library;
use crate::profile::Installed;
use crate::statement::Checked;
use triage::case::OrderPaid;

/// Fills in the files below `queries/` for one schema.
#[derive(Debug)]
pub(crate) struct Templates<'s> {
    schema: &'s Schema,
    installed: Installed,
    columns: BTreeMap<Relation, Vec<(String, String)>>,
}

impl<'s> Templates<'s> {
    pub(crate) fn new(schema: &'s Schema, installed: Installed) -> Self {
        let columns = Relation::VARIANTS
            .iter()
            .map(|relation| (*relation, schema.bound(*relation).columns()));
        Self {
            schema,
            installed,
            columns: columns.collect(),
        }
    }

    /// Returns the statement of a file, or what the mapping lacks for it.
    pub(crate) fn fill(&self, file: &str) -> Result<Checked, String> {
        let text = library::with_parts(file).ok_or_else(|| format!("{file} is missing"))?;
        let header = |name: &str| text.lines().find_map(|line| line.strip_prefix(name));
        if let Some(roles) = header("-- roles: ") {
            roles.split(", ").try_for_each(|role| self.has(role))?;
        }
        let is_single = header("-- reads: ") == Some("single");
        let mut kept = kept_lines(&text, |condition| {
            if condition == "single" {
                is_single
            } else {
                self.has(condition).is_ok()
            }
        });
        kept = without_unfetched(&kept);
        for relation in Relation::VARIANTS {
            for keyword in ["FROM", "JOIN"] {
                kept = kept.replace(
                    &format!("{keyword} {} ", relation.as_str()),
                    &format!("{keyword} {} ", entry_name(*relation)),
                );
            }
        }
        let mut places = kept.split('{');
        let mut own = places.next().unwrap_or_default().to_owned();
        for after in places {
            let known = after
                .split_once('}')
                .and_then(|(place, rest)| Some(self.expression(place)? + rest));
            own.push_str(&known.unwrap_or_else(|| format!("{{{after}")));
        }
        // The parameters are counted in the template, because a placeholder may leave one out.
        Ok(Checked::written(
            file,
            with_entries(&self.entries(&own), own.trim_end()),
            &(kept + &own),
        ))
    }

    /// Checks a condition such as `payments.order_id`, `outbox` or `not installed`. The error names what to map.
    pub(crate) fn has(&self, wanted: &str) -> Result<(), String> {
        if let Some((one, other)) = wanted.split_once(" or ") {
            return self.has(one).or_else(|why| self.has(other).or(Err(why)));
        }
        if let Some(unwanted) = wanted.strip_prefix("not ") {
            return self.has(unwanted).map_or(Ok(()), |()| {
                Err(format!("it does not apply to tables with {unwanted}"))
            });
        }
        let level = match wanted {
            "installed" => Installed::Log,
            "reports" => Installed::Reports,
            "current" => Installed::Current,
            _ => return self.schema.has(wanted),
        };
        if self.installed >= level {
            Ok(())
        } else {
            Err(self.installed.lack().to_owned())
        }
    }

    /// The WITH entries for the relations that a query names, each with only the columns that are mentioned.
    fn entries(&self, query: &str) -> Vec<String> {
        let mut mentioned: BTreeSet<&str> = words(query).collect();
        let mut entries = Vec::new();
        // A relation may refer to those before it.
        for (relation, columns) in self.columns.iter().rev() {
            let name = entry_name(*relation);
            let stamped = format!("{name}_stamped");
            let is_read = mentioned.contains(name.as_str());
            let is_read_stamped = mentioned.contains(stamped.as_str());
            if !is_read && !is_read_stamped {
                continue;
            }
            let used: Vec<&(String, String)> = columns
                .iter()
                .filter(|(column, _)| mentioned.contains(column.as_str()))
                .collect();
            let bound = self.schema.bound(*relation);
            let entry = |name: &str, version: Option<&str>| {
                let list: Vec<String> = used
                    .iter()
                    .map(|(column, sql)| {
                        let version = version.filter(|_| column == "row_version");
                        format!("{} AS {column}", version.unwrap_or(sql))
                    })
                    .collect();
                format!(
                    "{name} AS NOT MATERIALIZED (SELECT {} {})",
                    list.join(", "),
                    bound.rows()
                )
            };
            entries.extend(is_read.then(|| entry(&name, None)));
            entries.extend(is_read_stamped.then(|| entry(&stamped, bound.stamp())));
            mentioned.extend(
                used.into_iter()
                    .filter(|(_, sql)| sql.contains(" linked "))
                    .flat_map(|(_, sql)| words(sql)),
            );
        }
        entries.reverse();
        entries
    }

    /// What stands for a placeholder; `None` for braces that belong to the SQL.
    fn expression(&self, place: &str) -> Option<String> {
        if place == "live in staging" {
            return Some((!self.schema.staging_charges().is_test()).to_string());
        }
        if place == "worker life" {
            return Some(self.schema.worker_life().to_string());
        }
        if let Some(condition) = place.strip_prefix("has ") {
            return Some(self.has(condition).is_ok().to_string());
        }
        if let Some(report) = place.strip_suffix(" counts") {
            // Older schemas cannot withdraw a report.
            return Some(if self.has("current").is_ok() {
                format!("{report}.withdrawal IS NULL")
            } else {
                "true".to_owned()
            });
        }
        if let Some((one, other)) = place.split_once(" may be ") {
            // As a CASE, the planner expects half of the rows to pass. It would expect almost none to pass a comparison.
            return Some(format!(
                "CASE WHEN lower({one}) <> lower({other}) THEN false ELSE true END"
            ));
        }
        self.membership(place).or_else(|| self.conversion(place))
    }

    /// `{payments p of SCOPE, KEY}` and `{payments p is SCOPE, KEY}`.
    fn membership(&self, place: &str) -> Option<String> {
        let mut words = place.splitn(4, ' ');
        let relation: Relation = words.next()?.parse().ok()?;
        let alias = words.next()?;
        let verb = words.next()?;
        let (scope, key) = words.next()?.split_once(", ")?;
        match verb {
            "of" => Some(self.schema.belongs_to_record(relation, alias, scope, key)),
            "is" => Some(self.schema.belongs_to_operation(alias, scope, key)),
            _ => None,
        }
    }

    /// `{VALUE as payments.id}`, `{SECONDS seconds before payments.created_at}` and `{$1 touched payments.changed_at}`.
    fn conversion(&self, place: &str) -> Option<String> {
        let (how, role) = place.rsplit_once(' ')?;
        let (relation, role) = role.split_once('.')?;
        let bound = self.schema.bound(relation.parse().ok()?);
        if let Some(value) = how.strip_suffix(" as") {
            return Some(bound.parameter(value, role));
        }
        if let Some(seconds) = how.strip_suffix(" seconds before") {
            return Some(bound.parameter(
                &format!("(now() - interval '1 second' * {seconds}::bigint)"),
                role,
            ));
        }
        (how == "$1 touched").then(|| bound.touched())
    }
}

impl Schema {
    /// Checks that a relation, a role or a property such as `payments.unfinished` is mapped. The error names what to add.
    pub(super) fn has(&self, wanted: &str) -> Result<(), String> {
        match wanted {
            "payments.once" if self.mapping.order_paid() == OrderPaid::Several => {
                return Err(
                    "the mapping allows an order to be paid several times (order_paid = \
                     \"several\")"
                        .to_owned(),
                );
            }
            "payments.once" => return Ok(()),
            "distributed" if self.is_distributed() => return Ok(()),
            "distributed" => return Err("this server is not Citus".to_owned()),
            "payments.last" if self.writes_payment_last() => return Ok(()),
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
        let section = self.mapping.section(relation);
        let has_own_key = self
            .table(Relation::Payments)
            .is_some_and(|payments| payments.has(OWN_KEY));
        let Some(table) = self.table(relation) else {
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
            (_, "unfinished") => (table.has_unfinished_state(), UNFINISHED.join(", ")),
            (_, "leased") => (table.has_lease(), "lease_until".to_owned()),
            (Relation::Orders, "written") => (self.updates(relation), "[finish]".to_owned()),
            (Relation::Orders, "finished_here") => (
                [Step::Adopt, Step::Fail]
                    .iter()
                    .any(|step| !finish::statements(self, *step).is_empty()),
                "[finish]".to_owned(),
            ),
            (Relation::Orders, "served") => (
                table.has("paid")
                    && self.has("payments.once").is_ok()
                    && self
                        .has("payments.order_id")
                        .or_else(|_| self.has("idempotency_keys.order_id"))
                        .is_ok(),
                "paid".to_owned(),
            ),
            (Relation::Orders, "paid_by_status") => (
                !matches!(table.source("paid"), Some(Source::Where(_))),
                "paid".to_owned(),
            ),
            (_, "caseless_order") => (
                table
                    .source("order_id")
                    .is_some_and(|id| self.bound(relation).type_of(id) == CITEXT),
                "order_id".to_owned(),
            ),
            (Relation::Payments, "record_key") => (
                matches!(self.link(), Link::Key { .. }),
                "record = { key = … }".to_owned(),
            ),
            (Relation::Payments, "keyed") => (
                table.has("order_id") && (table.has("record") || has_own_key),
                "order_id and record".to_owned(),
            ),
            (Relation::Payments, "currency") => (
                table.has(role) || self.has("orders.currency").is_ok(),
                role.to_owned(),
            ),
            (Relation::Payments, _) => (table.has(role), role.to_owned()),
            (_, "record") => (self.names_record(relation), "scope and key".to_owned()),
            _ => (table.has(role), role.to_owned()),
        };
        if is_mapped {
            Ok(())
        } else {
            Err(format!("nothing is mapped for {to_add} in {section}"))
        }
    }

    /// Whether a record without a payment row is normal: the service writes the row when it finishes, or keeps none.
    pub(super) fn writes_payment_last(&self) -> bool {
        !self
            .table(Relation::Payments)
            .is_some_and(Table::has_unfinished_state)
            || finish::inserts_payment_by_name(&self.mapping)
    }

    pub(super) fn staging_charges(&self) -> payments::terms::StagingCharges {
        let finish = self.mapping.finish.as_ref();
        finish
            .map(|finish| finish.staging_charges)
            .unwrap_or_default()
    }

    /// How many seconds after its lease a worker may still write without noticing a resume.
    pub(super) fn worker_life(&self) -> u64 {
        match self
            .mapping
            .finish
            .as_ref()
            .map(|finish| finish.late_worker)
        {
            Some(LateWorker::LivesFor(life)) => life.0,
            Some(LateWorker::Guarded) | None => 0,
        }
    }
}

fn words(sql: &str) -> impl Iterator<Item = &str> {
    sql.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_')
}

/// A name such as `near_payments` or `near_payments_by_ref` stands for the relation itself, unless the query defines it.
fn without_unfetched(query: &str) -> String {
    let mut plain = query.to_owned();
    for name in words(query) {
        let Some(rest) = name.strip_prefix("near_") else {
            continue;
        };
        let relation = rest
            .split_once("_by_")
            .map_or(rest, |(relation, _)| relation);
        if relation.parse::<Relation>().is_ok() && !query.contains(&format!("{name} AS ")) {
            plain = plain.replace(&format!("{name} "), &format!("{relation} "));
        }
    }
    plain
}

/// The statement with more entries at the head of its WITH list.
fn with_entries(entries: &[String], sql: &str) -> String {
    match (entries.join(",\n"), sql.strip_prefix("WITH")) {
        (none, _) if none.is_empty() => sql.to_owned(),
        (entries, Some(rest)) => format!("WITH {entries},\n{}", rest.trim_start()),
        (entries, None) => format!("WITH {entries}\n{sql}"),
    }
}

/// The text without comments, and with those sides of `-- if`, `-- else` and `-- end` that hold.
fn kept_lines(text: &str, holds: impl Fn(&str) -> bool) -> String {
    let mut open = Vec::<bool>::new();
    let mut kept = String::with_capacity(text.len());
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
