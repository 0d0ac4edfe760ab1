//! Runs a command that prints an access log, and restarts it when it ends.
//!
//! Each run is counted from zero, because commands such as `kubectl logs` print their history
//! again. For a command that keeps running, the history counts as complete when old lines stop
//! arriving.

use std::io;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use payments::time::{Instant, Seconds};
use responses::HttpResponseCounts;
use responses::split::{LineSplitter, RawLine};
use responses::tally::{LogOptions, LogResponseCounter};
use safetext::mask::SensitiveDataMasker;
use subprocess::ProcessGroup;
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::process::Command;
use tokio::time::MissedTickBehavior;

use super::{ResponseCountError, ResponseCountPublisher, SOURCE_POLL_INTERVAL};
use crate::clock;

/// Once the access log command has printed no line for this long, it is assumed to have finished printing the log's
/// history.
const LOG_BACKLOG_IDLE_TIMEOUT: Duration = Duration::from_secs(2);

/// A log line whose timestamp is more than this long before the log command started is treated as replayed history, and
/// not as live output.
const MAX_LOG_DELIVERY_DELAY: Seconds = Seconds(10);

const PUBLISH_INTERVAL: Duration = Duration::from_millis(500);

/// The time for which the command's output is still read after it exits. The limit is needed
/// because its child processes may keep the pipes open.
const OUTPUT_DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

const READ_BUFFER_BYTES: usize = 16 * 1024;
const MAX_ERROR_LINE_LENGTH: usize = 200;

/// A failure of the command that prints the access log. Each message is printed after the command's
/// name.
#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    #[error("cannot be started: {0}. Correct `command` in [responses]")]
    NotStarted(io::Error),
    #[error("cannot be read from: {0}")]
    Unreadable(io::Error),
    #[error("failed ({status}): {last_error_line}")]
    Failed {
        status: ExitStatus,
        last_error_line: String,
    },
}

/// A command that prints the payment service's access log.
pub(super) struct AccessLogCommand {
    pub program: String,
    pub arguments: Vec<String>,
    pub options: LogOptions,
    pub timeout: Duration,
}

impl AccessLogCommand {
    pub(super) async fn run_repeatedly(&self, publisher: &ResponseCountPublisher) {
        loop {
            let running_for = clock::stopwatch();
            publisher.publish(self.run_once(publisher).await);
            // A command that followed its log for a long time is started again almost at once.
            let pause = SOURCE_POLL_INTERVAL.saturating_sub(running_for());
            clock::sleep_for(pause.max(Duration::from_secs(1))).await;
        }
    }

    /// Runs the log command once. Publishes response counts while it runs, and returns the final
    /// counts when it exits.
    async fn run_once(
        &self,
        publisher: &ResponseCountPublisher,
    ) -> Result<HttpResponseCounts, ResponseCountError> {
        let mut group = self.spawn()?;
        let child = &mut group.leader;
        let mut stdout = CommandOutputPipe::new(child.stdout.take());
        let mut stderr = CommandOutputPipe::new(child.stderr.take());
        let mut output = LogOutputCounts::new(self.options.clone());
        let mut last_error_line = String::new();
        let mut ticks = tokio::time::interval(PUBLISH_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let status = loop {
            tokio::select! {
                () = stdout.read_lines_from_next_chunk(|line| output.count_line(line)), if stdout.is_open() => {}
                () = stderr.read_lines_from_next_chunk(|line| keep_last_line(line, &mut last_error_line)), if stderr.is_open() => {}
                status = child.wait() => break status.map_err(CommandError::Unreadable)?,
                _ = ticks.tick() => output.publish_counts(self.timeout, publisher),
            }
            // A command that floods its pipe must not starve the polls of the database.
            tokio::task::yield_now().await;
        };
        let drained = async {
            tokio::join!(
                stdout.drain(|line| output.count_line(line)),
                stderr.drain(|line| keep_last_line(line, &mut last_error_line)),
            )
        };
        clock::with_timeout(OUTPUT_DRAIN_TIMEOUT, drained).await;
        drop(group);
        if !status.success() {
            let last_error_line = sanitise_error_line(&last_error_line);
            return Err(CommandError::Failed {
                status,
                last_error_line,
            }
            .into());
        }
        Ok(output
            .tally
            .response_counts(&publisher.name, clock::now().0)?)
    }

    fn spawn(&self) -> Result<ProcessGroup, CommandError> {
        let mut command = Command::new(&self.program);
        command
            .args(&self.arguments)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        ProcessGroup::spawn(&mut command).map_err(CommandError::NotStarted)
    }
}

/// The command's standard output or standard error, read line by line.
struct CommandOutputPipe<R> {
    reader: Option<R>,
    splitter: LineSplitter,
    buffer: Vec<u8>,
}

impl<R: AsyncRead + Unpin> CommandOutputPipe<R> {
    fn new(reader: Option<R>) -> Self {
        Self {
            reader,
            splitter: LineSplitter::default(),
            buffer: vec![0; READ_BUFFER_BYTES],
        }
    }

