//! Builds and applies the install script. The database's owner applies it, on a dedicated
//! connection.
//!
//! Only `unstuck install --apply`, `unstuck init` and the demo use this module, never the console.

use sqlx::{Decode, Executor, Postgres, Row as _, Type};

use crate::act::call::BEGIN_READ_WRITE_SQL;
use crate::connect::version;
use crate::install_script_as_sqlx_sql;
use crate::options::{INSTALLER_APPLICATION_NAME, StoreOptions};
use crate::sql::error::{convert_sqlx_error, sqlstate};
use crate::sql::reading::{QueryPlanCaching, ReadOnlyConnection, expect_single_row};
use mapping::install::GeneratedInstallSql;
use mapping::readiness::{self, MappingProblem};
use mapping::{DatabaseTopology, Mapping, Schema, library};
use monitor::store_error::StoreError;
use payments::environment::Environment;
use payments::money::Money;
use payments::time::Seconds;

const SET_ENVIRONMENT_SQL: &str = "SELECT unstuck.set_environment($1, $2)";

/// The query for the suffix of the PostgreSQL role names, which is empty, or the database's name if another database on
/// the server already uses these roles. Without the suffix, an operator of one database would be an operator of both.
const ROLE_SUFFIX_SQL: &str = "SELECT coalesce( \
    (SELECT substring(r.rolname::text FROM '^unstuck_definer(.*)$') FROM pg_catalog.pg_proc f \
      JOIN pg_catalog.pg_namespace n ON n.oid = f.pronamespace AND n.nspname = 'unstuck' \
      JOIN pg_catalog.pg_roles r ON r.oid = f.proowner WHERE f.proname = 'append' LIMIT 1), \
    (SELECT '_' || left(regexp_replace(lower(d.datname), '[^a-z0-9]', '_', 'g'), 30) || \
        CASE WHEN d.datname ~ '^[a-z0-9_]{1,30}$' THEN '' ELSE '_' || left(md5(d.datname), 6) END \
      FROM pg_catalog.pg_database d \
      WHERE d.datname = current_database() AND EXISTS (SELECT 1 FROM pg_catalog.pg_shdepend s \
        WHERE s.refclassid = 'pg_catalog.pg_authid'::regclass AND s.refobjid = to_regrole('unstuck_definer')::oid AND s.dbid NOT IN (0, d.oid))), \
    '')";

pub const IS_CITUS_SQL: &str =
    "SELECT EXISTS (SELECT 1 FROM pg_catalog.pg_extension e WHERE e.extname = 'citus')";

/// The roles that the install script creates. No other word in the script begins with one of their names.
const INSTALLED_ROLE_NAMES: &[&str] = &[
    "definer",
    "books",
    "reader",
    "operator",
    "approver",
    "recoverer",
    "sql",
];

/// The longest `last_send_after` that the table of limits accepts.
pub const MAX_LAST_SEND_AFTER: Seconds = Seconds(90 * 86_400);

/// The SQL script that installs schema `unstuck`, generated from a table mapping. The console never runs it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SchemaInstallScript {
    pub(crate) text: String,
    warnings: Vec<String>,
}

impl SchemaInstallScript {
    /// Returns the whole script. It includes the comments, because people are meant to read it.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns the problems of the table mapping that do not prevent the installation.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Has the script store `[policy] last_send_after` if the database has no value yet. One that the owner has set
    /// stays, because a client's configuration must not be able to loosen a limit.
    pub fn store_last_send_after(&mut self, period: Seconds) {
        if period > MAX_LAST_SEND_AFTER {
            self.warnings.push(
                "last_send_after is not stored, because the database accepts at most 90 days."
                    .to_owned(),
            );
            return;
        }
        self.text.extend([
            "\n-- [policy] last_send_after, unless this database has a value already.\n",
            "SELECT unstuck.set_limit('last_send_after_s', ",
            &period.0.max(1).to_string(),
            ") FROM unstuck.limits l WHERE l.last_send_after_s IS NULL;\n",
        ]);
    }

