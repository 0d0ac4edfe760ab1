//! The state machine of one provider's comparison, and everything about it that is kept between runs.
//!
//! ```text
//! NotStarted ──► CatchingUp ◄──► Current        a round ends in one of the last three;
//!      └──────────► Blocked(problem) ◄┘         findings are kept through all of them
//! ```

mod abandoned;
mod items;
mod reopened;
mod saved;
mod wanted;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;

use chrono::TimeDelta;
use serde::{Deserialize, Serialize};

use crate::accounts::{AccountProgress, named_account};
use crate::asked_rows::RowLookupHistory;
use crate::capabilities::{ListingCapabilities, ReconciliationBlindSpot};
use crate::charge_evidence::ProviderChargeCache;
use crate::comparison::{ChargeComparer, ChargeComparisonOutcome, Renewals};
use crate::connected::{AccountSource, ConnectedAccounts};
use crate::coverage::CoveredTimeIntervals;
use crate::ended;
use crate::finding::ReconciliationFinding;
use crate::foreign::ForeignCharges;
use crate::grace::RecordingDelays;
use crate::list_check::ListCompletenessCheck;
use crate::list_failure::{ListFailure, ListFailureKind, ListRefusal};
use crate::periods::Periods;
use crate::purchases::{ChargeAttribution, match_to_purchases};
use crate::rows::{ChargeRowMatch, DatabaseRowMatches, PaymentMethodGroup};
use crate::rule_candidates::{CandidateProgress, RuleCandidate};
use crate::shared::Shared;
use crate::summary::{LiveReconciliationStatus, LiveReconciliationSummary};
use crate::tracked::{
    ChargeFetchMethod, ChargeId, ChargePresenceAtProvider, Custody, TrackedCharge,
};
use crate::webhooks::UndeliveredWebhooks;
use payments::calibration::ProviderCalibrationReport;
use payments::evidence::{ChargeStatusClass, LookUpCalibrationResult, ObservedCharge};
use payments::finding::FindingAcknowledgementKey;
use payments::ids::{PaymentId, ProviderAccount, ProviderName, ProviderRef};
use payments::policy::ChargeFilter;
use payments::query::TimeWindow;
use payments::record::Choice;
use payments::time::{Instant, Seconds};

pub use items::ChargeItems;

/// A shop counts as high-volume if it has more charges than this in the period after it, which is several pages an hour.
const HIGH_VOLUME_CHARGES: usize = 30_000;
const HIGH_VOLUME_PERIOD: Seconds = Seconds(72 * 3_600);

/// The maximum number of charges that disagree with our rows. Beyond it, no more charges are listed.
pub const MAX_TRACKED_CHARGES: usize = 20_000;

/// The same for the charges that are still pending, such as the debits of a billing run.
pub const MAX_PENDING_CHARGES: usize = 100_000;

/// How early a reconciliation round may start. Cron is never exactly on time, and a run must not be skipped for being a
/// second early.
pub(super) const RECONCILIATION_START_TOLERANCE: Seconds = Seconds(15);

/// The time after which a failed reconciliation round is tried again, unless rounds are more frequent anyway.
const RECONCILIATION_RETRY_DELAY: Seconds = Seconds(60);

/// The longest time by which a reconciliation round may be overdue before the previous result is too old to rely on.
const MAX_RECONCILIATION_DELAY: Seconds = Seconds(600);

/// The settings of live reconciliation with one provider.
#[derive(Debug, Clone)]
pub struct LiveReconciliationSettings {
    pub provider: ProviderName,
    /// The other configured providers.
    pub others: Vec<ProviderName>,
    pub back: Seconds,
    pub every: Seconds,
    pub filter: ChargeFilter,
    /// A hash of the provider's settings. When the hash changes, all charges are reconciled again.
    pub settings: String,
    pub capabilities: ListingCapabilities,
    /// The names of the provider's lists of refunds and disputes.
    pub change_lists: Vec<String>,
    /// The name of the list of payments that failed after they were pending. Nothing else depends on it.
    pub failure_list: Option<String>,
    /// Whether the key is a live or a test one, if that is known before a request.
    pub mode: Option<payments::environment::LiveOrTestMode>,
    pub accounts: AccountSource,
    /// The time up to which an audit wants every quiet account compared.
    pub audited_to: Option<Instant>,
    /// How long a charge may be pending before a person has to look at it.
    pub escalate_after: Option<Seconds>,
}

