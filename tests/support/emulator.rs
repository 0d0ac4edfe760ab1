//! The terminal's side of the pseudo-terminal: draws what the program writes, answers its questions.

use std::io::{Read, Write};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::time::Instant;

use alacritty_terminal::event::{Event, EventListener};
use alacritty_terminal::grid::Dimensions;
use alacritty_terminal::term::{Config, Term};
use alacritty_terminal::vte::ansi::{Processor, Rgb};
use portable_pty::PtySize;

use super::now;
use super::view::View;

/// What the program said to the terminal besides text.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct TerminalOutput {
    pub bells: usize,
    /// What it put on the clipboard (OSC 52), oldest first.
    pub copied: Vec<String>,
    /// How often it asked for a colour of the terminal (OSC 4, 10, 11).
    pub colour_queries: usize,
    /// Other questions the terminal answered: device attributes, cursor position, modes.
    pub queries: usize,
}

/// The way to the program's standard input.
pub type Keyboard = Arc<Mutex<Box<dyn Write + Send>>>;

pub struct Shared {
    pub emulator: Mutex<Emulator>,
    pub changed: Condvar,
    pub output: Arc<Mutex<TerminalOutput>>,
}

/// The terminal as it looks right now, and all that was written to it.
pub struct Emulator {
    pub term: Term<Answers>,
    parser: Processor,
    pub raw: Vec<u8>,
    pub last_output: Instant,
}

impl Shared {
    pub fn new(cols: u16, rows: u16, keyboard: &Keyboard) -> Self {
        let output = Arc::new(Mutex::new(TerminalOutput::default()));
        let answers = Answers {
            keyboard: Arc::clone(keyboard),
            output: Arc::clone(&output),
        };
        let emulator = Emulator {
            term: Term::new(Config::default(), &Size { cols, rows }, answers),
            parser: Processor::new(),
            raw: Vec::new(),
            last_output: now(),
        };
        Shared {
            emulator: Mutex::new(emulator),
            changed: Condvar::new(),
            output,
        }
    }
}

/// Answers the terminal gives on its own: device attributes, cursor position, and black for any colour.
#[derive(Clone)]
pub struct Answers {
    keyboard: Keyboard,
    output: Arc<Mutex<TerminalOutput>>,
}

impl EventListener for Answers {
    fn send_event(&self, event: Event) {
        let mut output = locked(&self.output);
        match event {
            Event::PtyWrite(answer) => {
                output.queries += 1;
                // The program may have ended since it asked.
                let _ = locked(&self.keyboard).write_all(answer.as_bytes());
            }
            Event::Bell => output.bells += 1,
            Event::ClipboardStore(_, text) => output.copied.push(text),
            Event::ColorRequest(_, answer) => {
                output.colour_queries += 1;
                let _ = locked(&self.keyboard).write_all(answer(Rgb::default()).as_bytes());
            }
            Event::MouseCursorDirty
            | Event::Title(_)
            | Event::ResetTitle
            | Event::ClipboardLoad(..)
            | Event::TextAreaSizeRequest(_)
            | Event::CursorBlinkingChange
            | Event::Wakeup
            | Event::Exit
            | Event::ChildExit(_) => {}
        }
    }
}

pub struct Size {
    pub cols: u16,
    pub rows: u16,
}

impl Dimensions for Size {
    fn total_lines(&self) -> usize {
        self.screen_lines()
    }

    fn screen_lines(&self) -> usize {
        usize::from(self.rows)
    }

    fn columns(&self) -> usize {
        usize::from(self.cols)
    }
}

/// The lock, also after a test thread has failed with it.
pub fn locked<T: ?Sized>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex
        .lock()
        .unwrap_or_else(std::sync::PoisonError::into_inner)
}

pub fn pty_size(cols: u16, rows: u16) -> PtySize {
    PtySize {
        rows,
        cols,
        pixel_width: 0,
        pixel_height: 0,
    }
}

/// The screen with a frame, so that blank rows can be seen in a failure.
pub fn framed(view: &View) -> String {
    let rows: Vec<String> = view
        .text()
        .lines()
        .map(|row| format!("  | {row}"))
        .collect();
    rows.join("\n")
}

/// Feeds what the program writes into the terminal until both ends are closed.
pub fn show(mut reader: Box<dyn Read + Send>, shared: &Shared) {
    let mut buffer = [0_u8; 8192];
    while let Ok(count @ 1..) = reader.read(&mut buffer) {
        let bytes = &buffer[..count];
        let mut emulator = locked(&shared.emulator);
        let Emulator { term, parser, .. } = &mut *emulator;
        parser.advance(term, bytes);
        emulator.raw.extend_from_slice(bytes);
        emulator.last_output = now();
        shared.changed.notify_all();
    }
}
