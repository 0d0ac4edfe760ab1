//! Decides whether every charge of an order would have been seen, and what is missing otherwise.

use serde::{Deserialize, Serialize};

use super::{ASSUMED_CLOCK_SKEW, LastSuccessfulQueryTest, ProviderChargeCache, account_name};
use crate::evidence::{AbsenceProof, AbsenceProofSource, OrderTimeSpan};
use crate::ids::ProviderAccount;
use crate::live::capabilities::ChargeListProperties;
use crate::live::coverage::merge_touching_windows;
use crate::live::listed_periods::{EvidenceOrigin, ListedChargePeriod, ListedChargePeriods};
use crate::query::Window;
use crate::time::{Instant, Seconds};

const CALIBRATION_RESULT_TTL: Seconds = Seconds(86_400);

/// A way to ask the provider for charges that our rows do not know. Each is calibrated by itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ChargeQueryMethod {
    Search,
    List,
}

/// The result of searching the provider by an id that all of the order's charges carry. The search was read to its end,
/// and included all of the order's known charges.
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
    fn lag(self) -> Seconds {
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
    /// The least trusted origin of evidence that is accepted. Before a database write, the proof that no charge was
    /// missed accepts no saved evidence.
    pub accepts: EvidenceOrigin,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AbsenceUnprovenReason {
    /// The provider has no list of charges, and it answered no search by the order's id.
    NoQuestion,
    Uncalibrated(ChargeQueryMethod),
    /// The newest part of the order's time span whose charges were not listed.
    Unlisted(Window),
}

impl AbsenceProofRequest<'_> {
    /// Returns the period in which the order can have been charged, up to the newest time that the provider's list can
    /// show.
    pub fn listable_order_period(&self) -> Window {
        let lag = self.list.map_or(Seconds(0), |list| list.lag);
        Window {
            from: self.life.earliest_possible_charge_time(),
            to: lag.before(self.asked_at),
        }
    }

    /// Returns the newest part of the order's time span, whose charges the provider's search may not show yet.
    fn period_not_yet_searchable(&self) -> Option<Window> {
        let lag = self.search?.lag();
        let delay = self.list?.longest_listing_delay();
        (delay < lag).then(|| Window {
            from: ASSUMED_CLOCK_SKEW.before(lag.before(self.asked_at)),
            ..self.listable_order_period()
        })
    }
}

impl ProviderChargeCache {
    pub fn record_calibration(&mut self, question: ChargeQueryMethod, at: Instant) {
        let origin = EvidenceOrigin::ThisProcess;
        self.calibrated
            .insert(question, LastSuccessfulQueryTest { at, origin });
    }

    pub fn is_calibrated(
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
    pub fn unlisted_periods(
        &self,
        wanted: Window,
        request: &AbsenceProofRequest<'_>,
    ) -> Vec<Window> {
        let none = ListedChargePeriods::default();
        let periods = self.listed.get(account_name(request.account));
        let periods = periods.unwrap_or(&none);
        let is_accepted = |one: &ListedChargePeriod| one.origin >= request.accepts;
        let life = request.life;
        let before_change = Window {
            from: ASSUMED_CLOCK_SKEW.before(life.began_at).max(wanted.from),
            to: ASSUMED_CLOCK_SKEW.before(life.changed_at).min(wanted.to),
        };
        let changed_at = life.changed_at.min(request.asked_at);
        let outdated = periods.gaps(before_change, |one| {
            is_accepted(one) && one.listed_at >= changed_at
        });
        merge_touching_windows(
            periods
                .gaps(wanted, is_accepted)
                .into_iter()
                .chain(outdated),
        )
    }

    /// Returns the periods whose charges still have to be listed before [`Self::prove_all_charges_seen`] can succeed.
    pub fn periods_to_list(&self, request: &AbsenceProofRequest<'_>) -> Vec<Window> {
        let is_searched =
            request.search.is_some() && self.is_calibrated(ChargeQueryMethod::Search, request);
        let wanted = if is_searched {
            request.period_not_yet_searchable()
        } else {
            request.list.map(|_| request.listable_order_period())
        };
        wanted.map_or_else(Vec::new, |wanted| self.unlisted_periods(wanted, request))
    }

    /// Proves that every charge of an order was either found by its provider look-up or is among the remembered charges
    /// that no paid row records.
    pub fn prove_all_charges_seen(
        &self,
        request: &AbsenceProofRequest<'_>,
    ) -> Result<AbsenceProof, AbsenceUnprovenReason> {
        let proof = |source, lag: Seconds| {
            let period = Window {
                from: request.life.earliest_possible_charge_time(),
                to: lag.before(request.asked_at),
            };
            AbsenceProof::new(period, source, lag)
        };
        let by_list = |wanted: Window| {
            let list = request.list.ok_or(AbsenceUnprovenReason::NoQuestion)?;
            if let Some(gap) = self.unlisted_periods(wanted, request).first() {
                return Err(AbsenceUnprovenReason::Unlisted(*gap));
            }
            if wanted.from < wanted.to && !self.is_calibrated(ChargeQueryMethod::List, request) {
                return Err(AbsenceUnprovenReason::Uncalibrated(ChargeQueryMethod::List));
            }
            Ok(list.longest_listing_delay())
        };
        match request.search {
            Some(search) if self.is_calibrated(ChargeQueryMethod::Search, request) => {
                let newest = request
                    .period_not_yet_searchable()
                    .and_then(|newest| by_list(newest).ok());
                Ok(proof(
                    AbsenceProofSource::Search,
                    newest.unwrap_or(search.lag()),
                ))
            }
            Some(_) if request.list.is_none() => Err(AbsenceUnprovenReason::Uncalibrated(
                ChargeQueryMethod::Search,
            )),
            Some(_) | None => Ok(proof(
                AbsenceProofSource::List,
                by_list(request.listable_order_period())?,
            )),
        }
    }
}
