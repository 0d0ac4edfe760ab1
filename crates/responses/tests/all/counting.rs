//! From lines to counts, and the logs whose counts are not known.

use monitor::rates::{LogLineCounts, ResponseCountsPerMinute};
use monitor::route::Route;
use payments::time::Seconds;
use responses::HttpResponseCounts;
use responses::filter::LoggedRequestFilter;
use responses::line::LogLineError;
use responses::split::LineSplitter;
use responses::tally::{LogOptions, LogResponseCounter, UnusableLogError};

use crate::support::{line, now, recent};

fn count_with(options: LogOptions, log: &str) -> Result<HttpResponseCounts, UnusableLogError> {
    let mut tally = LogResponseCounter::new(options);
    LineSplitter::default().push(log.as_bytes(), |line| {
        tally.count_line(line, now());
    });
    tally.response_counts("the log", now())
}

fn count(log: &str) -> Result<HttpResponseCounts, UnusableLogError> {
    count_with(LogOptions::default(), log)
}

fn lines_of(counts: &HttpResponseCounts) -> LogLineCounts {
    counts.rates.origin.as_ref().unwrap().lines.unwrap()
}

#[test]
fn the_window_is_five_minutes_to_the_second() {
    let ages = [4_000, 1_000, 301, 300, 299, 0];
    let counts = count(&ages.map(|ago| line(ago, 409)).concat()).unwrap();
    assert_eq!(recent(&counts), (3, 3, 0));
    assert_eq!(
        counts
            .rates
            .minutes_before_window(ResponseCountsPerMinute::RECENT_WINDOW, now())
            .map(|(_, counts)| counts.conflict)
            .sum::<u64>(),
        2
    );
    assert_eq!(
        counts.rates.recent_counts(now()).unwrap().window,
        Seconds(300)
    );
}

#[test]
fn minutes_before_the_first_line_are_not_known() {
    let counts = count(&(line(100, 422) + &line(40, 201))).unwrap();
    let chart = counts
        .rates
        .per_minute_series(4, now(), |minute| minute.mismatch);
    assert_eq!(chart, [None, Some(1), Some(0), Some(0)]);
    assert_eq!(
        counts.rates.recent_counts(now()).unwrap().window,
        Seconds(60)
    );
}

#[test]
fn every_line_is_classified_and_only_payment_routes_count() {
    let options = LogOptions {
        filter: LoggedRequestFilter {
            methods: vec!["post".to_owned()],
            paths: vec!["/payments".to_owned(), "/orders/*/pay".to_owned()],
        },
        ..LogOptions::default()
    };
    let log = "\
time=1772442011 status=409 method=POST path=/payments/7/capture
time=1772442011 status=422 method=POST path=/orders/9/pay?x=1
time=1772442011 status=409 method=POST path=/payments replayed=true
time=1772442011 status=409 method=POST path=/payments-export
time=1772442011 status=409 method=GET path=/payments
time=1772442011 status=409 method=POST
time=1772442011 msg=started
panic: nil map
goroutine 1
";
    let counts = count_with(options, log).unwrap();
    assert_eq!(recent(&counts), (3, 1, 1));
    let expected = LogLineCounts {
        counted: 3,
        filtered: 2,
        other: 1,
        unparsed: 3,
    };
    assert_eq!(lines_of(&counts), expected);
    assert_eq!(counts.commonest_fault, Some(LogLineError::UnknownFormat));
}

#[test]
fn a_flood_of_keys_is_counted_in_full_and_listed_in_part() {
    let line = |key: u32| format!("time=1772442011 status=409 tenant=a idempotency_key=k{key}\n");
    let log: String = [7, 7].into_iter().chain(0..5_000).map(line).collect();
    let counts = count(&log).unwrap();
    assert_eq!(recent(&counts), (5_002, 5_002, 0));
    assert_eq!(
        counts
            .offenders
            .iter()
            .map(|row| row.conflicts)
            .sum::<u64>(),
        5_002
    );
    assert_eq!(counts.offenders.len(), 40);
    assert_eq!(counts.offenders[0].scope.as_str(), "a");
    assert_eq!(counts.offenders[1].key.as_ref().unwrap().as_str(), "k7");
    assert_eq!(counts.offenders[1].conflicts, 3);
}

