//! The periods that have to be compared: the window, a pause before it, and the history of the open payments.

use super::{LiveReconciliationSettings, ReconciliationState};
use crate::accounts::{AccountProgress, account_name};
use crate::connected::HOUR;
use crate::periods::{Archive, PaidRowChecksum};
use crate::round::CHARGE_LISTING_OVERLAP;
use payments::ids::ProviderAccount;
use payments::query::TimeWindow;
use payments::time::{Instant, Seconds};

/// How far before the window a renewal with a row is looked for, while none is known.
const BILLING_PERIOD: Seconds = Seconds(31 * 86_400);

impl ReconciliationState {
    pub(crate) fn progress_of(
        &self,
        account: Option<&ProviderAccount>,
    ) -> Option<&AccountProgress> {
        self.accounts.get(account_name(account))
    }

    pub(crate) fn progress_mut(
        &mut self,
        account: Option<&ProviderAccount>,
    ) -> &mut AccountProgress {
        self.accounts
            .entry(account_name(account).to_owned())
            .or_default()
    }

    fn oldest_paid(&self) -> Option<Instant> {
        self.groups
            .iter()
            .filter_map(|group| group.oldest_paid)
            .min()
    }

    pub(crate) fn archive(&self, scope: &LiveReconciliationSettings, now: Instant) -> Archive {
        Archive {
            window_from: scope.comparison_window(now).from,
            oldest_paid: self.oldest_paid(),
        }
    }

    /// Returns the window, extended back to where the comparison has stopped. What precedes the oldest paid row counts as
    /// archived.
    pub(crate) fn period_since(
        &self,
        stopped: Option<Instant>,
        scope: &LiveReconciliationSettings,
        now: Instant,
    ) -> TimeWindow {
        let window = scope.comparison_window(now);
        let from = || {
            let stopped = CHARGE_LISTING_OVERLAP.before(stopped?);
            Some(
                stopped
                    .max(self.oldest_paid()?)
                    .max(oldest_listable(scope, now)?),
            )
        };
        TimeWindow {
            from: from().map_or(window.from, |from| from.min(window.from)),
            to: window.to,
        }
    }

    /// Returns the period that has to be compared for an OK.
    pub(crate) fn wanted_period(
        &self,
        scope: &LiveReconciliationSettings,
        now: Instant,
    ) -> TimeWindow {
        self.period_since(self.compared_to, scope, now)
    }

    /// Returns the part of the wanted period that an account lacks, because it is new, has failed or was quiet.
    pub(crate) fn account_gaps(
        &self,
        account: Option<&ProviderAccount>,
        scope: &LiveReconciliationSettings,
        now: Instant,
    ) -> Vec<TimeWindow> {
        let progress = self.progress_of(account);
        let stopped = progress
            .and_then(|one| one.compared_to)
            .or(self.compared_to);
        let wanted = self.period_since(stopped, scope, now);
        progress.map_or_else(|| vec![wanted], |one| one.covered.gaps(wanted))
    }

    /// Whether a connected account in use waits for its turn. It does once the hour after its last sale is compared.
    pub(crate) fn is_resting(
        &self,
        account: Option<&ProviderAccount>,
        scope: &LiveReconciliationSettings,
        now: Instant,
    ) -> bool {
        let (Some(name), Some(progress)) = (account, self.progress_of(account)) else {
            return false;
        };
        let wanted = self.window_before_cycles(1, scope, now);
        let groups = (self.groups.iter()).filter(|group| group.account.as_ref() == account);
        let connected = self.connected.accounts.get(name.as_str());
        let sold_at = connected.and_then(|account| account.sold_at);
        let newest = groups.filter_map(|group| group.newest).chain(sold_at).max();
        progress.compared_to > newest.map(|at| HOUR.after(at)).max(Some(wanted.to))
            && progress.covered.newest_gap(wanted).is_none()
    }

    /// Returns each account's newest unlisted period between its oldest open payment and the window. An open payment
    /// counts as abandoned only once all later charges have been listed.
    pub(crate) fn history_gaps(
        &self,
        scope: &LiveReconciliationSettings,
        now: Instant,
    ) -> Vec<(Option<ProviderAccount>, TimeWindow)> {
        let Some(reach) = oldest_listable(scope, now).filter(|_| self.is_calibration_confirmed())
        else {
            return Vec::new();
        };
        let evicted = self.evidence.unattributed_charges_evicted_until();
        let last_renewals = (self.findings().any(|finding| finding.is_renewal))
            .then(|| BILLING_PERIOD.before(scope.comparison_window(now).from));
        let gap = |account: Option<ProviderAccount>| {
            let own = self.groups.iter().filter(|group| {
                group.account == account && self.is_payment_method_of_provider(scope, &group.method)
            });
            let oldest = own
                .filter_map(|group| group.oldest_unfinished)
                .chain(last_renewals)
                .min()?;
            let history = TimeWindow {
                from: CHARGE_LISTING_OVERLAP
                    .before(oldest)
                    .max(reach)
                    .max(evicted.unwrap_or(reach)),
                to: scope.comparison_window(now).from,
            };
            let gap = self
                .progress_of(account.as_ref())?
                .covered
                .newest_gap(history)?;
            Some((account, gap))
        };
        self.accounts_to_list(scope)
            .into_iter()
            .filter_map(gap)
            .collect()
    }

    /// Returns the periods whose paid rows a lookup should verify before it relies on their saved listing.
    pub fn periods_to_verify_since(&self, at: Instant) -> Vec<TimeWindow> {
        self.periods.run_starting_at(at)
    }

    /// Verifies like [`Self::verify_paid_rows`], but accepts a period that has gained paid rows, as it does during a
    /// resume. A lookup misses a charge only if the row that recorded it is lost.
    pub fn verify_no_paid_row_is_lost(
        &mut self,
        database: usize,
        (run, found): (&[TimeWindow], &[PaidRowChecksum]),
        scope: &LiveReconciliationSettings,
        now: Instant,
    ) -> Vec<TimeWindow> {
        let all = run.iter().copied().zip(found.iter().copied());
        let (run, found): (Vec<_>, Vec<_>) = all
            .filter(|(window, found)| !self.periods.has_gained_rows(database, *window, *found))
            .unzip();
        self.verify_paid_rows(database, (&run, &found), scope, now)
    }

    /// Takes one database's checksums of a run of periods. Returns the periods whose listing no longer counts: those
    /// whose paid rows have changed, each up to the last charge of those rows.
    pub fn verify_paid_rows(
        &mut self,
        database: usize,
        (run, found): (&[TimeWindow], &[PaidRowChecksum]),
        scope: &LiveReconciliationSettings,
        now: Instant,
    ) -> Vec<TimeWindow> {
        let archive = self.archive(scope, now);
        let mut outdated = Vec::new();
        for stale in self.periods.verify(database, run, found, archive) {
            let late = || self.periods.late_charges_of(stale);
            self.changed.extend(late().map(|one| one.id.clone()));
            let last = late().map(|one| one.made_at).fold(stale.to, Instant::max);
            let to = self.listing_overlap().after(last);
            outdated.push(TimeWindow { to, ..stale });
            let to = self.listing_overlap().after(stale.to);
            self.evidence.forget_period(TimeWindow { to, ..stale });
        }
        outdated
    }
}

/// Returns the oldest time that the provider's list reaches, or `None` if there is no list.
fn oldest_listable(scope: &LiveReconciliationSettings, now: Instant) -> Option<Instant> {
    let reach = scope.capabilities.list?.history;
    Some(reach.map_or(Instant::UNIX_EPOCH, |reach| reach.before(now)))
}
