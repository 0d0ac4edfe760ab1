//! Points at which a pod can be made to hang for an order.
//!
//! An incident needs a pod to die at an exact point. With a timer, the result would differ on every
//! run.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;

use crate::locked::Locked;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StallPoint {
    /// The lease has been taken over, but the provider has not been queried yet.
    BeforeLookUp,
    /// The recovery point `provider_called` is written, the call not yet sent.
    BeforeCall,
    /// The provider has responded, but the response is not stored yet.
    BeforeSaving,
    /// The recovery point `charged` is written, the outcome not yet stored.
    BeforeFinish,
    /// A checkout's stock is reserved, but the saga has not moved on yet.
    AfterReserve,
    /// A checkout's payment is captured, but the saga has not recorded it yet.
    AfterCapture,
    /// A checkout's parcel is shipped, but the saga has not recorded it yet.
    AfterShip,
    /// A checkout is about to undo a step.
    BeforeUndone,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reached {
    NotYet,
    Hanging,
}

#[derive(Debug)]
struct Stall {
    point: StallPoint,
    reached: Reached,
    woken: Arc<Notify>,
}

/// The stall point of each order, shared by all workers of a service.
#[derive(Debug, Clone, Default)]
pub struct Stalls(Arc<Locked<HashMap<String, Stall>>>);

impl Stalls {
    /// The next request for `order` hangs at `point` until its pod is killed.
    pub fn hang(&self, order: &str, point: StallPoint) {
        let stall = Stall {
            point,
            reached: Reached::NotYet,
            woken: Arc::default(),
        };
        self.0.with(|all| all.insert(order.to_owned(), stall));
    }

    /// Removes the stall point of `order`, so that later requests do not hang.
    pub fn release(&self, order: &str) {
        self.0.with(|all| all.remove(order));
    }

    /// Wakes one worker that hangs for `order`, and removes the stall point.
    pub fn wake(&self, order: &str) {
        if let Some(stall) = self.0.with(|all| all.remove(order)) {
            stall.woken.notify_one();
        }
    }

    /// Waits until a request for `order` hangs; false if none did within `limit`.
    pub async fn wait(&self, order: &str, limit: Duration) -> bool {
        let look = async {
            while !self.0.with(|all| {
                all.get(order)
                    .is_some_and(|stall| stall.reached == Reached::Hanging)
            }) {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::time::timeout(limit, look).await.is_ok()
    }

    pub(super) async fn pass(&self, order: &str, point: StallPoint) {
        let hang = self.0.with(|all| {
            let stall = all.get_mut(order).filter(|stall| stall.point == point)?;
            stall.reached = Reached::Hanging;
            Some(Arc::clone(&stall.woken))
        });
        if let Some(woken) = hang {
            woken.notified().await;
        }
    }
}
