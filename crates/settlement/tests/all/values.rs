//! Amounts and times as reports and spreadsheets write them.

use chrono::{DateTime, FixedOffset};
use payments::money::Money;
use payments::time::Instant;
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};
use settlement::amount::{
    AmountParseError, DecimalMark, DecimalMarkEvidence, parse_decimal_amount,
};
use settlement::time::{DateOrder, ReportDateParser, ReportTimeError, parse_zone_offset};

#[test]
fn amounts_are_read_exactly_or_not_at_all() {
    for (text, currency, minor) in [
        ("128.40", "EUR", 12_840),
        ("1,934.20", "EUR", 193_420),
        ("1.934,20", "EUR", 193_420),
        ("1\u{202f}934,20", "EUR", 193_420),
        ("-5", "EUR", -500),
        ("(5.00)", "EUR", -500),
        ("5.00-", "EUR", -500),
        ("−€5.00", "EUR", -500),
        ("($5.00)", "USD", -500),
        ("12,05 €", "EUR", 1_205),
        ("EUR 12.05", "EUR", 1_205),
        ("kr.50", "DKK", 5_000),
        (".50", "EUR", 50),
        ("1,934", "EUR", 193_400),
        ("1,934,200", "JPY", 1_934_200),
        ("12,34,567.00", "INR", 123_456_700),
        ("500.00", "JPY", 500),
        ("128.000 ₫", "VND", 128_000),
        ("128,000", "VND", 128_000),
        ("1.250", "KWD", 1_250),
        ("12,5", "EUR", 1_250),
        ("0.07", "usd", 7),
        ("1.205E+01", "EUR", 1_205),
        ("-7,2500E+00", "EUR", -725),
        ("5.0e-1", "EUR", 50),
        ("1.28000E+05", "VND", 128_000),
        ("1'000.00", "CHF", 100_000),
    ] {
        let read = parse_decimal_amount(text, currency, DecimalMarkEvidence::CommaSeparated);
        assert_eq!(read, Ok(Money::new(minor, currency)), "{text}");
    }
    for (text, currency, why) in [
        ("1,250", "KWD", "ambiguous"),
        ("1.250", "EUR", "ambiguous"),
        ("12.05.2026", "EUR", "into a date"),
        ("12-May", "EUR", "into a date"),
        ("1.2E+05", "EUR", "scientific"),
        ("1.21E+01", "EUR", "scientific"),
        ("1.2055E+01", "EUR", "scientific"),
        ("$5.00", "EUR", "not an amount"),
        ("1,23.00", "EUR", "not an amount"),
        ("12 05", "EUR", "not an amount"),
        ("", "EUR", "not an amount"),
        ("NaN", "EUR", "not an amount"),
        (".", "EUR", "not an amount"),
        ("--5", "EUR", "not an amount"),
        ("١٢", "EUR", "not an amount"),
        ("5", "XX", "currency code"),
        ("500.50", "JPY", "more decimals"),
        ("99999999999999999999", "EUR", "too large"),
    ] {
        let refused = parse_decimal_amount(text, currency, DecimalMarkEvidence::CommaSeparated)
            .expect_err(text);
        assert!(refused.to_string().contains(why), "{text}: {refused}");
    }
}

#[test]
fn other_amounts_of_the_file_decide_what_a_mark_means() {
    let read = |others: &[&str], text: &str, currency: &str| {
        let mut decimals = DecimalMarkEvidence::Unknown;
        for other in others {
            decimals.update_from_amount_text(other);
        }
        parse_decimal_amount(text, currency, decimals).map(|money| money.minor)
    };
    assert_eq!(read(&["1234,560"], "12,050", "EUR"), Ok(1_205));
    assert_eq!(read(&["7.50"], "12,050", "EUR"), Ok(1_205_000));
    assert_eq!(read(&["1.500.000"], "128.000", "VND"), Ok(128_000));
    for (others, text, currency) in [
        (&["30"][..], "12,050", "EUR"),
        (&["7.50", "7,50"], "12,050", "EUR"),
        (&["7.50"], "128.000", "VND"),
    ] {
        assert!(
            matches!(
                read(others, text, currency),
                Err(AmountParseError::Ambiguous(..))
            ),
            "{others:?}"
        );
    }
}

