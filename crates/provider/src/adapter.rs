//! A validated adapter: which requests to send, how to read the responses, and what they prove.
//!
//! [`crate::adapter::file`] parses it and [`super::http`] runs it. It holds the name of the variable with
//! the secret, never the secret.

pub(crate) mod address;
pub(crate) mod amount;
pub(crate) mod auth;
pub(crate) mod condition;
pub(crate) mod dashboard;
pub(crate) mod events;
pub(crate) mod file;
pub(crate) mod fingerprint;
pub(crate) mod limits;
pub(crate) mod linking;
pub(crate) mod object;
pub(crate) mod optional;
pub(crate) mod refund_list;
pub(crate) mod safe_id;
pub(crate) mod secret_source;
pub(crate) mod template;

use std::collections::{BTreeMap, BTreeSet};

use chrono::FixedOffset;
use reqwest::header::{HeaderMap, HeaderName};

use payments::environment::LiveOrTestMode;
use payments::evidence::ChargeStatusClass;
use payments::ids::{ProviderKey, ProviderName, ProviderRef};
use payments::links::{ChargeFieldLinks, FurtherLinks};
use payments::policy::ProviderGuarantees;
use payments::time::Seconds;

use crate::adapter::amount::ProviderAmountFormat;
use crate::adapter::auth::{Auth, ProviderAuthScheme};
use crate::adapter::condition::JsonFieldCondition;
use crate::adapter::events::EventListSettings;
use crate::adapter::limits::{ProviderLimitationWarnings, ProviderRequestCapacity};
use crate::adapter::object::ProviderObjectKind;
use crate::adapter::secret_source::SecretSource;
use crate::adapter::template::{AllowedIdCharacters, LookupIdKind, RequestPathTemplate};
use crate::json::{Json, JsonPointer};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Adapter {
    /// The provider's name, as the payment service stores it.
    pub name: ProviderName,
    /// The provider's name in the adapter file. It stays the same when the configuration gives the provider another
    /// name.
    pub kind: String,
    /// The settings from the adapter's file, followed by those from the configuration section that overrides it. When
    /// they change, live reconciliation compares its whole time window again.
    pub definition: Vec<String>,
    /// The provider's address; `None` when it is given at run time.
    pub address: Option<String>,
    /// The provider's addresses for live and for test payments, where it has separate ones.
    pub mode_addresses: Vec<(LiveOrTestMode, String)>,
    /// The mode, live or test, that the API key or the address indicates. It is set when the provider is opened.
    pub mode: Option<LiveOrTestMode>,
    /// The timeout of one request, in place of the default.
    pub timeout: Option<Seconds>,
    /// The authentication; `None` if the provider needs none.
    pub auth: Option<Auth>,
    /// The HTTP headers that are sent with every request to the provider, such as its API version.
    pub headers: HeaderMap,
    /// The location of the provider's own error message.
    pub error: Option<JsonPointer>,
    /// The JSON pointer to the provider's own error code in an error response.
    pub error_code: Option<JsonPointer>,
    /// The conditions for success. A response with status 200 is an error unless one of them holds. If there are none,
    /// such a response is never an error.
    pub success: Vec<JsonFieldCondition>,
    /// The header that selects one of several accounts.
    pub account_header: Option<HeaderName>,
    /// The kind of provider object that represents a charge.
    pub main: ProviderObjectKind,
    /// The kinds of object, besides its main one, that the provider's API returns for a payment.
    pub objects: Vec<ProviderObjectKind>,
    /// The fields of a provider object where a merchant may put its own ids. Each member of a JSON object counts as a
    /// field.
    pub link_fields: Vec<JsonPointer>,
    /// The fields for a merchant's ids that exist only on an object that wraps the charge, such as a Stripe Checkout
    /// Session.
    pub wrapper_fields: Vec<JsonPointer>,
    /// The charge field in which the adapter file expects our payment's id.
    pub reference_field: Option<JsonPointer>,
    /// The declared or detected rules that link a provider field to one of our ids. They are applied to the fields of
    /// every provider object.
    pub links: ChargeFieldLinks,
    pub further_links: FurtherLinks,
    /// The names of the provider's object types, such as a Checkout Session, that this shop relies on: it stores their
    /// ids, or their fields link a charge to its payment.
    pub used_objects: BTreeSet<String>,
    /// The kinds of object that cannot be looked up, keyed by the prefixes of their ids.
    pub other_ids: BTreeMap<String, String>,
    /// The declared or detected merchant locations, for a provider whose charge list covers one location at a time.
    pub locations: BTreeSet<String>,
    /// The time after which an authorisation hold lapses, where the responses do not say so.
    pub hold_life: Option<Seconds>,
    pub capacity: ProviderRequestCapacity,
    /// The provider's notation for amounts.
    pub counting: ProviderAmountFormat,
    /// The currency of a provider whose responses name none.
    pub currency: Option<String>,
    /// The time zone that is assumed for timestamps without one.
    pub utc_offset: Option<FixedOffset>,
    pub fees: CustomerFeeHandling,
    /// The time after which a declined charge makes its payment count as failed, even if the provider lookup is
    /// incomplete.
    pub decline_final_after: Option<Seconds>,
    pub caveats: ProviderLimitationWarnings,
    pub confirms: WhoRetriesDeclinedIntent,
    /// What `connected_accounts` declares.
    pub account_source: reconcile::AccountSource,
    /// The provider's treatment of the uncaptured part of an authorisation hold.
    pub uncaptured: UncapturedAmountPolicy,
    /// The form in which the payment service sends its key to the provider.
    pub key_encoding: KeyEncoding,
    pub look_ups: Vec<LookupDefinition>,
    /// The request that lists charges for live reconciliation, if none of the adapter's lookups lists charges by time.
    pub reconciliation_list: Option<LookupDefinition>,
    /// The lookups that list refunds and disputes by the time of the refund or dispute.
    pub changes: Vec<LookupDefinition>,
    /// The list of payments that failed after they were pending, by the time of the failure.
    pub failure_list: Option<LookupDefinition>,
    /// The events that announce a paid charge.
    pub events: Option<EventListSettings>,
    /// The provider's guarantees about key retention and delays.
    pub terms: ProviderGuarantees,
}

