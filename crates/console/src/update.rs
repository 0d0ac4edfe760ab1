//! Applies one message to the model and returns the effects. It uses no IO, clock or runtime.

use crate::data::WriteMode;
use crate::dialog::batches::Batches;
use crate::dialog::form::FieldName;
use crate::dialog::plan::PlanDialog;
use crate::dialog::steps::StopRequest;
use crate::dialog::{Dialog, reader};
use crate::effect::{
    BulkPaymentTask, DialogRunNumber, Effect, RefundPurpose, Simulation, SupportScreenRequest,
};
use crate::model::{Model, QuitState};
use crate::msg::{
    BulkTaskResponse, Msg, PlanDialogResponse, RecordReadResult, RefundList, TicketScreenResponse,
};
use crate::navigation::{ConsolePage, ScreenId};
use crate::notice::Notice;
use crate::notice::NoticeTopic;
use crate::requests::{DialogToOpen, UiRequests};
use monitor::store_error::StoreError;
use payments::ids::RecordId;
use payments::time::Now;
use triage::candidates::PaymentSearchMatch;

mod apply;
pub mod command;
mod keys;
pub mod line;
mod lookup;
mod mouse;
pub mod panels;
pub mod pending_tab;
mod polls;

pub fn update(model: &mut Model, msg: Msg, now: Now) -> Vec<Effect> {
    model.notice.take_if(|notice| !notice.is_visible(now));
    let may_ask = matches!(msg, Msg::Key(_))
        && model
            .notice
            .as_ref()
            .is_none_or(|notice| !notice.is_about(NoticeTopic::ExportInProgress));
    let mut out = dispatch_ui_message(model, msg, now);
    if may_ask && model.files_in_progress > 0 && matches!(out.effects.as_slice(), [Effect::Quit]) {
        out = UiRequests::warn_of_export_in_progress(now);
    }
    let effects = model.apply_ui_requests(out, now);
    let writes_file = |effect: &&Effect| {
        matches!(
            effect,
            Effect::WriteReport(_)
                | Effect::Ticket(SupportScreenRequest::Refunds(_, RefundPurpose::WriteSheet))
        )
    };
    model.files_in_progress += effects.iter().filter(writes_file).count();
    if let (Some(drill), [Effect::Simulate(Simulation::Refunds(_))]) =
        (&mut model.drill, effects.as_slice())
    {
        drill.on_refunds_made(&model.data);
    }
    if effects.iter().any(|effect| matches!(effect, Effect::Quit)) {
        model.leave = QuitState::Now;
    }
    effects
}

