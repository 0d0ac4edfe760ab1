//! The alarms besides the headline, and the result of live reconciliation.

use std::collections::{BTreeSet, HashSet};

use super::{OverviewSummaryBuilder, link_target_for_alarm};
use crate::ui::{Line, StyleRole};
use crate::world::ConsoleData;
use monitor::alarm::{self, Alarm, AlarmAssessment};
use monitor::snapshot::Snapshot;
use monitor::survey::PaymentStateBreakdown;
use payments::ids::{OrderId, RecordId};
use payments::live::is_live_reconciliation_rule;
use payments::rule::{RuleReport, RuleState, RuleViolation};
use payments::time::Instant;

/// The maximum number of alarms shown besides the one in the headline.
const MAX_OTHER_ALARMS_SHOWN: usize = 4;

/// The rules whose violations already appear as states in the Overview's table of payments: charged but not recorded,
/// and charged twice.
const RULES_SHOWN_IN_PAYMENT_TABLE: [&str; 2] = ["P1", "P2"];

/// The id of the rule that finds several paid payment rows for one order. The Overview omits its violation if it
/// already shows a reconciliation finding for that order, which is more informative.
const PAID_TWICE_RULE_ID: &str = "I1";

impl OverviewSummaryBuilder {
    /// Adds the alarms that are not in the Overview's headline. A payment that an earlier line already counts is not
    /// counted again.
    pub(super) fn add_other_alarms(
        &mut self,
        world: &ConsoleData,
        snapshot: &Snapshot,
        assessment: &AlarmAssessment,
    ) {
        let shown = AlreadyShownPayments::new(world, snapshot, assessment);
        let others = assessment.alarms_to_show().into_iter().skip(1);
        let others: Vec<Alarm> = others
            .filter_map(|alarm| shown.without_shown_violations(alarm))
            .collect();
        if others.is_empty() {
            return;
        }
        let has_table = !shown.records.is_empty();
        self.add_heading(
            "ALSO",
            if has_table {
                "besides the payments above"
            } else {
                ""
            },
        );
        for alarm in others.iter().take(MAX_OTHER_ALARMS_SHOWN) {
            let money = if alarm.consequence.is_empty() {
                alarm.money.to_string()
            } else {
                alarm.consequence.clone()
            };
            self.add_alarm_line(
                alarm.level,
                &alarm.what,
                &money,
                link_target_for_alarm(alarm).as_ref(),
            );
        }
        if let Some(more) = others
            .len()
            .checked_sub(MAX_OTHER_ALARMS_SHOWN)
            .filter(|more| *more > 0)
        {
            self.add_row_with_link_target(
                Line::new(StyleRole::Dim, format!("   and {more} more")),
                None,
            );
        }
    }

    /// Adds a line that says which period was reconciled with the provider, if every enabled rule of live
    /// reconciliation holds. An open payment can be newer or older than that period, so the line leaves it out unless
    /// it is known not to be charged.
    pub(super) fn add_reconciliation_all_clear(
        &mut self,
        world: &ConsoleData,
        snapshot: &Snapshot,
        split: &PaymentStateBreakdown,
        at: Instant,
    ) {
        let live = snapshot.rules.iter().filter(|report| {
            is_live_reconciliation_rule(&report.rule.id)
                && !matches!(report.state, RuleState::Off { .. })
        });
        let holds: Vec<bool> = live
            .map(|report| matches!(report.state, RuleState::Holds { .. }))
            .collect();
        if holds.is_empty() || holds.contains(&false) {
            return;
        }
        let summaries = snapshot.live.iter();
        let oldest = summaries.min_by_key(|summary| summary.compared.map(|window| window.to));
        let extent = oldest.and_then(|summary| summary.describe_compared_period(at));
        let mut names = world.setup.context.terms.keys();
        let title = match (names.next(), names.next()) {
            (Some(one), None) => format!("COMPARED WITH {}", one.as_str().to_uppercase()),
            _ => "COMPARED WITH THE PROVIDERS".to_owned(),
        };
        self.add_heading(
            &title,
            &extent.map(|one| format!("last {one}")).unwrap_or_default(),
        );
        let acknowledged: usize = snapshot.live.iter().map(|one| one.acknowledged).sum();
        let result = if split.may_include_charged_payments() {
            "apart from the open payments above, the charges match"
        } else {
            "the charges match our payments"
        };
        let line = match acknowledged {
            0 => format!("   {result}"),
            _ => format!("   {result}, except {acknowledged} acknowledged"),
        };
        self.add_row_with_link_target(Line::plain(line), None);
    }
}

/// The payments and orders that the Overview already shows, in its table of payment states or in the findings of live
/// reconciliation.
struct AlreadyShownPayments<'s> {
    rules: &'s [RuleReport],
    records: HashSet<&'s RecordId>,
    orders: BTreeSet<&'s OrderId>,
}

impl<'s> AlreadyShownPayments<'s> {
    fn new(world: &'s ConsoleData, snapshot: &'s Snapshot, assessment: &AlarmAssessment) -> Self {
        let mut in_table = world.unresolved_records();
        in_table.retain(|record| {
            assessment.waiting.is_some() && world.payment_state_at_provider(record).is_some()
        });
        let findings = snapshot.live.iter().flat_map(|one| &one.findings);
        let explaining = findings.filter(|one| ["P2", "P4"].contains(&one.kind.rule_id()));
        Self {
            rules: &snapshot.rules,
            records: in_table.into_iter().map(|record| &record.id).collect(),
            orders: explaining.filter_map(|one| one.order.as_ref()).collect(),
        }
    }

    fn already_shows_violation(&self, rule: &str, violation: &RuleViolation) -> bool {
        if rule == PAID_TWICE_RULE_ID {
            return violation
                .order
                .as_ref()
                .is_some_and(|order| self.orders.contains(order));
        }
        let id = violation.scope.clone().zip(violation.key.clone());
        RULES_SHOWN_IN_PAYMENT_TABLE.contains(&rule)
            && id.is_some_and(|(scope, key)| self.records.contains(&RecordId { scope, key }))
    }

    /// Returns the alarm without the rule violations that the Overview already shows, or `None` if it shows all of
    /// them.
    fn without_shown_violations(&self, alarm: &Alarm) -> Option<Alarm> {
        let mut reports = self.rules.iter();
        let Some(report) = reports.find(|report| Some(&report.rule.id) == alarm.rule.as_ref())
        else {
            return Some(alarm.clone());
        };
        let rule = report.rule.id.as_str();
        if !report
            .violations()
            .iter()
            .any(|one| self.already_shows_violation(rule, one))
        {
            return Some(alarm.clone());
        }
        let mut rest = report.clone();
        if let RuleState::Violated { breaches, .. } = &mut rest.state {
            breaches.retain(|one| !self.already_shows_violation(rule, one));
        }
        let (what, consequence) = alarm::describe_violations(&rest);
        (!rest.violations().is_empty()).then(|| Alarm {
            what,
            consequence,
            money: rest.total_violation_amount(),
            ..alarm.clone()
        })
    }
}
