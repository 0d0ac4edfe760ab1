//! Filters the list of purchases for the Overview and the tabs that it opens.

use std::collections::BTreeSet;

use super::ConsoleData;
use guard::standing::Standing;
use monitor::cause::Cause;
use monitor::incident::{Desk, Incident, LineKey, PurchaseFindings};
use payments::balance::PaymentState;
use payments::ids::RecordId;
use payments::record::Record;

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
    /// Returns `None` before the first poll.
    pub(crate) fn desk(&self) -> Option<Desk<'_>> {
        Some(Desk {
            situation: &self.latest_poll.displayed_snapshot()?.situation,
            context: &self.setup.context,
            server: self.server.as_ref(),
            read: &self.records,
            on_sheets: &self.on_sheets,
            weighed_for_sheets: &self.weighed_for_sheets,
        })
    }

    pub fn checklist(&self) -> Incident {
        self.desk().map_or_default(Desk::incident)
    }

    pub(crate) fn standing(&self, record: &Record) -> Option<Standing> {
        self.desk()?.standing(record)
    }

    pub(crate) fn payment_state_at_provider(&self, record: &Record) -> Option<PaymentState> {
        self.standing(record).map(|standing| standing.state)
    }

    pub(crate) fn is_escalated(&self, id: &RecordId) -> bool {
        self.desk().is_some_and(|desk| desk.is_escalated(id))
    }

    pub fn is_on_written_sheet(&self, ids: &[RecordId]) -> bool {
        self.desk()
            .is_some_and(|desk| ids.iter().all(|id| desk.is_on_written_sheet(id)))
    }

    /// Returns the listed open payments that put no money at risk.
    pub(crate) fn risk_free_open_payments(&self) -> Vec<&Record> {
        self.desk()
            .map_or_default(|desk| desk.situation.listed_payments_not_at_risk())
    }

    /// Returns the findings of an operation that is in no list of open payments.
    pub(crate) fn findings_of_unlisted(&self, id: &RecordId) -> Option<&PurchaseFindings> {
        if self.latest_poll.find_listed_record(id).is_some() {
            return None;
        }
        self.desk()?.situation.findings().of_operation(id)
    }

    /// Returns what a list shows for an operation of the incident.
    pub(crate) fn row_of(&self, id: &RecordId) -> Option<&Record> {
        let listed = self.latest_poll.find_listed_record(id);
        listed.or_else(|| Some(self.findings_of_unlisted(id)?.row()))
    }

    /// Returns the states that the listed open payments have.
    pub(crate) fn states_of_open_payments(&self) -> BTreeSet<PaymentState> {
        let open = [self.unresolved_records(), self.risk_free_open_payments()].concat();
        (open.into_iter())
            .filter_map(|record| self.payment_state_at_provider(record))
            .collect()
    }

    pub(crate) fn records_in_overview_group(
        &self,
        selection: &OverviewPaymentGroup,
    ) -> Vec<&Record> {
        match selection {
            OverviewPaymentGroup::Cause(cause) => {
                let mut groups = self.payments_grouped_by_cause().iter();
                let group = groups.find(|group| group.cause == *cause);
                self.rows_of(group.map_or_default(|group| group.records.as_slice()))
            }
            OverviewPaymentGroup::Line(key) => {
                self.rows_of(&self.checklist().lines.remove(key).unwrap_or_default().ids)
            }
            OverviewPaymentGroup::State(state) => {
                let mut open = [self.unresolved_records(), self.risk_free_open_payments()].concat();
                open.retain(|record| self.payment_state_at_provider(record) == Some(*state));
                open
            }
            OverviewPaymentGroup::Unasked => {
                let mut stuck = self.unresolved_records();
                stuck.retain(|record| self.standing(record).is_none());
                stuck
            }
            OverviewPaymentGroup::SetAside => {
                let (list, mut records) = (self.checklist(), self.risk_free_open_payments());
                records.retain(|record| !list.covers(Some(&record.id), None));
                records
            }
        }
    }

    fn rows_of(&self, ids: &[RecordId]) -> Vec<&Record> {
        ids.iter().filter_map(|id| self.row_of(id)).collect()
    }
}
