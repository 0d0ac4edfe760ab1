//! A simulated shop: how it is built, and what happened to each of its orders.

use fastrand::Rng;

pub const HOUR: i64 = 3_600;

/// Every shop begins with this many orders that were simply paid.
pub const USUAL_ORDERS: usize = 6;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Provider {
    /// It has a filtered list, and a search whose index lags.
    Stripe,
    /// It has only a list without a filter.
    Mollie,
    /// It has a filtered list, and keeps its disputes in a list of their own.
    Razorpay,
}

/// The kind of id that the shop's rows store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoredId {
    Payment,
    /// A Checkout Session at Stripe, or an order at Mollie.
    Checkout,
    /// A payment link at Mollie, which its payment does not name.
    Link,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Weather {
    Fine,
    NoSearch,
    Outage,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Records {
    None,
    IdempotencyKeys,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Story {
    Paid,
    PaidAfterDecline,
    Declined,
    Held,
    HoldExpiring,
    HoldLapsed,
    LostWebhook,
    /// The attempt in our rows was declined. The customer paid through a link hours later.
    PaidByLink,
    PaidAgainHoursLater,
    /// The second charge is too new for a search index.
    PaidAgainJustNow,
    PaidButCancelled,
    ChargedBack,
    /// The shop has no place to book a refund.
    Refunded,
    RefundedAndCancelled,
    /// Two rows are paid, and the second charge was refunded long ago.
    OldDoubleRefunded,
    PaidInParts,
    /// A further charge of EUR 1 tested the card.
    CardVerified,
    PaidAgainLess,
    /// The row is open, and one of its order's two charges is larger than the price.
    OpenAndChargedTwice,
    PaidTwiceInRows,
    TimeoutBookedAsDecline,
    OrderWaits,
    RefundedWhileOpen,
    HoldOnFailedRow,
    Disputed,
}

const HEALTHY: [Story; 8] = [
    Story::Refunded,
    Story::RefundedAndCancelled,
    Story::OldDoubleRefunded,
    Story::PaidInParts,
    Story::Paid,
    Story::PaidAfterDecline,
    Story::Declined,
    Story::Held,
];

const TROUBLED: [Story; 17] = [
    Story::CardVerified,
    Story::PaidAgainLess,
    Story::OpenAndChargedTwice,
    Story::PaidTwiceInRows,
    Story::TimeoutBookedAsDecline,
    Story::OrderWaits,
    Story::RefundedWhileOpen,
    Story::HoldOnFailedRow,
    Story::Disputed,
    Story::HoldExpiring,
    Story::HoldLapsed,
    Story::LostWebhook,
    Story::PaidByLink,
    Story::PaidAgainHoursLater,
    Story::PaidAgainJustNow,
    Story::PaidButCancelled,
    Story::ChargedBack,
];

impl Story {
    /// The exit code of `check` in a shop where only this has happened.
    pub fn exit_code(self) -> i32 {
        match self {
            Self::Paid
            | Self::PaidAfterDecline
            | Self::Declined
            | Self::Held
            | Self::Refunded
            | Self::RefundedAndCancelled
            | Self::OldDoubleRefunded
            | Self::PaidInParts => 0,
            Self::HoldExpiring
            | Self::ChargedBack
            | Self::HoldOnFailedRow
            | Self::Disputed
            | Self::RefundedWhileOpen => 1,
            Self::HoldLapsed
            | Self::CardVerified
            | Self::PaidAgainLess
            | Self::OpenAndChargedTwice
            | Self::PaidTwiceInRows
            | Self::TimeoutBookedAsDecline
            | Self::OrderWaits
            | Self::LostWebhook
            | Self::PaidByLink
            | Self::PaidAgainHoursLater
            | Self::PaidAgainJustNow
            | Self::PaidButCancelled => 2,
        }
    }

    /// The verdicts that help support.
    pub fn verdicts(self) -> &'static [&'static str] {
        match self {
            Self::Paid
            | Self::PaidAfterDecline
            | Self::OldDoubleRefunded
            | Self::PaidInParts
            | Self::CardVerified => &["charged_once"],
            // An order that counts as paid is never called not charged.
            Self::HoldLapsed => &["in_doubt", "not_known"],
            Self::Declined
            | Self::ChargedBack
            | Self::Refunded
            | Self::RefundedAndCancelled
            | Self::RefundedWhileOpen => &["not_charged"],
            Self::Held | Self::HoldExpiring | Self::HoldOnFailedRow => &["in_doubt", "not_charged"],
            Self::Disputed => &["charged_once", "not_charged"],
            Self::LostWebhook
            | Self::PaidByLink
            | Self::PaidButCancelled
            | Self::TimeoutBookedAsDecline
            | Self::OrderWaits => &["paid_not_recorded"],
            Self::PaidAgainHoursLater
            | Self::PaidAgainJustNow
            | Self::PaidAgainLess
            | Self::OpenAndChargedTwice
            | Self::PaidTwiceInRows => &["charged_twice"],
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChargeState {
    Paid,
    Cancelled,
    Held {
        expires_in: i64,
    },
    ChargedBack,
    Disputed,
    Refunded,
    /// Only Stripe shows a refund that is not final.
    RefundPending,
    RefundFailed,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trace {
    /// A payment row with this status stores the charge's id.
    Stored(&'static str),
    /// The row was written, and the provider's response never arrived.
    RowWithoutId,
    NoRow,
}

#[derive(Debug, Clone)]
pub struct Attempt {
    /// A name that is unique in the shop. The ids of the row and the charge are made from it.
    pub name: String,
    pub seconds_ago: i64,
    pub cents: i64,
    pub state: ChargeState,
    pub trace: Trace,
}

#[derive(Debug, Clone)]
pub struct Order {
    pub number: usize,
    pub story: Story,
    pub cents: i64,
    pub seconds_ago: i64,
    pub status: &'static str,
    pub attempts: Vec<Attempt>,
}

impl Order {
    fn draw(number: usize, story: Story, rng: &mut Rng) -> Self {
        use ChargeState::{Cancelled, ChargedBack, Disputed, Held, Paid, Refunded};
        use Trace::{NoRow, RowWithoutId, Stored};
        // Razorpay states no expiry, and its holds last three days.
        let youngest = if story == Story::HoldExpiring { 50 } else { 12 };
        let oldest = if story == Story::Held { 44 } else { 60 };
        let ago = rng.i64(youngest * HOUR..oldest * HOUR);
        let later = ago - rng.i64(2 * HOUR..11 * HOUR);
        let paid = (ago, Paid, Stored("paid"));
        let declined = (ago, Cancelled, Stored("failed"));
        let held = |expires_in| (ago, Held { expires_in }, Stored("authorized"));
        let (status, attempts) = match story {
            Story::Paid => ("paid", vec![paid]),
            Story::PaidAfterDecline => ("paid", vec![declined, (later, Paid, Stored("paid"))]),
            Story::Declined => ("unpaid", vec![declined]),
            Story::Held => ("paid", vec![held(96 * HOUR)]),
            Story::HoldExpiring => ("paid", vec![held(5 * HOUR)]),
            Story::HoldLapsed => ("paid", vec![(ago, Cancelled, Stored("authorized"))]),
            Story::LostWebhook => ("unpaid", vec![(ago, Paid, RowWithoutId)]),
            Story::PaidByLink => ("unpaid", vec![declined, (later, Paid, NoRow)]),
            Story::PaidAgainHoursLater => ("paid", vec![paid, (later, Paid, NoRow)]),
            Story::PaidAgainJustNow => ("paid", vec![paid, (40, Paid, NoRow)]),
            Story::PaidButCancelled => ("cancelled", vec![paid]),
            Story::ChargedBack => ("paid", vec![(ago, ChargedBack, Stored("paid"))]),
            Story::Disputed => ("paid", vec![(ago, Disputed, Stored("paid"))]),
            Story::Refunded => ("paid", vec![(ago, Refunded, Stored("paid"))]),
            Story::RefundedAndCancelled => ("cancelled", vec![(ago, Refunded, Stored("paid"))]),
            Story::OldDoubleRefunded => ("paid", vec![paid, (later, Refunded, Stored("paid"))]),
            Story::PaidInParts | Story::CardVerified | Story::PaidAgainLess => {
                ("paid", vec![paid, (ago - 90, Paid, NoRow)])
            }
            Story::OpenAndChargedTwice => (
                "unpaid",
                vec![(ago, Paid, RowWithoutId), (ago - 90, Paid, NoRow)],
            ),
            Story::PaidTwiceInRows => ("paid", vec![paid, (later, Paid, Stored("paid"))]),
            Story::TimeoutBookedAsDecline => ("unpaid", vec![(ago, Paid, Stored("failed"))]),
            Story::OrderWaits => ("unpaid", vec![paid]),
            Story::RefundedWhileOpen => ("unpaid", vec![(ago, Refunded, RowWithoutId)]),
            Story::HoldOnFailedRow => (
                "unpaid",
                vec![(
                    ago,
                    Held {
                        expires_in: 96 * HOUR,
                    },
                    Stored("failed"),
                )],
            ),
        };
        // Few prices, so that many orders cost the same.
        let price = rng.choice([1_900, 4_900]).unwrap();
        let attempt = |(nth, (seconds_ago, state, trace))| Attempt {
            cents: match (story, nth) {
                (Story::PaidInParts, 0) => price - 900,
                (Story::PaidInParts | Story::PaidAgainLess, 1) => 900,
                (Story::CardVerified, 1) => 100,
                (Story::OpenAndChargedTwice, 1) => price + 500,
                _ => price,
            },
            name: format!("o{number}a{nth}"),
            seconds_ago,
            state,
            trace,
        };
        Self {
            number,
            story,
            cents: price,
            seconds_ago: ago + 60,
            status,
            attempts: attempts.into_iter().enumerate().map(attempt).collect(),
        }
    }

    pub fn id(&self) -> usize {
        self.number + 1
    }

    pub fn code(&self) -> String {
        format!("ORD-7{:03}", self.number)
    }

    /// The money that the shop still has.
    pub fn kept(&self) -> i64 {
        let holding = self.attempts.iter().filter(|one| {
            matches!(
                one.state,
                ChargeState::Paid | ChargeState::RefundFailed | ChargeState::Disputed
            )
        });
        holding.map(|one| one.cents).sum()
    }

    /// The charge that pays a second time, if there is one.
    pub fn extra_charge(&self) -> Option<&Attempt> {
        let is_twice = self.story.verdicts() == ["charged_twice"];
        self.attempts.last().filter(|_| is_twice)
    }
}

#[derive(Debug, Clone)]
pub struct Shop {
    pub seed: u64,
    pub provider: Provider,
    pub stored_id: StoredId,
    pub weather: Weather,
    pub records: Records,
    pub checks_first: bool,
    pub orders: Vec<Order>,
}

impl Shop {
    pub fn draw(seed: u64) -> Self {
        let mut rng = Rng::with_seed(seed);
        let provider = rng
            .choice([Provider::Stripe, Provider::Mollie, Provider::Razorpay])
            .unwrap();
        let weather = match rng.u8(..8) {
            0 => Weather::Outage,
            1 if provider == Provider::Stripe => Weather::NoSearch,
            _ => Weather::Fine,
        };
        let mut stories = rng.choose_multiple(HEALTHY, 2);
        let troubles = rng.usize(..4);
        stories.extend(rng.choose_multiple(TROUBLED, troubles));
        Self {
            seed,
            weather,
            ..Self::telling(provider, &stories, &mut rng)
        }
    }

    /// Returns the shops from this seed on in which something went wrong, and whose provider answers.
    pub fn with_incidents(first_seed: u64) -> impl Iterator<Item = Self> {
        (first_seed..).map(Self::draw).filter(|shop| {
            let mut stories = shop.orders.iter().map(|order| order.story);
            shop.weather != Weather::Outage && stories.any(|story| story.exit_code() != 0)
        })
    }

    /// Returns a shop in fine weather whose last order, and no other, is in trouble. Half of these shops are at Stripe.
    pub fn with_one_trouble(seed: u64) -> Self {
        let mut rng = Rng::with_seed(seed);
        let providers = [
            Provider::Stripe,
            Provider::Stripe,
            Provider::Mollie,
            Provider::Razorpay,
        ];
        let provider = rng.choice(providers).unwrap();
        let story = rng.choice(TROUBLED).unwrap();
        Self::with_story(provider, story, seed)
    }

    pub fn with_story(provider: Provider, story: Story, seed: u64) -> Self {
        Self {
            seed,
            ..Self::telling(provider, &[story], &mut Rng::with_seed(seed))
        }
    }

    /// Returns a shop in fine weather that has every story at once.
    pub fn with_every_story(provider: Provider, seed: u64) -> Self {
        let stories = [HEALTHY.as_slice(), TROUBLED.as_slice()].concat();
        Self {
            seed,
            ..Self::telling(provider, &stories, &mut Rng::with_seed(seed))
        }
    }

    fn telling(provider: Provider, stories: &[Story], rng: &mut Rng) -> Self {
        let usual = [Story::Paid; USUAL_ORDERS].into_iter();
        let orders = usual.chain(stories.iter().copied()).enumerate();
        Self {
            seed: 0,
            provider,
            weather: Weather::Fine,
            records: rng
                .choice([Records::None, Records::IdempotencyKeys])
                .unwrap(),
            checks_first: rng.bool(),
            orders: orders
                .map(|(number, story)| Order::draw(number, story, rng))
                .collect(),
            stored_id: match (rng.u8(..3), provider) {
                (1, Provider::Stripe | Provider::Mollie) => StoredId::Checkout,
                (2, Provider::Mollie) => StoredId::Link,
                _ => StoredId::Payment,
            },
        }
    }

    pub fn name(&self) -> String {
        format!(
            "seed {} ({:?}, {:?}, {:?}, {:?})",
            self.seed, self.provider, self.stored_id, self.weather, self.records
        )
    }

    pub fn attempts(&self) -> impl Iterator<Item = (&Order, &Attempt)> {
        let orders = self.orders.iter();
        orders.flat_map(|order| order.attempts.iter().map(move |attempt| (order, attempt)))
    }
}
