//! Looks up a group of payments and proposes a step for each. No payment is changed.
//!
//! For a step that rests on finding no charge, the job also makes the further lookups of the proof.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use guard::record_history::RecordWithHistory;
use guard::saved_plan::{LeftOut, ProposedRecoveryStep, select_bulk_steps};
use guard::uncharged::{Chosen, ProofWait};
use monitor::store_error::StoreError;
use payments::balance::PaymentState;
use payments::evidence::{Evidence, Statement};
use payments::ids::{ProviderName, RecordId};
use payments::pool::StatementTable;
use payments::resume::{NamedStep, UnchargedStep};
use payments::time::Seconds;

use super::LookupJob;
use super::rest::Known;
use crate::act::executor::LookupStorage;
use crate::act::pool::LookedUp;
use crate::act::session::{OperatorSession, RecordLookupResult};
use crate::clock;
use crate::lookup::LookupPurpose;
use reconcile::ReconciliationFinding;

/// A first lookup may come too soon after the last attempt to count, so a proof can take two pauses.
const MAX_PAUSES: usize = 2;

/// The wait before the next lookups of a proof.
#[derive(Debug, Clone, Copy)]
pub struct ProofPause {
    pub length: Seconds,
    pub records: usize,
}

/// The state of a job that was asked for a step without a charge.
struct Proving {
    step: UnchargedStep,
    chosen: Chosen,
    /// The records whose proof needs another lookup.
    unproven: Vec<RecordId>,
    pause: Seconds,
    pauses_made: usize,
    /// The waits of the records whose proof cannot begin yet.
    settling: Vec<Seconds>,
}

pub struct BulkProposals {
    pub steps: Vec<ProposedRecoveryStep>,
    pub left_out: LeftOut,
    /// The unacknowledged charges without a row that have no step.
    pub rowless: Vec<ReconciliationFinding>,
    /// A sentence for each thing that could not be read or looked up.
    pub gaps: Vec<String>,
}

pub struct PlanningJob<'a> {
    session: &'a OperatorSession,
    lookups: LookupJob<'a>,
    named: Option<NamedStep>,
    proving: Option<Proving>,
    proposals: Vec<ProposedRecoveryStep>,
    /// The payments that only a statement can end.
    unstated: LookedUp,
    /// Whether all payments count as such, because a person wants to state them.
    is_for_table: bool,
    /// A sentence for each payment that could not be read or looked up.
    gaps: Vec<String>,
}

impl<'a> PlanningJob<'a> {
    pub fn new(session: &'a OperatorSession, ids: &[RecordId], storage: LookupStorage) -> Self {
        let mut lookups = LookupJob::new(session, storage, storage.purpose_for_plan());
        lookups.searches_other_purchases = true;
        lookups.queue(ids.to_vec());
        Self {
            session,
            lookups,
            named: None,
            proving: None,
            proposals: Vec::new(),
            unstated: LookedUp::default(),
            is_for_table: false,
            gaps: Vec::new(),
        }
    }

    /// Plans the payments about which the operator has made these statements.
    pub fn stated(
        session: &'a OperatorSession,
        statements: &BTreeMap<RecordId, Statement>,
        storage: LookupStorage,
    ) -> Self {
        for (id, statement) in statements {
            session.set_statement(id, statement);
        }
        let mut ids: Vec<RecordId> = statements.keys().cloned().collect();
        // A `none` is checked against every stated charge, so those are read first.
        ids.sort_by_key(|id| statements.get(id).is_some_and(Statement::denies_charge));
        Self::new(session, &ids, storage)
    }

    /// Looks these payments up for [`Self::into_table`].
    pub fn for_table(session: &'a OperatorSession, ids: &[RecordId]) -> Self {
        Self {
            is_for_table: true,
            ..Self::new(session, ids, LookupStorage::Memory)
        }
    }

    pub async fn into_table(self) -> Result<StatementTable, StoreError> {
        self.session.statement_table(self.unstated).await
    }

    /// Names what the pool proposes for the payments that need a statement. Without the pool, they only lack that hint.
    async fn add_proposed_statements(&mut self) {
        if self.unstated.is_empty() {
            return;
        }
        let unstated = std::mem::take(&mut self.unstated);
        let Ok(table) = self.session.statement_table(unstated).await else {
            return;
        };
        let lines = table.lines.into_iter();
        let mut by_id: BTreeMap<_, _> = lines
            .filter_map(|line| Some((line.payment.record.id, line.suggestion?)))
            .collect();
        for proposal in &mut self.proposals {
            if let Some(suggestion) = by_id.remove(&proposal.record.id) {
                proposal.suggest(suggestion);
            }
        }
    }

