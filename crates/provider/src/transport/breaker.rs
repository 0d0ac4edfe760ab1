//! A circuit breaker, which leaves a provider alone while it is down or has asked for a pause.
//!
//! After [`MAX_FAILURES`] in a row, requests are refused here. One trial request goes out after each pause, the pauses
//! grow, and any answer ends them.

use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use failpoint::step;
use tokio::time::Instant;

const MAX_FAILURES: usize = 10;
const FIRST_PAUSE: Duration = Duration::from_secs(5);
const LONGEST_PAUSE: Duration = Duration::from_mins(1);

/// The requests that have failed since the provider's last answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outage {
    pub failures: usize,
    /// The reason for the last failure.
    pub why: String,
}

impl Outage {
    pub fn stops_requests(&self) -> bool {
        self.failures >= MAX_FAILURES
    }
}

impl fmt::Display for Outage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.stops_requests() {
            write!(f, "{MAX_FAILURES} requests in a row failed ({})", self.why)
        } else {
            write!(f, "the last request failed ({})", self.why)
        }
    }
}

/// The reason why a request has no response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unanswered {
    pub why: String,
    /// The seconds until a request that was held back may be sent.
    pub retry_after_s: Option<u64>,
    /// Whether the other side closed the connection after the request was sent.
    pub is_cut_off: bool,
}

impl From<String> for Unanswered {
    fn from(why: String) -> Self {
        Self {
            why,
            retry_after_s: None,
            is_cut_off: false,
        }
    }
}

#[derive(Debug, Default)]
pub struct CircuitBreaker {
    state: Mutex<State>,
    trial: tokio::sync::Mutex<()>,
}

#[derive(Debug, Default)]
struct State {
    outage: Option<Outage>,
    pause: Duration,
    next_trial: Option<Instant>,
    /// The end of a pause that the provider asked for. An answer to an earlier request does not shorten it.
    quiet_until: Option<Instant>,
}

impl CircuitBreaker {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn outage(&self) -> Option<Outage> {
        self.lock().outage.clone()
    }

    /// Fails during a pause.
    pub fn check(&self, now: Instant) -> Result<(), Unanswered> {
        let state = self.lock();
        let end = state.next_trial.max(state.quiet_until);
        let Some(end) = end.filter(|end| *end > now) else {
            return Ok(());
        };
        let why = match &state.outage {
            Some(outage) if outage.stops_requests() => format!("not sent, because {outage}"),
            Some(_) | None => "not sent, because the provider asked for a pause".to_owned(),
        };
        Err(Unanswered {
            why,
            retry_after_s: Some((end - now).as_secs() + 1),
            is_cut_off: false,
        })
    }

    /// Lets a request pass. A trial gets a guard, which it keeps until its result is noted. Other requests wait for that
    /// result, so the first lookup after an outage is complete.
    pub async fn admit(&self) -> Result<Option<tokio::sync::MutexGuard<'_, ()>>, Unanswered> {
        self.check(Instant::now())?;
        if self.lock().next_trial.is_none() {
            return Ok(None);
        }
        let trial = step("turn", "", self.trial.lock()).await;
        self.check(Instant::now())?;
        Ok(self.lock().next_trial.is_some().then_some(trial))
    }

    pub fn note_answer(&self) {
        let mut state = self.lock();
        *state = State {
            quiet_until: state.quiet_until,
            ..State::default()
        };
    }

    pub fn note_failure(&self, why: String, now: Instant) {
        let mut state = self.lock();
        let failures = state.outage.as_ref().map_or(0, |outage| outage.failures) + 1;
        state.outage = Some(Outage { failures, why });
        // Requests that were already under way do not lengthen the pause.
        if failures >= MAX_FAILURES && state.next_trial.is_none_or(|at| at <= now) {
            state.pause = (state.pause * 2).clamp(FIRST_PAUSE, LONGEST_PAUSE);
            state.next_trial = Some(now + state.pause);
        }
    }

    pub fn keep_quiet_until(&self, end: Instant) {
        let mut state = self.lock();
        state.quiet_until = state.quiet_until.max(Some(end));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_grow_to_a_minute_and_an_answer_starts_the_count_again() {
        let breaker = CircuitBreaker::default();
        let mut now = Instant::now();
        for _ in 0..2 {
            for _ in 1..MAX_FAILURES {
                breaker.note_failure("500".to_owned(), now);
            }
            for seconds in [5, 10, 20, 40, 60, 60] {
                assert_eq!(breaker.check(now), Ok(()));
                breaker.note_failure("500".to_owned(), now);
                breaker.note_failure("500".to_owned(), now);
                assert!(
                    breaker
                        .check(now + Duration::from_secs(seconds - 1))
                        .is_err()
                );
                now += Duration::from_secs(seconds);
            }
            breaker.note_answer();
        }
    }
}
