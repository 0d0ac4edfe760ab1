//! Keeps a calibration between commands, for a provider that refuses to be asked about one payment
//! twice within minutes. Each command would otherwise repeat the queries of the one before it.

use std::collections::BTreeSet;
use std::fs::{self, DirBuilder};
use std::io::{self, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use strum::VariantArray as _;

use payments::calibration::CalibrationReport;
use payments::calibration::probe::PaidRow;
use payments::links::LinkColumn;
use payments::live::{KeyFormat, key_text};
use payments::text::hex;

use super::super::auth::Scheme;
use super::super::clock;
use super::super::fixed::StatusQuery;
use super::super::http::HttpProvider;

#[derive(Serialize, Deserialize)]
struct SavedCalibration {
    report: CalibrationReport,
    /// A hash of each sampled row. Another database or mapping does not give any of them.
    rows: BTreeSet<String>,
}

impl HttpProvider {
    /// Lets the provider keep its calibration in the user's state directory, if it needs to.
    #[must_use]
    pub fn with_state_directory(self, directory: Option<PathBuf>) -> Self {
        if self.declared.scheme() == Scheme::Signed(StatusQuery::VnPay) {
            self.calibrations().directory = directory.map(|state| state.join("calibrations"));
        }
        self
    }

    fn calibration_file(&self, database: &str) -> Option<PathBuf> {
        let settings = self.settings_identity();
        let name = hash([self.fingerprint(KeyFormat::V2), &settings, database]);
        let directory = self.calibrations().directory.clone()?;
        Some(directory.join(format!("{name}.json")))
    }

    /// Returns the saved calibration, if it is current and was made with one of these rows.
    pub(super) fn saved_calibration(
        &self,
        database: &str,
        rows: &[PaidRow],
    ) -> Option<CalibrationReport> {
        let bytes = fs::read(self.calibration_file(database)?).ok()?;
        let saved: SavedCalibration = serde_json::from_slice(&bytes).ok()?;
        let is_ours = rows.iter().any(|row| saved.rows.contains(&identity(row)));
        Some(saved.report).filter(|report| is_ours && report.is_current(clock::now()))
    }

    pub(super) fn save_calibration(&self, report: &CalibrationReport, rows: &[PaidRow]) {
        let Some(file) = self.calibration_file(&report.database) else {
            return;
        };
        let saved = SavedCalibration {
            report: report.clone(),
            rows: rows.iter().map(identity).collect(),
        };
        // Without the file, the next command calibrates again and says if the provider refuses that.
        let _ = write(&file, &saved);
    }
}

fn hash<'t>(parts: impl IntoIterator<Item = &'t str>) -> String {
    hex(&Sha256::digest(key_text(parts)))
}

fn identity(row: &PaidRow) -> String {
    let created_at = row.created_at.to_rfc3339();
    let columns = LinkColumn::VARIANTS.iter();
    let values = columns.map(|column| row.value(*column).unwrap_or_default());
    hash(values.chain([created_at.as_str()]))
}

/// Replaces the file at once, so that another command never reads a part of it.
fn write(file: &Path, saved: &SavedCalibration) -> io::Result<()> {
    let directory = file.parent().ok_or(io::ErrorKind::NotFound)?;
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(directory)?;
    let mut temporary = tempfile::NamedTempFile::new_in(directory)?;
    temporary.write_all(&serde_json::to_vec(saved)?)?;
    temporary.persist(file)?;
    Ok(())
}
