//! The readings that the payments of a large group share. They wrap the question about each payment, which is still
//! asked for every payment that they do not settle.

mod ahead;
mod changes;
mod fresh_list;
mod lists;
mod searches;

use payments::evidence::{ChargeStatusClass, LookUpCalibrationResult, ObservedCharge};
use payments::query::ProviderLookUpQuery;

use super::{BatchLookup, OwnCharges, Subject};
use crate::account::MIN_PAYMENTS_TO_SHARE;
use crate::lookup::mode::LookupPurpose;
use lists::Listing;
use searches::AttemptPeriods;

pub(crate) use ahead::{PlannedCharge, ReadAhead, ReadAheadRequest};

/// For each payment, what a shared reading has found if that settles it.
type Settled<'q> = Vec<Option<OwnCharges<'q>>>;

/// Gives the same answers as [`BatchLookup::ask_about_each`], with fewer requests.
pub(super) async fn ask_together<'q>(
    lookup: &mut BatchLookup<'_>,
    subjects: Vec<Subject<'q>>,
) -> Vec<OwnCharges<'q>> {
    let Some(settled) = Box::pin(read_in_cheapest_way(lookup, &subjects)).await else {
        return lookup.ask_about_each(subjects).await;
    };
    let rest = (subjects.into_iter().zip(&settled))
        .filter_map(|(subject, found)| found.is_none().then_some(subject))
        .collect();
    let mut alone = lookup.ask_about_each(rest).await.into_iter();
    let all = settled.into_iter();
    all.filter_map(|found| found.or_else(|| alone.next()))
        .collect()
}

/// A list shows more than a search, so it is preferred unless it is long.
async fn read_in_cheapest_way<'q>(
    lookup: &mut BatchLookup<'_>,
    subjects: &[Subject<'q>],
) -> Option<Settled<'q>> {
    if lookup.calibration != LookUpCalibrationResult::Confirmed {
        return None;
    }
    if let Some(periods) = lookup.periods_searched_before(subjects) {
        return Box::pin(lookup.settle_by_searches(subjects, periods)).await;
    }
    if subjects.len() < MIN_PAYMENTS_TO_SHARE {
        return None;
    }
    // Saved evidence can make a list short. But it spares an approver nothing, and it lacks the charges that paid rows
    // record, which are most of a report.
    let mut listing = None;
    let prefers_search = matches!(
        lookup.mode.purpose,
        LookupPurpose::BeforeRun | LookupPurpose::Report
    );
    if !prefers_search {
        listing = Box::pin(lookup.weigh_listing(subjects)).await;
    }
    let mut attempt_sales = 0;
    if lookup.may_share_searches() && !listing.as_ref().is_some_and(Listing::is_short) {
        let AttemptPeriods { busy, quiet_sales } = lookup.weigh_attempt_periods(subjects).await;
        attempt_sales = quiet_sales;
        if let Some(settled) = Box::pin(lookup.settle_by_searches(subjects, busy)).await {
            return Some(settled);
        }
    }
    if prefers_search {
        listing = Box::pin(lookup.weigh_listing(subjects)).await;
    }
    let listing = listing.filter(|listing| listing.is_cheaper_than_each(attempt_sales))?;
    Some(Box::pin(lookup.settle_by_lists(subjects, listing)).await)
}

/// Whether a charge has succeeded, is for the payment's price, and has no refund.
fn holds_price(charge: &ObservedCharge, query: &ProviderLookUpQuery) -> bool {
    charge.class == ChargeStatusClass::Succeeded
        && charge.money.refunded.unwrap_or_default() == 0
        && (query.money.as_ref()).is_none_or(|price| charge.is_for_price(price))
}
