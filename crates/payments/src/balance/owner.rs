//! Decides whose a charge is. It belongs to a row only through an id, and one matching id is not enough if the charge
//! also names somebody else.

use std::cmp::Reverse;
use std::collections::HashMap;

use super::{ChargeOwner, Purchase, Row};
use crate::evidence::{ChargeMatchBasis, ObservedCharge};
use crate::ids::{OrderId, PaymentId};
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
    /// No id does, but a person has stated that the charge is the first row's.
    Statement,
    ProviderKey,
    /// The charge carries the payment's id.
    Reference,
    /// The row stores one of the charge's ids.
    Stored,
}

/// A row that one of the charge's ids names.
#[derive(Clone, Copy)]
struct TiedRow<'a> {
    index: usize,
    row: &'a Row,
    tie: Tie,
}

/// The label of the order that a charge names.
enum NamedOrder {
    Ours(String),
    Other(String),
}

/// The label of an owner that is not among the purchase's rows.
enum Rival {
    /// Only rows of other orders store the charge's id.
    Stores(String),
    /// The charge was made with the key of another operation of this order.
    Sibling(String),
    Stranger(String),
}

/// The rows of a purchase by their ids. A bundle may have a hundred thousand of them.
pub(super) struct Owners<'a> {
    purchase: &'a Purchase,
    rows: HashMap<(Tie, &'a str), Vec<TiedRow<'a>>>,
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
            Self::Statement => None,
            Self::ProviderKey => Some(row.provider_key.as_ref()?.as_str()),
            Self::Reference => Some(row.payment.as_ref()?.as_str()),
            Self::Stored => Some(row.provider_ref.as_ref()?.as_str()),
        }
    }

    fn describe(self, row: &Row) -> String {
        let id = self.id_on(row).unwrap_or_default();
        match self {
            Self::Statement => "statement".to_owned(),
            Self::ProviderKey => format!("key {id}"),
            Self::Reference => format!("payment {id}"),
            Self::Stored => format!("stored provider id {id}"),
        }
    }
}

