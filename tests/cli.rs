//! The command line, most of it by the real binary: exit codes, mistakes, plain output.

mod args;
mod candidates;
mod configuration;
mod database;
mod first_release;
mod metrics;
mod out;
mod privileges;
mod reconcile;
mod replay;
mod responses;
mod triage;
mod typed;
mod usage;
