//! Opens a provider from its adapter, and offers its lookups and lists to the other crates.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::stream::{self, StreamExt as _};
use reqwest::Url;

use payments::calibration::ProviderCalibrationReport;
use payments::environment::LiveOrTestMode;
use payments::evidence::Evidence;
use payments::fingerprint::join_length_prefixed;
use payments::ids::{ProviderAccount, ProviderName};
use payments::policy::ProviderGuarantees;
use payments::query::{ProviderLookUpQuery, TimeWindow};
use payments::time::Seconds;
use reconcile::{ChangeListPage, ChangeListRequest, ListFailure, ListFailureKind};

use crate::adapter::fingerprint::account_fingerprint;
use crate::adapter::{Adapter, ChargeListTimeFilter, address};
use crate::lookup::ask::{
    ChargeListCursor, ChargePageBatch, Completeness, LookupRequestLog, LookupRunner,
    MAX_CONCURRENT_LOOKUPS, RefundAndDisputeListResult,
};
use crate::lookup::reply::{AnonymousCharges, AttemptPeriodListing, LookUpReply};
use crate::request_key_cache::RequestKeyCache;
use crate::transport::breaker::Outage;
use crate::transport::credentials::Credentials;
use crate::transport::get_only::{ProviderRequestLimits, ReadOnlyHttpClient};
use crate::transport::rate_limit::ProviderRateLimiters;
use crate::transport::setup_error::ProviderSetupError;

const TYPICAL_PAGE_SIZE: usize = 100;

/// A provider's HTTP API, as its adapter describes it. It supports only lookups.
pub struct HttpProvider {
    /// The adapter as it is configured, without what calibration has detected.
    pub(super) declared: Box<Adapter>,
    pub(super) calibrations: Mutex<ProviderCalibrationCache>,
    /// The mode, live or test, that the API key's prefix or the address indicates.
    pub(super) key_mode: Option<LiveOrTestMode>,
    fingerprint: String,
    pub(super) request_keys: RequestKeyCache,
    pub(super) thin_events: tokio::sync::OnceCell<Option<bool>>,
    pub(super) client: ReadOnlyHttpClient,
    limits: ProviderRequestLimits,
}

/// The cached results of calibration (a test search for known paid payments) for one provider account.
#[derive(Debug)]
pub(super) struct ProviderCalibrationCache {
    /// The provider's adapter, extended with the charge fields in which the last successful calibration found our ids.
    pub adapter: Arc<Adapter>,
    /// The calibration report of each database.
    pub reports: BTreeMap<String, ProviderCalibrationReport>,
    /// The directory in which a calibration is saved, for a provider that does not allow it to be repeated immediately.
    pub directory: Option<PathBuf>,
}

impl fmt::Debug for HttpProvider {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HttpProvider")
            .field("name", &self.declared.name)
            .finish_non_exhaustive()
    }
}

impl HttpProvider {
    /// Creates the HTTP client for the provider that `adapter` describes. `variable` reads environment variables, such
    /// as the API key.
    pub fn open(
        mut adapter: Adapter,
        variable: &dyn Fn(&str) -> Option<String>,
        mut limits: ProviderRequestLimits,
    ) -> Result<Self, ProviderSetupError> {
        let name = adapter.name.clone();
        let address = adapter
            .address
            .as_deref()
            .ok_or_else(|| ProviderSetupError::NoAddress(name.clone()))?;
        let base =
            address::validate_base_url(address).map_err(|why| ProviderSetupError::BadAddress {
                name: name.clone(),
                why,
            })?;
        let credentials = match &adapter.auth {
            Some(auth) => Credentials::read_from_environment(&name, auth, variable)?,
            None => Credentials::default(),
        };
        let key_mode = detect_mode(&adapter, &credentials, &base);
        adapter.mode = key_mode;
        if let Some(Seconds(timeout)) = adapter.timeout {
            limits.request = Duration::from_secs(timeout);
            limits.whole = limits.whole.max(limits.request.saturating_mul(2));
        }
        let fingerprint =
            account_fingerprint(base.as_str(), &adapter, &credentials.encode_basic_auth());
        let pace = ProviderRateLimiters::new(&adapter.capacity, key_mode, limits.per_second);
        let client =
            ReadOnlyHttpClient::new(base, adapter.headers.clone(), credentials, limits, pace)
                .ok_or(ProviderSetupError::NoTls(name))?;
        Ok(Self {
            calibrations: Mutex::new(ProviderCalibrationCache {
                adapter: Arc::new(adapter.clone()),
                reports: BTreeMap::new(),
                directory: None,
            }),
            declared: Box::new(adapter),
            key_mode,
            fingerprint,
            request_keys: RequestKeyCache::default(),
            thin_events: tokio::sync::OnceCell::new(),
            client,
            limits,
        })
    }

