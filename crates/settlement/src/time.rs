//! Reads dates and times as reports, spreadsheets and people write them.

use std::cell::Cell;

use chrono::{DateTime, FixedOffset, NaiveDate, NaiveTime};

use payments::time::Instant;

/// The order of the numbers in a date.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DateOrder {
    DayMonthYear,
    MonthDayYear,
    YearMonthDay,
}

use DateOrder::{DayMonthYear, MonthDayYear, YearMonthDay};

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReportTimeError {
    #[error("{0:?} is not a time. Write times as 2026-11-17 09:00:00")]
    NoTime(String),
    #[error(
        "{0:?} is not a time, but may be a spreadsheet's serial number of one. Format the column \
         as a date, or load the provider's original file"
    )]
    Serial(String),
    #[error(
        "the date {0:?} is ambiguous: it may be {1} or {2}. Name the order of day, month and \
         year with --dates dmy, mdy or ymd"
    )]
    Ambiguous(String, NaiveDate, NaiveDate),
    #[error(
        "the date {0:?} has day, month and year in another order than the dates before it, or \
         than --dates says. Load the provider's original file"
    )]
    OtherOrder(String),
    #[error(
        "the time zone {0:?} is not known, or several zones have that name. Give its offset with \
         --time-zone, such as --time-zone +08:00"
    )]
    Zone(String),
}

/// Parses the dates of one report, and tracks their possible day and month order and their default time zone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReportDateParser {
    /// The orders of day, month and year that fit every date so far.
    orders: Vec<DateOrder>,
    /// The time zone that is assumed for times that name no zone, or an unknown one.
    zone: Option<FixedOffset>,
    /// Whether a time has been read that has only a date, or whose zone nobody has named.
    has_rough_time: Cell<bool>,
}

impl Default for ReportDateParser {
    fn default() -> Self {
        Self::new(None, None)
    }
}

/// Zone abbreviations with their offsets in minutes. CST and IST are left out, because each names
/// several widely used zones.
#[rustfmt::skip] // a table reads best in rows
const TIME_ZONE_OFFSETS: &[(&str, i32)] = &[
    ("Z", 0), ("UTC", 0), ("GMT", 0), ("WET", 0), ("WEST", 60), ("BST", 60), ("CET", 60), ("CEST", 120),
    ("EET", 120), ("EEST", 180), ("SAST", 120), ("MSK", 180), ("ICT", 420), ("WIB", 420), ("SGT", 480),
    ("HKT", 480), ("MYT", 480), ("PHT", 480), ("AWST", 480), ("JST", 540), ("KST", 540), ("ACST", 570),
    ("ACDT", 630), ("AEST", 600), ("AEDT", 660), ("NZST", 720), ("NZDT", 780), ("BRT", -180),
    ("EST", -300), ("EDT", -240), ("CDT", -300), ("MST", -420), ("MDT", -360), ("PST", -480),
    ("PDT", -420), ("AKST", -540), ("AKDT", -480), ("HST", -600),
];

/// The names of each month in English, German, French, Spanish and Dutch.
const MONTH_NAMES: [&str; 12] = [
    "january januar janvier enero januari",
    "february februar février febrero februari",
    "march märz mrz mars marzo maart mrt",
    "april avril abril",
    "may mai mayo mei",
    "june juni juin junio",
    "july juli juillet julio",
    "august août agosto augustus",
    "september septembre septiembre",
    "october oktober octobre octubre",
    "november novembre noviembre",
    "december dezember décembre diciembre",
];

/// Words that are ignored when a date is parsed, such as weekday names.
const DATE_FILLER_WORDS: &str = "mon monday tue tuesday wed wednesday thu thursday fri friday sat saturday \
    sun sunday at of de";

impl ReportDateParser {
    pub fn new(order: Option<DateOrder>, zone: Option<FixedOffset>) -> Self {
        let all = || vec![DayMonthYear, MonthDayYear, YearMonthDay];
        Self {
            orders: order.map_or_else(all, |order| vec![order]),
            zone,
            has_rough_time: Cell::new(false),
        }
    }

    pub(super) fn has_read_rough_time(&self) -> bool {
        self.has_rough_time.get()
    }

    pub(super) fn has_default_time_zone(&self) -> bool {
        self.zone.is_some()
    }

    /// Rules out the orders of day, month and year in which this date is not valid. A date that fits none of the
    /// remaining orders changes nothing, and is refused when it is parsed.
    pub fn narrow_date_order(&mut self, text: &str) {
        if self.orders.len() > 1
            && let Some(DateInterpretations::ByOrder(days)) =
                DateInterpretations::parse(split_date_and_time(text).0)
        {
            let fits = |order: &DateOrder| days.iter().any(|(valid, _)| valid == order);
            if self.orders.iter().any(fits) {
                self.orders.retain(fits);
            }
        }
    }

