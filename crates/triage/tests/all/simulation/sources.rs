//! What the judge gets to see of a history: some of the sources, late, doubled, in any order.

use super::charge::{Charge, Time, Turn};
use super::history::{History, Payment, Tells};
use super::random::Dice;
use super::truth::REPORT;
use payments::evidence::Evidence;
use payments::ids::{Key, OrderId, PaymentId, ProviderRef, RecordId, Scope};
use payments::money::Money;
use payments::next_step::Underway;
use payments::payment::PaymentStatus;
use payments::record::{RecordDetail, StoredRow};
use payments::samples;
use payments::terms::PaymentsAllowedPerOrder;
use payments::time::{Instant, Seconds};
use triage::case;
use triage::case::{
    IdempotencyKeyRecord, LoggedApiRequest, PaymentStatusChange, SettlementLine, SupportCase,
    Webhook,
};
use triage::inquiry::IdempotencyKeyEvidence;

pub(super) const SCOPE: &str = "shop";
pub(super) const CURRENCY: &str = "EUR";
pub(super) const DAY: Time = 86_400;

/// A moment of the story on the calendar.
pub(super) fn instant(at: Time) -> Instant {
    Seconds(at).after(Seconds(400 * DAY).before(samples::sample_now()))
}

/// What the console knows of one key.
#[derive(Debug, Clone)]
pub(super) struct KeySeen {
    pub id: RecordId,
    pub detail: Option<RecordDetail>,
    pub evidence: Vec<Evidence>,
}

impl KeySeen {
    /// The same as the inquiry takes it.
    pub(super) fn file(&self) -> IdempotencyKeyEvidence<'_> {
        IdempotencyKeyEvidence {
            id: &self.id,
            detail: self.detail.as_ref(),
            evidence: &self.evidence,
            underway: Underway::Nothing,
        }
    }
}

/// What the judge is given.
#[derive(Debug, Clone)]
pub(super) struct Sources {
    pub case: SupportCase,
    pub keys: Vec<KeySeen>,
    /// Every source is there and was read whole and just now.
    pub fresh: bool,
}

impl Payment {
    /// The status and the stored charge at a moment.
    pub(super) fn at(&self, now: Time) -> Option<(&PaymentStatus, Option<&str>)> {
        let past = || self.changes.iter().filter(|(at, ..)| *at <= now);
        let (_, status, ..) = past().next_back().filter(|_| self.is_recorded)?;
        Some((
            status,
            past().filter_map(|(.., of)| of.as_deref()).next_back(),
        ))
    }

    pub(super) fn has_record(&self, now: Time) -> bool {
        self.is_recorded
            && self.leases.first().is_some_and(|(at, _)| *at <= now)
            && self.removed.is_none_or(|removed| removed > now)
    }

    pub(super) fn id(&self) -> RecordId {
        RecordId::new(SCOPE, self.key.as_str())
    }
}

/// Shows a history at its `now`.
pub(super) fn show(history: &History, dice: &mut Dice) -> Sources {
    let fresh = dice.percent(50);
    let outage = !fresh && dice.percent(12);
    let mut view = View {
        history,
        dice,
        fresh,
        outage,
    };
    let case = view.case();
    let keys = case
        .idempotency_keys()
        .into_iter()
        .map(|id| view.key(id))
        .collect();
    Sources { case, keys, fresh }
}

pub(super) struct View<'a> {
    pub(super) history: &'a History,
    pub(super) dice: &'a mut Dice,
    pub(super) fresh: bool,
    /// No lookup has an answer.
    pub(super) outage: bool,
}

impl<'a> View<'a> {
    fn source<T>(&mut self, missing: u64, mut rows: Vec<T>) -> Option<Vec<T>> {
        if !self.fresh && self.dice.percent(missing) {
            return None;
        }
        self.dice.shuffle(&mut rows);
        Some(rows)
    }

    /// Some rows are there twice.
    fn doubled<T: Clone>(&mut self, mut rows: Vec<T>) -> Vec<T> {
        let again: Vec<T> = rows
            .iter()
            .filter(|_| self.dice.percent(10))
            .cloned()
            .collect();
        rows.extend(again);
        rows
    }

