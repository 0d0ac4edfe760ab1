//! Decides, one table at a time, which rows the sampled payments wrote at their finish.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use chrono::TimeDelta;
use payments::time::Instant;
use serde_json::Value;

use super::checkout_rows::CheckoutRows;
use super::common_row::CommonRowSearch;
use super::delivery::{WrittenRow, undo_delivery};
use super::names::{Name, Subject, for_each_token};
use super::next_statement::NextStatementSearch;
use super::table::{Access, Kind, Row, Rows, Table};
use super::witness::{Role, Witness, witnesses};
use super::{Change, Footprint, Part, UnjudgedTable};
use crate::changes::is_last_change_name;
use crate::history::{PaymentHistorySample, PaymentOperationRowKind, RehearsedRecoveryStep};
use crate::value::{StoredTime, StoredTimestampFormat};

/// How many payments have to show the same trace before it is no coincidence.
pub(super) const SEVERAL: usize = 3;

/// How close to a finish the time of a row has to be if the row names nothing.
const SAME_MOMENT: TimeDelta = TimeDelta::milliseconds(150);

/// The seconds after a finish at which a table is probed, to see how often its rows fall on any moment.
const PROBE_SECONDS: [i64; 4] = [2, 4, 6, 8];

/// The positions of a table's rows, by the position of the witness that they belong to.
pub(super) type Matches = BTreeMap<usize, BTreeSet<usize>>;

/// A column, and what its values name.
type Place = (String, Subject);

pub struct FootprintSearch {
    witnesses: Vec<Witness>,
    /// The positions of the witness and of the name, for each value.
    by_value: HashMap<String, Vec<(usize, usize)>>,
    /// The offsets from UTC that times without a zone may have, in seconds.
    offsets: BTreeSet<i64>,
    /// The tables whose rows are compared column by column.
    compared: Vec<String>,
    next_statement: NextStatementSearch,
    found: Footprint,
}

impl FootprintSearch {
    pub fn new(history: &PaymentHistorySample, tables: Vec<Table>) -> Self {
        let witnesses = witnesses(history, &tables);
        let mut by_value: HashMap<String, Vec<(usize, usize)>> = HashMap::new();
        for (nth, witness) in witnesses.iter().enumerate() {
            for (position, name) in witness.names.iter().enumerate() {
                let holders = by_value.entry(name.value.clone()).or_default();
                holders.push((nth, position));
            }
        }
        let has_rows = |part: &PaymentOperationRowKind| {
            let mut operations = history.operations.iter();
            operations.any(|one| one.rows.contains_key(part))
        };
        let compared = history.tables.iter().filter(|(part, _)| has_rows(part));
        let offsets = history.operations.iter().map(|one| one.utc_offset);
        Self {
            next_statement: NextStatementSearch::new(history, &witnesses, &tables),
            witnesses,
            by_value,
            offsets: offsets.chain([0]).collect(),
            compared: compared.map(|(_, table)| table.name.clone()).collect(),
            found: Footprint {
                tables,
                ..Footprint::default()
            },
        }
    }

    /// Returns the tables to look at: all but the compared and the ignored ones.
    pub fn tables_to_read(&self, ignored: &[String]) -> Vec<Table> {
        let is_left_out = |table: &&Table| {
            let mut names = self.compared.iter().chain(ignored);
            self.witnesses.is_empty() || names.any(|name| table.is_named(name))
        };
        let tables = self.found.tables.iter();
        tables.filter(|one| !is_left_out(one)).cloned().collect()
    }

    /// The periods in which a row of interest has a time, as it reads in UTC or without a zone.
    pub fn periods(&self) -> Vec<(Instant, Instant)> {
        let shifted = |witness: &Witness, offset: i64| {
            let shift = TimeDelta::seconds(offset);
            (witness.window.0 + shift, witness.window.1 + shift)
        };
        let all = self.offsets.iter();
        all.flat_map(|offset| self.witnesses.iter().map(move |one| shifted(one, *offset)))
            .collect()
    }

    /// The transactions whose rows are of interest in a table.
    pub fn transactions(&self, table: &Table) -> Vec<String> {
        let own = self
            .witnesses
            .iter()
            .filter_map(|witness| witness.xmin.clone());
        let near = self.next_statement.transactions(table);
        own.chain(near.iter().map(ToString::to_string)).collect()
    }