    /// Sets how many payments are looked up in one batch. With smaller batches a progress bar moves sooner, but the
    /// database is asked more often.
    pub fn set_batch_size(&mut self, at_once: usize) {
        self.lookups.at_once = at_once;
    }

    pub fn storage(&self) -> LookupStorage {
        self.lookups.storage
    }

    /// Whether the payments that were looked up so far give a plan that leaves corrections out.
    pub(super) fn has_ordinary_steps(&self) -> bool {
        let mut selected = select_bulk_steps(self.proposals.clone(), None)
            .steps
            .into_iter();
        selected.any(|step| step.goes_before_corrections())
    }

    /// Goes on with more payments, after all earlier ones were looked up. Returns their number.
    pub fn queue(&mut self, ids: Vec<RecordId>) -> usize {
        let count = ids.len();
        self.lookups.queue(ids);
        count
    }

    /// Allows this step, if one is given. A step without a charge is planned alone, and its lookups are stored as its proof.
    #[must_use]
    pub fn asking_for(mut self, named: Option<NamedStep>, chosen: Chosen) -> Self {
        self.named = named;
        let Some(NamedStep::Uncharged(step)) = named else {
            return self;
        };
        let proving = Proving {
            step,
            chosen,
            unproven: Vec::new(),
            pause: Seconds(0),
            pauses_made: 0,
            settling: Vec::new(),
        };
        self.proving = Some(proving);
        self.lookups.storage = LookupStorage::Database;
        self.lookups.purpose = LookupPurpose::Proof;
        self
    }

    /// Returns the wait that the proofs need once all batches are done, if so many pauses have gone before.
    pub fn pause_after(&self, pauses_made: usize) -> Option<ProofPause> {
        let proving = self.proving.as_ref()?;
        let records = proving.unproven.len();
        let mut ready = self.proposals.iter().filter(|step| step.planned.is_some());
        // A few records do not hold up the others, and none holds up an approval, which soon expires.
        if records <= ready.clone().count()
            || ready.any(ProposedRecoveryStep::has_open_request)
            || pauses_made >= MAX_PAUSES
        {
            return None;
        }
        Some(ProofPause {
            length: proving.pause,
            records,
        })
    }

    /// Returns the wait until the proofs can begin, if the plan would otherwise be empty. It may be too long for a command.
    pub fn pause_for_settling(&self) -> Option<ProofPause> {
        let settling = &self.proving.as_ref()?.settling;
        if self.proposals.iter().any(|step| step.planned.is_some()) {
            return None;
        }
        Some(ProofPause {
            length: *settling.iter().max()?,
            records: settling.len(),
        })
    }

    /// Queues the records whose proof needs another lookup. The caller has to wait for the returned pause before the next batch.
    pub fn next_round(&mut self) -> Option<ProofPause> {
        let pause = self.pause_after(self.proving.as_ref()?.pauses_made)?;
        let proving = self.proving.as_mut()?;
        proving.pauses_made += 1;
        proving.pause = Seconds(0);
        let ids = std::mem::take(&mut proving.unproven);
        self.proposals
            .retain(|proposal| !ids.contains(&proposal.record.id));
        self.lookups.queue(ids);
        Some(pause)
    }

    /// Forgets those of these payments that have neither a step nor a charge, and returns their number.
    pub(super) fn drop_without_step(&mut self, ids: &HashSet<RecordId>) -> usize {
        let before = self.proposals.len();
        self.proposals.retain(|proposal| {
            !ids.contains(&proposal.record.id)
                || proposal.planned.is_some()
                || proposal.state().is_some_and(PaymentState::is_charged)
        });
        before - self.proposals.len()
    }

    /// Returns the payments that were looked up and will not be part of the plan.
    pub fn left_out(&self) -> impl Iterator<Item = &ProposedRecoveryStep> {
        self.proposals
            .iter()
            .filter(|proposal| proposal.planned.is_none())
    }

    fn propose(&mut self, record: RecordWithHistory, lookup: Evidence) -> ProposedRecoveryStep {
        let context = &self.session.context;
        let Some(proving) = &mut self.proving else {
            return ProposedRecoveryStep::new(record, lookup, self.named, context, clock::now());
        };
        let checked = record.check_uncharged_step(proving.step, proving.chosen, context, record.at);
        let wait = checked
            .is_ok()
            .then(|| record.wait_for_proof(proving.step, context));
        match wait.flatten() {
            Some(ProofWait::Gap(pause)) => {
                proving.unproven.push(record.detail.record.id.clone());
                proving.pause = proving.pause.max(pause);
            }
            Some(ProofWait::Settling(wait)) => proving.settling.push(wait),
            None => {}
        }
        let mut proposal =
            ProposedRecoveryStep::new(record, lookup, self.named, context, clock::now());
        if let Err(obstacle) = checked {
            proposal.leave_out(obstacle);
        }
        proposal
    }

