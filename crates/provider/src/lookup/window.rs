//! The periods that are listed for a set of records. Overlapping periods are merged, so that a list
//! by time is read once for all of them.

use payments::query::{ProviderLookUpQuery, TimeWindow};
use payments::time::Seconds;

/// A period whose charges are listed, and the number of payments that it covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ChargeListPeriod {
    pub window: TimeWindow,
    pub records: usize,
}

/// The periods whose charges are listed for a batch of payments. They do not overlap.
#[derive(Debug, Default)]
pub struct MergedListPeriods(Vec<ChargeListPeriod>);

impl MergedListPeriods {
    /// Returns the periods for which charges must be listed to cover these payments. `settle` is how long after its
    /// request a charge may still appear at the provider.
    pub fn for_queries(queries: &[ProviderLookUpQuery], settle: Seconds) -> Self {
        let mut windows: Vec<TimeWindow> = queries
            .iter()
            .filter_map(|query| Some(query.window?.with_provider_margins(settle)))
            .collect();
        windows.sort_by_key(|window| window.from);
        let mut periods: Vec<ChargeListPeriod> = Vec::new();
        for window in windows {
            match periods
                .last_mut()
                .filter(|last| window.from <= last.window.to)
            {
                Some(last) => {
                    last.window.to = last.window.to.max(window.to);
                    last.records = last.records.saturating_add(1);
                }
                None => periods.push(ChargeListPeriod { window, records: 1 }),
            }
        }
        Self(periods)
    }

    /// Returns the period that covers a payment, or `None` if the payment's time is not known.
    pub fn covering(&self, query: &ProviderLookUpQuery) -> Option<ChargeListPeriod> {
        let from = query.window?.from;
        self.0
            .iter()
            .find(|period| period.window.from <= from && from <= period.window.to)
            .copied()
    }
}
