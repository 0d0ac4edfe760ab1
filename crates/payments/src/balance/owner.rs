//! Decides whose a charge is. It belongs to a row only through an id, and one matching id is not enough if the charge
//! also names somebody else.

use std::collections::HashMap;

use super::{Purchase, Row};
use crate::balance::ChargeOwner;
use crate::evidence::{ObservedCharge, RowStoringChargeId};
use crate::ids::{OrderId, PaymentId, RecordId};
use crate::spelling::{OrderIdSimilarity, compare_order_ids};

/// The owner of a charge, according to the ids on it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Owner {
    Row {
        index: usize,
        tie: Tie,
    },
    /// The charge names the order, and none of its rows.
    Order,
    /// The charge names this purchase and another one.
    Contested {
        row: Option<usize>,
        /// The other owner, such as `payment pay_9` or `order B-9`.
        theirs: String,
    },
    Another {
        theirs: String,
    },
    /// No id ties the charge to anybody.
    Unattributed,
}

/// The id that ties a charge to a row, the weakest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Tie {
    ProviderKey,
    /// The charge carries the payment's id.
    Reference,
    /// The row stores one of the charge's ids.
    Stored,
}

/// Everybody whom the ids of one charge name.
struct Claims {
    ties: Vec<(usize, Tie)>,
    /// The order id on the charge, compared with the purchase's.
    order: Option<(OrderIdSimilarity, String)>,
    rival: Option<(Rival, String)>,
}

/// An owner that is not among the purchase's rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Rival {
    /// Only rows of other orders store the charge's id.
    Stores,
    /// The charge was made with the key of another operation of this order.
    Sibling,
    Stranger,
}

/// The rows of a purchase by their ids. A bundle may have a hundred thousand of them.
pub(super) struct Owners<'a> {
    purchase: &'a Purchase,
    rows: HashMap<(Tie, &'a str), Vec<usize>>,
    are_payments_named: bool,
}

impl Owner {
    /// Whether the charge counts towards the purchase.
    pub fn is_counted(&self) -> bool {
        match self {
            Self::Row { .. } | Self::Order | Self::Contested { .. } => true,
            Self::Another { .. } | Self::Unattributed => false,
        }
    }

    /// Returns the index of the row that the charge names.
    pub fn row(&self) -> Option<usize> {
        match self {
            Self::Row { index, .. } => Some(*index),
            Self::Contested { row, .. } => *row,
            Self::Order | Self::Another { .. } | Self::Unattributed => None,
        }
    }
}

impl Purchase {
    /// Returns whose a charge is. [`Self::judge`] gives its own charges the same owners.
    pub fn owner_of(&self, charge: &ObservedCharge) -> Owner {
        Owners::new(self).owner_of(charge)
    }
}

impl Tie {
    fn id_on(self, row: &Row) -> Option<&str> {
        match self {
            Self::ProviderKey => Some(row.provider_key.as_ref()?.as_str()),
            Self::Reference => Some(row.payment.as_ref()?.as_str()),
            Self::Stored => Some(row.provider_ref.as_ref()?.as_str()),
        }
    }

    fn describe(self, row: &Row) -> String {
        let id = self.id_on(row).unwrap_or_default();
        match self {
            Self::ProviderKey => format!("key {id}"),
            Self::Reference => format!("payment {id}"),
            Self::Stored => format!("stored provider id {id}"),
        }
    }
}

impl<'a> Owners<'a> {
    pub(super) fn new(purchase: &'a Purchase) -> Self {
        let mut rows: HashMap<_, Vec<usize>> = HashMap::new();
        for (index, row) in purchase.rows.iter().enumerate() {
            for tie in [Tie::ProviderKey, Tie::Reference, Tie::Stored] {
                if let Some(id) = tie.id_on(row) {
                    rows.entry((tie, id)).or_default().push(index);
                }
            }
        }
        Self {
            purchase,
            rows,
            are_payments_named: !purchase.rows.is_empty()
                && purchase.rows.iter().all(|row| row.payment.is_some()),
        }
    }