    /// Has the script give a role to a database user.
    pub fn grant(&mut self, role: &str, user: &str) {
        let [role, user] = [role, user].map(|name| format!("\"{}\"", name.replace('"', "\"\"")));
        self.text.extend(["\nGRANT ", &role, " TO ", &user, ";\n"]);
    }

    /// Has the script store the amount from which a resume in its currency needs approval.
    pub fn store_approval_limit(&mut self, limit: &Money) {
        self.text.extend([
            "\nSELECT unstuck.set_approval_limit('",
            &limit
                .currency
                .code()
                .replace(|c: char| !c.is_ascii_alphanumeric(), ""),
            "', ",
            &limit.minor.to_string(),
            ");\n",
        ]);
    }

    /// Returns a copy of the script whose role names end in `suffix`, so that the roles belong to one database only.
    #[must_use]
    pub fn with_role_suffix(&self, suffix: &str) -> Self {
        let roles = INSTALLED_ROLE_NAMES
            .iter()
            .map(|role| format!("unstuck_{role}"));
        Self {
            text: roles.fold(self.text.clone(), |text, role| {
                text.replace(&role, &format!("{role}{suffix}"))
            }),
            warnings: self.warnings.clone(),
        }
    }
}

/// Generates the install script for a database's mapped tables.
pub fn install_script_for_schema(schema: &Schema) -> SchemaInstallScript {
    let generated = GeneratedInstallSql::new(schema);
    let fixed = |parts: &[&str]| {
        library::install_script_parts(parts).replace(
            "{schema version}",
            &version::CURRENT_SCHEMA_VERSION.to_string(),
        )
    };
    let parts = [
        fixed(&["version_check", "roles"]),
        fixed(if schema.is_citus_coordinator() {
            &["citus"]
        } else {
            &[]
        }),
        fixed(&[
            "migrations/3_structure",
            "target",
            "migrations/4_functions",
            "migrations/5_corrections",
            "migrations/9_further_records",
            "migrations/9_outcome_index",
            "log",
            "evidence",
            "actions",
            "decision_table",
            "settlement",
            "live",
        ]),
        fixed(if schema.is_citus_coordinator() {
            &["citus_writes"]
        } else {
            &[]
        }),
        fixed(&["own_reset"]),
        generated.grant_privileges_sql(),
        generated.create_functions_sql(),
        fixed(&[
            "writing",
            "own_guard",
            "corrections",
            "holds",
            "uncharged",
            "pool",
            "migrations/9_pool",
            "statements",
            "together",
            "decisions",
            "command",
            "recoverer",
            "migrations/3_rows",
            "version_stamp",
            "default_privileges",
        ]),
        schema.own_role_sql().unwrap_or_default(),
        fixed(&["rights"]),
        fixed(if schema.writes_on_citus() {
            &["citus_commit"]
        } else {
            &[]
        }),
    ];
    SchemaInstallScript {
        text: parts.join("\n"),
        warnings: Vec::new(),
    }
}

/// The install script for a database. Its tables are looked at, and nothing is changed. Without a mapping it must have the tables of a
/// built-in one.
///
/// # Errors
/// No connection, or a mapping that does not fit the tables.
pub async fn generate_install_script(
    mapping: Option<&Mapping>,
    options: &StoreOptions,
) -> Result<SchemaInstallScript, StoreError> {
    let work = async |reading: &mut ReadOnlyConnection| {
        let is_citus: bool = expect_single_row(reading.query_catalogue(IS_CITUS_SQL, &[]).await?)?;
        let writes = if is_citus {
            DatabaseTopology::Distributed
        } else {
            DatabaseTopology::OneServer
        };
        let schema = mapping::resolve_schema(mapping, writes, reading).await?;
        if let Some(why) = schema.unworkable_write() {
            return Err(StoreError::CannotAnswer { why });
        }
        // The checks read rows, and a slow one must not keep the schema from being installed.
        let mut warnings: Vec<String> =
            match readiness::find_all_mapping_problems(&schema, reading).await {
                Ok(problems) => problems
                    .iter()
                    .map(MappingProblem::message_with_fix)
                    .collect(),
                Err(why) => vec![format!(
                    "The mapping could not be checked against the rows ({why}). Run unstuck doctor."
                )],
            };
        if let Some(obstacle) = schema.why_finish_is_ignored() {
            warnings.push(format!("[finish] writes nothing, because {obstacle}."));
        }
        Ok((schema, warnings))
    };
    let mut reading = ReadOnlyConnection::open(options, QueryPlanCaching::AsNeeded).await?;
    let checked = reading
        .run_in_transaction(
            options,
            options.read_within,
            "install",
            crate::connect::initial_inspection_queries(options),
            work,
        )
        .await;
    reading.close().await;
    let (schema, warnings) = checked?;
    Ok(SchemaInstallScript {
        warnings,
        ..install_script_for_schema(&schema)
    })
}

