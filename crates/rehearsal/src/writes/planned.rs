//! The values that the store has computed for a step of `[finish]`.

use serde_json::Value;

use crate::history::{OperationRowKind, Row};

/// The values that one recovery step of the `[finish]` configuration would write for the rehearsed operations, in their
/// order.
#[derive(Debug, Clone, Default)]
pub struct PlannedRecoveryWrites {
    /// The line number of the recovery step's section in the configuration.
    pub line: usize,
    pub rows: Vec<PlannedRow>,
    /// The mapped tables, such as the outbox, into which this recovery step inserts nothing. Each has one flag per
    /// operation that says whether the service wrote a row about that operation's outcome.
    pub omitted: Vec<(String, Vec<bool>)>,
}

#[derive(Debug, Clone)]
pub struct PlannedRow {
    pub target: PlannedWriteTarget,
    pub table: String,
    pub line: usize,
    pub columns: Vec<PlannedColumn>,
}

#[derive(Debug, Clone)]
pub enum PlannedWriteTarget {
    Update(OperationRowKind),
    InsertPayment,
    /// The resume inserts a new row. The value holds the rows that the service wrote for each operation, or the reason
    /// why they were not read.
    Insert(Result<Vec<Vec<Row>>, String>),
}

#[derive(Debug, Clone)]
pub struct PlannedColumn {
    pub name: String,
    pub nature: PlannedValueKind,
    /// The value for each rehearsed operation, or the database server's reason for computing none.
    pub values: Result<Vec<Value>, String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PlannedValueKind {
    Exact,
    HasGeneratedId,
    /// The value depends on the charge's id or on the provider's reason.
    NeedsCharge,
    /// The value describes the resume itself, such as its operator or an incremented attempt count.
    AboutResume,
}
