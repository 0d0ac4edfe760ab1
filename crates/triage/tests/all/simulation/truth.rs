//! What is true of the money at one moment, and which answers are right then.

use std::collections::BTreeMap;

use super::charge::{Charge, Time, Turn};
use super::history::{History, SETTLE};
use payments::evidence::ChargeStatusClass;
use payments::ids::ProviderRef;
use payments::payment::PaymentStatus;
use triage::verdict::DoubleChargeVerdict;

/// The settlement report tells of a day when it is over.
pub(super) const REPORT: Time = 86_400;
/// A lookup may be this old when an answer rests on it.
const FRESH: Time = 300;

/// The truth about some orders at a moment.
#[derive(Clone, Copy)]
pub(super) struct Truth<'a> {
    pub history: &'a History,
    pub orders: &'a [usize],
    pub at: Time,
}

/// One purchase with money that stands.
pub(super) struct Paid<'a> {
    pub charges: Vec<&'a Charge>,
    pub kept: i64,
    pub price: i64,
}

impl Paid<'_> {
    fn is_twice(&self) -> bool {
        self.charges.len() > 1 && self.kept > self.price
    }
}

/// Every moment at which an answer given now may have been right: a lookup may be five minutes old.
pub(super) fn moments(history: &History) -> Vec<Time> {
    let from = history.now.saturating_sub(FRESH);
    let turns = history
        .charges
        .iter()
        .flat_map(|charge| charge.life.iter().map(|(at, _)| *at));
    let changes = history
        .payments
        .iter()
        .flat_map(|payment| payment.changes.iter().map(|(at, ..)| *at));
    let mut all: Vec<Time> = turns
        .chain(changes)
        .filter(|at| (from..history.now).contains(at))
        .collect();
    all.extend([from, history.now]);
    all.sort_unstable();
    all.dedup();
    all
}

