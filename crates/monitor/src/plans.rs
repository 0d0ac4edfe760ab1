//! The state of each recent plan. It follows from the stored approvals and the audit log, so every console shows the same.

use crate::approvals::group_plan_id;
use crate::snapshot::Snapshot;
use crate::work::Work;
use guard::approval::{ApprovalRequest, ApprovalState};
use payments::time::{Seconds, age};

/// An approved run counts as running for this long after its last change. A batch takes less.
const MAX_PAUSE_OF_APPROVED_RUN: Seconds = Seconds(60);

/// The same for a run without approval, whose end nothing stored marks.
const MAX_PAUSE_OF_OTHER_RUN: Seconds = Seconds(10);

/// A plan that is not done. Those that are done are part of [`crate::work::RecentWork`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OpenPlan<'s> {
    Waiting(&'s ApprovalRequest),
    /// The plan was approved a moment ago. A run reads every charge again before its first change.
    Starting(&'s ApprovalRequest),
    /// The plan is approved, and no run of it is changing payments.
    Approved(&'s ApprovalRequest),
    /// The value is the plan's newest work.
    Running(&'s Work),
}

/// Returns the open plans: those that wait, oldest first, then the approved ones, and then those that run without approval.
pub fn open_plans(snapshot: &Snapshot) -> Vec<OpenPlan<'_>> {
    let now = snapshot.db_now;
    let mut requests: Vec<&ApprovalRequest> =
        snapshot.approvals.value().into_iter().flatten().collect();
    requests.sort_by_key(|request| (request.state != ApprovalState::Waiting, request.number));
    let is_of = |work: &Work, request: &ApprovalRequest| {
        work.plan.is_some() && work.plan == group_plan_id(request).map(|id| id.to_string())
    };
    let changed_within = |pause: Seconds| {
        let work = snapshot.details.work.of_last_day(now);
        work.filter(move |work| work.plan.is_some() && age(work.last_at, now) <= pause)
    };
    let stored = requests.iter().filter_map(|request| match request.state {
        ApprovalState::Waiting => Some(OpenPlan::Waiting(request)),
        ApprovalState::Approved => {
            // A run that a new plan has started uses the approvals under another id.
            let is_its = |work: &&Work| {
                is_of(work, request)
                    || (work.operator == request.operator.as_str()
                        && Some(work.last_at) >= request.decided_at)
            };
            let run = changed_within(MAX_PAUSE_OF_APPROVED_RUN).filter(is_its);
            let run = run.max_by_key(|work| work.last_at);
            let is_new =
                (request.decided_at).is_some_and(|at| age(at, now) <= MAX_PAUSE_OF_APPROVED_RUN);
            Some(match run {
                Some(work) => OpenPlan::Running(work),
                None if is_new => OpenPlan::Starting(request),
                None => OpenPlan::Approved(request),
            })
        }
        ApprovalState::Refused
        | ApprovalState::Withdrawn
        | ApprovalState::Expired
        | ApprovalState::Lapsed
        | ApprovalState::Used => None,
    });
    let unapproved = changed_within(MAX_PAUSE_OF_OTHER_RUN)
        .filter(|work| !requests.iter().any(|request| is_of(work, request)));
    stored.chain(unapproved.map(OpenPlan::Running)).collect()
}
