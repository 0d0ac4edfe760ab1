//! The connected accounts of a platform, as the provider lists them, and how far each has been compared.
//!
//! A round lists an account with a recent payment together with the others that are *in use*. Every other account is
//! *quiet*, and may still have a sale whose row was lost. A platform can have thousands of those, so the rounds take them
//! in turn, and only a few values are kept for each.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::accounts::{account_name, named_account};
use crate::capabilities::ReconciliationBlindSpot;
use crate::state::{LiveReconciliationSettings, ReconciliationState};
use payments::ids::{ProviderAccount, ProviderRef};
use payments::query::TimeWindow;
use payments::time::{Instant, Seconds};

const HOUR: Seconds = Seconds(3_600);

/// Providers allow a platform a number of reads for each sale, so a larger one takes longer than an hour for all accounts.
const ACCOUNTS_PER_HOUR: u64 = 1_000;

/// Says who knows the accounts on which a shop's charges can be.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AccountSource {
    /// The provider's list of connected accounts has to be read, even if that only shows that there are none.
    Provider,
    /// The provider has no such list, the configuration chooses one account, or the team has declared that it has none.
    Rows,
}

#[derive(Debug, Clone, Default)]
pub struct AccountPage {
    pub accounts: Vec<ProviderAccount>,
    /// The cursor of the next page, if the list goes on.
    pub rest: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub enum AccountListFailure {
    /// The key lacks the permission, or a proxy does not let the request pass.
    #[error("its connected accounts cannot be listed ({0})")]
    #[serde(alias = "blocked")]
    Refused(String),
    /// The provider did not respond in time, or has asked to try again.
    #[error("its connected accounts could not be listed ({0})")]
    Unavailable(String),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ConnectedAccount {
    /// The period that was listed while the account was quiet. At first it is empty, and marks where to begin.
    pub compared: TimeWindow,
    /// The time up to which its refunds and disputes have been listed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changes_to: Option<Instant>,
    /// The time of its newest sale. While that is recent, the account is in use even if no row names it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sold_at: Option<Instant>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_at: Option<Instant>,
}

impl ConnectedAccount {
    pub fn starting_at(at: Instant) -> Self {
        Self {
            compared: TimeWindow { from: at, to: at },
            changes_to: None,
            sold_at: None,
            failed_at: None,
        }
    }

    /// Whether the account has been compared for all of this period, and has not failed since.
    pub fn covers(&self, period: TimeWindow) -> bool {
        let TimeWindow { from, to } = self.compared;
        self.failed_at.is_none() && from < to && from <= period.from && period.to <= to
    }
}

/// A reading of the whole list of accounts, which may take several rounds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct UnfinishedList {
    cursor: String,
    seen: BTreeSet<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct ConnectedAccounts {
    pub accounts: BTreeMap<String, ConnectedAccount>,
    /// When the first page of the list was last requested.
    asked_at: Option<Instant>,
    /// When the list was last read to its end.
    listed_at: Option<Instant>,
    unfinished: Option<UnfinishedList>,
    list_failure: Option<AccountListFailure>,
    /// The reason why an account has last failed.
    pub account_failure: Option<String>,
}

impl ConnectedAccounts {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub fn count(&self) -> u64 {
        u64::try_from(self.accounts.len()).unwrap_or(u64::MAX)
    }

    /// Returns the time within which every account has its turn.
    pub fn cycle(&self) -> Seconds {
        let accounts = self.count().max(ACCOUNTS_PER_HOUR);
        Seconds(HOUR.0.saturating_mul(accounts) / ACCOUNTS_PER_HOUR)
    }

    fn was_listed_within(&self, length: Seconds, now: Instant) -> bool {
        self.listed_at.is_some_and(|at| length.after(at) >= now)
    }

    /// Has the whole list read again, because an account that fails may have left the platform.
    pub fn doubt_list(&mut self) {
        self.listed_at = None;
    }

    pub fn has_failure_to_retry(&self) -> bool {
        self.list_failure.is_some()
            || self
                .accounts
                .values()
                .any(|account| account.failed_at.is_some())
    }

    fn add_page(&mut self, page: AccountPage, is_first: bool, start: Instant, now: Instant) {
        let last = page.accounts.last();
        let ends_with_new = last.is_some_and(|last| !self.accounts.contains_key(last.as_str()));
        let is_due = ends_with_new || !self.was_listed_within(Seconds(self.cycle().0 / 2), now);
        let mut seen: BTreeSet<String> = page.accounts.iter().map(ToString::to_string).collect();
        for name in &seen {
            let entry = self.accounts.entry(name.clone());
            entry.or_insert_with(|| ConnectedAccount::starting_at(start));
        }
        self.list_failure = None;
        // The first page has the newest accounts. It is read more often than the others, and does not interrupt them.
        if is_first && page.rest.is_some() {
            if let Some(unfinished) = &mut self.unfinished {
                return unfinished.seen.append(&mut seen);
            }
            if !is_due {
                return;
            }
        }
        if let Some(mut earlier) = self.unfinished.take()
            && !is_first
        {
            seen.append(&mut earlier.seen);
        }
        if let Some(cursor) = page.rest {
            self.unfinished = Some(UnfinishedList { cursor, seen });
            return;
        }
        self.accounts.retain(|name, _| seen.contains(name));
        self.listed_at = Some(now);
    }
}

impl ReconciliationState {
    /// Whether the first page of the list of accounts is due. A shop without any is asked once an hour.
    pub(crate) fn is_account_list_due(
        &self,
        scope: &LiveReconciliationSettings,
        now: Instant,
    ) -> bool {
        let connected = &self.connected;
        let is_recent = |at: Instant| at <= now && now < HOUR.after(at);
        scope.accounts == AccountSource::Provider
            && (!connected.accounts.is_empty()
                || connected.has_failure_to_retry()
                || !connected.asked_at.is_some_and(is_recent))
    }

    /// Returns the cursor from which the list of accounts goes on.
    pub fn next_account_cursor(&self) -> Option<String> {
        let unfinished = self.connected.unfinished.as_ref()?;
        let has_failed = self.connected.list_failure.is_some();
        (!has_failed).then(|| unfinished.cursor.clone())
    }

    /// Takes the page of the list of accounts that follows `cursor`.
    pub fn add_account_page(
        &mut self,
        cursor: Option<&str>,
        page: Result<AccountPage, AccountListFailure>,
        scope: &LiveReconciliationSettings,
        now: Instant,
    ) {
        let start = self.wanted_period(scope, now).from;
        let connected = &mut self.connected;
        if cursor.is_none() {
            connected.asked_at = Some(now);
        }
        match page {
            Ok(page) => connected.add_page(page, cursor.is_none(), start, now),
            // The account that the cursor names may have been removed.
            Err(AccountListFailure::Refused(why)) if cursor.is_some() => {
                connected.unfinished = None;
                connected.list_failure = Some(AccountListFailure::Unavailable(why));
            }
            Err(failure) => connected.list_failure = Some(failure),
        }
    }

    /// Takes over the list of accounts that a lookup has read into its own copy of the state.
    pub fn adopt_account_list(&mut self, read: &Self, now: Instant) {
        let mut connected = read.connected.clone();
        for (name, account) in &mut connected.accounts {
            if let Some(own) = self.connected.accounts.get(name) {
                account.clone_from(own);
            }
        }
        self.connected = connected;
        self.note_addition(now);
    }

    /// Returns the connected accounts, those with the newest sales first.
    pub fn connected_accounts(&self) -> Vec<ProviderAccount> {
        let mut newest: BTreeMap<&str, Option<Instant>> = BTreeMap::new();
        for (name, account) in &self.connected.accounts {
            newest.insert(name, account.sold_at);
        }
        for group in self.groups.iter().filter(|group| group.is_recent) {
            let known = newest.entry(account_name(group.account.as_ref()));
            let known = known.or_default();
            *known = group.newest.max(*known);
        }
        let mut names: Vec<_> = newest.into_iter().collect();
        names.sort_by_key(|(_, sold_at)| std::cmp::Reverse(*sold_at));
        let accounts = names.into_iter().map(|(name, _)| named_account(name));
        accounts.flatten().collect()
    }

    /// Says why [`Self::connected_accounts`] may lack one.
    pub fn account_list_gap(&self, scope: &LiveReconciliationSettings) -> Option<String> {
        let connected = &self.connected;
        if scope.accounts == AccountSource::Rows {
            return None;
        }
        match &connected.list_failure {
            Some(failure @ AccountListFailure::Refused(_)) => Some(format!(
                "{failure}. Let the key read accounts, or if you have none, write \
                 connected_accounts = \"none\" in [providers.{}]",
                scope.provider
            )),
            Some(failure @ AccountListFailure::Unavailable(_)) => Some(failure.to_string()),
            None if connected.listed_at.is_none() || connected.unfinished.is_some() => Some(
                "the list of its connected accounts is not read to its end yet. The next run continues"
                    .to_owned(),
            ),
            None => None,
        }
    }

    /// Returns the connected account on which a charge has been seen.
    pub fn account_of_charge(&self, id: &ProviderRef) -> Option<ProviderAccount> {
        let known = self.all_tracked();
        let mut known = known.chain(self.evidence.charges_without_paid_row());
        known.find_map(|charge| match &charge.account {
            Some(account) if charge.was_found() && charge.charge.is_known_by_id(id) => {
                Some(account.clone())
            }
            Some(_) | None => None,
        })
    }

    pub(crate) fn quiet_accounts(
        &self,
        scope: &LiveReconciliationSettings,
    ) -> impl Iterator<Item = (&String, &ConnectedAccount)> {
        let in_use = self.accounts_to_list(scope);
        let all = self.connected.accounts.iter();
        all.filter(move |(name, _)| !in_use.contains(&named_account(name)))
    }

    /// Returns the period for which a quiet account has to be compared for an OK.
    pub(crate) fn period_of_quiet_accounts(
        &self,
        scope: &LiveReconciliationSettings,
        now: Instant,
    ) -> TimeWindow {
        let window = scope.comparison_window(now);
        let to = self.connected.cycle().before(window.to);
        let to = scope.audited_to.map_or(to, |audited| audited.max(to));
        TimeWindow { to, ..window }
    }

    /// Says which connected accounts the last round has left out.
    pub fn left_out_accounts(&self, scope: &LiveReconciliationSettings) -> Option<String> {
        let now = self.round_at?;
        let wanted = self.period_of_quiet_accounts(scope, now);
        let (mut failed, mut waiting) = (0, 0);
        for (_, account) in self.quiet_accounts(scope) {
            if account.failed_at.is_some() {
                failed += 1;
            } else if !account.covers(wanted) {
                waiting += 1;
            }
        }
        let all = self.connected.accounts.len();
        let why = self.connected.account_failure.as_deref().unwrap_or("");
        match (failed, self.account_list_gap(scope)) {
            (0, Some(gap)) => Some(gap),
            (0, None) if waiting == 0 => None,
            (0, None) => Some(format!(
                "there was no time for {waiting} of its {all} connected accounts. The next run continues. To \
                 finish now, run check --audit without --wait"
            )),
            (1, _) => Some(format!("one account could not be read, {why}")),
            _ => Some(format!(
                "{failed} accounts could not be read, such as {why}"
            )),
        }
    }

    /// Whether a round could go on with the connected accounts at once.
    pub(crate) fn has_accounts_to_catch_up(&self, scope: &LiveReconciliationSettings) -> bool {
        !self.connected.has_failure_to_retry() && self.left_out_accounts(scope).is_some()
    }

    pub(crate) fn blind_spot_of_accounts(
        &self,
        scope: &LiveReconciliationSettings,
    ) -> Option<ReconciliationBlindSpot> {
        let end = scope.comparison_window(self.round_at?).to;
        let periods = self.quiet_accounts(scope).map(|(_, quiet)| quiet.compared);
        let earlier: Vec<Instant> = periods
            .filter(|period| period.from < period.to && period.to < end)
            .map(|period| period.to)
            .collect();
        Some(ReconciliationBlindSpot::QuietAccounts {
            count: earlier.len(),
            since: earlier.into_iter().min()?,
        })
    }
}
