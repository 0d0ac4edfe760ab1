//! Setting up resuming for a service without a lease, whose acquirer can be asked only in some ways.

use chrono::TimeDelta;
use engine::clock;
use serde_json::{Value, json};
use sqlx::ConnectOptions as _;

use super::conversation::{TURN_ON, converse};
use super::dashboard::summary_line;
use super::recovery::{assert_has_lines, configuration};
use crate::support::cluster::WatchedDatabase;
use crate::support::command::{Place, Ran};
use crate::support::http::{MockServer, Request, Response};
use crate::support::shop_builder::unmapped_shop;

/// Payments 1 to 6 are paid, 7 and 8 were declined, and 9 to 11 are stuck. Of those, only 9 has its charge's id.
const TABLES: &str = "
    CREATE TABLE payments (id int PRIMARY KEY, amount_cents int NOT NULL, currency text NOT NULL, status text NOT NULL,
      provider_ref text, created_at timestamptz NOT NULL, updated_at timestamptz NOT NULL);
    INSERT INTO payments
    SELECT g, 1000 + g, 'EUR', CASE WHEN g <= 6 THEN 'succeeded' WHEN g <= 8 THEN 'failed' ELSE 'processing' END,
      CASE WHEN g <= 9 THEN 'tx_' || g END, at, at + interval '20 s' * (g <= 8)::int
    FROM generate_series(1, 11) g, LATERAL (SELECT now() - interval '3 hours' + g * interval '7 minutes') t (at)";

const BY_ID: &str = r#"
name = "acquirer"
amounts = "minor"
currency = "EUR"
settle = "1m"
not_found = { status = 404, pointer = "/error", value = "not_found" }
status = { succeeded = ["APPROVED"], failed = ["DECLINED"] }
fields = { ref = "/id", status = "/state", amount = "/cents", reference = "/merchant_ref", created = "/time" }

[[lookup]]
name = "ref"
match = "ref"
path = "/charges/{provider_ref}"
answer = "one"
consistency = "strong"
"#;

/// A search that finds nothing, because the service sends no reference.
const BY_REFERENCE: &str = r#"
[[lookup]]
name = "reference"
match = "reference"
path = "/references/{payment}"
answer = "one"
consistency = "strong"
"#;

/// A search that answers with the ids of a payment's charges, and nothing else.
const BY_ORDER: &str = r#"
[[lookup]]
name = "order"
match = "reference"
path = "/orders/{payment}"
answer = "one"
object = "found"
consistency = "strong"

[objects.found]
prefixes = []
role = "wrapper"
fields = { ref = "/ids/0" }
status = {}
payments = { ids = "/ids/*" }
"#;

fn answer(request: &Request) -> Response {
    if let Some(payment) = request.path.strip_prefix("/orders/") {
        return (200, json!({ "ids": [format!("tx_{payment}")] }));
    }
    let number = request.path.strip_prefix("/charges/tx_");
    let Some(number) = number.and_then(|number| number.parse::<i64>().ok()) else {
        return (404, json!({ "error": "not_found" }));
    };
    let state = if [7, 8].contains(&number) {
        "DECLINED"
    } else {
        "APPROVED"
    };
    let time = clock::now().0 - TimeDelta::hours(3) + TimeDelta::minutes(7 * number);
    (
        200,
        json!({ "id": format!("tx_{number}"), "state": state, "cents": 1000 + number, "time": time, "order": number }),
    )
}

struct Service {
    database: WatchedDatabase,
    _acquirer: MockServer,
    place: Place,
}

impl Service {
    async fn start(more_sql: &str, more_lookups: &str) -> Self {
        let (database, place) = unmapped_shop(&format!("{TABLES}; {more_sql}")).await;
        let acquirer = MockServer::start(answer).await;
        let section = format!(
            "[providers.acquirer]\nfile = 'acquirer.toml'\nbase_url = '{}'\nrequests_per_second = 1000\n",
            acquirer.url()
        );
        Self {
            database,
            _acquirer: acquirer,
            place: place
                .file("acquirer.toml", &format!("{BY_ID}{more_lookups}"))
                .file("unstuck.toml", &section),
        }
    }

    #[track_caller]
    fn run(&self, arguments: &[&str], code: i32) -> Ran {
        let ran = self.place.run(arguments);
        assert_eq!(ran.code, code, "{ran:?}");
        ran
    }

    #[track_caller]
    fn set_up(&self) -> Ran {
        self.run(&["init", "--yes", "--finish"], 0)
    }

