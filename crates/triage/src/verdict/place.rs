//! Assigns each row to an order and scope, and each charge to a key and payment.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::charge_state::MergedCharge;
use super::names::{ChargeAliases, non_empty_provider_ref};
use crate::case::{Case, PaymentRow, is_keyless_payment_id};
use payments::ids::{Key, OrderId, RecordId, Scope};
use payments::payment::PaymentStatus;
use payments::spelling::{OrderIdSimilarity, compare_order_ids};

/// The identity of a purchase: its order, or a substitute if it has none.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum PurchaseIdentity {
    /// An order, with its scope if that is known.
    Order(Option<String>, String),
    Key(String, String),
    /// The purchase is identified by a payment that has neither an order nor an idempotency key.
    Payment(String),
    /// The purchase is identified by a charge that carries none of our ids.
    Charge(String),
}

impl PurchaseIdentity {
    /// Returns the name of the purchase as it is used in sentences.
    pub(super) fn name(&self) -> String {
        match self {
            Self::Order(_, order) => format!("order {order}"),
            Self::Key(_, key) => format!("key {key}"),
            Self::Payment(id) => format!("payment {id}"),
            Self::Charge(name) => format!("charge {name}"),
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct ChargeAttribution<'a> {
    /// The purchase that the charge belongs to, or `None` if the charge carries none of our ids.
    pub place: Option<PurchaseIdentity>,
    /// Our idempotency key for the charge, if it is known.
    pub key: Option<RecordId>,
    pub payment: Option<&'a PaymentRow>,
    /// The payments of other purchases that also store the charge's provider id.
    pub claimed_by: Vec<&'a PaymentRow>,
    pub warning: Option<&'static str>,
}

/// The strength of the link between a charge's ids and our rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ChargeLinkStrength {
    /// The charge names one of our payments or keys.
    Ours,
    /// The charge names an order id that we have, or that the provider reports in its order field.
    Order,
    /// The charge carries only free text, which may mean anything.
    Text,
}

/// The database rows of a support case, indexed by their ids.
#[derive(Default)]
pub(super) struct CaseRowIndex<'a> {
    by_ref: HashMap<&'a str, Vec<&'a PaymentRow>>,
    by_id: HashMap<&'a str, &'a PaymentRow>,
    by_key: HashMap<RecordId, &'a PaymentRow>,
    orders: HashMap<RecordId, &'a OrderId>,
    /// The scope (tenant) that each order belongs to. One customer's order is one order even if it was paid through
    /// several scopes.
    homes: HashMap<(&'a str, Option<&'a str>), Option<&'a str>>,
    keys: HashMap<&'a str, BTreeSet<RecordId>>,
    places: HashMap<&'a str, BTreeSet<PurchaseIdentity>>,
}

