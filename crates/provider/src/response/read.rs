//! Reads one charge from a response. A partly readable charge is never evidence, but its ids may
//! still show whose it is.

mod amend;
mod matching;
mod money;
mod release;
mod value;

use std::collections::BTreeMap;

use payments::evidence::{
    ChargeAmounts, ChargeDetails, ChargeExtras, ChargeOrigin, ChargeStatusClass, DisputeState,
    ObservedCharge, Refund, RefundState,
};
use payments::ids::{NO_ORDER_PLACEHOLDERS, OrderId, PaymentId, ProviderKey, ProviderRef};
use payments::links::{ChargeMetadataFields, further_ids};
use payments::money::{Currency, Money};
use payments::time::Instant;

use crate::adapter::object::{
    ObjectFieldPointers, PARENT_JSON_FIELD, ProviderObjectKind, ProviderObjectRole,
    REFUND_OBJECT_NAME,
};
use crate::adapter::refund_list;
use crate::adapter::{Adapter, MultiFieldStatusRule};
use crate::json::{Json, JsonPointer};
use release::HoldRelease;
use value::{as_text, parse_live_or_test_mode, text_at, time_at, try_text_at};

/// The prefixes of Stripe's charges, which are aliases of their payment intent.
const CHARGE_ID_PREFIXES: &[&str] = &["ch_", "py_"];

/// The names that providers give a card's brand, beside its fingerprint.
const CARD_BRAND_NAMES: &[&str] = &["brand", "card_brand", "scheme", "cardLabel"];

/// Razorpay gives this address to every payer who has entered none.
const NOBODYS_ADDRESS: &str = "void@razorpay.com";

/// The name under which an adapter declares money that goes to the customer.
const PAYOUT_OBJECT_NAME: &str = "payout";

/// A charge in a provider's response, as far as it could be parsed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ParsedCharge {
    /// The provider's ids for the charge, with the main id first.
    pub refs: Vec<ProviderRef>,
    /// The id of the parsed object. It differs from the main id if that object only refers to the charge.
    pub own_id: Option<ProviderRef>,
    /// The adapter's name for the kind of the parsed object.
    pub object: String,
    /// The ids in `refs` that name the charge's checkout, which its other charges may have too.
    checkouts: Vec<ProviderRef>,
    pub class: ChargeStatusClass,
    pub location: Option<String>,
    /// Whether the refunded amount depends on the time of the capture, which only the charge's parent has.
    pub needs_capture_time: bool,
    /// Whether the lookups of a batch have read this listed charge once for all of them.
    pub is_set_aside: bool,
    pub link_fields: ChargeMetadataFields,
    /// The link fields that only a wrapper has, each with the name of the wrapper's kind.
    pub wrapper_fields: BTreeMap<String, String>,
    provider_key: Option<ProviderKey>,
    reference: Option<PaymentId>,
    order: Option<OrderId>,
    money: Option<Money>,
    pub created_at: Option<Instant>,
    pub updated_at: Option<Instant>,
    /// The response, which is kept only while further requests may have to complete it.
    pub source: Option<Json>,
    /// The complete charge, or the reason why it cannot be read. The reason names fields, never values.
    pub whole: Result<ObservedCharge, String>,
}

impl ParsedCharge {
    /// The id of the object that this one refers to, such as the payment intent of a Checkout Session.
    pub fn referenced_object_id(&self) -> Option<&ProviderRef> {
        self.refs
            .first()
            .filter(|main| Some(*main) != self.own_id.as_ref())
    }

    /// Returns the first of `objects` that shares an id with this charge.
    pub fn find_related<'o>(&self, objects: &'o [Self]) -> Option<&'o Self> {
        objects
            .iter()
            .find(|object| object.refs.iter().any(|id| self.refs.contains(id)))
    }

    pub fn has_id_of_kind(&self, kind: &ProviderObjectKind) -> bool {
        self.refs
            .iter()
            .any(|id| kind.is_identified_by_id_prefix(id))
    }

    /// Returns the charge as an item of a list. One that cannot be read keeps its ids, so that it stops only its own
    /// purchase. Fails if it has no id to name it by.
    pub fn into_listed(self) -> Result<ObservedCharge, String> {
        let why = match self.whole {
            Ok(whole) => return Ok(whole),
            Err(why) => why,
        };
        let mut ids = self.refs.into_iter();
        let Some(id) = ids.next() else {
            return Err(why);
        };
        Ok(ObservedCharge {
            aliases: ids.collect(),
            reference: self.reference,
            order: self.order,
            provider_key: self.provider_key,
            created_at: self.created_at,
            ..ObservedCharge::unreadable(id, why)
        })
    }

    pub fn checkout_ids(&self) -> &[ProviderRef] {
        &self.checkouts
    }
}

