//! Removes what an earlier process left behind: directories with our marker whose lock is free.
//!
//! The supervisor normally does this. This module covers the case that it was killed too.

use std::fs::File;
use std::path::Path;

use super::supervise::Supervisor;
use super::workdir::{self, PREFIX};

/// Sweeps every place a directory of ours may be in. Best effort: what cannot be removed is left.
pub(super) fn sweep() {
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
                sweep_one(&entry.path());
            }
        }
    }
}

/// Gives the directory a new supervisor, and leaves it at once: that stops the server and removes everything.
fn sweep_one(directory: &Path) {
    let Ok(owner) = File::open(directory.join("owner")) else {
        return;
    };
    // The lock is held until the directory is gone: two sweepers do not meet.
    if owner.try_lock().is_ok()
        && let Ok(mut supervisor) = Supervisor::start(directory)
    {
        supervisor.abandon();
    }
}
