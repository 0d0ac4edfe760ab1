//! A plan that was just drawn, with what its operator reads before she confirms it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{PlanOrigin, ProposedRecoveryStep, SavedPlan, WebhookNotes};
use crate::approval::{ApprovalProgress, ApprovalRequest, ApprovalState};
use crate::plan::PlanAssumptions;
use payments::policy::OperatorContext;
use payments::time::Now;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DraftPlan {
    pub plan: SavedPlan,
    /// A sentence for each payment that could not be read or looked up.
    pub gaps: Vec<String>,
    pub standing: ApprovalStanding,
    /// What the step relies on and guarantees, if the plan has only one.
    pub assumptions: Option<PlanAssumptions>,
    #[serde(default)]
    pub webhooks: WebhookNotes,
    /// How many of the steps resume from each recovery point. A payment that stores none is not counted.
    #[serde(default)]
    pub recovery_points: BTreeMap<String, usize>,
}

/// How far the approval of a plan's steps had got when it was drawn. A request is bound to the hash of its step, so it
/// also counts for a plan that is drawn later.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApprovalStanding {
    pub approved: usize,
    pub waiting: usize,
    /// The number of steps that need approval and have no open request.
    pub to_ask: usize,
    /// One of the operator's requests for these payments: an approved one, or else a waiting one, or else one that
    /// has ended.
    pub request: Option<ApprovalRequest>,
}

impl DraftPlan {
    pub fn new(
        origin: PlanOrigin,
        proposals: &[ProposedRecoveryStep],
        gaps: Vec<String>,
        context: &OperatorContext,
        now: Now,
    ) -> Self {
        let plan = SavedPlan::new(origin, proposals, context, now);
        let mut planned = proposals.iter().filter(|one| one.planned.is_some());
        let mut recovery_points = BTreeMap::new();
        for point in planned
            .clone()
            .filter_map(|step| step.record.recovery_point.as_ref())
        {
            *recovery_points.entry(point.to_string()).or_default() += 1;
        }
        Self {
            recovery_points,
            standing: ApprovalStanding::of(planned.clone().map(|one| &one.progress)),
            assumptions: plan
                .only_step()
                .and_then(|_| planned.next()?.assumptions.clone()),
            plan,
            gaps,
            webhooks: WebhookNotes::of(proposals),
        }
    }
}

impl ApprovalStanding {
    fn of<'p>(steps: impl Iterator<Item = &'p ApprovalProgress>) -> Self {
        let mut standing = Self::default();
        let (mut approved, mut waiting, mut ended) = (None, None, None);
        for progress in steps {
            match progress {
                ApprovalProgress::NotNeeded => {}
                ApprovalProgress::Approved(request) => {
                    standing.approved += 1;
                    approved = approved.or(Some(request));
                }
                ApprovalProgress::Waits(request) => {
                    standing.waiting += 1;
                    waiting = waiting.or(Some(request));
                }
                ApprovalProgress::ToAsk { last, .. } => {
                    standing.to_ask += 1;
                    // A request that is still open was made for another step, and says nothing about this one.
                    ended = ended.or(last.as_ref().filter(|last| {
                        matches!(
                            last.state,
                            ApprovalState::Refused
                                | ApprovalState::Withdrawn
                                | ApprovalState::Expired
                                | ApprovalState::Lapsed
                        )
                    }));
                }
            }
        }
        standing.request = approved.or(waiting).or(ended).map(|one| (**one).clone());
        standing
    }

    /// Returns the number of steps that cannot run before an approver has decided.
    pub fn unapproved(&self) -> usize {
        self.waiting + self.to_ask
    }

    /// Returns the request that stands for the plan, if it is in this state.
    pub fn request_in(&self, state: ApprovalState) -> Option<&ApprovalRequest> {
        self.request.as_ref().filter(|one| one.state == state)
    }
}
