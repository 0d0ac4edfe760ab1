//! Words the one next step of a purchase for the person who reads its page.

use super::PurchasePage;
use crate::data::ConsoleData;
use crate::data::team::ConsoleUserRole;
use crate::screen::record::next_recovery_step_lines;
use crate::ui::{Line, StyleRole};
use payments::ids::RecordId;
use payments::recovery::RecoveryStep;
use payments::time::Now;
use triage::verdict::{ChargeToRefund, SupportCaseVerdict, SupportNextStep};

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
    if !data.is_escalated_or_awaiting_action(id)
        && let Some(record) = data.newest_known_record(id)
        && let Some(repeat) = data.state_and_step(record).and_then(|known| known.repeat)
    {
        let advice = "escalate it (press a, then h), so that somebody asks the customer.";
        return vec![line(&[advice]), Line::plain(format!("         {repeat}"))];
    }
    if let Some(own) = data.next_recovery_step(id, now)
        && verdict.is_better_explained_by(&own)
    {
        // The page's own lookup is not stored, and a proof that there is no charge needs stored ones.
        if matches!(own, RecoveryStep::LookUpFirst { .. })
            && page.look_up.result().is_some()
            && data
                .newest_known_record(id)
                .is_none_or(|record| !data.is_bulk_resumable(record))
            && !data.is_left_to_service(id)
        {
            return vec![line(&[
                "ask the provider again (press ",
                "l",
                "), so that its answer is stored.",
            ])];
        }
        return next_recovery_step_lines(data, id, now);
    }
    let next = verdict.purchase_step();
    if next == SupportNextStep::RefundOne {
        return vec![refund(&verdict.named_refunds())];
    }
    if next == SupportNextStep::Escalate && data.is_escalated(id) {
        return vec![line(&["nothing here, because it is escalated."])];
    }
    vec![line(for_on_call(next))]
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

fn for_on_call(next: SupportNextStep) -> &'static [&'static str] {
    match next {
        SupportNextStep::TellCustomer => &["send the reply. ", "y", " copies it."],
        SupportNextStep::Lookup => &["ask the provider again (press ", "l", ")."],
        SupportNextStep::Resume => &["resume the order's open payment (press ", "F", ")."],
        SupportNextStep::Wait => &["wait, and then ask the provider again (press ", "l", ")."],
        SupportNextStep::RefundOne | SupportNextStep::Escalate => {
            &["escalate it (press ", "a", ", then ", "h", ")."]
        }
    }
}

fn for_support(next: SupportNextStep) -> &'static [&'static str] {
    match next {
        SupportNextStep::TellCustomer => &["send the reply. ", "y", " copies it."],
        SupportNextStep::Wait => &[
            "send the reply, and check again later. ",
            "y",
            " copies it.",
        ],
        SupportNextStep::Lookup => &["ask the provider again (press ", "l", ")."],
        SupportNextStep::RefundOne => &[
            "ask payments on-call for the refund (",
            "Y",
            " copies the message), and send the reply.",
        ],
        SupportNextStep::Resume => &[
            "ask payments on-call to finish the payment (",
            "Y",
            " copies the message), and send the reply.",
        ],
        SupportNextStep::Escalate => &[
            "escalate it to payments on-call (",
            "Y",
            " copies the message), and send the reply.",
        ],
    }
}
