//! Reads the open charges that may belong to a payment's order, and those of its own that may be out of date, as they are now.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};

use payments::evidence::{ChargeMatchBasis, Evidence, LookupOutcome, ObservedCharge};
use payments::ids::{ProviderAccount, ProviderRef};
use payments::query::{ProviderLookUpQuery, TimeWindow};
use reconcile::{CandidateCharge, CandidateMatchStrength};

use super::attribution::Owners;
use super::periods::{sales_for, time_of};
use super::together::{LIST_OF_ORDER, found_only, holds_price};
use super::{BatchLookup, OwnCharges};
use crate::account::MIN_PAYMENTS_TO_SHARE;

/// The maximum number of open charges that are fetched from the provider during the lookup of one payment.
const MAX_OPEN_CHARGES_READ: usize = 25;

/// The listed charges that no paid row records, and that may belong to one payment's order.
pub(super) type OpenCharges = Vec<CandidateCharge>;

const SALES_PER_PAGE: u64 = 100;

type ChargeKey = (Option<ProviderAccount>, ProviderRef);

pub(super) type ReadingsById = BTreeMap<ChargeKey, Evidence>;

/// The charges that have to be read again, each with a payment that it may belong to.
type WantedCharges<'c> = BTreeMap<ChargeKey, (&'c ProviderLookUpQuery, &'c ObservedCharge)>;

