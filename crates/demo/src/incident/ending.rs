//! The conditions that hold once an incident is handled well. They are checked against the database
//! and the provider, not the console.

use sqlx::{Connection, PgConnection};

use super::{IncidentAffectedPayment, SimulatedIncidentRecords};
use crate::LabError;
use crate::provider::ProviderControl;

/// A condition that must hold once an incident has been handled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IncidentResolvedCondition {
    /// No idempotency record of the incident is still processing with an expired lease.
    NothingStuck,
    /// Each order has at most one charge that is not refunded.
    OneChargeEach,
    /// An order has a succeeded payment in our database if, and only if, the provider charged it and kept the money.
    DatabaseAgrees,
    /// No payment of the incident has had its idempotency record deleted.
    RecordsKept,
    /// Every checkout of the incident was shipped, and none was undone.
    Shipped,
    /// Every charge that is not refunded has a payment in our database.
    NoOrphan,
    /// Nothing was changed, because nothing had to be done.
    NothingDone,
}

/// Whether a condition for the incident being resolved is met.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResolutionCheckResult {
    Well,
    NotYet,
}

impl IncidentResolvedCondition {
    /// Returns one sentence that states this condition for a resolved incident.
    pub fn description(self) -> &'static str {
        match self {
            Self::NothingStuck => "No idempotency record of the incident is still stuck.",
            Self::OneChargeEach => "Each order has at most one charge that is not refunded.",
            Self::DatabaseAgrees => {
                "A payment is SUCCEEDED in our database if, and only if, the provider \
                 charged it and did not refund it."
            }
            Self::RecordsKept => "Every payment still has its idempotency record.",
            Self::Shipped => "Every checkout was shipped, and none was cancelled or refunded.",
            Self::NoOrphan => "Every charge that is not refunded has a payment in our database.",
            Self::NothingDone => "Nobody changed anything.",
        }
    }

    /// Checks whether this condition holds, by querying the provider and reading the database tables as their owner.
    pub(crate) async fn check(
        self,
        story: &SimulatedIncidentRecords,
        provider: &ProviderControl,
        database: &mut PgConnection,
    ) -> Result<ResolutionCheckResult, LabError> {
        let keys: Vec<&str> = story
            .records
            .iter()
            .map(|record| record.key.as_str())
            .collect();
        let orders: Vec<&str> = story
            .records
            .iter()
            .map(|record| record.order.as_str())
            .collect();
        let kept =
            |record: &IncidentAffectedPayment| count_unrefunded_charges(provider, &record.order);
        let well = match self {
            Self::OneChargeEach => story.records.iter().all(|record| kept(record) <= 1),
            Self::DatabaseAgrees => {
                let mut agree = true;
                for record in &story.records {
                    agree &=
                        count_succeeded_payments(database, &record.order).await? == kept(record);
                }
                agree
            }
            Self::NoOrphan => {
                let mut accounted = true;
                for record in &story.records {
                    accounted &=
                        kept(record) <= count_succeeded_payments(database, &record.order).await?;
                }
                accounted
            }
            Self::NothingStuck => {
                is_count_query_zero(database, COUNT_STUCK_RECORDS_SQL, &keys).await?
            }
            Self::RecordsKept => {
                is_count_query_zero(database, COUNT_PAYMENTS_WITHOUT_KEY_SQL, &orders).await?
            }
            Self::Shipped => {
                is_count_query_zero(database, COUNT_UNFINISHED_SAGA_STEPS_SQL, &orders).await?
            }
            Self::NothingDone => {
                is_count_query_zero(database, COUNT_LOGGED_ACTIONS_SQL, &[]).await?
            }
        };
        Ok(if well {
            ResolutionCheckResult::Well
        } else {
            ResolutionCheckResult::NotYet
        })
    }
}

const COUNT_STUCK_RECORDS_SQL: &str = "SELECT count(*) FROM idempotency_keys
    WHERE key = ANY ($1) AND status = 'processing' AND locked_until < clock_timestamp()";
const COUNT_PAYMENTS_WITHOUT_KEY_SQL: &str = "SELECT count(*) FROM payments p WHERE p.order_id = ANY ($1)
    AND NOT EXISTS (SELECT 1 FROM idempotency_keys k WHERE k.scope = p.scope AND k.key = p.key AND k.created_at <= p.created_at)";
const COUNT_UNFINISHED_SAGA_STEPS_SQL: &str =
    "SELECT count(*) FROM saga_steps WHERE order_id = ANY ($1) AND status <> 'done'";
const COUNT_LOGGED_ACTIONS_SQL: &str =
    "SELECT count(*) FROM unstuck.action_log WHERE entry = 'intent' AND $1::text[] IS NOT NULL";

/// Counts the charges of an order that moved money and were not refunded.
fn count_unrefunded_charges(provider: &ProviderControl, order: &str) -> i64 {
    let charges = provider.list_order_charges(order);
    let kept = charges
        .iter()
        .filter(|charge| charge.captured > charge.refunded)
        .count();
    i64::try_from(kept).unwrap_or(i64::MAX)
}

async fn count_succeeded_payments(
    database: &mut PgConnection,
    order: &str,
) -> Result<i64, LabError> {
    let paid = sqlx::query_scalar(
        "SELECT count(*) FROM payments WHERE order_id = $1 AND status = 'succeeded'",
    );
    Ok(paid.bind(order).fetch_one(database).await?)
}

async fn is_count_query_zero(
    database: &mut PgConnection,
    sql: &'static str,
    about: &[&str],
) -> Result<bool, LabError> {
    database.ping().await?;
    let found: i64 = sqlx::query_scalar(sql)
        .bind(about)
        .fetch_one(database)
        .await?;
    Ok(found == 0)
}
