//! Records the running console. A separate thread writes the file, so the console never waits for
//! the disk.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use ratatui::backend::CrosstermBackend;
use ratatui::layout::Rect;
use ratatui::{Terminal, TerminalOptions, Viewport};
use tokio::sync::mpsc;

use super::{RecordingEvent, asciicast_header_line};
use console::data::ConsoleSettings;
use console::model::Model;
use console::msg::Msg;
use console::recording::MaskedConsole;
use payments::time::Now;

/// The maximum number of lines that may wait to be written to the recording file. Beyond that, recording stops.
const MAX_QUEUED_LINES: usize = 512;
/// How long the console waits on exit for the last lines of the recording to be written.
const FINAL_FLUSH_TIMEOUT: Duration = Duration::from_secs(5);

/// The reason why a recording cannot be started.
#[derive(Debug, thiserror::Error)]
pub enum RecordingStartError {
    /// A file of that name already exists.
    #[error("{0} already exists, and a recording never overwrites a file. Choose another name")]
    Exists(PathBuf),
    /// The recording file cannot be created.
    #[error("{path} cannot be written: {why}. Choose a name in a directory that you can write to")]
    Unwritable {
        path: PathBuf,
        /// The operating system's error.
        why: io::Error,
    },
}

/// A new, empty file for a recording. Only its owner can read it.
#[derive(Debug)]
pub struct RecordingFile {
    file: File,
    path: PathBuf,
}

impl RecordingFile {
    /// Checks that no file of this name exists, without making one.
    pub(crate) fn check_name_is_unused(path: &Path) -> Result<(), RecordingStartError> {
        if path.symlink_metadata().is_ok() {
            Err(RecordingStartError::Exists(path.to_owned()))
        } else {
            Ok(())
        }
    }

    /// Makes the file.
    ///
    /// # Errors
    /// When there is one of that name, or none can be made.
    pub fn create(path: &Path) -> Result<Self, RecordingStartError> {
        let mut options = OpenOptions::new();
        options.write(true).create_new(true);
        #[cfg(unix)]
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        match options.open(path) {
            Ok(file) => Ok(Self {
                file,
                path: path.to_owned(),
            }),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                Err(RecordingStartError::Exists(path.to_owned()))
            }
            Err(why) => Err(RecordingStartError::Unwritable {
                path: path.to_owned(),
                why,
            }),
        }
    }

    /// Starts recording a console that was opened with `setup`.
    pub(crate) fn start_recording(
        self,
        setup: &ConsoleSettings,
        message: mpsc::Sender<Msg>,
    ) -> RecordingWriter {
        RecordingWriter::new(
            Box::new(self.file),
            &self.path.display().to_string(),
            setup,
            message,
        )
    }
}

/// Writes a recording of the running console.
pub struct RecordingWriter {
    masked: Box<MaskedConsole>,
    screen: Option<RecordingScreen>,
    started_at: Option<Now>,
    last: Duration,
    lines: Option<SyncSender<String>>,
    done: Receiver<()>,
    to_console: mpsc::Sender<Msg>,
}

impl RecordingWriter {
    /// Records to `file`, and reports write errors to the console through `to_console`.
    pub fn new(
        mut file: Box<dyn Write + Send>,
        name: &str,
        setup: &ConsoleSettings,
        to_console: mpsc::Sender<Msg>,
    ) -> Self {
        let (lines, waiting) = sync_channel::<String>(MAX_QUEUED_LINES);
        let (done, finished) = sync_channel(1);
        let (notices, name) = (to_console.clone(), name.to_owned());
        thread::spawn(move || {
            let written = waiting.iter().try_for_each(|line| {
                // In one piece, and at once: a crash cuts off the last line at most.
                file.write_all(format!("{line}\n").as_bytes())?;
                file.flush()
            });
            if let Err(why) = written {
                let stopped = format!(
                    "RECORDING STOPPED: {name} cannot be written ({why}). The console keeps \
                     running, and the recording so far is kept."
                );
                // Nobody listens any more when the console is gone.
                let _ = notices.blocking_send(Msg::Notice(stopped));
            }
            let _ = done.send(());
        });
        let masked = Box::new(MaskedConsole::new(setup.clone()));
        Self {
            masked,
            screen: None,
            started_at: None,
            last: Duration::ZERO,
            lines: Some(lines),
            done: finished,
            to_console,
        }
    }