impl<'a> Owners<'a> {
    pub(super) fn new(purchase: &'a Purchase) -> Self {
        let mut rows: HashMap<_, Vec<_>> = HashMap::new();
        for (index, row) in purchase.rows.iter().enumerate() {
            for tie in [Tie::ProviderKey, Tie::Reference, Tie::Stored] {
                if let Some(id) = tie.id_on(row) {
                    rows.entry((tie, id))
                        .or_default()
                        .push(TiedRow { index, row, tie });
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
        let ties = self.ties_of(charge);
        let rival = self.rival_for(charge, &ties);
        let order = self.order_named_by(charge);
        let Some(TiedRow { index, tie, .. }) = strongest(&ties) else {
            return owner_without_row(rival, order);
        };
        // An id of ours does not outweigh one of somebody else's. A sibling is of this order, and so contests nothing.
        let row = Some(index);
        if let Some(Rival::Stores(theirs) | Rival::Stranger(theirs)) = rival {
            return Owner::Contested { row, theirs };
        }
        if let Some(NamedOrder::Other(theirs)) = order {
            return Owner::Contested { row, theirs };
        }
        Owner::Row { index, tie }
    }

    /// Returns the owner of a charge as the operation of the first row sees it.
    pub(super) fn owner_for_first_row(&self, charge: &ObservedCharge) -> ChargeOwner {
        let ties = self.ties_of(charge);
        let owner = self.owner_of(charge);
        if let Some(ours) = self.id_of_first_operation(&ties) {
            if let Owner::Contested { theirs, .. } = owner {
                return ChargeOwner::Contested { ours, theirs };
            }
            // The charge is the order's either way, but it can mark only one payment as paid.
            if let Some(theirs) = self.sibling_named_by(charge, &ties) {
                return ChargeOwner::Contested { ours, theirs };
            }
            return ChargeOwner::ThisPayment;
        }
        match owner {
            Owner::Contested { row: None, theirs } => {
                let ours = match self.order_named_by(charge) {
                    Some(NamedOrder::Ours(order) | NamedOrder::Other(order)) => order,
                    None => String::new(),
                };
                ChargeOwner::Contested { ours, theirs }
            }
            Owner::Row { .. } | Owner::Order | Owner::Contested { .. } => ChargeOwner::ThisOrder,
            Owner::Another { theirs } => ChargeOwner::Another { theirs },
            Owner::Unattributed => ChargeOwner::Unnamed,
        }
    }

    fn id_of_first_operation(&self, ties: &[TiedRow<'_>]) -> Option<String> {
        let first = self.purchase.rows.first()?;
        let own = ties
            .iter()
            .filter(|tied| tied.row.operation == first.operation)
            // An id that an earlier attempt of the operation stores is that attempt's charge.
            .filter(|tied| tied.index == 0 || tied.tie != Tie::Stored)
            .min_by_key(|tied| tied.tie)?;
        Some(own.tie.describe(own.row))
    }

    /// Names an operation of this order, other than that of the first row, to which the charge is tied.
    fn sibling_named_by(&self, charge: &ObservedCharge, ties: &[TiedRow<'_>]) -> Option<String> {
        let first = self.purchase.rows.first()?;
        for TiedRow { row, .. } in ties {
            if row.operation != first.operation && !row.may_be_payment_of(first) {
                return Some(row.name());
            }
        }
        match self.rival_for(charge, ties)? {
            Rival::Sibling(name) => Some(name),
            Rival::Stores(_) | Rival::Stranger(_) => None,
        }
    }

    fn ties_of(&self, charge: &ObservedCharge) -> Vec<TiedRow<'a>> {
        let mut ties = Vec::new();
        for id in charge.aliases.iter().chain([&charge.provider_ref]) {
            ties.extend(self.rows_with(Tie::Stored, id.as_str()));
        }
        if let Some(key) = &charge.provider_key {
            ties.extend(self.rows_with(Tie::ProviderKey, key.as_str()));
        }
        if let Some(reference) = &charge.reference {
            ties.extend(self.rows_with(Tie::Reference, reference.as_str()));
        }
        if charge.details.found_by == ChargeMatchBasis::Statement
            && let Some(row) = self.purchase.rows.first()
        {
            let (index, tie) = (0, Tie::Statement);
            ties.push(TiedRow { index, row, tie });
        }
        ties
    }

    fn rows_with(&self, tie: Tie, id: &str) -> Vec<TiedRow<'a>> {
        self.rows.get(&(tie, id)).cloned().unwrap_or_default()
    }

    fn has_payment(&self, payment: &PaymentId) -> bool {
        self.rows.contains_key(&(Tie::Reference, payment.as_str()))
    }

    fn rival_for(&self, charge: &ObservedCharge, ties: &[TiedRow<'_>]) -> Option<Rival> {
        if let Some(payment) = self.other_order_storing(charge, ties) {
            return Some(Rival::Stores(format!("payment {payment}")));
        }
        if let Some(rival) = self.other_operation_with_key(charge, ties) {
            return Some(rival);
        }
        if let Some(payment) = self.stranger_storing_same_id(ties) {
            return Some(Rival::Stranger(format!("payment {payment}")));
        }
        let reference = self.stranger_named_by(charge, ties)?;
        Some(Rival::Stranger(format!("payment {reference}")))
    }

    fn other_order_storing<'c>(
        &self,
        charge: &'c ObservedCharge,
        ties: &[TiedRow<'_>],
    ) -> Option<&'c PaymentId> {
        let (stored_by, order) = (&charge.details.stored_by, &self.purchase.order);
        let first = stored_by.first()?;
        for TiedRow { row, tie, .. } in ties {
            if *tie == Tie::Stored {
                return None;
            }
            // Such a record stands in for a payment that could not be found, which is then the one that stores its charge.
            if order.is_none() && row.is_finished_record() && row.was_paid() {
                return None;
            }
        }
        for row in stored_by {
            if self.has_payment(&row.payment) || (order.is_some() && row.order == *order) {
                return None;
            }
        }
        Some(&first.payment)
    }

    fn other_operation_with_key(
        &self,
        charge: &ObservedCharge,
        ties: &[TiedRow<'_>],
    ) -> Option<Rival> {
        let key = charge.provider_key.as_ref()?;
        let operations = ties.iter().filter_map(|tied| tied.row.operation.as_ref());
        let owner = self.purchase.key_owners.iter().find(|owner| {
            owner.provider_key == *key && operations.clone().all(|id| *id != owner.id)
        })?;
        let name = format!("record {} {}", owner.id.scope, owner.id.key);
        if owner.order.is_some() && owner.order == self.purchase.order {
            return Some(Rival::Sibling(name));
        }
        Some(Rival::Stranger(name))
    }

    fn stranger_storing_same_id<'r>(&self, ties: &[TiedRow<'r>]) -> Option<&'r PaymentId> {
        ties.iter()
            .filter(|tied| tied.tie == Tie::Stored)
            .filter_map(|tied| tied.row.ref_owner.as_ref())
            .find(|payment| !self.has_payment(payment))
    }

    fn stranger_named_by<'c>(
        &self,
        charge: &'c ObservedCharge,
        ties: &[TiedRow<'_>],
    ) -> Option<&'c str> {
        let reference = charge.reference.as_ref()?.as_str();
        // The reference may be that of a row whose payment id we do not know.
        if !self.are_payments_named {
            return None;
        }
        if reference.trim().is_empty() || ties.iter().any(|tied| tied.tie == Tie::Reference) {
            return None;
        }
        // Some services send the order or a longer form of the payment's id there, which names no other payment.
        let Purchase { rows, order, .. } = self.purchase;
        let payments = rows.iter().filter_map(|row| Tie::Reference.id_on(row));
        let mut ours = order.iter().map(OrderId::as_str).chain(payments);
        if ours.any(|id| is_alike(reference, id)) {
            return None;
        }
        Some(reference)
    }

