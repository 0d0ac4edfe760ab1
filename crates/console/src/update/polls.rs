//! Handles a poll: stores the snapshot, reports what changed, and rereads what is out of date.

use super::lookup;
use crate::data::latest_poll::{DataFreshness, PollResultHandling};
use crate::dialog::Dialog;
use crate::effect::Effect;
use crate::list::KeepRowsInPlace;
use crate::model::Model;
use crate::msg::SnapshotPollResult;
use crate::notice::Notice;
use crate::requests::UiRequests;
use crate::ui::StyleRole;
use controls::team::ConsoleUserRole;
use guard::approval::ResumeRequestState;
use monitor::approvals;
use monitor::snapshot::{Signal, Snapshot};
use payments::ids::RecordId;
use payments::time::{Now, Seconds, age};
use reconcile::OpenPaymentCountsWithoutRisk;

/// The interval at which the open payment record is reread. `SUPPORT_CASE_REFRESH_INTERVAL` is the interval for the
/// support case of its order.
const RECORD_REFRESH_INTERVAL: Seconds = Seconds(5);
const SUPPORT_CASE_REFRESH_INTERVAL: Seconds = Seconds(15);

pub fn apply_poll_result(
    model: &mut Model,
    SnapshotPollResult {
        generation,
        result,
        next_try,
    }: SnapshotPollResult,
    now: Now,
) -> UiRequests {
    let data = &mut model.data;
    let snapshot = match result {
        Ok(snapshot) => snapshot,
        Err(error) => {
            data.latest_poll
                .record_failure(generation, error, next_try, now);
            return model.update_plan_dialog(|plan, data| plan.on_time_passed(data, now));
        }
    };
    let before = data.snapshot().map_or(0, count_risk_free_payments);
    if let Some(history) = data.histories.get_mut(&Signal::Unknown) {
        history.subtract_payments_not_at_risk(
            count_risk_free_payments(&snapshot).saturating_sub(before),
        );
    }
    for pulse in [Signal::Stuck, Signal::Unknown]
        .into_iter()
        .filter_map(|signal| snapshot.signal_count(signal))
    {
        data.histories
            .entry(pulse.signal)
            .or_default()
            .push(snapshot.db_now, pulse.count.lower_bound());
    }
    let is_back = matches!(data.data_freshness(now), DataFreshness::Lost(_));
    // The dialogs of a resume and of its review follow the approval themselves.
    let has_group = matches!(&model.dialog, Some(Dialog::Plan(plan)) if plan.batches().is_some());
    let is_on_call = data.setup.team.seat == ConsoleUserRole::OnCall;
    let answered = data
        .snapshot()
        .filter(|_| !has_group && is_on_call)
        .and_then(|before| {
            approvals::approval_change_notice(before, &snapshot, &data.setup.context)
        });
    let retry_requests = snapshot.resumes.clone();
    if data.latest_poll.record_success(generation, snapshot, now) != PollResultHandling::Shown {
        return UiRequests::none();
    }
    data.remember_causes();
    data.retry_requests
        .update_from_poll(&retry_requests, &data.setup.context.operator);
    if let Some(drill) = &mut model.drill {
        drill.on_poll(data, now);
    }
    if model.dialog.is_none() && model.place.id_of_open_record().is_none() {
        model.data.evict_unlisted_records(now);
    }
    let message = model
        .refresh_visible_screen(KeepRowsInPlace::Yes)
        .or(is_back.then_some("The database is reachable again, and the data is current."));
    let message = answered
        .map(|news| Notice::caution(news, now))
        .or(message.map(|message| Notice::info(message, now)));
    let (plan, news) = (
        model.update_plan_dialog(|plan, data| plan.on_poll(data, now)),
        report_retry_progress(model, now),
    );
    let report = if let Some(Dialog::Report(dialog)) = &mut model.dialog {
        dialog.on_poll(&model.data)
    } else {
        None
    };
    let is_old = model.screens.purchase.case_read_time().is_some_and(|at| {
        age(at, model.data.database_time_for_ages(now)) > SUPPORT_CASE_REFRESH_INTERVAL
    });
    let mut behind = stale_visible_records(model, now);
    behind.retain(|id| {
        !news
            .effects
            .iter()
            .any(|effect| matches!(effect, Effect::Open(read) if read == id))
    });
    let out = UiRequests {
        say: news.say.or(plan.say).or(message),
        ..plan
    }
    .with_effects(news.effects)
    .with_effects(report);
    out.with_effects(model.load_support_case_effect().filter(|_| is_old))
        .with_effects(behind.into_iter().map(Effect::Open))
}

/// Returns the number of overdue open payments that put no money at risk.
fn count_risk_free_payments(snapshot: &Snapshot) -> u64 {
    let counts = snapshot
        .set_aside
        .iter()
        .flat_map(OpenPaymentCountsWithoutRisk::nonzero_counts_with_labels);
    counts.map(|(count, _)| count).sum()
}

/// Returns the id of the payment record whose retry request is tracked by the dialog that shows an action's result.
fn retry_record_in_open_dialog(model: &Model) -> Option<&RecordId> {
    Some(model.plan_dialog_if_open()?.left_to_service()?.id)
}

/// Returns the visible records that changed or were read too long ago.
fn stale_visible_records(model: &Model, now: Now) -> Vec<RecordId> {
    let data = &model.data;
    let mut on_view: Vec<RecordId> = model
        .place
        .id_of_open_record()
        .into_iter()
        .chain(retry_record_in_open_dialog(model))
        .cloned()
        .collect();
    on_view.dedup();
    on_view.retain(|id| {
        let Some(kept) = data.records.get(id) else {
            return true;
        };
        let changed = data
            .latest_poll
            .find_listed_record(id)
            .is_some_and(|record| record.version != kept.detail.record.version);
        // A record with an open retry request is reread on every poll.
        let requested_retry = data
            .retry_requests
            .newest_for_record(id)
            .is_some_and(|seen| seen.request.state.is_open());
        // A decision ends as soon as the rows agree with it, and the record then leaves the lists that would show the change.
        let was_open = kept.open_resume_request().is_some();
        changed
            || requested_retry
            || was_open
            || age(kept.at, data.database_time_for_ages(now)) > RECORD_REFRESH_INTERVAL
    });
    on_view
}

/// Reports the progress of the retry requests that this operator waits for, and rereads the payment record of each
/// request that has ended.
pub fn report_retry_progress(model: &mut Model, now: Now) -> UiRequests {
    let (mut out, mut message) = (UiRequests::none(), Vec::new());
    for (request, words) in model
        .data
        .retry_requests
        .take_unreported_changes(&model.data.setup.context.operator, now)
    {
        // No notice is needed if the result page already shows it.
        message.extend(words.filter(|_| retry_record_in_open_dialog(model) != Some(&request.id)));
        if request.is_retry() && request.state == ResumeRequestState::Finished {
            model.data.retry_requests.to_count.push(request.id.clone());
        }
        let read_since = model
            .data
            .records
            .get(&request.id)
            .is_some_and(|record| record.at >= request.state_at);
        out.effects
            .extend((!request.state.is_open() && !read_since).then_some(Effect::Open(request.id)));
    }
    lookup::count_charges_of_finished_retries(model, now);
    let more = message.len().saturating_sub(1);
    // Prefer the first notice that needs attention.
    out.say = message
        .into_iter()
        .min_by_key(|notice| notice.role == StyleRole::Info);
    if let (Some(notice), 1..) = (&mut out.say, more) {
        notice.text = format!("{} See tab 8 for {more} more.", notice.text);
    }
    out
}