impl<'a> Truth<'a> {
    /// The charges of these orders that were made.
    pub(super) fn charges(self) -> impl Iterator<Item = &'a Charge> {
        let made = move |charge: &&Charge| charge.at(self.at).is_some();
        self.history
            .charges
            .iter()
            .filter(made)
            .filter(move |charge| self.orders.contains(&self.order(charge)))
    }

    fn order(self, charge: &Charge) -> usize {
        self.history.payments[charge.payment].order
    }

    /// What was paid and not given back, a purchase each.
    pub(super) fn paid(self) -> Vec<Paid<'a>> {
        let mut all: BTreeMap<usize, Paid<'a>> = BTreeMap::new();
        for charge in self.charges() {
            let kept = charge.at(self.at).map_or(0, super::charge::Money::kept);
            if kept > 0 {
                let payment = &self.history.payments[charge.payment];
                let price = self.history.orders[payment.order].price;
                let paid = all.entry(payment.purchase).or_insert_with(|| Paid {
                    charges: Vec::new(),
                    kept: 0,
                    price,
                });
                paid.charges.push(charge);
                paid.kept += kept;
            }
        }
        all.into_values().collect()
    }

    pub(super) fn standing(self) -> Vec<&'a Charge> {
        self.paid()
            .into_iter()
            .flat_map(|paid| paid.charges)
            .collect()
    }

    pub(super) fn kept(self) -> i64 {
        self.paid().iter().map(|paid| paid.kept).sum()
    }

    pub(super) fn one_took(self, amount: i64) -> bool {
        let mut all = self.charges().filter_map(|charge| charge.at(self.at));
        all.any(|money| money.taken == amount)
    }

    /// Whether more than one charge stands, and each with this amount.
    pub(super) fn each_took(self, amount: i64) -> bool {
        let kept = |charge: &&Charge| charge.at(self.at).map(super::charge::Money::kept);
        self.standing().len() > 1
            && self
                .standing()
                .iter()
                .all(|charge| kept(charge) == Some(amount))
    }

    pub(super) fn has(self, classes: &[ChargeStatusClass]) -> bool {
        self.charges().any(|charge| {
            charge
                .at(self.at)
                .is_some_and(|money| classes.contains(&money.class))
        })
    }

    /// How many charges took money, whatever became of it.
    pub(super) fn taken(self) -> usize {
        self.charges()
            .filter(|charge| charge.at(self.at).is_some_and(|money| money.taken > 0))
            .count()
    }

    /// Whether a call that was already sent takes money within the settle time.
    pub(super) fn coming(self) -> bool {
        let soon = |charge: &Charge| {
            let took = charge
                .life
                .iter()
                .find(|(_, turn)| matches!(turn, Turn::Took(_)));
            took.is_some_and(|(at, _)| {
                charge.called <= self.at && *at > self.at && *at <= charge.called + SETTLE
            })
        };
        self.history
            .charges
            .iter()
            .any(|charge| self.orders.contains(&self.order(charge)) && soon(charge))
    }

    /// Whether an attempt has no outcome yet, in our books or at the provider.
    fn is_open(self) -> bool {
        let unanswered = |status: &PaymentStatus| !status.is_final();
        let mut payments = self
            .history
            .payments
            .iter()
            .filter(|payment| self.orders.contains(&payment.order));
        self.coming()
            || self.has(&[
                ChargeStatusClass::Pending,
                ChargeStatusClass::Open,
                ChargeStatusClass::Authorised,
            ])
            || payments.any(|payment| {
                payment
                    .at(self.at)
                    .is_some_and(|(status, _)| unanswered(status))
            })
    }

    /// Whether our books have a paid payment for every charge that stands.
    fn is_recorded(self) -> bool {
        let recorded = |charge: &&Charge| {
            let payments = self
                .history
                .payments
                .iter()
                .filter(|payment| payment.order == self.order(charge));
            let mut reported = payments.filter_map(|payment| payment.at(self.at));
            reported.any(|(status, of)| {
                *status == PaymentStatus::Succeeded && of == Some(charge.name.as_str())
            })
        };
        self.standing().iter().all(recorded)
    }

    /// Whether an attempt took nothing.
    pub(super) fn has_idle_attempt(self) -> bool {
        let took = |nth: usize| {
            self.charges().any(|charge| {
                charge.payment == nth && charge.at(self.at).is_some_and(|money| money.taken > 0)
            })
        };
        let payments = self
            .history
            .payments
            .iter()
            .enumerate()
            .filter(|(_, one)| self.orders.contains(&one.order));
        self.has(&[ChargeStatusClass::Failed])
            || payments
                .filter(|(_, one)| one.made <= self.at)
                .any(|(nth, _)| !took(nth))
    }

    /// Whether money of this order may be given back: a purchase was paid more than once, and nobody is at it already.
    pub(super) fn may_refund_one(self) -> bool {
        self.paid().iter().any(Paid::is_twice) && !self.is_elsewhere()
    }

    /// The same about each order alone.
    pub(super) fn each(self) -> impl Iterator<Item = Self> {
        self.orders.iter().map(move |order| Self {
            orders: std::slice::from_ref(order),
            ..self
        })
    }

    /// Whether the bank or a refund has the money of a charge: nobody else may touch it.
    pub(super) fn is_elsewhere(self) -> bool {
        self.has(&[
            ChargeStatusClass::Refunding,
            ChargeStatusClass::Disputed,
            ChargeStatusClass::ChargedBack,
        ])
    }

    /// Whether a verdict is true. Several may be: money that our books lack was also charged once.
    pub(super) fn is(self, verdict: DoubleChargeVerdict) -> bool {
        let paid = self.paid();
        let twice = paid.iter().any(Paid::is_twice);
        match verdict {
            DoubleChargeVerdict::ChargedOnce => paid.len() == 1 && !twice && !self.coming(),
            DoubleChargeVerdict::ChargedTwice => twice,
            DoubleChargeVerdict::NotCharged => paid.is_empty() && !self.coming(),
            DoubleChargeVerdict::InDoubt => paid.is_empty() && self.is_open(),
            DoubleChargeVerdict::LatentDouble => !paid.is_empty() && self.is_open(),
            DoubleChargeVerdict::PaidNotRecorded => {
                let twice = self
                    .each()
                    .any(|order| order.paid().iter().any(Paid::is_twice));
                !paid.is_empty() && !twice && !self.is_recorded()
            }
            DoubleChargeVerdict::TwoOrders => paid.len() > 1 && !twice && !self.coming(),
            DoubleChargeVerdict::NotKnown => true,
        }
    }

    /// Whether these are the charges that stand, each by one of its ids.
    pub(super) fn are(self, charges: &[ProviderRef]) -> bool {
        let standing = self.standing();
        standing.len() == charges.len()
            && standing
                .iter()
                .all(|charge| charges.iter().any(|of| charge.is_called(of)))
    }
}

impl Charge {
    pub(super) fn is_called(&self, name: &ProviderRef) -> bool {
        self.name == name.as_str() || self.alias.as_deref() == Some(name.as_str())
    }
}

impl Truth<'_> {
    /// Whether somebody asked for a refund.
    pub(super) fn refund_was_started(self) -> bool {
        let refund = |(at, turn): &(Time, Turn)| {
            *at <= self.at && matches!(turn, Turn::RefundAsked | Turn::Refunded(_))
        };
        self.charges().any(|charge| charge.life.iter().any(refund))
    }

    /// Whether something was given back.
    pub(super) fn is_refunded(self) -> bool {
        self.charges().any(|charge| {
            charge.at(self.at).is_some_and(|money| {
                money.returned > 0 || money.class == ChargeStatusClass::ChargedBack
            })
        })
    }

    pub(super) fn refunded_in_all(self) -> i64 {
        let states = self.charges().filter_map(|charge| charge.at(self.at));
        states.map(|money| money.returned).sum()
    }

    /// Whether nothing is on its way, in our books or at the provider.
    pub(super) fn is_settled(self) -> bool {
        let new = |(at, turn): &(Time, Turn)| {
            let known_after = if matches!(turn, Turn::Refunded(_)) {
                REPORT
            } else {
                FRESH
            };
            *at <= self.at && at + known_after > self.at
        };
        let has_new = self.charges().any(|charge| charge.life.iter().any(new));
        !has_new
            && !self.is_open()
            && !self.has(&[ChargeStatusClass::Refunding, ChargeStatusClass::Disputed])
    }
}
