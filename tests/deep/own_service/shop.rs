//! One test's database, service and provider, and the payment that the test is about.

use std::time::Duration;

use demo::cluster::TemporaryDatabase;
use regex::Regex;
use sqlx::postgres::PgConnectOptions;
use sqlx::{AssertSqlSafe, ConnectOptions as _, Connection as _, PgConnection};
use tempfile::TempDir;
use tokio::task::{JoinHandle, spawn_blocking};

use super::operator::{Operator, Report};
use super::schema::Schema;
use super::service::{Fate, Purchase, Response, Service, Stop, StoppedWorker};
use crate::support::barrier::Stopped;
use crate::support::cluster::{WatchedDatabase, fresh_database};
use crate::support::command::Place;
use crate::support::generic_provider::Provider;
use crate::support::{PATIENCE, now};

pub const KEY: &str = "k-lamp";
pub const ORDER: &str = "o-lamp";
/// No other payment has this amount.
pub const AMOUNT: i64 = 4_250;

fn purchase() -> Purchase {
    Purchase {
        order: ORDER.to_owned(),
        amount: AMOUNT,
    }
}

pub struct Shop {
    pub schema: Schema,
    pub provider: Provider,
    pub service: Service,
    admin: PgConnection,
    database: WatchedDatabase,
    configuration: String,
    /// The ending of the installed roles' names, which they have in a second database of a server.
    role_suffix: String,
    logs: TempDir,
}

impl Shop {
    pub async fn open(schema: Schema) -> Self {
        Self::with_configuration(schema, &schema.configuration()).await
    }

    /// Starts the service, lets it take three ordinary payments, and installs schema `unstuck`.
    pub async fn with_configuration(schema: Schema, configuration: &str) -> Self {
        let database = fresh_database("a team's own service").await;
        let mut admin = database.admin_options().connect().await.unwrap();
        demo::sql::execute_script(&mut admin, &schema.tables())
            .await
            .unwrap();
        let logs = tempfile::tempdir().unwrap();
        let access_log = logs.path().join("access.log");
        let provider = Provider::start().await;
        if configuration.contains("[environments.production]") {
            provider.go_live();
        }
        let service = Service::start(
            schema,
            database.admin_options(),
            provider.address(),
            &access_log,
        )
        .await;
        for number in 1..=3 {
            let purchase = Purchase {
                order: format!("o-{number}"),
                amount: 1_000 + number,
            };
            let response = service
                .post(&format!("k-{number}"), &purchase)
                .await
                .unwrap();
            assert_eq!(response.code, 201);
        }
        let configuration = configuration
            .replace("PROVIDER_URL", provider.address())
            .replace("ACCESS_LOG", access_log.to_str().unwrap());
        let role_suffix = install(&database, &configuration).await;
        Self {
            schema,
            provider,
            service,
            admin,
            database,
            configuration,
            role_suffix,
            logs,
        }
    }

    /// Creates a login that is a member of one installed role.
    pub async fn create_login(&mut self, name: &str, role: &str) -> PgConnectOptions {
        let role = format!("{role}{}", self.role_suffix);
        let login = self.database.create_login(name, &[&role]).await.unwrap();
        self.database.login_options(&login)
    }

    /// Creates an operator, and checks that the database refuses the operator's own writes.
    pub async fn operator(&mut self, name: &str) -> Operator {
        self.member(name, "unstuck_operator").await
    }

    pub async fn member(&mut self, name: &str, role: &str) -> Operator {
        let login = self.create_login(name, role).await;
        let mut connection = login.connect().await.unwrap();
        for table in [self.schema.record_table(), "payments"] {
            let update = format!("UPDATE {table} SET status = 'x'");
            let error = demo::sql::execute_script(&mut connection, &update)
                .await
                .unwrap_err();
            assert!(error.to_string().contains("permission denied"), "{error}");
        }
        connection.close().await.unwrap();
        Operator::new(
            name,
            login.to_url_lossy().as_str(),
            &self.configuration,
            self.schema.scope(),
        )
    }

    /// Sends the client's request, or a retry of it.
    pub async fn pay(&self) -> Response {
        self.service.post(KEY, &purchase()).await.unwrap()
    }

    pub async fn pay_until(&self, stop: Stop) -> StoppedWorker {
        self.service.post_until(KEY, &purchase(), stop).await
    }

    /// Kills the worker after its call to the provider, and lets half an hour pass.
    pub async fn crash_after_charge(&mut self) {
        self.pay_until(Stop::AfterCharge).await.end(Fate::Die).await;
        self.pass_minutes(30).await;
    }

    /// Moves every timestamp back. This changes the row versions, so a test must do it before it plans.
    pub async fn pass_minutes(&mut self, minutes: i64) {
        let table = self.schema.record_table();
        let lease = self.schema.lease_column();
        let span = format!("interval '{minutes} minutes'");
        self.run(&format!(
            "UPDATE {table} SET created_at = created_at - {span}, {lease} = {lease} - {span};
             UPDATE payments SET created_at = created_at - {span}"
        ))
        .await;
        self.provider.backdate(minutes);
    }

    pub fn forget_failed_requests(&self) {
        let file = self.logs.path().join("access.log");
        let log = std::fs::read_to_string(&file).unwrap();
        let lines = log.split_inclusive('\n');
        let kept: String = lines.filter(|line| !line.contains(":502}")).collect();
        std::fs::write(file, kept).unwrap();
    }

