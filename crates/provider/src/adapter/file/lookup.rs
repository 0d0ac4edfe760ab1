//! One lookup of an adapter: the request, the shape of the response, and whether an empty result proves anything.

use payments::setting::{Duration, OneOrMore};
use payments::time::Seconds;
use schemars::JsonSchema;
use serde::Deserialize;
use tomlfile::Place;

use super::headers::Headers;
use crate::adapter::auth::{Auth, ProviderAuthScheme};
use crate::adapter::condition::JsonFieldCondition;
use crate::adapter::template::{AllowedIdCharacters, LookupIdKind, RequestPathTemplate};
use crate::adapter::{
    ChargeListTimeFilter, ListedChargeDetail, LookupConsistency, LookupDefinition,
    LookupResponseShape, LookupSendCondition, NotFoundPattern, Paging, ProviderFilterSupport,
};
use crate::json::JsonPointer;

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "these are the keys of the file"
)]
pub struct LookupSection {
    /// The name of the lookup in messages, such as `by key`.
    name: String,
    /// The path and query. It may use `{provider_ref}`, `{provider_key}`, `{payment}` and `{order}`, and the times
    /// `{from}` and `{to}` or `{from_rfc3339}` and `{to_rfc3339}`. `{from_rfc3339_ms}` and `{to_rfc3339_ms}` include
    /// milliseconds. Every lookup needs a path, except a signed status query.
    path: Option<String>,
    /// The id that each result is checked against. `any` is for a list by time.
    #[serde(rename = "match")]
    matched: Match,
    /// Whether the response is one object or a list.
    answer: Answer,
    /// The list in the response. It is required with `answer = "list"`. A pointer with `*`, such as
    /// `/items/*/payments/items`, reads an inner list from each item of an outer list. Pointers in `[fields]` can then
    /// read the outer item at `/parent`.
    items: Option<JsonPointer>,
    /// The object in a response with `answer = "one"`. Default: the whole response.
    #[serde(default)]
    item: JsonPointer,
    /// A condition as in `[[state]]`. Items that do not meet it are left out.
    only: Option<JsonFieldCondition>,
    /// A condition as in `[[state]]`. Items that meet it are left out.
    except: Option<JsonFieldCondition>,
    /// The items lack some fields, so each one with an id of yours is read again by its own id.
    #[serde(default)]
    abridged: bool,
    /// The list by time has no filter. It is read from the newest charge back to the start of the period.
    #[serde(default)]
    newest_first: bool,
    /// The list by time has neither a filter nor an order, so all of it is read.
    #[serde(default)]
    unfiltered: bool,
    /// How long a charge may take to appear in the list by time. Live reconciliation leaves out the charges that are
    /// newer than this.
    #[serde(default, with = "Duration")]
    lag: Seconds,
    /// The longest period that one request may name. A longer one is read in parts.
    #[serde(default, with = "Duration")]
    longest_period: Option<Seconds>,
    /// The query parameter of a list by time that covers one location. The list is read for each `fields.location` of
    /// your paid payments.
    location_parameter: Option<String>,
    /// The query parameter that limits a list by time to one `fields.customer`. It is used to list the payer's other
    /// charges when a support ticket is answered.
    customer_parameter: Option<String>,
    /// HTTP headers for this request only.
    #[serde(default)]
    headers: Headers,
    /// A `strong` lookup never misses a charge that exists. A `search` may lag, so its empty result proves nothing.
    consistency: LookupConsistency,
    /// The `[objects.NAME]` that the lookup returns. Default: the main object.
    object: Option<String>,
    /// With `if_used`, the lookup is sent only if you use the kind of object that it returns, which means that you
    /// store the ids of such objects or put your own ids on them. `reconciliation_too` always sends the lookup, and
    /// makes it the list for live reconciliation. `lookups_only` keeps a list out of live reconciliation.
    #[serde(default, rename = "use")]
    usage: LookupSendCondition,
    /// With `plain`, ids with special characters are not sent. Use it where an id becomes part of a search expression.
    /// With `digits`, only numbers are sent, and with `hex` only hexadecimal digits and hyphens.
    #[serde(default)]
    values: AllowedIdCharacters,
    /// Marks a `search` list by key or order whose filter the provider may not have. A response that rejects or ignores
    /// the filter is discarded. In `[[changes]]`, such a list is reported as not covered. A lookup of another `object`
    /// by an id may be optional too, in case the API key lacks the permission to read that object.
    #[serde(default)]
    optional: bool,
    /// The responses of this lookup that mean that the object does not exist. Default: the top-level `[not_found]`, for
    /// one object.
    #[serde(default)]
    not_found: OneOrMore<NotFoundPattern>,
    /// How the next page of a list is requested. Without it, a list is not known to be complete.
    paging: Option<Paging>,
}

#[derive(PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum Match {
    Ref,
    Key,
    Reference,
    Order,
    Any,
}

#[derive(PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum Answer {
    One,
    List,
}

/// Whether a lookup section of an adapter file finds charges, lists their refunds and disputes, or lists late failures.
#[derive(Debug, Clone, Copy)]
pub enum LookupPurpose {
    Charges,
    Changes,
    Failures,
}

