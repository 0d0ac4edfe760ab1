//! The setup for one row: two pods with warm pools, a provider over HTTP, clients, and access to
//! the database rows.

use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use serde_json::{Value, json};
use sqlx::postgres::PgConnectOptions;
use sqlx::{ConnectOptions, Connection};

use super::{ClientResponse, ComparisonScenario, SCENARIO_WAIT_TIMEOUT};
use crate::provider::{DemoPaymentProvider, ProviderControl};
use crate::service::{
    DemoPaymentService, InjectedHangPoint, RaceBarriers, RecoveryWorkerMode, ServiceFlawSet,
    ServiceOptions,
};
use crate::{LabError, http};

/// The scope of the one tenant to which all clients of the comparison scenarios belong.
const TENANT_SCOPE: &str = "shop-eu";
/// A lease duration that is so long that a lease expires only when a scenario forces it to.
const LEASE_DURATION: Duration = Duration::from_mins(10);
/// The size of a pod's connection pool, which covers the most concurrent requests that a scenario sends to the pod.
const CONNECTIONS_PER_POD: u32 = 12;
/// A fixed seed, so that charge ids are the same on every run.
const CHARGE_ID_SEED: u64 = 7;

/// A payment service, its provider and its clients, for one run of one comparison scenario.
#[derive(Debug)]
pub struct ScenarioFixture {
    // Declared before the provider, so that the service is dropped while the provider still runs.
    service: DemoPaymentService,
    provider: DemoPaymentProvider,
    client: reqwest::Client,
    database: PgConnectOptions,
    meetings: RaceBarriers,
    order: String,
    key: String,
}

/// Whether a payment request carries the idempotency key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SendIdempotencyKey {
    Yes,
    No,
}

impl ScenarioFixture {
    /// Starts the demo payment service and waits until every pod has opened its connections. The number `run` makes the
    /// order id and the idempotency key unique.
    pub(super) async fn start_service(
        database: &PgConnectOptions,
        row: &ComparisonScenario,
        conduct: ServiceFlawSet,
        run: u32,
    ) -> Result<Self, LabError> {
        let provider = DemoPaymentProvider::start(CHARGE_ID_SEED).await?;
        let meetings = RaceBarriers::default();
        let options = ServiceOptions {
            pods: 2,
            lease: LEASE_DURATION,
            provider_timeout: row.provider_timeout,
            recoverer: RecoveryWorkerMode::Down {
                why: "a table of what requests do",
            },
            connections: CONNECTIONS_PER_POD,
            conduct,
            meetings: meetings.clone(),
            ..ServiceOptions::default()
        };
        let service = DemoPaymentService::start(database, &provider.url(), &options).await?;
        let word: String = row
            .name
            .chars()
            .filter(char::is_ascii_alphanumeric)
            .collect();
        Ok(Self {
            service,
            provider,
            client: http::loopback_http_client("checkout/verify")?,
            database: database.clone(),
            meetings,
            order: format!("ord_{word}_{run}"),
            key: format!("key_{word}_{run}"),
        })
    }

    pub(super) fn order_id(&self) -> &str {
        &self.order
    }

    pub(super) fn provider_control(&self) -> ProviderControl {
        self.provider.test_control_handle()
    }

    pub(super) fn race_barriers(&self) -> &RaceBarriers {
        &self.meetings
    }

    pub(super) fn service(&mut self) -> &mut DemoPaymentService {
        &mut self.service
    }

