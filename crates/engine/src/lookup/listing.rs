//! Lists the periods that a lookup lacks. It keeps the charges that no paid row records, and which periods are complete.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::{join, join_all};

use payments::evidence::ObservedCharge;
use payments::ids::{ProviderAccount, ProviderRef};
use payments::query::TimeWindow;
use reconcile::{
    ChargeCollector, ListFailure, ListFailureKind, ListPositions, ListedCharge,
    ProviderChargeCache, ReconciliationFailure, ReconciliationState, TURNS_PER_STEP,
    merge_touching_windows,
};
use store::in_one_message;

use crate::account::ProviderAccountContext;
use crate::account::databases::{SharedDatabases, SlowDatabasePolicy};
use crate::charges::{Slice, read_charges};
use crate::clock;
use crate::stretches::{Pace, Stretches};

/// The rows of listed charges are searched for once more than this many have arrived, since each search is a round trip.
const CHARGES_TO_COLLECT: usize = 400;

pub(super) type AccountPeriod = (Option<ProviderAccount>, TimeWindow);

#[derive(Default)]
pub(super) struct ListedAccounts {
    pub evidence: ProviderChargeCache,
    /// The accounts that have too many charges to be listed beside the others.
    pub too_long: Vec<AccountPeriod>,
    pub failure: Option<String>,
}

pub(super) struct Listing<'a> {
    context: &'a ProviderAccountContext,
    state: &'a ReconciliationState,
    databases: SharedDatabases,
    collector: ChargeCollector<'a>,
}

impl<'a> Listing<'a> {
    /// `account` is the one that the payments' rows name.
    pub fn new(
        context: &'a ProviderAccountContext,
        state: &'a ReconciliationState,
        account: Option<ProviderAccount>,
    ) -> Self {
        let mut databases = context.databases();
        databases.slow_databases = SlowDatabasePolicy::Await;
        Self {
            context,
            state,
            databases,
            collector: ChargeCollector::new(state, &context.scope, account, clock::now().0),
        }
    }

    /// Lists periods of the rows' own account, newest first, until `budget` is used up.
    ///
    /// The list has to show those of the `found` charges that were made in the listed periods. The result also has the
    /// charges with the `stored` ids and the unrecorded ones, with all that the list has shown of them.
    pub async fn list_periods(
        mut self,
        periods: Vec<TimeWindow>,
        found: &[&ObservedCharge],
        stored: &BTreeSet<ProviderRef>,
        budget: Duration,
    ) -> Result<(ProviderChargeCache, Vec<ObservedCharge>), ReconciliationFailure> {
        self.collector.keep_whole(stored.clone());
        let (elapsed, provider) = (clock::stopwatch(), &self.context.provider);
        let mut periods = merge_touching_windows(periods);
        if !provider.can_filter_charge_list_by_time()
            && let (Some(&newest), Some(&TimeWindow { from, .. })) =
                (periods.first(), periods.last())
        {
            // Such a list is read from its newest charge for every period, so one long period is cheaper.
            periods = vec![TimeWindow { from, ..newest }];
        }
        let mut stretches = Stretches::new(provider, Pace::Lookup);
        let mut positions = ListPositions::new();
        for mut rest in periods {
            while rest.from < rest.to && elapsed() < budget {
                let listed = self.list_newest(rest, &mut stretches, &mut positions);
                rest.to = Box::pin(listed).await?.from;
            }
        }
        let unlisted = self.read_unlisted_charges().await?;
        for charge in found.iter().copied().chain(&unlisted) {
            if provider.charge_list_includes_kind_of_id(&charge.provider_ref) {
                self.collector.expect(charge);
            }
        }
        self.collector.finish()
    }

