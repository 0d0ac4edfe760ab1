//! The state machine of one provider's comparison, and everything about it that is kept between runs.
//!
//! ```text
//! NotStarted ──► CatchingUp ◄──► Current        a round ends in one of the last three;
//!      └──────────► Blocked(problem) ◄┘         findings are kept through all of them
//! ```

use std::collections::{BTreeMap, BTreeSet};

use chrono::TimeDelta;
use serde::{Deserialize, Serialize};

use super::asked_rows::RowLookupHistory;
use super::capabilities::{ListingCapabilities, ReconciliationBlindSpot};
use super::charge_evidence::ProviderChargeCache;
use super::coverage::CoveredTimeIntervals;
use super::filter::ChargeFilter;
use super::finding::{Finding, FindingAcknowledgementKey};
use super::judge::{ChargeComparer, ChargeComparisonOutcome, attribute_charges_to_purchases};
use super::list_check::ListCompletenessCheck;
use super::open_payments::{NoRiskPaymentCriteria, UnattributedChargeAmount};
use super::rows::{DatabaseRowMatches, PaymentMethodGroup, is_offline_payment_method};
use super::summary::{LiveReconciliationStatus, LiveReconciliationSummary};
use super::tracked::{ChargeFetchMethod, ChargeId, PresenceAtProvider, TrackedCharge};
use crate::calibration::{Calibration, ProviderCalibrationReport};
use crate::evidence::{Class, Observed};
use crate::ids::{ProviderAccount, ProviderName, ProviderRef};
use crate::query::Window;
use crate::time::{Instant, Seconds};

/// The format version of the stored reconciliation state. A state of an earlier version contributes only its findings,
/// and one of a later version is ignored.
const STATE_FORMAT_VERSION: u32 = 2;

/// A shop counts as busy if listing the charges of its reconciliation window takes more requests than this, which means
/// more than a page of charges an hour.
pub(super) const BUSY_SHOP_REQUEST_THRESHOLD: usize = 300;

/// The maximum number of tracked charges, which are those that disagree with our rows or are not final. Beyond it, no
/// more charges are listed.
pub const MAX_TRACKED_CHARGES: usize = 20_000;

/// How early a reconciliation round may start. Cron is never exactly on time, and a run must not be skipped for being a
/// second early.
const RECONCILIATION_START_TOLERANCE: Seconds = Seconds(15);

/// The time after which a failed reconciliation round is tried again, unless rounds are more frequent anyway.
const RECONCILIATION_RETRY_DELAY: Seconds = Seconds(60);

/// The delay after which an overdue reconciliation's last result is too old to rely on.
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
    /// A hash of the provider's settings. When it changes, everything is compared again.
    pub settings: String,
    pub capabilities: ListingCapabilities,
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
    pub fn comparison_window(&self, now: Instant) -> Window {
        let to = self.capabilities.list_lag().before(now);
        Window {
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
    /// The last round ran out of time before the whole window was compared.
    CatchingUp,
    /// The whole window was compared, up to the last round.
    Current,
    Blocked(ReconciliationFailure),
}

/// The remaining work of live reconciliation. Values are ordered first by the time whose charges are not listed yet,
/// then by the number of ids not fetched yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RemainingReconciliationWork {
    unlisted: TimeDelta,
    unread_ids: usize,
}

/// Why a round could not be finished.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub enum ReconciliationFailure {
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
        "more than {MAX_TRACKED_CHARGES} charges match no paid payment. Check `provider_ref` in the mapping, or leave out other \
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
pub(super) struct CachedChargeIdLookup {
    pub charge: ProviderRef,
    pub class: Class,
    pub at: Instant,
}

/// Whether the filter accepts the charges that our rows store.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum ChargeFilterCheck {
    #[default]
    NoneSeen,
    /// The filter has rejected all of them so far. The value is one example.
    RejectsAll(ProviderRef),
    AcceptsSome,
}

