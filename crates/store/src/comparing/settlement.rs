//! Loads a settlement report into schema `unstuck`. Rows are staged, and become visible only when
//! the load is complete.
//!
//! One guarded function, `do_settle`, begins the load, accepts rows and finishes it. Finishing
//! compares the report with the payments in one transaction. An unfinished load leaves rows that
//! nothing reads.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::{Value, json};

use crate::act::call::{
    GuardedCallError, GuardedCallOutcome, GuardedCallResponse, call_guarded_function,
};
use crate::options::StoreOptions;
use crate::postgres::PgStore;
use crate::sql::reading::{QueryPlanCaching, ReadOnlyConnection};
use monitor::store_error::StoreError;
use payments::ids::{LogId, Operator, ProviderName};
use payments::money::Totals;
use reconcile::settlement::{BreakKind, LoadedSettlementReport};

/// The timeout for storing one batch of a settlement report's lines, or for comparing the whole report. It is long
/// because a report can have a million lines.
pub const REPORT_LOAD_TIMEOUT: Duration = Duration::from_mins(10);

impl PgStore {
    /// Returns a store for the same database, with timeouts that are long enough for a large report.
    #[must_use]
    pub fn with_report_load_timeout(&self) -> Self {
        Self::new(StoreOptions {
            act_within: REPORT_LOAD_TIMEOUT,
            ..self.options.clone()
        })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReportLoadId(i64);

#[derive(Debug)]
pub enum ReportLoadStartOutcome {
    Loading(ReportLoadId),
    /// The same file was loaded before. This holds the result of that load.
    LoadedBefore(Box<ReportLoadSummary>),
}

#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize)]
pub struct ReportLoadSummary {
    pub report: LoadedSettlementReport,
    pub breaks: BTreeMap<String, u64>,
    /// The number of lines of each kind that is never compared, such as `fee`.
    pub skipped: BTreeMap<String, u64>,
    /// The number of charges for which the settlement report gives no time.
    pub without_time: u64,
    /// The names of other providers for which the same settlement report file has already been loaded.
    pub other_names: Vec<ProviderName>,
}

/// A request to withdraw a settlement report that was loaded earlier.
#[derive(Debug, Clone, Copy, serde::Serialize)]
pub struct ReportWithdrawalRequest<'a> {
    /// The report's file name, or at least eight digits of its hash.
    pub report: &'a str,
    pub provider: Option<&'a str>,
    pub reason: &'a str,
    pub ticket: Option<&'a str>,
}

#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize)]
pub struct ReportWithdrawalResult {
    pub log: LogId,
    /// A sentence that says which settlement report was withdrawn.
    pub what: String,
}

impl ReportLoadSummary {
    /// Returns the number of charges that have no id by which they could be matched to our payments. They were not
    /// compared, so they do not count as matching.
    pub fn uncompared_charge_count(&self) -> u64 {
        let missing = self
            .breaks
            .get(BreakKind::Missing.as_str())
            .copied()
            .unwrap_or(0);
        let broken = self.breaks.values().sum::<u64>().saturating_sub(missing);
        self.report
            .lines
            .saturating_sub(self.report.matched)
            .saturating_sub(broken)
    }

    /// Returns the number of lines that were compared with our payments.
    pub fn compared_line_count(&self) -> u64 {
        let left_out = self.skipped.values().sum::<u64>() + self.uncompared_charge_count();
        self.report.lines.saturating_sub(left_out)
    }
}

#[derive(Debug, thiserror::Error)]
pub enum ReportStorageError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("{0}")]
    Refused(String),
}

/// A database connection on which a settlement report is loaded.
pub struct ReportLoadSession<'s> {
    store: &'s PgStore,
    line: ReadOnlyConnection,
    environment: String,
    operator: Operator,
}

