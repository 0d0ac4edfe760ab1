//! Formats the proposal as a table for the user.

use discover::{Certainty, Discovery, Orders, Proposal, Relation, STRIPE};
use mapping::Source;

/// The rows of the table: a role of the payments, and its label.
const PAYMENTS: &[(&str, &str)] = &[
    ("amount", "amount"),
    ("currency", "currency"),
    ("status", "status"),
    ("order_id", "order"),
    ("provider", "provider"),
    ("provider_ref", "provider id"),
    ("created_at", "created at"),
];

/// The states of a mapping, and what they mean for the money.
const STATES: &[(&str, &str)] = &[
    ("created", "not sent yet"),
    ("open", "open"),
    ("unknown", "not known"),
    ("succeeded", "paid"),
    ("refunded", "refunded"),
    ("failed", "failed"),
];

/// Returns the lines of the table.
pub fn lines(found: &Discovery) -> Vec<String> {
    let proposal = &found.proposal;
    let mut lines = Vec::new();
    if let Some(payments) = &proposal.payments {
        lines.push(row(
            "payments",
            &payments.from,
            &rows(payments),
            sure(payments.certainty),
        ));
        for (role, called) in PAYMENTS {
            lines.extend(payment_role(found, payments, role, called));
        }
        lines.extend(related(found));
    }
    match &proposal.records {
        Some(records) if proposal.key_is_on_payment() => {
            let key = format!("on the payment: {}", records.column("key").unwrap_or("-"));
            lines.push(row("idempotency key", &key, "", sure(records.certainty)));
        }
        Some(records) => {
            let source = records.get("key").map(|entry| text(&entry.source));
            let key = format!("key = {}", source.as_deref().unwrap_or("-"));
            lines.push(row(
                "idempotency keys",
                &records.from,
                &key,
                sure(records.certainty),
            ));
            lines.extend(recovery(proposal, records));
        }
        None => {}
    }
    if found.orders.several > 0 {
        let Orders { several, paid } = found.orders;
        let count = format!("{several} of {paid} paid orders");
        lines.push(row(
            "paid twice",
            &count,
            "the double-payment rule stays on",
            "",
        ));
    }
    if let Some(outbox) = &proposal.outbox {
        let unsent = outbox.get("unsent").map_or_else(String::new, |entry| {
            format!("unsent = {}", text(&entry.source))
        });
        lines.push(row("outbox", &outbox.from, &unsent, sure(outbox.certainty)));
    }
    lines
}

