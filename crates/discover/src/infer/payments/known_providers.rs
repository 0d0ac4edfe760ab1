//! Recognises providers other than Stripe: by the words in a provider column, by the form of their
//! ids, or by the name of the id's column.

use std::collections::{BTreeMap, BTreeSet};

use crate::DiscoveredDatabase;
use crate::infer::basis::Basis;
use crate::infer::payments::ids::is_provider_id;
use crate::infer::proposal::ProposedDatabaseMapping;
use crate::sample::catalogue::quote_sql_literal;
use mapping::ColumnRoleSource;

/// The number of stored provider ids that are compared with the id formats of the known providers.
pub(crate) const SAMPLED_ID_COUNT: usize = 20;

/// Each built-in adapter with the text that its provider's names contain. The wallets come last,
/// because a name such as `mollie_paypal` means a wallet that is paid through another provider.
pub const KNOWN_PROVIDERS: &[(&str, &str)] = &[
    ("square", "square"),
    ("mollie", "mollie"),
    ("razorpay", "razorpay"),
    ("checkout", "checkoutcom"),
    ("mercadopago", "mercadopago"),
    ("paystack", "paystack"),
    ("midtrans", "midtrans"),
    ("xendit", "xendit"),
    ("gocardless", "gocardless"),
    ("airwallex", "airwallex"),
    ("payos", "payos"),
    ("vnpay", "vnpay"),
    ("paypal", "paypal"),
    ("zalopay", "zalopay"),
    ("momo", "momo"),
];

/// A provider name that contains one of these words means another provider than those in `KNOWN_PROVIDERS`, whatever
/// else it contains. For example, MTN's wallet is also called MoMo.
const EXCLUDED_PROVIDER_NAMES: &[&str] = &["stripe", "adyen", "braintree", "mtn", "squarespace"];

fn adapter_for_provider_name(name: &str) -> Option<&'static str> {
    let mut name = name.to_ascii_lowercase();
    name.retain(|c| c.is_ascii_alphanumeric());
    let mut known = KNOWN_PROVIDERS.iter();
    let (adapter, _) = known.find(|(_, part)| name.contains(part))?;
    (!EXCLUDED_PROVIDER_NAMES
        .iter()
        .any(|other| name.contains(other)))
    .then_some(*adapter)
}

/// Returns the adapter of the provider whose ids have this format. Plain numbers and UUIDs identify no provider.
fn adapter_for_id_format(id: &str) -> Option<&'static str> {
    let is_upper = |b: u8| b.is_ascii_uppercase() || b.is_ascii_digit();
    let has_upper = |text: &str| text.bytes().any(|b| b.is_ascii_uppercase());
    let is_word = |text: &str| text.bytes().all(|b| b.is_ascii_alphanumeric());
    let is_base32 = |text: &str| text.bytes().all(|b| matches!(b, b'a'..=b'z' | b'2'..=b'7'));
    match id.split_once(['_', '-']) {
        Some(("pr", rest)) if rest.len() == 36 && rest.matches('-').count() == 4 => Some("xendit"),
        Some((_, rest)) if !is_word(rest) => None,
        // Stripe's transfers also begin with tr_, and have 24 characters after it.
        Some(("tr", rest)) if (10..=21).contains(&rest.len()) && has_upper(rest) => Some("mollie"),
        Some(("pl", rest)) if rest.len() == 21 && has_upper(rest) => Some("mollie"),
        Some(("pay" | "order" | "plink", rest)) if rest.len() == 14 && has_upper(rest) => {
            Some("razorpay")
        }
        Some(("pay", rest)) if rest.len() == 26 && is_base32(rest) => Some("checkout"),
        Some(("int", rest)) if rest.len() >= 16 => Some("airwallex"),
        None if id.bytes().all(is_upper) && has_upper(id) => match id.len() {
            17 if id.starts_with(|c: char| c.is_ascii_digit()) => Some("paypal"),
            12..=16 if id.starts_with("PM0") => Some("gocardless"),
            _ => None,
        },
        Some(_) | None => None,
    }
}

/// Returns the name of the provider adapter whose id format matches more than half of these ids.
fn adapter_for_majority_of_ids(ids: &[String]) -> Option<&'static str> {
    let found: Vec<&str> = ids
        .iter()
        .filter_map(|id| adapter_for_id_format(id))
        .collect();
    let count = |adapter: &str| found.iter().filter(|one| **one == adapter).count();
    let mut adapters = found.iter().copied();
    adapters.find(|adapter| count(adapter).saturating_mul(2) > ids.len())
}

