//! Adds up a charge's refunds, for a provider that reports no total.

use payments::evidence::{Refund, RefundState};
use payments::ids::ProviderRef;
use payments::money::Currency;

use super::amount::Counting;
use super::json::{Json, Pointer};

/// `[refund_list]` of an object.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RefundList {
    pub items: Pointer,
    pub id: Option<Pointer>,
    pub amount: Pointer,
    pub status: Pointer,
    pub succeeded: Vec<String>,
    /// A refund with a status in neither list counts as pending.
    pub failed: Vec<String>,
}

impl RefundList {
    /// Reads the refunds of a charge. A charge without the list has none.
    pub fn read(
        &self,
        charge: &Json,
        counting: &Counting,
        currency: &Currency,
    ) -> Result<Vec<Refund>, String> {
        let Some(list) = charge.at(&self.items) else {
            return Ok(Vec::new());
        };
        let Json::List(items) = list else {
            return Err(format!("the response's refunds are {}", list.kind()));
        };
        let refund = |item: &Json| {
            let text = |at: &Pointer| item.at(at).and_then(Json::scalar);
            let is_in = |words: &[String]| words.iter().any(|w| Some(&**w) == text(&self.status));
            let amount = item.at(&self.amount);
            let amount = amount.ok_or("the response has a refund without its amount")?;
            Ok(Refund {
                provider_ref: self.id.as_ref().and_then(text).map(ProviderRef::new),
                amount: Some(counting.minor(amount, currency)?),
                state: if is_in(&self.succeeded) {
                    RefundState::Succeeded
                } else if is_in(&self.failed) {
                    RefundState::Failed
                } else {
                    RefundState::Pending
                },
                created_at: None,
            })
        };
        items.iter().map(refund).collect()
    }
}

/// The sum of the refunds that succeeded, in minor units.
pub fn total(refunds: &[Refund]) -> i64 {
    let succeeded = refunds.iter().filter(|r| r.state == RefundState::Succeeded);
    let amounts = succeeded.filter_map(|refund| refund.amount);
    amounts.fold(0, i64::saturating_add)
}
