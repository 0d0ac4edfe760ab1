//! The checklist of an incident: every purchase that is not over, counted once under its state and its next step.
//!
//! The Overview draws it, and its next step, the coach and the debrief read it.
//!
//! Until a payment is looked up, its step is inferred from its finding, and the plan may still refuse it. What was done comes
//! from the audit log, so every console shows the same.

use std::collections::{BTreeMap, HashSet};

use super::ConsoleData;
use guard::action::LoggedAction;
use guard::payment_state::PaymentState;
use monitor::lookup_summary::PaymentLookupSummary;
use monitor::snapshot::Snapshot;
use payments::balance::{FindingKind, State};
use payments::ids::{OrderId, RecordId};
use payments::live::ReconciliationFinding;
use payments::money::{Money, Totals};
use payments::next_step::{NextStep, ResumeKind};
use payments::record::Record;
use payments::recovery::Correction;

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
    pub fn label(self) -> &'static str {
        match self {
            Self::Payment(state) => state.label(),
            Self::Finding(kind) if matches!(kind.state(), State::NotKnown | State::NotFinal) => {
                kind.label()
            }
            Self::Finding(kind) => kind.state().label(),
            Self::Unasked => "not checked",
            Self::Unlisted => "more, not listed yet",
        }
    }

    /// Returns the correction that stands for all those of a line, so that one state has one line of corrections.
    fn correction(self) -> Correction {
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
    fn open(mut step: NextStep, subject: Subject) -> Self {
        if let NextStep::Correct(correction) = &mut step {
            *correction = subject.correction();
        }
        Self {
            queue: Queue::Open,
            step,
            subject,
        }
    }

    fn escalated(subject: Subject) -> Self {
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
    /// One payment of each purchase. A charge without a payment row has none.
    pub ids: Vec<RecordId>,
    /// The rule that lists the purchases, if some of them are in no list of open payments.
    pub rule: Option<&'static str>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Checklist {
    pub lines: BTreeMap<LineKey, Purchases>,
    /// How many of the payments are among the open ones that put no money at risk.
    pub without_risk: usize,
    records: HashSet<RecordId>,
    orders: HashSet<OrderId>,
}

impl Checklist {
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

    pub(crate) fn unescalated(&self) -> usize {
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
            line.rule = line.rule.or(all.rule);
            all.money.iter().for_each(|sum| line.money.add(&sum));
        }
    }

    fn add<'m>(
        &mut self,
        key: LineKey,
        (id, order): (Option<&RecordId>, Option<&OrderId>),
        money: impl IntoIterator<Item = &'m Money>,
    ) -> &mut Purchases {
        self.records.extend(id.cloned());
        self.orders.extend(order.cloned());
        let line = self.lines.entry(key).or_default();
        line.count += 1;
        line.ids.extend(id.cloned());
        money.into_iter().for_each(|sum| line.money.add(sum));
        line
    }
}

impl ConsoleData {
    pub fn checklist(&self) -> Checklist {
        let mut list = Checklist::default();
        let Some(snapshot) = self.snapshot() else {
            return list;
        };
        let listed = self.unresolved_records();
        let mut doubled: HashSet<&OrderId> = HashSet::new();
        for record in &listed {
            let known = self.state_and_step(record);
            let is_twice = known.as_ref().map(|one| one.state) == Some(PaymentState::ChargedTwice);
            // Two open payments of one order are one double charge.
            if is_twice
                && record
                    .order
                    .as_ref()
                    .is_some_and(|order| !doubled.insert(order))
            {
                list.records.insert(record.id.clone());
            } else {
                self.add_open_payment(&mut list, record, known.as_ref());
            }
        }
        for record in self.risk_free_open_payments() {
            let known = self.state_and_step(record);
            if known
                .as_ref()
                .is_some_and(|known| known.next.fits_bulk_plan())
            {
                self.add_open_payment(&mut list, record, known.as_ref());
            }
        }
        let counted = snapshot.at_risk.as_ref().and_then(|all| all.count);
        let counted = counted.and_then(|count| usize::try_from(count.lower_bound()).ok());
        let unlisted = counted.unwrap_or(0).saturating_sub(listed.len());
        if unlisted > 0 {
            let key = LineKey {
                queue: Queue::Later,
                step: NextStep::LookUp,
                subject: Subject::Unlisted,
            };
            list.lines.entry(key).or_default().count = unlisted;
        }
        for findings in findings_by_purchase(snapshot) {
            // While the lists are cut off, such a finding is most likely one of the payments that do not fit.
            let is_unlisted = |one: &&ReconciliationFinding| {
                unlisted > 0 && one.kind == FindingKind::NotRecorded && one.record.is_some()
            };
            if !findings.iter().any(is_unlisted) {
                self.add_findings(&mut list, &findings);
            }
        }
        let at_rest = self.risk_free_open_payments().into_iter();
        list.without_risk = at_rest.filter(|one| list.records.contains(&one.id)).count();
        list.join_reversals_to_corrections();
        list
    }

