//! Tests of the public interface of `config`.

#[cfg(test)]
mod responses;
#[cfg(test)]
#[expect(dead_code, reason = "the console's tests use the rest")]
#[path = "../../../console/tests/all/support.rs"]
mod support;
#[cfg(test)]
mod team_settings;