    /// Returns the owner of a charge. An id that merely differs from a row's is ignored, because services and
    /// providers generate new ones.
    pub(super) fn owner_of(&self, charge: &ObservedCharge) -> Owner {
        let Claims { ties, order, rival } = self.claims_on(charge);
        let rank = |(index, tie): &(usize, Tie)| {
            let row = self.purchase.rows.get(*index);
            let is_named = ties.iter().filter(|(other, _)| other == index).count();
            (
                *tie,
                // A payment row records the charge, even if a finished record has more of its ids.
                !row.is_some_and(Row::is_finished_record),
                is_named,
                row.is_some_and(|row| row.provider_ref.is_none()),
                row.is_some_and(Row::was_paid),
                std::cmp::Reverse(*index),
            )
        };
        let best = ties.iter().copied().max_by_key(rank);
        let names_order = order
            .as_ref()
            .is_some_and(|(spelling, _)| *spelling != OrderIdSimilarity::Other);
        let other_order = order.filter(|_| !names_order).map(|(_, order)| order);
        let contested = |theirs| Owner::Contested {
            row: best.map(|(index, _)| index),
            theirs,
        };
        match (best, rival, other_order) {
            (Some(_), Some((Rival::Stores | Rival::Stranger, theirs)), _)
            | (Some(_), _, Some(theirs)) => contested(theirs),
            (Some((index, tie)), ..) => Owner::Row { index, tie },
            (None, Some((Rival::Stores, theirs)), _) if names_order => contested(theirs),
            (None, Some((Rival::Sibling, _)), _) => Owner::Order,
            (None, ..) if names_order => Owner::Order,
            (None, Some((Rival::Stores, theirs)), _)
            | (None, _, Some(theirs))
            | (None, Some((_, theirs)), None) => Owner::Another { theirs },
            (None, None, None) => Owner::Unattributed,
        }
    }

    /// Returns the owner of a charge as the operation of the first row sees it.
    pub(super) fn owner_for_first_row(&self, charge: &ObservedCharge) -> ChargeOwner {
        let rows = &self.purchase.rows;
        let Claims { ties, order, rival } = self.claims_on(charge);
        let operation = rows.first().and_then(|row| row.operation.as_ref());
        let ties = ties
            .iter()
            .filter_map(|(index, tie)| Some((*index, *tie, rows.get(*index)?)));
        let (own, siblings): (Vec<_>, Vec<_>) =
            ties.partition(|(_, _, row)| row.operation.as_ref() == operation);
        // An id that an earlier attempt of the operation stores is that attempt's charge.
        let ours = own
            .iter()
            .filter(|(index, tie, _)| *index == 0 || *tie != Tie::Stored)
            .min_by_key(|(_, tie, _)| *tie)
            .map(|(_, tie, row)| tie.describe(row));
        let sibling = siblings
            .iter()
            .map(|(_, _, row)| *row)
            .find(|row| {
                !rows
                    .first()
                    .is_some_and(|first| row.may_be_payment_of(first))
            })
            .map(Row::name);
        let theirs = sibling.or_else(|| {
            let rival = rival.filter(|(rival, _)| *rival == Rival::Sibling);
            rival.map(|(_, name)| name)
        });
        match (self.owner_of(charge), ours, theirs) {
            (Owner::Contested { theirs, .. }, Some(ours), _) | (_, Some(ours), Some(theirs)) => {
                ChargeOwner::Contested { ours, theirs }
            }
            (_, Some(_), None) => ChargeOwner::ThisPayment,
            (Owner::Contested { row: None, theirs }, None, _) => ChargeOwner::Contested {
                ours: order.map(|(_, order)| order).unwrap_or_default(),
                theirs,
            },
            (Owner::Row { .. } | Owner::Order | Owner::Contested { .. }, None, _) => {
                ChargeOwner::ThisOrder
            }
            (Owner::Another { theirs }, None, _) => ChargeOwner::Another { theirs },
            (Owner::Unattributed, None, _) => ChargeOwner::Unnamed,
        }
    }

    fn claims_on(&self, charge: &ObservedCharge) -> Claims {
        let stored = charge.aliases.iter().chain([&charge.provider_ref]);
        let key = charge.provider_key.as_ref();
        let reference = charge.reference.as_ref();
        let ids = (stored.map(|id| (Tie::Stored, id.as_str())))
            .chain(key.map(|key| (Tie::ProviderKey, key.as_str())))
            .chain(reference.map(|id| (Tie::Reference, id.as_str())));
        let ties: Vec<(usize, Tie)> = ids
            .flat_map(|(tie, id)| self.rows_with(tie, id).map(move |index| (index, tie)))
            .collect();
        let rival = (self.other_order_storing(charge, &ties))
            .or_else(|| self.other_operation_with_key(charge, &ties))
            .or_else(|| self.stranger_storing_same_id(&ties))
            .or_else(|| self.stranger_named_by(charge, &ties));
        Claims {
            order: self.compare_order(charge),
            ties,
            rival,
        }
    }

