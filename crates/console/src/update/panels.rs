//! Reads what only one panel needs, and only while a frame shows that panel. One read runs at a time.

use crate::effect::{Effect, PanelRequest};
use crate::model::Model;
use crate::msg::PanelResponse;
use crate::navigation::{ConsolePage, ScreenId};
use crate::ui::regions::Regions;
use monitor::checking::FirstRead;
use monitor::snapshot::OperatorAttentionLevel;
use monitor::traffic::TrafficRequest;
use payments::time::{Instant, Now, Seconds, age};

const TRAFFIC_INTERVAL: Seconds = Seconds(4);
const IDLE_TRAFFIC_INTERVAL: Seconds = Seconds(30);
/// The pause after a read that has failed or has not answered.
const RETRY_DELAY: Seconds = Seconds(30);
/// After a read of the traffic, the next one waits this many times as long, unless the scans set the pace.
const PAUSE_TO_READ_RATIO: i32 = 20;

/// When each panel may read again.
#[derive(Debug, Default)]
pub struct PanelSchedule {
    traffic_asked: Instant,
    traffic: Instant,
    log: Instant,
}

/// Returns the read that is due for the frame that was just drawn.
pub(crate) fn due_read(model: &mut Model, shown: &Regions, now: Now) -> Option<Effect> {
    if model.data.data_freshness(now).is_outdated() {
        return None;
    }
    if model.place == ConsolePage::Screen(ScreenId::AUDIT_LOG) && now.0 >= model.panels.log {
        let ids = model.screens.log_screen_mut()?.wanted_page(&model.data)?;
        model.panels.log = RETRY_DELAY.after(now.0);
        return Some(Effect::Panel(PanelRequest::LogPage(ids)));
    }
    if now.0 < model.panels.traffic {
        return None;
    }
    let request = traffic_request(model, shown)?;
    model.panels.traffic_asked = now.0;
    model.panels.traffic = RETRY_DELAY.after(now.0);
    Some(Effect::Panel(PanelRequest::Traffic(request)))
}

fn traffic_request(model: &Model, shown: &Regions) -> Option<TrafficRequest> {
    let (traffic, since) = (&model.data.traffic, shown.traffic_since?);
    let snapshot = model.data.snapshot()?;
    if snapshot.checking.contains(&FirstRead::Scan) {
        return None;
    }
    let at = snapshot.scanned_at.unwrap_or(snapshot.db_now);
    let interval = if model.data.attention == OperatorAttentionLevel::Close {
        TRAFFIC_INTERVAL
    } else {
        IDLE_TRAFFIC_INTERVAL
    };
    let old = traffic.counted_until().map(|until| age(until, at));
    let lacks_latest = shown.shows_latest_payments && traffic.latest().is_none();
    if !lacks_latest
        && old.is_some_and(|old| old < Seconds(60))
        && let Some(period) = traffic
            .older_period(since)
            .or_else(|| traffic.outdated_period(since))
    {
        return Some(TrafficRequest {
            period,
            latest: None,
        });
    }
    (lacks_latest || old.is_none_or(|old| old >= interval)).then(|| TrafficRequest {
        period: traffic.newest_period(at),
        latest: shown
            .shows_latest_payments
            .then(|| traffic.period_of_latest(at)),
    })
}

pub(super) fn on_response(model: &mut Model, response: PanelResponse, now: Now) {
    match response {
        PanelResponse::Traffic(Ok(reading)) => {
            let is_scanned = model
                .data
                .snapshot()
                .is_some_and(|snapshot| snapshot.scanned_at.is_some());
            let ratio = if is_scanned { 0 } else { PAUSE_TO_READ_RATIO };
            let pause = (now.0 - model.panels.traffic_asked) * ratio;
            model.panels.traffic = model.panels.traffic.min(now.0 + pause);
            model.data.traffic.add(reading);
            model.data.traffic_error = None;
        }
        PanelResponse::Traffic(Err(why)) => model.data.traffic_error = Some(why.to_string()),
        PanelResponse::LogPage(ids, entries) => {
            if entries.is_ok() {
                model.panels.log = now.0;
            }
            if let Some(log) = model.screens.log_screen_mut() {
                log.on_page(&model.data, &ids, entries);
            }
        }
    }
}
