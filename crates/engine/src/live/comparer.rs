//! Brings charges and their rows together in the books of a round. The comparison of `check` and the sample of a
//! rehearsal both work through this.

mod row_lookups;

use futures_util::future::join_all;

use super::judging;
use crate::account::ProviderAccountContext;
use crate::account::calibration::calibrate_provider;
use crate::account::databases::SharedDatabases;
use payments::evidence::LookUpCalibrationResult;
use payments::query::TimeWindow;
use reconcile::{
    ChargeId, ChargeListingPurpose, ListedCharge, PaidRowChecksum, ReconciliationFailure,
    ReconciliationRound,
};

pub(crate) struct Comparer<'a, 'r> {
    pub account: &'a ProviderAccountContext,
    pub databases: &'a mut SharedDatabases,
    pub books: &'a mut ReconciliationRound<'r>,
}

impl Comparer<'_, '_> {
    /// Tests that the key finds the paid payments of the first database that has any, unless a stored test still holds.
    pub async fn calibrate(&mut self) -> Result<(), ReconciliationFailure> {
        let stored = self.books.state().last_successful_calibration().cloned();
        let mut report = stored.filter(|report| {
            (report.calibration == LookUpCalibrationResult::Confirmed || report.only_search_fails)
                && report.is_still_valid(self.books.now())
        });
        for store in self.databases.responding_stores() {
            if (report.as_ref())
                .is_none_or(|report| report.calibration == LookUpCalibrationResult::NoPaidRows)
            {
                report = Some(calibrate_provider(store, self.account.provider()).await);
            }
        }
        self.databases.ensure_any_responds()?;
        report.map_or(Ok(()), |report| self.books.apply_calibration(report))
    }

    pub async fn compare(
        &mut self,
        mut charges: Vec<ListedCharge>,
        purpose: ChargeListingPurpose,
    ) -> Result<(), ReconciliationFailure> {
        if charges.is_empty() {
            return Ok(());
        }
        let (provider, state) = (self.account.provider(), self.books.state());
        let rows = (self.databases).rows_matching_listed_charges(provider, state, &mut charges);
        let rows = rows.await;
        self.books.process_charge_page(charges, purpose, &rows)?;
        self.databases.ensure_any_responds()
    }

    pub async fn read_checksums(
        &mut self,
        periods: &[TimeWindow],
    ) -> Vec<Option<Vec<PaidRowChecksum>>> {
        let checksums = self.databases.run_query_on_each(|store| {
            let periods = periods.to_vec();
            async move { store.paid_row_checksums(&periods).await }
        });
        checksums.await
    }

    /// Reads single charges in the way that the provider allows.
    pub async fn read(&mut self, ids: Vec<ChargeId>) -> Result<(), ReconciliationFailure> {
        let rows_without_id = self.books.rows_of_stand_ins(&ids);
        if !rows_without_id.is_empty() {
            return Box::pin(self.ask_about_rows(rows_without_id)).await;
        }
        let provider = self.account.provider();
        if provider.can_list_charges_by_time() || provider.can_fetch_charge_by_id() {
            return self.read_by_id(ids).await;
        }
        for id in ids {
            Box::pin(self.read_by_our_reference(id)).await?;
        }
        Ok(())
    }

    async fn read_by_id(&mut self, ids: Vec<ChargeId>) -> Result<(), ReconciliationFailure> {
        let provider = self.account.provider();
        let mut readings = Vec::new();
        for asked in &ids {
            readings.push(provider.inspect_charge(&asked.id, asked.account.as_ref()));
        }
        let readings = join_all(readings).await;
        self.books.add_to_request_count(ids.len());
        for (asked, reading) in ids.into_iter().zip(readings) {
            match reading {
                Ok(Some(found)) => {
                    if provider.charge_list_includes_kind_of_id(&found.charge.provider_ref) {
                        (self.books).expect_paid_rows_charge_in_list(&asked.id, &found.charge);
                    }
                    let found = ListedCharge {
                        charge: found.charge,
                        fields: found.fields,
                        account: asked.account.clone(),
                    };
                    self.books.process_fetched_charge(asked, Some(found));
                }
                Ok(None) if provider.hides_unattempted_payments(&asked.id) => {
                    self.books.note_empty_checkout(asked);
                }
                Ok(None) => self.books.process_fetched_charge(asked, None),
                Err(why) => self.books.note_failed_read(asked, &why)?,
            }
        }
        Ok(())
    }

    /// Judges the tracked charges against the rows as they are now.
    pub async fn judge(&mut self) {
        let now = self.books.now();
        let state = self.books.state_mut();
        let rows = judging::read_purchases(self.account, self.databases, state, now);
        let rows = Box::pin(rows).await;
        let choices = self.books.compare_tracked_charges(&rows);
        judging::save_choices(self.databases, choices, now).await;
    }
}
