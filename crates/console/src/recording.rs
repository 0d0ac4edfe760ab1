//! A copy of the console for recordings, without customer data or free text.
//!
//! A second model receives every message of the real one. Private data is replaced in the message,
//! so nothing has to be found and hidden on the screen. The second model only draws, and its
//! effects are dropped.

use crate::out::Out;
use crate::place::Place;
use crate::world::Setup;
use ratatui::Frame;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::model::Model;
use super::msg::{Msg, Polled};
use super::update::update;
use super::view::view;
use crate::keys::key::{Chord, Key};
use payments::mask::Masks;
use payments::time::Now;

mod case;
mod free_text;
mod typed;

/// A console in which free text is replaced by `x`, and customers, cards and credentials are
/// masked.
#[derive(Debug)]
pub struct MaskedConsole {
    model: Model,
    masks: Masks,
}

impl MaskedConsole {
    /// Creates the masked console from the real console's setup.
    pub fn new(setup: Setup) -> Self {
        Self {
            model: Model::new(setup),
            masks: Masks::default(),
        }
    }

    pub fn size(&self) -> (u16, u16) {
        self.model.world.size
    }

    /// Draws the real console's screen with all private data masked.
    pub fn view(&self, frame: &mut Frame<'_>, now: Now) {
        view(&self.model, frame, now);
    }

    /// Handles a message just before the real console does.
    pub fn observe(&mut self, real: &Model, msg: &Msg, now: Now) {
        let opened = typed::opens(real, msg).and_then(|id| self.masked(&id));
        if let Some(msg) = self.without_free_text(real, msg, now) {
            drop(update(&mut self.model, msg, now));
        }
        if let Some(id) = opened {
            self.model
                .commands
                .push(format!("open {} {}", id.scope, id.key));
            self.model
                .apply(Out::to(Place::Record(id, self.model.place.screen())), now);
        }
    }

    /// Masks a message. Returns `None` if that fails, so that the recording shows less and never
    /// more.
    fn without_free_text(&mut self, real: &Model, msg: &Msg, now: Now) -> Option<Msg> {
        Some(match msg {
            // The command's arguments are masked in this model, so its line is closed instead of
            // run.
            Msg::Key(_) if typed::opens(real, msg).is_some() => Msg::Key(Chord::plain(Key::Esc)),
            Msg::Key(chord) => Msg::Key(typed::key(real, &self.model, *chord, now)),
            Msg::Paste(text) => Msg::Paste(typed::paste(real, text)),
            Msg::Focus => Msg::Focus,
            Msg::Resumed => Msg::Resumed,
            Msg::Resized(columns, rows) => Msg::Resized(*columns, *rows),
            Msg::Drawn => Msg::Drawn,
            Msg::Wake => Msg::Wake,
            Msg::Connected(facts) => Msg::Connected(self.masked(facts)?),
            Msg::Polled(Polled {
                generation,
                result,
                next_try,
            }) => {
                let mut result = result.as_deref().cloned().map_err(Clone::clone);
                if let Ok(snapshot) = &mut result {
                    free_text::of_snapshot(snapshot);
                }
                Msg::Polled(Polled {
                    generation: *generation,
                    result: self.masked(&result)?.map(Into::into),
                    next_try: *next_try,
                })
            }
            Msg::RecordFacts(id, read) => {
                let mut read = read.clone();
                if let Ok(Some(facts)) = &mut read {
                    free_text::of_facts(facts);
                }
                Msg::RecordFacts(self.masked(id)?, self.masked(&read)?)
            }
            Msg::Found(text, found) => Msg::Found(typed::stand_in(text), self.masked(found)?),
            Msg::Guard(run, response) => {
                let mut response = response.clone();
                free_text::mask_response(&mut response);
                Msg::Guard(*run, self.masked(&response)?)
            }
            Msg::Ticket(response) => {
                let mut response = response.clone();
                case::mask_response(&mut response);
                Msg::Ticket(self.masked(&response)?)
            }
            Msg::Notice(text) => Msg::Notice(
                self.masks
                    .hide(&free_text::mask_notice(text, real))
                    .into_owned(),
            ),
            Msg::Exported(text) => Msg::Exported(self.masks.hide(text).into_owned()),
            Msg::Terminate => Msg::Terminate,
        })
    }

    /// Masks every string in a value.
    fn masked<T: Serialize + DeserializeOwned>(&mut self, value: &T) -> Option<T> {
        let mut value = serde_json::to_value(value).ok()?;
        self.mask(&mut value);
        serde_json::from_value(value).ok()
    }

    fn mask(&mut self, value: &mut Value) {
        match value {
            Value::String(text) => {
                if let std::borrow::Cow::Owned(hidden) = self.masks.hide(text) {
                    *text = hidden;
                }
            }
            Value::Array(items) => items.iter_mut().for_each(|item| self.mask(item)),
            Value::Object(fields) => fields.values_mut().for_each(|field| self.mask(field)),
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }
}
