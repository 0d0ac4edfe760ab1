//! Compares the rows that one step of `[finish]` would leave with those that the service left.

mod left_alone;
mod planned;

use payments::evidence::Observed;
use payments::time::Instant;
use serde_json::{Value, json};

use crate::changes::{Change, Changes, is_counter, is_status};
use crate::example::{Origin, describe};
use crate::history::{History, Operation, Part, Row, Step};
use crate::report::{Difference, Tally};
use crate::value::{Comparison, Mismatch, StoredTime, decoded};
pub use planned::{Nature, PlannedColumn, PlannedRow, PlannedStep, Target};

/// The operations of one step, rewound to the moment before the service finished them.
pub struct Scene<'h> {
    history: &'h History,
    step: Step,
    changes: Changes,
    cases: Vec<Case<'h>>,
}

struct Case<'h> {
    /// The operation's position in the history.
    nth: usize,
    operation: &'h Operation,
    charge: Option<&'h Observed>,
    finished_at: Instant,
    /// When the record and the payment were created, if they existed before the finish.
    creation_times: [Option<StoredTime>; 2],
}

/// The mismatches of one column, each with its case.
type Mismatches<'s, 'h> = Vec<(&'s Case<'h>, Mismatch)>;

impl<'h> Scene<'h> {
    /// `charges` has the charge that was found for each operation of the history.
    pub fn new(history: &'h History, step: Step, charges: &[Option<&'h Observed>]) -> Self {
        let changes = Changes::learn(history, step.outcome());
        let all = history.operations.iter().zip(charges).enumerate();
        let cases = all
            .filter(|(_, (operation, charge))| {
                let record = &operation.detail.record;
                // A payment that failed before it reached the provider was not finished as a decline is.
                let was_sent = charge.is_some() || record.provider_ref.is_some();
                operation.outcome == step.outcome() && was_sent && !operation.rows.is_empty()
            })
            .map(|(nth, (operation, charge))| Case {
                nth,
                operation,
                charge: *charge,
                finished_at: changes.finished_at(history, operation),
                creation_times: [Part::Record, Part::Payment]
                    .map(|part| creation_time(history, operation, part)),
            })
            .collect();
        Self {
            history,
            step,
            changes,
            cases,
        }
    }

    /// What the installed function would be given for each operation: the columns of its `p_target`,
    /// and `p_values` with the rows as they were.
    pub fn inputs(&self) -> Vec<Value> {
        let input = |(n, case): (usize, &Case<'_>)| {
            let record = &case.operation.detail.record;
            let money = record.money.clone().or(case.charge.map(Observed::money));
            let charge_id = case.charge.map(|charge| &charge.provider_ref);
            let payment_row = if self.history.inserts_payment() {
                case.operation.rows.get(&Part::Payment).cloned()
            } else {
                self.changes.row_before(Part::Payment, case.operation)
            };
            json!({
                "n": n,
                "scope": record.id.scope,
                "key": record.id.key,
                "amount": money.as_ref().map(|money| money.minor),
                "currency": money.as_ref().map(|money| money.currency.code()),
                "provider": record.provider,
                "order_id": record.order.as_ref().or(case.charge.and_then(|charge| charge.order.as_ref())),
                "payment_id": record.payment,
                "attempt": record.attempt,
                "p_values": {
                    "now": StoredTime::zoned(case.finished_at).to_value(),
                    "ref": charge_id.or(record.provider_ref.as_ref()),
                    "reason": case.charge.filter(|_| self.step == Step::Fail).map(|charge| &charge.raw),
                    "record": self.changes.row_before(Part::Record, case.operation),
                    "payment_row": payment_row,
                    "order_row": self.changes.row_before(Part::Order, case.operation),
                },
            })
        };
        self.cases.iter().enumerate().map(input).collect()
    }

    pub fn compare(&self, planned: &PlannedStep, tally: &mut Tally<'_>) {
        if self.cases.is_empty() {
            return self.not_judged(
                "all of it, because no sampled payment has its outcome",
                tally,
            );
        }
        for case in &self.cases {
            tally.compared_writes(case.nth);
        }
        for row in &planned.rows {
            match &row.target {
                Target::Update(part) => self.compare_written(row, *part, tally),
                Target::InsertPayment => self.compare_written(row, Part::Payment, tally),
                Target::Insert(Ok(theirs)) => self.compare_inserted(row, theirs, tally),
                Target::Insert(Err(why)) => {
                    self.not_judged(&format!("the new row of {}: {why}", row.table), tally);
                }
            }
        }
        for (part, table) in &self.history.tables {
            self.compare_left_alone(planned, *part, table, tally);
        }
        for (table, was_written) in &planned.omitted {
            self.compare_omitted(planned, table, was_written, tally);
        }
    }

    /// Notes that `[finish]` does not write this step, so that only its look-ups were rehearsed.
    pub fn note_unwritten_step(&self, tally: &mut Tally<'_>) {
        let mut operations = self.history.with_outcome(self.step.outcome());
        if operations
            .next()
            .is_some_and(|one| one.detail.terms.application.is_none())
        {
            self.not_judged(
                "what a resume would write, because that step is not turned on",
                tally,
            );
        }
    }

    fn not_judged(&self, what: &str, tally: &mut Tally<'_>) {
        tally.note(format!("[finish.{}]: {what}", self.step.as_str()));
    }

    fn compare_written(&self, row: &PlannedRow, part: Part, tally: &mut Tally<'_>) {
        let table = self.history.tables.get(&part);
        for column in &row.columns {
            let Some(values) = self.values_of(row, column, tally) else {
                continue;
            };
            let role = table.and_then(|table| table.role_of(&column.name));
            let mismatches = self.cases.iter().zip(values).filter_map(|(case, ours)| {
                let theirs = case.operation.row(part)?.get(&column.name)?;
                let mismatch = case.mismatch(column, ours, theirs)?;
                let is_explained =
                    self.was_changed_later(part, &column.name, role, case, &mismatch)
                        || self.is_counter(part, &column.name, ours, theirs);
                (!is_explained).then_some((case, mismatch))
            });
            let mismatches: Mismatches<'_, '_> = mismatches.collect();
            self.report_written(row, &column.name, &mismatches, tally);
        }
    }

    /// Returns the values of a column, unless they cannot be compared.
    fn values_of<'c>(
        &self,
        row: &PlannedRow,
        column: &'c PlannedColumn,
        tally: &mut Tally<'_>,
    ) -> Option<&'c [Value]> {
        let why = match &column.values {
            Ok(_) if column.nature == Nature::AboutResume => return None,
            Ok(values) => return Some(values),
            Err(why) => why,
        };
        let difference = Difference {
            detail: format!(
                "The value of {} cannot be computed or stored: {why}.",
                column.name
            ),
            fix: format!(
                "{}: correct the value of {}.",
                self.history.place(row.line),
                column.name
            ),
            ..self.difference(&row.table, Some(&column.name))
        };
        tally.differ(self.cases.iter().map(|case| case.nth), difference);
        None
    }

    /// Whether the row has moved on since: it was touched again, or its order was shipped.
    fn was_changed_later(
        &self,
        part: Part,
        column: &str,
        role: Option<&str>,
        case: &Case<'_>,
        mismatch: &Mismatch,
    ) -> bool {
        let time = |value| StoredTime::read(value, case.finished_at);
        if let Some((ours, theirs)) = time(&mismatch.ours).zip(time(&mismatch.theirs)) {
            let name = column.to_lowercase();
            let is_last_change =
                role == Some("updated_at") || name.contains("updated") || name.contains("modified");
            let offset = ours.instant(case.operation.utc_offset) - case.finished_at;
            return is_last_change && offset.num_seconds().abs() <= 1 && theirs.form == ours.form;
        }
        let Some(table) = self.history.tables.get(&part) else {
            return false;
        };
        let is_paid_status = |value: &Value| {
            let mut cases = self.cases.iter();
            let is_mapped = value
                .as_str()
                .is_some_and(|word| table.paid_statuses.iter().any(|paid| paid == word));
            is_mapped
                || cases.any(|case| {
                    case.operation.row(part).and_then(|row| row.get(column)) == Some(value)
                })
        };
        let is_unfinished = table
            .unfinished
            .iter()
            .any(|row| row.values.get(column) == Some(&mismatch.ours));
        // An order's status goes on changing, and several statuses of a payment may mean the same.
        let names_status = role == Some("status") || (part == Part::Order && is_status(column));
        names_status && part != Part::Record && !is_unfinished && is_paid_status(&mismatch.ours)
    }

    /// Whether both raise a counter. Its value before the service's write is not known for each row.
    fn is_counter(&self, part: Part, column: &str, ours: &Value, theirs: &Value) -> bool {
        let before = match self.changes.of(part, column) {
            Change::Set { before } => before,
            Change::Kept | Change::Unclear => theirs,
            Change::Moved { .. } | Change::Keys(_) => return false,
        };
        let raised = before.as_i64().and_then(|before| before.checked_add(1));
        is_counter(column) && raised.is_some() && ours.as_i64() == raised
    }

    fn compare_inserted(&self, row: &PlannedRow, theirs: &[Vec<Row>], tally: &mut Tally<'_>) {
        if theirs.iter().all(Vec::is_empty) {
            let why = format!(
                "the new row of {0}, because {0} has no row about these payments any more",
                row.table
            );
            return self.not_judged(&why, tally);
        }
        let columns: Vec<(&PlannedColumn, &[Value])> = row
            .columns
            .iter()
            .filter_map(|column| Some((column, self.values_of(row, column, tally)?)))
            .collect();
        let mut by_column: Vec<Mismatches<'_, '_>> = vec![Vec::new(); columns.len()];
        for (position, (case, candidates)) in self.cases.iter().zip(theirs).enumerate() {
            let compare = |candidate: &Row| -> Vec<Option<Mismatch>> {
                let of_column = |(column, values): &(&PlannedColumn, &[Value])| {
                    let theirs = candidate.get(&column.name)?;
                    let mismatch = case.mismatch(column, values.get(position)?, theirs);
                    mismatch.filter(|_| !tracks_delivery(&column.name))
                };
                columns.iter().map(of_column).collect()
            };
            let closest = candidates
                .iter()
                .map(compare)
                .min_by_key(|all| all.iter().flatten().count());
            for (all, mismatch) in by_column.iter_mut().zip(closest.unwrap_or_default()) {
                all.extend(mismatch.map(|mismatch| (case, mismatch)));
            }
        }
        for ((column, _), mismatches) in columns.iter().zip(&by_column) {
            self.report_written(row, &column.name, mismatches, tally);
        }
    }

    fn report_written(
        &self,
        row: &PlannedRow,
        column: &str,
        mismatches: &Mismatches<'_, '_>,
        tally: &mut Tally<'_>,
    ) {
        let Some((case, [place, ours, theirs])) = example(column, mismatches) else {
            return;
        };
        let difference = Difference {
            detail: format!(
                "For {}, a resume would write {ours} to {place}, and your service wrote {theirs}.",
                case.operation.label()
            ),
            fix: format!(
                "{}: change the value of {column}.",
                self.history.place(row.line)
            ),
            ..self.difference(&row.table, Some(column))
        };
        tally.differ(mismatches.iter().map(|(case, _)| case.nth), difference);
    }

    fn difference(&self, table: &str, column: Option<&str>) -> Difference {
        Difference {
            table: table.to_owned(),
            column: column.map(str::to_owned),
            step: Some(self.step),
            ..Difference::default()
        }
    }
}

