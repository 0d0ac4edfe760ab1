//! Takes over the terminal, and restores it however the program ends.
//!
//! Every mode that [`Screen::enter`] turns on is turned off again in [`restore`].

use std::io::{self, BufWriter, Stdout, Write as _};
use std::mem::ManuallyDrop;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{panic, thread};

use crossterm::clipboard::CopyToClipboard;
use crossterm::event::{
    DisableBracketedPaste, DisableFocusChange, EnableBracketedPaste, EnableFocusChange,
};
use crossterm::terminal::{
    BeginSynchronizedUpdate, EndSynchronizedUpdate, EnterAlternateScreen, LeaveAlternateScreen,
    disable_raw_mode, enable_raw_mode,
};
use crossterm::{cursor, execute, queue};
use payments::text::safe_text;
use ratatui::Frame;
use ratatui::backend::CrosstermBackend;
use ratatui::layout::{Position, Rect};

/// True while the terminal is in the console's modes.
static ENTERED: AtomicBool = AtomicBool::new(false);

/// The largest text that is put on the clipboard: terminals cut or ignore longer ones without a word.
pub const COPY_LIMIT: usize = 8 * 1024;

/// The terminal while the console uses it. Dropping this restores the terminal.
pub struct Screen {
    /// Never dropped: on a terminal that was closed, its drop prints a complaint, and printing panics there.
    inner: ManuallyDrop<ratatui::Terminal<CrosstermBackend<BufWriter<Stdout>>>>,
}

impl Screen {
    /// Takes the terminal over.
    pub fn enter() -> io::Result<Self> {
        if is_dumb() {
            return Err(io::Error::other("TERM is dumb"));
        }
        // Our own themes handle NO_COLOR; crossterm would also drop bold and reverse.
        crossterm::style::force_color_output(true);
        enter()?;
        let backend = CrosstermBackend::new(BufWriter::with_capacity(64 * 1024, io::stdout()));
        Ok(Self {
            inner: ManuallyDrop::new(ratatui::Terminal::new(backend).inspect_err(|_| restore())?),
        })
    }

    /// Draws one frame as one update, so that no half frame is shown over a slow line.
    pub fn draw(&mut self, view: impl FnOnce(&mut Frame<'_>)) -> io::Result<()> {
        queue!(self.inner.backend_mut(), BeginSynchronizedUpdate)?;
        let drawn = self.inner.draw(view).map(|_| ());
        execute!(self.inner.backend_mut(), EndSynchronizedUpdate)?;
        drawn
    }

    /// Forgets what is on the terminal: the next frame is drawn whole.
    ///
    /// Not by `Terminal::clear`: that asks the terminal where its cursor is, and the answer would have to
    /// be read beside the stream of events that owns the input.
    pub fn clear(&mut self) -> io::Result<()> {
        let whole = Rect::from((Position::ORIGIN, self.inner.size()?));
        self.inner.resize(whole)
    }

    pub fn size(&self) -> io::Result<(u16, u16)> {
        self.inner.size().map(|size| (size.width, size.height))
    }

    /// Asks the terminal to put `text` on the clipboard (OSC 52). The terminal must allow it and does not answer.
    pub fn copy(&mut self, text: &str) -> io::Result<Copied> {
        // An escape in the clipboard would end a bracketed paste, and the rest would be typed.
        let text = text
            .split('\n')
            .map(safe_text)
            .collect::<Vec<_>>()
            .join("\n");
        if text.len() > COPY_LIMIT {
            return Ok(Copied::TooLong);
        }
        execute!(
            self.inner.backend_mut(),
            CopyToClipboard::to_clipboard_from(text)
        )?;
        Ok(Copied::Asked)
    }

    /// Restores the terminal, runs `pause`, and takes the terminal over again. This implements
    /// ctrl-z.
    pub fn pause(&mut self, pause: impl FnOnce()) -> io::Result<()> {
        restore();
        pause();
        enter()?;
        self.clear()
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        restore();
    }
}

/// The result of a copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Copied {
    /// The terminal was asked.
    Asked,
    /// The text is longer than terminals take.
    TooLong,
}

/// Returns true if `TERM` says that the terminal cannot draw screens.
pub fn is_dumb() -> bool {
    std::env::var_os("TERM").is_some_and(|name| name == "dumb")
}

fn enter() -> io::Result<()> {
    enable_raw_mode()?;
    ENTERED.store(true, Ordering::SeqCst);
    let entered = execute!(
        io::stdout(),
        EnterAlternateScreen,
        EnableBracketedPaste,
        EnableFocusChange,
        cursor::Hide
    );
    if entered.is_err() {
        restore();
    }
    entered
}

/// Restores the terminal, if the console has taken it over.
pub fn restore() {
    if !ENTERED.swap(false, Ordering::SeqCst) {
        return;
    }
    let mut out = io::stdout();
    let _ = execute!(
        out,
        EndSynchronizedUpdate,
        DisableFocusChange,
        DisableBracketedPaste,
        LeaveAlternateScreen,
        cursor::Show
    );
    let _ = out.flush();
    let _ = disable_raw_mode();
}

/// Makes a panic on the calling thread (the one that draws) give the terminal back before it is reported.
/// A panic in a background task only goes to the log: the running console says so and goes on.
/// Must come after any other hook is installed, so that the terminal is restored first.
pub fn install_panic_hook() {
    let drawing = thread::current().id();
    let report = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        if thread::current().id() == drawing || !ENTERED.load(Ordering::SeqCst) {
            restore();
            report(info);
        } else {
            tracing::error!(%info, "a background task panicked");
        }
    }));
}
