//! Looks up the payments that may belong into a report, and admits those that do.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use guard::record_history::RecordWithHistory;
use monitor::incident::Risk;
use monitor::report::{
    AffectedPayment, AffectedPaymentOutcome, IncidentReport, ListedAs, RefundOwed, RefundedCharge,
};
use monitor::store_error::StoreError;
use payments::balance::{Balance, OwedRefund, PaymentState, State};
use payments::ids::{PaymentId, RecordId, SharedPayment};
use payments::names::PaymentDisplayInfo;
use payments::record::{Record, RecordStatus};
use payments::resume::ResumeKind;
use payments::time::Instant;

use crate::act::executor::LookupStorage;
use crate::act::session::{OperatorSession, RecordLookupResult, RecordProcessingError};
use crate::group::LookupJob;
use crate::lookup::{LookupPurpose, RecordWithLookup};

/// Why a payment may belong into the report. Of several reasons, the first that holds counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reason {
    /// An operator has worked on it, it raises an alarm, or it was left unpaid during the incident.
    Affected,
    /// It has had a finding or a cause. If it is still open, it is left to the snapshot, which knows the given period.
    Ended,
    /// It may have been charged twice and refunded before any check saw it.
    RefundedDouble,
    Acknowledged,
}

pub(super) struct Admission<'a> {
    session: &'a OperatorSession,
    /// The payments that are stuck or have a finding, whatever their time.
    alarming: HashSet<RecordId>,
    /// The step with which an operator has last resumed each payment.
    resumes: BTreeMap<RecordId, ResumeKind>,
    made_at: Instant,
    admitted: AdmittedPayments,
    /// The payments that were left out because they are not at risk and their charge is not final.
    pub not_final: BTreeSet<RecordId>,
}

impl<'a> Admission<'a> {
    pub fn new(
        session: &'a OperatorSession,
        alarming: HashSet<RecordId>,
        resumes: BTreeMap<RecordId, ResumeKind>,
        made_at: Instant,
    ) -> Self {
        Self {
            session,
            alarming,
            resumes,
            made_at,
            admitted: AdmittedPayments::default(),
            not_final: BTreeSet::new(),
        }
    }

    /// A late open payment that raises no alarm has been set aside by the comparison.
    pub fn risk_of(&self, record: &Record) -> Risk {
        let late = self.session.context.policy.stuck_after.before(self.made_at);
        let is_set_aside = record.status != RecordStatus::Done
            && !self.alarming.contains(&record.id)
            && record.created_at < late
            && !record.lease.is_live(self.made_at);
        if is_set_aside {
            Risk::SetAside
        } else {
            Risk::AtRisk
        }
    }

    /// Looks up those of these payments that the report lacks, all in one job.
    pub async fn add(
        &mut self,
        wanted: Vec<(RecordId, Reason)>,
        report: &mut IncidentReport,
    ) -> Result<(), StoreError> {
        let mut reasons: BTreeMap<RecordId, BTreeSet<Reason>> = BTreeMap::new();
        for (id, reason) in wanted {
            reasons.entry(id).or_default().insert(reason);
        }
        for known in &report.payments {
            reasons.remove(&known.record.id);
        }
        let mut ids: Vec<RecordId> = reasons.keys().cloned().collect();
        // A payment may have two names, of which the one with the stronger reason is kept.
        ids.sort_by_key(|id| reasons.get(id).and_then(BTreeSet::first));

        let mut job = LookupJob::new(self.session, LookupStorage::Memory, LookupPurpose::Plan);
        job.follows_new_links = true;
        job.may_be_settled = self
            .resumes
            .keys()
            .filter(|id| !self.alarming.contains(id))
            .cloned()
            .collect();
        job.queue(ids);
        while let Some(batch) = Box::pin(job.next_batch()).await {
            let mut read = Vec::new();
            for (id, looked_up) in batch {
                match looked_up {
                    Ok((before, answer)) => read.push((id, with_only_this_lookup(before, answer))),
                    Err(why) => note_unreadable(&id, why, report)?,
                }
            }
            let records: Vec<&Record> = read
                .iter()
                .map(|(_, history)| &history.detail.record)
                .collect();
            let names = self
                .session
                .store
                .customer_details_of_records(&records)
                .await?;
            for ((id, history), names) in read.into_iter().zip(names) {
                let balance = history.balance();
                let mut payment = self.judge(history, balance.as_ref(), names);
                payment.resumed_with = self.resumes.get(&id).copied();
                let reasons = reasons.remove(&id).unwrap_or_default();
                self.admit(payment, balance.as_ref(), &reasons, report);
            }
        }
        Ok(())
    }

    fn judge(
        &self,
        history: RecordWithHistory,
        balance: Option<&Balance>,
        names: PaymentDisplayInfo,
    ) -> AffectedPayment {
        let standing = history.standing(&self.session.context, history.at);
        let next = standing.as_ref().map(|standing| standing.next);
        let mut record = history.detail.record;
        if balance.is_some_and(Balance::is_refunded_charge_alone) {
            record.status = RecordStatus::Done;
        }
        AffectedPayment {
            outcome: AffectedPaymentOutcome::from_balance(&record, balance),
            state: balance.map_or(State::NotKnown, |balance| balance.state),
            next: next
                .zip(balance)
                .and_then(|(next, balance)| next.advice(balance)),
            is_to_be_ended: next.is_some_and(|next| {
                history
                    .detail
                    .mapping
                    .unattended
                    .setup_for_step(next)
                    .is_none()
            }),
            risk: self.risk_of(&record),
            record,
            standing,
            names,
            resumed_with: None,
            kept: balance.map_or_default(|balance| balance.kept.clone()),
            is_acknowledged: false,
            listed_as: ListedAs::Affected,
        }
    }

