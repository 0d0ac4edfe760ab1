//! The common and combined formats of Apache and nginx, and Envoy's default format.
//!
//! All three hold `[TIME] "REQUEST" STATUS`. The line is read from the left, so the referrer and
//! the user agent, which a client chooses freely, cannot supply a status.

use super::{
    AssumedTimeZone, LogLineError, LoggedHttpResponse, ParsedLogLine, parse_http_status,
    request_path, split_request_line, time, truncate_field_value,
};

pub(super) fn parse_combined_line(
    line: &str,
    zone: Option<AssumedTimeZone>,
) -> Option<Result<ParsedLogLine, LogLineError>> {
    let (head, rest) = split_at_quote(line)?;
    let (_, stamp) = head.strip_suffix("] ")?.rsplit_once('[')?;
    Some(parse_response(stamp, rest, zone))
}

fn parse_response(
    stamp: &str,
    rest: &str,
    zone: Option<AssumedTimeZone>,
) -> Result<ParsedLogLine, LogLineError> {
    let (request, rest) = split_at_quote(rest).ok_or(LogLineError::UnknownFormat)?;
    let status = match rest.split_whitespace().next() {
        // The client went away before a response was sent.
        Some("0" | "000" | "-") => return Ok(ParsedLogLine::Message),
        word => word
            .and_then(parse_http_status)
            .ok_or(LogLineError::UnknownFormat)?,
    };
    // A request that is not HTTP, such as a TLS handshake on a plain port, matches no filter.
    let (method, target) =
        split_request_line(request).unwrap_or((crate::MISSING_VALUE_PLACEHOLDER, ""));
    Ok(ParsedLogLine::Response(LoggedHttpResponse {
        at: time::parse_log_time(stamp, zone)?,
        status,
        method: Some(truncate_field_value(method)),
        path: Some(request_path(target)),
        key: None,
        scope: None,
        is_replay: false,
    }))
}

/// Splits at the first double quote that no backslash escapes.
pub(super) fn split_at_quote(text: &str) -> Option<(&str, &str)> {
    let mut bytes = text.bytes().enumerate();
    while let Some((at, byte)) = bytes.next() {
        if byte == b'\\' {
            bytes.next();
        } else if byte == b'"' {
            let (before, after) = text.split_at_checked(at)?;
            return Some((before, after.strip_prefix('"')?));
        }
    }
    None
}
