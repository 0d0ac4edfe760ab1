//! `[responses]`: the rates of a log in `check`, in `doctor` and on screen.

use engine::clock;
use engine::watch::responses::ResponseCountsReport;
use nix::sys::signal::kill;
use nix::unistd::Pid;
use payments::time::{Instant, Seconds};
use responses::split::LineSplitter;
use responses::tally::LogResponseCounter;
use serde_json::{Value, json};

use crate::support::closed_port::with_closed_port;
use crate::support::command::Place;
use crate::support::model::console::Console;
use crate::support::model::samples::healthy;
use crate::support::store::{Ground, Tables};

const ENVIRONMENT: &str = "[environments.demo]\nkind = \"demo\"\n";

/// An old 409, then 4 of 201, 3 of 409 and 6 of 422 within five minutes, and a broken line.
fn log_until(now: Instant) -> String {
    let line = |ago: u64, status: u16| {
        let time = Seconds(ago).before(now).to_rfc3339();
        format!(
            "time={time} method=POST path=/pay status={status} tenant=acme \
             idempotency_key=k\u{1b}{status}\n"
        )
    };
    [
        line(1_000, 409),
        line(100, 201).repeat(4),
        "segmentation fault\n".to_owned(),
        line(90, 409).repeat(3),
        line(80, 422).repeat(6),
    ]
    .concat()
}

fn place_with(ground: &Ground, responses: &str) -> Place {
    Place::new()
        .file("unstuck.toml", &format!("{ENVIRONMENT}{responses}"))
        .file("access.log", &log_until(clock::now().0))
        .with("PATH", "/usr/bin:/bin")
        .with("UNSTUCK_DATABASE_URL", &ground.url())
}

