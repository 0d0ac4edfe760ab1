//! Looks up a group of payments and proposes a step for each. No payment is changed.

use guard::saved_plan::{Proposal, restrict_to_batch};
use payments::evidence::LookupOutcome;
use payments::ids::RecordId;

use crate::clock;
use crate::executor::EvidenceStorage;
use crate::session::{Answered, Session};

/// The number of payments that are looked up together, and share the provider's lists.
const AT_ONCE: usize = 500;

pub struct Planning<'a> {
    session: &'a Session,
    storage: EvidenceStorage,
    ids: &'a [RecordId],
    done: usize,
    at_once: usize,
    proposals: Vec<Proposal>,
    /// A sentence for each payment that could not be read or looked up.
    gaps: Vec<String>,
}

impl<'a> Planning<'a> {
    pub fn new(session: &'a Session, ids: &'a [RecordId], storage: EvidenceStorage) -> Self {
        Self {
            session,
            storage,
            ids,
            done: 0,
            at_once: AT_ONCE,
            proposals: Vec::new(),
            gaps: Vec::new(),
        }
    }

    /// Uses smaller batches, so that a progress bar moves sooner. The provider's lists are shared less.
    #[must_use]
    pub fn in_batches_of(self, at_once: usize) -> Self {
        Self { at_once, ..self }
    }

    /// Looks up the next payments. Returns the result for each, or `None` if none were left.
    pub async fn next_batch(&mut self) -> Option<Vec<(RecordId, Answered)>> {
        let ids = self.ids.get(self.done..)?.chunks(self.at_once).next()?;
        let context = &self.session.context;
        let mut records = Vec::new();
        let mut results = Vec::with_capacity(ids.len());
        for (id, read) in ids.iter().zip(self.session.read_many(ids).await) {
            match read {
                Ok(facts) => records.push(facts),
                Err(why) => {
                    self.gaps.push(format!("{id} was left out. {why}"));
                    results.push((id.clone(), Err(why)));
                }
            }
        }
        let (storage, basis) = (self.storage, self.storage.basis());
        let answers = Box::pin(self.session.look_up_many(records.clone(), storage, basis)).await;
        for (before, answer) in records.into_iter().zip(answers) {
            let id = &before.detail.record.id;
            results.push((id.clone(), answer.clone()));
            self.proposals.push(match answer {
                Ok((facts, evidence)) => {
                    if matches!(evidence.outcome, LookupOutcome::Unreachable { .. }) {
                        self.gaps.push(format!(
                            "NOT KNOWN: the provider did not answer about {id}."
                        ));
                    }
                    Proposal::new(facts, evidence, context, clock::now())
                }
                Err(why) => {
                    self.gaps
                        .push(format!("NOT KNOWN: {id} could not be looked up."));
                    Proposal::without_look_up(before, &why.to_string(), context)
                }
            });
        }
        self.done += ids.len();
        Some(results)
    }

    /// Returns the proposal for a payment that the operator has named, and the gaps. Unlike a step of
    /// [`Self::finish`], it may let the service retry.
    pub fn finish_single(mut self) -> (Option<Proposal>, Vec<String>) {
        (self.proposals.pop(), self.gaps)
    }

    /// Returns the proposals, of which only those that cannot charge are planned, and the gaps.
    pub fn finish(mut self) -> (Vec<Proposal>, Vec<String>) {
        restrict_to_batch(&mut self.proposals);
        (self.proposals, self.gaps)
    }
}
