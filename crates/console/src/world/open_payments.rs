//! What the console knows about each open payment: its state, its name, and whether it needs a person.

use super::World;
use guard::approval::ApprovalState;
use guard::payment_state::PaymentState;
use monitor::snapshot::Signal;
use monitor::survey::{Split, Surveyed};
use payments::ids::{OrderId, RecordId};
use payments::names::PaymentNames;
use payments::record::Record;

/// The payments of one line of the Overview.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Selection {
    /// The stuck payments with this cause.
    Cause(String),
    State(PaymentState),
    /// The stuck payments that have no state yet.
    Unasked,
    /// The payments that put no money at risk and have no state yet.
    SetAside,
}

impl Selection {
    pub fn label(&self) -> &str {
        match self {
            Self::Cause(why) => why,
            Self::State(state) => state.label(),
            Self::Unasked => "not asked yet",
            Self::SetAside => "open and not at risk",
        }
    }
}

impl World {
    /// Whether a table of idempotency records is mapped. Without one, scopes, keys and leases mean nothing.
    pub fn has_records(&self) -> bool {
        self.snapshot()
            .is_none_or(|snapshot| !snapshot.signals_off.contains_key(&Signal::Stuck))
    }

    /// Returns the listed open payments that put no money at risk.
    pub fn set_aside(&self) -> Vec<&Record> {
        let shown = self.latest_poll.shown();
        shown.map_or_else(Vec::new, |shown| shown.situation.set_aside())
    }

    /// Returns the state of a payment and its next step. They come from its newest look-up, in the
    /// background or by the operator, and until there is one from live reconciliation.
    pub fn surveyed(&self, record: &Record) -> Option<Surveyed> {
        let background = self
            .snapshot()
            .and_then(|snapshot| snapshot.survey.as_ref()?.of(record).cloned());
        let read = self
            .records
            .get(&record.id)
            .filter(|facts| facts.detail.record.version == record.version);
        let own = read.and_then(|facts| Surveyed::of(facts, &self.setup.context));
        let newest = background.into_iter().chain(own).max_by_key(|one| one.at);
        newest.or_else(|| {
            let finding = self
                .latest_poll
                .shown()?
                .situation
                .only_finding(&record.id)?;
            Surveyed::of_finding(record, finding)
        })
    }

    pub fn state_of(&self, record: &Record) -> Option<PaymentState> {
        self.surveyed(record).map(|one| one.state)
    }

    /// Splits the open payments by their state.
    pub fn split(&self) -> Split {
        let mut split = Split::default();
        for record in self.waiting() {
            split.add(record, self.surveyed(record).as_ref());
        }
        for record in self.set_aside() {
            if let Some(surveyed) = self.surveyed(record) {
                split.add(record, Some(&surveyed));
                split.without_risk += 1;
            }
        }
        split
    }

    pub fn selected(&self, selection: &Selection) -> Vec<&Record> {
        let (candidates, wanted) = match selection {
            Selection::Cause(why) => {
                let group = self.causes().iter().find(|group| group.why == *why);
                let ids = group.into_iter().flat_map(|group| &group.records);
                return ids.filter_map(|id| self.latest_poll.record(id)).collect();
            }
            Selection::State(state) => ([self.waiting(), self.set_aside()].concat(), Some(*state)),
            Selection::Unasked => (self.waiting(), None),
            Selection::SetAside => (self.set_aside(), None),
        };
        let candidates = candidates.into_iter();
        candidates
            .filter(|record| self.state_of(record) == wanted)
            .collect()
    }

    /// Returns the payments for one plan: all stuck ones, and the declined ones that can be marked as failed.
    pub fn to_resume(&self) -> Vec<RecordId> {
        let mut declined = self.set_aside();
        declined.retain(|record| self.is_finishable(record));
        let all = self.waiting().into_iter().chain(declined);
        all.map(|record| record.id.clone()).collect()
    }

    pub fn is_finishable(&self, record: &Record) -> bool {
        self.surveyed(record).is_some_and(|one| one.is_finishable)
    }

    /// Whether the provider has answered about a payment, no plan for many can resume it, and nobody
    /// has taken it up yet.
    pub fn needs_person(&self, record: &Record) -> bool {
        let Some(surveyed) = self.surveyed(record) else {
            return false;
        };
        // Proving that there is no charge takes a second look-up, which only a person can store.
        let can_only_wait = surveyed.must_wait() && surveyed.state != PaymentState::NoCharge;
        !surveyed.is_finishable && !can_only_wait && !self.is_taken_up(&record.id)
    }

    pub fn is_escalated(&self, id: &RecordId) -> bool {
        let escalated = self.snapshot().and_then(|all| all.escalated.value());
        escalated.into_iter().flatten().any(|one| one.id == *id)
    }

    /// Whether a payment was escalated, or waits for an approver or for the service.
    pub fn is_taken_up(&self, id: &RecordId) -> bool {
        let Some(snapshot) = self.snapshot() else {
            return false;
        };
        let mut requests = snapshot.approvals.value().into_iter().flatten();
        let mut decisions = snapshot.resumes.value().into_iter().flatten();
        self.is_escalated(id)
            || requests.any(|one| one.id == *id && one.state == ApprovalState::Waiting)
            || decisions.any(|one| one.id == *id && one.state.is_open())
    }

    fn order_name(&self, order: Option<&OrderId>) -> Option<&PaymentNames> {
        self.snapshot()?.details.orders.get(order?)
    }

    /// Returns the number of an order that customers quote, or else its id.
    pub fn order_number(&self, order: Option<&OrderId>) -> Option<String> {
        let code = self
            .order_name(order)
            .and_then(|name| name.order_code.as_ref());
        code.or(order).map(ToString::to_string)
    }

    /// Like [`Self::order_number`], and also for a payment that is in no list.
    pub fn order_number_of(&self, record: &Record) -> Option<String> {
        let facts = self.records.get(&record.id);
        let code = facts.and_then(|facts| facts.detail.terms.step_facts.order_code.clone());
        code.or_else(|| self.order_number(record.order.as_ref()))
    }

    pub fn customer_of(&self, record: &Record) -> Option<&str> {
        self.order_name(record.order.as_ref())?.customer()
    }

    /// Names a payment: by its scope and key where it has an idempotency record, and else by its order.
    pub fn name_of(&self, id: &RecordId) -> String {
        let record = self.record(id).filter(|_| !self.has_records());
        let number = record.and_then(|record| self.order_number_of(record));
        number.map_or_else(|| id.to_string(), |number| format!("order {number}"))
    }
}
