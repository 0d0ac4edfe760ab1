//! What a pod or the recoverer does next, as `crates/demo/src/service` does it, or less carefully: here the recoverer takes an
//! expired lease before it has looked, and charges what it does not find, as a pod does; the lab's own looks twice first.

use super::decide::{Held, Next, Situation};
use super::fence::Fence;
use super::protocol::{Action, Outcome, Protocol, Size, Twist, Who};
use super::state::{
    Answer, At, Broken, Class, Console, Evidence, Key, KeyAge, Lease, LookUpResult, ModelState,
    Point, Request, Since, Worker,
};

impl Protocol {
    /// Whether a worker's write goes through.
    fn guarded(self, state: &ModelState, who: Who) -> bool {
        match self.fence {
            // `WHERE status = 'processing' AND attempt = $n`
            Fence::Attempt => {
                let theirs = state.get(who).current && !state.is_done();
                theirs || (self.twist == Twist::NoFence && state.record.is_some())
            }
            // Unguarded workers can also overwrite each other. No console can prevent that, so it is left out.
            Fence::Status | Fence::WorkerLife => !state.is_done() || state.is_resume_exposed,
        }
    }

    /// Whether the service means this worker to write to an open record. Without an attempt, every worker may.
    fn may_write(self, state: &ModelState, who: Who) -> bool {
        self.fence != Fence::Attempt || state.get(who).current
    }

    /// `provider_called` is written before the first byte goes out.
    pub fn write_called(self, state: &mut ModelState, who: Who) {
        let At::ToCharge(key) = state.get(who).at else {
            return;
        };
        let then = if !self.guarded(state, who) {
            At::Idle
        } else if state.key != KeyAge::Fresh && self.twist != Twist::CallAtAnyAge {
            // A key the provider may have forgotten protects from nothing.
            state.touch(self.may_write(state, who));
            At::Idle
        } else {
            state.write(self.may_write(state, who), Point::Called);
            // The other schemas do not store when a call was made, so a console knows only the lease.
            if self.fence == Fence::Attempt {
                state.evidence = Evidence::NONE;
                state.quiet = 0;
            }
            At::BeforeCall(key)
        };
        *state.worker(who) = Worker::at(then, state.get(who).current);
    }

    pub fn finish(self, state: &mut ModelState, who: Who) {
        if self.guarded(state, who) {
            state.write(self.may_write(state, who), Point::Succeeded);
        }
        *state.worker(who) = Worker::IDLE;
    }

    pub fn worker_actions(self, state: &ModelState, who: Who, actions: &mut Vec<Action>) {
        match state.get(who).at {
            At::Idle => return,
            At::ToCharge(_) => actions.push(Action::WriteCalled(who)),
            At::BeforeCall(key) => {
                let repeats = key == Key::Own && state.key.is_honoured();
                let decided: &[Class] = match state.charges[0].filter(|_| repeats) {
                    Some(Class::Succeeded) => &[Class::Succeeded],
                    Some(Class::Failed) => &[Class::Failed],
                    Some(Class::Pending) => &[Class::Pending],
                    None if self.size == Size::Deep => {
                        &[Class::Succeeded, Class::Failed, Class::Pending]
                    }
                    None => &[Class::Succeeded, Class::Failed],
                };
                for class in decided {
                    for received in [true, false] {
                        actions.push(Action::Call(
                            who,
                            Outcome::Decided {
                                class: *class,
                                received,
                            },
                        ));
                    }
                }
                actions.push(Action::Call(who, Outcome::Never));
                if key == Key::Own {
                    actions.push(Action::Call(who, Outcome::Late));
                }
            }
            At::Answered(answer) => {
                actions.push(Action::Save(who));
                let is_locked = state.record.is_some_and(|record| {
                    record.point == Point::Called && record.lease == Lease::Worker
                });
                if self.fence == Fence::Status && answer == Answer::Lost && is_locked {
                    actions.push(Action::FreeLock(who));
                }
            }
            At::ToFinish => actions.push(Action::Finish(who)),
            At::ToLookUp | At::RetryRequested => {
                let mut sights = vec![LookUpResult::NoResponse];
                self.sights(state, &mut sights);
                actions.extend(
                    sights
                        .into_iter()
                        .map(|seen| Action::WorkerLooks(who, seen)),
                );
            }
        }
        actions.push(Action::Crash(who));
    }

