//! Sorts the rows and charges of a case into purchases. A looked-up charge goes to the owner that the balance has
//! found. The others are placed by their ids, and only a bundle's by the text of their provider key.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::charge_state::MergedCharge;
use super::names::ChargeAliases;
use super::order_scopes::{named_orders, resolve_order_scopes};
use super::owners::CaseOwner;
use crate::bundle::key_text;
use crate::case::{Origin, Payment, SupportCase};
use payments::ids::{Key, OrderId, ProviderRef, RecordId, Scope};
use payments::payment::PaymentStatus;
use payments::spelling::{OrderIdSimilarity, compare_order_ids};

/// The identity of a purchase: its order, or a substitute if it has none.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum PurchaseGroupingKey {
    /// An order, with its scope if that is known.
    Order(Option<String>, String),
    Key(String, String),
    /// The purchase is identified by a payment that has neither an order nor an idempotency key.
    Payment(String),
    /// The purchase is identified by a charge that carries none of our ids.
    Charge(String),
}

impl PurchaseGroupingKey {
    /// Returns a label for the purchase to use in messages, such as `order 1041`.
    pub(crate) fn name(&self) -> String {
        match self {
            Self::Order(_, order) => format!("order {order}"),
            Self::Key(_, key) => format!("key {key}"),
            Self::Payment(id) => format!("payment {id}"),
            Self::Charge(name) => format!("charge {name}"),
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct ChargeAttribution<'a> {
    /// The purchase that the charge belongs to, or `None` if the charge carries none of our ids.
    pub place: Option<PurchaseGroupingKey>,
    /// Our idempotency key for the charge, if it is known.
    pub key: Option<RecordId>,
    pub payment: Option<&'a Payment>,
    /// The payments of other purchases that also store the charge's provider id.
    pub claimed_by: Vec<&'a Payment>,
    pub warning: Option<&'static str>,
    /// Whether the charge carries one of our payment ids or keys, an order id that our database has, or one in the
    /// provider's own field for it. Otherwise there is at most free text, which may mean anything.
    is_by_id: bool,
}

impl<'a> ChargeAttribution<'a> {
    fn by_our_id(
        place: PurchaseGroupingKey,
        key: Option<RecordId>,
        payment: Option<&'a Payment>,
    ) -> Self {
        Self {
            place: Some(place),
            key,
            // A payment that stores another charge does not record this one.
            payment: payment.filter(|row| row.provider_ref().is_none()),
            is_by_id: true,
            ..Self::default()
        }
    }
}

/// The database rows of a support case, indexed by their ids.
#[derive(Default)]
pub(crate) struct CaseRowIndex<'a> {
    by_ref: HashMap<&'a str, Vec<&'a Payment>>,
    by_id: HashMap<&'a str, &'a Payment>,
    by_key: HashMap<RecordId, &'a Payment>,
    orders: HashMap<RecordId, &'a str>,
    /// The scope (tenant) that each order belongs to. One customer's order is one order even if it was paid through
    /// several scopes.
    homes: HashMap<(&'a str, Option<&'a str>), Option<&'a str>>,
    keys: HashMap<&'a str, BTreeSet<RecordId>>,
    places: HashMap<&'a str, BTreeSet<PurchaseGroupingKey>>,
    /// The provider key of each operation, according to the mapping. A bundle has no mapping.
    provider_keys: Option<HashMap<&'a str, &'a RecordId>>,
}

impl<'a> CaseRowIndex<'a> {
    /// Indexes the rows of a support case. `payments` must have no duplicates.
    pub(crate) fn new(
        case: &'a SupportCase,
        names: &ChargeAliases<'a>,
        payments: &[&'a Payment],
    ) -> Self {
        let mut index = Self {
            homes: resolve_order_scopes(case, payments),
            provider_keys: (case.origin == Origin::Live).then(|| mapped_provider_keys(case)),
            ..Self::default()
        };
        for payment in payments {
            if let Some(name) = names.main_of(payment.provider_ref()) {
                index.by_ref.entry(name).or_default().push(payment);
            }
            if let Some(id) = payment.id() {
                index.by_id.entry(id.as_str()).or_insert(payment);
            }
            index.add_idempotency_key(payment.key.as_ref(), payment.record_id());
            if let Some(id) = payment.record_id() {
                if let Some(order) = payment.order_name() {
                    index.orders.entry(id.clone()).or_insert(order);
                }
                // Only a payment that stores no charge yet can record one that is found by its key.
                let known = index.by_key.entry(id).or_insert(payment);
                if known.provider_ref().is_some() && payment.provider_ref().is_none() {
                    *known = payment;
                }
            }
        }
        for request in case.requests.as_deref().unwrap_or_default() {
            index.add_idempotency_key(request.key.as_ref(), request.record_id());
            if let (Some(id), Some(order)) = (request.record_id(), &request.order) {
                // If a key has several orders, choose the smallest id, so that row order does not matter.
                let order = order.as_str();
                let known = index.orders.entry(id.clone()).or_insert(order);
                if !index.by_key.contains_key(&id) && order < *known {
                    *known = order;
                }
            }
        }
        for record in case.records.as_deref().unwrap_or_default() {
            index.add_idempotency_key(record.key.as_ref(), record.record_id());
            if let (Some(id), Some(order)) = (record.record_id(), &record.order) {
                index.orders.entry(id).or_insert(order.as_str());
            }
        }
        for (order, scope) in named_orders(case, payments) {
            let at = index.purchase_of_order(order, scope);
            index.places.entry(order).or_default().insert(at);
        }
        index.infer_orders_from_charges(case);
        for row in payments {
            if let Some(code) = &row.order_code {
                let at = index.purchase_of_payment(row);
                index.places.entry(code.as_str()).or_default().insert(at);
            }
        }
        index
    }

    fn add_idempotency_key(&mut self, key: Option<&'a Key>, record: Option<RecordId>) {
        if let (Some(key), Some(record)) = (key, record) {
            self.keys.entry(key.as_str()).or_default().insert(record);
        }
    }

    /// Infers which order an idempotency key belongs to, from the key's charges, if our database does not say.
    fn infer_orders_from_charges(&mut self, case: &'a SupportCase) {
        let mut reported: BTreeMap<RecordId, &'a str> = BTreeMap::new();
        let mut storing: HashMap<&ProviderRef, RecordId> = HashMap::new();
        for record in case.records.iter().flatten() {
            storing.extend(record.provider_ref.as_ref().zip(record.record_id()));
        }
        for charge in case.charges.iter().flatten() {
            let Some(order) = non_empty(charge.observed.order.as_ref()) else {
                continue;
            };
            let sent = charge.observed.provider_key.as_ref();
            let sender = sent.and_then(|sent| self.sender_of(sent.as_str()));
            let stored = charge.ids().find_map(|id| storing.get(id));
            let without_payment = stored.filter(|id| !self.by_key.contains_key(id));
            if let Some(id) = sender.or(without_payment.cloned()) {
                let known = reported.entry(id).or_insert(order);
                *known = order.min(*known);
            }
        }
        let mut inferred: HashMap<&str, BTreeSet<PurchaseGroupingKey>> = HashMap::new();
        for (id, order) in reported {
            if self.orders.contains_key(&id) {
                continue;
            }
            if !self.places.contains_key(order) {
                let place = self.purchase_of_order(order, Some(&id.scope));
                inferred.entry(order).or_default().insert(place);
            }
            self.orders.insert(id, order);
        }
        self.places.extend(inferred);
    }

    pub(crate) fn purchase_of_order(
        &self,
        order: &str,
        scope: Option<&Scope>,
    ) -> PurchaseGroupingKey {
        let scope = scope.map(Scope::as_str);
        let home = self.homes.get(&(order, scope)).copied().unwrap_or(scope);
        PurchaseGroupingKey::Order(home.map(str::to_owned), order.to_owned())
    }

    /// Returns the purchase that an idempotency key belongs to, which is the key's order if that is known.
    pub(crate) fn purchase_of_idempotency_key(&self, id: &RecordId) -> PurchaseGroupingKey {
        match self.orders.get(id) {
            Some(order) => self.purchase_of_order(order, Some(&id.scope)),
            None => PurchaseGroupingKey::Key(id.scope.to_string(), id.key.to_string()),
        }
    }

    pub(crate) fn purchase_of_payment(&self, payment: &Payment) -> PurchaseGroupingKey {
        if let Some(order) = payment.order_name() {
            return self.purchase_of_order(order, payment.scope.as_ref());
        }
        if let Some(key) = payment.record_id() {
            return self.purchase_of_idempotency_key(&key);
        }
        PurchaseGroupingKey::Payment(payment.id().map(ToString::to_string).unwrap_or_default())
    }

    /// Attributes a charge to the owner that the balance has found. The text of its provider key only helps to explain
    /// the cause.
    pub(crate) fn attribute_charge_to_owner(
        &self,
        seen: &MergedCharge<'a>,
        owner: CaseOwner<'a>,
    ) -> ChargeAttribution<'a> {
        let named = self.named_on_charge(seen);
        let claims = self.payments_storing(seen);
        // A payment that stores another charge does not record this one.
        let payment = owner.payment.filter(|row| {
            row.provider_ref().is_none() || claims.iter().any(|claim| std::ptr::eq(*claim, *row))
        });
        let mut claimed_by = claims.to_vec();
        claimed_by.retain(|row| self.purchase_of_payment(row) != owner.place);
        let mut key = named.key;
        if key.is_none()
            && let Some(sent) = charge_provider_key(seen)
        {
            key = self.extract_our_idempotency_key(sent);
        }
        ChargeAttribution {
            place: Some(owner.place),
            // How the order is spelled does not matter if the charge is tied to a row.
            warning: if owner.key.is_some() {
                None
            } else {
                named.warning
            },
            key: key.or(owner.key),
            payment,
            claimed_by,
            ..named
        }
    }

