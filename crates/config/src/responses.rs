//! `[responses]`: the access log or Prometheus query that the rates of 409 and 422 come from.

use std::path::Path;

use payments::setting::Duration;
use payments::time::Seconds;
use responses::KeyInUseStatuses;
use responses::filter::LoggedRequestFilter;
use responses::line::{AccessLogField, AccessLogFormat, AccessLogParser, ConfiguredLogFieldNames};
use responses::prometheus::{
    self, MetricValueKind, PlainHttpPolicy, PrometheusQuery, PrometheusServerUrl,
};
use responses::source::{DEFAULT_TIMEOUT, ResponseCountSource, ResponseCountsConfig};
use responses::tally::LogOptions;
use schemars::JsonSchema;
use serde::Deserialize;
use tomlfile::Place;
use tomlfile::schema::keyed_by;

use super::secrets;

const KEYS_OF_A_LOG: [&str; 6] = [
    "format",
    "fields",
    "methods",
    "paths",
    "time_zone",
    "max_silence",
];

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ResponsesSection {
    /// The path of the access log, relative to the configuration.
    file: Option<String>,
    /// A program and its arguments that print the access log. It runs without a shell, and may exit or keep printing.
    command: Option<Vec<String>>,
    /// How long the source may take for its first counts, from `3s` to `5m`.
    #[serde(default = "default_timeout", with = "Duration")]
    timeout: Seconds,
    /// The format of the log. `auto` detects it for each line.
    #[serde(default)]
    format: AccessLogFormat,
    /// The HTTP methods of the log's requests that are counted. Default: all methods.
    #[serde(default)]
    methods: Vec<String>,
    /// The paths of the log's requests that are counted. Each includes the paths below it, and `*` stands for one
    /// segment. Default: all paths.
    #[serde(default)]
    paths: Vec<String>,
    /// The statuses with which your service says that an idempotency key is in use. They are counted and shown as 409.
    /// Default: 409.
    key_in_use: Option<Vec<u16>>,
    /// The zone of log times that have none: `UTC`, `local` or an offset such as `+02:00`. Default: lines without a
    /// zone are not parsed.
    time_zone: Option<String>,
    /// The rates are NOT KNOWN when the log's newest response is older than this.
    #[serde(default = "default_max_silence", with = "Duration")]
    max_silence: Seconds,
    /// The field names in JSON and logfmt lines. A dot leads into a nested object. Default: common names are detected.
    #[serde(default)]
    #[schemars(schema_with = "keyed_by::<AccessLogField, String>")]
    fields: ConfiguredLogFieldNames,
    /// A Prometheus query to read the counts from. The options for logs cannot be combined with it.
    prometheus: Option<PrometheusSection>,
}

fn default_timeout() -> Seconds {
    DEFAULT_TIMEOUT
}

