//! Chooses the operating system user that runs the server, because PostgreSQL refuses to run as
//! root.

use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};

use nix::unistd::{Gid, Uid, User, chown, geteuid};

use super::error::ClusterError;

/// The operating system account under which the PostgreSQL programs run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ServerOsAccount {
    /// PostgreSQL runs as the current user, who is not root.
    Own,
    /// The unprivileged account to switch to, because the current user is root.
    StepDown { uid: Uid, gid: Gid },
}

impl ServerOsAccount {
    /// Chooses the current user or, for root, the first of `postgres` and `nobody` that exists.
    pub(super) fn choose_non_root() -> Result<Self, ClusterError> {
        if !geteuid().is_root() {
            return Ok(Self::Own);
        }
        ["postgres", "nobody"]
            .into_iter()
            .find_map(|name| User::from_name(name).ok().flatten())
            .map(|user| Self::StepDown {
                uid: user.uid,
                gid: user.gid,
            })
            .ok_or(ClusterError::NobodyToRunAs)
    }

    /// Builds a command that runs under this account, without an inherited environment or input. It
    /// gets its own process group, so that Ctrl-C in the terminal does not reach it.
    pub(super) fn build_command(self, program: &Path) -> Command {
        let mut command = Command::new(program);
        command
            .env_clear()
            .env("LC_ALL", "C")
            .env("PATH", "/usr/bin:/bin")
            .stdin(Stdio::null())
            .process_group(0);
        match self {
            Self::Own => {}
            Self::StepDown { uid, gid } => {
                command.uid(uid.as_raw()).gid(gid.as_raw());
            }
        }
        command
    }

    /// Makes this account the owner of `path`.
    pub(super) fn take_ownership_of_path(self, path: &Path) -> Result<(), ClusterError> {
        match self {
            Self::Own => Ok(()),
            Self::StepDown { uid, gid } => {
                chown(path, Some(uid), Some(gid)).map_err(|errno| ClusterError::Io {
                    doing: "make the PostgreSQL user the owner of a temporary directory",
                    source: errno.into(),
                })
            }
        }
    }

    /// Returns the permission mode of the cluster's top directory. If the server runs under another account, that
    /// account must be able to pass through it.
    pub(super) fn cluster_dir_permissions(self) -> u32 {
        match self {
            Self::Own => 0o700,
            Self::StepDown { .. } => 0o711,
        }
    }
}
