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

use super::{Asking, SharedState};
use crate::locked;
use crate::options::StoreOptions;
use crate::reading::{Given, Reading, Request, Then};
use entry::Entry;
pub(crate) use entry::{Slice, Stretch};
use mapping::profile::{Coverage, RuleFile};
use monitor::snapshot::Attention;
use monitor::store_error::StoreError;
use payments::policy::RulePolicy;
use payments::rule::{Breach, Rule, RuleReport, RuleState};
use payments::time::{Instant, Seconds};

/// How far back the very first window reads. Slices read the rest.
const FIRST_WINDOW: Seconds = Seconds(60);

/// After startup every rule is checked at least this often, for this long. A user who opens the
/// console during an incident then need not wait for a rule that normally runs once a minute.
const EAGER_CADENCE: Seconds = Seconds(10);
const EAGER_FOR: Seconds = Seconds(90);

/// A window check pauses 10 s for each millisecond that it took, up to this limit, so that a
/// violation is on screen within a minute.
const LONGEST_REST: Seconds = Seconds(40);

/// A row is committed a moment after the time it carries, so each window begins inside the last.
const OVERLAP: Seconds = Seconds(3);

/// While nobody uses the console, checking old rows a second time is followed by a rest that is this
/// many times as long. That is 0.03 % of one core.
const REPEAT_REST: u32 = 3_000;

/// The rest that may be owed before repeated checks pause. A small database never owes this much.
const REPEAT_CREDIT: Duration = Duration::from_mins(15);

const PROOF: &str = include_str!("rules/proof.sql");

/// What is known about every rule, by id.
#[derive(Default)]
pub(crate) struct RuleCache {
    entries: BTreeMap<String, Entry>,
    /// The first window of this connection, and the time that slices go by: both by the database's clock.
    began: Option<Instant>,
    now: Instant,
    /// The time spent checking older rows on this connection.
    pub(crate) spent: Duration,
    attention: Attention,
    /// The rest that is still owed for repeated checks of old rows.
    owed_rest: Duration,
}

