//! The state machine of one provider's comparison, and everything about it that is kept between runs.
//!
//! ```text
//! NotStarted ──► CatchingUp ◄──► Current        a round ends in one of the last three;
//!      └──────────► Blocked(problem) ◄┘         findings are kept through all of them
//! ```

use std::collections::{BTreeMap, BTreeSet};

use chrono::TimeDelta;
use serde::{Deserialize, Serialize};

use super::asked_rows::AskedRows;
use super::capabilities::{Capabilities, Gap};
use super::charge_evidence::ChargeEvidence;
use super::coverage::Coverage;
use super::filter::ChargeFilter;
use super::finding::{Finding, FindingKey};
use super::judge::{Judge, Outcome, owners};
use super::list_check::ListCheck;
use super::open_payments::{OpenPayments, UnattributedAmount};
use super::rows::{Matches, RowGroup, is_offline};
use super::summary::{Status, Summary};
use super::tracked::{ChargeId, Presence, Source, Tracked};
use crate::calibration::{Calibration, CalibrationReport};
use crate::evidence::{Class, Observed};
use crate::ids::{ProviderAccount, ProviderName, ProviderRef};
use crate::query::Window;
use crate::time::{Instant, Seconds};

/// The version of the stored form. An earlier state brings its findings, and a later one is not read.
const VERSION: u32 = 2;

/// A shop whose window takes more list requests than this has more than a page of charges an hour.
pub(super) const BUSY_PASS: usize = 300;

/// With more charges than this that disagree or are not final, no more are listed.
pub const MOST_TRACKED: usize = 20_000;

/// How early a round may start. Cron is never exactly on time, and a run must not be skipped for
/// being a second early.
const EARLY: Seconds = Seconds(15);

/// The time after which a round that failed is tried again, unless rounds are more frequent anyway.
const RETRY: Seconds = Seconds(60);

/// The delay after which an overdue comparison is too old to rely on.
const OVERDUE: Seconds = Seconds(600);

/// The settings of one provider's comparison.
#[derive(Debug, Clone)]
pub struct Scope {
    pub provider: ProviderName,
    /// The other configured providers.
    pub others: Vec<ProviderName>,
    pub back: Seconds,
    pub every: Seconds,
    pub filter: ChargeFilter,
    /// A hash of the provider's settings. When it changes, everything is compared again.
    pub settings: String,
    pub capabilities: Capabilities,
}

impl Scope {
    /// Whether a payment method leaves open which of the configured providers has its charges, if any.
    pub(super) fn names_no_provider(&self, method: &str) -> bool {
        if method.is_empty() {
            return !self.others.is_empty();
        }
        let mut names = self.others.iter().chain([&self.provider]);
        !names.any(|name| method.contains(&name.as_str().to_lowercase()))
    }

    /// Returns the period to compare. It ends where the provider's list does.
    pub fn window(&self, now: Instant) -> Window {
        let to = self.capabilities.lag().before(now);
        Window {
            from: self.back.before(to),
            to,
        }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Phase {
    #[default]
    NotStarted,
    /// The last round ran out of time before the whole window was compared.
    CatchingUp,
    /// The whole window was compared, up to the last round.
    Current,
    Blocked(Problem),
}

/// The remaining work of a comparison. Values are ordered by unlisted time first, then by unread
/// ids.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Backlog {
    unlisted: TimeDelta,
    unread_ids: usize,
}

/// Why a round could not be finished.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub enum Problem {
    #[error("{why}")]
    Calibration { why: String },
    #[error("{why}")]
    Provider { why: String },
    #[error("{why}")]
    Database {
        index: usize,
        name: String,
        why: String,
    },
    #[error(
        "more than {MOST_TRACKED} charges match no paid payment. Check `provider_ref` in the mapping, or leave out other \
         applications' charges with `compare_only` in [policy]"
    )]
    TooManyCharges,
    #[error(
        "the filter leaves out every recent charge that a payment stores, such as {example}, \
         so it would also hide charges that no payment records. Correct `compare_only` or \
         `compare_except` in [policy]"
    )]
    FilterHidesOurs { example: ProviderRef },
}

/// The cached result of fetching a stored id from the provider.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Resolved {
    pub charge: ProviderRef,
    pub class: Class,
    pub at: Instant,
}

/// Whether the filter accepts the charges that our rows store.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum FilterCheck {
    #[default]
    NoneSeen,
    /// The filter has rejected all of them so far. The value is one example.
    RejectsAll(ProviderRef),
    AcceptsSome,
}

