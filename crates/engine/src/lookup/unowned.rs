//! Lists the charges of some periods that belong to none of our rows. It asks only for what `check` has not compared.

use std::collections::BTreeSet;
use std::time::Duration;

use super::listing::Listing;
use crate::account::ProviderAccountContext;
use crate::clock;
use payments::evidence::ObservedCharge;
use payments::query::TimeWindow;
use reconcile::ReconciliationState;

const TIME_LIMIT: Duration = Duration::from_secs(20);

pub(crate) struct UnownedCharges {
    pub charges: Vec<ObservedCharge>,
    unlisted: Vec<TimeWindow>,
}

impl UnownedCharges {
    pub fn covers(&self, period: TimeWindow) -> bool {
        let mut gaps = self.unlisted.iter();
        gaps.all(|gap| gap.to <= period.from || period.to <= gap.from)
    }
}

pub(crate) async fn list_unowned_charges(
    account: &ProviderAccountContext,
    mut periods: Vec<TimeWindow>,
) -> UnownedCharges {
    let lag = account.scope.capabilities.charge_list_visibility_delay();
    let end = lag.before(clock::now().0);
    for period in &mut periods {
        period.to = period.to.min(end);
    }
    let state = account.read_state(ReconciliationState::clone);
    let mut known = state.cached_provider_charges().clone();
    let gaps = known.unlisted_parts(&periods);
    if !gaps.is_empty() {
        let stored = BTreeSet::new();
        let listing =
            Listing::new(account, &state, None).list_periods(gaps, &[], &stored, TIME_LIMIT);
        // After a failure the periods stay unlisted, which is all that the caller needs to know.
        if let Ok((listed, _)) = Box::pin(listing).await {
            known.merge_all(&listed);
            account.add_evidence(&listed).await;
        }
    }
    UnownedCharges {
        charges: known.charges_of_nobody(&periods),
        unlisted: known.unlisted_parts(&periods),
    }
}
