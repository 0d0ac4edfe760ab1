//! The kinds of objects that a provider returns, and how each is read.
//!
//! Most providers have one. Stripe has several for one payment: a Checkout Session or an invoice refers to a payment intent,
//! which has charges, which have refunds and disputes. A hosted checkout, such as a payment link,
//! may have several payments.

use std::collections::BTreeMap;

use strum::VariantArray as _;

use payments::evidence::Class;
use payments::ids::ProviderRef;
use payments::links::LinkTarget;

use super::adapter::{CompoundState, NoSuchObject, Paging};
use super::condition::Condition;
use super::dashboard::Dashboard;
use super::json::{Json, Pointer};
use super::refund_list::RefundList;
use super::template::Template;

/// The objects that the adapter reads for the refunds and the disputes of a charge.
pub const REFUND: &str = "refund";
pub const DISPUTE: &str = "dispute";

/// The JSON field under which a charge has the object that it belongs to.
pub const PARENT: &str = "parent";

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ObjectKind {
    /// Empty for the adapter's main object.
    pub name: String,
    /// The prefixes of its ids. The main object takes every id that no other object claims.
    pub prefixes: Vec<String>,
    pub role: ObjectRole,
    pub fields: Fields,
    /// States that several fields determine together. The first that holds takes precedence over
    /// the status.
    pub states: Vec<CompoundState>,
    /// The class of each status. Any other status is unrecognised and never final.
    pub words: BTreeMap<String, Class>,
    /// Lists the objects of this kind that refer to a given charge.
    pub of_charge: Option<RelatedList>,
    /// Lists the disputes of an object of this kind.
    pub disputes: Option<RelatedList>,
    pub follow_up: Option<FollowUp>,
    pub refund_list: Option<RefundList>,
    /// The ways from a checkout to its payments. The first that gives a usable response is taken.
    pub payments: Vec<PaymentsRoute>,
    pub parent: Option<Parent>,
    pub dashboard: Option<Dashboard>,
    /// Each link field of the main object, with the field that holds the same value in this one.
    pub counterparts: Vec<(Pointer, Pointer)>,
}

/// One way from a checkout, such as an order or a payment link, to its payments.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PaymentsRoute {
    /// The condition on the checkout under which this way is taken.
    pub when: Option<Condition>,
    /// The request for the payments. Without it, the checkout's own response has them.
    pub path: Option<Template>,
    /// The checkout's field with the value to send, if it is not its id.
    pub id: Option<Pointer>,
    /// The condition that a usable response meets.
    pub success: Option<Condition>,
    pub payments: Payments,
}

/// The form in which a response has the payments of a checkout.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Payments {
    /// A list of main objects.
    Whole(Pointer),
    /// Their ids, at a pointer with `*`.
    Ids(Pointer),
}

/// An object that a charge names, and that is read only where the charge itself is not enough.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Parent {
    /// The charge's field with the parent's id.
    pub id: Pointer,
    pub path: Template,
    /// The list by time, which saves a request for each of many charges.
    pub list: Option<ParentList>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ParentList {
    pub path: Template,
    pub items: Pointer,
    pub paging: Paging,
}

/// The request for the whole of an entry that a follow-up lists in short.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EntryRequest {
    pub id: Pointer,
    pub path: Template,
}

/// A second request without which a successful charge is not fully known. It returns a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FollowUp {
    pub path: Template,
    /// The field with the id to send, if it is not the object's own.
    pub id: Option<Pointer>,
    pub items: Pointer,
    /// The field in which each item repeats that id.
    pub refers_to: Option<Pointer>,
    pub topic: Topic,
    pub extent: Extent,
    pub entry: Option<EntryRequest>,
    /// The condition for a dispute that is over and has left the money with the merchant.
    pub won: Option<Condition>,
    /// The condition for a dispute that has returned the money to the customer.
    pub lost: Option<Condition>,
}

impl FollowUp {
    /// Returns the id of the charge that an entry of the list belongs to.
    pub fn charge_of<'j>(&self, entry: &'j Json) -> Option<&'j str> {
        entry.at(self.refers_to.as_ref()?)?.scalar()
    }
}

/// Whether a follow-up's list covers one charge or the whole account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Extent {
    /// The list has one charge's entries, on one page. `more` is the field that indicates further
    /// pages.
    Charge { more: Option<Pointer> },
    /// The list has the whole account's entries, because the provider has no filter by charge.
    Account {
        paging: Paging,
        /// The responses that stand for an empty list.
        empty: Vec<NoSuchObject>,
    },
}

