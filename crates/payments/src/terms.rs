//! The effects of a team's mapping on one operation: who finishes it, what a hold does, and how its
//! order is paid.
//!
//! The defaults describe a service with a record, an attempt counter and a payment row that is
//! written first.

mod order_effect;
mod rows;

use serde::{Deserialize, Serialize};

use super::application::{FinishTemplateRowValues, FinishViaApplicationConfig};
use super::ids::{OrderId, ProviderKey, RecordId};
use super::time::{Instant, Seconds};

pub use order_effect::ResumeEffectOnOrder;
pub use rows::{
    DatabaseApprovalLimit, OrderRowState, OrderStatusCategory, PaymentWithSameKey,
    RowDataForResumeChecks,
};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PaymentMappingDetails {
    pub adopt: ResumeExecutor,
    /// The party that marks it as failed, as reversed or as not charged.
    pub fail: ResumeExecutor,
    #[serde(default)]
    pub direct_writes: DirectWriteSupport,
    pub hold: OperatorHoldKind,
    pub orders: OrderPaymentModel,
    pub payment_row: PaymentRowInsertTiming,
    /// The time after its lease in which a worker may still overwrite a resume. `None` if its last
    /// write is guarded.
    pub worker_life: Option<Seconds>,
    #[serde(
        default,
        skip_serializing_if = "ChargeModesAllowedInStaging::is_test_only"
    )]
    pub staging_charges: ChargeModesAllowedInStaging,
    /// Other operations whose provider key was seen on a charge that seemed to be this one's.
    pub key_owners: Vec<ProviderKeyOwner>,
    /// The application's own step, where the mapping declares one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub application: Option<Box<FinishViaApplicationConfig>>,
    #[serde(default, skip_serializing_if = "FinishTemplateRowValues::is_empty")]
    pub step_facts: FinishTemplateRowValues,
    #[serde(default, skip_serializing_if = "RowDataForResumeChecks::is_empty")]
    pub rows: RowDataForResumeChecks,
    /// The mapping that plans are bound to. `None` if schema `unstuck` is not installed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mapping: Option<TableMappingVersion>,
}

/// Identifies a mapping with its `[finish]`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableMappingVersion {
    /// The hash of the installed functions, which the database compares with its own.
    pub installed: String,
    /// The hash of the roles and of the application's step.
    pub settings: String,
}

/// Whether the configuration could let the installed function write the service's rows.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DirectWriteSupport {
    /// `[schemas.NAME.finish]` turns them on; `schema` is that name.
    Possible { schema: String },
    /// The mapping reads a view, a SELECT or a foreign table, the server is Citus, or the application has a step of its own.
    #[default]
    Impossible,
}

impl DirectWriteSupport {
    /// Returns the sentence that tells an operator how to let unstuck write the service's rows directly, if that is
    /// possible.
    pub fn how_to_enable(&self) -> Option<String> {
        match self {
            Self::Possible { schema } => Some(format!(
                "To let unstuck write the rows itself, set `adopt` and `fail` under \
                 [schemas.{schema}.finish] and run unstuck install --apply."
            )),
            Self::Impossible => None,
        }
    }
}

/// The party that carries out a decision.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ResumeExecutor {
    /// The decision is stored and waits for the team's service.
    Service,
    /// The installed function writes the rows at once.
    Function(RowWritesOnResume),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RowWritesOnResume {
    pub raises_attempt: bool,
    pub payment: PaymentRowWriteOnResume,
    pub record: IdempotencyRecordWrite,
    #[serde(default)]
    pub order: ColumnWriteOnResume,
    /// Whether the step renews the record's `expires_at`.
    #[serde(default)]
    pub expiry: ColumnWriteOnResume,
    /// Whether the step stores the charge's id in one of the operation's rows.
    #[serde(default)]
    pub charge: ColumnWriteOnResume,
}

/// Whether a step of `[finish]` sets something.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ColumnWriteOnResume {
    #[default]
    None,
    Written,
    /// The step does not, but a table that it writes has triggers, which may.
    LeftToTriggers,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PaymentRowWriteOnResume {
    /// The operation has no payment row, and none is inserted.
    None,
    /// The step writes no payment row for any operation.
    Never,
    /// The payment is already final, so only its record is finished.
    Kept,
    Update,
    Insert,
    /// The new row names its order, so the order must be known.
    InsertWithOrder,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum IdempotencyRecordWrite {
    None,
    /// The record becomes done, with this response code where the mapping sets one.
    Done {
        code: Option<i32>,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OperatorHoldKind {
    /// A hold is written into the service's lease and keeps its workers away.
    Lease,
    /// A hold keeps only operators and recoverers away.
    Advisory {
        /// The lease in the service's own rows, whatever hold is shown.
        worker_lease: Option<Instant>,
    },
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OrderPaymentModel {
    NotMapped,
    #[default]
    PaidOnce,
    /// Renewals, deposits and split tender: another paid payment of the order is normal.
    PaidSeveralTimes,
}

/// The charges that can finish a payment outside production. Refusing live ones exposes a production
/// database that was installed as another kind, and so needs fewer approvals.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ChargeModesAllowedInStaging {
    #[default]
    Test,
    /// The database is a copy of production, so its payments have live charges.
    TestOrLive,
}

impl ChargeModesAllowedInStaging {
    pub fn is_test_only(&self) -> bool {
        *self == Self::Test
    }
}

/// The point at which the service writes its payment row.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PaymentRowInsertTiming {
    /// Before it calls the provider. A record without one cannot be finished.
    #[default]
    First,
    LastOrNever,
}

/// The operation that a provider key belongs to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderKeyOwner {
    pub provider_key: ProviderKey,
    pub id: RecordId,
    pub order: Option<OrderId>,
}

impl Default for PaymentMappingDetails {
    fn default() -> Self {
        let with_code = |code| {
            let record = IdempotencyRecordWrite::Done { code: Some(code) };
            ResumeExecutor::Function(RowWritesOnResume {
                raises_attempt: true,
                payment: PaymentRowWriteOnResume::Update,
                record,
                order: ColumnWriteOnResume::None,
                expiry: ColumnWriteOnResume::None,
                charge: ColumnWriteOnResume::Written,
            })
        };
        Self {
            adopt: with_code(201),
            fail: with_code(402),
            direct_writes: DirectWriteSupport::default(),
            hold: OperatorHoldKind::Lease,
            orders: OrderPaymentModel::default(),
            payment_row: PaymentRowInsertTiming::default(),
            worker_life: None,
            staging_charges: ChargeModesAllowedInStaging::Test,
            key_owners: Vec::new(),
            application: None,
            step_facts: FinishTemplateRowValues::default(),
            rows: RowDataForResumeChecks::default(),
            mapping: None,
        }
    }
}

impl PaymentMappingDetails {
    /// Returns true if the service stores a decline only in its idempotency record, and keeps no payment row for it.
    pub fn fails_without_payment_row(&self) -> bool {
        matches!(
            self.fail,
            ResumeExecutor::Function(RowWritesOnResume {
                payment: PaymentRowWriteOnResume::Never,
                record: IdempotencyRecordWrite::Done { .. },
                ..
            })
        )
    }
}
