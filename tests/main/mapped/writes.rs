//! A resume writes what the service would have written, or nothing.

mod orders;
mod own_sql;
mod races;
mod runs;
mod shapes;
mod unlinked;
mod values;

use serde_json::Value;

use super::service::{MAPPING, Service};

/// Gives the orders a status and the records an expiry, and adds a table of events.
const CHANGES: &str = "
    ALTER TABLE baskets DROP is_paid, ADD state text NOT NULL DEFAULT 'open', ADD version int NOT NULL DEFAULT 1, ADD removed boolean;
    ALTER TABLE requests ADD expires timestamptz DEFAULT now() - interval '1 minute', ADD body text;
    CREATE TABLE events (id serial PRIMARY KEY, charge int NOT NULL, topic text NOT NULL, made timestamptz DEFAULT now());";

const RENEWS: &str = r#", expires = { sql = "{now} + interval '24 hours'" }"#;
const PAYS_ORDER: &str = r#"orders = { state = "paid" }"#;
const ANNOUNCES: &str = r#"insert."shop.events" = { charge = "{payment}", topic = "paid" }"#;
const FAILS_PAYMENT: &str = r#"payments = { state = "declined", psp_id = "{ref}" }"#;

fn mapping() -> String {
    let tables = MAPPING.replace(
        r#"response_code = "code""#,
        "response_code = 'code'\nexpires_at = 'expires'",
    );
    format!(
        r#"{tables}
        [schemas.till.tables.orders]
        from = "shop.baskets"
        id = "id"
        status = "state"
        paid = ["paid"]
        attempt = "version"
        only = {{ where = "removed IS NOT TRUE" }}
        [schemas.till.finish]
        late_worker = "guarded"
        [schemas.till.finish.adopt]
        idempotency_keys = {{ phase = "over", code = 201{RENEWS} }}
        payments = {{ state = "paid", psp_id = "{{ref}}" }}
        {PAYS_ORDER}
        {ANNOUNCES}
        [schemas.till.finish.fail]
        idempotency_keys = {{ phase = "over", code = 402{RENEWS} }}
        {FAILS_PAYMENT}
        orders = {{ state = "payment_failed" }}
        "#
    )
}

/// A shop in which `k-0` paid order `b-0`, and the requests `k-1` to `k-{stuck}` died after their charges.
async fn shop(changes: &str, mapping: &str, stuck: usize) -> Service {
    let mut service = Box::pin(Service::altered(&format!("{CHANGES}{changes}"), mapping)).await;
    service.pay("k-0", "b-0", "ch_0").await;
    service
        .ground
        .run("INSERT INTO shop.baskets (id, number, state) VALUES ('b-0', 'NO-0', 'paid')")
        .await;
    for n in 1..=stuck {
        crash(&mut service, n).await;
        service
            .provider
            .charge(&format!("ch_{n}"), &format!("k-{n}"), 2500);
    }
    service
}

async fn crash(service: &mut Service, n: usize) {
    service.crash(&format!("k-{n}"), &format!("b-{n}")).await;
    let order = format!("INSERT INTO shop.baskets (id, number) VALUES ('b-{n}', 'NO-{n}')");
    service.ground.run(&order).await;
}

#[track_caller]
fn plan_all(service: &Service) -> String {
    let planned = service.json(&["resume", "--all"]);
    planned["plan"]
        .as_str()
        .unwrap_or_else(|| panic!("{planned}"))
        .to_owned()
}

fn apply_arguments(plan: &str) -> [&str; 8] {
    [
        "resume",
        "--apply",
        plan,
        "--act",
        "--reason",
        "The provider's answer is final",
        "--ticket",
        "INC-1",
    ]
}

/// Returns one field of every step, in the order of their keys.
#[track_caller]
fn of_steps(printed: &Value, field: &str) -> Vec<String> {
    let mut steps = printed["steps"].as_array().unwrap().clone();
    steps.sort_by_key(|step| step["key"].to_string());
    steps
        .iter()
        .map(|step| step[field].as_str().unwrap().to_owned())
        .collect()
}

/// Applies a plan, asserts its results, and returns what was printed.
#[track_caller]
fn apply(service: &Service, plan: &str, results: &[&str]) -> String {
    let printed = service.json(&apply_arguments(plan));
    assert_eq!(of_steps(&printed, "result"), results, "{printed}");
    printed.to_string()
}

#[track_caller]
fn assert_refused(service: &Service, key: &str, reason: &str) {
    let planned = service.json(&["resume", "acme", key]);
    assert_eq!(of_steps(&planned, "step"), ["refuse"], "{planned}");
    assert!(planned.to_string().contains(reason), "{planned}");
}

/// The status and version of every order but the first.
async fn orders(service: &mut Service) -> String {
    let all = "SELECT string_agg(state || ' ' || version, ', ' ORDER BY id) FROM shop.baskets WHERE id <> 'b-0'";
    service.ground.text(all).await
}

/// The status of every payment but the first.
async fn payments(service: &mut Service) -> String {
    let all = "SELECT string_agg(state, ' ' ORDER BY id) FROM shop.charges WHERE token <> 'k-0'";
    service.ground.text(all).await
}
