//! Follows a payment to a connected account, where no row names one and the key's own account has nothing.
//!
//! A stored id is asked for on each account. For a payment without one, every account has to be listed for the life of its
//! order. Where a change may rest on those lists, they have to be this process's own, and reach up to the present.

use std::collections::BTreeSet;

use super::{BatchLookup, PartialLookup, PaymentBeingLookedUp};
use crate::clock;
use crate::live::list_accounts_for_lookup;
use crate::lookup::connected::{ID_SEARCH_TIME_LIMIT, KnownAccounts};
use payments::ids::ProviderAccount;
use payments::query::TimeWindow;
use payments::time::Seconds;
use reconcile::{
    AccountMapping, AccountTurn, CandidateMatchStrength, ChargeListingOrigin, TURNS_PER_STEP,
};

/// The time around a payment's attempts in which its charge is expected, since clocks differ.
const ATTEMPT_MARGIN: Seconds = Seconds(300);

impl<'q> PartialLookup<'q> {
    fn may_be_on_other_account(&self) -> bool {
        let mut charges = self.evidence.charges().iter();
        let is_here = match &self.subject.sent.provider_ref {
            Some(stored) => charges.any(|charge| charge.is_known_by_id(stored)),
            None => charges.any(|charge| !charge.is_matched_only_by_amount_and_time()),
        };
        self.subject.sent.account.is_none() && self.provider_responded() && !is_here
    }

    fn moved_to(&self, account: ProviderAccount) -> PaymentBeingLookedUp<'q> {
        let mut subject = self.subject.clone();
        subject.sent.account = Some(account);
        subject
    }
}

