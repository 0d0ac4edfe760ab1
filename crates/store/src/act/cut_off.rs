//! Tracks calls that lost their connection. Once the database is reachable again, the outcome of
//! each is written to the audit log. No call is repeated.

use tokio::time::Instant;

use crate::postgres::PgStore;
use crate::reading::Given;
use crate::{clock, locked};
use guard::log::LogEntry;
use guard::plan::Command;
use mapping::named_query::NamedQuery;
use monitor::store_error::StoreError;
use payments::ids::PlanHash;
use payments::time::Seconds;

/// The number of recent audit log rows to search. Older ones are left to `unstuck audit read-back`.
const NEWEST: i64 = 1_000;

/// A call that lost its connection. It is identified by its plan, because the response with the id
/// of its intent may have been lost.
#[derive(Clone)]
pub(crate) struct CutOff {
    plan: PlanHash,
    due: Instant,
}

impl PgStore {
    pub(super) fn note_cut_off(&self, order: &Command) {
        let due = clock() + self.options.act_within * 4;
        locked(&self.cut_off).push_back(CutOff {
            plan: order.plan_hash.clone(),
            due,
        });
    }

    /// Verifies the oldest interrupted call, once it has had time to reach the database.
    pub(crate) async fn close_cut_off(&self, login: &str) -> Result<(), StoreError> {
        let Some(cut) = locked(&self.cut_off)
            .front()
            .filter(|cut| cut.due <= clock())
            .cloned()
        else {
            return Ok(());
        };
        let (log, now): (Vec<LogEntry>, _) =
            self.ask(NamedQuery::Log, &[Given::Int(NEWEST)]).await?;
        // A newer intent of the same plan is another attempt, which may still be running.
        let old = Seconds(self.options.act_within.as_secs() * 2).before(now);
        for row in log
            .iter()
            .filter(|row| row.entry == "intent" && row.session_user == login && row.at < old)
        {
            if row.plan_hash.as_deref() == Some(cut.plan.as_str())
                && self.read_back(row.id).await?.is_none()
            {
                return Ok(());
            }
        }
        locked(&self.cut_off).pop_front();
        Ok(())
    }
}
