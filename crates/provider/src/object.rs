//! The kinds of objects that a provider returns, and how each is read.
//!
//! Most providers have one. Stripe has several for one payment: a Checkout Session or an invoice refers to a payment intent,
//! which has charges, which have refunds and disputes. A hosted checkout, such as a payment link,
//! may have several payments.

use std::collections::BTreeMap;

use strum::VariantArray as _;

use payments::evidence::Class;
use payments::ids::ProviderRef;
use payments::links::LinkedIdKind;

use super::adapter::{MultiFieldStatusRule, NotFoundPattern, Paging};
use super::condition::JsonFieldCondition;
use super::dashboard::DashboardUrls;
use super::json::{Json, JsonPointer};
use super::refund_list::RefundListSettings;
use super::template::RequestPathTemplate;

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
    /// States that several fields determine together. The first that holds takes precedence over
    /// the status.
    pub states: Vec<MultiFieldStatusRule>,
    /// Maps each provider status to its class, such as succeeded or pending. Any other status is unrecognised and never
    /// final.
    pub words: BTreeMap<String, Class>,
    /// Lists the objects of this kind that refer to a given charge.
    pub of_charge: Option<RelatedObjectsRequest>,
    /// Lists the disputes of an object of this kind.
    pub disputes: Option<RelatedObjectsRequest>,
    pub follow_up: Option<RefundOrDisputeLookUp>,
    pub refund_list: Option<RefundListSettings>,
    /// The ways to get the payments of a hosted checkout. The first that gives a usable response is used.
    pub payments: Vec<CheckoutPaymentsSource>,
    pub parent: Option<ParentObjectLookUp>,
    pub dashboard: Option<DashboardUrls>,
    /// Pairs each field of the main object that holds one of our ids with the field that holds the same value in this
    /// kind of object.
    pub counterparts: Vec<(JsonPointer, JsonPointer)>,
}

/// One way to get the payments of a hosted checkout, such as an order or a payment link.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CheckoutPaymentsSource {
    /// The condition that a checkout must meet for its payments to be read in this way.
    pub when: Option<JsonFieldCondition>,
    /// The request for the payments. Without it, the checkout's own response has them.
    pub path: Option<RequestPathTemplate>,
    /// The checkout's field with the value to send, if that value is not the checkout's id.
    pub id: Option<JsonPointer>,
    /// The condition that a usable response meets.
    pub success: Option<JsonFieldCondition>,
    pub payments: CheckoutPaymentsForm,
}

/// The form in which a response has the payments of a checkout.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CheckoutPaymentsForm {
    /// The response has the checkout's payments as a list of full charge objects.
    Whole(JsonPointer),
    /// The ids of the payments, at a pointer that contains `*`.
    Ids(JsonPointer),
}

/// The request for a charge's parent object, which is fetched only if the charge itself does not show enough.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ParentObjectLookUp {
    /// The charge's field with the parent's id.
    pub id: JsonPointer,
    pub path: RequestPathTemplate,
    /// The list of parents by time, which avoids one request per charge when there are many charges.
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
pub struct FullRefundOrDisputeRequest {
    pub id: JsonPointer,
    pub path: RequestPathTemplate,
}

/// A second request that lists refunds or disputes, without which a successful charge is not fully known.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RefundOrDisputeLookUp {
    pub path: RequestPathTemplate,
    /// The field with the id to send, if it is not the object's own.
    pub id: Option<JsonPointer>,
    pub items: JsonPointer,
    /// The field in which each item names the id of the charge that it belongs to.
    pub refers_to: Option<JsonPointer>,
    pub topic: RefundsOrDisputes,
    pub extent: RefundOrDisputeListScope,
    pub entry: Option<FullRefundOrDisputeRequest>,
    /// The condition for a dispute that is over and has left the money with the merchant.
    pub won: Option<JsonFieldCondition>,
    /// The condition for a dispute that has returned the money to the customer.
    pub lost: Option<JsonFieldCondition>,
}

impl RefundOrDisputeLookUp {
    /// Returns the id of the charge that a listed refund or dispute belongs to.
    pub fn charge_id_of_refund_or_dispute<'j>(&self, entry: &'j Json) -> Option<&'j str> {
        entry.value_at(self.refers_to.as_ref()?)?.scalar_text()
    }
}

/// Whether a list of refunds or disputes covers one charge or the whole provider account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RefundOrDisputeListScope {
    /// The list has one charge's refunds or disputes, on one page. `more` is the field that indicates further pages.
    Charge { more: Option<JsonPointer> },
    /// The list has the whole account's refunds or disputes, because the provider has no filter by charge.
    Account {
        paging: Paging,
        /// The responses that stand for an empty list.
        empty: Vec<NotFoundPattern>,
    },
}