impl BatchLookup<'_> {
    /// Looks each payment up again on the connected account that has its charge, or notes which accounts were left out.
    pub(super) async fn follow_to_other_accounts(&mut self, all: &mut [PartialLookup<'_>]) {
        let mut strays: Vec<&mut PartialLookup<'_>> = all
            .iter_mut()
            .filter(|found| found.may_be_on_other_account())
            .collect();
        if strays.is_empty() {
            return;
        }
        let known = Box::pin(self.account.connected_accounts()).await;
        if known.accounts.is_empty() && known.gap.is_none() {
            return;
        }
        Box::pin(self.list_other_accounts(&strays, &known)).await;
        let elapsed = clock::stopwatch();
        let (mut moved, mut subjects) = (Vec::new(), Vec::new());
        for found in &mut strays {
            let account = if let Some(id) = &found.subject.sent.provider_ref {
                // A console looks the same payments up again and again.
                if !self.account.was_searched_for(id) {
                    let budget = ID_SEARCH_TIME_LIMIT.saturating_sub(elapsed());
                    // A stored id that is not found leaves the answer NOT KNOWN, whatever the reason.
                    let _ = Box::pin(self.account.search_accounts(id, &known, budget)).await;
                }
                self.account.account_of_charge(id)
            } else {
                self.account_with_candidates(found, &known)
            };
            if let Some(account) = account {
                subjects.push(found.moved_to(account));
                moved.push(found);
            }
        }
        let again = Box::pin(self.find_each_payments_charges(subjects)).await;
        for (found, mut again) in moved.into_iter().zip(again) {
            again.left_out = found.left_out.take();
            **found = again;
        }
    }

    /// Returns the least trusted listings that may show that no connected account has a payment's charge.
    fn accepted_listings(&self, subject: &PaymentBeingLookedUp<'_>) -> ChargeListingOrigin {
        // A row whose mapped account is NULL says that its charge is on the key's own account, where the proof is made.
        let is_declared_own =
            self.account.scope.accounts == AccountMapping::Mapped && subject.own.payment.is_some();
        if self.freshness.accepts_saved() || is_declared_own {
            return ChargeListingOrigin::Saved;
        }
        ChargeListingOrigin::ThisProcess
    }

    /// Returns the period that every connected account has to show.
    fn period_on_other_accounts(
        &self,
        subject: &PaymentBeingLookedUp<'_>,
        known: &KnownAccounts,
    ) -> TimeWindow {
        let whole = TimeWindow {
            from: subject.life.earliest_possible_charge_time(),
            to: self.asked_at,
        };
        let Some(attempts) = subject.own.window else {
            return whole;
        };
        if known.accounts.len() <= TURNS_PER_STEP
            || self.accepted_listings(subject) == ChargeListingOrigin::ThisProcess
        {
            return whole;
        }
        // A period up to now would have to begin again with each ticket. So after the attempts, a large platform has to
        // be only as current as `check` keeps it.
        let compared = (self.state).period_of_quiet_accounts(&self.account.scope, self.asked_at);
        let to = ATTEMPT_MARGIN.after(attempts.to).max(compared.to);
        TimeWindow {
            to: to.min(whole.to),
            ..whole
        }
    }

    /// Returns the parts of that period which one account lacks.
    fn unlisted_on(
        &self,
        account: &ProviderAccount,
        subject: &PaymentBeingLookedUp<'_>,
        known: &KnownAccounts,
    ) -> Vec<TimeWindow> {
        let period = self.period_on_other_accounts(subject, known);
        let accepted = self.accepted_listings(subject);
        if accepted == ChargeListingOrigin::Saved && self.state.has_compared(account, period) {
            return Vec::new();
        }
        let mut request = self.inputs_for_no_charge_proof(subject, None, accepted);
        request.account = Some(account);
        self.known.periods_still_to_list(period, &request)
    }

    async fn list_other_accounts(
        &mut self,
        strays: &[&mut PartialLookup<'_>],
        known: &KnownAccounts,
    ) {
        let mut turns = Vec::new();
        for account in &known.accounts {
            let subjects = strays.iter().map(|found| &found.subject);
            let first_gap = subjects
                .filter(|subject| subject.sent.provider_ref.is_none())
                .flat_map(|subject| self.unlisted_on(account, subject, known))
                .map(|gap| gap.from)
                .min();
            // The listing reaches up to now, so that it also serves the next ticket.
            turns.extend(first_gap.map(|from| AccountTurn {
                account: Some(account.clone()),
                window: TimeWindow {
                    from,
                    to: self.asked_at,
                },
                changes: Vec::new(),
            }));
        }
        if turns.is_empty() {
            return;
        }
        let (elapsed, budget) = (clock::stopwatch(), self.listing_time_limit());
        let listing = list_accounts_for_lookup(self.account, &self.state, turns, budget);
        let listed = Box::pin(listing).await;
        self.known.merge_all(&listed.evidence);
        self.learned.merge_all(&listed.evidence);
        self.account_failure = listed.failure;
        for turn in listed.too_long {
            let left = budget.saturating_sub(elapsed());
            self.list_charges_within(left, turn.account, vec![turn.window], &[])
                .await;
        }
    }

    /// Returns the account to look a payment without a stored id up on, if all its likely charges are there.
    fn account_with_candidates(
        &self,
        found: &mut PartialLookup<'_>,
        known: &KnownAccounts,
    ) -> Option<ProviderAccount> {
        found.left_out = self.describe_left_out(&found.subject, known);
        let query = self.candidate_charge_query(&found.subject);
        let candidates = self.known.candidates_on_all_accounts(&query);
        let best = candidates.iter().map(|(claim, _)| *claim).max()?;
        let likely = candidates.iter().filter(|(claim, _)| {
            *claim >= best.min(CandidateMatchStrength::OfOrder)
                && *claim >= CandidateMatchStrength::Unattributed
        });
        let accounts: BTreeSet<_> = likely.map(|(_, account)| account).collect();
        let account = accounts.iter().copied().flatten().next()?;
        // A charge that only has the amount may be anybody's, and must not draw the lookup away from its own account.
        if best >= CandidateMatchStrength::OfOrder
            && accounts.len() == 1
            && found.evidence.charges().is_empty()
        {
            return Some(account.clone());
        }
        found.left_out = Some(format!(
            "the connected account {account} has a charge that may be this payment's"
        ));
        None
    }

    fn describe_left_out(
        &self,
        subject: &PaymentBeingLookedUp<'_>,
        known: &KnownAccounts,
    ) -> Option<String> {
        // A row whose mapped account is NULL says that its charge is on the key's own account.
        let needs_list = !known.is_refused || subject.own.payment.is_none();
        if let Some(gap) = &known.gap
            && needs_list
        {
            return Some(format!("the provider was not fully searched: {gap}"));
        }
        let accounts = known.accounts.iter();
        let unlisted = accounts
            .filter(|account| !self.unlisted_on(account, subject, known).is_empty())
            .count();
        let all = known.accounts.len();
        match &self.account_failure {
            _ if unlisted == 0 => None,
            Some(why) => Some(format!(
                "{unlisted} of {all} connected accounts could not be searched: {why}"
            )),
            None if self.accepted_listings(subject) == ChargeListingOrigin::ThisProcess => {
                Some(format!(
                    "there was no time to search {unlisted} of {all} connected accounts. Map \
                     `provider_account`, so that a row says which account to search"
                ))
            }
            None => Some(format!(
                "there was no time to search {unlisted} of {all} connected accounts. Run `unstuck \
                 triage ORDER --lookup`, which goes on where this lookup ended"
            )),
        }
    }
}
