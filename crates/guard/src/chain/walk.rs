//! Verifies the hash chain row by row, in the order of the ids.

use std::collections::BTreeMap;
use std::fmt;

use super::{AuditChainHeadHash, AuditChainRow};
use payments::ids::{LogId, RecordId};
use payments::time::Instant;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HashChainFault {
    /// Audit log rows are missing, from the reported id up to the next id that exists.
    Missing {
        /// The last id in the range of missing audit log rows.
        up_to: LogId,
    },
    /// The audit log is empty, although it must have at least one row.
    Emptied,
    /// The row's id is not greater than that of the previous row.
    OutOfOrder,
    /// The row does not carry the hash of the row before it.
    Unlinked {
        /// The id of the previous row, or `None` if this is the first row.
        before: Option<LogId>,
    },
    /// The row's content does not match its hash.
    Altered,
}

/// The first audit log row where the hash chain breaks, and everything that is wrong with that row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HashChainBreak {
    pub id: LogId,
    pub faults: Vec<HashChainFault>,
}

impl fmt::Display for HashChainBreak {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let message: Vec<String> = self
            .faults
            .iter()
            .map(|fault| describe_hash_chain_fault(self.id, fault))
            .collect();
        f.write_str(&message.join("; "))
    }
}

fn describe_hash_chain_fault(id: LogId, fault: &HashChainFault) -> String {
    match fault {
        HashChainFault::Missing { up_to } if *up_to == id => {
            format!("{id} is missing: a row was removed")
        }
        HashChainFault::Missing { up_to } => {
            format!("{id} to {up_to} are missing: rows were removed")
        }
        HashChainFault::Emptied => format!(
            "{id} is missing: the audit log is empty, although a first row was written when \
             the environment was named"
        ),
        HashChainFault::OutOfOrder => {
            format!("{id} is out of sequence: a row was inserted or renumbered")
        }
        HashChainFault::Unlinked { before: None } => {
            format!("{id} is not a valid start of the hash chain: it was rewritten")
        }
        HashChainFault::Unlinked {
            before: Some(before),
        } => {
            format!(
                "{id} does not have the hash of {before}: one of the two was rewritten or \
                 moved"
            )
        }
        HashChainFault::Altered => format!("{id} was altered: its content does not match its hash"),
    }
}

/// An action whose intent is in the audit log without an outcome. Its result is not known until it is verified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LoggedActionWithoutOutcome {
    pub id: LogId,
    pub at: Option<Instant>,
    pub action: String,
    pub target: Option<RecordId>,
    pub operator: String,
}

/// Whether a hash that was saved earlier is still in the audit log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SavedAuditHashSearchResult {
    NotAsked,
    /// The saved hash matches the audit log row with this id, or matches the empty log if the id is `None`.
    At(Option<LogId>),
    /// No row has the saved hash, so rows were removed from the end or the log was rewritten.
    Missing,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HashChainVerification {
    pub rows: u64,
    pub last: Option<LogId>,
    /// The hash of the last audit log row.
    pub head: String,
    /// The first break in the chain. Later rows were read but not verified.
    pub broken: Option<HashChainBreak>,
    /// Whether the hash that an operator saved earlier was found in the audit log.
    pub noted: SavedAuditHashSearchResult,
    /// The actions whose intent is in the audit log without an outcome, oldest first.
    pub open: Vec<LoggedActionWithoutOutcome>,
}

impl HashChainVerification {
    /// Treats an empty log as broken, for a database whose setup must have written a row.
    #[must_use]
    pub fn treat_empty_as_broken(mut self) -> Self {
        if self.rows == 0 {
            self.broken = Some(HashChainBreak {
                id: LogId(1),
                faults: vec![HashChainFault::Emptied],
            });
        }
        self
    }

    /// Whether the chain shows no altered, removed, inserted or moved row.
    pub fn is_intact(&self) -> bool {
        self.broken.is_none() && self.noted != SavedAuditHashSearchResult::Missing
    }
}

/// The state of a verification of the audit log's hash chain while its rows are read.
#[derive(Debug, Clone)]
pub struct HashChainVerifier {
    noted: Option<AuditChainHeadHash>,
    seen: SavedAuditHashSearchResult,
    rows: u64,
    last: Option<LogId>,
    head: String,
    broken: Option<HashChainBreak>,
    open: BTreeMap<LogId, LoggedActionWithoutOutcome>,
}

impl HashChainVerifier {
    /// Creates a verifier that starts at the first row of the audit log. `noted` is a previously saved hash that must
    /// occur in the hash chain.
    pub fn new(noted: Option<AuditChainHeadHash>) -> Self {
        let start = AuditChainHeadHash::for_empty_audit_log();
        let seen = match &noted {
            None => SavedAuditHashSearchResult::NotAsked,
            Some(head) if *head == start => SavedAuditHashSearchResult::At(None),
            Some(_) => SavedAuditHashSearchResult::Missing,
        };
        let head = start.as_str().to_owned();
        Self {
            noted,
            seen,
            rows: 0,
            last: None,
            head,
            broken: None,
            open: BTreeMap::new(),
        }
    }

    pub fn verify_next_row(&mut self, row: &AuditChainRow) {
        if self.broken.is_none() {
            self.broken = self.find_chain_break(row);
        }
        self.rows = self.rows.saturating_add(1);
        self.last = Some(row.id);
        // `judge` reports a missing hash, and no later row can link to it.
        self.head = row.hash.clone().unwrap_or_default();
        if self
            .noted
            .as_ref()
            .is_some_and(|noted| noted.as_str() == self.head)
        {
            self.seen = SavedAuditHashSearchResult::At(Some(row.id));
        }
        if row.is_intent() {
            self.open.insert(row.id, logged_action_from_row(row));
        } else if let Some(intent) = row.intent {
            self.open.remove(&intent);
        }
    }

    pub fn finish(self) -> HashChainVerification {
        HashChainVerification {
            rows: self.rows,
            last: self.last,
            head: self.head,
            broken: self.broken,
            noted: self.seen,
            open: self.open.into_values().collect(),
        }
    }

    fn find_chain_break(&self, row: &AuditChainRow) -> Option<HashChainBreak> {
        let due = LogId(self.last.map_or(0, |last| last.0).saturating_add(1));
        if row.id > due {
            let up_to = LogId(row.id.0.saturating_sub(1));
            return Some(HashChainBreak {
                id: due,
                faults: vec![HashChainFault::Missing { up_to }],
            });
        }
        let mut faults = Vec::new();
        if row.id < due {
            faults.push(HashChainFault::OutOfOrder);
        }
        if row.prev_hash.as_deref() != Some(self.head.as_str()) {
            faults.push(HashChainFault::Unlinked { before: self.last });
        }
        if row.hash.is_none() || row.compute_hash() != row.hash {
            faults.push(HashChainFault::Altered);
        }
        if faults.is_empty() {
            None
        } else {
            Some(HashChainBreak { id: row.id, faults })
        }
    }
}

fn logged_action_from_row(row: &AuditChainRow) -> LoggedActionWithoutOutcome {
    LoggedActionWithoutOutcome {
        id: row.id,
        at: row.at,
        action: row.action.clone().unwrap_or_default(),
        target: row.target_record_id(),
        operator: row.operator.clone().unwrap_or_default(),
    }
}
