//! What the console knows about each open payment: its state, its name, and whether it needs a person.

use std::collections::BTreeSet;

use super::ConsoleData;
use guard::approval::{ApprovalState, ResumeRequest, ResumeRequestState};
use guard::payment_state::PaymentState;
use monitor::backlog::has_unknown_outcome;
use monitor::cause::Cause;
use monitor::incident::{LineKey, NextSteps as _};
use monitor::lookup_summary::PaymentLookupSummary;
use monitor::snapshot::Signal;
use payments::ids::{OrderId, RecordId};
use payments::names::PaymentDisplayInfo;
use payments::next_step::NextStep;
use payments::record::Record;
use payments::resume::ResumeKind;
use payments::time::Seconds;

/// Identifies the payments that one line of the Overview screen counts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OverviewPaymentGroup {
    /// The group consists of the stuck payments that have the named cause.
    Cause(Cause),
    Line(LineKey),
    State(PaymentState),
    /// The stuck payments whose state at the provider is not known yet.
    Unasked,
    /// The open payments that put no money at risk, and that no line counts.
    SetAside,
}

impl OverviewPaymentGroup {
    pub fn label(&self, data: &ConsoleData) -> String {
        match self {
            Self::Cause(cause) => data
                .payments_grouped_by_cause()
                .iter()
                .find(|group| group.cause == *cause)
                .map_or_else(|| cause.to_string(), |group| group.description.clone()),
            Self::State(state) => state.label().to_owned(),
            Self::Line(key) => key.subject.label().to_owned(),
            Self::Unasked => "not checked".to_owned(),
            Self::SetAside => "open and not at risk".to_owned(),
        }
    }
}

impl ConsoleData {
    /// Whether a table of idempotency records is mapped. Without one, scopes, keys and leases mean nothing.
    pub(crate) fn has_idempotency_table(&self) -> bool {
        self.snapshot()
            .is_none_or(|snapshot| !snapshot.signals_off.contains_key(&Signal::Stuck))
    }

    /// Returns the listed open payments that put no money at risk.
    pub(crate) fn risk_free_open_payments(&self) -> Vec<&Record> {
        let shown = self.latest_poll.displayed_snapshot();
        shown.map_or_else(Vec::new, |shown| {
            shown.situation.listed_payments_not_at_risk()
        })
    }

    /// Returns a payment's state at the provider and its next recovery step. Both come from the payment's newest
    /// provider lookup, whether it ran in the background or the operator made it. Without a lookup they come from
    /// live reconciliation.
    pub(crate) fn state_and_step(&self, record: &Record) -> Option<PaymentLookupSummary> {
        let background = self
            .snapshot()
            .and_then(|snapshot| snapshot.survey.as_ref()?.result_for_record(record).cloned());
        let read = self
            .records
            .get(&record.id)
            .filter(|history| history.detail.record.version == record.version)
            // A page reads its record without searching for the payer's other purchases, as the background does.
            .filter(|history| background.is_none() || !history.awaits_search_for_other_purchases());
        let own = read.and_then(|history| {
            let now = self
                .snapshot()
                .map_or(history.at, |snapshot| snapshot.db_now);
            PaymentLookupSummary::from_newest_lookup(history, &self.setup.context, now)
        });
        let newest = match (background, own) {
            // A stored lookup that has become too old names no step. The background's step holds if both saw the same.
            (Some(background), Some(own))
                if own.next == NextStep::LookUp && own.state == background.state =>
            {
                Some(background)
            }
            (background, own) => background.into_iter().chain(own).max_by_key(|one| one.at),
        };
        newest.or_else(|| {
            self.latest_poll
                .displayed_snapshot()?
                .situation
                .findings()
                .newest_lookup(record)
        })
    }

    pub(crate) fn payment_state_at_provider(&self, record: &Record) -> Option<PaymentState> {
        self.state_and_step(record).map(|one| one.state)
    }

