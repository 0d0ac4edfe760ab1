//! Reads more requests for approval than a poll does, for the command line.

use super::postgres::PgStore;
use super::question::Question;
use super::reading::Given;
use guard::approval::ApprovalRequest;
use monitor::store_error::StoreError;

/// The number of requests for approval that are read, newest first.
const APPROVALS: i64 = 2_000;

impl PgStore {
    /// Reads the last day's requests for approval, newest first.
    pub async fn approval_requests(&self) -> Result<Vec<ApprovalRequest>, StoreError> {
        let given = [Given::Int(APPROVALS)];
        Ok(self.ask(Question::Approvals, &given).await?.0)
    }
}
