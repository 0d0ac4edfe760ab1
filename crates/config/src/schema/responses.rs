//! The keys of `[responses]`.

use engine::responses::DEFAULT_TIMEOUT;
use responses::tally::LogOptions;

use super::ValueType::{self, Boolean, Duration, Table, Text, Texts};
use super::{TomlKeySpec, describe_key};

pub(super) fn responses_section_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key(
            "file",
            Text,
            "The path of the access log, relative to the configuration.",
        ),
        describe_key(
            "command",
            Texts,
            "A program and its arguments that print the access log. It runs without a \
             shell, and may exit or keep printing.",
        ),
        describe_key(
            "timeout",
            Duration,
            "How long the source may take for its first counts, from `3s` to `5m`.",
        )
        .with_default_duration(DEFAULT_TIMEOUT),
        describe_key(
            "format",
            ValueType::string_enum(&["auto", "combined", "logfmt", "json"]),
            "The format of the log. `auto` detects it for each line.",
        )
        .with_default("auto"),
        describe_key(
            "methods",
            Texts,
            "The HTTP methods of the log's requests that are counted.",
        )
        .with_default_description("all methods"),
        describe_key(
            "paths",
            Texts,
            "The paths of the log's requests that are counted. Each includes the paths \
             below it, and `*` stands for one segment.",
        )
        .with_default_description("all paths"),
        describe_key(
            "key_in_use",
            ValueType::Integers,
            "The statuses with which your service says that an idempotency key is in use. They \
             are counted and shown as 409.",
        )
        .with_default_description("409"),
        describe_key(
            "time_zone",
            Text,
            "The zone of log times that have none: `UTC`, `local` or an offset such as \
             `+02:00`.",
        )
        .with_default_description("such lines are not parsed"),
        describe_key(
            "max_silence",
            Duration,
            "The rates are NOT KNOWN when the log's newest response is older than this.",
        )
        .with_default_duration(LogOptions::default().max_silence),
        describe_key(
            "fields",
            Table(log_field_keys()),
            "The field names in JSON and logfmt lines. A dot leads into a nested object.",
        )
        .with_default_description("common names are detected"),
        describe_key(
            "prometheus",
            Table(prometheus_section_keys()),
            "A Prometheus query to read the counts from. The options for logs cannot be \
             combined with it.",
        ),
    ]
}

fn log_field_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key("time", Text, "The field with the time of the response."),
        describe_key("status", Text, "The field with the HTTP status."),
        describe_key("method", Text, "The field with the HTTP method."),
        describe_key("path", Text, "The field with the request's path."),
        describe_key("key", Text, "The field with the idempotency key."),
        describe_key(
            "scope",
            Text,
            "The field with the key's scope, such as the tenant.",
        ),
        describe_key(
            "replayed",
            Text,
            "The field that marks a replay of a stored response.",
        ),
    ]
}

fn prometheus_section_keys() -> Vec<TomlKeySpec> {
    vec![
        describe_key("url", Text, "The address of the Prometheus server.").required(),
        describe_key(
            "query",
            Text,
            "A PromQL expression for the service's responses, with the HTTP status in a \
             label.",
        )
        .required(),
        describe_key(
            "values",
            ValueType::string_enum(&["counter", "per_second", "per_minute"]),
            "The unit of the query's result. It is required if the query does more than \
             select a counter.",
        )
        .with_default("counter"),
        describe_key(
            "status_label",
            Text,
            "The label that holds the HTTP status.",
        )
        .with_default_description("common names such as `code`"),
        describe_key(
            "token_env",
            Text,
            "The environment variable that holds a bearer token.",
        ),
        describe_key(
            "allow_http",
            Boolean,
            "Allows plain HTTP to a host that is not loopback.",
        )
        .with_default(false),
    ]
}
