//! Tells live reconciliation what an adapter can show.

use payments::ids::ProviderRef;
use payments::live::{Capabilities, ListItems, ListTerms, SelectedBy};
use payments::time::Seconds;

use super::adapter::{Consistency, Detail, LookUp, Shape};
use super::http::HttpProvider;
use super::template::Id;

/// Providers that limit the period of a request also limit its age, Mercado Pago to twelve months.
const LIMITED_HISTORY: Seconds = Seconds(360 * 86_400);

impl HttpProvider {
    pub fn capabilities(&self) -> Capabilities {
        let adapter = &self.declared;
        let terms = |list: &LookUp| ListTerms {
            lag: list.lag,
            index_delay: match list.consistency {
                Consistency::Strong => Seconds(0),
                Consistency::Search => adapter.terms.settle,
            },
            history: list.longest_period.map(|_| LIMITED_HISTORY),
            items: match list.detail {
                Detail::Whole => ListItems::Whole,
                Detail::Abridged => ListItems::Abridged,
            },
            selected_by: match adapter.object(&list.object).fields.updated {
                Some(_) => SelectedBy::LastUpdate,
                None => SelectedBy::Creation,
            },
        };
        Capabilities {
            list: adapter.by_time().map(terms),
            lists_changes: !adapter.changes.is_empty(),
            settle: adapter.terms.settle,
        }
    }

    /// Whether a look-up adds a warning to a paid charge, which a listed charge would lack.
    pub fn has_caveats_on_paid_charges(&self) -> bool {
        let caveats = &self.declared.caveats;
        caveats.paid.is_some() || !caveats.refunds.is_shown()
    }

    /// Whether a charge can be read by the provider's own id.
    pub fn reads_by_id(&self) -> bool {
        self.declared.asks_by_id()
    }

    /// Whether the list by time holds the kind of object that has this main id. It has no payouts, for example.
    pub fn lists_kind_of(&self, id: &ProviderRef) -> bool {
        let kind = &self.declared.object_of(id).name;
        let list = self.declared.by_time();
        list.is_some_and(|list| kind.is_empty() || *kind == list.object)
    }

    /// Whether the provider shows nothing for such an id if nobody has tried to pay it.
    pub fn hides_unpaid(&self, id: &ProviderRef) -> bool {
        self.declared.look_ups.iter().any(|look_up| {
            look_up.matched == Some(Id::ProviderRef)
                && self.declared.sends(look_up, Some(id))
                && (look_up.absence_is_unreliable() || look_up.shape != Shape::One)
        })
    }
}
