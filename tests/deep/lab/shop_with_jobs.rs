//! The service with everything around it: provider and carrier. Jobs run only when a test says so.

use std::time::Duration;

use demo::carrier::ShippingCarrier;
use demo::provider::{DemoPaymentProvider, ProviderControl, ProviderFeatures};
use demo::service::{
    BackgroundJob, DemoPaymentService, HangInjector, InjectedHangPoint, JobRunSummary,
    RecoveryWorkerMode, ServiceFlawSet, ServiceOptions,
};
use mapping::named_query::NamedQuery;
use mapping::profile::{QueryProfile, SchemaInstallLevel};
use serde_json::{Value, json};
use sqlx::AssertSqlSafe;
use sqlx::postgres::{PgPool, PgPoolOptions};

use crate::support::cluster::{WatchedDatabase, fresh_database};

/// However busy the machine is, nothing here takes this long.
pub const LIMIT: Duration = Duration::from_mins(2);

pub struct ShopWithJobs {
    pub service: DemoPaymentService,
    pub provider: DemoPaymentProvider,
    pub carrier: ShippingCarrier,
    pub pool: PgPool,
    pub client: reqwest::Client,
    pub stalls: HangInjector,
    _database: WatchedDatabase,
}

/// What a client was told.
#[derive(Debug, Clone, PartialEq)]
pub struct ClientResponse {
    pub code: u16,
    pub body: Value,
    pub replayed: bool,
}

/// No job by itself; time-outs that a busy machine does not reach.
pub fn by_hand() -> ServiceOptions {
    ServiceOptions {
        lease: Duration::from_secs(4),
        provider_timeout: Duration::from_millis(1500),
        recoverer: RecoveryWorkerMode::Off {
            why: "tests recover by hand",
        },
        jobs: Vec::new(),
        connections: 4,
        ..ServiceOptions::default()
    }
}

impl ShopWithJobs {
    pub async fn open(name: &str) -> Self {
        Self::open_with(name, ProviderFeatures::default(), by_hand()).await
    }

    pub async fn open_with(
        name: &str,
        features: ProviderFeatures,
        options: ServiceOptions,
    ) -> Self {
        let database = fresh_database(name).await;
        let owner = database.admin_options();
        DemoPaymentService::create_schema(&owner, ServiceFlawSet::CORRECT)
            .await
            .unwrap();
        let provider = DemoPaymentProvider::start_with_features(features, 7)
            .await
            .unwrap();
        let carrier = ShippingCarrier::start().await.unwrap();
        let options = ServiceOptions {
            carrier: Some(carrier.url()),
            ..options
        };
        let service = DemoPaymentService::start(&owner, &provider.url(), &options)
            .await
            .unwrap();
        let pool = PgPoolOptions::new()
            .max_connections(4)
            .connect_with(owner)
            .await
            .unwrap();
        let client = reqwest::Client::builder()
            .no_proxy()
            .pool_max_idle_per_host(0)
            .build()
            .unwrap();
        sqlx::query("INSERT INTO stock (sku, free) VALUES ('tea', 3)")
            .execute(&pool)
            .await
            .unwrap();
        let stalls = service.hang_injection_handle();
        Self {
            service,
            provider,
            carrier,
            pool,
            client,
            stalls,
            _database: database,
        }
    }

    pub fn provider_control(&self) -> ProviderControl {
        self.provider.test_control_handle()
    }

    /// From now on the provider's webhooks reach the service.
    pub fn subscribe(&self) {
        self.provider_control()
            .set_webhook_urls(self.service.webhook_urls());
    }

    /// One pass of a job.
    pub async fn run(&self, job: BackgroundJob) -> JobRunSummary {
        self.service.background_jobs().run_once(job).await.unwrap()
    }

    /// One pass of a job that dies at `point`, while it works on `order`.
    pub async fn run_and_kill(&self, job: BackgroundJob, order: &str, point: InjectedHangPoint) {
        self.stalls.hang_next_request_for_order(order, point);
        let jobs = self.service.background_jobs();
        let pass = tokio::spawn(async move { jobs.run_once(job).await });
        assert!(
            self.stalls.wait_until_request_hangs(order, LIMIT).await,
            "{point:?} is reached"
        );
        pass.abort();
        assert!(pass.await.unwrap_err().is_cancelled());
        self.stalls.remove_hang_point(order);
    }

    pub async fn send(
        &self,
        method: reqwest::Method,
        path: &str,
        key: Option<&str>,
        body: &Value,
    ) -> ClientResponse {
        self.send_as("shop-eu", method, path, key, body).await
    }

