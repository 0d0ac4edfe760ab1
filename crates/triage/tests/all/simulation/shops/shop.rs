//! A shop with one table of payments, the order that a customer asks about, and the orders around it.

use super::super::random::Dice;
use payments::evidence::{ChargeStatusClass, Refund, RefundState};
use payments::ids::ProviderRef;
use payments::payment::PaymentStatus;

/// The order that is asked about.
pub(super) const ASKED: usize = 0;

/// How long ago the customer came, in seconds.
pub(super) const VISIT: u64 = 2 * 86_400;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fate {
    Paid,
    /// The money was taken, and the row is still pending.
    Stuck,
    /// Two charges, of which the row stores the second.
    PaidTwice,
    DeclinedThenPaid,
    NeverSent,
    /// The intent still waits for the customer.
    Abandoned,
    Declined,
    /// The row says paid, and the debit failed later.
    Bounced,
    Refunded,
    /// The row says refunded, and the refund failed.
    RefundFailed,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Access {
    Right,
    TestKey,
    OtherAccount,
}

#[derive(Debug, Clone)]
pub(super) struct Row {
    pub order: usize,
    pub status: PaymentStatus,
    pub amount: i64,
    /// The index of the charge whose id it stores.
    pub charge: Option<usize>,
    pub ago: u64,
}

#[derive(Debug, Clone)]
pub(super) struct Charge {
    pub id: String,
    /// `None` for a charge of another application on the same account.
    pub order: Option<usize>,
    pub class: ChargeStatusClass,
    pub is_declined: bool,
    pub amount: i64,
    pub refunds: Vec<Refund>,
    pub ago: u64,
}

#[derive(Debug, Clone)]
pub(super) struct Shop {
    /// The prefix of the id that its rows store.
    pub stored_id: &'static str,
    /// Whether a row gets the id before the payment succeeds.
    pub stores_early: bool,
    /// The metadata key under which it sends the order.
    pub metadata_key: Option<&'static str>,
    pub has_provider_customers: bool,
    pub access: Access,
    pub fate: Fate,
    pub rows: Vec<Row>,
    pub charges: Vec<Charge>,
}

const FATES: &[(u64, Fate)] = &[
    (5, Fate::Paid),
    (3, Fate::Stuck),
    (3, Fate::PaidTwice),
    (2, Fate::DeclinedThenPaid),
    (2, Fate::NeverSent),
    (2, Fate::Abandoned),
    (2, Fate::Declined),
    (1, Fate::Bounced),
    (1, Fate::Refunded),
    (1, Fate::RefundFailed),
];

impl Shop {
    /// A shop that stores intents early, sends `order_id`, and has no orders yet.
    pub(super) fn empty(fate: Fate) -> Self {
        Self {
            stored_id: "pi",
            stores_early: true,
            metadata_key: Some("order_id"),
            has_provider_customers: false,
            access: Access::Right,
            fate,
            rows: Vec::new(),
            charges: Vec::new(),
        }
    }

    pub(super) fn random(dice: &mut Dice) -> Self {
        let keys = [
            Some("order_id"),
            Some("orderCode"),
            Some("code"),
            None,
            None,
        ];
        let mut shop = Self {
            stored_id: ["pi", "ch", "py", "cs", "in"][dice.place(5)],
            stores_early: dice.percent(50),
            metadata_key: keys[dice.place(keys.len())],
            has_provider_customers: dice.percent(40),
            access: dice.pick(&[
                (8, Access::Right),
                (1, Access::TestKey),
                (1, Access::OtherAccount),
            ]),
            ..Self::empty(dice.pick(FATES))
        };
        let has_one_price = dice.percent(60);
        let price = |dice: &mut Dice| {
            if has_one_price {
                4_900
            } else {
                dice.pick(&[(1, 1_900), (1, 4_900), (1, 12_000)])
            }
        };
        shop.add_order(shop.fate, price(dice), VISIT);
        for _ in 0..dice.between(0, 3) {
            shop.add_order(dice.pick(FATES), price(dice), VISIT - dice.between(0, 59));
        }
        if dice.percent(15) {
            shop.add_charge(None, ChargeStatusClass::Succeeded, price(dice), VISIT - 30);
        }
        if dice.percent(85) {
            shop.add_older_orders();
        }
        shop
    }

    /// Adds paid orders of earlier days, which the calibration can ask about.
    pub(super) fn add_older_orders(&mut self) {
        for day in 3..6 {
            self.add_order(Fate::Paid, 4_900, day * 86_400);
        }
    }

    pub(super) fn add_order(&mut self, fate: Fate, amount: i64, ago: u64) {
        let order = self.rows.last().map_or(ASKED, |row| row.order + 1);
        let refunded = || PaymentStatus::Unrecognised("refunded".to_owned());
        if matches!(fate, Fate::PaidTwice) {
            self.add_charge(Some(order), ChargeStatusClass::Succeeded, amount, ago);
        }
        if fate == Fate::DeclinedThenPaid {
            self.add_attempt(
                order,
                Fate::Declined,
                PaymentStatus::Failed,
                amount,
                ago + 90,
            );
        }
        let status = match fate {
            Fate::Paid | Fate::PaidTwice | Fate::DeclinedThenPaid | Fate::Bounced => {
                PaymentStatus::Succeeded
            }
            Fate::Stuck | Fate::NeverSent | Fate::Abandoned => PaymentStatus::Pending,
            Fate::Declined => PaymentStatus::Failed,
            Fate::Refunded | Fate::RefundFailed => refunded(),
        };
        self.add_attempt(order, fate, status, amount, ago);
    }

    fn add_attempt(
        &mut self,
        order: usize,
        fate: Fate,
        status: PaymentStatus,
        amount: i64,
        ago: u64,
    ) {
        let (class, refund) = match fate {
            Fate::NeverSent => (None, None),
            Fate::Abandoned | Fate::Declined | Fate::Bounced => {
                (Some(ChargeStatusClass::Open), None)
            }
            Fate::Refunded => (
                Some(ChargeStatusClass::Reversed),
                Some(RefundState::Succeeded),
            ),
            Fate::RefundFailed => (
                Some(ChargeStatusClass::Succeeded),
                Some(RefundState::Failed),
            ),
            Fate::Paid | Fate::Stuck | Fate::PaidTwice | Fate::DeclinedThenPaid => {
                (Some(ChargeStatusClass::Succeeded), None)
            }
        };
        let index = class.map(|class| self.add_charge(Some(order), class, amount, ago - 5));
        if let Some(index) = index {
            let charge = &mut self.charges[index];
            charge.is_declined = matches!(fate, Fate::Declined | Fate::Bounced);
            charge.refunds.extend(refund.map(|state| Refund {
                provider_ref: Some(ProviderRef::new(format!("re_{index}"))),
                amount: Some(amount),
                state,
                created_at: None,
            }));
        }
        let has_id =
            self.stores_early || !matches!(status, PaymentStatus::Pending | PaymentStatus::Failed);
        self.rows.push(Row {
            order,
            status,
            amount,
            charge: index.filter(|_| has_id),
            ago,
        });
    }

    pub(super) fn add_charge(
        &mut self,
        order: Option<usize>,
        class: ChargeStatusClass,
        amount: i64,
        ago: u64,
    ) -> usize {
        let index = self.charges.len();
        self.charges.push(Charge {
            id: format!("pi_{index}"),
            order,
            class,
            is_declined: false,
            amount,
            refunds: Vec::new(),
            ago,
        });
        index
    }

    /// The charges of the asked order that took money and still have it.
    pub(super) fn money_of_the_customer(&self) -> impl Iterator<Item = &str> {
        self.charges
            .iter()
            .filter(|charge| {
                charge.order == Some(ASKED) && charge.class == ChargeStatusClass::Succeeded
            })
            .map(|charge| charge.id.as_str())
    }

    /// The id of a charge as this shop stores it.
    pub(super) fn stored_form(&self, intent: &str) -> ProviderRef {
        ProviderRef::new(intent.replacen("pi", self.stored_id, 1))
    }

    pub(super) fn is_id_of(&self, id: &ProviderRef, intent: &str) -> bool {
        id.as_str() == intent || *id == self.stored_form(intent)
    }
}
