//! Keeps plans in the user's state directory.

use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use crate::shell::export::write_new_private_file;
use guard::saved_plan::{PlanFileError, PlanId, SavedPlan};

use payments::time::{self, Now, Seconds};
use pgconnect::EnvVarReader;

/// How long the files of resume plans are kept. An approval request keeps its plan in use for up to a day after the
/// plan expired.
pub const PLAN_FILE_RETENTION: Seconds = Seconds(2 * 86_400);

#[derive(Debug, thiserror::Error)]
pub enum PlanStorageError {
    #[error(
        "Plans are kept in your state directory, but neither XDG_STATE_HOME nor HOME is set. Set \
     one of them."
    )]
    NoDirectory,
    #[error(
        "There is no plan {0} in {1}. A plan must be applied by the user who made it, on the \
         same machine."
    )]
    NoSuchPlan(PlanId, PathBuf),
    #[error("{0}: {1}. Set XDG_STATE_HOME to a directory that you can read and write")]
    Io(PathBuf, io::Error),
    #[error("{0} cannot be used: {1}. Nothing was changed. Make a new plan")]
    Unusable(PathBuf, PlanFileError),
}

/// The directory `$XDG_STATE_HOME/unstuck/plans`, which only its owner can read.
pub struct PlanFiles(PathBuf);

impl PlanFiles {
    pub fn locate(variable: EnvVarReader<'_>) -> Result<Self, PlanStorageError> {
        let absolute = |name| {
            variable(name)
                .map(PathBuf::from)
                .filter(|path| path.is_absolute())
        };
        let state = absolute("XDG_STATE_HOME")
            .or_else(|| absolute("HOME").map(|home| home.join(".local/state")))
            .ok_or(PlanStorageError::NoDirectory)?;
        Ok(Self(state.join("unstuck/plans")))
    }

    pub fn save(&self, plan: &SavedPlan, now: Now) -> Result<PlanId, PlanStorageError> {
        let failed = |error| PlanStorageError::Io(self.0.clone(), error);
        let (id, text) = plan.encode().map_err(|error| failed(error.into()))?;
        let mut builder = DirBuilder::new();
        builder.recursive(true).mode(0o700);
        builder.create(&self.0).map_err(failed)?;
        self.remove_old_plans(now);
        write_new_private_file(&self.plan_path(&id), &text).map_err(failed)?;
        Ok(id)
    }

    pub fn load_saved_plan(&self, id: &PlanId) -> Result<SavedPlan, PlanStorageError> {
        let path = self.plan_path(id);
        let text = read_if_present(&path)?
            .ok_or_else(|| PlanStorageError::NoSuchPlan(id.clone(), self.0.clone()))?;
        SavedPlan::decode(id, &text).map_err(|why| PlanStorageError::Unusable(path, why))
    }

    fn plan_path(&self, id: &PlanId) -> PathBuf {
        self.0.join(format!("{id}.json"))
    }

    /// Removes the files of plans that ended long ago. A file that cannot be removed does no harm.
    fn remove_old_plans(&self, now: Now) {
        for entry in fs::read_dir(&self.0).into_iter().flatten().flatten() {
            let path = entry.path();
            let stem = path.file_stem().and_then(|stem| stem.to_str());
            let is_ours = stem.is_some_and(|stem| stem.parse::<PlanId>().is_ok());
            let modified = entry.metadata().and_then(|metadata| metadata.modified());
            if is_ours && modified.is_ok_and(|at| time::age(at.into(), now.0) > PLAN_FILE_RETENTION)
            {
                let _ = fs::remove_file(path);
            }
        }
    }
}

fn read_if_present(path: &Path) -> Result<Option<String>, PlanStorageError> {
    match fs::read_to_string(path) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(PlanStorageError::Io(path.to_owned(), error)),
    }
}
