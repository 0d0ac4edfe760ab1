//! The provider's side of the sample: listed charges of several ages, and charges that were read by a stored id.

use std::collections::HashMap;

use payments::evidence::{ChargeStatusClass, ObservedCharge};
use payments::ids::{ProviderAccount, ProviderRef};
use payments::links::ChargeMetadataFields;
use payments::time::Instant;
use provider::HttpProvider;

use super::{Missing, Request, Sampled};

#[derive(Debug, Clone)]
pub(crate) struct SampledCharge {
    pub charge: ObservedCharge,
    /// The fields that a shop can fill, such as its metadata.
    pub fields: ChargeMetadataFields,
    /// The connected account on which the charge was found.
    pub account: Option<ProviderAccount>,
}

/// What a charge says about the row that stores its id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outcome {
    Paid,
    Refunded,
    Declined,
    /// The customer has not tried to pay.
    Unpaid,
    Held,
    /// The charge is pending or is disputed, so its row may have any status.
    Undecided,
}

impl SampledCharge {
    pub fn outcome(&self) -> Outcome {
        match self.charge.class {
            ChargeStatusClass::Succeeded | ChargeStatusClass::Settled => Outcome::Paid,
            ChargeStatusClass::Reversed => Outcome::Refunded,
            ChargeStatusClass::Failed => Outcome::Declined,
            ChargeStatusClass::Open if self.charge.details.declined_because.is_some() => {
                Outcome::Declined
            }
            ChargeStatusClass::Open => Outcome::Unpaid,
            ChargeStatusClass::Authorised => Outcome::Held,
            ChargeStatusClass::Pending
            | ChargeStatusClass::Refunding
            | ChargeStatusClass::Disputed
            | ChargeStatusClass::ChargedBack
            | ChargeStatusClass::Unrecognised => Outcome::Undecided,
        }
    }

    pub fn is_paid(&self) -> bool {
        self.outcome() == Outcome::Paid
    }

    pub fn is_unpaid(&self) -> bool {
        matches!(self.outcome(), Outcome::Declined | Outcome::Unpaid)
    }

    pub fn id(&self) -> &str {
        self.charge.provider_ref.as_str()
    }

    fn all_ids(&self) -> impl Iterator<Item = &str> {
        let aliases = self.charge.aliases.iter().map(ProviderRef::as_str);
        std::iter::once(self.id()).chain(aliases)
    }
}

/// A stored id, and the connected accounts on which it is looked for if the key's own account lacks it.
#[derive(Debug)]
pub(crate) struct ChargeRequest {
    pub id: String,
    pub accounts: Vec<ProviderAccount>,
}

#[derive(Debug, Default)]
pub(crate) struct Charges {
    /// The name of the provider that can be asked, if there is one.
    pub provider: Option<String>,
    pub listed: Vec<SampledCharge>,
    /// Why the provider's list could not be read.
    pub list_failure: Option<String>,
    /// Why the provider stopped answering about single charges.
    pub failure: Option<String>,
    /// The position in `listed` for each id and alias.
    positions: HashMap<String, usize>,
    fetched: HashMap<String, SampledCharge>,
    /// The ids that were asked for, each with the accounts that were tried.
    asked: HashMap<String, Vec<ProviderAccount>>,
}

impl Charges {
    pub async fn list(provider: &HttpProvider, now: Instant) -> Self {
        let sample = Box::pin(provider.sample_charges(None, now)).await;
        let mut charges = Self {
            provider: Some(provider.name().to_string()),
            list_failure: sample.failure.map(|failure| failure.why),
            ..Self::default()
        };
        for listed in sample.charges {
            charges.add_listed(SampledCharge {
                charge: listed.charge,
                fields: listed.fields,
                account: None,
            });
        }
        charges
    }

    /// An id that several charges share, such as that of their checkout, leads to the one that paid.
    fn add_listed(&mut self, listed: SampledCharge) {
        for id in listed.all_ids() {
            if listed.is_paid() || !self.positions.contains_key(id) {
                self.positions.insert(id.to_owned(), self.listed.len());
            }
        }
        self.listed.push(listed);
    }

    pub fn listed_ids(&self) -> Vec<String> {
        let ids = self.listed.iter().flat_map(SampledCharge::all_ids);
        ids.map(str::to_owned).collect()
    }

    pub fn listed_charge(&self, id: &str) -> Option<&SampledCharge> {
        self.listed.get(*self.positions.get(id)?)
    }

    /// Reads charges by their stored ids. Unlike listed ones, they have the fields and ids of their checkouts too.
    pub fn read(&self, requests: Vec<ChargeRequest>) -> Sampled<Vec<Option<&SampledCharge>>> {
        Missing::gather(requests.into_iter().map(|request| {
            let known = self.fetched.get(&request.id);
            if known.is_some() || self.provider.is_none() || self.was_asked(&request) {
                return Ok(known);
            }
            Err(Missing(vec![Request::Charge(request)]))
        }))
    }

    fn was_asked(&self, request: &ChargeRequest) -> bool {
        let tried = self.asked.get(&request.id);
        tried.is_some_and(|tried| request.accounts.iter().all(|own| tried.contains(own)))
    }

    /// After its first failure the provider is not asked again.
    pub(super) async fn fetch(&mut self, provider: Option<&HttpProvider>, request: ChargeRequest) {
        let mut found = None;
        if let (Some(provider), None) = (provider, &self.failure) {
            match Box::pin(find_charge(provider, &request)).await {
                Ok(charge) => found = charge,
                Err(why) => self.failure = Some(why),
            }
        }
        let tried = self.asked.entry(request.id.clone()).or_default();
        tried.extend(request.accounts);
        if let Some(found) = found {
            self.fetched.insert(request.id, found);
        }
    }
}

async fn find_charge(
    provider: &HttpProvider,
    request: &ChargeRequest,
) -> Result<Option<SampledCharge>, String> {
    let id = ProviderRef::new(&request.id);
    for account in std::iter::once(None).chain(request.accounts.iter().map(Some)) {
        if let Some(inspected) = provider.inspect_charge(&id, account).await? {
            return Ok(Some(SampledCharge {
                charge: inspected.charge,
                fields: inspected.fields,
                account: account.cloned(),
            }));
        }
    }
    Ok(None)
}
