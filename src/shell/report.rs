//! Writes an incident report as Markdown or JSON. Customers' details are masked in both.

use serde_json::{Value, json};

use console::effect::ExportFile;
use monitor::report::{Affected, Report, Work};
use payments::ids::RecordId;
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

/// Returns the report as the two files that the console writes.
pub fn files(report: &Report) -> Vec<ExportFile> {
    let name = format!("incident-{}", report.made_at.format("%Y%m%dT%H%M%SZ"));
    let texts = [
        ("md", markdown(report)),
        ("json", format!("{:#}\n", json(report))),
    ];
    texts
        .map(|(ending, text)| ExportFile {
            name: format!("{name}.{ending}"),
            text,
        })
        .into()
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
    page.fact(
        "Covers",
        format!("{} to {}", stamp(report.range.from), stamp(report.range.to)),
    );
    if let Some(affected) = report.affected_from_to() {
        page.fact(
            "Began",
            format!("{} (first affected payment)", stamp(affected.from)),
        );
        page.fact(
            "Ended",
            format!("{} (last affected payment)", stamp(affected.to)),
        );
    }
    if let Some(at) = report.closed_at() {
        page.fact("Resolved", stamp(at));
    }
    page.fact("Checked", stamp(report.made_at));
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
    table(
        &mut page,
        "Changes in the hour before",
        &["When", "Kind", "What", "Who"],
        changes.collect(),
    );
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
            id_text(&owed.id, &mut masks),
            owed.charge.to_string(),
            owed.money.to_string(),
            masks.hide(&owed.why).into_owned(),
        ]
    });
    table(
        &mut page,
        "Refunds still owed",
        &["Record", "Charge", "Amount", "Why"],
        refunds.collect(),
    );
    let open = report
        .open()
        .take(LISTED)
        .map(|Affected { record, outcome }| {
            vec![
                id_text(&record.id, &mut masks),
                stamp(record.created_at),
                or_dash(record.money.as_ref()),
                outcome.label(),
            ]
        });
    table(
        &mut page,
        "Open payments",
        &["Record", "Created", "Amount", "State"],
        open.collect(),
    );
    if report.open().count() > LISTED {
        page.text(format!(
            "Only the oldest {LISTED} are listed. The JSON report lists all."
        ));
    }
    page.list("Other problems", &hidden(&report.problems, &mut masks));
    page.list("Not covered", &hidden(&report.limits, &mut masks));
    page.markdown()
}

pub fn json(report: &Report) -> Value {
    let mut masks = Masks::default();
    let affected = report.affected_from_to();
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
        .map(|Affected { record, outcome }| {
            json!({
                "scope": masks.hide_in_id(record.id.scope.as_str()),
                "key": masks.hide_in_id(record.id.key.as_str()),
                "created_at": record.created_at,
                "amount_minor": record.money.as_ref().map(|money| money.minor),
                "currency": record.money.as_ref().map(|money| money.currency.code()),
                "outcome": outcome.as_str(),
            })
        })
        .collect();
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
        "problems": hidden(&report.problems, &mut masks),
        "not_covered": hidden(&report.limits, &mut masks),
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
        first.action.clone(),
        count.to_string(),
        or_dash(first.result.as_ref()),
        or_dash(first.ticket.as_ref()),
        or_dash(first.reason.as_ref().map(|reason| masks.hide(reason))),
    ]);
    row
}

fn id_text(id: &RecordId, masks: &mut Masks) -> String {
    masks.hide_in_id(&id.to_string()).into_owned()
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
