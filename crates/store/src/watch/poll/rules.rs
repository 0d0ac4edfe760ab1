//! Checks the rules. Polls check the last few seconds (windows), and background work checks older
//! rows (slices).
//!
//! A rule that reads by key has new rows only after a scan, so a console checks its window then.
//!
//! Both run the same statement on the rows changed in a time range. A violation stays until its
//! range is checked again and no longer shows it. A failed query or a missing policy value makes
//! the rule NOT KNOWN.

mod entry;
mod one_record;
mod periods;

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use super::{QueryTransaction, SharedPollingState};
use crate::lock_ignoring_poison;
use crate::options::StoreOptions;
use crate::sql::reading::{
    ReadOnlyConnection, SqlParameter, StatementRequest, TransactionAfterPrefetch,
};
use crate::sql::working_set::scan::Scan;
use entry::RuleCheckState;
pub(crate) use entry::{OlderRowsRangeToCheck, RowChangeTimeRange};
use mapping::profile::{PreparedRule, RowsCheckedPerRuleRun};
use monitor::checking::SCANNING_TABLES;
use monitor::snapshot::OperatorAttentionLevel;
use monitor::store_error::StoreError;
use payments::policy::RuleParameters;
use payments::time::{Instant, Seconds};
use reconcile::rule::{RuleMetadata, RuleReport, RuleState, RuleViolation};

/// How far back the first poll checks a rule. Background work checks the older rows in slices.
const FIRST_RULE_CHECK_LOOKBACK: Seconds = Seconds(60);

/// The first window goes on where an earlier run has ended, unless that is longer ago than this.
const MAX_CONTINUED_PAUSE: Seconds = Seconds(660);

/// The longest interval between two checks of a rule during the first `STARTUP_PHASE_DURATION` after startup. A user
/// who opens the console during an incident then need not wait for a rule that normally runs once a minute.
const STARTUP_RULE_CHECK_INTERVAL: Seconds = Seconds(10);
const STARTUP_PHASE_DURATION: Seconds = Seconds(90);

/// A rule whose check takes this long keeps its own cadence from the start.
const SLOW_RULE_CHECK: Duration = Duration::from_millis(100);

/// After a rule is checked on the newest rows, it pauses 10 s for each millisecond that the check took, up to this
/// limit, so that a violation is on screen within a minute.
const MAX_RULE_CHECK_PAUSE: Seconds = Seconds(40);

/// Each checked time window overlaps the previous one by this much, because a row is committed a moment after its
/// timestamp.
const CHECK_WINDOW_OVERLAP: Seconds = Seconds(3);

/// While nobody uses the console, each repeated rule check of old rows is followed by a pause of this many times its
/// duration. That limits the checks to 0.03 % of one core.
const IDLE_PAUSE_TO_CHECK_TIME_RATIO: u32 = 3_000;

/// Repeated rule checks of old rows add to a pause that is owed, and they are suspended while the owed pause is at
/// least this long. A small database never reaches this limit.
const MAX_OUTSTANDING_RULE_RECHECK_PAUSE: Duration = Duration::from_mins(15);

/// The overlap of the windows of a rule that reads by key, whose older rows are checked less often.
const SCANNED_WINDOW_OVERLAP: Seconds = Seconds(60);

/// The most by which a rule looks back beyond the start of its window.
const LONGEST_LEAD: Seconds = Seconds(300);

/// How far back a console first checks the rules that read by key, and when it begins with their older rows.
const FIRST_SCANNED_LOOKBACK: Seconds = Seconds(3_600);
const FIRST_SWEEP_DELAY: Seconds = Seconds(45);

/// Which rules are checked on the newest rows, as far as they are due.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RuleRound {
    All,
    /// Those that do not read by key.
    Poll,
    /// Those that do.
    AfterScan,
    Untried,
    None,
}

const FIND_UNIQUE_INDEX_SQL: &str = include_str!("rules/proof.sql");

/// The check progress and the violations of every rule, by rule id.
#[derive(Default)]
pub(crate) struct RuleCheckTracker {
    entries: BTreeMap<String, RuleCheckState>,
    /// The time at which this connection first checked the rules on the newest rows. It is by the database's clock,
    /// like the field `now`, which schedules the checks of older rows.
    began: Option<Instant>,
    now: Instant,
    /// The time spent checking older rows on this connection.
    pub(crate) spent: Duration,
    attention: OperatorAttentionLevel,
    /// The remaining time for which repeated rule checks of older rows have to pause. Each repeated check adds to it,
    /// and it shrinks as time passes.
    owed_rest: Duration,
    /// The time up to which an earlier run has checked the rules.
    position: Option<Instant>,
}

