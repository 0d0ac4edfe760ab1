//! Rehearses resumes on the payments that the service has finished itself. It only reads.
//!
//! The real lookup and recovery table run on a store that reads those payments as a crash would have left them
//! (`SimulatedCrash`), so neither has a case for the rehearsal.

mod events;
mod look_up;
pub mod sample;
pub mod sent_keys;

use std::collections::BTreeMap;
use std::slice;

use monitor::store_error::StoreError;
use payments::calibration::ProviderCalibrationReport;
use payments::evidence::ObservedCharge;
use payments::ids::{ProviderName, RecordId};
use rehearsal::footprint::{Footprint, FootprintSearch};
use rehearsal::history::{PaymentHistorySample, RehearsedRecoveryStep, SampledPaymentOperation};
use rehearsal::look_up::{RehearsalVerdict, RehearsedLookUpResult};
use rehearsal::report::{RehearsalDifference, RehearsalReport, RehearsalReportBuilder};
use rehearsal::writes::{RecoveryStepRehearsal, WrittenBy};

use crate::account::calibration::calibrate_provider;
use crate::act::session::OperatorSession;
use crate::clock;
use crate::service_store::crash::SimulatedCrash;
use look_up::look_up_after_crash;

/// The number of payments that are looked up together. They share the provider's lists of charges and, where an index
/// is missing, the scans of the payments.
const LOOK_UP_BATCH_SIZE: usize = 50;

/// The provider lookups of a rehearsal, which is a dry run of resumes on completed payments. The lookups do not
/// depend on the `[finish]` configuration, so they can be reused to compare several versions of it.
#[derive(Debug, Clone)]
pub struct Rehearsal {
    pub history: PaymentHistorySample,
    /// One result for each sampled payment that has been looked up at the provider.
    pub results: Vec<RehearsedLookUpResult>,
    /// The other tables that the service writes. It is `None` until they have been looked at.
    pub footprint: Option<Footprint>,
    /// The indexes of the sampled payments whose provider lookup failed its calibration (a test with payments that are
    /// known to be paid), grouped by the reason.
    uncalibrated: BTreeMap<String, Vec<usize>>,
}

impl Rehearsal {
    /// Starts a rehearsal by sampling payments that the service completed itself.
    pub async fn begin(session: &OperatorSession) -> Result<Self, StoreError> {
        let store = &session.store;
        let read_records =
            |ids: Vec<RecordId>| async move { store.load_records_with_history(&ids).await };
        Ok(Self {
            history: Box::pin(store.sample_service_history(read_records)).await?,
            results: Vec::new(),
            footprint: None,
            uncalibrated: BTreeMap::new(),
        })
    }

    /// Returns an empty rehearsal (a dry run of resumes) that records why the service's completed payments could not be
    /// read.
    pub fn for_unreadable_payment_history(why: &StoreError) -> Self {
        let mut history = PaymentHistorySample::default();
        let what = "the finished payments, which could not be read";
        store::inspect::service_history::note_gap(&mut history, what, why);
        Self {
            history,
            results: Vec::new(),
            footprint: None,
            uncalibrated: BTreeMap::new(),
        }
    }

    /// The charge of each sampled payment, where it was found.
    pub fn charges(&self) -> Vec<Option<&ObservedCharge>> {
        let results = self.results.iter();
        results.map(|result| result.charge.as_ref()).collect()
    }

    /// Whether, in any of the rehearsal's lookups, a provider's settings failed calibration (a test search for known
    /// paid payments).
    pub fn has_failed_provider_settings_check(&self) -> bool {
        !self.uncalibrated.is_empty()
    }

    /// Looks up the next batch of sampled payments that have no result yet at the provider.
    pub async fn look_up_next_batch(
        &mut self,
        session: &OperatorSession,
    ) -> Result<(), StoreError> {
        let first = self.results.len();
        let rest = self.history.operations.get(first..).unwrap_or_default();
        let Some(operations) = rest.chunks(LOOK_UP_BATCH_SIZE).next() else {
            return Ok(());
        };
        let found = look_up_after_crash(session, operations, self.history.crash).await?;
        for (nth, lookup) in (first..).zip(found) {
            if let Some(why) = lookup.failed_calibration {
                self.uncalibrated.entry(why).or_default().push(nth);
            }
            self.results.push(lookup.result);
        }
        if self.results.len() == self.history.operations.len() {
            self.link_payments_by_charge(session).await?;
        }
        Ok(())
    }

    /// Finds the payments of records that name none, as a declined request's often does.
    async fn link_payments_by_charge(
        &mut self,
        session: &OperatorSession,
    ) -> Result<(), StoreError> {
        let charges: Vec<_> = (self.charges().into_iter())
            .map(|charge| Some(charge?.provider_ref.clone()))
            .collect();
        let has_payment =
            |operation: &SampledPaymentOperation| operation.detail.record.payment.is_some();
        let had_payment: Vec<bool> = self.history.operations.iter().map(has_payment).collect();
        session
            .store
            .link_payments_by_charge_id(&mut self.history, &charges)
            .await?;
        let all = self.history.operations.iter().zip(&mut self.results);
        for ((operation, result), had_payment) in all.zip(had_payment) {
            // The first lookup did not hide that row, and so took the charge for another payment's.
            if !had_payment
                && has_payment(operation)
                && matches!(result.verdict, RehearsalVerdict::Differs(_))
            {
                let alone = slice::from_ref(operation);
                let again = look_up_after_crash(session, alone, self.history.crash);
                if let Some(relinked) = again.await?.pop() {
                    *result = relinked.result;
                }
            }
        }
        Ok(())
    }

