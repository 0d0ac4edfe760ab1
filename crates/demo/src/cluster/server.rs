//! The server process, which can be stopped, killed or frozen. Dropping it stops it.

use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::error::ClusterError;
use crate::clock;

/// How long an orderly shutdown may take before the server is killed.
const SERVER_STOP_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(super) struct PostgresServerProcess {
    process: Mutex<ServerProcessState>,
    pid_file: PathBuf,
    /// The file that lists the frozen processes, so that the supervisor can unfreeze them.
    paused_file: PathBuf,
}

#[derive(Debug, Default)]
struct ServerProcessState {
    child: Option<Child>,
    frozen: Vec<Pid>,
    /// The id of the shared memory segment that a killed PostgreSQL server left behind. The segment stays until this
    /// process or a new server removes it.
    left_behind: Option<String>,
}

impl PostgresServerProcess {
    pub(super) fn new(pid_file: PathBuf, paused_file: PathBuf) -> Self {
        Self {
            process: Mutex::default(),
            pid_file,
            paused_file,
        }
    }

    pub(super) fn set_child_process(&self, child: Child) {
        let mut process = self.lock();
        process.child = Some(child);
        process.left_behind = None;
    }

    pub(super) fn is_alive(&self) -> bool {
        self.lock()
            .child
            .as_mut()
            .is_some_and(|child| matches!(child.try_wait(), Ok(None)))
    }

    pub(super) fn kill_with_sigkill(&self) {
        let segment = self.shared_memory_id();
        let mut process = self.lock();
        if let Some(mut child) = process.child.take() {
            child.kill().ok();
            child.wait().ok();
            process.left_behind = segment;
        }
    }

    pub(super) fn stop(&self) {
        self.unfreeze();
        let Some(mut child) = self.lock().child.take() else {
            return;
        };
        if let Some(pid) = pid_of(&child) {
            kill(pid, Signal::SIGINT).ok(); // "fast": clients are disconnected
        }
        let deadline = clock::monotonic_now() + SERVER_STOP_TIMEOUT;
        while clock::monotonic_now() < deadline {
            if !matches!(child.try_wait(), Ok(None)) {
                return;
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        child.kill().ok();
        child.wait().ok();
    }

    /// Freezes the main PostgreSQL process first, so that it starts no new backend, and then the processes in
    /// `backends`.
    pub(super) fn freeze(&self, backends: &[i32]) -> Result<(), ClusterError> {
        let mut process = self.lock();
        let server = process.child.as_ref().and_then(pid_of);
        process.frozen = server
            .into_iter()
            .chain(backends.iter().copied().map(Pid::from_raw))
            .collect();
        let list: Vec<String> = process
            .frozen
            .iter()
            .map(|pid| format!("{pid}\n"))
            .collect();
        std::fs::write(&self.paused_file, list.concat()).map_err(ClusterError::wrap_io_error(
            "record which server processes are frozen",
        ))?;
        for pid in &process.frozen {
            kill(*pid, Signal::SIGSTOP).ok();
        }
        Ok(())
    }

    pub(super) fn unfreeze(&self) {
        let mut process = self.lock();
        if process.frozen.is_empty() {
            return;
        }
        for pid in process.frozen.drain(..) {
            kill(pid, Signal::SIGCONT).ok();
        }
        std::fs::remove_file(&self.paused_file).ok();
    }

    /// Waits for the server to exit after another process has stopped it.
    pub(super) fn reap(&self) {
        let child = self.lock().child.take();
        if let Some(mut child) = child {
            child.wait().ok();
        }
    }

    /// Reads the shared memory id from line 7 of the pid file, which has the form "key id".
    fn shared_memory_id(&self) -> Option<String> {
        let text = std::fs::read_to_string(&self.pid_file).ok()?;
        text.lines()
            .nth(6)?
            .split_whitespace()
            .nth(1)
            .map(str::to_owned)
    }

    fn lock(&self) -> MutexGuard<'_, ServerProcessState> {
        self.process.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for PostgresServerProcess {
    fn drop(&mut self) {
        self.stop();
        if let Some(segment) = self.lock().left_behind.take() {
            Command::new("ipcrm")
                .args(["-m", &segment])
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .status()
                .ok();
        }
    }
}

fn pid_of(child: &Child) -> Option<Pid> {
    i32::try_from(child.id()).ok().map(Pid::from_raw)
}
