//! The default lines of uvicorn and morgan. They have no time, so it has to stand in a prefix, such as
//! that of `kubectl logs --timestamps`.
//!
//! Both are read word by word from the left. A request target has no spaces, so a client cannot supply
//! a status.

use super::{
    AssumedTimeZone, LogLineError, LoggedHttpResponse, ParsedLogLine, parse_http_status,
    request_path, time, truncate_field_value,
};

/// The levels with which uvicorn begins its own messages.
const UVICORN_LEVELS: [&str; 4] = ["DEBUG:", "INFO:", "WARNING:", "ERROR:"];

pub(super) fn parse_uvicorn_or_morgan_line(
    line: &str,
    zone: Option<AssumedTimeZone>,
) -> Option<Result<ParsedLogLine, LogLineError>> {
    let line = strip_colour_codes(line);
    let words: Vec<&str> = line.split_whitespace().collect();
    // A quote or an equals sign before the request shows that it is a part of another format's value.
    let plain = words.iter().take_while(|word| !word.contains(['"', '=']));
    (0..=plain.count()).find_map(|start| {
        let (prefix, rest) = words.split_at_checked(start)?;
        let (method, target, status, no_time) = match *rest {
            // 10.0.0.7:51234 - "POST /pay HTTP/1.1" 409 Conflict
            ["-", method, target, version, status, ..] if version.starts_with("HTTP/") => {
                let method = method.strip_prefix('"')?;
                (method, target, status, LogLineError::NoTimeFromUvicorn)
            }
            // POST /pay 409 38 - 3.2 ms, or POST /pay 409 3.2 ms - 38
            [method, target, status, _, "-", _, "ms"]
            | [method, target, status, _, "ms", "-", _] => {
                (method, target, status, LogLineError::NoTimeFromMorgan)
            }
            _ => return None,
        };
        let is_method = !method.is_empty() && method.bytes().all(|byte| byte.is_ascii_uppercase());
        let status = parse_http_status(status).filter(|_| is_method)?;
        let response = |at| {
            ParsedLogLine::Response(LoggedHttpResponse {
                at,
                status,
                method: Some(truncate_field_value(method)),
                path: Some(request_path(target)),
                key: None,
                scope: None,
                is_replay: false,
            })
        };
        Some(match time::find_time_in_prefix(&prefix.join(" "), zone) {
            Err(LogLineError::NoTime) => Err(no_time),
            at => at.map(response),
        })
    })
}

/// Whether the line is one of uvicorn's own messages, such as `INFO:     Started server process`.
pub(super) fn is_uvicorn_message(line: &str) -> bool {
    let mut words = line.split_whitespace().take(4);
    !line.contains(" HTTP/") && words.any(|word| UVICORN_LEVELS.contains(&word))
}

/// Removes the terminal's colour codes, which morgan also writes into a pipe.
fn strip_colour_codes(line: &str) -> String {
    let mut parts = line.split("\u{1b}[");
    let first = parts.next().unwrap_or_default();
    let rest = parts.map(|part| {
        let code = part.trim_start_matches(|c: char| c.is_ascii_digit() || c == ';');
        code.strip_prefix('m').unwrap_or(part)
    });
    std::iter::once(first).chain(rest).collect()
}
