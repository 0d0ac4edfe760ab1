//! Chooses the payments of a plan for all of them. The console and `unstuck resume --all` both plan from this list.
//!
//! It has the stuck records and the payments with an unknown outcome. Charges without a row follow where webhooks are
//! resent, and finished payments once only corrections are left.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use futures_util::future::{join, join_all};
use guard::uncharged::Chosen;
use monitor::backlog::{
    MAX_BACKLOG_ROWS, UnresolvedPaymentBacklog, has_unknown_outcome, made_during_incident,
};
use monitor::incident::KnownFinding;
use monitor::snapshot::Snapshot;
use monitor::store_error::StoreError;
use payments::answer::DatabaseQueryOutcome;
use payments::ids::RecordId;
use payments::record::Record;
use payments::resume::NamedStep;
use reconcile::is_live_reconciliation_rule;
use reconcile::rule::RuleState;
use store::in_one_message;

use super::rest::Known;
use super::{BulkProposals, PlanningJob};
use crate::act::executor::LookupStorage;
use crate::act::session::OperatorSession;
use crate::clock;
use crate::live::{Reconciler, ReconciliationRunMode};

/// Up to this many abandoned payments are part of a plan over all payments, which may mark them as failed.
pub const MAX_ABANDONED_TO_ASK_ABOUT: usize = 50;

const CORRECTIONS_FOLLOW: &str = "The next plan searches for payments that need a correction, so plan again when this one is done.";

/// What comparing the providers' charges with the rows has found.
#[derive(Debug, Default)]
pub struct Comparison {
    corrections: BTreeSet<RecordId>,
    rowless: Vec<RecordId>,
    findings: Vec<KnownFinding>,
    /// Why there may be more.
    gap: Option<String>,
}

impl Comparison {
    pub fn of(snapshot: &Snapshot) -> Self {
        let rules = snapshot.rules.iter();
        let mut compared = rules.filter(|report| is_live_reconciliation_rule(&report.rule.id));
        let gap = compared.find_map(|report| {
            let RuleState::NotKnown { why } = &report.state else {
                return None;
            };
            Some(format!(
                "NOT KNOWN: more payments may need a step, because {why}."
            ))
        });
        let mut findings = Vec::new();
        for summary in &snapshot.live {
            findings.extend(summary.open_findings().map(|finding| KnownFinding {
                finding: finding.clone(),
                is_acknowledged: false,
            }));
            findings.extend(
                summary
                    .acknowledged_findings
                    .iter()
                    .map(|finding| KnownFinding {
                        finding: finding.clone(),
                        is_acknowledged: true,
                    }),
            );
        }
        Self {
            findings,
            corrections: snapshot.correction_candidates(),
            rowless: snapshot.rowless_operations(),
            gap,
        }
    }
}

/// What the caller of a [`BacklogJob`] has to do next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Need {
    /// Pass a comparison to [`BacklogJob::set_comparison`]. It is costly for a command, so it is asked for only if it matters.
    Comparison,
    /// Run the batches of [`BacklogJob::planning`], which has this many payments to look up.
    Lookups(usize),
    Nothing,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    OpenPayments,
    Corrections,
    Done,
}

pub struct BacklogJob<'a> {
    pub planning: PlanningJob<'a>,
    session: &'a OperatorSession,
    stage: Stage,
    ends_uncharged: bool,
    ids: Vec<RecordId>,
    /// Those among many abandoned payments that are asked about. They stay in the plan only if they get a step.
    tentative: HashSet<RecordId>,
    /// The open payments that a comparison has found not at risk.
    set_aside: HashSet<RecordId>,
    comparison: Option<Comparison>,
    gaps: Vec<String>,
    notes: BacklogNotes,
}

/// What a plan for all payments does not cover.
#[derive(Debug, Default)]
pub struct BacklogNotes {
    /// The number of open payments that were not asked about, because they are known to have no money.
    pub unpaid: usize,
    /// Why the mapping shows no open payments. Only charges without a row can then be found.
    pub why_no_backlog: Option<String>,
    /// Why more charged payments may be left out than were counted.
    pub caveat: Option<String>,
}

