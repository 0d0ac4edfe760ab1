//! A team's configuration for practice worlds, and the real binary on it.

use std::fs;

use demo::incident::{self, IncidentAffectedPayment};
use demo::world::{DemoEnvironment, DemoEnvironmentOptions};
use payments::money::{Money, Totals};
use sqlx::{AssertSqlSafe, ConnectOptions as _, Row as _};
use tempfile::TempDir;

use crate::support::cluster::shared;
use crate::support::database_watch::LogGuard;
use crate::support::launch::{Launch, binary};

/// Seconds where production has minutes.
const POLICY: &str = r#"
poll = "1s"
[policy]
stuck_after = "5s"
not_found_gap = "5s"
skew = "1s"
[policy.rules]
retention = "24h"
retry_window = "10m"
provider_timeout = "2s"
outbox_limit = "30s"
saga_limit = "20s"
grace = "5s"
"#;

pub struct Team {
    pub folder: TempDir,
    variables: Vec<(String, String)>,
    _log: LogGuard,
}

impl Team {
    /// Environments by name and address. The first is the usual one, and may ask the provider.
    pub async fn new(provider: &str, databases: &[(&str, String)]) -> Self {
        let mut config = vec![format!("environment = \"{}\"{POLICY}", databases[0].0)];
        config.push(format!(
            "[providers.labpay]\nfile = \"lab.toml\"\nbase_url = \"{provider}\""
        ));
        let mut variables = vec![("UNSTUCK_OPERATOR".to_owned(), "kim".to_owned())];
        for (place, (name, address)) in databases.iter().enumerate() {
            config.push(format!(
                "[environments.{name}]\nkind = \"demo\"\ndatabase_url_env = \"DATABASE_{place}\""
            ));
            config.extend((place > 0).then(|| "providers = []".to_owned()));
            variables.push((format!("DATABASE_{place}"), address.clone()));
        }
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("unstuck.toml"), config.join("\n")).unwrap();
        fs::write(
            folder.path().join("lab.toml"),
            include_str!("../../crates/provider/src/adapters/lab.toml"),
        )
        .unwrap();
        Self {
            folder,
            variables,
            _log: LogGuard::over(shared().await),
        }
    }

    pub async fn for_demo(demo: &DemoEnvironment) -> Self {
        Self::new(
            &demo.provider_url(),
            &[("demo", demo.operator_database_url())],
        )
        .await
    }

    pub fn at_home(&self, launch: Launch) -> Launch {
        self.variables.iter().fold(
            launch.folder(self.folder.path()),
            |launch, (name, value)| launch.env(name, value),
        )
    }

    pub fn console(&self, args: &[&str]) -> Launch {
        self.at_home(Launch::unstuck(args)).size(130, 36)
    }

    /// The exit code of a command, and all it said.
    pub fn run(&self, args: &[&str]) -> (i32, String) {
        let mut command = std::process::Command::new(binary());
        command
            .args(args)
            .current_dir(self.folder.path())
            .env_clear()
            .envs(self.variables.clone());
        let output = command.output().unwrap();
        (
            output.status.code().unwrap(),
            String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned(),
        )
    }
}

/// A demo in which an incident begins, with no traffic beside it.
pub async fn start_demo(incident: &str, seed: u64) -> DemoEnvironment {
    let options = DemoEnvironmentOptions {
        seed,
        ..DemoEnvironmentOptions::without_traffic(Some(
            incident::find_incident_by_name(incident).unwrap(),
        ))
    };
    Box::pin(DemoEnvironment::start_on_cluster(shared().await, options))
        .await
        .unwrap()
}

/// The first column of what a statement answers the owner, as text.
pub async fn ask(demo: &DemoEnvironment, sql: &str) -> Vec<String> {
    let mut owner = demo.admin_connect_options().connect().await.unwrap();
    let rows = sqlx::raw_sql(AssertSqlSafe(sql))
        .fetch_all(&mut owner)
        .await
        .unwrap();
    rows.iter()
        .map(|row| {
            row.get_unchecked::<Option<String>, _>(0)
                .unwrap_or_default()
        })
        .collect()
}

/// `EUR 12.00 + JPY 300`.
pub fn money<'r>(records: impl IntoIterator<Item = &'r IncidentAffectedPayment>) -> String {
    let each = records
        .into_iter()
        .map(|record| Money::new(record.amount, record.currency));
    each.collect::<Totals>().to_string()
}

/// A number from the environment, for longer runs than the usual one.
pub fn setting(name: &str, usual: u64) -> u64 {
    std::env::var(name).map_or(usual, |value| value.parse().unwrap())
}