fn dispatch_ui_message(model: &mut Model, msg: Msg, now: Now) -> UiRequests {
    if matches!(msg, Msg::Key(_) | Msg::Paste(_) | Msg::Click(_)) {
        model.pending_tab = None;
    }
    match msg {
        Msg::Key(chord) => return keys::handle_key_press(model, chord, now),
        Msg::Paste(text) => return line::handle_paste(model, &text, now),
        Msg::Click(target) => return mouse::click(model, target),
        Msg::Scroll(motion) => return mouse::scroll(model, motion, now),
        Msg::Panel(response) => panels::on_response(model, response, now),
        Msg::Focus => model.input.record_focus_gained(now),
        Msg::Resumed => {
            // The data is stale after a suspension, and the next keys may be meant for another
            // program.
            model.input.record_focus_gained(now);
            return Effect::PollNow.into();
        }
        Msg::Resized(width, height) => model.data.size = (width, height),
        Msg::Drawn => {
            model.update_plan_dialog(|plan, _| plan.steps.on_screen.record_first_draw_time(now));
        }
        Msg::Wake if let Some(effect) = lookup::send_look_up_if_due(model, now) => {
            return effect.into();
        }
        Msg::Wake if model.pending_tab.is_some_and(|tab| tab.is_due(now)) => {
            return pending_tab::apply_pending_tab_switch(model);
        }
        Msg::Wake if let Some(attempt) = model.take_due_proof(now) => {
            return DialogToOpen::Uncharged(attempt).into();
        }
        Msg::Wake => {
            return model.update_plan_dialog(|plan, data| plan.on_time_passed(data, now));
        }
        Msg::Connected(server) => {
            model.data.setup.context.role.clone_from(&server.role);
            let message = model.data.server.take().and_then(|before| before.read_only);
            if let Some(why) = &model.data.server.insert(*server).read_only
                && message.as_ref() != Some(why)
                && model.data.setup.acting == WriteMode::On
            {
                return UiRequests::show_caution_notice(format!("Read-only mode: {why}"), now);
            }
        }
        Msg::Polled(polled) => return polls::apply_poll_result(model, polled, now),
        Msg::RecordFacts(id, read) => return on_payment_record_loaded(model, id, read, now),
        Msg::Found(text, result) => {
            return on_record_search_result(model, &text, result.as_deref(), now);
        }
        Msg::Guard(run, msg) => return on_action_or_look_up_response(model, run, msg, now),
        Msg::Ticket(TicketScreenResponse::Found(search_number, found)) => {
            let out = model
                .screens
                .ticket_screen_mut()
                .map_or_default(|find| find.on_search_result(search_number, found));
            // Do not change the page while the operator is typing, reading a plan or on another
            // screen.
            let waits = model.place == ConsolePage::Screen(ScreenId::SUPPORT_TICKET)
                && model.has_no_dialog_or_prompt();
            return UiRequests {
                go: out.go.filter(|_| waits),
                ..out
            };
        }
        Msg::Ticket(TicketScreenResponse::Case(id, read))
            if model.place.id_of_open_record() == Some(&id) =>
        {
            return model
                .screens
                .purchase
                .on_support_case_loaded(&model.data, id, read, now);
        }
        Msg::Ticket(TicketScreenResponse::LookedUp(id, result))
            if model.place.id_of_open_record() == Some(&id) =>
        {
            for (id, evidence) in result.iter().flat_map(|all| &all.evidence) {
                model.data.keep_found_charges(id, evidence);
            }
            model
                .screens
                .purchase
                .on_look_up_result(&model.data, result);
        }
        Msg::Ticket(TicketScreenResponse::Customer(id, payments))
            if model.place.id_of_open_record() == Some(&id) =>
        {
            model.screens.purchase.on_customer_payments(payments);
        }
        Msg::Ticket(
            TicketScreenResponse::Case(..)
            | TicketScreenResponse::LookedUp(..)
            | TicketScreenResponse::Customer(..),
        ) => {}
        Msg::Ticket(TicketScreenResponse::Others(cause, since, found)) => {
            model.screens.purchase.on_similar_cases(cause, since, found);
        }
        Msg::Ticket(TicketScreenResponse::Refunds(purpose, list)) => {
            return on_refund_list(model, purpose, list, now);
        }
        Msg::Notice(text) => return UiRequests::info_notice(text, now),
        Msg::IncidentUnfolded => {
            if let Some(drill) = &mut model.drill {
                drill.on_incident_unfolded(&model.data, now);
            }
        }
        Msg::ReportProgress(as_of, progress) => {
            if let Some(Dialog::Report(dialog)) = &mut model.dialog {
                dialog.on_progress(as_of, progress);
            }
        }
        Msg::ReportDrafted(as_of, draft) => {
            if let Some(Dialog::Report(dialog)) = &mut model.dialog {
                dialog.on_draft(as_of, draft);
            }
        }
        Msg::Reported(status, text) => {
            if let Some(status) = status {
                model.data.report = Some((status, model.data.database_time_for_ages(now)));
            }
            model.files_in_progress = model.files_in_progress.saturating_sub(1);
            return UiRequests {
                say: Some(Notice::for_finished_slow_task(text, now)),
                ..UiRequests::none()
            };
        }
        Msg::Terminate
            if let Some(run) = model
                .plan_dialog_if_open()
                .and_then(PlanDialog::active_bulk_run_number) =>
        {
            model.update_plan_dialog(|plan, _| plan.steps.wish = StopRequest::Stop);
            model.leave = QuitState::WhenSettled;
            return UiRequests::show_caution_notice(
                "Shutdown requested. Waiting for the results of the current batch first.",
                now,
            )
            .with_effects([Effect::Group(run, BulkPaymentTask::Stop)]);
        }
        Msg::Terminate
            if model
                .plan_dialog_if_open()
                .is_some_and(|plan| plan.record_awaiting_action_result().is_some()) =>
        {
            model.update_plan_dialog(|plan, _| plan.steps.wish = StopRequest::Stop);
            model.leave = QuitState::WhenSettled;
            return UiRequests::show_caution_notice(
                "Shutdown requested. Waiting for the outcome of the running action first.",
                now,
            );
        }
        // Closing the dialog ensures that a pending read cannot lead to an action.
        Msg::Terminate => return UiRequests::from(Effect::Quit).with_close_dialog_request(),
    }
    UiRequests::none()
}

