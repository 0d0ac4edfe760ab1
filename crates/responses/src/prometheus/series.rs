//! Turns the series of a range query into counts of responses.
//!
//! Counters are subtracted here instead of with PromQL's `increase`, which misses the first value
//! of a new series. The series for 409 is often new exactly when an incident begins.

use std::collections::{BTreeMap, BTreeSet};

use monitor::rates::{
    HttpResponseCountOrigin, ResponseCounts, ResponseCountsPerMinute, RouteCounts,
};
use monitor::route::Route;
use monitor::snapshot::RejectedClient;
use payments::ids::Scope;
use payments::time::{Instant, Seconds};
use serde::Deserialize;

use super::{MetricValueKind, PrometheusQuery, QueryError};
use crate::clients::RefusalTally;
use crate::line::{parse_http_status, truncate_field_value};
use crate::{HttpResponseCounts, MISSING_VALUE_PLACEHOLDER};
use monitor::snapshot::REJECTED_CLIENTS_WINDOW;

/// The seconds between two samples of the range query.
pub(super) const QUERY_STEP_SECONDS: i64 = 60;

/// The response counts of each minute get a timestamp this long before the end of that minute. The five-minute window
/// then holds exactly five minutes of counts, even if the database's clock differs slightly from ours.
const MINUTE_COUNT_TIMESTAMP_OFFSET: Seconds = Seconds(15);

const STATUS_LABELS: [&str; 7] = [
    "code",
    "status",
    "status_code",
    "http_response_status_code",
    "http_status_code",
    "response_code",
    "envoy_response_code",
];

/// The statuses of a request that got no response: the first in Envoy and Istio, the others in Spring.
const WITHOUT_RESPONSE: [&str; 4] = ["0", "UNKNOWN", "CLIENT_ERROR", "IO_ERROR"];

const METHOD_LABELS: [&str; 3] = ["method", "http_request_method", "http_method"];
const ROUTE_LABELS: [&str; 6] = ["route", "http_route", "handler", "path", "uri", "endpoint"];
const TENANT_SCOPE_LABELS: [&str; 4] = ["scope", "tenant", "tenant_id", "client_id"];

#[derive(Debug, Deserialize)]
pub(super) struct Series {
    metric: BTreeMap<String, String>,
    #[serde(default)]
    values: Vec<(f64, String)>,
}

/// The values of a Prometheus series, keyed by the end of their minute in seconds since 1970.
type Samples = BTreeMap<i64, f64>;

impl Series {
    fn first_label_value(&self, names: &[&str]) -> Option<&str> {
        names
            .iter()
            .find_map(|name| self.metric.get(*name).map(String::as_str))
    }

    fn http_status_from_labels(&self, query: &PrometheusQuery) -> Result<u16, QueryError> {
        let of_label = |name: &str| parse_http_status(self.metric.get(name)?);
        let has_no_response = |name: &str| {
            let status = self.metric.get(name);
            status.is_some_and(|status| WITHOUT_RESPONSE.contains(&status.as_str()))
        };
        let read = |name: &str| of_label(name).or(has_no_response(name).then_some(0));
        let status = match &query.status_label {
            Some(name) => read(name),
            None => STATUS_LABELS.into_iter().find_map(read),
        };
        status.ok_or_else(|| {
            let names: Vec<&str> = self.metric.keys().map(String::as_str).collect();
            QueryError::NoStatus(format!("its labels are: {}", names.join(", ")))
        })
    }

    /// Returns the `job`, `instance` and `pod` labels, which identify the process that the series was scraped from.
    fn scrape_target_labels(&self) -> [Option<&str>; 3] {
        ["job", "instance", "pod"].map(|name| self.first_label_value(&[name]))
    }

    fn parse_samples(&self, values: MetricValueKind) -> Result<Samples, QueryError> {
        let read = |(at, text): &(f64, String)| {
            let value = text.parse::<f64>().ok()?;
            let is_whole = values != MetricValueKind::Counter || value.fract() == 0.0;
            let is_count = value.is_finite() && value >= 0.0 && is_whole;
            is_count.then_some((round_if_in_range(*at)?, value))
        };
        let samples: Option<Samples> = self.values.iter().map(read).collect();
        samples.ok_or(QueryError::NotCounts)
    }

    fn rejected_client_from_labels(
        &self,
        counts: ResponseCounts,
        last_at: Instant,
    ) -> RejectedClient {
        let route = self
            .first_label_value(&ROUTE_LABELS)
            .unwrap_or(MISSING_VALUE_PLACEHOLDER);
        let route = match self.first_label_value(&METHOD_LABELS) {
            Some(method) => format!("{} {route}", method.to_uppercase()),
            None => route.to_owned(),
        };
        RejectedClient {
            scope: Scope::new(truncate_field_value(
                self.first_label_value(&TENANT_SCOPE_LABELS)
                    .unwrap_or(MISSING_VALUE_PLACEHOLDER),
            )),
            route: truncate_field_value(&route),
            key: None,
            conflicts: counts.conflict,
            mismatches: counts.mismatch,
            last_at,
        }
    }
}