    fn payments_storing(&self, seen: &MergedCharge<'a>) -> &[&'a Payment] {
        self.by_ref
            .get(seen.name.as_str())
            .map_or(&[], Vec::as_slice)
    }

    /// Attributes a charge to a purchase and a payment. The ids on the charge take precedence over a payment that
    /// merely stores its provider id.
    pub(crate) fn attribute_charge_to_purchase(
        &self,
        seen: &MergedCharge<'a>,
    ) -> ChargeAttribution<'a> {
        let claims = self.payments_storing(seen);
        let mut owner = self.named_on_charge(seen);
        // If several payments store the charge, prefer the one that it names, then one of the same
        // order, then one that is marked as paid.
        let best = claims.iter().rev().max_by_key(|row| {
            let of_key = owner.key.is_some() && row.record_id() == owner.key;
            let is_paid = row.status == Some(PaymentStatus::Succeeded);
            (of_key, self.is_in_purchase(row, &owner), is_paid)
        });
        if let Some(claim) = best
            && (!owner.is_by_id || self.is_in_purchase(claim, &owner))
        {
            owner.place = Some(self.purchase_of_payment(claim));
            // A payment may store another payment's charge, so prefer the key on the charge itself.
            owner.key = owner.key.or(claim.record_id());
            owner.payment = Some(claim);
            owner.warning = None;
        }
        let mut claimed_by = claims.to_vec();
        claimed_by.retain(|row| !self.is_in_purchase(row, &owner));
        owner.claimed_by = claimed_by;
        owner
    }

