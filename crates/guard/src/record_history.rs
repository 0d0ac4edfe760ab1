//! One record with everything that is known about it, read in one transaction.

use serde::{Deserialize, Serialize};

use super::approval::request::{ApprovalRequest, ApprovalState, ResumeRequest};
use payments::answer::DatabaseQueryOutcome;
use payments::balance::Balance;
use payments::evidence::reported::{ReportedChargeChange, apply_webhook_and_settlement_changes};
use payments::evidence::{AbsenceCertainty, CheckedStatement, Evidence, LookupOutcome, Statement};
use payments::ids::{EvidenceId, PaymentId};
use payments::payment::PaymentStatus;
use payments::policy::OperatorContext;
use payments::record::{OrderRowState, OrderStatusCategory, RecordDetail};
use payments::terms::OrderPaymentModel;
use payments::time::Instant;
use payments::timeline::TimelineEntry;

/// An idempotency record with its provider lookups and history, all read in one transaction. Plans are made from this
/// data and checked against it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordWithHistory {
    pub detail: RecordDetail,
    /// The provider lookups of the idempotency record, newest first.
    pub evidence: Vec<Evidence>,
    /// All known events of the payment record, in time order.
    pub timeline: DatabaseQueryOutcome<Vec<TimelineEntry>>,
    /// The approval requests for changes to this record, newest first.
    pub approvals: Vec<ApprovalRequest>,
    /// The record's retry requests and resume decisions, newest first.
    pub resumes: Vec<ResumeRequest>,
    /// The environment name that is stored in the database, or `None` if schema `unstuck` is not installed.
    pub environment: Option<String>,
    /// The database's time at which this record was read.
    pub at: Instant,
}

/// The id given to a provider lookup that is not stored. A plan's hash does not cover this id, and no row has it.
pub const UNSTORED_LOOK_UP_ID: EvidenceId = EvidenceId(i64::MAX);

impl RecordWithHistory {
    /// Lets a lookup that was just made count, unless it has been stored and read back with the record.
    pub fn add_unstored_lookup(&mut self, lookup: Evidence) {
        if lookup.id.is_none() {
            let id = Some(UNSTORED_LOOK_UP_ID);
            self.evidence.insert(0, Evidence { id, ..lookup });
        }
    }

    /// Whether our database has the payment as failed, while the provider has shown neither a decline nor that there is
    /// no charge.
    pub fn is_failed_without_proof(&self) -> bool {
        if self.detail.record.payment_status != Some(PaymentStatus::Failed) {
            return false;
        }
        match self.newest_provider_look_up().map(|lookup| &lookup.outcome) {
            Some(LookupOutcome::Found { .. }) => false,
            Some(LookupOutcome::NotFound { absence, .. }) => {
                *absence != AbsenceCertainty::Consistent
            }
            Some(LookupOutcome::Unreachable { .. }) | None => true,
        }
    }

    /// Returns the changes to the record's charges that events and settlement reports show.
    pub fn reported_charge_changes(&self) -> Vec<ReportedChargeChange> {
        self.timeline
            .value()
            .map(Vec::as_slice)
            .map_or_default(ReportedChargeChange::from_payment_timeline)
    }

    /// Returns the newest provider lookup, ordered by start time and then by row id.
    pub fn newest_provider_look_up(&self) -> Option<&Evidence> {
        Evidence::newest(&self.evidence)
    }

    /// Returns the statement that the newest lookup carries.
    pub fn checked_statement(&self) -> Option<&CheckedStatement> {
        self.newest_provider_look_up()?.statement()
    }

    /// Returns the statement for which this operator has asked for approval, while that request can still be used.
    pub fn requested_statement(&self, context: &OperatorContext) -> Option<&Statement> {
        self.approvals
            .iter()
            .filter(|request| request.is_from_current_operator(context))
            .filter(|request| {
                matches!(
                    request.state,
                    ApprovalState::Waiting | ApprovalState::Approved
                )
            })
            .find_map(ApprovalRequest::statement)
    }

    /// Judges the record's purchase by the newest lookup, and by the events and reports since.
    pub fn balance(&self) -> Option<Balance> {
        let newest = std::slice::from_ref(self.newest_provider_look_up()?);
        let current = apply_webhook_and_settlement_changes(newest, &self.reported_charge_changes());
        Some(Balance::of_operation(
            &self.detail,
            current.first()?,
            self.at,
        ))
    }

    /// Whether a person has acknowledged money that the record's purchase still holds.
    pub fn is_acknowledged(&self) -> bool {
        let decisions = &self.detail.rows.purchases.decisions;
        !decisions.acknowledged.is_empty()
            && self
                .balance()
                .is_some_and(|balance| balance.is_acknowledged)
    }

    /// Returns a payment of the same amount that the customer began for another order soon after this one.
    pub(crate) fn repeated_by(&self) -> Option<&PaymentId> {
        self.detail.rows.plan_facts.as_ref()?.repeated_by.as_ref()
    }

    /// Returns the order if it no longer waits, although marking the payment as paid would resend or insert an event.
    /// Staff may have served it by hand.
    pub(crate) fn order_served_without_event(&self) -> Option<&OrderRowState> {
        let rows = &self.detail.rows;
        let inserts = rows.plan_facts.as_ref().is_some_and(|facts| {
            !facts.finish.adopt.inserts.is_empty() || facts.finish.adopt.sql.is_some()
        });
        let is_paid = self.detail.record.payment_status == Some(PaymentStatus::Succeeded);
        if is_paid
            || self.detail.mapping.orders != OrderPaymentModel::PaidOnce
            || (!inserts && self.detail.resends_to().is_none())
        {
            return None;
        }
        let order = rows.order.as_ref()?;
        // An order that is paid in parts advances with each of them.
        let has_advanced =
            order.standing == OrderStatusCategory::Advanced && self.detail.siblings.is_empty();
        (order.standing.is_paid() || has_advanced).then_some(order)
    }

    /// Returns the newest open retry request or resume decision of the idempotency record.
    pub fn open_resume_request(&self) -> Option<&ResumeRequest> {
        self.resumes
            .iter()
            .filter(|resume| resume.state.is_open())
            .max_by_key(|resume| resume.number)
    }
}
