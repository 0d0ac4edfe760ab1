//! Lists the charges without a row that `resume --all` cannot finish.

use engine::rowless::RowlessCharge;
use payments::text::safe_truncated_text;
use serde_json::{Value, json};

use crate::cli::out::Out;

const WHAT_TO_DO: &str = "Record each of them in your application, or refund it. If one is another\n\
    application's, run unstuck acknowledge with its id. If a Stripe webhook\n\
    handler inserts your rows, `resend` in [finish] lets a plan finish them.";

pub fn print(charges: &[RowlessCharge], out: &mut Out<'_>) {
    if charges.is_empty() {
        return;
    }
    out.print_line("Charges without a row:");
    for charge in charges {
        let mut cells = vec![charge.finding.charge.to_string()];
        cells.extend(charge.finding.money.as_ref().map(ToString::to_string));
        cells.extend(charge.order_number().map(|order| format!("order {order}")));
        cells.push(charge.payer().unwrap_or("payer NOT KNOWN").to_owned());
        out.print_line(&format!("    {}", safe_truncated_text(&cells.join("  "))));
    }
    out.print_lines(WHAT_TO_DO);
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
