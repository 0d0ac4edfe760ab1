//! The kinds of objects that a provider returns, and how each is read.
//!
//! Most providers have one. Stripe has several for one payment: a Checkout Session or an invoice refers to a payment intent,
//! which has charges, which have refunds and disputes. A hosted checkout, such as a payment link,
//! may have several payments.

use std::collections::BTreeMap;

use strum::VariantArray as _;

use payments::evidence::ChargeStatusClass;
use payments::ids::ProviderRef;
use payments::links::LinkedIdKind;

use super::condition::JsonFieldCondition;
use super::dashboard::DashboardUrls;
use super::template::RequestPathTemplate;
use super::{MultiFieldStatusRule, NotFoundPattern, Paging};
use crate::adapter::refund_list::RefundListSettings;
use crate::json::{Json, JsonPointer};

/// The name of the object kind that the adapter reads for the refunds of a charge. `DISPUTE_OBJECT_NAME` names the one
/// for its disputes.
pub const REFUND_OBJECT_NAME: &str = "refund";
pub const DISPUTE_OBJECT_NAME: &str = "dispute";

/// The JSON field under which a charge's parent object is added to the charge.
pub const PARENT_JSON_FIELD: &str = "parent";

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ProviderObjectKind {
    /// The name of this kind of object. It is empty for the adapter's main object.
    pub name: String,
    /// The id prefixes of this kind of object. The main object takes every id that matches no other object's prefixes.
    pub prefixes: Vec<String>,
    pub role: ProviderObjectRole,
    pub fields: ObjectFieldPointers,
    /// The rules that derive a charge's state from several fields together. The first rule that matches takes
    /// precedence over the status field.
    pub states: Vec<MultiFieldStatusRule>,
    /// Maps each provider status to its class, such as succeeded or pending. Any other status is unrecognised and never
    /// final.
    pub words: BTreeMap<String, ChargeStatusClass>,
    /// The request that finds the wrapper of this kind, such as a Checkout Session, that refers to a given charge.
    pub of_charge: Option<RelatedObjectsRequest>,
    /// The request that lists a charge's disputes. It is sent only for a charge that is already known to be disputed.
    pub disputes: Option<RelatedObjectsRequest>,
    /// The request for refunds or disputes that is sent for every successful charge.
    pub follow_up: Option<RefundOrDisputeLookup>,
    /// The refunds to add up, for a provider that reports no total. They replace those of `fields.refunds`.
    pub refund_list: Option<RefundListSettings>,
    /// The ways to get the payments of a hosted checkout. The first that gives a usable response is used.
    pub payments: Vec<CheckoutPaymentsSource>,
    pub parent: Option<ParentObjectLookup>,
    pub dashboard: Option<DashboardUrls>,
    /// The fields that hold our ids, as pairs. Each pair has a field of the provider's main object, and the field that
    /// holds the same id in this kind of object.
    pub counterparts: Vec<(JsonPointer, JsonPointer)>,
}

/// One way to get the payments of a hosted checkout, such as an order or a payment link.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CheckoutPaymentsSource {
    /// The condition that a checkout must meet for its payments to be read from this source.
    pub when: Option<JsonFieldCondition>,
    /// The path of the request that lists the checkout's payments. If it is `None`, the payments are part of the
    /// response for the checkout itself.
    pub path: Option<RequestPathTemplate>,
    /// The field of the checkout whose value is sent to request its payments, if that value is not the checkout's id.
    pub id: Option<JsonPointer>,
    /// The condition that a usable response meets.
    pub success: Option<JsonFieldCondition>,
    pub payments: CheckoutPaymentListFormat,
}

/// Says whether a provider's response holds a checkout's payments as full objects or only as ids.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CheckoutPaymentListFormat {
    /// The response lists the checkout's payments as full charge objects, at this JSON pointer.
    Whole(JsonPointer),
    /// The response has only the ids of the checkout's payments. The JSON pointer to them contains `*`, which stands
    /// for each item of a list.
    Ids(JsonPointer),
}

/// The request for a charge's parent object, which is fetched only if the charge itself does not show enough.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ParentObjectLookup {
    /// The JSON field of the charge that holds the id of its parent object.
    pub id: JsonPointer,
    pub path: RequestPathTemplate,
    /// The request that lists the parent objects of a time period, which avoids one request per charge when there are
    /// many charges.
    pub list: Option<ParentObjectListRequest>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ParentObjectListRequest {
    pub path: RequestPathTemplate,
    pub items: JsonPointer,
    pub paging: Paging,
}

