//! Builds and applies the install script. The database's owner applies it, on a dedicated
//! connection.
//!
//! Only `unstuck install --apply` and the demo use this module, never the console.

use sqlx::{Decode, Executor, Postgres, Type};

use super::act::call::BEGIN_WRITING;
use super::error::{meaning, sqlstate};
use super::options::{INSTALLER, StoreOptions};
use super::reading::{Plans, Reading, only};
use super::scripted;
use super::version;
use mapping::install::Generated;
use mapping::library;
use mapping::readiness::{self, Problem};
use mapping::{Mapping, Schema, WriteSupport};
use monitor::store_error::StoreError;
use payments::environment::Environment;

const NAME: &str = "SELECT unstuck.set_environment($1, $2)";

/// Returns the suffix of the role names: empty, or the database's name if another database on the
/// server already uses these roles. Otherwise an operator of one database would be an operator of
/// both.
const ROLES: &str = "SELECT coalesce( \
    (SELECT substring(r.rolname::text FROM '^unstuck_definer(.*)$') FROM pg_catalog.pg_proc f \
      JOIN pg_catalog.pg_namespace n ON n.oid = f.pronamespace AND n.nspname = 'unstuck' \
      JOIN pg_catalog.pg_roles r ON r.oid = f.proowner WHERE f.proname = 'append' LIMIT 1), \
    (SELECT '_' || left(regexp_replace(lower(d.datname), '[^a-z0-9]', '_', 'g'), 30) || \
        CASE WHEN d.datname ~ '^[a-z0-9_]{1,30}$' THEN '' ELSE '_' || left(md5(d.datname), 6) END \
      FROM pg_catalog.pg_database d \
      WHERE d.datname = current_database() AND EXISTS (SELECT 1 FROM pg_catalog.pg_shdepend s \
        WHERE s.refclassid = 'pg_catalog.pg_authid'::regclass AND s.refobjid = to_regrole('unstuck_definer')::oid AND s.dbid NOT IN (0, d.oid))), \
    '')";

pub const CITUS: &str =
    "SELECT EXISTS (SELECT 1 FROM pg_catalog.pg_extension e WHERE e.extname = 'citus')";

/// The roles of a script. No other word begins with one of them.
const OWN_ROLES: &[&str] = &[
    "definer",
    "books",
    "reader",
    "operator",
    "approver",
    "recoverer",
];

/// An install script, made from a mapping. The console never runs it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Script {
    pub(super) text: String,
    warnings: Vec<String>,
}

impl Script {
    /// The whole script, comments included: it is made to be read.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The problems of the mapping that do not keep it from being installed.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// The same script with roles of one database alone: their names end in `suffix`.
    #[must_use]
    pub fn with_roles(&self, suffix: &str) -> Self {
        let roles = OWN_ROLES.iter().map(|role| format!("unstuck_{role}"));
        Self {
            text: roles.fold(self.text.clone(), |text, role| {
                text.replace(&role, &format!("{role}{suffix}"))
            }),
            warnings: self.warnings.clone(),
        }
    }
}

/// The install script for a schema.
pub fn script_of(schema: &Schema) -> Script {
    let generated = Generated::new(schema);
    let fixed = |parts: &[&str]| {
        library::install(parts).replace("{schema version}", &version::CURRENT.to_string())
    };
    let parts = [
        fixed(&["version_check", "roles"]),
        fixed(if schema.is_distributed() {
            &["citus"]
        } else {
            &[]
        }),
        fixed(&[
            "migrations/3_structure",
            "target",
            "migrations/4_functions",
            "log",
            "evidence",
            "actions",
            "decision_table",
            "settlement",
            "live",
        ]),
        generated.rights(),
        generated.functions(),
        fixed(&[
            "writing",
            "holds",
            "decisions",
            "command",
            "recoverer",
            "migrations/3_rows",
            "version_stamp",
            "rights",
        ]),
    ];
    Script {
        text: parts.join("\n"),
        warnings: Vec::new(),
    }
}

