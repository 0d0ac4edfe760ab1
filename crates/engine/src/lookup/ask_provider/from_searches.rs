//! Answers for a large group of payments in a busy shop from searches for several orders at a time. A list of the time of
//! their attempts would be too long to be read to its end. A payment whose money no search shows is looked up one by one.
//!
//! A search index may lag. A plan takes a paid charge from it as it is, and says so. A lookup for a change reads each charge
//! again, and lists the charges that are too new for the index. It may search and read while earlier batches are written. The
//! list then reaches back further, and a charge that has had a refund or a dispute meanwhile is read once more.

use std::collections::{BTreeMap, BTreeSet};

use payments::evidence::{
    Evidence, LookUpCalibrationResult, LookupOutcome, LookupSubject, LookupTraceEntry,
    ObservedCharge,
};
use payments::ids::{ProviderRef, RecordId};
use payments::query::{ProviderLookUpQuery, TimeWindow};
use payments::time::{Instant, age, format_timestamp};
use provider::{HttpProvider, LookUpReply};
use reconcile::{OrderSearchResult, merge_touching_windows};

use super::from_lists::{MAX_SAVED_CHARGE_AGE, MIN_PAYMENTS_TO_USE_CHARGE_LISTS};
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

/// The reply to a search that was made before the batch of its payment began.
#[derive(Debug, Clone)]
pub(super) struct EarlySearch {
    sent: ProviderLookUpQuery,
    reply: LookUpReply,
    at: Instant,
}

pub(super) type EarlySearches = BTreeMap<RecordId, EarlySearch>;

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
        let mut all: Vec<Option<PartialLookup<'q>>> = subjects
            .iter()
            .map(|subject| self.take_early_search(subject))
            .collect();
        let (mut open, mut queries) = (Vec::new(), Vec::new());
        for (slot, subject) in all.iter_mut().zip(subjects) {
            if slot.is_none() && is_searchable(&periods, &subject.sent) {
                open.push((slot, subject));
                queries.push(subject.sent.clone());
            }
        }
        let replies = Box::pin(self.account.provider().search_together(&queries)).await;
        for ((slot, subject), reply) in open.into_iter().zip(replies) {
            if let Some(reply) = reply.filter(|reply| shows_own_money(reply, &subject.sent)) {
                *slot = Some(self.lookup_from_search(subject, reply));
            }
        }
        // A small plan keeps the whole proof, which costs little for so few payments.
        let least = match self.freshness {
            EvidenceFreshness::Proposal => MIN_PAYMENTS_TO_USE_CHARGE_LISTS,
            EvidenceFreshness::Saved
            | EvidenceFreshness::Fresh
            | EvidenceFreshness::FreshInBulk
            | EvidenceFreshness::Rehearsed => 1,
        };
        if all.iter().flatten().count() < least {
            return None;
        }
        self.account.note_searched_periods(periods);
        Some(all)
    }

    fn lookup_from_search<'q>(
        &self,
        subject: &PaymentBeingLookedUp<'q>,
        reply: LookUpReply,
    ) -> PartialLookup<'q> {
        let mut found = PartialLookup::from_reply(subject.clone(), reply);
        found.shared_search = Some(SharedSearch::Now);
        // Anything but one paid charge may leave the payment out of the plan, and then no run would read it again.
        if self.freshness == EvidenceFreshness::Proposal
            && sole_paid_charge(&found.evidence, &subject.sent).is_some()
        {
            found.shared_search = Some(SharedSearch::IndexOnly);
            found.unconfirmed.clear();
            found.evidence.mark_as_from_search_index();
        }
        found
    }

    fn take_early_search<'q>(
        &mut self,
        subject: &PaymentBeingLookedUp<'q>,
    ) -> Option<PartialLookup<'q>> {
        let EarlySearch {
            sent,
            mut reply,
            at,
        } = self.ahead.searched.remove(&subject.own.id)?;
        if sent != subject.sent || MAX_SAVED_CHARGE_AGE.after(at) < self.asked_at {
            return None;
        }
        reply.search = reply
            .search
            .map(|search| search.made_earlier_by(age(at, self.asked_at)));
        reply.evidence.started_at = self.asked_at;
        reply.evidence.steps.push(LookupTraceEntry {
            asked: LookupSubject::described("the time of these requests"),
            answered: format!("{}, ahead of their batch", format_timestamp(at)),
            ..LookupTraceEntry::default()
        });
        let mut found = PartialLookup::from_reply(subject.clone(), reply);
        found.shared_search = Some(SharedSearch::Ahead(at));
        Some(found)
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

/// Searches for the payments of a later batch, and reads the paid charge of each whose order has no other.
pub(super) async fn search_ahead(
    provider: &HttpProvider,
    queries: Vec<ProviderLookUpQuery>,
) -> EarlySearches {
    let at = clock::now().0;
    let replies = Box::pin(provider.search_together(&queries)).await;
    let mut searches = Vec::new();
    for (sent, reply) in queries.into_iter().zip(replies) {
        if let Some(reply) = reply.filter(|reply| shows_own_money(reply, &sent)) {
            searches.push(EarlySearch { sent, reply, at });
        }
    }
    // An unpaid attempt can be paid without a refund or a dispute to show that, so its batch reads it.
    let (mut paid, mut by_id) = (Vec::new(), Vec::new());
    for search in &mut searches {
        if let Some(charge) = sole_paid_charge(&search.reply.evidence, &search.sent) {
            by_id.push(search.sent.for_single_charge(charge));
            paid.push(search);
        }
    }
    let readings = Box::pin(provider.fetch_current_charge_states(&by_id)).await;
    for (EarlySearch { sent, reply, .. }, reading) in paid.into_iter().zip(readings) {
        if let Some(current) = sole_paid_charge(&reading, sent)
            && reply.unconfirmed == [current.provider_ref.clone()]
        {
            reply.evidence.add_charge(current.clone());
            reply.evidence.steps.extend(reading.steps);
            reply.unconfirmed.clear();
        }
    }
    let keyed = |search: EarlySearch| (search.sent.id.clone(), search);
    searches.into_iter().map(keyed).collect()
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
    super::from_lists::holds_price(charge, sent).then_some(charge)
}
