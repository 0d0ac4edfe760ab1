//! The one next step of the Overview. The coach of a drill repeats it.

use super::OverviewLinkTarget;
use super::story::link_target_for_alarm;
use crate::ui::{Line, StyleRole};
use crate::world::open_payments::OverviewPaymentGroup;
use crate::world::{ConsoleData, WriteMode};
use guard::action::recovery_step_label;
use guard::approval::{ApprovalRequest, ApprovalState};
use guard::payment_state::PaymentState;
use monitor::approvals;
use monitor::survey::PaymentStateBreakdown;
use payments::money::ExactOrCappedCount;
use payments::record::Record;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SuggestedAction {
    /// The key that performs the suggested action, if it is performed in this console.
    pub key: Option<&'static str>,
    pub what: String,
    pub note: &'static str,
    /// The target that opens when the operator presses Enter on this suggested action.
    pub item: Option<OverviewLinkTarget>,
}

impl SuggestedAction {
    fn with_shortcut_key(key: &'static str, what: String, note: &'static str) -> Self {
        Self {
            key: Some(key),
            what,
            note,
            item: None,
        }
    }

    fn with_link_target(item: OverviewLinkTarget, what: String) -> Self {
        Self {
            item: Some(item),
            ..Self::with_shortcut_key("Enter", what, "")
        }
    }

    fn without_shortcut_key(what: String) -> Self {
        Self {
            key: None,
            ..Self::with_shortcut_key("", what, "")
        }
    }

    pub fn to_styled_line(&self) -> Line {
        let key = self.key.map(|key| format!("{key}  ")).unwrap_or_default();
        Line::new(StyleRole::Key, key)
            .append_plain(self.what.clone())
            .append_styled(StyleRole::Dim, self.note)
    }
}

/// Returns the action that the Overview suggests to the operator, or `None` if there is nothing to do.
pub fn suggest_next_action(
    world: &ConsoleData,
    split: &PaymentStateBreakdown,
) -> Option<SuggestedAction> {
    let (snapshot, assessment) = world.snapshot_with_alarms()?;
    let requests = approvals::requests_awaiting_approval(snapshot).unwrap_or_default();
    let is_own =
        |request: &&&ApprovalRequest| request.is_from_current_operator(&world.setup.context);
    if let Some(request) = requests.iter().find(|request| !is_own(request)) {
        return Some(suggest_reviewing_approval(world, request));
    }
    let Some(first) = assessment.alarms_to_show().first().copied() else {
        return suggest_resuming_payments(world, split);
    };
    let can_ask = !world.unresolved_records().is_empty() && !world.setup.context.terms.is_empty();
    if !can_ask && let Some(correcting) = suggest_corrections(world) {
        return Some(correcting);
    }
    if assessment.waiting.is_none() || !can_ask {
        return Some(SuggestedAction {
            item: link_target_for_alarm(first).filter(|_| assessment.waiting.is_none()),
            ..SuggestedAction::without_shortcut_key(first.next.clone())
        });
    }
    if requests
        .iter()
        .any(|one| approvals::group_plan_id(one).is_some())
    {
        let what = "wait for the approver of your plan, and then press F to run it";
        return Some(SuggestedAction::without_shortcut_key(what.to_owned()));
    }
    let is_running = |request: &&ApprovalRequest| {
        request.state == ApprovalState::Approved
            && approvals::group_plan_id(request).is_some()
            && !request.is_from_current_operator(&world.setup.context)
    };
    let mut recent = snapshot.approvals.value().into_iter().flatten();
    if let Some(request) = recent.find(is_running) {
        let what = format!("wait while {} runs the approved plan", request.operator);
        return Some(SuggestedAction::without_shortcut_key(what));
    }
    let step = suggest_resuming_payments(world, split)
        .or_else(|| suggest_manual_decision(world))
        .or_else(|| suggest_provider_lookup(world, split));
    Some(step.unwrap_or_else(|| {
        let what = "write the incident report; the stuck ones are escalated or waiting";
        SuggestedAction::with_shortcut_key("e", what.to_owned(), "")
    }))
}