    /// Looks up the next batch of payments at the provider. Returns the result for each, or `None` if none were left.
    pub async fn next_batch(&mut self) -> Option<Vec<(RecordId, RecordLookupResult)>> {
        let batch = Box::pin(self.lookups.next_batch()).await?;
        let context = &self.session.context;
        let mut results = Vec::with_capacity(batch.len());
        for (id, looked_up) in batch {
            let (before, answer) = match looked_up {
                Ok(both) => both,
                Err(why) => {
                    self.gaps
                        .push(format!("{} was left out. {why}", id.abridged()));
                    results.push((id, Err(why)));
                    continue;
                }
            };
            results.push((id.clone(), answer.clone()));
            let payment = self.session.unnamed_payment(&before);
            let proposal = match answer {
                Ok((record, evidence)) => {
                    if evidence.is_unanswered() {
                        self.note_unanswered(&id, &evidence.provider);
                    }
                    self.propose(record, evidence)
                }
                Err(why) => {
                    self.gaps
                        .push(format!("NOT KNOWN: {id} could not be looked up."));
                    ProposedRecoveryStep::without_provider_look_up(
                        before,
                        &why.to_string(),
                        context,
                    )
                }
            };
            if self.is_for_table || proposal.needs_statement {
                let answer = results.last().and_then(|(_, answer)| answer.as_ref().ok());
                self.unstated.add(payment, answer.map(|(_, lookup)| lookup));
            }
            self.proposals.push(proposal);
        }
        self.unstated.drop_repeats();
        Some(results)
    }

    /// A second charge is looked up for its events. If a payment of the plan stores it, that one stands for it.
    fn drop_charges_with_rows(&mut self) {
        let rows = self
            .proposals
            .iter()
            .map(|proposal| &proposal.record)
            .filter(|record| record.id.as_charge().is_none());
        let stored: BTreeSet<RecordId> = rows
            .filter_map(|record| record.provider_ref.as_ref())
            .map(RecordId::of_charge)
            .collect();
        self.proposals
            .retain(|proposal| !stored.contains(&proposal.record.id));
    }

    /// Adds a gap for a payment without an answer. A provider that is down gets one gap for all of its payments.
    fn note_unanswered(&mut self, id: &RecordId, provider: &ProviderName) {
        let account = self
            .session
            .providers
            .iter()
            .find(|account| account.name() == provider);
        let gap = match account.and_then(|account| account.provider().outage()) {
            Some(outage) if outage.stops_requests() => format!(
                "NOT KNOWN: {provider} was not asked any further, because {outage}. Plan again when it answers."
            ),
            Some(_) | None => format!("NOT KNOWN: the provider did not answer about {id}."),
        };
        if !self.gaps.contains(&gap) {
            self.gaps.push(gap);
        }
    }

    /// Returns the proposed recovery step for a single payment that the operator has named, and messages if the payment
    /// could not be read or looked up. Unlike the steps of [`Self::into_proposals`], this step may be to let the
    /// service retry.
    pub async fn into_proposed_step_for_one_payment(
        mut self,
    ) -> (Option<ProposedRecoveryStep>, Vec<String>) {
        Box::pin(self.add_proposed_statements()).await;
        let proposal = self.proposals.pop();
        (
            proposal.map(ProposedRecoveryStep::showing_withheld_correction),
            self.gaps,
        )
    }

    /// Returns the steps of stated payments. The rest of the incident is no part of their plan, and is not counted.
    pub fn into_stated_proposals(self) -> BulkProposals {
        BulkProposals {
            steps: select_bulk_steps(self.proposals, None).steps,
            left_out: LeftOut::default(),
            rowless: Vec::new(),
            gaps: self.gaps,
        }
    }

    /// Returns the steps of payments that the operator has chosen. A retry is planned only if it was asked for.
    pub async fn into_proposals(self) -> BulkProposals {
        let mut proposals = self.into_proposals_beside(Known::default()).await;
        // Only a plan for all payments knows the size of the incident.
        proposals.left_out.needing_attention = None;
        proposals
    }

    pub(super) async fn into_proposals_beside(mut self, known: Known) -> BulkProposals {
        self.drop_charges_with_rows();
        Box::pin(self.add_proposed_statements()).await;
        let selection = select_bulk_steps(self.proposals, self.proving.map(|proving| proving.step));
        let rest = Box::pin(self.session.rest_of_incident(&selection, known)).await;
        let (left_out, rowless) = rest.unwrap_or_else(|why| {
            self.gaps.push(format!(
                "NOT KNOWN: the charged payments that are left out could not be counted: {why}."
            ));
            Default::default()
        });
        BulkProposals {
            steps: selection.steps,
            left_out,
            rowless,
            gaps: self.gaps,
        }
    }
}
