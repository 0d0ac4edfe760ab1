//! Sets up what every test shop needs: its tables, its configuration, schema `unstuck`, and the machines of its staff.
//!
//! A test file keeps only what is its own, which is the tables and how a sale is written to them.

use std::sync::Arc;

use engine::service_store::ServiceStore;
use sqlx::ConnectOptions as _;
use sqlx::postgres::PgConnectOptions;
use store::options::StoreOptions;
use store::schema::install::{execute_install_script, generate_install_script};

use super::acting::described;
use super::cluster::{WatchedDatabase, fresh_database};
use super::command::Place;
use super::http::FULL_SPEED;
use super::store::{Ground, Tables, demo};
use super::stripe::Stripe;

/// Creates a database that has only these tables, as `init` meets it, and a login that may only read them.
pub async fn unmapped_database(tables: &str) -> (WatchedDatabase, PgConnectOptions) {
    let mut database = fresh_database("unmapped").await;
    let login = database
        .create_login("reader", &["pg_read_all_data"])
        .await
        .unwrap();
    let mut admin = database.admin_options().connect().await.unwrap();
    ::demo::sql::execute_script(&mut admin, tables)
        .await
        .unwrap_or_else(|error| panic!("{tables}: {error}"));
    let reader = database.login_options(&login);
    (database, reader)
}

/// Like [`unmapped_database`], with a machine that has that login and no configuration.
pub async fn unmapped_shop(tables: &str) -> (WatchedDatabase, Place) {
    let (database, reader) = unmapped_database(tables).await;
    let place = Place::new().with("UNSTUCK_DATABASE_URL", reader.to_url_lossy().as_str());
    (database, place)
}

pub struct ShopBuilder {
    pub ground: Ground,
    config: String,
    default_provider: Option<&'static str>,
}

impl ShopBuilder {
    /// Creates a database with these tables. `config` has their mapping, and may have other sections.
    pub async fn new(tables: &str, config: &str) -> Self {
        let mut ground = Ground::new(Tables::Plain).await;
        ground.run(tables).await;
        Self {
            ground,
            config: config.to_owned(),
            default_provider: None,
        }
    }

    /// Adds the section of a mock of Stripe, with these further lines.
    pub fn with_stripe(self, stripe: &Stripe, settings: &str) -> Self {
        let config = format!(
            "{}\n[providers.stripe]\nbase_url = '{}'\n{FULL_SPEED}\n{settings}\n",
            self.config,
            stripe.url()
        );
        Self {
            config,
            default_provider: Some("stripe"),
            ..self
        }
    }

    /// Installs schema `unstuck` as the environment `demo`.
    pub async fn install(&self) {
        let mut mapping = described(&self.config);
        if let Some(provider) = self.default_provider {
            mapping.set_default_provider(provider);
        }
        let owner = StoreOptions::new(self.ground.database.admin_options());
        let script = generate_install_script(Some(&mapping), &owner);
        let script = Box::pin(script).await.unwrap();
        Box::pin(execute_install_script(&owner, &script, &demo()))
            .await
            .unwrap();
    }

    /// Returns a store for tests that call the engine without the binary.
    pub fn store(&self) -> Arc<ServiceStore> {
        let mut options = self.ground.options();
        options.mapping = Some(Arc::new(described(&self.config)));
        Arc::new(ServiceStore::new(options))
    }

    /// Returns a machine with the database's first login.
    pub fn machine(&self) -> Place {
        self.machine_at(&self.ground.url())
    }

    /// Returns the machine of a person with a new login in `role`.
    pub async fn machine_of(&mut self, name: &str, role: &str) -> Place {
        let database = &mut self.ground.database;
        let login = database.create_login(name, &[role]).await.unwrap();
        let url = database.login_options(&login).to_url_lossy();
        self.machine_at(url.as_str()).with("UNSTUCK_OPERATOR", name)
    }

    fn machine_at(&self, url: &str) -> Place {
        Place::new()
            .with("UNSTUCK_DATABASE_URL", url)
            .with("UNSTUCK_STRIPE_KEY", "rk_test_1")
            .file("unstuck.toml", &self.config)
    }
}
