//! Reads one charge from a response. A partly readable charge is never evidence, but its ids may
//! still show whose it is.

mod money;
mod release;

use std::collections::BTreeMap;

use chrono::{DateTime, FixedOffset, NaiveDate, NaiveDateTime, NaiveTime};

use payments::evidence::{
    ChargeDetails, Class, DisputeState, Mode, Observed, ObservedMoney, Refund, RefundState,
};
use payments::ids::{OrderId, PaymentId, ProviderKey, ProviderRef};
use payments::links::LinkFields;
use payments::money::{Currency, Money};
use payments::query::Query;
use payments::time::Instant;

use super::adapter::{Adapter, CompoundState};
use super::json::{Json, Pointer};
use super::object::{Fields, ObjectKind, ObjectRole, PARENT, REFUND};
use super::refund_list;
use super::template::Id;
use release::Release;

/// The maximum length of an id or a status.
const LONGEST: usize = 512;

/// One charge as far as it can be read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Charge {
    /// The provider's ids for it, the main one first.
    pub refs: Vec<ProviderRef>,
    /// The id of the object that was read. It is not the main one where that object refers to another.
    pub own_id: Option<ProviderRef>,
    /// The name of that object's kind.
    pub object: String,
    /// Those of `refs` that name its checkout, which other charges may have too.
    checkouts: Vec<ProviderRef>,
    pub class: Class,
    pub location: Option<String>,
    /// Whether only its parent can show how much of it was refunded.
    pub needs_capture_time: bool,
    pub link_fields: LinkFields,
    /// The link fields that only a wrapper has, each with the name of that wrapper's kind.
    pub wrapper_fields: BTreeMap<String, String>,
    provider_key: Option<ProviderKey>,
    reference: Option<PaymentId>,
    order: Option<OrderId>,
    money: Option<Money>,
    pub created_at: Option<Instant>,
    pub updated_at: Option<Instant>,
    /// The response, kept while further requests may be needed to complete the charge.
    pub source: Option<Json>,
    /// The complete charge, or the reason why it cannot be read. The reason names fields, never
    /// values.
    pub whole: Result<Observed, String>,
}

pub fn charge(adapter: &Adapter, object: &ObjectKind, json: &Json) -> Charge {
    let fields = &object.fields;
    let read = |at: Option<&Pointer>| text(json, at, "").ok().flatten();
    let link_fields = link_fields(adapter, object, json);
    let wrapper_fields = link_fields.keys().filter_map(|field| match object.role {
        _ if Pointer::from_dotted(field).is_within(PARENT) && object.parent.is_some() => {
            Some((field.clone(), PARENT.to_owned()))
        }
        ObjectRole::Wrapper => Some((field.clone(), object.name.clone())),
        ObjectRole::Charge => None,
    });
    let class = class(object, json);
    let whole = observed(adapter, object, json);
    let needs_capture_time = matches!(whole, Ok((_, Release::Assumed)));
    let is_incomplete = (object.follow_up.is_some() && class == Class::Succeeded)
        || !object.payments.is_empty()
        || (object.parent.is_some() && (needs_capture_time || adapter.reads_parents(object)));
    Charge {
        refs: refs(fields, json),
        own_id: own_id(fields, json).ok().flatten(),
        object: object.name.clone(),
        checkouts: ids_at(&fields.checkout, json).collect(),
        class,
        location: read(fields.location.as_ref()),
        needs_capture_time,
        source: is_incomplete.then(|| json.clone()),
        wrapper_fields: wrapper_fields.collect(),
        link_fields,
        provider_key: read(fields.provider_key.as_ref())
            .map(|stored| adapter.key_encoding.read(stored)),
        reference: read(fields.reference.as_ref()).map(PaymentId::new),
        order: read(fields.order.as_ref()).map(OrderId::new),
        money: money::asked_for(adapter, fields, json).ok(),
        created_at: instant_at(adapter, json, fields.created.as_ref()),
        updated_at: instant_at(adapter, json, fields.updated.as_ref()),
        whole: whole.map(|(whole, _)| whole),
    }
}

