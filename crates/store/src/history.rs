//! Reads what has already happened: the steps of a plan that were carried out, operators' actions,
//! and changes to the service.

use std::collections::BTreeSet;

use guard::log::LogEntry;
use guard::saved_plan::SavedStep;
use monitor::backlog::MOST_ROWS;
use monitor::snapshot::ChangeEvent;
use monitor::store_error::StoreError;
use payments::ids::{LogId, PlanHash};
use payments::query::Window;
use payments::record::Record;
use payments::time::Instant;
use serde_json::{Value, json};

use super::postgres::PgStore;
use super::reading::Given;
use crate::rows;
use mapping::named_query::NamedQuery;

/// The number of actions that one report can cover.
pub const MOST_ACTIONS: usize = 100_000;

/// The number of changes that are read for a report, newest first.
const MOST_CHANGES: i64 = 10_000;

struct Intent {
    id: LogId,
    plan_hash: PlanHash,
    is_done: bool,
}

rows! { Intent { id, plan_hash, is_done } }

impl PgStore {
    /// Returns the hashes of those steps that were carried out.
    ///
    /// An intent that an interrupted run left without an outcome is closed first, so that its
    /// change can no longer arrive.
    pub async fn applied(&self, steps: &[SavedStep]) -> Result<BTreeSet<PlanHash>, StoreError> {
        let named = |step: &SavedStep| json!({ "scope": step.id.scope, "key": step.id.key, "hash": step.hash, "since": step.planned_at });
        let given = [Given::json(&steps.iter().map(named).collect::<Value>())];
        let (mut intents, _) = self.ask::<Intent>(NamedQuery::Applied, &given).await?;
        let open = intents.iter().filter(|intent| !intent.is_done);
        let open: Vec<LogId> = open.map(|intent| intent.id).collect();
        if !open.is_empty() {
            self.close_intents(&open).await?;
            intents = self.ask(NamedQuery::Applied, &given).await?.0;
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

    /// Returns the outcomes of the actions in a time range, oldest first, optionally of one ticket.
    pub async fn actions(
        &self,
        range: Window,
        ticket: Option<&str>,
    ) -> Result<Vec<LogEntry>, StoreError> {
        let given = [
            Given::At(range.from),
            Given::At(range.to),
            ticket.map_or(Given::Null, |ticket| Given::Text(ticket.to_owned())),
            Given::int(MOST_ACTIONS),
        ];
        let (actions, _) = self.ask(NamedQuery::Actions, &given).await?;
        if actions.len() >= MOST_ACTIONS {
            let what =
                format!("the range has {MOST_ACTIONS} or more actions. Choose a shorter one");
            return Err(StoreError::TimedOut { what });
        }
        Ok(actions)
    }

    /// Returns every unfinished payment, also those that live reconciliation has set aside.
    pub async fn unfinished_payments(&self) -> Result<Vec<Record>, StoreError> {
        let given = [
            Given::int(MOST_ROWS),
            Given::Int(0),
            Given::json(&Value::Null),
        ];
        match self.ask(NamedQuery::Unknown, &given).await {
            Err(StoreError::CannotAnswer { .. }) => Ok(Vec::new()),
            read => Ok(read?.0),
        }
    }

    /// Returns the deploys and other changes since a time.
    pub async fn changes_since(&self, since: Instant) -> Result<Vec<ChangeEvent>, StoreError> {
        let given = [Given::At(since), Given::Int(MOST_CHANGES)];
        Ok(self.ask(NamedQuery::Changes, &given).await?.0)
    }
}
