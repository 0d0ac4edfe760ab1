//! What a team's mapping means for one operation: who finishes it, what a hold does, and how its order is paid.
//!
//! The defaults describe a service with a record, an attempt counter and a payment row that is
//! written first.

mod application;
mod corrections;
mod template;
mod unattended;
mod uncharged;

use serde::{Deserialize, Deserializer, Serialize};

use crate::payment::PaymentStatus;
use crate::time::{Instant, Seconds};

pub use application::{FinishCommandTemplate, FinishViaApplicationConfig, SecondDelivery};
pub use corrections::{CorrectionTerms, Corrections};
pub use template::{Placeholder, Template, TemplatePart, UnknownPlaceholder};
pub use unattended::UnattendedSteps;
pub use uncharged::{SendFence, UnchargedTerms};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MappingTerms {
    /// The party that marks the payment as paid, with a charge that was found at the provider.
    pub adopt: ResumeExecutor,
    /// The party that marks the payment as failed, as reversed or as not charged.
    pub fail: ResumeExecutor,
    #[serde(default, skip_serializing_if = "UnattendedSteps::is_empty")]
    pub unattended: UnattendedSteps,
    pub direct_writes: ServiceRowWriteSupport,
    pub hold: OperatorHoldKind,
    pub orders: OrderPaymentModel,
    pub payment_row: PaymentRowInsertTiming,
    pub booked_in: BookedIn,
    #[serde(default)]
    pub records: IdempotencyRecords,
    pub paid_state: PaidState,
    /// The time after a lease has expired during which its worker may still overwrite a resumed payment. It is `None`
    /// if the worker's final write is guarded against that.
    pub worker_life: Option<Seconds>,
    /// By how much a row may be younger than its `created_at` says. That is a day if the column is a date.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub creation_margin: Option<Seconds>,
    /// Whether a payment's last change is known only by its date, and so counts as made at that day's end.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub changes_by_day: bool,
    pub staging_charges: NonProductionChargeModes,
    pub corrections: Corrections,
    pub uncharged: UnchargedTerms,
    /// How the team's application completes a payment with its own code, if the table mapping declares that.
    pub application: Option<Box<FinishViaApplicationConfig>>,
    /// The version of the table mapping that plans for this payment are bound to. It is `None` if schema `unstuck` is
    /// not installed.
    pub version: Option<TableMappingVersion>,
    /// Whether the team's SQL or command can record a charge that has no row.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub records_rowless_charges: bool,
}

/// The hashes that identify one version of a table mapping, including its `[finish]` section.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableMappingVersion {
    /// The hash of the installed SQL functions, which the database compares with the hash that it has stored.
    pub installed: String,
    /// The hash of the table mapping's column roles and of the `[finish]` settings by which the team's application
    /// marks a payment as paid.
    pub settings: String,
}

/// Whether a `[finish]` section could be configured to let unstuck's database function write directly to the payment
/// service's rows.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ServiceRowWriteSupport {
    /// Adding a `[schemas.NAME.finish]` section would turn direct writes on. `schema` is that NAME.
    Possible { schema: String },
    /// The installed function cannot write the service's rows. Either the table mapping reads a view, a SELECT or a
    /// foreign table, or the server is Citus, or the application completes payments with its own code.
    #[default]
    Impossible,
}

/// How one outcome, paid or failed, is written for this operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ResumeExecutor {
    /// The resume decision is stored in the database, and the team's payment service carries it out later.
    Service,
    /// The decision is stored, and the team's command is run once.
    Command(FinishCommandTemplate),
    /// The installed database function writes the service's rows immediately, and runs the team's SQL if there is any.
    Function(RowWritesOnResume),
}

impl ResumeExecutor {
    pub fn row_writes(&self) -> Option<RowWritesOnResume> {
        match self {
            Self::Function(writes) => Some(*writes),
            Self::Service | Self::Command(_) => None,
        }
    }

