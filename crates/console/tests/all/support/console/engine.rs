//! Plans, resumes and decides as the engine does, with the real guard and the simulated database.

use console::Msg;
use console::effect::{BulkPaymentTask, DialogRunNumber, Effect, ReviewSubject};
use console::msg::{BulkTaskResponse, PaymentLookUpResult, PlanDialogResponse};
use guard::approval::{ApprovalAction, ApprovalRequest, ApprovalState};
use guard::plan::StepRefusal;
use guard::saved_plan::{
    ApprovalReview, ApprovalReviewDecision, ApprovalVerdict, BulkTaskProgress, ConfirmedPlan,
    DraftPlan, FirstOrContinuedRun, PlanOrigin, PlanStepNextAction, PlanStepReport, PlanStepResult,
    PlanStepStatus, ProposedRecoveryStep, SavedPlanStep, VerifiedPlanStepOutcome,
    exclude_unbatchable_steps,
};
use payments::ids::{ApprovalId, RecordId};

use super::{Console, consented, name};

impl Console {
    pub(super) fn run_task(&mut self, run: DialogRunNumber, task: BulkPaymentTask) {
        let responses = match task {
            BulkPaymentTask::Plan(ids) => vec![self.plan(&ids)],
            BulkPaymentTask::PlanAll(snapshot) => {
                let mut seen = std::collections::HashSet::new();
                let mut ids: Vec<_> = snapshot
                    .listed_records()
                    .map(|record| record.id.clone())
                    .collect();
                ids.retain(|id| seen.insert(id.clone()));
                vec![self.plan(&ids)]
            }
            BulkPaymentTask::PlanOne(id) => {
                let (proposal, report) = self.propose(&id).expect("a record");
                let looked_up =
                    BulkTaskResponse::LookedUp(BulkTaskProgress::with_total(1), vec![report]);
                vec![looked_up, self.draft(&[proposal])]
            }
            BulkPaymentTask::Review(subject) => vec![self.review(&subject)],
            BulkPaymentTask::Apply(plan) if !self.holds_runs => {
                let steps = plan.steps().iter();
                batch(
                    steps
                        .map(|step| {
                            report(&step.id, step.step.as_str(), self.apply(run, &plan, step))
                        })
                        .collect(),
                )
            }
            BulkPaymentTask::Decide(ruling) => {
                let requests = ruling.requests().iter();
                batch(
                    requests
                        .map(|one| report(&one.id, &one.action, self.decide(run, &ruling, one)))
                        .collect(),
                )
            }
            BulkPaymentTask::PlanUncharged(_) => vec![BulkTaskResponse::Pausing {
                records: self.model.data.unresolved_records().len(),
                until: payments::time::Seconds(300).after(self.now.0),
            }],
            BulkPaymentTask::Apply(_)
            | BulkPaymentTask::LookUp(_)
            | BulkPaymentTask::PlanStated(_)
            | BulkPaymentTask::ReadTable(_)
            | BulkPaymentTask::Stop => {
                vec![]
            }
        };
        for msg in responses {
            self.send(Msg::Guard(run, PlanDialogResponse::Group(msg)));
        }
    }

    fn plan(&mut self, ids: &[RecordId]) -> BulkTaskResponse {
        let mut proposals: Vec<_> = ids
            .iter()
            .filter_map(|id| Some(self.propose(id)?.0))
            .collect();
        exclude_unbatchable_steps(&mut proposals, None);
        self.draft(&proposals)
    }

    fn propose(&mut self, id: &RecordId) -> Option<(ProposedRecoveryStep, PaymentLookUpResult)> {
        let evidence = self.records.contains_key(id).then(|| self.look_up(id))?;
        let (record, context) = (self.read(id)?, &self.model.data.setup.context);
        let proposal =
            ProposedRecoveryStep::new(record.clone(), evidence.clone(), None, context, self.now);
        let (id, result) = (id.clone(), Ok((record, evidence)));
        Some((proposal, PaymentLookUpResult { id, result }))
    }

    fn draft(&self, proposals: &[ProposedRecoveryStep]) -> BulkTaskResponse {
        let context = &self.model.data.setup.context;
        let origin = PlanOrigin::new("payments", context);
        BulkTaskResponse::Planned(Box::new(DraftPlan::new(
            origin,
            proposals,
            Vec::new(),
            context,
            self.now,
        )))
    }

    fn review(&self, subject: &ReviewSubject) -> BulkTaskResponse {
        let requests = self
            .approvals()
            .into_iter()
            .rev()
            .filter(|one| subject.includes(one));
        BulkTaskResponse::Requests(ApprovalReview::new(requests.collect()).expect("one requester"))
    }