fn moment(text: &str) -> Instant {
    text.parse().expect("a time")
}

#[test]
fn times_are_utc_unless_they_say_otherwise() {
    let noon = Ok(moment("2026-03-17T12:00:00Z"));
    for text in [
        "2026-03-17T12:00:00Z",
        "2026-03-17 12:00",
        "2026-03-17 12:00:00.000+00",
        "2026/03/17 13:00:00 +0100",
        "2026-03-17 17:30:00+05:30",
        "2026-03-17 19:00 GMT+7",
        "2026-03-17 12:00:00 +0000 UTC",
        "17.03.2026 12:00",
        "17.03.26 12:00",
        "17/03/2026 12:00",
        "3/17/2026 12:00 PM",
        "3/17/26 7:00:00 AM EST",
        "17-Mar-26 12:00",
        "17. März 2026, 13:00 CET",
        "Tue, March 17th, 2026 at 12:00",
        "1773748800",
    ] {
        assert_eq!(
            ReportDateParser::default().parse_timestamp(text, ""),
            noon,
            "{text}"
        );
    }
    assert_eq!(
        ReportDateParser::default().parse_timestamp("2026-03-17 13:00:00", "cet"),
        noon
    );
    let china = ReportDateParser::new(None, parse_zone_offset("+08:00"));
    assert_eq!(china.parse_timestamp("2026-03-17 20:00:00", "CST"), noon);
    assert_eq!(china.parse_timestamp("2026-03-17 12:00:00Z", ""), noon);
    for (text, zone, why) in [
        ("2026-03-17 13:00:00", "CST", "--time-zone"),
        ("03/11/2026", "", "2026-11-03 or 2026-03-11"),
        ("17-11-26 09:00", "", "2026-11-17 or 2017-11-26"),
        ("46343.375", "", "serial number"),
        ("00:00.0", "", "not a time"),
        ("2026-02-30", "", "not a time"),
        ("2026-03-17 13:00 PM", "", "not a time"),
        ("yesterday", "", "not a time"),
    ] {
        let refused = ReportDateParser::default()
            .parse_timestamp(text, zone)
            .expect_err(text);
        assert!(refused.to_string().contains(why), "{text}: {refused}");
    }
}

#[test]
fn one_date_of_the_file_decides_the_order_of_all() {
    let mut dates = ReportDateParser::default();
    dates.narrow_date_order("11/17/2026 9:00");
    dates.narrow_date_order("17/11/2026 9:00");
    assert_eq!(
        dates.parse_timestamp("03/11/2026", ""),
        Ok(moment("2026-03-11T00:00:00Z"))
    );
    std::assert_matches!(
        dates.parse_timestamp("17/11/2026", ""),
        Err(ReportTimeError::OtherOrder(_))
    );
    let given = ReportDateParser::new(Some(DateOrder::DayMonthYear), None);
    assert_eq!(
        given.parse_timestamp("17-11-26", ""),
        Ok(moment("2026-11-17T00:00:00Z"))
    );
}

pub fn seeded(cases: u32) -> Config {
    Config {
        cases,
        rng_seed: RngSeed::Fixed(1_205),
        failure_persistence: None,
        ..Config::default()
    }
}

/// Writes an amount with these marks for thousands and decimals.
pub fn written(money: &Money, thousands: &str, mark: DecimalMark) -> String {
    let mark = match mark {
        DecimalMark::Point => ".",
        DecimalMark::Comma => ",",
    };
    money
        .format_amount_with_separators()
        .replace(',', "_")
        .replace('.', mark)
        .replace('_', thousands)
}

