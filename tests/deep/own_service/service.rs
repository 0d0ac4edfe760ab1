//! A small payment service: `POST /payments` with an `Idempotency-Key` header, and a JSON access log.

use std::fs::File;
use std::io::Write as _;
use std::path::Path;
use std::sync::Arc;

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::routing::post;
use axum::{Json, Router};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sqlx::postgres::PgConnectOptions;
use sqlx::{Connection as _, PgConnection};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

use super::schema::Schema;
use super::{payment_first, payment_last, wall_clock};
use crate::support::barrier::{Barrier, Stopped};
use crate::support::generic_provider::{Charge, ChargeRequest};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Purchase {
    pub order: String,
    pub amount: i64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Response {
    pub code: u16,
    pub body: Value,
}

impl Response {
    pub fn error(code: u16, error: &str) -> Self {
        let body = json!({ "error": error });
        Self { code, body }
    }

    /// Returns the response to a request whose record exists and could not be taken.
    pub fn for_existing(is_same_request: bool, code: Option<i32>, body: Option<Value>) -> Self {
        match code.zip(body) {
            _ if !is_same_request => Self::error(422, "key_reused"),
            Some((code, body)) => Self {
                code: code.try_into().unwrap(),
                body,
            },
            None => Self::error(409, "in_progress"),
        }
    }
}

/// Where a test can stop a worker.
#[derive(Debug, Clone, Copy)]
pub enum Stop {
    /// It has taken the lease and holds the row lock, but has not committed.
    TakingLease,
    /// It has committed the lease and is about to call the provider.
    BeforeCharge,
    /// The provider has handled its call, and nothing about that is stored.
    AfterCharge,
}

/// How a stopped worker goes on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fate {
    Continue,
    /// Its call to the provider times out.
    TimeOut,
    /// It drops its connection and writes nothing more.
    Die,
}

/// The worker was told to die.
pub struct Died;

struct Shared {
    schema: Schema,
    database: PgConnectOptions,
    provider_url: String,
    http: reqwest::Client,
    access_log: File,
    taking_lease: Barrier<Fate>,
    before_charge: Barrier<Fate>,
    after_charge: Barrier<Fate>,
}

impl Shared {
    fn barrier(&self, stop: Stop) -> &Barrier<Fate> {
        match stop {
            Stop::TakingLease => &self.taking_lease,
            Stop::BeforeCharge => &self.before_charge,
            Stop::AfterCharge => &self.after_charge,
        }
    }
}

/// One request, as the worker that handles it sees it.
pub struct Job {
    pub schema: Schema,
    pub key: String,
    pub purchase: Purchase,
    shared: Arc<Shared>,
}

impl Job {
    pub fn fingerprint(&self) -> String {
        format!("{}/{}", self.purchase.order, self.purchase.amount)
    }

    pub async fn pass(&self, stop: Stop) -> Result<Fate, Died> {
        match self.shared.barrier(stop).pass().await {
            Some(Fate::Die) => Err(Died),
            fate => Ok(fate.unwrap_or(Fate::Continue)),
        }
    }

    /// Calls the provider, always with the record's provider key. Returns `None` after a timeout.
    pub async fn charge(&self) -> Result<Option<Charge>, Died> {
        if self.pass(Stop::BeforeCharge).await? == Fate::TimeOut {
            return Ok(None);
        }
        let request = ChargeRequest {
            idempotency_key: self.schema.provider_key(&self.key),
            amount: self.purchase.amount,
            order_id: (self.schema == Schema::PaymentLast).then(|| self.purchase.order.clone()),
        };
        let url = format!("{}/payments", self.shared.provider_url);
        let sent = self.shared.http.post(url).json(&request).send().await;
        let charge = sent.unwrap().json().await.unwrap();
        Ok((self.pass(Stop::AfterCharge).await? != Fate::TimeOut).then_some(charge))
    }
}

/// A worker that waits at a [`Stop`], and the client that waits for it.
pub struct StoppedWorker {
    worker: Stopped<Fate>,
    client: JoinHandle<Response>,
}

impl StoppedWorker {
    /// Lets the worker go on, and returns what its client receives.
    pub async fn end(self, fate: Fate) -> Response {
        self.worker.send(fate).unwrap();
        self.client.await.unwrap()
    }
}

pub struct Service {
    url: String,
    shared: Arc<Shared>,
}

impl Service {
    pub async fn start(
        schema: Schema,
        database: PgConnectOptions,
        provider_url: &str,
        access_log: &Path,
    ) -> Self {
        let shared = Arc::new(Shared {
            schema,
            database,
            provider_url: provider_url.to_owned(),
            http: reqwest::Client::builder().no_proxy().build().unwrap(),
            access_log: File::options()
                .create(true)
                .append(true)
                .open(access_log)
                .unwrap(),
            taking_lease: Barrier::default(),
            before_charge: Barrier::default(),
            after_charge: Barrier::default(),
        });
        let app = Router::new()
            .route("/payments", post(handle))
            .with_state(Arc::clone(&shared));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/payments", listener.local_addr().unwrap());
        tokio::spawn(async move { axum::serve(listener, app).await.unwrap() });
        Self { url, shared }
    }

    /// Sends a client's request.
    pub fn post(&self, key: &str, purchase: &Purchase) -> JoinHandle<Response> {
        let request = self
            .shared
            .http
            .post(&self.url)
            .header("Idempotency-Key", key)
            .json(purchase);
        tokio::spawn(async move {
            let response = request.send().await.unwrap();
            Response {
                code: response.status().as_u16(),
                body: response.json().await.unwrap(),
            }
        })
    }

    /// Sends a client's request, and returns when its worker has reached `stop`.
    pub async fn post_until(&self, key: &str, purchase: &Purchase, stop: Stop) -> StoppedWorker {
        let arrival = self.shared.barrier(stop).close();
        let client = self.post(key, purchase);
        StoppedWorker {
            worker: arrival.await,
            client,
        }
    }

    /// Lets a stopped worker run until a later stop.
    pub async fn advance(&self, stopped: StoppedWorker, stop: Stop) -> StoppedWorker {
        let arrival = self.shared.barrier(stop).close();
        stopped.worker.send(Fate::Continue).unwrap();
        StoppedWorker {
            worker: arrival.await,
            client: stopped.client,
        }
    }
}

async fn handle(
    State(shared): State<Arc<Shared>>,
    headers: HeaderMap,
    Json(purchase): Json<Purchase>,
) -> (StatusCode, Json<Value>) {
    let job = Job {
        schema: shared.schema,
        key: headers["idempotency-key"].to_str().unwrap().to_owned(),
        purchase,
        shared: Arc::clone(&shared),
    };
    let mut database = PgConnection::connect_with(&shared.database).await.unwrap();
    let worked = if job.schema == Schema::PaymentLast {
        payment_last::work(&job, &mut database).await
    } else {
        payment_first::work(&job, &mut database).await
    };
    database.close().await.unwrap();
    // A proxy answers for a worker that died.
    let response = worked.unwrap_or_else(|Died| Response::error(502, "bad_gateway"));
    let line = json!({
        "time": wall_clock().timestamp_millis(),
        "req": { "method": "POST", "url": "/payments", "headers": { "idempotency-key": job.key } },
        "res": { "statusCode": response.code },
    });
    (&shared.access_log)
        .write_all(format!("{line}\n").as_bytes())
        .unwrap();
    (
        StatusCode::from_u16(response.code).unwrap(),
        Json(response.body),
    )
}
