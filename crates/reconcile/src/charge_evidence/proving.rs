//! Decides whether every charge of an order would have been seen, and what is missing otherwise.

use serde::{Deserialize, Serialize};

use super::{ASSUMED_CLOCK_SKEW, LastSuccessfulCalibration, ProviderChargeCache};
use crate::accounts::account_name;
use crate::capabilities::ChargeListProperties;
use crate::coverage::merge_touching_windows;
use crate::listed_periods::{ChargeListingOrigin, ListedChargePeriod, ListedChargePeriods};
use payments::evidence::{AbsenceProof, AbsenceProofSource, OrderTimeSpan};
use payments::ids::ProviderAccount;
use payments::query::TimeWindow;
use payments::time::{Instant, Seconds};

const CALIBRATION_RESULT_TTL: Seconds = Seconds(86_400);

/// How far a search index can fall behind its usual lag. Stripe names an hour for an outage.
pub const SEARCH_INDEX_BACKLOG: Seconds = Seconds(3_600);

/// A way to ask the provider for charges whose ids our database does not store: a search or a list. Each is tested
/// separately against known paid payments (calibration).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ChargeQueryMethod {
    Search,
    List,
}

/// The result of a complete search at the provider by an id that all charges of an order carry. Every page of the
/// search was read, and it returned all of the order's known charges.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OrderSearchResult {
    /// The search found a charge of the order that moved money, which shows that the search works.
    Paid {
        lag: Seconds,
    },
    NotPaid {
        lag: Seconds,
    },
}

impl OrderSearchResult {
    fn search_index_lag(self) -> Seconds {
        let (Self::Paid { lag } | Self::NotPaid { lag }) = self;
        lag
    }
}

#[derive(Debug, Clone, Copy)]
pub struct AbsenceProofRequest<'r> {
    pub life: OrderTimeSpan,
    pub account: Option<&'r ProviderAccount>,
    pub asked_at: Instant,
    pub search: Option<OrderSearchResult>,
    pub list: Option<ChargeListProperties>,
    /// The least trusted source of evidence that may be used to prove that no charge was missed. Saved evidence is not
    /// accepted before a database write.
    pub accepts: ChargeListingOrigin,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AbsenceUnprovenReason {
    /// The provider cannot list charges, and no search by order id got a response.
    NoQuestion,
    Uncalibrated(ChargeQueryMethod),
    /// The provider's charges were not listed for part of the order's time span. The value is the newest such part.
    Unlisted(TimeWindow),
}

impl AbsenceProofRequest<'_> {
    /// Returns the period in which the order can have been charged, up to the newest time that the provider's list can
    /// show.
    pub fn period_to_list_for_order(&self) -> TimeWindow {
        let lag = self.list.map_or(Seconds(0), |list| list.lag);
        TimeWindow {
            from: self.life.earliest_possible_charge_time(),
            to: lag.before(self.asked_at),
        }
    }

    /// Returns the newest part of the period in which the order can have been charged. The provider's search may not
    /// show the charges of that part yet.
    fn period_not_yet_searchable(&self) -> Option<TimeWindow> {
        let lag = self.search?.search_index_lag();
        let delay = self.list?.longest_listing_delay();
        (delay < lag).then(|| TimeWindow {
            from: ASSUMED_CLOCK_SKEW.before(lag.before(self.asked_at)),
            ..self.period_to_list_for_order()
        })
    }

    /// Returns the period before that one, which the search only lacks while its index is behind.
    pub fn period_of_search_backlog(&self) -> Option<TimeWindow> {
        let to = self.period_not_yet_searchable()?.from;
        let from = SEARCH_INDEX_BACKLOG.before(to);
        Some(TimeWindow { from, to })
    }
}

impl ProviderChargeCache {
    pub fn record_passed_query_test(&mut self, question: ChargeQueryMethod, at: Instant) {
        let origin = ChargeListingOrigin::ThisProcess;
        self.calibrated
            .insert(question, LastSuccessfulCalibration { at, origin });
    }

    pub fn has_query_method_passed_test(
        &self,
        question: ChargeQueryMethod,
        request: &AbsenceProofRequest<'_>,
    ) -> bool {
        let is_its_own_sample = matches!(request.search, Some(OrderSearchResult::Paid { .. }));
        (question == ChargeQueryMethod::Search && is_its_own_sample)
            || self.calibrated.get(&question).is_some_and(|one| {
                one.origin >= request.accepts
                    && request.asked_at < CALIBRATION_RESULT_TTL.after(one.at)
            })
    }