/// One pass over the whole window. It is repeated, because rows can change after their charges were
/// compared.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Pass {
    pub started_at: Instant,
    pub covered: Coverage,
    /// The number of list requests made in this pass.
    pub requests: usize,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReconciliationState {
    version: u32,
    settings: String,
    pub(super) phase: Phase,
    /// When the last round began, and how many requests it took.
    pub(super) round_at: Option<Instant>,
    pub(super) requests: usize,
    /// The last calibration that did not fail. A failure is stored in `phase` instead.
    pub(super) calibration: Option<CalibrationReport>,
    /// The times that were listed completely under a calibration, with every database answering.
    pub(super) covered: Coverage,
    pub(super) pass: Pass,
    pub(super) changes_listed_to: Option<Instant>,
    pub(super) newest_charge: Option<Instant>,
    pub(super) tracked: BTreeMap<ProviderRef, Tracked>,
    /// Ids that have to be read before the comparison is complete.
    pub(super) unread: BTreeSet<ChargeId>,
    pub(super) resolved: BTreeMap<ProviderRef, Resolved>,
    /// Payment methods whose rows have stored this provider's charges, whatever they are called.
    pub(super) learned_methods: BTreeSet<String>,
    pub(super) groups: Vec<RowGroup>,
    pub(super) filter_check: FilterCheck,
    #[serde(default)]
    pub(super) evidence: ChargeEvidence,
    /// When a look-up last added to the evidence.
    #[serde(default)]
    added_at: Option<Instant>,
    #[serde(default, skip_serializing_if = "ListCheck::is_empty")]
    pub(super) list_check: ListCheck,
    /// The names of the lists of refunds or disputes that could not be read last time.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) refused_lists: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "AskedRows::is_empty")]
    pub(super) asked_rows: AskedRows,
}

impl ReconciliationState {
    pub fn new(scope: &Scope) -> Self {
        Self {
            version: VERSION,
            settings: scope.settings.clone(),
            ..Self::default()
        }
    }

    /// Continues from a stored state if it is usable and newer. After an upgrade or a change of
    /// settings only its findings are taken.
    pub fn adopt(&mut self, stored: Self, scope: &Scope, now: Instant) {
        let is_newer = self.revision() < stored.revision()
            && stored.round_at.max(stored.added_at) <= Some(EARLY.after(now));
        if stored.version > VERSION || !is_newer {
            return;
        }
        if stored.version == VERSION && stored.settings == scope.settings {
            *self = stored;
        } else if self.round_at.is_none() {
            self.tracked = stored.tracked;
        }
    }

    /// Returns a value that orders copies of the state from the oldest to the newest.
    pub fn revision(&self) -> (Option<Instant>, Option<Instant>) {
        (self.round_at, self.added_at)
    }

    pub fn evidence(&self) -> &ChargeEvidence {
        &self.evidence
    }

    /// Adds what a look-up has learned.
    pub fn add_evidence(&mut self, more: &ChargeEvidence, scope: &Scope, now: Instant) {
        self.evidence
            .add_settled(more, scope.capabilities.list, now);
        self.added_at = Some(now);
    }

    /// Keeps a calibration that did not fail. With other links, the charges that were listed would
    /// have been read differently, so everything is listed again.
    pub fn take_calibration(&mut self, report: CalibrationReport) {
        if matches!(report.calibration, Calibration::Failed { .. }) {
            return;
        }
        let before = self.calibration.as_ref();
        if before.is_some_and(|before| before.links != report.links) {
            self.evidence = ChargeEvidence::default();
            self.covered.clip(super::coverage::until(Instant::MIN_UTC));
        }
        self.calibration = Some(report);
    }

    /// Whether an hour of the shop's charges fills more than a page of the provider's list.
    pub fn is_busy(&self) -> bool {
        self.pass.requests > BUSY_PASS
    }

    /// Returns an empty state in which a look-up can list one account with [`super::Round`].
    #[must_use]
    pub fn for_listing(&self, scope: &Scope, account: Option<ProviderAccount>) -> Self {
        Self {
            resolved: self.resolved.clone(),
            learned_methods: self.learned_methods.clone(),
            groups: vec![RowGroup {
                method: scope.provider.as_str().to_lowercase(),
                account,
                is_recent: true,
                oldest_unfinished: None,
            }],
            ..Self::new(scope)
        }
    }

