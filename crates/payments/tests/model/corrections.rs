//! A correction against everything that the customer, the shop and support can do between its plan and its write.
//!
//! The plan is the product's own `next_step`. [`Shop::refuses`] repeats the final lookup and the checks that the installed function
//! makes under its locks, as one atomic step. Each of them is also taken away once.

use payments::evidence::{ChargeStatusClass, ObservedCharge};
use payments::ids::{ProviderRef, Version};
use payments::payment::PaymentStatus;
use payments::record::{
    FinalPaymentFacts, OrderRowState, OrderStatusCategory, RecordDetail, RecordStatus,
    SiblingPayment,
};
use payments::recovery::{Case, Decision, RecoveryStep};
use payments::resume::Correction;
use payments::samples::{
    charge_matching_order_only, charge_of_sample_payment, paid_sibling_payment,
    sample_lookup_with_charges, sample_now, sample_operator_context, sample_provider_guarantees,
    seconds_before_sample_now, stuck_record_detail,
};
use payments::terms::{ColumnWriteOnResume, Corrections, ResumeExecutor};
use stateright::{Checker, Model, Property};

const WAITING_ONLY: &str = "only an order that waits becomes paid";
const PAID_ONCE: &str = "no order gets a second paid payment";
const NOT_WHILE_PAYING: &str =
    "a failure is not corrected once the customer has begun to pay again";
