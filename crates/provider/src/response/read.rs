//! Reads one charge from a response. A partly readable charge is never evidence, but its ids may
//! still show whose it is.

mod amend;
mod matching;
mod money;
mod release;
mod value;

use std::collections::BTreeMap;

use payments::evidence::{
    ChargeAmounts, ChargeDetails, ChargeExtras, ChargeStatusClass, DisputeState, ObservedCharge,
    Refund, RefundState,
};
use payments::ids::{NO_ORDER_PLACEHOLDERS, OrderId, PaymentId, ProviderKey, ProviderRef};
use payments::links::{ChargeMetadataFields, further_ids};
use payments::money::{Currency, Money};
use payments::time::Instant;

use super::json::{Json, JsonPointer};
use super::refund_list;
use crate::adapter::object::{
    ObjectFieldPointers, PARENT_JSON_FIELD, ProviderObjectKind, ProviderObjectRole,
    REFUND_OBJECT_NAME,
};
use crate::adapter::{Adapter, MultiFieldStatusRule};
use release::HoldRelease;
use value::{parse_live_or_test_mode, read_id_or_status, time_at};

pub use value::{parse_json_time, parse_time};

/// The prefixes of Stripe's charges, which are aliases of their payment intent.
const CHARGE_ID_PREFIXES: &[&str] = &["ch_", "py_"];

/// The names that providers give a card's brand and last digits, beside its fingerprint.
const CARD_BRAND_NAMES: &[&str] = &["brand", "card_brand", "scheme", "cardLabel"];
const CARD_DIGITS_NAMES: &[&str] = &["last4", "last_4", "cardNumber"];

/// The name under which an adapter declares money that goes to the customer.
const PAYOUT_OBJECT_NAME: &str = "payout";

/// A charge in a provider's response, as far as it could be parsed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ParsedCharge {
    /// The provider's ids for the charge, with the main id first.
    pub refs: Vec<ProviderRef>,
    /// The id of the provider object that was parsed. It differs from the charge's main id if that object only refers
    /// to the charge.
    pub own_id: Option<ProviderRef>,
    /// The adapter's name for the kind of provider object from which this charge was parsed.
    pub object: String,
    /// The ids in `refs` that identify the checkout that this charge belongs to. Other charges of that checkout may
    /// have the same ids.
    checkouts: Vec<ProviderRef>,
    pub class: ChargeStatusClass,
    pub location: Option<String>,
    /// Whether the refunded amount cannot be determined without the capture time, which only the charge's parent object
    /// at the provider has.
    pub needs_capture_time: bool,
    pub link_fields: ChargeMetadataFields,
    /// The fields for our ids that only a wrapper object, such as a Checkout Session, has, each with the name of the
    /// wrapper's kind.
    pub wrapper_fields: BTreeMap<String, String>,
    provider_key: Option<ProviderKey>,
    reference: Option<PaymentId>,
    order: Option<OrderId>,
    money: Option<Money>,
    pub created_at: Option<Instant>,
    pub updated_at: Option<Instant>,
    /// The provider's JSON response, which is kept while further requests may be needed to fill in the charge's
    /// details.
    pub source: Option<Json>,
    /// The complete charge, or the reason why it cannot be read. The reason names fields, never
    /// values.
    pub whole: Result<ObservedCharge, String>,
}

impl ParsedCharge {
    /// The id of the object that this one refers to, such as the payment intent of a Checkout Session.
    pub fn referenced_object_id(&self) -> Option<&ProviderRef> {
        self.refs
            .first()
            .filter(|main| Some(*main) != self.own_id.as_ref())
    }

