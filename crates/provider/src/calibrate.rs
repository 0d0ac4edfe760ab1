//! Calibrates a provider by looking up payments that are known to be paid, and caches the result.

use std::collections::BTreeMap;
use std::sync::{Arc, MutexGuard, PoisonError};

use futures_util::future::join_all;
use payments::calibration::probe::{Answer, PaidRow, Probe, Subject, judge};
use payments::calibration::{Calibration, CalibrationReport};
use payments::evidence::{LookupOutcome, Mode};
use payments::links::Links;
use payments::query::Query;

use super::adapter::{Adapter, LookUp, Shape};
use super::ask::Trace;
use super::clock;
use super::http::HttpProvider;
use super::inspect::Wrappers;
use super::template::Id;

/// The number of sampled payments that are also looked for without their stored id.
const BLIND_SAMPLES: usize = 2;

/// The calibrations of a provider's account.
#[derive(Debug)]
pub(super) struct Calibrations {
    /// The adapter with the links of the last successful calibration.
    pub adapter: Arc<Adapter>,
    /// The reports, by database.
    pub reports: BTreeMap<String, CalibrationReport>,
}

/// The mode that charges should be in.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ExpectedMode {
    /// The mode that the configuration declares.
    pub declared: Option<Mode>,
    /// The mode that the kind of environment suggests. It counts only while no paid payment shows
    /// otherwise.
    pub assumed: Option<Mode>,
}

impl HttpProvider {
    fn calibrations(&self) -> MutexGuard<'_, Calibrations> {
        self.calibrations
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the adapter with the links that calibration has learned.
    pub(super) fn adapter(&self) -> Arc<Adapter> {
        Arc::clone(&self.calibrations().adapter)
    }

    pub(super) fn is_calibrated(&self) -> bool {
        let calibrations = self.calibrations();
        let mut reports = calibrations.reports.values();
        reports.any(|report| report.calibration == Calibration::Confirmed)
    }

    /// The declared and the learned links.
    pub fn links(&self) -> Links {
        self.adapter().links.clone()
    }

    /// The calibration for a database, while it is current.
    pub fn calibration(&self, database: &str) -> Option<CalibrationReport> {
        let report = self.calibrations().reports.get(database).cloned();
        report.filter(|report| report.is_current(clock::now()))
    }

    /// Uses a calibration from now on, such as one that an earlier run saved.
    pub fn adopt_calibration(&self, report: CalibrationReport) {
        let mut calibrations = self.calibrations();
        if report.found > 0 {
            calibrations.adapter = Arc::new(self.declared.calibrated(&report));
        }
        calibrations.reports.insert(report.database.clone(), report);
    }

    /// Looks up a few paid rows, and uses the resulting calibration for later look-ups.
    pub async fn calibrate(
        &self,
        database: &str,
        rows: &[PaidRow],
        mode: ExpectedMode,
    ) -> CalibrationReport {
        let mut probes: Vec<Probe<'_>> = Vec::new();
        let turn = if rows.is_empty() {
            Ok(())
        } else {
            self.check_pause()
        };
        let mut probing = Vec::new();
        for (nth, row) in rows.iter().enumerate() {
            let turn = turn.clone();
            probing.push(async move {
                match turn {
                    Ok(()) => self.probe(row, nth).await,
                    Err(why) => Probe::unanswered(row, why),
                }
            });
        }
        for probe in join_all(probing).await {
            let is_unanswered = matches!(probe.answer, Answer::Unanswered(_));
            probes.push(probe);
            if is_unanswered {
                break;
            }
        }
        let adapter = &self.declared;
        let subject = Subject {
            provider: adapter.name.clone(),
            database: database.to_owned(),
            secret_variable: adapter.auth.as_ref().map(|auth| auth.variable.clone()),
            key_mode: self.key_mode,
            declared_mode: mode.declared,
            assumed_mode: mode.assumed,
            declared_links: adapter.links_to_check(),
            default_links: adapter.default_links(),
            learns_links: !adapter.link_fields.is_empty(),
            proves_by_time: adapter.look_ups.iter().any(|one| one.matched.is_none()),
        };
        let mut report = judge(&subject, &probes, clock::now());
        if let Calibration::Failed { why } = &mut report.calibration {
            why.extend(reference_advice(adapter, &probes));
        }
        self.adopt_calibration(report.clone());
        report
    }

    async fn probe<'r>(&self, row: &'r PaidRow, nth: usize) -> Probe<'r> {
        let adapter = self.adapter();
        let blind = row.query_without_id(&adapter.links);
        let stored = row.provider_ref.as_ref().filter(|_| adapter.asks_by_id());
        let Some(id) = stored else {
            let answer = match self.outcome_of(&blind, &adapter).await {
                LookupOutcome::Found { .. } => Answer::FoundWithoutId,
                LookupOutcome::NotFound { .. } => Answer::Missing,
                LookupOutcome::Unreachable { why, .. } => Answer::Unanswered(why),
            };
            return Probe { row, answer };
        };
        let account = row.account.as_ref();
        let inspected = match self.inspect_now(id, account, Wrappers::All).await {
            Ok(Some(inspected)) => Box::new(inspected),
            Ok(None) => {
                let answer = Answer::Missing;
                return Probe { row, answer };
            }
            Err(why) => return Probe::unanswered(row, why),
        };
        // Absence is proven by these look-ups, so they have to find a charge that exists.
        let mut by_our_ids = Adapter::clone(&adapter);
        let can_be_sent = |look_up: &LookUp| {
            let mut ids = look_up.path.ids();
            ids.all(|id| id.value(&blind, adapter.key_encoding).is_some())
        };
        by_our_ids.look_ups.retain(|look_up| {
            look_up.matched.is_some() && look_up.is_complete() && can_be_sent(look_up)
        });
        if nth >= BLIND_SAMPLES || by_our_ids.look_ups.is_empty() {
            let answer = Answer::Found(inspected);
            return Probe { row, answer };
        }
        let answer = match self.outcome_of(&blind, &by_our_ids).await {
            LookupOutcome::Found { observed, .. } if observed.iter().any(|hit| hit.is(id)) => {
                Answer::Found(inspected)
            }
            LookupOutcome::Found { .. } | LookupOutcome::NotFound { .. } => {
                Answer::FoundOnlyByStoredId(inspected)
            }
            LookupOutcome::Unreachable { why, .. } => Answer::Unanswered(why),
        };
        Probe { row, answer }
    }

    async fn outcome_of(&self, query: &Query, adapter: &Adapter) -> LookupOutcome {
        let mut asking = self.asking(std::slice::from_ref(query), adapter);
        asking.outcome(query, &mut Trace::new()).await
    }
}

/// Names the likeliest fix where a provider that is asked by our reference misses a paid payment.
fn reference_advice(adapter: &Adapter, probes: &[Probe<'_>]) -> Option<String> {
    let is_missed = |probe: &Probe<'_>| {
        matches!(
            probe.answer,
            Answer::Missing | Answer::FoundOnlyByStoredId(_)
        )
    };
    let is_by_reference =
        |one: &LookUp| one.shape == Shape::One && one.matched != Some(Id::ProviderRef);
    (probes.iter().any(is_missed) && adapter.look_ups.iter().any(is_by_reference)).then(|| {
        let name = &adapter.name;
        let caveat = adapter.caveats.not_found.as_deref().unwrap_or_default();
        let advice = format!(
            " Also check that `reference` in [providers.{name}] names the id that your service \
             sends. {caveat}"
        );
        advice.trim_end().to_owned()
    })
}