    pub fn save(self, state: &mut ModelState, who: Who) {
        let At::Answered(answer) = state.get(who).at else {
            return;
        };
        let through = self.guarded(state, who);
        let owner = self.may_write(state, who);
        let mut then = Worker::IDLE;
        match answer {
            Answer::Charge(Class::Succeeded) if through => {
                state.write(owner, Point::Charged);
                then = Worker {
                    at: At::ToFinish,
                    ..state.get(who)
                };
            }
            Answer::Charge(Class::Failed) if through => state.write_failed(owner, true),
            Answer::Lost if through && self.twist == Twist::TimeoutIsFailure => {
                state.write_failed(owner, true);
            }
            Answer::Charge(Class::Pending) | Answer::Lost if through => state.touch(owner),
            Answer::Charge(_) | Answer::Lost => {}
        }
        *state.worker(who) = then;
    }

    /// The product's decision for the recoverer, which took the lease a moment ago.
    pub fn recoverers_step(self, state: &ModelState, seen: LookUpResult) -> Next {
        let after = self.twist == Twist::DecideAfterTake;
        self.fence.table().next(Situation {
            point: state.record.map_or(Point::Created, |record| record.point),
            held: if after { Held::ByMe } else { Held::Over },
            quiet: if after { 0 } else { state.quiet },
            latest: seen,
            before: state.evidence.before,
            key: state.key,
            others: state.others,
        })
    }

    pub fn worker_looks(self, state: &mut ModelState, who: Who, seen: LookUpResult) {
        let retry = if self.twist == Twist::NewKeyOnRetry {
            Key::New
        } else {
            Key::Own
        };
        let worker = state.get(who);
        let then = if worker.at == At::RetryRequested {
            let step = self.recoverers_step(state, seen);
            let in_time = state.request == Request::Live;
            state.request = Request::None;
            state.evidence = Evidence::NONE;
            match step {
                Next::Adopt { own } => {
                    if !own {
                        state.fail(Broken::SucceededWithoutCharge);
                    }
                    At::Answered(Answer::Charge(Class::Succeeded))
                }
                Next::Fail => At::Answered(Answer::Charge(Class::Failed)),
                Next::LetRetry if in_time => {
                    if state.others {
                        state.fail(Broken::PaidOrderRetried);
                    }
                    At::ToCharge(retry)
                }
                Next::LetRetry
                | Next::NotCharged
                | Next::LookUp
                | Next::Wait
                | Next::Nothing
                | Next::Refuse(_) => At::Idle,
            }
        } else {
            match seen {
                LookUpResult::Yes | LookUpResult::YesAndOthers => {
                    At::Answered(Answer::Charge(Class::Succeeded))
                }
                LookUpResult::No => At::Answered(Answer::Charge(Class::Failed)),
                // A stored ref is verified by itself; without one, what is absent is charged, with the same key.
                LookUpResult::Nothing | LookUpResult::MaybeNothing | LookUpResult::OthersOnly
                    if state
                        .record
                        .is_some_and(|record| record.point != Point::Charged) =>
                {
                    At::ToCharge(retry)
                }
                LookUpResult::Nothing
                | LookUpResult::MaybeNothing
                | LookUpResult::OthersOnly
                | LookUpResult::None
                | LookUpResult::NoResponse
                | LookUpResult::Pending
                | LookUpResult::Open
                | LookUpResult::YesAndPending
                | LookUpResult::TwoYes => At::Answered(Answer::Lost),
            }
        };
        *state.worker(who) = Worker::at(then, worker.current);
    }
}

/// Ends the lease and leaves every column as it was before the lease was taken.
pub fn free_lock(state: &mut ModelState, who: Who) {
    *state.worker(who) = Worker::IDLE;
    if let Some(record) = &mut state.record {
        record.lease = Lease::Over;
    }
    state.evidence = Evidence::NONE;
    state.quiet = 0;
    for console in &mut state.consoles {
        if let Console::Plan(_, since @ Since::Taken) = console {
            *since = Since::Restored;
        }
    }
}

pub fn call(state: &mut ModelState, who: Who, outcome: Outcome) {
    let At::BeforeCall(key) = state.get(who).at else {
        return;
    };
    let answer = match outcome {
        Outcome::Decided { class, received } => {
            state.charge(key, class);
            if received {
                Answer::Charge(class)
            } else {
                Answer::Lost
            }
        }
        Outcome::Late => {
            state.flying = true;
            Answer::Lost
        }
        Outcome::Never => Answer::Lost,
    };
    state.worker(who).at = At::Answered(answer);
}