    /// Parses a timestamp. The time zone in the text takes precedence, then `zone`, then the default zone, and last
    /// UTC.
    pub fn parse_timestamp(&self, text: &str, zone: &str) -> Result<Instant, ReportTimeError> {
        let text = text.trim();
        let no_time = || ReportTimeError::NoTime(text.to_owned());
        let is_digits = text.bytes().all(|byte| byte.is_ascii_digit());
        if is_digits && text.len() == 10 && text.starts_with('1') {
            let seconds = text.parse().map_err(|_| no_time())?;
            return DateTime::from_timestamp(seconds, 0).ok_or_else(no_time);
        }
        let (day, clock) = split_date_and_time(text);
        let day = match DateInterpretations::parse(day) {
            Some(DateInterpretations::Certain(day)) => day,
            Some(DateInterpretations::ByOrder(days)) => self.resolve_ambiguous_date(text, &days)?,
            None if text.replace(',', ".").parse::<f64>().is_ok() => {
                return Err(ReportTimeError::Serial(text.to_owned()));
            }
            None => return Err(no_time()),
        };
        let is_date_alone = clock.is_empty();
        let (clock, own_zone) = parse_time_of_day(clock).ok_or_else(no_time)?;
        if is_date_alone || (own_zone.is_empty() && zone.is_empty() && self.zone.is_none()) {
            self.has_rough_time.set(true);
        }
        let offset = match if own_zone.is_empty() { zone } else { own_zone } {
            "" => self.zone.or(FixedOffset::east_opt(0)).ok_or_else(no_time)?,
            name => parse_zone_offset(name)
                .or(self.zone)
                .ok_or_else(|| ReportTimeError::Zone(name.to_owned()))?,
        };
        let local = day.and_time(clock).and_local_timezone(offset).single();
        local.map(|at| at.to_utc()).ok_or_else(no_time)
    }

    fn resolve_ambiguous_date(
        &self,
        text: &str,
        days: &[(DateOrder, NaiveDate)],
    ) -> Result<NaiveDate, ReportTimeError> {
        let mut days = days
            .iter()
            .filter(|(order, _)| self.orders.contains(order))
            .map(|(_, day)| *day);
        let first = days
            .next()
            .ok_or_else(|| ReportTimeError::OtherOrder(text.to_owned()))?;
        match days.find(|day| *day != first) {
            Some(other) => Err(ReportTimeError::Ambiguous(text.to_owned(), first, other)),
            None => Ok(first),
        }
    }
}

/// Reads a zone: an abbreviation, or an offset such as `+07`, `-0500`, `+05:30` or `GMT+7`.
pub fn parse_zone_offset(text: &str) -> Option<FixedOffset> {
    let text = text.trim_matches([' ', '(', ')', '.']).to_ascii_uppercase();
    if let Some((_, minutes)) = TIME_ZONE_OFFSETS.iter().find(|(name, _)| *name == text) {
        return FixedOffset::east_opt(minutes * 60);
    }
    let text = text.trim_start_matches("UTC").trim_start_matches("GMT");
    // A name may follow the offset, as in `+0000 UTC`.
    let (sign, digits) = text.split_whitespace().next()?.split_at_checked(1)?;
    let (hours, minutes) = match digits.split_once(':') {
        Some(parts) => parts,
        None if digits.len() == 4 => digits.split_at_checked(2)?,
        None => (digits, "0"),
    };
    let hours = parse_digits(hours).filter(|hours| *hours <= 14)?;
    let minutes = parse_digits(minutes).filter(|minutes| *minutes < 60)?;
    let seconds = i32::try_from(hours * 3_600 + minutes * 60).ok()?;
    match sign {
        "+" => FixedOffset::east_opt(seconds),
        "-" => FixedOffset::west_opt(seconds),
        _ => None,
    }
}

/// Returns the number of the month whose name begins with this word of at least three letters.
pub(super) fn parse_month_name(word: &str) -> Option<u32> {
    if word.chars().count() < 3 || !word.chars().all(char::is_alphabetic) {
        return None;
    }
    let word = word.to_lowercase();
    let mut months = (1..)
        .zip(MONTH_NAMES)
        .filter(|(_, names)| names.split(' ').any(|name| name.starts_with(&word)));
    let (month, _) = months.next()?;
    months.next().is_none().then_some(month)
}

/// Splits a text into the date, and the time of day with its zone.
fn split_date_and_time(text: &str) -> (&str, &str) {
    let Some((start, _)) = text.split_once(':') else {
        return (text, "");
    };
    let day = start.trim_end_matches(|c: char| c.is_ascii_digit());
    let clock = text.get(day.len()..).unwrap_or_default();
    let without_t = day.strip_suffix(['T', 't']);
    let without_t = without_t.filter(|day| day.ends_with(|c: char| c.is_ascii_digit()));
    (without_t.unwrap_or(day), clock)
}

