//! Groups the rows of a case into purchases, and links each charge to its key, payment and order.

pub(super) mod rows;

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::charge_state::{self, ChargeStateSource, Contradiction, MergedCharge};
use super::grouping::{CaseRowIndex, PurchaseGroupingKey};
use super::instalments::split_into_lowercase_words;
use super::names::{ChargeAliases, IdPrefixMatch, compare_id_prefixes};
use super::owners::{CaseOwners, Claim};
use super::purchase::balance_of;
use crate::case::{
    IdempotencyKeyRecord, LoggedApiRequest, Payment, PaymentStatusChange, RecommendedRecoveryStep,
    SupportCase, Webhook,
};
use payments::balance::{Balance, Entry, Role, UnpaidAttemptState};
use payments::evidence::ChargeStatusClass;
use payments::ids::{OrderId, RecordId, Scope};
use payments::payment::PaymentStatus;
use payments::record::OrderStatusCategory;
use payments::time::Instant;
use rows::{group_rows, latest_payment_versions};

/// The rows and charges of one purchase. A purchase is one order of one client or, if there is no order, one
/// idempotency key.
#[derive(Debug, Default)]
pub(crate) struct Purchase<'a> {
    /// The purchase's name as it appears in sentences, such as `order A1`.
    pub name: String,
    pub order: Option<String>,
    pub order_code: Option<&'a OrderId>,
    pub scope: Option<&'a str>,
    pub charges: Vec<LinkedCharge<'a>>,
    pub payments: Vec<&'a Payment>,
    /// The purchase's payments that involve no provider. They are not in `payments`.
    pub other_methods: Vec<&'a Payment>,
    /// The state of each payment attempt that is known to have taken no money, by idempotency key.
    pub attempts: BTreeMap<RecordId, UnpaidAttemptState>,
    pub keys: BTreeSet<RecordId>,
    pub records: Vec<&'a IdempotencyKeyRecord>,
    /// The logged API requests that used one of the purchase's idempotency keys, or that named its order.
    pub requests: Vec<&'a LoggedApiRequest>,
    /// The purchase's payments that store the provider id of another purchase's charge, each with that charge.
    pub claims: Vec<(&'a Payment, String)>,
    /// The judgement of all this. Its first entries are `charges`, and its first rows are `payments`.
    pub balance: Balance,
    /// Maps each provider id to the index of its charge in `charges`. `by_payment` does the same for payment rows.
    by_name: HashMap<String, usize>,
    by_payment: HashMap<*const Payment, usize>,
}

/// A charge, with the idempotency key and the payment that it belongs to.
#[derive(Debug, Clone)]
pub(crate) struct LinkedCharge<'a> {
    pub seen: MergedCharge<'a>,
    /// Our idempotency key for the charge, if it can be determined.
    pub key: Option<RecordId>,
    /// The payment that records the charge.
    pub payment: Option<&'a Payment>,
    /// The payment that records the charge in another scope, which the purchase does not show.
    pub other_scope_payment: Option<&'a Payment>,
}

impl<'a> LinkedCharge<'a> {
    pub(crate) fn payment_in_any_scope(&self) -> Option<&'a Payment> {
        self.payment.or(self.other_scope_payment)
    }

    /// Returns the charge's idempotency key, unless it is only the placeholder for a payment that has no key.
    pub(crate) fn idempotency_key(&self) -> Option<&RecordId> {
        self.key
            .as_ref()
            .filter(|key| !key.is_keyless_payment() && key.as_charge().is_none())
    }
}

#[derive(Debug)]
pub(crate) struct EvidenceByPurchase<'a> {
    pub case: &'a SupportCase,
    pub purchases: Vec<Purchase<'a>>,
    /// The groups of provider ids that name the same charge.
    pub names: ChargeAliases<'a>,
    /// The status changes of each payment, in time order.
    pub transitions: BTreeMap<&'a str, Vec<&'a PaymentStatusChange>>,
    /// The contradictions among the support case's evidence rows.
    pub contradictions: Vec<Contradiction>,
    /// Refund and dispute events whose charge is not known.
    pub loose_events: Vec<&'a Webhook>,
}

