//! Takes what keeps an incident open from the snapshot that `check` judges.
//!
//! Every alarm ends up in the report: as an open payment, as a refund, or else as a problem. The only exception is a rate
//! that is recovering, and only a period that the user gave sets anything aside.

use std::collections::BTreeSet;

use payments::command_line::CommandLine;
use payments::finding::FindingKind;
use payments::ids::{OrderId, PaymentId, RecordId};
use payments::record::Record;
use payments::resume::ResumeKind;
use payments::time::{Instant, format_timestamp};
use reconcile::rule::RuleReport;
use reconcile::{
    LiveReconciliationStatus, LiveReconciliationSummary, PurchaseName, ReconciliationFinding,
    is_live_reconciliation_rule,
};

use super::{AffectedPaymentOutcome, IncidentReport, ListedAs};
use crate::alarm::{Alarm, AlarmThresholds, Level, RecoveringRate, compute_alarms_for_snapshot};
use crate::incident::Incident;
use crate::snapshot::{Signal, Snapshot};
use guard::acknowledgement::{FindingToAcknowledge, violation_name};

/// The limits that a user has set for a report. The default has none.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct GivenPeriod {
    pub since: Option<Instant>,
    pub until: Option<Instant>,
}

impl GivenPeriod {
    pub fn contains(self, at: Instant) -> bool {
        self.since.is_none_or(|since| since <= at) && self.until.is_none_or(|until| at <= until)
    }
}

impl IncidentReport {
    /// Adds whatever the snapshot has open and the report's payments do not show. `unresolved` has all payments that
    /// are stuck or have an unknown outcome, whatever their time.
    pub fn add_open_items(
        &mut self,
        snapshot: &Snapshot,
        thresholds: &AlarmThresholds,
        unresolved: &[&Record],
    ) {
        self.open_purchases = Incident::of_snapshot(snapshot).findings_by_state();
        self.list_acknowledged_apart(snapshot);
        self.add_findings(snapshot, unresolved);
        self.mark_declined_checkouts(snapshot);
        let assessment = compute_alarms_for_snapshot(snapshot, thresholds);
        let (rates, others): (Vec<Alarm>, Vec<Alarm>) =
            (assessment.alarms.iter().cloned()).partition(|alarm| alarm.error_status().is_some());
        for alarm in others {
            let mut rules = snapshot.rules.iter();
            let counts_payments = matches!(
                alarm.signal,
                Some(Signal::Stuck | Signal::Unknown | Signal::Pending)
            );
            if let Some(rule) = rules.find(|report| Some(&report.rule.id) == alarm.rule.as_ref()) {
                let known = self.problems.len();
                self.add_violations(rule, snapshot);
                if self.problems.len() > known {
                    self.alarms.push(alarm);
                }
            } else if alarm.is_about_settlement_breaks() {
                self.add_settlement_breaks(snapshot);
            } else if !counts_payments || unresolved.is_empty() {
                self.add_alarm(alarm);
            }
        }
        for summary in &snapshot.live {
            self.add_comparison_gaps(summary);
        }
        if snapshot.live.is_empty() {
            self.limits
                .push("No provider is configured, so no charges were compared.".to_owned());
        }
        let shown = assessment.for_console(snapshot, thresholds, self.closed_at());
        self.recovering = shown.recovering;
        for alarm in rates {
            if self.recovering_rate(&alarm).is_some() {
                self.alarms.push(alarm);
            } else {
                self.add_alarm(alarm);
            }
        }
    }

    pub(super) fn recovering_rate(&self, alarm: &Alarm) -> Option<&RecoveringRate> {
        let mut rates = self.recovering.iter();
        rates.find(|rate| Some(rate.status) == alarm.error_status())
    }

    /// An alarm is still on, so it lies outside the given period only if it began afterwards.
    fn add_alarm(&mut self, alarm: Alarm) {
        let sentence = format!("{}. {}", alarm.what.trim_end_matches('.'), alarm.next);
        if alarm
            .since
            .zip(self.given.until)
            .is_some_and(|(since, until)| since > until)
        {
            self.outside.push(sentence);
            return;
        }
        self.problems.push(sentence);
        if alarm.level != Level::NotKnown {
            self.alarms.push(alarm);
        }
    }

    /// A declined payment without a record blocks nobody, and raises no alarm once charges are compared. So it did not
    /// count while it was open, and must not count after it has been marked as failed.
    fn mark_declined_checkouts(&mut self, snapshot: &Snapshot) {
        if snapshot
            .live
            .iter()
            .all(|summary| summary.compared.is_none())
        {
            return;
        }
        for payment in &mut self.payments {
            if payment.listed_as == ListedAs::Affected
                && payment.record.id.is_keyless_payment()
                && payment.resumed_with == Some(ResumeKind::Fail)
                && payment.outcome == AffectedPaymentOutcome::NotPaid
            {
                payment.listed_as = ListedAs::DeclinedAndMarkedFailed;
            }
        }
    }

    /// Adds something that keeps the incident open, unless it lies outside the given period.
    pub fn add_problem(&mut self, at: Option<Instant>, sentence: String) {
        if at.is_none_or(|at| self.given.contains(at)) {
            self.problems.push(sentence);
        } else {
            self.outside.push(sentence);
        }
    }