impl Adapter {
    pub fn is_stripe(&self) -> bool {
        self.kind == "stripe"
    }

    /// Returns the adapter's lookup that lists all charges in a time period, if the provider offers one.
    pub(crate) fn charge_list_by_time(&self) -> Option<&LookupDefinition> {
        self.reconciliation_list
            .as_ref()
            .or_else(|| self.unfiltered_list(LookupSendCondition::ReconciliationToo))
            .or_else(|| self.unfiltered_list(LookupSendCondition::Always))
    }

    fn unfiltered_list(&self, usage: LookupSendCondition) -> Option<&LookupDefinition> {
        self.look_ups
            .iter()
            .find(|lookup| lookup.matched.is_none() && lookup.usage == usage)
    }

    /// Returns the kind of provider object with this name, or else the main kind, which represents a charge.
    pub(super) fn object_kind_by_name(&self, name: &str) -> &ProviderObjectKind {
        let named = self.objects.iter().find(|object| object.name == name);
        named.unwrap_or(&self.main)
    }

    /// The kind of object that an id names.
    pub(super) fn object_kind_for_id(&self, id: &ProviderRef) -> &ProviderObjectKind {
        let claiming = self
            .objects
            .iter()
            .find(|object| object.is_identified_by_id_prefix(id));
        claiming.unwrap_or(&self.main)
    }

    /// Returns the kinds of wrapper object, such as a Checkout Session, that must be read to match this shop's charges
    /// to its payments.
    pub(super) fn wrapper_object_kinds_in_use(&self) -> impl Iterator<Item = &ProviderObjectKind> {
        let objects = self.objects.iter();
        objects.filter(|one| one.of_charge.is_some() && self.used_objects.contains(&one.name))
    }

    /// Returns the lookup that lists one kind of object by time.
    pub(super) fn list_by_time(&self, object: &ProviderObjectKind) -> Option<&LookupDefinition> {
        let mut look_ups = self.look_ups.iter();
        look_ups.find(|one| one.matched.is_none() && one.object == object.name)
    }

    pub(super) fn auth_scheme(&self) -> ProviderAuthScheme {
        self.auth
            .as_ref()
            .map_or(ProviderAuthScheme::Header, |auth| auth.scheme)
    }

    pub(super) fn has_lookup_by_id(&self) -> bool {
        self.look_ups
            .iter()
            .any(LookupDefinition::is_by_provider_id)
    }

    /// Whether a lookup applies to a payment that stores this id.
    pub(super) fn should_send(
        &self,
        lookup: &LookupDefinition,
        stored: Option<&ProviderRef>,
    ) -> bool {
        let is_other_kind = stored.is_some_and(|id| self.unsupported_object_kind(id).is_some());
        let kind = stored.map_or(&self.main, |id| self.object_kind_for_id(id));
        let stored = kind.name.as_str();
        match (lookup.matched, lookup.usage) {
            (Some(LookupIdKind::ProviderRef), _) if is_other_kind => false,
            // Objects without prefixes, or with the same ones, cannot be told apart by their ids, so each is tried.
            (Some(LookupIdKind::ProviderRef), _) => {
                let prefixes = &self.object_kind_by_name(&lookup.object).prefixes;
                *prefixes == kind.prefixes || (stored.is_empty() && prefixes.is_empty())
            }
            (_, LookupSendCondition::IfUsed) => {
                lookup.object == stored || self.used_objects.contains(&lookup.object)
            }
            (
                _,
                LookupSendCondition::Always
                | LookupSendCondition::ReconciliationToo
                | LookupSendCondition::LookupsOnly,
            ) => true,
        }
    }

