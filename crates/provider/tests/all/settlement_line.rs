//! A line of a settlement report, whoever wrote it, and how its amounts and times are read.

use provider::settlement::line::*;

#[test]
fn amounts_are_read_exactly_or_not_at_all() {
    for (text, currency, minor) in [
        ("128.40", "EUR", 12_840),
        ("1,934.20", "EUR", 193_420),
        ("1.934,20", "EUR", 193_420),
        ("1 934,20", "EUR", 193_420),
        ("-5", "EUR", -500),
        ("(5.00)", "EUR", -500),
        ("1,934", "EUR", 193_400),
        ("1,934,200", "JPY", 1_934_200),
        ("500.00", "JPY", 500),
        ("1.250", "KWD", 1_250),
        ("12,5", "EUR", 1_250),
        ("0.07", "usd", 7),
        ("1'000.00", "CHF", 100_000),
    ] {
        assert_eq!(
            decimal(text, currency).map(|money| money.minor),
            Ok(minor),
            "{text} {currency}"
        );
    }
    for (text, currency) in [
        ("1,250", "KWD"),
        ("12.345", "EUR"),
        ("1.250", "EUR"),
        ("1.934", "JPY"),
        ("", "EUR"),
        ("abc", "EUR"),
        ("1e5", "EUR"),
        ("5", "XX"),
        (".", "EUR"),
        ("--5", "EUR"),
        ("500.50", "JPY"),
        ("99999999999999999999", "EUR"),
        ("١٢", "EUR"),
    ] {
        assert!(
            decimal(text, currency).is_err(),
            "{text} {currency}: {:?}",
            decimal(text, currency)
        );
    }
}

#[test]
fn times_are_utc_unless_they_say_otherwise() {
    let noon = Some("2026-03-01T12:00:00Z".parse().expect("a time"));
    for text in [
        "2026-03-01T12:00:00Z",
        "2026-03-01 12:00:00",
        "2026/03/01 13:00:00 +0100",
    ] {
        assert_eq!(instant(text), Ok(noon), "{text}");
    }
    assert_eq!(zoned("2026-03-01 13:00:00", "CET"), Ok(noon));
    assert_eq!(zoned("2026-03-01 13:00:00", "Mars"), Ok(None));
    assert!(instant("yesterday").is_err());
}
