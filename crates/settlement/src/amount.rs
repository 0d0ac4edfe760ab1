//! Reads amounts as reports and spreadsheets write them, without floating point.

use payments::money::{Currency, Money};

/// The character before the decimals.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mark {
    Point,
    Comma,
}

/// What is known about a file's decimal mark. It decides amounts such as `12,050`, which are valid
/// with either mark.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Decimals {
    #[default]
    Unknown,
    /// Commas separate the fields, so the file probably has a decimal point.
    CommaSeparated,
    /// Other amounts of the file are valid only with this mark.
    Seen(Mark),
    /// The file has amounts with each mark.
    Mixed,
    /// The person who loads the file named the mark.
    Given(Mark),
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadAmount {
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
const SIGNS: &[(&str, &str)] = &[
    ("€", "EUR"), ("£", "GBP EGP"), ("¥", "JPY CNY"), ("￥", "JPY CNY"), ("円", "JPY"), ("元", "CNY TWD"),
    ("$", "USD CAD AUD NZD SGD HKD TWD MXN ARS CLP COP"), ("us$", "USD"), ("a$", "AUD"), ("au$", "AUD"),
    ("c$", "CAD"), ("ca$", "CAD"), ("nz$", "NZD"), ("s$", "SGD"), ("hk$", "HKD"), ("r$", "BRL"),
    ("₫", "VND"), ("đ", "VND"), ("vnđ", "VND"), ("₹", "INR"), ("₩", "KRW"), ("฿", "THB"), ("₱", "PHP"),
    ("₺", "TRY"), ("₪", "ILS"), ("₦", "NGN"), ("₴", "UAH"), ("kr", "SEK NOK DKK ISK"), ("zł", "PLN"),
    ("kč", "CZK"), ("ft", "HUF"), ("fr", "CHF"), ("lei", "RON"), ("rp", "IDR"), ("rm", "MYR"), ("r", "ZAR"),
];

impl Decimals {
    /// Takes note of an amount that is valid with only one of the marks.
    pub fn learn(&mut self, text: &str) {
        let Some(written) = Written::parse(text) else {
            return;
        };
        let mark = match (written.number(Mark::Point), written.number(Mark::Comma)) {
            (Some(_), None) => Mark::Point,
            (None, Some(_)) => Mark::Comma,
            (Some(_), Some(_)) | (None, None) => return,
        };
        *self = match *self {
            Self::Unknown | Self::CommaSeparated => Self::Seen(mark),
            Self::Seen(seen) if seen != mark => Self::Mixed,
            Self::Seen(_) | Self::Mixed | Self::Given(_) => *self,
        };
    }

    /// Chooses the decimal mark for a number with one `written` mark before its last three digits.
    fn choose(self, written: Mark, exponent: u32) -> Option<Mark> {
        match (self, exponent) {
            // Beside `12.50` euros, `128.000` dong may follow either convention.
            (Self::Seen(mark), 0) => (mark != written).then_some(mark),
            (Self::Given(mark) | Self::Seen(mark), _) => Some(mark),
            (Self::Unknown | Self::CommaSeparated, 0) => Some(match written {
                Mark::Point => Mark::Comma,
                Mark::Comma => Mark::Point,
            }),
            (Self::CommaSeparated, _) => {
                ((exponent == 3) == (written == Mark::Point)).then_some(Mark::Point)
            }
            (Self::Unknown | Self::Mixed, _) => None,
        }
    }
}

/// Reads an amount in major units, such as `1,934.20`, `1.934,20 €`, `(5.00)` or `-5.00`.
pub fn decimal(text: &str, currency: &str, decimals: Decimals) -> Result<Money, BadAmount> {
    let code = Currency::new(currency);
    let exponent = code
        .exponent()
        .ok_or_else(|| BadAmount::Currency(currency.to_owned()))?;
    if let Some(minor) = exact_scientific(text, exponent) {
        return Ok(Money::new(minor, currency));
    }
    let written = Written::parse(text)
        .filter(|written| written.may_be_in(&code))
        .ok_or_else(|| explain(text, &code))?;
    let number = match (written.number(Mark::Point), written.number(Mark::Comma)) {
        (None, None) => return Err(explain(text, &code)),
        (Some(with_point), Some(with_comma)) if with_point != with_comma => {
            let mark = if written.digits.contains('.') {
                Mark::Point
            } else {
                Mark::Comma
            };
            match decimals.choose(mark, exponent) {
                Some(Mark::Point) => with_point,
                Some(Mark::Comma) => with_comma,
                None => return Err(BadAmount::Ambiguous(text.to_owned(), code)),
            }
        }
        (Some(number), _) | (None, Some(number)) => number,
    };
    let minus = if written.is_negative { "-" } else { "" };
    Money::parse_major_units(&[minus, &number].concat(), currency)
        .ok_or_else(|| BadAmount::DoesNotFit(text.to_owned(), code))
}

/// Returns the minor units of an amount such as `1.205E+01`, if its digits reach the last decimal of
/// the currency. With fewer digits, a spreadsheet may have rounded it.
fn exact_scientific(text: &str, decimals: u32) -> Option<i64> {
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
pub fn minor(text: &str, currency: &str) -> Result<Money, BadAmount> {
    let minor: i64 = text
        .trim()
        .parse()
        .map_err(|_| BadAmount::NotWhole(text.to_owned()))?;
    if Currency::new(currency).exponent().is_none() {
        return Err(BadAmount::Currency(currency.to_owned()));
    }
    Ok(Money::new(minor, currency))
}

/// Names the likely reason why a text is not an amount.
fn explain(text: &str, currency: &Currency) -> BadAmount {
    let is_number = |part: &str| !part.is_empty() && part.bytes().all(|b| b.is_ascii_digit());
    let parts: Vec<&str> = text.split(['.', '/', '-', ' ']).collect();
    let has_month = parts.iter().any(|part| super::time::month(part).is_some());
    if has_month || (parts.len() == 3 && parts.iter().all(|part| is_number(part))) {
        BadAmount::Date(text.to_owned())
    } else if text.contains(['e', 'E']) && text.replace(',', ".").parse::<f64>().is_ok() {
        BadAmount::Exponent(text.to_owned())
    } else {
        BadAmount::NoAmount(text.to_owned(), currency.clone())
    }
}

/// An amount, taken apart.
struct Written {
    is_negative: bool,
    /// The currency sign or code in lower case, or nothing.
    sign: String,
    /// Everything from the first digit to the last.
    digits: String,
}

impl Written {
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

    fn may_be_in(&self, currency: &Currency) -> bool {
        let names_it = |(sign, codes): &(&str, &str)| {
            *sign == self.sign.trim_end_matches('.') && codes.contains(currency.code())
        };
        self.sign.is_empty()
            || self.sign.eq_ignore_ascii_case(currency.code())
            || SIGNS.iter().any(names_it)
    }

    /// Returns the number as `1934.20`, if it is valid with this decimal mark.
    fn number(&self, mark: Mark) -> Option<String> {
        let mark = match mark {
            Mark::Point => '.',
            Mark::Comma => ',',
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
