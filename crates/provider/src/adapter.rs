//! A validated adapter: which requests to send, how to read the responses, and what they prove.
//!
//! [`super::file`] parses it and [`super::http`] runs it. It holds the name of the variable with
//! the secret, never the secret.

use std::collections::BTreeSet;

use reqwest::header::{HeaderMap, HeaderName};

use payments::evidence::{Class, Mode};
use payments::ids::{ProviderKey, ProviderName, ProviderRef};
use payments::links::Links;
use payments::policy::ProviderTerms;

use super::amount::Counting;
use super::events::Events;
use super::json::{Json, Pointer};
use super::object::ObjectKind;
use super::template::{Id, Template, Values};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Adapter {
    /// The provider's name, as the payment service stores it.
    pub name: ProviderName,
    /// The provider's address; `None` when it is given at run time.
    pub address: Option<String>,
    /// The authentication; `None` if the provider needs none.
    pub auth: Option<Auth>,
    /// Headers that go with every request, such as the version of its API.
    pub headers: HeaderMap,
    /// The location of the provider's own error message.
    pub error: Option<Pointer>,
    /// The header that selects one of several accounts.
    pub account_header: Option<HeaderName>,
    /// The object that represents a charge.
    pub main: ObjectKind,
    /// Other kinds of objects that the provider returns for a payment.
    pub objects: Vec<ObjectKind>,
    /// The fields where a merchant may put its own ids. Each entry of an object counts as a field.
    pub link_fields: Vec<Pointer>,
    /// The same for fields that only a wrapper has.
    pub wrapper_fields: Vec<Pointer>,
    /// The links that are declared or learned. They are applied to the fields of every object.
    pub links: Links,
    /// The names of the objects that this shop stores or links through.
    pub used_objects: BTreeSet<String>,
    /// The provider's notation for amounts.
    pub counting: Counting,
    /// The provider's treatment of the uncaptured part of an authorisation hold.
    pub uncaptured: Uncaptured,
    /// The form in which the payment service sends its key to the provider.
    pub key_encoding: KeyEncoding,
    pub look_ups: Vec<LookUp>,
    /// The list that live reconciliation reads, if no look-up lists by time.
    pub sweep: Option<LookUp>,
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
        self.sweep.as_ref().or_else(marked).or_else(plain)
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

    pub(super) fn asks_by_id(&self) -> bool {
        let mut look_ups = self.look_ups.iter();
        look_ups.any(|one| one.matched == Some(Id::ProviderRef))
    }

    /// Whether a look-up applies to a payment that stores this id.
    pub(super) fn sends(&self, look_up: &LookUp, stored: Option<&ProviderRef>) -> bool {
        let stored = stored.map_or("", |id| self.object_of(id).name.as_str());
        match (look_up.matched, look_up.usage) {
            (Some(Id::ProviderRef), _) => look_up.object == stored,
            (_, Usage::IfUsed) => {
                look_up.object == stored || self.used_objects.contains(&look_up.object)
            }
            (_, Usage::Always | Usage::ReconciliationToo) => true,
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
}

/// The way in which requests are authenticated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Auth {
    pub variable: String,
    pub header: String,
    /// The text before the secret in the header, such as `Bearer `.
    pub prefix: String,
    /// Prefixes of keys that are refused because they can do more than read.
    pub refused: Vec<String>,
    /// The key prefixes of each mode.
    pub modes: Vec<(Mode, String)>,
}

/// A state that is determined by several fields together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct State {
    pub class: Class,
    /// The conditions, which must all hold. Each needs one of the listed values at its pointer.
    pub when: Vec<(Pointer, Vec<Wanted>)>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Wanted {
    Any,
    /// Exactly this string, number or boolean.
    Value(Json),
}

impl State {
    pub fn holds(&self, charge: &Json) -> bool {
        let is = |wanted: &Wanted, found: &Json| match wanted {
            Wanted::Any => true,
            Wanted::Value(value) => value == found,
        };
        self.when.iter().all(|(at, listed)| {
            charge
                .all(at)
                .into_iter()
                .any(|found| listed.iter().any(|wanted| is(wanted, found)))
        })
    }
}

/// A provider's treatment of the part of an authorisation hold that was never captured.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Uncaptured {
    /// The rest is released, and no field reports it.
    #[default]
    FallsOff,
    /// The rest is counted as refunded, though it was never paid (Stripe).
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
    /// The id that every result is checked against on our side. With `None`, the provider lists all
    /// charges of a period, and any of our ids makes a charge ours.
    pub matched: Option<Id>,
    /// Whether a charge that exists is always in the response.
    pub consistency: Consistency,
    pub support: Support,
    /// The response that means "no such object". Any other 404 may be a missing route.
    pub absent: Option<NoSuchObject>,
}

impl LookUp {
    /// Whether a complete response holds all charges of a payment. A look-up by provider id or by
    /// order does not.
    pub fn is_complete(&self) -> bool {
        self.consistency == Consistency::Strong
            && matches!(self.matched, None | Some(Id::ProviderKey | Id::Payment))
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Shape {
    One,
    List {
        items: Pointer,
        /// The way to further pages. Without it, the list may be incomplete.
        paging: Option<Paging>,
    },
}

/// The way to the further pages of a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Paging {
    /// The field that says whether more pages follow. Without it, a cursor means that they do.
    pub more: Option<Pointer>,
    /// The source of the value that selects the next page.
    pub cursor: Cursor,
    pub parameter: String,
}

/// The source of the value that selects the next page.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cursor {
    /// The id of the last charge on this page.
    LastRef,
    At(Pointer),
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
}

/// Whether the provider is known to have the filter that a look-up uses.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Support {
    #[default]
    Declared,
    /// The provider may reject or ignore the filter. Such a response is discarded and is not a failure.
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
    pub pointer: Pointer,
    pub value: String,
}