fn check_json(place: &Place) -> Value {
    serde_json::from_str(&place.run(&["check", "--json"]).output).unwrap()
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part} is not in\n{text}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn check_and_doctor_report_the_counts_of_a_file() {
    let ground = Ground::new(Tables::Installed).await;
    let own_source = "[environments.demo.responses]\nfile = 'access.log'\n";
    let place = place_with(&ground, &format!("{own_source}[responses]\nfile = 'other'"));
    assert_has(
        &place.run(&["check", "--format", "prometheus"]).output,
        &[
            "unstuck_responses_refused{code=\"409\"} 3\n",
            "unstuck_responses_refused{code=\"422\"} 6\n",
            "unstuck_responses_all 13\n",
            "unstuck_responses_not_known 0\n",
            "unstuck_responses_unparsed_lines 1",
        ],
    );
    let unparsed = "1 log line of the last hour could not be parsed";
    let values = "responses_409=3 responses_422=6 unparsed_lines=1";
    assert_has(&place.run(&["check"]).output, &[unparsed, values]);
    let answer = check_json(&place);
    assert_eq!(answer["responses"]["409"], 3);
    assert_eq!(answer["responses"]["lines"]["unparsed"], 1);
    assert_has(
        &answer["alarms"].to_string(),
        &["demo/422", "One key of acme"],
    );
    let summary = "access.log; 13 in the last 5 min, of which 3 were 409";
    assert_has(
        &place.run(&["doctor", "--verbose"]).output,
        &[summary, unparsed],
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn check_counts_five_minutes_of_a_table() {
    let mut ground = Ground::new(Tables::Plain).await;
    ground
        .run(
            "CREATE TABLE pays (id int PRIMARY KEY, state text, made timestamptz);
             CREATE TABLE hits (id serial PRIMARY KEY, at timestamptz, code int);
             INSERT INTO hits (at, code) VALUES (now() - interval '400 s', 409),
               (now() - interval '200 s', 409), (now() - interval '60 s', 409),
               (now() - interval '50 s', 422);
             GRANT SELECT ON pays, hits TO PUBLIC",
        )
        .await;
    let mapping = "[schemas.shop.tables.payments]\nfrom = 'pays'\nid = 'id'\nstatus = 'state'\n\
                   open = ['open']\nsucceeded = ['paid']\ncreated_at = 'made'\n\
                   [schemas.shop.tables.api_requests]\nfrom = 'hits'\nid = 'id'\nat = 'at'\n\
                   status = 'code'\n";
    let ran = place_with(&ground, mapping).run(&["check", "--format", "prometheus"]);
    assert_has(
        &(ran.output + &ran.complained),
        &["{code=\"409\"} 2\n", "{code=\"422\"} 1\n"],
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn other_routes_do_not_hide_refused_payments_in_a_log_or_a_table() {
    let mut ground = Ground::new(Tables::Plain).await;
    ground
        .run(
            "CREATE TABLE pays (id int PRIMARY KEY, state text, made timestamptz);
             CREATE TABLE hits (id serial PRIMARY KEY, verb text, path text, code int, at timestamptz DEFAULT now() - interval '50 s');
             INSERT INTO hits (verb, path, code) SELECT 'POST', '/cart', 200 FROM generate_series(1, 970);
             INSERT INTO hits (verb, path, code) SELECT 'POST', '/payments/' || n, 409 FROM generate_series(1, 30) n;
             GRANT SELECT ON pays, hits TO PUBLIC",
        )
        .await;
    let time = Seconds(50).before(clock::now().0).to_rfc3339();
    let lines = |path: &str, status: u16, count: usize| {
        format!("time={time} method=POST path={path} status={status}\n").repeat(count)
    };
    let log = lines("/cart", 200, 970) + &lines("/payments/erika", 409, 30);
    let payments = "[schemas.shop.tables.payments]\nfrom = 'pays'\nid = 'id'\nstatus = 'state'\n\
                    open = ['open']\nsucceeded = ['paid']\ncreated_at = 'made'\n";
    let table = "[schemas.shop.tables.api_requests]\nfrom = 'hits'\nid = 'id'\nat = 'at'\n\
                 status = 'code'\nmethod = 'verb'\nroute = 'path'\n";
    for source in [table, "[responses]\nfile = 'site.log'\n"] {
        let check = |normal: &str| {
            let place = place_with(&ground, &format!("{payments}{source}{normal}"));
            check_json(&place.file("site.log", &log))
        };
        let warned = check("");
        assert_has(
            &warned.to_string(),
            &[
                "409, 100.0% in 5 min on POST /payments/*",
                "set 409 = 40 in [normal]",
            ],
        );
        assert_eq!(warned["responses"]["all"], 1_000, "{warned:#}");
        assert!(
            !warned["alarms"].to_string().contains("their key"),
            "{warned:#}"
        );
        let accepted = check("[normal]\n409 = 40\n").to_string();
        assert!(!accepted.contains("requests refused"), "{accepted}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_quiet_log_is_ok_as_of_its_newest_line_until_the_database_sells() {
    let mut ground = Ground::new(Tables::Plain).await;
    let tables = "CREATE TABLE pays (id int PRIMARY KEY, state text, made timestamptz);
        INSERT INTO pays VALUES (1, 'paid', now() - interval '35 minutes'); GRANT SELECT ON pays TO PUBLIC";
    ground.run(tables).await;
    let config = "[schemas.shop.tables.payments]\nfrom = 'pays'\nid = 'id'\nstatus = 'state'\n\
                  open = ['open']\nsucceeded = ['paid']\ncreated_at = 'made'\n[responses]\nfile = 'access.log'\n";
    let end = Seconds(1_800).before(clock::now().0);
    let line = |at: Instant| format!("time={} status=201\n", at.to_rfc3339());
    let log = line(Seconds(400).before(end)) + &line(end);
    let place = place_with(&ground, config).file("access.log", &log);
    let quiet = place.run(&["check"]);
    assert_eq!(quiet.code, 0, "{quiet:?}");
    assert_has(&quiet.output, &[&format!("as of {}", end.format("%H:%M"))]);

    ground
        .run("INSERT INTO pays VALUES (2, 'paid', now() - interval '20 minutes')")
        .await;
    let stopped = place.run(&["check"]);
    assert_eq!(stopped.code, 3, "{stopped:?}");
    assert_has(&stopped.output, &["although payments were made later"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_command_is_read_whether_it_ends_or_not() {
    let ground = Ground::new(Tables::Installed).await;
    let ending = place_with(&ground, "[responses]\ncommand = ['cat', 'access.log']");
    assert_eq!(check_json(&ending)["responses"]["422"], 6);

    let script = "echo $$ > pid; exec tail -n +1 -f access.log";
    let config = format!("[responses]\ntimeout = '1m'\ncommand = ['sh', '-c', '{script}']");
    let endless = place_with(&ground, &config);
    assert_eq!(check_json(&endless)["responses"]["422"], 6);
    let pid = std::fs::read_to_string(endless.path().join("pid")).unwrap();
    let has_ended = async {
        let is_zombie = || {
            let state = std::fs::read_to_string(format!("/proc/{}/stat", pid.trim()));
            state.is_ok_and(|state| state.contains(") Z "))
        };
        while kill(Pid::from_raw(pid.trim().parse().unwrap()), None).is_ok() && !is_zombie() {
            clock::sleep_for(std::time::Duration::from_millis(20)).await;
        }
    };
    let ended = clock::with_timeout(std::time::Duration::from_mins(1), has_ended).await;
    assert!(ended.is_some(), "check left its command running");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_source_that_fails_is_not_known_and_never_zero() {
    let ground = Ground::new(Tables::Installed).await;
    let dying = "command = ['sh', '-c', 'cat access.log; echo denied: token=s3cret >&2; exit 4']";
    let unreachable =
        with_closed_port("prometheus = { url = 'http://127.0.0.1:PORT', query = 'a' }");
    let no_token = with_closed_port(
        "prometheus = { url = 'http://127.0.0.1:PORT', query = 'a', token_env = 'TOKEN' }",
    );
    for (source, reason) in [
        ("file = 'gone.log'", "gone.log does not exist"),
        (
            "file = 'access.log'\nformat = 'json'",
            "no line that could be parsed",
        ),
        ("command = ['no-such-program']", "cannot be started"),
        (
            "command = ['cat', 'access.log; true']",
            "failed (exit status: 1)",
        ),
        (dying, "failed (exit status: 4): denied"),
        ("command = ['yes']\ntimeout = '3s'", "the log command yes"),
        (unreachable.as_str(), "is unreachable"),
        (no_token.as_str(), "the variable TOKEN is not set"),
    ] {
        let answer = check_json(&place_with(&ground, &format!("[responses]\n{source}")));
        let responses = &answer["responses"];
        assert_eq!(responses["state"], "not_known", "{source}");
        assert_eq!(responses["409"], json!(null), "{source}");
        assert_has(&responses["why"].to_string(), &[reason]);
        assert_has(&answer["alarms"].to_string(), &[reason]);
        assert!(!answer.to_string().contains("s3cret"), "{answer}");
    }
    let place = place_with(&ground, "[responses]\nfile = 'gone.log'");
    let metrics = place.run(&["check", "--format", "prometheus"]).output;
    assert_has(&metrics, &["unstuck_responses_not_known 1"]);
    assert!(!metrics.contains("unstuck_responses_refused"), "{metrics}");
    assert_has(
        &place.run(&["check"]).output,
        &["responses_409=U", "gone.log does not exist"],
    );
    assert_has(
        &place.run(&["doctor", "--verbose"]).output,
        &[" ?  responses: the log"],
    );
}

#[test]
fn the_screens_show_a_log_as_they_show_a_table() {
    let mut snapshot = healthy();
    let now = snapshot.db_now;
    let mut tally = LogResponseCounter::default();
    LineSplitter::default().push(log_until(now).as_bytes(), |line| {
        tally.count_line(line, now);
    });
    let counts = tally.response_counts("the log access.log", now).unwrap();
    ResponseCountsReport::Known(Box::new(counts)).add_counts_to_snapshot(&mut snapshot);
    Console::showing(snapshot)
        .shows("42.8% of the last 14")
        .shows("1 log line of the last hour could not be parsed")
        .keys("4")
        .shows("409: 3 (23.0%)")
        .shows("From the log access.log")
        .shows("k␛422");
}
