//! Runs the command configured in `[finish]`, or Stripe's CLI, as a child process. The executor decides whether it
//! may run, and writes it to the audit log.

use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitStatus;
use std::time::Duration;

use subprocess::ProcessGroup;
use tokio::process::Command;

use crate::clock;
use payments::application::{ExternalResumeCommand, FinishCommandOutcome};
use payments::record::ServiceError;
use safetext::mask::SensitiveDataMasker;

/// The prefix of the environment variables that hold unstuck's own credentials. They are not passed
/// to the command.
const PRIVATE_ENV_PREFIX: &str = "UNSTUCK_";

/// The number of bytes that are read from the end of the output.
const OUTPUT_TAIL_BYTES: u64 = 1 << 20;

const MAX_LINE_LENGTH: usize = 200;

/// How a command's environment differs from ours.
pub struct CommandEnvironment<'a> {
    /// The name of the environment that is acted on.
    pub name: &'a str,
    /// The variables that the command must not inherit, besides unstuck's own.
    pub hidden: Vec<&'a str>,
}

/// A process that has ended by itself.
pub struct Exit {
    pub status: ExitStatus,
    /// Standard output and standard error together.
    pub output: String,
}

impl From<Exit> for FinishCommandOutcome {
    fn from(exit: Exit) -> Self {
        if exit.status.success() {
            return Self::Succeeded;
        }
        let last_line = last_line_for_log(&exit.output).unwrap_or_default();
        tracing::warn!("the command in [finish] failed: {last_line}");
        Self::Failed {
            status: describe_exit_status(exit.status),
            last_line: ServiceError::parse(&last_line),
        }
    }
}

/// Runs a command, and kills it if it exceeds its timeout or `interrupted` ends first.
pub async fn run_command_with_timeout(
    line: &ExternalResumeCommand,
    environment: &CommandEnvironment<'_>,
    interrupted: impl Future<Output = ()>,
) -> Result<Exit, FinishCommandOutcome> {
    let limit = line.timeout;
    let (mut group, output) = spawn_resume_command(line, environment)
        .map_err(|why| FinishCommandOutcome::NotStarted(why.to_string()))?;
    let ended = tokio::select! {
        ended = clock::with_timeout(Duration::from_secs(limit.0), group.leader.wait()) => ended,
        () = interrupted => return Err(FinishCommandOutcome::Interrupted),
    };
    let Some(Ok(status)) = ended else {
        return Err(FinishCommandOutcome::TimedOut(limit));
    };
    // A command that has ended may leave work to a background process.
    group.release();
    Ok(Exit {
        status,
        output: read_tail(output).unwrap_or_default(),
    })
}

/// Starts the command, and redirects its output to a temporary file. A pipe is not used, because a
/// background process of the command could keep it open.
fn spawn_resume_command(
    line: &ExternalResumeCommand,
    environment: &CommandEnvironment<'_>,
) -> io::Result<(ProcessGroup, File)> {
    let output = tempfile::tempfile()?;
    let mut process = Command::new(&line.program);
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with(PRIVATE_ENV_PREFIX) {
            process.env_remove(name);
        }
    }
    for name in &environment.hidden {
        process.env_remove(name);
    }
    process
        .args(&line.arguments)
        .env("UNSTUCK_FINISH_ENVIRONMENT", environment.name)
        .stdout(output.try_clone()?)
        .stderr(output.try_clone()?);
    Ok((ProcessGroup::spawn(&mut process)?, output))
}

fn describe_exit_status(status: ExitStatus) -> String {
    match (status.code(), status.signal()) {
        (Some(code), _) => format!("exit status {code}"),
        (None, Some(signal)) => format!("signal {signal}"),
        (None, None) => status.to_string(),
    }
}

fn read_tail(mut output: File) -> io::Result<String> {
    let length = output.metadata()?.len();
    output.seek(SeekFrom::Start(length.saturating_sub(OUTPUT_TAIL_BYTES)))?;
    let mut tail = Vec::new();
    output.take(OUTPUT_TAIL_BYTES).read_to_end(&mut tail)?;
    Ok(String::from_utf8_lossy(&tail).into_owned())
}

/// Returns the last line of a text, shortened and with credentials masked.
pub fn last_line_for_log(text: &str) -> Option<String> {
    let line = text.lines().map(str::trim).rfind(|line| !line.is_empty())?;
    let masked = SensitiveDataMasker::default().mask_text(line);
    let printable = masked.chars().filter(|letter| !letter.is_control());
    Some(printable.take(MAX_LINE_LENGTH).collect())
}
