//! The terminal user interface: model, messages, update, effects and screens.
//!
//! `update(&mut Model, Msg, Now) -> Vec<Effect>` and `view(&Model, &mut Frame, Now)` are pure. They
//! use no runtime, database, terminal or clock, so a test can check a key by comparing its effects.
//!
//! The caller must send [`msg::Msg::Drawn`] after each frame, send [`msg::Msg::Wake`] no later than
//! `Model::next_redraw_time`, and run the effects without awaiting them.
//!
//! The shell passes effects to the engine's worker, and its results come back as messages. With several databases there are
//! several complete consoles, so a plan that is made in one cannot reach another.
//!
//! A key becomes a request in `crates/controls/src/keymap/table.rs`. A new screen is a file in `screen` and a line in `screen.rs`, and a new
//! theme is a file in `themes` and a line in `crates/controls/src/theme.rs`, the only place that names colours.

mod dashboard;
pub mod data;
pub mod dialog;
pub mod drill;
pub mod effect;
pub mod keys;
pub mod list;
pub mod model;
pub mod msg;
pub mod multi_database;
pub mod navigation;
pub mod notice;
pub mod recording;
pub mod requests;
pub mod screen;
pub mod sheet;
pub mod tab;
pub mod texts;
pub mod ui;
pub mod update;
pub mod view;

pub use data::{ConsoleData, ConsoleSettings, WriteMode};
pub use effect::Effect;
pub use model::Model;
pub use msg::Msg;
pub use update::update;
pub use view::draw_frame;
