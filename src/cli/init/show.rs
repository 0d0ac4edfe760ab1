//! Formats the proposal as a table for the user.

use crate::cli::out::Out;
use discover::{
    Basis, DiscoveredDatabase, PaidOrderCounts, ProposedDatabaseMapping, ProposedTableMapping,
    STRIPE,
};
use mapping::ColumnRoleSource;
use payments::text::{glyphs::Charset, safe_text, wide::wrap_to_width};

const LINE_WIDTH: usize = 79;

/// The fields of the payments table mapping that are shown to the user, each with its label.
const PAYMENT_FIELD_LABELS: &[(&str, &str)] = &[
    ("amount", "amount"),
    ("currency", "currency"),
    ("status", "status"),
    ("order_id", "order"),
    ("provider", "provider"),
    ("provider_ref", "provider id"),
    ("created_at", "created at"),
];

/// The payment states of a table mapping, and what each means for the money.
const PAYMENT_STATE_MEANINGS: &[(&str, &str)] = &[
    ("created", "not sent yet"),
    ("open", "open"),
    ("unknown", "not known"),
    ("succeeded", "paid"),
    ("refunded", "refunded"),
    ("failed", "failed"),
];

/// Formats the proposed mapping as a table, and returns its lines.
pub fn format_proposed_mapping_table(found: &DiscoveredDatabase) -> Vec<String> {
    let proposal = &found.proposal;
    let mut lines = Vec::new();
    if let Some(payments) = &proposal.payments {
        lines.push(format_table_row(
            "payments",
            &payments.from,
            &describe_row_count(payments),
            basis_label(payments.basis),
        ));
        for (role, called) in PAYMENT_FIELD_LABELS {
            lines.extend(format_payment_field_line(found, payments, role, called));
        }
        lines.extend(payment_method_and_order_lines(found));
    }
    match &proposal.records {
        Some(records) if proposal.is_idempotency_key_on_payment_row() => {
            let key = format!("on the payment: {}", records.column("key").unwrap_or("-"));
            lines.push(format_table_row(
                "idempotency key",
                &key,
                "",
                basis_label(records.basis),
            ));
        }
        Some(records) => {
            let source = records
                .field_mapping_for_role("key")
                .map(|entry| format_mapped_field_source(&entry.source));
            let key = format!("key = {}", source.as_deref().unwrap_or("-"));
            lines.push(format_table_row(
                "idempotency keys",
                &records.from,
                &key,
                basis_label(records.basis),
            ));
            lines.extend(recovery_column_lines(proposal, records));
        }
        None => {}
    }
    if found.orders.several > 0 {
        let PaidOrderCounts { several, paid } = found.orders;
        let count = format!("{several} of {paid} paid orders");
        lines.push(format_table_row(
            "paid twice",
            &count,
            "the double-payment rule stays on",
            "",
        ));
    }
    if let Some(outbox) = &proposal.outbox {
        let unsent = outbox
            .field_mapping_for_role("unsent")
            .map_or_else(String::new, |entry| {
                format!("unsent = {}", format_mapped_field_source(&entry.source))
            });
        lines.push(format_table_row(
            "outbox",
            &outbox.from,
            &unsent,
            basis_label(outbox.basis),
        ));
    }
    lines
}

/// Returns the output lines that describe the other payment methods and the orders that were found.
fn payment_method_and_order_lines(found: &DiscoveredDatabase) -> Vec<String> {
    let related = &found.related;
    let mut lines = Vec::new();
    let others = related
        .methods
        .as_ref()
        .map(|methods| methods.methods_not_handled_by_provider(STRIPE));
    if let Some(others) = others.filter(|others| related.has_stripe_ids && !others.is_empty()) {
        lines.push(format_table_row(
            "  other methods",
            &others.join(", "),
            "cannot be looked up at Stripe",
            "",
        ));
    }
    if let Some(order) = &related.order {
        let code = order
            .code
            .as_ref()
            .map(|code| format!("order number for customers: {}", code.name));
        lines.push(format_table_row(
            "orders",
            &order.table.written,
            &code.unwrap_or_default(),
            "",
        ));
    }
    if let Some(unpaid) = &related.unpaid_orders {
        let count = format!("{} recent orders", unpaid.count);
        lines.push(format_table_row(
            "  no payment row",
            &count,
            "the unpaid ones count as open payments",
            "",
        ));
    }
    lines
}

/// Returns the table rows for what a resume needs from an idempotency record.
fn recovery_column_lines(
    proposal: &ProposedDatabaseMapping,
    records: &ProposedTableMapping,
) -> Vec<String> {
    let roles = [
        ("lease_until", "  lease until"),
        ("locked_at", "  locked at"),
        ("points", "  recovery points"),
        ("unknown", "  outcome unknown"),
    ];
    let mut lines: Vec<String> = roles
        .into_iter()
        .filter_map(|(role, label)| {
            let entry = records.field_mapping_for_role(role)?;
            Some(format_table_row(
                label,
                &format_mapped_field_source(&entry.source),
                "",
                basis_label(entry.basis),
            ))
        })
        .collect();
    if let Some(payments) = &proposal.payments {
        let basis = payments
            .field_mapping_for_role("record")
            .map(|entry| basis_label(entry.basis));
        let link = describe_record_payment_join(proposal)
            .unwrap_or_else(|| "no link was found".to_owned());
        lines.push(format_table_row(
            "  its payment",
            &link,
            "",
            basis.unwrap_or_default(),
        ));
    }
    lines
}

