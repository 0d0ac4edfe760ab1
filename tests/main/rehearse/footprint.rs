//! The rehearsal against the whole database: other tables, events, and what a crash loses.

use serde_json::{Value, json};
use sqlx::ConnectOptions as _;

use super::{Shop, columns, rehearse};
use crate::main::init::recovery::{assert_has_lines, configuration};
use crate::support::command::Ran;

/// Payments 1 to 8 are paid, 9 was declined, and 10 and 11 are stuck. Each began 100 minutes after the one before, and
/// was finished after two seconds. One transaction loads all rows, as in a restored copy. Every sale has lines from its
/// checkout, and the older ones were shipped a day later.
const SHOP: &str = "
    CREATE TABLE members (id int PRIMARY KEY, stamps int NOT NULL DEFAULT 0, updated_at timestamptz NOT NULL);
    CREATE TABLE pledges (id int PRIMARY KEY, member_id int NOT NULL, status text NOT NULL, total_cents int NOT NULL,
      tracking text, created_at timestamptz NOT NULL, updated_at timestamptz NOT NULL);
    CREATE TABLE payments (id int PRIMARY KEY, pledge_id int, idempotency_key text NOT NULL, amount_cents int NOT NULL,
      currency text NOT NULL, status text NOT NULL, charge_id text, created_at timestamptz NOT NULL, updated_at timestamptz NOT NULL);
    CREATE TABLE lines (pledge_id int NOT NULL REFERENCES pledges, sku text NOT NULL);
    CREATE TABLE parcels (pledge_id int NOT NULL REFERENCES pledges, created_at timestamptz NOT NULL);
    INSERT INTO payments
    SELECT g, 4 + g, 'request-' || g, 1000 + g, 'EUR', CASE WHEN g <= 8 THEN 'succeeded' WHEN g = 9 THEN 'failed' ELSE 'pending' END,
      CASE WHEN g <= 9 THEN 'gw-' || g END, at, at + interval '2 seconds' * (g <= 9)::int
    FROM generate_series(1, 11) g, LATERAL (SELECT now() - interval '100 minutes' * (12 - g)) t (at);
    INSERT INTO members SELECT 20 + id, 0, now() - interval '90 days' FROM payments;
    INSERT INTO pledges
    SELECT pledge_id, 20 + id, CASE WHEN id <= 8 THEN 'paid' ELSE 'new' END, amount_cents, NULL, created_at - interval '1 minute', updated_at
    FROM payments;
    INSERT INTO lines SELECT id, 'SKU-' || id FROM pledges;
    INSERT INTO parcels SELECT pledge_id, created_at + interval '1 hour' FROM payments WHERE id <= 6;
    UPDATE pledges o SET status = 'shipped', tracking = md5(id::text), updated_at = s.created_at FROM parcels s WHERE s.pledge_id = o.id;
    CREATE VIEW paid AS SELECT * FROM payments WHERE status = 'succeeded'";

const MAPPING: &str = r#"
[environments.staging]
kind = "staging"

[schemas.shop.tables.payments]
from = "payments"
id = "id"
order_id = "pledge_id"
amount = "amount_cents"
currency = "currency"
status = "status"
open = ["pending"]
succeeded = ["succeeded"]
failed = ["failed"]
provider_ref = "charge_id"
provider_key = { sql = "'pay:acme:' || idempotency_key" }
created_at = "created_at"
updated_at = "updated_at"

[schemas.shop.tables.orders]
from = "pledges"
id = "id"
status = "status"
paid = ["paid", "shipped"]

[schemas.shop.finish]
worker_life = "5m"

[schemas.shop.finish.adopt]
payments = { status = "succeeded", charge_id = "{ref}", updated_at = "{now}" }
orders = { status = "paid", updated_at = "{now}" }
"#;

const LEDGER: &str = "
    CREATE TABLE zorbs (id serial PRIMARY KEY, source text NOT NULL, kind text NOT NULL, value int NOT NULL, at timestamptz NOT NULL);
    INSERT INTO zorbs (source, kind, value, at) SELECT 'payment:' || id, 'payment_received', amount_cents, updated_at FROM paid";

/// The relay has sent all but the newest event.
const EVENTS: &str = "
    CREATE TABLE blips (id text PRIMARY KEY, name text NOT NULL, about text NOT NULL, body jsonb NOT NULL, gone boolean NOT NULL,
      created_at timestamptz NOT NULL);
    INSERT INTO blips SELECT md5('placed' || id), 'Pledge.Placed.v1', 'pledge-' || id, '{}', true, created_at FROM pledges;
    INSERT INTO blips SELECT md5(id::text), 'Pledge.Settled.v1', 'pledge-' || pledge_id,
      jsonb_build_object('pledge', pledge_id::text, 'cents', amount_cents), id < 8, updated_at FROM paid";

