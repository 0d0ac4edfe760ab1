//! Applies one message to the model and returns the effects. It uses no IO, clock or runtime.

use crate::dialog::group::Group;
use crate::dialog::plan::PlanDialog;
use crate::dialog::steps::Wish;
use crate::dialog::{Dialog, reader};
use crate::effect::{Effect, GroupTask, Run, TicketWish};
use crate::model::{Leave, Model};
use crate::msg::{GroupMsg, GuardMsg, Msg, Read, TicketMsg};
use crate::out::Out;
use crate::place::{Place, ScreenId};
use crate::texts::STILL_WRITING;
use crate::world::Acting;
use monitor::store_error::StoreError;
use payments::ids::RecordId;
use payments::time::Now;
use triage::candidates::Candidate;

mod apply;
pub mod command;
mod keys;
pub mod line;
mod look_up;
pub mod pending_tab;
mod polls;

pub fn update(model: &mut Model, msg: Msg, now: Now) -> Vec<Effect> {
    model.notice.take_if(|notice| !notice.is_current(now));
    let may_ask = matches!(msg, Msg::Key(_))
        && model
            .notice
            .as_ref()
            .is_none_or(|notice| notice.text != STILL_WRITING);
    let mut out = take(model, msg, now);
    if may_ask && model.files_in_progress > 0 && matches!(out.effects.as_slice(), [Effect::Quit]) {
        out = Out::caution(STILL_WRITING, now);
    }
    let effects = model.apply(out, now);
    let writes_file = |effect: &&Effect| {
        matches!(
            effect,
            Effect::Report(..) | Effect::Ticket(TicketWish::Refunds(..))
        )
    };
    model.files_in_progress += effects.iter().filter(writes_file).count();
    if effects.iter().any(|effect| matches!(effect, Effect::Quit)) {
        model.leave = Leave::Now;
    }
    effects
}

fn take(model: &mut Model, msg: Msg, now: Now) -> Out {
    if matches!(msg, Msg::Key(_) | Msg::Paste(_)) {
        model.pending_tab = None;
    }
    match msg {
        Msg::Key(chord) => return keys::press(model, chord, now),
        Msg::Paste(text) => return line::paste(model, &text, now),
        Msg::Focus => model.input.focus(now),
        Msg::Resumed => {
            // The data is stale after a suspension, and the next keys may be meant for another
            // program.
            model.input.focus(now);
            return Effect::PollNow.into();
        }
        Msg::Resized(width, height) => model.world.size = (width, height),
        Msg::Drawn => model.in_plan(|plan, _| plan.steps.on_screen.drawn(now)),
        Msg::Wake if let Some(effect) = look_up::send(model, now) => return effect.into(),
        Msg::Wake if model.pending_tab.is_some_and(|tab| tab.is_due(now)) => {
            return pending_tab::open(model);
        }
        Msg::Wake => model.in_plan(|plan, world| plan.expire(world, now)),
        Msg::Connected(facts) => {
            model.world.setup.context.role.clone_from(&facts.role);
            let message = model.world.facts.take().and_then(|before| before.read_only);
            if let Some(why) = &model.world.facts.insert(*facts).read_only
                && message.as_ref() != Some(why)
                && model.world.setup.acting == Acting::On
            {
                return Out::caution(format!("Read-only mode: {why}"), now);
            }
        }
        Msg::Polled(polled) => return polls::take(model, polled, now),
        Msg::RecordFacts(id, read) => return record(model, id, read, now),
        Msg::Found(text, result) => return found(model, &text, result.as_deref(), now),
        Msg::Guard(run, msg) => return answer(model, run, msg, now),
        Msg::Ticket(TicketMsg::Found(search_number, found)) => {
            let out = model
                .screens
                .find_box()
                .map(|find| find.on_found(search_number, found))
                .unwrap_or_default();
            // Do not change the page while the operator is typing, reading a plan or on another
            // screen.
            let waits = model.place == Place::Screen(ScreenId::TICKET) && model.is_browsing();
            return Out {
                go: out.go.filter(|_| waits),
                ..out
            };
        }
        Msg::Ticket(TicketMsg::Case(id, read)) if model.place.record() == Some(&id) => {
            return model.screens.answer.on_case(&model.world, id, read, now);
        }
        Msg::Ticket(TicketMsg::LookedUp(id, result)) if model.place.record() == Some(&id) => {
            model.screens.answer.on_look_up(&model.world, result);
        }
        Msg::Ticket(TicketMsg::Customer(id, payments)) if model.place.record() == Some(&id) => {
            model.screens.answer.on_customer(payments);
        }
        Msg::Ticket(TicketMsg::Case(..) | TicketMsg::LookedUp(..) | TicketMsg::Customer(..)) => {}
        Msg::Ticket(TicketMsg::Others(cause, since, found)) => {
            model.screens.answer.on_others(cause, since, found);
        }
        Msg::Notice(text) => return Out::info(text, now),
        Msg::Exported(text) => {
            model.files_in_progress = model.files_in_progress.saturating_sub(1);
            return Out {
                say: Some(crate::notice::Notice::slow_result(text, now)),
                ..Out::none()
            };
        }
        Msg::Terminate if let Some(run) = model.plan().and_then(PlanDialog::running_group) => {
            model.in_plan(|plan, _| plan.steps.wish = Wish::Stop);
            model.leave = Leave::WhenSettled;
            return Out::caution(
                "Shutdown requested. Waiting for the results of the current batch first.",
                now,
            )
            .and([Effect::Group(run, GroupTask::Stop)]);
        }
        Msg::Terminate if model.plan().is_some_and(|plan| plan.sent().is_some()) => {
            model.in_plan(|plan, _| plan.steps.wish = Wish::Stop);
            model.leave = Leave::WhenSettled;
            return Out::caution(
                "Shutdown requested. Waiting for the outcome of the running action first.",
                now,
            );
        }
        // Closing the dialog ensures that a pending read cannot lead to an action.
        Msg::Terminate => return Out::from(Effect::Quit).closing(),
    }
    Out::none()
}

