//! Checks the rules. Polls check the last few seconds (windows), and background work checks older
//! rows (slices).
//!
//! Both run the same statement on the rows changed in a time range. A violation stays until its
//! range is checked again and no longer shows it. A failed query or a missing policy value makes
//! the rule NOT KNOWN.

mod entry;
mod one_record;

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use super::{QueryTransaction, SharedPollingState};
use crate::lock_ignoring_poison;
use crate::options::StoreOptions;
use crate::reading::{
    ReadOnlyConnection, SqlParameter, StatementRequest, TransactionAfterPrefetch,
};
use entry::RuleCheckState;
pub(crate) use entry::{OlderRowsCheckRange, RowChangeTimeRange};
use mapping::profile::{PreparedRule, RuleRowCoverage};
use monitor::snapshot::OperatorAttention;
use monitor::store_error::StoreError;
use payments::policy::RuleParameters;
use payments::rule::{Rule, RuleReport, RuleState, RuleViolation};
use payments::time::{Instant, Seconds};

/// How far back the first poll checks a rule. Background work checks the older rows in slices.
const FIRST_RULE_CHECK_LOOKBACK: Seconds = Seconds(60);

/// After startup every rule is checked at least this often, for this long. A user who opens the
/// console during an incident then need not wait for a rule that normally runs once a minute.
const STARTUP_CHECK_INTERVAL: Seconds = Seconds(10);
const STARTUP_PHASE_DURATION: Seconds = Seconds(90);

/// After a rule is checked on the newest rows, it pauses 10 s for each millisecond that the check took, up to this
/// limit, so that a violation is on screen within a minute.
const MAX_RULE_CHECK_PAUSE: Seconds = Seconds(40);

/// Each checked time window overlaps the previous one by this much, because a row is committed a moment after its
/// timestamp.
const CHECK_WINDOW_OVERLAP: Seconds = Seconds(3);

/// While nobody uses the console, checking old rows a second time is followed by a rest that is this
/// many times as long. That is 0.03 % of one core.
const RECHECK_PAUSE_FACTOR: u32 = 3_000;

/// Repeated rule checks of old rows stop while they have accumulated this much pause time that has not yet passed. A
/// small database never accumulates this much.
const MAX_ACCUMULATED_RECHECK_PAUSE: Duration = Duration::from_mins(15);

const FIND_UNIQUE_INDEX_SQL: &str = include_str!("rules/proof.sql");

/// The check progress and the violations of every rule, by rule id.
#[derive(Default)]
pub(crate) struct RuleCheckTracker {
    entries: BTreeMap<String, RuleCheckState>,
    /// The time at which this connection first checked the rules on the newest rows. Like `now`, which schedules the
    /// checks of older rows, it is by the database's clock.
    began: Option<Instant>,
    now: Instant,
    /// The time spent checking older rows on this connection.
    pub(crate) spent: Duration,
    attention: OperatorAttention,
    /// The pause time that repeated checks of old rows have accumulated and that has not yet passed.
    owed_rest: Duration,
}

