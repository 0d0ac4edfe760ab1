//! What the page of a purchase says: its state, its three amounts, its charges and its one next step.
//!
//! The console draws it and `unstuck show` prints it.

use payments::balance::State;
use payments::money::Totals;
use payments::recovery::RecoveryStep;

use super::charges::{ChargeRow, charge_rows};
use crate::case::SupportCase;
use crate::verdict::{
    Awaited, ChargeToRefund, ChargedOnceNote, Confidence, DoubleChargeVerdict, LooseEnd,
    OrderVerdict, SupportCaseVerdict,
};
use payments::cause::DoubleChargeCause;
use payments::next_step::{Advice, NextStep, Reason};

/// How much attention something on the page needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tone {
    Good,
    Plain,
    /// It holds no money.
    Faint,
    /// Somebody has acted.
    Info,
    Caution,
    Critical,
    Unknown,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PurchaseSummary {
    pub tone: Tone,
    /// The state, in the words of the Overview.
    pub state: &'static str,
    /// One sentence that says what the state means.
    pub meaning: String,
    /// Absent while the provider's charges are not known, because nothing that is not known is shown as 0.
    pub amounts: Option<Amounts>,
    /// Absent if the provider's charges are not known.
    pub charges: Option<Vec<ChargeRow>>,
    /// The cause, or else the reason why a person is needed.
    pub why: Option<String>,
    /// What the answer lacks, unless its confidence is high.
    pub doubt: Option<&'static str>,
}

/// The three amounts of the balance, summed over the orders of the case.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Amounts {
    pub due: Totals,
    pub booked: Totals,
    pub kept: Totals,
}

impl SupportCaseVerdict {
    /// Returns the charges that the page names for a refund.
    pub fn named_refunds(&self) -> Vec<&ChargeToRefund> {
        self.orders
            .iter()
            .flat_map(OrderVerdict::certain_refunds)
            .collect()
    }

    /// Returns the next step of the whole purchase. A refund that names no charge needs a person.
    pub fn purchase_step(&self) -> NextStep {
        if self.next == NextStep::Refund && self.named_refunds().is_empty() {
            return NextStep::Escalate;
        }
        self.next
    }

    /// Returns the advice on the page of a purchase, given that for the payment which was opened. The recovery table
    /// says more about that payment than the verdict does, unless a refund is due or the table has nothing to add.
    pub fn advice(&self, own: Option<Advice>) -> Advice {
        match own {
            Some(own) if !self.overrules(&own.reason) => own,
            Some(_) | None => Advice {
                step: self.purchase_step(),
                reason: Reason::Purchase,
            },
        }
    }

    fn overrules(&self, own: &Reason) -> bool {
        match own {
            Reason::RepeatedPurchase(_) => false,
            Reason::Purchase | Reason::Table(RecoveryStep::NothingToDo) => true,
            // A purchase that needs nothing needs no further lookup either.
            Reason::EarlierLookup(_) | Reason::Table(RecoveryStep::LookUpFirst { .. }) => {
                matches!(self.next, NextStep::Refund | NextStep::Nothing)
            }
            Reason::OpenRequest | Reason::Table(_) => self.next == NextStep::Refund,
        }
    }
}

impl PurchaseSummary {
    pub fn new(case: &SupportCase, verdict: &SupportCaseVerdict) -> Self {
        let (tone, state, meaning) = headline(verdict);
        let cause = (verdict.cause).filter(|cause| *cause != DoubleChargeCause::Unknown);
        let reason = if verdict.purchase_step() == NextStep::Escalate {
            verdict.because.first()
        } else {
            None
        };
        Self {
            tone,
            state,
            meaning,
            amounts: amounts(case, verdict),
            charges: charge_rows(case, verdict),
            why: (cause.map(|cause| format!("{}.", cause.description())))
                .or_else(|| reason.cloned()),
            doubt: match verdict.confidence {
                _ if verdict.verdict == DoubleChargeVerdict::NotKnown => None,
                Confidence::High => None,
                // The headline says what is open, and it casts no doubt on the charges.
                Confidence::Medium
                    if verdict.loose_end.is_some() || verdict.awaited().is_some() =>
                {
                    None
                }
                Confidence::Medium => {
                    Some("Whether and how often the customer has paid is not confirmed.")
                }
                Confidence::Low => Some("There is too little evidence to promise anything."),
            },
        }
    }
}

