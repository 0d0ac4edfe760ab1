//! Finds the purchase that each listed charge has to be judged with.

use crate::rows::{ChargeRowMatch, DatabaseRowMatches, OrderWithoutPayment, RowMatchStrength};
use crate::tracked::{PurchaseKey, TrackedCharge};
use payments::balance::{
    Balance, Basis, Coverage, PaymentsPerOrder, Purchase, ReadCharges, ReadRow, RecordState,
    RowReading, RowSource, State, Terms,
};
use payments::evidence::{ChargeStatusClass, ObservedCharge};
use payments::ids::OrderId;
use payments::record::{Decisions, OrderState, PaymentRowState, StoredRow};
use payments::time::Instant;

/// Says which of our purchases, if any, a provider's charge belongs to, according to the ids on the charge.
pub(super) enum ChargeAttribution<'m> {
    Purchase(MatchedPurchase<'m>),
    Nobody,
    /// The charge's purchase is not known, because it may be in a database that cannot be read.
    NotKnown,
    /// A database responds, but cannot read the rows of this charge. The text says why.
    Unreadable(&'m str),
    /// The order id on the charge exists in several databases or tenants, and one of them has a paid payment row that stores no
    /// provider id.
    SomePaidRow,
}

impl ChargeAttribution<'_> {
    pub fn is_ours(&self) -> bool {
        matches!(self, Self::Purchase(_) | Self::SomePaidRow)
    }
}

pub(super) struct MatchedPurchase<'m> {
    pub purchase: PurchaseKey,
    /// The payment row that matches the charge most strongly.
    pub best: &'m ChargeRowMatch,
    /// All payment rows of the purchase to which the charge was matched.
    pub rows: Vec<&'m ChargeRowMatch>,
    pub decisions: &'m Decisions,
}

/// Returns the purchase that each of `count` charges belongs to. `None` in `databases` stands for a database that
/// cannot be read.
pub(super) fn match_to_purchases(
    count: usize,
    databases: &[Option<DatabaseRowMatches>],
) -> Vec<ChargeAttribution<'_>> {
    let mut hits: Vec<Vec<(usize, &ChargeRowMatch)>> = vec![Vec::new(); count];
    for (database, matches) in databases.iter().enumerate() {
        for hit in matches.iter().flat_map(|matches| &matches.rows) {
            if let Some(of_charge) = hits.get_mut(hit.charge) {
                of_charge.push((database, hit));
            }
        }
    }
    let mut owners = Vec::with_capacity(count);
    for (index, hits) in hits.iter().enumerate() {
        let mut responding = databases.iter().flatten();
        owners.push(
            match responding.find_map(|matches| matches.unreadable.get(&index)) {
                Some(why) => ChargeAttribution::Unreadable(why),
                None => attribute_one_charge(hits, databases),
            },
        );
    }
    owners
}

fn attribute_one_charge<'m>(
    hits: &[(usize, &'m ChargeRowMatch)],
    databases: &'m [Option<DatabaseRowMatches>],
) -> ChargeAttribution<'m> {
    let could_record = |hit: &ChargeRowMatch| {
        hit.row.was_paid()
            && (hit.tie == RowMatchStrength::Stored || hit.row.provider_ref.is_none())
    };
    let best = hits.iter().max_by_key(|(_, hit)| {
        let is_unfinished = hit.row.state == PaymentRowState::Unfinished;
        (hit.tie, could_record(hit), is_unfinished)
    });
    let is_sure = best.is_some_and(|(_, hit)| hit.tie >= RowMatchStrength::PaymentAndOrder);
    if !is_sure && databases.iter().any(Option::is_none) {
        return ChargeAttribution::NotKnown;
    }
    let Some(&(database, best)) = best else {
        return ChargeAttribution::Nobody;
    };
    let tenant = &best.stored.tenant;
    let has_rival = hits.iter().any(|(other, hit)| {
        hit.tie == best.tie && (*other != database || hit.stored.tenant != *tenant)
    });
    if best.tie != RowMatchStrength::Stored && has_rival {
        return if could_record(best) {
            ChargeAttribution::SomePaidRow
        } else {
            ChargeAttribution::Nobody
        };
    }
    let Some(Some(matches)) = databases.get(database) else {
        return ChargeAttribution::NotKnown;
    };
    let order = if matches.paid_once {
        best.row.order.as_ref()
    } else {
        None
    };
    // Where an order is paid many times, its id does not tell which of its payments a charge is for.
    if order.is_none() && best.tie <= RowMatchStrength::Order {
        return if could_record(best) {
            ChargeAttribution::SomePaidRow
        } else {
            ChargeAttribution::Nobody
        };
    }
    let is_further_line = |hit: &ChargeRowMatch| {
        hit.tie == RowMatchStrength::Stored
            && hit.row.order.is_some()
            && hit.row.order == best.row.order
    };
    let belongs = |hit: &ChargeRowMatch| match order {
        Some(order) => hit.row.order.as_ref() == Some(order),
        None => hit.row.payment == best.row.payment || is_further_line(hit),
    };
    ChargeAttribution::Purchase(MatchedPurchase {
        purchase: match order {
            Some(order) => PurchaseKey::Order(database, order.clone(), tenant.clone()),
            None => PurchaseKey::Payment(database, best.row.payment.clone(), tenant.clone()),
        },
        best,
        decisions: &matches.decisions,
        rows: hits
            .iter()
            .filter(|(other, hit)| {
                *other == database && hit.stored.tenant == *tenant && belongs(hit)
            })
            .map(|(_, hit)| *hit)
            .collect(),
    })
}

