//! Reads what has already happened: the steps of a plan that were carried out, operators' actions,
//! and changes to the service.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use guard::log::LogEntry;
use guard::saved_plan::SavedPlanStep;
use monitor::backlog::MAX_BACKLOG_ROWS;
use monitor::snapshot::ChangeEvent;
use monitor::store_error::StoreError;
use payments::ids::{LogId, PlanHash};
use payments::query::TimeWindow;
use payments::record::Record;
use payments::time::Instant;
use serde_json::{Value, json};

use crate::postgres::PgStore;
use crate::rows;
use crate::sql::reading::SqlParameter;
use mapping::named_query::NamedQuery;

/// The maximum number of operator actions that one report can cover.
pub const MAX_ACTIONS_PER_REPORT: usize = 100_000;

/// The maximum number of deploys and other service changes that are read for a report, newest first.
const MAX_SERVICE_CHANGE_EVENTS: i64 = 10_000;

struct AuditLogIntentRow {
    id: LogId,
    plan_hash: PlanHash,
    is_done: bool,
}

rows! { AuditLogIntentRow { id, plan_hash, is_done } }

impl PgStore {
    /// Returns the hashes of those steps that were carried out.
    ///
    /// An intent that an interrupted run left without an outcome is closed first, so that its
    /// change can no longer arrive.
    pub async fn applied_plan_step_hashes(
        &self,
        steps: &[SavedPlanStep],
    ) -> Result<BTreeSet<PlanHash>, StoreError> {
        let named = |step: &SavedPlanStep| json!({ "scope": step.id.scope, "key": step.id.key, "hash": step.hash, "since": step.planned_at });
        let given = [SqlParameter::json(
            &steps.iter().map(named).collect::<Value>(),
        )];
        let (mut intents, _) = self
            .run_interactive_query::<AuditLogIntentRow>(NamedQuery::Applied, &given)
            .await?;
        let open = intents.iter().filter(|intent| !intent.is_done);
        let open: Vec<LogId> = open.map(|intent| intent.id).collect();
        if !open.is_empty() {
            self.close_open_audit_intents(&open).await?;
            intents = self
                .run_interactive_query(NamedQuery::Applied, &given)
                .await?
                .0;
        }
        if let Some(open) = intents.iter().find(|intent| !intent.is_done) {
            let why = format!(
                "audit log entry {} of an earlier run has no outcome yet. Try again in a moment",
                open.id
            );
            return Err(StoreError::CannotAnswer { why });
        }
        Ok(intents.into_iter().map(|intent| intent.plan_hash).collect())
    }

    /// Returns the audit log outcomes of operators' actions in a time range, and the intents that have none, oldest first,
    /// optionally only those of one ticket.
    pub async fn logged_actions_in_range(
        &self,
        range: TimeWindow,
        ticket: Option<&str>,
    ) -> Result<Vec<LogEntry>, StoreError> {
        let (actions, _) = self
            .run_interactive_query(NamedQuery::Actions, &action_parameters(range, ticket))
            .await?;
        ensure_all_actions_read(actions)
    }

    /// Reads the outcomes of [`Self::logged_actions_in_range`] for a screen that does not wait for it, without opening a
    /// connection for that.
    pub async fn logged_actions_in_background(
        &self,
        range: TimeWindow,
    ) -> Result<Vec<LogEntry>, StoreError> {
        let given = action_parameters(range, None);
        let entries = self
            .run_background_query(NamedQuery::Actions, &given)
            .await?;
        let mut outcomes = ensure_all_actions_read(entries)?;
        outcomes.retain(|entry| entry.result.is_some());
        Ok(outcomes)
    }

    /// Returns the entries of the audit log with these ids, newest first.
    pub async fn log_page(&self, ids: RangeInclusive<LogId>) -> Result<Vec<LogEntry>, StoreError> {
        let given = [
            SqlParameter::Int(ids.start().0),
            SqlParameter::Int(ids.end().0),
        ];
        self.run_background_query(NamedQuery::LogPage, &given).await
    }

    /// Returns every unfinished payment, also those that live reconciliation has set aside.
    pub async fn unfinished_payments(&self) -> Result<Vec<Record>, StoreError> {
        let given = [
            SqlParameter::int(MAX_BACKLOG_ROWS),
            SqlParameter::Int(0),
            SqlParameter::json(&Value::Null),
        ];
        match self
            .run_interactive_query(NamedQuery::Unknown, &given)
            .await
        {
            Err(StoreError::CannotAnswer { .. }) => Ok(Vec::new()),
            read => Ok(read?.0),
        }
    }

    /// Returns the deploys and other changes since a time.
    pub async fn service_changes_since(
        &self,
        since: Instant,
    ) -> Result<Vec<ChangeEvent>, StoreError> {
        let given = [
            SqlParameter::At(since),
            SqlParameter::Int(MAX_SERVICE_CHANGE_EVENTS),
        ];
        Ok(self
            .run_interactive_query(NamedQuery::Changes, &given)
            .await?
            .0)
    }
}

fn action_parameters(range: TimeWindow, ticket: Option<&str>) -> [SqlParameter; 4] {
    [
        SqlParameter::At(range.from),
        SqlParameter::At(range.to),
        ticket.map_or(SqlParameter::Null, |ticket| {
            SqlParameter::Text(ticket.to_owned())
        }),
        SqlParameter::int(MAX_ACTIONS_PER_REPORT),
    ]
}

fn ensure_all_actions_read(actions: Vec<LogEntry>) -> Result<Vec<LogEntry>, StoreError> {
    if actions.len() >= MAX_ACTIONS_PER_REPORT {
        let what =
            format!("the range has {MAX_ACTIONS_PER_REPORT} or more actions. Choose a shorter one");
        return Err(StoreError::TimedOut { what });
    }
    Ok(actions)
}
