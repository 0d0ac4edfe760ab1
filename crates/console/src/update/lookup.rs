//! Starts the operator's lookups and takes their results. They update the pages and open no dialog.

use crate::data::lookup::{MAX_PAYMENTS_PER_LOOK_UP, RunningProviderLookUp};
use crate::effect::{BulkPaymentTask, DialogRunNumber, Effect};
use crate::model::Model;
use crate::msg::{BulkTaskResponse, PaymentLookUpResult};
use crate::requests::UiRequests;
use crate::texts::LOOK_UP_DONE_NOTICE_PREFIX;
use guard::action::RequestedAction;
use payments::balance::PaymentState;
use payments::evidence::LookupOutcome;
use payments::ids::RecordId;
use payments::record::RecordStatus;
use payments::time::Now;

pub fn queue_provider_look_up(model: &mut Model, ids: Vec<RecordId>, now: Now) -> UiRequests {
    if let Some(why) = model
        .data
        .action_planning_blocked_reason(RequestedAction::LookUp, now)
    {
        return UiRequests::show_caution_notice(why, now);
    }
    if ids.is_empty() {
        return UiRequests::info_notice("There are no payments to look up here.", now);
    }
    model.notice = None;
    model.data.look_up = Some(RunningProviderLookUp::new(
        model.last_run.increment(),
        ids,
        now,
    ));
    UiRequests::none()
}

/// Looks up the payments whose retry has finished, once no other lookup runs. Only that shows how often it has charged.
pub fn count_charges_of_finished_retries(model: &mut Model, now: Now) {
    // A run needs the provider's rate limit for itself.
    let dialog = model.plan_dialog_if_open();
    let is_running = dialog.is_some_and(|plan| plan.active_bulk_run_number().is_some());
    let data = &mut model.data;
    if data.retry_requests.to_count.is_empty() || data.look_up.is_some() || is_running {
        return;
    }
    let ids = std::mem::take(&mut data.retry_requests.to_count);
    if data
        .action_planning_blocked_reason(RequestedAction::LookUp, now)
        .is_none()
    {
        data.look_up = Some(RunningProviderLookUp {
            after_retry: ids.clone(),
            ..RunningProviderLookUp::new(model.last_run.increment(), ids, now)
        });
    }
}

/// Sends the queued provider lookup once its start delay has passed.
pub fn send_look_up_if_due(model: &mut Model, now: Now) -> Option<Effect> {
    let look_up = model.data.look_up.as_mut()?;
    let ids = look_up.unsent.take_if(|_| look_up.starts_at <= now.0)?;
    Some(Effect::Group(look_up.run, BulkPaymentTask::LookUp(ids)))
}

/// Stops a provider lookup of several payments after its current batch.
pub fn stop_bulk_look_up(model: &Model) -> Option<UiRequests> {
    let look_up = model.data.look_up.as_ref()?;
    (look_up.progress.all > 1).then(|| Effect::Group(look_up.run, BulkPaymentTask::Stop).into())
}

pub fn is_current_look_up(model: &Model, run: DialogRunNumber) -> bool {
    model
        .data
        .look_up
        .as_ref()
        .is_some_and(|one| one.run == run)
}

/// Handles a message from the running provider lookup. The payment records in the message have already been cached.
pub fn on_look_up_progress(model: &mut Model, msg: BulkTaskResponse, now: Now) -> UiRequests {
    let failure = match (msg, &mut model.data.look_up) {
        (BulkTaskResponse::LookedUp(progress, reports), Some(look_up)) => {
            look_up.progress = progress;
            look_up
                .responses
                .extend(reports.into_iter().map(summarise_provider_response));
            return UiRequests::none();
        }
        (BulkTaskResponse::Failed(why), _) => Some(why),
        _ => None,
    };
    let Some(look_up) = model.data.look_up.take() else {
        return UiRequests::none();
    };
    // The notice about the end of the retry stays, unless the provider has not answered.
    let is_answered = failure.is_none() && look_up.responses.iter().all(Result::is_ok);
    if is_answered && !look_up.after_retry.is_empty() {
        return Effect::PollNow.into();
    }
    look_up_finished_notice(&look_up, failure, now).with_effects([Effect::PollNow])
}

fn summarise_provider_response(report: PaymentLookUpResult) -> Result<String, String> {
    let (record, evidence) = report.result?;
    let word = evidence.label();
    match &evidence.outcome {
        LookupOutcome::Unreachable { why, .. } => Err(format!("{word}: {why}")),
        LookupOutcome::Found { .. } | LookupOutcome::NotFound { .. } => {
            let is_open = record.detail.record.status != RecordStatus::Done;
            let balance = record.balance().filter(|_| is_open);
            Ok(balance
                .map_or(word, |own| PaymentState::from_balance(&own).label())
                .to_owned())
        }
    }
}

fn look_up_finished_notice(
    look_up: &RunningProviderLookUp,
    failure: Option<String>,
    now: Now,
) -> UiRequests {
    let all = look_up.progress.all + look_up.left_out;
    let answered = look_up.responses.iter().flatten().count();
    let mut problems = look_up.responses.iter().filter_map(|one| one.clone().err());
    let problem = problems.next().or(failure).or_else(|| {
        (look_up.left_out > 0)
            .then(|| format!("One lookup takes {MAX_PAYMENTS_PER_LOOK_UP}. Press L again."))
    });
    match (look_up.responses.as_slice(), problem) {
        ([Ok(response)], None) if all == 1 => {
            UiRequests::info_notice(format!("{LOOK_UP_DONE_NOTICE_PREFIX}: {response}."), now)
        }
        (_, Some(why)) if all == 1 => UiRequests::show_caution_notice(why, now),
        (_, None) => UiRequests::info_notice(
            format!("{LOOK_UP_DONE_NOTICE_PREFIX} {answered} of {all}."),
            now,
        ),
        (_, Some(why)) => UiRequests::show_caution_notice(
            format!("{LOOK_UP_DONE_NOTICE_PREFIX} {answered} of {all}. {why}"),
            now,
        ),
    }
}
