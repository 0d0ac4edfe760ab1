//! Finds the status, the time and the request among the named fields of a JSON or logfmt line.

use std::borrow::Cow;
use std::collections::BTreeMap;

use payments::time::Instant;

use super::{Entry, Fault, Parser, Response};
use super::{parse_status, path_of, shortened, split_request, time};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Field {
    Time,
    Status,
    Method,
    Path,
    Key,
    Scope,
    Replayed,
}

/// The names that the configuration sets. Every other field is looked for under its common names.
pub type FieldNames = BTreeMap<Field, String>;

impl Field {
    pub const ALL: [Self; 7] = [
        Self::Time,
        Self::Status,
        Self::Method,
        Self::Path,
        Self::Key,
        Self::Scope,
        Self::Replayed,
    ];

    /// The key in `[responses.fields]`.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// The names are tried in this order, and case does not matter.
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

/// The named fields of one line.
pub(super) trait Record {
    fn get(&self, name: &str) -> Option<Cow<'_, str>>;
}

/// Reads a line's fields. `prefix` is the text before them, which may hold the only time.
pub(super) fn read_entry(
    record: &impl Record,
    prefix: &str,
    parser: &Parser,
) -> Result<Entry, Fault> {
    let first = |field| values(record, field, &parser.fields).next();
    // nginx's `$request` holds both the method and the target.
    let request = record.get("request");
    let request = request.as_deref().and_then(split_request);
    let method = first(Field::Method).or(request.map(|(method, _)| method.into()));
    let status = values(record, Field::Status, &parser.fields).find_map(|text| parse_status(&text));
    let Some(status) = status else {
        return Ok(method.map_or(Entry::Message, |_| Entry::Request));
    };
    let target = first(Field::Path).or(request.map(|(_, target)| target.into()));
    let is_replay = first(Field::Replayed).is_some_and(|flag| {
        ["true", "1", "yes"]
            .iter()
            .any(|yes| flag.eq_ignore_ascii_case(yes))
    });
    Ok(Entry::Response(Response {
        at: read_time(record, prefix, parser)?,
        status,
        method: method.as_deref().map(shortened),
        path: target.as_deref().map(path_of),
        key: first(Field::Key).as_deref().map(shortened),
        scope: first(Field::Scope).as_deref().map(shortened),
        is_replay,
    }))
}

/// The values that a field has under any of its names. Servers write `-` for an absent value.
fn values<'r>(
    record: &'r impl Record,
    field: Field,
    configured: &'r FieldNames,
) -> impl Iterator<Item = Cow<'r, str>> {
    let own = configured.get(&field).map(String::as_str);
    let common = field.common_names().iter().copied();
    own.into_iter()
        .chain(common.filter(move |_| own.is_none()))
        .filter_map(|name| record.get(name))
        .filter(|value| !value.is_empty() && value != "-")
}

fn read_time(record: &impl Record, prefix: &str, parser: &Parser) -> Result<Instant, Fault> {
    let in_fields =
        values(record, Field::Time, &parser.fields).map(|text| time::parse(&text, parser.zone));
    let in_prefix = std::iter::once_with(|| time::find(prefix, parser.zone));
    let is_lograge = || {
        ["controller", "action"]
            .iter()
            .all(|name| record.get(name).is_some())
    };
    match time::first_readable(in_fields.chain(in_prefix)) {
        Err(Fault::NoTime) if is_lograge() => Err(Fault::NoTimeFromLograge),
        at => at,
    }
}
