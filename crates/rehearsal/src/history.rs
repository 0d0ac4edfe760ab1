//! A sample of a service's finished and unfinished rows.

use std::collections::BTreeMap;

use payments::payment::PaymentStatus;
use payments::record::RecordDetail;
use payments::time::Instant;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::crash::{CrashModel, KeptOrLostInCrash};
use crate::paid_orders::OrderSincePayment;
use crate::value::StoredTime;

/// The values of a row by column name.
pub type SampledRow = Map<String, Value>;

/// Selects one of the database rows of a payment operation: its idempotency record, its payment or its order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PaymentOperationRowKind {
    Record,
    Payment,
    Order,
}

/// The outcome with which the payment service completed a payment operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SampledOperationOutcome {
    Paid,
    Declined,
    /// The payment was paid and later refunded. Its rows have changed since it was paid, so the rehearsal tests only
    /// its provider lookup.
    Refunded,
}

/// The recovery step of the `[finish]` section that is rehearsed, which marks a payment either as paid or as failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum RehearsedRecoveryStep {
    Adopt,
    Fail,
}

#[derive(Debug, Clone)]
pub struct SampledPaymentOperation {
    pub outcome: SampledOperationOutcome,
    pub detail: RecordDetail,
    /// The idempotency record, payment row and order row of this payment, as far as they exist and can be read in full.
    pub rows: BTreeMap<PaymentOperationRowKind, SampledRow>,
    /// The UTC offset, in seconds ahead of UTC, of this payment operation's timestamps that are stored without a time
    /// zone.
    pub utc_offset: i64,
    /// The transaction that last wrote each row, where the server tells it.
    pub xmins: BTreeMap<PaymentOperationRowKind, String>,
    pub order_since: OrderSincePayment,
    /// What an expression for `provider_ref` gave before the payment was finished, such as the id of its checkout.
    pub ref_before_finish: Option<String>,
}

/// A payment or an idempotency record that the service has not finished.
#[derive(Debug, Clone, Deserialize)]
pub struct UnfinishedOperation {
    pub payment_id: Option<String>,
    pub order_id: Option<String>,
    pub key: Option<String>,
    pub created_at: Instant,
}

/// A database row of a payment that the service has not completed.
#[derive(Debug, Clone)]
pub struct UnfinishedRow {
    pub values: SampledRow,
    /// The transaction that last wrote the row, where the server tells it.
    pub xmin: Option<String>,
    pub created_at: Instant,
}

/// A table of the table mapping, with its columns and its sampled unfinished rows. No columns are listed if the mapping
/// gives a SELECT instead of a table.
#[derive(Debug, Clone, Default)]
pub struct MappedTable {
    pub name: String,
    /// The line numbers of this table's section in the configuration, by column role. The entry for `from` is always
    /// present.
    pub lines: BTreeMap<String, usize>,
    pub columns: Vec<TableColumn>,
    pub has_triggers: bool,
    /// The column in which a payment without an idempotency record carries its idempotency key.
    pub own_key: Option<String>,
    /// The order statuses that count as paid, according to the table mapping.
    pub paid_statuses: Vec<String>,
    pub unfinished: Vec<UnfinishedRow>,
}

#[derive(Debug, Clone, Default, Deserialize)]
pub struct TableColumn {
    pub name: String,
    /// The role in the table mapping, such as `updated_at`, that is mapped to exactly this column, if any.
    #[serde(skip)]
    pub role: Option<String>,
    /// Whether the mapping tells a final state by this column alone, as in `succeeded = { where = "success" }`.
    #[serde(skip)]
    pub is_state_flag: bool,
    /// The SQL expression of the column's default value.
    pub default: Option<String>,
    pub is_nullable: bool,
}

#[derive(Debug, Clone, Default)]
pub struct PaymentHistorySample {
    /// The configuration file, as messages name it.
    pub file: String,
    pub operations: Vec<SampledPaymentOperation>,
    pub unfinished: Vec<UnfinishedOperation>,
    pub tables: BTreeMap<PaymentOperationRowKind, MappedTable>,
    pub crash: CrashModel,
    /// The problem and its fix, if a payment cannot be joined to its idempotency record, or could not be after a crash.
    pub broken_link: Option<(String, String)>,
    /// The problem and its fix, if unfinished idempotency records have expired.
    pub expired_records: Option<String>,
    /// Whether the service makes the order only when it finishes the payment.
    pub makes_order_last: bool,
    /// A sentence for each part of the sampled payment history that could not be read.
    pub gaps: Vec<String>,
    /// The first of the `gaps` that a timeout has caused. The rows may prove more than this sample does.
    pub timeout: Option<String>,
    /// The tables of the mapping whose rows could not be read, so that no write can be compared.
    pub unread: Vec<String>,
    /// The tables that look like stores of idempotency keys, and are neither mapped nor ignored.
    pub unmapped_key_stores: Vec<String>,
}

impl PaymentOperationRowKind {
    pub const ALL: [Self; 3] = [Self::Record, Self::Payment, Self::Order];

    /// Returns the name that the configuration uses for the relation with this kind of row.
    pub fn mapped_table_config_name(self) -> &'static str {
        match self {
            Self::Record => "idempotency_keys",
            Self::Payment => "payments",
            Self::Order => "orders",
        }
    }
}

