//! Adds the findings of live reconciliation to an incident report, so that the report is open for as long as `check`
//! raises an alarm.

use monitor::report::IncidentReport;
use monitor::snapshot::Snapshot;
use payments::balance::FindingKind;
use payments::live::{LiveReconciliationStatus, ReconciliationFinding};
use payments::query::TimeWindow;
use payments::record::Record;
use payments::time::{self, Instant};

use super::time_window_contains;

/// Returns the open findings of the report's period. If `start` is given, all findings before it, however old, are
/// listed apart and not returned.
pub(super) fn of_period<'s>(
    snapshot: &'s Snapshot,
    start: Option<Instant>,
    report: &mut IncidentReport,
) -> Vec<&'s ReconciliationFinding> {
    let listed = TimeWindow {
        from: start.map_or(report.range.from, |_| Instant::UNIX_EPOCH),
        to: report.range.to,
    };
    let start = start.map_or(report.range.from, |start| start.max(report.range.from));
    let mut found = Vec::new();
    for summary in &snapshot.live {
        let is_compared = summary.status == LiveReconciliationStatus::Compared
            && summary.compared.is_some_and(|window| window.from <= start);
        if !is_compared {
            let from = summary.compared.map_or_else(
                || "none were".to_owned(),
                |window| {
                    format!(
                        "only those since {} were",
                        time::format_timestamp(window.from)
                    )
                },
            );
            report.limits.push(format!(
                "A charge at {} without a payment row may be missing here, because not all charges of this time were compared with the database ({from}).",
                summary.provider
            ));
        }
        for gap in &summary.not_covered {
            report.limits.push(format!(
                "The comparison with {} does not cover {}.",
                summary.provider,
                gap.describe()
            ));
        }
        for finding in summary
            .findings
            .iter()
            .filter(|finding| time_window_contains(listed, finding.at))
        {
            let sentence = finding.sentence();
            if finding.at < start {
                let owed = finding
                    .money
                    .as_ref()
                    .filter(|_| finding.kind == FindingKind::ChargedTwice);
                report.earlier.push(match owed {
                    Some(money) => format!("{sentence} A refund of {money} may be owed."),
                    None => sentence,
                });
                continue;
            }
            found.push(finding);
        }
    }
    found
}

/// Adds each finding that the look-up of its own payment does not show.
pub(super) fn add_unexplained(findings: &[&ReconciliationFinding], report: &mut IncidentReport) {
    let is_shown = |finding: &ReconciliationFinding| {
        let mut payments = report.payments.iter();
        payments.any(|one| {
            finding.record.as_ref() == Some(&one.record.id)
                && !one.state.is_over()
                && !one.is_set_aside
        })
    };
    let unexplained = findings.iter().filter(|finding| !is_shown(finding));
    let sentences: Vec<String> = unexplained.map(|finding| finding.sentence()).collect();
    report.problems.extend(sentences);
}

/// Lists the acknowledged findings apart. Their purchases no longer keep the incident open, and owe no refund.
pub(super) fn list_acknowledged_apart(snapshot: &Snapshot, report: &mut IncidentReport) {
    let open = || snapshot.live.iter().flat_map(|one| &one.findings);
    let acknowledged = || {
        snapshot
            .live
            .iter()
            .flat_map(|one| &one.acknowledged_findings)
    };
    for one in &mut report.payments {
        let is_its = |finding: &ReconciliationFinding| is_about_purchase(finding, &one.record);
        one.is_acknowledged = acknowledged().any(is_its) && !open().any(is_its);
    }
    let payments = &report.payments;
    (report.refunds).retain(|owed| {
        !(payments.iter()).any(|one| one.is_acknowledged && one.record.id == owed.id)
    });
    let is_listed = |finding: &&ReconciliationFinding| {
        time_window_contains(report.range, finding.at)
            || (payments.iter()).any(|one| is_about_purchase(finding, &one.record))
    };
    report.acknowledged = acknowledged().filter(is_listed).cloned().collect();
}

fn is_about_purchase(finding: &ReconciliationFinding, record: &Record) -> bool {
    finding.record.as_ref() == Some(&record.id)
        || (finding.record.is_some() && finding.order.is_some() && finding.order == record.order)
}
