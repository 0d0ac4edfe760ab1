//! A copy of the console for recordings, without customer data or free text.
//!
//! A second model receives every message of the real one. Private data is replaced in the message,
//! so nothing has to be found and hidden on the screen. The second model only draws, and its
//! effects are dropped.

use std::sync::Arc;

use crate::data::ConsoleSettings;
use crate::navigation::ConsolePage;
use crate::requests::UiRequests;
use ratatui::Frame;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::model::Model;
use super::msg::{Msg, PanelResponse, ReportDraft, SnapshotPollResult};
use super::update::update;
use super::view::draw_frame;
use controls::key::{Chord, Key};
use monitor::snapshot::Snapshot;
use payments::answer::DatabaseQueryOutcome;
use payments::time::Now;
use reconcile::rule::RuleState;
use safetext::mask::SensitiveDataMasker;

mod case;
mod free_text;
mod typed;

/// A console in which free text is replaced by `x`, and customers, cards and credentials are
/// masked.
#[derive(Debug)]
pub struct MaskedConsole {
    model: Model,
    masks: SensitiveDataMasker,
    /// The newest snapshot, and its masked copy.
    last: Option<(Arc<Snapshot>, Arc<Snapshot>)>,
}

impl MaskedConsole {
    /// Creates the masked console from the real console's setup.
    pub fn new(setup: ConsoleSettings) -> Self {
        Self {
            model: Model::new(setup),
            masks: SensitiveDataMasker::default(),
            last: None,
        }
    }

    pub fn size(&self) -> (u16, u16) {
        self.model.data.size
    }

    /// Draws the real console's screen with all private data masked.
    pub fn draw(&self, frame: &mut Frame<'_>, now: Now) {
        draw_frame(&self.model, frame, now);
    }

    /// Applies a masked copy of a message to the recording's console, just before the real console handles it.
    pub fn apply_masked_copy_of_message(&mut self, real: &Model, msg: &Msg, now: Now) {
        let opened =
            typed::record_opened_by_command(real, msg).and_then(|id| self.masked_copy(&id));
        if let Some(msg) = self.masked_message(real, msg, now) {
            drop(update(&mut self.model, msg, now));
        }
        if let Some(id) = opened {
            self.model
                .commands
                .push(format!("open {} {}", id.scope, id.key));
            self.model.apply_ui_requests(
                UiRequests::navigate_to(ConsolePage::Purchase(
                    id,
                    self.model.place.underlying_screen_id(),
                )),
                now,
            );
        }
    }

    /// Returns a copy of a console message with its private data masked. Returns `None` if masking fails, so that the
    /// recording omits the message instead of revealing data.
    fn masked_message(&mut self, real: &Model, msg: &Msg, now: Now) -> Option<Msg> {
        Some(match msg {
            // The command's arguments are masked in this model, so its line is closed instead of
            // run.
            Msg::Key(_) if typed::record_opened_by_command(real, msg).is_some() => {
                Msg::Key(Chord::without_modifier(Key::Esc))
            }
            Msg::Key(chord) => Msg::Key(typed::mask_key_press(real, &self.model, *chord, now)),
            Msg::Paste(text) => Msg::Paste(typed::mask_pasted_text(real, text)),
            Msg::Click(target) => Msg::Click(self.masked_copy(target)?),
            Msg::Scroll(motion) => Msg::Scroll(*motion),
            Msg::Panel(response) => {
                let mut response = response.clone();
                if let PanelResponse::LogPage(_, Ok(entries)) = &mut response {
                    entries.iter_mut().for_each(free_text::mask_log_entry);
                }
                Msg::Panel(self.masked_copy(&response)?)
            }
            Msg::Focus => Msg::Focus,
            Msg::Resumed => Msg::Resumed,
            Msg::Resized(columns, rows) => Msg::Resized(*columns, *rows),
            Msg::Drawn => Msg::Drawn,
            Msg::Wake => Msg::Wake,
            Msg::Connected(server) => Msg::Connected(self.masked_copy(server)?),
            Msg::Polled(SnapshotPollResult {
                generation,
                result,
                next_try,
            }) => {
                let result = match result {
                    Ok(snapshot) => Ok(self.masked_snapshot(snapshot)?),
                    Err(error) => Err(self.masked_copy(error)?),
                };
                Msg::Polled(SnapshotPollResult {
                    generation: *generation,
                    result,
                    next_try: *next_try,
                })
            }
            Msg::RecordFacts(id, read) => {
                let mut read = read.clone();
                if let Ok(Some(server)) = &mut read {
                    free_text::mask_record_free_text(server);
                }
                Msg::RecordFacts(self.masked_copy(id)?, self.masked_copy(&read)?)
            }
            Msg::Found(text, found) => {
                Msg::Found(typed::masked_text(text), self.masked_copy(found)?)
            }
            Msg::Guard(run, response) => {
                let mut response = response.clone();
                free_text::mask_plan_dialog_response(&mut response);
                Msg::Guard(*run, self.masked_copy(&response)?)
            }
            Msg::Ticket(response) => {
                let mut response = response.clone();
                case::mask_ticket_response(&mut response);
                Msg::Ticket(self.masked_copy(&response)?)
            }
            Msg::Notice(text) => Msg::Notice(
                self.masks
                    .mask_text(&free_text::mask_notice(text, real))
                    .into_owned(),
            ),
            Msg::ReportDrafted(as_of, draft) => Msg::ReportDrafted(
                *as_of,
                match draft {
                    // The summary is masked already, and the list of customers never is.
                    Ok(draft) => Ok(Box::new(ReportDraft {
                        files: Vec::new(),
                        ..(**draft).clone()
                    })),
                    Err(why) => Err(self.masks.mask_text(why).into_owned()),
                },
            ),
            Msg::ReportProgress(as_of, progress) => Msg::ReportProgress(*as_of, *progress),
            Msg::Reported(status, text) => {
                Msg::Reported(*status, self.masks.mask_text(text).into_owned())
            }
            Msg::IncidentUnfolded => Msg::IncidentUnfolded,
            Msg::Terminate => Msg::Terminate,
        })
    }