    fn admit(
        &mut self,
        mut payment: AffectedPayment,
        balance: Option<&Balance>,
        reasons: &BTreeSet<Reason>,
        report: &mut IncidentReport,
    ) {
        let id = payment.record.id.clone();
        let refunded = balance.map_or_default(|balance| refunds_made(&id, balance, report));
        let is_not_final = payment.risk == Risk::SetAside && is_not_final(&payment);
        let holds = |reason: &Reason| match reason {
            Reason::Affected => !is_not_final,
            Reason::Ended => {
                payment.record.status == RecordStatus::Done && !payment.keeps_incident_open()
            }
            Reason::RefundedDouble => !refunded.is_empty() || report.has_refunded_double(&payment),
            Reason::Acknowledged => true,
        };
        let Some(reason) = reasons.iter().copied().find(holds) else {
            self.not_final.extend(is_not_final.then_some(id));
            return;
        };
        if !self.admitted.insert(&payment.record) {
            return;
        }
        match (reason, balance) {
            (Reason::Affected, Some(balance)) => add_refunds_owed(&id, balance, report),
            (Reason::RefundedDouble, _) => payment.listed_as = ListedAs::RefundedDouble,
            (Reason::Acknowledged, _) => {
                (payment.is_acknowledged, payment.risk) = (true, Risk::SetAside);
            }
            (Reason::Affected | Reason::Ended, _) => {}
        }
        report.refunded.extend(refunded);
        report.payments.push(payment);
    }
}

/// Keeps one payment from being listed under two names.
#[derive(Default)]
struct AdmittedPayments {
    name_of_row: BTreeMap<PaymentId, RecordId>,
    with_record: BTreeSet<SharedPayment>,
}

impl AdmittedPayments {
    /// Returns whether the payment is new.
    fn insert(&mut self, record: &Record) -> bool {
        if let Some(row) = &record.payment
            && let Some(earlier) = self.name_of_row.insert(row.clone(), record.id.clone())
        {
            // A charge stays the same payment when its row arrives. Two other names may be those of two tenants.
            let is_charge_of_row = earlier.as_charge().is_some() || record.id.as_charge().is_some();
            if earlier == record.id || is_charge_of_row {
                return false;
            }
        }
        // Several idempotency records may have made one payment.
        record
            .shared_payment()
            .is_none_or(|payment| self.with_record.insert(payment))
    }
}

/// A charge that is still processing, such as a bank debit or a hold on a placed order, is no part of the incident.
fn is_not_final(payment: &AffectedPayment) -> bool {
    use AffectedPaymentOutcome::Open;
    payment.outcome == Open(PaymentState::NotKnown)
        || (payment.outcome == Open(PaymentState::Held) && payment.state == State::NotFinal)
}

/// Without an answer the record has no evidence, so that an older lookup is not mistaken for a current one.
fn with_only_this_lookup(
    mut before: RecordWithHistory,
    answer: RecordLookupResult,
) -> RecordWithHistory {
    let Ok((record, lookup)) = answer else {
        before.evidence.clear();
        return before;
    };
    let evidence = Ok(lookup);
    RecordWithLookup { record, evidence }.into_record()
}

/// A record that cannot be read keeps the report open, and spoils no other payment.
fn note_unreadable(
    id: &RecordId,
    why: RecordProcessingError,
    report: &mut IncidentReport,
) -> Result<(), StoreError> {
    match why {
        RecordProcessingError::Store(error) if !error.may_concern_one_row() => return Err(error),
        // A charge that cannot be read as an operation is listed by its finding.
        RecordProcessingError::NoRecord(_) if id.as_charge().is_some() => {}
        RecordProcessingError::NoRecord(_) => report.limits.push(format!(
            "Record {id} no longer exists, so it could not be read back."
        )),
        RecordProcessingError::Store(_)
        | RecordProcessingError::KeyTooLong
        | RecordProcessingError::Refused(_)
        | RecordProcessingError::LookUp(_) => {
            let problem = format!("{} is NOT KNOWN. {why}", id.abridged());
            if !report.problems.contains(&problem) {
                report.problems.push(problem);
            }
        }
    }
    Ok(())
}

/// Adds the refunds that a payment's purchase owes, unless another of its payments has added them.
fn add_refunds_owed(id: &RecordId, balance: &Balance, report: &mut IncidentReport) {
    let Some(keep) = balance.charge_to_keep() else {
        return;
    };
    for OwedRefund { charge, money } in balance.refunds_owed() {
        let charge = charge.id_for_refund();
        if report.refunds.iter().all(|known| known.charge != *charge) {
            report.refunds.push(RefundOwed {
                id: id.clone(),
                charge: charge.clone(),
                money,
                why: format!("{} already pays the order", keep.charge.id_for_refund()),
            });
        }
    }
}

/// Returns the refunded double charges of a payment's purchase that the report lacks.
fn refunds_made(id: &RecordId, balance: &Balance, report: &IncidentReport) -> Vec<RefundedCharge> {
    let mut refunded = Vec::new();
    for charge in balance.refunded_charges() {
        let mut known = report.refunded.iter();
        if balance.was_double(charge) && !known.any(|known| charge.is_known_by_id(&known.charge)) {
            refunded.push(RefundedCharge {
                id: id.clone(),
                charge: charge.id_for_refund().clone(),
                money: charge.captured(),
            });
        }
    }
    refunded
}
