//! What really happens: clients pay orders, the service calls the provider, answers get lost, people refund and dispute.

use super::charge::{Charge, Time, Turn};
use super::random::Dice;
use payments::payment::PaymentStatus;
use payments::terms::PaymentsAllowedPerOrder;

/// A call reaches the provider, and a lookup shows what came of it, within this time or never. The provider promises it.
pub(super) const SETTLE: Time = 60;
/// The provider remembers a key so long.
pub(super) const RETENTION: Time = 86_400;
/// The service gives up on the provider after this, and its lease lasts a little longer.
const TIME_OUT: Time = 10;
const LEASE: Time = 15;
const MINUTE: Time = 60;
const HOUR: Time = 3_600;
const DAY: Time = 86_400;

/// What the payment service does wrong, the whole history long.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Flaw {
    None,
    /// A time-out is written down as a failure.
    TimeOutIsFailure,
    /// Records are removed while their keys are still in use.
    RecordRemoved,
    /// Every call has a provider key of its own.
    KeyPerCall,
    /// The provider is called without a key.
    NoKey,
    /// The first payment of an order is charged and its row rolled back.
    RowLost,
    /// A payment is finished with the charge of another one.
    RefOfAnother,
}

/// What the provider keeps of ours, and tells.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Provider {
    /// It knows keys: one key is one charge.
    pub keys: bool,
    pub reference: Reference,
    /// It keeps the order apart from the reference.
    pub order: bool,
    /// It is sent orders in another spelling than ours.
    pub respells: bool,
    pub ids: Ids,
    pub tells: Tells,
}

/// How many ids a charge has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ids {
    One,
    /// Events and reports may use the other one.
    Two,
    /// The same, and answers name both.
    TwoReported,
}

/// Where the provider tells of refunds on their way, of disputes and chargebacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Tells {
    InAnswers,
    InEventsOnly,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reference {
    Payment,
    Order,
    Nothing,
}

#[derive(Debug, Clone)]
pub(super) struct Order {
    pub name: &'static str,
    pub customer: &'static str,
    pub price: i64,
}

/// One payment of ours: a row, and the record of its key.
#[derive(Debug, Clone)]
pub(super) struct Payment {
    pub id: String,
    pub order: usize,
    /// What the customer wanted to pay with it. Two payments of one purchase are one too many.
    pub purchase: usize,
    pub key: String,
    pub made: Time,
    /// Whether our books have it at all.
    pub is_recorded: bool,
    /// When and by whom its status changed, with the charge that was stored.
    pub changes: Vec<(Time, PaymentStatus, &'static str, Option<String>)>,
    /// From when to when somebody worked on it.
    pub leases: Vec<(Time, Time)>,
    /// The provider keys of its calls.
    pub calls: Vec<(Time, String)>,
    /// When its record was done, and with which answer.
    pub done: Option<(Time, u16)>,
    /// When its record was removed.
    pub removed: Option<Time>,
}

/// A request of a client and its answer.
#[derive(Debug, Clone)]
pub(super) struct Request {
    pub at: Time,
    pub payment: usize,
    pub status: u16,
    pub replayed: bool,
}

#[derive(Debug, Clone)]
pub(super) struct History {
    pub flaw: Flaw,
    pub provider: Provider,
    pub paid: PaymentsAllowedPerOrder,
    pub orders: Vec<Order>,
    pub payments: Vec<Payment>,
    pub requests: Vec<Request>,
    pub charges: Vec<Charge>,
    /// Whether the shop made a second order of one purchase.
    pub sent_again: bool,
    /// The moment at which support asks.
    pub now: Time,
}

impl History {
    pub(super) fn new(dice: &mut Dice) -> Self {
        let flaw = dice.pick(&[
            (50, Flaw::None),
            (10, Flaw::TimeOutIsFailure),
            (8, Flaw::RecordRemoved),
            (8, Flaw::KeyPerCall),
            (8, Flaw::NoKey),
            (8, Flaw::RowLost),
            (8, Flaw::RefOfAnother),
        ]);
        let reference = dice.pick(&[
            (60, Reference::Payment),
            (25, Reference::Order),
            (15, Reference::Nothing),
        ]);
        let mut provider = Provider {
            keys: dice.percent(80),
            reference,
            order: dice.percent(70),
            respells: dice.percent(15),
            ids: match (dice.percent(30), dice.percent(50)) {
                (false, _) => Ids::One,
                (true, false) => Ids::Two,
                (true, true) => Ids::TwoReported,
            },
            tells: if dice.percent(20) {
                Tells::InEventsOnly
            } else {
                Tells::InAnswers
            },
        };
        // A lookup can only be definitive where the provider can be asked for every charge of the order.
        if matches!(flaw, Flaw::KeyPerCall | Flaw::NoKey | Flaw::RowLost) || !provider.keys {
            (provider.reference, provider.order) = (Reference::Payment, true);
        }
        if flaw == Flaw::RowLost {
            provider.respells = false;
        }
        let several = dice.percent(20);
        let mut history = Self {
            flaw,
            provider,
            paid: if several {
                PaymentsAllowedPerOrder::Several
            } else {
                PaymentsAllowedPerOrder::Once
            },
            orders: vec![Order {
                name: "A-1",
                customer: "cus_1",
                price: 1_000,
            }],
            payments: Vec::new(),
            requests: Vec::new(),
            charges: Vec::new(),
            sent_again: false,
            now: 0,
        };
        if dice.percent(35) {
            let customer = if dice.percent(50) { "cus_1" } else { "cus_2" };
            history.orders.push(Order {
                name: "B-2",
                customer,
                price: dice.pick(&[(1, 1_000), (1, 2_500)]),
            });
        }
        let mut purchase = 0;
        for order in 0..history.orders.len() {
            let mut at = dice.between(0, 10 * MINUTE);
            if order == 1 && !several && history.is_sent_again(dice) {
                history.sent_again = true;
                let last = history
                    .requests
                    .iter()
                    .map(|request| request.at)
                    .max()
                    .unwrap_or(0);
                history.orders[1] = Order {
                    name: "B-2",
                    ..history.orders[0]
                };
                let soon = last + dice.between(1, 30);
                history.buy(dice, order, 0, soon);
                continue;
            }
            for _ in 0..if several { dice.between(1, 2) } else { 1 } {
                history.buy(dice, order, purchase, at);
                purchase += 1;
                at += dice.pick(&[(1, 30 * DAY), (1, 5 * MINUTE)]);
            }
        }
        history.finish_by_recovery(dice);
        history.afterwards(dice);
        history.now = history.asked_at(dice);
        history
    }

