//! Removes what an earlier process left behind: directories with our marker whose lock is free.
//!
//! The supervisor normally does this. This module covers the case that it was killed too.

use std::fs::File;
use std::path::Path;

use super::supervise::CleanupSupervisor;
use super::workdir::{self, CLUSTER_DIR_PREFIX};

/// Removes stale cluster directories from every temporary directory. Failures are ignored.
pub(super) fn remove_stale_clusters() {
    for root in workdir::candidate_temp_dirs() {
        let entries = std::fs::read_dir(root)
            .into_iter()
            .flatten()
            .filter_map(Result::ok);
        for entry in entries {
            let named_so = entry
                .file_name()
                .to_str()
                .is_some_and(|name| name.starts_with(CLUSTER_DIR_PREFIX));
            if named_so && workdir::is_own_cluster_dir(&entry.path()) {
                remove_stale_cluster_dir(&entry.path());
            }
        }
    }
}

/// Starts a supervisor process for a stale cluster directory and abandons it, which makes it stop the server and remove
/// the directory.
fn remove_stale_cluster_dir(directory: &Path) {
    let Ok(owner) = File::open(directory.join("owner")) else {
        return;
    };
    // Hold the lock until the directory is removed, so that two processes do not both clean it up.
    if owner.try_lock().is_ok()
        && let Ok(mut supervisor) = CleanupSupervisor::start(directory)
    {
        supervisor.trigger_cleanup();
    }
}