    /// Returns the time at which the last round began.
    pub fn last_round(&self) -> Option<Instant> {
        self.round_at
    }

    pub fn phase(&self) -> &Phase {
        &self.phase
    }

    pub fn calibration(&self) -> Option<&CalibrationReport> {
        self.calibration.as_ref()
    }

    /// When the newest listed charge was made.
    pub fn newest_charge(&self) -> Option<Instant> {
        self.newest_charge
    }

    /// Returns when the next round is due, given the interval `every`. `None` means that it is due
    /// now.
    pub fn next_round(&self, scope: &Scope, every: Seconds, now: Instant) -> Option<Instant> {
        let last = self.round_at.filter(|last| *last <= EARLY.after(now))?;
        let pause = match &self.phase {
            Phase::NotStarted | Phase::CatchingUp => return None,
            Phase::Current if self.history_gap(scope, last).is_some() => return None,
            Phase::Current
            | Phase::Blocked(
                Problem::Calibration { .. }
                | Problem::TooManyCharges
                | Problem::FilterHidesOurs { .. },
            ) => every,
            Phase::Blocked(Problem::Provider { .. } | Problem::Database { .. }) => every.min(RETRY),
        };
        let early = Seconds(EARLY.0.min(pause.0 / 10));
        Some(early.before(pause.after(last))).filter(|due| *due > now)
    }

    /// Whether rows of a payment method are this provider's. A row that names none is, unless there are several providers.
    pub(super) fn is_ours(&self, scope: &Scope, method: &str) -> bool {
        let named = |provider: &ProviderName| {
            let name = provider.as_str().to_lowercase();
            method.contains(&name).then_some(name.len())
        };
        let ours = named(&scope.provider);
        let theirs = scope.others.iter().filter_map(named).max();
        if method.is_empty() {
            scope.others.is_empty()
        } else {
            ours > theirs || (theirs.is_none() && self.learned_methods.contains(method))
        }
    }

    /// The provider accounts to list. `None` is the key's own account.
    pub fn accounts(&self, scope: &Scope) -> BTreeSet<Option<ProviderAccount>> {
        let has_accounts = |group: &&RowGroup| {
            self.is_ours(scope, &group.method)
                || (group.account.is_some() && scope.others.is_empty())
        };
        let recent = self.groups.iter().filter(|group| group.is_recent);
        let mut accounts: BTreeSet<_> = recent
            .filter(has_accounts)
            .map(|group| group.account.clone())
            .collect();
        if accounts.is_empty() {
            accounts.insert(None);
        }
        accounts
    }

    /// The newest time before the window that has to be listed before an old open payment can be called abandoned.
    pub(super) fn history_gap(&self, scope: &Scope, now: Instant) -> Option<Window> {
        self.covered.newest_gap(self.history(scope, now)?)
    }

    /// Returns the work that is left until the window and the history before it are compared.
    pub(super) fn backlog(&self, scope: &Scope, now: Instant, due_rows: usize) -> Backlog {
        if scope.capabilities.list.is_none() {
            return Backlog {
                unlisted: TimeDelta::zero(),
                unread_ids: self.unread.len() + due_rows,
            };
        }
        let window = scope.window(now);
        let wanted = self.history(scope, now).into_iter().chain([window]);
        Backlog {
            unlisted: wanted.map(|part| self.covered.uncovered(part)).sum(),
            unread_ids: self.unread.len(),
        }
    }

    /// The time from the oldest open payment to the start of the window.
    fn history(&self, scope: &Scope, now: Instant) -> Option<Window> {
        let reach = scope.capabilities.list?.history;
        let accounts = self.accounts(scope);
        let oldest = self
            .groups
            .iter()
            .filter(|group| self.is_ours(scope, &group.method) && accounts.contains(&group.account))
            .filter_map(|group| group.oldest_unfinished)
            .min()
            .filter(|_| self.is_confirmed() && self.evidence.forgotten_until().is_none())?;
        Some(Window {
            from: super::round::OVERLAP
                .before(oldest)
                .max(reach.map_or(Instant::UNIX_EPOCH, |reach| reach.before(now))),
            to: scope.window(now).from,
        })
    }

    fn is_confirmed(&self) -> bool {
        self.calibration
            .as_ref()
            .is_some_and(|report| report.calibration == Calibration::Confirmed)
    }

    /// Returns the tracked charges, in the order in which [`Self::judge`] expects their rows.
    pub fn charges(&self) -> Vec<Observed> {
        self.tracked
            .values()
            .map(|one| one.charge.clone())
            .collect()
    }