impl Amounts {
    /// Returns what is due, booked and kept. An amount of nothing is written as such.
    pub fn sums(&self) -> [String; 3] {
        let text = |totals: &Totals| {
            if totals.iter().all(|sum| sum.minor == 0) {
                "nothing".to_owned()
            } else {
                totals.to_string()
            }
        };
        [&self.due, &self.booked, &self.kept].map(text)
    }
}

fn amounts(case: &SupportCase, verdict: &SupportCaseVerdict) -> Option<Amounts> {
    let orders = || verdict.orders.iter();
    let is_known = case.charges.is_some()
        && case.payments.is_some()
        && verdict.verdict != DoubleChargeVerdict::NotKnown
        && !verdict.orders.is_empty();
    is_known.then(|| Amounts {
        due: orders()
            .flat_map(|order| order.balance.due.iter())
            .collect(),
        booked: orders()
            .flat_map(|order| order.balance.booked.iter())
            .collect(),
        kept: orders().flat_map(|order| order.taken.iter()).collect(),
    })
}

fn headline(verdict: &SupportCaseVerdict) -> (Tone, &'static str, String) {
    let state = verdict.orders.first().map(|order| order.balance.state);
    let problem = state.and_then(|state| Some((state, problem_meaning(state)?)));
    let (tone, label, meaning) = match (verdict.verdict, problem) {
        (DoubleChargeVerdict::ChargedTwice, _) => {
            let charges = verdict.charges.len().max(2);
            let meaning = if verdict.charges.is_empty() {
                "Our database has several paid payments for one purchase.".to_owned()
            } else if verdict.too_much.is_empty() {
                format!("The provider has {charges} charges for one purchase.")
            } else {
                format!("{charges} charges, {} too much.", verdict.too_much)
            };
            return (Tone::Critical, State::ChargedTwice.label(), meaning);
        }
        (DoubleChargeVerdict::NotKnown, _) => (
            Tone::Unknown,
            State::NotKnown.label(),
            "The available data is not enough to tell.",
        ),
        (DoubleChargeVerdict::LatentDouble, _) => (
            Tone::Caution,
            verdict.verdict.as_str(),
            "It was paid once, and another attempt has no final outcome yet.",
        ),
        (DoubleChargeVerdict::ChargedOnce, Some((state @ State::RefundedStillOpen, _))) => (
            Tone::Caution,
            state.label(),
            "Charged once. Another charge was refunded, and its payment is still open.",
        ),
        (_, Some((state @ State::RefundedStillOpen, _))) if keeps_money(verdict) => (
            Tone::Caution,
            state.label(),
            "One charge was refunded, and its payment is still open.",
        ),
        (DoubleChargeVerdict::ChargedOnce, Some((state, meaning))) => {
            return (
                Tone::Caution,
                state.label(),
                format!("Charged once. {meaning}"),
            );
        }
        (_, Some((State::NotRecorded, _))) | (DoubleChargeVerdict::PaidNotRecorded, None) => (
            Tone::Critical,
            State::NotRecorded.label(),
            NOT_RECORDED_MEANING,
        ),
        (_, Some((state, meaning))) => (Tone::Caution, state.label(), meaning),
        (DoubleChargeVerdict::InDoubt, None)
            if verdict.loose_end == Some(LooseEnd::OpenAfterDecline) && verdict.is_declined() =>
        {
            (
                Tone::Caution,
                "declined",
                "No attempt has succeeded, and the payment is still open.",
            )
        }
        (DoubleChargeVerdict::NotCharged, None) if verdict.is_declined() => (
            Tone::Good,
            "declined",
            "Every attempt failed, so nothing was charged.",
        ),
        (DoubleChargeVerdict::NotCharged, None)
            if verdict
                .orders
                .iter()
                .any(|order| !order.refunded.is_empty()) =>
        {
            (
                Tone::Good,
                "refunded",
                "All of the money went back to the customer.",
            )
        }
        (DoubleChargeVerdict::InDoubt, None) => (
            Tone::Unknown,
            verdict.verdict.as_str(),
            match verdict.awaited() {
                Some(Awaited::FinalDecline) => {
                    "It was declined, but the bank may still authorise it."
                }
                Some(Awaited::Customer) => "The customer has not completed the payment.",
                Some(Awaited::Capture) => "The amount is only held on the customer's card.",
                Some(Awaited::Money) => "The money is still on its way from the bank.",
                None => "The payment is open, and no charge is confirmed so far.",
            },
        ),
        (DoubleChargeVerdict::TwoOrders, None) if verdict.next == NextStep::Escalate => (
            Tone::Caution,
            "several purchases",
            "Each was paid once, but the customer may have wanted only one.",
        ),
        (DoubleChargeVerdict::TwoOrders, None) => (
            Tone::Good,
            "two purchases",
            "Each was paid once. Nothing was charged twice.",
        ),
        (DoubleChargeVerdict::NotCharged, None) => (
            Tone::Good,
            verdict.verdict.as_str(),
            "Nothing was charged, or all of it was refunded.",
        ),
        (DoubleChargeVerdict::ChargedOnce, None) if verdict.is_paid_in_parts() => (
            Tone::Good,
            verdict.verdict.as_str(),
            "It was paid in parts, and each part has one charge.",
        ),
        (DoubleChargeVerdict::ChargedOnce, None) => (
            Tone::Good,
            verdict.verdict.as_str(),
            verdict.note.map_or("One charge succeeded.", note_sentence),
        ),
    };
    (tone, label, meaning.to_owned())
}

