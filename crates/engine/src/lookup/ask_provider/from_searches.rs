//! Answers for a large group of payments in a busy shop from searches for several orders at a time. A list of the time of
//! their attempts would be too long to be read to its end. A payment whose money no search shows is looked up one by one.
//!
//! A search index may lag. A plan takes a paid charge from it as it is, and says so. A lookup for a change reads each charge
//! again, and lists the charges that are too new for the index. It may search and read while earlier batches are written. The
//! list then reaches back further, and a charge that has had a refund or a dispute meanwhile is read once more.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join;

use payments::evidence::{
    Evidence, LookUpCalibrationResult, LookupOutcome, LookupSubject, LookupTraceEntry,
    ObservedCharge,
};
use payments::ids::{ProviderRef, RecordId};
use payments::query::{ProviderLookUpQuery, TimeWindow};
use payments::time::{Instant, age, format_timestamp};
use provider::{HttpProvider, LookUpReply};
use reconcile::{ChargeListingOrigin, OrderSearchResult, merge_touching_windows};

use super::from_lists::{MAX_SAVED_CHARGE_AGE, MIN_PAYMENTS_TO_USE_CHARGE_LISTS, holds_price};
use super::{BatchLookup, EvidenceFreshness, PartialLookup, PaymentBeingLookedUp};
use crate::clock;

/// What a lookup rests on whose charges a shared search has found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SharedSearch {
    /// Only the search index. This is enough for a plan.
    IndexOnly,
    /// This lookup has searched, and reads the charges again.
    Now,
    /// The search, and perhaps the reading of its charge, were made for this batch at this earlier time.
    Ahead(Instant),
}

/// What a shared search has found for one payment.
#[derive(Debug, Clone)]
pub(super) struct PaymentSearch {
    sent: ProviderLookUpQuery,
    reply: LookUpReply,
    at: Instant,
}

pub(super) type PaymentSearches = BTreeMap<RecordId, PaymentSearch>;

impl BatchLookup<'_> {
    pub(super) fn may_share_searches(&self) -> bool {
        let is_for_group = match self.freshness {
            EvidenceFreshness::Proposal | EvidenceFreshness::FreshInBulk => true,
            EvidenceFreshness::Saved | EvidenceFreshness::Fresh | EvidenceFreshness::Rehearsed => {
                false
            }
        };
        is_for_group
            && self.calibration == LookUpCalibrationResult::Confirmed
            && self.account.provider().can_share_searches()
    }

    /// Whether an earlier batch has chosen searches for the time of all these payments. A run's final check has to make the
    /// same choice, however few payments it is about.
    pub(super) fn has_chosen_searches(&self, subjects: &[PaymentBeingLookedUp<'_>]) -> bool {
        let periods = self.account.searched_periods();
        self.may_share_searches()
            && subjects
                .iter()
                .all(|subject| began_within(&periods, &subject.sent))
    }

    /// Returns those periods of the payments' attempts in which the shop sold more than the list of a lookup can hold.
    pub(super) async fn busy_periods(
        &self,
        subjects: &[PaymentBeingLookedUp<'_>],
    ) -> Vec<TimeWindow> {
        if !self.may_share_searches() || subjects.len() < MIN_PAYMENTS_TO_USE_CHARGE_LISTS {
            return Vec::new();
        }
        let provider = self.account.provider();
        let settle = provider.key_retention_and_delays().settle;
        let attempts = subjects.iter().filter_map(|subject| subject.sent.window);
        let mut periods =
            merge_touching_windows(attempts.map(|window| window.with_provider_margins(settle)));
        periods.reverse();
        let Ok(counts) = self.store.count_paid_payments(&periods).await else {
            return Vec::new();
        };
        (periods.into_iter().zip(counts))
            .filter(|(_, paid)| *paid > provider.most_charges_listed_for_lookup())
            .map(|(period, _)| period)
            .collect()
    }

    /// Searches for the payments of these periods. Returns `None` if that finds too few of them to be of use.
    pub(super) async fn look_up_by_searches<'q>(
        &mut self,
        subjects: &[PaymentBeingLookedUp<'q>],
        periods: Vec<TimeWindow>,
    ) -> Option<Vec<Option<PartialLookup<'q>>>> {
        let mut searches = std::mem::take(&mut self.ahead.searched);
        searches.retain(|_, search| MAX_SAVED_CHARGE_AGE.after(search.at) >= self.asked_at);
        let unsearched: Vec<&PaymentBeingLookedUp<'q>> = subjects
            .iter()
            .filter(|subject| is_searchable(&periods, &subject.sent))
            .filter(|subject| {
                (searches.get(&subject.sent.id)).is_none_or(|search| search.sent != subject.sent)
            })
            .collect();
        let queries = unsearched.iter().map(|subject| subject.sent.clone());
        let provider = self.account.provider();
        if self.freshness == EvidenceFreshness::Proposal {
            searches = search(provider, queries.collect()).await;
            // A small plan keeps the whole proof, which costs little for so few payments.
            if searches.len() < MIN_PAYMENTS_TO_USE_CHARGE_LISTS {
                return None;
            }
        } else {
            let searching = Box::pin(search_and_read(provider, queries.collect()));
            let (found, ()) = join(searching, self.list_unindexed_charges(&unsearched)).await;
            searches.extend(found);
        }
        if searches.is_empty() {
            return None;
        }
        self.account.note_searched_periods(periods);
        let answer = |subject: &PaymentBeingLookedUp<'q>| {
            let search = searches.remove(&subject.sent.id)?;
            (search.sent == subject.sent).then(|| self.lookup_from_search(subject, search))
        };
        Some(subjects.iter().map(answer).collect())
    }

    /// Lists the charges that are too new for the index while the searches are under way. The proof would list them afterwards.
    async fn list_unindexed_charges(&mut self, subjects: &[&PaymentBeingLookedUp<'_>]) {
        let lag = self.account.provider().key_retention_and_delays().settle;
        let mut periods = Vec::new();
        for subject in subjects {
            let search = Some(OrderSearchResult::Paid { lag });
            let request =
                self.inputs_for_no_charge_proof(subject, search, ChargeListingOrigin::Saved);
            periods.extend(self.known.periods_to_list(&request));
        }
        self.list_charges_within(self.listing_time_limit(), None, periods, &[])
            .await;
    }

    fn lookup_from_search<'q>(
        &self,
        subject: &PaymentBeingLookedUp<'q>,
        PaymentSearch { reply, at, .. }: PaymentSearch,
    ) -> PartialLookup<'q> {
        let mut found = PartialLookup::from_reply(subject.clone(), reply);
        // Anything but one paid charge may leave the payment out of the plan, and then no run would read it again.
        if self.freshness == EvidenceFreshness::Proposal
            && sole_paid_charge(&found.evidence, &subject.sent).is_some()
        {
            found.shared_search = Some(SharedSearch::IndexOnly);
            found.unconfirmed.clear();
            found.evidence.mark_as_from_search_index();
            return found;
        }
        if at >= self.asked_at {
            found.shared_search = Some(SharedSearch::Now);
            return found;
        }
        found.shared_search = Some(SharedSearch::Ahead(at));
        let time = age(at, self.asked_at);
        found.search = found.search.map(|search| search.made_earlier_by(time));
        found.evidence.started_at = self.asked_at;
        found.evidence.steps.push(LookupTraceEntry {
            asked: LookupSubject::described("the time of these requests"),
            answered: format!("{}, ahead of their batch", format_timestamp(at)),
            ..LookupTraceEntry::default()
        });
        found
    }
}

