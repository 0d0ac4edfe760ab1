//! Ordinary tables on which a guess would do harm.

use serde_json::{Value, json};
use sqlx::ConnectOptions as _;

use super::conversation::{TURN_ON, set_up_resuming};
use super::own_way::{HOW, with_editor};
use super::recovery::{assert_has_lines, configuration, init, init_with_answers};
use crate::support::cluster::WatchedDatabase;
use crate::support::command::{Place, Ran};
use crate::support::http::FULL_SPEED;
use crate::support::shop_builder::unmapped_shop;
use crate::support::stripe::{Stripe, intent};

/// Payments 1 to 6 are paid, 7 is stuck, and 8 was abandoned.
const PAYMENTS: &str = "
    CREATE TABLE payments (id int PRIMARY KEY, status text NOT NULL, amount numeric(9, 2) NOT NULL, currency text NOT NULL,
      stripe_id text, created_at timestamptz NOT NULL, updated_at timestamptz NOT NULL);
    INSERT INTO payments
    SELECT g, CASE WHEN g <= 6 THEN 'succeeded' ELSE 'pending' END, 10 + g, 'EUR', 'pi_S' || g, at, at + interval '20 s' * (g <= 6)::int
    FROM generate_series(1, 8) g, LATERAL (SELECT now() - interval '41 minutes') t (at)";

/// Every paid order has been shipped since.
pub(super) const ORDERS: &str = "
    CREATE TABLE orders (id int PRIMARY KEY, status text DEFAULT 'pending' CHECK (status IN ('pending', 'processing', 'shipped')),
      created_at timestamptz NOT NULL, updated_at timestamptz NOT NULL);
    INSERT INTO orders SELECT 500 + id, CASE WHEN id <= 6 THEN 'shipped' ELSE 'pending' END, created_at,
      updated_at + interval '30 minutes' * (id <= 6)::int FROM payments;
    ALTER TABLE payments ADD order_id int REFERENCES orders;
    UPDATE payments SET order_id = 500 + id";

pub(super) struct Shop {
    pub database: WatchedDatabase,
    pub stripe: Stripe,
    pub place: Place,
}

pub(super) fn charge(number: i64) -> Value {
    let status = if number == 8 {
        "requires_payment_method"
    } else {
        "succeeded"
    };
    let mut charge = intent(&format!("S{number}"), (10 + number) * 100, status);
    charge["metadata"] = json!({ "thing": (500 + number).to_string() });
    charge
}

impl Shop {
    pub async fn start(more_sql: &str) -> Self {
        let shop = Self::without_charges(&format!("{PAYMENTS}; {more_sql}")).await;
        shop.stripe.set_objects((1..=8).map(charge).collect());
        shop
    }

    /// Returns a shop whose configuration has only its provider.
    pub async fn without_charges(tables: &str) -> Self {
        let (database, place) = unmapped_shop(tables).await;
        let stripe = Stripe::start().await;
        let provider = format!(
            "[providers.stripe]\nbase_url = '{}'\n{FULL_SPEED}\n",
            stripe.url()
        );
        let place = place
            .with("UNSTUCK_STRIPE_KEY", "rk_test_1")
            .file("unstuck.toml", &provider);
        Self {
            database,
            stripe,
            place,
        }
    }

    pub async fn execute(&self, sql: &str) {
        let mut owner = self.database.admin_options().connect().await.unwrap();
        demo::sql::execute_script(&mut owner, sql).await.unwrap();
    }

    #[track_caller]
    pub fn edit(&self, old: &str, new: &str) {
        let text = configuration(&self.place);
        assert!(text.contains(old), "{old} in {text}");
        std::fs::write(
            self.place.path().join("unstuck.toml"),
            text.replace(old, new),
        )
        .unwrap();
    }

    #[track_caller]
    pub fn init_with_finish(&self, code: i32) -> Ran {
        let ran = self.place.run(&["init", "--yes", "--finish"]);
        assert_eq!(ran.code, code, "{ran:?}");
        ran
    }

