//! Keys: their names, the table of what they do, and the fields that take typed text.

pub mod field;
pub mod input;
pub mod key;
pub mod keymap;
pub mod own;
