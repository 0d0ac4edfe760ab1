//! A service with one table and no lease, whose acquirer cannot be searched.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use chrono::{SubsecRound as _, TimeDelta};
use engine::clock;
use payments::time::Instant;
use serde_json::{Value, json};
use sqlx::{AssertSqlSafe, ConnectOptions as _, PgConnection};

use super::cluster::{WatchedDatabase, fresh_database};
use super::command::{Place, Ran};
use super::http::{MockServer, Request, Response};

/// The format of an export whose times are exact.
pub const WITH_ZONE: &str = "%FT%TZ";

/// How long ago the payments were made.
const AGE: TimeDelta = TimeDelta::hours(2);

const TABLE: &str = "
    CREATE TABLE payments (id int PRIMARY KEY, cents int NOT NULL, currency text NOT NULL, status text NOT NULL,
      charge text, created_at timestamptz NOT NULL)";

const MAPPING: &str = r#"
[environments.staging]
kind = "staging"
schema = "shop"
[policy]
plan_life = "1h"
last_send_after = "10m"
[schemas.shop.tables.payments]
from = "public.payments"
id = "id"
amount = "cents"
amount_unit = "minor"
currency = "currency"
status = "status"
open = ["processing"]
succeeded = ["paid"]
failed = ["failed"]
provider_ref = "charge"
created_at = "created_at"
[schemas.shop.finish.adopt]
payments = { status = "paid", charge = "{ref}" }
[schemas.shop.finish.fail]
payments = { status = "failed" }
[schemas.shop.finish]
late_worker = "guarded"
"#;

const ADAPTER: &str = r#"
name = "acquirer"
amounts = "minor"
currency = "EUR"
settle = "1m"
not_found = { status = 404, pointer = "/error", value = "not_found" }
status = { succeeded = ["APPROVED"], failed = ["DECLINED"], reversed = ["REFUNDED"] }
"#;

/// The acquirer shows a charge only to those who know its id.
pub const BY_ID: &str = r#"
fields = { ref = "/id", status = "/state", amount = "/cents", reference = "/merchant_ref", created = "/time" }
[[lookup]]
name = "ref"
match = "ref"
path = "/charges/{provider_ref}"
answer = "one"
consistency = "strong"
"#;

/// The acquirer is asked by our payment's id, and shows no amount.
pub const STATUS_ONLY: &str = r#"
fields = { ref = "/id", status = "/state" }
[[lookup]]
name = "reference"
match = "reference"
path = "/status/{payment}"
answer = "one"
consistency = "strong"
"#;

/// The charges by their ids.
type Charges = Arc<Mutex<BTreeMap<String, Value>>>;

pub struct AcquirerService {
    /// The machine of the operator, kim.
    pub place: Place,
    /// The machine of the approver, lee.
    pub approver: Place,
    charges: Charges,
    /// The time at which the payments were made.
    began: Instant,
    _acquirer: MockServer,
    database: WatchedDatabase,
}

impl AcquirerService {
    /// Starts a service whose payments 1 to 3 are paid with the charges `tx_1` to `tx_3`, of 10.00 EUR each.
    pub async fn start(lookups: &str) -> Self {
        Self::start_with(Some(lookups)).await
    }

    /// Like [`Self::start`], with a configuration that names no provider.
    pub async fn without_adapter() -> Self {
        Self::start_with(None).await
    }

    async fn start_with(lookups: Option<&str>) -> Self {
        let mut database = fresh_database("acquirer").await;
        let mut owner = database.admin_options().connect().await.unwrap();
        demo::sql::execute_script(&mut owner, TABLE).await.unwrap();
        let provider = lookups.and(Some("acquirer"));
        let staff = super::staging::install_for(provider, &mut database, MAPPING).await;
        let charges = Charges::default();
        let shown = Arc::clone(&charges);
        let acquirer = MockServer::start(move |request: &Request| answer(&shown, request)).await;
        let section = format!(
            "[providers.acquirer]\nfile = 'acquirer.toml'\nbase_url = '{}'\nrequests_per_second = 1000\n",
            acquirer.url()
        );
        let config = format!("{}{MAPPING}", provider.map_or("", |_| &section));
        let lookups = lookups.unwrap_or_default();
        let machine = |name, url| {
            Place::new()
                .with("UNSTUCK_DATABASE_URL", url)
                .with("UNSTUCK_OPERATOR", name)
                .file("acquirer.toml", &format!("{ADAPTER}{lookups}"))
                .file("unstuck.toml", &config)
        };
        let service = Self {
            place: machine("kim", &staff.operator_url),
            approver: machine("lee", &staff.approver_url),
            charges,
            began: (clock::now().0 - AGE).trunc_subsecs(0),
            _acquirer: acquirer,
            database,
        };
        service
            .sql("SELECT unstuck.set_limit('last_send_after_s', 600)::text")
            .await;
        for payment in 1..=3 {
            service.strand(payment, 1000).await;
            service.charge(payment, 1000, &json!({}));
        }
        service
            .sql("UPDATE payments SET status = 'paid', charge = 'tx_' || id")
            .await;
        service
    }

