//! Writes the result of a search for refunds as files and as a summary.

use console::effect::ExportFile;
use console::sheet::{Sheet, cell};
use engine::refunds::OtherCustomers;
use payments::time::Now;
use triage::others::MOST_OTHERS;
use triage::refunds::{LeftOut, Refund, Refunds};

pub fn sheet(found: &Refunds) -> Sheet {
    let row = |row: &Refund| {
        let Refund {
            provider,
            order,
            back,
        } = row.clone();
        let (amount, currency) = (back.money.amount(), back.money.currency.to_string());
        vec![
            provider.to_string(),
            back.charge.to_string(),
            amount,
            currency,
            row.idempotency_key(),
            cell(order),
            back.why,
        ]
    };
    Sheet::new(
        "refunds",
        "provider,charge,amount,currency,idempotency_key,order,why",
        found.rows().map(row),
    )
}

/// Returns the sheet, and a second file with the uncertain orders if there are any.
pub fn files(found: &Refunds, now: Now) -> Vec<ExportFile> {
    let warnings = Sheet::new(
        "in-doubt",
        "order",
        found
            .left_out(LeftOut::InDoubt)
            .iter()
            .map(|order| vec![order.clone()]),
    );
    let warnings = warnings
        .files(now)
        .into_iter()
        .take(warnings.rows.len().min(1));
    sheet(found)
        .files(now)
        .into_iter()
        .take(1)
        .chain(warnings)
        .collect()
}

pub fn sentence(found: &Refunds, covered: &OtherCustomers) -> String {
    let more = match covered {
        OtherCustomers::Searched(others) if others.len() >= MOST_OTHERS => {
            " The list of affected customers was cut off, so there may be more.".to_owned()
        }
        OtherCustomers::Searched(_) => String::new(),
        OtherCustomers::NotSearched(why) => format!(
            " Only this order was checked. Whether other orders are affected is NOT KNOWN: \
             {}.",
            why.trim_end_matches('.')
        ),
    };
    let (count, warnings) = (found.rows().len(), found.left_out(LeftOut::InDoubt).len());
    let sum = if count == 0 {
        String::new()
    } else {
        format!(", {}", found.sum())
    };
    let plural = if count == 1 { "" } else { "s" };
    format!("{count} charge{plural} to refund{sum}; {warnings} uncertain and left out.{more}")
}
