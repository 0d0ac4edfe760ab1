//! Groups the findings of a sample by what they have in common, and tells an incident from a wrong mapping.
//!
//! An incident has a beginning, so a right mapping explains the history before it. The history is what is older than a
//! day, or in a new shop the oldest quarter of its charges.

use std::collections::BTreeSet;

use serde::Serialize;

use super::{JudgedSample, SampledFinding, Tie};
use payments::finding::FindingKind;
use payments::ids::ProviderRef;
use payments::record::PaymentRowState;
use payments::time::{Instant, Seconds};

const DAY: Seconds = Seconds(86_400);

/// A row may be this much older than the charges of its own time.
const TIME_TO_PAY: Seconds = Seconds(300);

/// What the findings of a group have in common.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "cause", rename_all = "snake_case")]
pub enum Cause {
    /// The state that the rows' status counts as contradicts their charges.
    Status {
        status: Option<String>,
        counts_as: PaymentRowState,
    },
    /// The charges have no row, and this table outside the mapping holds them.
    OtherTable {
        table: String,
    },
    NoRow,
    /// The findings are of one kind that no status or table explains.
    Finding {
        kind: FindingKind,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Standing {
    Alarm,
    /// It reaches into the history, so it may be a fault of the mapping.
    Doubtful,
    /// It rests on a part that the mapping calls undecided, so it is NOT KNOWN.
    Undecided,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Disagreement {
    #[serde(flatten)]
    pub cause: Cause,
    pub standing: Standing,
    pub count: usize,
    pub from: Instant,
    pub to: Instant,
    /// The payments of the history that it concerns, or their charges where they have no row.
    #[serde(skip)]
    pub in_history: Vec<String>,
}

/// `times` are those of the sampled charges or rows, in order.
pub(super) fn end_of_history(times: &[Instant], now: Instant) -> Instant {
    let yesterday = DAY.before(now);
    let is_new_shop = times.first().is_some_and(|first| *first >= yesterday);
    match times.get(times.len() / 4) {
        Some(quarter) if is_new_shop => TIME_TO_PAY.before(*quarter),
        Some(_) | None => yesterday,
    }
}

/// Returns the largest group first.
pub(super) fn group(sample: &JudgedSample, history_ends: Instant) -> Vec<Disagreement> {
    let rivals = rival_tables(sample);
    let mut groups: Vec<Disagreement> = Vec::new();
    for finding in &sample.findings {
        let cause = cause_of(finding, sample, &rivals);
        if groups.iter().all(|group| group.cause != cause) {
            groups.push(Disagreement {
                cause: cause.clone(),
                standing: Standing::Alarm,
                count: 0,
                from: finding.at,
                to: finding.at,
                in_history: Vec::new(),
            });
        }
        if let Some(group) = groups.iter_mut().find(|group| group.cause == cause) {
            group.add(finding, is_in_history(finding, sample, history_ends));
        }
    }
    groups.sort_by_key(|group| std::cmp::Reverse(group.count));
    groups
}

impl Disagreement {
    fn add(&mut self, finding: &SampledFinding, is_in_history: bool) {
        self.count += 1;
        self.from = self.from.min(finding.at);
        self.to = self.to.max(finding.at);
        if is_in_history {
            let payment = finding.payment.as_ref().map(ToString::to_string);
            self.in_history
                .push(payment.unwrap_or_else(|| finding.charge.to_string()));
        }
        if finding.kind == FindingKind::Undecided {
            self.standing = Standing::Undecided;
        } else if is_in_history && self.standing == Standing::Alarm {
            self.standing = Standing::Doubtful;
        }
    }
}

fn is_in_history(finding: &SampledFinding, sample: &JudgedSample, ends: Instant) -> bool {
    // These are states at the provider, which contradict no row.
    if matches!(
        finding.kind,
        FindingKind::Disputed | FindingKind::HoldExpiring
    ) {
        return false;
    }
    if finding.at < ends {
        return true;
    }
    // A further charge also contradicts the order's earlier payments.
    let is_further = matches!(
        finding.kind,
        FindingKind::ChargedTwice | FindingKind::SeveralCharges
    );
    let row = finding.payment.as_ref().and_then(|id| sample.rows.get(id));
    let Some(order) = row.and_then(|row| row.order.as_ref()) else {
        return false;
    };
    is_further
        && sample.rows.values().any(|other| {
            other.order.as_ref() == Some(order)
                && other.state == PaymentRowState::Paid
                && other.created_at < ends
        })
}

/// Returns the tables outside the mapping most of whose charges have no row. A log holds the recorded ones too.
fn rival_tables(sample: &JudgedSample) -> Vec<(&String, &BTreeSet<ProviderRef>)> {
    let rowless: BTreeSet<&ProviderRef> = sample
        .charges
        .iter()
        .filter(|sampled| sampled.tie == Tie::None)
        .map(|sampled| &sampled.charge.provider_ref)
        .collect();
    let tables = sample.other_tables.iter();
    tables
        .filter(|(_, held)| held.iter().filter(|id| rowless.contains(id)).count() * 2 > held.len())
        .collect()
}

fn cause_of(
    finding: &SampledFinding,
    sample: &JudgedSample,
    rivals: &[(&String, &BTreeSet<ProviderRef>)],
) -> Cause {
    let kind = finding.kind;
    let is_unrecorded = matches!(kind, FindingKind::NotRecorded | FindingKind::Undecided);
    if is_unrecorded && finding.payment.is_none() {
        let mut rivals = rivals.iter();
        return match rivals.find(|(_, held)| held.contains(&finding.charge)) {
            Some((table, _)) => Cause::OtherTable {
                table: (*table).clone(),
            },
            None => Cause::NoRow,
        };
    }
    let Some(row) = finding.payment.as_ref().and_then(|id| sample.rows.get(id)) else {
        return Cause::Finding { kind };
    };
    let contradicts_state = match row.state {
        PaymentRowState::Paid => kind == FindingKind::NotCharged,
        PaymentRowState::Refunded => kind == FindingKind::NotRefunded,
        PaymentRowState::Unfinished | PaymentRowState::Failed => kind == FindingKind::NotRecorded,
        PaymentRowState::Unrecognised => is_unrecorded,
    };
    if !contradicts_state {
        return Cause::Finding { kind };
    }
    Cause::Status {
        status: row.status.clone(),
        counts_as: row.state,
    }
}
