//! The first tier, `cargo test`: the quick tests that need the binary or PostgreSQL, and the scans of the tree.

#[cfg(test)]
#[expect(dead_code, reason = "the other tiers use the rest")]
mod support;

#[cfg(test)]
mod main {
    mod audit;
    mod change_feed;
    mod cli;
    mod cluster;
    mod corrections;
    mod data_warnings;
    mod docs;
    mod init;
    mod layers;
    mod live_reconciliation;
    mod lookups;
    mod mapped;
    mod no_deletion;
    mod obedient;
    mod own_rules;
    mod payers;
    mod postgres;
    mod presets;
    mod providers;
    mod purchases;
    mod queries;
    mod readiness;
    mod rehearse;
    mod resend;
    mod resume;
    mod roles;
    mod shell;
    mod signals;
    mod simulator;
    mod statements;
    mod tenants;
    mod unindexed;
}
