//! The texts of the answer page, written for support staff who need not know how payments work.

use crate::ui::StyleRole;
use crate::world::WriteMode;
use triage::verdict::{
    ChargedOnceNote, Confidence, DoubleChargeCause, DoubleChargeVerdict, SupportCaseVerdict,
    SupportNextStep,
};

/// Returns the verdict's headline and its explanation.
pub fn verdict_headline(triage: &SupportCaseVerdict) -> (StyleRole, String, &'static str) {
    let (role, message, means) = match triage.verdict {
        DoubleChargeVerdict::ChargedOnce => (
            StyleRole::Good,
            "Charged ONCE.",
            "One charge succeeded, and no refund is shown.",
        ),
        DoubleChargeVerdict::ChargedTwice => {
            let message = match triage.charges.len() {
                0..=2 => "Charged TWICE.".to_owned(),
                times => format!("Charged {times} TIMES."),
            };
            return (
                StyleRole::Critical,
                message,
                "More than one charge succeeded for one purchase.",
            );
        }
        DoubleChargeVerdict::NotCharged => (
            StyleRole::Good,
            "NOT CHARGED.",
            "Nothing was charged, or all of it was refunded.",
        ),
        DoubleChargeVerdict::InDoubt => (
            StyleRole::Unknown,
            "IN DOUBT.",
            "A payment is still open, and no charge is confirmed so far.",
        ),
        DoubleChargeVerdict::LatentDouble => (
            StyleRole::Caution,
            "Charged ONCE for sure; a second charge is NOT KNOWN.",
            "Another payment of the same order has no final outcome yet.",
        ),
        DoubleChargeVerdict::PaidNotRecorded => (
            StyleRole::Caution,
            "PAID, but not recorded in our database.",
            "The provider charged once.",
        ),
        DoubleChargeVerdict::TwoOrders => (
            StyleRole::Good,
            "TWO PURCHASES.",
            "Two orders were each paid once. Nothing was charged twice.",
        ),
        DoubleChargeVerdict::NotKnown => (
            StyleRole::Unknown,
            "NOT KNOWN.",
            "The available data is not enough to tell.",
        ),
    };
    (role, message.to_owned(), means)
}

/// Whether the top of the page has to give the reason for the verdict, because the next step is to escalate and no
/// known cause explains why.
pub fn must_show_escalation_reason(triage: &SupportCaseVerdict) -> bool {
    triage.next == SupportNextStep::Escalate
        && triage
            .cause
            .is_none_or(|cause| cause == DoubleChargeCause::Unknown)
}

/// Returns the sentence that adds a detail to the verdict that the customer was charged once.
pub fn charged_once_detail_sentence(note: ChargedOnceNote) -> &'static str {
    match note {
        ChargedOnceNote::Replayed => "A retry received the stored response and charged nothing.",
        ChargedOnceNote::HoldOnly => {
            "The other statement line is an authorisation hold that was never \
             captured, so it was not charged."
        }
        ChargedOnceNote::DeclinedBefore => "An earlier attempt was declined.",
        ChargedOnceNote::Refunded => "Another charge was made and then refunded.",
        ChargedOnceNote::EventAppliedTwice => {
            "Our database applied one provider event more than once. The customer paid once."
        }
    }
}

/// Returns the confidence level and its explanation.
pub fn describe_confidence(confidence: Confidence) -> (StyleRole, &'static str, &'static str) {
    match confidence {
        Confidence::High => (
            StyleRole::Good,
            "HIGH",
            "our database and the provider were both read in full.",
        ),
        Confidence::Medium => (
            StyleRole::Caution,
            "MEDIUM",
            "nothing contradicts this, but it is not confirmed.",
        ),
        Confidence::Low => (
            StyleRole::Unknown,
            "LOW",
            "there is too little evidence. Promise the customer nothing.",
        ),
    }
}

/// The instruction to ask the customer for the order number, which is shown after an uncertain search match. Pieces of
/// text alternate with key names, as in the result of [`next`].
pub const ASK_FOR_ORDER_NUMBER_HINT: &[&str] = &[
    "Ask the customer for the order number. Then press ",
    "/",
    " and search for it.",
];

/// Returns the instruction for support staff as pieces that alternate between plain text and key names, with the key
/// names at the odd indexes. Everybody may use those keys, except the one that resumes a payment.
pub fn next(next: SupportNextStep, resuming: WriteMode) -> &'static [&'static str] {
    match (next, resuming) {
        (SupportNextStep::TellCustomer, _) => &["Press ", "y", " to copy the reply, and send it."],
        (SupportNextStep::RefundOne, _) => &[
            "Escalate, so that one charge is refunded: press ",
            "Y",
            " and send that text to payments on-call. Then press ",
            "y",
            " and send the reply.",
        ],
        (SupportNextStep::Lookup, _) => &[
            "Press ",
            "l",
            " to ask the provider again. If there is no response, escalate: press ",
            "Y",
            " and send that text to payments on-call.",
        ],
        (SupportNextStep::Resume, WriteMode::On) => &[
            "Press ",
            "a, then r,",
            " to resume the payment, and ",
            "y",
            " to copy the reply.",
        ],
        (SupportNextStep::Resume, WriteMode::Off) => &[
            "Escalate, so that the payment is resumed: press ",
            "Y",
            " and send that text to payments on-call. Then press ",
            "y",
            " and send the reply.",
        ],
        (SupportNextStep::Wait, _) => &[
            "Press ",
            "y",
            " to copy the reply. Later, press ",
            "l",
            " to ask the provider again.",
        ],
        (SupportNextStep::Escalate, _) => &[
            "Escalate: press ",
            "Y",
            " and send that text to payments on-call. Then press ",
            "y",
            " and send the reply.",
        ],
    }
}