    fn add_open_payment(
        &self,
        list: &mut Checklist,
        record: &Record,
        known: Option<&PaymentLookupSummary>,
    ) {
        let subject = known.map_or(Subject::Unasked, |one| Subject::Payment(one.state));
        let key = self.line_of_open_payment(record, known, subject);
        let is_twice = subject == Subject::Payment(PaymentState::ChargedTwice);
        let too_much = known.and_then(|one| one.too_much.as_ref());
        let money = too_much.filter(|_| is_twice).or(record.money.as_ref());
        let purchase = (Some(&record.id), record.order.as_ref());
        list.add(key, purchase, money);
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
            Some(step) if step.fits_bulk_plan() => step,
            _ if self.is_escalated(&record.id) => return LineKey::escalated(subject),
            Some(step) if known.is_some_and(|known| known.in_group.is_some()) => step,
            None => NextStep::LookUp,
            Some(NextStep::Refund) => NextStep::Refund,
            // Only the finding is known so far, and the lookup that names the step is on its way.
            Some(NextStep::LookUp) if subject == Subject::Payment(PaymentState::Refunded) => {
                NextStep::LookUp
            }
            Some(_) if self.is_leased_to_another(record) => NextStep::Wait,
            Some(_) if self.needs_manual_attention(record) => NextStep::Escalate,
            Some(_) => NextStep::Wait,
        };
        LineKey::open(step, subject)
    }

    /// Adds the findings of one purchase under the most urgent of them, unless an open payment stands for the purchase.
    fn add_findings(&self, list: &mut Checklist, findings: &[&ReconciliationFinding]) {
        let Some(first) = findings.iter().min_by_key(|one| one.kind.state().urgency()) else {
            return;
        };
        let purchase = (first.record.as_ref(), first.order.as_ref());
        if (findings.iter()).any(|one| list.covers(one.record.as_ref(), one.order.as_ref())) {
            return;
        }
        let subject = PaymentState::from_finding_kind(first.kind)
            .map_or(Subject::Finding(first.kind), Subject::Payment);
        let mut ids = findings.iter().filter_map(|one| one.record.as_ref());
        let survey = self.snapshot().and_then(|all| all.survey.as_ref());
        let rowless = if self.resends_webhooks() {
            first.rowless_operation()
        } else {
            None
        };
        let operation = first.record.as_ref().or(rowless.as_ref());
        let known = survey
            .zip(operation)
            .and_then(|(all, id)| all.newest_result(id));
        // A lookup from before the refund is being repeated.
        let known = known.filter(|one| one.state != PaymentState::ChargedTwice);
        let step = match (known, operation) {
            (_, Some(_)) if first.kind == FindingKind::ChargedTwice => NextStep::Refund,
            (_, Some(id)) if self.is_left_to_service(id) => NextStep::Wait,
            (Some(known), _) if known.next.fits_bulk_plan() => known.next,
            (Some(known), _) if rowless.is_some() && known.next == NextStep::Wait => NextStep::Wait,
            (None, _) if rowless.is_some() => NextStep::Resume(ResumeKind::Adopt),
            (None, Some(_)) if first.kind.may_be_corrected() && self.allows_corrections() => {
                NextStep::Correct(subject.correction())
            }
            _ => NextStep::Escalate,
        };
        let same = findings.iter().filter(|one| one.kind == first.kind);
        let money = same.filter_map(|one| one.money.as_ref());
        let key = if ids.any(|id| self.was_escalated(id)) {
            LineKey::escalated(subject)
        } else {
            LineKey::open(step, subject)
        };
        list.add(key, purchase, money).rule = Some(first.kind.rule_id());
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

fn findings_by_purchase(snapshot: &Snapshot) -> impl Iterator<Item = Vec<&ReconciliationFinding>> {
    let mut purchases: BTreeMap<Result<&OrderId, RecordId>, Vec<&ReconciliationFinding>> =
        BTreeMap::new();
    for finding in snapshot.live.iter().flat_map(|one| &one.findings) {
        let purchase = finding.order.as_ref().ok_or_else(|| finding.record_id());
        purchases.entry(purchase).or_default().push(finding);
    }
    purchases.into_values()
}
