//! How commands speak: plain lines made safe, one exit code, and no crash when the reader has left.

use std::fmt::{Display, Write as _};
use std::io::{self, Write};

use payments::text::safe_text;

/// What a command ends with. Monitoring reads these numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExitCode {
    /// `check`: ok. Others: done.
    Ok,
    /// `check`: warning. Others: a finding or a refusal.
    Finding,
    /// `check`: critical.
    Critical,
    /// Not known, or the command line was wrong.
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

/// Why a command ends without its answer. Whatever goes wrong on the way, with `?`, is not known.
#[derive(Debug, PartialEq, Eq)]
pub struct Failure {
    pub code: ExitCode,
    /// What is told, ended by the way out.
    pub why: String,
}

/// How a command ends.
pub type CommandResult = Result<ExitCode, Failure>;

impl Failure {
    /// Something was found or refused.
    pub fn finding(why: impl Into<String>) -> Self {
        Self {
            code: ExitCode::Finding,
            why: why.into(),
        }
    }

    pub fn not_known(why: impl Into<String>) -> Self {
        Self {
            code: ExitCode::NotKnown,
            why: why.into(),
        }
    }

    /// The question was asked, and its answer is not known.
    pub fn no_answer(why: impl Display) -> Self {
        Self::not_known(format!("NOT KNOWN: {why}"))
    }
}

impl<E: std::error::Error> From<E> for Failure {
    fn from(error: E) -> Self {
        Self::not_known(error.to_string())
    }
}

/// Whether what was said still arrives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hearing {
    /// As far as we know.
    Listens,
    /// The reader has seen enough and left.
    Left,
    /// The output could not be written, as when the disk is full.
    Failed(io::ErrorKind),
}

/// Where a command writes. A reader that has left (`| head`) ends the output, not the command.
pub struct Out<'w> {
    plain: &'w mut (dyn Write + Send),
    errors: &'w mut (dyn Write + Send),
    hearing: Hearing,
}

impl<'w> Out<'w> {
    /// Writes answers to one and complaints to the other.
    pub fn new(plain: &'w mut (dyn Write + Send), errors: &'w mut (dyn Write + Send)) -> Self {
        Self {
            plain,
            errors,
            hearing: Hearing::Listens,
        }
    }

    /// Whether answers still arrive; a long one asks in between.
    pub fn hearing(&self) -> Hearing {
        self.hearing
    }

    /// One line of the answer. Line ends and hidden characters inside it are made visible.
    pub fn line(&mut self, text: &str) {
        self.answer(&safe_text(text));
    }

    /// Text of ours that has its own lines: help, a script.
    pub fn block(&mut self, text: &str) {
        for line in text.lines() {
            self.line(line);
        }
    }

    /// A JSON value, with hidden characters written as escapes.
    pub fn json(&mut self, value: &serde_json::Value) {
        self.answer(&safe_json(&value.to_string()));
    }

    /// Writes an error message line by line. A failed write is ignored.
    pub fn error(&mut self, text: &str) {
        for line in text.lines() {
            let _: io::Result<()> = put(self.errors, &safe_text(line));
        }
    }

    /// Ends a command: tells what went wrong, and returns the exit code. A reader that left has seen enough; an answer
    /// that could not be written was not given.
    pub fn end(&mut self, ended: CommandResult) -> ExitCode {
        let code = ended.unwrap_or_else(|failure| {
            self.error(&failure.why);
            failure.code
        });
        match self.hearing {
            Hearing::Listens | Hearing::Left => code,
            Hearing::Failed(why) => {
                self.error(&format!("the answer could not be written whole: {why}"));
                ExitCode::NotKnown
            }
        }
    }

    fn answer(&mut self, line: &str) {
        match put(self.plain, line).map_err(|error| error.kind()) {
            Ok(()) => {}
            Err(io::ErrorKind::BrokenPipe) => self.hearing = Hearing::Left,
            Err(kind) => self.hearing = Hearing::Failed(kind),
        }
    }
}

fn put(to: &mut (dyn Write + Send), line: &str) -> io::Result<()> {
    writeln!(to, "{line}").and_then(|()| to.flush())
}

/// JSON leaves DEL, C1 controls and direction overrides raw; they can only stand inside its strings,
/// where an escape means the same.
pub fn safe_json(json: &str) -> String {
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
