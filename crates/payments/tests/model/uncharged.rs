//! The two ways to end a record without a charge: `retry_command`, and marking it as not charged before its key expires.
//! They race with two workers that may be late or die, any number of client retries, and a new key for the same order.
//!
//! Every plan is the product's own `next_step` (`table.rs`). Of the installed functions, `steps.rs` repeats only the
//! version checks and the life of a decision, so that nothing else can hide a wrong row of the table.
//!
//! An order is charged twice *through us* if one of its charges belongs to a record that we marked as not charged for
//! any reason but a paid order, or if the command made one and no new key began after the command's start. Only the
//! service can stop a key that begins later, which [`Service::ChecksOrder`] does.
//!
//! The model assumes the following:
//! - The order is paid once, its payment rows are written first, and a recovery point never moves back.
//! - A lookup shows every charge that the provider has made for the order. A charge is paid or declined for good.
//! - Clients stop retrying before the key's margin, and the margin outlasts every worker, command and call.
//! - A command takes the service's lease before its decision ends, or never.

mod state;
mod steps;
mod table;

use std::collections::BTreeSet;

use payments::terms::SendFence;
use stateright::{Checker, HasDiscoveries, Model, Property};

use super::fence::Fence;
use super::state::{KeyAge, Point};
use state::{Decision, Mark, NewKey, State};
use steps::Action;
use table::Table;

const ONCE_THROUGH_US: &str = "no order is charged twice through us";
const ONCE: &str = "no order is charged twice by anybody";
const COMMAND_ALONE: &str = "a charge of the command is the only one of its order";
const UNSENT: &str = "a record that was marked as never sent or as expired has no charge";
const COVERED: &str = "a record that was marked beside a paid order has no charge";
const ONE_RUN: &str = "a decision is carried out at most once";
const FRESH_KEY: &str = "no retry can start within the key's margin";

const RETRY_PAYS: &str = "the command pays the order";
const RETRY_AFTER_DECLINE: &str = "the command pays the order after a new key was declined";
const MARKS_UNSENT: &str = "an unsent record of an unpaid order is marked early";
const MARKS_BESIDE_WORKER: &str = "an unsent record is marked while its late worker lives";
const MARKS_COVERED: &str = "a record that may have been sent is marked early beside a paid order";
const MARKS_EXPIRED: &str = "a record is marked after its key has expired";

const FENCES: [Fence; 3] = [Fence::Attempt, Fence::Status, Fence::WorkerLife];

/// How late a call can become a charge.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Calls {
    WithinSettleTime,
    WhileKeyLasts,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Service {
    /// Each key goes on by itself, and a new one is accepted until the order is paid.
    IgnoresOrder,
    /// No key passes `not_sent` while another key of the order is paid or in doubt.
    ChecksOrder,
}

/// A declaration that is false, or a check of ours that is removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    SendsBeforeCommit,
    CommitIgnoresStatus,
    OutlivesWorkerLife,
    CommandSendsNewKey,
    NoRecordCheck,
    NoOrderCheckAtStart,
    StartLeavesDecisionOpen,
    OtherPaymentsUnread,
}

#[derive(Debug, Clone, Copy)]
struct Shop {
    fence: Fence,
    send: SendFence,
    calls: Calls,
    service: Service,
    fault: Option<Fault>,
}

impl Shop {
    const TRUTHFUL: Self = Self {
        fence: Fence::Status,
        send: SendFence::Declared,
        calls: Calls::WhileKeyLasts,
        service: Service::IgnoresOrder,
        fault: None,
    };

    fn has(self, fault: Fault) -> bool {
        self.fault == Some(fault)
    }

    /// Searches every state. Each of these promises has to hold, and each of these events has to occur.
    fn assert_holds(self, names: &[&'static str]) {
        let checker = Search::new(self, names).checker().spawn_bfs().join();
        checker.assert_properties();
        println!("{} states: {self:?}", checker.unique_state_count());
    }

    fn assert_breaks(self, promise: &'static str) {
        let checker = Search::new(self, &[promise])
            .checker()
            .finish_when(HasDiscoveries::AnyOf(BTreeSet::from([promise])))
            .spawn_bfs()
            .join();
        let Some(path) = checker.discovery(promise) else {
            panic!("{self:?} does not break: {promise}");
        };
        println!("{self:?} breaks: {promise}\n  {:?}", path.into_actions());
    }
}

struct Search {
    shop: Shop,
    table: Table,
    properties: Vec<&'static str>,
}

impl Search {
    fn new(shop: Shop, properties: &[&'static str]) -> Self {
        Self {
            shop,
            table: Table::default(),
            properties: properties.to_vec(),
        }
    }
}

impl Model for Search {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State::FIRST_REQUEST]
    }

