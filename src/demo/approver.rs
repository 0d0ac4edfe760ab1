//! The demo's simulated approver. It has its own database user and passes every check that a person would.

use std::sync::Arc;

use crate::shell::group::approval_requests;
use console::effect::ReviewSubject;
use engine::account::ProviderAccountContext;
use engine::act::session::OperatorSession;
use engine::group::BulkApprovalJob;
use engine::service_store::ServiceStore;
use guard::plan::OperatorInput;
use guard::saved_plan::{ApprovalReview, ApprovalVerdict, PlanStepStatus};
use payments::policy::OperatorContext;

pub const NAME: &str = "demo-approver";

pub struct SimulatedApprover {
    pub store: Arc<ServiceStore>,
    pub account: Arc<ProviderAccountContext>,
    pub context: OperatorContext,
}

impl SimulatedApprover {
    /// Looks the payments up and approves their requests, or says why one was not approved.
    pub async fn approve(&self, subject: &ReviewSubject) -> Result<(), String> {
        let session = OperatorSession::connect(
            Arc::clone(&self.store),
            vec![Arc::clone(&self.account)],
            self.context.clone(),
        );
        let session = session.await.map_err(|why| why.to_string())?;
        let requests = approval_requests(&session, subject)
            .await
            .map_err(|why| why.to_string())?;
        let review = ApprovalReview::new(requests).map_err(|why| why.to_string())?;
        let input = OperatorInput {
            phrase: review
                .confirmation_phrase(&session.context)
                .display_text()
                .to_owned(),
            ..OperatorInput::default()
        };
        let decision = review
            .approve_refuse_or_withdraw(ApprovalVerdict::Approve, &input, &session.context)
            .map_err(|why| why.to_string())?;
        let mut job = BulkApprovalJob::new(&session, &decision);
        let mut reports = Vec::new();
        while let Some(batch) = Box::pin(job.next_batch()).await {
            reports.extend(batch);
        }
        let failed = reports
            .into_iter()
            .find(|report| report.result.status != PlanStepStatus::Approved);
        failed.map_or(Ok(()), |report| Err(report.result.detail))
    }
}
