//! The one next step of the Overview, which is the first step of the checklist that is up to this operator. The coach of
//! a drill repeats it.

use std::collections::BTreeMap;

use super::OverviewLinkTarget;
use super::headline::ranked_alarms;
use super::summary::{beyond_checklist, link_target_for_alarm};
use crate::data::{ConsoleData, WriteMode};
use crate::dialog::acknowledge::{has_leak, leftover_violations};
use crate::ui::{Line, StyleRole};
use guard::approval::ApprovalRequest;
use monitor::alarm::Alarm;
use monitor::approvals::{describe_requested_action, group_plan_id};
use monitor::cause::Cause;
use monitor::incident::{Incident, Queue};
use monitor::plans::{OpenPlan, open_plans};
use monitor::snapshot::Snapshot;
use payments::ids::ProviderName;
use payments::next_step::NextStep;
use payments::resume::{Correction, ResumeKind};

const SEVERAL_PROVIDERS: &str = "the providers";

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
    fn press(key: &'static str, what: String, note: &'static str) -> Self {
        Self {
            key: Some(key),
            what,
            note,
            item: None,
        }
    }

    fn open(item: OverviewLinkTarget, what: String) -> Self {
        Self {
            item: Some(item),
            ..Self::press("Enter", what, "")
        }
    }

    fn elsewhere(what: String) -> Self {
        Self {
            key: None,
            ..Self::press("", what, "")
        }
    }

    pub(crate) fn to_styled_line(&self) -> Line {
        let key = self.key.map_or_default(|key| format!("{key}  "));
        Line::new(StyleRole::Key, key)
            .append_plain(self.what.clone())
            .append_styled(StyleRole::Dim, self.note)
    }
}

/// Returns the action that the Overview suggests to the operator, or `None` if there is nothing to do.
pub fn suggest_next_action(data: &ConsoleData, list: &Incident) -> Option<SuggestedAction> {
    let (snapshot, assessment) = data.snapshot_with_alarms()?;
    let alarms = ranked_alarms(assessment, list);
    let other_alarm = || {
        let mut others = alarms
            .iter()
            .skip(usize::from(assessment.waiting.is_some()));
        let alarm = others.find_map(|alarm| beyond_checklist(alarm, snapshot, list))?;
        Some(answer_alarm(&alarm, snapshot))
    };
    // Without a provider and statements, or without a list, the checklist has no next step to offer.
    let has_no_way = data.setup.context.terms.is_empty() && state(data, list).is_none();
    let cannot_ask = has_no_way || data.unresolved_records().is_empty();
    let after_resend = (data.fruitless_resends() > 0).then(|| {
        SuggestedAction::elsewhere("queue the stored events again, or write the rows".to_owned())
    });
    let own_advice = if cannot_ask && after_resend.is_none() {
        assessment.waiting.as_ref()
    } else {
        None
    };
    follow_plans(data, snapshot, list)
        .or_else(|| own_advice.map(|alarm| SuggestedAction::elsewhere(alarm.next.clone())))
        .or_else(|| first_own_step(data, list))
        .or(after_resend)
        .or_else(|| wait_for_proof(data))
        .or_else(|| write_report(data, snapshot, list))
        .or_else(other_alarm)
        .or_else(|| wait(data, list))
}

