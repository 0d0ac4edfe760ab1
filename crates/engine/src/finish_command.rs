//! Runs the command configured in `[finish]` as a child process. The executor decides whether it
//! may run, and writes it to the audit log.

use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::os::unix::process::ExitStatusExt as _;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use tokio::process::{Child, Command};

use super::clock;
use guard::plan::PendingCommand;
use payments::application::CommandEnd;
use payments::mask::Masks;

/// The prefix of the environment variables that hold unstuck's own credentials. They are not passed
/// to the command.
const OWN_VARIABLES: &str = "UNSTUCK_";

/// The number of bytes read from the end of the command's output to find its last line.
const TAIL: u64 = 4096;

const LONGEST_LINE: usize = 200;

/// Runs the command, and kills it if it exceeds its timeout.
pub async fn run_process(command: &PendingCommand) -> CommandEnd {
    let limit = command.line().timeout;
    let (mut child, output) = match spawn(command) {
        Ok(started) => started,
        Err(why) => return CommandEnd::NotStarted(why.to_string()),
    };
    match clock::within(Duration::from_secs(limit.0), child.wait()).await {
        Some(Ok(status)) if status.success() => CommandEnd::Succeeded,
        Some(Ok(status)) => CommandEnd::Failed {
            status: describe(status),
            last_line: last_line(output).ok().flatten(),
        },
        Some(Err(_)) | None => {
            kill_group(&child);
            CommandEnd::TimedOut(limit)
        }
    }
}

/// Starts the command, and redirects its output to a temporary file. A pipe is not used, because a
/// background process of the command could keep it open.
fn spawn(command: &PendingCommand) -> io::Result<(Child, File)> {
    let line = command.line();
    let output = tempfile::tempfile()?;
    let mut process = Command::new(&line.program);
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with(OWN_VARIABLES) {
            process.env_remove(name);
        }
    }
    let child = process
        .args(&line.arguments)
        .env("UNSTUCK_FINISH_ENVIRONMENT", &command.order().environment)
        .stdin(Stdio::null())
        .stdout(output.try_clone()?)
        .stderr(output.try_clone()?)
        .process_group(0)
        .kill_on_drop(true)
        .spawn()?;
    Ok((child, output))
}

fn kill_group(child: &Child) {
    if let Some(id) = child.id().and_then(|id| i32::try_from(id).ok()) {
        // This fails only when every process of the group has ended already.
        let _ = killpg(Pid::from_raw(id), Signal::SIGKILL);
    }
}

fn describe(status: ExitStatus) -> String {
    match (status.code(), status.signal()) {
        (Some(code), _) => format!("exit status {code}"),
        (None, Some(signal)) => format!("signal {signal}"),
        (None, None) => status.to_string(),
    }
}

fn last_line(mut output: File) -> io::Result<Option<String>> {
    let length = output.metadata()?.len();
    output.seek(SeekFrom::Start(length.saturating_sub(TAIL)))?;
    let mut tail = Vec::new();
    output.take(TAIL).read_to_end(&mut tail)?;
    let text = String::from_utf8_lossy(&tail);
    let line = text.lines().map(str::trim).rfind(|line| !line.is_empty());
    Ok(line.map(|line| {
        let masked = Masks::default().hide(line);
        let printable = masked.chars().filter(|letter| !letter.is_control());
        printable.take(LONGEST_LINE).collect()
    }))
}
