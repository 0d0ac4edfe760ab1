//! A resume against everything that can happen to the order and to the record's expiry between its plan and its write.
//!
//! The plan is the product's own `next_step` and `ResumeEffectOnOrder`. [`Shop::act`] repeats `unstuck.check_order`, `service_objection` and
//! `unstuck.require_served` as one atomic step, because they run under the locks. Each of them is also taken away once.

use payments::evidence::ChargeStatusClass;
use payments::ids::Version;
use payments::payment::PaymentStatus;
use payments::record::{OrderRowState, OrderStatusCategory, ResumeEffectOnOrder, SiblingPayment};
use payments::recovery::{Case, RecoveryStep};
use payments::samples::{
    charge_of_sample_payment, paid_sibling_payment, sample_lookup_with_charges, sample_now,
    sample_operator_context, sample_provider_guarantees, seconds_before_sample_now,
    stuck_record_detail,
};
use payments::terms::{ColumnWriteOnResume, ResumeExecutor};
use payments::time::Seconds;
use stateright::{Checker, Model, Property};

const KEEPS_PAID: &str = "a paid or shipped order is never failed or moved back";
const KEEPS_CANCELLED: &str = "a cancelled order never becomes paid";
const PAID_ONCE: &str = "a resume never pays an order a second time";
const SERVED: &str = "after a resume the order is paid and the record is replayed";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Order {
    Unpaid,
    PaymentFailed,
    Paid,
    Shipped,
    Cancelled,
}

/// Another card that the customer tries for the same order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum OtherCard {
    Unused,
    Pending,
    /// Its payment has succeeded. The order is updated in a later transaction.
    Succeeded,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct Plan {
    adopts: bool,
    writes_order: bool,
    has_order_changed: bool,
}

/// What `[finish]` sets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct Finish {
    writes_order: bool,
    renews_expiry: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct State {
    finish: Finish,
    charge: ChargeStatusClass,
    order: Order,
    other: OtherCard,
    is_expired: bool,
    plan: Option<Plan>,
    is_done: bool,
    broken: Option<&'static str>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Action {
    OrderBecomes(Order),
    OtherBecomes(OtherCard),
    Expire,
    Plan,
    Act,
}

/// The check that the installed function lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Without {
    Nothing,
    OrderCheck,
    PayerCheck,
    ServedCheck,
}

struct Shop(Without);

fn is_paid(order: Order) -> bool {
    matches!(order, Order::Paid | Order::Shipped)
}

fn plan(state: State) -> Option<Plan> {
    let write = |is_written| {
        if is_written {
            ColumnWriteOnResume::Written
        } else {
            ColumnWriteOnResume::None
        }
    };
    let mut detail = stuck_record_detail();
    let ResumeExecutor::Function(mut writes) = detail.mapping.adopt else {
        unreachable!("the sample is finished by the function");
    };
    writes.order = write(state.finish.writes_order);
    writes.expiry = write(state.finish.renews_expiry);
    detail.mapping.adopt = ResumeExecutor::Function(writes);
    detail.mapping.fail = ResumeExecutor::Function(writes);
    detail.rows.expires_at = Some(if state.is_expired {
        seconds_before_sample_now(1)
    } else {
        Seconds(60).after(sample_now())
    });
    detail.rows.order = Some(OrderRowState {
        tenant: None,
        may_be_held: false,
        standing: match state.order {
            Order::Unpaid | Order::PaymentFailed => OrderStatusCategory::Unpaid,
            Order::Paid => OrderStatusCategory::Paid,
            Order::Shipped => OrderStatusCategory::Later,
            Order::Cancelled => OrderStatusCategory::Cancelled,
        },
        status: None,
        version: state.finish.writes_order.then(|| Version::new("1")),
        must_be_paid: true,
        has_other_payment: state.other != OtherCard::Unused,
    });
    let sibling = paid_sibling_payment("pay_other", "ch_other");
    detail.siblings = match state.other {
        OtherCard::Unused => Vec::new(),
        OtherCard::Pending => vec![SiblingPayment {
            status: PaymentStatus::Pending,
            provider_ref: None,
            ..sibling
        }],
        OtherCard::Succeeded => vec![sibling],
    };
    let (context, evidence) = (
        sample_operator_context(),
        [sample_lookup_with_charges(
            1,
            vec![charge_of_sample_payment("ch_1", state.charge)],
        )],
    );
    let step = Case {
        detail: &detail,
        lookups: &evidence,
        reported: &[],
        requested: None,
        caller: &context.operator_as_lease_holder(),
        policy: &context.policy,
        guarantees: sample_provider_guarantees(),
        now: sample_now(),
    }
    .decide()
    .step;
    let adopts = matches!(step, RecoveryStep::Adopt { .. });
    let effect = if adopts {
        ResumeEffectOnOrder::for_marking_paid(&detail.mapping, &detail.rows, writes)
    } else {
        ResumeEffectOnOrder::for_marking_failed(&detail.rows, writes)
    };
    (adopts || matches!(step, RecoveryStep::FinishAsFailed { .. })).then(|| Plan {
        adopts,
        writes_order: effect.is_some_and(|effect| effect.order_version_to_write().is_some()),
        has_order_changed: false,
    })
}