fn follow_plans(
    data: &ConsoleData,
    snapshot: &Snapshot,
    list: &Incident,
) -> Option<SuggestedAction> {
    let is_own = |request: &ApprovalRequest| request.is_from_current_operator(&data.setup.context);
    let plans = open_plans(snapshot);
    let to_review = plans.iter().find_map(|plan| match plan {
        OpenPlan::Waiting(request) if !is_own(request) => Some(review(data, request)),
        OpenPlan::Waiting(_)
        | OpenPlan::Starting(_)
        | OpenPlan::Approved(_)
        | OpenPlan::Running(_) => None,
    });
    // A plan whose payments are done, or need something else by now, holds nobody up.
    let is_pending = list.count(|step| step.is_resume() || step == NextStep::State) > 0;
    let follow = |plan: &OpenPlan<'_>| match plan {
        OpenPlan::Starting(request) | OpenPlan::Approved(request)
            if is_own(request)
                && group_plan_id(request).is_none()
                && request.statement().is_none() =>
        {
            let what = format!(
                "run your approved plan: {}",
                describe_requested_action(request)
            );
            Some(SuggestedAction::open(
                OverviewLinkTarget::Payment(request.id.clone()),
                what,
            ))
        }
        _ if !is_pending => None,
        OpenPlan::Waiting(request) => (group_plan_id(request).is_some()
            || request.statement().is_some())
        .then(|| SuggestedAction::elsewhere("wait for the approver of your plan".to_owned())),
        OpenPlan::Starting(request) | OpenPlan::Approved(request) if is_own(request) => {
            let what = format!(
                "run your approved plan: {}",
                describe_requested_action(request)
            );
            let step = request.action.parse().ok().and_then(ResumeKind::uncharged);
            // A plan for all payments takes up the statements of open requests.
            let (Some(step), None) = (step, request.statement()) else {
                return Some(SuggestedAction::press("F", what, ""));
            };
            let (key, _) = list
                .with_step(|next| next.uncharged() == Some(step))
                .next()?;
            Some(SuggestedAction::open(OverviewLinkTarget::Line(*key), what))
        }
        OpenPlan::Starting(request) => group_plan_id(request).map(|_| {
            SuggestedAction::elsewhere(format!(
                "wait: the plan of {} is approved",
                request.operator
            ))
        }),
        OpenPlan::Approved(request) => group_plan_id(request).map(|_| {
            SuggestedAction::elsewhere(format!(
                "ask {} to run the plan: it is approved, and not running",
                request.operator
            ))
        }),
        OpenPlan::Running(work) => {
            (work.operator != data.setup.context.operator.as_str()).then(|| {
                SuggestedAction::elsewhere(format!(
                    "wait: the plan of {} is running",
                    work.operator
                ))
            })
        }
    };
    to_review.or_else(|| plans.iter().find_map(follow))
}

fn review(data: &ConsoleData, request: &ApprovalRequest) -> SuggestedAction {
    let what = format!(
        "review the plan of {}: {}",
        request.operator,
        describe_requested_action(request)
    );
    SuggestedAction {
        note: match data.setup.acting {
            WriteMode::On => "",
            WriteMode::Off => " (approving needs --act)",
        },
        ..SuggestedAction::open(
            OverviewLinkTarget::Approval(request.id.clone(), request.number),
            what,
        )
    }
}

/// Whether a plan for many payments is under way, so that this operator is not to make another.
pub(super) fn is_plan_under_way(data: &ConsoleData) -> bool {
    let context = &data.setup.context;
    let plans = data.snapshot().map_or_default(open_plans);
    plans.iter().any(|plan| match plan {
        OpenPlan::Waiting(request) => group_plan_id(request).is_some(),
        OpenPlan::Starting(request) | OpenPlan::Approved(request) => {
            group_plan_id(request).is_some() && !request.is_from_current_operator(context)
        }
        OpenPlan::Running(work) => work.operator != context.operator.as_str(),
    })
}

/// Returns the first step that needs the operator. Corrections wait for the refunds of a written sheet, because those
/// payments then need one too, and one plan with one approval can do both.
fn first_own_step(data: &ConsoleData, list: &Incident) -> Option<SuggestedAction> {
    let doubles = list.to_refund();
    let refund = list.with_step(|step| step == NextStep::Refund).next();
    let refund = refund.map(|(key, _)| OverviewLinkTarget::Line(*key));
    let provider = provider_of_open_payments(data);
    let count = doubles.len();
    let (refunds, charges) = if count == 1 {
        ("refund", "charge")
    } else {
        ("refunds", "charges")
    };
    let list_refunds = || {
        let item = refund
            .clone()
            .filter(|_| !data.is_on_written_sheet(&doubles))?;
        Some(SuggestedAction::open(
            item,
            format!("list the {refunds} of {count} double {charges}"),
        ))
    };
    let make_refunds = || {
        Some(SuggestedAction {
            item: Some(refund.clone()?),
            ..SuggestedAction::elsewhere(format!("make the {refunds} of the sheet at {provider}"))
        })
    };
    resume(
        data,
        list,
        |step| matches!(step, NextStep::Resume(kind) if kind.records_a_charge()),
    )
    .or_else(list_refunds)
    .or_else(|| end_uncharged(data, list))
    .or_else(|| state(data, list))
    .or_else(|| set_up(data, list))
    .or_else(|| decide(data, list))
    .or_else(make_refunds)
    .or_else(|| resume(data, list, |step| matches!(step, NextStep::Correct(_))))
    .or_else(|| ask(data, list))
}

