//! The real binary in a terminal: `unstuck --act` on a shop's database, configured as a team would.

use std::time::Duration;
use std::{fs, thread};

use console::texts::{
    CONFIRMATION_PHRASE_MATCHES_HINT, LOOK_UP_DONE_NOTICE_PREFIX, NOTHING_SENT_NOTICE,
    PHRASE_INCOMPLETE_HINT,
};
use demo::cluster::{Cluster, DatabaseLogin};
use regex::Regex;
use tempfile::TempDir;

use super::keys::Key;
use super::launch::{Launch, binary};
use super::pty::Pty;
use super::shop::Shop;

/// A step that asks for a key takes it only after it was on screen for a moment.
const READING: Duration = Duration::from_millis(700);

/// A folder with a configuration, and the address of a shop's database.
pub struct Terminal {
    folder: TempDir,
    address: String,
    operator: String,
}

impl Terminal {
    /// `None` on a server that has no loopback port of ours.
    pub fn at(cluster: &Cluster, shop: &Shop, login: &DatabaseLogin) -> Option<Self> {
        Self::for_login(cluster, shop, login, "kim", "demo")
    }

    /// The same for somebody else, where the database is of another kind.
    pub fn for_login(
        cluster: &Cluster,
        shop: &Shop,
        login: &DatabaseLogin,
        operator: &str,
        kind: &str,
    ) -> Option<Self> {
        let (port, _) = cluster.tcp_port_and_password()?;
        let folder = tempfile::tempdir().expect("a folder");
        let config = format!(
            "[environments.demo]\nkind = \"{kind}\"\n[providers.labpay]\nfile = \"lab.toml\"\nbase_url = \"{}\"\n\
             [policy]\nstuck_after = \"1s\"\nevidence_freshness = \"120s\"\nnot_found_gap = \"2s\"\nskew = \"1s\"\n",
            shop.provider.url()
        );
        fs::write(folder.path().join("unstuck.toml"), config).expect("a configuration");
        // Nothing in the lab is live, and production takes nothing else: an adapter that does not tell.
        let adapter = include_str!("../../crates/provider/src/adapters/lab.toml")
            .replace("live = \"/livemode\"\n", "");
        fs::write(folder.path().join("lab.toml"), adapter).expect("an adapter");
        let name = shop.database.name();
        let address = format!(
            "postgres://{}:{}@127.0.0.1:{port}/{name}?sslmode=disable",
            login.name, login.password
        );
        Some(Self {
            folder,
            address,
            operator: operator.to_owned(),
        })
    }

    /// What `unstuck check` says here, with these arguments.
    pub fn check(&self, args: &[&str]) -> String {
        let mut check = std::process::Command::new(binary());
        check
            .arg("check")
            .args(args)
            .current_dir(self.folder.path())
            .env_clear();
        let output = check
            .env("UNSTUCK_DATABASE_URL", &self.address)
            .output()
            .expect("an answer");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// Where its configuration is.
    pub fn folder(&self) -> &std::path::Path {
        self.folder.path()
    }

    /// The address of the shop's database, with its password.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Opens the console and waits for its first picture.
    #[track_caller]
    pub fn sit(&self) -> Pty {
        self.sit_with(&[])
    }

    /// The same, with more in its environment.
    #[track_caller]
    pub fn sit_with(&self, variables: &[(&str, &str)]) -> Pty {
        let launch = Launch::unstuck(&["--act", "--poll", "1"]).folder(self.folder.path());
        let launch = launch
            .env("UNSTUCK_DATABASE_URL", &self.address)
            .env("UNSTUCK_OPERATOR", &self.operator);
        let launch = launch.size(120, 32);
        let mut pty = variables
            .iter()
            .fold(launch, |launch, (name, value)| launch.env(name, *value))
            .start();
        pty.wait_for("1 Overview");
        pty.wait_for(r"data \d s old");
        pty
    }
}

#[track_caller]
pub fn step(pty: &mut Pty, pattern: &str) {
    pty.wait_for(pattern);
    thread::sleep(READING);
}

/// Opens the oldest stuck record, asks the provider, and resumes it.
#[track_caller]
pub fn finish_the_oldest(pty: &mut Pty, order: &str) {
    ask_about_the_oldest(pty, order);
    step(pty, LOOK_UP_DONE_NOTICE_PREFIX);
    send_the_resume(pty);
    step(pty, "ok DONE");
    pty.press(Key::Enter);
    pty.wait_for("charged .* SUCCEEDED");
}

/// Opens the oldest stuck record and asks the provider.
#[track_caller]
pub fn ask_about_the_oldest(pty: &mut Pty, order: &str) {
    pty.wait_for("!! 1 record");
    pty.press(Key::Char('2'));
    step(pty, "Filter: ");
    pty.press(Key::Enter);
    pty.wait_for(&format!("order {order}"));
    pty.press(Key::Char('a'));
    step(pty, NOTHING_SENT_NOTICE);
    pty.press(Key::Char('l'));
}

/// From the answer of a lookup to the phrase and its Enter.
#[track_caller]
pub fn send_the_resume(pty: &mut Pty) {
    pty.wait_for("Next +resume");
    pty.press(Key::Char('a'));
    step(pty, r"r +Resume +mark as paid, no new charge");
    pty.press(Key::Char('r'));
    step(pty, "NO new charge");
    pty.press(Key::Enter);
    step(pty, "Reason");
    pty.type_text("the pod died after the charge");
    pty.press(Key::Tab);
    pty.type_text("INC-1");
    pty.press(Key::Enter);
    step(pty, PHRASE_INCOMPLETE_HINT);
    let phrase = Regex::new(r"demo shop-eu \S+ EUR [\d.]+").expect("a pattern");
    let phrase = phrase
        .find(&pty.screen())
        .expect("a phrase on the screen")
        .as_str()
        .to_owned();
    pty.type_text(&phrase);
    step(pty, CONFIRMATION_PHRASE_MATCHES_HINT);
    pty.press(Key::Enter);
}