fn suggest_reviewing_approval(world: &ConsoleData, request: &ApprovalRequest) -> SuggestedAction {
    let what = format!(
        "review the plan of {}: {}",
        request.operator,
        approvals::describe_requested_action(request)
    );
    SuggestedAction {
        note: match world.setup.acting {
            WriteMode::On => "",
            WriteMode::Off => " (approving needs --act)",
        },
        ..SuggestedAction::with_link_target(
            OverviewLinkTarget::Approval(request.id.clone(), request.number),
            what,
        )
    }
}

fn suggest_resuming_payments(
    world: &ConsoleData,
    split: &PaymentStateBreakdown,
) -> Option<SuggestedAction> {
    let count: usize = split.finishable.values().sum();
    let steps: Vec<String> = split
        .finishable
        .iter()
        .map(|(step, some)| {
            let label = recovery_step_label(step);
            match label.strip_prefix("mark ") {
                Some(result) if *some < count => format!("{some} {result}"),
                Some(result) => result.to_owned(),
                None => label.to_owned(),
            }
        })
        .collect();
    let what = format!("resume {count}: mark {}", steps.join(", "));
    (count > 0).then(|| SuggestedAction::with_shortcut_key("F", what, resume_note(world)))
}

fn suggest_corrections(world: &ConsoleData) -> Option<SuggestedAction> {
    let what = match world.correction_candidates().len() {
        0 => return None,
        1 => "check 1 payment for a correction".to_owned(),
        count => format!("check {count} payments for a correction"),
    };
    Some(SuggestedAction::with_shortcut_key(
        "F",
        what,
        resume_note(world),
    ))
}

fn resume_note(world: &ConsoleData) -> &'static str {
    match world.setup.acting {
        WriteMode::On => " (shows the plan first)",
        WriteMode::Off => " (restart with --act first)",
    }
}

fn suggest_manual_decision(world: &ConsoleData) -> Option<SuggestedAction> {
    let mut left: Vec<&Record> = world.unresolved_records();
    left.retain(|record| world.needs_manual_attention(record));
    let first = left
        .iter()
        .min_by_key(|record| world.payment_state_at_provider(record))?;
    let state = world
        .payment_state_at_provider(first)
        .map_or("", PaymentState::label);
    let more = match left.len() - 1 {
        0 => String::new(),
        more => format!(" ({more} more after it)"),
    };
    let what = format!(
        "decide on {}: {state}{more}",
        world.payment_display_label(&first.id)
    );
    Some(SuggestedAction::with_link_target(
        OverviewLinkTarget::Payment(first.id.clone()),
        what,
    ))
}

fn suggest_provider_lookup(
    world: &ConsoleData,
    split: &PaymentStateBreakdown,
) -> Option<SuggestedAction> {
    let provider = provider_name_of_open_payments(world);
    let snapshot = world.snapshot()?;
    if split.unasked.count > 0 && snapshot.survey.is_some() {
        let what = format!("list the payments while unstuck asks {provider}");
        return Some(SuggestedAction::with_link_target(
            OverviewLinkTarget::Payments(OverviewPaymentGroup::Unasked),
            what,
        ));
    }
    let waiting = world.unresolved_records();
    let counted = snapshot.at_risk.as_ref().and_then(|all| all.count);
    let counted =
        usize::try_from(counted.map_or(0, ExactOrCappedCount::lower_bound)).unwrap_or(usize::MAX);
    let about = match waiting.len() {
        _ if waiting
            .iter()
            .all(|record| world.is_escalated_or_awaiting_action(&record.id)) =>
        {
            return None;
        }
        _ if split.unasked.count == 0 => "the payments that are not final, in a while".to_owned(),
        listed if counted > listed => format!("the {listed} oldest payments"),
        1 => "this payment".to_owned(),
        all => format!("all {all}"),
    };
    let what = format!("ask {provider} about {about}");
    Some(SuggestedAction::with_shortcut_key(
        "L",
        what,
        " (read-only)",
    ))
}

/// Returns the provider's name if all open payments have the same provider, and otherwise the words "the providers".
pub(super) fn provider_name_of_open_payments(world: &ConsoleData) -> &str {
    let open = world
        .unresolved_records()
        .into_iter()
        .chain(world.risk_free_open_payments());
    let mut names = open.filter_map(|record| Some(record.provider.as_ref()?.as_str()));
    match names.next() {
        Some(first) if names.all(|other| other == first) => first,
        Some(_) | None => "the providers",
    }
}
