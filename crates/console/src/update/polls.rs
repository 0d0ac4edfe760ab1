//! Handles a poll: stores the snapshot, reports what changed, and rereads what is out of date.

use crate::dialog::Dialog;
use crate::effect::Effect;
use crate::list::Reading;
use crate::model::Model;
use crate::msg::Polled;
use crate::notice::Notice;
use crate::out::Out;
use crate::ui::Role;
use crate::world::latest_poll::{Freshness, PollAccepted};
use monitor::approvals;
use monitor::snapshot::{Signal, Snapshot};
use payments::ids::RecordId;
use payments::live::SetAside;
use payments::time::{Now, Seconds, age};

/// The intervals at which the open record and its order's case are reread.
const RECORD_LASTS: Seconds = Seconds(5);
const CASE_LASTS: Seconds = Seconds(15);

pub fn take(
    model: &mut Model,
    Polled {
        generation,
        result,
        next_try,
    }: Polled,
    now: Now,
) -> Out {
    let world = &mut model.world;
    let snapshot = match result {
        Ok(snapshot) => snapshot,
        Err(error) => {
            world.latest_poll.fail(generation, error, next_try, now);
            model.in_plan(|plan, world| plan.expire(world, now));
            return Out::none();
        }
    };
    let before = world.snapshot().map_or(0, without_risk);
    if let Some(history) = world.histories.get_mut(&Signal::Unknown) {
        history.discount(without_risk(&snapshot).saturating_sub(before));
    }
    for pulse in [Signal::Stuck, Signal::Unknown]
        .into_iter()
        .filter_map(|signal| snapshot.signal_count(signal))
    {
        world
            .histories
            .entry(pulse.signal)
            .or_default()
            .push(snapshot.db_now, pulse.count.least());
    }
    let is_back = matches!(world.freshness(now), Freshness::Lost(_));
    // The dialog of a plan for many payments follows its approval itself.
    let has_group = matches!(&model.dialog, Some(Dialog::Plan(plan)) if plan.group().is_some());
    let answered = world
        .snapshot()
        .filter(|_| !has_group)
        .and_then(|before| approvals::news(before, &snapshot, &world.setup.context));
    let retry_requests = snapshot.resumes.clone();
    if world.latest_poll.take(generation, snapshot, now) != PollAccepted::Shown {
        return Out::none();
    }
    world
        .retry_requests
        .listed(&retry_requests, &world.setup.context.operator);
    if let Some(drill) = &mut model.drill {
        drill.on_poll(world, now);
    }
    if model.dialog.is_none() && model.place.record().is_none() {
        model.world.forget_ended(now);
    }
    let message = model
        .sync(Reading::Yes)
        .or(is_back.then_some("The database is reachable again, and the data is current."));
    let message = answered
        .map(|news| Notice::caution(news, now))
        .or(message.map(|message| Notice::info(message, now)));
    let (plan, news) = (
        model.in_plan(|plan, world| plan.on_poll(world, now)),
        retry_news(model, now),
    );
    let is_old = model
        .screens
        .answer
        .read_at()
        .is_some_and(|at| age(at, model.world.db_now(now)) > CASE_LASTS);
    let mut behind = behind(model, now);
    behind.retain(|id| {
        !news
            .effects
            .iter()
            .any(|effect| matches!(effect, Effect::Open(read) if read == id))
    });
    let out = Out {
        say: news.say.or(plan.say).or(message),
        ..plan
    }
    .and(news.effects);
    out.and(model.read_case().filter(|_| is_old))
        .and(behind.into_iter().map(Effect::Open))
}

/// Returns the number of late open payments that put no money at risk.
fn without_risk(snapshot: &Snapshot) -> u64 {
    let counts = snapshot.set_aside.iter().flat_map(SetAside::counts);
    counts.map(|(count, _)| count).sum()
}

/// Returns the record whose retry request the result page tracks.
fn followed(model: &Model) -> Option<&RecordId> {
    model.plan()?.one()?.followed()
}

/// Returns the visible records that changed or were read too long ago.
fn behind(model: &Model, now: Now) -> Vec<RecordId> {
    let world = &model.world;
    let mut on_view: Vec<RecordId> = model
        .place
        .record()
        .into_iter()
        .chain(followed(model))
        .cloned()
        .collect();
    on_view.dedup();
    on_view.retain(|id| {
        let Some(kept) = world.records.get(id) else {
            return true;
        };
        let changed = world
            .latest_poll
            .record(id)
            .is_some_and(|record| record.version != kept.detail.record.version);
        // A record with an open retry request is reread on every poll.
        let requested_retry = world
            .retry_requests
            .get(id)
            .is_some_and(|seen| seen.request.state.is_open());
        // A decision ends as soon as the rows agree with it, and the record then leaves the lists that would show the change.
        let was_open = kept.requested_retry().is_some();
        changed || requested_retry || was_open || age(kept.at, world.db_now(now)) > RECORD_LASTS
    });
    on_view
}

/// Reports the progress of the retry requests that this operator waits for, and rereads their
/// records when they end.
pub fn retry_news(model: &mut Model, now: Now) -> Out {
    let (mut out, mut message) = (Out::none(), Vec::new());
    for (request, words) in model
        .world
        .retry_requests
        .take_news(&model.world.setup.context.operator, now)
    {
        // No notice is needed if the result page already shows it.
        message.extend(words.filter(|_| followed(model) != Some(&request.id)));
        let read_since = model
            .world
            .records
            .get(&request.id)
            .is_some_and(|facts| facts.at >= request.state_at);
        out.effects
            .extend((!request.state.is_open() && !read_since).then_some(Effect::Open(request.id)));
    }
    let more = message.len().saturating_sub(1);
    // Prefer the first notice that needs attention.
    out.say = message
        .into_iter()
        .min_by_key(|notice| notice.role == Role::Info);
    if let (Some(notice), 1..) = (&mut out.say, more) {
        notice.text = format!("{} See tab 8 for {more} more.", notice.text);
    }
    out
}
