//! A child process that cleans up if this process is killed. It waits for a pipe from us to close.
//!
//! `kill -9` runs no destructor, but the kernel closes our end of the pipe. The supervisor then
//! stops the server named in the directory's pid file, if that process was started on this
//! directory. It removes the directory if it has our marker.

use std::io::Write;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use super::error::ClusterError;
use super::workdir::OWNER_FILE_MARKER;

/// The supervisor's POSIX shell script. `$1` is the directory and `$2` the marker. It uses `ps`
/// only on systems without /proc.
const SUPERVISOR_SCRIPT: &str = r#"
trap '' HUP INT TERM QUIT
dir=$1
while read -r word; do [ "$word" = quit ] && exit 0; done
[ -f "$dir/owner" ] || exit 0
read -r first < "$dir/owner"
[ "$first" = "$2" ] || exit 0
mine() {
  if [ -r "/proc/$1/cmdline" ]; then args=$(tr '\0' ' ' < "/proc/$1/cmdline"); else args=$(ps -o args= -p "$1"); fi
  case "$args" in *"$dir/data"*) return 0 ;; *) return 1 ;; esac
}
[ -f "$dir/paused" ] && while read -r pid; do kill -CONT "$pid"; done < "$dir/paused"
if [ -f "$dir/data/postmaster.pid" ]; then
  read -r pid < "$dir/data/postmaster.pid"
  if mine "$pid"; then
    kill -INT "$pid"
    n=0
    while mine "$pid" && [ $n -lt 50 ]; do sleep 0.1; n=$((n + 1)); done
    mine "$pid" && kill -KILL "$pid"
  fi
fi
n=0
while [ -d "$dir" ] && [ $n -lt 20 ]; do rm -rf "$dir"; [ -d "$dir" ] && sleep 0.2; n=$((n + 1)); done
"#;

/// The supervisor process and our end of its pipe. Dropping it without [`CleanupSupervisor::exit_without_cleanup`]
/// starts the clean-up, as if this process had been killed.
#[derive(Debug)]
pub(super) struct CleanupSupervisor {
    child: Child,
}

impl CleanupSupervisor {
    pub(super) fn start(directory: &Path) -> Result<Self, ClusterError> {
        let child = Command::new("/bin/sh")
            .args(["-c", SUPERVISOR_SCRIPT, "unstuck-lab-supervisor"])
            .arg(directory)
            .arg(OWNER_FILE_MARKER)
            .env_clear()
            .env("PATH", "/usr/bin:/bin:/usr/sbin:/sbin")
            .current_dir("/")
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .process_group(0)
            .spawn()
            .map_err(ClusterError::wrap_io_error(
                "start the process that cleans up the temporary server",
            ))?;
        Ok(Self { child })
    }

    /// Tells the supervisor process to exit, because the temporary server has already been cleaned up.
    pub(super) fn exit_without_cleanup(&mut self) {
        if let Some(mut pipe) = self.child.stdin.take() {
            pipe.write_all(b"quit\n").ok();
        }
        self.child.wait().ok();
    }

    /// Closes the pipe to the supervisor process as if this process had died, and waits for the supervisor to clean up.
    pub(super) fn trigger_cleanup(&mut self) {
        self.child.stdin = None;
        self.child.wait().ok();
    }
}
