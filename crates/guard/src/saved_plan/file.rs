//! The format of a plan file.
//!
//! A file is one JSON object with the fields of [`PlanFile`]. The plan's id is a hash of the bytes
//! that were stored, so it stays valid when a later release would write the same plan differently.
//! A field may be added if it has a default. Any other change needs a new [`PLAN_FILE_VERSION`], and the
//! sample in `tests/fixtures` of this crate must still be read.

use serde::{Deserialize, Serialize};

use super::{PLAN_ID_HEX_DIGITS, PlanId, PlanOrigin, PlanSummary, SavedPlan, SavedPlanStep};
use crate::plan::hash_plan_parts;
use payments::time::Instant;

/// The version of the file format.
const PLAN_FILE_VERSION: u64 = 1;

#[derive(Serialize, Deserialize)]
struct PlanFile {
    version: u64,
    origin: PlanOrigin,
    made_at: Instant,
    expires_at: Instant,
    steps: Vec<SavedPlanStep>,
    #[serde(default)]
    summary: PlanSummary,
}

/// The reason why a file cannot be loaded as the requested resume plan.
#[derive(Debug, thiserror::Error)]
pub enum PlanFileError {
    #[error("it is damaged ({0})")]
    Damaged(#[from] serde_json::Error),
    #[error("it has format {0}, and this version of unstuck reads format {PLAN_FILE_VERSION}")]
    Format(u64),
    #[error("its content does not match its id, so it was changed after it was made")]
    Altered,
}

/// The format version of a plan file, which is the only field that all versions of the format have.
#[derive(Deserialize)]
struct VersionHeader {
    version: Option<u64>,
}

impl SavedPlan {
    /// Returns the text of a new file for the plan, and the id that covers this text.
    pub fn encode(&self) -> Result<(PlanId, String), serde_json::Error> {
        let text = serde_json::to_string_pretty(&PlanFile {
            version: PLAN_FILE_VERSION,
            origin: self.origin.clone(),
            made_at: self.made_at,
            expires_at: self.expires_at,
            steps: self.steps.clone(),
            summary: self.summary.clone(),
        })?;
        Ok((plan_id_from_file_hash(&text), text))
    }

    /// Parses the text of a saved plan's file, and checks that its hash matches the plan id that the operator typed.
    pub fn decode(id: &PlanId, text: &str) -> Result<Self, PlanFileError> {
        let VersionHeader { version } = serde_json::from_str(text)?;
        if let Some(other) = version.filter(|version| *version != PLAN_FILE_VERSION) {
            return Err(PlanFileError::Format(other));
        }
        if plan_id_from_file_hash(text) != *id {
            return Err(PlanFileError::Altered);
        }
        let file: PlanFile = serde_json::from_str(text)?;
        Ok(Self {
            origin: file.origin,
            made_at: file.made_at,
            expires_at: file.expires_at,
            steps: file.steps,
            summary: file.summary,
            file_id: Some(id.clone()),
        })
    }

    /// Whether `id` is the id of this plan's file. A plan that was not read from a file is compared by the id that its
    /// file would get.
    pub(super) fn has_id(&self, id: &PlanId) -> bool {
        match &self.file_id {
            Some(own) => own == id,
            None => self.encode().is_ok_and(|(own, _)| own == *id),
        }
    }
}

fn plan_id_from_file_hash(text: &str) -> PlanId {
    PlanId(
        hash_plan_parts(&[text])
            .as_str()
            .chars()
            .take(PLAN_ID_HEX_DIGITS)
            .collect(),
    )
}
