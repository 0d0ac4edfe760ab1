//! Reads one charge from a response. A partly readable charge is never evidence, but its ids may
//! still show whose it is.

mod money;
mod release;

use std::collections::BTreeMap;

use chrono::{DateTime, FixedOffset, NaiveDate, NaiveDateTime, NaiveTime};

use payments::environment::LiveOrTestMode;
use payments::evidence::{
    ChargeAmounts, ChargeDetails, ChargeExtras, ChargeStatusClass, DisputeState, ObservedCharge,
    Refund, RefundState,
};
use payments::ids::{NO_ORDER_PLACEHOLDERS, OrderId, PaymentId, ProviderKey, ProviderRef};
use payments::links::{ChargeMetadataFields, further_ids};
use payments::money::{Currency, Money};
use payments::query::ProviderLookUpQuery;
use payments::time::Instant;

use super::json::{Json, JsonPointer};
use super::refund_list;
use crate::adapter::object::{
    ObjectFieldPointers, PARENT_JSON_FIELD, ProviderObjectKind, ProviderObjectRole,
    REFUND_OBJECT_NAME,
};
use crate::adapter::template::LookUpIdKind;
use crate::adapter::{Adapter, MultiFieldStatusRule};
use release::ReleasedHoldInRefundedAmount;

/// The prefixes of Stripe's charges, which are aliases of their payment intent.
const CHARGE_ID_PREFIXES: &[&str] = &["ch_", "py_"];

/// The names that providers give a card's brand and last digits, beside its fingerprint.
const CARD_BRAND_NAMES: &[&str] = &["brand", "card_brand", "scheme", "cardLabel"];
const CARD_DIGITS_NAMES: &[&str] = &["last4", "last_4", "cardNumber"];

/// The name under which an adapter declares money that goes to the customer.
const PAYOUT_OBJECT_NAME: &str = "payout";

/// The maximum length of an id or a status.
const MAX_ID_OR_STATUS_CHARS: usize = 512;

/// A charge in a provider's response, as far as it could be parsed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ParsedProviderCharge {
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

pub fn parse_charge(
    adapter: &Adapter,
    object: &ProviderObjectKind,
    json: &Json,
) -> ParsedProviderCharge {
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
    let needs_capture_time = matches!(whole, Ok((_, ReleasedHoldInRefundedAmount::Assumed)));
    let is_incomplete = (object.follow_up.is_some() && class == ChargeStatusClass::Succeeded)
        || !object.payments.is_empty()
        || (object.parent.is_some() && (needs_capture_time || adapter.reads_parents(object)));
    ParsedProviderCharge {
        refs: parse_charge_ids(fields, json),
        own_id: parse_provider_object_id(fields, json).ok().flatten(),
        object: object.name.clone(),
        checkouts: provider_ids_at_pointers(&fields.checkout, json).collect(),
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
        created_at: timestamp_at_pointer(adapter, json, fields.created.as_ref()),
        updated_at: timestamp_at_pointer(adapter, json, fields.updated.as_ref()),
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

pub fn matching_multi_field_status_rule<'o>(
    object: &'o ProviderObjectKind,
    json: &Json,
) -> Option<&'o MultiFieldStatusRule> {
    object.states.iter().find(|state| state.when.holds(json))
}

fn classify_status(object: &ProviderObjectKind, json: &Json) -> ChargeStatusClass {
    let state = matching_multi_field_status_rule(object, json);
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
) -> Result<(ObservedCharge, ReleasedHoldInRefundedAmount), String> {
    let fields = &object.fields;
    parse_provider_object_id(fields, json)?.ok_or("the response has a charge without its id")?;
    let mut refs = parse_charge_ids(fields, json).into_iter();
    let provider_ref = refs
        .next()
        .ok_or("the response has a charge without its id")?;
    let raw = read_id_or_status(json, fields.status.as_ref(), "status")?.unwrap_or_default();
    let label =
        matching_multi_field_status_rule(object, json).and_then(|state| state.label.clone());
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
    let created_at = timestamp_at_pointer(adapter, json, fields.created.as_ref());
    let mode = fields.live.as_ref().map_or(adapter.mode, |at| {
        parse_live_or_test_mode(json.value_at(at)?)
    });
    let by_life = || Some(adapter.hold_life?.after(created_at?));
    let hold_expires_at = timestamp_at_pointer(adapter, json, fields.hold_expires.as_ref())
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
            paid_at: timestamp_at_pointer(adapter, json, fields.paid_at.as_ref()),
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
            checkouts: provider_ids_at_pointers(&fields.checkout, json).collect(),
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
    add_missing_ids(&mut refs, provider_ids_at_pointers(&fields.aliases, json));
    add_missing_ids(&mut refs, provider_ids_at_pointers(&fields.checkout, json));
    refs
}

