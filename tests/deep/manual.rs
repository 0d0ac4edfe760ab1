//! Every `unstuck` command that a page gives to copy is run; Prometheus' own tool reads the metrics and the alerts.

mod recipes;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use regex::Regex;
use sqlx::ConnectOptions as _;

use crate::support::closed_port::with_closed_port;
use crate::support::demo::DemoFolder;
use crate::support::pty::Ended;
use crate::support::source::files;
use crate::support::team::{Team, ask, start_demo};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

/// Each once, in the order of its page.
fn commands() -> Vec<String> {
    let mut pages = files(Path::new(ROOT), "docs", "md");
    pages.push("README.md".to_owned());
    pages.sort();
    let text: String = pages
        .iter()
        .map(|page| fs::read_to_string(Path::new(ROOT).join(page)).unwrap())
        .collect();
    let (block, mut seen) = (Regex::new("(?s)```sh\n.*?```").unwrap(), BTreeSet::new());
    let lines = block
        .find_iter(&text)
        .flat_map(|block| block.as_str().lines());
    let typed = lines
        // `recipes` runs these through a shell.
        .filter(|line| line.starts_with("unstuck") && !line.starts_with("unstuck report"))
        .filter_map(|line| line.split('#').next());
    typed
        .map(str::trim)
        .filter(|line| seen.insert(*line))
        .map(str::to_owned)
        .collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_command_of_the_pages_runs() {
    let (eu, us) = tokio::join!(start_demo("tight-fingerprint", 7), start_demo("calm", 8));
    for (demo, name) in [(&eu, "eu"), (&us, "us")] {
        demo.wait_until_incident_set_up().await.unwrap();
        ask(
            demo,
            &format!("SELECT unstuck.set_environment('{name}', 'demo')"),
        )
        .await;
    }
    let spare = start_demo("calm", 9).await;
    ask(
        &spare,
        "SELECT unstuck.set_environment('prod', 'production')",
    )
    .await;
    let team = Team::new(
        &eu.provider_url(),
        &[
            ("eu", eu.operator_database_url()),
            ("us", us.operator_database_url()),
        ],
    )
    .await;
    let report = format!("{ROOT}/tests/fixtures/reports/stripe-monday-tuesday.csv");
    let (place, empty, commands) = (DemoFolder::new(), tempfile::tempdir().unwrap(), commands());
    assert!(commands.len() >= 18, "{commands:?}");
    let export =
        "ref,type,amount_minor,currency,at,order\ntx_1,charge,500,EUR,2026-01-05T10:00:00Z,4401\n";
    fs::write(team.folder.path().join("export.csv"), export).unwrap();
    let opened = Regex::new("1 Overview|DATABASES").unwrap();
    for line in commands {
        let here = line
            .replace("/var/lib/node_exporter/", "")
            .replace("payouts.csv", &report);
        let words = shlex::split(&here).unwrap();
        let words: Vec<&str> = words.iter().skip(1).map(String::as_str).collect();
        let mut launch = place.at_home(team.console(&words));
        if let ["init" | "install" | "uninstall", ..] = words[..] {
            let owner = spare.admin_connect_options().to_url_lossy().to_string();
            launch = launch
                .folder(empty.path())
                .env("UNSTUCK_INSTALL_DATABASE_URL", owner);
            launch = launch.env("UNSTUCK_DATABASE_URL", spare.operator_database_url());
        }
        let mut terminal = launch.start();
        if words == ["init"] {
            terminal.raw(&[b'\r'; 10]);
        }
        let limit = std::time::Duration::from_mins(5);
        if let Err(why) =
            terminal.wait_until(limit, |view| opened.is_match(&view.text()).then_some(()))
        {
            // 1 and 2 are findings; 3 is a command that could not tell, or was used wrongly.
            assert!(
                matches!(terminal.ended(), Some(Ended::Code(0..=2))),
                "{line}: {why}"
            );
        }
    }
    for file in ["refunds.csv", "case.json", "unstuck.prom"] {
        assert!(team.folder.path().join(file).exists(), "{file}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn promtool_takes_the_metrics_and_the_alerts() {
    let rules = Command::new("promtool")
        .args(["check", "rules", &format!("{ROOT}/docs/alerts.yml")])
        .output()
        .expect("promtool is installed");
    assert!(rules.status.success(), "{rules:?}");
    let demo = start_demo("slow-provider", 7).await;
    demo.wait_until_incident_set_up().await.unwrap();
    let databases = [
        ("demo", demo.operator_database_url()),
        (
            "dead",
            with_closed_port("postgres://nobody@127.0.0.1:PORT/none"),
        ),
    ];
    let team = Team::new(&demo.provider_url(), &databases).await;
    for name in ["demo", "dead", "all"] {
        team.run(&[
            "-e",
            name,
            "check",
            "--format",
            "prometheus",
            "--output",
            name,
        ]);
        let file = team.folder.path().join(name);
        assert_eq!(
            fs::read_to_string(&file)
                .unwrap()
                .contains("unstuck_signal_rows{"),
            name != "dead"
        );
        let output = Command::new("promtool")
            .args(["check", "metrics"])
            .stdin(fs::File::open(file).unwrap())
            .output();
        assert!(
            output.as_ref().unwrap().status.success(),
            "{name}: {output:?}"
        );
    }
}
