//! The second tier, `cargo test --features deep`: what starts processes, kills them, waits, or walks through everything.
//!
//! Its tests are called `deep::…`: `cargo test --features deep deep::races` runs those of one file.

#[cfg(test)]
#[expect(dead_code, reason = "the other tier uses the rest")]
mod support;

#[cfg(test)]
mod deep {
    mod agree;
    mod bulk;
    mod citus;
    mod cli;
    mod cluster;
    mod databases;
    mod drill;
    mod faults;
    mod first_screen;
    mod handback;
    mod keys;
    mod lab;
    mod lookup;
    mod lost;
    mod model;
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
    mod shards;
    mod soak;
    mod standby;
    mod story;
    mod tape;
    mod team;
    mod terminal;
    mod ticket;
    mod unlucky;
    mod upgrade;
}
