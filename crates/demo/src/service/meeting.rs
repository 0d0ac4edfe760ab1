//! A barrier between a check and the action that it permits, which makes a race happen every time.

use std::collections::HashMap;
use std::sync::Arc;

use tokio::sync::Barrier;

use crate::locked::Locked;

/// The barrier of each order, shared by all pods of a service.
#[derive(Debug, Clone, Default)]
pub struct RaceBarriers(Arc<Locked<HashMap<String, Arc<Barrier>>>>);

impl RaceBarriers {
    /// Makes requests for `order` wait after their check until `many` of them have reached that
    /// point.
    pub fn call(&self, order: &str, many: usize) {
        self.0
            .with(|all| all.insert(order.to_owned(), Arc::new(Barrier::new(many))));
    }

    pub(super) async fn attend(&self, order: &str) {
        if let Some(barrier) = self.0.with(|all| all.get(order).cloned()) {
            barrier.wait().await;
        }
    }
}