    /// Whether the customer sends the whole order again: they were shown an error.
    fn is_sent_again(&self, dice: &mut Dice) -> bool {
        self.requests.iter().all(|request| request.status >= 500) && dice.percent(50)
    }

    /// A client pays, and pays again when the answer was no yes.
    fn buy(&mut self, dice: &mut Dice, order: usize, purchase: usize, start: Time) {
        let mut at = start;
        let mut payment = self.open(order, purchase, None, at);
        for _ in 0..3 {
            let status = self.request(dice, &mut payment, at);
            // Some press the button again although it was paid.
            if dice.percent(if status < 300 { 93 } else { 35 }) {
                break;
            }
            at += dice.pick(&[
                (3, 3),
                (10, 30),
                (10, 2 * MINUTE),
                (3, 3 * HOUR),
                (1, 26 * HOUR),
            ]);
            if dice.percent(if status < 300 { 10 } else { 45 }) {
                payment = self.open(order, purchase, None, at);
            }
        }
    }

    fn open(&mut self, order: usize, purchase: usize, key: Option<String>, at: Time) -> usize {
        let nth = self.payments.len();
        let first = self.payments.iter().all(|payment| payment.order != order);
        self.payments.push(Payment {
            id: format!("pay_{}", nth + 1),
            order,
            purchase,
            key: key.unwrap_or_else(|| format!("k-{}", nth + 1)),
            made: at,
            is_recorded: !(first && self.flaw == Flaw::RowLost),
            changes: vec![(at, PaymentStatus::Created, "api: created", None)],
            leases: Vec::new(),
            calls: Vec::new(),
            done: None,
            removed: None,
        });
        nth
    }

