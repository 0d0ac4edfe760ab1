//! A validated adapter: which requests to send, how to read the responses, and what they prove.
//!
//! [`super::file`] parses it and [`super::http`] runs it. It holds the name of the variable with
//! the secret, never the secret.

use std::collections::{BTreeMap, BTreeSet};

use chrono::FixedOffset;
use reqwest::header::{HeaderMap, HeaderName};

use payments::evidence::{Class, Mode};
use payments::ids::{ProviderKey, ProviderName, ProviderRef};
use payments::links::Links;
use payments::policy::ProviderTerms;
use payments::time::Seconds;

use super::amount::Counting;
use super::auth::{Auth, Scheme};
use super::caveats::Caveats;
use super::condition::Condition;
use super::events::Events;
use super::json::{Json, Pointer};
use super::object::ObjectKind;
use super::template::{Id, Template, Values};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Adapter {
    /// The provider's name, as the payment service stores it.
    pub name: ProviderName,
    /// The name in the adapter's file, which stays when the provider is renamed.
    pub kind: String,
    /// The values of the adapter's file, followed by those of the section that overrides it. Live
    /// reconciliation compares its whole window again when they change.
    pub definition: Vec<String>,
    /// The provider's address; `None` when it is given at run time.
    pub address: Option<String>,
    /// The provider's addresses for live and for test payments, where it has separate ones.
    pub mode_addresses: Vec<(Mode, String)>,
    /// The mode that the key or the address shows. It is set when the provider is opened.
    pub mode: Option<Mode>,
    /// The timeout of one request, in place of the default.
    pub timeout: Option<Seconds>,
    /// The authentication; `None` if the provider needs none.
    pub auth: Option<Auth>,
    /// Headers that go with every request, such as the version of its API.
    pub headers: HeaderMap,
    /// The location of the provider's own error message.
    pub error: Option<Pointer>,
    /// The location of the provider's own error code.
    pub error_code: Option<Pointer>,
    /// A response with status 200 is an error unless one of these holds. If there are none, it never is.
    pub success: Vec<Condition>,
    /// The header that selects one of several accounts.
    pub account_header: Option<HeaderName>,
    /// The object that represents a charge.
    pub main: ObjectKind,
    /// Other kinds of objects that the provider returns for a payment.
    pub objects: Vec<ObjectKind>,
    /// The fields where a merchant may put its own ids. Each entry of an object counts as a field.
    pub link_fields: Vec<Pointer>,
    /// The fields for a merchant's ids that exist only on a wrapper, such as a Checkout Session.
    pub wrapper_fields: Vec<Pointer>,
    /// The field in which the adapter's file expects our payment's id.
    pub reference_field: Option<Pointer>,
    /// The links that are declared or learned. They are applied to the fields of every object.
    pub links: Links,
    /// The names of the objects that this shop stores or links through.
    pub used_objects: BTreeSet<String>,
    /// The kinds of object that cannot be asked about, by the prefixes of their ids.
    pub other_ids: BTreeMap<String, String>,
    /// The locations that are declared or learned, for a list that covers one at a time.
    pub locations: BTreeSet<String>,
    /// The time after which an authorisation hold lapses, where the responses do not say so.
    pub hold_life: Option<Seconds>,
    pub capacity: super::pace::Capacity,
    /// The provider's notation for amounts.
    pub counting: Counting,
    /// The currency of a provider whose responses name none.
    pub currency: Option<String>,
    /// The time zone of times that name none.
    pub utc_offset: Option<FixedOffset>,
    pub fees: Fees,
    /// The time after which a declined charge ends its payment, even without a complete look-up.
    pub decline_final_after: Option<Seconds>,
    pub caveats: Caveats,
    pub confirms: Confirms,
    /// The provider's treatment of the uncaptured part of an authorisation hold.
    pub uncaptured: Uncaptured,
    /// The form in which the payment service sends its key to the provider.
    pub key_encoding: KeyEncoding,
    pub look_ups: Vec<LookUp>,
    /// The list that live reconciliation reads, if no look-up lists by time.
    pub reconciliation_list: Option<LookUp>,
    /// Lists of refunds and disputes by their own times.
    pub changes: Vec<LookUp>,
    /// The events that announce a paid charge.
    pub events: Option<Events>,
    /// The provider's guarantees about key retention and delays.
    pub terms: ProviderTerms,
}

impl Adapter {
    /// Returns the list of all charges in a period, if the provider has one.
    pub fn by_time(&self) -> Option<&LookUp> {
        let lists = || self.look_ups.iter().filter(|one| one.matched.is_none());
        let marked = || lists().find(|one| one.usage == Usage::ReconciliationToo);
        let plain = || lists().find(|one| one.usage == Usage::Always);
        self.reconciliation_list
            .as_ref()
            .or_else(marked)
            .or_else(plain)
    }