fn on_refund_list(
    model: &mut Model,
    purpose: RefundPurpose,
    list: Result<RefundList, StoreError>,
    now: Now,
) -> UiRequests {
    let mut out = UiRequests::none();
    if purpose == RefundPurpose::WriteSheet {
        model.files_in_progress = model.files_in_progress.saturating_sub(1);
        if list.is_ok() {
            let doubles = model.data.checklist().to_refund();
            model.data.weighed_for_sheets.extend(doubles);
        }
        let rows = list.iter().flat_map(|list| list.sheet.rows());
        (model.data.on_sheets).extend(rows.filter_map(|row| row.record.clone()));
        let text = list.as_ref().map_or_else(
            |error| format!("The refund sheet was not written: {error}."),
            |list| list.summary.clone(),
        );
        out.say = Some(Notice::for_finished_slow_task(text, now));
    }
    if let Some(Dialog::Refunds(dialog)) = &mut model.dialog {
        dialog.on_list(purpose, list);
        out.say = None;
    }
    out
}

fn on_payment_record_loaded(
    model: &mut Model,
    id: RecordId,
    read: RecordReadResult,
    now: Now,
) -> UiRequests {
    let mut has_changed = false;
    model.data.trouble = match read {
        Ok(Some(mut record)) => {
            let before = model.data.records.get(&id);
            has_changed = model.place.id_of_open_record() == Some(&id)
                && before
                    .is_some_and(|old| old.detail.record.version != record.detail.record.version);
            model.data.cache_record(&mut record);
            model.screens.purchase.recompute_verdict(&model.data);
            None
        }
        Ok(None) => Some((id, "there is no record with this scope and key".to_owned())),
        Err(error) => Some((id, error.to_string())),
    };
    // The support verdict uses the same rows, so it must not lag behind the record.
    polls::report_retry_progress(model, now)
        .with_effects(model.load_support_case_effect().filter(|_| has_changed))
}

fn on_record_search_result(
    model: &mut Model,
    text: &str,
    found: Result<&[PaymentSearchMatch], &StoreError>,
    now: Now,
) -> UiRequests {
    match found {
        Err(error) => UiRequests::show_caution_notice(format!("The search failed: {error}."), now),
        // Never replace a dialog that the operator is reading.
        Ok(all) if model.dialog.is_some() => UiRequests::info_notice(
            format!(
                "{} found for {text}. Close this dialog and search again.",
                all.len()
            ),
            now,
        ),
        Ok([]) => UiRequests::info_notice(format!("No record matches {text}."), now),
        Ok([one]) => UiRequests::navigate_to(ConsolePage::Purchase(
            one.id.clone(),
            model.place.underlying_screen_id(),
        )),
        Ok(several) => model.open_text_dialog(reader::search_results_page(text, several)),
    }
}

