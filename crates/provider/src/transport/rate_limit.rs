//! Limits the rate of requests. Your service shares the provider's rate limit, so the console
//! stays well below it, and slows down when the provider says that it was reached.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use crate::adapter::LookupConsistency;
use crate::adapter::limits::ProviderRequestCapacity;
use failpoint::step;
use payments::environment::LiveOrTestMode;

/// The longest time that a request waits for the rate limiter.
const MAX_RATE_LIMIT_WAIT: Duration = Duration::from_secs(10);

/// The time without a further 429 after which the request rate doubles again. A 429 halves the rate.
const RATE_RECOVERY_INTERVAL: Duration = Duration::from_secs(30);

const ONE_SECOND: Duration = Duration::from_secs(1);

/// The rate limiters of one provider.
#[derive(Debug)]
pub struct ProviderRateLimiters {
    pub requests: Arc<RequestRateLimiter>,
    searches: Option<Arc<RequestRateLimiter>>,
    per_endpoint: Option<usize>,
    endpoints: Mutex<BTreeMap<String, Arc<RequestRateLimiter>>>,
}

impl ProviderRateLimiters {
    /// `default_rate` applies if the adapter declares none. Providers allow fewer requests in test mode.
    pub fn new(
        capacity: &ProviderRequestCapacity,
        mode: Option<LiveOrTestMode>,
        default_rate: usize,
    ) -> Self {
        let share = |rate: usize| {
            if mode == Some(LiveOrTestMode::Test) {
                rate / 2
            } else {
                rate
            }
        };
        let limiter = |rate| Arc::new(RequestRateLimiter::new(rate));
        Self {
            requests: limiter(capacity.requests_per_second.map_or(default_rate, share)),
            searches: capacity.searches_per_second.map(limiter),
            per_endpoint: capacity.requests_per_endpoint,
            endpoints: Mutex::default(),
        }
    }

    /// Returns the limiter that a request has to pass after the general one.
    pub fn narrower_for(
        &self,
        target: &str,
        consistency: Option<LookupConsistency>,
    ) -> Option<Arc<RequestRateLimiter>> {
        if consistency == Some(LookupConsistency::Search) && self.searches.is_some() {
            return self.searches.clone();
        }
        let rate = self.per_endpoint?;
        let mut endpoints = self
            .endpoints
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let limiter = endpoints
            .entry(endpoint_of(target))
            .or_insert_with(|| Arc::new(RequestRateLimiter::spread_evenly(rate)));
        Some(Arc::clone(limiter))
    }
}

/// Returns a request's path without its query and its ids. The first segment is the API's version.
fn endpoint_of(target: &str) -> String {
    let path = target.split('?').next().unwrap_or_default();
    let is_name = |segment: &str| {
        segment
            .bytes()
            .all(|byte| byte.is_ascii_lowercase() || byte == b'_' || byte == b'-')
    };
    let segments = path
        .split('/')
        .skip(2)
        .map(|segment| if is_name(segment) { segment } else { "*" });
    segments.collect::<Vec<_>>().join("/")
}

/// Allows a number of requests a second.
#[derive(Debug)]
pub struct RequestRateLimiter {
    /// The most requests that may start in one period.
    fastest: usize,
    period: Duration,
    state: Mutex<RateLimiterState>,
}

#[derive(Debug, Default)]
struct RateLimiterState {
    /// The number of requests that may now start in one period.
    allowed: usize,
    /// The time at which the rate was last lowered or raised.
    adjusted_at: Option<Instant>,
    /// The start times of the last requests, oldest first. Some may be in the future.
    starts: VecDeque<Instant>,
}

/// The rate limiter's reply when a request may not start yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RateLimitDelay {
    /// The number of seconds until the request may start.
    pub wait_s: u64,
}

impl RateLimitDelay {
    fn from_next_allowed_time(time: Instant, now: Instant) -> Self {
        let wait_s = time.saturating_duration_since(now).as_secs();
        Self {
            wait_s: wait_s.saturating_add(1),
        }
    }
}

impl RequestRateLimiter {
    /// Creates a rate limiter that lets at most `per_second` requests start in any one second.
    pub fn new(per_second: usize) -> Self {
        let per_second = per_second.max(1);
        Self {
            fastest: per_second,
            period: ONE_SECOND,
            state: Mutex::new(RateLimiterState {
                allowed: per_second,
                ..RateLimiterState::default()
            }),
        }
    }