fn record(model: &mut Model, id: RecordId, read: Read, now: Now) -> Out {
    let mut has_changed = false;
    model.world.trouble = match read {
        Ok(Some(mut facts)) => {
            let before = model.world.records.get(&id);
            has_changed = model.place.record() == Some(&id)
                && before
                    .is_some_and(|old| old.detail.record.version != facts.detail.record.version);
            model.world.keep(&mut facts);
            model.screens.answer.judge_again(&model.world);
            None
        }
        Ok(None) => Some((id, "there is no record with this scope and key".to_owned())),
        Err(error) => Some((id, error.to_string())),
    };
    // The support verdict uses the same rows, so it must not lag behind the record.
    polls::retry_news(model, now).and(model.read_case().filter(|_| has_changed))
}

fn found(model: &mut Model, text: &str, found: Result<&[Candidate], &StoreError>, now: Now) -> Out {
    match found {
        Err(error) => Out::caution(format!("The search failed: {error}."), now),
        // Never replace a dialog that the operator is reading.
        Ok(all) if model.dialog.is_some() => Out::info(
            format!(
                "{} found for {text}. Close this dialog and search again.",
                all.len()
            ),
            now,
        ),
        Ok([]) => Out::info(format!("No record matches {text}."), now),
        Ok([one]) => Out::to(Place::Record(one.id.clone(), model.place.screen())),
        Ok(several) => model.read(reader::found(text, several)),
    }
}

/// Updates the world from a response, then passes the response to the plan dialog that requested
/// it.
fn answer(model: &mut Model, run: Run, mut msg: GuardMsg, now: Now) -> Out {
    let is_look_up = look_up::is_run(model, run);
    // The responses of a look-up that a newer one has replaced are still true.
    if is_look_up || matches!(msg, GuardMsg::Group(GroupMsg::LookedUp(..))) {
        model.world.keep_from(&mut msg);
        let out = if let (GuardMsg::Group(msg), true) = (msg, is_look_up) {
            look_up::on_answer(model, msg, now)
        } else {
            Out::none()
        };
        return out.and(refresh_verdict(model));
    }
    let plan = match (&mut model.dialog, &msg) {
        (Some(Dialog::Plan(plan)), _) if plan.steps.run == run => plan,
        // Report the outcome even though its dialog was closed.
        (_, GuardMsg::Acted(acted)) => {
            return Out::info(
                format!(
                    "An earlier action ended with the outcome: {}.",
                    acted.outcome.as_str()
                ),
                now,
            )
            .and([Effect::PollNow]);
        }
        _ => return Out::none(),
    };
    if plan.running_group().is_some() {
        plan.steps
            .form
            .operator_input()
            .ticket
            .trim()
            .clone_into(&mut model.last_ticket);
        let out = plan.on_answer(&model.world, msg, now);
        let leaves = model.leave == Leave::WhenSettled && plan.running_group().is_none();
        if matches!(model.leave, Leave::WhenSettled | Leave::Now) {
            model.last_summary = plan.group().map(Group::summary);
        }
        return out.and(leaves.then_some(Effect::Quit));
    }
    let (GuardMsg::Acted(acted), Some(id)) = (&msg, plan.sent().cloned()) else {
        model.world.keep_from(&mut msg);
        return plan.on_answer(&model.world, msg, now);
    };
    if let Some(made) = plan
        .one()
        .and_then(|one| one.requested_retry(&acted.outcome))
    {
        model.world.retry_requests.expect(id.clone(), made.after);
    }
    if let Some(unstored) = acted
        .evidence
        .clone()
        .filter(|evidence| evidence.id.is_none())
    {
        model.world.keep_for_session(id.clone(), unstored);
    }
    if let Some(ticket) =
        Some(plan.steps.form.operator_input().ticket.trim()).filter(|ticket| !ticket.is_empty())
    {
        ticket.clone_into(&mut model.last_ticket);
    }
    let leaves = matches!(model.leave, Leave::WhenSettled | Leave::Now);
    model.last_outcome = leaves.then(|| (id, plan.steps.request, acted.outcome.clone()));
    model.world.keep_from(&mut msg);
    let out = plan
        .on_answer(&model.world, msg, now)
        .and(leaves.then_some(Effect::Quit));
    out.and(refresh_verdict(model))
}

/// Judges the open support case again, and returns the effect that rereads it.
fn refresh_verdict(model: &mut Model) -> Option<Effect> {
    // Scroll to the top of the new answer.
    model.screens.answer.from = 0;
    model.screens.answer.judge_again(&model.world);
    model.read_case()
}