    /// Returns the same adapter under the provider name that the payment service uses.
    #[must_use]
    pub fn with_provider_name(mut self, name: ProviderName) -> Self {
        self.name = name;
        self
    }

    /// Returns the same adapter with another address, such as the demo's or a sandbox's.
    #[must_use]
    pub fn with_base_address(mut self, address: impl Into<String>) -> Self {
        self.address = Some(address.into());
        self
    }

    /// Returns the adapter, changed to read its API secret from `source` unless the environment variable is set.
    #[must_use]
    pub fn with_secret_source(mut self, source: SecretSource) -> Self {
        if let Some(auth) = &mut self.auth {
            auth.source = Some(source);
        }
        self
    }
}

/// A charge state that is determined by several fields of the provider's response together.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MultiFieldStatusRule {
    /// The state of an object that matches.
    pub class: ChargeStatusClass,
    /// The value that each field must have. A list gives alternatives. In a pointer, `*` stands for every item of a
    /// list. As a value, `*` matches anything but null, `"T0*"` matches by prefix, and `">0"` matches any positive
    /// number.
    pub when: JsonFieldCondition,
    /// The text that is shown in place of the provider's status.
    pub label: Option<String>,
}

/// A provider's treatment of the part of an authorisation hold that was never captured.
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
pub enum UncapturedAmountPolicy {
    /// The provider releases the uncaptured part of the authorisation, and no field of the charge reports that amount.
    #[default]
    #[serde(rename = "falls_off")]
    Released,
    /// The uncaptured amount may be counted as refunded, though it was never paid (Stripe).
    CountsAsRefunded,
}

/// The way an idempotency key is written in the request header to the provider. A provider that takes the header
/// literally treats `"k"` and `k` as different keys, so the adapter has to declare which form the service sends.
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
pub enum KeyEncoding {
    #[default]
    Raw,
    Quoted,
}

impl KeyEncoding {
    pub(crate) fn encode_key(self, key: &ProviderKey) -> String {
        match self {
            Self::Raw => key.as_str().to_owned(),
            Self::Quoted => format!("\"{}\"", key.as_str()),
        }
    }

