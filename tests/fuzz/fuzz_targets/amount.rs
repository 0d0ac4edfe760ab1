//! An accepted amount reads the same after it is written out again.

#![no_main]

use settlement::amount::{DecimalMark, DecimalMarkEvidence, parse_decimal_amount};

libfuzzer_sys::fuzz_target!(|text: &str| {
    let mut decimals = DecimalMarkEvidence::CommaSeparated;
    decimals.update_from_amount_text(text);
    for currency in ["EUR", "VND", "KWD"] {
        if let Ok(money) = parse_decimal_amount(text, currency, decimals) {
            let again = parse_decimal_amount(
                &money.format_amount(),
                currency,
                DecimalMarkEvidence::Given(DecimalMark::Point),
            );
            assert_eq!(again, Ok(money));
        }
    }
});
