//! Calibrates a provider by looking up payments that are known to be paid, and caches the result.

mod locations;
mod saved;

use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use payments::calibration::ProviderCalibrationReport;
use payments::calibration::probe::{
    CALIBRATION_SAMPLE_SIZE, CalibrationTarget, KnownPaidPaymentLookup, PaidPaymentSample,
    PaidRowLookupOutcome, build_calibration_report,
};
use payments::environment::LiveOrTestMode;
use payments::evidence::{
    FirstRow, LookUpCalibrationResult, LookupOutcome, LookupTraceEntry, ObservedCharge, ResponseUse,
};
use payments::ids::ProviderRef;
use payments::links::{ChargeFieldLinks, ChargeLinkColumn};
use payments::query::{ProviderLookUpQuery, TimeWindow};
use payments::time::Seconds;

use crate::adapter::object::PARENT_JSON_FIELD;
use crate::adapter::template::LookupIdKind;
use crate::adapter::{Adapter, LookupDefinition, LookupResponseShape};
use crate::clock;
use crate::http::HttpProvider;
use crate::inspect::WrapperObjectsToFetch;
use crate::lookup::ask::{ListedSamples, LookupRequestLog};

/// The number of sampled paid payments that calibration also looks up without their stored charge id.
const SAMPLES_CHECKED_WITHOUT_CHARGE_ID: usize = 2;

/// How long before its row was written, or after it last changed, the charge of a sample is expected.
const SAMPLE_MARGIN: Seconds = Seconds(60);

/// The mode, live or test, that charges are expected to be in.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ExpectedLiveOrTestMode {
    /// The mode, live or test, that is set explicitly in the configuration.
    pub declared: Option<LiveOrTestMode>,
    /// The mode, live or test, that is assumed from the kind of environment, such as production. It applies only until
    /// the charge of a paid payment shows another mode.
    pub assumed: Option<LiveOrTestMode>,
}

impl HttpProvider {
    pub(super) fn has_confirmed_calibration(&self) -> bool {
        let calibrations = self.lock_calibrations();
        let mut reports = calibrations.reports.values();
        reports.any(|report| report.calibration == LookUpCalibrationResult::Confirmed)
    }

    /// Returns when the shop writes its rows, as far as the calibrated payments show.
    pub fn first_row(&self) -> FirstRow {
        let calibrations = self.lock_calibrations();
        if calibrations
            .reports
            .values()
            .any(|report| report.rows_follow_charges)
        {
            return FirstRow::PerhapsAfterCharge;
        }
        FirstRow::BeforeCharge
    }

    /// Returns which field of the provider's charges holds each of our ids, as configured or as detected by test
    /// lookups of paid payments (calibration).
    pub fn charge_fields_holding_our_ids(&self) -> ChargeFieldLinks {
        self.adapter_with_detected_id_fields().links.clone()
    }

    /// Returns the result of the provider's calibration (a test lookup of known paid payments) for a database, unless
    /// that result has expired.
    pub fn unexpired_calibration_report(
        &self,
        database: &str,
    ) -> Option<ProviderCalibrationReport> {
        let report = self.lock_calibrations().reports.get(database).cloned();
        report.filter(|report| report.is_still_valid(clock::now()))
    }

    /// Stores a calibration report, such as one that an earlier run saved, and applies it to all later provider
    /// lookups.
    pub fn apply_calibration(&self, mut report: ProviderCalibrationReport) {
        let mut calibrations = self.lock_calibrations();
        if report.found > 0 {
            let known = &calibrations.adapter.locations;
            report.locations.extend(known.iter().cloned());
            calibrations.adapter = Arc::new(self.declared.with_calibration_applied(&report));
        }
        calibrations.reports.insert(report.database.clone(), report);
    }

    /// Looks up a few paid payments at the provider, and uses the resulting calibration for later lookups. A result
    /// that older rows may still overturn is left for the caller to apply.
    pub async fn calibrate_on_paid_payments(
        &self,
        database: &str,
        rows: &[PaidPaymentSample],
        mode: ExpectedLiveOrTestMode,
    ) -> ProviderCalibrationReport {
        let saved = self.load_saved_calibration_report(database, rows);
        let report = match saved {
            Some(report) => report,
            None => {
                self.calibrate_with_test_lookups(database, rows, mode)
                    .boxed()
                    .await
            }
        };
        if report.late_since.is_none() {
            self.apply_calibration(report.clone());
        }
        report
    }

