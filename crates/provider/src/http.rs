//! Runs an adapter against a provider's HTTP API.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::stream::{self, StreamExt as _};

use payments::evidence::{Evidence, LookupOutcome, LookupStep, Mode};
use payments::ids::{ProviderAccount, ProviderName};
use payments::live::{KeyFormat, key_text};
use payments::policy::ProviderTerms;
use payments::query::{Query, Window};
use payments::time::Seconds;

use super::adapter::{Adapter, Sorting};
use super::address;
use super::ask::{AT_ONCE, Asking, Changes, ChargeList, Completeness, Pages, Trace};
use super::calibrate::Calibrations;
use super::credentials::Credentials;
use super::fingerprint::Fingerprint;
use super::get_only::{GetOnly, Limits};
use super::pace::{Pace, Paces, TooSoon};
use super::reply::{AttemptPeriod, Reply};

/// The reason why a configured provider cannot be used. It never holds a secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// Neither the adapter nor the configuration has an address.
    #[error("provider {0} has no address: set `base_url` in [providers.{0}]")]
    NoAddress(ProviderName),
    #[error("provider {name}: `base_url` {why}")]
    BadAddress { name: ProviderName, why: String },
    #[error(
        "provider {name} needs a read-only key in the environment variable {variable}, which is not set"
    )]
    SecretMissing {
        name: ProviderName,
        variable: String,
    },
    #[error(
        "provider {name}: the key in {variable} begins with {prefix}, so it may do more than read; \
         use a restricted, read-only key"
    )]
    SecretTooStrong {
        name: ProviderName,
        variable: String,
        prefix: String,
    },
    /// The secret is not a valid header value.
    #[error(
        "provider {name}: the key in {variable} contains characters that cannot be sent, \
         such as a line break"
    )]
    SecretUnusable {
        name: ProviderName,
        variable: String,
    },
    /// The second credential is not set, or has the wrong format.
    #[error("provider {name}: the environment variable {variable} must hold {expected}")]
    UserUnusable {
        name: ProviderName,
        variable: String,
        expected: &'static str,
    },
    #[error("provider {0}: `auth.header` is not a valid HTTP header name")]
    BadHeader(ProviderName),
    /// TLS cannot be set up on this machine.
    #[error(
        "provider {0}: no trusted certificates were found on this machine; install ca-certificates"
    )]
    NoTls(ProviderName),
}

/// A provider's HTTP API, as its adapter describes it. It supports only look-ups.
pub struct HttpProvider {
    /// The adapter as it is configured, without anything that calibration learned.
    pub(super) declared: Box<Adapter>,
    pub(super) calibrations: Mutex<Calibrations>,
    /// The mode that the key's prefix or the address shows.
    pub(super) key_mode: Option<Mode>,
    fingerprint: Fingerprint,
    pub(super) client: GetOnly,
    limits: Limits,
    pace: Paces,
}

impl fmt::Debug for HttpProvider {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HttpProvider")
            .field("name", &self.declared.name)
            .finish_non_exhaustive()
    }
}

/// Returns the rate limits. Providers allow fewer requests in test mode.
fn paces(adapter: &Adapter, mode: Option<Mode>, limits: Limits) -> Paces {
    let share = if mode == Some(Mode::Test) { 2 } else { 1 };
    let declared = adapter.capacity.requests_per_second;
    Paces {
        requests: Pace::new(declared.map_or(limits.per_second, |rate| rate / share)),
        searches: adapter.capacity.searches_per_second.map(Pace::new),
    }
}

