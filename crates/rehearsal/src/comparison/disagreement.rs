//! Groups the findings of a sample by what they have in common, and tells an incident from a wrong mapping.
//!
//! An incident has a beginning. A wrong mapping raises alarms about payments of every age.
//!
//! Charges without a row whose ids are in an unmapped table are always doubtful. Any other group is doubtful if it has
//! over a fifth of the paid charges without its worst day, and either reaches into the oldest quarter of the sample or
//! belongs to a status whose rows were all charged.

use std::collections::BTreeSet;

use serde::Serialize;

use super::{JudgedSample, SampledFinding, StatusLine, Tie};
use payments::finding::FindingKind;
use payments::ids::ProviderRef;
use payments::record::PaymentRowState;
use payments::time::{Instant, Seconds};
use payments::undecided::UndecidedPart;

const DAY: Seconds = Seconds(86_400);

/// Fewer findings than this, apart from those of their worst day, are no pattern.
const MIN_LASTING_FINDINGS: usize = 4;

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
    /// It would raise an alarm, and is more likely a fault of the mapping.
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
}

impl Cause {
    /// The part of the mapping that would explain the findings by being wrong.
    pub fn part(&self) -> Option<UndecidedPart> {
        match self {
            Self::Status { .. } => Some(UndecidedPart::Status),
            Self::OtherTable { .. } | Self::NoRow => Some(UndecidedPart::Table),
            Self::Finding { kind } => UndecidedPart::behind(*kind),
        }
    }

    /// Whether a wrong table of refunds would explain the findings. A mapping needs none, so it is never undecided.
    pub fn is_about_refunds(&self) -> bool {
        let kind = FindingKind::NotRefunded;
        *self == Self::Finding { kind }
    }
}

struct Group {
    cause: Cause,
    is_undecided: bool,
    times: Vec<Instant>,
}

pub(super) fn group(sample: &JudgedSample, statuses: &[StatusLine]) -> Vec<Disagreement> {
    let rivals = rival_tables(sample);
    let mut groups: Vec<Group> = Vec::new();
    for finding in &sample.findings {
        let cause = cause_of(finding, sample, &rivals);
        let is_undecided = finding.kind == FindingKind::Undecided;
        let mut known = groups.iter_mut();
        match known.find(|group| group.cause == cause && group.is_undecided == is_undecided) {
            Some(group) => group.times.push(finding.at),
            None => groups.push(Group {
                cause,
                is_undecided,
                times: vec![finding.at],
            }),
        }
    }
    let mut history: Vec<Instant> = sample
        .paid_charges()
        .filter_map(|sampled| sampled.charge.made_at())
        .collect();
    history.sort_unstable();
    let mut all: Vec<Disagreement> = groups
        .into_iter()
        .filter_map(|group| group.judge(&history, statuses))
        .collect();
    all.sort_by_key(|group| std::cmp::Reverse(group.count));
    all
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

impl Group {
    /// `history` has the times of all paid charges, in order.
    fn judge(mut self, history: &[Instant], statuses: &[StatusLine]) -> Option<Disagreement> {
        self.times.sort_unstable();
        let standing = if self.is_undecided {
            Standing::Undecided
        } else if self.is_doubtful(history, statuses) {
            Standing::Doubtful
        } else {
            Standing::Alarm
        };
        Some(Disagreement {
            standing,
            count: self.times.len(),
            from: *self.times.first()?,
            to: *self.times.last()?,
            cause: self.cause,
        })
    }

    fn is_doubtful(&self, history: &[Instant], statuses: &[StatusLine]) -> bool {
        if matches!(self.cause, Cause::OtherTable { .. }) {
            return true;
        }
        let may_be_mapping = self.cause.part().is_some() || self.cause.is_about_refunds();
        if !may_be_mapping || !self.is_lasting(history) {
            return false;
        }
        // A paid status that rows leave after some days, such as one for money in transit, has no old rows.
        if let Cause::Status { status, counts_as } = &self.cause
            && statuses.iter().any(|line| {
                line.status == *status && line.counts_as == *counts_as && line.were_all_charged()
            })
        {
            return true;
        }
        let end_of_oldest_quarter = history.get(history.len() / 4);
        self.times.first() <= end_of_oldest_quarter
    }

    /// Whether the group has over a fifth of the charges, even without its worst day. That day may be an incident.
    fn is_lasting(&self, history: &[Instant]) -> bool {
        let outside = |times: &[Instant], start: Instant| {
            let day = start..=DAY.after(start);
            times.iter().filter(|at| !day.contains(at)).count()
        };
        let starts = self.times.iter().copied();
        let Some(worst) = starts.min_by_key(|start| outside(&self.times, *start)) else {
            return false;
        };
        let findings = outside(&self.times, worst);
        findings >= MIN_LASTING_FINDINGS && findings * 5 > outside(history, worst)
    }
}