    fn rows_with<'s>(&'s self, tie: Tie, id: &'s str) -> impl Iterator<Item = usize> {
        self.rows.get(&(tie, id)).into_iter().flatten().copied()
    }

    fn has_payment(&self, payment: &PaymentId) -> bool {
        self.rows.contains_key(&(Tie::Reference, payment.as_str()))
    }

    fn other_order_storing(
        &self,
        charge: &ObservedCharge,
        ties: &[(usize, Tie)],
    ) -> Option<(Rival, String)> {
        let stored_by = &charge.details.stored_by;
        let order = &self.purchase.order;
        let is_ours = |row: &RowStoringChargeId| {
            self.has_payment(&row.payment) || (order.is_some() && row.order == *order)
        };
        let is_stored_here = ties.iter().any(|(_, tie)| *tie == Tie::Stored);
        let first = stored_by.first()?;
        // Such a record stands in for a payment that could not be found, which is then the one that stores its charge.
        let mut tied = ties
            .iter()
            .filter_map(|(index, _)| self.purchase.rows.get(*index));
        if order.is_none() && tied.any(|row| row.is_finished_record() && row.was_paid()) {
            return None;
        }
        (!is_stored_here && !stored_by.iter().any(is_ours))
            .then(|| (Rival::Stores, format!("payment {}", first.payment)))
    }

    fn other_operation_with_key(
        &self,
        charge: &ObservedCharge,
        ties: &[(usize, Tie)],
    ) -> Option<(Rival, String)> {
        let is_tied_to = |operation: &RecordId| {
            let mut rows = ties
                .iter()
                .filter_map(|(at, _)| self.purchase.rows.get(*at));
            rows.any(|row| row.operation.as_ref() == Some(operation))
        };
        let owner = self.purchase.key_owners.iter().find(|owner| {
            charge.provider_key.as_ref() == Some(&owner.provider_key) && !is_tied_to(&owner.id)
        })?;
        let rival = if owner.order.is_some() && owner.order == self.purchase.order {
            Rival::Sibling
        } else {
            Rival::Stranger
        };
        Some((rival, format!("record {} {}", owner.id.scope, owner.id.key)))
    }

    fn stranger_storing_same_id(&self, ties: &[(usize, Tie)]) -> Option<(Rival, String)> {
        let storing = ties.iter().filter(|(_, tie)| *tie == Tie::Stored);
        let other = storing
            .filter_map(|(index, _)| self.purchase.rows.get(*index)?.ref_owner.as_ref())
            .find(|payment| !self.has_payment(payment))?;
        Some((Rival::Stranger, format!("payment {other}")))
    }

    /// Returns the payment that the charge's reference names, if that is none of ours. Some services send the order
    /// or a longer form of the payment's id there, which names no other payment.
    fn stranger_named_by(
        &self,
        charge: &ObservedCharge,
        ties: &[(usize, Tie)],
    ) -> Option<(Rival, String)> {
        let reference = charge.reference.as_ref()?.as_str();
        let payments = self
            .purchase
            .rows
            .iter()
            .filter_map(|row| row.payment.as_ref());
        let mut ours = (payments.map(PaymentId::as_str))
            .chain(self.purchase.order.as_ref().map(OrderId::as_str));
        let is_stranger = self.are_payments_named
            && !reference.trim().is_empty()
            && ties.iter().all(|(_, tie)| *tie != Tie::Reference)
            && !ours.any(|id| is_alike(reference, id));
        is_stranger.then(|| (Rival::Stranger, format!("payment {reference}")))
    }

    fn compare_order(&self, charge: &ObservedCharge) -> Option<(OrderIdSimilarity, String)> {
        let ours = self.purchase.order.as_ref()?.as_str();
        let named = charge.order.as_ref().map(OrderId::as_str);
        let sent = charge.reference.as_ref().map(PaymentId::as_str);
        let order = (named.filter(|order| !order.trim().is_empty()))
            .or(sent.filter(|reference| is_alike(reference, ours)))?;
        Some((compare_order_ids(order, ours), format!("order {order}")))
    }
}

fn is_alike(one: &str, other: &str) -> bool {
    !one.trim().is_empty() && compare_order_ids(one, other) != OrderIdSimilarity::Other
}