pub(super) fn count_responses_in_series(
    all: &[Series],
    query: &PrometheusQuery,
    name: &str,
    now: Instant,
) -> Result<HttpResponseCounts, QueryError> {
    let samples: Vec<Samples> = all
        .iter()
        .map(|series| series.parse_samples(query.values))
        .collect::<Result<_, _>>()?;
    let mut scraped: BTreeMap<_, BTreeSet<i64>> = BTreeMap::new();
    for (series, samples) in all.iter().zip(&samples) {
        let times = scraped.entry(series.scrape_target_labels()).or_default();
        times.extend(samples.keys());
    }
    let known_since = start_of_continuous_samples(&samples, query.values, now)?;
    let mut minutes = Vec::new();
    let mut routes = RouteCounts::default();
    let mut offenders = RefusalTally::default();
    for (series, samples) in all.iter().zip(&samples) {
        let status = query
            .key_in_use
            .status_code_for_counting(series.http_status_from_labels(query)?);
        let route = Route::new(
            series.first_label_value(&METHOD_LABELS),
            series.first_label_value(&ROUTE_LABELS),
        );
        let per_minute = match query.values {
            MetricValueKind::Counter => {
                counter_increases_per_minute(samples, scraped.get(&series.scrape_target_labels()))
            }
            MetricValueKind::PerSecond => scale_samples(samples, 60.0),
            MetricValueKind::PerMinute => scale_samples(samples, 1.0),
        };
        for (end, count) in round_to_whole_counts(&per_minute) {
            let counts = ResponseCounts::from_status_and_count(status, count);
            let at = MINUTE_COUNT_TIMESTAMP_OFFSET.before(end);
            minutes.push((at, counts));
            routes.add(route.clone(), at, counts);
            if counts.conflict.max(counts.mismatch) > 0 && end > REJECTED_CLIENTS_WINDOW.before(now)
            {
                offenders.add(series.rejected_client_from_labels(counts, end));
            }
        }
    }
    let mut rates = ResponseCountsPerMinute::from_per_second_counts(minutes, now);
    rates.routes = routes;
    rates.known_since = Some(known_since);
    rates.origin = Some(HttpResponseCountOrigin {
        name: name.to_owned(),
        lines: None,
    });
    Ok(HttpResponseCounts {
        rates,
        offenders: offenders.into_list(),
        commonest_fault: None,
    })
}

/// Returns the earliest time from which the Prometheus samples continue without a gap up to the present.
fn start_of_continuous_samples(
    all: &[Samples],
    values: MetricValueKind,
    now: Instant,
) -> Result<Instant, QueryError> {
    let times: BTreeSet<i64> = all.iter().flat_map(Samples::keys).copied().collect();
    let newest = *times.last().ok_or(QueryError::NoSeries)?;
    // A query frontend may move the samples back to whole minutes.
    if newest <= now.timestamp() - QUERY_STEP_SECONDS {
        return Err(QueryError::NotCurrent);
    }
    let mut first = newest;
    while times.contains(&(first - QUERY_STEP_SECONDS)) {
        first -= QUERY_STEP_SECONDS;
    }
    let since = match values {
        MetricValueKind::Counter if first == newest => return Err(QueryError::TooYoung),
        MetricValueKind::Counter => first,
        MetricValueKind::PerSecond | MetricValueKind::PerMinute => first - QUERY_STEP_SECONDS,
    };
    Instant::from_timestamp(since, 0).ok_or(QueryError::NotCounts)
}

/// Returns how much a Prometheus counter grew in each minute. `scraped` holds the times at which Prometheus scraped the
/// process that exports the counter.
fn counter_increases_per_minute(samples: &Samples, scraped: Option<&BTreeSet<i64>>) -> Samples {
    let mut previous: Option<f64> = None;
    let mut increases = Samples::new();
    for (&at, &value) in samples {
        let was_scraped = scraped.is_some_and(|times| times.contains(&(at - QUERY_STEP_SECONDS)));
        let increase = match previous {
            // Skip a process's first sample, and the first after a gap, because it is not known
            // when the counter grew.
            _ if !was_scraped => None,
            Some(before) if value >= before => Some(value - before),
            // The process has restarted, or it has sent this status for the first time.
            Some(_) | None => Some(value),
        };
        increases.extend(increase.map(|increase| (at, increase)));
        previous = Some(value);
    }
    increases
}

fn scale_samples(samples: &Samples, factor: f64) -> Samples {
    samples
        .iter()
        .map(|(at, value)| (*at, value * factor))
        .collect()
}

/// Converts per-minute values to whole counts. It rounds the running sum from the newest minute back, so that small
/// rates do not vanish.
fn round_to_whole_counts(per_minute: &Samples) -> Vec<(Instant, u64)> {
    let mut sum = 0.0;
    let mut assigned: u64 = 0;
    let mut counts = Vec::new();
    for (end, value) in per_minute.iter().rev() {
        sum += value;
        let total = round_if_in_range(sum).unwrap_or(u64::MAX);
        let end = Instant::from_timestamp(*end, 0);
        counts.extend(end.map(|end| (end, total.saturating_sub(assigned))));
        assigned = total;
    }
    counts
}

/// The nearest integer, or `None` for a value that is negative or absurdly large.
fn round_if_in_range<T: std::str::FromStr>(value: f64) -> Option<T> {
    let is_plausible = (0.0..1e15).contains(&value);
    format!("{value:.0}").parse().ok().filter(|_| is_plausible)
}
