//! A temporary database that the demo creates, marks and removes. The demo uses no other database.

use sqlx::postgres::PgConnectOptions;
use sqlx::{ConnectOptions, Connection, PgConnection};

use super::error::ClusterError;
use crate::sql;

/// The name prefix of the demo's databases.
const DATABASE_NAME_PREFIX: &str = "unstuck_lab_";

/// A database that this process created. It cannot be constructed from an existing database.
#[derive(Debug)]
pub struct TemporaryDatabase {
    name: String,
    token: String,
    admin: PgConnectOptions,
    maintenance: PgConnectOptions,
    logins: Vec<String>,
    removal: DatabaseRemovalState,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum DatabaseRemovalState {
    /// This value owns the temporary database, and removes it when it is dropped.
    Ours,
    /// No clean-up is left to do: the temporary database is already dropped, or will be removed together with its
    /// server.
    Settled,
}

impl TemporaryDatabase {
    /// Creates an empty database, or a copy of `template`, and marks it as owned by this process. Nobody may be
    /// connected to the template.
    pub(super) async fn create(
        maintenance: &PgConnectOptions,
        purpose: &str,
        template: Option<&Self>,
    ) -> Result<Self, ClusterError> {
        let name = format!("{DATABASE_NAME_PREFIX}{}", random_alphanumeric(10));
        let token = random_alphanumeric(24);
        let mut connection = maintenance.connect().await?;
        let copied = template.map_or_default(|template| {
            format!(" TEMPLATE {}", sql::quote_identifier(&template.name))
        });
        sql::execute_script(
            &mut connection,
            &format!("CREATE DATABASE {}{copied}", sql::quote_identifier(&name)),
        )
        .await?;
        let admin = maintenance.clone().database(&name);
        let made = Self {
            name,
            token,
            admin,
            maintenance: maintenance.clone(),
            logins: Vec::new(),
            removal: DatabaseRemovalState::Ours,
        };
        let comment = sql::quote_literal(&format!("throw-away, made by unstuck for: {purpose}"));
        sql::execute_script(
            &mut connection,
            &format!(
                "COMMENT ON DATABASE {} IS {comment}",
                sql::quote_identifier(&made.name)
            ),
        )
        .await?;
        connection.close().await?;
        let mut inside = made.admin.connect().await?;
        // A copy comes with the marker of its template.
        sql::execute_script(
            &mut inside,
            "DROP SCHEMA IF EXISTS unstuck_lab CASCADE; CREATE SCHEMA unstuck_lab; CREATE TABLE unstuck_lab.marker (token text PRIMARY KEY, made_at timestamptz NOT NULL DEFAULT now())",
        )
        .await?;
        sqlx::query("INSERT INTO unstuck_lab.marker (token) VALUES ($1)")
            .bind(&made.token)
            .execute(&mut inside)
            .await?;
        inside.close().await?;
        Ok(made)
    }

    /// Returns the database's name, which has the form `unstuck_lab_…`.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the connection options of the database's owner.
    pub fn admin_options(&self) -> PgConnectOptions {
        self.admin.clone()
    }

    /// Returns the connection options of a login from [`TemporaryDatabase::create_login`].
    pub fn login_options(&self, login: &DatabaseLogin) -> PgConnectOptions {
        self.admin
            .clone()
            .username(&login.name)
            .password(&login.password)
    }

    /// Checks that `connection` is in this very database.
    ///
    /// # Errors
    /// [`ClusterError::ForeignDatabase`] when the marker of this process is not there.
    pub async fn verify_ownership_marker(
        &self,
        connection: &mut PgConnection,
    ) -> Result<(), ClusterError> {
        let found: Result<Option<String>, sqlx::Error> =
            sqlx::query_scalar("SELECT token FROM unstuck_lab.marker WHERE token = $1")
                .bind(&self.token)
                .fetch_optional(&mut *connection)
                .await;
        if matches!(found, Ok(Some(_))) {
            return Ok(());
        }
        let name: String = sqlx::query_scalar("SELECT current_database()::text")
            .fetch_one(connection)
            .await?;
        Err(ClusterError::ForeignDatabase(name))
    }