    pub(super) fn payments(&self) -> Vec<&'a Payment> {
        self.history
            .payments
            .iter()
            .filter(|payment| payment.at(self.history.now).is_some())
            .collect()
    }

    fn case(&mut self) -> SupportCase {
        let (history, now) = (self.history, self.history.now);
        let requests = history
            .requests
            .iter()
            .filter(|request| request.at <= now)
            .map(|request| {
                let payment = &history.payments[request.payment];
                LoggedApiRequest {
                    at: Some(instant(request.at)),
                    scope: Some(Scope::new(SCOPE)),
                    key: Some(Key::new(payment.key.as_str())),
                    order: Some(OrderId::new(history.orders[payment.order].name)),
                    amount: Some(history.orders[payment.order].price),
                    currency: Some(CURRENCY.to_owned()),
                    status: Some(request.status),
                    replayed: Some(request.replayed),
                    ..LoggedApiRequest::default()
                }
            });
        let requests = requests.collect();
        let payments = self.payments();
        let records = payments
            .iter()
            .filter(|payment| payment.has_record(now))
            .map(|payment| {
                let done = payment.done.filter(|(at, _)| *at <= now);
                let leases = payment.leases.iter().filter(|(at, _)| *at <= now);
                IdempotencyKeyRecord {
                    scope: Some(Scope::new(SCOPE)),
                    key: Some(Key::new(payment.key.as_str())),
                    status: Some(if done.is_some() { "done" } else { "processing" }.to_owned()),
                    locked_until: leases.clone().next_back().map(|(_, until)| instant(*until)),
                    attempt: u32::try_from(leases.count()).ok(),
                    response_code: done.map(|(_, status)| status),
                    provider_ref: payment.at(now).and_then(|(_, of)| of).map(ProviderRef::new),
                    created_at: Some(instant(payment.made)),
                    ..IdempotencyKeyRecord::default()
                }
            });
        let records = records.collect();
        let rows = payments.iter().map(|payment| self.row(payment)).collect();
        let transitions = payments
            .iter()
            .flat_map(|payment| self.transitions(payment))
            .collect();
        let (events, lines) = (self.events(), self.lines());
        let order_paid = (history.paid == PaymentsAllowedPerOrder::Several
            || self.dice.percent(70))
        .then_some(history.paid);
        let mut case = SupportCase {
            asked: self
                .dice
                .percent(80)
                .then(|| format!("order {}", history.orders[0].name)),
            now: Some(instant(now)),
            order_paid,
            requests: self.source(if history.sent_again { 0 } else { 30 }, requests),
            records: self.source(20, records),
            payments: self.source(3, rows),
            transitions: self.source(30, transitions),
            webhooks: self.source(
                if history.provider.tells == Tells::InEventsOnly {
                    0
                } else {
                    40
                },
                events,
            ),
            settlements: self.source(50, lines),
            ..SupportCase::default()
        };
        case.not_asked = case.idempotency_keys().into_iter().collect();
        case
    }

    fn row(&self, payment: &Payment) -> case::Payment {
        let now = self.history.now;
        let order = &self.history.orders[payment.order];
        let (status, of) = payment.at(now).expect("only payments that are there");
        let changed = payment
            .changes
            .iter()
            .map(|(at, ..)| *at)
            .filter(|at| *at <= now)
            .max();
        let stored = StoredRow {
            payment: Some(PaymentId::new(payment.id.as_str())),
            order: Some(OrderId::new(order.name)),
            method: "acme".to_owned(),
            provider_ref: of.map(ProviderRef::new),
            money: Some(Money::new(order.price, CURRENCY)),
            created_at: Some(instant(payment.made)),
            changed_at: changed.map(instant),
            ..StoredRow::of_record(payment.id(), status.into())
        };
        case::Payment {
            customer: Some(order.customer.to_owned()),
            status: Some(status.clone()),
            ..case::Payment::from_stored(stored)
        }
    }

    fn transitions(&self, payment: &Payment) -> Vec<PaymentStatusChange> {
        let mut from = None;
        let past = payment
            .changes
            .iter()
            .filter(|(at, ..)| *at <= self.history.now);
        past.map(|(at, to, by, _)| PaymentStatusChange {
            payment: Some(PaymentId::new(payment.id.as_str())),
            from: from.replace(to.clone()),
            to: Some(to.clone()),
            at: Some(instant(*at)),
            by: Some((*by).to_owned()),
        })
        .collect()
    }

    /// What the provider told by itself, as far as it has arrived.
    fn events(&mut self) -> Vec<Webhook> {
        let mut events = Vec::new();
        for charge in &self.history.charges {
            for (nth, (at, turn)) in charge.life.iter().enumerate() {
                let kind = match turn {
                    Turn::Pending | Turn::AwaitsCustomer | Turn::Held => continue,
                    Turn::Released => "charge.canceled",
                    Turn::Declined => "charge.failed",
                    Turn::Took(_) => "charge.captured",
                    Turn::RefundAsked => "refund.created",
                    Turn::RefundFailed => "refund.failed",
                    Turn::Refunded(_) => "charge.refunded",
                    Turn::Disputed => "charge.dispute.created",
                    Turn::DisputeLost => "charge.dispute.lost",
                    Turn::DisputeWon => "charge.dispute.won",
                };
                let late = if self.fresh || self.history.provider.tells == Tells::InEventsOnly {
                    1
                } else {
                    self.dice
                        .pick(&[(60, 1), (20, 60), (15, 4_000), (5, 90 * DAY)])
                };
                let arrived = at + late;
                if arrived > self.history.now {
                    continue;
                }
                let times = if self.dice.percent(4) { 2 } else { 1 };
                events.push(Webhook {
                    event: Some(format!("ev_{}_{nth}", charge.name)),
                    kind: Some(kind.to_owned()),
                    provider_ref: Some(ProviderRef::new(self.called(charge))),
                    at: Some(instant(arrived)),
                    applied_at: Some(instant(arrived)),
                    times_applied: Some(times),
                    ..Webhook::default()
                });
            }
        }
        let again = |event: &Webhook| Webhook {
            applied_at: None,
            times_applied: Some(0),
            ..event.clone()
        };
        let more: Vec<Webhook> = events
            .iter()
            .filter(|_| self.dice.percent(10))
            .map(again)
            .collect();
        events.extend(more);
        events
    }

    /// One of the ids of a charge: reports and events use the one or the other.
    fn called(&mut self, charge: &Charge) -> String {
        charge
            .alias
            .clone()
            .filter(|_| self.dice.percent(50))
            .unwrap_or_else(|| charge.name.clone())
    }

    /// The settlement report comes a day later.
    fn lines(&mut self) -> Vec<SettlementLine> {
        let mut lines = Vec::new();
        for charge in &self.history.charges {
            let called = self.called(charge);
            for (nth, (at, turn)) in charge.life.iter().enumerate() {
                let before = charge
                    .at(at - 1)
                    .map_or(0, |money| money.taken - money.returned);
                let (kind, amount) = match turn {
                    Turn::Took(amount) => ("charge", *amount),
                    Turn::Refunded(amount) => ("refund", -*amount),
                    Turn::DisputeLost => ("chargeback", -before),
                    Turn::Pending
                    | Turn::AwaitsCustomer
                    | Turn::Held
                    | Turn::Released
                    | Turn::Declined
                    | Turn::RefundAsked
                    | Turn::RefundFailed
                    | Turn::Disputed
                    | Turn::DisputeWon => continue,
                };
                if at + REPORT <= self.history.now {
                    lines.push(SettlementLine {
                        provider_ref: Some(ProviderRef::new(called.as_str())),
                        movement: Some(format!("mv_{}_{nth}", charge.name)),
                        kind: Some(kind.to_owned()),
                        amount: Some(amount),
                        currency: Some(CURRENCY.to_owned()),
                        at: Some(instant(*at)),
                        ..SettlementLine::default()
                    });
                }
            }
        }
        self.doubled(lines)
    }
}

impl Sources {
    /// The same evidence in another order.
    pub(super) fn shuffle(&mut self, dice: &mut Dice) {
        fn mix<T>(dice: &mut Dice, rows: &mut Option<Vec<T>>) {
            if let Some(rows) = rows {
                dice.shuffle(rows);
            }
        }
        mix(dice, &mut self.case.requests);
        mix(dice, &mut self.case.records);
        mix(dice, &mut self.case.payments);
        mix(dice, &mut self.case.transitions);
        mix(dice, &mut self.case.webhooks);
        mix(dice, &mut self.case.settlements);
        dice.shuffle(&mut self.keys);
        self.keys
            .iter_mut()
            .for_each(|key| dice.shuffle(&mut key.evidence));
    }
}
