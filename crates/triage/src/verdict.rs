//! Decides whether a customer was charged twice, and why. The verdict is a pure function of the
//! evidence.

use serde::{Deserialize, Serialize};

use super::case::Case;
use payments::ids::{OrderId, ProviderRef};
use payments::money::Totals;

mod asked;
mod calibration;
mod case_facts;
mod cause;
mod caveats;
mod charge_state;
mod combine;
mod conclude;
mod contradictions;
mod events;
mod findings;
mod labels;
mod leak;
mod merge_rows;
mod missing;
mod names;
mod nearby;
mod next;
mod not_queried;
mod note;
mod order;
mod other_method;
mod place;
mod proof;
mod report;
mod report_evidence;
mod same_purchase;
mod to_refund;
mod unattributed;

pub use crate::next::Next;
pub use cause::Cause;
pub(crate) use place::contains_known_idempotency_key;
pub use report_evidence::evidence_from_reports_or_events;
pub use to_refund::ChargeToRefund;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// One charge was captured and is not refunded.
    ChargedOnce,
    /// Two or more charges for one purchase were captured and are not refunded.
    ChargedTwice,
    NotCharged,
    /// An open payment exists and nothing else moved money.
    InDoubt,
    /// An order has one successful payment and one with unknown outcome, which would be a double
    /// charge if it succeeded.
    LatentDouble,
    /// The provider charged once, and our database does not record it.
    PaidNotRecorded,
    /// Two purchases, not one charged twice.
    TwoOrders,
    /// Sources are missing or contradict each other.
    NotKnown,
}

/// An additional fact about a customer who was charged once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ChargedOnceNote {
    /// A retry got the stored response.
    Replayed,
    /// The other line on the statement is a hold that was never captured.
    HoldOnly,
    DeclinedBefore,
    /// Another charge was captured and refunded.
    Refunded,
    /// One provider event was applied more than once.
    EventAppliedTwice,
}

/// The strength of the evidence for a verdict.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Confidence {
    /// Our database and the provider agree on every charge.
    High,
    /// Nothing contradicts it, and a source that would prove it is missing.
    Medium,
    /// The evidence is too weak for an answer, so the case is escalated.
    Low,
}

/// The answer to one support question.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SupportCaseVerdict {
    pub verdict: Verdict,
    /// The cause of a double charge. A leak across scopes is reported whatever the verdict.
    pub cause: Option<Cause>,
    /// An additional fact, if the customer was charged once.
    pub note: Option<ChargedOnceNote>,
    /// The charges that were captured and are not refunded, sorted.
    pub charges: Vec<ProviderRef>,
    pub next: Next,
    /// The strength of the evidence.
    pub confidence: Confidence,
    /// One sentence that describes the sequence of events, with times.
    pub story: Option<String>,
    /// Sentences that name the rows which prove it.
    pub because: Vec<String>,
    /// The missing sources, and what each would show.
    pub missing: Vec<String>,
    /// The overcharged amount per currency. Empty unless the customer was charged twice.
    pub too_much: Totals,
    /// The verdict on each order that the question is about, most urgent first.
    #[serde(default)]
    pub orders: Vec<OrderVerdict>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderVerdict {
    /// The order. Absent for a charge or payment that names none.
    pub order: Option<OrderId>,
    /// The order number that customers quote, where the mapping has `orders.code`.
    #[serde(default)]
    pub order_code: Option<OrderId>,
    pub verdict: Verdict,
    /// Its charges that were captured and are not refunded.
    pub charges: Vec<ProviderRef>,
    /// Their net amount per currency.
    pub taken: Totals,
    pub next: Next,
    /// The charges to refund. Empty unless a refund is the next step and the charges are known.
    #[serde(default)]
    #[serde(rename = "give_back")]
    pub to_refund: Vec<ChargeToRefund>,
    /// The strength of the evidence.
    pub confidence: Confidence,
}

impl OrderVerdict {
    /// Returns the order number that customers quote, or else the order id.
    pub fn order_number(&self) -> Option<&OrderId> {
        self.order_code.as_ref().or(self.order.as_ref())
    }
}

impl SupportCaseVerdict {
    /// Lists the orders that the verdict is about, by the numbers that customers quote. Returns `None` if no row names
    /// an order.
    pub fn format_order_numbers(&self) -> Option<String> {
        const MAX_LISTED_ORDERS: usize = 5;
        let is_meant = |one: &&OrderVerdict| {
            one.verdict == self.verdict || self.orders.iter().all(|any| any.verdict != self.verdict)
        };
        let labels = self
            .orders
            .iter()
            .filter(is_meant)
            .filter_map(OrderVerdict::order_number);
        let labels: Vec<&str> = labels.map(OrderId::as_str).collect();
        let named = labels
            .get(..MAX_LISTED_ORDERS)
            .unwrap_or(&labels)
            .join(", ");
        match labels.len() {
            0 => None,
            1..=MAX_LISTED_ORDERS => Some(named),
            count => Some(format!(
                "{named} and {} more",
                count.saturating_sub(MAX_LISTED_ORDERS)
            )),
        }
    }

    /// Returns the charges to refund for all orders.
    pub fn charges_to_refund(&self) -> impl Iterator<Item = &ChargeToRefund> {
        self.orders.iter().flat_map(|order| &order.to_refund)
    }
}

impl Verdict {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::ChargedOnce => "charged once",
            Self::ChargedTwice => "charged twice",
            Self::NotCharged => "not charged",
            Self::InDoubt => "in doubt",
            Self::LatentDouble => "may become a double charge",
            Self::PaidNotRecorded => "paid, but not recorded",
            Self::TwoOrders => "two purchases, each charged once",
            Self::NotKnown => "not known",
        }
    }
}

impl ChargedOnceNote {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Replayed => "a retry got the stored response",
            Self::HoldOnly => "the other statement line is an uncaptured authorisation hold",
            Self::DeclinedBefore => "an earlier attempt was declined",
            Self::Refunded => "an amount was refunded or charged back, or a refund is in progress",
            Self::EventAppliedTwice => "a provider event was applied more than once",
        }
    }
}

impl Confidence {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::High => "high",
            Self::Medium => "medium",
            Self::Low => "low",
        }
    }
}

/// Returns the verdict on a support case, such as charged once or charged twice. It claims nothing that the evidence
/// does not support.
pub fn decide_support_case_verdict(case: &Case) -> SupportCaseVerdict {
    let case_facts = case_facts::group_into_purchases(case);
    let mut triage = combine::combine_purchase_verdicts(&case_facts);
    triage.missing = missing::describe_missing_sources(case);
    triage
        .missing
        .extend(not_queried::describe_incomplete_evidence(case));
    if let Some(leak) = leak::find_cross_scope_leak(&case_facts) {
        triage.cause = Some(Cause::GlobalKey);
        triage.story = Some(match triage.story.take() {
            Some(story) => format!("{leak} {story}"),
            None => leak,
        });
        // One tenant saw another tenant's data, which always needs escalation.
        triage.next = Next::Escalate;
    }
    if triage.confidence == Confidence::Low {
        triage.next = Next::Escalate;
    }
    triage
}