impl HttpProvider {
    /// Opens a declared provider; `variable` reads the environment.
    pub fn open(
        mut adapter: Adapter,
        variable: &dyn Fn(&str) -> Option<String>,
        mut limits: Limits,
    ) -> Result<Self, OpenError> {
        let name = adapter.name.clone();
        let address = adapter
            .address
            .as_deref()
            .ok_or_else(|| OpenError::NoAddress(name.clone()))?;
        let base = address::check(address).map_err(|why| OpenError::BadAddress {
            name: name.clone(),
            why,
        })?;
        let auth = adapter.auth.as_ref();
        let credentials = auth.map(|auth| Credentials::read(&name, auth, variable));
        let credentials = credentials.transpose()?.unwrap_or_default();
        let by_address = || {
            let mut addresses = adapter.mode_addresses.iter();
            let is_base = |address: &str| address::check(address).is_ok_and(|url| url == base);
            addresses.find_map(|(mode, address)| is_base(address).then_some(*mode))
        };
        let key_mode = auth.and_then(|auth| {
            let by_user = || auth.mode_of(credentials.user());
            auth.mode_of(credentials.secret()).or_else(by_user)
        });
        let key_mode = key_mode.or_else(by_address);
        adapter.mode = key_mode;
        if let Some(Seconds(timeout)) = adapter.timeout {
            limits.request = Duration::from_secs(timeout);
            limits.whole = limits.whole.max(limits.request.saturating_mul(2));
        }
        let fingerprint = Fingerprint::new(base.as_str(), &adapter, &credentials.basic());
        let client = GetOnly::new(base, adapter.headers.clone(), credentials, limits)
            .ok_or(OpenError::NoTls(name))?;
        let pace = paces(&adapter, key_mode, limits);
        Ok(Self {
            calibrations: Mutex::new(Calibrations {
                adapter: Arc::new(adapter.clone()),
                reports: BTreeMap::new(),
                directory: None,
            }),
            declared: Box::new(adapter),
            key_mode,
            fingerprint,
            client,
            limits,
            pace,
        })
    }

    /// Returns the provider's guarantees about key retention and delays.
    pub fn terms(&self) -> ProviderTerms {
        self.declared.terms
    }

    /// Looks up several records, and returns the evidence for each in the same order. A list that
    /// covers more than one of them is read once.
    pub async fn lookup_many(&self, queries: &[Query], period: AttemptPeriod) -> Vec<Reply> {
        let adapter = self.adapter();
        let mut asking = self.asking(queries, &adapter);
        asking.attempt_period = period;
        if let [only] = queries {
            return vec![self.ask(only, &mut asking).await];
        }
        if self.pace.requests.check().is_ok() {
            Box::pin(asking.read_ahead()).await;
        }
        self.ask_each(queries, &asking).await
    }

    /// Reads charges as they are now. Each query comes from [`Query::about_charge`].
    pub async fn read_again(&self, queries: &[Query]) -> Vec<Evidence> {
        let adapter = self.adapter();
        let mut asking = self.asking(queries, &adapter);
        asking.attempt_period = AttemptPeriod::Skip;
        if self.pace.requests.check().is_ok() {
            Box::pin(asking.prefetch_by_id()).await;
        }
        let replies = self.ask_each(queries, &asking).await;
        replies.into_iter().map(|reply| reply.evidence).collect()
    }

    async fn ask_each(&self, queries: &[Query], asking: &Asking<'_>) -> Vec<Reply> {
        let mut look_ups = Vec::with_capacity(queries.len());
        for query in queries {
            let mut own = asking.fork(query.account.clone());
            look_ups.push(async move { self.ask(query, &mut own).await });
        }
        stream::iter(look_ups).buffered(AT_ONCE).collect().await
    }

    /// A hash of the address, the headers, the declared links and the key. Saved state is valid only for the same one.
    pub fn fingerprint(&self, format: KeyFormat) -> &str {
        self.fingerprint.in_format(format)
    }

    /// Returns a text that changes only when the adapter's file or the provider's section does.
    pub fn settings_identity(&self) -> String {
        key_text(&self.declared.definition)
    }

