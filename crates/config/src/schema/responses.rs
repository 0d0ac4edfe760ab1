//! The keys of `[responses]`.

use engine::responses::DEFAULT_TIMEOUT;
use responses::tally::LogOptions;

use super::Shape::{self, Boolean, Duration, Table, Text, Texts};
use super::{Key, key};

pub(super) fn keys() -> Vec<Key> {
    vec![
        key(
            "file",
            Text,
            "The path of the access log, relative to the configuration.",
        ),
        key(
            "command",
            Texts,
            "A program and its arguments that print the access log. It runs without a \
             shell, and may exit or keep printing.",
        ),
        key(
            "timeout",
            Duration,
            "How long the source may take for its first counts, from `3s` to `5m`.",
        )
        .default_duration(DEFAULT_TIMEOUT),
        key(
            "format",
            Shape::choice(&["auto", "combined", "logfmt", "json"]),
            "The format of the log. `auto` detects it for each line.",
        )
        .default("auto"),
        key(
            "methods",
            Texts,
            "The HTTP methods of the log's requests that are counted.",
        )
        .default_is("all methods"),
        key(
            "paths",
            Texts,
            "The paths of the log's requests that are counted. Each includes the paths \
             below it, and `*` stands for one segment.",
        )
        .default_is("all paths"),
        key(
            "key_in_use",
            Shape::Integers,
            "The statuses with which your service says that an idempotency key is in use. They \
             are counted and shown as 409.",
        )
        .default_is("409"),
        key(
            "time_zone",
            Text,
            "The zone of log times that have none: `UTC`, `local` or an offset such as \
             `+02:00`.",
        )
        .default_is("such lines are not parsed"),
        key(
            "max_silence",
            Duration,
            "The rates are NOT KNOWN when the log's newest response is older than this.",
        )
        .default_duration(LogOptions::default().max_silence),
        key(
            "fields",
            Table(fields()),
            "The field names in JSON and logfmt lines. A dot leads into a nested object.",
        )
        .default_is("common names are detected"),
        key(
            "prometheus",
            Table(prometheus()),
            "A Prometheus query to read the counts from. The options for logs cannot be \
             combined with it.",
        ),
    ]
}

fn fields() -> Vec<Key> {
    vec![
        key("time", Text, "The field with the time of the response."),
        key("status", Text, "The field with the HTTP status."),
        key("method", Text, "The field with the HTTP method."),
        key("path", Text, "The field with the request's path."),
        key("key", Text, "The field with the idempotency key."),
        key(
            "scope",
            Text,
            "The field with the key's scope, such as the tenant.",
        ),
        key(
            "replayed",
            Text,
            "The field that marks a replay of a stored response.",
        ),
    ]
}

fn prometheus() -> Vec<Key> {
    vec![
        key("url", Text, "The address of the Prometheus server.").required(),
        key(
            "query",
            Text,
            "A PromQL expression for the service's responses, with the HTTP status in a \
             label.",
        )
        .required(),
        key(
            "values",
            Shape::choice(&["counter", "per_second", "per_minute"]),
            "The unit of the query's result. It is required if the query does more than \
             select a counter.",
        )
        .default("counter"),
        key(
            "status_label",
            Text,
            "The label that holds the HTTP status.",
        )
        .default_is("common names such as `code`"),
        key(
            "token_env",
            Text,
            "The environment variable that holds a bearer token.",
        ),
        key(
            "allow_http",
            Boolean,
            "Allows plain HTTP to a host that is not loopback.",
        )
        .default(false),
    ]
}
