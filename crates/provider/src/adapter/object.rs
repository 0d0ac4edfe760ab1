//! The kinds of objects that a provider returns, and how each is read.
//!
//! Most providers have one. Stripe has several for one payment: a Checkout Session or an invoice refers to a payment intent,
//! which has charges, which have refunds and disputes. A hosted checkout, such as a payment link,
//! may have several payments.

use std::collections::BTreeMap;

use payments::environment::LiveOrTestMode;
use payments::setting::OneOrMore;
use strum::VariantArray as _;

use payments::evidence::ChargeStatusClass;
use payments::ids::ProviderRef;
use payments::links::LinkedIdKind;

use super::condition::JsonFieldCondition;
use super::dashboard::DashboardUrlTemplate;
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

#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ProviderObjectKind {
    /// The name of this kind of object. It is empty for the adapter's main object.
    #[serde(skip)]
    pub name: String,
    /// The prefixes of this object's ids. The main object takes every other id. With an empty list, the object is tried
    /// for ids that the main one does not know.
    pub prefixes: Vec<String>,
    /// A `charge` says what happened to the money. A `wrapper` refers to a charge, and its own status counts only while
    /// it refers to none.
    #[serde(default)]
    pub role: ProviderObjectRole,
    /// The request that lists the objects of this kind that refer to a given charge.
    pub of_charge: Option<RelatedObjectsRequest>,
    /// How to find the payments of a wrapper, such as an order or a payment link. If several ways are listed, the first
    /// that gives a usable response is taken. A wrapper that a `[[state]]` calls `unrecognised` is not followed.
    #[serde(default, deserialize_with = "payments::setting::one_or_more")]
    #[schemars(with = "OneOrMore<CheckoutPaymentsSource>")]
    pub payments: Vec<CheckoutPaymentsSource>,
    /// The position of each value in the object.
    pub fields: ObjectFieldPointers,
    /// The provider's status values for each state. A value that is not listed is never treated as final.
    #[serde(rename = "status")]
    pub words: StatusWords,
    /// States that depend on several fields. The first that matches takes precedence over `[status]`.
    #[serde(default, rename = "state")]
    pub states: Vec<MultiFieldStatusRule>,
    /// The request that lists the disputes of this object.
    pub disputes: Option<RelatedObjectsRequest>,
    /// A second GET for each successful charge. Pointers in `[fields]` and `[[state]]` can read the list that it
    /// returns at `/follow_up`.
    pub follow_up: Option<RefundOrDisputeLookup>,
    /// The refunds to add up, for a provider that reports no total.
    pub refund_list: Option<RefundListSettings>,
    /// An object that the charge names, such as its order. Pointers in `[fields]` can read it at `/parent`. It is
    /// requested only if it is needed for the price, for one of your own ids or for the time of a capture.
    pub parent: Option<ParentObjectLookup>,
    /// The address of the object in the provider's dashboard, with `{provider_ref}` for the charge's id or a
    /// `{/pointer}` for another field.
    pub dashboard: Option<DashboardUrlTemplate>,
    /// That address in test mode. Default: `dashboard`.
    pub test_dashboard: Option<DashboardUrlTemplate>,
    /// The fields that hold our ids, as pairs. Each pair has a field of the provider's main object, and the field that
    /// holds the same id in this kind of object.
    #[serde(skip)]
    pub counterparts: Vec<(JsonPointer, JsonPointer)>,
}

/// The provider's statuses of each class.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[schemars(schema_with = "tomlfile::schema::keyed_by::<ChargeStatusClass, Vec<String>>")]
pub struct StatusWords(pub BTreeMap<ChargeStatusClass, Vec<String>>);

impl StatusWords {
    pub(crate) fn class_of(&self, status: &String) -> Option<ChargeStatusClass> {
        self.0
            .iter()
            .find_map(|(class, words)| words.contains(status).then_some(*class))
    }
}

/// One way to get the payments of a hosted checkout, such as an order or a payment link.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(try_from = "crate::adapter::file::PaymentsSection")]
#[schemars(with = "crate::adapter::file::PaymentsSection")]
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
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ParentObjectLookup {
    /// The charge's field with the parent's id.
    pub id: JsonPointer,
    /// The path, with `{provider_ref}` for that id. The response must have the same id in its field `id`.
    pub path: RequestPathTemplate,
    /// The list of the parents by time, which saves live reconciliation a request for each charge.
    pub list: Option<ParentObjectListRequest>,
}

#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ParentObjectListRequest {
    /// The path and query, with `{from}` and `{to}`.
    pub path: RequestPathTemplate,
    /// The list in the response.
    pub items: JsonPointer,
    /// How the next page is requested.
    pub paging: Paging,
}

/// The request that fetches the full object for an abridged item in a list of refunds or disputes.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RefundOrDisputeDetailRequest {
    /// The id of an item.
    pub id: JsonPointer,
    /// The path, with `{provider_ref}` for that id.
    pub path: RequestPathTemplate,
}

/// A second request that lists refunds or disputes, without which a successful charge is not fully known.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(try_from = "crate::adapter::file::FollowUpSection")]
#[schemars(with = "crate::adapter::file::FollowUpSection")]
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
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum RefundsOrDisputes {
    /// The request lists refunds. If it fails, the charge is not used as evidence.
    #[default]
    Refunds,
    /// The request lists disputes. If it fails, the charge is still used, with a note on what could not be read.
    Disputes,
}