pub fn parse_charge(adapter: &Adapter, object: &ProviderObjectKind, json: &Json) -> ParsedCharge {
    let fields = &object.fields;
    let link_fields = parse_link_fields(adapter, object, json);
    let class = classify_status(object, json);
    let mut whole = parse_whole(adapter, object, json);
    if let Ok((charge, _)) = &mut whole {
        charge.details.further_ids = further_ids(&adapter.further_links, &link_fields);
    }
    if let Ok((charge, _)) = &mut whole
        && adapter.is_stripe()
    {
        charge.details.origin = stripe_origin(json);
        charge.details.is_renewal = charge.details.invoice.is_some()
            && json.member_text("description") != Some("Subscription creation");
    }
    let needs_capture_time = matches!(whole, Ok((_, HoldRelease::Assumed)));
    let is_incomplete = (object.follow_up.is_some() && class == ChargeStatusClass::Succeeded)
        || !object.payments.is_empty()
        || (object.parent.is_some() && (needs_capture_time || adapter.reads_parents(object)));
    ParsedCharge {
        refs: parse_ids(fields, json),
        own_id: parse_own_id(fields, json).ok().flatten(),
        object: object.name.clone(),
        is_set_aside: false,
        checkouts: ids_at(&fields.checkout, json).collect(),
        class,
        location: text_at(json, fields.location.as_ref()),
        needs_capture_time,
        source: is_incomplete.then(|| json.clone()),
        wrapper_fields: wrapper_fields(object, &link_fields),
        link_fields,
        provider_key: text_at(json, fields.provider_key.as_ref())
            .map(|stored| adapter.key_encoding.decode_stored_idempotency_key(stored)),
        reference: text_at(json, fields.reference.as_ref()).map(PaymentId::new),
        order: text_at(json, fields.order.as_ref()).and_then(order_id),
        money: money::parse_requested_charge_amount(adapter, fields, json).ok(),
        created_at: time_at(adapter, json, fields.created.as_ref()),
        updated_at: time_at(adapter, json, fields.updated.as_ref()),
        whole: whole.map(|(whole, _)| whole),
    }
}

/// A transfer arrives as a `py_` payment. So does a customer's direct debit, which is why the prefix does not tell.
fn stripe_origin(json: &Json) -> ChargeOrigin {
    let Json::Object(members) = json else {
        return ChargeOrigin::Unstated;
    };
    match (members.get("source_transfer"), members.get("application")) {
        (Some(transfer), _) if *transfer != Json::Null => ChargeOrigin::Transfer,
        (_, Some(Json::Null)) => ChargeOrigin::AccountHolder,
        _ => ChargeOrigin::Unstated,
    }
}

fn parse_own_id(fields: &ObjectFieldPointers, json: &Json) -> Result<Option<ProviderRef>, String> {
    let id = try_text_at(json, Some(&fields.own_id), "id")?;
    Ok(match fields.placeholder_id {
        Some(_) => parse_ids(fields, json).into_iter().next(),
        None => id.map(ProviderRef::new),
    })
}

pub fn status_rule<'o>(
    object: &'o ProviderObjectKind,
    json: &Json,
) -> Option<&'o MultiFieldStatusRule> {
    object.states.iter().find(|state| state.when.holds(json))
}

fn classify_status(object: &ProviderObjectKind, json: &Json) -> ChargeStatusClass {
    if let Some(rule) = status_rule(object, json) {
        return rule.class;
    }
    // A status that the adapter does not list must never be taken as final.
    text_at(json, object.fields.status.as_ref())
        .and_then(|word| object.words.class_of(&word))
        .unwrap_or(ChargeStatusClass::Unrecognised)
}

