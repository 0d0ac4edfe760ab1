//! What was paid out must be what the lines add up to: a line that is missing shows here.

use std::collections::BTreeMap;

use super::line::{Share, Side};
use super::report::BadReport;
use payments::money::{Currency, Money};

/// The batches of a report, each with what its lines add up to so far.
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
            .ok_or("its batch is larger than any real one")?;
        if !batch.sides.contains(&share.side) {
            batch.sides.push(share.side);
        }
        Ok(())
    }

    /// Each batch that is there with its payout adds up to nothing.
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