    pub(super) fn lock_calibrations(&self) -> MutexGuard<'_, ProviderCalibrationCache> {
        self.calibrations
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the provider adapter with the results of calibration applied, including the provider fields that were
    /// found to hold our ids.
    pub(super) fn adapter_with_detected_id_fields(&self) -> Arc<Adapter> {
        Arc::clone(&self.lock_calibrations().adapter)
    }

    /// Returns the provider's guarantees about key retention and delays.
    pub fn key_retention_and_delays(&self) -> ProviderGuarantees {
        self.declared.terms
    }

    /// Looks up several payments at the provider, and returns the evidence for each in the same order. A charge list
    /// that covers more than one of them is read once.
    pub async fn lookup_many(
        &self,
        queries: &[ProviderLookUpQuery],
        period: AttemptPeriodListing,
    ) -> (Vec<LookUpReply>, Vec<AnonymousCharges>) {
        let adapter = self.adapter_with_detected_id_fields();
        let mut runner = self.runner(queries, &adapter);
        runner.attempt_period = period;
        if let [only] = queries {
            let reply = self.look_up_payment(only, &mut runner).await;
            return (vec![reply], Vec::new());
        }
        Box::pin(runner.prefetch_shared_lists()).await;
        let anonymous = Box::pin(runner.set_anonymous_charges_aside()).await;
        (self.look_up_concurrently(queries, &runner).await, anonymous)
    }

    /// Whether one search can ask for several payments, and its charges can be read again and listed by time.
    pub fn can_share_searches(&self) -> bool {
        self.declared.capacity.any_of.is_some()
            && self.can_fetch_charge_by_id()
            && self.can_filter_charge_list_by_time()
    }

    /// Returns about how many charges the list of a payment's attempts may have. A longer one is left unread once a
    /// search has found the payment's charge.
    pub fn most_charges_listed_for_lookup(&self) -> u64 {
        let charges = self.limits.pages.saturating_mul(TYPICAL_PAGE_SIZE);
        u64::try_from(charges).unwrap_or(u64::MAX)
    }

    /// Asks only the provider's search, for several payments at a time. A payment for which it shows no money gets no
    /// reply, because the index may lag.
    pub async fn search_together(
        &self,
        queries: &[ProviderLookUpQuery],
    ) -> Vec<Option<LookUpReply>> {
        // A stored id would cost a request of its own.
        let without_id = |query: &ProviderLookUpQuery| ProviderLookUpQuery {
            provider_ref: None,
            ..query.clone()
        };
        let queries: Vec<ProviderLookUpQuery> = queries.iter().map(without_id).collect();
        let adapter = self.adapter_with_detected_id_fields();
        let mut runner = self.runner(&queries, &adapter);
        runner.attempt_period = AttemptPeriodListing::Skip;
        Box::pin(runner.prefetch_purchases()).await;
        let mut lookups = Vec::with_capacity(queries.len());
        for query in &queries {
            let mut own = runner.for_account(query.account.clone());
            lookups.push(async move {
                if !own.has_found_money(query) {
                    return None;
                }
                Some(self.look_up_payment(query, &mut own).await)
            });
        }
        stream::iter(lookups)
            .buffered(MAX_CONCURRENT_LOOKUPS)
            .collect()
            .await
    }

