//! Command output: documents, sanitised lines, progress, exit codes, and the handling of a closed pipe.

use std::fmt::{Display, Write as _};
use std::io::{self, IsTerminal as _, Write};
use std::time::Duration;

use document::{Colour, Document, Extent, Terminal};
use indicatif::{ProgressBar, ProgressStyle};
use safetext::safe_text;

/// The width of a terminal that does not tell its own.
const DEFAULT_TERMINAL_WIDTH: u16 = 80;

const SPINNER_INTERVAL: Duration = Duration::from_millis(200);

/// The exit code of a command. Monitoring depends on these numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExitCode {
    /// The command succeeded. For `check`, this means that the status is OK.
    Ok,
    /// For `check`, the status is a warning. For the other commands, a problem was found or the request was refused.
    Finding,
    /// The `check` command found a critical alarm.
    Critical,
    /// The result is not known, or the command line was wrong.
    NotKnown,
}

impl ExitCode {
    pub fn number(self) -> u8 {
        match self {
            Self::Ok => 0,
            Self::Finding => 1,
            Self::Critical => 2,
            Self::NotKnown => 3,
        }
    }
}

impl From<ExitCode> for std::process::ExitCode {
    fn from(code: ExitCode) -> Self {
        Self::from(code.number())
    }
}

/// The error with which a CLI command ends when it has no result. Any error that is converted with `?` gets the exit
/// code for "not known".
#[derive(Debug, PartialEq, Eq)]
pub struct Failure {
    pub code: ExitCode,
    /// The error message, which ends with what to do next.
    pub why: String,
}

/// The result of a command.
pub type CommandResult = Result<ExitCode, Failure>;

impl Failure {
    /// Creates a failure with exit code 1, which means that a problem was found or the request was refused.
    pub(crate) fn problem_or_refusal(why: impl Into<String>) -> Self {
        Self {
            code: ExitCode::Finding,
            why: why.into(),
        }
    }

    pub(crate) fn with_not_known_exit_code(why: impl Into<String>) -> Self {
        Self {
            code: ExitCode::NotKnown,
            why: why.into(),
        }
    }

    /// Creates the failure of a command that ran but could not determine its result.
    pub(crate) fn for_undetermined_result(why: impl Display) -> Self {
        Self::with_not_known_exit_code(format!("NOT KNOWN: {why}"))
    }
}

impl<E: std::error::Error> From<E> for Failure {
    fn from(error: E) -> Self {
        Self::with_not_known_exit_code(error.to_string())
    }
}

/// Whether stdout can still be written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StdoutState {
    /// Stdout is still writable, because no write to it has failed so far.
    Listens,
    /// The program that was reading stdout has closed the pipe.
    Left,
    /// The output could not be written, as when the disk is full.
    Failed(io::ErrorKind),
}

/// The output streams of a command. A closed pipe (`| head`) ends the output, but not the command.
pub struct Out<'w> {
    plain: &'w mut (dyn Write + Send),
    errors: &'w mut (dyn Write + Send),
    hearing: StdoutState,
    /// The terminal that stdout goes to. A pipe and a file have none.
    terminal: Option<Terminal>,
    /// The line of progress on the terminal, which the next output replaces.
    progress: Option<ProgressBar>,
}

impl<'w> Out<'w> {
    /// Writes results to `plain` and error messages to `errors`.
    pub fn new(plain: &'w mut (dyn Write + Send), errors: &'w mut (dyn Write + Send)) -> Self {
        Self {
            plain,
            errors,
            hearing: StdoutState::Listens,
            terminal: None,
            progress: None,
        }
    }

    /// Writes documents for a person from now on, if stdout is a terminal.
    pub(crate) fn detect_terminal(&mut self, extent: Extent) {
        if !io::stdout().is_terminal() {
            return;
        }
        let width = match crossterm::terminal::size() {
            Ok((0, _)) | Err(_) => DEFAULT_TERMINAL_WIDTH,
            Ok((columns, _)) => columns,
        };
        let has_colour = anstyle_query::term_supports_color() && !anstyle_query::no_color();
        self.terminal = Some(Terminal {
            width: width.into(),
            colour: if has_colour { Colour::On } else { Colour::Off },
            extent,
        });
    }

    /// Whether stdout is a terminal.
    pub fn is_terminal(&self) -> bool {
        self.terminal.is_some()
    }

    /// Writes a result. A terminal gets colour and wrapping, and a pipe gets every detail.
    pub fn print(&mut self, document: &Document) {
        let Some(terminal) = self.terminal else {
            return self.print_lines(&document.to_plain_text());
        };
        for line in terminal.lines(document) {
            self.write_to_stdout(&line);
        }
    }

