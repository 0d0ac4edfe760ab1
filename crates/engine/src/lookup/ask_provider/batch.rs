//! What the steps of one lookup have in common: its calibration, and the charges that have been listed so far.
//!
//! A calibration searches for payments that are known to be paid, to test that a lookup finds them. Each one also learns the
//! links, which are the fields of a charge that hold our ids, so that a hand-written configuration gets them too.

use std::time::Duration;

use payments::calibration::ProviderCalibrationReport;
use payments::evidence::{Evidence, LookUpCalibrationResult, LookupOutcome, ObservedCharge};
use payments::ids::ProviderAccount;
use payments::links::ChargeFieldLinks;
use payments::query::{ProviderLookUpQuery, TimeWindow};
use payments::time::Instant;
use reconcile::{ProviderChargeCache, ReconciliationFailure, ReconciliationState};

use crate::account::ProviderAccountContext;
use crate::account::calibration::calibrate_provider;
use crate::clock;
use crate::lookup::listing::Listing;
use crate::lookup::mode::{EvidenceFreshness, LookupMode};
use crate::service_store::ServiceStore;

/// One provider lookup of several payments.
pub(super) struct BatchLookup<'a> {
    pub store: &'a ServiceStore,
    pub account: &'a ProviderAccountContext,
    pub mode: LookupMode<'a>,
    pub calibration: LookUpCalibrationResult,
    pub links: ChargeFieldLinks,
    pub asked_at: Instant,
    pub state: ReconciliationState,
    /// What is known about the account's charges, including what this lookup has found.
    pub known: ProviderChargeCache,
    /// Only what this lookup has found. It is added to the account's evidence at the end.
    pub learned: ProviderChargeCache,
    /// The reason why the provider's charges could not be listed for some periods.
    pub list_failure: Option<ReconciliationFailure>,
    /// The time from which the hour by which a search may lag is listed. A busy shop cannot list all of it.
    pub backlog_start: Instant,
}

/// Does what every lookup begins with. The account keeps the results, so a caller may do this ahead.
pub(crate) async fn load_state_and_calibrate(
    store: &ServiceStore,
    account: &ProviderAccountContext,
    freshness: EvidenceFreshness,
) -> ProviderCalibrationReport {
    account.ensure_state_loaded().await;
    if freshness == EvidenceFreshness::Saved {
        account.reuse_saved_calibration();
    }
    calibrate_provider(store, account.provider()).await
}

impl<'a> BatchLookup<'a> {
    pub async fn begin(
        store: &'a ServiceStore,
        account: &'a ProviderAccountContext,
        mode: LookupMode<'a>,
    ) -> Self {
        let report = load_state_and_calibrate(store, account, mode.freshness).await;
        let state = account.store_calibration_and_clone_state(&report);
        Self {
            store,
            account,
            mode,
            calibration: report.calibration,
            links: account.provider().charge_fields_holding_our_ids(),
            asked_at: clock::now().0,
            known: state.cached_provider_charges().clone(),
            state,
            learned: ProviderChargeCache::default(),
            list_failure: None,
            backlog_start: Instant::MIN_UTC,
        }
    }

    /// The next lookup for a ticket goes on where this one stopped. One that precedes a change must still be recent when
    /// the change is made.
    pub fn listing_time_limit(&self) -> Duration {
        match self.mode.freshness {
            EvidenceFreshness::Saved => Duration::from_secs(20),
            EvidenceFreshness::Fresh => Duration::from_secs(45),
        }
    }

    /// Lists the provider's charges in these periods. The list has to show those of `found` that were made in them.
    pub async fn list_charges_within(
        &mut self,
        budget: Duration,
        account: Option<ProviderAccount>,
        periods: Vec<TimeWindow>,
        found: &[&ObservedCharge],
    ) {
        if periods.is_empty() || self.list_failure.is_some() {
            return;
        }
        let listing = Listing::new(self.account, &self.state, account);
        match Box::pin(listing.list_periods(periods, found, budget)).await {
            Ok(listed) => self.learn(&listed),
            Err(problem) => self.list_failure = Some(problem),
        }
    }

    pub fn learn(&mut self, listed: &ProviderChargeCache) {
        self.known.merge_all(listed);
        self.learned.merge_all(listed);
    }

    pub async fn share_what_was_learned(&self) {
        if self.learned != ProviderChargeCache::default() {
            self.account.add_evidence(&self.learned).await;
        }
    }

    pub fn evidence_without_request(
        &self,
        query: &ProviderLookUpQuery,
        outcome: LookupOutcome,
    ) -> Evidence {
        Evidence {
            id: None,
            operator: query.operator.clone(),
            provider: self.account.name().clone(),
            started_at: self.asked_at,
            outcome,
            steps: Vec::new(),
            disputed: None,
        }
    }
}