/// One pass over the whole window. It is repeated, because rows can change after their charges were
/// compared.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct FullReconciliationScan {
    pub started_at: Instant,
    pub covered: CoveredTimeIntervals,
    /// The number of list requests made in this pass.
    pub requests: usize,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReconciliationState {
    version: u32,
    settings: String,
    pub(super) phase: LiveReconciliationPhase,
    /// When the last round began, and how many requests it took.
    pub(super) round_at: Option<Instant>,
    pub(super) requests: usize,
    /// The last calibration that did not fail. A failure is stored in `phase` instead.
    pub(super) calibration: Option<ProviderCalibrationReport>,
    /// The times that were listed completely under a calibration, with every database answering.
    pub(super) covered: CoveredTimeIntervals,
    pub(super) pass: FullReconciliationScan,
    pub(super) changes_listed_to: Option<Instant>,
    pub(super) newest_charge: Option<Instant>,
    pub(super) tracked: BTreeMap<ProviderRef, TrackedCharge>,
    /// Ids that have to be read before the comparison is complete.
    pub(super) unread: BTreeSet<ChargeId>,
    pub(super) resolved: BTreeMap<ProviderRef, CachedChargeIdLookup>,
    /// Payment methods whose rows have stored this provider's charges, whatever they are called.
    pub(super) learned_methods: BTreeSet<String>,
    pub(super) groups: Vec<PaymentMethodGroup>,
    pub(super) filter_check: ChargeFilterCheck,
    #[serde(default)]
    pub(super) evidence: ProviderChargeCache,
    /// When a look-up last added to the evidence.
    #[serde(default)]
    added_at: Option<Instant>,
    #[serde(default, skip_serializing_if = "ListCompletenessCheck::is_empty")]
    pub(super) list_check: ListCompletenessCheck,
    /// The names of the lists of refunds or disputes that could not be read last time.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) refused_lists: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "RowLookupHistory::is_empty")]
    pub(super) asked_rows: RowLookupHistory,
}

impl ReconciliationState {
    pub fn new(scope: &LiveReconciliationSettings) -> Self {
        Self {
            version: STATE_FORMAT_VERSION,
            settings: scope.settings.clone(),
            ..Self::default()
        }
    }

    /// Continues from a stored reconciliation state if it is usable and newer. After an upgrade or a change of settings
    /// only its findings are taken.
    pub fn restore_from_stored(
        &mut self,
        stored: Self,
        scope: &LiveReconciliationSettings,
        now: Instant,
    ) {
        let is_newer = self.revision() < stored.revision()
            && stored.round_at.max(stored.added_at)
                <= Some(RECONCILIATION_START_TOLERANCE.after(now));
        if stored.version > STATE_FORMAT_VERSION || !is_newer {
            return;
        }
        if stored.version == STATE_FORMAT_VERSION && stored.settings == scope.settings {
            *self = stored;
        } else if self.round_at.is_none() {
            self.tracked = stored.tracked;
        }
    }

    /// Returns a value that orders copies of the state from the oldest to the newest.
    pub fn revision(&self) -> (Option<Instant>, Option<Instant>) {
        (self.round_at, self.added_at)
    }

    pub fn cached_provider_charges(&self) -> &ProviderChargeCache {
        &self.evidence
    }

    /// Adds the charges and listed periods that a provider look-up has gathered.
    pub fn merge_charges_from_lookup(
        &mut self,
        more: &ProviderChargeCache,
        scope: &LiveReconciliationSettings,
        now: Instant,
    ) {
        self.evidence
            .merge_stable_periods(more, scope.capabilities.list, now);
        self.added_at = Some(now);
    }

    /// Stores the result of a calibration (a test search for known paid payments) unless it failed. If it found our ids
    /// in other charge fields than the previous one did, everything is listed again, because the listed charges would
    /// have been interpreted differently.
    pub fn store_calibration(&mut self, report: ProviderCalibrationReport) {
        if matches!(report.calibration, Calibration::Failed { .. }) {
            return;
        }
        let before = self.calibration.as_ref();
        if before.is_some_and(|before| before.links != report.links) {
            self.evidence = ProviderChargeCache::default();
            self.covered
                .clip_to_window(super::coverage::window_ending_at(Instant::MIN_UTC));
        }
        self.calibration = Some(report);
    }

    /// Whether an hour of the shop's charges fills more than a page of the provider's list.
    pub fn is_high_volume_shop(&self) -> bool {
        self.pass.requests > BUSY_SHOP_REQUEST_THRESHOLD
    }

    /// Returns an empty reconciliation state in which a provider look-up can list the charges of one account with
    /// [`super::ReconciliationRound`].
    #[must_use]
    pub fn empty_state_for_listing(
        &self,
        scope: &LiveReconciliationSettings,
        account: Option<ProviderAccount>,
    ) -> Self {
        Self {
            resolved: self.resolved.clone(),
            learned_methods: self.learned_methods.clone(),
            groups: vec![PaymentMethodGroup {
                method: scope.provider.as_str().to_lowercase(),
                account,
                is_recent: true,
                oldest_unfinished: None,
            }],
            ..Self::new(scope)
        }
    }

