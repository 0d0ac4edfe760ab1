//! Adds the open charges that may belong to a payment's order to its look-up, each as it is now.

use std::collections::BTreeMap;

use payments::evidence::{Evidence, FoundBy, LookupOutcome, Observed, OrderSearch};
use payments::ids::{ProviderAccount, ProviderRef};
use payments::live::{Candidate, Claim};

use super::{Found, LookUp};

/// The most open charges that are read for one payment.
const MOST_READ: usize = 25;

type Readings = BTreeMap<(Option<ProviderAccount>, ProviderRef), Evidence>;

impl LookUp<'_> {
    pub(super) async fn add_open_charges(&mut self, all: &mut [Found<'_>]) {
        let mut candidates: Vec<Vec<Candidate>> =
            all.iter().map(|found| self.candidates_of(found)).collect();
        self.drop_those_of_other_rows(all, &mut candidates).await;
        let mut queries = BTreeMap::new();
        for (found, candidates) in all.iter_mut().zip(&mut candidates) {
            let unread = candidates.split_off(candidates.len().min(MOST_READ));
            if unread.iter().any(|one| one.claim > Claim::SamePayerOnly) {
                found.order_search = Some(OrderSearch::Incomplete {
                    why: format!(
                        "more than {MOST_READ} charges that no payment records may be this \
                         order's. If your application sends its order number, name that field in \
                         `links` under [providers]"
                    ),
                });
            }
            let sent = &found.subject.sent;
            for charge in unconfirmed(found).chain(candidates.iter().map(|one| &one.charge)) {
                let key = (sent.account.clone(), charge.provider_ref.clone());
                queries.insert(key, sent.about_charge(charge));
            }
        }
        let (keys, queries): (Vec<_>, Vec<_>) = queries.into_iter().unzip();
        let read = Box::pin(self.account.provider().read_again(&queries)).await;
        let readings: Readings = keys.into_iter().zip(read).collect();
        for (found, candidates) in all.iter_mut().zip(candidates) {
            confirm(found, &readings);
            for candidate in candidates {
                self.add_candidate(found, candidate, &readings);
            }
        }
    }

    fn candidates_of(&self, found: &Found<'_>) -> Vec<Candidate> {
        if found.order_search.is_none() || self.account.scope.capabilities.list.is_none() {
            return Vec::new();
        }
        let charges = found.evidence.charges();
        let mut candidates = self.known.candidates(&self.inquiry(&found.subject));
        let has_payer = charges.iter().any(|hit| !hit.is_unattributed())
            || candidates.iter().any(|one| one.claim >= Claim::OfOrder);
        candidates.retain(|one| {
            (has_payer || one.claim > Claim::SamePayerOnly)
                && !charges.iter().any(|hit| hit.is_reading_of(&one.charge))
        });
        candidates
    }

    /// A row may have recorded a charge since it was listed. If the database does not answer, all
    /// candidates stay.
    async fn drop_those_of_other_rows(&self, all: &[Found<'_>], candidates: &mut [Vec<Candidate>]) {
        let unowned = candidates.iter().flatten();
        let unowned: BTreeMap<ProviderRef, Observed> = unowned
            .filter(|one| one.claim < Claim::OfOrder)
            .map(|one| (one.charge.provider_ref.clone(), one.charge.clone()))
            .collect();
        let (ids, mut charges): (Vec<ProviderRef>, Vec<Observed>) = unowned.into_iter().unzip();
        let Ok(named) = self.store.attribute(&mut charges, &self.links).await else {
            return;
        };
        let owners: BTreeMap<_, _> = ids.iter().zip(charges.iter().zip(&named)).collect();
        for (found, candidates) in all.iter().zip(candidates) {
            candidates.retain(|one| {
                let owner = owners.get(&one.charge.provider_ref);
                one.claim >= Claim::OfOrder
                    || owner.is_none_or(|(charge, named)| {
                        charge.may_belong_to(found.subject.own, named)
                    })
            });
        }
    }

    fn add_candidate(&mut self, found: &mut Found<'_>, candidate: Candidate, readings: &Readings) {
        let mut charge = match reading_of(found, &candidate.charge, readings) {
            Ok(mut charge) => {
                charge.keep_ids_of(&candidate.charge);
                let account = found.subject.sent.account.clone();
                self.learned.note_read(&charge, account, self.asked_at);
                charge
            }
            Err(_) if candidate.read_at >= self.asked_at => candidate.charge,
            Err(_) if candidate.claim == Claim::SamePayerOnly => return,
            Err(why) => {
                let id = &candidate.charge.provider_ref;
                let why = format!("{id} may be this order's charge, and could not be read: {why}");
                found.order_search = Some(OrderSearch::Incomplete { why });
                return;
            }
        };
        let mut own = found.evidence.charges().iter();
        if candidate.claim == Claim::SamePayerOnly
            && !own.any(|hit| !hit.is_unattributed() && hit.has_same_payer_as(&charge))
        {
            return;
        }
        // The database ties those of the order to it, and drops those of other rows.
        charge.details.found_by = match candidate.claim {
            Claim::Named => FoundBy::Id,
            Claim::OfOrder | Claim::Unattributed | Claim::SamePayerOnly => FoundBy::AmountAndTime,
        };
        found.evidence.add_charge(charge);
    }
}

fn unconfirmed<'f>(found: &'f Found<'_>) -> impl Iterator<Item = &'f Observed> {
    let charges = found.evidence.charges().iter();
    charges.filter(|hit| found.unconfirmed.contains(&hit.provider_ref))
}

/// Replaces the charges from a search index by their new readings.
fn confirm(found: &mut Found<'_>, readings: &Readings) {
    let indexed: Vec<Observed> = unconfirmed(found).cloned().collect();
    for charge in indexed {
        match reading_of(found, &charge, readings) {
            Ok(current) => found.evidence.add_charge(current),
            Err(why) => {
                let why = format!("{} could not be read by its id: {why}", charge.provider_ref);
                found.evidence.mark_incomplete(&why);
            }
        }
    }
}

/// Returns a charge as it is now, and adds the requests for it to the look-up.
fn reading_of(
    found: &mut Found<'_>,
    charge: &Observed,
    readings: &Readings,
) -> Result<Observed, String> {
    let key = (
        found.subject.sent.account.clone(),
        charge.provider_ref.clone(),
    );
    let reading = readings.get(&key).ok_or("it was not asked for")?;
    found.evidence.steps.extend(reading.steps.iter().cloned());
    let current = reading
        .charges()
        .iter()
        .find(|one| one.is(&charge.provider_ref));
    current.cloned().ok_or_else(|| match &reading.outcome {
        LookupOutcome::Unreachable { why, .. } => why.clone(),
        LookupOutcome::Found { .. } | LookupOutcome::NotFound { .. } => {
            "the provider does not know that id".to_owned()
        }
    })
}