/// Returns all provider ids that `json` has at these JSON pointers. A `*` in a pointer stands for each item of a list.
pub fn provider_ids_at_pointers(
    pointers: &[JsonPointer],
    json: &Json,
) -> impl Iterator<Item = ProviderRef> {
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
        created_at: timestamp_at_pointer(adapter, item, object.fields.created.as_ref()),
    };
    items.iter().map(refund).collect()
}

/// Reads an id or a status. Null and the empty string count as absent.
fn read_id_or_status(
    json: &Json,
    at: Option<&JsonPointer>,
    field: &str,
) -> Result<Option<String>, String> {
    let Some(value) = at.and_then(|at| json.value_at(at)) else {
        return Ok(None);
    };
    match value {
        Json::Text(text) | Json::Number(text) if text.chars().count() <= MAX_ID_OR_STATUS_CHARS => {
            // PostgreSQL cannot store NUL, so the lookup could not be saved with one.
            Ok(Some(text.replace('\0', "\u{fffd}")).filter(|text| !text.is_empty()))
        }
        Json::Text(_) | Json::Number(_) => Err(format!(
            "the response has a charge whose {field} is too long"
        )),
        Json::Null | Json::Truth(_) | Json::List(_) | Json::Object(_) => Err(format!(
            "the response has a charge whose {field} is {}",
            value.type_description()
        )),
    }
}

fn timestamp_at_pointer(
    adapter: &Adapter,
    json: &Json,
    at: Option<&JsonPointer>,
) -> Option<Instant> {
    parse_json_time(json.value_at(at?)?, adapter.utc_offset)
}

/// Reads Unix seconds or a written time. A date alone stands for the start of that day in UTC.
pub fn parse_json_time(value: &Json, offset: Option<FixedOffset>) -> Option<Instant> {
    match value {
        Json::Number(text) => DateTime::from_timestamp(text.parse().ok()?, 0),
        Json::Text(text) => parse_time(text, offset).or_else(|| {
            let day: NaiveDate = text.parse().ok()?;
            Some(day.and_time(NaiveTime::MIN).and_utc())
        }),
        Json::Null | Json::Truth(_) | Json::List(_) | Json::Object(_) => None,
    }
}

/// Parses an RFC 3339 timestamp, whose UTC offset may lack the colon. A timestamp without a time zone can be parsed
/// only if `offset` is given.
pub fn parse_time(text: &str, offset: Option<FixedOffset>) -> Option<Instant> {
    const TIME_FORMATS_WITHOUT_ZONE: [&str; 3] =
        ["%Y-%m-%d %H:%M:%S", "%Y-%m-%dT%H:%M:%S%.f", "%Y%m%d%H%M%S"];
    let zoned = DateTime::parse_from_rfc3339(text)
        .or_else(|_| DateTime::parse_from_str(text, "%Y-%m-%dT%H:%M:%S%.f%z"));
    let local = |form: &&str| {
        let naive = NaiveDateTime::parse_from_str(text, form).ok()?;
        naive.and_local_timezone(offset?).single()
    };
    let at = zoned
        .ok()
        .or_else(|| TIME_FORMATS_WITHOUT_ZONE.iter().find_map(local))?;
    Some(at.to_utc())
}

fn parse_live_or_test_mode(value: &Json) -> Option<LiveOrTestMode> {
    match value {
        Json::Truth(live) => Some(LiveOrTestMode::from(*live)),
        Json::Text(word) if word.eq_ignore_ascii_case("live") => Some(LiveOrTestMode::Live),
        Json::Text(word) if word.eq_ignore_ascii_case("test") => Some(LiveOrTestMode::Test),
        Json::Text(_) | Json::Null | Json::Number(_) | Json::List(_) | Json::Object(_) => None,
    }
}

