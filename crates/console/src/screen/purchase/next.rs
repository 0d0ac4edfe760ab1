//! Words the one next step of a purchase for the person who reads its page.

use super::PurchasePage;
use crate::data::ConsoleData;
use crate::data::team::ConsoleUserRole;
use crate::screen::record::advice_lines;
use crate::ui::{Line, StyleRole};
use payments::ids::RecordId;
use payments::next_step::{NextStep, Reason};
use payments::recovery::RecoveryStep;
use payments::time::Now;
use triage::verdict::{ChargeToRefund, SupportCaseVerdict};

/// Returns the lines of the next step. Support can only reply and escalate, so it gets its own words.
pub(super) fn next_step_lines(
    data: &ConsoleData,
    page: &PurchasePage,
    (id, verdict): (&RecordId, &SupportCaseVerdict),
    now: Now,
) -> Vec<Line> {
    if page.is_customer_in_doubt() {
        return vec![line(&[
            "check that the order above is this customer's, and ask them if you cannot tell. Then ",
            "C",
            " confirms it and gives the reply.",
        ])];
    }
    if data.setup.team.seat == ConsoleUserRole::Support {
        return vec![line(for_support(verdict.purchase_step()))];
    }
    let advice = verdict.advice(data.advice(id, now));
    match advice.reason {
        Reason::Purchase if advice.step == NextStep::Refund => {
            vec![refund(&verdict.named_refunds())]
        }
        Reason::Purchase if advice.step == NextStep::Escalate && data.is_escalated(id) => {
            vec![line(&["nothing here, because it is escalated."])]
        }
        Reason::Purchase => vec![line(for_on_call(advice.step))],
        // The page's own lookup is not stored, and a proof that there is no charge needs stored ones.
        Reason::EarlierLookup(_) | Reason::Table(RecoveryStep::LookUpFirst { .. })
            if page.look_up.result().is_some()
                && !advice.step.fits_bulk_plan()
                && advice.step != NextStep::State =>
        {
            vec![line(&[
                "ask the provider again (press ",
                "l",
                "), so that its answer is stored.",
            ])]
        }
        Reason::Table(_)
        | Reason::OpenRequest
        | Reason::EarlierLookup(_)
        | Reason::RepeatedPurchase(_) => advice_lines(data, id, advice, now),
    }
}

/// Builds the line from pieces that alternate between text and the name of a key.
fn line(pieces: &[&str]) -> Line {
    let roles = [StyleRole::Normal, StyleRole::Key].into_iter().cycle();
    pieces.iter().zip(roles).fold(
        Line::new(StyleRole::Heading, "   Next  "),
        |line, (piece, role)| line.append_styled(role, *piece),
    )
}

fn refund(charges: &[&ChargeToRefund]) -> Line {
    let named: Vec<String> = (charges.iter())
        .map(|one| format!("{} ({})", one.charge, one.money))
        .collect();
    let what = format!("refund {} at the provider. ", named.join(" and "));
    line(&[&what, "E", " opens the refund list."])
}

fn for_on_call(next: NextStep) -> &'static [&'static str] {
    match next {
        NextStep::Nothing => &["send the reply. ", "y", " copies it."],
        NextStep::LookUp => &["ask the provider again (press ", "l", ")."],
        NextStep::Resume(_) | NextStep::Correct(_) => {
            &["resume the order's open payment (press ", "F", ")."]
        }
        NextStep::Wait => &["wait, and then ask the provider again (press ", "l", ")."],
        NextStep::State => &[
            "find it in the provider's portal, and state its charge (press ",
            "a",
            ", then ",
            "s",
            ").",
        ],
        NextStep::Refund | NextStep::Escalate => {
            &["escalate it (press ", "a", ", then ", "h", ")."]
        }
    }
}

fn for_support(next: NextStep) -> &'static [&'static str] {
    match next {
        NextStep::Nothing => &["send the reply. ", "y", " copies it."],
        NextStep::Wait => &[
            "send the reply (",
            "y",
            " copies it). Later, ",
            "l",
            " asks the provider again.",
        ],
        NextStep::LookUp => &["ask the provider again (press ", "l", ")."],
        NextStep::Refund => &[
            "ask payments on-call for the refund (",
            "Y",
            " copies the message), and send the reply. Write again when they have answered.",
        ],
        NextStep::Resume(_) | NextStep::Correct(_) => &[
            "ask payments on-call to finish the payment (",
            "Y",
            " copies the message), and send the reply.",
        ],
        NextStep::State | NextStep::Escalate => &[
            "escalate it to payments on-call (",
            "Y",
            " copies the message), and send the reply. Write again when they have answered.",
        ],
    }
}