    fn order_named_by(&self, charge: &ObservedCharge) -> Option<NamedOrder> {
        let ours = self.purchase.order.as_ref()?.as_str();
        if let Some(order) = charge.order.as_ref().map(OrderId::as_str)
            && !order.trim().is_empty()
        {
            if is_alike(order, ours) {
                return Some(NamedOrder::Ours(format!("order {order}")));
            }
            return Some(NamedOrder::Other(format!("order {order}")));
        }
        // Some services send the order as the reference.
        let reference = charge.reference.as_ref()?.as_str();
        is_alike(reference, ours).then(|| NamedOrder::Ours(format!("order {reference}")))
    }
}

/// Returns the row with the best claim to a charge. Each criterion counts only where those before it are equal.
fn strongest<'a>(ties: &[TiedRow<'a>]) -> Option<TiedRow<'a>> {
    ties.iter().copied().max_by_key(|tied| {
        let matching_ids = ties.iter().filter(|other| other.index == tied.index);
        (
            tied.tie,
            // A payment row records the charge, even if a finished record has more of its ids.
            !tied.row.is_finished_record(),
            matching_ids.count(),
            tied.row.provider_ref.is_none(),
            tied.row.was_paid(),
            Reverse(tied.index),
        )
    })
}

fn owner_without_row(rival: Option<Rival>, order: Option<NamedOrder>) -> Owner {
    // A row of another order has recorded the charge, so our order's id alone does not make it ours.
    if let Some(Rival::Stores(theirs)) = rival {
        if let Some(NamedOrder::Ours(_)) = order {
            return Owner::Contested { row: None, theirs };
        }
        return Owner::Another { theirs };
    }
    if let Some(Rival::Sibling(_)) = rival {
        return Owner::Order;
    }
    if let Some(order) = order {
        return match order {
            NamedOrder::Ours(_) => Owner::Order,
            NamedOrder::Other(theirs) => Owner::Another { theirs },
        };
    }
    if let Some(Rival::Stranger(theirs)) = rival {
        return Owner::Another { theirs };
    }
    Owner::Unattributed
}

fn is_alike(sent: &str, ours: &str) -> bool {
    !sent.trim().is_empty() && compare_order_ids(sent, ours) != OrderIdSimilarity::Other
}
