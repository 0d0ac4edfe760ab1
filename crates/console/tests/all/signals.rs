//! Rates warn for as long as they are high, and nothing is "ok" before it was judged.

use monitor::alarm::{self, Alarm, AlarmThresholds, Level};
use monitor::checking::FirstRead;
use monitor::outcomes::RecentOutcomes;
use monitor::rates::{ResponseCounts, ResponseCountsPerMinute};
use monitor::report::IncidentReport;
use monitor::snapshot::{RejectedClient, Snapshot};
use payments::answer::DatabaseQueryOutcome;
use payments::ids::{Key, Scope};
use payments::query::TimeWindow;

use crate::support::alarms::assess;
use crate::support::console::Console;
use crate::support::samples::{ago, healthy, incident, log, noon};

/// A healthy shop with a response in every `step` seconds of the last hour, whose status follows from its age.
pub fn responding(step: usize, status: impl Fn(u64) -> u16) -> Snapshot {
    let responses = (0..3_600).step_by(step).map(|age| {
        (
            ago(age),
            ResponseCounts::from_status_and_count(status(age), 1),
        )
    });
    let mut rates = ResponseCountsPerMinute::from_per_second_counts(responses, noon());
    rates.known_since = Some(ago(3_600));
    Snapshot {
        rates: DatabaseQueryOutcome::known(rates, noon()),
        log: DatabaseQueryOutcome::known(vec![], noon()),
        ..healthy()
    }
}

fn alarms_under(snapshot: &Snapshot, key: &str, normal: u64) -> Vec<Alarm> {
    let normals = AlarmThresholds::from([(key.to_owned(), normal)]);
    alarm::compute_alarms_for_snapshot(snapshot, &normals).alarms
}

fn with_422s(mut snapshot: Snapshot, key: Option<&str>, mismatches: u64) -> Snapshot {
    let client = RejectedClient {
        scope: Scope::new("acme"),
        route: "/pay".to_owned(),
        key: key.map(Key::new),
        conflicts: 0,
        mismatches,
        last_at: noon(),
    };
    snapshot.offenders = DatabaseQueryOutcome::known(vec![client], noon());
    snapshot
}

#[test]
fn a_rate_that_never_falls_warns_until_the_named_line_accepts_it() {
    for (status, code) in [(409, "409"), (422, "422"), (500, "5xx"), (503, "5xx")] {
        let snapshot = responding(1, |age| if age % 4 == 0 { status } else { 201 });
        let alarm = assess(&snapshot).alarms.remove(0);
        assert_eq!((alarm.key.as_str(), alarm.level), (code, Level::Caution));
        let text = alarm.summary_and_consequence();
        assert!(
            text.contains(&format!("set {code} = 310 in [normal]")),
            "{text}"
        );
        assert!(text.contains("as far back as it was read"), "{text}");
        assert_eq!(alarms_under(&snapshot, code, 310), []);
        assert_eq!(alarms_under(&snapshot, code, 240).len(), 1);
    }
}

#[test]
fn a_low_rate_a_past_storm_and_usual_503s_do_not_warn() {
    let low = responding(1, |age| if age % 25 == 0 { 409 } else { 201 });
    assert_eq!(assess(&low).alarms, []);
    assert_eq!(alarms_under(&low, "409", 20).len(), 1);
    let past = responding(1, |age| if age > 300 { 500 } else { 201 });
    assert_eq!(assess(&past).alarms, []);
    let unavailable = responding(1, |age| if age % 10 == 0 { 503 } else { 201 });
    assert_eq!(alarms_under(&unavailable, "503", 150), []);
}

/// Responses in every second, and a payment that was marked as paid this many seconds ago.
fn finished(seconds: u64, status: impl Fn(u64) -> u16) -> Snapshot {
    let mut resume = log().remove(0);
    resume.at = ago(seconds);
    Snapshot {
        log: DatabaseQueryOutcome::known(vec![resume], noon()),
        ..responding(1, status)
    }
}

fn storm(age: u64) -> u16 {
    if (150..240).contains(&age) { 409 } else { 201 }
}

#[test]
fn a_rate_that_falls_back_ends_the_incident_on_the_screen_and_still_warns_in_check() {
    let snapshot = finished(10, storm);
    let assessment = assess(&snapshot);
    assert_eq!(assessment.level, Level::Caution);
    let line = alarm::check_command_status_line(&assessment, noon());
    assert!(line.contains("409") && !line.contains("[normal]"), "{line}");
    Console::showing(snapshot)
        .shows("All clear")
        .shows("The incident is over. The rate of 409 is recovering: 0.0% since")
        .shows_not("ok 409")
        .shows_not("[normal]");
}

