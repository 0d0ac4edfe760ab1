//! Reads `[responses]`, the access log or Prometheus query that the rates of 409 and 422 come from.

use std::path::Path;

use declared::{self, TomlSection, WithSourceSpan};
use payments::time::Seconds;
use responses::KeyInUseStatuses;
use responses::filter::LoggedRequestFilter;
use responses::line::{AccessLogField, AccessLogFormat, AccessLogParser, ConfiguredLogFieldNames};
use responses::prometheus::{
    self, MetricValueKind, PlainHttpPolicy, PrometheusQuery, PrometheusServerUrl,
};
use responses::tally::LogOptions;
use toml::de::DeValue;

use super::secrets;
use engine::watch::responses::{DEFAULT_TIMEOUT, ResponseCountSource, ResponseCountsConfig};

/// Reads the `responses` subsection of `parent`, which says where HTTP response counts come from. A relative `file`
/// path is resolved against the directory of the configuration file `config`.
pub fn read_responses_config(
    config: &Path,
    parent: &mut TomlSection<'_>,
) -> Option<ResponseCountsConfig> {
    let mut section = parent.read_subtable("responses")?;
    let source = read_response_count_source(config, &mut section);
    let timeout = section.parse_string("timeout", |text| match declared::parse_duration(text)? {
        timeout @ Seconds(3..=300) => Ok(timeout),
        Seconds(_) => Err("must be between \"3s\" and \"5m\"".to_owned()),
    });
    section.report_unknown_keys();
    Some(ResponseCountsConfig {
        source: source?,
        timeout: timeout.map_or(DEFAULT_TIMEOUT, WithSourceSpan::into_inner),
    })
}

fn read_response_count_source(
    config: &Path,
    section: &mut TomlSection<'_>,
) -> Option<ResponseCountSource> {
    let given: Vec<&str> = ["file", "command", "prometheus"]
        .into_iter()
        .filter(|key| section.has_unread_key(key))
        .collect();
    match given.as_slice() {
        [] => section.report_error(
            &section.source_span(),
            "[responses] names no source. Add file = \"/var/log/nginx/access.log\", or \
             command = [\"kubectl\", \"logs\", ...], or a section [responses.prometheus]",
        ),
        [_] => {}
        several => section.report_error(
            &section.source_span(),
            format!(
                "[responses] takes one source, but has `{}`; keep one of them",
                several.join("` and `")
            ),
        ),
    }
    let file = section.parse_string("file", |path| match path {
        "" => Err("must be the path of the access log".to_owned()),
        path => Ok(config.parent().unwrap_or(Path::new("")).join(path)),
    });
    let command = section.read_typed_value(
        "command",
        "a list of the program and its arguments, such as [\"kubectl\", \"logs\", \"-f\", \
         \"deploy/payments\"] (no shell is used)",
        |value| {
            let words = value.as_array()?.iter();
            let words = words.map(|word| word.get_ref().as_str().map(str::to_owned));
            words.collect::<Option<Vec<String>>>()
        },
    );
    let key_in_use = read_key_in_use_http_statuses(section);
    let from_prometheus = section.read_subtable("prometheus");
    let from_prometheus =
        from_prometheus.and_then(|one| read_prometheus_source(one, key_in_use.clone()));
    if given == ["prometheus"] {
        reject_access_log_options(section);
        return from_prometheus;
    }
    let options = read_access_log_options(section, key_in_use);
    if let Some(path) = file {
        let path = path.into_inner();
        return Some(ResponseCountSource::File { path, options });
    }
    let command = command?;
    let Some((program, arguments)) = command.get_ref().split_first() else {
        section.report_error(
            &command.span(),
            "`command` is empty; write the program and its arguments, such as [\"kubectl\", \
             \"logs\", \"-f\", \"deploy/payments\"]",
        );
        return None;
    };
    Some(ResponseCountSource::Command {
        program: program.clone(),
        arguments: arguments.to_vec(),
        options,
    })
}

fn read_key_in_use_http_statuses(section: &mut TomlSection<'_>) -> KeyInUseStatuses {
    let expected = "a list of HTTP statuses from 400 to 599, such as [409, 423]";
    let statuses = section.read_typed_value("key_in_use", expected, |value| {
        let items = value.as_array()?.iter();
        let statuses = items.map(|item| item.get_ref().as_integer()?.as_str().parse().ok());
        KeyInUseStatuses::new(statuses.collect::<Option<_>>()?)
    });
    statuses.map(WithSourceSpan::into_inner).unwrap_or_default()
}

fn reject_access_log_options(section: &mut TomlSection<'_>) {
    for key in [
        "format",
        "fields",
        "methods",
        "paths",
        "time_zone",
        "max_silence",
    ] {
        if let Some(value) = section.read_typed_value(key, "anything", |_| Some(())) {
            let what = format!(
                "`{key}` applies only to a log; remove it, and select routes with labels in the \
                 `query` of [responses.prometheus]"
            );
            section.report_error(&value.span(), what);
        }
    }
}

