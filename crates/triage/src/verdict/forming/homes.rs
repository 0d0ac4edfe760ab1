//! Sorts the rows and charges of a case into purchases, by their ids alone. The balance then decides which row of its
//! purchase a charge belongs to.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::{CaseCharge, ChargeSource, Purchase};
use crate::case::{Payment, ProviderNotQueryableReason, SupportCase};
use payments::evidence::ObservedCharge;
use payments::ids::{OrderId, PaymentId, ProviderKey, ProviderRef, RecordId, Tenant};
use payments::payment::PaymentStatus;
use payments::record::ProviderIdempotencyKeyOwner;
use payments::spelling::{OrderIdSimilarity, compare_order_ids};

/// An id that leads to a purchase.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Id {
    Order(String),
    Key(RecordId),
    Payment(String),
    Charge(ProviderRef),
}

/// A purchase is known by its first id, within its tenant.
type Home = (Id, Option<Tenant>);

#[derive(Default)]
pub(crate) struct Homes<'a> {
    purchases: BTreeMap<Home, Purchase<'a>>,
    by_id: BTreeMap<Id, BTreeSet<Home>>,
    key_owners: HashMap<&'a ProviderKey, BTreeMap<&'a RecordId, &'a ProviderIdempotencyKeyOwner>>,
}

impl<'a> Homes<'a> {
    pub(crate) fn of_rows(case: &'a SupportCase) -> Self {
        let mut homes = Self::default();
        for owner in &case.key_owners {
            let known = homes.key_owners.entry(&owner.provider_key).or_default();
            known.insert(&owner.id, owner);
        }
        let mut payments: Vec<&Payment> = case.payments.iter().flatten().collect();
        payments.sort_by_cached_key(|row| {
            let status = row.status.as_ref().map(ToString::to_string);
            let rest = (
                row.provider_ref(),
                status,
                row.amount(),
                &row.scope,
                &row.stored.order,
            );
            (row.created_at(), row.id(), &row.key, rest)
        });
        payments.dedup();
        let mut requests: Vec<_> = case.requests.iter().flatten().collect();
        requests.sort_by_key(|row| {
            (
                row.order.is_none(),
                row.at,
                &row.key,
                row.status,
                &row.order,
                &row.scope,
            )
        });
        let mut records: Vec<_> = case.records.iter().flatten().collect();
        records.sort_by_key(|row| (row.created_at, row.attempt, &row.status, &row.provider_ref));

        requests.dedup();

        // The rows that name their purchase come first, so that the others can follow their keys.
        let (named, unnamed): (Vec<_>, Vec<_>) = payments
            .into_iter()
            .partition(|row| row.order_name().is_some());
        for row in named {
            let id = row
                .stored
                .order
                .as_ref()
                .map_or_else(|| Id::of_payment(row), Id::of_order);
            homes.add_payment(&(id, row.stored.tenant.clone()), row);
        }
        for row in requests {
            let ids = [
                row.order.as_ref().map(Id::of_order),
                row.record_id().map(Id::Key),
            ];
            let Some(home) = homes.home_of(&ids) else {
                continue;
            };
            // A key that was sent again for another order stays with the first.
            let new_key = row.record_id().filter(|key| !homes.knows(key));
            let purchase = homes.enter(&home, new_key, None);
            purchase.keys.extend(row.record_id());
            purchase.requests.push(row);
        }
        for row in records {
            let Some(key) = row.record_id() else { continue };
            let mut ids = [
                row.order.as_ref().map(Id::of_order),
                Some(Id::Key(key.clone())),
            ];
            if homes.knows(&key) {
                ids.reverse();
            }
            let Some(home) = homes.home_of(&ids) else {
                continue;
            };
            let purchase = homes.enter(&home, Some(key.clone()), row.provider_ref.as_ref());
            purchase.order_code = purchase.order_code.or(row.order_code.as_ref());
            purchase.records.insert(key, row);
        }
        for row in unnamed {
            let home = homes.home_of(&[row.record_id().map(Id::Key)]);
            homes.add_payment(&home.unwrap_or((Id::of_payment(row), None)), row);
        }
        homes.add_orders_of_operations(case);
        for row in case.other_scope_payments.iter().flatten() {
            homes.add_other_scope(row);
        }
        homes
    }

