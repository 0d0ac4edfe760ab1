//! Lines of common servers, hostile lines, and generated ones.

use payments::time::Seconds;
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};
use responses::line::{
    AccessLogField, AccessLogFormat, AccessLogParser, LogLineError, LoggedHttpResponse,
    ParsedLogLine,
};
use responses::split::{LineSplitter, MAX_LINE_BYTES, RawLine};
use serde_json::json;

use crate::support::now;

fn parse_with(parser: &AccessLogParser, text: &str) -> Result<ParsedLogLine, LogLineError> {
    parser.parse(RawLine::Whole(text.as_bytes()), now())
}

#[track_caller]
fn response_with(parser: &AccessLogParser, text: &str) -> LoggedHttpResponse {
    match parse_with(parser, text) {
        Ok(ParsedLogLine::Response(response)) => response,
        other => panic!("{other:?} for {text}"),
    }
}

#[track_caller]
fn response(text: &str) -> LoggedHttpResponse {
    response_with(&AccessLogParser::default(), text)
}

/// Every line says that POST /pay got 409 at 09:00:11 UTC, which is 1772442011.
const SERVERS: &str = r#"
10.0.0.7 - - [02/Mar/2026:09:00:11 +0000] "POST /pay?token=1 HTTP/1.1" 409 38 "-" "curl/8"
shop:443 ::1 - ann [02/Mar/2026:10:00:11 +0100] "POST /pay HTTP/2.0" 409 -
[2026-03-02T09:00:11.310Z] "POST /pay HTTP/2" 409 - 154 0 226 100 "10.0.35.28" "curl"
[pod/pay-1/app] 10.0.0.7 - - [02/Mar/2026:09:00:11 +0000] "POST https://shop.test/pay HTTP/1.1" 409 1
h2 2026-03-02T09:00:11.186641Z app/shop/50dc6c495c0c9188 10.0.1.252:48160 10.0.0.66:9000 0.000 0.002 0.000 409 409 5 257 "POST https://shop.test:443/pay?a=1 HTTP/2.0" "curl/8 status=200" ECDHE-RSA-AES128-GCM-SHA256 TLSv1.2
time=2026-03-02T09:00:11Z level=info msg="request done" method=POST path=/pay status=409
time="2026-03-02 04:00:11.5 -0500" method=POST uri="/pay?a=b" status_code=409
ts="2026-03-02 09:00:11.25 +0000 UTC" method=POST path=/pay status="409 Conflict"
2026-03-02T09:00:11.123456+00:00 heroku[router]: at=info method=POST path="/pay" dyno=web.1 status=409
I, [2026-03-02T09:00:11Z #7] INFO -- : method=POST path=/pay status=409 time=12.5
{"level":30,"time":1772442011883,"req":{"method":"POST","url":"/pay"},"res":{"statusCode":409}}
{"ts":1772442011.52,"request":{"method":"POST","uri":"/pay?x"},"status":409}
{"time_local":"02/Mar/2026:09:00:11 +0000","request":"POST /pay HTTP/1.1","status":"409"}
{"msec":"1772442011.004","request_method":"POST","request_uri":"/pay","status":"409"}
{"start_time":"2026-03-02T09:00:11.000Z","method":"POST","path":"/pay","response_code":409}
{"StartUTC":"2026-03-02T09:00:11.9Z","RequestMethod":"POST","RequestPath":"/pay","DownstreamStatus":409}
{"@timestamp":"2026-03-02T10:00:11+0100","http.request.method":"POST","url":{"path":"/pay"},"http":{"response.status_code":409}}
{"timestamp":1772442011999999999,"status":"error","statusCode":409,"method":"POST","url":"/pay"}
{"ts":1772442011000123,"status":409,"method":"POST","path":"/pay"}
2026-03-02T09:00:11.5Z stdout F {"status":409,"method":"POST","path":"/pay"}
2026-03-02T09:00:11.123456789Z INFO:     10.0.0.7:51234 - "POST /pay?a=1&b=2 HTTP/1.1" 409 Conflict
[pod/pay-1/app] 2026-03-02T09:00:11Z INFO:     ::1:51234 - "POST /pay?x="200 HTTP/1.1" 409
2026-03-02T09:00:11.5Z POST /pay?a=1&b=2 409 38 - 3.204 ms
{"log":"2026-03-02T09:00:11Z \u001b[0mPOST /pay \u001b[33m409\u001b[0m 3.204 ms - 38\u001b[0m\n","stream":"stdout","time":"2026-03-02T09:00:11.1Z"}
{"log":"INFO:     10.0.0.7:51234 - \"POST /pay HTTP/1.1\" 409 Conflict\n","stream":"stdout","time":"2026-03-02T09:00:11.1Z"}
web-1  | {"time":1772442011,"status":409,"method":"POST","path":"/pay"}
{"log":"method=POST path=/pay status=409\n","stream":"stdout","time":"2026-03-02T09:00:11.1Z"}
"#;

#[test]
fn the_lines_of_common_servers_need_no_configuration() {
    for text in SERVERS.trim().lines() {
        let found = response(text);
        assert_eq!(found.at.timestamp(), 1_772_442_011, "{text}");
        assert_eq!(found.status, 409, "{text}");
        assert_eq!(found.method.as_deref(), Some("POST"), "{text}");
        assert_eq!(found.path.as_deref(), Some("/pay"), "{text}");
    }
}

#[test]
fn key_scope_and_replay_are_found_in_headers() {
    let caddy = json!({
        "ts": 1_772_442_011,
        "status": 409,
        "request": {"headers": {"Idempotency-Key": ["k-1"], "X-Tenant": ["acme"]}},
        "resp_headers": {"Idempotent-Replayed": ["true"]},
    });
    let found = response(&caddy.to_string());
    assert_eq!(found.key.as_deref(), Some("k-1"));
    assert_eq!(found.scope.as_deref(), Some("acme"));
    assert!(found.is_replay);
}

#[test]
fn a_configured_name_replaces_the_common_ones() {
    let parser = AccessLogParser {
        fields: [(
            AccessLogField::Status,
            payments::setting::OneOrMore(vec!["out.code".to_owned()]),
        )]
        .into(),
        ..AccessLogParser::default()
    };
    let both = r#"{"time":1772442011,"status":200,"out":{"code":422}}"#;
    assert_eq!(response_with(&parser, both).status, 422);
    let common_only = r#"{"time":1772442011,"status":200}"#;
    assert_eq!(parse_with(&parser, common_only), Ok(ParsedLogLine::Message));
}

#[test]
fn a_time_without_a_zone_is_read_only_with_a_configured_zone() {
    let parser = AccessLogParser {
        zone: Some("+02:00".parse().unwrap()),
        ..AccessLogParser::default()
    };
    for text in [
        r#"time="2026-03-02 11:00:11,250" status=409"#,
        "2026/03/02 11:00:11 method=POST status=409",
    ] {
        assert_eq!(
            parse_with(&AccessLogParser::default(), text),
            Err(LogLineError::NoZone)
        );
        assert_eq!(response_with(&parser, text).at.timestamp(), 1_772_442_011);
    }
}

#[test]
fn a_line_that_is_no_response_says_why() {
    for (text, expected) in [
        ("Listening on port 8080", Err(LogLineError::UnknownFormat)),
        (
            r#"{"time":1772442011,"status":4"#,
            Err(LogLineError::UnknownFormat),
        ),
        (r#"{"status":409,"time":34}"#, Err(LogLineError::NoTime)),
        (
            r#"INFO:     10.0.0.7:51234 - "POST /pay HTTP/1.1" 409 Conflict"#,
            Err(LogLineError::NoTimeFromUvicorn),
        ),
        (
            "POST /pay 409 38 - 3.2 ms",
            Err(LogLineError::NoTimeFromMorgan),
        ),
        (
            "method=POST controller=PaymentsController action=create status=409",
            Err(LogLineError::NoTimeFromLograge),
        ),
        (
            "INFO:     Started server process [7]",
            Ok(ParsedLogLine::Message),
        ),
        (
            "time=1772442011 level=info note=saw POST /pay 409 38 - 3.2 ms",
            Ok(ParsedLogLine::Message),
        ),
        (
            "time=2026-03-02T10:00:00Z status=409",
            Err(LogLineError::Future),
        ),
        (
            "time=1772442011 status=succeeded",
            Ok(ParsedLogLine::Message),
        ),
        ("time=1772442011 status=4090", Ok(ParsedLogLine::Message)),
        (r#"{"req":{"method":"POST"}}"#, Ok(ParsedLogLine::Request)),
    ] {
        assert_eq!(
            parse_with(&AccessLogParser::default(), text),
            expected,
            "{text}"
        );
    }
    let only_json = AccessLogParser {
        format: AccessLogFormat::Json,
        ..AccessLogParser::default()
    };
    let logfmt = "time=1772442011 status=409";
    assert_eq!(
        parse_with(&only_json, logfmt),
        Err(LogLineError::OtherFormat)
    );
}

fn split(chunks: impl Iterator<Item = impl AsRef<[u8]>>) -> Vec<Option<Vec<u8>>> {
    let mut lines = Vec::new();
    let mut splitter = LineSplitter::default();
    for chunk in chunks {
        splitter.push(chunk.as_ref(), |line| {
            lines.push(match line {
                RawLine::Whole(bytes) => Some(bytes.to_vec()),
                RawLine::TooLong => None,
            });
        });
    }
    lines
}

#[test]
fn an_overlong_line_is_reported_once_and_the_next_one_is_read() {
    let text = format!("{}\n\0\0next\r\nhalf", "x".repeat(3 * MAX_LINE_BYTES));
    let lines = split(text.as_bytes().chunks(1000));
    assert_eq!(lines, [None, Some(b"next".to_vec())]);
}

/// Text that a client may send, made of the pieces that would mislead a careless parser.
fn hostile_text() -> impl Strategy<Value = String> {
    let pieces = prop::sample::select(vec![
        "\"",
        "\\",
        " ",
        "] ",
        "\" 409 1 \"",
        " status=409 ",
        "[02/Mar/2026:08:00:00 +0000] ",
        "{\"status\":409,\"time\":1772442011}",
        "\u{1b}[2J",
        "é",
    ]);
    prop::collection::vec(pieces, 0..8).prop_map(|pieces| pieces.concat())
}

proptest! {
    #![proptest_config(Config {
        cases: 2_000,
        rng_seed: RngSeed::Fixed(409),
        failure_persistence: None,
        ..Config::default()
    })]

    #[test]
    fn text_of_a_client_changes_neither_status_nor_time(
        status in 100_u16..600,
        ago in 0_u64..100_000,
        path in "(/[a-z0-9]{1,8}){1,3}",
        agent in hostile_text(),
    ) {
        let at = Seconds(ago).before(now());
        let apache = at.format("%d/%b/%Y:%H:%M:%S %z");
        let quoted = agent.replace('\\', "\\\\").replace('"', "\\\"");
        let lines = [
            format!("::1 - - [{apache}] \"PUT {path} HTTP/1.1\" {status} 1 \"-\" \"{quoted}\""),
            format!("::1 - {quoted} [{apache}] \"PUT {path} HTTP/1.1\" {status} 1"),
            format!("agent=\"{quoted}\" time={} path={path} status={status}", at.to_rfc3339()),
            json!({"agent": agent, "time": at.timestamp_millis(), "url": path, "status": status})
                .to_string(),
        ];
        for line in lines {
            let found = response(&line);
            prop_assert_eq!((found.status, found.at), (status, at), "{}", line);
            prop_assert_eq!(found.path.as_ref(), Some(&path), "{}", line);
        }
    }

    #[test]
    fn a_damaged_line_gives_a_valid_response_or_none(
        server in prop::sample::select(SERVERS.trim().lines().collect::<Vec<_>>()),
        at in any::<prop::sample::Index>(),
        removed in 0_usize..20,
        inserted in prop::collection::vec(any::<u8>(), 0..6),
    ) {
        let mut bytes = server.as_bytes().to_vec();
        let start = at.index(bytes.len());
        let end = (start + removed).min(bytes.len());
        bytes.splice(start..end, inserted);
        if let Ok(ParsedLogLine::Response(found)) = AccessLogParser::default().parse(RawLine::Whole(&bytes), now()) {
            prop_assert!((100..600).contains(&found.status));
            prop_assert!(found.at <= Seconds(120).after(now()));
        }
    }

    #[test]
    fn lines_do_not_depend_on_how_the_bytes_arrive(text in "[ab \r\n\0é]{0,60}", size in 1_usize..9) {
        prop_assert_eq!(split(text.as_bytes().chunks(size)), split([&text].into_iter()));
    }
}