    /// The keys of the rows that most payments refer to. They are of interest whenever they were written.
    pub fn parent_keys(&self, table: &Table) -> Vec<String> {
        let keys = self.common_rows(table).parent_keys();
        keys.into_iter().map(str::to_owned).collect()
    }

    fn common_rows<'s>(&'s self, table: &'s Table) -> CommonRowSearch<'s> {
        CommonRowSearch::new(table, &self.witnesses, &self.offsets)
    }

    pub fn ids(&self) -> Vec<String> {
        self.by_value.keys().cloned().collect()
    }

    /// The provider's ids that the finished payments have, or had while they were open.
    pub fn provider_ids(&self) -> Vec<String> {
        self.witnesses
            .iter()
            .flat_map(|witness| witness.early_ref.iter().chain(&witness.late_ref))
            .filter(|id| !id.is_empty())
            .cloned()
            .collect()
    }

    /// Records that a table cannot be judged. `why` follows "because".
    pub fn give_up(&mut self, table: &Table, why: impl Into<String>) {
        self.found.unjudged.push(UnjudgedTable {
            name: table.name.clone(),
            why: why.into(),
        });
    }

    /// Whether this login can see all rows of a table. If not, the table is recorded as unjudged.
    pub fn check_access(&mut self, table: &Table) -> bool {
        let why = match table.access {
            Access::Readable => return true,
            Access::NoPrivilege => "this login may not read it",
            Access::RowSecurity => "row-level security may hide its rows from this login",
            Access::Remote => "some of its partitions are on other servers",
        };
        self.give_up(table, why);
        false
    }

    pub fn judge(&mut self, table: &Table, read: &Rows) {
        let traces = Traces::new(self, table, &read.rows);
        let mut parts: Vec<Part> = Vec::new();
        let mut doubt = None;
        for step in RehearsedRecoveryStep::ALL {
            // Declines are few, and their rows may have been pruned. One is enough in a table that paid payments write.
            let least = match traces.finished(step).count() {
                _ if !parts.is_empty() => 1,
                count @ 0..6 => count.clamp(1, 2),
                _ => SEVERAL,
            };
            match traces.part(step, least) {
                Ok(part) => parts.extend(part),
                Err(why) => doubt = doubt.or(Some(why)),
            }
        }
        let doubt = doubt.or_else(|| self.blind_spot(table, read));
        if let Some(why) = doubt.filter(|_| parts.is_empty()) {
            self.give_up(table, why);
        }
        self.found.parts.append(&mut parts);
    }

    /// Says why a table may have been written although it shows no trace.
    fn blind_spot(&self, table: &Table, read: &Rows) -> Option<&'static str> {
        let paid = self.witnesses.iter();
        let paid = paid.filter(|one| one.is_finished_by(RehearsedRecoveryStep::Adopt));
        let ends: Vec<Instant> = paid.map(|one| one.window.0).collect();
        let reached = |since: Instant| ends.iter().filter(|end| **end >= since).count();
        if table.is_drained && read.is_empty {
            Some("its rows are deleted soon after they are written, as in a queue")
        } else if read
            .since
            .is_some_and(|since| reached(since) < ends.len().min(SEVERAL))
        {
            Some("its newest rows do not reach back to the sampled payments")
        } else if self.common_rows(table).has_overwritten_sum(&read.rows)
            && !self.is_written_by_trigger(table)
        {
            Some(
                "it may hold a balance that paying raises, and its row has changed since the newest sampled payment",
            )
        } else {
            None
        }
    }

    fn is_written_by_trigger(&self, table: &Table) -> bool {
        let tables = self.found.tables.iter();
        tables
            .filter(|source| self.compared.iter().any(|name| source.is_named(name)))
            .flat_map(|source| &source.triggers)
            .any(|trigger| table.is_written_by(trigger))
    }

    pub fn finish(self) -> Footprint {
        self.found
    }
}

/// What the rows of one table have in common with the witnesses.
struct Traces<'s> {
    search: &'s FootprintSearch,
    table: &'s Table,
    rows: &'s [Row],
    /// The times that each row holds.
    times: Vec<Vec<Instant>>,
    /// The rows that name a witness, and that have the time of its finish or no time at all.
    named: BTreeMap<Place, Matches>,
    /// Whether the table says when each row was written.
    has_clock: bool,
}

