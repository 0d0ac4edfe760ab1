//! Gives the quiet accounts of a platform their turns, after the accounts in use have been compared.
//!
//! A turn lists the account's whole window, which mostly takes one request. A round takes the accounts that are due,
//! the oldest first.

use std::collections::BTreeSet;

use super::{ChangeListPage, ChangeListRequest, ReconciliationRound};
use crate::ListedCharge;
use crate::accounts::{account_name, named_account};
use crate::connected::{AccountListFailure, AccountPage, ConnectedAccount};
use crate::tracked::{ChargeId, TrackedCharge};
use payments::ids::ProviderAccount;
use payments::query::TimeWindow;
use payments::time::Instant;

/// The number of turns of one request each after which the time is checked and the progress is saved.
pub const TURNS_PER_STEP: usize = 40;

/// The number of accounts that have failed before and are tried in one step.
const RETRIES_PER_STEP: usize = 8;

/// One of so many turns includes the refunds and disputes of older payments.
const TURNS_PER_CHANGE_LISTING: u64 = 3;

/// What has to be read of one quiet account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AccountTurn {
    pub account: Option<ProviderAccount>,
    pub window: TimeWindow,
    pub changes: Vec<ChangeListRequest>,
}

#[derive(Debug)]
pub enum TurnOutcome {
    /// All of its charges were passed on. These are its lists of refunds and disputes.
    Listed(Vec<ChangeListPage>),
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

impl ReconciliationRound<'_> {
    pub fn has_connected_accounts(&self) -> bool {
        !self.state.connected.accounts.is_empty()
    }

    pub fn is_account_list_due(&self) -> bool {
        self.state.is_account_list_due(self.scope, self.now)
    }

    /// Takes the accounts and times of the newest application fees. That has those accounts listed in this round.
    pub fn add_sellers(&mut self, fees: Result<Vec<(ProviderAccount, Instant)>, String>) {
        self.add_to_request_count(1);
        match fees {
            Ok(fees) => {
                for (account, at) in fees {
                    self.state.connected.note_sale(&account, at);
                }
            }
            Err(why) => self.state.connected.fee_failure = Some(why),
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

    pub fn next_turns(&self) -> Option<Vec<AccountTurn>> {
        if self.accounts.turns.have_failed {
            return None;
        }
        let (mut chosen, mut most) = (self.due_accounts(), TURNS_PER_STEP);
        if chosen.is_empty() {
            let failed = self
                .accounts_without_turn()
                .filter(|(_, account)| account.failed_at.is_some());
            (chosen, most) = (failed.collect(), RETRIES_PER_STEP);
        }
        chosen.sort_by_key(|(_, account)| (account.failed_at, account.compared.to));
        let (mut turns, mut requests) = (Vec::new(), 0);
        for (name, account) in chosen.into_iter().take(most) {
            let turn = self.turn_of(name, account);
            requests += 1 + turn.changes.len();
            turns.push(turn);
            if requests >= TURNS_PER_STEP {
                break;
            }
        }
        (!turns.is_empty()).then_some(turns)
    }

    fn accounts_without_turn(&self) -> impl Iterator<Item = (&String, &ConnectedAccount)> {
        let quiet = self.state.quiet_accounts(self.scope);
        quiet.filter(|(name, _)| !self.accounts.turns.taken.contains(*name))
    }

    pub(super) fn due_accounts(&self) -> Vec<(&String, &ConnectedAccount)> {
        let wanted = self.state.window_before_cycles(1, self.scope, self.now);
        self.accounts_without_turn()
            .filter(|(_, account)| account.failed_at.is_none() && !account.covers(wanted))
            .collect()
    }

    fn turn_of(&self, name: &str, quiet: &ConnectedAccount) -> AccountTurn {
        let account = named_account(name);
        let window = self
            .state
            .period_since(Some(quiet.compared.to), self.scope, self.now);
        let mut changes = Vec::new();
        let due = (self.state).window_before_cycles(TURNS_PER_CHANGE_LISTING, self.scope, self.now);
        if quiet.changes_to < Some(due.to) {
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

    pub fn is_platform_sale(&self, listed: &ListedCharge) -> bool {
        listed.is_platform_sale(|| {
            let mut groups = self.state.groups.iter();
            groups.any(|group| group.is_recent && group.account == listed.account)
        })
    }

    /// Whether a charge is compared even if no row stores its id.
    pub(super) fn is_wanted(&self, listed: &ListedCharge) -> bool {
        listed.charge.passes(&self.scope.filter, &listed.fields) && self.is_platform_sale(listed)
    }

    pub(super) fn note_sale(&mut self, charge: &TrackedCharge) {
        if let Some(account) = &charge.account
            && !charge.is_unpaid()
        {
            self.state.connected.note_sale(account, charge.made_at());
            self.state.connected.add_to_allowance(charge.made_at());
        }
    }

    /// Ends the turns of one step, whose charges have been passed to [`Self::process_charge_page`].
    pub fn end_turns(&mut self, turns: Vec<(AccountTurn, TurnOutcome)>) {
        // These charges belong to no period of the accounts in use.
        self.shown.charge_times.clear();
        let declined = std::mem::take(&mut self.shown.paid_with_declined_id);
        self.queue_unmatched_rows(declined);
        self.accounts.turns.have_failed =
            (turns.iter()).all(|(_, outcome)| matches!(outcome, TurnOutcome::Failed(_)));
        for (turn, outcome) in turns {
            let name = account_name(turn.account.as_ref()).to_owned();
            match outcome {
                TurnOutcome::Listed(changed) => self.note_listed_turn(&turn, changed),
                TurnOutcome::TooLong => self.take_into_use(turn.account),
                TurnOutcome::Failed(why) => self.note_failed_turn(&name, &why),
            }
            self.accounts.turns.taken.insert(name);
        }
    }

    fn note_listed_turn(&mut self, turn: &AccountTurn, changed: Vec<ChangeListPage>) {
        let account = turn.account.as_ref();
        self.since = self.since.min(turn.window.from);
        // Each ticket would otherwise leave its periods behind for thousands of accounts.
        self.state.evidence.forget_account(account);
        self.add_to_request_count(changed.iter().map(|page| page.requests).sum());
        for id in changed.into_iter().flat_map(|page| page.charges) {
            if !self.shown.whole_ids.contains(&id) {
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
        self.accounts.listed.insert(account);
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
}
