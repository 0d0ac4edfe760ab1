//! The operator and the approver of a simulated shop, each with a login and a machine.

use std::time::Duration;

use ::demo::cluster::TemporaryDatabase;
use mapping::Mapping;
use serde_json::Value;
use sqlx::ConnectOptions as _;
use store::options::StoreOptions;
use store::schema::install;

use super::{items, printed};
use crate::support::command::Place;
use crate::support::store::demo;

/// The beginning of their configuration.
pub const ENVIRONMENT: &str = "[environments.demo]\nkind = 'demo'\nschema = 'shop'\n[policy]\nplan_life = '1h'\ncompare_every = '1s'";

/// The `compare_every` of that configuration.
pub const COMPARE_EVERY: Duration = Duration::from_secs(1);

const REASON: [&str; 5] = [
    "--act",
    "--reason",
    "The provider's answer is final",
    "--ticket",
    "INC-1",
];

pub struct Staff {
    pub operator: Place,
    pub approver: Place,
}

impl Staff {
    /// Installs schema `unstuck`. `machine` sets up a machine for the address of a database.
    pub async fn install(
        database: &mut TemporaryDatabase,
        mapping: &Mapping,
        machine: impl Fn(&str) -> Place,
    ) -> Self {
        let owner = StoreOptions::new(database.admin_options());
        let script = Box::pin(install::generate_install_script(Some(mapping), &owner)).await;
        Box::pin(install::execute_install_script(
            &owner,
            &script.unwrap(),
            &demo(),
        ))
        .await
        .unwrap();
        let mut person = async |name: &str, role: &str| {
            let login = database.create_login(name, &[role]).await.unwrap();
            let url = database.login_options(&login).to_url_lossy();
            machine(url.as_str()).with("UNSTUCK_OPERATOR", name)
        };
        Self {
            operator: person("kim", "unstuck_operator").await,
            approver: person("lee", "unstuck_approver").await,
        }
    }

    pub fn plan_all(&self) -> Value {
        printed(&self.operator, &["resume", "--all", "--json"])
    }

    /// Applies a plan if there is one, and has it approved where it asks for that.
    pub fn apply(&self, planned: &Value) {
        let Some(plan) = planned["plan"].as_str() else {
            return;
        };
        let apply = [["resume", "--json", "--apply", plan].as_slice(), &REASON].concat();
        let applied = printed(&self.operator, &apply);
        if items(&applied["steps"]).any(|step| step["result"] == "awaiting_approval") {
            let approved = self.approver.run(&["resume", "--approve", plan, "--act"]);
            // A step that has already run can change what a lookup of its sibling shows. That one then needs a new plan.
            assert!(
                approved.code == 0 || approved.output.contains("have different results"),
                "{approved:?}"
            );
            printed(&self.operator, &apply);
        }
    }

    pub fn acknowledge(&self, finding: &Value) {
        let charge = finding["charge"].as_str().unwrap();
        let acknowledged = self
            .operator
            .run(&[["acknowledge", charge].as_slice(), &REASON].concat());
        assert_eq!(acknowledged.code, 0, "{acknowledged:?}");
    }
}
