//! Finds a row that the checkout inserts and the finish updates without setting a time, such as a registration.
//!
//! Its time says that it belongs to the checkout. What gives it away is an id that the service learned only at the
//! finish, or a transaction that follows the payment's. Both are suspicions, for a person to decide.

use std::collections::BTreeSet;

use super::next_statement::{SOON_AFTER, is_stamp};
use super::search::{Matches, SEVERAL};
use super::table::{Column, Row, Table};
use super::witness::Witness;
use crate::history::RehearsedRecoveryStep;
use crate::value::{StoredTime, scalar_text};

pub(super) struct CheckoutRows<'s> {
    pub table: &'s Table,
    pub rows: &'s [Row],
    pub witnesses: &'s [Witness],
    /// The offsets from UTC that times without a zone may have, in seconds.
    pub offsets: &'s BTreeSet<i64>,
}

impl CheckoutRows<'_> {
    pub fn updated_by(&self, step: RehearsedRecoveryStep, least: usize) -> Matches {
        let by_id = self.matching(step, |witness, row| holds(row, witness.late_ref.as_deref()));
        if by_id.len() >= least {
            return by_id;
        }
        let by_transaction = self.matching(step, |witness, row| {
            distance(witness, row).is_some_and(|distance| SOON_AFTER.contains(&distance))
                && self.belongs_to(witness, row)
        });
        // One migration follows many payments.
        let transactions: BTreeSet<&str> = by_transaction
            .values()
            .flatten()
            .filter_map(|position| Some(self.rows.get(*position)?.xmin.as_str()))
            .collect();
        if transactions.len().min(by_transaction.len()) < SEVERAL {
            return Matches::new();
        }
        by_transaction
    }

    fn matching(
        &self,
        step: RehearsedRecoveryStep,
        test: impl Fn(&Witness, &Row) -> bool,
    ) -> Matches {
        let mut matches = Matches::new();
        let witnesses = self.witnesses.iter().enumerate();
        for (nth, witness) in witnesses.filter(|(_, witness)| witness.is_finished_by(step)) {
            for (position, row) in self.rows.iter().enumerate() {
                if test(witness, row) && self.is_dated_before_finish(witness, row) {
                    matches.entry(nth).or_default().insert(position);
                }
            }
        }
        matches
    }

    fn belongs_to(&self, witness: &Witness, row: &Row) -> bool {
        if holds(row, witness.early_ref.as_deref()) {
            return true;
        }
        self.table.columns.iter().any(|column| {
            let Some(cell) = row.values.get(column.name()) else {
                return false;
            };
            let text = scalar_text(cell);
            witness.names.iter().any(|name| {
                text.as_ref() == Some(&name.value)
                    && name.fits(self.table, column)
                    && name.is_certain_in(column, cell)
            })
        })
    }

    fn is_dated_before_finish(&self, witness: &Witness, row: &Row) -> bool {
        let mut stamps: Vec<&Column> = self
            .table
            .columns
            .iter()
            .filter(|column| is_stamp(column))
            .collect();
        if stamps.is_empty() {
            stamps.extend(self.table.clock());
        }
        let latest = stamps
            .iter()
            .filter_map(|column| StoredTime::in_row(&row.values, column.name(), witness.started))
            .max_by_key(|time| time.at);
        latest.is_some_and(|time| {
            self.offsets
                .iter()
                .any(|offset| time.utc_instant(*offset) < witness.window.0)
        })
    }
}

fn holds(row: &Row, id: Option<&str>) -> bool {
    id.is_some_and(|id| !id.is_empty() && row.values.values().any(|cell| cell.as_str() == Some(id)))
}

/// The number of transactions from a payment's finish to the last write of a row.
fn distance(witness: &Witness, row: &Row) -> Option<i64> {
    let finish: i64 = witness.xmin.as_ref()?.parse().ok()?;
    Some(row.xmin.parse::<i64>().ok()? - finish)
}
