//! `init` shows its draft beside the charges, a person corrects it there, and what nobody decides is NOT KNOWN.

use std::os::unix::fs::PermissionsExt as _;

use serde_json::{Value, json};

use super::conversation::{REVIEW, converse};
use super::recovery::{assert_has_lines, configuration, init, init_with_answers};
use super::shapes::Shop;
use crate::support::command::Ran;
use crate::support::stripe::{Stripe, intent, seconds_ago};

/// Thirty sales of a week, five hours apart. Sales 31 and 32 are today's incident: charged, and still pending.
const SOLD: &str = "CREATE TEMP VIEW sold AS SELECT n, 'pi_Sale' || n AS charge, 1000 + 7 * n AS cents,
    now() - CASE WHEN n <= 30 THEN interval '5 hours' * (31 - n) ELSE interval '30 minutes' * (33 - n) END AS at
    FROM generate_series(1, 32) n";

/// Returns the table `payments`, in which the sales of the week have the status `paid`.
pub(super) fn payments(paid: &str) -> String {
    format!(
        "CREATE TABLE payments (id int PRIMARY KEY, status text NOT NULL, amount_cents int NOT NULL, currency text NOT NULL,
          stripe_id text, created_at timestamptz NOT NULL);
        INSERT INTO payments SELECT n, CASE WHEN n > 30 THEN 'pending' ELSE {paid} END, cents, 'EUR', charge, at FROM sold"
    )
}

/// Paying writes `in_transit`, and the payout four days later `paid`.
fn money_in_transit() -> String {
    payments("CASE WHEN n > 12 THEN 'in_transit' ELSE 'paid' END")
}

/// Every fifth sale is a sponsorship, which has a table of its own.
fn two_tables() -> String {
    payments("'paid'")
        + "; CREATE TABLE sponsorships AS SELECT id, amount_cents AS cents, stripe_id, created_at FROM payments WHERE id % 5 = 0;
        DELETE FROM payments WHERE id % 5 = 0"
}

pub(super) async fn week_of_sales(tables: &str) -> Shop {
    let shop = Shop::without_charges(&format!("{SOLD}; {tables}")).await;
    for number in 1..=32 {
        let mut charge = intent(&format!("Sale{number}"), 1000 + 7 * number, "succeeded");
        let age = match number {
            ..=30 => 5 * 3_600 * (31 - number),
            _ => 1_800 * (33 - number),
        };
        charge["created"] = json!(seconds_ago(age));
        charge["metadata"] = json!({});
        charge["latest_charge"]["billing_details"] =
            json!({ "email": format!("Payer{number}@example.org") });
        shop.stripe.add(charge);
    }
    shop
}

/// The findings of `check`, as the number of each kind.
pub(super) fn findings(shop: &Shop) -> Value {
    let said = shop.place.run(&["check", "--json"]).json();
    let mut counts = json!({});
    for finding in said["live_reconciliation"][0]["findings"]
        .as_array()
        .unwrap()
    {
        let count = &mut counts[finding["kind"].as_str().unwrap()];
        *count = json!(count.as_i64().unwrap_or(0) + 1);
    }
    counts
}

