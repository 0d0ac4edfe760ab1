//! Reads one record as input for the recovery table.

use serde::Deserialize;
use sqlx::Row;
use sqlx::postgres::{PgConnection, PgRow};
use sqlx::types::Json;

use super::{LeasedIdempotencyRecord, Reached, RecordRepository, SqlResult};
use payments::ids::{
    Attempt, Holder, Key, OrderId, PaymentId, ProviderKey, ProviderName, ProviderRef, RecordId,
    Scope, Version,
};
use payments::money::Money;
use payments::payment::PaymentStatus;
use payments::record::{Lease, Record, RecordDetail, RecordStatus, RecoveryPoint, SiblingPayment};
use payments::time::Instant;

impl RecordRepository {
    pub(in crate::service) async fn facts(&self, id: &RecordId) -> SqlResult<Option<RecordDetail>> {
        let mut connection = self.pool.acquire().await?;
        read_record_detail(&mut connection, id).await
    }

    /// Reads the database's clock, which times all leases, provider lookups and recovery decisions.
    pub(in crate::service) async fn now(&self) -> SqlResult<Instant> {
        sqlx::query_scalar("SELECT clock_timestamp()")
            .fetch_one(&self.pool)
            .await
    }
}

/// Reads an idempotency record and its payment on the given connection, which may be in a transaction.
pub(super) async fn read_record_detail(
    connection: &mut PgConnection,
    id: &RecordId,
) -> SqlResult<Option<RecordDetail>> {
    let row = sqlx::query(include_str!("facts.sql"))
        .bind(id.scope.as_str())
        .bind(id.key.as_str())
        .fetch_optional(connection)
        .await?;
    row.as_ref().map(record_detail_from_row).transpose()
}

impl LeasedIdempotencyRecord {
    /// Builds this value from an idempotency record that was only read, without taking its lease. Returns `None` if the
    /// record has no payment, or no idempotency key for the provider.
    pub(in crate::service) fn seen(detail: &RecordDetail) -> Option<Self> {
        let record = &detail.record;
        let money = record.money.as_ref()?;
        Some(Self {
            scope: record.id.scope.as_str().to_owned(),
            key: record.id.key.as_str().to_owned(),
            attempt: i32::try_from(record.attempt?.0).ok()?,
            reached: match record.recovery_point.as_ref()? {
                RecoveryPoint::Created => Reached::Created,
                RecoveryPoint::Charged | RecoveryPoint::Done => Reached::Charged,
                RecoveryPoint::ProviderCalled | RecoveryPoint::Unrecognised(_) => {
                    Reached::ProviderCalled
                }
            },
            payment: record.payment.as_ref()?.as_str().to_owned(),
            order: record.order.as_ref()?.as_str().to_owned(),
            amount: money.minor,
            currency: money.currency.to_string(),
            provider_key: detail.provider_key.as_ref()?.as_str().to_owned(),
            provider_ref: record
                .provider_ref
                .as_ref()
                .map(|found| found.as_str().to_owned()),
            not_after: None,
        })
    }
}

/// Another payment of the same order, as one element of the query's result column `siblings`.
#[derive(Debug, Deserialize)]
struct OtherPaymentOfOrderRow {
    payment_id: String,
    status: String,
    amount: Option<i64>,
    currency: Option<String>,
    provider_ref: Option<String>,
    scope: String,
    key: String,
}

impl From<OtherPaymentOfOrderRow> for SiblingPayment {
    fn from(row: OtherPaymentOfOrderRow) -> Self {
        Self {
            payment: PaymentId::new(row.payment_id),
            status: PaymentStatus::from(row.status.as_str()),
            money: row
                .amount
                .zip(row.currency)
                .map(|(minor, currency)| Money::new(minor, currency)),
            provider_ref: row.provider_ref.map(ProviderRef::new),
            scope: Scope::new(row.scope),
            key: Key::new(row.key),
        }
    }
}

fn record_detail_from_row(row: &PgRow) -> SqlResult<RecordDetail> {
    let text = |column: &str| row.try_get::<Option<String>, _>(column);
    let instant = |column: &str| row.try_get::<Option<Instant>, _>(column);
    let amount: Option<i64> = row.try_get("amount")?;
    let siblings: Json<Vec<OtherPaymentOfOrderRow>> = row.try_get("siblings")?;
    let record = Record {
        id: RecordId::new(
            row.try_get::<String, _>("scope")?,
            row.try_get::<String, _>("key")?,
        ),
        order: text("order_id")?.map(OrderId::new),
        payment: text("payment_id")?.map(PaymentId::new),
        status: RecordStatus::from(row.try_get::<String, _>("status")?.as_str()),
        payment_status: text("payment_status")?.as_deref().map(PaymentStatus::from),
        recovery_point: text("recovery_point")?.as_deref().map(RecoveryPoint::from),
        lease: Lease {
            until: instant("lease_until")?,
            holder: text("lease_holder")?.map(Holder::new),
        },
        attempt: row.try_get::<Option<i64>, _>("attempt")?.map(Attempt),
        provider: text("provider")?.map(ProviderName::new),
        provider_ref: text("provider_ref")?.map(ProviderRef::new),
        money: amount
            .zip(text("currency")?)
            .map(|(minor, currency)| Money::new(minor, currency)),
        first_key_use: instant("first_key_use")?,
        service_error: None,
        created_at: row.try_get("created_at")?,
        changed_at: row.try_get("changed_at")?,
        owner: None,
        version: Version::new(row.try_get::<String, _>("version")?),
    };
    Ok(RecordDetail {
        mapping: payments::terms::MappingTerms::default(),
        rows: payments::record::RowFacts::default(),
        record,
        fingerprint: text("fingerprint")?,
        response_code: row.try_get("response_code")?,
        provider_key: text("provider_key")?.map(ProviderKey::new),
        last_attempt_at: instant("last_attempt_at")?,
        siblings: siblings.0.into_iter().map(SiblingPayment::from).collect(),
        ref_owner: text("ref_owner")?.map(PaymentId::new),
    })
}
