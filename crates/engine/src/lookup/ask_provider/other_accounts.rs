//! Follows a payment to a connected account, where no row names one and the key's own account has no money for it.
//!
//! A stored id that is missing is asked for on each account. Otherwise every account has to be listed for the life of the
//! order, up to the present. Where a change may rest on those lists, they have to be this process's own.

use std::collections::BTreeSet;

use super::{BatchLookup, OwnCharges, Subject};
use crate::account::EvidenceFreshness;
use crate::clock;
use crate::lookup::connected::{ID_SEARCH_TIME_LIMIT, KnownAccounts};
use crate::lookup::listing::Listing;
use payments::evidence::{ChargeStatusClass, ObservedCharge};
use payments::ids::{ProviderAccount, ProviderRef};
use payments::query::TimeWindow;
use reconcile::{CandidateMatchStrength, ChargeListingOrigin};

impl OwnCharges<'_> {
    /// A row without an account does not say where its money is. A decline does not show that either, because the
    /// customer may then have paid on another account.
    fn may_be_on_other_account(&self) -> bool {
        let sent = &self.subject.sent;
        if sent.account.is_some() || !self.provider_responded() {
            return false;
        }
        if self.missing_id().is_some() {
            return true;
        }
        let charges = self.evidence.charges();
        let is_standing = charges.iter().any(is_standing);
        if charges
            .iter()
            .any(|charge| charge.has_any_id_from_query(sent))
        {
            return !is_standing && !sent.has_paid_sibling;
        }
        let is_paid_here = is_standing && self.evidence.has_charge_that_moved_money();
        !is_paid_here || sent.has_paid_sibling
    }

    /// Returns the id that the row stores, if this account has no such charge.
    fn missing_id(&self) -> Option<&ProviderRef> {
        let stored = self.subject.sent.provider_ref.as_ref()?;
        let mut charges = self.evidence.charges().iter();
        (!charges.any(|charge| charge.is_known_by_id(stored))).then_some(stored)
    }
}

/// Whether a charge by itself rules out the answer "not charged".
fn is_standing(charge: &ObservedCharge) -> bool {
    use ChargeStatusClass::{ChargedBack, Failed, Open, Reversed};
    !matches!(charge.class, Failed | Open | Reversed | ChargedBack)
        && !charge.is_matched_only_by_amount_and_time()
}

impl BatchLookup<'_> {
    /// Looks each payment up again on the connected account that has its charge, or notes which accounts were left out.
    pub(super) async fn follow_to_other_accounts<'q>(
        &mut self,
        mut all: Vec<OwnCharges<'q>>,
    ) -> Vec<OwnCharges<'q>> {
        let mut strays: Vec<&mut OwnCharges<'q>> = all
            .iter_mut()
            .filter(|found| found.may_be_on_other_account())
            .collect();
        if strays.is_empty() {
            return all;
        }
        let known = Box::pin(self.account.connected_accounts()).await;
        if known.accounts.is_empty() && known.gap.is_none() {
            return all;
        }
        let failure = Box::pin(self.list_other_accounts(&strays, &known)).await;
        let elapsed = clock::stopwatch();
        let (mut moved, mut subjects) = (Vec::new(), Vec::new());
        for found in &mut strays {
            let account = if let Some(id) = found.missing_id() {
                // A console looks the same payments up again and again.
                if !self.account.was_searched_for(id) {
                    let budget = ID_SEARCH_TIME_LIMIT.saturating_sub(elapsed());
                    // A stored id that is not found leaves the answer NOT KNOWN, whatever the reason.
                    let _ = Box::pin(self.account.search_accounts(id, &known, budget)).await;
                }
                self.account.account_of_charge(id)
            } else {
                found.left_out = self.describe_left_out(&found.subject, &known, failure.as_deref());
                self.account_with_candidates(found)
            };
            if let Some(account) = account {
                found.subject.sent.account = Some(account);
                subjects.push(found.subject.clone());
                moved.push(found);
            }
        }
        let again = Box::pin(self.ask_about_each(subjects)).await;
        for (found, mut again) in moved.into_iter().zip(again) {
            again.left_out = found.left_out.take();
            **found = again;
        }
        all
    }

    /// Returns the parts of the life of a payment's order that have not been listed on one account.
    fn unlisted_on(&self, account: &ProviderAccount, subject: &Subject<'_>) -> Vec<TimeWindow> {
        let accepted = match self.purpose.freshness() {
            EvidenceFreshness::Saved => ChargeListingOrigin::Saved,
            EvidenceFreshness::Fresh => ChargeListingOrigin::ThisProcess,
        };
        let mut request = self.proof_request(subject, None, accepted);
        request.account = Some(account);
        self.known.periods_to_list(&request)
    }

    /// Returns the reason why an account could not be listed, if there is one.
    async fn list_other_accounts(
        &mut self,
        strays: &[&mut OwnCharges<'_>],
        known: &KnownAccounts,
    ) -> Option<String> {
        let mut periods = Vec::new();
        for account in &known.accounts {
            let first_gap = (strays.iter())
                .filter(|found| found.missing_id().is_none())
                .flat_map(|found| self.unlisted_on(account, &found.subject))
                .map(|gap| gap.from)
                .min();
            // The listing reaches up to now, so that it also serves the next ticket.
            if let Some(from) = first_gap {
                let to = self.asked_at;
                periods.push((Some(account.clone()), TimeWindow { from, to }));
            }
        }
        if periods.is_empty() {
            return None;
        }
        let (elapsed, budget) = (clock::stopwatch(), self.listing_time_limit());
        let listing = Listing::new(self.account, &self.state, None);
        let listed = Box::pin(listing.list_accounts(&periods, budget)).await;
        self.learn(&listed.evidence);
        for (account, window) in listed.too_long {
            let left = budget.saturating_sub(elapsed());
            self.list_charges_within(left, account, vec![window], &[])
                .await;
        }
        listed.failure
    }

    /// Returns the account to look a payment up on again, if all its likely charges are there.
    fn account_with_candidates(&self, found: &mut OwnCharges<'_>) -> Option<ProviderAccount> {
        let query = self.candidate_query(&found.subject);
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
        subject: &Subject<'_>,
        known: &KnownAccounts,
        failure: Option<&str>,
    ) -> Option<String> {
        if let Some(gap) = &known.gap {
            return Some(format!("the provider was not fully searched: {gap}"));
        }
        let accounts = known.accounts.iter();
        let unlisted = accounts
            .filter(|account| !self.unlisted_on(account, subject).is_empty())
            .count();
        let all = known.accounts.len();
        match failure {
            _ if unlisted == 0 => None,
            Some(why) => Some(format!(
                "{unlisted} of {all} connected accounts could not be searched: {why}"
            )),
            None => Some(format!(
                "there was no time to search {unlisted} of {all} connected accounts. Store the \
                 account in the payment's row, and map that column as `provider_account`"
            )),
        }
    }
}