    fn named(&self, id: &Id) -> BTreeSet<Home> {
        self.by_id.get(id).cloned().unwrap_or_default()
    }

    fn link(&mut self, id: Option<Id>, home: &Home) {
        if let Some(id) = id {
            self.by_id.entry(id).or_default().insert(home.clone());
        }
    }

    fn knows(&self, key: &RecordId) -> bool {
        self.by_id.contains_key(&Id::Key(key.clone()))
    }

    /// Returns the purchase of a row's first id, which may be a new one.
    fn home_of(&self, ids: &[Option<Id>]) -> Option<Home> {
        let first = ids.iter().flatten().next()?;
        if !self.by_id.contains_key(first) {
            return Some((first.clone(), None));
        }
        narrow(ids.iter().flatten().map(|id| self.named(id))).pop_first()
    }

    fn enter(
        &mut self,
        home: &Home,
        key: Option<RecordId>,
        stored: Option<&ProviderRef>,
    ) -> &mut Purchase<'a> {
        self.link(Some(home.0.clone()), home);
        self.link(key.clone().map(Id::Key), home);
        self.link(stored.cloned().map(Id::Charge), home);
        let purchase = self.purchases.entry(home.clone()).or_default();
        purchase.keys.extend(key);
        purchase
    }

    fn add_payment(&mut self, home: &Home, row: &'a Payment) {
        self.link(row.id().map(|_| Id::of_payment(row)), home);
        let code = row.order_code.as_ref();
        self.link(code.map(Id::of_order), home);
        let purchase = self.enter(home, row.record_id(), row.provider_ref());
        purchase.order_code = purchase.order_code.max(code);
        if row.coverage == Some(ProviderNotQueryableReason::OtherMethod) {
            purchase.other_methods.push(row);
        } else {
            purchase.payments.push(row);
        }
    }

    /// An operation may know an order or a charge that its rows lack.
    fn add_orders_of_operations(&mut self, case: &SupportCase) {
        for row in case.operations.iter().map(|own| &own.stored) {
            let key = row.operation.clone().map(Id::Key);
            let Some(home) = key.and_then(|key| self.named(&key).pop_first()) else {
                continue;
            };
            self.link(row.order.as_ref().map(Id::of_order), &home);
            self.link(row.provider_ref.clone().map(Id::Charge), &home);
        }
    }

    fn add_other_scope(&mut self, row: &'a Payment) {
        let Some(order) = &row.stored.order else {
            return;
        };
        for home in self.named(&Id::of_order(order)) {
            let purchase = self.enter(&home, None, None);
            let mut shown = purchase.payments.iter().chain(&purchase.other_methods);
            if shown.any(|own| own.id() == row.id() || own.stored.tenant != row.stored.tenant) {
                continue;
            }
            purchase.other_scopes.push(row);
            self.link(row.id().map(|_| Id::of_payment(row)), &home);
            self.link(row.provider_ref().cloned().map(Id::Charge), &home);
        }
    }

    /// Whether a charge that names another order is known to be none of these purchases'.
    pub(crate) fn tells_orders_apart(&self) -> bool {
        self.purchases.is_empty() || self.purchases.keys().any(|home| home.0.order().is_some())
    }

    pub(crate) fn has_home_for(&self, charge: &ObservedCharge) -> bool {
        !self.homes_of(charge).is_empty() || !self.with_similar_order(charge).is_empty()
    }

    fn storing(&self, charge: &ObservedCharge) -> BTreeSet<Home> {
        let ids = charge.aliases.iter().chain([&charge.provider_ref]);
        ids.flat_map(|id| self.named(&Id::Charge(id.clone())))
            .collect()
    }

    fn owners_of_key(&self, charge: &ObservedCharge) -> Vec<&'a ProviderIdempotencyKeyOwner> {
        let known = charge
            .provider_key
            .as_ref()
            .and_then(|key| self.key_owners.get(key));
        known
            .into_iter()
            .flat_map(BTreeMap::values)
            .copied()
            .collect()
    }

    /// The ids on a charge go before a row that merely stores it.
    fn homes_of(&self, charge: &ObservedCharge) -> BTreeSet<Home> {
        let owners = self.owners_of_key(charge);
        let reference = charge.reference.iter();
        let ids: [Vec<Id>; 4] = [
            reference
                .map(|id| Id::Payment(id.as_str().trim().to_owned()))
                .collect(),
            owners
                .iter()
                .map(|owner| Id::Key(owner.id.clone()))
                .collect(),
            owners
                .iter()
                .flat_map(|owner| &owner.order)
                .map(Id::of_order)
                .collect(),
            Vec::from_iter(order_text(charge).map(|text| Id::Order(text.to_owned()))),
        ];
        let mut storing = self.storing(charge);
        if let Some(named) = charge.order.as_ref().map(OrderId::as_str) {
            storing.retain(|home| home.0.order().is_none_or(|own| is_alike(own, named)));
        }
        let named = ids.map(|ids| ids.iter().flat_map(|id| self.named(id)).collect());
        narrow(named.into_iter().chain([storing]))
    }

    fn with_similar_order(&self, charge: &ObservedCharge) -> BTreeSet<Home> {
        let is_similar = |home: &&Home| {
            let pair = home.0.order().zip(order_text(charge));
            pair.is_some_and(|(own, named)| is_alike(own, named))
        };
        self.purchases.keys().filter(is_similar).cloned().collect()
    }

    pub(super) fn with_charges(mut self, mut charges: Vec<CaseCharge<'a>>) -> Vec<Purchase<'a>> {
        let mut all = self.purchases.keys();
        let only = if all.len() == 1 {
            all.next().cloned()
        } else {
            None
        };
        // A charge that no row leads to may name the same order as one that a row does lead to.
        charges.sort_by_cached_key(|charge| self.homes_of(&charge.observed).is_empty());
        for mut charge in charges {
            let mut homes = self.homes_of(&charge.observed);
            if homes.is_empty() {
                homes = self.homes_without_id(&mut charge, only.as_ref());
            }
            self.add_charge(charge, &homes);
        }
        let purchases = self.purchases.into_iter();
        purchases
            .map(|(home, purchase)| purchase.with_name(home))
            .collect()
    }

    /// Places a charge that has none of our ids by its report line, by a similar order id, or else with the only purchase.
    fn homes_without_id(&self, charge: &mut CaseCharge<'_>, only: Option<&Home>) -> BTreeSet<Home> {
        let warning = charge.warning;
        let is_reported = charge.line.is_some() || charge.source == ChargeSource::Reported;
        if is_reported && order_text(&charge.observed).is_none() {
            charge.warning = Some("only a report or an event ties a charge to this purchase");
            // The report's order column may hold any text of the shop's, as a reference may.
            let text = charge.line.and_then(|line| line.order.as_ref());
            charge.observed.reference = text.map(|text| PaymentId::new(text.as_str()));
        }
        let exact = self.homes_of(&charge.observed);
        if !exact.is_empty() {
            if charge.source == ChargeSource::Export {
                charge.warning = warning;
            }
            return exact;
        }
        let similar = self.with_similar_order(&charge.observed);
        if !similar.is_empty() {
            charge.warning = Some("the provider spells the order id differently from our database");
            return similar;
        }
        let named = order_text(&charge.observed).map(|text| (Id::Order(text.to_owned()), None));
        let alone = (Id::Charge(charge.id().clone()), None);
        BTreeSet::from([named.or(only.cloned()).unwrap_or(alone)])
    }

    fn add_charge(&mut self, mut charge: CaseCharge<'a>, homes: &BTreeSet<Home>) {
        let Some(home) = homes.first() else { return };
        let id = charge.id().clone();
        if homes.len() > 1 && !charge.observed.is_unpaid() {
            for home in homes {
                let purchase = self.enter(home, None, None);
                purchase
                    .contradictions
                    .push(format!("charge {id} may belong to several purchases"));
            }
        }
        let mut rows = self.enter(home, None, None).payments.iter().copied();
        let customer = rows.next().and_then(|row| row.customer.as_ref());
        for other in self.storing(&charge.observed).difference(homes) {
            self.enter(other, None, None)
                .add_foreign_charge(&charge.observed, &home.0, customer);
        }
        if let Some(text) = order_text(&charge.observed)
            && home.0.order().is_none()
        {
            self.by_id
                .entry(Id::Order(text.to_owned()))
                .or_insert_with(|| homes.clone());
        }
        charge.key_owners = self.owners_of_key(&charge.observed);
        if let [only] = charge.key_owners[..] {
            charge.key = Some(only.id.clone());
        }
        self.enter(home, None, None).charges.push(charge);
    }
}

