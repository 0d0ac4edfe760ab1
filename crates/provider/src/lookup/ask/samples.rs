//! Reads the charges of a calibration from one page of each list, where each would otherwise take a request for itself and
//! one for its checkout.

use std::collections::BTreeMap;

use futures_util::future::{join, join_all};

use payments::ids::ProviderRef;
use payments::query::TimeWindow;
use payments::time::Seconds;
use reconcile::ListRefusal;

use super::{Completeness, LookupRunner};
use crate::adapter::{ListedChargeDetail, LookupConsistency};
use crate::response::read::ParsedCharge;

/// A checkout expires within this time, so it is no older than that when its charge is made.
const LONGEST_CHECKOUT: Seconds = Seconds(86_400);

/// What the lists have shown. Whatever they lack is asked for by its id.
#[derive(Debug, Default)]
pub struct ListedSamples {
    charges: BTreeMap<ProviderRef, ParsedCharge>,
    wrappers: BTreeMap<(String, ProviderRef), Option<ParsedCharge>>,
}

impl LookupRunner<'_> {
    pub async fn list_samples(&self, ids: &[&ProviderRef], period: TimeWindow) -> ListedSamples {
        let (adapter, mut samples) = (self.adapter, ListedSamples::default());
        let Some(list) = adapter.list_by_time(&adapter.main) else {
            return samples;
        };
        let mut kinds = Vec::new();
        for kind in adapter
            .objects
            .iter()
            .filter(|kind| kind.of_charge.is_some())
        {
            kinds.extend(adapter.list_by_time(kind).map(|list| (&kind.name, list)));
        }
        let is_whole = list.consistency == LookupConsistency::Strong
            && list.detail == ListedChargeDetail::Whole;
        if kinds.is_empty() || !is_whole {
            return samples;
        }
        let earlier = TimeWindow {
            from: LONGEST_CHECKOUT.before(period.from),
            ..period
        };
        let mut wrapper_lists = Vec::new();
        for (_, list) in &kinds {
            wrapper_lists.push(self.list_of_time(list, earlier, None, 1));
        }
        let listing = self.list_of_time(list, period, None, 1);
        let (listed, wrapper_lists) = join(listing, join_all(wrapper_lists)).await;
        for charge in listed.charges {
            let Some(id) = charge.own_id.clone().filter(|id| ids.contains(&id)) else {
                continue;
            };
            for ((kind, _), wrappers) in kinds.iter().zip(&wrapper_lists) {
                let wrapper = charge.find_related(&wrappers.charges).cloned();
                if wrapper.is_some() || shows_all(&wrappers.completeness) {
                    (samples.wrappers).insert(((*kind).clone(), id.clone()), wrapper);
                }
            }
            samples.charges.insert(id, charge);
        }
        samples
    }

    /// Returns a listed charge, and spares the requests for its wrappers.
    pub fn take_sample(
        &mut self,
        samples: &ListedSamples,
        id: &ProviderRef,
    ) -> Option<ParsedCharge> {
        self.wrappers.extend(samples.wrappers.clone());
        samples.charges.get(id).cloned()
    }
}

/// Whether asking for each charge's wrapper would show nothing more. A key that may not list them may not do that either.
fn shows_all(completeness: &Completeness) -> bool {
    matches!(
        completeness,
        Completeness::Complete
            | Completeness::Unsupported(_, ListRefusal::Forbidden)
            | Completeness::NoResponse {
                status: Some(403 | 404),
                ..
            }
    )
}
