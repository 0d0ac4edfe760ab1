//! The deep tier: tests that start processes, inject faults, wait, or search exhaustively. `.ci/deep` runs them all.
//!
//! `cargo test --test deep deep::races` runs the tests of one file.

#[cfg(test)]
#[expect(dead_code, reason = "the other tier uses the rest")]
mod support;

#[cfg(test)]
mod deep {
    mod agree;
    mod bulk;
    mod citus;
    mod cluster;
    mod databases;
    mod drill;
    mod faults;
    mod incidents;
    mod lab;
    mod lost;
    mod outage;
    mod own_service;
    mod pages;
    mod plans;
    mod polling;
    mod pooler;
    mod prometheus;
    mod proof;
    mod pty;
    mod races;
    mod recording;
    mod refunds;
    mod schemas;
    mod second;
    mod service_retry;
    mod shards;
    mod standby;
    mod story;
    mod tape;
    mod terminal;
    mod ticket;
    mod unlucky;
    mod upgrade;
}
