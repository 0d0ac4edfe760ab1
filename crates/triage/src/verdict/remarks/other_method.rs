//! Payments that cannot be looked up: bank transfers, cash, and providers without an adapter.

use std::collections::BTreeSet;

use super::remark::Remark;
use crate::case::{Payment, ProviderNotQueryableReason};
use crate::verdict::conclude::Ticket;
use crate::verdict::forming::Purchase;
use crate::verdict::{Confidence, DoubleChargeVerdict};
use payments::payment::PaymentStatus;

/// Returns a sentence about each such payment that may have paid a purchase without a charge.
pub(crate) fn payments_that_decide(purchase: &Purchase<'_>) -> Vec<String> {
    if purchase.has_money() {
        return Vec::new();
    }
    let rows = purchase.other_methods.iter().copied();
    rows.filter(|row| purchase.payments.is_empty() || row.status != Some(PaymentStatus::Failed))
        .map(describe)
        .collect()
}

pub(crate) fn remarks(ticket: Ticket<'_, '_>) -> Vec<Remark> {
    let purchase = ticket.purchase;
    let remark = |row: &&Payment| {
        // With a total, the balance knows what part of the price this payment was.
        let is_unexplained =
            row.status == Some(PaymentStatus::Succeeded) && ticket.balance.total.is_none();
        Remark::detail(describe(row)).at_most(if is_unexplained {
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
    let mut lines = ticket.evidence.case.settlements.iter().flatten();
    let or_report = match lines.next() {
        Some(_) => "",
        None => ", or load its settlement report with `unstuck reconcile`",
    };
    let unconfigured = providers.into_iter().map(|name| {
        Remark::detail(format!(
            "The payment uses the provider {name}, which is not configured. Add [providers.{name}] \
             to unstuck.toml{or_report}."
        ))
    });
    purchase
        .other_methods
        .iter()
        .map(remark)
        .chain(unconfigured)
        .collect()
}

fn describe(row: &Payment) -> String {
    format!(
        "Payment {} uses the method {}, and our database says {}. It cannot be looked up at the \
         configured provider. Check the bank statement, or wherever that method is recorded.",
        row.id_for_display(),
        (row.provider.as_ref()).map_or("of another kind", |name| name.as_str()),
        (row.status.as_ref()).map_or_else(|| "nothing".to_owned(), ToString::to_string),
    )
}