pub(crate) fn group_into_purchases(case: &SupportCase) -> EvidenceByPurchase<'_> {
    let mut contradictions = Vec::new();
    let mut names = ChargeAliases::new(case);
    let mut loose_events = Vec::new();
    let charges =
        charge_state::merge_case_charges(case, &mut names, &mut contradictions, &mut loose_events);
    let payments = latest_payment_versions(case, &mut contradictions);
    let index = CaseRowIndex::new(case, &names, &payments);
    let mut purchases = group_rows(case, &index, &payments);
    add_charges(case, &index, charges, &mut purchases);
    for (place, purchase) in &mut purchases {
        purchase.name = purchase
            .order_code
            .map_or_else(|| place.name(), |code| format!("order {code}"));
        if purchase.is_orderless()
            && let Some(id) = &purchase.order
        {
            purchase.name = format!("payment {id}");
        }
        purchase.attempts = purchase
            .recovery_steps(case)
            .filter_map(|step| step.record_id().zip(step.attempt))
            .collect();
        if let PurchaseGroupingKey::Order(_, order) = place {
            purchase.order = Some(order.clone());
        }
        purchase
            .charges
            .sort_by_cached_key(|LinkedCharge { seen, .. }| {
                (seen.at.is_none(), seen.at, seen.name.clone())
            });
        assign_only_key(case, purchase, &index);
        merge_authorisation_into_capture(purchase);
        purchase.index_charges();
    }
    contradictions.sort();
    contradictions.dedup();
    let mut evidence = EvidenceByPurchase {
        case,
        purchases: purchases.into_values().collect(),
        names,
        transitions: status_changes_by_payment(case),
        contradictions,
        loose_events,
    };
    let purchases = evidence.purchases.iter();
    let balances: Vec<_> = purchases
        .map(|purchase| balance_of(&evidence, purchase))
        .collect();
    for (purchase, balance) in evidence.purchases.iter_mut().zip(balances) {
        purchase.set_balance(balance, &evidence.names);
        purchase.link_payments_of_other_scopes(case);
    }
    evidence
}

fn add_charges<'a>(
    case: &'a SupportCase,
    index: &CaseRowIndex<'a>,
    charges: Vec<MergedCharge<'a>>,
    purchases: &mut BTreeMap<PurchaseGroupingKey, Purchase<'a>>,
) {
    let owners = CaseOwners::new(case, purchases);
    let only = match (purchases.keys().next(), purchases.len()) {
        (Some(only), 1) => Some(only.clone()),
        _ => None,
    };
    for (nth, mut seen) in charges.into_iter().enumerate() {
        let charge = seen.row.map(|row| case.charge_for_balance(row));
        let found = match charge.map(|charge| owners.claim_on(&charge)) {
            Some(Claim::Owned(owner)) => index.attribute_charge_to_owner(&seen, owner),
            Some(Claim::Contested | Claim::Foreign | Claim::Nobody) | None => {
                index.attribute_charge_to_purchase(&seen)
            }
        };
        for payment in found.claimed_by {
            let place = index.purchase_of_payment(payment);
            let claims = &mut purchases.entry(place).or_default().claims;
            claims.push((payment, seen.name.clone()));
        }
        seen.warning = seen.warning.or(found.warning);
        if found.place.is_none()
            && seen.source == ChargeStateSource::Reported
            && case.charges.is_some()
        {
            let warning = "a charge in a settlement report or a provider event has none of our ids";
            seen.warning.get_or_insert(warning);
        }
        // A charge with none of our ids is assigned to the case's purchase, if there is only one.
        let place = match found.place.or(only.clone()) {
            Some(place) => place,
            None if seen.name.is_empty() => {
                PurchaseGroupingKey::Charge(format!("without a provider id ({nth})"))
            }
            None => PurchaseGroupingKey::Charge(seen.name.clone()),
        };
        let purchase = purchases.entry(place).or_default();
        purchase.charges.push(LinkedCharge {
            seen,
            key: found.key,
            payment: found.payment,
            other_scope_payment: None,
        });
    }
}

/// Assigns the purchase's only idempotency key to the charges that name none.
fn assign_only_key(case: &SupportCase, purchase: &mut Purchase<'_>, index: &CaseRowIndex<'_>) {
    let (Some(only), 1) = (purchase.keys.first(), purchase.keys.len()) else {
        return;
    };
    let mut sent_keys = purchase.charges.iter().filter_map(provider_key_of_charge);
    let sends_our_keys = sent_keys.any(|sent| index.extract_our_idempotency_key(sent).is_some());
    let known_prefixes: Vec<String> = purchase
        .charges
        .iter()
        .filter(|charge| charge.key.as_ref() == Some(only))
        .filter_map(provider_key_prefix)
        .collect();
    for charge in &mut purchase.charges {
        // If the provider receives our keys, a different provider key belongs to a key that is not in this case.
        if sends_our_keys && provider_key_of_charge(charge).is_some_and(|sent| !sent.is_empty()) {
            continue;
        }
        // All keys are known only if the requests are available. Otherwise the provider keys have to share a prefix.
        let prefix = provider_key_prefix(charge);
        if case.requests.is_some() || prefix.is_some_and(|word| known_prefixes.contains(&word)) {
            charge.key.get_or_insert_with(|| only.clone());
        }
    }
}

