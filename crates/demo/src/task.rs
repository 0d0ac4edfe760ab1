//! A background task that ends with its owner.

use tokio::task::JoinHandle;

/// A task that is aborted at its current await when this handle is dropped.
#[derive(Debug)]
pub(super) struct AbortOnDropTask(JoinHandle<()>);

impl AbortOnDropTask {
    pub(super) fn spawn(work: impl Future<Output = ()> + Send + 'static) -> Self {
        Self(tokio::spawn(work))
    }

    /// Aborts the task and waits for it to end.
    pub(super) async fn abort_and_wait(mut self) {
        self.0.abort();
        (&mut self.0).await.ok();
    }
}

impl Drop for AbortOnDropTask {
    fn drop(&mut self) {
        self.0.abort();
    }
}