    fn is_open(&self) -> bool {
        self.reader.is_some()
    }

    /// Reads one chunk, and passes each complete line to `each`. It is cancel-safe: dropping the
    /// future loses no data.
    async fn read_lines_from_next_chunk(&mut self, each: impl FnMut(RawLine<'_>)) {
        let Some(reader) = &mut self.reader else {
            return;
        };
        if let Ok(length @ 1..) = reader.read(&mut self.buffer).await {
            let bytes = self.buffer.get(..length).unwrap_or_default();
            self.splitter.push(bytes, each);
        } else {
            self.reader = None;
            self.splitter.finish_line(each);
        }
    }

    async fn drain(&mut self, mut each: impl FnMut(RawLine<'_>)) {
        while self.is_open() {
            self.read_lines_from_next_chunk(&mut each).await;
        }
    }
}

#[derive(Debug, Clone, Copy)]
enum LogCatchUpState {
    /// The log command has not yet printed a line that records an HTTP response.
    Awaited,
    /// Past log lines are still arriving. The value is the time from the command's start to the
    /// latest of them.
    Arriving(Duration),
    Complete,
}

/// The counts of the log lines that one run of the command has printed so far.
struct LogOutputCounts {
    tally: LogResponseCounter,
    history: LogCatchUpState,
    /// Log lines dated before this time are history that the command prints when it starts. Later lines are live
    /// traffic.
    live_from: Instant,
    running_for: Box<dyn Fn() -> Duration + Send + Sync>,
}

impl LogOutputCounts {
    fn new(options: LogOptions) -> Self {
        Self {
            tally: LogResponseCounter::new(options),
            history: LogCatchUpState::Awaited,
            live_from: MAX_LOG_DELIVERY_DELAY.before(clock::now().0),
            running_for: Box::new(clock::stopwatch()),
        }
    }

    fn count_line(&mut self, line: RawLine<'_>) {
        let Some(at) = self.tally.count_line(line, clock::now().0) else {
            return;
        };
        let is_history = match self.history {
            LogCatchUpState::Awaited => true,
            LogCatchUpState::Arriving(_) => at < self.live_from,
            LogCatchUpState::Complete => false,
        };
        if is_history {
            self.history = LogCatchUpState::Arriving((self.running_for)());
        }
    }

    /// Publishes the current response counts. While past log lines may still be arriving, it
    /// publishes nothing until the timeout has passed.
    fn publish_counts(&mut self, timeout: Duration, publisher: &ResponseCountPublisher) {
        let running_for = (self.running_for)();
        let now = clock::now().0;
        if let LogCatchUpState::Arriving(last) = self.history
            && running_for.saturating_sub(last) >= LOG_BACKLOG_IDLE_TIMEOUT
        {
            self.history = LogCatchUpState::Complete;
        }
        match self.history {
            LogCatchUpState::Awaited | LogCatchUpState::Arriving(_) if running_for < timeout => {}
            LogCatchUpState::Arriving(_) => {
                self.tally.drop_expired_counts(now);
                publisher.publish(Err(ResponseCountError::Slow(Seconds(timeout.as_secs()))));
            }
            LogCatchUpState::Awaited | LogCatchUpState::Complete => {
                publisher.publish(self.tally.response_counts(&publisher.name, now));
            }
        }
    }
}

/// Keeps the last line of standard error.
fn keep_last_line(line: RawLine<'_>, last_error_line: &mut String) {
    if let RawLine::Whole(bytes) = line {
        *last_error_line = String::from_utf8_lossy(bytes).into_owned();
    }
}

/// Masks credentials in a line of standard error, and shortens it.
fn sanitise_error_line(last_error_line: &str) -> String {
    if last_error_line.is_empty() {
        return "it printed nothing on standard error".to_owned();
    }
    let masked = SensitiveDataMasker::default().mask_text(last_error_line);
    masked.chars().take(MAX_ERROR_LINE_LENGTH).collect()
}