fn default_max_silence() -> Seconds {
    LogOptions::default().max_silence
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct PrometheusSection {
    /// The address of the Prometheus server.
    url: String,
    /// A PromQL expression for the service's responses, with the HTTP status in a label.
    query: String,
    /// The unit of the query's result. It is required if the query does more than select a counter.
    #[schemars(extend("default" = "counter"))]
    values: Option<MetricValueKind>,
    /// The label that holds the HTTP status. Default: common names such as `code`.
    status_label: Option<String>,
    /// The environment variable that holds a bearer token.
    token_env: Option<String>,
    /// Allows plain HTTP to a host that is not loopback.
    #[serde(default)]
    allow_http: bool,
}

impl ResponsesSection {
    /// A relative `file` starts in the folder of `config`.
    pub fn into_config(self, config: &Path, at: &Place<'_>) -> Option<ResponseCountsConfig> {
        if !(3..=300).contains(&self.timeout.0) {
            at.key("timeout")
                .report("must be between \"3s\" and \"5m\"");
        }
        let options = self.log_options(at);
        let source = match (self.file, self.command.as_deref(), self.prometheus) {
            (Some(file), None, None) if file.is_empty() => at.key("file").check(Err("must be the path of the access log")),
            (Some(file), None, None) => Some(ResponseCountSource::File { path: config.with_file_name("").join(file), options }),
            (None, Some([program, arguments @ ..]), None) => {
                Some(ResponseCountSource::Command { program: program.clone(), arguments: arguments.to_vec(), options })
            }
            (None, Some([]), None) => at.key("command").check(Err(
                "is empty; write the program and its arguments, such as [\"kubectl\", \"logs\", \"-f\", \"deploy/payments\"]",
            )),
            (None, None, Some(prometheus)) => {
                for key in KEYS_OF_A_LOG.iter().filter(|key| at.has(key)) {
                    at.key(key).report("applies only to a log; remove it, and select routes with labels in `query`");
                }
                prometheus.into_source(options.key_in_use, &at.key("prometheus"))
            }
            (None, None, None) => at.check(Err(
                "names no source. Add file = \"/var/log/nginx/access.log\", or command = [\"kubectl\", \"logs\", ...], \
                 or a section [responses.prometheus]",
            )),
            _ => at.check(Err("has several of `file`, `command` and `prometheus`; keep one of them")),
        }?;
        Some(ResponseCountsConfig {
            source,
            timeout: self.timeout,
        })
    }

    fn log_options(&self, at: &Place<'_>) -> LogOptions {
        let is_word =
            |method: &String| !method.is_empty() && method.chars().all(|c| c.is_ascii_alphabetic());
        if !self.methods.iter().all(is_word) {
            at.key("methods")
                .report("must list HTTP methods, such as [\"POST\", \"PUT\"]");
        }
        if !self.paths.iter().all(|path| is_path_pattern(path)) {
            at.key("paths").report(
                "must list paths such as \"/payments\" or \"/orders/*/pay\", where * stands for \
                 one whole segment. Each path includes the paths below it",
            );
        }
        if self
            .fields
            .values()
            .any(|names| names.0.is_empty() || names.0.iter().any(String::is_empty))
        {
            at.key("fields")
                .report("each value must be a field's name, such as \"res.statusCode\"");
        }
        let zone = self.time_zone.as_ref().and_then(|zone| {
            let expected = "must be \"UTC\", \"local\" or an offset such as \"+02:00\"";
            at.key("time_zone")
                .check(zone.parse().map_err(|_| expected))
        });
        let key_in_use = self.key_in_use.clone().and_then(|statuses| {
            let expected = "must be a list of HTTP statuses from 400 to 599, such as [409, 423]";
            at.key("key_in_use")
                .check(KeyInUseStatuses::new(statuses).ok_or(expected))
        });
        LogOptions {
            parser: AccessLogParser {
                format: self.format,
                fields: self.fields.clone(),
                zone,
            },
            filter: LoggedRequestFilter {
                methods: self.methods.clone(),
                paths: self.paths.clone(),
            },
            key_in_use: key_in_use.unwrap_or_default(),
            max_silence: self.max_silence,
        }
    }
}

/// Anything else, such as a regular expression, would silently match nothing.
fn is_path_pattern(path: &str) -> bool {
    let is_plain = |segment: &str| {
        let is_placeholder = segment.starts_with(':');
        segment == "*" || !(is_placeholder || segment.contains(['*', '?', '{', '(', '[', '$', ' ']))
    };
    path.starts_with('/') && path.split('/').all(is_plain)
}

impl PrometheusSection {
    fn into_source(
        self,
        key_in_use: KeyInUseStatuses,
        at: &Place<'_>,
    ) -> Option<ResponseCountSource> {
        let expression = self.query.trim();
        let report = |what| at.key("query").report(what);
        match self.values {
            _ if expression.is_empty() => {
                report("must select a counter, such as 'http_requests_total'");
            }
            _ if prometheus::is_plain_series_selector(expression) => {}
            None => report(
                "the query does more than select a counter, so `values` must say what it returns. Add \
                 values = \"per_second\" for rate(...), or values = \"per_minute\" for increase(...[1m])",
            ),
            // In a sum of counters, the restart of one process would look like a flood of responses.
            Some(MetricValueKind::Counter) => report(
                "with values = \"counter\", the query may only select series, such as \
                 'http_requests_total{job=\"payments\"}'. unstuck adds the series up itself",
            ),
            Some(MetricValueKind::PerSecond | MetricValueKind::PerMinute) => {}
        }
        secrets::check_variable(self.token_env.as_deref(), &at.key("token_env"));
        let plain_http = if self.allow_http {
            PlainHttpPolicy::Allowed
        } else {
            PlainHttpPolicy::LoopbackOnly
        };
        Some(ResponseCountSource::Prometheus {
            query: PrometheusQuery {
                address: at
                    .key("url")
                    .check(PrometheusServerUrl::parse(&self.url, plain_http))?,
                expression: expression.to_owned(),
                values: self.values.unwrap_or(MetricValueKind::Counter),
                status_label: self.status_label,
                key_in_use,
            },
            token_variable: self.token_env,
        })
    }
}
