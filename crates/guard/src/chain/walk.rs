//! Verifies the hash chain row by row, in the order of the ids.

use std::collections::BTreeMap;
use std::fmt;

use super::{ChainRow, Head};
use payments::ids::{LogId, RecordId};
use payments::time::Instant;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fault {
    /// Numbers are missing: this one, and those up to the next that is there.
    Missing {
        /// The last of them.
        up_to: LogId,
    },
    /// There is no row at all, in a log that must have one.
    Emptied,
    /// The number does not come after the one before.
    OutOfOrder,
    /// The row does not carry the hash of the row before it.
    Unlinked {
        /// The row before; `None` for the first.
        before: Option<LogId>,
    },
    /// Its content does not match its hash.
    Altered,
}

/// The first row where the chain breaks, and everything that is wrong with it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Broken {
    pub id: LogId,
    pub faults: Vec<Fault>,
}

impl fmt::Display for Broken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let message: Vec<String> = self
            .faults
            .iter()
            .map(|fault| sentence(self.id, fault))
            .collect();
        f.write_str(&message.join("; "))
    }
}

fn sentence(id: LogId, fault: &Fault) -> String {
    match fault {
        Fault::Missing { up_to } if *up_to == id => format!("{id} is missing: a row was removed"),
        Fault::Missing { up_to } => format!("{id} to {up_to} are missing: rows were removed"),
        Fault::Emptied => format!(
            "{id} is missing: the audit log is empty, although a first row was written when \
             the environment was named"
        ),
        Fault::OutOfOrder => {
            format!("{id} is out of sequence: a row was inserted or renumbered")
        }
        Fault::Unlinked { before: None } => {
            format!("{id} is not a valid start of the hash chain: it was rewritten")
        }
        Fault::Unlinked {
            before: Some(before),
        } => {
            format!(
                "{id} does not have the hash of {before}: one of the two was rewritten or \
                 moved"
            )
        }
        Fault::Altered => format!("{id} was altered: its content does not match its hash"),
    }
}

/// An intent without an outcome. Its result is not known until it is verified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Open {
    pub id: LogId,
    pub at: Option<Instant>,
    pub action: String,
    pub target: Option<RecordId>,
    pub operator: String,
}

/// Whether a hash that was saved earlier is still in the audit log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Noted {
    NotAsked,
    /// It is the hash of this row, or of the empty log for `None`.
    At(Option<LogId>),
    /// No row has it, so rows were removed from the end or the log was rewritten.
    Missing,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Walked {
    pub rows: u64,
    pub last: Option<LogId>,
    /// The hash the last row carries.
    pub head: String,
    /// The first break in the chain. Later rows were read but not verified.
    pub broken: Option<Broken>,
    /// Whether the saved hash was found.
    pub noted: Noted,
    /// Intents without an outcome, oldest first.
    pub open: Vec<Open>,
}

impl Walked {
    /// Treats an empty log as broken, for a database whose setup must have written a row.
    #[must_use]
    pub fn never_empty(mut self) -> Self {
        if self.rows == 0 {
            self.broken = Some(Broken {
                id: LogId(1),
                faults: vec![Fault::Emptied],
            });
        }
        self
    }

    /// Whether the chain shows no altered, removed, inserted or moved row.
    pub fn is_intact(&self) -> bool {
        self.broken.is_none() && self.noted != Noted::Missing
    }
}

/// A verification in progress.
#[derive(Debug, Clone)]
pub struct Walk {
    noted: Option<Head>,
    seen: Noted,
    rows: u64,
    last: Option<LogId>,
    head: String,
    broken: Option<Broken>,
    open: BTreeMap<LogId, Open>,
}

impl Walk {
    /// Starts at the beginning of a log. `noted` is a saved hash that has to occur in it.
    pub fn new(noted: Option<Head>) -> Self {
        let start = Head::start();
        let seen = match &noted {
            None => Noted::NotAsked,
            Some(head) if *head == start => Noted::At(None),
            Some(_) => Noted::Missing,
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

    pub fn step(&mut self, row: &ChainRow) {
        if self.broken.is_none() {
            self.broken = self.judge(row);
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
            self.seen = Noted::At(Some(row.id));
        }
        if row.is_intent() {
            self.open.insert(row.id, open(row));
        } else if let Some(intent) = row.intent {
            self.open.remove(&intent);
        }
    }

    pub fn finish(self) -> Walked {
        Walked {
            rows: self.rows,
            last: self.last,
            head: self.head,
            broken: self.broken,
            noted: self.seen,
            open: self.open.into_values().collect(),
        }
    }

    fn judge(&self, row: &ChainRow) -> Option<Broken> {
        let due = LogId(self.last.map_or(0, |last| last.0).saturating_add(1));
        if row.id > due {
            let up_to = LogId(row.id.0.saturating_sub(1));
            return Some(Broken {
                id: due,
                faults: vec![Fault::Missing { up_to }],
            });
        }
        let mut faults = Vec::new();
        if row.id < due {
            faults.push(Fault::OutOfOrder);
        }
        if row.prev_hash.as_deref() != Some(self.head.as_str()) {
            faults.push(Fault::Unlinked { before: self.last });
        }
        if row.hash.is_none() || row.computed() != row.hash {
            faults.push(Fault::Altered);
        }
        if faults.is_empty() {
            None
        } else {
            Some(Broken { id: row.id, faults })
        }
    }
}

fn open(row: &ChainRow) -> Open {
    Open {
        id: row.id,
        at: row.at,
        action: row.action.clone().unwrap_or_default(),
        target: row.target(),
        operator: row.operator.clone().unwrap_or_default(),
    }
}
