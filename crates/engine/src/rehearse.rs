//! Rehearses resumes on the payments that the service has finished itself. It only reads.

use std::collections::BTreeMap;
use std::slice;

use monitor::store_error::StoreError;
use payments::calibration::{Calibration, CalibrationReport};
use payments::evidence::{Evidence, Observed};
use payments::ids::{ProviderName, RecordId};
use rehearsal::crash::{Crash, Survival};
use rehearsal::history::{History, Operation, Step};
use rehearsal::look_up::{LookUpResult, Problem, Verdict, judge};
use rehearsal::report::{Difference, Report, Tally};
use rehearsal::writes::Scene;

use crate::ask_provider::Basis;
use crate::calibration::calibrate;
use crate::clock;
use crate::look_up::look_up_records;
use crate::session::Session;

/// The number of payments that are looked up together, and share the provider's lists.
const AT_ONCE: usize = 16;

/// The number of charges that were not found and are then read by their stored id, to say why.
const EXPLAINED: usize = 3;

/// The look-ups of a rehearsal. They do not depend on `[finish]`, so several can be compared with them.
#[derive(Debug, Clone)]
pub struct Rehearsal {
    pub history: History,
    /// One result for each operation of the history that has been looked up.
    pub results: Vec<LookUpResult>,
    /// The positions of the operations whose look-up was not calibrated, by the reason.
    uncalibrated: BTreeMap<String, Vec<usize>>,
}

impl Rehearsal {
    /// Samples the history. The session's store must not be used for anything else afterwards.
    pub async fn begin(session: &Session) -> Result<Self, StoreError> {
        Ok(Self {
            history: Box::pin(session.store.history()).await?,
            results: Vec::new(),
            uncalibrated: BTreeMap::new(),
        })
    }

    /// A rehearsal of nothing, for a history that could not be read.
    pub fn without_history(why: &StoreError) -> Self {
        Self {
            history: History {
                gaps: vec![format!(
                    "the finished payments, which could not be read: {why}"
                )],
                ..History::default()
            },
            results: Vec::new(),
            uncalibrated: BTreeMap::new(),
        }
    }

    /// Whether a provider's settings failed their check in any look-up.
    pub fn is_uncalibrated(&self) -> bool {
        !self.uncalibrated.is_empty()
    }

    /// Looks up the next operations that have no result yet.
    pub async fn look_up_next(&mut self, session: &Session) -> Result<(), StoreError> {
        let first = self.results.len();
        let rest = self.history.operations.get(first..).unwrap_or_default();
        let Some(operations) = rest.chunks(AT_ONCE).next() else {
            return Ok(());
        };
        let found = look_up(session, operations, self.history.crash).await?;
        for (nth, (result, evidence)) in (first..).zip(found) {
            if let Some(Calibration::Failed { why }) = evidence.and_then(|one| one.calibration())
                && !result.is_unanswered()
            {
                self.uncalibrated.entry(why).or_default().push(nth);
            }
            self.results.push(result);
        }
        if self.results.len() == self.history.operations.len() {
            self.explain_missing_charges(session).await?;
            let charges = self
                .results
                .iter()
                .map(|one| Some(one.charge.as_ref()?.provider_ref.clone()));
            let charges: Vec<_> = charges.collect();
            session
                .store
                .add_payments_of_charges(&mut self.history, &charges)
                .await?;
        }
        Ok(())
    }

    async fn explain_missing_charges(&mut self, session: &Session) -> Result<(), StoreError> {
        let crash = self.history.crash;
        let all = self.history.operations.iter().zip(&mut self.results);
        let missing = all.filter(|(operation, result)| {
            result.verdict == Verdict::Differs(Problem::NotFound)
                && operation.detail.record.provider_ref.is_some()
                && crash.provider_id == Survival::Lost
        });
        for (operation, result) in missing.take(EXPLAINED) {
            let again = look_up(
                session,
                slice::from_ref(operation),
                crash.with_provider_id(),
            )
            .await?;
            for (with_id, _) in again {
                result.explain(with_id);
            }
        }
        Ok(())
    }

    /// Returns what calibration has learned about each provider that found a charge.
    pub async fn calibrations(
        &self,
        session: &Session,
    ) -> BTreeMap<ProviderName, CalibrationReport> {
        let mut reports = BTreeMap::new();
        for provider in &session.providers {
            let mut all = self.history.operations.iter().zip(&self.results);
            if all.any(|(operation, result)| {
                result.charge.is_some()
                    && operation.detail.record.provider.as_ref() == Some(provider.name())
            }) {
                let report = Box::pin(calibrate(&session.store, provider.provider())).await;
                reports.insert(provider.name().clone(), report);
            }
        }
        reports
    }

    /// Compares the `[finish]` of a session with the service's rows, and counts the results.
    pub async fn report(&self, session: &Session) -> Result<Report, StoreError> {
        let mut tally = Tally::new(&self.history);
        tally.add_look_ups(&self.results, &session.context, clock::now().0);
        for (why, operations) in &self.uncalibrated {
            tally.add_failed_calibration(operations, why);
        }
        let mistake = session.store.finish_mistake().await?;
        let charges: Vec<Option<&Observed>> =
            self.results.iter().map(|one| one.charge.as_ref()).collect();
        for step in Step::ALL {
            let scene = Scene::new(&self.history, step, &charges);
            match session.store.planned_step(step, &scene.inputs()).await? {
                Some(planned) => scene.compare(&planned, &mut tally),
                None => scene.note_unwritten_step(&mut tally),
            }
        }
        if let Some(mistake) = mistake {
            let difference = Difference {
                table: self
                    .history
                    .main_table()
                    .map(|table| table.name.clone())
                    .unwrap_or_default(),
                column: Some("*".to_owned()),
                detail: "[finish] cannot be installed, so no payment would be finished.".to_owned(),
                fix: format!("{mistake}."),
                step: Some(Step::Adopt),
                ..Difference::default()
            };
            tally.differ(0..self.results.len(), difference);
        }
        Ok(tally.finish())
    }
}

/// Makes the look-ups that a resume would make after this crash, and judges them.
async fn look_up(
    session: &Session,
    operations: &[Operation],
    crash: Crash,
) -> Result<Vec<(LookUpResult, Option<Evidence>)>, StoreError> {
    let Session { store, context, .. } = session;
    store.rewind(operations, crash);
    let ids: Vec<RecordId> = operations
        .iter()
        .map(|one| one.detail.record.id.clone())
        .collect();
    let crashed = store.facts_of(&ids).await?.into_iter().flatten().collect();
    let found = Box::pin(look_up_records(
        store,
        &session.providers,
        &context.operator,
        crashed,
        Basis::Fresh,
    ))
    .await;
    let judge_one = |operation: &Operation| {
        let mut all = found.iter();
        let Some(own) = all.find(|one| one.facts.detail.record.id == operation.detail.record.id)
        else {
            return (
                LookUpResult::not_asked("its rows no longer exist".to_owned()),
                None,
            );
        };
        match &own.evidence {
            Ok(evidence) => (
                judge(operation, &own.facts.detail, evidence, context),
                Some(evidence.clone()),
            ),
            Err(why) => (LookUpResult::not_asked(why.to_string()), None),
        }
    };
    Ok(operations.iter().map(judge_one).collect())
}
