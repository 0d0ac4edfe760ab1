//! Payments that cannot be looked up: bank transfers, cash, and providers without an adapter.

use std::collections::BTreeSet;

use super::case_facts::Purchase;
use super::conclude::PurchaseVerdict;
use super::next::Need;
use super::{Confidence, Verdict};
use crate::case::{Coverage, PaymentRow, money};
use payments::payment::PaymentStatus;

pub(super) fn weigh(purchase: &Purchase<'_>, judged: &mut PurchaseVerdict) {
    for row in &purchase.other_methods {
        let sentence = format!(
            "Payment {} uses the method {}, and our database says {}. It cannot be looked up \
             at the configured provider. Check the bank statement, or wherever that method \
             is recorded.",
            row.name(),
            row.provider
                .as_ref()
                .map_or("of another kind", |name| name.as_str()),
            row.status
                .as_ref()
                .map_or_else(|| "nothing".to_owned(), ToString::to_string),
        );
        if decides(purchase, row) {
            judged.cannot_rule_out_a_charge(sentence);
        } else {
            judged.because.push(sentence);
        }
        if row.status == Some(PaymentStatus::Succeeded) {
            judged.at_most(Confidence::Medium);
        }
    }
    if judged.verdict == Verdict::NotKnown || judged.needs.contains(&Need::Lookup) {
        let providers: BTreeSet<_> = purchase
            .payments
            .iter()
            .filter(|row| row.coverage == Some(Coverage::NoAdapter))
            .filter_map(|row| row.provider.as_ref())
            .collect();
        judged.because.extend(providers.into_iter().map(|name| {
            format!(
                "The payment uses the provider {name}, which is not configured. Add \
                 [providers.{name}] to unstuck.toml, or load its settlement report with \
                 `unstuck reconcile`."
            )
        }));
    }
}

/// Whether the answer depends on what became of this payment.
fn decides(purchase: &Purchase<'_>, row: &PaymentRow) -> bool {
    if purchase.standing().next().is_none() {
        return purchase.payments.is_empty() || row.status != Some(PaymentStatus::Failed);
    }
    // Together with a charge, a gift card normally pays part of the price. An equal amount suggests
    // that the purchase was paid twice.
    let amount = money(row.amount, row.currency.as_ref());
    row.status == Some(PaymentStatus::Succeeded)
        && purchase
            .standing()
            .any(|charge| money(charge.seen.kept, charge.seen.currency) == amount)
}
