//! The console's clock: the one place of this room that reads it.

use std::time::Duration;

use payments::time::Now;

/// What time it is, by this machine.
#[expect(
    clippy::disallowed_methods,
    reason = "the shell owns the clock and gives the time to everyone else"
)]
pub fn now() -> Now {
    Now(chrono::Utc::now())
}

/// Lets time pass without a screen, for commands that watch for a while.
pub async fn pause(length: Duration) {
    tokio::time::sleep(length).await;
}

/// What the work comes to, if it ends in time.
pub async fn within<T>(length: Duration, work: impl Future<Output = T>) -> Option<T> {
    tokio::time::timeout(length, work).await.ok()
}

/// Returns what tells the time since now, however the clock is set meanwhile.
pub fn stopwatch() -> impl Fn() -> Duration {
    let began = tokio::time::Instant::now();
    move || began.elapsed()
}