impl LookupSection {
    /// `absent` is the `not_found` at the top of the file.
    pub fn into_lookup(
        self,
        purpose: LookupPurpose,
        absent: &[NotFoundPattern],
        auth: Option<&Auth>,
        top: &Place<'_>,
        at: &Place<'_>,
    ) -> LookupDefinition {
        self.check(top, at);
        let matched = match self.matched {
            Match::Ref => Some(LookupIdKind::ProviderRef),
            Match::Key => Some(LookupIdKind::ProviderKey),
            Match::Reference => Some(LookupIdKind::Payment),
            Match::Order => Some(LookupIdKind::Order),
            Match::Any => None,
        };
        let (path, values) = match auth.map(|auth| auth.scheme) {
            Some(ProviderAuthScheme::Signed(_)) => {
                (self.signed_path(matched, at), AllowedIdCharacters::Signed)
            }
            Some(_) | None => (self.own_path(at), self.values),
        };
        let lookup = LookupDefinition {
            name: self.name,
            object: self.object.unwrap_or_default(),
            usage: self.usage,
            path: path.unwrap_or_default(),
            values,
            shape: match self.answer {
                Answer::One => LookupResponseShape::One,
                Answer::List => LookupResponseShape::List {
                    items: self.items.unwrap_or_default(),
                    paging: self.paging,
                },
            },
            item: self.item,
            only: self.only,
            except: self.except,
            sorting: match (self.unfiltered, self.newest_first) {
                (true, _) => ChargeListTimeFilter::Unsorted,
                (false, true) => ChargeListTimeFilter::NewestFirst,
                (false, false) => ChargeListTimeFilter::Filtered,
            },
            lag: self.lag,
            longest_period: self.longest_period,
            detail: if self.abridged {
                ListedChargeDetail::Abridged
            } else {
                ListedChargeDetail::Whole
            },
            matched,
            consistency: self.consistency,
            support: if self.optional {
                ProviderFilterSupport::Optional
            } else {
                ProviderFilterSupport::Declared
            },
            // A list reports absence by being empty.
            absent: if self.not_found.0.is_empty() && self.answer == Answer::One {
                absent.to_vec()
            } else {
                self.not_found.0
            },
            location_parameter: self.location_parameter,
            customer_parameter: self.customer_parameter,
            headers: self.headers.parse(auth, &at.key("headers")),
        };
        if self.optional && !is_allowed_to_be_optional(&lookup, purpose) {
            at.key("optional").report(
                "only a lookup of another `object`, or a list by \"key\" or \"order\" with \
                 consistency = \"search\" can be optional",
            );
        }
        lookup
    }

    fn check(&self, top: &Place<'_>, at: &Place<'_>) {
        if self.answer == Answer::List && self.items.is_none() {
            at.report("a list needs `items`, such as \"/data\"");
        }
        if let Some(name) = &self.object
            && !top.key("objects").has(name)
        {
            at.key("object")
                .report(format!("there is no section [objects.{name:?}]"));
        }
        for (key, is_set) in [
            ("location_parameter", self.location_parameter.is_some()),
            ("customer_parameter", self.customer_parameter.is_some()),
            ("unfiltered", self.unfiltered),
            ("newest_first", self.newest_first),
        ] {
            if is_set && self.matched != Match::Any {
                at.key(key).report("is for a list with match = \"any\"");
            }
        }
        if self.longest_period.is_some_and(|period| period.0 < 3_600) {
            at.key("longest_period").report("must be at least 1 hour");
        }
    }

    fn own_path(&self, at: &Place<'_>) -> Option<RequestPathTemplate> {
        let text = at.check(
            self.path
                .as_ref()
                .ok_or("a lookup needs `path`, such as \"/payments/{provider_ref}\""),
        )?;
        let path = at
            .key("path")
            .check(if self.unfiltered || self.newest_first {
                RequestPathTemplate::parse_with_optional_placeholders(text)
            } else {
                RequestPathTemplate::parse(text)
            })?;
        if (self.matched == Match::Any) != path.id_placeholders().next().is_none() {
            at.key("match")
                .report("\"any\" is for a list by time, whose path has {from} and {to} and no id");
        }
        Some(path)
    }

    fn signed_path(
        &self,
        matched: Option<LookupIdKind>,
        at: &Place<'_>,
    ) -> Option<RequestPathTemplate> {
        if self.path.is_some() {
            at.key("path")
                .report("the status query of this scheme has a fixed path. Remove the line");
        }
        if matches!(self.matched, Match::Ref | Match::Any) || self.answer == Answer::List {
            at.report("a status query has answer = \"one\" and matches \"reference\", \"order\" or \"key\"");
        }
        matched.map(RequestPathTemplate::from_single_id)
    }
}

fn is_allowed_to_be_optional(lookup: &LookupDefinition, purpose: LookupPurpose) -> bool {
    let is_search =
        lookup.shape != LookupResponseShape::One && lookup.consistency == LookupConsistency::Search;
    match (purpose, lookup.matched) {
        (LookupPurpose::Failures, _) => lookup.shape != LookupResponseShape::One,
        (LookupPurpose::Changes, _)
        | (_, Some(LookupIdKind::ProviderKey | LookupIdKind::Order)) => is_search,
        (LookupPurpose::Charges, Some(LookupIdKind::ProviderRef)) => {
            lookup.shape == LookupResponseShape::One && !lookup.object.is_empty()
        }
        (LookupPurpose::Charges, Some(LookupIdKind::Payment)) => {
            is_search && !lookup.object.is_empty()
        }
        (LookupPurpose::Charges, None) => false,
    }
}