/// The request that fetches the full object for an abridged item in a list of refunds or disputes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RefundOrDisputeDetailRequest {
    pub id: JsonPointer,
    pub path: RequestPathTemplate,
}

/// A second request that lists refunds or disputes, without which a successful charge is not fully known.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RefundOrDisputeLookup {
    pub path: RequestPathTemplate,
    /// The field of the charge that holds the id to send in this request, if that is not the charge object's own id.
    pub id: Option<JsonPointer>,
    pub items: JsonPointer,
    /// The JSON field in which each refund or dispute holds the id of the charge that it belongs to.
    pub refers_to: Option<JsonPointer>,
    pub topic: RefundsOrDisputes,
    pub extent: RefundOrDisputeListScope,
    pub entry: Option<RefundOrDisputeDetailRequest>,
    /// The condition for a dispute that is over and has left the money with the merchant.
    pub won: Option<JsonFieldCondition>,
    /// The condition for a dispute that has returned the money to the customer.
    pub lost: Option<JsonFieldCondition>,
}

impl RefundOrDisputeLookup {
    /// Returns the id of the charge that a listed refund or dispute belongs to.
    pub(crate) fn charge_id_of_refund_or_dispute<'j>(&self, entry: &'j Json) -> Option<&'j str> {
        entry.value_at(self.refers_to.as_ref()?)?.scalar_text()
    }
}

/// Whether a list of refunds or disputes covers one charge or the whole provider account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RefundOrDisputeListScope {
    /// The list has the refunds or disputes of one charge, and must fit on one page. `more` points to the field that
    /// says whether there are further pages.
    Charge { more: Option<JsonPointer> },
    /// The list has the whole account's refunds or disputes, because the provider has no filter by charge.
    Account {
        paging: Paging,
        /// The "not found" responses that the provider sends in place of an empty list.
        empty: Vec<NotFoundPattern>,
    },
}

/// Whether the follow-up request for a charge lists its refunds or its disputes. This decides whether the charge still
/// counts as evidence if that request fails.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum RefundsOrDisputes {
    /// The request lists refunds. If it fails, the charge is not used as evidence.
    #[default]
    Refunds,
    /// The request lists disputes. If it fails, the charge is still used, with a note on what could not be read.
    Disputes,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ProviderObjectRole {
    /// The provider's object is a charge, so it reports what happened to the money.
    #[default]
    Charge,
    /// The provider object is not a charge but refers to one, as a Stripe Checkout Session does. The object's own
    /// status is used until it has a charge.
    Wrapper,
}

