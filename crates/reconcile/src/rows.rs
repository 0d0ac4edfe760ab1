//! Our side of the comparison: payment rows, and the ids that tie them to charges.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use payments::evidence::{NamedRow, ObservedCharge, SerialIds};
use payments::ids::{OrderId, PaymentId, ProviderAccount, ProviderRef, RecordId, Tenant};
use payments::money::Money;
use payments::query::TimeWindow;
use payments::record::{Decisions, OrderState, PaymentRowState, StoredPurchases, StoredRow};
use payments::time::Instant;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PaymentRow {
    pub id: RecordId,
    pub payment: PaymentId,
    pub order: Option<OrderId>,
    /// The payment row's provider or payment method, in lower case. It is empty if the row names neither.
    pub method: String,
    /// Whether the method is known to be the row's own, and not one that the mapping gives to all rows.
    pub has_own_method: bool,
    pub account: Option<ProviderAccount>,
    pub provider_ref: Option<ProviderRef>,
    pub state: PaymentRowState,
    pub money: Option<Money>,
    pub created_at: Instant,
}

impl PaymentRow {
    fn from_stored(row: &StoredRow) -> Option<Self> {
        Some(Self {
            id: row.operation.clone()?,
            payment: row.payment.clone()?,
            order: row.order.clone(),
            method: row.method.clone(),
            has_own_method: false,
            account: row.account.clone(),
            provider_ref: row.provider_ref.clone(),
            state: row.state,
            money: row.money.clone(),
            created_at: row.created_at.unwrap_or(Instant::UNIX_EPOCH),
        })
    }

    /// Returns the id of the order, or else of the payment itself.
    pub fn purchase_id(&self) -> &str {
        self.order
            .as_ref()
            .map_or(self.payment.as_str(), OrderId::as_str)
    }

    pub(crate) fn is_paid_without_id(&self) -> bool {
        self.state == PaymentRowState::Paid && self.provider_ref.is_none()
    }

    /// Whether the payment row is marked as paid or refunded, so that money was taken at some time.
    pub fn was_paid(&self) -> bool {
        self.state.was_paid()
    }
}

/// The strength of the match between a payment row and a charge, according to the kind of id that they share, weakest
/// first. An equal amount and time never count as a match.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RowMatchStrength {
    /// The charge matches another payment row of the same order.
    Sibling,
    Order,
    Payment,
    PaymentAndOrder,
    /// The payment row stores one of the charge's provider ids.
    Stored,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChargeRowMatch {
    /// The index of the matched charge in the list of charges whose payment rows were queried.
    pub charge: usize,
    pub tie: RowMatchStrength,
    pub row: Arc<PaymentRow>,
    /// The same row with all that the balance needs.
    pub stored: Arc<StoredRow>,
}

/// An id on a charge that leads to a payment, or only to an order.
#[derive(Debug, Clone, Deserialize)]
pub struct ChargeTie {
    charge: usize,
    strength: RowMatchStrength,
    payment: Option<PaymentId>,
    order: Option<OrderId>,
    tenant: Option<Tenant>,
}

/// An order that a charge names, and that has no payment row.
#[derive(Debug, Clone, Deserialize)]
pub struct OrderWithoutPayment {
    pub id: OrderId,
    pub tenant: Option<Tenant>,
    pub state: OrderState,
    /// The total in minor units of the charge's currency.
    pub total: Option<i64>,
    created_at: Option<Instant>,
}

/// A payment for which the shop has booked a refund, and the time of its newest one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BookedRefund {
    pub row: PaymentRow,
    pub at: Instant,
}

/// Selects the next booked refunds, oldest first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BookedRefundSelection {
    pub database: usize,
    pub window: TimeWindow,
    /// The last payment that was read. Its refund was booked at the start of `window`.
    pub after: Option<PaymentId>,
    pub most: usize,
}

/// The payment rows in one database that match a batch of charges.
#[derive(Debug, Clone, Default)]
pub struct DatabaseRowMatches {
    pub rows: Vec<ChargeRowMatch>,
    /// The orders of the charges that match no row, by the charge's index.
    pub orders: BTreeMap<usize, OrderWithoutPayment>,
    /// Whether each order is paid only once, so that a second charge is a duplicate.
    pub paid_once: bool,
    pub decisions: Decisions,
    /// The reason why the rows of a charge could not be read, by the charge's index.
    pub unreadable: BTreeMap<usize, String>,
    /// The indexes of the charges that carry a serial id which a younger row has now.
    pub with_reused_id: BTreeSet<usize>,
}

/// One charge, and one purchase that its ids lead to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct NamedPurchase {
    charge: usize,
    pub order: Option<OrderId>,
    pub tenant: Option<Tenant>,
}

impl ChargeRowMatch {
    fn purchase(&self) -> NamedPurchase {
        NamedPurchase {
            charge: self.charge,
            order: self.row.order.clone(),
            tenant: self.stored.tenant.clone(),
        }
    }

    fn names_order(&self) -> bool {
        matches!(
            self.tie,
            RowMatchStrength::Order | RowMatchStrength::PaymentAndOrder
        )
    }
}

