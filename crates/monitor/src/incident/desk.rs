//! The list as an operator works through it. What has been begun comes from the audit log, so every console shows the same.

use std::collections::{BTreeMap, BTreeSet};

use super::{Entry, Incident, Payment, PurchaseFindings, Queue, Risk, Sources, Weight};
use crate::backlog::has_unknown_outcome;
use crate::situation::SnapshotWithAlarms;
use crate::snapshot::Snapshot;
use guard::action::{LoggedAction, RequestedAction};
use guard::approval::ApprovalState;
use guard::record_history::RecordWithHistory;
use guard::server::DatabaseServerInfo;
use guard::standing::Standing;
use payments::balance::PaymentState;
use payments::finding::FindingKind;
use payments::ids::RecordId;
use payments::next_step::NextStep;
use payments::policy::OperatorContext;
use payments::record::Record;
use payments::resume::ResumeKind;

/// What one operator has before them.
#[derive(Debug, Clone, Copy)]
pub struct Desk<'a> {
    pub situation: &'a SnapshotWithAlarms,
    pub context: &'a OperatorContext,
    pub server: Option<&'a DatabaseServerInfo>,
    /// The payments that the operator has opened or looked up.
    pub read: &'a BTreeMap<RecordId, RecordWithHistory>,
    /// The payments on the refund sheets that this operator has written.
    pub on_sheets: &'a BTreeSet<RecordId>,
    /// The double charges for which this operator has written a sheet, whether or not they are on it.
    pub weighed_for_sheets: &'a BTreeSet<RecordId>,
}