fn own_id(fields: &Fields, json: &Json) -> Result<Option<ProviderRef>, String> {
    let id = text(json, fields.provider_ref.last(), "id")?;
    Ok(match fields.placeholder_id {
        Some(_) => refs(fields, json).into_iter().next(),
        None => id.map(ProviderRef::new),
    })
}

pub fn state<'o>(object: &'o ObjectKind, json: &Json) -> Option<&'o CompoundState> {
    object.states.iter().find(|state| state.when.holds(json))
}

fn class(object: &ObjectKind, json: &Json) -> Class {
    let state = state(object, json);
    let by_word = || {
        let word = text(json, object.fields.status.as_ref(), "").ok()??;
        object.words.get(&word).copied()
    };
    let class = state.map(|state| state.class).or_else(by_word);
    class.unwrap_or(Class::Unrecognised)
}

fn observed(
    adapter: &Adapter,
    object: &ObjectKind,
    json: &Json,
) -> Result<(Observed, Release), String> {
    let fields = &object.fields;
    own_id(fields, json)?.ok_or("the response has a charge without its id")?;
    let mut refs = refs(fields, json).into_iter();
    let provider_ref = refs
        .next()
        .ok_or("the response has a charge without its id")?;
    let raw = text(json, fields.status.as_ref(), "status")?.unwrap_or_default();
    let label = state(object, json).and_then(|state| state.label.clone());
    let raw = label.unwrap_or(raw);
    let mut class = class(object, json);
    let mut money = money::read(adapter, object, json, class)?;
    let mut refunds = refunds(adapter, fields, json, &money);
    let release = release::subtract(adapter, object, json, &mut money, &mut refunds);
    if let Some(list) = &object.refund_list {
        refunds = list.read(json, &adapter.counting, &Currency::new(&money.currency))?;
        money.refunded = money.refunded.max(Some(refund_list::total(&refunds)));
        let is_pending = |refund: &Refund| refund.state == RefundState::Pending;
        if matches!(class, Class::Succeeded | Class::Reversed) && refunds.iter().any(is_pending) {
            class = Class::Refunding;
        }
    }
    let optional = |at: &Option<Pointer>| text(json, at.as_ref(), "").ok().flatten();
    let reason = optional(&fields.reason);
    // The decline code is stored unchanged as the payment's failure reason, which clients compare.
    let raw = reason
        .clone()
        .filter(|_| class == Class::Failed)
        .unwrap_or(raw);
    let created_at = instant_at(adapter, json, fields.created.as_ref());
    let mode = fields
        .live
        .as_ref()
        .map_or(adapter.mode, |at| mode(json.at(at)?));
    let by_life = || Some(adapter.hold_life?.after(created_at?));
    let hold_expires_at = instant_at(adapter, json, fields.hold_expires.as_ref())
        .or_else(|| by_life().filter(|_| class == Class::Authorised));
    let dashboard = object.dashboard.as_ref();
    let dashboard = dashboard.and_then(|one| one.link(&provider_ref, json, mode));
    let whole = Observed {
        provider_ref,
        aliases: refs.collect(),
        reference: text(json, fields.reference.as_ref(), "reference")?.map(PaymentId::new),
        order: text(json, fields.order.as_ref(), "order")?.map(OrderId::new),
        provider_key: text(json, fields.provider_key.as_ref(), "key")?
            .map(|stored| adapter.key_encoding.read(stored)),
        class: unless_refunded(class, &money),
        raw,
        created_at,
        mode,
        details: ChargeDetails {
            customer: optional(&fields.customer),
            card: optional(&fields.card),
            paid_at: instant_at(adapter, json, fields.paid_at.as_ref()),
            hold_expires_at: hold_expires_at.filter(|_| !class.moved_money()),
            declined_because: reason.filter(|_| matches!(class, Class::Open | Class::Failed)),
            refunds,
            dispute: (class == Class::Disputed).then_some(DisputeState::Open),
            caveats: release.caveat().into_iter().collect(),
            refund_by: optional(&fields.refund_by).map(ProviderRef::new),
            dashboard,
            checkouts: ids_at(&fields.checkout, json).collect(),
            ..ChargeDetails::default()
        },
        money,
    };
    Ok((whole, release))
}

