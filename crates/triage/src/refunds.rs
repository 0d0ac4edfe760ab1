//! The refund sheet. It lists each charge once, and only if the verdict is certain.

use std::collections::BTreeMap;

use payments::record::ChoiceReach;
use serde::{Deserialize, Serialize};

use payments::ids::{OrderId, ProviderAccount, ProviderName, ProviderRef, RecordId};
use payments::money::Totals;

use crate::case::SupportCase;
use crate::verdict::{
    ChargeToRefund, Confidence, DoubleChargeVerdict, OrderVerdict, SupportCaseVerdict,
};

/// The reason why none of an order's charges is listed on the refund sheet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum RefundExclusionReason {
    /// The order was not charged more than once, or no longer is.
    NotTwice,
    /// Someone has to check the order: a refund or dispute is in progress, a source is missing, or the sources
    /// contradict each other.
    InDoubt,
}

/// One duplicate charge to refund, and its order, which another charge has already paid.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefundSheetRow {
    pub provider: ProviderName,
    pub order: Option<OrderId>,
    /// The order number that customers quote.
    pub order_code: Option<OrderId>,
    /// The payment whose page shows the purchase.
    pub record: Option<RecordId>,
    pub back: ChargeToRefund,
    pub keep: Option<ProviderRef>,
    /// The amount in the provider's smallest unit, which is not always that of ISO 4217.
    #[serde(default)]
    pub minor_units: Option<i64>,
    /// The connected account that holds the charge.
    #[serde(default)]
    pub account: Option<ProviderAccount>,
}

impl RefundSheetRow {
    /// Returns an idempotency key for the refund that depends only on the charge, so that a script that runs twice
    /// refunds once.
    pub fn idempotency_key(&self) -> String {
        format!("refund-of-{}", self.back.charge)
    }
}

/// The list of duplicate charges to refund, which is built up one verdict at a time.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefundSheet {
    rows: BTreeMap<ProviderRef, RefundSheetRow>,
    left_out: BTreeMap<RefundExclusionReason, Vec<String>>,
    /// One payment of each purchase that is left out because a person has to check it.
    to_check: Vec<RecordId>,
    /// Who will be told the same charges to keep.
    #[serde(default)]
    pub reach: ChoiceReach,
}

impl RefundSheet {
    /// Adds the orders of a support case's verdict to the refund sheet. Call it right after those orders have been
    /// looked up at the provider.
    pub fn add_verdicts(&mut self, case: &SupportCase, triage: &SupportCaseVerdict) {
        for answer in &triage.orders {
            match refund_rows_for_order(case, answer) {
                Ok(rows) => self
                    .rows
                    .extend(rows.into_iter().map(|row| (row.back.charge.clone(), row))),
                Err(why) => {
                    let name = answer
                        .order
                        .as_ref()
                        .map_or("without an order", |order| order.as_str());
                    self.exclude_order(why, name);
                    if why == RefundExclusionReason::InDoubt {
                        self.leave_to_a_person(case);
                    }
                }
            }
        }
    }

    /// Lists the payment that a case was opened for among those that a person has to check.
    pub fn leave_to_a_person(&mut self, case: &SupportCase) {
        let id = case.found.first().filter(|id| !self.to_check.contains(id));
        self.to_check.extend(id.cloned());
    }

    pub fn to_check(&self) -> &[RecordId] {
        &self.to_check
    }

    /// Adds the sheet of another database.
    pub fn merge(&mut self, other: Self) {
        self.rows.extend(other.rows);
        self.to_check.extend(other.to_check);
        self.reach = self.reach.max(other.reach);
        for (why, orders) in other.left_out {
            self.left_out.entry(why).or_default().extend(orders);
        }
    }

