//! Built-in providers from end to end: the real binary, a shop's own table, and gateways on loopback.

mod adyen;
mod card;
mod commands;
mod gateway;
mod resume;

use serde_json::Value;
use sqlx::ConnectOptions as _;
use store::install;
use store::options::StoreOptions;

use crate::support::acting::described;
use crate::support::command::{Place, Ran};
use crate::support::store::{Ground, Tables, demo};

const PAYMENTS: &str = "
    CREATE SCHEMA shop;
    CREATE TABLE shop.payments (
      id text PRIMARY KEY, order_id text NOT NULL, provider text NOT NULL, status text NOT NULL, amount bigint NOT NULL,
      currency text NOT NULL, charge text, created_at timestamptz NOT NULL);
    GRANT USAGE ON SCHEMA shop TO PUBLIC";

/// The writes of a shop whose mapping has none.
const FINISH: &str = r#"
    [schemas.shop.finish]
    late_worker = "guarded"
    adopt.payments = { status = "paid", charge = "{ref}" }
    fail.payments = { status = "failed" }
"#;

/// A shop with schema `unstuck` installed, whose resumes write its own table.
struct Shop {
    ground: Ground,
    config: String,
}

impl Shop {
    async fn open(tables: &str, mapping: &str, providers: &str) -> Self {
        let mut ground = Ground::new(Tables::Plain).await;
        ground.run(PAYMENTS).await;
        ground.run(tables).await;
        ground
            .run("GRANT SELECT ON ALL TABLES IN SCHEMA shop TO PUBLIC")
            .await;
        let finish = if mapping.contains(".finish]") {
            ""
        } else {
            FINISH
        };
        let mapping = format!("{mapping}{finish}");
        let owner = StoreOptions::new(ground.database.admin_options());
        let described = described(&mapping);
        let script = Box::pin(install::generate_install_script(
            Some(&described),
            &owner,
            install::CitusWrites::AsInstalled,
        ))
        .await;
        install::execute_install_script(&owner, &script.unwrap(), &demo())
            .await
            .unwrap();
        let config = format!(
            "[environments.demo]\nkind = 'demo'\nschema = 'shop'\n\
             [policy]\nplan_life = '1h'\nlast_send_after = '15m'\n{providers}\n{mapping}"
        );
        Self { ground, config }
    }

    /// The machine of a person with a new login in `role`.
    async fn machine(&mut self, name: &str, role: &str) -> Place {
        let database = &mut self.ground.database;
        let login = database.create_login(name, &[role]).await.unwrap();
        let url = database.login_options(&login).to_url_lossy();
        Place::new()
            .with("UNSTUCK_DATABASE_URL", url.as_str())
            .with("UNSTUCK_OPERATOR", name)
            .file("unstuck.toml", &self.config)
    }

    /// `ID STATUS CHARGE` of each payment.
    async fn rows(&mut self) -> String {
        let rows = "SELECT string_agg(concat_ws(' ', id, status, charge), ', ' ORDER BY id) FROM shop.payments";
        self.ground.text(rows).await
    }
}

#[track_caller]
fn json(ran: &Ran) -> Value {
    serde_json::from_str(&ran.output).unwrap_or_else(|_| panic!("{ran:?}"))
}

fn triage(place: &Place, order: &str, language: &str) -> Value {
    json(&place.run(&[
        "triage",
        order,
        "--lookup",
        "--json",
        "--language",
        language,
    ]))
}

/// Plans a resume of one payment, and returns its step and the plan's id.
#[track_caller]
fn plan(place: &Place, payment: &str) -> (String, String) {
    let planned = json(&place.run(&["resume", "payment", payment, "--json"]));
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    (text(&planned["steps"][0]["step"]), text(&planned["plan"]))
}

#[track_caller]
fn apply(place: &Place, plan: &str, result: &str) {
    let reason = "The provider's answer is final";
    let ran = place.run(&[
        "resume", "--apply", plan, "--act", "--reason", reason, "--ticket", "INC-1", "--json",
    ]);
    assert_eq!(json(&ran)["steps"][0]["result"], result, "{ran:?}");
}

#[track_caller]
fn assert_answer(answer: &Value, verdict: &str, next: &str) {
    let got = (answer["verdict"].as_str(), answer["next"].as_str());
    assert_eq!(got, (Some(verdict), Some(next)), "{answer}");
}