    /// Sends the scenario's standard payment, which has an amount of 100 and the run's idempotency key.
    pub(super) fn send_default_payment(&self, pod: usize) -> BoxFuture<'static, ClientResponse> {
        self.send_payment_request(pod, SendIdempotencyKey::Yes, 100)
    }

    /// Sends a payment of `amount`. The response may be awaited later, or never.
    pub(super) fn send_payment_request(
        &self,
        pod: usize,
        keyed: SendIdempotencyKey,
        amount: i64,
    ) -> BoxFuture<'static, ClientResponse> {
        let Some(url) = self.service.pod(pod).map(crate::service::Pod::url) else {
            return std::future::ready(ClientResponse::Nothing).boxed();
        };
        let body = json!({"order_id": self.order, "amount": amount, "currency": "EUR", "customer_id": "cus_1"});
        let request = self
            .client
            .post(format!("{url}/payments"))
            .header("x-scope", TENANT_SCOPE)
            .timeout(SCENARIO_WAIT_TIMEOUT)
            .json(&body);
        let request = match keyed {
            SendIdempotencyKey::Yes => request.header("idempotency-key", &self.key),
            SendIdempotencyKey::No => request,
        };
        async move {
            let Ok(answer) = request.send().await else {
                return ClientResponse::Nothing;
            };
            let code = answer.status().as_u16();
            match answer.bytes().await {
                Ok(bytes) => ClientResponse::Answer {
                    code,
                    body: serde_json::from_slice(&bytes).unwrap_or(Value::Null),
                },
                Err(_) => ClientResponse::Nothing,
            }
        }
        .boxed()
    }

    /// Waits until `many` charge requests of the order are blocked at the provider.
    pub(super) async fn wait_for_blocked_requests(&self, many: usize) -> Result<(), LabError> {
        if self
            .provider_control()
            .wait_for_blocked_requests(&self.order, many, SCENARIO_WAIT_TIMEOUT)
            .await
        {
            return Ok(());
        }
        Err(LabError::Story(format!(
            "{many} calls did not reach the provider"
        )))
    }

    /// Awaits the future `alone` and returns its output. Returns `None` if a second charge request for the order
    /// reaches the provider first, as happens when the service has a deliberate bug.
    pub(super) async fn await_unless_duplicate_charge<T>(
        &self,
        alone: impl Future<Output = T>,
    ) -> Option<T> {
        let desk = self.provider_control();
        tokio::select! {
            done = alone => Some(done),
            _ = desk.wait_for_blocked_requests(&self.order, 2, SCENARIO_WAIT_TIMEOUT) => None,
        }
    }

    /// Lets the charge requests that are blocked at the provider proceed, and waits until the order has a charge.
    pub(super) async fn unblock_and_await_charge(&self) -> Result<(), LabError> {
        self.provider_control().unblock_charge_requests(&self.order);
        if self
            .provider_control()
            .wait_for_charge(&self.order, SCENARIO_WAIT_TIMEOUT)
            .await
        {
            return Ok(());
        }
        Err(LabError::Story("the provider made no charge".to_owned()))
    }

    /// Waits until the order has `many` charges, or until the wait times out.
    pub(super) async fn wait_for_charge_count(&self, many: usize) {
        let desk = self.provider_control();
        let look = async {
            while desk.list_order_charges(&self.order).len() < many {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::time::timeout(SCENARIO_WAIT_TIMEOUT, look).await.ok();
    }

    /// Sends the payment to pod 1, kills the pod at `point`, and returns the client's result.
    pub(super) async fn pay_and_kill_pod(
        &mut self,
        point: InjectedHangPoint,
    ) -> Result<ClientResponse, LabError> {
        let stalls = self.service.hang_injection_handle();
        stalls.hang_next_request_for_order(&self.order, point);
        let asking = tokio::spawn(self.send_default_payment(1));
        if !stalls
            .wait_until_request_hangs(&self.order, SCENARIO_WAIT_TIMEOUT)
            .await
        {
            return Err(LabError::Story(
                "the pod did not reach the point at which it is killed".to_owned(),
            ));
        }
        self.service.kill_pod(1);
        stalls.remove_hang_point(&self.order);
        Ok(asking.await.unwrap_or(ClientResponse::Nothing))
    }

    /// Describes whether the charge in a response is one that the provider has for the order.
    /// Returns `None` if the response names no charge.
    pub(super) fn describe_response_charge_match(
        &self,
        response: &ClientResponse,
    ) -> Option<String> {
        let charges = self.provider_control().list_order_charges(&self.order);
        let charge = response.charge_id()?;
        let known = charges.iter().any(|known| known.id == charge);
        Some(if known {
            "the same charge".to_owned()
        } else {
            format!("a charge that the provider does not have: {charge}")
        })
    }

    /// Backdates the idempotency record by an hour, so that any lease has expired and the record is stuck.
    pub(super) async fn backdate_record_one_hour(&self) -> Result<(), LabError> {
        let mut connection = self.database.connect().await?;
        sqlx::query(
            "UPDATE idempotency_keys
             SET locked_until = least(locked_until, clock_timestamp() - interval '1 hour'), updated_at = updated_at - interval '1 hour'
             WHERE scope = $1 AND key = $2 AND status = 'processing'",
        )
        .bind(TENANT_SCOPE)
        .bind(&self.key)
        .execute(&mut connection)
        .await?;
        Ok(connection.close().await?)
    }

    /// Describes the status of the idempotency record, or says that the record no longer exists.
    pub(super) async fn describe_record_status(&self) -> Result<String, LabError> {
        let mut connection = self.database.connect().await?;
        let status: Option<String> =
            sqlx::query_scalar("SELECT status FROM idempotency_keys WHERE scope = $1 AND key = $2")
                .bind(TENANT_SCOPE)
                .bind(&self.key)
                .fetch_optional(&mut connection)
                .await?;
        connection.close().await?;
        Ok(status.map_or_else(
            || "record gone".to_owned(),
            |status| format!("record {status}"),
        ))
    }
}