impl RuleCache {
    /// What is known about every rule, those included that this schema cannot be judged by.
    pub(crate) fn reports(
        &self,
        rules: &[RuleFile],
        off: &[(Rule, String)],
        policy: &RulePolicy,
    ) -> Vec<RuleReport> {
        let judged = rules.iter().map(|file| {
            let state = match unanswerable(file, policy) {
                Some(why) => RuleState::NotKnown { why },
                None => self
                    .entries
                    .get(&file.rule.id)
                    .map_or_else(|| Entry::default().state(), Entry::state),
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

    /// Returns the next range of older rows to check. Rules take turns, so that a slow one does not
    /// delay the others. A rule that lacks a policy value had no window, and so gets no slice.
    pub(crate) fn next_slice<'a>(
        &self,
        rules: &'a [RuleFile],
        options: &StoreOptions,
    ) -> Option<(&'a RuleFile, Slice)> {
        let may_repeat = self.owed_rest < REPEAT_CREDIT;
        rules
            .iter()
            .filter(|file| file.unfit.is_none() && file.coverage == Coverage::Window)
            .filter_map(|file| {
                let entry = self
                    .entries
                    .get(&file.rule.id)
                    .filter(|entry| may_repeat || !entry.is_repeating())?;
                Some((
                    entry.place(),
                    file,
                    entry.next_slice(options.audit_every, self.now)?,
                ))
            })
            .min_by_key(|(turns, _, _)| *turns)
            .map(|(_, file, slice)| (file, slice))
    }

    /// Counts the time of a slice against the budget for repeated checks.
    pub(crate) fn count_slice(&mut self, file: &RuleFile, took: Duration) {
        if self.attention != Attention::Close && self.entry(file).is_repeating() {
            self.owed_rest = self
                .owed_rest
                .saturating_add(took.saturating_mul(REPEAT_REST));
        }
    }

    pub(crate) fn entry(&mut self, file: &RuleFile) -> &mut Entry {
        self.entries.entry(file.rule.id.clone()).or_default()
    }

    /// Restarts all checks after a lost connection, because the database may be a different one.
    /// Known violations are kept until they are checked again.
    pub(super) fn begin_again(&mut self) {
        (self.began, self.spent) = (None, Duration::ZERO);
        self.entries.values_mut().for_each(Entry::begin_again);
    }

    /// Moves the time that slices go by. That of a distant database moves in steps, so that one sitting takes all that
    /// is due.
    fn tick(&mut self, attention: Attention, now: Instant) {
        self.attention = attention;
        if attention == Attention::Close {
            self.owed_rest = Duration::ZERO;
        }
        if self.began.is_none()
            || attention != Attention::Distant
            || LONGEST_REST.after(self.now) <= now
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

    fn due(&self, file: &RuleFile, attention: Attention, now: Instant) -> bool {
        let Some((tried, rest)) = self
            .entries
            .get(&file.rule.id)
            .and_then(|entry| entry.tried)
        else {
            return true;
        };
        let cadence = match attention {
            Attention::Distant => LONGEST_REST.max(file.rule.cadence),
            Attention::Close | Attention::Unattended => {
                let eager = self.began.is_none_or(|began| now < EAGER_FOR.after(began));
                if eager {
                    file.rule.cadence.min(EAGER_CADENCE)
                } else {
                    file.rule.cadence.max(rest)
                }
            }
        };
        cadence.after(tried) <= now
    }

    /// The rows that no window has read yet, less those too young to be judged.
    fn window(&self, id: &str, until: Instant) -> Stretch {
        let read = self.entries.get(id).and_then(|entry| entry.read_to);
        Stretch {
            since: read.map_or(FIRST_WINDOW.before(until), |read| OVERLAP.before(read)),
            until,
        }
    }
}

/// Why a rule cannot be judged at all: its file does not fit, or the policy lacks what it needs.
fn unanswerable(file: &RuleFile, policy: &RulePolicy) -> Option<String> {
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
pub(crate) async fn ask(
    file: &RuleFile,
    stretch: Stretch,
    policy: &RulePolicy,
    reading: &mut Reading,
) -> Result<Vec<Breach>, StoreError> {
    reading.fetch(&request(file, stretch, policy)).await
}

fn request(file: &RuleFile, stretch: Stretch, policy: &RulePolicy) -> Request {
    let given = [
        Given::At(stretch.since),
        Given::At(stretch.until),
        Given::json(policy),
    ];
    Request::rows(&file.checked, &given)
}

/// Returns the request for the unique index that would prove a rule.
fn proof_request(file: &RuleFile) -> Option<Request> {
    let proof = file.proof.clone()?;
    let given = [
        Given::Text(proof.table),
        Given::Texts(proof.columns),
        Given::Text(proof.only),
    ];
    Some(Request::own(PROOF, &given))
}

/// The index that proves a rule, if there is one.
async fn proven(file: &RuleFile, reading: &mut Reading) -> Option<String> {
    reading.fetch(&proof_request(file)?).await.ok()?.pop()
}

/// Checks the rules that are due against the newest rows. It is the last part of a poll.
pub(crate) async fn windows(
    policy: &RulePolicy,
    asking: &mut Asking<'_>,
    shared_state: &Mutex<SharedState>,
) {
    let now = asking.reading.now;
    let until = Seconds(policy.grace_s.unwrap_or(0)).before(now);
    let due: Vec<(&RuleFile, Stretch)> = {
        let SharedState {
            rules: cache,
            attention,
            ..
        } = &mut *locked(shared_state);
        cache.tick(*attention, now);
        let rules = asking.bound.profile.rules.iter();
        rules
            .filter(|file| unanswerable(file, policy).is_none() && cache.due(file, *attention, now))
            .map(|file| (file, cache.window(&file.rule.id, until)))
            .collect()
    };
    let proofs: Vec<Request> = due
        .iter()
        .filter_map(|(file, _)| proof_request(file))
        .collect();
    asking.prefetch(proofs, Then::Continue).await;
    let mut checks = Vec::new();
    let mut requests = Vec::new();
    for (file, stretch) in due {
        let before = asking.reading.spent;
        let index = proven(file, asking.reading).await;
        requests.extend(index.is_none().then(|| request(file, stretch, policy)));
        checks.push((
            file,
            stretch,
            index,
            asking.reading.spent.saturating_sub(before),
        ));
    }
    asking.prefetch(requests, Then::Commit).await;
    for (file, stretch, index, proof_took) in checks {
        let before = asking.reading.spent;
        let found = match index {
            Some(_) => Ok(Vec::new()),
            None => ask(file, stretch, policy, asking.reading).await,
        };
        let took = proof_took + asking.reading.spent.saturating_sub(before);
        let mut shared_state = locked(shared_state);
        let entry = shared_state.rules.entry(file);
        let rest = found
            .as_ref()
            .map_or(0, |_| took.saturating_mul(10_000).as_secs());
        entry.tried = Some((now, Seconds(rest).min(LONGEST_REST)));
        let found = found.map_err(|why| why.to_string());
        match file.coverage {
            Coverage::Window => entry.window(stretch, found, now),
            Coverage::AllRows => entry.all_rows(stretch.until, found, now),
        }
        entry.index = index;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Attention::{Close, Distant};
    use chrono::DateTime;
    use mapping::profile::{Installed, Profile};
    use sqlx::postgres::PgConnectOptions;

    fn at(second: i64) -> Instant {
        DateTime::from_timestamp(1_800_000_000 + second, 0).unwrap()
    }

    fn reference() -> Vec<RuleFile> {
        Profile::of(&mapping::built_in::schema(), Installed::Current).rules
    }

    #[test]
    fn a_missing_policy_value_is_not_known_and_named() {
        let reports = RuleCache::default().reports(&reference(), &[], &RulePolicy::default());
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
            .find(|file| file.rule.cadence > EAGER_CADENCE)
            .unwrap();
        let mut cache = RuleCache {
            began: Some(at(0)),
            ..RuleCache::default()
        };
        cache.entry(slow).tried = Some((at(5), Seconds(0)));
        assert!(!cache.due(slow, Close, at(14)) && cache.due(slow, Close, at(15)));
        assert!(
            !cache.due(slow, Distant, at(44)),
            "but not of a database that nobody looks at"
        );
        cache.entry(slow).tried = Some((at(95), Seconds(0)));
        assert!(
            !cache.due(slow, Close, at(110))
                && cache.due(slow, Close, slow.rule.cadence.after(at(95)))
        );
        // After a loss it may be another database, and somebody looks because of it.
        cache.begin_again();
        assert!(cache.due(slow, Close, at(110)));
    }

    #[test]
    fn the_past_of_a_distant_database_comes_due_in_steps() {
        let mut cache = RuleCache::default();
        let ticks = [
            (Distant, 0),
            (Distant, 39),
            (Distant, 40),
            (Distant, 50),
            (Close, 52),
        ]
        .map(|(attention, now)| {
            cache.tick(attention, at(now));
            cache.now
        });
        assert_eq!(ticks, [0, 0, 40, 40, 52].map(at));
        cache.begin_again();
        cache.tick(Distant, at(-900));
        assert_eq!(cache.now, at(-900), "after a jump of the clock");
    }

    #[test]
    fn an_idle_console_rations_repeated_checks_but_not_the_first_pass() {
        let rules: Vec<_> = reference().into_iter().take(1).collect();
        let options = StoreOptions::new(PgConnectOptions::new_without_pgpass());
        let mut cache = RuleCache::default();
        let first = cache.window(&rules[0].rule.id, at(0));
        cache.entry(&rules[0]).window(first, Ok(Vec::new()), at(0));
        let mut slices_at = |attention, second| {
            let took = Duration::from_millis(20);
            let mut slices = 0;
            cache.tick(attention, at(second));
            while let Some((file, slice)) = cache.next_slice(&rules, &options) {
                cache.count_slice(file, took);
                cache
                    .entry(file)
                    .sliced(slice, Ok(Vec::new()), at(second), took);
                slices += 1;
            }
            slices
        };
        let pass = slices_at(Attention::Unattended, 0);
        assert!(pass > 30, "{pass}");
        assert_eq!(slices_at(Attention::Unattended, 600), 15);
        assert_eq!(slices_at(Attention::Unattended, 660), 1);
        assert_eq!(slices_at(Close, 661), pass - 16);
    }

    #[test]
    fn rules_take_turns_until_each_has_passed_everything() {
        let rules: Vec<_> = reference().into_iter().take(2).collect();
        let options = StoreOptions::new(PgConnectOptions::new_without_pgpass());
        let mut cache = RuleCache {
            now: at(0),
            ..RuleCache::default()
        };
        assert!(
            cache.next_slice(&rules, &options).is_none(),
            "windows come first"
        );
        for file in &rules {
            let stretch = cache.window(&file.rule.id, at(0));
            cache
                .entries
                .entry(file.rule.id.clone())
                .or_default()
                .window(stretch, Ok(Vec::new()), at(0));
        }
        let mut asked = Vec::new();
        while let Some((file, slice)) = cache.next_slice(&rules, &options) {
            cache
                .entry(file)
                .sliced(slice, Ok(Vec::new()), at(0), Duration::from_millis(1));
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
        assert!(cache.next_slice(&rules, &options).is_none());
        cache.now = at(600);
        assert!(cache.next_slice(&rules, &options).is_some());
    }
}