impl LiveReconciliationSettings {
    /// Returns true if a row's payment method does not say which of the configured providers, if any, has the row's
    /// charges.
    pub(super) fn is_provider_unspecified(&self, method: &str) -> bool {
        if method.is_empty() {
            return !self.others.is_empty();
        }
        let mut names = self.others.iter().chain([&self.provider]);
        !names.any(|name| method.contains(&name.as_str().to_lowercase()))
    }

    /// Returns the period whose charges are reconciled. It ends at the newest time that the provider's list of charges
    /// can show.
    pub(crate) fn comparison_window(&self, now: Instant) -> TimeWindow {
        let to = self.capabilities.charge_list_visibility_delay().before(now);
        TimeWindow {
            from: self.back.before(to),
            to,
        }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LiveReconciliationPhase {
    #[default]
    NotStarted,
    /// The last reconciliation round reached its time limit before it had compared the whole reconciliation window.
    CatchingUp,
    /// The whole reconciliation window has been compared with the provider, up to the time of the latest round.
    Current,
    Blocked(ReconciliationFailure),
}

/// The work that live reconciliation still has to do. Values are compared first by the length of the period whose
/// charges are not listed yet, then by the number of charge ids not fetched yet, and then by the quiet accounts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RemainingReconciliationWork {
    pub(super) unlisted: TimeDelta,
    pub(super) unread_ids: usize,
    pub(super) overdue_accounts: usize,
}

/// The reason why a round of live reconciliation could not be finished.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub enum ReconciliationFailure {
    #[error("{why}")]
    Calibration { why: String },
    #[error("{why}")]
    Provider {
        why: String,
        /// Only the lookup that met the failure needs this, so it is not saved.
        #[serde(skip)]
        kind: ListFailureKind,
    },
    #[error("{why}")]
    Database {
        index: usize,
        name: String,
        why: String,
    },
    #[error(
        "more than {MAX_TRACKED_CHARGES} charges match no paid payment. Check `provider_ref` in the mapping, or leave out other \
         applications' charges with `compare_only` in [policy]"
    )]
    TooManyCharges,
    #[error(
        "more than {MAX_PENDING_CHARGES} charges are pending. Leave some out with `compare_except` in [policy], or wait \
         until they have settled"
    )]
    TooManyPending,
    #[error(
        "the filter leaves out every recent charge that a payment stores, such as {example}, \
         so it would also hide charges that no payment records. Correct `compare_only` or \
         `compare_except` in [policy]"
    )]
    FilterHidesOurs { example: ProviderRef },
}

impl From<ListFailure> for ReconciliationFailure {
    fn from(ListFailure { kind, why }: ListFailure) -> Self {
        Self::Provider { why, kind }
    }
}

/// The cached result of fetching a stored id from the provider.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct CachedChargeIdLookup {
    pub charge: ProviderRef,
    pub class: ChargeStatusClass,
    pub at: Instant,
}

/// Whether the configured charge filter of live reconciliation accepts the charges whose ids our payment rows store.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum ChargeFilterValidity {
    #[default]
    NoneSeen,
    /// The charge filter has so far rejected every charge that our payment rows store. The value is the id of one such
    /// charge.
    RejectsAll(ProviderRef),
    AcceptsSome,
}

