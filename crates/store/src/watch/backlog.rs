//! Reads the full lists of stuck and unknown payments for `list` and plans, without the counts and rules of a poll.

use guard::log::LogEntry;
use mapping::named_query::NamedQuery;
use monitor::backlog::{MAX_BACKLOG_ROWS, UnresolvedPaymentBacklog, UnresolvedRecordList};
use monitor::store_error::StoreError;

use crate::connect::QueryTransaction;
use crate::lock_ignoring_poison;
use crate::postgres::PgStore;
use crate::sql::reading::{
    PrefetchRequests, ReadOnlyConnection, SqlParameter, TransactionAfterPrefetch,
};

/// The number of the newest audit log rows that show which records somebody has worked on.
const LOG_ROWS: i64 = 2_000;

impl PgStore {
    /// Reads both lists in one transaction, and never from an earlier scan. It may take as long as a check of a rule against all rows.
    pub async fn read_backlog(&self) -> Result<UnresolvedPaymentBacklog, StoreError> {
        let bound = self.get_or_inspect_database().await?;
        let stuck_after = self.options.policy.stuck_after;
        let harmless = lock_ignoring_poison(&self.shared_state).no_risk_payment_criteria();
        let late = SqlParameter::int(stuck_after.0);
        let limit = SqlParameter::int(MAX_BACKLOG_ROWS);
        let of_stuck = [late.clone(), limit.clone()];
        let of_unknown = [limit, late, SqlParameter::json(&harmless)];
        let of_log = [SqlParameter::Int(LOG_ROWS)];
        let requests = [
            bound.named_query_request(NamedQuery::Stuck, &of_stuck),
            bound.named_query_request(NamedQuery::Unknown, &of_unknown),
            bound.named_query_request(NamedQuery::Log, &of_log),
        ];
        let work = async |reading: &mut ReadOnlyConnection| {
            let at = reading.now;
            let mut asking = QueryTransaction {
                bound: &bound,
                reading,
            };
            let stuck = asking.run_panel_query(NamedQuery::Stuck, &of_stuck).await;
            let open = asking
                .run_panel_query(NamedQuery::Unknown, &of_unknown)
                .await;
            let log: Vec<LogEntry> = asking
                .run_query(NamedQuery::Log, &of_log)
                .await
                .unwrap_or_default();
            Ok(UnresolvedPaymentBacklog {
                stuck: stuck.map(UnresolvedRecordList::of_stuck),
                unknown: open.map(|open| UnresolvedRecordList::of_unknown(open, stuck_after, at)),
                recently_logged: log.into_iter().filter_map(|entry| entry.target).collect(),
                at,
            })
        };
        Box::pin(self.read_interactive_with_prefetch(
            self.options.audit_within,
            "listing the open payments",
            PrefetchRequests::new(
                requests.into_iter().flatten(),
                TransactionAfterPrefetch::Commit,
            ),
            work,
        ))
        .await
    }
}
