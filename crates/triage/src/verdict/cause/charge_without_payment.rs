//! A charge has no payment in our database.

use super::{DoubleChargedPurchase, format_optional_time};

pub(super) fn detect_charge_without_payment(
    twice: &DoubleChargedPurchase<'_, '_>,
) -> Option<String> {
    twice.case.payments.as_ref()?;
    let orphan = twice
        .standing
        .iter()
        .find(|charge| charge.payment.is_none())?;
    Some(format!(
        "The provider has charge {}, made at {} and not refunded, but no payment in our \
         database accounts for it.",
        orphan.id(),
        format_optional_time(orphan.at()),
    ))
}
