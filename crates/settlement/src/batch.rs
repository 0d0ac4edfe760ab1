//! Checks that the lines of each batch add up to its payout, which reveals a missing line.

use std::collections::BTreeMap;

use super::error::BadReport;
use super::line::{LineRoleInPayoutBatch, PayoutContribution};
use payments::money::{Currency, Money};

/// The running sum of each payout batch in a settlement report.
#[derive(Debug, Default)]
pub struct PayoutBatchTotals(BTreeMap<(String, Currency), PayoutBatchTotal>);

#[derive(Debug, Default)]
struct PayoutBatchTotal {
    sum: i64,
    sides: Vec<LineRoleInPayoutBatch>,
}

impl PayoutBatchTotals {
    pub fn add(&mut self, share: PayoutContribution) -> Result<(), String> {
        let batch = self
            .0
            .entry((share.batch, share.money.currency))
            .or_default();
        batch.sum = batch
            .sum
            .checked_add(share.money.minor)
            .ok_or("the total of the batch is too large")?;
        if !batch.sides.contains(&share.side) {
            batch.sides.push(share.side);
        }
        Ok(())
    }

    /// Checks that each batch whose payout is in the report adds up to zero.
    pub(crate) fn check_sums_to_zero(self) -> Result<(), BadReport> {
        for ((name, currency), batch) in self.0 {
            let has = |side| batch.sides.contains(&side);
            if batch.sum != 0
                && (has(LineRoleInPayoutBatch::Whole)
                    || (has(LineRoleInPayoutBatch::Payout) && has(LineRoleInPayoutBatch::Line)))
            {
                return Err(BadReport::Batch {
                    name,
                    sum: Money {
                        minor: batch.sum,
                        currency,
                    },
                });
            }
        }
        Ok(())
    }
}