    /// Returns a warning if another sheet could name the other charge of a purchase.
    pub fn sharing_warning(&self) -> Option<&'static str> {
        match self.reach {
            ChoiceReach::Everybody => None,
            ChoiceReach::ThisUser => Some(
                "The charges to keep could not be shared through the database, so pay no colleague's sheet for these orders.",
            ),
            ChoiceReach::Nobody => Some(
                "The charges to keep could not be stored or shared, so pay no other sheet for these orders.",
            ),
        }
    }

    /// Records that an order is left off the refund sheet, and the reason.
    pub fn exclude_order(&mut self, why: RefundExclusionReason, name: &str) {
        self.left_out.entry(why).or_default().push(name.to_owned());
    }

    pub fn rows(&self) -> impl ExactSizeIterator<Item = &RefundSheetRow> {
        self.rows.values()
    }

    pub fn row_of_charge(&mut self, charge: &ProviderRef) -> Option<&mut RefundSheetRow> {
        self.rows.get_mut(charge)
    }

    pub fn total_to_refund(&self) -> Totals {
        self.rows()
            .map(|row| row.back.money.clone())
            .collect::<Totals>()
    }

    /// Returns the orders that were left off the refund sheet for this reason.
    pub fn excluded_orders(&self, why: RefundExclusionReason) -> &[String] {
        self.left_out.get(&why).map_or(&[], Vec::as_slice)
    }
}

fn refund_rows_for_order(
    case: &SupportCase,
    answer: &OrderVerdict,
) -> Result<Vec<RefundSheetRow>, RefundExclusionReason> {
    let sure = answer.confidence == Confidence::High;
    match answer.verdict {
        DoubleChargeVerdict::ChargedTwice if !answer.certain_refunds().is_empty() => {
            let refund = |back: &ChargeToRefund| {
                let provider =
                    provider_of_charge(case, &back.charge).ok_or(RefundExclusionReason::InDoubt)?;
                Ok(RefundSheetRow {
                    provider,
                    order: answer.order.clone(),
                    order_code: answer.order_code.clone(),
                    record: case.found.first().cloned(),
                    back: back.clone(),
                    keep: answer.balance.keep.clone(),
                    minor_units: None,
                    account: None,
                })
            };
            answer.certain_refunds().iter().map(refund).collect()
        }
        DoubleChargeVerdict::ChargedOnce
        | DoubleChargeVerdict::NotCharged
        | DoubleChargeVerdict::TwoOrders
            if sure =>
        {
            Err(RefundExclusionReason::NotTwice)
        }
        DoubleChargeVerdict::ChargedOnce
        | DoubleChargeVerdict::NotCharged
        | DoubleChargeVerdict::TwoOrders
        | DoubleChargeVerdict::ChargedTwice
        | DoubleChargeVerdict::InDoubt
        | DoubleChargeVerdict::LatentDouble
        | DoubleChargeVerdict::PaidNotRecorded
        | DoubleChargeVerdict::NotKnown => Err(RefundExclusionReason::InDoubt),
    }
}

/// Returns the provider of a charge: that of the payment that stores it, or else the one that returned or
/// reported it, or else the one that all payments of the case share.
fn provider_of_charge(case: &SupportCase, charge: &ProviderRef) -> Option<ProviderName> {
    let payments = || case.payments.iter().flatten();
    let known = case.charges.iter().flatten().find(|one| one.has_id(charge));
    let is_its_id = |id: &ProviderRef| id == charge || known.is_some_and(|one| one.has_id(id));
    let own = payments()
        .find(|row| row.provider_ref().is_some_and(is_its_id))
        .and_then(|row| row.provider.clone());
    let mut lines = case.settlements.iter().flatten();
    let line = lines.find(|line| line.provider_ref.as_ref() == Some(charge));
    let shown_by =
        || (known.and_then(|known| known.provider.clone())).or_else(|| line?.provider.clone());
    own.or_else(shown_by).or_else(|| {
        let mut all = payments().filter_map(|row| row.provider.as_ref());
        let first = all.next()?;
        all.all(|other| other == first).then(|| first.clone())
    })
}
