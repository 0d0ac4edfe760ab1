//! Finds the time of an incident among the times of its payments.

use payments::query::TimeWindow;
use payments::time::{Instant, Seconds, age};

/// Payments that are further apart than this belong to different incidents.
const MAX_GAP_WITHIN_INCIDENT: Seconds = Seconds(3_600);

/// A payment that took no money belongs to an incident if it was created at most this long before or after the
/// incident's period.
const INCIDENT_TIME_MARGIN: Seconds = Seconds(600);

/// Returns the incident's period, extended by the time margin on both sides.
pub fn widen_period_by_margin(period: TimeWindow) -> TimeWindow {
    TimeWindow {
        from: INCIDENT_TIME_MARGIN.before(period.from),
        to: INCIDENT_TIME_MARGIN.after(period.to),
    }
}

/// Returns the period of the incident, which is that of the largest cluster of payments that are close in time, or of
/// the latest cluster if several are equally large. Clusters are formed from the payments with money at stake
/// (`at_stake`), because declines and abandoned checkouts happen all day.
pub(super) fn find_incident_period(
    mut at_stake: Vec<Instant>,
    all: &[Instant],
) -> Option<TimeWindow> {
    if at_stake.is_empty() {
        at_stake = all.to_vec();
    }
    at_stake.sort_unstable();
    let runs = at_stake.chunk_by(|one, next| age(*one, *next) <= MAX_GAP_WITHIN_INCIDENT);
    let run = runs.max_by_key(|run| run.len())?;
    let near = widen_period_by_margin(TimeWindow {
        from: *run.first()?,
        to: *run.last()?,
    });
    let own = || {
        all.iter()
            .copied()
            .filter(|at| (near.from..=near.to).contains(at))
    };
    Some(TimeWindow {
        from: own().min()?,
        to: own().max()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn instant_at_minute(minute: u64) -> Instant {
        Seconds(minute * 60).after(Instant::UNIX_EPOCH)
    }

    #[test]
    fn incident_period_ignores_isolated_charges_and_routine_declines() {
        let at_stake = [10, 1_000, 1_005, 1_030].map(instant_at_minute);
        let declined = [300, 600, 950, 998, 1_200].map(instant_at_minute);
        let all = [&at_stake[..], &declined].concat();
        let found = find_incident_period(at_stake.to_vec(), &all).unwrap();
        assert_eq!(
            (found.from, found.to),
            (instant_at_minute(998), instant_at_minute(1_030))
        );
        assert_eq!(
            find_incident_period(Vec::new(), &declined).unwrap().from,
            instant_at_minute(950)
        );
        assert!(find_incident_period(Vec::new(), &[]).is_none());
    }
}