impl RuleCheckTracker {
    /// Returns a report for every rule, including the rules that cannot be checked on this schema.
    pub(crate) fn rule_reports(
        &self,
        rules: &[PreparedRule],
        off: &[(RuleMetadata, String)],
        policy: &RuleParameters,
    ) -> Vec<RuleReport> {
        let judged = rules.iter().map(|file| {
            let state = match why_rule_cannot_run(file, policy) {
                Some(why) => RuleState::NotKnown { why },
                None if file.checked.can_read_by_key() && self.has_no_result(file) => {
                    RuleState::NotKnown {
                        why: SCANNING_TABLES.to_owned(),
                    }
                }
                None => self.entries.get(&file.rule.id).map_or_else(
                    || RuleCheckState::default().to_rule_state(),
                    RuleCheckState::to_rule_state,
                ),
            };
            RuleReport {
                rule: file.rule.clone(),
                state,
            }
        });
        let not_judged = off.iter().map(|(rule, why)| RuleReport {
            rule: rule.clone(),
            state: RuleState::Off { why: why.clone() },
        });
        let mut reports: Vec<RuleReport> = judged.chain(not_judged).collect();
        // Built-in rules before the team's own, and I2 before I10.
        reports.sort_by_key(|report| {
            let id = &report.rule.id;
            (
                !id.starts_with('I'),
                id.chars().next(),
                id.len(),
                id.clone(),
            )
        });
        reports
    }