    /// Looks at the newest rows of every table for what the service writes when it finishes a payment. `progress` gets
    /// the number of tables that are done, and of all tables.
    pub async fn find_footprint(
        &mut self,
        session: &OperatorSession,
        mut progress: impl FnMut(usize, usize),
    ) -> Result<(), StoreError> {
        let store = &session.store;
        let settings = store.rehearsed_settings().await?;
        let mut search = FootprintSearch::new(&self.history, store.list_tables().await?);
        let tables = search.tables_to_read(&settings.ignored_tables);
        for (done, table) in tables.iter().enumerate() {
            progress(done, tables.len());
            if !search.check_access(table) {
                continue;
            }
            match Box::pin(store.read_traces(table, &search)).await {
                Ok(rows) => search.judge(table, &rows),
                Err(why @ StoreError::Unreachable { .. }) => return Err(why),
                Err(why) => search.give_up(table, format!("it could not be read ({why})")),
            }
        }
        self.footprint = Some(search.finish());
        Ok(())
    }

    /// Tests each provider that found a charge in the rehearsal against payments that are known to be paid
    /// (calibration), and returns the reports by provider.
    pub async fn calibration_reports(
        &self,
        session: &OperatorSession,
    ) -> BTreeMap<ProviderName, ProviderCalibrationReport> {
        let mut reports = BTreeMap::new();
        for provider in &session.providers {
            let mut all = self.history.operations.iter().zip(&self.results);
            if all.any(|(operation, result)| {
                result.charge.is_some()
                    && operation.detail.record.provider.as_ref() == Some(provider.name())
            }) {
                let report =
                    Box::pin(calibrate_provider(&session.store, provider.provider())).await;
                reports.insert(provider.name().clone(), report);
            }
        }
        reports
    }

    /// Compares what the session's `[finish]` configuration would write with the rows that the service wrote, and
    /// counts the results.
    pub async fn build_report(
        &self,
        session: &OperatorSession,
    ) -> Result<RehearsalReport, StoreError> {
        let settings = session.store.rehearsed_settings().await?;
        let mut tally = RehearsalReportBuilder::new(&self.history, &settings.accepted_differences);
        tally.add_look_ups(&self.results, &session.context, clock::now().0);
        if let Some(endpoint) = session.store.resend_endpoint() {
            tally.add_resend(endpoint, &Box::pin(self.find_recent_events(session)).await?);
        }
        for (why, operations) in &self.uncalibrated {
            tally.add_failed_provider_settings_check(operations, why);
        }
        let table = self.history.payments_or_idempotency_table();
        let table = table.map_or_default(|table| table.name.clone());
        let footprint = self.footprint.as_ref().filter(|_| settings.has_writes);
        let footprint = footprint.map(|all| all.without(&settings.ignored_tables));
        for step in RehearsedRecoveryStep::ALL {
            let scene = RecoveryStepRehearsal::new(&self.history, step, &self.results);
            match session
                .store
                .preview_recovery_step_writes(step, &scene.resume_sql_function_inputs())
                .await?
            {
                Some(planned) if planned.written_by == WrittenBy::OpaqueCode => {
                    scene.note_own_code(&planned, &mut tally);
                }
                Some(planned) => {
                    if planned.written_by == WrittenBy::PlainSql {
                        scene.note_own_code(&planned, &mut tally);
                    } else if step == RehearsedRecoveryStep::Adopt && self.history.makes_order_last
                    {
                        tally.add_order_made_last(planned.line);
                    } else {
                        scene.compare_planned_writes(&planned, &mut tally);
                    }
                    if let Some(footprint) = &footprint {
                        scene.compare_footprint(&planned, footprint, &mut tally);
                    }
                }
                None if settings.obstacle.is_some() => {}
                None => scene.note_recovery_step_not_enabled(&mut tally),
            }
        }
        if let Some(footprint) = &footprint {
            tally.add_limits_of_footprint(footprint);
        }
        if let Some(why) = &settings.obstacle {
            tally.add_uncompared_table(&table, why);
        }
        if let Some(mistake) = settings.mistake {
            let difference = RehearsalDifference {
                table,
                column: Some("*".to_owned()),
                detail: "[finish] cannot be installed, so no payment would be finished.".to_owned(),
                fix: format!("{mistake}."),
                step: Some(RehearsedRecoveryStep::Adopt),
                ..RehearsalDifference::default()
            };
            tally.add_unacceptable_difference(0..self.results.len(), difference);
        }
        Ok(tally.finish())
    }
}
