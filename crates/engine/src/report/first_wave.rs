//! Adds the payments that are known to be affected: by an alarm, by an operator's work, or by a finding that has ended.

use std::collections::BTreeSet;

use guard::log::LogEntry;
use monitor::report::{GivenPeriod, IncidentReport, ListedAs};
use monitor::snapshot::Snapshot;
use monitor::store_error::StoreError;
use payments::ids::RecordId;
use payments::record::Record;
use payments::time::Instant;
use reconcile::rule::{LOOK_ALIKE_RULE_ID, RuleReport};

use super::actions;
use super::affected::{Admission, Reason};
use crate::act::session::OperatorSession;

pub(super) struct FirstWave<'a> {
    pub snapshot: &'a Snapshot,
    pub stuck: &'a [&'a Record],
    pub actions: &'a [LogEntry],
    /// The payments that have had a finding or a cause, and may be over.
    pub ended: Vec<RecordId>,
}

impl FirstWave<'_> {
    /// Returns the admission with which the second wave goes on.
    pub async fn add<'s>(
        self,
        session: &'s OperatorSession,
        report: &mut IncidentReport,
    ) -> Result<Admission<'s>, StoreError> {
        let alarming = self.alarming();
        let ids = alarming.iter().map(|(id, _)| id.clone()).collect();
        let mut admission =
            Admission::new(session, ids, actions::resumes(self.actions), report.made_at);

        let look_alikes = look_alikes(self.snapshot, report.given);
        let mut affected = actions::targets(self.actions, report);
        affected.extend(look_alikes.iter().cloned());
        for (id, at) in alarming {
            affected.extend(report.given.contains(at).then_some(id));
        }
        let affected = affected.into_iter().map(|id| (id, Reason::Affected));
        let ended = self.ended.into_iter().map(|id| (id, Reason::Ended));
        admission
            .add(affected.chain(ended).collect(), report)
            .await?;
        mark_look_alikes(self.snapshot, &look_alikes, report);
        Ok(admission)
    }

    /// Returns the payments that are stuck or have a finding, each with its time.
    fn alarming(&self) -> Vec<(RecordId, Instant)> {
        let stuck = self
            .stuck
            .iter()
            .map(|record| (record.id.clone(), record.created_at));
        let findings = self.snapshot.open_findings();
        stuck
            .chain(findings.map(|finding| (finding.operation(), finding.at)))
            .collect()
    }
}

fn look_alike_rule(snapshot: &Snapshot) -> Option<&RuleReport> {
    snapshot
        .rules
        .iter()
        .find(|report| report.rule.id == LOOK_ALIKE_RULE_ID)
}

/// Returns the payments that repeat one of the same payer. Their rows and charges agree, so they have no finding.
fn look_alikes(snapshot: &Snapshot, given: GivenPeriod) -> BTreeSet<RecordId> {
    let mut ids = BTreeSet::new();
    for violation in look_alike_rule(snapshot)
        .into_iter()
        .flat_map(RuleReport::violations)
    {
        if let Some((scope, key)) = violation.scope.clone().zip(violation.key.clone())
            && violation.at.is_none_or(|at| given.contains(at))
        {
            ids.insert(RecordId { scope, key });
        }
    }
    ids
}

fn mark_look_alikes(snapshot: &Snapshot, ids: &BTreeSet<RecordId>, report: &mut IncidentReport) {
    for payment in &mut report.payments {
        if ids.contains(&payment.record.id) && !payment.keeps_incident_open() {
            payment.listed_as = ListedAs::LookAlike;
            payment.next = look_alike_rule(snapshot).map(|report| report.rule.next.clone());
        }
    }
}