fn keeps_money(verdict: &SupportCaseVerdict) -> bool {
    let mut taken = verdict.orders.iter().flat_map(|order| order.taken.iter());
    taken.any(|sum| sum.minor > 0)
}

const NOT_RECORDED_MEANING: &str = "Our database does not show the charge.";

/// Explains a state in which the rows and the charges differ.
fn problem_meaning(state: State) -> Option<&'static str> {
    Some(match state {
        State::Disputed => "The customer has disputed the charge.",
        State::NotCollected => "The payment is recorded, and the provider has no money for it.",
        State::OtherAmount => "The charge and the payment have different amounts.",
        State::RefundNotSent => "A refund is recorded, and the provider has not made it.",
        State::NotRecorded => NOT_RECORDED_MEANING,
        State::NoOrder => "The payment is recorded, and its order is not paid.",
        State::RefundedStillOpen => "All of the money went back to the customer.",
        State::RefundNotBooked => "Our database does not show the provider's refund.",
        State::HoldLeftBehind => "An amount is still reserved on the customer's card.",
        State::NotKnown
        | State::ChargedTwice
        | State::NotFinal
        | State::Stuck
        | State::Clear(_) => return None,
    })
}

fn note_sentence(note: ChargedOnceNote) -> &'static str {
    match note {
        ChargedOnceNote::Replayed => "A retry received the stored response and charged nothing.",
        ChargedOnceNote::HoldOnly => {
            "The other statement line is an authorisation hold that was never captured."
        }
        ChargedOnceNote::DeclinedBefore => "An earlier attempt was declined.",
        ChargedOnceNote::Refunded => "Money has gone back to the customer, or is on its way.",
        ChargedOnceNote::EventAppliedTwice => {
            "Our database applied one provider event more than once. The customer paid once."
        }
    }
}