    pub async fn send_as(
        &self,
        scope: &str,
        method: reqwest::Method,
        path: &str,
        key: Option<&str>,
        body: &Value,
    ) -> ClientResponse {
        let url = self.service.pod(0).unwrap().url();
        let mut request = self
            .client
            .request(method, format!("{url}{path}"))
            .header("x-scope", scope)
            .json(body);
        if let Some(key) = key {
            request = request.header("idempotency-key", key);
        }
        let answer = request.send().await.unwrap();
        let replayed = answer.headers().contains_key("idempotent-replayed");
        ClientResponse {
            code: answer.status().as_u16(),
            replayed,
            body: answer.json().await.unwrap(),
        }
    }

    pub async fn pay(&self, key: &str, order: &str, amount: i64) -> ClientResponse {
        let body = json!({"order_id": order, "amount": amount, "currency": "EUR", "customer_id": format!("cus_{order}")});
        self.send(reqwest::Method::POST, "/payments", Some(key), &body)
            .await
    }

    /// The payment's status and its record's, of an order with one payment.
    pub async fn state(&self, order: &str) -> (String, String) {
        sqlx::query_as("SELECT p.status, k.status FROM payments p JOIN idempotency_keys k USING (scope, key) WHERE p.order_id = $1")
            .bind(order)
            .fetch_one(&self.pool)
            .await
            .unwrap()
    }

    pub async fn count(&self, query: &'static str) -> i64 {
        sqlx::query_scalar(query)
            .fetch_one(&self.pool)
            .await
            .unwrap()
    }

    /// Waits until a query says so.
    pub async fn until(&self, query: &'static str, wanted: i64) {
        let look = async {
            while self.count(query).await != wanted {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        };
        assert!(
            tokio::time::timeout(LIMIT, look).await.is_ok(),
            "{query} never says {wanted}"
        );
    }

    /// Leases, turns and pauses are over: as if time had passed, without waiting for it.
    pub async fn much_later(&self) {
        for forward in [
            "UPDATE idempotency_keys SET locked_until = clock_timestamp() - interval '1 second' WHERE status = 'processing'",
            "UPDATE checkouts SET next_try_at = clock_timestamp() - interval '1 second'",
        ] {
            sqlx::query(forward).execute(&self.pool).await.unwrap();
        }
    }

    /// How many webhooks wait, as the console counts them.
    pub async fn waiting_webhooks(&self) -> i64 {
        let reference = QueryProfile::for_schema(
            &mapping::built_in::reference_schema(),
            SchemaInstallLevel::No,
        );
        let pulse = reference
            .query_statement(NamedQuery::Pulse)
            .unwrap()
            .sql()
            .to_owned();
        let rows = sqlx::query(AssertSqlSafe(pulse))
            .bind(0_i64)
            .bind(30_i64)
            .bind("null")
            .fetch_all(&self.pool)
            .await
            .unwrap();
        let webhooks = |row: &&sqlx::postgres::PgRow| {
            sqlx::Row::get::<String, _>(*row, "signal") == "webhooks"
        };
        rows.iter()
            .find(webhooks)
            .map_or(0, |row| sqlx::Row::get::<i64, _>(row, "count"))
    }

    /// What the console's rules find, all of them, over everything there is.
    pub async fn breaches(&self) -> Vec<String> {
        let policy = json!({
            "retention_s": 86_400, "retry_window_s": 60, "provider_timeout_s": 2, "outbox_limit_s": 3_600,
            "saga_limit_s": 3_600, "grace_s": 0,
        });
        let mut found = Vec::new();
        for file in QueryProfile::for_schema(
            &mapping::built_in::reference_schema(),
            SchemaInstallLevel::No,
        )
        .rules
        {
            let (id, rule) = (file.rule.id, file.checked.sql());
            let mut query = sqlx::query(AssertSqlSafe(rule))
                .bind(chrono::DateTime::UNIX_EPOCH)
                .bind(chrono::DateTime::from_timestamp(32_503_680_000, 0));
            if rule.contains("$3") {
                query = query.bind(&policy);
            }
            let rows: Vec<sqlx::postgres::PgRow> = query.fetch_all(&self.pool).await.unwrap();
            found.extend(
                rows.iter()
                    .map(|row| format!("{id} {}", sqlx::Row::get::<String, _>(row, "detail"))),
            );
        }
        found
    }
}
