//! Commands of `unstuck` that are printed for people to copy.
//!
//! A client chooses its idempotency key, so a key may hold characters that a shell acts on, or begin with a hyphen.
//!
//! ```
//! use payments::command_line::CommandLine;
//! let triage = |key| CommandLine::new("triage").operand(key).option("--scope", "shop").to_string();
//! assert_eq!(triage("k1"), "unstuck triage k1 --scope shop");
//! assert_eq!(triage("-k 1"), "unstuck triage --scope shop -- '-k 1'");
//! ```

use std::fmt;

use crate::ids::RecordId;

#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct CommandLine {
    subcommand: &'static str,
    operands: Vec<String>,
    /// The flags with their values, already quoted.
    flags: Vec<String>,
}

impl CommandLine {
    pub fn new(subcommand: &'static str) -> Self {
        Self {
            subcommand,
            operands: Vec::new(),
            flags: Vec::new(),
        }
    }

    /// Returns `unstuck resume SCOPE KEY`.
    pub fn resume(id: &RecordId) -> Self {
        Self::new("resume")
            .operand(id.scope.as_str())
            .operand(id.key.as_str())
    }

    /// Returns `unstuck triage TEXT`.
    pub fn triage(text: &str) -> Self {
        Self::new("triage").operand(text)
    }

    /// Returns `unstuck triage KEY --scope SCOPE`.
    pub fn triage_record(id: &RecordId) -> Self {
        Self::triage(id.key.as_str()).option("--scope", id.scope.as_str())
    }

    pub fn operand(mut self, text: &str) -> Self {
        self.operands.push(text.to_owned());
        self
    }

    pub fn flag(mut self, name: &'static str) -> Self {
        self.flags.push(name.to_owned());
        self
    }

    pub fn option(mut self, name: &'static str, value: &str) -> Self {
        // As a word of its own, such a value would be taken for the next flag.
        let separator = if value.starts_with('-') { '=' } else { ' ' };
        self.flags
            .push(format!("{name}{separator}{}", quoted(value)));
        self
    }

    pub fn with_lookup(self) -> Self {
        self.flag("--lookup")
    }
}

impl fmt::Display for CommandLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let operands: Vec<String> = self.operands.iter().map(|text| quoted(text)).collect();
        let flags = self.flags.clone();
        let words = if self.operands.iter().any(|text| text.starts_with('-')) {
            [flags, vec!["--".to_owned()], operands].concat()
        } else {
            [operands, flags].concat()
        };
        write!(f, "unstuck {}", self.subcommand)?;
        words.iter().try_for_each(|word| write!(f, " {word}"))
    }
}

/// Quotes a word for a shell, if necessary.
pub(crate) fn quoted(text: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./:@%+=,".contains(c);
    if !text.is_empty() && text.chars().all(is_plain) {
        text.to_owned()
    } else {
        format!("'{}'", text.replace('\'', r"'\''"))
    }
}