fn resume(
    data: &ConsoleData,
    list: &Incident,
    is_wanted: fn(NextStep) -> bool,
) -> Option<SuggestedAction> {
    let mut marks: BTreeMap<NextStep, usize> = BTreeMap::new();
    for (key, all) in list.with_step(|step| is_wanted(step) && data.missing_setup(step).is_none()) {
        *marks.entry(key.step).or_default() += all.count;
    }
    let count: usize = marks.values().sum();
    let steps = marks.iter().map(
        |(step, some)| match (step.correction(), step.resume_kind()) {
            _ if marks.len() == 1 => step.label().to_owned(),
            (Some(Correction::WaitingOrder), _) => format!("{some} with their order"),
            (_, Some(ResumeKind::Adopt)) => format!("{some} as paid"),
            (_, Some(ResumeKind::Reverse)) => format!("{some} as reversed"),
            _ => format!("{some} as failed"),
        },
    );
    let what = format!("resume {count}: {}", steps.collect::<Vec<_>>().join(", "));
    (count > 0).then(|| SuggestedAction::press("F", what, plan_note(data)))
}

/// Takes the place of a step whose decision nobody would carry out.
fn set_up(data: &ConsoleData, list: &Incident) -> Option<SuggestedAction> {
    let mut lines = list.with_step(|_| true);
    let setup = lines.find_map(|(key, _)| data.missing_setup(key.step))?;
    Some(SuggestedAction::elsewhere(format!("{setup}, and restart")))
}

fn wait_for_proof(data: &ConsoleData) -> Option<SuggestedAction> {
    let step = data.proof?.next.step.kind().label();
    Some(SuggestedAction::elsewhere(format!(
        "wait for the plan to {step}"
    )))
}

fn end_uncharged(data: &ConsoleData, list: &Incident) -> Option<SuggestedAction> {
    if data.proof.is_some() {
        return None;
    }
    let (key, all) = list.with_step(|step| step.uncharged().is_some()).next()?;
    let what = format!("resume {}: {}", all.count, key.step.label());
    Some(SuggestedAction {
        note: plan_note(data),
        ..SuggestedAction::open(OverviewLinkTarget::Line(*key), what)
    })
}

fn plan_note(data: &ConsoleData) -> &'static str {
    match data.setup.acting {
        WriteMode::On => " (shows the plan first)",
        WriteMode::Off => " (restart with --act first)",
    }
}

fn state(data: &ConsoleData, list: &Incident) -> Option<SuggestedAction> {
    let is_wanted = |step| step == NextStep::State && data.missing_setup(step).is_none();
    let (key, _) = list.with_step(is_wanted).next()?;
    let portal = match provider_of_open_payments(data) {
        SEVERAL_PROVIDERS => "the portal".to_owned(),
        provider => format!("{provider}'s portal"),
    };
    let what = match list.count(|step| step == NextStep::State) {
        1 => format!("state what {portal} shows about 1 payment"),
        count => format!("state what {portal} shows about {count} payments"),
    };
    Some(SuggestedAction::open(OverviewLinkTarget::Line(*key), what))
}

fn decide(data: &ConsoleData, list: &Incident) -> Option<SuggestedAction> {
    let (key, all) = list.with_step(|step| step == NextStep::Escalate).next()?;
    let more = match list.count(|step| step == NextStep::Escalate) - 1 {
        0 => String::new(),
        more => format!(" ({more} more after it)"),
    };
    let state = key.subject.label();
    let id = all.ids.first()?;
    let what = format!(
        "decide on {}: {state}{more}",
        data.payment_display_label(id)
    );
    Some(SuggestedAction::open(
        OverviewLinkTarget::Payment(id.clone()),
        what,
    ))
}