impl<'a> BacklogJob<'a> {
    /// Reads the open payments.
    pub async fn start(
        session: &'a OperatorSession,
        step: Option<NamedStep>,
        storage: LookupStorage,
    ) -> Result<Self, StoreError> {
        let (backlog, abandoned) = Box::pin(read_without_abandoned(session)).await?;
        let mut job = Self {
            planning: PlanningJob::new(session, &[], storage).asking_for(step, Chosen::InGroup),
            session,
            stage: Stage::OpenPayments,
            ends_uncharged: matches!(step, Some(NamedStep::Uncharged(_))),
            ids: Vec::new(),
            tentative: HashSet::new(),
            set_aside: HashSet::new(),
            comparison: None,
            gaps: Vec::new(),
            notes: BacklogNotes::default(),
        };
        let mut records = job.listed_records(&backlog)?;
        let set_aside = read_set_aside(session, &backlog).await?;
        job.set_aside = set_aside.iter().map(|record| record.id.clone()).collect();
        let mut asked: Vec<&Record> = set_aside.iter().collect();
        if asked.len() > MAX_ABANDONED_TO_ASK_ABOUT {
            // A shop always has abandoned checkouts. Those of the incident may be declines that it failed to record.
            asked = made_during_incident(&set_aside, &records, backlog.at);
            session.store.keep_possible_declines(&mut asked);
            job.tentative = asked.iter().map(|record| record.id.clone()).collect();
        }
        job.notes.unpaid = abandoned.saturating_sub(asked.len());
        records.extend(asked);
        let mut seen = HashSet::new();
        records.retain(|record| !session.is_offline_payment(record) && seen.insert(&record.id));
        job.ids = records.iter().map(|record| record.id.clone()).collect();
        Ok(job)
    }

    fn listed_records<'b>(
        &mut self,
        backlog: &'b UnresolvedPaymentBacklog,
    ) -> Result<Vec<&'b Record>, StoreError> {
        if let (DatabaseQueryOutcome::Off { why }, DatabaseQueryOutcome::Off { .. }) =
            (&backlog.stuck, &backlog.unknown)
        {
            self.notes.why_no_backlog = Some(why.clone());
        }
        let mut records = Vec::new();
        for answer in [&backlog.stuck, &backlog.unknown] {
            match answer {
                DatabaseQueryOutcome::Known { value: list, .. } => {
                    if list.is_cut_off {
                        self.gaps.push(format!(
                            "NOT KNOWN: only the oldest {MAX_BACKLOG_ROWS} open payments were read. Plan again when this plan is done."
                        ));
                    }
                    records.extend(&list.records);
                }
                DatabaseQueryOutcome::NotKnown { why } => {
                    return Err(StoreError::CannotAnswer { why: why.clone() });
                }
                DatabaseQueryOutcome::Off { .. } => {}
            }
        }
        Ok(records)
    }

    pub fn set_comparison(&mut self, comparison: Comparison) {
        self.comparison = Some(comparison);
    }

    /// Goes on to the next payments, once the caller has met the last need.
    pub fn advance(&mut self) -> Need {
        match self.stage {
            Stage::OpenPayments => self.queue_open_payments(),
            Stage::Corrections => self.queue_corrections(),
            Stage::Done => Need::Nothing,
        }
    }

    fn queue_open_payments(&mut self) -> Need {
        if self.ends_uncharged {
            self.stage = Stage::Done;
            return Need::Lookups(self.planning.queue(self.ids.clone()));
        }
        let takes_rowless = self.session.server.records_rowless_charges();
        match &mut self.comparison {
            // Only a comparison finds a charge without a row, and an empty plan looks like an all-clear.
            None if takes_rowless || self.ids.is_empty() => return Need::Comparison,
            Some(comparison) if takes_rowless => self.ids.append(&mut comparison.rowless),
            Some(_) | None => {}
        }
        self.stage = Stage::Corrections;
        Need::Lookups(self.planning.queue(self.ids.clone()))
    }

    fn queue_corrections(&mut self) -> Need {
        if !self.session.server.allows_corrections {
            return Need::Nothing;
        }
        if self.planning.has_ordinary_steps() {
            self.notes.caveat = Some(CORRECTIONS_FOLLOW.to_owned());
            return Need::Nothing;
        }
        let Some(comparison) = &mut self.comparison else {
            return Need::Comparison;
        };
        for id in &self.ids {
            comparison.corrections.remove(id);
        }
        self.gaps.extend(comparison.gap.take());
        self.stage = Stage::Done;
        let finished = std::mem::take(&mut comparison.corrections);
        Need::Lookups(self.planning.queue(finished.into_iter().collect()))
    }

    pub async fn finish(mut self) -> (BulkProposals, BacklogNotes) {
        let mut findings = None;
        if let Some(comparison) = self.comparison {
            self.notes.caveat = comparison.gap.or(self.notes.caveat);
            findings = Some(comparison.findings);
        }
        self.notes.unpaid += self.planning.drop_without_step(&self.tentative);
        let known = Known {
            findings,
            set_aside: self.set_aside,
        };
        let mut proposals = self.planning.into_proposals_beside(known).await;
        self.gaps.append(&mut proposals.gaps);
        proposals.gaps = self.gaps;
        if !proposals.gaps.is_empty() {
            proposals.left_out.needing_attention = None;
        }
        (proposals, self.notes)
    }
}

