//! Writes an incident report as Markdown or JSON. Customers' details are masked in both. Only the
//! list for a mailing has them.

use std::collections::BTreeMap;

use guard::action::action_label;
use serde_json::{Value, json};

use super::export::MAILING_LIST_SUFFIX;
use console::effect::ExportFile;
use console::sheet::{ExportSheet, amount_and_currency_cells, cell_text_or_empty};
use document::Document;
use monitor::incident::{Purchases, Subject};
use monitor::report::{
    AffectedPayment, AffectedPaymentOutcome, AffectedPurchase, IncidentReport, OperatorActionGroup,
};
use payments::ids::{OrderId, RecordId};
use payments::money::Totals;
use payments::time::{Instant, format_timestamp};
use safetext::mask::SensitiveDataMasker;

/// The maximum number of open payments that the Markdown incident report lists. The JSON report lists all.
const MAX_PAYMENTS_IN_MARKDOWN: usize = 500;

pub(crate) fn money_json(totals: &Totals) -> Value {
    let sums = totals.iter();
    sums.map(|sum| json!({ "currency": sum.currency.code(), "minor": sum.minor }))
        .collect()
}

pub(crate) fn open_purchases_json(states: &BTreeMap<Subject, Purchases>) -> Value {
    let totals = states.iter();
    totals.map(|(subject, total)| json!({ "state": subject.label(), "count": total.count, "money": money_json(&total.money) })).collect()
}

fn add_open_purchases(page: &mut Document, states: &BTreeMap<Subject, Purchases>) {
    let totals = states.iter();
    let rows: Vec<_> = totals
        .map(|(subject, total)| {
            vec![
                subject.label().to_owned(),
                total.count.to_string(),
                total.money.to_string(),
            ]
        })
        .collect();
    if !rows.is_empty() {
        add_table_section(
            page,
            "Purchases with an open finding",
            &["State", "Purchases", "Money"],
            rows,
        );
    }
}

/// Returns the incident report as the files that the console writes.
pub(crate) fn incident_report_files(report: &IncidentReport) -> Vec<ExportFile> {
    let name = format!("incident-{}", report.made_at.format("%Y%m%dT%H%M%SZ"));
    let texts = [
        (".md", incident_report_markdown(report)),
        (".json", format!("{:#}\n", incident_report_json(report))),
    ];
    let mailing = (report.customer_count() > 0)
        .then(|| (MAILING_LIST_SUFFIX, affected_customers_csv(report)));
    let all = texts.into_iter().chain(mailing);
    all.map(|(ending, text)| ExportFile {
        name: format!("{name}{ending}"),
        text,
    })
    .collect()
}

/// Returns a CSV row for each affected purchase and each of its customers, sorted by customer.
pub(crate) fn affected_customers_csv(report: &IncidentReport) -> String {
    let purchases = report.purchases();
    let mut lines = Vec::new();
    for purchase in &purchases {
        let payments = purchase.payment_of_each_customer().into_iter();
        lines.extend(payments.map(|payment| (payment, purchase)));
    }
    lines.sort_by_key(|(payment, _)| payment.names.customer_email_or_id());
    let row = |(payment, purchase): (&AffectedPayment, &AffectedPurchase<'_>)| {
        let [amount, currency] = amount_and_currency_cells(payment.record.money.clone());
        vec![
            cell_text_or_empty(payment.names.email.as_ref()),
            cell_text_or_empty(payment.names.customer_id.as_ref()),
            cell_text_or_empty(order_number(payment)),
            amount,
            currency,
            format_timestamp(payment.record.created_at),
            purchase.outcome.label(),
            purchase.refunded.to_string(),
            purchase.fate().to_owned(),
        ]
    };
    let heads = "email,customer,order,amount,currency,created_at,state,double_charge_refunded,what_happened";
    ExportSheet::new("customers", heads, lines.into_iter().map(row)).unmasked_csv()
}

fn add_refunded_section(
    page: &mut Document,
    report: &IncidentReport,
    masks: &mut SensitiveDataMasker,
) {
    let rows = report.refunded.iter().map(|refund| {
        vec![
            masked_order_or_record_id(report, &refund.id, masks),
            refund.charge.to_string(),
            text_or_dash(refund.money.as_ref()),
        ]
    });
    add_table_section(
        page,
        "Double charges that were refunded",
        &["Payment", "Charge", "Amount"],
        rows.collect(),
    );
}

fn refunded_json(report: &IncidentReport, masks: &mut SensitiveDataMasker) -> Value {
    report
        .refunded
        .iter()
        .map(|refund| {
            json!({
                "scope": masks.mask_personal_data_in_id(refund.id.scope.as_str()),
                "key": masks.mask_personal_data_in_id(refund.id.key.as_str()),
                "charge": refund.charge,
                "amount_minor": refund.money.as_ref().map(|money| money.minor),
                "currency": refund.money.as_ref().map(|money| money.currency.code()),
            })
        })
        .collect()
}

fn order_number(one: &AffectedPayment) -> Option<&OrderId> {
    one.names.order_code.as_ref().or(one.record.order.as_ref())
}

