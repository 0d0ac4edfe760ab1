//! Stops a server's task at a chosen place until the test tells it how to go on.

use std::sync::Mutex;

use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::support::PATIENCE;

/// A task that waits at a barrier. It goes on when it is sent a `T`.
pub type Stopped<T> = oneshot::Sender<T>;

pub struct Barrier<T>(Mutex<Option<oneshot::Sender<Stopped<T>>>>);

impl<T> Default for Barrier<T> {
    fn default() -> Self {
        Self(Mutex::new(None))
    }
}

impl<T> Barrier<T> {
    /// Closes the barrier for the next task, at once. The future resolves when that task has arrived.
    pub fn close(&self) -> impl Future<Output = Stopped<T>> + use<T> {
        let (sender, arrival) = oneshot::channel();
        *self.0.lock().unwrap() = Some(sender);
        async {
            let arrived = timeout(PATIENCE, arrival).await;
            arrived.expect("a task reaches the barrier").unwrap()
        }
    }

    /// Waits if the barrier is closed, and returns what the test sent. Returns `None` if it is open.
    pub async fn pass(&self) -> Option<T> {
        let test = self.0.lock().unwrap().take()?;
        let (stopped, instruction) = oneshot::channel();
        test.send(stopped).ok()?;
        instruction.await.ok()
    }
}