fn read_access_log_options(
    section: &mut TomlSection<'_>,
    key_in_use: KeyInUseStatuses,
) -> LogOptions {
    let format = section.parse_string("format", |word| {
        word.parse::<AccessLogFormat>()
            .map_err(|_| "must be one of: auto, combined, logfmt, json".to_owned())
    });
    let zone = section.parse_string("time_zone", |word| {
        word.parse()
            .map_err(|_| "must be \"UTC\", \"local\" or an offset such as \"+02:00\"".to_owned())
    });
    let fields = section.read_subtable("fields").map(read_log_field_names);
    let methods = section.parse_string_list("methods", |method| {
        let is_word = !method.is_empty() && method.chars().all(|c| c.is_ascii_alphabetic());
        is_word
            .then(|| method.to_owned())
            .ok_or_else(|| "must list HTTP methods, such as [\"POST\", \"PUT\"]".to_owned())
    });
    let paths = section.parse_string_list("paths", parse_request_path_pattern);
    let max_silence = section.read_duration("max_silence");
    LogOptions {
        parser: AccessLogParser {
            format: format.map(WithSourceSpan::into_inner).unwrap_or_default(),
            fields: fields.unwrap_or_default(),
            zone: zone.map(WithSourceSpan::into_inner),
        },
        filter: LoggedRequestFilter { methods, paths },
        key_in_use,
        max_silence: max_silence.map_or(
            LogOptions::default().max_silence,
            WithSourceSpan::into_inner,
        ),
    }
}

/// Parses a request path pattern for the access log. It refuses patterns that would silently match nothing, such as
/// regular expressions.
fn parse_request_path_pattern(path: &str) -> Result<String, String> {
    let is_plain = |segment: &str| {
        let is_placeholder = segment.starts_with(':');
        segment == "*" || !(is_placeholder || segment.contains(['*', '?', '{', '(', '[', '$', ' ']))
    };
    if path.starts_with('/') && path.split('/').all(is_plain) {
        Ok(path.to_owned())
    } else {
        Err(
            "must list paths such as \"/payments\" or \"/orders/*/pay\", where * stands for \
             one whole segment. Each path includes the paths below it"
                .to_owned(),
        )
    }
}

fn read_log_field_names(mut section: TomlSection<'_>) -> ConfiguredLogFieldNames {
    let mut names = ConfiguredLogFieldNames::new();
    for field in AccessLogField::ALL {
        let name = section.parse_string(field.as_str(), |name| match name {
            "" => Err("must be a field's name, such as \"res.statusCode\"".to_owned()),
            name => Ok(name.to_owned()),
        });
        names.extend(name.map(|name| (field, name.into_inner())));
    }
    section.report_unknown_keys();
    names
}

fn read_prometheus_source(
    mut section: TomlSection<'_>,
    key_in_use: KeyInUseStatuses,
) -> Option<ResponseCountSource> {
    let allow_http = section.read_typed_value("allow_http", "true or false", DeValue::as_bool);
    let plain_http = match allow_http.map(WithSourceSpan::into_inner) {
        Some(true) => PlainHttpPolicy::Allowed,
        Some(false) | None => PlainHttpPolicy::LoopbackOnly,
    };
    for (key, example) in [
        ("url", "\"https://prometheus.example.com\""),
        ("query", "'http_requests_total{job=\"payments\"}'"),
    ] {
        if !section.has_unread_key(key) {
            let what = format!("[responses.prometheus] needs `{key}`; write {key} = {example}");
            section.report_error(&section.source_span(), what);
        }
    }
    let address = section.parse_string("url", |text| {
        PrometheusServerUrl::parse(text, plain_http).map_err(|error| error.to_string())
    });
    let has_values = section.has_unread_key("values");
    let expression = section.parse_string("query", |text| match text.trim() {
        "" => Err("must select a counter, such as 'http_requests_total'".to_owned()),
        text if has_values || prometheus::is_plain_series_selector(text) => Ok(text.to_owned()),
        _ => Err(
            "the query does more than select a counter, so `values` must say what it \
             returns. Add values = \"per_second\" for rate(...), or values = \"per_minute\" \
             for increase(...[1m])"
                .to_owned(),
        ),
    });
    let values = section.parse_string("values", |word| {
        word.parse::<MetricValueKind>()
            .map_err(|_| "must be one of: counter, per_second, per_minute".to_owned())
    });
    // In a sum of counters, the restart of one process would look like a flood of responses.
    if let (Some(values), Some(expression)) = (&values, &expression)
        && *values.get_ref() == MetricValueKind::Counter
        && !prometheus::is_plain_series_selector(expression.get_ref())
    {
        section.report_error(
            &expression.span(),
            "with values = \"counter\", `query` may only select series, such as \
             'http_requests_total{job=\"payments\"}'. unstuck adds the series up itself",
        );
    }
    let status_label = section.read_string("status_label");
    let token_variable = section.parse_string("token_env", secrets::parse_env_var_name);
    section.report_unknown_keys();
    Some(ResponseCountSource::Prometheus {
        query: PrometheusQuery {
            address: address?.into_inner(),
            expression: expression?.into_inner(),
            values: values.map_or(MetricValueKind::Counter, WithSourceSpan::into_inner),
            status_label: status_label.map(WithSourceSpan::into_inner),
            key_in_use,
        },
        token_variable: token_variable.map(WithSourceSpan::into_inner),
    })
}
