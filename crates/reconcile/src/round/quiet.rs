//! Gives the quiet accounts of a platform their turns, after the accounts in use have been compared.
//!
//! A turn lists the account's whole window, which mostly takes one request. A round takes every account that is overdue,
//! and then its share of the others, so that they do not all fall due at once.

use std::collections::BTreeSet;

use super::{ChangeListRequest, ListedCharge, ReconciliationRound, ReconciliationStep};
use crate::accounts::{account_name, named_account};
use crate::connected::{AccountListFailure, AccountPage, ConnectedAccount};
use crate::tracked::{ChargeId, TrackedCharge};
use payments::evidence::{ChargeOrigin, ObservedCharge};
use payments::ids::{ProviderAccount, ProviderRef};
use payments::query::TimeWindow;
use payments::time::Seconds;

/// The number of turns of one request each after which the time is checked and the progress is saved.
pub const TURNS_PER_STEP: usize = 40;

/// The number of accounts that have failed before and are tried in one step.
const RETRIES_PER_STEP: usize = 8;

/// A platform with at most this many quiet accounts has all of them compared in every round.
const MIN_TURNS_PER_ROUND: usize = TURNS_PER_STEP;

/// How often a turn includes the refunds and disputes of older payments.
const CHANGE_INTERVAL: Seconds = Seconds(86_400);
const FEW_ACCOUNTS_CHANGE_INTERVAL: Seconds = Seconds(3_600);

/// Five connected accounts and the key's own.
const FEW_ACCOUNTS: usize = 6;

const MAX_ACCOUNTS_TO_BEGIN_WITH_CHANGES: usize = 100;

/// What has to be read of one quiet account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AccountTurn {
    pub account: Option<ProviderAccount>,
    pub window: TimeWindow,
    pub changes: Vec<ChangeListRequest>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TurnOutcome {
    /// All of its charges were passed on. The ids are those of the charges that were refunded or disputed.
    Listed(Vec<ProviderRef>),
    /// The account has too much for a turn.
    TooLong,
    Failed(String),
}

/// The turns of one round.
#[derive(Debug, Default)]
pub(super) struct Turns {
    /// The names of the accounts that have had theirs.
    taken: BTreeSet<String>,
    /// Whether all turns of a step have failed, so that the others would probably fail too.
    have_failed: bool,
}

/// The quiet accounts that have had no turn in this round, with their names.
struct WaitingAccounts<'s> {
    overdue: Vec<(&'s String, &'s ConnectedAccount)>,
    failed: Vec<(&'s String, &'s ConnectedAccount)>,
    fresh: Vec<(&'s String, &'s ConnectedAccount)>,
}

