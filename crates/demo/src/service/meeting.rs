//! A barrier between a check and the action that it permits, which makes a race happen every time.

use std::collections::HashMap;
use std::sync::Arc;

use tokio::sync::Barrier;

use crate::locked::Locked;

/// Shared by all pods of a service.
#[derive(Debug, Clone, Default)]
pub struct Meetings(Arc<Locked<HashMap<String, Arc<Barrier>>>>);

impl Meetings {
    /// Requests for `order` that have checked go on when `many` of them have.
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
