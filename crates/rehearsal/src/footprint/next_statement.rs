//! Finds a balance or a stock that changes in a transaction of its own, and sets no time.
//!
//! Such a row shows only the id of the transaction that last wrote it. Ids are handed out in order, so one that is
//! next to that of a finish dates the change. That is a suspicion and no proof, so it is limited to the tables that
//! foreign keys lead to, and unfinished payments are the control.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use payments::time::Instant;

use super::names::{Name, Subject, names_in_row};
use super::search::{Matches, SEVERAL};
use super::table::{Column, Kind, Row, Table};
use super::witness::Witness;
use crate::changes::is_last_change_name;
use crate::history::{PaymentHistorySample, RehearsedRecoveryStep};
use crate::value::{StoredTime, scalar_text};

/// The distances from a finish, in transactions, at which a row that the payment refers to is suspect. Other sessions
/// take ids in between.
pub(super) const SOON_AFTER: RangeInclusive<i64> = 1..=64;

/// The distances that count where less ties the row to the payment.
pub(super) const JUST_AFTER: RangeInclusive<i64> = 1..=3;
const JUST_BEFORE: RangeInclusive<i64> = -3..=-1;

/// A transaction that wrote more rows of one table is a migration or a job.
const MAX_ROWS_PER_PURCHASE: usize = 8;

/// The last write to a payment.
struct Write {
    transaction: i64,
    started: Instant,
    /// The rows that the payment or its order refers to.
    related: Vec<Name>,
}

pub(super) struct NextStatementSearch {
    /// The writes that finished a paid payment, by the position of its witness.
    finishes: BTreeMap<usize, Write>,
    checkouts: Vec<Write>,
    /// The tables of the record, the payment and the order.
    own: BTreeSet<String>,
    /// The tables that these or their children refer to, such as customers and products.
    parents: BTreeSet<String>,
}

impl NextStatementSearch {
    pub fn new(history: &PaymentHistorySample, witnesses: &[Witness], tables: &[Table]) -> Self {
        let finishes = witnesses
            .iter()
            .enumerate()
            .filter(|(_, witness)| witness.is_finished_by(RehearsedRecoveryStep::Adopt))
            .filter_map(|(nth, witness)| {
                let names = witness.names.clone();
                Some((
                    nth,
                    Write::new(witness.xmin.as_ref()?, witness.started, names)?,
                ))
            })
            .collect();
        let mut checkouts = Vec::new();
        for (part, table) in &history.tables {
            checkouts.extend(table.unfinished.iter().filter_map(|row| {
                Write::new(
                    row.xmin.as_ref()?,
                    row.created_at,
                    names_in_row(history, *part, &row.values, tables),
                )
            }));
        }
        let own: BTreeSet<String> = tables
            .iter()
            .filter(|table| {
                history
                    .tables
                    .values()
                    .any(|mapped| table.is_named(&mapped.name))
            })
            .map(|table| table.name.clone())
            .collect();
        let parents = tables
            .iter()
            .filter(|table| own.contains(&table.name) || refers_to(table, &own))
            .flat_map(|table| &table.columns)
            .flat_map(|column| column.parents.iter().cloned())
            .collect();
        Self {
            finishes,
            checkouts,
            own,
            parents,
        }
    }

    /// A table whose rows belong to one payment or order is left out, because their ids find those rows.
    fn applies_to(&self, table: &Table) -> bool {
        (self.parents.contains(&table.name) || refers_to(table, &self.parents))
            && !self.is_child(table)
    }

    /// Whether each row of the table belongs to one payment or order.
    pub fn is_child(&self, table: &Table) -> bool {
        refers_to(table, &self.own)
    }

    /// The transactions whose rows have to be read.
    pub fn transactions(&self, table: &Table) -> BTreeSet<i64> {
        if !self.applies_to(table) && !self.is_child(table) {
            return BTreeSet::new();
        }
        let writes = self.finishes.values().chain(&self.checkouts);
        writes
            .flat_map(|write| {
                write.transaction + JUST_BEFORE.start()..=write.transaction + SOON_AFTER.end()
            })
            .collect()
    }

    /// Returns the rows that seem to have been written with a paid payment's finish.
    pub fn find(&self, table: &Table, rows: &[Row]) -> Matches {
        if !self.applies_to(table) {
            return Matches::new();
        }
        let trail = Trail::new(table, rows);
        let named: BTreeSet<&str> = self
            .finishes
            .values()
            .flat_map(|write| &write.related)
            .filter(|name| name.is_held_in(table))
            .map(|name| name.value.as_str())
            .collect();
        let mut tests = vec![Test {
            distance: SOON_AFTER,
            tie: Tie::Named,
            least: SEVERAL,
        }];
        if table.columns.iter().any(is_counter) {
            tests.push(Test {
                distance: JUST_BEFORE,
                tie: Tie::Named,
                least: SEVERAL,
            });
            // A row keeps only its last write, so the stock of a single product shows one finish at most.
            if named.len() < SEVERAL {
                tests.push(Test {
                    distance: JUST_AFTER,
                    tie: Tie::None,
                    least: 1,
                });
            }
        }
        if let Some(matches) = tests.iter().find_map(|test| self.apply(test, &trail)) {
            return matches;
        }
        if named.len() >= SEVERAL || !self.may_hold_stock(table) {
            return Matches::new();
        }
        self.stock_before_finish(&trail).unwrap_or_default()
    }

    /// Dated rows that merely refer to a product, such as those of a cart, precede every payment.
    fn may_hold_stock(&self, table: &Table) -> bool {
        table.columns.iter().any(is_counter)
            && (self.parents.contains(&table.name) || table.clock().is_none())
    }