impl Case<'_> {
    fn comparison(&self) -> Comparison {
        Comparison {
            finished_at: self.finished_at,
            has_generated_id: false,
            creation_times: [None; 2],
        }
    }

    fn mismatch(&self, column: &PlannedColumn, ours: &Value, theirs: &Value) -> Option<Mismatch> {
        if column.nature == Nature::NeedsCharge && self.charge.is_none() {
            return None;
        }
        let mut comparison = Comparison {
            has_generated_id: column.nature != Nature::Exact,
            ..self.comparison()
        };
        // A column such as `updated_at` may just never have been touched, but a response repeats a time on purpose.
        if decoded(theirs).is_object() {
            comparison.creation_times = self.creation_times;
        }
        comparison.mismatch(ours, theirs)
    }
}

fn creation_time(history: &History, operation: &Operation, part: Part) -> Option<StoredTime> {
    if part == Part::Payment && history.inserts_payment() {
        return None;
    }
    let mut columns = history.tables.get(&part)?.columns.iter();
    let column = columns.find(|column| column.role.as_deref() == Some("created_at"))?;
    let value = operation.row(part)?.get(&column.name)?;
    StoredTime::read(value, operation.detail.record.created_at)
}

/// Whether a column of an outbox row changes when the row is sent.
fn tracks_delivery(column: &str) -> bool {
    const NAMES: &[&str] = &["status", "state", "attempts", "retries", "retry_count"];
    const PREFIXES: &[&str] = &[
        "published",
        "processed",
        "sent",
        "delivered",
        "dispatched",
        "locked",
    ];
    let name = column.to_lowercase();
    NAMES.contains(&name.as_str()) || PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}

/// Returns the first case, and descriptions of its place, our value and the service's.
fn example<'s, 'h>(
    column: &str,
    mismatches: &Mismatches<'s, 'h>,
) -> Option<(&'s Case<'h>, [String; 3])> {
    let (case, first) = mismatches.first()?;
    let shown = |side: fn(&Mismatch) -> &Value| {
        let same = mismatches
            .iter()
            .filter(|(_, other)| side(other) == side(first));
        let origin = if same.count() >= 2 || is_status(column) {
            Origin::Shared
        } else {
            Origin::Own
        };
        describe(
            side(first),
            origin,
            case.finished_at,
            case.operation.utc_offset,
        )
    };
    let keys = first.path.iter().map(String::as_str);
    let place: Vec<&str> = std::iter::once(column).chain(keys).collect();
    Some((
        case,
        [
            place.join("."),
            shown(|one| &one.ours),
            shown(|one| &one.theirs),
        ],
    ))
}
