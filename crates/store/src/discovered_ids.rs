//! Facts about operations that come from lookups and operators, not from the rows. They are kept
//! in memory and added to later reads.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::lock_ignoring_poison;
use super::postgres::PgStore;
use payments::balance::ChargeOwner;
use payments::evidence::{ChargeStatusClass, Evidence, ObservedCharge};
use payments::ids::{OrderId, PaymentId, ProviderKey, ProviderName, RecordId};
use payments::record::{PaymentWithSameIdempotencyKey, RecordDetail, RecordStatus};

/// The maximum number of payment operations whose discovered ids are cached. Beyond that, the cache is cleared, and the
/// next provider lookups fill it again.
const MAX_OPERATIONS_WITH_CACHED_IDS: usize = 20_000;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct DiscoveredPaymentIds {
    /// The order id that a provider lookup or an operator supplied for a payment operation whose database rows name no
    /// order.
    pub order: Option<OrderId>,
    /// The payment that the charge was made for, if the idempotency key has several payment rows.
    pub payment: Option<PaymentId>,
    /// The provider idempotency keys that appear on charges which seem to belong to this payment operation, but differ
    /// from the operation's own key.
    pub strange_keys: BTreeSet<ProviderKey>,
    pub rowless_charge: Option<Arc<ChargeWithoutRow>>,
}

/// The charge behind an operation that has no row.
#[derive(Debug, PartialEq, Eq)]
pub struct ChargeWithoutRow {
    pub provider: ProviderName,
    pub charge: ObservedCharge,
}

impl ChargeWithoutRow {
    /// Returns the charge as `get_record` takes it.
    pub(super) fn as_parameter(&self) -> String {
        let charge = &self.charge;
        let facts = serde_json::json!({
            "provider": self.provider,
            "charge": {
                "ref": charge.provider_ref,
                "aliases": charge.aliases.iter().collect::<BTreeSet<_>>(),
                "amount": charge.money.amount,
                "subtotal": charge.details.subtotal,
                "currency": charge.money.currency,
                "order": charge.order,
                "created_at": charge.details.paid_at.or(charge.created_at),
            },
        });
        facts.to_string()
    }
}

pub(super) type DiscoveredIdsByRecord = BTreeMap<RecordId, DiscoveredPaymentIds>;

impl PgStore {
    /// Returns the endpoint of `[finish] resend`.
    pub fn resend_endpoint(&self) -> Option<&str> {
        self.options.mapping.as_ref()?.resend_endpoint()
    }

    /// Returns `resend_at_once` of `[finish]`, or its default.
    pub fn resend_at_once(&self) -> usize {
        let finish = self
            .options
            .mapping
            .as_ref()
            .and_then(|mapping| mapping.finish.as_ref());
        finish
            .and_then(|finish| finish.application.as_ref()?.resend_at_once)
            .unwrap_or(payments::application::CONCURRENT_RESENDS)
    }

    pub fn knows_order_numbers(&self) -> bool {
        let mapping = self.options.mapping.as_ref();
        mapping
            .and_then(|mapping| mapping.tables.get(&mapping::Relation::Orders))
            .is_some_and(|orders| orders.has_column_role("code"))
    }

    /// Whether the mapping names the customer of a payment.
    pub fn knows_payers(&self) -> bool {
        let Some(mapping) = &self.options.mapping else {
            return true;
        };
        [mapping::Relation::Payments, mapping::Relation::Orders]
            .iter()
            .filter_map(|relation| mapping.tables.get(relation))
            .any(|table| table.has_column_role("customer_id") || table.has_column_role("email"))
    }

    /// Returns `event` of `[finish]`.
    pub fn configured_event_type(&self) -> Option<&str> {
        let finish = self.options.mapping.as_ref()?.finish.as_ref()?;
        finish.application.as_ref()?.event.as_deref()
    }

    /// Makes a charge without a row readable as an operation. Returns whether this changes what is read.
    pub fn remember_rowless_charge(
        &self,
        provider: &ProviderName,
        charge: &ObservedCharge,
    ) -> bool {
        let id = RecordId::of_charge(&charge.provider_ref);
        let facts = ChargeWithoutRow {
            provider: provider.clone(),
            charge: charge.clone(),
        };
        let is_new = self
            .rowless_charge(&id)
            .is_none_or(|known| known.as_parameter() != facts.as_parameter());
        self.update_discovered_payment_ids(&id, |known| {
            known.rowless_charge = Some(Arc::new(facts));
        });
        is_new
    }

    pub fn rowless_charge(&self, id: &RecordId) -> Option<Arc<ChargeWithoutRow>> {
        self.discovered_payment_ids(id).rowless_charge
    }

    /// Remembers the order id of a payment operation whose rows do not name it. An order id in the rows takes
    /// precedence.
    pub fn remember_order_id(&self, id: &RecordId, order: OrderId) {
        self.update_discovered_payment_ids(id, |known| known.order = Some(order));
    }

