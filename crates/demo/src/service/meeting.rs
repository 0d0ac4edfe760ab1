//! A barrier between a check and the action that it permits, which makes a race happen every time.

use std::collections::HashMap;
use std::sync::Arc;

use tokio::sync::Barrier;

use crate::locked::MutexWrapper;

/// The barrier of each order, which makes concurrent requests race. All pods of a service share them.
#[derive(Debug, Clone, Default)]
pub struct RaceBarriers(Arc<MutexWrapper<HashMap<String, Arc<Barrier>>>>);

impl RaceBarriers {
    /// Makes requests for `order` wait after they have checked the idempotency key, until `many` of them have reached
    /// that point.
    pub fn pause_requests_until_all_arrive(&self, order: &str, many: usize) {
        self.0
            .with_lock(|all| all.insert(order.to_owned(), Arc::new(Barrier::new(many))));
    }

    pub(super) async fn wait_at_barrier(&self, order: &str) {
        if let Some(barrier) = self.0.with_lock(|all| all.get(order).cloned()) {
            barrier.wait().await;
        }
    }
}
