//! A line of a settlement report, whoever wrote it, and how its amounts and times are read.

use chrono::{DateTime, NaiveDate, NaiveDateTime, TimeDelta, Utc};

use payments::money::{Currency, Money};
use payments::time::Instant;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum LineKind {
    /// Money that a customer paid: compared with our payments.
    Charge,
    Refund,
    /// Taken back by the bank.
    Chargeback,
    /// What the provider keeps.
    Fee,
    /// Payouts, reserves, conversions: between us and the provider.
    Other,
}

impl LineKind {
    pub fn word(self) -> &'static str {
        self.into()
    }
}

/// How a line belongs to its charge, where it is not the charge whole.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Part {
    /// Captured of what was authorised: it may be less, and there may be several.
    Capture,
    /// Takes back what was never ours: a part that was not captured, a debit that the bank returned.
    Undone,
}

impl Part {
    pub fn word(self) -> &'static str {
        self.into()
    }
}

/// What a line adds to the batch it was paid out with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Share {
    /// The batch or payout, as it is called in messages.
    pub batch: String,
    /// How much, after fees; what leaves the batch is below zero.
    pub money: Money,
    pub side: Side,
}

/// What a line says about how much of its batch the report has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    /// The report has the batch whole, with its payout.
    Whole,
    Payout,
    /// Something that was paid out.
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
    /// The id of the movement itself: by it one is known in two reports that overlap.
    pub movement: Option<String>,
    /// When it is not the charge whole.
    pub part: Option<Part>,
    /// How much; what leaves us is below zero.
    pub money: Money,
    /// When, where the report says it in a zone we know.
    pub at: Option<Instant>,
    /// What the line adds to its payout, where the report names one.
    pub share: Option<Share>,
}

impl Line {
    /// A line of which nothing else is known. Money sent is no charge.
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

/// What a record of the file is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Item {
    Line(Line),
    /// A total that the report states for its lines.
    Total(Money),
    /// How many lines the report says it has.
    Count(u64),
    /// Head, foot, what is not for us.
    Nothing,
}

/// Reads an amount in major units, as `1,934.20`, `1.934,20`, `1 934,20`, `(5.00)` or `-5.00`, without ever touching a
/// float. What could mean two things is refused.
pub fn decimal(text: &str, currency: &str) -> Result<Money, String> {
    let code = Currency::new(currency);
    let exponent = code
        .exponent()
        .ok_or_else(|| format!("currency {currency:?} is not in ISO 4217"))?;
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
        Point::Unclear => return Err(format!("{text:?} may mean two amounts of {code}")),
    };
    let whole: String = whole.chars().filter(|c| !",.".contains(*c)).collect();
    if whole.is_empty() || !(whole.bytes().chain(fraction.bytes())).all(|b| b.is_ascii_digit()) {
        return Err(wrong());
    }
    let money = Money::from_whole_text(&[&whole, ".", fraction].concat(), currency);
    let money = money.ok_or_else(|| {
        format!("{text:?} has more decimals than {code}, or is larger than any real amount")
    })?;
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
        return Err(format!("currency {currency:?} is not in ISO 4217"));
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