    /// Returns the next consistency rule to check against older rows, with the time range of those rows. Rules take
    /// turns so that a slow one does not delay the others, and a rule that was not checked on the newest rows because
    /// it lacks a policy value is skipped.
    pub(crate) fn next_rule_check_on_older_rows<'a>(
        &self,
        rules: &'a [PreparedRule],
        options: &StoreOptions,
    ) -> Option<(&'a PreparedRule, OlderRowsRangeToCheck)> {
        let may_repeat = self.owed_rest < MAX_OUTSTANDING_RULE_RECHECK_PAUSE;
        rules
            .iter()
            .filter(|file| file.unfit.is_none() && file.coverage == RowsCheckedPerRuleRun::Window)
            .filter_map(|file| {
                let entry = self
                    .entries
                    .get(&file.rule.id)
                    .filter(|entry| may_repeat || !entry.has_checked_all_rows())?;
                Some((
                    (!entry.is_urgent(), entry.queue_position()),
                    file,
                    entry.next_older_rows_range(options.audit_every, self.now)?,
                ))
            })
            .min_by_key(|(turns, _, _)| *turns)
            .map(|(_, file, slice)| (file, slice))
    }

    fn has_no_result(&self, file: &PreparedRule) -> bool {
        self.entries
            .get(&file.rule.id)
            .is_none_or(RuleCheckState::has_no_result)
    }

    /// Puts off every check of older rows that has to scan a table.
    pub(crate) fn pause_sweeps(&mut self, until: Instant) {
        for entry in self.entries.values_mut() {
            entry.sweep_after = entry.sweep_after.and(Some(until));
        }
    }

    pub(super) fn is_recalling(&self) -> bool {
        self.entries.values().any(RuleCheckState::is_recalling)
    }

    pub(crate) fn has_urgent_check(&self, rules: &[PreparedRule], options: &StoreOptions) -> bool {
        self.next_rule_check_on_older_rows(rules, options)
            .and_then(|(file, _)| self.entries.get(&file.rule.id))
            .is_some_and(RuleCheckState::is_urgent)
    }

    /// Charges the duration of a rule check on older rows to the time budget for repeated checks.
    pub(crate) fn record_recheck_time(&mut self, file: &PreparedRule, took: Duration) {
        if self.attention != OperatorAttentionLevel::Close
            && self.rule_state_mut(file).has_checked_all_rows()
        {
            self.owed_rest = self
                .owed_rest
                .saturating_add(took.saturating_mul(IDLE_PAUSE_TO_CHECK_TIME_RATIO));
        }
    }

    pub(crate) fn rule_state_mut(&mut self, file: &PreparedRule) -> &mut RuleCheckState {
        self.entries.entry(file.rule.id.clone()).or_default()
    }

    /// Restarts all rule checks after a lost connection, because the new connection may lead to a different database.
    /// Known violations are kept until they are checked again.
    pub(super) fn restart_all_checks(&mut self) {
        (self.began, self.spent) = (None, Duration::ZERO);
        self.entries
            .values_mut()
            .for_each(RuleCheckState::restart_checks);
    }

    /// Advances the clock by which rule checks of older rows are scheduled. For a database that is not on the screen,
    /// the clock advances only at intervals, so that all checks that are due run in one batch.
    fn advance_clock_for_older_row_checks(
        &mut self,
        attention: OperatorAttentionLevel,
        now: Instant,
    ) {
        self.attention = attention;
        if attention == OperatorAttentionLevel::Close {
            self.owed_rest = Duration::ZERO;
        }
        if self.began.is_none()
            || attention != OperatorAttentionLevel::Distant
            || MAX_RULE_CHECK_PAUSE.after(self.now) <= now
        {
            let passed = now
                .signed_duration_since(self.now)
                .to_std()
                .unwrap_or_default();
            self.owed_rest = self.owed_rest.saturating_sub(passed);
            self.now = now;
        }
        self.began.get_or_insert(now);
    }

    fn is_in_round(&self, file: &PreparedRule, round: RuleRound, now: Instant) -> bool {
        let is_due = self.is_check_due(file, self.attention, now);
        let reads_by_key = file.checked.can_read_by_key();
        match round {
            RuleRound::All => is_due,
            RuleRound::Poll => is_due && !reads_by_key,
            RuleRound::AfterScan => {
                let entry = self.entries.get(&file.rule.id);
                let tried = entry
                    .filter(|entry| entry.window_failed.is_none())
                    .and_then(|entry| entry.tried);
                // A rule that skipped this scan would have to wait for the whole pause before the next.
                reads_by_key
                    && (file.rule.cadence <= MAX_RULE_CHECK_PAUSE
                        || tried.is_none_or(|(at, _)| file.rule.cadence.after(at) <= now))
            }
            RuleRound::Untried => self
                .entries
                .get(&file.rule.id)
                .is_none_or(|entry| entry.tried.is_none()),
            RuleRound::None => false,
        }
    }

    fn is_check_due(
        &self,
        file: &PreparedRule,
        attention: OperatorAttentionLevel,
        now: Instant,
    ) -> bool {
        let Some(entry) = self.entries.get(&file.rule.id) else {
            return true;
        };
        let Some((tried, took)) = entry.tried else {
            return true;
        };
        // The reason of a failure, such as a lock, must not stay on the screen for a long cadence.
        if entry.window_failed.is_some() && MAX_RULE_CHECK_PAUSE.after(tried) <= now {
            return true;
        }
        let cadence = match attention {
            OperatorAttentionLevel::Distant => MAX_RULE_CHECK_PAUSE.max(file.rule.cadence),
            OperatorAttentionLevel::Close | OperatorAttentionLevel::Unattended => {
                let eager = self
                    .began
                    .is_none_or(|began| now < STARTUP_PHASE_DURATION.after(began));
                if eager && took < SLOW_RULE_CHECK {
                    file.rule.cadence.min(STARTUP_RULE_CHECK_INTERVAL)
                } else {
                    let rest = Seconds(took.saturating_mul(10_000).as_secs());
                    file.rule.cadence.max(rest.min(MAX_RULE_CHECK_PAUSE))
                }
            }
        };
        cadence.after(tried) <= now
    }

    /// Returns the time range of the rows that no poll has checked against the consistency rule `id` yet. The range
    /// ends at `until`, which leaves out the rows that are too recent to be checked.
    fn next_check_window(&self, id: &str, until: Instant) -> RowChangeTimeRange {
        let read = self.entries.get(id).and_then(|entry| entry.read_to);
        let mut since = FIRST_RULE_CHECK_LOOKBACK.before(until);
        if let Some(read) = read {
            since = CHECK_WINDOW_OVERLAP.before(read);
        } else if let Some(position) = self.position
            && position >= MAX_CONTINUED_PAUSE.before(until)
        {
            since = since.min(position);
        }
        RowChangeTimeRange { since, until }
    }

    /// Does the same for a rule that reads by key, whose window ends with the scan.
    fn window_after_scan(
        &mut self,
        file: &PreparedRule,
        scan: &Scan,
        grace: Seconds,
        round: RuleRound,
    ) -> RowChangeTimeRange {
        let mut window = self.next_check_window(&file.rule.id, grace.before(scan.at));
        let entry = self.rule_state_mut(file);
        if round != RuleRound::AfterScan {
            // A command checks older rows only when it is asked to, and then at once.
            entry.sweep_after = Some(Instant::UNIX_EPOCH);
            return window;
        }
        entry
            .sweep_after
            .get_or_insert(FIRST_SWEEP_DELAY.after(scan.at));
        let wanted = match entry.read_to {
            Some(read) => SCANNED_WINDOW_OVERLAP.before(read),
            None => FIRST_SCANNED_LOOKBACK.before(scan.at),
        };
        let covered = LONGEST_LEAD.after(scan.reach.before(scan.at));
        window.since = window.since.min(wanted.max(covered));
        window
    }
}

