//! Runs a command that prints an access log, and restarts it when it ends.
//!
//! Each run is counted from zero, because commands such as `kubectl logs` print their history
//! again. For a command that keeps running, the history counts as complete when old lines stop
//! arriving.

use std::io;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use payments::mask::Masks;
use payments::time::{Instant, Seconds};
use responses::Counts;
use responses::split::{RawLine, Splitter};
use responses::tally::{LogOptions, Tally};
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::process::{Child, Command};
use tokio::time::MissedTickBehavior;

use super::{ASK_EVERY, Publisher, SourceError};
use crate::clock;

/// The command is assumed to have printed all past log lines once none has arrived for this long.
const HISTORY_ENDS_AFTER: Duration = Duration::from_secs(2);

/// A log line counts as a past line, and not a live one, if it is dated more than this long before
/// the command started.
const DELIVERY_DELAY: Seconds = Seconds(10);

const PUBLISH_EVERY: Duration = Duration::from_millis(500);

/// The time for which the command's output is still read after it exits. The limit is needed
/// because its child processes may keep the pipes open.
const DRAIN_WITHIN: Duration = Duration::from_secs(1);

const BUFFER: usize = 16 * 1024;
const LONGEST_ERROR_LINE: usize = 200;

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
pub(super) struct LogCommand {
    pub program: String,
    pub arguments: Vec<String>,
    pub options: LogOptions,
    pub timeout: Duration,
}

impl LogCommand {
    pub(super) async fn follow(&self, publisher: &Publisher) {
        loop {
            let running_for = clock::stopwatch();
            publisher.publish(self.run(publisher).await);
            // A command that followed its log for a long time is started again almost at once.
            let pause = ASK_EVERY.saturating_sub(running_for());
            clock::pause(pause.max(Duration::from_secs(1))).await;
        }
    }

    /// Runs the log command once. Publishes response counts while it runs, and returns the final
    /// counts when it exits.
    async fn run(&self, publisher: &Publisher) -> Result<Counts, SourceError> {
        let mut child = self.spawn()?;
        let group = ProcessGroup::of(&child);
        let mut stdout = Pipe::new(child.stdout.take());
        let mut stderr = Pipe::new(child.stderr.take());
        let mut output = Output::new(self.options.clone());
        let mut last_error_line = String::new();
        let mut ticks = tokio::time::interval(PUBLISH_EVERY);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let status = loop {
            tokio::select! {
                () = stdout.read(|line| output.add(line)), if stdout.is_open() => {}
                () = stderr.read(|line| keep_last_line(line, &mut last_error_line)), if stderr.is_open() => {}
                status = child.wait() => break status.map_err(CommandError::Unreadable)?,
                _ = ticks.tick() => output.publish(self.timeout, publisher),
            }
            // A command that floods its pipe must not starve the polls of the database.
            tokio::task::yield_now().await;
        };
        let drained = async {
            tokio::join!(
                stdout.drain(|line| output.add(line)),
                stderr.drain(|line| keep_last_line(line, &mut last_error_line)),
            )
        };
        clock::within(DRAIN_WITHIN, drained).await;
        drop(group);
        if !status.success() {
            let last_error_line = quotable(&last_error_line);
            return Err(CommandError::Failed {
                status,
                last_error_line,
            }
            .into());
        }
        Ok(output.tally.counts(&publisher.name, clock::now().0)?)
    }

    fn spawn(&self) -> Result<Child, CommandError> {
        Command::new(&self.program)
            .args(&self.arguments)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .process_group(0)
            .kill_on_drop(true)
            .spawn()
            .map_err(CommandError::NotStarted)
    }
}

/// On drop, kills the command together with the processes that it has started.
struct ProcessGroup(Option<Pid>);

impl ProcessGroup {
    fn of(child: &Child) -> Self {
        let id = child.id().and_then(|id| i32::try_from(id).ok());
        Self(id.map(Pid::from_raw))
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        if let Some(group) = self.0 {
            // It fails only when all of them have ended already.
            let _ = killpg(group, Signal::SIGKILL);
        }
    }
}

/// The command's standard output or standard error, read line by line.
struct Pipe<R> {
    reader: Option<R>,
    splitter: Splitter,
    buffer: Vec<u8>,
}

impl<R: AsyncRead + Unpin> Pipe<R> {
    fn new(reader: Option<R>) -> Self {
        Self {
            reader,
            splitter: Splitter::default(),
            buffer: vec![0; BUFFER],
        }
    }

    fn is_open(&self) -> bool {
        self.reader.is_some()
    }

    /// Reads one chunk, and passes each complete line to `each`. It is cancel-safe: dropping the
    /// future loses no data.
    async fn read(&mut self, each: impl FnMut(RawLine<'_>)) {
        let Some(reader) = &mut self.reader else {
            return;
        };
        if let Ok(length @ 1..) = reader.read(&mut self.buffer).await {
            let bytes = self.buffer.get(..length).unwrap_or_default();
            self.splitter.push(bytes, each);
        } else {
            self.reader = None;
            self.splitter.finish(each);
        }
    }

    async fn drain(&mut self, mut each: impl FnMut(RawLine<'_>)) {
        while self.is_open() {
            self.read(&mut each).await;
        }
    }
}

#[derive(Debug, Clone, Copy)]
enum History {
    /// The command has not printed a log line with an HTTP response yet.
    Awaited,
    /// Past log lines are still arriving. The value is the time from the command's start to the
    /// latest of them.
    Arriving(Duration),
    Complete,
}

/// The counts of the log lines that one run of the command has printed so far.
struct Output {
    tally: Tally,
    history: History,
    /// Log lines dated before this time are past lines, and later ones are live.
    live_from: Instant,
    running_for: Box<dyn Fn() -> Duration + Send + Sync>,
}

impl Output {
    fn new(options: LogOptions) -> Self {
        Self {
            tally: Tally::new(options),
            history: History::Awaited,
            live_from: DELIVERY_DELAY.before(clock::now().0),
            running_for: Box::new(clock::stopwatch()),
        }
    }

    fn add(&mut self, line: RawLine<'_>) {
        let Some(at) = self.tally.add(line, clock::now().0) else {
            return;
        };
        let is_history = match self.history {
            History::Awaited => true,
            History::Arriving(_) => at < self.live_from,
            History::Complete => false,
        };
        if is_history {
            self.history = History::Arriving((self.running_for)());
        }
    }

    /// Publishes the current response counts. While past log lines may still be arriving, it
    /// publishes nothing until the timeout has passed.
    fn publish(&mut self, timeout: Duration, publisher: &Publisher) {
        let running_for = (self.running_for)();
        let now = clock::now().0;
        if let History::Arriving(last) = self.history
            && running_for.saturating_sub(last) >= HISTORY_ENDS_AFTER
        {
            self.history = History::Complete;
        }
        match self.history {
            History::Awaited | History::Arriving(_) if running_for < timeout => {}
            History::Arriving(_) => {
                self.tally.forget_old(now);
                publisher.publish(Err(SourceError::Slow(Seconds(timeout.as_secs()))));
            }
            History::Awaited | History::Complete => {
                publisher.publish(self.tally.counts(&publisher.name, now));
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
fn quotable(last_error_line: &str) -> String {
    if last_error_line.is_empty() {
        return "it printed nothing on standard error".to_owned();
    }
    let masked = Masks::default().hide(last_error_line);
    masked.chars().take(LONGEST_ERROR_LINE).collect()
}