    fn actions(&self, _: &State, actions: &mut Vec<Action>) {
        actions.extend_from_slice(Action::ALL);
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let after = self.shop.step(*state, action, &self.table)?;
        Some(after.representative())
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let mut all = vec![
            Property::always(ONCE_THROUGH_US, |_, state: &State| {
                !state.is_charged_twice_through_us()
            }),
            Property::always(ONCE, |_, state: &State| state.order_charges() < 2),
            Property::always(COMMAND_ALONE, |_, state: &State| {
                !state.has_command_charged() || state.order_charges() == 1
            }),
            Property::always(UNSENT, |_, state: &State| !state.denies_a_charge()),
            Property::always(COVERED, |_, state: &State| {
                state.mark != Some(Mark::Covered) || state.own_charges() == 0
            }),
            Property::always(ONE_RUN, |_, state: &State| {
                state.decision != Decision::StartedTwice
            }),
            Property::always(FRESH_KEY, |_, state: &State| {
                state.decision != Decision::Open || state.key == KeyAge::Fresh
            }),
            Property::sometimes(RETRY_PAYS, |_, state: &State| {
                state.has_command_charged() && state.point == Point::Succeeded
            }),
            Property::sometimes(RETRY_AFTER_DECLINE, |_, state: &State| {
                state.has_command_charged()
                    && state.new_key == NewKey::Declined
                    && !state.started_before_new_key
            }),
            Property::sometimes(MARKS_UNSENT, |_, state: &State| {
                state.mark == Some(Mark::Unsent) && state.new_key == NewKey::Unused
            }),
            Property::sometimes(MARKS_BESIDE_WORKER, |_, state: &State| {
                state.mark == Some(Mark::Unsent) && state.has_worker()
            }),
            Property::sometimes(MARKS_COVERED, |_, state: &State| {
                state.mark == Some(Mark::Covered)
            }),
            Property::sometimes(MARKS_EXPIRED, |_, state: &State| {
                state.mark == Some(Mark::Expired)
            }),
        ];
        all.retain(|property| self.properties.contains(&property.name));
        assert_eq!(all.len(), self.properties.len());
        all
    }
}

#[test]
fn both_ways_occur_and_are_safe_however_late_a_call_arrives() {
    for fence in FENCES {
        let mut names = vec![
            ONCE_THROUGH_US,
            UNSENT,
            ONE_RUN,
            FRESH_KEY,
            RETRY_PAYS,
            RETRY_AFTER_DECLINE,
            MARKS_UNSENT,
            MARKS_COVERED,
            MARKS_EXPIRED,
        ];
        if fence != Fence::WorkerLife {
            names.push(MARKS_BESIDE_WORKER);
        }
        Shop {
            fence,
            ..Shop::TRUTHFUL
        }
        .assert_holds(&names);
    }
}

#[test]
fn marking_beside_a_paid_order_rests_on_the_settle_time() {
    for fence in FENCES {
        let shop = Shop {
            fence,
            calls: Calls::WithinSettleTime,
            ..Shop::TRUTHFUL
        };
        shop.assert_holds(&[COVERED, MARKS_COVERED]);
    }
    Shop::TRUTHFUL.assert_breaks(COVERED);
}

#[test]
fn only_the_service_can_stop_a_new_key_after_the_start() {
    let shop = Shop {
        service: Service::ChecksOrder,
        ..Shop::TRUTHFUL
    };
    shop.assert_holds(&[ONCE, RETRY_PAYS, MARKS_UNSENT]);
    Shop::TRUTHFUL.assert_breaks(COMMAND_ALONE);
}

#[test]
fn a_service_without_a_fence_is_safe_while_it_declares_none() {
    let shop = Shop {
        send: SendFence::Undeclared,
        fault: Some(Fault::SendsBeforeCommit),
        ..Shop::TRUTHFUL
    };
    shop.assert_holds(&[ONCE_THROUGH_US, UNSENT, RETRY_PAYS, MARKS_EXPIRED]);
}

#[test]
fn each_declaration_and_each_check_is_needed() {
    for (fence, fault, promise) in [
        (Fence::Status, Fault::SendsBeforeCommit, ONCE_THROUGH_US),
        (Fence::Status, Fault::CommitIgnoresStatus, ONCE_THROUGH_US),
        (
            Fence::WorkerLife,
            Fault::OutlivesWorkerLife,
            ONCE_THROUGH_US,
        ),
        (Fence::Status, Fault::CommandSendsNewKey, ONCE_THROUGH_US),
        (Fence::Status, Fault::NoRecordCheck, ONCE_THROUGH_US),
        (Fence::Status, Fault::NoOrderCheckAtStart, ONCE_THROUGH_US),
        (Fence::Status, Fault::OtherPaymentsUnread, ONCE_THROUGH_US),
        (Fence::Status, Fault::StartLeavesDecisionOpen, ONE_RUN),
    ] {
        Shop {
            fence,
            fault: Some(fault),
            ..Shop::TRUTHFUL
        }
        .assert_breaks(promise);
    }
}