/// Returns the suffix of this database's role names, which is usually empty.
///
/// # Errors
/// No connection.
pub async fn read_database_role_name_suffix(options: &StoreOptions) -> Result<String, StoreError> {
    fetch_scalar_as_installer(options, ROLE_SUFFIX_SQL).await
}

/// Returns the environment's name and kind as an earlier installation of schema `unstuck` stored them, or `None` if
/// they cannot be read.
///
/// # Errors
/// No connection.
pub async fn stored_environment(options: &StoreOptions) -> Result<Option<Environment>, StoreError> {
    const STORED_ENVIRONMENT_SQL: &str =
        "SELECT ARRAY[e.name::text, e.kind::text] FROM unstuck.environment e";
    let mut session = options.open_session(INSTALLER_APPLICATION_NAME).await?;
    let row = session.connection.fetch_one(STORED_ENVIRONMENT_SQL).await;
    session.close().await;
    let stored = row.and_then(|row| row.try_get::<[String; 2], _>(0)).ok();
    Ok(stored.and_then(|[name, kind]| {
        let kind = kind.parse().ok()?;
        Some(Environment { name, kind })
    }))
}

/// Returns the names of the database users that can log in.
///
/// # Errors
/// No connection.
pub async fn read_logins(options: &StoreOptions) -> Result<Vec<String>, StoreError> {
    const LOGINS_SQL: &str =
        "SELECT ARRAY(SELECT r.rolname::text FROM pg_catalog.pg_roles r WHERE r.rolcanlogin)";
    fetch_scalar_as_installer(options, LOGINS_SQL).await
}

/// Returns the database's own `last_send_after`, if it has one and it can be read.
pub async fn stored_last_send_after(options: &StoreOptions) -> Option<Seconds> {
    const LAST_SEND_AFTER_SQL: &str = "SELECT l.last_send_after_s FROM unstuck.limits l";
    let seconds: i64 = fetch_scalar_as_installer(options, LAST_SEND_AFTER_SQL)
        .await
        .ok()?;
    Some(Seconds(seconds.try_into().ok()?))
}

/// Returns the schemas that a team's SQL may write to, its search path, and the functions with their owner's rights that
/// it was granted. Returns `None` if no SQL is installed.
pub async fn places_of_own_sql(options: &StoreOptions) -> Option<[String; 3]> {
    const PLACES_SQL: &str = "SELECT ARRAY[ \
        (SELECT string_agg(DISTINCT c.relnamespace::regnamespace::text, ', ') FROM pg_catalog.pg_class c \
          WHERE c.relkind IN ('r', 'p') AND has_table_privilege(f.proowner, c.oid, 'INSERT')), \
        (SELECT substring(s FROM '^search_path=(.*)') FROM unnest(f.proconfig) AS s WHERE s LIKE 'search\\_path=%'), \
        (SELECT coalesce(string_agg(d.oid::regprocedure::text, ', '), '') FROM pg_catalog.pg_proc d, aclexplode(d.proacl) a \
          WHERE d.prosecdef AND a.grantee = f.proowner AND d.proowner <> f.proowner)] \
        FROM pg_catalog.pg_proc f WHERE f.oid = to_regproc('unstuck.team_statement')";
    fetch_scalar_as_installer(options, PLACES_SQL).await.ok()
}

