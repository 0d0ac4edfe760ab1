//! Money: minor units and an ISO 4217 currency. Never a float, never summed across currencies.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

/// An ISO 4217 code as it was written. An unknown code is kept and shown, with no exponent assumed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Currency(String);

impl Currency {
    /// Trims the code and converts it to upper case, without validating it.
    pub fn new(code: impl AsRef<str>) -> Self {
        Self(code.as_ref().trim().to_ascii_uppercase())
    }

    pub fn code(&self) -> &str {
        &self.0
    }

    /// Every currency that ISO 4217 lists.
    pub fn all_iso_currencies() -> impl Iterator<Item = Self> {
        (1..1_000)
            .filter_map(iso_currency::Currency::from_numeric)
            .map(|currency| Self::new(currency.code()))
    }

    /// Returns the number of decimal places of the currency in ISO 4217.
    ///
    /// It is `None` for a code that ISO does not list or that has no minor unit. Such amounts are
    /// shown in minor units, with a label.
    pub fn exponent(&self) -> Option<u32> {
        iso_currency::Currency::from_code(&self.0)?
            .exponent()
            .map(u32::from)
    }
}

impl fmt::Display for Currency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

/// An amount of one currency, in minor units.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Money {
    /// Minor units: cents for EUR, yen for JPY, fils for KWD.
    pub minor: i64,
    pub currency: Currency,
}

/// Why two amounts could not be added.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MoneyError {
    /// Amounts of different currencies are listed side by side, never added.
    #[error("{0} and {1} cannot be added")]
    CurrenciesDiffer(Currency, Currency),
    /// The sum overflows, which no real amounts can cause.
    #[error("the sum is larger than any real amount of money")]
    TooLarge,
}

impl Money {
    /// Creates an amount of money from minor units and a currency code.
    pub fn new(minor: i64, currency: impl AsRef<str>) -> Self {
        Self {
            minor,
            currency: Currency::new(currency),
        }
    }

    /// Converts an amount in major units, given as `unscaled` with `scale` decimal places. Returns
    /// `None` if it is not a whole number of minor units, or if ISO 4217 gives the currency no
    /// exponent.
    pub fn from_major_units(unscaled: i128, scale: u32, currency: impl AsRef<str>) -> Option<Self> {
        let currency = Currency::new(currency);
        let shifted = unscaled.checked_mul(10_i128.checked_pow(currency.exponent()?)?)?;
        let divisor = 10_i128.checked_pow(scale)?;
        let minor =
            (shifted.checked_rem(divisor)? == 0).then(|| shifted.checked_div(divisor))??;
        Some(Self {
            minor: i64::try_from(minor).ok()?,
            currency,
        })
    }

    /// Parses an amount in major units, such as `9999.99`.
    pub fn parse_major_units(number: &str, currency: impl AsRef<str>) -> Option<Self> {
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        let fraction = fraction.trim_end_matches('0');
        let unscaled = [whole, fraction].concat().parse().ok()?;
        Self::from_major_units(unscaled, u32::try_from(fraction.len()).ok()?, currency)
    }

    /// The sum of two amounts of the same currency.
    pub fn checked_add(&self, other: &Self) -> Result<Self, MoneyError> {
        if self.currency != other.currency {
            return Err(MoneyError::CurrenciesDiffer(
                self.currency.clone(),
                other.currency.clone(),
            ));
        }
        let minor = self
            .minor
            .checked_add(other.minor)
            .ok_or(MoneyError::TooLarge)?;
        Ok(Self {
            minor,
            currency: self.currency.clone(),
        })
    }

    /// The amount alone, in major units with the currency's own number of decimals: `1934.20`, `500`, `1.250`.
    /// A currency without a known exponent is shown in minor units, marked: `1250 minor`.
    pub fn format_amount(&self) -> String {
        match self.currency.exponent() {
            Some(exponent) => format_decimal(self.minor, exponent),
            None => format!("{} minor", self.minor),
        }
    }

