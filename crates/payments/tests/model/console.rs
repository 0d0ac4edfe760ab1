//! What a person at a console may see, plan and do, as the console and the functions of `queries/install` do it.

use super::decide::{Held, Next, Situation};
use super::fence::Fence;
use super::protocol::{Action, Protocol, Twist};
use super::state::{
    Broken, Change, Class, Console, KeyAge, Lease, LookUpResult, ModelState, Point, Request, Since,
};

impl Protocol {
    /// What a lookup may see now. While a charge may still be settling, a lookup may miss any of them.
    pub fn sights(self, state: &ModelState, sights: &mut Vec<LookUpResult>) {
        let summed = |charges: &[Class]| {
            let count = |class| charges.iter().filter(|charge| **charge == class).count();
            match (
                count(Class::Succeeded),
                count(Class::Pending),
                count(Class::Failed),
            ) {
                (0, 0, 0) => LookUpResult::Nothing,
                (0, 0, _) => LookUpResult::No,
                (0, _, _) if !self.fence.is_settling(state) => LookUpResult::Open,
                (0, _, _) => LookUpResult::Pending,
                (1, 0, _) => LookUpResult::Yes,
                (1, _, _) => LookUpResult::YesAndPending,
                _ => LookUpResult::TwoYes,
            }
        };
        let [first, second] = state.charges;
        let all: Vec<Class> = first.into_iter().chain(second).collect();
        sights.push(summed(&all));
        if self.fence.is_settling(state) && !all.is_empty() {
            sights.push(LookUpResult::Nothing);
            sights.extend(all.iter().map(|one| summed(&[*one])));
        }
        if self.strangers {
            // An index may miss a charge at any age.
            sights.push(LookUpResult::MaybeNothing);
            if state.others {
                // A lookup by our own key and payment does not show the other charge, one by the order does.
                let by_key = sights.contains(&LookUpResult::Nothing);
                for sight in sights.iter_mut() {
                    *sight = match *sight {
                        LookUpResult::Nothing | LookUpResult::MaybeNothing => {
                            LookUpResult::OthersOnly
                        }
                        LookUpResult::Yes => LookUpResult::YesAndOthers,
                        other @ (LookUpResult::None
                        | LookUpResult::NoResponse
                        | LookUpResult::No
                        | LookUpResult::Pending
                        | LookUpResult::Open
                        | LookUpResult::YesAndPending
                        | LookUpResult::TwoYes
                        | LookUpResult::OthersOnly
                        | LookUpResult::YesAndOthers) => other,
                    };
                }
                sights.extend(by_key.then_some(LookUpResult::Nothing));
            }
        }
        sights.sort_unstable();
        sights.dedup();
    }

    pub fn console_actions(self, state: &ModelState, console: usize, actions: &mut Vec<Action>) {
        if let Console::Plan(..) = state.consoles[console] {
            actions.push(Action::Act(console));
            return;
        }
        let lease = state.lease();
        if state.record.is_none() || state.is_done() {
            return;
        }
        if lease != Lease::Worker {
            // What is seen under a worker's lease is overtaken when it ends, and decides nothing before.
            let mut sights = Vec::new();
            self.sights(state, &mut sights);
            if state.evidence.latest == LookUpResult::None {
                sights.push(LookUpResult::NoResponse);
            }
            actions.extend(sights.into_iter().map(|seen| Action::Look(console, seen)));
        }
        if matches!(
            decided(self.fence, state, console),
            Some(Next::Adopt { .. } | Next::Fail | Next::LetRetry | Next::NotCharged)
        ) {
            actions.push(Action::Plan(console));
        }
        // Without an attempt the mapping has no `[finish.hold]`. Its holds are advisory, and only forbid more.
        if self.fence == Fence::Attempt && (lease == Lease::Over || lease == me(console)) {
            actions.push(Action::Hold(console));
        }
        if matches!(lease, Lease::Person(_)) {
            actions.push(Action::Release(console));
        }
        if state.request == Request::Live {
            actions.push(Action::Withdraw);
        }
    }

