//! What the steps of one lookup have in common: its calibration, and the charges that have been listed so far.
//!
//! A calibration searches for payments that are known to be paid, to test that a lookup finds them. Each one also learns the
//! links, which are the fields of a charge that hold our ids, so that a hand-written configuration gets them too.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join;
use payments::evidence::{Evidence, LookUpCalibrationResult, LookupOutcome, ObservedCharge};
use payments::ids::{ProviderAccount, ProviderRef};
use payments::links::ChargeFieldLinks;
use payments::query::{ProviderLookUpQuery, TimeWindow};
use payments::time::Instant;
use reconcile::{ProviderChargeCache, ReconciliationFailure, ReconciliationState};

use super::ProviderRole;
use crate::account::ProviderAccountContext;
use crate::account::calibration::calibrate_provider;
use crate::clock;
use crate::lookup::LookupPurpose;
use crate::lookup::listing::Listing;
use crate::service_store::ServiceStore;

type ReadList = Result<(ProviderChargeCache, Vec<ObservedCharge>), ReconciliationFailure>;

/// One provider lookup of several payments.
pub(super) struct BatchLookup<'a> {
    pub store: &'a ServiceStore,
    pub account: &'a ProviderAccountContext,
    pub purpose: LookupPurpose,
    pub role: ProviderRole,
    pub calibration: LookUpCalibrationResult,
    pub links: ChargeFieldLinks,
    pub asked_at: Instant,
    pub state: ReconciliationState,
    /// What is known about the account's charges, including what this lookup has found.
    pub known: ProviderChargeCache,
    /// Only what this lookup has found. It is added to the account's evidence at the end.
    pub learned: ProviderChargeCache,
    /// The charge ids that the payments' rows store.
    pub stored_ids: BTreeSet<ProviderRef>,
    /// Those charges and the unrecorded ones, as this lookup has listed them, by each of their ids.
    pub listed: BTreeMap<ProviderRef, Arc<ObservedCharge>>,
    /// The reason why the provider's charges could not be listed for some periods.
    pub list_failure: Option<ReconciliationFailure>,
    /// The time from which the hour by which a search may lag is listed. A busy shop cannot list all of it.
    /// It is `None` until the sales of that hour have been counted.
    pub backlog_start: Option<Instant>,
}

impl<'a> BatchLookup<'a> {
    pub async fn begin(
        store: &'a ServiceStore,
        account: &'a ProviderAccountContext,
        purpose: LookupPurpose,
        role: ProviderRole,
    ) -> Self {
        if !purpose.is_fresh() {
            account.ensure_state_loaded().await;
            account.reuse_saved_calibration();
        }
        let calibrating = calibrate_provider(store, account.provider());
        let (report, ()) = join(calibrating, account.ensure_state_loaded()).await;
        let state = account.store_calibration_and_clone_state(&report);
        Self {
            store,
            account,
            purpose,
            role,
            calibration: report.calibration,
            links: account.provider().charge_fields_holding_our_ids(),
            asked_at: clock::now().0,
            known: state.cached_provider_charges().clone(),
            state,
            learned: ProviderChargeCache::default(),
            stored_ids: BTreeSet::new(),
            listed: BTreeMap::new(),
            list_failure: None,
            backlog_start: None,
        }
    }

    /// The next lookup for a ticket goes on where this one stopped. One that precedes a change must still be recent when
    /// the change is made.
    pub fn listing_time_limit(&self) -> Duration {
        Duration::from_secs(if self.purpose.is_fresh() { 45 } else { 20 })
    }

    /// Lists the provider's charges in these periods. The list has to show those of `found` that were made in them.
    pub async fn list_charges_within(
        &mut self,
        budget: Duration,
        account: Option<ProviderAccount>,
        periods: Vec<TimeWindow>,
        found: &[&ObservedCharge],
    ) {
        let listed = Box::pin(self.read_list(budget, account, periods, found)).await;
        self.keep_list(listed);
    }

    /// The first half of [`Self::list_charges_within`], which can run beside other requests.
    pub async fn read_list(
        &self,
        budget: Duration,
        account: Option<ProviderAccount>,
        periods: Vec<TimeWindow>,
        found: &[&ObservedCharge],
    ) -> ReadList {
        if periods.is_empty() || self.list_failure.is_some() {
            return Ok(Default::default());
        }
        let listing = Listing::new(self.account, &self.state, account);
        Box::pin(listing.list_periods(periods, found, &self.stored_ids, budget)).await
    }

    pub fn keep_list(&mut self, listed: ReadList) {
        match listed {
            Ok((evidence, charges)) => {
                self.learn(&evidence);
                for charge in charges.into_iter().map(Arc::new) {
                    let ids = charge.aliases.iter().chain([&charge.provider_ref]);
                    (self.listed).extend(ids.map(|id| (id.clone(), Arc::clone(&charge))));
                }
            }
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
