//! What a configuration may change about the console: its theme, its keys, and a team's links and filters.
//!
//! `config` checks a file against these, and `console` follows them. So neither has to know the other.

pub mod appearance;
pub mod key;
pub mod keymap;
pub mod own_keys;
pub mod team;
pub mod theme;