fn ask(data: &ConsoleData, list: &Incident) -> Option<SuggestedAction> {
    let provider = provider_of_open_payments(data);
    let about = match list.count(|step| step == NextStep::LookUp) {
        0 => return None,
        _ if data.asks_in_background() => {
            return Some(SuggestedAction::elsewhere(format!(
                "wait while unstuck asks {provider}"
            )));
        }
        1 => "this payment".to_owned(),
        count if list.queued(Queue::Later) > 0 => {
            format!("the {count} oldest payments")
        }
        count => format!("{count} payments"),
    };
    Some(SuggestedAction::press(
        "L",
        format!("ask {provider} about {about}"),
        " (read-only)",
    ))
}

/// Suggests the report to an operator who has done something since her last one, once nothing is left to do or await.
fn write_report(
    data: &ConsoleData,
    snapshot: &Snapshot,
    list: &Incident,
) -> Option<SuggestedAction> {
    let mut work = snapshot.details.work.of_last_day(snapshot.db_now);
    let written = data.newest_report();
    let has_news = work.any(|work| {
        work.operator == data.setup.context.operator.as_str()
            && written.is_none_or(|(_, at)| at < work.last_at)
    });
    if !has_news || list.unescalated() > 0 {
        return None;
    }
    let leftover = leftover_violations(data);
    if has_leak(&leftover) {
        return Some(SuggestedAction::elsewhere(
            "escalate the data leak to the service's team, then type :acknowledge".to_owned(),
        ));
    }
    if !leftover.is_empty() {
        return Some(SuggestedAction::elsewhere(
            "correct the rows that violate a rule (tab 5), or type :acknowledge".to_owned(),
        ));
    }
    Some(SuggestedAction::press(
        "e",
        "write the incident report".to_owned(),
        "",
    ))
}

/// Returns the advice of an alarm that the checklist does not cover. Enter opens its rows, so it names no rule.
fn answer_alarm(alarm: &Alarm, snapshot: &Snapshot) -> SuggestedAction {
    let mut rules = snapshot.rules.iter().map(|report| &report.rule);
    let rule = rules.find(|rule| Some(&rule.id) == alarm.rule.as_ref());
    SuggestedAction {
        item: link_target_for_alarm(alarm),
        ..SuggestedAction::elsewhere(rule.map_or(&alarm.next, |rule| &rule.next).clone())
    }
}

fn wait(data: &ConsoleData, list: &Incident) -> Option<SuggestedAction> {
    let misses_webhooks = data
        .payments_grouped_by_cause()
        .iter()
        .any(|group| matches!(group.cause, Cause::UndeliveredWebhook(_)));
    let mut waiting = list
        .with_step(|step| step == NextStep::Wait)
        .filter(|(key, _)| key.subject.is_charged())
        .flat_map(|(_, line)| &line.ids);
    let what = if misses_webhooks
        && waiting.any(|id| data.desk().is_some_and(|desk| !desk.is_left_to_service(id)))
    {
        "repair the webhook endpoint, so that Stripe's retries arrive"
    } else if list.count(|step| step == NextStep::Wait) > 0 {
        "wait: unstuck keeps checking the payments that are not final"
    } else {
        "nothing here: the rest is escalated"
    };
    (!list.lines.is_empty()).then(|| SuggestedAction::elsewhere(what.to_owned()))
}

/// Returns the provider's name if there is only one or all open payments have the same, and otherwise "the providers".
pub(super) fn provider_of_open_payments(data: &ConsoleData) -> &str {
    let open = data
        .unresolved_records()
        .into_iter()
        .chain(data.risk_free_open_payments());
    let mut names: Vec<&str> = open
        .filter_map(|record| Some(record.provider.as_ref()?.as_str()))
        .collect();
    if names.is_empty() {
        names.extend(data.setup.context.terms.keys().map(ProviderName::as_str));
    }
    match names.split_first() {
        Some((first, others)) if others.iter().all(|other| other == first) => first,
        Some(_) | None => SEVERAL_PROVIDERS,
    }
}
