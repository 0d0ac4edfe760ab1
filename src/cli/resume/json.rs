//! A plan as JSON.

use serde_json::{Value, json};

use super::plan::{PaidStateByRecord, PlanSaveOutcome};
use crate::shell::report::money_json;
use guard::approval::ApprovalRequirement;
use guard::saved_plan::{ChargedLeftOut, PlanSummary, ProposedRecoveryStep, Subtotal};
use payments::application::FinishViaAppInstruction;
use payments::evidence::{ChargeEvents, Statement};

pub fn plan_json(
    proposals: &[ProposedRecoveryStep],
    saved: &PlanSaveOutcome,
    watched: &PaidStateByRecord,
) -> Value {
    let (id, expires_at, why_no_plan) = match saved {
        PlanSaveOutcome::Plan { id, expires_at } => (Some(id.to_string()), Some(expires_at), None),
        PlanSaveOutcome::Nothing => (None, None, None),
        PlanSaveOutcome::Impossible(why) => (None, None, Some(why)),
    };
    let summary = PlanSummary::from_proposals(proposals);
    let step = |proposal: &ProposedRecoveryStep| {
        let record = &proposal.record;
        let money = record.money.as_ref();
        json!({
            "scope": record.id.scope,
            "key": record.id.key,
            "step": proposal.step.in_plan().as_str(),
            "correction": proposal.step.correction(),
            "needs_statement": proposal.needs_statement,
            "proposed_statement": proposal.proposed_statement.as_ref().map(Statement::as_typed),
            "nearest_charge": proposal.nearest_charge,
            "stated": proposal.statement().is_some(),
            "planned": id.is_some() && proposal.planned.is_some(),
            "needs_approval": proposal.approval != ApprovalRequirement::No,
            "payment": record.payment,
            "order": record.order,
            "order_code": proposal.order_code,
            "provider_ref": proposal.charge,
            "amount_minor": money.map(|money| money.minor),
            "currency": money.map(|money| money.currency.code()),
            "detail": proposal.why,
            "writes": proposal.assumptions.as_ref().map_or(&[][..], |step| &step.writes),
            "warning": proposal.assumptions.as_ref().and_then(document::plan::steps::all_warnings),
            "unwanted_events": proposal.unwanted_retry.as_ref().map_or(&[][..], |retry| &retry.events),
            "retry": proposal.retry,
            "application_step": proposal.instruction.as_ref().map(application_instruction_json),
            "recorded": watched.get(&record.id).map(|agreement| agreement.is_recorded_as_paid()),
        })
    };
    json!({
        "plan": id,
        "expires_at": expires_at,
        "why_no_plan": why_no_plan,
        "totals": plan_subtotals_json(&summary.planned),
    "exceptions": plan_subtotals_json(&summary.excluded_subtotals_by_step()),
    "steps": proposals.iter().map(step).collect::<Vec<_>>(),
    })
}

pub fn plan_subtotals_json(subtotals: &[Subtotal]) -> Value {
    let subtotal = |sum: &Subtotal| json!({ "step": sum.step, "count": sum.count, "money": money_json(&sum.money) });
    subtotals.iter().map(subtotal).collect()
}

fn application_instruction_json(instruction: &FinishViaAppInstruction) -> Value {
    let event = instruction.event.as_ref();
    let first_line = instruction
        .command
        .as_ref()
        .and_then(|command| command.lines().into_iter().next());
    let command = first_line.map(|line| [vec![line.program], line.arguments].concat());
    json!({
        "text": instruction.text_including_command(),
        "event": event.and_then(|event| event.likeliest_id()),
        "events": event.map_or_default(ChargeEvents::ids_to_send),
        "event_type": event.map(|event| &event.kind),
        "command": command,
    })
}

pub fn left_out_json(left_out: &[ChargedLeftOut]) -> Value {
    left_out
        .iter()
        .map(|group| json!({ "reason": group.reason, "count": group.count, "money": money_json(&group.money) }))
        .collect()
}
