//! Finds the status, the time and the request among the named fields of a JSON or logfmt line.

use std::borrow::Cow;
use std::collections::BTreeMap;

use payments::setting::OneOrMore;
use payments::time::Instant;

use super::{AccessLogParser, LogLineError, LoggedHttpResponse, ParsedLogLine};
use super::{parse_http_status, request_path, split_request_line, time, truncate_field_value};

#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Deserialize, schemars::JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum AccessLogField {
    /// The field with the time of the response.
    Time,
    /// The field with the HTTP status. Write a list if errors have it in another field.
    Status,
    /// The field with the HTTP method.
    Method,
    /// The field with the request's path.
    Path,
    /// The field with the idempotency key.
    Key,
    /// The field with the key's scope, such as the tenant.
    Scope,
    /// The field that marks a replay of a stored response.
    Replayed,
}

/// The log field names that the configuration sets. Every other field is looked for under its common names.
pub type ConfiguredLogFieldNames = BTreeMap<AccessLogField, OneOrMore<String>>;

impl AccessLogField {
    /// Returns the names under which logs commonly write this field. They are tried in this order, and case does not
    /// matter.
    fn common_names(self) -> &'static [&'static str] {
        match self {
            Self::Time => &[
                "time",
                "timestamp",
                "@timestamp",
                "ts",
                "time_iso8601",
                "time_local",
                "msec",
                "start_time",
                "StartUTC",
                "@t",
                "t",
                "datetime",
                "date",
            ],
            Self::Status => &[
                "res.statusCode",
                "http.response.status_code",
                "http.status_code",
                "httpRequest.status",
                "response.status",
                "response.statusCode",
                "response.status_code",
                "res.status",
                "http.status",
                "status_code",
                "statusCode",
                "response_code",
                "response_status",
                "http_status",
                "DownstreamStatus",
                "status",
            ],
            Self::Method => &[
                "req.method",
                "request.method",
                "http.request.method",
                "http.method",
                "httpRequest.requestMethod",
                "request_method",
                "RequestMethod",
                "http_method",
                "method",
            ],
            Self::Path => &[
                "req.originalUrl",
                "req.url",
                "req.path",
                "request.uri",
                "request.path",
                "request.url",
                "url.path",
                "http.target",
                "http.path",
                "http.url",
                "httpRequest.requestUrl",
                "request_uri",
                "request_path",
                "RequestPath",
                "path",
                "uri",
                "url",
            ],
            Self::Key => &[
                "idempotency_key",
                "idempotencyKey",
                "idempotency-key",
                "http_idempotency_key",
                "req.headers.idempotency-key",
                "req.headers.x-idempotency-key",
                "request.headers.idempotency-key",
                "request.headers.x-idempotency-key",
                "request_idempotency-key",
            ],
            Self::Scope => &[
                "tenant",
                "tenant_id",
                "tenantId",
                "req.headers.x-tenant",
                "req.headers.x-tenant-id",
                "request.headers.x-tenant",
                "request.headers.x-tenant-id",
                "merchant_id",
                "account_id",
                "client_id",
                "user_id",
                "userId",
            ],
            Self::Replayed => &[
                "replayed",
                "idempotent_replayed",
                "sent_http_idempotent_replayed",
                "res.headers.idempotent-replayed",
                "resp_headers.idempotent-replayed",
            ],
        }
    }
}

/// Gives access to the named fields of one JSON or logfmt log line.
pub(super) trait Record {
    fn get(&self, name: &str) -> Option<Cow<'_, str>>;
}

/// Reads a line's fields. `prefix` is the text before them, which may hold the only time.
pub(super) fn parse_structured_log_fields(
    record: &impl Record,
    prefix: &str,
    parser: &AccessLogParser,
) -> Result<ParsedLogLine, LogLineError> {
    let first = |field| log_field_values(record, field, &parser.fields).next();
    // nginx's `$request` holds both the method and the target.
    let request = record.get("request");
    let request = request.as_deref().and_then(split_request_line);
    let method = first(AccessLogField::Method).or(request.map(|(method, _)| method.into()));
    let status = log_field_values(record, AccessLogField::Status, &parser.fields)
        .find_map(|text| parse_http_status(&text));
    let Some(status) = status else {
        return Ok(method.map_or(ParsedLogLine::Message, |_| ParsedLogLine::Request));
    };
    let target = first(AccessLogField::Path).or(request.map(|(_, target)| target.into()));
    let is_replay = first(AccessLogField::Replayed).is_some_and(|flag| {
        ["true", "1", "yes"]
            .iter()
            .any(|yes| flag.eq_ignore_ascii_case(yes))
    });
    Ok(ParsedLogLine::Response(LoggedHttpResponse {
        at: read_log_line_time(record, prefix, parser)?,
        status,
        method: method.as_deref().map(truncate_field_value),
        path: target.as_deref().map(request_path),
        key: first(AccessLogField::Key)
            .as_deref()
            .map(truncate_field_value),
        scope: first(AccessLogField::Scope)
            .as_deref()
            .map(truncate_field_value),
        is_replay,
    }))
}

/// The values that a field has under any of its names. Servers write `-` for an absent value.
fn log_field_values<'r>(
    record: &'r impl Record,
    field: AccessLogField,
    configured: &'r ConfiguredLogFieldNames,
) -> impl Iterator<Item = Cow<'r, str>> {
    let own = configured.get(&field);
    let common = field.common_names().iter().copied();
    own.into_iter()
        .flat_map(|names| names.0.iter().map(String::as_str))
        .chain(common.filter(move |_| own.is_none()))
        .filter_map(|name| record.get(name))
        .filter(|value| !value.is_empty() && value != "-")
}

fn read_log_line_time(
    record: &impl Record,
    prefix: &str,
    parser: &AccessLogParser,
) -> Result<Instant, LogLineError> {
    let in_fields = log_field_values(record, AccessLogField::Time, &parser.fields)
        .map(|text| time::parse_log_time(&text, parser.zone));
    let in_prefix = std::iter::once_with(|| time::find_time_in_prefix(prefix, parser.zone));
    let is_lograge = || {
        ["controller", "action"]
            .iter()
            .all(|name| record.get(name).is_some())
    };
    match time::first_parsed_time(in_fields.chain(in_prefix)) {
        Err(LogLineError::NoTime) if is_lograge() => Err(LogLineError::NoTimeFromLograge),
        at => at,
    }
}