    /// Returns the object of that name, or else the main one.
    pub(super) fn object(&self, name: &str) -> &ObjectKind {
        let named = self.objects.iter().find(|object| object.name == name);
        named.unwrap_or(&self.main)
    }

    /// The kind of object that an id names.
    pub(super) fn object_of(&self, id: &ProviderRef) -> &ObjectKind {
        let claiming = self.objects.iter().find(|object| object.claims(id));
        claiming.unwrap_or(&self.main)
    }

    /// The wrappers that have to be read to know the ids and links of this shop's charges.
    pub(super) fn used_wrappers(&self) -> impl Iterator<Item = &ObjectKind> {
        let objects = self.objects.iter();
        objects.filter(|one| one.of_charge.is_some() && self.used_objects.contains(&one.name))
    }

    /// The list by time of one kind of object.
    pub(super) fn list_of(&self, object: &ObjectKind) -> Option<&LookUp> {
        let mut look_ups = self.look_ups.iter();
        look_ups.find(|one| one.matched.is_none() && one.object == object.name)
    }

    pub(super) fn scheme(&self) -> Scheme {
        self.auth
            .as_ref()
            .map_or(Scheme::Header, |auth| auth.scheme)
    }

    pub(super) fn asks_by_id(&self) -> bool {
        let mut look_ups = self.look_ups.iter();
        look_ups.any(|one| one.matched == Some(Id::ProviderRef))
    }

    /// Whether a look-up applies to a payment that stores this id.
    pub(super) fn sends(&self, look_up: &LookUp, stored: Option<&ProviderRef>) -> bool {
        let is_other_kind = stored.is_some_and(|id| self.other_kind(id).is_some());
        let stored = stored.map_or("", |id| self.object_of(id).name.as_str());
        match (look_up.matched, look_up.usage) {
            (Some(Id::ProviderRef), _) if is_other_kind => false,
            // Objects without prefixes cannot be told apart by their ids, so each is tried.
            (Some(Id::ProviderRef), _) => {
                look_up.object == stored
                    || (stored.is_empty() && self.object(&look_up.object).prefixes.is_empty())
            }
            (_, Usage::IfUsed) => {
                look_up.object == stored || self.used_objects.contains(&look_up.object)
            }
            (_, Usage::Always | Usage::ReconciliationToo | Usage::LookUpsOnly) => true,
        }
    }

    /// The same adapter under the name the service uses.
    #[must_use]
    pub fn named(mut self, name: ProviderName) -> Self {
        self.name = name;
        self
    }

    /// Returns the same adapter with another address, such as the demo's or a sandbox's.
    #[must_use]
    pub fn at(mut self, address: impl Into<String>) -> Self {
        self.address = Some(address.into());
        self
    }

    /// The same adapter with its secret in another variable.
    #[must_use]
    pub fn secret_from(mut self, variable: impl Into<String>) -> Self {
        if let Some(auth) = &mut self.auth {
            auth.variable = variable.into();
        }
        self
    }

    /// Takes the second credential from another variable.
    pub fn user_from(&mut self, variable: impl Into<String>) -> Result<(), TakesNoUser> {
        let auth = self.auth.as_mut().filter(|auth| auth.takes_user());
        auth.ok_or(TakesNoUser)?.user_variable = Some(variable.into());
        Ok(())
    }
}

/// The adapter has no place for a second credential.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("this adapter takes no second credential. Remove the line")]
pub struct TakesNoUser;

/// A state that is determined by several fields together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CompoundState {
    pub class: Class,
    pub when: Condition,
    /// The text that is shown in place of the provider's status.
    pub label: Option<String>,
}

/// A provider's treatment of the part of an authorisation hold that was never captured.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Uncaptured {
    /// The rest is released, and no field reports it.
    #[default]
    Released,
    /// The rest may be counted as refunded, though it was never paid (Stripe).
    CountsAsRefunded,
}

/// The form of a key in the provider's header. A provider that takes the header literally treats
/// `"k"` and `k` as different keys, so the adapter has to declare which the service sends.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum KeyEncoding {
    #[default]
    Raw,
    Quoted,
}

impl KeyEncoding {
    pub fn sent(self, key: &ProviderKey) -> String {
        match self {
            Self::Raw => key.as_str().to_owned(),
            Self::Quoted => format!("\"{}\"", key.as_str()),
        }
    }

