//! Reads the version of schema `unstuck` in a database.

use crate::rows;
use crate::sql::reading::{ReadOnlyConnection, StatementRequest, expect_single_row};
use mapping::profile::SchemaInstallLevel;
use monitor::store_error::StoreError;

/// The version of schema `unstuck` that this program installs. One that changed a table has a migration in
/// `queries/install/migrations`.
pub const CURRENT_SCHEMA_VERSION: i32 = 9;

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

const FIRST_VERSION_WITH_ITEMS: i32 = 5;

#[expect(clippy::struct_excessive_bools, reason = "one row of the catalogue")]
struct UnstuckSchemaPresence {
    is_installed: bool,
    has_target: bool,
    has_reports: bool,
    has_number: bool,
    may_read_number: bool,
}

rows! { UnstuckSchemaPresence { is_installed, has_target, has_reports, has_number, may_read_number } }

pub(crate) fn detect_installed_schema_request() -> StatementRequest {
    StatementRequest::catalogue_query(INSTALLATION_MARKERS_SQL, &[])
}

/// Returns the installed version of schema `unstuck`, and how much of the schema the queries can read.
pub(crate) async fn read_schema_version(
    reading: &mut ReadOnlyConnection,
) -> Result<(SchemaVersion, SchemaInstallLevel), StoreError> {
    let traces: UnstuckSchemaPresence = expect_single_row(
        reading
            .query_catalogue(INSTALLATION_MARKERS_SQL, &[])
            .await?,
    )?;
    let number = if traces.may_read_number {
        expect_single_row(reading.query_catalogue(VERSION_NUMBER_SQL, &[]).await?)?
    } else {
        CURRENT_SCHEMA_VERSION
    };
    Ok(match traces {
        UnstuckSchemaPresence {
            is_installed: false,
            ..
        } => (SchemaVersion::Missing, SchemaInstallLevel::No),
        UnstuckSchemaPresence {
            has_number: true,
            may_read_number: false,
            ..
        } => (SchemaVersion::Current, SchemaInstallLevel::Hidden),
        UnstuckSchemaPresence {
            has_number: true, ..
        } if number > CURRENT_SCHEMA_VERSION => {
            (SchemaVersion::Newer(number), SchemaInstallLevel::Current)
        }
        UnstuckSchemaPresence {
            has_number: true, ..
        } if number < FIRST_VERSION_WITH_ITEMS => {
            (SchemaVersion::Older(number), SchemaInstallLevel::Decisions)
        }
        UnstuckSchemaPresence {
            has_number: true, ..
        } if number < CURRENT_SCHEMA_VERSION => {
            (SchemaVersion::Older(number), SchemaInstallLevel::Current)
        }
        UnstuckSchemaPresence {
            has_number: true, ..
        } => (SchemaVersion::Current, SchemaInstallLevel::Current),
        UnstuckSchemaPresence {
            has_target: false, ..
        } => (SchemaVersion::Older(1), SchemaInstallLevel::LogOnly),
        UnstuckSchemaPresence {
            has_reports: false, ..
        } => (SchemaVersion::Older(2), SchemaInstallLevel::Log),
        UnstuckSchemaPresence { .. } => (SchemaVersion::Older(2), SchemaInstallLevel::Reports),
    })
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