    /// Returns the result of a call that the database does not carry out.
    fn failure(&self) -> Option<PlanStepResult> {
        PlanStepResult::from_refused_or_unknown_outcome(self.verdict.clone()?)
    }

    fn apply(
        &mut self,
        run: DialogRunNumber,
        plan: &ConfirmedPlan,
        step: &SavedPlanStep,
    ) -> Result<PlanStepResult, StepRefusal> {
        let (context, start) = (
            self.model.data.setup.context.clone(),
            FirstOrContinuedRun::First,
        );
        let before = self.read(&step.id).expect("a record");
        if let Some(request) = plan.precheck_step(step, &before, start, &context)? {
            return Ok(PlanStepResult::for_pending_approval(request));
        }
        self.look_up(&step.id);
        let record = self.read(&step.id).expect("a record");
        Ok(match plan.next(step, &record, start, &context, self.now)? {
            PlanStepNextAction::AwaitApproval(request) => {
                PlanStepResult::for_pending_approval(&request)
            }
            PlanStepNextAction::RequestApproval(action) => {
                let number = self
                    .approvals()
                    .first()
                    .map_or(12, |newest| newest.number.0 + 1);
                self.submit(run, action).unwrap_or_else(|| {
                    let request =
                        &mut self.records.get_mut(&step.id).expect("a record").approvals[0];
                    request.number = ApprovalId(number);
                    PlanStepResult::for_pending_approval(request)
                })
            }
            PlanStepNextAction::Act(armed) => {
                let call = armed.database_command();
                let (action, charge, approval) =
                    (call.action, call.expect.provider_ref.clone(), call.approval);
                self.effects.push(name(&Effect::Act(run, armed)));
                if let Some(failure) = self.failure() {
                    return Ok(failure);
                }
                self.change(&step.id, action, charge);
                let requests = &mut self.records.get_mut(&step.id).expect("a record").approvals;
                for request in requests
                    .iter_mut()
                    .filter(|one| Some(one.number) == approval)
                {
                    request.state = ApprovalState::Used;
                }
                let after = self.read(&step.id).expect("a record");
                VerifiedPlanStepOutcome::from_planned_effects(&step.promises, &after).into()
            }
        })
    }

    fn decide(
        &mut self,
        run: DialogRunNumber,
        ruling: &ApprovalReviewDecision,
        request: &ApprovalRequest,
    ) -> Result<PlanStepResult, StepRefusal> {
        let context = self.model.data.setup.context.clone();
        ruling.precheck_approval_request(request, &context)?;
        let status = match ruling.verdict() {
            ApprovalVerdict::Approve => {
                self.look_up(&request.id);
                PlanStepStatus::Approved
            }
            ApprovalVerdict::Refuse => PlanStepStatus::Refused,
            ApprovalVerdict::Withdraw => PlanStepStatus::Withdrawn,
        };
        let record = self.read(&request.id).expect("a record");
        let action = ruling.action_for_request(request, &record, &context)?;
        Ok(self.submit(run, Box::new(action)).unwrap_or_else(|| {
            PlanStepResult::new(
                status,
                self.records[&request.id].approvals[0].outcome_text(),
            )
        }))
    }

    /// Sends an approval action, and returns its result if it failed.
    fn submit(
        &mut self,
        run: DialogRunNumber,
        action: Box<ApprovalAction>,
    ) -> Option<PlanStepResult> {
        if self.verdict.is_none() {
            let record = self.records.get_mut(&action.record_id()).expect("a record");
            consented(
                record,
                action.database_command(),
                &self.model.data.setup.context.role,
                self.now.0,
            );
        }
        self.effects
            .push(name(&Effect::ApprovalAction(run, action)));
        self.failure()
    }
}

fn report(
    id: &RecordId,
    step: &str,
    result: Result<PlanStepResult, StepRefusal>,
) -> PlanStepReport {
    PlanStepReport {
        id: id.clone(),
        step: step.to_owned(),
        result: result.unwrap_or_else(|refused| {
            PlanStepResult::new(PlanStepStatus::Skipped, refused.to_string())
        }),
    }
}

fn batch(reports: Vec<PlanStepReport>) -> Vec<BulkTaskResponse> {
    let progress = BulkTaskProgress {
        requests: 0,
        done: reports.len(),
        ..BulkTaskProgress::with_total(reports.len())
    };
    vec![
        BulkTaskResponse::Batch(progress, reports),
        BulkTaskResponse::Ended,
    ]
}
