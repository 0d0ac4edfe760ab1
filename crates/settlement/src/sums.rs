//! Recognises the rows of sums that people add to a report, and checks them against its lines.

use super::format::{Row, SettlementReportFormat, normalize_column_or_type_name};
use payments::money::Money;

/// The words with which a report's totals row begins, as [`normalize_column_or_type_name`] writes them.
const TOTAL_ROW_LABELS: &str = "total totals grand subtotal sum summe gesamt gesamtsumme gesamtergebnis \
    ergebnis zwischensumme totaal totale somme suma razem tổng tong 合计 合計 总计";

/// The running sum of each amount column.
#[derive(Debug)]
pub(super) struct AmountColumnTotals(Vec<RunningColumnSum>);

#[derive(Debug, Clone)]
enum RunningColumnSum {
    Empty,
    Running {
        all: Money,
        /// The part of the column's running sum, in minor units, that an earlier subtotal row of the report already
        /// accounts for.
        covered: i64,
    },
    /// The column's total is not known, because the column has several currencies or a value that cannot be added.
    Unknown,
}

/// Whether a row has no type of its own, and either begins with a word such as "Total" or has
/// nothing but amounts.
pub(super) fn is_totals_row(format: &SettlementReportFormat, row: &Row<'_>) -> bool {
    let is_label = |text: &str| {
        let word = normalize_column_or_type_name(text.split([' ', '-']).next().unwrap_or_default());
        TOTAL_ROW_LABELS
            .split_whitespace()
            .any(|label| label == word)
    };
    let kind = row.first_non_empty_field(format.kind);
    if !kind.is_empty() && !is_label(kind) {
        return false;
    }
    let mut filled = row.fields.iter().filter(|field| !field.is_empty());
    let amounts = format
        .amounts
        .iter()
        .filter(|amount| !row.first_non_empty_field(amount.names).is_empty());
    filled.clone().count() == amounts.count() || filled.next().is_some_and(|first| is_label(first))
}

impl AmountColumnTotals {
    pub(super) fn new(format: &SettlementReportFormat) -> Self {
        Self(vec![RunningColumnSum::Empty; format.amounts.len()])
    }

    pub(super) fn add_row_amounts(&mut self, format: &SettlementReportFormat, row: &Row<'_>) {
        for (sum, amount) in self.0.iter_mut().zip(format.amounts) {
            let text = row.first_non_empty_field(amount.names);
            if text.is_empty() {
                continue;
            }
            *sum = match (
                &*sum,
                row.parse_money(text, row.first_non_empty_field(amount.currency)),
            ) {
                (RunningColumnSum::Empty, Ok(all)) => RunningColumnSum::Running { all, covered: 0 },
                (RunningColumnSum::Running { all, covered }, Ok(money)) => all
                    .checked_add(&money)
                    .map_or(RunningColumnSum::Unknown, |all| RunningColumnSum::Running {
                        all,
                        covered: *covered,
                    }),
                (RunningColumnSum::Unknown, _) | (_, Err(_)) => RunningColumnSum::Unknown,
            };
        }
    }

    /// Checks a totals row against the sum of all report lines above it, or of those since the previous totals row.
    pub(super) fn check_totals_row(
        &mut self,
        format: &SettlementReportFormat,
        row: &Row<'_>,
    ) -> Result<(), String> {
        for (sum, amount) in self.0.iter_mut().zip(format.amounts) {
            let text = row.first_non_empty_field(amount.names);
            if let RunningColumnSum::Running { all, covered } = sum
                && let Ok(stated) = row.parse_money(text, all.currency.code())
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
