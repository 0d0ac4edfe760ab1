//! The setup for one row: two pods with warm pools, a provider over HTTP, clients, and access to
//! the database rows.

use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use serde_json::{Value, json};
use sqlx::postgres::PgConnectOptions;
use sqlx::{ConnectOptions, Connection};

use super::{ClientResponse, LIMIT, Row};
use crate::provider::{LabProvider, ProviderControl};
use crate::service::{
    RaceBarriers, Recoverer, Service, ServiceBehaviour, ServiceOptions, StallPoint,
};
use crate::{LabError, http};

/// All clients in the table belong to one tenant.
const SCOPE: &str = "shop-eu";
/// A lease that is long enough to expire only when a script expires it.
const LEASE: Duration = Duration::from_mins(10);
/// The pool size of a pod, which covers the most concurrent requests that a script sends to it.
const CONNECTIONS: u32 = 12;
/// A fixed seed, so that charge ids are the same on every run.
const SEED: u64 = 7;

/// A service, its provider and its clients, for one run of one row.
#[derive(Debug)]
pub struct TestRun {
    // Declared before the provider, so that the service is dropped while the provider still runs.
    service: Service,
    provider: LabProvider,
    client: reqwest::Client,
    database: PgConnectOptions,
    meetings: RaceBarriers,
    order: String,
    key: String,
}

/// Whether a request carries the key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Keyed {
    Yes,
    No,
}

impl TestRun {
    /// Starts the service and waits until every pod has opened its connections. `run` makes the
    /// order id and key unique.
    pub(super) async fn open(
        database: &PgConnectOptions,
        row: &Row,
        conduct: ServiceBehaviour,
        run: u32,
    ) -> Result<Self, LabError> {
        let provider = LabProvider::start(SEED).await?;
        let meetings = RaceBarriers::default();
        let options = ServiceOptions {
            pods: 2,
            lease: LEASE,
            provider_timeout: row.provider_timeout,
            recoverer: Recoverer::Down {
                why: "a table of what requests do",
            },
            connections: CONNECTIONS,
            conduct,
            meetings: meetings.clone(),
            ..ServiceOptions::default()
        };
        let service = Service::start(database, &provider.url(), &options).await?;
        let word: String = row
            .name
            .chars()
            .filter(char::is_ascii_alphanumeric)
            .collect();
        Ok(Self {
            service,
            provider,
            client: http::client("checkout/verify")?,
            database: database.clone(),
            meetings,
            order: format!("ord_{word}_{run}"),
            key: format!("key_{word}_{run}"),
        })
    }

    pub(super) fn order(&self) -> &str {
        &self.order
    }

    pub(super) fn desk(&self) -> ProviderControl {
        self.provider.desk()
    }

    pub(super) fn meetings(&self) -> &RaceBarriers {
        &self.meetings
    }

    pub(super) fn service(&mut self) -> &mut Service {
        &mut self.service
    }

    /// Sends the row's payment of 100 with its key.
    pub(super) fn pay(&self, pod: usize) -> BoxFuture<'static, ClientResponse> {
        self.ask(pod, Keyed::Yes, 100)
    }

    /// Sends a payment of that amount; the answer may be awaited later, or never.
    pub(super) fn ask(
        &self,
        pod: usize,
        keyed: Keyed,
        amount: i64,
    ) -> BoxFuture<'static, ClientResponse> {
        let Some(url) = self.service.pod(pod).map(crate::service::Pod::url) else {
            return std::future::ready(ClientResponse::Nothing).boxed();
        };
        let body = json!({"order_id": self.order, "amount": amount, "currency": "EUR", "customer_id": "cus_1"});
        let request = self
            .client
            .post(format!("{url}/payments"))
            .header("x-scope", SCOPE)
            .timeout(LIMIT)
            .json(&body);
        let request = match keyed {
            Keyed::Yes => request.header("idempotency-key", &self.key),
            Keyed::No => request,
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

    /// Waits until `many` charges of the order wait at the provider.
    pub(super) async fn held(&self, many: usize) -> Result<(), LabError> {
        if self.desk().wait_for_held(&self.order, many, LIMIT).await {
            return Ok(());
        }
        Err(LabError::Story(format!(
            "{many} calls did not reach the provider"
        )))
    }

    /// Waits for `alone`. Returns `None` if a second call reaches the provider first, as happens
    /// with a flawed service.
    pub(super) async fn until_alone<T>(&self, alone: impl Future<Output = T>) -> Option<T> {
        let desk = self.desk();
        tokio::select! {
            done = alone => Some(done),
            _ = desk.wait_for_held(&self.order, 2, LIMIT) => None,
        }
    }

    /// Releases the held charge requests, and waits until the order has a charge.
    pub(super) async fn let_go(&self) -> Result<(), LabError> {
        self.desk().release(&self.order);
        if self.desk().wait_for_charge(&self.order, LIMIT).await {
            return Ok(());
        }
        Err(LabError::Story("the provider made no charge".to_owned()))
    }

    /// Waits until the order has that many charges, or until that takes too long.
    pub(super) async fn settled(&self, many: usize) {
        let desk = self.desk();
        let look = async {
            while desk.charges(&self.order).len() < many {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::time::timeout(LIMIT, look).await.ok();
    }

    /// Sends the payment to pod 1, kills the pod at `point`, and returns the client's result.
    pub(super) async fn dies_at(&mut self, point: StallPoint) -> Result<ClientResponse, LabError> {
        let stalls = self.service.stalls();
        stalls.hang(&self.order, point);
        let asking = tokio::spawn(self.pay(1));
        if !stalls.wait(&self.order, LIMIT).await {
            return Err(LabError::Story(
                "the pod did not reach the point at which it is killed".to_owned(),
            ));
        }
        self.service.kill_pod(1);
        stalls.release(&self.order);
        Ok(asking.await.unwrap_or(ClientResponse::Nothing))
    }

    /// Describes whether the charge in a response is one that the provider has for the order.
    /// Returns `None` if the response names no charge.
    pub(super) fn same_charge(&self, response: &ClientResponse) -> Option<String> {
        let charges = self.desk().charges(&self.order);
        let charge = response.charge()?;
        let known = charges.iter().any(|known| known.id == charge);
        Some(if known {
            "the same charge".to_owned()
        } else {
            format!("a charge that the provider does not have: {charge}")
        })
    }

    /// Backdates the record by an hour, so that any lease has expired and the record is stuck.
    pub(super) async fn an_hour_passes(&self) -> Result<(), LabError> {
        let mut connection = self.database.connect().await?;
        sqlx::query(
            "UPDATE idempotency_keys
             SET locked_until = least(locked_until, clock_timestamp() - interval '1 hour'), updated_at = updated_at - interval '1 hour'
             WHERE scope = $1 AND key = $2 AND status = 'processing'",
        )
        .bind(SCOPE)
        .bind(&self.key)
        .execute(&mut connection)
        .await?;
        Ok(connection.close().await?)
    }

    /// Describes the record's status, or says that the record no longer exists.
    pub(super) async fn record(&self) -> Result<String, LabError> {
        let mut connection = self.database.connect().await?;
        let status: Option<String> =
            sqlx::query_scalar("SELECT status FROM idempotency_keys WHERE scope = $1 AND key = $2")
                .bind(SCOPE)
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
