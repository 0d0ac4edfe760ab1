//! A line of a settlement report, in the same form for every provider.

use chrono::{DateTime, NaiveDate, NaiveDateTime, TimeDelta, Utc};

use payments::money::{Currency, Money};
use payments::time::Instant;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum LineKind {
    /// Money that a customer paid: compared with our payments.
    Charge,
    Refund,
    /// Money that the customer's bank took back.
    Chargeback,
    /// Money that the provider keeps.
    Fee,
    /// Payouts, reserves and conversions, which concern no customer.
    Other,
}

impl LineKind {
    pub fn word(self) -> &'static str {
        self.into()
    }
}

/// Marks a line that is only a part of its charge.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Part {
    /// A capture of an authorisation. It may be for less, and there may be several.
    Capture,
    /// Reverses money that was never received: an uncaptured rest, or a debit that the bank
    /// returned.
    Undone,
}

impl Part {
    pub fn word(self) -> &'static str {
        self.into()
    }
}

/// A line's contribution to the batch in which it was paid out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Share {
    /// The name of the batch or payout in messages.
    pub batch: String,
    /// The amount after fees. It is negative if it leaves the batch.
    pub money: Money,
    pub side: Side,
}

/// The evidence that a line gives about whether its batch is complete.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    /// The report contains the whole batch, with its payout.
    Whole,
    Payout,
    /// A line that was paid out in the batch.
    Line,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Line {
    pub kind: LineKind,
    /// The provider's id of the charge.
    pub reference: Option<String>,
    /// Other ids of the same charge, the provider's or ours.
    pub aliases: Vec<String>,
    /// The order or invoice, as the provider stored it.
    pub order: Option<String>,
    /// The id of the movement itself, which identifies it in two overlapping reports.
    pub movement: Option<String>,
    /// Set if the line is only a part of its charge.
    pub part: Option<Part>,
    /// The amount. It is negative if the money leaves the merchant.
    pub money: Money,
    /// The time, if the report gives it in a known zone.
    pub at: Option<Instant>,
    /// The line's contribution to its payout, if the report names one.
    pub share: Option<Share>,
}

impl Line {
    /// Creates a line with only a kind and an amount. A negative charge is money sent, and becomes
    /// `Other`.
    pub fn new(kind: LineKind, money: Money) -> Self {
        let kind = if kind == LineKind::Charge && money.minor < 0 {
            LineKind::Other
        } else {
            kind
        };
        Self {
            kind,
            reference: None,
            aliases: Vec::new(),
            order: None,
            movement: None,
            part: None,
            money,
            at: None,
            share: None,
        }
    }
}

/// The meaning of one record of the file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Item {
    Line(Line),
    /// A total that the report states for its lines.
    Total(Money),
    /// The number of lines that the report states.
    Count(u64),
    /// A header, a footer or another record without a movement.
    Nothing,
}

/// Reads an amount in major units, as `1,934.20`, `1.934,20`, `1 934,20`, `(5.00)` or `-5.00`, without ever touching a
/// float. What could mean two things is refused.
pub fn decimal(text: &str, currency: &str) -> Result<Money, String> {
    let code = Currency::new(currency);
    let exponent = code
        .exponent()
        .ok_or_else(|| format!("{currency:?} is not an ISO 4217 currency code"))?;
    let places = usize::try_from(exponent).unwrap_or(0);
    let wrong = || format!("{text:?} is not an amount of {code}");
    let plain: String = text
        .chars()
        .filter(|c| !c.is_whitespace() && *c != '\u{a0}' && *c != '\'')
        .collect();
    let (plain, below) = match plain
        .strip_prefix('(')
        .and_then(|inner| inner.strip_suffix(')'))
    {
        Some(inner) => (inner.to_owned(), true),
        None => match plain.strip_prefix('-') {
            Some(rest) => (rest.to_owned(), true),
            None => (plain.strip_prefix('+').unwrap_or(&plain).to_owned(), false),
        },
    };
    let (whole, fraction) = match decimal_mark(&plain, places) {
        Point::Mark(mark) => plain.rsplit_once(mark).ok_or_else(wrong)?,
        Point::None => (plain.as_str(), ""),
        Point::Unclear => {
            return Err(format!(
                "{text:?} is ambiguous as an amount of {code}: the mark may separate decimals or \
         thousands"
            ));
        }
    };
    let whole: String = whole.chars().filter(|c| !",.".contains(*c)).collect();
    if whole.is_empty() || !(whole.bytes().chain(fraction.bytes())).all(|b| b.is_ascii_digit()) {
        return Err(wrong());
    }
    let money = Money::from_whole_text(&[&whole, ".", fraction].concat(), currency);
    let money = money
        .ok_or_else(|| format!("{text:?} has more decimals than {code} allows, or is too large"))?;
    Ok(Money {
        minor: if below {
            money.minor.saturating_neg()
        } else {
            money.minor
        },
        ..money
    })
}