    /// Returns the states that the listed open payments have.
    pub(crate) fn states_of_open_payments(&self) -> BTreeSet<PaymentState> {
        let open = [self.unresolved_records(), self.risk_free_open_payments()].concat();
        (open.into_iter())
            .filter_map(|record| self.payment_state_at_provider(record))
            .collect()
    }

    /// Whether the console asks the provider about open payments by itself.
    pub(crate) fn asks_in_background(&self) -> bool {
        !self.setup.context.terms.is_empty()
            && self.snapshot().is_some_and(|all| all.survey.is_some())
    }

    pub fn allows_corrections(&self) -> bool {
        (self.server.as_ref()).is_some_and(|server| server.allows_corrections)
    }

    /// Whether each of these payments is on a refund sheet that this console or a colleague has written.
    pub fn is_on_written_sheet(&self, ids: &[RecordId]) -> bool {
        let Some(snapshot) = self.snapshot() else {
            return false;
        };
        ids.iter().all(|id| {
            let mut documents = snapshot.details.work.documents(snapshot.db_now);
            self.on_sheets.contains(id)
                || documents.any(|logged| logged.document.lists_refund_of(id))
        })
    }

    /// Whether a stored decision or retry request for a payment waits for the team's service, and the newest lookup does
    /// not speak against it.
    pub(crate) fn is_left_to_service(&self, id: &RecordId) -> bool {
        let requests = self.snapshot().and_then(|all| all.resumes.value());
        let mut requests = requests.into_iter().flatten();
        let Some(request) = requests.find(|request| request.id == *id && request.state.is_open())
        else {
            return false;
        };
        self.newest_known_record(id)
            .and_then(|record| self.state_and_step(record))
            .is_none_or(|known| !request.is_contradicted_by(known.next))
    }

    pub(crate) fn records_in_overview_group(
        &self,
        selection: &OverviewPaymentGroup,
    ) -> Vec<&Record> {
        let (candidates, wanted) = match selection {
            OverviewPaymentGroup::Cause(cause) => {
                let group = self
                    .payments_grouped_by_cause()
                    .iter()
                    .find(|group| group.cause == *cause);
                let ids = group.into_iter().flat_map(|group| &group.records);
                return ids.filter_map(|id| self.row_of(id)).collect();
            }
            OverviewPaymentGroup::State(state) => (
                [self.unresolved_records(), self.risk_free_open_payments()].concat(),
                Some(*state),
            ),
            OverviewPaymentGroup::Unasked => (self.unresolved_records(), None),
            OverviewPaymentGroup::Line(key) => {
                let line = self.checklist().lines.remove(key).unwrap_or_default();
                return line.ids.iter().filter_map(|id| self.row_of(id)).collect();
            }
            OverviewPaymentGroup::SetAside => {
                let (list, mut records) = (self.checklist(), self.risk_free_open_payments());
                records.retain(|record| !list.covers(Some(&record.id), None));
                return records;
            }
        };
        let candidates = candidates.into_iter();
        candidates
            .filter(|record| self.payment_state_at_provider(record) == wanted)
            .collect()
    }

    /// Whether a plan for all payments would look at this open one now. Until then the service may finish it by itself.
    pub(crate) fn is_in_backlog(&self, record: &Record) -> bool {
        let Some(snapshot) = self.snapshot() else {
            return false;
        };
        let mut stuck = snapshot.stuck.value().into_iter().flatten();
        has_unknown_outcome(
            record,
            self.setup.context.policy.stuck_after,
            snapshot.db_now,
        ) || stuck.any(|other| other.id == record.id)
    }

    pub(crate) fn records_rowless_charges(&self) -> bool {
        self.server
            .as_ref()
            .is_some_and(guard::server::DatabaseServerInfo::records_rowless_charges)
    }

