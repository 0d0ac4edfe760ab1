//! Command output: sanitised lines, exit codes, and the handling of a closed pipe.

use std::fmt::{Display, Write as _};
use std::io::{self, IsTerminal as _, Write};

use payments::text::safe_text;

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
    /// Whether the cursor is at the end of a progress line, which the next output replaces.
    shows_progress: bool,
}

impl<'w> Out<'w> {
    /// Writes results to `plain` and error messages to `errors`.
    pub fn new(plain: &'w mut (dyn Write + Send), errors: &'w mut (dyn Write + Send)) -> Self {
        Self {
            plain,
            errors,
            hearing: StdoutState::Listens,
            shows_progress: false,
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

    /// Writes a progress message to stderr. On a terminal, it overwrites the previous progress message.
    pub(crate) fn print_progress(&mut self, text: &str) {
        if !Self::is_stderr_terminal() {
            return self.print_error(text);
        }
        self.clear_progress();
        let _: io::Result<()> =
            write!(self.errors, "{}", safe_text(text)).and_then(|()| self.errors.flush());
        self.shows_progress = true;
    }

    fn clear_progress(&mut self) {
        if std::mem::take(&mut self.shows_progress) {
            let _: io::Result<()> =
                write!(self.errors, "\r\x1b[K").and_then(|()| self.errors.flush());
        }
    }

    /// Prints the error, if any, and returns the exit code. A closed pipe is no failure, but any
    /// other write error exits as not known.
    pub fn finish_command(&mut self, ended: CommandResult) -> ExitCode {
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
