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

use payments::calibration::ProviderCalibrationReport;
use payments::calibration::probe::PaidPaymentSample;
use payments::fingerprint::join_length_prefixed;
use payments::links::ChargeLinkColumn;

use crate::adapter::auth::ProviderAuthScheme;
use crate::adapter::auth::SignedStatusQuery;
use crate::clock;
use crate::http::HttpProvider;

#[derive(Serialize, Deserialize)]
struct SavedCalibration {
    report: ProviderCalibrationReport,
    /// A hash of each payment row that the calibration sampled. Rows from another database or table mapping match none
    /// of these hashes.
    rows: BTreeSet<String>,
}

impl HttpProvider {
    /// Sets the user's state directory as the place to save the calibration (the result of test lookups of known paid
    /// payments) between commands. Only providers that refuse repeated queries use it.
    #[must_use]
    pub fn with_state_directory(self, directory: Option<PathBuf>) -> Self {
        if self.declared.auth_scheme() == ProviderAuthScheme::Signed(SignedStatusQuery::VnPay) {
            self.lock_calibrations().directory = directory.map(|state| state.join("calibrations"));
        }
        self
    }

    fn saved_calibration_path(&self, database: &str) -> Option<PathBuf> {
        let settings = self.canonical_settings_text();
        let name = sha256_of_joined_parts([self.account_fingerprint(), &settings, database]);
        let directory = self.lock_calibrations().directory.clone()?;
        Some(directory.join(format!("{name}.json")))
    }

    /// Loads the saved result of a calibration (a test search for known paid payments), if it is still valid and used
    /// at least one of these paid payments.
    pub(super) fn load_saved_calibration_report(
        &self,
        database: &str,
        rows: &[PaidPaymentSample],
    ) -> Option<ProviderCalibrationReport> {
        let bytes = fs::read(self.saved_calibration_path(database)?).ok()?;
        let saved: SavedCalibration = serde_json::from_slice(&bytes).ok()?;
        let is_ours = rows
            .iter()
            .any(|row| saved.rows.contains(&paid_row_hash(row)));
        Some(saved.report).filter(|report| is_ours && report.is_still_valid(clock::now()))
    }

    pub(super) fn save_calibration(
        &self,
        report: &ProviderCalibrationReport,
        rows: &[PaidPaymentSample],
    ) {
        let Some(file) = self.saved_calibration_path(&report.database) else {
            return;
        };
        let saved = SavedCalibration {
            report: report.clone(),
            rows: rows.iter().map(paid_row_hash).collect(),
        };
        // Without the file, the next command calibrates again and says if the provider refuses that.
        let _ = write_calibration_atomically(&file, &saved);
    }
}

fn sha256_of_joined_parts<'t>(parts: impl IntoIterator<Item = &'t str>) -> String {
    hex::encode(Sha256::digest(join_length_prefixed(parts)))
}

fn paid_row_hash(row: &PaidPaymentSample) -> String {
    let created_at = row.created_at.to_rfc3339();
    let columns = ChargeLinkColumn::VARIANTS.iter();
    let values = columns.map(|column| row.link_column_value(*column).unwrap_or_default());
    sha256_of_joined_parts(values.chain([created_at.as_str()]))
}

/// Replaces the calibration file atomically, so that another command never reads a partial file.
fn write_calibration_atomically(file: &Path, saved: &SavedCalibration) -> io::Result<()> {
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