impl<'s> Traces<'s> {
    fn new(search: &'s FootprintSearch, table: &'s Table, rows: &'s [Row]) -> Self {
        let near = search.witnesses.first().map(|one| one.started);
        let times_of = |row: &Row| {
            let columns = table.columns.iter();
            let cells = columns
                .filter(|one| one.is_time() || matches!(one.kind, Kind::Integer | Kind::Decimal))
                .filter_map(|column| row.values.get(column.name()));
            let stored = cells.filter_map(|cell| StoredTime::parse_from_json_value(cell, near?));
            let readings = stored.flat_map(|time| {
                let offsets = search.offsets.iter();
                offsets
                    .filter(move |offset| {
                        **offset == 0 || time.form == StoredTimestampFormat::Local
                    })
                    .map(move |offset| time.utc_instant(*offset))
            });
            readings.collect()
        };
        let mut traces = Self {
            search,
            table,
            rows,
            times: rows.iter().map(times_of).collect(),
            named: BTreeMap::new(),
            has_clock: table.clock().is_some(),
        };
        traces.named = traces.find_names();
        traces
    }

    fn find_names(&self) -> BTreeMap<Place, Matches> {
        let mut named: BTreeMap<Place, Matches> = BTreeMap::new();
        for (position, (row, times)) in self.rows.iter().zip(&self.times).enumerate() {
            for column in &self.table.columns {
                let Some(cell) = row.values.get(column.name()) else {
                    continue;
                };
                for_each_token(column, cell, &mut |token| {
                    for (nth, witness, name) in self.holders(token) {
                        let is_tied = times.iter().any(|time| witness.covers(*time))
                            || (!self.has_clock && name.is_certain_in(column, cell));
                        if is_tied && name.fits(self.table, column) {
                            let place = (column.name().to_owned(), name.subject.clone());
                            let matches = named.entry(place).or_default();
                            matches.entry(nth).or_default().insert(position);
                        }
                    }
                });
            }
        }
        named
    }

    fn holders(&self, value: &str) -> impl Iterator<Item = (usize, &'s Witness, &'s Name)> {
        let search = self.search;
        let all = search.by_value.get(value).into_iter().flatten();
        all.filter_map(move |(nth, position)| {
            let witness = search.witnesses.get(*nth)?;
            Some((*nth, witness, witness.names.get(*position)?))
        })
    }

