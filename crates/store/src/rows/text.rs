//! Parses the text form of times and numbers, in which the results of a batch arrive.

use chrono::{NaiveDate, NaiveTime};
use payments::time::Instant;

/// Parses a `timestamptz` in ISO style and UTC, such as `2026-07-01 12:00:00.5+00`.
///
/// The infinities, and years beyond our range, become the earliest or the latest instant.
pub(super) fn parse_timestamptz(text: &str) -> Option<Instant> {
    match text {
        "infinity" => return Some(Instant::MAX_UTC),
        "-infinity" => return Some(Instant::MIN_UTC),
        _ => {}
    }
    let (text, is_bc) = text
        .strip_suffix(" BC")
        .map_or((text, false), |rest| (rest, true));
    let (date, time) = text.strip_suffix("+00")?.split_once(' ')?;
    let mut numbers = date.split('-');
    let year: i32 = numbers.next()?.parse().ok()?;
    let month = numbers.next()?.parse().ok()?;
    let day = numbers.next()?.parse().ok()?;
    let year = if is_bc { 1 - year } else { year };
    let time: NaiveTime = time.parse().ok()?;
    let date = NaiveDate::from_ymd_opt(year, month, day);
    Some(date.map_or(Instant::MAX_UTC, |date| date.and_time(time).and_utc()))
}

/// Parses a `numeric` into its digits and the number of them that follow the point. `NaN` and the
/// infinities are not numbers.
pub(super) fn parse_numeric(text: &str) -> Option<(i128, u32)> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let fraction = fraction.trim_end_matches('0');
    let digits = [whole, fraction].concat().parse().ok()?;
    Some((digits, u32::try_from(fraction.len()).ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamptz_text_is_parsed_including_bc_years_and_infinity() {
        let micros = |text| parse_timestamptz(text).map(|at| at.timestamp_micros());
        assert_eq!(micros("1970-01-01 00:00:01.5+00"), Some(1_500_000));
        assert_eq!(micros("1969-12-31 23:59:59+00"), Some(-1_000_000));
        assert_eq!(
            micros("0001-01-01 00:00:00+00 BC"),
            Some(-62_167_219_200_000_000)
        );
        assert_eq!(
            parse_timestamptz("294276-12-31 23:59:59+00"),
            Some(Instant::MAX_UTC)
        );
        assert_eq!(parse_timestamptz("-infinity"), Some(Instant::MIN_UTC));
        assert_eq!(parse_timestamptz("1970-01-01 00:00:00+02"), None);
    }

    #[test]
    fn numeric_text_is_parsed_without_losing_digits() {
        assert_eq!(parse_numeric("9999.990"), Some((999_999, 2)));
        assert_eq!(parse_numeric("-0.05"), Some((-5, 2)));
        assert_eq!(parse_numeric("30000"), Some((30_000, 0)));
        assert_eq!(parse_numeric("NaN"), None);
    }
}
