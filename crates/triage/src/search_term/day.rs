//! Days as people write them: `2026-11-30`, `30.11.2026`, `11/30/2026`, `30 Nov`, `yesterday`, `hôm qua`.

use std::sync::LazyLock;

use chrono::{Datelike, Days, NaiveDate};
use regex_lite::{Captures, Regex};
use serde::{Deserialize, Serialize};

use payments::time::{Instant, Seconds};

/// A customer's day is not a UTC day: it begins up to 14 hours before and ends up to 12 hours after.
const EAST: Seconds = Seconds(14 * 3_600);
const WEST: Seconds = Seconds(12 * 3_600);
/// The most days that are searched. The latest are kept.
const MOST: usize = 4;
/// The number of past days searched when the text names no day.
const WITHOUT: u64 = 7;

/// A half-open period of time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    pub from: Instant,
    /// The first moment after the period.
    pub to: Instant,
}

static DAY: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(
        r"(?ix)
        \b(?P<y1>[0-9]{4})-(?P<m1>[0-9]{1,2})-(?P<d1>[0-9]{1,2})(?:T[0-9:.]+Z?|\b)
        | \b(?P<a>[0-9]{1,2})(?P<mark>[./-])(?P<b>[0-9]{1,2})[./-](?P<y2>[0-9]{4}|[0-9]{2})\b
        | \b(?P<d3>[0-9]{1,2})(?:st|nd|rd|th|\.)?\s+(?:of\s+)?
            (?P<n3>jan(?:uary)?|feb(?:ruary)?|mar(?:ch)?|apr(?:il)?|may|june?|july?|aug(?:ust)?|sept?(?:ember)?|oct(?:ober)?|nov(?:ember)?|dec(?:ember)?)\b
            \.?(?:,?\s+(?P<y3>[0-9]{4})\b)?
        | \b(?P<n4>jan(?:uary)?|feb(?:ruary)?|mar(?:ch)?|apr(?:il)?|may|june?|july?|aug(?:ust)?|sept?(?:ember)?|oct(?:ober)?|nov(?:ember)?|dec(?:ember)?)
            \.?\s+(?P<d4>[0-9]{1,2})(?:st|nd|rd|th)?(?:,?\s+(?P<y4>[0-9]{4}))?\b
        | \b(?P<d5>[0-9]{1,2})\s+(?:tháng|thang)\s+(?P<m5>[0-9]{1,2})(?:\s+(?:(?:năm|nam)\s+)?(?P<y5>[0-9]{4}))?\b
        | \b(?P<d6>[0-9]{1,2})/(?P<m6>[0-9]{1,2})\b
        | \b(?P<d7>[0-9]{1,2})\.(?P<m7>[0-9]{1,2})\.(?:\s|$|[,;!?)])
        | (?P<today>\btoday\b|h[ôÔo]m\s+nay)
        | (?P<yesterday>\byesterday\b|h[ôÔo]m\s+qua)",
    )
    .ok()
});

const MONTHS: [&str; 12] = [
    "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
];

