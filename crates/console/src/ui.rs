//! Safe text, layout and widgets.
//!
//! All colours are in [`controls::theme`], and all text reaches the terminal through [`canvas`]. This module
//! does not depend on screens, keys, messages, databases or clocks. Widgets only draw the data that
//! they are given.

pub mod canvas;
mod document;
pub mod layout;
pub mod line;
pub mod regions;
pub mod widgets;

pub use canvas::Canvas;
pub use controls::appearance::{Appearance, Mouse};
pub use controls::theme::{StyleRole, Theme};
pub(crate) use document::{document_lines, draw_purchases, page_lines, tone_role};
pub use line::{Line, Span};