    fn witnesses(&self) -> impl Iterator<Item = (usize, &'s Witness)> + use<'s> {
        self.search.witnesses.iter().enumerate()
    }

    fn finished(
        &self,
        step: RehearsedRecoveryStep,
    ) -> impl Iterator<Item = (usize, &'s Witness)> + use<'s> {
        self.witnesses()
            .filter(move |(_, one)| one.is_finished_by(step))
    }

    /// Returns what the finishes of one step wrote to this table, if at least `least` of them did.
    fn part(
        &self,
        step: RehearsedRecoveryStep,
        least: usize,
    ) -> Result<Option<Part>, &'static str> {
        let mut matches = self.in_same_transaction(step);
        let mut sign = "in the same transaction".to_owned();
        if matches.len() < least.min(2) {
            matches.clear();
        }
        if let Some(((column, subject), named)) = self.best_place(step, least) {
            match self.without_checkout_rows(step, column, subject, named) {
                Ok(named) if named.len() >= least => {
                    if matches.is_empty() {
                        sign = format!("that names {} in {column}", subject.label());
                    }
                    for (nth, rows) in named {
                        matches.entry(nth).or_default().extend(rows);
                    }
                }
                Err(why) if matches.is_empty() => return Err(why),
                Ok(_) | Err(_) => {}
            }
        }
        if matches.is_empty() {
            matches = self.at_same_moment(step);
            "at the same moment".clone_into(&mut sign);
        }
        let mut change = self.change(&matches);
        if matches.is_empty() {
            let checkout_rows = CheckoutRows {
                table: self.table,
                rows: self.rows,
                witnesses: &self.search.witnesses,
                offsets: &self.search.offsets,
            };
            matches = checkout_rows.updated_by(step, least);
            change = Change::Updated;
            "it seems: the row is from the checkout, and was changed without a new time"
                .clone_into(&mut sign);
        }
        if matches.is_empty() && step == RehearsedRecoveryStep::Adopt {
            matches = self.search.next_statement.find(self.table, self.rows);
            "it seems, in a transaction next to the payment's".clone_into(&mut sign);
        }
        if matches.is_empty() && step == RehearsedRecoveryStep::Adopt {
            matches = self.common_to_all_finishes();
            "it seems: payments share that row, and its last write was with this one"
                .clone_into(&mut sign);
        }
        Ok((!matches.is_empty()).then(|| Part {
            table: self.table.clone(),
            step,
            change,
            rows: undo_delivery(self.table, self.written_rows(&matches)),
            sign,
        }))
    }

    fn common_to_all_finishes(&self) -> Matches {
        let common = self.search.common_rows(self.table);
        let parents = common.written_parents(self.rows);
        if !parents.is_empty() || self.search.next_statement.is_child(self.table) {
            return parents;
        }
        common.written_counters(self.rows)
    }

    fn change(&self, matches: &Matches) -> Change {
        let is_new = |witness: &Witness, row: &Row| {
            let columns = self.table.columns.iter();
            let mut created =
                columns.filter(|one| one.is_time() && !is_last_change_name(one.name()));
            let is_covered = |time: StoredTime| {
                self.search
                    .offsets
                    .iter()
                    .any(|offset| witness.covers(time.utc_instant(*offset)))
            };
            created.any(|column| {
                let time = StoredTime::in_row(&row.values, column.name(), witness.started);
                column.is_always_set() && time.is_some_and(is_covered)
            })
        };
        let is_inserted = if self.has_clock {
            let new = self.witnesses().filter(|(nth, witness)| {
                let mut rows = matches
                    .get(nth)
                    .into_iter()
                    .flatten()
                    .filter_map(|one| self.rows.get(*one));
                rows.any(|row| is_new(witness, row))
            });
            new.count() * 2 > matches.len()
        } else {
            let unfinished = self
                .witnesses()
                .filter(|(_, one)| one.role == Role::Unfinished);
            let unfinished: Vec<usize> = unfinished.map(|(nth, _)| nth).collect();
            let has_rows = |nth: &usize| self.named.values().any(|named| named.contains_key(nth));
            !unfinished.is_empty() && !unfinished.iter().any(has_rows)
        };
        if is_inserted {
            Change::Inserted
        } else {
            Change::Updated
        }
    }

    fn in_same_transaction(&self, step: RehearsedRecoveryStep) -> Matches {
        self.collect(self.finished(step), |witness, position| {
            self.rows.get(position).map(|row| &row.xmin) == witness.xmin.as_ref()
        })
    }

    fn collect(
        &self,
        witnesses: impl Iterator<Item = (usize, &'s Witness)>,
        test: impl Fn(&Witness, usize) -> bool,
    ) -> Matches {
        let rows_of = |(nth, witness): (usize, &Witness)| {
            let rows = (0..self.rows.len()).filter(|position| test(witness, *position));
            (nth, rows.collect::<BTreeSet<usize>>())
        };
        let all = witnesses.map(rows_of);
        all.filter(|(_, rows)| !rows.is_empty()).collect()
    }

    /// Returns the column that names the most payments of this step, with their rows. A value that most payments share,
    /// such as the tenant, names none of them.
    fn best_place(&self, step: RehearsedRecoveryStep, least: usize) -> Option<(&Place, Matches)> {
        let places = self.named.iter().filter_map(|(place, matches)| {
            let own: Matches = self
                .finished(step)
                .filter_map(|(nth, _)| Some((nth, matches.get(&nth)?.clone())))
                .collect();
            let values: BTreeSet<&str> = self
                .finished(step)
                .filter(|(nth, _)| own.contains_key(nth))
                .flat_map(|(_, witness)| &witness.names)
                .filter(|name| name.subject == place.1)
                .map(|name| name.value.as_str())
                .collect();
            (values.len() >= least && values.len() * 4 >= own.len()).then_some((place, own))
        });
        places.min_by_key(|((_, subject), own)| {
            let is_shared = matches!(subject, Subject::Related(_));
            (is_shared, std::cmp::Reverse(own.len()))
        })
    }

    /// Compares with payments that did not get this finish. If most of them have such rows too, only those rows are kept
    /// that have a word which theirs lack, such as another type of event or another status.
    fn without_checkout_rows(
        &self,
        step: RehearsedRecoveryStep,
        column: &str,
        subject: &Subject,
        mut named: Matches,
    ) -> Result<Matches, &'static str> {
        let is_unfinished = |(_, one): &(usize, &Witness)| one.role == Role::Unfinished;
        let mut controls: Vec<usize> = self
            .witnesses()
            .filter(is_unfinished)
            .map(|(nth, _)| nth)
            .collect();
        let is_timed =
            self.has_clock && self.finished(step).any(|(_, one)| !one.moments.is_empty());
        if controls.is_empty() && !is_timed {
            let others = self
                .witnesses()
                .filter(|(_, one)| !one.is_finished_by(step));
            controls = others.map(|(nth, _)| nth).collect();
            if controls.is_empty() && !self.has_clock {
                return Err(
                    "its rows have no time, and no unfinished or declined payment shows what the checkout writes",
                );
            }
        }
        let all = self.named.get(&(column.to_owned(), subject.clone()));
        let theirs: Vec<&BTreeSet<usize>> =
            controls.iter().filter_map(|nth| all?.get(nth)).collect();
        if theirs.len() * 2 <= controls.len() {
            // Without a time, the rows that an order gets when it is paid would count for its declines too.
            if !self.has_clock && step == RehearsedRecoveryStep::Fail && *subject == Subject::Order
            {
                named.clear();
            }
            return Ok(named);
        }
        let usual: BTreeSet<Word<'_>> = theirs.iter().flat_map(|rows| self.words(rows)).collect();
        let mut counts: BTreeMap<Word<'_>, usize> = BTreeMap::new();
        for word in named.values().flat_map(|rows| self.words(rows)) {
            *counts.entry(word).or_default() += 1;
        }
        let enough = (named.len() * 4).div_ceil(5).max(2);
        counts.retain(|word, count| *count >= enough && !usual.contains(word));
        for rows in named.values_mut() {
            rows.retain(|row| {
                let words = self.words(&BTreeSet::from([*row]));
                words.iter().any(|word| counts.contains_key(word))
            });
        }
        named.retain(|_, rows| !rows.is_empty());
        Ok(named)
    }

    fn words(&self, positions: &BTreeSet<usize>) -> BTreeSet<Word<'s>> {
        let rows = positions.iter().filter_map(|nth| self.rows.get(*nth));
        let cells = rows.flat_map(|row| &row.values);
        cells
            .filter(|(_, value)| matches!(value, Value::String(_) | Value::Bool(_)))
            .filter(|(name, _)| self.table.column(name).is_some_and(|one| !one.is_time()))
            .map(|(name, value)| (name.as_str(), value.to_string()))
            .collect()
    }