    pub(super) fn asking<'a>(&'a self, queries: &'a [Query], adapter: &'a Adapter) -> Asking<'a> {
        Asking::about(queries, adapter, &self.client, &self.pace, self.limits)
    }

    /// Fails during a pause that the provider asked for.
    pub(super) fn check_pause(&self) -> Result<(), String> {
        let wait = |too_soon: TooSoon| {
            format!(
                "the next request to the provider has to wait {} s",
                too_soon.wait_s
            )
        };
        self.pace.requests.check().map_err(wait)
    }

    /// Explains why a request had no usable response, and backs off if the provider asked for that.
    pub(super) fn explain(&self, rest: Completeness) -> String {
        match rest {
            Completeness::NoResponse { why, retry_after_s } => {
                self.pace.requests.quiet(retry_after_s.unwrap_or(0));
                why
            }
            Completeness::FilterIgnored => {
                "the provider listed charges outside the requested period".to_owned()
            }
            Completeness::NotAsked(_) => "the provider has no look-up by that id".to_owned(),
            Completeness::Complete
            | Completeness::TooLong(_)
            | Completeness::Unpaged
            | Completeness::Unsupported(_) => "the provider's list may be incomplete".to_owned(),
        }
    }

    async fn ask(&self, query: &Query, asking: &mut Asking<'_>) -> Reply {
        let turn = self.pace.requests.check();
        let mut trace = Trace::new();
        let outcome = if let Err(too_soon) = turn {
            let why = "not asked, because the provider asked for a pause or too many look-ups are \
             waiting";
            let retry_after_s = Some(too_soon.wait_s);
            trace.steps.push(LookupStep {
                asked: "nothing".to_owned(),
                answered: why.to_owned(),
                body_sha256: None,
                retry_after_s,
                request_id: None,
                ..LookupStep::default()
            });
            LookupOutcome::Unreachable {
                why: why.to_owned(),
                retry_after_s,
            }
        } else {
            let outcome = Box::pin(asking.outcome(query, &mut trace)).await;
            if let Some(seconds) = trace
                .steps
                .iter()
                .filter_map(|step| step.retry_after_s)
                .max()
            {
                self.pace.requests.quiet(seconds);
            }
            outcome
        };
        let evidence = Evidence {
            id: None,
            operator: query.operator.clone(),
            provider: self.declared.name.clone(),
            started_at: trace.started_at,
            outcome,
            steps: trace.steps,
            disputed: None,
        };
        Reply {
            evidence,
            search: trace.search,
            unconfirmed: trace.unconfirmed,
        }
    }

    /// Whether the provider lists its charges by time.
    pub fn lists_by_time(&self) -> bool {
        self.declared.by_time().is_some()
    }

    /// Whether a part of a period can be listed without reading all newer charges first.
    pub fn filters_by_time(&self) -> bool {
        self.declared
            .by_time()
            .is_some_and(|list| list.sorting == Sorting::Filtered)
    }

    /// Returns the next few pages of all charges made in a period.
    pub async fn charges_made(&self, list: ChargeList) -> Result<Pages, String> {
        let adapter = self.adapter();
        let look_up = adapter
            .by_time()
            .ok_or("the provider does not list charges by time")?;
        self.check_pause()?;
        let pages = Box::pin(self.asking(&[], &adapter).fork(None).pages(look_up, list)).await;
        pages.map_err(|rest| self.explain(rest))
    }

    /// Returns the charges that got a refund or a dispute in a period. An adapter without such
    /// lists returns none.
    pub async fn changed_in(
        &self,
        window: Window,
        account: Option<&ProviderAccount>,
    ) -> Result<Changes, String> {
        let adapter = self.adapter();
        if adapter.changes.is_empty() {
            return Ok(Changes::default());
        }
        self.check_pause()?;
        let mut asking = self.asking(&[], &adapter);
        asking.account = account.cloned();
        let changes = asking.changes(window).await;
        changes.map_err(|rest| self.explain(rest))
    }

    /// Returns the provider's name, as the service writes it.
    pub fn name(&self) -> &ProviderName {
        &self.declared.name
    }

    /// Runs every look-up that applies to a record. A failure is reported as `Unreachable`.
    pub async fn lookup(&self, query: &Query) -> Evidence {
        let adapter = self.adapter();
        let mut asking = self.asking(std::slice::from_ref(query), &adapter);
        self.ask(query, &mut asking).await.evidence
    }
}