/// The rows about other payment methods and about the orders.
fn related(found: &Discovery) -> Vec<String> {
    let related = &found.related;
    let mut lines = Vec::new();
    let others = related
        .methods
        .as_ref()
        .map(|methods| methods.others(STRIPE));
    if let Some(others) = others.filter(|others| related.has_stripe_ids && !others.is_empty()) {
        lines.push(row(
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
        lines.push(row(
            "orders",
            &order.table.written,
            &code.unwrap_or_default(),
            "",
        ));
    }
    if let Some(unpaid) = &related.unpaid_orders {
        let count = format!("{} recent orders", unpaid.count);
        lines.push(row(
            "  no payment row",
            &count,
            "the unpaid ones count as open payments",
            "",
        ));
    }
    lines
}

/// The rows about what resume needs from a record.
fn recovery(proposal: &Proposal, records: &Relation) -> Vec<String> {
    let roles = [
        ("lease_until", "  lease until"),
        ("locked_at", "  locked at"),
        ("points", "  recovery points"),
        ("unknown", "  outcome unknown"),
    ];
    let mut lines: Vec<String> = roles
        .into_iter()
        .filter_map(|(role, label)| {
            let entry = records.get(role)?;
            Some(row(label, &text(&entry.source), "", sure(entry.certainty)))
        })
        .collect();
    if let Some(payments) = &proposal.payments {
        let certainty = payments.get("record").map(|entry| sure(entry.certainty));
        let link = link(proposal).unwrap_or_else(|| "no link was found".to_owned());
        lines.push(row(
            "  its payment",
            &link,
            "",
            certainty.unwrap_or_default(),
        ));
    }
    lines
}

/// The link between record and payment as equations, with the record's side on the left.
pub fn link(proposal: &Proposal) -> Option<String> {
    let records = proposal.records.as_ref()?;
    let Source::Parts(parts) = &proposal.payments.as_ref()?.get("record")?.source else {
        return None;
    };
    let equations: Option<Vec<String>> = parts
        .iter()
        .map(|(role, columns)| {
            let on_record = text(&records.get(role)?.source);
            let built = proposal.payments.as_ref()?.get(discover::KEY_EXPRESSION);
            if let Some(built) = built.filter(|_| role == "key") {
                return Some(format!("{on_record} = {}", text(&built.source)));
            }
            Some(format!(
                "{on_record} = the payment's {}",
                columns.join(", ")
            ))
        })
        .collect();
    Some(equations?.join(" and "))
}

fn payment_role(
    found: &Discovery,
    payments: &Relation,
    role: &str,
    called: &str,
) -> Option<String> {
    let called = format!("  {called}");
    let Some(entry) = payments.get(role) else {
        return (role == "currency").then(|| match found.currency() {
            Some(_) => row(&called, "in a related table", "", ""),
            None => row(
                &called,
                "not in the table",
                r#"add: currency = { value = "EUR" }"#,
                "",
            ),
        });
    };
    let more = match role {
        "amount" => amount(found, payments),
        "status" => states(payments),
        _ => String::new(),
    };
    Some(row(
        &called,
        &text(&entry.source),
        &more,
        sure(entry.certainty),
    ))
}

fn amount(found: &Discovery, payments: &Relation) -> String {
    let column = found
        .table(payments)
        .and_then(|table| table.column(payments.column("amount")?));
    let kind = column.map_or("", |column| &column.type_name);
    let unit = if payments.column("amount_unit") == Some("minor") {
        "minor units, such as cents"
    } else {
        "major units, such as euros"
    };
    format!("{kind}: {unit}")
}

/// Lists the status values with their meanings, such as `PROCESSING open · SUCCESS paid`, and those
/// that were not recognised.
fn states(payments: &Relation) -> String {
    let named = STATES
        .iter()
        .filter_map(|(role, means)| Some(format!("{} {means}", text(&payments.get(role)?.source))));
    let unnamed = (!payments.unnamed.is_empty())
        .then(|| format!("{}: meaning not known", payments.unnamed.join(", ")));
    let all: Vec<String> = named.chain(unnamed).collect();
    if all.is_empty() {
        "no status values found yet".to_owned()
    } else {
        all.join(" · ")
    }
}

/// Formats the source of a role as text.
pub fn text(source: &Source) -> String {
    match source {
        Source::One(text)
        | Source::Value(text)
        | Source::Where(text)
        | Source::Sql(text)
        | Source::Template(text) => text.clone(),
        Source::Many(texts) => texts.join(", "),
        Source::Parts(parts) => {
            let parts = parts
                .iter()
                .map(|(name, words)| format!("{name}: {}", words.join(", ")));
            parts.collect::<Vec<_>>().join(" · ")
        }
    }
}

fn rows(relation: &Relation) -> String {
    // The count is the planner's estimate, which does not exist before the first ANALYZE.
    if relation.rows < 0.0 {
        "rows not counted yet".to_owned()
    } else {
        format!("about {} rows", grouped(relation.rows))
    }
}

/// Formats a number as `1,204,331`.
fn grouped(number: f64) -> String {
    let digits = format!("{number:.0}");
    let groups: Vec<&str> = digits
        .as_bytes()
        .rchunks(3)
        .rev()
        .filter_map(|three| std::str::from_utf8(three).ok())
        .collect();
    groups.join(",")
}

fn sure(certainty: Certainty) -> &'static str {
    match certainty {
        Certainty::Sure => "",
        Certainty::Unsure => "not sure",
    }
}

fn row(role: &str, place: &str, more: &str, sure: &str) -> String {
    let line = format!("  {role:<17} {place:<24} {more}");
    if sure.is_empty() {
        line.trim_end().to_owned()
    } else {
        format!("{}   ({sure})", line.trim_end())
    }
}