/// Returns a payment's order number, or else its idempotency record's id, with personal data masked.
fn masked_order_or_record_id(
    report: &IncidentReport,
    id: &RecordId,
    masks: &mut SensitiveDataMasker,
) -> String {
    let own = report.payments.iter().find(|one| one.record.id == *id);
    let code = own.and_then(|one| one.names.order_code.as_ref());
    let name = code.map_or_else(|| id.to_string(), |code| format!("order {code}"));
    masks.mask_personal_data_in_id(&name).into_owned()
}

/// Returns the lines with which the report opens.
pub(crate) fn masked_summary(
    report: &IncidentReport,
    masks: &mut SensitiveDataMasker,
) -> [(&'static str, String); 5] {
    let lines = report.summary().labelled_lines();
    lines.map(|(label, text)| (label, masks.mask_text(&text).into_owned()))
}

fn add_customers_section(page: &mut Document, report: &IncidentReport) {
    if report.payments.is_empty() {
        return;
    }
    page.add_section("Affected customers");
    page.add_paragraph(match report.customer_count() {
        0 => "They are NOT KNOWN. Map email of payments or orders, or customer_id of payments.",
        _ => "Their addresses, orders and states are in the CSV file for a mailing, which unstuck report \
              --customers FILE and the console write. It also has the purchases that the summary counts apart.",
    });
}

pub(crate) fn incident_report_markdown(report: &IncidentReport) -> String {
    let mut masks = SensitiveDataMasker::default();
    let ticket = report
        .ticket
        .as_ref()
        .map_or_default(|ticket| format!(" {ticket}"));
    let mut page = Document::new(format!("Incident report{ticket}: {}", report.environment));
    for (label, text) in masked_summary(report, &mut masks) {
        page.add_labelled_value(label, text);
    }
    page.add_section("Period");
    page.add_labelled_value(
        "Covers",
        format!(
            "{} to {}",
            format_timestamp(report.range.from),
            format_timestamp(report.range.to)
        ),
    );
    page.add_labelled_value("Checked", format_timestamp(report.made_at));
    add_open_purchases(&mut page, &report.open_purchases);
    let outcomes = report.totals_by_outcome().into_iter();
    let outcomes = outcomes.map(|(outcome, (count, money))| {
        vec![outcome.label(), count.to_string(), money.to_string()]
    });
    add_table_section(
        &mut page,
        "Payments by outcome",
        &["Outcome", "Payments", "Money"],
        outcomes.collect(),
    );
    let changes = report.changes.iter().map(|change| {
        vec![
            format_timestamp(change.at),
            change.kind.clone(),
            masks.mask_text(&change.what).into_owned(),
            text_or_dash(change.who.as_ref()),
        ]
    });
    let title = "Deploys and other changes, from an hour before";
    if report.changes.is_empty() && !report.are_changes_known {
        page.add_section(title);
        page.add_paragraph("NOT KNOWN. The last section says why.");
    } else {
        let heads = ["When", "Kind", "What", "Who"];
        add_table_section(&mut page, title, &heads, changes.collect());
    }
    let work = report
        .work
        .iter()
        .map(|work| operator_action_row(work, &mut masks));
    add_table_section(
        &mut page,
        "Who did what",
        &[
            "From", "To", "Who", "Action", "Times", "Result", "Ticket", "Reason",
        ],
        work.collect(),
    );
    let refunds = report.refunds.iter().map(|owed| {
        vec![
            masked_order_or_record_id(report, &owed.id, &mut masks),
            owed.charge.to_string(),
            owed.money.to_string(),
            masks.mask_text(&owed.why).into_owned(),
        ]
    });
    add_table_section(
        &mut page,
        "Refunds still owed",
        &["Payment", "Charge", "Amount", "Why"],
        refunds.collect(),
    );
    add_refunded_section(&mut page, report, &mut masks);
    let open = report.open_payments().take(MAX_PAYMENTS_IN_MARKDOWN).map(
        |AffectedPayment {
             record,
             outcome,
             state,
             next,
             ..
         }| {
            vec![
                masked_order_or_record_id(report, &record.id, &mut masks),
                format_timestamp(record.created_at),
                text_or_dash(record.money.as_ref()),
                if *outcome == AffectedPaymentOutcome::Disagrees {
                    state.label().to_owned()
                } else {
                    outcome.label()
                },
                text_or_dash(next.as_ref()),
            ]
        },
    );
    add_table_section(
        &mut page,
        "Open payments",
        &["Payment", "Created", "Amount", "State", "Next"],
        open.collect(),
    );
    if report.open_payments().count() > MAX_PAYMENTS_IN_MARKDOWN {
        page.add_paragraph(format!(
            "Only the oldest {MAX_PAYMENTS_IN_MARKDOWN} are listed. The JSON report lists all."
        ));
    }
    add_customers_section(&mut page, report);
    page.add_list(
        "Other problems",
        &mask_customer_details(&report.problems, &mut masks),
    );
    let acknowledged = report.acknowledged.iter().map(|finding| {
        format!(
            "{} ({})",
            finding.sentence(),
            text_or_dash(finding.money.as_ref())
        )
    });
    page.add_list(
        "Acknowledged",
        &mask_customer_details(&acknowledged.collect::<Vec<_>>(), &mut masks),
    );
    page.add_list(
        "Stated by a person",
        &mask_customer_details(&report.statements, &mut masks),
    );
    page.add_list(
        "Open outside the given period",
        &mask_customer_details(&report.outside, &mut masks),
    );
    page.add_list(
        "Not covered",
        &mask_customer_details(&report.limits, &mut masks),
    );
    page.to_markdown()
}

pub(crate) fn incident_report_json(report: &IncidentReport) -> Value {
    let mut masks = SensitiveDataMasker::default();
    let affected = report.incident_period();
    let outcomes = report.totals_by_outcome().into_iter().map(|(outcome, (count, money))| {
        json!({ "outcome": outcome.as_str(), "count": count, "money": money_json(&money) })
    });
    let changes: Value = report.changes.iter().map(|change| {
        json!({ "at": change.at, "kind": change.kind, "what": masks.mask_text(&change.what), "who": change.who })
    }).collect();
    let actions: Value = report
        .work
        .iter()
        .map(
            |OperatorActionGroup {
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
                    "reason": first.reason.as_ref().map(|reason| masks.mask_text(reason)),
                })
            },
        )
        .collect();
    let refunds: Value = report
        .refunds
        .iter()
        .map(|owed| {
            json!({
                "scope": masks.mask_personal_data_in_id(owed.id.scope.as_str()),
                "key": masks.mask_personal_data_in_id(owed.id.key.as_str()),
                "charge": owed.charge,
                "amount_minor": owed.money.minor,
                "currency": owed.money.currency.code(),
                "why": masks.mask_text(&owed.why),
            })
        })
        .collect();
    let open: Value = report
        .open_payments()
        .map(|payment| affected_payment_json(payment, &mut masks))
        .collect();
    // Such a violation is among the open payments too, but earlier scripts read it only here.
    let problems = [report.problems.as_slice(), &report.listed_violations].concat();
    let acknowledged: Value = report
        .acknowledged
        .iter()
        .map(|finding| {
            json!({
                "charge": finding.charge,
                "amount_minor": finding.money.as_ref().map(|money| money.minor),
                "currency": finding.money.as_ref().map(|money| money.currency.code()),
                "why": masks.mask_text(&finding.detail),
            })
        })
        .collect();
    let payments = report.payments.iter();
    let payments: Value = payments
        .map(|one| affected_payment_json(one, &mut masks))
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
        "refunded_doubles": refunded_json(report, &mut masks),
        "acknowledged": acknowledged,
        "open": open,
        "open_purchases": open_purchases_json(&report.open_purchases),
        "payments": payments,
        "customers": report.customer_count(),
        "earlier_findings": mask_customer_details(&report.outside, &mut masks),
        "problems": mask_customer_details(&problems, &mut masks),
        "statements": mask_customer_details(&report.statements, &mut masks),
        "not_covered": mask_customer_details(&report.limits, &mut masks),
    })
}

