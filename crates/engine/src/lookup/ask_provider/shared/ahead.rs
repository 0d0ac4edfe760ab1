//! Reads the charges of a run's later batch while an earlier one is written. The batch uses such a reading only after
//! the lists of new charges, refunds and disputes have shown that it still holds.

use futures_util::future::join;

use payments::evidence::ObservedCharge;
use payments::ids::{ProviderName, ProviderRef};
use payments::query::ProviderLookUpQuery;

use super::BatchLookup;
use super::fresh_list::{ChargeReadings, read_from_list};
use super::searches::{PaymentSearches, is_searchable, read_paid_charges, search};
use crate::account::ProviderAccountContext;
use crate::service_store::ServiceStore;

/// A payment that a plan marks as paid with this charge.
pub(crate) struct PlannedCharge<'p> {
    pub query: ProviderLookUpQuery,
    pub charge: &'p ProviderRef,
}

/// What is to be read for one batch at one provider account.
#[derive(Default)]
pub(crate) struct ReadAheadRequest {
    saved: Vec<ObservedCharge>,
    searches: Vec<ProviderLookUpQuery>,
}

#[derive(Debug, Clone)]
pub(crate) struct ReadAhead {
    provider: ProviderName,
    pub(super) listed: ChargeReadings,
    pub(super) searched: PaymentSearches,
}

impl ReadAheadRequest {
    /// Chooses for each payment the reading that the run's earlier batches have chosen for its time.
    pub async fn choose(
        store: &ServiceStore,
        account: &ProviderAccountContext,
        planned: Vec<PlannedCharge<'_>>,
    ) -> Self {
        let provider = account.provider();
        if !provider.lists_every_change_at_once() {
            return Self::default();
        }
        let periods = account.searched_periods();
        let (mut searches, mut listed) = (Vec::new(), Vec::new());
        for PlannedCharge { query, charge } in planned {
            if is_searchable(&periods, &query) {
                searches.push(query);
            } else {
                listed.push(charge);
            }
        }
        if !searches.is_empty() {
            let links = provider.charge_fields_holding_our_ids();
            let sent = store.translate_to_provider_ids(&searches, &links).await;
            searches = sent.unwrap_or_default();
            searches.retain(|sent| is_searchable(&periods, sent));
        }
        Self {
            saved: account.saved_charges(&listed),
            searches,
        }
    }

    /// This does not use the database, so it may be left unfinished for a while without holding a connection.
    ///
    /// The batches share the provider's rate limits, and the `earlier` one is needed first. Searches have a limit of their
    /// own, so only the charges wait for it.
    pub async fn read(self, account: &ProviderAccountContext, earlier: impl Future) -> ReadAhead {
        let provider = account.provider();
        let (_, searches) = join(earlier, Box::pin(search(provider, self.searches))).await;
        let (listed, searched) = join(
            Box::pin(read_from_list(provider, self.saved)),
            Box::pin(read_paid_charges(provider, searches)),
        )
        .await;
        ReadAhead {
            provider: account.name().clone(),
            listed,
            searched,
        }
    }
}

impl BatchLookup<'_> {
    pub(super) fn read_ahead(&self) -> Option<&ReadAhead> {
        (self.mode.ahead.iter()).find(|ahead| ahead.provider == *self.account.name())
    }
}
