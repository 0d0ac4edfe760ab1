//! Runs queries in parallel on all databases that share a provider. A database that fails is
//! skipped until the next reconciliation update.
//!
//! While one database is unreachable or lagging, the others still compare the newest charges that they can identify by
//! provider id, or by payment and order together. Earlier findings stay, and the missed period is listed again when the
//! database is back.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::SetOnce;
use tokio::time::{Instant as Moment, sleep_until, timeout};

use crate::batches::{Batches, Remedy};
use crate::clock;
use crate::service_store::ServiceStore;
use monitor::store_error::StoreError;
use payments::evidence::{AppliedStatement, FirstRow, ObservedCharge, SerialIds};
use payments::finding::FindingAcknowledgementKey;
use payments::links::{ChargeFieldLinks, ChargeLinkColumn};
use payments::time::{Seconds, age, format_duration};
use provider::HttpProvider;
use reconcile::shared::Shared;
use reconcile::{DatabaseRowMatches, ListedCharge, ReconciliationFailure, ReconciliationState};
use store::in_one_message;

/// A database counts as slow when it takes twice as long as the fastest one, plus this margin.
const SLOW_DATABASE_MARGIN: Duration = Duration::from_secs(1);

/// The timeout of one query, regardless of the timeouts in the database's address.
const QUERY_TIMEOUT: Duration = Duration::from_secs(30);
/// The same where searches scan whole tables.
const SCANNING_QUERY_TIMEOUT: Duration = Duration::from_mins(2);

/// The maximum number of charges in one SQL statement. A larger batch would use megabytes of memory
/// and could time out.
pub(crate) const MAX_CHARGES_PER_QUERY: usize = 600;
/// The same where each statement scans all payments.
const MAX_CHARGES_PER_SCAN: usize = 3_600;

/// The largest accepted difference between the local clock and the database's clock. Charges are
/// selected by local time, while rows are dated by the database.
pub const MAX_CLOCK_SKEW: Seconds = Seconds(60);

#[derive(Debug, thiserror::Error)]
enum DatabaseFailure {
    #[error("the database responds more slowly than the others")]
    Slow,
    #[error(transparent)]
    Store(#[from] StoreError),
}

struct Database {
    name: String,
    store: Arc<ServiceStore>,
    failure: Option<DatabaseFailure>,
}

/// Selects whether a query skips a slow database or waits for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SlowDatabasePolicy {
    Skip,
    Await,
}

/// The databases whose payments go to one provider. Each is kept with its error if it is currently failing.
pub struct SharedDatabases {
    all: Vec<Database>,
    pub slow_databases: SlowDatabasePolicy,
}

impl SharedDatabases {
    pub fn new(named: Vec<(String, Arc<ServiceStore>)>) -> Self {
        let database = |(name, store)| Database {
            name,
            store,
            failure: None,
        };
        Self {
            all: named.into_iter().map(database).collect(),
            slow_databases: SlowDatabasePolicy::Skip,
        }
    }

    pub fn stores(&self) -> impl Iterator<Item = &Arc<ServiceStore>> {
        self.all.iter().map(|one| &one.store)
    }

    /// Returns the databases that have not failed during the current reconciliation update.
    pub fn responding_stores(&self) -> impl Iterator<Item = &Arc<ServiceStore>> {
        let responding = self.all.iter().filter(|one| one.failure.is_none());
        responding.map(|one| &one.store)
    }

    /// Returns the database that stores what the databases share, unless it has failed.
    pub fn first_store_if_responding(&self) -> Option<&ServiceStore> {
        let first = self.all.first().filter(|one| one.failure.is_none())?;
        Some(&first.store)
    }

    /// Returns how many listed charges are worth collecting before their rows are searched for.
    pub fn charges_to_collect(&self) -> usize {
        if self.stores().any(|store| store.scans_for_charges()) {
            MAX_CHARGES_PER_SCAN - MAX_CHARGES_PER_QUERY
        } else {
            0
        }
    }

    pub fn any_responding(&self) -> bool {
        self.responding_stores().next().is_some()
    }

    /// Returns the indexes of the databases that were skipped for being slow.
    pub fn slow_indexes(&self) -> impl Iterator<Item = usize> {
        let is_slow = |one: &Database| matches!(one.failure, Some(DatabaseFailure::Slow));
        let all = self.all.iter().enumerate();
        all.filter_map(move |(index, one)| is_slow(one).then_some(index))
    }

