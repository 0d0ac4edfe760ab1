//! The alarms besides the headline, and the result of live reconciliation.

use std::collections::{BTreeSet, HashSet};

use super::{Story, item_of};
use crate::ui::{Line, Role};
use crate::world::World;
use monitor::alarm::{self, Alarm, Assessment};
use monitor::snapshot::Snapshot;
use monitor::survey::Split;
use payments::ids::{OrderId, RecordId};
use payments::live::is_live_rule;
use payments::rule::{Breach, RuleReport, RuleState};
use payments::time::Instant;

/// The maximum number of other alarms shown.
const OTHERS: usize = 4;

/// The rules whose violations are states of the table: charged but not recorded, and charged twice.
const STATE_RULES: [&str; 2] = ["P1", "P2"];

/// The rule about several paid rows of an order. The provider's findings about that order say more.
const PAID_TWICE: &str = "I1";

impl Story {
    /// Adds the other alarms. A payment that an earlier line counts is not counted again.
    pub(super) fn others(&mut self, world: &World, snapshot: &Snapshot, assessment: &Assessment) {
        let shown = Shown::new(world, snapshot, assessment);
        let others = assessment.shown().into_iter().skip(1);
        let others: Vec<Alarm> = others.filter_map(|alarm| shown.rest_of(alarm)).collect();
        if others.is_empty() {
            return;
        }
        let has_table = !shown.records.is_empty();
        self.heading(
            "ALSO",
            if has_table {
                "besides the payments above"
            } else {
                ""
            },
        );
        for alarm in others.iter().take(OTHERS) {
            let money = if alarm.consequence.is_empty() {
                alarm.money.to_string()
            } else {
                alarm.consequence.clone()
            };
            self.alarm(alarm.level, &alarm.what, &money, item_of(alarm).as_ref());
        }
        if let Some(more) = others.len().checked_sub(OTHERS).filter(|more| *more > 0) {
            self.push(Line::new(Role::Dim, format!("   and {more} more")), None);
        }
    }

    /// Says what was compared with the provider, if no rule of live reconciliation has anything to report.
    pub(super) fn agreement(
        &mut self,
        world: &World,
        snapshot: &Snapshot,
        split: &Split,
        at: Instant,
    ) {
        let live = snapshot.rules.iter().filter(|report| {
            is_live_rule(&report.rule.id) && !matches!(report.state, RuleState::Off { .. })
        });
        let holds: Vec<bool> = live
            .map(|report| matches!(report.state, RuleState::Holds { .. }))
            .collect();
        if holds.is_empty() || holds.contains(&false) {
            return;
        }
        let summaries = snapshot.live.iter();
        let oldest = summaries.min_by_key(|summary| summary.compared.map(|window| window.to));
        let extent = oldest.and_then(|summary| summary.extent(at));
        let mut names = world.setup.context.terms.keys();
        let title = match (names.next(), names.next()) {
            (Some(one), None) => format!("COMPARED WITH {}", one.as_str().to_uppercase()),
            _ => "COMPARED WITH THE PROVIDERS".to_owned(),
        };
        self.heading(
            &title,
            &extent.map(|one| format!("last {one}")).unwrap_or_default(),
        );
        let acknowledged: usize = snapshot.live.iter().map(|one| one.acknowledged).sum();
        let line = if split.shares.keys().any(|state| state.is_charged()) {
            "   apart from the open payments above, the charges match".to_owned()
        } else if acknowledged > 0 {
            format!("   the charges match our payments, except for {acknowledged} acknowledged")
        } else {
            "   the charges match our payments".to_owned()
        };
        self.push(Line::plain(line), None);
    }
}

/// The payments and orders that the table and the provider's findings show.
struct Shown<'s> {
    rules: &'s [RuleReport],
    records: HashSet<&'s RecordId>,
    orders: BTreeSet<&'s OrderId>,
}

impl<'s> Shown<'s> {
    fn new(world: &'s World, snapshot: &'s Snapshot, assessment: &Assessment) -> Self {
        let mut in_table = world.waiting();
        in_table.retain(|record| assessment.waiting.is_some() && world.state_of(record).is_some());
        let findings = snapshot.live.iter().flat_map(|one| &one.findings);
        let explaining = findings.filter(|one| ["P2", "P4"].contains(&one.kind.rule()));
        Self {
            rules: &snapshot.rules,
            records: in_table.into_iter().map(|record| &record.id).collect(),
            orders: explaining.filter_map(|one| one.order.as_ref()).collect(),
        }
    }

    fn has(&self, rule: &str, violation: &Breach) -> bool {
        if rule == PAID_TWICE {
            return violation
                .order
                .as_ref()
                .is_some_and(|order| self.orders.contains(order));
        }
        let id = violation.scope.clone().zip(violation.key.clone());
        STATE_RULES.contains(&rule)
            && id.is_some_and(|(scope, key)| self.records.contains(&RecordId { scope, key }))
    }

    /// Returns an alarm without the violations that are shown already, or `None` if all are.
    fn rest_of(&self, alarm: &Alarm) -> Option<Alarm> {
        let mut reports = self.rules.iter();
        let Some(report) = reports.find(|report| Some(&report.rule.id) == alarm.rule.as_ref())
        else {
            return Some(alarm.clone());
        };
        let rule = report.rule.id.as_str();
        if !report.breaches().iter().any(|one| self.has(rule, one)) {
            return Some(alarm.clone());
        }
        let mut rest = report.clone();
        if let RuleState::Violated { breaches, .. } = &mut rest.state {
            breaches.retain(|one| !self.has(rule, one));
        }
        let (what, consequence) = alarm::describe_violations(&rest, self.rules);
        (!rest.breaches().is_empty()).then(|| Alarm {
            what,
            consequence,
            money: rest.money(),
            ..alarm.clone()
        })
    }
}