    #[track_caller]
    fn rehearse(&self, code: i32) -> String {
        let ran = self.place.run(&["rehearse"]);
        assert_eq!(ran.code, code, "{ran:?}");
        ran.output
    }

    #[track_caller]
    fn triage(&self, term: &str) -> Value {
        let ran = self.place.run(&["triage", term, "--lookup", "--json"]);
        ran.output.parse().unwrap_or_else(|_| panic!("{ran:?}"))
    }

    #[track_caller]
    pub fn verdict(&self, term: &str) -> Value {
        self.triage(term)["verdict"].clone()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn shipped_orders_prove_no_status_so_a_person_is_asked() {
    let shop = Shop::start(ORDERS).await;
    let ran = shop.init_with_finish(1);
    let next = ran.output.lines().last().unwrap();
    assert!(
        next.contains("unstuck init --finish (in a terminal"),
        "{ran:?}"
    );
    assert!(ran.complained.contains("orders.status"), "{ran:?}");
    set_up_resuming(&shop.place, &[]);
    assert!(!configuration(&shop.place).contains("\norders = "));

    let editing = with_editor(
        &shop.place,
        r#"sed -i "/^UPDATE .*orders/s/shipped/processing/" "$1""#,
    );
    set_up_resuming(&editing, &[(HOW, "sql")]);
    let written = configuration(&editing);
    for part in [
        "-- Check status in your code",
        "UPDATE public.orders SET status = 'processing'",
    ] {
        assert!(written.contains(part), "{written}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_unchanged_orders_prove_their_status_and_one_does_not() {
    let waiting = "UPDATE orders SET status = 'processing', updated_at = created_at + interval '20 s' WHERE id =";
    let shop = Shop::start(&format!("{ORDERS}; {waiting} 501")).await;
    shop.init_with_finish(1);
    shop.execute(&format!("{waiting} 502")).await;
    shop.init_with_finish(0);
    shop.edit("status = \"processing\"", "status = \"shipped\"");
    shop.rehearse(1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_charges_choose_the_orders_whatever_they_are_called() {
    let renamed =
        "ALTER TABLE orders RENAME TO race_entries; ALTER TABLE payments RENAME order_id TO bib";
    let shop = Shop::start(&format!("{ORDERS}; {renamed}")).await;
    assert_has_lines(
        &init(&shop.place),
        "order_id = \"bib\"\nfrom = \"public.race_entries\"",
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keys_of_orders_and_of_payouts_are_no_idempotency_records() {
    let keys = "ALTER TABLE orders ADD idempotency_key uuid UNIQUE DEFAULT gen_random_uuid();
        CREATE TABLE withdrawal_requests (id int PRIMARY KEY, idempotency_key text UNIQUE, status text, created_at timestamptz)";
    let shop = Shop::start(&format!("{ORDERS}; {keys}")).await;
    let text = init(&shop.place);
    assert!(!text.contains("tables.idempotency_keys"), "{text}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_flag_is_set_and_a_step_that_leaves_it_alone_fails_the_rehearsal() {
    let shop = Shop::start("ALTER TABLE payments DROP status, ADD success boolean; UPDATE payments SET success = id <= 6; DELETE FROM payments WHERE id = 8").await;
    shop.init_with_finish(0);
    shop.edit(", success = true", "");
    assert!(shop.rehearse(1).contains("not be in the state `succeeded`"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_row_in_a_ledger_marks_a_payment_as_paid() {
    for source in ["stripe_id AS source", "id AS payment_id"] {
        let shop = Shop::start(&format!("ALTER TABLE payments DROP status;
            CREATE TABLE grants AS SELECT {source}, 10 AS delta, updated_at AS created_at FROM payments WHERE id <= 6")).await;
        let ran = shop.init_with_finish(1);
        assert!(ran.complained.contains("public.grants"), "{ran:?}");
        assert_eq!(shop.triage("pi_S7")["verdict"], "paid_not_recorded");
        assert_eq!(shop.triage("pi_S3")["verdict"], "charged_once");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_any_mark_no_row_counts_as_paid() {
    let shop = Shop::start("ALTER TABLE payments DROP status").await;
    assert!(!init(&shop.place).contains("succeeded ="));
    assert_ne!(shop.place.run(&["check"]).code, 0);
    assert_ne!(shop.triage("pi_S7")["next"], "tell_customer");
    let ran = shop.place.run(&["resume", "--all"]);
    assert!(ran.complained.contains("created, open, unknown"), "{ran:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn check_names_what_it_cannot_compare() {
    let shop = Shop::start("").await;
    init(&shop.place);
    let ran = shop.place.run(&["check"]);
    let gaps = "not checked: order statuses, refunds, look-alike payments of a customer.";
    assert!(ran.output.contains(gaps), "{ran:?}");

    shop.execute("ALTER TABLE payments ADD locked_at timestamptz, ADD customer_id int")
        .await;
    shop.edit(".payments]\n", ".payments]\ncustomer_id = 'customer_id'\n");
    let ran = shop.place.run(&["check"]);
    let gaps = "not checked: order statuses, refunds, the lease in payments.locked_at.";
    assert!(ran.output.contains(gaps), "{ran:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_balance_that_changes_in_the_next_statement_is_named_until_a_person_dismisses_it() {
    let shop = Shop::start("CREATE TABLE users (id int PRIMARY KEY, credits int NOT NULL);
        INSERT INTO users SELECT 70 + id, 0 FROM payments;
        ALTER TABLE payments ADD user_id int REFERENCES users; UPDATE payments SET user_id = 70 + id").await;
    shop.execute(
        "DO $$ BEGIN FOR n IN 1..6 LOOP
        UPDATE payments SET status = status WHERE id = n; COMMIT;
        UPDATE users SET credits = 10 WHERE id = 70 + n; COMMIT; END LOOP; END $$",
    )
    .await;
    assert!(shop.init_with_finish(1).complained.contains("public.users"));
    set_up_resuming(&shop.place, &[("do without that", "yes"), TURN_ON]);
    assert_has_lines(
        &configuration(&shop.place),
        "ignored_tables = [\"public.users\"]",
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_insert_is_rehearsed_only_for_the_states_that_it_names() {
    let shop = Shop::start("").await;
    shop.init_with_finish(0);
    shop.execute("CREATE TABLE steps AS SELECT id AS payment_id, 'pending' AS was, updated_at AS created_at FROM payments WHERE id <= 6").await;
    let row = |state: &str, was: &str| {
        format!(
            "{{ '@from' = ['{state}'], payment_id = '{{payment}}', was = '{was}', created_at = '{{now}}' }},"
        )
    };
    shop.edit(
        ".adopt]\n",
        &format!(
            ".adopt]\ninsert.steps = [{}{}]\n",
            row("open", "pending"),
            row("failed", "failed")
        ),
    );
    shop.rehearse(0);
    shop.edit(&row("open", "pending"), "");
    assert!(shop.rehearse(1).contains("would write none"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stored_charge_that_was_cancelled_is_failed_without_a_provider_key() {
    let shop = Shop::start("").await;
    let cancelled = intent("S8", 1800, "canceled");
    shop.stripe
        .set_objects((1..=7).map(charge).chain([cancelled]).collect());
    init(&shop.place);
    let step = || {
        let plan: Value = shop
            .place
            .run(&["resume", "payment", "8", "--json"])
            .output
            .parse()
            .unwrap();
        plan["steps"][0].clone()
    };
    assert_eq!(step()["step"], "refuse");
    shop.edit(
        "[providers.stripe]",
        "[policy]\nlast_send_after = '5m'\n[providers.stripe]",
    );
    assert_eq!(step()["step"], "fail", "{}", step());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hidden_rows_are_not_mapped_and_the_printed_policies_show_them() {
    let shop = Shop::start("CREATE TABLE notes (body text); ALTER TABLE notes ENABLE ROW LEVEL SECURITY; ALTER TABLE payments ENABLE ROW LEVEL SECURITY").await;
    let before = configuration(&shop.place);
    let ran = shop.init_with_finish(1);
    assert_eq!(configuration(&shop.place), before);
    for policy in ran
        .output
        .lines()
        .filter(|line| line.contains("CREATE POLICY"))
    {
        shop.execute(policy).await;
    }
    shop.init_with_finish(0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_states_come_from_the_status_column_that_a_person_chose() {
    let shop = Shop::start(
        "ALTER TABLE payments RENAME TO bookings;
        ALTER TABLE bookings ADD payment_status text DEFAULT 'pending', ALTER status SET DEFAULT 'pending';
        UPDATE bookings SET payment_status = CASE WHEN id <= 6 THEN 'paid' ELSE 'pending' END,
          status = CASE WHEN id <= 6 THEN 'confirmed' WHEN id = 7 THEN 'pending' ELSE 'cancelled' END",
    )
    .await;
    let ran = init_with_answers(&shop.place, &["2", "another column", "payment_status", ""]);
    assert!(
        ran.output.contains("Which column holds the status?"),
        "{ran:?}"
    );
    let text = configuration(&shop.place);
    assert_has_lines(&text, "status = \"payment_status\"\nsucceeded = [\"paid\"]");
    assert!(!text.contains("[\"cancelled\"]"), "{text}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn of_two_columns_with_the_words_of_a_payment_the_charges_choose() {
    let bookings = "ALTER TABLE payments RENAME TO bookings;
        ALTER TABLE bookings ADD payment_status text, ALTER status DROP DEFAULT, ALTER status SET NOT NULL;
        UPDATE bookings SET payment_status = CASE WHEN id <= 6 THEN 'paid' ELSE 'pending' END,
          status = CASE WHEN id <= 3 THEN 'completed' ELSE 'pending' END";
    let with_ids = Shop::start(bookings).await;
    assert_has_lines(&init(&with_ids.place), "status = \"payment_status\"");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_id_of_a_stored_client_secret_is_used() {
    let shop = Shop::start("UPDATE payments SET stripe_id = stripe_id || '_secret_Yx1'").await;
    let ran = shop.place.run(&["init", "--yes"]);
    assert!(ran.output.contains("holds 7 of the charges"), "{ran:?}");
    assert!(!ran.output.contains("Yx1"), "{ran:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_person_is_asked_for_the_table_if_none_looks_like_payments() {
    let shop = Shop::start(
        "ALTER TABLE payments RENAME TO card_log;
        ALTER TABLE card_log DROP currency, DROP stripe_id",
    )
    .await;
    let ran = shop.place.run(&["init", "--yes"]);
    assert!(ran.complained.contains("without --yes"), "{ran:?}");
    init_with_answers(&shop.place, &["card_log", ""]);
    assert_has_lines(&configuration(&shop.place), "from = \"public.card_log\"");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn charges_are_not_called_unrecorded_if_no_id_could_tie_them_to_a_row() {
    let shop =
        Shop::start("ALTER TABLE payments DROP stripe_id; DELETE FROM payments WHERE id > 6").await;
    init(&shop.place);
    let ran = shop.place.run(&["check"]);
    assert_eq!(ran.code, 3, "{ran:?}");
    assert!(ran.output.contains("No id ties"), "{ran:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_last_status_of_authorized_is_paid_if_its_charges_were_captured() {
    let shop = Shop::start("UPDATE payments SET status = 'authorized' WHERE id <= 6").await;
    init(&shop.place);
    assert_has_lines(&configuration(&shop.place), r#"succeeded = ["authorized"]"#);
    assert_eq!(shop.triage("pi_S3")["verdict"], "charged_once");
    assert_eq!(shop.triage("pi_S7")["verdict"], "paid_not_recorded");
}
