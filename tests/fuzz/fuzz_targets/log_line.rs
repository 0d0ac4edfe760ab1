//! A line of an access log gives a valid HTTP status or none.

#![no_main]

use responses::line::{AccessLogParser, ParsedLogLine};
use responses::split::RawLine;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let now = "2026-12-01T05:00:00Z".parse().unwrap();
    if let Ok(ParsedLogLine::Response(response)) =
        AccessLogParser::default().parse(RawLine::Whole(bytes), now)
    {
        assert!((100..600).contains(&response.status));
    }
});
