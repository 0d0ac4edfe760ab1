//! The provider's state for each open payment, and the breakdown of an incident by that state.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use guard::action::next_step_label;
use guard::payment_state::PaymentState;
use guard::plan::step_of;
use guard::record_facts::RecordFacts;
use payments::ids::{RecordId, Version};
use payments::live::Finding;
use payments::money::Totals;
use payments::policy::Context;
use payments::record::Record;
use payments::recovery::Step;
use payments::time::Instant;

/// The result of looking up one version of a payment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Surveyed {
    pub id: RecordId,
    pub version: Version,
    pub at: Instant,
    pub state: PaymentState,
    /// The short name of its next step.
    pub next: String,
    /// Whether a plan for many payments can finish it.
    pub is_finishable: bool,
}

impl Surveyed {
    /// Describes a record by its newest look-up. Returns `None` if it has none.
    pub fn of(facts: &RecordFacts, context: &Context) -> Option<Self> {
        let step = step_of(facts, context).step;
        let record = &facts.detail.record;
        let is_final = matches!(
            step,
            Step::Adopt { .. } | Step::FinishAsFailed { .. } | Step::FinishAsReversed { .. }
        );
        Some(Self {
            id: record.id.clone(),
            version: record.version.clone(),
            at: facts.newest_evidence()?.started_at,
            state: PaymentState::of(facts)?,
            next: next_step_label(&step).to_owned(),
            is_finishable: is_final && facts.requested_retry().is_none(),
        })
    }

    /// Whether the next step is to wait and look it up again.
    pub fn must_wait(&self) -> bool {
        self.next == "wait"
    }

    /// Describes a record by its only finding of live reconciliation, until it is looked up itself.
    pub fn of_finding(record: &Record, finding: &Finding) -> Option<Self> {
        let state = PaymentState::of_finding(finding.kind)?;
        let is_finishable = state == PaymentState::Charged && finding.money == record.money;
        Some(Self {
            id: record.id.clone(),
            version: record.version.clone(),
            at: finding.at,
            state,
            next: if is_finishable { "adopt" } else { "lookup" }.to_owned(),
            is_finishable,
        })
    }
}

/// The background look-ups of the open payments.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Survey {
    /// The results, sorted by id.
    results: Vec<Surveyed>,
}

impl Survey {
    pub fn new(mut results: Vec<Surveyed>) -> Self {
        results.sort_by(|one, other| one.id.cmp(&other.id));
        Self { results }
    }

    /// Returns the result for a record, unless the record has changed since.
    pub fn of(&self, record: &Record) -> Option<&Surveyed> {
        let position = self.results.binary_search_by(|one| one.id.cmp(&record.id));
        let found = self.results.get(position.ok()?)?;
        (found.version == record.version).then_some(found)
    }
}

/// A number of payments and their total amount.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Share {
    pub count: usize,
    pub money: Totals,
}

impl Share {
    pub fn add(&mut self, record: &Record) {
        self.count += 1;
        if let Some(money) = &record.money {
            self.money.add(money);
        }
    }
}

/// The open payments, grouped by their state.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Split {
    pub shares: BTreeMap<PaymentState, Share>,
    /// The stuck payments whose state nobody has found out yet.
    pub unasked: Share,
    /// The number of payments that one plan can resume, by the short name of their step.
    pub finishable: BTreeMap<String, usize>,
    /// The number of counted payments that put no money at risk.
    pub without_risk: usize,
}

impl Split {
    pub fn add(&mut self, record: &Record, result: Option<&Surveyed>) {
        let Some(result) = result else {
            return self.unasked.add(record);
        };
        self.shares.entry(result.state).or_default().add(record);
        if result.is_finishable {
            *self.finishable.entry(result.next.clone()).or_default() += 1;
        }
    }
}
