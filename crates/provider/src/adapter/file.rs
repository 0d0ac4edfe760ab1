//! The keys of an adapter's TOML file, and the checks that involve several of them. Most sections are read directly
//! into the types that use them. The comment of each key is its description in the manual.

mod condition;
mod headers;
mod lookup;
mod object;
mod overrides;
mod paging;

use std::collections::{BTreeMap, BTreeSet};

use payments::environment::LiveOrTestMode;
use payments::ids::ProviderName;
use payments::links::{ChargeFieldLinks, FurtherLinks};
use payments::policy::ProviderGuarantees;
use payments::setting::{self, Duration, OneOrMore};
use payments::time::Seconds;
use schemars::JsonSchema;
use serde::Deserialize;
use tomlfile::{Mistake, Place};

use super::address::validate_base_url;
use super::amount::{AmountNotation, ProviderAmountFormat};
use super::auth::{Auth, ProviderAuthScheme};
use super::condition::JsonFieldCondition;
use super::dashboard::DashboardUrlTemplate;
use super::object::{
    ObjectFieldPointers, ParentObjectLookup, ProviderObjectKind, RefundOrDisputeLookup,
    RelatedObjectsRequest, StatusWords,
};
use super::template::LookupIdKind;
use super::{
    Adapter, CustomerFeeHandling, KeyEncoding, MultiFieldStatusRule, NotFoundPattern,
    UncapturedAmountPolicy,
};
use crate::adapter::events::EventListSettings;
use crate::adapter::limits::ProviderLimitationWarnings;
use crate::adapter::limits::ProviderRequestCapacity;
use crate::adapter::refund_list::RefundListSettings;
use crate::json::JsonPointer;
use lookup::{LookupPurpose, LookupSection};

pub use condition::WrittenCondition;
pub use object::{FollowUpSection, PaymentsSection};
pub use overrides::ProviderSection;
pub use paging::{NotFoundSection, PagingSection};

pub fn read_adapter(text: &str) -> Result<Adapter, Vec<Mistake>> {
    tomlfile::read(text, |file: AdapterFile, top| {
        let adapter = file.into_adapter(top);
        check_values(&adapter, top);
        check_across_sections(&adapter, top);
        adapter
    })
}