    /// Returns the state of stdout, so that a long export can stop early.
    pub(crate) fn stdout_state(&self) -> StdoutState {
        self.hearing
    }

    /// Writes one line. Line breaks and control characters inside it are made visible.
    pub fn print_line(&mut self, text: &str) {
        self.write_to_stdout(&safe_text(text));
    }

    /// Writes our own multi-line text, such as help or a script.
    pub(crate) fn print_lines(&mut self, text: &str) {
        for line in text.lines() {
            self.print_line(line);
        }
    }

    /// Like [`Self::print_lines`], but a terminal gets a long line broken between words, and indented below its text.
    pub(crate) fn print_wrapped(&mut self, text: &str) {
        let Some(terminal) = self.terminal else {
            return self.print_lines(text);
        };
        for line in text.lines() {
            for row in terminal.wrap_plain(&safe_text(line)) {
                self.write_to_stdout(&row);
            }
        }
    }

    /// Writes a JSON value, with invisible characters escaped.
    pub(crate) fn print_json(&mut self, value: &serde_json::Value) {
        self.write_to_stdout(&escape_invisible_in_json(&value.to_string()));
    }

    /// Writes an error message line by line. A failed write is ignored.
    pub(crate) fn print_error(&mut self, text: &str) {
        self.clear_progress();
        for line in text.lines() {
            let _: io::Result<()> = write_line_and_flush(self.errors, &safe_text(line));
        }
    }

    /// Whether stderr is a terminal, on which each progress line replaces the previous one.
    pub(crate) fn is_stderr_terminal() -> bool {
        io::stderr().is_terminal()
    }

    /// Writes a progress message to stderr. A terminal shows it beside a spinner until the next message or output.
    pub(crate) fn print_progress(&mut self, text: &str) {
        if !Self::is_stderr_terminal() {
            return self.print_error(text);
        }
        let spinner = self.progress.get_or_insert_with(start_spinner);
        spinner.set_message(safe_text(text).into_owned());
    }

    /// Tells a person at a terminal what the command is waiting for. A script and a log get nothing.
    pub(crate) fn show_activity(&mut self, text: &str) {
        if self.is_terminal() && Self::is_stderr_terminal() {
            self.print_progress(text);
        }
    }

    pub(crate) fn clear_progress(&mut self) {
        if let Some(spinner) = self.progress.take() {
            spinner.finish_and_clear();
        }
    }

    /// Prints the error, if any, and returns the exit code. A closed pipe is no failure, but any
    /// other write error exits as not known.
    pub fn finish_command(&mut self, ended: CommandResult) -> ExitCode {
        self.clear_progress();
        let code = ended.unwrap_or_else(|failure| {
            self.print_error(&failure.why);
            failure.code
        });
        match self.hearing {
            StdoutState::Listens | StdoutState::Left => code,
            StdoutState::Failed(why) => {
                self.print_error(&format!(
                    "The output could not be written completely: {why}"
                ));
                ExitCode::NotKnown
            }
        }
    }

    fn write_to_stdout(&mut self, line: &str) {
        self.clear_progress();
        match write_line_and_flush(self.plain, line).map_err(|error| error.kind()) {
            Ok(()) => {}
            Err(io::ErrorKind::BrokenPipe) => self.hearing = StdoutState::Left,
            Err(kind) => self.hearing = StdoutState::Failed(kind),
        }
    }
}

fn start_spinner() -> ProgressBar {
    let style = ProgressStyle::with_template("{spinner} {msg} ({elapsed})");
    let style = style.unwrap_or_else(|_| ProgressStyle::default_spinner());
    let spinner = ProgressBar::new_spinner().with_style(style.tick_chars("-\\|/ "));
    spinner.enable_steady_tick(SPINNER_INTERVAL);
    spinner
}

fn write_line_and_flush(to: &mut (dyn Write + Send), line: &str) -> io::Result<()> {
    writeln!(to, "{line}").and_then(|()| to.flush())
}

/// Escapes DEL, C1 controls and direction overrides, which JSON leaves raw. They can only occur
/// inside strings, where an escape means the same.
pub fn escape_invisible_in_json(json: &str) -> String {
    let mut safe = String::with_capacity(json.len());
    for c in json.chars() {
        let mut one = [0; 4];
        let as_text: &str = c.encode_utf8(&mut one);
        if c.is_ascii() && c != '\u{7f}' || safe_text(as_text) == as_text {
            safe.push(c);
        } else {
            let mut units = [0; 2];
            for unit in c.encode_utf16(&mut units) {
                // Writing to a String cannot fail.
                let _ = write!(safe, "\\u{unit:04x}");
            }
        }
    }
    safe
}
