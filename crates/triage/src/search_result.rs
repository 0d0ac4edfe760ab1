//! What the search for a customer has found: payments to open, and remarks about what cannot be opened.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::candidates::{PaymentSearchMatch, SearchMatchKind};
use payments::ids::{OrderId, ProviderName, ProviderRef};
use payments::money::Money;

/// The most remarks of one search. A customer may have left many carts behind.
const MAX_REMARKS: usize = 4;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SearchResult {
    pub matches: Vec<PaymentSearchMatch>,
    remarks: Vec<SearchRemark>,
}

impl From<Vec<PaymentSearchMatch>> for SearchResult {
    fn from(matches: Vec<PaymentSearchMatch>) -> Self {
        Self {
            matches,
            remarks: Vec::new(),
        }
    }
}

impl SearchResult {
    pub fn add_remark(&mut self, remark: SearchRemark) {
        if !self.remarks.contains(&remark) {
            self.remarks.push(remark);
        }
    }

    pub fn add(&mut self, other: Self) {
        self.matches.extend(other.matches);
        for remark in other.remarks {
            self.add_remark(remark);
        }
    }

    /// Returns the remarks, apart from those about an order whose charge was found after all.
    pub fn remarks(&self) -> Vec<SearchRemark> {
        let still_holds = |remark: &&SearchRemark| match remark {
            SearchRemark::OrderWithoutPayment(order) => !self.has_match_of(&order.id),
            SearchRemark::UntiedCharge { charge, .. } => {
                (self.matches.iter()).all(|found| found.id.as_charge().as_ref() != Some(charge))
            }
            SearchRemark::CustomersNotRead { .. } | SearchRemark::NoAddresses => true,
        };
        let remarks = self.remarks.iter().filter(still_holds);
        remarks.take(MAX_REMARKS).cloned().collect()
    }

    pub fn has_match_of(&self, order: &OrderId) -> bool {
        (self.matches.iter()).any(|found| found.order.as_ref() == Some(order))
    }

    /// Whether this text has found more than rows whose internal id equals it.
    pub fn has_more_than_row_ids(&self, text: &str) -> bool {
        (self.matches.iter()).any(|found| !found.is_found_by_row_id(text))
    }

    /// Marks the rows whose internal id equals this order number as uncertain, because the customer means the order.
    pub fn doubt_row_ids(&mut self, number: &str) {
        for found in &mut self.matches {
            if found.is_found_by_row_id(number) {
                found.matched = SearchMatchKind::Word;
            }
        }
    }
}

/// An order as its own table has it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundOrder {
    pub id: OrderId,
    /// The number that customers quote, which is the id where `orders.code` is not mapped.
    pub number: OrderId,
    pub status: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SearchRemark {
    OrderWithoutPayment(FoundOrder),
    /// A charge with this address or card, which may be another application's.
    UntiedCharge {
        provider: ProviderName,
        charge: ProviderRef,
        money: Option<Money>,
    },
    CustomersNotRead {
        provider: ProviderName,
        why: String,
    },
    /// Neither the mapping nor a provider has addresses.
    NoAddresses,
}

impl SearchRemark {
    /// Whether the remark names something that the customer may be asking about.
    pub fn is_about_customer(&self) -> bool {
        !matches!(self, Self::CustomersNotRead { .. } | Self::NoAddresses)
    }
}

impl fmt::Display for SearchRemark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OrderWithoutPayment(FoundOrder { number, status, .. }) => {
                let status = status.as_ref().map(|status| format!(" ({status})"));
                write!(
                    f,
                    "Order {number}{} has no payment in our database. Whether it was charged is NOT KNOWN.",
                    status.unwrap_or_default()
                )
            }
            Self::UntiedCharge {
                provider,
                charge,
                money,
            } => {
                let money = money.as_ref().map(|money| format!(" of {money}"));
                write!(
                    f,
                    "The charge {charge}{} at {provider} has this payer, and no id ties it to a payment of ours.",
                    money.unwrap_or_default()
                )
            }
            Self::NoAddresses => f.write_str(
                "No address can be searched here, because the mapping has no `email` and no provider lists one. Search \
                 by the order number, or by the amount and the day.",
            ),
            Self::CustomersNotRead { provider, why } => {
                write!(
                    f,
                    "The payer was not fully searched at {provider}: {why}."
                )
            }
        }
    }
}