    /// Finds a counter that the payment does not name, and that changes just before it. On a quiet database the checkout
    /// comes just before the finish too, so such rows have to be clearly rarer around unfinished payments.
    fn stock_before_finish(&self, trail: &Trail<'_>) -> Option<Matches> {
        let test = Test {
            distance: JUST_BEFORE,
            tie: Tie::None,
            least: SEVERAL,
        };
        let matches = self.near_finishes(&test, trail);
        // The stock of a single product shows only the newest payment.
        let (newest, _) = self
            .finishes
            .iter()
            .max_by_key(|(_, write)| write.started)?;
        if matches.len() < test.least && !matches.contains_key(newest) {
            return None;
        }
        let found: BTreeSet<usize> = matches.values().flatten().copied().collect();
        let around = Test {
            distance: *JUST_BEFORE.start()..=*JUST_AFTER.end(),
            ..test
        };
        let alike = self
            .checkouts
            .iter()
            .filter(|write| !trail.rows_near(write, &around).is_subset(&found))
            .count();
        (2 * alike * self.finishes.len() <= matches.len() * self.checkouts.len()).then_some(matches)
    }

    fn near_finishes(&self, test: &Test, trail: &Trail<'_>) -> Matches {
        let mut matches: Matches = self
            .finishes
            .iter()
            .map(|(nth, write)| (*nth, trail.rows_near(write, test)))
            .collect();
        matches.retain(|_, rows| !rows.is_empty());
        matches
    }

    fn apply(&self, test: &Test, trail: &Trail<'_>) -> Option<Matches> {
        let matches = self.near_finishes(test, trail);
        let found: BTreeSet<usize> = matches.values().flatten().copied().collect();
        let transactions: BTreeSet<i64> = trail
            .rows
            .iter()
            .filter(|row| found.contains(&row.position))
            .map(|row| row.transaction)
            .collect();

        let mut controls: Vec<&Write> = self.checkouts.iter().collect();
        if test.tie == Tie::Named {
            controls.retain(|write| {
                write
                    .related
                    .iter()
                    .any(|name| name.is_held_in(trail.table))
            });
        }
        let alike = controls
            .iter()
            .filter(|write| !trail.rows_near(write, test).is_subset(&found))
            .count();
        let is_from_checkout = match test.tie {
            Tie::Named => alike * 2 > controls.len(),
            Tie::None => alike > 0,
        };
        (transactions.len() >= test.least && !is_from_checkout).then_some(matches)
    }
}

impl Write {
    fn new(xmin: &str, started: Instant, mut related: Vec<Name>) -> Option<Self> {
        related.retain(|name| matches!(name.subject, Subject::Related(_)));
        Some(Self {
            transaction: xmin.parse().ok()?,
            started,
            related,
        })
    }
}

struct Test {
    distance: RangeInclusive<i64>,
    tie: Tie,
    /// The number of transactions that have to pass.
    least: usize,
}

/// What connects a row with a payment, apart from its transaction.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Tie {
    Named,
    None,
}

/// The rows of a table that may have been written for a single purchase.
struct Trail<'t> {
    table: &'t Table,
    rows: Vec<TrailRow<'t>>,
}

struct TrailRow<'t> {
    position: usize,
    transaction: i64,
    row: &'t Row,
}

impl<'t> Trail<'t> {
    fn new(table: &'t Table, rows: &'t [Row]) -> Self {
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for row in rows {
            *counts.entry(&row.xmin).or_default() += 1;
        }
        let rows = rows
            .iter()
            .enumerate()
            .filter(|(_, row)| counts.get(row.xmin.as_str()) <= Some(&MAX_ROWS_PER_PURCHASE))
            .filter_map(|(position, row)| {
                Some(TrailRow {
                    position,
                    transaction: row.xmin.parse().ok()?,
                    row,
                })
            })
            .collect();
        Self { table, rows }
    }

    fn rows_near(&self, write: &Write, test: &Test) -> BTreeSet<usize> {
        self.rows
            .iter()
            .filter(|near| {
                test.distance
                    .contains(&(near.transaction - write.transaction))
            })
            .filter(|near| test.tie == Tie::None || self.is_named_by(write, near.row))
            .filter(|near| !self.is_dated_since(write.started, near.row))
            .map(|near| near.position)
            .collect()
    }

    fn is_named_by(&self, write: &Write, row: &Row) -> bool {
        write.related.iter().any(|name| {
            self.table.columns.iter().any(|column| {
                name.is_held_by(self.table, column)
                    && row.values.get(column.name()).and_then(scalar_text).as_ref()
                        == Some(&name.value)
            })
        })
    }

    /// Whether the row says itself when it was written. It is then judged by that time.
    fn is_dated_since(&self, started: Instant, row: &Row) -> bool {
        self.table
            .columns
            .iter()
            .filter(|column| is_stamp(column))
            .filter_map(|column| StoredTime::in_row(&row.values, column.name(), started))
            .any(|time| time.at >= started)
    }
}

fn refers_to(table: &Table, parents: &BTreeSet<String>) -> bool {
    table
        .columns
        .iter()
        .flat_map(|column| &column.parents)
        .any(|parent| parents.contains(parent))
}

pub(super) fn is_counter(column: &Column) -> bool {
    matches!(column.kind, Kind::Integer | Kind::Decimal) && !column.may_hold_ids()
}

pub(super) fn is_stamp(column: &Column) -> bool {
    let name = column.name().to_lowercase();
    column.is_time()
        && (column.definition.default.is_some()
            || is_last_change_name(&name)
            || ["creat", "insert"].iter().any(|word| name.contains(word)))
}