/// Updates the console's data from a response of the guard, then passes the response to the plan dialog that requested
/// it.
fn on_action_or_look_up_response(
    model: &mut Model,
    run: DialogRunNumber,
    mut msg: PlanDialogResponse,
    now: Now,
) -> UiRequests {
    let is_look_up = lookup::is_current_look_up(model, run);
    // The responses of a lookup that a newer one has replaced are still true.
    if is_look_up
        || matches!(
            msg,
            PlanDialogResponse::Group(BulkTaskResponse::LookedUp(..))
        )
    {
        model.data.cache_records_from_dialog_response(&mut msg);
        let out = if let (PlanDialogResponse::Group(msg), true) = (msg, is_look_up) {
            lookup::on_look_up_progress(model, msg, now)
        } else {
            UiRequests::none()
        };
        return out.with_effects(refresh_support_verdict(model));
    }
    let plan = match (&mut model.dialog, &msg) {
        (Some(Dialog::Plan(plan)), _) if plan.steps.run == run => plan,
        (Some(Dialog::Statement(dialog)), PlanDialogResponse::Group(response))
            if dialog.run == run =>
        {
            dialog.on_response(response.clone());
            return UiRequests::none();
        }
        // Report the outcome even though its dialog was closed.
        (_, PlanDialogResponse::Acted(acted)) => {
            return UiRequests::info_notice(
                format!(
                    "An earlier action ended with the outcome: {}.",
                    acted.outcome.as_str()
                ),
                now,
            )
            .with_effects([Effect::PollNow]);
        }
        _ => return UiRequests::none(),
    };
    if plan.active_bulk_run_number().is_some() {
        if let Some(dialog) = plan.resume_dialog() {
            let typed = |name| plan.steps.form.field_text(name).trim().to_owned();
            model.last_ticket = typed(FieldName::Ticket);
            // A statement's reason says where it comes from, which fits no other plan.
            if !dialog.is_stated() {
                model.last_reason = typed(FieldName::Reason);
            }
        }
        let out = plan.on_response(&model.data, msg, now);
        let requests = &mut model.data.retry_requests;
        // A poll may have brought the new request first.
        if let Some(left) = plan.left_to_service()
            && requests
                .newest_for_record(left.id)
                .map(|seen| seen.request.number)
                <= left.after
        {
            requests.track_own_retry_request(left.id.clone(), left.after);
        }
        let leaves =
            model.leave == QuitState::WhenSettled && plan.active_bulk_run_number().is_none();
        if matches!(model.leave, QuitState::WhenSettled | QuitState::Now) {
            model.last_summary = plan.batches().map(Batches::summary);
        }
        return out.with_effects(leaves.then_some(Effect::Quit));
    }
    let (PlanDialogResponse::Acted(acted), Some(id)) =
        (&msg, plan.record_awaiting_action_result().cloned())
    else {
        model.data.cache_records_from_dialog_response(&mut msg);
        return plan.on_response(&model.data, msg, now);
    };
    if let Some(ticket) =
        Some(plan.steps.form.operator_input().ticket.trim()).filter(|ticket| !ticket.is_empty())
    {
        ticket.clone_into(&mut model.last_ticket);
    }
    let leaves = matches!(model.leave, QuitState::WhenSettled | QuitState::Now);
    model.last_outcome = leaves.then(|| (id, plan.steps.request, acted.outcome.clone()));
    model.data.cache_records_from_dialog_response(&mut msg);
    let out = plan
        .on_response(&model.data, msg, now)
        .with_effects(leaves.then_some(Effect::Quit));
    out.with_effects(refresh_support_verdict(model))
}

/// Recomputes the verdict of the open customer support case, and returns the effect that rereads the case.
fn refresh_support_verdict(model: &mut Model) -> Option<Effect> {
    // Scroll to the top of the new answer.
    model.screens.purchase.from = 0;
    model.screens.purchase.recompute_verdict(&model.data);
    model.load_support_case_effect()
}
