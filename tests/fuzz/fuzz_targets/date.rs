//! What a date teaches about its own order never changes how it is read.

#![no_main]

use settlement::time::{Dates};

libfuzzer_sys::fuzz_target!(|input: (&str, &str)| {
    let (text, zone) = input;
    let mut dates = Dates::default();
    let before = dates.instant(text, zone);
    dates.learn(text);
    if before.is_ok() {
        assert_eq!(dates.instant(text, zone), before);
    }
});
