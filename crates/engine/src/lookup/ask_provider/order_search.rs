//! Gets the proof that every charge of an order would have been seen: lists the periods that the
//! evidence lacks, and calibrates the search or the list.

use std::collections::BTreeMap;
use std::time::Duration;

use payments::calibration::probe::PaidPaymentSample;
use payments::evidence::{LookUpCalibrationResult, ObservedCharge, OrderChargeSearchCoverage};
use payments::ids::ProviderAccount;
use payments::query::TimeWindow;
use payments::time::{Instant, Seconds, format_timestamp};
use provider::AttemptPeriodListing;
use reconcile::{
    AbsenceProofRequest, AbsenceUnprovenReason, ChargeListingOrigin, ChargeQueryMethod,
    ListFailureKind, OrderSearchResult, ReconciliationFailure,
};

use super::from_searches::SharedSearch;
use super::{BatchLookup, EvidenceFreshness, PartialLookup, PaymentBeingLookedUp};
use crate::live::list_charges_for_lookup;

/// The longest time that a provider lookup for a support ticket spends listing charges from periods that were not
/// listed before. The next lookup continues where this one stopped.
const TICKET_CHARGE_LISTING_TIME_LIMIT: Duration = Duration::from_secs(20);

/// The time limit for listing charges in the provider lookup that precedes a change to a payment. The limit exists
/// because that lookup must still be recent when the change is made.
const FRESH_LOOK_UP_TIME_LIMIT: Duration = Duration::from_secs(45);

/// A rehearsal searches for further charges of the paid orders that began within this period before its newest one. That
/// tries the provider's list without reading weeks of it.
const REHEARSED_PERIOD: Seconds = Seconds(6 * 3_600);

/// The number of sales that are listed for the hour in which a search is not trusted. This is a few pages.
const MAX_SALES_BEHIND_SEARCH: u64 = 500;

/// A busy shop lists as many parts of that hour as have no more sales.
const BACKLOG_PARTS: i32 = 12;

/// The number of paid payments that are used to test that the provider's search or charge list finds our charges.
const CALIBRATION_SAMPLE_COUNT: usize = 2;

/// How long before and after a sampled payment row's times its charge is looked for.
const CALIBRATION_WINDOW_MARGIN: Seconds = Seconds(900);

