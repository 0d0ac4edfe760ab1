//! What the service, the provider, the clock and the operator can do, as one atomic step each.
//!
//! A plan or a decision that a version check will refuse is dropped at the write that outdates it. An operator who is
//! killed simply takes no further step.

use payments::resume::UnchargedStep;
use payments::terms::SendFence;

use super::state::{Charge, Decision, InFlight, Mark, NewKey, Plan, Sender, State, Task};
use super::table::Table;
use super::{Calls, Fault, Service, Shop};
use crate::decide::Next;
use crate::fence::Fence;
use crate::state::{KeyAge, Lease, Point};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    TakeLease(Sender),
    Work(usize),
    Die(usize),
    Charge(Sender),
    Decline(Sender),
    LoseCall(Sender),
    NewKey(NewKey),
    Tick,
    AgeKey,
    LookUp,
    Plan(UnchargedStep),
    Apply,
    StartCommand,
    EndDecision,
}

impl Action {
    pub const ALL: &[Self] = &[
        Self::TakeLease(Sender::Client),
        Self::TakeLease(Sender::Command),
        Self::Work(0),
        Self::Work(1),
        Self::Die(0),
        Self::Die(1),
        Self::Charge(Sender::Client),
        Self::Charge(Sender::Command),
        Self::Decline(Sender::Client),
        Self::Decline(Sender::Command),
        Self::LoseCall(Sender::Client),
        Self::LoseCall(Sender::Command),
        Self::NewKey(NewKey::Open),
        Self::NewKey(NewKey::Charged),
        Self::NewKey(NewKey::Paid),
        Self::NewKey(NewKey::Declined),
        Self::NewKey(NewKey::TimedOut),
        Self::NewKey(NewKey::ChargedAfterTimeout),
        Self::Tick,
        Self::AgeKey,
        Self::LookUp,
        Self::Plan(UnchargedStep::LetRetry),
        Self::Plan(UnchargedStep::NotCharged),
        Self::Apply,
        Self::StartCommand,
        Self::EndDecision,
    ];
}

impl Shop {
    /// Returns the state after the action, or `None` if the action is not possible.
    pub fn step(self, mut state: State, action: Action, table: &Table) -> Option<State> {
        match action {
            Action::TakeLease(sender) => self.take_lease(state, sender),
            Action::Work(worker) => self.work(state, worker),
            Action::Die(worker) => {
                state.workers[worker].take()?;
                Some(state)
            }
            Action::Charge(sender) => self.end_call(state, sender, Some(Charge::PaidBy(sender))),
            Action::Decline(sender) => self.end_call(state, sender, Some(Charge::Declined)),
            Action::LoseCall(sender) => self.end_call(state, sender, None),
            Action::NewKey(next) => self.advance_new_key(state, next),
            Action::Tick => self.tick(state),
            Action::AgeKey => age_key(state),
            Action::LookUp => {
                state.lookups[1] = Some(state.look_up());
                Some(state)
            }
            Action::Plan(step) => self.plan(state, step, table),
            Action::Apply => self.apply(state),
            Action::StartCommand => self.start_command(state),
            Action::EndDecision => end_decision(state),
        }
    }

    fn take_lease(self, mut state: State, sender: Sender) -> Option<State> {
        if state.point.is_done() || state.lease != Lease::Over {
            return None;
        }
        match sender {
            Sender::Client if state.key == KeyAge::Fresh => {}
            // The real decision stays taken for longer, which only forbids more.
            Sender::Command if state.decision == Decision::Started => {
                state.decision = Decision::None;
            }
            Sender::Client | Sender::Command => return None,
        }
        if self.fence == Fence::Attempt {
            // A former owner's next write fails, but nothing stops its call.
            for worker in &mut state.workers {
                worker.take_if(|task| !matches!(task, Task::Call(_)));
            }
        }
        let idle = state.workers.iter_mut().find(|task| task.is_none())?;
        *idle = Some(Task::CommitPoint(sender));
        state.lease = Lease::Worker;
        Some(self.after_record_write(after_attempt(state)))
    }

    fn work(self, mut state: State, worker: usize) -> Option<State> {
        match state.workers[worker].take()? {
            Task::CommitPoint(sender) => {
                state.workers[worker] = Some(Task::Call(sender));
                self.commit_point(state)
            }
            Task::Call(sender) => {
                if self.calls == Calls::WithinSettleTime && state.quiet > self.fence.life() {
                    return None;
                }
                state.workers[worker] = Some(Task::Finish);
                *state.in_flight.of(sender) = true;
                Some(state)
            }
            Task::Finish if state.point.is_done() => None,
            Task::Finish => {
                state.point = match state.charge? {
                    Charge::Declined => Point::Failed,
                    Charge::PaidBy(_) => Point::Succeeded,
                };
                Some(self.after_record_write(state))
            }
        }
    }

    fn commit_point(self, mut state: State) -> Option<State> {
        if self.service == Service::ChecksOrder
            && !matches!(state.new_key, NewKey::Unused | NewKey::Declined)
        {
            return None;
        }
        if state.point.is_done() {
            let is_unguarded =
                self.fence == Fence::WorkerLife || self.has(Fault::CommitIgnoresStatus);
            return is_unguarded.then_some(state);
        }
        if self.has(Fault::SendsBeforeCommit) || state.point == Point::Called {
            return Some(state);
        }
        state.point = Point::Called;
        Some(self.after_record_write(state))
    }