    fn is_in_purchase(&self, payment: &Payment, of: &ChargeAttribution<'_>) -> bool {
        Some(self.purchase_of_payment(payment)) == of.place
    }

    /// Attributes a charge by the ids that it carries itself.
    fn named_on_charge(&self, seen: &MergedCharge<'a>) -> ChargeAttribution<'a> {
        let reference = seen.row.and_then(|row| row.observed.reference.as_ref());
        let reference = reference
            .map(|id| id.as_str().trim())
            .filter(|text| !text.is_empty());
        if let Some(&payment) = reference.and_then(|id| self.by_id.get(id)) {
            let place = self.purchase_of_payment(payment);
            return ChargeAttribution::by_our_id(place, payment.record_id(), Some(payment));
        }
        if let Some(key) = charge_provider_key(seen).and_then(|sent| self.sender_of(sent)) {
            let place = self.purchase_of_idempotency_key(&key);
            let payment = self.by_key.get(&key).copied();
            return ChargeAttribution::by_our_id(place, Some(key), payment);
        }
        if let Some(order) = non_empty(seen.row.and_then(|row| row.observed.order.as_ref())) {
            return self.order_named_by(order, true);
        }
        // A report's order column may hold any text of the shop's. It does not outweigh a stored id.
        match non_empty(seen.line.and_then(|line| line.order.as_ref())).or(reference) {
            Some(text) => self.order_named_by(text, false),
            None => ChargeAttribution::default(),
        }
    }

    /// Finds the order that a text on a charge names, in our spelling or a similar one.
    fn order_named_by(&self, text: &str, is_in_order_field: bool) -> ChargeAttribution<'a> {
        let mut found = ChargeAttribution {
            place: Some(PurchaseGroupingKey::Order(None, text.to_owned())),
            is_by_id: is_in_order_field,
            ..ChargeAttribution::default()
        };
        if let Some(places) = self.places.get(text) {
            found.is_by_id = true;
            // If several scopes have this order id, the charge may pay any of those orders.
            if places.len() == 1 {
                found.place = places.first().cloned();
            }
            return found;
        }
        let mut similar = self
            .places
            .iter()
            .filter(|(known, _)| compare_order_ids(known, text) == OrderIdSimilarity::Similar);
        if let (Some((_, places)), None) = (similar.next(), similar.next())
            && places.len() == 1
        {
            found.place = places.first().cloned();
            found.is_by_id = false;
            found.warning = Some("the provider spells the order id differently from our database");
        }
        found
    }

    /// Returns the operation that has sent this provider key.
    fn sender_of(&self, sent: &str) -> Option<RecordId> {
        match &self.provider_keys {
            Some(mapped) => mapped.get(sent).copied().cloned(),
            None => self.extract_our_idempotency_key(sent),
        }
    }

    pub(crate) fn extract_our_idempotency_key(&self, sent: &str) -> Option<RecordId> {
        key_text::find_our_key(sent, &self.keys)
    }
}

fn mapped_provider_keys(case: &SupportCase) -> HashMap<&str, &RecordId> {
    let mut keys = HashMap::new();
    for row in &case.operations.rows {
        if let (Some(key), Some(operation)) = (&row.provider_key, &row.stored.operation) {
            keys.insert(key.as_str(), operation);
        }
    }
    keys
}

/// Returns the idempotency key that was sent to the provider for a charge, if it is not empty.
fn charge_provider_key<'a>(seen: &MergedCharge<'a>) -> Option<&'a str> {
    let sent = seen.row?.observed.provider_key.as_ref()?.as_str();
    (!sent.is_empty()).then_some(sent)
}

fn non_empty(order: Option<&OrderId>) -> Option<&str> {
    order.map(OrderId::as_str).filter(|id| !id.is_empty())
}