impl Purchase<'_> {
    /// Notes that one of the payments stores the charge of another purchase, which has this customer.
    fn add_foreign_charge(&mut self, charge: &ObservedCharge, of: &Id, customer: Option<&String>) {
        for row in &self.payments {
            let Some(id) = row.provider_ref() else {
                continue;
            };
            if !charge.is_known_by_id(id)
                || !row.status.as_ref().is_some_and(PaymentStatus::is_final)
            {
                continue;
            }
            let (payment, other) = (row.id_for_display(), of.name());
            let clause = format!("payment {payment} stores charge {id}, which belongs to {other}");
            if self.payments.len() == 1 && customer.is_some() && customer == row.customer.as_ref() {
                self.shared_charge = Some(clause);
            } else {
                self.contradictions.push(clause);
            }
        }
    }

    fn with_name(mut self, (id, tenant): Home) -> Self {
        self.name = self
            .order_code
            .map_or_else(|| id.name(), |code| format!("order {code}"));
        self.order = match id {
            Id::Order(order) => Some(order),
            Id::Payment(payment) if self.is_orderless() => Some(payment),
            Id::Payment(_) | Id::Key(_) | Id::Charge(_) => None,
        };
        self.tenant = tenant;
        self.charges
            .sort_by_key(|charge| (charge.at().is_none(), charge.at(), charge.id().clone()));
        self
    }
}

