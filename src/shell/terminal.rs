//! Takes over the terminal, and restores it however the program ends.
//!
//! Every mode that `Screen::take_over_terminal` turns on is turned off again in `restore_terminal`.

use std::io::{self, BufWriter, IsTerminal as _, Stdout, Write as _};
use std::mem::ManuallyDrop;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{panic, thread};

use console::ui::Mouse;
use controls::theme::Background;
use crossterm::clipboard::CopyToClipboard;
use crossterm::event::{
    DisableBracketedPaste, DisableFocusChange, EnableBracketedPaste, EnableFocusChange,
};
use crossterm::style::Print;
use crossterm::terminal::{
    BeginSynchronizedUpdate, EndSynchronizedUpdate, EnterAlternateScreen, LeaveAlternateScreen,
    disable_raw_mode, enable_raw_mode,
};
use crossterm::{cursor, execute, queue};
use ratatui::Frame;
use ratatui::backend::CrosstermBackend;
use ratatui::layout::{Position, Rect};
use safetext::safe_text;
use terminal_colorsaurus::QueryOptions;

/// Whether the terminal is in the modes that the console turns on, such as raw mode and the alternate screen.
static TERMINAL_IN_FULLSCREEN_MODE: AtomicBool = AtomicBool::new(false);

/// The size in bytes of the largest text that is put on the clipboard. Terminals silently truncate or ignore longer
/// texts.
pub const MAX_CLIPBOARD_BYTES: usize = 8 * 1024;

/// Asks for clicks and the wheel. Crossterm's own command also asks for every movement, which would fill a slow line.
const REPORT_MOUSE: &str = "\x1b[?1000h\x1b[?1006h";
const RELEASE_MOUSE: &str = "\x1b[?1006l\x1b[?1000l";

/// The terminal while the console uses it. Dropping this restores the terminal.
pub struct Screen {
    /// The ratatui terminal, which is never dropped: if the terminal was closed, dropping it prints an error, and
    /// printing to a closed terminal panics.
    inner: ManuallyDrop<ratatui::Terminal<CrosstermBackend<BufWriter<Stdout>>>>,
    mouse: Mouse,
}

impl Screen {
    /// Switches the terminal to raw mode and the alternate screen for the console.
    pub(crate) fn take_over_terminal(mouse: Mouse) -> io::Result<Self> {
        if is_dumb_terminal() {
            return Err(io::Error::other("TERM is dumb"));
        }
        // Our own themes handle NO_COLOR; crossterm would also drop bold and reverse.
        crossterm::style::force_color_output(true);
        enter_fullscreen_raw_mode(mouse)?;
        let backend = CrosstermBackend::new(BufWriter::with_capacity(64 * 1024, io::stdout()));
        Ok(Self {
            mouse,
            inner: ManuallyDrop::new(
                ratatui::Terminal::new(backend).inspect_err(|_| restore_terminal())?,
            ),
        })
    }

    /// Draws one frame as a synchronised update, so that a slow connection never shows half a frame.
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
    pub(crate) fn copy_to_clipboard(&mut self, text: &str) -> io::Result<ClipboardCopyResult> {
        // An escape in the clipboard would end a bracketed paste, and the rest would be typed.
        let text = text
            .split('\n')
            .map(safe_text)
            .collect::<Vec<_>>()
            .join("\n");
        if text.len() > MAX_CLIPBOARD_BYTES {
            return Ok(ClipboardCopyResult::TooLong);
        }
        execute!(
            self.inner.backend_mut(),
            CopyToClipboard::to_clipboard_from(text)
        )?;
        Ok(ClipboardCopyResult::Asked)
    }

    /// Restores the terminal, runs `pause`, and takes the terminal over again. This implements
    /// ctrl-z.
    pub(crate) fn release_terminal_during(&mut self, pause: impl FnOnce()) -> io::Result<()> {
        restore_terminal();
        pause();
        enter_fullscreen_raw_mode(self.mouse)?;
        self.clear()
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        restore_terminal();
    }
}

/// The result of copying a text to the clipboard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClipboardCopyResult {
    /// The terminal was asked to put the text on the clipboard.
    Asked,
    /// The text is longer than terminals take.
    TooLong,
}

/// Returns true if `TERM` says that the terminal cannot draw screens.
pub(crate) fn is_dumb_terminal() -> bool {
    std::env::var_os("TERM").is_some_and(|name| name == "dumb")
}

/// Asks the terminal for its background (OSC 11). One that cannot tell says so at once, and a silent one costs a
/// second. Call this before anything reads keys.
pub(crate) fn ask_for_background() -> Background {
    if !io::stdout().is_terminal() {
        return Background::NotKnown;
    }
    match terminal_colorsaurus::background_color(QueryOptions::default()) {
        Ok(colour) if colour.perceived_lightness() > 0.5 => Background::Light,
        Ok(_) => Background::Dark,
        Err(_) => Background::NotKnown,
    }
}

fn enter_fullscreen_raw_mode(mouse: Mouse) -> io::Result<()> {
    enable_raw_mode()?;
    TERMINAL_IN_FULLSCREEN_MODE.store(true, Ordering::SeqCst);
    let entered = execute!(
        io::stdout(),
        EnterAlternateScreen,
        EnableBracketedPaste,
        EnableFocusChange,
        Print(if mouse == Mouse::Console {
            REPORT_MOUSE
        } else {
            ""
        }),
        cursor::Hide
    );
    if entered.is_err() {
        restore_terminal();
    }
    entered
}

/// Restores the terminal, if the console has taken it over.
pub(crate) fn restore_terminal() {
    if !TERMINAL_IN_FULLSCREEN_MODE.swap(false, Ordering::SeqCst) {
        return;
    }
    let mut out = io::stdout();
    let _ = execute!(
        out,
        EndSynchronizedUpdate,
        DisableFocusChange,
        Print(RELEASE_MOUSE),
        DisableBracketedPaste,
        LeaveAlternateScreen,
        cursor::Show
    );
    let _ = out.flush();
    let _ = disable_raw_mode();
}

/// Installs a hook that restores the terminal before a panic on the calling thread (the one that draws) is reported. A
/// panic in a background task is only logged, and the console shows a notice and keeps running. Call this after any
/// other hook is installed, so that the terminal is restored first.
pub(crate) fn install_panic_hook() {
    let drawing = thread::current().id();
    let report = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        if thread::current().id() == drawing || !TERMINAL_IN_FULLSCREEN_MODE.load(Ordering::SeqCst)
        {
            restore_terminal();
            report(info);
        } else {
            tracing::error!(%info, "a background task panicked");
        }
    }));
}
