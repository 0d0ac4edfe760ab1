//! The one list of an incident's purchases.
//!
//! The Overview and its tabs, `check`, `list`, `findings`, a plan and the report each give the payments that they have
//! read to [`Sources::entries`], and filter the result. None of them decides a state, or which payments are one purchase.
//! A state and a step come from the recovery table, or from a finding until the payment has been looked up.

mod at_risk;
mod desk;
mod entry;
mod findings;
mod gathering;
mod joining;
mod of_plan;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashSet};

use crate::snapshot::Snapshot;
use payments::balance::PaymentState;
use payments::ids::{OrderId, RecordId};
use payments::money::Totals;
use payments::next_step::NextStep;
use payments::record::Record;
use payments::resume::{Correction, ResumeKind};

pub use desk::Desk;
pub use entry::{Entry, Queue, Subject, Weight};
pub use findings::{FindingsByPurchase, PurchaseFindings};
pub use gathering::{Payment, Risk, Sources};
pub use of_plan::{KnownFinding, PlanInIncident};

/// Returns the words with which every view gives the size of an incident.
pub fn describe_attention(purchases: usize) -> String {
    match purchases {
        1 => "1 purchase needs attention".to_owned(),
        count => format!("{count} purchases need attention"),
    }
}

/// Identifies a line of the checklist.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct LineKey {
    pub queue: Queue,
    pub step: NextStep,
    pub subject: Subject,
}

impl LineKey {
    /// Entries that nobody can work on now share one line for each state, whatever their steps. So do all corrections.
    fn of(entry: &Entry) -> Self {
        let step = match (entry.queue, entry.step) {
            (Queue::Escalated | Queue::Idle, _) => NextStep::Wait,
            (Queue::Later, _) => NextStep::LookUp,
            (Queue::Open, NextStep::Correct(_)) => NextStep::Correct(entry.subject.correction()),
            (Queue::Open, step) => step,
        };
        Self {
            queue: entry.queue,
            step,
            subject: entry.subject,
        }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Purchases {
    pub count: usize,
    pub money: Totals,
    /// One operation of each purchase.
    pub ids: Vec<RecordId>,
}

impl Purchases {
    fn add(&mut self, entry: &Entry) {
        self.count += 1;
        self.money.merge(&entry.money);
        self.ids.push(entry.id.clone());
    }

    /// Sums entries up by their state, whatever their steps.
    pub fn by_state<'e>(entries: impl IntoIterator<Item = &'e Entry>) -> BTreeMap<Subject, Self> {
        let mut totals: BTreeMap<Subject, Self> = BTreeMap::new();
        for entry in entries
            .into_iter()
            .filter(|entry| entry.weight != Weight::Twin)
        {
            totals.entry(entry.subject).or_default().add(entry);
        }
        totals
    }
}

/// The entries that somebody has to look at, and the checklist that sums them up.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Incident {
    pub entries: Vec<Entry>,
    pub lines: BTreeMap<LineKey, Purchases>,
    /// The number of stuck payments that have no entry, because the lists of a poll are full.
    unlisted: usize,
    records: HashSet<RecordId>,
    orders: HashSet<OrderId>,
}

impl Incident {
    fn new(mut entries: Vec<Entry>, unlisted: usize) -> Self {
        entries.retain(|entry| entry.queue != Queue::Idle);
        join_reversals_to_corrections(&mut entries);
        let mut lines: BTreeMap<LineKey, Purchases> = BTreeMap::new();
        for entry in entries.iter().filter(|entry| entry.weight != Weight::Twin) {
            lines.entry(LineKey::of(entry)).or_default().add(entry);
        }
        if unlisted > 0 {
            let key = LineKey {
                queue: Queue::Later,
                step: NextStep::LookUp,
                subject: Subject::Unlisted,
            };
            lines.entry(key).or_default().count = unlisted;
        }
        Self {
            records: entries.iter().map(|entry| entry.id.clone()).collect(),
            orders: entries
                .iter()
                .filter_map(|entry| entry.order.clone())
                .collect(),
            entries,
            lines,
            unlisted,
        }
    }

