//! The access log of AWS's Application Load Balancer.
//!
//! Its fields are read by their position. All that a client can choose comes after the status.

use super::{
    LogLineError, LoggedHttpResponse, ParsedLogLine, parse_http_status, request_path,
    split_request_line, time, truncate_field_value,
};

const CONNECTION_TYPES: [&str; 6] = ["http", "https", "h2", "grpcs", "ws", "wss"];

pub(super) fn parse_line(line: &str) -> Option<Result<ParsedLogLine, LogLineError>> {
    let (fields, request) = line.split_once(" \"")?;
    let fields: Vec<&str> = fields.split(' ').collect();
    // The type, the time, the balancer, two addresses, three durations, two statuses and two sizes.
    let [kind, at, _, _, _, _, _, _, status, _, _, _] = fields[..] else {
        return None;
    };
    if !CONNECTION_TYPES.contains(&kind) {
        return None;
    }
    // The balancer's status is the one that the client got. It is a dash if none was sent.
    let Some(status) = parse_http_status(status) else {
        return Some(Ok(ParsedLogLine::Request));
    };
    let request = split_request_line(request);
    Some(time::parse_log_time(at, None).map(|at| {
        ParsedLogLine::Response(LoggedHttpResponse {
            at,
            status,
            method: request.map(|(method, _)| truncate_field_value(method)),
            path: request.map(|(_, target)| request_path(target)),
            key: None,
            scope: None,
            is_replay: false,
        })
    }))
}
