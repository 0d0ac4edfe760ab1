//! Converts result rows to domain values.
//!
//! Database contents are untrusted. The type, sign and range of every column are checked, and a bad
//! value gives an error that names the file and column, never a panic. An unknown status is kept as
//! `Unrecognised`, so that it is shown and not guessed at.

mod column;
mod detail;
mod lists;
mod reader;
mod text;

use guard::approval::{ApprovalRequest, ResumeRequest};
use guard::chain::AuditChainRow;
use guard::log::LogEntry;
use monitor::locks::{RowLock, Session, TableLock};
use monitor::rates::ResponseCounts;
use monitor::snapshot::{
    ChangeEvent, EscalatedRecord, ProviderHealth, RecoveryWorkerStatus, RejectedClient,
};
use monitor::store_error::StoreError;
use payments::environment::Environment;
use payments::record::{Lease, ProviderIdempotencyKeyOwner, Record};
use payments::timeline::TimelineEntry;
use reconcile::rule::RuleViolation;
use reconcile::settlement::{LoadedSettlementReport, SettlementBreak};
use reconcile::{BookedRefund, PaymentRow};

pub use column::Field;
pub(super) use lists::{
    HealthSignalCountRow, RequestsPerMinuteRow, aggregate_health_signal_counts,
    count_payments_not_at_risk,
};
pub use reader::ResultRowReader;

/// Implements row decoding for structs. Each field is read from the column of the same name, or from the column named
/// after its colon.
#[macro_export]
macro_rules! rows {
    (@ $field:ident) => { stringify!($field) };
    (@ $field:ident $column:literal) => { $column };
    ($($row:ident { $($field:ident $(: $column:literal)?),* })*) => {$(
        impl $crate::rows::Field for $row {
            fn field(reader: &$crate::rows::ResultRowReader<'_>, _: &str) -> Result<Self, StoreError> {
                Ok(Self { $($field: reader.get(rows!(@ $field $($column)?))?),* })
            }
        }
    )*};
}

rows! {
    Record {
        id: "key", order: "order_id", payment: "payment_id", status, payment_status, recovery_point, lease, attempt, provider,
        provider_ref, money: "amount", first_key_use, created_at, changed_at, owner, version, service_error
    }
    ProviderIdempotencyKeyOwner { provider_key, id: "key", order: "order_id" }
    Lease { until: "lease_until", holder: "lease_holder" }
    BookedRefund { row, at }
    Environment { name, kind }
    ResponseCounts { requests, ok, conflict, mismatch, replayed, unavailable, failed }
    ChangeEvent { at, kind, what, who }
    ProviderHealth { provider, calls, timeouts, errors, p95_ms, unknown }
    RecoveryWorkerStatus { last_at, last_what, next_at }
    RejectedClient { scope, route, key, conflicts, mismatches, last_at }
    Session { pid, login, application, since }
    TableLock { table: "table_name", holder, waiter }
    RowLock { id: "key", holder }
    EscalatedRecord { id, owner, by, at, note }
    TimelineEntry { at, lane, what, detail, reference: "ref", money: "amount", event }
    RuleViolation {
        scope, key, order: "order_id", payment: "payment_id", reference: "ref", money: "amount", at, detail
    }
    LogEntry {
        id, at, entry, action, target: "key", operator, session_user, environment, plan_hash, reason, ticket, result, detail,
        intent: "intent_id"
    }
    AuditChainRow {
        id, at, entry, action, scope, key, operator, session_user, application, environment, plan_hash, reason, ticket, result,
        detail, intent: "intent_id", evidence: "evidence_id", data, prev_hash, hash, whole
    }
    ApprovalRequest {
        number: "id", at, action, id: "key", order: "order_id", money: "amount", operator, session_user, reason, ticket, plan_hash,
        version, attempt, evidence: "evidence_id", expires_at, state, decided_by, decided_session, decided_at, decided_reason,
        act_until, break_glass_from, plan
    }
    ResumeRequest {
        number: "id", action, provider_ref, at, id: "key", order: "order_id", money: "amount", attempt, version, plan_hash, approval, operator, reason,
        ticket, not_after, state, state_at, worker, detail
    }
    LoadedSettlementReport {
        hash, name, provider, lines, matched, loaded_at, from: "from_at", to: "to_at", ours, theirs, stated
    }
    SettlementBreak {
        number: "id", kind, provider, provider_ref: "ref", record: "key", order: "order_id", payment: "payment_id",
        ours: "ours_amount", theirs: "theirs_amount", at, first_seen, owner, report, line
    }
}

impl Field for PaymentRow {
    fn field(reader: &ResultRowReader<'_>, _: &str) -> Result<Self, StoreError> {
        Ok(Self {
            id: reader.get("key")?,
            payment: reader.get("payment_id")?,
            order: reader.get("order_id")?,
            method: reader.get("method")?,
            has_own_method: reader.get_if_present("has_own_method")?.unwrap_or(false),
            account: reader.get("account")?,
            provider_ref: reader.get("provider_ref")?,
            state: reader.get("state")?,
            money: reader.get("amount")?,
            created_at: reader.get("created_at")?,
        })
    }
}
