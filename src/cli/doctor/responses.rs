//! Reads the source of `[responses]` once, and reports on it.

use guard::server::{DatabaseServerInfo, QueryDisabledReason};
use monitor::snapshot::Snapshot;
use payments::answer::DatabaseQueryOutcome;
use pgconnect::EnvVarReader;
use responses::HttpResponseCounts;
use responses::source::{ResponseCountSource, ResponseCountsConfig};

use super::{DoctorCheckOutcome, DoctorFinding};
use engine::clock;
use engine::watch::responses::{
    HttpResponseCountFeed, ResponseCountsReport, describe_recent_counts,
};

pub(super) async fn check_http_response_count_source(
    config: &ResponseCountsConfig,
    variable: EnvVarReader<'_>,
) -> Vec<DoctorFinding> {
    let feed = HttpResponseCountFeed::start(config, variable);
    feed.wait_for_first_counts().await;
    let report = feed.latest_counts();
    let counts = match &report {
        ResponseCountsReport::Known(counts) => counts,
        ResponseCountsReport::NotKnown(why) => {
            return vec![DoctorFinding::not_known(
                format!("responses: {why}"),
                "fix the access log or Prometheus server, or correct the [responses] \
                 section. Until then the rates of HTTP 409 and 422 are NOT KNOWN",
            )];
        }
    };
    let mut findings = vec![DoctorFinding::check_passed(describe_response_count_source(
        &config.source,
        counts,
    ))];
    let notes = [
        report.unparsed_log_lines_warning(),
        report.short_time_window_warning(clock::now().0),
        unencrypted_token_warning(&config.source),
    ];
    let notes = notes.into_iter().flatten();
    findings.extend(notes.map(|note| DoctorFinding::check_passed(format!("responses: {note}"))));
    let lines = counts.rates.origin.as_ref().and_then(|origin| origin.lines);
    if let Some(lines) = lines.filter(|lines| lines.counted == 0 && lines.filtered > 0) {
        findings.push(DoctorFinding::not_known(
            format!(
                "responses: the filter left out all {} responses of the last hour",
                lines.filtered
            ),
            "compare `methods` and `paths` in [responses] with the requests in the log",
        ));
    }
    findings
}

/// Reports that the rates of HTTP 409 and 422 are off and names the configuration key that turns them on, unless a
/// table already provides them.
pub(super) fn advice_to_enable_409_and_422_rates(snapshot: &Snapshot) -> Option<DoctorFinding> {
    matches!(snapshot.rates, DatabaseQueryOutcome::Off { .. }).then(|| DoctorFinding {
        standing: DoctorCheckOutcome::Off,
        what: "off: the rates of HTTP 409 and 422. To turn them on, add [responses] with file \
             = \"PATH\", the path of your access log"
            .to_owned(),
        fix: None,
    })
}

/// Removes the queries on the service's table of HTTP responses from the list of disabled queries. They need not be
/// reported when the response counts come from another source.
pub(super) fn hide_disabled_response_table_queries(facts: &mut DatabaseServerInfo) {
    const RESPONSE_TABLE_QUERIES: [&str; 3] = ["get_rates", "get_rates_start", "get_offenders"];
    facts.off.retain(|off| {
        off.lack != QueryDisabledReason::Off
            || !RESPONSE_TABLE_QUERIES.contains(&off.query.as_str())
    });
}

fn describe_response_count_source(
    source: &ResponseCountSource,
    counts: &HttpResponseCounts,
) -> String {
    let mut text = format!("responses: from {}", source.name());
    if matches!(source, ResponseCountSource::Prometheus { .. }) {
        text += " (GET /api/v1/query_range only)";
    }
    if let Some(recent) = counts.rates.recent_counts(clock::now().0) {
        text = format!("{text}; {}", describe_recent_counts(recent));
    }
    match counts.rates.origin.as_ref().and_then(|origin| origin.lines) {
        Some(lines) => format!(
            "{text}; lines of the last hour: {} counted, {} filtered out, {} without a status, \
             {} not parsed",
            lines.counted, lines.filtered, lines.other, lines.unparsed
        ),
        None => text,
    }
}

fn unencrypted_token_warning(source: &ResponseCountSource) -> Option<String> {
    let ResponseCountSource::Prometheus {
        query,
        token_variable: Some(variable),
    } = source
    else {
        return None;
    };
    (query.address.is_plain_http() && !query.address.is_loopback())
        .then(|| format!("with allow_http, the token in {variable} is sent unencrypted"))
}
