//! Makes a plan from an operator's request and a freshly read record.

use super::assumptions::describe_assumptions;
use super::binding::mapping_version_for_change;
use super::hash::hash_inputs;
use super::hold::{plan_hold, plan_release, plan_withdrawal};
use super::resume::plan_resume;
use super::{ConfirmationPhrase, Plan, hash_plan_parts};
use crate::action::{GuardedChange, RequestedAction};
use crate::advice::DecisionRequest;
use crate::approval::request::approval_needed;
use crate::plan_line::PlanLine;
use crate::record_history::RecordWithHistory;
use payments::ids::ProviderName;
use payments::policy::OperatorContext;
use payments::refusal::StepRefusal;
use payments::resume::NamedStep;
use payments::time::Now;

/// A change, and the lines that say what it will do.
pub(crate) struct Draft {
    pub change: GuardedChange,
    pub lines: Vec<PlanLine>,
}

/// Plans an action. A resume gets the step that the recovery table chooses by itself.
pub fn plan_requested_action(
    action: RequestedAction,
    history: &RecordWithHistory,
    context: &OperatorContext,
    now: Now,
) -> Result<Plan, StepRefusal> {
    plan_action(action, None, history, context, now)
}

/// Plans an action. A resume may also get the step that the operator has `named`.
pub(crate) fn plan_action(
    action: RequestedAction,
    named: Option<NamedStep>,
    history: &RecordWithHistory,
    context: &OperatorContext,
    now: Now,
) -> Result<Plan, StepRefusal> {
    let draft = match action {
        RequestedAction::LookUp => plan_lookup(history, context)?,
        RequestedAction::Resume => plan_resume(
            history,
            &DecisionRequest::new(context, history.at).naming(named),
        )?,
        RequestedAction::Hold => plan_hold(history, context)?,
        RequestedAction::Release => plan_release(history)?,
        RequestedAction::Withdraw => plan_withdrawal(history)?,
        RequestedAction::Note => plan_log_entry(GuardedChange::Note, "note", history),
        RequestedAction::Escalate => {
            plan_log_entry(GuardedChange::Escalate, "new owner and the note", history)
        }
    };
    let hashed = hash_inputs(&draft, history, context)?;
    let hash = hash_plan_parts(&hashed);
    let Draft { change, lines } = draft;
    let record = &history.detail.record;
    let mapping = mapping_version_for_change(&change, &history.detail.mapping);
    Ok(Plan {
        request: action,
        named,
        record: record.clone(),
        attempt: record.attempt,
        wording: describe_assumptions(&change, &lines, history),
        need: approval_needed(&change, history, &context.environment, &context.policy),
        phrase: ConfirmationPhrase::new(
            &context.environment,
            &record.id,
            record.money.as_ref(),
            &hash,
        ),
        mapping: mapping.map(|mapping| mapping.installed.clone()),
        rests_on: history.newest_provider_look_up().cloned().map(Box::new),
        made_at: now.0,
        expires_at: context.policy.plan_life.after(now.0),
        change,
        promises: lines,
        hash,
        hashed,
    })
}

fn plan_lookup(
    history: &RecordWithHistory,
    context: &OperatorContext,
) -> Result<Draft, StepRefusal> {
    // Where no provider is configured at all, a lookup can still carry a statement.
    let unnamed = context.terms.is_empty().then(ProviderName::unnamed);
    let Some(provider) = history.detail.record.provider.clone().or(unnamed) else {
        return Err(StepRefusal::new(
            "The provider of this payment is not known.",
            "Set it in unstuck.toml (see docs/providers/your-provider.md), or escalate the record.",
        ));
    };
    let lines = vec![
        PlanLine::AskProvider {
            provider: provider.to_string(),
        },
        PlanLine::EvidenceKept {
            newest: history
                .evidence
                .iter()
                .filter_map(|evidence| evidence.id)
                .max(),
        },
    ];
    Ok(Draft {
        change: GuardedChange::LookUp,
        lines,
    })
}

fn plan_log_entry(change: GuardedChange, what: &str, history: &RecordWithHistory) -> Draft {
    let line = PlanLine::Written {
        what: what.to_owned(),
        action: change.as_str().to_owned(),
        after: history.at,
    };
    Draft {
        change,
        lines: vec![line],
    }
}