    /// Masks a snapshot. Its long lists grow with the incident and seldom change, so each is masked only when it has.
    fn masked_snapshot(&mut self, real: &Arc<Snapshot>) -> Option<Arc<Snapshot>> {
        let mut short = Snapshot::clone(real);
        short.stuck = Arc::new(DatabaseQueryOutcome::not_known(""));
        short.unknown = Arc::clone(&short.stuck);
        (short.survey, short.details) = (None, Arc::default());
        for summary in &mut short.live {
            summary.findings = Vec::new();
        }
        for rule in &mut short.rules {
            if let RuleState::Violated { breaches, .. } = &mut rule.state {
                *breaches = Vec::new();
            }
        }
        free_text::mask_snapshot(&mut short);
        let mut masked = self.masked_copy(&short)?;
        masked.stuck = self.masked_part(real, |all| Some(&all.stuck))?;
        masked.unknown = self.masked_part(real, |all| Some(&all.unknown))?;
        masked.survey = self.masked_part(real, |all| Some(&all.survey))?;
        masked.details = self.masked_part(real, |all| Some(&all.details))?;
        for (nth, summary) in masked.live.iter_mut().enumerate() {
            summary.findings = self.masked_part(real, |all| Some(&all.live.get(nth)?.findings))?;
        }
        for (nth, rule) in masked.rules.iter_mut().enumerate() {
            if let RuleState::Violated { breaches, .. } = &mut rule.state {
                *breaches = self.masked_part(real, |all| match &all.rules.get(nth)?.state {
                    RuleState::Violated { breaches, .. } => Some(breaches),
                    RuleState::Holds { .. }
                    | RuleState::NotKnown { .. }
                    | RuleState::Off { .. } => None,
                })?;
            }
        }
        let masked = Arc::new(masked);
        self.last = Some((Arc::clone(real), Arc::clone(&masked)));
        Some(masked)
    }

    fn masked_part<T: Clone + PartialEq + Serialize + DeserializeOwned>(
        &mut self,
        real: &Snapshot,
        part_of: impl Fn(&Snapshot) -> Option<&T>,
    ) -> Option<T> {
        if let Some((before, masked)) = &self.last
            && part_of(before) == part_of(real)
        {
            return part_of(masked).cloned();
        }
        self.masked_copy(part_of(real)?)
    }

    /// Returns a copy of a value in which the sensitive data in every string is masked.
    fn masked_copy<T: Serialize + DeserializeOwned>(&mut self, value: &T) -> Option<T> {
        let mut value = serde_json::to_value(value).ok()?;
        self.mask_json_strings(&mut value);
        serde_json::from_value(value).ok()
    }

    fn mask_json_strings(&mut self, value: &mut Value) {
        match value {
            Value::String(text) => {
                if let std::borrow::Cow::Owned(hidden) = self.masks.mask_text(text) {
                    *text = hidden;
                }
            }
            Value::Array(items) => items
                .iter_mut()
                .for_each(|item| self.mask_json_strings(item)),
            Value::Object(fields) => {
                for field in fields.values_mut() {
                    self.mask_json_strings(field);
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }
}
