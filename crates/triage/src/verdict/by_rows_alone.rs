//! What the rows show where the provider has no adapter, and no report of it has the purchase's charges.

use std::collections::BTreeSet;

use super::DoubleChargeVerdict;
use super::conclude::PurchaseVerdict;
use super::forming::Purchase;
use super::remarks::labels::describe_purchase_rows;
use super::remarks::remark::{Place, Remark};
use crate::case::{Payment, PaymentsAllowedPerOrder, ProviderNotQueryableReason, SupportCase};
use payments::cause::DoubleChargeCause;
use payments::next_step::NextStep;
use payments::record::PaymentRowState;

fn lacks_adapter(row: &Payment) -> bool {
    row.coverage == Some(ProviderNotQueryableReason::NoAdapter)
}

/// Whether every payment is finished and has no provider to ask, so that a lookup would add nothing.
pub(super) fn has_nothing_to_ask(case: &SupportCase) -> bool {
    let rows = case.payments.as_deref().unwrap_or_default();
    let is_over =
        |row: &Payment| lacks_adapter(row) && row.stored.state != PaymentRowState::Unfinished;
    !rows.is_empty() && rows.iter().all(is_over)
}

/// Returns the verdict if several paid rows each have the whole price of the order.
pub(super) fn paid_twice(case: &SupportCase, purchase: &Purchase<'_>) -> Option<PurchaseVerdict> {
    if !purchase.charges.is_empty()
        || purchase.is_orderless()
        || case.order_paid == Some(PaymentsAllowedPerOrder::Several)
        || !purchase.payments.iter().all(|row| lacks_adapter(row))
    {
        return None;
    }
    let balance = &purchase.balance;
    let mut ids = BTreeSet::new();
    let mut paid: Vec<_> = balance
        .rows
        .iter()
        .filter(|row| row.state == PaymentRowState::Paid)
        .collect();
    // Rows that store one charge are one payment.
    paid.retain(|row| row.provider_ref.as_ref().is_none_or(|id| ids.insert(id)));
    let price = balance.total.as_ref().or(paid.first()?.money.as_ref())?;
    let count = paid
        .iter()
        .filter(|row| row.money.as_ref() == Some(price))
        .count();
    // A refund that is booked may have put it right.
    if count < 2
        || !balance
            .booked
            .iter()
            .any(|sum| sum.currency == price.currency && sum.minor > price.minor)
    {
        return None;
    }
    let text = format!(
        "Our database has {count} paid payments of {price} for one order. The provider cannot be asked, so check them in \
         its portal before you refund one."
    );
    let mut remarks = vec![Remark::lead(text).needs(NextStep::Escalate).unsure()];
    let rows = describe_purchase_rows(purchase).into_iter();
    remarks.extend(rows.map(|text| Remark::at(Place::Rows, text)));
    Some(PurchaseVerdict {
        cause: Some(DoubleChargeCause::Unknown),
        ..PurchaseVerdict::new(DoubleChargeVerdict::ChargedTwice, remarks)
    })
}