    async fn calibrate_with_test_lookups(
        &self,
        database: &str,
        rows: &[PaidPaymentSample],
        mode: ExpectedLiveOrTestMode,
    ) -> ProviderCalibrationReport {
        let (samples, others) = rows.split_at(rows.len().min(CALIBRATION_SAMPLE_SIZE));
        let mut adapter = Adapter::clone(&self.declared);
        let (mut probes, steps) = self
            .look_up_paid_sample_payments(samples, &self.adapter_with_detected_id_fields())
            .await;
        if let Some((linked, found)) = self.detect_merchant_reference_column(&probes).await {
            (adapter, probes) = (linked, found);
        }
        let subject = CalibrationTarget {
            provider: adapter.name.clone(),
            database: database.to_owned(),
            secret_variable: adapter.auth.as_ref().map(|auth| auth.variable.clone()),
            key_mode: self.key_mode,
            declared_mode: mode.declared,
            assumed_mode: mode.assumed,
            declared_links: adapter.id_links_visible_on_fetched_charge(),
            default_links: adapter.default_id_field_mappings(),
            learns_links: !adapter.link_fields.is_empty(),
            proves_by_time: adapter.look_ups.iter().any(|one| one.matched.is_none()),
        };
        let learned = adapter.with_calibration_applied(&build_calibration_report(
            &subject,
            &probes,
            clock::now(),
        ));
        let blind = probes.iter_mut().take(SAMPLES_CHECKED_WITHOUT_CHARGE_ID);
        join_all(blind.map(|probe| self.check_charge_is_found_by_our_ids(probe, &learned))).await;
        let mut report = build_calibration_report(&subject, &probes, clock::now());
        if !adapter.main.fields.price.is_empty() && probes.iter().any(has_customer_paid_fee) {
            report.objects.insert(PARENT_JSON_FIELD.to_owned());
        }
        match &mut report.calibration {
            LookUpCalibrationResult::Failed { why } => {
                why.extend(missing_permission_advice(&probes, &steps));
                why.extend(reference_setting_advice(&adapter, &probes));
            }
            LookUpCalibrationResult::Confirmed => {
                report.locations = self.discover_merchant_locations(learned, others).await;
                self.save_calibration(&report, samples);
            }
            LookUpCalibrationResult::NoPaidRows => {}
        }
        report
    }

