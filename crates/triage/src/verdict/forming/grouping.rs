//! Sorts the rows and charges of a case into purchases. A looked-up charge goes to the owner that the balance has
//! found. The others are placed by their ids, and only a bundle's by the text of their provider key.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::charge_state::MergedCharge;
use super::names::{ChargeAliases, non_empty_provider_ref};
use super::order_scopes::{NamedOrder, named_orders, resolve_order_scopes};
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
}

/// The strength of the link between a charge's ids and our rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ChargeIdMatchStrength {
    /// The charge carries one of our payment ids or idempotency keys.
    Ours,
    /// The charge carries an order id that our database has, or that is in the provider's own field for order ids.
    Order,
    /// The charge refers to our rows only through free text, which may mean anything.
    Text,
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
            if let Some(of) = non_empty_provider_ref(payment.provider_ref()) {
                index
                    .by_ref
                    .entry(names.main(of))
                    .or_default()
                    .push(payment);
            }
            if let Some(id) = payment.id() {
                index.by_id.entry(id.as_str()).or_insert(payment);
            }
            index.add_idempotency_key(payment.key.as_ref(), payment.record_id());
            if let Some(id) = payment.record_id() {
                if let Some(order) = payment.order_name() {
                    index.orders.entry(id.clone()).or_insert(order);
                }
                let known = index.by_key.entry(id).or_insert(payment);
                if known.provider_ref().is_some() && payment.provider_ref().is_none() {
                    *known = payment;
                }
            }
        }
        for request in case.requests.as_deref().unwrap_or_default() {
            index.add_idempotency_key(request.key.as_ref(), request.record_id());
            if let (Some(id), Some(order)) = (
                request.record_id(),
                request.order.as_ref().map(OrderId::as_str),
            ) {
                // If a key has several orders, choose the smallest id, so that row order does not
                // matter.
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
        for NamedOrder { order, scope } in named_orders(case, payments) {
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
            let order = (charge.observed.order.as_ref().map(OrderId::as_str))
                .filter(|order| !order.is_empty());
            let sent = charge
                .observed
                .provider_key
                .as_ref()
                .and_then(|sent| self.sender_of(sent.as_str()));
            let stored = charge.ids().find_map(|id| storing.get(id));
            let without_payment = stored.filter(|id| !self.by_key.contains_key(id));
            if let (Some(order), Some(id)) = (order, sent.or(without_payment.cloned())) {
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
        let id = || payment.id().map(ToString::to_string).unwrap_or_default();
        payment.record_id().map_or_else(
            || PurchaseGroupingKey::Payment(id()),
            |id| self.purchase_of_idempotency_key(&id),
        )
    }

    /// Attributes a charge to the owner that the balance has found. The text of its provider key only helps to explain
    /// the cause.
    pub(crate) fn attribute_charge_to_owner(
        &self,
        seen: &MergedCharge<'a>,
        owner: CaseOwner<'a>,
    ) -> ChargeAttribution<'a> {
        let (_, named) = self.find_purchase_by_ids_on_charge(seen);
        let claims = self.payments_storing(seen);
        let records_charge = |row: &&Payment| {
            row.provider_ref().is_none() || claims.iter().any(|claim| std::ptr::eq(*claim, *row))
        };
        let mut claimed_by = claims.to_vec();
        claimed_by.retain(|row| self.purchase_of_payment(row) != owner.place);
        let names_row = owner.key.is_some();
        ChargeAttribution {
            place: Some(owner.place),
            key: named
                .key
                .or_else(|| self.extract_our_idempotency_key(charge_provider_key(seen)?))
                .or(owner.key),
            payment: owner.payment.filter(records_charge),
            claimed_by,
            warning: if names_row { None } else { named.warning },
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
        let (sure, named) = self.find_purchase_by_ids_on_charge(seen);
        // If several payments store the charge, prefer the one that it names, then one of the same
        // order, then one that is marked as paid.
        let fits = |payment: &&&Payment| {
            let of_key = named.key.is_some() && payment.record_id() == named.key;
            let of_order = named.place.as_ref() == Some(&self.purchase_of_payment(payment));
            (
                of_key,
                of_order,
                payment.status == Some(PaymentStatus::Succeeded),
            )
        };
        let mut owner = match claims.iter().rev().max_by_key(fits).copied() {
            Some(claim)
                if sure == ChargeIdMatchStrength::Text
                    || named.place.as_ref() == Some(&self.purchase_of_payment(claim)) =>
            {
                ChargeAttribution {
                    place: Some(self.purchase_of_payment(claim)),
                    // A payment may store another payment's charge, so prefer the key on the charge
                    // itself.
                    key: named.key.or_else(|| claim.record_id()),
                    payment: Some(claim),
                    ..ChargeAttribution::default()
                }
            }
            Some(_) | None => named,
        };
        let elsewhere = |payment: &&Payment| Some(self.purchase_of_payment(payment)) != owner.place;
        owner.claimed_by = claims.iter().copied().filter(elsewhere).collect();
        owner
    }

    /// Attributes a charge to a purchase by the ids that the charge carries, and returns the strength of that link too.
    fn find_purchase_by_ids_on_charge(
        &self,
        seen: &MergedCharge<'a>,
    ) -> (ChargeIdMatchStrength, ChargeAttribution<'a>) {
        // A payment that stores another charge does not record this one.
        let free = |payment: &&Payment| payment.provider_ref().is_none();
        let reference = seen
            .row
            .and_then(|charge| charge.observed.reference.as_ref())
            .map(|id| id.as_str().trim());
        let reference = reference.filter(|text| !text.is_empty());
        if let Some(payment) = reference
            .and_then(|reference| self.by_id.get(reference))
            .copied()
        {
            let (place, key) = (Some(self.purchase_of_payment(payment)), payment.record_id());
            return (
                ChargeIdMatchStrength::Ours,
                ChargeAttribution {
                    place,
                    key,
                    payment: Some(payment).filter(free),
                    ..ChargeAttribution::default()
                },
            );
        }
        if let Some(id) = charge_provider_key(seen).and_then(|sent| self.sender_of(sent)) {
            let (place, payment) = (
                Some(self.purchase_of_idempotency_key(&id)),
                self.by_key.get(&id).copied().filter(free),
            );
            return (
                ChargeIdMatchStrength::Ours,
                ChargeAttribution {
                    place,
                    key: Some(id),
                    payment,
                    ..ChargeAttribution::default()
                },
            );
        }
        let on_charge = seen.row.and_then(|charge| charge.observed.order.as_ref());
        let on_line = seen.line.and_then(|line| line.order.as_ref());
        let text =
            |order: Option<&'a OrderId>| order.map(OrderId::as_str).filter(|id| !id.is_empty());
        // A report's order column may hold any text of the shop's. It does not outweigh a stored id.
        match (text(on_charge), text(on_line).or(reference)) {
            (Some(order), _) => {
                self.find_order_named_on_charge(order, ChargeIdMatchStrength::Order)
            }
            (None, Some(other)) => {
                self.find_order_named_on_charge(other, ChargeIdMatchStrength::Text)
            }
            (None, None) => (ChargeIdMatchStrength::Text, ChargeAttribution::default()),
        }
    }

    /// Finds the order that a text on a charge names, in our spelling or a similar one.
    fn find_order_named_on_charge(
        &self,
        text: &str,
        sure: ChargeIdMatchStrength,
    ) -> (ChargeIdMatchStrength, ChargeAttribution<'a>) {
        let unknown = || PurchaseGroupingKey::Order(None, text.to_owned());
        let only = |places: &BTreeSet<PurchaseGroupingKey>| {
            places.first().filter(|_| places.len() == 1).cloned()
        };
        let at = |place| ChargeAttribution {
            place: Some(place),
            ..ChargeAttribution::default()
        };
        if let Some(places) = self.places.get(text) {
            return (
                ChargeIdMatchStrength::Order,
                at(only(places).unwrap_or_else(unknown)),
            );
        }
        let mut similar = self
            .places
            .iter()
            .filter(|(known, _)| compare_order_ids(known, text) == OrderIdSimilarity::Similar);
        if let (Some((_, places)), None) = (similar.next(), similar.next())
            && let Some(place) = only(places)
        {
            let warning = Some("the provider spells the order id differently from our database");
            return (
                ChargeIdMatchStrength::Text,
                ChargeAttribution {
                    warning,
                    ..at(place)
                },
            );
        }
        (sure, at(unknown()))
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
    seen.row?
        .observed
        .provider_key
        .as_ref()
        .map(payments::ids::ProviderKey::as_str)
        .filter(|sent| !sent.is_empty())
}