impl RuleCheckTracker {
    /// Returns a report for every rule, including the rules that cannot be checked on this schema.
    pub(crate) fn rule_reports(
        &self,
        rules: &[PreparedRule],
        off: &[(Rule, String)],
        policy: &RuleParameters,
    ) -> Vec<RuleReport> {
        let judged = rules.iter().map(|file| {
            let state = match why_rule_cannot_run(file, policy) {
                Some(why) => RuleState::NotKnown { why },
                None => self
                    .entries
                    .get(&file.rule.id)
                    .map_or_else(|| RuleCheckState::default().state(), RuleCheckState::state),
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

    /// Returns the next rule and time range of older rows to check. Rules take turns, so that a slow one does not delay
    /// the others. A rule that lacks a policy value was not checked on the newest rows, and so gets no range.
    pub(crate) fn next_older_rows_check<'a>(
        &self,
        rules: &'a [PreparedRule],
        options: &StoreOptions,
    ) -> Option<(&'a PreparedRule, OlderRowsCheckRange)> {
        let may_repeat = self.owed_rest < MAX_ACCUMULATED_RECHECK_PAUSE;
        rules
            .iter()
            .filter(|file| file.unfit.is_none() && file.coverage == RuleRowCoverage::Window)
            .filter_map(|file| {
                let entry = self
                    .entries
                    .get(&file.rule.id)
                    .filter(|entry| may_repeat || !entry.has_checked_all_rows())?;
                Some((
                    entry.queue_position(),
                    file,
                    entry.next_older_rows_range(options.audit_every, self.now)?,
                ))
            })
            .min_by_key(|(turns, _, _)| *turns)
            .map(|(_, file, slice)| (file, slice))
    }

    /// Counts the time that a rule check of older rows took against the budget for repeated checks.
    pub(crate) fn record_recheck_time(&mut self, file: &PreparedRule, took: Duration) {
        if self.attention != OperatorAttention::Close
            && self.rule_state_mut(file).has_checked_all_rows()
        {
            self.owed_rest = self
                .owed_rest
                .saturating_add(took.saturating_mul(RECHECK_PAUSE_FACTOR));
        }
    }

    pub(crate) fn rule_state_mut(&mut self, file: &PreparedRule) -> &mut RuleCheckState {
        self.entries.entry(file.rule.id.clone()).or_default()
    }

    /// Restarts all checks after a lost connection, because the database may be a different one.
    /// Known violations are kept until they are checked again.
    pub(super) fn restart_all_checks(&mut self) {
        (self.began, self.spent) = (None, Duration::ZERO);
        self.entries
            .values_mut()
            .for_each(RuleCheckState::restart_checks);
    }

    /// Advances the time that schedules the checks of older rows. For a database that is not on the screen it advances
    /// in steps, so that one batch takes all checks that are due.
    fn advance_schedule_clock(&mut self, attention: OperatorAttention, now: Instant) {
        self.attention = attention;
        if attention == OperatorAttention::Close {
            self.owed_rest = Duration::ZERO;
        }
        if self.began.is_none()
            || attention != OperatorAttention::Distant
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

    fn is_check_due(
        &self,
        file: &PreparedRule,
        attention: OperatorAttention,
        now: Instant,
    ) -> bool {
        let Some((tried, rest)) = self
            .entries
            .get(&file.rule.id)
            .and_then(|entry| entry.tried)
        else {
            return true;
        };
        let cadence = match attention {
            OperatorAttention::Distant => MAX_RULE_CHECK_PAUSE.max(file.rule.cadence),
            OperatorAttention::Close | OperatorAttention::Unattended => {
                let eager = self
                    .began
                    .is_none_or(|began| now < STARTUP_PHASE_DURATION.after(began));
                if eager {
                    file.rule.cadence.min(STARTUP_CHECK_INTERVAL)
                } else {
                    file.rule.cadence.max(rest)
                }
            }
        };
        cadence.after(tried) <= now
    }

    /// Returns the time range of the rows that no poll has checked yet, without the rows that are too recent to be
    /// checked.
    fn next_check_window(&self, id: &str, until: Instant) -> RowChangeTimeRange {
        let read = self.entries.get(id).and_then(|entry| entry.read_to);
        RowChangeTimeRange {
            since: read.map_or(FIRST_RULE_CHECK_LOOKBACK.before(until), |read| {
                CHECK_WINDOW_OVERLAP.before(read)
            }),
            until,
        }
    }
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
        .fetch(&rule_check_request(file, stretch, policy))
        .await
}

fn rule_check_request(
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
) {
    let now = asking.reading.now;
    let until = Seconds(policy.grace_s.unwrap_or(0)).before(now);
    let due: Vec<(&PreparedRule, RowChangeTimeRange)> = {
        let SharedPollingState {
            rules: cache,
            attention,
            ..
        } = &mut *lock_ignoring_poison(shared_state);
        cache.advance_schedule_clock(*attention, now);
        let rules = asking.bound.profile.rules.iter();
        rules
            .filter(|file| {
                why_rule_cannot_run(file, policy).is_none()
                    && cache.is_check_due(file, *attention, now)
            })
            .map(|file| (file, cache.next_check_window(&file.rule.id, until)))
            .collect()
    };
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
                .then(|| rule_check_request(file, stretch, policy)),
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
        let rest = found
            .as_ref()
            .map_or(0, |_| took.saturating_mul(10_000).as_secs());
        entry.tried = Some((now, Seconds(rest).min(MAX_RULE_CHECK_PAUSE)));
        let found = found.map_err(|why| why.to_string());
        match file.coverage {
            RuleRowCoverage::Window => entry.record_newest_rows_result(stretch, found, now),
            RuleRowCoverage::AllRows => entry.record_full_check_result(stretch.until, found, now),
        }
        entry.index = index;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use OperatorAttention::{Close, Distant};
    use chrono::DateTime;
    use mapping::profile::{QueryProfile, SchemaInstallLevel};
    use sqlx::postgres::PgConnectOptions;

    fn at(second: i64) -> Instant {
        DateTime::from_timestamp(1_800_000_000 + second, 0).unwrap()
    }

    fn reference() -> Vec<PreparedRule> {
        QueryProfile::for_schema(
            &mapping::built_in::reference_schema(),
            SchemaInstallLevel::Current,
        )
        .rules
    }

    #[test]
    fn a_missing_policy_value_is_not_known_and_named() {
        let reports =
            RuleCheckTracker::default().rule_reports(&reference(), &[], &RuleParameters::default());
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
    fn a_console_that_was_just_opened_asks_every_rule_often() {
        let rules = reference();
        let slow = rules
            .iter()
            .find(|file| file.rule.cadence > STARTUP_CHECK_INTERVAL)
            .unwrap();
        let mut cache = RuleCheckTracker {
            began: Some(at(0)),
            ..RuleCheckTracker::default()
        };
        cache.rule_state_mut(slow).tried = Some((at(5), Seconds(0)));
        assert!(
            !cache.is_check_due(slow, Close, at(14)) && cache.is_check_due(slow, Close, at(15))
        );
        assert!(
            !cache.is_check_due(slow, Distant, at(44)),
            "but not of a database that nobody looks at"
        );
        cache.rule_state_mut(slow).tried = Some((at(95), Seconds(0)));
        assert!(
            !cache.is_check_due(slow, Close, at(110))
                && cache.is_check_due(slow, Close, slow.rule.cadence.after(at(95)))
        );
        // After a loss it may be another database, and somebody looks because of it.
        cache.restart_all_checks();
        assert!(cache.is_check_due(slow, Close, at(110)));
    }

    #[test]
    fn the_past_of_a_distant_database_comes_due_in_steps() {
        let mut cache = RuleCheckTracker::default();
        let ticks = [
            (Distant, 0),
            (Distant, 39),
            (Distant, 40),
            (Distant, 50),
            (Close, 52),
        ]
        .map(|(attention, now)| {
            cache.advance_schedule_clock(attention, at(now));
            cache.now
        });
        assert_eq!(ticks, [0, 0, 40, 40, 52].map(at));
        cache.restart_all_checks();
        cache.advance_schedule_clock(Distant, at(-900));
        assert_eq!(cache.now, at(-900), "after a jump of the clock");
    }

    #[test]
    fn an_idle_console_rations_repeated_checks_but_not_the_first_pass() {
        let rules: Vec<_> = reference().into_iter().take(1).collect();
        let options = StoreOptions::new(PgConnectOptions::new_without_pgpass());
        let mut cache = RuleCheckTracker::default();
        let first = cache.next_check_window(&rules[0].rule.id, at(0));
        cache
            .rule_state_mut(&rules[0])
            .record_newest_rows_result(first, Ok(Vec::new()), at(0));
        let mut slices_at = |attention, second| {
            let took = Duration::from_millis(20);
            let mut slices = 0;
            cache.advance_schedule_clock(attention, at(second));
            while let Some((file, slice)) = cache.next_older_rows_check(&rules, &options) {
                cache.record_recheck_time(file, took);
                cache.rule_state_mut(file).record_older_rows_result(
                    slice,
                    Ok(Vec::new()),
                    at(second),
                    took,
                );
                slices += 1;
            }
            slices
        };
        let pass = slices_at(OperatorAttention::Unattended, 0);
        assert!(pass > 30, "{pass}");
        assert_eq!(slices_at(OperatorAttention::Unattended, 600), 15);
        assert_eq!(slices_at(OperatorAttention::Unattended, 660), 1);
        assert_eq!(slices_at(Close, 661), pass - 16);
    }

    #[test]
    fn rules_take_turns_until_each_has_passed_everything() {
        let rules: Vec<_> = reference().into_iter().take(2).collect();
        let options = StoreOptions::new(PgConnectOptions::new_without_pgpass());
        let mut cache = RuleCheckTracker {
            now: at(0),
            ..RuleCheckTracker::default()
        };
        assert!(
            cache.next_older_rows_check(&rules, &options).is_none(),
            "windows come first"
        );
        for file in &rules {
            let stretch = cache.next_check_window(&file.rule.id, at(0));
            cache
                .entries
                .entry(file.rule.id.clone())
                .or_default()
                .record_newest_rows_result(stretch, Ok(Vec::new()), at(0));
        }
        let mut asked = Vec::new();
        while let Some((file, slice)) = cache.next_older_rows_check(&rules, &options) {
            cache.rule_state_mut(file).record_older_rows_result(
                slice,
                Ok(Vec::new()),
                at(0),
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
        cache.now = at(599);
        assert!(cache.next_older_rows_check(&rules, &options).is_none());
        cache.now = at(600);
        assert!(cache.next_older_rows_check(&rules, &options).is_some());
    }
}