    /// Formats the amount with thousands separators, as in `1,934.20`.
    pub fn format_amount_with_separators(&self) -> String {
        let plain = self.format_amount();
        let (sign, rest) = plain
            .strip_prefix('-')
            .map_or(("", plain.as_str()), |rest| ("-", rest));
        let end = rest
            .find(|c: char| !c.is_ascii_digit())
            .unwrap_or(rest.len());
        let (whole, fraction) = rest.split_at_checked(end).unwrap_or((rest, ""));
        format!("{sign}{}{fraction}", insert_thousands_separators(whole))
    }
}

/// Inserts thousands separators.
fn insert_thousands_separators(digits: &str) -> String {
    let mut grouped = String::new();
    for (place, digit) in digits.chars().enumerate() {
        let left = digits.len().saturating_sub(place);
        if place > 0 && left.is_multiple_of(3) {
            grouped.push(',');
        }
        grouped.push(digit);
    }
    grouped
}

/// The maximum number of characters of a currency code that are shown.
const MAX_CURRENCY_CODE_LENGTH: usize = 12;

/// Formats `minor` with `exponent` decimal places, without using floating point.
fn format_decimal(minor: i64, exponent: u32) -> String {
    let sign = if minor < 0 { "-" } else { "" };
    let digits = minor.unsigned_abs().to_string();
    let places = usize::try_from(exponent).unwrap_or(0);
    if places == 0 {
        return format!("{sign}{digits}");
    }
    let padded = format!("{digits:0>width$}", width = places.saturating_add(1));
    let (whole, fraction) = padded
        .split_at_checked(padded.len().saturating_sub(places))
        .unwrap_or((&padded, ""));
    format!("{sign}{whole}.{fraction}")
}

impl fmt::Display for Money {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Truncate an overlong currency code, which would push the amount off the screen.
        let code = self.currency.to_string();
        let code = match code
            .char_indices()
            .nth(MAX_CURRENCY_CODE_LENGTH)
            .and_then(|(at, _)| code.get(..at))
        {
            Some(start) => format!("{start}..."),
            None => code,
        };
        f.pad(&format!("{code} {}", self.format_amount_with_separators()))
    }
}

/// Sums of money, one for each currency. Amounts in different currencies are listed separately and never added
/// together.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Totals {
    #[serde(flatten)]
    sums: BTreeMap<Currency, i64>,
    #[serde(
        default,
        rename = "sum",
        skip_serializing_if = "ExactOrLowerBound::is_exact"
    )]
    over: ExactOrLowerBound,
}

impl Totals {
    /// Adds an amount to the sum of its currency. On overflow the sum saturates, which makes it
    /// obviously wrong to a reader.
    pub fn add(&mut self, money: &Money) {
        let sum = self.sums.entry(money.currency.clone()).or_insert(0);
        *sum = sum.saturating_add(money.minor);
    }

    /// Adds an amount. One that is not known makes the totals a lower bound.
    pub fn add_if_known(&mut self, money: Option<&Money>) {
        match money {
            Some(money) => self.add(money),
            None => self.mark_as_lower_bound(),
        }
    }

    /// Adds other totals. The result is a lower bound if either is.
    pub fn merge(&mut self, other: &Self) {
        other.iter().for_each(|sum| self.add(&sum));
        if other.over == ExactOrLowerBound::AtLeast {
            self.mark_as_lower_bound();
        }
    }

    /// One sum per currency, in alphabetical order of the code.
    pub fn iter(&self) -> impl Iterator<Item = Money> + '_ {
        self.sums.iter().map(|(currency, minor)| Money {
            minor: *minor,
            currency: currency.clone(),
        })
    }

    /// Whether no amount has been added to the totals.
    pub fn is_empty(&self) -> bool {
        self.sums.is_empty()
    }

    pub fn sum_completeness(&self) -> ExactOrLowerBound {
        self.over
    }

    /// Marks the totals as a lower bound, because some amounts were left out.
    pub fn mark_as_lower_bound(&mut self) {
        self.over = ExactOrLowerBound::AtLeast;
    }

    /// Returns the larger sum of each currency, which is a lower bound for the union of two
    /// overlapping sets.
    #[must_use]
    pub fn max_per_currency(&self, other: &Self) -> Self {
        let mut sums = self.sums.clone();
        for (currency, minor) in &other.sums {
            let sum = sums.entry(currency.clone()).or_insert(*minor);
            *sum = (*sum).max(*minor);
        }
        Self {
            sums,
            over: ExactOrLowerBound::AtLeast,
        }
    }
}

