//! Names do not matter: each example's tables get meaningless names, and `init` still finds them from the charges.

use std::collections::BTreeSet;

use fastrand::Rng;
use serde_json::json;

use super::recovery::init;
use crate::support::http::FULL_SPEED;
use crate::support::shop_builder::unmapped_shop;
use crate::support::stripe::{Stripe, intent, seconds_ago};

const PAYMENTS: i64 = 24;

/// What became of a payment. The newest ones are an incident.
#[derive(Clone, Copy, PartialEq)]
enum Outcome {
    Paid,
    Declined,
    Stuck,
}

fn outcome(number: i64) -> Outcome {
    match number {
        21.. => Outcome::Stuck,
        _ if number % 6 == 0 => Outcome::Declined,
        _ => Outcome::Paid,
    }
}

fn age(number: i64) -> i64 {
    (PAYMENTS - number) * 20_000 + 1_800
}

fn cents(number: i64) -> i64 {
    1_000 + number * 137
}

/// Gives out names that no language has.
struct Names {
    random: Rng,
    used: BTreeSet<String>,
}

impl Names {
    fn next(&mut self) -> String {
        loop {
            let letters = (0..5).map(|_| self.random.choice(['j', 'q', 'w', 'x', 'z']).unwrap());
            let name: String = letters.collect();
            if self.used.insert(name.clone()) {
                return name;
            }
        }
    }
}

/// The tables of one example under new names.
struct Scrambled {
    table: String,
    id: String,
    order: String,
    amount: String,
    unit: &'static str,
    status: String,
    paid: String,
    charge: String,
    sql: String,
}

impl Scrambled {
    fn new(tables: &toml::Value, seed: u64) -> Self {
        let mut names = Names {
            random: Rng::with_seed(seed),
            used: BTreeSet::new(),
        };
        let [
            table,
            id,
            order,
            amount,
            currency,
            status,
            charge,
            made,
            key,
            paid,
            failed,
            open,
        ] = [(); 12].map(|()| names.next());
        let (unit, amount_type, divisor) = if names.random.bool() {
            ("minor", "bigint", 1)
        } else {
            ("major", "numeric(12, 2)", 100)
        };
        let payments = &tables["payments"];
        let mut columns = vec![
            format!("{id} bigint PRIMARY KEY"),
            format!("{order} text NOT NULL"),
            format!("{amount} {amount_type} NOT NULL"),
            format!("{currency} text NOT NULL"),
            format!("{status} text NOT NULL"),
            format!("{charge} text"),
            format!("{made} timestamptz NOT NULL"),
            format!("{key} text NOT NULL"),
        ];
        // The roles that this test does not look for are there as further columns with few values.
        let others = payments.as_table().unwrap().len().saturating_sub(12);
        columns
            .extend((0..others).map(|_| format!("{} text NOT NULL DEFAULT 'acme'", names.next())));
        names.random.shuffle(&mut columns);

        let mut rows = Vec::new();
        for number in 1..=PAYMENTS {
            let (word, stored) = match outcome(number) {
                Outcome::Paid => (&paid, format!("'pi_N{number}'")),
                Outcome::Declined => (&failed, format!("'pi_N{number}'")),
                Outcome::Stuck if payments.get("open").is_some() => (&open, "NULL".to_owned()),
                // This service inserts its payment last.
                Outcome::Stuck => continue,
            };
            rows.push(format!(
                "(7000{number:03}, 'A-{number}-K', {} / {divisor}.0, 'EUR', '{word}', {stored}, now() - interval '{} s', md5('{number}'))",
                cents(number),
                age(number)
            ));
        }
        let mut sql = format!(
            "CREATE TABLE payments (id serial PRIMARY KEY, order_id text, amount_cents int NOT NULL, currency text NOT NULL,
               status text NOT NULL CHECK (status IN ('pending', 'paid', 'failed')), provider_ref text, created_at timestamptz NOT NULL);
             CREATE TABLE {table} ({});
             INSERT INTO {table} ({id}, {order}, {amount}, {currency}, {status}, {charge}, {made}, {key}) VALUES {};",
            columns.join(", "),
            rows.join(", ")
        );
        // The records hold the charges' ids too.
        if tables
            .get("idempotency_keys")
            .is_some_and(|records| records["from"] != payments["from"])
        {
            let [records, own_key, code, body, stored, begun] = [(); 6].map(|()| names.next());
            let statements = format!(
                "CREATE TABLE {records} ({own_key} text PRIMARY KEY, {code} int, {body} jsonb, {stored} text, {begun} timestamptz NOT NULL);
                 INSERT INTO {records} SELECT {key}, CASE {status} WHEN '{paid}' THEN 201 WHEN '{failed}' THEN 402 END,
                   CASE WHEN {charge} IS NOT NULL THEN jsonb_build_object('id', {charge}) END, {charge}, {made} FROM {table}"
            );
            sql += &statements;
        }
        Self {
            table,
            id,
            order,
            amount,
            unit,
            status,
            paid,
            charge,
            sql,
        }
    }
}

