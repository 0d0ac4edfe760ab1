//! A date that can be read is read the same after it has been used to infer the order of day and month.

#![no_main]

use settlement::time::ReportDateParser;

libfuzzer_sys::fuzz_target!(|input: (&str, &str)| {
    let (text, zone) = input;
    let mut dates = ReportDateParser::default();
    let before = dates.parse_timestamp(text, zone);
    dates.narrow_date_order(text);
    if before.is_ok() {
        assert_eq!(dates.parse_timestamp(text, zone), before);
    }
});
