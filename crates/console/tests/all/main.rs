//! Tests of the public interface of `console`.

#[cfg(test)]
mod keys_input;
#[cfg(test)]
mod keys_keymap;
#[cfg(test)]
mod ui_theme;