fn affected_payment_json(one: &AffectedPayment, masks: &mut SensitiveDataMasker) -> Value {
    let record = &one.record;
    let code = one.names.order_code.as_ref();
    json!({
        "scope": masks.mask_personal_data_in_id(record.id.scope.as_str()),
        "key": masks.mask_personal_data_in_id(record.id.key.as_str()),
        "order_code": code.map(|code| masks.mask_personal_data_in_id(code.as_str())),
        "created_at": record.created_at,
        "amount_minor": record.money.as_ref().map(|money| money.minor),
        "currency": record.money.as_ref().map(|money| money.currency.code()),
        "outcome": one.outcome.as_str(),
        "state": one.state.label(),
        "next": one.next,
    })
}

fn add_table_section(
    page: &mut Document,
    title: &str,
    heads: &[&'static str],
    rows: Vec<Vec<String>>,
) {
    page.add_section(title);
    if rows.is_empty() {
        page.add_paragraph("None found.");
    } else {
        page.add_table(heads, rows);
    }
}

fn operator_action_row(
    OperatorActionGroup {
        first,
        last_at,
        count,
    }: &OperatorActionGroup,
    masks: &mut SensitiveDataMasker,
) -> Vec<String> {
    let times: [Instant; 2] = [first.at, *last_at];
    let mut row = times.map(format_timestamp).to_vec();
    row.extend([
        first
            .operator
            .as_ref()
            .map_or_else(|| first.session_user.clone(), ToString::to_string),
        action_label(&first.action).to_owned(),
        count.to_string(),
        text_or_dash(first.result.as_ref()),
        text_or_dash(first.ticket.as_ref()),
        text_or_dash(first.reason.as_ref().map(|reason| masks.mask_text(reason))),
    ]);
    row
}

fn mask_customer_details(texts: &[String], masks: &mut SensitiveDataMasker) -> Vec<String> {
    texts
        .iter()
        .map(|text| masks.mask_text(text).into_owned())
        .collect()
}

fn text_or_dash(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}
