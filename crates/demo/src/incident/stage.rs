//! The parts of the demo that an incident can control while it is set up.

use std::sync::Arc;
use std::time::Duration;

use sqlx::postgres::PgConnectOptions;
use sqlx::{ConnectOptions, Connection};
use tokio::sync::Mutex;

use super::{ActualChargeOutcome, IncidentAffectedPayment};
use crate::LabError;
use crate::carrier::CarrierControl;
use crate::client::{ClientResponse, SimulatedClients};
use crate::names::{self, Purchase, Shop};
use crate::provider::{MockChargeBehaviour, ProviderControl};
use crate::service::{DemoPaymentService, InjectedHangPoint};
use crate::world::Pace;

/// The timeout for each wait while an incident is set up. No wait takes this long, even on a slow machine.
pub(super) const INCIDENT_SETUP_WAIT_TIMEOUT: Duration = Duration::from_mins(2);
/// How long another team takes for its part of a drill.
pub(super) const TIME_TO_FIX: Duration = Duration::from_secs(10);
/// The index of the pod that simulated incidents kill. The constant below it is the index of the pod that survives.
pub(super) const KILLED_POD_INDEX: usize = 1;
pub(super) const SURVIVING_POD_INDEX: usize = 0;
/// The interval at which the service's database tables are polled while an incident is set up.
const TABLE_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The service, the provider and the clients that an incident uses.
#[derive(Debug, Clone)]
pub(crate) struct IncidentHarness {
    pub(crate) seed: u64,
    pub(crate) pace: Pace,
    pub(crate) service: Arc<Mutex<DemoPaymentService>>,
    pub(crate) provider: ProviderControl,
    /// The shipping carrier, if the incident uses checkouts.
    pub(crate) carrier: Option<CarrierControl>,
    pub(crate) clients: SimulatedClients,
    pub(crate) database: PgConnectOptions,
}

/// One purchase of an incident, with its intended outcome.
#[derive(Debug, Clone)]
pub(super) struct ScriptedPurchase {
    pub(super) purchase: Purchase,
    pub(super) truth: ActualChargeOutcome,
}

impl ScriptedPurchase {
    pub(super) fn new(
        stage: &IncidentHarness,
        nth: u64,
        shop: Shop,
        truth: ActualChargeOutcome,
    ) -> Self {
        Self {
            purchase: names::generate_incident_purchase(stage.seed, nth, shop),
            truth,
        }
    }

    /// Returns the same purchase with another idempotency key.
    pub(super) fn with_idempotency_key(&self, key: String) -> Self {
        Self {
            purchase: Purchase {
                key,
                ..self.purchase.clone()
            },
            truth: self.truth,
        }
    }

    pub(super) fn order_id(&self) -> &str {
        &self.purchase.order
    }

    pub(super) fn to_affected_payment(&self) -> IncidentAffectedPayment {
        let Purchase {
            scope,
            key,
            order,
            amount,
            currency,
            ..
        } = self.purchase.clone();
        IncidentAffectedPayment {
            scope,
            key,
            order,
            amount,
            currency,
            truth: self.truth,
        }
    }
}

impl IncidentHarness {
    pub(super) fn set_mock_charge_behaviour(
        &self,
        part: &ScriptedPurchase,
        fate: MockChargeBehaviour,
    ) {
        self.provider
            .set_mock_charge_behaviour(part.order_id(), fate);
    }

    /// Sends a purchase to a pod in a background task.
    pub(super) fn send_in_background(
        &self,
        pod: usize,
        part: &ScriptedPurchase,
    ) -> tokio::task::JoinHandle<ClientResponse> {
        let (clients, purchase) = (self.clients.clone(), part.purchase.clone());
        tokio::spawn(async move { clients.send_payment(pod, &purchase).await })
    }

    /// Sends the purchase to a pod, and fails unless the response has the expected HTTP status code.
    pub(super) async fn pay_expecting_status(
        &self,
        pod: usize,
        part: &ScriptedPurchase,
        code: u16,
    ) -> Result<(), LabError> {
        let response = self.clients.send_payment(pod, &part.purchase).await;
        if response.http_status() == Some(code) {
            return Ok(());
        }
        Err(LabError::Story(format!(
            "{} got the response {response:?} instead of {code}",
            part.order_id()
        )))
    }

    pub(super) async fn log_service_event(
        &self,
        kind: &str,
        what: &str,
        who: &str,
    ) -> Result<(), LabError> {
        self.service.lock().await.log_event(kind, what, who).await
    }

    /// Sends a payment request to the service pod that the incident will later kill, and waits until the request hangs
    /// at `point`.
    pub(super) async fn send_payment_until_it_hangs(
        &self,
        part: &ScriptedPurchase,
        point: InjectedHangPoint,
    ) -> Result<(), LabError> {
        let stalls = self.service.lock().await.hang_injection_handle();
        stalls.hang_next_request_for_order(part.order_id(), point);
        // The client gets no response, because the pod is killed first.
        drop(self.send_in_background(KILLED_POD_INDEX, part));
        if stalls
            .wait_until_request_hangs(part.order_id(), INCIDENT_SETUP_WAIT_TIMEOUT)
            .await
        {
            return Ok(());
        }
        Err(LabError::Story(format!("{} did not hang", part.order_id())))
    }