/// Recognises the provider from a payment method's name and the provider ids of its rows. The ids take precedence,
/// because `paypal` may be a payment method at another provider.
pub(crate) fn recognise_provider(name: &str, ids: &[String]) -> Option<&'static str> {
    if ids.iter().any(|id| is_provider_id(id)) {
        return None;
    }
    // PayPal's ids have no prefix, so they count for less than a name.
    let by_form = adapter_for_majority_of_ids(ids);
    let by_prefix = by_form.filter(|adapter| *adapter != "paypal");
    by_prefix
        .or_else(|| adapter_for_provider_name(name))
        .or(by_form)
}

impl DiscoveredDatabase {
    /// The built-in adapters, other than Stripe's, of the providers that the payments seem to go to.
    pub(crate) fn detected_provider_adapters(&self) -> BTreeSet<&'static str> {
        let methods = self.related.methods.iter();
        let of_methods =
            methods.flat_map(|methods| methods.methods_with_adapters().map(|(_, adapter)| adapter));
        of_methods.chain(self.related.only_provider).collect()
    }

    /// Makes the mapping give the rows of each known provider the name of its section.
    ///
    /// `main` is the provider for which the mapping was made, and keeps its rows. `section` returns
    /// the section for an adapter and a method's name.
    pub fn assign_provider_section_names(
        &self,
        mapping: &mut ProposedDatabaseMapping,
        main: Option<&str>,
        section: impl Fn(&'static str, &str) -> String,
    ) {
        let (Some(methods), Some(payments)) = (&self.related.methods, &mut mapping.payments) else {
            return;
        };
        let taken = main
            .map(|main| methods.methods_of_provider(main))
            .unwrap_or_default();
        let mut renamed: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (name, adapter) in methods.methods_with_adapters() {
            let section = section(adapter, name);
            if section != name && !taken.contains(name) && !name.contains('\\') {
                renamed
                    .entry(section)
                    .or_default()
                    .push(quote_sql_literal(name));
            }
        }
        let name = methods.name_sql();
        let otherwise = match payments
            .field_mapping_for_role("provider")
            .map(|entry| &entry.source)
        {
            Some(ColumnRoleSource::Sql(sql)) => sql.as_str(),
            // The column may be a foreign key, in which case its own values name nothing.
            Some(ColumnRoleSource::One(_))
                if !renamed.is_empty() || methods.is_read_from_parent_table() =>
            {
                name
            }
            Some(_) | None => return,
        };
        let branches = renamed.iter().map(|(section, names)| {
            format!(
                "WHEN {name} IN ({}) THEN {}",
                names.join(", "),
                quote_sql_literal(section)
            )
        });
        let sql = match branches.collect::<Vec<_>>().join(" ").as_str() {
            "" if methods.methods_with_adapters().next().is_none() => return,
            "" => otherwise.to_owned(),
            branches => format!("CASE {branches} ELSE {otherwise} END"),
        };
        payments.set_field_mapping("provider", ColumnRoleSource::Sql(sql), Basis::Proven);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn provider_is_recognised_by_id_format_before_name() {
        for (name, id, expected) in [
            ("VNPAY_QR", "14836001", Some("vnpay")),
            ("Zalo Pay", "230512000007001", Some("zalopay")),
            ("checkout.com", "", Some("checkout")),
            ("checkout", "", None),
            ("mtn_momo", "", None),
            ("mollie_paypal", "", Some("mollie")),
            ("paypal", "tr_7UhSN1zuXS", Some("mollie")),
            ("paypal", "pi_3NqA8kLx02", None),
            ("ref", "5O190127TN364715T", Some("paypal")),
            ("ref", "order_EpMTIJM0rhOj3h", Some("razorpay")),
            ("ref", "pay_mbabizu24mvu3mela5njyhpit4", Some("checkout")),
            (
                "ref",
                "pr-6fd4595a-fbc6-4b7e-9d8a-55e1f0a20001",
                Some("xendit"),
            ),
            ("ref", "PM000ABC123XYZ", Some("gocardless")),
            ("ref", "int_hkdmr7v9rg1j58ky8re", Some("airwallex")),
            ("ref", "pay_7001", None),
            ("ref", "tr_1MiN3gLkdIwHu7ixNCZvFdgA", None),
            ("ref", "12345678901234567", None),
        ] {
            assert_eq!(
                recognise_provider(name, &[id.to_owned()]),
                expected,
                "{name} {id}"
            );
        }
    }
}
