//! Runs the commands that a configuration names. No command reads the console's keys, and none outlives its caller.
//!
//! [`capture`] is for a command that prints an answer and ends. [`ProcessGroup`] is for one that does longer work, and
//! may start others.

use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::process::{Child, Command};

const KIB: u64 = 1024;

/// Standard error is only quoted in messages, so the rest of it is dropped.
const MAX_STDERR_BYTES: u64 = 64 * KIB;

#[derive(Debug, Clone, Copy)]
pub struct Limits {
    pub time: Duration,
    pub stdout_bytes: u64,
}

/// What a command printed before it ended by itself.
#[derive(Debug)]
pub struct Output {
    pub status: ExitStatus,
    pub stdout: String,
    pub stderr: String,
}

/// Why a command gave no output. Each message is printed after the command's name.
#[derive(Debug, thiserror::Error)]
pub enum CaptureError {
    #[error("cannot be run: {0}")]
    Io(#[from] io::Error),
    #[error("was stopped because it printed more than {} KiB", .0 / KIB)]
    TooLong(u64),
    #[error("was stopped because it took more than {} s", .0.as_secs())]
    TimedOut(Duration),
}

/// Runs a command to its end. It stays in our process group, so that a password manager can prompt on the terminal.
///
/// # Errors
/// The command cannot be started, or exceeds a limit and is killed.
pub async fn capture(command: &mut Command, limits: Limits) -> Result<Output, CaptureError> {
    let mut child = spawn(command.stdout(Stdio::piped()).stderr(Stdio::piped()))?;
    let running = async {
        let (stdout, stderr) = tokio::try_join!(
            read_whole(child.stdout.take(), limits.stdout_bytes),
            read_beginning(child.stderr.take()),
        )?;
        Ok(Output {
            status: child.wait().await?,
            stdout,
            stderr,
        })
    };
    let ended = tokio::time::timeout(limits.time, running).await;
    ended.unwrap_or(Err(CaptureError::TimedOut(limits.time)))
}

/// Returns the executable file that a command with this program would run. A name without a slash is searched on PATH.
#[must_use]
pub fn find_program(program: &str) -> Option<PathBuf> {
    if program.contains('/') {
        return is_executable(Path::new(program)).then(|| program.into());
    }
    let (_, path) = std::env::vars_os().find(|(name, _)| name == "PATH")?;
    let mut candidates = std::env::split_paths(&path).map(|directory| directory.join(program));
    candidates.find(|file| is_executable(file))
}

fn is_executable(file: &Path) -> bool {
    file.metadata()
        .is_ok_and(|about| about.is_file() && about.permissions().mode() & 0o111 != 0)
}

fn spawn(command: &mut Command) -> io::Result<Child> {
    command.stdin(Stdio::null()).kill_on_drop(true).spawn()
}

async fn read_whole(
    pipe: Option<impl AsyncRead + Unpin>,
    limit: u64,
) -> Result<String, CaptureError> {
    let mut bytes = Vec::new();
    if let Some(pipe) = pipe {
        let mut limited = pipe.take(limit.saturating_add(1));
        limited.read_to_end(&mut bytes).await?;
        if limited.limit() == 0 {
            return Err(CaptureError::TooLong(limit));
        }
    }
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

async fn read_beginning(pipe: Option<impl AsyncRead + Unpin>) -> Result<String, CaptureError> {
    let mut bytes = Vec::new();
    if let Some(mut pipe) = pipe {
        let mut beginning = (&mut pipe).take(MAX_STDERR_BYTES);
        beginning.read_to_end(&mut bytes).await?;
        // The command would block on a full pipe.
        tokio::io::copy(&mut pipe, &mut tokio::io::sink()).await?;
    }
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// A running command in a process group of its own. Dropping it kills the command and every process that it has started.
#[derive(Debug)]
pub struct ProcessGroup {
    pub leader: Child,
    id: Option<Pid>,
}

impl ProcessGroup {
    /// # Errors
    /// The command cannot be started.
    pub fn spawn(command: &mut Command) -> io::Result<Self> {
        let leader = spawn(command.process_group(0))?;
        let id = leader.id().and_then(|id| i32::try_from(id).ok());
        Ok(Self {
            leader,
            id: id.map(Pid::from_raw),
        })
    }

    /// Lets the processes that the command has left in the background go on.
    pub fn release(mut self) {
        self.id = None;
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        if let Some(group) = self.id {
            // This fails only when every process of the group has ended already.
            let _ = killpg(group, Signal::SIGKILL);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn run(script: &str, time: Duration) -> Result<Output, CaptureError> {
        let limits = Limits {
            time,
            stdout_bytes: 4 * KIB,
        };
        capture(Command::new("sh").args(["-c", script]), limits).await
    }

    #[tokio::test]
    async fn a_command_that_prints_without_end_is_stopped() {
        let error = run("yes", Duration::from_mins(5)).await.unwrap_err();
        assert_eq!(
            error.to_string(),
            "was stopped because it printed more than 4 KiB"
        );
    }

    #[tokio::test]
    async fn a_command_that_does_not_end_is_stopped() {
        let ended = run("exec sleep 600", Duration::from_millis(10)).await;
        std::assert_matches!(ended, Err(CaptureError::TimedOut(_)));
    }

    #[tokio::test]
    async fn long_diagnostics_are_cut_and_do_not_block_the_answer() {
        let script = "yes | head -c 1000000 >&2; echo answer";
        let output = run(script, Duration::from_mins(5)).await.unwrap();
        assert_eq!(output.stdout, "answer\n");
        assert_eq!(u64::try_from(output.stderr.len()), Ok(MAX_STDERR_BYTES));
    }
}