/// Reads a charge as evidence. It fails if an id, the status or an amount cannot be read.
fn parse_whole(
    adapter: &Adapter,
    object: &ProviderObjectKind,
    json: &Json,
) -> Result<(ObservedCharge, HoldRelease), String> {
    const NO_ID: &str = "the response has a charge without its id";
    let fields = &object.fields;
    parse_own_id(fields, json)?.ok_or(NO_ID)?;
    let mut ids = parse_ids(fields, json).into_iter();
    let provider_ref = ids.next().ok_or(NO_ID)?;
    let aliases: Vec<ProviderRef> = ids.collect();
    let status = try_text_at(json, fields.status.as_ref(), "status")?;
    let label = status_rule(object, json).and_then(|rule| rule.label.clone());
    let mut class = classify_status(object, json);

    let mut money = money::read_observed_money(adapter, object, json, class)?;
    let mut refunds = parse_refunds(adapter, fields, json, &money);
    let release = release::exclude_released_hold_from_refunds(
        adapter,
        object,
        json,
        &mut money,
        &mut refunds,
    );
    // This provider reports no total, so its refunds are added up.
    if let Some(list) = &object.refund_list {
        refunds = list.parse_refunds(json, &adapter.counting, &Currency::new(&money.currency))?;
        let sum = refund_list::sum_succeeded_refunds(&refunds);
        money.refunded = money.refunded.max(Some(sum));
        let is_paid = matches!(
            class,
            ChargeStatusClass::Succeeded | ChargeStatusClass::Reversed
        );
        if is_paid && has_pending(&refunds) {
            class = ChargeStatusClass::Refunding;
        }
    }

    let mode = match &fields.live {
        Some(at) => json.value_at(at).and_then(parse_live_or_test_mode),
        None => adapter.mode,
    };
    let details = ChargeDetails {
        extras: parse_extras(fields, json, &aliases),
        subtotal: parse_subtotal(adapter, fields, json, &money),
        refunds,
        caveats: Vec::from_iter(release.warning()),
        dashboard: object
            .dashboard_in(mode)
            .and_then(|dashboard| dashboard.charge_url(&provider_ref, json)),
        ..parse_details(adapter, object, json, class)
    };
    let raw = match &details.declined_because {
        // The decline code is stored unchanged as the payment's failure reason, which clients compare.
        Some(code) if class == ChargeStatusClass::Failed => code.clone(),
        _ => label.or(status).unwrap_or_default(),
    };
    let whole = ObservedCharge {
        provider_ref,
        aliases,
        reference: try_text_at(json, fields.reference.as_ref(), "reference")?.map(PaymentId::new),
        order: try_text_at(json, fields.order.as_ref(), "order")?.and_then(order_id),
        provider_key: try_text_at(json, fields.provider_key.as_ref(), "key")?
            .map(|stored| adapter.key_encoding.decode_stored_idempotency_key(stored)),
        class: reclassify_if_fully_refunded(class, &money),
        raw,
        created_at: time_at(adapter, json, fields.created.as_ref()),
        mode,
        details,
        money,
    };
    Ok((whole, release))
}

/// A listed charge may name its customer only on the object that it refers to, if the response includes that.
fn read_customer(json: &Json, fields: &ObjectFieldPointers) -> Option<String> {
    let included = fields.refers_to.iter().filter_map(|at| json.value_at(at));
    (std::iter::once(json).chain(included))
        .find_map(|object| text_at(object, fields.customer.as_ref()))
}

