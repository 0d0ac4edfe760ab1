//! Finds the paid charges of a plan's payments where the shop sells too much to list them.
//!
//! It searches for several orders at a time, and meanwhile lists the newest charges, which a search may not show yet.

use futures_util::future::join;
use payments::evidence::{LookupOutcome, ObservedCharge};
use payments::query::ProviderLookUpQuery;
use provider::LookUpReply;
use reconcile::{ChargeListingOrigin, OrderSearchResult, merge_touching_windows};

use super::changes::Changes;
use super::together::{Settled, holds_price};
use super::{BatchLookup, OwnCharges, Subject};
use crate::account::MIN_PAYMENTS_TO_SHARE;
use crate::account::busy_times::BusyTimes;

impl BatchLookup<'_> {
    /// Returns what an earlier batch has counted, if all these payments were attempted in its busy periods.
    pub(super) fn recent_busy_times(&self, subjects: &[Subject<'_>]) -> Option<BusyTimes> {
        let database = self.account.index_of_database(self.store);
        let busy = self.account.busy_times.take(database, self.asked_at)?;
        (subjects.iter().all(|subject| busy.include(&subject.sent))).then_some(busy)
    }

    /// Finds the periods of attempts in which the shop sold more than the list of a lookup can hold.
    pub(super) async fn count_busy_times(&self, subjects: &[Subject<'_>]) -> BusyTimes {
        let provider = self.account.provider();
        let settle = provider.key_retention_and_delays().settle;
        let attempts = subjects.iter().filter_map(|subject| subject.sent.window);
        let mut periods =
            merge_touching_windows(attempts.map(|window| window.with_provider_margins(settle)));
        periods.reverse();
        // Without a count no period is busy, so the payments are listed as in any shop.
        let counts = self.store.count_paid_payments(&periods).await;
        let busy = (periods.into_iter().zip(counts.unwrap_or_default()))
            .filter(|(_, sales)| *sales > provider.most_charges_listed_for_lookup());
        BusyTimes {
            periods: busy.map(|(period, _)| period).collect(),
            backlog_start: None,
            counted_at: self.asked_at,
        }
    }

    /// Searches for the payments of the busy periods. A search may lack the newest charges, so those are listed beside
    /// it, from `backlog_start` on. The next batch uses the same counts and start if the search has settled anything.
    pub(super) async fn search_busy_times<'q>(
        &mut self,
        subjects: &[Subject<'q>],
        mut busy: BusyTimes,
    ) -> Settled<'q> {
        let mut searched: Vec<_> = subjects.iter().enumerate().collect();
        searched
            .retain(|(_, subject)| can_be_searched(&subject.sent) && busy.include(&subject.sent));
        let lag = self.account.provider().key_retention_and_delays().settle;
        let search = Some(OrderSearchResult::Paid { lag });
        let requests: Vec<_> = (searched.iter())
            .map(|(_, subject)| self.proof_request(subject, search, ChargeListingOrigin::Saved))
            .collect();
        self.backlog_start = busy.backlog_start;
        self.limit_backlog(&requests).await;
        let newest = (requests.iter()).flat_map(|request| self.unlisted_periods(request));
        let listing = self.read_list(self.listing_time_limit(), None, newest.collect(), &[]);
        let (settled, listed) = join(Box::pin(self.search(searched)), Box::pin(listing)).await;
        self.keep_list(listed);
        if !settled.is_empty() {
            busy.backlog_start = self.backlog_start;
            let database = self.account.index_of_database(self.store);
            self.account.busy_times.keep(database, busy);
        }
        settled
    }

    async fn search<'q>(&self, subjects: Vec<(usize, &Subject<'q>)>) -> Settled<'q> {
        let queries: Vec<_> = (subjects.iter().map(|(_, subject)| subject.sent.clone())).collect();
        let replies = Box::pin(self.account.provider().search_together(&queries)).await;
        let mut settled = Settled::new();
        for ((position, subject), reply) in subjects.into_iter().zip(replies) {
            if let Some(reply) = reply.filter(|reply| shows_own_money(reply, &subject.sent)) {
                settled.insert(position, OwnCharges::new(subject.clone(), reply));
            }
        }
        Box::pin(self.confirm_unchanged(&mut settled)).await;
        settled
    }

    /// A search index may lag. But a paid charge that has had no refund or dispute in its life need not be read again.
    async fn confirm_unchanged(&self, settled: &mut Settled<'_>) {
        if settled.len() < MIN_PAYMENTS_TO_SHARE
            || !self.account.provider().lists_every_change_at_once()
        {
            return;
        }
        let paid = settled.values().filter_map(sole_paid_charge);
        let oldest = paid.filter_map(|charge| charge.created_at).min();
        let changes = Changes::since(self.account, oldest, self.asked_at).await;
        for found in settled.values_mut() {
            if sole_paid_charge(found)
                .is_some_and(|charge| charge.created_at.is_some() && !changes.may_include(charge))
            {
                found.unconfirmed.clear();
                let answer = "none is of this charge".to_owned();
                (found.evidence).note_step("the refunds and disputes since the charge", answer);
            }
        }
    }
}

/// The lists of refunds and disputes are those of the API key's own account. Beside a paid sibling, a search does not show
/// that this payment has no charge.
fn can_be_searched(sent: &ProviderLookUpQuery) -> bool {
    sent.account.is_none() && !sent.has_paid_sibling
}

fn sole_paid_charge<'f>(found: &'f OwnCharges<'_>) -> Option<&'f ObservedCharge> {
    let [charge] = found.evidence.charges() else {
        return None;
    };
    holds_price(charge, &found.subject.sent).then_some(charge)
}

/// Whether a complete search has found a charge that took money for this payment, and the charge that its row stores.
fn shows_own_money(reply: &LookUpReply, sent: &ProviderLookUpQuery) -> bool {
    let LookupOutcome::Found {
        observed,
        unanswered: None,
        ..
    } = &reply.evidence.outcome
    else {
        return false;
    };
    let is_own = |charge: &ObservedCharge| {
        let names_only_order = charge.reference.is_none() && charge.provider_key.is_none();
        charge.has_any_id_from_query(sent) || names_only_order
    };
    let is_shown = |id| observed.iter().any(|charge| charge.is_known_by_id(id));
    matches!(reply.search, Some(OrderSearchResult::Paid { .. }))
        && sent.provider_ref.as_ref().is_none_or(is_shown)
        && (observed.iter()).any(|charge| charge.class.has_ever_moved_money() && is_own(charge))
}
