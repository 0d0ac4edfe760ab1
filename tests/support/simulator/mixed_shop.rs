//! A shop whose orders are paid at two providers, by gift card and by transfer, in one payment or in parts.

use std::fmt::Write as _;

use fastrand::Rng;

use super::shop::{
    Attempt, ChargeState, HOUR, Order, Provider, Records, Shop, StoredId, Story, Trace, Weather,
};
use super::tables;

pub const PROVIDERS: [Provider; 2] = [Provider::Stripe, Provider::Mollie];

/// The number of orders that were simply paid, from which each provider's links are learned.
pub const USUAL_ORDERS: usize = 6;
const DRAWN_ORDERS: usize = 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Method {
    Card(Provider),
    GiftCard,
    Transfer,
}

#[derive(Debug, Clone)]
pub struct Payment {
    pub name: String,
    pub order: usize,
    pub method: Method,
    pub cents: i64,
    /// The status of its row until its webhook arrives. A card is charged whatever this says.
    pub status: &'static str,
    pub is_refunded: bool,
    seconds_ago: i64,
}

impl Payment {
    /// Whether the customer has parted with this money. An open transfer has not been sent.
    fn was_taken(&self) -> bool {
        self.status == "paid" || matches!(self.method, Method::Card(_))
    }

    /// Returns the provider's id as SQL.
    fn charge_id(&self) -> String {
        match self.method {
            Method::Card(Provider::Stripe) => format!("'pi_{}'", self.name),
            Method::Card(_) => format!("'tr_{}'", self.name),
            Method::GiftCard | Method::Transfer => "NULL".to_owned(),
        }
    }

    /// Returns what the shop's handler runs when it hears of this payment. It knows nothing of refunds.
    pub fn webhook(&self) -> String {
        format!(
            "UPDATE shop.payments SET state = 'paid', psp_id = {} WHERE id = 'row_{}'; {PAY_COVERED_ORDERS} AND o.id = {}",
            self.charge_id(),
            self.name,
            self.order + 1
        )
    }
}

const PAY_COVERED_ORDERS: &str = "UPDATE shop.orders o SET state = 'paid' WHERE o.state = 'unpaid'
    AND o.total <= (SELECT sum(p.cents) FROM shop.payments p WHERE p.order_id = o.id AND p.state = 'paid')";

#[derive(Debug, Default)]
pub struct MixedShop {
    pub orders: Vec<Order>,
    pub payments: Vec<Payment>,
}

impl MixedShop {
    pub fn draw(rng: &mut Rng) -> Self {
        let mut shop = Self::default();
        for provider in PROVIDERS.into_iter().cycle().take(USUAL_ORDERS) {
            let total = shop.add_order(rng);
            shop.add_payment(Method::Card(provider), total, "paid");
        }
        for _ in 0..DRAWN_ORDERS {
            let total = shop.add_order(rng);
            for (method, cents) in draw_parts(total, rng) {
                let statuses: &[&str] = match method {
                    Method::Card(_) => &["paid", "paid", "open", "open", "failed"],
                    Method::Transfer => &["paid", "open"],
                    Method::GiftCard => &["paid"],
                };
                shop.add_payment(method, cents, statuses[rng.usize(..statuses.len())]);
            }
        }
        shop
    }

    /// Returns the new order's total.
    fn add_order(&mut self, rng: &mut Rng) -> i64 {
        let cents = rng.choice([4_000, 9_000]).unwrap();
        self.orders.push(Order {
            number: self.orders.len(),
            story: Story::Paid,
            cents,
            seconds_ago: rng.i64(3 * HOUR..60 * HOUR),
            status: "unpaid",
            attempts: Vec::new(),
        });
        cents
    }

    fn add_payment(&mut self, method: Method, cents: i64, status: &'static str) {
        let order = self.orders.last().unwrap();
        let nth = i64::try_from(self.payments_of(order.number).count()).unwrap();
        self.payments.push(Payment {
            name: format!("o{}a{nth}", order.number),
            order: order.number,
            method,
            cents,
            status,
            is_refunded: false,
            seconds_ago: order.seconds_ago - 60 - 300 * nth,
        });
    }

