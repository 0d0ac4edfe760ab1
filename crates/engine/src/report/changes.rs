//! The deploys and other changes around an incident.

use monitor::remark::Remark;
use monitor::report::IncidentReport;
use monitor::snapshot::Snapshot;
use monitor::store_error::StoreError;
use payments::query::TimeWindow;
use payments::time::Seconds;

use crate::act::session::OperatorSession;

/// A deploy or other change is listed in the report if it was made at most this long before the incident.
const CHANGE_LOOKBACK_PERIOD: Seconds = Seconds(3_600);

/// Adds to the report the deploys and other service changes since an hour before the incident. They come from the
/// database and from the `[changes]` command.
pub(super) async fn add(
    session: &OperatorSession,
    snapshot: &Snapshot,
    report: &mut IncidentReport,
) {
    if let Some(why) = snapshot.changes.missing_value_reason() {
        report
            .limits
            .push(format!("Deploys and other changes are not listed: {why}"));
    }
    let failures = snapshot.remarks.iter();
    let failures = failures.filter(|remark| matches!(remark, Remark::ChangesCommandFailed(_)));
    report.limits.extend(failures.map(ToString::to_string));
    let Some(incident) = report.incident_period() else {
        return;
    };
    let period = TimeWindow {
        from: CHANGE_LOOKBACK_PERIOD.before(incident.from),
        to: report.range.to,
    };
    let mut changes = match session.store.service_changes_since(period.from).await {
        Ok(changes) => changes,
        // The mapping has no table of changes.
        Err(StoreError::CannotAnswer { .. }) => Vec::new(),
        Err(why) => {
            report.limits.push(format!(
                "Earlier deploys and other changes may be missing: {why}"
            ));
            Vec::new()
        }
    };
    for change in snapshot.changes.value().into_iter().flatten() {
        if !changes.contains(change) {
            changes.push(change.clone());
        }
    }
    changes
        .retain(|change| period.includes(change.at) && !monitor::cause::is_routine_job_run(change));
    changes.sort_by_key(|change| change.at);
    report.changes = changes;
}
