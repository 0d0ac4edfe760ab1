//! Words the one next step of a purchase for the person who reads its page.

use super::PurchasePage;
use crate::screen::record::next_recovery_step_lines;
use crate::ui::{Line, StyleRole};
use crate::world::ConsoleData;
use crate::world::team::ConsoleUserRole;
use payments::ids::RecordId;
use payments::time::Now;
use triage::page::summary::NextStep;
use triage::verdict::{ChargeToRefund, SupportCaseVerdict, SupportNextStep};

/// Returns the lines of the next step. Support can only reply and escalate, so it gets its own words.
pub(super) fn next_step_lines(
    world: &ConsoleData,
    page: &PurchasePage,
    (id, verdict): (&RecordId, &SupportCaseVerdict),
    now: Now,
) -> Vec<Line> {
    if page.search.weakness.is_some() {
        return vec![line(&[
            "Ask the customer for the order number, and search for it with ",
            "/",
            ".",
        ])];
    }
    if world.setup.team.seat == ConsoleUserRole::Support {
        return vec![line(for_support(verdict.next))];
    }
    let step = world.next_recovery_step(id, now);
    match NextStep::choose(verdict, step.as_ref()) {
        NextStep::Refund(charges) => vec![refund(&charges)],
        NextStep::Recover(_) => next_recovery_step_lines(world, id, now),
        NextStep::Answer(SupportNextStep::Escalate | SupportNextStep::RefundOne)
            if world.is_escalated(id) =>
        {
            vec![line(&["Nothing here, because it is escalated."])]
        }
        NextStep::Answer(next) => vec![line(for_on_call(next))],
    }
}

/// Builds the line from pieces that alternate between text and the name of a key.
fn line(pieces: &[&str]) -> Line {
    let roles = [StyleRole::Normal, StyleRole::Key].into_iter().cycle();
    pieces.iter().zip(roles).fold(
        Line::new(StyleRole::Heading, "   NEXT  "),
        |line, (piece, role)| line.append_styled(role, *piece),
    )
}

fn refund(charges: &[&ChargeToRefund]) -> Line {
    let named: Vec<String> = (charges.iter())
        .map(|one| format!("{} ({})", one.charge, one.money))
        .collect();
    let what = format!("Refund {} at the provider. ", named.join(" and "));
    line(&[&what, "E", " opens the refund list."])
}

fn for_on_call(next: SupportNextStep) -> &'static [&'static str] {
    match next {
        SupportNextStep::TellCustomer => &["Send the reply. ", "y", " copies it."],
        SupportNextStep::Lookup => &["Ask the provider again (press ", "l", ")."],
        SupportNextStep::Resume => &["Resume the order's open payment (press ", "F", ")."],
        SupportNextStep::Wait => &["Wait, and then ask the provider again (press ", "l", ")."],
        SupportNextStep::RefundOne | SupportNextStep::Escalate => {
            &["Escalate it (press ", "a", ", then ", "h", ")."]
        }
    }
}

fn for_support(next: SupportNextStep) -> &'static [&'static str] {
    match next {
        SupportNextStep::TellCustomer => &["Send the reply. ", "y", " copies it."],
        SupportNextStep::Wait => &[
            "Send the reply, and check again later. ",
            "y",
            " copies it.",
        ],
        SupportNextStep::Lookup => &["Ask the provider again (press ", "l", ")."],
        SupportNextStep::RefundOne => &[
            "Have payments on-call refund the charge marked REFUND. ",
            "Y",
            " copies the message.",
        ],
        SupportNextStep::Resume => &[
            "Have payments on-call resume the payment. ",
            "Y",
            " copies the message.",
        ],
        SupportNextStep::Escalate => &[
            "Escalate it to payments on-call. ",
            "Y",
            " copies the message.",
        ],
    }
}
