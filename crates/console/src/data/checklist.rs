//! Gives each purchase of the incident the next step of this operator. What was done comes from the audit log, so every
//! console shows the same.

use super::ConsoleData;
use guard::action::{LoggedAction, RequestedAction};
use guard::payment_state::PaymentState;
use guard::server::DatabaseServerInfo;
use monitor::incident::{Incident, LineKey, NextSteps, PurchaseFindings, Subject};
use monitor::lookup_summary::PaymentLookupSummary;
use monitor::snapshot::Snapshot;
use payments::finding::FindingKind;
use payments::ids::RecordId;
use payments::next_step::NextStep;
use payments::record::Record;
use payments::resume::ResumeKind;

impl NextSteps for ConsoleData {
    fn newest_lookup(&self, record: &Record) -> Option<PaymentLookupSummary> {
        self.state_and_step(record)
    }

    /// Chooses the line for a payment's next step. A step that is taken for one payment at a time needs a person.
    fn line_of_open_payment(
        &self,
        record: &Record,
        known: Option<&PaymentLookupSummary>,
        subject: Subject,
    ) -> LineKey {
        let step = match known.map(|known| known.next) {
            _ if self.is_left_to_service(&record.id) => NextStep::Wait,
            Some(NextStep::Resume(_)) if !self.is_in_backlog(record) => NextStep::Wait,
            Some(step) if step.fits_bulk_plan() => step,
            _ if self.is_escalated(&record.id) => return LineKey::escalated(subject),
            Some(step) if known.is_some_and(|known| known.in_group.is_some()) => step,
            None | Some(NextStep::LookUp) if self.can_only_be_stated(record) => NextStep::State,
            None => NextStep::LookUp,
            Some(NextStep::Refund) => self.step_of_double_charge(&record.id),
            // Only the finding is known so far, and the lookup that names the step is on its way.
            Some(NextStep::LookUp) if subject == Subject::Payment(PaymentState::Refunded) => {
                NextStep::LookUp
            }
            Some(_) if self.is_leased_to_another(record) => NextStep::Wait,
            Some(NextStep::State) => NextStep::State,
            Some(_) if self.needs_manual_attention(record) => NextStep::Escalate,
            Some(_) => NextStep::Wait,
        };
        LineKey::open(step, subject)
    }

    fn line_of_findings(&self, findings: &PurchaseFindings) -> LineKey {
        let (first, subject, id) = (
            &findings.most_urgent,
            findings.subject(),
            &findings.row().id,
        );
        if findings
            .all()
            .any(|finding| self.was_escalated(&finding.operation()))
        {
            return LineKey::escalated(subject);
        }
        let is_resent = first.record.is_none() && self.records_rowless_charges();
        let known = self
            .snapshot()
            .and_then(|snapshot| snapshot.survey.as_ref()?.newest_result(id));
        // A lookup from before the refund is being repeated.
        let step = match known.filter(|known| known.state != PaymentState::ChargedTwice) {
            _ if first.kind == FindingKind::ChargedTwice => {
                self.step_of_double_charge(&first.operation())
            }
            _ if self.is_left_to_service(id) => NextStep::Wait,
            Some(known)
                if matches!(known.next, NextStep::Resume(_))
                    && !self.would_plan_reach(findings) =>
            {
                NextStep::Wait
            }
            Some(known) if known.next.fits_bulk_plan() || known.next == NextStep::Wait => {
                known.next
            }
            None if is_resent => NextStep::Resume(ResumeKind::Adopt),
            None if first.record.is_some()
                && first.kind.may_be_corrected()
                && self.allows_corrections() =>
            {
                NextStep::Correct(subject.correction())
            }
            Some(_) | None => NextStep::Escalate,
        };
        LineKey::open(step, subject)
    }
}

impl ConsoleData {
    /// A double charge that a sheet has left out needs a person, because the next sheet would leave it out too.
    fn step_of_double_charge(&self, id: &RecordId) -> NextStep {
        let is_left_out = self.weighed_for_sheets.contains(id)
            && !self.is_on_written_sheet(std::slice::from_ref(id));
        if is_left_out {
            NextStep::Escalate
        } else {
            NextStep::Refund
        }
    }

    pub fn checklist(&self) -> Incident {
        let shown = self.latest_poll.displayed_snapshot();
        shown.map_or_else(Incident::default, |shown| {
            shown
                .situation
                .incident(self.setup.context.policy.stuck_after, self)
        })
    }

    /// Whether a plan for all payments would look at this purchase now.
    fn would_plan_reach(&self, findings: &PurchaseFindings) -> bool {
        if let Some(record) = self.latest_poll.find_listed_record(&findings.row().id) {
            return self.is_in_backlog(record);
        }
        let is_rowless = findings.most_urgent.record.is_none();
        // A plan turns to the other findings only in search of corrections, which come after the stuck payments.
        is_rowless || (self.allows_corrections() && self.unresolved_records().is_empty())
    }

    /// Returns the findings of an operation that is in no list of open payments.
    pub(crate) fn findings_of_unlisted(&self, id: &RecordId) -> Option<&PurchaseFindings> {
        if self.latest_poll.find_listed_record(id).is_some() {
            return None;
        }
        self.latest_poll
            .displayed_snapshot()?
            .situation
            .findings()
            .of_operation(id)
    }

    /// Returns what a list shows for an operation of the incident.
    pub(crate) fn row_of(&self, id: &RecordId) -> Option<&Record> {
        self.latest_poll
            .find_listed_record(id)
            .or_else(|| Some(self.findings_of_unlisted(id)?.row()))
    }

    /// Whether the payment's provider has no adapter, while the rows can be written.
    pub(crate) fn can_only_be_stated(&self, record: &Record) -> bool {
        let can_resume =
            |server: &DatabaseServerInfo| !server.closed.contains_key(&RequestedAction::Resume);
        !self.setup.context.has_adapter_for(record)
            && self.server.as_ref().is_some_and(can_resume)
            && self.missing_setup(NextStep::State).is_none()
            && !self.is_leased_to_another(record)
    }

    /// Whether a worker or a colleague holds a payment's lease, so that every step would be refused.
    pub(crate) fn is_leased_to_another(&self, record: &Record) -> bool {
        let is_live = |snapshot: &Snapshot| record.lease.is_live(snapshot.db_now);
        self.snapshot().is_some_and(is_live)
            && record.lease.holder != Some(self.setup.context.operator_as_lease_holder())
    }

    /// Whether a payment was escalated. The list of escalations leaves out finished payments, so the newest entries of
    /// the audit log count too.
    fn was_escalated(&self, id: &RecordId) -> bool {
        let log = self.snapshot().and_then(|all| all.log.value());
        self.is_escalated(id)
            || log.into_iter().flatten().any(|entry| {
                LoggedAction::parse(&entry.action) == LoggedAction::Escalate
                    && entry.result.as_deref() == Some("done")
                    && entry.target.as_ref() == Some(id)
            })
    }
}
