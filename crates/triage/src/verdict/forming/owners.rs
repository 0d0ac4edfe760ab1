//! Asks the balance whose a looked-up charge is. It decides by the same ids as in a plan or a finding.

use std::collections::BTreeMap;

use super::by_purchase::{Purchase, rows::group_rows_alone};
use super::grouping::PurchaseGroupingKey;
use super::purchase::live::{LiveRows, Shown};
use crate::case::{Origin, Payment, SupportCase};
use payments::balance::{self, Owner};
use payments::evidence::ObservedCharge;
use payments::ids::RecordId;

/// What the ids on a charge say to the purchases of a case.
#[derive(Debug)]
pub(crate) enum Claim<'a> {
    Owned(CaseOwner<'a>),
    /// The charge names several purchases.
    Contested,
    /// The charge names a purchase outside the case.
    Foreign,
    Nobody,
}

/// The purchase whose charge it is. A charge that names only the order has neither a key nor a payment.
#[derive(Debug)]
pub(crate) struct CaseOwner<'a> {
    pub(crate) place: PurchaseGroupingKey,
    pub(crate) key: Option<RecordId>,
    pub(crate) payment: Option<&'a Payment>,
}

/// The purchases of a case, without their charges.
pub(crate) struct CaseOwners<'a> {
    candidates: Vec<Candidate<'a>>,
}

struct Candidate<'a> {
    place: PurchaseGroupingKey,
    scope: Option<&'a str>,
    purchase: balance::Purchase,
    /// How the case shows each row of `purchase`.
    shown: Vec<Shown<'a>>,
}

impl<'a> CaseOwners<'a> {
    pub(crate) fn of_case(case: &'a SupportCase) -> Self {
        Self::new(case, &group_rows_alone(case))
    }

    pub(crate) fn new(
        case: &'a SupportCase,
        purchases: &BTreeMap<PurchaseGroupingKey, Purchase<'a>>,
    ) -> Self {
        let mut candidates = Vec::new();
        // A bundle has no lookups, and may have a hundred thousand purchases.
        if case.origin == Origin::Bundle {
            return Self { candidates };
        }
        for (place, purchase) in purchases {
            let rows = LiveRows::of(case, purchase);
            if rows.is_empty() {
                continue;
            }
            candidates.push(Candidate {
                place: place.clone(),
                scope: purchase.scope,
                purchase: rows.without_charges(case),
                shown: rows.shown().collect(),
            });
        }
        Self { candidates }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.candidates.is_empty()
    }

    pub(crate) fn claim_on(&self, charge: &ObservedCharge) -> Claim<'a> {
        let mut of_rows = Vec::new();
        let mut of_orders: Vec<&Candidate<'a>> = Vec::new();
        let mut is_foreign = false;
        for candidate in &self.candidates {
            match candidate.purchase.owner_of(charge) {
                Owner::Row { index, .. } => match candidate.row_as_owner(index) {
                    Some(owner) => of_rows.push(owner),
                    None => of_orders.push(candidate),
                },
                Owner::Order => of_orders.push(candidate),
                Owner::Contested { .. } => return Claim::Contested,
                Owner::Another { .. } => is_foreign = true,
                Owner::Unattributed => {}
            }
        }
        // A case shows the records of one order apart if no payment row joins them.
        of_orders.dedup_by_key(|candidate| (candidate.scope, candidate.purchase.order.clone()));
        if let Some(owner) = of_rows.pop() {
            if !of_rows.is_empty() {
                return Claim::Contested;
            }
            return Claim::Owned(owner);
        }
        match of_orders.as_slice() {
            [only] => Claim::Owned(CaseOwner {
                place: only.place.clone(),
                key: None,
                payment: None,
            }),
            [_, ..] => Claim::Contested,
            [] if is_foreign => Claim::Foreign,
            [] => Claim::Nobody,
        }
    }
}

impl<'a> Candidate<'a> {
    /// Returns `None` for a row that the case does not show in this purchase.
    fn row_as_owner(&self, index: usize) -> Option<CaseOwner<'a>> {
        let (key, payment) = match *self.shown.get(index)? {
            Shown::Payment(row) => (row.record_id(), Some(row)),
            Shown::Record(record) => (record.record_id(), None),
            Shown::OtherScope => return None,
        };
        Some(CaseOwner {
            place: self.place.clone(),
            key,
            payment,
        })
    }
}
