//! Ties a charge without any of our ids to the row whose idempotency key made it, as the provider's events show.
//!
//! Keys are reused, so a key counts only if exactly one row has it, and the charge was made during that row's
//! attempts. Where anything cannot be read, the charge stays unattributed.
//!
//! The search covers the rows from 30 days before the charge, in every database that uses the account. A row's attempts
//! end `last_send_after` after its creation, or at its last change or the end of its lease if that is later. Without that
//! setting, they end an hour after the change or lease. A key that no row has does not make a charge somebody else's,
//! because Stripe's libraries make up keys of their own.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use monitor::store_error::StoreError;
use payments::evidence::{ObservedCharge, STRIPE_KEEPS_EVENTS_FOR};
use payments::ids::{PaymentId, ProviderKey, ProviderRef};
use payments::policy::Policy;
use payments::query::{DEFAULT_CHARGE_REQUEST_WINDOW, TimeWindow};
use payments::time::{Instant, Seconds};
use provider::CreatingRequest;
use reconcile::AccountCharge;
use store::operations::key_senders::KeySenders;

use super::{EvidenceFreshness, ProviderAccountContext};
use crate::clock;
use crate::service_store::ServiceStore;

/// How long before or after a charge its row may have been created.
const ROW_DISTANCE: Seconds = Seconds(86_400);

/// How long screens and findings go on with what the database has said about a key. No index finds a key.
const ANSWER_LIFE: Seconds = Seconds(300);

/// The row whose key made a charge.
#[derive(Debug, Clone)]
pub(crate) struct KeyTie {
    pub key: ProviderKey,
    /// The index of the row's database among those that share the provider.
    pub database: usize,
    /// It is `None` for a record that has no payment row.
    pub payment: Option<PaymentId>,
}

pub(crate) type KeyTies = BTreeMap<ProviderRef, KeyTie>;

struct Answer {
    tie: Option<KeyTie>,
    at: Instant,
}

/// The recent answers of the databases, by charge. They are never saved.
#[derive(Default)]
pub(crate) struct RecentTies(Mutex<BTreeMap<ProviderRef, Answer>>);

impl RecentTies {
    fn current(&self) -> MutexGuard<'_, BTreeMap<ProviderRef, Answer>> {
        let oldest = ANSWER_LIFE.before(clock::now().0);
        let mut answers = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        answers.retain(|_, answer| answer.at > oldest);
        answers
    }
}

/// Whether keys can tie charges at all. A database that is not selected, or has no keys, may hold a second row with any key.
pub(crate) fn can_tie(account: &ProviderAccountContext) -> bool {
    account.provider().shows_request_keys()
        && account.has_all_databases()
        && (account.databases().stores()).all(|store| store.knows_provider_keys())
}

/// Whether a charge names nobody, and no row is known to store its id.
pub(crate) fn is_unlinked(charge: &ObservedCharge) -> bool {
    charge.reference.is_none()
        && charge.order.is_none()
        && charge.provider_key.is_none()
        && charge.details.stored_by.is_empty()
}

/// Returns the rows that the keys of these charges lead to. The caller has found no row that stores their ids.
pub(crate) async fn find_ties(
    account: &ProviderAccountContext,
    charges: &[AccountCharge],
    freshness: EvidenceFreshness,
) -> KeyTies {
    if charges.is_empty() || !can_tie(account) {
        return KeyTies::new();
    }
    let mut requests = Box::pin(account.provider().find_creating_requests(charges)).await;
    let mut ties = KeyTies::new();
    if freshness == EvidenceFreshness::Saved {
        for (id, answer) in account.key_ties.current().iter() {
            if let (Some(_), Some(tie)) = (requests.remove(id), &answer.tie) {
                ties.insert(id.clone(), tie.clone());
            }
        }
    }
    let stores: Vec<Arc<ServiceStore>> = account.databases().stores().cloned().collect();
    let Ok(senders) = Box::pin(read_senders(&stores, &requests)).await else {
        return ties;
    };
    let at = clock::now().0;
    let mut recent = account.key_ties.current();
    for (id, request) in requests {
        let of_key = senders.get(&request.key).map_or(&[][..], Vec::as_slice);
        let tie = tie_to_only_sender(&request, of_key);
        ties.extend(tie.clone().map(|tie| (id.clone(), tie)));
        recent.insert(id, Answer { tie, at });
    }
    ties
}

