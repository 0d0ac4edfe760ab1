//! Adds the open charges that may belong to a payment's order to its lookup, each as it is now.

use std::collections::BTreeMap;

use payments::evidence::{
    ChargeMatchBasis, Evidence, LookupOutcome, ObservedCharge, OrderChargeSearchCoverage,
};
use payments::ids::{ProviderAccount, ProviderRef};
use reconcile::{CandidateCharge, CandidateMatchStrength};

use super::{BatchLookup, PartialLookup};

/// The maximum number of open charges that are fetched from the provider during the lookup of one payment.
const MAX_OPEN_CHARGES_READ: usize = 25;

type ReadingsById = BTreeMap<(Option<ProviderAccount>, ProviderRef), Evidence>;

impl BatchLookup<'_> {
    pub(super) async fn add_unmatched_charges(&mut self, all: &mut [PartialLookup<'_>]) {
        let mut candidates: Vec<Vec<CandidateCharge>> = all
            .iter()
            .map(|found| self.unmatched_charge_candidates(found))
            .collect();
        self.drop_charges_of_other_payments(all, &mut candidates)
            .await;
        let mut queries = BTreeMap::new();
        for (found, candidates) in all.iter_mut().zip(&mut candidates) {
            let unread = candidates.split_off(candidates.len().min(MAX_OPEN_CHARGES_READ));
            if unread
                .iter()
                .any(|one| one.claim > CandidateMatchStrength::SamePayerOnly)
            {
                found.order_search = Some(OrderChargeSearchCoverage::Incomplete {
                    why: format!(
                        "more than {MAX_OPEN_CHARGES_READ} charges that no payment records may be this \
                         order's. If your application sends its order number, name that field in \
                         `links` under [providers]"
                    ),
                });
            }
            let sent = &found.subject.sent;
            for charge in unconfirmed_charges(found).chain(candidates.iter().map(|one| &one.charge))
            {
                let key = (sent.account.clone(), charge.provider_ref.clone());
                queries.insert(key, sent.for_single_charge(charge));
            }
        }
        let (keys, queries): (Vec<_>, Vec<_>) = queries.into_iter().unzip();
        let read = Box::pin(
            self.account
                .provider()
                .fetch_current_charge_states(&queries),
        )
        .await;
        let readings: ReadingsById = keys.into_iter().zip(read).collect();
        for (found, candidates) in all.iter_mut().zip(candidates) {
            refresh_charges_from_search_index(found, &readings);
            for candidate in candidates {
                self.add_candidate_charge(found, candidate, &readings);
            }
        }
    }

    fn unmatched_charge_candidates(&self, found: &PartialLookup<'_>) -> Vec<CandidateCharge> {
        if found.order_search.is_none() || self.account.scope.capabilities.list.is_none() {
            return Vec::new();
        }
        let charges = found.evidence.charges();
        let mut candidates = self
            .known
            .candidate_charges(&self.candidate_charge_query(&found.subject));
        let has_payer = charges
            .iter()
            .any(|hit| !hit.is_matched_only_by_amount_and_time())
            || candidates
                .iter()
                .any(|one| one.claim >= CandidateMatchStrength::OfOrder);
        candidates.retain(|one| {
            (has_payer || one.claim > CandidateMatchStrength::SamePayerOnly)
                && !charges.iter().any(|hit| hit.is_same_charge_as(&one.charge))
        });
        candidates
    }

    /// Drops the candidate charges that belong to other payment rows, which may have recorded them since they were
    /// listed. If the database does not answer, all candidates stay.
    async fn drop_charges_of_other_payments(
        &self,
        all: &[PartialLookup<'_>],
        candidates: &mut [Vec<CandidateCharge>],
    ) {
        let unowned = candidates.iter().flatten();
        let unowned: BTreeMap<ProviderRef, ObservedCharge> = unowned
            .filter(|one| one.claim < CandidateMatchStrength::OfOrder)
            .map(|one| (one.charge.provider_ref.clone(), one.charge.clone()))
            .collect();
        let (ids, mut charges): (Vec<ProviderRef>, Vec<ObservedCharge>) =
            unowned.into_iter().unzip();
        // An outage in a shop with one price leaves more unlinked charges than a lookup reads.
        let ties = self.read_key_ties_of_candidates(all, candidates).await;
        for charge in &mut charges {
            if let Some(tie) = ties.get(&charge.provider_ref) {
                charge.reference = self.payment_to_name(tie).cloned();
            }
        }
        let Ok(named) = self
            .store
            .attribute_charges_to_rows(&mut charges, &self.links)
            .await
        else {
            return;
        };
        let owners: BTreeMap<_, _> = ids.iter().zip(charges.iter().zip(&named)).collect();
        for (found, candidates) in all.iter().zip(candidates) {
            candidates.retain(|one| {
                let owner = owners.get(&one.charge.provider_ref);
                one.claim >= CandidateMatchStrength::OfOrder
                    || owner.is_none_or(|(charge, named)| {
                        let own = found.subject.own;
                        (own.payment.is_some() && charge.reference == own.payment)
                            || charge.may_belong_to_order(own, named)
                    })
            });
        }
    }

    fn add_candidate_charge(
        &mut self,
        found: &mut PartialLookup<'_>,
        candidate: CandidateCharge,
        readings: &ReadingsById,
    ) {
        let mut charge = match current_charge_state(found, &candidate.charge, readings) {
            Ok(mut charge) => {
                charge.fill_ids_from_earlier_fetch(&candidate.charge);
                let account = found.subject.sent.account.clone();
                self.learned
                    .update_refetched_charge(&charge, account, self.asked_at);
                charge
            }
            Err(_) if candidate.read_at >= self.asked_at => candidate.charge,
            Err(_) if candidate.claim == CandidateMatchStrength::SamePayerOnly => return,
            Err(why) => {
                let id = &candidate.charge.provider_ref;
                let why = format!("{id} may be this order's charge, and could not be read: {why}");
                found.order_search = Some(OrderChargeSearchCoverage::Incomplete { why });
                return;
            }
        };
        let mut own = found.evidence.charges().iter();
        if candidate.claim == CandidateMatchStrength::SamePayerOnly
            && !own.any(|hit| {
                !hit.is_matched_only_by_amount_and_time() && hit.has_same_payer_as(&charge)
            })
        {
            return;
        }
        // The database ties those of the order to it, and drops those of other rows.
        charge.details.found_by = match candidate.claim {
            CandidateMatchStrength::Named => ChargeMatchBasis::Id,
            CandidateMatchStrength::OfOrder
            | CandidateMatchStrength::Unattributed
            | CandidateMatchStrength::SamePayerOnly => ChargeMatchBasis::AmountAndTime,
        };
        found.evidence.add_charge(charge);
    }
}

fn unconfirmed_charges<'f>(
    found: &'f PartialLookup<'_>,
) -> impl Iterator<Item = &'f ObservedCharge> {
    let charges = found.evidence.charges().iter();
    charges.filter(|hit| found.unconfirmed.contains(&hit.provider_ref))
}

