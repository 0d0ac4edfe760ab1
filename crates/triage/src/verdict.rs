//! Answers whether a customer was charged twice, and why. The balance judges each purchase of the case, and this module
//! words the result and finds its cause.

use payments::record::{Choice, OrderStatusCategory};
use serde::{Deserialize, Serialize};

use super::case::SupportCase;
use payments::balance::State;
use payments::cause::DoubleChargeCause;
use payments::ids::{OrderId, ProviderRef};
use payments::money::Totals;
use payments::next_step::NextStep;
use payments::payment::PaymentStatus;

mod by_rows_alone;
mod cause;
mod combine;
mod conclude;
mod forming;
mod leak;
mod missing;
mod not_queried;
mod remarks;
mod to_refund;

pub use forming::report_evidence::evidence_from_reports_or_events;
pub(crate) use forming::{Homes, exported_charges};
pub use not_queried::describe_incomplete_evidence;
pub use to_refund::ChargeToRefund;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DoubleChargeVerdict {
    /// One charge was captured and is not refunded.
    ChargedOnce,
    /// Two or more charges for one purchase were captured and are not refunded.
    ChargedTwice,
    NotCharged,
    /// A payment is still open, and no other payment has moved money.
    InDoubt,
    /// An order has one successful payment and one with unknown outcome, which would be a double
    /// charge if it succeeded.
    LatentDouble,
    /// The provider charged once, and our database does not record it.
    PaidNotRecorded,
    /// The charges are for two separate purchases, so the customer was not charged twice.
    TwoOrders,
    /// No verdict is possible, because evidence sources are missing or contradict each other.
    NotKnown,
}

/// A remark that is added to the verdict when a customer was charged only once, such as that a retry got the stored
/// response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ChargedOnceNote {
    /// A retry got the stored response.
    Replayed,
    /// The second line on the customer's bank statement is an authorisation hold that was never captured.
    HoldOnly,
    DeclinedBefore,
    /// A second charge was captured, but it has been refunded.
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
    /// No evidence contradicts the verdict, but an evidence source that would prove it is missing.
    Medium,
    /// The evidence is too weak for a reliable verdict, so the support case is escalated.
    Low,
}

/// Something that a person still has to settle, although every charge is known with high confidence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LooseEnd {
    /// The customer has paid several orders of one amount, and may have wanted only one.
    RepeatedOrder,
    /// The provider has refunded a charge in full, and our database does not show that.
    UnbookedRefund,
    /// The provider has declined every attempt so far, and the payment is still open.
    OpenAfterDecline,
}

/// What a purchase waits for, according to the provider. Of several, the last one here counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Awaited {
    /// An attempt was declined, and the bank has some days in which it may overturn that.
    FinalDecline,
    /// The customer has yet to complete a checkout or to make a transfer.
    Customer,
    /// The amount is held on the customer's card.
    Capture,
    /// The money is on its way, as with a direct debit.
    Money,
}

/// The verdict on one support case: whether the customer was charged twice, why, and what to do next.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SupportCaseVerdict {
    pub verdict: DoubleChargeVerdict,
    /// The cause of the double charge. If a request got the response of another scope (tenant), that is reported here
    /// whatever the verdict is.
    pub cause: Option<DoubleChargeCause>,
    /// An additional note on the verdict, if the customer was charged only once.
    pub note: Option<ChargedOnceNote>,
    /// The charges that were captured and are not refunded, sorted.
    pub charges: Vec<ProviderRef>,
    #[serde(with = "crate::next")]
    pub next: NextStep,
    /// The strength of the evidence.
    pub confidence: Confidence,
    /// One sentence that describes the sequence of events, with times.
    pub story: Option<String>,
    /// The sentences that justify the verdict by naming the rows that prove it.
    pub because: Vec<String>,
    /// The evidence sources that are missing, and what each of them would show.
    pub missing: Vec<String>,
    /// The overcharged amount per currency. Empty unless the customer was charged twice.
    pub too_much: Totals,
    /// The verdict on each order that the support case asks about, most urgent first.
    #[serde(default)]
    pub orders: Vec<OrderVerdict>,
    /// The loose end, if it alone explains the next step and the confidence. Only the headline and the reply use it.
    #[serde(skip)]
    pub loose_end: Option<LooseEnd>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderVerdict {
    /// The id of the order that this verdict is about. It is `None` for a charge or payment that names no order.
    pub order: Option<OrderId>,
    /// The order number that customers quote, where the mapping has `orders.code`.
    #[serde(default)]
    pub order_code: Option<OrderId>,
    pub verdict: DoubleChargeVerdict,
    /// The ids of the order's charges that were captured and have not been refunded.
    pub charges: Vec<ProviderRef>,
    /// The net amount, per currency, of the order's charges that were captured and are not refunded.
    pub taken: Totals,
    /// The amount of the order's charges that the provider lists as refunded in full. Only the reply uses it.
    #[serde(skip)]
    pub refunded: Totals,
    #[serde(with = "crate::next")]
    pub next: NextStep,
    /// The charges to refund. Empty unless a refund is the next step and the charges are known.
    #[serde(default)]
    #[serde(rename = "give_back")]
    pub to_refund: Vec<ChargeToRefund>,
    /// How strongly the evidence supports the verdict on this order.
    pub confidence: Confidence,
    #[serde(skip)]
    pub balance: OrderBalance,
}

