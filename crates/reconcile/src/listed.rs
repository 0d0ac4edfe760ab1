//! A charge as the provider has returned it, and what earlier readings by id add to it.

use crate::capabilities::ListingCapabilities;
use crate::rows::PaymentRow;
use crate::state::ReconciliationState;
use payments::evidence::{ChargeOrigin, ChargeStatusClass, ObservedCharge};
use payments::ids::{ProviderAccount, ProviderRef};
use payments::links::ChargeMetadataFields;
use payments::record::PaymentRowState;
use payments::time::{Instant, Seconds};

/// The time for which the provider's response to a lookup by stored charge id is cached.
const CHARGE_ID_LOOKUP_CACHE_TTL: Seconds = Seconds(86_400);

#[derive(Debug, Clone)]
pub struct ListedCharge {
    pub charge: ObservedCharge,
    pub fields: ChargeMetadataFields,
    /// `None` is the API key's own.
    pub account: Option<ProviderAccount>,
}

impl ListedCharge {
    /// A connected account's share of a destination charge is never a sale of the platform. A seller's own business counts
    /// only where our rows name the account.
    pub(super) fn is_platform_sale(&self, do_rows_name_account: impl FnOnce() -> bool) -> bool {
        self.account.is_none()
            || match self.charge.details.origin {
                ChargeOrigin::Unstated => true,
                ChargeOrigin::Transfer => false,
                ChargeOrigin::AccountHolder => do_rows_name_account(),
            }
    }
}

impl ReconciliationState {
    /// Adds to each listed charge the other ids under which our payment rows are known to store it, so that those rows
    /// are found.
    pub fn add_known_aliases(&self, page: &mut [ListedCharge], capabilities: ListingCapabilities) {
        if capabilities.lists_partial_charge_data() {
            for ListedCharge { charge, .. } in page.iter_mut() {
                let resolved = self.resolved.get(&charge.provider_ref);
                let main = resolved
                    .map(|one| &one.charge)
                    .filter(|id| !charge.is_known_by_id(id));
                charge.aliases.extend(main.cloned());
            }
        }
        let renamed = self.resolved.iter();
        for (stored, resolved) in renamed.filter(|(stored, one)| **stored != one.charge) {
            for ListedCharge { charge, .. } in page.iter_mut() {
                if charge.is_known_by_id(&resolved.charge) && !charge.is_known_by_id(stored) {
                    charge.aliases.push(stored.clone());
                }
            }
        }
    }

    pub(super) fn cached_charge_state(
        &self,
        id: &ProviderRef,
        now: Instant,
    ) -> Option<ChargeStatusClass> {
        let resolved = self.resolved.get(id)?;
        (CHARGE_ID_LOOKUP_CACHE_TTL.after(resolved.at) > now).then_some(resolved.class)
    }

    /// Returns the id of a paid row whose charge no list has shown, unless a recent reading has confirmed it.
    pub(super) fn id_to_confirm<'r>(
        &self,
        row: &'r PaymentRow,
        now: Instant,
    ) -> Option<&'r ProviderRef> {
        let id = row.provider_ref.as_ref()?;
        let is_free = row.money.as_ref().is_some_and(|money| money.minor == 0);
        let is_confirmed = self.cached_charge_state(id, now).is_some_and(|class| {
            class.has_ever_moved_money()
                || class == ChargeStatusClass::Settled
                || (row.state == PaymentRowState::Refunded && class == ChargeStatusClass::Failed)
        });
        (!is_free && !is_confirmed).then_some(id)
    }
}