#[track_caller]
pub(super) fn assert_shows(ran: &Ran, expected: &str) {
    let said = ran.output.split_whitespace().collect::<Vec<_>>().join(" ");
    for line in expected.lines().map(str::trim) {
        assert!(
            said.contains(line),
            "no\n{line}\nin\n{}{}",
            ran.output,
            ran.complained
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_right_mapping_shows_only_the_incident_and_fits_a_screen() {
    let shop = week_of_sales(&payments("'paid'")).await;
    let mut terminal = shop.place.in_terminal(&["init"]).start();
    terminal.wait_for(
        r"(?s)Your mapping beside 32 charges at stripe.*paid +30  paid +30 paid.*agrees in 32 of 32.*check says CRITICAL: 2 payments.*Enter accepts it",
    );
    terminal.raw(b"\r\rno\r");
    terminal.wait_for("Wrote unstuck.toml");
    assert!(!configuration(&shop.place).contains("undecided"));
    assert_eq!(findings(&shop), json!({ "not_recorded": 2 }));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_draft_that_disagrees_with_the_history_is_undecided_as_a_whole() {
    let shop = week_of_sales(&payments("CASE WHEN n = 7 THEN 'pending' ELSE 'paid' END")).await;
    assert_shows(
        &shop.init_with_finish(1),
        "1 with the status pending: 7
        check says NOT KNOWN
        off resume the mapping is undecided",
    );
    let text = configuration(&shop.place);
    assert_has_lines(&text, "undecided = [\"mapping\"]");
    assert_eq!(init(&shop.place), text);

    let said = shop.place.run(&["check", "--json"]).json();
    assert_eq!(said["level"], "not_known", "{said}");
    assert!(
        said.to_string().contains("2 charges of the last day"),
        "{said}"
    );
    assert_eq!(findings(&shop)["not_recorded"], Value::Null);
    assert_eq!(shop.verdict("pi_Sale32"), "not_known");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn enter_settles_nothing_and_real_problems_raise_their_alarms() {
    let shop = week_of_sales(&payments("CASE WHEN n = 7 THEN 'pending' ELSE 'paid' END")).await;
    for (answer, level) in [
        ("", "not_known"),
        ("skip", "not_known"),
        ("yes", "critical"),
    ] {
        converse(
            &shop.place,
            &[
                ("older problems real", "no"),
                ("older problems real", answer),
            ],
        );
        assert_eq!(shop.place.run(&["check", "--json"]).json()["level"], level);
    }
    assert!(!converse(&shop.place, &[]).output.contains("problems real"));
    assert!(!init(&shop.place).contains("undecided ="));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_status_is_corrected_by_its_number() {
    let shop = week_of_sales(&money_in_transit()).await;
    let ran = converse(
        &shop.place,
        &[
            (REVIEW, "9"),
            ("Type the number of a line", "2"),
            ("Which status counts wrongly?", "IN_TRANSIT"),
            ("What does the status in_transit mean?", "paid"),
        ],
    );
    assert_shows(&ran, "in_transit 18 paid 18 paid\nCRITICAL: 2 payments");
    assert_eq!(findings(&shop), json!({ "not_recorded": 2 }));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_second_table_is_named_and_joined_in_the_editor() {
    let shop = week_of_sales(&two_tables()).await;
    let ran = shop.place.run(&["init", "--yes"]);
    assert_shows(&ran, "sponsorships holds 6 more, and is not mapped");
    assert_eq!(shop.verdict("pi_Sale30"), "not_known");

    // The first edit has a mistake, and the second goes on with that text.
    let union = "SELECT id, status, amount_cents, currency, stripe_id, created_at FROM payments \
        UNION ALL SELECT id, 'paid', cents, 'EUR', stripe_id, created_at FROM sponsors";
    let editor = shop.place.path().join("editor");
    let script = format!(
        "#!/bin/sh\nsed -i -e 's/FROM sponsors\"/FROM sponsorships\"/' -e '/^undecided/d' \
         -e \"s/^from = .public.payments./from = \\\"{union}\\\"/\" \"$1\"\n"
    );
    std::fs::write(&editor, script).unwrap();
    std::fs::set_permissions(&editor, std::fs::Permissions::from_mode(0o755)).unwrap();
    let Shop { place, .. } = &shop;
    let place = place.copy().with("EDITOR", editor.to_str().unwrap());
    let ran = init_with_answers(&place, &["e", "e", ""]);
    assert_shows(
        &ran,
        "The mapping is unchanged. Type e to go on with your text.
        a SELECT holds 32 of the charges",
    );
    assert!(configuration(&place).contains("FROM sponsorships"));
    assert!(!configuration(&place).contains("undecided ="));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn amounts_net_of_fees_are_corrected_with_an_expression() {
    let net = "; ALTER TABLE payments ADD fee int DEFAULT 30; UPDATE payments SET amount_cents = amount_cents - 30";
    let shop = week_of_sales(&(payments("'paid'") + net)).await;
    let ran = converse(
        &shop.place,
        &[
            (REVIEW, "3"),
            ("holds the amount", "amount_cents + fees"),
            ("The mapping is unchanged", "3"),
            ("holds the amount", "amount_cents + fee"),
            ("In which unit", "minor"),
        ],
    );
    assert_shows(&ran, "3 amount none\nagrees in 32 of 32");
    assert_eq!(findings(&shop), json!({ "not_recorded": 2 }));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rehearse_begins_with_the_comparison_of_any_mapping() {
    let shop = week_of_sales(&payments("'paid'")).await;
    init(&shop.place);
    shop.execute("UPDATE payments SET status = 'in_transit' WHERE id BETWEEN 13 AND 30")
        .await;
    shop.edit("succeeded = [", "failed = [\"in_transit\"]\nsucceeded = [");
    let ran = shop.place.run(&["rehearse"]);
    assert!(
        ran.output.trim_start().starts_with("Your mapping beside"),
        "{ran:?}"
    );
    let said = shop.place.run(&["rehearse", "--json"]).json();
    let group = &said["comparison"]["disagreements"][0];
    assert_eq!(
        json!([
            group["status"],
            group["counts_as"],
            group["standing"],
            group["count"]
        ]),
        json!(["in_transit", "failed", "doubtful", 18])
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_provider_the_statuses_have_their_ages_and_check_is_quoted() {
    let shop = week_of_sales(&payments("'paid'")).await;
    std::fs::remove_file(shop.place.path().join("unstuck.toml")).unwrap();
    assert_shows(
        &shop.place.run(&["init", "--yes"]),
        "beside its 32 newest payments
        pending 2 open 30 min to
        check says CRITICAL: 2 payments stuck",
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_payment_is_finished_while_a_part_is_undecided() {
    let shop = week_of_sales(&two_tables()).await;
    let text = init(&shop.place);
    let (schema, _) = text
        .split_once("[schemas.")
        .unwrap()
        .1
        .split_once(']')
        .unwrap();
    let finish = format!("{text}\n[schemas.{schema}.finish]\ncommand = [\"true\"]\n");
    std::fs::write(shop.place.path().join("unstuck.toml"), finish).unwrap();
    let ran = shop.place.run(&["resume", "--all"]);
    assert!(ran.complained.contains("`mapping` is undecided"), "{ran:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn charges_of_an_undecided_table_put_no_abandoned_checkout_at_risk() {
    let abandoned = "DELETE FROM payments WHERE id > 30;
        INSERT INTO payments SELECT 100 + id, 'pending', cents, 'EUR', NULL, created_at - interval '1 hour' FROM sponsorships;
        INSERT INTO sponsorships SELECT n, cents, charge, at FROM sold WHERE n > 30";
    let shop = week_of_sales(&format!("{}; {abandoned}", two_tables())).await;
    init(&shop.place);
    let said = shop.place.run(&["check", "--json"]).json();
    assert_eq!(said["level"], "not_known", "{}", said["line"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_status_counts_as_stuck_while_no_charge_shows_which_rows_are_paid() {
    let ids_elsewhere = "CREATE TABLE provider_ids AS SELECT 'Payment' AS item_type, id AS item_id, stripe_id AS external_id FROM payments;
        ALTER TABLE payments DROP stripe_id";
    let later_status = payments("CASE WHEN n % 3 = 0 THEN 'ready' ELSE 'paid' END");
    for (tables, verdict) in [
        (payments("'created'"), Some("not_known")),
        (format!("{later_status}; {ids_elsewhere}"), None),
    ] {
        let shop = week_of_sales(&tables).await;
        let text = init(&shop.place);
        let said = shop.place.run(&["check", "--json"]).json();
        assert_eq!(said["level"], "not_known", "{}\n{text}", said["line"]);
        if let Some(verdict) = verdict {
            assert_eq!(shop.verdict("pi_Sale4"), verdict);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rows_that_are_no_payments_show_as_a_violated_rule_and_are_left_out() {
    let refunds = "ALTER TABLE payments ADD kind text NOT NULL DEFAULT 'sale';
        INSERT INTO payments SELECT 100 + id, status, amount_cents, currency, stripe_id, created_at, 'copy' FROM payments WHERE id IN (3, 9, 20)";
    let shop = week_of_sales(&format!("{}; {refunds}", payments("'paid'"))).await;
    let ran = init_with_answers(&shop.place, &["1", "", "t.kind = 'sale'", ""]);
    assert_shows(
        &ran,
        "3 of them in more than one row
        paid 33 paid 33 paid
        against rule I4
        only if t.kind = 'sale'
        paid 30 paid 30 paid",
    );
    assert_eq!(ran.output.matches("against rule I4").count(), 1, "{ran:?}");
    let only = "only = { where = \"t.kind = 'sale'\" }";
    assert_has_lines(&init(&shop.place), only);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_rules_are_checked_on_a_small_select_and_a_large_one_says_that_they_are_not() {
    let shop = week_of_sales(&payments("'paid'")).await;
    init(&shop.place);
    let copy = "SELECT * FROM payments UNION ALL SELECT 100 + id, status, amount_cents, currency, stripe_id, created_at FROM payments WHERE id = 3";
    shop.edit("from = \"public.payments\"", &format!("from = \"{copy}\""));
    assert_shows(&shop.place.run(&["rehearse"]), "1 against rule I4");

    let old = "INSERT INTO payments SELECT g, 'pending', 1, 'EUR', NULL, now() - interval '1 year' FROM generate_series(1000, 4000) g";
    shop.execute(old).await;
    assert_shows(
        &shop.place.run(&["rehearse"]),
        "This review skips the invariants",
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn statuses_without_rows_are_shown_before_enter_confirms_them() {
    let labels = "CREATE TYPE state AS ENUM ('paid', 'pending', 'processing', 'failed');
        ALTER TABLE payments ALTER status TYPE state USING status::state";
    let shop = week_of_sales(&format!("{}; {labels}", payments("'paid'"))).await;
    assert_shows(
        &init_with_answers(&shop.place, &[""]),
        "without rows open: processing; failed: failed",
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn resuming_stays_off_if_the_comparison_fails() {
    let shop = week_of_sales(&payments("'paid'")).await;
    init(&shop.place);
    // The expression has a valid type, and fails only on a row that has no charge.
    shop.execute(
        "INSERT INTO payments VALUES (99, 'pending', 0, 'EUR', NULL, now() - interval '1 day')",
    )
    .await;
    shop.edit(
        "amount = \"amount_cents\"",
        "amount = { sql = \"amount_cents * amount_cents / amount_cents\" }",
    );
    assert_shows(
        &shop.init_with_finish(3),
        "off resume the mapping was not compared with the charges",
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_right_mapping_that_promises_no_search_passes_its_rehearsal() {
    let only_paid = "; DELETE FROM payments WHERE id > 30";
    let shop = week_of_sales(&(payments("'paid'") + only_paid)).await;
    init(&shop.place);
    let ran = shop.place.run(&["rehearse"]);
    assert_eq!(ran.code, 0, "{ran:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_account_whose_name_contains_anothers_is_compared_as_check_does() {
    let shop = week_of_sales(&payments("'paid'")).await;
    init(&shop.place);
    let abroad = Stripe::start().await;
    abroad.add(intent("Abroad", 900, "succeeded"));
    shop.execute(
        "ALTER TABLE payments ADD account text DEFAULT 'stripe';
        INSERT INTO payments VALUES (99, 'paid', 900, 'EUR', 'pi_Abroad', now() - interval '41 minutes', 'stripe_eur')",
    )
    .await;
    shop.edit(".payments]\n", ".payments]\nprovider = 'account'\n");
    let section = format!(
        "[providers.stripe_eur]\nadapter = 'stripe'\nbase_url = '{}'\n",
        abroad.url()
    );
    shop.edit("[providers.stripe]", &(section + "[providers.stripe]"));
    let said = shop.place.run(&["rehearse", "--json"]).json();
    let groups = said["comparison"]["disagreements"].as_array().unwrap();
    let statuses: Vec<&Value> = groups.iter().map(|group| &group["status"]).collect();
    assert_eq!(statuses, ["pending"], "{said}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn enter_asks_about_a_table_that_may_hold_records_and_does_not_decide_it() {
    let calls = "CREATE TABLE calls (token text PRIMARY KEY, request_hash text, response_body jsonb, created_at timestamptz NOT NULL);
        INSERT INTO calls SELECT md5(id::text), md5('h' || id), '{}', created_at FROM payments";
    let shop = Shop::start(calls).await;
    let question = "Which table holds the idempotency records";
    let ran = converse(&shop.place, &[(question, "")]);
    assert_shows(&ran, "8 keys none could be public.calls");
    assert!(configuration(&shop.place).contains("undecided_tables"));
    converse(&shop.place, &[(question, "none")]);
    assert!(!configuration(&shop.place).contains("calls"));
}
