//! Runs a complete lookup of payments at one provider account.
//!
//! The provider is asked about each payment, and the periods of the order's life that the evidence
//! lacks are listed. The open charges that may be the order's are added, and the database says whose
//! each charge is. The result records whether every charge of the order would have been seen.
//!
//! The hour around the payment's own attempts is listed even where saved evidence covers it. That list also shows checkouts
//! that can still be paid, and the payer, which is never saved. The paid charges of a large plan are the exception; see
//! `from_lists` and `from_searches`.
//!
//! A calibration searches for payments that are known to be paid, to test that a lookup finds them. Each one also learns the
//! links, which are the fields of a charge that hold our ids, so that a hand-written configuration gets them too.
//! The result is in our own ids, so the recovery table knows nothing about links.

use futures_util::future::{OptionFuture, join};

use crate::service_store::ServiceStore;
use monitor::store_error::StoreError;
use payments::calibration::ProviderCalibrationReport;
use payments::evidence::{
    AbsenceCertainty, Evidence, LookUpCalibrationResult, LookupOutcome, ObservedCharge,
    OrderChargeSearchCoverage, OrderTimeSpan,
};
use payments::ids::ProviderRef;
use payments::links::ChargeFieldLinks;
use payments::query::ProviderLookUpQuery;
use payments::time::Instant;
use provider::{AttemptPeriodListing, HttpProvider, LookUpReply};
use reconcile::{
    CandidateMatchStrength, LookedUpPayment, OrderSearchResult, ProviderChargeCache,
    ReconciliationFailure, ReconciliationState,
};
use store::operations::attribution::LookUpQueryWithIdsAsSent;

use super::account::ProviderAccountContext;
use super::calibration::calibrate_provider;
use crate::clock;
use from_lists::{Listing, refunded_or_disputed};
use from_searches::SharedSearch;

mod ahead;
mod attribution;
mod by_report;
mod by_request_key;
mod fresh_list;
mod from_lists;
mod from_searches;
mod open_charges;
mod order_search;
mod other_accounts;

pub(crate) use ahead::{PlannedCharge, ReadAhead, ReadAheadRequest};
pub(crate) use from_lists::MIN_PAYMENTS_TO_USE_CHARGE_LISTS;

/// Selects whether a provider lookup may rely on saved charge evidence, which any operator can overwrite.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EvidenceFreshness {
    /// The provider lookup may use charges that were fetched and saved earlier. This is enough for screens, support
    /// tickets and planning.
    Saved,
    /// Like `Saved`, but for a large plan whose run will read each charge again. A paid charge may be taken from the
    /// provider's search index alone.
    Proposal,
    /// Every charge is read from the provider now, and the absence of a charge is proven only by charge lists that this
    /// process has fetched. This is required for changing a payment or approving a change.
    Fresh,
    /// Like `Fresh`, but for a large resume plan. A paid charge may be taken from the provider's list of all charges in
    /// a period, or be found by a search, and the period of that payment's attempts is then not listed.
    FreshInBulk,
    /// Like `Fresh`, but for a payment that the service finished, perhaps weeks ago. Once its paid charge is found, the
    /// weeks since are not listed, which a resume at the time would not have had to do either.
    Rehearsed,
}

impl EvidenceFreshness {
    /// Whether saved evidence is enough, because no change is made or approved on this lookup.
    pub(crate) fn accepts_saved(self) -> bool {
        match self {
            Self::Saved | Self::Proposal => true,
            Self::Fresh | Self::FreshInBulk | Self::Rehearsed => false,
        }
    }
}

/// A payment that is being looked up.
#[derive(Clone)]
struct PaymentBeingLookedUp<'q> {
    own: &'q ProviderLookUpQuery,
    /// The lookup query for the payment, with its ids in the form in which the service sent them to the provider.
    sent: ProviderLookUpQuery,
    life: OrderTimeSpan,
    first_row_at: Option<Instant>,
}

/// The result so far of looking up one payment at the provider.
struct PartialLookup<'q> {
    subject: PaymentBeingLookedUp<'q>,
    evidence: Evidence,
    /// What the provider's own search for the order's charges returned, if it was read completely.
    search: Option<OrderSearchResult>,
    shared_search: Option<SharedSearch>,
    /// The charges that came only from the provider's search index, whose data may be out of date.
    unconfirmed: Vec<ProviderRef>,
    /// The declines of the payment's amount and time that are not part of the evidence.
    unlinked_declines: Vec<ObservedCharge>,
    /// How completely `search` and the charge lists together cover the order's charges.
    order_search: Option<OrderChargeSearchCoverage>,
    /// The reason why a connected account may have a charge that this lookup has not seen.
    left_out: Option<String>,
}

