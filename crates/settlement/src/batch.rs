//! Checks that the lines of each batch add up to its payout, which reveals a missing line.

use std::collections::BTreeMap;

use super::error::BadReport;
use super::line::{Share, Side};
use payments::money::{Currency, Money};

/// The running sum of each batch of a report.
#[derive(Debug, Default)]
pub struct Batches(BTreeMap<(String, Currency), Batch>);

#[derive(Debug, Default)]
struct Batch {
    sum: i64,
    sides: Vec<Side>,
}

impl Batches {
    pub fn add(&mut self, share: Share) -> Result<(), String> {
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
    pub fn agree(self) -> Result<(), BadReport> {
        for ((name, currency), batch) in self.0 {
            let has = |side| batch.sides.contains(&side);
            if batch.sum != 0 && (has(Side::Whole) || (has(Side::Payout) && has(Side::Line))) {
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
