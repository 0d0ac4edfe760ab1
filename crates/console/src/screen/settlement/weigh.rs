//! The amounts, ages and sort order of breaks. Different currencies are never added together.

use std::cmp::Ordering;

use payments::money::{Money, Totals};
use payments::settlement::{Break, BreakKind};
use payments::time::{Instant, Seconds, age};

/// A break older than this cannot be explained by the normal delay between two systems.
pub const OLD: Seconds = Seconds(24 * 3_600);

/// The age buckets, each with its lower bound and label.
pub const AGES: [(Seconds, &str); 4] = [
    (Seconds(0), "<1h"),
    (Seconds(3_600), "1-24h"),
    (OLD, "24-48h"),
    (Seconds(48 * 3_600), ">48h"),
];

/// Returns the start of a break: the time the money moved, if known. A time after the break was
/// first seen comes from a wrong clock, and must not make the break look new for ever.
pub fn since_of(one: &Break) -> Instant {
    one.at.map_or(one.first_seen, |at| at.min(one.first_seen))
}

/// Counts the breaks in each of [`AGES`].
pub fn by_age(breaks: &[Break], at: Instant) -> [usize; AGES.len()] {
    let mut counts = [0; AGES.len()];
    for one in breaks {
        let old = age(since_of(one), at);
        let place = AGES.iter().rposition(|(from, _)| old >= *from).unwrap_or(0);
        if let Some(count) = counts.get_mut(place) {
            *count += 1;
        }
    }
    counts
}

/// Returns the difference between the two sides. It is the whole amount if one side is missing, and
/// `None` if the currencies differ.
pub fn difference(one: &Break) -> Option<Money> {
    match (&one.ours, &one.theirs) {
        (Some(ours), Some(theirs)) if ours.currency == theirs.currency => {
            let minor = theirs.minor.checked_sub(ours.minor)?.checked_abs()?;
            Some(Money {
                minor,
                currency: ours.currency.clone(),
            })
        }
        (Some(_), Some(_)) | (None, None) => None,
        (Some(only), None) | (None, Some(only)) => Some(Money {
            minor: only.minor.checked_abs()?,
            currency: only.currency.clone(),
        }),
    }
}

/// Totals the differences by currency. If a break has two currencies, both sides count in full.
pub fn total_differences<'a>(breaks: impl Iterator<Item = &'a Break>) -> Totals {
    let mut totals = Totals::default();
    for one in breaks {
        match difference(one) {
            Some(money) => totals.add(&money),
            // Use absolute values, so that opposite amounts do not cancel out.
            None => one.ours.iter().chain(&one.theirs).for_each(|money| {
                totals.add(&Money {
                    minor: money.minor.saturating_abs(),
                    currency: money.currency.clone(),
                });
            }),
        }
    }
    totals
}

/// The sort key for breaks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Sort {
    #[default]
    Age,
    /// Largest difference first, currency by currency.
    Money,
    /// In the order of the kinds.
    Kind,
}

impl Sort {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Age => "AGE",
            Self::Money => "MONEY",
            Self::Kind => "KIND",
        }
    }

    /// Returns the next sort key.
    #[must_use]
    pub fn next(self) -> Self {
        match self {
            Self::Age => Self::Money,
            Self::Money => Self::Kind,
            Self::Kind => Self::Age,
        }
    }
}

/// Compares two breaks so that the most urgent comes first.
pub fn compare(sort: Sort, a: &Break, b: &Break) -> Ordering {
    let by_age = || {
        since_of(a)
            .cmp(&since_of(b))
            .then_with(|| a.number.cmp(&b.number))
    };
    match sort {
        Sort::Age => by_age(),
        Sort::Money => match (difference(a), difference(b)) {
            (Some(x), Some(y)) => x
                .currency
                .cmp(&y.currency)
                .then(y.minor.cmp(&x.minor))
                .then_with(by_age),
            // Breaks without a single amount come first, because their size is unknown.
            (None, Some(_)) => Ordering::Less,
            (Some(_), None) => Ordering::Greater,
            (None, None) => by_age(),
        },
        Sort::Kind => a.kind.cmp(&b.kind).then_with(by_age),
    }
}

/// Returns the next kind that has breaks, or `None` to show all kinds.
pub fn next_kind(shown: Option<BreakKind>, breaks: &[Break]) -> Option<BreakKind> {
    let there = |kind: &BreakKind| breaks.iter().any(|one| one.kind == *kind);
    let from = shown.map_or(0, |kind| {
        BreakKind::ALL
            .iter()
            .position(|k| *k == kind)
            .map_or(0, |at| at.saturating_add(1))
    });
    BreakKind::ALL.into_iter().skip(from).find(there)
}

/// Formats the matched share in thousandths of a percent. It rounds down, so that one unmatched
/// line in a million does not read as 100 %. Returns `None` if there are no lines, or more matches
/// than lines.
pub fn matched(matched: u64, lines: u64) -> Option<String> {
    if matched > lines {
        return None;
    }
    let share = u128::from(matched)
        .saturating_mul(100_000)
        .checked_div(u128::from(lines))?;
    Some(format!("{}.{:03}%", share / 1_000, share % 1_000))
}
