//! Parsers for command-line values that have a structure.

use std::convert::Infallible;

use chrono::DateTime;

use payments::ids::{EvidenceId, LogId};
use payments::time::{Instant, Seconds};

/// The start of a time range.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Since {
    At(Instant),
    /// This long before the database's current time.
    Back(Seconds),
}

impl Since {
    /// Returns the start of the range, given the database's current time.
    pub fn from(self, now: Instant) -> Instant {
        match self {
            Self::At(at) => at,
            Self::Back(length) => length.before(now),
        }
    }
}

pub(super) fn intent(text: &str) -> Result<LogId, String> {
    let number = text.strip_prefix("au_").unwrap_or(text);
    number
        .parse()
        .map(LogId)
        .map_err(|_| "expected the id of an audit log row, such as au_17".to_owned())
}

pub(super) fn look_up(text: &str) -> Result<EvidenceId, String> {
    let number = text.strip_prefix("ev_").unwrap_or(text);
    number
        .parse()
        .map(EvidenceId)
        .map_err(|_| "expected the id of a look-up, such as ev_17".to_owned())
}

/// The error for a flag or a setting that still names a folder of query files.
pub const NO_QUERIES: &str = "custom query files are no longer supported. Run `unstuck init`, which maps your tables \
 under [schemas.NAME] in unstuck.toml";

pub(super) fn no_queries(_: &str) -> Result<Infallible, &'static str> {
    Err(NO_QUERIES)
}

pub(super) fn since(text: &str) -> Result<Since, String> {
    if let Ok(at) = DateTime::parse_from_rfc3339(text) {
        return Ok(Since::At(at.to_utc()));
    }
    declared::length(text).map(Since::Back).map_err(|_| {
        "expected a time such as 2026-07-01T12:00:00Z or a duration such as 2h".to_owned()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_an_instant_or_a_length() {
        let noon = DateTime::parse_from_rfc3339("2026-07-01T12:00:00Z")
            .unwrap()
            .to_utc();
        assert_eq!(since("2026-07-01T14:00:00+02:00"), Ok(Since::At(noon)));
        assert_eq!(
            since("2h").map(|since| since.from(noon).to_rfc3339()),
            Ok("2026-07-01T10:00:00+00:00".to_owned())
        );
        for wrong in ["", "yesterday", "2026-07-01", "-2h", "2"] {
            assert!(since(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn an_intent_is_named_as_it_is_shown() {
        assert_eq!(
            (intent("au_17"), intent("17")),
            (Ok(LogId(17)), Ok(LogId(17)))
        );
        assert!(intent("ap_17").is_err() && intent("").is_err());
    }
}