/// Whether a charge's second request lists refunds or disputes, which decides what its failure means.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum RefundsOrDisputes {
    /// If the refunds cannot be read, the charge is not used as evidence.
    #[default]
    Refunds,
    /// If the disputes cannot be read, the charge still counts, with a note on what is missing.
    Disputes,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ProviderObjectRole {
    /// The object reports what happened to the money.
    #[default]
    Charge,
    /// The object only refers to a charge, as a Checkout Session does. Its own status is used until
    /// it has a charge.
    Wrapper,
}

/// The request for a short list of provider objects that belong to one charge. Only its first page is read.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RelatedObjectsRequest {
    pub path: RequestPathTemplate,
    pub items: JsonPointer,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ObjectFieldPointers {
    /// The id fields. The first that has a value is the charge's main id, and the last is the
    /// object's own id.
    pub provider_ref: Vec<JsonPointer>,
    /// The value that stands for "no id yet". The first alias then names the charge.
    pub placeholder_id: Option<String>,
    /// The provider's other ids for the same charge. Reports and our database may use one of them.
    pub aliases: Vec<JsonPointer>,
    /// The ids of the checkout that the charge belongs to. Other charges may have them too.
    pub checkout: Vec<JsonPointer>,
    /// The id that the provider's refund call takes.
    pub refund_by: Option<JsonPointer>,
    pub location: Option<JsonPointer>,
    /// Our payment's id, as it was sent to the provider.
    pub reference: Option<JsonPointer>,
    /// Our order's id, as it was sent to the provider.
    pub order: Option<JsonPointer>,
    pub provider_key: Option<JsonPointer>,
    /// The field with the object's status. Only a wrapper object, such as a Checkout Session, may lack a status or an
    /// amount.
    pub status: Option<JsonPointer>,
    /// The provider's decline code.
    pub reason: Option<JsonPointer>,
    pub amount: Option<JsonPointer>,
    /// Parts of the price that `amount` leaves out, such as shipping.
    pub added: Vec<JsonPointer>,
    /// The amount that was asked for, where `amount` may include a fee that the customer paid.
    pub price: Vec<JsonPointer>,
    /// The provider's fee, which is the most that a customer can have paid on top of the price.
    pub fee: Vec<JsonPointer>,
    pub captured: Option<JsonPointer>,
    /// The captured amount, in a field that also has a value while nothing is captured.
    pub paid: Option<JsonPointer>,
    pub refunded: Option<JsonPointer>,
    /// The boolean that says that all of the captured amount was refunded.
    pub refunded_in_full: Option<JsonPointer>,
    pub captured_at: Option<JsonPointer>,
    pub currency: Option<JsonPointer>,
    /// The creation time, in Unix seconds or RFC 3339.
    pub created: Option<JsonPointer>,
    /// The time of the last update, where lists select by it.
    pub updated: Option<JsonPointer>,
    /// The field that tells live from test mode: `true` or `"live"`, `false` or `"test"`.
    pub live: Option<JsonPointer>,
    pub customer: Option<JsonPointer>,
    pub card: Option<JsonPointer>,
    pub paid_at: Option<JsonPointer>,
    pub hold_expires: Option<JsonPointer>,
    /// The field with the list of the charge's refunds.
    pub refunds: Option<JsonPointer>,
}

impl ObjectFieldPointers {
    pub fn merchant_id_field(&self, target: LinkedIdKind) -> Option<&JsonPointer> {
        match target {
            LinkedIdKind::Order => self.order.as_ref(),
            LinkedIdKind::Payment => self.reference.as_ref(),
            LinkedIdKind::Key => self.provider_key.as_ref(),
        }
    }

    pub fn set_merchant_id_field(&mut self, target: LinkedIdKind, field: Option<JsonPointer>) {
        match target {
            LinkedIdKind::Order => self.order = field,
            LinkedIdKind::Payment => self.reference = field,
            LinkedIdKind::Key => self.provider_key = field,
        }
    }
}

impl ProviderObjectKind {
    /// Records which of this object's fields for our ids correspond to those of the main object, which represents a
    /// charge.
    pub fn pair_id_fields_with_charge_object(&mut self, main: &ObjectFieldPointers) {
        let pair = |target: &LinkedIdKind| {
            Some((
                main.merchant_id_field(*target)?.clone(),
                self.fields.merchant_id_field(*target)?.clone(),
            ))
        };
        self.counterparts = LinkedIdKind::VARIANTS.iter().filter_map(pair).collect();
    }

    /// Returns the field of this object that corresponds to a field of the main object.
    pub fn equivalent_of_charge_field<'p>(&'p self, field: &'p JsonPointer) -> &'p JsonPointer {
        let pair = self.counterparts.iter().find(|(main, _)| main == field);
        pair.map_or(field, |(_, own)| own)
    }

    pub fn matches_id_prefix(&self, id: &ProviderRef) -> bool {
        self.prefixes
            .iter()
            .any(|prefix| id.as_str().starts_with(prefix))
    }
}
