//! The counts of 409, 422 and 5xx in the output of `check`. What is not known is never reported as 0.

use monitor::alarm::AlarmThresholds;
use monitor::checking::FirstRead;
use monitor::rates::{HttpResponseCountOrigin, RecentResponseCounts};
use monitor::responses::{ErrorStatus, describe_too_few};
use monitor::snapshot::Snapshot;
use payments::answer::DatabaseQueryOutcome;
use serde_json::{Value, json};

use engine::watch::responses::describe_recent_counts;

/// The names of the metrics without `unstuck_`, and their help texts.
pub(super) const METRICS: [(&str, &str); 6] = [
    (
        "responses_not_known",
        "1 if the service's responses could not be counted. Their other samples are then \
         absent.",
    ),
    (
        "responses_refused",
        "Responses with status 409 or 422 in the last five minutes, not counting replays of \
         a stored response.",
    ),
    (
        "responses_server_errors",
        "Responses with a status of 500 or above in the last five minutes.",
    ),
    ("responses_all", "All responses in the last five minutes."),
    (
        "responses_window_seconds",
        "The part of the last five minutes for which responses could be counted.",
    ),
    (
        "responses_unparsed_lines",
        "Lines of the last hour of the access log that could not be parsed.",
    ),
];

/// Returns the counts of the service's recent responses, or the reason why they are not known. `None` means that
/// counting responses is turned off.
fn recent_response_counts(snapshot: &Snapshot) -> Option<Result<RecentResponseCounts, &str>> {
    let rates = match &snapshot.rates {
        DatabaseQueryOutcome::Off { .. } => return None,
        DatabaseQueryOutcome::NotKnown { why } => return Some(Err(why)),
        DatabaseQueryOutcome::Known { value, .. } => value,
    };
    let Some(recent) = rates.recent_counts(snapshot.db_now) else {
        return Some(Err(
            "not all requests of the last five minutes could be read from the table",
        ));
    };
    // An empty table proves nothing while its rows may be hidden or old.
    let is_empty_table = rates.origin.is_none() && recent.counts.requests == 0;
    Some(match snapshot.warnings.first() {
        Some(warning) if is_empty_table => Err(&warning.what),
        Some(_) | None => Ok(recent),
    })
}

fn response_counts_source(snapshot: &Snapshot) -> Option<&HttpResponseCountOrigin> {
    snapshot.rates.value()?.origin.as_ref()
}

fn unparsed_log_line_count(snapshot: &Snapshot) -> Option<u64> {
    Some(response_counts_source(snapshot)?.lines?.unparsed)
}

pub(super) fn emit_http_response_metrics(
    snapshot: &Snapshot,
    put: &mut impl FnMut(&str, &[(&str, &str)], Option<i128>),
) {
    let Some(recent) = recent_response_counts(snapshot) else {
        return;
    };
    put("responses_not_known", &[], Some(recent.is_err().into()));
    let Ok(RecentResponseCounts { counts, window, .. }) = recent else {
        return;
    };
    for (code, count) in [("409", counts.conflict), ("422", counts.mismatch)] {
        put("responses_refused", &[("code", code)], Some(count.into()));
    }
    put(
        "responses_server_errors",
        &[],
        Some(ErrorStatus::ServerError.count_in(counts).into()),
    );
    put("responses_all", &[], Some(counts.requests.into()));
    put("responses_window_seconds", &[], Some(window.0.into()));
    let unparsed = unparsed_log_line_count(snapshot).map(i128::from);
    put("responses_unparsed_lines", &[], unparsed);
}

/// The performance values for Nagios. `None` is a value that is not known.
pub(super) fn nagios_performance_values(snapshot: &Snapshot) -> Vec<(&'static str, Option<u64>)> {
    let Some(recent) = recent_response_counts(snapshot) else {
        return Vec::new();
    };
    let counts = recent.ok().map(|recent| recent.counts);
    let mut values = vec![
        ("responses_409", counts.map(|counts| counts.conflict)),
        ("responses_422", counts.map(|counts| counts.mismatch)),
    ];
    values.extend(unparsed_log_line_count(snapshot).map(|lines| ("unparsed_lines", Some(lines))));
    values
}

pub(super) fn response_counts_json(snapshot: &Snapshot) -> Value {
    let (state, why, recent) = match recent_response_counts(snapshot) {
        None => ("off", Some("add [responses] to the configuration"), None),
        Some(Err(why)) => ("not_known", Some(why), None),
        Some(Ok(recent)) => ("known", None, Some(recent)),
    };
    let source = response_counts_source(snapshot).map_or("a table", |origin| &origin.name);
    json!({
        "state": state,
        "why": why,
        "source": recent.map(|_| source),
        "window_s": recent.map(|recent| recent.window),
        "as_of": recent.map(|recent| recent.until),
        "all": recent.map(|recent| recent.counts.requests),
        "409": recent.map(|recent| recent.counts.conflict),
        "422": recent.map(|recent| recent.counts.mismatch),
        "5xx": recent.map(|recent| ErrorStatus::ServerError.count_in(recent.counts)),
        "lines": response_counts_source(snapshot).and_then(|origin| origin.lines),
    })
}

/// Returns a sentence with the HTTP response counts from an access log or Prometheus, to append to the status line
/// `line`. If the counts are not known, the sentence gives the reason, unless the status line already does.
pub(super) fn describe_http_response_counts(snapshot: &Snapshot, line: &str) -> Option<String> {
    if let Some(why) = snapshot.rates.not_known_reason() {
        let why = why.trim_end_matches('.');
        return (!line.contains(why))
            .then(|| format!("The rates of 409 and 422 are NOT KNOWN: {why}"));
    }
    response_counts_source(snapshot)?;
    let recent = recent_response_counts(snapshot)?.ok()?;
    Some(format!("Responses: {}", describe_recent_counts(recent)))
}

/// Says why the rates were not judged, although their source could be read.
pub(super) fn describe_unjudged_rates(
    snapshot: &Snapshot,
    normals: &AlarmThresholds,
) -> Option<String> {
    let rates = snapshot.rates.value()?;
    if snapshot.checking.contains(&FirstRead::Responses) {
        return Some(
            "The rates cover only a part of the responses, because the others are not read yet"
                .to_owned(),
        );
    }
    describe_too_few(rates, normals, snapshot.db_now)
}