impl ReconciliationRound<'_> {
    /// Lets the accounts without a recent sale become quiet. This precedes the choice of the accounts in use.
    pub(super) fn expire_sales(&mut self) {
        let from = self.state.wanted_period(self.scope, self.now).from;
        let accounts = &mut self.state.connected.accounts;
        for account in accounts.values_mut() {
            account.sold_at.take_if(|at| *at < from);
        }
    }

    /// Hands the position of each account in use over from its turns, and back for the time when it is quiet again.
    pub(super) fn hand_over_positions(&mut self) {
        for account in self.state.accounts_to_list(self.scope) {
            self.hand_over_position(account.as_ref());
        }
    }

    fn hand_over_position(&mut self, account: Option<&ProviderAccount>) {
        let name = account_name(account);
        let Some(quiet) = self.state.connected.accounts.get(name).cloned() else {
            return;
        };
        let wanted = self.state.wanted_period(self.scope, self.now);
        let progress = self.state.progress_mut(account);
        if progress.compared_to.is_none() && quiet.compared.to < wanted.from {
            progress.compared_to = Some(quiet.compared.to);
        }
        let start = progress.compared_to.unwrap_or(wanted.from);
        let restarted = ConnectedAccount {
            sold_at: quiet.sold_at,
            ..ConnectedAccount::starting_at(start)
        };
        (self.state.connected.accounts).insert(name.to_owned(), restarted);
    }

    pub fn add_account_page(
        &mut self,
        cursor: Option<&str>,
        page: Result<AccountPage, AccountListFailure>,
    ) {
        self.add_to_request_count(1);
        self.state
            .add_account_page(cursor, page, self.scope, self.now);
    }

    /// Returns the next page of the list of accounts, or else the next turns.
    pub(super) fn next_quiet_step(&self) -> Option<ReconciliationStep> {
        if let Some(cursor) = self.state.next_account_cursor() {
            return Some(ReconciliationStep::ListAccounts(Some(cursor)));
        }
        if self.turns.have_failed {
            return None;
        }
        let WaitingAccounts {
            overdue,
            mut failed,
            mut fresh,
        } = self.accounts_without_turn();
        let (chosen, most) = if !overdue.is_empty() {
            (overdue, TURNS_PER_STEP)
        } else if self.turns.taken.len() < self.share_of_turns() && !fresh.is_empty() {
            fresh.sort_by_key(|(_, account)| account.compared.to);
            let left = self.share_of_turns() - self.turns.taken.len();
            (fresh, left.min(TURNS_PER_STEP))
        } else {
            failed.sort_by_key(|(_, account)| account.failed_at);
            (failed, RETRIES_PER_STEP)
        };
        let (mut turns, mut requests) = (Vec::new(), 0);
        for (name, account) in chosen.into_iter().take(most) {
            let turn = self.turn_of(name, account);
            requests += 1 + turn.changes.len();
            turns.push(turn);
            if requests >= TURNS_PER_STEP {
                break;
            }
        }
        (!turns.is_empty()).then_some(ReconciliationStep::TakeTurns(turns))
    }

    fn accounts_without_turn(&self) -> WaitingAccounts<'_> {
        let wanted = self.state.period_of_quiet_accounts(self.scope, self.now);
        let (mut overdue, mut failed, mut fresh) = (Vec::new(), Vec::new(), Vec::new());
        for (name, account) in self.state.quiet_accounts(self.scope) {
            if self.turns.taken.contains(name) {
                continue;
            }
            if account.failed_at.is_some() {
                failed.push((name, account));
            } else if account.covers(wanted) {
                fresh.push((name, account));
            } else {
                overdue.push((name, account));
            }
        }
        overdue.sort_by_key(|(_, account)| account.compared.to);
        WaitingAccounts {
            overdue,
            failed,
            fresh,
        }
    }

    pub(super) fn count_overdue_accounts(&self) -> usize {
        self.accounts_without_turn().overdue.len()
    }

    /// Returns the number of turns by which all accounts get theirs in three quarters of a cycle.
    fn share_of_turns(&self) -> usize {
        let connected = &self.state.connected;
        let (accounts, cycle) = (connected.count(), connected.cycle().0);
        let share = (accounts * self.pause.0.min(cycle) * 4).div_ceil(cycle * 3);
        usize::try_from(share).map_or(usize::MAX, |share| share.max(MIN_TURNS_PER_ROUND))
    }

    fn turn_of(&self, name: &str, quiet: &ConnectedAccount) -> AccountTurn {
        let account = named_account(name);
        let window = self
            .state
            .period_since(Some(quiet.compared.to), self.scope, self.now);
        let mut changes = Vec::new();
        if self.are_changes_due(quiet) {
            let from = quiet
                .changes_to
                .map_or(window.from, |at| self.overlap.before(at.min(window.to)));
            let lists = self.scope.change_lists.iter();
            for list in lists.chain(&self.scope.failure_list) {
                changes.push(ChangeListRequest {
                    account: account.clone(),
                    list: list.clone(),
                    window: TimeWindow { from, ..window },
                    cursor: None,
                });
            }
        }
        AccountTurn {
            account,
            window,
            changes,
        }
    }

    fn are_changes_due(&self, quiet: &ConnectedAccount) -> bool {
        if quiet.changes_to < self.scope.audited_to {
            return true;
        }
        let accounts = self.state.connected.accounts.len();
        let Some(listed_to) = quiet.changes_to else {
            // A large platform first gets through the charges of all its accounts, which takes a quarter of the time.
            return accounts <= MAX_ACCOUNTS_TO_BEGIN_WITH_CHANGES;
        };
        let interval = if accounts <= FEW_ACCOUNTS {
            FEW_ACCOUNTS_CHANGE_INTERVAL
        } else {
            CHANGE_INTERVAL
        };
        interval.after(listed_to) <= self.now
    }

    /// Whether a charge on a connected account is no sale of the platform. The account's share of a destination charge
    /// never is. A seller's own business is left out where no recent row names the account.
    pub fn is_outside_platform_sales(
        &self,
        charge: &ObservedCharge,
        account: Option<&ProviderAccount>,
    ) -> bool {
        let mut groups = self.state.groups.iter();
        account.is_some()
            && match charge.details.origin {
                ChargeOrigin::Unstated => false,
                ChargeOrigin::Transfer => true,
                ChargeOrigin::AccountHolder => {
                    !groups.any(|group| group.is_recent && group.account.as_ref() == account)
                }
            }
    }

    /// Whether a charge is compared even if no row stores its id.
    pub(super) fn is_wanted(
        &self,
        listed: &ListedCharge,
        account: Option<&ProviderAccount>,
    ) -> bool {
        self.scope.filter.accepts(&listed.fields)
            && !self.is_outside_platform_sales(&listed.charge, account)
    }

    pub(super) fn note_sale(&mut self, charge: &TrackedCharge) {
        let name = account_name(charge.account.as_ref());
        if let Some(account) = self.state.connected.accounts.get_mut(name)
            && !charge.is_unpaid()
        {
            account.sold_at = account.sold_at.max(Some(charge.made_at()));
        }
    }

    /// Ends the turns of one step, whose charges have been passed to [`Self::process_charge_page`].
    pub fn end_turns(&mut self, turns: Vec<(AccountTurn, TurnOutcome)>) {
        // These charges belong to no period of the accounts in use.
        self.listed_times.clear();
        let declined = std::mem::take(&mut self.paid_with_declined_id);
        self.queue_unmatched_rows(declined);
        self.turns.have_failed =
            (turns.iter()).all(|(_, outcome)| matches!(outcome, TurnOutcome::Failed(_)));
        for (turn, outcome) in turns {
            let name = account_name(turn.account.as_ref()).to_owned();
            match outcome {
                TurnOutcome::Listed(changed) => self.note_listed_turn(&turn, changed),
                TurnOutcome::TooLong => self.take_into_use(turn.account),
                TurnOutcome::Failed(why) => self.note_failed_turn(&name, &why),
            }
            self.turns.taken.insert(name);
        }
    }

    fn note_listed_turn(&mut self, turn: &AccountTurn, changed: Vec<ProviderRef>) {
        let account = turn.account.as_ref();
        self.since = self.since.min(turn.window.from);
        // Each ticket would otherwise leave its periods behind for thousands of accounts.
        self.state.evidence.forget_account(account);
        for id in changed {
            if !self.compared_ids.contains(&id) {
                let account = turn.account.clone();
                self.state.changed.insert(ChargeId { id, account });
            }
        }
        let Some(quiet) = self.state.connected.accounts.get_mut(account_name(account)) else {
            return;
        };
        let earlier = std::mem::replace(&mut quiet.compared, turn.window);
        if earlier.to >= turn.window.from {
            quiet.compared.from = earlier.from.min(turn.window.from);
        }
        if !turn.changes.is_empty() {
            quiet.changes_to = Some(turn.window.to);
        } else {
            quiet.changes_to.get_or_insert(turn.window.from);
        }
        quiet.failed_at = None;
    }

    /// Has an account listed in parts and from where it has stopped, like one with a recent payment.
    fn take_into_use(&mut self, account: Option<ProviderAccount>) {
        let name = account_name(account.as_ref());
        if let Some(quiet) = self.state.connected.accounts.get_mut(name) {
            quiet.sold_at = Some(self.now);
        }
        self.hand_over_position(account.as_ref());
        self.accounts.insert(account);
    }

    fn note_failed_turn(&mut self, name: &str, why: &str) {
        let connected = &mut self.state.connected;
        connected.account_failure = Some(format!("account {name}: {why}"));
        if let Some(quiet) = connected.accounts.get_mut(name)
            && quiet.failed_at.replace(self.now).is_none()
        {
            connected.doubt_list();
        }
    }

    /// Records for a lookup that all charges of a period on one account have been passed on.
    pub fn note_listed_account(&mut self, account: Option<ProviderAccount>, window: TimeWindow) {
        self.periods.push((account, window));
    }
}