/// The request for a short list of provider objects that belong to one charge. Further pages are ignored.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RelatedObjectsRequest {
    pub path: RequestPathTemplate,
    pub items: JsonPointer,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ObjectFieldPointers {
    /// The JSON pointers to the object's provider ids. The first one that has a value gives the charge's main id, and
    /// the last one gives the object's own id.
    pub provider_ref: Vec<JsonPointer>,
    /// The value that the provider returns as the id of a charge that has no id yet. The charge is then identified by
    /// the first of its `aliases`.
    pub placeholder_id: Option<String>,
    /// The provider's other ids for the same charge. Reports and our database may use one of them.
    pub aliases: Vec<JsonPointer>,
    /// The ids of the checkout that the charge belongs to. Other charges may have them too.
    pub checkout: Vec<JsonPointer>,
    /// The field that holds the id which has to be passed to the provider's refund API.
    pub refund_by: Option<JsonPointer>,
    pub subscription: Option<JsonPointer>,
    pub invoice: Option<JsonPointer>,
    /// The price of a checkout or an invoice before tax and discounts.
    pub subtotal: Option<JsonPointer>,
    /// The merchant's location at which the charge was taken.
    pub location: Option<JsonPointer>,
    /// Our payment's id, as it was sent to the provider.
    pub reference: Option<JsonPointer>,
    /// The JSON pointer to the field that holds our order id, as it was sent to the provider.
    pub order: Option<JsonPointer>,
    pub provider_key: Option<JsonPointer>,
    /// The field with the object's status. Only a wrapper object, such as a Checkout Session, may lack a status or an
    /// amount.
    pub status: Option<JsonPointer>,
    /// The provider's decline code.
    pub reason: Option<JsonPointer>,
    /// The amount of the charge, whether or not it has been captured.
    pub amount: Option<JsonPointer>,
    /// The JSON pointers to parts of the price that `amount` leaves out, such as shipping.
    pub added: Vec<JsonPointer>,
    /// The JSON fields with the amount that the merchant requested, for a provider whose `amount` may include a fee
    /// that the customer paid.
    pub price: Vec<JsonPointer>,
    /// The JSON pointers to the provider's fee. The fee is the most that a customer can have paid on top of the price.
    pub fee: Vec<JsonPointer>,
    /// The amount that was captured. It takes precedence over `paid`.
    pub captured: Option<JsonPointer>,
    /// The JSON field with the captured amount, for a provider that fills it in even while nothing is captured. It is
    /// read as the captured amount only if the charge has moved money.
    pub paid: Option<JsonPointer>,
    /// The total of the charge's refunds.
    pub refunded: Option<JsonPointer>,
    /// The boolean that says that all of the captured amount was refunded.
    pub refunded_in_full: Option<JsonPointer>,
    pub captured_at: Option<JsonPointer>,
    pub currency: Option<JsonPointer>,
    /// The creation time, in Unix seconds or RFC 3339.
    pub created: Option<JsonPointer>,
    /// The pointer to the time of the object's last update, for providers whose lists filter by that time.
    pub updated: Option<JsonPointer>,
    /// The field that tells live from test mode: `true` or `"live"`, `false` or `"test"`.
    pub live: Option<JsonPointer>,
    pub customer: Option<JsonPointer>,
    pub card: Option<JsonPointer>,
    /// The fields that may hold the payer's e-mail address.
    pub email: Vec<JsonPointer>,
    pub paid_at: Option<JsonPointer>,
    pub hold_expires: Option<JsonPointer>,
    /// The field with the list of the charge's refunds, which are read as objects of the kind `refund`.
    pub refunds: Option<JsonPointer>,
}

impl ObjectFieldPointers {
    pub(crate) fn merchant_id_field(&self, target: LinkedIdKind) -> Option<&JsonPointer> {
        match target {
            LinkedIdKind::Order => self.order.as_ref(),
            LinkedIdKind::Payment => self.reference.as_ref(),
            LinkedIdKind::Key => self.provider_key.as_ref(),
        }
    }

    pub(crate) fn set_merchant_id_field(
        &mut self,
        target: LinkedIdKind,
        field: Option<JsonPointer>,
    ) {
        match target {
            LinkedIdKind::Order => self.order = field,
            LinkedIdKind::Payment => self.reference = field,
            LinkedIdKind::Key => self.provider_key = field,
        }
    }
}

impl ProviderObjectKind {
    /// Whether the provider shows a charge's status without its amount.
    pub(crate) fn shows_no_amount(&self) -> bool {
        self.role == ProviderObjectRole::Charge && self.fields.amount.is_none()
    }

    /// Pairs each field that holds one of our ids in this kind of provider object with the field that holds the same id
    /// in the charge object, `main`.
    pub(crate) fn map_id_fields_to_main_object(&mut self, main: &ObjectFieldPointers) {
        let pair = |target: &LinkedIdKind| {
            Some((
                main.merchant_id_field(*target)?.clone(),
                self.fields.merchant_id_field(*target)?.clone(),
            ))
        };
        self.counterparts = LinkedIdKind::VARIANTS.iter().filter_map(pair).collect();
    }

    /// Returns the field of this kind of provider object that corresponds to `field` of the adapter's main kind, which
    /// represents a charge.
    pub(crate) fn equivalent_of_charge_field<'p>(
        &'p self,
        field: &'p JsonPointer,
    ) -> &'p JsonPointer {
        let pair = self.counterparts.iter().find(|(main, _)| main == field);
        pair.map_or(field, |(_, own)| own)
    }

    pub(crate) fn is_identified_by_id_prefix(&self, id: &ProviderRef) -> bool {
        self.prefixes
            .iter()
            .any(|prefix| id.as_str().starts_with(prefix))
    }
}