    /// Returns the newest stretch of `wanted`, once it is listed.
    async fn list_newest(
        &mut self,
        wanted: TimeWindow,
        stretches: &mut Stretches,
        positions: &mut ListPositions,
    ) -> Result<TimeWindow, ReconciliationFailure> {
        let account = self.collector.account().cloned();
        let accounts = std::slice::from_ref(&account);
        let stretch = stretches.begin_newest(&mut self.databases, wanted, accounts, positions);
        let mut stretch = Box::pin(stretch).await;
        let least = self.databases.charges_to_collect().max(CHARGES_TO_COLLECT);
        while let Some(charges) = stretch.next_charges(least).await {
            Box::pin(self.collect(charges)).await?;
        }
        let window = stretch.window;
        let (paid, coverage) = stretch.finish();
        (coverage.of(account.as_ref())).map_err(|failure| failure.on(account.as_ref()))?;
        self.databases.ensure_all_respond()?;
        positions.extend(coverage.positions);
        self.collector.add_own_period(window, &paid);
        Ok(window)
    }

    /// Reads a few charges that paid rows store and no list has shown. If they exist, the list is faulty.
    async fn read_unlisted_charges(&self) -> Result<Vec<ObservedCharge>, ListFailure> {
        let (provider, account) = (self.context.provider(), self.collector.account());
        if !provider.can_fetch_charge_by_id() {
            return Ok(Vec::new());
        }
        let ids = self.collector.unlisted_ids();
        let mut readings = Vec::new();
        for id in ids {
            readings.push(provider.inspect_charge(id, account));
        }
        let mut charges = Vec::new();
        for (id, reading) in ids.iter().zip(join_all(readings).await) {
            let failure = |why| ListFailure::unavailable(format!("{id} cannot be read: {why}"));
            let found = reading.map_err(|why| failure(why).on(account))?;
            charges.extend(found.map(|found| found.charge));
        }
        Ok(charges)
    }

    /// Lists one period on each of many accounts, until `budget` is used up.
    pub async fn list_accounts(
        mut self,
        periods: &[AccountPeriod],
        budget: Duration,
    ) -> ListedAccounts {
        let elapsed = clock::stopwatch();
        let mut listed = ListedAccounts::default();
        for some in periods.chunks(TURNS_PER_STEP) {
            if let Err(why) = Box::pin(self.list_side_by_side(some, &mut listed)).await {
                listed.failure = Some(why.to_string());
                break;
            }
            if elapsed() >= budget {
                break;
            }
        }
        match self.collector.finish() {
            Ok((evidence, _)) => listed.evidence = evidence,
            Err(failure) => listed.failure = Some(failure.to_string()),
        }
        listed
    }

    /// Fails if all of these accounts have failed, since the others would probably fail too.
    async fn list_side_by_side(
        &mut self,
        periods: &[AccountPeriod],
        listed: &mut ListedAccounts,
    ) -> Result<(), ReconciliationFailure> {
        let slices = periods
            .iter()
            .map(|(account, window)| Slice::new(account.clone(), *window).only_if_short());
        let mut reading = read_charges(&self.context.provider, slices.collect());
        while let Some(mut charges) = reading.next_charges(TURNS_PER_STEP).await {
            charges.retain(|charge| self.collector.is_platform_sale(charge));
            Box::pin(self.collect(charges)).await?;
        }
        let (coverage, mut failures) = (reading.into_coverage(), Vec::new());
        for (account, window) in periods {
            match coverage.of(account.as_ref()) {
                Ok(()) => self.collector.add_period(account.as_ref(), *window),
                Err(failure) if failure.kind == ListFailureKind::TooLong => {
                    listed.too_long.push((account.clone(), *window));
                }
                Err(failure) => failures.push(failure),
            }
        }
        let have_all_failed = failures.len() == periods.len();
        match failures.pop() {
            Some(failure) if have_all_failed => return Err(failure.into()),
            Some(failure) => listed.failure = Some(failure.why),
            None => {}
        }
        Ok(())
    }

    async fn collect(
        &mut self,
        mut charges: Vec<ListedCharge>,
    ) -> Result<(), ReconciliationFailure> {
        if charges.is_empty() {
            return Ok(());
        }
        let provider = self.context.provider();
        let rows =
            (self.databases).rows_matching_listed_charges(provider, self.state, &mut charges);
        let mut checked = self.context.databases();
        checked.slow_databases = SlowDatabasePolicy::Await;
        let (rows, ()) = in_one_message(join(rows, checked.check_all_rows_visible())).await;
        checked.ensure_all_respond()?;
        self.databases.ensure_all_respond()?;
        self.collector.add_charges(charges, &rows);
        Ok(())
    }
}
