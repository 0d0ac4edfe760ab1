//! Decides whether every charge of an order would have been seen, and what is missing otherwise.

use serde::{Deserialize, Serialize};

use super::{Calibrated, ChargeEvidence, SKEW, account_name};
use crate::evidence::{AbsenceProof, OrderLife, ProofSource};
use crate::ids::ProviderAccount;
use crate::live::capabilities::ListTerms;
use crate::live::coverage::union;
use crate::live::listed_periods::{ListedPeriod, ListedPeriods, Origin};
use crate::query::Window;
use crate::time::{Instant, Seconds};

const CALIBRATION_LASTS: Seconds = Seconds(86_400);

/// A way to ask the provider for charges that our rows do not know. Each is calibrated by itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Question {
    Search,
    List,
}

/// A search by an id that all of the order's charges carry. It was read to its end, and lacked none
/// of the order's known charges.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SearchResult {
    /// It found a charge of the order that moved money, which calibrates it.
    Paid {
        lag: Seconds,
    },
    NotPaid {
        lag: Seconds,
    },
}

impl SearchResult {
    fn lag(self) -> Seconds {
        let (Self::Paid { lag } | Self::NotPaid { lag }) = self;
        lag
    }
}

#[derive(Debug, Clone, Copy)]
pub struct ProofRequest<'r> {
    pub life: OrderLife,
    pub account: Option<&'r ProviderAccount>,
    pub asked_at: Instant,
    pub search: Option<SearchResult>,
    pub list: Option<ListTerms>,
    /// The least trusted origin that counts. A proof for a write accepts nothing that was saved.
    pub accepts: Origin,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MissingProof {
    /// The provider has no list, and no search by the order was answered.
    NoQuestion,
    Uncalibrated(Question),
    /// The newest part of the order's life that was not listed.
    Unlisted(Window),
}

impl ProofRequest<'_> {
    /// Returns the order's life as far as the list can show it.
    pub fn whole_life(&self) -> Window {
        let lag = self.list.map_or(Seconds(0), |list| list.lag);
        Window {
            from: self.life.first_possible_charge(),
            to: lag.before(self.asked_at),
        }
    }

    /// Returns the newest part of the order's life, which its search may not show yet.
    fn unindexed(&self) -> Option<Window> {
        let lag = self.search?.lag();
        let delay = self.list?.longest_delay();
        (delay < lag).then(|| Window {
            from: SKEW.before(lag.before(self.asked_at)),
            ..self.whole_life()
        })
    }
}

impl ChargeEvidence {
    pub fn note_calibrated(&mut self, question: Question, at: Instant) {
        let origin = Origin::ThisProcess;
        self.calibrated.insert(question, Calibrated { at, origin });
    }

    pub fn is_calibrated(&self, question: Question, request: &ProofRequest<'_>) -> bool {
        let is_its_own_sample = matches!(request.search, Some(SearchResult::Paid { .. }));
        (question == Question::Search && is_its_own_sample)
            || self.calibrated.get(&question).is_some_and(|one| {
                one.origin >= request.accepts && request.asked_at < CALIBRATION_LASTS.after(one.at)
            })
    }

    /// Returns the parts of `wanted` that have to be listed for this order, newest first.
    ///
    /// A charge that a paid row recorded was not kept. If the order's rows have changed since, that
    /// row may store another id by now, so a listing from before the change no longer counts.
    pub fn unlisted(&self, wanted: Window, request: &ProofRequest<'_>) -> Vec<Window> {
        let none = ListedPeriods::default();
        let periods = self.listed.get(account_name(request.account));
        let periods = periods.unwrap_or(&none);
        let is_accepted = |one: &ListedPeriod| one.origin >= request.accepts;
        let life = request.life;
        let before_change = Window {
            from: SKEW.before(life.began_at).max(wanted.from),
            to: SKEW.before(life.changed_at).min(wanted.to),
        };
        let changed_at = life.changed_at.min(request.asked_at);
        let outdated = periods.gaps(before_change, |one| {
            is_accepted(one) && one.listed_at >= changed_at
        });
        union(
            periods
                .gaps(wanted, is_accepted)
                .into_iter()
                .chain(outdated),
        )
    }

    /// Returns the periods that [`Self::prove`] needs and the evidence lacks.
    pub fn periods_to_list(&self, request: &ProofRequest<'_>) -> Vec<Window> {
        let is_searched = request.search.is_some() && self.is_calibrated(Question::Search, request);
        let wanted = if is_searched {
            request.unindexed()
        } else {
            request.list.map(|_| request.whole_life())
        };
        wanted.map_or_else(Vec::new, |wanted| self.unlisted(wanted, request))
    }

    /// Proves that every charge of an order is among those that its look-up has found or among the
    /// open ones.
    pub fn prove(&self, request: &ProofRequest<'_>) -> Result<AbsenceProof, MissingProof> {
        let proof = |source, lag: Seconds| {
            let period = Window {
                from: request.life.first_possible_charge(),
                to: lag.before(request.asked_at),
            };
            AbsenceProof::new(period, source, lag)
        };
        let by_list = |wanted: Window| {
            let list = request.list.ok_or(MissingProof::NoQuestion)?;
            if let Some(gap) = self.unlisted(wanted, request).first() {
                return Err(MissingProof::Unlisted(*gap));
            }
            if wanted.from < wanted.to && !self.is_calibrated(Question::List, request) {
                return Err(MissingProof::Uncalibrated(Question::List));
            }
            Ok(list.longest_delay())
        };
        match request.search {
            Some(search) if self.is_calibrated(Question::Search, request) => {
                let newest = request.unindexed().and_then(|newest| by_list(newest).ok());
                Ok(proof(ProofSource::Search, newest.unwrap_or(search.lag())))
            }
            Some(_) if request.list.is_none() => Err(MissingProof::Uncalibrated(Question::Search)),
            Some(_) | None => Ok(proof(ProofSource::List, by_list(request.whole_life())?)),
        }
    }
}