impl Shop {
    /// Returns the state after the write, or `None` if the function refuses it.
    fn act(&self, before: State, plan: Plan) -> Option<State> {
        let checks_order = self.0 != Without::OrderCheck;
        let is_unpaid = matches!(before.order, Order::Unpaid | Order::PaymentFailed);
        let is_stale = plan.writes_order
            && (plan.has_order_changed || (!plan.adopts && before.other != OtherCard::Unused));
        let pays_twice = plan.adopts && before.other == OtherCard::Succeeded;
        if (checks_order && (is_stale || (plan.adopts && before.order == Order::Cancelled)))
            || (pays_twice && self.0 != Without::PayerCheck)
        {
            return None;
        }
        let order = match (plan.writes_order, plan.adopts) {
            (true, true) if is_unpaid || !checks_order => Order::Paid,
            (true, false) => Order::PaymentFailed,
            (true, true) | (false, _) => before.order,
        };
        let is_expired = before.is_expired && !before.finish.renews_expiry;
        let is_unserved = is_expired || (plan.adopts && !is_paid(order));
        if is_unserved && self.0 != Without::ServedCheck {
            return None;
        }
        let harms_payer =
            is_paid(before.order) || (before.other == OtherCard::Succeeded && !plan.adopts);
        let promises = [
            (KEEPS_PAID, harms_payer && order != before.order),
            (
                KEEPS_CANCELLED,
                before.order == Order::Cancelled && order != before.order,
            ),
            (PAID_ONCE, pays_twice),
            (SERVED, is_unserved),
        ];
        let broken = promises
            .into_iter()
            .find_map(|(name, is_broken)| is_broken.then_some(name));
        Some(State {
            order,
            is_expired,
            plan: None,
            is_done: true,
            broken,
            ..before
        })
    }
}

impl Model for Shop {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let mut states = Vec::new();
        for charge in [ChargeStatusClass::Succeeded, ChargeStatusClass::Failed] {
            for (writes_order, renews_expiry) in
                [(true, true), (true, false), (false, true), (false, false)]
            {
                states.push(State {
                    finish: Finish {
                        writes_order,
                        renews_expiry,
                    },
                    charge,
                    order: Order::Unpaid,
                    other: OtherCard::Unused,
                    is_expired: false,
                    plan: None,
                    is_done: false,
                    broken: None,
                });
            }
        }
        states
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.is_done {
            return;
        }
        actions.extend([
            Action::Expire,
            Action::Plan,
            Action::Act,
            Action::OrderBecomes(Order::Cancelled),
        ]);
        // An order can also be paid outside the payments, such as by a bank transfer.
        actions.extend(match state.order {
            Order::Unpaid | Order::PaymentFailed => Some(Action::OrderBecomes(Order::Paid)),
            Order::Paid => Some(Action::OrderBecomes(Order::Shipped)),
            Order::Shipped | Order::Cancelled => None,
        });
        actions.extend(match state.other {
            OtherCard::Unused => Some(Action::OtherBecomes(OtherCard::Pending)),
            OtherCard::Pending => Some(Action::OtherBecomes(OtherCard::Succeeded)),
            OtherCard::Succeeded => None,
        });
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let state = *state;
        Some(match action {
            Action::OrderBecomes(order) => State {
                order,
                plan: state.plan.map(|plan| Plan {
                    has_order_changed: true,
                    ..plan
                }),
                ..state
            },
            Action::OtherBecomes(other) => State { other, ..state },
            Action::Expire => State {
                is_expired: true,
                ..state
            },
            Action::Plan => State {
                plan: plan(state),
                ..state
            },
            Action::Act => self.act(state, state.plan?).unwrap_or(State {
                plan: None,
                ..state
            }),
        })
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(KEEPS_PAID, |_, state: &State| {
                state.broken != Some(KEEPS_PAID)
            }),
            Property::always(KEEPS_CANCELLED, |_, state: &State| {
                state.broken != Some(KEEPS_CANCELLED)
            }),
            Property::always(PAID_ONCE, |_, state: &State| {
                state.broken != Some(PAID_ONCE)
            }),
            Property::always(SERVED, |_, state: &State| state.broken != Some(SERVED)),
            Property::always(
                "the function accepts every fresh plan",
                |shop: &Self, state: &State| {
                    state.is_done
                        || plan(*state).is_none_or(|plan| shop.act(*state, plan).is_some())
                },
            ),
            Property::sometimes("an expired record is paid", |_, state: &State| {
                state.is_expired && plan(*state).is_some_and(|plan| plan.adopts)
            }),
            Property::sometimes("an unpaid order is failed", |_, state: &State| {
                state.order == Order::PaymentFailed
            }),
            Property::sometimes(
                "a decline is finished beside a paid order",
                |_, state: &State| {
                    state.is_done
                        && state.charge == ChargeStatusClass::Failed
                        && is_paid(state.order)
                },
            ),
        ]
    }
}

#[test]
fn no_change_of_the_order_or_the_expiry_breaks_a_promise() {
    let checker = Shop(Without::Nothing).checker().spawn_bfs().join();
    checker.assert_properties();
    println!(
        "{} states: every property holds",
        checker.unique_state_count()
    );
}

#[test]
fn each_check_under_the_lock_is_needed() {
    for (without, promise) in [
        (Without::OrderCheck, KEEPS_PAID),
        (Without::OrderCheck, KEEPS_CANCELLED),
        (Without::PayerCheck, PAID_ONCE),
        (Without::ServedCheck, SERVED),
    ] {
        let checker = Shop(without).checker().spawn_bfs().join();
        assert!(
            checker.discovery(promise).is_some(),
            "without {without:?}: {promise}"
        );
    }
}
