//! The hash chain of the audit log: the hashed text of a row, and the verification of a whole log.
//!
//! The database's own checks are not trusted. The text is rebuilt from the columns, hashed here,
//! and compared with the stored hash.

mod walk;

use std::fmt;

use sha2::{Digest as _, Sha256};

use payments::ids::{LogId, RecordId};
use payments::time::Instant;
pub use walk::{
    HashChainBreak, HashChainFault, HashChainVerification, HashChainVerifier,
    LoggedActionWithoutOutcome, SavedAuditHashSearchResult,
};

/// The latest hash of an audit log. If it is kept elsewhere, it reveals rows that are later removed
/// from the end.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuditChainHeadHash(String);

/// The error for a malformed hash.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the latest hash must be 64 hexadecimal digits, as `unstuck audit verify` prints it")]
pub struct MalformedHashError;

impl AuditChainHeadHash {
    /// Parses a hash that an operator saved.
    ///
    /// # Errors
    /// Fails unless the text is 64 hexadecimal digits.
    pub fn parse(text: &str) -> Result<Self, MalformedHashError> {
        let text = text.trim().to_ascii_lowercase();
        let fits = text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        if fits {
            Ok(Self(text))
        } else {
            Err(MalformedHashError)
        }
    }

    /// Returns the start of every chain, which is the hash of the empty string.
    pub fn for_empty_audit_log() -> Self {
        Self(hex::encode(Sha256::digest(b"")))
    }

    /// Returns the hash as 64 lower-case hexadecimal digits.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for AuditChainHeadHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

/// All columns of one audit log row. Required columns are optional here, because someone may have
/// dropped the constraint. Such a row has to be reported, and must not stop the verification.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuditChainRow {
    pub id: LogId,
    /// The time by the database's clock. `None` if the stored value is not a valid time.
    pub at: Option<Instant>,
    /// The kind of audit log row: `intent`, `outcome` or `event`.
    pub entry: Option<String>,
    pub action: Option<String>,
    pub scope: Option<String>,
    pub key: Option<String>,
    /// The operator's name, as the console reported it.
    pub operator: Option<String>,
    /// The database user.
    pub session_user: Option<String>,
    /// The application name of the connection.
    pub application: Option<String>,
    pub environment: Option<String>,
    pub plan_hash: Option<String>,
    pub reason: Option<String>,
    pub ticket: Option<String>,
    pub result: Option<String>,
    pub detail: Option<String>,
    pub intent: Option<LogId>,
    pub evidence: Option<i64>,
    /// Additional data, exactly as the database formats it. The hash covers this text.
    pub data: Option<String>,
    /// The hash of the previous audit log row, in hexadecimal.
    pub prev_hash: Option<String>,
    /// The hash of this row, in hexadecimal.
    pub hash: Option<String>,
    /// The hash of the whole audit log row as the database computed it. It is set only for a row that is too long to
    /// transfer, whose text columns are then truncated.
    pub whole: Option<String>,
}

impl AuditChainRow {
    /// Returns the text of this audit log row that is hashed. It must equal `unstuck.log_text` in the database.
    pub fn hashed_text(&self) -> String {
        let text = |value: &Option<String>| {
            value
                .as_ref()
                .map_or_else(json_null_text, |text| quote_as_json_string(text))
        };
        let number =
            |value: Option<i64>| value.map_or_else(json_null_text, |number| number.to_string());
        let parts = [
            self.id.0.to_string(),
            text(&self.hashed_timestamp()),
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
            self.data.clone().unwrap_or_else(json_null_text),
        ];
        format!("[{}]", parts.join(", "))
    }

    /// Returns the SHA-256 of the previous hash and the text, in hexadecimal. `None` if the
    /// previous hash is missing or malformed.
    pub fn compute_hash(&self) -> Option<String> {
        if self.whole.is_some() {
            return self.whole.clone();
        }
        let before = decode_hex(self.prev_hash.as_deref()?)?;
        Some(hex::encode(
            Sha256::new()
                .chain_update(before)
                .chain_update(self.hashed_text())
                .finalize(),
        ))
    }

    /// Returns the id of the idempotency record that this audit log row is about, if there is one.
    pub fn target_record_id(&self) -> Option<RecordId> {
        let (scope, key) = self.scope.as_ref().zip(self.key.as_ref())?;
        Some(RecordId::new(scope.as_str(), key.as_str()))
    }

    /// Returns the row's time as it is hashed: in UTC, to the microsecond.
    pub fn hashed_timestamp(&self) -> Option<String> {
        self.at
            .map(|at| at.format("%Y-%m-%dT%H:%M:%S%.6fZ").to_string())
    }

    /// Returns true if this audit log row announces an action (an intent), so that an outcome row has to follow.
    pub fn is_intent(&self) -> bool {
        self.entry.as_deref() == Some("intent")
    }
}

fn json_null_text() -> String {
    "null".to_owned()
}

/// Formats a text as a JSON string. PostgreSQL and this function escape the same characters in the same way.
fn quote_as_json_string(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

fn decode_hex(hex: &str) -> Option<Vec<u8>> {
    let is_hex = hex.bytes().all(|digit| digit.is_ascii_hexdigit());
    let byte = |at: usize| u8::from_str_radix(hex.get(at..at.saturating_add(2))?, 16).ok();
    (0..hex.len())
        .step_by(2)
        .map(byte)
        .collect::<Option<_>>()
        .filter(|_| is_hex)
}
