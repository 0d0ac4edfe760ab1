//! What is proposed: relations, their columns and states, each with how far it can be trusted.

use super::catalogue::Table;
use super::evidence::{Certainty, Role, choose};
use crate::mapping::Source;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    pub role: &'static str,
    pub source: Source,
    pub certainty: Certainty,
}

/// A relation of the reference schema, and where it was found.
#[derive(Debug, Clone, PartialEq)]
pub struct Relation {
    /// Schema and name as SQL has to write them.
    pub from: String,
    /// The planner's estimate.
    pub rows: f64,
    pub certainty: Certainty,
    pub entries: Vec<Entry>,
    /// Words of the status that could mean anything: no state has them.
    pub unnamed: Vec<String>,
}

/// What a database seems to hold.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Proposal {
    pub payments: Option<Relation>,
    /// The idempotency keys; their table may be that of the payments.
    pub records: Option<Relation>,
    pub outbox: Option<Relation>,
}

impl Proposal {
    /// Whether the payment row carries its own key.
    pub fn key_is_on_payment(&self) -> bool {
        self.records
            .as_ref()
            .zip(self.payments.as_ref())
            .is_some_and(|(records, payments)| records.from == payments.from)
    }
}

impl Relation {
    pub fn new(table: &Table, certainty: Certainty) -> Self {
        Self {
            from: table.written.clone(),
            rows: table.rows,
            certainty,
            entries: Vec::new(),
            unnamed: Vec::new(),
        }
    }

    pub fn get(&self, role: &str) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.role == role)
    }

    /// The column that stands for a role.
    pub fn column(&self, role: &str) -> Option<&str> {
        match &self.get(role)?.source {
            Source::One(column) => Some(column),
            Source::Many(_)
            | Source::Value(_)
            | Source::Where(_)
            | Source::Sql(_)
            | Source::Template(_)
            | Source::Parts(_) => None,
        }
    }

    /// The condition under which a row is in one of these states.
    pub fn condition(&self, table: &Table, states: &[&str]) -> Option<String> {
        let literal = |word: &String| ["'", &word.replace('\'', "''"), "'"].concat();
        let (mut words, mut conditions) = (Vec::new(), Vec::new());
        for entry in states.iter().filter_map(|state| self.get(state)) {
            match &entry.source {
                Source::Many(some) => words.extend(some.iter().map(literal)),
                Source::Where(condition) => conditions.push(condition.clone()),
                Source::One(_)
                | Source::Value(_)
                | Source::Sql(_)
                | Source::Template(_)
                | Source::Parts(_) => {}
            }
        }
        if let Some(status) = self
            .column("status")
            .and_then(|status| table.column(status))
            .filter(|_| !words.is_empty())
        {
            conditions.push([&status.written, " IN (", &words.join(", "), ")"].concat());
        }
        (!conditions.is_empty()).then(|| conditions.join(" OR "))
    }

    pub(super) fn set(&mut self, role: &'static str, source: Source, certainty: Certainty) {
        self.entries.push(Entry {
            role,
            source,
            certainty,
        });
    }

    /// Looks for the column of each role; a column has one role.
    pub(super) fn fill(&mut self, table: &Table, roles: &[&Role]) {
        for role in roles {
            let taken: Vec<&str> = self
                .entries
                .iter()
                .filter_map(|entry| self.column(entry.role))
                .collect();
            if let Some((column, certainty)) = choose(role, table, &taken) {
                self.set(role.name, Source::One(column.name.clone()), certainty);
            }
        }
    }
}
