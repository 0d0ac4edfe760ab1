//! Limits the rate of requests. Your service shares the provider's rate limit, so the console
//! stays well below it, and slows down when the provider says that it was reached.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use payments::fault::step;

/// The longest time that a request waits for its turn.
const LONGEST_WAIT: Duration = Duration::from_secs(10);

/// After a 429 the rate is halved. It doubles again after this long without another one.
const RECOVERY: Duration = Duration::from_secs(30);

const SECOND: Duration = Duration::from_secs(1);

/// The rates and the search syntax that an adapter declares.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Capacity {
    pub requests_per_second: Option<usize>,
    /// A lower rate for look-ups with `consistency = "search"`.
    pub searches_per_second: Option<usize>,
    pub any_of: Option<AnyOf>,
}

/// The way to search for several ids in one request.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AnyOf {
    /// The query parameter whose values are joined.
    pub parameter: String,
    pub separator: String,
    /// The number of values that one request may have.
    pub most: usize,
}

/// The limits of one provider.
#[derive(Debug)]
pub struct Paces {
    pub requests: Pace,
    pub searches: Option<Pace>,
}

/// Allows a number of requests a second, and none during a pause that the provider asked for.
#[derive(Debug)]
pub struct Pace {
    fastest: usize,
    state: Mutex<PaceState>,
}

#[derive(Debug, Default)]
struct PaceState {
    per_second: usize,
    /// The time at which the rate was last lowered or raised.
    adjusted_at: Option<Instant>,
    /// The start times of the last requests, oldest first. Some may be in the future.
    starts: VecDeque<Instant>,
    quiet_until: Option<Instant>,
}

/// A request may not start yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TooSoon {
    /// The number of seconds until it may start.
    pub wait_s: u64,
}

impl TooSoon {
    fn until(time: Instant, now: Instant) -> Self {
        let wait_s = time.saturating_duration_since(now).as_secs();
        Self {
            wait_s: wait_s.saturating_add(1),
        }
    }
}

impl Pace {
    /// Allows at most `per_second` starts in any one second.
    pub fn new(per_second: usize) -> Self {
        let per_second = per_second.max(1);
        Self {
            fastest: per_second,
            state: Mutex::new(PaceState {
                per_second,
                ..PaceState::default()
            }),
        }
    }

    fn state(&self) -> MutexGuard<'_, PaceState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until the next request may start.
    pub async fn turn(&self) -> Result<(), TooSoon> {
        let now = Instant::now();
        let turn = self.reserve(now)?;
        if turn > now {
            step("turn", "", sleep_until(turn)).await;
        }
        Ok(())
    }

    /// Fails during a pause that the provider asked for.
    pub fn check(&self) -> Result<(), TooSoon> {
        let now = Instant::now();
        match self.state().quiet_until.filter(|until| *until > now) {
            Some(until) => Err(TooSoon::until(until, now)),
            None => Ok(()),
        }
    }

    /// Pauses all look-ups for the time that the provider asked for.
    pub fn quiet(&self, seconds: u64) {
        let until = Instant::now().checked_add(Duration::from_secs(seconds));
        let mut state = self.state();
        state.quiet_until = state.quiet_until.max(until);
    }

    /// Halves the rate. Refusals that arrive within one second count as one.
    pub fn slow_down(&self, now: Instant) {
        let mut state = self.state();
        if state.adjusted_at.is_none_or(|at| now >= at + SECOND) {
            state.per_second = (state.per_second / 2).max(self.fastest.min(2));
            state.adjusted_at = Some(now);
        }
    }

    fn reserve(&self, now: Instant) -> Result<Instant, TooSoon> {
        self.check()?;
        let mut state = self.state();
        if state.per_second < self.fastest
            && state.adjusted_at.is_some_and(|at| now >= at + RECOVERY)
        {
            state.per_second = state.per_second.saturating_mul(2).min(self.fastest);
            state.adjusted_at = Some(now);
        }
        let over = state.starts.len().saturating_sub(state.per_second);
        state.starts.drain(..over);
        let is_full = state.starts.len() == state.per_second;
        let oldest = state.starts.front().filter(|_| is_full);
        let turn = oldest.map_or(now, |oldest| now.max(*oldest + SECOND));
        if turn.saturating_duration_since(now) > LONGEST_WAIT {
            return Err(TooSoon::until(turn, now));
        }
        state.starts.push_back(turn);
        Ok(turn)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn turns(pace: &Pace, now: Instant, count: usize) -> Vec<u128> {
        let turn = |_| pace.reserve(now).unwrap().duration_since(now).as_millis();
        (0..count).map(turn).collect()
    }

    #[tokio::test]
    async fn two_a_second_and_no_more() {
        assert_eq!(
            turns(&Pace::new(2), Instant::now(), 5),
            [0, 0, 1000, 1000, 2000]
        );
    }

    #[tokio::test]
    async fn a_rate_limit_halves_the_rate_until_it_has_recovered() {
        let pace = Pace::new(4);
        let now = Instant::now();
        pace.slow_down(now);
        assert_eq!(turns(&pace, now, 3), [0, 0, 1000]);
        assert_eq!(turns(&pace, now + RECOVERY, 5), [0, 0, 0, 0, 1000]);
    }

    #[tokio::test]
    async fn a_long_queue_and_a_pause_refuse_a_request() {
        let pace = Pace::new(1);
        let now = Instant::now();
        let reserved = (0..100).filter(|_| pace.reserve(now).is_ok()).count();
        assert_eq!(reserved, 11);
        let other = Pace::new(2);
        other.quiet(30);
        assert!(matches!(
            other.reserve(Instant::now()),
            Err(TooSoon { wait_s: 29..=31 })
        ));
    }
}
