//! A mapping that is wrong or incomplete is refused with its line and what to write, and nothing is installed.

use sqlx::ConnectOptions as _;

use crate::support::closed_port::with_closed_port;
use crate::support::command::Place;
use crate::support::store::{Ground, Tables};

const EXAMPLE: &str = include_str!("../../../examples/recovery-point/unstuck.toml");

const TABLES: &str = "
    DROP SCHEMA public CASCADE;
    CREATE SCHEMA public;
    CREATE TABLE idempotency_keys (scope text, key text, fingerprint text NOT NULL, status text NOT NULL, recovery_point text NOT NULL,
      locked_until timestamptz NOT NULL, response_code int, response_body jsonb, provider_ref text, created_at timestamptz NOT NULL,
      PRIMARY KEY (scope, key));
    CREATE TABLE payments (id bigserial PRIMARY KEY, scope text NOT NULL, idempotency_key text NOT NULL, order_id text NOT NULL,
      amount bigint NOT NULL, currency text NOT NULL, status text NOT NULL, provider_ref text, created_at timestamptz NOT NULL);
    CREATE TABLE events (id bigserial PRIMARY KEY, topic text NOT NULL, body jsonb NOT NULL)";

const APPLY: [&str; 6] = [
    "install",
    "--apply",
    "--environment",
    "staging",
    "--kind",
    "staging",
];

const LINK: &str = "record = { scope = \"scope\", key = \"idempotency_key\" }";
const ADOPTED_PAYMENT: &str = "payments = { status = \"succeeded\", provider_ref = \"{ref}\" }";

/// One text of the example is replaced by another. The error must name the line that has `line_with`, and give the advice.
struct Mistake {
    right: &'static str,
    wrong: &'static str,
    line_with: &'static str,
    advice: &'static str,
}

const MISTAKES: &[Mistake] = &[
    Mistake {
        right: LINK,
        wrong: "record = { key = \"idempotency_key\" }",
        line_with: "record = ",
        advice: "record = { scope = \"column\", key = \"column\" }",
    },
    Mistake {
        right: LINK,
        wrong: "record = { scope = \"scope\", key = \"idem_key\" }",
        line_with: "record = ",
        advice: "idempotency_key",
    },
    Mistake {
        right: "pay:{scope}:{key}",
        wrong: "pay:{tenant}:{key}",
        line_with: "provider_key = ",
        advice: "one of scope, key, payment, order",
    },
    Mistake {
        right: "pay:{scope}:{key}",
        wrong: "pay:{scope}",
        line_with: "provider_key = ",
        advice: "every payment the same key",
    },
    Mistake {
        right: "lease_until = \"locked_until\"",
        wrong: "lease = \"60s\"",
        line_with: "lease = ",
        advice: "needs `locked_at`",
    },
    Mistake {
        right: "lease_until = \"locked_until\"",
        wrong: "locked_at = \"locked_until\"",
        line_with: "finish.adopt]",
        advice: "such as lease = ",
    },
    Mistake {
        right: "late_worker = \"guarded\"",
        wrong: "",
        line_with: "service.finish]",
        advice: "worker_life",
    },
    Mistake {
        right: ADOPTED_PAYMENT,
        wrong: "payments = { status = \"paid\" }",
        line_with: "\"paid\"",
        advice: "to \"succeeded\"",
    },
    Mistake {
        right: ADOPTED_PAYMENT,
        wrong: "payments = { status = \"succeeded\", charge = \"{ref}\" }",
        line_with: "charge = ",
        advice: "has no column charge. Its columns",
    },
    Mistake {
        right: ADOPTED_PAYMENT,
        wrong: "payments = { status = \"succeeded\", provider_ref = \"{charge}\" }",
        line_with: "{charge}",
        advice: "ref",
    },
    Mistake {
        right: ADOPTED_PAYMENT,
        wrong: "",
        line_with: "finish.adopt]",
        advice: "the payment would stay unfinished",
    },
    Mistake {
        right: ADOPTED_PAYMENT,
        wrong: "payments = { status = \"succeeded\" }\ninsert.events = { topic = \"paid\" }",
        line_with: "insert.events",
        advice: "needs a value for body",
    },
    Mistake {
        right: ADOPTED_PAYMENT,
        wrong: "payments = { status = \"succeeded\" }\nevents = { topic = \"paid\" }",
        line_with: "events = ",
        advice: "write insert.events",
    },
    Mistake {
        right: ADOPTED_PAYMENT,
        wrong: "payments = { status = \"succeeded\" }\ninsert.events = { topic = \"paid\", body = { amount = \"{amount}\" } }",
        line_with: "insert.events",
        advice: "no column of the new row of events names its payment",
    },
    Mistake {
        right: ADOPTED_PAYMENT,
        wrong: "payments = { status = \"succeeded\", amount = \"{currency}\" }",
        line_with: "{currency}",
        advice: "does not fit that column",
    },
];

