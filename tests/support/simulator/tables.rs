//! The tables of a simulated shop, and their mapping.

use std::fmt::Write as _;

use super::gateway::stored_id;
use super::shop::{Records, Shop, Trace};

pub const TABLES: &str = "
    CREATE SCHEMA shop;
    CREATE TABLE shop.orders (id integer PRIMARY KEY, code text UNIQUE, state text, made timestamptz);
    CREATE TABLE shop.payments (
      id text PRIMARY KEY, order_id integer, cents bigint, state text, psp_id text, request text, made timestamptz);
    CREATE TABLE shop.requests (key text PRIMARY KEY, state text, made timestamptz);
    GRANT USAGE ON SCHEMA shop TO PUBLIC;
    GRANT SELECT ON ALL TABLES IN SCHEMA shop TO PUBLIC;";

pub const ORDERS_AND_PAYMENTS: &str = r#"
    [schemas.shop.tables.orders]
    from = "shop.orders"
    id = "id"
    code = "code"
    status = "state"
    paid = ["paid"]
    created_at = "made"

    [schemas.shop.tables.payments]
    from = "shop.payments"
    id = "id"
    order_id = "order_id"
    order_paid = "once"
    amount = "cents"
    amount_unit = "minor"
    currency = { value = "EUR" }
    status = "state"
    open = ["open", "authorized"]
    succeeded = ["paid"]
    failed = ["failed"]
    provider_ref = "psp_id"
    created_at = "made"
"#;

/// Continues the section of the payments.
const RECORDS: &str = r#"
    record = { key = "request" }

    [schemas.shop.tables.idempotency_keys]
    from = "shop.requests"
    key = "key"
    status = "state"
    in_progress = ["started"]
    done = ["done"]
    created_at = "made"
"#;

pub fn mapping(shop: &Shop) -> String {
    match shop.records {
        Records::None => ORDERS_AND_PAYMENTS.to_owned(),
        Records::IdempotencyKeys => format!("{ORDERS_AND_PAYMENTS}{RECORDS}"),
    }
}

pub fn script(shop: &Shop) -> String {
    let ago = |seconds: i64| format!("now() - interval '{seconds} seconds'");
    let mut script = TABLES.to_owned();
    for order in &shop.orders {
        let (number, code, made) = (order.id(), order.code(), ago(order.seconds_ago));
        let status = order.status;
        writeln!(
            script,
            "INSERT INTO shop.orders VALUES ({number}, '{code}', '{status}', {made});"
        )
        .unwrap();
    }
    for (order, attempt) in shop.attempts() {
        let (status, id, request) = match attempt.trace {
            Trace::Stored(status) => (status, format!("'{}'", stored_id(shop, attempt)), "done"),
            Trace::RowWithoutId => ("open", "NULL".to_owned(), "started"),
            Trace::NoRow => continue,
        };
        let (name, made) = (&attempt.name, ago(attempt.seconds_ago + 2));
        let (number, cents) = (order.id(), order.cents);
        writeln!(
            script,
            "INSERT INTO shop.payments VALUES ('row_{name}', {number}, {cents}, '{status}', {id}, 'key_{name}', {made});
             INSERT INTO shop.requests VALUES ('key_{name}', '{request}', {made});"
        )
        .unwrap();
    }
    script
}

/// Returns the section that lets a resume, and its corrections, write the shop's rows.
pub fn finish(shop: &Shop) -> String {
    let record = match shop.records {
        Records::None => "",
        Records::IdempotencyKeys => "idempotency_keys = { state = 'done' }",
    };
    format!(
        "[schemas.shop.finish]
         corrections = true
         late_worker = 'guarded'
         [schemas.shop.finish.adopt]
         payments = {{ state = 'paid', psp_id = '{{ref}}' }}
         orders = {{ state = 'paid' }}
         {record}
         [schemas.shop.finish.fail]
         payments = {{ state = 'failed' }}
         {record}
        "
    )
}
