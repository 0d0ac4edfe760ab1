//! Calibrates a provider by looking up payments that are known to be paid, and caches the result.

mod locations;
mod saved;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, MutexGuard, PoisonError};

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use payments::calibration::probe::{Answer, PaidRow, Probe, SAMPLES, Subject, judge};
use payments::calibration::{Calibration, CalibrationReport};
use payments::evidence::{LookupOutcome, LookupStep, Mode, Observed};
use payments::ids::ProviderRef;
use payments::links::{LinkColumn, Links};
use payments::query::Query;

use super::adapter::{Adapter, LookUp, Shape};
use super::ask::Trace;
use super::clock;
use super::http::HttpProvider;
use super::inspect::Wrappers;
use super::object::PARENT;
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
    /// The directory in which a calibration is kept that cannot be repeated at once.
    pub directory: Option<PathBuf>,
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
    pub fn adopt_calibration(&self, mut report: CalibrationReport) {
        let mut calibrations = self.calibrations();
        if report.found > 0 {
            let known = &calibrations.adapter.locations;
            report.locations.extend(known.iter().cloned());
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
        let saved = self.saved_calibration(database, rows);
        let report = match saved {
            Some(report) => report,
            None => self.calibrate_afresh(database, rows, mode).boxed().await,
        };
        self.adopt_calibration(report.clone());
        report
    }

    async fn calibrate_afresh(
        &self,
        database: &str,
        rows: &[PaidRow],
        mode: ExpectedMode,
    ) -> CalibrationReport {
        let (samples, others) = rows.split_at(rows.len().min(SAMPLES));
        let mut adapter = Adapter::clone(&self.declared);
        let (mut probes, steps) = self.probe_all(samples, &self.adapter()).await;
        if let Some((linked, found)) = self.find_reference(&probes).await {
            (adapter, probes) = (linked, found);
        }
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
        let learned = adapter.calibrated(&judge(&subject, &probes, clock::now()));
        let blind = probes.iter_mut().take(BLIND_SAMPLES);
        join_all(blind.map(|probe| self.probe_without_id(probe, &learned))).await;
        let mut report = judge(&subject, &probes, clock::now());
        if !adapter.main.fields.price.is_empty() && probes.iter().any(has_passed_on_fee) {
            report.objects.insert(PARENT.to_owned());
        }
        match &mut report.calibration {
            Calibration::Failed { why } => {
                why.extend(refusal(&probes, &steps));
                why.extend(reference_advice(&adapter, &probes));
            }
            Calibration::Confirmed => {
                report.locations = self.all_locations(learned, others).await;
                self.save_calibration(&report, samples);
            }
            Calibration::NoPaidRows => {}
        }
        report
    }

    /// Looks up the rows, and returns the results up to the first that got no response.
    async fn probe_all<'r>(
        &self,
        rows: impl IntoIterator<Item = &'r PaidRow>,
        adapter: &Adapter,
    ) -> (Vec<Probe<'r>>, Vec<LookupStep>) {
        let turn = self.check_pause();
        let mut probing = Vec::new();
        for row in rows {
            let turn = turn.clone();
            probing.push(async move {
                let mut steps = Vec::new();
                let answer = match turn {
                    Ok(()) => self.probe(row, adapter, &mut steps).await,
                    Err(why) => Answer::Unanswered(why),
                };
                (Probe { row, answer }, steps)
            });
        }
        let (mut probes, mut steps) = (Vec::new(), Vec::new());
        for (probe, own) in join_all(probing).await {
            let is_unanswered = matches!(probe.answer, Answer::Unanswered(_));
            probes.push(probe);
            steps.extend(own);
            if is_unanswered {
                break;
            }
        }
        (probes, steps)
    }

    async fn probe(&self, row: &PaidRow, adapter: &Adapter, steps: &mut Vec<LookupStep>) -> Answer {
        let stored = row.provider_ref.as_ref().filter(|_| adapter.asks_by_id());
        if let Some(id) = stored {
            let answer = self.probe_by_id(row, id, steps).await;
            if answer != Answer::Missing {
                return answer;
            }
        }
        let blind = row.query_without_id(&adapter.links);
        let other_kind = stored.and_then(|id| adapter.unsupported_id(id));
        if stored.is_some() && other_kind.is_none() && adapter.main.fields.checkout.is_empty() {
            return Answer::Missing;
        }
        let hits = match self.outcome_of(&blind, adapter).await {
            LookupOutcome::Found { observed, .. } => observed,
            LookupOutcome::Unreachable { why, .. } if stored.is_none() => {
                return Answer::Unanswered(why);
            }
            LookupOutcome::NotFound { .. } | LookupOutcome::Unreachable { .. } => Vec::new(),
        };
        let is_stored = |hit: &&Observed| row.provider_ref.as_ref().is_some_and(|id| hit.is(id));
        let fits = |hit: &Observed| {
            is_stored(&hit) || row.money.as_ref().is_none_or(|ours| *ours == hit.money())
        };
        match (stored, hits.iter().find(is_stored), other_kind) {
            (None, ..) if hits.is_empty() => Answer::Missing,
            (None, ..) if hits.iter().any(fits) => Answer::FoundWithoutId,
            (None, ..) => Answer::AnotherCharge,
            // The checkout cannot be read, but its payment names it.
            (Some(_), Some(hit), _) => self.probe_by_id(row, &hit.provider_ref, steps).await,
            (Some(_), None, None) => Answer::Missing,
            (Some(_), None, Some(why)) => {
                match hits.iter().find(|hit| !hit.is_unattributed() && fits(hit)) {
                    Some(hit) => self.probe_by_id(row, &hit.provider_ref, steps).await,
                    None => Answer::OtherKindOfId(why),
                }
            }
        }
    }

    async fn probe_by_id(
        &self,
        row: &PaidRow,
        id: &ProviderRef,
        steps: &mut Vec<LookupStep>,
    ) -> Answer {
        let found = self.inspect_now(id, row.account.as_ref(), Wrappers::All, steps);
        match found.await {
            Ok(Some(inspected)) => Answer::Found(Box::new(inspected)),
            Ok(None) => Answer::Missing,
            Err(why) => Answer::Unanswered(why),
        }
    }

    /// Asks for a charge that was found by its id with the look-ups that would prove its absence.
    async fn probe_without_id(&self, probe: &mut Probe<'_>, adapter: &Adapter) {
        let Answer::Found(inspected) = &probe.answer else {
            return;
        };
        let blind = probe.row.query_without_id(&adapter.links);
        let mut by_our_ids = adapter.clone();
        let can_be_sent = |look_up: &LookUp| {
            let mut ids = look_up.path.ids();
            ids.all(|id| id.value(&blind, adapter.key_encoding).is_some())
        };
        by_our_ids.look_ups.retain(|look_up| {
            look_up.matched.is_some() && look_up.is_complete() && can_be_sent(look_up)
        });
        if by_our_ids.look_ups.is_empty() {
            return;
        }
        let is_same = |hit: &Observed| hit.is_same_charge(&inspected.charge);
        probe.answer = match self.outcome_of(&blind, &by_our_ids).await {
            LookupOutcome::Found { observed, .. } if observed.iter().any(is_same) => return,
            LookupOutcome::Found { .. } | LookupOutcome::NotFound { .. } => {
                Answer::FoundOnlyByStoredId(inspected.clone())
            }
            LookupOutcome::Unreachable { why, .. } => Answer::Unanswered(why),
        };
    }

    /// Tries our other ids as the reference, where no charge can be read by a stored id and our
    /// payment's id does not find them. Returns the adapter that finds all rows, with its results.
    async fn find_reference<'r>(&self, probes: &[Probe<'r>]) -> Option<(Adapter, Vec<Probe<'r>>)> {
        const COLUMNS: [LinkColumn; 4] = [
            LinkColumn::Reference,
            LinkColumn::OrderCode,
            LinkColumn::Order,
            LinkColumn::Key,
        ];
        let declared = &self.declared;
        let is_missed =
            |one: &Probe<'_>| matches!(one.answer, Answer::Missing | Answer::AnotherCharge);
        let has_id = |one: &Probe<'_>| declared.asks_by_id() && one.row.provider_ref.is_some();
        let is_by_payment = |one: &LookUp| one.matched == Some(Id::Payment);
        let missed = probes.iter().find(|one| is_missed(one))?.row;
        if probes.iter().any(has_id)
            || !declared.links.is_empty()
            || !declared.look_ups.iter().any(is_by_payment)
        {
            return None;
        }
        let mut tried = vec![missed.value(LinkColumn::Payment), None];
        for column in COLUMNS {
            if tried.contains(&missed.value(column)) {
                continue;
            }
            tried.push(missed.value(column));
            let linked = declared.with_reference(column)?;
            let mut by_reference = linked.clone();
            by_reference.look_ups.retain(|one| one.matched.is_some());
            let rows = probes.iter().map(|one| one.row);
            let (found, _) = self.probe_all(rows, &by_reference).await;
            if found.iter().all(Probe::is_found) {
                return Some((linked, found));
            }
        }
        None
    }

    async fn outcome_of(&self, query: &Query, adapter: &Adapter) -> LookupOutcome {
        let mut asking = self.asking(std::slice::from_ref(query), adapter);
        asking.outcome(query, &mut Trace::new()).await
    }
}

/// Whether a sampled charge agrees with its row only because a fee of the customer's was left out.
/// Such a charge has a captured amount, which the provider itself does not report.
fn has_passed_on_fee(probe: &Probe<'_>) -> bool {
    matches!(&probe.answer, Answer::Found(found) if found.charge.money.captured.is_some())
}

/// Names a request that the key was not allowed to make, if a paid payment was not found.
fn refusal(probes: &[Probe<'_>], steps: &[LookupStep]) -> Option<String> {
    probes.iter().find(|one| one.answer == Answer::Missing)?;
    let step = steps.iter().find(|step| step.answered.starts_with("403"))?;
    Some(format!(" The key also needs the right for {}.", step.asked))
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
