//! The shapes that real payment schemas have, each with rows: `init --yes`, then `check --json`.

use demo::sql;
use serde_json::{Value, json};
use sqlx::{ConnectOptions as _, PgConnection};

use crate::support::cluster::{WatchedDatabase, fresh_database};
use crate::support::command::{Place, Ran};

/// What the files make their rows from: five that are open and late, two young ones, and many that are over.
/// `state`: 1 open, 2 paid, 3 failed, 4 refunded.
const MADE: &str = "CREATE TEMP VIEW made AS SELECT n, md5(n::text)::uuid AS uuid, CASE WHEN n <= {late} + 2 THEN 1 ELSE 2 + n % 3 END AS state, \
    now() - interval '1 hour' * greatest(n - 2, 0) AS at FROM generate_series(1, {rows}) n";

/// The end of the comment in a shape that needs a person's answers.
const ASKS: &str = "so init asks.";

/// The shapes that `init` drafts whole, by name.
pub fn shapes() -> Vec<(String, String)> {
    let mut shapes = all_shapes();
    shapes.retain(|(_, shape)| !shape.contains(ASKS));
    shapes
}

fn all_shapes() -> Vec<(String, String)> {
    let files = std::fs::read_dir(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/fixtures/schemas"
    ))
    .unwrap();
    let read = |file: std::fs::DirEntry| {
        (
            file.file_name().display().to_string(),
            std::fs::read_to_string(file.path()).unwrap(),
        )
    };
    files.map(|file| read(file.unwrap())).collect()
}

/// A database of one shape after `init --yes` by a login that only reads.
pub struct Described {
    pub admin: PgConnection,
    pub place: Place,
    pub output: String,
    pub url: String,
    pub database: WatchedDatabase,
}

impl Described {
    pub async fn new(shape: &str, rows: u32, late: u32) -> Self {
        let (described, ran) = Self::attempt(shape, rows, late).await;
        assert_eq!(ran.code, 0, "{ran:?}: {shape}");
        described
    }

    async fn attempt(shape: &str, rows: u32, late: u32) -> (Self, Ran) {
        let mut database = fresh_database("a shape").await;
        let login = database
            .create_login("reader", &["pg_read_all_data"])
            .await
            .unwrap();
        let mut admin = database.admin_options().connect().await.unwrap();
        let made = MADE
            .replace("{rows}", &rows.to_string())
            .replace("{late}", &late.to_string());
        sql::execute_script(&mut admin, &format!("{made}; {shape}; ANALYZE"))
            .await
            .unwrap_or_else(|why| panic!("{why}: {shape}"));
        let url = database.login_options(&login).to_url_lossy().to_string();
        let place = Place::new().with("UNSTUCK_DATABASE_URL", &url);
        let ran = place.run(&["init", "--yes"]);
        let described = Self {
            admin,
            place,
            output: ran.output.clone(),
            url,
            database,
        };
        (described, ran)
    }

    /// Adds the line of the payments that a shape gives as `-- answer:`, because no row proves it. Until then nothing is known.
    fn add_answer(&self, shape: &str) {
        let Some(answer) = shape
            .lines()
            .find_map(|line| line.strip_prefix("-- answer: "))
        else {
            return;
        };
        assert_eq!(self.check(&["--audit"])["exit_code"], json!(3));
        let file = self.place.path().join("unstuck.toml");
        let heading = ".tables.payments]\n";
        let text = std::fs::read_to_string(&file).unwrap();
        std::fs::write(
            file,
            text.replacen(heading, &format!("{heading}{answer}\n"), 1),
        )
        .unwrap();
    }

    fn check(&self, more: &[&str]) -> Value {
        self.place
            .run(&[&["check", "--json"], more].concat())
            .output
            .parse()
            .unwrap()
    }
}

/// An alarm as the files write it: `5 unknown EUR 6250`.
fn short(alarm: &Value) -> String {
    let count = alarm["what"].as_str().unwrap().split(' ').next().unwrap();
    let money = alarm["money"]
        .get(0)
        .map(|sum| format!(" {} {}", sum["currency"], sum["minor"]));
    format!("{count} {}{}", alarm["signal"], money.unwrap_or_default()).replace('"', "")
}

#[tokio::test]
async fn counts_and_money_are_right_and_a_good_day_is_good() {
    assert!(shapes().len() >= 5);
    for (name, shape) in shapes() {
        let expected = shape
            .lines()
            .find_map(|line| line.strip_prefix("-- alarms:"))
            .unwrap()
            .trim();
        let bad = Described::new(&shape, 40, 5).await;
        bad.add_answer(&shape);
        let output = bad.check(&["--audit"]);
        let alarms: Vec<String> = output["alarms"]
            .as_array()
            .into_iter()
            .flatten()
            .map(short)
            .collect();
        assert_eq!(
            alarms.join(", "),
            expected,
            "{name}: {output}\n{}",
            bad.output
        );
        let good = Described::new(&shape, 40, 0).await;
        good.add_answer(&shape);
        let good = good.check(&["--audit"]);
        assert_eq!(good["exit_code"], json!(0), "{name}: {good}");
    }
}

#[tokio::test]
async fn a_good_day_is_not_known_while_a_question_is_open() {
    for (name, shape) in all_shapes() {
        if !shape.contains(ASKS) {
            continue;
        }
        let (shop, ran) = Described::attempt(&shape, 40, 0).await;
        if ran.code != 0 {
            assert!(ran.complained.contains("name the table"), "{name}: {ran:?}");
            continue;
        }
        let checked = shop.check(&["--audit"]);
        assert_eq!(checked["exit_code"], json!(3), "{name}: {checked}");
    }
}

#[tokio::test]
async fn what_nobody_confirmed_is_reported_by_init_check_doctor_and_the_first_screen() {
    let shop = Described::new(
        include_str!("../fixtures/schemas/states_are_times.sql"),
        40,
        5,
    )
    .await;
    let guess =
        "unstuck.toml were guessed by unstuck init and are not confirmed yet: payments.from";
    assert!(shop.output.contains("payment ?"), "{}", shop.output);
    for output in [
        &shop.place.run(&["check"]).output,
        &shop.place.run(&["doctor", "--verbose"]).output,
    ] {
        assert!(output.contains(guess), "{output}");
    }
    let launch =
        crate::support::launch::Launch::unstuck(&[]).env("UNSTUCK_DATABASE_URL", &shop.url);
    // The screen may wrap the sentence at any space.
    let wrapped = guess.replace(' ', r"[\s│]+");
    launch.folder(shop.place.path()).start().wait_for(&wrapped);
}

#[tokio::test]
async fn old_rows_with_a_status_that_nobody_can_read_are_never_good() {
    for table in [
        "payments (id int PRIMARY KEY, amount numeric",
        "idempotency_keys (key text PRIMARY KEY, request_hash text",
    ] {
        let name = table.split(' ').next().unwrap();
        let shape = format!(
            "CREATE TABLE {table}, status text NOT NULL, created_at timestamptz);
             INSERT INTO {name} SELECT n, n, CASE state WHEN 1 THEN 'Q7' ELSE 'completed' END, at - interval '1 day' FROM made"
        );
        let output = Described::new(&shape, 40, 5).await.check(&[]);
        assert_eq!(output["exit_code"], json!(3), "{output}");
        assert!(
            output["line"]
                .as_str()
                .unwrap()
                .contains("meaning of status Q7 in"),
            "{output}"
        );
    }
}
