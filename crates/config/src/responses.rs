//! Reads `[responses]`, the access log or Prometheus query that the rates of 409 and 422 come from.

use std::path::Path;

use declared::{self, Placed, Section};
use payments::time::Seconds;
use responses::KeyInUse;
use responses::filter::Filter;
use responses::line::{Field, FieldNames, Format, Parser};
use responses::prometheus::{self, Address, PlainHttp, Query, Values};
use responses::tally::LogOptions;
use toml::de::DeValue;

use super::secrets;
use engine::responses::{DEFAULT_TIMEOUT, ResponsesConfig, Source};

/// Reads the section `responses` below `parent`. A relative `file` is found beside `config`.
pub fn read(config: &Path, parent: &mut Section<'_>) -> Option<ResponsesConfig> {
    let mut section = parent.section("responses")?;
    let source = read_source(config, &mut section);
    let timeout = section.parsed("timeout", |text| match declared::parse_duration(text)? {
        timeout @ Seconds(3..=300) => Ok(timeout),
        Seconds(_) => Err("must be between \"3s\" and \"5m\"".to_owned()),
    });
    section.close();
    Some(ResponsesConfig {
        source: source?,
        timeout: timeout.map_or(DEFAULT_TIMEOUT, Placed::into_inner),
    })
}

fn read_source(config: &Path, section: &mut Section<'_>) -> Option<Source> {
    let given: Vec<&str> = ["file", "command", "prometheus"]
        .into_iter()
        .filter(|key| section.has(key))
        .collect();
    match given.as_slice() {
        [] => section.wrong(
            &section.place(),
            "[responses] names no source. Add file = \"/var/log/nginx/access.log\", or \
             command = [\"kubectl\", \"logs\", ...], or a section [responses.prometheus]",
        ),
        [_] => {}
        several => section.wrong(
            &section.place(),
            format!(
                "[responses] takes one source, but has `{}`; keep one of them",
                several.join("` and `")
            ),
        ),
    }
    let file = section.parsed("file", |path| match path {
        "" => Err("must be the path of the access log".to_owned()),
        path => Ok(config.parent().unwrap_or(Path::new("")).join(path)),
    });
    let command = section.typed(
        "command",
        "a list of the program and its arguments, such as [\"kubectl\", \"logs\", \"-f\", \
         \"deploy/payments\"] (no shell is used)",
        |value| {
            let words = value.as_array()?.iter();
            let words = words.map(|word| word.get_ref().as_str().map(str::to_owned));
            words.collect::<Option<Vec<String>>>()
        },
    );
    let key_in_use = read_key_in_use(section);
    let from_prometheus = section.section("prometheus");
    let from_prometheus = from_prometheus.and_then(|one| read_prometheus(one, key_in_use.clone()));
    if given == ["prometheus"] {
        refuse_log_options(section);
        return from_prometheus;
    }
    let options = read_log_options(section, key_in_use);
    if let Some(path) = file {
        let path = path.into_inner();
        return Some(Source::File { path, options });
    }
    let command = command?;
    let Some((program, arguments)) = command.get_ref().split_first() else {
        section.wrong(
            &command.span(),
            "`command` is empty; write the program and its arguments, such as [\"kubectl\", \
             \"logs\", \"-f\", \"deploy/payments\"]",
        );
        return None;
    };
    Some(Source::Command {
        program: program.clone(),
        arguments: arguments.to_vec(),
        options,
    })
}

fn read_key_in_use(section: &mut Section<'_>) -> KeyInUse {
    let expected = "a list of HTTP statuses from 400 to 599, such as [409, 423]";
    let statuses = section.typed("key_in_use", expected, |value| {
        let items = value.as_array()?.iter();
        let statuses = items.map(|item| item.get_ref().as_integer()?.as_str().parse().ok());
        KeyInUse::new(statuses.collect::<Option<_>>()?)
    });
    statuses.map(Placed::into_inner).unwrap_or_default()
}

fn refuse_log_options(section: &mut Section<'_>) {
    for key in [
        "format",
        "fields",
        "methods",
        "paths",
        "time_zone",
        "max_silence",
    ] {
        if let Some(value) = section.typed(key, "anything", |_| Some(())) {
            let what = format!(
                "`{key}` applies only to a log; remove it, and select routes with labels in the \
                 `query` of [responses.prometheus]"
            );
            section.wrong(&value.span(), what);
        }
    }
}

