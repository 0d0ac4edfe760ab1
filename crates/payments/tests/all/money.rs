//! Money: minor units and an ISO 4217 currency. Never a float, never summed across currencies.

use payments::money::*;

#[test]
fn exponents_follow_the_currency() {
    assert_eq!(Money::new(193_420, "EUR").to_string(), "EUR 1,934.20");
    assert_eq!(Money::new(500, "JPY").to_string(), "JPY 500");
    assert_eq!(Money::new(1250, "KWD").to_string(), "KWD 1.250");
    assert_eq!(Money::new(5, "eur").to_string(), "EUR 0.05");
    assert_eq!(Money::new(-5, "EUR").to_string(), "EUR -0.05");
    assert_eq!(
        Money::new(i64::MIN, "EUR").format_amount(),
        "-92233720368547758.08"
    );
}

#[test]
fn whole_units_become_minor_ones_or_nothing() {
    let text = |number, currency| {
        Money::parse_major_units(number, currency).map(|money| money.to_string())
    };
    assert_eq!(text("9999.99", "EUR").as_deref(), Some("EUR 9,999.99"));
    assert_eq!(text("-100.00", "usd").as_deref(), Some("USD -100.00"));
    assert_eq!(text("500", "JPY").as_deref(), Some("JPY 500"));
    assert_eq!(text("0.005", "EUR"), None, "half a cent is not rounded");
    assert_eq!(text("1", "ZZQ"), None);
    assert_eq!(Money::from_major_units(i128::MAX, 0, "EUR"), None);
}

#[test]
fn an_unknown_currency_is_not_given_decimals() {
    assert_eq!(Money::new(1250, "ZZQ").to_string(), "ZZQ 1,250 minor");
    assert_eq!(
        Money::new(1, "C".repeat(1_000_000)).to_string(),
        "CCCCCCCCCCCC... 1 minor"
    );
}

#[test]
fn currencies_are_never_added() {
    let euro = Money::new(1, "EUR");
    assert!(euro.checked_add(&Money::new(1, "USD")).is_err());
    assert_eq!(
        euro.checked_add(&Money::new(i64::MAX, "EUR")),
        Err(MoneyError::TooLarge)
    );
    let totals: Totals = [Money::new(100, "USD"), euro, Money::new(50, "USD")]
        .into_iter()
        .collect();
    assert_eq!(totals.to_string(), "EUR 0.01 + USD 1.50");
}
