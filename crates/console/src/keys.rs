//! Turns the terminal's input into keys, and edits text fields.

pub mod field;
pub mod input;