    /// Creates a rate limiter that spreads the requests over each second. The first requests of a burst arrive late, because
    /// they open their connections, so the provider would otherwise see them together with the next burst.
    fn spread_evenly(per_second: usize) -> Self {
        const PERIODS_PER_SECOND: u8 = 4;
        match per_second / usize::from(PERIODS_PER_SECOND) {
            0 => Self::new(per_second),
            per_period => Self {
                period: ONE_SECOND / u32::from(PERIODS_PER_SECOND),
                ..Self::new(per_period)
            },
        }
    }

    fn lock_state(&self) -> MutexGuard<'_, RateLimiterState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until the next request may start.
    pub async fn wait_for_turn(&self) -> Result<(), RateLimitDelay> {
        let now = Instant::now();
        let turn = self.reserve_start_time(now)?;
        if turn > now {
            step("turn", "", sleep_until(turn)).await;
        }
        Ok(())
    }

    /// Halves the request rate after the provider reported its rate limit. Rejections that arrive within one second
    /// count as one.
    pub fn slow_down(&self, now: Instant) {
        let mut state = self.lock_state();
        if state.adjusted_at.is_none_or(|at| now >= at + ONE_SECOND) {
            state.allowed = (state.allowed / 2).max(self.fastest.min(2));
            state.adjusted_at = Some(now);
        }
    }

    fn reserve_start_time(&self, now: Instant) -> Result<Instant, RateLimitDelay> {
        let mut state = self.lock_state();
        if state.allowed < self.fastest
            && state
                .adjusted_at
                .is_some_and(|at| now >= at + RATE_RECOVERY_INTERVAL)
        {
            state.allowed = state.allowed.saturating_mul(2).min(self.fastest);
            state.adjusted_at = Some(now);
        }
        let over = state.starts.len().saturating_sub(state.allowed);
        state.starts.drain(..over);
        let is_full = state.starts.len() == state.allowed;
        let oldest = state.starts.front().filter(|_| is_full);
        let turn = oldest.map_or(now, |oldest| now.max(*oldest + self.period));
        if turn.saturating_duration_since(now) > MAX_RATE_LIMIT_WAIT {
            return Err(RateLimitDelay::from_next_allowed_time(turn, now));
        }
        state.starts.push_back(turn);
        Ok(turn)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reserve_request_delays_ms(
        pace: &RequestRateLimiter,
        now: Instant,
        count: usize,
    ) -> Vec<u128> {
        let turn = |_| {
            pace.reserve_start_time(now)
                .unwrap()
                .duration_since(now)
                .as_millis()
        };
        (0..count).map(turn).collect()
    }

    #[tokio::test]
    async fn limit_of_two_allows_only_two_requests_per_second() {
        assert_eq!(
            reserve_request_delays_ms(&RequestRateLimiter::new(2), Instant::now(), 5),
            [0, 0, 1000, 1000, 2000]
        );
    }

    #[test]
    fn requests_for_different_ids_share_an_endpoint() {
        let targets = [
            "/v1/charges/ch_3Ab?expand[]=refunds",
            "/v1/charges/py_9",
            "/v1/charges?limit=100",
        ];
        assert_eq!(
            targets.map(endpoint_of),
            ["charges/*", "charges/*", "charges"]
        );
    }

    #[tokio::test]
    async fn a_rate_limit_halves_the_rate_until_it_has_recovered() {
        let pace = RequestRateLimiter::new(4);
        let now = Instant::now();
        pace.slow_down(now);
        assert_eq!(reserve_request_delays_ms(&pace, now, 3), [0, 0, 1000]);
        assert_eq!(
            reserve_request_delays_ms(&pace, now + RATE_RECOVERY_INTERVAL, 5),
            [0, 0, 0, 0, 1000]
        );
    }

    #[tokio::test]
    async fn request_is_refused_when_queue_is_too_long() {
        let pace = RequestRateLimiter::new(1);
        let now = Instant::now();
        let reserved = (0..100)
            .filter(|_| pace.reserve_start_time(now).is_ok())
            .count();
        assert_eq!(reserved, 11);
    }
}