impl Id {
    fn of_order(order: &OrderId) -> Self {
        Self::Order(order.to_string())
    }

    fn of_payment(row: &Payment) -> Self {
        Self::Payment(row.id_for_display().to_owned())
    }

    fn order(&self) -> Option<&str> {
        let Self::Order(order) = self else {
            return None;
        };
        Some(order)
    }

    fn name(&self) -> String {
        match self {
            Self::Order(order) => format!("order {order}"),
            Self::Key(id) => format!("key {}", id.key),
            Self::Payment(id) => format!("payment {id}"),
            Self::Charge(id) => format!("charge {id}"),
        }
    }
}

/// Returns the first set that has any purchase. The later sets only choose among its members.
fn narrow(sets: impl Iterator<Item = BTreeSet<Home>>) -> BTreeSet<Home> {
    let choose = |known: BTreeSet<Home>, set| {
        let both = &known & &set;
        if both.is_empty() { known } else { both }
    };
    let sets = sets.filter(|set| !set.is_empty());
    sets.reduce(choose).unwrap_or_default()
}

/// Returns the text by which a charge may name its order. Some services send that as the reference.
fn order_text(charge: &ObservedCharge) -> Option<&str> {
    let order = charge.order.as_ref().map(OrderId::as_str);
    let texts = order
        .into_iter()
        .chain(charge.reference.as_ref().map(PaymentId::as_str));
    texts.map(str::trim).find(|text| !text.is_empty())
}

fn is_alike(own: &str, named: &str) -> bool {
    compare_order_ids(own, named) != OrderIdSimilarity::Other
}