impl FromIterator<Money> for Totals {
    fn from_iter<I: IntoIterator<Item = Money>>(amounts: I) -> Self {
        let mut totals = Self::default();
        for money in amounts {
            totals.add(&money);
        }
        totals
    }
}

impl<'m> FromIterator<Option<&'m Money>> for Totals {
    fn from_iter<I: IntoIterator<Item = Option<&'m Money>>>(amounts: I) -> Self {
        let mut totals = Self::default();
        for money in amounts {
            totals.add_if_known(money);
        }
        totals
    }
}

impl fmt::Display for Totals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (place, money) in self.iter().enumerate() {
            if place == 0 {
                f.write_str(self.over.as_str())?;
            } else {
                f.write_str(" + ")?;
            }
            write!(f, "{money}")?;
        }
        Ok(())
    }
}

/// Money that may be charged twice or not at all.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MoneyAtRisk {
    /// The known amounts, by currency.
    pub money: Totals,
    /// The number of records or payments whose amount is not known. They must not be treated as
    /// zero.
    pub unpriced: u64,
    /// The number of distinct payments or records, or `None` if they were not counted.
    #[serde(default)]
    pub count: Option<ExactOrCappedCount>,
    /// The number of their purchases, if all of them are listed.
    #[serde(default)]
    pub purchases: Option<u64>,
}

/// Whether a sum is exact or a lower bound.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ExactOrLowerBound {
    /// The sum is exact, because it includes every payment exactly once.
    #[default]
    Whole,
    /// The sum may leave out some payments.
    AtLeast,
}

impl ExactOrLowerBound {
    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde gives a reference")]
    fn is_exact(&self) -> bool {
        *self == Self::Whole
    }

    /// Returns the prefix that is printed before the amount: `at least ` for a lower bound, and nothing for an exact
    /// sum.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Whole => "",
            Self::AtLeast => "at least ",
        }
    }
}

/// A count, which is a lower bound if counting stopped at a limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ExactOrCappedCount {
    Exactly(u64),
    MoreThan(u64),
}

impl ExactOrCappedCount {
    /// Returns the smallest number that the count can stand for.
    pub fn lower_bound(self) -> u64 {
        match self {
            Self::Exactly(count) => count,
            Self::MoreThan(count) => count.saturating_add(1),
        }
    }

    /// Formats the count for a narrow column, as in `14` or `20000+`.
    pub fn format_compact(self) -> String {
        match self {
            Self::Exactly(count) => count.to_string(),
            Self::MoreThan(count) => format!("{count}+"),
        }
    }
}

/// Formats the count for a sentence, as in `14` or `more than 20,000`.
impl fmt::Display for ExactOrCappedCount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exactly(count) => write!(f, "{count}"),
            Self::MoreThan(count) => write!(
                f,
                "more than {}",
                insert_thousands_separators(&count.to_string())
            ),
        }
    }
}

impl MoneyAtRisk {
    /// Whether no money is at risk.
    pub fn is_empty(&self) -> bool {
        self.money.is_empty() && self.unpriced == 0
    }
}

impl fmt::Display for MoneyAtRisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.money.is_empty(), self.unpriced) {
            (_, 0) => write!(f, "{}", self.money),
            (true, count) => write!(f, "{}{count} of unknown amount", self.money.over.as_str()),
            (false, count) => write!(f, "{} and {count} of unknown amount", self.money),
        }
    }
}
