//! Reads the listed charges that carry none of our ids once for a whole batch.
//!
//! In a shop with one price, each of them fits every payment. So the lookups leave them out, and the caller decides which
//! payment is shown which.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use payments::evidence::{AbsenceCertainty, LookupOutcome, ObservedCharge};
use payments::ids::{OrderId, ProviderKey, ProviderRef};
use payments::links::ChargeMetadataFields;
use payments::query::ProviderLookUpQuery;

use super::together::ListCacheKey;
use super::{Completeness, LookupRequestLog, LookupRunner};
use crate::adapter::LookupDefinition;
use crate::lookup::reply::{AnonymousCharges, AttemptPeriodListing};
use crate::lookup::{caveats, conclude};
use crate::response::checkout;
use crate::response::read::ParsedCharge;

/// The values by which a charge without an order and a reference can still lead to a payment of the batch.
struct BatchIds<'q>(HashSet<&'q str>);

impl<'q> BatchIds<'q> {
    fn of(queries: &'q [ProviderLookUpQuery]) -> Self {
        let mut ids = HashSet::new();
        for query in queries {
            ids.extend(query.provider_key.as_ref().map(ProviderKey::as_str));
            ids.extend(query.order.as_ref().map(OrderId::as_str));
        }
        Self(ids)
    }

    fn is_anonymous(&self, charge: &ObservedCharge, fields: &ChargeMetadataFields) -> bool {
        let key = charge.provider_key.as_ref().map(ProviderKey::as_str);
        let mut values = fields.values().map(String::as_str).chain(key);
        charge.reference.is_none()
            && charge.order.is_none()
            && !charge.details.lacks_amount
            && !values.any(|value| self.0.contains(value))
    }

    fn is_anonymous_in_list(&self, charge: &ParsedCharge) -> bool {
        let whole = charge.whole.as_ref();
        whole.is_ok_and(|whole| self.is_anonymous(whole, &charge.link_fields))
    }
}

impl<'a> LookupRunner<'a> {
    /// Marks the anonymous charges in the lists that were prefetched. A lookup then only takes one whose id its row stores.
    pub async fn set_anonymous_charges_aside(&mut self) -> Vec<AnonymousCharges> {
        if self.attempt_period == AttemptPeriodListing::List {
            return Vec::new();
        }
        let mut sharing: BTreeMap<_, Vec<usize>> = BTreeMap::new();
        for (position, query) in self.queries.iter().enumerate() {
            if let Some(period) = self.periods.covering(query) {
                let list = (&query.account, period.window.from);
                sharing.entry(list).or_default().push(position);
            }
        }
        let (queries, ids) = (self.queries, BatchIds::of(self.queries));
        let mut all = Vec::new();
        for payments in sharing.into_values() {
            // A row that stores a checkout has those listed too, and they may show whose a charge is.
            let members = payments.iter().filter_map(|at| queries.get(*at));
            let Some(query) = members.max_by_key(|query| self.prefetched_lists(query).len()) else {
                continue;
            };
            let mut reader = self.for_account(query.account.clone());
            let charges = Box::pin(reader.read_anonymous_charges(query, &ids)).await;
            drop(reader);
            if !charges.is_empty() {
                self.mark_in_lists(query, &charges, &ids);
                all.push(AnonymousCharges { payments, charges });
            }
        }
        all
    }

    fn prefetched_lists(
        &self,
        query: &ProviderLookUpQuery,
    ) -> Vec<(&'a LookupDefinition, ListCacheKey)> {
        let mut lists = Vec::new();
        for lookup in &self.adapter.look_ups {
            if lookup.is_by_time()
                && self
                    .adapter
                    .should_send(lookup, query.provider_ref.as_ref())
                && let Ok(target) = self.request_path(lookup, query, self.periods.covering(query))
            {
                lists.push((lookup, (query.account.clone(), target)));
            }
        }
        lists.retain(|(_, key)| {
            let list = self.shared.get(key);
            list.is_some_and(|list| !matches!(list.completeness, Completeness::Unsupported(..)))
        });
        lists
    }

    /// A charge that cannot be completed, or turns out to have one of our ids, is left to each payment's own lookup.
    async fn read_anonymous_charges(
        &mut self,
        query: &ProviderLookUpQuery,
        ids: &BatchIds<'_>,
    ) -> Vec<ObservedCharge> {
        let (shared, queries) = (Arc::clone(&self.shared), self.queries);
        let is_wanted = |charge: &&ParsedCharge| {
            ids.is_anonymous_in_list(charge)
                && (queries.iter()).any(|query| charge.may_belong_to_payment(query, None))
        };
        let mut lists = Vec::new();
        for (lookup, key) in self.prefetched_lists(query) {
            let listed = shared.get(&key).into_iter().flat_map(|list| &list.charges);
            lists.push((lookup, Vec::from_iter(listed.filter(is_wanted))));
        }
        let query = &ProviderLookUpQuery {
            money: None,
            ..query.clone()
        };
        let (mut trace, mut responses) = (LookupRequestLog::new(), Vec::new());
        for (lookup, listed) in lists {
            let listed = listed.into_iter().cloned();
            let completing = self.complete_candidates(listed, lookup, query, &mut trace);
            responses.push(Box::pin(completing).await);
        }
        self.known.clear();
        let mut outcome = LookupOutcome::Found {
            observed: conclude::merge_charges(query, &responses).unwrap_or_default(),
            unanswered: None,
            others: AbsenceCertainty::MayHaveMissed,
        };
        let (adapter, now) = (self.adapter, trace.started_at);
        checkout::deduplicate_checkouts_and_payments(adapter, query, &mut outcome, now);
        caveats::apply(adapter, query, &responses, &mut outcome, now);
        let LookupOutcome::Found { mut observed, .. } = outcome else {
            return Vec::new();
        };
        observed.retain(|charge| {
            let fields = charge.details.fields.as_ref();
            fields.is_some_and(|fields| ids.is_anonymous(charge, fields))
        });
        observed
    }

    fn mark_in_lists(
        &mut self,
        query: &ProviderLookUpQuery,
        charges: &[ObservedCharge],
        ids: &BatchIds<'_>,
    ) {
        let names: HashSet<&ProviderRef> = (charges.iter())
            .flat_map(|charge| charge.aliases.iter().chain([&charge.provider_ref]))
            .collect();
        let is_set_aside = |listed: &ParsedCharge| {
            let name = listed.own_id.as_ref().or(listed.refs.first());
            ids.is_anonymous_in_list(listed) && name.is_some_and(|name| names.contains(name))
        };
        for (_, key) in self.prefetched_lists(query) {
            if let Some(list) = Arc::make_mut(&mut self.shared).get_mut(&key) {
                for listed in &mut list.charges {
                    listed.is_set_aside = is_set_aside(listed);
                }
            }
        }
    }
}