    /// Looks up paid payments at the provider, and returns the results up to the first that got no response.
    async fn look_up_paid_sample_payments<'r>(
        &self,
        rows: impl IntoIterator<Item = &'r PaidPaymentSample>,
        adapter: &Adapter,
    ) -> (Vec<KnownPaidPaymentLookup<'r>>, Vec<LookupTraceEntry>) {
        let rows: Vec<&PaidPaymentSample> = rows.into_iter().collect();
        let listed = &Box::pin(self.list_samples(&rows, adapter)).await;
        let mut probing = Vec::new();
        for row in rows {
            probing.push(async move {
                let mut steps = Vec::new();
                let answer = self
                    .look_up_paid_sample_payment(row, adapter, listed, &mut steps)
                    .await;
                (KnownPaidPaymentLookup { row, answer }, steps)
            });
        }
        let (mut probes, mut steps) = (Vec::new(), Vec::new());
        for (probe, own) in join_all(probing).await {
            let is_unanswered = matches!(probe.answer, PaidRowLookupOutcome::Unanswered(_));
            probes.push(probe);
            steps.extend(own);
            if is_unanswered {
                break;
            }
        }
        (probes, steps)
    }

    async fn list_samples(&self, rows: &[&PaidPaymentSample], adapter: &Adapter) -> ListedSamples {
        let (mut ids, mut times) = (Vec::new(), Vec::new());
        for row in rows.iter().filter(|row| row.account.is_none()) {
            if let Some(id) = &row.provider_ref
                && adapter.object_kind_for_id(id).name.is_empty()
            {
                ids.push(id);
                times.extend([row.created_at, row.changed_at]);
            }
        }
        // A single charge is read as quickly by its id.
        let (Some(from), Some(to), 2..) = (times.iter().min(), times.iter().max(), ids.len())
        else {
            return ListedSamples::default();
        };
        let period = TimeWindow {
            from: SAMPLE_MARGIN.before(*from),
            to: SAMPLE_MARGIN.after(*to),
        };
        self.runner(&[], adapter).list_samples(&ids, period).await
    }

    async fn look_up_paid_sample_payment(
        &self,
        row: &PaidPaymentSample,
        adapter: &Adapter,
        listed: &ListedSamples,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> PaidRowLookupOutcome {
        let stored = if adapter.has_lookup_by_id() {
            row.provider_ref.as_ref()
        } else {
            None
        };
        if let Some(id) = stored {
            let answer = self
                .look_up_sample_by_charge_id(row, id, listed, steps)
                .await;
            if answer != PaidRowLookupOutcome::Missing {
                return answer;
            }
        }
        let blind = row.provider_query_without_charge_id(&adapter.links);
        let other_kind = stored.and_then(|id| adapter.explain_unsupported_id(id));
        if stored.is_some() && other_kind.is_none() && adapter.main.fields.checkout.is_empty() {
            return PaidRowLookupOutcome::Missing;
        }
        let charges = match self.look_up_using_adapter(&blind, adapter).await {
            LookupOutcome::Found { observed, .. } => observed,
            LookupOutcome::Unreachable { why, .. } if stored.is_none() => {
                return PaidRowLookupOutcome::Unanswered(why);
            }
            LookupOutcome::NotFound { .. } | LookupOutcome::Unreachable { .. } => Vec::new(),
        };
        let is_stored = |charge: &&ObservedCharge| {
            row.provider_ref
                .as_ref()
                .is_some_and(|id| charge.is_known_by_id(id))
        };
        let fits = |charge: &ObservedCharge| {
            is_stored(&charge)
                || row
                    .money
                    .as_ref()
                    .is_none_or(|ours| *ours == charge.money())
        };
        let is_linked =
            |charge: &ObservedCharge| !charge.is_matched_only_by_amount_and_time() && fits(charge);
        match (stored, charges.iter().find(is_stored), other_kind) {
            (None, ..) if charges.is_empty() => PaidRowLookupOutcome::Missing,
            (None, ..) if charges.iter().any(is_linked) => PaidRowLookupOutcome::FoundWithoutId,
            (None, ..) if charges.iter().any(fits) => PaidRowLookupOutcome::FoundOnlyByAmount,
            (None, ..) => PaidRowLookupOutcome::AnotherCharge,
            // The checkout cannot be read, but its payment names it.
            (Some(_), Some(charge), _) => {
                self.look_up_sample_by_charge_id(row, &charge.provider_ref, listed, steps)
                    .await
            }
            (Some(_), None, None) => PaidRowLookupOutcome::Missing,
            (Some(_), None, Some(why)) => match charges.iter().find(|charge| is_linked(charge)) {
                Some(charge) => {
                    self.look_up_sample_by_charge_id(row, &charge.provider_ref, listed, steps)
                        .await
                }
                None => PaidRowLookupOutcome::OtherKindOfId(why),
            },
        }
    }

    async fn look_up_sample_by_charge_id(
        &self,
        row: &PaidPaymentSample,
        id: &ProviderRef,
        listed: &ListedSamples,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> PaidRowLookupOutcome {
        let found = self.inspect_with_wrappers(
            id,
            row.account.as_ref(),
            WrapperObjectsToFetch::All,
            listed,
            steps,
        );
        match found.await {
            Ok(Some(inspected)) => PaidRowLookupOutcome::Found(Box::new(inspected)),
            Ok(None) => PaidRowLookupOutcome::Missing,
            Err(why) => PaidRowLookupOutcome::Unanswered(why),
        }
    }

    /// Checks that a charge which was found by its stored id is also found without it, by the lookups that are relied
    /// on to prove that a charge is absent.
    async fn check_charge_is_found_by_our_ids(
        &self,
        probe: &mut KnownPaidPaymentLookup<'_>,
        adapter: &Adapter,
    ) {
        let PaidRowLookupOutcome::Found(inspected) = &probe.answer else {
            return;
        };
        let blind = probe.row.provider_query_without_charge_id(&adapter.links);
        let mut by_our_ids = adapter.clone();
        let can_be_sent = |lookup: &LookupDefinition| {
            let mut ids = lookup.path.id_placeholders();
            ids.all(|id| {
                id.id_value_of_payment(&blind, adapter.key_encoding)
                    .is_some()
            })
        };
        let proves_absence = |lookup: &LookupDefinition| {
            lookup.matched.is_some() && lookup.returns_all_payment_charges() && can_be_sent(lookup)
        };
        if !adapter.look_ups.iter().any(proves_absence) {
            return;
        }
        // A search may answer with ids alone, and their charges are then read by id.
        by_our_ids
            .look_ups
            .retain(|lookup| proves_absence(lookup) || lookup.is_by_provider_id());
        let is_same = |charge: &ObservedCharge| charge.is_same_charge(&inspected.charge);
        probe.answer = match self.look_up_using_adapter(&blind, &by_our_ids).await {
            LookupOutcome::Found { observed, .. } if observed.iter().any(is_same) => return,
            LookupOutcome::Found { .. } | LookupOutcome::NotFound { .. } => {
                PaidRowLookupOutcome::FoundOnlyByStoredId(inspected.clone())
            }
            LookupOutcome::Unreachable { why, .. } => PaidRowLookupOutcome::Unanswered(why),
        };
    }

    /// Finds out which of our other ids the provider stores as the merchant reference, if no charge can be fetched by a
    /// stored id and searching by our payment id finds none. Returns the adapter variant that finds all sampled
    /// payments, with its lookup results.
    async fn detect_merchant_reference_column<'r>(
        &self,
        probes: &[KnownPaidPaymentLookup<'r>],
    ) -> Option<(Adapter, Vec<KnownPaidPaymentLookup<'r>>)> {
        const MERCHANT_REFERENCE_CANDIDATES: [ChargeLinkColumn; 4] = [
            ChargeLinkColumn::Reference,
            ChargeLinkColumn::OrderCode,
            ChargeLinkColumn::Order,
            ChargeLinkColumn::Key,
        ];
        let declared = &self.declared;
        let is_missed = |one: &KnownPaidPaymentLookup<'_>| {
            matches!(
                one.answer,
                PaidRowLookupOutcome::Missing | PaidRowLookupOutcome::AnotherCharge
            )
        };
        let has_id = |one: &KnownPaidPaymentLookup<'_>| {
            declared.has_lookup_by_id() && one.row.provider_ref.is_some()
        };
        let is_by_payment = |one: &LookupDefinition| one.matched == Some(LookupIdKind::Payment);
        let missed = probes.iter().find(|one| is_missed(one))?.row;
        if probes.iter().any(has_id)
            || !declared.links.is_empty()
            || !declared.look_ups.iter().any(is_by_payment)
        {
            return None;
        }
        let mut tried = vec![missed.link_column_value(ChargeLinkColumn::Payment), None];
        for column in MERCHANT_REFERENCE_CANDIDATES {
            if tried.contains(&missed.link_column_value(column)) {
                continue;
            }
            tried.push(missed.link_column_value(column));
            let linked = declared.with_merchant_reference_column(column)?;
            let mut by_reference = linked.clone();
            by_reference.look_ups.retain(|one| one.matched.is_some());
            let rows = probes.iter().map(|one| one.row);
            let (found, _) = self.look_up_paid_sample_payments(rows, &by_reference).await;
            if found.iter().all(KnownPaidPaymentLookup::is_found) {
                return Some((linked, found));
            }
        }
        None
    }

    async fn look_up_using_adapter(
        &self,
        query: &ProviderLookUpQuery,
        adapter: &Adapter,
    ) -> LookupOutcome {
        let mut runner = self.runner(std::slice::from_ref(query), adapter);
        runner
            .look_up_payment(query, &mut LookupRequestLog::new())
            .await
    }
}