const ORDER_LAST: &str = "UPDATE payments SET pledge_id = NULL WHERE status <> 'succeeded'";

/// The library's record names its payment only in the response.
const RECORDS: &str = "
    CREATE TABLE wibs (token text PRIMARY KEY, http int, reply jsonb, created_at timestamptz NOT NULL);
    INSERT INTO wibs SELECT md5(idempotency_key || 'salt'), CASE status WHEN 'succeeded' THEN 201 WHEN 'failed' THEN 402 END,
      CASE WHEN status <> 'pending' THEN jsonb_build_object('payment_id', id) END, created_at - interval '10 milliseconds' FROM payments";

const RECORDS_MAPPING: &str = r#"
[schemas.shop.tables.idempotency_keys]
from = "wibs"
key = "token"
in_progress = { where = "http IS NULL" }
done = { where = "http IS NOT NULL" }
response_code = "http"
response_body = "reply"
payment_id = { sql = "(reply ->> 'payment_id')::int" }
created_at = "created_at"
"#;

async fn start_shop(more_sql: &str) -> Shop {
    let tables = format!("{SHOP}; {more_sql}; DROP VIEW IF EXISTS paid");
    Shop::with_charges(&tables, 1..=11, 9).await
}

impl Shop {
    fn rehearse(&self, text: &str) -> (i32, Value) {
        self.configure(text);
        rehearse(&self.place)
    }

    fn init(&self) -> Ran {
        self.configure("");
        self.place.run(&["init", "--yes", "--finish"])
    }

    /// Lets `init` draft `[finish]` for the tables of [`MAPPING`].
    fn learn_finish(&self) -> Ran {
        let (tables, _) = MAPPING.split_once("[schemas.shop.finish]").unwrap();
        self.configure(tables);
        self.place.run(&["init", "--yes", "--finish"])
    }

    async fn execute(&self, sql: &str) {
        let mut owner = self.database.admin_options().connect().await.unwrap();
        demo::sql::execute_script(&mut owner, sql).await.unwrap();
    }

