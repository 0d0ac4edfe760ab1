//! Answers for a large group of payments in a busy shop from searches for several orders at a time. A list of the time of
//! their attempts would be too long to be read to its end. A payment whose money no search shows is looked up one by one.
//!
//! A search index may lag. A plan takes a paid charge from it as it is, and says so. A lookup for a change reads each charge
//! again, and lists the charges that are too new for the index. It may search and read while earlier batches are written. The
//! list then reaches back further, and a charge that has had a refund or a dispute meanwhile is read once more.

use std::collections::BTreeMap;

use futures_util::future::join3;

use payments::evidence::{Evidence, LookupOutcome, ObservedCharge};
use payments::ids::RecordId;
use payments::query::{ProviderLookUpQuery, TimeWindow};
use payments::time::{Instant, age, format_timestamp};
use provider::{HttpProvider, LookUpReply};
use reconcile::{
    ChargeListingOrigin, OrderSearchResult, SEARCH_INDEX_BACKLOG, merge_touching_windows,
};

use super::changes::{Changes, MAX_READING_AGE};
use super::{BatchLookup, MIN_PAYMENTS_TO_SHARE, OwnCharges, Settled, Subject, holds_price};
use crate::clock;
use crate::lookup::ask_provider::own_charges::NewestCharges;
use crate::lookup::mode::LookupPurpose;

/// What a shared search has found for one payment.
#[derive(Debug, Clone)]
pub(super) struct PaymentSearch {
    sent: ProviderLookUpQuery,
    reply: LookUpReply,
    at: Instant,
}

pub(super) type PaymentSearches = BTreeMap<RecordId, PaymentSearch>;

/// The periods in which some payments were attempted.
#[derive(Default)]
pub(super) struct AttemptPeriods {
    /// Those in which the shop sold more than the list of a lookup can hold.
    pub busy: Vec<TimeWindow>,
    /// The shop's paid payments in the others.
    pub quiet_sales: u64,
}

