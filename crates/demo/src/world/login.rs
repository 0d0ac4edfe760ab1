//! The demo's database users: one operator and one approver, each with only that role.

use sqlx::ConnectOptions;
use sqlx::postgres::PgConnectOptions;

use crate::cluster::{Cluster, ClusterError, DatabaseLogin, TemporaryDatabase};

/// The role of a console's database user. Each is a group that `queries/install` grants privileges
/// to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ConsoleDatabaseRole {
    /// An operator looks payments up at the provider, resumes them, puts them on hold, and requests approvals.
    Operator,
    /// Approves or refuses operators' requests.
    Approver,
}

impl ConsoleDatabaseRole {
    fn login_name_prefix(self) -> &'static str {
        match self {
            Self::Operator => "console",
            Self::Approver => "approver",
        }
    }

    fn postgres_group_role(self) -> &'static str {
        match self {
            Self::Operator => "unstuck_operator",
            Self::Approver => "unstuck_approver",
        }
    }
}

/// The PostgreSQL `application_name` of the console's connections.
const POSTGRES_APPLICATION_NAME: &str = "unstuck";

/// A login role and the ways to connect as it.
#[derive(Debug, Clone)]
pub struct ConsoleDatabaseLogin {
    options: PgConnectOptions,
    url: String,
}

impl ConsoleDatabaseLogin {
    pub(super) async fn create(
        database: &mut TemporaryDatabase,
        cluster: &Cluster,
        role: ConsoleDatabaseRole,
    ) -> Result<Self, ClusterError> {
        let login = database
            .create_login(role.login_name_prefix(), &[role.postgres_group_role()])
            .await?;
        let options = database
            .login_options(&login)
            .application_name(POSTGRES_APPLICATION_NAME);
        let url = build_login_url(database, cluster, &login, &options);
        Ok(Self { options, url })
    }

    pub(super) fn connect_options(&self) -> PgConnectOptions {
        self.options.clone()
    }

    pub(super) fn url(&self) -> String {
        self.url.clone()
    }
}

/// Builds the login's URL. It uses loopback for the demo's own server, and the configured address
/// for an external one.
fn build_login_url(
    database: &TemporaryDatabase,
    cluster: &Cluster,
    login: &DatabaseLogin,
    options: &PgConnectOptions,
) -> String {
    match cluster.tcp_port_and_password() {
        Some((port, _)) => {
            format!(
                "postgres://{}:{}@127.0.0.1:{port}/{}?sslmode=disable",
                login.name,
                login.password,
                database.name()
            )
        }
        None => options.to_url_lossy().to_string(),
    }
}
