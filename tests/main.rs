//! The first tier, `cargo test`: what is pure, the store on one shared PostgreSQL, the screens.

#[cfg(test)]
mod age;
#[cfg(test)]
mod audit;
#[cfg(test)]
mod bulk;
#[cfg(test)]
mod calm;
#[cfg(test)]
mod causes;
#[cfg(test)]
mod cli;
#[cfg(test)]
mod cluster;
#[cfg(test)]
mod corrections;
#[cfg(test)]
mod docs;
#[cfg(test)]
mod drill;
#[cfg(test)]
mod fleet;
#[cfg(test)]
mod flows;
#[cfg(test)]
mod habits;
#[cfg(test)]
mod init;
#[cfg(test)]
mod keys;
#[cfg(test)]
mod layers;
#[cfg(test)]
mod linked;
#[cfg(test)]
mod live;
#[cfg(test)]
mod lower_bounds;
#[cfg(test)]
mod mapped;
#[cfg(test)]
mod own_rules;
#[cfg(test)]
mod postgres;
#[cfg(test)]
mod presets;
#[cfg(test)]
mod proof;
#[cfg(test)]
mod providers;
#[cfg(test)]
mod purchases;
#[cfg(test)]
mod queries;
#[cfg(test)]
mod reconciliation;
#[cfg(test)]
mod recording;
#[cfg(test)]
mod rehearse;
#[cfg(test)]
mod resume;
#[cfg(test)]
mod roles;
#[cfg(test)]
mod screens;
#[cfg(test)]
mod second;
#[cfg(test)]
mod service_retry;
#[cfg(test)]
mod shell;
#[cfg(test)]
mod simulator;
#[cfg(test)]
#[expect(dead_code, reason = "the other tier uses the rest")]
mod support;
#[cfg(test)]
#[cfg(test)]
mod ticket;
