//! Reads the source of `[responses]` once, and reports on it.

use guard::server::{DisabledReason, ServerFacts};
use monitor::snapshot::Snapshot;
use payments::answer::Answer;
use pgconnect::Variable;
use responses::Counts;

use super::{CheckState, Finding};
use engine::clock;
use engine::responses::{Report, ResponseFeed, ResponsesConfig, Source, describe};

pub(super) async fn findings(config: &ResponsesConfig, variable: Variable<'_>) -> Vec<Finding> {
    let feed = ResponseFeed::start(config, variable);
    feed.wait_for_first().await;
    let report = feed.report();
    let counts = match &report {
        Report::Known(counts) => counts,
        Report::NotKnown(why) => {
            return vec![Finding::not_known(
                format!("responses: {why}"),
                "fix the access log or Prometheus server, or correct the [responses] \
                 section. Until then the rates of HTTP 409 and 422 are NOT KNOWN",
            )];
        }
    };
    let mut findings = vec![Finding::good(summary(&config.source, counts))];
    let notes = [
        report.unparsed_remark(),
        report.short_window_remark(clock::now().0),
        cleartext_note(&config.source),
    ];
    let notes = notes.into_iter().flatten();
    findings.extend(notes.map(|note| Finding::good(format!("responses: {note}"))));
    let lines = counts.rates.origin.as_ref().and_then(|origin| origin.lines);
    if let Some(lines) = lines.filter(|lines| lines.counted == 0 && lines.filtered > 0) {
        findings.push(Finding::not_known(
            format!(
                "responses: the filter left out all {} responses of the last hour",
                lines.filtered
            ),
            "compare `methods` and `paths` in [responses] with the requests in the log",
        ));
    }
    findings
}

/// Names the key that turns the rates on, when no table has them either.
pub(super) fn how_to_turn_on(snapshot: &Snapshot) -> Option<Finding> {
    matches!(snapshot.rates, Answer::Off { .. }).then(|| Finding {
        standing: CheckState::Off,
        what: "off: the rates of HTTP 409 and 422. To turn them on, add [responses] with file \
             = \"PATH\", the path of your access log"
            .to_owned(),
        fix: None,
    })
}

/// Removes the notes that the queries for a table of responses are off, as another source is used.
pub(super) fn drop_table_notes(facts: &mut ServerFacts) {
    const OF_TABLE: [&str; 3] = ["get_rates", "get_rates_start", "get_offenders"];
    facts
        .off
        .retain(|off| off.lack != DisabledReason::Off || !OF_TABLE.contains(&off.query.as_str()));
}

fn summary(source: &Source, counts: &Counts) -> String {
    let mut text = format!("responses: from {}", source.name());
    if matches!(source, Source::Prometheus { .. }) {
        text += " (GET /api/v1/query_range only)";
    }
    if let Some(recent) = counts.rates.recent(clock::now().0) {
        text = format!("{text}; {}", describe(recent));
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

fn cleartext_note(source: &Source) -> Option<String> {
    let Source::Prometheus {
        query,
        token_variable: Some(variable),
    } = source
    else {
        return None;
    };
    (query.address.is_plain_http() && !query.address.is_loopback())
        .then(|| format!("with allow_http, the token in {variable} is sent unencrypted"))
}
