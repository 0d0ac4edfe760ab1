//! The purchases of an incident that are not over, each counted once under its state and its next step.
//!
//! The Overview's checklist, the lists that it opens, `findings`, `check`, the report and what a plan leaves out all read
//! this list. States and money come from the findings. A console and a plan add their lookups through [`NextSteps`].

mod at_risk;
mod findings;
mod left_out;

use std::collections::{BTreeMap, HashSet};

use crate::backlog::left_open_by_incident;
use crate::lookup_summary::{PaymentLookupSummary, PaymentTally};
use crate::snapshot::Snapshot;
use guard::payment_state::PaymentState;
use payments::balance::State;
use payments::finding::FindingKind;
use payments::ids::{OrderId, RecordId};
use payments::money::{Money, Totals};
use payments::next_step::NextStep;
use payments::record::{CountedPurchases, Record, UnownedCharges};
use payments::resume::{Correction, ResumeKind};
use payments::terms::OrderPaymentModel;
use reconcile::ReconciliationFinding;

pub use findings::{FindingsByPurchase, PurchaseFindings};
pub use left_out::left_out_of_plan;

/// Returns the words with which every view gives the size of an incident.
pub fn describe_attention(purchases: usize) -> String {
    match purchases {
        1 => "1 purchase needs attention".to_owned(),
        count => format!("{count} purchases need attention"),
    }
}

/// Chooses each purchase's next step from a reader's lookups. A reader that only counts states keeps the defaults.
pub trait NextSteps {
    fn newest_lookup(&self, record: &Record) -> Option<PaymentLookupSummary>;

    fn line_of_open_payment(
        &self,
        _record: &Record,
        _known: Option<&PaymentLookupSummary>,
        subject: Subject,
    ) -> LineKey {
        LineKey::open(NextStep::LookUp, subject)
    }

    fn line_of_findings(&self, findings: &PurchaseFindings) -> LineKey {
        LineKey::open(NextStep::LookUp, findings.subject())
    }
}

/// The open payments that a snapshot lists.
#[derive(Debug, Default)]
pub struct OpenPayments<'s> {
    pub stuck: Vec<&'s Record>,
    /// These are part of the incident only if they have a step.
    pub without_risk: Vec<&'s Record>,
    /// The number of stuck payments that do not fit into the lists.
    pub unlisted: usize,
    pub order_model: OrderPaymentModel,
}

/// Whether a line can be worked on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Queue {
    Open,
    /// A colleague has the purchases.
    Escalated,
    /// The lists are full, and these payments follow when others are done.
    Later,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    Payment(PaymentState),
    /// A state that only finished payments have.
    Finding(FindingKind),
    Unasked,
    Unlisted,
}

impl Subject {
    fn of_finding(finding: &ReconciliationFinding) -> Self {
        PaymentState::from_finding_kind(finding.kind)
            .map_or(Self::Finding(finding.kind), Self::Payment)
    }

    pub fn is_charged(self) -> bool {
        matches!(self, Self::Payment(state) if state.is_charged())
    }

