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

#[tokio::test(flavor = "multi_thread")]
async fn headers_and_ids_are_read_as_people_and_spreadsheets_write_them() {
    let more = "INSERT INTO shop.payments SELECT 'south', id, 'k' || id, 1000, 'EUR', 'processing', NULL, now() - interval '2 hours'
        FROM unnest(ARRAY[2, 2000, 2101]) AS id";
    let shop = ShopBuilder::new(&format!("{TABLES}; {more}"), MAPPING).await;
    let place = shop.machine();
    let state = |text: &str| -> Value {
        std::fs::write(place.path().join("stated.csv"), text).unwrap();
        place
            .run(&["resume", "--stated", "stated.csv", "--json"])
            .json()
    };
    for (text, key) in [
        ("payment_id,charge_id\n002101,none", "2101"),
        ("Payment ID,Charge ID,proposed\n2101.0,none,tx_1", "2101"),
        ("id,charge\n\"2,101\",none", "2101"),
        ("id;payment;charge\n2;2.101,00;none", "2101"),
        ("payment,charge\npayment/2101,none", "2101"),
        ("payment,charge\npayment/south/20,none", "south/20"),
        ("Tenant,payment,charge\nnorth,020,none", "north/20"),
        ("scope,key,charge\npayment,2101.0,none", "2101"),
    ] {
        let planned = state(text);
        assert_eq!(planned["steps"][0]["key"], key, "{text}: {planned}");
        assert_eq!(planned["unusable_lines"], serde_json::json!([]), "{text}");
    }
    for (lines, words) in [
        (",2.000,none", "payment 2 or payment 2000"),
        (",2101,none\n,02101,tx_1", "different statements"),
        ("north,south/20,none", "has no payment south/20"),
        (",2101,\"5,100,040\"", "formatted the id"),
        (",21.5,none", "has no payment 21.5"),
        (",2.1E+3,none", "its digits are lost"),
    ] {
        let planned = state(&format!("scope,payment,charge\n{lines}"));
        let why = planned["unusable_lines"][0]["why"].to_string();
        assert!(why.contains(words), "{lines}: {planned}");
        assert_eq!(planned["steps"], serde_json::json!([]), "{lines}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_uuid_in_capitals_keeps_its_statement() {
    const ID: &str = "0b9e2c1a-77de-4f0a-9c3b-5d1e8a6f42ab";
    for column_type in ["uuid", "text"] {
        let change = format!(
            "DELETE FROM shop.payments WHERE id = 20; ALTER TABLE shop.payments ALTER id TYPE {column_type} USING '{ID}'"
        );
        let shop = ShopBuilder::new(&format!("{TABLES}; {change}"), MAPPING).await;
        let steps_for = |id: &str| {
            let place = shop
                .machine()
                .file("stated.csv", &format!("payment,charge\n{id},none\n"));
            place
                .run(&["resume", "--stated", "stated.csv", "--json"])
                .json()["steps"][0]
                .clone()
        };
        let (clean, capitals) = (steps_for(ID), steps_for(&ID.to_uppercase()));
        assert_eq!(capitals["key"], ID);
        assert_eq!(capitals["detail"], clean["detail"]);
    }
}
