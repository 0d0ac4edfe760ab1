//! Facts about operations that come from look-ups and operators, not from the rows. They are kept
//! in memory and added to later reads.

use std::collections::{BTreeMap, BTreeSet};

use super::locked;
use super::postgres::PgStore;
use payments::evidence::{ChargeOwner, Class, Evidence, Observed};
use payments::ids::{OrderId, PaymentId, ProviderKey, RecordId};
use payments::record::RecordDetail;
use payments::terms::KeyPayment;

/// How many operations are remembered. Beyond that all is forgotten, and learned again from the next look-up.
const MOST_OPERATIONS: usize = 20_000;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Known {
    /// The order of an operation whose rows name none.
    pub order: Option<OrderId>,
    /// The row that the charge was made for, if the key has several payment rows.
    pub payment: Option<PaymentId>,
    /// Provider keys on charges that seem to be the operation's, though they are not its key.
    pub strange_keys: BTreeSet<ProviderKey>,
}

pub(super) type KnownOperations = BTreeMap<RecordId, Known>;

impl PgStore {
    /// Remembers the order of an operation whose rows do not name it. The rows win where they do.
    pub fn name_order(&self, id: &RecordId, order: OrderId) {
        self.remember(id, |known| known.order = Some(order));
    }

    /// Remembers what a look-up adds to the rows: the order that the operation's own charge names, and provider keys that may be
    /// another record's. Returns true when it was new, so that the operation is worth reading again.
    pub fn learn_from(&self, detail: &RecordDetail, evidence: &Evidence) -> bool {
        let record = &detail.record;
        let owners: Vec<_> = evidence
            .charges()
            .iter()
            .map(|charge| (charge, charge.owner(detail)))
            .collect();
        let own = owners
            .iter()
            .filter(|(_, owner)| *owner == ChargeOwner::ThisPayment);
        let mut orders: BTreeSet<&OrderId> = own
            .filter_map(|(charge, _)| charge.order.as_ref())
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
        let payment = charged_row(detail, evidence);
        if order.is_none() && payment.is_none() && keys.is_empty() {
            return false;
        }
        let before = self.known_of(&record.id);
        self.remember(&record.id, |known| {
            known.order = known.order.take().or(order.cloned());
            known.payment = payment.cloned().or(known.payment.take());
            known.strange_keys.extend(keys.into_iter().cloned());
        });
        self.known_of(&record.id) != before
    }

    pub(super) fn known_of(&self, id: &RecordId) -> Known {
        locked(&self.operations)
            .get(id)
            .cloned()
            .unwrap_or_default()
    }

    fn remember(&self, id: &RecordId, change: impl FnOnce(&mut Known)) {
        let mut operations = locked(&self.operations);
        if operations.len() >= MOST_OPERATIONS && !operations.contains_key(id) {
            operations.clear();
        }
        change(operations.entry(id.clone()).or_default());
    }
}

/// Returns another open row of the same key if a charge names it, and none names the row that was read.
fn charged_row<'d>(detail: &'d RecordDetail, evidence: &Evidence) -> Option<&'d PaymentId> {
    let own = KeyPayment {
        payment: detail.record.payment.clone()?,
        status: detail.record.payment_status.clone()?,
        provider_ref: detail.record.provider_ref.clone(),
        provider_key: detail.provider_key.clone(),
    };
    let names = |charge: &Observed, row: &KeyPayment, other: &KeyPayment| {
        let has_own_key = row.provider_key.is_some()
            && other.provider_key.is_some()
            && row.provider_key != other.provider_key;
        charge.reference.as_ref() == Some(&row.payment)
            || row
                .provider_ref
                .as_ref()
                .is_some_and(|stored| charge.is(stored))
            || (has_own_key && charge.provider_key == row.provider_key)
    };
    let charges = || {
        evidence
            .charges()
            .iter()
            .filter(|charge| charge.class != Class::Failed)
    };
    let mut others = detail.terms.rows.key_payments.iter();
    let charged = others.find(|other| {
        !other.status.is_final()
            && charges().any(|charge| names(charge, other, &own))
            && !charges().any(|charge| names(charge, &own, other))
    });
    charged.map(|row| &row.payment)
}
