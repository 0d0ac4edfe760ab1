//! Recognises the rows of sums that people add to a report, and checks them against its lines.

use super::format::{Format, Row, key};
use payments::money::Money;

/// The first words of a row of sums, as [`key`] writes them.
const LABELS: &str = "total totals grand subtotal sum summe gesamt gesamtsumme gesamtergebnis \
    ergebnis zwischensumme totaal totale somme suma razem tổng tong 合计 合計 总计";

/// The running sum of each amount column.
#[derive(Debug)]
pub(super) struct Sums(Vec<Sum>);

#[derive(Debug, Clone)]
enum Sum {
    Empty,
    Running {
        all: Money,
        /// The part of the sum that an earlier subtotal covered, in minor units.
        covered: i64,
    },
    /// The column has several currencies, or a value that cannot be added.
    Unknown,
}

/// Whether a row has no type of its own, and either begins with a word such as "Total" or has
/// nothing but amounts.
pub(super) fn is_row_of_sums(format: &Format, row: &Row<'_>) -> bool {
    let is_label = |text: &str| {
        let word = key(text.split([' ', '-']).next().unwrap_or_default());
        LABELS.split_whitespace().any(|label| label == word)
    };
    let kind = row.any(format.kind);
    if !kind.is_empty() && !is_label(kind) {
        return false;
    }
    let mut filled = row.fields.iter().filter(|field| !field.is_empty());
    let amounts = format
        .amounts
        .iter()
        .filter(|amount| !row.any(amount.names).is_empty());
    filled.clone().count() == amounts.count() || filled.next().is_some_and(|first| is_label(first))
}

impl Sums {
    pub(super) fn new(format: &Format) -> Self {
        Self(vec![Sum::Empty; format.amounts.len()])
    }

    pub(super) fn add(&mut self, format: &Format, row: &Row<'_>) {
        for (sum, amount) in self.0.iter_mut().zip(format.amounts) {
            let text = row.any(amount.names);
            if text.is_empty() {
                continue;
            }
            *sum = match (&*sum, row.money(text, row.any(amount.currency))) {
                (Sum::Empty, Ok(all)) => Sum::Running { all, covered: 0 },
                (Sum::Running { all, covered }, Ok(money)) => {
                    all.checked_add(&money)
                        .map_or(Sum::Unknown, |all| Sum::Running {
                            all,
                            covered: *covered,
                        })
                }
                (Sum::Unknown, _) | (_, Err(_)) => Sum::Unknown,
            };
        }
    }

    /// Checks a row of sums against all lines above it, or against those since the previous one.
    pub(super) fn check(&mut self, format: &Format, row: &Row<'_>) -> Result<(), String> {
        for (sum, amount) in self.0.iter_mut().zip(format.amounts) {
            let text = row.any(amount.names);
            if let Sum::Running { all, covered } = sum
                && let Ok(stated) = row.money(text, all.currency.code())
            {
                if stated.minor != all.minor && stated.minor != all.minor.saturating_sub(*covered) {
                    return Err(format!(
                        "this row states a total of {stated}, but the lines above it add up to \
                         {all}. A line may be missing, so load the provider's original file"
                    ));
                }
                *covered = all.minor;
            }
        }
        Ok(())
    }
}
