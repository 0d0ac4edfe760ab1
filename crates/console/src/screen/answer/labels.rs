//! The texts of the answer page, written for support staff who need not know how payments work.

use crate::ui::Role;
use crate::world::WriteMode;
use triage::verdict::{Cause, ChargedOnceNote, Confidence, Next, SupportCaseVerdict, Verdict};

/// Returns the verdict's headline and its explanation.
pub fn verdict_headline(triage: &SupportCaseVerdict) -> (Role, String, &'static str) {
    let (role, message, means) = match triage.verdict {
        Verdict::ChargedOnce => (
            Role::Good,
            "Charged ONCE.",
            "One charge succeeded, and no refund is shown.",
        ),
        Verdict::ChargedTwice => {
            let message = match triage.charges.len() {
                0..=2 => "Charged TWICE.".to_owned(),
                times => format!("Charged {times} TIMES."),
            };
            return (
                Role::Critical,
                message,
                "More than one charge succeeded for one purchase.",
            );
        }
        Verdict::NotCharged => (
            Role::Good,
            "NOT CHARGED.",
            "Nothing was charged, or all of it was refunded.",
        ),
        Verdict::InDoubt => (
            Role::Unknown,
            "IN DOUBT.",
            "A payment is still open, and no charge is confirmed so far.",
        ),
        Verdict::LatentDouble => (
            Role::Caution,
            "Charged ONCE for sure; a second charge is NOT KNOWN.",
            "Another payment of the same order has no final outcome yet.",
        ),
        Verdict::PaidNotRecorded => (
            Role::Caution,
            "PAID, but not recorded in our database.",
            "The provider charged once.",
        ),
        Verdict::TwoOrders => (
            Role::Good,
            "TWO PURCHASES.",
            "Two orders were each paid once. Nothing was charged twice.",
        ),
        Verdict::NotKnown => (
            Role::Unknown,
            "NOT KNOWN.",
            "The available data is not enough to tell.",
        ),
    };
    (role, message.to_owned(), means)
}

/// Whether the top of the page has to give the reason for the verdict, because the next step is to escalate and no
/// known cause explains why.
pub fn needs_escalation_reason(triage: &SupportCaseVerdict) -> bool {
    triage.next == Next::Escalate && triage.cause.is_none_or(|cause| cause == Cause::Unknown)
}

/// Returns the sentence that adds a detail to the verdict that the customer was charged once.
pub fn charged_once_note_text(note: ChargedOnceNote) -> &'static str {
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
pub fn describe_confidence(confidence: Confidence) -> (Role, &'static str, &'static str) {
    match confidence {
        Confidence::High => (
            Role::Good,
            "HIGH",
            "our database and the provider were both read in full.",
        ),
        Confidence::Medium => (
            Role::Caution,
            "MEDIUM",
            "nothing contradicts this, but it is not confirmed.",
        ),
        Confidence::Low => (
            Role::Unknown,
            "LOW",
            "there is too little evidence. Promise the customer nothing.",
        ),
    }
}

/// The instruction that is shown after an uncertain search match, split into text and key names like the result of
/// [`next`].
pub const ASK_FOR_ORDER_NUMBER_HINT: &[&str] = &[
    "Ask the customer for the order number. Then press ",
    "/",
    " and search for it.",
];

/// Returns the next step for support staff as alternating pieces of text and key names. The keys are at the odd
/// indexes, and everybody may use them except the key that resumes a payment.
pub fn next(next: Next, resuming: WriteMode) -> &'static [&'static str] {
    match (next, resuming) {
        (Next::TellCustomer, _) => &["Press ", "y", " to copy the reply, and send it."],
        (Next::RefundOne, _) => &[
            "Escalate, so that one charge is refunded: press ",
            "Y",
            " and send that text to payments on-call. Then press ",
            "y",
            " and send the reply.",
        ],
        (Next::Lookup, _) => &[
            "Press ",
            "l",
            " to ask the provider again. If there is no response, escalate: press ",
            "Y",
            " and send that text to payments on-call.",
        ],
        (Next::Resume, WriteMode::On) => &[
            "Press ",
            "a, then r,",
            " to resume the payment, and ",
            "y",
            " to copy the reply.",
        ],
        (Next::Resume, WriteMode::Off) => &[
            "Escalate, so that the payment is resumed: press ",
            "Y",
            " and send that text to payments on-call. Then press ",
            "y",
            " and send the reply.",
        ],
        (Next::Wait, _) => &[
            "Press ",
            "y",
            " to copy the reply. Later, press ",
            "l",
            " to ask the provider again.",
        ],
        (Next::Escalate, _) => &[
            "Escalate: press ",
            "Y",
            " and send that text to payments on-call. Then press ",
            "y",
            " and send the reply.",
        ],
    }
}