    /// The service handles one request; the status it answers with.
    fn request(&mut self, dice: &mut Dice, payment: &mut usize, at: Time) -> u16 {
        let known = &self.payments[*payment];
        let (removed, busy) = (
            known.removed,
            known.leases.last().is_some_and(|(_, until)| *until > at),
        );
        if removed.is_some_and(|removed| removed <= at)
            || (!known.is_recorded && !known.calls.is_empty())
        {
            let (order, purchase, key) = (known.order, known.purchase, known.key.clone());
            *payment = self.open(order, purchase, Some(key), at);
        } else if let Some((_, status)) = known.done.filter(|(done, _)| *done <= at) {
            self.requests.push(Request {
                at,
                payment: *payment,
                status,
                replayed: true,
            });
            return status;
        } else if busy {
            self.requests.push(Request {
                at,
                payment: *payment,
                status: 409,
                replayed: false,
            });
            return 409;
        }
        let status = self.work(dice, *payment, at);
        self.requests.push(Request {
            at,
            payment: *payment,
            status,
            replayed: false,
        });
        status
    }

    /// Takes the lease, calls the provider, writes down what it says.
    fn work(&mut self, dice: &mut Dice, nth: usize, at: Time) -> u16 {
        let key = match self.flaw {
            Flaw::KeyPerCall => format!("pay:shop:{}:{}", self.payments[nth].key, at),
            Flaw::NoKey => String::new(),
            Flaw::None
            | Flaw::TimeOutIsFailure
            | Flaw::RecordRemoved
            | Flaw::RowLost
            | Flaw::RefOfAnother => {
                format!("pay:shop:{}", self.payments[nth].key)
            }
        };
        self.payments[nth].leases.push((at, at + LEASE));
        self.payments[nth].calls.push((at + 1, key.clone()));
        self.payments[nth].changes.push((
            at + 1,
            PaymentStatus::Pending,
            "api: provider called",
            None,
        ));
        let charge = self.charge(dice, nth, key, at + 1);
        let back = at + 1 + TIME_OUT;
        let received = charge
            .filter(|_| !dice.percent(15))
            .map(|charge| &self.charges[charge]);
        let money = received.and_then(|charge| Some((charge.at(back)?, charge.name.clone())));
        let payment = &mut self.payments[nth];
        if self.flaw == Flaw::RecordRemoved && dice.percent(70) {
            payment.removed = Some(back + dice.between(1, HOUR));
        }
        let Some((money, name)) = money else {
            if self.flaw == Flaw::TimeOutIsFailure {
                payment
                    .changes
                    .push((back, PaymentStatus::Failed, "api: provider timeout", None));
                payment.done = Some((back, 504));
            } else {
                payment
                    .changes
                    .push((back, PaymentStatus::Unknown, "api: provider timeout", None));
            }
            return 504;
        };
        if dice.percent(5) {
            return 500; // The worker dies before it writes anything down.
        }
        if money.taken > 0 {
            payment
                .changes
                .push((back, PaymentStatus::Succeeded, "api: charged", Some(name)));
            payment.done = Some((back, 201));
            201
        } else if money.class == payments::evidence::ChargeStatusClass::Failed {
            payment
                .changes
                .push((back, PaymentStatus::Failed, "api: declined", Some(name)));
            payment.done = Some((back, 402));
            402
        } else {
            202
        }
    }

    /// The provider gets a call: a charge of its own, the one of the same key, or it never arrives.
    fn charge(
        &mut self,
        dice: &mut Dice,
        payment: usize,
        key: String,
        called: Time,
    ) -> Option<usize> {
        if dice.percent(8) {
            return None;
        }
        let remembered = |charge: &Charge| charge.key == key && called < charge.called + RETENTION;
        if self.provider.keys
            && !key.is_empty()
            && let Some(known) = self.charges.iter().position(remembered)
        {
            return Some(known);
        }
        let made = called + dice.pick(&[(70, 0), (15, 5), (15, 25)]);
        let amount = self.orders[self.payments[payment].order].price;
        let later = made + dice.between(5 * MINUTE, 2 * HOUR);
        let life = match dice.between(0, 99) {
            0..62 => vec![(made, Turn::Took(amount))],
            62..76 => vec![(made, Turn::Declined)],
            76..80 => vec![(made, Turn::Pending), (later, Turn::Took(amount))],
            80..83 => vec![(made, Turn::Pending), (later, Turn::Declined)],
            83..86 => vec![(made, Turn::AwaitsCustomer), (later, Turn::Took(amount))],
            86..89 => vec![(made, Turn::AwaitsCustomer), (later, Turn::Released)],
            89..93 => vec![(made, Turn::Held), (later, Turn::Took(amount))],
            93..95 => vec![(made, Turn::Held), (later, Turn::Took(amount / 2))],
            95..98 => vec![(made, Turn::Held), (later, Turn::Released)],
            _ => vec![(made, Turn::Held)],
        };
        let nth = self.charges.len() + 1;
        self.charges.push(Charge {
            name: if self.provider.ids == Ids::One {
                format!("ch_{nth}")
            } else {
                format!("pi_{nth}")
            },
            alias: (self.provider.ids != Ids::One).then(|| format!("ch_{nth}")),
            payment,
            key,
            amount,
            called,
            seen_from: made + dice.pick(&[(60, 0), (20, 5), (20, 30)]),
            life,
        });
        Some(nth - 1)
    }

