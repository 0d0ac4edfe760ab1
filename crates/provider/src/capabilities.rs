//! Tells live reconciliation what an adapter can show.

use payments::ids::ProviderRef;
use payments::live::{
    ChargeListProperties, ChargeListTimeField, ListedChargeCompleteness, ListingCapabilities,
};
use payments::time::Seconds;

use super::adapter::{ListedChargeDetail, LookUp, LookUpConsistency, LookUpResponseShape};
use super::http::HttpProvider;
use super::template::LookUpIdKind;

/// How far back a list reaches if the provider limits the period of a request. Such providers also limit its age,
/// Mercado Pago to twelve months.
const MAX_LIST_HISTORY_AGE: Seconds = Seconds(360 * 86_400);

impl HttpProvider {
    pub fn listing_capabilities(&self) -> ListingCapabilities {
        let adapter = &self.declared;
        let terms = |list: &LookUp| ChargeListProperties {
            lag: list.lag,
            index_delay: match list.consistency {
                LookUpConsistency::Strong => Seconds(0),
                LookUpConsistency::Search => adapter.terms.settle,
            },
            history: list.longest_period.map(|_| MAX_LIST_HISTORY_AGE),
            items: match list.detail {
                ListedChargeDetail::Whole => ListedChargeCompleteness::Whole,
                ListedChargeDetail::Abridged => ListedChargeCompleteness::Abridged,
            },
            selected_by: match adapter.object_kind_by_name(&list.object).fields.updated {
                Some(_) => ChargeListTimeField::LastUpdate,
                None => ChargeListTimeField::Creation,
            },
        };
        ListingCapabilities {
            list: adapter.period_charge_list_look_up().map(terms),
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
    pub fn can_fetch_charge_by_id(&self) -> bool {
        self.declared.has_look_up_by_id()
    }

    /// Whether the provider's charge list for a period includes the kind of object that this id names. It has no
    /// payouts, for example.
    pub fn lists_object_kind_of_id(&self, id: &ProviderRef) -> bool {
        let kind = &self.declared.object_kind_for_id(id).name;
        let list = self.declared.period_charge_list_look_up();
        list.is_some_and(|list| kind.is_empty() || *kind == list.object)
    }

    /// Whether the provider shows nothing for such an id if nobody has tried to pay it.
    pub fn hides_unattempted_payments(&self, id: &ProviderRef) -> bool {
        self.declared.look_ups.iter().any(|look_up| {
            look_up.matched == Some(LookUpIdKind::ProviderRef)
                && self.declared.should_send_look_up(look_up, Some(id))
                && (look_up.may_falsely_report_not_found()
                    || look_up.shape != LookUpResponseShape::One)
        })
    }
}
