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
use super::super::inspect::Wrappers;
use super::super::read::Charge;

/// The most rows that are read by id because the lists of the known locations lack them.
const MOST_READ: usize = 10;

/// The number of pages that are read of each location's list.
const PAGES: usize = 3;

/// A charge is expected within this time of its row.
const MARGIN: Seconds = Seconds(3_600);

impl HttpProvider {
    /// Returns the adapter's locations and those of further paid rows. Only a row that the lists
    /// lack is read by its id.
    pub(super) async fn all_locations(
        &self,
        mut adapter: Adapter,
        rows: &[PaidRow],
    ) -> BTreeSet<String> {
        let mut unseen: Vec<&PaidRow> = rows.iter().collect();
        let mut listed: BTreeSet<String> = BTreeSet::new();
        for _ in 0..MOST_READ {
            if adapter.locations.is_empty() || unseen.is_empty() {
                break;
            }
            if listed != adapter.locations {
                listed.clone_from(&adapter.locations);
                let charges = self.charges_around(&adapter, &unseen).await;
                unseen.retain(|row| {
                    let stored = row.provider_ref.as_ref();
                    stored.is_some_and(|id| !charges.iter().any(|one| one.refs.contains(id)))
                });
            }
            if let Some(row) = unseen.pop()
                && let Some(id) = &row.provider_ref
                && let Ok(Some(found)) = self
                    .inspect_now(id, row.account.as_ref(), Wrappers::Used, &mut Vec::new())
                    .await
            {
                adapter.locations.extend(found.location);
            }
        }
        adapter.locations
    }

    async fn charges_around(&self, adapter: &Adapter, rows: &[&PaidRow]) -> Vec<Charge> {
        let from = rows.iter().map(|row| row.created_at).min();
        let to = rows.iter().map(|row| row.changed_at).max();
        let (Some(list), Some(from), Some(to)) = (adapter.by_time(), from, to) else {
            return Vec::new();
        };
        let window = Window {
            from: MARGIN.before(from),
            to: MARGIN.after(to),
        };
        let asking = self.asking(&[], adapter);
        asking.list_of_time(list, window, None, PAGES).await.charges
    }

    /// Lists one more location from now on, because a charge that was read by its id has it.
    pub(in super::super) fn add_location(&self, location: &str) {
        let mut calibrations = self.calibrations();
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