impl ParsedProviderCharge {
    /// The id of the object that this one refers to, such as the payment intent of a Checkout Session.
    pub fn referenced_object_id(&self) -> Option<&ProviderRef> {
        self.refs
            .first()
            .filter(|main| Some(*main) != self.own_id.as_ref())
    }

    pub fn shares_id_with(&self, other: &Self) -> bool {
        self.refs.iter().any(|id| other.refs.contains(id))
    }

    /// Adds what another object of the same payment knows: its provider ids, those of our own ids that this charge lacks,
    /// the subtotal, and that the payment was settled in another way.
    pub fn merge_ids_from_related_object(mut self, other: &Self) -> Self {
        add_missing_ids(&mut self.refs, other.refs.iter().cloned());
        add_missing_ids(&mut self.checkouts, other.checkouts.iter().cloned());
        self.provider_key = self.provider_key.or_else(|| other.provider_key.clone());
        self.reference = self.reference.or_else(|| other.reference.clone());
        self.order = self.order.or_else(|| other.order.clone());
        for (field, value) in &other.link_fields {
            if !self.link_fields.contains_key(field) {
                self.link_fields.insert(field.clone(), value.clone());
                let wrapper = other.wrapper_fields.get(field);
                self.wrapper_fields
                    .extend(wrapper.map(|name| (field.clone(), name.clone())));
            }
        }
        if let Ok(whole) = &mut self.whole {
            whole.aliases = self.refs.iter().skip(1).cloned().collect();
            whole.provider_key.clone_from(&self.provider_key);
            whole.reference.clone_from(&self.reference);
            whole.order.clone_from(&self.order);
            whole.details.checkouts.clone_from(&self.checkouts);
            if let Ok(known) = &other.whole {
                if known.class == ChargeStatusClass::Settled && whole.is_unpaid() {
                    (self.class, whole.class) = (known.class, known.class);
                    whole.raw.clone_from(&known.raw);
                    whole.details.declined_because = None;
                }
                // The subtotal belongs to the total, and not to a part that this charge may have paid.
                if known.money() == whole.money() {
                    whole.details.subtotal = known.details.subtotal.or(whole.details.subtotal);
                }
                let (own, known) = (&mut whole.details, &known.details);
                own.refund_by = known.refund_by.clone().or(own.refund_by.take());
                own.subscription = own
                    .subscription
                    .take()
                    .or_else(|| known.subscription.clone());
                own.dashboard = own.dashboard.take().or_else(|| known.dashboard.clone());
            }
        }
        self
    }