fn parse_digits(text: &str) -> Option<u32> {
    let is_digits = text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|_| is_digits)
}

/// Reads `9:00`, `09:00:00.5` or `9:00 PM`, and returns it with the text that follows.
fn parse_time_of_day(text: &str) -> Option<(NaiveTime, &str)> {
    if text.is_empty() {
        return Some((NaiveTime::MIN, ""));
    }
    let end = text.find(|c: char| !c.is_ascii_digit() && !":.,".contains(c));
    let (clock, rest) = text.split_at_checked(end.unwrap_or(text.len()))?;
    let (clock, fraction) = clock.split_once(['.', ',']).unwrap_or((clock, "0"));
    let parts: Vec<u32> = clock.split(':').map(parse_digits).collect::<Option<_>>()?;
    let (hour, minute, second) = match *parts.as_slice() {
        [hour, minute] if fraction == "0" => (hour, minute, 0),
        [hour, minute, second] => (hour, minute, second),
        _ => return None,
    };
    let nanos = parse_digits(format!("{fraction:0<9}").get(..9)?)?;
    let rest = rest.trim();
    let (word, after) = rest.split_once(char::is_whitespace).unwrap_or((rest, ""));
    let (hour, zone) = match word.replace('.', "").to_ascii_lowercase().as_str() {
        "am" | "pm" if !(1..=12).contains(&hour) => return None,
        "am" => (hour % 12, after),
        "pm" => (hour % 12 + 12, after),
        _ => (hour, rest),
    };
    let clock = NaiveTime::from_hms_nano_opt(hour, minute, second, nanos)?;
    Some((clock, zone.trim()))
}

/// The calendar dates that a written date may stand for, since the order of day, month and year can be ambiguous.
enum DateInterpretations {
    Certain(NaiveDate),
    /// The date for each field order (such as day first or month first) in which the text is a valid date. There is at
    /// least one.
    ByOrder(Vec<(DateOrder, NaiveDate)>),
}

impl DateInterpretations {
    fn parse(text: &str) -> Option<Self> {
        let is_filler = |word: &str| {
            DATE_FILLER_WORDS
                .split(' ')
                .any(|one| one.eq_ignore_ascii_case(word))
        };
        let words: Vec<&str> = text
            .split(|c: char| c.is_whitespace() || "-/.,年月日".contains(c))
            .filter(|word| parse_digits(word).is_some() || !(word.is_empty() || is_filler(word)))
            .collect();
        let [first, second, third] = *words.as_slice() else {
            let compact = text.trim();
            let (year, month) = (compact.get(..4)?, parse_digits(compact.get(4..6)?)?);
            let day = compact.get(6..).filter(|day| day.len() == 2)?;
            return date_from_parts(year, month, day).map(Self::Certain);
        };
        if let Some(month) = parse_month_name(first) {
            return date_from_parts(third, month, second).map(Self::Certain);
        }
        if first.len() == 4 && parse_digits(first).is_some() {
            return date_from_parts(
                first,
                parse_month_name(second).or(parse_digits(second))?,
                third,
            )
            .map(Self::Certain);
        }
        if let Some(month) = parse_month_name(second) {
            return date_from_parts(third, month, first).map(Self::Certain);
        }
        let (one, two) = (parse_digits(first)?, parse_digits(second)?);
        let mut days = vec![(DayMonthYear, date_from_parts(third, two, first))];
        // Dates with dots begin with the day wherever they are usual.
        if !text.contains('.') {
            days.push((MonthDayYear, date_from_parts(third, one, second)));
            days.push((YearMonthDay, date_from_parts(first, two, third)));
        }
        let valid = |(order, day): (DateOrder, Option<NaiveDate>)| Some((order, day?));
        let days: Vec<_> = days.into_iter().filter_map(valid).collect();
        (!days.is_empty()).then_some(Self::ByOrder(days))
    }
}

/// Builds a date. A year of two digits is in this century.
fn date_from_parts(year: &str, month: u32, day: &str) -> Option<NaiveDate> {
    let year = match year.len() {
        2 => parse_digits(year)? + 2_000,
        4 => parse_digits(year).filter(|year| *year >= 1_970)?,
        _ => return None,
    };
    let ordinal = ["st", "nd", "rd", "th"]
        .iter()
        .find_map(|ending| day.strip_suffix(*ending));
    let day = parse_digits(ordinal.unwrap_or(day))?;
    NaiveDate::from_ymd_opt(i32::try_from(year).ok()?, month, day)
}
