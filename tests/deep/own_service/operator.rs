//! An operator's machine: the real binary, a configuration, and a login that cannot write the service's tables.

use serde_json::Value;
use tokio::task::{JoinHandle, spawn_blocking};

use super::shop::KEY;
use crate::support::command::{Place, Ran};
use crate::support::launch::Launch;
use crate::support::pty::Pty;

/// What `unstuck resume` printed about its only record.
#[derive(Debug)]
pub struct Report {
    json: Value,
    ran: Ran,
}

impl Report {
    pub fn plan(&self) -> Option<&str> {
        self.json["plan"].as_str()
    }

    pub fn field(&self, name: &str) -> &str {
        self.json["steps"][0][name].as_str().unwrap_or_default()
    }

    #[track_caller]
    pub fn assert_result(&self, result: &str, exit_code: i32) {
        assert_eq!(
            (self.field("result"), self.ran.code),
            (result, exit_code),
            "{self:?}"
        );
    }

    #[track_caller]
    pub fn assert_not_planned(&self, step: &str, reason: &str) {
        assert_eq!((self.plan(), self.field("step")), (None, step), "{self:?}");
        assert!(self.field("detail").contains(reason), "{self:?}");
    }
}

pub struct Operator {
    place: Place,
    variables: [(&'static str, String); 3],
    scope: &'static str,
}

impl Operator {
    pub fn new(name: &str, database_url: &str, configuration: &str, scope: &'static str) -> Self {
        Self {
            place: Place::new().file("unstuck.toml", configuration),
            variables: [
                ("UNSTUCK_OPERATOR", name.to_owned()),
                ("UNSTUCK_DATABASE_URL", database_url.to_owned()),
                ("UNSTUCK_PROVIDER_KEY", "read_only_key".to_owned()),
            ],
            scope,
        }
    }

    pub fn open_console(&self) -> Pty {
        let mut launch = Launch::unstuck(&["--act"])
            .folder(self.place.path())
            .env("HOME", self.place.path());
        for (name, value) in &self.variables {
            launch = launch.env(name, value);
        }
        launch.size(120, 32).start()
    }

    /// Looks the payment up and plans its next step.
    pub async fn propose(&self) -> Report {
        self.resume(&[self.scope, KEY]).await.unwrap()
    }

    /// Makes a plan that must have this step, and returns its id.
    pub async fn plan(&self, step: &str) -> String {
        let report = self.propose().await;
        assert_eq!(report.field("step"), step, "{report:?}");
        report
            .plan()
            .unwrap_or_else(|| panic!("{report:?}"))
            .to_owned()
    }

    /// Starts to apply a plan.
    pub fn start_apply(&self, plan: &str) -> JoinHandle<Report> {
        let reason = "The provider's response is final";
        self.resume(&[
            "--apply", plan, "--act", "--reason", reason, "--ticket", "INC-1",
        ])
    }

    pub async fn apply(&self, plan: &str) -> Report {
        self.start_apply(plan).await.unwrap()
    }

    pub fn command(&self, arguments: &[&str]) -> std::process::Command {
        let mut command = self.place.command(arguments);
        command.envs(self.variables.clone());
        command
    }

    pub async fn run(&self, arguments: &[&str]) -> Ran {
        let mut command = self.command(arguments);
        spawn_blocking(move || Ran::from(command.output().unwrap()))
            .await
            .unwrap()
    }

    pub fn folder(&self) -> &std::path::Path {
        self.place.path()
    }

    fn resume(&self, arguments: &[&str]) -> JoinHandle<Report> {
        let mut command = self.place.command(&["resume", "--json"]);
        command.args(arguments).envs(self.variables.clone());
        spawn_blocking(move || {
            let ran = Ran::from(command.output().unwrap());
            let json = ran.json();
            Report { json, ran }
        })
    }
}
