//! The values that the store has computed for a step of `[finish]`.

use serde_json::Value;

use crate::history::{PaymentOperationRowKind, SampledRow};

/// The values that one recovery step of the `[finish]` configuration would write for each rehearsed payment operation,
/// in the order of those operations.
#[derive(Debug, Clone, Default)]
pub struct PlannedRecoveryWrites {
    /// The line number of the recovery step's section in the configuration.
    pub line: usize,
    pub rows: Vec<PlannedRow>,
    /// The mapped tables, such as the outbox, into which this recovery step inserts no row. Each comes with one flag
    /// per rehearsed payment, which is true if the service itself inserted a row about that payment's outcome.
    pub omitted: Vec<(String, Vec<bool>)>,
}

#[derive(Debug, Clone)]
pub struct PlannedRow {
    pub target: PlannedWriteTarget,
    pub table: String,
    pub line: usize,
    pub columns: Vec<ColumnValuesToWrite>,
}

#[derive(Debug, Clone)]
pub enum PlannedWriteTarget {
    Update(PaymentOperationRowKind),
    InsertPayment,
    /// The resume inserts a new row. The variant holds, for comparison, the rows that the service itself wrote for each
    /// payment operation, or the reason why they were not read.
    Insert(Result<Vec<Vec<SampledRow>>, String>),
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
    /// The column's value depends on the charge's id or on the failure reason that the provider gives.
    NeedsCharge,
    /// The value describes the resume itself, such as its operator or an incremented attempt count.
    AboutResume,
}