    pub fn any_slow(&self) -> bool {
        self.slow_indexes().next().is_some()
    }

    pub fn failure_of(&self, index: usize) -> Option<ReconciliationFailure> {
        let database = self.all.get(index)?;
        Some(ReconciliationFailure::Database {
            index,
            name: database.name.clone(),
            why: database.failure.as_ref()?.to_string(),
        })
    }

    pub fn first_failure(&self) -> Option<ReconciliationFailure> {
        (0..self.all.len()).find_map(|index| self.failure_of(index))
    }

    /// Fails once a database has failed, since a charge may belong to it.
    pub fn ensure_all_respond(&self) -> Result<(), ReconciliationFailure> {
        self.first_failure().map_or(Ok(()), Err)
    }

    pub fn ensure_any_responds(&self) -> Result<(), ReconciliationFailure> {
        if self.any_responding() {
            return Ok(());
        }
        self.ensure_all_respond()
    }

    /// Starts an update of the reconciliation results: clears earlier failures, then marks a database as failed if some
    /// of its rows may be invisible, as on a lagging standby.
    pub async fn reset_failures_and_recheck(&mut self) {
        for database in &mut self.all {
            database.failure = None;
        }
        self.check_all_rows_visible().await;
    }

    pub async fn check_all_rows_visible(&mut self) {
        self.run_query_on_each(async |store| store.ensure_all_rows_visible().await)
            .await;
    }

    /// Runs a query on every database that has not failed. The results are in the order of the
    /// databases.
    pub async fn run_query_on_each<T, F>(
        &mut self,
        query: impl Fn(Arc<ServiceStore>) -> F,
    ) -> Vec<Option<T>>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, StoreError>> + Send + 'static,
    {
        let began = Moment::now();
        let fastest = SetOnce::<Duration>::new();
        let are_several = self.all.len() > 1;
        let skips_slow = self.slow_databases == SlowDatabasePolicy::Skip;
        let mut queries = Vec::new();
        for database in &mut self.all {
            let store = Arc::clone(&database.store);
            let limit = if store.scans_for_charges() {
                SCANNING_QUERY_TIMEOUT
            } else {
                QUERY_TIMEOUT
            };
            let running = database
                .failure
                .is_none()
                .then(|| run_query_detached(limit, query(store)));
            let fastest = &fastest;
            queries.push(async move {
                let running = running?;
                let too_slow =
                    async { sleep_until(began + SLOW_DATABASE_MARGIN + *fastest.wait().await * 2).await };
                let response = tokio::select! {
                    biased;
                    error = database.store.wait_for_failed_poll(), if are_several => Err(error.into()),
                    response = running => response.map_err(DatabaseFailure::from),
                    () = too_slow, if skips_slow => Err(DatabaseFailure::Slow),
                };
                if response.is_ok() {
                    // This fails when another database was faster.
                    let _ = fastest.set(began.elapsed());
                }
                response
                    .map_err(|failure| database.failure = Some(failure))
                    .ok()
            });
        }
        join_all(queries).await
    }

    /// Returns, for each database, the payment rows that match these charges.
    pub async fn rows_matching_charges(
        &mut self,
        provider: &HttpProvider,
        charges: &[ObservedCharge],
    ) -> Vec<Option<DatabaseRowMatches>> {
        let shared: Vec<_> = charges.iter().cloned().map(Shared::from).collect();
        self.rows_matching_shared_charges(provider, &shared).await
    }

    /// Returns the same for listed charges, after adding the other ids under which rows are known to store them.
    pub async fn rows_matching_listed_charges(
        &mut self,
        provider: &HttpProvider,
        state: &ReconciliationState,
        listed: &mut [ListedCharge],
    ) -> Vec<Option<DatabaseRowMatches>> {
        state.add_known_aliases(listed, provider.listing_capabilities());
        let charges = listed.iter().map(|listed| listed.charge.clone().into());
        let charges: Vec<_> = charges.collect();
        self.rows_matching_shared_charges(provider, &charges).await
    }

    pub async fn rows_matching_shared_charges(
        &mut self,
        provider: &HttpProvider,
        charges: &[Shared<ObservedCharge>],
    ) -> Vec<Option<DatabaseRowMatches>> {
        let links = provider.charge_fields_holding_our_ids();
        self.run_query_on_each(|store| {
            match_in_batches(store, charges.to_vec(), links.clone(), provider.first_row())
        })
        .await
    }

