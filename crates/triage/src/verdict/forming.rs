//! Reads the purchases of a case, and has the balance judge each.
//!
//! `homes` sorts the rows and charges into purchases by their ids, `charges` brings each charge up to date, and `rows`
//! gives both to the balance together with the `doubts`. A bundle takes the same way once it is imported.

mod charges;
pub(super) mod doubts;
mod homes;
mod ids;
mod report;
pub(super) mod report_evidence;
mod rows;
pub(super) mod selection;
mod settlement;

use std::collections::{BTreeMap, BTreeSet};

use crate::case::{
    Charge, IdempotencyKeyRecord, LoggedApiRequest, Payment, RecommendedRecoveryStep, SupportCase,
    Webhook,
};
pub(super) use charges::{CaseCharge, ChargeSource};
pub(crate) use homes::Homes;
use payments::balance::{Balance, Entry, LOOK_ALIKE_WITHIN, RecordState, Role};
use payments::ids::{OrderId, ProviderRef, RecordId, Tenant};
use payments::record::{OrderStatusCategory, PaymentRowState};
use payments::time::gap;

#[derive(Debug)]
pub(crate) struct CasePurchases<'a> {
    pub case: &'a SupportCase,
    pub purchases: Vec<Purchase<'a>>,
    /// The refund and dispute events whose charge is not known.
    pub loose_events: Vec<&'a Webhook>,
}

/// An order, or else one idempotency key, payment or charge.
#[derive(Debug, Default)]
pub(crate) struct Purchase<'a> {
    /// The name in a sentence, such as `order A1`.
    pub name: String,
    pub order: Option<String>,
    pub order_code: Option<&'a OrderId>,
    pub tenant: Option<Tenant>,
    pub payments: Vec<&'a Payment>,
    /// The payments that involve no provider.
    pub other_methods: Vec<&'a Payment>,
    /// The order's payments in other scopes, which count but are not shown.
    pub other_scopes: Vec<&'a Payment>,
    pub keys: BTreeSet<RecordId>,
    pub records: BTreeMap<RecordId, &'a IdempotencyKeyRecord>,
    pub requests: Vec<&'a LoggedApiRequest>,
    /// The oldest comes first. They are the first entries of `balance`.
    pub charges: Vec<CaseCharge<'a>>,
    /// A clause about a charge that a paid row stores, and that has paid another order of the same customer.
    pub shared_charge: Option<String>,
    /// What cannot be true together, as clauses.
    contradictions: Vec<String>,
    pub balance: Balance,
}

/// Returns the charges that a loaded export shows.
pub(crate) fn exported_charges(case: &SupportCase) -> Vec<Charge> {
    let (charges, _) = charges::read(case);
    let exported = (charges.into_iter()).filter(|charge| charge.source == ChargeSource::Export);
    exported
        .map(|charge| Charge::from(charge.observed))
        .collect()
}

impl<'a> CasePurchases<'a> {
    pub(crate) fn read(case: &'a SupportCase) -> Self {
        let (charges, loose_events) = charges::read(case);
        let mut purchases = Homes::of_rows(case).with_charges(charges);
        let known: BTreeSet<_> = purchases.iter().flat_map(|all| all.keys.clone()).collect();
        let lacks_id = case
            .charges
            .iter()
            .flatten()
            .any(|charge| charge.id().is_none());
        for purchase in &mut purchases {
            if lacks_id {
                let what =
                    "a charge has no provider id, so it cannot be distinguished from the others";
                purchase.contradictions.push(what.to_owned());
            }
            // A key that no row has may be any purchase's.
            let strays = case.not_asked.iter().filter(|id| !known.contains(id));
            purchase.keys.extend(strays.cloned());
            let coverage = doubts::coverage_of(case, purchase, &loose_events);
            rows::judge(case, purchase, coverage);
        }
        Self {
            case,
            purchases,
            loose_events,
        }
    }
}