/// One provider lookup of several payments.
struct BatchLookup<'a> {
    store: &'a ServiceStore,
    account: &'a ProviderAccountContext,
    freshness: EvidenceFreshness,
    calibration: LookUpCalibrationResult,
    links: ChargeFieldLinks,
    asked_at: Instant,
    state: ReconciliationState,
    /// The cache of what is known about the provider account's charges, including what this lookup has found.
    known: ProviderChargeCache,
    /// Only what this lookup has found. It is added to the account's evidence at the end.
    learned: ProviderChargeCache,
    /// The reason why the provider's charges could not be listed for some periods.
    list_failure: Option<ReconciliationFailure>,
    /// The reason why a connected account could not be listed.
    account_failure: Option<String>,
    /// The number of batches of the same plan that follow this one.
    later_batches: usize,
    /// What was read for this batch while earlier ones were written.
    ahead: ReadAhead,
}

/// Looks up several payments at the provider, and returns one result for each, in the same order. A
/// list of charges that covers several payments is fetched only once.
pub async fn ask_provider_about_payments(
    store: &ServiceStore,
    account: &ProviderAccountContext,
    queries: &[ProviderLookUpQuery],
    freshness: EvidenceFreshness,
) -> Vec<Evidence> {
    if queries.is_empty() {
        return Vec::new();
    }
    let provider = account.provider();
    let report = load_state_and_calibrate(store, account, freshness).await;
    let mut lookup = BatchLookup::new(store, account, freshness, &report);
    let sent = store
        .read_provider_ids_and_order_times(queries, &lookup.links)
        .await;
    let serial_ids = store.serial_ids(&lookup.links, provider.first_row()).await;
    let (sent, serial_ids) = match (sent, serial_ids) {
        (Ok(sent), Ok(serial_ids)) => (sent, serial_ids),
        (Err(error), _) | (_, Err(error)) => {
            let failed = |query| unsent_lookup(provider, query, &error);
            return queries.iter().map(failed).collect();
        }
    };
    let subjects = queries
        .iter()
        .zip(sent)
        .map(|(own, sent)| PaymentBeingLookedUp::new(own, sent, account))
        .collect();
    let mut all = Box::pin(lookup.find_each_payments_charges(subjects)).await;
    Box::pin(lookup.follow_to_other_accounts(&mut all)).await;
    Box::pin(lookup.add_reported_charges(&mut all)).await;
    Box::pin(lookup.look_for_further_charges_and_changes(&mut all)).await;
    Box::pin(lookup.add_unmatched_charges(&mut all)).await;
    Box::pin(lookup.tie_by_request_keys(&mut all)).await;
    lookup
        .attribute_charges_to_payments(&mut all, &serial_ids)
        .await;
    if lookup.learned != ProviderChargeCache::default() {
        account.add_evidence(&lookup.learned).await;
    }
    for found in &all {
        store.remember_account(&found.subject.own.id, found.subject.sent.account.as_ref());
    }
    all.into_iter()
        .map(|found| found.finish(freshness, &report.calibration))
        .collect()
}

/// Does what every lookup begins with. The account keeps the results, so a caller may do this ahead.
pub(crate) async fn load_state_and_calibrate(
    store: &ServiceStore,
    account: &ProviderAccountContext,
    freshness: EvidenceFreshness,
) -> ProviderCalibrationReport {
    account.ensure_state_loaded().await;
    if freshness.accepts_saved() {
        account.reuse_saved_calibration();
    }
    calibrate_provider(store, account.provider()).await
}

impl<'q> PaymentBeingLookedUp<'q> {
    fn new(
        own: &'q ProviderLookUpQuery,
        mut sent: LookUpQueryWithIdsAsSent,
        account: &ProviderAccountContext,
    ) -> Self {
        if let (None, Some(id)) = (&sent.query.account, &own.provider_ref) {
            sent.query.account = account.account_of_charge(id);
        }
        // An order without times may have been charged at any time. The extra day keeps the margins before `began_at`
        // after the epoch, and with the earlier `changed_at` no list counts as outdated by a change of the order.
        let always = OrderTimeSpan {
            began_at: Instant::UNIX_EPOCH + chrono::TimeDelta::days(1),
            changed_at: Instant::UNIX_EPOCH,
        };
        Self {
            own,
            sent: sent.query,
            life: sent.life.unwrap_or(always),
            first_row_at: sent.first_row_at,
        }
    }
}