const KEPT_ONCE: &str = "a payment is marked as paid only while its charge is the only one kept";
const KEEPS_PAID: &str = "neither a paid payment nor one that holds money is reversed";
const PROMISES: [&str; 5] = [
    WAITING_ONLY,
    PAID_ONCE,
    NOT_WHILE_PAYING,
    KEPT_ONCE,
    KEEPS_PAID,
];

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Row {
    Open,
    Failed,
    Paid,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Order {
    Waiting,
    Paid,
    Cancelled,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Charge {
    None,
    Kept,
    Refunding,
    Refunded,
}

/// The customer's next attempt, with a new key and a row of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Retry {
    NotBegun,
    Open,
    Charged,
    Paid,
    /// It was paid at another provider, so no lookup shows it.
    PaidElsewhere,
}

impl Retry {
    fn is_paid(self) -> bool {
        matches!(self, Self::Paid | Self::PaidElsewhere)
    }
}

/// Everything that a plan can see.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct World {
    row: Row,
    order: Order,
    own: Charge,
    /// A second charge that names only the order.
    extra: Charge,
    retry: Retry,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct State {
    world: World,
    /// The planned correction, and the world that it was planned in.
    plan: Option<(Correction, World)>,
    done: Option<Correction>,
    broken: Option<&'static str>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Action {
    Becomes(World),
    Plan,
    Act,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Check {
    FinalLookUp,
    RowVersion,
    Order,
    OtherPayments,
}

/// A shop whose guard lacks this check.
struct Shop(Option<Check>);

impl Charge {
    fn successors(self) -> &'static [Self] {
        match self {
            Self::None => &[Self::Kept],
            Self::Kept => &[Self::Refunding],
            // A refund can fail.
            Self::Refunding => &[Self::Refunded, Self::Kept],
            Self::Refunded => &[],
        }
    }

    fn observe(
        self,
        build: impl Fn(ChargeStatusClass) -> ObservedCharge,
    ) -> Option<ObservedCharge> {
        let mut charge = build(match self {
            Self::None => return None,
            Self::Kept => ChargeStatusClass::Succeeded,
            Self::Refunding => ChargeStatusClass::Refunding,
            Self::Refunded => ChargeStatusClass::Reversed,
        });
        charge.money.captured = Some(charge.money.amount);
        charge.money.refunded = Some(if self == Self::Refunded {
            charge.money.amount
        } else {
            0
        });
        Some(charge)
    }
}

impl World {
    fn successors(self) -> Vec<Self> {
        let own = self.own.successors().iter();
        let extra = self.extra.successors().iter();
        let mut next: Vec<Self> = own.map(|&own| Self { own, ..self }).collect();
        next.extend(extra.map(|&extra| Self { extra, ..self }));
        let retries: &[Retry] = match self.retry {
            Retry::NotBegun => &[Retry::Open],
            Retry::Open => &[Retry::Charged, Retry::PaidElsewhere],
            Retry::Charged => &[Retry::Paid],
            Retry::Paid | Retry::PaidElsewhere => &[],
        };
        next.extend(retries.iter().map(|&retry| Self { retry, ..self }));
        // An order can also be paid outside the payments, and a late webhook can finish the row.
        if self.order == Order::Waiting {
            next.extend([Order::Paid, Order::Cancelled].map(|order| Self { order, ..self }));
        }
        if self.row == Row::Open {
            next.extend([Row::Failed, Row::Paid].map(|row| Self { row, ..self }));
        }
        next
    }

    fn charges(self) -> Vec<ObservedCharge> {
        let own = self
            .own
            .observe(|class| charge_of_sample_payment("ch_1", class));
        let extra = self.extra.observe(|class| ObservedCharge {
            reference: None,
            provider_key: None,
            ..charge_of_sample_payment("ch_2", class)
        });
        let retry = matches!(self.retry, Retry::Charged | Retry::Paid)
            .then(|| charge_matching_order_only("ch_other", ChargeStatusClass::Succeeded));
        [own, extra, retry].into_iter().flatten().collect()
    }

    fn detail(self, corrections: Corrections) -> RecordDetail {
        let mut detail = stuck_record_detail();
        detail.record.changed_at = seconds_before_sample_now(3_600);
        if self.row != Row::Open {
            let is_paid = self.row == Row::Paid;
            detail.record.status = RecordStatus::Done;
            detail.record.payment_status = Some(if is_paid {
                PaymentStatus::Succeeded
            } else {
                PaymentStatus::Failed
            });
            detail.record.provider_ref = is_paid.then(|| ProviderRef::new("ch_1"));
            detail.rows.final_payment = Some(FinalPaymentFacts::default());
        }
        if let ResumeExecutor::Function(writes) = &mut detail.mapping.adopt {
            writes.order = ColumnWriteOnResume::Written;
        }
        detail.mapping.corrections = corrections;
        detail.rows.order = Some(OrderRowState {
            tenant: None,
            may_be_held: false,
            standing: match self.order {
                Order::Waiting => OrderStatusCategory::Unpaid,
                Order::Paid => OrderStatusCategory::Paid,
                Order::Cancelled => OrderStatusCategory::Cancelled,
            },
            status: None,
            version: Some(Version::new("1")),
            must_be_paid: true,
            has_other_payment: self.retry != Retry::NotBegun,
        });
        let paid = paid_sibling_payment("pay_other", "ch_other");
        detail.siblings = match self.retry {
            Retry::NotBegun => Vec::new(),
            Retry::Open | Retry::Charged => vec![SiblingPayment {
                status: PaymentStatus::Pending,
                provider_ref: None,
                ..paid
            }],
            Retry::Paid | Retry::PaidElsewhere => vec![paid],
        };
        detail
    }

    fn decide(self, corrections: Corrections) -> Decision {
        let context = sample_operator_context();
        Case {
            detail: &self.detail(corrections),
            lookups: &[sample_lookup_with_charges(1, self.charges())],
            reported: &[],
            requested: None,
            caller: &context.operator_as_lease_holder(),
            policy: &context.policy,
            guarantees: sample_provider_guarantees(),
            now: sample_now(),
        }
        .decide()
    }

    fn correction(self) -> Option<Correction> {
        let step = self.decide(Corrections::On(Box::default())).step;
        let RecoveryStep::Correct { correction, .. } = step else {
            return None;
        };
        Some(correction)
    }

    /// Returns the promise that a correction would break if it were written now.
    fn broken_by(self, correction: Correction) -> Option<&'static str> {
        let holds_money = |charge| matches!(charge, Charge::Kept | Charge::Refunding);
        if !correction.marks_paid() {
            return (self.row == Row::Paid || self.own != Charge::Refunded).then_some(KEEPS_PAID);
        }
        // An open payment may be recorded beside its paid order, as by an ordinary resume.
        let may_be_paid = self.order == Order::Waiting
            || (self.order == Order::Paid && correction == Correction::RefundedDouble);
        let charges = [self.own, self.extra];
        let is_kept_once = charges.contains(&Charge::Kept)
            && charges.into_iter().filter(|one| holds_money(*one)).count() == 1;
        [
            (WAITING_ONLY, !may_be_paid),
            (PAID_ONCE, self.retry.is_paid()),
            (
                NOT_WHILE_PAYING,
                correction == Correction::FailedRow && self.retry != Retry::NotBegun,
            ),
            (KEPT_ONCE, !is_kept_once || self.retry == Retry::Charged),
        ]
        .into_iter()
        .find_map(|(promise, is_broken)| is_broken.then_some(promise))
    }
}

