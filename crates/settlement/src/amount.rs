//! Reads amounts as reports and spreadsheets write them, without floating point.

use payments::money::{Currency, Money};

/// The character before the decimals.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DecimalMark {
    Point,
    Comma,
}

/// What is known about a file's decimal mark. It decides amounts such as `12,050`, which are valid
/// with either mark.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum DecimalMarkEvidence {
    #[default]
    Unknown,
    /// The file separates its fields with commas, so its decimal mark is probably a point.
    CommaSeparated,
    /// The file uses this decimal mark, as shown by other amounts in it that are valid only with this mark.
    Seen(DecimalMark),
    /// The file has amounts with a decimal point and amounts with a decimal comma.
    Mixed,
    /// The person who loads the file specified the decimal mark.
    Given(DecimalMark),
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AmountParseError {
    #[error("{0:?} is not an ISO 4217 currency code")]
    Currency(String),
    #[error("{0:?} is not an amount of {1}")]
    NoAmount(String, Currency),
    #[error(
        "{0:?} is not an amount. A spreadsheet has probably turned it into a date, so load the \
         provider's original file"
    )]
    Date(String),
    #[error(
        "the amount {0:?} is in scientific notation, and may have been rounded. Load the provider's \
         original file"
    )]
    Exponent(String),
    #[error(
        "{0:?} is ambiguous as an amount of {1}: the mark may separate decimals or thousands. \
         Name the decimal mark with --decimal point or --decimal comma"
    )]
    Ambiguous(String, Currency),
    #[error("{0:?} has more decimals than {1} allows, or is too large")]
    DoesNotFit(String, Currency),
    #[error("{0:?} is not a whole number of minor units")]
    NotWhole(String),
}

/// Currency signs in lower case, each with the currencies that use it.
#[rustfmt::skip] // a table reads best in rows
const CURRENCY_SYMBOLS: &[(&str, &str)] = &[
    ("€", "EUR"), ("£", "GBP EGP"), ("¥", "JPY CNY"), ("￥", "JPY CNY"), ("円", "JPY"), ("元", "CNY TWD"),
    ("$", "USD CAD AUD NZD SGD HKD TWD MXN ARS CLP COP"), ("us$", "USD"), ("a$", "AUD"), ("au$", "AUD"),
    ("c$", "CAD"), ("ca$", "CAD"), ("nz$", "NZD"), ("s$", "SGD"), ("hk$", "HKD"), ("r$", "BRL"),
    ("₫", "VND"), ("đ", "VND"), ("vnđ", "VND"), ("₹", "INR"), ("₩", "KRW"), ("฿", "THB"), ("₱", "PHP"),
    ("₺", "TRY"), ("₪", "ILS"), ("₦", "NGN"), ("₴", "UAH"), ("kr", "SEK NOK DKK ISK"), ("zł", "PLN"),
    ("kč", "CZK"), ("ft", "HUF"), ("fr", "CHF"), ("lei", "RON"), ("rp", "IDR"), ("rm", "MYR"), ("r", "ZAR"),
];

impl DecimalMarkEvidence {
    /// Updates what is known about the file's decimal mark, if this amount is valid with only a point or only a comma.
    pub fn update_from_amount_text(&mut self, text: &str) {
        let Some(written) = AmountTextParts::parse(text) else {
            return;
        };
        let mark = match (
            written.normalized_number(DecimalMark::Point),
            written.normalized_number(DecimalMark::Comma),
        ) {
            (Some(_), None) => DecimalMark::Point,
            (None, Some(_)) => DecimalMark::Comma,
            (Some(_), Some(_)) | (None, None) => return,
        };
        *self = match *self {
            Self::Unknown | Self::CommaSeparated => Self::Seen(mark),
            Self::Seen(seen) if seen != mark => Self::Mixed,
            Self::Seen(_) | Self::Mixed | Self::Given(_) => *self,
        };
    }

