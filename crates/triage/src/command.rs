//! The command line that answers a ticket, for people to copy.

use std::fmt;

use payments::ids::RecordId;

#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct TriageCommand(String);

impl TriageCommand {
    pub fn for_text(text: &str) -> Self {
        Self(format!("unstuck triage {}", quoted(text)))
    }

    pub fn for_record(id: &RecordId) -> Self {
        let command = Self::for_text(id.key.as_str());
        Self(format!("{command} --scope {}", quoted(id.scope.as_str())))
    }

    pub fn with_lookup(self) -> Self {
        Self(self.0 + " --lookup")
    }
}

impl fmt::Display for TriageCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Quotes a word for a shell, if necessary.
pub fn quoted(text: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_./:@%+=,".contains(c);
    if !text.is_empty() && !text.starts_with('-') && text.chars().all(plain) {
        text.to_owned()
    } else {
        format!("'{}'", text.replace('\'', "'\\''"))
    }
}