/// The install script for a database. Its tables are looked at, and nothing is changed. Without a mapping it must have the tables of a
/// built-in one.
///
/// # Errors
/// No connection, or a mapping that does not fit the tables.
pub async fn script(
    mapping: Option<&Mapping>,
    options: &StoreOptions,
) -> Result<Script, StoreError> {
    let work = async |reading: &mut Reading| {
        let is_citus: bool = only(reading.own(CITUS, &[]).await?)?;
        let writes = if is_citus {
            WriteSupport::Distributed
        } else {
            WriteSupport::OneServer
        };
        let schema = mapping::resolve(mapping, writes, reading).await?;
        if let Some(mistake) = schema.finish_mistake() {
            return Err(StoreError::CannotAnswer {
                why: mistake.to_owned(),
            });
        }
        // The checks read rows, and a slow one must not keep the schema from being installed.
        let warnings = match readiness::all_problems(&schema, reading).await {
            Ok(problems) => problems.iter().map(Problem::sentences).collect(),
            Err(why) => vec![format!(
                "The mapping could not be checked against the rows ({why}). Run unstuck doctor."
            )],
        };
        Ok((schema, warnings))
    };
    let mut reading = Reading::open(options, Plans::AsNeeded).await?;
    let checked = reading
        .read(
            options,
            options.read_within,
            "install",
            crate::connect::first_requests(),
            work,
        )
        .await;
    reading.close().await;
    let (schema, warnings) = checked?;
    Ok(Script {
        warnings,
        ..script_of(&schema)
    })
}

/// Returns the suffix of this database's role names, which is usually empty.
///
/// # Errors
/// No connection.
pub async fn roles(options: &StoreOptions) -> Result<String, StoreError> {
    ask(options, ROLES).await
}

/// Returns the environment that an earlier installation has stored, if it can be read.
pub async fn stored_environment(options: &StoreOptions) -> Option<Environment> {
    const STORED: &str = "SELECT ARRAY[e.name::text, e.kind::text] FROM unstuck.environment e";
    let [name, kind]: [String; 2] = ask(options, STORED).await.ok()?;
    Some(Environment {
        name,
        kind: kind.parse().ok()?,
    })
}

/// Whether an upgrade has kept the two minutes for which approvals lasted in earlier versions, and the
/// owner has never chosen that limit.
pub async fn keeps_old_approval_limit(options: &StoreOptions) -> bool {
    const KEPT: &str = "SELECT l.act_window_s = 120 AND NOT EXISTS (
        SELECT 1 FROM unstuck.action_log a WHERE a.action = 'set limit' AND pg_catalog.starts_with(a.detail, 'act_window_s'))
      FROM unstuck.limits l";
    ask(options, KEPT).await.unwrap_or(false)
}

async fn ask<T>(options: &StoreOptions, query: &'static str) -> Result<T, StoreError>
where
    T: for<'r> Decode<'r, Postgres> + Type<Postgres> + Send + Unpin,
{
    let mut session = options.open(INSTALLER).await?;
    let asked = sqlx::query_scalar(query)
        .fetch_one(&mut session.connection)
        .await;
    session.close().await;
    asked.map_err(|error| meaning(&error, "install"))
}

/// Runs the script and names the environment, in one transaction. Doing it again changes nothing.
///
/// # Errors
/// No connection, or not the rights of the owner; nothing was applied then.
pub async fn apply(
    options: &StoreOptions,
    script: &Script,
    environment: &Environment,
) -> Result<(), StoreError> {
    const WHAT: &str = "install";
    // Not the console: whoever reads the server's log must be able to tell them apart.
    let mut session = options.open(INSTALLER).await?;
    let connection = &mut session.connection;
    let work = async {
        connection.execute(BEGIN_WRITING).await?;
        connection.execute(sqlx::raw_sql(scripted(script))).await?;
        let name = sqlx::query(NAME)
            .bind(&environment.name)
            .bind(environment.kind.as_str());
        name.execute(&mut *connection).await?;
        connection.execute("COMMIT").await
    };
    work.await
        .map_err(|error| refused(&error).unwrap_or_else(|| meaning(&error, WHAT)))?;
    session.close().await;
    Ok(())
}

/// Returns the error that the script itself raised, whose message says how to proceed.
fn refused(error: &sqlx::Error) -> Option<StoreError> {
    let raised = sqlstate(error).as_deref() == Some("P0001");
    let why = error
        .as_database_error()
        .filter(|_| raised)?
        .message()
        .to_owned();
    Some(StoreError::CannotAnswer { why })
}