/// Reads the open payments, and returns how many were left out as abandoned. A console has compared them with the
/// provider's lists already. A command does that only if it saves many lookups.
async fn read_without_abandoned(
    session: &OperatorSession,
) -> Result<(UnresolvedPaymentBacklog, usize), StoreError> {
    let store = &session.store;
    let loading = (session.providers.iter()).map(|account| account.ensure_state_loaded());
    let (all, _) = in_one_message(join(store.read_backlog(), join_all(loading))).await;
    let all = all?;
    let open = count_unknown(&all).unwrap_or(0);
    if open <= MAX_ABANDONED_TO_ASK_ABOUT || store.sets_payments_aside() {
        return Ok((all, 0));
    }
    for account in &session.providers {
        if account.may_know_abandoned(open, MAX_ABANDONED_TO_ASK_ABOUT)
            && account.unselected_databases.is_empty()
        {
            let reconciler = Reconciler::new(Arc::clone(account), ReconciliationRunMode::Once);
            Box::pin(reconciler.set_aside_payments_without_money(clock::now().0)).await;
        }
    }
    if !store.sets_payments_aside() {
        return Ok((all, 0));
    }
    let rest = store.read_backlog().await?;
    Ok(
        match count_unknown(&rest).map(|left| open.saturating_sub(left)) {
            Some(abandoned) if abandoned > MAX_ABANDONED_TO_ASK_ABOUT => (rest, abandoned),
            Some(_) | None => (all, 0),
        },
    )
}

fn count_unknown(backlog: &UnresolvedPaymentBacklog) -> Option<usize> {
    Some(backlog.unknown.value()?.records.len())
}

async fn read_set_aside(
    session: &OperatorSession,
    backlog: &UnresolvedPaymentBacklog,
) -> Result<Vec<Record>, StoreError> {
    if !session.store.sets_payments_aside() {
        return Ok(Vec::new());
    }
    let mut records = match session.store.open_payments_not_at_risk().await {
        // A service that writes its payment rows last has no open ones.
        Err(StoreError::CannotAnswer { .. }) => Vec::new(),
        read => read?,
    };
    let stuck_after = session.context.policy.stuck_after;
    records.retain(|record| has_unknown_outcome(record, stuck_after, backlog.at));
    Ok(records)
}
