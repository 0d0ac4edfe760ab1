//! The connected accounts of a platform, as the provider lists them, and how far each has been compared.
//!
//! Stripe allows a platform a number of reads on those accounts for each sale there. So a round reads only the accounts
//! that have sold within an hour, and every other one has one turn in a *cycle*, whose length follows from that allowance.
//! An account is *in use* while it has a payment in the window, and is then listed together with the platform's own. Of
//! every other account, which is *quiet*, only a few values are kept.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::accounts::{account_name, named_account};
use crate::capabilities::ReconciliationBlindSpot;
use crate::state::{LiveReconciliationSettings, ReconciliationState};
use payments::ids::{ProviderAccount, ProviderRef};
use payments::query::TimeWindow;
use payments::time::{Instant, Seconds};

pub(super) const HOUR: Seconds = Seconds(3_600);
const DAY: Seconds = Seconds(86_400);

/// Stripe allows 500 reads for each sale of this period, and at least 10,000. The turns take half of that, and leave the
/// rest to the hour after each sale, to lookups and to the team's own code.
const ALLOWANCE_PERIOD: Seconds = Seconds(30 * DAY.0);
const TURN_READS_PER_SALE: usize = 250;
const MIN_TURN_READS: usize = 5_000;

/// The number of sales that are remembered for the allowance. It limits the turns to about 700 reads an hour.
const MAX_COUNTED_SALES: usize = 2_000;

/// The average reads of a turn, with the lists of refunds, disputes and failures. An account in use takes twice as many.
const READS_PER_TURN: usize = 2;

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
    /// The reason why the application fees could not be listed in the last round.
    pub fee_failure: Option<String>,
    /// The times of the newest sales on any connected account.
    sales: BTreeSet<Instant>,
}

impl ConnectedAccounts {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Notes a sale, which a list of charges or an application fee has shown.
    pub fn note_sale(&mut self, account: &ProviderAccount, at: Instant) {
        if let Some(account) = self.accounts.get_mut(account.as_str()) {
            account.sold_at = account.sold_at.max(Some(at));
        }
    }

    pub fn add_to_allowance(&mut self, sold_at: Instant) {
        self.sales.insert(sold_at);
        if self.sales.len() > MAX_COUNTED_SALES {
            self.sales.pop_first();
        }
    }

    /// Lets the accounts without a sale since `from` become quiet.
    pub fn expire_sales(&mut self, from: Instant, now: Instant) {
        self.sales.retain(|at| ALLOWANCE_PERIOD.after(*at) > now);
        for account in self.accounts.values_mut() {
            account.sold_at.take_if(|at| *at < from);
        }
    }

    /// Has the whole list read again, because an account that fails may have left the platform.
    pub fn doubt_list(&mut self) {
        self.listed_at = None;
    }

    pub fn has_failure_to_retry(&self) -> bool {
        self.list_failure.is_some()
            || self.fee_failure.is_some()
            || self
                .accounts
                .values()
                .any(|account| account.failed_at.is_some())
    }

    fn add_page(&mut self, page: AccountPage, is_first: bool, start: Instant, now: Instant) {
        let last = page.accounts.last();
        let ends_with_new = last.is_some_and(|last| !self.accounts.contains_key(last.as_str()));
        let is_due = ends_with_new || self.listed_at.is_none_or(|at| DAY.after(at) < now);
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

    /// Returns the time in which each connected account can have one turn within the allowance.
    pub(crate) fn cycle(&self) -> Seconds {
        let in_use = self.accounts.keys().filter(|name| !name.is_empty()).count();
        let reads = (self.connected.accounts.len() + in_use) * READS_PER_TURN;
        let allowed = (self.connected.sales.len() * TURN_READS_PER_SALE).max(MIN_TURN_READS);
        let [reads, allowed] = [reads, allowed].map(|count| u64::try_from(count).unwrap_or(1));
        Seconds(ALLOWANCE_PERIOD.0 * reads / allowed)
    }

    /// Returns the window without its last cycles. An account that lacks a part of it after one cycle is due, and after
    /// two it is late.
    pub(crate) fn window_before_cycles(
        &self,
        cycles: u64,
        scope: &LiveReconciliationSettings,
        now: Instant,
    ) -> TimeWindow {
        let window = scope.comparison_window(now);
        let to = Seconds(self.cycle().0 * cycles).before(window.to);
        let to = scope.audited_to.map_or(to, |audited| audited.max(to));
        TimeWindow { to, ..window }
    }

    /// Says which connected accounts the last round has left out.
    pub fn left_out_accounts(&self, scope: &LiveReconciliationSettings) -> Option<String> {
        let now = self.round_at?;
        let wanted = self.window_before_cycles(2, scope, now);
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
            (0, None) if waiting == 0 => self.connected.fee_failure.as_ref().map(|why| {
                format!("its application fees cannot be listed ({why}). Let the key read them")
            }),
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
        let turns = periods.filter(|period| period.from < period.to);
        let in_use = self.accounts_to_list(scope).into_iter().flatten();
        let rests = in_use.filter_map(|account| self.progress_of(Some(&account))?.compared_to);
        let times = turns.map(|period| period.to).chain(rests);
        let earlier: Vec<Instant> = times.filter(|at| *at < end).collect();
        Some(ReconciliationBlindSpot::QuietAccounts {
            count: earlier.len(),
            since: earlier.into_iter().min()?,
        })
    }
}