async fn fetch_scalar_as_installer<T>(
    options: &StoreOptions,
    query: &'static str,
) -> Result<T, StoreError>
where
    T: for<'r> Decode<'r, Postgres> + Type<Postgres> + Send + Unpin,
{
    let mut session = options.open_session(INSTALLER_APPLICATION_NAME).await?;
    // A pooler may change the server between preparing a statement and running it, so nothing is prepared.
    let row = session.connection.fetch_one(query).await;
    let asked = row.and_then(|row| row.try_get(0));
    session.close().await;
    asked.map_err(|error| convert_sqlx_error(&error, "install"))
}

/// Runs the script and names the environment, in one transaction. Doing it again changes nothing.
///
/// # Errors
/// No connection, or not the rights of the owner; nothing was applied then.
pub async fn execute_install_script(
    options: &StoreOptions,
    script: &SchemaInstallScript,
    environment: &Environment,
) -> Result<(), StoreError> {
    execute_install_script_accepting(options, script, environment, &[]).await
}

/// Installs like [`execute_install_script`], and accepts these privileges of operators in the same transaction.
///
/// # Errors
/// The installation fails, or a privilege cannot be accepted; nothing was applied then.
pub async fn execute_install_script_accepting(
    options: &StoreOptions,
    script: &SchemaInstallScript,
    environment: &Environment,
    privileges: &[String],
) -> Result<(), StoreError> {
    const ACCEPT_PRIVILEGE_SQL: &str = "SELECT unstuck.accept_privilege($1)";
    const INSTALL_ERROR_CONTEXT: &str = "install";
    // Not the console: whoever reads the server's log must be able to tell them apart.
    let mut session = options.open_session(INSTALLER_APPLICATION_NAME).await?;
    let connection = &mut session.connection;
    let work = async {
        connection.execute(BEGIN_READ_WRITE_SQL).await?;
        connection
            .execute(sqlx::raw_sql(install_script_as_sqlx_sql(script)))
            .await?;
        let name = sqlx::query(SET_ENVIRONMENT_SQL)
            .persistent(false)
            .bind(&environment.name)
            .bind(environment.kind.as_str());
        name.execute(&mut *connection).await?;
        for privilege in privileges {
            sqlx::query(ACCEPT_PRIVILEGE_SQL)
                .persistent(false)
                .bind(privilege)
                .execute(&mut *connection)
                .await?;
        }
        connection.execute("COMMIT").await
    };
    work.await.map_err(|error| {
        error_raised_by_script(&error)
            .unwrap_or_else(|| convert_sqlx_error(&error, INSTALL_ERROR_CONTEXT))
    })?;
    session.close().await;
    Ok(())
}

/// Stores open items as the installing user, whom the guard of an operator's calls would refuse.
pub(crate) async fn save_open_items(
    options: &StoreOptions,
    arguments: &(impl serde::Serialize + Sync),
) -> Result<(), StoreError> {
    const SAVE_ITEMS_SQL: &str = "SELECT d.why FROM unstuck.do_save_open_items($1) d";
    let mut session = options.open_session(INSTALLER_APPLICATION_NAME).await?;
    let connection = &mut session.connection;
    let work = async {
        connection.execute(BEGIN_READ_WRITE_SQL).await?;
        let call = sqlx::query_scalar(SAVE_ITEMS_SQL)
            .persistent(false)
            .bind(sqlx::types::Json(arguments));
        let refusal: Option<String> = call.fetch_one(&mut *connection).await?;
        connection.execute("COMMIT").await.map(|_| refusal)
    };
    let refusal = work
        .await
        .map_err(|error| convert_sqlx_error(&error, "install"))?;
    session.close().await;
    refusal.map_or(Ok(()), |why| Err(StoreError::CannotAnswer { why }))
}

/// Returns the error that the script itself raised, whose message says how to proceed.
fn error_raised_by_script(error: &sqlx::Error) -> Option<StoreError> {
    let raised = sqlstate(error).as_deref() == Some("P0001");
    let why = error
        .as_database_error()
        .filter(|_| raised)?
        .message()
        .to_owned();
    Some(StoreError::CannotAnswer { why })
}
