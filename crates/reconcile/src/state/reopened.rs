//! Notices an old payment that was set back to open and has lost its id.
//!
//! Its charge was listed while the row still recorded it, so that listing must not prove that the payment was abandoned.
//! Recent periods have checksums of their paid rows. For older ones, a summary of each past day's open payments shows it,
//! because such a day otherwise only loses some.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{LiveReconciliationSettings, ReconciliationState};
use crate::accounts::account_name;
use crate::rows::OpenDay;
use payments::query::TimeWindow;
use payments::time::Instant;

const SECONDS_PER_DAY: i64 = 86_400;

impl OpenDay {
    fn may_have_gained_since(self, earlier: Self) -> bool {
        let is_unwritten = self.last_write.is_some() && self.last_write == earlier.last_write;
        let has_only_lost = self.count < earlier.count && is_unwritten;
        self.ids != earlier.ids && !has_only_lost
    }
}

/// The open payments without a provider id, by account and by their day since 1970.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct OpenDays {
    counted_at: Instant,
    accounts: BTreeMap<String, BTreeMap<i64, OpenDay>>,
}

impl OpenDays {
    /// Returns the start of each day that had ended at the earlier count, and may have gained an open payment since.
    fn grown_since<'d>(&'d self, earlier: &Self) -> Vec<(&'d str, Instant)> {
        let today = earlier.counted_at.timestamp().div_euclid(SECONDS_PER_DAY);
        let mut grown = Vec::new();
        for (account, days) in &self.accounts {
            let known = earlier.accounts.get(account);
            for (day, open) in days.range(..today) {
                let before = known.and_then(|days| days.get(day)).copied();
                let start = Instant::from_timestamp(day.saturating_mul(SECONDS_PER_DAY), 0);
                if let Some(start) = start
                    && open.may_have_gained_since(before.unwrap_or_default())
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
        let mut accounts: BTreeMap<String, BTreeMap<i64, OpenDay>> = BTreeMap::new();
        for group in &self.groups {
            if !self.is_payment_method_of_provider(scope, &group.method) {
                continue;
            }
            let name = account_name(group.account.as_ref());
            for (day, open) in &group.open_days {
                let days = accounts.entry(name.to_owned()).or_default();
                let sum = days.entry(*day).or_default();
                sum.count = sum.count.saturating_add(open.count);
                sum.ids = sum.ids.wrapping_add(open.ids);
                sum.last_write = open.last_write.map(|own| own ^ sum.last_write.unwrap_or(0));
            }
        }
        OpenDays {
            counted_at: now,
            accounts,
        }
    }
}
