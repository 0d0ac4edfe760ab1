//! Built-in providers from end to end: the real binary, a shop's own table, and gateways on loopback.

mod adyen;
mod card;
mod commands;
mod exported;
mod gateway;
mod reported;
mod request_keys;
mod resume;
pub(crate) mod two_providers;

use serde_json::Value;

use crate::support::command::Place;
use crate::support::shop_builder::ShopBuilder;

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
async fn open_shop(tables: &str, mapping: &str, providers: &str) -> ShopBuilder {
    let tables =
        format!("{PAYMENTS}; {tables}; GRANT SELECT ON ALL TABLES IN SCHEMA shop TO PUBLIC");
    let finish = if mapping.contains(".finish]") {
        ""
    } else {
        FINISH
    };
    let config = format!(
        "[environments.demo]\nkind = 'demo'\nschema = 'shop'\n\
         [policy]\nplan_life = '1h'\nlast_send_after = '15m'\n{providers}\n{mapping}{finish}"
    );
    let shop = ShopBuilder::new(&tables, &config).await;
    shop.install().await;
    shop
}

/// Returns `ID STATUS CHARGE` of each payment.
async fn payment_rows(shop: &mut ShopBuilder) -> String {
    let rows = "SELECT string_agg(concat_ws(' ', id, status, charge), ', ' ORDER BY id) FROM shop.payments";
    shop.ground.text(rows).await
}

fn triage(place: &Place, order: &str, language: &str) -> Value {
    place
        .run(&[
            "triage",
            order,
            "--lookup",
            "--json",
            "--language",
            language,
        ])
        .json()
}

/// Plans a resume of one payment, and returns its step and the plan's id.
#[track_caller]
fn plan(place: &Place, payment: &str) -> (String, String) {
    let planned = place.run(&["resume", "payment", payment, "--json"]).json();
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    (text(&planned["steps"][0]["step"]), text(&planned["plan"]))
}

#[track_caller]
fn apply(place: &Place, plan: &str, result: &str) {
    let reason = "The provider's answer is final";
    let ran = place.run(&[
        "resume", "--apply", plan, "--act", "--reason", reason, "--ticket", "INC-1", "--json",
    ]);
    assert_eq!(ran.json()["steps"][0]["result"], result, "{ran:?}");
}

#[track_caller]
fn assert_answer(answer: &Value, verdict: &str, next: &str) {
    let got = (answer["verdict"].as_str(), answer["next"].as_str());
    assert_eq!(got, (Some(verdict), Some(next)), "{answer}");
}
