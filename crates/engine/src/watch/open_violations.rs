//! Gives `check` the violations of rules that earlier runs have found, and those of the rows that have
//! changed since the last run. Its own poll reads only the newest rows.
//!
//! A console starts from the same violations and stores its own, but has the store check their rows in the background.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;

use super::item_storage::{ItemStorage, LocalState};
use crate::clock;
use crate::service_store::ServiceStore;
use monitor::remark::Remark;
use monitor::snapshot::{DataWarning, Snapshot};
use monitor::store_error::StoreError;
use payments::query::TimeWindow;
use payments::time::{Instant, Seconds, format_timestamp};
use reconcile::rule::{RuleCheckCoverage, RuleReport, RuleState};
use reconcile::{FoundViolation, OpenViolations, RememberedViolation, RuleCheck};

/// The length of the first period that is checked after a pause. A period that was quick makes the next one longer.
const FIRST_PERIOD: Seconds = Seconds(1_800);
const QUICK_CHECK: Duration = Duration::from_secs(1);

/// The time after which one run stops catching up. The next run continues.
const CATCHING_UP_TIME_LIMIT: Duration = Duration::from_secs(20);

/// The rule that one charge pays only one row. Each of two such rows agrees with the provider, so no comparison finds them.
const SHARED_CHARGE_RULE: &str = "I4";

pub struct ViolationMemory {
    store: Arc<ServiceStore>,
    storage: ItemStorage<RememberedViolation>,
    /// The items that were loaded before the poll.
    loaded: Mutex<Option<OpenViolations>>,
}

/// The remembered violations, and what this run has learned beside its poll.
pub(crate) struct Recalled {
    items: OpenViolations,
    /// The rules whose violations are remembered.
    rules: Vec<String>,
    found: Vec<FoundViolation>,
    /// The rules whose query has failed. Their items stay as they are.
    failures: BTreeMap<String, StoreError>,
    /// The period whose changed rows all other rules have checked.
    checked: TimeWindow,
    /// The time up to which no rule has failed, and from which the next run continues.
    position: Instant,
}

fn is_enforced_by_index(report: &RuleReport) -> bool {
    matches!(
        report.state,
        RuleState::Holds {
            reach: RuleCheckCoverage::Index(_),
            ..
        }
    )
}

pub(crate) fn set_not_known(report: &mut RuleReport, why: String) {
    if matches!(report.state, RuleState::Holds { .. }) {
        report.state = RuleState::NotKnown { why };
    }
}

impl ViolationMemory {
    pub fn new(local: &LocalState, environment: &str, store: Arc<ServiceStore>) -> Self {
        let databases = [(environment.to_owned(), Arc::clone(&store))];
        Self {
            storage: ItemStorage::new("rules".to_owned(), local, &databases),
            store,
            loaded: Mutex::default(),
        }
    }

    /// Has the next poll check the rows that have changed since the last run. It fails only if the database cannot be
    /// inspected: items that cannot be loaded are reported by [`Self::recall`].
    pub(crate) async fn prepare_poll(&self) -> Result<(), StoreError> {
        self.store.inspect_before_poll().await?;
        if let Ok(items) = self.load().await {
            self.store.continue_rule_checks(items.compared_to);
            *self.loaded.lock().await = Some(items);
        }
        Ok(())
    }

