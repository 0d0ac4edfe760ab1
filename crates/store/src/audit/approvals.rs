//! Reads more requests for approval than a poll does, for the command line.

use crate::postgres::PgStore;
use crate::sql::reading::SqlParameter;
use guard::approval::ApprovalRequest;
use guard::saved_plan::{MAX_PLAN_STEPS, PlanId};
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;

/// The number of requests for approval that are read, newest first.
const MAX_APPROVAL_REQUESTS: i64 = 2_000;

impl PgStore {
    /// Reads the last day's requests for approval, newest first.
    pub async fn approval_requests(&self) -> Result<Vec<ApprovalRequest>, StoreError> {
        let given = [SqlParameter::Int(MAX_APPROVAL_REQUESTS)];
        Ok(self
            .run_interactive_query(NamedQuery::Approvals, &given)
            .await?
            .0)
    }

    /// Reads the last day's requests for approval of one plan, oldest first.
    pub async fn approval_requests_for_plan(
        &self,
        plan: &PlanId,
    ) -> Result<Vec<ApprovalRequest>, StoreError> {
        // A step may have been requested again after its first request ended.
        let most = SqlParameter::int(MAX_PLAN_STEPS.saturating_mul(2));
        let given = [
            most,
            SqlParameter::Null,
            SqlParameter::Null,
            SqlParameter::Text(plan.append_to_approval_reason("")),
        ];
        let (mut requests, _) = self
            .run_interactive_query(NamedQuery::Approvals, &given)
            .await?;
        requests.reverse();
        Ok(requests)
    }
}