    /// Returns the time at which the last reconciliation round began.
    pub fn last_round_started_at(&self) -> Option<Instant> {
        self.round_at
    }

    pub fn phase(&self) -> &LiveReconciliationPhase {
        &self.phase
    }

    pub fn calibration(&self) -> Option<&ProviderCalibrationReport> {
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
                if self.newest_gap_before_window(scope, last).is_some() =>
            {
                return None;
            }
            LiveReconciliationPhase::Current
            | LiveReconciliationPhase::Blocked(
                ReconciliationFailure::Calibration { .. }
                | ReconciliationFailure::TooManyCharges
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
    pub(super) fn is_method_of_this_provider(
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

    /// Returns the provider accounts whose charges are listed. `None` is the API key's own account.
    pub fn accounts_to_list(
        &self,
        scope: &LiveReconciliationSettings,
    ) -> BTreeSet<Option<ProviderAccount>> {
        let has_accounts = |group: &&PaymentMethodGroup| {
            self.is_method_of_this_provider(scope, &group.method)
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

    /// Returns the newest period before the reconciliation window whose charges have to be listed before an old open
    /// payment can be called abandoned.
    pub(super) fn newest_gap_before_window(
        &self,
        scope: &LiveReconciliationSettings,
        now: Instant,
    ) -> Option<Window> {
        self.covered
            .newest_gap(self.period_of_older_open_payments(scope, now)?)
    }

    /// Returns the work that is left until the reconciliation window and the history before it are compared.
    pub(super) fn remaining_work(
        &self,
        scope: &LiveReconciliationSettings,
        now: Instant,
        due_rows: usize,
    ) -> RemainingReconciliationWork {
        if scope.capabilities.list.is_none() {
            return RemainingReconciliationWork {
                unlisted: TimeDelta::zero(),
                unread_ids: self.unread.len() + due_rows,
            };
        }
        let window = scope.comparison_window(now);
        let wanted = self
            .period_of_older_open_payments(scope, now)
            .into_iter()
            .chain([window]);
        RemainingReconciliationWork {
            unlisted: wanted
                .map(|part| self.covered.uncovered_duration(part))
                .sum(),
            unread_ids: self.unread.len(),
        }
    }

    /// Returns the period from the oldest open payment to the start of the reconciliation window.
    fn period_of_older_open_payments(
        &self,
        scope: &LiveReconciliationSettings,
        now: Instant,
    ) -> Option<Window> {
        let reach = scope.capabilities.list?.history;
        let accounts = self.accounts_to_list(scope);
        let oldest = self
            .groups
            .iter()
            .filter(|group| {
                self.is_method_of_this_provider(scope, &group.method)
                    && accounts.contains(&group.account)
            })
            .filter_map(|group| group.oldest_unfinished)
            .min()
            .filter(|_| {
                self.is_calibration_confirmed() && self.evidence.charges_evicted_until().is_none()
            })?;
        Some(Window {
            from: super::round::CHARGE_LISTING_OVERLAP
                .before(oldest)
                .max(reach.map_or(Instant::UNIX_EPOCH, |reach| reach.before(now))),
            to: scope.comparison_window(now).from,
        })
    }

    fn is_calibration_confirmed(&self) -> bool {
        self.calibration
            .as_ref()
            .is_some_and(|report| report.calibration == Calibration::Confirmed)
    }

    /// Returns the tracked charges, in the order in which [`Self::compare_tracked_charges`] expects their rows.
    pub fn tracked_charges(&self) -> Vec<Observed> {
        self.tracked
            .values()
            .map(|one| one.charge.clone())
            .collect()
    }

    /// Compares the tracked charges with our current rows, and stops tracking those that agree. It
    /// needs no request to the provider.
    pub fn compare_tracked_charges(
        &mut self,
        scope: &LiveReconciliationSettings,
        databases: &[Option<DatabaseRowMatches>],
        now: Instant,
    ) {
        self.compare_charges_after_listing(scope, databases, now, None);
    }

    pub(super) fn compare_charges_after_listing(
        &mut self,
        scope: &LiveReconciliationSettings,
        databases: &[Option<DatabaseRowMatches>],
        now: Instant,
        listed_since: Option<Instant>,
    ) {
        let judge = ChargeComparer {
            provider: &scope.provider,
            is_ours: &|method| method.is_empty() || self.is_method_of_this_provider(scope, method),
            now,
            since: scope.comparison_window(now).from,
            listed_since,
            capabilities: scope.capabilities,
            unread_ids: self.unread.len(),
        };
        let charges: Vec<&TrackedCharge> = self.tracked.values().collect();
        let mut judgement = judge.compare_charges_with_rows(&charges, databases);
        for (charge, owner) in charges
            .iter()
            .zip(attribute_charges_to_purchases(charges.len(), databases))
        {
            if charge.presence == PresenceAtProvider::Found {
                self.evidence.record_charge(charge, &owner);
            }
        }
        let mut indexes = 0..;
        self.tracked.retain(|_, one| {
            let outcome = indexes.next().and_then(|at| judgement.outcomes.remove(&at));
            let awaits_reading = scope.capabilities.lists_partial_charge_data()
                && one.source == ChargeFetchMethod::List
                && self.unread.contains(&one.id_with_account());
            if awaits_reading {
                return true;
            }
            match outcome {
                Some(ChargeComparisonOutcome::Agrees) => return false,
                Some(ChargeComparisonOutcome::Unchanged) | None => {}
                Some(ChargeComparisonOutcome::Kept {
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
        if self.phase == LiveReconciliationPhase::Current && !self.unread.is_empty() {
            self.phase = LiveReconciliationPhase::CatchingUp;
        }
    }

    /// Returns all mismatches that reconciliation has found, acknowledged or not.
    pub fn findings(&self) -> impl Iterator<Item = &Finding> {
        self.tracked.values().filter_map(|one| one.finding.as_ref())
    }

    /// Stops comparing the acknowledged charges that have left the reconciliation window, unless an open payment
    /// depends on them. They stay among the charges that no paid row records, where look-ups for tickets find them.
    pub fn untrack_acknowledged_charges(
        &mut self,
        scope: &LiveReconciliationSettings,
        acknowledged: &BTreeSet<FindingAcknowledgementKey>,
        now: Instant,
    ) {
        let from = scope.comparison_window(now).from;
        let retired = self.tracked.extract_if(.., |_, one| {
            one.made_at() < from
                && one.may_pay.is_empty()
                && has_acknowledged_finding(one, acknowledged)
        });
        for (_, charge) in retired {
            self.evidence.upsert_unrecorded_charge(charge);
        }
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
            (None, LiveReconciliationPhase::Current) => LiveReconciliationStatus::Compared,
            (None, LiveReconciliationPhase::CatchingUp) if self.unread.is_empty() => {
                LiveReconciliationStatus::CatchingUp
            }
            (None, _) => LiveReconciliationStatus::NotStarted,
        };
        let (known, open): (Vec<&Finding>, Vec<&Finding>) = self
            .findings()
            .filter(|finding| finding.database.is_none_or(|home| home == database))
            .partition(|finding| acknowledged.contains(&finding.acknowledgement_key()));
        let mut findings: Vec<Finding> = open.into_iter().cloned().collect();
        findings.sort_by_key(|finding| finding.at);
        LiveReconciliationSummary {
            provider: scope.provider.clone(),
            status,
            calibration: match blocked {
                Some(ReconciliationFailure::Calibration { why }) => {
                    Some(Calibration::Failed { why: why.clone() })
                }
                Some(_) | None => self.calibration.as_ref().map(|one| one.calibration.clone()),
            },
            compared: self.covered.newest_interval().map(|newest| Window {
                from: newest.from.max(scope.back.before(newest.to)),
                to: newest.to,
            }),
            expires_at: self.result_expires_at(scope),
            requests: self.requests,
            findings,
            acknowledged: known.len(),
            not_covered: self.blind_spots(scope, database),
        }
    }

    fn blind_spots(
        &self,
        scope: &LiveReconciliationSettings,
        database: usize,
    ) -> Vec<ReconciliationBlindSpot> {
        let capabilities = scope.capabilities;
        let mut gaps = Vec::new();
        let lag = capabilities.list_lag();
        if let Some(newest) = self.covered.newest_interval().filter(|_| lag > Seconds(0)) {
            gaps.push(ReconciliationBlindSpot::NewestCharges {
                since: newest.to,
                lag,
            });
        }
        if capabilities.list.is_none() {
            gaps.push(ReconciliationBlindSpot::NoList);
            let count = self.asked_rows.count_inconclusive_lookups(database);
            gaps.extend((count > 0).then_some(ReconciliationBlindSpot::UnknownRows { count }));
        } else if !capabilities.lists_changes && !capabilities.lists_by_update_time() {
            gaps.push(ReconciliationBlindSpot::LateChanges);
        }
        let refused = self.refused_lists.iter().cloned();
        gaps.extend(refused.map(|name| ReconciliationBlindSpot::RefusedList { name }));
        gaps
    }

    fn result_expires_at(&self, scope: &LiveReconciliationSettings) -> Option<Instant> {
        let asked_at = scope
            .capabilities
            .list_lag()
            .after(self.covered.newest_interval()?.to);
        Some(MAX_RECONCILIATION_DELAY.after(scope.every.after(asked_at)))
    }

    /// Returns the criteria for the open payments of one database that need no alarm, or `None` if there is no recent,
    /// calibrated reconciliation.
    pub fn no_risk_payment_criteria(
        &self,
        scope: &LiveReconciliationSettings,
        database: usize,
        acknowledged: &BTreeSet<FindingAcknowledgementKey>,
        now: Instant,
    ) -> Option<NoRiskPaymentCriteria> {
        let compared = self.covered.newest_interval()?;
        if self.result_expires_at(scope)? < now {
            return None;
        }
        let methods = || self.groups.iter().map(|group| group.method.clone());
        let is_offline = |method: &String| {
            is_offline_payment_method(method) && !self.is_method_of_this_provider(scope, method)
        };
        let is_unpaid =
            |one: &CachedChargeIdLookup| matches!(one.class, Class::Failed | Class::Open);
        let is_old_and_unattributed = |one: &TrackedCharge| {
            one.purchase.is_none()
                && one.finding.is_none()
                && (one.has_unrefunded_amount() || one.may_still_take_money())
                && one.made_at() < scope.comparison_window(now).from
                && !self.tracked.contains_key(one.id())
        };
        let mut open = NoRiskPaymentCriteria {
            accounts: self
                .accounts_to_list(scope)
                .iter()
                .map(|account| {
                    account
                        .as_ref()
                        .map(ToString::to_string)
                        .unwrap_or_default()
                })
                .collect(),
            from: Some(compared.from).max(self.evidence.charges_evicted_until()),
            to: Some(compared.to),
            unpaid_ids: self
                .resolved
                .iter()
                .filter(|(_, one)| is_unpaid(one))
                .map(|(id, _)| id.to_string())
                .collect(),
            unattributed: self
                .evidence
                .unrecorded_charges()
                .filter(|one| is_old_and_unattributed(one))
                .flat_map(|one| UnattributedChargeAmount::from_charge(one).amount_and_day_keys())
                .collect(),
            offline_methods: methods().filter(is_offline).collect(),
            ..NoRiskPaymentCriteria::default()
        };
        if scope.capabilities.list.is_none() {
            // No period was listed, so none may limit that of another provider.
            (open.from, open.to) = (None, None);
            open.unpaid_payments = self.asked_rows.unpaid_payments(database);
        } else if self.is_calibration_confirmed()
            && self.list_check.first_missing_charge().is_none()
        {
            // An empty list is evidence only where the provider has been seen to find our payments.
            open.methods = methods()
                .filter(|one| self.is_method_of_this_provider(scope, one))
                .collect();
        }
        for one in self.tracked.values() {
            let payments = one.may_pay.iter().cloned();
            match &one.purchase {
                Some(purchase) if purchase.database_index() != database => {}
                Some(_) if one.charge.class == Class::Pending || one.is_placed_hold => {
                    open.processing.extend(payments);
                }
                Some(_) => open.except.extend(payments),
                None if one.presence == PresenceAtProvider::UnknownId
                    || has_acknowledged_finding(one, acknowledged) => {}
                None => open
                    .unattributed
                    .extend(UnattributedChargeAmount::from_charge(one).amount_and_day_keys()),
            }
        }
        Some(open)
    }
}

fn has_acknowledged_finding(
    charge: &TrackedCharge,
    acknowledged: &BTreeSet<FindingAcknowledgementKey>,
) -> bool {
    let finding = charge.finding.as_ref();
    finding.is_some_and(|finding| acknowledged.contains(&finding.acknowledgement_key()))
}
