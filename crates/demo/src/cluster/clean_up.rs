//! Removes what an earlier process left behind: directories with our marker whose lock is free.
//!
//! The supervisor normally does this. This module covers the case that it was killed too.

use std::fs::File;
use std::path::Path;

use super::supervise::Supervisor;
use super::workdir::{self, PREFIX};

/// Removes stale cluster directories from every temporary directory. Failures are ignored.
pub(super) fn clean_up() {
    for root in workdir::roots() {
        let entries = std::fs::read_dir(root)
            .into_iter()
            .flatten()
            .filter_map(Result::ok);
        for entry in entries {
            let named_so = entry
                .file_name()
                .to_str()
                .is_some_and(|name| name.starts_with(PREFIX));
            if named_so && workdir::is_ours(&entry.path()) {
                clean_up_directory(&entry.path());
            }
        }
    }
}

/// Starts a supervisor for a stale directory and abandons it, which makes it stop the server and
/// remove the directory.
fn clean_up_directory(directory: &Path) {
    let Ok(owner) = File::open(directory.join("owner")) else {
        return;
    };
    // Hold the lock until the directory is removed, so that two processes do not both clean it up.
    if owner.try_lock().is_ok()
        && let Ok(mut supervisor) = Supervisor::start(directory)
    {
        supervisor.abandon();
    }
}
