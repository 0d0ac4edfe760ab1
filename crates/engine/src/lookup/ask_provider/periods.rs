//! Says whether some periods are short enough to be listed. The shop's paid rows show how many charges to expect.

use std::time::Duration;

use payments::evidence::ObservedCharge;
use payments::query::TimeWindow;
use payments::time::{Seconds, age};
use reconcile::{ChargeListDetailLevel, merge_touching_windows};

use super::BatchLookup;

/// What it costs to begin a list, in sales. Two periods with fewer sales between them are listed as one.
const SALES_PER_LIST: u64 = 200;

/// Periods that are further apart are counted separately, so that the database does not read the rows between them.
const MAX_COUNTED_GAP: Seconds = Seconds(6 * 3_600);

/// This is long, because the list is known to be cheaper than the requests that it replaces.
const TIME_LIMIT_OF_PLAN: Duration = Duration::from_mins(15);

#[derive(Default)]
pub(super) struct WeighedPeriods {
    periods: Vec<TimeWindow>,
    pub sales: u64,
}

pub(super) fn sales_for(count: usize, each: u64) -> u64 {
    u64::try_from(count).map_or(0, |count| count * each)
}

/// Returns a period whose list has this charge.
pub(super) fn time_of(charge: &ObservedCharge) -> Option<TimeWindow> {
    let made_at = charge.made_at()?;
    Some(TimeWindow {
        from: Seconds(1).before(made_at),
        to: Seconds(1).after(made_at),
    })
}

impl BatchLookup<'_> {
    /// Whether a listed charge says as much as one that was read by its id.
    pub(super) async fn can_lists_show_whole_charges(&self) -> bool {
        let list = self.account.scope.capabilities.list;
        list.is_some_and(|list| list.items == ChargeListDetailLevel::Whole)
            && !self.account.provider().look_ups_warn_about_paid_charges()
            && !self.store.finish_needs_whole_charge().await
    }

    /// Returns how these periods are best listed, or `None` if that would page through more than `most` sales.
    pub(super) async fn weigh(&self, wanted: Vec<TimeWindow>, most: u64) -> Option<WeighedPeriods> {
        let mut wanted = merge_touching_windows(wanted);
        wanted.reverse();
        if !self.account.provider().can_filter_charge_list_by_time() {
            // Such a list is read from its newest charge.
            wanted.truncate(1);
            wanted.first_mut()?.to = self.asked_at;
        }
        let mut weighed = WeighedPeriods::default();
        for near in wanted.chunk_by(|period, next| age(period.to, next.from) <= MAX_COUNTED_GAP) {
            let edges: Vec<_> = (near.iter().flat_map(|period| [period.from, period.to])).collect();
            let parts: Vec<_> = (edges.array_windows())
                .map(|&[from, to]| TimeWindow { from, to })
                .collect();
            let counts = self.store.count_paid_payments(&parts).await.ok()?;
            weighed.sales += SALES_PER_LIST;
            for (part, sales) in parts.into_iter().zip(counts) {
                if near.contains(&part) || sales <= SALES_PER_LIST {
                    weighed.periods.push(part);
                    weighed.sales += sales;
                } else {
                    weighed.sales += SALES_PER_LIST;
                }
            }
            if weighed.sales > most {
                return None;
            }
        }
        Some(weighed)
    }

    pub(super) async fn list_weighed(&mut self, weighed: WeighedPeriods) {
        let mut limit = self.listing_time_limit();
        if self.purpose.is_for_plan() && !self.purpose.is_fresh() {
            limit = TIME_LIMIT_OF_PLAN;
        }
        self.list_charges_within(limit, None, weighed.periods, &[])
            .await;
    }
}
