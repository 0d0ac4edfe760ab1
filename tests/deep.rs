//! The deep tier: tests that start processes, inject faults, wait, or search exhaustively. `.ci/deep` runs them all.
//!
//! `cargo test --test deep deep::races` runs the tests of one file.

#[cfg(test)]
#[expect(dead_code, reason = "the other tier uses the rest")]
mod support;

#[cfg(test)]
mod deep {
    mod approval;
    mod bulk;
    mod citus;
    mod cluster;
    mod configuration;
    mod database_limits;
    mod databases;
    mod drill;
    mod faults;
    mod incidents;
    mod lab;
    mod manual;
    mod no_deletion;
    mod obedient;
    mod outage;
    mod outage_banner;
    mod own_service;
    mod polling;
    mod pooler;
    mod prometheus;
    mod pty;
    mod query_plans;
    mod races;
    mod recording;
    mod refunds;
    mod resend;
    mod resume;
    mod retry_command;
    mod schemas;
    mod service_retry;
    mod shards;
    mod simulator;
    mod standby;
    mod terminal;
    mod ticket;
    mod tour;
    mod upgrade;
    mod verdict_consistency;
}
