//! Parses one line of an access log: combined, logfmt, JSON, that of AWS's load balancer, or the default of uvicorn or morgan.

mod combined;
mod fields;
mod json;
mod load_balancer;
mod logfmt;
mod time;
mod untimed;

use payments::time::{Instant, Seconds};

use crate::split::RawLine;

pub use fields::{AccessLogField, ConfiguredLogFieldNames};
pub use time::AssumedTimeZone;

/// How far a line's time may lie ahead of our clock.
const MAX_CLOCK_SKEW: Seconds = Seconds(120);

/// The most characters that are kept of a method, a path, a key or a scope.
const MAX_FIELD_CHARS: usize = 255;

#[derive(
    Debug,
    Clone,
    Copy,
    Default,
    PartialEq,
    Eq,
    serde::Serialize,
    serde::Deserialize,
    schemars::JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum AccessLogFormat {
    /// The format is detected separately for each line of the access log.
    #[default]
    Auto,
    /// The default format of nginx and Apache.
    Combined,
    /// Pairs such as `status=409`.
    Logfmt,
    /// One object on each line.
    Json,
}

/// One HTTP response that the service sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LoggedHttpResponse {
    pub at: Instant,
    pub status: u16,
    pub method: Option<String>,
    /// The path without its query, which may hold secrets.
    pub path: Option<String>,
    pub key: Option<String>,
    pub scope: Option<String>,
    /// Whether the response was a stored one that the service sent again.
    pub is_replay: bool,
}

/// The meaning of an access log line that was parsed successfully.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ParsedLogLine {
    Response(LoggedHttpResponse),
    /// The log line has an HTTP method but no status code, as when the start of a request is logged.
    Request,
    /// The log line is an application message that is neither a request nor a response.
    Message,
}

/// The reason why an access log line could not be parsed. Each message is phrased so that it can be printed after the
/// words "most often", and says which setting to change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum LogLineError {
    #[error("the line is not in the combined, logfmt or JSON format")]
    UnknownFormat,
    #[error("the line is not in the format that `format` names")]
    OtherFormat,
    #[error("the line is longer than 64 KiB")]
    TooLong,
    #[error("no HTTP status was found; name its field with `status` in [responses.fields]")]
    NoStatus,
    #[error("no readable time was found; name its field with `time` in [responses.fields]")]
    NoTime,
    #[error(
        "uvicorn's line has no time; add --timestamps to `kubectl logs` or `docker logs`, or put \
     %(asctime)s into the access formatter of uvicorn's --log-config"
    )]
    NoTimeFromUvicorn,
    #[error(
        "morgan's line has no time; use morgan(\"combined\"), or add --timestamps to `kubectl logs` \
     or `docker logs`"
    )]
    NoTimeFromMorgan,
    #[error(
        "Lograge's line has no time; add the field `time` in config.lograge.custom_options, or add \
     --timestamps to `kubectl logs` or `docker logs`"
    )]
    NoTimeFromLograge,
    #[error("the time has no zone; set `time_zone` in [responses]")]
    NoZone,
    #[error("the time is in the future; check the clocks and `time_zone`")]
    Future,
    #[error(
        "the `methods` filter is set, but no HTTP method was found; name its field with `method` \
     in [responses.fields]"
    )]
    NoMethod,
    #[error(
        "the `paths` filter is set, but no request path was found; name its field with `path` in \
     [responses.fields]"
    )]
    NoPath,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AccessLogParser {
    pub format: AccessLogFormat,
    pub fields: ConfiguredLogFieldNames,
    /// The time zone that is assumed for timestamps without one. If it is `None`, such lines are not parsed.
    pub zone: Option<AssumedTimeZone>,
}

impl AccessLogParser {
    pub fn parse(&self, line: RawLine<'_>, now: Instant) -> Result<ParsedLogLine, LogLineError> {
        let RawLine::Whole(bytes) = line else {
            return Err(LogLineError::TooLong);
        };
        let text = String::from_utf8_lossy(bytes);
        let entry = match json::unwrap_docker_log_line(&text) {
            Some(inner) => self.parse_text(&inner),
            None => self.parse_text(&text),
        }?;
        if let ParsedLogLine::Response(response) = &entry
            && response.at > MAX_CLOCK_SKEW.after(now)
        {
            return Err(LogLineError::Future);
        }
        Ok(entry)
    }

    /// Parses a line in the configured format, or tries each format if that is `Auto`. A format's parser returns `None`
    /// for a line that does not have its shape.
    fn parse_text(&self, text: &str) -> Result<ParsedLogLine, LogLineError> {
        let parsed = match self.format {
            AccessLogFormat::Auto => {
                let detected = json::parse_json_line(text, self)
                    .or_else(|| load_balancer::parse_line(text))
                    .or_else(|| combined::parse_combined_line(text, self.zone))
                    .or_else(|| untimed::parse_uvicorn_or_morgan_line(text, self.zone))
                    .or_else(|| logfmt::parse_logfmt_line(text, self))
                    .or_else(|| {
                        untimed::is_uvicorn_message(text).then_some(Ok(ParsedLogLine::Message))
                    });
                return detected.unwrap_or(Err(LogLineError::UnknownFormat));
            }
            AccessLogFormat::Combined => combined::parse_combined_line(text, self.zone),
            AccessLogFormat::Logfmt => logfmt::parse_logfmt_line(text, self),
            AccessLogFormat::Json => json::parse_json_line(text, self),
        };
        parsed.unwrap_or(Err(LogLineError::OtherFormat))
    }
}

/// Reads `409` or `409 Conflict`. Envoy and HTTP clients write 0 when no response was sent.
pub(crate) fn parse_http_status(text: &str) -> Option<u16> {
    let digits = text.split(' ').next().filter(|digits| digits.len() == 3)?;
    digits.parse().ok().filter(|code| (100..600).contains(code))
}

/// Splits `POST /payments HTTP/1.1` into its method and its target.
fn split_request_line(request: &str) -> Option<(&str, &str)> {
    let mut words = request.split(' ');
    let method = words.next()?;
    let is_method = !method.is_empty() && method.bytes().all(|byte| byte.is_ascii_uppercase());
    is_method.then_some((method, words.next()?))
}

/// Returns the path of a request target or of a whole URL.
fn request_path(target: &str) -> String {
    let target = target.split(['?', '#']).next().unwrap_or_default();
    match target.split_once("://") {
        Some((_, rest)) if !target.starts_with('/') => {
            let path = rest.split_once('/').map_or("", |(_, path)| path);
            truncate_field_value(&format!("/{path}"))
        }
        Some(_) | None => truncate_field_value(target),
    }
}

pub(crate) fn truncate_field_value(text: &str) -> String {
    text.chars().take(MAX_FIELD_CHARS).collect()
}