    pub fn label(self) -> &'static str {
        match self {
            Self::Payment(state) => state.label(),
            // These share their state with another kind.
            Self::Finding(
                kind @ (FindingKind::ChargedBack
                | FindingKind::HoldLapsed
                | FindingKind::OtherCharge),
            ) => kind.label(),
            Self::Finding(kind) if matches!(kind.state(), State::NotKnown | State::NotFinal) => {
                kind.label()
            }
            Self::Finding(kind) => kind.state().label(),
            Self::Unasked => "not checked",
            Self::Unlisted => "more, not listed yet",
        }
    }

    /// Returns the correction that stands for all those of a line, so that one state has one line of corrections.
    pub fn correction(self) -> Correction {
        match self {
            Self::Payment(PaymentState::Refunded) => Correction::RefundedRow,
            Self::Finding(FindingKind::NoOrder) => Correction::WaitingOrder,
            Self::Payment(_) | Self::Finding(_) | Self::Unasked | Self::Unlisted => {
                Correction::FailedRow
            }
        }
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
    pub fn open(mut step: NextStep, subject: Subject) -> Self {
        if let NextStep::Correct(correction) = &mut step {
            *correction = subject.correction();
        }
        Self {
            queue: Queue::Open,
            step,
            subject,
        }
    }

    fn later(subject: Subject) -> Self {
        Self {
            queue: Queue::Later,
            step: NextStep::LookUp,
            subject,
        }
    }

    pub fn escalated(subject: Subject) -> Self {
        Self {
            queue: Queue::Escalated,
            step: NextStep::Wait,
            subject,
        }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Purchases {
    pub count: usize,
    /// For a double charge, the amount too much.
    pub money: Totals,
    /// One operation of each purchase.
    pub ids: Vec<RecordId>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Incident {
    pub lines: BTreeMap<LineKey, Purchases>,
    /// How many of the payments are among the open ones that put no money at risk.
    pub without_risk: usize,
    /// How many of those have no finding either. They have a step, but need nobody's attention.
    pub unpaid_checkouts: usize,
    /// How many of the payments belong to a purchase that another one already stands for. Each has its own step.
    pub further_payments: usize,
    /// How many of the payments a listed charge without a row may have paid.
    pub possible_repeats: usize,
    records: HashSet<RecordId>,
    orders: HashSet<OrderId>,
    unowned: UnownedCharges,
}

impl Incident {
    pub fn new(
        open: &OpenPayments<'_>,
        findings: &FindingsByPurchase,
        steps: &impl NextSteps,
    ) -> Self {
        let mut list = Self::default();
        let mut doubled: HashSet<&OrderId> = HashSet::new();
        let mut purchases = CountedPurchases::new(open.order_model);
        let mut unexplained = Vec::new();
        for record in &open.stuck {
            let known = steps.newest_lookup(record);
            let is_twice =
                known.as_ref().map(|known| known.state) == Some(PaymentState::ChargedTwice);
            // Two open payments of one order are one double charge.
            if is_twice
                && record
                    .order
                    .as_ref()
                    .is_some_and(|order| !doubled.insert(order))
            {
                list.records.insert(record.id.clone());
            } else if known.is_some() || findings.of_operation(&record.id).is_none() {
                list.add_open_payment(record, known.as_ref(), steps);
                let is_known = known.is_some_and(|known| known.state != PaymentState::NotKnown);
                if purchases.add(record) && !is_known {
                    unexplained.push(*record);
                }
            }
        }
        let step_of = |record: &Record| Some(steps.newest_lookup(record)?.next);
        let left_open = left_open_by_incident(&open.without_risk, step_of).into_iter();
        let left_open: HashSet<&RecordId> = left_open.map(|record| &record.id).collect();
        for record in &open.without_risk {
            if let Some(known) = steps.newest_lookup(record)
                && (known.next.fits_bulk_plan() || left_open.contains(&record.id))
            {
                list.add_open_payment(record, Some(&known), steps);
                if findings.of_operation(&record.id).is_some() {
                    purchases.add(record);
                } else {
                    list.unpaid_checkouts += 1;
                }
            }
        }
        list.further_payments = purchases.further_payments();
        let mut unlisted = open.unlisted;
        for purchase in findings.purchases() {
            let first = &purchase.most_urgent;
            if purchase
                .all()
                .any(|finding| list.records.contains(&finding.operation()))
                || (first.record.is_some() && list.covers(None, first.order.as_ref()))
            {
                continue;
            }
            // While the lists are cut off, such a finding is most likely one of the payments that do not fit.
            let is_unlisted = unlisted > 0
                && purchase.all().any(|finding| {
                    finding.kind == FindingKind::NotRecorded && finding.record.is_some()
                });
            unlisted -= usize::from(is_unlisted);
            let key = if is_unlisted {
                LineKey::later(purchase.subject())
            } else {
                steps.line_of_findings(purchase)
            };
            list.add(key, &first.to_listed_record(), purchase.money());
        }
        if unlisted > 0 {
            list.lines
                .entry(LineKey::later(Subject::Unlisted))
                .or_default()
                .count = unlisted;
        }
        let repeated = unexplained
            .iter()
            .filter(|open| list.unowned.take_for(open));
        list.possible_repeats = repeated.count();
        // The payments that do not fit into the lists are taken to be like those that do.
        if list.possible_repeats > 0 {
            list.possible_repeats += unlisted.min(list.unowned.count());
        }
        list.without_risk = open
            .without_risk
            .iter()
            .filter(|record| list.records.contains(&record.id))
            .count();
        list.join_reversals_to_corrections();
        list
    }

    /// Returns the purchases that have a finding, for a reader that looks nothing up.
    pub fn of_findings(snapshot: &Snapshot) -> Self {
        let findings = FindingsByPurchase::open_in(snapshot);
        let mut seen = HashSet::new();
        let stuck = snapshot
            .listed_records()
            .filter(|record| findings.of_operation(&record.id).is_some() && seen.insert(&record.id))
            .collect();
        Self::new(
            &OpenPayments {
                stuck,
                order_model: snapshot.order_model,
                ..OpenPayments::default()
            },
            &findings,
            &findings,
        )
    }

    /// Sums the lines of each state, whatever their steps.
    pub fn totals(&self) -> BTreeMap<Subject, PaymentTally> {
        let mut totals: BTreeMap<Subject, PaymentTally> = BTreeMap::new();
        for (key, line) in &self.lines {
            let total = totals.entry(key.subject).or_default();
            total.count += line.count;
            total.money.merge(&line.money);
        }
        totals
    }

    /// Returns the totals as a sentence without its full stop, unless there are none.
    pub fn sentence(&self) -> Option<String> {
        let states: Vec<String> = self
            .totals()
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

    /// Returns the one number by which people know an incident.
    pub fn needing_attention(&self) -> usize {
        let listed: usize = self.lines.values().map(|line| line.count).sum();
        listed - self.unpaid_checkouts - self.further_payments - self.possible_repeats
    }

    /// Counts the purchases that open payments without a finding add to the list.
    pub fn count_others(&self, others: &[&Record], model: OrderPaymentModel) -> usize {
        let (mut purchases, mut unowned) = (CountedPurchases::new(model), self.unowned.clone());
        let is_new = |record| purchases.add(record) && !unowned.take_for(record);
        others.iter().copied().map(is_new).map(usize::from).sum()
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

    /// Moves the reversals to the corrections' lines if nothing else can be resumed, because one plan then has both.
    fn join_reversals_to_corrections(&mut self) {
        let reversal = NextStep::Resume(ResumeKind::Reverse);
        let has_others = self.count(NextStep::goes_before_corrections) > 0;
        if has_others || self.count(|step| matches!(step, NextStep::Correct(_))) == 0 {
            return;
        }
        let moved: Vec<_> = self
            .lines
            .extract_if(.., |key, _| key.step == reversal)
            .collect();
        for (key, all) in moved {
            let step = NextStep::Correct(Correction::RefundedRow);
            let line = self.lines.entry(LineKey { step, ..key }).or_default();
            line.count += all.count;
            line.ids.extend(all.ids);
            line.money.merge(&all.money);
        }
    }

    fn add_open_payment(
        &mut self,
        record: &Record,
        known: Option<&PaymentLookupSummary>,
        steps: &impl NextSteps,
    ) {
        let subject = known.map_or(Subject::Unasked, |known| Subject::Payment(known.state));
        let too_much = known
            .filter(|known| known.state == PaymentState::ChargedTwice)
            .and_then(|known| known.too_much.as_ref());
        self.add(
            steps.line_of_open_payment(record, known, subject),
            record,
            too_much.or(record.money.as_ref()),
        );
    }

    fn add<'m>(
        &mut self,
        key: LineKey,
        record: &Record,
        money: impl IntoIterator<Item = &'m Money>,
    ) {
        self.unowned.note(record);
        self.records.insert(record.id.clone());
        self.orders.extend(record.order.clone());
        let line = self.lines.entry(key).or_default();
        line.count += 1;
        line.ids.push(record.id.clone());
        let mut sums = money.into_iter().peekable();
        if sums.peek().is_none() {
            line.money.mark_as_lower_bound();
        }
        sums.for_each(|sum| line.money.add(sum));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use payments::ids::{ProviderName, ProviderRef};
    use payments::samples::{sample_now, stuck_record_detail};
    use reconcile::shared::Shared;

    #[test]
    fn a_charge_without_ids_is_not_counted_beside_a_payment_that_the_lists_have_no_room_for() {
        let stuck = |number: usize| Record {
            id: RecordId::new("shop", number.to_string()),
            order: Some(OrderId::new(number.to_string())),
            ..stuck_record_detail().record
        };
        let charge = |number: usize| ReconciliationFinding {
            kind: FindingKind::NotRecorded,
            provider: ProviderName::new("lab"),
            charge: ProviderRef::new(format!("ch_{number}")),
            database: None,
            record: None,
            payment: None,
            order: None,
            money: stuck(number).money,
            at: sample_now(),
            detail: String::new(),
            dashboard: None,
            is_renewal: false,
            settlement_break: None,
        };
        let charges: Vec<_> = (0..40).map(charge).map(Shared::from).collect();
        let findings = FindingsByPurchase::new(&charges);
        let listed: Vec<Record> = (0..26).map(stuck).collect();
        let open = OpenPayments {
            stuck: listed.iter().collect(),
            unlisted: 14,
            ..OpenPayments::default()
        };
        let incident = Incident::new(&open, &findings, &findings);
        assert_eq!(incident.needing_attention(), 40);
    }
}