    #[track_caller]
    fn rehearse(&self, code: i32) -> Value {
        self.run(&["rehearse", "--json"], code)
            .output
            .parse()
            .unwrap()
    }

    #[track_caller]
    fn edit(&self, old: &str, new: &str) {
        let text = configuration(&self.place);
        assert!(text.contains(old), "{old} in {text}");
        std::fs::write(
            self.place.path().join("unstuck.toml"),
            text.replace(old, new),
        )
        .unwrap();
    }
}

fn score(agreed: usize, tried: usize) -> Value {
    json!({ "tried": tried, "agreed": agreed })
}

const ADOPT: &str =
    r#"payments = { status = "succeeded", provider_ref = "{ref}", updated_at = "{now}" }"#;
const FAIL: &str =
    r#"payments = { status = "failed", provider_ref = "{ref}", updated_at = "{now}" }"#;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_writes_are_rehearsed_although_the_acquirer_knows_only_its_own_ids() {
    let service = Service::start("", "").await;
    let ran = service.set_up();
    assert!(
        summary_line(&ran, "resume").starts_with("ok resume 8 of 8"),
        "{ran:?}"
    );
    assert!(
        summary_line(&ran, "lost ids").starts_with("off lost ids 0 of 6"),
        "{ran:?}"
    );
    assert_has_lines(&configuration(&service.place), &format!("{ADOPT}\n{FAIL}"));
    let report = service.rehearse(0);
    assert_eq!(
        report["writes"],
        json!({ "adopt": score(6, 6), "fail": score(2, 2) })
    );
    assert_eq!(report["without_id"], score(0, 6));

    service.edit(ADOPT, &ADOPT.replace("{ref}", "{payment}"));
    assert_eq!(service.rehearse(1)["writes"]["adopt"], score(0, 6));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_search_that_misses_is_a_difference_but_leaves_resuming_on() {
    let service = Service::start("", BY_REFERENCE).await;
    let ran = service.set_up();
    assert!(ran.output.contains("unstuck install --apply"), "{ran:?}");
    let report = service.rehearse(1);
    assert_eq!(report["writes"]["adopt"], score(6, 6));
    assert_eq!(report["without_id"], score(0, 8));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_search_that_answers_with_ids_alone_finds_paid_and_declined_charges() {
    let mut service = Service::start("", "").await;
    let adapter = BY_ID.replace("/merchant_ref", "/order") + BY_ORDER;
    service.place = service.place.file("acquirer.toml", &adapter);
    service.set_up();
    let report = service.rehearse(0);
    assert_eq!(report["without_id"], score(6, 6));
    let declines = report["not_judged"].to_string();
    assert!(
        declines.contains("2 payments would have been left open"),
        "{declines}"
    );
    let doctor = service.place.run(&["doctor"]);
    assert!(!doctor.output.contains("did not answer"), "{doctor:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rows_that_cannot_be_looked_up_at_all_still_show_the_writes() {
    let service = Service::start("ALTER TABLE payments DROP provider_ref", "").await;
    service.set_up();
    let report = service.rehearse(0);
    assert_eq!(
        report["writes"],
        json!({ "adopt": score(6, 6), "fail": score(2, 2) })
    );
    assert_eq!(report["without_id"], score(0, 8));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn charges_that_contradict_the_rows_keep_resuming_off() {
    for change in [
        "amount_cents = amount_cents * 7",
        "provider_ref = 'other_' || provider_ref",
    ] {
        let service = Service::start(&format!("UPDATE payments SET {change}"), "").await;
        service.run(&["init", "--yes", "--finish"], 1);
        assert!(!configuration(&service.place).contains("\npayments = {"));
    }
}

impl Service {
    /// Leaves a `[finish]` that only marks as paid.
    fn remove_fail(&self) {
        let text = configuration(&self.place);
        let heading = text
            .lines()
            .find(|line| line.ends_with(".finish.fail]"))
            .unwrap();
        self.edit(&format!("{heading}\n{FAIL}\n"), "");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fail_and_corrections_are_added_only_on_request() {
    let service = Service::start("", "").await;
    service.set_up();
    service.remove_fail();
    let before = configuration(&service.place);
    let ran = service.run(&["init", "--yes"], 0);
    assert!(ran.output.contains("you have not turned it on"), "{ran:?}");
    assert_eq!(configuration(&service.place), before);

    converse(&service.place, &[TURN_ON, ("Allow corrections", "skip")]);
    service.set_up();
    let text = configuration(&service.place);
    assert!(
        text.contains(FAIL) && !text.contains("corrections ="),
        "{text}"
    );
    assert_eq!(service.rehearse(0)["writes"]["fail"], score(2, 2));

    converse(&service.place, &[("Allow corrections", "yes")]);
    assert_has_lines(&configuration(&service.place), "corrections = true");
    assert!(!converse(&service.place, &[]).output.contains("Allow corr"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fail_is_not_added_if_the_service_writes_more_when_a_payment_fails() {
    let ledger = "CREATE TABLE released_funds (payment_id int NOT NULL REFERENCES payments, amount_cents int NOT NULL, created_at timestamptz NOT NULL);
        INSERT INTO released_funds SELECT id, amount_cents, updated_at FROM payments WHERE status = 'failed'";
    let service = Service::start(ledger, "").await;
    for _ in ["a new [finish]", "that of the file"] {
        service.set_up();
        let text = configuration(&service.place);
        assert!(text.contains(ADOPT) && !text.contains(FAIL), "{text}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn last_send_after_is_asked_once_and_stored_where_the_database_has_none() {
    let mut service = Service::start("", "").await;
    let owner = service.database.admin_options();
    service.place = service.place.with(
        "UNSTUCK_INSTALL_DATABASE_URL",
        owner.to_url_lossy().as_str(),
    );
    let mut owner = owner.connect().await.unwrap();
    let install = || {
        service.run(
            &[
                "install",
                "--apply",
                "--environment",
                "prod",
                "--kind",
                "production",
            ],
            0,
        )
    };
    let mut stored = async || -> Option<i64> {
        let query = sqlx::query_scalar("SELECT last_send_after_s FROM unstuck.limits");
        query.fetch_one(&mut owner).await.unwrap()
    };

    assert!(
        service
            .set_up()
            .output
            .contains("needs [policy] last_send_after")
    );
    converse(&service.place, &[]);
    install();
    assert_eq!(stored().await, None);

    let answered = converse(
        &service.place,
        &[
            ("after its creation", "soon"),
            ("its unit", "100d"),
            ("90 days", "45m"),
        ],
    );
    assert!(
        answered.output.contains("unstuck install --apply"),
        "{answered:?}"
    );
    assert_has_lines(&configuration(&service.place), r#"last_send_after = "45m""#);
    let ran = converse(&service.place, &[]);
    assert!(
        !ran.output.contains("How long after its creation"),
        "{ran:?}"
    );
    assert!(
        service
            .run(&["install", "--print"], 0)
            .output
            .contains("'last_send_after_s', 2700")
    );
    install();
    assert_eq!(stored().await, Some(2700));

    service.edit("\"45m\"", "\"5m\"");
    assert!(install().output.contains("'last_send_after_s', 300"));
    assert_eq!(stored().await, Some(2700));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_words_of_a_decline_are_drafted_only_for_declines() {
    let columns = "ALTER TABLE payments ADD failure_message text, ADD started_at timestamptz;
        UPDATE payments SET failure_message = 'Your card was declined.' WHERE status = 'failed';
        UPDATE payments SET started_at = created_at WHERE status = 'processing'";
    let service = Service::start(columns, "").await;
    service.set_up();
    let text = configuration(&service.place);
    let message = "THEN {reason} ELSE 'Your card was declined.' END";
    assert!(text.contains(message), "{text}");
    assert!(text.contains(r#"started_at = "{null}""#), "{text}");
    assert_eq!(service.rehearse(0)["writes"]["fail"], score(2, 2));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_words_of_a_decline_in_a_response_or_a_fixed_list_are_only_for_declines() {
    let columns = r#"CREATE TYPE cause AS ENUM ('card_declined', 'fraud');
        ALTER TABLE payments ADD failure_type cause, ADD response jsonb;
        UPDATE payments SET failure_type = 'card_declined',
          response = '{"message": "Your card was declined.", "result": "Payment failed"}' WHERE status = 'failed'"#;
    let service = Service::start(columns, "").await;
    service.set_up();
    let text = configuration(&service.place);
    for drafted in [
        "THEN NULL ELSE 'card_declined' END",
        "THEN {reason} ELSE 'Your card was declined.' END",
        r#"result = "Payment failed""#,
    ] {
        assert!(text.contains(drafted), "{drafted} in {text}");
    }
    assert_eq!(service.rehearse(0)["writes"]["fail"], score(2, 2));
}