    /// Adds a payment whose worker died before it could store anything.
    pub async fn strand(&self, payment: u32, cents: u32) {
        let began = self.began;
        self.sql(&format!(
            "INSERT INTO payments VALUES ({payment}, {cents}, 'EUR', 'processing', NULL, '{began}')"
        ))
        .await;
    }

    /// Makes the charge `tx_PAYMENT`, with some of its fields replaced.
    pub fn charge(&self, payment: u32, cents: u32, fields: &Value) {
        let id = format!("tx_{payment}");
        let time = self.began + TimeDelta::seconds(1);
        let charge = json!({ "id": id, "state": "APPROVED", "cents": cents, "time": time });
        let charge = super::stripe::with_fields(charge, fields);
        self.charges.lock().unwrap().insert(id, charge);
    }

    /// Moves a payment by this many seconds, so that it began after the others.
    pub async fn delay(&self, payment: u32, seconds: i64) -> Instant {
        let began = self.began + TimeDelta::seconds(seconds);
        self.sql(&format!(
            "UPDATE payments SET created_at = '{began}' WHERE id = {payment}"
        ))
        .await;
        began
    }

    /// Loads an export of all charges, whose times are written in this format and shifted by this many hours.
    pub fn load_export(&self, format: &str, hours: i64) {
        let line = |charge: &Value| {
            let time: Instant = charge["time"].as_str().unwrap().parse().unwrap();
            let time = (time + TimeDelta::hours(hours)).format(format);
            let id = charge["id"].as_str().unwrap();
            format!("{id},charge,{},EUR,{time}\n", charge["cents"])
        };
        let lines: String = self.charges.lock().unwrap().values().map(line).collect();
        let text = format!("ref,type,amount_minor,currency,at\n{lines}");
        std::fs::write(self.place.path().join("export.csv"), text).unwrap();
        let words = [
            "reconcile",
            "--provider",
            "generic",
            "--name",
            "acquirer",
            "export.csv",
        ];
        let ran = self.place.run(&words);
        assert!(ran.code < 3, "{ran:?}");
    }

    /// Plans from a file with these lines under the header `payment,charge`.
    pub fn state(&self, lines: &str) -> Ran {
        let file = self.place.path().join("stated.csv");
        std::fs::write(file, format!("payment,charge\n{lines}\n")).unwrap();
        self.place
            .run(&["resume", "--stated", "stated.csv", "--act", "--json"])
    }

    pub fn apply(&self, plan: &str) -> Ran {
        let reason = "Read in the acquirer's portal";
        self.place.run(&[
            "resume", "--apply", plan, "--act", "--reason", reason, "--ticket", "INC-7",
        ])
    }

    pub fn approve(&self, plan: &str) -> Ran {
        self.approver.run(&["resume", "--approve", plan, "--act"])
    }

    /// Asks for approval of the plan that `planned` has printed, gets it, and applies the plan.
    #[track_caller]
    pub fn carry_out(&self, planned: &Ran) {
        let plan = plan_of(planned).unwrap_or_else(|| panic!("{planned:?}"));
        let asked = self.apply(&plan);
        assert!(asked.output.contains("--approve"), "{asked:?}");
        for ran in [self.approve(&plan), self.apply(&plan)] {
            assert_eq!(ran.code, 0, "{ran:?}");
        }
    }

    /// Returns the id, status and charge of each payment but the first three.
    pub async fn rows(&self) -> Vec<String> {
        self.sql("SELECT concat_ws(' ', id, status, charge) FROM payments WHERE id > 3 ORDER BY id")
            .await
    }

    /// Runs a statement as the owner, and returns the texts that it selects.
    pub async fn sql(&self, statement: &str) -> Vec<String> {
        let query = sqlx::query_scalar(AssertSqlSafe(statement));
        let mut owner = self.connect_as_owner().await;
        query.fetch_all(&mut owner).await.unwrap()
    }

    pub async fn connect_as_owner(&self) -> PgConnection {
        self.database.admin_options().connect().await.unwrap()
    }
}

pub fn plan_of(planned: &Ran) -> Option<String> {
    planned.json()["plan"].as_str().map(str::to_owned)
}

fn answer(charges: &Charges, request: &Request) -> Response {
    let charges = charges.lock().unwrap();
    let shown = match request.path.strip_prefix("/status/") {
        Some(payment) => charges
            .get(&format!("tx_{payment}"))
            .map(|charge| json!({ "id": charge["id"], "state": charge["state"] })),
        None => charges
            .get(request.path.trim_start_matches("/charges/"))
            .cloned(),
    };
    shown.map_or((404, json!({ "error": "not_found" })), |charge| {
        (200, charge)
    })
}