    fn end_call(self, mut state: State, sender: Sender, result: Option<Charge>) -> Option<State> {
        if !std::mem::take(state.in_flight.of(sender)) {
            return None;
        }
        if sender == Sender::Command && self.has(Fault::CommandSendsNewKey) {
            state.stray_charge = state.stray_charge.or(result);
        } else {
            state.charge = state.charge.or(result);
        }
        Some(state)
    }

    fn advance_new_key(self, mut state: State, next: NewKey) -> Option<State> {
        let is_turned_away = state.point == Point::Succeeded
            || (self.service == Service::ChecksOrder && state.point == Point::Called);
        match (std::mem::replace(&mut state.new_key, next), next) {
            (NewKey::Unused, NewKey::Open) if !is_turned_away => {
                Some(self.after_order_write(state))
            }
            (NewKey::Open, NewKey::Declined | NewKey::TimedOut)
            | (NewKey::Charged, NewKey::Paid) => Some(self.after_order_write(state)),
            (NewKey::Open, NewKey::Charged) | (NewKey::TimedOut, NewKey::ChargedAfterTimeout) => {
                Some(state)
            }
            _ => None,
        }
    }

    /// Ends the lease, or lets one settle time pass after it.
    fn tick(self, mut state: State) -> Option<State> {
        if state.lease == Lease::Worker {
            state.lease = Lease::Over;
            return Some(state);
        }
        if self.calls == Calls::WithinSettleTime
            && state.quiet == self.fence.life()
            && state.in_flight != InFlight::NONE
        {
            return None;
        }
        if self.fence == Fence::WorkerLife && !self.has(Fault::OutlivesWorkerLife) {
            state.workers = [None; 2];
        }
        state.quiet = self.fence.longest_quiet().min(state.quiet + 1);
        state.lookups = [state.lookups[1], None];
        state.plan = None;
        Some(state)
    }

    fn plan(self, mut state: State, step: UnchargedStep, table: &Table) -> Option<State> {
        if state.decision != Decision::None {
            return None;
        }
        state.plan = match table.next(self, state, step) {
            Next::LetRetry => Some(Plan::Retry),
            Next::NotCharged => Some(Plan::NotCharged(self.ground_for_mark(state))),
            Next::LookUp
            | Next::Wait
            | Next::Adopt { .. }
            | Next::Fail
            | Next::Nothing
            | Next::Refuse(_) => return None,
        };
        Some(state)
    }

    /// An early mark that has no ground at all is held to the strictest promise, which is that of an unsent record.
    fn ground_for_mark(self, state: State) -> Mark {
        let is_fenced = self.send == SendFence::Declared && state.point == Point::Created;
        if state.key == KeyAge::LongForgotten {
            Mark::Expired
        } else if state.new_key == NewKey::Paid && !is_fenced {
            Mark::Covered
        } else {
            Mark::Unsent
        }
    }

    fn apply(self, mut state: State) -> Option<State> {
        match state.plan.take()? {
            Plan::Retry => state.decision = Decision::Open,
            Plan::NotCharged(mark) => {
                state.point = Point::Failed;
                state.mark = Some(mark);
                state = self.after_record_write(state);
            }
        }
        Some(state)
    }

    /// Repeats `unstuck.do_command`, which a continued run may call again at any time.
    fn start_command(self, mut state: State) -> Option<State> {
        state.decision = match state.decision {
            Decision::Open => Decision::Started,
            Decision::Started if self.has(Fault::StartLeavesDecisionOpen) => Decision::StartedTwice,
            Decision::None | Decision::Started | Decision::StartedTwice => return None,
        };
        state.started_before_new_key = state.new_key == NewKey::Unused;
        Some(after_attempt(state))
    }

    /// Repeats the version check of `unstuck.check_record`.
    fn after_record_write(self, mut state: State) -> State {
        if self.has(Fault::NoRecordCheck) {
            return state;
        }
        state.plan = None;
        without_open_decision(state)
    }

    /// Repeats the version check of `unstuck.retry_obstacle`.
    fn after_order_write(self, mut state: State) -> State {
        state.plan.take_if(|plan| *plan == Plan::Retry);
        if self.has(Fault::NoOrderCheckAtStart) {
            return state;
        }
        without_open_decision(state)
    }
}

fn age_key(mut state: State) -> Option<State> {
    let may_send =
        state.has_worker() || state.in_flight != InFlight::NONE || state.decision != Decision::None;
    state.key = match state.key {
        KeyAge::Fresh => KeyAge::Closing,
        KeyAge::Closing if !may_send => KeyAge::Forgotten,
        KeyAge::Forgotten => KeyAge::LongForgotten,
        KeyAge::Closing | KeyAge::LongForgotten => return None,
    };
    if state.key == KeyAge::LongForgotten {
        // More time has passed than a lookup stays fresh.
        state.lookups = [state.lookups[1], None];
    }
    // The deadline of a retry is the start of the margin.
    state.plan.take_if(|plan| *plan == Plan::Retry);
    Some(without_open_decision(state))
}

/// The decision expires, or its command ends without having taken the lease.
fn end_decision(mut state: State) -> Option<State> {
    match std::mem::replace(&mut state.decision, Decision::None) {
        Decision::Open => Some(state),
        Decision::Started => Some(after_attempt(state)),
        Decision::None | Decision::StartedTwice => None,
    }
}

fn after_attempt(state: State) -> State {
    State {
        quiet: 0,
        lookups: [None; 2],
        ..state
    }
}

fn without_open_decision(mut state: State) -> State {
    if state.decision == Decision::Open {
        state.decision = Decision::None;
    }
    state
}
