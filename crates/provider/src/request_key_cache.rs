//! Remembers which request made each payment intent, as far as this process has read the events.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use payments::ids::{ProviderAccount, ProviderKey, ProviderRef};
use payments::time::Instant;
use reconcile::AccountCharge;

/// The request that made a payment intent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CreatingRequest {
    pub key: ProviderKey,
    pub at: Instant,
}

#[derive(Debug)]
pub(crate) enum Reading {
    WithKey(CreatingRequest),
    WithoutKey,
    NotListed { again_at: Instant },
}

/// What this process has read. An event never changes, so it is read once.
#[derive(Debug, Default)]
pub(crate) struct RequestKeyCache(Mutex<Remembered>);

#[derive(Debug, Default)]
pub(crate) struct Remembered {
    pub(crate) intents: BTreeMap<ProviderRef, Reading>,
    pub(crate) forbidden_until: BTreeMap<Option<ProviderAccount>, Instant>,
}

impl RequestKeyCache {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Remembered> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Remembered {
    pub(crate) fn is_due(&self, intent: &AccountCharge, now: Instant) -> bool {
        let forbidden_until = self.forbidden_until.get(&intent.account);
        if forbidden_until.is_some_and(|until| now < *until) {
            return false;
        }
        match self.intents.get(&intent.charge.provider_ref) {
            None => true,
            Some(Reading::NotListed { again_at }) => *again_at <= now,
            Some(Reading::WithKey(_) | Reading::WithoutKey) => false,
        }
    }
}