impl Shop {
    fn refuses(&self, correction: Correction, planned: World, now: World) -> bool {
        let has_rival = match correction {
            Correction::FailedRow => now.retry != Retry::NotBegun,
            Correction::WaitingOrder | Correction::RefundedDouble => now.retry.is_paid(),
            Correction::RefundedRow => false,
        };
        [
            (Check::FinalLookUp, planned.charges() != now.charges()),
            (Check::RowVersion, planned.row != now.row),
            (
                Check::Order,
                correction.marks_paid() && planned.order != now.order,
            ),
            (Check::OtherPayments, has_rival),
        ]
        .into_iter()
        .any(|(check, objects)| objects && self.0 != Some(check))
    }
}

impl Model for Shop {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let world = World {
            row: Row::Open,
            order: Order::Waiting,
            own: Charge::Kept,
            extra: Charge::None,
            retry: Retry::NotBegun,
        };
        vec![State {
            world,
            plan: None,
            done: None,
            broken: None,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.done.is_none() {
            actions.extend([Action::Plan, Action::Act]);
            actions.extend(state.world.successors().into_iter().map(Action::Becomes));
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let State { world, plan, .. } = *state;
        Some(match action {
            Action::Becomes(world) => State { world, ..*state },
            Action::Plan => State {
                plan: Some((world.correction()?, world)),
                ..*state
            },
            Action::Act => {
                let (correction, planned) = plan?;
                let is_written = !self.refuses(correction, planned, world);
                State {
                    world,
                    plan: None,
                    done: is_written.then_some(correction),
                    broken: world.broken_by(correction).filter(|_| is_written),
                }
            }
        })
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(WAITING_ONLY, |_, state: &State| {
                state.broken != Some(WAITING_ONLY)
            }),
            Property::always(PAID_ONCE, |_, state: &State| {
                state.broken != Some(PAID_ONCE)
            }),
            Property::always(NOT_WHILE_PAYING, |_, state: &State| {
                state.broken != Some(NOT_WHILE_PAYING)
            }),
            Property::always(KEPT_ONCE, |_, state: &State| {
                state.broken != Some(KEPT_ONCE)
            }),
            Property::always(KEEPS_PAID, |_, state: &State| {
                state.broken != Some(KEEPS_PAID)
            }),
            Property::always(
                "the guard accepts every fresh plan",
                |shop: &Self, state: &State| {
                    let is_fresh = |(_, planned): &(Correction, World)| *planned == state.world;
                    let fresh = state.plan.filter(is_fresh);
                    fresh.is_none_or(|(correction, world)| !shop.refuses(correction, world, world))
                },
            ),
            Property::always(
                "with corrections off, each is withheld",
                |_, state: &State| {
                    state.plan.is_some() || {
                        let off = state.world.decide(Corrections::Off);
                        let is_refused = matches!(off.step, RecoveryStep::Refuse(_));
                        off.withheld == state.world.correction()
                            && (off.withheld.is_none() || is_refused)
                    }
                },
            ),
            Property::sometimes("a failure is corrected", |_, state: &State| {
                state.done == Some(Correction::FailedRow)
            }),
            Property::sometimes("a waiting order is paid", |_, state: &State| {
                state.done == Some(Correction::WaitingOrder)
            }),
            Property::sometimes("a refunded payment is reversed", |_, state: &State| {
                state.done == Some(Correction::RefundedRow)
            }),
            Property::sometimes("a double charge ends", |_, state: &State| {
                state.done == Some(Correction::RefundedDouble)
            }),
        ]
    }
}

#[test]
fn nothing_that_happens_around_a_correction_breaks_a_promise() {
    let checker = Shop(None).checker().spawn_bfs().join();
    checker.assert_properties();
    println!(
        "{} states: every property holds",
        checker.unique_state_count()
    );
}

#[test]
fn each_check_of_a_correction_is_needed() {
    let needed = [
        Check::Order,
        Check::OtherPayments,
        Check::OtherPayments,
        Check::FinalLookUp,
        Check::RowVersion,
    ];
    for (check, promise) in needed.into_iter().zip(PROMISES) {
        let checker = Shop(Some(check)).checker().spawn_bfs().join();
        assert!(
            checker.discovery(promise).is_some(),
            "without {check:?}: {promise}"
        );
    }
}
