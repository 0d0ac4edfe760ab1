//! A configuration that cannot be written, never ends, or waits for a slow password command.

use std::process::Command;
use std::time::Duration;

use super::schemas::Described;
use crate::support::cluster;
use crate::support::command::{Place, Ran};
use crate::support::launch::{Launch, binary};
use crate::support::store::{Ground, Tables};

#[tokio::test]
async fn init_that_cannot_write_leaves_the_configuration_as_it_was() {
    let shop = Described::new(include_str!("../fixtures/schemas/keys_alone.sql"), 40, 5).await;
    let place = Place::new().file("unstuck.toml", "# mine\n");
    let mut full = Command::new("sh");
    full.args(["-c", "trap '' XFSZ; ulimit -f 0; exec \"$0\" init --yes"])
        .arg(binary())
        .current_dir(place.path());
    let ran = Ran::from(
        full.env_clear()
            .env("UNSTUCK_DATABASE_URL", &shop.url)
            .output()
            .unwrap(),
    );
    assert!(
        ran.code == 1 && ran.complained.contains("unstuck.toml: nothing was changed"),
        "{ran:?}"
    );
    assert_eq!(
        std::fs::read_to_string(place.path().join("unstuck.toml")).unwrap(),
        "# mine\n"
    );
}

#[tokio::test]
async fn a_configuration_without_an_end_or_a_bottom_is_refused() {
    let ground = Ground::new(Tables::Plain).await;
    let nested =
        |open: &str, close: &str| format!("{}true{}", open.repeat(20_000), close.repeat(20_000));
    let table = "[schemas.s.tables.payments]\nid = 'id'\ncreated_at = 'created_at'";
    let place = Place::new()
        .with("UNSTUCK_DATABASE_URL", &ground.url())
        .file(
            "query",
            &format!("{table}\nfrom = '{}'", nested("SELECT (", ")")),
        )
        .file("lists", &format!("poll = {}", nested("[", "]")));
    std::fs::File::create(place.path().join("huge"))
        .unwrap()
        .set_len(1 << 30)
        .unwrap();
    assert!(
        Command::new("mkfifo")
            .arg(place.path().join("pipe"))
            .status()
            .unwrap()
            .success()
    );
    for (file, says) in [
        ("query", "too long or too deeply nested"),
        ("lists", "lists:1"),
        ("huge", "larger than 256 KiB"),
        ("pipe", "if it is a pipe, check that a process writes to it"),
    ] {
        let ran = place.run(&["check", "--config", file]);
        assert!(
            ran.code == 3
                && [&ran.output, &ran.complained]
                    .iter()
                    .any(|text| text.contains(says)),
            "{file}: {ran:?}"
        );
    }
}

#[tokio::test]
async fn a_slow_password_command_leads_in() {
    let ground = Ground::new(Tables::Installed).await;
    let (port, login) = (
        cluster::shared().await.tcp_port_and_password().unwrap().0,
        &ground.login,
    );
    let text = format!(
        "[environments.demo]\nkind = 'demo'\npassword_command = 'sleep 12; echo {}'",
        login.password
    );
    let place = Place::new().file("unstuck.toml", &text);
    let url = format!(
        "postgres://{}@127.0.0.1:{port}/{}",
        login.name,
        ground.database.name()
    );
    let mut pty = Launch::unstuck(&[])
        .env("UNSTUCK_DATABASE_URL", url)
        .folder(place.path())
        .start();
    pty.wait_for_within(r"EUR 130\.00", Duration::from_mins(2));
}