/// The parts of an order's balance that only its page and the refund list show.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OrderBalance {
    pub state: State,
    pub due: Totals,
    pub booked: Totals,
    /// Whether the provider lists attempts for the order, and has declined each of them.
    pub is_declined: bool,
    /// What the order waits for, if nothing else about it is open or in doubt.
    pub awaited: Option<Awaited>,
    /// What the order's own row says, if it was read.
    pub standing: Option<OrderStatusCategory>,
    /// The charge that pays an order which was charged twice.
    pub keep: Option<ProviderRef>,
    /// The status of the payment that the balance has found for each charge.
    pub payment_statuses: Vec<(ProviderRef, PaymentStatus)>,
    /// What has to be stored before a refund of the order is passed on.
    pub choices: Vec<Choice>,
}

impl OrderVerdict {
    /// Returns the order number that customers quote, or else the order id.
    pub fn order_number(&self) -> Option<&OrderId> {
        self.order_code.as_ref().or(self.order.as_ref())
    }

    /// Returns the charges that may be refunded without a person's check. Only these go on a sheet or are marked on a page.
    pub(crate) fn certain_refunds(&self) -> &[ChargeToRefund] {
        let is_certain = self.verdict == DoubleChargeVerdict::ChargedTwice
            && self.confidence == Confidence::High
            && self.next == NextStep::Refund;
        if is_certain { &self.to_refund } else { &[] }
    }
}

impl SupportCaseVerdict {
    /// Whether one purchase has several charges, none of which is one too many.
    pub fn is_paid_in_parts(&self) -> bool {
        self.verdict == DoubleChargeVerdict::ChargedOnce
            && self.orders.len() <= 1
            && self.charges.len() > 1
    }

    /// Returns the orders that the verdict is about. A customer's other orders may have another one.
    pub(crate) fn meant_orders(&self) -> impl Iterator<Item = &OrderVerdict> {
        let is_shared = self
            .orders
            .iter()
            .any(|order| order.verdict == self.verdict);
        let orders = self.orders.iter();
        orders.filter(move |order| !is_shared || order.verdict == self.verdict)
    }

    /// Lists the orders that the verdict is about, by the numbers that customers quote. Returns `None` if no row names
    /// an order.
    pub fn format_order_numbers(&self) -> Option<String> {
        const MAX_LISTED_ORDERS: usize = 5;
        let labels = self.meant_orders().filter_map(OrderVerdict::order_number);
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

    /// Returns what the one order that is meant waits for, if that is all there is to say about it.
    pub fn awaited(&self) -> Option<Awaited> {
        let mut orders = self.meant_orders();
        let (Some(order), None) = (orders.next(), orders.next()) else {
            return None;
        };
        if self.confidence == Confidence::Low || self.next == NextStep::LookUp {
            return None;
        }
        let awaited = order.balance.awaited?;
        // Beside a refund, it would be unclear which payment is meant.
        (order.refunded.is_empty() || awaited == Awaited::FinalDecline).then_some(awaited)
    }

    /// Whether the provider has declined every attempt of every order.
    pub fn is_declined(&self) -> bool {
        !self.orders.is_empty() && self.orders.iter().all(|order| order.balance.is_declined)
    }

    /// Returns the charges to keep of the orders for which a refund is named.
    pub fn choices(&self) -> impl Iterator<Item = &Choice> {
        let owing = self
            .orders
            .iter()
            .filter(|order| !order.to_refund.is_empty());
        owing.flat_map(|order| &order.balance.choices)
    }

    /// Returns the charges to refund for all orders.
    pub fn charges_to_refund(&self) -> impl Iterator<Item = &ChargeToRefund> {
        self.orders.iter().flat_map(|order| &order.to_refund)
    }
}

impl DoubleChargeVerdict {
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
pub fn decide_support_case_verdict(case: &SupportCase) -> SupportCaseVerdict {
    let case_facts = forming::CasePurchases::read(case);
    let mut triage = combine::combine_purchase_verdicts(&case_facts);
    triage.missing = missing::describe_missing_sources(case);
    triage
        .missing
        .extend(not_queried::describe_incomplete_evidence(case));
    if let Some(leak) = leak::describe_cross_tenant_response_leak(case) {
        triage.cause = Some(DoubleChargeCause::GlobalKey);
        triage.story = Some(match triage.story.take() {
            Some(story) => format!("{leak} {story}"),
            None => leak,
        });
        // One tenant saw another tenant's data, which always needs escalation.
        triage.next = NextStep::Escalate;
        triage.loose_end = None;
    }
    let is_unaskable = triage.next == NextStep::LookUp && by_rows_alone::has_nothing_to_ask(case);
    if triage.confidence == Confidence::Low || is_unaskable {
        triage.next = NextStep::Escalate;
    }
    triage
}