impl<'s> ReportLoadSession<'s> {
    /// Opens a connection for loading reports. Fails unless schema `unstuck` is installed and records an environment,
    /// since nothing may be written otherwise.
    pub async fn open(store: &'s PgStore, operator: Operator) -> Result<Self, StoreError> {
        let bound = store.complete_inspection().await?;
        let place = bound.info.environment.as_ref();
        let environment =
            place
                .map(|place| place.name.clone())
                .ok_or_else(|| StoreError::CannotAnswer {
                    why: "schema unstuck is not installed, or no environment is recorded in it. \
                     Run unstuck install"
                        .to_owned(),
                })?;
        Ok(Self {
            store,
            line: ReadOnlyConnection::open(&store.options, QueryPlanCaching::AsNeeded).await?,
            environment,
            operator,
        })
    }

    /// Begins loading a settlement report. The same file, by its hash, is loaded once for each provider.
    pub async fn begin_load(
        &mut self,
        provider: &ProviderName,
        name: &str,
        hash: &str,
    ) -> Result<ReportLoadStartOutcome, ReportStorageError> {
        let order = json!({"step": "begin", "provider": provider, "name": name, "hash": hash});
        let response = self.call_settlement_sql_function(order).await?;
        match response.get("number").and_then(Value::as_i64) {
            Some(load) => Ok(ReportLoadStartOutcome::Loading(ReportLoadId(load))),
            None => Ok(ReportLoadStartOutcome::LoadedBefore(Box::new(
                parse_settlement_function_response(response)?,
            ))),
        }
    }

    pub async fn stage_report_lines(
        &mut self,
        load: ReportLoadId,
        rows: Vec<Value>,
    ) -> Result<(), ReportStorageError> {
        self.call_settlement_sql_function(json!({"step": "rows", "number": load.0, "rows": rows}))
            .await
            .map(|_| ())
    }

    /// Compares the whole report with the payments, and makes it visible.
    pub async fn finish_load(
        &mut self,
        load: ReportLoadId,
        lines: u64,
        stated: Option<&Totals>,
        has_exact_times: bool,
    ) -> Result<ReportLoadSummary, ReportStorageError> {
        let response = self
            .call_settlement_sql_function(json!({
                "step": "finish", "number": load.0, "lines": lines, "stated": stated,
                "has_exact_times": has_exact_times,
            }))
            .await?;
        parse_settlement_function_response(response)
    }

    /// Withdraws a report, so that it is no longer used anywhere, and writes that to the audit log. Its rows are kept.
    pub async fn withdraw_report(
        &mut self,
        withdrawal: ReportWithdrawalRequest<'_>,
    ) -> Result<ReportWithdrawalResult, ReportStorageError> {
        let mut order = json!(withdrawal);
        if let Value::Object(order) = &mut order {
            order.insert("step".to_owned(), json!("withdraw"));
        }
        parse_settlement_function_response(self.call_settlement_sql_function(order).await?)
    }

    pub async fn close(self) {
        self.line.close().await;
    }

    async fn call_settlement_sql_function(
        &mut self,
        mut order: Value,
    ) -> Result<Value, ReportStorageError> {
        if let Value::Object(order) = &mut order {
            order.insert("environment".to_owned(), json!(self.environment));
            order.insert("operator".to_owned(), json!(self.operator));
        }
        match call_guarded_function(self.store, &mut self.line, "do_settle", order).await {
            Ok(GuardedCallResponse {
                word: GuardedCallOutcome::Done,
                read_back,
                ..
            }) => Ok(read_back.unwrap_or(Value::Null)),
            Ok(GuardedCallResponse { why, .. }) => {
                Err(ReportStorageError::Refused(why.unwrap_or_else(|| {
                    "the database refused the report".to_owned()
                })))
            }
            Err(GuardedCallError::Nothing(why) | GuardedCallError::Conflict(why)) => {
                Err(ReportStorageError::Refused(why))
            }
            // What was staged stays unseen; the file can be loaded again.
            Err(GuardedCallError::Lost(why)) => Err(StoreError::Unreachable { why }.into()),
        }
    }
}

fn parse_settlement_function_response<T: serde::de::DeserializeOwned>(
    response: Value,
) -> Result<T, ReportStorageError> {
    serde_json::from_value(response).map_err(|why| {
        ReportStorageError::Refused(format!("the database's response cannot be read: {why}"))
    })
}