/// Gives the unlinked ones among these charges the payment that their key leads to. The charges have been through
/// [`ServiceStore::attribute_charges_to_rows`], and belong to the API key's own account.
pub(crate) async fn name_payments(
    store: &ServiceStore,
    account: &ProviderAccountContext,
    charges: &mut [ObservedCharge],
) {
    let unlinked: Vec<AccountCharge> = (charges.iter().filter(|charge| is_unlinked(charge)))
        .map(|charge| AccountCharge {
            charge: charge.clone(),
            account: None,
        })
        .collect();
    let ties = find_ties(account, &unlinked, EvidenceFreshness::Saved).await;
    for charge in charges {
        if let Some(tie) = ties.get(&charge.provider_ref)
            && tie.database == account.index_of_database(store)
        {
            charge.reference.clone_from(&tie.payment);
            charge.provider_key = Some(tie.key.clone());
        }
    }
}

/// The rows of one database that have a key.
struct Senders<'s> {
    database: usize,
    policy: &'s Policy,
    rows: KeySenders,
}

async fn read_senders<'s>(
    stores: &'s [Arc<ServiceStore>],
    requests: &BTreeMap<ProviderRef, CreatingRequest>,
) -> Result<BTreeMap<ProviderKey, Vec<Senders<'s>>>, StoreError> {
    let times = || requests.values().map(|request| request.at);
    let (Some(first), Some(last)) = (times().min(), times().max()) else {
        return Ok(BTreeMap::new());
    };
    let near = TimeWindow {
        from: ROW_DISTANCE.before(first),
        to: ROW_DISTANCE.after(last),
    };
    let keys: BTreeSet<_> = requests.values().map(|request| &request.key).collect();
    let keys: Vec<ProviderKey> = keys.into_iter().cloned().collect();
    let ours = senders_in(stores, &keys, near).await?;
    // Most keys are made up by a library or are another application's. Only ours are worth searching a month of rows.
    let keys: Vec<ProviderKey> = ours.into_keys().collect();
    let month = TimeWindow {
        from: STRIPE_KEEPS_EVENTS_FOR.before(first),
        to: near.to.max(clock::now().0),
    };
    senders_in(stores, &keys, month).await
}

async fn senders_in<'s>(
    stores: &'s [Arc<ServiceStore>],
    keys: &[ProviderKey],
    created: TimeWindow,
) -> Result<BTreeMap<ProviderKey, Vec<Senders<'s>>>, StoreError> {
    let mut by_key: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (database, store) in stores.iter().enumerate() {
        for rows in store.key_senders(keys, created).await? {
            by_key.entry(rows.key.clone()).or_default().push(Senders {
                database,
                policy: store.policy(),
                rows,
            });
        }
    }
    Ok(by_key)
}

fn tie_to_only_sender(request: &CreatingRequest, senders: &[Senders<'_>]) -> Option<KeyTie> {
    let [only] = senders else {
        return None;
    };
    let attempts = only.attempts();
    if only.rows.count != 1 || request.at < attempts.from || request.at > attempts.to {
        return None;
    }
    Some(KeyTie {
        key: request.key.clone(),
        database: only.database,
        payment: only.rows.payment.clone(),
    })
}

impl Senders<'_> {
    /// Returns the period in which the row may have sent its key, by the provider's clock.
    fn attempts(&self) -> TimeWindow {
        let (rows, skew) = (&self.rows, self.policy.skew);
        let last = match self.policy.last_send_after {
            Some(period) => period.after(rows.began_at).max(rows.active_until),
            None => DEFAULT_CHARGE_REQUEST_WINDOW.after(rows.active_until),
        };
        TimeWindow {
            from: skew.before(rows.began_at),
            to: skew.after(last),
        }
    }
}