impl BatchLookup<'_> {
    pub(super) async fn read_open_charges(
        &mut self,
        all: &[OwnCharges<'_>],
    ) -> (Vec<OpenCharges>, ReadingsById) {
        let owners = Box::pin(self.owners_of_doubtful_charges(all)).await;
        let likeliest = |found| self.likeliest_open_charges(found, &owners);
        let open: Vec<OpenCharges> = all.iter().map(likeliest).collect();
        let mut wanted = BTreeMap::new();
        for (found, open) in all.iter().zip(&open) {
            let sent = &found.subject.sent;
            let open = open.iter().take(MAX_OPEN_CHARGES_READ);
            for charge in (found.unconfirmed_charges()).chain(open.map(|open| &*open.charge)) {
                let key = (sent.account.clone(), charge.provider_ref.clone());
                wanted.insert(key, (sent, charge));
            }
        }
        let mut readings = Box::pin(self.read_from_lists(&wanted)).await;
        let (keys, queries): (Vec<_>, Vec<_>) = (wanted.into_iter())
            .filter(|(key, _)| !readings.contains_key(key))
            .map(|(key, (sent, charge))| (key, sent.for_single_charge(charge)))
            .unzip();
        let provider = self.account.provider();
        let by_id = Box::pin(provider.fetch_current_charge_states(&queries)).await;
        readings.extend(keys.into_iter().zip(by_id));
        (open, readings)
    }

    /// Reads many paid charges from the list of their time, unless that has more pages than they are.
    async fn read_from_lists(&mut self, wanted: &WantedCharges<'_>) -> ReadingsById {
        if wanted.len() < MIN_PAYMENTS_TO_SHARE || !self.can_lists_show_whole_charges().await {
            return ReadingsById::new();
        }
        let unlisted: Vec<TimeWindow> = (wanted.iter())
            .filter(|((account, id), _)| account.is_none() && !self.listed.contains_key(id))
            .filter_map(|(_, (_, charge))| time_of(charge))
            .collect();
        let most = sales_for(unlisted.len(), SALES_PER_PAGE);
        if let Some(weighed) = self.weigh(unlisted, most).await {
            self.list_weighed(weighed).await;
        }
        let mut readings = ReadingsById::new();
        for (key @ (_, id), (sent, _)) in wanted {
            if let Some(charge) = self.listed.get(id)
                && holds_price(charge, sent)
            {
                let mut reading = self.evidence_without_request(sent, found_only(charge));
                reading.note_step(LIST_OF_ORDER, "200".to_owned());
                readings.insert(key.clone(), reading);
            }
        }
        readings
    }

    fn open_charges(&self, found: &OwnCharges<'_>) -> OpenCharges {
        if !self.searches_order_of(found) || self.account.scope.capabilities.list.is_none() {
            return Vec::new();
        }
        let charges = found.evidence.charges();
        let query = self.candidate_query(&found.subject);
        let is_in_reading = |open: &CandidateCharge| {
            let mut shared = found.shared.iter();
            open.claim < CandidateMatchStrength::OfOrder
                && shared.any(|shared| shared.ids.contains(&open.charge.provider_ref))
        };
        let candidates = self.known.candidate_charges(query);
        let mut open: OpenCharges = candidates.filter(|open| !is_in_reading(open)).collect();
        let has_payer = (charges.iter()).any(|hit| !hit.is_matched_only_by_amount_and_time())
            || (open.iter()).any(|open| open.claim >= CandidateMatchStrength::OfOrder);
        // In a shop with one price, a ticket's lookup can have thousands of charges too.
        let ids: HashSet<_> = charges.iter().map(|hit| &hit.provider_ref).collect();
        let aliases: HashSet<_> = charges.iter().flat_map(|hit| &hit.aliases).collect();
        let is_found = |charge: &ObservedCharge| {
            ids.contains(&charge.provider_ref)
                || aliases.contains(&charge.provider_ref)
                || charge.aliases.iter().any(|id| ids.contains(id))
        };
        open.retain(|open| {
            (has_payer || open.claim > CandidateMatchStrength::SamePayerOnly)
                && !is_found(&open.charge)
        });
        open
    }

    /// Other rows may have recorded the candidates since they were listed. If the database does not answer, all of them stay.
    async fn owners_of_doubtful_charges(&self, all: &[OwnCharges<'_>]) -> Owners {
        let mut doubtful = HashMap::new();
        for found in all {
            for open in self.open_charges(found) {
                let id = &open.charge.provider_ref;
                if open.claim < CandidateMatchStrength::OfOrder
                    && (found.subject.own.needs_request_key || !doubtful.contains_key(id))
                {
                    doubtful.insert(id.clone(), (&found.subject, open.charge));
                }
            }
        }
        let listed = (doubtful.values()).map(|(subject, charge)| (*subject, &**charge));
        let owners = Box::pin(self.find_owners(listed.collect())).await;
        owners.unwrap_or_default()
    }

    /// Returns the candidates that will be read, and one more to show that some were left out. In a shop with one price,
    /// thousands fit each payment.
    fn likeliest_open_charges(&self, found: &OwnCharges<'_>, owners: &Owners) -> OpenCharges {
        let mut open = self.open_charges(found);
        open.sort_by_key(|open| (Reverse(open.claim), open.charge.created_at));
        let may_be_own = |open: &&CandidateCharge| {
            let owner = owners.get(&open.charge.provider_ref);
            open.claim >= CandidateMatchStrength::OfOrder
                || owner.is_none_or(|owner| self.may_be_of_purchase(owner, &found.subject))
        };
        let likeliest = open.iter().filter(may_be_own);
        likeliest.take(MAX_OPEN_CHARGES_READ + 1).cloned().collect()
    }

    /// Adds the open charges to a payment's evidence. Returns the reason if one that may be the order's was not read.
    pub(super) fn add_open_charges(
        &mut self,
        found: &mut OwnCharges<'_>,
        mut open: OpenCharges,
        readings: &ReadingsById,
    ) -> Option<String> {
        let unread = open.split_off(open.len().min(MAX_OPEN_CHARGES_READ));
        let mut gap = None;
        if (unread.iter()).any(|open| open.claim > CandidateMatchStrength::SamePayerOnly) {
            gap = Some(format!(
                "more than {MAX_OPEN_CHARGES_READ} charges that no payment records may be this \
                 order's. If your application sends its order number, name that field in \
                 `links` under [providers]"
            ));
        }
        for candidate in open {
            gap = self
                .add_open_charge(found, candidate, readings)
                .err()
                .or(gap);
        }
        gap
    }

    fn add_open_charge(
        &mut self,
        found: &mut OwnCharges<'_>,
        candidate: CandidateCharge,
        readings: &ReadingsById,
    ) -> Result<(), String> {
        let mut charge = match found.current_state(&candidate.charge, readings) {
            Ok(mut charge) => {
                charge.fill_ids_from_earlier_fetch(&candidate.charge);
                let account = found.subject.sent.account.clone();
                self.learned
                    .update_refetched_charge(&charge, account, self.asked_at);
                charge
            }
            Err(_) if candidate.read_at >= self.asked_at => candidate.charge.into_inner(),
            Err(_) if candidate.claim == CandidateMatchStrength::SamePayerOnly => return Ok(()),
            Err(why) => {
                let id = &candidate.charge.provider_ref;
                let why = format!("{id} may be this order's charge, and could not be read: {why}");
                if candidate.claim >= CandidateMatchStrength::OfOrder {
                    found.evidence.mark_incomplete(&why);
                }
                return Err(why);
            }
        };
        let mut own = found.evidence.charges().iter();
        if candidate.claim == CandidateMatchStrength::SamePayerOnly
            && !own.any(|hit| {
                !hit.is_matched_only_by_amount_and_time() && hit.has_same_payer_as(&charge)
            })
        {
            return Ok(());
        }
        // The database ties those of the order to it, and drops those of other rows.
        charge.details.found_by = match candidate.claim {
            CandidateMatchStrength::Named => ChargeMatchBasis::Id,
            CandidateMatchStrength::OfOrder
            | CandidateMatchStrength::Unattributed
            | CandidateMatchStrength::SamePayerOnly => ChargeMatchBasis::AmountAndTime,
        };
        found.evidence.add_charge(charge);
        Ok(())
    }
}

impl OwnCharges<'_> {
    fn unconfirmed_charges(&self) -> impl Iterator<Item = &ObservedCharge> {
        let charges = self.evidence.charges().iter();
        charges.filter(|hit| self.unconfirmed.contains(&hit.provider_ref))
    }

    /// Replaces each charge that may be out of date with the same charge as it was just read by its id.
    pub(super) fn confirm_charges(&mut self, readings: &ReadingsById) {
        let unconfirmed: Vec<ObservedCharge> = self.unconfirmed_charges().cloned().collect();
        for charge in unconfirmed {
            match self.current_state(&charge, readings) {
                Ok(current) => self.evidence.add_charge(current),
                Err(why) => {
                    let why = format!("{} could not be read by its id: {why}", charge.provider_ref);
                    self.evidence.mark_incomplete(&why);
                }
            }
        }
    }

    /// Returns a charge as the provider has it now, and adds the requests that read it to the evidence.
    fn current_state(
        &mut self,
        charge: &ObservedCharge,
        readings: &ReadingsById,
    ) -> Result<ObservedCharge, String> {
        let id = &charge.provider_ref;
        let key = (self.subject.sent.account.clone(), id.clone());
        let reading = readings.get(&key).ok_or("it was not asked for")?;
        self.evidence.steps.extend(reading.steps.iter().cloned());
        let current = reading.charges().iter().find(|hit| hit.is_known_by_id(id));
        current.cloned().ok_or_else(|| match &reading.outcome {
            LookupOutcome::Unreachable { why, .. } => why.clone(),
            LookupOutcome::Found { .. } | LookupOutcome::NotFound { .. } => {
                "the provider does not know that id".to_owned()
            }
        })
    }
}
