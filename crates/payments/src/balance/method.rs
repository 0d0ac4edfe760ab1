//! The payment methods that involve no provider.

/// Parts of the names that shops give to such methods.
const OFFLINE_NAME_PARTS: &[&str] = &[
    "transfer",
    "manual",
    "offline",
    "giftcard",
    "voucher",
    "storecredit",
    "boxoffice",
    "offsetting",
    "cashondelivery",
    "moneyorder",
    "purchaseorder",
    "prepayment",
];

/// Names that are too short to look for inside another one: `cash` is also part of `cashfree`.
const OFFLINE_NAMES: &[&str] = &[
    "cash", "cod", "free", "check", "checkmo", "cheque", "bacs", "wire", "invoice",
];

/// Whether a payment method is settled without any provider, so that only our own row knows about its money.
pub fn is_offline_payment_method(method: &str) -> bool {
    let mut name = method.to_ascii_lowercase();
    name.retain(|letter| letter.is_ascii_alphabetic());
    OFFLINE_NAMES.contains(&name.as_str())
        || OFFLINE_NAME_PARTS.iter().any(|part| name.contains(part))
}
