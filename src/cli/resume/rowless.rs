//! Lists the charges without a row that `resume --all` cannot finish.

use engine::lookup::rowless::RowlessCharge;
use serde_json::{Value, json};

use document::{Document, plan};

const WHAT_TO_DO: &str = "Record each of them in your application, or refund it. If one is another \
    application's, run unstuck acknowledge with its id. If a Stripe webhook \
    handler inserts your rows, `resend` in [finish] lets a plan finish them.";

pub fn add_to(page: &mut Document, charges: &[RowlessCharge]) {
    if charges.is_empty() {
        return;
    }
    page.add_heading("Charges without a row");
    plan::add_long_list(page, &charges.iter().map(describe).collect::<Vec<_>>());
    page.add_paragraph(WHAT_TO_DO);
}

fn describe(charge: &RowlessCharge) -> String {
    let mut cells = vec![charge.finding.charge.to_string()];
    cells.extend(charge.finding.money.as_ref().map(ToString::to_string));
    cells.extend(charge.order_number().map(|order| format!("order {order}")));
    cells.push(charge.payer().unwrap_or("payer NOT KNOWN").to_owned());
    cells.join("  ")
}

pub fn to_json(charge: &RowlessCharge) -> Value {
    let finding = &charge.finding;
    json!({
        "provider": finding.provider,
        "provider_ref": finding.charge,
        "amount_minor": finding.money.as_ref().map(|money| money.minor),
        "currency": finding.money.as_ref().map(|money| money.currency.code()),
        "order": finding.order,
        "payer": charge.payer(),
    })
}