    /// Adds the violations that the poll could not see to its snapshot. A rule that cannot be checked that far is NOT
    /// KNOWN.
    pub(crate) async fn recall(&self, snapshot: &mut Snapshot) -> Option<Recalled> {
        let rules = self.store.rules_checked_by_period();
        if rules.is_empty() {
            return None;
        }
        let now = snapshot.db_now;
        let latest = Seconds(self.store.policy().rules.grace_s.unwrap_or(0)).before(now);
        let polled = rules
            .iter()
            .filter_map(|rule| self.store.polled_period(rule));
        let end = polled.map(|period| period.to).min().unwrap_or(latest);
        let all = snapshot.rules.iter_mut();
        let reports: Vec<&mut RuleReport> = all
            .filter(|report| rules.contains(&report.rule.id) && !is_enforced_by_index(report))
            .collect();
        let to_check = reports
            .iter()
            .map(|report| report.rule.id.clone())
            .collect();
        let recalled = self.check_rows(to_check, end).await;
        snapshot
            .storage
            .unreadable
            .extend(self.storage.unreadable());
        let recalled = match recalled {
            Ok(recalled) => recalled,
            Err(error) => {
                for report in reports {
                    set_not_known(
                        report,
                        format!("earlier violations could not be checked: {error}"),
                    );
                }
                return None;
            }
        };
        for report in reports {
            report.add_violations(&recalled.found, recalled.checked.from, now);
            if let Some(error) = recalled.failures.get(&report.rule.id) {
                set_not_known(
                    report,
                    format!("earlier rows could not be checked: {error}"),
                );
            } else if recalled.checked.to < end {
                let since = format_timestamp(recalled.checked.to);
                set_not_known(
                    report,
                    format!(
                        "the rows that changed since {since} are not checked yet. The next run continues"
                    ),
                );
            }
        }
        Some(Recalled { rules, ..recalled })
    }

    pub(crate) fn unreadable(&self) -> Vec<DataWarning> {
        self.storage.unreadable()
    }

    /// Loads the remembered violations for a console, and has their periods checked before any other older rows.
    pub(crate) async fn queue_remembered_periods(&self) -> Result<OpenViolations, StoreError> {
        let items = self.load().await?;
        let rules: BTreeSet<&String> = items.open().map(|(_, item)| &item.rule).collect();
        for rule in rules {
            self.store
                .queue_rule_checks(rule, &items.periods_to_check(rule));
        }
        Ok(items)
    }

    /// Stores the violations that a console shows, and ends those that it has seen go. The position of `check` stays.
    pub(crate) async fn remember_polled(&self, items: &mut OpenViolations, snapshot: &Snapshot) {
        // Rows that are hidden or late would end violations that still exist.
        if !snapshot.warnings.is_empty() {
            return;
        }
        let rules = self.store.rules_checked_by_period();
        let found = self.store.polled_violations();
        let mut updated = items.clone();
        for report in &snapshot.rules {
            if rules.contains(&report.rule.id) && !self.store.has_queued_checks(&report.rule.id) {
                updated.record_rule(report, &found, snapshot.db_now);
            }
        }
        if updated == *items {
            return;
        }
        *items = updated;
        if let Err(error) = self.storage.save(Some(&self.store), items, None).await {
            tracing::warn!(%error, "the violations of rules could not be stored");
        }
    }

    async fn load(&self) -> Result<OpenViolations, StoreError> {
        let shared = self
            .store
            .load_open_items_beside_polls(self.storage.subject())
            .await?;
        let mut items = self.storage.merge_with_own(vec![shared]);
        // Only their times are used, so those of another database can do no harm. Its position could skip our rows.
        let mut others = self.storage.of_other_configurations();
        others.compared_to = items.compared_to.or(others.compared_to);
        others.entries.retain(|id, _| {
            items
                .entries
                .get(id)
                .is_none_or(|own| own.content.is_none())
        });
        items.merge(&others);
        Ok(items)
    }

