//! Reads the version of schema `unstuck` in a database.

use crate::rows;
use crate::sql::reading::{ReadOnlyConnection, StatementRequest, expect_single_row};
use mapping::profile::{SchemaInstallLevel, UPGRADE_NEEDED_MESSAGE};
use monitor::store_error::StoreError;

/// The version of schema `unstuck` that this program installs. One that changed a table has a migration in
/// `queries/install/migrations`.
pub const CURRENT_SCHEMA_VERSION: i32 = 10;

/// The SQL that detects an installation of schema `unstuck` from the system catalogue, because a database user may have
/// no privilege in that schema. Versions 1 and 2 of the schema stored no version number.
const INSTALLATION_MARKERS_SQL: &str = include_str!("version.sql");

const VERSION_NUMBER_SQL: &str =
    "SELECT coalesce(max(v.version), 0) AS version FROM unstuck.schema_version v";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SchemaVersion {
    Missing,
    /// An earlier release installed the schema. What it has can be read, but changes are refused until
    /// `unstuck install --apply` is run.
    Older(i32),
    Current,
    /// A later release installed the schema, so this release refuses changes.
    Newer(i32),
}

/// An older schema is not read at all, because answers without its decisions and findings could be wrong.
const OLDEST_READABLE_VERSION: i32 = 5;

struct UnstuckSchemaPresence {
    has_log: bool,
    has_number: bool,
    may_read_number: bool,
}

rows! { UnstuckSchemaPresence { has_log, has_number, may_read_number } }

pub(crate) fn detect_installed_schema_request() -> StatementRequest {
    StatementRequest::catalogue_query(INSTALLATION_MARKERS_SQL, &[])
}

fn too_old() -> StoreError {
    StoreError::CannotAnswer {
        why: UPGRADE_NEEDED_MESSAGE.to_owned(),
    }
}

/// Returns whether the queries can read schema `unstuck`. If so, the next message asks for its version.
pub(crate) async fn detect_installation(
    reading: &mut ReadOnlyConnection,
) -> Result<SchemaInstallLevel, StoreError> {
    let traces: UnstuckSchemaPresence =
        expect_single_row(reading.fetch(&detect_installed_schema_request()).await?)?;
    if !traces.has_number {
        if traces.has_log {
            return Err(too_old());
        }
        return Ok(SchemaInstallLevel::No);
    }
    if !traces.may_read_number {
        return Ok(SchemaInstallLevel::Hidden);
    }
    reading.send_with_next(StatementRequest::catalogue_query(VERSION_NUMBER_SQL, &[]));
    Ok(SchemaInstallLevel::Current)
}

pub(crate) async fn read_schema_version(
    installed: SchemaInstallLevel,
    reading: &mut ReadOnlyConnection,
) -> Result<SchemaVersion, StoreError> {
    let number = match installed {
        SchemaInstallLevel::No => return Ok(SchemaVersion::Missing),
        SchemaInstallLevel::Hidden => return Ok(SchemaVersion::Current),
        SchemaInstallLevel::Current => {
            expect_single_row(reading.query_catalogue(VERSION_NUMBER_SQL, &[]).await?)?
        }
    };
    match number {
        ..OLDEST_READABLE_VERSION => Err(too_old()),
        OLDEST_READABLE_VERSION..CURRENT_SCHEMA_VERSION => Ok(SchemaVersion::Older(number)),
        CURRENT_SCHEMA_VERSION => Ok(SchemaVersion::Current),
        _ => Ok(SchemaVersion::Newer(number)),
    }
}

impl SchemaVersion {
    /// Returns why this release refuses changes with this schema version, and what to do.
    pub fn version_mismatch_message(self) -> Option<String> {
        match self {
            Self::Missing | Self::Current => None,
            Self::Older(version) => Some(format!(
                "Schema unstuck has version {version}, and this release uses version {CURRENT_SCHEMA_VERSION}. To upgrade it, run unstuck install --apply"
            )),
            Self::Newer(version) => Some(format!(
                "Schema unstuck has version {version}, and this release knows only version {CURRENT_SCHEMA_VERSION}. Use a newer unstuck"
            )),
        }
    }
}