    /// Returns the parts of `wanted` that have to be listed for this order, newest first.
    ///
    /// A charge that a paid row recorded was not kept. If the order's rows have changed since, that
    /// row may store another id by now, so a listing from before the change no longer counts.
    pub fn periods_still_to_list(
        &self,
        wanted: TimeWindow,
        request: &AbsenceProofRequest<'_>,
    ) -> Vec<TimeWindow> {
        let none = ListedChargePeriods::default();
        let periods = self.listed.get(account_name(request.account));
        let periods = periods.unwrap_or(&none);
        let is_accepted = |one: &ListedChargePeriod| one.origin >= request.accepts;
        let life = request.life;
        let before_change = TimeWindow {
            from: ASSUMED_CLOCK_SKEW.before(life.began_at).max(wanted.from),
            to: ASSUMED_CLOCK_SKEW.before(life.changed_at).min(wanted.to),
        };
        let changed_at = life.changed_at.min(request.asked_at);
        let outdated = periods.uncovered_parts_of_window(before_change, |one| {
            is_accepted(one) && one.listed_at >= changed_at
        });
        merge_touching_windows(
            periods
                .uncovered_parts_of_window(wanted, is_accepted)
                .into_iter()
                .chain(outdated),
        )
    }

    /// Returns the periods whose charges still have to be listed before [`Self::prove_all_charges_seen`] can succeed.
    pub fn periods_to_list(&self, request: &AbsenceProofRequest<'_>) -> Vec<TimeWindow> {
        let is_searched = request.search.is_some()
            && self.has_query_method_passed_test(ChargeQueryMethod::Search, request);
        let wanted = if is_searched {
            request.period_not_yet_searchable()
        } else {
            request.list.map(|_| request.period_to_list_for_order())
        };
        wanted.map_or_else(Vec::new, |wanted| {
            self.periods_still_to_list(wanted, request)
        })
    }

    /// Tries to prove that no charge of an order was missed. Every charge must either have been found by the provider
    /// lookup, or be among the cached charges that no paid payment row records.
    pub fn prove_all_charges_seen(
        &self,
        request: &AbsenceProofRequest<'_>,
    ) -> Result<AbsenceProof, AbsenceUnprovenReason> {
        let proof = |source, lag: Seconds| {
            let period = TimeWindow {
                from: request.life.earliest_possible_charge_time(),
                to: lag.before(request.asked_at),
            };
            #[expect(clippy::disallowed_methods, reason = "this function is the proof")]
            AbsenceProof::new(period, source, lag)
        };
        let by_list = |wanted: TimeWindow| {
            let list = request.list.ok_or(AbsenceUnprovenReason::NoQuestion)?;
            if let Some(gap) = self.periods_still_to_list(wanted, request).first() {
                return Err(AbsenceUnprovenReason::Unlisted(*gap));
            }
            if wanted.from < wanted.to
                && !self.has_query_method_passed_test(ChargeQueryMethod::List, request)
            {
                return Err(AbsenceUnprovenReason::Uncalibrated(ChargeQueryMethod::List));
            }
            Ok(list.longest_listing_delay())
        };
        match request.search {
            Some(search)
                if self.has_query_method_passed_test(ChargeQueryMethod::Search, request) =>
            {
                let newest = request
                    .period_not_yet_searchable()
                    .and_then(|newest| by_list(newest).ok());
                let backlog = request.period_of_search_backlog();
                let gaps = backlog.map(|backlog| self.periods_still_to_list(backlog, request));
                let oldest_gap = gaps.and_then(|gaps| Some(gaps.last()?.from));
                let lag = newest.unwrap_or(search.search_index_lag());
                Ok(proof(AbsenceProofSource::Search, lag).unlisted_after(oldest_gap))
            }
            Some(_) if request.list.is_none() => Err(AbsenceUnprovenReason::Uncalibrated(
                ChargeQueryMethod::Search,
            )),
            Some(_) | None => Ok(proof(
                AbsenceProofSource::List,
                by_list(request.period_to_list_for_order())?,
            )),
        }
    }
}
