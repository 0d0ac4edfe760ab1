//! The section that `init` opens in the editor where it cannot learn a step's rows.
//!
//! A row whose values are all known stays a row. Each other row of the payment becomes a plain UPDATE, and the service's
//! other tables are listed as comments.

use std::fmt::Write as _;

use rehearsal::footprint::Footprint;
use rehearsal::footprint::table::Table;
use rehearsal::history::PaymentOperationRowKind::{self, Order, Payment, Record};
use rehearsal::history::RehearsedRecoveryStep;

use super::finish::{heading, step_lines};
use crate::infer::finish::proposal::{RowWrite, Target, is_unlearned};
use crate::infer::finish::sql::jsonb_argument_sql;
use crate::{DiscoveredDatabase, ProposedResumeWrites};

const HELP: &str = "\
# Say what your service writes for this outcome, then save and quit.
# The SQL runs once for each payment, after the rows above it. It is rolled back
# unless it finishes that payment and changes no other.
# Write placeholders without quotes: {payment}, {order}, {ref}, {amount},
# {currency}, {key}, {now} or {payment.COLUMN}.
# Each UPDATE has to write one row, and each INSERT at least one, unless the
# line above it is: -- any rows
";

const MAX_TABLES_LISTED: usize = 40;

impl ProposedResumeWrites {
    pub fn section_to_edit(
        &self,
        step: RehearsedRecoveryStep,
        schema: &str,
        found: &DiscoveredDatabase,
        footprint: &Footprint,
    ) -> String {
        let mut learned = self.steps.get(&step).cloned().unwrap_or_default();
        let unlearned = learned.rows.extract_if(.., |row| row.has_unlearned_value());
        let unlearned: Vec<RowWrite> = unlearned.collect();
        let mut sql: String = (unlearned.iter())
            .filter_map(|row| plain_update(row, step, found))
            .collect();
        let written: Vec<&str> = (learned.rows.iter().chain(&unlearned))
            .filter(|row| matches!(row.target, Target::Own(_)) || !row.has_unlearned_value())
            .map(|row| row.table.as_str())
            .collect();
        let (seen, others): (Vec<&Table>, Vec<&Table>) = (footprint.tables.iter())
            .filter(|table| !written.iter().any(|name| table.is_named(name)))
            .partition(|table| {
                let mut parts = footprint.parts_of(step);
                parts.any(|part| {
                    part.table.name == table.name && !footprint.is_left_to_triggers(part, &written)
                })
            });
        list_tables(
            &mut sql,
            "Your service also writes these tables then:",
            &seen,
        );
        list_tables(&mut sql, "Its other tables:", &others);
        let mut lines = vec![format!("{HELP}{}.{}]", heading(schema), step.as_str())];
        lines.extend(step_lines(&learned));
        lines.push(format!("sql = '''\n{sql}'''\n"));
        lines.join("\n")
    }
}

fn list_tables(sql: &mut String, title: &str, tables: &[&Table]) {
    if !tables.is_empty() {
        writeln!(sql, "\n-- {title}").ok();
    }
    for table in tables.iter().take(MAX_TABLES_LISTED) {
        let columns: Vec<&str> = table.columns.iter().map(|one| &*one.written).collect();
        let line = format!("{} ({})", table.name, columns.join(", "));
        writeln!(sql, "--   {}", line.replace(char::is_control, " ")).ok();
    }
}

/// A status that no row proves is the first that the mapping lists. Any other such value is left to the person.
fn plain_update(
    row: &RowWrite,
    step: RehearsedRecoveryStep,
    found: &DiscoveredDatabase,
) -> Option<String> {
    let Target::Own(kind) = row.target else {
        return None;
    };
    let orders = found.related.order.as_ref();
    let order_roles = orders.and_then(crate::DiscoveredOrderTable::orders_table_mapping);
    let ((table, roles), state) = match kind {
        Payment if found.proposal.inserts_payment_on_completion() => return None,
        Payment => (found.mapped_payments_table()?, step.resulting_state()),
        Record => (found.separate_idempotency_table()?, "done"),
        Order => ((&orders?.table, order_roles.as_ref()?), "paid"),
    };
    let (mut known, mut notes) = (Vec::new(), String::new());
    for (name, value) in &row.values {
        let column = &table.column(name)?.written;
        let status = roles.mapped_values(state).first();
        let status = status.filter(|_| roles.column("status") == Some(name));
        if !is_unlearned(value) {
            known.push(format!("{column} = {}", jsonb_argument_sql(value)));
        } else if let Some(status) = status {
            known.push(format!(
                "{column} = {}",
                jsonb_argument_sql(&status.as_str().into())
            ));
            writeln!(
                notes,
                "-- Check {column} in your code, because your rows do not prove this value."
            )
            .ok();
        } else {
            writeln!(
                notes,
                "-- Add {column}, which your service sets to a value that your rows do not prove."
            )
            .ok();
        }
    }
    let is_own = |(role, value): &(&str, &str)| {
        Some(format!(
            "{} = {value}",
            roles.mapped_field_sql(table, role)?
        ))
    };
    let condition: Vec<String> = identifying_roles(kind).iter().filter_map(is_own).collect();
    let off = if known.is_empty() { "-- " } else { "" };
    Some(format!(
        "{notes}{off}UPDATE {} SET {}\n{off}  WHERE {};\n",
        row.table,
        known.join(", "),
        condition.join(" AND ")
    ))
}

fn identifying_roles(kind: PaymentOperationRowKind) -> &'static [(&'static str, &'static str)] {
    match kind {
        Payment => &[("id", "{payment}")],
        Record => &[("scope", "{scope}"), ("key", "{key}")],
        Order => &[("id", "{order} AND {ends_order}")],
    }
}
