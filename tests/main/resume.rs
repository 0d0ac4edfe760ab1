//! `unstuck list` and `unstuck resume`: the real binary against PostgreSQL and a provider on loopback.

mod apply;
mod approval;
mod free_text;
mod list;
mod load;
mod plan;
mod uncharged;

use serde_json::Value;
use sqlx::ConnectOptions as _;

use crate::support::command::{Place, Ran};
use crate::support::generic_provider::Provider;
use crate::support::http::FULL_SPEED;
use crate::support::store::{Ground, Tables};

/// Every row of the service that a resume may write, as one text.
const ROWS: &str = "SELECT (SELECT string_agg(k::text, '' ORDER BY scope, key) FROM idempotency_keys k) \
    || (SELECT string_agg(p::text, '' ORDER BY id) FROM payments p)";

/// The fixture's tables, in which `k-102` timed out, `k-106` was charged, and a worker is busy with `k-103`.
struct Shop {
    ground: Ground,
    provider: Provider,
    /// The machine of the operator, Dana.
    place: Place,
}

impl Shop {
    async fn open() -> Self {
        Self::with(Tables::Installed, "plan_life = '1h'").await
    }

    async fn with(tables: Tables, policy: &str) -> Self {
        let mut ground = Ground::new(tables).await;
        ground
            .run("UPDATE idempotency_keys SET locked_until = now() + interval '2 hours' WHERE key = 'k-103'")
            .await;
        let provider = Provider::start().await;
        // The fixture's paid payments, without which the provider's silence would prove nothing.
        provider.charge("ch_100", "k-100", 12_500);
        provider.charge("ch_104", "k-104", 9_900);
        provider.charge("ch_105", "k-105", 3_100);
        provider.charge_in_scope("ch_107", "globex", "k-100", 500);
        provider.charge("ch_103", "k-103", 1999);
        provider.charge("ch_106", "k-106", 8800);
        let place = machine(&ground.url(), &provider, policy);
        Self {
            ground,
            provider,
            place,
        }
    }

    /// Returns another machine, on which a new login in `role` works under its own name.
    async fn colleague(&mut self, name: &str, role: &str, policy: &str) -> Place {
        let database = &mut self.ground.database;
        let login = database.create_login(name, &[role]).await.unwrap();
        let url = database.login_options(&login).to_url_lossy();
        machine(url.as_str(), &self.provider, policy).with("UNSTUCK_OPERATOR", name)
    }

    /// Plans, and returns the plan's id.
    #[track_caller]
    fn plan(&self, words: &[&str]) -> String {
        let ran = self.place.run(&[&["resume", "--json"], words].concat());
        let id = ran.json()["plan"].as_str().map(str::to_owned);
        id.unwrap_or_else(|| panic!("{ran:?}"))
    }

    fn apply(&self, plan: &str) -> Ran {
        self.place.run(&apply_arguments(plan))
    }

    async fn rows(&mut self) -> String {
        self.ground.text(ROWS).await
    }

    async fn log_rows(&mut self) -> i64 {
        let count = "SELECT count(*) FROM unstuck.action_log";
        self.ground.number(count).await
    }
}

fn machine(url: &str, provider: &Provider, policy: &str) -> Place {
    let config = format!(
        "[environments.demo]\nkind = 'demo'\n[policy]\n{policy}\n\
         [providers.lab]\nadapter = 'generic'\nbase_url = '{}'\n{FULL_SPEED}\n\
         lookup_by_key = 'strong'\nkey_retention = '24h'\nsettle = '5s'\n",
        provider.address()
    );
    Place::new()
        .with("UNSTUCK_DATABASE_URL", url)
        .with("UNSTUCK_PROVIDER_KEY", "read_only")
        .file("unstuck.toml", &config)
}

fn apply_arguments(plan: &str) -> [&str; 9] {
    let reason = "The provider's answer is final";
    [
        "resume", "--apply", plan, "--act", "--reason", reason, "--ticket", "INC-1", "--json",
    ]
}

/// Returns `KEY VALUE` for each object of the printed list, sorted.
#[track_caller]
fn by_key(ran: &Ran, list: &str, field: &str) -> Vec<String> {
    let text = |value: &Value| value.as_str().unwrap_or("null").to_owned();
    let mut lines: Vec<String> = ran.json()[list]
        .as_array()
        .unwrap()
        .iter()
        .map(|item| format!("{} {}", text(&item["key"]), text(&item[field])))
        .collect();
    lines.sort();
    lines
}

#[track_caller]
fn assert_results(ran: &Ran, code: i32, results: &[&str]) {
    assert_eq!(by_key(ran, "steps", "result"), results, "{ran:?}");
    assert_eq!(ran.code, code, "{ran:?}");
}