    /// Compares the tracked charges with our current rows, and stops tracking those that agree. It
    /// needs no request to the provider.
    pub fn judge(&mut self, scope: &Scope, databases: &[Option<Matches>], now: Instant) {
        self.judge_listed(scope, databases, now, None);
    }

    pub(super) fn judge_listed(
        &mut self,
        scope: &Scope,
        databases: &[Option<Matches>],
        now: Instant,
        listed_since: Option<Instant>,
    ) {
        let judge = Judge {
            provider: &scope.provider,
            is_ours: &|method| method.is_empty() || self.is_ours(scope, method),
            now,
            since: scope.window(now).from,
            listed_since,
            capabilities: scope.capabilities,
            unread_ids: self.unread.len(),
        };
        let charges: Vec<&Tracked> = self.tracked.values().collect();
        let mut judgement = judge.judge(&charges, databases);
        for (charge, owner) in charges.iter().zip(owners(charges.len(), databases)) {
            if charge.presence == Presence::Found {
                self.evidence.note(charge, &owner);
            }
        }
        let mut indexes = 0..;
        self.tracked.retain(|_, one| {
            let outcome = indexes.next().and_then(|at| judgement.outcomes.remove(&at));
            let awaits_reading = scope.capabilities.is_abridged()
                && one.source == Source::List
                && self.unread.contains(&one.charge_id());
            if awaits_reading {
                return true;
            }
            match outcome {
                Some(Outcome::Agrees) => return false,
                Some(Outcome::Unchanged) | None => {}
                Some(Outcome::Kept {
                    purchase,
                    finding,
                    may_pay,
                    is_placed_hold,
                }) => {
                    one.purchase = purchase;
                    one.finding = finding;
                    one.may_pay = may_pay;
                    one.is_placed_hold = is_placed_hold;
                }
            }
            true
        });
        self.unread.extend(judgement.wanted);
        if self.phase == Phase::Current && !self.unread.is_empty() {
            self.phase = Phase::CatchingUp;
        }
    }

    /// All findings, acknowledged or not.
    pub fn findings(&self) -> impl Iterator<Item = &Finding> {
        self.tracked.values().filter_map(|one| one.finding.as_ref())
    }

    /// Stops comparing the acknowledged charges that have left the window, unless an open payment
    /// depends on them. They stay among the open charges, where tickets find them.
    pub fn retire_acknowledged(
        &mut self,
        scope: &Scope,
        acknowledged: &BTreeSet<FindingKey>,
        now: Instant,
    ) {
        let from = scope.window(now).from;
        let retired = self.tracked.extract_if(.., |_, one| {
            one.made_at() < from && one.may_pay.is_empty() && is_acknowledged(one, acknowledged)
        });
        for (_, charge) in retired {
            self.evidence.keep(charge);
        }
    }

    /// Builds the summary for one database. `problem` is an error that occurred since the last
    /// round.
    pub fn summary(
        &self,
        scope: &Scope,
        database: usize,
        acknowledged: &BTreeSet<FindingKey>,
        problem: Option<&Problem>,
    ) -> Summary {
        let blocked = match &self.phase {
            Phase::Blocked(problem) => Some(problem),
            Phase::NotStarted | Phase::CatchingUp | Phase::Current => None,
        };
        let status = match (problem.or(blocked), &self.phase) {
            (Some(Problem::Database { index, name, .. }), _) if *index != database => {
                Status::Partial {
                    why: format!(
                        "charges that may belong to {name}, whose database cannot be read"
                    ),
                }
            }
            (Some(problem), _) => Status::NotKnown {
                why: problem.to_string(),
            },
            (None, Phase::Current) => Status::Compared,
            (None, Phase::CatchingUp) if self.unread.is_empty() => Status::CatchingUp,
            (None, _) => Status::NotStarted,
        };
        let (known, open): (Vec<&Finding>, Vec<&Finding>) = self
            .findings()
            .filter(|finding| finding.database.is_none_or(|home| home == database))
            .partition(|finding| acknowledged.contains(&finding.key()));
        let mut findings: Vec<Finding> = open.into_iter().cloned().collect();
        findings.sort_by_key(|finding| finding.at);
        Summary {
            provider: scope.provider.clone(),
            status,
            calibration: match blocked {
                Some(Problem::Calibration { why }) => {
                    Some(Calibration::Failed { why: why.clone() })
                }
                Some(_) | None => self.calibration.as_ref().map(|one| one.calibration.clone()),
            },
            compared: self.covered.newest().map(|newest| Window {
                from: newest.from.max(scope.back.before(newest.to)),
                to: newest.to,
            }),
            expires_at: self.expires_at(scope),
            requests: self.requests,
            findings,
            acknowledged: known.len(),
            not_covered: self.gaps(scope, database),
        }
    }

