//! Installs schema `unstuck` for a shop that uses Stripe, with an operator and an approver.

use demo::cluster::TemporaryDatabase;
use demo::sql;
use payments::environment::{Environment, EnvironmentKind};
use sqlx::ConnectOptions as _;
use store::schema::install::{execute_install_script, generate_install_script};

pub struct Staff {
    pub operator_url: String,
    pub approver_url: String,
}

/// Installs the environment `staging` with the mapping in `config`, whose tables must exist.
pub async fn install(database: &mut TemporaryDatabase, config: &str) -> Staff {
    install_for(Some("stripe"), database, config).await
}

/// Like [`install`], for a shop with another provider or with none.
pub async fn install_for(
    provider: Option<&str>,
    database: &mut TemporaryDatabase,
    config: &str,
) -> Staff {
    let owner = store::options::StoreOptions::new(database.admin_options());
    let mut mapping = super::acting::described(config);
    if let Some(provider) = provider {
        mapping.set_default_provider(provider);
    }
    let script = Box::pin(generate_install_script(Some(&mapping), &owner))
        .await
        .unwrap();
    let environment = Environment {
        name: "staging".to_owned(),
        kind: EnvironmentKind::Staging,
    };
    Box::pin(execute_install_script(&owner, &script, &environment))
        .await
        .unwrap();
    Staff {
        operator_url: add_user(database, "operator").await,
        approver_url: add_user(database, "approver").await,
    }
}

async fn add_user(database: &mut TemporaryDatabase, role: &str) -> String {
    let login = database.create_login(role, &[]).await.unwrap();
    let name = sql::quote_identifier(&login.name);
    let grants = format!(
        "GRANT unstuck_{role} TO {name}; GRANT SELECT ON ALL TABLES IN SCHEMA public TO {name}"
    );
    let mut admin = database.admin_options().connect().await.unwrap();
    sql::execute_script(&mut admin, &grants).await.unwrap();
    database.login_options(&login).to_url_lossy().to_string()
}