    /// Passes a message that the console is about to handle to the masked copy of the console that is recorded.
    pub(crate) fn mirror_console_message(&mut self, model: &Model, msg: &Msg, now: Now) {
        if self.lines.is_some() {
            self.masked.apply_masked_copy_of_message(model, msg, now);
        }
    }

    /// Records the frame that the console has just drawn.
    pub(crate) fn record_frame(&mut self, now: Now) {
        if self.lines.is_none() {
            return;
        }
        let started_at = *self.started_at.get_or_insert(now);
        // Times in a recording must not decrease, even if the clock is set back.
        self.last = now
            .0
            .signed_duration_since(started_at.0)
            .to_std()
            .unwrap_or_default()
            .max(self.last);
        let size = self.masked.size();
        if self
            .screen
            .as_ref()
            .is_none_or(|screen| screen.size != size)
        {
            let first = self.screen.is_none();
            self.screen = RecordingScreen::new(size);
            self.queue_line(if first {
                asciicast_header_line(size)
            } else {
                RecordingEvent::Resized(size.0, size.1).to_asciicast_line(self.last)
            });
            self.queue_line(
                RecordingEvent::Output("\u{1b}[0m\u{1b}[2J\u{1b}[?25l".to_owned())
                    .to_asciicast_line(self.last),
            );
        }
        let Self { screen, masked, .. } = self;
        let sent = screen.as_mut().and_then(|screen| screen.draw(masked, now));
        if let Some(sent) = sent {
            self.queue_line(RecordingEvent::Output(sent).to_asciicast_line(self.last));
        }
    }

    fn queue_line(&mut self, line: String) {
        let Some(lines) = &self.lines else { return };
        match lines.try_send(line) {
            Ok(()) => {}
            // The writer has ended, and has reported why.
            Err(TrySendError::Disconnected(_)) => self.lines = None,
            Err(TrySendError::Full(_)) => {
                self.lines = None;
                let why = "RECORDING STOPPED: the disk is too slow. The console keeps running, and the \
                 recording so far is kept.";
                // A full channel has more pressing things to say.
                let _ = self.to_console.try_send(Msg::Notice(why.to_owned()));
            }
        }
    }

    /// Waits at most 5 seconds for the last lines of the recording to be written.
    pub fn finish(mut self) {
        if self.lines.take().is_some() {
            let _ = self.done.recv_timeout(FINAL_FLUSH_TIMEOUT);
        }
    }
}

/// An in-memory terminal that captures the output that is sent to it.
struct RecordingScreen {
    size: (u16, u16),
    inner: Terminal<CrosstermBackend<CapturedTerminalOutput>>,
    sent: CapturedTerminalOutput,
}

impl RecordingScreen {
    fn new(size: (u16, u16)) -> Option<Self> {
        let sent = CapturedTerminalOutput::default();
        let options = TerminalOptions {
            viewport: Viewport::Fixed(Rect::new(0, 0, size.0, size.1)),
        };
        let inner = Terminal::with_options(CrosstermBackend::new(sent.clone()), options).ok()?;
        Some(Self { size, inner, sent })
    }

    /// Draws a frame and returns what changed, as terminal output. `None` when nothing did.
    fn draw(&mut self, masked: &MaskedConsole, now: Now) -> Option<String> {
        self.inner.draw(|frame| masked.draw(frame, now)).ok()?;
        let bytes =
            std::mem::take(&mut *self.sent.0.lock().unwrap_or_else(PoisonError::into_inner));
        String::from_utf8(bytes)
            .ok()
            .filter(|text| !text.is_empty())
    }
}

/// The bytes that were written to the in-memory terminal and have not been collected for the recording yet.
#[derive(Debug, Clone, Default)]
struct CapturedTerminalOutput(Arc<Mutex<Vec<u8>>>);

impl Write for CapturedTerminalOutput {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
