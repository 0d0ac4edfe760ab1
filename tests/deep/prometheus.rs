//! The rates of 409 and 422 from a real Prometheus on loopback.

use std::fmt::Write as _;
use std::net::TcpListener;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use engine::clock;
use serde_json::Value;
use tempfile::TempDir;

use crate::support::command::Place;
use crate::support::store::{Ground, Tables};

/// Half an hour of counters with a sample every five seconds, in the OpenMetrics format.
///
/// The samples go on for ten minutes into the future, so that the result does not depend on how
/// long the test takes. There are 12 responses with 201 and 24 with 422 in every minute. Half a
/// minute ago, the series for 409 appeared with the value 40.
fn history() -> String {
    let now = clock::now().0.timestamp();
    let mut text = "# TYPE http_requests counter\n".to_owned();
    for (code, handler) in [(201, "/pay"), (422, "/pay"), (409, "/pay"), (409, "/other")] {
        for step in 0..480 {
            let at = now - 1_800 + 5 * step;
            let value = match (code, handler) {
                (409, "/pay") if at < now - 30 => continue,
                (409, "/pay") => 40,
                (422, _) => 2 * step,
                _ => step,
            };
            let labels = format!("job=\"pay\",handler=\"{handler}\",code=\"{code}\"");
            writeln!(text, "http_requests_total{{{labels}}} {value} {at}").unwrap();
        }
    }
    text + "# EOF\n"
}

/// A server that holds [`navigate_history`] and scrapes nothing. On drop, it is stopped.
struct Server {
    process: Child,
    url: String,
    _folder: TempDir,
}

impl Server {
    fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("history.txt"), history()).unwrap();
        std::fs::write(folder.path().join("prometheus.yml"), "scrape_configs: []\n").unwrap();
        let filled = Command::new("promtool")
            .args([
                "tsdb",
                "create-blocks-from",
                "openmetrics",
                "history.txt",
                "data",
            ])
            .current_dir(&folder)
            .output()
            .expect("promtool, from the package prometheus");
        assert!(filled.status.success(), "{filled:?}");
        let address = TcpListener::bind("127.0.0.1:0")
            .unwrap()
            .local_addr()
            .unwrap();
        let process = Command::new("prometheus")
            .args(["--config.file=prometheus.yml", "--storage.tsdb.path=data"])
            .arg(format!("--web.listen-address={address}"))
            .current_dir(&folder)
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("prometheus, from the package of that name");
        Self {
            process,
            url: format!("http://{address}"),
            _folder: folder,
        }
    }

    /// The object `responses` of `check --json`, with these keys in `[responses.prometheus]`.
    fn check(&self, ground: &Ground, keys: &str) -> Value {
        let config = format!(
            "[environments.demo]\nkind = 'demo'\n[responses.prometheus]\nurl = '{}'\n{keys}\n",
            self.url
        );
        let place = Place::new()
            .file("unstuck.toml", &config)
            .with("UNSTUCK_DATABASE_URL", &ground.url());
        let ran = place.run(&["check", "--json"]);
        let answer: Value = serde_json::from_str(&ran.output).unwrap();
        answer["responses"].clone()
    }

    fn stop(&mut self) {
        self.process.kill().ok();
        self.process.wait().ok();
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.stop();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn check_counts_the_responses_that_prometheus_holds() {
    let ground = Ground::new(Tables::Installed).await;
    let mut server = Server::start();
    let counter = r#"query = 'http_requests_total{handler="/pay"}'"#;
    let mut found = server.check(&ground, counter);
    for _ in 0..120 {
        if found["state"] == "known" {
            break;
        }
        clock::sleep_for(Duration::from_millis(500)).await;
        found = server.check(&ground, counter);
    }
    assert_eq!(found["409"], 40, "{found}");
    assert_eq!(found["422"], 120, "{found}");
    assert_eq!(found["all"], 220, "{found}");

    for keys in [
        "query = 'sum by (code) (rate(http_requests_total[2m]))'\nvalues = 'per_second'",
        "query = 'sum by (code) (increase(http_requests_total[1m]))'\nvalues = 'per_minute'",
    ] {
        assert_eq!(server.check(&ground, keys)["422"], 120, "{keys}");
    }

    for (keys, reason) in [
        ("query = 'no_such_total'", "has no series"),
        ("query = 'a{b=}'", "rejected the query"),
        (
            "query = 'http_requests_total'\nstatus_label = 'job'",
            "Set `status_label`",
        ),
    ] {
        let found = server.check(&ground, keys);
        assert_eq!(found["state"], "not_known", "{found}");
        assert!(found["why"].to_string().contains(reason), "{found}");
    }

    server.stop();
    let found = server.check(&ground, counter);
    assert!(
        found["why"].to_string().contains("is unreachable"),
        "{found}"
    );
}