    /// Returns our key, given the value that the provider stores. If keys are sent quoted, an
    /// unquoted value is a different key.
    pub fn read(self, stored: String) -> ProviderKey {
        match self {
            Self::Raw => ProviderKey::new(stored),
            Self::Quoted => stored
                .strip_prefix('"')
                .and_then(|rest| rest.strip_suffix('"'))
                .map_or_else(
                    || ProviderKey::new(format!("{stored} (sent without quotation marks)")),
                    ProviderKey::new,
                ),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LookUp {
    /// The name shown in steps and reasons, such as "by key".
    pub name: String,
    /// The name of the object that it returns; empty for the main one.
    pub object: String,
    pub usage: Usage,
    pub path: Template,
    pub values: Values,
    pub shape: Shape,
    /// The charge within a response of one object.
    pub item: Pointer,
    /// The condition for items of a list that are charges. Other items are left out.
    pub only: Option<Condition>,
    pub sorting: Sorting,
    /// How long a charge may take to appear in a list by time.
    pub lag: Seconds,
    /// The longest period that one request may name.
    pub longest_period: Option<Seconds>,
    pub detail: Detail,
    /// The id that every result is checked against on our side. With `None`, the provider lists all
    /// charges of a period, and any of our ids makes a charge ours.
    pub matched: Option<Id>,
    /// Whether a charge that exists is always in the response.
    pub consistency: Consistency,
    pub support: Support,
    /// The responses that mean "no such object". Any other 404 may be a missing route.
    pub absent: Vec<NoSuchObject>,
    /// The query parameter of a list that covers one location at a time.
    pub location_parameter: Option<String>,
    /// Headers that only this request has.
    pub headers: HeaderMap,
}

impl LookUp {
    /// Whether a complete response holds all charges of a payment. A look-up by provider id or by
    /// order does not.
    pub fn is_complete(&self) -> bool {
        self.consistency == Consistency::Strong
            && matches!(self.matched, None | Some(Id::ProviderKey | Id::Payment))
    }

    /// Whether the provider may say "no such object" about a payment that exists.
    pub fn absence_is_unreliable(&self) -> bool {
        self.absent.iter().any(|one| one.proof == Proof::None)
    }

    /// Returns the charge within a response of one object.
    pub(super) fn item_of<'j>(&self, json: &'j Json) -> Result<&'j Json, &'static str> {
        let item = json.at(&self.item);
        item.ok_or("the response has no charge where the adapter expects one")
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Shape {
    One,
    List {
        items: Pointer,
        /// How to fetch further pages. Without it, the list may be incomplete.
        paging: Option<Paging>,
    },
}

/// The pagination settings of a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Paging {
    /// The field that says whether more pages follow. Without it, a cursor means that they do.
    pub more: Option<Pointer>,
    /// The source of the value that selects the next page.
    pub cursor: Cursor,
    pub parameter: String,
    /// The field with the number of all items for an offset, or of all pages for a page number.
    pub total: Option<Pointer>,
    /// The number of items on a full page. A shorter page is the last one.
    pub size: Option<u64>,
}

/// The source of the value that selects the next page.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cursor {
    /// The id of the last charge on this page.
    LastRef,
    At(Pointer),
    /// The paging parameter within the address at this pointer.
    InLink(Pointer),
    /// The number of items that were read.
    Offset,
    /// The number of the page.
    Page {
        first: u64,
    },
}

/// The way in which a list by time is limited to its period.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Sorting {
    /// The provider filters it.
    #[default]
    Filtered,
    /// It has no filter, and is read from the newest charge back to the start of the period.
    NewestFirst,
    /// It has neither a filter nor an order, so all of it is read.
    Unsorted,
}

/// Whether the items of a list are complete charges or summaries.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Detail {
    #[default]
    Whole,
    /// The items are summaries, so each that is ours is fetched again by its id.
    Abridged,
}

/// Whether the captured amount may include fees that the customer paid on top.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Fees {
    #[default]
    Separate,
    InCaptured,
}

/// The condition under which a look-up is sent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Usage {
    #[default]
    Always,
    /// Only for a shop that stores ids of its object, or whose links are on it.
    IfUsed,
    /// Always, and it is the list that live reconciliation reads.
    ReconciliationToo,
    /// Always, but live reconciliation does not read it.
    LookUpsOnly,
}

/// Whether the provider is known to have the filter that a look-up uses.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Support {
    #[default]
    Declared,
    /// The provider may reject the request or ignore its filter. Such a response is discarded and is not a failure.
    Optional,
}

/// Whether a look-up can miss a charge that exists.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Consistency {
    Strong,
    /// A search index, which may lag behind.
    #[default]
    Search,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NoSuchObject {
    pub status: u16,
    /// The field with the error code, and the code. With `None`, the response has no content.
    pub code: Option<(Pointer, String)>,
    pub proof: Proof,
}

/// What a "no such object" response proves.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Proof {
    #[default]
    Absence,
    /// It proves nothing, because the provider also returns it for some payments that exist.
    None,
}

/// Who can confirm a Stripe payment intent again after a decline.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Confirms {
    #[default]
    Customer,
    /// Only the team's server, which never does.
    Server,
}