impl SampledOperationOutcome {
    pub fn expected_recovery_step(self) -> RehearsedRecoveryStep {
        match self {
            Self::Paid | Self::Refunded => RehearsedRecoveryStep::Adopt,
            Self::Declined => RehearsedRecoveryStep::Fail,
        }
    }
}

impl RehearsedRecoveryStep {
    pub const ALL: [Self; 2] = [Self::Adopt, Self::Fail];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Adopt => "adopt",
            Self::Fail => "fail",
        }
    }

    /// The state that the step gives a payment, as the mapping names it.
    pub fn resulting_state(self) -> &'static str {
        match self {
            Self::Adopt => "succeeded",
            Self::Fail => "failed",
        }
    }

    /// Returns the outcome, paid or declined, of the past payments whose rows show what this recovery step has to
    /// write.
    pub fn resulting_payment_outcome(self) -> SampledOperationOutcome {
        match self {
            Self::Adopt => SampledOperationOutcome::Paid,
            Self::Fail => SampledOperationOutcome::Declined,
        }
    }
}

impl SampledPaymentOperation {
    /// Returns the sampled row of the given kind, as an example of what the service writes for this payment's outcome.
    /// The order row is returned only if it has not moved on, and no other payment has paid it or still may.
    pub fn row_as_written_for_outcome(&self, part: PaymentOperationRowKind) -> Option<&SampledRow> {
        let mut others = self.detail.siblings.iter();
        let is_own = part != PaymentOperationRowKind::Order
            || (self.order_since != OrderSincePayment::SetAside
                && others.all(|one| one.status == PaymentStatus::Failed));
        self.rows.get(&part).filter(|_| is_own)
    }

    /// Returns one column of [`Self::row_as_written_for_outcome`].
    pub fn written(&self, part: PaymentOperationRowKind, column: &str) -> Option<&Value> {
        self.row_as_written_for_outcome(part)?.get(column)
    }

    pub(crate) fn time(&self, part: PaymentOperationRowKind, column: &str) -> Option<Instant> {
        let time =
            StoredTime::in_row(self.rows.get(&part)?, column, self.detail.record.created_at)?;
        Some(time.utc_instant(self.utc_offset))
    }

    /// Returns a label such as `payment 42`, with the id by which `unstuck show` finds this payment operation.
    pub fn label(&self) -> String {
        let record = &self.detail.record;
        record.payment.as_ref().map_or_else(
            || format!("record {}", record.id),
            |payment| format!("payment {payment}"),
        )
    }
}

impl MappedTable {
    pub(crate) fn role_of_column(&self, column: &str) -> Option<&str> {
        let column = self.columns.iter().find(|own| own.name == column)?;
        column.role.as_deref()
    }
}

impl PaymentHistorySample {
    pub(crate) fn column(&self, part: PaymentOperationRowKind, role: &str) -> Option<&str> {
        let mut columns = self.tables.get(&part)?.columns.iter();
        Some(
            &columns
                .find(|column| column.role.as_deref() == Some(role))?
                .name,
        )
    }

    /// Whether this kind of row comes into being only with the finish.
    pub(crate) fn is_inserted(&self, part: PaymentOperationRowKind) -> bool {
        part == PaymentOperationRowKind::Payment && self.inserts_payment_row_on_completion()
    }

    pub fn operations_with_outcome(
        &self,
        outcome: SampledOperationOutcome,
    ) -> impl Iterator<Item = &SampledPaymentOperation> {
        let all = self.operations.iter();
        all.filter(move |operation| operation.outcome == outcome)
    }

    /// Returns the transaction that last wrote a row, unless it wrote that row of another operation too. In a restored
    /// copy one transaction wrote them all.
    pub(crate) fn own_xmin<'o>(
        &self,
        operation: &'o SampledPaymentOperation,
        part: PaymentOperationRowKind,
    ) -> Option<&'o str> {
        let xmin = operation.xmins.get(&part)?;
        let all = self.operations.iter();
        let sharers = all.filter(|other| other.xmins.get(&part) == Some(xmin));
        (sharers.count() == 1 && self.operations.len() > 1).then_some(xmin)
    }

    /// Whether the service inserts its payment row only when it completes the payment.
    pub fn inserts_payment_row_on_completion(&self) -> bool {
        self.crash.payment_row == KeptOrLostInCrash::Lost
    }

    /// Returns the table of payments, or the table of idempotency records if no payments are mapped.
    pub fn payments_or_idempotency_table(&self) -> Option<&MappedTable> {
        let payments = self.tables.get(&PaymentOperationRowKind::Payment);
        payments.or(self.tables.get(&PaymentOperationRowKind::Record))
    }

    /// Returns the file and line at which the configuration maps a column role, or those of the main table if the role
    /// is not mapped.
    pub fn config_location_of_column_role(&self, role: &str) -> String {
        let own = self.tables.values().find_map(|table| table.lines.get(role));
        let line = own.or_else(|| self.payments_or_idempotency_table()?.lines.get("from"));
        self.config_location(line.copied().unwrap_or(1))
    }

    pub(crate) fn config_location(&self, line: usize) -> String {
        format!("{}:{line}", self.file)
    }
}
