//! An accepted amount reads the same after it is written out again.

#![no_main]

use settlement::amount::{Decimals, Mark, decimal};

libfuzzer_sys::fuzz_target!(|text: &str| {
    let mut decimals = Decimals::CommaSeparated;
    decimals.learn(text);
    for currency in ["EUR", "VND", "KWD"] {
        if let Ok(money) = decimal(text, currency, decimals) {
            let again = decimal(&money.amount(), currency, Decimals::Given(Mark::Point));
            assert_eq!(again, Ok(money));
        }
    }
});
