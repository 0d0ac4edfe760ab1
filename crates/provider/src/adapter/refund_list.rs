//! Adds up a charge's refunds, for a provider that reports no total.

use payments::evidence::{Refund, RefundState};
use payments::ids::ProviderRef;
use payments::money::Currency;

use crate::adapter::amount::ProviderAmountFormat;
use crate::json::{Json, JsonPointer};

/// The `[refund_list]` section of an object, which says where a charge's refunds are and how to read them.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RefundListSettings {
    /// The list of refunds in the object, or `/follow_up`.
    pub items: JsonPointer,
    /// The id of a refund.
    pub id: Option<JsonPointer>,
    /// The amount of a refund.
    pub amount: JsonPointer,
    /// The status of a refund.
    pub status: JsonPointer,
    /// The statuses of refunds that are added up.
    pub succeeded: Vec<String>,
    /// The statuses of refunds that are ignored. Any other status means that a refund is in progress.
    #[serde(default)]
    pub failed: Vec<String>,
}

impl RefundListSettings {
    /// Reads the refunds of a charge. A charge without the list has none.
    pub(crate) fn parse_refunds(
        &self,
        charge: &Json,
        counting: &ProviderAmountFormat,
        currency: &Currency,
    ) -> Result<Vec<Refund>, String> {
        let Some(list) = charge.value_at(&self.items) else {
            return Ok(Vec::new());
        };
        let Json::List(items) = list else {
            return Err(format!(
                "the response's refunds are {}",
                list.type_description()
            ));
        };
        let refund = |item: &Json| {
            let text = |at: &JsonPointer| item.value_at(at).and_then(Json::scalar_text);
            let is_in = |words: &[String]| words.iter().any(|w| Some(&**w) == text(&self.status));
            let amount = item.value_at(&self.amount);
            let amount = amount.ok_or("the response has a refund without its amount")?;
            Ok(Refund {
                provider_ref: self.id.as_ref().and_then(text).map(ProviderRef::new),
                amount: Some(counting.parse_minor_units(amount, currency)?),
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
pub fn sum_succeeded_refunds(refunds: &[Refund]) -> i64 {
    let succeeded = refunds.iter().filter(|r| r.state == RefundState::Succeeded);
    let amounts = succeeded.filter_map(|refund| refund.amount);
    amounts.fold(0, i64::saturating_add)
}