impl PartialLookup<'_> {
    pub(super) fn read_ahead_at(&self) -> Option<Instant> {
        match self.shared_search? {
            SharedSearch::Ahead(at) => Some(at),
            SharedSearch::IndexOnly | SharedSearch::Now => None,
        }
    }

    /// Has a charge that was read ahead read once more, if it is among the changed ones or those are not known.
    pub(super) fn doubt_early_reading(&mut self, changed: Option<&BTreeSet<ProviderRef>>) {
        if self.read_ahead_at().is_none() {
            return;
        }
        for charge in self.evidence.charges() {
            if changed.is_none_or(|changed| changed.iter().any(|id| charge.is_known_by_id(id))) {
                self.unconfirmed.push(charge.provider_ref.clone());
            }
        }
    }
}

async fn search(provider: &HttpProvider, queries: Vec<ProviderLookUpQuery>) -> PaymentSearches {
    let at = clock::now().0;
    let replies = Box::pin(provider.search_together(&queries)).await;
    let mut searches = PaymentSearches::new();
    for (sent, reply) in queries.into_iter().zip(replies) {
        if let Some(reply) = reply.filter(|reply| shows_own_money(reply, &sent)) {
            searches.insert(sent.id.clone(), PaymentSearch { sent, reply, at });
        }
    }
    searches
}

/// Searches for these payments, and reads the paid charge of each whose order has no other.
pub(super) async fn search_and_read(
    provider: &HttpProvider,
    queries: Vec<ProviderLookUpQuery>,
) -> PaymentSearches {
    let mut searches = search(provider, queries).await;
    // An unpaid attempt can be paid without a refund or a dispute to show that, so it is read as late as possible.
    let (mut paid, mut by_id) = (Vec::new(), Vec::new());
    for search in searches.values_mut() {
        if let Some(charge) = sole_paid_charge(&search.reply.evidence, &search.sent) {
            by_id.push(search.sent.for_single_charge(charge));
            paid.push(search);
        }
    }
    let readings = Box::pin(provider.fetch_current_charge_states(&by_id)).await;
    for (PaymentSearch { sent, reply, .. }, reading) in paid.into_iter().zip(readings) {
        if let Some(current) = sole_paid_charge(&reading, sent)
            && reply.unconfirmed == [current.provider_ref.clone()]
        {
            reply.evidence.add_charge(current.clone());
            reply.evidence.steps.extend(reading.steps);
            reply.unconfirmed.clear();
        }
    }
    searches
}

/// The lists of new charges, refunds and disputes are those of the API key's own account. Beside a paid sibling, a search
/// does not show that this payment has no charge.
pub(super) fn is_searchable(periods: &[TimeWindow], sent: &ProviderLookUpQuery) -> bool {
    sent.account.is_none() && !sent.has_paid_sibling && began_within(periods, sent)
}

fn began_within(periods: &[TimeWindow], sent: &ProviderLookUpQuery) -> bool {
    sent.window
        .is_some_and(|window| periods.iter().any(|period| period.includes(window.from)))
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

/// Returns a lookup's only charge, if it holds all of the payment's money.
fn sole_paid_charge<'e>(
    evidence: &'e Evidence,
    sent: &ProviderLookUpQuery,
) -> Option<&'e ObservedCharge> {
    let [charge] = evidence.charges() else {
        return None;
    };
    holds_price(charge, sent).then_some(charge)
}