    /// Returns the list of a command that looks nothing up.
    pub fn unasked<'r>(snapshot: &Snapshot, stuck: impl IntoIterator<Item = &'r Record>) -> Self {
        let payments: Vec<Payment<'_>> = stuck.into_iter().map(Payment::unasked).collect();
        let sources = Sources {
            payments: &payments,
            findings: &FindingsByPurchase::open_in(snapshot),
            order_model: snapshot.order_model,
        };
        Self::new(sources.entries(), 0)
    }

    /// Returns the list with the stuck payments of a poll.
    pub fn of_snapshot(snapshot: &Snapshot) -> Self {
        Self::unasked(snapshot, snapshot.stuck_payments())
    }

    /// Sums up the purchases that have an open finding.
    pub fn findings_by_state(&self) -> BTreeMap<Subject, Purchases> {
        Purchases::by_state(self.entries.iter().filter(|entry| entry.has_finding))
    }

    /// Returns those sums as a sentence without its full stop, unless there are none.
    pub fn sentence(&self) -> Option<String> {
        let states: Vec<String> = self
            .findings_by_state()
            .iter()
            .map(|(subject, total)| format!("{} {}", total.count, subject.label()))
            .collect();
        (!states.is_empty()).then(|| format!("Purchases: {}", states.join(", ")))
    }

    /// Returns the open lines with this kind of next step.
    pub fn with_step(
        &self,
        is_wanted: impl Fn(NextStep) -> bool,
    ) -> impl Iterator<Item = (&LineKey, &Purchases)> {
        self.lines
            .iter()
            .filter(move |(key, _)| key.queue == Queue::Open && is_wanted(key.step))
    }

    pub fn queued(&self, queue: Queue) -> usize {
        let lines = self.lines.iter().filter(|(key, _)| key.queue == queue);
        lines.map(|(_, all)| all.count).sum()
    }

    pub fn count_weighed_as(&self, weight: Weight) -> usize {
        self.entries
            .iter()
            .filter(|entry| entry.weight == weight)
            .count()
    }

    /// Returns the one number by which people know an incident.
    pub fn needing_attention(&self) -> usize {
        self.count_weighed_as(Weight::Purchase) + self.unlisted
    }

    pub fn unescalated(&self) -> usize {
        self.queued(Queue::Open) + self.queued(Queue::Later)
    }

    pub fn count(&self, is_wanted: impl Fn(NextStep) -> bool) -> usize {
        self.with_step(is_wanted).map(|(_, all)| all.count).sum()
    }

    /// Whether a line counts this payment, or another one of this order.
    pub fn covers(&self, id: Option<&RecordId>, order: Option<&OrderId>) -> bool {
        id.is_some_and(|id| self.records.contains(id))
            || order.is_some_and(|order| self.orders.contains(order))
    }

    pub fn has_state(&self, is_wanted: impl Fn(PaymentState) -> bool) -> bool {
        let mut subjects = self.lines.keys().map(|key| key.subject);
        subjects.any(|subject| matches!(subject, Subject::Payment(state) if is_wanted(state)))
    }

    /// Returns the payments of the purchases that owe a refund.
    pub fn to_refund(&self) -> Vec<RecordId> {
        let lines = self.with_step(|step| step == NextStep::Refund);
        lines.flat_map(|(_, all)| all.ids.clone()).collect()
    }
}

/// Shows the reversals as corrections if nothing else can be resumed, because one plan then has both.
fn join_reversals_to_corrections(entries: &mut [Entry]) {
    let steps = || {
        entries
            .iter()
            .filter(|entry| entry.queue == Queue::Open)
            .map(|entry| entry.step)
    };
    if steps().any(NextStep::goes_before_corrections)
        || steps().all(|step| step.correction().is_none())
    {
        return;
    }
    for entry in entries {
        if entry.step == NextStep::Resume(ResumeKind::Reverse) {
            entry.step = NextStep::Correct(Correction::RefundedRow);
        }
    }
}
