//! The parts of the demo that an incident can control while it is set up.

use std::sync::Arc;
use std::time::Duration;

use sqlx::postgres::PgConnectOptions;
use sqlx::{ConnectOptions, Connection};
use tokio::sync::Mutex;

use super::{StuckRecord, Truth};
use crate::LabError;
use crate::carrier::CarrierControl;
use crate::client::{ClientResponse, Clients};
use crate::names::{self, Purchase, Shop};
use crate::provider::{ChargeScript, ProviderControl};
use crate::service::{Service, StallPoint};

/// No step of an incident takes this long, even on a slow machine.
pub(super) const LIMIT: Duration = Duration::from_mins(2);
/// The indexes of the pod that incidents kill and of the pod that survives.
pub(super) const KILLED_POD: usize = 1;
pub(super) const LEFT: usize = 0;
/// The interval at which the tables are polled.
const EVERY: Duration = Duration::from_millis(50);

/// The service, the provider and the clients that an incident uses.
#[derive(Debug, Clone)]
pub(crate) struct Stage {
    pub(crate) seed: u64,
    pub(crate) service: Arc<Mutex<Service>>,
    pub(crate) provider: ProviderControl,
    /// The shipping carrier, if the incident uses checkouts.
    pub(crate) carrier: Option<CarrierControl>,
    pub(crate) clients: Clients,
    pub(crate) database: PgConnectOptions,
}

/// One purchase of an incident, with its intended outcome.
#[derive(Debug, Clone)]
pub(super) struct Part {
    pub(super) purchase: Purchase,
    pub(super) truth: Truth,
}

impl Part {
    pub(super) fn new(stage: &Stage, nth: u64, shop: Shop, truth: Truth) -> Self {
        Self {
            purchase: names::story(stage.seed, nth, shop),
            truth,
        }
    }

    /// The same purchase under another key.
    pub(super) fn keyed(&self, key: String) -> Self {
        Self {
            purchase: Purchase {
                key,
                ..self.purchase.clone()
            },
            truth: self.truth,
        }
    }

    pub(super) fn order(&self) -> &str {
        &self.purchase.order
    }

    pub(super) fn record(&self) -> StuckRecord {
        let Purchase {
            scope,
            key,
            order,
            amount,
            currency,
            ..
        } = self.purchase.clone();
        StuckRecord {
            scope,
            key,
            order,
            amount,
            currency,
            truth: self.truth,
        }
    }
}

impl Stage {
    pub(super) fn script_charge(&self, part: &Part, fate: ChargeScript) {
        self.provider.script_charge(part.order(), fate);
    }

    /// Sends a purchase to a pod in a background task.
    pub(super) fn send(&self, pod: usize, part: &Part) -> tokio::task::JoinHandle<ClientResponse> {
        let (clients, purchase) = (self.clients.clone(), part.purchase.clone());
        tokio::spawn(async move { clients.pay(pod, &purchase).await })
    }

    /// Sends the purchase, and fails unless the response has the expected status.
    pub(super) async fn expect(&self, pod: usize, part: &Part, code: u16) -> Result<(), LabError> {
        let response = self.clients.pay(pod, &part.purchase).await;
        if response.code() == Some(code) {
            return Ok(());
        }
        Err(LabError::Story(format!(
            "{} got the response {response:?} instead of {code}",
            part.order()
        )))
    }

    pub(super) async fn event(&self, kind: &str, what: &str, who: &str) -> Result<(), LabError> {
        self.service.lock().await.event(kind, what, who).await
    }

    /// Sends a purchase to the pod that will be killed, and waits until the request hangs at
    /// `point`.
    pub(super) async fn hang(&self, part: &Part, point: StallPoint) -> Result<(), LabError> {
        let stalls = self.service.lock().await.stalls();
        stalls.hang(part.order(), point);
        // The client gets no response, because the pod is killed first.
        drop(self.send(KILLED_POD, part));
        if stalls.wait(part.order(), LIMIT).await {
            return Ok(());
        }
        Err(LabError::Story(format!("{} did not hang", part.order())))
    }

    /// Simulates an out-of-memory kill of the pod that is processing these purchases.
    pub(super) async fn kill(&self, parts: &[Part]) -> Result<(), LabError> {
        let mut service = self.service.lock().await;
        service.kill_pod(KILLED_POD);
        for part in parts {
            service.stalls().release(part.order());
        }
        service
            .event(
                "deploy",
                "pod-b was killed: out of memory (exit code 137)",
                "kubelet",
            )
            .await
    }

    /// Waits until the provider has a charge for a purchase.
    pub(super) async fn until_charged(&self, part: &Part) -> Result<(), LabError> {
        if self.provider.wait_for_charge(part.order(), LIMIT).await {
            return Ok(());
        }
        Err(LabError::Story(format!(
            "{} was never charged",
            part.order()
        )))
    }

    /// Waits until a purchase has its record.
    pub(super) async fn until_claimed(&self, part: &Part) -> Result<(), LabError> {
        let sql = "SELECT count(*) = 1 FROM idempotency_keys WHERE key = ANY ($1)";
        self.until(sql, &[&part.purchase.key], "no record was created")
            .await
    }

    /// Waits until somebody has removed the record of a purchase.
    pub(super) async fn until_removed(&self, part: &Part) -> Result<(), LabError> {
        let sql = "SELECT count(*) = 0 FROM idempotency_keys WHERE key = ANY ($1)";
        self.until(sql, &[&part.purchase.key], "the record was not deleted")
            .await
    }

    /// Waits until every record is processing with an expired lease: nobody is at work on it any more.
    pub(super) async fn until_stuck(&self, parts: &[Part]) -> Result<(), LabError> {
        let sql = "SELECT count(*) = cardinality($1::text[]) FROM idempotency_keys
                   WHERE key = ANY ($1) AND status = 'processing' AND locked_until < clock_timestamp()";
        let keys: Vec<&str> = parts
            .iter()
            .map(|part| part.purchase.key.as_str())
            .collect();
        self.until(sql, &keys, "the records did not get stuck")
            .await
    }

    /// Waits until every checkout has taken the money and not shipped.
    pub(super) async fn until_captured(&self, parts: &[Part]) -> Result<(), LabError> {
        let sql = "SELECT count(*) = cardinality($1::text[]) FROM saga_steps
                   WHERE order_id = ANY ($1) AND pivot AND status = 'done'";
        let orders: Vec<&str> = parts.iter().map(Part::order).collect();
        self.until(sql, &orders, "the payments were not captured")
            .await
    }

    /// Waits until the charge is in a settlement report that was imported long enough ago for the
    /// rules to check it.
    pub(super) async fn until_settled(&self, charge: &str) -> Result<(), LabError> {
        let sql = "SELECT EXISTS (SELECT 1 FROM settlement_lines
                   WHERE provider_ref = ANY ($1) AND imported_at < clock_timestamp() - interval '6 seconds')";
        self.until(sql, &[charge], "no settlement report lists the charge")
            .await
    }

    async fn until(&self, sql: &'static str, about: &[&str], else_: &str) -> Result<(), LabError> {
        let mut connection = self.database.connect().await?;
        let look = async {
            while !sqlx::query_scalar(sql)
                .bind(about)
                .fetch_one(&mut connection)
                .await?
            {
                tokio::time::sleep(EVERY).await;
            }
            Ok::<(), LabError>(())
        };
        let found = tokio::time::timeout(LIMIT, look).await;
        found.map_err(|_| LabError::Story(format!("{}: {else_}", about.join(", "))))??;
        Ok(connection.close().await?)
    }
}