/// The position in the refunds that a database has booked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct BookedRefundPosition {
    pub at: Instant,
    /// The last payment that was read, if more refunds may have the same time.
    pub payment: Option<PaymentId>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReconciliationState {
    version: u32,
    settings: String,
    pub(super) phase: LiveReconciliationPhase,
    /// The time at which the last reconciliation round began. `requests` is the number of requests that this round
    /// took.
    pub(super) round_at: Option<Instant>,
    pub(super) requests: usize,
    /// The length of that round's window. A longer one makes the next round due at once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) round_back: Option<Seconds>,
    /// The report of the last calibration (a test search for known paid payments) that did not fail. A failure is
    /// stored in `phase` instead.
    pub(super) calibration: Option<ProviderCalibrationReport>,
    /// The time intervals whose charges were listed completely while every database responded, and under a calibration
    /// (a test that lookups find known paid payments).
    pub(super) covered: CoveredTimeIntervals,
    /// The time up to which the comparison has no gap. After a pause, it continues from there.
    #[serde(default)]
    pub(super) compared_to: Option<Instant>,
    #[serde(default)]
    pub(super) accounts: BTreeMap<String, AccountProgress>,
    #[serde(default, skip_serializing_if = "ConnectedAccounts::is_empty")]
    pub(super) connected: ConnectedAccounts,
    #[serde(default)]
    pub(super) periods: Periods,
    #[serde(default)]
    pub(super) rows_verified_at: Option<Instant>,
    /// The position in each database's booked refunds.
    #[serde(default)]
    pub(super) booked_refunds: BTreeMap<usize, BookedRefundPosition>,
    /// When a charge was last matched to a paid row that stores no id. Only a list of the whole window shows that such
    /// a row has two.
    #[serde(default)]
    pub(super) assumed_at: Option<Instant>,
    #[serde(default)]
    pub(super) delays: RecordingDelays,
    /// The open items, which are stored apart from the rest. `open_items` is their number when that was last done.
    #[serde(skip)]
    pub(super) items: ChargeItems,
    #[serde(default)]
    open_items: usize,
    pub(super) newest_charge: Option<Instant>,
    pub(super) tracked: BTreeMap<ProviderRef, Shared<TrackedCharge>>,
    /// The ids of the charges that still have to be fetched from the provider before the reconciliation is complete.
    pub(super) unread: BTreeSet<ChargeId>,
    /// The charges that may have changed since they were compared. They are read too, unless a list shows them first.
    #[serde(default)]
    pub(super) changed: BTreeSet<ChargeId>,
    pub(super) resolved: BTreeMap<ProviderRef, CachedChargeIdLookup>,
    /// The payment methods that are known to use this provider, whatever their names, because their rows store ids of
    /// its charges.
    pub(super) learned_methods: BTreeSet<String>,
    pub(super) groups: Vec<PaymentMethodGroup>,
    #[serde(
        default,
        rename = "open_by_day",
        skip_serializing_if = "Option::is_none"
    )]
    open_days: Option<reopened::OpenDays>,
    pub(super) filter_check: ChargeFilterValidity,
    #[serde(default)]
    pub(super) renewals: Renewals,
    #[serde(default)]
    pub(super) evidence: ProviderChargeCache,
    /// The time at which a provider lookup last added charge data to this state.
    #[serde(default)]
    added_at: Option<Instant>,
    #[serde(default, skip_serializing_if = "ListCompletenessCheck::is_empty")]
    pub(super) list_check: ListCompletenessCheck,
    #[serde(default, skip_serializing_if = "RowLookupHistory::is_empty")]
    pub(super) asked_rows: RowLookupHistory,
    /// The progress with the candidates of the rules about money, by database.
    #[serde(default, rename = "rule_candidates")]
    pub(super) candidates: BTreeMap<usize, CandidateProgress>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) foreign: ForeignCharges,
    /// The open payments whose call to the provider has failed, by database.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    failed_calls: BTreeMap<usize, BTreeSet<PaymentId>>,
    /// The databases in which far more payments are left without a charge than is usual.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    unusual_rises: BTreeSet<usize>,
    #[serde(default, skip_serializing_if = "UndeliveredWebhooks::is_empty")]
    pub webhooks: UndeliveredWebhooks,
}