    /// The console's change, with the checks of `unstuck.step_resume` under its locks.
    pub fn act(self, state: &mut ModelState, console: usize) {
        let Console::Plan(change, since) =
            std::mem::replace(&mut state.consoles[console], Console::Idle)
        else {
            return;
        };
        let Some(record) = state.record else { return };
        let free = record.lease == Lease::Over || record.lease == me(console);
        let owner = !matches!(since, Since::Taken | Since::Restored);
        let mine = state.evidence.by & (1 << console) != 0;
        // No column shows that a lock was taken and freed, so the plan's lookup still counts as fresh too.
        let looks_unchanged = self.twist == Twist::VersionWithoutXmin
            && since == Since::Restored
            && free
            && !record.point.is_done();
        let reads = !(self.twist == Twist::AdoptWithoutReread || looks_unchanged)
            || change != Change::Adopt;
        if reads && (since != Since::Nothing || record.point.is_done() || !free) {
            return;
        }
        match change {
            Change::Adopt if !reads || (mine && state.evidence.latest == LookUpResult::Yes) => {
                state.write(owner, Point::Succeeded);
                state.take(Lease::Over);
            }
            Change::Fail if mine && state.evidence.latest == LookUpResult::No => {
                state.write_failed(owner, false);
                state.take(Lease::Over);
            }
            Change::LetRetry
                if state.request == Request::None
                    && record.lease == Lease::Over
                    && state.key == KeyAge::Fresh =>
            {
                state.request = Request::Live;
            }
            Change::NotCharged if decided(self.fence, state, console) == Some(Next::NotCharged) => {
                state.write_failed(owner, false);
                state.take(Lease::Over);
            }
            Change::Adopt | Change::Fail | Change::LetRetry | Change::NotCharged => {}
        }
        state.is_resume_exposed |=
            !record.point.is_done() && state.is_done() && self.has_unguarded_workers();
    }
}

/// The product's decision for a console.
pub fn decided(fence: Fence, state: &ModelState, console: usize) -> Option<Next> {
    let record = state.record?;
    let held = match record.lease {
        Lease::Over => Held::Over,
        Lease::Person(person) if usize::from(person) == console => Held::ByMe,
        Lease::Person(_) | Lease::Worker => Held::ByAnother,
    };
    Some(fence.table().next(Situation {
        point: record.point,
        held,
        quiet: state.quiet,
        latest: state.evidence.latest,
        before: state.evidence.before,
        key: state.key,
        others: state.others,
    }))
}

/// The lease as this console holds it.
pub fn me(console: usize) -> Lease {
    Lease::Person(u8::from(console == 1))
}

/// A lookup, stored.
pub fn look(state: &mut ModelState, console: usize, seen: LookUpResult) {
    let before = if state.evidence.latest == seen {
        state.evidence.by
    } else {
        0
    };
    state.evidence.latest = seen;
    // Whose lookup it was matters only where the database asks for one's own.
    state.evidence.by = if matches!(seen, LookUpResult::Yes | LookUpResult::No) {
        before | 1 << console
    } else {
        0
    };
}

/// A plan for what `next_step` names, if that is a change.
pub fn plan(fence: Fence, state: &mut ModelState, console: usize) -> Option<()> {
    let change = match decided(fence, state, console)? {
        Next::Adopt { own } => {
            if !own {
                state.fail(Broken::SucceededWithoutCharge);
            }
            Change::Adopt
        }
        Next::Fail => Change::Fail,
        Next::LetRetry => {
            if state.others {
                state.fail(Broken::PaidOrderRetried);
            }
            Change::LetRetry
        }
        Next::NotCharged => Change::NotCharged,
        Next::LookUp | Next::Wait | Next::Nothing | Next::Refuse(_) => return None,
    };
    state.consoles[console] = Console::Plan(change, Since::Nothing);
    Some(())
}