fn provider_key_prefix(charge: &LinkedCharge<'_>) -> Option<String> {
    let words = split_into_lowercase_words(provider_key_of_charge(charge)?);
    words.into_iter().next()
}

/// Reads a hold whose id a paid payment stores, and its capture, as one charge. Some providers give a capture an id of
/// its own.
fn merge_authorisation_into_capture(purchase: &mut Purchase<'_>) {
    let mut standing = purchase.unrefunded_charges();
    let (Some(capture), None) = (standing.next(), standing.next()) else {
        return;
    };
    drop(standing);
    let is_its_hold = |hold: &LinkedCharge<'_>| {
        let status = hold.payment.and_then(|row| row.status.as_ref());
        let amounts = hold.seen.charge.requested().zip(capture.seen.charge.kept());
        hold.seen.status() == ChargeStatusClass::Authorised
            && status == Some(&PaymentStatus::Succeeded)
            && compare_id_prefixes(&hold.seen.name, &capture.seen.name) != IdPrefixMatch::Same
            && hold.seen.at <= capture.seen.at
            && amounts.is_some_and(|(limit, kept)| {
                limit.currency == kept.currency && kept.minor <= limit.minor
            })
    };
    let Some(place) = purchase.charges.iter().position(is_its_hold) else {
        return;
    };
    let hold = purchase.charges.remove(place);
    let mut charges = purchase.charges.iter_mut();
    if let Some(capture) = charges.find(|charge| charge.seen.charge.holds_money()) {
        capture.seen.warning = Some(
            "an authorisation hold and a charge have different ids, although they are most \
             likely one payment",
        );
        let charge = &mut capture.seen.charge;
        charge.aliases.push(hold.seen.charge.provider_ref);
        charge.money.captured = charge.captured_minor();
        charge.money.amount = hold.seen.charge.money.amount;
        capture.payment = capture.payment.or(hold.payment);
    }
}

fn status_changes_by_payment(case: &SupportCase) -> BTreeMap<&str, Vec<&PaymentStatusChange>> {
    let mut all: BTreeMap<&str, Vec<&PaymentStatusChange>> = BTreeMap::new();
    for change in case.transitions.as_deref().unwrap_or_default() {
        if let Some(payment) = &change.payment {
            all.entry(payment.as_str()).or_default().push(change);
        }
    }
    for list in all.values_mut() {
        list.sort_by_key(|change| (change.at, change.by.clone()));
    }
    all
}

