//! The conditions that hold once an incident is handled well. They are checked against the database
//! and the provider, not the console.

use sqlx::{Connection, PgConnection};

use super::{Story, StuckRecord};
use crate::LabError;
use crate::provider::ProviderControl;

/// A condition that must hold once an incident has been handled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    /// No record of the incident is still processing with an expired lease.
    NothingStuck,
    /// Each order has at most one charge that is not refunded.
    OneChargeEach,
    /// An order has a succeeded payment where the provider kept money for it, and none where it did not.
    DatabaseAgrees,
    /// Every payment of the incident still has its record.
    RecordsKept,
    /// Every checkout of the incident was shipped, and none was undone.
    Shipped,
    /// Every charge that is not refunded has a payment in our database.
    NoOrphan,
    /// Nothing was changed, because nothing had to be done.
    NothingDone,
}

/// Whether a condition holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ended {
    Well,
    NotYet,
}

impl Ending {
    /// Describes the condition in one sentence.
    pub fn sentence(self) -> &'static str {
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

    /// Checks the condition against the provider and the tables, which it reads as their owner.
    pub(crate) async fn look(
        self,
        story: &Story,
        provider: &ProviderControl,
        database: &mut PgConnection,
    ) -> Result<Ended, LabError> {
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
        let kept = |record: &StuckRecord| kept(provider, &record.order);
        let well = match self {
            Self::OneChargeEach => story.records.iter().all(|record| kept(record) <= 1),
            Self::DatabaseAgrees => {
                let mut agree = true;
                for record in &story.records {
                    agree &= paid(database, &record.order).await? == kept(record);
                }
                agree
            }
            Self::NoOrphan => {
                let mut accounted = true;
                for record in &story.records {
                    accounted &= kept(record) <= paid(database, &record.order).await?;
                }
                accounted
            }
            Self::NothingStuck => none(database, STUCK, &keys).await?,
            Self::RecordsKept => none(database, LOST, &orders).await?,
            Self::Shipped => none(database, NOT_SHIPPED, &orders).await?,
            Self::NothingDone => none(database, DONE, &[]).await?,
        };
        Ok(if well { Ended::Well } else { Ended::NotYet })
    }
}

const STUCK: &str = "SELECT count(*) FROM idempotency_keys
    WHERE key = ANY ($1) AND status = 'processing' AND locked_until < clock_timestamp()";
const LOST: &str = "SELECT count(*) FROM payments p WHERE p.order_id = ANY ($1)
    AND NOT EXISTS (SELECT 1 FROM idempotency_keys k WHERE k.scope = p.scope AND k.key = p.key AND k.created_at <= p.created_at)";
const NOT_SHIPPED: &str =
    "SELECT count(*) FROM saga_steps WHERE order_id = ANY ($1) AND status <> 'done'";
const DONE: &str =
    "SELECT count(*) FROM unstuck.action_log WHERE entry = 'intent' AND $1::text[] IS NOT NULL";

/// Counts the charges of an order that moved money and were not refunded.
fn kept(provider: &ProviderControl, order: &str) -> i64 {
    let charges = provider.charges(order);
    let kept = charges
        .iter()
        .filter(|charge| charge.captured > charge.refunded)
        .count();
    i64::try_from(kept).unwrap_or(i64::MAX)
}

async fn paid(database: &mut PgConnection, order: &str) -> Result<i64, LabError> {
    let paid = sqlx::query_scalar(
        "SELECT count(*) FROM payments WHERE order_id = $1 AND status = 'succeeded'",
    );
    Ok(paid.bind(order).fetch_one(database).await?)
}

async fn none(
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