/// Many providers keep the status of a paid charge when all of it was refunded.
fn unless_refunded(class: Class, money: &ObservedMoney) -> Class {
    let taken = money.captured.unwrap_or(money.amount);
    let is_refunded = taken > 0 && money.refunded.is_some_and(|refunded| refunded >= taken);
    if class == Class::Succeeded && is_refunded {
        Class::Reversed
    } else {
        class
    }
}

/// Every id of a charge once, the main one first.
fn refs(fields: &Fields, json: &Json) -> Vec<ProviderRef> {
    let main = fields.provider_ref.iter().filter_map(|at| {
        // A provider may return the object that is referred to in place of its id.
        let expanded = || text(json.at(at)?, Some(&Pointer::from_dotted("id")), "").ok()?;
        text(json, Some(at), "").unwrap_or_else(|_| expanded())
    });
    let main = main.filter(|id| Some(id) != fields.placeholder_id.as_ref());
    let mut refs = Vec::new();
    add_new(&mut refs, main.map(ProviderRef::new));
    add_new(&mut refs, ids_at(&fields.aliases, json));
    add_new(&mut refs, ids_at(&fields.checkout, json));
    refs
}

/// Every id at these pointers, in which `*` stands for each item of a list.
pub fn ids_at(pointers: &[Pointer], json: &Json) -> impl Iterator<Item = ProviderRef> {
    let values = pointers.iter().flat_map(|at| json.all(at));
    let ids = values.filter_map(|value| text(value, Some(&Pointer::default()), "").ok()?);
    ids.map(ProviderRef::new)
}

fn add_new(known: &mut Vec<ProviderRef>, more: impl IntoIterator<Item = ProviderRef>) {
    for id in more {
        if !known.contains(&id) {
            known.push(id);
        }
    }
}

fn link_fields(adapter: &Adapter, object: &ObjectKind, json: &Json) -> LinkFields {
    let mut fields = LinkFields::new();
    // A team may declare a link through a field that the adapter does not expect.
    let declared = adapter.links.iter();
    let declared: Vec<Pointer> = declared.map(|(_, at)| Pointer::from_dotted(at)).collect();
    let expected = adapter.link_fields.iter().chain(&adapter.wrapper_fields);
    for at in expected.chain(&declared) {
        let mut add = |name: String, value: &Json| {
            if let Ok(Some(value)) = text(value, Some(&Pointer::default()), "") {
                fields.insert(name, value);
            }
        };
        match json.at(at).or_else(|| json.at(object.counterpart(at))) {
            Some(Json::Object(entries)) => {
                for (name, value) in entries {
                    add(format!("{}.{name}", at.dotted()), value);
                }
            }
            Some(value) => add(at.dotted(), value),
            None => {}
        }
    }
    fields
}

fn refunds(adapter: &Adapter, fields: &Fields, json: &Json, money: &ObservedMoney) -> Vec<Refund> {
    let Some(Json::List(items)) = fields.refunds.as_ref().and_then(|at| json.at(at)) else {
        return Vec::new();
    };
    let object = adapter.object(REFUND);
    let currency = Currency::new(&money.currency);
    let refund = |item: &Json| Refund {
        provider_ref: text(item, object.fields.provider_ref.last(), "")
            .ok()
            .flatten()
            .map(ProviderRef::new),
        amount: (object.fields.amount.as_ref())
            .and_then(|at| item.at(at))
            .and_then(|amount| adapter.counting.minor(amount, &currency).ok()),
        state: match class(object, item) {
            Class::Succeeded => RefundState::Succeeded,
            Class::Failed => RefundState::Failed,
            Class::Authorised
            | Class::Pending
            | Class::Open
            | Class::Reversed
            | Class::Refunding
            | Class::Disputed
            | Class::ChargedBack
            | Class::Unrecognised => RefundState::Pending,
        },
        created_at: instant_at(adapter, item, object.fields.created.as_ref()),
    };
    items.iter().map(refund).collect()
}

