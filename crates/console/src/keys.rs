//! Key names, key bindings and text fields.

pub mod field;
pub mod input;
pub mod key;
pub mod keymap;
pub mod own;