    /// Returns our key, given the value that the provider stores. If keys are sent quoted, an
    /// unquoted value is a different key.
    pub(crate) fn decode_stored_idempotency_key(self, stored: String) -> ProviderKey {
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
pub struct LookupDefinition {
    /// The lookup's name in request traces and explanations, such as "by key".
    pub name: String,
    /// The kind of provider object that the lookup returns; empty for the main kind, which represents a charge.
    pub object: String,
    pub usage: LookupSendCondition,
    pub path: RequestPathTemplate,
    pub values: AllowedIdCharacters,
    pub shape: LookupResponseShape,
    /// The pointer to the charge in a response that holds a single object.
    pub item: JsonPointer,
    /// The condition that an item in a list response must meet to count as a charge. Other items are left out.
    pub only: Option<JsonFieldCondition>,
    /// The condition under which an item is left out.
    pub except: Option<JsonFieldCondition>,
    pub sorting: ChargeListTimeFilter,
    /// How long a charge may take to appear in a list by time.
    pub lag: Seconds,
    /// The longest time range that a single request to the provider may cover.
    pub longest_period: Option<Seconds>,
    pub detail: ListedChargeDetail,
    /// The kind of id by which each charge in the response is matched to our payment. With `None`, the provider lists
    /// all charges of a period, and a charge matches if it carries any of the payment's ids.
    pub matched: Option<LookupIdKind>,
    /// Whether this lookup always returns an existing charge, or uses a search index that may lag behind.
    pub consistency: LookupConsistency,
    pub support: ProviderFilterSupport,
    /// The responses that mean "no such object". Any other 404 may be a missing route.
    pub absent: Vec<NotFoundPattern>,
    /// The query parameter that selects the merchant location, for a provider that lists the charges of only one
    /// location per request.
    pub location_parameter: Option<String>,
    /// The query parameter that limits a list by time to one customer.
    pub customer_parameter: Option<String>,
    /// Headers that only this request has.
    pub headers: HeaderMap,
}

impl LookupDefinition {
    pub(crate) fn is_by_time(&self) -> bool {
        self.matched.is_none()
    }

    pub(crate) fn is_by_provider_id(&self) -> bool {
        self.matched == Some(LookupIdKind::ProviderRef)
    }

    /// Whether it asks by our idempotency key, payment id or order id.
    pub(crate) fn is_by_our_id(&self) -> bool {
        !self.is_by_time() && !self.is_by_provider_id()
    }

    /// Whether a complete response holds all charges of a payment. A lookup by provider id or by
    /// order does not.
    pub(crate) fn returns_all_payment_charges(&self) -> bool {
        self.consistency == LookupConsistency::Strong
            && matches!(
                self.matched,
                None | Some(LookupIdKind::ProviderKey | LookupIdKind::Payment)
            )
    }

    /// Whether the provider may respond to this lookup with "not found" although the payment exists.
    pub(crate) fn may_falsely_report_not_found(&self) -> bool {
        self.absent
            .iter()
            .any(|one| one.proof == NotFoundProof::None)
    }

    /// Returns the JSON of the charge within a provider response that holds a single object.
    pub(super) fn extract_charge_from_response<'j>(
        &self,
        json: &'j Json,
    ) -> Result<&'j Json, &'static str> {
        let item = json.value_at(&self.item);
        item.ok_or("the response has no charge where the adapter expects one")
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LookupResponseShape {
    One,
    List {
        items: JsonPointer,
        /// How to fetch further pages of the list. Without pagination settings, the list may be incomplete.
        paging: Option<Paging>,
    },
}

/// The pagination settings of a list.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(try_from = "crate::adapter::file::PagingSection")]
#[schemars(with = "crate::adapter::file::PagingSection")]
pub struct Paging {
    /// The response field that says whether more pages follow. If none is configured, more pages follow whenever the
    /// response has a cursor.
    pub more: Option<JsonPointer>,
    /// Where the pagination cursor comes from, which is the value that selects the next page of the list.
    pub cursor: PaginationCursorSource,
    pub parameter: String,
    /// The field with the total number of items when paging by offset, or of pages when paging by page number.
    pub total: Option<JsonPointer>,
    /// The number of items on a full page. A shorter page is the last one.
    pub size: Option<u64>,
}

/// Where the pagination cursor of a provider's list comes from. The cursor is the value that selects the next page.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PaginationCursorSource {
    /// The id of the last charge on this page.
    LastRef,
    At(JsonPointer),
    /// The next page is selected by the paging parameter of the URL at this JSON pointer.
    InLink(JsonPointer),
    /// The next page is selected by the number of items read so far.
    Offset,
    /// The next page is selected by its page number.
    Page {
        first: u64,
    },
}

/// How the charges of one period are selected from the provider's charge list.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ChargeListTimeFilter {
    /// The provider itself limits the list of charges to the requested period.
    #[default]
    Filtered,
    /// The list has no time filter, and is read from the newest charge back to the start of the period.
    NewestFirst,
    /// The provider's list has no time filter and is not sorted by time, so the whole list is read.
    Unsorted,
}

/// Whether the items of a list are complete charges or summaries.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ListedChargeDetail {
    #[default]
    Whole,
    /// The list has only summaries of charges, so each charge that belongs to one of our payments is fetched again by
    /// its id.
    Abridged,
}

/// Whether the captured amount may include fees that the customer paid on top.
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
pub enum CustomerFeeHandling {
    #[default]
    Separate,
    InCaptured,
}

/// The condition under which a lookup is sent.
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
pub enum LookupSendCondition {
    #[default]
    Always,
    /// The lookup is sent only if the shop uses the kind of provider object that the lookup returns. The shop does so
    /// if it stores the ids of such objects, or puts its own ids on them.
    IfUsed,
    /// The lookup is always sent, and live reconciliation also uses it to list the provider's charges.
    ReconciliationToo,
    /// The request is sent whenever an individual payment is looked up, but never by live reconciliation.
    LookupsOnly,
}

/// Whether the provider is known to support the query filter that a lookup request uses.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ProviderFilterSupport {
    #[default]
    Declared,
    /// The provider may reject the request or ignore its filter. If it does, the response is discarded and the lookup
    /// does not count as failed.
    Optional,
}

/// Whether a lookup can miss a charge that exists.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum LookupConsistency {
    Strong,
    /// The lookup uses the provider's search index, which may lag behind.
    #[default]
    Search,
}

#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(try_from = "crate::adapter::file::NotFoundSection")]
#[schemars(with = "crate::adapter::file::NotFoundSection")]
pub struct NotFoundPattern {
    pub status: u16,
    /// The JSON field that holds the error code, and the code that means "not found". `None` stands for a response
    /// without content.
    pub code: Option<(JsonPointer, String)>,
    pub proof: NotFoundProof,
}

/// What a "no such object" response proves.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum NotFoundProof {
    #[default]
    Absence,
    /// A "no such object" response proves nothing, because the provider also returns it for some payments that exist.
    None,
}

/// Who can confirm a Stripe payment intent again after a decline.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum WhoRetriesDeclinedIntent {
    #[default]
    Customer,
    /// Only the team's server can confirm a declined intent again, and it never does.
    Server,
}
