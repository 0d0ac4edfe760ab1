//! Gives `check` the violations of the rules about money that earlier runs have found, and those of the rows that have
//! changed since the last run. Its own poll reads only the newest rows.

use std::sync::Arc;
use std::time::Duration;

use super::clock;
use super::item_storage::{ItemStorage, LocalState};
use monitor::snapshot::Snapshot;
use monitor::store_error::StoreError;
use payments::live::{MoneyRule, OpenViolations, RememberedViolation};
use payments::query::TimeWindow;
use payments::rule::{RuleState, RuleViolation};
use payments::time::{Instant, Seconds, format_timestamp};
use store::postgres::PgStore;

/// The length of the first period that is checked after a pause. A period that was quick makes the next one longer.
const FIRST_PERIOD: Seconds = Seconds(1_800);
const QUICK_CHECK: Duration = Duration::from_millis(250);

/// The time after which one run stops catching up. The next run continues.
const CATCHING_UP_TIME_LIMIT: Duration = Duration::from_secs(20);

pub struct ViolationMemory {
    store: Arc<PgStore>,
    storage: ItemStorage<RememberedViolation>,
}

/// The remembered violations, and the time up to which all changed rows have been checked.
pub(crate) struct Recalled {
    items: OpenViolations,
    checked_to: Instant,
}

impl ViolationMemory {
    pub fn new(local: &LocalState, environment: &str, store: Arc<PgStore>) -> Self {
        let databases = [(environment.to_owned(), Arc::clone(&store))];
        Self {
            storage: ItemStorage::new("rules".to_owned(), local, &databases),
            store,
        }
    }

    /// Adds the violations that the poll could not see to its snapshot. A rule that cannot be checked that far is NOT
    /// KNOWN.
    pub(crate) async fn recall(&self, snapshot: &mut Snapshot) -> Option<Recalled> {
        let is_on = |state: &RuleState| !matches!(state, RuleState::Off { .. });
        let now = snapshot.db_now;
        let all = snapshot.rules.iter_mut();
        let reports: Vec<_> = all
            .filter(|one| MoneyRule::of_report(one).is_some() && is_on(&one.state))
            .collect();
        if reports.is_empty() {
            return None;
        }
        let (found, recalled, gap) = match self.check_remembered_rows(now).await {
            Ok((found, recalled)) => {
                let gap = (recalled.checked_to < now).then(|| {
                    let since = format_timestamp(recalled.checked_to);
                    format!("the rows that changed since {since} are not checked yet. The next run continues")
                });
                (found, Some(recalled), gap)
            }
            Err(error) => (
                Vec::new(),
                None,
                Some(format!("earlier violations could not be checked: {error}")),
            ),
        };
        snapshot
            .storage
            .unreadable
            .extend(self.storage.unreadable());
        for report in reports {
            let own = found.iter().filter(|(rule, _)| *rule == report.rule.id);
            report.add_violations(own.map(|(_, one)| one.clone()).collect(), now);
            if let (RuleState::Holds { .. }, Some(why)) = (&report.state, gap.clone()) {
                report.state = RuleState::NotKnown { why };
            }
        }
        recalled
    }

    async fn check_remembered_rows(
        &self,
        now: Instant,
    ) -> Result<(Vec<(String, RuleViolation)>, Recalled), StoreError> {
        let shared = self.store.load_open_items(self.storage.subject()).await?;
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
        let end = Seconds(self.store.policy().rules.grace_s.unwrap_or(0)).before(now);
        let mut periods = items.periods_to_check();
        for period in &mut periods {
            period.to = period.to.min(end);
        }
        let (mut from, mut length) = (items.compared_to.unwrap_or(end).min(end), FIRST_PERIOD);
        let mut found = Vec::new();
        let elapsed = clock::stopwatch();
        while (from < end || !periods.is_empty()) && elapsed() < CATCHING_UP_TIME_LIMIT {
            let to = length.after(from).min(end);
            periods.extend((from < to).then_some(TimeWindow { from, to }));
            let took = clock::stopwatch();
            found.extend(
                self.store
                    .check_money_rules(&std::mem::take(&mut periods))
                    .await?,
            );
            from = to;
            if took() < QUICK_CHECK {
                length = Seconds(length.0.saturating_mul(4));
            }
        }
        let checked_to = if from < end { from } else { now };
        Ok((found, Recalled { items, checked_to }))
    }

    /// Stores the violations that the snapshot has ended with.
    pub(crate) async fn remember(&self, recalled: Recalled, snapshot: &mut Snapshot) {
        let Recalled {
            mut items,
            checked_to,
        } = recalled;
        items.record_run(&snapshot.rules, checked_to, snapshot.db_now);
        let Err(error) = self.storage.save(Some(&self.store), &items, None).await else {
            return;
        };
        snapshot.storage.is_unsaved = true;
        if snapshot.live.is_empty() && snapshot.storage.unreadable.is_empty() {
            snapshot.remarks.push(format!(
                "Violations of rules I1 and I17 are forgotten, because they cannot be stored ({error}). \
                 Set XDG_STATE_HOME to a directory that you can write to"
            ));
        }
    }
}