    /// Returns what has to be set up before anybody carries this step out. A statement ends as paid or as not charged.
    pub(crate) fn missing_setup(&self, step: NextStep) -> Option<&'static str> {
        let unattended = &self.server.as_ref()?.unattended;
        if step == NextStep::State {
            let setup = unattended.setup_for(ResumeKind::Adopt);
            return setup.or(unattended.setup_for(ResumeKind::NotCharged));
        }
        unattended.setup_for(step.resume_kind()?)
    }

    /// Counts the payments whose webhook was resent some time ago, and that the handler has not recorded.
    pub(crate) fn fruitless_resends(&self) -> usize {
        const HANDLER_TIME: Seconds = Seconds(30);
        if self
            .server
            .as_ref()
            .is_none_or(|server| server.resend_endpoint.is_none())
        {
            return 0;
        }
        let Some(snapshot) = self.snapshot() else {
            return 0;
        };
        let is_fruitless = |decision: &&ResumeRequest| {
            let has_lapsed = decision.state == ResumeRequestState::Expired
                && self.row_of(&decision.id).is_some();
            decision.action == ResumeKind::Adopt
                && (decision.state.is_open() || has_lapsed)
                && HANDLER_TIME.after(decision.at) <= snapshot.db_now
        };
        let decisions = snapshot.resumes.value().into_iter().flatten();
        let ids = decisions.filter(is_fruitless).map(|decision| &decision.id);
        ids.collect::<BTreeSet<_>>().len()
    }

    /// Whether a payment needs manual attention: the provider has responded about it, no bulk plan can resume it, and
    /// nobody is handling it yet.
    pub(crate) fn needs_manual_attention(&self, record: &Record) -> bool {
        let Some(surveyed) = self.state_and_step(record) else {
            return false;
        };
        // Proving that there is no charge takes a second lookup, which only a person can store.
        let can_only_wait =
            surveyed.next == NextStep::Wait && surveyed.state != PaymentState::NoCharge;
        !surveyed.next.fits_bulk_plan()
            && !can_only_wait
            && !self.is_escalated_or_awaiting_action(&record.id)
    }

    pub(crate) fn is_escalated(&self, id: &RecordId) -> bool {
        let escalated = self.snapshot().and_then(|all| all.escalated.value());
        escalated.into_iter().flatten().any(|one| one.id == *id)
    }

    /// Whether a payment was escalated, or waits for an approver or for the payment service.
    pub(crate) fn is_escalated_or_awaiting_action(&self, id: &RecordId) -> bool {
        let Some(snapshot) = self.snapshot() else {
            return false;
        };
        let mut requests = snapshot.approvals.value().into_iter().flatten();
        self.is_escalated(id)
            || requests.any(|one| one.id == *id && one.state == ApprovalState::Waiting)
            || self.is_left_to_service(id)
    }

    fn order_and_customer_labels(&self, order: Option<&OrderId>) -> Option<&PaymentDisplayInfo> {
        self.snapshot()?.details.orders.get(order?)
    }

    /// Returns the number of an order that customers quote, or else its id.
    pub fn order_number(&self, order: Option<&OrderId>) -> Option<String> {
        let code = self
            .order_and_customer_labels(order)
            .and_then(|name| name.order_code.as_ref());
        code.or(order).map(ToString::to_string)
    }

    /// Like [`Self::order_number`], but it also works for a payment record that is in no list.
    pub(crate) fn order_number_of_record(&self, record: &Record) -> Option<String> {
        let history = self.records.get(&record.id);
        let code = history.and_then(|history| history.detail.rows.step_facts.order_code.clone());
        code.or_else(|| self.order_number(record.order.as_ref()))
    }

    pub(crate) fn customer_label_of_record(&self, record: &Record) -> Option<&str> {
        self.order_and_customer_labels(record.order.as_ref())?
            .customer_email_or_id()
    }

    /// Returns the label of a payment: its scope and key if it has an idempotency record, and otherwise its order
    /// number.
    pub(crate) fn payment_display_label(&self, id: &RecordId) -> String {
        if self.has_idempotency_table() {
            return id.to_string();
        }
        let record = self.newest_known_record(id).or_else(|| self.row_of(id));
        let number = record.and_then(|record| self.order_number_of_record(record));
        number.map_or_else(|| id.to_string(), |number| format!("order {number}"))
    }
}
