//! The payer is a second unit: two purchases can each balance while one customer is billed twice.
//!
//! A ticket finds the payer's charges by the provider's customer where the adapter has `customer_parameter`. Otherwise it
//! looks up the five nearest payments of the same amount and `customer_id` or address, or the other charges of an order
//! that is paid several times. Rule I20 watches the whole shop, but reads only 20,000 paid payments, and so misses a pair
//! that lies further apart.

use crate::evidence::ObservedCharge;
use crate::time::{Instant, Seconds, age, gap};

/// Two charges of one payer and amount look alike within this time. `queries/rules/i20_payer_is_billed_once.sql` and
/// `queries/questions/get_case.sql` find their rows by the same period.
pub const LOOK_ALIKE_WITHIN: Seconds = Seconds(86_400);

/// The history that shows a payer's usual interval. It holds two monthly renewals.
pub const PAYER_HISTORY: Seconds = Seconds(70 * 86_400);

/// Returns the charges among a payer's `all` that may repeat `own`. Each is kept, has the same amount and currency,
/// and was made within a day of `own` or within half of the payer's usual interval.
pub fn look_alikes<'c>(own: &ObservedCharge, all: &'c [ObservedCharge]) -> Vec<&'c ObservedCharge> {
    let (Some(at), Some(money)) = (own.made_at(), own.kept().filter(|_| own.holds_money())) else {
        return Vec::new();
    };
    let others = || {
        all.iter().filter(|other| {
            !other.is_known_by_id(&own.provider_ref) && !own.is_known_by_id(&other.provider_ref)
        })
    };
    let series = others().filter(|other| other.captured().as_ref() == Some(&money));
    let times = series.filter_map(ObservedCharge::made_at).chain([at]);
    let within = LOOK_ALIKE_WITHIN.max(Seconds(usual_interval(times.collect()).0 / 2));
    others()
        .filter(|other| other.holds_money() && other.kept().as_ref() == Some(&money))
        .filter(|other| (other.made_at()).is_some_and(|then| gap(at, then) <= within))
        .collect()
}

/// Returns the median gap between charges. Of two middle gaps it is the longer, so that one renewal and one repeat
/// already show an interval.
fn usual_interval(mut times: Vec<Instant>) -> Seconds {
    times.sort_unstable();
    let pairs = times.iter().zip(times.iter().skip(1));
    let mut gaps: Vec<Seconds> = pairs.map(|(time, next)| age(*time, *next)).collect();
    gaps.sort_unstable();
    gaps.get(gaps.len() / 2).copied().unwrap_or_default()
}
