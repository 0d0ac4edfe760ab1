//! The console as a value: model, messages, update, effects, screens.
//!
//! `update(&mut Model, Msg, Now) -> Vec<Effect>` and `view(&Model, &mut Frame, Now)` are pure: the
//! program less the world. Must not know: runtime, database, terminal, clock. What a key would do
//! is therefore an equality test.
//!
//! For the shell: after each frame that was written, send [`msg::Msg::Drawn`]; sleep no longer than
//! until `Model::next_wake`, then send [`msg::Msg::Wake`]; run the effects; never await one.

pub mod decision;
pub mod dialog;
pub mod drill;
pub mod effect;
pub mod film;
pub mod fleet;
pub mod handed;
pub mod keys;
pub mod list;
pub mod model;
pub mod msg;
pub mod notice;
pub mod out;
pub mod place;
pub mod screen;
pub mod sheet;
pub mod sides;
pub mod signals;
pub mod tab;
pub mod ui;
pub mod update;
pub mod view;
pub mod world;

pub use effect::Effect;
pub use model::Model;
pub use msg::Msg;
pub use update::update;
pub use view::view;
pub use world::{Acting, Setup, World};