    /// Checks the periods of the remembered violations, and the rows that changed between the last run and `end`.
    async fn check_rows(
        &self,
        mut rules: Vec<String>,
        end: Instant,
    ) -> Result<Recalled, StoreError> {
        let loaded = self.loaded.lock().await.take();
        let items = match loaded {
            Some(items) => items,
            None => self.load().await?,
        };
        let mut checks = Vec::new();
        for rule in &rules {
            for mut period in items.periods_to_check(rule) {
                period.to = period.to.min(end);
                checks.push(RuleCheck {
                    rule: rule.clone(),
                    period,
                });
            }
        }
        let start = items.compared_to.unwrap_or(end).min(end);
        let (mut from, mut position, mut length) = (start, start, FIRST_PERIOD);
        let (mut found, mut failures) = (Vec::new(), BTreeMap::new());
        if items.compared_to.is_none() && rules.iter().any(|rule| rule == SHARED_CHARGE_RULE) {
            found = self.find_shared_charges(end).await;
        }
        let elapsed = clock::stopwatch();
        while (from < end || !checks.is_empty()) && elapsed() < CATCHING_UP_TIME_LIMIT {
            let period = TimeWindow {
                from,
                to: length.after(from).min(end),
            };
            if from < end {
                let unchecked = rules.iter().filter(|rule| {
                    self.store
                        .polled_period(rule)
                        .is_none_or(|polled| from < polled.from)
                });
                checks.extend(unchecked.map(|rule| RuleCheck {
                    rule: rule.clone(),
                    period,
                }));
            }
            let took = clock::stopwatch();
            let results = self.store.check_rules(&checks).await?;
            for (check, result) in checks.drain(..).zip(results) {
                match result {
                    Ok(violations) => {
                        found.extend(violations.into_iter().map(|violation| FoundViolation {
                            check: check.clone(),
                            violation,
                        }));
                    }
                    Err(error) => {
                        rules.retain(|rule| *rule != check.rule);
                        failures.insert(check.rule, error);
                    }
                }
            }
            from = period.to;
            if failures.is_empty() {
                position = from;
            }
            if took() < QUICK_CHECK {
                length = Seconds(length.0.saturating_mul(4));
            }
        }
        Ok(Recalled {
            items,
            rules,
            found,
            failures,
            checked: TimeWindow {
                from: start,
                to: from,
            },
            position,
        })
    }

    /// Checks the window that a first run compares with the provider. The result claims nothing about that window, so
    /// a table that is too large for one query is left to `--audit`.
    async fn find_shared_charges(&self, end: Instant) -> Vec<FoundViolation> {
        let period = TimeWindow {
            from: self.store.policy().compare_back.before(end),
            to: end,
        };
        let check = RuleCheck {
            rule: SHARED_CHARGE_RULE.to_owned(),
            period,
        };
        let mut results = self
            .store
            .check_rules(std::slice::from_ref(&check))
            .await
            .unwrap_or_default();
        let Some(Ok(violations)) = results.pop() else {
            return Vec::new();
        };
        violations
            .into_iter()
            .map(|violation| FoundViolation {
                check: check.clone(),
                violation,
            })
            .collect()
    }

    /// Stores the violations that the snapshot has ended with.
    pub(crate) async fn remember(&self, recalled: Recalled, snapshot: &mut Snapshot) {
        let Recalled {
            mut items,
            rules,
            mut found,
            failures,
            mut position,
            checked,
        } = recalled;
        found.extend(self.store.polled_violations());
        for report in snapshot
            .rules
            .iter()
            .filter(|report| rules.contains(&report.rule.id))
        {
            if !failures.contains_key(&report.rule.id) {
                items.record_rule(report, &found, snapshot.db_now);
            } else if !report.violations().is_empty() {
                // What it found before it failed is not stored, so the next run has to find it again.
                position = checked.from;
            }
        }
        items.advance(position, snapshot.db_now);
        let Err(error) = self.storage.save(Some(&self.store), &items, None).await else {
            return;
        };
        snapshot.storage.is_unsaved = true;
        if snapshot.live.is_empty() && snapshot.storage.unreadable.is_empty() {
            snapshot.remarks.push(Remark::Other(format!(
                "Violations of rules are forgotten, because they cannot be stored ({error}). \
                 Set XDG_STATE_HOME to a directory that you can write to"
            )));
        }
    }
}