/// Reads the optional details. One that cannot be read is left out, and the charge is still evidence.
fn parse_details(
    adapter: &Adapter,
    object: &ProviderObjectKind,
    json: &Json,
    class: ChargeStatusClass,
) -> ChargeDetails {
    let fields = &object.fields;
    let mut details = ChargeDetails {
        customer: read_customer(json, fields),
        card: text_at(json, fields.card.as_ref()),
        email: texts_at(json, &fields.email).find(|address| address != NOBODYS_ADDRESS),
        paid_at: time_at(adapter, json, fields.paid_at.as_ref()),
        dispute: (class == ChargeStatusClass::Disputed).then_some(DisputeState::Open),
        refund_by: text_at(json, fields.refund_by.as_ref()).map(ProviderRef::new),
        subscription: text_at(json, fields.subscription.as_ref()).map(ProviderRef::new),
        invoice: text_at(json, fields.invoice.as_ref()).map(ProviderRef::new),
        lacks_amount: object.shows_no_amount(),
        is_payout: object.name == PAYOUT_OBJECT_NAME,
        checkouts: ids_at(&fields.checkout, json).collect(),
        ..ChargeDetails::default()
    };
    if matches!(class, ChargeStatusClass::Open | ChargeStatusClass::Failed) {
        details.declined_because = text_at(json, fields.reason.as_ref());
    }
    // A hold that was captured can no longer lapse.
    if !class.has_ever_moved_money() {
        details.hold_expires_at = time_at(adapter, json, fields.hold_expires.as_ref());
    }
    if class == ChargeStatusClass::Authorised
        && details.hold_expires_at.is_none()
        && let Some(life) = adapter.hold_life
    {
        let created_at = time_at(adapter, json, fields.created.as_ref());
        details.hold_expires_at = created_at.map(|at| life.after(at));
    }
    details
}

fn parse_extras(
    fields: &ObjectFieldPointers,
    json: &Json,
    aliases: &[ProviderRef],
) -> ChargeExtras {
    let refund_by = text_at(json, fields.refund_by.as_ref()).map(ProviderRef::new);
    let alias = aliases.iter().find(|id| {
        CHARGE_ID_PREFIXES
            .iter()
            .any(|prefix| id.as_str().starts_with(prefix))
    });
    let card = fields.card.iter();
    let brands: Vec<_> = card
        .flat_map(|card| CARD_BRAND_NAMES.iter().map(|name| card.sibling(name)))
        .collect();
    ChargeExtras {
        charge_id: refund_by.or(alias.cloned()),
        card_brand: texts_at(json, &brands).next(),
        card_last4: texts_at(json, &fields.last4).find_map(|number| last_four_digits(&number)),
    }
}

fn texts_at(json: &Json, pointers: &[JsonPointer]) -> impl Iterator<Item = String> {
    pointers.iter().filter_map(|at| text_at(json, Some(at)))
}

fn last_four_digits(number: &str) -> Option<String> {
    let last = number.get(number.len().checked_sub(4)?..)?;
    last.bytes()
        .all(|byte| byte.is_ascii_digit())
        .then(|| last.to_owned())
}

/// Reads the price before tax and discounts, if it differs from the amount.
fn parse_subtotal(
    adapter: &Adapter,
    fields: &ObjectFieldPointers,
    json: &Json,
    money: &ChargeAmounts,
) -> Option<i64> {
    let value = json.value_at(fields.subtotal.as_ref()?)?;
    let currency = Currency::new(&money.currency);
    let subtotal = adapter.counting.parse_minor_units(value, &currency).ok()?;
    (subtotal != money.amount).then_some(subtotal)
}

fn has_pending(refunds: &[Refund]) -> bool {
    refunds
        .iter()
        .any(|refund| refund.state == RefundState::Pending)
}

fn order_id(text: impl Into<String>) -> Option<OrderId> {
    Some(OrderId::new(text)).filter(|id| !NO_ORDER_PLACEHOLDERS.contains(&id.as_str()))
}

/// Many providers keep the status of a paid charge after they have refunded all of it.
fn reclassify_if_fully_refunded(
    class: ChargeStatusClass,
    money: &ChargeAmounts,
) -> ChargeStatusClass {
    let taken = money.captured.unwrap_or(money.amount);
    let is_refunded = taken > 0 && money.refunded.is_some_and(|refunded| refunded >= taken);
    if class == ChargeStatusClass::Succeeded && is_refunded {
        ChargeStatusClass::Reversed
    } else {
        class
    }
}