    /// Marks this charge as one of the payments of a hosted checkout, and copies the checkout's ids to it.
    pub fn attach_to_checkout(mut self, checkout: &Self) -> Self {
        add_missing_ids(&mut self.checkouts, checkout.own_id.clone());
        self.merge_ids_from_related_object(checkout)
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

    /// Removes the checkout's ids from this charge, so that a row which stores one of them is not matched to the
    /// charge.
    pub fn remove_checkout_ids(&mut self) {
        let checkouts = std::mem::take(&mut self.checkouts);
        self.refs.retain(|id| !checkouts.contains(id));
        if let Ok(whole) = &mut self.whole {
            whole.aliases.retain(|id| !checkouts.contains(id));
            whole.details.checkouts.clear();
        }
    }

    /// Whether this charge has a different amount or currency from the payment that is looked up.
    pub fn differs_in_amount(&self, query: &ProviderLookUpQuery) -> bool {
        equal_if_both_present(query.money.as_ref(), self.money.as_ref()) == Some(false)
    }

    /// If this charge is a declined attempt of a payment intent, identifies it by its own id only, so that it stays
    /// separate from that payment intent.
    pub fn detach_from_intent_if_declined(mut self) -> Self {
        if let (ChargeStatusClass::Failed, Some(_), Some(id)) =
            (self.class, self.referenced_object_id(), &self.own_id)
        {
            if let Ok(whole) = &mut self.whole {
                whole.provider_ref = id.clone();
                whole.aliases.clear();
            }
            self.refs = vec![id.clone()];
        }
        self
    }

    /// Records the state of the charge's dispute, and updates the charge's class to match.
    pub fn set_dispute_state(&mut self, result: DisputeState) {
        let Ok(whole) = &mut self.whole else { return };
        let mut refunds = whole.details.refunds.iter();
        whole.class = match result {
            DisputeState::Open => ChargeStatusClass::Disputed,
            DisputeState::Lost => ChargeStatusClass::ChargedBack,
            DisputeState::Won if refunds.any(|one| one.state == RefundState::Pending) => {
                ChargeStatusClass::Refunding
            }
            DisputeState::Won => {
                reclassify_if_fully_refunded(ChargeStatusClass::Succeeded, &whole.money)
            }
        };
        whole.details.dispute = Some(result);
        self.class = whole.class;
    }

    /// Notes that a charge without a linked order has the order that is looked up in another of its fields.
    pub fn note_mention_of_order(&mut self, query: &ProviderLookUpQuery) {
        if let (Ok(whole), None, Some(order)) = (&mut self.whole, &self.order, &query.order) {
            let mut values = self.link_fields.values();
            whole.details.mentions_order = values.any(|value| value == order.as_str());
        }
    }

    /// Whether this charge carries any id of the payment that is looked up.
    pub fn has_any_id_of_payment(&self, query: &ProviderLookUpQuery) -> bool {
        LookUpIdKind::ALL
            .into_iter()
            .any(|id| self.matches_query_id(query, id) == Some(true))
    }

    /// Whether this charge may belong to the payment that is looked up, judged locally from the charge's fields.
    /// `matched` is the kind of id that was sent to the provider, or `None` if charges were listed by time.
    pub fn may_belong_to_payment(
        &self,
        query: &ProviderLookUpQuery,
        matched: Option<LookUpIdKind>,
    ) -> bool {
        if self.has_any_id_of_payment(query) {
            return true;
        }
        match matched {
            Some(id) => self.matches_query_id(query, id).is_none(),
            None => !self.refers_to_other_payment_or_order(query) && !self.differs_in_amount(query),
        }
    }

    /// Whether the charge has the same `id` as the payment that is looked up. Returns `None` if either of them lacks
    /// that id.
    pub fn matches_query_id(&self, query: &ProviderLookUpQuery, id: LookUpIdKind) -> Option<bool> {
        match id {
            LookUpIdKind::ProviderRef => query
                .provider_ref
                .as_ref()
                .map(|wanted| self.refs.contains(wanted)),
            LookUpIdKind::ProviderKey => {
                equal_if_both_present(query.provider_key.as_ref(), self.provider_key.as_ref())
            }
            LookUpIdKind::Payment => {
                equal_if_both_present(query.payment.as_ref(), self.reference.as_ref())
            }
            LookUpIdKind::Order => equal_if_both_present(query.order.as_ref(), self.order.as_ref()),
        }
    }

    /// Whether this charge names another payment or order. A different key alone does not count, because a retry may
    /// have used a new key.
    fn refers_to_other_payment_or_order(&self, query: &ProviderLookUpQuery) -> bool {
        let differs = |ours: Option<&str>, theirs: Option<&str>| {
            ours.zip(theirs).is_some_and(|(ours, theirs)| {
                !ours.eq_ignore_ascii_case(theirs) && id_format(ours) == id_format(theirs)
            })
        };
        differs(
            query.payment.as_ref().map(PaymentId::as_str),
            self.reference.as_ref().map(PaymentId::as_str),
        ) || differs(
            query.order.as_ref().map(OrderId::as_str),
            self.order.as_ref().map(OrderId::as_str),
        )
    }
}

/// Returns the format of an id: whether it is a number, and its punctuation with each run of letters and digits reduced
/// to one character. Ids of different formats cannot be compared, because `#1001` may be our 1001, and an order's
/// number never equals its UUID.
fn id_format(id: &str) -> (bool, String) {
    let mut signs = String::new();
    for c in id
        .chars()
        .map(|c| if c.is_alphanumeric() { 'x' } else { c })
    {
        if c != 'x' || !signs.ends_with('x') {
            signs.push(c);
        }
    }
    (id.bytes().all(|byte| byte.is_ascii_digit()), signs)
}

/// Whether two values are equal; `None` if either is missing.
fn equal_if_both_present<T: PartialEq>(asked: Option<&T>, reported: Option<&T>) -> Option<bool> {
    Some(asked? == reported?)
}
