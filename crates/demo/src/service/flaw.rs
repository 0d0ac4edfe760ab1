//! Common mistakes of payment services, which can be turned on. The service checks for a flaw
//! wherever it would change its behaviour.

use crate::names;

/// A deliberate bug that can be turned on in the demo's payment service, its background jobs or its clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ServiceFlaw {
    /// The service takes a payment without any idempotency key. A client that timed out and tries again pays twice.
    NoKey,
    /// The service checks for the key before it inserts it, and replays any record that it finds,
    /// even an unfinished one. Clients get a 200 with an empty body while the charge is in
    /// progress.
    CheckThenAct,
    /// The service stores the idempotency record only after the charge. Every retry that arrives before then charges
    /// again.
    StoredAfter,
    /// The service does not compare a request with the first one that used its key. A client that
    /// asks to pay 250 gets the response for the 100 that it paid before.
    NoFingerprint,
    /// The service includes the request's time in the request fingerprint. A retry with the same idempotency key and
    /// body therefore gets a 422, and the client makes a new key and pays again.
    TightFingerprint,
    /// An idempotency record can never be taken over. If its worker dies, every retry gets a 409 and the customer
    /// cannot pay.
    NoLease,
    /// The lease is half as long as the provider timeout, so a retry takes over the idempotency record while its first
    /// worker is still waiting. Only the provider's idempotency key prevents a second charge.
    ShortLease,
    /// The service sends no idempotency key to the provider, and starts over when it takes over a
    /// record. If a pod dies after the charge, the customer is charged again.
    NoProviderKey,
    /// When the provider does not answer in time the payment is marked failed. The customer pays again under a new key,
    /// and both charges stand.
    TimeoutAsFailed,
    /// Idempotency records are looked up by key without the scope. A tenant whose key collides with another tenant's
    /// gets that tenant's response.
    GlobalKey,
    /// The service removes completed idempotency records before the last client has stopped retrying. For example, a
    /// phone that was offline for two days sends its old key, and the customer pays again.
    ShortTtl,
    /// A cron job deletes keys that have been processing for too long, so that clients can start
    /// again. The retry charges again, because the deleted record was the only trace of the first
    /// call.
    CronDeletesKeys,
    /// The client makes a new key for every attempt. The service cannot tell a retry from a new
    /// purchase, so a lost response leads to a second charge.
    KeyPerAttempt,
}

/// The deliberate bugs of a payment service, its background jobs and its clients. Most double charges need two of them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ServiceFlawSet(pub &'static [ServiceFlaw]);

impl ServiceFlawSet {
    /// The correct service, without flaws.
    pub const CORRECT: Self = Self(&[]);

    /// The flaws of the idempotency middleware that most teams write first. It checks for the key, inserts it, charges
    /// and stores the result.
    pub const NAIVE_IDEMPOTENCY: Self = Self(&[
        ServiceFlaw::CheckThenAct,
        ServiceFlaw::NoLease,
        ServiceFlaw::NoFingerprint,
        ServiceFlaw::NoProviderKey,
    ]);

    /// The flaws of [`ServiceFlawSet::NAIVE_IDEMPOTENCY`], plus a cron job that deletes stuck idempotency keys.
    pub const NAIVE_WITH_KEY_DELETING_CRON: Self = Self(&[
        ServiceFlaw::CheckThenAct,
        ServiceFlaw::NoLease,
        ServiceFlaw::NoFingerprint,
        ServiceFlaw::NoProviderKey,
        ServiceFlaw::CronDeletesKeys,
    ]);

    pub(super) fn has_flaw(self, flaw: ServiceFlaw) -> bool {
        self.0.contains(&flaw)
    }

    /// Whether the service itself has no flaws, regardless of its clients. Only then does the
    /// database refuse a second succeeded payment for an order, and are payment ids derived from
    /// keys.
    pub(super) fn has_no_service_side_flaws(self) -> bool {
        self.0
            .iter()
            .all(|flaw| *flaw == ServiceFlaw::KeyPerAttempt)
    }

    /// Whether the service can recover idempotency records whose worker has died.
    pub(super) fn can_recover_stuck_records(self) -> bool {
        ![
            ServiceFlaw::NoLease,
            ServiceFlaw::CheckThenAct,
            ServiceFlaw::StoredAfter,
            ServiceFlaw::NoKey,
        ]
        .into_iter()
        .any(|flaw| self.has_flaw(flaw))
    }

    /// Returns the idempotency key to send to the provider, or `None` if this service sends none.
    pub(super) fn provider_idempotency_key(self, key: &str) -> Option<&str> {
        (!self.has_flaw(ServiceFlaw::NoProviderKey)).then_some(key)
    }

    /// Returns the idempotency key that a client sends on `attempt`, counted from 0. `made` is the original key.
    pub fn client_key_for_attempt(self, made: &str, attempt: usize) -> String {
        if attempt > 0 && self.has_flaw(ServiceFlaw::KeyPerAttempt) {
            names::derive_replacement_key(made, attempt)
        } else {
            made.to_owned()
        }
    }
}
