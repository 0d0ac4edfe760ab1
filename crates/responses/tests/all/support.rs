//! A fixed time, and log lines around it.

use monitor::rates::ResponseCountsPerMinute;
use payments::time::{Instant, Seconds};
use responses::HttpResponseCounts;

/// The time is in the middle of a minute, so that the five-minute window cuts one in two.
pub fn now() -> Instant {
    "2026-03-02T09:00:30Z".parse().unwrap()
}

/// A combined line of a response that was sent `ago` seconds before [`now`].
pub fn line(ago: u64, status: u16) -> String {
    let time = Seconds(ago).before(now()).format("%d/%b/%Y:%H:%M:%S %z");
    format!("10.0.0.7 - - [{time}] \"POST /payments HTTP/1.1\" {status} 38 \"-\" \"shop/1\"\n")
}

/// All responses of the last five minutes, then those with 409 and with 422.
pub fn recent(counts: &HttpResponseCounts) -> (u64, u64, u64) {
    let sum = counts
        .rates
        .sum_within_window(ResponseCountsPerMinute::RECENT_WINDOW, now());
    (sum.requests, sum.conflict, sum.mismatch)
}