impl BatchLookup<'_> {
    pub(super) fn may_share_searches(&self) -> bool {
        (self.mode.is_for_large_plan() || self.mode.purpose == LookupPurpose::Report)
            && self.account.provider().can_share_searches()
    }

    /// Returns the periods for which earlier batches have chosen searches, if all these payments are in them. A run's final
    /// check has to make the same choice, however few payments it is about.
    pub(super) fn periods_searched_before(
        &self,
        subjects: &[Subject<'_>],
    ) -> Option<Vec<TimeWindow>> {
        let periods = self.account.searched_periods();
        let are_within = (subjects.iter()).all(|subject| began_within(&periods, &subject.sent));
        (self.may_share_searches() && are_within).then_some(periods)
    }

    pub(super) async fn weigh_attempt_periods(&self, subjects: &[Subject<'_>]) -> AttemptPeriods {
        let provider = self.account.provider();
        let settle = provider.key_retention_and_delays().settle;
        let attempts = subjects.iter().filter_map(|subject| subject.sent.window);
        let mut periods =
            merge_touching_windows(attempts.map(|window| window.with_provider_margins(settle)));
        periods.reverse();
        let counts = self.store.count_paid_payments(&periods).await;
        let mut weighed = AttemptPeriods::default();
        for (period, sales) in periods.into_iter().zip(counts.unwrap_or_default()) {
            if sales > provider.most_charges_listed_for_lookup() {
                weighed.busy.push(period);
            } else {
                weighed.quiet_sales += sales;
            }
        }
        weighed
    }

    /// Searches for the payments of these periods. Returns `None` if that finds too few of them to be of use.
    pub(super) async fn settle_by_searches<'q>(
        &mut self,
        subjects: &[Subject<'q>],
        periods: Vec<TimeWindow>,
    ) -> Option<Settled<'q>> {
        let (settled, least) = match self.mode.purpose {
            LookupPurpose::LargePlan if self.mode.is_fresh() => {
                (self.search_for_run(subjects, &periods).await, 1)
            }
            LookupPurpose::Report => (self.search_for_report(subjects, &periods).await, 1),
            LookupPurpose::BeforeRun => (self.search_for_plan(subjects, &periods).await, 1),
            // A small plan keeps the whole proof, which costs little for so few payments.
            LookupPurpose::LargePlan
            | LookupPurpose::Ordinary
            | LookupPurpose::Rehearsal
            | LookupPurpose::OtherProvider => (
                self.search_for_plan(subjects, &periods).await,
                MIN_PAYMENTS_TO_SHARE,
            ),
        };
        if settled.iter().flatten().count() < least {
            return None;
        }
        self.account.note_searched_periods(periods);
        Some(settled)
    }

    async fn search_within(
        &self,
        subjects: &[Subject<'_>],
        periods: &[TimeWindow],
    ) -> PaymentSearches {
        let sent = subjects.iter().map(|subject| &subject.sent);
        let queries = sent.filter(|sent| is_searchable(periods, sent));
        search(self.account.provider(), queries.cloned().collect()).await
    }

    async fn search_for_report<'q>(
        &self,
        subjects: &[Subject<'q>],
        periods: &[TimeWindow],
    ) -> Settled<'q> {
        let mut searches = self.search_within(subjects, periods).await;
        let lag_start = (!searches.is_empty()).then(|| SEARCH_INDEX_BACKLOG.before(self.asked_at));
        let changes = Box::pin(Changes::since(self.account, lag_start, self.asked_at)).await;
        let settle = |subject: &Subject<'q>| {
            let mut found = take_search(&mut searches, subject)?;
            if sole_paid_charge(&found.evidence, &subject.sent)
                .is_some_and(|charge| !changes.may_include(charge))
            {
                found.unconfirmed.clear();
            }
            Some(found)
        };
        subjects.iter().map(settle).collect()
    }

    async fn search_for_plan<'q>(
        &self,
        subjects: &[Subject<'q>],
        periods: &[TimeWindow],
    ) -> Settled<'q> {
        let mut searches = self.search_within(subjects, periods).await;
        let settle = |subject: &Subject<'q>| {
            let mut found = take_search(&mut searches, subject)?;
            // Anything but one paid charge may leave the payment out of the plan, and then no run would read it again.
            if sole_paid_charge(&found.evidence, &subject.sent).is_some() {
                found.newest_charges = NewestCharges::LeftToRun;
                found.unconfirmed.clear();
                found.evidence.mark_as_from_search_index();
            }
            Some(found)
        };
        subjects.iter().map(settle).collect()
    }

    /// Searches for the payments that were not read ahead. Meanwhile it lists what has changed for those that were, and the
    /// charges that are too new for the index, which the proof would otherwise list afterwards.
    async fn search_for_run<'q>(
        &mut self,
        subjects: &[Subject<'q>],
        periods: &[TimeWindow],
    ) -> Settled<'q> {
        let (account, provider) = (self.account, self.account.provider());
        let (mut early, mut oldest) = (Vec::new(), None);
        for subject in subjects {
            let search = self.early_search(subject);
            oldest = oldest
                .into_iter()
                .chain(search.map(|search| search.at))
                .min();
            early.push(search.map(|search| self.as_of_now(subject, search)));
        }
        let searched: Vec<&OwnCharges<'q>> = early.iter().flatten().collect();
        self.calibrate_charge_search(&searched).await;
        let (mut queries, mut unindexed, mut charges) = (Vec::new(), Vec::new(), Vec::new());
        for (subject, found) in subjects.iter().zip(&early) {
            let search = if let Some(found) = found {
                charges.extend(found.named_charges());
                found.search
            } else if is_searchable(periods, &subject.sent) {
                queries.push(subject.sent.clone());
                let lag = provider.key_retention_and_delays().settle;
                Some(OrderSearchResult::Paid { lag })
            } else {
                continue;
            };
            let request = self.proof_request(subject, search, ChargeListingOrigin::Saved);
            unindexed.extend(self.known.periods_to_list(&request));
        }
        let (mut searches, changes, ()) = join3(
            Box::pin(async { read_paid_charges(provider, search(provider, queries).await).await }),
            Box::pin(Changes::since(account, oldest, self.asked_at)),
            self.list_charges_within(self.listing_time_limit(), None, unindexed, &charges),
        )
        .await;
        for found in early.iter_mut().flatten() {
            let charges = found.evidence.charges().iter();
            let changed = charges.filter(|charge| changes.may_include(charge));
            (found.unconfirmed).extend(changed.map(|charge| charge.provider_ref.clone()));
        }
        let settle = |(subject, early): (&Subject<'q>, Option<OwnCharges<'q>>)| {
            early.or_else(|| take_search(&mut searches, subject))
        };
        subjects.iter().zip(early).map(settle).collect()
    }

    /// Returns the search that was made ahead of this batch, if it is recent and has asked the same question.
    fn early_search(&self, subject: &Subject<'_>) -> Option<&PaymentSearch> {
        let search = self.read_ahead()?.searched.get(&subject.sent.id)?;
        let is_recent = MAX_READING_AGE.after(search.at) >= self.asked_at;
        (is_recent && search.sent == subject.sent).then_some(search)
    }

    /// An earlier search counts as one of now whose index lags further behind.
    fn as_of_now<'q>(&self, subject: &Subject<'q>, search: &PaymentSearch) -> OwnCharges<'q> {
        let mut found = OwnCharges::new(subject.clone(), search.reply.clone());
        let time = age(search.at, self.asked_at);
        found.search = found.search.map(|search| search.made_earlier_by(time));
        found.evidence.started_at = self.asked_at;
        found.evidence.note_step(
            "the time of these requests",
            format!("{}, ahead of their batch", format_timestamp(search.at)),
        );
        found
    }
}

fn take_search<'q>(
    searches: &mut PaymentSearches,
    subject: &Subject<'q>,
) -> Option<OwnCharges<'q>> {
    let search = searches.remove(&subject.sent.id)?;
    (search.sent == subject.sent).then(|| OwnCharges::new(subject.clone(), search.reply))
}

pub(super) async fn search(
    provider: &HttpProvider,
    queries: Vec<ProviderLookUpQuery>,
) -> PaymentSearches {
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

/// Reads the paid charge of each searched payment whose order has no other.
pub(super) async fn read_paid_charges(
    provider: &HttpProvider,
    mut searches: PaymentSearches,
) -> PaymentSearches {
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
