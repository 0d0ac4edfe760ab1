//! Common mistakes of payment services, which can be turned on. The service checks for a flaw
//! wherever it would change its behaviour.

use crate::names;

/// One thing that a service, a job beside it or its clients do wrong, and the harm it does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Flaw {
    /// The service takes a payment without any idempotency key. A client that timed out and tries again pays twice.
    NoKey,
    /// The service looks whether the key is there, and only then inserts it; what is there it replays, finished or not.
    /// Clients are told 200 with an empty body while the charge is still on its way.
    CheckThenAct,
    /// The service stores the record when the charge is done. Everybody who comes meanwhile charges as well.
    StoredAfter,
    /// The service does not compare a request with the one the key was first used for. A client that asks for 250 is
    /// told of the 100 it paid before.
    NoFingerprint,
    /// The fingerprint covers the time of the request. A retry with the same key and the same body gets 422; its client
    /// makes a new key and pays again.
    TightFingerprint,
    /// Nobody may take a record over, however long its worker has been gone. When a worker dies the customer can never
    /// pay: every retry meets 409.
    NoLease,
    /// The lease is half as long as the service waits for the provider. A retry takes the record while its owner still
    /// waits; only the provider key keeps that to one charge.
    ShortLease,
    /// The provider is sent no key, and whoever takes a record over charges from the beginning. A pod that dies after
    /// the charge leaves one that is charged again.
    NoProviderKey,
    /// When the provider does not answer in time the payment is marked failed. The customer pays again under a new key,
    /// and both charges stand.
    TimeoutAsFailed,
    /// Records are found by key alone, whoever asks. A tenant whose key collides with another's is given that tenant's
    /// answer.
    GlobalKey,
    /// Finished records are removed before the last client has stopped trying. A phone that was offline for two days
    /// sends its old key, and pays again.
    ShortTtl,
    /// A cron removes keys that have been processing for too long, so that clients can start again. The retry charges
    /// again: what was removed is the only thing that knew of the first call.
    CronDeletesKeys,
    /// The client makes a new key for every attempt. No service can tell the retry from a second purchase: a lost answer
    /// is a second charge.
    KeyPerAttempt,
}

/// The flaws of a service, the jobs beside it and its clients. Most double charges need two of them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ServiceBehaviour(pub &'static [Flaw]);

impl ServiceBehaviour {
    /// The correct service, without flaws.
    pub const CORRECT: Self = Self(&[]);

    /// The middleware that most teams write first: check, insert, charge, store.
    pub const NAIVE: Self = Self(&[
        Flaw::CheckThenAct,
        Flaw::NoLease,
        Flaw::NoFingerprint,
        Flaw::NoProviderKey,
    ]);

    /// [`ServiceBehaviour::NAIVE`], and a cron that removes its stuck keys.
    pub const NAIVE_WITH_CRON: Self = Self(&[
        Flaw::CheckThenAct,
        Flaw::NoLease,
        Flaw::NoFingerprint,
        Flaw::NoProviderKey,
        Flaw::CronDeletesKeys,
    ]);

    pub(super) fn has(self, flaw: Flaw) -> bool {
        self.0.contains(&flaw)
    }

    /// Whether the service is the correct one, whatever its clients do. Only then the database refuses a second
    /// succeeded payment of one order, and a payment is named after its key.
    pub(super) fn serves_correctly(self) -> bool {
        self.0.iter().all(|flaw| *flaw == Flaw::KeyPerAttempt)
    }

    /// Whether something in the service goes on with records whose worker is gone.
    pub(super) fn recovers(self) -> bool {
        ![
            Flaw::NoLease,
            Flaw::CheckThenAct,
            Flaw::StoredAfter,
            Flaw::NoKey,
        ]
        .into_iter()
        .any(|flaw| self.has(flaw))
    }

    /// What the provider is sent of a key.
    pub(super) fn provider_key(self, key: &str) -> Option<&str> {
        (!self.has(Flaw::NoProviderKey)).then_some(key)
    }

    /// The key of a client's attempt, the first being 0, for an intent whose key is `made`.
    pub fn client_key(self, made: &str, attempt: usize) -> String {
        if attempt > 0 && self.has(Flaw::KeyPerAttempt) {
            names::another_key(made, attempt)
        } else {
            made.to_owned()
        }
    }
}