/// Returns the rules of a round with their windows. Those that lack their scan become NOT KNOWN instead.
fn due_checks<'r>(
    rules: &'r [PreparedRule],
    policy: &RuleParameters,
    shared: &mut SharedPollingState,
    round: RuleRound,
    now: Instant,
) -> Vec<(&'r PreparedRule, RowChangeTimeRange)> {
    let grace = Seconds(policy.grace_s.unwrap_or(0));
    let scan = shared.scans.current();
    let tracker = &mut shared.rules;
    tracker.advance_clock_for_older_row_checks(shared.attention, now);
    let mut due = Vec::new();
    for file in rules
        .iter()
        .filter(|file| why_rule_cannot_run(file, policy).is_none())
    {
        match (file.checked.can_read_by_key(), &scan) {
            (true, Err(why)) => tracker.rule_state_mut(file).window_failed = Some(why.clone()),
            _ if !tracker.is_in_round(file, round, now) => {}
            (true, Ok(scan)) => {
                due.push((file, tracker.window_after_scan(file, scan, grace, round)));
            }
            (false, _) => due.push((
                file,
                tracker.next_check_window(&file.rule.id, grace.before(now)),
            )),
        }
    }
    due
}

/// Returns the reason why a rule cannot be checked at all: its file does not match the tables, or the policy lacks a
/// value that it needs.
fn why_rule_cannot_run(file: &PreparedRule, policy: &RuleParameters) -> Option<String> {
    if let Some(off) = &file.unfit {
        return Some(off.to_string());
    }
    let values = file.needs.first().map(|_| serde_json::json!(policy))?;
    // Named as they are written in the configuration.
    let missing: Vec<&str> = file
        .needs
        .iter()
        .filter(|need| values.get(need).is_none_or(serde_json::Value::is_null))
        .map(|need| need.strip_suffix("_s").unwrap_or(need))
        .collect();
    let verb = if missing.len() == 1 { "is" } else { "are" };
    if missing.is_empty() {
        None
    } else {
        Some(format!(
            "{} {verb} not set in [policy.rules]",
            missing.join(", ")
        ))
    }
}

/// Checks one rule against the rows changed in a time range.
pub(crate) async fn fetch_rule_violations(
    file: &PreparedRule,
    stretch: RowChangeTimeRange,
    policy: &RuleParameters,
    reading: &mut ReadOnlyConnection,
) -> Result<Vec<RuleViolation>, StoreError> {
    reading
        .fetch(&statement_for_rule_check(file, stretch, policy))
        .await
}

fn statement_for_rule_check(
    file: &PreparedRule,
    stretch: RowChangeTimeRange,
    policy: &RuleParameters,
) -> StatementRequest {
    let given = [
        SqlParameter::At(stretch.since),
        SqlParameter::At(stretch.until),
        SqlParameter::json(policy),
    ];
    StatementRequest::fetch_rows(&file.checked, &given)
}

/// Returns the query that looks for a unique index which enforces a rule.
fn enforcing_index_query(file: &PreparedRule) -> Option<StatementRequest> {
    let proof = file.proof.clone()?;
    let given = [
        SqlParameter::Text(proof.table),
        SqlParameter::Texts(proof.columns),
        SqlParameter::Text(proof.only),
    ];
    Some(StatementRequest::catalogue_query(
        FIND_UNIQUE_INDEX_SQL,
        &given,
    ))
}

/// Returns the name of the unique index that enforces a rule, if there is one.
async fn find_index_enforcing_rule(
    file: &PreparedRule,
    reading: &mut ReadOnlyConnection,
) -> Option<String> {
    reading
        .fetch(&enforcing_index_query(file)?)
        .await
        .ok()?
        .pop()
}

