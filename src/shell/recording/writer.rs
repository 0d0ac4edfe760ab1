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

use super::{Piece, header};
use console::model::Model;
use console::msg::Msg;
use console::recording::MaskedConsole;
use console::world::Setup;
use payments::time::Now;

/// The most lines that may wait to be written. Beyond that, recording stops.
const WAITING: usize = 512;
/// How long leaving waits for the last lines.
const LAST_LINES: Duration = Duration::from_secs(5);

/// The reason why a recording cannot be started.
#[derive(Debug, thiserror::Error)]
pub enum CannotRecord {
    /// A file of that name is there.
    #[error("{0} already exists, and a recording never overwrites a file. Choose another name")]
    Exists(PathBuf),
    /// The file cannot be made.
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
    pub fn free(path: &Path) -> Result<(), CannotRecord> {
        if path.symlink_metadata().is_ok() {
            Err(CannotRecord::Exists(path.to_owned()))
        } else {
            Ok(())
        }
    }

    /// Makes the file.
    ///
    /// # Errors
    /// When there is one of that name, or none can be made.
    pub fn create(path: &Path) -> Result<Self, CannotRecord> {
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
                Err(CannotRecord::Exists(path.to_owned()))
            }
            Err(why) => Err(CannotRecord::Unwritable {
                path: path.to_owned(),
                why,
            }),
        }
    }

    /// Starts recording a console that was opened with `setup`.
    pub fn begin(self, setup: &Setup, message: mpsc::Sender<Msg>) -> RecordingWriter {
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
        setup: &Setup,
        to_console: mpsc::Sender<Msg>,
    ) -> Self {
        let (lines, waiting) = sync_channel::<String>(WAITING);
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

    /// Takes a message that the console is about to take.
    pub fn observe(&mut self, model: &Model, msg: &Msg, now: Now) {
        if self.lines.is_some() {
            self.masked.observe(model, msg, now);
        }
    }

    /// Records the frame that the console has just drawn.
    pub fn frame(&mut self, now: Now) {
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
            self.send(if first {
                header(size)
            } else {
                Piece::Resized(size.0, size.1).line(self.last)
            });
            self.send(Piece::Output("\u{1b}[0m\u{1b}[2J\u{1b}[?25l".to_owned()).line(self.last));
        }
        let Self { screen, masked, .. } = self;
        let sent = screen.as_mut().and_then(|screen| screen.draw(masked, now));
        if let Some(sent) = sent {
            self.send(Piece::Output(sent).line(self.last));
        }
    }

    fn send(&mut self, line: String) {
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

    /// Waits for the last lines, at most 5 seconds.
    pub fn finish(mut self) {
        if self.lines.take().is_some() {
            let _ = self.done.recv_timeout(LAST_LINES);
        }
    }
}

/// A terminal that keeps what it is sent.
struct RecordingScreen {
    size: (u16, u16),
    inner: Terminal<CrosstermBackend<Sent>>,
    sent: Sent,
}

impl RecordingScreen {
    fn new(size: (u16, u16)) -> Option<Self> {
        let sent = Sent::default();
        let options = TerminalOptions {
            viewport: Viewport::Fixed(Rect::new(0, 0, size.0, size.1)),
        };
        let inner = Terminal::with_options(CrosstermBackend::new(sent.clone()), options).ok()?;
        Some(Self { size, inner, sent })
    }

    /// Draws a frame and returns what changed, as terminal output. `None` when nothing did.
    fn draw(&mut self, masked: &MaskedConsole, now: Now) -> Option<String> {
        self.inner.draw(|frame| masked.view(frame, now)).ok()?;
        let bytes =
            std::mem::take(&mut *self.sent.0.lock().unwrap_or_else(PoisonError::into_inner));
        String::from_utf8(bytes)
            .ok()
            .filter(|text| !text.is_empty())
    }
}

/// Bytes that were sent and not yet taken.
#[derive(Debug, Clone, Default)]
struct Sent(Arc<Mutex<Vec<u8>>>);

impl Write for Sent {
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