#[derive(
    Debug,
    Clone,
    Copy,
    Default,
    PartialEq,
    Eq,
    serde::Serialize,
    serde::Deserialize,
    schemars::JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum ProviderObjectRole {
    /// The provider's object is a charge, so it reports what happened to the money.
    #[default]
    Charge,
    /// The provider object is not a charge but refers to one, as a Stripe Checkout Session does. The object's own
    /// status is used until it has a charge.
    Wrapper,
}

/// The request for a short list of provider objects that belong to one charge. Further pages are ignored.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RelatedObjectsRequest {
    /// The path and query, with `{provider_ref}` for the charge. Only the first page is read.
    pub path: RequestPathTemplate,
    /// The list in the response.
    pub items: JsonPointer,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ObjectFieldPointers {
    /// The object's own id.
    #[serde(rename = "ref")]
    pub own_id: JsonPointer,
    /// The id of the charge that this object refers to. The first pointer that has a value is used.
    #[serde(default)]
    pub refers_to: Vec<JsonPointer>,
    /// Other ids of the same charge, which reports or your database may use.
    #[serde(default)]
    pub aliases: Vec<JsonPointer>,
    /// The ids of the checkout that the charge belongs to, which your database may store. Unlike an alias, several
    /// attempts may share them.
    #[serde(default)]
    pub checkout: Vec<JsonPointer>,
    /// The id that the provider's refund call takes. Refund sheets name it. Default: the charge's id.
    pub refund_by: Option<JsonPointer>,
    /// The provider's invoice that the charge pays. Charges of different invoices may be renewals, so a person decides
    /// about a refund.
    pub invoice: Option<JsonPointer>,
    /// The subscription that the charge pays. The advice to refund a double charge then says to cancel it.
    pub subscription: Option<JsonPointer>,
    /// The location at which the charge was taken; see `location_parameter`.
    pub location: Option<JsonPointer>,
    /// The status. Only a wrapper may lack it.
    pub status: Option<JsonPointer>,
    /// The amount. It may be left out if every lookup asks about one payment. The amount of your row is then assumed,
    /// and marking a payment as paid needs an approver.
    pub amount: Option<JsonPointer>,
    /// Parts of the price that `amount` leaves out, such as shipping.
    #[serde(default)]
    pub added: Vec<JsonPointer>,
    /// The price of a checkout or an invoice before tax and discounts. A payment row that has this amount counts as
    /// agreeing with its charge.
    pub subtotal: Option<JsonPointer>,
    /// The amount that you asked for, where `amount` may include a fee that the customer paid. The first pointer that
    /// has a value is used.
    #[serde(default)]
    pub price: Vec<JsonPointer>,
    /// The provider's fee. A charge that took more than the price and this fee is escalated. Default: a fifth of the
    /// price.
    #[serde(default)]
    pub fee: Vec<JsonPointer>,
    /// The currency code. Default: the top-level `currency`.
    pub currency: Option<JsonPointer>,
    /// The value of `ref` that means that there is no id yet. The first alias then names the charge.
    pub placeholder_id: Option<String>,
    /// Your payment's id, as your service sent it.
    pub reference: Option<JsonPointer>,
    /// Your order's id, as your service sent it.
    pub order: Option<JsonPointer>,
    /// The idempotency key that your service sent.
    #[serde(rename = "key")]
    pub provider_key: Option<JsonPointer>,
    /// The captured amount.
    pub captured: Option<JsonPointer>,
    /// The captured amount, in a field that also has a value while nothing is captured. It counts only for a charge
    /// that took money.
    pub paid: Option<JsonPointer>,
    /// The refunded amount.
    pub refunded: Option<JsonPointer>,
    /// With `uncaptured = "counts_as_refunded"`, the boolean that says that all of the captured amount was refunded.
    pub refunded_in_full: Option<JsonPointer>,
    /// With `uncaptured = "counts_as_refunded"`, the time of the capture. A refund of the uncaptured amount at that
    /// time is the release of the hold.
    pub captured_at: Option<JsonPointer>,
    /// The time of creation, in Unix seconds, RFC 3339, or local time with `utc_offset`. A list by time needs it.
    pub created: Option<JsonPointer>,
    /// The mode, as a boolean or as the word `live` or `test`.
    pub live: Option<JsonPointer>,
    /// The provider's code for a decline.
    pub reason: Option<JsonPointer>,
    /// The provider's id of the customer.
    pub customer: Option<JsonPointer>,
    /// The fingerprint of the card.
    pub card: Option<JsonPointer>,
    /// The fields that may hold the payer's e-mail address. It is shown and searched, and never stored.
    #[serde(default)]
    pub email: Vec<JsonPointer>,
    /// The fields that may hold the card's last four digits, or a masked number that ends in them.
    #[serde(default)]
    pub last4: Vec<JsonPointer>,
    /// The time of the last update. Set it only if the list by time selects charges by this time.
    pub updated: Option<JsonPointer>,
    /// The time at which the customer paid.
    pub paid_at: Option<JsonPointer>,
    /// The time at which an authorisation hold expires.
    pub hold_expires: Option<JsonPointer>,
    /// The list of the charge's refunds.
    pub refunds: Option<JsonPointer>,
}

impl ObjectFieldPointers {
    /// The first of these that has a value gives the charge's main id.
    pub(crate) fn provider_refs(&self) -> impl Iterator<Item = &JsonPointer> {
        self.refers_to.iter().chain([&self.own_id])
    }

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
    pub(crate) fn dashboard_in(
        &self,
        mode: Option<LiveOrTestMode>,
    ) -> Option<&DashboardUrlTemplate> {
        match (&self.test_dashboard, mode) {
            (Some(test), Some(LiveOrTestMode::Test)) => Some(test),
            _ => self.dashboard.as_ref(),
        }
    }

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