impl MatchedPurchase<'_> {
    /// Whether the charge alone clears its purchase, and no rule about money can take that purchase for a violation.
    /// Such a charge need not be tracked.
    pub fn is_cleared_by(&self, charge: &TrackedCharge, now: Instant) -> bool {
        let reading = |hit: &ChargeRowMatch| {
            if hit.row.payment == self.best.row.payment {
                RowReading::Read
            } else {
                RowReading::Unread
            }
        };
        let paid = self
            .rows
            .iter()
            .filter(|hit| hit.row.state == PaymentRowState::Paid);
        let judge = || {
            let charges = vec![in_our_ids(&charge.charge, &self.purchase, self.best)];
            self.judge(charges, reading, now)
        };
        charge.charge.class == ChargeStatusClass::Succeeded
            && self.best.row.was_paid()
            && paid.count() <= 1
            && self.best.stored.order_state == OrderState::Served
            && matches!(judge().state, State::Clear(_))
    }

    /// Judges the purchase by listed charges. A list says nothing about records, keys or attempts without a charge.
    pub fn judge(
        &self,
        charges: Vec<ObservedCharge>,
        reading: impl Fn(&ChargeRowMatch) -> RowReading,
        now: Instant,
    ) -> Balance {
        let rows = self.rows.iter().map(|hit| ReadRow {
            stored: StoredRow::clone(&hit.stored),
            source: RowSource::Payment,
            reading: reading(hit),
            record: RecordState::Closed,
            attempt: None,
            provider_key: None,
            ref_owner: None,
        });
        judge_listed(
            rows.collect(),
            charges,
            self.purchase.order(),
            self.decisions,
            now,
        )
    }
}

/// The order that a charge without a row names, if exactly one database has it.
pub(super) struct NamedOrder<'m> {
    pub database: usize,
    pub order: &'m OrderWithoutPayment,
    pub decisions: &'m Decisions,
}

impl<'m> NamedOrder<'m> {
    pub fn of_charge(index: usize, databases: &'m [Option<DatabaseRowMatches>]) -> Option<Self> {
        let mut named = databases
            .iter()
            .enumerate()
            .filter_map(|(database, matches)| {
                let matches = matches.as_ref()?;
                Some(Self {
                    database,
                    order: matches.orders.get(&index)?,
                    decisions: &matches.decisions,
                })
            });
        let first = named.next()?;
        named.next().is_none().then_some(first)
    }

    pub fn purchase(&self) -> PurchaseKey {
        PurchaseKey::Order(
            self.database,
            self.order.id.clone(),
            self.order.tenant.clone(),
        )
    }
}

/// Judges charges that have no row as if each had a pending one.
pub(super) fn judge_without_rows(
    mut charges: Vec<ObservedCharge>,
    named: Option<&NamedOrder<'_>>,
    databases: &[Option<DatabaseRowMatches>],
    now: Instant,
) -> Balance {
    let order = named.map(|named| named.order);
    let mut rows = Vec::new();
    for charge in &mut charges {
        charge.order = order.map(|order| order.id.clone());
        rows.push(ReadRow::unread(match order {
            Some(order) => StoredRow::of_charge(charge, order.state, order.total),
            None => StoredRow::of_charge(charge, OrderState::Missing, None),
        }));
    }
    if let Some(named) = named {
        return judge_listed(rows, charges, Some(&named.order.id), named.decisions, now);
    }
    // The charge may belong to any of the databases.
    let mut decisions = Decisions::default();
    for matches in databases.iter().flatten() {
        decisions.undecided.extend(&matches.decisions.undecided);
    }
    judge_listed(rows, charges, None, &decisions, now)
}

fn judge_listed(
    rows: Vec<ReadRow>,
    charges: Vec<ObservedCharge>,
    order: Option<&OrderId>,
    decisions: &Decisions,
    now: Instant,
) -> Balance {
    let read = ReadCharges {
        order: order.cloned(),
        charges,
        key_owners: Vec::new(),
        coverage: Coverage {
            basis: Some(Basis::Comparison),
            doubts: Vec::new(),
        },
    };
    let terms = Terms::mapped(match order {
        Some(_) => PaymentsPerOrder::Once,
        None => PaymentsPerOrder::Several,
    });
    Purchase::new(rows, read, decisions, terms).judge(Some(now))
}

/// Returns a charge with the ids by which the database has matched it, in place of the values that were sent.
pub(super) fn in_our_ids(
    charge: &ObservedCharge,
    purchase: &PurchaseKey,
    best: &ChargeRowMatch,
) -> ObservedCharge {
    let mut charge = charge.clone();
    charge.order = purchase.order().cloned();
    charge.reference = (best.tie >= RowMatchStrength::Payment).then(|| best.row.payment.clone());
    if best.tie == RowMatchStrength::Stored {
        charge.aliases.extend(best.row.provider_ref.clone());
    }
    charge
}