pub const NOTATIONS: &[(&str, DecimalMark)] = &[
    ("", DecimalMark::Point),
    ("", DecimalMark::Comma),
    (",", DecimalMark::Point),
    (".", DecimalMark::Comma),
    ("\u{a0}", DecimalMark::Comma),
    ("'", DecimalMark::Point),
];

const DATE_FORMS: &[(&str, DateOrder)] = &[
    ("%Y-%m-%d", DateOrder::YearMonthDay),
    ("%y/%m/%d", DateOrder::YearMonthDay),
    ("%d.%m.%y", DateOrder::DayMonthYear),
    ("%d/%m/%Y", DateOrder::DayMonthYear),
    ("%d-%m-%y", DateOrder::DayMonthYear),
    ("%d-%b-%y", DateOrder::DayMonthYear),
    ("%-m/%-d/%y", DateOrder::MonthDayYear),
    ("%B %-d, %Y", DateOrder::MonthDayYear),
];

proptest! {
    #![proptest_config(seeded(2_000))]

    #[test]
    fn an_amount_is_read_right_or_refused_as_ambiguous(
        minor in prop_oneof![-2_000_000_i64..2_000_000, -(1_i64 << 60)..(1 << 60)],
        currency in prop::sample::select(vec!["EUR", "VND", "KWD"]),
        (thousands, mark) in prop::sample::select(NOTATIONS),
    ) {
        let money = Money::new(minor, currency);
        let text = written(&money, thousands, mark);
        prop_assert_eq!(parse_decimal_amount(&text, currency, DecimalMarkEvidence::Given(mark)), Ok(money.clone()));
        match parse_decimal_amount(&text, currency, DecimalMarkEvidence::Unknown) {
            Ok(read) => prop_assert_eq!(read, money),
            Err(why) => prop_assert!(matches!(why, AmountParseError::Ambiguous(..)), "{}", why),
        }
    }

    #[test]
    fn an_accepted_amount_has_exactly_the_digits_of_its_text(text in "[-+(€ ]?[0-9.,' é]{0,12}[)€]?") {
        if let Ok(money) = parse_decimal_amount(&text, "EUR", DecimalMarkEvidence::CommaSeparated) {
            let digits: String = text.chars().filter(char::is_ascii_digit).collect();
            let read = money.minor.unsigned_abs().to_string();
            prop_assert_eq!(read.trim_matches('0'), digits.trim_matches('0'));
        }
    }

    #[test]
    fn a_time_is_read_right_or_refused_as_ambiguous(
        seconds in 1_000_000_000_i64..4_000_000_000,
        quarters in -48_i32..=56,
        (day, order) in prop::sample::select(DATE_FORMS),
        clock in prop::sample::select(vec![" %H:%M:%S %z", "T%H:%M:%S%:z", " %-I:%M:%S %p %:z"]),
    ) {
        let at = DateTime::from_timestamp(seconds, 0).unwrap();
        let local = at.with_timezone(&FixedOffset::east_opt(quarters * 900).unwrap());
        let text = local.format(&[day, clock].concat()).to_string();
        prop_assert_eq!(ReportDateParser::new(Some(order), None).parse_timestamp(&text, ""), Ok(at), "{}", text);
        match ReportDateParser::default().parse_timestamp(&text, "") {
            Ok(read) => prop_assert_eq!(read, at),
            Err(why) => prop_assert!(matches!(why, ReportTimeError::Ambiguous(..)), "{}", why),
        }
    }

    #[test]
    fn no_text_gives_a_time_before_1970(text in "[0-9]{1,4}[-./é][0-9]{1,2}[-./][0-9]{1,4}([ T][0-9:.+é-]{0,14})?") {
        if let Ok(at) = ReportDateParser::default().parse_timestamp(&text, "") {
            prop_assert!(at.timestamp() >= -15 * 3_600, "{}", at);
        }
    }
}