    fn step(&self, payment: &str) -> Value {
        let ran = self.place.run(&["resume", "payment", payment, "--json"]);
        let plan: Value = serde_json::from_str(&ran.output).unwrap_or_else(|_| panic!("{ran:?}"));
        plan["steps"][0].clone()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rows_of_the_checkout_and_of_later_shipments_are_no_difference() {
    let shop = start_shop("").await;
    let (code, report) = shop.rehearse(MAPPING);
    assert_eq!((code, &report["agreed"]), (0, &8.into()), "{report}");
    let ran = shop.learn_finish();
    assert_eq!(ran.code, 0, "{ran:?}");
    assert_has_lines(
        &configuration(&shop.place),
        r#"orders = { status = "paid", updated_at = "{now}" }"#,
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_ledger_is_named_until_it_is_written_or_dismissed() {
    let shop = start_shop(LEDGER).await;
    let (code, report) = shop.rehearse(MAPPING);
    assert_eq!(
        (code, &report["left_out"]),
        (1, &json!(["public.zorbs"])),
        "{report}"
    );
    let doctor = shop.place.run(&["doctor"]);
    assert!(doctor.output.contains("public.zorbs"), "{doctor:?}");

    let insert = r#"insert.zorbs = { source = "payment:{payment}", kind = "payment_received", value = "{amount}", at = "{now}" }"#;
    for mended in [
        format!("{MAPPING}{insert}"),
        format!("[schemas.shop]\nignored_tables = ['zorbs']\n{MAPPING}"),
    ] {
        let (code, report) = shop.rehearse(&mended);
        assert_eq!(code, 0, "{report}");
    }

    let ran = shop.init();
    assert!(
        ran.code == 1 && ran.complained.contains("public.zorbs"),
        "{ran:?}"
    );
    assert!(!configuration(&shop.place).contains("insert."));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_table_that_a_trigger_writes_is_not_left_out() {
    let trigger = "
        CREATE FUNCTION book() RETURNS trigger LANGUAGE plpgsql AS $$
        BEGIN INSERT INTO public.zorbs (source, kind, value, at) VALUES ('payment:' || NEW.id, 'payment_received', NEW.amount_cents, now()); RETURN NEW; END $$;
        CREATE TRIGGER book AFTER UPDATE ON payments FOR EACH ROW EXECUTE FUNCTION book()";
    let shop = start_shop(&format!("{LEDGER}; {trigger}")).await;
    let (code, report) = shop.rehearse(MAPPING);
    assert_eq!(code, 0, "{report}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_counter_is_found_by_its_time_or_by_its_transaction() {
    let by_time = "UPDATE members m SET stamps = 1, updated_at = p.updated_at FROM paid p WHERE m.id = 20 + p.id";
    let shop = start_shop(by_time).await;
    assert_eq!(
        shop.rehearse(MAPPING).1["left_out"],
        json!(["public.members"])
    );

    let shop = start_shop("").await;
    for id in 1..=4 {
        shop.execute(&format!(
            "UPDATE payments SET currency = currency WHERE id = {id}; UPDATE members SET stamps = 1 WHERE id = 20 + {id}"
        ))
        .await;
    }
    assert_eq!(
        shop.rehearse(MAPPING).1["left_out"],
        json!(["public.members"])
    );
}

/// All payments are for the same campaign. No payment refers to the takings.
const CAMPAIGN: &str = "
    CREATE TABLE campaigns (id int PRIMARY KEY, raised int NOT NULL, updated_at timestamptz NOT NULL);
    INSERT INTO campaigns VALUES (1, 0, now() - interval '90 days');
    ALTER TABLE payments ADD campaign_id int NOT NULL DEFAULT 1 REFERENCES campaigns;
    CREATE TABLE takings AS SELECT 0 AS cents";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_row_that_all_payments_share_is_suspect_if_the_newest_finish_wrote_it() {
    let raise = "UPDATE campaigns SET raised = raised + 1";
    let dated =
        format!("COMMIT; {raise}, updated_at = (SELECT updated_at FROM payments WHERE id = ID)");
    for (also, left_out) in [
        ("NULL", json!([])),
        (raise, json!(["public.campaigns"])),
        (&dated, json!(["public.campaigns"])),
        (
            "UPDATE takings SET cents = cents + 1",
            json!(["public.takings"]),
        ),
    ] {
        let shop = start_shop(CAMPAIGN).await;
        // Other work keeps the creation of the campaign apart from the first payment.
        for _ in 0..4 {
            shop.execute("SELECT pg_current_xact_id()").await;
        }
        for id in 1..=8 {
            let also = also.replace("ID", &id.to_string());
            shop.execute(&format!(
                "DO $$ BEGIN {}; {also}; END $$",
                touch_payment(id)
            ))
            .await;
        }
        assert_eq!(shop.rehearse(MAPPING).1["left_out"], left_out, "{also}");
        let ran = shop.learn_finish();
        assert_eq!(ran.code == 0, also == "NULL", "{ran:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_balance_that_has_changed_since_the_newest_finish_proves_nothing() {
    let shop = start_shop(CAMPAIGN).await;
    shop.execute("UPDATE campaigns SET raised = 500, updated_at = now()")
        .await;
    let (code, report) = shop.rehearse(MAPPING);
    assert_eq!(
        (code, &report["not_compared"]),
        (3, &json!(["public.campaigns"])),
        "{report}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tickets_without_a_time_are_told_from_the_lines_of_the_checkout() {
    let tickets =
        "CREATE TABLE stubs (pledge_id int NOT NULL REFERENCES pledges, code text NOT NULL);
        INSERT INTO stubs SELECT pledge_id, md5(id::text) FROM paid";
    let shop = start_shop(tickets).await;
    assert_eq!(
        shop.rehearse(MAPPING).1["left_out"],
        json!(["public.stubs"])
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_outbox_is_learned_from_its_rows_and_its_event_is_inserted_unsent() {
    let shop = start_shop(EVENTS).await;
    let ran = shop.learn_finish();
    assert_eq!(ran.code, 0, "{ran:?}");
    let text = configuration(&shop.place);
    assert_has_lines(
        &text,
        r#"insert."public.blips" = { id = "{uuid}", name = "Pledge.Settled.v1", about = "pledge-{order}", body = { cents = "{amount}", pledge = { sql = "{order}::text" } }, gone = false, created_at = "{now}" }"#,
    );
    let file = shop.place.path().join("unstuck.toml");
    std::fs::write(file, text.replace("gone = false", "gone = true")).unwrap();
    assert_eq!(columns(&rehearse(&shop.place).1), ["gone"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_table_that_cannot_be_read_proves_nothing() {
    let hidden = "CREATE TABLE vault (id int); ALTER TABLE vault ENABLE ROW LEVEL SECURITY";
    let shop = start_shop(hidden).await;
    let (code, report) = shop.rehearse(MAPPING);
    assert_eq!(
        (code, &report["not_compared"]),
        (3, &json!(["public.vault"])),
        "{report}"
    );
    let ran = shop.init();
    assert!(
        ran.code == 1 && ran.output.contains("public.vault"),
        "{ran:?}"
    );
    let dismissed = format!("[schemas.shop]\nignored_tables = ['public.*']\n{MAPPING}");
    assert_eq!(shop.rehearse(&dismissed).0, 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_large_table_is_searched_at_its_end() {
    let large = "CREATE TABLE zorbs (source text NOT NULL, at timestamptz NOT NULL);
        INSERT INTO zorbs SELECT repeat('old', 30), now() - interval '30 days' FROM generate_series(1, 40000);
        INSERT INTO zorbs SELECT 'payment:' || id, updated_at FROM paid;
        CREATE TABLE busy (id serial PRIMARY KEY, line text NOT NULL, at timestamptz NOT NULL);
        INSERT INTO busy (line, at) SELECT repeat('new', 30), now() FROM generate_series(1, 40000);
        ANALYZE zorbs, busy";
    let (_, report) = start_shop(large).await.rehearse(MAPPING);
    assert_eq!(
        (&report["left_out"], &report["not_compared"]),
        (&json!(["public.zorbs"]), &json!(["public.busy"])),
        "{report}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_payment_is_marked_as_paid_without_the_order_that_comes_last() {
    let shop = start_shop(ORDER_LAST).await;
    assert_eq!(shop.init().code, 1);
    let (code, report) = shop.rehearse(MAPPING);
    assert_eq!(
        (code, &report["left_out"]),
        (1, &json!(["pledges", "public.lines"])),
        "{report}"
    );
    let step = shop.step("10");
    assert_eq!(step["step"], "refuse", "{step}");
    assert!(
        step["detail"].as_str().unwrap().contains("has no order"),
        "{step}"
    );

    shop.execute("UPDATE payments SET status = 'succeeded', charge_id = 'gw-10' WHERE id = 10")
        .await;
    let check = shop.place.run(&["check", "--audit", "--json"]);
    assert!(check.code == 2 && check.output.contains("I17"), "{check:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_payment_is_not_finished_alone_while_an_open_record_may_be_its_own() {
    let shop = start_shop(RECORDS).await;
    let ran = shop.init();
    assert!(
        ran.code == 1 && ran.output.contains("public.wibs"),
        "{ran:?}"
    );

    let linked = MAPPING.replacen(
        "id = \"id\"",
        "id = \"id\"\nrecord = { payment_id = \"id\" }",
        1,
    );
    let (code, report) = shop.rehearse(&format!("{RECORDS_MAPPING}{linked}"));
    assert!(
        code == 1 && columns(&report).contains(&"record"),
        "{report}"
    );
    let step = shop.step("10");
    assert_eq!(step["step"], "refuse", "{step}");
    assert!(
        step["detail"].as_str().unwrap().contains("may be its own"),
        "{step}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_plan_without_a_record_does_not_know_what_a_retry_gets() {
    let shop = start_shop("").await;
    shop.configure(MAPPING);
    let step = shop.step("10");
    assert_eq!(
        (&step["step"], &step["retry"]),
        (&"adopt".into(), &"not_known".into()),
        "{step}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_accepted_difference_is_listed_and_agrees() {
    let receipts = "ALTER TABLE payments ADD receipt text; UPDATE payments SET receipt = md5(id::text) WHERE id <= 8";
    let shop = start_shop(receipts).await;
    assert_eq!(shop.rehearse(MAPPING).0, 1);
    let accepting =
        format!("[schemas.shop]\naccepted_differences = ['payments.receipt']\n{MAPPING}");
    let (code, report) = shop.rehearse(&accepting);
    assert_eq!(
        (code, &report["accepted"][0]["column"]),
        (0, &"receipt".into()),
        "{report}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cash_on_delivery_is_reported_and_is_no_difference() {
    let cash = "INSERT INTO pledges VALUES (30, 21, 'paid', 500, NULL, now() - interval '3 hours', now() - interval '3 hours');
        INSERT INTO payments VALUES (30, 30, 'cash', 500, 'EUR', 'succeeded', NULL, now() - interval '3 hours', now() - interval '3 hours')";
    let (code, report) = start_shop(cash).await.rehearse(MAPPING);
    assert!(
        code == 0
            && report["not_judged"]
                .to_string()
                .contains("cash on delivery"),
        "{report}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn numbered_statuses_are_read_from_the_charges() {
    let numbers = "DROP VIEW paid;
        ALTER TABLE payments ALTER status TYPE int USING CASE status WHEN 'pending' THEN 0 WHEN 'succeeded' THEN 5 ELSE 9 END;
        ALTER TABLE payments ALTER status SET DEFAULT 0";
    let shop = start_shop(numbers).await;
    shop.configure("");
    let ran = shop.place.run(&["init", "--yes"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    assert_has_lines(
        &configuration(&shop.place),
        r#"
        open = ["0"]
        succeeded = ["5"]
        failed = ["9"]"#,
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ref_is_the_id_that_the_row_had_while_it_was_open() {
    let shop = start_shop(
        "ALTER TABLE payments ADD session_id text; UPDATE payments SET session_id = 'cs_' || id",
    )
    .await;
    let mapping = MAPPING.replace(
        r#"ref = "charge_id""#,
        r#"ref = { sql = "coalesce(charge_id, session_id)" }"#,
    );
    // No open row has its charge yet, then one has, and then no row is open.
    for change in [
        "SELECT 1",
        "UPDATE payments SET charge_id = 'gw-10' WHERE id = 10",
        "DELETE FROM payments WHERE id >= 10",
    ] {
        shop.execute(change).await;
        let (_, report) = shop.rehearse(&mapping);
        assert_eq!(columns(&report), ["charge_id"], "{change}: {report}");
        assert!(report.to_string().contains("{found_ref}"), "{report}");
        let (code, report) = shop.rehearse(&mapping.replace("{ref}", "{found_ref}"));
        assert_eq!(code, 0, "{change}: {report}");
    }
}

const SEATS: &str = "
    CREATE TABLE seats (pledge_id int REFERENCES pledges, proof text, booked timestamptz NOT NULL DEFAULT now());
    INSERT INTO seats SELECT pledge_id, NULL, created_at FROM payments";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_row_of_the_checkout_that_holds_the_charge_is_suspect() {
    let shop = start_shop(SEATS).await;
    assert_eq!(shop.rehearse(MAPPING).0, 0);
    shop.execute(
        "UPDATE seats s SET proof = p.charge_id FROM payments p WHERE p.pledge_id = s.pledge_id",
    )
    .await;
    assert_eq!(
        shop.rehearse(MAPPING).1["left_out"],
        json!(["public.seats"])
    );
}

fn touch_payment(id: i32) -> String {
    format!("UPDATE payments SET currency = currency WHERE id = {id}")
}

/// Gives each statement its own transaction. They run in one call, so that other tests rarely take an id in between.
fn in_turn(first: &str, second: &str) -> String {
    format!("DO $$ BEGIN SET LOCAL synchronous_commit = off; {first}; COMMIT; {second}; END $$")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_row_of_the_checkout_that_changes_after_the_payment_is_suspect() {
    let shop = start_shop(SEATS).await;
    for id in 1..=8 {
        let confirm = format!("UPDATE seats SET proof = 'paid' WHERE pledge_id = 4 + {id}");
        shop.execute(&in_turn(&touch_payment(id), &confirm)).await;
    }
    assert_eq!(
        shop.rehearse(MAPPING).1["left_out"],
        json!(["public.seats"])
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stock_that_changes_just_before_is_suspect_unless_the_checkout_reserves_it() {
    let goods = "CREATE TABLE goods (id int PRIMARY KEY, stock int NOT NULL);
        INSERT INTO goods SELECT g, 10 FROM generate_series(1, 30) g;
        ALTER TABLE lines ADD good_id int REFERENCES goods; UPDATE lines SET good_id = pledge_id - 4";
    let shop = start_shop(goods).await;
    for (payments, left_out) in [(1..=8, json!(["public.goods"])), (9..=11, json!([]))] {
        for id in payments {
            // Other work keeps the stock apart from the previous payment.
            for _ in 0..4 {
                shop.execute("SELECT pg_current_xact_id()").await;
            }
            let take = format!("UPDATE goods SET stock = stock - 1 WHERE id = {id}");
            let finish = format!(
                "{}; UPDATE pledges SET status = status WHERE id = 4 + {id}",
                touch_payment(id)
            );
            shop.execute(&in_turn(&take, &finish)).await;
        }
        assert_eq!(shop.rehearse(MAPPING).1["left_out"], left_out);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_time_that_the_service_never_touches_is_not_proposed() {
    let shop = start_shop("UPDATE payments SET updated_at = created_at").await;
    shop.init();
    let text = configuration(&shop.place);
    assert!(
        text.contains(r#"payments = { status = "succeeded", charge_id = "{ref}" }"#),
        "{text}"
    );
}
