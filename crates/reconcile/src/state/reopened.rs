//! Notices an old payment that was set back to open and has lost its id.
//!
//! Its charge was listed while the row still recorded it, so that listing must not prove that the payment was abandoned.
//! Recent periods have checksums of their paid rows. For older ones, the number of open payments of a past day shows it,
//! because that number otherwise only falls.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{LiveReconciliationSettings, ReconciliationState};
use crate::accounts::account_name;
use payments::query::TimeWindow;
use payments::time::Instant;

const SECONDS_PER_DAY: i64 = 86_400;

/// The open payments without a provider id, counted by account and by their day since 1970.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct OpenDays {
    counted_at: Instant,
    accounts: BTreeMap<String, BTreeMap<i64, u64>>,
}

impl OpenDays {
    /// Returns the start of each day that had ended at the earlier count, and has gained open payments since.
    fn grown_since<'d>(&'d self, earlier: &Self) -> Vec<(&'d str, Instant)> {
        let today = earlier.counted_at.timestamp().div_euclid(SECONDS_PER_DAY);
        let mut grown = Vec::new();
        for (account, days) in &self.accounts {
            let known = earlier.accounts.get(account);
            for (day, count) in days.range(..today) {
                let before = known.and_then(|days| days.get(day)).copied().unwrap_or(0);
                let start = Instant::from_timestamp(day.saturating_mul(SECONDS_PER_DAY), 0);
                if let Some(start) = start
                    && *count > before
                {
                    grown.push((account.as_str(), start));
                }
            }
        }
        grown
    }
}

impl ReconciliationState {
    /// Has the charges listed again since each day that has a reopened payment. Every database must have
    /// contributed its groups.
    pub(crate) fn forget_reopened_days(
        &mut self,
        scope: &LiveReconciliationSettings,
        now: Instant,
    ) {
        let counted = self.count_open_days(scope, now);
        let earlier = self.open_days.take();
        // The payment may have been charged long after its row was made.
        let to = scope.comparison_window(now).from;
        for (account, from) in earlier.map_or_else(Vec::new, |before| counted.grown_since(&before))
        {
            if from >= to || self.periods.would_notice_lost_row(from) {
                continue;
            }
            let relisted = TimeWindow { from, to };
            self.evidence.forget_period(relisted);
            if let Some(progress) = self.accounts.get_mut(account) {
                progress.covered.remove(relisted);
            }
        }
        self.open_days = Some(counted);
    }

    fn count_open_days(&self, scope: &LiveReconciliationSettings, now: Instant) -> OpenDays {
        let mut accounts: BTreeMap<String, BTreeMap<i64, u64>> = BTreeMap::new();
        for group in &self.groups {
            if !self.is_payment_method_of_provider(scope, &group.method) {
                continue;
            }
            let name = account_name(group.account.as_ref());
            for (day, count) in &group.open_days {
                let days = accounts.entry(name.to_owned()).or_default();
                let sum = days.entry(*day).or_default();
                *sum = sum.saturating_add(*count);
            }
        }
        OpenDays {
            counted_at: now,
            accounts,
        }
    }
}