#[test]
fn the_report_tells_a_rate_that_falls_back_as_the_screen_does() {
    let told = |snapshot: &Snapshot| {
        let range = TimeWindow {
            from: ago(3_600),
            to: noon(),
        };
        let mut report = IncidentReport::new("shop".to_owned(), range, noon());
        report.add_open_items(snapshot, &AlarmThresholds::new(), &[]);
        report.summary().what
    };
    assert!(told(&finished(10, storm)).starts_with("The rate of 409 is recovering"));
    assert!(told(&responding(1, storm)).starts_with("This alarm is still on"));
}

#[test]
fn a_rate_that_is_not_shown_to_fall_stays_an_alarm() {
    let this_minute = u64::try_from(noon().timestamp() % 60).unwrap();
    let silent_since_storm = || {
        let responses = (150..3_600).map(|age| {
            (
                ago(age),
                ResponseCounts::from_status_and_count(storm(age), 1),
            )
        });
        let mut rates = ResponseCountsPerMinute::from_per_second_counts(responses, noon());
        rates.known_since = Some(ago(3_600));
        Snapshot {
            rates: DatabaseQueryOutcome::known(rates, noon()),
            ..finished(10, storm)
        }
    };
    let with_pages = |pages: fn(u64) -> u16, payments: u16| Snapshot {
        rates: site(pages, payments).rates,
        ..finished(10, storm)
    };
    let again = |age| if age < 2 { 409 } else { storm(age) };
    assert!(
        (2..40).contains(&this_minute),
        "two errors are a high share"
    );
    for (case, snapshot) in [
        (
            "still high",
            finished(10, |age| if age < 240 { 409 } else { 201 }),
        ),
        (
            "lower, but high",
            finished(10, |age| if age % 10 == 5 { 409 } else { storm(age) }),
        ),
        ("rising again", finished(10, again)),
        ("begun after the payment", finished(400, storm)),
        (
            "gone on after the payment",
            finished(500, |age| if (150..600).contains(&age) { 409 } else { 201 }),
        ),
        ("no payment was stuck", responding(1, storm)),
        ("no responses since", silent_since_storm()),
        ("hidden by healthy pages", with_pages(storm, 409)),
        ("only the pages", with_pages(|_| 409, 201)),
    ] {
        let words = Console::showing(snapshot).words();
        assert!(words.contains("! 409"), "{case}\n{words}");
        assert!(!words.contains("recovering"), "{case}\n{words}");
    }
}

#[test]
fn a_reused_key_is_neither_recovering_nor_usual() {
    let mismatches = |age| if storm(age) == 409 { 422 } else { 201 };
    Console::showing(with_422s(finished(10, mismatches), Some("k"), 90))
        .shows("One key of acme was refused repeatedly")
        .shows_not("recovering");
    Console::showing(with_422s(responding(1, mismatches), Some("k"), 90))
        .shows("One key of acme was refused repeatedly")
        .shows_not("[normal]");
}

#[test]
fn no_line_of_normal_is_advised_beside_another_alarm() {
    let high = responding(1, |age| if age % 4 == 0 { 500 } else { 201 });
    let snapshot = Snapshot {
        rates: high.rates,
        log: high.log,
        ..incident()
    };
    let alarms = assess(&snapshot).alarms;
    let rate = alarms.iter().find(|alarm| alarm.key == "5xx").unwrap();
    assert!(!rate.summary_and_consequence().contains("[normal]"));
}

#[test]
fn payments_that_the_service_finishes_keep_their_cause_and_silence_no_rate() {
    let mut console = Console::showing(incident());
    let cause = console.model.data.payments_grouped_by_cause()[0].clone();
    console.poll(responding(1, |age| if age < 240 { 409 } else { 201 }));
    let kept = format!("{} payments were stuck", cause.records.len());
    console.shows("! 409").shows(&kept).shows_not("[normal]");
    console.poll(responding(1, storm));
    console.shows("The incident is over.").shows(&kept);
}

#[test]
fn a_quiet_shop_is_judged_over_its_last_twenty_responses() {
    let refused = |since| responding(120, |age| if age < since { 409 } else { 201 });
    let what = assess(&refused(1_200)).alarms.remove(0).what;
    assert!(what.ends_with("(409, 50.0% of the last 20)"), "{what}");
    assert_eq!(assess(&refused(1_080)).alarms, []);
    Console::showing(refused(1_080))
        .shows("409  9 of 20")
        .shows_not("ok 409");
    Console::showing(responding(600, |_| 500))
        .shows("the rate of 5xx: 6 of 6")
        .shows_not("All clear");
    let recovered = responding(120, |age| if age >= 1_320 { 409 } else { 201 });
    assert_eq!(assess(&recovered).alarms, []);
}