impl<'a> Desk<'a> {
    fn snapshot(self) -> &'a Snapshot {
        self.situation.snapshot()
    }

    fn stuck(self) -> Vec<&'a Record> {
        self.situation
            .unresolved_records(self.context.policy.stuck_after)
    }

    pub fn incident(self) -> Incident {
        let stuck = self.stuck();
        let counted = self.snapshot().at_risk.as_ref().and_then(|all| all.count);
        let counted = counted.and_then(|count| usize::try_from(count.lower_bound()).ok());
        let mut unlisted = counted.unwrap_or(0).saturating_sub(stuck.len());

        let set_aside = self.situation.listed_payments_not_at_risk();
        let payment = |risk| {
            move |record| Payment {
                record,
                risk,
                standing: self.standing(record),
            }
        };
        let payments: Vec<Payment<'_>> = (stuck.into_iter().map(payment(Risk::AtRisk)))
            .chain(set_aside.into_iter().map(payment(Risk::SetAside)))
            .collect();
        let findings = self.situation.findings();
        let order_model = self.snapshot().order_model;
        let mut entries = Sources {
            payments: &payments,
            findings,
            order_model,
        }
        .entries();

        for (position, entry) in entries.iter_mut().enumerate() {
            match (payments.get(position), findings.of_operation(&entry.id)) {
                _ if entry.queue == Queue::Idle => {}
                // While the lists are cut off, such a finding is most likely one of the payments that do not fit.
                (None, Some(own)) if unlisted > 0 && own.has_unrecorded_row() => {
                    entry.queue = Queue::Later;
                    unlisted -= 1;
                }
                (None | Some(Payment { standing: None, .. }), Some(own)) => {
                    (entry.queue, entry.step) = self.work_on_findings(own);
                }
                (Some(payment), _) => (entry.queue, entry.step) = self.work_on_payment(payment),
                (None, None) => {}
            }
        }
        count_charges_of_unlisted_once(&mut entries, unlisted);
        Incident::new(entries, unlisted)
    }

    /// Judges a payment by its newest lookup, whether the background or the operator made it, or else by its finding.
    pub fn standing(self, record: &Record) -> Option<Standing> {
        let snapshot = self.snapshot();
        let background = snapshot
            .survey
            .as_ref()
            .and_then(|survey| survey.of_record(record));
        let read = self
            .read
            .get(&record.id)
            .filter(|history| history.detail.record.version == record.version)
            // A page reads its record without searching for the payer's other purchases, as the background does.
            .filter(|history| background.is_none() || !history.awaits_search_for_other_purchases());
        let own = read.and_then(|history| history.standing(self.context, snapshot.db_now));
        match (background, own) {
            // A stored lookup that has become too old names no step. The background's step holds if both saw the same.
            (Some(background), Some(own))
                if own.at >= background.at
                    && (own.next != NextStep::LookUp || own.state != background.state) =>
            {
                Some(own)
            }
            (Some(background), _) => Some(background.clone()),
            (None, own) => own.or_else(|| self.situation.findings().standing_of(record)),
        }
    }

    /// A step that is taken for one payment at a time needs a person.
    fn work_on_payment(self, payment: &Payment<'_>) -> (Queue, NextStep) {
        let (record, standing) = (payment.record, payment.standing.as_ref());
        let next = standing.map_or(NextStep::LookUp, |standing| standing.next);
        let state = standing.map(|standing| standing.state);
        let step = match next {
            _ if self.is_left_to_service(&record.id) => NextStep::Wait,
            NextStep::Resume(_) if !self.is_in_backlog(record) => NextStep::Wait,
            _ if next.fits_bulk_plan() => next,
            _ if self.is_escalated(&record.id) => return (Queue::Escalated, NextStep::Wait),
            _ if standing.is_some_and(|standing| standing.in_group.is_some()) => next,
            NextStep::LookUp if self.can_only_be_stated(record) => NextStep::State,
            // The lookup that names the step is on its way.
            NextStep::LookUp if matches!(state, None | Some(PaymentState::Refunded)) => next,
            NextStep::Refund => self.step_of_double_charge(&record.id),
            _ if self.is_leased_to_another(record) => NextStep::Wait,
            NextStep::State => next,
            _ if self.awaits_approver(&record.id) => NextStep::Wait,
            // Proving that there is no charge takes a second lookup, which only a person can store.
            NextStep::Wait if state != Some(PaymentState::NoCharge) => next,
            NextStep::Resume(_)
            | NextStep::Correct(_)
            | NextStep::Escalate
            | NextStep::LookUp
            | NextStep::Wait
            | NextStep::Nothing => NextStep::Escalate,
        };
        (Queue::Open, step)
    }

    pub fn work_on_findings(self, findings: &PurchaseFindings) -> (Queue, NextStep) {
        if findings
            .all()
            .any(|one| self.was_escalated(&one.operation()))
        {
            return (Queue::Escalated, NextStep::Wait);
        }
        let (first, id) = (&findings.most_urgent, &findings.row().id);
        // A lookup from before the refund is being repeated.
        let standing = self
            .snapshot()
            .survey
            .as_ref()
            .and_then(|survey| survey.newest(id));
        let standing = standing.filter(|standing| standing.state != PaymentState::ChargedTwice);
        let records_rowless = self
            .server
            .is_some_and(DatabaseServerInfo::records_rowless_charges);
        let step = match standing.map(|standing| standing.next) {
            _ if first.kind == FindingKind::ChargedTwice => self.step_of_double_charge(id),
            _ if self.is_left_to_service(id) => NextStep::Wait,
            Some(NextStep::Resume(_)) if !self.would_plan_reach(findings) => NextStep::Wait,
            Some(next) if next.fits_bulk_plan() || next == NextStep::Wait => next,
            None if first.record.is_none() && records_rowless => {
                NextStep::Resume(ResumeKind::Adopt)
            }
            None if first.record.is_some()
                && first.kind.may_be_corrected()
                && self.allows_corrections() =>
            {
                NextStep::Correct(findings.subject().correction())
            }
            Some(_) | None => NextStep::Escalate,
        };
        (Queue::Open, step)
    }

    /// A double charge that a sheet has left out needs a person, because the next sheet would leave it out too.
    fn step_of_double_charge(self, id: &RecordId) -> NextStep {
        if self.weighed_for_sheets.contains(id) && !self.is_on_written_sheet(id) {
            return NextStep::Escalate;
        }
        NextStep::Refund
    }

    /// Whether the payment is on a refund sheet that this operator or a colleague has written.
    pub fn is_on_written_sheet(self, id: &RecordId) -> bool {
        let snapshot = self.snapshot();
        let mut documents = snapshot.details.work.documents(snapshot.db_now);
        self.on_sheets.contains(id) || documents.any(|logged| logged.document.lists_refund_of(id))
    }

    fn allows_corrections(self) -> bool {
        self.server.is_some_and(|server| server.allows_corrections)
    }

    /// Whether a plan for all payments would look at this open one now. Until then the service may finish it by itself.
    fn is_in_backlog(self, record: &Record) -> bool {
        let snapshot = self.snapshot();
        let mut stuck = snapshot.stuck.value().into_iter().flatten();
        has_unknown_outcome(record, self.context.policy.stuck_after, snapshot.db_now)
            || stuck.any(|other| other.id == record.id)
    }

    fn would_plan_reach(self, findings: &PurchaseFindings) -> bool {
        if let Some(record) = self.situation.find_record(&findings.row().id) {
            return self.is_in_backlog(record);
        }
        // A plan turns to findings with a row only in search of corrections, which come after the stuck payments.
        findings.most_urgent.record.is_none()
            || (self.allows_corrections() && self.stuck().is_empty())
    }

    /// Whether the payment's provider has no adapter, while the rows can be written.
    pub fn can_only_be_stated(self, record: &Record) -> bool {
        let can_write = |server: &DatabaseServerInfo| {
            !server.closed.contains_key(&RequestedAction::Resume)
                && server.unattended.setup_for_step(NextStep::State).is_none()
        };
        !self.context.has_adapter_for(record)
            && self.server.is_some_and(can_write)
            && !self.is_leased_to_another(record)
    }

    /// Whether a worker or a colleague holds a payment's lease, so that every step would be refused.
    pub fn is_leased_to_another(self, record: &Record) -> bool {
        record.lease.is_live(self.snapshot().db_now)
            && record.lease.holder != Some(self.context.operator_as_lease_holder())
    }

    /// Whether a stored decision or retry request waits for the team's service, and no lookup speaks against it.
    pub fn is_left_to_service(self, id: &RecordId) -> bool {
        let mut requests = self.snapshot().resumes.value().into_iter().flatten();
        let Some(request) = requests.find(|request| request.id == *id && request.state.is_open())
        else {
            return false;
        };
        let read = || self.read.get(id).map(|history| &history.detail.record);
        let record = self.situation.find_record(id).or_else(read);
        let standing = record.and_then(|record| self.standing(record));
        standing.is_none_or(|standing| !request.is_contradicted_by(standing.next))
    }

    pub fn awaits_approver(self, id: &RecordId) -> bool {
        let mut requests = self.snapshot().approvals.value().into_iter().flatten();
        requests.any(|request| request.id == *id && request.state == ApprovalState::Waiting)
    }

    pub fn is_escalated(self, id: &RecordId) -> bool {
        let mut escalated = self.snapshot().escalated.value().into_iter().flatten();
        escalated.any(|record| record.id == *id)
    }

    /// The list of escalations leaves out finished payments, so the newest entries of the audit log count too.
    fn was_escalated(self, id: &RecordId) -> bool {
        let mut log = self.snapshot().log.value().into_iter().flatten();
        self.is_escalated(id)
            || log.any(|entry| {
                LoggedAction::parse(&entry.action) == LoggedAction::Escalate
                    && entry.result.as_deref() == Some("done")
                    && entry.target.as_ref() == Some(id)
            })
    }
}

/// Each payment that does not fit into the lists may have made one of the charges that no listed payment is paired with.
pub(super) fn count_charges_of_unlisted_once(entries: &mut [Entry], unlisted: usize) {
    let paired = entries
        .iter()
        .filter(|entry| entry.weight == Weight::PossibleRepeat)
        .count();
    let charges = entries
        .iter_mut()
        .filter(|entry| entry.is_charge_without_ids());
    for entry in charges.skip(paired).take(unlisted) {
        entry.weight = Weight::PossibleRepeat;
    }
}
