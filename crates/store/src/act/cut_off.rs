//! Tracks calls that lost their connection. Once the database is reachable again, the outcome of
//! each is written to the audit log. No call is repeated.

use crate::lock_ignoring_poison;
use crate::monotonic_now;
use crate::postgres::{InterruptedGuardedCall, PgStore};
use crate::sql::reading::SqlParameter;
use guard::log::LogEntry;
use guard::plan::GuardedCallArguments;
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::time::Seconds;

/// The number of recent audit log rows that are searched for an interrupted call. Older ones are left to
/// `unstuck audit read-back`.
const MAX_AUDIT_LOG_ROWS_TO_SEARCH: i64 = 1_000;

impl PgStore {
    pub(super) fn record_interrupted_call(&self, arguments: &GuardedCallArguments) {
        let due = monotonic_now() + self.options.act_within * 4;
        lock_ignoring_poison(&self.cut_off).push_back(InterruptedGuardedCall {
            plan: arguments.plan_hash.clone(),
            due,
        });
    }

    /// Verifies the oldest interrupted call, once it has had time to reach the database.
    pub(crate) async fn resolve_interrupted_call(&self, login: &str) -> Result<(), StoreError> {
        let Some(cut) = lock_ignoring_poison(&self.cut_off)
            .front()
            .filter(|cut| cut.due <= monotonic_now())
            .cloned()
        else {
            return Ok(());
        };
        let (log, now): (Vec<LogEntry>, _) = self
            .run_interactive_query(
                NamedQuery::Log,
                &[SqlParameter::Int(MAX_AUDIT_LOG_ROWS_TO_SEARCH)],
            )
            .await?;
        // A newer intent of the same plan is another attempt, which may still be running.
        let old = Seconds(self.options.act_within.as_secs() * 2).before(now);
        for row in log
            .iter()
            .filter(|row| row.entry == "intent" && row.session_user == login && row.at < old)
        {
            if row.plan_hash.as_deref() == Some(cut.plan.as_str())
                && self.resolve_unknown_outcome(row.id).await?.is_none()
            {
                return Ok(());
            }
        }
        lock_ignoring_poison(&self.cut_off).pop_front();
        Ok(())
    }
}