    pub fn command(&self) -> Option<&FinishCommandTemplate> {
        match self {
            Self::Command(command) => Some(command),
            Self::Service | Self::Function(_) => None,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RowWritesOnResume {
    /// Whether the resume increases the attempt counter.
    pub raises_attempt: bool,
    pub payment: PaymentRowWriteOnResume,
    pub record: IdempotencyRecordWriteOnResume,
    #[serde(default)]
    pub order: ColumnWriteOnResume,
    /// Whether the resume step renews the `expires_at` column of the idempotency record.
    #[serde(default)]
    pub expiry: ColumnWriteOnResume,
    /// Whether the resume stores the charge's id in one of the payment operation's rows.
    #[serde(default)]
    pub charge: ColumnWriteOnResume,
}

/// Whether a resume writes a given column or row, according to its step in the `[finish]` configuration.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ColumnWriteOnResume {
    #[default]
    None,
    Written,
    /// The `[finish]` step does not set the value itself, but the team's SQL or a trigger may.
    LeftToTriggers,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PaymentRowWriteOnResume {
    /// The idempotency record has no payment row, and the resume does not insert one.
    None,
    /// This recovery step never writes a payment row.
    Never,
    /// The payment row already has a final status and is left unchanged. The resume completes only its idempotency
    /// record.
    Kept,
    Update,
    Insert,
    /// A payment row is inserted that refers to its order, so the order id must be known.
    InsertWithOrder,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum IdempotencyRecordWriteOnResume {
    None,
    /// The idempotency record is marked as done, and stores this HTTP response code if the table mapping sets one.
    Done {
        code: Option<i32>,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OperatorHoldKind {
    /// An operator's hold is written into the service's own lease, so it also blocks the service's workers.
    Lease,
    /// An operator's hold blocks only other operators and recovery workers, not the service's ordinary workers.
    Advisory {
        /// The end of the lease in the service's own rows, regardless of any operator's hold that is shown.
        worker_lease: Option<Instant>,
    },
}

/// The setting `PaymentsAllowedPerOrder`, combined with whether the table mapping has an order id at all.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OrderPaymentModel {
    /// The table mapping has no order id. The balance treats this like `PaidOnce`.
    NotMapped,
    #[default]
    PaidOnce,
    /// An order may have several paid payments, as with renewals, deposits and split tender.
    PaidSeveralTimes,
}

/// Says whether only test charges, or also live ones, may be used to resume a payment outside production. Refusing live
/// charges reveals a production database that was installed as another kind of environment, which needs fewer
/// approvals.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum NonProductionChargeModes {
    #[default]
    Test,
    /// Both test and live charges are accepted, because the database is a copy of production and its payments have live
    /// charges.
    TestOrLive,
}

impl NonProductionChargeModes {
    pub fn allows_only_test_charges(&self) -> bool {
        *self == Self::Test
    }
}

/// The point at which the service writes its payment row.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PaymentRowInsertTiming {
    /// The service writes the payment row before it calls the provider. An idempotency record without a payment row
    /// therefore cannot be finished.
    #[default]
    First,
    /// The service writes the payment row at the end or keeps none, so a record without a payment row is normal.
    LastOrNever,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum IdempotencyRecords {
    #[default]
    Mapped,
    NotMapped,
}

/// The row that says whether an operation was paid.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum BookedIn {
    /// The shop has no payment rows, so only the record's stored response tells.
    #[default]
    Record,
    /// The payment row is found by the link to its record, or among those of the record's order.
    PaymentRow,
    /// The shop has payment rows, but nothing leads from the record to its own. Its stored response stands in for it.
    UnlinkedRow,
}

/// Whether the mapping can tell a paid payment from an open one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PaidState {
    #[default]
    Known,
    /// The payments have no `succeeded`, so every healthy one looks charged but not recorded.
    Unmapped,
}

impl PaidState {
    pub fn is_known(&self) -> bool {
        *self == Self::Known
    }
}

/// Whether an order may be paid more than once, as `order_paid` in the table mapping declares.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PaymentsAllowedPerOrder {
    /// A second payment is a double charge.
    Once,
    /// An order may be paid several times, as with renewals or split tender.
    Several,
}

impl Default for MappingTerms {
    fn default() -> Self {
        let with_code = |code| {
            let record = IdempotencyRecordWriteOnResume::Done { code: Some(code) };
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
            unattended: UnattendedSteps::default(),
            direct_writes: ServiceRowWriteSupport::default(),
            hold: OperatorHoldKind::Lease,
            orders: OrderPaymentModel::default(),
            payment_row: PaymentRowInsertTiming::default(),
            booked_in: BookedIn::default(),
            records: IdempotencyRecords::default(),
            paid_state: PaidState::default(),
            worker_life: None,
            creation_margin: None,
            changes_by_day: false,
            staging_charges: NonProductionChargeModes::Test,
            corrections: Corrections::Off,
            uncharged: UnchargedTerms::default(),
            application: None,
            version: None,
            records_rowless_charges: false,
        }
    }
}

impl MappingTerms {
    /// Reads the terms of a recording.
    pub(crate) fn from_recording<'de, D: Deserializer<'de>>(stored: D) -> Result<Self, D::Error> {
        let mut terms = Self::deserialize(stored)?;
        let application = terms.application.as_mut();
        if let Some(command) = application.and_then(|own| own.stored_command.take()) {
            terms.adopt = ResumeExecutor::Command(command);
        }
        Ok(terms)
    }

    /// Returns how a payment gets this final status.
    pub fn executor(&self, status: &PaymentStatus) -> &ResumeExecutor {
        if *status == PaymentStatus::Succeeded {
            return &self.adopt;
        }
        &self.fail
    }

    /// Whether `[finish]` refers to a webhook event, which the provider then has to be asked for.
    pub fn needs_webhook_event(&self) -> bool {
        let Some(application) = &self.application else {
            return self.adopt == ResumeExecutor::Service;
        };
        application.resend.is_some()
            || application.event.is_some()
            || application
                .placeholders()
                .any(|used| *used == Placeholder::Event)
            || (self.adopt.command()).is_some_and(|command| command.uses(&Placeholder::Event))
    }

    /// Whether each payment of an order is a purchase of its own, so that a second one is no double charge.
    pub fn pays_order_several_times(&self) -> bool {
        self.orders == OrderPaymentModel::PaidSeveralTimes
    }

    /// Returns the endpoint of `[finish] resend`.
    pub fn resend_endpoint(&self) -> Option<&str> {
        self.application.as_ref()?.resend.as_deref()
    }

    /// Returns what an event does that arrives after its payment was finished.
    pub fn second_delivery(&self) -> SecondDelivery {
        if let Some(application) = &self.application {
            return application.second_delivery;
        }
        // Row writes need either `worker_life` or `late_worker = "guarded"`, so here the late write is guarded.
        if self.adopt.row_writes().is_some() && self.worker_life.is_none() {
            return SecondDelivery::ChangesNothing;
        }
        SecondDelivery::MayRepeatWork
    }

    /// Returns true if the service stores a decline only in its idempotency record, and keeps no payment row for it.
    pub(crate) fn fails_without_payment_row(&self) -> bool {
        matches!(
            self.fail,
            ResumeExecutor::Function(RowWritesOnResume {
                payment: PaymentRowWriteOnResume::Never,
                record: IdempotencyRecordWriteOnResume::Done { .. },
                ..
            })
        )
    }
}
