//! Writes an incident report as Markdown or JSON. Customers' details are masked in both. Only the
//! list for a mailing has them.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::export::MAILING_LIST;
use console::effect::ExportFile;
use console::sheet::{Sheet, cell, money_cells};
use monitor::report::{Affected, Report, Work};
use payments::ids::{OrderId, RecordId};
use payments::mask::Masks;
use payments::money::Totals;
use payments::text::page::Page;
use payments::time::{Instant, stamp};

/// The number of open payments that the Markdown lists. The JSON lists all.
const LISTED: usize = 500;

pub fn money_json(totals: &Totals) -> Value {
    let sums = totals.iter();
    sums.map(|sum| json!({ "currency": sum.currency.code(), "minor": sum.minor }))
        .collect()
}

/// Says whether the incident is closed, and if not, what is open.
pub fn sentence(report: &Report) -> String {
    let all = report.payments.len();
    if !report.is_closed() {
        let counts = [
            (
                report.open().count(),
                "payments that are open or not confirmed",
            ),
            (report.refunds.len(), "refunds still owed"),
            (report.problems.len(), "other problems"),
        ];
        let counts = counts.iter().filter(|(count, _)| *count > 0);
        let counts: Vec<String> = counts
            .map(|(count, what)| format!("{what}: {count}"))
            .collect();
        format!("NOT CLOSED ({}).", counts.join("; "))
    } else if all == 0 {
        "Closed. No payment of this time is open or was resumed.".to_owned()
    } else {
        format!(
            "Closed. Every affected payment ({all}) was read back and agrees with the provider."
        )
    }
}

/// Returns the report as the files that the console writes.
pub fn files(report: &Report) -> Vec<ExportFile> {
    let name = format!("incident-{}", report.made_at.format("%Y%m%dT%H%M%SZ"));
    let texts = [
        (".md", markdown(report)),
        (".json", format!("{:#}\n", json(report))),
    ];
    let mailing = (count_customers(report) > 0).then(|| (MAILING_LIST, mailing_list(report)));
    let all = texts.into_iter().chain(mailing);
    all.map(|(ending, text)| ExportFile {
        name: format!("{name}{ending}"),
        text,
    })
    .collect()
}

/// Returns a CSV row for each affected payment, sorted by customer.
pub fn mailing_list(report: &Report) -> String {
    let mut payments: Vec<&Affected> = report.payments.iter().collect();
    payments.sort_by_key(|one| one.names.customer());
    let row = |one: &Affected| {
        let [amount, currency] = money_cells(one.record.money.clone());
        vec![
            cell(one.names.email.as_ref()),
            cell(one.names.customer_id.as_ref()),
            cell(order_number(one)),
            amount,
            currency,
            stamp(one.record.created_at),
            one.outcome.label(),
        ]
    };
    let heads = "email,customer,order,amount,currency,created_at,state";
    Sheet::new("customers", heads, payments.into_iter().map(row)).unmasked_csv()
}

fn count_customers(report: &Report) -> usize {
    let customers = report.payments.iter();
    let customers = customers.filter_map(|one| Some(one.names.customer()?.to_lowercase()));
    customers.collect::<BTreeSet<_>>().len()
}

fn order_number(one: &Affected) -> Option<&OrderId> {
    one.names.order_code.as_ref().or(one.record.order.as_ref())
}

/// Names a payment by its order's number, or else by its record.
fn name_of(report: &Report, id: &RecordId, masks: &mut Masks) -> String {
    let own = report.payments.iter().find(|one| one.record.id == *id);
    let code = own.and_then(|one| one.names.order_code.as_ref());
    let name = code.map_or_else(|| id.to_string(), |code| format!("order {code}"));
    masks.hide_in_id(&name).into_owned()
}