impl ReconciliationState {
    pub fn new(scope: &LiveReconciliationSettings) -> Self {
        Self {
            version: Self::FORMAT_VERSION,
            settings: scope.settings.clone(),
            ..Self::default()
        }
    }

    pub fn cached_provider_charges(&self) -> &ProviderChargeCache {
        &self.evidence
    }

    /// Adds the charges that a provider lookup has fetched, and the periods whose charges it has listed, to the
    /// reconciliation state.
    pub fn merge_charges_from_lookup(
        &mut self,
        more: &ProviderChargeCache,
        scope: &LiveReconciliationSettings,
        now: Instant,
    ) {
        // No round would come across money that a ticket has found before the window.
        let from = scope.comparison_window(now).from;
        let found = more.charges_without_paid_row().filter(|one| {
            one.made_at() < from
                && one.purchase.is_some()
                && one.has_unrefunded_amount()
                && !self.evidence.has_charge(one.id())
        });
        self.changed
            .extend(found.map(TrackedCharge::id_with_account));
        self.evidence
            .merge_except_newest_period_ends(more, scope.capabilities.list, now);
        self.note_addition(now);
    }

    pub(super) fn note_addition(&mut self, now: Instant) {
        self.added_at = Some(now);
    }

    /// Stores the result of a calibration (a test search for known paid payments) unless it failed. If it found our ids
    /// in different charge fields than the previous calibration, all charges are listed again, because they would now
    /// be matched differently.
    pub fn store_calibration_unless_failed(&mut self, report: ProviderCalibrationReport) {
        if report.obstacle_to_comparison().is_some() {
            return;
        }
        let before = self.calibration.as_ref();
        if before.is_some_and(|before| before.links != report.links) {
            self.evidence = ProviderChargeCache::default();
            self.covered = CoveredTimeIntervals::default();
            self.accounts.clear();
            self.connected = ConnectedAccounts::default();
            self.periods = Periods::default();
        }
        self.calibration = Some(report);
    }

    /// Whether an hour of the shop's charges fills more than a page of the provider's list.
    pub fn is_high_volume_shop(&self) -> bool {
        self.periods.recent_charges(HIGH_VOLUME_PERIOD) > HIGH_VOLUME_CHARGES
    }

    pub fn phase(&self) -> &LiveReconciliationPhase {
        &self.phase
    }

    pub fn last_successful_calibration(&self) -> Option<&ProviderCalibrationReport> {
        self.calibration.as_ref()
    }

    /// When the newest listed charge was made.
    pub fn newest_charge_time(&self) -> Option<Instant> {
        self.newest_charge
    }

    /// Returns when the next reconciliation round is due, given the interval `every`. `None` means that it is due now.
    pub fn next_round_due_at(
        &self,
        scope: &LiveReconciliationSettings,
        every: Seconds,
        now: Instant,
    ) -> Option<Instant> {
        let last = self
            .round_at
            .filter(|last| *last <= RECONCILIATION_START_TOLERANCE.after(now))?;
        let pause = match &self.phase {
            LiveReconciliationPhase::NotStarted | LiveReconciliationPhase::CatchingUp => {
                return None;
            }
            LiveReconciliationPhase::Current
                if self.round_back.is_some_and(|back| back < scope.back) =>
            {
                return None;
            }
            LiveReconciliationPhase::Current if !self.history_gaps(scope, last).is_empty() => {
                return None;
            }
            LiveReconciliationPhase::Current if self.has_accounts_to_catch_up(scope) => {
                return None;
            }
            LiveReconciliationPhase::Current
                if self.count_just_paid() > 0 || self.connected.has_failure_to_retry() =>
            {
                every.min(RECONCILIATION_RETRY_DELAY)
            }
            LiveReconciliationPhase::Current
            | LiveReconciliationPhase::Blocked(
                ReconciliationFailure::Calibration { .. }
                | ReconciliationFailure::TooManyCharges
                | ReconciliationFailure::TooManyPending
                | ReconciliationFailure::FilterHidesOurs { .. },
            ) => every,
            LiveReconciliationPhase::Blocked(
                ReconciliationFailure::Provider { .. } | ReconciliationFailure::Database { .. },
            ) => every.min(RECONCILIATION_RETRY_DELAY),
        };
        let early = Seconds(RECONCILIATION_START_TOLERANCE.0.min(pause.0 / 10));
        Some(early.before(pause.after(last))).filter(|due| *due > now)
    }

