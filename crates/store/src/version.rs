//! Reads the version of schema `unstuck` in a database.

use super::reading::{Reading, Request, only};
use crate::rows;
use mapping::profile::Installed;
use monitor::store_error::StoreError;

/// The version that this program installs. Each one before it has a migration in `queries/install/migrations`.
pub const CURRENT: i32 = 4;

/// The catalogue is asked, because a login need not have any right in the schema. Versions 1 and 2 stored no number.
const TRACES: &str = include_str!("version.sql");

const NUMBER: &str = "SELECT coalesce(max(v.version), 0) AS version FROM unstuck.schema_version v";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SchemaVersion {
    Missing,
    /// It can be read as far as it goes. Nothing is changed before `unstuck install --apply`.
    Older(i32),
    Current,
    /// A later release installed it. Nothing is changed with this one.
    Newer(i32),
}

#[expect(clippy::struct_excessive_bools, reason = "one row of the catalogue")]
struct Traces {
    is_installed: bool,
    has_target: bool,
    has_reports: bool,
    has_number: bool,
    may_read_number: bool,
}

rows! { Traces { is_installed, has_target, has_reports, has_number, may_read_number } }

pub(crate) fn first_request() -> Request {
    Request::own(TRACES, &[])
}

/// Returns the version, and how much of the schema the queries can read.
pub(crate) async fn read(reading: &mut Reading) -> Result<(SchemaVersion, Installed), StoreError> {
    let traces: Traces = only(reading.own(TRACES, &[]).await?)?;
    let number = if traces.may_read_number {
        only(reading.own(NUMBER, &[]).await?)?
    } else {
        CURRENT
    };
    Ok(match traces {
        Traces {
            is_installed: false,
            ..
        } => (SchemaVersion::Missing, Installed::No),
        Traces {
            has_number: true,
            may_read_number: false,
            ..
        } => (SchemaVersion::Current, Installed::Hidden),
        Traces {
            has_number: true, ..
        } if number > CURRENT => (SchemaVersion::Newer(number), Installed::Current),
        // Version 4 changed only functions, so every query can read version 3.
        Traces {
            has_number: true, ..
        } if number < CURRENT => (SchemaVersion::Older(number), Installed::Current),
        Traces {
            has_number: true, ..
        } => (SchemaVersion::Current, Installed::Current),
        Traces {
            has_target: false, ..
        } => (SchemaVersion::Older(1), Installed::LogOnly),
        Traces {
            has_reports: false, ..
        } => (SchemaVersion::Older(2), Installed::Log),
        Traces { .. } => (SchemaVersion::Older(2), Installed::Reports),
    })
}

impl SchemaVersion {
    /// Returns why this release refuses changes with this schema version, and what to do.
    pub fn mismatch(self) -> Option<String> {
        match self {
            Self::Missing | Self::Current => None,
            Self::Older(version) => Some(format!(
                "Schema unstuck has version {version}, and this release uses version {CURRENT}. To upgrade it, run unstuck install --apply"
            )),
            Self::Newer(version) => Some(format!(
                "Schema unstuck has version {version}, and this release knows only version {CURRENT}. Use a newer unstuck"
            )),
        }
    }
}
