//! From the review to a console that can act: `fail` for every way of finishing, the installation and the grants.

use sqlx::ConnectOptions as _;

use super::comparison::assert_shows;
use super::conversation::{TURN_ON, converse, set_up_resuming};
use super::recovery::{assert_has_lines, configuration, init};
use super::shapes::Shop;

const OWNER: &str = "UNSTUCK_INSTALL_DATABASE_URL";

async fn value(shop: &Shop, query: &str) -> String {
    let mut owner = shop.database.admin_options().connect().await.unwrap();
    let query = sqlx::AssertSqlSafe(format!("SELECT ({query})::text"));
    let found = sqlx::query_scalar(query).fetch_one(&mut owner).await;
    found.unwrap()
}

fn owner(shop: &Shop) -> String {
    shop.database.admin_options().to_url_lossy().to_string()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_owner_is_asked_for_and_nothing_is_installed_without_the_typed_name() {
    let shop = Shop::start("").await;
    let place = shop.place.copy().with(OWNER, &owner(&shop));
    assert_eq!(place.run(&["init", "--yes", "--finish"]).code, 0);
    assert!(!configuration(&place).contains("corrections"));
    converse(&place, &[("to go on", "yes")]);
    let ran = set_up_resuming(&shop.place, &[TURN_ON]);
    assert_shows(
        &ran,
        "address of the database's owner\nunstuck install --apply",
    );
    assert_eq!(
        value(&shop, "to_regnamespace('unstuck') IS NULL").await,
        "true"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn init_installs_and_grants_so_that_the_console_can_act() {
    let mut shop = Shop::start("").await;
    let production =
        configuration(&shop.place) + "[environments.prod]\nkind = 'production'\nmode = 'test'\n";
    std::fs::write(shop.place.path().join("unstuck.toml"), production).unwrap();
    let login = shop.database.create_login("lead", &[]).await.unwrap();
    let lead = shop
        .database
        .login_options(&login)
        .get_username()
        .to_owned();
    let ran = converse(
        &shop.place,
        &[
            ("charged and not recorded right now", ""),
            TURN_ON,
            ("address of the database's owner", &owner(&shop)),
            ("is the approver", "nobody"),
            ("no such user", &lead),
            ("From which amount", "2000"),
            ("Type prod to go on", "prod"),
        ],
    );
    assert_shows(&ran, &format!("Send this to {lead}\nunstuck --act"));
    assert_has_lines(
        &configuration(&shop.place),
        "[policy.approval]\nEUR = 200000",
    );
    assert_eq!(
        value(&shop, "SELECT amount FROM unstuck.approval_limit").await,
        "200000"
    );
    let roles = format!(
        "SELECT string_agg(roleid::regrole::text, ' ') FROM pg_auth_members WHERE member = '{lead}'::regrole"
    );
    assert!(value(&shop, &roles).await.starts_with("unstuck_approver"));
    let doctor = shop.place.run(&["doctor", "--verbose"]);
    assert!(doctor.output.contains("actions: possible"), "{doctor:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_status_of_a_failure_is_asked_for_beside_a_command() {
    let shop = Shop::start("").await;
    let text = init(&shop.place);
    let (_, rest) = text.split_once("[schemas.").unwrap();
    let schema = rest.split(['.', ']']).next().unwrap();
    let finish =
        format!("{text}\n[schemas.{schema}.finish]\ncommand = [\"true\", \"{{payment}}\"]\n");
    std::fs::write(shop.place.path().join("unstuck.toml"), finish).unwrap();
    assert_shows(
        &shop.init_with_finish(0),
        "off mark as failed no row shows a failure",
    );

    let question = "Which status does your service give one?";
    converse(
        &shop.place,
        &[(question, "succeeded"), ("not one of", "2000"), TURN_ON],
    );
    assert_has_lines(
        &configuration(&shop.place),
        &format!("failed = [\"2000\"]\nworker_life = \"30m\"\n[schemas.{schema}.finish.fail]"),
    );
    assert!(configuration(&shop.place).contains("payments = { status = \"2000\""));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stored_webhook_is_never_forged() {
    let log = "CREATE TABLE hooks (id serial PRIMARY KEY, kind text NOT NULL, charge text, body jsonb NOT NULL, received_at timestamptz NOT NULL);
        INSERT INTO hooks (kind, charge, body, received_at)
        SELECT 'payment.captured', stripe_id, jsonb_build_object('bank', md5(stripe_id)), updated_at FROM payments WHERE id <= 6";
    let shop = Shop::start(log).await;
    set_up_resuming(&shop.place, &[("do without that", "yes"), TURN_ON]);
    let text = configuration(&shop.place);
    assert_has_lines(&text, "ignored_tables = [\"public.hooks\"]");
    assert!(
        text.contains(".finish.adopt]") && !text.contains("insert."),
        "{text}"
    );
}