    /// Returns those findings in `keys` that an operator has acknowledged in any database. An
    /// unreadable audit log counts as empty.
    pub async fn acknowledged_findings(
        &mut self,
        keys: Vec<FindingAcknowledgementKey>,
    ) -> Vec<FindingAcknowledgementKey> {
        let found = self.run_query_on_each(|store| {
            let keys = keys.clone();
            async move { Ok(store.acknowledged_findings(&keys).await.unwrap_or_default()) }
        });
        found.await.into_iter().flatten().flatten().collect()
    }

    /// Returns each database's statements. They only add names to findings, so a failed read counts as empty.
    pub async fn applied_statements(&mut self) -> Vec<Vec<AppliedStatement>> {
        let found = self.run_query_on_each(|store| async move {
            Ok(store.applied_statements().await.unwrap_or_default())
        });
        let found = found.await.into_iter();
        found.map(Option::unwrap_or_default).collect()
    }
}

pub(crate) async fn match_in_batches(
    store: Arc<ServiceStore>,
    charges: Vec<Shared<ObservedCharge>>,
    links: ChargeFieldLinks,
    first_row: FirstRow,
) -> Result<DatabaseRowMatches, StoreError> {
    let serial_ids = store.serial_ids(&links, first_row).await?;
    let mut all = DatabaseRowMatches::default();
    let size = if store.scans_for_charges() {
        MAX_CHARGES_PER_SCAN
    } else {
        MAX_CHARGES_PER_QUERY
    };
    let mut batches = Batches::new(charges.len(), size);
    while let Some(positions) = batches.current() {
        let first = positions.start;
        let batch = charges.get(positions).unwrap_or_default();
        let mut batch: Vec<ObservedCharge> = batch.iter().map(Shared::to_inner).collect();
        match match_batch(&store, &mut batch, &serial_ids).await {
            Ok(found) => {
                all.append(found, first);
                batches.note_success();
            }
            // A slow database is not asked again. The next round goes on where this one ends.
            Err(error @ StoreError::TimedOut { .. }) => return Err(error),
            Err(error) => match batches.note_failure(&error) {
                Remedy::Divide => {}
                Remedy::LeaveOut => {
                    all.unreadable.insert(first, error.to_string());
                }
                Remedy::GiveUp => return Err(error),
            },
        }
    }
    Ok(all)
}

async fn match_batch(
    store: &ServiceStore,
    charges: &mut [ObservedCharge],
    serial_ids: &SerialIds,
) -> Result<DatabaseRowMatches, StoreError> {
    let links = &serial_ids.links;
    if links.has_link_for_column(ChargeLinkColumn::OrderCode)
        || links.has_link_for_column(ChargeLinkColumn::Reference)
        || charges
            .iter()
            .any(|charge| !charge.details.further_ids.is_empty())
    {
        store.attribute_charges_to_rows(charges, links).await?;
    }
    let mut found = match_charges_and_check_clock(store, charges).await?;
    store
        .untie_reused_ids(&mut found, charges, serial_ids)
        .await?;
    Ok(found)
}

/// Runs a query in its own task, so that it is never cancelled. Cancelling would close its
/// connection, and the server may have no free one.
async fn run_query_detached<T: Send + 'static>(
    limit: Duration,
    query: impl Future<Output = Result<T, StoreError>> + Send + 'static,
) -> Result<T, StoreError> {
    let ended = tokio::spawn(in_one_message(timeout(limit, query))).await;
    let ended = ended.map_err(|died| StoreError::CannotAnswer {
        why: died.to_string(),
    })?;
    ended.map_err(|_| StoreError::TimedOut {
        what: "live reconciliation".to_owned(),
    })?
}

/// Reads the payment rows that match these charges. Fails if the database's clock differs too much
/// from the local clock.
pub async fn match_charges_and_check_clock(
    store: &ServiceStore,
    charges: &[ObservedCharge],
) -> Result<DatabaseRowMatches, StoreError> {
    let before = clock::now().0;
    let (matches, at) = store.match_charges_to_rows(charges).await?;
    let skew = age(at, before).max(age(clock::now().0, at));
    if skew > MAX_CLOCK_SKEW {
        let why = format!(
            "the clocks of this machine and the database are {} apart",
            format_duration(skew)
        );
        return Err(StoreError::CannotAnswer { why });
    }
    Ok(matches)
}
