//! The Prometheus client against an HTTP server on loopback. The deep tier asks a real Prometheus.

use std::time::Duration;

use axum::Router;
use axum::http::StatusCode;
use axum::routing::get;
use responses::HttpResponseCounts;
use responses::prometheus::{
    MetricValueKind, PlainHttpPolicy, PrometheusClient, PrometheusQuery, PrometheusServerUrl,
    QueryError,
};
use serde_json::{Value, json};

use crate::support::{now, recent};

async fn ask(
    values: MetricValueKind,
    status: u16,
    body: String,
) -> Result<HttpResponseCounts, QueryError> {
    let status = StatusCode::from_u16(status).unwrap();
    let respond = async move || (status, [("location", "/elsewhere")], body);
    let router = Router::new().route("/prom/api/v1/query_range", get(respond));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/prom/", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, router).await });
    let query = PrometheusQuery {
        address: PrometheusServerUrl::parse(&url, PlainHttpPolicy::LoopbackOnly).unwrap(),
        expression: "http_requests_total".to_owned(),
        values,
        status_label: None,
        key_in_use: responses::KeyInUseStatuses::new(vec![409, 423]).unwrap(),
    };
    let server =
        PrometheusClient::new(query, Some("t0ken".into()), Duration::from_mins(1)).unwrap();
    server.query_response_counts("Prometheus", now()).await
}

/// A series with one value a minute, of which the last is `ends_ago` minutes old.
fn series(instance: &str, code: &str, values: &[f64], ends_ago: i64) -> Value {
    let samples = values.iter().rev().zip(ends_ago..);
    let samples =
        samples.map(|(value, ago)| json!([now().timestamp() - 60 * ago, value.to_string()]));
    let mut samples: Vec<Value> = samples.collect();
    samples.reverse();
    json!({"metric": {"instance": instance, "code": code, "handler": "/pay"}, "values": samples})
}

async fn count(values: MetricValueKind, all: &[Value]) -> Result<HttpResponseCounts, QueryError> {
    let body = json!({"status": "success", "data": {"resultType": "matrix", "result": all}});
    ask(values, 200, body.to_string()).await
}

#[tokio::test]
async fn counters_survive_restarts_and_new_series() {
    let restarted = series("a", "201", &[50., 100., 110., 120., 5., 15., 25.], 0);
    let first_conflicts = series("a", "409", &[30., 32.], 0);
    let newly_scraped = series("b", "422", &[9_000., 9_004.], 0);
    let all = [restarted, first_conflicts, newly_scraped];
    let counts = count(MetricValueKind::Counter, &all).await.unwrap();
    assert_eq!(recent(&counts), (45 + 32 + 4, 32, 4));
    assert_eq!(counts.offenders[0].route, "/pay");
    assert_eq!(counts.offenders[0].conflicts, 32);
}

#[tokio::test]
async fn a_small_rate_is_not_rounded_away() {
    let all = [series("a", "409", &[0.4 / 60.; 10], 0)];
    let counts = count(MetricValueKind::PerSecond, &all).await.unwrap();
    assert_eq!(recent(&counts), (2, 2, 0));
}

#[tokio::test]
async fn series_that_give_no_counts_are_not_known() {
    let no_status = QueryError::NoStatus("its labels are: code, handler, instance".to_owned());
    for (all, expected) in [
        (vec![], QueryError::NoSeries),
        (
            vec![series("a", "409", &[1., 2.], 2)],
            QueryError::NotCurrent,
        ),
        (vec![series("a", "409", &[1.], 0)], QueryError::TooYoung),
        (
            vec![series("a", "409", &[0.5, 0.7], 0)],
            QueryError::NotCounts,
        ),
        (
            vec![series("a", "409", &[1., f64::NAN], 0)],
            QueryError::NotCounts,
        ),
        (vec![series("a", "4xx", &[1., 2.], 0)], no_status),
    ] {
        assert_eq!(count(MetricValueKind::Counter, &all).await, Err(expected));
    }
}

#[tokio::test]
async fn a_response_that_is_no_result_is_not_known_and_repeats_no_token() {
    let rejected = QueryError::Rejected("bad <secret>".to_owned());
    let partial = QueryError::Partial("store down".to_owned());
    for (status, body, expected) in [
        (302, String::new(), QueryError::Redirected),
        (401, String::new(), QueryError::Denied(401)),
        (200, "<html>".to_owned(), QueryError::NotPrometheus(200)),
        (200, " ".repeat(9 << 20), QueryError::TooLarge),
        (400, json!({"error": "bad t0ken"}).to_string(), rejected),
        (
            200,
            json!({"warnings": ["store down"]}).to_string(),
            partial,
        ),
    ] {
        assert_eq!(
            ask(MetricValueKind::Counter, status, body).await,
            Err(expected)
        );
    }
}

#[tokio::test]
async fn requests_without_a_response_and_remarks_about_the_query_hide_no_rate() {
    let all = [("409", 9.), ("UNKNOWN", 6.)]
        .map(|(code, last)| series("a", code, &[4., 4., 4., 4., 4., 4., last], 0));
    let body = json!({
        "data": {"result": all},
        "warnings": ["PromQL info: metric might not be a counter"],
    });
    let counts = ask(MetricValueKind::Counter, 200, body.to_string()).await;
    assert_eq!(recent(&counts.unwrap()), (7, 5, 0));
}

#[tokio::test]
async fn another_status_for_a_key_in_use_counts_as_409() {
    let locked = series("a", "423", &[4., 4., 4., 4., 4., 4., 9.], 0);
    let counts = count(MetricValueKind::Counter, &[locked]).await.unwrap();
    assert_eq!(recent(&counts), (5, 5, 0));
}

#[tokio::test]
async fn the_series_of_each_route_are_counted_alone_too() {
    let all = [("get", "200"), ("HEAD", "200"), ("POST", "409")].map(|(method, code)| {
        let mut series = series("a", code, &[10., 30.], 0);
        series["metric"]["method"] = method.into();
        series
    });
    let mut counts = count(MetricValueKind::Counter, &all).await.unwrap();
    assert_eq!(recent(&counts), (60, 20, 0));
    let posts = monitor::route::Route::new(Some("POST"), Some("/pay"));
    counts.rates = counts.rates.by_route(20, now()).remove(&posts).unwrap();
    assert_eq!(recent(&counts), (20, 20, 0));
}
