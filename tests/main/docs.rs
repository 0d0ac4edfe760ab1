//! Keeps the manual true. `UNSTUCK_BLESS=1 cargo test docs` rewrites its generated parts.

mod commands;
mod described;
mod limits;
mod links;
mod output;
mod pages;
mod recipes;
mod rules;
mod schema;
mod settings;
mod tables;
mod variables;