impl DatabaseRowMatches {
    /// Gives each charge the rows that its ids lead to and, if an order is paid once, the other rows of their orders.
    pub fn new(ties: &[ChargeTie], purchases: StoredPurchases, paid_once: bool) -> Self {
        let mut by_order: BTreeMap<Option<OrderId>, Vec<ChargeRowMatch>> = BTreeMap::new();
        for stored in purchases.rows {
            let Some(row) = PaymentRow::from_stored(&stored) else {
                continue;
            };
            by_order
                .entry(row.order.clone())
                .or_default()
                .push(ChargeRowMatch {
                    charge: 0,
                    tie: RowMatchStrength::Sibling,
                    row: Arc::new(row),
                    stored: Arc::new(stored),
                });
        }
        let mut matches = BTreeMap::new();
        for tie in ties {
            for (position, of_order) in by_order.get(&tie.order).into_iter().flatten().enumerate() {
                if tie.tenant.is_some() && tie.tenant != of_order.stored.tenant {
                    continue;
                }
                let is_named = tie
                    .payment
                    .as_ref()
                    .is_none_or(|id| *id == of_order.row.payment);
                let is_sibling = paid_once && tie.order.is_some();
                if !is_named && !is_sibling {
                    continue;
                }
                let place = (tie.charge, of_order.row.created_at, &tie.order, position);
                let hit = matches.entry(place).or_insert_with(|| ChargeRowMatch {
                    charge: tie.charge,
                    ..of_order.clone()
                });
                if is_named {
                    hit.tie = hit.tie.max(tie.strength);
                }
            }
        }
        Self {
            rows: matches.into_values().collect(),
            paid_once,
            decisions: purchases.decisions,
            ..Self::default()
        }
    }

    /// Adds the matches of a later batch, whose first charge has the index `first`.
    pub fn append(&mut self, batch: Self, first: usize) {
        self.paid_once = batch.paid_once;
        self.decisions.merge(batch.decisions);
        self.with_reused_id
            .extend(batch.with_reused_id.iter().map(|charge| charge + first));
        for (charge, order) in batch.orders {
            self.orders.insert(charge + first, order);
        }
        for mut hit in batch.rows {
            hit.charge += first;
            self.rows.push(hit);
        }
    }

    /// Returns the purchases that a charge names only by reused ids. An order counts as old as its first payment,
    /// unless `beginnings` has an earlier time.
    pub fn named_by_reused_ids(
        &self,
        charges: &[ObservedCharge],
        serial_ids: &SerialIds,
        beginnings: &BTreeMap<NamedPurchase, Instant>,
    ) -> BTreeSet<NamedPurchase> {
        let mut purchases: BTreeMap<NamedPurchase, Vec<&ChargeRowMatch>> = BTreeMap::new();
        for hits in self.rows.chunk_by(|hit, next| hit.charge == next.charge) {
            if hits.iter().all(|hit| hit.tie != RowMatchStrength::Stored) {
                for hit in hits {
                    purchases.entry(hit.purchase()).or_default().push(hit);
                }
            }
        }
        purchases.retain(|purchase, hits| {
            let times = hits.iter().map(|hit| hit.row.created_at);
            let began_at = times.chain(beginnings.get(purchase).copied()).min();
            let order = hits.iter().find(|hit| hit.names_order()).and_then(|hit| {
                Some(NamedRow {
                    id: hit.row.order.as_ref()?.as_str(),
                    began_at: began_at?,
                })
            });
            let payment = hits
                .iter()
                .find(|hit| hit.tie >= RowMatchStrength::Payment)
                .map(|hit| NamedRow {
                    id: hit.row.payment.as_str(),
                    began_at: hit.row.created_at,
                });
            charges
                .get(purchase.charge)
                .is_some_and(|charge| serial_ids.are_reused(charge, order, payment))
        });
        purchases.into_keys().collect()
    }

    /// Drops the orders without a payment that a charge names by a reused id.
    pub fn untie_reused_orders(&mut self, charges: &[ObservedCharge], serial_ids: &SerialIds) {
        let reused = self.orders.extract_if(.., |index, order| {
            let named = order.created_at.map(|began_at| NamedRow {
                id: order.id.as_str(),
                began_at,
            });
            charges
                .get(*index)
                .is_some_and(|charge| serial_ids.are_reused(charge, named, None))
        });
        self.with_reused_id.extend(reused.map(|(index, _)| index));
    }

    /// Drops the matches that [`Self::named_by_reused_ids`] has returned.
    pub fn untie(&mut self, reused: &BTreeSet<NamedPurchase>) {
        self.rows.retain(|hit| !reused.contains(&hit.purchase()));
        self.with_reused_id
            .extend(reused.iter().map(|purchase| purchase.charge));
    }
}

/// A summary of the payment rows that share one payment method and one provider account. It covers the rows in the
/// reconciliation window and all unfinished rows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PaymentMethodGroup {
    pub method: String,
    pub account: Option<ProviderAccount>,
    /// Whether the provider account was used by a payment within the reconciliation window.
    pub is_recent: bool,
    pub oldest_unfinished: Option<Instant>,
    /// The time of the group's newest payment, if it has a provider account.
    #[serde(default)]
    pub newest: Option<Instant>,
    /// The time of the database's oldest paid payment, in the group that has it.
    #[serde(default)]
    pub oldest_paid: Option<Instant>,
    /// The key is the day since 1970.
    #[serde(skip)]
    pub open_days: BTreeMap<i64, OpenDay>,
}

/// The open payments of one day that have no provider id.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenDay {
    pub(crate) count: u64,
    /// The sum of the hashes of their ids.
    pub(crate) ids: i64,
    /// The newest transaction that wrote one of them. It is `None` for a view and on Citus. `updated_at` cannot take
    /// its place, because an UPDATE by hand may leave that alone.
    pub(crate) last_write: Option<i64>,
}
