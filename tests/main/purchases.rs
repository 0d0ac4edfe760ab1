//! Small shops on tables of their own, asked through the binary: whose purchase a charge is, the payer as a second
//! unit, and what is on a refund sheet.

use serde_json::{Value, json};

use crate::support::command::Place;
use crate::support::shop_builder::ShopBuilder;
use crate::support::store::Ground;
use crate::support::stripe::{Stripe, intent, seconds_ago, with_fields};

const HOUR: i64 = 3_600;
const DAY: i64 = 24 * HOUR;
const PRICE: i64 = 2_500;

const TABLES: &str = "
    CREATE SCHEMA shop;
    CREATE TABLE shop.payments (
      id text PRIMARY KEY, order_id text, customer text, cents bigint, status text, intent text, made timestamptz);
    CREATE TABLE shop.refunds (id serial PRIMARY KEY, payment text, cents bigint, status text, made timestamptz);
    GRANT USAGE ON SCHEMA shop TO PUBLIC;
    GRANT SELECT ON ALL TABLES IN SCHEMA shop TO PUBLIC;";

const MAPPING: &str = r#"
    [schemas.shop.tables.refunds]
    from = "shop.refunds"
    id = "id"
    payment_id = "payment"
    amount = "cents"
    amount_unit = "minor"
    status = "status"
    created_at = "made"

    [schemas.shop.tables.payments]
    from = "shop.payments"
    id = "id"
    order_id = "order_id"
    order_paid = "once"
    customer_id = "customer"
    amount = "cents"
    amount_unit = "minor"
    currency = { value = "EUR" }
    status = "status"
    open = ["open"]
    succeeded = ["paid"]
    failed = ["failed"]
    provider_ref = "intent"
    created_at = "made"
"#;

/// A paid row `pay_NAME` with the charge `pi_NAME`. Its customer is `cus_CUSTOMER` in the row and at Stripe.
#[derive(Clone, Copy)]
struct Sale {
    name: &'static str,
    order: &'static str,
    customer: &'static str,
    ago: i64,
}

fn sale(name: &'static str, ago: i64) -> Sale {
    Sale {
        name,
        order: name,
        customer: name,
        ago,
    }
}

struct Shop {
    ground: Ground,
    stripe: Stripe,
    place: Place,
}

impl Shop {
    /// Opens a shop that has made three ordinary sales.
    async fn open() -> Self {
        let stripe = Stripe::start().await;
        let built = ShopBuilder::new(TABLES, MAPPING)
            .await
            .with_stripe(&stripe, "links = { order = 'metadata.order_id' }");
        let mut shop = Self {
            place: built.machine(),
            ground: built.ground,
            stripe,
        };
        for name in ["usual1", "usual2", "usual3"] {
            shop.sell(sale(name, 3 * HOUR)).await;
        }
        shop
    }

    async fn sell(&mut self, sale: Sale) {
        self.book(sale, &format!("pi_{}", sale.name)).await;
        self.charge(sale, &json!({"order_id": sale.order}));
    }

    async fn book(&mut self, sale: Sale, id: &str) {
        let Sale {
            name,
            order,
            customer,
            ago,
        } = sale;
        let row = format!(
            "INSERT INTO shop.payments VALUES ('pay_{name}', '{order}', 'cus_{customer}', {PRICE}, 'paid', '{id}', now() - interval '{ago} s')"
        );
        self.ground.run(&row).await;
    }

    fn charge(&self, sale: Sale, metadata: &Value) {
        let fields = json!({
            "created": seconds_ago(sale.ago - 2), "customer": format!("cus_{}", sale.customer), "metadata": metadata,
        });
        self.stripe
            .add(with_fields(intent(sale.name, PRICE, "succeeded"), &fields));
    }

    #[track_caller]
    fn json(&self, words: &[&str]) -> Value {
        let ran = self.place.run(&[words, &["--json"]].concat());
        ran.json()
    }

    #[track_caller]
    fn ticket(&self, what: &str) -> Value {
        self.json(&["triage", what, "--lookup"])
    }

    /// Returns the last part of each alarm's key.
    #[track_caller]
    fn alarms(&self) -> Vec<String> {
        let answer = self.json(&["check", "--audit"]);
        let keys = answer["alarms"]
            .as_array()
            .unwrap()
            .iter()
            .map(|one| one["key"].as_str().unwrap());
        keys.map(|key| key.rsplit('/').next().unwrap().to_owned())
            .collect()
    }