    fn add_findings(&mut self, snapshot: &Snapshot, unresolved: &[&Record]) {
        let owing: BTreeSet<&RecordId> = self.refunds.iter().map(|owed| &owed.id).collect();
        let mut open: BTreeSet<RecordId> = self
            .open_payments()
            .map(|payment| payment.record.id.clone())
            .collect();
        let owing_orders: BTreeSet<OrderId> = self
            .payments
            .iter()
            .filter(|payment| owing.contains(&payment.record.id))
            .filter_map(|payment| payment.record.order.clone())
            .collect();
        open.extend(owing.into_iter().cloned());
        let mut listed = open.clone();
        for finding in snapshot.open_findings() {
            let is_refund_listed = finding.kind == FindingKind::ChargedTwice
                && finding
                    .order
                    .as_ref()
                    .is_some_and(|order| owing_orders.contains(order));
            if !is_refund_listed && !open.contains(&finding.operation()) {
                self.add_problem(Some(finding.at), finding.sentence());
                listed.insert(finding.operation());
            }
        }
        for record in unresolved
            .iter()
            .filter(|record| !listed.contains(&record.id))
        {
            let created = format_timestamp(record.created_at);
            self.add_problem(
                Some(record.created_at),
                format!(
                    "Payment {} of {created} was not finished when this report began.",
                    record.id
                ),
            );
        }
    }

    /// Adds the violations of a rule, except those that only repeat a finding.
    fn add_violations(&mut self, report: &RuleReport, snapshot: &Snapshot) {
        let rule = &report.rule.id;
        if is_live_reconciliation_rule(rule) {
            return;
        }
        let found: BTreeSet<PaymentId> = snapshot
            .open_findings()
            .filter(|finding| self.given.contains(finding.at))
            .filter_map(|finding| finding.payment.clone())
            .collect();
        let listed = self
            .payments
            .iter()
            .filter(|payment| Some(payment.listed_as) == ListedAs::for_rule(rule));
        let listed: BTreeSet<PaymentId> = listed
            .filter_map(|payment| payment.record.payment.clone())
            .collect();
        for violation in report.violations() {
            let is_among = |payments: &BTreeSet<PaymentId>| {
                let payment = violation.payment.as_ref();
                payment.is_some_and(|payment| payments.contains(payment))
            };
            if is_among(&found) {
                continue;
            }
            let next = match violation_name(violation) {
                Some(name) => format!(
                    "{} If the row stays as it is after that, run {}.",
                    report.rule.next,
                    CommandLine::new("acknowledge").operand(name)
                ),
                None => report.rule.next.clone(),
            };
            let sentence = format!("Rule {rule} is violated: {}. {next}", violation.detail);
            if is_among(&listed) {
                self.listed_violations.push(sentence);
            } else {
                self.add_problem(violation.at, sentence);
            }
        }
    }

    fn add_settlement_breaks(&mut self, snapshot: &Snapshot) {
        let Some(settlement) = snapshot.reconciliation.value() else {
            return;
        };
        for open in snapshot.breaks_without_finding() {
            let description = FindingToAcknowledge::from(open).description;
            self.add_problem(
                open.at,
                format!(
                    "Settlement break {description}. Correct the payment, or acknowledge the break."
                ),
            );
        }
        if settlement.is_truncated {
            self.problems
                .push("There are too many settlement breaks to read them all.".to_owned());
        }
    }

    fn add_comparison_gaps(&mut self, summary: &LiveReconciliationSummary) {
        let provider = &summary.provider;
        let why = match &summary.status {
            LiveReconciliationStatus::Compared => None,
            LiveReconciliationStatus::Partial { why }
            | LiveReconciliationStatus::NotKnown { why } => Some(why.trim_end_matches('.')),
            LiveReconciliationStatus::NotStarted | LiveReconciliationStatus::CatchingUp => {
                Some("it has not ended yet. Write the report again")
            }
        };
        if let Some(why) = why
            && !self.problems.iter().any(|known| known.contains(why))
        {
            self.problems.push(format!(
                "The comparison with {provider} is incomplete: {why}."
            ));
        }
        if let Some(window) = summary.compared
            && window.from > self.range.from
        {
            self.limits.push(format!(
                "A charge at {provider} from before {} is included only if an earlier run has found it.",
                format_timestamp(window.from)
            ));
        }
        for gap in &summary.not_covered {
            self.limits.push(format!(
                "The comparison with {provider} does not cover {}.",
                gap.describe()
            ));
        }
    }

    /// Lists the acknowledged findings apart. Their purchases no longer keep the incident open, and owe no refund.
    fn list_acknowledged_apart(&mut self, snapshot: &Snapshot) {
        for finding in snapshot
            .live
            .iter()
            .flat_map(|summary| &summary.acknowledged_findings)
        {
            let mut is_listed = (self.range.from..=self.range.to).contains(&finding.at);
            for payment in &mut self.payments {
                if is_about_purchase(finding, &payment.record) {
                    is_listed = true;
                    payment.is_acknowledged = !snapshot
                        .open_findings()
                        .any(|open| is_about_purchase(open, &payment.record));
                }
            }
            if is_listed {
                self.acknowledged.push(finding.clone());
            }
        }
        for payment in self
            .payments
            .iter()
            .filter(|payment| payment.is_acknowledged)
        {
            self.refunds.retain(|owed| owed.id != payment.record.id);
        }
    }
}

fn is_about_purchase(finding: &ReconciliationFinding, record: &Record) -> bool {
    finding.operation() == record.id
        || Some(finding.purchase()) == record.order.clone().map(PurchaseName::Order)
}
