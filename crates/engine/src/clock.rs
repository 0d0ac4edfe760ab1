//! The system clock and timers. Crates without IO receive the time as an argument instead.

use std::time::Duration;

use payments::time::Now;

/// Returns the current time on this machine.
#[expect(
    clippy::disallowed_methods,
    reason = "the engine reads the clock and passes the time to the pure crates"
)]
pub fn now() -> Now {
    Now(chrono::Utc::now())
}

/// Sleeps for the given duration.
pub async fn sleep_for(length: Duration) {
    tokio::time::sleep(length).await;
}

/// Awaits a future, and returns `None` if it takes longer than the given duration.
pub async fn with_timeout<T>(length: Duration, work: impl Future<Output = T>) -> Option<T> {
    tokio::time::timeout(length, work).await.ok()
}

/// Starts a stopwatch. The returned function gives the elapsed time, unaffected by changes to the
/// system clock.
pub fn stopwatch() -> impl Fn() -> Duration {
    let began = tokio::time::Instant::now();
    move || began.elapsed()
}