/// Replaces each charge that came from a search index with the same charge as it was just read by its id.
fn refresh_charges_from_search_index(found: &mut PartialLookup<'_>, readings: &ReadingsById) {
    let indexed: Vec<ObservedCharge> = unconfirmed_charges(found).cloned().collect();
    for charge in indexed {
        match current_charge_state(found, &charge, readings) {
            Ok(current) => found.evidence.add_charge(current),
            Err(why) => {
                let why = format!("{} could not be read by its id: {why}", charge.provider_ref);
                found.evidence.mark_incomplete(&why);
            }
        }
    }
}

/// Returns a charge as the provider has it now, and adds the requests that read it to the lookup result.
fn current_charge_state(
    found: &mut PartialLookup<'_>,
    charge: &ObservedCharge,
    readings: &ReadingsById,
) -> Result<ObservedCharge, String> {
    let key = (
        found.subject.sent.account.clone(),
        charge.provider_ref.clone(),
    );
    let reading = readings.get(&key).ok_or("it was not asked for")?;
    found.evidence.steps.extend(reading.steps.iter().cloned());
    let current = reading
        .charges()
        .iter()
        .find(|one| one.is_known_by_id(&charge.provider_ref));
    current.cloned().ok_or_else(|| match &reading.outcome {
        LookupOutcome::Unreachable { why, .. } => why.clone(),
        LookupOutcome::Found { .. } | LookupOutcome::NotFound { .. } => {
            "the provider does not know that id".to_owned()
        }
    })
}
