//! A sample of a service's finished and unfinished rows.

use std::collections::BTreeMap;

use payments::payment::PaymentStatus;
use payments::record::RecordDetail;
use payments::time::Instant;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::crash::{Crash, Survival};

/// The values of a row by column name.
pub type Row = Map<String, Value>;

/// One of the rows of an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Part {
    Record,
    Payment,
    Order,
}

/// How the service ended an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    Paid,
    Declined,
    /// It was paid first. Its rows have changed since, so only its look-up is rehearsed.
    Refunded,
}

/// The step of `[finish]` that leads to an outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Step {
    Adopt,
    Fail,
}

#[derive(Debug, Clone)]
pub struct Operation {
    pub outcome: Outcome,
    pub detail: RecordDetail,
    /// The rows that exist and can be read whole.
    pub rows: BTreeMap<Part, Row>,
    /// The seconds by which its timestamps without a zone are ahead of UTC.
    pub utc_offset: i64,
}

/// A row that the service has not finished.
#[derive(Debug, Clone)]
pub struct UnfinishedRow {
    pub values: Row,
    pub created_at: Instant,
}

/// A mapped relation. One that is a SELECT has no columns here.
#[derive(Debug, Clone, Default)]
pub struct MappedTable {
    pub name: String,
    /// The lines of its section in the configuration, by role. `from` is always there.
    pub lines: BTreeMap<String, usize>,
    pub columns: Vec<TableColumn>,
    pub has_triggers: bool,
    /// The column in which a payment without a record carries its idempotency key.
    pub own_key: Option<String>,
    /// The statuses that the mapping lists as those of paid orders.
    pub paid_statuses: Vec<String>,
    pub unfinished: Vec<UnfinishedRow>,
}

#[derive(Debug, Clone, Default, Deserialize)]
pub struct TableColumn {
    pub name: String,
    /// The role that is this column alone.
    #[serde(skip)]
    pub role: Option<String>,
    /// The SQL of its default.
    pub default: Option<String>,
    pub is_nullable: bool,
}

#[derive(Debug, Clone, Default)]
pub struct History {
    /// The configuration file, as messages name it.
    pub file: String,
    pub operations: Vec<Operation>,
    pub tables: BTreeMap<Part, MappedTable>,
    pub crash: Crash,
    /// The problem and its fix, if no paid payment finds its record.
    pub broken_link: Option<(String, String)>,
    /// A sentence for each part of the history that could not be read.
    pub gaps: Vec<String>,
}

impl Part {
    pub const ALL: [Self; 3] = [Self::Record, Self::Payment, Self::Order];

    /// The name of its relation in the configuration.
    pub fn relation(self) -> &'static str {
        match self {
            Self::Record => "idempotency_keys",
            Self::Payment => "payments",
            Self::Order => "orders",
        }
    }
}

impl Outcome {
    pub fn step(self) -> Step {
        match self {
            Self::Paid | Self::Refunded => Step::Adopt,
            Self::Declined => Step::Fail,
        }
    }
}

impl Step {
    pub const ALL: [Self; 2] = [Self::Adopt, Self::Fail];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Adopt => "adopt",
            Self::Fail => "fail",
        }
    }

    /// The outcome of the operations whose rows show what this step has to write.
    pub fn outcome(self) -> Outcome {
        match self {
            Self::Adopt => Outcome::Paid,
            Self::Fail => Outcome::Declined,
        }
    }
}

impl Operation {
    /// Returns a row that shows what the service writes with this outcome. An order shows that only
    /// if no other payment has paid it or still may.
    pub fn row(&self, part: Part) -> Option<&Row> {
        let mut others = self.detail.siblings.iter();
        let is_own = part != Part::Order || others.all(|one| one.status == PaymentStatus::Failed);
        self.rows.get(&part).filter(|_| is_own)
    }

    /// The name under which `unstuck show` finds it.
    pub fn label(&self) -> String {
        let record = &self.detail.record;
        record.payment.as_ref().map_or_else(
            || format!("record {}", record.id),
            |payment| format!("payment {payment}"),
        )
    }
}

impl MappedTable {
    pub fn role_of(&self, column: &str) -> Option<&str> {
        let column = self.columns.iter().find(|own| own.name == column)?;
        column.role.as_deref()
    }
}

impl History {
    pub fn with_outcome(&self, outcome: Outcome) -> impl Iterator<Item = &Operation> {
        let all = self.operations.iter();
        all.filter(move |operation| operation.outcome == outcome)
    }

    /// Whether the service writes its payment row only when it finishes.
    pub fn inserts_payment(&self) -> bool {
        self.crash.payment_row == Survival::Lost
    }

    /// The payments, or the records where there are none.
    pub fn main_table(&self) -> Option<&MappedTable> {
        let payments = self.tables.get(&Part::Payment);
        payments.or(self.tables.get(&Part::Record))
    }

    /// The place of a role in the configuration, or that of the main table if it is not mapped.
    pub fn place_of(&self, role: &str) -> String {
        let own = self.tables.values().find_map(|table| table.lines.get(role));
        let line = own.or_else(|| self.main_table()?.lines.get("from"));
        self.place(line.copied().unwrap_or(1))
    }

    pub fn place(&self, line: usize) -> String {
        format!("{}:{line}", self.file)
    }
}
