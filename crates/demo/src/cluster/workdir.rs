//! The cluster's temporary directory. It has our marker, and is locked until it is removed.
//!
//! ```text
//! unstuck-lab-a1B2c3/   ours, 0700 (0711 when the server runs under another account)
//!   owner               first line the marker, second our pid; locked (flock) as long as we live
//!   data/ s/            the server's: its cluster and its socket
//!   server.log          what it wrote, statement log included
//!   pg/                 the bundled programs, if those are used
//! ```
//! The lock, not the pid, shows whether the owner is running, because pids mean nothing across
//! containers that share a disk.

use std::fs::{self, DirBuilder, File, Permissions};
use std::io::Write;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use super::account::ServerOsAccount;
use super::error::ClusterError;
use super::supervise::CleanupSupervisor;

/// The name prefix of cluster directories.
pub(super) const CLUSTER_DIR_PREFIX: &str = "unstuck-lab-";
/// The first line of the `owner` file. A directory without it is never removed as stale.
pub(super) const OWNER_FILE_MARKER: &str = "unstuck throw-away cluster";
/// The longest socket path in bytes, slightly below the limit of the strictest system.
const MAX_SOCKET_PATH_BYTES: usize = 100;

/// A cluster directory and its supervisor. Dropping it removes the directory and stops the
/// supervisor.
#[derive(Debug)]
pub(super) struct ClusterTempDir {
    path: PathBuf,
    supervisor: CleanupSupervisor,
    _alive: File,
}

impl ClusterTempDir {
    pub(super) fn create(account: ServerOsAccount) -> Result<Self, ClusterError> {
        let root = choose_temp_dir(account);
        let path = tempfile::Builder::new()
            .prefix(CLUSTER_DIR_PREFIX)
            .permissions(Permissions::from_mode(0o700))
            .tempdir_in(root)
            .map_err(ClusterError::wrap_io_error("create a temporary directory"))?
            .keep();
        let watched = create_locked_owner_file(&path)
            .and_then(|alive| Ok((alive, CleanupSupervisor::start(&path)?)));
        let (alive, supervisor) = watched.inspect_err(|_| remove_dir_with_retries(&path))?;
        let made = Self {
            path,
            supervisor,
            _alive: alive,
        };
        made.create_subdirectories(account)?;
        Ok(made)
    }

    /// Leaves the removal of the temporary directory to the supervisor process, as if this process had died, and waits
    /// until the supervisor is done.
    pub(super) fn leave_cleanup_to_supervisor(mut self) {
        self.supervisor.trigger_cleanup();
    }

    fn create_subdirectories(&self, account: ServerOsAccount) -> Result<(), ClusterError> {
        fs::set_permissions(
            &self.path,
            Permissions::from_mode(account.cluster_dir_permissions()),
        )
        .map_err(ClusterError::wrap_io_error(
            "open the temporary directory to the server's user",
        ))?;
        for directory in [self.data_dir(), self.socket_dir()] {
            DirBuilder::new().mode(0o700).create(&directory).map_err(
                ClusterError::wrap_io_error("create the cluster's directories"),
            )?;
            account.take_ownership_of_path(&directory)?;
        }
        Ok(())
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    pub(super) fn data_dir(&self) -> PathBuf {
        self.path.join("data")
    }

    pub(super) fn socket_dir(&self) -> PathBuf {
        self.path.join("s")
    }

    pub(super) fn log_path(&self) -> PathBuf {
        self.path.join("server.log")
    }

    pub(super) fn frozen_pids_path(&self) -> PathBuf {
        self.path.join("paused")
    }
}

impl Drop for ClusterTempDir {
    fn drop(&mut self) {
        remove_dir_with_retries(&self.path);
        self.supervisor.exit_without_cleanup();
    }
}

/// Removes a directory tree that a server may still be writing into for a moment.
pub(super) fn remove_dir_with_retries(path: &Path) {
    for _ in 0..20 {
        if fs::remove_dir_all(path).is_ok() || !path.exists() {
            return;
        }
        std::thread::sleep(std::time::Duration::from_millis(50));
    }
}

/// Whether `path` has the owner file of a temporary cluster, and belongs to the current user.
pub(super) fn is_own_cluster_dir(path: &Path) -> bool {
    let same_user = fs::symlink_metadata(path)
        .is_ok_and(|meta| meta.is_dir() && meta.uid() == nix::unistd::geteuid().as_raw());
    same_user
        && fs::read_to_string(path.join("owner"))
            .is_ok_and(|text| text.lines().next() == Some(OWNER_FILE_MARKER))
}

/// Writes and locks the `owner` file. It is locked before it is renamed into place, so that no
/// other process takes the directory for stale.
fn create_locked_owner_file(path: &Path) -> Result<File, ClusterError> {
    let unnamed = path.join("owner.new");
    let mut file = File::create(&unnamed)
        .map_err(ClusterError::wrap_io_error("mark the temporary directory"))?;
    writeln!(file, "{OWNER_FILE_MARKER}\n{}", std::process::id())
        .map_err(ClusterError::wrap_io_error("mark the temporary directory"))?;
    file.lock()
        .map_err(ClusterError::wrap_io_error("lock the temporary directory"))?;
    fs::rename(&unnamed, path.join("owner"))
        .map_err(ClusterError::wrap_io_error("mark the temporary directory"))?;
    Ok(file)
}

/// Lists the possible parents of a cluster directory: the system's temporary directory and `/tmp`.
pub(super) fn candidate_temp_dirs() -> Vec<PathBuf> {
    let mut roots = vec![std::env::temp_dir()];
    let short = PathBuf::from("/tmp");
    if !roots.contains(&short) {
        roots.push(short);
    }
    roots
}

fn choose_temp_dir(account: ServerOsAccount) -> PathBuf {
    let usual = std::env::temp_dir();
    let socket = usual.as_os_str().len() + "/unstuck-lab-a1B2c3/s/.s.PGSQL.65535.lock".len();
    if socket < MAX_SOCKET_PATH_BYTES && can_traverse_path(&usual, account) {
        usual
    } else {
        PathBuf::from("/tmp")
    }
}

/// Whether the server's account may enter `path` and all its ancestors.
fn can_traverse_path(path: &Path, account: ServerOsAccount) -> bool {
    match account {
        ServerOsAccount::Own => true,
        ServerOsAccount::StepDown { .. } => path.ancestors().all(|step| {
            fs::metadata(step).is_ok_and(|meta| meta.permissions().mode() & 0o001 != 0)
        }),
    }
}
