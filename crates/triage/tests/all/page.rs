//! A time names its day where there are several, and what nobody told us is not "none".

use payments::time::Instant;
use triage::case::{LoggedApiRequest, SupportCase};
use triage::lanes::CaseTimeline;
use triage::page::*;
use triage::verdict::decide_support_case_verdict;

fn lanes(days: &[i64]) -> CaseTimeline {
    let request = |day: &i64| LoggedApiRequest {
        at: Instant::from_timestamp(1_775_034_000 + day * 86_400, 0),
        ..LoggedApiRequest::default()
    };
    CaseTimeline::from_case(&SupportCase {
        requests: Some(days.iter().map(request).collect()),
        ..SupportCase::default()
    })
}

fn stamps(lanes: &CaseTimeline) -> Vec<String> {
    lanes
        .entries
        .iter()
        .filter(|entry| entry.what == "request")
        .map(|entry| format_timeline_timestamp(lanes, entry))
        .collect()
}

#[test]
fn a_timeline_of_several_days_names_the_day_of_every_time() {
    assert_eq!(stamps(&lanes(&[0])), ["09:00:00.000Z"]);
    assert_eq!(
        stamps(&lanes(&[0, 1])),
        ["2026-04-01 09:00:00.000Z", "2026-04-02 09:00:00.000Z"]
    );
}

#[test]
fn the_end_of_time_is_no_day() {
    let mut never = lanes(&[0]);
    for entry in never.entries.iter_mut().skip(1) {
        entry.at = Some(Instant::MAX_UTC);
    }
    assert_eq!(
        format_timeline_date_range(&never).as_deref(),
        Some("2026-04-01")
    );
    assert_eq!(
        never
            .entries
            .last()
            .map(|entry| format_timeline_timestamp(&never, entry))
            .as_deref(),
        Some("out of range")
    );
}

#[test]
fn charges_that_nobody_reported_are_not_none() {
    let reported = |case: &SupportCase| {
        unrefunded_charge_labels(case, &decide_support_case_verdict(case)).join(", ")
    };
    assert_eq!(reported(&SupportCase::default()), "not known");
    let none = SupportCase {
        charges: Some(Vec::new()),
        payments: Some(Vec::new()),
        ..SupportCase::default()
    };
    assert_eq!(reported(&none), "none");
}