    /// Reads charges as they are now. Each query comes from [`ProviderLookUpQuery::for_single_charge`].
    pub async fn fetch_current_charge_states(
        &self,
        queries: &[ProviderLookUpQuery],
    ) -> Vec<Evidence> {
        let adapter = self.adapter_with_detected_id_fields();
        let mut runner = self.runner(queries, &adapter);
        runner.attempt_period = AttemptPeriodListing::Skip;
        let replies = self.look_up_concurrently(queries, &runner).await;
        replies.into_iter().map(|reply| reply.evidence).collect()
    }

    async fn look_up_concurrently(
        &self,
        queries: &[ProviderLookUpQuery],
        runner: &LookupRunner<'_>,
    ) -> Vec<LookUpReply> {
        let mut lookups = Vec::with_capacity(queries.len());
        for query in queries {
            let mut own = runner.for_account(query.account.clone());
            lookups.push(async move { self.look_up_payment(query, &mut own).await });
        }
        stream::iter(lookups)
            .buffered(MAX_CONCURRENT_LOOKUPS)
            .collect()
            .await
    }

    /// Returns a hash of the provider's address, headers, declared id fields and API key. The saved progress of live
    /// reconciliation is valid only while this hash stays the same.
    pub fn account_fingerprint(&self) -> &str {
        &self.fingerprint
    }

    /// Returns an amount in the smallest unit in which this provider counts its currency.
    pub fn minor_units(&self, money: &payments::money::Money) -> Option<i64> {
        self.declared.counting.to_provider_units(money)
    }

    /// Returns the mode, live or test, that the API key's prefix or the address indicates.
    pub fn mode_of_key(&self) -> Option<LiveOrTestMode> {
        self.key_mode
    }

    /// Returns a text that changes only when the adapter's file or the provider's section does.
    pub fn canonical_settings_text(&self) -> String {
        join_length_prefixed(&self.declared.definition)
    }

