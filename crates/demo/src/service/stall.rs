//! Points at which a pod can be made to hang for an order.
//!
//! An incident needs a pod to die at an exact point. With a timer, the result would differ on every
//! run.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;

use crate::locked::MutexWrapper;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InjectedHangPoint {
    /// The lease has been taken over, but the provider has not been queried yet.
    BeforeLookUp,
    /// The recovery point `provider_called` has been written, but the charge request has not been sent yet.
    BeforeCall,
    /// The provider has responded, but the response is not stored yet.
    BeforeSaving,
    /// The recovery point `charged` has been written, but the payment's outcome has not been stored yet.
    BeforeFinish,
    /// A checkout's stock is reserved, but the saga has not moved on yet.
    AfterReserve,
    /// A checkout's payment is captured, but the saga has not recorded it yet.
    AfterCapture,
    /// A checkout's parcel is shipped, but the saga has not recorded it yet.
    AfterShip,
    /// A checkout saga is about to undo one of its steps.
    BeforeUndone,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum InjectedHangState {
    NotYet,
    Hanging,
}

#[derive(Debug)]
struct InjectedHang {
    point: InjectedHangPoint,
    reached: InjectedHangState,
    woken: Arc<Notify>,
}

/// The point at which a worker is made to hang, for each order. All workers of a service share it.
#[derive(Debug, Clone, Default)]
pub struct HangInjector(Arc<MutexWrapper<HashMap<String, InjectedHang>>>);

impl HangInjector {
    /// Makes the next request for `order` hang at `point` until its pod is killed.
    pub fn hang_next_request_for_order(&self, order: &str, point: InjectedHangPoint) {
        let stall = InjectedHang {
            point,
            reached: InjectedHangState::NotYet,
            woken: Arc::default(),
        };
        self.0.with_lock(|all| all.insert(order.to_owned(), stall));
    }

    /// Removes the point at which requests for `order` hang, so that later requests proceed.
    pub fn remove_hang_point(&self, order: &str) {
        self.0.with_lock(|all| all.remove(order));
    }

    /// Wakes one worker that hangs for `order`, and stops later requests from hanging.
    pub fn wake_hanging_worker(&self, order: &str) {
        if let Some(stall) = self.0.with_lock(|all| all.remove(order)) {
            stall.woken.notify_one();
        }
    }

    /// Waits until a request for `order` hangs. Returns false if none does within `limit`.
    pub async fn wait_until_request_hangs(&self, order: &str, limit: Duration) -> bool {
        let look = async {
            while !self.0.with_lock(|all| {
                all.get(order)
                    .is_some_and(|stall| stall.reached == InjectedHangState::Hanging)
            }) {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::time::timeout(limit, look).await.is_ok()
    }

    pub(super) async fn hang_if_requested(&self, order: &str, point: InjectedHangPoint) {
        let hang = self.0.with_lock(|all| {
            let stall = all.get_mut(order).filter(|stall| stall.point == point)?;
            stall.reached = InjectedHangState::Hanging;
            Some(Arc::clone(&stall.woken))
        });
        if let Some(woken) = hang {
            woken.notified().await;
        }
    }
}