/// The account has the charges of these payments, and as many of another application.
async fn stripe() -> Stripe {
    let stripe = Stripe::start().await;
    for number in 1..=PAYMENTS {
        let is_declined = outcome(number) == Outcome::Declined;
        let status = if is_declined {
            "requires_payment_method"
        } else {
            "succeeded"
        };
        let mut charge = intent(&format!("N{number}"), cents(number), status);
        charge["created"] = json!(seconds_ago(age(number)));
        charge["metadata"] =
            json!({"order": format!("A-{number}-K"), "attempt": format!("7000{number:03}")});
        if is_declined {
            charge["last_payment_error"] = json!({"code": "card_declined"});
        }
        stripe.add(charge);
        let mut foreign = intent(&format!("F{number}"), 500, "succeeded");
        foreign["metadata"] = json!({"order": format!("other-{number}")});
        stripe.add(foreign);
    }
    stripe
}

/// Returns the tables of every example that maps payments, by its folder.
fn examples() -> Vec<(String, toml::Value)> {
    let folders = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/examples")).unwrap();
    let mut examples: Vec<(String, toml::Value)> = folders
        .filter_map(|folder| {
            let folder = folder.unwrap();
            let text = std::fs::read_to_string(folder.path().join("unstuck.toml")).ok()?;
            let file: toml::Value = toml::from_str(&text).unwrap();
            let tables = file
                .get("schemas")?
                .as_table()?
                .values()
                .next()?
                .get("tables")?;
            tables.get("payments")?;
            Some((folder.file_name().display().to_string(), tables.clone()))
        })
        .collect();
    examples.sort_by(|first, second| first.0.cmp(&second.0));
    examples
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_examples_are_found_under_any_names_beside_an_empty_table_called_payments() {
    let rounds: u64 = std::env::var("UNSTUCK_SEED_COUNT").map_or(1, |count| count.parse().unwrap());
    let stripe = stripe().await;
    let provider = format!(
        "[providers.stripe]\nbase_url = '{}'\n{FULL_SPEED}\n",
        stripe.url()
    );
    let examples = examples();
    assert!(examples.len() >= 9);
    for (seed, (name, tables)) in (0..).zip((0..rounds).flat_map(|_| &examples)) {
        let shop = Scrambled::new(tables, seed);
        let (_database, place) = unmapped_shop(&shop.sql).await;
        let place = place
            .with("UNSTUCK_STRIPE_KEY", "rk_test_1")
            .file("unstuck.toml", &provider);
        let text = init(&place);
        let file: toml::Value = toml::from_str(&text).unwrap();
        let schema = file["schemas"].as_table().unwrap().values().next().unwrap();
        let expected = json!({
            "from": format!("public.{}", shop.table), "id": shop.id, "order_id": shop.order, "amount": shop.amount,
            "amount_unit": shop.unit, "status": shop.status, "succeeded": [shop.paid], "provider_ref": shop.charge,
        });
        for (role, value) in expected.as_object().unwrap() {
            let found = json!(schema["tables"]["payments"].get(role));
            assert_eq!(
                found, *value,
                "{role} of {name} with seed {seed}:\n{}\n{text}",
                shop.sql
            );
        }
        assert_eq!(
            json!(file["providers"]["stripe"].get("links")),
            json!({"order": "metadata.order", "payment": "metadata.attempt"}),
            "{name} with seed {seed}:\n{text}"
        );
    }
}
