//! Sums up the read-back of a step's promises.

use crate::plan_line::{PlanLine, ReadBack};
use crate::record_facts::RecordFacts;
use payments::record::RecordStatus;

/// What the rows say about a step that the database reported as done.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Completion {
    Done(String),
    /// The decision is stored, and the team's service has yet to carry it out.
    WaitingForService(String),
    Contradicted(String),
    NotKnown(String),
}

impl Completion {
    pub fn of(promises: &[PlanLine], after: &RecordFacts) -> Self {
        let mut confirmed = Vec::new();
        let mut contradicted = Vec::new();
        let mut not_known = Vec::new();
        for promise in promises {
            match promise.read_back(after) {
                ReadBack::Yes(text) => confirmed.push(text),
                ReadBack::No(text) => contradicted.push(text),
                ReadBack::NotKnown(text) => not_known.push(text),
            }
        }
        let in_progress = after.detail.record.status == RecordStatus::Processing;
        let promises_line = |wanted: fn(&PlanLine) -> bool| promises.iter().any(wanted);
        if in_progress && promises_line(|line| matches!(line, PlanLine::Decided { .. })) {
            return Self::WaitingForService(
                "The decision is stored. The payment is unchanged until your service carries it out."
                    .to_owned(),
            );
        }
        if !contradicted.is_empty() {
            Self::Contradicted(contradicted.join("; "))
        } else if !not_known.is_empty() {
            Self::NotKnown(not_known.join("; "))
        } else if in_progress && promises_line(|line| matches!(line, PlanLine::HandedBack { .. })) {
            Self::WaitingForService(format!(
                "Your service may now retry, and may charge ({}).",
                confirmed.join("; ")
            ))
        } else {
            Self::Done(confirmed.join("; "))
        }
    }
}
