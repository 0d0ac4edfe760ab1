//! The hour before a demo begins: paid purchases, in the service's tables and at the provider.

use std::time::Duration;

use serde_json::{Value, json};
use sqlx::postgres::PgConnectOptions;
use sqlx::{ConnectOptions, Connection};

use crate::provider::{Charge, ChargeStatus, ProviderControl};
use crate::service::DEMO_PROVIDER_NAME;
use crate::traffic::{IMPATIENT_EVERY, QUIET_INTERVAL};
use crate::{LabError, clock, names};

const PAST: Duration = Duration::from_mins(62);

pub(super) async fn add_last_hour(
    owner: &PgConnectOptions,
    provider: &ProviderControl,
    seed: u64,
) -> Result<(), LabError> {
    let now = clock::now();
    let (mut rows, mut charges) = (Vec::new(), Vec::new());
    let mut age = QUIET_INTERVAL;
    for nth in 0.. {
        let (purchase, mut dice) = names::generate_past_purchase(seed, nth);
        age += QUIET_INTERVAL.mul_f64(2.0 * dice.f64());
        if age > PAST {
            break;
        }
        let code = purchase.key.replace('-', "").to_lowercase();
        let charge = Charge {
            id: format!("ch_{code}"),
            reference: Some(format!("pay_{code}")),
            idempotency_key: Some(format!("pay:{}:{}", purchase.scope, purchase.key)),
            order_id: purchase.order,
            status: ChargeStatus::Succeeded,
            amount: purchase.amount,
            captured: purchase.amount,
            refunded: 0,
            currency: purchase.currency.to_owned(),
            created: (now - age).timestamp(),
            livemode: false,
            failure_code: None,
        };
        rows.push(json!({
            "payment": charge.reference, "order_id": charge.order_id, "scope": purchase.scope, "key": purchase.key,
            "customer": purchase.customer, "amount": charge.amount, "currency": charge.currency, "charge": charge.id,
            "provider_key": charge.idempotency_key, "created": charge.created, "is_impatient": nth % IMPATIENT_EVERY == 0,
        }));
        charges.push(charge);
    }
    provider.add_historical_charges(charges.into_iter().rev());
    let mut connection = owner.connect().await?;
    sqlx::query(include_str!("past.sql"))
        .bind(Value::from(rows).to_string())
        .bind(DEMO_PROVIDER_NAME)
        .execute(&mut connection)
        .await?;
    sqlx::query("ANALYZE payments, idempotency_keys, api_requests, outbox")
        .execute(&mut connection)
        .await?;
    Ok(connection.close().await?)
}
