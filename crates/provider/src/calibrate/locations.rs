//! Learns the locations of a shop's payments, for a provider whose list covers one at a time.
//!
//! The account's own list of locations is of no use here: it includes the tills, whose payments have
//! no rows in the shop's database.

use std::collections::BTreeSet;
use std::sync::Arc;

use payments::calibration::probe::PaidPaymentSample;
use payments::query::TimeWindow;
use payments::time::Seconds;

use crate::adapter::Adapter;
use crate::http::HttpProvider;
use crate::inspect::WrapperObjectsToFetch;
use crate::lookup::ask::ListedSamples;
use crate::response::read::ParsedCharge;

/// The maximum number of payments whose charge is fetched by id because it is missing from the charge lists of the
/// known merchant locations.
const MAX_CHARGES_FETCHED_BY_ID: usize = 10;

/// The maximum number of pages that are read of the charge list of each merchant location.
const MAX_PAGES_PER_LOCATION: usize = 3;

/// A charge is expected within this time of its payment row's timestamps.
const MAX_CHARGE_TO_ROW_TIME_GAP: Seconds = Seconds(3_600);

impl HttpProvider {
    /// Returns the merchant locations that the adapter already knows, plus those of the given paid payments. A
    /// payment's charge is fetched by id only if the known locations' charge lists lack it.
    pub(super) async fn discover_merchant_locations(
        &self,
        mut adapter: Adapter,
        rows: &[PaidPaymentSample],
    ) -> BTreeSet<String> {
        let mut unseen: Vec<&PaidPaymentSample> = rows.iter().collect();
        let mut listed: BTreeSet<String> = BTreeSet::new();
        for _ in 0..MAX_CHARGES_FETCHED_BY_ID {
            if adapter.locations.is_empty() || unseen.is_empty() {
                break;
            }
            if listed != adapter.locations {
                listed.clone_from(&adapter.locations);
                let charges = self
                    .list_charges_around_payment_times(&adapter, &unseen)
                    .await;
                unseen.retain(|row| {
                    let stored = row.provider_ref.as_ref();
                    stored.is_some_and(|id| !charges.iter().any(|one| one.refs.contains(id)))
                });
            }
            if let Some(row) = unseen.pop()
                && let Some(id) = &row.provider_ref
                && let Ok(Some(found)) = self
                    .inspect_with_wrappers(
                        id,
                        row.account.as_ref(),
                        WrapperObjectsToFetch::Used,
                        &ListedSamples::default(),
                        &mut Vec::new(),
                    )
                    .await
            {
                adapter.locations.extend(found.location);
            }
        }
        adapter.locations
    }

    async fn list_charges_around_payment_times(
        &self,
        adapter: &Adapter,
        rows: &[&PaidPaymentSample],
    ) -> Vec<ParsedCharge> {
        let from = rows.iter().map(|row| row.created_at).min();
        let to = rows.iter().map(|row| row.changed_at).max();
        let (Some(list), Some(from), Some(to)) = (adapter.charge_list_by_time(), from, to) else {
            return Vec::new();
        };
        let window = TimeWindow {
            from: MAX_CHARGE_TO_ROW_TIME_GAP.before(from),
            to: MAX_CHARGE_TO_ROW_TIME_GAP.after(to),
        };
        let runner = self.runner(&[], adapter);
        runner
            .list_of_time(list, window, None, MAX_PAGES_PER_LOCATION)
            .await
            .charges
    }

    /// Adds a merchant location to those whose charges are listed from now on. It is called for the location of a
    /// charge that was fetched by id.
    pub(crate) fn add_location(&self, location: &str) {
        let mut calibrations = self.lock_calibrations();
        let known = &calibrations.adapter.locations;
        // Without any known location the default one is listed, which this must not replace.
        if known.is_empty() || known.contains(location) {
            return;
        }
        let adapter = Arc::make_mut(&mut calibrations.adapter);
        adapter.locations.insert(location.to_owned());
        for report in calibrations.reports.values_mut() {
            report.locations.insert(location.to_owned());
        }
    }
}
