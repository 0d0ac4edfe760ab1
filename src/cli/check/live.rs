//! The output of `check` about live reconciliation, and about open payments that put no money at
//! risk.

use serde_json::{Value, json};

use super::currency_totals_json;
use monitor::incident::Incident;
use monitor::snapshot::Snapshot;
use payments::time::{self, Instant};
use reconcile::{
    LiveReconciliationStatus, LiveReconciliationSummary, OpenPaymentCountsWithoutRisk,
    ReconciliationFinding,
};

/// The maximum number of reconciliation findings that one JSON object lists for a provider.
pub const MAX_FINDINGS_IN_JSON: usize = 200;

pub(super) const NO_PROVIDER_MESSAGE: &str =
    "No provider is configured, so no charges were compared";

/// Names what the comparison with the provider leaves out, so that OK is not read as covering it.
pub(super) fn describe_comparison_gaps(snapshot: &Snapshot) -> Option<String> {
    if snapshot.live.is_empty() || snapshot.comparison_gaps.is_empty() {
        return None;
    }
    Some(format!(
        "Not mapped, and so not checked: {}",
        snapshot.comparison_gaps.join(", ")
    ))
}

/// The names, without the `unstuck_` prefix, and help texts of the metrics about live reconciliation and open payments.
/// They are printed after the other metrics.
pub(super) const LIVE_RECONCILIATION_METRICS: [(&str, &str); 6] = [
    (
        "state_not_saved",
        "1 if the open items or the progress could not be stored, so that the next run will lack them.",
    ),
    (
        "open_not_at_risk",
        "The number of overdue open payments that raise no alarm, because they are abandoned \
         or declined, not found at the provider, processing at the provider, paid offline, or acknowledged.",
    ),
    (
        "live_findings",
        "The number of unacknowledged differences between the provider's charges and your \
         payments.",
    ),
    (
        "live_age_seconds",
        "The time since the provider's charges were last compared with your payments.",
    ),
    (
        "live_window_seconds",
        "The length of the period for which the provider's charges were compared with your \
         payments without a gap.",
    ),
    (
        "settlement_mismatches",
        "The number of open breaks in the loaded settlement reports. Counting stops at 10,000, or earlier if the query is slow.",
    ),
];

/// Returns sentences, without their full stops, about each provider's live reconciliation and about the open payments
/// that put no money at risk.
pub(super) fn reconciliation_sentences(snapshot: &Snapshot) -> impl Iterator<Item = String> {
    let compared = snapshot.live.iter();
    let compared = compared.filter_map(|summary| summary.summary_sentence(snapshot.db_now));
    compared
        .chain(Incident::of_snapshot(snapshot).sentence())
        .chain(
            snapshot
                .set_aside
                .as_ref()
                .and_then(OpenPaymentCountsWithoutRisk::describe_nonzero_counts),
        )
}

/// Describes the live reconciliations that did not finish, unless the text of the worst alarm already does. That alarm
/// may be about payments which a complete reconciliation would show to be abandoned.
pub(super) fn describe_unfinished_reconciliations(snapshot: &Snapshot, worst: &str) -> Vec<String> {
    let all = snapshot
        .live
        .iter()
        .filter_map(|one| one.describe_unfinished_progress(snapshot.db_now));
    all.filter(|progress| !worst.contains(progress))
        .map(|progress| format!("The {progress}"))
        .collect()
}

pub(super) fn no_risk_payment_counts_json(open: &OpenPaymentCountsWithoutRisk) -> Value {
    json!({
        "abandoned": open.abandoned,
        "abandoned_money": currency_totals_json(&open.abandoned_money),
        "unproven": open.unproven,
        "processing": open.processing,
        "offline": open.offline,
        "acknowledged": open.acknowledged,
    })
}

pub(super) fn live_reconciliation_json(snapshot: &Snapshot) -> Value {
    let one = |summary| summary_json(summary, snapshot.db_now, MAX_FINDINGS_IN_JSON);
    snapshot.live.iter().map(one).collect()
}

/// Returns one provider's live reconciliation as JSON, with its oldest findings, of which `most` is the maximum number.
pub(in crate::cli) fn summary_json(
    summary: &LiveReconciliationSummary,
    now: Instant,
    most: usize,
) -> Value {
    let why = match &summary.status {
        LiveReconciliationStatus::Partial { why } | LiveReconciliationStatus::NotKnown { why } => {
            Some(why)
        }
        LiveReconciliationStatus::NotStarted
        | LiveReconciliationStatus::CatchingUp
        | LiveReconciliationStatus::Compared => None,
    };
    let findings = summary.open_findings().take(most);
    json!({
        "provider": summary.provider,
        "status": <&str>::from(&summary.status),
        "why": why,
        "calibration": summary.calibration,
        "from": summary.compared.map(|window| window.from),
        "to": summary.compared.map(|window| window.to),
        "age_s": summary.provider_queried_at().map(|at| time::age(at, now)),
        "not_covered": summary.not_covered.iter().map(<&str>::from).collect::<Value>(),
        "open": summary.findings.len(),
        "acknowledged": summary.acknowledged,
        "findings": findings.map(finding_json).collect::<Value>(),
    })
}

fn finding_json(finding: &ReconciliationFinding) -> Value {
    json!({
        "kind": finding.kind,
        "rule": finding.kind.rule_id(),
        "charge": finding.charge,
        "payment": finding.payment,
        "order": finding.order,
        "money": finding.money.as_ref().map(|money| json!({ "currency": money.currency, "minor": money.minor })),
        "at": finding.at,
        "what": finding.detail,
        "dashboard": finding.dashboard,
    })
}

pub(super) fn emit_reconciliation_metrics(
    snapshot: &Snapshot,
    put: &mut impl FnMut(&str, &[(&str, &str)], Option<i128>),
) {
    put(
        "state_not_saved",
        &[],
        Some(snapshot.storage.is_unsaved.into()),
    );
    if let Some(open) = &snapshot.set_aside {
        for (kind, count) in [
            ("abandoned", open.abandoned),
            ("unproven", open.unproven),
            ("processing", open.processing),
            ("offline", open.offline),
            ("acknowledged", open.acknowledged),
        ] {
            put("open_not_at_risk", &[("kind", kind)], Some(count.into()));
        }
    }
    for summary in &snapshot.live {
        let label = [("provider", summary.provider.as_str())];
        let is_known =
            summary.status == LiveReconciliationStatus::Compared || !summary.findings.is_empty();
        let open = summary.findings.len().try_into().ok();
        put("live_findings", &label, open.filter(|_| is_known));
        if let Some(window) = summary.compared {
            let age = time::age(
                summary.provider_queried_at().unwrap_or(window.to),
                snapshot.db_now,
            );
            let length = time::age(window.from, window.to);
            put("live_age_seconds", &label, Some(age.0.into()));
            put("live_window_seconds", &label, Some(length.0.into()));
        }
    }
    let reports = snapshot.reconciliation.value();
    let loaded = reports.filter(|all| !all.reports.is_empty());
    let open = loaded.and_then(|all| all.breaks.len().try_into().ok());
    put("settlement_mismatches", &[], open);
}
