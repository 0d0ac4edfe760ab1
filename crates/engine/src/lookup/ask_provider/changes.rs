//! Finds out which charges have had a refund or a dispute since they were read. The others need not be read again.

use std::collections::BTreeSet;

use payments::evidence::ObservedCharge;
use payments::ids::ProviderRef;
use payments::query::TimeWindow;
use payments::time::{Instant, Seconds};

use crate::account::ProviderAccountContext;

/// How far the provider's clock may differ from ours.
const CLOCK_MARGIN: Seconds = Seconds(300);

pub(super) enum Changes {
    Listed(BTreeSet<ProviderRef>),
    NotKnown,
}

impl Changes {
    /// Lists the refunds and disputes since the oldest reading, if there is one from before `now`.
    pub async fn since(
        account: &ProviderAccountContext,
        oldest: Option<Instant>,
        now: Instant,
    ) -> Self {
        let Some(oldest) = oldest else {
            return Self::NotKnown;
        };
        if oldest >= now || !account.scope.capabilities.lists_changes {
            return Self::NotKnown;
        }
        let window = TimeWindow {
            from: CLOCK_MARGIN.before(oldest),
            to: CLOCK_MARGIN.after(now),
        };
        match account
            .provider()
            .list_refunded_or_disputed(window, None)
            .await
        {
            Ok(changes) if changes.refused.is_empty() => Self::Listed(changes.charges),
            Ok(_) | Err(_) => Self::NotKnown,
        }
    }

    pub fn may_include(&self, charge: &ObservedCharge) -> bool {
        match self {
            Self::Listed(ids) => ids.iter().any(|id| charge.is_known_by_id(id)),
            Self::NotKnown => true,
        }
    }
}