/// Whether a sampled charge matches its payment row's amount only after a fee that the customer paid was subtracted.
/// Such a charge is recognised by having a captured amount, which the provider itself does not report.
fn has_customer_paid_fee(probe: &KnownPaidPaymentLookup<'_>) -> bool {
    matches!(&probe.answer, PaidRowLookupOutcome::Found(found) if found.charge.money.captured.is_some())
}

/// Returns a sentence that names a request for which the API key lacks permission, if a known paid payment was not
/// found.
fn missing_permission_advice(
    probes: &[KnownPaidPaymentLookup<'_>],
    steps: &[LookupTraceEntry],
) -> Option<String> {
    probes
        .iter()
        .find(|one| one.answer == PaidRowLookupOutcome::Missing)?;
    let step = steps
        .iter()
        .find(|step| step.response == Some(ResponseUse::Unusable { status: 403 }))?;
    Some(format!(" The key also needs the right for {}.", step.asked))
}

/// Returns advice to check the `reference` setting, if a provider that is queried by our merchant reference did not
/// find a payment that is known to be paid. A wrong setting is the likeliest cause.
fn reference_setting_advice(
    adapter: &Adapter,
    probes: &[KnownPaidPaymentLookup<'_>],
) -> Option<String> {
    let is_missed = |probe: &KnownPaidPaymentLookup<'_>| {
        matches!(
            probe.answer,
            PaidRowLookupOutcome::Missing | PaidRowLookupOutcome::FoundOnlyByStoredId(_)
        )
    };
    let is_by_reference = |one: &LookupDefinition| {
        one.shape == LookupResponseShape::One && one.matched != Some(LookupIdKind::ProviderRef)
    };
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
