//! Parsers for command-line values that have a structure.

use payments::ids::{EvidenceId, LogId};
use payments::time::{Instant, Seconds};
use settlement::time::{ReportDateParser, ReportTimeError};

/// The start of a time range.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimeRangeStart {
    At(Instant),
    /// The range starts this long before the database's current time.
    Back(Seconds),
}

impl TimeRangeStart {
    /// Returns the start of the range, given the database's current time.
    pub(crate) fn resolve_start_time(self, now: Instant) -> Instant {
        match self {
            Self::At(at) => at,
            Self::Back(length) => length.before(now),
        }
    }
}

pub(super) fn parse_audit_log_id(text: &str) -> Result<LogId, String> {
    let number = text.strip_prefix("au_").unwrap_or(text);
    number
        .parse()
        .map(LogId)
        .map_err(|_| "expected the id of an audit log row, such as au_17".to_owned())
}

pub(super) fn parse_lookup_id(text: &str) -> Result<EvidenceId, String> {
    let number = text.strip_prefix("ev_").unwrap_or(text);
    number
        .parse()
        .map(EvidenceId)
        .map_err(|_| "expected the id of a lookup, such as ev_17".to_owned())
}

/// Reads a duration, a date or a moment. A time without a zone is UTC, like every time that is shown.
pub(in crate::cli) fn since(text: &str) -> Result<TimeRangeStart, String> {
    let not_a_duration = match payments::setting::parse_duration_with_months(text) {
        Ok(length) => return Ok(TimeRangeStart::Back(length)),
        Err(why) => why,
    };
    ReportDateParser::default()
        .parse_timestamp(text, "")
        .map(TimeRangeStart::At)
        .map_err(|why| match why {
            ReportTimeError::Ambiguous(_, one, other) => {
                format!("the date may be {one} or {other}. Write it in that form")
            }
            ReportTimeError::Zone(zone) => {
                format!("the time zone {zone:?} is not known. Write its offset, such as +08:00")
            }
            ReportTimeError::NoTime(_)
            | ReportTimeError::Serial(_)
            | ReportTimeError::OtherOrder(_) => format!(
                "expected a time such as 2026-07-01 or 2026-07-01T12:00:00Z. Otherwise it \
                 {not_a_duration}"
            ),
        })
}

#[cfg(test)]
mod tests {
    use chrono::DateTime;

    use super::*;

    #[test]
    fn since_accepts_a_timestamp_or_a_duration() {
        let noon = DateTime::parse_from_rfc3339("2026-07-01T12:00:00Z")
            .unwrap()
            .to_utc();
        for text in [
            "2026-07-01T14:00:00+02:00",
            "2026-07-01 12:00Z",
            "1 Jul 2026 12:00",
            "01.07.2026 12:00",
        ] {
            assert_eq!(since(text), Ok(TimeRangeStart::At(noon)), "{text}");
        }
        assert_eq!(
            since("2026-07-01"),
            Ok(TimeRangeStart::At(Seconds(12 * 3_600).before(noon)))
        );
        assert!(
            since("01/07/2026")
                .unwrap_err()
                .contains("2026-07-01 or 2026-01-07")
        );
        assert_eq!(since("1M"), Ok(TimeRangeStart::Back(Seconds(2_630_016))));
        assert_eq!(
            since("2h").map(|since| since.resolve_start_time(noon).to_rfc3339()),
            Ok("2026-07-01T10:00:00+00:00".to_owned())
        );
        for wrong in ["", "yesterday", "2026-13-01", "-2h", "2"] {
            assert!(since(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn audit_log_id_parses_with_or_without_prefix() {
        assert_eq!(
            (parse_audit_log_id("au_17"), parse_audit_log_id("17")),
            (Ok(LogId(17)), Ok(LogId(17)))
        );
        assert!(parse_audit_log_id("ap_17").is_err() && parse_audit_log_id("").is_err());
    }
}