    pub fn payments_of(&self, order: usize) -> impl Iterator<Item = &Payment> {
        self.payments
            .iter()
            .filter(move |payment| payment.order == order)
    }

    pub fn payment(&mut self, name: &str) -> &mut Payment {
        self.payments
            .iter_mut()
            .find(|payment| payment.name == name)
            .expect(name)
    }

    /// Returns what the customer has paid beyond the order's total, before any refund.
    pub fn overpaid(&self, order: usize) -> i64 {
        let taken: i64 = self
            .payments_of(order)
            .filter(|payment| payment.was_taken())
            .map(|payment| payment.cents)
            .sum();
        (taken - self.orders[order].cents).max(0)
    }

    /// Returns the part of the shop that one provider sees.
    pub fn at(&self, provider: Provider) -> Shop {
        let mut orders = self.orders.clone();
        for payment in self
            .payments
            .iter()
            .filter(|payment| payment.method == Method::Card(provider))
        {
            orders[payment.order].attempts.push(Attempt {
                name: payment.name.clone(),
                seconds_ago: payment.seconds_ago,
                cents: payment.cents,
                state: if payment.is_refunded {
                    ChargeState::Refunded
                } else {
                    ChargeState::Paid
                },
                trace: Trace::Stored(payment.status),
            });
        }
        Shop {
            seed: 0,
            provider,
            stored_id: StoredId::Payment,
            weather: Weather::Fine,
            records: Records::None,
            checks_first: false,
            orders,
        }
    }

    pub fn mapping(&self) -> String {
        let mapped = tables::ORDERS_AND_PAYMENTS.replace("code = ", "total = 'total'\ncode = ");
        format!(
            "{mapped}provider = 'method'\n{}",
            tables::finish(&self.at(Provider::Stripe))
        )
    }

    pub fn script(&self) -> String {
        let mut script = format!(
            "{} ALTER TABLE shop.orders ADD total bigint; ALTER TABLE shop.payments ADD method text;",
            tables::TABLES
        );
        for order in &self.orders {
            let (id, code, ago, total) = (order.id(), order.code(), order.seconds_ago, order.cents);
            writeln!(script, "INSERT INTO shop.orders VALUES ({id}, '{code}', 'unpaid', now() - interval '{ago} s', {total});").unwrap();
        }
        for payment in &self.payments {
            let Payment {
                name,
                cents,
                status,
                ..
            } = payment;
            let charge = if *status == "paid" {
                payment.charge_id()
            } else {
                "NULL".to_owned()
            };
            let method = match payment.method {
                Method::Card(provider) => format!("{provider:?}").to_lowercase(),
                Method::GiftCard => "gift_card".to_owned(),
                Method::Transfer => "bank_transfer".to_owned(),
            };
            let (order, ago) = (payment.order + 1, payment.seconds_ago + 2);
            writeln!(script, "INSERT INTO shop.payments VALUES ('row_{name}', {order}, {cents}, '{status}', {charge}, NULL, now() - interval '{ago} s', '{method}');").unwrap();
        }
        script + PAY_COVERED_ORDERS
    }
}

/// Draws parts that add up to the total. Half of the customers pay a part again, and a few of them twice.
fn draw_parts(total: i64, rng: &mut Rng) -> Vec<(Method, i64)> {
    let mut parts = match rng.u8(..7) {
        0 => vec![(Method::GiftCard, 1_000), (draw_card(rng), total - 1_000)],
        1 => vec![(Method::Transfer, total / 2), (draw_card(rng), total / 2)],
        2 => vec![(draw_card(rng), total / 2), (draw_card(rng), total / 2)],
        3 => vec![(Method::Transfer, total)],
        _ => vec![(draw_card(rng), total)],
    };
    let (_, cents) = *parts.last().unwrap();
    for _ in 0..rng.choice([0, 0, 0, 0, 1, 1, 1, 2]).unwrap() {
        parts.push((draw_card(rng), cents));
    }
    rng.shuffle(&mut parts);
    parts
}

fn draw_card(rng: &mut Rng) -> Method {
    Method::Card(rng.choice(PROVIDERS).unwrap())
}
