//! Payments that cannot be looked up: bank transfers, cash, and providers without an adapter.

use std::collections::BTreeSet;

use super::by_purchase::Purchase;
use super::conclude::Ticket;
use super::remark::Remark;
use super::{Confidence, DoubleChargeVerdict};
use crate::case::{PaymentRow, ProviderNotQueryableReason, money_if_known};
use payments::payment::PaymentStatus;

/// Returns a sentence about each such payment that may be a further payment of the purchase.
pub(super) fn payments_that_decide(purchase: &Purchase<'_>) -> Vec<String> {
    let rows = purchase.other_methods.iter().copied();
    rows.filter(|row| verdict_depends_on_payment(purchase, row))
        .map(describe)
        .collect()
}

pub(super) fn remarks(ticket: Ticket<'_, '_>) -> Vec<Remark> {
    let purchase = ticket.purchase;
    let remark = |row: &&PaymentRow| {
        let is_paid = row.status == Some(PaymentStatus::Succeeded);
        Remark::detail(describe(row)).at_most(if is_paid {
            Confidence::Medium
        } else {
            Confidence::High
        })
    };
    let is_unanswered =
        ticket.verdict == DoubleChargeVerdict::NotKnown || ticket.evidence.case.charges.is_none();
    let providers: BTreeSet<_> = (purchase.payments.iter())
        .filter(|row| is_unanswered && row.coverage == Some(ProviderNotQueryableReason::NoAdapter))
        .filter_map(|row| row.provider.as_ref())
        .collect();
    let unconfigured = providers.into_iter().map(|name| {
        Remark::detail(format!(
            "The payment uses the provider {name}, which is not configured. Add [providers.{name}] \
             to unstuck.toml, or load its settlement report with `unstuck reconcile`."
        ))
    });
    purchase
        .other_methods
        .iter()
        .map(remark)
        .chain(unconfigured)
        .collect()
}

fn describe(row: &PaymentRow) -> String {
    format!(
        "Payment {} uses the method {}, and our database says {}. It cannot be looked up at the \
         configured provider. Check the bank statement, or wherever that method is recorded.",
        row.id_for_display(),
        (row.provider.as_ref()).map_or("of another kind", |name| name.as_str()),
        (row.status.as_ref()).map_or_else(|| "nothing".to_owned(), ToString::to_string),
    )
}

/// Whether the purchase's verdict depends on the outcome of this payment, which cannot be looked up at the provider.
fn verdict_depends_on_payment(purchase: &Purchase<'_>, row: &PaymentRow) -> bool {
    if purchase.unrefunded_charges().next().is_none() {
        return purchase.payments.is_empty() || row.status != Some(PaymentStatus::Failed);
    }
    // Together with a charge, a gift card normally pays part of the price. An equal amount suggests
    // that the purchase was paid twice.
    let amount = money_if_known(row.amount, row.currency.as_ref());
    row.status == Some(PaymentStatus::Succeeded)
        && purchase
            .unrefunded_charges()
            .any(|charge| charge.seen.charge.kept() == amount)
}