    pub fn shares_id_with(&self, other: &Self) -> bool {
        self.refs.iter().any(|id| other.refs.contains(id))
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
    let read = |at: Option<&JsonPointer>| read_id_or_status(json, at, "").ok().flatten();
    let link_fields = parse_merchant_id_fields(adapter, object, json);
    let wrapper_fields = link_fields.keys().filter_map(|field| match object.role {
        _ if JsonPointer::from_dotted(field).starts_with_member(PARENT_JSON_FIELD)
            && object.parent.is_some() =>
        {
            Some((field.clone(), PARENT_JSON_FIELD.to_owned()))
        }
        ProviderObjectRole::Wrapper => Some((field.clone(), object.name.clone())),
        ProviderObjectRole::Charge => None,
    });
    let class = classify_status(object, json);
    let mut whole = parse_observed_charge(adapter, object, json);
    if let Ok((charge, _)) = &mut whole
        && charge.order.is_none()
        && charge.reference.is_none()
    {
        charge.details.further_ids = further_ids(&adapter.further_links, &link_fields);
    }
    let needs_capture_time = matches!(whole, Ok((_, HoldRelease::Assumed)));
    let is_incomplete = (object.follow_up.is_some() && class == ChargeStatusClass::Succeeded)
        || !object.payments.is_empty()
        || (object.parent.is_some() && (needs_capture_time || adapter.reads_parents(object)));
    ParsedCharge {
        refs: parse_charge_ids(fields, json),
        own_id: parse_provider_object_id(fields, json).ok().flatten(),
        object: object.name.clone(),
        checkouts: ids_at(&fields.checkout, json).collect(),
        class,
        location: read(fields.location.as_ref()),
        needs_capture_time,
        source: is_incomplete.then(|| json.clone()),
        wrapper_fields: wrapper_fields.collect(),
        link_fields,
        provider_key: read(fields.provider_key.as_ref())
            .map(|stored| adapter.key_encoding.decode_stored_idempotency_key(stored)),
        reference: read(fields.reference.as_ref()).map(PaymentId::new),
        order: read(fields.order.as_ref()).and_then(order_id),
        money: money::parse_requested_charge_amount(adapter, fields, json).ok(),
        created_at: time_at(adapter, json, fields.created.as_ref()),
        updated_at: time_at(adapter, json, fields.updated.as_ref()),
        whole: whole.map(|(whole, _)| whole),
    }
}

fn parse_provider_object_id(
    fields: &ObjectFieldPointers,
    json: &Json,
) -> Result<Option<ProviderRef>, String> {
    let id = read_id_or_status(json, fields.provider_ref.last(), "id")?;
    Ok(match fields.placeholder_id {
        Some(_) => parse_charge_ids(fields, json).into_iter().next(),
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
    let state = status_rule(object, json);
    let by_word = || {
        let word = read_id_or_status(json, object.fields.status.as_ref(), "").ok()??;
        object.words.get(&word).copied()
    };
    let class = state.map(|state| state.class).or_else(by_word);
    class.unwrap_or(ChargeStatusClass::Unrecognised)
}

fn parse_observed_charge(
    adapter: &Adapter,
    object: &ProviderObjectKind,
    json: &Json,
) -> Result<(ObservedCharge, HoldRelease), String> {
    let fields = &object.fields;
    parse_provider_object_id(fields, json)?.ok_or("the response has a charge without its id")?;
    let mut refs = parse_charge_ids(fields, json).into_iter();
    let provider_ref = refs
        .next()
        .ok_or("the response has a charge without its id")?;
    let raw = read_id_or_status(json, fields.status.as_ref(), "status")?.unwrap_or_default();
    let label = status_rule(object, json).and_then(|state| state.label.clone());
    let raw = label.unwrap_or(raw);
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
    if let Some(list) = &object.refund_list {
        refunds = list.parse_refunds(json, &adapter.counting, &Currency::new(&money.currency))?;
        money.refunded = money
            .refunded
            .max(Some(refund_list::sum_succeeded_refunds(&refunds)));
        let is_pending = |refund: &Refund| refund.state == RefundState::Pending;
        if matches!(
            class,
            ChargeStatusClass::Succeeded | ChargeStatusClass::Reversed
        ) && refunds.iter().any(is_pending)
        {
            class = ChargeStatusClass::Refunding;
        }
    }
    let optional =
        |at: &Option<JsonPointer>| read_id_or_status(json, at.as_ref(), "").ok().flatten();
    let reason = optional(&fields.reason);
    // The decline code is stored unchanged as the payment's failure reason, which clients compare.
    let raw = reason
        .clone()
        .filter(|_| class == ChargeStatusClass::Failed)
        .unwrap_or(raw);
    let created_at = time_at(adapter, json, fields.created.as_ref());
    let mode = fields.live.as_ref().map_or(adapter.mode, |at| {
        parse_live_or_test_mode(json.value_at(at)?)
    });
    let by_life = || Some(adapter.hold_life?.after(created_at?));
    let hold_expires_at = time_at(adapter, json, fields.hold_expires.as_ref())
        .or_else(|| by_life().filter(|_| class == ChargeStatusClass::Authorised));
    let dashboard = object.dashboard.as_ref();
    let dashboard = dashboard.and_then(|one| one.charge_url(&provider_ref, json, mode));
    let aliases: Vec<ProviderRef> = refs.collect();
    let beside_card = |names: &[&str]| {
        let mut pointers = names
            .iter()
            .map(|name| fields.card.as_ref().map(|card| card.sibling(name)));
        pointers.find_map(|at| optional(&at))
    };
    let is_charge_id = |id: &&ProviderRef| {
        CHARGE_ID_PREFIXES
            .iter()
            .any(|prefix| id.as_str().starts_with(prefix))
    };
    let extras = ChargeExtras {
        charge_id: optional(&fields.refund_by)
            .map(ProviderRef::new)
            .or_else(|| aliases.iter().find(is_charge_id).cloned()),
        card_brand: beside_card(CARD_BRAND_NAMES),
        card_last4: beside_card(CARD_DIGITS_NAMES).filter(|digits| digits.len() == 4),
    };
    let whole = ObservedCharge {
        provider_ref,
        aliases,
        reference: read_id_or_status(json, fields.reference.as_ref(), "reference")?
            .map(PaymentId::new),
        order: read_id_or_status(json, fields.order.as_ref(), "order")?.and_then(order_id),
        provider_key: read_id_or_status(json, fields.provider_key.as_ref(), "key")?
            .map(|stored| adapter.key_encoding.decode_stored_idempotency_key(stored)),
        class: reclassify_if_fully_refunded(class, &money),
        raw,
        created_at,
        mode,
        details: ChargeDetails {
            customer: optional(&fields.customer),
            card: optional(&fields.card),
            email: fields
                .email
                .iter()
                .find_map(|at| optional(&Some(at.clone()))),
            extras,
            subtotal: (fields.subtotal.as_ref())
                .and_then(|at| {
                    adapter
                        .counting
                        .parse_minor_units(json.value_at(at)?, &Currency::new(&money.currency))
                        .ok()
                })
                .filter(|subtotal| *subtotal != money.amount),
            paid_at: time_at(adapter, json, fields.paid_at.as_ref()),
            hold_expires_at: hold_expires_at.filter(|_| !class.has_ever_moved_money()),
            declined_because: reason
                .filter(|_| matches!(class, ChargeStatusClass::Open | ChargeStatusClass::Failed)),
            refunds,
            dispute: (class == ChargeStatusClass::Disputed).then_some(DisputeState::Open),
            caveats: release
                .warning_if_refund_taken_as_release()
                .into_iter()
                .collect(),
            refund_by: optional(&fields.refund_by).map(ProviderRef::new),
            subscription: optional(&fields.subscription).map(ProviderRef::new),
            is_payout: object.name == PAYOUT_OBJECT_NAME,
            dashboard,
            checkouts: ids_at(&fields.checkout, json).collect(),
            ..ChargeDetails::default()
        },
        money,
    };
    Ok((whole, release))
}

fn order_id(text: impl Into<String>) -> Option<OrderId> {
    Some(OrderId::new(text)).filter(|id| !NO_ORDER_PLACEHOLDERS.contains(&id.as_str()))
}

/// Returns `Reversed` for a succeeded charge that was refunded in full, because many providers keep the status of a
/// paid charge in that case.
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
fn parse_charge_ids(fields: &ObjectFieldPointers, json: &Json) -> Vec<ProviderRef> {
    let main = fields.provider_ref.iter().filter_map(|at| {
        // A provider may return the object that is referred to in place of its id.
        let expanded = || {
            read_id_or_status(
                json.value_at(at)?,
                Some(&JsonPointer::from_dotted("id")),
                "",
            )
            .ok()?
        };
        read_id_or_status(json, Some(at), "").unwrap_or_else(|_| expanded())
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
    let ids = values
        .filter_map(|value| read_id_or_status(value, Some(&JsonPointer::default()), "").ok()?);
    ids.map(ProviderRef::new)
}

fn add_missing_ids(known: &mut Vec<ProviderRef>, more: impl IntoIterator<Item = ProviderRef>) {
    for id in more {
        if !known.contains(&id) {
            known.push(id);
        }
    }
}

fn parse_merchant_id_fields(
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
        let mut add = |name: String, value: &Json| {
            if let Ok(Some(value)) = read_id_or_status(value, Some(&JsonPointer::default()), "") {
                fields.insert(name, value);
            }
        };
        match json
            .value_at(at)
            .or_else(|| json.value_at(object.equivalent_of_charge_field(at)))
        {
            Some(Json::Object(entries)) => {
                for (name, value) in entries {
                    add(format!("{}.{name}", at.dotted_path()), value);
                }
            }
            Some(value) => add(at.dotted_path(), value),
            None => {}
        }
    }
    fields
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
    let refund = |item: &Json| Refund {
        provider_ref: read_id_or_status(item, object.fields.provider_ref.last(), "")
            .ok()
            .flatten()
            .map(ProviderRef::new),
        amount: (object.fields.amount.as_ref())
            .and_then(|at| item.value_at(at))
            .and_then(|amount| adapter.counting.parse_minor_units(amount, &currency).ok()),
        state: match classify_status(object, item) {
            ChargeStatusClass::Succeeded => RefundState::Succeeded,
            ChargeStatusClass::Failed => RefundState::Failed,
            ChargeStatusClass::Authorised
            | ChargeStatusClass::Pending
            | ChargeStatusClass::Open
            | ChargeStatusClass::Reversed
            | ChargeStatusClass::Refunding
            | ChargeStatusClass::Disputed
            | ChargeStatusClass::ChargedBack
            | ChargeStatusClass::Settled
            | ChargeStatusClass::Unrecognised => RefundState::Pending,
        },
        created_at: time_at(adapter, item, object.fields.created.as_ref()),
    };
    items.iter().map(refund).collect()
}
