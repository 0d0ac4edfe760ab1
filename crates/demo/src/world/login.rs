//! The demo's database users: one operator and one approver, each with only that role.

use sqlx::ConnectOptions;
use sqlx::postgres::PgConnectOptions;

use crate::cluster::{Cluster, ClusterError, LabDatabase, Login};

/// The role of a console's database user. Each is a group that `queries/install` grants privileges
/// to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// Looks up, resumes and holds payments, and requests approvals.
    Operator,
    /// Approves or refuses operators' requests.
    Approver,
}

impl Role {
    fn name(self) -> &'static str {
        match self {
            Self::Operator => "console",
            Self::Approver => "approver",
        }
    }

    fn group(self) -> &'static str {
        match self {
            Self::Operator => "unstuck_operator",
            Self::Approver => "unstuck_approver",
        }
    }
}

/// The console's `application_name`.
const APPLICATION: &str = "unstuck";

/// A login role and the ways to connect as it.
#[derive(Debug, Clone)]
pub struct ConsoleLogin {
    options: PgConnectOptions,
    url: String,
}

impl ConsoleLogin {
    pub(super) async fn create(
        database: &mut LabDatabase,
        cluster: &Cluster,
        role: Role,
    ) -> Result<Self, ClusterError> {
        let login = database.create_login(role.name(), &[role.group()]).await?;
        let options = database.login_options(&login).application_name(APPLICATION);
        let url = url(database, cluster, &login, &options);
        Ok(Self { options, url })
    }

    pub(super) fn options(&self) -> PgConnectOptions {
        self.options.clone()
    }

    pub(super) fn url(&self) -> String {
        self.url.clone()
    }
}

/// Builds the login's URL. It uses loopback for the demo's own server, and the configured address
/// for an external one.
fn url(
    database: &LabDatabase,
    cluster: &Cluster,
    login: &Login,
    options: &PgConnectOptions,
) -> String {
    match cluster.loopback() {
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