    /// Creates a login role that is a member of `groups`. It is removed together with the database.
    pub async fn create_login(
        &mut self,
        hint: &str,
        groups: &[&str],
    ) -> Result<DatabaseLogin, ClusterError> {
        let login = DatabaseLogin {
            name: format!("{hint}_{}", random_alphanumeric(6)),
            password: random_alphanumeric(20),
        };
        let mut connection = self.admin.connect().await?;
        let mut statement = format!(
            "CREATE ROLE {} LOGIN PASSWORD {}",
            sql::quote_identifier(&login.name),
            sql::quote_literal(&login.password)
        );
        if !groups.is_empty() {
            let list: Vec<String> = groups
                .iter()
                .map(|group| sql::quote_identifier(group))
                .collect();
            statement.push_str(" IN ROLE ");
            statement.push_str(&list.join(", "));
        }
        sql::execute_script(&mut connection, &statement).await?;
        self.logins.push(login.name.clone());
        connection.close().await?;
        Ok(login)
    }

    /// Skips removing the database, to save time when its whole server is about to be removed.
    pub(crate) fn skip_removal_on_drop(&mut self) {
        self.removal = DatabaseRemovalState::Settled;
    }

    /// Removes the database and its logins.
    ///
    /// # Errors
    /// Returns the server's error. The database may then still exist.
    pub async fn remove(mut self) -> Result<(), ClusterError> {
        if self.removal == DatabaseRemovalState::Settled {
            return Ok(());
        }
        self.removal = DatabaseRemovalState::Settled;
        drop_database_and_logins(&self.maintenance, &self.name, &self.logins).await
    }
}

impl Drop for TemporaryDatabase {
    fn drop(&mut self) {
        if self.removal == DatabaseRemovalState::Settled {
            return;
        }
        let (maintenance, name, logins) = (
            self.maintenance.clone(),
            self.name.clone(),
            std::mem::take(&mut self.logins),
        );
        // Drop may run inside a runtime, where `block_on` panics, so use a separate thread and
        // runtime.
        let thread = std::thread::spawn(move || {
            if let Ok(runtime) = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build()
            {
                let patience = std::time::Duration::from_secs(30);
                runtime.block_on(async {
                    tokio::time::timeout(
                        patience,
                        drop_database_and_logins(&maintenance, &name, &logins),
                    )
                    .await
                    .ok()
                });
            }
        });
        thread.join().ok();
    }
}

async fn drop_database_and_logins(
    maintenance: &PgConnectOptions,
    name: &str,
    logins: &[String],
) -> Result<(), ClusterError> {
    let mut connection = maintenance.connect().await?;
    sql::execute_script(
        &mut connection,
        &format!(
            "DROP DATABASE IF EXISTS {} WITH (FORCE)",
            sql::quote_identifier(name)
        ),
    )
    .await?;
    for login in logins {
        drop_login_role(&mut connection, login).await?;
    }
    connection.close().await?;
    Ok(())
}

/// Drops a role. Roles belong to the whole server, so this retries if another demo changes its own
/// at the same time.
async fn drop_login_role(connection: &mut PgConnection, login: &str) -> Result<(), sqlx::Error> {
    let statement = format!("DROP ROLE IF EXISTS {}", sql::quote_identifier(login));
    for _ in 0..5 {
        if sql::execute_script(connection, &statement).await.is_ok() {
            return Ok(());
        }
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    }
    sql::execute_script(connection, &statement).await
}

/// A database user of the demo.
#[derive(Debug, Clone)]
pub struct DatabaseLogin {
    pub name: String,
    /// The user's password for the loopback port. Connections through the socket need none.
    pub password: String,
}

pub(super) fn random_alphanumeric(letters: usize) -> String {
    std::iter::repeat_with(fastrand::alphanumeric)
        .map(|letter| letter.to_ascii_lowercase())
        .take(letters)
        .collect()
}