impl<'a> Purchase<'a> {
    pub(crate) fn unrefunded_charges(&self) -> impl Iterator<Item = &CaseCharge<'a>> {
        (self.charges.iter()).filter(|charge| charge.observed.holds_money())
    }

    pub(crate) fn has_money(&self) -> bool {
        self.unrefunded_charges().next().is_some()
    }

    pub(crate) fn has_exported_charge(&self) -> bool {
        (self.charges.iter()).any(|charge| charge.source == ChargeSource::Export)
    }

    /// Whether a charge holds money according to a source that does not prove it.
    pub(crate) fn has_unconfirmed_charge(&self) -> bool {
        (self.unrefunded_charges()).any(|charge| !charge.source.is_proof())
    }

    pub(crate) fn has_charge(&self, id: &ProviderRef) -> bool {
        (self.charges.iter()).any(|charge| charge.observed.is_known_by_id(id))
    }

    pub(crate) fn entries(&self) -> impl Iterator<Item = (&CaseCharge<'a>, &Entry)> {
        self.charges.iter().zip(&self.balance.entries)
    }

    /// Returns the first charge that pays the purchase although no row books it.
    pub(crate) fn unrecorded_charge(&self) -> Option<(&CaseCharge<'a>, &Entry)> {
        self.entries()
            .find(|(_, entry)| entry.role == Role::Pays && entry.booked_by.is_none())
    }

    pub(crate) fn payments_without_charge(&self) -> impl Iterator<Item = &'a Payment> {
        let recording = self.charges.iter().filter_map(|charge| charge.payment);
        let recording: BTreeSet<_> = recording.map(std::ptr::from_ref).collect();
        let rows = self.payments.iter().copied();
        rows.filter(move |row| !recording.contains(&std::ptr::from_ref(*row)))
    }

    fn records_without_payment(
        &self,
    ) -> impl Iterator<Item = (&RecordId, &'a IdempotencyKeyRecord)> {
        let rows = self.payments.iter().chain(&self.other_methods);
        let with_payment: BTreeSet<_> = rows.filter_map(|row| row.record_id()).collect();
        let records = self.records.iter().map(|(key, record)| (key, *record));
        records.filter(move |(key, _)| !with_payment.contains(key))
    }

    /// Whether an open record may have made one of the payments, which the mapping does not link to their records.
    fn may_have_unlinked_payment(&self, record: &IdempotencyKeyRecord) -> bool {
        let is_unlinked = |row: &&Payment| {
            row.stored.state != PaymentRowState::Failed
                && row.record_id().is_some_and(|id| id.is_keyless_payment())
        };
        record.state(None) != RecordState::Closed
            && !record.is_only_a_charge()
            && self.payments.iter().any(is_unlinked)
    }

    /// Whether a payment of another scope has the amount and the day of one of these. A guest who pays again may have
    /// become a second customer.
    fn may_be_repeated_by(&self, other: &Payment) -> bool {
        self.payments.iter().any(|own| {
            let times = own.created_at().zip(other.created_at());
            own.money() == other.money()
                && times.is_none_or(|(at, then)| gap(at, then) <= LOOK_ALIKE_WITHIN)
        })
    }

    fn has_charge_of(&self, row: &Payment) -> bool {
        let mut references = self
            .charges
            .iter()
            .map(|charge| charge.observed.reference.as_ref());
        row.provider_ref().is_some_and(|id| self.has_charge(id))
            || references.any(|id| id == row.id())
    }

    /// Whether a payment of another scope is another customer's, and has only the order id in common with these.
    fn is_of_stranger(&self, other: &Payment) -> bool {
        let differs = |own: &&Payment| {
            own.stored
                .books
                .buyer
                .zip(other.stored.books.buyer)
                .is_some_and(|(own, other)| own != other)
        };
        let mut own = self.payments.iter().chain(&self.other_methods).peekable();
        own.peek().is_some()
            && own.all(differs)
            && !self.may_be_repeated_by(other)
            && !self.has_charge_of(other)
    }

    pub(crate) fn recovery_steps<'c>(
        &'c self,
        case: &'c SupportCase,
    ) -> impl Iterator<Item = &'c RecommendedRecoveryStep> {
        let steps = case.steps.iter();
        steps.filter(|step| step.record_id().is_some_and(|id| self.keys.contains(&id)))
    }

    /// Returns the keys that the provider was not asked about, and whose money no export shows in its place.
    pub(crate) fn unasked_keys<'c>(&self, case: &'c SupportCase) -> Vec<&'c RecordId> {
        let all = case.not_asked.iter();
        let is_exported = |id: &RecordId| {
            let rows = (self.payments.iter()).filter(|row| row.record_id().as_ref() == Some(id));
            rows.filter_map(|row| row.provider_ref()).any(|stored| {
                self.unrefunded_charges().any(|charge| {
                    charge.source == ChargeSource::Export && charge.observed.is_known_by_id(stored)
                })
            })
        };
        all.filter(|id| self.keys.contains(id) && !is_exported(id))
            .collect()
    }

    pub(crate) fn order_standing(&self, case: &SupportCase) -> Option<OrderStatusCategory> {
        self.recovery_steps(case)
            .find_map(|step| step.order_standing)
    }

    /// Whether the service may have charged for a request without storing any row, as after a rollback.
    pub(crate) fn may_have_unrecorded_charge(&self) -> bool {
        let is_rejected_early =
            |status: u16| (400..500).contains(&status) && !matches!(status, 402 | 408 | 409);
        self.payments.is_empty()
            && self.records.is_empty()
            && self.requests.iter().any(|request| {
                request.replayed != Some(true) && !request.status.is_some_and(is_rejected_early)
            })
    }

    /// Whether the purchase is one payment, to which no order is linked.
    pub(crate) fn is_orderless(&self) -> bool {
        let mut rows = self.payments.iter().chain(&self.other_methods).peekable();
        rows.peek().is_some() && rows.all(|row| row.orderless)
    }
}