/// Returns all ids of a charge without duplicates, with the primary id first.
fn parse_ids(fields: &ObjectFieldPointers, json: &Json) -> Vec<ProviderRef> {
    let main = fields
        .provider_refs()
        .filter_map(|at| match try_text_at(json, Some(at), "") {
            Ok(id) => id,
            // A provider may return the object that is referred to in place of its id.
            Err(_) => text_at(json.value_at(at)?, Some(&JsonPointer::from_dotted("id"))),
        });
    let main = main.filter(|id| Some(id) != fields.placeholder_id.as_ref());
    let mut refs = Vec::new();
    add_missing_ids(&mut refs, main.map(ProviderRef::new));
    add_missing_ids(&mut refs, ids_at(&fields.aliases, json));
    add_missing_ids(&mut refs, ids_at(&fields.checkout, json));
    refs
}

/// Returns all provider ids that `json` has at these JSON pointers. A `*` in a pointer stands for each item of a list.
pub fn ids_at(pointers: &[JsonPointer], json: &Json) -> impl Iterator<Item = ProviderRef> {
    let values = pointers.iter().flat_map(|at| json.all_values_at(at));
    values.filter_map(as_text).map(ProviderRef::new)
}

fn add_missing_ids(known: &mut Vec<ProviderRef>, more: impl IntoIterator<Item = ProviderRef>) {
    for id in more {
        if !known.contains(&id) {
            known.push(id);
        }
    }
}

fn parse_link_fields(
    adapter: &Adapter,
    object: &ProviderObjectKind,
    json: &Json,
) -> ChargeMetadataFields {
    let mut fields = ChargeMetadataFields::new();
    // A team may declare a link through a field that the adapter does not expect.
    let declared = adapter.links.iter().map(|(_, field)| field);
    let declared: Vec<JsonPointer> = declared
        .chain(adapter.further_links.keys().map(String::as_str))
        .map(JsonPointer::from_dotted)
        .collect();
    let expected = adapter.link_fields.iter().chain(&adapter.wrapper_fields);
    for at in expected.chain(&declared) {
        let stated = json.value_at(at);
        match stated.or_else(|| json.value_at(object.equivalent_of_charge_field(at))) {
            Some(Json::Object(entries)) => {
                for (name, value) in entries {
                    let name = format!("{}.{name}", at.dotted_path());
                    fields.extend(as_text(value).map(|text| (name, text)));
                }
            }
            Some(value) => fields.extend(as_text(value).map(|text| (at.dotted_path(), text))),
            None => {}
        }
    }
    fields
}

fn wrapper_fields(
    object: &ProviderObjectKind,
    link_fields: &ChargeMetadataFields,
) -> BTreeMap<String, String> {
    let mut wrappers = BTreeMap::new();
    for field in link_fields.keys() {
        let is_of_parent = JsonPointer::from_dotted(field).starts_with_member(PARENT_JSON_FIELD);
        if is_of_parent && object.parent.is_some() {
            wrappers.insert(field.clone(), PARENT_JSON_FIELD.to_owned());
        } else if object.role == ProviderObjectRole::Wrapper {
            wrappers.insert(field.clone(), object.name.clone());
        }
    }
    wrappers
}

fn parse_refunds(
    adapter: &Adapter,
    fields: &ObjectFieldPointers,
    json: &Json,
    money: &ChargeAmounts,
) -> Vec<Refund> {
    let Some(Json::List(items)) = fields.refunds.as_ref().and_then(|at| json.value_at(at)) else {
        return Vec::new();
    };
    let object = adapter.object_kind_by_name(REFUND_OBJECT_NAME);
    let currency = Currency::new(&money.currency);
    let refunds = items.iter().map(|item| {
        let amount = object
            .fields
            .amount
            .as_ref()
            .and_then(|at| item.value_at(at));
        let class = classify_status(object, item);
        Refund {
            provider_ref: text_at(item, Some(&object.fields.own_id)).map(ProviderRef::new),
            amount: amount
                .and_then(|amount| adapter.counting.parse_minor_units(amount, &currency).ok()),
            state: if class == ChargeStatusClass::Succeeded {
                RefundState::Succeeded
            } else if class == ChargeStatusClass::Failed {
                RefundState::Failed
            } else {
                RefundState::Pending
            },
            created_at: time_at(adapter, item, object.fields.created.as_ref()),
        }
    });
    refunds.collect()
}
