//! Large tables that have only the service's own indexes.

mod reading;
mod writing;

use crate::support::keyed_service::KeyedService;

const HISTORY: i64 = 20_000;

/// Starts a service whose history of failed payments ended a week ago.
async fn service() -> KeyedService {
    let service = KeyedService::start("").await;
    service
        .sql(&format!(
            "ALTER TABLE payments DROP CONSTRAINT payments_stripe_id_key;
             INSERT INTO requests SELECT 'shop', 'h' || n, 'finished', 'over', NULL, 402, now() - interval '7 days' - n * interval '1 min'
             FROM generate_series(1, {HISTORY}) n;
             INSERT INTO payments SELECT 'pay_' || key, NULL, tenant, key, 900, 'EUR', 'failed', 'pi_' || key, created_at FROM requests WHERE code = 402;
             CREATE INDEX link ON payments (tenant, key);
             CREATE INDEX ON payments (order_id) WHERE order_id IS NOT NULL;
             ANALYZE"
        ))
        .await;
    service
}