impl<'q> PartialLookup<'q> {
    fn new(subject: PaymentBeingLookedUp<'q>, evidence: Evidence) -> Self {
        Self {
            subject,
            evidence,
            search: None,
            shared_search: None,
            unconfirmed: Vec::new(),
            unlinked_declines: Vec::new(),
            order_search: None,
            left_out: None,
        }
    }

    fn from_reply(subject: PaymentBeingLookedUp<'q>, reply: LookUpReply) -> Self {
        Self {
            search: reply.search,
            unconfirmed: reply.unconfirmed,
            unlinked_declines: reply.unlinked_declines,
            ..Self::new(subject, reply.evidence)
        }
    }

    /// Records in the evidence how far it can be trusted.
    fn finish(
        self,
        freshness: EvidenceFreshness,
        calibration: &LookUpCalibrationResult,
    ) -> Evidence {
        let may_have_missed = matches!(
            self.evidence.outcome,
            LookupOutcome::Found {
                others: AbsenceCertainty::MayHaveMissed,
                ..
            }
        );
        // A search shows the order's money, but not every attempt. So a sibling's charge must not turn it into a
        // proof that this payment was never sent, and the upgrade by `with_order_search` is undone below. A `Saved`
        // lookup keeps the upgrade, but no change is made or approved on its evidence.
        let stays_unproven =
            may_have_missed && !freshness.accepts_saved() && self.has_only_charges_of_siblings();
        let left_out = (self.left_out).map(|why| OrderChargeSearchCoverage::Incomplete { why });
        let mut evidence = match left_out.or(self.order_search) {
            Some(search) => self.evidence.with_order_search(search),
            None => self.evidence,
        };
        if stays_unproven && let LookupOutcome::Found { others, .. } = &mut evidence.outcome {
            *others = AbsenceCertainty::MayHaveMissed;
        }
        evidence.mark_incomplete_if_stored_id_not_found(self.subject.own);
        evidence.with_calibration_result(calibration.clone())
    }

    /// Whether the order is paid by another payment, and no charge carries an id of this one.
    fn has_only_charges_of_siblings(&self) -> bool {
        let subject = &self.subject;
        subject.own.has_paid_sibling
            && !self.evidence.charges().iter().any(|charge| {
                charge.has_any_id_from_query(subject.own)
                    || charge.has_any_id_from_query(&subject.sent)
            })
    }

    fn provider_responded(&self) -> bool {
        !matches!(self.evidence.outcome, LookupOutcome::Unreachable { .. })
    }
}

impl<'a> BatchLookup<'a> {
    fn new(
        store: &'a ServiceStore,
        account: &'a ProviderAccountContext,
        freshness: EvidenceFreshness,
        report: &ProviderCalibrationReport,
    ) -> Self {
        let state = account.store_calibration_and_clone_state(report);
        Self {
            store,
            account,
            freshness,
            calibration: report.calibration.clone(),
            links: account.provider().charge_fields_holding_our_ids(),
            asked_at: clock::now().0,
            known: state.cached_provider_charges().clone(),
            state,
            learned: ProviderChargeCache::default(),
            list_failure: None,
            account_failure: None,
            later_batches: account.take_later_batches(),
            ahead: if freshness == EvidenceFreshness::FreshInBulk {
                account.take_readings()
            } else {
                ReadAhead::default()
            },
        }
    }

