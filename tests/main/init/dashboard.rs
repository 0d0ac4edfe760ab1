//! What a new user is asked before the dashboard works, and what the summary says about each signal.

use engine::clock;

use super::recovery::{accept_and_answer, assert_has_lines, configuration};
use super::shapes::{ORDERS, Shop};
use crate::support::closed_port::with_closed_port;
use crate::support::command::Ran;
use crate::support::shop_builder::unmapped_shop;

const WHERE: &str = "Where are your service's 409 and 422";

/// Returns the summary's line about a feature, with single spaces.
#[track_caller]
pub(super) fn summary_line(ran: &Ran, feature: &str) -> String {
    let lines = ran.output.lines();
    let mut lines = lines.map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "));
    let is_its_own = |line: &String| {
        line.split_once(' ').is_some_and(|(sign, rest)| {
            ["ok", "off", "?", "!!"].contains(&sign) && rest.starts_with(feature)
        })
    };
    lines.find(is_its_own).unwrap_or_else(|| panic!("{ran:?}"))
}

/// Writes a log with one 201 and two 409s, and returns its path.
fn write_log(shop: &Shop) -> String {
    let now = clock::now().0.to_rfc3339();
    let lines = [201, 409, 409].map(|status| format!("time={now} status={status} path=/pay\n"));
    let path = shop.place.path().join("access.log");
    std::fs::write(&path, lines.concat()).unwrap();
    path.display().to_string()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_dashboard_needs_four_answers_and_none_is_about_writing() {
    let shop = Shop::start(ORDERS).await;
    let ran = accept_and_answer(&shop.place, &["", "", "no", "unused"]);
    let prompts = ran.output.lines().filter(|line| line.ends_with(']'));
    assert_eq!((ran.code, prompts.count()), (0, 4), "{ran:?}");
    assert!(ran.output.contains("Set up resuming now?"), "{ran:?}");
    for (feature, expected) in [
        (
            "stuck records",
            "off stuck records needs idempotency records",
        ),
        ("unknown", "ok unknown open payments"),
        (
            "409 / 422",
            "off 409 / 422 needs an access log, a table or Prometheus",
        ),
        ("resume", "off resume you have not set it up yet"),
    ] {
        assert_eq!(summary_line(&ran, feature), expected);
    }
    assert!(summary_line(&ran, "invariants").starts_with("ok"));
    assert!(!configuration(&shop.place).contains(".finish"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_source_that_can_be_read_is_kept() {
    let shop = Shop::start("").await;
    let log = write_log(&shop);
    let prometheus = with_closed_port("http://127.0.0.1:PORT");
    let ran = accept_and_answer(&shop.place, &["missing.log", &prometheus, "", &log]);
    assert_eq!(ran.output.matches("was not kept").count(), 2, "{ran:?}");
    assert!(ran.output.contains("2 were 409"), "{ran:?}");
    assert!(summary_line(&ran, "409 / 422").starts_with("ok"));
    let text = configuration(&shop.place);
    assert_has_lines(&text, &format!("[responses]\nfile = \"{log}\""));
    assert!(!text.contains("missing.log") && !text.contains("prometheus"));
    assert!(!accept_and_answer(&shop.place, &[]).output.contains(WHERE));

    std::fs::remove_file(log).unwrap();
    let ran = shop.place.run(&["init", "--yes"]);
    assert!(summary_line(&ran, "409 / 422").contains("NOT KNOWN"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_command_runs_only_after_a_yes() {
    let shop = Shop::start("").await;
    let log = write_log(&shop);
    let answers = ["/bin/touch ran", "", &format!("/bin/cat '{log}'"), "yes"];
    let ran = accept_and_answer(&shop.place, &answers);
    assert!(!shop.place.path().join("ran").exists(), "{ran:?}");
    let expected = format!("command = [\"/bin/cat\", \"{log}\"]");
    assert_has_lines(&configuration(&shop.place), &expected);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_table_of_responses_is_mapped() {
    let shop = Shop::start(
        "CREATE TABLE hits (id bigserial PRIMARY KEY, millis int, status_code int, seen timestamptz);
        INSERT INTO hits (millis, status_code, seen) VALUES (409, 422, now() - interval '1 minute'), (409, 201, now() - interval '1 minute')",
    )
    .await;
    let ran = accept_and_answer(&shop.place, &["hits"]);
    assert!(ran.output.contains("0 were 409 and 1 were 422"), "{ran:?}");
    assert_eq!(summary_line(&ran, "409 / 422"), "ok 409 / 422 public.hits");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn none_is_remembered_and_later_is_not() {
    let shop = Shop::start("").await;
    for (answer, is_asked) in [("", true), ("none", true), ("", false)] {
        let ran = accept_and_answer(&shop.place, &[answer]);
        assert_eq!(ran.output.contains(WHERE), is_asked, "{ran:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_console_offers_init_on_a_database_that_it_does_not_know() {
    let (_database, place) = unmapped_shop(super::TRANSFERS).await;
    let piped = place.run(&[]);
    assert!(
        piped.code == 3 && piped.complained.contains("unstuck init"),
        "{piped:?}"
    );

    let mut terminal = place.console().start();
    terminal.wait_for("Run unstuck init now");
    terminal.raw(b"\r");
    terminal.wait_for("without a currency");
    terminal.wait_for("Enter accepts it");
    terminal.raw(b"\r");
    terminal.wait_for("older problems real");
    terminal.raw(b"yes\r");
    terminal.wait_for("How often should");
    terminal.raw(b"\r");
    terminal.wait_for("409 and 422");
    terminal.raw(b"\r");
    terminal.wait_for(r"Open the console now\? \[yes\]");
    terminal.raw(b"\r");
    terminal.wait_for("1 Overview");
    assert_has_lines(&configuration(&place), "from = \"public.payments\"");
}