#[test]
fn a_zero_that_could_be_false_is_not_known() {
    assert_eq!(count(""), Err(UnusableLogError::Empty));
    let nothing_parsed = UnusableLogError::NothingParsed {
        lines: 1,
        fault: LogLineError::NoStatus,
    };
    assert_eq!(count("time=1772442011 code=409\n"), Err(nothing_parsed));
    assert_eq!(
        count(&line(7_200, 201)),
        Err(UnusableLogError::Stale(Seconds(7_200)))
    );
    let format_changed = line(600, 201) + &"POST /payments -> 409\n".repeat(25);
    let stopped = UnusableLogError::StoppedParsing {
        lines: 25,
        fault: LogLineError::UnknownFormat,
    };
    assert_eq!(count(&format_changed), Err(stopped));
}

#[test]
fn a_late_log_is_judged_up_to_its_newest_line_unless_it_was_busy_and_has_stopped() {
    let busy_until = |ago: u64| {
        (ago..ago + 1_800)
            .map(|ago| line(ago, 409))
            .collect::<String>()
    };
    let late = count(&busy_until(400)).unwrap();
    assert_eq!(recent(&late), (301, 301, 0));
    assert_eq!(late.rates.judged_until(now()), Seconds(400).before(now()));
    for ago in [1_000, 3_000, 3_400] {
        assert_eq!(
            count(&busy_until(ago)),
            Err(UnusableLogError::Late(Seconds(ago)))
        );
    }
    assert_eq!(recent(&count(&line(3_000, 201)).unwrap()), (1, 0, 0));
}

#[test]
fn a_route_has_no_ids_and_no_personal_data() {
    for (path, route) in [
        ("/api/v1/orders/7/pay", "POST /api/v1/orders/*/pay"),
        (
            "/customers/erika-beispiel/payments",
            "POST /customers/*/payments",
        ),
        ("/user/erika/pay", "POST /user/*/pay"),
        ("/pay/erika@example.org", "POST /pay/*"),
        ("/pay/Erika%20Beispiel/", "POST /pay/*"),
        ("/cart/items", "POST /cart/items"),
    ] {
        assert_eq!(Route::new(Some("post"), Some(path)).to_string(), route);
    }
}

#[test]
fn only_the_named_statuses_mean_that_a_key_is_in_use() {
    let log = [line(9, 423), line(8, 423), line(7, 409), line(6, 201)].concat();
    assert_eq!(recent(&count(&log).unwrap()), (4, 1, 0));
    for (statuses, conflicts) in [(vec![423], 2), (vec![409, 423], 3)] {
        let options = LogOptions {
            key_in_use: responses::KeyInUseStatuses::new(statuses).unwrap(),
            ..LogOptions::default()
        };
        assert_eq!(
            recent(&count_with(options, &log).unwrap()),
            (4, conflicts, 0)
        );
    }
    assert_eq!(responses::KeyInUseStatuses::new(vec![200]), None);
}

#[test]
fn a_reused_key_stays_listed_among_many_clients_that_get_more_409s() {
    let conflicts = |client: u32| {
        format!("time=1772442011 status=409 tenant=c{client} idempotency_key=k\n").repeat(6)
    };
    let mut log: String = (0..100).map(conflicts).collect();
    log.push_str(&"time=1772442011 status=422 tenant=z idempotency_key=k\n".repeat(5));
    let rows = count(&log).unwrap().offenders;
    assert_eq!((rows[0].name(), rows[0].conflicts), (None, 61 * 6));
    assert!(rows.last().unwrap().has_reused_key());
}

#[test]
fn refusals_in_a_field_that_is_not_read_make_the_rates_not_known_until_it_is_named() {
    let at = now().to_rfc3339();
    let paid = format!("{{\"time\":\"{at}\",\"res\":{{\"statusCode\":201}}}}\n");
    let refused = format!("{{\"time\":\"{at}\",\"err\":{{\"statusCode\":409}}}}\n");
    let slow = format!("{{\"time\":\"{at}\",\"msg\":\"slow query\",\"took\":409}}\n");
    assert!(count(&(paid.clone() + &slow.repeat(30))).is_ok());
    let log = paid + &refused.repeat(30);
    assert_eq!(
        count(&log).err(),
        Some(UnusableLogError::UnreadRefusals(30))
    );

    let mut options = LogOptions::default();
    let names = ["res.statusCode", "err.statusCode"].map(str::to_owned);
    let names = payments::setting::OneOrMore(names.into());
    options.parser.fields = [(responses::line::AccessLogField::Status, names)].into();
    assert_eq!(recent(&count_with(options, &log).unwrap()), (31, 30, 0));
}
