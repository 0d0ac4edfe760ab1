//! Reads the signal counts. While nobody uses the console, a poll first reads a cheap checksum of
//! the counted rows, and counts again only if that has changed.

use std::sync::Arc;
use std::time::Duration;

use monitor::snapshot::OperatorAttentionLevel;
use monitor::store_error::StoreError;
use reconcile::HarmlessOpenPaymentCriteria;
use tokio::time::Instant;

use super::lists::MAX_LIST_CACHE_AGE;
use crate::connect::{DatabaseInspection, QueryTransaction};
use crate::monotonic_now;
use crate::options::StoreOptions;
use crate::rows::HealthSignalCountRow;
use crate::sql::reading::{SqlParameter, StatementRequest, expect_single_row};
use mapping::named_query::NamedQuery;

/// The longest interval between two counts of the health signals. It is needed because the checksum leaves out some
/// details, such as the oldest open transaction.
const MAX_SIGNAL_RECOUNT_INTERVAL: Duration = Duration::from_secs(30);

/// The counts of the health signals, such as stuck and unknown payments, as they were last read.
#[derive(Clone)]
pub(super) struct CachedHealthSignalCounts {
    pub lines: Arc<[HealthSignalCountRow]>,
    pub checksum: Option<String>,
    parameters: [SqlParameter; 3],
    read_at: Instant,
}

pub(super) struct HealthSignalCountQuery {
    parameters: [SqlParameter; 3],
    /// The parameters of the query that computes a cheap checksum of the counted rows, or `None` if this poll does not
    /// run that query.
    checksum: Option<[SqlParameter; 3]>,
}

impl HealthSignalCountQuery {
    pub fn new(
        options: &StoreOptions,
        attention: OperatorAttentionLevel,
        open_payments: Option<&HarmlessOpenPaymentCriteria>,
    ) -> Self {
        let stuck_after = options.policy.stuck_after.0;
        let late = SqlParameter::int(stuck_after);
        let outbox_limit = SqlParameter::int(options.policy.rules.outbox_limit_s.unwrap_or(60));
        let nearly_late =
            SqlParameter::int(stuck_after.saturating_sub(MAX_LIST_CACHE_AGE.as_secs()));
        let uses_checksum = attention == OperatorAttentionLevel::Unattended;
        Self {
            checksum: uses_checksum.then(|| [late.clone(), outbox_limit.clone(), nearly_late]),
            parameters: [late, outbox_limit, SqlParameter::json(&open_payments)],
        }
    }

    /// Returns the query for the health signal counts, or for their checksum. It is sent together with the start of the
    /// poll's transaction.
    pub fn first_request_of_poll(&self, bound: &DatabaseInspection) -> Option<StatementRequest> {
        match &self.checksum {
            Some(parameters) => bound.named_query_request(NamedQuery::Checksum, parameters),
            None => bound.named_query_request(NamedQuery::Pulse, &self.parameters),
        }
    }

    pub async fn read_or_reuse_counts(
        self,
        asking: &mut QueryTransaction<'_>,
        last: Option<CachedHealthSignalCounts>,
    ) -> Result<CachedHealthSignalCounts, StoreError> {
        let checksum = match &self.checksum {
            Some(parameters) => asking
                .run_query(NamedQuery::Checksum, parameters)
                .await
                .and_then(expect_single_row)
                .ok(),
            None => None,
        };
        if let Some(last) = last
            && checksum.is_some()
            && last.checksum == checksum
            && last.parameters == self.parameters
            && monotonic_now() < last.read_at + MAX_SIGNAL_RECOUNT_INTERVAL
        {
            return Ok(last);
        }
        let lines: Vec<HealthSignalCountRow> = asking
            .run_query(NamedQuery::Pulse, &self.parameters)
            .await?;
        Ok(CachedHealthSignalCounts {
            lines: lines.into(),
            checksum,
            parameters: self.parameters,
            read_at: monotonic_now(),
        })
    }
}
