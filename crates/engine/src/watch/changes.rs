//! Runs the shell command from the `[changes]` configuration section, which prints recent deploys
//! and configuration changes.

use std::process::ExitStatus;
use std::sync::OnceLock;
use std::time::Duration;

use subprocess::{CaptureError, Limits};
use tokio::process::Command;
use tokio::sync::watch;

use crate::clock;
use monitor::remark::Remark;
use monitor::snapshot::{ChangeEvent, Snapshot};
use payments::answer::DatabaseQueryOutcome;

pub const CHANGES_COMMAND_INTERVAL: Duration = Duration::from_secs(30);
pub const COMMAND_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_OUTPUT_BYTES: u64 = 1 << 20;
pub const MAX_CHANGE_EVENTS: usize = 200;
const MAX_DESCRIPTION_LENGTH: usize = 200;

/// A failure of the `[changes]` command. Each message is printed after the command's name.
#[derive(Debug, thiserror::Error)]
enum ChangesCommandError {
    #[error(transparent)]
    NotFinished(CaptureError),
    #[error("failed: {0}")]
    Exited(ExitStatus),
    #[error("printed more than 1 MiB. Make the command print only the last day's changes")]
    TooLong,
    #[error(
        "printed an invalid line (line {0}). Each line must look like \"2026-03-02T09:00:00Z \
         deploy payments 2.14.0\""
    )]
    BadLine(usize),
}

type LastCommandResult = Option<Result<Vec<ChangeEvent>, ChangesCommandError>>;

/// Runs the `[changes]` command every 30 seconds and keeps its latest output. It starts on first
/// use and stops when dropped.
pub struct DeployChangeFeed {
    command: String,
    last_run: OnceLock<watch::Receiver<LastCommandResult>>,
}

impl DeployChangeFeed {
    pub fn new(command: String) -> Self {
        Self {
            command,
            last_run: OnceLock::new(),
        }
    }

    /// Waits until the first run of the `[changes]` command has ended or timed out.
    pub async fn wait_for_first_command_run(&self) {
        // This fails only if the task has panicked. No changes are added then.
        let _ = self
            .last_run_receiver()
            .clone()
            .wait_for(Option::is_some)
            .await;
    }

    /// Adds the change events from the command's latest run to a snapshot, or a remark if that run
    /// failed.
    pub fn add_changes_to_snapshot(&self, snapshot: &mut Snapshot) {
        match (&*self.last_run_receiver().borrow(), &mut snapshot.changes) {
            (None, _) | (_, DatabaseQueryOutcome::NotKnown { .. }) => {}
            (Some(Ok(more)), DatabaseQueryOutcome::Known { value, .. }) => {
                value.extend_from_slice(more);
            }
            (Some(Ok(all)), off) => {
                *off = DatabaseQueryOutcome::known(all.clone(), snapshot.db_now);
            }
            (Some(Err(error)), _) => snapshot.remarks.push(Remark::ChangesCommandFailed(format!(
                "Recent changes may be missing, because the command in [changes] {error}"
            ))),
        }
    }

    fn last_run_receiver(&self) -> &watch::Receiver<LastCommandResult> {
        self.last_run.get_or_init(|| {
            let (sender, receiver) = watch::channel(None);
            let command = self.command.clone();
            tokio::spawn(async move {
                while !sender.is_closed() {
                    sender.send_replace(Some(read_change_events(&command).await));
                    clock::sleep_for(CHANGES_COMMAND_INTERVAL).await;
                }
            });
            receiver
        })
    }
}

async fn read_change_events(command: &str) -> Result<Vec<ChangeEvent>, ChangesCommandError> {
    let limits = Limits {
        time: COMMAND_TIMEOUT,
        stdout_bytes: MAX_OUTPUT_BYTES,
    };
    match subprocess::capture(Command::new("sh").args(["-c", command]), limits).await {
        Ok(output) if output.status.success() => parse_changes(&output.stdout),
        Ok(output) => Err(ChangesCommandError::Exited(output.status)),
        Err(CaptureError::TooLong(_)) => Err(ChangesCommandError::TooLong),
        Err(error) => Err(ChangesCommandError::NotFinished(error)),
    }
}

/// Parses the command's output as one change event per line, and keeps the newest events.
fn parse_changes(text: &str) -> Result<Vec<ChangeEvent>, ChangesCommandError> {
    let mut changes = text
        .lines()
        .zip(1..)
        .filter(|(line, _)| !line.trim().is_empty())
        .map(|(line, number)| parse_change_line(line).ok_or(ChangesCommandError::BadLine(number)))
        .collect::<Result<Vec<_>, _>>()?;
    changes.sort_by_key(|change| std::cmp::Reverse(change.at));
    changes.truncate(MAX_CHANGE_EVENTS);
    Ok(changes)
}

/// Parses a time, a one-word kind and a description, separated by white space.
fn parse_change_line(line: &str) -> Option<ChangeEvent> {
    let (at, rest) = line.trim().split_once(char::is_whitespace)?;
    let (kind, description) = rest.trim().split_once(char::is_whitespace)?;
    Some(ChangeEvent {
        at: at.parse().ok()?,
        kind: kind.to_owned(),
        what: description
            .trim()
            .chars()
            .take(MAX_DESCRIPTION_LENGTH)
            .collect(),
        who: None,
    })
}
