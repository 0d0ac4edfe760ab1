//! The hash chain of the action log: what one row says, and how a whole log is walked.
//!
//! Owns the writing that is hashed, and what counts as a break. It trusts no verdict of the database: the
//! text is made here from the columns, hashed here, and compared with what was stored. Knows no SQL.

mod walk;

use std::fmt;

use sha2::{Digest as _, Sha256};

use payments::ids::{LogId, RecordId};
use payments::text::hex;
use payments::time::Instant;
pub use walk::{Broken, Fault, Noted, Open, Walk, Walked};

/// The hash of a log's last row: noted somewhere else, it finds a tail that was cut off later.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Head(String);

/// What is wrong with a typed head.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a head is 64 hexadecimal digits, as `unstuck audit verify` prints it")]
pub struct NoHead;

impl Head {
    /// Reads what a person noted.
    ///
    /// # Errors
    /// Anything but 64 hexadecimal digits.
    pub fn parse(text: &str) -> Result<Self, NoHead> {
        let text = text.trim().to_ascii_lowercase();
        let fits = text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        if fits { Ok(Self(text)) } else { Err(NoHead) }
    }

    /// Where every log begins: the hash of nothing.
    pub fn start() -> Self {
        Self(hex(&Sha256::digest(b"")))
    }

    /// 64 hexadecimal digits, lower case.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Head {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

/// One row of the log, every column of it. A column that must not be absent may be: somebody may have
/// taken the constraint away, and then the row has to be named, not the reading to end.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChainRow {
    pub id: LogId,
    /// The database's clock; `None` when what stands there is no instant.
    pub at: Option<Instant>,
    /// `intent`, `outcome` or `event`.
    pub entry: Option<String>,
    pub action: Option<String>,
    pub scope: Option<String>,
    pub key: Option<String>,
    /// Who, as the console named them.
    pub operator: Option<String>,
    /// Who, as the database knows them.
    pub session_user: Option<String>,
    /// What the connection called itself.
    pub application: Option<String>,
    pub environment: Option<String>,
    pub plan_hash: Option<String>,
    pub reason: Option<String>,
    pub ticket: Option<String>,
    pub result: Option<String>,
    pub detail: Option<String>,
    pub intent: Option<LogId>,
    pub evidence: Option<i64>,
    /// More of it, as the database writes the document: the hash is over this very writing.
    pub data: Option<String>,
    /// The hash of the row before, in hexadecimal.
    pub prev_hash: Option<String>,
    /// Its own hash, in hexadecimal.
    pub hash: Option<String>,
    /// Of a row too long to be carried whole: the hash over all of it, made where it stands. Its texts are beginnings then.
    pub whole: Option<String>,
}

impl ChainRow {
    /// The text that is hashed: the same writing as `unstuck.log_text` in the database.
    pub fn text(&self) -> String {
        let text = |value: &Option<String>| value.as_ref().map_or_else(null, |text| quoted(text));
        let number = |value: Option<i64>| value.map_or_else(null, |number| number.to_string());
        let parts = [
            self.id.0.to_string(),
            text(&self.at_text()),
            text(&self.entry),
            text(&self.action),
            text(&self.scope),
            text(&self.key),
            text(&self.operator),
            text(&self.session_user),
            text(&self.application),
            text(&self.environment),
            text(&self.plan_hash),
            text(&self.reason),
            text(&self.ticket),
            text(&self.result),
            text(&self.detail),
            number(self.intent.map(|intent| intent.0)),
            number(self.evidence),
            self.data.clone().unwrap_or_else(null),
        ];
        format!("[{}]", parts.join(", "))
    }

    /// SHA-256 over the hash before and the text, in hexadecimal; `None` when the hash before is none.
    pub fn computed(&self) -> Option<String> {
        if self.whole.is_some() {
            return self.whole.clone();
        }
        let before = bytes(self.prev_hash.as_deref()?)?;
        Some(hex(&Sha256::new()
            .chain_update(before)
            .chain_update(self.text())
            .finalize()))
    }

    /// The record it is about, when it is about one.
    pub fn target(&self) -> Option<RecordId> {
        let (scope, key) = self.scope.as_ref().zip(self.key.as_ref())?;
        Some(RecordId::new(scope.as_str(), key.as_str()))
    }

    /// When it was written, as it is hashed: in UTC, to the microsecond.
    pub fn at_text(&self) -> Option<String> {
        self.at
            .map(|at| at.format("%Y-%m-%dT%H:%M:%S%.6fZ").to_string())
    }

    /// Whether it is an intent, which an outcome has to follow.
    pub fn is_intent(&self) -> bool {
        self.entry.as_deref() == Some("intent")
    }
}

fn null() -> String {
    "null".to_owned()
}

/// A JSON string. PostgreSQL and this writer escape the same characters in the same way.
fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

fn bytes(hex: &str) -> Option<Vec<u8>> {
    let is_hex = hex.bytes().all(|digit| digit.is_ascii_hexdigit());
    let byte = |at: usize| u8::from_str_radix(hex.get(at..at.saturating_add(2))?, 16).ok();
    (0..hex.len())
        .step_by(2)
        .map(byte)
        .collect::<Option<_>>()
        .filter(|_| is_hex)
}
