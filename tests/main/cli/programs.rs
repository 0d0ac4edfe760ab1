//! `doctor` looks for the programs that `[finish]` names.

use crate::support::command::Place;
use crate::support::store::{Ground, Tables};

const SHOP: &str = "[environments.staging]\nkind = 'staging'\n\
    [schemas.shop.tables.payments]\nfrom = 'pays'\nid = 'id'\nstatus = 'state'\nopen = ['open']\n\
    succeeded = ['paid']\ncreated_at = 'made'\n[schemas.shop.finish]\nworker_life = '5m'\n";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn doctor_names_a_program_that_cannot_be_run() {
    let ground = Ground::new(Tables::Plain).await;
    for (line, expected) in [
        ("command = ['sh', '{ref}']", "command: its program is /"),
        (
            "command = ['cd', '/app']",
            "command: the program cd is not on PATH",
        ),
        (
            "command = ['./plain']",
            "command: ./plain is not an executable file",
        ),
        (
            "command = ['sh']\nretry_command = ['bin/resume', '{key}']",
            "retry_command: bin/resume is not an executable file",
        ),
    ] {
        let place = Place::new()
            .with("PATH", "/usr/bin:/bin")
            .with("UNSTUCK_DATABASE_URL", &ground.url())
            .file("plain", "")
            .file("unstuck.toml", &format!("{SHOP}{line}\n"));
        let ran = place.run(&["doctor", "--verbose"]);
        assert!(ran.output.contains(expected), "{ran:?}");
    }
}