    /// Payments without an outcome get the right one later, most of the time.
    fn finish_by_recovery(&mut self, dice: &mut Dice) {
        for nth in 0..self.payments.len() {
            let payment = &self.payments[nth];
            let Some((last, _)) = payment.calls.last() else {
                continue;
            };
            if payment.done.is_some() || dice.percent(35) {
                continue;
            }
            let own = || {
                self.charges
                    .iter()
                    .filter(|charge| self.payments[charge.payment].key == payment.key)
            };
            let final_at = own()
                .filter_map(|charge| charge.life.last())
                .map(|(at, _)| *at)
                .max()
                .unwrap_or(0);
            let at = final_at.max(last + 10 * MINUTE) + dice.between(1, HOUR);
            let took = own()
                .find(|charge| charge.ever_takes())
                .map(|charge| charge.name.clone());
            let other = self
                .charges
                .iter()
                .find(|charge| charge.payment != nth && charge.ever_takes());
            let (status, of, code) = match (took, other) {
                (_, Some(other)) if self.flaw == Flaw::RefOfAnother => {
                    (PaymentStatus::Succeeded, Some(other.name.clone()), 201)
                }
                (Some(took), _) => (PaymentStatus::Succeeded, Some(took), 201),
                (None, _) => (PaymentStatus::Failed, None, 402),
            };
            let payment = &mut self.payments[nth];
            payment.changes.push((at, status, "recoverer", of));
            payment.done = Some((at, code));
        }
    }

    /// Refunds, disputes and chargebacks.
    fn afterwards(&mut self, dice: &mut Dice) {
        for nth in 0..self.charges.len() {
            let twice = self
                .charges
                .iter()
                .filter(|charge| charge.ever_takes())
                .count()
                > 1;
            let charge = &mut self.charges[nth];
            let Some((took, Turn::Took(amount))) = charge.life.last().copied() else {
                continue;
            };
            let at = took + dice.between(10 * MINUTE, 3 * DAY);
            let end = at + dice.between(MINUTE, 2 * DAY);
            let story: &[(Time, Turn)] = match dice.between(0, if twice { 39 } else { 99 }) {
                0..6 => &[(at, Turn::Refunded(amount))],
                6..12 => &[(at, Turn::RefundAsked), (end, Turn::Refunded(amount))],
                12..14 => &[(at, Turn::RefundAsked), (end, Turn::RefundFailed)],
                14..17 => &[
                    (at, Turn::Refunded(amount / 4)),
                    (end, Turn::Refunded(amount / 4)),
                ],
                17..19 => &[
                    (at, Turn::Refunded(amount / 4)),
                    (end, Turn::Refunded(amount - amount / 4)),
                ],
                19..21 => &[(at, Turn::Disputed), (end, Turn::DisputeLost)],
                21..23 => &[(at, Turn::Disputed), (end, Turn::DisputeWon)],
                _ => &[],
            };
            charge.life.extend(story);
        }
    }

    /// Mostly long after everything, sometimes in the middle.
    fn asked_at(&self, dice: &mut Dice) -> Time {
        let first = self.requests.first().map_or(0, |request| request.at);
        let turns = self
            .charges
            .iter()
            .flat_map(|charge| charge.life.iter().map(|(at, _)| *at));
        let changes = self
            .payments
            .iter()
            .flat_map(|payment| payment.changes.iter().map(|(at, ..)| *at));
        let times: Vec<Time> = turns.chain(changes).filter(|at| *at >= first).collect();
        let last = times.iter().copied().max().unwrap_or(first);
        match dice.between(0, 99) {
            0..60 => last + dice.between(HOUR, 3 * DAY),
            // Shortly after something happened.
            60..90 if !times.is_empty() => {
                times[dice.place(times.len())]
                    + dice.pick(&[(1, 2), (1, 30), (1, 200), (1, 900), (1, 2 * HOUR)])
            }
            _ => dice.between(first + 1, last + HOUR),
        }
    }
}
