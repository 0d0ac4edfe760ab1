//! Reads more requests for approval than a poll does, for the command line.

use super::postgres::PgStore;
use super::reading::Given;
use guard::approval::ApprovalRequest;
use guard::saved_plan::{MOST_STEPS, PlanId};
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;

/// The number of requests for approval that are read, newest first.
const APPROVALS: i64 = 2_000;

impl PgStore {
    /// Reads the last day's requests for approval, newest first.
    pub async fn approval_requests(&self) -> Result<Vec<ApprovalRequest>, StoreError> {
        let given = [Given::Int(APPROVALS)];
        Ok(self.ask(NamedQuery::Approvals, &given).await?.0)
    }

    /// Reads the last day's requests for approval of one plan, oldest first.
    pub async fn requests_of_plan(
        &self,
        plan: &PlanId,
    ) -> Result<Vec<ApprovalRequest>, StoreError> {
        // A step may have been requested again after its first request ended.
        let most = Given::int(MOST_STEPS.saturating_mul(2));
        let given = [most, Given::Null, Given::Null, Given::Text(plan.tag(""))];
        let (mut requests, _) = self.ask(NamedQuery::Approvals, &given).await?;
        requests.reverse();
        Ok(requests)
    }
}