impl BatchLookup<'_> {
    pub(super) fn inputs_for_no_charge_proof<'s>(
        &self,
        subject: &'s PaymentBeingLookedUp<'_>,
        search: Option<OrderSearchResult>,
        accepts: ChargeListingOrigin,
    ) -> AbsenceProofRequest<'s> {
        AbsenceProofRequest {
            life: subject.life,
            account: subject.sent.account.as_ref(),
            asked_at: self.asked_at,
            search,
            list: self.account.scope.capabilities.list,
            accepts,
        }
    }

    fn proof_request_after_lookup<'s>(
        &self,
        found: &'s PartialLookup<'_>,
    ) -> AbsenceProofRequest<'s> {
        // A paid charge that was just read authorises its own adoption. Any other change rests on
        // the proof.
        let accepts = if !self.freshness.accepts_saved()
            && (!found.evidence.has_charge_that_moved_money()
                || found.has_only_charges_of_siblings())
        {
            ChargeListingOrigin::ThisProcess
        } else {
            ChargeListingOrigin::Saved
        };
        self.inputs_for_no_charge_proof(&found.subject, found.search, accepts)
    }

    /// Searches for the other charges of each payment's order, where the provider responded, and records how complete
    /// that search was.
    pub(super) async fn search_order_charges(&mut self, all: &mut [PartialLookup<'_>]) {
        let answered: Vec<&PartialLookup<'_>> = all
            .iter()
            .filter(|found| found.provider_responded())
            .collect();
        self.calibrate_charge_search(&answered).await;
        self.forget_periods_with_changed_rows(&answered).await;
        let mut missing: BTreeMap<
            Option<ProviderAccount>,
            (Vec<TimeWindow>, Vec<&ObservedCharge>),
        > = BTreeMap::new();
        let beginnings = answered.iter().map(|found| found.subject.life.began_at);
        let newest = beginnings.max();
        let mut backlog_start = None;
        for found in &answered {
            // The run lists the charges that are too new for the index.
            let is_left_to_run = found.shared_search == Some(SharedSearch::IndexOnly);
            if is_left_to_run || self.is_settled_history(found, newest) {
                continue;
            }
            let (periods, charges) = missing
                .entry(found.subject.sent.account.clone())
                .or_default();
            let request = self.proof_request_after_lookup(found);
            periods.extend(self.known.periods_to_list(&request));
            if let Some(backlog) = request.period_of_search_backlog() {
                for gap in self.known.periods_still_to_list(backlog, &request) {
                    let start = match backlog_start {
                        Some(start) => start,
                        None => *backlog_start.insert(self.start_of_few_sales(backlog).await),
                    };
                    let from = gap.from.max(start);
                    periods.extend((from < gap.to).then_some(TimeWindow { from, ..gap }));
                }
            }
            let own = found.evidence.charges().iter();
            charges.extend(own.filter(|hit| hit.has_any_id_from_query(&found.subject.sent)));
        }
        for (account, (periods, charges)) in missing {
            self.list_charges_within(self.listing_time_limit(), account, periods, &charges)
                .await;
        }
        let lacks_calibration = |found: &&PartialLookup<'_>| {
            let proof = self
                .known
                .prove_all_charges_seen(&self.proof_request_after_lookup(found));
            proof == Err(AbsenceUnprovenReason::Uncalibrated(ChargeQueryMethod::List))
        };
        if answered.iter().any(lacks_calibration) {
            self.calibrate_charge_list().await;
        }
        for found in all.iter_mut().filter(|found| found.provider_responded()) {
            found.order_search = Some(
                match self
                    .known
                    .prove_all_charges_seen(&self.proof_request_after_lookup(found))
                {
                    Ok(proof) => OrderChargeSearchCoverage::Complete(proof),
                    Err(missing) => self.coverage_of_incomplete_order_search(&missing),
                },
            );
            self.require_newest_charges(found);
        }
    }

    /// Returns the start of the newest part of `period` that a few requests can list.
    async fn start_of_few_sales(&self, period: TimeWindow) -> Instant {
        let length = (period.to - period.from) / BACKLOG_PARTS;
        let part = |nth| TimeWindow {
            from: period.from + length * nth,
            to: period.from + length * (nth + 1),
        };
        let parts: Vec<TimeWindow> = (0..BACKLOG_PARTS).map(part).collect();
        let counts = self.store.count_paid_payments(&parts).await;
        let mut sales = 0;
        for (part, count) in parts.iter().zip(counts.unwrap_or_default()).rev() {
            sales += count;
            if sales > MAX_SALES_BEHIND_SEARCH {
                return part.to;
            }
        }
        Instant::MIN_UTC
    }

    /// A search alone rules out no new charge. If the list of those has failed, another charge is not ruled out.
    ///
    /// A plan that rests on searches has promised that its run rules out a second charge. So a change waits until the
    /// charges that are too new for the index have been listed.
    fn require_newest_charges(&self, found: &mut PartialLookup<'_>) {
        let request = self.proof_request_after_lookup(found);
        let is_listed = self.known.periods_to_list(&request).is_empty();
        if is_listed || found.shared_search == Some(SharedSearch::IndexOnly) {
            return;
        }
        let why = match &self.list_failure {
            Some(why) => format!("the newest charges could not be listed: {why}"),
            None => "there was no time to list the newest charges".to_owned(),
        };
        let is_proven = matches!(
            found.order_search,
            Some(OrderChargeSearchCoverage::Complete(_))
        );
        if !self.freshness.accepts_saved() && found.shared_search.is_some() {
            found.evidence.mark_incomplete(&why);
        } else if is_proven && self.list_failure.is_some() && !self.is_list_rejected() {
            found.order_search = Some(OrderChargeSearchCoverage::Incomplete { why });
        }
    }

    /// Whether the provider has turned out to have no list by time.
    fn is_list_rejected(&self) -> bool {
        matches!(
            self.list_failure,
            Some(ReconciliationFailure::Provider {
                kind: ListFailureKind::Rejected,
                ..
            })
        )
    }

    /// Whether a rehearsal has found the paid charge of a payment that is much older than its newest one.
    fn is_settled_history(&self, found: &PartialLookup<'_>, newest: Option<Instant>) -> bool {
        let subject = &found.subject;
        let is_own_and_paid = |hit: &ObservedCharge| {
            hit.class.has_ever_moved_money() && hit.has_any_id_from_query(&subject.sent)
        };
        self.freshness == EvidenceFreshness::Rehearsed
            && newest.is_some_and(|at| REHEARSED_PERIOD.after(subject.life.began_at) < at)
            && found.evidence.charges().iter().any(is_own_and_paid)
    }

    /// Where only lists rule out a further charge, checks that the paid rows of the saved periods are still those that
    /// were compared. After a restore, a charge that one of them recorded may belong to nobody.
    async fn forget_periods_with_changed_rows(&mut self, all: &[&PartialLookup<'_>]) {
        let unsearched = all
            .iter()
            .filter(|found| found.search.is_none() && found.evidence.request_count() > 0);
        let Some(began_at) = unsearched.map(|found| found.subject.life.began_at).min() else {
            return;
        };
        let run = self.state.periods_to_verify_since(began_at);
        let outdated = match self.store.paid_row_checksums(&run).await {
            Ok(found) => {
                let database = self.account.index_of_database(self.store);
                (self.state).verify_no_paid_row_is_lost(
                    database,
                    (&run, &found),
                    &self.account.scope,
                    self.asked_at,
                )
            }
            Err(_) => run,
        };
        for window in outdated {
            self.known.forget_period(window);
        }
    }

    pub(super) fn listing_time_limit(&self) -> Duration {
        match self.freshness {
            EvidenceFreshness::Saved | EvidenceFreshness::Proposal => {
                TICKET_CHARGE_LISTING_TIME_LIMIT
            }
            EvidenceFreshness::Fresh
            | EvidenceFreshness::FreshInBulk
            | EvidenceFreshness::Rehearsed => FRESH_LOOK_UP_TIME_LIMIT,
        }
    }

    /// Lists the provider's charges in these periods, and adds them to the evidence.
    pub(super) async fn list_charges_within(
        &mut self,
        budget: Duration,
        account: Option<ProviderAccount>,
        periods: Vec<TimeWindow>,
        found: &[&ObservedCharge],
    ) {
        if periods.is_empty() || self.list_failure.is_some() {
            return;
        }
        let listing =
            list_charges_for_lookup(self.account, &self.state, account, periods, found, budget);
        match Box::pin(listing).await {
            Ok(listed) => {
                self.known.merge_all(&listed);
                self.learned.merge_all(&listed);
            }
            Err(problem) => self.list_failure = Some(problem),
        }
    }

    /// Returns paid payments whose charges a question with this delay has to show.
    ///
    /// Without any, the question counts for this lookup. Its calibration then limits the answer.
    async fn calibration_samples(
        &mut self,
        question: ChargeQueryMethod,
        delay: Seconds,
    ) -> Vec<PaidPaymentSample> {
        let mut rows = Vec::new();
        if self.calibration == LookUpCalibrationResult::Confirmed {
            match self
                .store
                .paid_payments_for_calibration(self.account.name(), delay)
                .await
            {
                Ok(paid) => rows = paid,
                Err(_) => return rows,
            }
        }
        if rows.is_empty() {
            self.known.record_passed_query_test(question, self.asked_at);
        }
        rows.truncate(CALIBRATION_SAMPLE_COUNT);
        rows
    }

    async fn calibrate_charge_search(&mut self, all: &[&PartialLookup<'_>]) {
        let is_paid = |found: &&PartialLookup<'_>| {
            matches!(found.search, Some(OrderSearchResult::Paid { .. }))
        };
        let is_needed = |found: &&PartialLookup<'_>| {
            found.search.is_some()
                && !self.known.has_query_method_passed_test(
                    ChargeQueryMethod::Search,
                    &self.proof_request_after_lookup(found),
                )
        };
        if !all.iter().any(is_needed) {
            return;
        }
        let provider = self.account.provider();
        let mut has_found = all.iter().any(is_paid);
        if !has_found {
            let samples = self
                .calibration_samples(
                    ChargeQueryMethod::Search,
                    provider.key_retention_and_delays().settle,
                )
                .await;
            let mut queries = Vec::new();
            for row in samples {
                queries.push(row.provider_query_without_charge_id(&self.links));
            }
            let replies =
                Box::pin(provider.lookup_many(&queries, AttemptPeriodListing::Skip)).await;
            let mut searches = replies.iter().map(|reply| reply.search);
            has_found =
                searches.any(|search| matches!(search, Some(OrderSearchResult::Paid { .. })));
        }
        if has_found {
            self.known
                .record_passed_query_test(ChargeQueryMethod::Search, self.asked_at);
            self.learned
                .record_passed_query_test(ChargeQueryMethod::Search, self.asked_at);
        }
    }

    /// Tests the provider's charge list by listing the charges from around the time of a payment that is known to be
    /// paid. The test passes if the list shows a charge that belongs to one of our payment rows.
    async fn calibrate_charge_list(&mut self) {
        let Some(list) = self.account.scope.capabilities.list else {
            return;
        };
        let end = list.lag.before(self.asked_at);
        let samples = self
            .calibration_samples(ChargeQueryMethod::List, list.longest_listing_delay())
            .await;
        let Some(account) = samples.first().map(|row| row.account.clone()) else {
            return;
        };
        let times = samples
            .iter()
            .flat_map(|row| [row.created_at, row.changed_at]);
        let around = |at| TimeWindow {
            from: CALIBRATION_WINDOW_MARGIN.before(at),
            to: CALIBRATION_WINDOW_MARGIN.after(at).min(end),
        };
        self.list_charges_within(
            self.listing_time_limit(),
            account,
            times.map(around).collect(),
            &[],
        )
        .await;
    }

    fn coverage_of_incomplete_order_search(
        &self,
        missing: &AbsenceUnprovenReason,
    ) -> OrderChargeSearchCoverage {
        let why = match (missing, &self.list_failure) {
            (
                AbsenceUnprovenReason::NoQuestion
                | AbsenceUnprovenReason::Uncalibrated(ChargeQueryMethod::Search),
                _,
            ) => return OrderChargeSearchCoverage::KnownAttempts,
            _ if self.is_list_rejected() => return OrderChargeSearchCoverage::KnownAttempts,
            (AbsenceUnprovenReason::Uncalibrated(ChargeQueryMethod::List), None) => format!(
                "the provider's list shows none of our paid payments, so it may cover another \
                 location or account. Check `list_parameters` in [providers.{}]",
                self.account.name()
            ),
            (AbsenceUnprovenReason::Uncalibrated(ChargeQueryMethod::List), Some(why)) => {
                format!("the provider's list could not be tested: {why}")
            }
            (AbsenceUnprovenReason::Unlisted(TimeWindow { from, to }), failure) => {
                let period = format!(
                    "the charges from {} to {}",
                    format_timestamp(*from),
                    format_timestamp(*to)
                );
                match failure {
                    Some(why) => format!("{period} could not be searched: {why}"),
                    None => format!(
                        "there was no time to search {period}. Run `unstuck triage ORDER \
                         --lookup`, which goes on where this lookup ended"
                    ),
                }
            }
        };
        OrderChargeSearchCoverage::Incomplete { why }
    }
}
