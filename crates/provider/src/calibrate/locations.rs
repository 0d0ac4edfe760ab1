//! Learns the locations of a shop's payments, for a provider whose list covers one at a time.
//!
//! The account's own list of locations is of no use here: it includes the tills, whose payments have
//! no rows in the shop's database.

use std::collections::BTreeSet;
use std::sync::Arc;

use payments::calibration::probe::PaidRow;
use payments::query::Window;
use payments::time::Seconds;

use super::super::adapter::Adapter;
use super::super::http::HttpProvider;
use super::super::inspect::WrapperObjectsToFetch;
use super::super::read::Charge;

/// The most payments whose charge is fetched by id because the charge lists of the known merchant locations lack it.
const MAX_CHARGES_FETCHED_BY_ID: usize = 10;

/// The number of pages that are read of each location's list.
const MAX_PAGES_PER_LOCATION: usize = 3;

/// A charge is expected within this time of its payment row's timestamps.
const CHARGE_TIME_MARGIN: Seconds = Seconds(3_600);

impl HttpProvider {
    /// Returns the adapter's merchant locations and those of further paid payments. A charge is fetched by id only if
    /// the charge lists lack it.
    pub(super) async fn discover_locations(
        &self,
        mut adapter: Adapter,
        rows: &[PaidRow],
    ) -> BTreeSet<String> {
        let mut unseen: Vec<&PaidRow> = rows.iter().collect();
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
                    .inspect_charge_ignoring_backoff(
                        id,
                        row.account.as_ref(),
                        WrapperObjectsToFetch::Used,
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
        rows: &[&PaidRow],
    ) -> Vec<Charge> {
        let from = rows.iter().map(|row| row.created_at).min();
        let to = rows.iter().map(|row| row.changed_at).max();
        let (Some(list), Some(from), Some(to)) = (adapter.period_charge_list_look_up(), from, to)
        else {
            return Vec::new();
        };
        let window = Window {
            from: CHARGE_TIME_MARGIN.before(from),
            to: CHARGE_TIME_MARGIN.after(to),
        };
        let asking = self.new_look_up_runner(&[], adapter);
        asking
            .list_of_time(list, window, None, MAX_PAGES_PER_LOCATION)
            .await
            .charges
    }

    /// Includes one more merchant location in future charge lists, because a charge that was fetched by id belongs to
    /// it.
    pub(in super::super) fn add_location(&self, location: &str) {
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