    /// Decides which character is the decimal mark in an ambiguous number such as `1,234`, whose only separator,
    /// `written`, comes before its last three digits.
    fn choose_decimal_mark(self, written: DecimalMark, exponent: u32) -> Option<DecimalMark> {
        match (self, exponent) {
            // Beside `12.50` euros, `128.000` dong may follow either convention.
            (Self::Seen(mark), 0) => (mark != written).then_some(mark),
            (Self::Given(mark) | Self::Seen(mark), _) => Some(mark),
            (Self::Unknown | Self::CommaSeparated, 0) => Some(match written {
                DecimalMark::Point => DecimalMark::Comma,
                DecimalMark::Comma => DecimalMark::Point,
            }),
            (Self::CommaSeparated, _) => {
                ((exponent == 3) == (written == DecimalMark::Point)).then_some(DecimalMark::Point)
            }
            (Self::Unknown | Self::Mixed, _) => None,
        }
    }
}

/// Reads an amount in major units, such as `1,934.20`, `1.934,20 €`, `(5.00)` or `-5.00`.
pub fn parse_decimal_amount(
    text: &str,
    currency: &str,
    decimals: DecimalMarkEvidence,
) -> Result<Money, AmountParseError> {
    let code = Currency::new(currency);
    let exponent = code
        .exponent()
        .ok_or_else(|| AmountParseError::Currency(currency.to_owned()))?;
    if let Some(minor) = parse_exact_scientific_amount(text, exponent) {
        return Ok(Money::new(minor, currency));
    }
    let written = AmountTextParts::parse(text)
        .filter(|written| written.symbol_matches_currency(&code))
        .ok_or_else(|| diagnose_bad_amount(text, &code))?;
    let number = match (
        written.normalized_number(DecimalMark::Point),
        written.normalized_number(DecimalMark::Comma),
    ) {
        (None, None) => return Err(diagnose_bad_amount(text, &code)),
        (Some(with_point), Some(with_comma)) if with_point != with_comma => {
            let mark = if written.digits.contains('.') {
                DecimalMark::Point
            } else {
                DecimalMark::Comma
            };
            match decimals.choose_decimal_mark(mark, exponent) {
                Some(DecimalMark::Point) => with_point,
                Some(DecimalMark::Comma) => with_comma,
                None => return Err(AmountParseError::Ambiguous(text.to_owned(), code)),
            }
        }
        (Some(number), _) | (None, Some(number)) => number,
    };
    let minus = if written.is_negative { "-" } else { "" };
    Money::parse_major_units(&[minus, &number].concat(), currency)
        .ok_or_else(|| AmountParseError::DoesNotFit(text.to_owned(), code))
}

/// Returns the minor units of an amount such as `1.205E+01`, if its digits reach the last decimal of
/// the currency. With fewer digits, a spreadsheet may have rounded it.
fn parse_exact_scientific_amount(text: &str, decimals: u32) -> Option<i64> {
    let (mantissa, power) = text.trim().split_once(['e', 'E'])?;
    let (whole, fraction) = mantissa.split_once(['.', ','])?;
    if !matches!(whole.trim_start_matches('-').as_bytes(), [b'0'..=b'9']) {
        return None;
    }
    let digits: i64 = [whole, fraction].concat().parse().ok()?;
    let written = u32::try_from(fraction.len())
        .ok()?
        .checked_sub_signed(power.parse().ok()?)?;
    let surplus = 10_i64.checked_pow(written.checked_sub(decimals)?)?;
    (digits % surplus == 0).then_some(digits / surplus)
}

/// Reads an amount in minor units.
pub(crate) fn parse_minor_amount(text: &str, currency: &str) -> Result<Money, AmountParseError> {
    let minor: i64 = text
        .trim()
        .parse()
        .map_err(|_| AmountParseError::NotWhole(text.to_owned()))?;
    if Currency::new(currency).exponent().is_none() {
        return Err(AmountParseError::Currency(currency.to_owned()));
    }
    Ok(Money::new(minor, currency))
}