    fn candidate_charge_query<'q>(
        &'q self,
        subject: &'q PaymentBeingLookedUp<'q>,
    ) -> LookedUpPayment<'q> {
        LookedUpPayment {
            own: subject.own,
            sent: &subject.sent,
            life: subject.life,
            database: self.account.index_of_database(self.store),
            links: &self.links,
            has_unseen_databases: !self.account.unselected_databases.is_empty(),
        }
    }

    /// Decides whether to list all of the provider's charges from the time of a payment's attempts. In a busy shop that
    /// takes hundreds of pages, so the listing is skipped once the payment's charge is known.
    fn decide_whether_to_list_charges(
        &self,
        subject: &PaymentBeingLookedUp<'_>,
    ) -> AttemptPeriodListing {
        let has_charge = || {
            let mut candidates = self
                .known
                .candidate_charges(&self.candidate_charge_query(subject))
                .into_iter();
            candidates.any(|candidate| {
                candidate.claim == CandidateMatchStrength::Named
                    && candidate.charge.class.has_ever_moved_money()
            })
        };
        if (self.state.is_high_volume_shop() || self.freshness == EvidenceFreshness::FreshInBulk)
            && has_charge()
        {
            AttemptPeriodListing::Skip
        } else {
            AttemptPeriodListing::List
        }
    }

    /// Searches for the other charges of each order, and meanwhile for the refunds and disputes of those that were read ahead.
    async fn look_for_further_charges_and_changes(&mut self, all: &mut [PartialLookup<'_>]) {
        let (account, now) = (self.account, self.asked_at);
        let oldest = all.iter().filter_map(PartialLookup::read_ahead_at).min();
        let changes = OptionFuture::from(oldest.map(|at| refunded_or_disputed(account, at, now)));
        let searching = async {
            if !matches!(self.calibration, LookUpCalibrationResult::Failed { .. }) {
                Box::pin(self.search_order_charges(all)).await;
            }
        };
        let (changed, ()) = join(Box::pin(changes), searching).await;
        let changed = changed.flatten();
        for found in all {
            found.doubt_early_reading(changed.as_ref());
        }
    }

    /// Answers for as many payments as it can with the cheapest reading that they can share. A list shows more than a
    /// search, so it is preferred unless it is long.
    async fn look_up_together<'q>(
        &mut self,
        subjects: &[PaymentBeingLookedUp<'q>],
    ) -> Option<Vec<Option<PartialLookup<'q>>>> {
        if self.has_chosen_searches(subjects) {
            let periods = self.account.searched_periods();
            return Box::pin(self.look_up_by_searches(subjects, periods)).await;
        }
        let listing = Box::pin(self.weigh_listing(subjects)).await;
        if !listing.as_ref().is_some_and(Listing::is_short) {
            let busy = self.busy_periods(subjects).await;
            if let Some(found) = Box::pin(self.look_up_by_searches(subjects, busy)).await {
                return Some(found);
            }
        }
        let listed = Box::pin(self.look_up_in_charge_lists(subjects, listing?)).await;
        let answer = |(subject, evidence): (&PaymentBeingLookedUp<'q>, Option<Evidence>)| {
            Some(PartialLookup::new(subject.clone(), evidence?))
        };
        Some(subjects.iter().zip(listed).map(answer).collect())
    }

    /// Finds each payment's own charges at the provider, in a reading that the batch shares or one by one.
    async fn find_each_payments_charges<'q>(
        &mut self,
        subjects: Vec<PaymentBeingLookedUp<'q>>,
    ) -> Vec<PartialLookup<'q>> {
        let shared = Box::pin(self.look_up_together(&subjects)).await;
        let mut shared = shared.unwrap_or_default().into_iter();
        let (mut all, mut listing, mut skipping) = (Vec::new(), Vec::new(), Vec::new());
        for (position, subject) in subjects.into_iter().enumerate() {
            let Some(found) = shared.next().flatten() else {
                match self.decide_whether_to_list_charges(&subject) {
                    AttemptPeriodListing::List => listing.push((position, subject)),
                    AttemptPeriodListing::Skip => skipping.push((position, subject)),
                }
                continue;
            };
            all.push((position, found));
        }
        for (period, subjects) in [
            (AttemptPeriodListing::List, listing),
            (AttemptPeriodListing::Skip, skipping),
        ] {
            let sent: Vec<ProviderLookUpQuery> = subjects
                .iter()
                .map(|(_, subject)| subject.sent.clone())
                .collect();
            let replies = Box::pin(self.account.provider().lookup_many(&sent, period)).await;
            for ((position, subject), reply) in subjects.into_iter().zip(replies) {
                all.push((position, PartialLookup::from_reply(subject, reply)));
            }
        }
        all.sort_by_key(|(position, _)| *position);
        all.into_iter().map(|(_, found)| found).collect()
    }
}

fn unsent_lookup(
    provider: &HttpProvider,
    query: &ProviderLookUpQuery,
    error: &StoreError,
) -> Evidence {
    let why =
        format!("the lookup was not sent, because the payment's ids could not be read: {error}");
    Evidence {
        id: None,
        operator: query.operator.clone(),
        provider: provider.name().clone(),
        started_at: clock::now().0,
        outcome: LookupOutcome::Unreachable {
            why,
            retry_after_s: None,
        },
        steps: Vec::new(),
        disputed: None,
    }
}
