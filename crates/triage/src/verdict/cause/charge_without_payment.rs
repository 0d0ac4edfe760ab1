//! A charge has no payment in our database.

use super::{DoubleChargedPurchase, format_optional_time};

pub(super) fn detect_charge_without_payment(
    twice: &DoubleChargedPurchase<'_, '_>,
) -> Option<String> {
    twice.case_facts.case.payments.as_ref()?;
    let orphan = twice
        .standing
        .iter()
        .find(|charge| charge.payment_in_any_scope().is_none())?;
    Some(format!(
        "The provider has charge {}, made at {} and not refunded, but no payment in our \
         database accounts for it.",
        orphan.seen.name,
        format_optional_time(orphan.seen.at),
    ))
}