    /// Finds rows that name nothing, but whose times fall on the finishes far more often than on other moments.
    fn at_same_moment(&self, step: RehearsedRecoveryStep) -> Matches {
        let is_near = |witness: &Witness, position: usize, delay: i64| {
            let mut times = self.times.get(position).into_iter().flatten();
            times.any(|time| {
                let time = *time - TimeDelta::seconds(delay);
                let mut moments = witness.moments.iter();
                witness.covers(time) && moments.any(|moment| (time - *moment).abs() <= SAME_MOMENT)
            })
        };
        let after = |delay: i64| {
            self.collect(self.finished(step), |witness, position| {
                is_near(witness, position, delay)
            })
        };
        let matches = after(0);
        let by_chance: usize = PROBE_SECONDS.iter().map(|delay| after(*delay).len()).sum();
        // A checkout that is followed at once by its finish would be mistaken for it.
        let is_apart = |nth: &usize| {
            let witness = self.search.witnesses.get(*nth);
            witness.is_some_and(|one| one.window.0 - one.started > SAME_MOMENT / 2)
        };
        if matches.keys().filter(|nth| is_apart(nth)).count() >= SEVERAL + by_chance {
            matches
        } else {
            Matches::new()
        }
    }

    fn written_rows(&self, matches: &Matches) -> Vec<WrittenRow> {
        let mut written = Vec::new();
        for (nth, witness) in self.witnesses() {
            let Role::Finished { nth: operation, .. } = witness.role else {
                continue;
            };
            let positions = matches.get(&nth).into_iter().flatten();
            written.extend(
                positions
                    .filter_map(|one| self.rows.get(*one))
                    .map(|row| WrittenRow {
                        operation,
                        started: witness.started,
                        is_untouched: witness.xmin.as_ref() == Some(&row.xmin),
                        values: row.values.clone(),
                    }),
            );
        }
        written
    }
}

/// A column and one of its values.
type Word<'r> = (&'r str, String);
