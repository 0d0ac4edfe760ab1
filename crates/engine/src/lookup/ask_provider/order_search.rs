//! Gets the proof that every charge of an order would have been seen: lists the periods that the
//! evidence lacks, and calibrates the search or the list.

use std::collections::BTreeMap;

use payments::calibration::probe::PaidPaymentSample;
use payments::evidence::{LookUpCalibrationResult, ObservedCharge, OrderChargeSearchCoverage};
use payments::ids::ProviderAccount;
use payments::query::TimeWindow;
use payments::time::{Instant, Seconds, format_timestamp};
use provider::AttemptPeriodListing;
use reconcile::{
    AbsenceProofRequest, AbsenceUnprovenReason, ChargeListingOrigin, ChargeQueryMethod,
    ListFailureKind, OrderSearchResult, ReconciliationFailure, merge_touching_windows,
};

use super::{BatchLookup, OwnCharges, Subject};
use crate::lookup::LookupPurpose;

/// A rehearsal searches for further charges of the paid orders that began within this period before its newest one. That
/// tries the provider's list without reading weeks of it.
const REHEARSED_PERIOD: Seconds = Seconds(6 * 3_600);

/// The most sales that are listed for the hour by which a search may lag. This is fifty pages.
const MAX_SALES_BEHIND_SEARCH: u64 = 5_000;

/// A shop with more sales lists only the newest parts of that hour.
const BACKLOG_PART: Seconds = Seconds(300);

/// The number of paid payments that are used to test that the provider's search or charge list finds our charges.
const CALIBRATION_SAMPLE_COUNT: usize = 2;

/// How long before and after a sampled payment row's times its charge is looked for.
const CALIBRATION_WINDOW_MARGIN: Seconds = Seconds(900);

