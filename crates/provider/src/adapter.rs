//! What a provider's file declares: where to ask, how to read the answer, and what it proves.
//!
//! Owns the checked form of an adapter; [`super::file`] reads it, [`super::http`] carries it out.
//! Holds the *name* of the variable with the secret, never the secret.

use std::collections::BTreeMap;

use reqwest::header::HeaderMap;

use payments::evidence::Class;
use payments::ids::{ProviderKey, ProviderName};
use payments::policy::ProviderTerms;

use super::amount::Counting;
use super::json::{Json, Pointer};
use super::template::{Id, Template, Values};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Adapter {
    /// The provider as the payment service writes it in its records.
    pub name: ProviderName,
    /// The provider's address; `None` when it is given at run time.
    pub address: Option<String>,
    /// How we log in; `None` when the provider asks for nothing.
    pub auth: Option<Auth>,
    /// Headers that go with every request, such as the version of its API.
    pub headers: HeaderMap,
    /// Where its own sentence about an error stands.
    pub error: Option<Pointer>,
    /// Where the fields of a charge stand in its answers.
    pub fields: Fields,
    /// States that several fields tell together. The first that holds wins, before any status word.
    pub states: Vec<State>,
    /// What its status words mean; any other word is unrecognised, never final.
    pub words: BTreeMap<String, Class>,
    /// How the provider writes amounts.
    pub counting: Counting,
    /// What becomes of a part of a hold that was never taken.
    pub uncaptured: Uncaptured,
    /// How the payment service's key stands in the provider's header.
    pub key_encoding: KeyEncoding,
    pub look_ups: Vec<LookUp>,
    /// The list that the sweep reads, where no look-up lists by time.
    pub sweep: Option<LookUp>,
    /// What the provider promises about keys and delays.
    pub terms: ProviderTerms,
}

impl Adapter {
    /// The list of all charges of a time; `None`: the provider has none.
    pub fn by_time(&self) -> Option<&LookUp> {
        self.sweep.as_ref().or_else(|| {
            self.look_ups
                .iter()
                .find(|look_up| look_up.matched.is_none())
        })
    }

    /// The same adapter under the name the service uses.
    #[must_use]
    pub fn named(mut self, name: ProviderName) -> Self {
        self.name = name;
        self
    }

    /// The same adapter at another address: the lab's, a test account's.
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

/// How a provider knows us.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Auth {
    pub variable: String,
    pub header: String,
    /// What stands before it there.
    pub prefix: String,
    /// How a secret may not begin: full keys that could do more than read.
    pub refused: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Fields {
    pub provider_ref: Pointer,
    /// Its other ids for the same charge: reports and our books may use one of them.
    pub aliases: Vec<Pointer>,
    /// Our payment, as it was sent along.
    pub reference: Option<Pointer>,
    /// The order, as it was sent along.
    pub order: Option<Pointer>,
    pub provider_key: Option<Pointer>,
    pub status: Pointer,
    /// Why a charge was declined, in the provider's code.
    pub reason: Option<Pointer>,
    pub amount: Pointer,
    pub captured: Option<Pointer>,
    pub refunded: Option<Pointer>,
    pub currency: Pointer,
    /// When it was made: unix seconds or RFC 3339.
    pub created: Option<Pointer>,
    /// Test or live: true/false, or the words live/test.
    pub live: Option<Pointer>,
}

/// A state that several fields tell together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct State {
    pub class: Class,
    /// All of these hold: one of the values at the pointer is one of those listed.
    pub when: Vec<(Pointer, Vec<Wanted>)>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Wanted {
    Any,
    /// This text, number or truth.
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

/// What a provider does with the part of a hold that was never captured.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Uncaptured {
    /// The rest is released, and no figure tells of it.
    #[default]
    FallsOff,
    /// The rest is counted as refunded, though it was never paid (Stripe).
    CountsAsRefunded,
}

/// How a key stands in the provider's header. `"k"` and `k` are two keys to a provider that takes
/// the header as it comes, so the service's habit has to be declared.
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

    /// The key behind what the provider stores. Without its quotation marks a quoted key is another key.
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
    /// Its name in steps and reasons: "by key".
    pub name: String,
    pub path: Template,
    pub values: Values,
    pub shape: Shape,
    /// The id that every hit is checked against on our side. `None`: the provider lists all charges of a time, and
    /// any id of ours makes a charge ours.
    pub matched: Option<Id>,
    /// Whether a charge that exists is always in the answer.
    pub consistency: Consistency,
    pub support: Support,
    /// The answer that truly means "no such object"; any other 404 may be a missing route.
    pub absent: Option<NoSuchObject>,
}

impl LookUp {
    /// Whether one answer to its end tells all charges of a payment: those of a ref or an order are not all.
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
        /// How to get the rest. Without it nothing says that the list is whole.
        paging: Option<Paging>,
    },
}

/// How to get the rest of a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Paging {
    /// Where the answer says whether there is more; without it a cursor means more.
    pub more: Option<Pointer>,
    /// What the next page is asked by.
    pub cursor: Cursor,
    pub parameter: String,
}

/// What the next page is asked by.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cursor {
    /// The ref of the last charge of this page.
    LastRef,
    At(Pointer),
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
    /// A search index: it lags behind.
    #[default]
    Search,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NoSuchObject {
    pub status: u16,
    pub pointer: Pointer,
    pub value: String,
}
