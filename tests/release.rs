//! The tests that only `.ci/release` runs. `cargo test --test release release::` runs them without its other steps.

#[cfg(test)]
#[expect(dead_code, reason = "the other tiers use the rest")]
mod support;

#[cfg(test)]
mod release {
    mod simulator;
    mod soak;
}