/// Reads an id or a status. Null and the empty string count as absent.
fn text(json: &Json, at: Option<&Pointer>, field: &str) -> Result<Option<String>, String> {
    let Some(value) = at.and_then(|at| json.at(at)) else {
        return Ok(None);
    };
    match value {
        Json::Text(text) | Json::Number(text) if text.chars().count() <= LONGEST => {
            // PostgreSQL cannot store NUL, so the look-up could not be saved with one.
            Ok(Some(text.replace('\0', "\u{fffd}")).filter(|text| !text.is_empty()))
        }
        Json::Text(_) | Json::Number(_) => Err(format!(
            "the response has a charge whose {field} is too long"
        )),
        Json::Null | Json::Truth(_) | Json::List(_) | Json::Object(_) => Err(format!(
            "the response has a charge whose {field} is {}",
            value.kind()
        )),
    }
}

fn instant_at(adapter: &Adapter, json: &Json, at: Option<&Pointer>) -> Option<Instant> {
    instant(json.at(at?)?, adapter.utc_offset)
}

/// Reads Unix seconds or a written time. A date alone stands for the start of that day in UTC.
pub fn instant(value: &Json, offset: Option<FixedOffset>) -> Option<Instant> {
    match value {
        Json::Number(text) => DateTime::from_timestamp(text.parse().ok()?, 0),
        Json::Text(text) => parse_time(text, offset).or_else(|| {
            let day: NaiveDate = text.parse().ok()?;
            Some(day.and_time(NaiveTime::MIN).and_utc())
        }),
        Json::Null | Json::Truth(_) | Json::List(_) | Json::Object(_) => None,
    }
}

/// Parses RFC 3339, also without the colon in its offset. A time without a zone needs `offset`.
pub fn parse_time(text: &str, offset: Option<FixedOffset>) -> Option<Instant> {
    const WITHOUT_ZONE: [&str; 3] = ["%Y-%m-%d %H:%M:%S", "%Y-%m-%dT%H:%M:%S%.f", "%Y%m%d%H%M%S"];
    let zoned = DateTime::parse_from_rfc3339(text)
        .or_else(|_| DateTime::parse_from_str(text, "%Y-%m-%dT%H:%M:%S%.f%z"));
    let local = |form: &&str| {
        let naive = NaiveDateTime::parse_from_str(text, form).ok()?;
        naive.and_local_timezone(offset?).single()
    };
    let at = zoned.ok().or_else(|| WITHOUT_ZONE.iter().find_map(local))?;
    Some(at.to_utc())
}

fn mode(value: &Json) -> Option<Mode> {
    match value {
        Json::Truth(live) => Some(Mode::from(*live)),
        Json::Text(word) if word.eq_ignore_ascii_case("live") => Some(Mode::Live),
        Json::Text(word) if word.eq_ignore_ascii_case("test") => Some(Mode::Test),
        Json::Text(_) | Json::Null | Json::Number(_) | Json::List(_) | Json::Object(_) => None,
    }
}

impl Charge {
    /// The id of the object that this one refers to, such as the payment intent of a Checkout Session.
    pub fn refers_to(&self) -> Option<&ProviderRef> {
        self.refs
            .first()
            .filter(|main| Some(*main) != self.own_id.as_ref())
    }

    pub fn is_same_as(&self, other: &Self) -> bool {
        self.refs.iter().any(|id| other.refs.contains(id))
    }