    /// Caches the ids that a provider lookup has revealed and the database rows lack: the order id on the payment's
    /// own charge, and provider idempotency keys that may belong to another record. Returns true if any id was new, in
    /// which case the record is worth reading again.
    pub fn cache_ids_from_provider_lookup(
        &self,
        detail: &RecordDetail,
        evidence: &Evidence,
    ) -> bool {
        let record = &detail.record;
        if detail.rows.is_rowless_charge {
            let own = evidence
                .charges()
                .iter()
                .find(|charge| RecordId::of_charge(&charge.provider_ref) == record.id);
            return own
                .is_some_and(|charge| self.remember_rowless_charge(&evidence.provider, charge));
        }
        let owners: Vec<_> = evidence
            .charges()
            .iter()
            .map(|charge| (charge, charge.determine_charge_owner(detail)))
            .collect();
        let own = owners
            .iter()
            .filter(|(_, owner)| *owner == ChargeOwner::ThisPayment);
        let mut orders: BTreeSet<&OrderId> = own
            .filter_map(|(charge, _)| order_of_own_charge(detail, charge))
            .collect();
        orders.retain(|order| {
            !order.as_str().trim().is_empty() && record.order.is_none() && record.payment.is_none()
        });
        let order = orders.pop_first().filter(|_| orders.is_empty());
        let doubtful = owners
            .iter()
            .filter(|(_, owner)| matches!(owner, ChargeOwner::ThisPayment | ChargeOwner::Unnamed));
        let keys = doubtful.filter_map(|(charge, _)| charge.provider_key.as_ref());
        let keys: Vec<&ProviderKey> = keys
            .filter(|key| !key.as_str().is_empty() && Some(*key) != detail.provider_key.as_ref())
            .collect();
        let payment = sibling_payment_with_charge(detail, evidence);
        if order.is_none() && payment.is_none() && keys.is_empty() {
            return false;
        }
        let before = self.discovered_payment_ids(&record.id);
        self.update_discovered_payment_ids(&record.id, |known| {
            known.order = known.order.take().or(order.cloned());
            known.payment = payment.cloned().or(known.payment.take());
            known.strange_keys.extend(keys.into_iter().cloned());
        });
        self.discovered_payment_ids(&record.id) != before
    }

    pub(super) fn discovered_payment_ids(&self, id: &RecordId) -> DiscoveredPaymentIds {
        lock_ignoring_poison(&self.operations)
            .get(id)
            .cloned()
            .unwrap_or_default()
    }

    fn update_discovered_payment_ids(
        &self,
        id: &RecordId,
        change: impl FnOnce(&mut DiscoveredPaymentIds),
    ) {
        let mut operations = lock_ignoring_poison(&self.operations);
        if operations.len() >= MAX_OPERATIONS_WITH_CACHED_IDS && !operations.contains_key(id) {
            operations.clear();
        }
        change(operations.entry(id.clone()).or_default());
    }
}

/// Returns the order that an operation's own charge leads to. For a finished record, the payment that stores the charge
/// knows best.
fn order_of_own_charge<'c>(
    detail: &RecordDetail,
    charge: &'c ObservedCharge,
) -> Option<&'c OrderId> {
    if detail.record.status == RecordStatus::Done
        && let [row] = charge.details.stored_by.as_slice()
        && row.order.is_some()
    {
        return row.order.as_ref();
    }
    charge.order.as_ref()
}

/// Returns the id of another open payment with the same idempotency key, if a charge at the provider refers to that
/// payment and no charge refers to the one in `detail`.
fn sibling_payment_with_charge<'d>(
    detail: &'d RecordDetail,
    evidence: &Evidence,
) -> Option<&'d PaymentId> {
    let own = PaymentWithSameIdempotencyKey {
        payment: detail.record.payment.clone()?,
        status: detail.record.payment_status.clone()?,
        provider_ref: detail.record.provider_ref.clone(),
        provider_key: detail.provider_key.clone(),
    };
    let names = |charge: &ObservedCharge,
                 row: &PaymentWithSameIdempotencyKey,
                 other: &PaymentWithSameIdempotencyKey| {
        let has_own_key = row.provider_key.is_some()
            && other.provider_key.is_some()
            && row.provider_key != other.provider_key;
        charge.reference.as_ref() == Some(&row.payment)
            || row
                .provider_ref
                .as_ref()
                .is_some_and(|stored| charge.is_known_by_id(stored))
            || (has_own_key && charge.provider_key == row.provider_key)
    };
    let charges = || {
        evidence
            .charges()
            .iter()
            .filter(|charge| charge.class != ChargeStatusClass::Failed)
    };
    let mut others = detail.rows.key_payments.iter();
    let charged = others.find(|other| {
        !other.status.is_final()
            && charges().any(|charge| names(charge, other, &own))
            && !charges().any(|charge| names(charge, &own, other))
    });
    charged.map(|row| &row.payment)
}
