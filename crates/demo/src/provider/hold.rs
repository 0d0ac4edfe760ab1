//! Holds charges at the provider until they are released, so that a slow provider is simulated
//! without timers.

use std::collections::HashMap;
use std::time::Duration;

use tokio::sync::watch;

use super::ProviderControl;
use crate::locked::Locked;

/// The state of the held charge requests of one order.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Held {
    waiting: usize,
    gate: Gate,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum Gate {
    #[default]
    Shut,
    Open,
}

/// The orders whose charges are held.
pub(super) type Holds = Locked<HashMap<String, watch::Sender<Held>>>;

impl ProviderControl {
    /// Makes later charge requests for `order` wait until [`ProviderControl::release`] is called.
    pub fn hold(&self, order: &str) {
        self.0
            .holds
            .with(|all| all.insert(order.to_owned(), watch::Sender::default()));
    }

    /// Lets the waiting charge requests for `order` proceed, and removes the hold.
    pub fn release(&self, order: &str) {
        if let Some(held) = self.0.holds.with(|all| all.remove(order)) {
            held.send_modify(|held| held.gate = Gate::Open);
        }
    }

    /// Waits until `many` charges of a held order have arrived; false when they have not within `limit`.
    pub async fn wait_for_held(&self, order: &str, many: usize, limit: Duration) -> bool {
        let Some(mut held) = self
            .0
            .holds
            .with(|all| all.get(order).map(watch::Sender::subscribe))
        else {
            tokio::time::sleep(limit).await;
            return false;
        };
        let arrived = held.wait_for(|held| held.waiting >= many);
        tokio::time::timeout(limit, arrived).await.is_ok()
    }

    /// Waits while `order` is held. Every charge request calls this before it creates the charge.
    pub(super) async fn pass(&self, order: &str) {
        let held = self.0.holds.with(|all| {
            let held = all.get(order)?;
            held.send_modify(|held| held.waiting += 1);
            Some(held.subscribe())
        });
        if let Some(mut held) = held {
            // Replacing a hold also releases its waiting requests.
            held.wait_for(|held| held.gate == Gate::Open).await.ok();
        }
    }
}
