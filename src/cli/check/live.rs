//! The output of `check` about live reconciliation, and about open payments that put no money at
//! risk.

use serde_json::{Value, json};

use super::sums;
use monitor::snapshot::Snapshot;
use payments::live::{Finding, SetAside, Status, Summary};
use payments::time::{self, Instant};

/// The most findings that one JSON object lists for a provider.
pub const MOST_FINDINGS: usize = 200;

pub(super) const NO_PROVIDER: &str = "No provider is configured, so no charges were compared";

/// These metrics follow the others, each without `unstuck_` before its name.
pub(super) const METRICS: [(&str, &str); 5] = [
    (
        "open_not_at_risk",
        "The number of overdue open payments that raise no alarm, because they are abandoned \
         or declined, processing at the provider, or paid offline.",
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

/// Sentences without their full stops.
pub(super) fn sentences(snapshot: &Snapshot) -> impl Iterator<Item = String> {
    let compared = snapshot.live.iter();
    let compared = compared.filter_map(|summary| summary.sentence(snapshot.db_now));
    compared.chain(snapshot.set_aside.as_ref().and_then(SetAside::sentence))
}

/// Describes the comparisons that were cut short, unless the worst alarm does. That alarm may be
/// about payments which a complete comparison would show as abandoned.
pub(super) fn unfinished(snapshot: &Snapshot, worst: &str) -> Vec<String> {
    let all = snapshot
        .live
        .iter()
        .filter_map(|one| one.progress(snapshot.db_now));
    all.filter(|progress| !worst.contains(progress))
        .map(|progress| format!("The {progress}"))
        .collect()
}

pub(super) fn set_aside_json(open: &SetAside) -> Value {
    json!({
        "abandoned": open.abandoned,
        "abandoned_money": sums(&open.abandoned_money),
        "processing": open.processing,
        "offline": open.offline,
    })
}

pub(super) fn as_json(snapshot: &Snapshot) -> Value {
    let one = |summary| summary_json(summary, snapshot.db_now, MOST_FINDINGS);
    snapshot.live.iter().map(one).collect()
}

/// One provider's comparison, with its `most` oldest findings.
pub(in crate::cli) fn summary_json(summary: &Summary, now: Instant, most: usize) -> Value {
    let why = match &summary.status {
        Status::Partial { why } | Status::NotKnown { why } => Some(why),
        Status::NotStarted | Status::CatchingUp | Status::Compared => None,
    };
    let findings = summary.findings.iter().take(most);
    json!({
        "provider": summary.provider,
        "status": <&str>::from(&summary.status),
        "why": why,
        "calibration": summary.calibration,
        "from": summary.compared.map(|window| window.from),
        "to": summary.compared.map(|window| window.to),
        "age_s": summary.asked_at().map(|at| time::age(at, now)),
        "not_covered": summary.not_covered.iter().map(<&str>::from).collect::<Value>(),
        "open": summary.findings.len(),
        "acknowledged": summary.acknowledged,
        "findings": findings.map(finding_json).collect::<Value>(),
    })
}

fn finding_json(finding: &Finding) -> Value {
    json!({
        "kind": finding.kind,
        "rule": finding.kind.rule(),
        "charge": finding.charge,
        "payment": finding.payment,
        "order": finding.order,
        "money": finding.money.as_ref().map(|money| json!({ "currency": money.currency, "minor": money.minor })),
        "at": finding.at,
        "what": finding.detail,
        "dashboard": finding.dashboard,
    })
}

pub(super) fn samples(
    snapshot: &Snapshot,
    put: &mut impl FnMut(&str, &[(&str, &str)], Option<i128>),
) {
    if let Some(open) = &snapshot.set_aside {
        for (kind, count) in [
            ("abandoned", open.abandoned),
            ("processing", open.processing),
            ("offline", open.offline),
        ] {
            put("open_not_at_risk", &[("kind", kind)], Some(count.into()));
        }
    }
    for summary in &snapshot.live {
        let label = [("provider", summary.provider.as_str())];
        let is_known = summary.status == Status::Compared || !summary.findings.is_empty();
        let open = summary.findings.len().try_into().ok();
        put("live_findings", &label, open.filter(|_| is_known));
        if let Some(window) = summary.compared {
            let age = time::age(summary.asked_at().unwrap_or(window.to), snapshot.db_now);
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
