//! Other customers who were affected by the same cause.

use serde::{Deserialize, Serialize};

use payments::ids::{OrderId, ProviderRef, RecordId};
use payments::money::Money;
use payments::time::Instant;

/// The maximum number of other affected purchases that are listed. There may be more.
pub const MAX_AFFECTED_PURCHASES: usize = 1_000;

/// Another purchase that was, or may have been, charged twice for the same cause as the one in the support case.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AffectedPurchase {
    /// The id of the idempotency record of the affected purchase or its payment. It is `None` for a charge that our
    /// database does not have.
    pub id: Option<RecordId>,
    pub order: Option<OrderId>,
    /// The order number that customers quote. It is only displayed, and is not serialised.
    #[serde(skip)]
    pub order_code: Option<OrderId>,
    /// The provider id of the charge.
    pub provider_ref: Option<ProviderRef>,
    pub at: Instant,
    /// The amount that was, or may have been, overcharged.
    pub at_risk: Option<Money>,
    /// A short description of the evidence.
    pub what: String,
}
