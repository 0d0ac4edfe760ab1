//! Remembers the ids that lookups and operators have revealed about operations, so that later reads can use them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use super::ServiceStore;
use monitor::store_error::StoreError;
use payments::balance::ChargeOwner;
use payments::evidence::{ChargeStatusClass, Evidence, ObservedCharge};
use payments::ids::{OrderId, PaymentId, ProviderAccount, ProviderKey, ProviderName, RecordId};
use payments::links::ChargeFieldLinks;
use payments::query::ProviderLookUpQuery;
use payments::record::{PaymentWithSameIdempotencyKey, RecordDetail, RecordStatus};
use store::operations::known_ids::{ChargeWithoutRow, KnownIds};

/// Beyond this many operations everything is forgotten, and the next lookups reveal it again.
const MAX_OPERATIONS: usize = 20_000;

#[derive(Debug, Default)]
pub(super) struct LearnedIds {
    operations: Mutex<BTreeMap<RecordId, KnownIds>>,
    /// The connected account on which each operation was last looked up.
    accounts: Mutex<BTreeMap<RecordId, ProviderAccount>>,
}

impl LearnedIds {
    pub fn of(&self, id: &RecordId) -> KnownIds {
        let operations = self
            .operations
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        operations.get(id).cloned().unwrap_or_default()
    }

    fn update(&self, id: &RecordId, change: impl FnOnce(&mut KnownIds)) {
        let mut operations = self
            .operations
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        if operations.len() >= MAX_OPERATIONS && !operations.contains_key(id) {
            operations.clear();
        }
        change(operations.entry(id.clone()).or_default());
    }
}

impl ServiceStore {
    pub(crate) fn remember_account(&self, id: &RecordId, account: Option<&ProviderAccount>) {
        let accounts = self.learned.accounts.lock();
        let mut accounts = accounts.unwrap_or_else(PoisonError::into_inner);
        if accounts.len() >= MAX_OPERATIONS {
            accounts.clear();
        }
        match account {
            Some(account) => accounts.insert(id.clone(), account.clone()),
            None => accounts.remove(id),
        };
    }

    /// Rewrites queries to use the ids that were sent to the provider. Where no row names a payment's account, it is
    /// the one to which the last lookup has led.
    pub(crate) async fn translate_to_provider_ids(
        &self,
        queries: &[ProviderLookUpQuery],
        links: &ChargeFieldLinks,
    ) -> Result<Vec<ProviderLookUpQuery>, StoreError> {
        let mut sent = self.store.translate_to_provider_ids(queries, links).await?;
        let accounts = self.learned.accounts.lock();
        let accounts = accounts.unwrap_or_else(PoisonError::into_inner);
        for query in sent.iter_mut().filter(|query| query.account.is_none()) {
            query.account = accounts.get(&query.id).cloned();
        }
        Ok(sent)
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
        self.learned.update(&id, |known| {
            known.rowless_charge = Some(Arc::new(facts));
        });
        is_new
    }

    pub fn rowless_charge(&self, id: &RecordId) -> Option<Arc<ChargeWithoutRow>> {
        self.learned.of(id).rowless_charge
    }

    /// Remembers the order id of a payment operation whose rows do not name it. An order id in the rows takes
    /// precedence.
    pub fn remember_order_id(&self, id: &RecordId, order: OrderId) {
        self.learned.update(id, |known| known.order = Some(order));
    }

    pub fn remember_payment_id(&self, id: &RecordId, payment: PaymentId) {
        self.learned
            .update(id, |known| known.payment = Some(payment));
    }

    /// Remembers the ids that a provider lookup has revealed and the database rows lack: the order id on the payment's
    /// own charge, and provider idempotency keys that may belong to another record. Returns true if any id was new, in
    /// which case the record is worth reading again.
    pub fn learn_from_lookup(&self, detail: &RecordDetail, evidence: &Evidence) -> bool {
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
        let payment = sibling_payment_with_charge(detail, evidence)
            .or_else(|| payment_of_own_charge(detail, evidence));
        if order.is_none() && payment.is_none() && keys.is_empty() {
            return false;
        }
        let before = self.learned.of(&record.id);
        self.learned.update(&record.id, |known| {
            known.order = known.order.take().or(order.cloned());
            known.payment = payment.cloned().or(known.payment.take());
            known.strange_keys.extend(keys.into_iter().cloned());
        });
        self.learned.of(&record.id) != before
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

/// Returns the payment that the charge of an open record names or is stored by, if no link leads from the record to one.
fn payment_of_own_charge<'e>(
    detail: &RecordDetail,
    evidence: &'e Evidence,
) -> Option<&'e PaymentId> {
    if detail.record.payment.is_some() || !detail.rows.is_record_open {
        return None;
    }
    let stated = evidence
        .statement()
        .and_then(|checked| checked.charge.as_ref());
    let by_key = evidence.charges().iter().filter(|charge| {
        detail.provider_key.is_some() && charge.provider_key == detail.provider_key
    });
    let mut payments: BTreeSet<&PaymentId> = BTreeSet::new();
    for charge in by_key.chain(stated) {
        payments.extend(&charge.reference);
        payments.extend(charge.details.stored_by.iter().map(|row| &row.payment));
    }
    payments.pop_first().filter(|_| payments.is_empty())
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