    /// Simulates an out-of-memory kill of the pod that is processing these purchases.
    pub(super) async fn simulate_oom_kill(
        &self,
        parts: &[ScriptedPurchase],
    ) -> Result<(), LabError> {
        let mut service = self.service.lock().await;
        service.kill_pod(KILLED_POD_INDEX);
        for part in parts {
            service
                .hang_injection_handle()
                .remove_hang_point(part.order_id());
        }
        service
            .log_event(
                "deploy",
                "pod-b was killed: out of memory (exit code 137)",
                "kubelet",
            )
            .await
    }

    /// Moves these purchases and the service's events into the past, in the database and at the provider.
    pub(super) async fn move_into_past(
        &self,
        parts: &[ScriptedPurchase],
        seconds: i64,
    ) -> Result<(), LabError> {
        let keys: Vec<&str> = parts
            .iter()
            .map(|part| part.purchase.key.as_str())
            .collect();
        let mut connection = self.database.connect().await?;
        sqlx::query(include_str!("move_into_past.sql"))
            .bind(keys)
            .bind(seconds)
            .execute(&mut connection)
            .await?;
        for part in parts {
            self.provider.backdate_charges(part.order_id(), seconds);
        }
        Ok(connection.close().await?)
    }

    /// Waits until the provider has a charge for a purchase.
    pub(super) async fn wait_until_charged(&self, part: &ScriptedPurchase) -> Result<(), LabError> {
        if self
            .provider
            .wait_for_charge(part.order_id(), INCIDENT_SETUP_WAIT_TIMEOUT)
            .await
        {
            return Ok(());
        }
        Err(LabError::Story(format!(
            "{} was never charged",
            part.order_id()
        )))
    }

    /// Waits until a purchase has its idempotency record.
    pub(super) async fn wait_until_key_claimed(
        &self,
        part: &ScriptedPurchase,
    ) -> Result<(), LabError> {
        let sql = "SELECT count(*) = 1 FROM idempotency_keys WHERE key = ANY ($1)";
        self.poll_until_query_is_true(sql, &[&part.purchase.key], "no record was created")
            .await
    }

    /// Waits until the idempotency record of a purchase has been deleted.
    pub(super) async fn wait_until_record_deleted(
        &self,
        part: &ScriptedPurchase,
    ) -> Result<(), LabError> {
        let sql = "SELECT count(*) = 0 FROM idempotency_keys WHERE key = ANY ($1)";
        self.poll_until_query_is_true(sql, &[&part.purchase.key], "the record was not deleted")
            .await
    }

    /// Waits until the idempotency record of every purchase is processing with an expired lease, which means that no
    /// worker is handling it any more.
    pub(super) async fn wait_until_stuck(
        &self,
        parts: &[ScriptedPurchase],
    ) -> Result<(), LabError> {
        let sql = "SELECT count(*) = cardinality($1::text[]) FROM idempotency_keys
                   WHERE key = ANY ($1) AND status = 'processing' AND locked_until < clock_timestamp()";
        let keys: Vec<&str> = parts
            .iter()
            .map(|part| part.purchase.key.as_str())
            .collect();
        self.poll_until_query_is_true(sql, &keys, "the records did not get stuck")
            .await
    }

    /// Waits until every checkout has captured its payment but has not shipped.
    pub(super) async fn wait_until_captured(
        &self,
        parts: &[ScriptedPurchase],
    ) -> Result<(), LabError> {
        let sql = "SELECT count(*) = cardinality($1::text[]) FROM saga_steps
                   WHERE order_id = ANY ($1) AND pivot AND status = 'done'";
        let orders: Vec<&str> = parts.iter().map(ScriptedPurchase::order_id).collect();
        self.poll_until_query_is_true(sql, &orders, "the payments were not captured")
            .await
    }

    /// Waits until the charge is in a settlement report that was imported long enough ago for the
    /// rules to check it.
    pub(super) async fn wait_until_in_settlement_report(
        &self,
        charge: &str,
    ) -> Result<(), LabError> {
        let sql = "SELECT EXISTS (SELECT 1 FROM settlement_lines
                   WHERE provider_ref = ANY ($1) AND imported_at < clock_timestamp() - interval '6 seconds')";
        self.poll_until_query_is_true(sql, &[charge], "no settlement report lists the charge")
            .await
    }

    /// Waits, without a limit, until an operator has escalated the payment with this key, or any payment without one.
    pub(super) async fn wait_until_escalated(&self, key: Option<&str>) -> Result<(), LabError> {
        let sql = "SELECT EXISTS (SELECT 1 FROM unstuck.action_log
                   WHERE ($1::text IS NULL OR key = $1) AND action = 'hand_over' AND result = 'done')";
        let mut connection = self.database.connect().await?;
        while !sqlx::query_scalar(sql)
            .bind(key)
            .fetch_one(&mut connection)
            .await?
        {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        Ok(connection.close().await?)
    }

    async fn poll_until_query_is_true(
        &self,
        sql: &'static str,
        about: &[&str],
        else_: &str,
    ) -> Result<(), LabError> {
        let mut connection = self.database.connect().await?;
        let look = async {
            while !sqlx::query_scalar(sql)
                .bind(about)
                .fetch_one(&mut connection)
                .await?
            {
                tokio::time::sleep(TABLE_POLL_INTERVAL).await;
            }
            Ok::<(), LabError>(())
        };
        let found = tokio::time::timeout(INCIDENT_SETUP_WAIT_TIMEOUT, look).await;
        found.map_err(|_| LabError::Story(format!("{}: {else_}", about.join(", "))))??;
        Ok(connection.close().await?)
    }
}
