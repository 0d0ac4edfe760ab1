//! Statements where each tenant numbers its own payments.

use serde_json::Value;

use crate::support::shop_builder::ShopBuilder;

const TABLES: &str = "
    CREATE SCHEMA shop;
    CREATE TABLE shop.payments (tenant text, id int, key text NOT NULL, cents int NOT NULL, currency text NOT NULL, status text NOT NULL,
      charge text, created_at timestamptz NOT NULL, PRIMARY KEY (tenant, id));
    INSERT INTO shop.payments SELECT tenant, id, key, 1000, 'EUR', 'processing', NULL, now() - interval '2 hours'
      FROM (VALUES ('north', 20, 'kn'), ('south', 20, 'ks'), ('south', 21, 'kt')) AS v (tenant, id, key);
    GRANT USAGE ON SCHEMA shop TO PUBLIC;
    GRANT SELECT ON shop.payments TO PUBLIC";

const MAPPING: &str = r#"
[schemas.shop.tables.payments]
from = "shop.payments"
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
[schemas.shop.tables.idempotency_keys]
from = "@payments"
key = "key"
scope = "tenant"
"#;

#[tokio::test(flavor = "multi_thread")]
async fn a_line_means_only_the_payment_of_the_tenant_that_it_names() {
    let shop = ShopBuilder::new(TABLES, MAPPING).await;
    let place = shop.machine();
    let state = |line: &str| -> Value {
        let text = format!("scope,payment,charge\n{line}\n");
        std::fs::write(place.path().join("stated.csv"), text).unwrap();
        place
            .run(&["resume", "--stated", "stated.csv", "--json"])
            .json()
    };
    for (line, key) in [
        ("north,20,none", "north/20"),
        ("south,20,none", "south/20"),
        (",21,none", "21"),
    ] {
        assert_eq!(state(line)["steps"][0]["key"], key, "{line}");
    }
    for (line, words) in [
        (",20,none", "payment north/20 or payment south/20"),
        ("north,21,none", "in the scope north"),
    ] {
        let planned = state(line);
        let why = planned["unusable_lines"][0]["why"].to_string();
        assert!(why.contains(words), "{planned}");
    }
    let typed = place.run(&["resume", "payment", "20"]);
    assert!(
        typed
            .complained
            .contains("payment north/20 or payment south/20"),
        "{typed:?}"
    );
}
