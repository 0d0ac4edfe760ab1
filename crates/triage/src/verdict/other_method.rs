//! Payments that cannot be looked up: bank transfers, cash, and providers without an adapter.

use std::collections::BTreeSet;

use super::case_facts::Purchase;
use super::conclude::PurchaseVerdict;
use super::next::SupportFollowUpAction;
use super::{Confidence, DoubleChargeVerdict};
use crate::case::{PaymentRow, ProviderNotQueryableReason, money_if_known};
use payments::payment::PaymentStatus;

pub(super) fn report_other_payment_methods(purchase: &Purchase<'_>, judged: &mut PurchaseVerdict) {
    for row in &purchase.other_methods {
        let sentence = format!(
            "Payment {} uses the method {}, and our database says {}. It cannot be looked up \
             at the configured provider. Check the bank statement, or wherever that method \
             is recorded.",
            row.id_for_display(),
            row.provider
                .as_ref()
                .map_or("of another kind", |name| name.as_str()),
            row.status
                .as_ref()
                .map_or_else(|| "nothing".to_owned(), ToString::to_string),
        );
        if verdict_depends_on_payment(purchase, row) {
            judged.note_unseen_charge_may_exist(sentence);
        } else {
            judged.because.push(sentence);
        }
        if row.status == Some(PaymentStatus::Succeeded) {
            judged.lower_confidence_to(Confidence::Medium);
        }
    }
    if judged.verdict == DoubleChargeVerdict::NotKnown
        || judged.needs.contains(&SupportFollowUpAction::Lookup)
    {
        let providers: BTreeSet<_> = purchase
            .payments
            .iter()
            .filter(|row| row.coverage == Some(ProviderNotQueryableReason::NoAdapter))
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
            .any(|charge| money_if_known(charge.seen.kept, charge.seen.currency) == amount)
}