    /// Starts to apply a plan, and returns when the provider holds back its response to the last look. Everything that
    /// the binary checks by itself has passed by then, and the intent is not logged yet.
    pub async fn apply_until_last_look(
        &self,
        operator: &Operator,
        plan: &str,
    ) -> (Stopped<()>, JoinHandle<Report>) {
        let key = self.schema.provider_key(KEY);
        let stored_look_up = self.provider.stop_look_up(&key);
        let applying = operator.start_apply(plan);
        let stored_look_up = stored_look_up.await;
        let last_look = self.provider.stop_look_up(&key);
        stored_look_up.send(()).unwrap();
        (last_look.await, applying)
    }

    /// Waits until an action whose intent is logged waits for a lock, or has given up waiting.
    pub async fn wait_for_blocked_action(&mut self, action: &str) {
        let query = format!(
            "SELECT (EXISTS (SELECT 1 FROM pg_stat_activity
                       WHERE datname = current_database() AND wait_event_type = 'Lock' AND query LIKE '%do_{action}%')
               OR EXISTS (SELECT 1 FROM unstuck.action_log WHERE action = '{action}' AND entry = 'outcome'))::text"
        );
        let deadline = now() + PATIENCE;
        while self.text(&query).await != "true" {
            assert!(now() < deadline, "{action} never waited for a lock");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    /// Returns the log's entries for an action, such as `intent, outcome done`.
    pub async fn logged(&mut self, action: &str) -> String {
        self.text(&format!(
            "SELECT coalesce(string_agg(concat_ws(' ', entry, CASE entry WHEN 'outcome' THEN result END), ', ' ORDER BY id), '')
             FROM unstuck.action_log WHERE action = '{action}'"
        ))
        .await
    }

    /// Returns the values of the service's rows.
    pub async fn row_values(&mut self) -> String {
        self.dump_rows("t::text").await
    }

    /// Returns the service's rows with their `xmin`, so that any write shows.
    pub async fn row_versions(&mut self) -> String {
        self.dump_rows("t::text || t.xmin::text").await
    }

    async fn dump_rows(&mut self, expression: &str) -> String {
        let table = self.schema.record_table();
        self.text(&format!(
            "SELECT (SELECT string_agg({expression}, E'\\n' ORDER BY key) FROM {table} t)
               || (SELECT string_agg({expression}, E'\\n' ORDER BY id) FROM payments t)"
        ))
        .await
    }

    /// Returns the status and the charge of each payment row of the order.
    pub async fn payments(&mut self) -> String {
        let charge = if self.schema == Schema::PaymentLast {
            "charge_id"
        } else {
            "provider_ref"
        };
        self.text(&format!(
            "SELECT coalesce(string_agg(concat_ws(' ', status, {charge}), ', ' ORDER BY id), '') FROM payments WHERE order_id = '{ORDER}'"
        ))
        .await
    }

    /// Asserts that there is one charge and one payment row, that the row is paid with that charge, and that a retry
    /// gets the stored 201 without reaching the provider. `calls` is how often the test let a worker call it.
    pub async fn assert_paid_once(&mut self, calls: usize) {
        let retry = self.pay().await;
        let charges = self.provider.successful_charges(AMOUNT);
        let [charge] = charges.as_slice() else {
            panic!("expected one charge: {charges:?}");
        };
        let field = if self.schema == Schema::PaymentLast {
            "charge_id"
        } else {
            "id"
        };
        assert_eq!(
            (retry.code, retry.body[field].as_str()),
            (201, Some(charge.as_str())),
            "{retry:?}"
        );
        assert_eq!(self.payments().await, format!("succeeded {charge}"));
        assert_eq!(
            self.provider.count_requests(&self.schema.provider_key(KEY)),
            calls
        );
    }

    pub async fn connect_as_admin(&self) -> PgConnection {
        self.database.admin_options().connect().await.unwrap()
    }

    pub async fn run(&mut self, script: &str) {
        demo::sql::execute_script(&mut self.admin, script)
            .await
            .unwrap();
    }

    pub async fn text(&mut self, query: &str) -> String {
        let query = sqlx::query_scalar(AssertSqlSafe(query.to_owned()));
        query.fetch_one(&mut self.admin).await.unwrap()
    }
}

/// Runs `unstuck install --apply`, and returns the ending of the roles' names.
async fn install(database: &TemporaryDatabase, configuration: &str) -> String {
    let url = database.admin_options().to_url_lossy();
    let place = Place::new()
        .file("unstuck.toml", configuration)
        .with("UNSTUCK_DATABASE_URL", url.as_str())
        .with("UNSTUCK_INSTALL_DATABASE_URL", url.as_str());
    let kind = if configuration.contains("[environments.production]") {
        "production"
    } else {
        "staging"
    };
    let arguments = ["install", "--apply", "--kind", kind, "--environment", kind];
    let ran = spawn_blocking(move || place.run(&arguments)).await.unwrap();
    assert_eq!(ran.code, 0, "{ran:?}");
    let advice = Regex::new(r"GRANT unstuck_operator(\w*)").unwrap();
    let found = advice
        .captures(&ran.output)
        .unwrap_or_else(|| panic!("{ran:?}"));
    found[1].to_owned()
}