impl<'a> Purchase<'a> {
    /// Returns the charges that were captured and are not refunded.
    pub(crate) fn unrefunded_charges(&self) -> impl Iterator<Item = &LinkedCharge<'a>> {
        self.charges
            .iter()
            .filter(|charge| charge.seen.charge.holds_money())
    }

    pub(crate) fn has_money(&self) -> bool {
        self.unrefunded_charges().next().is_some()
    }

    /// Returns each charge with its entry in the balance.
    pub(crate) fn entries(&self) -> impl Iterator<Item = (&LinkedCharge<'a>, &Entry)> {
        self.charges.iter().zip(&self.balance.entries)
    }

    /// Returns the first charge that pays the purchase although no row books it.
    pub(crate) fn unrecorded_charge(&self) -> Option<(&LinkedCharge<'a>, &Entry)> {
        self.entries()
            .find(|(_, entry)| entry.role == Role::Pays && entry.booked_by.is_none())
    }

    pub(crate) fn recovery_steps<'c>(
        &'c self,
        case: &'c SupportCase,
    ) -> impl Iterator<Item = &'c RecommendedRecoveryStep> {
        let steps = case.steps.iter();
        steps.filter(|step| step.record_id().is_some_and(|id| self.keys.contains(&id)))
    }

    pub(crate) fn order_standing(&self, case: &SupportCase) -> Option<OrderStatusCategory> {
        self.recovery_steps(case)
            .find_map(|step| step.order_standing)
    }

    /// Whether the service may have charged for a request without storing any row, as after a
    /// rollback.
    pub(crate) fn may_have_unrecorded_charge(&self) -> bool {
        let is_rejected_early =
            |status: u16| (400..500).contains(&status) && !matches!(status, 402 | 408 | 409);
        self.payments.is_empty()
            && self.records.is_empty()
            && self.requests.iter().any(|request| {
                request.replayed != Some(true) && !request.status.is_some_and(is_rejected_early)
            })
    }

    pub(crate) fn charge_for_payment(&self, payment: &Payment) -> Option<&LinkedCharge<'a>> {
        let nth = self.by_payment.get(&std::ptr::from_ref(payment))?;
        self.charges.get(*nth)
    }

    /// Whether the purchase is one payment, to which no order is linked.
    pub(crate) fn is_orderless(&self) -> bool {
        let mut rows = self.payments.iter().chain(&self.other_methods).peekable();
        rows.peek().is_some() && rows.all(|row| row.orderless)
    }

    pub(crate) fn charge_by_provider_id(&self, name: &str) -> Option<&LinkedCharge<'a>> {
        self.charges.get(*self.by_name.get(name)?)
    }

    /// Sets the namespace of the purchase's idempotency keys. If rows name several, the first in alphabetical order
    /// wins, so row order does not matter.
    fn set_idempotency_scope(&mut self, scope: Option<&'a Scope>) {
        let scope = scope.map(Scope::as_str);
        self.scope = self.scope.into_iter().chain(scope).min();
    }

    /// Stores the balance, and gives each charge the payment that the balance has found for it.
    fn set_balance(&mut self, balance: Balance, names: &ChargeAliases<'a>) {
        for (charge, entry) in self.charges.iter_mut().zip(&balance.entries) {
            // A payment that stores another charge does not record this one, even if both are of one checkout.
            let row = entry
                .row
                .and_then(|index| self.payments.get(index).copied());
            charge.payment = row.filter(|row| {
                let Some(stored) = row.provider_ref() else {
                    return true;
                };
                self.by_name.get(names.main(stored.as_str())) == Some(&entry.index)
            });
        }
        self.balance = balance;
        self.by_payment.clear();
        self.index_charges();
    }

    /// Gives each charge the payment and the key that the balance has found for it in another scope.
    fn link_payments_of_other_scopes(&mut self, case: &'a SupportCase) {
        let others = case.other_scope_payments.as_deref().unwrap_or_default();
        for (charge, entry) in self.charges.iter_mut().zip(&self.balance.entries) {
            let Some(row) = entry.row.and_then(|index| self.balance.rows.get(index)) else {
                continue;
            };
            let records_charge = row.provider_ref.is_none() || entry.is_stored();
            if charge.payment.is_some() || !records_charge {
                continue;
            }
            let is_row = |other: &&Payment| {
                other.stored.payment == row.payment && other.record_id() == row.operation
            };
            if let Some(other) = others.iter().find(is_row) {
                charge.key = other.record_id();
                charge.other_scope_payment = Some(other);
            }
        }
    }

    /// Indexes the purchase's charges by provider id and by payment, because there may be a hundred thousand of them.
    fn index_charges(&mut self) {
        // The charges of one checkout share an alias, which must not hide the charge that is named by it.
        for (nth, charge) in self.charges.iter().enumerate() {
            self.by_name.entry(charge.seen.name.clone()).or_insert(nth);
        }
        for (nth, charge) in self.charges.iter().enumerate() {
            for id in &charge.seen.charge.aliases {
                self.by_name.entry(id.to_string()).or_insert(nth);
            }
            if let Some(payment) = charge.payment {
                self.by_payment
                    .entry(std::ptr::from_ref(payment))
                    .or_insert(nth);
            }
        }
    }

    /// Returns the time of the earliest request or payment with this idempotency key. Charges are ignored, because the
    /// provider has its own clock.
    pub(crate) fn first_use_time_of_key(&self, id: &RecordId) -> Option<Instant> {
        let requests = self.requests.iter().filter(|row| row.belongs_to_record(id));
        let payments = self.payments.iter().filter(|row| row.belongs_to_record(id));
        requests
            .filter_map(|row| row.at)
            .chain(payments.filter_map(|row| row.created_at()))
            .min()
    }

    pub(crate) fn idempotency_record_for_key(
        &self,
        id: &RecordId,
    ) -> Option<&'a IdempotencyKeyRecord> {
        // The records are sorted by key.
        let key = Some(&id.key);
        let first = self.records.partition_point(|row| row.key.as_ref() < key);
        let later = self.records.iter().skip(first).copied();
        later
            .take_while(|record| record.key.as_ref() == key)
            .find(|record| record.belongs_to_record(id))
    }
}

/// Returns the idempotency key that was sent to the provider with a charge, or `Some("")` if it was sent without one.
pub(crate) fn provider_key_of_charge<'a>(charge: &LinkedCharge<'a>) -> Option<&'a str> {
    Some(charge.seen.row?.observed.provider_key.as_ref()?.as_str())
}
