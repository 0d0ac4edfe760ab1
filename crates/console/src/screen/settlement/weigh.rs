//! The amounts, ages and sort order of breaks. Different currencies are never added together.

use std::cmp::Ordering;

use payments::money::{Money, Totals};
use payments::time::{Instant, Seconds, age};
use reconcile::settlement::{BreakKind, SettlementBreak};

/// A break older than this cannot be explained by the normal delay between two systems.
pub const OVERDUE_BREAK_AGE: Seconds = Seconds(24 * 3_600);

/// The age buckets for settlement breaks, each with its lower bound and label.
pub const BREAK_AGE_BUCKETS: [(Seconds, &str); 4] = [
    (Seconds(0), "<1h"),
    (Seconds(3_600), "1-24h"),
    (OVERDUE_BREAK_AGE, "24-48h"),
    (Seconds(48 * 3_600), ">48h"),
];

/// Counts the breaks in each of [`BREAK_AGE_BUCKETS`].
pub fn count_breaks_by_age(
    breaks: &[SettlementBreak],
    at: Instant,
) -> [usize; BREAK_AGE_BUCKETS.len()] {
    let mut counts = [0; BREAK_AGE_BUCKETS.len()];
    for one in breaks {
        let old = age(one.began_at(), at);
        let place = BREAK_AGE_BUCKETS
            .iter()
            .rposition(|(from, _)| old >= *from)
            .unwrap_or(0);
        if let Some(count) = counts.get_mut(place) {
            *count += 1;
        }
    }
    counts
}

/// Returns the difference between our amount and the provider's in a settlement break. It is the whole amount if one
/// side is missing, and `None` if the currencies differ.
pub fn break_amount_difference(one: &SettlementBreak) -> Option<Money> {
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

/// Totals the differences of settlement breaks by currency. If a break has two currencies, both sides count in full.
pub fn total_settlement_discrepancies<'a>(
    breaks: impl Iterator<Item = &'a SettlementBreak>,
) -> Totals {
    let mut totals = Totals::default();
    for one in breaks {
        match break_amount_difference(one) {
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
pub enum BreakSortKey {
    #[default]
    Age,
    /// Sorts the settlement breaks by their difference in amount, largest first within each currency.
    Money,
    /// Sorts by the kind of break, in the order in which the kinds are declared.
    Kind,
}

impl BreakSortKey {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Age => "AGE",
            Self::Money => "MONEY",
            Self::Kind => "KIND",
        }
    }

    /// Returns the sort order that follows this one when the operator cycles through age, amount and kind of settlement
    /// break.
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
pub fn compare_breaks_by_urgency(
    sort: BreakSortKey,
    a: &SettlementBreak,
    b: &SettlementBreak,
) -> Ordering {
    let by_age = || {
        a.began_at()
            .cmp(&b.began_at())
            .then_with(|| a.number.cmp(&b.number))
    };
    match sort {
        BreakSortKey::Age => by_age(),
        BreakSortKey::Money => match (break_amount_difference(a), break_amount_difference(b)) {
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
        BreakSortKey::Kind => a.kind.cmp(&b.kind).then_with(by_age),
    }
}

/// Returns the next kind of settlement break to filter by, skipping kinds without breaks, or `None` to show all kinds.
pub fn next_break_kind_filter(
    shown: Option<BreakKind>,
    breaks: &[SettlementBreak],
) -> Option<BreakKind> {
    let there = |kind: &BreakKind| breaks.iter().any(|one| one.kind == *kind);
    let from = shown.map_or(0, |kind| {
        BreakKind::ALL
            .iter()
            .position(|k| *k == kind)
            .map_or(0, |at| at.saturating_add(1))
    });
    BreakKind::ALL.into_iter().skip(from).find(there)
}

/// Formats the share of settlement report lines that matched, to a thousandth of a percent. It rounds down, so that one
/// unmatched line in a million does not read as 100 %. Returns `None` if there are no lines, or more matches than
/// lines.
pub fn format_matched_line_percentage(matched: u64, lines: u64) -> Option<String> {
    if matched > lines {
        return None;
    }
    let share = u128::from(matched)
        .saturating_mul(100_000)
        .checked_div(u128::from(lines))?;
    Some(format!("{}.{:03}%", share / 1_000, share % 1_000))
}
