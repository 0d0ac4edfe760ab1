//! The values that the store has computed for a step of `[finish]`.

use serde_json::Value;

use crate::history::PaymentOperationRowKind;

/// The values that one recovery step of the `[finish]` configuration would write for each rehearsed payment operation,
/// in the order of those operations.
#[derive(Debug, Clone, Default)]
pub struct PlannedRecoveryWrites {
    /// The line number of the recovery step's section in the configuration.
    pub line: usize,
    pub rows: Vec<PlannedRow>,
    /// The inserts that `"@from"` limits to other states than the usual one of a stuck payment.
    pub from_other_states: Vec<PlannedRow>,
    /// The state that the mapping gives each payment after the step, such as `succeeded`. It is `None` if the database
    /// could not compute them.
    pub payment_states: Option<Vec<String>>,
    /// The tables that the step also updates, and whose values cannot be rehearsed, such as the attempts.
    pub also_updated: Vec<String>,
    pub written_by: WrittenBy,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum WrittenBy {
    #[default]
    Rows,
    /// SQL whose statements name every table that they write.
    PlainSql,
    /// A command, or SQL that calls a function.
    OpaqueCode,
}

#[derive(Debug, Clone)]
pub struct PlannedRow {
    pub target: PlannedWriteTarget,
    pub table: String,
    pub line: usize,
    pub columns: Vec<ColumnValuesToWrite>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PlannedWriteTarget {
    Update(PaymentOperationRowKind),
    InsertPayment,
    Insert,
}

#[derive(Debug, Clone)]
pub struct ColumnValuesToWrite {
    pub name: String,
    pub nature: PlannedValueKind,
    /// The value that a resume would write to the column for each rehearsed payment operation, or the database error if
    /// the values could not be computed.
    pub values: Result<Vec<Value>, String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PlannedValueKind {
    Exact,
    HasGeneratedId,
    /// The column's value depends on what only the provider knows, such as the failure reason or the card.
    NeedsCharge,
    /// The value describes the resume itself, such as its operator or an incremented attempt count.
    AboutResume,
}
