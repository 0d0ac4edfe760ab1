//! What `findings --refunds` and `triage --refunds` have in common.

use std::path::Path;

use super::out::Failure;

/// Refuses a file name that cannot be used. Asking the provider can take minutes, so this comes first.
pub(super) fn check_name(file: &Path) -> Result<(), Failure> {
    let folder = file
        .parent()
        .filter(|folder| !folder.as_os_str().is_empty());
    if file.exists() || folder.is_some_and(|folder| !folder.is_dir()) {
        let why = format!(
            "{} was not written. Choose a new file name in a folder that exists.",
            file.display()
        );
        return Err(Failure::with_not_known_exit_code(why));
    }
    Ok(())
}