/// Adds the times of the incident.
fn add_times(page: &mut Page, report: &Report) {
    page.fact(
        "Covers",
        format!("{} to {}", stamp(report.range.from), stamp(report.range.to)),
    );
    if let Some(incident) = report.incident() {
        page.fact(
            "Began",
            format!("{} (first affected payment)", stamp(incident.from)),
        );
        page.fact(
            "Ended",
            format!("{} (last affected payment)", stamp(incident.to)),
        );
        let all = report.payments.iter();
        let strays =
            all.filter(|one| !(incident.from..=incident.to).contains(&one.record.created_at));
        if let count @ 1.. = strays.count() {
            page.fact(
                "Also counted",
                format!("payments from before or after that: {count}"),
            );
        }
    }
    if let Some(at) = report.closed_at() {
        page.fact("Resolved", stamp(at));
    }
    page.fact("Checked", stamp(report.made_at));
}

fn add_customers(page: &mut Page, report: &Report) {
    if report.payments.is_empty() {
        return;
    }
    page.section("Affected customers");
    page.text(match count_customers(report) {
        0 => "They are NOT KNOWN. Map email of payments or orders, or customer_id of payments.".to_owned(),
        count => format!(
            "Customers affected: {count}. Their addresses, orders and states are in the CSV file for a \
             mailing, which unstuck report --customers FILE and the console write."
        ),
    });
}

/// Returns the name that screens give an action of the audit log.
fn action_label(action: &str) -> &str {
    match action {
        "adopt" => "mark as paid",
        "fail" | "not_charged" | "reverse" => "mark as failed",
        "hand_back" => "let the service retry",
        "hand_over" => "escalate",
        other => other,
    }
}

pub fn markdown(report: &Report) -> String {
    let mut masks = Masks::default();
    let ticket = report
        .ticket
        .as_ref()
        .map(|ticket| format!(" {ticket}"))
        .unwrap_or_default();
    let mut page = Page::new(format!("Incident report{ticket}: {}", report.environment));
    page.text(sentence(report));
    add_times(&mut page, report);
    let outcomes = report.by_outcome().into_iter();
    let outcomes = outcomes.map(|(outcome, share)| {
        vec![
            outcome.label(),
            share.count.to_string(),
            share.money.to_string(),
        ]
    });
    table(
        &mut page,
        "Payments by outcome",
        &["Outcome", "Payments", "Money"],
        outcomes.collect(),
    );
    let changes = report.changes.iter().map(|change| {
        vec![
            stamp(change.at),
            change.kind.clone(),
            masks.hide(&change.what).into_owned(),
            or_dash(change.who.as_ref()),
        ]
    });
    let title = "Deploys and other changes, from an hour before";
    let mut limits = report.limits.iter();
    if report.changes.is_empty()
        && limits.any(|limit| limit.starts_with(engine::report::CHANGES_NOT_LISTED))
    {
        page.section(title);
        page.text("NOT KNOWN. The last section says why.");
    } else {
        let heads = ["When", "Kind", "What", "Who"];
        table(&mut page, title, &heads, changes.collect());
    }
    let work = report.work.iter().map(|work| work_row(work, &mut masks));
    table(
        &mut page,
        "Who did what",
        &[
            "From", "To", "Who", "Action", "Times", "Result", "Ticket", "Reason",
        ],
        work.collect(),
    );
    let refunds = report.refunds.iter().map(|owed| {
        vec![
            name_of(report, &owed.id, &mut masks),
            owed.charge.to_string(),
            owed.money.to_string(),
            masks.hide(&owed.why).into_owned(),
        ]
    });
    table(
        &mut page,
        "Refunds still owed",
        &["Payment", "Charge", "Amount", "Why"],
        refunds.collect(),
    );
    let open = report.open().take(LISTED).map(
        |Affected {
             record, outcome, ..
         }| {
            vec![
                name_of(report, &record.id, &mut masks),
                stamp(record.created_at),
                or_dash(record.money.as_ref()),
                outcome.label(),
            ]
        },
    );
    table(
        &mut page,
        "Open payments",
        &["Payment", "Created", "Amount", "State"],
        open.collect(),
    );
    if report.open().count() > LISTED {
        page.text(format!(
            "Only the oldest {LISTED} are listed. The JSON report lists all."
        ));
    }
    add_customers(&mut page, report);
    page.list("Other problems", &hidden(&report.problems, &mut masks));
    page.list(
        "Findings from before the incident",
        &hidden(&report.earlier, &mut masks),
    );
    page.list("Not covered", &hidden(&report.limits, &mut masks));
    page.markdown()
}

