//! The purchases that a plan leaves out, and why.

use crate::{Count, Document, Text, Tone};
use guard::saved_plan::{ChargedLeftOut, PlanSummary, Subtotal};
use payments::balance::PaymentState;

/// Counts what is left out, by its state. A plan of an earlier release, or of one named payment, has only its
/// exceptions.
pub(super) fn add(page: &mut Document, plan: &PlanSummary) {
    let purchases = &plan.left_out.purchases;
    if purchases.is_empty() && plan.exceptions.is_empty() && plan.left_out.charged.is_empty() {
        return;
    }
    page.add_heading("Not part of the plan");
    let mut add = |count, state: &str, money, unpaid| {
        let hint = if state == PaymentState::ChargedTwice.label() {
            "refund one charge".to_owned()
        } else if unpaid == count {
            "unpaid, not at risk".to_owned()
        } else {
            steps_of(plan, state)
        };
        let is_charged = [PaymentState::Charged, PaymentState::ChargedTwice]
            .map(PaymentState::label)
            .contains(&state);
        let tone = if is_charged {
            Tone::Critical
        } else {
            Tone::Plain
        };
        page.add_count(Count {
            count,
            label: Text::toned(tone, state),
            money,
            hint: hint.into(),
        });
    };
    for line in purchases {
        add(
            line.count,
            &line.state,
            line.money.to_string(),
            line.unpaid_checkouts,
        );
    }
    if purchases.is_empty() {
        for group in &plan.exceptions {
            add(group.count, group.label(), group.money_text(), 0);
        }
    }
    let (planned, _) = plan.planned_count_and_amount();
    if let Some(all) = plan.left_out.needing_attention
        && all > planned
        && planned > 0
    {
        let unpaid = match purchases.iter().map(|line| line.unpaid_checkouts).sum() {
            0_usize => String::new(),
            1 => "; 1 unpaid checkout does not".to_owned(),
            count => format!("; {count} unpaid checkouts do not"),
        };
        page.add_remark(format!("In all, {all} purchases need attention{unpaid}."));
    }
    add_reasons(page, plan);
}

/// Payments in one state may need different steps, such as a debit that is overdue and one that is not.
fn steps_of(plan: &PlanSummary, state: &str) -> String {
    let mut groups: Vec<&Subtotal> = plan.exceptions.iter().collect();
    groups.retain(|group| group.label() == state);
    let step = groups.first().map(|group| group.step_label());
    if groups.iter().any(|group| Some(group.step_label()) != step) {
        let counted = |group: &&Subtotal| format!("{} {}", group.count, group.step_label());
        return groups.iter().map(counted).collect::<Vec<_>>().join(", ");
    }
    step.filter(|step| *step != state).unwrap_or("").to_owned()
}

/// The examples are details, unless nothing else explains an empty plan.
fn add_reasons(page: &mut Document, plan: &PlanSummary) {
    let reasons = plan.left_out.charged.iter().map(ChargedLeftOut::sentence);
    let shown = usize::from(plan.planned.is_empty());
    let groups = plan.exceptions.iter().map(|group| group.examples.iter());
    let first = groups.clone().flat_map(|examples| examples.take(shown));
    page.add_note("Why", reasons.chain(first.cloned()));
    let rest = groups.flat_map(|examples| examples.skip(shown));
    page.details(|page| page.add_note("Examples", rest));
}
