//! Finds the time of an incident among the times of its payments.

use payments::query::Window;
use payments::time::{Instant, Seconds, age};

/// Payments that are further apart than this belong to different incidents.
const MAX_GAP_WITHIN_INCIDENT: Seconds = Seconds(3_600);

/// A payment that took no money belongs to an incident if it was created at most this long before or after the
/// incident's period.
const INCIDENT_TIME_MARGIN: Seconds = Seconds(600);

/// Returns the incident's period, extended by the time margin on both sides.
pub fn widen_period_by_margin(period: Window) -> Window {
    Window {
        from: INCIDENT_TIME_MARGIN.before(period.from),
        to: INCIDENT_TIME_MARGIN.after(period.to),
    }
}

/// Returns the period of the largest run of payments that are close in time, or of the latest run if several are
/// equally large. The runs are formed from the `at_stake` payments, because declines and abandoned checkouts happen all
/// day.
pub(super) fn find_incident_period(mut at_stake: Vec<Instant>, all: &[Instant]) -> Option<Window> {
    if at_stake.is_empty() {
        at_stake = all.to_vec();
    }
    at_stake.sort_unstable();
    let runs = at_stake.chunk_by(|one, next| age(*one, *next) <= MAX_GAP_WITHIN_INCIDENT);
    let run = runs.max_by_key(|run| run.len())?;
    let near = widen_period_by_margin(Window {
        from: *run.first()?,
        to: *run.last()?,
    });
    let own = || {
        all.iter()
            .copied()
            .filter(|at| (near.from..=near.to).contains(at))
    };
    Some(Window {
        from: own().min()?,
        to: own().max()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(minute: u64) -> Instant {
        Seconds(minute * 60).after(Instant::UNIX_EPOCH)
    }

    #[test]
    fn neither_a_stray_charge_nor_the_days_declines_move_the_start() {
        let at_stake = [10, 1_000, 1_005, 1_030].map(at);
        let declined = [300, 600, 950, 998, 1_200].map(at);
        let all = [&at_stake[..], &declined].concat();
        let found = find_incident_period(at_stake.to_vec(), &all).unwrap();
        assert_eq!((found.from, found.to), (at(998), at(1_030)));
        assert_eq!(
            find_incident_period(Vec::new(), &declined).unwrap().from,
            at(950)
        );
        assert!(find_incident_period(Vec::new(), &[]).is_none());
    }
}