    /// Returns true if the rows of a payment method belong to this provider. A row without a method does, unless
    /// several providers are configured.
    pub(super) fn is_payment_method_of_provider(
        &self,
        scope: &LiveReconciliationSettings,
        method: &str,
    ) -> bool {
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

    /// Returns the accounts in use, whose charges are listed together. `None` is the API key's own account.
    pub(crate) fn accounts_to_list(
        &self,
        scope: &LiveReconciliationSettings,
    ) -> BTreeSet<Option<ProviderAccount>> {
        let has_accounts = |group: &&PaymentMethodGroup| {
            self.is_payment_method_of_provider(scope, &group.method)
                || (group.account.is_some() && scope.others.is_empty())
        };
        let recent = self.groups.iter().filter(|group| group.is_recent);
        let mut accounts: BTreeSet<_> = recent
            .filter(has_accounts)
            .map(|group| group.account.clone())
            .collect();
        // A platform can always sell on its own account.
        if accounts.is_empty() || scope.accounts == AccountSource::Provider {
            accounts.insert(None);
        }
        let connected = self.connected.accounts.iter();
        let selling = connected.filter(|(_, account)| account.sold_at.is_some());
        accounts.extend(selling.map(|(name, _)| named_account(name)));
        accounts
    }

    fn is_calibration_confirmed(&self) -> bool {
        self.calibration
            .as_ref()
            .is_some_and(|report| report.calibration == LookUpCalibrationResult::Confirmed)
    }

    /// Returns the tracked charges, in the order in which [`Self::compare_tracked_charges`] expects their rows.
    pub fn tracked_charges(&self) -> Vec<Shared<ObservedCharge>> {
        self.tracked
            .values()
            .map(|one| one.charge.clone())
            .collect()
    }

    /// Compares the tracked charges with our current rows, and stops tracking those that agree. It
    /// needs no request to the provider. Returns the new choices of each database, which the caller has to store.
    pub fn compare_tracked_charges(
        &mut self,
        scope: &LiveReconciliationSettings,
        databases: &[Option<DatabaseRowMatches>],
        now: Instant,
    ) -> BTreeMap<usize, Vec<Choice>> {
        let since = self.wanted_period(scope, now).from;
        self.compare_charges_after_listing(scope, databases, now, since, None)
    }

    pub(super) fn compare_charges_after_listing(
        &mut self,
        scope: &LiveReconciliationSettings,
        databases: &[Option<DatabaseRowMatches>],
        now: Instant,
        since: Instant,
        listed_since: Option<Instant>,
    ) -> BTreeMap<usize, Vec<Choice>> {
        let judge = ChargeComparer {
            foreign: &self.foreign,
            renewals: self.renewals,
            provider: &scope.provider,
            is_ours: &|method| {
                method.is_empty() || self.is_payment_method_of_provider(scope, method)
            },
            now,
            grace: self.delays.grace(),
            since,
            listed_since,
            capabilities: scope.capabilities,
            unread_ids: self.unread.len(),
        };
        let charges: Vec<&TrackedCharge> = self.all_tracked().collect();
        let mut judgement = judge.compare_charges_with_rows(&charges, databases);
        let owners = match_to_purchases(charges.len(), databases);
        for (charge, owner) in self.tracked.values_mut().zip(owners) {
            let rows_error = match owner {
                ChargeAttribution::Unreadable(why) => Some(why.into()),
                ChargeAttribution::Purchase(_)
                | ChargeAttribution::Nobody
                | ChargeAttribution::NotKnown
                | ChargeAttribution::SomePaidRow => None,
            };
            if charge.rows_error != rows_error {
                charge.rows_error = rows_error;
            }
            if charge.presence == ChargePresenceAtProvider::Found
                && charge.custody != Custody::Inherited
            {
                self.evidence.keep_or_remove_charge(charge, &owner);
            }
        }
        let mut indexes = 0..;
        self.tracked.retain(|_, one| {
            let outcome = indexes.next().and_then(|at| judgement.outcomes.remove(&at));
            let awaits_reading = scope.capabilities.lists_partial_charge_data()
                && one.source == ChargeFetchMethod::List
                && self.unread.contains(&one.id_with_account());
            if awaits_reading || one.custody == Custody::Inherited {
                return true;
            }
            match outcome {
                Some(ChargeComparisonOutcome::Agrees) => {
                    ended::note(&mut self.items, one, &self.webhooks, now);
                    items::close(&mut self.items, one, now);
                    return false;
                }
                Some(ChargeComparisonOutcome::Unchanged) | None => {}
                Some(ChargeComparisonOutcome::Kept {
                    purchase,
                    finding,
                    may_pay,
                    is_awaited,
                }) => {
                    if finding.is_none() {
                        ended::note(&mut self.items, one, &self.webhooks, now);
                    }
                    let judged = TrackedCharge {
                        purchase,
                        finding,
                        may_pay,
                        is_awaited,
                        ..one.to_inner()
                    };
                    one.set(judged);
                }
            }
            true
        });
        self.record_items(now);
        for (rule, database, payment) in judgement.judged {
            let progress = self.candidates.entry(database).or_default();
            progress.note_judged(rule, payment, now);
        }
        self.unread.extend(judgement.wanted);
        if self.phase == LiveReconciliationPhase::Current && !self.unread.is_empty() {
            self.phase = LiveReconciliationPhase::CatchingUp;
        }
        judgement.choices
    }

    pub fn candidate_progress(&self, database: usize) -> CandidateProgress {
        self.candidates.get(&database).cloned().unwrap_or_default()
    }

    /// Has the next round read the charges of a rule's candidates. `rows` has the rows of their orders. Returns whether
    /// there is any charge to read.
    pub fn queue_rule_candidates(
        &mut self,
        scope: &LiveReconciliationSettings,
        database: usize,
        (candidates, rows): (&[RuleCandidate], &[ChargeRowMatch]),
        now: Instant,
    ) -> bool {
        let before = self.unread.len();
        for ChargeRowMatch { row, .. } in rows {
            let is_ours = row.was_paid() && self.is_payment_method_of_provider(scope, &row.method);
            let id = row
                .provider_ref
                .clone()
                .filter(|id| is_ours && !self.is_tracked(id));
            let account = row.account.clone();
            self.unread.extend(id.map(|id| ChargeId { id, account }));
        }
        let progress = self.candidates.entry(database).or_default();
        for candidate in candidates {
            progress.note_asked(candidate.rule, candidate.payment.clone(), now);
        }
        self.unread.len() > before
    }

    pub(super) fn ensure_room_for_charges(&self) -> Result<(), ReconciliationFailure> {
        let pending = self.all_tracked();
        let pending = pending.filter(|tracked| tracked.charge.class == ChargeStatusClass::Pending);
        let pending = pending.count();
        if pending > MAX_PENDING_CHARGES {
            return Err(ReconciliationFailure::TooManyPending);
        }
        if self.tracked.len() - pending > MAX_TRACKED_CHARGES {
            return Err(ReconciliationFailure::TooManyCharges);
        }
        Ok(())
    }

    pub(super) fn all_tracked(&self) -> impl Iterator<Item = &TrackedCharge> {
        self.tracked.values().map(Deref::deref)
    }

    pub(super) fn is_tracked(&self, id: &ProviderRef) -> bool {
        let tracked = &self.tracked;
        tracked.contains_key(id) || tracked.values().any(|one| one.charge.aliases.contains(id))
    }

    /// Returns all mismatches that reconciliation has found, acknowledged or not.
    pub fn findings(&self) -> impl Iterator<Item = &ReconciliationFinding> {
        self.shared_findings().map(Deref::deref)
    }

    fn shared_findings(&self) -> impl Iterator<Item = &Shared<ReconciliationFinding>> {
        let own = (self.tracked.values()).filter(|one| one.custody != Custody::Inherited);
        own.filter_map(|one| one.finding.as_ref())
    }

    /// Builds the reconciliation summary for one database. `problem` is an error that occurred since the last
    /// reconciliation round.
    pub fn summary(
        &self,
        scope: &LiveReconciliationSettings,
        database: usize,
        acknowledged: &BTreeSet<FindingAcknowledgementKey>,
        problem: Option<&ReconciliationFailure>,
    ) -> LiveReconciliationSummary {
        let blocked = match &self.phase {
            LiveReconciliationPhase::Blocked(problem) => Some(problem),
            LiveReconciliationPhase::NotStarted
            | LiveReconciliationPhase::CatchingUp
            | LiveReconciliationPhase::Current => None,
        };
        let status = match (problem.or(blocked), &self.phase) {
            (Some(ReconciliationFailure::Database { index, name, .. }), _)
                if *index != database =>
            {
                LiveReconciliationStatus::Partial {
                    why: format!(
                        "charges that may belong to {name}, whose database cannot be read"
                    ),
                }
            }
            (Some(problem), _) => LiveReconciliationStatus::NotKnown {
                why: problem.to_string(),
            },
            (None, LiveReconciliationPhase::Current) => self.status_after_whole_round(scope),
            (None, LiveReconciliationPhase::CatchingUp)
                if self.has_covered_window(scope)
                    && let Some(why) = self.left_out_accounts(scope) =>
            {
                LiveReconciliationStatus::NotKnown { why }
            }
            (None, LiveReconciliationPhase::CatchingUp) if self.unread.is_empty() => {
                LiveReconciliationStatus::CatchingUp
            }
            (None, _) => LiveReconciliationStatus::NotStarted,
        };
        let (known, open): (Vec<_>, Vec<_>) = self
            .shared_findings()
            .filter(|finding| finding.database.is_none_or(|home| home == database))
            .partition(|finding| acknowledged.contains(&finding.acknowledgement_key()));
        let mut findings: Vec<Shared<ReconciliationFinding>> = open.into_iter().cloned().collect();
        findings.sort_by_key(|finding| finding.at);
        LiveReconciliationSummary {
            provider: scope.provider.clone(),
            status,
            calibration: match blocked {
                Some(ReconciliationFailure::Calibration { why }) => {
                    Some(LookUpCalibrationResult::Failed { why: why.clone() })
                }
                Some(_) | None => self.calibration.as_ref().map(|one| one.calibration.clone()),
            },
            compared: self.covered.newest_interval().map(|newest| TimeWindow {
                from: newest.from.max(scope.back.before(newest.to)),
                to: newest.to,
            }),
            expires_at: self.result_expires_at(scope),
            requests: self.requests,
            findings,
            acknowledged: known.len(),
            webhooks: self.webhooks.clone(),
            acknowledged_findings: known.into_iter().map(Shared::to_inner).collect(),
            refunded_doubles: self
                .tracked
                .values()
                .filter_map(|charge| Some(&charge.refunded_double.as_ref()?.finding))
                .filter(|finding| finding.database == Some(database))
                .cloned()
                .collect(),
            not_covered: self.blind_spots(scope, database),
        }
    }

    fn has_covered_window(&self, scope: &LiveReconciliationSettings) -> bool {
        let window = self.round_at.map(|at| scope.comparison_window(at));
        window.is_some_and(|window| self.covered.newest_gap(window).is_none())
    }

    fn status_after_whole_round(
        &self,
        scope: &LiveReconciliationSettings,
    ) -> LiveReconciliationStatus {
        if let Some(why) = self.left_out_accounts(scope) {
            return LiveReconciliationStatus::NotKnown { why };
        }
        if let Some(name) = self.refused_lists(&[ListRefusal::Forbidden]).first() {
            let why = format!("the key may not list {name}. Give it that permission");
            return LiveReconciliationStatus::NotKnown { why };
        }
        // A charge that stays unreadable is given up when it leaves the window, unless it has a finding.
        let since = self.round_at.map(|at| scope.comparison_window(at).from);
        let mut obstacles = self
            .tracked
            .values()
            .filter(|charge| Some(charge.made_at()) >= since || charge.finding.is_some())
            .filter_map(|charge| Some((charge.id(), charge.obstacle()?)));
        if let Some((id, why)) = obstacles.next() {
            let why = match obstacles.count() {
                0 => format!("only {id}, because {why}"),
                more => format!("only {id} and {more} more, the first because {why}"),
            };
            return LiveReconciliationStatus::NotKnown { why };
        }
        if self.count_just_paid() > 0 {
            return LiveReconciliationStatus::CatchingUp;
        }
        LiveReconciliationStatus::Compared
    }

    fn count_just_paid(&self) -> usize {
        self.tracked
            .values()
            .filter(|one| one.is_just_paid())
            .count()
    }

    fn blind_spots(
        &self,
        scope: &LiveReconciliationSettings,
        database: usize,
    ) -> Vec<ReconciliationBlindSpot> {
        let capabilities = scope.capabilities;
        let mut gaps = Vec::new();
        let lag = capabilities.charge_list_visibility_delay();
        if let Some(newest) = self.covered.newest_interval().filter(|_| lag > Seconds(0)) {
            gaps.push(ReconciliationBlindSpot::NewestCharges {
                since: newest.to,
                lag,
            });
        }
        if capabilities.list.is_none() {
            gaps.push(ReconciliationBlindSpot::NoList);
            let count = self
                .asked_rows
                .count_rows_with_inconclusive_lookup(database);
            gaps.extend((count > 0).then_some(ReconciliationBlindSpot::UnknownRows { count }));
        } else if !capabilities.lists_changes && !capabilities.lists_by_update_time() {
            gaps.push(ReconciliationBlindSpot::LateChanges);
        }
        let count = self.count_just_paid();
        gaps.extend((count > 0).then_some(ReconciliationBlindSpot::JustPaid { count }));
        let refused = self.lists_not_offered().into_iter().cloned();
        gaps.extend(refused.map(|name| ReconciliationBlindSpot::RefusedList { name }));
        gaps.extend(self.blind_spot_of_accounts(scope));
        gaps
    }

    /// Returns the names of the lists of refunds or disputes that the provider does not have by time.
    pub(super) fn lists_not_offered(&self) -> BTreeSet<&String> {
        self.refused_lists(&[ListRefusal::NotOffered, ListRefusal::Unfiltered])
    }

    fn refused_lists(&self, reasons: &[ListRefusal]) -> BTreeSet<&String> {
        let lists = self.accounts.values().flat_map(|account| &account.changes);
        let refused =
            lists.filter(|(_, list)| list.refusal.is_some_and(|why| reasons.contains(&why)));
        refused.map(|(name, _)| name).collect()
    }

    fn result_expires_at(&self, scope: &LiveReconciliationSettings) -> Option<Instant> {
        let asked_at = scope
            .capabilities
            .charge_list_visibility_delay()
            .after(self.covered.newest_interval()?.to);
        Some(MAX_RECONCILIATION_DELAY.after(scope.every.after(asked_at)))
    }
}
