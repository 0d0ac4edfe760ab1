//! Checks that a provider's API key can find payments that the database records as paid.
//!
//! Only after this check, called calibration, can an empty response count as "not charged".

use crate::clock;
use crate::service_store::ServiceStore;
use payments::calibration::ProviderCalibrationReport;
use payments::environment::{EnvironmentKind, LiveOrTestMode};
use payments::evidence::LookUpCalibrationResult;
use payments::time::{Seconds, age};
use provider::{ExpectedLiveOrTestMode, HttpProvider};

/// Returns the result of testing the provider's API key against this database's paid payments. The
/// test runs first if there is no recent result.
pub async fn calibrate_provider(
    store: &ServiceStore,
    provider: &HttpProvider,
) -> ProviderCalibrationReport {
    let environment = store.configured_environment();
    let database = environment.map_or("", |environment| environment.name.as_str());
    if let Some(report) = provider.unexpired_calibration_report(database) {
        return report;
    }
    let is_production = environment.is_some_and(|one| one.kind == EnvironmentKind::Production);
    let mode = ExpectedLiveOrTestMode {
        declared: store.policy().mode,
        assumed: is_production.then_some(LiveOrTestMode::Live),
    };
    match store
        .paid_payments_for_calibration(provider.name(), Seconds(0))
        .await
    {
        Ok(rows) => {
            let mut report =
                Box::pin(provider.calibrate_on_paid_payments(database, &rows, mode)).await;
            let Some(since) = report.late_since else {
                return report;
            };
            let older = store.paid_payments_for_calibration(provider.name(), age(since, report.at));
            if let Ok(older) = older.await
                && !older.is_empty()
            {
                report =
                    Box::pin(provider.calibrate_on_paid_payments(database, &older, mode)).await;
                report.rows_follow_charges = true;
            }
            provider.apply_calibration(report.clone());
            report
        }
        Err(error) => ProviderCalibrationReport {
            database: database.to_owned(),
            at: clock::now().0,
            calibration: LookUpCalibrationResult::Failed {
                why: format!(
                    "The newest paid payments could not be read ({error}). Run unstuck \
                     doctor to check for missing indexes."
                ),
            },
            mode: None,
            sampled: 0,
            found: 0,
            rows_follow_charges: false,
            late_since: None,
            only_search_fails: false,
            links: provider.charge_fields_holding_our_ids(),
            misleading_fields: std::collections::BTreeSet::new(),
            objects: std::collections::BTreeSet::new(),
            locations: std::collections::BTreeSet::new(),
        },
    }
}
