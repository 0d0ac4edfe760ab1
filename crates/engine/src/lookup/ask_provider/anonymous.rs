//! Finds the owners of the listed charges that carry none of our ids, once for a whole batch. Each payment is then shown
//! those that may be its own.

use std::collections::HashSet;
use std::sync::Arc;

use payments::evidence::{ChargeStatusClass, ObservedCharge, UnownedReading};
use payments::ids::ProviderRef;

use super::{BatchLookup, OwnCharges};

/// What the payments of one period have in common.
pub(super) struct SharedReading {
    /// The ids of all its anonymous charges, whoever they belong to.
    pub ids: HashSet<ProviderRef>,
    pub unowned: Arc<UnownedReading>,
}

impl BatchLookup<'_> {
    pub(super) async fn hand_out_anonymous_charges(
        &self,
        mut charges: Vec<ObservedCharge>,
        mut payments: Vec<&mut OwnCharges<'_>>,
    ) {
        // Whose a charge is does not depend on who asks. Its key is read only for a payment that needs one, though.
        let subjects = payments.iter().map(|found| &found.subject);
        let Some(subject) = subjects.max_by_key(|subject| subject.own.needs_request_key) else {
            return;
        };
        charges.sort_by_key(ObservedCharge::made_at);
        let listed = charges.iter().map(|charge| (subject, charge)).collect();
        let mut owners = match Box::pin(self.find_owners(listed)).await {
            Ok(owners) => owners,
            Err(error) => {
                for found in payments {
                    found.evidence.mark_incomplete(&format!(
                        "the database could not be asked which payments the listed charges belong to: {error}"
                    ));
                }
                return;
            }
        };
        let ids = (charges.iter().map(|charge| charge.provider_ref.clone())).collect();
        let (mut owned, mut unowned) = (Vec::new(), Vec::new());
        for mut charge in charges {
            match owners.remove(&charge.provider_ref) {
                Some(owner) if owner.has_lead() => owned.push((charge, owner)),
                Some(_) | None => {
                    charge.mark_if_foreign(&self.account.scope.filter);
                    unowned.push(charge);
                }
            }
        }
        let unowned = Arc::new(UnownedReading {
            provider: self.account.name().clone(),
            charges: unowned,
        });
        let shared = Arc::new(SharedReading { ids, unowned });
        for found in &mut payments {
            for (charge, owner) in &owned {
                if self.may_be_of_purchase(owner, &found.subject) {
                    found.add_anonymous_charge(charge);
                }
            }
            found.shared = Some(Arc::clone(&shared));
        }
    }
}

impl OwnCharges<'_> {
    /// The later steps judge the charge as if this payment's own lookup had listed it.
    fn add_anonymous_charge(&mut self, charge: &ObservedCharge) {
        if !self.evidence.lacks_listed_charge(charge, self.subject.own) {
            return;
        }
        if charge.class == ChargeStatusClass::Failed && self.evidence.charges().is_empty() {
            self.unlinked_declines.push(charge.clone());
        } else {
            self.evidence.add_charge(charge.clone());
        }
    }
}