/// Returns the days that a text names, or the last week, and the text without them, since `30.11`
/// might be read as an amount.
pub(super) fn spans(text: &str, now: Instant) -> (Vec<Span>, String) {
    let today = now.date_naive();
    let mut days: Vec<NaiveDate> = Vec::new();
    let mut named = Named::Loosely;
    let mut rest = String::new();
    let mut done = 0;
    for seen in DAY.iter().flat_map(|pattern| pattern.captures_iter(text)) {
        let found = if seen.name("today").is_some() || seen.name("yesterday").is_some() {
            relative(now, seen.name("yesterday").is_some())
        } else {
            read(&seen, today)
        };
        let Some(whole) = seen.get(0).filter(|_| !found.is_empty()) else {
            continue;
        };
        if ["y1", "y2", "y3", "y4", "y5", "today", "yesterday"]
            .iter()
            .any(|name| seen.name(name).is_some())
        {
            named = Named::WithItsYear;
        }
        // `5.10.` may be an amount at the end of a sentence: it stays in the text.
        if seen.name("d7").is_some() {
            days.extend(found);
            continue;
        }
        rest.push_str(text.get(done..whole.start()).unwrap_or_default());
        rest.push(' ');
        done = whole.end();
        days.extend(found);
    }
    rest.push_str(text.get(done..).unwrap_or_default());
    days.sort_unstable();
    days.dedup();
    // A text with many days is a pasted bank statement, so only the latest are used.
    let mut spans: Vec<Span> = days
        .iter()
        .rev()
        .take(MOST)
        .filter_map(|day| span(*day))
        .collect();
    // `2 may` or `24/7` may not be a date, so the last week is searched as well.
    if named == Named::Loosely {
        let from = now.checked_sub_days(Days::new(WITHOUT)).unwrap_or(now);
        spans.push(Span {
            from,
            to: WEST.after(now),
        });
    }
    (spans, rest)
}

/// Whether the text names a day unmistakably.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Named {
    WithItsYear,
    Loosely,
}

/// Returns every date that is today, or yesterday, in some time zone.
fn relative(now: Instant, yesterday: bool) -> Vec<NaiveDate> {
    let mut days = vec![WEST.before(now).date_naive(), EAST.after(now).date_naive()];
    days.dedup();
    if yesterday {
        days.iter().filter_map(NaiveDate::pred_opt).collect()
    } else {
        days
    }
}

fn span(day: NaiveDate) -> Option<Span> {
    let next = day.succ_opt()?;
    let at = |day: NaiveDate| day.and_hms_opt(0, 0, 0).map(|moment| moment.and_utc());
    Some(Span {
        from: EAST.before(at(day)?),
        to: WEST.after(at(next)?),
    })
}

/// Returns the days that a match may mean. `03/11/2026` gives two.
fn read(seen: &Captures<'_>, today: NaiveDate) -> Vec<NaiveDate> {
    let number = |name: &str| {
        seen.name(name)
            .and_then(|found| found.as_str().parse::<u32>().ok())
    };
    let month = |name: &str| {
        let word = seen.name(name)?.as_str().to_ascii_lowercase();
        let nth = MONTHS.iter().position(|month| word.starts_with(month))?;
        u32::try_from(nth).ok()?.checked_add(1)
    };
    let dated = |year: Option<u32>, month: Option<u32>, day: Option<u32>| {
        let (month, day) = (month?, day?);
        match year {
            Some(year) => NaiveDate::from_ymd_opt(century(year)?, month, day),
            None => latest(today, month, day),
        }
    };
    let both =
        |year: Option<u32>, a: Option<u32>, b: Option<u32>| [dated(year, b, a), dated(year, a, b)];
    let all = [
        dated(number("y1"), number("m1"), number("d1")).filter(|_| seen.name("y1").is_some()),
        dated(number("y3"), month("n3"), number("d3")),
        dated(number("y4"), month("n4"), number("d4")),
        dated(number("y5"), number("m5"), number("d5")),
        dated(None, number("m7"), number("d7")),
    ];
    let slashed = both(number("y2"), number("a"), number("b"))
        .into_iter()
        .chain(both(None, number("d6"), number("m6")));
    all.into_iter().chain(slashed).flatten().collect()
}

/// Two digits are a year of this century.
fn century(year: u32) -> Option<i32> {
    i32::try_from(if year < 100 {
        year.saturating_add(2_000)
    } else {
        year
    })
    .ok()
}

/// Completes a day without a year: the latest such day up to tomorrow.
fn latest(today: NaiveDate, month: u32, day: u32) -> Option<NaiveDate> {
    let limit = today.succ_opt()?;
    let in_year = |year: i32| NaiveDate::from_ymd_opt(year, month, day);
    in_year(today.year())
        .filter(|found| *found <= limit)
        .or_else(|| in_year(today.year().checked_sub(1)?))
}