/// The content of a follow-up, which decides what its failure means.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Topic {
    /// If the refunds cannot be read, the charge is not used as evidence.
    #[default]
    Refunds,
    /// If the disputes cannot be read, the charge still counts, with a note on what is missing.
    Disputes,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ObjectRole {
    /// The object reports what happened to the money.
    #[default]
    Charge,
    /// The object only refers to a charge, as a Checkout Session does. Its own status is used until
    /// it has a charge.
    Wrapper,
}

/// A short list that belongs to one charge. Only its first page is read.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RelatedList {
    pub path: Template,
    pub items: Pointer,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Fields {
    /// The id fields. The first that has a value is the charge's main id, and the last is the
    /// object's own id.
    pub provider_ref: Vec<Pointer>,
    /// The value that stands for "no id yet". The first alias then names the charge.
    pub placeholder_id: Option<String>,
    /// The provider's other ids for the same charge. Reports and our database may use one of them.
    pub aliases: Vec<Pointer>,
    /// The ids of the checkout that the charge belongs to. Other charges may have them too.
    pub checkout: Vec<Pointer>,
    /// The id that the provider's refund call takes.
    pub refund_by: Option<Pointer>,
    pub location: Option<Pointer>,
    /// Our payment's id, as it was sent to the provider.
    pub reference: Option<Pointer>,
    /// Our order's id, as it was sent to the provider.
    pub order: Option<Pointer>,
    pub provider_key: Option<Pointer>,
    /// Only a wrapper may lack a status or an amount.
    pub status: Option<Pointer>,
    /// The provider's decline code.
    pub reason: Option<Pointer>,
    pub amount: Option<Pointer>,
    /// Parts of the price that `amount` leaves out, such as shipping.
    pub added: Vec<Pointer>,
    /// The amount that was asked for, where `amount` may include a fee that the customer paid.
    pub price: Vec<Pointer>,
    /// The provider's fee, which is the most that a customer can have paid on top of the price.
    pub fee: Vec<Pointer>,
    pub captured: Option<Pointer>,
    /// The captured amount, in a field that also has a value while nothing is captured.
    pub paid: Option<Pointer>,
    pub refunded: Option<Pointer>,
    /// The boolean that says that all of the captured amount was refunded.
    pub refunded_in_full: Option<Pointer>,
    pub captured_at: Option<Pointer>,
    pub currency: Option<Pointer>,
    /// The creation time, in Unix seconds or RFC 3339.
    pub created: Option<Pointer>,
    /// The time of the last update, where lists select by it.
    pub updated: Option<Pointer>,
    /// The mode: `true` or `"live"`, `false` or `"test"`.
    pub live: Option<Pointer>,
    pub customer: Option<Pointer>,
    pub card: Option<Pointer>,
    pub paid_at: Option<Pointer>,
    pub hold_expires: Option<Pointer>,
    /// The list of its refunds.
    pub refunds: Option<Pointer>,
}

impl Fields {
    pub fn link(&self, target: LinkTarget) -> Option<&Pointer> {
        match target {
            LinkTarget::Order => self.order.as_ref(),
            LinkTarget::Payment => self.reference.as_ref(),
            LinkTarget::Key => self.provider_key.as_ref(),
        }
    }

    pub fn set_link(&mut self, target: LinkTarget, field: Option<Pointer>) {
        match target {
            LinkTarget::Order => self.order = field,
            LinkTarget::Payment => self.reference = field,
            LinkTarget::Key => self.provider_key = field,
        }
    }
}

impl ObjectKind {
    /// Notes which of its link fields correspond to those of the main object.
    pub fn pair_with(&mut self, main: &Fields) {
        let pair = |target: &LinkTarget| {
            Some((
                main.link(*target)?.clone(),
                self.fields.link(*target)?.clone(),
            ))
        };
        self.counterparts = LinkTarget::VARIANTS.iter().filter_map(pair).collect();
    }

    /// Returns this object's place for a field of the main object.
    pub fn counterpart<'p>(&'p self, field: &'p Pointer) -> &'p Pointer {
        let pair = self.counterparts.iter().find(|(main, _)| main == field);
        pair.map_or(field, |(_, own)| own)
    }

    pub fn claims(&self, id: &ProviderRef) -> bool {
        self.prefixes
            .iter()
            .any(|prefix| id.as_str().starts_with(prefix))
    }
}