/// Names the likely reason why a text is not an amount.
fn diagnose_bad_amount(text: &str, currency: &Currency) -> AmountParseError {
    let is_number = |part: &str| !part.is_empty() && part.bytes().all(|b| b.is_ascii_digit());
    let parts: Vec<&str> = text.split(['.', '/', '-', ' ']).collect();
    let has_month = parts
        .iter()
        .any(|part| super::time::parse_month_name(part).is_some());
    if has_month || (parts.len() == 3 && parts.iter().all(|part| is_number(part))) {
        AmountParseError::Date(text.to_owned())
    } else if text.contains(['e', 'E']) && text.replace(',', ".").parse::<f64>().is_ok() {
        AmountParseError::Exponent(text.to_owned())
    } else {
        AmountParseError::NoAmount(text.to_owned(), currency.clone())
    }
}

pub(super) fn is_negative(text: &str) -> bool {
    AmountTextParts::parse(text).is_some_and(|parts| parts.is_negative)
}

/// The text of an amount, split into its negative marker, its currency sign and its digits.
struct AmountTextParts {
    is_negative: bool,
    /// The currency symbol or code in lower case. It is empty if the amount has neither.
    sign: String,
    /// The part of the amount's text from its first digit to its last, including any separators.
    digits: String,
}

impl AmountTextParts {
    fn parse(text: &str) -> Option<Self> {
        let plain = |c: char| match c {
            '−' | '–' => '-',
            '’' => '\'',
            space if space.is_whitespace() => ' ',
            other => other,
        };
        let text: String = text.chars().map(plain).collect();
        let (before, rest) = text.split_at_checked(text.find(|c: char| c.is_ascii_digit())?)?;
        let (digits, after) =
            rest.split_at_checked(rest.rfind(|c: char| c.is_ascii_digit())? + 1)?;
        // The point of `.50` belongs to the number, and that of `kr.50` to the sign.
        let (before, digits) = match before.strip_suffix(['.', ',']) {
            Some(start) if !start.ends_with(char::is_alphabetic) => {
                (start, ["0", before.get(start.len()..)?, digits].concat())
            }
            Some(_) | None => (before, digits.to_owned()),
        };
        let around = [before, after].concat();
        let signs: String = around.chars().filter(|c| "+-()".contains(*c)).collect();
        let is_negative = match signs.as_str() {
            "" | "+" => false,
            "-" => true,
            "()" if before.contains('(') && after.contains(')') => true,
            _ => return None,
        };
        let sign: String = around.chars().filter(|c| !"+-() ".contains(*c)).collect();
        Some(Self {
            is_negative,
            sign: sign.to_lowercase(),
            digits,
        })
    }

    fn symbol_matches_currency(&self, currency: &Currency) -> bool {
        let names_it = |(sign, codes): &(&str, &str)| {
            *sign == self.sign.trim_end_matches('.') && codes.contains(currency.code())
        };
        self.sign.is_empty()
            || self.sign.eq_ignore_ascii_case(currency.code())
            || CURRENCY_SYMBOLS.iter().any(names_it)
    }

    /// Returns the number as `1934.20`, if it is valid with this decimal mark.
    fn normalized_number(&self, mark: DecimalMark) -> Option<String> {
        let mark = match mark {
            DecimalMark::Point => '.',
            DecimalMark::Comma => ',',
        };
        let (whole, fraction) = self.digits.split_once(mark).unwrap_or((&self.digits, ""));
        let is_digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
        let Some(separator) = whole.chars().find(|c| !c.is_ascii_digit()) else {
            return is_digits(fraction).then(|| [whole, ".", fraction].concat());
        };
        let groups: Vec<&str> = whole.split(separator).collect();
        let [first, middle @ .., last] = groups.as_slice() else {
            return None;
        };
        let middle_has = |length: usize| middle.iter().all(|group| group.len() == length);
        // India writes 12,34,567.
        let is_indian = separator == ',' && first.len() <= 2 && middle_has(2);
        let is_grouped = ",. '".contains(separator)
            && (1..=3).contains(&first.len())
            && !first.starts_with('0')
            && last.len() == 3
            && (middle_has(3) || is_indian);
        let whole = groups.concat();
        (is_grouped && is_digits(&whole) && is_digits(fraction))
            .then(|| [&whole, ".", fraction].concat())
    }
}