fn place(ground: &Ground, configuration: &str) -> Place {
    let owner = ground.database.admin_options().to_url_lossy();
    // Installing asks no provider.
    let configuration =
        configuration.replace("PROVIDER_URL", &with_closed_port("http://127.0.0.1:PORT"));
    Place::new()
        .file("unstuck.toml", &configuration)
        .with("UNSTUCK_INSTALL_DATABASE_URL", owner.as_str())
        .with("UNSTUCK_DATABASE_URL", &ground.url())
}

#[tokio::test]
async fn each_mistake_names_its_line_and_installs_nothing() {
    let mut ground = Ground::new(Tables::Plain).await;
    ground.run(TABLES).await;
    let installed = "SELECT count(*) FROM pg_namespace WHERE nspname = 'unstuck'";
    for mistake in MISTAKES {
        assert!(EXAMPLE.contains(mistake.right), "{}", mistake.right);
        let configuration = EXAMPLE.replace(mistake.right, mistake.wrong);
        let line = configuration
            .lines()
            .position(|line| line.contains(mistake.line_with))
            .unwrap()
            + 1;
        let ran = place(&ground, &configuration).run(&APPLY);
        let error = ran
            .complained
            .split_whitespace()
            .collect::<Vec<_>>()
            .join(" ");
        let names_line = [format!("unstuck.toml:{line}"), format!("line {line}")]
            .iter()
            .any(|place| error.contains(place));
        assert!(
            ran.code != 0 && names_line && error.contains(mistake.advice),
            "{} on line {line}: {ran:?}",
            mistake.wrong
        );
        assert_eq!(ground.number(installed).await, 0, "{}", mistake.wrong);
    }
    let ran = place(&ground, EXAMPLE).run(&APPLY);
    assert_eq!(
        (ran.code, ground.number(installed).await),
        (0, 1),
        "{ran:?}"
    );
}

#[tokio::test]
async fn a_write_that_a_check_constraint_rejects_is_not_installed() {
    const EXPLAINED: &str = "ALTER TABLE payments ADD why text, ADD CONSTRAINT rule CHECK (status <> 'failed' OR why IS NOT NULL)";
    let failed = "payments = { status = \"failed\", provider_ref = \"{ref}\" }";
    let with_reason = "payments = { status = \"failed\", why = \"{reason}\" }";
    let with_event = format!(
        "{failed}\ninsert.events = {{ topic = \"failed\", body = {{ id = \"{{payment}}\" }} }}"
    );
    let filled_by_trigger = format!(
        "{EXPLAINED}; CREATE FUNCTION explain_it() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.why := 1; RETURN NEW; END';
         CREATE TRIGGER explain_it BEFORE UPDATE ON payments FOR EACH ROW EXECUTE FUNCTION explain_it()"
    );
    let mut ground = Ground::new(Tables::Plain).await;
    for (change, write, is_rejected) in [
        (
            "ALTER TABLE payments ADD CONSTRAINT rule CHECK (status <> 'failed')",
            failed,
            true,
        ),
        (
            "ALTER TABLE events ADD CONSTRAINT rule CHECK (topic = 'paid')",
            &with_event,
            true,
        ),
        (EXPLAINED, failed, true),
        (EXPLAINED, with_reason, false),
        (&filled_by_trigger, failed, false),
    ] {
        ground.run(TABLES).await;
        ground.run("INSERT INTO payments VALUES (1, 's', 'k', 'o', 100, 'EUR', 'pending', NULL, now())").await;
        ground.run(change).await;
        let ran = place(&ground, &EXAMPLE.replace(failed, write)).run(&APPLY);
        let error = ran
            .complained
            .split_whitespace()
            .collect::<Vec<_>>()
            .join(" ");
        let is_named = error.contains("finish.fail]") && error.contains("the constraint rule");
        assert_eq!(
            (ran.code != 0, is_named),
            (is_rejected, is_rejected),
            "{change}: {ran:?}"
        );
    }
}