impl<'a> CaseRowIndex<'a> {
    /// Indexes the rows of a support case. `payments` must have no duplicates.
    pub(super) fn new(
        case: &'a Case,
        names: &ChargeAliases<'a>,
        payments: &[&'a PaymentRow],
    ) -> Self {
        let mut index = Self {
            homes: resolve_order_scopes(case, payments),
            ..Self::default()
        };
        for payment in payments {
            if let Some(of) = non_empty_provider_ref(payment.provider_ref.as_ref()) {
                index
                    .by_ref
                    .entry(names.main(of))
                    .or_default()
                    .push(payment);
            }
            if let Some(id) = &payment.id {
                index.by_id.entry(id.as_str()).or_insert(payment);
            }
            index.add_idempotency_key(payment.key.as_ref(), payment.record_id());
            if let Some(id) = payment.record_id() {
                if let Some(order) = &payment.order {
                    index.orders.entry(id.clone()).or_insert(order);
                }
                let known = index.by_key.entry(id).or_insert(payment);
                if known.provider_ref.is_some() && payment.provider_ref.is_none() {
                    *known = payment;
                }
            }
        }
        for request in case.requests.as_deref().unwrap_or_default() {
            index.add_idempotency_key(request.key.as_ref(), request.record_id());
            if let (Some(id), Some(order)) = (request.record_id(), &request.order) {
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
        }
        index.infer_orders_from_charges(case);
        let orders = case
            .requests
            .iter()
            .flatten()
            .map(|row| (row.order.as_ref(), row.scope.as_ref()));
        let orders = orders.chain(
            payments
                .iter()
                .map(|row| (row.order.as_ref(), row.scope.as_ref())),
        );
        for (order, scope) in orders {
            if let Some(order) = order {
                let at = index.purchase_of_order(order, scope);
                index.places.entry(order.as_str()).or_default().insert(at);
            }
        }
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

    /// Infers the order of an idempotency key from the key's charges, if our database does not have the order.
    fn infer_orders_from_charges(&mut self, case: &'a Case) {
        let mut reported: BTreeMap<RecordId, &'a OrderId> = BTreeMap::new();
        for charge in case.charges.iter().flatten() {
            let order = charge
                .order
                .as_ref()
                .filter(|order| !order.as_str().is_empty());
            let sent = charge
                .provider_key
                .as_ref()
                .and_then(|sent| self.extract_our_idempotency_key(sent.as_str()));
            if let (Some(order), Some(id)) = (order, sent) {
                let known = reported.entry(id).or_insert(order);
                *known = order.min(*known);
            }
        }
        for (id, order) in reported {
            self.orders.entry(id).or_insert(order);
        }
    }

    pub(super) fn purchase_of_order(
        &self,
        order: &OrderId,
        scope: Option<&Scope>,
    ) -> PurchaseIdentity {
        let scope = scope.map(Scope::as_str);
        let home = self
            .homes
            .get(&(order.as_str(), scope))
            .copied()
            .unwrap_or(scope);
        PurchaseIdentity::Order(home.map(str::to_owned), order.to_string())
    }

    /// Returns the purchase that an idempotency key belongs to, which is the key's order if that is known.
    pub(super) fn purchase_of_idempotency_key(&self, id: &RecordId) -> PurchaseIdentity {
        match self.orders.get(id) {
            Some(order) => self.purchase_of_order(order, Some(&id.scope)),
            None => PurchaseIdentity::Key(id.scope.to_string(), id.key.to_string()),
        }
    }

    pub(super) fn purchase_of_payment(&self, payment: &PaymentRow) -> PurchaseIdentity {
        if let Some(order) = &payment.order {
            return self.purchase_of_order(order, payment.scope.as_ref());
        }
        let id = || {
            payment
                .id
                .as_ref()
                .map(ToString::to_string)
                .unwrap_or_default()
        };
        payment.record_id().map_or_else(
            || PurchaseIdentity::Payment(id()),
            |id| self.purchase_of_idempotency_key(&id),
        )
    }

    /// Attributes a charge to a purchase and a payment. The ids on the charge take precedence over a payment that
    /// merely stores its provider id.
    pub(super) fn attribute_charge_to_purchase(
        &self,
        seen: &MergedCharge<'a>,
    ) -> ChargeAttribution<'a> {
        let claims = self
            .by_ref
            .get(seen.name.as_str())
            .map_or(&[][..], Vec::as_slice);
        let (sure, named) = self.attribute_charge_by_its_ids(seen);
        // If several payments store the charge, prefer the one that it names, then one of the same
        // order, then one that is marked as paid.
        let fits = |payment: &&&PaymentRow| {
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
                if sure == ChargeLinkStrength::Text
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
        let elsewhere =
            |payment: &&PaymentRow| Some(self.purchase_of_payment(payment)) != owner.place;
        owner.claimed_by = claims.iter().copied().filter(elsewhere).collect();
        owner
    }

    /// Attributes a charge to a purchase by the ids that the charge carries, and returns the strength of that link too.
    fn attribute_charge_by_its_ids(
        &self,
        seen: &MergedCharge<'a>,
    ) -> (ChargeLinkStrength, ChargeAttribution<'a>) {
        // A payment that stores another charge does not record this one.
        let free = |payment: &&PaymentRow| payment.provider_ref.is_none();
        let reference = seen
            .charge
            .and_then(|charge| charge.reference.as_deref())
            .map(str::trim);
        let reference = reference.filter(|text| !text.is_empty());
        if let Some(payment) = reference
            .and_then(|reference| self.by_id.get(reference))
            .copied()
        {
            let (place, key) = (Some(self.purchase_of_payment(payment)), payment.record_id());
            return (
                ChargeLinkStrength::Ours,
                ChargeAttribution {
                    place,
                    key,
                    payment: Some(payment).filter(free),
                    ..ChargeAttribution::default()
                },
            );
        }
        if let Some(id) =
            charge_provider_key(seen).and_then(|sent| self.extract_our_idempotency_key(sent))
        {
            let (place, payment) = (
                Some(self.purchase_of_idempotency_key(&id)),
                self.by_key.get(&id).copied().filter(free),
            );
            return (
                ChargeLinkStrength::Ours,
                ChargeAttribution {
                    place,
                    key: Some(id),
                    payment,
                    ..ChargeAttribution::default()
                },
            );
        }
        let on_charge = seen.charge.and_then(|charge| charge.order.as_ref());
        let on_line = seen.line.and_then(|line| line.order.as_ref());
        let text =
            |order: Option<&'a OrderId>| order.map(OrderId::as_str).filter(|id| !id.is_empty());
        // A report's order column may hold any text of the shop's. It does not outweigh a stored id.
        match (text(on_charge), text(on_line).or(reference)) {
            (Some(order), _) => {
                self.attribute_charge_by_order_text(order, ChargeLinkStrength::Order)
            }
            (None, Some(other)) => {
                self.attribute_charge_by_order_text(other, ChargeLinkStrength::Text)
            }
            (None, None) => (ChargeLinkStrength::Text, ChargeAttribution::default()),
        }
    }

    /// Finds the order that a text on a charge names, in our spelling or a similar one.
    fn attribute_charge_by_order_text(
        &self,
        text: &str,
        sure: ChargeLinkStrength,
    ) -> (ChargeLinkStrength, ChargeAttribution<'a>) {
        let unknown = || PurchaseIdentity::Order(None, text.to_owned());
        let only = |places: &BTreeSet<PurchaseIdentity>| {
            places.first().filter(|_| places.len() == 1).cloned()
        };
        let at = |place| ChargeAttribution {
            place: Some(place),
            ..ChargeAttribution::default()
        };
        if let Some(places) = self.places.get(text) {
            return (
                ChargeLinkStrength::Order,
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
                ChargeLinkStrength::Text,
                ChargeAttribution {
                    warning,
                    ..at(place)
                },
            );
        }
        (sure, at(unknown()))
    }

    /// Returns the idempotency key that a provider key contains: `pay:{scope}:{key}`, the key
    /// itself, or any other text with it.
    pub(super) fn extract_our_idempotency_key(&self, sent: &str) -> Option<RecordId> {
        let whole = |part: &str| {
            let ids = self.keys.get(part)?;
            // A key that exists in two scopes is ambiguous, unless the provider key contains the
            // scope too.
            let mut reported = ids.iter().filter(|id| {
                ids.len() == 1
                    || delimited_substrings(sent).any(|(_, piece)| piece == id.scope.as_str())
            });
            match (reported.next(), reported.next()) {
                (Some(id), None) => Some(id.clone()),
                _ => None,
            }
        };
        let mut parts: Vec<(bool, &str)> = delimited_substrings(sent).collect();
        parts.sort_by_key(|(_, part)| std::cmp::Reverse(part.len()));
        // A key as short as `1` matches too easily, so it has to be at the end, after a colon.
        parts
            .into_iter()
            .filter(|(last, part)| *last || part.len() >= 3)
            .find_map(|(_, part)| whole(part))
    }
}

/// Whether a provider key contains an idempotency key of the case.
pub(crate) fn contains_known_idempotency_key(case: &Case, sent: &str) -> bool {
    let payments: Vec<&PaymentRow> = case.payments.iter().flatten().collect();
    let index = CaseRowIndex::new(case, &ChargeAliases::new(case), &payments);
    index
        .extract_our_idempotency_key(sent)
        .is_some_and(|id| !is_keyless_payment_id(&id))
}

/// Returns the idempotency key that was sent to the provider for a charge, if it is not empty.
fn charge_provider_key<'a>(seen: &MergedCharge<'a>) -> Option<&'a str> {
    seen.charge?
        .provider_key
        .as_ref()
        .map(payments::ids::ProviderKey::as_str)
        .filter(|sent| !sent.is_empty())
}

/// The maximum number of positions at each end of a provider key at which it is split to find our idempotency key. Our
/// key is always near an end.
const MAX_KEY_SPLIT_POINTS: usize = 8;

/// Returns each substring between two non-alphanumeric characters, and whether it is the whole text
/// or all that follows a colon.
fn delimited_substrings(text: &str) -> impl Iterator<Item = (bool, &str)> {
    let signs = || {
        text.char_indices()
            .filter(|(_, sign)| !sign.is_alphanumeric())
    };
    let starts: Vec<(usize, bool)> = [(0, true)]
        .into_iter()
        .chain(signs().map(|(at, sign)| (at.saturating_add(sign.len_utf8()), sign == ':')))
        .take(MAX_KEY_SPLIT_POINTS)
        .collect();
    let mut ends: Vec<usize> = signs().map(|(at, _)| at).chain([text.len()]).collect();
    let ends = ends.split_off(ends.len().saturating_sub(MAX_KEY_SPLIT_POINTS));
    starts.into_iter().flat_map(move |(start, colon)| {
        ends.clone().into_iter().filter_map(move |end| {
            let piece = text.get(start..end).filter(|piece| !piece.is_empty())?;
            Some((colon && end == text.len(), piece))
        })
    })
}

/// Returns the scope that each order belongs to. A row without a scope gets its order's only scope,
/// and one customer's order is one order even if it was paid through several scopes.
fn resolve_order_scopes<'a>(
    case: &'a Case,
    payments: &[&'a PaymentRow],
) -> HashMap<(&'a str, Option<&'a str>), Option<&'a str>> {
    let mut scopes: BTreeMap<&str, BTreeSet<Option<&str>>> = BTreeMap::new();
    let mut customers: HashMap<(&str, &str), BTreeSet<&str>> = HashMap::new();
    let mut note = |order: Option<&'a OrderId>, scope: Option<&'a Scope>| {
        if let Some(order) = order {
            scopes
                .entry(order.as_str())
                .or_default()
                .insert(scope.map(Scope::as_str));
        }
    };
    for row in case.requests.as_deref().unwrap_or_default() {
        note(row.order.as_ref(), row.scope.as_ref());
    }
    for row in payments {
        note(row.order.as_ref(), row.scope.as_ref());
        if let (Some(order), Some(customer), Some(scope)) = (&row.order, &row.customer, &row.scope)
        {
            customers
                .entry((order.as_str(), customer.as_str()))
                .or_default()
                .insert(scope.as_str());
        }
    }
    let mut homes = HashMap::new();
    for (order, scopes) in scopes {
        let known: Vec<&str> = scopes.iter().copied().flatten().collect();
        if let ([only], true) = (known.as_slice(), scopes.contains(&None)) {
            homes.insert((order, None), Some(*only));
        }
    }
    for ((order, _), scopes) in customers {
        let first = scopes.first().copied();
        for scope in scopes {
            homes
                .entry((order, Some(scope)))
                .and_modify(|home| *home = first.min(*home))
                .or_insert(first);
        }
    }
    homes
}