/// A site with 30 pages and one payment in every second of the last hour.
fn site(pages: impl Fn(u64) -> u16, payments: u16) -> Snapshot {
    let mut all = Vec::new();
    let mut routes = monitor::rates::RouteCounts::default();
    for age in 0..3_600 {
        for (method, path, status, count) in
            [("GET", "/", pages(age), 30), ("POST", "/pay", payments, 1)]
        {
            let counts = ResponseCounts::from_status_and_count(status, count);
            all.push((ago(age), counts));
            routes.add(
                monitor::route::Route::new(Some(method), Some(path)),
                ago(age),
                counts,
            );
        }
    }
    let mut rates = ResponseCountsPerMinute::from_per_second_counts(all, noon());
    rates.routes = routes;
    rates.known_since = Some(ago(3_600));
    Snapshot {
        rates: DatabaseQueryOutcome::known(rates, noon()),
        log: DatabaseQueryOutcome::known(vec![], noon()),
        ..healthy()
    }
}

#[test]
fn pages_neither_hide_refused_payments_nor_count_against_healthy_ones() {
    let refused = site(|_| 200, 409);
    assert_eq!(assess(&refused).alarms.remove(0).key, "409");
    assert_eq!(alarms_under(&refused, "409", 50), []);
    let mut console = Console::showing(refused.clone());
    console.shows("409   3.2%");
    console.model.data.setup.normals.clear();
    console.poll(refused);
    console.shows("409  100.0%");
    console.keys("4").shows("POST /pay");
    let few_fail = site(|age| if age % 50 == 0 { 500 } else { 200 }, 201);
    assert_eq!(assess(&few_fail).alarms, []);
    assert_eq!(assess(&site(|_| 500, 201)).alarms.remove(0).key, "5xx");
    assert_eq!(alarms_under(&site(|_| 200, 503), "503", 50), []);
}

#[test]
fn stuck_records_do_not_end_the_alarm_about_409() {
    let snapshot = Snapshot {
        rates: responding(1, |_| 409).rates,
        ..incident()
    };
    assert!(
        assess(&snapshot)
            .alarms
            .iter()
            .any(|alarm| alarm.key == "409")
    );
}

#[test]
fn a_client_is_named_only_for_most_of_all_refusals() {
    for (own, is_named) in [(50, false), (51, true)] {
        let storm = responding(1, |age| if age < 100 { 422 } else { 201 });
        let text = assess(&with_422s(storm, None, own)).alarms[0].summary_and_consequence();
        assert_eq!(text.contains("acme"), is_named, "{text}");
    }
}

#[test]
fn five_422s_for_one_key_warn_whatever_the_rate_is() {
    let few = responding(1, |age| if age < 5 { 422 } else { 201 });
    assert_eq!(assess(&with_422s(few.clone(), Some("k"), 4)).alarms, []);
    assert_eq!(
        alarms_under(&with_422s(few, Some("k"), 5), "422", 500).len(),
        1
    );
}

#[test]
fn all_clear_stands_beside_the_last_paid_payment_unless_twenty_have_failed() {
    let after = |failed_in_a_row, snapshot| Snapshot {
        outcomes: Some(RecentOutcomes {
            last_paid_at: Some(ago(600)),
            failed_in_a_row,
        }),
        ..snapshot
    };
    Console::showing(after(19, healthy()))
        .shows("All clear")
        .shows("last paid 13:53Z");
    for snapshot in [healthy(), incident()] {
        Console::showing(after(20, snapshot))
            .shows("The last 20 finished payments all failed")
            .shows_not("All clear");
    }
}

#[test]
fn what_is_still_being_read_is_neither_ok_nor_a_fault() {
    let mut snapshot = Snapshot {
        checking: [FirstRead::Responses].into(),
        ..healthy()
    };
    Console::showing(snapshot.clone())
        .shows("? checking")
        .shows_not("ok 409")
        .shows_not("All clear");
    snapshot.rates = DatabaseQueryOutcome::not_known("the log is still being read");
    snapshot.offenders = DatabaseQueryOutcome::not_known("the log is still being read");
    Console::showing(snapshot.clone())
        .shows("Still reading the responses")
        .shows_not("NOT KNOWN");
    snapshot.log = DatabaseQueryOutcome::not_known("it timed out");
    Console::showing(snapshot).shows("NOT KNOWN");
}