/// Checks the rules that are due against the newest rows. It is the last part of a poll.
pub(crate) async fn check_rules_on_newest_rows(
    policy: &RuleParameters,
    asking: &mut QueryTransaction<'_>,
    shared_state: &Mutex<SharedPollingState>,
    round: RuleRound,
) {
    let now = asking.reading.now;
    let rules = &asking.bound.profile.rules;
    let due = due_checks(
        rules,
        policy,
        &mut lock_ignoring_poison(shared_state),
        round,
        now,
    );
    let proofs: Vec<StatementRequest> = due
        .iter()
        .filter_map(|(file, _)| enforcing_index_query(file))
        .collect();
    asking
        .prefetch(proofs, TransactionAfterPrefetch::Continue)
        .await;
    let mut checks = Vec::new();
    let mut requests = Vec::new();
    for (file, stretch) in due {
        let before = asking.reading.spent;
        let index = find_index_enforcing_rule(file, asking.reading).await;
        requests.extend(
            index
                .is_none()
                .then(|| statement_for_rule_check(file, stretch, policy)),
        );
        checks.push((
            file,
            stretch,
            index,
            asking.reading.spent.saturating_sub(before),
        ));
    }
    asking
        .prefetch(requests, TransactionAfterPrefetch::Commit)
        .await;
    for (file, stretch, index, proof_took) in checks {
        let before = asking.reading.spent;
        let found = match index {
            Some(_) => Ok(Vec::new()),
            None => fetch_rule_violations(file, stretch, policy, asking.reading).await,
        };
        let took = proof_took + asking.reading.spent.saturating_sub(before);
        let mut shared_state = lock_ignoring_poison(shared_state);
        let entry = shared_state.rules.rule_state_mut(file);
        entry.tried = Some((now, found.as_ref().map_or(Duration::ZERO, |_| took)));
        let found = found.map_err(|why| why.to_string());
        match file.coverage {
            RowsCheckedPerRuleRun::Window => entry.record_newest_rows_result(stretch, found, now),
            RowsCheckedPerRuleRun::AllRows => {
                entry.record_full_check_result(stretch.until, found, now);
            }
        }
        entry.set_index(index);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use OperatorAttentionLevel::{Close, Distant};
    use chrono::DateTime;
    use mapping::profile::{QueryProfile, SchemaInstallLevel};
    use sqlx::postgres::PgConnectOptions;

    fn instant_at_second(second: i64) -> Instant {
        DateTime::from_timestamp(1_800_000_000 + second, 0).unwrap()
    }

    fn rules_for_reference_schema() -> Vec<PreparedRule> {
        QueryProfile::for_schema(
            &mapping::built_in::reference_schema(),
            SchemaInstallLevel::Current,
        )
        .rules
    }

    #[test]
    fn rule_with_missing_setting_is_not_known_and_names_the_setting() {
        let reports = RuleCheckTracker::default().rule_reports(
            &rules_for_reference_schema(),
            &[],
            &RuleParameters::default(),
        );
        let i5 = reports
            .iter()
            .find(|report| report.rule.id == "I5")
            .unwrap();
        assert_eq!(
            i5.state,
            RuleState::NotKnown {
                why: "retention is not set in [policy.rules]".to_owned()
            }
        );
    }

    #[test]
    fn rules_are_checked_more_often_just_after_startup() {
        let rules = rules_for_reference_schema();
        let slow = rules
            .iter()
            .find(|file| file.rule.cadence > STARTUP_RULE_CHECK_INTERVAL)
            .unwrap();
        let mut cache = RuleCheckTracker {
            began: Some(instant_at_second(0)),
            ..RuleCheckTracker::default()
        };
        cache.rule_state_mut(slow).tried = Some((instant_at_second(5), Duration::ZERO));
        assert!(
            !cache.is_check_due(slow, Close, instant_at_second(14))
                && cache.is_check_due(slow, Close, instant_at_second(15))
        );
        assert!(
            !cache.is_check_due(slow, Distant, instant_at_second(44)),
            "but not of a database that nobody looks at"
        );
        cache.rule_state_mut(slow).tried = Some((instant_at_second(5), SLOW_RULE_CHECK));
        assert!(
            !cache.is_check_due(slow, Close, instant_at_second(15)),
            "and not if the check is expensive"
        );
        cache.rule_state_mut(slow).tried = Some((instant_at_second(95), Duration::ZERO));
        assert!(
            !cache.is_check_due(slow, Close, instant_at_second(110))
                && cache.is_check_due(slow, Close, slow.rule.cadence.after(instant_at_second(95)))
        );
        // After a loss it may be another database, and somebody looks because of it.
        cache.restart_all_checks();
        assert!(cache.is_check_due(slow, Close, instant_at_second(110)));
    }

    #[test]
    fn old_row_checks_of_off_screen_database_fall_due_in_batches() {
        let mut cache = RuleCheckTracker::default();
        let ticks = [
            (Distant, 0),
            (Distant, 39),
            (Distant, 40),
            (Distant, 50),
            (Close, 52),
        ]
        .map(|(attention, now)| {
            cache.advance_clock_for_older_row_checks(attention, instant_at_second(now));
            cache.now
        });
        assert_eq!(ticks, [0, 0, 40, 40, 52].map(instant_at_second));
        cache.restart_all_checks();
        cache.advance_clock_for_older_row_checks(Distant, instant_at_second(-900));
        assert_eq!(
            cache.now,
            instant_at_second(-900),
            "after a jump of the clock"
        );
    }

    #[test]
    fn idle_console_throttles_repeated_rule_checks_but_not_the_first_scan() {
        let rules: Vec<_> = rules_for_reference_schema().into_iter().take(1).collect();
        let options = StoreOptions::new(PgConnectOptions::new_without_pgpass());
        let mut cache = RuleCheckTracker::default();
        let first = cache.next_check_window(&rules[0].rule.id, instant_at_second(0));
        cache.rule_state_mut(&rules[0]).record_newest_rows_result(
            first,
            Ok(Vec::new()),
            instant_at_second(0),
        );
        let mut slices_at = |attention, second| {
            let took = Duration::from_millis(20);
            let mut slices = 0;
            cache.advance_clock_for_older_row_checks(attention, instant_at_second(second));
            while let Some((file, slice)) = cache.next_rule_check_on_older_rows(&rules, &options) {
                cache.record_recheck_time(file, took);
                cache.rule_state_mut(file).record_older_rows_result(
                    slice,
                    Ok(Vec::new()),
                    instant_at_second(second),
                    took,
                );
                slices += 1;
            }
            slices
        };
        let pass = slices_at(OperatorAttentionLevel::Unattended, 0);
        assert!(pass > 30, "{pass}");
        assert_eq!(slices_at(OperatorAttentionLevel::Unattended, 600), 15);
        assert_eq!(slices_at(OperatorAttentionLevel::Unattended, 660), 1);
        assert_eq!(slices_at(Close, 661), pass - 16);
    }

    #[test]
    fn rules_are_checked_in_turn_until_each_has_covered_all_rows() {
        let rules: Vec<_> = rules_for_reference_schema().into_iter().take(2).collect();
        let options = StoreOptions::new(PgConnectOptions::new_without_pgpass());
        let mut cache = RuleCheckTracker {
            now: instant_at_second(0),
            ..RuleCheckTracker::default()
        };
        assert!(
            cache
                .next_rule_check_on_older_rows(&rules, &options)
                .is_none(),
            "windows come first"
        );
        for file in &rules {
            let stretch = cache.next_check_window(&file.rule.id, instant_at_second(0));
            cache
                .entries
                .entry(file.rule.id.clone())
                .or_default()
                .record_newest_rows_result(stretch, Ok(Vec::new()), instant_at_second(0));
        }
        let mut asked = Vec::new();
        while let Some((file, slice)) = cache.next_rule_check_on_older_rows(&rules, &options) {
            cache.rule_state_mut(file).record_older_rows_result(
                slice,
                Ok(Vec::new()),
                instant_at_second(0),
                Duration::from_millis(1),
            );
            asked.push(&file.rule.id);
        }
        assert!(
            asked.len() < 60
                && asked
                    .iter()
                    .zip(asked.iter().skip(1))
                    .all(|(one, next)| one != next),
            "{asked:?}"
        );
        cache.now = instant_at_second(599);
        assert!(
            cache
                .next_rule_check_on_older_rows(&rules, &options)
                .is_none()
        );
        cache.now = instant_at_second(600);
        assert!(
            cache
                .next_rule_check_on_older_rows(&rules, &options)
                .is_some()
        );
    }
}