    /// Adds the ids of another object of the same payment, and the links that this one lacks.
    pub fn joined_with(mut self, other: &Self) -> Self {
        add_new(&mut self.refs, other.refs.iter().cloned());
        add_new(&mut self.checkouts, other.checkouts.iter().cloned());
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
                let (own, known) = (&mut whole.details, &known.details);
                own.refund_by = known.refund_by.clone().or(own.refund_by.take());
                own.dashboard = own.dashboard.take().or_else(|| known.dashboard.clone());
            }
        }
        self
    }

    /// Makes this charge one of the payments of a checkout.
    pub fn within(mut self, checkout: &Self) -> Self {
        add_new(&mut self.checkouts, checkout.own_id.clone());
        self.joined_with(checkout)
    }

    pub fn checkouts(&self) -> &[ProviderRef] {
        &self.checkouts
    }

    /// Removes the ids of its checkout, so that a row which stores one of them is not tied to it.
    pub fn leave_checkout(&mut self) {
        let checkouts = std::mem::take(&mut self.checkouts);
        self.refs.retain(|id| !checkouts.contains(id));
        if let Ok(whole) = &mut self.whole {
            whole.aliases.retain(|id| !checkouts.contains(id));
            whole.details.checkouts.clear();
        }
    }

    /// Whether it is for another amount or currency than the payment that is asked about.
    pub fn differs_in_amount(&self, query: &Query) -> bool {
        both(query.money.as_ref(), self.money.as_ref()) == Some(false)
    }

    /// Keeps a declined attempt under its own id, apart from the payment intent that it belongs to.
    pub fn alone_if_declined(mut self) -> Self {
        if let (Class::Failed, Some(_), Some(id)) = (self.class, self.refers_to(), &self.own_id) {
            if let Ok(whole) = &mut self.whole {
                whole.provider_ref = id.clone();
                whole.aliases.clear();
            }
            self.refs = vec![id.clone()];
        }
        self
    }

    /// Records the state of its dispute.
    pub fn close_dispute(&mut self, result: DisputeState) {
        let Ok(whole) = &mut self.whole else { return };
        let mut refunds = whole.details.refunds.iter();
        whole.class = match result {
            DisputeState::Open => Class::Disputed,
            DisputeState::Lost => Class::ChargedBack,
            DisputeState::Won if refunds.any(|one| one.state == RefundState::Pending) => {
                Class::Refunding
            }
            DisputeState::Won => unless_refunded(Class::Succeeded, &whole.money),
        };
        whole.details.dispute = Some(result);
        self.class = whole.class;
    }

    /// Whether it has any id of the payment that is asked about.
    pub fn carries_an_id_of(&self, query: &Query) -> bool {
        Id::ALL
            .into_iter()
            .any(|id| self.carries(query, id) == Some(true))
    }

    /// Checks on our side whether this may be a charge of the queried record. `matched` is the id
    /// that was sent to the provider, or `None` for a list by time.
    pub fn may_be_of(&self, query: &Query, matched: Option<Id>) -> bool {
        if self.carries_an_id_of(query) {
            return true;
        }
        match matched {
            Some(id) => self.carries(query, id).is_none(),
            None => !self.names_another_payment(query) && !self.differs_in_amount(query),
        }
    }

    /// Whether the charge has the same `id` as the record. Returns `None` if either of them lacks that id.
    pub fn carries(&self, query: &Query, id: Id) -> Option<bool> {
        match id {
            Id::ProviderRef => query
                .provider_ref
                .as_ref()
                .map(|wanted| self.refs.contains(wanted)),
            Id::ProviderKey => both(query.provider_key.as_ref(), self.provider_key.as_ref()),
            Id::Payment => both(query.payment.as_ref(), self.reference.as_ref()),
            Id::Order => both(query.order.as_ref(), self.order.as_ref()),
        }
    }

    /// Whether it names another payment or order. Another key alone does not: a retry may have brought a new one.
    fn names_another_payment(&self, query: &Query) -> bool {
        let differs = |ours: Option<&str>, theirs: Option<&str>| {
            ours.zip(theirs).is_some_and(|(ours, theirs)| {
                !ours.eq_ignore_ascii_case(theirs) && kind(ours) == kind(theirs)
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

/// Returns the format of an id: whether it is a number, and its punctuation with each run of
/// letters and digits reduced to one character. An id of another format says nothing about ours:
/// `#1001` may be our 1001, and an order's number is never its UUID.
fn kind(id: &str) -> (bool, String) {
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
fn both<T: PartialEq>(asked: Option<&T>, reported: Option<&T>) -> Option<bool> {
    Some(asked? == reported?)
}
