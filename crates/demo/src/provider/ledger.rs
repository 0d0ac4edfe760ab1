//! The charges that exist, and the idempotency keys they were made with.

use std::collections::HashMap;
use std::time::Duration;

use serde::Deserialize;
use sha2::{Digest, Sha256};

use super::ProviderControl;
use super::charge::{Charge, ChargeStatus};
use super::response_mode::MockChargeBehaviour;
use crate::clock;

/// The parameters of a charge request. Requests with the same key must have the same parameters.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(super) struct RequestedCharge {
    pub(super) order_id: String,
    reference: Option<String>,
    amount: i64,
    currency: String,
}

/// The result of claiming an idempotency key.
#[derive(Debug)]
pub(super) enum IdempotencyKeyClaim {
    /// The key was unused and is now claimed. The caller must call [`Ledger::create_charge`] or
    /// [`Ledger::release_idempotency_key`].
    Fresh,
    /// Another request with this idempotency key is in progress.
    InFlight,
    Made(Charge),
    /// The idempotency key was already used for a request with different parameters.
    Mismatch,
}

#[derive(Debug)]
pub(super) struct Ledger {
    seed: u64,
    pub(super) charges: Vec<Charge>,
    keys: HashMap<String, (RequestedCharge, Option<String>)>,
}

impl Ledger {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            seed,
            charges: Vec::new(),
            keys: HashMap::new(),
        }
    }

    pub(super) fn claim_idempotency_key(
        &mut self,
        key: Option<&str>,
        wanted: &RequestedCharge,
    ) -> IdempotencyKeyClaim {
        let Some(key) = key else {
            return IdempotencyKeyClaim::Fresh;
        };
        match self.keys.get(key) {
            None => {
                self.keys.insert(key.to_owned(), (wanted.clone(), None));
                IdempotencyKeyClaim::Fresh
            }
            Some((first, _)) if first != wanted => IdempotencyKeyClaim::Mismatch,
            Some((_, made)) => {
                let charge = self
                    .charges
                    .iter()
                    .find(|charge| Some(&charge.id) == made.as_ref());
                charge.map_or(IdempotencyKeyClaim::InFlight, |charge| {
                    IdempotencyKeyClaim::Made(charge.clone())
                })
            }
        }
    }

    /// Frees the idempotency key of a request that created no charge.
    pub(super) fn release_idempotency_key(&mut self, key: Option<&str>) {
        key.map(|key| self.keys.remove(key));
    }

    pub(super) fn create_charge(
        &mut self,
        key: Option<&str>,
        wanted: &RequestedCharge,
        fate: &MockChargeBehaviour,
    ) -> Charge {
        let nth = self
            .charges
            .iter()
            .filter(|charge| charge.order_id == wanted.order_id)
            .count();
        let charge = Charge {
            // An incident always gets the same ids, in whatever order its requests arrive.
            id: format!("ch_{}", self.deterministic_id(&wanted.order_id, nth)),
            reference: wanted.reference.clone(),
            idempotency_key: key.map(str::to_owned),
            order_id: wanted.order_id.clone(),
            status: fate.status,
            amount: wanted.amount,
            captured: if fate.status == ChargeStatus::Succeeded {
                wanted.amount
            } else {
                0
            },
            refunded: 0,
            currency: wanted.currency.clone(),
            created: clock::now().timestamp(),
            livemode: false,
            failure_code: fate.failure_code.map(str::to_owned),
        };
        self.charges.push(charge.clone());
        if let Some((_, made)) = key.and_then(|key| self.keys.get_mut(key)) {
            *made = Some(charge.id.clone());
        }
        charge
    }

    /// Derives a ten-character id by hashing the ledger's seed, the parent id `of` (of an order or a charge) and the
    /// sequence number `nth`.
    pub(super) fn deterministic_id(&self, of: &str, nth: usize) -> String {
        let digest = Sha256::digest(format!("{}/{of}/{nth}", self.seed));
        let letter = |byte: &u8| char::from_digit(u32::from(*byte) % 36, 36).unwrap_or('0');
        digest.iter().take(10).map(letter).collect()
    }
}

