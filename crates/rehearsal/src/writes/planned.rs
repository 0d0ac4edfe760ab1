//! The values that the store has computed for a step of `[finish]`.

use serde_json::Value;

use crate::history::{Part, Row};

/// What one step of `[finish]` computes for the rehearsed operations, in their order.
#[derive(Debug, Clone, Default)]
pub struct PlannedStep {
    /// The line of its section.
    pub line: usize,
    pub rows: Vec<PlannedRow>,
    /// The mapped tables, such as the outbox, into which it inserts nothing, each with whether the
    /// service wrote a row about each operation's outcome.
    pub omitted: Vec<(String, Vec<bool>)>,
}

#[derive(Debug, Clone)]
pub struct PlannedRow {
    pub target: Target,
    pub table: String,
    pub line: usize,
    pub columns: Vec<PlannedColumn>,
}

#[derive(Debug, Clone)]
pub enum Target {
    Update(Part),
    InsertPayment,
    /// A new row, with the service's rows about each operation, or the reason why they were not read.
    Insert(Result<Vec<Vec<Row>>, String>),
}

#[derive(Debug, Clone)]
pub struct PlannedColumn {
    pub name: String,
    pub nature: Nature,
    /// The value for each operation, or the server's reason for computing none.
    pub values: Result<Vec<Value>, String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Nature {
    Exact,
    HasGeneratedId,
    /// It depends on the charge's id or on the provider's reason.
    NeedsCharge,
    /// It describes the resume itself, as its operator or a raised attempt does.
    AboutResume,
}
