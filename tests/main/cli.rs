//! The command line, most of it by the real binary: exit codes, mistakes, plain output.

mod args;
mod candidates;
mod compatibility;
mod configuration;
mod database;
mod metrics;
mod order_ids;
mod output;
mod printed_commands;
mod privileges;
mod programs;
mod reconcile;
mod replay;
mod responses;
mod triage;
mod usage;