pub fn json(report: &Report) -> Value {
    let mut masks = Masks::default();
    let affected = report.incident();
    let outcomes = report.by_outcome().into_iter().map(|(outcome, share)| {
        json!({ "outcome": outcome.as_str(), "count": share.count, "money": money_json(&share.money) })
    });
    let changes: Value = report.changes.iter().map(|change| {
        json!({ "at": change.at, "kind": change.kind, "what": masks.hide(&change.what), "who": change.who })
    }).collect();
    let actions: Value = report
        .work
        .iter()
        .map(
            |Work {
                 first,
                 last_at,
                 count,
             }| {
                json!({
                    "from": first.at,
                    "to": last_at,
                    "operator": first.operator,
                    "action": first.action,
                    "count": count,
                    "result": first.result,
                    "ticket": first.ticket,
                    "reason": first.reason.as_ref().map(|reason| masks.hide(reason)),
                })
            },
        )
        .collect();
    let refunds: Value = report
        .refunds
        .iter()
        .map(|owed| {
            json!({
                "scope": masks.hide_in_id(owed.id.scope.as_str()),
                "key": masks.hide_in_id(owed.id.key.as_str()),
                "charge": owed.charge,
                "amount_minor": owed.money.minor,
                "currency": owed.money.currency.code(),
                "why": masks.hide(&owed.why),
            })
        })
        .collect();
    let open: Value = report
        .open()
        .map(|one| payment_json(one, &mut masks))
        .collect();
    let payments = report.payments.iter();
    let payments: Value = payments.map(|one| payment_json(one, &mut masks)).collect();
    json!({
        "environment": report.environment,
        "ticket": report.ticket,
        "closed": report.is_closed(),
        "from": report.range.from,
        "to": report.range.to,
        "began_at": affected.map(|window| window.from),
        "ended_at": affected.map(|window| window.to),
        "resolved_at": report.closed_at(),
        "as_of": report.made_at,
        "outcomes": outcomes.collect::<Value>(),
        "changes": changes,
        "actions": actions,
        "refunds_owed": refunds,
        "open": open,
        "payments": payments,
        "customers": count_customers(report),
        "earlier_findings": hidden(&report.earlier, &mut masks),
        "problems": hidden(&report.problems, &mut masks),
        "not_covered": hidden(&report.limits, &mut masks),
    })
}

fn payment_json(one: &Affected, masks: &mut Masks) -> Value {
    let record = &one.record;
    let code = one.names.order_code.as_ref();
    json!({
        "scope": masks.hide_in_id(record.id.scope.as_str()),
        "key": masks.hide_in_id(record.id.key.as_str()),
        "order_code": code.map(|code| masks.hide_in_id(code.as_str())),
        "created_at": record.created_at,
        "amount_minor": record.money.as_ref().map(|money| money.minor),
        "currency": record.money.as_ref().map(|money| money.currency.code()),
        "outcome": one.outcome.as_str(),
    })
}

fn table(page: &mut Page, title: &str, heads: &[&'static str], rows: Vec<Vec<String>>) {
    page.section(title);
    if rows.is_empty() {
        page.text("None found.");
    } else {
        page.table(heads, rows);
    }
}

fn work_row(
    Work {
        first,
        last_at,
        count,
    }: &Work,
    masks: &mut Masks,
) -> Vec<String> {
    let times: [Instant; 2] = [first.at, *last_at];
    let mut row = times.map(stamp).to_vec();
    row.extend([
        first
            .operator
            .as_ref()
            .map_or_else(|| first.session_user.clone(), ToString::to_string),
        action_label(&first.action).to_owned(),
        count.to_string(),
        or_dash(first.result.as_ref()),
        or_dash(first.ticket.as_ref()),
        or_dash(first.reason.as_ref().map(|reason| masks.hide(reason))),
    ]);
    row
}

fn hidden(texts: &[String], masks: &mut Masks) -> Vec<String> {
    texts
        .iter()
        .map(|text| masks.hide(text).into_owned())
        .collect()
}

fn or_dash(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}
