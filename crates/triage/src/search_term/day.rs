//! Days as people write them: `2026-11-30`, `30.11.2026`, `11/30/2026`, `30 Nov`, `yesterday`, `hôm qua`.

use std::sync::LazyLock;

use chrono::{Datelike, Days, NaiveDate};
use regex_lite::{Captures, Regex};
use serde::{Deserialize, Serialize};

use payments::time::{Instant, Seconds};

/// The largest time zone offset east of UTC. A customer's day begins up to 14 hours before the UTC day and ends up to
/// 12 hours after it.
const MAX_UTC_OFFSET_EAST: Seconds = Seconds(14 * 3_600);
const MAX_UTC_OFFSET_WEST: Seconds = Seconds(12 * 3_600);
/// The maximum number of dates from one message that are searched. The latest are kept.
const MAX_SEARCHED_DAYS: usize = 4;
/// The number of past days searched when the text names no day.
const DEFAULT_LOOKBACK_DAYS: u64 = 7;

/// A half-open period of time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SearchPeriod {
    pub from: Instant,
    /// The end of the search period, which is exclusive.
    pub to: Instant,
}

static DATE_PATTERN: LazyLock<Option<Regex>> = LazyLock::new(|| {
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

const MONTH_ABBREVIATIONS: [&str; 12] = [
    "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
];

/// Returns the days that a text names, or else the last week. It also returns the text without its dates, since `30.11`
/// might be read as an amount.
pub(super) fn extract_search_periods(text: &str, now: Instant) -> (Vec<SearchPeriod>, String) {
    let today = now.date_naive();
    let mut days: Vec<NaiveDate> = Vec::new();
    let mut named = DateCertainty::Loosely;
    let mut rest = String::new();
    let mut done = 0;
    for seen in DATE_PATTERN
        .iter()
        .flat_map(|pattern| pattern.captures_iter(text))
    {
        let found = if seen.name("today").is_some() || seen.name("yesterday").is_some() {
            dates_for_today_or_yesterday(now, seen.name("yesterday").is_some())
        } else {
            possible_dates_of_match(&seen, today)
        };
        let Some(whole) = seen.get(0).filter(|_| !found.is_empty()) else {
            continue;
        };
        if ["y1", "y2", "y3", "y4", "y5", "today", "yesterday"]
            .iter()
            .any(|name| seen.name(name).is_some())
        {
            named = DateCertainty::WithItsYear;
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
    let mut spans: Vec<SearchPeriod> = days
        .iter()
        .rev()
        .take(MAX_SEARCHED_DAYS)
        .filter_map(|day| period_of_day_in_all_time_zones(*day))
        .collect();
    // `2 may` or `24/7` may not be a date, so the last week is searched as well.
    if named == DateCertainty::Loosely {
        let from = now
            .checked_sub_days(Days::new(DEFAULT_LOOKBACK_DAYS))
            .unwrap_or(now);
        spans.push(SearchPeriod {
            from,
            to: MAX_UTC_OFFSET_WEST.after(now),
        });
    }
    (spans, rest)
}

/// Whether the text names a day unmistakably.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum DateCertainty {
    WithItsYear,
    Loosely,
}

/// Returns every date that is today, or yesterday, in some time zone.
fn dates_for_today_or_yesterday(now: Instant, yesterday: bool) -> Vec<NaiveDate> {
    let mut days = vec![
        MAX_UTC_OFFSET_WEST.before(now).date_naive(),
        MAX_UTC_OFFSET_EAST.after(now).date_naive(),
    ];
    days.dedup();
    if yesterday {
        days.iter().filter_map(NaiveDate::pred_opt).collect()
    } else {
        days
    }
}

fn period_of_day_in_all_time_zones(day: NaiveDate) -> Option<SearchPeriod> {
    let next = day.succ_opt()?;
    let at = |day: NaiveDate| day.and_hms_opt(0, 0, 0).map(|moment| moment.and_utc());
    Some(SearchPeriod {
        from: MAX_UTC_OFFSET_EAST.before(at(day)?),
        to: MAX_UTC_OFFSET_WEST.after(at(next)?),
    })
}

/// Returns the dates that a regex match may mean. `03/11/2026` gives two.
fn possible_dates_of_match(seen: &Captures<'_>, today: NaiveDate) -> Vec<NaiveDate> {
    let number = |name: &str| {
        seen.name(name)
            .and_then(|found| found.as_str().parse::<u32>().ok())
    };
    let month = |name: &str| {
        let word = seen.name(name)?.as_str().to_ascii_lowercase();
        let nth = MONTH_ABBREVIATIONS
            .iter()
            .position(|month| word.starts_with(month))?;
        u32::try_from(nth).ok()?.checked_add(1)
    };
    let dated = |year: Option<u32>, month: Option<u32>, day: Option<u32>| {
        let (month, day) = (month?, day?);
        match year {
            Some(year) => NaiveDate::from_ymd_opt(expand_two_digit_year(year)?, month, day),
            None => infer_year_of_date(today, month, day),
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

/// Expands a two-digit year to a year of this century.
fn expand_two_digit_year(year: u32) -> Option<i32> {
    i32::try_from(if year < 100 {
        year.saturating_add(2_000)
    } else {
        year
    })
    .ok()
}

/// Completes a date that has no year, by choosing the latest such date up to tomorrow.
fn infer_year_of_date(today: NaiveDate, month: u32, day: u32) -> Option<NaiveDate> {
    let limit = today.succ_opt()?;
    let in_year = |year: i32| NaiveDate::from_ymd_opt(year, month, day);
    in_year(today.year())
        .filter(|found| *found <= limit)
        .or_else(|| in_year(today.year().checked_sub(1)?))
}