impl BatchLookup<'_> {
    pub(super) fn proof_request<'s>(
        &self,
        subject: &'s Subject<'_>,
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

    fn proof_request_after_lookup<'s>(&self, found: &'s OwnCharges<'_>) -> AbsenceProofRequest<'s> {
        // A paid charge that was just read authorises its own adoption. Any other change rests on
        // the proof.
        let accepts = if self.purpose.is_fresh()
            && (!found.evidence.has_charge_that_moved_money()
                || found.subject.is_paid_only_by_sibling(&found.evidence))
        {
            ChargeListingOrigin::ThisProcess
        } else {
            ChargeListingOrigin::Saved
        };
        self.proof_request(&found.subject, found.search, accepts)
    }

    /// After a failed calibration, an empty list proves nothing. But a list can still show the second charge of a payment
    /// that is about to be marked as paid.
    pub(super) fn searches_order_of(&self, found: &OwnCharges<'_>) -> bool {
        let is_trusted = !matches!(self.calibration, LookUpCalibrationResult::Failed { .. });
        found.provider_responded() && (is_trusted || (self.purpose.is_fresh() && found.is_paid()))
    }

    /// Lists and calibrates what [`Self::coverage`] still needs for these payments.
    pub(super) async fn list_missing_periods(&mut self, all: &[OwnCharges<'_>]) {
        let answered: Vec<&OwnCharges<'_>> =
            (all.iter().filter(|found| self.searches_order_of(found))).collect();
        self.calibrate_charge_search(&answered).await;
        self.forget_periods_with_changed_rows(&answered).await;
        let mut missing: BTreeMap<
            Option<ProviderAccount>,
            (Vec<TimeWindow>, Vec<&ObservedCharge>),
        > = BTreeMap::new();
        let beginnings = answered.iter().map(|found| found.subject.life.began_at);
        let newest = beginnings.max();
        let mut listed = answered.clone();
        listed.retain(|found| !self.is_settled_history(found, newest));
        let requests: Vec<_> = (listed.iter())
            .map(|found| self.proof_request_after_lookup(found))
            .collect();
        self.limit_backlog(&requests).await;
        for (found, request) in listed.into_iter().zip(&requests) {
            let (periods, charges) = missing
                .entry(found.subject.sent.account.clone())
                .or_default();
            periods.extend(self.unlisted_periods(request));
            charges.extend(found.named_charges());
        }
        for (account, (periods, charges)) in missing {
            self.list_charges_within(self.listing_time_limit(), account, periods, &charges)
                .await;
        }
        let lacks_calibration = |found: &&OwnCharges<'_>| {
            let proof = self
                .known
                .prove_all_charges_seen(&self.proof_request_after_lookup(found));
            proof == Err(AbsenceUnprovenReason::Uncalibrated(ChargeQueryMethod::List))
        };
        if answered.iter().any(lacks_calibration) {
            self.calibrate_charge_list().await;
        }
    }

    /// Says how completely the search and the lists cover the charges of a payment's order.
    pub(super) fn coverage(&self, found: &OwnCharges<'_>) -> Option<OrderChargeSearchCoverage> {
        if !self.searches_order_of(found) {
            return None;
        }
        let request = self.proof_request_after_lookup(found);
        let proof = match self.known.prove_all_charges_seen(&request) {
            Ok(proof) => proof,
            Err(missing) => return Some(self.coverage_of_incomplete_order_search(&missing)),
        };
        Some(match self.why_list_is_missing(found) {
            Some(why) => OrderChargeSearchCoverage::Incomplete { why },
            None => OrderChargeSearchCoverage::Complete(proof),
        })
    }

    /// Says why a period that may hold a further charge of the order is still not listed.
    pub(super) fn why_list_is_missing(&self, found: &OwnCharges<'_>) -> Option<String> {
        let request = self.proof_request_after_lookup(found);
        if !self.searches_order_of(found) || self.unlisted_periods(&request).is_empty() {
            return None;
        }
        match &self.list_failure {
            Some(_) if self.is_list_rejected() && found.search.is_none() => None,
            Some(why) => Some(format!("the charges could not be listed: {why}")),
            None if self.purpose == LookupPurpose::Rehearsal => None,
            None => Some("there was no time to list the charges".to_owned()),
        }
    }

    pub(super) fn unlisted_periods(&self, request: &AbsenceProofRequest<'_>) -> Vec<TimeWindow> {
        let mut periods = self.known.periods_to_list(request);
        for gap in self.unlisted_backlog(request) {
            let from = self
                .backlog_start
                .map_or(gap.from, |start| start.max(gap.from));
            periods.extend((from < gap.to).then_some(TimeWindow { from, ..gap }));
        }
        periods
    }

    /// Returns what has not been listed of the hour by which a search may lag.
    fn unlisted_backlog(&self, request: &AbsenceProofRequest<'_>) -> Vec<TimeWindow> {
        let backlog = request.period_of_search_backlog();
        backlog.map_or_default(|backlog| self.known.periods_still_to_list(backlog, request))
    }

    /// Sets the time from which the backlog has few enough sales to be listed, if any of it is still to be listed.
    pub(super) async fn limit_backlog(&mut self, all: &[AbsenceProofRequest<'_>]) {
        let is_listed = |request| self.unlisted_backlog(request).is_empty();
        if self.backlog_start.is_none() && !all.iter().all(is_listed) {
            self.backlog_start = Some(self.start_of_listable_backlog(all).await);
        }
    }

    /// What is listed already counts too. Otherwise each batch of a plan would list as many sales again.
    async fn start_of_listable_backlog(&self, all: &[AbsenceProofRequest<'_>]) -> Instant {
        let gaps = (all.iter()).filter_map(AbsenceProofRequest::period_of_search_backlog);
        let mut parts = Vec::new();
        for mut gap in merge_touching_windows(gaps).into_iter().rev() {
            while gap.from < gap.to {
                let to = BACKLOG_PART.after(gap.from).min(gap.to);
                parts.push(TimeWindow { to, ..gap });
                gap.from = to;
            }
        }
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
    fn is_settled_history(&self, found: &OwnCharges<'_>, newest: Option<Instant>) -> bool {
        self.purpose == LookupPurpose::Rehearsal
            && newest.is_some_and(|at| REHEARSED_PERIOD.after(found.subject.life.began_at) < at)
            && found.is_paid()
    }

    /// Where only lists rule out a further charge, checks that the paid rows of the saved periods are still those that
    /// were compared. After a restore, a charge that one of them recorded may belong to nobody.
    async fn forget_periods_with_changed_rows(&mut self, all: &[&OwnCharges<'_>]) {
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

    async fn calibrate_charge_search(&mut self, all: &[&OwnCharges<'_>]) {
        let is_paid = |search| matches!(search, Some(OrderSearchResult::Paid { .. }));
        let is_needed = |found: &&OwnCharges<'_>| {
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
        let mut has_found = all.iter().any(|found| is_paid(found.search));
        if !has_found {
            let delay = provider.key_retention_and_delays().settle;
            let mut queries = Vec::new();
            for row in self
                .calibration_samples(ChargeQueryMethod::Search, delay)
                .await
            {
                queries.push(row.provider_query_without_charge_id(&self.links));
            }
            let (replies, _) =
                Box::pin(provider.lookup_many(&queries, AttemptPeriodListing::Skip)).await;
            has_found = replies.iter().any(|reply| is_paid(reply.search));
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
