//! The counts of 409 and 422 in the output of `check`. What is not known is never reported as 0.

use monitor::snapshot::Snapshot;
use payments::answer::Answer;
use payments::rates::{Origin, Recent};
use serde_json::{Value, json};

use engine::responses::describe;

/// The names of the metrics without `unstuck_`, and their help texts.
pub(super) const METRICS: [(&str, &str); 5] = [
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

/// Returns the counts, or the reason why they are not known. `None` means that they are off.
fn recent(snapshot: &Snapshot) -> Option<Result<Recent, &str>> {
    let rates = match &snapshot.rates {
        Answer::Off { .. } => return None,
        Answer::NotKnown { why } => return Some(Err(why)),
        Answer::Known { value, .. } => value,
    };
    let Some(recent) = rates.recent(snapshot.db_now) else {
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

fn origin(snapshot: &Snapshot) -> Option<&Origin> {
    snapshot.rates.value()?.origin.as_ref()
}

fn unparsed_lines(snapshot: &Snapshot) -> Option<u64> {
    Some(origin(snapshot)?.lines?.unparsed)
}

pub(super) fn samples(
    snapshot: &Snapshot,
    put: &mut impl FnMut(&str, &[(&str, &str)], Option<i128>),
) {
    let Some(recent) = recent(snapshot) else {
        return;
    };
    put("responses_not_known", &[], Some(recent.is_err().into()));
    let Ok(Recent { counts, window }) = recent else {
        return;
    };
    for (code, count) in [("409", counts.conflict), ("422", counts.mismatch)] {
        put("responses_refused", &[("code", code)], Some(count.into()));
    }
    put("responses_all", &[], Some(counts.requests.into()));
    put("responses_window_seconds", &[], Some(window.0.into()));
    let unparsed = unparsed_lines(snapshot).map(i128::from);
    put("responses_unparsed_lines", &[], unparsed);
}

/// The performance values for Nagios. `None` is a value that is not known.
pub(super) fn performance(snapshot: &Snapshot) -> Vec<(&'static str, Option<u64>)> {
    let Some(recent) = recent(snapshot) else {
        return Vec::new();
    };
    let counts = recent.ok().map(|recent| recent.counts);
    let mut values = vec![
        ("responses_409", counts.map(|counts| counts.conflict)),
        ("responses_422", counts.map(|counts| counts.mismatch)),
    ];
    values.extend(unparsed_lines(snapshot).map(|lines| ("unparsed_lines", Some(lines))));
    values
}

pub(super) fn as_json(snapshot: &Snapshot) -> Value {
    let (state, why, recent) = match recent(snapshot) {
        None => ("off", Some("add [responses] to the configuration"), None),
        Some(Err(why)) => ("not_known", Some(why), None),
        Some(Ok(recent)) => ("known", None, Some(recent)),
    };
    let source = origin(snapshot).map_or("a table", |origin| &origin.name);
    json!({
        "state": state,
        "why": why,
        "source": recent.map(|_| source),
        "window_s": recent.map(|recent| recent.window),
        "all": recent.map(|recent| recent.counts.requests),
        "409": recent.map(|recent| recent.counts.conflict),
        "422": recent.map(|recent| recent.counts.mismatch),
        "lines": origin(snapshot).and_then(|origin| origin.lines),
    })
}

/// A sentence to append to `line`, with the counts of a log or of Prometheus. It gives the reason
/// for counts that are not known when a worse alarm has taken its place in the line.
pub(super) fn sentence(snapshot: &Snapshot, line: &str) -> Option<String> {
    if let Some(why) = snapshot.rates.unanswered() {
        let why = why.trim_end_matches('.');
        return (!line.contains(why))
            .then(|| format!("The rates of 409 and 422 are NOT KNOWN: {why}"));
    }
    origin(snapshot)?;
    let recent = recent(snapshot)?.ok()?;
    Some(format!("Responses: {}", describe(recent)))
}