fn read_log_options(section: &mut Section<'_>, key_in_use: KeyInUse) -> LogOptions {
    let format = section.parsed("format", |word| {
        word.parse::<Format>()
            .map_err(|_| "must be one of: auto, combined, logfmt, json".to_owned())
    });
    let zone = section.parsed("time_zone", |word| {
        word.parse()
            .map_err(|_| "must be \"UTC\", \"local\" or an offset such as \"+02:00\"".to_owned())
    });
    let fields = section.section("fields").map(read_fields);
    let methods = section.parsed_texts("methods", |method| {
        let is_word = !method.is_empty() && method.chars().all(|c| c.is_ascii_alphabetic());
        is_word
            .then(|| method.to_owned())
            .ok_or_else(|| "must list HTTP methods, such as [\"POST\", \"PUT\"]".to_owned())
    });
    let paths = section.parsed_texts("paths", parse_path);
    let max_silence = section.duration("max_silence");
    LogOptions {
        parser: Parser {
            format: format.map(Placed::into_inner).unwrap_or_default(),
            fields: fields.unwrap_or_default(),
            zone: zone.map(Placed::into_inner),
        },
        filter: Filter { methods, paths },
        key_in_use,
        max_silence: max_silence.map_or(LogOptions::default().max_silence, Placed::into_inner),
    }
}

/// Refuses patterns that would silently match nothing, such as regular expressions.
fn parse_path(path: &str) -> Result<String, String> {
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

fn read_fields(mut section: Section<'_>) -> FieldNames {
    let mut names = FieldNames::new();
    for field in Field::ALL {
        let name = section.parsed(field.as_str(), |name| match name {
            "" => Err("must be a field's name, such as \"res.statusCode\"".to_owned()),
            name => Ok(name.to_owned()),
        });
        names.extend(name.map(|name| (field, name.into_inner())));
    }
    section.close();
    names
}

fn read_prometheus(mut section: Section<'_>, key_in_use: KeyInUse) -> Option<Source> {
    let allow_http = section.typed("allow_http", "true or false", DeValue::as_bool);
    let plain_http = match allow_http.map(Placed::into_inner) {
        Some(true) => PlainHttp::Allowed,
        Some(false) | None => PlainHttp::LoopbackOnly,
    };
    for (key, example) in [
        ("url", "\"https://prometheus.example.com\""),
        ("query", "'http_requests_total{job=\"payments\"}'"),
    ] {
        if !section.has(key) {
            let what = format!("[responses.prometheus] needs `{key}`; write {key} = {example}");
            section.wrong(&section.place(), what);
        }
    }
    let address = section.parsed("url", |text| {
        Address::parse(text, plain_http).map_err(|error| error.to_string())
    });
    let has_values = section.has("values");
    let expression = section.parsed("query", |text| match text.trim() {
        "" => Err("must select a counter, such as 'http_requests_total'".to_owned()),
        text if has_values || prometheus::is_selector(text) => Ok(text.to_owned()),
        _ => Err(
            "the query does more than select a counter, so `values` must say what it \
             returns. Add values = \"per_second\" for rate(...), or values = \"per_minute\" \
             for increase(...[1m])"
                .to_owned(),
        ),
    });
    let values = section.parsed("values", |word| {
        word.parse::<Values>()
            .map_err(|_| "must be one of: counter, per_second, per_minute".to_owned())
    });
    // In a sum of counters, the restart of one process would look like a flood of responses.
    if let (Some(values), Some(expression)) = (&values, &expression)
        && *values.get_ref() == Values::Counter
        && !prometheus::is_selector(expression.get_ref())
    {
        section.wrong(
            &expression.span(),
            "with values = \"counter\", `query` may only select series, such as \
             'http_requests_total{job=\"payments\"}'. unstuck adds the series up itself",
        );
    }
    let status_label = section.text("status_label");
    let token_variable = section.parsed("token_env", secrets::variable);
    section.close();
    Some(Source::Prometheus {
        query: Query {
            address: address?.into_inner(),
            expression: expression?.into_inner(),
            values: values.map_or(Values::Counter, Placed::into_inner),
            status_label: status_label.map(Placed::into_inner),
            key_in_use,
        },
        token_variable: token_variable.map(Placed::into_inner),
    })
}
