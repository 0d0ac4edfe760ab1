//! Tests of the public interface of `console`.

#[cfg(test)]
mod all_clear;
#[cfg(test)]
mod approval;
#[cfg(test)]
mod bulk;
#[cfg(test)]
mod causes;
#[cfg(test)]
mod command_line;
#[cfg(test)]
mod conflicts;
#[cfg(test)]
mod dashboard;
mod databases;
#[cfg(test)]
mod drill;
#[cfg(test)]
mod export;
#[cfg(test)]
mod filters;
#[cfg(test)]
mod freshness;
#[cfg(test)]
mod help;
#[cfg(test)]
mod keys_input;
#[cfg(test)]
mod keys_keymap;
#[cfg(test)]
mod keys_pairs;
#[cfg(test)]
mod keys_safety;
#[cfg(test)]
mod live_reconciliation;
mod log;
#[cfg(test)]
mod lookups;
#[cfg(test)]
mod lower_bounds;
#[cfg(test)]
mod navigation;
#[cfg(test)]
mod payment_states;
#[cfg(test)]
mod plan_dialog;
#[cfg(test)]
mod quitting;
#[cfg(test)]
mod record_cache;
#[cfg(test)]
mod recording;
#[cfg(test)]
mod rules;
#[cfg(test)]
mod screens;
#[cfg(test)]
mod service_retry;
#[cfg(test)]
mod settlement;
#[cfg(test)]
mod signals;
#[cfg(test)]
mod support;
#[cfg(test)]
mod support_role;
#[cfg(test)]
mod ticket;
#[cfg(test)]
mod ui_theme;
#[cfg(test)]
mod window;