    pub(super) fn runner<'a>(
        &'a self,
        queries: &'a [ProviderLookUpQuery],
        adapter: &'a Adapter,
    ) -> LookupRunner<'a> {
        LookupRunner::for_queries(queries, adapter, &self.client, self.limits)
    }

    /// Returns the failures since the provider's last answer, if there are any.
    pub fn outage(&self) -> Option<Outage> {
        self.client.outage()
    }

    /// Returns the message of the provider's last error. It may quote a customer, so only `doctor` shows it.
    pub fn last_error_message(&self) -> Option<String> {
        self.client.last_message().take()
    }

    /// Returns the number of requests that this process has sent.
    pub fn requests_sent(&self) -> u64 {
        self.client.requests_sent()
    }

    async fn look_up_payment(
        &self,
        query: &ProviderLookUpQuery,
        runner: &mut LookupRunner<'_>,
    ) -> LookUpReply {
        let mut trace = LookupRequestLog::new();
        let outcome = Box::pin(runner.look_up_payment(query, &mut trace)).await;
        let evidence = Evidence {
            id: None,
            operator: query.operator.clone(),
            provider: self.declared.name.clone(),
            started_at: trace.started_at,
            outcome,
            steps: trace.steps,
            disputed: None,
        };
        LookUpReply {
            evidence,
            search: trace.search,
            unconfirmed: trace.unconfirmed,
            unlinked_declines: trace.unlinked_declines,
        }
    }

    pub fn can_list_charges_by_time(&self) -> bool {
        self.declared.charge_list_by_time().is_some()
    }

    /// Whether a part of a period can be listed without reading all newer charges first.
    pub fn can_filter_charge_list_by_time(&self) -> bool {
        self.declared
            .charge_list_by_time()
            .is_some_and(|list| list.sorting == ChargeListTimeFilter::Filtered)
    }

    /// Returns the next few pages of all charges made in a period.
    pub async fn list_next_charge_pages(
        &self,
        list: ChargeListCursor,
    ) -> Result<ChargePageBatch, ListFailure> {
        let adapter = self.adapter_with_detected_id_fields();
        let lookup = adapter.charge_list_by_time().ok_or_else(|| {
            ListFailure::unavailable("the provider does not list charges by time")
        })?;
        let mut runner = self.runner(&[], &adapter).for_account(None);
        let pages = Box::pin(runner.read_next_pages(lookup, list)).await;
        pages.map_err(|gap| {
            let kind = if let Completeness::NoResponse {
                status: Some(400), ..
            } = gap
            {
                ListFailureKind::Rejected
            } else {
                ListFailureKind::Unavailable
            };
            let why = gap.into_reason();
            ListFailure { kind, why }
        })
    }

    /// Returns the charges that got a refund or a dispute in a period. An adapter without such
    /// lists returns none.
    pub async fn list_refunded_or_disputed(
        &self,
        window: TimeWindow,
        account: Option<&ProviderAccount>,
    ) -> Result<RefundAndDisputeListResult, String> {
        let adapter = self.adapter_with_detected_id_fields();
        if adapter.changes.is_empty() {
            return Ok(RefundAndDisputeListResult::default());
        }
        let mut runner = self.runner(&[], &adapter);
        runner.account = account.cloned();
        let changes = runner.list_refunds_and_disputes(window).await;
        changes.map_err(Completeness::into_reason)
    }

    pub fn change_list_names(&self) -> Vec<String> {
        self.declared
            .changes
            .iter()
            .map(|list| list.name.clone())
            .collect()
    }

    pub fn failure_list_name(&self) -> Option<String> {
        Some(self.declared.failure_list.as_ref()?.name.clone())
    }

    /// Returns the next pages of one list of refunds or disputes.
    pub async fn list_changes(
        &self,
        request: &ChangeListRequest,
    ) -> Result<ChangeListPage, String> {
        let adapter = self.adapter_with_detected_id_fields();
        let mut lists = adapter.changes.iter().chain(&adapter.failure_list);
        let lookup = lists.find(|list| list.name == request.list);
        let lookup = lookup.ok_or("the adapter has no such list")?;
        let runner = self.runner(&[], &adapter);
        let runner = runner.for_account(request.account.clone());
        let page = runner
            .read_changes(lookup, request.window, request.cursor.clone())
            .await;
        page.map_err(Completeness::into_reason)
    }

    /// Returns the provider's name, as the service writes it.
    pub fn name(&self) -> &ProviderName {
        &self.declared.name
    }

    /// Runs every provider lookup that applies to a payment. A failure is reported as `Unreachable`.
    pub async fn lookup(&self, query: &ProviderLookUpQuery) -> Evidence {
        let adapter = self.adapter_with_detected_id_fields();
        let mut runner = self.runner(std::slice::from_ref(query), &adapter);
        self.look_up_payment(query, &mut runner).await.evidence
    }
}

/// Returns the mode that the secret, the second credential or the address indicates, in that order.
fn detect_mode(adapter: &Adapter, credentials: &Credentials, base: &Url) -> Option<LiveOrTestMode> {
    if let Some(auth) = &adapter.auth {
        let by_secret = auth.mode_from_key_prefix(credentials.secret());
        let by_user = auth.mode_from_key_prefix(credentials.client_id_or_merchant_code());
        if let Some(mode) = by_secret.or(by_user) {
            return Some(mode);
        }
    }
    let mut addresses = adapter.mode_addresses.iter();
    let (mode, _) =
        addresses.find(|(_, url)| address::validate_base_url(url).as_ref() == Ok(base))?;
    Some(*mode)
}
