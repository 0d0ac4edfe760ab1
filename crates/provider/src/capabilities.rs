//! Tells live reconciliation what an adapter can show.

use payments::ids::ProviderRef;
use payments::time::Seconds;
use reconcile::{
    ChargeListDetailLevel, ChargeListProperties, ChargeListTimeField, ListingCapabilities,
};

use crate::adapter::object::{DISPUTE_OBJECT_NAME, REFUND_OBJECT_NAME};
use crate::adapter::template::LookupIdKind;
use crate::adapter::{
    ChargeListTimeFilter, ListedChargeDetail, LookupConsistency, LookupDefinition,
    LookupResponseShape,
};
use crate::http::HttpProvider;

/// How far back charges are listed at a provider that limits the period of one list request. Such providers also limit
/// the age of listed charges; Mercado Pago's limit is twelve months.
const MAX_LIST_HISTORY_AGE: Seconds = Seconds(360 * 86_400);

impl HttpProvider {
    pub fn listing_capabilities(&self) -> ListingCapabilities {
        let adapter = &self.declared;
        let terms = |list: &LookupDefinition| ChargeListProperties {
            lag: list.lag,
            index_delay: match list.consistency {
                LookupConsistency::Strong => Seconds(0),
                LookupConsistency::Search => adapter.terms.settle,
            },
            history: list.longest_period.map(|_| MAX_LIST_HISTORY_AGE),
            items: match list.detail {
                ListedChargeDetail::Whole => ChargeListDetailLevel::Whole,
                ListedChargeDetail::Abridged => ChargeListDetailLevel::Abridged,
            },
            // An adapter declares `updated` only if its list selects charges by that time.
            selected_by: match adapter.object_kind_by_name(&list.object).fields.updated {
                Some(_) => ChargeListTimeField::LastUpdate,
                None => ChargeListTimeField::Creation,
            },
        };
        ListingCapabilities {
            list: adapter.charge_list_by_time().map(terms),
            lists_changes: !adapter.changes.is_empty(),
            settle: adapter.terms.settle,
        }
    }

    /// Whether a provider lookup attaches a warning from the adapter to a paid charge. A charge that comes from the
    /// provider's list would lack that warning.
    pub fn look_ups_warn_about_paid_charges(&self) -> bool {
        let caveats = &self.declared.caveats;
        caveats.paid.is_some() || !caveats.refunds.is_shown()
    }

    /// Whether new charges, refunds and disputes all appear in lists without any delay.
    pub fn lists_every_change_at_once(&self) -> bool {
        let is_immediate = |list: &LookupDefinition| {
            list.consistency == LookupConsistency::Strong
                && list.lag == Seconds(0)
                && list.sorting == ChargeListTimeFilter::Filtered
        };
        let lists = |object| {
            (self.declared.changes.iter()).any(|list| list.object == object && is_immediate(list))
        };
        (self.declared.charge_list_by_time()).is_some_and(is_immediate)
            && lists(REFUND_OBJECT_NAME)
            && lists(DISPUTE_OBJECT_NAME)
    }

    /// Whether the provider can show the charges of a purchase that none of our rows leads to.
    pub fn can_search_or_list(&self) -> bool {
        let is_search = |lookup: &LookupDefinition| {
            lookup.is_by_our_id() && lookup.shape != LookupResponseShape::One
        };
        self.can_list_charges_by_time() || self.declared.look_ups.iter().any(is_search)
    }

    /// Whether a charge can be read by the provider's own id.
    pub fn can_fetch_charge_by_id(&self) -> bool {
        self.declared.has_lookup_by_id()
    }

    /// Whether the provider's charge list for a period includes the kind of object that this id names. It has no
    /// payouts, for example.
    pub fn charge_list_includes_kind_of_id(&self, id: &ProviderRef) -> bool {
        let kind = &self.declared.object_kind_for_id(id).name;
        let list = self.declared.charge_list_by_time();
        // The kind without a name is the adapter's main object, which is the charge itself.
        list.is_some_and(|list| kind.is_empty() || *kind == list.object)
    }

    /// Whether the provider returns nothing for an id of this kind, such as a checkout's, until somebody has tried to
    /// pay it.
    pub fn hides_unattempted_payments(&self, id: &ProviderRef) -> bool {
        // Neither an empty list nor a "not found" that is also given for existing payments shows that the id is unknown.
        self.declared.look_ups.iter().any(|lookup| {
            lookup.matched == Some(LookupIdKind::ProviderRef)
                && self.declared.should_send(lookup, Some(id))
                && (lookup.may_falsely_report_not_found()
                    || lookup.shape != LookupResponseShape::One)
        })
    }
}
