//! The proof that a lookup has seen every charge of an order, which each all-clear needs.

use serde::{Deserialize, Serialize};

use super::{AbsenceCertainty, Evidence, LookupOutcome, LookupSubject, LookupTraceEntry};
use crate::query::TimeWindow;
use crate::time::{Instant, Seconds, format_timestamp};

/// The longest time by which a charge may precede the earliest database row of its order.
pub(super) const MAX_CHARGE_TIME_BEFORE_ORDER: Seconds = Seconds(3_600);

const USUAL_INDEX_DELAY: Seconds = Seconds(600);

/// The name of the step in a provider lookup that records the search for the order's other charges.
const ORDER_SEARCH_STEP_NAME: &str = "the order's other charges";

/// The times of an order's rows: the order itself, its payments and its idempotency records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OrderTimeSpan {
    pub began_at: Instant,
    pub changed_at: Instant,
}

impl OrderTimeSpan {
    /// Returns the earliest time at which the order can have been charged.
    pub fn earliest_possible_charge_time(self) -> Instant {
        MAX_CHARGE_TIME_BEFORE_ORDER.before(self.began_at)
    }
}

/// Shows that every charge which an order had in a period would have been seen.
///
/// Only `prove_all_charges_seen` in the crate `reconcile` constructs one, which a lint enforces.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AbsenceProof {
    period: TimeWindow,
    source: AbsenceProofSource,
    /// The time between the end of the period that this proof covers and the provider lookup.
    lag: Seconds,
    /// The time after which a search index that is behind would have missed a charge, because no list has shown it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    unlisted_after: Option<Instant>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AbsenceProofSource {
    Search,
    List,
}

impl AbsenceProof {
    pub fn new(period: TimeWindow, source: AbsenceProofSource, lag: Seconds) -> Self {
        Self {
            period,
            source,
            lag,
            unlisted_after: None,
        }
    }

    #[must_use]
    pub fn unlisted_after(mut self, time: Option<Instant>) -> Self {
        self.unlisted_after = time;
        self
    }

    /// Returns the time up to which the proof holds, unless that is the time of the lookup.
    pub fn holds_until(&self) -> Option<Instant> {
        self.unlisted_after.or(self.listed_until())
    }

    /// Whether the proof lacks more than the few minutes that any index needs.
    pub fn is_behind(&self) -> bool {
        self.unlisted_after.is_some() || self.lag > USUAL_INDEX_DELAY
    }

    /// Returns the end of the period, if the provider shows new charges late.
    pub(super) fn listed_until(&self) -> Option<Instant> {
        (self.lag > Seconds(0)).then_some(self.period.to)
    }
}

/// How completely a provider lookup has searched for all charges of the payment's order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "state")]
pub enum OrderChargeSearchCoverage {
    Complete(AbsenceProof),
    /// The provider can neither search nor list charges, so only the payment attempts that our database records were
    /// looked up.
    KnownAttempts,
    Incomplete {
        /// A part of a sentence that says which charges were not searched, and what to do about that.
        why: String,
    },
}

impl OrderChargeSearchCoverage {
    /// Describes how far the order's charges were searched for, as a clause without a full stop.
    pub fn describe(&self) -> String {
        match self {
            Self::Complete(proof) => {
                let from = format_timestamp(proof.period.from);
                let to = format_timestamp(proof.holds_until().unwrap_or(proof.period.to));
                match proof.source {
                    AbsenceProofSource::Search => format!("searched by the order's id, up to {to}"),
                    AbsenceProofSource::List => {
                        format!("all charges from {from} to {to} were listed")
                    }
                }
            }
            Self::KnownAttempts => "the provider can neither search nor list them, so only the \
                                    attempts in our database were looked up"
                .to_owned(),
            Self::Incomplete { why } => why.clone(),
        }
    }
}

impl Evidence {
    /// Returns how completely this provider lookup searched for the order's charges. Returns `None` for lookups that
    /// earlier releases stored, and for those built from reports.
    pub fn order_charge_search_coverage(&self) -> Option<&OrderChargeSearchCoverage> {
        self.steps
            .iter()
            .find_map(|step| step.order_search.as_ref())
    }

    /// Whether a charge with one of our ids has moved money.
    pub fn has_charge_that_moved_money(&self) -> bool {
        let mut charges = self.charges().iter();
        charges.any(|hit| {
            hit.class.has_ever_moved_money() && !hit.is_matched_only_by_amount_and_time()
        })
    }

    /// A proof shows all money that moved, but not the checkouts that can still be paid. So it makes a lookup consistent
    /// only if that has found a charge with money.
    pub fn rule_out_other_charges(&mut self, proof: &AbsenceProof) {
        if self.has_charge_that_moved_money()
            && proof.listed_until().is_none()
            && let LookupOutcome::Found { others, .. } = &mut self.outcome
        {
            *others = AbsenceCertainty::Consistent;
        }
    }

    /// Replaces any earlier result. After an incomplete search, the lookup can have missed any charge.
    pub fn record_order_search(&mut self, search: OrderChargeSearchCoverage) {
        self.steps.retain(|step| step.order_search.is_none());
        match (&mut self.outcome, &search) {
            (LookupOutcome::Found { others, .. }, OrderChargeSearchCoverage::Incomplete { .. }) => {
                *others = AbsenceCertainty::MayHaveMissed;
            }
            (
                LookupOutcome::NotFound { absence, why },
                OrderChargeSearchCoverage::Incomplete { why: reason },
            ) => {
                *absence = AbsenceCertainty::MayHaveMissed;
                *why = format!("{why}; {reason}");
            }
            _ => {}
        }
        self.steps.push(LookupTraceEntry {
            asked: LookupSubject::described(ORDER_SEARCH_STEP_NAME),
            answered: search.describe(),
            order_search: Some(search),
            ..LookupTraceEntry::default()
        });
    }
}
