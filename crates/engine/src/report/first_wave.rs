//! Adds the payments that are known to be affected: by an alarm, by an operator's work, or by a finding that has ended.

use std::collections::{BTreeMap, HashSet};

use guard::log::LogEntry;
use monitor::report::{AffectedPaymentOutcome, GivenPeriod, IncidentReport, ListedAs};
use monitor::snapshot::Snapshot;
use monitor::store_error::StoreError;
use payments::ids::RecordId;
use payments::record::Record;
use payments::time::Instant;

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

        let suspects = suspects(self.snapshot, report.given);
        let mut affected = actions::targets(self.actions, report);
        affected.extend(suspects.keys().cloned());
        for (id, at) in alarming {
            affected.extend(report.given.contains(at).then_some(id));
        }
        let affected = affected.into_iter().map(|id| (id, Reason::Affected));
        let ended = self.ended.into_iter().map(|id| (id, Reason::Ended));
        admission
            .add(affected.chain(ended).collect(), report)
            .await?;
        mark_suspects(&suspects, report);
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

/// A payment that no finding is about, and that a rule has found.
struct Suspect<'s> {
    listed_as: ListedAs,
    /// What the rule says to do.
    next: &'s str,
}

/// Returns the payments that repeat one of the same payer, and those of an order that the rows show as paid twice.
fn suspects(snapshot: &Snapshot, given: GivenPeriod) -> BTreeMap<RecordId, Suspect<'_>> {
    let with_finding: HashSet<_> = snapshot
        .open_findings()
        .filter_map(|finding| finding.order.as_ref())
        .collect();
    let mut suspects = BTreeMap::new();
    for report in &snapshot.rules {
        let Some(listed_as) = ListedAs::for_rule(&report.rule.id) else {
            continue;
        };
        for violation in report.violations() {
            let has_finding = listed_as == ListedAs::PaidTwice
                && violation
                    .order
                    .as_ref()
                    .is_some_and(|order| with_finding.contains(order));
            if let Some((scope, key)) = violation.scope.clone().zip(violation.key.clone())
                && violation.at.is_none_or(|at| given.contains(at))
                && !has_finding
            {
                suspects.insert(
                    RecordId { scope, key },
                    Suspect {
                        listed_as,
                        next: &report.rule.next,
                    },
                );
            }
        }
    }
    suspects
}

fn mark_suspects(suspects: &BTreeMap<RecordId, Suspect<'_>>, report: &mut IncidentReport) {
    for payment in report
        .payments
        .iter_mut()
        .filter(|one| !one.keeps_incident_open())
    {
        let Some(suspect) = suspects.get(&payment.record.id) else {
            continue;
        };
        // Where the provider has answered, the balance says how often the order was paid.
        if suspect.listed_as == ListedAs::LookAlike
            || payment.outcome == AffectedPaymentOutcome::Unconfirmed
        {
            payment.listed_as = suspect.listed_as;
            payment.next = Some(suspect.next.to_owned());
        }
    }
}
