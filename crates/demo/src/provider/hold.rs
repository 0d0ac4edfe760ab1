//! Holds charges at the provider until they are released, so that a slow provider is simulated
//! without timers.

use std::collections::HashMap;
use std::time::Duration;

use tokio::sync::watch;

use super::ProviderControl;
use crate::locked::MutexWrapper;

/// The charge requests of one order that the demo's provider is blocking until they are released.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct BlockedChargeRequests {
    waiting: usize,
    gate: ChargeRequestBlockState,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum ChargeRequestBlockState {
    #[default]
    Shut,
    Open,
}

/// The orders whose charge requests the demo's provider blocks until they are released.
pub(super) type OrdersWithBlockedCharges =
    MutexWrapper<HashMap<String, watch::Sender<BlockedChargeRequests>>>;

impl ProviderControl {
    /// Makes later charge requests for `order` wait until [`ProviderControl::unblock_charge_requests`] is called.
    pub fn block_charge_requests(&self, order: &str) {
        self.0
            .holds
            .with_lock(|all| all.insert(order.to_owned(), watch::Sender::default()));
    }

    /// Lets the blocked charge requests for `order` proceed, and stops blocking later ones.
    pub fn unblock_charge_requests(&self, order: &str) {
        if let Some(held) = self.0.holds.with_lock(|all| all.remove(order)) {
            held.send_modify(|held| held.gate = ChargeRequestBlockState::Open);
        }
    }

    /// Waits until `many` charge requests for `order` are blocked at the provider. Returns false if that takes longer
    /// than `limit`.
    pub async fn wait_for_blocked_requests(
        &self,
        order: &str,
        many: usize,
        limit: Duration,
    ) -> bool {
        let Some(mut held) = self
            .0
            .holds
            .with_lock(|all| all.get(order).map(watch::Sender::subscribe))
        else {
            tokio::time::sleep(limit).await;
            return false;
        };
        let arrived = held.wait_for(|held| held.waiting >= many);
        tokio::time::timeout(limit, arrived).await.is_ok()
    }

    /// Waits while the charge requests for `order` are blocked. Every charge request calls this before it creates the
    /// charge.
    pub(super) async fn wait_until_order_unblocked(&self, order: &str) {
        let held = self.0.holds.with_lock(|all| {
            let held = all.get(order)?;
            held.send_modify(|held| held.waiting += 1);
            Some(held.subscribe())
        });
        if let Some(mut held) = held {
            // Replacing a hold also releases its waiting requests.
            held.wait_for(|held| held.gate == ChargeRequestBlockState::Open)
                .await
                .ok();
        }
    }
}