pub fn adapter_json_schema() -> String {
    tomlfile::schema::generate::<AdapterFile>("An adapter file of unstuck")
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct AdapterFile {
    /// The adapter's name. The name of the `[providers.NAME]` section replaces it.
    name: String,
    /// The address of the provider's API. It must be HTTPS, except on loopback. Default: `base_url` of
    /// `[providers.NAME]`.
    base_url: Option<String>,
    /// The addresses at which the provider has live payments. If neither the charge nor the API key shows whether a
    /// payment is live or a test, the address decides.
    #[serde(default)]
    live_urls: Vec<String>,
    /// The addresses at which the provider has test payments.
    #[serde(default)]
    test_urls: Vec<String>,
    /// The timeout of one request.
    #[serde(default, with = "Duration")]
    #[schemars(extend("default" = "10s"))]
    timeout: Option<Seconds>,
    /// How the provider writes EUR 19.34: `minor` is 1934, and `decimal` is "19.34".
    amounts: AmountNotation,
    /// The number of decimals, from 0 to 6, for currencies where the provider differs from ISO 4217. Default: ISO 4217.
    #[serde(default)]
    #[schemars(extend("propertyNames" = { "title": "CURRENCY" }))]
    exponents: BTreeMap<String, u32>,
    /// The currency of a charge whose response names none.
    currency: Option<String>,
    /// The zone of times that name none, such as `"+07:00"`.
    utc_offset: Option<String>,
    /// With `in_captured`, the part of the captured amount that exceeds `fields.amount` counts as a fee that the
    /// customer paid, up to the amount of `fields.fee`.
    #[serde(default)]
    fees: CustomerFeeHandling,
    /// Whether your service sends the idempotency key as it is or in quotation marks.
    #[serde(default)]
    key_encoding: KeyEncoding,
    /// How long the provider remembers an idempotency key. Set it only if the provider publishes this figure.
    #[serde(default, deserialize_with = "setting::long_duration")]
    #[schemars(with = "Duration")]
    key_retention: Option<Seconds>,
    /// How long after a call a charge may take to appear in lookups.
    #[serde(default, with = "Duration")]
    settle: Seconds,
    /// How long a declined charge may still succeed. Once this time and `settle` have passed, the payment counts as
    /// failed, even if no lookup is known to have returned all of its charges. Default: a decline needs a complete
    /// lookup.
    #[serde(default, with = "Duration")]
    decline_final_after: Option<Seconds>,
    /// How long after its creation an authorisation hold lapses, for a provider whose responses have no
    /// `fields.hold_expires`.
    #[serde(default, deserialize_with = "setting::long_duration")]
    #[schemars(with = "Duration")]
    hold_life: Option<Seconds>,
    /// The kinds of id that a shop may store and that cannot be looked up, such as `sub_ = "a subscription"`. If a row
    /// stores such an id, `unstuck` then says what kind of id it is.
    #[serde(default)]
    #[schemars(extend("propertyNames" = { "title": "PREFIX" }))]
    other_ids: BTreeMap<String, String>,
    /// How long after the last possible attempt a charge that is not final is escalated. If it is set, a payment is
    /// also escalated if its charge has an unknown status, or if no charge is found and waiting cannot prove that there
    /// is none. Default: waiting has no end.
    #[serde(default, deserialize_with = "setting::long_duration")]
    #[schemars(with = "Duration")]
    escalate_after: Option<Seconds>,
    /// How the provider reports the part of an authorisation that was never captured. With `falls_off`, no field
    /// reports that part. With `counts_as_refunded`, it may be included in the refunded amount.
    #[serde(default)]
    uncaptured: UncapturedAmountPolicy,
    /// The provider's own message in an error response, which only `unstuck doctor` shows.
    error: Option<JsonPointer>,
    /// The provider's own error code, which lookups and the audit log show in place of the message.
    error_code: Option<JsonPointer>,
    /// How fast the provider may be asked, and how it searches for several payments at once.
    #[serde(default)]
    capacity: ProviderRequestCapacity,
    /// The forms of a usable response. Any other response with status 200 is an error. Default: every response with
    /// status 200.
    #[serde(default)]
    success: Vec<SuccessSection>,
    /// What the provider cannot show.
    #[serde(default)]
    limits: ProviderLimitationWarnings,
    /// The header that selects an account. Its value is taken from the column that is mapped as `provider_account`.
    account_header: Option<String>,
    /// The fields in which a merchant may put its own ids. If a pointer leads to a JSON object, such as metadata, each
    /// entry of that object is such a field.
    #[serde(default)]
    link_fields: Vec<JsonPointer>,
    /// Fields like those of `link_fields` that only a wrapper object has.
    #[serde(default)]
    wrapper_fields: Vec<JsonPointer>,
    /// The prefixes of the main object's ids. If the provider does not know a stored id that has none of these
    /// prefixes, `unstuck` reports that it cannot look up this kind of id, instead of suspecting the API key.
    #[serde(default)]
    prefixes: Vec<String>,
    /// How requests are authenticated. Default: no authentication.
    auth: Option<Auth>,
    /// HTTP headers for every request, such as the API version. They cannot carry the secret or change the method.
    #[serde(default)]
    headers: headers::Headers,
    /// The position of each value in the object.
    fields: ObjectFieldPointers,
    /// The provider's status values for each state. A value that is not listed is never treated as final.
    status: StatusWords,
    /// States that depend on several fields. The first that matches takes precedence over `[status]`.
    #[serde(default)]
    state: Vec<MultiFieldStatusRule>,
    /// The request that lists the disputes of this object.
    disputes: Option<RelatedObjectsRequest>,
    /// A second GET for each successful charge. Pointers in `[fields]` and `[[state]]` can read the list that it
    /// returns at `/follow_up`.
    follow_up: Option<RefundOrDisputeLookup>,
    /// The refunds to add up, for a provider that reports no total.
    refund_list: Option<RefundListSettings>,
    /// An object that the charge names, such as its order. Pointers in `[fields]` can read it at `/parent`. It is
    /// requested only if it is needed for the price, for one of your own ids or for the time of a capture.
    parent: Option<ParentObjectLookup>,
    /// The address of the object in the provider's dashboard, with `{provider_ref}` for the charge's id or a
    /// `{/pointer}` for another field.
    dashboard: Option<DashboardUrlTemplate>,
    /// That address in test mode. Default: `dashboard`.
    test_dashboard: Option<DashboardUrlTemplate>,
    /// The responses that mean that an object does not exist. Any other 404 may be a missing route, and proves nothing.
    #[serde(default)]
    not_found: OneOrMore<NotFoundPattern>,
    /// The requests by which a payment's charges are looked up. At least one is needed.
    lookup: Vec<LookupSection>,
    /// The list by time that live reconciliation reads. Default: a lookup with `match = "any"`.
    sweep: Option<LookupSection>,
    /// Lists that select refunds and disputes by when they happened, and not by the time of their charge. Live
    /// reconciliation reads them.
    #[serde(default)]
    changes: Vec<LookupSection>,
    /// A list like `[[changes]]`, of payments that failed after they were pending, such as debits.
    failures: Option<LookupSection>,
    /// Other kinds of object that the provider returns for a payment, such as a checkout session. `unstuck` never
    /// advises a refund of an object whose kind is named `payout`.
    #[serde(default)]
    objects: BTreeMap<String, ProviderObjectKind>,
    /// The provider's list of events. `unstuck` searches it for the webhook event that has to be sent again.
    events: Option<EventListSettings>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct SuccessSection {
    /// The value that each field must have, as in `[[state]]`.
    when: JsonFieldCondition,
}

impl AdapterFile {
    fn into_adapter(self, top: &Place<'_>) -> Adapter {
        let main = ProviderObjectKind {
            prefixes: self.prefixes,
            fields: self.fields,
            words: self.status,
            states: self.state,
            disputes: self.disputes,
            follow_up: self.follow_up,
            refund_list: self.refund_list,
            parent: self.parent,
            dashboard: self.dashboard,
            test_dashboard: self.test_dashboard,
            ..ProviderObjectKind::default()
        };
        object::check(&main, top);
        let mut objects = Vec::new();
        for (name, object) in self.objects {
            let mut object = ProviderObjectKind { name, ..object };
            object::check(&object, &top.key("objects").key(&object.name));
            object.map_id_fields_to_main_object(&main.fields);
            objects.push(object);
        }
        let auth = self.auth.as_ref();
        let lookups = |key, sections: Vec<LookupSection>, purpose| -> Vec<_> {
            let define = |(index, section): (usize, LookupSection)| {
                section.into_lookup(
                    purpose,
                    &self.not_found.0,
                    auth,
                    top,
                    &top.key(key).item(index),
                )
            };
            sections.into_iter().enumerate().map(define).collect()
        };
        let mut mode_addresses = Vec::new();
        for (key, mode, urls) in [
            ("live_urls", LiveOrTestMode::Live, self.live_urls),
            ("test_urls", LiveOrTestMode::Test, self.test_urls),
        ] {
            for url in urls {
                top.key(key).check(validate_base_url(&url));
                mode_addresses.push((mode, url));
            }
        }
        let exponents = self
            .exponents
            .into_iter()
            .map(|(code, exponent)| (code.to_uppercase(), exponent));
        Adapter {
            name: ProviderName::new(&self.name),
            kind: self.name,
            definition: vec![top.canonical_text()],
            address: self.base_url,
            mode_addresses,
            mode: None,
            timeout: self.timeout,
            counting: ProviderAmountFormat {
                notation: self.amounts,
                exponents: exponents.collect(),
            },
            currency: self.currency,
            utc_offset: self.utc_offset.and_then(|offset| {
                top.key("utc_offset").check(
                    offset
                        .parse()
                        .map_err(|_| "must be an offset such as \"+07:00\""),
                )
            }),
            fees: self.fees,
            hold_life: self.hold_life,
            other_ids: self.other_ids,
            locations: BTreeSet::new(),
            decline_final_after: self.decline_final_after,
            caveats: self.limits,
            confirms: super::WhoRetriesDeclinedIntent::default(),
            account_source: reconcile::AccountSource::Provider,
            key_encoding: self.key_encoding,
            terms: ProviderGuarantees {
                key_retention: self.key_retention,
                settle: self.settle,
                escalate_after: self.escalate_after,
            },
            uncaptured: self.uncaptured,
            error: self.error,
            error_code: self.error_code,
            success: self.success.into_iter().map(|form| form.when).collect(),
            account_header: self.account_header.and_then(|name| {
                top.key("account_header")
                    .check(headers::parse_name(&name, auth))
            }),
            reference_field: main.fields.reference.clone(),
            main,
            objects,
            link_fields: self.link_fields,
            wrapper_fields: self.wrapper_fields,
            links: ChargeFieldLinks::default(),
            further_links: FurtherLinks::new(),
            used_objects: BTreeSet::new(),
            capacity: self.capacity,
            look_ups: lookups("lookup", self.lookup, LookupPurpose::Charges),
            reconciliation_list: lookups(
                "sweep",
                Vec::from_iter(self.sweep),
                LookupPurpose::Charges,
            )
            .pop(),
            changes: lookups("changes", self.changes, LookupPurpose::Changes),
            failure_list: lookups(
                "failures",
                Vec::from_iter(self.failures),
                LookupPurpose::Failures,
            )
            .pop(),
            events: self.events,
            headers: self.headers.parse(auth, &top.key("headers")),
            auth: self.auth,
        }
    }
}

fn check_values(adapter: &Adapter, top: &Place<'_>) {
    if let Some(address) = &adapter.address {
        top.key("base_url").check(validate_base_url(address));
    }
    check_timeout(adapter.timeout, top);
    if adapter
        .counting
        .exponents
        .values()
        .any(|exponent| *exponent > 6)
    {
        top.key("exponents")
            .report("an exponent must be between 0 and 6");
    }
    let is_code = |code: &String| code.len() == 3 && code.bytes().all(|b| b.is_ascii_uppercase());
    if !adapter.currency.iter().all(is_code) {
        top.key("currency")
            .report("must be an ISO 4217 code such as \"VND\"");
    }
    if adapter.other_ids.contains_key("") {
        top.key("other_ids").report("a prefix cannot be empty");
    }
    let (capacity, at) = (&adapter.capacity, top.key("capacity"));
    check_count(capacity.requests_per_second, &at.key("requests_per_second"));
    check_count(
        capacity.requests_per_endpoint,
        &at.key("requests_per_endpoint"),
    );
    check_count(capacity.searches_per_second, &at.key("searches_per_second"));
    check_count(
        capacity.any_of.as_ref().map(|any_of| any_of.most),
        &at.key("any_of").key("most"),
    );
    if let Some(auth) = &adapter.auth {
        check_auth(auth, &top.key("auth"));
    }
    if adapter
        .events
        .as_ref()
        .is_some_and(|events| events.path.id_placeholders().next().is_some())
    {
        top.key("events")
            .key("path")
            .report("events are listed by time: use {from} and {to}, and no id");
    }
}

fn check_timeout(timeout: Option<Seconds>, table: &Place<'_>) {
    if timeout.is_some_and(|timeout| !(1..=3_600).contains(&timeout.0)) {
        table
            .key("timeout")
            .report("must be between 1 second and 1 hour");
    }
}

fn check_count(count: Option<usize>, at: &Place<'_>) {
    if count.is_some_and(|count| !(1..=1_000).contains(&count)) {
        at.report("must be from 1 to 1000");
    }
}

fn check_auth(auth: &Auth, at: &Place<'_>) {
    if let Some(name) = &auth.user_header {
        at.key("user_header")
            .check(headers::parse_name(name, Some(auth)));
    }
    let needs_user = auth.accepts_second_credential() && auth.scheme != ProviderAuthScheme::Basic;
    match auth.user_variable {
        None if needs_user => {
            at.report("this scheme needs a second credential; name it in `user_env`");
        }
        Some(_) if !auth.accepts_second_credential() => {
            at.key("user_env")
                .report("would not be sent; set `user_header`, or scheme = \"basic\"");
        }
        None | Some(_) => {}
    }
}

/// Whether every charge that the provider shows is that of the payment that was asked about.
fn is_asked_only_about_one_payment(adapter: &Adapter) -> bool {
    let has_list = adapter.reconciliation_list.is_some()
        || !adapter.changes.is_empty()
        || adapter.failure_list.is_some();
    let mut lookups = adapter.look_ups.iter();
    !has_list
        && lookups.all(|lookup| {
            lookup.is_by_provider_id()
                || matches!(
                    lookup.matched,
                    Some(LookupIdKind::ProviderKey | LookupIdKind::Payment)
                )
        })
}

fn check_across_sections(adapter: &Adapter, top: &Place<'_>) {
    if adapter.look_ups.is_empty() {
        top.report("at least one [[lookup]] is needed");
    }
    let mut lists = adapter
        .look_ups
        .iter()
        .chain(&adapter.reconciliation_list)
        .chain(&adapter.changes)
        .chain(&adapter.failure_list);
    if lists.any(|list| {
        list.matched.is_none()
            && adapter
                .object_kind_by_name(&list.object)
                .fields
                .created
                .is_none()
    }) {
        top.report(
            "a list by time needs `fields.created`, because each listed charge is checked \
             against the requested period",
        );
    }
    let mut objects = adapter.objects.iter().chain([&adapter.main]);
    let lacks_currency = |object: &ProviderObjectKind| {
        object.fields.amount.is_some() && object.fields.currency.is_none()
    };
    if adapter.currency.is_none() && objects.any(lacks_currency) {
        top.report("set `fields.currency`, or a top-level `currency` if the responses name none");
    }
    if adapter.main.fields.amount.is_none() && !is_asked_only_about_one_payment(adapter) {
        top.report(
            "`fields.amount` is missing. It can be left out only if every lookup matches one payment's reference, key \
             or stored id, and nothing is listed",
        );
    }
    let main = &adapter.main;
    let has_requests = main.follow_up.is_some()
        || main.parent.is_some()
        || main.disputes.is_some()
        || adapter.events.is_some();
    if matches!(adapter.auth_scheme(), ProviderAuthScheme::Signed(_))
        && (has_requests || !adapter.objects.is_empty())
    {
        top.report("a scheme with a signed status query sends no other request");
    }
}
