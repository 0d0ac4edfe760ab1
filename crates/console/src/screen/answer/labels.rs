//! The texts of the answer page, written for support staff who need not know how payments work.

use crate::ui::Role;
use triage::verdict::{Confidence, Next, Note, Triage, Verdict};

/// Returns the verdict's headline and its explanation.
pub fn verdict(triage: &Triage) -> (Role, String, &'static str) {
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

/// Whether the first screen has to say why, because the answer is to escalate and no cause explains it.
pub fn needs_reason(triage: &Triage) -> bool {
    triage.next == Next::Escalate && triage.cause.is_none()
}

/// Returns the sentence for an additional note.
pub fn note(note: Note) -> &'static str {
    match note {
        Note::Replayed => "A retry received the stored response and charged nothing.",
        Note::HoldOnly => {
            "The other statement line is an authorisation hold that was never \
             captured, so it was not charged."
        }
        Note::DeclinedBefore => "An earlier attempt was declined.",
        Note::Refunded => "Another charge was made and then refunded.",
        Note::EventAppliedTwice => {
            "Our database applied one provider event more than once. The customer paid once."
        }
    }
}

/// Returns the confidence level and its explanation.
pub fn confidence(confidence: Confidence) -> (Role, &'static str, &'static str) {
    match confidence {
        Confidence::High => (
            Role::Good,
            "HIGH",
            "our database and the provider were both read, and nothing is in doubt.",
        ),
        Confidence::Medium => (
            Role::Caution,
            "MEDIUM",
            "nothing contradicts this verdict, but the evidence to confirm it is missing.",
        ),
        Confidence::Low => (
            Role::Unknown,
            "LOW",
            "there is not enough evidence. Do not promise the customer anything.",
        ),
    }
}

/// Returns the next step in pieces. The pieces at odd indexes are keys.
pub fn next(next: Next) -> &'static [&'static str] {
    match next {
        Next::TellCustomer => &[
            "Reply to the customer. Press ",
            "y",
            " to copy the text below.",
        ],
        Next::RefundOne => &[
            "Someone authorised must refund one charge. Press ",
            "a, then h,",
            " to escalate to payments on-call, and ",
            "y",
            " to copy the text below.",
        ],
        Next::Lookup => &[
            "Press ",
            "l",
            " to ask the provider and update this page. It charges nothing. If there is no \
             response, press ",
            "a, then h,",
            " to escalate to payments on-call.",
        ],
        Next::Resume => &[
            "The payment must be finished. Press ",
            "a, then h,",
            " to escalate to payments on-call, who resume it with ",
            "a, then r",
            ". Meanwhile, press ",
            "y",
            " to copy the text below.",
        ],
        Next::Wait => &[
            "Check again later by pressing ",
            "R",
            ". Meanwhile, press ",
            "y",
            " to copy the text below.",
        ],
        Next::Escalate => &[
            "Press ",
            "a, then h,",
            " to escalate to payments on-call. Meanwhile, press ",
            "y",
            " to copy the text below.",
        ],
    }
}
