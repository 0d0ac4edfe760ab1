//! The common and combined formats of Apache and nginx, and Envoy's default format.
//!
//! All three hold `[TIME] "REQUEST" STATUS`. The line is read from the left, so the referrer and
//! the user agent, which a client chooses freely, cannot supply a status.

use super::{Entry, Fault, Response, Zone, parse_status, path_of, shortened, split_request, time};

pub(super) fn parse(line: &str, zone: Option<Zone>) -> Option<Result<Entry, Fault>> {
    let (head, rest) = split_at_quote(line)?;
    let (_, stamp) = head.strip_suffix("] ")?.rsplit_once('[')?;
    Some(parse_response(stamp, rest, zone))
}

fn parse_response(stamp: &str, rest: &str, zone: Option<Zone>) -> Result<Entry, Fault> {
    let (request, rest) = split_at_quote(rest).ok_or(Fault::UnknownFormat)?;
    let status = match rest.split_whitespace().next() {
        // The client went away before a response was sent.
        Some("0" | "000" | "-") => return Ok(Entry::Message),
        word => word.and_then(parse_status).ok_or(Fault::UnknownFormat)?,
    };
    // A request that is not HTTP, such as a TLS handshake on a plain port, matches no filter.
    let (method, target) = split_request(request).unwrap_or((crate::ABSENT, ""));
    Ok(Entry::Response(Response {
        at: time::parse(stamp, zone)?,
        status,
        method: Some(shortened(method)),
        path: Some(path_of(target)),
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