/// Describes how an idempotency record joins to its payment, as equations with the record's side on the left.
pub fn describe_record_payment_join(proposal: &ProposedDatabaseMapping) -> Option<String> {
    let records = proposal.records.as_ref()?;
    let ColumnRoleSource::Parts(parts) = &proposal
        .payments
        .as_ref()?
        .field_mapping_for_role("record")?
        .source
    else {
        return None;
    };
    let equations: Option<Vec<String>> = parts
        .iter()
        .map(|(role, columns)| {
            let on_record =
                format_mapped_field_source(&records.field_mapping_for_role(role)?.source);
            if on_record.starts_with("(SELECT ") {
                return Some("the order that the stored request names".to_owned());
            }
            let built = proposal
                .payments
                .as_ref()?
                .field_mapping_for_role(discover::IDEMPOTENCY_KEY_SQL_FIELD);
            if let Some(built) = built.filter(|_| role == "key") {
                return Some(format!(
                    "{on_record} = {}",
                    format_mapped_field_source(&built.source)
                ));
            }
            Some(format!(
                "{on_record} = the payment's {}",
                columns.join(", ")
            ))
        })
        .collect();
    Some(equations?.join(" and "))
}

fn format_payment_field_line(
    found: &DiscoveredDatabase,
    payments: &ProposedTableMapping,
    role: &str,
    called: &str,
) -> Option<String> {
    let called = format!("  {called}");
    let Some(entry) = payments.field_mapping_for_role(role) else {
        return (role == "currency").then(|| match found.currency_column_or_expression() {
            Some(_) => format_table_row(&called, "in a related table", "", ""),
            None => format_table_row(
                &called,
                "not in the table",
                r#"add: currency = { value = "EUR" }"#,
                "",
            ),
        });
    };
    let more = match role {
        "amount" => describe_amount_column(found, payments),
        "status" => describe_status_values(payments),
        _ => String::new(),
    };
    Some(format_table_row(
        &called,
        &format_mapped_field_source(&entry.source),
        &more,
        basis_label(entry.basis),
    ))
}

fn describe_amount_column(found: &DiscoveredDatabase, payments: &ProposedTableMapping) -> String {
    let column = found
        .table_for_mapping(payments)
        .and_then(|table| table.column(payments.column("amount")?));
    let kind = column.map_or("", |column| &column.type_name);
    let unit = if payments.column("amount_unit") == Some("minor") {
        "minor units, such as cents"
    } else {
        "probably major units, such as euros"
    };
    format!("{kind}: {unit}")
}

/// Lists the status values with their meanings, such as `PROCESSING open · SUCCESS paid`, and those
/// that were not recognised.
fn describe_status_values(payments: &ProposedTableMapping) -> String {
    let named = PAYMENT_STATE_MEANINGS.iter().filter_map(|(role, means)| {
        Some(format!(
            "{} {means}",
            format_mapped_field_source(&payments.field_mapping_for_role(role)?.source)
        ))
    });
    let unnamed = (!payments.unnamed.is_empty())
        .then(|| format!("{}: meaning not known", payments.unnamed.join(", ")));
    let all: Vec<String> = named.chain(unnamed).collect();
    if all.is_empty() {
        "no status values found yet".to_owned()
    } else {
        all.join(" · ")
    }
}

/// Formats what a field of the table mapping is mapped to, such as a column, a constant or a SQL expression.
pub fn format_mapped_field_source(source: &ColumnRoleSource) -> String {
    match source {
        ColumnRoleSource::One(text)
        | ColumnRoleSource::Value(text)
        | ColumnRoleSource::Where(text)
        | ColumnRoleSource::Sql(text)
        | ColumnRoleSource::Template(text) => text.clone(),
        ColumnRoleSource::Many(texts) => texts.join(", "),
        ColumnRoleSource::Parts(parts) => {
            let parts = parts
                .iter()
                .map(|(name, words)| format!("{name}: {}", words.join(", ")));
            parts.collect::<Vec<_>>().join(" · ")
        }
    }
}

fn describe_row_count(relation: &ProposedTableMapping) -> String {
    // The count is the planner's estimate, which does not exist before the first ANALYZE.
    if relation.rows < 0.0 {
        "rows not counted yet".to_owned()
    } else {
        format!("about {} rows", format_with_thousands_commas(relation.rows))
    }
}

/// Prints a text that is wrapped for the smallest usual terminal. Its later lines are indented as far as `label` is wide.
pub fn print_wrapped(label: &str, text: &str, out: &mut Out<'_>) {
    let mut label = label.to_owned();
    for line in wrap_to_width(
        &safe_text(text),
        LINE_WIDTH.saturating_sub(label.len()),
        Charset::Unicode,
    ) {
        out.print_line(&format!("{label}{line}"));
        label = " ".repeat(label.len());
    }
}

/// Formats a number as `1,204,331`.
fn format_with_thousands_commas(number: f64) -> String {
    let digits = format!("{number:.0}");
    let groups: Vec<&str> = digits
        .as_bytes()
        .rchunks(3)
        .rev()
        .filter_map(|three| std::str::from_utf8(three).ok())
        .collect();
    groups.join(",")
}

fn basis_label(basis: Basis) -> &'static str {
    match basis {
        Basis::Proven | Basis::Answered => "",
        Basis::Guess => "a guess",
    }
}

fn format_table_row(role: &str, place: &str, more: &str, sure: &str) -> String {
    let line = format!("  {role:<17} {place:<24} {more}");
    if sure.is_empty() {
        line.trim_end().to_owned()
    } else {
        format!("{}   ({sure})", line.trim_end())
    }
}