    fn gaps(&self, scope: &Scope, database: usize) -> Vec<Gap> {
        let capabilities = scope.capabilities;
        let mut gaps = Vec::new();
        let lag = capabilities.lag();
        if let Some(newest) = self.covered.newest().filter(|_| lag > Seconds(0)) {
            gaps.push(Gap::NewestCharges {
                since: newest.to,
                lag,
            });
        }
        if capabilities.list.is_none() {
            gaps.push(Gap::NoList);
            let count = self.asked_rows.count_unknown(database);
            gaps.extend((count > 0).then_some(Gap::UnknownRows { count }));
        } else if !capabilities.lists_changes && !capabilities.selects_by_update() {
            gaps.push(Gap::LateChanges);
        }
        let refused = self.refused_lists.iter().cloned();
        gaps.extend(refused.map(|name| Gap::RefusedList { name }));
        gaps
    }

    fn expires_at(&self, scope: &Scope) -> Option<Instant> {
        let asked_at = scope.capabilities.lag().after(self.covered.newest()?.to);
        Some(OVERDUE.after(scope.every.after(asked_at)))
    }

    /// The open payments of one database that need no alarm. `None` without a recent, calibrated comparison.
    pub fn open_payments(
        &self,
        scope: &Scope,
        database: usize,
        acknowledged: &BTreeSet<FindingKey>,
        now: Instant,
    ) -> Option<OpenPayments> {
        let compared = self.covered.newest()?;
        if self.expires_at(scope)? < now {
            return None;
        }
        let methods = || self.groups.iter().map(|group| group.method.clone());
        let is_offline = |method: &String| is_offline(method) && !self.is_ours(scope, method);
        let is_unpaid = |one: &Resolved| matches!(one.class, Class::Failed | Class::Open);
        let is_old_and_unattributed = |one: &Tracked| {
            one.purchase.is_none()
                && one.finding.is_none()
                && (one.holds_money() || one.is_under_way())
                && one.made_at() < scope.window(now).from
                && !self.tracked.contains_key(one.id())
        };
        let mut open = OpenPayments {
            accounts: self
                .accounts(scope)
                .iter()
                .map(|account| {
                    account
                        .as_ref()
                        .map(ToString::to_string)
                        .unwrap_or_default()
                })
                .collect(),
            from: Some(compared.from).max(self.evidence.forgotten_until()),
            to: Some(compared.to),
            unpaid_ids: self
                .resolved
                .iter()
                .filter(|(_, one)| is_unpaid(one))
                .map(|(id, _)| id.to_string())
                .collect(),
            unattributed: self
                .evidence
                .open_charges()
                .filter(|one| is_old_and_unattributed(one))
                .flat_map(|one| UnattributedAmount::of(one).keys())
                .collect(),
            offline_methods: methods().filter(is_offline).collect(),
            ..OpenPayments::default()
        };
        if scope.capabilities.list.is_none() {
            // No period was listed, so none may limit that of another provider.
            (open.from, open.to) = (None, None);
            open.unpaid_payments = self.asked_rows.unpaid_payments(database);
        } else if self.is_confirmed() && self.list_check.missing().is_none() {
            // An empty list is evidence only where the provider has been seen to find our payments.
            open.methods = methods().filter(|one| self.is_ours(scope, one)).collect();
        }
        for one in self.tracked.values() {
            let payments = one.may_pay.iter().cloned();
            match &one.purchase {
                Some(purchase) if purchase.database() != database => {}
                Some(_) if one.charge.class == Class::Pending || one.is_placed_hold => {
                    open.processing.extend(payments);
                }
                Some(_) => open.except.extend(payments),
                None if one.presence == Presence::UnknownId
                    || is_acknowledged(one, acknowledged) => {}
                None => open.unattributed.extend(UnattributedAmount::of(one).keys()),
            }
        }
        Some(open)
    }
}

fn is_acknowledged(charge: &Tracked, acknowledged: &BTreeSet<FindingKey>) -> bool {
    let finding = charge.finding.as_ref();
    finding.is_some_and(|finding| acknowledged.contains(&finding.key()))
}