impl ProviderControl {
    /// Expires all idempotency keys, so that a repeated request counts as new. The charges are
    /// kept.
    pub fn expire_idempotency_keys(&self) {
        self.0.ledger.with_lock(|ledger| ledger.keys.clear());
    }

    /// Every charge of an order, oldest first.
    pub fn list_order_charges(&self, order: &str) -> Vec<Charge> {
        self.filter_charges(|charge| charge.order_id == order)
    }

    pub(super) fn filter_charges(&self, matches: impl Fn(&Charge) -> bool) -> Vec<Charge> {
        self.0.ledger.with_lock(|ledger| {
            ledger
                .charges
                .iter()
                .filter(|charge| matches(charge))
                .cloned()
                .collect()
        })
    }

    /// How many charges of an order moved money, or still may.
    pub fn count_succeeded_or_open_charges(&self, order: &str) -> usize {
        self.list_order_charges(order)
            .iter()
            .filter(|charge| charge.status.has_moved_or_may_move_money())
            .count()
    }

    /// Waits until an order has a charge of any status. Returns false if it still has none after `limit`.
    pub async fn wait_for_charge(&self, order: &str, limit: Duration) -> bool {
        let look = async {
            while self.list_order_charges(order).is_empty() {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::time::timeout(limit, look).await.is_ok()
    }

    /// Sets the pending and authorised charges of an order to `status`.
    pub fn resolve_open_charges(&self, order: &str, status: ChargeStatus) {
        let open = |charge: &Charge| {
            matches!(
                charge.status,
                ChargeStatus::Pending | ChargeStatus::Authorised
            )
        };
        let mut decided = Vec::new();
        self.0.ledger.with_lock(|ledger| {
            for charge in ledger
                .charges
                .iter_mut()
                .filter(|charge| charge.order_id == order && open(charge))
            {
                charge.status = status;
                charge.captured = if status == ChargeStatus::Succeeded {
                    charge.amount
                } else {
                    0
                };
                decided.push(charge.clone());
            }
        });
        for charge in &decided {
            self.emit_charge_webhook(charge);
        }
    }

    /// Creates a charge that the service did not request. `amount` is in minor units of `currency`.
    pub fn create_orphan_charge(&self, order: &str, amount: i64, currency: &str) -> Charge {
        let wanted = RequestedCharge {
            order_id: order.to_owned(),
            reference: None,
            amount,
            currency: currency.to_owned(),
        };
        let charge = self.0.ledger.with_lock(|ledger| {
            ledger.create_charge(None, &wanted, &MockChargeBehaviour::default())
        });
        self.emit_charge_webhook(&charge);
        charge
    }

    /// Adds historical charges, which must be given oldest first.
    pub fn add_historical_charges(&self, past: impl IntoIterator<Item = Charge>) {
        self.0
            .ledger
            .with_lock(|ledger| drop(ledger.charges.splice(..0, past)));
    }

    /// Makes the charges of an order older.
    pub fn backdate_charges(&self, order: &str, seconds: i64) {
        self.0.ledger.with_lock(|ledger| {
            for charge in &mut ledger.charges {
                if charge.order_id == order {
                    charge.created -= seconds;
                }
            }
            ledger.charges.sort_by_key(|charge| charge.created);
        });
    }

    /// Refunds a charge in full. Repeating the call changes nothing. Returns `None` if the charge
    /// does not exist.
    pub fn refund(&self, id: &str) -> Option<Charge> {
        let (charge, moved) = self.0.ledger.with_lock(|ledger| {
            let charge = ledger.charges.iter_mut().find(|charge| charge.id == id)?;
            let left = charge.captured - charge.refunded;
            charge.refunded = charge.captured;
            Some((charge.clone(), left))
        })?;
        if moved > 0 {
            self.emit_charge_webhook(&charge);
        }
        Some(charge)
    }
}
