//! The sections of one kind of object whose keys depend on each other, and the checks of the whole object.

use std::collections::BTreeSet;

use payments::setting::OneOrMore;
use schemars::JsonSchema;
use serde::Deserialize;
use tomlfile::Place;

use crate::adapter::condition::JsonFieldCondition;
use crate::adapter::object::{
    CheckoutPaymentListFormat, CheckoutPaymentsSource, ProviderObjectKind, ProviderObjectRole,
    RefundOrDisputeDetailRequest, RefundOrDisputeListScope, RefundOrDisputeLookup,
    RefundsOrDisputes,
};
use crate::adapter::template::RequestPathTemplate;
use crate::adapter::{NotFoundPattern, Paging};
use crate::json::JsonPointer;

/// `at` is the top of the file for the main object, which may lack an amount.
pub fn check(object: &ProviderObjectKind, at: &Place<'_>) {
    if object.prefixes.iter().any(String::is_empty) {
        at.key("prefixes").report("a prefix cannot be empty");
    }
    let mut seen = BTreeSet::new();
    for word in object
        .words
        .0
        .values()
        .flatten()
        .filter(|word| !seen.insert(*word))
    {
        at.key("status")
            .report(format!("the status \"{word}\" is listed twice"));
    }
    if object.role == ProviderObjectRole::Wrapper {
        return;
    }
    if object.fields.status.is_none() {
        at.key("fields").report_missing("status");
    }
    if object.fields.amount.is_none() && !object.name.is_empty() {
        at.report("needs `fields.amount`, unless it has role = \"wrapper\"");
    }
    if !object.payments.is_empty() {
        at.report("an object with `payments` needs role = \"wrapper\"");
    }
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PaymentsSection {
    /// The path and query, with `{provider_ref}` for the checkout's id. Only the first page is read, so a page must
    /// have room for at least 30 items. Default: the checkout's own response.
    path: Option<RequestPathTemplate>,
    /// The checkout's field that is sent in place of its id. Payments that are older than the checkout are left out.
    id: Option<JsonPointer>,
    /// The list of the payments. Each item is read with the top-level `[fields]`.
    items: Option<JsonPointer>,
    /// The ids of the payments, with `*` for each item of a list. Give this or `items`.
    ids: Option<JsonPointer>,
    /// The condition on the checkout, as in `[[state]]`, under which this way is taken.
    when: Option<JsonFieldCondition>,
    /// The condition that a usable response meets.
    success: Option<JsonFieldCondition>,
}

impl TryFrom<PaymentsSection> for CheckoutPaymentsSource {
    type Error = &'static str;

    fn try_from(section: PaymentsSection) -> Result<Self, Self::Error> {
        let payments = match (section.items, section.ids) {
            (Some(items), None) => CheckoutPaymentListFormat::Whole(items),
            (None, Some(ids)) => CheckoutPaymentListFormat::Ids(ids),
            _ => return Err("give either `items`, the list of the payments, or `ids`, their ids"),
        };
        Ok(Self {
            when: section.when,
            path: section.path,
            id: section.id,
            success: section.success,
            payments,
        })
    }
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FollowUpSection {
    /// What the request lists. If a request for `refunds` fails, the charge is not used as evidence. If one for
    /// `disputes` fails, the answer of `unstuck` mentions the failure.
    lists: RefundsOrDisputes,
    /// The path and query, with `{provider_ref}` for the id. If `paging` is set, the path need not contain the id.
    path: String,
    /// The id to send. Default: the object's own.
    id: Option<JsonPointer>,
    /// The list in the response.
    items: JsonPointer,
    /// The field in which each item must repeat that id. With `paging` it is required, and selects the items of the
    /// charge.
    refers_to: Option<JsonPointer>,
    /// The boolean that says whether more pages follow. The request counts as failed unless it is false. It cannot be
    /// combined with `paging`.
    more: Option<JsonPointer>,
    /// How the next page of a list is requested. In a follow-up, set it only if the list holds the items of the whole
    /// account. Up to ten pages are then read, once for all charges that are looked up together.
    paging: Option<Paging>,
    /// With `paging`, the responses that stand for an empty list.
    #[serde(default)]
    not_found: OneOrMore<NotFoundPattern>,
    /// The request that fetches one item in full, if the list has only a summary of each.
    entry: Option<RefundOrDisputeDetailRequest>,
    /// The condition, as in `[[state]]`, for a dispute that is over and has left you the money. A charge whose disputes
    /// are all won counts as paid.
    won: Option<JsonFieldCondition>,
    /// The condition for a dispute that has returned the money to the customer. With `won` or `lost`, any other dispute
    /// counts as open.
    lost: Option<JsonFieldCondition>,
}

impl TryFrom<FollowUpSection> for RefundOrDisputeLookup {
    type Error = String;

    fn try_from(section: FollowUpSection) -> Result<Self, String> {
        let OneOrMore(empty) = section.not_found;
        let (path, extent) = match section.paging {
            None if !empty.is_empty() => return Err("`not_found` needs `paging` here".to_owned()),
            Some(_) if section.more.is_some() => return Err("move `more` into `paging`".to_owned()),
            Some(_) if section.refers_to.is_none() => {
                return Err("`paging` needs `refers_to` here".to_owned());
            }
            None => (
                RequestPathTemplate::parse(&section.path)?,
                RefundOrDisputeListScope::Charge { more: section.more },
            ),
            Some(paging) => (
                RequestPathTemplate::parse_with_optional_placeholders(&section.path)?,
                RefundOrDisputeListScope::Account { paging, empty },
            ),
        };
        Ok(Self {
            path,
            id: section.id,
            items: section.items,
            refers_to: section.refers_to,
            topic: section.lists,
            extent,
            entry: section.entry,
            won: section.won,
            lost: section.lost,
        })
    }
}
