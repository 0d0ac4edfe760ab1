//! Holds charges at the provider until they are released, so that a slow provider is simulated
//! without timers.

use std::collections::HashMap;
use std::time::Duration;

use tokio::sync::watch;

use super::ProviderControl;
use crate::locked::Locked;

/// How the charges of one held order stand.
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
    /// From now on charges of one order arrive and wait; none is made before [`ProviderControl::release`].
    pub fn hold(&self, order: &str) {
        self.0
            .holds
            .with(|all| all.insert(order.to_owned(), watch::Sender::default()));
    }

    /// Lets the held charges of an order go, and holds no more of them.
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

    /// A charge of `order` passes here before it is made.
    pub(super) async fn pass(&self, order: &str) {
        let held = self.0.holds.with(|all| {
            let held = all.get(order)?;
            held.send_modify(|held| held.waiting += 1);
            Some(held.subscribe())
        });
        if let Some(mut held) = held {
            // A hold that is replaced by another lets its charges go, too.
            held.wait_for(|held| held.gate == Gate::Open).await.ok();
        }
    }
}