/// What stands before the decimals of an amount.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Point {
    Mark(char),
    /// There are no decimals.
    None,
    Unclear,
}

fn decimal_mark(text: &str, places: usize) -> Point {
    match (text.rfind(','), text.rfind('.')) {
        (None, None) => Point::None,
        (Some(comma), Some(point)) => Point::Mark(if comma > point { ',' } else { '.' }),
        (None, Some(at)) => single(text, '.', at, places),
        (Some(at), None) => single(text, ',', at, places),
    }
}

fn single(text: &str, mark: char, at: usize, places: usize) -> Point {
    let after = text.len().saturating_sub(at).saturating_sub(1);
    match (text.matches(mark).count(), after) {
        // `1,934,200`: only thousands are set apart more than once.
        (2.., _) => Point::None,
        // `1,934` of a currency with three decimals may be either, and so may `1.934` of any other.
        (_, 3) if (places == 3) == (mark == ',') => Point::Unclear,
        (_, 3) if mark == ',' => Point::None,
        _ => Point::Mark(mark),
    }
}

/// Reads an amount in minor units.
pub fn minor(text: &str, currency: &str) -> Result<Money, String> {
    let minor: i64 = text
        .trim()
        .parse()
        .map_err(|_| format!("{text:?} is not a whole number of minor units"))?;
    if Currency::new(currency).exponent().is_none() {
        return Err(format!("{currency:?} is not an ISO 4217 currency code"));
    }
    Ok(Money::new(minor, currency))
}

/// Reads a time. Without a zone it is UTC.
pub fn instant(text: &str) -> Result<Option<Instant>, String> {
    let text = text.trim();
    if text.is_empty() {
        return Ok(None);
    }
    if let Ok(at) = DateTime::parse_from_rfc3339(text) {
        return Ok(Some(at.to_utc()));
    }
    for form in ["%Y/%m/%d %H:%M:%S %z", "%Y-%m-%d %H:%M:%S %z"] {
        if let Ok(at) = DateTime::parse_from_str(text, form) {
            return Ok(Some(at.to_utc()));
        }
    }
    for form in [
        "%Y-%m-%d %H:%M:%S%.f",
        "%Y-%m-%dT%H:%M:%S%.f",
        "%Y-%m-%d %H:%M",
    ] {
        if let Ok(at) = NaiveDateTime::parse_from_str(text, form) {
            return Ok(Some(at.and_utc()));
        }
    }
    let day = NaiveDate::parse_from_str(text, "%Y-%m-%d")
        .ok()
        .and_then(|day| day.and_hms_opt(0, 0, 0));
    day.map(|at| Some(at.and_utc()))
        .ok_or_else(|| format!("{text:?} is not a time"))
}

/// A time in a zone that is named beside it; a zone nobody taught us leaves it unknown.
pub fn zoned(text: &str, zone: &str) -> Result<Option<Instant>, String> {
    const ZONES: &[(&str, i64)] = &[
        ("UTC", 0),
        ("GMT", 0),
        ("BST", 1),
        ("CET", 1),
        ("CEST", 2),
        ("EST", -5),
        ("EDT", -4),
        ("PST", -8),
        ("PDT", -7),
        ("SGT", 8),
        ("ICT", 7),
        ("HKT", 8),
        ("JST", 9),
        ("KST", 9),
        ("AEST", 10),
        ("AEDT", 11),
        ("BRT", -3),
        ("EET", 2),
        ("EEST", 3),
    ];
    let Some(at) = instant(text)? else {
        return Ok(None);
    };
    let hours = ZONES
        .iter()
        .find(|(name, _)| name.eq_ignore_ascii_case(zone.trim()))
        .map(|(_, hours)| *hours);
    Ok(hours
        .and_then(|hours| at.checked_sub_signed(TimeDelta::hours(hours)))
        .map(|at: DateTime<Utc>| at))
}
