//! A staged incident, and the results of the checks that ran on it.

use std::cell::RefCell;
use std::ops::Deref;
use std::panic::AssertUnwindSafe;
use std::time::Duration;

use demo::incident;
use demo::traffic::TrafficRate;
use demo::world::{DemoEnvironment, DemoEnvironmentOptions};
use futures_util::FutureExt as _;
use futures_util::future::LocalBoxFuture;

use super::{first_screen, rows};
use crate::support::cluster::shared;
use crate::support::database_watch::LogGuard;
use crate::support::team::{ask, setting};

pub struct StagedIncident {
    demo: DemoEnvironment,
    /// The database's second of the day when the staging began.
    pub began: i64,
    /// The database's second of the day when the staging ended.
    pub ended: i64,
    failed_checks: RefCell<Vec<&'static str>>,
    _log: LogGuard,
}

impl Deref for StagedIncident {
    type Target = DemoEnvironment;

    fn deref(&self) -> &DemoEnvironment {
        &self.demo
    }
}

impl StagedIncident {
    /// Stages the incident. Unless it has other traffic, this also checks that its seed reproduces it.
    pub async fn start(name: &str) -> Self {
        let cluster = shared().await;
        let demo = Box::pin(DemoEnvironment::start_on_cluster(cluster, options(name)))
            .await
            .unwrap();
        let began = second_of_day(&demo).await;
        let mut staged = Self {
            demo,
            began,
            ended: began,
            failed_checks: RefCell::default(),
            _log: LogGuard::over(cluster),
        };
        let staging = async {
            first_screen::deploy_innocently(&staged).await;
            staged.wait_until_incident_set_up().await.unwrap();
            second_of_day(&staged).await
        };
        let repetition = async {
            if matches!(staged.options().traffic, TrafficRate::Off) {
                let check = Box::pin(rows::the_same_seed_gives_the_same_rows(&staged));
                staged
                    .check("rows::the_same_seed_gives_the_same_rows", check)
                    .await;
            }
        };
        staged.ended = tokio::join!(staging, repetition).0;
        staged
    }

    /// Runs a check and records its name if it panics.
    pub async fn check(&self, name: &'static str, check: LocalBoxFuture<'_, ()>) {
        println!("check {name}");
        if AssertUnwindSafe(check).catch_unwind().await.is_err() {
            self.failed_checks.borrow_mut().push(name);
        }
    }

    /// Fails the test if a check failed, and stops the demo.
    pub async fn finish(self) {
        let (name, seed) = (self.options().incident.unwrap().name, self.options().seed);
        let failed = self.failed_checks.take();
        assert!(
            failed.is_empty(),
            "these checks of {name} failed with seed {seed}: {failed:#?}"
        );
        self.demo.shutdown().await.unwrap();
    }
}

/// On a busy machine, an ordinary call can exceed the demo's timeout of two seconds and spoil the incident. Only the incidents that
/// are about that timeout keep it.
fn options(name: &str) -> DemoEnvironmentOptions {
    let quiet = DemoEnvironmentOptions {
        seed: setting("UNSTUCK_SEED", 11),
        ..DemoEnvironmentOptions::without_traffic(Some(
            incident::find_incident_by_name(name).unwrap(),
        ))
    };
    match name {
        "slow-provider" | "timeout-as-failed" => quiet,
        "calm" => DemoEnvironmentOptions {
            seed: setting("UNSTUCK_SEED", 7),
            traffic: TrafficRate::PerSecond(4),
            lease: Duration::from_mins(2),
            provider_timeout: Duration::from_mins(1),
            ..quiet
        },
        // The kill is the cause only of records whose lease it ended, so the lease must outlast the sending of all 400.
        "flash-sale" => DemoEnvironmentOptions {
            lease: Duration::from_mins(1),
            provider_timeout: Duration::from_secs(5),
            ..quiet
        },
        _ => DemoEnvironmentOptions {
            provider_timeout: Duration::from_secs(5),
            ..quiet
        },
    }
}

async fn second_of_day(demo: &DemoEnvironment) -> i64 {
    let query = "SELECT extract(epoch FROM clock_timestamp())::bigint % 86400";
    ask(demo, query).await[0].parse().unwrap()
}
