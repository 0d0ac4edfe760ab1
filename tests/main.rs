//! The first tier, `cargo test`: the quick tests that need the binary or PostgreSQL, and the scans of the tree.

#[cfg(test)]
mod audit;
#[cfg(test)]
mod change_feed;
#[cfg(test)]
mod cli;
#[cfg(test)]
mod cluster;
#[cfg(test)]
mod corrections;
#[cfg(test)]
mod data_warnings;
#[cfg(test)]
mod docs;
#[cfg(test)]
mod init;
#[cfg(test)]
mod layers;
#[cfg(test)]
mod live_reconciliation;
#[cfg(test)]
mod lookups;
#[cfg(test)]
mod mapped;
#[cfg(test)]
mod no_deletion;
#[cfg(test)]
mod own_rules;
#[cfg(test)]
mod postgres;
#[cfg(test)]
mod presets;
#[cfg(test)]
mod providers;
#[cfg(test)]
mod purchases;
#[cfg(test)]
mod queries;
#[cfg(test)]
mod readiness;
#[cfg(test)]
mod rehearse;
#[cfg(test)]
mod resend;
#[cfg(test)]
mod resume;
#[cfg(test)]
mod roles;
#[cfg(test)]
mod shell;
#[cfg(test)]
mod signals;
#[cfg(test)]
mod simulator;
#[cfg(test)]
#[expect(dead_code, reason = "the other tier uses the rest")]
mod support;
#[cfg(test)]
mod tenants;
#[cfg(test)]
mod unindexed;