    /// Returns the charges on the sheet that a command writes.
    #[track_caller]
    fn sheet(&self, words: &[&str]) -> Vec<String> {
        let file = format!("{}.csv", words.concat());
        let ran = self.place.run(&[words, &["--refunds", &file]].concat());
        let sheet = std::fs::read_to_string(self.place.path().join(file))
            .unwrap_or_else(|_| panic!("{ran:?}"));
        let lines = sheet.lines().skip(1);
        lines
            .map(|line| line.split(',').nth(1).unwrap().replace('"', ""))
            .collect()
    }
}

#[track_caller]
fn assert_answer(ticket: &Value, verdict: &str, next: &str, mentions: &str) {
    assert_eq!(
        [&ticket["verdict"], &ticket["next"]],
        [verdict, next],
        "{ticket}"
    );
    assert!(ticket["because"].to_string().contains(mentions), "{ticket}");
}

#[tokio::test(flavor = "multi_thread")]
async fn two_customers_with_the_order_id_zero_are_not_charged_twice() {
    let mut shop = Shop::open().await;
    for (name, ago) in [("anna", 2 * HOUR), ("bert", HOUR)] {
        shop.sell(Sale {
            order: "0",
            ..sale(name, ago)
        })
        .await;
    }
    assert_eq!(shop.alarms(), [""; 0]);
    let ticket = shop.ticket("pi_bert");
    assert_answer(
        &ticket,
        "charged_once",
        "tell_customer",
        "No order is linked",
    );
    assert_eq!(ticket["order"], Value::Null);
    assert!(
        !ticket["customer_text"]
            .to_string()
            .contains("no second charge"),
        "{ticket}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_number_that_two_customers_share_is_no_double_charge() {
    let mut shop = Shop::open().await;
    for (name, ago) in [("anna", 40 * HOUR), ("bert", HOUR)] {
        shop.sell(Sale {
            order: "1001",
            ..sale(name, ago)
        })
        .await;
    }
    assert_eq!(shop.alarms(), [""; 0]);
    assert_ne!(shop.ticket("pi_bert")["verdict"], "charged_twice");
    assert_eq!(shop.sheet(&["findings"]), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_customer_who_is_billed_through_two_orders_goes_to_a_person() {
    let mut shop = Shop::open().await;
    for (name, ago) in [("first", 9 * HOUR), ("second", 2 * HOUR)] {
        shop.sell(Sale {
            customer: "anna",
            ..sale(name, ago)
        })
        .await;
    }
    let ticket = shop.ticket("second");
    assert_answer(&ticket, "two_orders", "hand_over", "pi_first");
    let reply = ticket["customer_text"].to_string();
    assert!(reply.contains("separate orders"), "{ticket}");
    assert_answer(
        &shop.ticket("usual1"),
        "charged_once",
        "tell_customer",
        "pi_usual1",
    );
    assert_eq!(shop.alarms(), ["I20"]);
    assert_eq!(shop.sheet(&["findings"]), [""; 0]);
    let report = shop.json(&["report"]);
    assert_eq!(report["open"][0]["key"], "pay_second", "{report:#}");
    assert!(
        report["problems"].to_string().contains("Rule I20"),
        "{report:#}"
    );
    shop.stripe.refund("second", PRICE);
    assert!(!shop.alarms().contains(&"I20".to_owned()));
}

#[tokio::test(flavor = "multi_thread")]
async fn two_orders_are_named_where_only_the_provider_knows_their_customer() {
    let mut shop = Shop::open().await;
    for (name, ago) in [("first", 2 * HOUR + 140), ("second", 2 * HOUR)] {
        shop.sell(Sale {
            customer: "anna",
            ..sale(name, ago)
        })
        .await;
    }
    shop.ground
        .run("UPDATE shop.payments SET customer = NULL")
        .await;
    assert_answer(
        &shop.ticket("first"),
        "two_orders",
        "hand_over",
        "pi_second",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_sheet_refunds_only_what_facts_show_to_be_charged_twice() {
    let mut shop = Shop::open().await;
    for (name, order, ago) in [
        ("once", "twice", 3 * HOUR),
        ("again", "twice", 2 * HOUR),
        ("monday", "plan", 50 * HOUR),
        ("wednesday", "plan", 2 * HOUR),
    ] {
        shop.sell(Sale {
            order,
            customer: order,
            ..sale(name, ago)
        })
        .await;
    }
    for (name, ago) in [("seat", 5 * HOUR), ("storage", 4 * HOUR)] {
        let billed = Sale {
            order: "account",
            customer: "cleo",
            ..sale(name, ago)
        };
        shop.book(billed, &format!("pi_{name}")).await;
        let fields = json!({
            "created": seconds_ago(ago - 2), "invoice": format!("in_{name}"), "metadata": {"order_id": "account"},
        });
        shop.stripe
            .add(with_fields(intent(name, PRICE, "succeeded"), &fields));
    }
    assert_eq!(shop.sheet(&["findings"]), ["pi_again"]);
    assert_answer(
        &shop.ticket("plan"),
        "charged_twice",
        "hand_over",
        "more than a day apart",
    );
    assert_answer(
        &shop.ticket("account"),
        "charged_twice",
        "hand_over",
        "different invoices",
    );

    let path = shop.place.path().join("unstuck.toml");
    let declared = std::fs::read_to_string(&path).unwrap();
    let guess = "[schemas.shop]\nnot_confirmed = ['payments.order_paid']\n";
    std::fs::write(path, format!("{guess}{declared}")).unwrap();
    assert_eq!(shop.sheet(&["triage", "twice"]), [""; 0]);
    assert_answer(
        &shop.ticket("twice"),
        "charged_twice",
        "hand_over",
        "not_confirmed",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_report_keeps_renewals_of_one_order_apart() {
    let mut shop = Shop::open().await;
    let path = shop.place.path().join("unstuck.toml");
    let once = std::fs::read_to_string(&path).unwrap();
    let several = once.replace("\"once\"", "'several'");
    std::fs::write(path, several).unwrap();
    for (name, ago) in [("monday", 50 * HOUR), ("wednesday", 2 * HOUR)] {
        shop.sell(Sale {
            order: "plan",
            customer: "anna",
            ..sale(name, ago)
        })
        .await;
    }
    let stuck = "UPDATE shop.payments SET status = 'open' WHERE order_id = 'plan'";
    shop.ground.run(stuck).await;
    let report = shop.place.run(&["report", "--customers", "list.csv"]);
    assert!(
        report.output.contains("2 purchases needed attention"),
        "{report:?}"
    );
    let list = std::fs::read_to_string(shop.place.path().join("list.csv")).unwrap();
    assert_eq!(list.matches("cus_anna").count(), 2, "{list}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_renewal_is_no_look_alike_but_one_within_half_the_interval_is() {
    let mut shop = Shop::open().await;
    for (name, ago) in [("may", 65 * DAY), ("june", 35 * DAY), ("july", 5 * DAY)] {
        shop.sell(Sale {
            customer: "anna",
            ..sale(name, ago)
        })
        .await;
    }
    assert_answer(
        &shop.ticket("july"),
        "charged_once",
        "tell_customer",
        "pi_june",
    );
    shop.sell(Sale {
        customer: "anna",
        ..sale("again", HOUR)
    })
    .await;
    assert_answer(
        &shop.ticket("july"),
        "charged_once",
        "hand_over",
        "pi_again",
    );
    assert_eq!(shop.alarms(), ["I20"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_coffee_shop_stays_quiet_until_a_billing_run_is_repeated() {
    let mut shop = Shop::open().await;
    let look_alikes = |shop: &Shop| shop.alarms().iter().any(|alarm| alarm == "I20");
    // Each day, 3 of 23 payments are a regular's second coffee.
    let coffees = "INSERT INTO shop.payments
        SELECT concat('c', day, '_', n), concat('c', day, '_', n), concat('guest', day, '_', n % 20), 300, 'paid', NULL,
          now() - day * interval '1 day' - n * interval '10 minutes'
        FROM generate_series(0, 20) day, generate_series(1, 23) n";
    shop.ground.run(coffees).await;
    assert!(!look_alikes(&shop));
    let billed_twice = "INSERT INTO shop.payments
        SELECT concat('m', run, '_', n), concat('m', run, '_', n), concat('member', n), 990, 'paid', NULL, now() - run * interval '1 hour'
        FROM generate_series(1, 2) run, generate_series(1, 60) n";
    shop.ground.run(billed_twice).await;
    assert!(look_alikes(&shop));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_attempt_that_was_left_does_not_hide_an_unrecorded_charge() {
    let mut shop = Shop::open().await;
    let attempts = format!(
        "INSERT INTO shop.payments SELECT name, 'cart', 'cus_ann', {PRICE}, 'open', NULL, now() - interval '5 h'
         FROM unnest(ARRAY['pay_first', 'pay_second']) name"
    );
    shop.ground.run(&attempts).await;
    shop.charge(sale("ann", 5 * HOUR), &json!({"order_id": "cart"}));
    let ticket = shop.ticket("cart");
    assert_eq!(ticket["verdict"], "paid_not_recorded", "{ticket}");
    assert_ne!(ticket["next"], "resume", "{ticket}");

    shop.ground
        .run("UPDATE shop.payments SET made = now() - interval '10 min' WHERE id = 'pay_second'")
        .await;
    assert_eq!(shop.ticket("cart")["verdict"], "latent_double");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_masked_ticket_names_no_address_that_is_part_of_an_id() {
    let mut shop = Shop::open().await;
    let order = "ann@example.com";
    let first = Sale {
        order,
        ..sale("first", 5 * HOUR)
    };
    shop.sell(first).await;
    shop.charge(
        Sale {
            name: "again",
            ..first
        },
        &json!({"order_id": order}),
    );
    shop.ground
        .run("UPDATE shop.payments SET id = 'pay ann@example.com' WHERE id = 'pay_first'")
        .await;
    let ticket = shop.ticket("pi_first");
    assert_eq!(
        [&ticket["verdict"], &ticket["next"]],
        ["charged_twice", "refund_one"]
    );
    assert!(!ticket.to_string().contains("ann@"), "{ticket}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_renewal_without_a_row_is_found_by_its_customer() {
    let mut shop = Shop::open().await;
    shop.sell(Sale {
        customer: "anna",
        ..sale("june", 31 * DAY)
    })
    .await;
    shop.charge(
        Sale {
            customer: "anna",
            ..sale("3JulyRenewal7Kq", 9 * HOUR)
        },
        &json!({}),
    );
    for what in ["cus_anna", "pi_3JulyRenewal7Kq"] {
        assert_answer(
            &shop.ticket(what),
            "paid_not_recorded",
            "hand_over",
            "pi_3JulyRenewal7Kq",
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_sheet_has_the_known_double_charges_and_no_refund_that_was_only_booked() {
    let mut shop = Shop::open().await;
    for (name, extra) in [("anna", "anna2"), ("bert", "bert2")] {
        shop.sell(sale(name, 5 * HOUR)).await;
        shop.charge(sale(extra, 4 * HOUR), &json!({"order_id": name}));
    }
    shop.sell(sale("unsent", 9 * HOUR)).await;
    let booked = "INSERT INTO shop.refunds VALUES (1, 'pay_unsent', 2500, 'succeeded', now() - interval '2 hours')";
    shop.ground.run(booked).await;
    assert_eq!(shop.sheet(&["findings"]), ["pi_anna2", "pi_bert2"]);
    assert_eq!(shop.sheet(&["triage", "anna"]), ["pi_anna2", "pi_bert2"]);
    assert_answer(
        &shop.ticket("unsent"),
        "charged_once",
        "hand_over",
        "refund",
    );
    assert_eq!(shop.alarms(), ["P2", "P4"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_keeps_an_amount_whose_currency_is_not_known() {
    let mut shop = Shop::open().await;
    shop.ground
        .run("ALTER TABLE shop.payments ADD currency text")
        .await;
    let mapping = MAPPING.replace(r#"{ value = "EUR" }"#, r#""currency""#);
    let place = shop.place.file("unstuck.toml", &mapping);
    let ran = place.run(&["triage", "usual1", "--export", "case.json"]);
    let export = std::fs::read_to_string(place.path().join("case.json"))
        .unwrap_or_else(|_| panic!("{ran:?}"));
    let payment = &serde_json::from_str::<Value>(&export).unwrap()["payment"][0];
    assert_eq!(
        [&payment["amount"], &payment["currency"]],
        [&json!(PRICE), &Value::Null]
    );
}
